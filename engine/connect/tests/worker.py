"""`tribunal connect` with real files and a real PostgreSQL. run.sh starts the cluster; confluent-kafka reads it."""

import difflib
import json
import os
import random
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import confluent_kafka as kafka
from confluent_kafka.admin import AdminClient, NewTopic
from postgres import PASSWORD, Postgres, wait_for

HERE = Path(__file__).parent
CLUSTER = {"bootstrap.servers": os.environ["BOOTSTRAP"], "log_level": 0}
JSON = "org.apache.kafka.connect.json.JsonConverter"
PLAIN = {"key.converter.schemas.enable": False, "value.converter.schemas.enable": False}

# Inserts, updates, deletes, key changes and rollbacks, in transactions that overlap.
LOAD = r"""
\set a random(1, 300)
\set kind random(1, 10)
begin;
insert into accounts values (:a, 0, md5(random()::text)) on conflict (id) do update set balance = accounts.balance + 1;
insert into entries (account) select :a from generate_series(1, 2);
\if :kind = 1
delete from accounts where id = :a;
\elif :kind = 2
update accounts set id = nextval('moved') where id = :a;
\elif :kind = 3
\sleep 30 ms
\endif
\if :kind = 4
rollback;
\else
commit;
\endif
"""


def read(topic):
    """Every record that the topic has now."""
    consumer = kafka.Consumer({**CLUSTER, "group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10})
    left, records = set(consumer.list_topics(topic, timeout=30).topics[topic].partitions), []
    consumer.assign([kafka.TopicPartition(topic, index, kafka.OFFSET_BEGINNING) for index in left])
    while left:
        record = consumer.poll(30)
        if not record.error():
            records.append(record)
        elif record.error().code() == kafka.KafkaError._PARTITION_EOF:
            left.discard(record.partition())
    consumer.close()
    return records


def decoded(data):
    return None if data is None else json.loads(data)


def rows_of(topic):
    last = {record.key(): decoded(record.value()) for record in read(topic)}
    return sorted((event["after"] for event in last.values() if event and event["after"]), key=lambda row: row["id"])


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.name = self.id().rsplit(".", 1)[1].removeprefix("test_")[:40]
        self.log = self.folder / "log"
        self.settings = {"key.converter": JSON, "value.converter": JSON, "offset.flush.interval.ms": 200}

    def start(self, *connectors):
        worker = {"bootstrap.servers": CLUSTER["bootstrap.servers"], **self.settings}
        if "offset.storage.topic" not in worker:
            worker["offset.storage.file.filename"] = self.folder / "connect.offsets"
        (self.folder / "worker.properties").write_text("".join(f"{name}={value}\n" for name, value in worker.items()))
        for number, connector in enumerate(connectors):
            (self.folder / f"{number}.json").write_text(json.dumps({"name": f"{self.name}-{number}", "config": connector}))
        files = ["worker.properties", *(f"{number}.json" for number in range(len(connectors)))]
        with self.log.open("w") as log:
            process = subprocess.Popen([os.environ["TRIBUNAL"], "connect", *files], cwd=self.folder, stdout=log, stderr=log)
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

    def fails(self, connector, *texts):
        self.assertEqual(self.start(connector).wait(60), 1, self.said())
        for text in texts:
            self.assertIn(text, self.said())


class Files(Case):
    def test_quickstart(self):
        source = {"connector.class": "FileStreamSource", "tasks.max": 1, "file": "test.txt", "topic": "connect-test"}
        sink = {"connector.class": "FileStreamSink", "tasks.max": 1, "file": "test.sink.txt", "topics": "connect-test"}
        # Only a graceful stop stores offsets within this time.
        self.settings["offset.flush.interval.ms"] = 600_000
        copy, text = self.folder / "test.sink.txt", ""
        for more in ["foo\nbar\nhalf", " a line\nAnother line\n"]:
            text += more
            worker = self.start(source, sink)
            (self.folder / "test.txt").write_text(text)
            whole = text[: text.rindex("\n") + 1]
            self.wait_for("the copy", lambda whole=whole: copy.exists() and len(copy.read_text()) >= len(whole))
            self.stop(worker)
            self.assertEqual(copy.read_text(), whole)
        values = [record.value() for record in read("connect-test")]
        self.assertEqual((len(values), values[0]), (4, b'{"schema":{"type":"string","optional":false},"payload":"foo"}'))
        (self.folder / "test.txt").write_text("new\n")
        self.fails(source, "test.txt", "but now it has 4")

    def test_dead_letters(self):
        admin = AdminClient(CLUSTER)
        admin.create_topics([NewTopic("mixed", 1, 1)])["mixed"].result(30)
        producer = kafka.Producer(CLUSTER)
        for value in [b'{"n":1}', b"not JSON", b'{"n":2}']:
            producer.produce("mixed", value, headers={"own": "kept"})
        self.assertEqual(producer.flush(30), 0)
        sink = {"connector.class": "FileStreamSink", "file": "out", "topics": "mixed", "value.converter": JSON, **PLAIN}
        self.fails(sink, "offset 1 of mixed", "VALUE_CONVERTER", "errors.tolerance=all")
        queue = {"errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.context.headers.enable": True}
        worker = self.start({**sink, **queue, "errors.tolerance": "all"})
        self.wait_for("the last record", lambda: "n=2" in (self.folder / "out").read_text())
        self.stop(worker)
        self.assertEqual((self.folder / "out").read_text(), "{n=1}\n{n=2}\n")
        [letter] = read("dead")
        headers = dict(letter.headers())
        self.assertEqual((letter.value(), headers["own"], headers["__connect.errors.offset"]), (b"not JSON", b"kept", b"1"))


def comparable(event):
    """Without times, positions and the defaults of columns, and with what differs on purpose made alike."""

    def schema(value):
        if isinstance(value, list):
            return [schema(item) for item in value]
        return {name: schema(item) for name, item in value.items() if name != "default"} if isinstance(value, dict) else value

    for data in filter(None, [event["key"], event["value"]]):
        data["schema"] = schema(data["schema"])
    if payload := event["value"] and event["value"]["payload"]:
        for part in [payload, payload["source"]]:
            part.update({name: None for name in ["ts_ms", "ts_us", "ts_ns", "lsn", "txId", "sequence", "version"] if name in part})
        payload["source"]["snapshot"] = payload["source"]["snapshot"] or "false"
        # For the date `infinity`, Debezium writes what is left of an overflow.
        if (payload["after"] or {}).get("day") == 2146033979:
            payload["after"]["day"] = 2**31 - 1
    # The order of fields counts.
    return json.dumps(event, indent=0).splitlines(keepends=True)


class Capture(Case):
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
        query = f"select confirmed_flush_lsn >= '{end}' and exists (select from pg_stat_replication where flush_lsn >= '{end}') from pg_replication_slots"
        self.wait_for("the slot", lambda: self.database.sql(query) == "t")

    def assert_copied(self, table):
        rows = json.loads(self.database.sql(f"select coalesce(json_agg(t order by id), '[]') from {table} t"))
        self.assertEqual(rows_of(f"{self.name}.public.{table}"), rows)
        return len(rows)

    def test_events_are_those_of_debezium(self):
        self.database.sql((HERE / "debezium/before.sql").read_text())
        worker = self.start({**self.connector, "topic.prefix": "shop"})
        self.await_log("streaming changes")
        self.database.sql((HERE / "debezium/after.sql").read_text())
        self.catch_up()
        self.stop(worker)
        self.assertIn("the table public.notes has no primary key", self.said())
        expected = [json.loads(line) for line in (HERE / "debezium/events.jsonl").read_text().splitlines()]
        found = [
            {"topic": topic, "key": decoded(one.key()), "value": decoded(one.value()), "headers": [[name, value.decode()] for name, value in one.headers() or []]}
            for topic in sorted({event["topic"] for event in expected})
            for one in read(topic)
        ]
        for own, debezium in zip(found, expected, strict=True):
            self.assertEqual("".join(difflib.unified_diff(comparable(debezium), comparable(own))), "")

    def test_kills(self):
        self.use_plain_json()
        self.settings.update({"offset.storage.topic": "connect-offsets", "offset.storage.partitions": 2, "offset.flush.interval.ms": 700})
        self.connector["topic.creation.default.partitions"] = 3
        self.database.sql(
            "create table accounts (id int primary key, balance int, note text); create sequence moved start 1000;"
            "create table entries (id bigserial primary key, account int);"
            "insert into accounts select id, 0, '' from generate_series(1, 200) id; insert into entries (account) select generate_series(1, 5000)"
        )
        (self.folder / "load.sql").write_text(LOAD)
        pgbench = self.database.client("pgbench", "-n", "-c", "4", "-R", "400", "-T", "60", "-f", self.folder / "load.sql")
        rng, worker = random.Random(1), self.start(self.connector)
        for _ in range(int(os.environ["ROUNDS"])):
            with subprocess.Popen(pgbench, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
                try:
                    time.sleep(rng.uniform(0.1, 2))
                    self.assertIsNone(worker.poll(), self.said())
                    worker.kill()
                    worker.wait()
                    worker = self.start(self.connector)
                    self.await_log("streaming changes")
                    time.sleep(rng.uniform(0.5, 2))
                finally:
                    self.database.kill()
            self.database.start()
            self.await_log("Nothing is lost; connecting again")
        self.catch_up()
        self.stop(worker)
        self.assert_copied("accounts")
        self.assertGreater(self.assert_copied("entries"), 5200)
        self.assertGreater(int(self.database.sql("select count(*) from accounts where id >= 1000")), 0)

    def test_gaps(self):
        self.use_plain_json()
        self.database.sql("create table t (id int primary key); insert into t values (1)")
        worker = self.start(self.connector)
        self.await_log("streaming changes")
        self.catch_up()
        self.stop(worker)
        self.database.sql("select pg_drop_replication_slot('debezium'); insert into t values (2)")
        self.fails(self.connector, "slot debezium is missing", "snapshot.mode=when_needed")
        self.database.sql("select pg_create_logical_replication_slot('debezium', 'pgoutput')")
        self.fails(self.connector, "ahead of the stored position")
        worker = self.start({**self.connector, "snapshot.mode": "when_needed"})
        self.await_log("streaming changes")
        self.database.sql("insert into t values (3)")
        self.catch_up()
        self.stop(worker)
        self.assertEqual(self.assert_copied("t"), 3)

    def test_refusals(self):
        self.database.sql("create table t (id int primary key, place point); create user reader password 'hunter2'")
        self.fails({**self.connector, "database.password": "hunter-wrong"}, "refused the login", "database.password")
        self.fails({**self.connector, "database.password": ""}, "asks for a password")
        self.fails({**self.connector, "database.dbname": "nowhere"}, "database.dbname")
        self.fails(self.connector, "public.t.place has the type point", "column.exclude.list")
        self.connector["column.exclude.list"] = r"public\.t\.place"
        self.fails({**self.connector, "database.user": "reader", "database.password": "hunter2"}, "needs REPLICATION")
        self.fails({**self.connector, "publication.autocreate.mode": "disabled"}, "dbz_publication does not exist")
        self.assertEqual(self.database.sql("select count(*) from pg_publication"), "0")
        self.database.stop()
        self.fails({**self.connector, "errors.max.retries": 1}, "cannot connect to PostgreSQL", "errors.max.retries=1")
        self.database.start("wal_level=replica")
        self.fails(self.connector, "wal_level=replica", "ALTER SYSTEM SET wal_level = logical")

    def test_idle_tables(self):
        """The slot advances while only other tables change. The login is by MD5, and the password is in a file of its own."""
        self.use_plain_json()
        self.database.sql(f"set password_encryption = md5; alter user postgres password $${PASSWORD}$$")
        rules = self.database.data / "pg_hba.conf"
        rules.write_text(rules.read_text().replace("scram-sha-256", "md5"))
        self.database.sql("select pg_reload_conf(); create table t (id int primary key); create table other (n int); insert into t values (1)")
        (self.folder / "secrets").write_text(f"password={PASSWORD}\n")
        self.settings.update({"config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider"})
        own = {"database.password": "${file:secrets:password}", "publication.autocreate.mode": "filtered", "table.include.list": "public.t"}
        worker = self.start({**self.connector, **own})
        self.await_log("streaming changes")
        self.database.sql("insert into other select generate_series(1, 10000); update other set n = 0")
        self.catch_up()
        # PostgreSQL shuts down only once the slot is confirmed.
        self.database.stop()
        self.await_log("Nothing is lost; connecting again")
        self.stop(worker)
        self.database.start()
        self.assertEqual(self.assert_copied("t"), 1)


if __name__ == "__main__":
    unittest.main()
