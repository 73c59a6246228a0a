//! The producer state of a log and its snapshot files.
//!
//! A snapshot is taken when a segment begins, and with a clean shutdown. Its name is the offset up to which it
//! counts, so the snapshot at the base of the oldest segment holds what deleted segments said. Reading a log back
//! starts with the latest one and takes in every batch behind it: nothing after a clean shutdown, otherwise the active
//! segment and those that were not synced yet. Older ones are read only to find aborted transactions that their index
//! has lost.

use super::io::{LogCompletion, LogIo};
use super::partition_log::PartitionLog;
use super::producer_state::{Checked, ProducerStates, SequenceError};
use super::read_back::Replay;
use super::scan::{read_bytes, read_file};
use super::segment::{file_at, offset_of};
use crate::epoch::LeaderEpoch;
use crate::offset::Offset;
use crate::record::RecordBatch;
use crate::storage::{Disk, DiskError, DiskOp, FileName};
use crate::time::{Duration, Timestamp};
use crate::variant::SnapshotBatches;

const NAME_SUFFIX: &str = ".snapshot";

impl PartitionLog {
    /// What it knows of idempotent producers.
    #[must_use]
    pub fn producers(&self) -> &ProducerStates {
        &self.producers
    }

    /// Compares a batch a producer sent with what the log knows of that producer.
    ///
    /// # Errors
    /// [`SequenceError`]: the batch must not be appended.
    pub fn check_producer(&self, batch: &RecordBatch) -> Result<Checked, SequenceError> {
        match self.sparse_snapshot {
            Some(snapshot) => self.producers.check_loaded_at(snapshot, batch),
            None => self.producers.check(batch),
        }
    }

    /// Which retries it recognizes of the batches before the snapshot that it has loaded. Only for a log that was just opened.
    pub fn recall_from_snapshots(&mut self, batches: SnapshotBatches) {
        self.sparse_snapshot = (batches == SnapshotBatches::Last).then(|| self.last_snapshot());
    }

    pub(super) fn last_snapshot(&self) -> Offset {
        self.snapshots.last().copied().unwrap_or(Offset::ZERO)
    }

    /// Nothing below `high_watermark` is cut any more, but after an unclean election.
    pub fn settle_producers(&mut self, high_watermark: Offset) {
        self.producers.settle(high_watermark);
    }

    /// Forgets the producers that wrote nothing for `expiration`.
    pub fn expire_producers(&mut self, now: Timestamp, expiration: Duration) {
        self.producers.expire(now, expiration);
    }

    /// Forgets every producer, as a log that rebuilds no state does.
    pub fn forget_producers(&mut self) {
        self.producers.clear();
    }

    /// Writes down what is known of producers at the log end offset: when a segment begins, and with a clean
    /// shutdown. A snapshot of nobody is one too: it says that there is nothing to look for before it.
    pub fn snapshot_producers(&mut self, io: &mut LogIo) {
        let end = self.end_offset();
        let content = self.producers.encode(self.epoch_before(end));
        io.push(DiskOp::Replace { file: self.snapshot_file(end), content }, LogCompletion::Housekeeping);
        if self.snapshots.last() != Some(&end) {
            self.snapshots.push(end);
        }
    }

    /// The leader epoch of the record before `offset`; [`LeaderEpoch::NONE`] if there is none.
    fn epoch_before(&self, offset: Offset) -> LeaderEpoch {
        let known = if offset > self.start { self.epochs.epoch_at(offset.plus(-1)) } else { None };
        known.unwrap_or(LeaderEpoch::NONE)
    }

    /// Deletes the snapshots below `start`: the segments they belong to are gone.
    pub fn delete_snapshots_before(&mut self, start: Offset, io: &mut LogIo) {
        let gone = self.snapshots.partition_point(|snapshot| *snapshot < start);
        let gone: Vec<Offset> = self.snapshots.drain(..gone).collect();
        self.delete_snapshots(gone, io);
    }

    /// Deletes the snapshots behind `from` and before `end`: no segment begins there any more, or they are of no use.
    pub(super) fn delete_snapshots_within(&mut self, from: Offset, end: Offset, io: &mut LogIo) {
        let (gone, kept) =
            self.snapshots.iter().copied().partition(|snapshot| from < *snapshot && *snapshot < end);
        self.snapshots = kept;
        self.delete_snapshots(gone, io);
    }

    /// The log was cut at `end`.
    pub(super) fn truncate_producers(&mut self, end: Offset, io: &mut LogIo) {
        self.reading_back = None;
        self.producers.truncate_to(end);
        self.keep_aborted(|last| last < end, io);
        let kept = self.snapshots.partition_point(|snapshot| *snapshot <= end);
        let gone = self.snapshots.split_off(kept);
        // Kafka loads the last snapshot again.
        self.sparse_snapshot = self.sparse_snapshot.map(|_| self.last_snapshot());
        self.delete_snapshots(gone, io);
    }

    fn delete_snapshots(&self, gone: Vec<Offset>, io: &mut LogIo) {
        for snapshot in gone {
            io.push(DiskOp::Delete { file: self.snapshot_file(snapshot) }, LogCompletion::Housekeeping);
        }
    }

    /// Reads the producers back at boot: from the latest snapshot of this log, and from the batches behind it.
    /// Snapshots that are of another log, damaged or beyond the end are deleted.
    ///
    /// # Errors
    /// [`DiskError`] if the disk fails.
    pub(super) async fn restore_producers<D: Disk>(&mut self, disk: &D) -> Result<(), DiskError> {
        let files = disk.list(&self.directory).await?;
        let mut snapshots: Vec<Offset> =
            files.iter().filter_map(|(name, _)| snapshot_of_name(name)).collect();
        snapshots.sort_unstable();
        let base = self.oldest_base();
        let mut from = base;
        self.producers.clear();
        while let Some(snapshot) = snapshots.pop() {
            if let Some(producers) = self.read_snapshot(disk, snapshot, base).await? {
                (self.producers, from) = (producers, snapshot);
                snapshots.push(snapshot);
                break;
            }
            disk.execute(DiskOp::Delete { file: self.snapshot_file(snapshot) }).await?;
        }
        let kept = snapshots.split_off(snapshots.partition_point(|snapshot| *snapshot < base));
        for stray in snapshots {
            disk.execute(DiskOp::Delete { file: self.snapshot_file(stray) }).await?;
        }
        self.snapshots = kept;
        let aborted = self.read_aborted(disk, from).await?;
        self.complete_aborted(disk, base, from).await?;
        for index in 0..self.segments.len() {
            self.replay_segment(disk, index, from).await?;
        }
        self.restore_aborted(disk, &aborted).await
    }

    /// Reads the aborted transactions before `until` from the log, if the scan has met one that the files lack: a flush
    /// may have failed or lied. Kafka writes the index of every segment anew that it scans. `base` is that of the oldest.
    async fn complete_aborted<D: Disk>(
        &mut self,
        disk: &D,
        base: Offset,
        until: Offset,
    ) -> Result<(), DiskError> {
        let scanned: Vec<Offset> = self
            .segments
            .iter_mut()
            .flat_map(|segment| std::mem::take(&mut segment.scanned_aborts))
            .collect();
        let ends = self.start..until;
        let missing = scanned.into_iter().find(|end| ends.contains(end) && !self.aborted.ends_at(*end));
        let Some(missing) = missing else { return Ok(()) };
        // The latest snapshot knows more of the producers than a log that was compacted since.
        let latest = std::mem::take(&mut self.producers);
        let mut older: Vec<Offset> = self.snapshots.iter().copied().filter(|it| *it <= missing).collect();
        let mut from = base;
        while let Some(snapshot) = older.pop() {
            if let Some(producers) = self.read_snapshot(disk, snapshot, base).await? {
                (self.producers, from) = (producers, snapshot);
                break;
            }
        }
        for index in 0..self.segments.partition_point(|segment| segment.base < until) {
            self.replay_segment(disk, index, from).await?;
        }
        self.producers = latest;
        self.aborted.tidy(ends);
        Ok(())
    }

    /// What a snapshot says; none if it says nothing about this log.
    async fn read_snapshot<D: Disk>(
        &self,
        disk: &D,
        snapshot: Offset,
        base: Offset,
    ) -> Result<Option<ProducerStates>, DiskError> {
        if snapshot < base || snapshot > self.end_offset() {
            return Ok(None);
        }
        let content = read_file(disk, &self.snapshot_file(snapshot)).await?;
        let producers = content.and_then(|content| self.producers_in(&content, snapshot));
        // Where compaction has stopped, all markers still follow.
        Ok(producers.filter(|it| !self.may_lack_a_marker(it, snapshot.next())))
    }

    /// The same by its content. Its offset and the epoch of the record before prove that it is of this log: two logs that agree
    /// there agree in everything before.
    pub(super) fn producers_in(&self, content: &[u8], snapshot: Offset) -> Option<ProducerStates> {
        let (epoch, producers) = ProducerStates::decode(content).ok()?;
        let known = self.epoch_before(snapshot);
        (known == LeaderEpoch::NONE || known == epoch).then(|| producers.taken_at(snapshot))
    }

    /// Whether a transaction that is open at an offset may have been compacted away since, with its marker: then nothing would
    /// ever end it. Only the batches that are left can tell.
    pub(super) fn may_lack_a_marker(&self, producers: &ProducerStates, at: Offset) -> bool {
        at <= self.compaction.done_before && producers.has_open()
    }

    pub(super) fn oldest_base(&self) -> Offset {
        self.segments.first().map_or(self.start, |segment| segment.base)
    }

    /// Takes note of the batches of a segment from `from` on.
    async fn replay_segment<D: Disk>(
        &mut self,
        disk: &D,
        index: usize,
        from: Offset,
    ) -> Result<(), DiskError> {
        let Some(segment) = self.segments.get(index).filter(|segment| segment.end > from) else {
            return Ok(());
        };
        let (base, mut replay) = (segment.base, Replay::of(segment, from));
        while let Some((position, length)) = replay.next_read() {
            let content = read_bytes(disk, &replay.file, position, length).await?;
            replay.take(content, |batch| {
                if let Some(ended) = self.producers.take(batch).filter(|ended| !ended.commit) {
                    self.remember_aborted(&ended, base);
                }
            });
        }
        Ok(())
    }

    pub(super) fn snapshot_file(&self, offset: Offset) -> FileName {
        file_at(&self.directory, offset, NAME_SUFFIX)
    }
}

/// The offset a file name stands for; none if it is no snapshot.
pub(super) fn snapshot_of_name(name: &str) -> Option<Offset> {
    offset_of(name, NAME_SUFFIX)
}
