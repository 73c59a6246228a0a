#!/usr/bin/env python3
"""Measures everything in bench/figures.md and rewrites that file. That takes 80 minutes, in which the machine should do nothing else.
With the names of parts it measures only those, and the others stay as they are.

Needs what bench/served/run.py and bench/tuned.sh need, and pip, with which it installs noida-db into target/."""

import argparse
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
FIGURES = Path("bench/figures.md")
TRIBUNAL = "target/release/tribunal"
TUNED = "target/tuned/tribunal"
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

From `cargo bench`; [README.md](README.md#run-the-benchmarks) describes each benchmark. A baseline is the least work that the
machine must do for the same result. "Simulated s/s" is simulated seconds per second of real time.

```text
{summary}
```

The cluster is that of `scenarios/steady.toml`, including its history and checkers. It uses the turmoil network unless
the row says otherwise. The turmoil column runs the same engine and load on stock `turmoil::Sim` with a tick of 1 ms. At a
higher load both spend more of their time in the engine, so the scheduler matters less.

## Larger clusters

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

Each command uses all cores. It ran with the release build and with the [tuned build](README.md#a-faster-build), and both
wrote identical results. The figures are for the direct network (`--network direct`).

| Command | What it runs | Seconds | Seconds, tuned | Ratio | Peak memory MiB |
|---|---|--:|--:|--:|--:|
{runs}
"""

SERVED = """\
## A served cluster beside Apache Kafka

{machine}

Three nodes of `tribunal serve` and three of Apache Kafka 4.4.0 get the same loads, in real time ([method](#method)). Unless a row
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
  ([corrupt records](../docs/operate.md#corrupt-records)).

### Method

```text
cargo build --release
bench/served/run.py target/release/tribunal
```

This takes about 45 minutes on two cores and needs Java, Maven, a C compiler and the librdkafka headers. The nodes and the client
share one machine. `--all` measures every combination of record size, partitions, replicas, `acks` and fsync, and `--only TEXT`
the loads with that text in their name. `--clusters N` measures every row on N clusters of each broker. `--noida BINARY` compares
one node with noida-db. `--tls` measures two loads with TLS to clients and between brokers.

**Repetition.** A cluster's figure is the median of three rounds. Two clusters of the same broker can differ far more than the
rounds on one cluster. The rows with a range are therefore medians of three clusters of each broker, started alternately. Those
loads run first.

**Warm-up.** JIT compilation makes Kafka about twice as fast, and its transactions five times, but needs many more requests than a
round has. Each three-node cluster first gets rounds of small and large requests until compilation takes less than a tenth of its
CPU time: some minutes for Kafka, one round for Tribunal. Transactions, fsync and deletions run other code, and the Java client
has its own JVM, so each group of loads is then warmed up in the same way. Only later rounds count.

**Memory.** A virtual machine that returns free memory to its host must get it back for the page cache, which can halve throughput
after a pause of a few seconds. Before the baseline and before each cluster, `bench/served/memory.py` therefore touches 10 GiB (at
most half of the free memory) in a way that keeps it from being returned.

### What limits the figures

- **The client.** In the throughput rows, librdkafka gets 1 000 records for one partition per call. With 100-byte records it still
  uses more CPU time than Tribunal's three nodes together. When it reads them, two of its threads contend for locks: pinned to one
  core with `taskset`, it reads from Tribunal 1.5 to 4 times as fast as on two. The "prepared" rows avoid both limits.
- **The kernel.** With 1 KB records and three replicas, `perf` shows at least three quarters of Tribunal's CPU time in the kernel,
  which copies each record into three files and through the sockets between them. That figure depends more on the machine than on
  Tribunal.
- **Congestion control.** On loopback, Tribunal and the baseline use Reno; Kafka and the clients use the system default. Where
  that is BBR, as on these machines, Reno gives Tribunal 12 to 15 % more write throughput with 1 KB records (AMD EPYC, medians of
  13 rounds). There is no such gain between machines.
- **Writeback.** The slowest writes "past a full segment" wait in the kernel: while ext4 writes back gigabytes, an append to the
  same file can take a second. Like Kafka, Tribunal leaves writeback to the operating system. An fsync every 8 MiB would shorten
  these waits, but costs more than a quarter of the throughput.

## One served node beside noida-db {noida_version}

noida-db is the fastest other Kafka-compatible broker that we know to be installable from a package registry. It keeps its records
in memory; Tribunal writes them to files. The hardware is the same as above, and each cell reads **Tribunal / noida-db = ratio**.

{noida}
"""

GENERATORS = """\
## `tribunal bench` beside other load generators

{machine}

Records per processor-second of the client, from `bench/served/generators.py` ([method](README.md#compare-load-generators)). The figure
of `tribunal bench` includes its timing, final read and verification. Parentheses give the lowest and highest ratio of three rounds.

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
    with tempfile.TemporaryDirectory() as folder:
        began = time.monotonic()
        command = [binary, *arguments.split(), "--no-advice", "--out", folder]
        _, status, used = os.wait4(subprocess.Popen(command, stdout=subprocess.DEVNULL).pid, 0)
        if status != 0:
            raise subprocess.CalledProcessError(os.waitstatus_to_exitcode(status), command)
        return time.monotonic() - began, used.ru_maxrss // 1024, Path(folder, "run.json").read_bytes()


def campaign(arguments, what):
    (seconds, memory, results), (tuned, _, tuned_results) = (timed(binary, f"{arguments} --network direct") for binary in [TRIBUNAL, TUNED])
    if results != tuned_results:
        sys.exit(f"{TRIBUNAL} and {TUNED} write different results for `{arguments}`")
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
        tables.append(f"{markdown([[title, *columns]])}\n|---|{'--:|' * len(columns)}\n{markdown(rows)}")
    return "\n\n".join(tables).replace("| all of these |", "| all loads with a range |")


def benches():
    summary, scale = table(bench("append", "cluster_steady", "networks", "summary"), "benchmark"), table(bench("scale"), "dimension")
    return BENCHES.format(machine=machine(), summary=summary, scale=dimensions(scale))


def campaigns():
    output("cargo", "build", "--release", "--package", "tribunal")
    output("bench/tuned.sh")
    return CAMPAIGNS.format(machine=machine(), runs="\n".join(campaign(*run) for run in RUNS.items()))


def served():
    peer, command = noida(), ["bench/served/run.py", TRIBUNAL]
    output("cargo", "build", "--release", "--package", "tribunal")
    kafka, alone = by_load(output(*command)), by_load(output(*command, "--noida", peer))
    return SERVED.format(machine=machine(), kafka=kafka, noida=alone, noida_version=NOIDA)


def generators():
    output("cargo", "build", "--release", "--package", "tribunal")
    return GENERATORS.format(machine=machine(), table=output("bench/served/generators.py", TRIBUNAL))


# In the order of the page: the text of each part, and what measures it.
PARTS = {"benches": (BENCHES, benches), "campaigns": (CAMPAIGNS, campaigns), "served": (SERVED, served), "generators": (GENERATORS, generators)}


def written(page):
    """The parts of the page, by name."""
    starts = [page.find(text.splitlines()[0]) for text, _ in PARTS.values()]
    if -1 in starts:
        sys.exit(f"{FIGURES} lacks the heading of a part; measure all parts")
    return {name: page[start:end].rstrip() + "\n" for name, start, end in zip(PARTS, starts, starts[1:] + [None])}


def cells(part, start):
    """The other cells of the first row that begins with `start`, in a Markdown table or an aligned one."""
    if not (row := re.search(rf"^(?:\| )?{re.escape(start)}(?: \||  )(.*)", part, re.MULTILINE)):
        sys.exit(f'{FIGURES} lacks its five figures, because no row begins with "{start}"')
    return [cell.strip() for cell in (row[1].split("|")[:-1] if "|" in row[1] else re.split(r"  +", row[1].strip()))]


def head(parts):
    """The top of the page. Its five figures are read from the parts, whether those were just measured or kept."""
    _, _, speed, ratio = cells(parts["benches"], "cluster at 40 records/s")
    partitions, wide = (cell.split(" → ")[1] for cell in cells(parts["benches"], "partitions")[:2])
    runs, seconds, *_ = cells(parts["campaigns"], "`tribunal run leader-crash --seeds 1..200 --no-advice`")
    rate, kafka_rate, _ = re.split(" [/=<] ", cells(parts["served"], "1000 B")[0])
    p99, kafka_p99, _ = re.split(" [/=<] ", cells(parts["served"], "100 B, 2000 records/s")[1])
    five = [
        ("benches", "Simulating three brokers at 40 records/s", f"{speed} times real time, {float(ratio):.0f} times stock turmoil"),
        ("benches", f"Simulating {partitions} partitions at 40 records/s", f"{wide} times real time"),
        ("campaigns", f"`leader-crash`: {runs}", f"{seconds} s"),
        ("served", "Served writes: 1 KB records, three replicas, `acks=all`", f"{rate} records/s (Apache Kafka: {kafka_rate})"),
        ("served", "Served produce latency at 2 000 records/s, p99", f"{p99} ms (Apache Kafka: {kafka_p99} ms)"),
    ]
    hardware = {name: re.search(r"^Measured on (.*) with \d+ GiB", parts[name], re.MULTILINE)[1] for name, _, _ in five}
    return HEAD.format(five="\n".join(f"| {what} | {result} | {hardware[name]} |" for name, what, result in five))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    chosen = parser.parse_args().parts
    if unknown := [name for name in chosen if name not in PARTS]:
        parser.error(f"there is no part {unknown[0]}; choose from {', '.join(PARTS)}")
    os.chdir(ROOT)
    parts = written(FIGURES.read_text()) if chosen else {}
    parts |= {name: PARTS[name][1]() for name in chosen or PARTS}
    # The measurements are saved first, in case `head` misses a row.
    FIGURES.write_text("\n".join(parts.values()))
    FIGURES.write_text("\n".join([head(parts), *parts.values()]))
    print(f"{FIGURES} is written")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot measure: {error}; --help says what is needed")
