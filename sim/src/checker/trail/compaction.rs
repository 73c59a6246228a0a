//! What compaction may have removed: records whose key was written again, those of aborted transactions, and old tombstones.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use crate::evidence::history::{Send, TransactionEnd};
use crate::evidence::view::ClusterEventKind;
use tribunal_engine::event::Event;

/// Whether compaction may have removed a record at a time, because its key had been written again, its transaction was aborted, or
/// it was a tombstone that had expired.
pub(in crate::checker) fn was_cleaned_up(
    run: &FinishedRun<'_>,
    send: &Send,
    partition: &TopicPartition,
    offset: Offset,
    at: Instant,
) -> bool {
    let committed = run.history.committed_read.as_ref().and_then(|read| read.records.get(partition));
    let was_aborted = || {
        let is_aborted = || {
            run.transaction_of(send.record)
                .and_then(|(_, one)| run.next_marker(partition, one.owner.0, offset))
                == Some(false)
        };
        let has_failed =
            run.transaction_of(send.record).is_some_and(|(_, one)| one.end != TransactionEnd::Committed);
        committed.is_none_or(|committed| !committed.contains_key(&offset)) && (has_failed || is_aborted())
    };
    let end = compacted_before(run, partition, at);
    // Without idempotence a retry is the later record of its own key.
    let is_seen_later = |(to, retry): (&TopicPartition, Option<Offset>)| {
        to == partition && retry.is_some_and(|retry| offset < retry && retry < end)
    };
    let was_sent_again = send.key.is_some() && send.acknowledged().is_some_and(is_seen_later);
    offset < end
        && (was_aborted()
            || was_sent_again
            || run.history.is_tombstone(send.record)
                && run.may_have_expired(partition, offset, send.invoked, at)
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

/// How far compaction had come on any replica at a time.
fn compacted_before(run: &FinishedRun<'_>, partition: &TopicPartition, at: Instant) -> Offset {
    let earlier = run.happenings_of(partition).iter().take_while(|cluster_event| cluster_event.at <= at);
    let ends = earlier.filter_map(|cluster_event| match cluster_event.what {
        ClusterEventKind::Event(Event::Compacted { to, .. }) => Some(to),
        _ => None,
    });
    ends.max().unwrap_or(Offset::ZERO)
}
