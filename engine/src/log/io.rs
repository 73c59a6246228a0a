//! Disk operations of a log, each with what its end means to the log.

use std::ops::Range;

use crate::offset::Offset;
use crate::storage::DiskOp;

/// What the successful end of an operation means to the log that emitted it.
///
/// Truncation starts a new generation. A completion of an older one says nothing about the log as it is now and
/// is ignored; the truncation's own completion stands for all writes before it, since it waits for all
/// earlier operations of its directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogCompletion {
    /// Batches up to `end` are in the page cache.
    Appended {
        /// Truncations of the log before the operation.
        generation: u64,
        /// End of the batch.
        end: Offset,
    },
    /// The log is cut to `end`, and all that is left of it is in the page cache.
    Truncated {
        /// Truncations of the log before the operation, this one included.
        generation: u64,
        /// The log end offset after the cut.
        end: Offset,
    },
    /// The batches of one segment, `from..end`, are on disk.
    Synced {
        /// Truncations of the log before the operation.
        generation: u64,
        /// First offset of the segment.
        from: Offset,
        /// End of the segment when the sync was emitted.
        end: Offset,
    },
    /// A read for a cut has ended: of the batches around its place, or of what tells the producers afterwards.
    Located {
        /// Truncations of the log before the operation, the one that waits included.
        generation: u64,
        /// The first byte read.
        position: u64,
    },
    /// A chunk was read for a compaction.
    CompactionRead {
        /// Which compaction of the log.
        run: u64,
    },
    /// The leader epochs are on disk.
    EpochsSynced,
    /// A file that holds no batches was written or deleted, or one that does not count yet.
    Housekeeping,
}

/// What an operation waits for in its directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    /// For all before it.
    InOrder,
    /// The same, for an append that may wait for the end of the one before, and then be written together with later ones.
    Gathering,
    /// See [`Machine::may_pass`](crate::machine::Machine::may_pass).
    Passing,
    /// See [`Machine::is_in_background`](crate::machine::Machine::is_in_background).
    Background,
}

/// Operations in the order in which they must be performed, each with its meaning.
#[derive(Debug, Default)]
pub struct LogIo {
    pending: Vec<(DiskOp, LogCompletion)>,
    /// Those that are not simply in order. The outermost range comes last, and counts.
    turns: Vec<(Range<usize>, Turn)>,
}

/// [`LogIo::push`], [`LogIo::gather`] or [`LogIo::join`].
pub(super) type Emit = fn(&mut LogIo, DiskOp, LogCompletion);

impl LogIo {
    /// Adds an operation.
    pub fn push(&mut self, op: DiskOp, completion: LogCompletion) {
        self.pending.push((op, completion));
    }

    /// Adds the append of a batch that may share a write with later ones.
    pub(super) fn gather(&mut self, op: DiskOp, completion: LogCompletion) {
        self.in_turn(Turn::Gathering, |io| io.push(op, completion));
    }

    /// Adds the append of a batch. If the last operation appends the batch before it, the two become one.
    pub(crate) fn join(&mut self, op: DiskOp, completion: LogCompletion) {
        match (self.pending.last_mut(), op) {
            (
                Some((DiskOp::Append { file, parts }, meaning @ LogCompletion::Appended { .. })),
                DiskOp::Append { file: same, parts: more },
            ) if *file == same => {
                parts.extend(more.into_iter().filter(|part| !part.is_empty()));
                *meaning = completion;
            }
            (_, op) => self.push(op, completion),
        }
    }

    /// What `emit` adds may run in the background.
    pub(super) fn in_background<T>(&mut self, emit: impl FnOnce(&mut LogIo) -> T) -> T {
        self.in_turn(Turn::Background, emit)
    }

    /// What `emit` adds has this turn.
    pub(super) fn in_turn<T>(&mut self, turn: Turn, emit: impl FnOnce(&mut LogIo) -> T) -> T {
        let first = self.pending.len();
        let result = emit(self);
        self.turns.push((first..self.pending.len(), turn));
        result
    }

    /// Takes all operations in order, leaving the buffer empty with its memory.
    pub fn drain(&mut self) -> std::vec::Drain<'_, (DiskOp, LogCompletion)> {
        self.turns.clear();
        self.pending.drain(..)
    }

    /// Takes all operations in order, each with its turn.
    pub(crate) fn take_each(&mut self, mut each: impl FnMut(DiskOp, LogCompletion, Turn)) {
        for (place, (op, completion)) in self.pending.drain(..).enumerate() {
            let special = self.turns.iter().rfind(|(range, _)| range.contains(&place));
            each(op, completion, special.map_or(Turn::InOrder, |(_, turn)| *turn));
        }
        self.turns.clear();
    }

    /// False if it never had an operation.
    pub(crate) fn has_room(&self) -> bool {
        self.pending.capacity() > 0
    }

    /// True if there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }
}
