//! Which log is compacted when (Kafka's `LogCleaner` and `LogCleanerManager`).
//!
//! One log at a time: of those that need it the one with the largest part that was not compacted yet, again and again
//! until none does; then the broker looks again after `log.cleaner.backoff.ms`. A broker without a compacted topic never
//! looks. Every replica is compacted by its own broker, leader or not.

use std::hint::cold_path;

use super::Broker;
use crate::id::TopicPartition;
use crate::log::{CompactionBuffers, LogIo};
use crate::machine::{Effects, Wakeup};
use crate::time::{Duration, Instant, Now};

/// The cleaner of a broker.
#[derive(Debug, Default)]
pub(super) struct Cleaner {
    /// The log that is being compacted.
    busy: Option<TopicPartition>,
    /// When it looks for a log next; never without a compacted topic.
    next: Option<Instant>,
}

impl Cleaner {
    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        self.next.map(|at| (at, Wakeup::Cleaner))
    }
}

impl Broker {
    /// How long the cleaner waits when it has nothing to do. Without any wait a simulated clock would never go on.
    pub(super) fn cleaner_backoff(&self) -> Duration {
        self.settings.config.log_cleaner_backoff.max(Duration::from_millis(1))
    }

    /// There is a compacted topic.
    pub(super) fn wake_cleaner(&mut self, now: Now) {
        let next = now.mono.after(self.cleaner_backoff());
        let cleaner = &mut self.cleaner;
        if self.settings.config.log_cleaner_enable && cleaner.busy.is_none() && cleaner.next.is_none() {
            cleaner.next = Some(next);
        }
    }

    /// Begins the compaction that is due.
    pub(super) fn clean(&mut self, now: Now, effects: &mut Effects) {
        if let Some(busy) = &self.cleaner.busy {
            if self.replicas.get(busy).is_some_and(|replica| replica.log().is_compacting()) {
                return;
            }
            self.cleaner.busy = None;
            self.cleaner.next = Some(now.mono);
        }
        // The backoff may have been lowered since the wait began.
        let latest = now.mono.after(self.cleaner_backoff());
        self.cleaner.next = self.cleaner.next.map(|next| next.min(latest));
        if self.cleaner.next.is_none_or(|next| now.mono < next) {
            return;
        }
        cold_path();
        self.cleaner.next = None;
        let needs = self.replicas.values().filter_map(|replica| {
            let need = replica.compaction_need(now.wall)?;
            Some((need, replica.partition().clone()))
        });
        // The first of equals, whatever the names are.
        let filthiest = needs.reduce(|one, other| if other.0 > one.0 { other } else { one });
        match filthiest {
            Some((_, partition)) => self.compact(now, partition, effects),
            None if self.replicas.values().any(|replica| replica.config().log.cleanup.compact) => {
                self.wake_cleaner(now);
            }
            None => {}
        }
    }

    fn compact(&mut self, now: Now, partition: TopicPartition, effects: &mut Effects) {
        let config = &self.settings.config;
        let buffers = CompactionBuffers {
            keys_bytes_max: config.log_cleaner_dedupe_buffer_size,
            read_bytes: config.log_cleaner_io_buffer_size as u64,
        };
        let Some(replica) = self.replicas.get_mut(&partition) else { return };
        let mut io = LogIo::default();
        replica.compact(now.wall, buffers, &mut io);
        self.submit(&partition, io, effects);
        self.cleaner.busy = Some(partition);
    }
}
