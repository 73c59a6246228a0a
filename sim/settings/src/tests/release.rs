//! The release and the use of ZooKeeper that each form declares.

use tribunal_engine::config::Scope::{self, Broker, Consumer, Producer};

use super::reading;

/// `3.7@LINE zookeeper@LINE`, as far as the file declares them.
fn declared(name: &str, text: &str, scope: Scope) -> String {
    let reading = reading(name, text, scope);
    let release = reading.release.map(|it| format!("{}@{}", it.version, it.line));
    let zookeeper = reading.zookeeper.map(|line| format!("zookeeper@{line}"));
    release.into_iter().chain(zookeeper).collect::<Vec<_>>().join(" ")
}

#[test]
fn the_tag_of_a_known_image_gives_the_release() {
    for (image, expected) in [
        ("apache/kafka:3.7.0", "3.7.0@3"),
        ("apache/kafka-native:4.1.0-rc2", "4.1.0@3"),
        ("localhost:5000/bitnami/kafka:3.6.2-debian-12-r3", "3.6.2@3"),
        ("bitnamilegacy/kafka:3.9@sha256:0a", "3.9@3"),
        ("confluentinc/cp-kafka:5.5.12", "2.5@3"),
        ("confluentinc/cp-kafka:6.2.1", "2.8@3"),
        ("confluentinc/cp-kafka:7.5.0.arm64", "3.5@3"),
        ("confluentinc/cp-server:8.1.0", "4.1@3"),
        ("quay.io/strimzi/kafka:0.40.0-kafka-3.7.0", "3.7.0@3"),
        ("quay.io/strimzi/kafka:0.40.0", ""),
        ("apache/kafka", ""),
        ("apache/kafka:latest", ""),
        ("apache/kafka@sha256:3.7", ""),
        ("bitnami/kafka:3", ""),
        ("localhost:5000/apache/kafka", ""),
        ("wurstmeister/kafka:2.13-2.8.1", "2.8.1@3"),
        ("apache/kafka:${KAFKA_VERSION:-3.7.1}", "3.7.1@3"),
        ("apache/kafka:${KAFKA_VERSION}", ""),
        ("not-apache/kafka:1.2", ""),
    ] {
        let text = format!("services:\n  a:\n    image: {image}\n    environment: {{ KAFKA_NODE_ID: 1 }}");
        assert_eq!(declared("c.yml", &text, Broker), expected, "{image}");
    }
}

#[test]
fn the_image_of_a_broker_says_nothing_about_a_client() {
    let text =
        "services:\n  a: { image: 'apache/kafka:3.7.0', environment: { SPRING_KAFKA_PRODUCER_ACKS: 1 } }";
    assert_eq!(declared("c.yml", text, Producer), "");
}

#[test]
fn a_broker_uses_zookeeper_if_it_has_its_address_and_no_roles() {
    assert_eq!(declared("p", "broker.id=1\nzookeeper.connect=a:2181", Broker), "zookeeper@2");
    assert_eq!(declared("p", "process.roles=broker\nzookeeper.connect=a:2181", Broker), "");
    assert_eq!(declared("p", "broker.id=1\nzookeeper.connect=", Broker), "");
    let compose = "services:\n  a:\n    image: confluentinc/cp-kafka:7.5.0\n    environment:\n      KAFKA_BROKER_ID: 1\n      \
        KAFKA_ZOOKEEPER_CONNECT: a:2181";
    assert_eq!(declared("c.yml", compose, Broker), "3.5@3 zookeeper@6");
    for (address, expected) in [("a:2181", "zookeeper@3"), ("null", "")] {
        let log = format!("KafkaConfig values:\n\tprocess.roles = []\n\tzookeeper.connect = {address}\n");
        assert_eq!(declared("log", &log, Broker), expected);
        let described =
            format!("\nAll configs for broker 1 are:\n  zookeeper.connect={address} sensitive=false");
        assert_eq!(declared("t.txt", &described, Broker), expected);
    }
}

#[test]
fn strimzi_has_a_version_or_an_image_for_each_cluster() {
    let text = "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nmetadata: { name: a }\nspec:\n  kafka: { version: 3.7.0 }\n  \
        zookeeper:\n    replicas: 3\n---\nkind: Kafka\nmetadata: { name: b }\n\
        spec: { kafka: { image: 'quay.io/strimzi/kafka:latest-kafka-4.0.0' } }\n---\nkind: Kafka\nmetadata: { name: c }";
    let found = ["k.yaml#a", "k.yaml#b", "k.yaml#c"].map(|name| declared(name, text, Broker));
    assert_eq!(found, ["3.7.0@5 zookeeper@6", "4.0.0@11", ""]);
}

#[test]
fn an_upgraded_cluster_has_the_release_of_its_features() {
    let strimzi = |features: &str| {
        let kafka = format!("  kafka:\n    version: 4.1.0\n    metadataVersion: {features}");
        declared(
            "k.yaml",
            &format!("apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nspec:\n{kafka}"),
            Broker,
        )
    };
    assert_eq!(["3.9-IV0", "4.1-IV1"].map(strimzi), ["3.9@6", "4.1.0@5"]);
    let protocol = "num.partitions=2\ninter.broker.protocol.version=3.3";
    assert_eq!(declared("p", protocol, Broker), "3.3@2");
    let log = |mode: &str| {
        format!(
            "KafkaConfig values:\n\tinter.broker.protocol.version = 3.3-IV3\n\t{mode}\nKafka version: 3.7.1"
        )
    };
    assert_eq!(declared("log", &log("zookeeper.connect = a:1"), Broker), "3.3@2 zookeeper@3");
    assert_eq!(declared("log", &log("process.roles = [broker]"), Broker), "3.7.1@4");
}

#[test]
fn helm_values_have_a_tag() {
    for (values, expected) in [
        ("image: { tag: 3.6.1-debian-11-r0 }", "3.6.1@2"),
        ("image: { repository: shop/kafka, tag: 1.4.0 }", ""),
        ("image: { tag: 3.3.2 }\nzookeeper: { enabled: true }", "3.3.2@2 zookeeper@3"),
        ("zookeeper: { enabled: false }\nexternalZookeeper: { servers: [] }", ""),
        ("kraft: { enabled: false }", "zookeeper@2"),
        ("externalZookeeper: { servers: [a] }", "zookeeper@2"),
        ("image: confluentinc/cp-kafka\nimageTag: 6.1.0", "2.7@3 zookeeper@3"),
    ] {
        let text = format!("extraConfig: num.partitions=2\n{values}");
        assert_eq!(declared("values.yaml", &text, Broker), expected, "{values}");
    }
}

#[test]
fn a_log_has_the_version_after_the_settings_of_each_client() {
    let log = "INFO ProducerConfig values:\n\tacks = 1\n\nINFO hunter2 AppInfoParser : Kafka version: 3.7.0\n\
        INFO ConsumerConfig values:\n\tgroup.id = a\nINFO Kafka version: 7.6.1-ccs (org.apache.kafka.common.utils.AppInfoParser)";
    assert_eq!(declared("log", log, Producer), "3.7.0@4");
    assert_eq!(declared("log", log, Consumer), "3.6@7");
    assert_eq!(
        declared("log", "Kafka version : 2.0.1\nProducerConfig values:\n\tacks = 1", Producer),
        "2.0.1@1"
    );
    assert_eq!(declared("log", "ProducerConfig values:\n\tacks = 1\nKafka version: unknown", Producer), "");
}
