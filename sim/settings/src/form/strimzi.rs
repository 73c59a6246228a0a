//! Strimzi's `Kafka` and `KafkaTopic` resources.

use tribunal_engine::config::Scope;

use super::Layout;
use super::topic::{self, Topic};
use crate::reader::Reader;
use crate::yaml::Node;
use crate::{Release, RemarkKind};

pub(super) const LAYOUT: Layout = Layout {
    structure: &[
        "apiVersion",
        "kind",
        "metadata.name",
        "spec.kafka.image",
        "spec.kafka.metadataVersion",
        "spec.kafka.version",
        "spec.partitions",
        "spec.replicas",
        "spec.topicName",
        "storage.type",
        "volumes.type",
    ],
    settings: &["spec.config", "spec.kafka.config"],
    variables: &[],
};

/// Every resource, also those in the list that `kubectl get -o yaml` prints.
pub(super) fn resources(documents: &[Node]) -> impl Iterator<Item = &Node> {
    let listed = documents.iter().filter_map(|document| document.get("items")).flat_map(Node::items);
    documents.iter().chain(listed)
}

pub(super) fn is_form(documents: &[Node]) -> bool {
    resources(documents).any(|resource| {
        resource.text_at("apiVersion").is_some_and(|api| api.starts_with("kafka.strimzi.io/"))
    })
}

pub(super) fn read(reader: &mut Reader<'_>, documents: &[Node]) {
    let of_kind = |kind: &'static str| {
        resources(documents).filter(move |resource| resource.text_at("kind") == Some(kind))
    };
    let name = |resource| Node::text_at(resource, "metadata/name").unwrap_or_default();
    let settings = |resource: &Node, path| resource.get(path).map(Node::flattened).unwrap_or_default();
    let hint = if of_kind("KafkaTopic").next().is_some() {
        "; a `KafkaTopic` goes with --topic, or in [topic.NAME]"
    } else {
        ""
    };
    reader.expected = Some(format!("of Strimzi's resources, only `Kafka` and `KafkaTopic` are read{hint}"));
    match reader.scope {
        Scope::Broker => {
            let clusters: Vec<&Node> = of_kind("Kafka").collect();
            let names: Vec<(&str, usize)> =
                clusters.iter().map(|cluster| (name(cluster), cluster.line)).collect();
            let Some(chosen) = reader.choose("cluster", &names) else { return };
            reader.is_understood = true;
            let declared = |key: &str, release: fn(&str, usize) -> Option<Release>| {
                let node = clusters[chosen].get("spec/kafka")?.get(key)?;
                release(node.text()?, node.line)
            };
            let release =
                declared("version", Release::of_version).or_else(|| declared("image", Release::of_image));
            reader.reading.release =
                Release::held_back(release, declared("metadataVersion", Release::of_version));
            reader.reading.zookeeper = clusters[chosen].get("spec/zookeeper").map(|node| node.line);
            let storage = of_kind("KafkaNodePool").filter_map(|pool| pool.get("spec/storage"));
            let storage = storage.chain(clusters[chosen].get("spec/kafka/storage")).flat_map(Node::flattened);
            for entry in storage.filter(|entry| entry.value == "ephemeral") {
                reader.assume(
                    entry.line,
                    "disks that outlast a restart, despite the ephemeral storage".to_owned(),
                );
                let message =
                    "ephemeral storage is not simulated: brokers keep their disks when they restart"
                        .to_owned();
                reader.remark(
                    RemarkKind::Partial,
                    entry.line,
                    message,
                    "`tribunal run disk-replaced` shows the loss of a disk",
                );
            }
            settings(clusters[chosen], "spec/kafka/config").into_iter().for_each(|entry| reader.add(entry));
        }
        Scope::Topic => {
            let topics = of_kind("KafkaTopic").map(|resource| Topic {
                name: resource.text_at("spec/topicName").unwrap_or(name(resource)).to_owned(),
                placement: Vec::new(),
                leaving: Vec::new(),
                line: resource.line,
                partitions: resource.entry("spec/partitions", "partitions"),
                replicas: resource.entry("spec/replicas", "replication.factor"),
                entries: settings(resource, "spec/config"),
            });
            topic::read(reader, topics.collect());
        }
        _ => {}
    }
}
