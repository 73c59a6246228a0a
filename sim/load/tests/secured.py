"""Apache Kafka over SASL_SSL, as a user who has rights only on one prefix."""

import base64
import gzip
import re

from certificates import FOLDER
from cluster import Observer
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    ResourcePatternType,
    ResourceType,
)
from harness import USAGE, Bench
from secured_kafka import MODULES, PASSWORD, SecuredKafka, properties, quoted

SHORT = ["--rate", "200/s", "--duration", "3s"]


class Secured(Bench):
    @classmethod
    def setUpClass(cls):
        cls.kafka = SecuredKafka()
        cls.addClassCleanup(cls.kafka.stop)

    def connect(self):
        return Observer(self.kafka.address("OPEN"))

    def access(self):
        return ["--bootstrap", self.kafka.address("BOTH"), "--client", FOLDER / "client.properties"]

    def log_in(self, password, *kinds):
        settings = {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": f'{MODULES}.plain.PlainLoginModule required username="guest" password={quoted(password)};',
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": FOLDER / "ca.crt",
        }
        (FOLDER / "client.properties").write_text(properties(settings))
        for kind in kinds:
            right = AclBinding(kind, f"{self.prefix}-", ResourcePatternType.PREFIXED, "User:guest", "*", AclOperation.ALL, AclPermissionType.ALLOW)
            self.cluster.ask("create_acls", [right])

    def assert_no_secret(self):
        for file in filter(lambda path: path.is_file(), self.folder.rglob("*")):
            packed = re.findall(rb"H4sI[A-Za-z0-9+/=]{100,}", file.read_bytes()) if file.suffix == ".html" else []
            for content in [file.read_bytes(), *(gzip.decompress(base64.b64decode(one)) for one in packed)]:
                self.assertFalse(b"hunter" in content, file)

    def test_acls_on_the_prefix_are_enough(self):
        self.log_in(PASSWORD, ResourceType.TOPIC, ResourceType.GROUP)
        self.assert_held(self.measured(self.start(*SHORT)))
        self.assert_nothing_left()
        self.assert_no_secret()

    def test_clean(self):
        self.log_in(PASSWORD, ResourceType.TOPIC, ResourceType.GROUP)
        self.assert_held(self.measured(self.start(self.scenario(replication=1, least=1), *SHORT, "--keep")))
        self.assertEqual(len(self.own(self.cluster.names())), 2)
        self.assert_no_secret()
        self.clean()
        self.assert_nothing_left()
        self.assert_no_secret()

    def refused(self, text):
        self.ends(self.start(*SHORT), USAGE, seconds=60)
        self.assertRegex(self.output(), text)
        self.assert_nothing_left()
        self.assert_no_secret()

    def test_without_acls(self):
        self.log_in(PASSWORD)
        self.refused("may not create topics .* ACL")

    def test_without_an_acl_for_groups(self):
        self.log_in(PASSWORD, ResourceType.TOPIC)
        self.refused("group .* ACL")

    def test_a_wrong_password(self):
        self.log_in("hunter3")
        self.refused("(?i)authentication|password")
