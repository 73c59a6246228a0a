"""The commands that have no peer but the last release."""

import functools
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from . import ROOT, scenarios, tables
from .builds import RELEASE, install_postgres_and_client
from .model import Cost, Part, Setup, Size, need
from .processes import directory, fastest, timed, write_properties

# The period of the faults in inputs/, so that ten times the duration has ten times the faults.
SECONDS = 20
LOSS = "no-acked-record-lost"
FIRST_WORLD = 7_300_001

# From a binary, an empty directory and a size.
type Job = Callable[[Path, Path, Size], Cost]


def results(folder: Path) -> dict[str, Any]:
    found: dict[str, Any] = json.loads((folder / "out/run.json").read_text())
    need(not found["run"]["partial"], "the results are partial")
    return found


def runs(folder: Path) -> int:
    return sum(variant["seeds"] for variant in results(folder)["variants"])


def run(name: str, rate: int, tribunal: Path, folder: Path, size: Size) -> Cost:
    """The expectations of the scenario decide the exit code."""
    seconds = SECONDS * size.times
    scenario = scenarios.write(folder, name, seconds, size.fixed(rate), partitions=8)
    cost, _ = fastest([tribunal, "run", scenario, "--no-advice", "--out", "out"], folder)
    [variant] = results(folder)["variants"]
    if name == "connector":
        [changes] = (verdict["checked"] for verdict in variant["verdicts"] if verdict["guarantee"] == "every-change-arrives")
        need(changes >= scenarios.least(seconds * size.fixed(rate)), f"only {changes} changes were captured")
    return cost._replace(work=seconds)


def trial(tribunal: Path, folder: Path, size: Size) -> Cost:
    settings: dict[str, dict[str, object]] = {
        "broker": {"default.replication.factor": 3, "min.insync.replicas": 2, "num.partitions": 5},
        "producer": {"linger.ms": 15, "compression.type": "snappy"},
        "consumer": {"auto.offset.reset": "earliest", "max.poll.records": 120, "session.timeout.ms": 20000},
    }
    files = [f"--{kind}={write_properties(folder / f'{kind}.properties', own)}" for kind, own in settings.items()]
    seeds = size.of(1)
    cost, _ = fastest([tribunal, "trial", *files, "--seeds", f"1..{seeds}", "--no-advice", "--out", "out"], folder)
    need(runs(folder) == seeds, f"the trial lacks some of {seeds} runs")
    return cost._replace(work=seeds)


def swarm(tribunal: Path, folder: Path, size: Size) -> Cost:
    worlds = size.of(25)
    # A finding gives exit code 1. Shrinking it has its own row.
    command = [tribunal, "swarm", "--worlds", f"{FIRST_WORLD}..{FIRST_WORLD + worlds - 1}", "--no-report", "--json"]
    cost, printed = fastest(command, folder, codes=(0, 1))
    found = json.loads(printed)
    need(found["worlds"] == worlds and not found["partial"], f"the swarm ran {found['worlds']} of {worlds} worlds")
    need(all(finding["verdict"] != "panic" for finding in found["findings"]), "a world ended in a panic")
    return cost._replace(work=worlds)


def shrink(tribunal: Path, folder: Path, size: Size) -> Cost:
    seconds = SECONDS * size.times
    scenario = scenarios.write(folder, "lossy", seconds, 50)
    cost, _ = timed([tribunal, "shrink", scenario, "--of", LOSS, "--runs", max(10, size.fixed(30)), "--out", "small.toml"], folder)
    need(f"{LOSS} does not hold" in (folder / "small.toml").read_text(), "the small scenario is about another failure")
    timed([tribunal, "run", "small.toml", "--no-advice", "--no-report"], folder, codes=(1,))
    return cost._replace(work=seconds)


def replay(tribunal: Path, folder: Path, size: Size) -> Cost:
    work = run("group", 100, tribunal, folder, size).work
    cost, printed = fastest([tribunal, "replay", "out/report.html"], folder)
    need("identical" in printed.splitlines()[-1], f"the replay differs: {printed.splitlines()[-1]}")
    return cost._replace(work=work)


def merged(tribunal: Path, folder: Path, scenario: Path, seeds: int, *options: str) -> tuple[Cost, str]:
    for shard in ["1/2", "2/2"]:
        timed([tribunal, "run", scenario, "--seeds", f"1..{seeds}", "--shard", shard, "--out", "shards"], folder)
    return fastest([tribunal, "merge", "shards", "--no-advice", *options], folder)


def merge(tribunal: Path, folder: Path, size: Size) -> Cost:
    seeds = 2 * size.of(10)
    cost, _ = merged(tribunal, folder, scenarios.write(folder, "plain", 8, 5, partitions=2), seeds, "--out", "out")
    need(runs(folder) == seeds, f"the merged results lack some of {seeds} runs")
    return cost._replace(work=seeds)


def report(tribunal: Path, folder: Path, size: Size) -> Cost:
    """No command only writes a report; `merge` does the least besides."""
    variants = size.of(3)
    scenario = scenarios.write(folder, "plain", SECONDS, 10, scenarios.variants(variants), partitions=8)
    cost, _ = merged(tribunal, folder, scenario, 2, "--out", "out")
    need(runs(folder) == 2 * variants and f"linger=v{variants}" in (folder / "out/report.html").read_text(), "the report lacks a variant")
    return cost._replace(work=variants)


def alerts(tribunal: Path, folder: Path, size: Size) -> Cost:
    partitions = size.of(40)
    scenario = scenarios.write(folder, "plain", 3 * SECONDS, 10, partitions=partitions)
    cost, _ = fastest([tribunal, "run", scenario, "--no-advice", "--alerts", scenarios.INPUTS / "alerts.yml", "--out", "out"], folder)
    rules = results(folder)["alerts"]["rules"]
    need(rules and all(rule["status"] != "not-tested" for rule in rules), f"not every rule was evaluated: {rules}")
    return cost._replace(work=partitions)


def check(tribunal: Path, folder: Path, size: Size) -> Cost:
    topics = size.of(40)
    cost, printed = fastest([tribunal, "check", scenarios.write(folder, "plain", SECONDS, 10, scenarios.topics(topics), partitions=8)], folder)
    need(f"region-{topics - 1}" in printed, "the plan lacks a topic")
    return cost._replace(work=topics)


def try_application(tribunal: Path, folder: Path, size: Size) -> Cost:
    (folder / "orders.jsonl").write_text('{"order_id": "o-1", "item": "a kettle", "total": 34.90}\n')
    application = [install_postgres_and_client(), ROOT / "sim/try/tests/applications/billing.py", "none"]
    rate = size.of(100)
    cost, _ = timed([tribunal, "try", scenarios.write(folder, "try", 10, rate), "--port", 0, "--out", "out", "--", *application], folder)
    found = json.loads((folder / "out/try.json").read_text())
    need(found["verdict"] == "held" and found["inputs"] >= 5 * rate, f"the trial had only {found['inputs']} inputs")
    return cost._replace(work=found["inputs"])


def measure(job: Job, tribunal: Path, size: Size) -> Cost:
    with directory() as folder:
        return job(tribunal, folder, size)


def row(what: str, job: Job, setup: Setup) -> list[str]:
    binaries = setup.builds.tribunal, setup.builds.released
    ours, theirs = zip(*([measure(job, binary, size) for binary in binaries] for size in setup.sizes), strict=True)
    return tables.beside_release(what, list(ours), list(theirs))


JOBS: dict[str, tuple[str, Job]] = {
    "run-plain": ("a producer and a consumer, {} simulated s", functools.partial(run, "plain", 300)),
    "run-group": ("a consumer group, {} simulated s", functools.partial(run, "group", 300)),
    "run-transactions": ("transactions, {} simulated s", functools.partial(run, "transactions", 200)),
    "run-stream": ("a stream, {} simulated s", functools.partial(run, "stream", 200)),
    "run-connector": ("a connector, {} simulated s", functools.partial(run, "connector", 200)),
    "run-mirror": ("two sites, {} simulated s", functools.partial(run, "mirror", 200)),
    "trial": ("{} seeds", trial),
    "swarm": ("{} worlds", swarm),
    "shrink": ("a loss in {} simulated s", shrink),
    "replay": ("{} simulated s", replay),
    "merge": ("{} runs", merge),
    "report": ("`merge` of {} variants", report),
    "run-alerts": ("`run --alerts`, {} partitions", alerts),
    "check": ("{} topics with their clients", check),
    "try": ("{} records", try_application),
}

PART = Part(
    "Commands",
    f"""\
Each command runs on a small input and on one ten times as large ([method](../bench/README.md#time-every-command)). ▲ marks time or
memory that grows more than {tables.GROWTH_MAX:.0f} times. The ratios are this build / release {RELEASE} on the large input, so lower is better.
The comparison with stock turmoil is [below](#the-log-and-the-simulation).""",
    tables.BESIDE_RELEASE,
    {name: functools.partial(row, *job) for name, job in JOBS.items()},
)
