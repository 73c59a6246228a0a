"""What a row of the benchmark is given, and what it returns."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from .builds import Builds

LARGER = 10


class Size(NamedTuple):
    # 1 or LARGER.
    times: int
    # From --size.
    factor: float

    def fixed(self, number: int) -> int:
        """A number that is the same in both inputs."""
        return max(1, round(number * self.factor))

    def of(self, number: int) -> int:
        """A number that grows from the small input to the large one."""
        return self.fixed(number) * self.times


class Speed(NamedTuple):
    """Records per second, without the cost of starting."""

    of_processor: float
    of_clock: float


class Cost(NamedTuple):
    # What the command verifiably did, in the unit of its row.
    work: int
    processor: float
    clock: float
    mebibytes: float

    def speed(self, since: Cost | None = None) -> Speed:
        work, processor, clock, _ = since or Cost(0, 0, 0, 0)
        need(self.work > work and self.processor > processor and self.clock > clock, "the input is too small to measure a speed")
        return Speed((self.work - work) / (self.processor - processor), (self.work - work) / (self.clock - clock))


class Side(NamedTuple):
    """Tribunal or its peer in one row."""

    small: Cost
    large: Cost
    speed: Speed
    # False for a JVM whose compiler was still busy after the warm-up.
    is_warm: bool = True


@dataclass(frozen=True)
class Setup:
    builds: Builds
    factor: float

    @property
    def sizes(self) -> tuple[Size, Size]:
        return Size(1, self.factor), Size(LARGER, self.factor)


class Part(NamedTuple):
    """A section of the page, with one table."""

    heading: str
    text: str
    columns: str
    # By the name of a row: what measures its other cells.
    rows: dict[str, Callable[[Setup], list[str]]]


class Failed(Exception):
    """A command did not do its job, so its time means nothing."""


def need(is_so: object, otherwise: str) -> None:
    if not is_so:
        raise Failed(otherwise)
