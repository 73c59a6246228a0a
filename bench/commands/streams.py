"""Tribunal's stream processing beside Kafka Streams. examples/streams.rs and Streams.java have the same two topologies."""

import functools
import subprocess
from pathlib import Path

from served import run

from . import clusters, tables
from .methods import WorkedOff, on_backlogs, work_off
from .model import Part, Setup, Size
from .processes import Command, directory, timed

RECORDS = 400_000


def job(setup: Setup, program: Command, topology: str, size: Size) -> WorkedOff:
    """Each input has one output."""
    records = size.of(RECORDS)
    with directory() as folder, clusters.served(setup.builds.tribunal, 1) as cluster:
        for topic in ["input", "output"]:
            cluster.create(topic, 4)
        timed([setup.builds.examples / "streams", cluster.bootstrap, "fill", records], folder)
        return work_off([*program, cluster.bootstrap, topology], folder, cluster, "output", records)


def row(topology: str, setup: Setup) -> list[str]:
    ours = on_backlogs(setup, functools.partial(job, setup, [setup.builds.examples / "streams"], topology))
    *java, jars = run.java()
    with directory() as classes:
        subprocess.run(["javac", "-nowarn", "-d", classes, "-cp", jars, Path(__file__).with_name("Streams.java")], check=True)
        theirs = on_backlogs(setup, functools.partial(job, setup, [*java, f"{classes}:{jars}", "Streams"], topology))
    return tables.beside_peer("{} records", ours, "Kafka Streams", theirs)


PART = Part(
    "Stream processing",
    f"""\
A topology works off a backlog on one served broker: records of 160 bytes with 15 000 keys, one thread, state in memory, no record
cache, at-least-once processing.{tables.PEER_LEGEND}""",
    tables.BESIDE_PEER,
    {f"streams-{topology}": functools.partial(row, topology) for topology in ["stateless", "windowed"]},
)
