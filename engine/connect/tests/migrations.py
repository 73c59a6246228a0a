"""A topic equals its table again after either was replaced, or changed in a way that sends no events."""

import json
import os
import random
import subprocess
import time
from unittest import mock

from case import CLUSTER, DatabaseCase, create, decoded, delete, read, rows_of, slow
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewPartitions

PARTITIONED = (
    "create table t (id int primary key, v text) partition by range (id);"
    + "".join(f"create table t_{n} partition of t for values from ({10 * n}) to ({10 * n + 10});" for n in range(4))
    + "insert into t select n, n from generate_series(0, 39) n;"
)
SWAP = (
    "create table {0}_new (like {0} including all); insert into {0}_new select id, v || '+' from {0} where id % 3 > 0;"
    "begin; alter table {0} rename to {0}_old; alter table {0}_new rename to {0}; commit;"
)
# Each is named after the table that it changes. None sends an event for every row that it changes.
MIGRATIONS = {
    "swapped": SWAP.format("swapped"),
    "recreated": "drop table recreated; create table recreated (id int primary key, v text); insert into recreated values (1, 'new'), (200, 'new');",
    "retyped": "alter table retyped alter v type int using v::int * 2;",
    "rewritten": "alter table rewritten alter v type text using v || '!';",
    "renumbered": "alter table renumbered alter id type int using id + 1000;",
    "filled": "alter table filled add n int default 5;",
    "hidden": "alter table hidden add n int default 5; alter table hidden alter n drop default; vacuum full hidden;",
    "volatile": "alter table volatile add n serial;",
    "emptied": "alter table emptied drop v; alter table emptied add v text;",
    "renamed": "alter table renamed rename v to w;",
    "truncated": "truncate truncated; insert into truncated values (1, 'new');",
    "unlogged": "alter table unlogged set unlogged; delete from unlogged where id > 5; alter table unlogged set logged;",
}


def tables(*names, rows=100):
    return "".join(f"create table {name} (id int primary key, v text); insert into {name} select n, n from generate_series(1, {rows}) n;" for name in names)


def add_partitions(topic, count):
    admin = AdminClient(CLUSTER)
    admin.create_partitions([NewPartitions(topic, count)])[topic].result(30)


class Case(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.use_plain_json()

    def topic(self, table):
        return f"{self.name}.public.{table}"

    def operations(self, table):
        return "".join(event["op"] if event else "-" for event in self.events(table))

    def await_empty(self, table):
        self.wait_for(f"the deletions of {table}", lambda: rows_of(self.topic(table)) == [])

    def await_listing(self, table):
        """Waits until the tables were listed again, and all that this causes is written. It rewrites a table for that."""
        self.database.sql(f"alter table {table} alter v type text using v || '.'")
        self.await_copy(table)
        self.database.sql(f"insert into {table} select max(id) + 1, '' from {table}")
        self.catch_up()


class Topics(Case):
    def test_topics_change_while_it_is_stopped(self):
        self.database.sql(tables("deleted", "replaced", "grown", "same"))
        self.capture()
        delete(self.topic("deleted"))
        delete(self.topic("replaced"))
        create(self.topic("replaced"), partitions=3)
        add_partitions(self.topic("grown"), 4)
        self.database.sql("insert into deleted values (101, 'new'); delete from grown where id > 10")
        self.fails(self.connector, f"{self.topic('grown')} had 1 partitions and now has 4", "delete the topic")
        self.assertEqual(self.operations("grown"), "r" * 100)
        delete(self.topic("grown"))
        create(self.topic("grown"), partitions=4)
        worker = self.stream()
        for table in ["deleted", "replaced", "grown"]:
            self.await_copy(table)
        self.database.sql("delete from grown; delete from replaced where id > 50")
        self.catch_up()
        self.stop(worker)
        self.assertEqual([self.assert_copied(table) for table in ["deleted", "replaced", "grown"]], [101, 50, 0])
        self.assertEqual(self.operations("same"), "r" * 100)
        self.capture()
        self.assertNotIn("taking a snapshot", self.said())

    @slow
    def test_topics_change_while_it_runs(self):
        self.database.sql(tables("t"))
        topic = self.topic("t")
        for number, (change, said) in enumerate(
            [
                (lambda: delete(topic), "was deleted, so"),
                (lambda: (delete(topic), create(topic, partitions=2)), "was deleted and created again"),
                (lambda: add_partitions(topic, 5), "had 2 partitions and now has 5"),
            ]
        ):
            worker = self.stream()
            self.await_copy("t")
            self.catch_up()
            change()
            self.database.sql(f"insert into t values (101 + {number}, 'new'); delete from t where id % 10 = {number}")
            self.exits(worker, topic, said)
        self.fails(self.connector, "delete the topic")
        delete(topic)
        self.stream()
        self.await_copy("t")

    @slow
    def test_a_new_cluster(self):
        self.database.sql(tables("t"))
        self.capture()
        serve = [os.environ["TRIBUNAL"], "serve", "--port", "0", "--brokers", "1", "--log-level", "error"]
        cluster = self.enterContext(subprocess.Popen(serve, stdout=subprocess.PIPE, text=True))
        self.addCleanup(cluster.terminate)
        ready = next(line for line in cluster.stdout if line.startswith("ready: "))
        self.enterContext(mock.patch.dict(CLUSTER, {"bootstrap.servers": ready.split()[1].removeprefix("bootstrap.servers=")}))
        self.stream()
        self.database.sql("insert into t values (101, 'new')")
        self.await_copy("t")

    @slow
    def test_partitions_count_before_the_first_position(self):
        self.settings["offset.flush.interval.ms"] = 600_000
        self.database.sql(tables("t"))
        worker = self.stream()
        self.await_copy("t")
        worker.kill()
        worker.wait()
        add_partitions(self.topic("t"), 4)
        self.fails(self.connector, "had 1 partitions and now has 4")

    @slow
    def test_a_replaced_topic_has_other_rows(self):
        self.settings.update({"offset.storage.topic": f"{self.name}-offsets", "offset.storage.partitions": 1})
        self.database.sql(tables("t"))
        self.capture()
        topic = self.topic("t")
        records = read(topic)

        def restore(partitions):
            delete(topic)
            create(topic, partitions=partitions)
            producer = Producer(CLUSTER)
            for record in records:
                producer.produce(topic, record.value(), record.key(), partition=0)
            self.assertEqual(producer.flush(30), 0)

        self.capture("delete from t where id > 60")
        restore(1)
        worker = self.stream()
        self.await_copy("t")
        self.stop(worker)
        restore(3)
        for _ in range(2):
            self.fails(self.connector, "in two partitions", "delete the topic")
        delete(topic)
        self.stream()
        self.await_copy("t")

    @slow
    def test_harmless_changes_of_topics(self):
        self.database.sql(tables("t", "gone") + "create table notes (line text); alter table notes replica identity full; insert into notes values ('a')")
        worker = self.stream()
        self.await_copy("gone")
        self.database.sql("drop table gone")
        self.await_empty("gone")
        self.await_listing("t")
        delete(self.topic("gone"))
        add_partitions(self.topic("notes"), 3)
        self.await_listing("t")
        self.await_listing("t")
        self.stop(worker)
        self.capture("insert into notes values ('b')")
        self.assertEqual(sorted(self.operations("notes")), ["c", "r"])
        self.assertEqual(read(self.topic("gone")), [])

    @slow
    def test_a_snapshot_alone_is_taken_again(self):
        self.database.sql(tables("t"))
        for is_deleted in [False, True, False]:
            if is_deleted:
                delete(self.topic("t"))
            self.exits(self.start({**self.connector, "snapshot.mode": "initial_only"}), code=0)
            self.assertEqual(self.operations("t"), "r" * 100)


class Tables(Case):
    def migrate(self):
        """The stream still has changes from before each migration."""
        updates = "".join(f"update {table} set v = '7' where id < 10;" for table in MIGRATIONS)
        self.database.sql(updates + "".join(MIGRATIONS.values()) + "drop table dropped")

    def await_migrated(self):
        for table in MIGRATIONS:
            self.await_copy(table)
        self.await_empty("dropped")

    def test_migrations_while_it_is_stopped(self):
        self.connector["topic.creation.default.partitions"] = 2
        self.database.sql(tables(*MIGRATIONS, "dropped", "harmless", rows=20))
        self.capture()
        self.migrate()
        self.database.sql(
            "alter table harmless alter v set not null, alter v set default 'x', alter v type varchar;"
            "create index on harmless (v); comment on table harmless is 'x'; vacuum full harmless; cluster harmless using harmless_pkey; reindex table harmless"
        )
        worker = self.stream()
        self.await_migrated()
        self.catch_up()
        self.stop(worker)
        for table in MIGRATIONS:
            self.assert_copied(table)
        self.assertEqual(self.operations("harmless"), "r" * 20)
        # Only the rows that are gone are deleted.
        deleted = [event["before"]["id"] for event in self.events("swapped") if event and event["op"] == "d"]
        self.assertEqual(sorted(deleted), list(range(3, 21, 3)))

    @slow
    def test_migrations_while_it_runs(self):
        self.database.sql(tables(*MIGRATIONS, "dropped"))
        self.stream()
        self.catch_up()
        self.migrate()
        self.await_migrated()
        self.database.sql(tables("dropped", rows=3))
        self.await_copy("dropped")

    @slow
    def test_migrations_before_the_first_position(self):
        self.settings["offset.flush.interval.ms"] = 600_000
        self.database.sql(tables(*MIGRATIONS, "dropped"))
        worker = self.stream()
        for table in [*MIGRATIONS, "dropped"]:
            self.await_copy(table)
        worker.kill()
        worker.wait()
        self.migrate()
        self.settings["offset.flush.interval.ms"] = 200
        self.stream()
        self.catch_up()
        self.await_migrated()

    @slow
    def test_harmless_statements_take_no_snapshot(self):
        self.database.sql(tables("t", "mark") + "alter table t add n numeric(5, 2) default 1, add secret text")
        self.stream(column_exclude_list="public.t.secret")
        self.await_listing("mark")
        for statements in [
            "vacuum full t; analyze t; cluster t using t_pkey",
            "alter table t add note text; alter table t alter note set default 'x'; alter table t alter n type numeric(9, 2); vacuum full",
            "alter table t drop secret; alter table t replica identity full; alter table t set (fillfactor = 50); vacuum freeze",
        ]:
            self.database.sql(statements)
            self.await_listing("mark")
        self.assertEqual(self.operations("t"), "r" * 100)
        self.assertNotIn("public.t ", self.said())

    @slow
    def test_a_column_or_a_table_comes_and_goes(self):
        self.database.sql(tables("t"))
        self.capture()
        self.database.sql(
            "alter table t add n int; update t set n = 1; alter table t rename n to m;"
            + tables("brief", "born")
            + "drop table brief; alter table born add n int default 3"
        )
        self.stream()
        self.catch_up()
        self.await_copy("t")
        self.await_copy("born")
        self.await_empty("brief")

    @slow
    def test_a_position_with_nan_is_recognized(self):
        self.database.sql(tables("t") + "create table odd (id float8 primary key default 'NaN'); insert into odd values (1)")
        self.stream()
        self.await_listing("t")

    @slow
    def test_a_renamed_label(self):
        self.database.sql(
            "create type state as enum ('a', 'b'); create domain states as state[]; create type other as enum ('a');"
            "create table t (id int primary key, s states); insert into t values (1, '{a}'); create table u (id int primary key, o other); insert into u values (1, 'a')"
        )
        self.capture()
        self.database.sql("alter type state rename value 'a' to 'c'; alter type state add value 'd'; alter type other add value 'b' before 'a'")
        self.stream()
        self.await_copy("t")
        self.assertEqual((self.operations("t"), self.operations("u")), ("rr", "r"))

    @slow
    def test_a_label_that_is_added_used_and_renamed_between_two_listings(self):
        self.database.sql("create type state as enum ('a'); create table t (id int primary key, s state); insert into t values (1, 'a')")
        self.capture()
        for statement in ["alter type state add value 'shiped'", "update t set s = 'shiped'", "alter type state rename value 'shiped' to 'shipped'"]:
            self.database.sql(statement)
        self.stream()
        self.await_copy("t")
        for statement in ["alter type state add value 'lsot'", "update t set s = 'lsot'"]:
            self.database.sql(statement)
        self.await_copy("t")
        self.database.sql("alter type state rename value 'lsot' to 'lost'")
        self.await_copy("t")

    @slow
    def test_an_unlogged_table_stops_the_connector(self):
        self.database.sql(tables("t"))
        worker = self.stream()
        self.await_copy("t")
        self.database.sql("alter table t set unlogged; delete from t where id > 5")
        step = 'ALTER TABLE "public"."t" SET LOGGED'
        self.exits(worker, "public.t is unlogged", step)
        self.database.sql(step)
        self.stream()
        self.await_copy("t")

    @slow
    def test_an_unlogged_partition_loses_no_row(self):
        self.database.sql(
            "create table t (id int primary key) partition by range (id); create table low partition of t for values from (0) to (10);"
            "create table high partition of t for values from (10) to (20); insert into t values (1), (11)"
        )
        worker = self.stream(publish_via_partition_root=True)
        self.await_copy("t")
        self.database.sql("alter table low set unlogged")
        self.exits(worker, "public.low is unlogged")
        self.assertEqual(self.operations("t"), "rr")
        self.database.sql("insert into t values (2); alter table low set logged")
        self.stream(publish_via_partition_root=True)
        self.await_copy("t")

    @slow
    def test_a_swap_is_undone_after_a_kill(self):
        self.database.sql(tables("t"))
        self.capture(table_include_list="public.t")
        self.database.sql(SWAP.format("t"))
        self.settings["offset.flush.interval.ms"] = 600_000
        worker = self.stream(table_include_list="public.t")
        self.await_copy("t")
        worker.kill()
        worker.wait()
        self.database.sql("drop table t; alter table t_old rename to t")
        self.stream(table_include_list="public.t")
        self.await_copy("t")

    @slow
    def test_partitions_of_one_topic(self):
        self.database.sql(PARTITIONED + tables("mark"))
        worker = self.stream(publish_via_partition_root=True)
        self.await_listing("mark")
        self.database.sql("vacuum full t; " + tables("loaded", rows=0) + "insert into loaded values (50, 'x'); alter table t attach partition loaded for values from (50) to (60)")
        self.await_copy("t")
        self.await_listing("mark")
        self.assertEqual(self.operations("t"), "r" * 41)
        for statements in [
            "alter table t detach partition t_0",
            "truncate t_1",
            "drop table t_2",
            "alter table t detach partition t_3; delete from t_3 where id = 33; alter table t attach partition t_3 for values from (30) to (40)",
            "alter table t add n int default 1",
        ]:
            self.database.sql(statements)
            self.await_copy("t")
        self.catch_up()
        self.stop(worker)
        self.database.sql("create table brief partition of t for values from (90) to (99); insert into t values (90); drop table brief")
        self.stream(publish_via_partition_root=True)
        self.catch_up()
        self.await_copy("t")
        self.database.sql("drop table t_1, t_3, loaded")
        self.await_empty("t")

    @slow
    def test_a_successor_that_is_not_published(self):
        self.database.sql(tables("t", "u") + "create publication dbz_publication for table t, u")
        worker = self.stream()
        self.database.sql(SWAP.format("t"))
        step = 'ALTER PUBLICATION "dbz_publication" ADD TABLE "public"."t"'
        self.exits(worker, "public.t was replaced", step)
        self.fails(self.connector, step)
        self.database.sql(step)
        worker = self.stream()
        self.await_copy("t")
        self.database.sql("drop table u")
        self.await_empty("u")
        self.await_listing("t")
        self.database.sql(tables("u", rows=3))
        self.exits(worker, "public.u was replaced")
        self.stream(publication_autocreate_mode="filtered", table_include_list="public.t,public.u")
        self.await_copy("u")
        self.database.sql(SWAP.format("u"))
        self.await_copy("u")

    @slow
    def test_a_topic_that_is_no_longer_captured_keeps_its_rows(self):
        self.database.sql(tables("excluded", "dropped", "unlogged", "mark"))
        self.capture()
        self.database.sql("drop table dropped; alter table unlogged set unlogged; delete from excluded where id > 1")
        worker = self.stream(table_exclude_list="public.excluded,public.dropped,public.unlogged")
        self.await_listing("mark")
        self.stop(worker)
        self.assertEqual({self.operations(table) for table in ["excluded", "dropped", "unlogged"]}, {"r" * 100})
        worker = self.stream()
        self.await_copy("excluded")
        self.stop(worker)
        self.database.sql("drop table excluded")
        self.stream(skipped_operations="t")
        self.await_listing("mark")
        self.assertEqual(len(rows_of(self.topic("excluded"))), 1)

    @slow
    def test_a_deletion_is_made_from_the_last_event(self):
        self.settings.update({"key.converter.schemas.enable": True, "value.converter.schemas.enable": True})
        self.database.sql("create table t (id int primary key, price numeric(5, 2), ratio float8); insert into t values (1, 1.25, 0.5), (2, 2, 2)")
        self.capture("delete from t where id = 2", tombstones_on_delete=False)
        self.database.sql("drop table t")
        self.stream(tombstones_on_delete=False)
        self.await_log("deleted 1 rows")
        first, _, _, last = read(self.topic("t"))
        self.assertEqual((last.key(), last.headers()), (first.key(), [("__tribunal.vanished", None)]))
        first, last = decoded(first.value()), decoded(last.value())
        self.assertEqual((last["schema"], list(last["payload"])), (first["schema"], list(first["payload"])))
        self.assertEqual([last["payload"][name] for name in ["op", "before", "after"]], ["d", first["payload"]["after"], None])
        self.assertGreater(last["payload"]["source"]["lsn"], first["payload"]["source"]["lsn"])

    @slow
    def test_a_position_without_contents(self):
        """Release 1c0829de stored neither the layouts of tables nor the ids of topics."""
        self.database.sql(tables("t", "mark") + "alter table t add n serial, add m int default 1")
        self.capture()
        offsets = self.folder / "connect.offsets"
        [(key, position)] = [entry for entry in map(json.loads, offsets.read_text().splitlines()) if "server" in entry[0][1]]
        del position["contents"]
        offsets.write_text(json.dumps([key, position], separators=(",", ":")) + "\n")
        worker = self.stream()
        self.await_listing("mark")
        self.stop(worker)
        self.assertEqual(self.operations("t"), "r" * 100)
        delete(self.topic("t"))
        self.stream()
        self.await_copy("t")


class Kills(Case):
    @slow
    def test_kills_among_migrations(self):
        self.connector.update({"topic.creation.default.partitions": 3, "table.include.list": "public.t"})
        self.database.sql(tables("t", rows=2000))
        (self.folder / "load.sql").write_text(
            "\\set a random(1, 2000)\n\\set b random(1, 2000)\n"
            "insert into t values (:a, 'a') on conflict (id) do update set v = md5(random()::text);\ndelete from t where id = :b;\n"
        )
        refill = "insert into t select n, n from generate_series(1, 2000) n where random() < 0.7 on conflict do nothing;"
        changes = [
            SWAP.format("t") + "drop table t_old",
            "alter table t alter v type text using md5(v)",
            "truncate t;" + refill,
            "begin; drop table t; create table t (id int primary key, v text); commit;" + refill,
            None,
        ]
        rng = random.Random(1)
        for number in range(int(os.environ["ROUNDS"])):
            for step in range(3):
                worker = self.start(self.connector)
                pgbench = self.database.client("pgbench", "-n", "-R", "100", "-T", "30", "-f", self.folder / "load.sql")
                with subprocess.Popen(pgbench, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
                    try:
                        time.sleep(rng.uniform(0, 1.5))
                        if change := changes[(number + step) % len(changes)]:
                            self.database.sql(change)
                        elif read(self.topic("t")):
                            delete(self.topic("t"))
                        time.sleep(rng.uniform(0, 0.7))
                    finally:
                        load.kill()
                        worker.kill()
                        worker.wait()
            worker = self.stream()
            self.catch_up()
            self.await_copy("t")
            worker.kill()
            worker.wait()
