"""The columns of the tables, and their cells."""

from served.run import shown

from .builds import RELEASE
from .model import LARGER, Cost, Side

# Two measurements of one command differ by up to a fifth, so only more than this is growth.
GROWTH_MAX = 1.2 * LARGER

OWN = "| Row | Job | Processor-seconds | Peak MiB | Growth: time; memory |"
BESIDE_RELEASE = f"{OWN} {RELEASE}: processor-seconds | Peak MiB | Ratio: time; memory |\n|---|---|{'--:|' * 6}"
BESIDE_PEER = f"{OWN} Peer | Processor-seconds | Peak MiB | Records per processor-second | Records/s |\n|---|---|--:|--:|--:|---|{'--:|' * 4}"
PEER_LEGEND = f"""

A cell with a ratio reads **Tribunal / peer = ratio**, so higher is better. ▲ marks time or memory that grows more than
{GROWTH_MAX:.0f} times for ten times the records ([method](../bench/README.md#time-every-command))."""


def costs(small: Cost, large: Cost) -> list[str]:
    return [f"{shown(small.processor)} → {shown(large.processor)}", f"{shown(small.mebibytes)} → {shown(large.mebibytes)}"]


def growth(times: float) -> str:
    return f"**{times:.1f} ▲**" if times > GROWTH_MAX else f"{times:.1f}"


def own(job: str, small: Cost, large: Cost) -> list[str]:
    """`job` has {} in the place of the two sizes."""
    both = f"{growth(large.processor / small.processor)}; {growth(large.mebibytes / small.mebibytes)}"
    return [job.format(f"{shown(small.work)} → {shown(large.work)}"), *costs(small, large), both]


def ratio(ours: float, theirs: float) -> str:
    return f"{shown(ours)} / {shown(theirs)} = {ours / theirs:.2f}"


def beside_release(job: str, ours: list[Cost], theirs: list[Cost]) -> list[str]:
    ratios = f"{ours[1].processor / theirs[1].processor:.2f}; {ours[1].mebibytes / theirs[1].mebibytes:.2f}"
    return [*own(job, *ours), *costs(*theirs), ratios]


def beside_peer(job: str, ours: Side, peer: str, theirs: Side) -> list[str]:
    name = peer if theirs.is_warm else f"{peer} (still compiling)"
    return [*own(job, ours.small, ours.large), name, *costs(theirs.small, theirs.large), *map(ratio, ours.speed, theirs.speed)]
