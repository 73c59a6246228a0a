//! The replication policy: what a topic is called in another cluster, and where a topic comes from.

use tribunal_engine::id::{TopicName, TopicPartition};

/// `replication.policy.class`, with its settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Policy {
    /// `IdentityReplicationPolicy`: topics keep their names, except heartbeats.
    pub is_identity: bool,
    /// `replication.policy.separator`.
    pub separator: String,
    /// `replication.policy.internal.topic.separator.enabled`.
    pub separates_internal: bool,
}

impl Policy {
    /// The topic to which heartbeats are written.
    pub const HEARTBEATS: &'static str = "heartbeats";

    /// The name of a topic of the cluster `source` in another cluster. It may be too long for a topic.
    #[must_use]
    pub fn remote(&self, source: &str, topic: &TopicName) -> TopicName {
        match self.is_identity && !self.is_heartbeats(topic.as_str()) {
            true => topic.clone(),
            false => TopicName::new(&format!("{source}{}{topic}", self.separator)),
        }
    }

    /// The same of a partition.
    #[must_use]
    pub fn remote_partition(&self, source: &str, partition: &TopicPartition) -> TopicPartition {
        TopicPartition { topic: self.remote(source, &partition.topic), partition: partition.partition }
    }

    /// Whether a topic has come through the cluster `alias`, as far as its name tells.
    #[must_use]
    pub fn comes_from(&self, topic: &str, alias: &str) -> bool {
        let hops = topic.rsplit_once(&self.separator).map(|(hops, _)| hops);
        (!self.is_identity || self.is_heartbeats(topic))
            && hops.is_some_and(|hops| hops.split(&self.separator).any(|hop| hop == alias))
    }

    /// Whether a topic has the heartbeats of this or another cluster.
    #[must_use]
    pub fn is_heartbeats(&self, topic: &str) -> bool {
        topic.rsplit(&self.separator).next() == Some(Policy::HEARTBEATS)
    }

    /// Whether a topic is one of Kafka's or of a mirror's own, which are never mirrored.
    #[must_use]
    pub fn is_internal(&self, topic: &str) -> bool {
        let separator = self.internal_separator();
        let is_own =
            |name: &str| name.starts_with("mm2") || name.ends_with(&format!("{separator}checkpoints"));
        topic.starts_with("__")
            || topic.starts_with('.')
            || topic.starts_with("mm2-") && topic.ends_with(".internal")
            || topic.strip_suffix(&format!("{separator}internal")).is_some_and(is_own)
    }

    /// The topic with the offset syncs that are exchanged with the cluster `other`.
    #[must_use]
    pub fn offset_syncs(&self, other: &str) -> TopicName {
        TopicName::new(&["mm2-offset-syncs", other, "internal"].join(self.internal_separator()))
    }

    /// The topic with the checkpoints of the groups of the cluster `source`.
    #[must_use]
    pub fn checkpoints(&self, source: &str) -> TopicName {
        TopicName::new(&[source, "checkpoints", "internal"].join(self.internal_separator()))
    }

    fn internal_separator(&self) -> &str {
        if self.separates_internal { &self.separator } else { "." }
    }
}
