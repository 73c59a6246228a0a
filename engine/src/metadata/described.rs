//! DescribeConfigs: every setting of a topic, of this broker, of a group or of a subscription to client metrics, and where its
//! value comes from. Brokers and controllers answer alike.
//!
//! A topic's or a group's setting is looked up in its own settings, then in the broker's setting of that meaning, then in the
//! defaults. Every setting that Kafka has is described, set or not, built here or not: admin clients read, modify and write back.
//! Most of a broker's settings cannot change while it runs and are read-only; those that can may be set for the whole
//! cluster, which is the broker with the empty name, or for one broker. The value of a secret is never told.

use std::collections::BTreeMap;

use super::{ConfigResource, MetadataImage};
use crate::config::kafka::SETTINGS;
use crate::config::{Layers, Properties, Scope};
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicName};
use crate::message::{
    ConfigEntry, ConfigQuery, ConfigResourceType, ConfigSource, DescribeConfigsRequest,
    DescribeConfigsResponse, DescribedConfigs,
};

/// Kafka's name of the logger above all others. The level is under this name among the settings of the process.
const ROOT: &str = "root";

/// Why there is nothing to describe.
pub(crate) type Refusal = (ErrorCode, String);

/// The settings that one node knows of.
pub(crate) struct Described<'a> {
    pub(crate) node: NodeId,
    pub(crate) image: &'a MetadataImage,
    /// Its `server.properties`.
    pub(crate) file: Properties,
}

impl Described<'_> {
    /// The level of each logger, if `name` is this broker's id. A simulated broker has no log.
    pub(crate) fn logger_levels(&self, name: &str) -> Result<Vec<ConfigEntry>, Refusal> {
        if name.parse() != Ok(self.node.0) {
            return Err((
                ErrorCode::InvalidRequest,
                format!("Unexpected broker id, expected {} but received {name}", self.node),
            ));
        }
        let level = self.file.get(ROOT).cloned();
        let entry = |level| ConfigEntry {
            name: ROOT.to_owned(),
            value: Some(level),
            is_read_only: true,
            source: ConfigSource::DynamicBrokerLogger,
            ..ConfigEntry::default()
        };
        Ok(level.map(entry).into_iter().collect())
    }

    pub(crate) fn describe<'r>(&self, request: &'r DescribeConfigsRequest) -> DescribeConfigsResponse {
        let describe = |query: &ConfigQuery| {
            let (error, error_message, mut configs) = match self.configs_of(query) {
                Ok(configs) => (ErrorCode::None, None, configs),
                // As from Kafka: sarama gives a program the message where there is one, and not the code that it looks for.
                Err((error @ ErrorCode::UnknownTopicOrPartition, _)) => {
                    (error, Some(String::new()), Vec::new())
                }
                Err((error, message)) => (error, Some(message), Vec::new()),
            };
            if let Some(keys) = query.keys.as_ref().filter(|keys| !keys.is_empty()) {
                configs.retain(|entry| keys.contains(&entry.name));
            }
            for entry in &mut configs {
                if !request.include_synonyms {
                    entry.synonyms.clear();
                }
                if !request.include_documentation {
                    entry.documentation = None;
                }
            }
            DescribedConfigs { resource: query.resource.clone(), error, error_message, configs }
        };
        // A tool may ask for thousands of topics, most of which are set alike.
        let mut alike = BTreeMap::new();
        let once = |query: &'r ConfigQuery| {
            let is_topic = query.resource.kind == ConfigResourceType::Topic;
            let Some(Ok(settings)) = is_topic.then(|| self.topic_settings(&query.resource.name)) else {
                return describe(query);
            };
            let first = alike.entry((settings, &query.keys)).or_insert_with(|| describe(query));
            DescribedConfigs { resource: query.resource.clone(), ..first.clone() }
        };
        DescribeConfigsResponse { resources: request.resources.iter().map(once).collect() }
    }

    fn configs_of(&self, query: &ConfigQuery) -> Result<Vec<ConfigEntry>, Refusal> {
        let name = &query.resource.name;
        match query.resource.kind {
            ConfigResourceType::Topic => {
                let topic = Some(self.topic_settings(name)?);
                Ok(described(Scope::Topic, &Layers { topic, ..self.layers() }))
            }
            ConfigResourceType::Broker if *name == self.node.to_string() => {
                Ok(described(Scope::Broker, &self.layers()))
            }
            ConfigResourceType::Broker if name.is_empty() => Ok(self.cluster_configs()),
            ConfigResourceType::Broker => Err((
                ErrorCode::InvalidRequest,
                format!("Unexpected broker id, expected {} or empty string, but received {name}", self.node),
            )),
            ConfigResourceType::BrokerLogger => self.logger_levels(name),
            ConfigResourceType::Group | ConfigResourceType::ClientMetrics if name.is_empty() => {
                Err((ErrorCode::InvalidRequest, "no name was given".to_owned()))
            }
            ConfigResourceType::Group => {
                let topic = self.image.group_settings().get(name);
                Ok(described(Scope::Group, &Layers { topic, ..self.layers() }))
            }
            ConfigResourceType::ClientMetrics => {
                let topic = self.image.client_metrics().get(name);
                Ok(described(Scope::ClientMetrics, &Layers { topic, ..Layers::default() }))
            }
            ConfigResourceType::Unknown(code) => {
                Err((ErrorCode::InvalidRequest, format!("resources of type {code} have no settings here")))
            }
        }
    }

    fn topic_settings(&self, name: &str) -> Result<&Properties, Refusal> {
        TopicName::check(name).map_err(|problem| (ErrorCode::InvalidTopicException, problem))?;
        let topic = self.image.topics().get(&TopicName::new(name)).ok_or_else(|| {
            (ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.".to_owned())
        })?;
        Ok(&topic.settings)
    }

    /// The places that set a setting of this broker.
    fn layers(&self) -> Layers<'_> {
        Layers {
            topic: None,
            broker: self.image.settings(&ConfigResource::Broker(self.node)),
            cluster: self.image.settings(&ConfigResource::ClusterDefault),
            file: Some(&self.file),
        }
    }

    /// What was set for all brokers while they run; nothing else belongs to the cluster.
    fn cluster_configs(&self) -> Vec<ConfigEntry> {
        let cluster = self.image.settings(&ConfigResource::ClusterDefault);
        let mut entries = described(Scope::Broker, &Layers { cluster, ..Layers::default() });
        entries.retain(|entry| cluster.is_some_and(|set| set.contains_key(&entry.name)));
        for entry in &mut entries {
            entry.synonyms.truncate(1);
            // No broker has read it yet.
            entry.value = entry.synonyms.first().and_then(|written| written.value.clone());
        }
        entries
    }
}

fn described(scope: Scope, layers: &Layers<'_>) -> Vec<ConfigEntry> {
    let is_set = |name: &str| {
        [layers.broker, layers.cluster, layers.file].into_iter().flatten().any(|set| set.contains_key(name))
    };
    let shown = SETTINGS
        .iter()
        .filter(|setting| setting.scope == scope && (!setting.is_hidden || is_set(setting.name)));
    shown.map(|setting| layers.describe(setting)).collect()
}
