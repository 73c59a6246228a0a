#!/usr/bin/env python3
"""Measures everything in docs/figures.md and writes that file anew. That takes 80 minutes, in which the machine should do nothing else.
With the names of parts it measures only those, and the others stay as they are.

Needs what bench/served/run.py and bench/tuned.sh need, and pip, with which it installs noida-db into target/."""

import argparse
import datetime
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
FIGURES = Path("docs/figures.md")
TRIBUNAL = "target/release/tribunal"
TUNED = "target/tuned/tribunal"
NOIDA = "0.2.3"

HEAD = """\
# How fast Tribunal is

`bench/figures.py` measures all of this and writes this page. Ratios say more than the figures themselves: on a virtual machine those
differ by up to half from one run to the next.
"""

BENCHES = """\
## The log and the simulation

{machine}

From `cargo bench`; [develop.md](develop.md#speed) says what each bench does. The cluster is that of `scenarios/steady.toml`, with
its recorder and checkers. Its peer is the same engine with the same load on stock `turmoil::Sim` with a tick of 1 ms. The more the
cluster does, the more both pay for the engine's own work, and the less the scheduler matters.

```text
{summary}
```

## Larger clusters

Whole runs of `scenarios/steady.toml`, from the boot to the last verdict, with 40 records a second; the median of three.
Partitions linger in `bench/linger.toml`, with 2 000 records a second; the outage is that of `bench/outage.toml`, with 400.
The group is that of `bench/group.toml`, in which a broker crashes and a member restarts; each member has at least one partition.
Power losses are those of `bench/losses.toml`, one every 30 seconds. `restarts.toml` and `deletions.toml` have one a second.
Topics beyond the first are idle. Groups, and members that restart, are those of `bench/deploy.toml`; `pauses.toml` has ten pauses a second.
Requests are in flight in `in-flight.toml`, and partitions are polled singly in `one-by-one.toml`. Producers are done in `work-off.toml`,
whose group works for five more minutes; only the time of the load counts as simulated seconds.

```text
{scale}
```
"""

CAMPAIGNS = """\
## Campaigns and large runs

{machine}

On all cores, with the release build and with that of [`bench/tuned.sh`](many-machines.md#a-faster-build). Both wrote the same results.

| Command | What it runs | Seconds | Tuned | Ratio | Peak memory MiB |
|---|---|--:|--:|--:|--:|
{runs}
"""

SERVED = """\
## A served cluster beside Apache Kafka

{machine}

From `bench/served/run.py`; [benchmarks.md](benchmarks.md#a-served-cluster-beside-others) says how it measures. Topics have one
partition, three replicas and `acks=all`, unless the row says otherwise. The ratio is Tribunal's figure to the other's. Rows with
a range were measured on three clusters of each, the others on one.

{kafka}

## One served node beside noida-db {noida_version}

noida-db keeps its records in memory; Tribunal writes them to files.

{noida}
"""

RUNS = {
    "run steady --seeds 1..200": "200 runs of 63 virtual seconds, 40 records a second",
    "run leader-crash --seeds 1..200": "600 runs of 43 virtual seconds, 200 records a second",
    "run bench/large.toml": "6 million records of 100 bytes in one virtual minute",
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
    (seconds, memory, results), (tuned, _, tuned_results) = (timed(binary, arguments) for binary in [TRIBUNAL, TUNED])
    if results != tuned_results:
        sys.exit(f"{TRIBUNAL} and {TUNED} write different results for `{arguments}`")
    return f"| `tribunal {arguments} --no-advice` | {what} | {seconds:.0f} | {tuned:.0f} | {tuned / seconds:.2f} | {memory} |"


def machine():
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    processor = f"{len(os.sched_getaffinity(0))} cores of {model[1] if model else platform.machine()}"
    software = f"Linux {platform.release().split('-')[0]} and Rust {output('rustc', '--version').split()[1]}"
    return f"Measured on {datetime.date.today()}, on {processor} with {memory:.0f} GiB of memory, {software}."


def noida():
    output(sys.executable, "-m", "pip", "install", "--quiet", "--upgrade", "--target", "target/noida", f"noida-db=={NOIDA}")
    return "target/noida/noida_db/noida-db"


def benches():
    summary, scale = table(bench("append", "cluster_steady", "summary"), "what"), table(bench("scale"), "of")
    return BENCHES.format(machine=machine(), summary=summary, scale=scale)


def campaigns():
    output("cargo", "build", "--release", "--package", "tribunal")
    output("bench/tuned.sh")
    return CAMPAIGNS.format(machine=machine(), runs="\n".join(campaign(*run) for run in RUNS.items()))


def served():
    peer, command = noida(), ["bench/served/run.py", TRIBUNAL]
    output("cargo", "build", "--release", "--package", "tribunal")
    return SERVED.format(machine=machine(), kafka=output(*command), noida=output(*command, "--noida", peer), noida_version=NOIDA)


# In the order of the page: the text of each part, and what measures it.
PARTS = {"benches": (BENCHES, benches), "campaigns": (CAMPAIGNS, campaigns), "served": (SERVED, served)}


def written(page):
    """The parts of the page, by name."""
    starts = [page.find(text.splitlines()[0]) for text, _ in PARTS.values()]
    if -1 in starts:
        sys.exit(f"{FIGURES} lacks the heading of a part; measure all parts")
    return {name: page[start:end].rstrip() + "\n" for name, start, end in zip(PARTS, starts, starts[1:] + [None])}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    chosen = parser.parse_args().parts
    if unknown := [name for name in chosen if name not in PARTS]:
        parser.error(f"there is no part {unknown[0]}; choose from {', '.join(PARTS)}")
    os.chdir(ROOT)
    parts = written(FIGURES.read_text()) if chosen else {}
    parts |= {name: PARTS[name][1]() for name in chosen or PARTS}
    FIGURES.write_text("\n".join([HEAD, *parts.values()]))
    print(f"{FIGURES} is written")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot measure: {error}; --help says what is needed")
