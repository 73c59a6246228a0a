"""A topic with many partitions is created, written and deleted on a slow disk, and no broker misses its heartbeats.

    python3 slow_disk.py TRIBUNAL [PARTITIONS]

slow_disk.c makes the disk slow; it needs a C compiler.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from checks import Steps, equal, until
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = int(sys.argv[2]) if len(sys.argv) > 2 else 100
WAIT = 90.0


def write(settings):
    errors = []
    producer = Producer({**settings, "enable.idempotence": True})
    for partition in range(PARTITIONS):
        producer.produce("wide", b"x", partition=partition, on_delivery=lambda error, _: errors.append(error))
    equal(producer.flush(WAIT), 0, "records without an answer")
    equal(errors, [None] * PARTITIONS, "answers")


def delete(admin, data):
    admin.delete_topics(["wide"])["wide"].result(WAIT)
    until(lambda: not any(data.glob("broker-*/wide-*")), WAIT)


def nobody_was_fenced(log):
    equal([line for line in log.read_text().splitlines() if " fenced" in line][:3], [], "lines of the log")


def main():
    steps = Steps("slow disk")
    with tempfile.TemporaryDirectory(prefix="tribunal-slow-disk-") as folder:
        library, data, log = (Path(folder, name) for name in ["slow_disk.so", "data", "log"])
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c"), "-ldl"], check=True)
        command = [sys.argv[1], "serve", "--port", "0", "--data", data, "--log-level", "info"]
        command += ["--config", "broker.session.timeout.ms=3000", "--config", "broker.heartbeat.interval.ms=500"]
        with log.open("wb") as said:
            server = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=said, env={**os.environ, "LD_PRELOAD": library})
        try:
            settings = {"bootstrap.servers": server.stdout.readline().decode().strip().split("=", 1)[1], "log_level": 2}
            admin = AdminClient(settings)
            topic = NewTopic("wide", PARTITIONS, 3, config={"min.insync.replicas": "2"})
            steps.run("a topic is created", lambda: admin.create_topics([topic])["wide"].result(WAIT))
            steps.run("every partition takes a record", write, settings)
            steps.run("its files are deleted", delete, admin, data)
            steps.run("no broker was fenced", nobody_was_fenced, log)
        finally:
            server.kill()
            server.wait()
    return steps.finish()


sys.exit(main())
