"""One Apache Kafka node with a listener for each kind of security, and ACLs. Its sessions last two seconds."""

import os
import socket
import subprocess

from certificates import FOLDER, run
from confluent_kafka.admin import AdminClient, NewTopic
from postgres import wait_for

PASSWORD = 'hunter2 "ü\\=,'
LISTENERS = {
    "OPEN": "PLAINTEXT",
    "CONTROLLER": "PLAINTEXT",
    "LOGIN": "SASL_PLAINTEXT",
    "BOTH": "SASL_SSL",
    "MUTUAL": "SSL",
    "EXPIRED": "SSL",
    "ELSEWHERE": "SSL",
    "STRANGER": "SSL",
    "LOCALHOST": "SSL",
    "OLD": "SSL",
}
MODULES = "org.apache.kafka.common.security"


def quoted(text):
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def properties(settings):
    return "".join(f"{name}={str(value).encode('unicode_escape').decode().replace('\\x', '\\u00')}\n" for name, value in settings.items())


class SecuredKafka:
    def __init__(self):
        sockets = {name: socket.create_server(("127.0.0.1", 0)) for name in LISTENERS}
        self.ports = {name: one.getsockname()[1] for name, one in sockets.items()}
        for one in sockets.values():
            one.close()
        settings = {
            "process.roles": "broker,controller",
            "node.id": 1,
            "log.dirs": FOLDER / "kafka",
            "controller.quorum.voters": f"1@{self.address('CONTROLLER')}",
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "OPEN",
            "listeners": ",".join(f"{name}://{self.address(name)}" for name in LISTENERS),
            "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in LISTENERS.items()),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:app;User:CN=app",
            "auto.create.topics.enable": "false",
            "group.initial.rebalance.delay.ms": 0,
            "offsets.topic.num.partitions": 1,
            "offsets.topic.replication.factor": 1,
            "connections.max.reauth.ms": 2000,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": FOLDER / "server.pem",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": FOLDER / "ca.crt",
            "listener.name.mutual.ssl.client.auth": "required",
            "listener.name.localhost.ssl.enabled.protocols": "TLSv1.2",
            "listener.name.login.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
            "listener.name.both.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            "listener.name.both.oauthbearer.sasl.jaas.config": f"{MODULES}.oauthbearer.OAuthBearerLoginModule required;",
        }
        for name in ["expired", "elsewhere", "stranger", "localhost", "old"]:
            settings[f"listener.name.{name}.ssl.keystore.location"] = FOLDER / f"{name}.pem"
        for name in ["login", "both"]:
            users = f"user_app={quoted(PASSWORD)} user_guest={quoted(PASSWORD)}"
            settings[f"listener.name.{name}.plain.sasl.jaas.config"] = f"{MODULES}.plain.PlainLoginModule required {users};"
            for bits in [256, 512]:
                settings[f"listener.name.{name}.scram-sha-{bits}.sasl.jaas.config"] = f"{MODULES}.scram.ScramLoginModule required;"
        (FOLDER / "kafka.properties").write_text(properties(settings))
        java = f"java -Xmx512m -XX:TieredStopAtLevel=1 -cp {os.environ['JARS']}/*"
        run(f"{java} kafka.tools.StorageTool format --cluster-id 4L6g3nShT-eMCtK--X86sw --config kafka.properties")
        self.log = FOLDER / "kafka.log"
        verbose = [f"-Dorg.slf4j.simpleLogger.log.{name}=debug" for name in ["org.apache.kafka.common.network.Selector", "kafka.network.Processor"]]
        with self.log.open("w") as log:
            self.process = subprocess.Popen([*java.split(), *verbose, "kafka.Kafka", "kafka.properties"], cwd=FOLDER, stdout=log, stderr=log)
        wait_for("Kafka", lambda: "Kafka Server started" in self.log.read_text() or self.process.poll() is not None, 180)
        assert self.process.poll() is None, self.log.read_text()[-3000:]
        self.admin = AdminClient({"bootstrap.servers": self.address("OPEN"), "log_level": 0})

    def address(self, listener):
        return f"{'localhost' if listener == 'LOCALHOST' else '127.0.0.1'}:{self.ports[listener]}"

    def create(self, topic):
        self.admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(30)

    def count(self, text):
        return self.log.read_text().count(text)

    def stop(self):
        self.process.kill()
        self.process.wait()
