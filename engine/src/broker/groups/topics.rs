//! Offsets belong to a topic, not to a name: with the topic they go (Kafka's `onPartitionsDeleted`), and those that outlived
//! it, because their coordinator was down then, go when another topic has the name.

use std::collections::BTreeSet;

use crate::broker::Broker;
use crate::group::{Outcome, Record};
use crate::id::{PartitionIndex, TopicId, TopicName, TopicPartition};
use crate::machine::Effects;
use crate::time::Now;

impl Broker {
    /// Topics with these names were created or deleted. Without names, any topic may have been.
    pub(in crate::broker) fn topics_changed(
        &mut self,
        now: Now,
        names: Option<&BTreeSet<TopicName>>,
        deleted: &BTreeSet<TopicId>,
        effects: &mut Effects,
    ) {
        let hosted: Vec<PartitionIndex> = self.groups.shards.hosted.keys().copied().collect();
        for index in hosted {
            let Ok(shard) = self.groups.shards.of(index) else { continue };
            if names.is_none_or(|names| names.iter().any(|name| shard.has_offsets_of(name))) {
                self.forget_offsets(now, index, deleted, effects);
            }
        }
    }

    /// The metadata of a partition has changed. While too few of its replicas were in sync its log took no record, so a
    /// coordinator may still have offsets that it wanted to forget then.
    pub(in crate::broker) fn forget_offsets_again(
        &mut self,
        now: Now,
        partition: &TopicPartition,
        effects: &mut Effects,
    ) {
        if partition.topic.as_str() == TopicName::CONSUMER_OFFSETS {
            self.forget_offsets(now, partition.partition, &BTreeSet::new(), effects);
        }
    }

    /// Forgets the offsets of deleted topics, and of those whose name another topic has by now. That no topic has the
    /// name says nothing: the controllers may have lost what they knew.
    pub(super) fn forget_offsets(
        &mut self,
        now: Now,
        index: PartitionIndex,
        deleted: &BTreeSet<TopicId>,
        effects: &mut Effects,
    ) {
        let Ok(shard) = self.groups.shards.of(index) else { return };
        let topics = self.image.topics();
        let mut out = Outcome::default();
        shard.forget_topics(
            |partition, offset| {
                let other = |id| topics.get(&partition.topic).is_some_and(|topic| topic.id != id);
                offset.topic_id.is_some_and(|id| deleted.contains(&id) || other(id))
            },
            &mut out,
        );
        self.carry_out(now, index, out, effects);
    }

    /// Says of which topics the offsets are that are about to be written.
    pub(super) fn name_topics(&self, records: &mut [Record]) {
        for record in records {
            if let Record::Offset { partition, value: Some(value), .. } = record {
                let topic = self.image.topics().get(&partition.topic);
                value.topic_id = topic.map(|topic| topic.id).filter(|_| value.expires_at.is_none());
            }
        }
    }
}
