"""Keeps free memory at hand during a measurement.

A virtual machine may report free memory to its host within seconds, and has to wait when it needs it again. Writing to the page cache
is then less than half as fast, so a figure would depend on the pause before it. Only whole blocks of 2 MiB are reported, and Linux
uses up smaller pieces first. So the memory that a measurement needs is touched beforehand, and one page of each block is kept."""

import contextlib
import mmap
from pathlib import Path

BLOCK = 2 << 20
# Three JVMs and three copies of the longest round, with room for pieces that are too small for the page cache.
NEEDED = 10 << 30


def available():
    """Bytes that this process may take without crowding others out."""
    machine = int(Path("/proc/meminfo").read_text().split("MemAvailable:")[1].split()[0]) << 10
    with contextlib.suppress(OSError, ValueError):
        return min(machine, int(Path("/sys/fs/cgroup/memory.max").read_text()))
    return machine


@contextlib.contextmanager
def at_hand():
    blocks = min(NEEDED, available() // 2) // BLOCK
    with mmap.mmap(-1, blocks * BLOCK, flags=mmap.MAP_PRIVATE) as held:
        # A huge page would not be freed in part.
        with contextlib.suppress(OSError):
            held.madvise(mmap.MADV_NOHUGEPAGE)
        held[:: mmap.PAGESIZE] = bytes(len(held) // mmap.PAGESIZE)
        for start in range(0, len(held), BLOCK):
            held.madvise(mmap.MADV_DONTNEED, start + mmap.PAGESIZE, BLOCK - mmap.PAGESIZE)
        yield
