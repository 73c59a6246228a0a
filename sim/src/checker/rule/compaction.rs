//! What compaction may have removed: records whose key was written again, and those of aborted transactions.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::Excuse;
use super::late_request::decided_by_a_late_request;
use crate::evidence::history::{Send, TransactionEnd};

/// Whether compaction may have removed a record because of another loss: the later record of its key, for which it made way, is
/// gone, or hidden by a rotten offset; or the end of a transaction is gone, so that this record or that one counts as aborted; or
/// that one counts though it should not.
pub(super) fn compacted_away(
    run: &FinishedRun<'_>,
    send: &Send,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<Excuse> {
    let end = run.partition(partition).map(|state| state.compacted_before).filter(|end| offset < *end)?;
    let hidden = |one: &Send| run.misplaced(partition, one.acknowledged()?.1.filter(|at| *at < end)?);
    let aborted = |one: &Send| {
        let at = one.acknowledged()?.1?;
        run.marker_of_record_lost(one.record, partition, at)
            .or_else(|| run.aborted_instead(one.record, partition, at))
    };
    let mut later = later_of_its_key(run, send, partition, offset).peekable();
    let lost = later.peek().and_then(|_| run.compacted_copies_lost(partition, offset));
    lost.or_else(|| later.chain([send]).find_map(aborted))
        .or_else(|| replaced_by_an_unwanted_commit(run, send, partition, offset))
        .or_else(|| later_of_its_key(run, send, partition, offset).find_map(hidden))
}

/// Whether a record made way for one that its producer did not commit: its transaction was never ended and the next commit took it
/// along, or a late request to commit an earlier one did.
fn replaced_by_an_unwanted_commit(
    run: &FinishedRun<'_>,
    send: &Send,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<Excuse> {
    let committed = run.history.committed_read.as_ref()?.records.get(partition)?;
    let end = run.partition(partition)?.compacted_before;
    committed.range(offset.next()..).take_while(|(at, _)| **at < end).find_map(|(at, record)| {
        let later =
            run.history.send((*record)?).filter(|later| later.key.is_some() && later.key == send.key)?;
        let (number, one) =
            run.transaction_of(later.record).filter(|(_, one)| one.end != TransactionEnd::Committed)?;
        run.end_lost(one, partition, *at).or_else(|| decided_by_a_late_request(run, number))
    })
}

/// Whether compaction may have removed a record at a time, because its key had been written again or its transaction was aborted.
pub(in crate::checker) fn was_cleaned_up(
    run: &FinishedRun<'_>,
    send: &Send,
    partition: &TopicPartition,
    offset: Offset,
    at: Instant,
) -> bool {
    let committed = run.history.committed_read.as_ref().and_then(|read| read.records.get(partition));
    let was_aborted = || {
        let has_failed =
            run.transaction_of(send.record).is_some_and(|(_, one)| one.end != TransactionEnd::Committed);
        committed.is_none_or(|committed| !committed.contains_key(&offset))
            && (has_failed || run.aborted_instead(send.record, partition, offset).is_some())
    };
    let end = run.compacted_before(partition, at);
    // Without idempotence a retry is the later record of its own key.
    let is_seen_later = |(to, retry): (&TopicPartition, Option<Offset>)| {
        to == partition && retry.is_some_and(|retry| offset < retry && retry < end)
    };
    let was_sent_again = send.key.is_some() && send.acknowledged().is_some_and(is_seen_later);
    offset < end
        && (was_aborted()
            || was_sent_again
            || later_of_its_key(run, send, partition, offset).any(|later| later.invoked <= at))
}

/// The records with the key of one at `offset` that stand behind it, or may.
fn later_of_its_key<'a>(
    run: &'a FinishedRun<'_>,
    send: &'a Send,
    partition: &'a TopicPartition,
    offset: Offset,
) -> impl Iterator<Item = &'a Send> {
    let same = run.sends_with(send.key).iter().rev().copied().filter(|other| other.record != send.record);
    same.filter(move |other| match other.acknowledged() {
        Some((to, Some(at))) => to == partition && at > offset,
        // Where it went, and whether, is not known.
        _ => other.completed.is_none_or(|completed| completed >= send.invoked),
    })
}
