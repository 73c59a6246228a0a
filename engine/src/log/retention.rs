//! The beginning of a log moves on: by retention, by DeleteRecords, after its leader's.
//!
//! Only what lies below the high watermark is ever given up (KAFKA-5634). Retention takes whole segments. The new log
//! start offset is on disk before a file goes, so that what was deleted does not come back. Files go at once, in the
//! background: every read that was planned before a deletion is done before it (`file.delete.delay.ms` has nothing to wait for).

use super::checkpoint::Checkpoint;
use super::io::{LogCompletion, LogIo};
use super::partition_log::{EpochFile, PartitionLog};
use super::segment::Segment;
use crate::offset::Offset;
use crate::storage::Progress;
use crate::time::Timestamp;

impl PartitionLog {
    /// Deletes what `retention.ms` and `retention.bytes` give up (if `cleanup.policy` has `delete`) and what lies
    /// wholly before the log start offset. `now` is the wall clock. Returns the new log start offset if it moved.
    ///
    /// A segment is as old as its largest timestamp; one without timestamps ages from the first call that finds it
    /// as it is, or it would stay for ever, and all behind it too. If even the active segment is to go, an empty one takes
    /// its place.
    pub fn enforce_retention(
        &mut self,
        now: Timestamp,
        high_watermark: Offset,
        io: &mut LogIo,
    ) -> Option<Offset> {
        if self.is_cutting() {
            return None;
        }
        for segment in &mut self.segments {
            segment.see(now);
        }
        let count = self.deletable(now, high_watermark.min(self.progress.submitted()));
        let end = count.checked_sub(1).and_then(|last| self.segments.get(last))?.end;
        if count == self.segments.len() {
            // The roll would do this in the background.
            self.sync_cut(io);
        }
        io.in_background(|io| self.delete_oldest(count, end, io)).then_some(end)
    }

    /// Deletes the first `count` segments, which go up to `end`. True if the log start offset moved.
    fn delete_oldest(&mut self, count: usize, end: Offset, io: &mut LogIo) -> bool {
        self.abort_compaction(io);
        if count == self.segments.len() {
            self.roll(io);
        }
        let moved = self.advance_start(end, io);
        self.layout += 1;
        for segment in self.segments.drain(..count) {
            segment.delete(io);
        }
        self.delete_snapshots_before(end, io);
        self.keep_aborted(|last| last >= end, io);
        moved
    }

    /// How many segments, from the oldest on, may go.
    fn deletable(&self, now: Timestamp, high_watermark: Offset) -> usize {
        let settings = &self.settings;
        let total: u64 = self.segments.iter().map(|segment| segment.bytes).sum();
        let bytes_max = u64::try_from(settings.retention_bytes).ok();
        let mut excess = bytes_max.map_or(0, |bytes_max| total.saturating_sub(bytes_max));
        let too_old = |segment: &Segment| {
            let newest = segment.newest.0;
            let since =
                if newest > Timestamp::NONE { newest } else { segment.unchanged_since.unwrap_or(now) };
            settings.retention_millis >= 0 && now.0.saturating_sub(since.0) > settings.retention_millis
        };
        let mut count = 0;
        for segment in self.segments.iter().filter(|segment| !segment.is_empty()) {
            let too_much = bytes_max.is_some() && excess >= segment.bytes;
            let given_up = settings.cleanup.delete && (too_old(segment) || too_much);
            if segment.end > high_watermark || !(given_up || segment.end <= self.start) {
                break;
            }
            excess = excess.saturating_sub(segment.bytes);
            count += 1;
        }
        count
    }

    /// Moves the log start offset to `to`; the caller has checked that the high watermark is not below it. Records
    /// before it are out of range at once; their segments go with the next [`PartitionLog::enforce_retention`]. True
    /// if it moved.
    pub fn advance_start(&mut self, to: Offset, io: &mut LogIo) -> bool {
        if to <= self.start {
            return false;
        }
        assert!(to <= self.end_offset(), "{}: the log cannot start at {to}", self.partition);
        (self.start, self.lacks_start) = (to, false);
        if to > self.progress.durable() || self.epoch_file == EpochFile::Written {
            // From now on the records before the start and the epochs count as durable, which is true only when the files below are written.
            self.flushes_pass_from = self.flushes_pass_from.max(self.end_offset().plus(1));
        }
        self.progress.deleted_before(to);
        io.in_background(|io| {
            Checkpoint::LogStart.write(&self.directory, &self.partition, to, io);
            if self.epochs.truncate_before(to) {
                self.persist_epochs(io);
            }
        });
        true
    }

    /// It begins where it begins from now on, though files are missing before: there is no better copy.
    pub fn settle_start(&mut self, io: &mut LogIo) {
        if std::mem::take(&mut self.lacks_start) {
            Checkpoint::LogStart.write(&self.directory, &self.partition, self.start, io);
        }
    }

    /// Gives up everything and begins anew at `start`: what a follower does whose leader has deleted all that the
    /// follower has (Kafka's `truncateFullyAndStartAt`). The new start is on disk first; a crash in between leaves
    /// a log that ends before it, which recovery takes for nothing.
    pub fn restart_at(&mut self, start: Offset, io: &mut LogIo) {
        self.truncate_compaction(start, io);
        self.lower_recovery_point(start, io);
        (self.generation, self.layout) = (self.generation + 1, self.layout + 1);
        let written = LogCompletion::Truncated { generation: self.generation, end: start };
        io.push(Checkpoint::LogStart.operation(&self.directory, &self.partition, start), written);
        self.restarting = Some(self.generation);
        for segment in self.segments.drain(..).rev() {
            segment.delete(io);
        }
        self.segments.push(Segment::new(&self.directory, start));
        self.tail.clear();
        (self.start, self.cutting, self.sync_after_cut) = (start, None, false);
        self.lacks_start = false;
        self.written = start;
        self.flushes.clear();
        self.unflushed_from = start;
        self.progress = Progress::recovered(start);
        self.truncate_producers(Offset(-1), io);
        if self.epochs.clear() {
            self.persist_epochs(io);
        }
    }

    /// Whether the log has begun anew and a crash would still take it back to its old end.
    pub(crate) fn is_restarting(&self) -> bool {
        self.restarting.is_some()
    }
}
