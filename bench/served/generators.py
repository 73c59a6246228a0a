#!/usr/bin/env python3
"""`tribunal bench` beside kafka-producer-perf-test and librdkafka: records per processor-second of the client, with the same producer
settings, against one node of `tribunal serve` on loopback.

Needs Linux, Java, Maven, a C compiler and librdkafka with its headers. Prints a Markdown table."""

import argparse
import contextlib
import functools
import json
import resource
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import run

# By the size of a value: the records of a long run. They are at most 1 GB, and are deleted after each run.
RECORDS = {100: 5_000_000, 1000: 1_000_000}
# A long run has this many times the records of a short one.
LONGER = 10
# The names are the same in all three clients.
SETTINGS = {"acks": "all", "enable.idempotence": "true", "max.in.flight.requests.per.connection": "5", "linger.ms": "5"}
# The default buffer.memory of the other two clients. librdkafka would also limit the number of records.
LIBRDKAFKA_BUFFER = {"queue.buffering.max.kbytes": "32768", "queue.buffering.max.messages": "10000000"}
# What a record counts against --max-bytes besides its value. It only sizes a run: the records are counted afterwards.
RECORD_OVERHEAD_BYTES = 72
VERIFIED = ["no-acked-record-lost", "no-duplicates", "order-per-partition"]
# The second is "inconclusive", which a run may be if the generator was the limit or --max-bytes ended it.
EXIT_CODES = [0, 3]
PATIENCE_SECONDS = 300


class Setup(NamedTuple):
    bootstrap: str
    settings: dict[str, str]
    # client.c, from its arguments to its output.
    ask: Callable[[list[object]], bytes]

    @contextlib.contextmanager
    def topic(self) -> Iterator[str]:
        name = f"bench-{next(run.TOPICS)}"
        self.ask(["create", self.bootstrap, name])
        yield name
        self.ask(["delete", self.bootstrap, name])


class Cost(NamedTuple):
    records: int
    # Processor time, user and system, without that of a JVM's compilers.
    seconds: float
    compiling: float = 0


# From the size of a value and about how many records to write.
type Generator = Callable[[int, int], Cost]


def children_seconds() -> float:
    """Only processes that have ended count, so the broker and the JVM do not."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def flood(binary: str, folder: Path, bootstrap: str, settings: dict[str, str], size: int, records: int) -> list[str]:
    """A `tribunal bench` that writes about so many records. Its scenario is saved in `folder`."""
    scenario = folder / "flood.toml"
    config = ", ".join(f'"{name}" = "{value}"' for name, value in settings.items())
    scenario.write_text(
        'format = 1\nname = "One producer writes as fast as possible"\n'
        f'run = {{ duration = "{PATIENCE_SECONDS}s", seeds = "1..1" }}\ncluster = {{ brokers = 1 }}\n'
        "topic.flood = { partitions = 1, replication = 1 }\n"
        f'producer.flood = {{ topic = "flood", rate = "unlimited", value-size = "{size}B", config = {{ {config} }} }}\n'
    )
    # The byte budget ends the load. Without a warm-up, every record is timed.
    limits = ["--max-bytes", str(records * (size + RECORD_OVERHEAD_BYTES)), "--warm-up", "0", "--no-simulation"]
    return [binary, "bench", str(scenario), "--bootstrap", bootstrap, *limits, "--out", f"{folder}/out", "--yes", "--json"]


def verified_records(printed: str) -> int:
    """The records of a flood, all of which it must have timed and read back."""
    result = json.loads(printed)
    [variant], [measured] = result["variants"], result["bench"]["runs"]
    acked, timed = variant["figures"]["acked"], measured["produce"]["samples"]
    if timed != acked:
        sys.exit(f"cannot measure: tribunal bench timed {timed} records, but {acked} were acknowledged")
    # Order is checked in pairs of records, of which there is one less.
    held = {verdict["guarantee"] for verdict in variant["verdicts"] if verdict["outcome"] == "held" and verdict["checked"] >= acked - 1}
    if missing := [guarantee for guarantee in VERIFIED if guarantee not in held]:
        sys.exit(f"cannot measure: tribunal bench did not verify {', '.join(missing)} for all {acked} records")
    return int(acked)


def tribunal(binary: str, setup: Setup, size: int, records: int) -> Cost:
    with tempfile.TemporaryDirectory() as folder:
        command = flood(binary, Path(folder), setup.bootstrap, setup.settings, size, records)
        before = children_seconds()
        ended = subprocess.run(command, check=False, capture_output=True, text=True, timeout=2 * PATIENCE_SECONDS)
        seconds = children_seconds() - before
    if ended.returncode not in EXIT_CODES or not ended.stdout:
        sys.exit(f"cannot measure: tribunal bench exited with {ended.returncode}\n{ended.stderr}")
    return Cost(verified_records(ended.stdout), seconds)


def librdkafka(setup: Setup, size: int, records: int) -> Cost:
    settings = [word for setting in (setup.settings | LIBRDKAFKA_BUFFER).items() for word in setting]
    with setup.topic() as topic:
        before = children_seconds()
        setup.ask(["write", setup.bootstrap, topic, size, records, *settings])
        return Cost(records, children_seconds() - before)


@contextlib.contextmanager
def perf_tests() -> Iterator[tuple[Callable[[list[object]], str], list[int]]]:
    """Gives a function from the words of PerfTest.java to the last line of a tool's output, and the id of the JVM that all runs share."""
    tools = subprocess.check_output([run.HERE / "../../engine/tests/kafka/jars.sh", run.HERE / "pom.xml"], text=True).strip()
    *java, jars = run.java()
    command = ["setpriv", "--pdeathsig", "KILL", *java, f"{jars}:{tools}/*", str(run.HERE / "PerfTest.java")]
    with contextlib.ExitStack() as stack:
        process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        stack.callback(process.kill)

        def ask(words: list[object]) -> str:
            assert process.stdout
            print(*words, file=process.stdin, flush=True)
            summary = ""
            while line := process.stdout.readline().strip():
                summary = line
            return summary

        yield ask, [process.pid]


def producer_perf_test(bootstrap: str, topic: str, settings: dict[str, str], size: int, records: int) -> list[object]:
    load = ["--record-size", size, "--num-records", records, "--throughput", -1]
    properties = [f"{name}={value}" for name, value in settings.items()]
    return ["producer", "--bootstrap-server", bootstrap, "--topic", topic, *load, "--command-property", *properties]


@contextlib.contextmanager
def perf_test(setup: Setup) -> Iterator[Generator]:
    with perf_tests() as (ask, ids):

        def write(size: int, records: int) -> Cost:
            with setup.topic() as topic:
                before, compiled = run.processor_seconds(ids), run.compiling_seconds(ids)
                summary = ask(producer_perf_test(setup.bootstrap, topic, setup.settings, size, records))
                if not summary.startswith(f"{records} records sent"):
                    sys.exit(f"cannot measure: kafka-producer-perf-test did not write {records} records\n{summary}")
                seconds, compiling = run.processor_seconds(ids) - before, run.compiling_seconds(ids) - compiled
            return Cost(records, seconds - compiling, compiling)

        yield write


def warm_up(generator: Generator, size: int, records: int) -> None:
    """Runs that do not count: at least one, and as many as a JVM needs."""
    for _ in range(run.WARMING_ROUNDS_MAX):
        _, seconds, compiling = generator(size, records)
        print(f"  warming up: {seconds + compiling:.1f} s of CPU time, {compiling:.1f} s of it in JIT compilation", file=sys.stderr)
        if compiling < run.COMPILING_MAX * (seconds + compiling):
            return
    sys.exit(f"cannot measure: the JVM still compiles after {run.WARMING_ROUNDS_MAX} runs; use more records, or an idle machine")


def rate(generator: Generator, size: int, records: int) -> float:
    """Records per processor-second. What any run costs, such as its start, cancels out between a short and a long one."""
    short, long = generator(size, records // LONGER), generator(size, records)
    if long.seconds <= short.seconds:
        sys.exit(f"cannot measure: {long.records} records took no more processor time than {short.records}; use more records")
    return (long.records - short.records) / (long.seconds - short.seconds)


def ratio(ours: list[float], theirs: list[float]) -> str:
    *_, of_medians, spread = run.compared(ours, theirs)
    return f"{of_medians} ({spread.replace(' to ', '–')})" if spread else of_medians


def row(generators: dict[str, Generator], size: int, records: int, rounds: int) -> list[str]:
    """The first generator is compared with the others."""
    names, rates = list(generators), {name: list[float]() for name in generators}
    for name in names:
        print(f"{size} B, {name}", file=sys.stderr)
        warm_up(generators[name], size, records // 2)
    for turn in range(rounds):
        # The machine changes with time, so none is always the first.
        for place in range(len(names)):
            name = names[(turn + place) % len(names)]
            rates[name].append(rate(generators[name], size, records))
            print(f"{size} B, {name}: {run.shown(rates[name][-1])} records per processor-second", file=sys.stderr)
    ours, *others = rates.values()
    return [f"{size} B", *(run.shown(statistics.median(one)) for one in rates.values()), *(ratio(ours, theirs) for theirs in others)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", help="the binary")
    parser.add_argument("--rounds", type=int, choices=range(1, 100), default=3, metavar="N", help="rounds after the warm-up (default: 3)")
    parser.add_argument("--percent", type=int, choices=range(1, 1001), default=100, metavar="N", help="write N %% of the usual records")
    parser.add_argument("--batch-size", type=int, default=1_000_000, metavar="BYTES", help="batch.size of all three (default: 1000000)")
    given = parser.parse_args()
    if not 1 <= given.batch_size <= 1_000_000:
        parser.error("--batch-size must be from 1 to 1000000, which is librdkafka's message.max.bytes")

    def broker(node: int, file: Path, _port: int) -> list[str]:
        return [given.tribunal, "serve", "--node", str(node), "--config", str(file), "--log-level", "error"]

    # A binary without the command fails here, and not after two minutes without a broker.
    subprocess.check_output([given.tribunal, "bench", "--help"])
    with run.librdkafka() as (ask, _), run.cluster(broker, 1) as (bootstrap, _):
        setup = Setup(bootstrap, SETTINGS | {"batch.size": str(given.batch_size)}, ask)
        # This waits for the broker.
        with setup.topic(), perf_test(setup) as java:
            generators: dict[str, Generator] = {
                "`tribunal bench`": functools.partial(tribunal, given.tribunal, setup),
                "`kafka-producer-perf-test`": java,
                "librdkafka": functools.partial(librdkafka, setup),
            }
            rows = [row(generators, size, records * given.percent // 100, given.rounds) for size, records in RECORDS.items()]
    print("| Value |", " | ".join(generators), "| Ratio to perf-test | Ratio to librdkafka |\n|---|--:|--:|--:|--:|--:|")
    for cells in rows:
        print("|", " | ".join(cells), "|")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot measure: {error}; --help says what is needed")
