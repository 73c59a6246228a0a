//! Decides which acknowledged records become offset syncs.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;

use crate::OffsetSync;

/// If so many syncs of a partition wait, a new one replaces the last.
const DUE_MAX: usize = 64;

#[derive(Clone, Copy)]
struct Partition {
    /// The last record: its offsets at the source and at the target.
    last: (Offset, Offset),
    /// The target's offset in the last sync that was due at once.
    synced: Offset,
    /// The last record has no sync, and gets one with the next offset flush (KAFKA-15906).
    is_delayed: bool,
}

/// The syncs of one life of a mirror.
pub(crate) struct SyncQueue {
    /// `offset.lag.max`.
    lag_max: i64,
    partitions: BTreeMap<TopicPartition, Partition>,
    /// Those that wait to be written, the oldest first.
    due: BTreeMap<TopicPartition, Vec<(Offset, Offset)>>,
}

impl SyncQueue {
    pub(crate) fn new(lag_max: i64) -> SyncQueue {
        SyncQueue { lag_max, partitions: BTreeMap::new(), due: BTreeMap::new() }
    }

    /// Notes that the target has acknowledged a record. Returns whether a sync is due.
    pub(crate) fn note(&mut self, partition: &TopicPartition, upstream: Offset, downstream: Offset) -> bool {
        let last = (upstream, downstream);
        if let Some(known) = self.partitions.get_mut(partition)
            && upstream.0 - known.last.0.0 == 1
            && downstream >= known.last.1
            && downstream.0 - (known.synced.0 + 1) < self.lag_max
        {
            *known = Partition { last, is_delayed: true, ..*known };
            return false;
        }
        self.partitions.insert(partition.clone(), Partition { last, synced: downstream, is_delayed: false });
        push(self.due.entry(partition.clone()).or_default(), last);
        true
    }

    /// Makes the last record of every partition due, unless it has a sync.
    pub(crate) fn flush(&mut self) {
        for (name, partition) in self.partitions.iter_mut().filter(|(_, partition)| partition.is_delayed) {
            partition.is_delayed = false;
            push(self.due.entry(name.clone()).or_default(), partition.last);
        }
    }

    pub(crate) fn take_due(&mut self) -> Vec<OffsetSync> {
        let due = std::mem::take(&mut self.due).into_iter();
        let all = due.flat_map(|(partition, own)| own.into_iter().map(move |sync| (partition.clone(), sync)));
        all.map(|(partition, (upstream, downstream))| OffsetSync { partition, upstream, downstream })
            .collect()
    }

    /// The copy of a partition is gone, so its syncs mean nothing.
    pub(crate) fn forget(&mut self, partition: &TopicPartition) {
        self.partitions.remove(partition);
        self.due.remove(partition);
    }

    /// A sync could not be written. It is due again, unless a newer one is.
    pub(crate) fn retry(&mut self, sync: OffsetSync) {
        self.due.entry(sync.partition).or_insert_with(|| vec![(sync.upstream, sync.downstream)]);
    }
}

fn push(due: &mut Vec<(Offset, Offset)>, sync: (Offset, Offset)) {
    due.truncate(DUE_MAX - 1);
    due.push(sync);
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::PartitionIndex;

    use super::*;

    /// The source offsets that are synced at once, and with the next flush.
    fn synced(records: impl IntoIterator<Item = (i64, i64)>) -> (Vec<i64>, Vec<i64>) {
        let partition = TopicPartition { topic: "orders".into(), partition: PartitionIndex(0) };
        let (mut queue, mut at_once) = (SyncQueue::new(100), Vec::new());
        for (upstream, downstream) in records {
            queue.note(&partition, Offset(upstream), Offset(downstream));
            at_once.extend(queue.take_due().iter().map(|sync| sync.upstream.0));
        }
        queue.flush();
        (at_once, queue.take_due().iter().map(|sync| sync.upstream.0).collect())
    }

    #[test]
    fn the_first_record_after_a_start_is_synced() {
        assert_eq!(synced([(40, 7)]), (vec![40], vec![]));
    }

    #[test]
    fn a_sync_is_due_when_a_translation_would_be_too_old_and_the_rest_waits_for_the_flush() {
        assert_eq!(synced((0..250).map(|offset| (offset, offset))), (vec![0, 101, 202], vec![249]));
    }

    #[test]
    fn a_burst_keeps_its_first_syncs_and_its_last() {
        let (partition, mut queue) = (TopicPartition::new("orders", 0), SyncQueue::new(0));
        (0..100).for_each(|offset| _ = queue.note(&partition, Offset(offset), Offset(offset)));
        let due: Vec<i64> = queue.take_due().iter().map(|sync| sync.upstream.0).collect();
        assert_eq!(due, (0..63).chain([99]).collect::<Vec<_>>());
    }

    #[test]
    fn a_record_after_a_marker_is_synced() {
        assert_eq!(synced([(6, 0), (7, 1), (9, 2)]), (vec![6, 9], vec![]));
    }

    #[test]
    fn a_truncated_target_is_synced_at_once() {
        assert_eq!(synced([(10, 50), (11, 51), (12, 30), (13, 31)]), (vec![10, 12], vec![13]));
    }
}
