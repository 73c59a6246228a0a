//! The changes to a partition's replicas that the view keeps, each with its time.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::BatchId;
use tribunal_engine::id::NodeId;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

/// An acknowledgement a leader gave.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acknowledgement {
    /// When.
    pub at: Instant,
    /// By whom.
    pub broker: NodeId,
    /// First offset.
    pub base: Offset,
    /// Last offset (inclusive).
    pub last: Offset,
    /// In which epoch.
    pub epoch: LeaderEpoch,
    /// For which acks.
    pub acks: Acks,
    /// With which committed ISR, as the leader knew it.
    pub isr: Arc<[NodeId]>,
}

/// A batch that a replica took into its log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Append {
    /// When.
    pub at: Instant,
    /// Whose log.
    pub broker: NodeId,
    /// The batch.
    pub batch: BatchId,
}

/// A replica's own high watermark moved.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HighWatermarkMove {
    /// When.
    pub at: Instant,
    /// Whose.
    pub broker: NodeId,
    /// To where.
    pub to: Offset,
}

/// A cut of a replica's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cut {
    /// When.
    pub at: Instant,
    /// Whose log.
    pub broker: NodeId,
    /// The batches that went.
    pub lost: Vec<BatchId>,
    /// The new log end offset.
    pub to: Offset,
    /// The truncation with its reason; `None` if the log was shorter when its broker came back, because the bytes had not been synced.
    pub why: Option<String>,
}

/// A log came back that begins later than its broker had noted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MissingStart {
    /// Its first batches, unless it had deleted them and has lost only the note. [`Cut::to`] is where they began.
    pub gone: Option<Cut>,
    /// All of it, with what it had deleted: what is lost if it counts as empty.
    pub whole: Cut,
}

/// Records were deleted from the start of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Deletion {
    /// When.
    pub at: Instant,
    /// Whose log.
    pub broker: NodeId,
    /// The first record that was left.
    pub log_start: Offset,
    /// The highest log start so far, on any replica.
    pub reached: Offset,
    /// What the replica had before it, by epoch. That of a deposed leader may be other records than the others had there.
    pub taken: BTreeMap<LeaderEpoch, RangeInclusive<Offset>>,
    /// The part of it that had been compacted. A replica that copied this part later has never had all of its records.
    pub compacted: Range<Offset>,
}

impl Deletion {
    /// The epoch of the record that it took at an offset.
    pub(crate) fn took(&self, offset: Offset) -> Option<LeaderEpoch> {
        if self.log_start <= offset {
            return None;
        }
        self.taken.iter().find(|(_, offsets)| offsets.contains(&offset)).map(|(epoch, _)| *epoch)
    }
}
