//! The offsets of open transactions. Every commit and every fetch of an offset asks for them, so they are kept by group and partition.

use std::collections::BTreeMap;

use super::record::CommittedOffset;
use crate::id::{ProducerId, TopicPartition};

#[derive(Clone, PartialEq, Debug)]
struct PendingOffset {
    producer: ProducerId,
    value: CommittedOffset,
    /// A later one counts already.
    is_overtaken: bool,
}

/// Offsets that count if their transactions are committed.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct PendingOffsets {
    /// By group and partition, in the order of the log, one of each producer. Nothing here is empty.
    offsets: BTreeMap<String, BTreeMap<TopicPartition, Vec<PendingOffset>>>,
    /// What each producer has written in its transaction, in the order of the log: also what was replaced or forgotten since.
    written: BTreeMap<ProducerId, Vec<(String, TopicPartition)>>,
}

impl PendingOffsets {
    pub(super) fn hold(
        &mut self,
        producer: ProducerId,
        group: &str,
        partition: &TopicPartition,
        value: &CommittedOffset,
    ) {
        let all = self.offsets.entry(group.to_owned()).or_default().entry(partition.clone()).or_default();
        all.retain(|old| old.producer != producer);
        all.push(PendingOffset { producer, value: value.clone(), is_overtaken: false });
        self.written.entry(producer).or_default().push((group.to_owned(), partition.clone()));
    }

    /// An offset was committed without a transaction.
    pub(super) fn overtake(&mut self, group: &str, partition: &TopicPartition) {
        self.at(group, partition).into_iter().flatten().for_each(|older| older.is_overtaken = true);
    }

    pub(super) fn forget(&mut self, group: &str, partition: &TopicPartition) {
        let Some(partitions) = self.offsets.get_mut(group) else { return };
        partitions.remove(partition);
        if partitions.is_empty() {
            self.offsets.remove(group);
        }
    }

    /// Takes the offsets of a transaction out. Returns those that count from now on, in the order of the log.
    pub(super) fn end(
        &mut self,
        producer: ProducerId,
        commit: bool,
    ) -> Vec<(String, TopicPartition, CommittedOffset)> {
        let mut committed = Vec::new();
        // From the end: what was written twice has the place of the second time.
        for (group, partition) in self.written.remove(&producer).into_iter().flatten().rev() {
            let Some(all) = self.at(&group, &partition) else { continue };
            let Some(place) = all.iter().position(|pending| pending.producer == producer) else { continue };
            let PendingOffset { value, is_overtaken, .. } = all.remove(place);
            let counts = commit && !is_overtaken;
            all.iter_mut().take(place).for_each(|older| older.is_overtaken |= counts);
            if all.is_empty() {
                self.forget(&group, &partition);
            }
            if counts {
                committed.push((group, partition, value));
            }
        }
        committed.reverse();
        committed
    }

    /// Whether a transaction is open that commits an offset of this partition.
    pub(super) fn has(&self, group: &str, partition: &TopicPartition) -> bool {
        self.offsets.get(group).is_some_and(|partitions| partitions.contains_key(partition))
    }

    /// The partitions of which open transactions commit offsets for a group.
    pub(super) fn partitions_of(&self, group: &str) -> impl Iterator<Item = &TopicPartition> {
        self.offsets.get(group).into_iter().flat_map(BTreeMap::keys)
    }

    /// Those that nothing has overtaken, each with its group and partition.
    pub(super) fn newest(&self) -> impl Iterator<Item = (&str, &TopicPartition, &CommittedOffset)> {
        self.offsets.iter().flat_map(|(group, partitions)| {
            partitions.iter().flat_map(move |(partition, all)| {
                let newest = all.iter().filter(|pending| !pending.is_overtaken);
                newest.map(move |pending| (group.as_str(), partition, &pending.value))
            })
        })
    }

    fn at(&mut self, group: &str, partition: &TopicPartition) -> Option<&mut Vec<PendingOffset>> {
        self.offsets.get_mut(group)?.get_mut(partition)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::epoch::LeaderEpoch;
    use crate::offset::Offset;
    use crate::time::Timestamp;

    fn value(offset: i64) -> CommittedOffset {
        CommittedOffset {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch::NONE,
            metadata: String::new(),
            committed_at: Timestamp(0),
            expires_at: None,
            topic_id: None,
        }
    }

    proptest! {
        /// Each offset is the number of the step that wrote it.
        #[test]
        fn an_offset_counts_unless_a_later_one_does(
            steps in prop::collection::vec((0..8, 0..3_i64, prop::sample::select(vec!["a", "b"]), 0..2), 0..60),
        ) {
            let mut pending = PendingOffsets::default();
            let (mut open, mut counting) = (Vec::new(), BTreeMap::new());
            for (step, (kind, producer, group, index)) in (0..).zip(steps) {
                let (producer, partition) = (ProducerId(producer), TopicPartition::new("orders", index));
                let key = (group, partition.clone());
                match kind {
                    0..4 => {
                        pending.hold(producer, group, &partition, &value(step));
                        open.retain(|(by, of, _)| (by, of) != (&producer, &key));
                        open.push((producer, key.clone(), step));
                    }
                    4 => {
                        pending.overtake(group, &partition);
                        counting.insert(key.clone(), step);
                    }
                    5 => {
                        pending.forget(group, &partition);
                        open.retain(|(_, of, _)| *of != key);
                    }
                    _ => {
                        let (commit, mut expected) = (kind == 6, Vec::new());
                        for (_, of, written) in open.extract_if(.., |(by, ..)| *by == producer) {
                            if commit && counting.get(&of) < Some(&written) {
                                counting.insert(of.clone(), written);
                                expected.push((of.0.to_owned(), of.1, value(written)));
                            }
                        }
                        prop_assert_eq!(pending.end(producer, commit), expected);
                    }
                }
                prop_assert_eq!(pending.has(group, &partition), open.iter().any(|(_, of, _)| *of == key));
                let newest = open.iter().filter(|(_, of, written)| counting.get(of) < Some(written));
                prop_assert_eq!(pending.newest().count(), newest.count());
            }
            (0..3).for_each(|producer| drop(pending.end(ProducerId(producer), false)));
            prop_assert_eq!(pending, PendingOffsets::default());
        }
    }
}
