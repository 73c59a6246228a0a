"""`tribunal new --bootstrap` against Apache Kafka under load, as a user who may only describe."""

import os
import random
import shutil
import subprocess
import tempfile
import threading
import time
import tomllib
import unittest
from pathlib import Path

from cluster import TRIBUNAL, Cluster
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    NewTopic,
    OffsetSpec,
    ResourcePatternType,
    ResourceType,
)
from postgres import wait_for

RACKS = {11: "eu-1a", 12: "eu-1b", 20: "eu-1c"}
LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "auto.create.topics.enable": "true",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{LOGIN} user_viewer="hunter2" user_guest="hunter2";',
    "transaction.state.log.num.partitions": 2,
    "replica.lag.time.max.ms": 20000,
    "log.retention.hours": 72,
}
KINDS = [
    (3, 3, {"min.insync.replicas": "2"}),
    (1, 2, {"cleanup.policy": "compact"}),
    (6, 3, {"retention.ms": "3600000", "max.message.bytes": "2000000"}),
    (2, 1, {}),
]
TOPICS = {f"shop.t{number}": KINDS[number % 4] for number in range(20)}
RATES = {name: [4, 10, 10, 25, 60][number % 5] for number, name in enumerate(TOPICS)}
VALUE_BYTES = {name: [400, 2000][number // 10] for number, name in enumerate(TOPICS)}
GROUPS = {
    "com.billing": (2, ["shop.t0", "shop.t1"], {"partition.assignment.strategy": "cooperative-sticky"}),
    "search": (2, ["shop.t2"], {"group.protocol": "consumer"}),
    "etl-a": (1, ["shop.t4"], {"partition.assignment.strategy": "range"}),
    "etl-b": (1, ["shop.t5"], {"partition.assignment.strategy": "range"}),
}


def each(tables):
    """The keys of every topic or group, also of those that share a table."""
    found = {}
    for name, table in tables.items():
        for index, own in enumerate(table.get("names", [table.get("config", {}).get("group.id", name)])):
            divided = {"topics": [table["topics"][index]]} if table.get("divide-topics") else {}
            found[own] = found.get(own, {}) | table | divided
    return found


class Copied(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.folder = Path(os.environ["OUT"]).resolve() / "copied"
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        nodes = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(subprocess.run, [Path(__file__).with_name("node.sh"), nodes, "kill", *map(str, RACKS)])
        self.cluster = Cluster(nodes, {node: SETTINGS | {"broker.rack": rack} for node, rack in RACKS.items()})
        everything = [(ResourceType.TOPIC, "*"), (ResourceType.GROUP, "*"), (ResourceType.TRANSACTIONAL_ID, "*"), (ResourceType.BROKER, "kafka-cluster")]
        rights = [("viewer", *what, right) for what in everything for right in (AclOperation.DESCRIBE, AclOperation.DESCRIBE_CONFIGS)]
        rights.append(("guest", ResourceType.TOPIC, "*", AclOperation.DESCRIBE))
        allow = AclPermissionType.ALLOW
        acls = [AclBinding(kind, name, ResourcePatternType.LITERAL, f"User:{user}", "*", right, allow) for user, kind, name, right in rights]
        self.cluster.ask("create_acls", acls)
        self.cluster.ask("create_topics", [NewTopic(name, count, copies, config=config) for name, (count, copies, config) in TOPICS.items()])
        self.cluster.ask("create_topics", [NewTopic("idle", 1, 3), NewTopic("payments", 1, 3)])
        wait_for("the topics", lambda: len(self.cluster.topics()) == len(TOPICS) + 2)
        self.stopped, self.threads = threading.Event(), []
        self.addCleanup(self.stop)

    def stop(self):
        self.stopped.set()
        for thread in self.threads:
            thread.join()

    def start(self, work, *arguments):
        """Returns an event that the work sets once it is under way."""
        ready = threading.Event()
        self.threads.append(threading.Thread(target=work, args=(ready, *arguments)))
        self.threads[-1].start()
        return ready

    def produce(self, ready):
        producer, sent, start = Producer(self.cluster.settings), dict.fromkeys(RATES, 0), time.monotonic()
        while not self.stopped.wait(0.01):
            for name, rate in RATES.items():
                while sent[name] < rate * (time.monotonic() - start):
                    producer.produce(name, random.randbytes(VALUE_BYTES[name]), str(sent[name]))
                    sent[name] += 1
            producer.poll(0)
            if min(sent.values()) > 20 and len(producer) < 100:
                ready.set()

    def pay(self, ready):
        producer = Producer(self.cluster.settings | {"transactional.id": "pay"})
        producer.init_transactions()
        while not self.stopped.is_set():
            producer.begin_transaction()
            for _ in range(20):
                producer.produce("payments", b"x" * 100)
                producer.flush()
                time.sleep(0.02)
            producer.commit_transaction()
            ready.set()

    def consume(self, ready, group):
        _, topics, settings = GROUPS[group]
        with Consumer(self.cluster.settings | settings | {"group.id": group}) as consumer:
            consumer.subscribe(topics)
            while not self.stopped.wait(0.2):
                if consumer.consume(500, 0):
                    ready.set()

    def new(self, name, user, watch):
        jaas = f'{LOGIN} username="{user}" password="hunter2";'
        (self.folder / "client.properties").write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={jaas}\n")
        servers = ",".join(self.cluster.logins[node] for node in self.cluster.running())
        for command in (["new", name, "--bootstrap", servers, "--client", "client.properties", "--watch", watch], ["check", f"{name}.toml"]):
            ended = subprocess.run([TRIBUNAL, *command], cwd=self.folder, capture_output=True, text=True, timeout=200, check=False)
            (self.folder / f"{name}.{command[0]}.log").write_text(ended.stderr + ended.stdout)
            self.assertEqual(ended.returncode, 0, ended.stderr)
        text = (self.folder / f"{name}.toml").read_text()
        self.assertNotIn("hunter2", text)
        return tomllib.loads(text)

    def state(self):
        """Every topic with the ends of its partitions, and the groups."""
        partitions = [TopicPartition(name, index) for name, topic in self.cluster.metadata().topics.items() for index in topic.partitions]
        ends = self.cluster.ask("list_offsets", {one: OffsetSpec.latest() for one in partitions})
        return {(one.topic, one.partition): end.offset for one, end in zip(partitions, ends, strict=True)}, self.cluster.groups()

    def assert_same_cluster(self, scenario, real):
        self.assertEqual((scenario["cluster"]["brokers"], scenario["cluster"]["racks"]), (3, list(RACKS.values())))
        topics, ids = each(scenario["topic"]), [None, *RACKS]
        self.assertEqual(set(topics), set(real))
        for name, topic in real.items():
            placement = [topic.partitions[index].replicas for index in sorted(topic.partitions)]
            self.assertEqual([[ids[number] for number in one] for one in topics[name]["replicas"]], placement, name)

    def assert_same_settings(self, scenario):
        cluster, topics = scenario["cluster"], each(scenario["topic"])
        self.assertEqual((cluster["kafka"], cluster["controllers"], cluster["mode"]), ("4.4", 3, "combined"))
        for name in ["replica.lag.time.max.ms", "log.retention.hours", "transaction.state.log.num.partitions"]:
            self.assertEqual(cluster["config"][name], SETTINGS[name])
        for name, (_, _, config) in TOPICS.items():
            self.assertEqual({key: str(value) for key, value in topics[name].get("config", {}).items()}, config, name)
        self.assertEqual(sum("partitions" in table for table in scenario["topic"].values()), len(KINDS) + 1)

    def assert_same_load(self, scenario):
        def named(topics):
            return {own for name in ([topics] if isinstance(topics, str) else topics) for own in scenario["topic"][name].get("names", [name])}

        producers = {topic: table for table in scenario["producer"].values() for topic in named(table["topic"])}
        self.assertEqual(set(producers), {*TOPICS, "payments"})
        self.assertIn("transaction", producers["payments"])
        for name, rate in RATES.items():
            self.assertAlmostEqual(float(producers[name]["rate"].removesuffix("/s")), rate, delta=0.2 * rate, msg=name)
            self.assertAlmostEqual(int(producers[name]["value-size"].removesuffix("B")), VALUE_BYTES[name], delta=0.2 * VALUE_BYTES[name], msg=name)
        groups = each(scenario["consumer"])
        self.assertEqual(set(groups), set(GROUPS))
        for name, (members, topics, settings) in GROUPS.items():
            self.assertEqual((groups[name]["members"], named(groups[name]["topics"])), (members, set(topics)))
            classes = {"cooperative-sticky": "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"}
            changed = {key: classes.get(value, value) for key, value in settings.items() if value != "range"}
            self.assertLessEqual(changed.items(), groups[name].get("config", {}).items())

    def first_state(self):
        """None until every broker knows the new topics."""
        try:
            return self.state()
        except KafkaException:
            return None

    def test_a_cluster_is_copied(self):
        before = wait_for("the leaders of the new topics", self.first_state)
        real = self.cluster.topics()
        self.assert_same_cluster(self.new("quiet", "viewer", "1s"), real)
        self.assertEqual(self.state(), before)
        self.assertNotIn(("__consumer_offsets", 0), before[0])

        members = [self.start(self.consume, group) for group, (count, _, _) in GROUPS.items() for _ in range(count)]
        for ready in [self.start(self.produce), self.start(self.pay), *members]:
            self.assertTrue(ready.wait(90))
        scenario = self.new("busy", "viewer", "10s")
        self.assert_same_cluster(scenario, real)
        self.assert_same_settings(scenario)
        self.assert_same_load(scenario)

        assumed = "; ".join(self.new("unseen", "guest", "2s")["assumed"])
        for missing in ["default broker settings", "default settings for", "records of 1 KiB", "no consumers", "quorum", "markers"]:
            self.assertIn(missing, assumed)

        self.stop()
        self.cluster.do("kill", 20)
        wait_for("two brokers", lambda: len(self.cluster.metadata().brokers) == 2)
        scenario = self.new("degraded", "viewer", "1s")
        self.assert_same_cluster(scenario, real)
        self.assertIn("that the offline broker 20 is back", scenario["assumed"])
