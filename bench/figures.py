#!/usr/bin/env python3
"""Measures the figures of docs/figures.md and writes them there. The machine should do nothing else meanwhile.

Without names it measures everything, which takes hours. `commands` stands for the parts that time every command. With the names
of parts or rows it measures only those, and the others stay as they are. bench/README.md says what each part needs."""

import argparse
import fnmatch
import os
import platform
import re
import subprocess
import sys
from pathlib import Path

from commands import ROOT, capture, clients, estimates, lessons, mirror, processes, production, simulator, streams
from commands.builds import RELEASE, Builds
from commands.model import Failed, Part, Setup

FIGURES = ROOT / "docs/figures.md"
NOIDA = "0.2.3"

HEAD = """\
# Performance figures

These five figures summarize how fast Tribunal simulates a cluster and how fast it serves real clients.

| What | Result | Hardware |
|---|---|---|
{five}

On a virtual machine, results differ by up to half from one measurement to the next, so ratios are more reliable than absolute
values. Apache Kafka is designed for more cores and longer runs, may do better with them, and
[is faster at some tasks](#where-kafka-is-faster). `bench/figures.py` measures the figures of this page and writes it.
"""

BENCHES = """\
## The log and the simulation

{machine}

From `cargo bench`; [bench/README.md](../bench/README.md#run-the-benchmarks) describes each benchmark. A baseline is the least work that the
machine must do for the same result. "Simulated s/s" is simulated seconds per second of real time.

```text
{summary}
```

The cluster is that of `scenarios/steady.toml`, including its history and checkers. It uses the turmoil network unless
the row says otherwise. The turmoil column runs the same engine and load on stock `turmoil::Sim` with a tick of 1 ms. At a
higher load both spend more of their time in the engine, so the scheduler matters less.
"""

SCALE = """\
## Larger clusters

{machine}

Each row shows the smallest and largest size of one dimension; `cargo bench --bench scale` also prints the sizes in between and
the number of events. A figure is the median of three complete runs, from startup to the last verdict, but only the load phase
counts as simulated seconds. The workload is `scenarios/steady.toml` at 40 records/s, unless the row names a file in `bench/`.
All use the direct network.

| Dimension | Size | Simulated s/s | µs/event | Workload |
|---|--:|--:|--:|---|
{scale}
"""

CAMPAIGNS = """\
## Campaigns and large runs

{machine}

Each command uses all cores. It ran with the release build and with the [tuned build](../bench/README.md#a-faster-build), and both
wrote identical results. The figures are for the direct network (`--network direct`).

| Command | What it runs | Seconds | Seconds, tuned | Ratio | Peak memory MiB |
|---|---|--:|--:|--:|--:|
{runs}
"""

SERVED = """\
## A served cluster beside Apache Kafka

{machine}

Three nodes of `tribunal serve` and three of Apache Kafka 4.4.0 get the same loads, in real time ([method](../bench/README.md#compare-a-served-cluster-with-apache-kafka)). Unless a row
says otherwise, the client is librdkafka and writes as fast as possible, with `acks=all`, to one partition with three replicas.

Each cell reads **Tribunal / Kafka = ratio**. Parentheses give the lowest and highest ratio of three pairs of clusters; the other
rows come from one pair. The baseline has no broker: the same bytes go over loopback into one file per replica, without protocol,
checksums or consumer (`bench/served/floor.py`). CPU time and memory are those of all nodes together.

{kafka}

| In the name of a load | Meaning |
|---|---|
| prepared | One prebuilt Produce request is sent repeatedly, and only the headers of fetched batches are parsed, so the client is not the bottleneck |
| one by one | The producer waits for each acknowledgment before it sends the next record |
| acks=0, acks=1 | Timing ends when the last record is sent, or when the leader has it. Read throughput is omitted: a consumer would wait for replication |
| fsync | `flush.messages=1` |
| 1000 producers | Each of 1 000 connections writes one prepared record at a time to the same partition |
| while another topic is compressed | A second topic with `compression.type=gzip` receives 10 MB of text per second, a third of it on each node |
| past a full segment | A round writes 1.2 GB, so a segment is rolled and flushed. Other rounds write at most 200 MB, which stays in the page cache |
| Java | Kafka's Java client with its default 16 KiB batches. Records go to the partitions round-robin |
| transactions of 100 producers | Each record is committed in its own transaction |
| while 1000 partitions are deleted | Produce latency on one topic while another topic is deleted |
| 1000 partitions | Each partition gets one record before timing starts. Followers and the consumer fetch all partitions at once |

### Where Kafka is faster

Kafka reads faster where the ratio for "read/s" is below 1. It also does better in some situations that have no row:

- **Many large requests at once.** A Tribunal broker handles requests on one thread and uses other cores only for compression and
  disk I/O. All its clients wait while it receives hundreds of large requests.
- **Compaction under load.** Tribunal's log cleaner pauses half of the time while requests arrive, so it takes about twice as
  long.
- **Offset lookup by timestamp.** Tribunal decompresses the whole batch.
- **The first read after a restart.** Tribunal scans a segment for corruption the first time it is read
  ([corrupt records](operate.md#corrupt-records)).

## One served node beside noida-db {noida_version}

noida-db is the fastest other Kafka-compatible broker that we know to be installable from a package registry. It keeps its records
in memory; Tribunal writes them to files. The hardware is the same as above, and each cell reads **Tribunal / noida-db = ratio**.

{noida}
"""

GENERATORS = """\
## `tribunal bench` beside other load generators

{machine}

Records per processor-second of the client, from `bench/served/generators.py` ([method](../bench/README.md#compare-load-generators)). The figure
of `tribunal bench` includes its timing, final read and verification. Parentheses give the lowest and highest ratio of three rounds.

{table}
"""

TLS = """\
## TLS

{machine}

Three nodes have TLS to librdkafka and between them (`bench/served/run.py --tls --clusters 1`). Each record is written with `acks=all`
and three replicas, and read once. The figures are medians of three rounds, after the JVMs are warm.

Each cell reads **Tribunal / Kafka = ratio**.

{table}
"""

PGBENCH = """\
## Capture beside pgbench

{machine}

PostgreSQL, `pgbench`, one served broker and `tribunal connect` share the cores (`bench/connect/run.sh`). Each of pgbench's transactions
has four changes. It runs for 30 s while the worker captures, and for 30 s before the worker starts.

{table}
"""

CALIBRATION = """\
## The simulation beside Apache Kafka

{machine}

Three nodes of Kafka 4.4 and `tribunal bench` share the cores ([method](../bench/README.md#compare-the-simulation-with-apache-kafka)).
The figures are medians of three rounds. None of these loads was fitted, and the error is that after
[calibration](rehearse.md#calibrate-the-simulation).

{table}
"""

# What the table of `scale` says about a dimension's workload.
WORKLOADS = {
    "topics": "all topics but one are idle",
    "idle producers": "`work-off.toml`: a group consumes for five minutes after the load",
    "partitions with linger.ms": "`linger.toml`: 2 000 records/s",
    "partitions in an outage": "`outage.toml`: 400 records/s",
    "requests in flight": "`in-flight.toml`: the round trip grows",
    "partitions, one record per poll": "`one-by-one.toml`",
    "partitions of a group": "`group.toml`: a broker crashes, a member restarts",
    "partitions of a member": "`group.toml` with one member",
    "members": "`group.toml` with one partition per member",
    "restarting members": "`deploy.toml`",
    "groups": "`deploy.toml`",
    "pauses": "`pauses.toml`: ten per second",
    "power losses": "`losses.toml`: one every 30 seconds",
    "client restarts": "`restarts.toml`: one per second",
    "deleted segments": "`deletions.toml`: one per second",
}

# The tables that compare served brokers, with their columns. A load is in the table whose first column it has.
BASELINE = "Baseline: written/s; CPU µs/record"
COMPARISONS = {
    "Throughput": ["written/s", "read/s", "CPU µs/record", BASELINE],
    "Produce latency": ["p50 ms", "p99 ms", "p99.9 ms"],
    "Totals": ["CPU s of a round", "peak memory MiB"],
}

RUNS = {
    "run steady --seeds 1..200": "200 runs of 63 simulated seconds, 40 records/s",
    "run leader-crash --seeds 1..200": "600 runs of 43 simulated seconds, 200 records/s",
    "run bench/large.toml": "6 million records of 100 bytes in one simulated minute",
}


def output(*command):
    print("==", *command, file=sys.stderr)
    return subprocess.check_output(command, text=True).strip()


def table(text, first):
    """The lines from the one that begins with `first` on, as far as they have columns."""
    return re.search(rf"^{first}  .*(\n.*\S  .*)*", text, re.MULTILINE)[0]


def bench(*names):
    return output("cargo", "bench", "--package", "tribunal-bench", *(f"--bench={name}" for name in names))


def timed(binary, arguments):
    """Seconds, peak memory in MiB, and the results."""
    words = [ROOT / word if word.endswith(".toml") else word for word in arguments.split()]
    with processes.directory() as folder:
        cost, _ = processes.timed([binary, *words, "--network", "direct", "--no-advice", "--out", "out"], folder)
        return cost.clock, round(cost.mebibytes), (folder / "out/run.json").read_bytes()


def campaign(binaries, arguments, what):
    (seconds, memory, results), (tuned, _, tuned_results) = (timed(binary, arguments) for binary in binaries)
    if results != tuned_results:
        sys.exit(f"the release build and the tuned build write different results for `{arguments}`")
    return f"| `tribunal {arguments} --no-advice` | {what} | {seconds:.0f} | {tuned:.0f} | {tuned / seconds:.2f} | {memory} |"


def machine():
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    processor = f"{len(os.sched_getaffinity(0))} cores of {model[1] if model else platform.machine()}"
    software = f"Linux {platform.release().split('-')[0]} and Rust {output('rustc', '--version').split()[1]}"
    return f"Measured on {processor} with {memory:.0f} GiB of memory, {software}."


def noida():
    output(sys.executable, "-m", "pip", "install", "--quiet", "--upgrade", "--target", "target/noida", f"noida-db=={NOIDA}")
    return "target/noida/noida_db/noida-db"


def markdown(rows):
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def dimensions(scale):
    """One row for each dimension in the table of `scale`: its smallest and its largest size."""
    points = {}
    for line in scale.splitlines()[1:]:
        name, size, speed, _events, cost = re.split(r"  +", line)
        points.setdefault(name, []).append([*(f"{int(number):,}".replace(",", " ") for number in [size, speed]), cost])
    rows = [[name, *map(" → ".join, zip(sizes[0], sizes[-1])), WORKLOADS.get(name, "")] for name, sizes in points.items()]
    return markdown(rows)


def by_load(comparison):
    """The table of run.py, which has a row for each figure, as tables with a row for each load."""
    loads = {}
    for line in comparison.splitlines()[2:]:
        load, figure, baseline, theirs, ours, ratio, spread = (cell.strip() for cell in line.split("|")[1:-1])
        row = loads.setdefault(load, {})
        row[figure] = f"{ours} / {theirs} {'< 0.01' if ratio == '0.00' else f'= {ratio}'}"
        if spread:
            row[figure] += f" ({spread.replace(' to ', '–')})"
        if baseline:
            row[BASELINE] = f"{row[BASELINE]}; {baseline}" if BASELINE in row else baseline
    tables = []
    for title, columns in COMPARISONS.items():
        rows = [[load, *(row.get(column, "") for column in columns)] for load, row in loads.items() if columns[0] in row]
        if rows:
            tables.append(f"{markdown([[title, *columns]])}\n|---|{'--:|' * len(columns)}\n{markdown(rows)}")
    return "\n\n".join(tables).replace("| all of these |", "| all loads with a range |")


def benches(_builds):
    return BENCHES.format(machine=machine(), summary=table(bench("append", "cluster_steady", "networks", "summary"), "benchmark"))


def scale(_builds):
    return SCALE.format(machine=machine(), scale=dimensions(table(bench("scale"), "dimension")))


def campaigns(builds):
    output("bench/tuned.sh")
    binaries = [builds.tribunal, ROOT / "target/tuned/tribunal"]
    return CAMPAIGNS.format(machine=machine(), runs="\n".join(campaign(binaries, *run) for run in RUNS.items()))


def served(builds):
    peer, command = noida(), ["bench/served/run.py", builds.tribunal]
    kafka, alone = by_load(output(*command)), by_load(output(*command, "--noida", peer))
    return SERVED.format(machine=machine(), kafka=kafka, noida=alone, noida_version=NOIDA)


def tls(builds):
    return TLS.format(machine=machine(), table=by_load(output("bench/served/run.py", builds.tribunal, "--tls", "--clusters", "1")))


def generators(builds):
    return GENERATORS.format(machine=machine(), table=output("bench/served/generators.py", builds.tribunal))


def pgbench(_builds):
    return PGBENCH.format(machine=machine(), table=output("bench/connect/run.sh"))


def calibration(builds):
    return CALIBRATION.format(machine=machine(), table=output("bench/served/beside.py", builds.tribunal))


# In the order of the page. A part is a table whose rows can be measured one by one, or else a text and what fills it in.
PARTS = {
    "simulator": simulator.PART,
    "production": production.PART,
    "lessons": lessons.PART,
    "estimates": estimates.PART,
    "benches": (BENCHES, benches),
    "scale": (SCALE, scale),
    "campaigns": (CAMPAIGNS, campaigns),
    "clients": clients.PART,
    "served": (SERVED, served),
    "tls": (TLS, tls),
    "generators": (GENERATORS, generators),
    "streams": streams.PART,
    "capture": capture.PART,
    "pgbench": (PGBENCH, pgbench),
    "mirror": mirror.PART,
    "calibration": (CALIBRATION, calibration),
}
COMMANDS = {name: part for name, part in PARTS.items() if isinstance(part, Part)}
# The last section of the page, which no part measures.
OTHERS = "## Other measurements"


def written():
    """The parts that the page has, by name."""
    headings = {f"## {part.heading}" if name in COMMANDS else part[0].splitlines()[0]: name for name, part in PARTS.items()}
    headings[OTHERS] = OTHERS
    _head, *pieces = re.split(f"^({'|'.join(map(re.escape, headings))})$", FIGURES.read_text(), flags=re.MULTILINE)
    return {headings[heading]: f"{heading}{text.rstrip()}\n" for heading, text in zip(pieces[::2], pieces[1::2])}


def write(name, text):
    parts = written() | {name: text}
    ordered = [parts[name] for name in [*PARTS, OTHERS] if name in parts]
    # The measurements are saved first, in case `head` misses a row.
    FIGURES.write_text("\n".join(ordered))
    FIGURES.write_text("\n".join([head(parts), *ordered]))


def write_row(name, row, line):
    """The other rows stay, unless they were measured on another machine or have other columns."""
    part, old = COMMANDS[name], written().get(name, "")
    is_comparable = machine() in old and part.columns in old
    lines = {found[1]: found[0] for found in re.finditer(r"^\| `(.*?)` \|.*", old, re.MULTILINE) if is_comparable} | {row: line}
    rows = "\n".join(lines[row] for row in part.rows if row in lines)
    write(name, f"## {part.heading}\n\n{machine()}\n\n{part.text}\n\n{part.columns}\n{rows}\n")


def cells(part, start):
    """The other cells of the first row that begins with `start`, in a Markdown table or an aligned one."""
    if not (row := re.search(rf"^(?:\| )?{re.escape(start)}(?: \||  )(.*)", part, re.MULTILINE)):
        sys.exit(f'{FIGURES} lacks its five figures, because no row begins with "{start}"')
    return [cell.strip() for cell in (row[1].split("|")[:-1] if "|" in row[1] else re.split(r"  +", row[1].strip()))]


def head(parts):
    """The top of the page. Its five figures are read from the parts, whether those were just measured or kept."""
    _, _, speed, ratio = cells(parts["benches"], "cluster at 40 records/s")
    partitions, wide = (cell.split(" → ")[1] for cell in cells(parts["scale"], "partitions")[:2])
    runs, seconds, *_ = cells(parts["campaigns"], "`tribunal run leader-crash --seeds 1..200 --no-advice`")
    rate, kafka_rate, _ = re.split(" [/=<] ", cells(parts["served"], "1000 B")[0])
    p99, kafka_p99, _ = re.split(" [/=<] ", cells(parts["served"], "100 B, 2000 records/s")[1])
    five = [
        ("benches", "Simulating three brokers at 40 records/s", f"{speed} times real time, {float(ratio):.0f} times stock turmoil"),
        ("scale", f"Simulating {partitions} partitions at 40 records/s", f"{wide} times real time"),
        ("campaigns", f"`leader-crash`: {runs}", f"{seconds} s"),
        ("served", "Served writes: 1 KB records, three replicas, `acks=all`", f"{rate} records/s (Apache Kafka: {kafka_rate})"),
        ("served", "Served produce latency at 2 000 records/s, p99", f"{p99} ms (Apache Kafka: {kafka_p99} ms)"),
    ]
    hardware = {name: re.search(r"^Measured on (.*) with \d+ GiB", parts[name], re.MULTILINE)[1] for name, _, _ in five}
    return HEAD.format(five="\n".join(f"| {what} | {result} | {hardware[name]} |" for name, what, result in five))


def chosen_rows(names):
    """By the name of a chosen part: its chosen rows."""
    chosen = {name: [] for name in PARTS if name in names and name not in COMMANDS}
    for name, part in COMMANDS.items():
        is_whole = name in names or "commands" in names
        if rows := [row for row in part.rows if is_whole or any(fnmatch.fnmatchcase(row, pattern) for pattern in names)]:
            chosen[name] = rows
    return {name: chosen[name] for name in PARTS if name in chosen}


def measure_rows(name, rows, setup, writes):
    """Gives the rows that failed. They stay on the page as they were."""
    part, failed = COMMANDS[name], []
    print(f"\n{part.columns}", flush=True)
    for row in rows:
        try:
            line = markdown([[f"`{row}`", *part.rows[row](setup)]])
        except (Failed, OSError, subprocess.SubprocessError) as error:
            print(f"cannot measure {row}: {error}", file=sys.stderr)
            failed.append(row)
            continue
        print(line, flush=True)
        if writes:
            write_row(name, row, line)
    return failed


def arguments():
    def existing(text):
        if not Path(text).exists():
            raise argparse.ArgumentTypeError(f"{text} does not exist")
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help="a part, a row, or a pattern of rows such as 'run-*'")
    parser.add_argument("--list", action="store_true", help="print the parts and their rows")
    trying = parser.add_argument_group("options for the parts of `commands`", "With any of these, the page is not written.")
    trying.add_argument("--print", action="store_true", help="only print the rows")
    trying.add_argument("--size", type=float, default=1, metavar="FACTOR", help="scale the inputs, except those of production, lessons and estimates")
    trying.add_argument("--tribunal", type=existing, metavar="BINARY", help="measure this instead of a release build of the checkout")
    trying.add_argument("--released", type=existing, metavar="BINARY", help=f"compare with this instead of release {RELEASE}")
    trying.add_argument("--examples", type=existing, metavar="DIR", help="take the programs of bench/examples from here")
    given = parser.parse_args()
    if unknown := [name for name in given.names if not chosen_rows([name])]:
        parser.error(f"there is no part or row {unknown[0]}; --list prints the names")
    if not 0 < given.size <= 100:
        parser.error("--size must be above 0 and at most 100")
    given.chosen = chosen_rows(given.names or PARTS)
    given.writes = not (given.print or given.size != 1 or given.tribunal or given.released or given.examples)
    if not given.writes and (others := [name for name in given.chosen if name not in COMMANDS]):
        parser.error(f"the part {others[0]} takes no options; name `commands`, or some of its parts or rows")
    return given


def main():
    given = arguments()
    if given.list:
        for name in given.chosen:
            print(f"{name}: {' '.join(given.chosen[name])}" if name in COMMANDS else name)
        return
    os.chdir(ROOT)
    setup, failed = Setup(Builds(given.tribunal, given.released, given.examples), given.size), []
    for name, rows in given.chosen.items():
        if name in COMMANDS:
            failed += measure_rows(name, rows, setup, given.writes)
        else:
            write(name, PARTS[name][1](setup.builds))
    if failed:
        sys.exit(f"not measured: {' '.join(failed)}")
    if given.writes:
        print(f"{FIGURES.relative_to(ROOT)} is written")


if __name__ == "__main__":
    try:
        main()
    except (Failed, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot measure: {error}; bench/README.md says what is needed")
