//! What a broker does for its logs without being asked: retention, timed flushes, checkpoints of recovery points and high
//! watermarks.
//!
//! Each goes over all logs at its interval, as the tasks of Kafka's `LogManager` do. `flush.ms` therefore does nothing
//! while `log.flush.scheduler.interval.ms` has its default: nobody looks. It counts from the end of the last timed sync that
//! had records to write. So the first record after a quiet time is synced at the next look, and a busy log whose `flush.ms`
//! equals the interval is synced at every second look. Both are as in Kafka.

use std::collections::BTreeMap;
use std::hint::cold_path;

use super::{Broker, DiskWait, Marks};
use crate::id::TopicPartition;
use crate::log::LogIo;
use crate::machine::{Effects, Wakeup};
use crate::offset::Offset;
use crate::replica::Replica;
use crate::time::{Duration, Instant, Now, earliest};

/// When what is due.
#[derive(Debug, Default)]
pub(super) struct Maintenance {
    retention: Option<Instant>,
    compacted: Option<Instant>,
    checkpoint: Option<Instant>,
    high_watermarks: Option<Instant>,
    flush: Option<Instant>,
    flushed: BTreeMap<TopicPartition, Flushed>,
}

/// The last timed sync of a log.
#[derive(Debug)]
struct Flushed {
    /// When it ended, or can end at the earliest. Before the first one: when the log was first seen.
    at: Instant,
    /// How far it goes, while it is under way.
    until: Option<Offset>,
}

/// How soon after its first committed record a partition is noted: logs that are gone at the next start are missed by that.
const FIRST_NOTE_AFTER: Duration = Duration::from_millis(100);

/// A sync ends at least so much later than the look that began it.
const SHORTEST_SYNC: Duration = Duration::from_millis(1);

impl Maintenance {
    /// Something of a partition is committed, and was not before.
    pub(super) fn note_soon(&mut self, now: Instant) {
        let soon = now.after(FIRST_NOTE_AFTER);
        self.high_watermarks = self.high_watermarks.map(|due| due.min(soon));
    }

    /// A sync of a log has ended, with the records before `end`.
    pub(super) fn note_synced(&mut self, now: Instant, partition: &TopicPartition, end: Offset) {
        if let Some(last) = self.flushed.get_mut(partition)
            && last.until.take_if(|until| *until <= end).is_some()
        {
            last.at = last.at.max(now);
        }
    }

    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        let logs = earliest(earliest(self.retention, self.compacted), self.flush);
        earliest(logs, earliest(self.checkpoint, self.high_watermarks)).map(|at| (at, Wakeup::Maintenance))
    }
}

/// True if `next` has come; it is then moved on by `interval`. The first time is an interval from now. What is to
/// happen after more than a century never does, and nothing is repeated with an interval of zero, as in Kafka.
fn is_due(next: &mut Option<Instant>, now: Instant, interval: Duration) -> bool {
    const NEVER: Duration = Duration::from_secs(100 * 365 * 24 * 60 * 60);
    if interval >= NEVER || interval.is_zero() {
        // A time that stayed here would wake the broker again and again.
        *next = None;
        return false;
    }
    let due = next.is_some_and(|at| at <= now);
    if due || next.is_none() {
        cold_path();
        *next = Some(now.after(interval));
    }
    due
}

impl Broker {
    /// Does what is due.
    pub(super) fn maintain(&mut self, now: Now, effects: &mut Effects) {
        let config = &self.settings.config;
        let (retention, checkpoint, high_watermarks, flush) = (
            config.log_retention_check_interval,
            config.log_flush_offset_checkpoint_interval,
            config.replica_high_watermark_checkpoint_interval,
            config.log_flush_scheduler_interval,
        );
        self.maintenance.retention.get_or_insert_with(|| now.mono.after(config.log_initial_task_delay));
        if is_due(&mut self.maintenance.retention, now.mono, retention) {
            self.enforce_retention(now, false, effects);
        }
        // The cleaner deletes where it compacts, too.
        let cleaner = self.cleaner_backoff();
        let cleans = self.settings.config.log_cleaner_enable;
        self.maintenance.compacted = self.maintenance.compacted.map(|at| at.min(now.mono.after(cleaner)));
        if cleans && is_due(&mut self.maintenance.compacted, now.mono, cleaner) {
            self.enforce_retention(now, true, effects);
        }
        if is_due(&mut self.maintenance.checkpoint, now.mono, checkpoint) {
            // One after the other: a log must know which of them speaks of it.
            if !self.disk.values().any(|wait| matches!(wait, DiskWait::RecoveryPoints(_))) {
                self.note_recovery_points(effects);
            }
        }
        if is_due(&mut self.maintenance.high_watermarks, now.mono, high_watermarks) {
            self.note_high_watermarks(effects);
        }
        if is_due(&mut self.maintenance.flush, now.mono, flush) {
            let mut flushed = std::mem::take(&mut self.maintenance.flushed);
            flushed.retain(|partition, _| self.replicas.contains_key(partition));
            self.for_each_log(
                now,
                effects,
                |_| true,
                |replica, io, _| {
                    let millis = u64::try_from(replica.config().log.flush_millis).unwrap_or(0);
                    let last = flushed
                        .entry(replica.partition().clone())
                        .or_insert(Flushed { at: now.mono, until: None });
                    let end = replica.log().end_offset();
                    let has_unsynced = replica.log().progress().durable() < end;
                    if now.mono.since(last.at) >= Duration::from_millis(millis)
                        && replica.sync_in_background(io)
                        && has_unsynced
                    {
                        *last = Flushed { at: now.mono.after(SHORTEST_SYNC), until: Some(end) };
                    }
                },
            );
            self.maintenance.flushed = flushed;
        }
    }

    /// Deletes what is too old or too much, in logs that are compacted or in the others.
    fn enforce_retention(&mut self, now: Now, compacted: bool, effects: &mut Effects) {
        let chosen = |replica: &Replica| replica.config().log.cleanup.compact == compacted;
        self.for_each_log(now, effects, chosen, |replica, io, effects| {
            replica.enforce_retention(now.wall, io, effects);
        });
    }

    fn for_each_log(
        &mut self,
        now: Now,
        effects: &mut Effects,
        chosen: impl Fn(&Replica) -> bool,
        mut work: impl FnMut(&mut Replica, &mut LogIo, &mut Effects),
    ) {
        let replicas = self.replicas.values().filter(|replica| chosen(replica));
        let partitions: Vec<TopicPartition> = replicas.map(|replica| replica.partition().clone()).collect();
        for partition in partitions {
            let Some(replica) = self.replicas.get_mut(&partition) else { continue };
            let before = Marks::of(replica);
            let mut io = LogIo::default();
            work(replica, &mut io, effects);
            self.submit(&partition, io, effects);
            self.after_change(now, &partition, before, effects);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_never_happens_leaves_no_time_to_wake_up_at() {
        let (now, second) = (Instant::START, Duration::from_secs(1));
        let mut next = Some(now);
        assert!(is_due(&mut next, now, second) && !is_due(&mut next, now, second));
        assert_eq!(next, Some(now.after(second)));
        for never in [Duration::from_nanos(u64::MAX), Duration::ZERO] {
            let mut next = next;
            assert!(!is_due(&mut next, now.after(second), never));
            assert_eq!(next, None);
        }
    }
}
