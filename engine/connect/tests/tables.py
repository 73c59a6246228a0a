"""Topics stay equal to their tables while schemas, tables and publications change."""

import json
import subprocess
import time

import topics
from case import CLUSTER, DatabaseCase, create, delete, read, slow

LARGE = "(select string_agg(md5(n::text), '') from generate_series(1, 300) n)"
ORDERS = (
    "create table orders (id int primary key, item text) partition by range (id);"
    "create table orders_1 partition of orders for values from (0) to (100); insert into orders values (1, 'a');"
)


class Case(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.use_plain_json()

    def keys(self, table):
        return [record.key() for record in read(f"{self.name}.public.{table}")]


class Columns(Case):
    def test_null_stays_null(self):
        self.database.sql("create table t (id int primary key, n int not null, s text not null default 'x', at timestamptz not null)")
        worker = self.stream()
        self.database.sql("insert into t values (1, 1, 'a', now()); delete from t")
        self.catch_up()
        self.database.sql("alter table t alter n drop not null, alter s drop not null, alter at drop not null; insert into t values (2, null, null, null)")
        self.await_copy("t")
        self.stop(worker)
        # The catalog is ahead of the stream.
        self.database.sql("insert into t values (3, null, null, null); delete from t; alter table t alter n set not null")
        self.settings["value.converter.schemas.enable"] = True
        self.capture()
        event = self.events("t")[4]
        self.assertEqual(event["payload"]["after"], {"id": 3, "n": None, "s": None, "at": None})
        self.assertEqual(event["schema"]["fields"][1]["fields"][1], {"type": "int32", "optional": True, "field": "n"})

    def test_keys(self):
        self.database.sql(
            "create table late (id int); create table indexed (id int, mail text unique); create table partial (id int);"
            "create unique index on partial (id) where id > 0;"
            + "".join(f"alter table {table} replica identity full;" for table in ["late", "indexed", "partial"])
        )
        worker = self.stream()
        self.database.sql("insert into late values (1); insert into indexed values (1, 'a'), (2, null); delete from indexed; insert into partial values (0)")
        self.catch_up()
        self.database.sql("alter table late add primary key (id); insert into late values (2)")
        self.catch_up()
        self.assertEqual(self.keys("late"), [None, b'{"id":2}'])
        self.assertEqual(self.keys("indexed"), [b'{"mail":"a"}', None, b'{"mail":"a"}', b'{"mail":"a"}', None])
        self.assertEqual(self.keys("partial"), [None])
        self.database.sql(
            "create table g (tenant int, n int, twice int generated always as (2 * n) stored, primary key (tenant, twice)); insert into g values (1, 1)"
        )
        self.exits(worker, "public.g.twice is not replicated, because it is generated")
        self.fails(self.connector, "public.g.twice is not replicated")

    def test_a_key_keeps_its_bytes(self):
        self.settings["key.converter.schemas.enable"] = True
        self.database.sql("create table t (id serial primary key); create table gone (id serial primary key); alter table gone replica identity full")
        self.capture("insert into t values (1), (2), (3); insert into gone values (1)")
        self.database.sql("delete from gone; drop table gone; alter table t alter id drop default; delete from t where id = 1")
        self.capture()
        self.assertEqual(len(set(self.keys("gone"))), 1)
        self.assert_copied("t")
        self.database.sql("delete from t where id = 2; alter table t alter id type bigint; insert into t values (4)")
        self.fails(self.connector, "key of the table public.t has changed from (id int32) to (id int64)", "on.key.change=snapshot")
        self.assertIsNone(self.events("t")[-1])
        delete(f"{self.name}.public.t")
        self.stream(on_key_change="snapshot")
        self.await_copy("t")

    def test_a_deferrable_key(self):
        self.database.sql("create table t (id int primary key deferrable); alter table t replica identity full")
        self.fails(self.connector, "primary key of public.t is deferrable")

    def test_large_values_are_read_again(self):
        self.database.sql(
            "create table t (id int primary key, n int, note text, vector float8[], prices numeric(10, 2)[]);"
            "alter table t alter note set storage external, alter vector set storage external, alter prices set storage external;"
            f"insert into t select id, 0, {LARGE}, array(select n / 4.0 from generate_series(1, 1536) n), array(select n from generate_series(1, 900) n) "
            "from generate_series(1, 3) id"
        )
        self.capture("update t set n = 1 where id = 1", decimal_handling_mode="double")
        self.assert_copied("t")
        self.database.sql("update t set n = 2; delete from t where id = 2; update t set id = 4 where id = 3; alter table t rename note to remark")
        self.capture("alter table t rename remark to note", decimal_handling_mode="double")
        gone = next(event["after"] for event in self.events("t") if event and event["op"] == "u" and event["after"]["id"] == 2)
        self.assertEqual(gone, {"id": 2, "n": 2, "note": "__debezium_unavailable_value", "vector": None, "prices": None})
        # The renamed column also causes a snapshot, which must not stand in for these values.
        changed = {event["after"]["id"]: event["after"] for event in self.events("t") if event and event["op"] in "cu"}
        self.assertEqual([changed[1], changed[4]], self.rows("t"))

    def test_a_replaced_enum(self):
        self.database.sql("create type state as enum ('new', 'old'); create domain count as int; create table t (id int primary key, s state, all_s state[], n count)")
        self.capture()
        self.database.sql(
            "insert into t values (1, 'new', '{new}', 5); alter type state rename to former; create type state as enum ('new', 'done');"
            "alter table t alter s type state using s::text::state, alter all_s type state[] using all_s::text::state[], alter n type int;"
            "drop type former; drop domain count; insert into t values (2, 'done', '{done}', 6)"
        )
        self.capture("alter type state add value 'lost'; insert into t values (3, 'lost')")
        self.assertEqual(self.assert_copied("t"), 3)

    def test_nan_is_not_null(self):
        self.database.sql("create table t (id int primary key, price numeric(10, 2)); insert into t values (1, 'NaN')")
        self.fails(self.connector, "public.t.price", "decimal.handling.mode=string")
        self.capture(decimal_handling_mode="string")
        self.assert_copied("t")

    @slow
    def test_a_huge_row_names_its_table(self):
        self.database.sql("create table t (id int primary key, v text)")
        worker = self.stream()
        self.database.sql("insert into t values (1, repeat('0123456789', 27000000))")
        self.exits(worker, "row of the table public.t is larger than 256 MiB", "snapshot.mode=when_needed")
        self.wait_for("the slot", lambda: self.database.sql("select active from pg_replication_slots") == "f")
        self.database.sql("select pg_drop_replication_slot('debezium')")
        self.fails({**self.connector, "snapshot.mode": "when_needed"}, "row of the table public.t is larger than 256 MiB", "column.exclude.list")
        self.capture(snapshot_mode="when_needed", column_exclude_list="public.t.v")
        self.assertEqual(self.events("t")[0]["after"], {"id": 1})


class Tables(Case):
    def test_added_tables_get_a_snapshot(self):
        self.database.sql("create table a (id int primary key); create table b (id int primary key); insert into b values (1), (2)")
        self.capture("insert into b values (3)", table_include_list="public.a")
        worker = self.stream(table_exclude_list="public.staging")
        self.await_copy("b")
        self.database.sql(
            "create table born (id int primary key); insert into born values (1);"
            "create table staging (id int primary key); insert into staging values (1); alter table staging rename to loaded;"
            "alter table b rename to c"
        )
        self.await_copy("loaded")
        self.await_copy("c")
        # The slot passes this change only after the snapshots.
        self.database.sql("create table staging (id int primary key)")
        self.catch_up()
        self.stop(worker)
        self.capture("insert into a values (1)")
        operations = {table: "".join(event["op"] for event in self.events(table) if event) for table in ["a", "b", "c", "born", "loaded"]}
        self.assertEqual(operations, {"a": "c", "b": "rrrddd", "c": "rrr", "born": "c", "loaded": "r"})

    def test_a_snapshot_waits_for_earlier_writers(self):
        self.database.sql("create table a (id int primary key); create table b (id int primary key); create publication dbz_publication for table a")
        self.capture()
        with subprocess.Popen(self.database.client("psql", "-qX"), stdin=subprocess.PIPE, text=True) as writer:
            print("begin; insert into b values (1);", file=writer.stdin, flush=True)
            self.wait_for("the insert", lambda: self.database.sql("select count(*) from pg_locks where relation = 'b'::regclass") == "1")
            self.database.sql("alter publication dbz_publication add table b; insert into a values (1)")
            self.stream()
            self.await_copy("a")
            time.sleep(1)
            print("commit;", file=writer.stdin, flush=True)
        self.await_copy("b")

    def test_new_partitions(self):
        self.database.sql(ORDERS)
        self.fails({**self.connector, "table.include.list": "public.orders"}, "public.orders is included", "publish.via.partition.root=true")
        self.stream(publication_autocreate_mode="filtered", table_include_list="public.orders.*")
        self.database.sql(
            "create table orders_2 partition of orders for values from (100) to (200); insert into orders values (101, 'b');"
            "create table orders_archive (id int primary key); insert into orders_archive values (1); alter table orders detach partition orders_1"
        )
        for table in ["orders_1", "orders_2", "orders_archive"]:
            self.await_copy(table)

    def test_partitions_in_one_topic(self):
        self.database.sql(ORDERS)
        self.stream(publication_autocreate_mode="filtered", table_include_list="public.orders", publish_via_partition_root=True)
        self.database.sql(
            "create table orders_2 partition of orders for values from (100) to (200); update orders set id = 101;"
            "create table loaded (item text, id int primary key); insert into loaded values ('c', 201);"
            "alter table orders attach partition loaded for values from (200) to (300)"
        )
        self.await_copy("orders")

    def test_a_table_that_was_away_gets_a_snapshot(self):
        self.database.sql(
            ORDERS + "create schema other; create schema own; create table own.t (id int primary key); create publication dbz_publication for table orders, tables in schema own"
        )
        self.capture()
        self.database.sql(
            "alter table orders detach partition orders_1; update orders_1 set item = 'b'; alter table orders attach partition orders_1 for values from (0) to (100);"
            "alter table own.t set schema other; insert into other.t values (1); alter table other.t set schema own"
        )
        self.stream()
        self.await_copy("orders_1")
        self.wait_for("the row", lambda: read(f"{self.name}.own.t"))

    def test_a_changed_publication(self):
        self.database.sql("create table t (id int primary key, n int); insert into t values (1, 1)")
        self.capture()
        self.database.sql("alter publication dbz_publication set (publish = 'insert'); update t set n = 2")
        self.fails(self.connector, "no longer has inserts, updates and deletes")
        self.connector["publication.name"] = "own"
        self.database.sql("drop publication dbz_publication")
        self.fails(self.connector, "when the publication own did not exist", "snapshot.mode=when_needed")
        self.stream(snapshot_mode="when_needed")
        self.await_copy("t")

    def test_connectors_share_a_publication(self):
        self.database.sql("create table a (id int primary key); create table b (id int primary key)")
        a, b = ({**self.connector, "publication.autocreate.mode": "filtered", "slot.name": name, "table.include.list": f"public.{name}"} for name in "ab")
        first = self.start(a)
        self.await_log("streaming changes")
        log, self.settings["offset.storage.file.filename"] = self.log, "b.offsets"
        self.start(b)
        self.await_log("streaming changes")
        self.database.sql("insert into a values (1); insert into b values (1)")
        self.await_copy("a")
        self.await_copy("b")
        # As Debezium does.
        self.database.sql("alter publication dbz_publication set table b; insert into a values (2); alter publication dbz_publication add table a")
        self.log = log
        self.exits(first, "public.a was removed from the publication dbz_publication")
        del self.settings["offset.storage.file.filename"]
        self.fails(a, "public.a was removed from the publication")
        self.start({**a, "snapshot.mode": "when_needed"})
        self.await_copy("a")

    def test_a_publication_breaks_no_writes(self):
        self.database.sql("create table a (id int primary key); create table notes (line text)")
        self.fails({**self.connector, "table.include.list": "public.a"}, "public.notes", "publication.autocreate.mode=filtered")
        self.fails({**self.connector, "publication.autocreate.mode": "filtered"}, "public.notes", "REPLICA IDENTITY FULL")
        self.capture("insert into a values (1); insert into notes values ('x'); delete from notes", publication_autocreate_mode="filtered", table_include_list="public.a")
        self.assert_copied("a")

    def test_colliding_topics(self):
        self.database.sql('create table "订单" (id int primary key); insert into "订单" values (1)')
        worker = self.stream()
        self.database.sql('create table "客户" (id int primary key); insert into "客户" values (1)')
        self.exits(worker, "public.订单 and public.客户 would both be written to the topic")
        self.fails(self.connector, "would both be written to the topic")
        self.assertEqual(len(self.events("__")), 1)

    def test_truncate(self):
        create(f"{self.name}.public.compacted", cleanup_policy="compact")
        self.database.sql("create table t (id int primary key); create table compacted (id int primary key); insert into t values (1)")
        self.capture()
        self.database.sql("truncate t")
        worker = self.stream()
        self.await_copy("t")
        self.stop(worker)
        self.assertEqual([event and event["op"] for event in self.events("t")], ["r", "t", "d", None])
        self.database.sql("truncate compacted")
        self.fails(self.connector, "TRUNCATE", "cleanup.policy=delete")

    @slow
    def test_a_thousand_tables(self):
        self.database.sql("".join(f"create table t{n} (id int primary key); insert into t{n} select generate_series(1, 10);" for n in range(1000)))
        start = time.monotonic()
        self.stream()
        self.wait_for("the position", lambda: "transaction_end" in (self.folder / "connect.offsets").read_text())
        print(f"1000 tables in {time.monotonic() - start:.1f} s")
        names = topics.names(CLUSTER["bootstrap.servers"], f"{self.name}.")
        found = {(record.topic(), json.loads(record.key())["id"]) for record in topics.read(CLUSTER["bootstrap.servers"], *names)}
        self.assertEqual(len(found), 10_000)
