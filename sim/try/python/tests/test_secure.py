"""An example of a cluster with TLS, logins and ACLs."""

from http.client import HTTPConnection

import pytest
from confluent_kafka import KafkaError, Producer
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)
from tribunal import Cluster


@pytest.fixture(scope="module")
def kafka_cluster():
    cluster = Cluster("--secure", "--brokers=1")
    yield cluster
    cluster.close()


def write(kafka, topic):
    errors = []
    producer = Producer(kafka.client_settings())
    producer.produce(topic, "a book", on_delivery=lambda error, _: errors.append(error and error.code()))
    producer.flush(30)
    return errors


def test_a_denied_write_fails(kafka):
    denial = AclBinding(ResourceType.TOPIC, "orders", ResourcePatternType.LITERAL, "User:app", "*", AclOperation.ALL, AclPermissionType.DENY)
    admin = AdminClient(kafka.client_settings("admin"))
    admin.create_acls([denial])[denial].result(30)
    assert write(kafka, "payments") == [None]
    assert write(kafka, "orders") == [KafkaError.TOPIC_AUTHORIZATION_FAILED]


def test_each_test_begins_with_the_initial_users_and_acls(kafka):
    assert write(kafka, "orders") == [None]
    kafka.wait("acked == 1")
    with kafka.fault("refuse", api="Produce", error="TOPIC_AUTHORIZATION_FAILED"):
        assert write(kafka, "orders") == [KafkaError.TOPIC_AUTHORIZATION_FAILED]


def test_the_control_port_needs_the_token_that_the_fixture_sends(kafka):
    kafka.produce("salaries", "a figure")
    assert [record.value for record in kafka.records("salaries")] == ["a figure"]
    without_token = HTTPConnection(kafka.control.removeprefix("http://"))
    without_token.request("GET", "/v1/topics/salaries/records")
    with without_token.getresponse() as response:
        assert response.status == 401
