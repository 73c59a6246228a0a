"""Starts processes, and reads their processor time and peak memory."""

import contextlib
import os
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from served import run

from .model import Cost, need

PATIENCE_SECONDS = 1200
REPEAT_SECONDS, REPEATS_MAX = 1, 5
# A process ends with its parent, even if that is killed.
TIED = ["setpriv", "--pdeathsig", "KILL"]

type Command = Sequence[object]


@contextlib.contextmanager
def directory() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="tribunal-bench-") as name:
        yield Path(name)


def write_properties(file: Path, settings: dict[str, object]) -> Path:
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    return file


def timed(command: Command, folder: Path, codes: Collection[int] = (0,)) -> tuple[Cost, str]:
    """Runs a command to its end. Gives its cost with that of its children, in which the caller fills in the work, and its output."""
    out, errors, peak = folder / "stdout", folder / "stderr", folder / "peak"
    # The peak memory that wait4 reports for a child of this process is at least that of Python. GNU time is small.
    words = [*TIED, "time", "--quiet", "--format=%M", f"--output={peak}", *TIED, *map(str, command)]
    with out.open("w") as stdout, errors.open("w") as stderr:
        began = time.monotonic()
        process = subprocess.Popen(words, cwd=folder, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr)
    watchdog = threading.Timer(PATIENCE_SECONDS, os.kill, [process.pid, signal.SIGKILL])
    watchdog.start()
    try:
        _, status, used = os.wait4(process.pid, 0)
        seconds, process.returncode = time.monotonic() - began, os.waitstatus_to_exitcode(status)
    finally:
        watchdog.cancel()
        process.kill()
    printed = out.read_text()
    ending = f"exited with {process.returncode} after {seconds:.0f} s\n{printed[:2000]}{errors.read_text()[-2000:]}"
    need(process.returncode in codes, f"{' '.join(map(str, command))} {ending}")
    return Cost(0, used.ru_utime + used.ru_stime, seconds, int(peak.read_text()) / 1024), printed


def fastest(command: Command, folder: Path, codes: Collection[int] = (0,)) -> tuple[Cost, str]:
    """Like `timed`, but a short command is repeated, and its lowest time counts."""
    tries: list[tuple[Cost, str]] = []
    while len(tries) < REPEATS_MAX and sum(cost.clock for cost, _ in tries) < REPEAT_SECONDS:
        tries.append(timed(command, folder, codes))
    return min(tries, key=lambda one: one[0].processor)


@contextlib.contextmanager
def background(command: Command, folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Its output goes to the file `log`."""
    with (folder / "log").open("w") as log, subprocess.Popen([*TIED, *map(str, command)], cwd=folder, stdout=log, stderr=log) as process:
        try:
            yield process
        finally:
            process.kill()


def processor_seconds(pid: int) -> float:
    # This is clock_getcpuclockid, which Python lacks. /proc counts in ticks of 10 ms, more than a broker needs for a small read.
    return time.clock_gettime(~pid << 3 | 2)


class Meter:
    """What running processes use from now on. The compiler threads of a JVM are counted apart."""

    def __init__(self, ids: list[int]) -> None:
        self.ids = ids
        run.forget_peak_memory(ids)
        self.began, self.used, self.compiled = time.monotonic(), sum(map(processor_seconds, ids)), run.compiling_seconds(ids)

    def compiling(self) -> float:
        return run.compiling_seconds(self.ids) - self.compiled

    def cost(self, work: int) -> Cost:
        clock, used = time.monotonic() - self.began, sum(map(processor_seconds, self.ids)) - self.used
        return Cost(work, used - self.compiling(), clock, run.peak_megabytes(self.ids))
