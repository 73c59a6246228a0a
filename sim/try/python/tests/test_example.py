"""An example of the fixture `kafka`, with confluent-kafka."""

import pytest
from confluent_kafka import Consumer, Producer
from tribunal import TribunalError


def test_no_order_is_lost_when_its_leader_crashes(kafka):
    producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, "enable.idempotence": True})
    producer.produce("orders", "before", partition=0)
    producer.flush()
    with kafka.fault("crash", target="leader(orders/0)"):
        producer.produce("orders", "during", partition=0)
        assert producer.flush(60) == 0
    kafka.wait("isr(orders/0) == 3")

    consumer = Consumer({"bootstrap.servers": kafka.bootstrap_servers, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    assert [record.value() for record in consumer.consume(2, 30)] == [b"before", b"during"]
    consumer.close()
    kafka.wait("lag(billing) == 0")
    assert kafka.commits("billing")[-1]["offset"] == 2


def test_each_test_begins_with_an_empty_cluster(kafka):
    assert kafka.state()["partitions"] == []
    with pytest.raises(TribunalError, match="was not true within"):
        kafka.wait("members(billing) == 1", within="100ms")
