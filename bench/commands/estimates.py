"""What `tribunal check` estimates, beside what a campaign takes."""

import functools
import re

from . import tables
from .model import Part, Setup, need
from .processes import directory, timed
from .production import SCENARIO

LESSONS = ["acks", "steady", "controller-crash", "coordinator-crash", "site-lost", "windowed-analytics"]
SECONDS = {"s": 1, "m": 60, "h": 3600}
MEBIBYTES = {"MiB": 1, "GiB": 1024}


def row(scenario: str, setup: Setup) -> list[str]:
    with directory() as folder:
        _, printed = timed([setup.builds.tribunal, "check", scenario], folder)
        found = re.findall(r"^estimate .* (\d+)([smh]) of CPU time, ([\d.]+) ([MG]iB)", printed, re.MULTILINE)
        need(found, f"`check {scenario}` printed no estimate")
        [(time, time_unit, memory, memory_unit)] = found
        cost, _ = timed([setup.builds.tribunal, "run", scenario, "--no-advice", "--jobs", "1", "--out", "out"], folder)
    return [
        tables.ratio(int(time) * SECONDS[time_unit], cost.processor),
        tables.ratio(float(memory) * MEBIBYTES[memory_unit], cost.mebibytes),
    ]


PART = Part(
    "Estimates",
    """\
A cell reads **the estimate of `tribunal check` / a run with `--no-advice --jobs 1` = ratio**. The estimate is fitted to the production
cluster and to other lessons than these. Its time is off by more than 1.5 for one lesson in four. It is several times too high
for long transactions, and too low for gzip and compaction. Memory can be twice the estimate when a replaced disk is filled again.""",
    f"| Row | Processor-seconds | Peak MiB |\n|---|{'--:|' * 2}",
    {"estimate-rack-loss": functools.partial(row, str(SCENARIO))} | {f"estimate-{name}": functools.partial(row, name) for name in LESSONS},
)
