"""Reads `orders` and writes `payments` with confluent-kafka. The first argument names a mistake, or `none`.

Further arguments are settings of the consumer.
"""

import json
import os
import signal
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

mistake, stopping = sys.argv[1], []
cluster = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
settings = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": mistake == "worker-pool"}
consumer = Consumer({**cluster, **settings, **dict(setting.split("=") for setting in sys.argv[2:])})
producer = Producer({**cluster, "enable.idempotence": True})
signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))


def parsed(record):
    try:
        return json.loads(record.value())
    except ValueError:
        if mistake == "poison":
            raise
        print("skipping", record.partition(), record.offset())
        return None


def write_payments(records):
    """Returns when Kafka has acknowledged all of them."""
    errors = []
    for order in filter(None, map(parsed, records)):
        payment = json.dumps({"order": order["order_id"], "amount": order["total"]})
        producer.produce("payments", payment, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if any(errors):
        raise KafkaException(next(filter(None, errors)))


def commit(**offsets):
    try:
        consumer.commit(asynchronous=False, **offsets)
    except KafkaException as error:
        print("the records will come again:", error)


def right(records):
    write_payments(records)
    commit()


def commit_first(records):
    commit()
    write_payments(records)


pool = ThreadPoolExecutor(1)


def worker_pool(records):
    pool.submit(write_payments, records)


def off_by_one(records):
    write_payments(records)
    last = {record.partition(): record.offset() for record in records}
    commit(offsets=[TopicPartition("orders", partition, offset) for partition, offset in last.items()])


def database_first(records):
    with sqlite3.connect("payments.db") as database:
        database.execute("create table if not exists paid (id text primary key)")
        new = [record for record in records if database.execute("insert or ignore into paid values (?)", [parsed(record)["order_id"]]).rowcount]
    write_payments(new)
    commit()


buffer = []


def buffered(records):
    """It writes the payments and commits, but its rows wait for more."""
    right(records)
    buffer.extend((parsed(record)["order_id"],) for record in records)
    if len(buffer) >= 40:
        with sqlite3.connect("payments.db") as database:
            database.execute("create table if not exists paid (id text)")
            database.executemany("insert into paid values (?)", buffer)
        buffer.clear()


handlers = {"none": right, "poison": right, "commit-first": commit_first, "worker-pool": worker_pool, "off-by-one": off_by_one, "database-first": database_first, "buffered": buffered}
consumer.subscribe(["orders"])
while not stopping:
    if batch := [record for record in consumer.consume(100, 0.05) if not record.error()]:
        handlers[mistake](batch)
pool.shutdown()
consumer.close()
