//! The data that a cluster holds before the load begins. It is not simulated: the figures of reassignments are extrapolated to it.

use tribunal_engine::id::TopicName;

use super::{Plan, TopicPlan};

impl Plan {
    /// Whether the scenario states any.
    #[must_use]
    pub fn has_data(&self) -> bool {
        self.cluster.data_per_broker.is_some() || self.topics.iter().any(|topic| topic.data.is_some())
    }

    /// The bytes in each replica of a topic's partitions. Replicas of topics without `data` share the rest of the brokers' equally.
    #[must_use]
    pub fn data_per_replica(&self, name: &TopicName) -> u64 {
        let Some(topic) = self.topics.iter().find(|topic| topic.name == *name) else { return 0 };
        let partitions = |topic: &TopicPlan| u64::from(topic.partitions.unsigned_abs());
        let copies = |topic: &TopicPlan| u64::from(topic.replication.unsigned_abs());
        if let Some(data) = topic.data {
            return data / partitions(topic);
        }
        let brokers = u64::from(self.cluster.brokers) - self.late_brokers().len() as u64;
        let stated = self.topics.iter().filter_map(|topic| Some(topic.data? * copies(topic)));
        let rest = stated.fold(self.cluster.data_per_broker.unwrap_or(0) * brokers, u64::saturating_sub);
        let others = self.topics.iter().filter(|topic| topic.data.is_none());
        rest / others.map(|topic| partitions(topic) * copies(topic)).sum::<u64>()
    }
}
