"""An example of a test that needs no Kafka client of its own."""

import pytest
from confluent_kafka import Producer
from tribunal import TribunalError


def test_records_come_back_as_they_were_written(kafka):
    kafka.create_topic("orders", partitions=2, config={"retention.ms": -1})
    assert kafka.produce("orders", {"item": "a book"}, key="o-1", headers={"trace": "7"}, partition=0) == (0, 0)
    assert kafka.produce("orders", b"\xff\x00", partition=1) == (1, 0)
    assert kafka.produce("orders", None, key="o-1", partition=1) == (1, 1)

    order, binary, tombstone = kafka.records("orders")
    assert (order.key, order.json(), order.headers) == ("o-1", {"item": "a book"}, [("trace", "7")])
    assert (binary.key, binary.value, tombstone.value) == (None, b"\xff\x00", None)
    assert kafka.records("orders", raw=True)[0].key == b"o-1"
    with pytest.raises(TribunalError, match="TOPIC_ALREADY_EXISTS"):
        kafka.create_topic("orders")


def test_all_committed_records_are_read_and_no_others(kafka):
    kafka.create_topic("payments", partitions=1)
    producer = Producer({**kafka.client_settings(), "transactional.id": "billing"})
    producer.init_transactions()
    for count, end in [(10_001, producer.commit_transaction), (1, producer.abort_transaction)]:
        producer.begin_transaction()
        for number in range(count):
            producer.produce("payments", str(number))
        producer.flush()
        end()
    assert [record.json() for record in kafka.records("payments")] == list(range(10_001))
