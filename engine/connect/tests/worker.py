"""The worker, with real files."""

import json
import os

import confluent_kafka as kafka
from case import CLUSTER, JSON, PLAIN, Case, create, delete, read, slow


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
        create("mixed")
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


class Lines(Case):
    def setUp(self):
        super().setUp()
        self.settings.update({"key.converter": "StringConverter", "value.converter": "StringConverter"})
        self.source = {"connector.class": "FileStreamSource", "file": "in.txt", "topic": self.name}
        self.sink = {"name": f"{self.name}-sink", "connector.class": "FileStreamSink", "file": "out.txt", "topics": self.name}
        self.input, self.output = self.folder / "in.txt", self.folder / "out.txt"

    def await_lines(self, count):
        self.wait_for("the lines", lambda: len(read(self.name)) >= count)

    def test_a_replaced_file_is_noticed(self):
        old, new = ("".join(f"{word} {number:04}\n" for number in range(count)) for word, count in [("old", 1000), ("new", 2000)])
        self.input.write_text(old)
        worker = self.start(self.source)
        self.await_lines(1000)
        # An editor saves a longer file with the same start under the same name.
        (self.folder / "saved").write_text(old + "old 1000\n")
        (self.folder / "saved").rename(self.input)
        self.await_lines(1001)
        (self.folder / "next").write_text(new)
        (self.folder / "next").rename(self.input)
        self.exits(worker, "in.txt", "replaced or rewritten")
        self.fails(self.source, "replaced or rewritten", "another name")
        self.assertEqual(len(read(self.name)), 1001)

    @slow
    def test_a_deleted_topic_is_written_again(self):
        self.input.write_text("one\n")
        worker = self.start(self.source)
        self.await_lines(1)
        delete(self.name)
        self.input.write_text("one\ntwo\n")
        self.exits(worker, f"the topic {self.name} was deleted", "Start the worker again")
        for count in [2, 3]:
            worker = self.start(self.source)
            self.await_lines(count)
            self.stop(worker)
            self.input.write_text("one\ntwo\nthree\n")
        self.assertEqual([record.value() for record in read(self.name)], [b"one", b"two", b"three"])

    def test_a_torn_line_is_not_continued(self):
        lines = [f"line {number:05} {'x' * 30}" for number in range(1000)]
        self.input.write_text("\n".join(lines) + "\n")
        worker = self.start(self.source)
        self.await_lines(1000)
        self.stop(worker)
        self.assertNotEqual(self.start(self.sink, wrapper=["prlimit", "--fsize=4096"]).wait(60), 0)
        self.assertFalse(self.output.read_text().endswith("\n"))
        worker = self.start({**self.sink, "consumer.override.group.id": "after-the-kill"})
        self.wait_for("the last line", lambda: self.output.read_text().endswith(lines[-1] + "\n"))
        self.assertEqual(set(self.output.read_text().splitlines()), set(lines))
        self.settings["offset.storage.file.filename"] = "other.offsets"
        self.fails(self.sink, "out.txt", "another connector is writing to it")
        self.stop(worker)

    def test_a_sink_skips_aborted_records(self):
        create(self.name)
        producer = kafka.Producer({**CLUSTER, "transactional.id": self.name})
        producer.init_transactions(30)
        for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
            producer.begin_transaction()
            producer.produce(self.name, value)
            producer.flush(30)
            end(30)
        self.start(self.sink)
        self.wait_for("the line", lambda: self.output.exists() and "committed" in self.output.read_text())
        self.assertEqual(self.output.read_text(), "committed\n")

    def test_an_offsets_file_has_one_worker(self):
        self.input.write_text("one\n")
        first = self.start(self.source)
        self.await_lines(1)
        self.fails({**self.source, "name": "other"}, "connect.offsets", "in use by another worker", code=2)
        first.kill()
        first.wait()
        self.start(self.source)
        self.await_log("starting connector")

    def test_an_offsets_topic_is_compacted(self):
        create("plain-offsets")
        self.settings["offset.storage.topic"] = "plain-offsets"
        self.fails(self.source, "plain-offsets has cleanup.policy=delete", "cleanup.policy=compact", code=2)

    def test_the_advice_for_a_large_record_works(self):
        self.input.write_text(f"before\n{'x' * 1_500_000}\nafter\n")
        self.fails(self.source, "producer.override.max.request.size=2097152", "max.message.bytes=2097152")
        self.source["producer.override.max.request.size"] = 2097152
        self.fails(self.source, "MESSAGE_TOO_LARGE", "max.message.bytes=2097152", "producer.override.compression.type")
        self.assertEqual([record.value() for record in read(self.name)], [b"before"])
        worker = self.start({**self.source, "producer.override.compression.type": "gzip"})
        self.await_lines(3)
        self.stop(worker)
        self.assertEqual([len(record.value()) for record in read(self.name)], [6, 1_500_000, 5])

    def test_a_resource_with_tuning_starts(self):
        self.input.write_text("one\n")
        config = {"file": "in.txt", "topic": self.name, "tasks.max.enforce": False}
        (self.folder / "resource.yaml").write_text(
            f"apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaConnector\nmetadata:\n  name: lines\nspec:\n  class: FileStreamSource\n  config: {json.dumps(config)}\n"
        )
        self.settings.update({"rest.port": 8083, "metrics.num.samples": 2})
        self.start(wrapper=["sh", "-c", 'exec "$@" resource.yaml', os.devnull])
        self.await_lines(1)
        self.assertEqual(self.said().count("of the worker have no effect here: metrics.num.samples, rest.port"), 1)
        self.assertEqual(self.said().count("of connector lines have no effect here: tasks.max.enforce"), 1)
