"""How long a user waits for each lesson, and for a trial, with the default seeds and advice."""

import functools
import re

from served.run import shown

from . import ROOT
from .model import Part, Setup, need
from .processes import directory, timed, write_properties
from .simulator import results, runs


def names() -> list[str]:
    """The library, and the injected bugs that the page of the lessons suggests."""
    suggested = re.findall(r"`(museum/[\w-]+)`", (ROOT / "docs/lessons.md").read_text())
    return sorted(file.stem for file in (ROOT / "scenarios").glob("*.toml")) + suggested


def lesson(name: str, setup: Setup) -> list[str]:
    with directory() as folder:
        cost, _ = timed([setup.builds.tribunal, "run", name, "--out", "out"], folder)
        return [str(runs(folder)), *map(shown, [cost.clock, cost.processor, cost.mebibytes])]


def trial(setup: Setup) -> list[str]:
    with directory() as folder:
        producer = write_properties(folder / "producer.properties", {"acks": 1})
        cost, _ = timed([setup.builds.tribunal, "trial", "--producer", producer, "--out", "out"], folder)
        need(results(folder)["advice"], "the trial gave no advice")
        return [str(runs(folder)), *map(shown, [cost.clock, cost.processor, cost.mebibytes])]


PART = Part(
    "Lessons",
    """\
`tribunal run NAME` for each [lesson](lessons.md), and `tribunal trial` with `acks=1`. All use their default seeds and every core. The
times include the search for advice, whose runs are not counted under "Runs".""",
    f"| Row | Runs | Seconds | Processor-seconds | Peak MiB |\n|---|{'--:|' * 4}",
    {"trial-with-advice": trial} | {name: functools.partial(lesson, name) for name in names()},
)
