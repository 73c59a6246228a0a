"""Three nodes that can be killed one by one, and what a client other than ours sees of a cluster."""

import functools
import os
import random
import socket
import subprocess
from pathlib import Path

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, ConfigResource, OffsetSpec
from postgres import wait_for

HERE = Path(__file__).resolve().parent
TRIBUNAL, IS_KAFKA = os.environ["TRIBUNAL"], os.environ["SERVER"] == "kafka"
JAVA = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{os.environ['JARS']}/*"]
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
NODES = [1, 2, 3]
SETTINGS = {
    "process.roles": "broker,controller",
    "controller.listener.names": "CONTROLLER",
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 1,
    "broker.heartbeat.interval.ms": 500,
    "broker.session.timeout.ms": 4000,
    "log.segment.delete.delay.ms": 1000,
}


class Observer:
    """Each question has a new client: one of librdkafka that has seen a broker leave and return can hang or crash."""

    def __init__(self, bootstrap):
        self.bootstrap = bootstrap

    def alive(self):
        return self.bootstrap

    @property
    def settings(self):
        return {"bootstrap.servers": self.alive(), "log_level": 0}

    def ask(self, method, *arguments, **options):
        """The results of a method of the admin client, in a list."""
        admin = AdminClient(self.settings)
        futures = getattr(admin, method)(*arguments, **options)
        return [future.result(60) for future in (futures.values() if isinstance(futures, dict) else [futures])]

    def metadata(self):
        return AdminClient(self.settings).list_topics(timeout=60)

    def topics(self):
        return {name: topic for name, topic in self.metadata().topics.items() if not name.startswith("__")}

    def groups(self):
        [found] = wait_for("a list of groups", lambda: [one for one in self.ask("list_consumer_groups") if not one.errors])
        return {group.group_id for group in found.valid}

    def names(self):
        return set(self.topics()) | self.groups()

    def partition(self, topic):
        return wait_for(f"topic {topic}", lambda: self.topics().get(topic)).partitions[0]

    def end(self, topic):
        """The end offset of partition 0, or 0 while it has no leader."""
        try:
            return self.ask("list_offsets", {TopicPartition(topic, 0): OffsetSpec.latest()}, request_timeout=5)[0].offset
        except KafkaException:
            return 0

    def committed(self, group):
        [found] = self.ask("list_consumer_group_offsets", [ConsumerGroupTopicPartitions(group)])
        return {(one.topic, one.partition): one.offset for one in found.topic_partitions}

    def configuration(self, kind, name):
        [found] = self.ask("describe_configs", [ConfigResource(kind, name)])
        return {key: entry.value for key, entry in found.items()}

    def values(self, topic):
        left, values = set(self.topics()[topic].partitions), []
        with Consumer(self.settings | {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True}) as consumer:
            consumer.assign([TopicPartition(topic, index, -2) for index in left])
            while left:
                record = consumer.poll(60)
                assert record is not None, f"cannot read {topic}"
                if not record.error():
                    values.append(record.value())
                elif record.error().code() == KafkaError._PARTITION_EOF:
                    left.discard(record.partition())
        return values


def free_ports(count):
    """Below those of outgoing connections, one of which could take the port of a node that is down."""

    def is_free(port):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            return False
        return True

    ports = filter(is_free, random.sample(range(22_000, 24_000), 2_000))
    return [next(ports) for _ in range(count)]


class Cluster(Observer):
    def __init__(self, folder=None, nodes=None):
        """`nodes` has further settings by node id. With `sasl.enabled.mechanisms`, a node also listens at its entry of `logins`."""
        self.nodes = nodes or {node: {} for node in NODES}
        self.folder, ports = folder or Path(os.environ["NODES"]), free_ports(3 * len(self.nodes))
        brokers, controllers, self.logins = ({node: f"127.0.0.1:{ports.pop()}" for node in self.nodes} for _ in range(3))
        for node, more in self.nodes.items():
            login = f",SASL_PLAINTEXT://{self.logins[node]}" if "sasl.enabled.mechanisms" in more else ""
            file = self.folder / f"{node}.properties"
            own = {
                "node.id": node,
                "log.dirs": self.folder / str(node),
                "listeners": f"PLAINTEXT://{brokers[node]},CONTROLLER://{controllers[node]}{login}",
                "controller.quorum.voters": ",".join(f"{voter}@{address}" for voter, address in controllers.items()),
            }
            file.write_text("".join(f"{name}={value}\n" for name, value in (SETTINGS | own | more).items()))
            command = [TRIBUNAL, "serve", "--node", node, "--config", file, "--cluster-id", CLUSTER_ID]
            if IS_KAFKA:
                subprocess.run([*JAVA, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", file], check=True, capture_output=True)
                command = [*JAVA, "kafka.Kafka", file]
            (self.folder / f"{node}.command").write_text("".join(f"{word}\n" for word in command))
        self.do("start", *self.nodes)
        self.brokers = brokers
        super().__init__(",".join(brokers.values()))

    def running(self):
        return [node for node in self.nodes if (self.folder / f"{node}.pid").exists()]

    def alive(self):
        return ",".join(self.brokers[node] for node in self.running())

    def command(self, action, *nodes):
        return [str(word) for word in [HERE / "node.sh", self.folder, action, *nodes]]

    def do(self, action, *nodes):
        subprocess.run(self.command(action, *nodes), check=True)

    def heal(self):
        self.do("start", *self.nodes)
        self.do("resume", *self.nodes)
        wait_for("three brokers", lambda: len(self.metadata().brokers) == len(self.nodes))

    def set_quota(self, client, quota, *value):
        subprocess.run([*JAVA, HERE / "Quota.java", self.bootstrap, client, quota, *map(str, value)], check=True, capture_output=True, timeout=120)


@functools.cache
def shared():
    """run.sh kills its nodes at the end."""
    return Cluster()
