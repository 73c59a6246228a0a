//! The run's topics in the cluster: how they are created, and the settings that they really have.

use std::collections::BTreeMap;

use tribunal_engine::client::{Admin, NewTopic};
use tribunal_engine::driver::Platform;
use tribunal_engine::id::PartitionIndex;
use tribunal_engine::message::{
    ConfigEntry, ConfigQuery, ConfigResource, ConfigResourceType, DescribedConfigs,
};
use tribunal_engine::time::Duration;

use crate::workload::Workload;

/// Records are kept so much longer than the load, so that none is deleted before the final read.
const RETENTION_BEYOND: Duration = Duration::from_secs(6 * 3_600);

pub(crate) const CLEANUP: &str = "cleanup.policy";
pub(crate) const MIN_INSYNC: &str = "min.insync.replicas";
pub(crate) const REPLICATION: &str = "replication.factor";
pub(crate) const RETENTION: &str = "retention.ms";
pub(crate) const UNCLEAN: &str = "unclean.leader.election.enable";
/// Redpanda's setting with which it acknowledges records before they are on disk.
pub(crate) const WRITE_CACHING: &str = "write.caching";

/// Whether a topic gets this setting of its scenario. Only an unlimited retention is replaced.
pub(crate) fn is_applied(name: &str, value: &str) -> bool {
    name != RETENTION || !value.starts_with('-')
}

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
        topic = topic.config(CLEANUP, "delete").config(RETENTION, &retention.as_millis().to_string());
        topic.configs.retain(|name, _| !workload.left_out.contains(&name.as_str()));
        let given = own.properties.iter().filter(|(name, value)| is_applied(name, value));
        given.fold(topic, |topic, (name, value)| topic.config(name, value))
    });
    topics.collect()
}

/// The best response that a cluster gave to a request for the settings of a topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum Reply {
    /// None came, or one with an error that is no denial.
    #[default]
    Missing,
    Denied,
    Listed,
}

/// What a cluster says of the settings of a topic. Of several readings, it has the weakest values.
#[derive(Clone, Debug, Default)]
pub(crate) struct TopicSettings {
    pub(crate) reply: Reply,
    /// Absent if they could not be read, or if the cluster has no such setting.
    pub(crate) min_insync_replicas: Option<usize>,
    pub(crate) elects_unclean: Option<bool>,
    pub(crate) caches_writes: bool,
    pub(crate) is_compacted: bool,
    /// The first reading.
    pub(crate) entries: Vec<ConfigEntry>,
}

impl TopicSettings {
    pub(crate) fn take(&mut self, DescribedConfigs { error, configs: entries, .. }: DescribedConfigs) {
        if error.is_error() {
            self.reply = self.reply.max(if error.is_denial() { Reply::Denied } else { Reply::Missing });
            return;
        }
        self.reply = Reply::Listed;
        self.weaken(|name| entries.iter().find(|entry| entry.name == name)?.value.as_deref());
        if self.entries.is_empty() {
            self.entries = entries;
        }
    }

    /// The topic has had these values, too.
    pub(crate) fn weaken<'a>(&mut self, value: impl Fn(&str) -> Option<&'a str>) {
        let least = value(MIN_INSYNC).and_then(|value| value.parse().ok());
        self.min_insync_replicas = self.min_insync_replicas.into_iter().chain(least).min();
        self.elects_unclean = self.elects_unclean.max(value(UNCLEAN).map(|value| value == "true"));
        self.caches_writes |= value(WRITE_CACHING) == Some("true");
        self.is_compacted |= value(CLEANUP).is_some_and(|policy| policy.contains("compact"));
    }

    /// The value of a setting in the first reading.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        self.entries.iter().find(|entry| entry.name == name)?.value.as_deref()
    }

    /// Why the value of a setting is not known.
    pub(crate) fn why_unknown(&self, name: &str) -> String {
        match self.reply {
            Reply::Missing => format!("the cluster did not respond to the request for {name}"),
            Reply::Denied => {
                format!("this user may not read {name}, which needs DESCRIBE_CONFIGS on the topic")
            }
            Reply::Listed => format!("the cluster has no setting {name}"),
        }
    }
}

/// The responses to a request for the settings of some topics or brokers, by name. There are none if the request fails.
pub(crate) async fn responses<P: Platform>(
    admin: &Admin<P>,
    kind: ConfigResourceType,
    names: impl Iterator<Item = String>,
) -> BTreeMap<String, DescribedConfigs> {
    let queries = names.map(|name| ConfigQuery { resource: ConfigResource { kind, name }, keys: None });
    let described = admin.describe_configs(queries.collect(), false).await.ok().unwrap_or_default();
    described.into_iter().map(|one| (one.resource.name.clone(), one)).collect()
}

/// The settings of some topics or brokers, by name. Those that cannot be read are missing.
pub(crate) async fn describe<P: Platform>(
    admin: &Admin<P>,
    kind: ConfigResourceType,
    names: impl Iterator<Item = String>,
) -> BTreeMap<String, Vec<ConfigEntry>> {
    let all = responses(admin, kind, names).await.into_iter();
    all.filter(|(_, one)| !one.error.is_error()).map(|(name, one)| (name, one.configs)).collect()
}
