"""`tribunal serve` beside Apache Kafka."""

import functools
from collections.abc import Callable

from served import run

from . import clusters, tables
from .clusters import Cluster
from .methods import kept_running
from .model import Cost, Setup, Side, Size
from .processes import Meter

NODES, PARTITIONS, VALUE_BYTES, RECORDS = 3, 6, 400, 100_000


def writes(setup: Setup, cluster: Cluster) -> Side:
    def job(size: Size) -> Cost:
        records = size.of(RECORDS)
        with cluster.topic(PARTITIONS) as topic:
            meter = Meter(cluster.ids)
            cluster.write(topic, VALUE_BYTES, records)
            cost = meter.cost(records)
            cluster.expect(topic, records)
        return cost

    return kept_running(setup, cluster.ids, job)


def reads(setup: Setup, cluster: Cluster) -> Side:
    for size in setup.sizes:
        cluster.create(f"times-{size.times}", PARTITIONS)
        cluster.write(f"times-{size.times}", VALUE_BYTES, size.of(RECORDS))

    def job(size: Size) -> Cost:
        meter = Meter(cluster.ids)
        cluster.read(f"times-{size.times}", size.of(RECORDS))
        return meter.cost(size.of(RECORDS))

    return kept_running(setup, cluster.ids, job)


def row(load: Callable[[Setup, Cluster], Side], setup: Setup) -> list[str]:
    with clusters.served(setup.builds.tribunal, NODES) as cluster:
        ours = load(setup, cluster)
    with clusters.started(run.kafka, NODES) as cluster:
        theirs = load(setup, cluster)
    return tables.beside_peer(f"{{}} records of {VALUE_BYTES} B", ours, "Apache Kafka", theirs)


ROWS = {"serve-write": functools.partial(row, writes), "serve-read": functools.partial(row, reads)}
