//! Reading a log back at boot.
//!
//! After a clean shutdown the indexes, the epoch checkpoint and the end of the last segment say it all; only a last segment
//! too small for an index entry is scanned. Otherwise every batch from the recovery point on is read and its CRC checked;
//! what lies before was synced. A segment whose indexes are missing or cannot be right is scanned whatever was before, and so is everything if the
//! epoch checkpoint is missing, or refuted by the few batches that `epoch_check` looks at: the log files are the truth.
//!
//! The log ends before the first batch that is torn, damaged, not where the one before ended, or of an epoch that
//! cannot be; the rest of that segment is removed, and all later segments are renamed. What is left is synced, because the
//! cursors then call it durable. Gaps between batches are legal where the cleaner was. What takes the place of no record
//! ends nothing and is removed: an empty file between segments, and bytes behind a segment that reaches the next one.
//!
//! The epoch cache is rebuilt from the batches and compared with the checkpoint file. The CRC does not cover a
//! batch's epoch, so the checkpoint is the only witness against a damaged one. It is written before the first batch of
//! an epoch, synced before that batch is, and written durably after a cut: a batch that contradicts it is damaged, was
//! never synced, or was cut before a power loss and is back. Either way the log ends before it. Entries at the end of the log or beyond are dropped, as
//! Kafka does at boot. But the checkpoint has no checksum either: if it is missing or unreadable, or refuted by batches
//! that agree with each other or were synced, the batches alone decide. It is written anew wherever it differs from them, but for an
//! epoch that begins at the end. The price: if a disk lies about the sync of a cut, old batches can come back before new ones
//! unnoticed, as in Kafka. That looks the same as a checkpoint that has rotted.

use std::collections::BTreeSet;

use super::EPOCH_CHECKPOINT;
use super::checkpoint::Checkpoint;
use super::epoch_cache::EpochCache;
use super::epoch_check::disputed;
use super::io::{LogCompletion, LogIo};
use super::owner::{self, Owner};
use super::partition_log::{EpochFile, PartitionLog};
use super::recovery_point::{OwnPoint, RecoveryPoints};
use super::scan::{OLD_EPOCH, OTHER_EPOCH, SegmentScan, load_segment, read_file};
use super::segment::Segment;
use super::tail::Tail;
use crate::config::LogConfig;
use crate::id::{TopicId, TopicPartition};
use crate::offset::Offset;
use crate::record::OFFSET_MAX;
use crate::storage::{Disk, DiskError, DiskOp, FileName, Progress};

const GAP_BETWEEN_SEGMENTS: &str = "gap between segments";
/// What is added to the names of segments behind one that is missing or damaged.
const BEHIND_GAP: &str = ".behind-gap";
/// By how much an epoch can be off whose last digit has rotted.
const DIGIT_MAX: i32 = 9;

/// How the last process that had the log ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shutdown {
    /// It closed every log, and said so.
    Clean,
    /// Nobody knows.
    Unclean,
}

/// What is known of a log's files before they are read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Found {
    /// They were synced and closed.
    Closed,
    /// They were, and somebody has changed them since: every batch is read.
    Changed,
    /// Only what lies before the recovery point was synced for certain.
    Open,
}

impl From<Shutdown> for Found {
    fn from(shutdown: Shutdown) -> Found {
        match shutdown {
            Shutdown::Clean => Found::Closed,
            Shutdown::Unclean => Found::Open,
        }
    }
}

/// What recovery removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecoveryCut {
    /// The log end offset after the cut.
    pub at: Offset,
    /// How many bytes went, those of later segments included.
    pub bytes: u64,
    /// What was wrong with the first of them.
    pub reason: &'static str,
}

/// How the reading of a log's segments ended.
enum Reading {
    /// They are in the log, up to a cut if there is one.
    Done(Option<RecoveryCut>),
    /// The epoch checkpoint is wrong. No file was changed.
    EpochsRefuted,
}

/// What the small files beside the segments say.
struct Notes {
    /// The log start offset.
    start: Offset,
    epochs: Option<EpochCache>,
    /// There is a file of epochs, whether it can be read or not.
    has_epoch_file: bool,
    /// Everything before was synced: no power loss can have touched it.
    synced_before: Offset,
    /// Everything before needs no scan.
    scan_from: Offset,
    /// The highest recovery point that a file has: a cut below it must be noted.
    highest_point: Offset,
    own_point: OwnPoint,
    /// Between batches before this there may be gaps; none if the file that says so is damaged.
    gaps_before: Option<Offset>,
    /// Everything before was compacted.
    compacted_before: Offset,
}

impl Notes {
    /// Up to where a scan takes gaps. The file of them has no checksum, and sound records must not be cut for a bit of it: so
    /// the cleaner's own mark counts, too, and in doubt every gap.
    fn takes_gaps_before(&self) -> Offset {
        self.gaps_before.unwrap_or(OFFSET_MAX).max(self.compacted_before)
    }
}

impl PartitionLog {
    /// Reads a log back that is alone in its data directory, as [`PartitionLog::recover_noted`] does.
    ///
    /// # Errors
    /// As there.
    pub async fn recover<D: Disk>(
        disk: &D,
        partition: TopicPartition,
        settings: LogConfig,
        shutdown: Shutdown,
    ) -> Result<(PartitionLog, Option<RecoveryCut>), DiskError> {
        PartitionLog::recover_noted(disk, partition, settings, shutdown, &RecoveryPoints::default()).await
    }

    /// Reads the log back. A partition without files is an empty log. `points` are those of all logs.
    ///
    /// # Errors
    /// [`DiskError`] if the disk fails. Damaged content is no error: it is cut, and the cut is reported.
    pub async fn recover_noted<D: Disk>(
        disk: &D,
        partition: TopicPartition,
        settings: LogConfig,
        shutdown: Shutdown,
        points: &RecoveryPoints,
    ) -> Result<(PartitionLog, Option<RecoveryCut>), DiskError> {
        PartitionLog::recover_found(disk, partition, settings, shutdown.into(), points).await
    }

    /// As [`PartitionLog::recover_noted`].
    pub(crate) async fn recover_found<D: Disk>(
        disk: &D,
        partition: TopicPartition,
        settings: LogConfig,
        found: Found,
        points: &RecoveryPoints,
    ) -> Result<(PartitionLog, Option<RecoveryCut>), DiskError> {
        let mut log = PartitionLog::new(partition, settings);
        log.settle_compaction(disk).await?;
        let owner = log.read_owner(disk).await?;
        let start = log.read_checkpoint(disk, Checkpoint::LogStart).await?.unwrap_or(Offset::ZERO);
        let mut files = log.segment_files(disk).await?;
        // The first one says where the log begins, and the last one where it ends. One between them only misleads.
        if files.len() > 2 {
            let empty: Vec<_> = files.extract_if(1..files.len() - 1, |(_, length)| *length == 0).collect();
            log.delete_segments(disk, &empty).await?;
        }
        // A segment ends where the next one begins: those wholly before the log start were deleted.
        while let [(_, _), (next, _), ..] = files.as_slice()
            && *next <= start
        {
            let gone = files.remove(0);
            log.delete_segments(disk, &[gone]).await?;
        }
        let noted = owner.and_then(|topic| points.of(&log.partition, topic));
        let mut notes = log.read_notes(disk, start, found, noted).await?;
        let mut cut = None;
        if log.has_lost_first_segment(disk, &files, &notes).await? {
            let bytes = log.set_segments_aside(disk, &std::mem::take(&mut files)).await?;
            cut = Some(RecoveryCut { at: start, bytes, reason: GAP_BETWEEN_SEGMENTS });
        }
        let base = files.first().map_or(start, |(base, _)| *base);
        log = PartitionLog::starting_at(log.partition, settings, base);
        if !files.is_empty() {
            cut = loop {
                if let Reading::Done(cut) = log.read_segments(disk, &files, &notes).await? {
                    break cut;
                }
                // Once more, as without a checkpoint: then there is none to refute.
                (notes.epochs, notes.scan_from) = (None, Offset::ZERO);
                log = PartitionLog::starting_at(log.partition, settings, base);
            };
            let has_new_epoch = log.epochs.entries().last().is_some_and(|last| last.start >= notes.scan_from);
            if has_new_epoch && notes.epochs.is_some() {
                // After a crash it may be in the page cache only. A power loss would bring back an older one, which disowns these batches.
                disk.execute(DiskOp::Sync { file: FileName::new(&log.directory, EPOCH_CHECKPOINT) }).await?;
            }
            // One that was cut at the recovery point is among them.
            for segment in log.segments.iter().filter(|segment| segment.end >= notes.scan_from) {
                disk.execute(DiskOp::Sync { file: segment.file.clone() }).await?;
            }
        }
        if start > log.active().end {
            // The log was to begin anew there when the process ended.
            log.delete_segments(disk, &files).await?;
            log = PartitionLog::starting_at(log.partition, settings, start);
        }
        // Whatever moves the start notes it before a file goes.
        log.lacks_start = base > start && base == log.start;
        log.start = log.start.max(start);
        log.epochs.truncate_before(log.start);
        log.epoch_file = if notes.has_epoch_file { EpochFile::Written } else { EpochFile::Absent };
        let end = log.active().end;
        log.restore_epochs(disk, notes.epochs, cut.is_none()).await?;
        (log.progress, log.written, log.unflushed_from) = (Progress::recovered(end), end, end);
        log.compaction.gaps_before = notes.gaps_before.unwrap_or(end);
        log.compaction.done_before = notes.compacted_before.min(end);
        (log.recovery_point, log.own_point) = (notes.highest_point, notes.own_point);
        let mut io = LogIo::default();
        log.lower_recovery_point(end, &mut io);
        perform(disk, &mut io).await?;
        log.restore_producers(disk).await?;
        log.restore_indexes(disk).await?;
        log.owner = owner.map_or(Owner::Unknown, Owner::Written);
        Ok((log, cut))
    }

    /// Whether a file of this name is one of a log: a folder without any is somebody else's.
    #[must_use]
    pub fn has_file(name: &str) -> bool {
        let checkpoints =
            [Checkpoint::LogStart, Checkpoint::RecoveryPoint, Checkpoint::Cleaner, Checkpoint::Gaps];
        Segment::base_of_name(name).is_some()
            || [EPOCH_CHECKPOINT, owner::FILE].contains(&name)
            || checkpoints.iter().any(|checkpoint| checkpoint.file_name() == name)
    }

    /// The topic it belongs to. A damaged file of it goes: the next one is appended.
    async fn read_owner<D: Disk>(&self, disk: &D) -> Result<Option<TopicId>, DiskError> {
        let file = FileName::new(&self.directory, owner::FILE);
        let Some(content) = read_file(disk, &file).await? else { return Ok(None) };
        let topic = owner::decode(&content);
        if topic.is_none() {
            disk.execute(DiskOp::Delete { file }).await?;
        }
        Ok(topic)
    }

    /// Base offset and length of each segment file, oldest first.
    async fn segment_files<D: Disk>(&self, disk: &D) -> Result<Vec<(Offset, u64)>, DiskError> {
        let mut files: Vec<(Offset, u64)> = Vec::new();
        for (name, length) in disk.list(&self.directory).await? {
            files.extend(
                Segment::base_of_name(&name).filter(|base| *base <= OFFSET_MAX).map(|base| (base, length)),
            );
        }
        files.sort_unstable();
        Ok(files)
    }

    async fn read_checkpoint<D: Disk>(
        &self,
        disk: &D,
        checkpoint: Checkpoint,
    ) -> Result<Option<Offset>, DiskError> {
        let content = read_file(disk, &checkpoint.file(&self.directory)).await?;
        let offset = content.and_then(|content| Checkpoint::decode(&content));
        Ok(offset.filter(|offset| *offset <= OFFSET_MAX))
    }

    async fn read_notes<D: Disk>(
        &self,
        disk: &D,
        start: Offset,
        found: Found,
        noted: Option<Offset>,
    ) -> Result<Notes, DiskError> {
        let file = FileName::new(&self.directory, EPOCH_CHECKPOINT);
        let content = read_file(disk, &file).await?;
        let has_epoch_file = content.is_some();
        // After a crash, one without an epoch disowns batches that were cut. A log that was closed has none such.
        let says_something = |epochs: &EpochCache| found == Found::Open || epochs.latest().is_some();
        let epochs = content.and_then(|content| EpochCache::decode(&content).ok()).filter(says_something);
        let own_point = self.read_checkpoint(disk, Checkpoint::RecoveryPoint).await?;
        let points = || [own_point, noted].into_iter().flatten();
        let recovery_point = points().min().unwrap_or(Offset::ZERO);
        let highest_point = points().max().unwrap_or(Offset::ZERO);
        let own_point = if own_point.is_some() { OwnPoint::Needed } else { OwnPoint::Absent };
        let gaps = read_file(disk, &Checkpoint::Gaps.file(&self.directory)).await?;
        let gaps_before = gaps.map_or(Some(Offset::ZERO), |content| {
            Checkpoint::decode(&content).filter(|offset| *offset <= OFFSET_MAX)
        });
        let compacted_before = self.read_checkpoint(disk, Checkpoint::Cleaner).await?.unwrap_or(Offset::ZERO);
        let synced_before = if found == Found::Open { recovery_point } else { OFFSET_MAX };
        let scan_from =
            if epochs.is_none() || found == Found::Changed { Offset::ZERO } else { synced_before };
        Ok(Notes {
            start,
            epochs,
            has_epoch_file,
            synced_before,
            scan_from,
            highest_point,
            own_point,
            gaps_before,
            compacted_before,
        })
    }

    /// Whether a power loss took the first segment before it was synced, and left a later one. The log must then end at that gap,
    /// too: if it began behind it, it would count as in sync without its first records. The first segment had been synced if there
    /// is a recovery point behind the start, or a snapshot behind the segment. Then somebody has deleted it.
    async fn has_lost_first_segment<D: Disk>(
        &self,
        disk: &D,
        files: &[(Offset, u64)],
        notes: &Notes,
    ) -> Result<bool, DiskError> {
        match files.first() {
            Some((base, _)) if *base > notes.start && notes.synced_before <= notes.start => {
                Ok(read_file(disk, &self.snapshot_file(*base)).await?.is_none())
            }
            _ => Ok(false),
        }
    }

    /// Reads the segments in order into the log; cuts at the first thing that is wrong.
    async fn read_segments<D: Disk>(
        &mut self,
        disk: &D,
        files: &[(Offset, u64)],
        notes: &Notes,
    ) -> Result<Reading, DiskError> {
        let mut end = self.start_offset();
        self.segments.clear();
        for (index, (base, length)) in files.iter().enumerate() {
            let later = files.get(index + 1..).unwrap_or_default();
            if *base != end {
                let bytes = self.set_segments_aside(disk, files.get(index..).unwrap_or_default()).await?;
                return Ok(Reading::Done(Some(RecoveryCut { at: end, bytes, reason: GAP_BETWEEN_SEGMENTS })));
            }
            let next = later.first().map(|(base, _)| *base);
            // The name of an empty file does not prove where the segment before it ends.
            let is_bounded = later.first().is_none_or(|(_, length)| *length > 0);
            if is_bounded && let Some(segment) = self.load(disk, *base, *length, next, notes).await? {
                if let Some(stored) = &notes.epochs
                    && let Some(at) = disputed(disk, &segment, next.is_none(), stored, notes.start).await?
                    && self.refutes_epochs(disk, files, notes, at, notes.scan_from).await?
                {
                    return Ok(Reading::EpochsRefuted);
                }
                end = segment.end;
                self.segments.push(segment);
                continue;
            }
            let mut scan = SegmentScan {
                segment: Segment::new(&self.directory, *base),
                index_interval_bytes: self.settings.index_interval_bytes,
                gaps_before: notes.takes_gaps_before(),
                start: notes.start,
                tail: &mut self.tail,
                epochs: &mut self.epochs,
                stored: notes.epochs.as_ref(),
            };
            let damage = scan.read(disk, *length).await?;
            let segment = scan.segment;
            let (file, kept) = (segment.file.clone(), segment.bytes);
            end = segment.end;
            self.segments.push(segment);
            if let Some(reason) = damage {
                if [OLD_EPOCH, OTHER_EPOCH].contains(&reason)
                    && self.refutes_epochs(disk, files, notes, end, Offset::ZERO).await?
                {
                    return Ok(Reading::EpochsRefuted);
                }
                if next == Some(end) {
                    disk.execute(DiskOp::Truncate { file, length: kept }).await?;
                    continue;
                }
                let bytes = length.saturating_sub(kept) + self.set_segments_aside(disk, later).await?;
                disk.execute(DiskOp::Truncate { file, length: kept }).await?;
                return Ok(Reading::Done(Some(RecoveryCut { at: end, bytes, reason })));
            }
        }
        Ok(Reading::Done(None))
    }

    /// Whether the epoch checkpoint is taken for wrong, and not the batch that contradicts it at `disputed`. In doubt
    /// it is: the records have a checksum, and Kafka cuts none for its epoch. But not if a segment that ends by `spared` is damaged:
    /// that may be what contradicts it, and a scan of everything would cut records off that are kept otherwise.
    async fn refutes_epochs<D: Disk>(
        &self,
        disk: &D,
        files: &[(Offset, u64)],
        notes: &Notes,
        disputed: Offset,
        spared: Offset,
    ) -> Result<bool, DiskError> {
        let Some(stored) = &notes.epochs else { return Ok(false) };
        let (mut tail, mut found) = (Tail::default(), EpochCache::new());
        for (index, (base, length)) in files.iter().enumerate() {
            let next = files.get(index + 1).map_or(OFFSET_MAX, |(base, _)| *base);
            let mut scan = SegmentScan {
                segment: Segment::new(&self.directory, *base),
                index_interval_bytes: self.settings.index_interval_bytes,
                gaps_before: notes.takes_gaps_before(),
                start: notes.start,
                tail: &mut tail,
                epochs: &mut found,
                stored: None,
            };
            match scan.read(disk, *length).await? {
                // The batches contradict each other, too.
                Some(OLD_EPOCH) => return Ok(false),
                Some(_) if next <= spared => return Ok(false),
                Some(_) => break,
                None => {}
            }
        }
        found.truncate_before(notes.start);
        // A checkpoint that only lacks the last epochs is not damaged if they were cut, or never synced.
        if let Some(lacking) = found.entries().strip_prefix(stored.entries()) {
            let Some(first) = lacking.first() else { return Ok(false) };
            // One head alone may be what is damaged.
            let has_witnesses = tail.iter().filter(|batch| batch.base >= first.start).count() > 1;
            return Ok(has_witnesses && first.start < notes.synced_before);
        }
        // Nothing behind the last batch shows that its epoch is far too high.
        let latest = found.latest().zip(stored.latest());
        let leaps = latest.is_some_and(|(new, old)| new.0.saturating_sub(old.0) > DIGIT_MAX);
        let witnesses = tail.iter().filter(|batch| batch.base >= disputed).count();
        Ok(witnesses > usize::from(leaps))
    }

    /// A segment that needs no scan; none if it does. `next` is where the next one begins.
    async fn load<D: Disk>(
        &mut self,
        disk: &D,
        base: Offset,
        length: u64,
        next: Option<Offset>,
        notes: &Notes,
    ) -> Result<Option<Segment>, DiskError> {
        let Some(epochs) = notes.epochs.as_ref().filter(|_| next.unwrap_or(OFFSET_MAX) <= notes.scan_from)
        else {
            return Ok(None);
        };
        let segment = Segment::new(&self.directory, base);
        let loaded = load_segment(disk, segment, length, next, epochs, &mut self.tail).await?;
        if let Some(segment) = &loaded {
            for entry in epochs.entries().iter().filter(|entry| entry.start < segment.end) {
                self.epochs.assign(entry.epoch, entry.start);
            }
        }
        Ok(loaded)
    }

    /// Takes segments out of the log, newest first, and keeps their records under another name: nothing is wrong with them, and there
    /// may be no other copy. Returns how many bytes they have.
    async fn set_segments_aside<D: Disk>(&self, disk: &D, files: &[(Offset, u64)]) -> Result<u64, DiskError> {
        for (base, _) in files.iter().rev() {
            let file = Segment::new(&self.directory, *base).file;
            let to = format!("{}{BEHIND_GAP}", file.name).into();
            disk.execute(DiskOp::Rename { file, to }).await?;
        }
        // What is left of them.
        self.delete_segments(disk, files).await
    }

    /// Deletes segments, newest first; returns how many bytes they had.
    async fn delete_segments<D: Disk>(&self, disk: &D, files: &[(Offset, u64)]) -> Result<u64, DiskError> {
        let mut bytes = 0;
        for (base, length) in files.iter().rev() {
            let mut io = LogIo::default();
            Segment::new(&self.directory, *base).delete(&mut io);
            perform(disk, &mut io).await?;
            bytes += length;
        }
        Ok(bytes)
    }

    /// Writes the index files of closed segments that are missing or differ from the log, and deletes all others.
    async fn restore_indexes<D: Disk>(&mut self, disk: &D) -> Result<(), DiskError> {
        let mut io = LogIo::default();
        let closed = self.segments.len() - 1;
        let mut known = BTreeSet::new();
        for segment in self.segments.iter_mut().take(closed) {
            let (offsets, times) = (segment.index_file(), segment.time_index_file());
            if !segment.has_indexes(read_file(disk, &offsets).await?, read_file(disk, &times).await?) {
                segment.write_indexes(&mut io);
                segment.sync_indexes(&mut io);
            }
            known.extend([offsets, times]);
        }
        // The snapshot is the last step of a roll. Without it the indexes may be in the page cache only, and nobody else syncs them.
        let rolled = self.last_snapshot();
        for segment in self.segments.iter().take(closed).filter(|segment| segment.end > rolled) {
            segment.sync_indexes(&mut io);
            self.sync_aborted_of(segment.base, &mut io);
        }
        if closed > 0 && self.active().base > rolled {
            // Retention may take the closed segments, and with them all that is known of their producers.
            self.sync_aborted(&mut io);
            self.snapshot_producers(&mut io);
        }
        for (name, _) in disk.list(&self.directory).await? {
            let file = FileName::new(&self.directory, &name);
            if Segment::is_index_name(&name) && !known.contains(&file) {
                io.push(DiskOp::Delete { file }, LogCompletion::Housekeeping);
            }
        }
        perform(disk, &mut io).await
    }

    /// Writes the epoch checkpoint anew if it does not say what the batches say.
    async fn restore_epochs<D: Disk>(
        &mut self,
        disk: &D,
        mut stored: Option<EpochCache>,
        is_whole: bool,
    ) -> Result<(), DiskError> {
        let end = self.active().end;
        if let Some(stored) = stored.as_mut().filter(|_| is_whole)
            && stored.entries().last().is_some_and(|last| last.start == end)
        {
            // An epoch in which nothing was written is no damage, and most logs have one: the next batch writes the file anew.
            stored.truncate_from(end);
            self.epoch_file = EpochFile::Surplus;
        }
        let absent = stored.is_none() && self.epochs.entries().is_empty();
        if !absent && stored.as_ref() != Some(&self.epochs) {
            let file = FileName::new(&self.directory, EPOCH_CHECKPOINT);
            disk.execute(DiskOp::Replace { file, content: self.epochs.encode() }).await?;
            self.epoch_file = EpochFile::Durable;
        }
        Ok(())
    }
}

/// Performs operations whose end means nothing yet.
pub(super) async fn perform<D: Disk>(disk: &D, io: &mut LogIo) -> Result<(), DiskError> {
    for (op, _) in io.drain() {
        disk.execute(op).await?;
    }
    Ok(())
}
