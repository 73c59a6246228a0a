//! Transactions as their producers saw them, and what a reader of committed records finds when all is over.

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_engine::id::{ProducerId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::{History, RecordId};

/// A transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transaction {
    /// `transactional.id` of its producer.
    pub id: String,
    /// The producer id and epoch that it had: of two with one id the higher epoch counts.
    pub owner: (ProducerId, i16),
    /// Index into [`History::producers`].
    pub producer: u32,
    /// Numbers of its records at the producer; offsets of a group may be all there is.
    pub records: Range<u64>,
    /// When it began.
    pub began: Instant,
    /// When the producer asked for the commit; `None` if it never did.
    pub asked: Option<Instant>,
    /// When it knew the end.
    pub ended: Option<Instant>,
    /// How it ended, for its producer.
    pub end: TransactionEnd,
}

/// What the producer knows of the end of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TransactionEnd {
    /// It died, or the run ended, before it asked for a commit: nobody may ever see the records.
    Open,
    /// It was aborted, or a commit is out of the question; why, if the producer did not want it.
    Aborted(Option<String>),
    /// A commit was asked for, and nothing was heard of it.
    Unknown,
    /// It is committed.
    Committed,
}

/// What a reader of committed records found when all was over.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CommittedRead {
    /// The records and their offsets, by partition.
    pub records: BTreeMap<TopicPartition, BTreeMap<Offset, Option<RecordId>>>,
    /// How far it could read: up to the first open transaction, or the end. A partition is missing if it did not get there.
    pub stable: BTreeMap<TopicPartition, Offset>,
    /// Partitions with an open transaction that did not end: where it begins, and where the log ends.
    pub open: BTreeMap<TopicPartition, (Offset, Offset)>,
    /// Transactions that their coordinators did not end: `transactional.id` and state.
    pub unfinished: BTreeMap<String, String>,
}

impl CommittedRead {
    /// Whether readers of committed records see a record; `None` if nothing is known of its place.
    #[must_use]
    pub fn shows(&self, partition: &TopicPartition, offset: Offset) -> Option<bool> {
        let is_known = self.stable.get(partition).is_some_and(|stable| offset < *stable);
        is_known.then(|| self.records.get(partition).is_some_and(|records| records.contains_key(&offset)))
    }
}

impl History {
    /// The records of transactions that were not committed, and whether it is certain that they were not.
    #[must_use]
    pub fn uncommitted(&self) -> BTreeMap<RecordId, bool> {
        let uncommitted = self.transactions.iter().filter(|one| one.end != TransactionEnd::Committed);
        let records = uncommitted.flat_map(|one| {
            let (producer, is_certain) = (one.producer, one.end != TransactionEnd::Unknown);
            one.records.clone().map(move |sequence| (RecordId { producer, sequence }, is_certain))
        });
        records.collect()
    }

    /// Whether the final read of committed records came to the end of any partition.
    pub(crate) fn has_committed_read(&self) -> bool {
        self.committed_read.as_ref().is_some_and(|read| !read.stable.is_empty())
    }

    /// The same of one partition. A damaged batch holds the read up for good: that it has no record then does not mean that there is none.
    pub(crate) fn has_committed_read_of(&self, partition: &TopicPartition) -> bool {
        self.committed_read.as_ref().is_some_and(|read| read.stable.contains_key(partition))
    }

    /// Where the next record is for a reader at `position`, as the final read found it; `position` if it found none. Compaction may
    /// have left a gap before an open transaction, and a fetch that brings nothing moves no position.
    pub(crate) fn behind_gap(&self, partition: &TopicPartition, position: Offset) -> Offset {
        let mut log = self.final_reads.get(partition).into_iter().flatten();
        log.find(|(offset, _)| position <= *offset).map_or(position, |(offset, _)| *offset)
    }

    /// What somebody finds in a partition who reads it when all is over. A reader of committed records cannot be asked to have read
    /// one that was aborted: if it shows by then, its marker was lost, which is a matter of `transactions-atomic`.
    #[must_use]
    pub fn found(&self, partition: &TopicPartition, read_committed: bool) -> Vec<(Offset, Option<RecordId>)> {
        self.found_in(read_committed)(partition)
    }

    /// The same for many partitions: it walks through the transactions only once.
    pub(crate) fn found_in(
        &self,
        read_committed: bool,
    ) -> impl Fn(&TopicPartition) -> Vec<(Offset, Option<RecordId>)> {
        let uncommitted = read_committed.then(|| self.uncommitted());
        move |partition| {
            let all = self.final_reads.get(partition).into_iter().flatten().copied();
            let Some(uncommitted) = &uncommitted else { return all.collect() };
            let counts = |(offset, record): &(Offset, Option<RecordId>)| {
                let is_aborted = record.and_then(|record| uncommitted.get(&record));
                match &self.committed_read {
                    Some(committed) => {
                        is_aborted != Some(&true) && committed.shows(partition, *offset) == Some(true)
                    }
                    None => is_aborted.is_none(),
                }
            };
            all.filter(counts).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn a_reader_is_behind_a_gap_only_if_the_final_read_found_a_later_record() {
        let mut sample = Sample::new();
        sample
            .history
            .final_reads
            .insert(sample.partition.clone(), vec![(Offset(2), None), (Offset(7), None)]);
        let next = |position: i64| sample.history.behind_gap(&sample.partition, Offset(position)).0;
        assert_eq!(next(3), 7);
        assert_eq!(next(2), 2, "there is a record");
        assert_eq!(next(8), 8, "the final read got no further");
    }
}
