"""Capture from a real PostgreSQL: its events, and its positions under failures."""

import json
import os
import random
import re
import shutil
import subprocess
import time
from pathlib import Path

from case import DatabaseCase, read
from differences import comparable, is_repair
from postgres import PASSWORD

HERE = Path(__file__).parent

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


class Capture(DatabaseCase):
    def test_events_are_those_of_debezium(self):
        self.database.sql((HERE / "debezium/before.sql").read_text() + "create publication dbz_publication for all tables")
        # With Debezium's default for TRUNCATE.
        worker = self.stream(topic_prefix="shop", skipped_operations="t")
        streaming_since = time.time()
        for statements in re.split("(?=alter table)", (HERE / "debezium/after.sql").read_text()):
            self.database.sql(statements)
            self.catch_up()
        self.stop(worker)
        self.assertIn("the table public.notes has no primary key", self.said())
        expected = [json.loads(line) for line in (HERE / "debezium/events.jsonl").read_text().splitlines()]
        found = [one for topic in sorted({event["topic"] for event in expected}) for one in read(topic) if not is_repair(one, streaming_since)]

        def encoded(data):
            text = json.dumps(data, separators=(",", ":"), ensure_ascii=False).replace("e+100", "E100")
            text = text.replace("__debezium_unavailable_value", "n" * 2500)
            # For the date `infinity`, Debezium writes what is left of an overflow.
            return data and text.replace('"day":2146033979', f'"day":{2**31 - 1}').encode()

        for own, debezium in zip(found, expected, strict=True):
            headers = [[name, value.decode()] for name, value in own.headers() or []]
            self.assertEqual((own.topic(), own.key(), headers), (debezium["topic"], encoded(debezium["key"]), debezium["headers"]))
            self.assertEqual(comparable(own.value(), False, False), comparable(encoded(debezium["value"]), True, False))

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

    def restore(self, copy):
        self.database.stop()
        shutil.rmtree(self.database.data)
        subprocess.run(["cp", "-a", copy, self.database.data], check=True)
        self.database.start()

    def test_a_restore_is_noticed(self):
        self.use_plain_json()
        self.database.sql("create table t (id int primary key)")
        self.capture()
        self.database.stop()
        copy = self.database.folder / "copy"
        subprocess.run(["cp", "-a", self.database.data, copy], check=True)
        self.database.start()
        inserts = [f"insert into t values ({number});" for number in range(400)]
        self.capture("".join(inserts[:100]))
        # The log has grown past the position before the connector sees it.
        self.restore(copy)
        self.database.sql("".join(inserts[100:]))
        for _ in range(2):
            self.fails(self.connector, "other transactions before the stored position", "restored")
        self.restore(copy)
        self.fails(self.connector, "before the stored position", "restored")
        self.database.sql("".join(inserts))
        self.fails(self.connector, "before the stored position", "restored")
        self.capture(snapshot_mode="when_needed")
        self.assertEqual(self.assert_copied("t"), 400)
        offsets = self.folder / "connect.offsets"
        offsets.write_text(offsets.read_text().replace('"system":"', '"system":"1'))
        self.fails(self.connector, "from another database")

    def test_a_slot_has_one_connector(self):
        self.use_plain_json()
        self.database.sql("create table t (id int primary key)")
        self.capture()
        (self.folder / "connect.offsets").unlink()
        # The first is in its snapshot, for which PostgreSQL does not lock the slot.
        with subprocess.Popen(self.database.client("psql", "-qX"), stdin=subprocess.PIPE, text=True) as blocker:
            print("begin; lock table t;", file=blocker.stdin, flush=True)
            self.wait_for("the lock", lambda: self.database.sql("select count(*) from pg_locks where relation = 't'::regclass") == "1")
            self.start(self.connector)
            self.wait_for("the first", lambda: self.database.sql("select count(*) from pg_locks where not granted") == "1")
            self.settings["offset.storage.file.filename"] = "other.offsets"
            self.fails({**self.connector, "topic.prefix": "other"}, f"belongs to the running connector with topic.prefix={self.name}")
            self.start(self.connector)
            self.await_log("the replication slot debezium is in use")
            self.assertNotIn("taking a snapshot", self.said())

    def test_positions_of_the_first_release(self):
        """Release 72f783e5 stored only the end of a transaction."""
        self.database.sql(
            "create table plain (id int primary key); create table numbered (id serial primary key); create table words (id text primary key);"
            "create table indexed (id int unique); alter table indexed replica identity full; insert into words values ('😀');"
            "insert into plain values (1); create publication dbz_publication for all tables;"
        )
        end = self.database.sql("select lsn from pg_create_logical_replication_slot('debezium', 'pgoutput')")
        position = json.dumps([[f"{self.name}-0", {"server": self.name}], {"transaction_end": end}], separators=(",", ":"))
        (self.folder / "connect.offsets").write_text(position + "\n")
        self.database.sql("insert into plain values (2); insert into numbered values (7)")
        indexed, numbered, words = (f"{self.name}.public.{table}" for table in ["indexed", "numbered", "words"])
        self.fails(self.connector, f"other keys to {indexed}, {numbered}, {words}.", "another name", "docs/upgrading.md")
        # Without schemas, a default is not part of the key.
        self.use_plain_json()
        self.fails(self.connector, f"other keys to {indexed}, {words}.")
        self.capture("insert into plain values (3)", table_include_list="public.plain,public.numbered")
        self.assertEqual([(event["op"], event["after"]["id"]) for event in self.events("plain")], [("c", 2), ("c", 3)])
        self.assert_copied("numbered")
        # The step of the manual.
        self.capture(name="renamed", topic_prefix=f"{self.name}2")
        self.assertEqual(len(read(f"{self.name}2.public.words")), 1)
