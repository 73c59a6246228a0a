"""What the services share. Every argument of the form `name=value` is a setting of their clients."""

import os
import sys

from confluent_kafka import Consumer, KafkaException, Producer

ARGUMENTS = [word for word in sys.argv[1:] if "=" not in word]
SETTINGS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **dict(word.split("=", 1) for word in sys.argv[1:] if "=" in word)}


class Writer:
    def __init__(self):
        self.producer = Producer({"enable.idempotence": "acks" not in SETTINGS, **SETTINGS})

    def attempt(self, topic, records):
        """Writes pairs of a key and a value once, and returns those that failed."""
        failed = []
        for key, value in records:
            try:
                self.producer.produce(topic, value, key, on_delivery=lambda error, sent: error and failed.append((sent.key(), sent.value())))
            except KafkaException:
                # After TOPIC_AUTHORIZATION_FAILED, librdkafka itself refuses records until it has new metadata.
                failed.append((key, value))
        self.producer.flush()
        return failed

    def write(self, topic, records):
        """Ends the process unless Kafka has acknowledged all of them."""
        if failed := self.attempt(topic, records):
            sys.exit(f"could not write {len(failed)} records to {topic}")


class Reader:
    def __init__(self, group, topic):
        self.consumer = Consumer({"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False, **SETTINGS})
        self.consumer.subscribe([topic])

    def poll(self):
        return [record for record in self.consumer.consume(100, 0.05) if not record.error()]

    def commit(self):
        try:
            self.consumer.commit(asynchronous=False)
        except KafkaException as error:
            print("the records will come again:", error)

    def each_batch(self, handle, commits_first=False):
        while True:
            if records := self.poll():
                if commits_first:
                    self.commit()
                handle(records)
                if not commits_first:
                    self.commit()


def pairs(records):
    return [(record.key(), record.value()) for record in records]
