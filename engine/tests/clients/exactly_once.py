"""Read, change, write, exactly once (confluent-kafka), while every broker is killed in turn.

    python3 exactly_once.py TRIBUNAL

Two processors of one group copy records from one topic to another; each copies some and commits their offsets in one
transaction. Every broker, and so every coordinator of transactions and groups, is killed with `kill -9` and started again. In
the end a reader of committed records finds each record once. Then kafka-python does the same without kills: it speaks the
protocol otherwise.

It takes an older librdkafka: newer ones may wait for ever to send offsets when the group's coordinator has gone
(librdkafka #5511, #5456).
"""

import argparse
import sys
import tempfile
import threading

from checks import Steps, equal, eventually, until
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from kill9 import RECOVERY_SECONDS, Cluster, check_codes

PARTITIONS = 3
RECORDS = 6000


class Processor(threading.Thread):
    """One member of the group, with a transactional id of its own. After an error it begins anew, as an application would."""

    def __init__(self, number, bootstrap):
        super().__init__(daemon=True)
        self.number = number
        self.bootstrap = bootstrap
        self.copied = 0
        self.restarts = 0
        self.ending = threading.Event()
        self.problem = None

    def run(self):
        while not self.ending.is_set() and self.problem is None:
            try:
                self.process()
            except KafkaException:
                self.restarts += 1
            except Exception as problem:  # noqa: BLE001 -- a thread cannot raise it to anybody
                self.problem = problem

    def process(self):
        patient = {"bootstrap.servers": self.bootstrap, "log_level": 2, "reconnect.backoff.max.ms": 500}
        producer = Producer(
            {**patient, "transactional.id": f"copy-{self.number}", "transaction.timeout.ms": 15000, "linger.ms": 2}
        )
        producer.init_transactions(60)
        settings = {"group.id": "copiers", "enable.auto.commit": False, "isolation.level": "read_committed"}
        consumer = Consumer({**patient, **settings, "auto.offset.reset": "earliest", "session.timeout.ms": 6000})
        consumer.subscribe(["txn-in"])
        try:
            while not self.ending.is_set():
                messages = [one for one in consumer.consume(100, 0.2) if one.error() is None]
                if messages:
                    self.copy(producer, consumer, messages)
        finally:
            consumer.close()

    def copy(self, producer, consumer, messages):
        producer.begin_transaction()
        try:
            offsets = {}
            for message in messages:
                producer.produce("txn-out", message.value(), message.key())
                offsets[message.partition()] = message.offset() + 1
            positions = [TopicPartition("txn-in", partition, offset) for partition, offset in offsets.items()]
            producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), 30)
            producer.commit_transaction(60)
        except KafkaException as error:
            if error.args[0].txn_requires_abort():
                producer.abort_transaction(60)
            raise
        self.copied += len(messages)


def values(bootstrap, topic, enough):
    """Every committed record of a topic."""
    settings = {"group.id": "none", "enable.auto.commit": False, "isolation.level": "read_committed"}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    found = []

    def read():
        messages = consumer.consume(1000, 0.5)
        found.extend(message.value().decode() for message in messages if message.error() is None)
        return len(found) >= enough and not messages

    until(read, RECOVERY_SECONDS)
    consumer.close()
    return found


class Copying:
    def __init__(self, cluster):
        self.cluster = cluster
        self.processors = []
        self.written = 0

    def begin(self):
        topics = [NewTopic(name, PARTITIONS, 3) for name in ("txn-in", "txn-out")]
        for created in self.cluster.admin.create_topics(topics).values():
            created.result(30)
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap, "enable.idempotence": True})
        for number in range(RECORDS // 2):
            producer.produce("txn-in", str(number), str(number))
        equal(producer.flush(30), 0, "records not written")
        self.processors = [Processor(number, self.cluster.bootstrap) for number in range(2)]
        for processor in self.processors:
            processor.start()
        self.goes_on()

    def copied(self):
        for processor in self.processors:
            if processor.problem is not None:
                raise processor.problem
        return sum(processor.copied for processor in self.processors)

    def goes_on(self):
        """Waits until something is copied that was written from now on."""
        copied = self.copied()
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap, "enable.idempotence": True, "log_level": 2})
        first = RECORDS // 2 + self.written
        for number in range(first, first + RECORDS // 8):
            producer.produce("txn-in", str(number), str(number))
        equal(producer.flush(60), 0, "records not written")
        self.written = first + RECORDS // 8 - RECORDS // 2
        until(lambda: self.copied() > copied, RECOVERY_SECONDS)

    def kill(self, node):
        node.kill()
        self.goes_on()
        node.start()
        node.wait_until_ready()
        # Who is killed before the others are back in sync takes partitions away until he is back.
        until(self.cluster.all_in_sync, RECOVERY_SECONDS)

    def each_is_there_once(self):
        count = RECORDS // 2 + self.written
        found = values(self.cluster.bootstrap, "txn-out", count)
        for processor in self.processors:
            processor.ending.set()
        for processor in self.processors:
            processor.join(60)
        print(f"copied {count} records, begun anew {[one.restarts for one in self.processors]} times")
        equal(len(found), len(set(found)), "records without those that are there twice")
        equal(sorted(map(int, found)), list(range(count)), "records")


def kafka_python(bootstrap):
    """The same once with kafka-python: one transaction is committed, one aborted, and the offsets go with the first."""
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.structs import OffsetAndMetadata
    from kafka.structs import TopicPartition as Partition

    consumer = KafkaConsumer(
        bootstrap_servers=bootstrap, group_id="python", enable_auto_commit=False, auto_offset_reset="earliest"
    )
    consumer.subscribe(["txn-out"])
    taken = {}
    until(lambda: taken.update(consumer.poll(500, max_records=5)) or taken, 30)
    producer = KafkaProducer(bootstrap_servers=bootstrap, transactional_id="python")
    producer.init_transactions()
    for commits in (False, True):
        producer.begin_transaction()
        offsets = {}
        for partition, records in taken.items():
            for record in records:
                producer.send("txn-python", b"%s by %d" % (record.value, commits))
            offsets[Partition(partition.topic, partition.partition)] = OffsetAndMetadata(records[-1].offset + 1, "", -1)
        producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
        producer.flush()
        if commits:
            producer.commit_transaction()
        else:
            producer.abort_transaction()
    wanted = sorted(f"{record.value.decode()} by 1" for records in taken.values() for record in records)
    equal(sorted(values(bootstrap, "txn-python", len(wanted))), wanted, "committed records")
    for partition, offset in offsets.items():
        # Offsets count once the transaction's marker has reached their coordinator.
        eventually(lambda: equal(consumer.committed(partition), offset.offset, f"committed offset of {partition}"))
    producer.close()
    consumer.close()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("tribunal")
    arguments = parser.parse_args()
    steps = Steps("exactly once")
    with tempfile.TemporaryDirectory(prefix="tribunal-exactly-once-") as folder:
        cluster = Cluster(arguments.tribunal, folder, 1, False)
        copying = Copying(cluster)
        try:
            steps.run("the cluster starts", cluster.start)
            steps.run("records are copied", copying.begin)
            for node in cluster.nodes():
                if steps.failed == 0 and "broker" in node.roles:
                    steps.run(f"kill -9 and restart of {node.name}", copying.kill, node)
            steps.run("each record is there once", copying.each_is_there_once)
            created = cluster.admin.create_topics([NewTopic("txn-python", PARTITIONS, 3)])
            created["txn-python"].result(30)
            steps.run("kafka-python", kafka_python, cluster.bootstrap)
        finally:
            codes = {node.name: node.stop() for node in reversed(cluster.nodes())}
        steps.run("everybody stops in order", lambda: check_codes(codes))
        if steps.failed:
            for node in cluster.nodes():
                print(f"-- the end of {node.log.name}")
                with open(node.log.name, encoding="utf-8") as log:
                    print("".join(log.readlines()[-15:]))
    return steps.finish()


if __name__ == "__main__":
    sys.exit(main())
