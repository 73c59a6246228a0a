//! Tombstones that compaction may have removed after `delete.retention.ms`, and the older records of their keys.
//!
//! The retention of a tombstone begins with the first compaction that keeps it. No event says when that one began, but it was after
//! the tombstone had been sent. So a tombstone may be gone once a replica has compacted its offset that long after the send.

use std::collections::BTreeMap;

use tribunal_engine::event::Event;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};

use super::super::FinishedRun;
use crate::evidence::history::{RecordId, Send, SendOutcome};
use crate::evidence::view::ClusterEventKind;

/// Brokers count in whole milliseconds.
const TICK: Duration = Duration::from_millis(1);

impl FinishedRun<'_> {
    /// The `delete.retention.ms` of a compacted topic.
    pub(in crate::checker) fn delete_retention(&self, topic: &TopicName) -> Option<i64> {
        let log = &self.plan.topics.iter().find(|one| one.name == *topic)?.config.log;
        log.cleanup.compact.then_some(log.delete_retention_millis)
    }

    /// Whether a tombstone that was written after `written`, at `offset` or later, may have been removed by the time `at`.
    pub(in crate::checker) fn may_have_expired(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        written: Instant,
        at: Instant,
    ) -> bool {
        let Some(millis) = self.delete_retention(&partition.topic) else { return false };
        let kept = Duration::from_millis(u64::try_from(millis).unwrap_or(0)).saturating_sub(TICK);
        let all = self.happenings_of(partition);
        let earlier = all[..all.partition_point(|it| it.at <= at)].iter().rev();
        earlier.take_while(|it| written <= it.at && it.at.since(written) >= kept).any(|it| match it.what {
            ClusterEventKind::Event(Event::Compacted { to, .. }) => offset < to,
            // A broker that crashed in a compaction completes it when it starts, and reports nothing of that.
            ClusterEventKind::Event(Event::Recovered { end, .. }) => offset < end,
            _ => false,
        })
    }

    /// The offset of a record in a partition, if no copy of it can be anywhere else. A request that timed out may be written after
    /// its retry.
    fn only_offset_of(&self, send: &Send) -> Option<Offset> {
        let (partition, offset) = send.acknowledged()?;
        let config = self.producer(send.record.producer)?.config;
        let took = send.completed?.since(send.invoked);
        let may_have_copies = offset.is_some()
            && !config.enable_idempotence
            && config.retries > 0
            && took >= config.linger + config.retry_backoff / 2;
        offset.or_else(|| self.removed_from(partition, send.record)).filter(|_| !may_have_copies)
    }
}

/// The tombstones of one key that are not in a log at the end, although nothing but compaction can have removed them.
#[derive(Clone, Copy, Debug, Default)]
struct OfKey {
    /// The highest offset of those that have expired, and their last acknowledgment.
    expired: Option<(Offset, Instant)>,
    /// When the first one was sent whose offset is not known.
    unplaced: Option<Instant>,
}

/// The keys that tombstones may have deleted without leaving a record, by partition.
#[derive(Debug, Default)]
pub(in crate::checker) struct DeletedKeys<'a>(BTreeMap<(&'a TopicPartition, u64), OfKey>);

impl<'a> DeletedKeys<'a> {
    /// `is_candidate` says whether a tombstone may have counted in a partition, and is not there at the end.
    pub(in crate::checker) fn of(
        run: &FinishedRun<'a>,
        is_candidate: impl Fn(&TopicPartition, RecordId) -> bool,
    ) -> DeletedKeys<'a> {
        let history = run.history;
        let mut keys = DeletedKeys::default();
        let tombstones = history.tombstones.iter().filter_map(|record| history.send(*record));
        for send in tombstones.filter(|send| !matches!(send.outcome, SendOutcome::Failed(_))) {
            let Some((key, writer)) = send.key.zip(run.producer(send.record.producer)) else { continue };
            let partitions: Vec<&TopicPartition> = match send.acknowledged() {
                Some((partition, _)) => history.compacted.get(partition).into_iter().collect(),
                None => history.compacted.iter().filter(|name| name.topic == *writer.topic).collect(),
            };
            for partition in partitions {
                if is_candidate(partition, send.record) && !run.was_lost_before_cleaning(send) {
                    keys.add(run, (partition, key), send);
                }
            }
        }
        keys
    }

    fn add(&mut self, run: &FinishedRun<'_>, key: (&'a TopicPartition, u64), send: &Send) {
        let known = self.0.entry(key).or_default();
        match run.only_offset_of(send).zip(send.completed) {
            Some((offset, at)) if run.may_have_expired(key.0, offset, send.invoked, run.end) => {
                let (highest, last) = known.expired.unwrap_or((offset, at));
                known.expired = Some((highest.max(offset), last.max(at)));
            }
            Some(_) => {}
            None => {
                known.unplaced = Some(known.unplaced.map_or(send.invoked, |first| first.min(send.invoked)));
            }
        }
    }

    /// Whether a record may be such a tombstone, or an older record of its key. With acks=0 its `offset` is not known.
    pub(in crate::checker) fn cover(
        &self,
        run: &FinishedRun<'_>,
        send: &Send,
        partition: &TopicPartition,
        offset: Option<Offset>,
    ) -> bool {
        let Some(known) = send.key.and_then(|key| self.0.get(&(partition, key))) else { return false };
        let offset = offset.or_else(|| run.removed_from(partition, send.record));
        let is_older =
            |(highest, last): (Offset, Instant)| offset.map_or(send.invoked <= last, |own| own <= highest);
        let may_be_older = |first: Instant| {
            run.may_have_expired(partition, offset.unwrap_or(Offset::ZERO), first.max(send.invoked), run.end)
        };
        known.expired.is_some_and(is_older) || known.unplaced.is_some_and(may_be_older)
    }
}
