"""What the tests of `tribunal mirror` share. run.sh starts `west`, and each test has an `east` of its own."""

import itertools
import json
import os
import socket
import subprocess
import tempfile
import time
import unittest
from contextlib import closing
from pathlib import Path

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from kafka.structs import OffsetAndMetadata

TRIBUNAL, WEST = os.environ["TRIBUNAL"], os.environ["BOOTSTRAP"]
NUMBERS = itertools.count()
FAST = {
    **{f"{task}.interval.seconds": 1 for task in ["refresh.topics", "refresh.groups", "sync.topic.configs", "emit.checkpoints", "sync.group.offsets"]},
    "sync.group.offsets.enabled": "true",
    "offset.flush.interval.ms": 500,
    "offset.storage.partitions": 1,
    "offset.lag.max": 10,
}


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


def admin(cluster):
    return closing(KafkaAdminClient(bootstrap_servers=cluster))


def create(cluster, topic, partitions=1, **settings):
    with admin(cluster) as client:
        client.create_topics([NewTopic(topic, partitions, 3, topic_configs=settings)])


def grow(cluster, topic, partitions):
    with admin(cluster) as client:
        client.create_partitions({topic: NewPartitions(partitions)})


def topics(cluster):
    with admin(cluster) as client:
        return set(client.list_topics())


def write(cluster, topic, numbers, partitions=1):
    with closing(KafkaProducer(bootstrap_servers=cluster, acks="all", retries=100)) as producer:
        for sent in [send(producer, topic, number, partitions) for number in numbers]:
            sent.get(60)


def send(producer, topic, number, partitions):
    key, headers = b"key-%d" % (number % 7) if number % 3 else None, [("n", b"%d" % number), ("n", b"")]
    return producer.send(topic, b"%d" % number, key, headers, number % partitions, int(time.time() * 1000) - number)


def load(cluster, topic):
    producer = KafkaProducer(bootstrap_servers=cluster, acks="all")
    for number in range(50_000):
        send(producer, topic, number, 3)
        time.sleep(0.002)


def read(cluster, topic):
    """Every record that the topic has now."""
    if topic not in topics(cluster):
        return []
    with closing(KafkaConsumer(bootstrap_servers=cluster, auto_offset_reset="earliest", fetch_max_wait_ms=10)) as consumer:
        partitions, records = [TopicPartition(topic, index) for index in consumer.partitions_for_topic(topic) or []], []
        consumer.assign(partitions)
        ends = consumer.end_offsets(partitions)
        while any(consumer.position(partition) < end for partition, end in ends.items()):
            records += itertools.chain(*consumer.poll(100).values())
        return sorted(records, key=lambda record: (record.partition, record.offset))


def numbers(records):
    return [int(record.value) for record in records]


def whole(records):
    return [(record.partition, record.key, record.value, record.headers, record.timestamp) for record in records]


def member(cluster, group, *names, reset="earliest"):
    settings = {"group_id": group, "enable_auto_commit": False, "auto_offset_reset": reset, "fetch_max_wait_ms": 50}
    return KafkaConsumer(*names, bootstrap_servers=cluster, **settings)


def commit(cluster, group, topic, offset):
    with closing(member(cluster, group)) as consumer:
        consumer.commit({TopicPartition(topic, 0): OffsetAndMetadata(offset, "", -1)})


def committed(cluster, group, topic, partition=0):
    with closing(member(cluster, group)) as consumer:
        return consumer.committed(TopicPartition(topic, partition))


def settings_of(cluster, topic):
    """Those that the topic has of its own."""
    with admin(cluster) as client:
        found = client.describe_configs([ConfigResource("TOPIC", topic)])["topic"][topic]
    return {name: entry["value"] for name, entry in found.items() if entry["config_source"] == "DYNAMIC_TOPIC_CONFIG"}


def alter(cluster, topic, settings):
    with admin(cluster) as client:
        client.alter_configs([ConfigResource("TOPIC", topic, settings)], raise_on_unknown=False)


def transaction(cluster, topic, numbers, commits=True):
    with closing(KafkaProducer(bootstrap_servers=cluster, transactional_id=topic)) as producer:
        producer.init_transactions()
        producer.begin_transaction()
        for sent in [send(producer, topic, number, 1) for number in numbers]:
            sent.get(60)
        producer.commit_transaction() if commits else producer.abort_transaction()


def truncate(cluster, topic, before, partition=0):
    with admin(cluster) as client:
        client.delete_records({TopicPartition(topic, partition): before})


def delete(cluster, topic):
    with admin(cluster) as client:
        client.delete_topics([topic])


def positions(cluster, source, topic):
    records = read(cluster, f"mm2-offsets.{source}.internal")
    return [json.loads(record.value)["offset"] for record in records if b"MirrorSourceConnector" in record.key and topic.encode() in record.key]


class Flow(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.folder / "log"
        self.log.touch()
        # West outlives the tests, so each has names of its own there.
        number = next(NUMBERS)
        self.alias, self.topic, self.group = f"east{number}", f"orders{number}", f"billing{number}"
        self.remote = f"{self.alias}.{self.topic}"
        self.serve()

    def serve(self, *options):
        serve = ["serve", "--port", "0", "--log-level", "error", "--properties", os.environ["PROPERTIES"], *options]
        self.server = self.spawn(serve, stdout=subprocess.PIPE, text=True)
        self.east = next(line for line in self.server.stdout if line.startswith("ready:")).split("=")[1].split(",")[0]

    def spawn(self, arguments, **streams):
        process = self.enterContext(subprocess.Popen([TRIBUNAL, *arguments], cwd=self.folder, env={"TMPDIR": self.folder}, **streams))
        self.addCleanup(process.kill)
        return process

    def configure(self, back=False, **settings):
        clusters = {"clusters": f"{self.alias}, west", f"{self.alias}.bootstrap.servers": self.east, "west.bootstrap.servers": WEST}
        flows = {f"{self.alias}->west.enabled": "true", f"west->{self.alias}.enabled": str(back).lower()}
        chosen = {"topics": f".*{self.topic}", "groups": f"{self.group}.*", "heartbeats.replication.enabled": "false"}
        (self.folder / "mm2.properties").write_text("".join(f"{name} = {value}\n" for name, value in (clusters | flows | chosen | FAST | settings).items()))

    def start(self, back=False, log=None, **settings):
        self.configure(back, **settings)
        with (log or self.log).open("w") as file:
            return self.spawn(["mirror", "mm2.properties"], stdout=file, stderr=file)

    def mirrored(self, count, **settings):
        create(self.east, self.topic)
        write(self.east, self.topic, range(count))
        mirror = self.start(**settings)
        self.await_copies(count)
        return mirror

    def stored(self):
        """The offsets that MirrorMaker would read."""
        return positions(WEST, self.alias, self.topic)

    def stop(self, mirror):
        mirror.terminate()
        self.assertEqual(mirror.wait(60), 0, self.log.read_text())

    def status(self, *options):
        return subprocess.run([TRIBUNAL, "mirror", "mm2.properties", "--status", *options], cwd=self.folder, capture_output=True, text=True, timeout=60, check=False)

    def figures(self, *names):
        """These fields of each partition in --status."""
        [flow] = json.loads(self.status("--json").stdout)["flows"]
        return [one[name] for one in flow["partitions"] for name in names]

    def verdict(self):
        """The text of --status, and the lag of each partition."""
        return " ".join(self.status().stdout.split()), self.figures("lag")

    def wait_for(self, what, condition):
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"still no {what}\n{self.log.read_text()}")
            time.sleep(0.1)

    def await_copies(self, count):
        self.wait_for(f"{count} copies", lambda: len(read(WEST, self.remote)) >= count)

    def await_log(self, text):
        self.wait_for(f"`{text}` in the log", lambda: text in self.log.read_text())

    def fails(self, mirror, text):
        self.assertEqual(mirror.wait(60), 1, self.log.read_text())
        self.assertIn(text, self.log.read_text())
