#!/usr/bin/env python3
"""Runs one scenario with each numeric setting at its lowest and its highest value, and lists the runs that go wrong.

Such a value may stop all work, and then nothing is tested or decided. But it must not make a run hang, end in a bug, or break a promise
without an excuse.
"""

import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

REFERENCE = Path(__file__).parents[2] / "docs" / "reference" / "settings.md"

# Of these, the first that a setting takes is its lowest or its highest value.
LOWEST = [-2, -1, 0, 1, 2, 10, 14, 100, 1024, 1 << 20]
HIGHEST = [2**63 - 1, 2**31 - 1, 2**15 - 1, 1000, 5]

# A little of everything: replication, retention, compaction, both protocols of groups, transactions, and a crash.
SCENARIO = """format = 1
name = "Extremes"
run = {{ duration = "20s", seeds = [1] }}
cluster = {{ brokers = 3, config = {{ {broker} }} }}
topic.orders = {{ partitions = 2, replication = 3, config = {{ {topic} }} }}
topic.invoices = {{ partitions = 1, replication = 3, config = {{ "cleanup.policy" = "compact", "segment.ms" = 3000 }} }}
producer.shop = {{ topic = "orders", rate = "20/s", keys = 10, config = {{ {producer} }} }}
consumer.billing = {{ topics = ["orders"], members = 2, commit = "transaction", to = {{ topic = "invoices" }}, config = {{ {consumer} }} }}
consumer.stock = {{ topics = ["orders"], members = 2, config = {{ "group.protocol" = "consumer" }} }}
consumer.audit = {{ topics = ["invoices"], config = {{ {consumer} }} }}
fault.crash = {{ at = "5s", action = "crash", target = "leader(orders/0)", for = "3s" }}
"""
SCOPES = ["broker", "topic", "producer", "consumer"]


def settings():
    """The scope and the name of each setting whose default is a whole number, or nothing."""
    scope = None
    for line in REFERENCE.read_text().splitlines():
        if line.startswith("## "):
            scope = line.removeprefix("## Settings of a ")
        elif scope in SCOPES and (row := re.match(r"\| `([^`]+)` \| (?:`-?\d+`)? \|", line)):
            yield scope, row[1]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", help="the program")
    parser.add_argument("--only", default="", help="only settings with this in their name")
    parser.add_argument("--seconds", type=int, default=60, help="a run that takes longer hangs (default: %(default)s)")
    parser.add_argument("--out", type=Path, default=Path("target/extremes"), help="for scenarios and reports (default: %(default)s)")
    asked = parser.parse_args()
    asked.out.mkdir(parents=True, exist_ok=True)

    def trouble(case):
        (scope, name), values = case
        for value in values:
            file = asked.out / f"{scope}-{name}={value}.toml"
            file.write_text(SCENARIO.format(**dict.fromkeys(SCOPES, "") | {scope: f'"{name}" = {value}'}))
            command = [asked.tribunal, "run", file, "--jobs", "1", "--no-advice", "--out", asked.out / file.stem]
            try:
                ended = subprocess.run(command, capture_output=True, text=True, timeout=asked.seconds)
            except subprocess.TimeoutExpired:
                return f"{file}: hangs"
            # 2 is a value that is refused, 3 a run that is undecided, 4 one that tested nothing.
            if ended.returncode in (0, 3, 4):
                return None
            if ended.returncode != 2:
                headline = ended.stdout.split("\n\n")[1:2] or [ended.stderr]
                return f"{file}: exit code {ended.returncode}\n{headline[0]}"
            file.unlink()
        return None

    cases = [(setting, values) for setting in settings() if asked.only in setting[1] for values in (LOWEST, HIGHEST)]
    failed = 0
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for found in filter(None, pool.map(trouble, cases)):
            failed += 1
            print(found, flush=True)
    print(f"{failed} of {len(cases)} scenarios failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
