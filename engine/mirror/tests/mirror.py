"""`tribunal mirror` between real clusters, with kafka-python. run.sh starts `west`, and each test serves an `east` of its own."""

import itertools
import json
import multiprocessing
import os
import struct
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


def admin(cluster):
    return closing(KafkaAdminClient(bootstrap_servers=cluster))


def create(cluster, topic, partitions=1, **settings):
    with admin(cluster) as client:
        client.create_topics([NewTopic(topic, partitions, 3, topic_configs=settings)])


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


class Mirror(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.folder / "log"
        # West outlives the tests, so each has names of its own there.
        number = next(NUMBERS)
        self.alias, self.topic, self.group = f"east{number}", f"orders{number}", f"billing{number}"
        self.remote = f"{self.alias}.{self.topic}"
        serve = ["serve", "--port", "0", "--log-level", "error", "--properties", os.environ["PROPERTIES"]]
        self.server = self.spawn(serve, stdout=subprocess.PIPE, text=True)
        self.east = next(line for line in self.server.stdout if line.startswith("ready:")).split("=")[1].split(",")[0]

    def spawn(self, arguments, **streams):
        process = self.enterContext(subprocess.Popen([TRIBUNAL, *arguments], cwd=self.folder, env={"TMPDIR": self.folder}, **streams))
        self.addCleanup(process.kill)
        return process

    def start(self, back=False, **settings):
        clusters = {"clusters": f"{self.alias}, west", f"{self.alias}.bootstrap.servers": self.east, "west.bootstrap.servers": WEST}
        flows = {f"{self.alias}->west.enabled": "true", f"west->{self.alias}.enabled": str(back).lower()}
        chosen = {"topics": f".*{self.topic}", "groups": f"{self.group}.*", "heartbeats.replication.enabled": "false"}
        (self.folder / "mm2.properties").write_text("".join(f"{name} = {value}\n" for name, value in (clusters | flows | chosen | FAST | settings).items()))
        with self.log.open("w") as log:
            return self.spawn(["mirror", "mm2.properties"], stdout=log, stderr=log)

    def stop(self, mirror):
        mirror.terminate()
        self.assertEqual(mirror.wait(60), 0, self.log.read_text())

    def status(self, *options):
        return subprocess.run([TRIBUNAL, "mirror", "mm2.properties", "--status", *options], cwd=self.folder, capture_output=True, text=True, timeout=60, check=False)

    def wait_for(self, what, condition):
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"still no {what}\n{self.log.read_text()}")
            time.sleep(0.1)

    def await_copies(self, count):
        self.wait_for(f"{count} copies", lambda: len(read(WEST, self.remote)) >= count)

    def fails(self, mirror, text):
        self.assertEqual(mirror.wait(60), 1, self.log.read_text())
        self.assertIn(text, self.log.read_text())

    def drain(self, cluster, topic):
        """What the group gets in a cluster. Without a synced offset, that is nothing."""
        wanted, got = {TopicPartition(topic, record.partition): record.offset + 1 for record in read(cluster, topic)}, []
        with closing(member(cluster, self.group, topic, reset="latest")) as consumer:

            def is_done():
                got.extend(itertools.chain(*consumer.poll(200).values()))
                return consumer.assignment() and all(consumer.position(partition) >= end for partition, end in wanted.items())

            self.wait_for("end of the topic", is_done)
            consumer.commit()
        return numbers(got)

    def test_a_group_continues_after_its_cluster_is_killed_under_load(self):
        create(self.east, self.topic, 3)
        self.start()
        writer, processed = multiprocessing.get_context("spawn").Process(target=load, args=(self.east, self.topic)), []
        writer.start()
        self.addCleanup(writer.kill)
        consumer = member(self.east, self.group, self.topic)

        def is_synced():
            for _ in range(10):
                processed.extend(numbers(itertools.chain(*consumer.poll(200, max_records=15).values())))
                consumer.commit()
            return len(processed) > 600 and all((committed(WEST, self.group, self.remote, index) or 0) > 50 for index in range(3))

        self.wait_for("synced offsets", is_synced)
        consumer.close()
        self.await_copies(len(processed) + 300)
        self.server.kill()
        writer.kill()

        status = self.status()
        self.assertEqual(status.returncode, 1)
        self.assertIn(f"{self.alias} does not respond", status.stdout)
        mirrored, continued = numbers(read(WEST, self.remote)), self.drain(WEST, self.remote)
        self.assertEqual(set(mirrored) - set(processed) - set(continued), set())
        self.assertGreaterEqual(len(continued), 300)
        self.assertLessEqual(len(set(continued) & set(processed)), 3 * 11)
        for index in range(3):
            own = [number for number in mirrored if number % 3 == index]
            self.assertEqual(own, list(range(index, own[-1] + 1, 3)))

    def test_records_and_groups_are_mirrored_both_ways_without_a_loop(self):
        back = f"west.{self.topic}"
        for cluster, first in [(self.east, 0), (WEST, 1000)]:
            create(cluster, self.topic, **{"retention.ms": "86400000", "min.insync.replicas": "2"})
            write(cluster, self.topic, range(first, first + 100))
            commit(cluster, self.group, self.topic, 60)
        mirror = self.start(back=True)
        for source, target, remote, first in [(self.east, WEST, self.remote, 0), (WEST, self.east, back, 1000)]:
            self.wait_for("synced offset", lambda target=target, remote=remote: (committed(target, self.group, remote) or 0) >= 50)
            self.assertEqual(whole(read(target, remote)), whole(read(source, self.topic)))
            continued = self.drain(target, remote)
            self.assertIn(continued[0] - first, range(50, 61))
            self.assertEqual(continued, list(range(continued[0], first + 100)))
        self.stop(mirror)
        self.assertEqual({name for name in topics(WEST) if name.endswith(self.topic)}, {self.topic, self.remote})
        self.assertEqual({name for name in topics(self.east) if name.endswith(self.topic)}, {self.topic, back})

        def text(value):
            return struct.pack(">h", len(value)) + value.encode()

        sync, checkpoint = read(self.east, "mm2-offset-syncs.west.internal")[0], read(WEST, f"{self.alias}.checkpoints.internal")[-1]
        self.assertEqual((sync.key, len(sync.value)), (text(self.topic) + bytes(4), 16))
        self.assertEqual(checkpoint.key, text(self.group) + text(self.remote) + bytes(4))
        self.assertEqual(checkpoint.value[:10], struct.pack(">hq", 0, 60))
        self.assertIn(text(self.alias) + text("west"), {record.key for record in read(WEST, "heartbeats")})

    def test_settings_and_new_partitions_are_copied(self):
        create(self.east, self.topic, **{"retention.ms": "86400000", "min.insync.replicas": "3"})
        self.start()
        write(self.east, self.topic, [0])
        self.await_copies(1)
        with admin(self.east) as client:
            client.create_partitions({self.topic: NewPartitions(2)})
            client.alter_configs([ConfigResource("TOPIC", self.topic, {"retention.ms": "7200000"})])
        write(self.east, self.topic, [1], 2)
        self.await_copies(2)
        self.assertEqual(whole(read(WEST, self.remote)), whole(read(self.east, self.topic)))

        def settings():
            with admin(WEST) as client:
                found = client.describe_configs([ConfigResource("TOPIC", self.remote)])["topic"][self.remote]
            return {name: entry["value"] for name, entry in found.items()}

        self.wait_for("new retention", lambda: settings().get("retention.ms") == "7200000")
        self.assertNotEqual(settings().get("min.insync.replicas"), "3")

    def test_a_group_that_is_active_or_ahead_in_the_target_is_left_alone(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(100))
        self.start(**{"offset.lag.max": 0})
        self.await_copies(100)
        ahead, idle = f"{self.group}-ahead", f"{self.group}-idle"
        commit(WEST, ahead, self.remote, 100)
        with closing(member(WEST, self.group, self.remote)) as active:
            self.wait_for("assignment", lambda: active.poll(100))
            for offset in [1, 100]:
                for group in [self.group, ahead, idle]:
                    commit(self.east, group, self.topic, 1 if group == ahead else offset)
                self.wait_for("synced offset", lambda offset=offset: active.poll(10) is not None and committed(WEST, idle, self.remote) == offset)
            self.assertIsNone(committed(WEST, self.group, self.remote))
        self.assertEqual(committed(WEST, ahead, self.remote), 100)
        self.wait_for("sync of the empty group", lambda: committed(WEST, self.group, self.remote) == 100)

    def test_status_and_a_restart(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(100))
        commit(self.east, self.group, self.topic, 1)
        mirror = self.start()
        self.wait_for("synced offset", lambda: committed(WEST, self.group, self.remote) == 1)
        self.await_copies(100)
        self.stop(mirror)
        write(self.east, self.topic, range(100, 130))
        commit(self.east, self.group, self.topic, 81)
        [flow] = json.loads(self.status("--json").stdout)["flows"]
        self.assertEqual([(one["end"], one["mirrored"], one["lag"]) for one in flow["partitions"]], [(130, 100, 30)])
        self.assertEqual([(one["committed"], one["synced"], one["repeats"]) for one in flow["groups"]], [(81, 1, 80)])
        said = " ".join(self.status().stdout.split())
        self.assertIn(f"would lose 30 records. The group {self.group} would repeat 80 records.", said)
        self.start()
        self.await_copies(130)
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(130)))

    def test_it_fails_if_records_were_deleted_before_they_were_mirrored(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(10))
        mirror = self.start()
        self.await_copies(10)
        self.stop(mirror)
        write(self.east, self.topic, range(10, 30))
        with admin(self.east) as client:
            client.delete_records({TopicPartition(self.topic, 0): 25})
        self.fails(self.start(), "(10 to 24) were deleted before they were mirrored")
        self.start(**{"on.source.loss": "continue"})
        self.await_copies(15)
        self.assertEqual(numbers(read(WEST, self.remote)), [*range(10), *range(25, 30)])

    def test_it_fails_if_the_topic_was_recreated(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(10))
        mirror = self.start()
        self.await_copies(10)
        with admin(self.east) as client:
            client.delete_topics([self.topic])
        create(self.east, self.topic)
        write(self.east, self.topic, range(100, 120))
        self.fails(mirror, "was deleted and created again")
        self.fails(self.start(), "was deleted and created again")
        self.start(**{"on.source.loss": "continue"})
        self.wait_for("new records", lambda: numbers(read(WEST, self.remote))[-20:] == list(range(100, 120)))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
