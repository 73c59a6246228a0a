"""For --check: the last count of each item in `totals` must be the number of its orders."""

import json
import os
import sys
from collections import Counter

from clients import SETTINGS
from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

with open(os.environ["TRIBUNAL_INPUTS"]) as inputs:
    ordered = dict(Counter(json.loads(json.loads(line)["value"])["item"] for line in inputs))
consumer = Consumer({**SETTINGS, "group.id": "check", "enable.auto.commit": False, "enable.partition.eof": True})
unread, counted = set(consumer.list_topics("totals").topics["totals"].partitions), {}
consumer.assign([TopicPartition("totals", partition, OFFSET_BEGINNING) for partition in unread])
while unread:
    record = consumer.poll()
    if record.error():
        unread.discard(record.partition())
    else:
        counted[record.key().decode()] = json.loads(record.value())["orders"]
consumer.close()
if counted != ordered:
    sys.exit(f"the totals differ: ordered {ordered}, counted {counted}")
