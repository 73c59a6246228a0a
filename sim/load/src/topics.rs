//! The run's topics in the cluster: how they are created, and the settings that they really have.

use std::collections::BTreeMap;

use tribunal_engine::client::{Admin, NewTopic};
use tribunal_engine::driver::Platform;
use tribunal_engine::id::PartitionIndex;
use tribunal_engine::message::{ConfigEntry, ConfigQuery, ConfigResource, ConfigResourceType};
use tribunal_engine::time::Duration;

use crate::workload::Workload;

/// Records are kept so much longer than the load, so that none is deleted before the final read.
const RETENTION_BEYOND: Duration = Duration::from_secs(6 * 3_600);

/// The topics of a run. Should nobody delete them, their records expire.
pub(crate) fn to_create(workload: &Workload) -> Vec<NewTopic> {
    let retention =
        2 * (workload.warm_up + workload.plan.run.duration) + 4 * workload.settle() + RETENTION_BEYOND;
    let topics = workload.plan.topics.iter().zip(&workload.topics).map(|(own, name)| {
        let mut topic = match own.replicas.is_empty() {
            true => NewTopic::new(name.as_str(), own.partitions, own.replication),
            false => NewTopic {
                assignments: (0..).map(PartitionIndex).zip(own.replicas.iter().cloned()).collect(),
                ..NewTopic::new(name.as_str(), -1, -1)
            },
        };
        topic = topic
            .config("cleanup.policy", "delete")
            .config("retention.ms", &retention.as_millis().to_string());
        let given =
            own.properties.iter().filter(|(name, value)| *name != "retention.ms" || !value.starts_with('-'));
        given.fold(topic, |topic, (name, value)| topic.config(name, value))
    });
    topics.collect()
}

/// What a cluster says of the settings of a topic. Of several readings, it has the weakest values.
#[derive(Clone, Debug, Default)]
pub(crate) struct TopicSettings {
    /// Absent if they could not be read.
    pub(crate) min_insync_replicas: Option<usize>,
    pub(crate) elects_unclean: Option<bool>,
    pub(crate) is_compacted: bool,
    /// The first reading.
    pub(crate) entries: Vec<ConfigEntry>,
}

impl TopicSettings {
    pub(crate) fn take(&mut self, entries: Vec<ConfigEntry>) {
        self.weaken(|name| entries.iter().find(|entry| entry.name == name)?.value.as_deref());
        if self.entries.is_empty() {
            self.entries = entries;
        }
    }

    /// The topic has had these values, too.
    pub(crate) fn weaken<'a>(&mut self, value: impl Fn(&str) -> Option<&'a str>) {
        let least = value("min.insync.replicas").and_then(|value| value.parse().ok());
        self.min_insync_replicas = self.min_insync_replicas.into_iter().chain(least).min();
        self.elects_unclean =
            self.elects_unclean.max(value("unclean.leader.election.enable").map(|value| value == "true"));
        self.is_compacted |= value("cleanup.policy").is_some_and(|policy| policy.contains("compact"));
    }
}

/// The settings of some topics or brokers, by name. Those that cannot be read are missing.
pub(crate) async fn describe<P: Platform>(
    admin: &Admin<P>,
    kind: ConfigResourceType,
    names: impl Iterator<Item = String>,
) -> BTreeMap<String, Vec<ConfigEntry>> {
    let queries = names.map(|name| ConfigQuery { resource: ConfigResource { kind, name }, keys: None });
    let described = admin.describe_configs(queries.collect(), false).await.ok().unwrap_or_default();
    described
        .into_iter()
        .filter(|one| !one.error.is_error())
        .map(|one| (one.resource.name, one.configs))
        .collect()
}
