#!/usr/bin/env python3
"""`tribunal serve` beside Apache Kafka: three processes each, the same files and the same client, on loopback.

Needs Linux, Java, Maven, a C compiler and librdkafka with its headers. Prints a Markdown table.
With --noida it compares one node with noida-db, a broker that keeps its records in memory."""

import argparse
import contextlib
import itertools
import json
import os
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import floor
import memory

HERE = Path(__file__).resolve().parent
FLOOD, ONE_BY_ONE, PREPARED, CROWD, TRANSACTIONS = 0, -1, -2, -3, -4

TOPICS = itertools.count()


class Case(NamedTuple):
    size: int
    partitions: int = 1
    replicas: int = 3
    acks: str = "all"
    fsync: bool = False
    rate: int = FLOOD
    past_a_segment: bool = False
    java: bool = False
    # Partitions of a second topic.
    deleted: int = 0
    compressed: int = 0

    def beside(self):
        return ["deleted", self.deleted] if self.deleted else ["gzip", self.compressed] if self.compressed else []

    def records(self):
        if self.past_a_segment:
            return 1_200_000_000 // self.size
        if self.rate == CROWD:
            return 100_000
        if self.rate == TRANSACTIONS:
            return 3_000
        return min(1_000_000, 200_000_000 // self.size) if self.rate in [FLOOD, PREPARED] else 6_000

    def figures(self):
        # Without acks=all the reader may have to wait for the end of the writing.
        if self.rate in [CROWD, TRANSACTIONS] or self.acks != "all":
            return ["written/s", "CPU µs/record"]
        if self.rate not in [FLOOD, PREPARED]:
            return ["p50 ms", "p99 ms", "p99.9 ms"]
        # Processor time would be that of making and deleting so many partitions.
        return ["written/s", "read/s"] + (["CPU µs/record"] if self not in WIDE else [])

    def __str__(self):
        others = {
            f"{self.partitions} partitions": self.partitions > 1,
            "1 replica": self.replicas == 1,
            f"acks={self.acks}": self.acks != "all",
            "fsync": self.fsync,
            f"{self.rate} records/s": self.rate > 0,
            "one by one": self.rate == ONE_BY_ONE,
            "prepared": self.rate == PREPARED,
            "1000 producers": self.rate == CROWD,
            "transactions of 100 producers": self.rate == TRANSACTIONS,
            "past a full segment": self.past_a_segment,
            f"while {self.deleted} partitions are deleted": self.deleted > 0,
            "while another topic is compressed": self.compressed > 0,
            "Java": self.java,
        }
        return ", ".join([f"{self.size} B"] + [words for words, is_so in others.items() if is_so])


LATENCIES = [Case(100, rate=2000), Case(100, replicas=1, rate=ONE_BY_ONE)]
USUAL = [Case(1000), Case(100), Case(1000, replicas=1), Case(1000, rate=PREPARED), Case(100, rate=PREPARED)]
ALONE = [Case(size, replicas=1, rate=rate) for rate in [FLOOD, PREPARED] for size in [1000, 100]] + LATENCIES[1:]
# The first usual case with one setting changed.
VARIED = [Case(1000, partitions=12), Case(1000, acks="1"), Case(1000, acks="0"), Case(1000, fsync=True)]
LONG = [Case(1000, rate=60_000, past_a_segment=True)]
# Each node leads one partition of the second topic.
COMPRESSED = [Case(100, rate=2000, compressed=3)]
MANY = [Case(100, rate=CROWD)]
DISTURBED = [Case(100, rate=2000, deleted=1000)]
WIDE = [Case(100, partitions=1000), Case(100, partitions=1000, rate=2000, java=True)]
TRANSACTIONAL = [Case(100, rate=TRANSACTIONS, java=True)]
# A JVM compiles what is called thousands of times, and a flood is only some hundred requests.
# With three partitions each node leads one.
WARMING = [Case(100, partitions=3, rate=ONE_BY_ONE), *MANY, Case(1000, partitions=3), Case(100, partitions=3)]
# The nodes and the client are warm when compilers take less than this share of their processor time in a round.
COMPILING_MAX = 0.1
WARMING_ROUNDS_MAX = 30
EVERY = [Case(*case) for case in itertools.product([100, 1000], [1, 12], [1, 3], ["0", "1", "all"], [False, True])]


def free_ports(count):
    with contextlib.ExitStack() as held:
        return [held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def use_tls(folder):
    """Makes a certificate, which the nodes and client.c then find in the environment."""
    file = f"{folder}/server.pem"
    subject = ["-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", file, "-out", file, *subject], check=True, capture_output=True)
    os.environ["BENCH_CERTIFICATE"] = file


def tls_settings():
    """Clients and followers use TLS, and controllers do not."""
    if not (file := os.environ.get("BENCH_CERTIFICATE")):
        return ""
    stores = "".join(f"ssl.{store}.type=PEM\nssl.{store}.location={file}\n" for store in ["keystore", "truststore"])
    return f"{stores}listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=PLAINTEXT\n"


@contextlib.contextmanager
def cluster(command: Callable[[int, Path, int], Sequence[str | Path]], count: int) -> Iterator[tuple[str, list[int]]]:
    """Gives the address of a broker and the ids of the processes. `command` says how a node starts from its file and its port."""
    nodes, ports = range(1, count + 1), free_ports(2 * count)
    voters = ",".join(f"{node}@127.0.0.1:{ports[-node]}" for node in nodes)
    with contextlib.ExitStack() as stack:
        folder, ids = stack.enter_context(tempfile.TemporaryDirectory(prefix="tribunal-bench-")), []
        for node in nodes:
            file = Path(folder, f"{node}.properties")
            file.write_text(
                f"node.id={node}\nprocess.roles=broker,controller\nlog.dirs={folder}/{node}\n"
                f"listeners=PLAINTEXT://127.0.0.1:{ports[node - 1]},CONTROLLER://127.0.0.1:{ports[-node]}\n"
                f"controller.listener.names=CONTROLLER\ncontroller.quorum.voters={voters}\n"
                "auto.create.topics.enable=false\nlog.segment.delete.delay.ms=1000\n" + tls_settings()
            )
            # A node ends with this script, even if that is killed.
            tied = ["setpriv", "--pdeathsig", "KILL", *command(node, file, ports[node - 1])]
            process = stack.enter_context(subprocess.Popen(tied, stdout=subprocess.DEVNULL))
            stack.callback(process.kill)
            ids.append(process.pid)
        yield f"127.0.0.1:{ports[0]}", ids


def java() -> list[str]:
    jars = subprocess.check_output([HERE / "../../engine/tests/kafka/jars.sh"], text=True).split()[-1]
    # The heap and the collector of Kafka's own start script.
    as_shipped = ["-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
    # A compiler thread that ended would take its time out of `compiling_seconds`.
    return ["java", *as_shipped, "-XX:-UseDynamicNumberOfCompilerThreads", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", f"{jars}/*"]


def kafka(_node: int, file: Path, _port: int) -> list[str | Path]:
    subprocess.check_output([*java(), "kafka.tools.StorageTool", "format", "-t", "4L6g3nShT-eMCtK--X86sw", "-c", file])
    return [*java(), "kafka.Kafka", file]


@contextlib.contextmanager
def librdkafka() -> Iterator[tuple[Callable[[list[object]], bytes], list[int]]]:
    """Gives a client: a function from the arguments of a measurement to its JSON, and the ids of the processes that stay between them."""
    with tempfile.TemporaryDirectory() as folder:
        client = Path(folder, "client")
        subprocess.run(["cc", "-O2", "-o", client, HERE / "client.c", "-lrdkafka", "-pthread"], check=True)
        yield lambda given: subprocess.check_output([client, *map(str, given)], timeout=600), []


@contextlib.contextmanager
def java_client():
    """The same with Apache Kafka's own client."""
    with subprocess.Popen([*java(), HERE / "Client.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def ask(given):
            print(*given, file=process.stdin, flush=True)
            if not (answer := process.stdout.readline()):
                raise subprocess.CalledProcessError(process.wait(), "Client.java")
            return answer

        yield ask, [process.pid]


def seconds_of(task):
    own = (task / "stat").read_text().rsplit(")", 1)[1].split()
    return (int(own[11]) + int(own[12])) / os.sysconf("SC_CLK_TCK")


def processor_seconds(ids: list[int]) -> float:
    return sum(seconds_of(Path(f"/proc/{pid}")) for pid in ids)


def compiling_seconds(ids: list[int]) -> float:
    """The part of it that went into the compilers of a JVM."""
    seconds = 0
    for thread in itertools.chain(*(Path(f"/proc/{pid}/task").iterdir() for pid in ids)):
        # Other threads come and go.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            seconds += seconds_of(thread) if "CompilerThre" in (thread / "comm").read_text() else 0
    return seconds


def peak_megabytes(ids: list[int]) -> float:
    return sum(int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) for pid in ids) / 1024


def one_round(ask, bootstrap, ids, cases):
    """Each figure of each case, by case and name, and the processor time of them all."""
    found, began = {}, processor_seconds(ids)
    for case in cases:
        topic = [f"bench-{next(TOPICS)}", case.partitions, case.replicas, int(case.fsync)]
        given = [bootstrap, *topic, case.acks, case.size, case.records(), case.rate] + case.beside()
        print(case, file=sys.stderr)
        before = processor_seconds(ids)
        figures = json.loads(ask(given))
        figures["CPU µs/record"] = (processor_seconds(ids) - before) * 1e6 / case.records()
        found |= {(str(case), name): figures[name] for name in case.figures()}
    return found | {("all of these", "CPU s of a round"): processor_seconds(ids) - began}


def warm_up(ask, client_ids, bootstrap, ids, cases):
    """Rounds that do not count: at least one, and as many as the JVMs of the nodes and of the client need. A fresh JVM is about half as
    fast as one that has been busy for some minutes, and Kafka is used for longer than that."""
    everybody = ids + client_ids
    for _ in range(WARMING_ROUNDS_MAX):
        began, compiled = processor_seconds(everybody), compiling_seconds(everybody)
        one_round(ask, bootstrap, ids, cases)
        seconds, compiling = processor_seconds(everybody) - began, compiling_seconds(everybody) - compiled
        print(f"warming up: {seconds:.1f} s of CPU time, {compiling:.1f} s of it in JIT compilation", file=sys.stderr)
        if compiling < COMPILING_MAX * seconds:
            return
    sys.exit(f'cannot measure "{cases[0]}": the JVMs still compile after {WARMING_ROUNDS_MAX} rounds; run it when the machine is idle')


def forget_peak_memory(ids: list[int]) -> None:
    for pid in ids:
        Path(f"/proc/{pid}/clear_refs").write_text("5")


def measure(command, nodes, warming, series, rounds):
    """The median of each figure on one cluster, by case and name. The totals are those of the first series."""
    found = {}
    with memory.at_hand(), cluster(command, nodes) as (bootstrap, ids):
        if warming:
            with librdkafka() as (ask, client_ids):
                warm_up(ask, client_ids, bootstrap, ids, warming)
            forget_peak_memory(ids)
        for client, cases in series:
            with client() as (ask, client_ids):
                warm_up(ask, client_ids, bootstrap, ids, cases)
                counted = [one_round(ask, bootstrap, ids, cases) for _ in range(rounds)]
            for key in counted[0]:
                found.setdefault(key, statistics.median(one[key] for one in counted))
            found.setdefault(("all of these", "peak memory MiB"), peak_megabytes(ids))
    return found


def in_turn(commands, count, measure_one):
    """So many clusters of each broker, one after the other. Gives, for each broker, each figure of each of its clusters."""
    found = {command: {} for command in commands}
    for turn in range(count):
        # The machine changes with time, so none is always the first.
        for command in commands[:: -1 if turn % 2 else 1]:
            for key, figure in measure_one(command, turn).items():
                found[command].setdefault(key, []).append(figure)
    return found.values()


def floors(cases, rounds):
    """The same for what the machine needs without a broker, where a case writes as fast as it can and nothing is synced."""
    found = {}
    for case in cases:
        if case.rate in [FLOOD, PREPARED] and case.acks == "all" and not case.fsync:
            _, *counted = (floor.measure(case.size, case.records(), case.replicas) for _ in range(rounds + 1))
            found |= {(str(case), name): statistics.median(one[name] for one in counted) for name in counted[0]}
    return found


def shown(number: float) -> str:
    return f"{float(f'{number:.3g}'):,.10g}".replace(",", " ")


def compared(ours: list[float], theirs: list[float]) -> list[str]:
    """The columns for one figure: both medians, their ratio, and the lowest and highest ratio of the clusters that ran in turn."""
    own, other = statistics.median(ours), statistics.median(theirs)
    ratios = [one / another for one, another in zip(ours, theirs)]
    return [shown(other), shown(own), f"{own / other:.2f}", f"{min(ratios):.2f} to {max(ratios):.2f}" if len(ratios) > 1 else ""]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", help="the binary")
    parser.add_argument("--all", action="store_true", help="every combination of size, partitions, replicas, acks and fsync")
    parser.add_argument("--noida", metavar="BINARY", help="compare one node with this noida-db, instead of three with Apache Kafka")
    parser.add_argument("--only", metavar="TEXT", default="", help="only the loads whose name has this text")
    parser.add_argument("--tls", action="store_true", help="1000 B and 100 B, with TLS to clients and between brokers")
    count = {"type": int, "choices": range(1, 100), "metavar": "N"}
    parser.add_argument("--rounds", default=3, help="rounds on each cluster, after those that warm it up (default: 3)", **count)
    parser.add_argument("--clusters", help='clusters of each broker (default: 3 for the rows down to "all of these", 1 for others)', **count)
    given = parser.parse_args()
    # The client of MANY needs more sockets than most shells allow at first.
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def tribunal(node, file, _port):
        return [given.tribunal, "serve", "--node", str(node), "--config", file, "--log-level", "error"]

    def noida(_node, file, port):
        return [given.noida, "start", "--only", "kafka", "--kafka-port", str(port), "--data-dir", file.with_suffix("")]

    cases = (EVERY if given.all else USUAL) + LATENCIES
    in_java = [case._replace(java=True) for case in cases if case.rate != PREPARED]
    # The bytes of LONG would be most of the totals, and a disk is busy with DISTURBED and WIDE for some time afterwards.
    in_c = [cases] + ([] if given.all else [VARIED]) + [MANY, COMPRESSED, LONG]
    series = [(librdkafka, some) for some in in_c] + [(java_client, in_java), (java_client, TRANSACTIONAL), (librdkafka, DISTURBED)]
    series += [(java_client if case.java else librdkafka, [case]) for case in WIDE]
    name, peer, nodes, warming = "Apache Kafka", kafka, 3, WARMING
    if given.noida:
        name, peer, nodes, warming, series = "noida-db", noida, 1, [], [(librdkafka, ALONE)]
    if given.tls:
        certificates = tempfile.TemporaryDirectory()
        use_tls(certificates.name)
        warming, series = [case for case in WARMING if case not in MANY], [(librdkafka, USUAL[:2])]
    series = [(client, chosen) for client, some in series if (chosen := [case for case in some if given.only in str(case)])]
    if not series:
        parser.error(f"no load has {given.only!r} in its name; docs/figures.md has the names")
    with memory.at_hand():
        least = floors([case for _, some in series for case in some], given.rounds)

    def measure_one(command, turn):
        return measure(command, nodes, warming, series if turn == 0 or given.clusters else series[:1], given.rounds)

    ours, theirs = in_turn([tribunal, peer], given.clusters or 3, measure_one)
    print(f"| Load | Figure | Baseline | {name} | Tribunal | Ratio | Range |\n|---|---|--:|--:|--:|--:|--:|")
    for key in ours:
        print("|", " | ".join([*key, shown(least[key]) if key in least else "", *compared(ours[key], theirs[key])]), "|")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot measure: {error}; --help says what is needed")
