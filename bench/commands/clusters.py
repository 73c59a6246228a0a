"""Clusters on loopback, and the steps of served/client.c on them."""

import contextlib
import functools
import itertools
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from served import run

from .model import need

TOPICS = itertools.count()

# How a node starts, from its id, its file and its port.
type Node = Callable[[int, Path, int], Sequence[str | Path]]


class Cluster(NamedTuple):
    bootstrap: str
    ids: list[int]
    ask: Callable[[list[object]], bytes]

    def create(self, topic: str, partitions: int) -> None:
        """Every node has a replica."""
        self.ask(["create", self.bootstrap, topic, partitions, len(self.ids)])

    @contextlib.contextmanager
    def topic(self, partitions: int) -> Iterator[str]:
        name = f"topic-{next(TOPICS)}"
        self.create(name, partitions)
        yield name
        self.ask(["delete", self.bootstrap, name])

    def write(self, topic: str, size: int, records: int) -> None:
        self.ask(["write", self.bootstrap, topic, size, records, "acks", "all", "enable.idempotence", "true", "linger.ms", 5])

    def read(self, topic: str, records: int) -> None:
        self.ask(["read", self.bootstrap, topic, records])

    def await_records(self, topic: str, records: int) -> int:
        """Gives the number that the topic then has."""
        return int(self.ask(["await", self.bootstrap, topic, records]))

    def expect(self, topic: str, records: int) -> None:
        found = self.await_records(topic, 0)
        need(found == records, f"{topic} has {found} records instead of {records}")


def served_node(tribunal: Path, node: int, file: Path, _port: int) -> list[str | Path]:
    return [tribunal, "serve", "--node", str(node), "--config", file, "--log-level", "error"]


@contextlib.contextmanager
def started(node: Node, count: int) -> Iterator[Cluster]:
    def configured(number: int, file: Path, port: int) -> Sequence[str | Path]:
        with file.open("a") as settings:
            settings.write(f"offsets.topic.replication.factor={count}\ngroup.initial.rebalance.delay.ms=0\nlog.retention.ms=-1\n")
        return node(number, file, port)

    with run.librdkafka() as (ask, _), run.cluster(configured, count) as (bootstrap, ids):
        cluster = Cluster(bootstrap, ids, ask)
        # This waits for the nodes.
        cluster.create("ready", 1)
        yield cluster


def served(tribunal: Path, count: int) -> contextlib.AbstractContextManager[Cluster]:
    return started(functools.partial(served_node, tribunal), count)
