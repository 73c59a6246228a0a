"""`tribunal mirror` from Kafka 2.8, which has the old message formats, settings that Kafka 4 refuses, and ACLs."""

import os
import socket
import subprocess
import tempfile
import time
import unittest
from contextlib import closing
from pathlib import Path

import confluent_kafka
from harness import (
    WEST,
    Flow,
    admin,
    alter,
    free_port,
    numbers,
    read,
    settings_of,
    topics,
    write,
)
from kafka import KafkaProducer
from kafka.admin import (
    ACL,
    ACLFilter,
    ACLOperation,
    ACLPermissionType,
    ACLResourcePatternType,
    NewTopic,
    ResourcePattern,
    ResourcePatternFilter,
    ResourceType,
)


class OldKafka(Flow):
    @classmethod
    def java(cls, main, port, settings):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (folder / "properties").write_text(settings)
        log = cls.enterClassContext((folder / "log").open("w"))
        command = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", f"{os.environ['JARS']}/*", main, "properties"]
        process = cls.enterClassContext(subprocess.Popen(command, cwd=folder, stdout=log, stderr=log))
        cls.addClassCleanup(process.kill)
        for _ in range(1200):
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", port)) == 0:
                    return
            time.sleep(0.1)
        raise AssertionError((folder / "log").read_text())

    @classmethod
    def setUpClass(cls):
        keeper = free_port()
        settings = f"dataDir=data\nclientPortAddress=127.0.0.1\nclientPort={keeper}\nadmin.enableServer=false\n"
        cls.java("org.apache.zookeeper.server.ZooKeeperServerMain", keeper, settings)
        port = free_port()
        cls.east = f"127.0.0.1:{port}"
        settings = f"""zookeeper.connect=127.0.0.1:{keeper}\nlisteners=PLAINTEXT://{cls.east}\nlog.dirs=data\nauto.create.topics.enable=false
            offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1
            authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nallow.everyone.if.no.acl.found=true"""
        cls.java("kafka.Kafka", port, settings)

    def serve(self):
        """All tests share the source."""

    def start(self, **settings):
        return super().start(**{"offset-syncs.topic.location": "target", "emit.heartbeats.enabled": "false"}, **settings)

    def create(self, topic, **settings):
        with admin(self.east) as client:
            client.create_topics([NewTopic(topic, 1, 1, topic_configs=settings)])

    def test_records_in_the_old_formats_are_copied(self):
        self.create(self.topic)
        expected, base = [], int(time.time() * 1000)
        for version in ["0.9.0", "0.10.2", "2.8"]:
            alter(self.east, self.topic, {"message.format.version": version})
            time.sleep(1)
            for codec in ["none", "gzip", "snappy", "lz4"]:
                producer = confluent_kafka.Producer({"bootstrap.servers": self.east, "compression.type": codec, "linger.ms": 200})
                for number in range(len(expected), len(expected) + 3):
                    expected.append((b"key-%d" % number, b"%0200d" % number, base + number))
                    producer.produce(self.topic, expected[-1][1], expected[-1][0], timestamp=base + number)
                self.assertEqual(producer.flush(60), 0)
        self.start(**{"config.properties.exclude": "message.format.version"})
        self.await_copies(len(expected))
        copies = [(record.key, record.value, record.timestamp) for record in read(WEST, self.remote)]
        self.assertEqual([copy[:2] for copy in copies], [record[:2] for record in expected])
        self.assertEqual(copies[12:], expected[12:])
        self.assertTrue(all(copy[2] > base + 1000 for copy in copies[:12]), "a record of v0 has no timestamp, and gets the time of its copy")

    def test_a_topic_that_the_target_refuses_does_not_stop_the_others(self):
        self.create(f"a-{self.topic}", **{"message.format.version": "0.10.2"})
        self.create(self.topic)
        with closing(KafkaProducer(bootstrap_servers=self.east, enable_idempotence=False)) as producer:
            producer.send(f"a-{self.topic}", b"0").get(60)
        write(self.east, self.topic, [0])
        mirror = self.start()
        self.await_copies(1)
        self.assertRegex(self.log.read_text(), rf"cannot create {self.alias}.a-{self.topic} in west.*INVALID_CONFIG.*message.format.version.*config.properties.exclude")
        self.wait_for("lag of the refused topic alone", lambda: self.verdict()[1] == [1, 0])
        self.stop(mirror)

    def test_a_topic_whose_settings_cannot_be_read_waits_for_them(self):
        self.create(self.topic, **{"cleanup.policy": "compact"})
        write(self.east, self.topic, [1, 2])
        only_read = "User:ANONYMOUS", "*", ACLOperation.READ, ACLPermissionType.ALLOW
        with admin(self.east) as client:
            client.create_acls([ACL(*only_read, ResourcePattern(ResourceType.TOPIC, self.topic))])
            self.start()
            self.await_log(f"{self.topic} is not mirrored, because its settings cannot be read in {self.alias}: TOPIC_AUTHORIZATION_FAILED")
            self.assertNotIn(self.remote, topics(WEST))
            client.delete_acls([ACLFilter(*only_read, ResourcePatternFilter(ResourceType.TOPIC, self.topic, ACLResourcePatternType.LITERAL))])
        self.await_copies(2)
        self.assertEqual((numbers(read(WEST, self.remote)), settings_of(WEST, self.remote)), ([1, 2], {"cleanup.policy": "compact"}))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
