//! Checkers of transactions: one property, one file.
//!
//! They compare what producers were told of their transactions with what a reader of committed records finds when all is
//! over. Only records are judged whose place that reader got past. Where retention or compaction has been, the markers tell.

pub mod exactly_once_processing;
mod miscounted;
pub mod no_aborted_read;
mod results;
pub mod transactions_atomic;
pub mod transactions_end;
pub mod zombie_producer_fenced;

#[cfg(test)]
pub(crate) mod sample;

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;

use super::FinishedRun;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{RecordId, Send, Transaction};
use crate::evidence::view::PartitionView;
use tribunal_engine::time::Instant;

/// A record of a transaction that is, or is not, as its producer was told.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Torn {
    /// Where it stands.
    pub place: (TopicPartition, Offset),
    /// Who was given it reads everything, not only what is committed.
    pub reads_all: bool,
    /// It is missing; otherwise it is there and should not be.
    pub is_missing: bool,
    /// Its transaction, as an index into the history.
    pub transaction: usize,
    /// Where another record of it counts, if only that shows how it ended.
    pub counted: Option<(TopicPartition, Offset)>,
}

/// Whether readers of committed records see a record, or did until it was removed.
fn counts(
    run: &FinishedRun<'_>,
    record: RecordId,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<bool> {
    is_seen(run, partition, offset).or_else(|| run.counted_at(record, partition, offset))
}

/// Whether readers of committed records see an acknowledged record. `None` if that cannot be known: nobody looked, retention or
/// compaction has come as far, or an open transaction stands before it.
fn is_seen(run: &FinishedRun<'_>, partition: &TopicPartition, offset: Offset) -> Option<bool> {
    if offset < run.view.partitions.get(partition).map_or(Offset::ZERO, PartitionView::whole_from) {
        return None;
    }
    let is_shown = run.history.committed_read.as_ref()?.shows(partition, offset)?;
    // A broker that crashed in a compaction ends it when it starts, and tells nothing of that.
    let is_gap = || {
        let log = run.history.final_reads.get(partition).map_or(&[][..], Vec::as_slice);
        log.binary_search_by_key(&offset, |(at, _)| *at).is_err()
    };
    (is_shown || !run.history.compacted.contains(partition) || !is_gap()).then_some(is_shown)
}

/// Where readers of committed records find each record.
fn found<'a>(run: &FinishedRun<'a>) -> BTreeMap<RecordId, (&'a TopicPartition, Offset)> {
    let read = run.history.committed_read.iter().flat_map(|read| &read.records);
    let of_partition =
        |(partition, records): (&'a TopicPartition, &'a BTreeMap<Offset, Option<RecordId>>)| {
            records.iter().filter_map(move |(offset, record)| Some(((*record)?, (partition, *offset))))
        };
    read.flat_map(of_partition).collect()
}

/// The records of a transaction, by their numbers.
fn records(transaction: &Transaction) -> impl Iterator<Item = RecordId> + use<> {
    let producer = transaction.producer;
    transaction.records.clone().map(move |sequence| RecordId { producer, sequence })
}

/// The acknowledged records of a transaction, with their places.
fn written<'a>(
    run: &FinishedRun<'a>,
    transaction: &Transaction,
) -> impl Iterator<Item = (&'a Send, &'a TopicPartition, Offset)> + use<'a> {
    let place = |sequence: u64| usize::try_from(sequence).unwrap_or(usize::MAX);
    let range = place(transaction.records.start)..place(transaction.records.end);
    let sends = run.history.sends.get(transaction.producer as usize).and_then(|sends| sends.get(range));
    sends.into_iter().flatten().filter_map(|send| {
        let (partition, offset) = send.acknowledged()?;
        Some((send, partition, offset?))
    })
}

/// Why some committed records were not read at the end, if a log is the reason.
fn why_unread(run: &FinishedRun<'_>) -> Option<String> {
    let history = run.history;
    history.why_unread(|name| !history.has_committed_read_of(name)).or_else(|| {
        let mut written = history.final_reads.iter().filter(|(_, log)| !log.is_empty());
        let (name, _) = written.find(|(name, _)| !history.has_committed_read_of(name))?;
        history
            .has_committed_read()
            .then(|| format!("the committed records of {name} could not be read at the end"))
    })
}

impl Torn {
    /// Its subject. It was certain once the producer knew the outcome, and each record had the marker that it still has.
    fn subject<'s, 'r: 's>(&'s self, run: &FinishedRun<'r>) -> Option<Subject<'s>> {
        let one = run.history.transactions.get(self.transaction)?;
        let subject = Subject::new(Reach::Clients, one.ended.unwrap_or(Instant::START))
            .written_by([run.producer(one.producer)?.name])
            .of_producer(one.producer)
            .read_at_the_end();
        let places = [&self.place].into_iter().chain(&self.counted);
        Some(places.fold(subject, |subject, (partition, offset)| {
            let (marker, at) = run.decided(one, partition, *offset);
            subject.at(partition, *offset..=marker).not_before(at)
        }))
    }
}
