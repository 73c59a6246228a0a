"""What the tests of `tribunal connect` share. run.sh starts the cluster; confluent-kafka reads it."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import topics
from confluent_kafka.admin import AdminClient, NewTopic
from postgres import Postgres, wait_for

CLUSTER = {"bootstrap.servers": os.environ["BOOTSTRAP"], "log_level": 0}
JSON = "org.apache.kafka.connect.json.JsonConverter"
PLAIN = {"key.converter.schemas.enable": False, "value.converter.schemas.enable": False}
slow = unittest.skipIf(int(os.environ["ROUNDS"]) <= 2, "only in .ci/full")


def read(topic):
    return topics.read(CLUSTER["bootstrap.servers"], topic)


def create(topic, partitions=1, **config):
    admin = AdminClient(CLUSTER)
    admin.create_topics([NewTopic(topic, partitions, 1, config={name.replace("_", "."): value for name, value in config.items()})])[topic].result(30)


def delete(topic):
    admin = AdminClient(CLUSTER)
    admin.delete_topics([topic])[topic].result(30)


def decoded(data):
    return None if data is None else json.loads(data)


def rows_of(topic):
    """What compaction would leave, which works within each partition."""
    last = {(record.partition(), record.key()): decoded(record.value()) for record in read(topic)}
    return sorted((event["after"] for event in last.values() if event and event["after"]), key=lambda row: row["id"])


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.name = self.id().rsplit(".", 1)[1].removeprefix("test_")[:40]
        self.settings = {"key.converter": JSON, "value.converter": JSON, "offset.flush.interval.ms": 200}

    def start(self, *connectors, wrapper=()):
        """Each worker has a log of its own; `said` reads that of the last."""
        worker = {"bootstrap.servers": CLUSTER["bootstrap.servers"], **self.settings}
        if "offset.storage.topic" not in worker:
            worker.setdefault("offset.storage.file.filename", self.folder / "connect.offsets")
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        files, self.log = [folder / "worker.properties"], folder / "log"
        files[0].write_text("".join(f"{name}={value}\n" for name, value in worker.items()))
        for number, connector in enumerate(connectors):
            files.append(folder / f"{number}.json")
            files[-1].write_text(json.dumps({"name": connector.get("name", f"{self.name}-{number}"), "config": connector}))
        with self.log.open("w") as log:
            process = subprocess.Popen([*wrapper, os.environ["TRIBUNAL"], "connect", *files], cwd=self.folder, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def said(self):
        text = self.log.read_text()
        self.assertNotIn("hunter", text)
        return text

    def wait_for(self, what, condition):
        try:
            return wait_for(what, condition)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.said()}") from None

    def await_log(self, text):
        self.wait_for(text, lambda: text in self.said())

    def stop(self, worker):
        worker.terminate()
        self.assertEqual(worker.wait(60), 0, self.said())

    def fails(self, connector, *texts, code=1):
        self.exits(self.start(connector), *texts, code=code)

    def exits(self, worker, *texts, code=1):
        self.wait_for("its exit", lambda: worker.poll() is not None)
        self.assertEqual(worker.returncode, code, self.said())
        for text in texts:
            self.assertIn(text, self.said())


class DatabaseCase(Case):
    def setUp(self):
        super().setUp()
        self.database = Postgres()
        self.addCleanup(self.database.remove)
        self.connector = {**self.database.connector(), "topic.prefix": self.name}

    def use_plain_json(self):
        self.settings.update(PLAIN)

    def catch_up(self):
        """Waits until the slot has everything that is committed now."""
        end = self.database.sql("select pg_current_wal_flush_lsn()")
        query = (
            f"select bool_and(confirmed_flush_lsn >= '{end}' and coalesce(flush_lsn >= '{end}', false)) "
            "from pg_replication_slots left join pg_stat_replication on pid = active_pid"
        )
        self.wait_for("the slot", lambda: self.database.sql(query) == "t")

    def stream(self, **more):
        """Starts the connector with more settings, which have `_` for `.`."""
        worker = self.start({**self.connector, **{name.replace("_", "."): value for name, value in more.items()}})
        self.wait_for("the stream", lambda: "streaming changes" in self.said() or worker.poll() is not None)
        self.assertIsNone(worker.poll(), self.said())
        return worker

    def capture(self, statements="", **more):
        """Runs the connector until it has captured these statements."""
        worker = self.stream(**more)
        self.database.sql(statements)
        self.catch_up()
        self.stop(worker)

    def events(self, table):
        return [decoded(record.value()) for record in read(f"{self.name}.public.{table}")]

    def rows(self, table):
        return json.loads(self.database.sql(f"select coalesce(json_agg(t order by id), '[]') from {table} t"))

    def await_copy(self, table):
        self.wait_for(f"the copy of {table}", lambda: rows_of(f"{self.name}.public.{table}") == self.rows(table))

    def assert_copied(self, table):
        rows = self.rows(table)
        self.assertEqual(rows_of(f"{self.name}.public.{table}"), rows)
        return len(rows)
