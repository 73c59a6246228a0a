"""The Rust library, `tribunal connect` and `tribunal mirror` against Apache Kafka with TLS, SASL and ACLs."""

import base64
import json
import os
import shutil
import subprocess
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import topics
from case import CLUSTER, Case, create
from certificates import FOLDER, run
from certificates import PASSWORD as STORE_PASSWORD
from confluent_kafka import Producer
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from secured_kafka import MODULES, PASSWORD, SecuredKafka, properties, quoted

STRINGS = {"key.converter": "StringConverter", "value.converter": "StringConverter"}
PEM = {"ssl.truststore.type": "PEM", "ssl.truststore.location": FOLDER / "ca.crt"}
STORES = Path(__file__).resolve().parent / "files/stores"
TLS = {"security.protocol": "SSL", **PEM}


def setUpModule():
    global KAFKA
    run(f"keytool -importcert -noprompt -file ca.crt -keystore trust.p12 -storetype PKCS12 -storepass {STORE_PASSWORD}")
    shutil.copyfile(Path(shutil.which("keytool")).resolve().parents[1] / "lib/security/cacerts", FOLDER / "cacerts")
    run("keytool -importcert -noprompt -file ca.crt -keystore cacerts -storepass changeit")
    KAFKA = SecuredKafka()
    unittest.addModuleCleanup(KAFKA.stop)
    for mechanism in [ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512]:
        change = UserScramCredentialUpsertion("app", ScramCredentialInfo(mechanism, 4096), PASSWORD.encode())
        KAFKA.admin.alter_user_scram_credentials([change])["app"].result(30)


def unsigned(seconds):
    """Kafka's default validator takes a token without a signature."""
    parts = [{"alg": "none"}, {"sub": "app", "iat": int(time.time()) - 60, "exp": int(time.time()) + seconds}]
    return "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)


class TokenEndpoint(ThreadingHTTPServer):
    """Gives tokens for one second to the client `app`, unless it is down. `statuses` has the status of each response."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            form = self.rfile.read(int(self.headers["Content-Length"]))
            is_app = self.headers["Authorization"] == "Basic " + base64.b64encode(b"app:hunter2").decode()
            status = 503 if self.server.is_down else 200 if is_app and form == b"grant_type=client_credentials" else 401
            self.send_response(status)
            self.end_headers()
            body = {"access_token": unsigned(30), "expires_in": 1} if status == 200 else {"error": "invalid_client"}
            self.wfile.write(json.dumps(body).encode())
            self.server.statuses.append(status)

        def log_message(self, *_):
            pass

    def __init__(self, case):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.statuses, self.is_down = [], False
        threading.Thread(target=self.serve_forever, daemon=True).start()
        case.addCleanup(self.server_close)
        case.addCleanup(self.shutdown)

    def settings(self, secret="hunter2"):
        return {
            **PEM,
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.token.endpoint.url": f"http://127.0.0.1:{self.server_port}/token",
            "sasl.jaas.config": f'{MODULES}.oauthbearer.OAuthBearerLoginModule required clientId="app" clientSecret="{secret}";',
        }


def provided(settings, name):
    """The same settings, but with the JAAS line from a config provider."""
    (FOLDER / f"{name}.jaas").write_text(settings["sasl.jaas.config"] + "\n")
    provider = {"config.providers": "dir", "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider"}
    return settings | provider | {"sasl.jaas.config": f"${{dir:{FOLDER}:{name}.jaas}}"}


def token(name, seconds=600):
    (FOLDER / "next.jwt").write_text(unsigned(seconds) + "\n")
    (FOLDER / "next.jwt").rename(FOLDER / name)
    login = {"security.protocol": "SASL_SSL", "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": f"file://{FOLDER / name}"}
    return {**login, **PEM, "sasl.login.callback.handler.class": f"{MODULES}.oauthbearer.OAuthBearerLoginCallbackHandler"}


def java(mechanism, user="app", password=PASSWORD, protocol="SASL_SSL"):
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    jaas = f"{MODULES}.{module} required username={quoted(user)} password={quoted(password)};"
    return {"security.protocol": protocol, "sasl.mechanism": mechanism, "sasl.jaas.config": jaas, **PEM}


def mechanisms():
    """For each name, a listener and the settings that get in."""
    librdkafka = {"security.protocol": "sasl_ssl", "sasl.mechanisms": "SCRAM-SHA-256", "sasl.username": "app", "sasl.password": PASSWORD}
    store = {"ssl.truststore.type": "PKCS12", "ssl.truststore.location": FOLDER / "trust.p12", "ssl.truststore.password": STORE_PASSWORD}
    return {
        "plain": ("BOTH", java("PLAIN")),
        "unencrypted": ("LOGIN", java("SCRAM-SHA-256", protocol="SASL_PLAINTEXT")),
        "scram256": ("BOTH", {**librdkafka, "ssl.ca.location": FOLDER / "ca.crt"}),
        "scram512": ("BOTH", provided({**java("SCRAM-SHA-512"), **store}, "scram")),
        "token": ("BOTH", token("good.jwt")),
        "mutual": ("MUTUAL", {**TLS, "ssl.keystore.location": FOLDER / "app.p12", "ssl.keystore.password": STORE_PASSWORD}),
    }


def allow(kind, name, operation):
    binding = AclBinding(kind, name, ResourcePatternType.LITERAL, "User:guest", "*", operation, AclPermissionType.ALLOW)
    KAFKA.admin.create_acls([binding])[binding].result(30)


def write(bootstrap, topic, *values):
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0})
    for value in values:
        producer.produce(topic, value)
    assert producer.flush(30) == 0


def values(bootstrap, topic):
    return [record.value().decode() for record in topics.read(bootstrap, topic)]


class Library(Case):
    def setUp(self):
        super().setUp()
        KAFKA.create(self.name)

    def example(self, listener, settings):
        """What the example prints. It has ended by itself, well before any timeout of a client."""
        file = self.folder / "client.properties"
        file.write_text(properties({"acks": "all", **settings}))
        command = [f"{os.environ['EXAMPLES']}/secured", KAFKA.address(listener), file, self.name]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=25, check=False)
        self.assertNotIn("hunter", done.stdout)
        return done.stdout

    def test_each_mechanism_writes_reads_and_commits(self):
        inline = {"ssl.keystore.key": (FOLDER / "app.key").read_text(), "ssl.keystore.certificate.chain": (FOLDER / "app.crt").read_text()}
        files = {"ssl.key.location": FOLDER / "encrypted.key", "ssl.key.password": STORE_PASSWORD, "ssl.certificate.location": FOLDER / "app.crt"}
        more = {
            "inline": ("MUTUAL", {**TLS, **{name: value.replace("\n", " ") for name, value in inline.items()}}),
            "files": ("MUTUAL", {**TLS, **files}),
            "common name and TLS 1.2": ("LOCALHOST", TLS),
            "Java's cacerts": ("LOCALHOST", {"security.protocol": "SSL", "ssl.truststore.location": FOLDER / "cacerts"}),
            "3DES": ("MUTUAL", {**TLS, **files, "ssl.key.location": FOLDER / "3des.key"}),
            "version 1": ("OLD", {**TLS, "ssl.truststore.location": STORES / "trust.jks", "ssl.endpoint.identification.algorithm": ""}),
            "client credentials from a provider": ("BOTH", provided(TokenEndpoint(self).settings(), "token")),
            "any host name": ("ELSEWHERE", {**TLS, "ssl.endpoint.identification.algorithm": ""}),
        }
        for name, way in (mechanisms() | more).items():
            with self.subTest(name):
                self.assertEqual(self.example(*way), "read 1\n")

    def test_a_refusal_has_its_cause(self):
        stranger = {**TLS, "ssl.keystore.location": FOLDER / "stranger.pem"}
        for listener, settings, cause in [
            ("ELSEWHERE", TLS, "not for the host name 127.0.0.1, but for kafka.example"),
            ("STRANGER", TLS, "unknown CA"),
            ("MUTUAL", {"security.protocol": "SSL"}, "unknown CA"),
            ("EXPIRED", TLS, "its certificate has expired"),
            ("MUTUAL", TLS, "requires a client certificate"),
            ("MUTUAL", stranger, "trusts the client's certificate"),
            ("BOTH", java("PLAIN", password="hunter3"), "refused the login (Authentication failed: Invalid username or password)"),
            ("BOTH", java("SCRAM-SHA-512", password="hunter3"), "Check the user name and the password"),
            ("BOTH", java("SCRAM-SHA-256", user="nobody"), "Check the user name and the password"),
            ("BOTH", token("old.jwt", -40), "old.jwt is valid and has not expired"),
            ("LOGIN", java("SCRAM-SHA-512", protocol="SASL_PLAINTEXT"), "Set sasl.mechanism to one of"),
            ("OPEN", java("PLAIN", protocol="SASL_PLAINTEXT"), "has no SASL. Set security.protocol=PLAINTEXT"),
            ("LOGIN", java("PLAIN"), "has no TLS. Set security.protocol=SASL_PLAINTEXT"),
            ("BOTH", java("PLAIN", protocol="SASL_PLAINTEXT"), "requires TLS. Set security.protocol=SASL_SSL"),
            ("BOTH", TLS, "requires a login with"),
            ("BOTH", TokenEndpoint(self).settings("hunter3"), "401 Unauthorized (invalid_client). Check the client id"),
            ("BOTH", java("PLAIN", password="${hunter:3}"), "a placeholder without a config provider"),
            ("OLD", TLS, "unknown CA"),
            ("BOTH", {**TLS, "ssl.truststore.location": FOLDER / "trust.p12"}, "set `ssl.truststore.password`"),
            ("MUTUAL", {**TLS, "ssl.keystore.location": FOLDER / "app.p12", "ssl.keystore.password": "hunter3"}, "does not open it"),
        ]:
            with self.subTest(cause):
                self.assertIn(cause, self.example(listener, settings))
        self.assertEqual(values(KAFKA.address("OPEN"), self.name), [])

    def test_a_missing_right_is_an_error(self):
        guest = "BOTH", java("PLAIN", user="guest")
        self.assertIn("AUTHORIZATION_FAILED", self.example(*guest))
        allow(ResourceType.TOPIC, self.name, AclOperation.WRITE)
        self.wait_for("the group's refusal", lambda: "GROUP_AUTHORIZATION_FAILED" in self.example(*guest))
        allow(ResourceType.GROUP, self.name, AclOperation.READ)
        self.wait_for("the topic's refusal", lambda: "TOPIC_AUTHORIZATION_FAILED" in self.example(*guest))
        allow(ResourceType.TOPIC, self.name, AclOperation.READ)
        self.wait_for("success", lambda: self.example(*guest).startswith("read "))


class Programs(Case):
    def connect(self, listener, settings, *connectors):
        self.settings = {**STRINGS, "bootstrap.servers": KAFKA.address(listener), "offset.flush.interval.ms": 200}
        self.settings |= dict(line.split("=", 1) for line in properties(settings).splitlines())
        return self.start(*connectors)

    def mirror(self, name, listener, settings, *arguments):
        """Mirrors the topic `name` from Kafka to the served cluster, and back."""
        own = ["", "offset-syncs.topic.", "checkpoints.topic.", "heartbeats.topic.", "offset.storage."]
        file, self.log = self.folder / f"{name}.properties", self.folder / f"{name}.log"
        secured, served = f"secured-{name}", f"served-{name}"
        general = {
            "clusters": f"{secured}, {served}",
            f"{secured}.bootstrap.servers": KAFKA.address(listener),
            f"{served}.bootstrap.servers": CLUSTER["bootstrap.servers"],
            "enabled": "true",
            "topics": name,
            "offset.storage.partitions": 1,
            "heartbeats.replication.enabled": "false",
            **{f"{prefix}replication.factor": 1 for prefix in own},
        }
        of_cluster = {key if key.startswith("config.") else f"{secured}.{key}": value for key, value in settings.items()}
        file.write_text(properties(general | of_cluster))
        with self.log.open("w") as log:
            process = subprocess.Popen([os.environ["TRIBUNAL"], "mirror", file, "--log-level", "debug", *arguments], stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, self.log

    def test_mirrors_go_through_new_logins_with_each_mechanism(self):
        kafka, served, ways = KAFKA.address("OPEN"), CLUSTER["bootstrap.servers"], mechanisms()
        for name in ways:
            KAFKA.create(name)
            create(name)
        before = KAFKA.count("Successfully re-authenticated")
        mirrors = {name: self.mirror(name, *way) for name, way in ways.items()}
        for value in ["first", "second"]:
            for name in ways:
                write(kafka, name, value)
                write(served, name, value)
            for name, (_, self.log) in mirrors.items():
                for cluster, topic in [(served, f"secured-{name}.{name}"), (kafka, f"served-{name}.{name}")]:
                    self.wait_for(topic, lambda cluster=cluster, topic=topic, value=value: value in values(cluster, topic))
            # Every session ends in between.
            time.sleep(2.5 if value == "first" else 0)
        for name, (process, self.log) in mirrors.items():
            self.stop(process)
            self.assertEqual(values(served, f"secured-{name}.{name}"), ["first", "second"])
        self.assertGreater(KAFKA.count("Successfully re-authenticated") - before, 2 * len(ways))

    def test_a_worker_keeps_its_connections_and_reads_a_renewed_token(self):
        source, copy = self.folder / "in.txt", self.folder / "out.txt"
        source.write_text("")
        copy.write_text("")
        KAFKA.create(self.name)
        connectors = [
            {"connector.class": "FileStreamSource", "file": str(source), "topic": self.name},
            {"connector.class": "FileStreamSink", "file": str(copy), "topics": self.name},
        ]
        worker = self.connect("BOTH", token("renewed.jwt"), *connectors)

        def flows(count):
            with source.open("a") as file:
                file.write(("x" * 100_000 + "\n") * count)
            self.wait_for("the copy", lambda: copy.stat().st_size >= source.stat().st_size)

        flows(1)
        logins = KAFKA.count("Successfully re-authenticated")
        while KAFKA.count("Successfully re-authenticated") < logins + 6:
            flows(50)
        self.assertEqual(copy.stat().st_size, source.stat().st_size)
        token("renewed.jwt", -40)
        self.exits(worker, "refused the login", "renewed.jwt", code=2)

    def test_a_worker_outlasts_an_outage_of_the_token_endpoint(self):
        source, endpoint = self.folder / "in.txt", TokenEndpoint(self)
        source.write_text("")
        KAFKA.create(self.name)
        settings = provided(endpoint.settings(), "token") | {"sasl.login.retry.backoff.max.ms": 0}
        worker = self.connect("BOTH", settings, {"connector.class": "FileStreamSource", "file": str(source), "topic": self.name})
        written = []

        def writes_until(condition):
            written.append(str(len(written)))
            with source.open("a") as file:
                file.write(written[-1] + "\n")
            return condition()

        self.wait_for("the first record", lambda: writes_until(lambda: values(KAFKA.address("OPEN"), self.name)))
        endpoint.is_down = True
        self.wait_for("logins without a token", lambda: writes_until(lambda: endpoint.statuses.count(503) > 2))
        endpoint.is_down = False
        self.wait_for("all records", lambda: values(KAFKA.address("OPEN"), self.name) == written)
        self.stop(worker)

    def test_a_refusal_ends_a_mirror_and_its_status(self):
        for arguments in [[], ["--status"]]:
            process, _ = self.mirror("refused", "BOTH", java("SCRAM-SHA-256", password="hunter3"), *arguments)
            self.exits(process, "refused the login", KAFKA.address("BOTH"))
        self.exits(self.mirror("expired", "EXPIRED", TLS)[0], "its certificate has expired")
        self.exits(self.mirror("denied", "BOTH", java("PLAIN", user="guest"))[0], "AUTHORIZATION_FAILED")

    def test_a_missing_right_ends_a_worker(self):
        KAFKA.create(self.name)
        (self.folder / "in.txt").write_text("a\n")
        source = {"name": self.name, "connector.class": "FileStreamSource", "file": "in.txt", "topic": self.name}
        sink = {"name": self.name, "connector.class": "FileStreamSink", "file": "out.txt", "topics": self.name}
        guest = "BOTH", java("PLAIN", user="guest")
        allow(ResourceType.GROUP, f"connect-{self.name}", AclOperation.READ)
        for _ in range(2):
            for connector in [source, sink]:
                self.exits(self.connect(*guest, connector), "TOPIC_AUTHORIZATION_FAILED")
            allow(ResourceType.TOPIC, self.name, AclOperation.DESCRIBE)
        own = {f"producer.override.{name}": str(value) for name, value in java("SCRAM-SHA-256").items()}
        worker = self.connect(*guest, source | own)
        self.wait_for("the record", lambda: values(KAFKA.address("OPEN"), self.name) == ["a"])
        self.stop(worker)
