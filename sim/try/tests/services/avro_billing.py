"""Orders to payments with Confluent's Avro serializers. In a payment, the order's number is a long. It is `right`, or `commits-first`."""

import json
import os

from clients import ARGUMENTS, Reader, Writer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

PAYMENT = {"type": "record", "name": "Payment", "fields": [{"name": "order", "type": "long"}, {"name": "amount", "type": "double"}]}
registry, writer = SchemaRegistryClient({"url": os.environ["SCHEMA_REGISTRY_URL"]}), Writer()
decode, encode = AvroDeserializer(registry), AvroSerializer(registry, json.dumps(PAYMENT))


def payment(record):
    order = decode(record.value(), SerializationContext("orders", MessageField.VALUE))
    fields = {"order": int(order["order_id"].removeprefix("o-")), "amount": order["total"]}
    return order["item"], encode(fields, SerializationContext("payments", MessageField.VALUE))


Reader("billing", "orders").each_batch(lambda records: writer.write("payments", map(payment, records)), commits_first=ARGUMENTS == ["commits-first"])
