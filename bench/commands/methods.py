"""Three ways to measure a program that runs in real time. Each leaves its start out of its speed."""

import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from served import run

from .clusters import Cluster
from .model import Cost, Failed, Setup, Side, Size, Speed
from .processes import Command, Meter, background

WARM_UP_SECONDS_MAX = 60


class WorkedOff(NamedTuple):
    cost: Cost
    speed: Speed
    is_warm: bool


def has_compiled(compiling: float, working: float) -> bool:
    return compiling < run.COMPILING_MAX * (working + compiling)


def started_twice(setup: Setup, job: Callable[[Size], Cost]) -> Side:
    """A command that ends by itself. Its speed comes from the difference between the two sizes."""
    small, large = map(job, setup.sizes)
    return Side(small, large, large.speed(since=small))


def kept_running(setup: Setup, ids: list[int], job: Callable[[Size], Cost]) -> Side:
    """Processes that do one job after another. The large job is repeated first, for as long as a JVM compiles."""
    deadline = time.monotonic() + WARM_UP_SECONDS_MAX * setup.factor
    while True:
        meter = Meter(ids)
        used = job(setup.sizes[1]).processor
        is_warm = has_compiled(meter.compiling(), used)
        if is_warm or time.monotonic() > deadline:
            break
    small, large = map(job, setup.sizes)
    return Side(small, large, large.speed(), is_warm)


def work_off(command: Command, folder: Path, target: Cluster, topic: str, records: int) -> WorkedOff:
    """Runs a worker until it has written a backlog to a topic. Its speed is that after the first third."""
    with background(command, folder) as process:
        meter = Meter([process.pid])
        try:
            early = meter.cost(target.await_records(topic, records // 3))
            compiled = meter.compiling()
            whole = meter.cost(target.await_records(topic, records))
            is_warm = has_compiled(meter.compiling() - compiled, whole.processor - early.processor)
        except (subprocess.SubprocessError, OSError, IndexError) as error:
            raise Failed(f"{topic} did not get {records} records:\n{(folder / 'log').read_text()[-3000:]}") from error
    target.expect(topic, records)
    # A small backlog can be gone between two looks.
    return WorkedOff(whole, whole.speed(since=early if early.work < records else None), is_warm)


def on_backlogs(setup: Setup, job: Callable[[Size], WorkedOff]) -> Side:
    """A worker that is started for each size."""
    small, large = map(job, setup.sizes)
    return Side(small.cost, *large)
