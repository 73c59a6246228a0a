"""A mirror and `tribunal new` as a user with few rights. One node is both clusters: Apache Kafka if west is, and a served one otherwise."""

import os
import subprocess
import tempfile
import tomllib
from pathlib import Path

from harness import TRIBUNAL, Flow, admin, commit, free_port, read, write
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

LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
OWN_TOPICS = ["", "offset-syncs.topic.", "checkpoints.topic.", "heartbeats.topic.", "offset.storage."]
TOPIC, GROUP, CLUSTER = ResourceType.TOPIC, ResourceType.GROUP, ResourceType.CLUSTER
KNOWN = "a failover now would lose 0 records"


def client(user):
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": f'{LOGIN} username="{user}" password="secret";'}


class Acls(Flow):
    @classmethod
    def setUpClass(cls):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.open, cls.east, controller = (f"127.0.0.1:{free_port()}" for _ in range(3))
        (folder / "node.properties").write_text(
            f"""process.roles=broker,controller\nnode.id=1\nlog.dirs={folder}/data\ncontroller.quorum.voters=1@{controller}
            listeners=OPEN://{cls.open},LOGIN://{cls.east},CONTROLLER://{controller}\ncontroller.listener.names=CONTROLLER
            listener.security.protocol.map=OPEN:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=OPEN
            sasl.enabled.mechanisms=PLAIN\nlistener.name.login.plain.sasl.jaas.config={LOGIN} user_mirror="secret" user_reader="secret";
            authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS
            offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\nauto.create.topics.enable=false\n"""
        )
        cluster = ["--cluster-id", "4L6g3nShT-eMCtK--X86sw", "--config", "node.properties"]
        command, ready = [TRIBUNAL, "serve", "--node", "1", *cluster], "ready:"
        if os.environ["SERVER"] == "kafka":
            java = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", f"{os.environ['JARS']}/*"]
            subprocess.run([*java, "kafka.tools.StorageTool", "format", *cluster], cwd=folder, capture_output=True, check=True)
            command, ready = [*java, "kafka.Kafka", "node.properties"], "Kafka Server started"
        log = cls.enterClassContext((folder / "log").open("w"))
        cls.addClassCleanup(cls.enterClassContext(subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)).kill)
        cls.is_ready = staticmethod(lambda: ready in (folder / "log").read_text())

    def serve(self):
        """Creates two topics with 100 records, and gives the user the rights that the manual lists."""
        self.wait_for("node", self.is_ready)
        self.a, self.b = f"{self.topic}-a", f"{self.topic}-b"
        with admin(self.open) as super_user:
            super_user.create_topics([NewTopic(name, 1, 1) for name in [self.a, self.b]])
        for name in [self.a, self.b]:
            write(self.open, name, range(100))
        self.addCleanup(self.remove, ResourceType.ANY, None)
        self.add(CLUSTER, "kafka-cluster", "DESCRIBE")
        self.add(TOPIC, self.topic, "READ", "DESCRIBE_CONFIGS", prefixed=True)
        self.add(GROUP, self.group, "READ", prefixed=True)
        self.add(TOPIC, f"{self.alias}.", "CREATE", "READ", "WRITE", "ALTER", "ALTER_CONFIGS", prefixed=True)
        for prefix in ["mm2-", "heartbeats"]:
            self.add(TOPIC, prefix, "CREATE", "READ", "WRITE", "DESCRIBE_CONFIGS", prefixed=True)

    def add(self, kind, name, *operations, prefixed=False, permission=ACLPermissionType.ALLOW, user="mirror"):
        pattern = ResourcePattern(kind, name, ACLResourcePatternType.PREFIXED if prefixed else ACLResourcePatternType.LITERAL)
        with admin(self.open) as super_user:
            before = len(super_user.describe_acls(self.selection(kind, name))[0])
            super_user.create_acls([ACL(f"User:{user}", "*", ACLOperation[operation], permission, pattern) for operation in operations])
            self.wait_for("ACLs", lambda: len(super_user.describe_acls(self.selection(kind, name))[0]) == before + len(operations))

    def deny(self, kind, name, operation="ALL"):
        self.add(kind, name, operation, permission=ACLPermissionType.DENY)

    def selection(self, kind, name):
        return ACLFilter(None, None, ACLOperation.ANY, ACLPermissionType.ANY, ResourcePatternFilter(kind, name, ACLResourcePatternType.ANY))

    def remove(self, kind, name):
        with admin(self.open) as super_user:
            super_user.delete_acls([self.selection(kind, name)])
            self.wait_for("end of the ACLs", lambda: not super_user.describe_acls(self.selection(kind, name))[0])

    def configure(self, back=False, **settings):
        own = {"west.bootstrap.servers": self.east, "topics": f"{self.topic}-.*"} | {f"{prefix}replication.factor": 1 for prefix in OWN_TOPICS}
        super().configure(back, **own | client("mirror") | settings)

    def mirror(self, *topics):
        """Runs the mirror until it has copied these topics."""
        mirror = self.start()
        self.wait_for("copies", lambda: all(len(read(self.open, f"{self.alias}.{topic}")) == 100 for topic in topics))
        return mirror

    def says(self, code, text):
        status = self.status()
        self.assertIn(text, " ".join((status.stdout + status.stderr).split()))
        self.assertEqual(status.returncode, code, status.stdout)

    def test_a_topic_that_matches_a_pattern_and_is_hidden(self):
        self.deny(TOPIC, self.b)
        mirror = self.mirror(self.a)
        self.await_log(f"cannot mirror {self.b}: TOPIC_AUTHORIZATION_FAILED")
        self.stop(mirror)
        self.says(1, f"would lose is unknown. For {self.b}/0, the topic cannot be read because of an ACL; allow Read on it, or add it to topics.exclude")
        self.assertEqual(self.figures("lag"), [0, None])
        self.configure(**{"topics.exclude": self.b})
        self.says(0, KNOWN)
        self.remove(TOPIC, self.b)
        self.configure()
        self.says(0, "would lose 100 records")
        self.stop(self.mirror(self.b))
        self.says(0, KNOWN)

    def test_without_describe_on_the_cluster_only_names_are_known(self):
        self.remove(CLUSTER, "kafka-cluster")
        mirror = self.mirror(self.a, self.b)
        doubt = f"ACLs in {self.alias} may hide topics that match `topics`. To rule that out, this user needs Describe on the cluster"
        self.await_log(doubt)
        self.stop(mirror)
        self.says(1, f"would lose is unknown. {doubt}")
        self.configure(topics=f"{self.topic}-none.*")
        self.says(1, f"would lose is unknown. {doubt}")
        names = f"{self.a}, {self.b}"
        self.configure(topics=names)
        self.says(1, f"{KNOWN}. ACLs in {self.alias} may hide groups that match `groups`")
        self.configure(topics=names, groups=self.group)
        self.says(0, KNOWN)
        self.deny(GROUP, self.group)
        self.says(1, f"The offsets of the group {self.group} are unknown because of an ACL")
        self.deny(TOPIC, self.b)
        self.says(1, f"For {self.b}/0, the topic cannot be read because of an ACL")

    def test_a_topic_that_may_be_described_but_not_read(self):
        self.deny(TOPIC, self.b, "READ")
        self.add(TOPIC, self.b, "DESCRIBE")
        mirror = self.mirror(self.a)
        self.await_log(f"cannot read {self.b}/0 in {self.alias}: TOPIC_AUTHORIZATION_FAILED")
        self.stop(mirror)
        self.says(1, f"would lose is unknown. For {self.b}/0, the topic cannot be read because of an ACL")
        self.remove(TOPIC, self.b)
        self.stop(self.mirror(self.b))
        self.deny(TOPIC, self.b, "READ")
        self.says(1, f"would lose is unknown. For {self.b}/0, the topic cannot be read because of an ACL")

    def test_a_consumer_that_is_another_user(self):
        self.add(TOPIC, self.a, "READ", user="reader")
        self.add(TOPIC, "mm2-", "READ", user="reader", prefixed=True)
        self.start(**{f"{self.alias}.consumer.{name}": value for name, value in client("reader").items()})
        self.await_log(f"cannot read {self.b}/0 in {self.alias}")
        self.wait_for("status", lambda: self.figures("lag") == [0, None])
        self.says(1, f"For {self.b}/0, the topic cannot be read because of an ACL")

    def test_hidden_copies_groups_and_offsets(self):
        commit(self.open, self.group, self.a, 50)
        self.stop(self.mirror(self.a, self.b))
        self.says(0, KNOWN)
        copy, offsets = f"{self.alias}.{self.b}", f"mm2-offsets.{self.alias}.internal"
        for kind, name, operation, text in [
            (TOPIC, copy, "ALL", f"For {self.b}/0, the remote topic cannot be read because of an ACL"),
            (TOPIC, copy, "READ", f"For {self.b}/0, the remote topic cannot be read because of an ACL"),
            (TOPIC, offsets, "ALL", f"TOPIC_AUTHORIZATION_FAILED for {offsets}. Allow Read on that topic"),
            (GROUP, self.group, "ALL", f"The offsets of the group {self.group} are unknown because of an ACL in {self.alias}"),
        ]:
            self.deny(kind, name, operation)
            self.says(1, text)
            self.remove(kind, name)

    def test_a_copy_of_the_cluster_assumes_that_hidden_topics_do_not_exist(self):
        (self.folder / "client.properties").write_text("".join(f"{name}={value}\n" for name, value in client("mirror").items()))

        def assumed(name):
            new = ["new", name, "--bootstrap", self.east, "--client", "client.properties", "--watch", "1s", "--topics", f"{self.topic}-.*"]
            subprocess.run([TRIBUNAL, *new], cwd=self.folder, capture_output=True, timeout=120, check=True)
            return [one for one in tomllib.loads((self.folder / f"{name}.toml").read_text())["assumed"] if "hide" in one or "may not describe" in one]

        self.assertEqual(assumed("whole"), [])
        self.deny(TOPIC, self.b)
        self.assertEqual(assumed("hidden"), [f"no topic {self.b}, which this user may not describe (DESCRIBE on topics)"])
        self.remove(CLUSTER, "kafka-cluster")
        self.assertEqual(assumed("blind"), ["that ACLs hide no topic or group (to check that, this user needs Describe on the cluster)"])
