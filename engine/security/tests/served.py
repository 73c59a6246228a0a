"""`tribunal serve` with TLS, SASL and ACLs, as librdkafka and plain sockets see it."""

import base64
import json
import os
import socket
import ssl
import struct
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from certificates import FOLDER, run
from certificates import PASSWORD as STORE_PASSWORD
from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from postgres import wait_for
from secured_kafka import MODULES, properties

QUICK = {"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0, "broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 300}
ALL_ACLS = AclBindingFilter(ResourceType.ANY, None, ResourcePatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY)
DENIED = KafkaError.TOPIC_AUTHORIZATION_FAILED


def acl(name, user, operation, permission=AclPermissionType.ALLOW, kind=ResourceType.TOPIC):
    return AclBinding(kind, name, ResourcePatternType.LITERAL, f"User:{user}", "*", operation, permission)


def wait(futures):
    return [future.result(30) for future in futures.values()]


def write(settings, topic, value="a book"):
    """The error's code, or None."""
    errors = []
    producer = Producer({**settings, "log_level": 0, "message.timeout.ms": 20000, "error_cb": errors.append})
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    while not errors:
        producer.poll(0.02)
    producer.purge()
    return errors[0] and errors[0].code()


def reader(settings, topic):
    consumer = Consumer({**settings, "group.id": "unused", "enable.auto.commit": False, "log_level": 0, "fetch.wait.max.ms": 100})
    consumer.assign([TopicPartition(topic, 0, 0)])
    return consumer


def encoded(part):
    return base64.urlsafe_b64encode(part if isinstance(part, bytes) else json.dumps(part).encode()).decode().rstrip("=")


def token(user, seconds=600, key="ca.key", issuer="shop"):
    claims = {"sub": user, "exp": int(time.time()) + seconds, "aud": "kafka", "iss": issuer}
    signed = f"{encoded({'alg': 'RS256', 'kid': 'k'})}.{encoded(claims)}"
    signature = subprocess.run(["openssl", "dgst", "-sha256", "-sign", FOLDER / key], input=signed.encode(), capture_output=True, check=True)
    return f"{signed}.{encoded(signature.stdout)}"


def key_set():
    modulus = subprocess.run(["openssl", "rsa", "-noout", "-modulus", "-in", FOLDER / "ca.key"], capture_output=True, text=True, check=True)
    key = {"kty": "RSA", "kid": "k", "e": "AQAB", "n": encoded(bytes.fromhex(modulus.stdout.strip().removeprefix("Modulus=")))}
    (FOLDER / "keys.json").write_text(json.dumps({"keys": [key]}))
    return f"file://{FOLDER / 'keys.json'}"


class Served(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.folder / "log"

    def start(self, *options):
        with self.log.open("a") as log:
            process = subprocess.Popen([os.environ["TRIBUNAL"], "serve", "--log-level=trace", *options], stdout=subprocess.PIPE, stderr=log, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def ready(self, process):
        self.assertIn("ready: ", process.stdout.readline(), self.log.read_text()[-2000:])

    def assert_hidden(self, *secrets):
        """Neither the log nor a data directory has them."""
        for file in [self.log, *self.folder.glob("data*/**/*")]:
            if file.is_file() and "secure" not in file.parts:
                self.assertEqual([secret for secret in secrets if secret.encode() in file.read_bytes()], [], file)


class Secure(Served):
    def serve(self, *options):
        settings = [f"--config={name}={value}" for name, value in QUICK.items()]
        process = self.start("--secure", "--port=0", f"--data={self.folder / 'data'}", *settings, *options)
        self.ready(process)
        self.secure = Path(process.stdout.readline().removeprefix("secure: ").strip())
        self.app, admin = (dict(line.split("=", 1) for line in (self.secure / f"{user}.conf").read_text().splitlines()) for user in ["app", "admin"])
        self.admin = AdminClient({**admin, "log_level": 0})
        return process

    def test_credentials_and_acls_survive_a_kill_and_a_snapshot(self):
        snapshots = ["--config=metadata.log.max.record.bytes.between.snapshots=1000", "--config=metadata.max.retention.bytes=0"]
        process = self.serve(*snapshots)
        wait(self.admin.create_topics([NewTopic("orders", 1, 3), NewTopic("salaries", 1, 3)]))
        change = UserScramCredentialUpsertion("ann", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 8192), b"planted-password")
        wait(self.admin.alter_user_scram_credentials([change]))
        wait(self.admin.create_acls([acl("orders", "ann", AclOperation.WRITE)]))
        wait(self.admin.delete_acls([AclBindingFilter(ResourceType.TOPIC, "*", ResourcePatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY)]))
        acls = sorted(self.admin.describe_acls(ALL_ACLS).result(30))
        for from_snapshot in [False, True]:
            if from_snapshot:
                known = set(self.folder.glob("data/broker-*/__cluster_metadata-0/*.checkpoint"))
                for number in range(5):
                    wait(self.admin.create_topics([NewTopic(f"filler-{number}", 20, 1)]))
                wait_for("snapshots", lambda known=known: len({file.parent for file in set(self.folder.glob("data/broker-*/*/*.checkpoint")) - known}) == 3, 30)
            process.kill()
            process.wait()
            process = self.serve(*snapshots)
            ann = {**self.app, "sasl.username": "ann", "sasl.password": "planted-password"}
            self.assertEqual([write(ann, "orders"), write(ann, "salaries"), write(self.app, "orders")], [None, DENIED, DENIED])
            self.assertEqual(write({**ann, "sasl.password": "planted-mistake"}, "orders"), KafkaError._AUTHENTICATION)
            self.assertEqual(sorted(self.admin.describe_acls(ALL_ACLS).result(30)), acls)
        self.assertEqual({file.stat().st_mode & 0o077 for file in [self.secure, *self.secure.iterdir()]}, {0})
        self.assert_hidden("planted-", self.app["sasl.password"], (self.secure / "server.pem").read_text().splitlines()[2])
        process.kill()
        process.wait()
        self.assertEqual(self.start("--port=0", f"--data={self.folder / 'data'}").wait(30), 2)
        self.assertIn("was started with --secure", self.log.read_text())
        self.assertEqual(self.start("--port=0", f"--data={self.folder / 'data'}", f"--secure={self.folder / 'new'}").wait(30), 2)
        users = self.secure / "users.properties"
        users.write_text(users.read_text().replace("admin.password=", "admin.password=x"))
        self.assertEqual(self.start("--port=0", f"--data={self.folder / 'data'}", "--secure").wait(30), 2)
        self.assertEqual(self.log.read_text().count("was secured with other users"), 2)

    def test_the_status_of_a_mirror_is_unknown_for_a_topic_that_an_acl_hides(self):
        self.serve("--brokers=1")
        wait(self.admin.create_topics([NewTopic("orders", 1, 1)]))
        wait(self.admin.create_acls([acl("orders", "app", AclOperation.ALL, AclPermissionType.DENY)]))
        flow = {"clusters": "east,west", "east->west.enabled": "true", "east->west.topics": "ord.*", "west.bootstrap.servers": os.environ["BOOTSTRAP"]}
        (self.folder / "mirror").write_text(properties({**flow, **{f"east.{name}": value for name, value in self.app.items()}}))
        status = subprocess.run([os.environ["TRIBUNAL"], "mirror", self.folder / "mirror", "--status"], capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(status.returncode, 1, status)
        self.assertIn("orders", status.stdout)
        self.assertIn("cannot be read", status.stdout)

    def test_a_revoked_right_ends_reading_and_the_controller_decides_with_the_clients_principal(self):
        self.serve("--brokers=1")
        app = AdminClient({**self.app, "log_level": 0})
        wait(app.create_topics([NewTopic("orders", 1, 1)]))
        with self.assertRaisesRegex(KafkaException, "CLUSTER_AUTHORIZATION_FAILED"):
            wait(app.create_acls([acl("kafka-cluster", "app", AclOperation.ALL, kind=ResourceType.BROKER)]))
        large = os.urandom(900_000)
        self.assertIsNone(write(self.app, "orders", large))
        consumer = reader(self.app, "orders")
        self.assertEqual(consumer.poll(30).value(), large)
        wait(self.admin.create_acls([acl("orders", "app", AclOperation.READ, AclPermissionType.DENY)]))
        self.assertEqual(consumer.poll(30).error().code(), DENIED)
        self.assertIsNone(write(self.app, "orders"))
        self.assertEqual([record for record in consumer.consume(10, 1) if not record.error()], [])
        consumer.close()
        self.assertIn("User:app from 127.0.0.1 is denied Alter on Cluster", self.log.read_text())
        self.assertIn("User:app from 127.0.0.1 is denied Read on Topic orders", self.log.read_text())

    def test_before_a_login_a_connection_is_limited_in_size_and_time(self):
        self.serve("--brokers=1")
        host, port = self.app["bootstrap.servers"].split(":")
        context = ssl.create_default_context(cafile=self.secure / "ca.crt")
        began = time.monotonic()
        plain, *encrypted = (self.enterContext(socket.create_connection((host, int(port)), 30)) for _ in range(4))
        large, early, silent = (self.enterContext(context.wrap_socket(one, server_hostname=host)) for one in encrypted)
        large.sendall(struct.pack(">i", (512 << 10) + 1))
        early.sendall(struct.pack(">ihhihi", 14, 3, 0, 1, -1, 0))
        self.assertEqual([large.recv(1), early.recv(1)], [b"", b""])
        self.assertLess(time.monotonic() - began, 9)
        self.assertEqual([plain.recv(1), silent.recv(1)], [b"", b""])


class Nodes(Served):
    """Three processes. Brokers log in to each other with SCRAM, and show the controller a certificate."""

    def test_each_listener_has_its_own_protocol(self):
        sockets = [[socket.create_server(("127.0.0.1", 0)) for _ in range(4)] for _ in range(3)]
        ports = [[f"127.0.0.1:{one.getsockname()[1]}" for one in node] for node in sockets]
        for node in sockets:
            for one in node:
                one.close()
        run(f"openssl pkcs12 -export -in server.crt -inkey server.key -passout pass:{STORE_PASSWORD} -out server.p12")
        (self.folder / "secrets").write_text(f"store={STORE_PASSWORD}\n")
        common = {
            **QUICK,
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "INTERNAL",
            "listener.security.protocol.map": "CONTROLLER:SSL,INTERNAL:SASL_SSL,CLIENTS:SASL_SSL,MUTUAL:SSL",
            "config.providers": "file",
            "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
            "ssl.keystore.location": FOLDER / "server.p12",
            "ssl.keystore.password": f"${{file:{self.folder / 'secrets'}:store}}",
            "ssl.truststore.location": FOLDER / "ca.crt",
            "ssl.client.auth": "required",
            "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.name.internal.scram-sha-512.sasl.jaas.config": f'{MODULES}.scram.ScramLoginModule required username="node" password="planted-1";',
            "listener.name.clients.sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
            "listener.name.CLIENTS.plain.sasl.jaas.config": f'{MODULES}.plain.PlainLoginModule required user_ann="planted-2";',
            "sasl.oauthbearer.jwks.endpoint.url": key_set(),
            "sasl.oauthbearer.expected.audience": "kafka",
            "sasl.oauthbearer.expected.issuer": "shop",
            "connections.max.reauth.ms": 2000,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:server;User:node;User:app",
        }
        processes = []
        for node, (controller, internal, clients, mutual) in enumerate(ports, 1):
            own = {"process.roles": "broker", "controller.quorum.bootstrap.servers": ports[0][0]}
            listeners = f"CLIENTS://{clients},MUTUAL://{mutual},INTERNAL://{internal}"
            if node == 1:
                own["process.roles"] = "broker,controller"
                listeners += f",CONTROLLER://{controller}"
            (self.folder / f"{node}.properties").write_text(properties({**common, **own, "listeners": listeners, "log.dirs": self.folder / f"data{node}"}))
            processes.append(self.start(f"--node={node}", f"--config={self.folder / f'{node}.properties'}"))
        for process in processes:
            self.ready(process)

        trust = {"ssl.ca.location": str(FOLDER / "ca.crt")}
        mutual = {**trust, "bootstrap.servers": ports[1][3], "security.protocol": "SSL"}
        admin = AdminClient({**mutual, "ssl.key.location": str(FOLDER / "app.pem"), "ssl.certificate.location": str(FOLDER / "app.pem")})
        wait(admin.create_acls([acl("orders", "ann", AclOperation.WRITE), acl("*", "ann", AclOperation.READ, kind=ResourceType.GROUP)]))
        wait(admin.create_acls([acl("orders", "ann", AclOperation.READ)]))
        wait(admin.create_topics([NewTopic("orders", 1, 3, config={"min.insync.replicas": "3"}), NewTopic("salaries", 1, 1)]))
        stranger = {**mutual, "ssl.key.location": str(FOLDER / "stranger.pem"), "ssl.certificate.location": str(FOLDER / "stranger.pem")}
        self.assertNotIn(None, [write(mutual, "orders"), write(stranger, "orders")])

        login = {**trust, "bootstrap.servers": ports[2][2], "security.protocol": "SASL_SSL"}
        ann = {**login, "sasl.mechanism": "PLAIN", "sasl.username": "ann", "sasl.password": "planted-2"}
        self.assertEqual([write(ann, "orders"), write(ann, "salaries")], [None, DENIED])
        self.assertEqual(write({**ann, "sasl.username": "planted-3"}, "orders"), KafkaError._AUTHENTICATION)
        tokens = [token("ann"), token("bob"), token("ann", -60), token("ann", key="other.key"), token("app", issuer="other")]
        bearers = [{**login, "sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _, text=text: (text, time.time() + 600)} for text in tokens]
        self.assertEqual([write(bearer, "orders") for bearer in bearers], [None, DENIED, *[KafkaError._AUTHENTICATION] * 3])

        # Sessions have ended by now, those of the followers too.
        consumer = reader(ann, "orders")
        self.assertEqual(len(consumer.consume(2, 30)), 2)
        time.sleep(2.5)
        self.assertIsNone(write(ann, "orders", "later"))
        self.assertEqual(consumer.poll(30).value(), b"later")
        consumer.close()

        described = wait(admin.describe_configs([ConfigResource("broker", "2")]))[0]
        self.assertEqual([name for name, entry in described.items() if "planted" in str(entry.value) or STORE_PASSWORD in str(entry.value)], [])
        change = ConfigEntry("listener.name.clients.plain.sasl.jaas.config", "planted-4", incremental_operation=AlterConfigOpType.SET)
        with self.assertRaisesRegex(KafkaException, "cannot be changed"):
            wait(admin.incremental_alter_configs([ConfigResource("broker", "2", incremental_configs=[change])]))
        self.assertNotIn("session has ended", self.log.read_text())
        self.assert_hidden("planted-", STORE_PASSWORD, (FOLDER / "server.key").read_text().splitlines()[2], *(text.split(".")[2] for text in tokens))
