#!/usr/bin/env python3
"""The simulation beside Apache Kafka, before and after calibration: three nodes on loopback, measured with `tribunal bench`.

Needs Linux, Java and Maven, and 20 minutes on an idle machine. Prints a Markdown table. Exits with 1 if Kafka's throughput
differs by 1.5 times between two variants in every round, and the simulation's does not differ in the same direction."""

import argparse
import contextlib
import itertools
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import run

HERE = Path(__file__).resolve().parent
NODE = HERE / "../../sim/load/tests/node.sh"
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
NODES = ["1", "2", "3"]
THROTTLE = 3_000_000
# The scenarios in beside/, and the figures of each that the table shows.
SCENARIOS = {
    "throughput": ["throughput"],
    "latency": ["produce p50", "produce p99"],
    "crash": ["outage of crash"],
    "reassignment": ["duration of move"],
}
CLEARLY = 1.5

type Json = dict[str, Any]


@contextlib.contextmanager
def kafka(folder: Path) -> Iterator[str]:
    """Starts the nodes so that hooks can kill them, and gives their addresses."""
    ports: list[int] = run.free_ports(2 * len(NODES))  # type: ignore[no-untyped-call]
    brokers, controllers = ({node: f"127.0.0.1:{ports.pop()}" for node in NODES} for _ in range(2))
    # node.sh waits for a line of the log.
    java = [word for word in run.java() if "defaultLogLevel" not in word]
    for node in NODES:
        file = folder / f"{node}.properties"
        settings = {
            "node.id": node,
            "process.roles": "broker,controller",
            "log.dirs": folder / node,
            "listeners": f"PLAINTEXT://{brokers[node]},CONTROLLER://{controllers[node]}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{voter}@{address}" for voter, address in controllers.items()),
            "log.segment.delete.delay.ms": 1000,
        }
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", file], check=True, capture_output=True)
        (folder / f"{node}.command").write_text("".join(f"{word}\n" for word in [*java, "kafka.Kafka", file]))
    hook = {edge: json.dumps([str(NODE), str(folder), action, "{broker}"]) for edge, action in [("begin", "kill"), ("end", "start")]}
    (folder / "hooks.toml").write_text(f'cluster-id = "{CLUSTER_ID}"\n[hook.crash]\nbegin = {hook["begin"]}\nend = {hook["end"]}\n')
    try:
        subprocess.run([NODE, folder, "start", *NODES], check=True)
        bootstrap = ",".join(brokers.values())
        subprocess.run([*run.java(), HERE / "Throttle.java", bootstrap, str(THROTTLE)], check=True)
        yield bootstrap
    finally:
        subprocess.run([NODE, folder, "kill", *NODES], check=True)


def in_words(figure: Json, side: str) -> str:
    value = figure[side]["middle"]
    if not figure[side]["seeds"]:
        return "none"
    if figure["unit"] == "per-second":
        return f"{float(f'{value:.3g}'):,.0f}/s".replace(",", " ")
    return f"{value / 1e9:.3g} s" if value >= 1e9 else f"{value / 1e6:.3g} ms"


def figures(bench: Json) -> dict[tuple[str, str], Json]:
    for one in bench["beside"]:
        if one["not_simulated"]:
            sys.exit(f"{one['variant']} was not simulated: {one['not_simulated']}")
    return {(one["variant"], figure["name"]): figure for one in bench["beside"] for figure in one["figures"]}


def rows(shown: list[str], before: Json, after: Json) -> Iterator[str]:
    uncalibrated = figures(before)
    for (variant, name), figure in figures(after).items():
        if name in shown:
            cells = [in_words(figure, "measured"), in_words(uncalibrated[variant, name], "simulated"), in_words(figure, "simulated")]
            if not figure["measured"]["seeds"]:
                sys.exit(f"{name} could not be measured on Kafka")
            error = figure["simulated"]["middle"] / figure["measured"]["middle"] - 1
            yield f"| {variant.removeprefix('with=') or 'one partition'} | {name} | {' | '.join(cells)} | {error:+.0%} |"


def wrong_directions(before: Json, after: Json) -> tuple[int, list[str]]:
    """The number of pairs of variants that clearly differ on Kafka, and those that a simulation does not order alike."""
    rounds: dict[str, list[int]] = {}
    for one in after["runs"]:
        rounds.setdefault(one["variant"], []).append(one["achieved_per_second"])
    pairs = [
        (fast, slow)
        for fast, slow in itertools.permutations(rounds, 2)
        if all(one >= CLEARLY * other for one, other in zip(rounds[fast], rounds[slow], strict=True))
    ]
    wrong = []
    for when, bench in {"before": before, "after": after}.items():
        simulated = {variant: figure["simulated"]["middle"] for (variant, name), figure in figures(bench).items() if name == "throughput"}
        wrong += [f"{when} calibration, {fast} is not faster than {slow}" for fast, slow in pairs if simulated[fast] <= simulated[slow]]
    return len(pairs), wrong


def measure(tribunal: Path, folder: Path, bootstrap: str) -> tuple[list[str], list[str]]:
    """The lines of the table, and the wrong directions."""

    def bench(out: str, *arguments: str | Path) -> None:
        command: list[str | Path] = [tribunal, "bench", *arguments, "--bootstrap", bootstrap, "--yes", "--max-bytes", "200GiB", "--out", out]
        # With 3, the generator shared the processors with the brokers. That is so in the simulation, too.
        if subprocess.run(command, cwd=folder, stdout=sys.stderr, check=False).returncode not in {0, 3}:
            sys.exit(f"tribunal bench failed for {out}")

    def measured(out: str, name: str, *arguments: str) -> Json:
        # The simulation has no warm-up, so a move would have less to copy there.
        warm_up = ["--warm-up", "0"] if name == "reassignment" else []
        bench(out, HERE / "beside" / f"{name}.toml", "--hooks", "hooks.toml", *warm_up, *arguments)
        result: Json = json.loads((folder / out / "bench.json").read_text())["bench"]
        return result

    # These also warm up the brokers. Only their simulation is shown.
    before = {name: measured(f"{name}-before", name, "--repeat", "1") for name in ["crash", "reassignment", "throughput", "latency"]}
    bench("calibration", "--calibrate", "profile.toml")
    # A crash comes last, because it leaves a broker cold.
    after = {name: measured(f"{name}-after", name, "--repeat", "3", "--profile", "profile.toml") for name in sorted(SCENARIOS, key="crash".__eq__)}
    pairs, wrong = wrong_directions(before["throughput"], after["throughput"])
    head = ["| With | Figure | Kafka | Uncalibrated | Calibrated | Error |", "|---|---|--:|--:|--:|--:|"]
    body = [row for name, shown in SCENARIOS.items() for row in rows(shown, before[name], after[name])]
    verdict = f"{len(wrong)} orders are wrong" if wrong else "both simulations order them alike"
    return [*head, *body, "", f"In {pairs} pairs of variants, Kafka's throughput differed by {CLEARLY} times in every round; {verdict}."], wrong


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path, help="the binary")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the reports and the profile in this new directory")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="tribunal-bench-") as temporary:
        folder = given.keep.resolve() if given.keep else Path(temporary)
        folder.mkdir(exist_ok=not given.keep)
        with kafka(folder) as bootstrap:
            lines, wrong = measure(given.tribunal.resolve(), folder, bootstrap)
    print(*lines, sep="\n")
    if wrong:
        sys.exit("\n".join(wrong))


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot measure: {error}; --help says what is needed")
