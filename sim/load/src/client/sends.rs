//! What became of the records of one producing client.

use std::collections::BTreeMap;

use tribunal_engine::client::Setbacks;
use tribunal_engine::time::{Duration, Instant};
use tribunal_sim::evidence::history::RecordId;
use tribunal_sim::judge::measure::{Counts, Refusals, Span};

use crate::trail::Trail;

/// A shorter wait for a partition is latency.
pub(crate) const OUTAGE_MIN: Duration = Duration::from_millis(100);
/// The times of sends and of setbacks are kept this exactly.
const GRAIN: Duration = Duration::from_millis(50);

/// The acknowledgments of one partition.
#[derive(Default)]
pub(crate) struct Acks {
    /// Those that had an offset.
    pub(crate) placed: Trail,
    /// The others, as with `acks=0`. Their offsets only count them.
    pub(crate) unplaced: Trail,
    unplaced_count: i64,
    last: Option<Instant>,
    /// When the first record was sent that has failed since the last acknowledgment.
    failing_since: Option<Instant>,
    /// The times in which records waited and none was acknowledged.
    pub(crate) outages: Vec<Span>,
}

impl Acks {
    pub(crate) fn push(&mut self, record: RecordId, offset: Option<i64>) {
        match offset {
            Some(offset) => self.placed.push((offset, record)),
            None => {
                self.unplaced.push((self.unplaced_count, record));
                self.unplaced_count += 1;
            }
        }
    }

    /// A record that could have been acknowledged from `since` on was acknowledged now.
    pub(super) fn end_wait(&mut self, since: Instant, now: Instant) {
        let start = self.failing_since.take().map_or(since, |failing| failing.min(since));
        let start = self.last.replace(now).map_or(start, |last| last.max(start));
        if now.since(start) >= OUTAGE_MIN {
            self.outages.push(Span { start, end: now });
        }
    }

    pub(super) fn fail(&mut self, sent: Instant) {
        // A record that fails while later ones get through shows no outage.
        if self.last.is_none_or(|last| last <= sent) {
            self.failing_since = Some(self.failing_since.map_or(sent, |first| first.min(sent)));
        }
    }

    /// Ends an outage that no acknowledgment has ended.
    pub(super) fn close(&mut self, now: Instant) {
        if let Some(since) = self.failing_since {
            self.end_wait(since, now);
        }
    }
}

#[derive(Default)]
pub(crate) struct Sends {
    /// Of all records, with those of the warm-up.
    pub(crate) counts: Counts,
    /// By partition.
    pub(crate) acks: BTreeMap<i32, Acks>,
    /// A sequence number with the time of its send, now and then.
    pub(crate) times: Vec<(u64, Instant)>,
    /// The first sequence number of each start.
    pub(crate) sessions: Vec<u64>,
    /// The times at which it had retried, and at which it had lost a connection.
    pub(crate) retries: Vec<Instant>,
    pub(crate) disconnects: Vec<Instant>,
    pub(crate) throttled: Duration,
    pub(crate) refusals: Refusals,
    /// Records that were acknowledged, that failed, and whose outcome is unknown, by second.
    pub(crate) outcomes: BTreeMap<u64, [u64; 3]>,
    /// Records that were pending when a fault killed the client, and when the run ended.
    pub(crate) died: u64,
    pub(crate) unanswered: u64,
    /// Records that were scheduled and never sent.
    pub(crate) unsent: u64,
    /// Records that were scheduled after the warm-up.
    pub(crate) scheduled: u64,
    /// The records and the bytes of values that were acknowledged between the warm-up and the end of the load.
    pub(crate) achieved: (u64, u64),
    /// The times of a second or more in which its buffer was full.
    pub(crate) blocks: Vec<Span>,
    /// All such time after the warm-up.
    pub(crate) blocked: Duration,
}

impl Sends {
    /// The next record is sent now.
    pub(crate) fn note_time(&mut self, now: Instant) {
        if self.times.last().is_none_or(|(_, last)| now.since(*last) >= GRAIN) {
            self.times.push((self.counts.sent, now));
        }
    }

    /// When a record was sent, or a little earlier.
    pub(crate) fn time_of(&self, sequence: u64) -> Instant {
        let before = &self.times[..self.times.partition_point(|(first, _)| *first <= sequence)];
        before.last().map_or(Instant::START, |(_, at)| *at)
    }

    pub(crate) fn session_of(&self, sequence: u64) -> usize {
        self.sessions.partition_point(|first| *first <= sequence)
    }

    pub(super) fn note_setbacks(&mut self, before: Setbacks, after: Setbacks, now: Instant) {
        let all = [
            (&mut self.retries, after.retries > before.retries),
            (&mut self.disconnects, after.disconnects > before.disconnects),
        ];
        for (times, _) in all.into_iter().filter(|(_, has_grown)| *has_grown) {
            times
                .pop_if(|last| now.as_nanos() / crate::nanos(GRAIN) == last.as_nanos() / crate::nanos(GRAIN));
            times.push(now);
        }
        self.throttled += after.throttled - before.throttled;
    }
}
