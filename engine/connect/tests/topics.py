"""Reads topics with confluent-kafka."""

import confluent_kafka as kafka


def read(bootstrap, *topics):
    """Every record that these topics have now."""
    settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10}
    consumer = kafka.Consumer({"bootstrap.servers": bootstrap, "log_level": 0, "receive.message.max.bytes": 2**30, **settings})
    known = consumer.list_topics(timeout=30).topics
    left, records = {(topic, index) for topic in topics if topic in known for index in known[topic].partitions}, []
    consumer.assign([kafka.TopicPartition(topic, index, kafka.OFFSET_BEGINNING) for topic, index in left])
    while left:
        record = consumer.poll(30)
        if not record.error():
            records.append(record)
        elif record.error().code() == kafka.KafkaError._PARTITION_EOF:
            left.discard((record.topic(), record.partition()))
    consumer.close()
    return records


def names(bootstrap, prefix):
    producer = kafka.Producer({"bootstrap.servers": bootstrap, "log_level": 0})
    return sorted(name for name in producer.list_topics(timeout=30).topics if name.startswith(prefix))
