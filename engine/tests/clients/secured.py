"""Six clients write, read and commit over SASL_SSL, with the files of `serve --secure`: secured.py TRIBUNAL JARS GO_PROGRAM KCAT."""

import subprocess
import sys
from pathlib import Path

import confluent_kafka
import kafka
from confluent_kafka.admin import AdminClient, NewTopic

tribunal, jars, go, kcat = sys.argv[1:]
options = ["--secure", "--port=0", "--while-stdin", "--log-level=error", "--config=connections.max.reauth.ms=2000"]
options += ["--config=group.initial.rebalance.delay.ms=0", "--config=default.replication.factor=3", "--config=offsets.topic.num.partitions=3"]
server = subprocess.Popen([tribunal, "serve", *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
server.stdout.readline()
folder = Path(server.stdout.readline().removeprefix("secure: ").strip())
settings = dict(line.split("=", 1) for line in (folder / "app.conf").read_text().splitlines())


def run(*command, given=None):
    return subprocess.run(command, input=given, stdout=subprocess.PIPE, text=True, check=True, timeout=120).stdout


def java(name):
    return run("java", "-cp", f"{jars}/*", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", Path(__file__).parent / "java/Secured.java", name, folder / "app.properties")


def confluent(name):
    producer = confluent_kafka.Producer(settings)
    producer.produce(name, "a book")
    assert producer.flush(30) == 0
    consumer = confluent_kafka.Consumer({**settings, "group.id": name, "auto.offset.reset": "earliest", "group.protocol": "consumer"})
    consumer.subscribe([name])
    record = consumer.poll(60)
    consumer.commit(record, asynchronous=False)
    consumer.close()
    return record.value().decode()


def kafka_python(name):
    common = {
        "bootstrap_servers": settings["bootstrap.servers"].split(","),
        "security_protocol": "SASL_SSL",
        "ssl_cafile": settings["ssl.ca.location"],
        "sasl_plain_username": settings["sasl.username"],
        "sasl_plain_password": settings["sasl.password"],
    }
    producer = kafka.KafkaProducer(sasl_mechanism="PLAIN", **common)
    producer.send(name, b"a book").get(30)
    producer.close()
    consumer = kafka.KafkaConsumer(name, sasl_mechanism="SCRAM-SHA-512", group_id=name, auto_offset_reset="earliest", **common)
    value = next(consumer).value.decode()
    consumer.commit()
    consumer.close()
    return value


def with_kcat(name):
    run(kcat, "-F", folder / "app.conf", "-P", "-t", name, given="a book")
    return run(kcat, "-F", folder / "app.conf", "-q", "-X", "auto.offset.reset=earliest", "-c", "1", "-G", name, name).strip()


def with_go(name):
    return run(go, name, folder / "app.conf")


clients = {"java": java, "confluent-kafka": confluent, "franz-go": with_go, "sarama": with_go, "kafka-python": kafka_python, "kcat": with_kcat}
admin = AdminClient({**settings, "log_level": 0})
for name, client in clients.items():
    admin.create_topics([NewTopic(name, 1)])[name].result(30)
    read = client(name)
    committed = admin.list_consumer_group_offsets([confluent_kafka.ConsumerGroupTopicPartitions(name)])[name].result(30).topic_partitions
    assert read == "a book" and [part.offset > 0 for part in committed] == [True], (name, read, committed)
    print("ok", name)
server.communicate()
sys.exit(server.returncode)
