"""Random topics, records, transactions, settings and group offsets for the comparison with MirrorMaker. Each seed has its own topics."""

import random
import time

from confluent_kafka import Producer
from kafka import TopicPartition
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from kafka.structs import OffsetAndMetadata

HOUR = 3_600_000
SETTINGS = {
    "compression.type": ["producer", "gzip", "lz4", "snappy", "zstd", "uncompressed"],
    "delete.retention.ms": ["1000000", "172800000"],
    "flush.messages": ["100000", "200000"],
    "index.interval.bytes": ["512", "8192"],
    "max.message.bytes": ["500000", "3000000"],
    "message.timestamp.type": ["CreateTime", "LogAppendTime"],
    "min.insync.replicas": ["1"],
    "retention.bytes": ["-1", "900000000"],
    "segment.bytes": ["2000000", "3000000"],
    "segment.jitter.ms": ["0", "1"],
    "unclean.leader.election.enable": ["true", "false"],
}
KINDS = {
    "plain": {},
    "compacted": {"cleanup.policy": "compact", "segment.ms": "60000", "min.cleanable.dirty.ratio": "0.01"},
    "expiring": {"retention.ms": str(5 * HOUR), "segment.ms": "60000"},
}


class Writers:
    """A producer for each codec, and two whose transactions interleave."""

    def __init__(self, cluster):
        common = {"bootstrap.servers": cluster, "enable.idempotence": True, "linger.ms": 2, "log_level": 0}
        self.plain = [Producer(common | {"compression.type": codec}) for codec in ["none", "gzip", "snappy", "lz4", "zstd"]]
        self.transactional = [Producer(common | {"transactional.id": name, "retry.backoff.ms": 5}) for name in "ab"]
        for producer in self.transactional:
            producer.init_transactions(60)


def delivered(error, _record):
    assert error is None, error


class Seed:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.kinds = {f"s{seed}-{kind}": kind for kind in KINDS}
        self.partitions = {topic: self.random.randint(1, 3) for topic in self.kinds}
        self.groups = [f"s{seed}-within", f"s{seed}-at-end"]

    def settings(self):
        return {name: self.random.choice(SETTINGS[name]) for name in self.random.sample(sorted(SETTINGS), self.random.randint(0, 4))}

    def topics(self):
        return [NewTopic(topic, self.partitions[topic], 1, topic_configs=self.settings() | KINDS[kind]) for topic, kind in self.kinds.items()]

    def remote_topics(self):
        """Those that an operator has created in the target, with other settings."""
        chosen = [topic for topic in self.kinds if self.random.random() < 0.3]
        return [NewTopic(f"east.{topic}", 1, 1, topic_configs=self.settings() | {"message.timestamp.type": "CreateTime"}) for topic in chosen]

    def change(self, admin):
        for topic in self.kinds:
            changes = self.settings() | dict.fromkeys(self.settings(), ("DELETE", None))
            if changes:
                admin.alter_configs([ConfigResource("TOPIC", topic, changes)], raise_on_unknown=False)

    def grow(self, admin):
        topic = self.random.choice(sorted(self.kinds))
        self.partitions[topic] += 1
        admin.create_partitions({topic: NewPartitions(self.partitions[topic])})

    def data(self):
        return self.random.choice([None, b"", self.random.randbytes(self.random.randint(1, 20)), self.random.randbytes(3) * 200])

    def send(self, producer, age):
        for _ in range(self.random.randint(1, self.random.choice([5, 20, 150]))):
            topic = self.random.choice(sorted(self.kinds))
            key = b"key-%d" % self.random.randint(0, 3) if self.kinds[topic] == "compacted" else self.data()
            headers = [(self.random.choice(["a", "b", "", "ключ"]), self.data()) for _ in range(self.random.randint(0, 3))]
            timestamp = int(time.time() * 1000) - age - self.random.randint(0, 50_000)
            partition = self.random.randrange(self.partitions[topic])
            producer.produce(topic, self.data(), key, partition, on_delivery=delivered, timestamp=timestamp, headers=headers)
        assert producer.flush(60) == 0

    def write(self, writers, ages):
        """Each age begins a new segment. Retention deletes those that are older than five hours."""
        opened = []
        for age in ages:
            producer = self.random.choice(writers.transactional + [self.random.choice(writers.plain)])
            if producer in writers.transactional and producer not in opened:
                producer.begin_transaction()
                opened.append(producer)
            self.send(producer, age)
            if opened and self.random.random() < 0.6:
                self.end(opened.pop(0))
        for producer in opened:
            self.end(producer)

    def end(self, producer):
        producer.commit_transaction(60) if self.random.random() < 0.65 else producer.abort_transaction(60)

    def commit(self, admin, records):
        """One group is at any record of each partition, and the other after its last. Returns their offsets."""
        offsets = {group: {} for group in self.groups}
        for (topic, index), own in sorted(records.items()):
            if topic in self.kinds and own:
                offsets[self.groups[0]][topic, index] = self.random.choice(sorted(own))
                offsets[self.groups[1]][topic, index] = max(own) + 1
        for group, own in offsets.items():
            admin.alter_group_offsets(group, {TopicPartition(*partition): OffsetAndMetadata(offset, group, -1) for partition, offset in own.items()})
        return offsets
