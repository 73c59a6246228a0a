"""One run of a cluster of production size, with this build and with the last release."""

from pathlib import Path

from . import ROOT, tables
from .builds import RELEASE
from .model import Cost, Part, Setup, need
from .processes import directory, timed
from .simulator import results

SCENARIO = ROOT / "bench/production.toml"


def run(tribunal: Path) -> Cost:
    with directory() as folder:
        cost, _ = timed([tribunal, "run", SCENARIO, "--no-advice", "--out", "out"], folder)
        [variant] = results(folder)["variants"]
    return cost._replace(work=variant["figures"]["acked"])


def row(setup: Setup) -> list[str]:
    ours, theirs = map(run, [setup.builds.tribunal, setup.builds.released])
    need(abs(ours.work - theirs.work) < theirs.work / 100, f"the builds had {ours.work} and {theirs.work} records acknowledged")
    return [*map(tables.ratio, ours[1:], theirs[1:]), f"{ours.processor / ours.work * 1e6:.1f}", f"{ours.mebibytes / ours.work * 2**20:.0f}"]


PART = Part(
    "A production cluster",
    f"""\
One run of [`bench/production.toml`](../bench/production.toml): six brokers, 600 partitions and 12 groups get 20 MB/s for 90 simulated
seconds, and a rack loses power. A cell with a ratio reads **this build / release {RELEASE} = ratio**.""",
    f"| Row | Processor-seconds | Seconds | Peak MiB | µs per record | Bytes per record |\n|---|{'--:|' * 5}",
    {"rack-loss": row},
)
