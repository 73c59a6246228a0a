//! Which of the records that members have written count, also where retention or compaction has removed them since.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;

use super::super::FinishedRun;
use crate::evidence::history::{RecordId, Send};
use crate::evidence::view::Cut;

/// Results, each with whether it counts for certain, by the group's table and the place of their record.
pub(super) type Results<'a> = BTreeMap<(&'a str, &'a TopicPartition, Offset), Vec<(RecordId, bool)>>;

/// The results that count, and those that may have counted when they were removed.
pub(super) fn results<'a>(run: &FinishedRun<'a>, uncommitted: &BTreeMap<RecordId, bool>) -> Results<'a> {
    let history = run.history;
    let key = |result: RecordId| {
        let table = history.producers.get(result.producer as usize)?.table.as_deref()?;
        history.derived.get(&result).map(|(partition, offset)| (table, partition, *offset))
    };
    let mut found = Results::new();
    let read = history.committed_read.iter().flat_map(|read| read.records.values().flatten());
    for (key, result) in read.filter_map(|(_, record)| key((*record)?).zip(*record)) {
        found.entry(key).or_default().push((result, true));
    }
    // With acks=0 only readers know where a result stood.
    let seen: LazyCell<BTreeMap<RecordId, Offset>, _> =
        LazyCell::new(|| history.final_reads.keys().flat_map(|partition| run.stored_in(partition)).collect());
    // Whether it is certain that the result was in the log until it was removed.
    let was_removed = |result: RecordId| {
        let send = history.send(result)?;
        let (partition, offset) = send.acknowledged()?;
        let state = run.partition(partition).filter(|state| Offset::ZERO < state.whole_from())?;
        let Some(offset) = offset.or_else(|| (*seen).get(&result).copied()) else {
            return (!run.was_lost_before_cleaning(send)).then_some(false);
        };
        if is_known_not_to_count(run, send, partition, offset) {
            return None;
        }
        if offset < state.log_start && run.retention(partition, offset, send).is_some() {
            return Some(true);
        }
        let took_it = |cut: &Cut| cut.to <= offset && cut.lost.last().is_some_and(|last| offset <= last.last);
        (offset < state.compacted_before).then(|| !state.cuts.iter().any(took_it))
    };
    for result in history.derived.keys().filter(|result| uncommitted.get(result) != Some(&true)) {
        let Some((is_certain, key)) = was_removed(*result).and_then(|it| Some((it, key(*result)?))) else {
            continue;
        };
        let known = found.entry(key).or_default();
        // Compaction may have kept it, and retention may have come after the final read.
        if known.iter().all(|(other, _)| other != result) {
            known.push((*result, is_certain && !uncommitted.contains_key(result)));
        }
    }
    found
}

/// Whether a result was aborted, or lost, where its log has been cleaned since.
fn is_known_not_to_count(
    run: &FinishedRun<'_>,
    send: &Send,
    partition: &TopicPartition,
    offset: Offset,
) -> bool {
    match run.counted_at(send.record, partition, offset) {
        Some(counted) => !counted,
        None => run.history.compacted.contains(partition) && run.was_lost_before_cleaning(send),
    }
}

/// Whether a result may be there and not be seen: its topic is compacted or cut, or an open transaction stands before it.
pub(super) fn may_be_hidden(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
    record: Option<RecordId>,
) -> bool {
    let mut sends =
        run.results_of(partition, offset, record).into_iter().filter_map(|record| run.history.send(record));
    sends.any(|send| {
        let writer = run.producer(send.record.producer);
        let placed = writer
            .zip(send.placed)
            .map(|(writer, partition)| TopicPartition { topic: writer.topic.clone(), partition });
        let acknowledged = send.acknowledged();
        let Some(place) = acknowledged.map(|(partition, _)| partition).or(placed.as_ref()) else {
            return false;
        };
        let is_gone = match acknowledged {
            Some((_, Some(offset))) => is_known_not_to_count(run, send, place, offset),
            Some((_, None)) => run.history.compacted.contains(place) && run.was_lost_before_cleaning(send),
            None => run.was_fenced_in(send.record, place),
        };
        if is_gone {
            return false;
        }
        let is_cut = || run.partition(place).is_some_and(|state| state.log_start > Offset::ZERO);
        let is_open =
            || run.history.committed_read.as_ref().is_some_and(|read| read.open.contains_key(place));
        run.history.compacted.contains(place) || is_open() || acknowledged.is_none() && is_cut()
    })
}

/// Why nobody knows whether a result that may have been removed was ever stored.
pub(super) fn why_unseen(run: &FinishedRun<'_>, result: RecordId) -> Option<String> {
    let (partition, offset) = run.history.send(result)?.acknowledged()?;
    offset.or_else(|| run.removed_from(partition, result)).is_none().then(|| {
        format!("output records with acks=0 may have been lost, or removed from {partition} before any consumer read them: add a consumer for that topic")
    })
}
