"""A thousand topics of ten partitions and three replicas are created and written, also after a stop and after `kill -9`.

    python3 many_partitions.py TRIBUNAL

Prints how long each step took. On two idle cores none should take a minute.
"""

import subprocess
import sys
import tempfile

from checks import Steps, equal
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

TOPICS = [f"topic-{number}" for number in range(1000)]
PARTITIONS = 10
WAIT = 180.0


def create(settings):
    admin = AdminClient(settings)
    for first in range(0, len(TOPICS), 250):
        topics = [NewTopic(name, PARTITIONS, 3, config={"min.insync.replicas": "2"}) for name in TOPICS[first : first + 250]]
        for created in admin.create_topics(topics).values():
            created.result(WAIT)


def start_and_write(server, offset):
    """The offset shows that the records of earlier starts are there."""
    settings = {"bootstrap.servers": server.stdout.readline().decode().strip().split("=", 1)[1], "log_level": 2}
    if offset == 0:
        create(settings)
    answers = []
    producer = Producer({**settings, "enable.idempotence": True})
    for topic in TOPICS:
        for partition in range(PARTITIONS):
            producer.produce(topic, b"x", partition=partition, on_delivery=lambda error, it: answers.append(error or it.offset()))
    equal(producer.flush(WAIT), 0, "records without an answer")
    equal(answers.count(offset), len(TOPICS) * PARTITIONS, f"records at offset {offset}")


def stop(server):
    server.terminate()
    equal(server.wait(WAIT), 0, "exit code")


def main():
    steps = Steps("many partitions")
    with tempfile.TemporaryDirectory(prefix="tribunal-many-") as data:
        for offset, when in enumerate(["of a new cluster", "after a stop", "after kill -9"]):
            command = [sys.argv[1], "serve", "--port", "0", "--data", data, "--log-level", "error"]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
                try:
                    steps.run(f"every partition {when} takes a record", start_and_write, server, offset)
                    if offset == 0:
                        steps.run("it stops in order", stop, server)
                finally:
                    server.kill()
    return steps.finish()


sys.exit(main())
