//! The values of the Bitnami and Confluent Helm charts, also as a subchart.

use std::collections::BTreeSet;

use tribunal_engine::config::Scope;

use super::topic::{self, Topic};
use super::{Layout, environment, properties};
use crate::names::{is_known, relaxed};
use crate::reader::Reader;
use crate::yaml::Node;
use crate::{Entry, Release};

pub(super) const LAYOUT: Layout = Layout {
    structure: &[
        "topics.name",
        "topics.partitions",
        "replicaCount",
        "replicationFactor",
        "image",
        "image.repository",
        "image.tag",
        "imageTag",
        "kraft.enabled",
        "zookeeper.enabled",
    ],
    settings: &SETTINGS,
    variables: &VARIABLES,
};

/// Keys with settings, as a map or as the text of a properties file, from the lowest precedence to the highest.
const SETTINGS: [&str; 5] =
    ["config", "configurationOverrides", "extraConfig", "extraConfigYaml", "overrideConfiguration"];
const VARIABLES: [&str; 3] = ["customEnv", "envOverrides", "extraEnvVars"];
const ELSEWHERE: [&str; 4] =
    ["existingConfigmap", "existingSecretConfig", "extraEnvVarsCM", "extraEnvVarsSecret"];

/// The values of the Kafka chart in a document.
pub(super) fn values(document: &Node) -> Option<&Node> {
    let others = ["controller", "broker", "provisioning", "replicaCount"];
    let is_chart = |node: &&Node| {
        let has_value =
            |(key, _): &(String, Node)| key.chars().any(char::is_uppercase) && camel_case(key).is_some();
        SETTINGS.iter().chain(&VARIABLES).chain(&others).any(|key| node.get(key).is_some())
            || node.pairs().iter().any(has_value)
    };
    ["kafka", "cp-kafka", ""].into_iter().filter_map(|path| document.get(path)).find(is_chart)
}

/// Older Bitnami charts have a value for each of the most common settings: `defaultReplicationFactor`.
fn camel_case(key: &str) -> Option<&'static str> {
    let name = if key == "maxMessageBytes" { Some("message.max.bytes") } else { relaxed(key) };
    name.filter(|name| name.contains('.') && is_known(Scope::Broker, name))
}

pub(super) fn read(reader: &mut Reader<'_>, values: &Node) {
    if reader.scope == Scope::Topic {
        return topic::read(reader, topics(values));
    }
    reader.reading.release = release(values);
    reader.reading.zookeeper = zookeeper(values);
    let mut known: BTreeSet<String> = ["provisioning", "zookeeper"].map(str::to_owned).into();
    for (key, node) in values.pairs() {
        if let Some(entry) = camel_case(key).and_then(|name| Some(node.entry("", key)?.renamed(name))) {
            // The underscore keeps Helm from turning a large number into a float.
            reader.add(Entry { value: entry.value.trim_start_matches('_').to_owned(), ..entry });
            known.insert(key.clone());
        }
    }
    // By default, the controllers are the only brokers.
    let has_brokers = values.text_at("broker/replicaCount").is_some_and(|count| count != "0");
    let (pool, other) = if has_brokers { ("broker", "controller") } else { ("controller", "broker") };
    known.insert(other.to_owned());
    for (prefix, section) in [(String::new(), Some(values)), (format!("{pool}."), values.get(pool))] {
        known.extend(SETTINGS.iter().chain(&VARIABLES).map(|key| format!("{prefix}{key}")));
        section.into_iter().for_each(|section| read_section(reader, section));
    }
    let is_read = |name: &str| {
        known.iter().any(|key| {
            name.strip_prefix(key.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        })
    };
    values.flattened().iter().filter(|entry| !is_read(&entry.name)).for_each(|entry| reader.skip(entry));
    reader.expected = Some(format!(
        "these are Helm values without settings under {}, at the top or under `{pool}`",
        SETTINGS.map(|key| format!("`{key}`")).join(", ")
    ));
}

/// Bitnami's chart has `image.tag`, and Confluent's `imageTag`. Each has its own image by default.
fn release(values: &Node) -> Option<Release> {
    let charts =
        [("image/tag", "image/repository", "bitnami/kafka"), ("imageTag", "image", "confluentinc/cp-server")];
    charts.into_iter().find_map(|(tag, image, default)| {
        let tag = values.entry(tag, tag)?;
        Release::of_image(&format!("{}:{}", values.text_at(image).unwrap_or(default), tag.value), tag.line)
    })
}

/// The line of a value that selects ZooKeeper. Confluent's chart has no KRaft.
fn zookeeper(values: &Node) -> Option<usize> {
    let is = |path, value| values.get(path).filter(|node| node.text() == Some(value));
    let external = values
        .get("externalZookeeper/servers")
        .filter(|it| it.text().is_some_and(|text| !text.is_empty()) || !it.items().is_empty());
    let found = is("zookeeper/enabled", "true").or(is("kraft/enabled", "false")).or(external);
    found.or(values.get("cp-zookeeper")).or(values.get("imageTag")).map(|node| node.line)
}

fn read_section(reader: &mut Reader<'_>, section: &Node) {
    for node in SETTINGS.iter().filter_map(|key| section.get(key)) {
        let entries = match node.text() {
            Some(text) => properties::entries(reader, text, node.line),
            None => node.flattened(),
        };
        entries.into_iter().filter(|entry| !entry.name.is_empty()).for_each(|entry| reader.add(entry));
    }
    for node in VARIABLES.iter().filter_map(|key| section.get(key)) {
        environment::read_variables(reader, &environment::variables(node), None);
    }
    for entry in
        ELSEWHERE.iter().filter_map(|key| section.entry(key, key)).filter(|entry| !entry.value.is_empty())
    {
        reader.not_read(
            entry.line,
            &entry.name,
            "`kafka-configs --describe --all` prints all settings of a broker",
        );
    }
}

fn topics(values: &Node) -> Vec<Topic> {
    let listed = values.get("provisioning/topics").map_or(&[][..], Node::items);
    let topic = |node: &Node| {
        let or_common = |key: &str, common: &str, name: &str| {
            node.entry(key, name).or_else(|| values.entry(common, name))
        };
        Some(Topic {
            name: node.text_at("name")?.to_owned(),
            line: node.line,
            placement: Vec::new(),
            leaving: Vec::new(),
            partitions: or_common("partitions", "provisioning/numPartitions", "partitions"),
            // The chart's own default is one replica.
            replicas: or_common("replicationFactor", "provisioning/replicationFactor", "replication.factor")
                .or_else(|| {
                    Some(Entry {
                        default_of: Some("the chart"),
                        ..Entry::new("replication.factor", "1", node.line)
                    })
                }),
            entries: node.get("config").map(Node::flattened).unwrap_or_default(),
        })
    };
    listed.iter().filter_map(topic).collect()
}
