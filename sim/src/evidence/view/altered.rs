//! Follows what an operator changes about the topics of a run: their partitions, and their minimum ISR.

use tribunal_engine::id::{PartitionIndex, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Alteration, Altered};

use super::{ClusterView, PartitionView};

impl ClusterView {
    /// Takes a partition that is heard of for the first time, if its topic is one of the scenario's.
    #[cold]
    pub(super) fn add_partition(&mut self, at: Instant, name: &TopicPartition) {
        let Some(first) =
            self.partitions.get(&TopicPartition { partition: PartitionIndex(0), ..name.clone() })
        else {
            return;
        };
        let mut partition = PartitionView::new(first.min_insync_replicas);
        partition.highest_min_insync_replicas = first.highest_min_insync_replicas;
        self.partitions.insert(name.clone(), partition);
        self.added_partitions.insert(name.clone(), at);
        self.groups.values_mut().for_each(|group| group.add_partition(name));
    }

    /// Brokers may have any minimum ISR that a topic has had, since they do not hear of a new one all at once.
    pub(crate) fn take_alteration(&mut self, weakened: &Plan, Alteration { of, config }: &Alteration) {
        let Some(new) =
            config.get("min.insync.replicas").and_then(|value| value.trim().parse::<usize>().ok())
        else {
            return;
        };
        for topic in &weakened.topics {
            for (_, partition) in self.partitions.iter_mut().filter(|(name, _)| name.topic == topic.name) {
                partition.min_insync_replicas = topic.config.min_insync_replicas;
                if !matches!(of, Altered::Topic(other) if *other != topic.name) {
                    partition.highest_min_insync_replicas = partition.highest_min_insync_replicas.max(new);
                }
            }
        }
    }
}
