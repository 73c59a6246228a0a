//! What the clients of one consumer table have received and processed.

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_engine::time::{Duration, Instant};
use tribunal_sim::judge::measure::Span;

use crate::trail::{Records, Trail};
use crate::workload::Place;

/// One partition.
#[derive(Default)]
pub(crate) struct Read {
    /// The records of the load that were received.
    pub(crate) trail: Trail,
    /// The offsets after the last record that was received, and after the last that was processed.
    pub(crate) received_to: i64,
    pub(crate) processed_to: i64,
    /// The offset after the last probe that was processed or passed over.
    pub(crate) probed_to: i64,
    /// The offsets that `auto.offset.reset` passed over.
    pub(crate) resets: Vec<Range<i64>>,
    /// When a record was last processed for the first time.
    pub(crate) progressed: Option<Instant>,
    /// The times in which a scheduled record waited, and none was processed.
    pub(crate) stops: Vec<Span>,
}

#[derive(Default)]
pub(crate) struct Reading {
    pub(crate) partitions: BTreeMap<Place, Read>,
    pub(crate) received: Records,
    pub(crate) processed: Records,
    /// Records that polls returned.
    pub(crate) consumed: u64,
    /// Records that were processed for the first time, and again.
    pub(crate) done: u64,
    pub(crate) repeated: u64,
    /// When a member stopped without finishing its work, or lost partitions.
    pub(crate) interruptions: Vec<Instant>,
    /// Whether the end of the run stopped a member before it had finished.
    pub(crate) is_cut_short: bool,
    /// Why a client cannot go on.
    pub(crate) error: Option<String>,
    pub(crate) throttled: Duration,
    /// What the group had committed at the end.
    pub(crate) committed: BTreeMap<Place, i64>,
    pub(crate) are_commits_unknown: bool,
}
