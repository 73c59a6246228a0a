"""`tribunal connect` beside Debezium, on a backlog of changes in PostgreSQL."""

import contextlib
import functools
import importlib
from collections.abc import Iterator
from typing import Any

from served import run

from . import clusters, tables
from .builds import install_postgres_and_client, jars
from .methods import WorkedOff, on_backlogs, work_off
from .model import Part, Setup, Size
from .processes import Command, directory, write_properties

TRANSACTIONS, ROWS_EACH = 5_000, 10
JSON = "org.apache.kafka.connect.json.JsonConverter"
SCHEMA = """
ALTER USER postgres PASSWORD 'bench';
CREATE TABLE tickets (id bigint PRIMARY KEY, seat text NOT NULL, passenger text, fare integer, is_paid boolean, sold timestamptz);
CREATE PUBLICATION dbz_publication FOR TABLE tickets;
SELECT pg_create_logical_replication_slot('debezium', 'pgoutput');
"""
CHANGES = """
DO $$ BEGIN FOR turn IN 0..{transactions} - 1 LOOP
    INSERT INTO tickets SELECT n, 'seat ' || n % 80, md5(n::text), n % 9000, false, now() FROM generate_series(turn * {rows} + 1, (turn + 1) * {rows}) n;
    UPDATE tickets SET is_paid = true WHERE id BETWEEN turn * {rows} + 1 AND (turn + 1) * {rows};
    COMMIT;
END LOOP; END $$;
"""


@contextlib.contextmanager
def postgres() -> Iterator[Any]:
    install_postgres_and_client()
    # The module looks for PostgreSQL when it is imported.
    database = importlib.import_module("engine.connect.tests.postgres").Postgres("fsync=off")
    try:
        yield database
    finally:
        database.remove()


def job(setup: Setup, program: Command, schemas: str, size: Size) -> WorkedOff:
    transactions, topic = size.of(TRANSACTIONS), "rail.public.tickets"
    with directory() as folder, postgres() as database, clusters.served(setup.builds.tribunal, 1) as cluster:
        database.sql(SCHEMA + CHANGES.format(transactions=transactions, rows=ROWS_EACH))
        cluster.create(topic, 4)
        worker: dict[str, object] = {
            "bootstrap.servers": cluster.bootstrap,
            **{f"{part}.converter": JSON for part in ["key", "value"]},
            **{f"{part}.converter.schemas.enable": schemas for part in ["key", "value"]},
            "offset.storage.file.filename": "offsets",
            "listeners": "http://127.0.0.1:0",
            "plugin.discovery": "service_load",
        }
        connector = database.connector() | {"name": "rail", "topic.prefix": "rail", "database.password": "bench", "snapshot.mode": "no_data"}
        files = [write_properties(folder / "worker.properties", worker), write_properties(folder / "rail.properties", connector)]
        return work_off([*program, *files], folder, cluster, topic, 2 * ROWS_EACH * transactions)


def row(schemas: str, setup: Setup) -> list[str]:
    debezium = [*run.java()[:-1], jars("engine/connect/tests/debezium/pom.xml"), "org.apache.kafka.connect.cli.ConnectStandalone"]
    programs: list[Command] = [[setup.builds.tribunal, "connect"], debezium]
    ours, theirs = (on_backlogs(setup, functools.partial(job, setup, program, schemas)) for program in programs)
    return tables.beside_peer("{} changes", ours, "Debezium", theirs)


PART = Part(
    "Capture beside Debezium",
    f"""\
`tribunal connect` and Debezium write a backlog of inserts and updates from PostgreSQL to one served broker, as JSON without and with
schemas. A transaction has {2 * ROWS_EACH} changes.{tables.PEER_LEGEND}""",
    tables.BESIDE_PEER,
    {"connect": functools.partial(row, "false"), "connect-schemas": functools.partial(row, "true")},
)
