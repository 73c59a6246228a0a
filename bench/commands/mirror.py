"""`tribunal mirror` beside MirrorMaker, and beside a producer that only writes the same records."""

import functools

from served import run

from . import clusters, tables
from .builds import jars
from .methods import WorkedOff, on_backlogs, started_twice, work_off
from .model import Cost, Part, Setup, Size
from .processes import Command, directory, timed, write_properties

NODES, PARTITIONS = 3, 4
# By the size of a value.
RECORDS = {150: 300_000, 1500: 40_000}


def job(setup: Setup, program: Command, value_bytes: int, size: Size) -> WorkedOff:
    records, tribunal = size.of(RECORDS[value_bytes]), setup.builds.tribunal
    with directory() as folder, clusters.served(tribunal, NODES) as east, clusters.served(tribunal, NODES) as west:
        east.create("clicks", PARTITIONS)
        east.write("clicks", value_bytes, records)
        settings: dict[str, object] = {
            "clusters": "east,west",
            "east.bootstrap.servers": east.bootstrap,
            "west.bootstrap.servers": west.bootstrap,
            "east->west.enabled": "true",
            "east->west.topics": "clicks",
            "replication.factor": NODES,
            # Or MirrorMaker starts a second worker, for the heartbeats of the other direction.
            "emit.heartbeats.enabled": "false",
            "sync.topic.acls.enabled": "false",
        }
        return work_off([*program, write_properties(folder / "mm2.properties", settings)], folder, west, "east.clicks", records)


def produce(setup: Setup, value_bytes: int, size: Size) -> Cost:
    records = size.of(RECORDS[value_bytes])
    with directory() as folder, clusters.served(setup.builds.tribunal, NODES) as west, west.topic(PARTITIONS) as topic:
        cost, _ = timed([setup.builds.examples / "clients", west.bootstrap, "write", topic, records, value_bytes], folder)
        west.expect(topic, records)
    return cost._replace(work=records)


def row(value_bytes: int, peer: str, setup: Setup) -> list[str]:
    ours = on_backlogs(setup, functools.partial(job, setup, [setup.builds.tribunal, "mirror"], value_bytes))
    if peer == "MirrorMaker":
        java = [*run.java()[:-1], jars("engine/mirror/tests/mirrormaker.xml"), "org.apache.kafka.connect.mirror.MirrorMaker"]
        theirs = on_backlogs(setup, functools.partial(job, setup, java, value_bytes))
    else:
        theirs = started_twice(setup, functools.partial(produce, setup, value_bytes))
    return tables.beside_peer(f"{{}} records of {value_bytes} B", ours, peer, theirs)


PART = Part(
    "The mirror",
    f"""\
`tribunal mirror` and MirrorMaker copy a backlog between two served clusters of three brokers, with the default settings of their
clients. The topic has four partitions with three replicas. The Rust producer only writes the same records.{tables.PEER_LEGEND}""",
    tables.BESIDE_PEER,
    {
        "mirror-small": functools.partial(row, 150, "MirrorMaker"),
        "mirror-large": functools.partial(row, 1500, "MirrorMaker"),
        "mirror-producer": functools.partial(row, 1500, "Rust producer"),
    },
)
