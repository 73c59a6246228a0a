//! What the log of one partition of `__consumer_offsets` adds up to.

use std::collections::BTreeMap;

use super::consumer::ConsumerGroup;
use super::pending::PendingOffsets;
use super::record::{CommittedOffset, GroupMetadata, Record};
use crate::event::Event;
use crate::id::{ProducerId, TopicName, TopicPartition};
use crate::variant::Guard;

/// Everything stored of the groups of one shard. Changes in [`Stored::replay`] only.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Stored {
    groups: BTreeMap<String, StoredGroup>,
    /// How many offsets they have of each topic.
    counts: BTreeMap<TopicName, usize>,
    /// Offsets of open transactions.
    pub(super) pending: PendingOffsets,
    epoch_on_reassign: Guard,
}

/// What is stored of one group.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct StoredGroup {
    /// The last generation that was stored; `None` for a group that only commits offsets, or is one of KIP-848.
    pub metadata: Option<GroupMetadata>,
    /// A group of KIP-848.
    pub consumer: Option<ConsumerGroup>,
    /// Its offsets.
    pub offsets: BTreeMap<TopicPartition, CommittedOffset>,
}

impl StoredGroup {
    /// What a coordinator that takes the group up tells of it.
    pub(super) fn loaded(&self, name: &str) -> impl Iterator<Item = Event> + use<> {
        let (epoch, members) = match (&self.consumer, &self.metadata) {
            (Some(group), _) => {
                let members =
                    group.members.iter().map(|(id, member)| (id.clone(), member.instance_id.clone()));
                (group.epoch.unwrap_or(0), members.collect())
            }
            (None, Some(metadata)) => {
                let members = metadata.members.iter();
                let members =
                    members.map(|member| (member.member_id.clone(), member.group_instance_id.clone()));
                (metadata.generation, members.collect())
            }
            (None, None) => (0, Vec::new()),
        };
        let must_rebalance = self.metadata.as_ref().is_some_and(GroupMetadata::must_rebalance);
        let stable = self.consumer.as_ref().map_or(!must_rebalance, ConsumerGroup::is_settled);
        // The coordinator that converted the group may not have lived to report it.
        let has_classic =
            |group: &ConsumerGroup| group.members.values().any(|member| member.classic.is_some());
        let is_migrating = self.consumer.as_ref().map_or(must_rebalance, has_classic);
        let classic = self.consumer.is_none();
        let converted =
            is_migrating.then(|| Event::GroupConverted { group: name.to_owned(), epoch, classic });
        converted.into_iter().chain([Event::GroupLoaded { group: name.to_owned(), epoch, members, stable }])
    }

    /// What any coordinator has of it, however far its log was compacted.
    #[must_use]
    pub fn without_history(&self) -> StoredGroup {
        let mut group = self.clone();
        group.consumer.iter_mut().for_each(ConsumerGroup::forget_history);
        group
    }

    fn is_forgotten(&self) -> bool {
        self.metadata.is_none() && self.consumer.is_none() && self.offsets.is_empty()
    }
}

impl Stored {
    /// Nothing; with the guard switched off, partition epochs are kept as before KAFKA-16147.
    #[must_use]
    pub fn new(epoch_on_reassign: Guard) -> Stored {
        Stored { epoch_on_reassign, ..Stored::default() }
    }

    /// Takes one record in. A group without offsets stays until a record says that it is gone, as Kafka keeps it: the next
    /// check of old offsets writes one.
    pub fn replay(&mut self, record: &Record) {
        match record {
            Record::Offset { group, partition, value: Some(value) } => {
                self.pending.overtake(group, partition);
                self.store_offset(group, partition, value);
            }
            Record::Offset { group, partition, value: None } => {
                self.pending.forget(group, partition);
                let removed = self.groups.get_mut(group).and_then(|group| group.offsets.remove(partition));
                if let Some(count) = removed.and_then(|_| self.counts.get_mut(&partition.topic)) {
                    *count -= 1;
                    if *count == 0 {
                        self.counts.remove(&partition.topic);
                    }
                }
            }
            Record::Group { group, value: Some(value) } => {
                self.groups.entry(group.clone()).or_default().metadata = Some(value.clone());
            }
            Record::Group { group, value: None } => {
                if let Some(stored) = self.groups.get_mut(group) {
                    stored.metadata = None;
                }
                self.forget_if_nothing_is_left(group);
            }
            Record::Consumer { group, record } => {
                let stored = self.groups.entry(group.clone()).or_default();
                let consumer = stored.consumer.get_or_insert_default();
                consumer.replay(record, self.epoch_on_reassign);
                if consumer.is_forgotten() {
                    stored.consumer = None;
                }
                self.forget_if_nothing_is_left(group);
            }
        }
    }

    fn forget_if_nothing_is_left(&mut self, name: &str) {
        if self.groups.get(name).is_some_and(StoredGroup::is_forgotten) {
            self.groups.remove(name);
        }
    }

    /// The group exists from now on, if it did not: somebody commits offsets for it.
    pub(super) fn begin(&mut self, name: &str) {
        self.groups.entry(name.to_owned()).or_default();
    }

    /// Takes in an offset of an open transaction.
    pub(super) fn hold(
        &mut self,
        producer: ProducerId,
        group: &str,
        partition: &TopicPartition,
        value: &CommittedOffset,
    ) {
        self.begin(group);
        self.pending.hold(producer, group, partition, value);
    }

    /// Returns the offsets of the transaction that count from now on.
    pub(super) fn end_transaction(
        &mut self,
        producer: ProducerId,
        commit: bool,
    ) -> Vec<(String, TopicPartition, CommittedOffset)> {
        let committed = self.pending.end(producer, commit);
        for (group, partition, value) in &committed {
            self.store_offset(group, partition, value);
        }
        committed
    }

    fn store_offset(&mut self, group: &str, partition: &TopicPartition, value: &CommittedOffset) {
        let group = self.groups.entry(group.to_owned()).or_default();
        if group.offsets.insert(partition.clone(), value.clone()).is_none() {
            *self.counts.entry(partition.topic.clone()).or_default() += 1;
        }
    }

    pub(super) fn has_offsets_of(&self, topic: &TopicName) -> bool {
        self.counts.contains_key(topic)
    }

    /// One group.
    #[must_use]
    pub fn group(&self, name: &str) -> Option<&StoredGroup> {
        self.groups.get(name)
    }

    /// The partitions in which a group has offsets of open transactions.
    pub fn pending_partitions(&self, group: &str) -> impl Iterator<Item = &TopicPartition> {
        self.pending.partitions_of(group)
    }

    /// All groups, by name.
    #[must_use]
    pub fn groups(&self) -> &BTreeMap<String, StoredGroup> {
        &self.groups
    }

    /// Panics on a bug of ours.
    pub(super) fn invariants(&self) {
        let mut counts = BTreeMap::new();
        for partition in self.groups.values().flat_map(|group| group.offsets.keys()) {
            *counts.entry(partition.topic.clone()).or_default() += 1;
        }
        assert_eq!(counts, self.counts, "offsets by topic");
        for (name, group) in &self.groups {
            if let Some(consumer) = &group.consumer {
                consumer.invariants(name, self.epoch_on_reassign);
            }
        }
    }
}
