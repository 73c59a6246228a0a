"""compare.py TRIBUNAL BOOTSTRAP DEBEZIUM_JARS BOOTSTRAP FIRST LAST: both programs capture one database, which has a schema for each seed."""

import os
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from contextlib import ExitStack
from pathlib import Path

import topics
from differences import comparable, is_only_of_debezium, is_repair
from postgres import Postgres, wait_for
from statements import Schema

ROUNDS = 20
JSON = "org.apache.kafka.connect.json.JsonConverter"
# What makes Debezium as safe as our defaults.
SAFE = {
    "skipped.operations": "none",
    "value.converter": JSON,
    "value.converter.replace.null.with.default": "false",
    "post.processors": "reselect",
    "post.processors.reselect.type": "io.debezium.processors.reselect.ReselectColumnsPostProcessor",
    "post.processors.reselect.reselect.null.values": "false",
    "extended.headers.enabled": "false",
    "poll.interval.ms": 20,
}


class Program:
    def __init__(self, stack, name, command, bootstrap, worker, connector):
        self.name, self.bootstrap = name, bootstrap
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        worker = {"bootstrap.servers": bootstrap, "key.converter": JSON, "value.converter": JSON, "offset.storage.file.filename": "offsets", **worker}
        created = {"topic.creation.default.partitions": 3, "topic.creation.default.replication.factor": 1}
        connector = {"name": name, "slot.name": name, "topic.prefix": "shop", **created, **connector}
        for file, settings in [("worker", worker), ("connector", connector)]:
            # Kafka reads Latin-1 and Tribunal reads UTF-8, but both read escapes.
            text = "".join(f"{name}={value}\n" for name, value in settings.items())
            (folder / f"{file}.properties").write_text("".join(one if one.isascii() else f"\\u{ord(one):04x}" for one in text))
        self.log = folder / "log"
        log = stack.enter_context(self.log.open("w"))
        self.process = subprocess.Popen([*command, "worker.properties", "connector.properties"], cwd=folder, stdout=log, stderr=log)
        stack.callback(self.process.wait)
        stack.callback(self.process.kill)

    def wait_for(self, what, condition):
        try:
            wait_for(f"{what} of {self.name}", lambda: self.process.poll() is not None or condition(), 240)
            assert self.process.poll() is None, f"{self.name} has exited"
        except AssertionError:
            print(self.log.read_text()[-6000:])
            raise

    def catch_up(self, marks):
        self.wait_for("the changes", lambda: len(topics.read(self.bootstrap, "shop.public.marks")) >= marks)

    def records(self, partitioned, streaming_since):
        """The records of each partition in order. Those without a key go to any partition, so they are sorted."""
        found = defaultdict(list)
        for one in topics.read(self.bootstrap, *topics.names(self.bootstrap, "shop.seed")):
            if is_only_of_debezium(one, partitioned) if self.name == "debezium" else is_repair(one, streaming_since):
                continue
            place = one.topic(), -1 if one.key() is None else one.partition()
            found[place].append((one.key(), comparable(one.value(), self.name == "debezium"), one.headers()))
        return {place: sorted(records, key=repr) if place[1] < 0 else records for place, records in found.items()}


def difference(theirs, ours):
    for one, other in zip(theirs, ours, strict=False):
        for part, left, right in zip(["key", "value", "headers"], map(repr, one), map(repr, other), strict=True):
            if left != right:
                at = len(os.path.commonprefix([left, right]))
                return f"{part}:\n  Debezium {left[max(at - 110, 0) : at + 110]}\n  Tribunal {right[max(at - 110, 0) : at + 110]}"
    return f"Debezium has {len(theirs)} records, Tribunal {len(ours)}"


def main(tribunal, own_bootstrap, jars, bootstrap, first, last):
    schemas = [Schema(seed) for seed in range(int(first), int(last) + 1)]
    with ExitStack() as stack:
        database = Postgres("fsync=off")
        stack.callback(database.remove)

        def run(step):
            database.sql("".join(f"{statement};\n" for schema in schemas for statement in step(schema)))

        database.sql("create type mood as enum ('sad', 'happy'); create domain positive as integer check (value > 0); create table marks (id serial primary key)")
        run(Schema.start)
        java = ["java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-Duser.timezone=UTC", "-cp", f"{jars}/*", "org.apache.kafka.connect.cli.ConnectStandalone"]
        quiet = {"listeners": "http://127.0.0.1:0", "plugin.discovery": "service_load"}
        ours = Program(stack, "tribunal", [tribunal, "connect"], own_bootstrap, {}, database.connector())
        ours.wait_for("the snapshot", lambda: "streaming changes" in ours.log.read_text())
        streaming_since = time.time()
        programs = [Program(stack, "debezium", java, bootstrap, quiet, {**database.connector(), **SAFE}), ours]
        programs[0].wait_for("the snapshot", lambda: "Processing messages" in programs[0].log.read_text())
        for number, step in enumerate([Schema.change_rows, Schema.change_schema] * ROUNDS, 1):
            run(step)
            # Both read the catalog as it is now, so they must not lag behind a change of schema.
            database.sql("insert into marks default values")
            for program in programs:
                program.catch_up(number)
        partitioned = {table.name for schema in schemas for table in schema.tables if table.partitions}
        theirs, own = (program.records(partitioned, streaming_since) for program in programs)
    different = [place for place in sorted(theirs.keys() | own.keys()) if theirs.get(place) != own.get(place)]
    for place in different:
        print(*place, difference(theirs.get(place, []), own.get(place, [])))
    counts = Counter(topic.split(".")[1] for (topic, _), records in theirs.items() for _ in records)
    assert len(counts) == len(schemas) and min(counts.values()) > 50, counts
    print(f"{len(schemas)} seeds, {counts.total()} records in {len(theirs)} partitions: {len(different)} differ")
    return bool(different)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
