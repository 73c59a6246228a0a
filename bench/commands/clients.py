"""`tribunal bench` and the Rust clients beside Kafka's perf-test tools, against one served broker."""

import functools
from collections.abc import Callable

from served import generators

from . import brokers, clusters, tables
from .clusters import Cluster
from .methods import kept_running, started_twice
from .model import Cost, Failed, Part, Setup, Side, Size, need
from .processes import Meter, directory, timed

VALUE_BYTES, RECORDS = 300, 250_000
SETTINGS = generators.SETTINGS | {"batch.size": "131072"}
PROPERTIES = [f"{name}={value}" for name, value in SETTINGS.items()]
JOB = f"{{}} records of {VALUE_BYTES} B"


def bench(setup: Setup, cluster: Cluster, size: Size) -> Cost:
    with directory() as folder:
        command = generators.flood(str(setup.builds.tribunal), folder, cluster.bootstrap, SETTINGS, VALUE_BYTES, size.of(RECORDS))
        cost, printed = timed(command, folder, generators.EXIT_CODES)
    try:
        return cost._replace(work=generators.verified_records(printed))
    except SystemExit as why:
        raise Failed(why.code) from None


def producer(setup: Setup, cluster: Cluster, size: Size) -> Cost:
    records = size.of(RECORDS)
    with directory() as folder, cluster.topic(1) as topic:
        cost, _ = timed([setup.builds.examples / "clients", cluster.bootstrap, "write", topic, records, VALUE_BYTES, *PROPERTIES], folder)
        cluster.expect(topic, records)
    return cost._replace(work=records)


def producer_perf_test(setup: Setup, cluster: Cluster) -> Side:
    with generators.perf_tests() as (ask, ids):

        def job(size: Size) -> Cost:
            records = size.of(RECORDS)
            with cluster.topic(1) as topic:
                meter = Meter(ids)
                ask(generators.producer_perf_test(cluster.bootstrap, topic, SETTINGS, VALUE_BYTES, records))
                cost = meter.cost(records)
                cluster.expect(topic, records)
            return cost

        return kept_running(setup, ids, job)


def writing(ours: Callable[[Setup, Cluster, Size], Cost], setup: Setup) -> list[str]:
    with clusters.served(setup.builds.tribunal, 1) as cluster:
        own = started_twice(setup, functools.partial(ours, setup, cluster))
        return tables.beside_peer(JOB, own, "`kafka-producer-perf-test`", producer_perf_test(setup, cluster))


def consumer(setup: Setup, cluster: Cluster, size: Size) -> Cost:
    records = size.of(RECORDS)
    with directory() as folder:
        cost, printed = timed([setup.builds.examples / "clients", cluster.bootstrap, "read", f"times-{size.times}", records], folder)
    need(int(printed) == records * VALUE_BYTES, f"the consumer got {printed.strip()} bytes")
    return cost._replace(work=records)


def consumer_perf_test(setup: Setup, cluster: Cluster) -> Side:
    with generators.perf_tests() as (ask, ids):

        def job(size: Size) -> Cost:
            records, meter = size.of(RECORDS), Meter(ids)
            where = ["--bootstrap-server", cluster.bootstrap, "--topic", f"times-{size.times}", "--group", f"group-{next(clusters.TOPICS)}"]
            summary = ask(["consumer", *where, "--num-records", records])
            cost = meter.cost(records)
            need(summary.split(", ")[4:5] == [str(records)], f"kafka-consumer-perf-test did not read {records} records: {summary}")
            return cost

        return kept_running(setup, ids, job)


def reading(setup: Setup) -> list[str]:
    with clusters.served(setup.builds.tribunal, 1) as cluster:
        for size in setup.sizes:
            cluster.create(f"times-{size.times}", 1)
            cluster.write(f"times-{size.times}", VALUE_BYTES, size.of(RECORDS))
        own = started_twice(setup, functools.partial(consumer, setup, cluster))
        return tables.beside_peer(JOB, own, "`kafka-consumer-perf-test`", consumer_perf_test(setup, cluster))


PART = Part(
    "Brokers and clients",
    f"""\
Three nodes of `tribunal serve` take writes with `acks=all` to six partitions with three replicas, and serve reads. `tribunal bench`
and the Rust clients use one partition of one served broker.{tables.PEER_LEGEND}""",
    tables.BESIDE_PEER,
    {**brokers.ROWS, "bench": functools.partial(writing, bench), "rust-producer": functools.partial(writing, producer), "rust-consumer": reading},
)
