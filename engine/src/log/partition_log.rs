//! The log itself: appending, rolling, syncing.

use std::collections::VecDeque;
use std::sync::Arc;

use super::EPOCH_CHECKPOINT;
use super::aborted::AbortedIndex;
use super::compaction::CompactionState;
use super::epoch_cache::{EpochCache, EpochEnd};
use super::io::{Emit, LogCompletion, LogIo, Turn};
use super::owner::{self, Owner};
use super::producer_state::ProducerStates;
use super::read_back::ReadBack;
use super::recovery_point::OwnPoint;
use super::segment::Segment;
use super::tail::{BatchPlace, Tail};
use crate::config::LogConfig;
use crate::epoch::LeaderEpoch;
use crate::event::BatchId;
use crate::id::{TopicId, TopicPartition};
use crate::message::Reach;
use crate::offset::Offset;
use crate::record::RecordBatch;
use crate::rng::Rng;
use crate::storage::{DiskDone, DiskOp, FileName, Progress};
use crate::time::Timestamp;
use crate::variant::Flushes;

/// Why a follower cannot append what its leader sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AppendError {
    /// The batch does not begin at the log end offset.
    #[error("the batch begins at {base} and the log ends at {end}")]
    NotAtEnd {
        /// Base offset of the batch.
        base: Offset,
        /// The log end offset.
        end: Offset,
    },
    /// The batch was written in an older epoch than the log's latest, or in none.
    #[error("the batch was written in epoch {epoch} and the log knows {latest}")]
    OldEpoch {
        /// Epoch of the batch.
        epoch: LeaderEpoch,
        /// The log's latest epoch, or [`LeaderEpoch::NONE`].
        latest: LeaderEpoch,
    },
}

/// What is on disk of the leader epochs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum EpochFile {
    Absent,
    /// Written and not synced: the next sync of the log syncs it first.
    Written,
    Durable,
    /// It has an epoch in which nothing was written, and the log has not: the next batch may be of another one.
    Surplus,
}

/// The log of one partition on one broker.
#[derive(Clone, Debug)]
pub struct PartitionLog {
    pub(super) partition: TopicPartition,
    pub(super) settings: LogConfig,
    pub(super) directory: Arc<str>,
    /// Oldest first, never empty, each beginning where the one before ends. Only the last may be empty.
    pub(super) segments: Vec<Segment>,
    /// The last batches, exactly.
    pub(super) tail: Tail,
    pub(super) epochs: EpochCache,
    pub(super) epoch_file: EpochFile,
    pub(super) producers: ProducerStates,
    pub(super) aborted: AbortedIndex,
    /// Offsets of the snapshot files of the producers, ascending.
    pub(super) snapshots: Vec<Offset>,
    /// The snapshot that the producers were loaded from, if only the last batch of each counts as being in it.
    pub(super) sparse_snapshot: Option<Offset>,
    pub(super) progress: Progress,
    /// The log start offset.
    pub(super) start: Offset,
    /// Files are missing at its start: nobody has given those records up.
    pub(super) lacks_start: bool,
    /// How far batches are in the page cache. [`Progress`] calls that submitted, less what still waits for a flush
    /// that its append had to bring about.
    pub(super) written: Offset,
    /// First and end offset of the batches that brought about a flush (`flush.messages`) that is not done.
    pub(super) flushes: VecDeque<(Offset, Offset)>,
    sharing: Flushes,
    /// End of the log when it was synced for the last time, done or not.
    pub(super) unflushed_from: Offset,
    /// The generation in which that was. The ends of syncs of an earlier one are not heard any more.
    synced_in: Option<u64>,
    /// When so much is durable, a flush needs nothing of what is in the background, and does not wait for it.
    pub(super) flushes_pass_from: Offset,
    /// What the disk says of how much is durable, or more.
    pub(super) recovery_point: Offset,
    pub(super) own_point: OwnPoint,
    /// The segment that was cut and not synced since: its old end would be back after a power loss.
    pub(super) cut_unsynced: Option<Offset>,
    /// Where the log is to be cut, while the place is looked for.
    pub(super) cutting: Option<Offset>,
    /// A sync was asked for meanwhile.
    pub(super) sync_after_cut: bool,
    /// While it reads its producers back after a cut.
    pub(super) reading_back: Option<ReadBack>,
    /// The generation in which the log began anew, until its new start is on disk.
    pub(super) restarting: Option<u64>,
    /// Truncations so far.
    pub(super) generation: u64,
    /// Changes so far that moved batches within files or removed files.
    pub(super) layout: u64,
    pub(super) compaction: CompactionState,
    pub(super) owner: Owner,
    /// The latest epoch begun or appended since boot. What was read from files is not in it.
    newest_epoch: LeaderEpoch,
}

impl PartitionLog {
    /// An empty log that begins at offset 0. No file is made before the first write.
    #[must_use]
    pub fn new(partition: TopicPartition, settings: LogConfig) -> Self {
        PartitionLog::starting_at(partition, settings, Offset::ZERO)
    }

    /// An empty log that begins at `start`.
    pub(super) fn starting_at(partition: TopicPartition, settings: LogConfig, start: Offset) -> Self {
        let directory = directory_of(&partition);
        let segments = vec![Segment::new(&directory, start)];
        let epochs = EpochCache::new();
        let progress = Progress::recovered(start);
        PartitionLog {
            partition,
            settings,
            directory,
            segments,
            tail: Tail::default(),
            epochs,
            epoch_file: EpochFile::Absent,
            producers: ProducerStates::default(),
            aborted: AbortedIndex::default(),
            snapshots: Vec::new(),
            sparse_snapshot: None,
            progress,
            start,
            lacks_start: false,
            written: start,
            flushes: VecDeque::new(),
            sharing: Flushes::Each,
            unflushed_from: start,
            synced_in: None,
            flushes_pass_from: Offset::ZERO,
            recovery_point: Offset::ZERO,
            own_point: OwnPoint::Absent,
            cut_unsynced: None,
            cutting: None,
            restarting: None,
            sync_after_cut: false,
            reading_back: None,
            generation: 0,
            layout: 0,
            compaction: CompactionState::default(),
            owner: Owner::Unknown,
            newest_epoch: LeaderEpoch::NONE,
        }
    }

    /// Takes new settings; they count from the next batch on.
    pub fn configure(&mut self, settings: LogConfig) {
        self.settings = settings;
    }

    /// Whether batches that have to be flushed share their syncs.
    pub fn share_flushes(&mut self, sharing: Flushes) {
        self.sharing = sharing;
    }

    /// Whether a flush or several writes are under way, and each further batch may add another. Reads would wait behind them all.
    /// Shared flushes and writes cannot heap up.
    pub(crate) fn holds_writers(&self) -> bool {
        const UNWRITTEN_MAX: usize = 4;
        self.sharing == Flushes::Each
            && (!self.flushes.is_empty()
                || self.tail.has_more_behind(UNWRITTEN_MAX, self.progress.submitted()))
    }

    /// The topic whose log it is, as far as its files say it.
    #[must_use]
    pub fn topic_id(&self) -> Option<TopicId> {
        match self.owner {
            Owner::Written(topic) => Some(topic),
            Owner::Unknown | Owner::Unwritten(_) => None,
        }
    }

    /// It is the log of this topic. Kept with the first batch that is appended from now on.
    pub fn belongs_to(&mut self, topic: TopicId) {
        if self.owner != Owner::Written(topic) {
            self.owner = Owner::Unwritten(topic);
        }
    }

    /// Which partition it is.
    #[must_use]
    pub fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    /// The directory of its files.
    #[must_use]
    pub fn directory(&self) -> &Arc<str> {
        &self.directory
    }

    /// The first offset it holds (log start offset).
    #[must_use]
    pub fn start_offset(&self) -> Offset {
        self.start
    }

    /// The log end offset: the offset the next record gets. What is accepted counts, written or not.
    #[must_use]
    pub fn end_offset(&self) -> Offset {
        self.progress.accepted()
    }

    /// How far its writes have come.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.progress
    }

    /// Size of its segments, in bytes. What is accepted counts, written or not.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum()
    }

    /// The leader epochs it knows.
    #[must_use]
    pub fn epochs(&self) -> &EpochCache {
        &self.epochs
    }

    /// The latest leader epoch it knows: the last entry of the epoch cache. After [`PartitionLog::start_epoch`]
    /// this may be an epoch without records.
    #[must_use]
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    /// What a follower sends as `LastFetchedEpoch`: the latest epoch of its cache, as Kafka does. A former leader
    /// that wrote nothing in its epoch must name that epoch, so that the new leader makes it cut the entry
    /// (KAFKA-10706); the epoch of its last record would hide the conflict.
    #[must_use]
    pub fn last_fetched_epoch(&self) -> Option<LeaderEpoch> {
        self.latest_epoch()
    }

    /// The epoch its last record was written in.
    #[must_use]
    pub fn epoch_of_last_record(&self) -> Option<LeaderEpoch> {
        match self.tail.last() {
            Some(last) => Some(last.epoch),
            None if self.end_offset() > self.start => self.epochs.epoch_at(self.end_offset().plus(-1)),
            None => None,
        }
    }

    /// Size of the segments that recovery keeps: those wholly before the log start go at the next boot at the latest.
    #[must_use]
    pub fn kept_bytes(&self) -> u64 {
        let (last, before) = self.segments.split_last().expect("a log has at least one segment");
        let kept = before.iter().filter(|segment| segment.end > self.start);
        kept.map(|segment| segment.bytes).sum::<u64>() + last.bytes
    }

    /// Whether files are missing at its start: it begins later than anybody has noted.
    #[must_use]
    pub fn lacks_start(&self) -> bool {
        self.lacks_start
    }

    /// How far it goes. An epoch in which its broker led and wrote nothing does not make it longer; if all records were
    /// deleted, the epoch that followed them counts.
    #[must_use]
    pub fn reach(&self) -> Reach {
        let end = self.end_offset();
        let last_epoch =
            self.epoch_of_last_record().or_else(|| self.latest_epoch().filter(|_| end > Offset::ZERO));
        Reach { last_epoch: last_epoch.unwrap_or(LeaderEpoch::NONE), end }
    }

    /// Where `epoch` ends in this log; none if it is unknown here.
    #[must_use]
    pub fn end_offset_for(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        self.epochs.end_offset_for(epoch, self.end_offset())
    }

    /// The leader notes that its `epoch` begins at the log end offset. The entry is persisted at once and not
    /// with the first record: followers ask where the epoch before ends even if nothing is ever written in this
    /// one (KAFKA-7415).
    pub fn start_epoch(&mut self, epoch: LeaderEpoch, io: &mut LogIo) {
        self.assign_epoch(epoch, self.end_offset(), io);
    }

    /// Syncs the leader epochs, if they are not on disk yet.
    pub fn sync_epochs(&mut self, io: &mut LogIo) {
        self.sync_epochs_as(LogCompletion::EpochsSynced, io);
    }

    fn sync_epochs_as(&mut self, meaning: LogCompletion, io: &mut LogIo) {
        if self.epoch_file == EpochFile::Written {
            let file = FileName::new(&self.directory, EPOCH_CHECKPOINT);
            io.in_turn(Turn::Passing, |io| io.push(DiskOp::Sync { file }, meaning));
            self.epoch_file = EpochFile::Durable;
        }
    }

    /// Appends what a producer sent: the batch gets the next offsets and `epoch`. Its bytes are not copied.
    /// `epoch` must not be below one this log was given since boot. If damaged files brought a higher one, its
    /// entry is dropped.
    pub fn append_as_leader(&mut self, batch: RecordBatch, epoch: LeaderEpoch, io: &mut LogIo) -> BatchId {
        self.append_sharing(batch, epoch, self.sharing, io)
    }

    /// The same, but `sharing` says whether this batch may share its write and its flush with others.
    pub(crate) fn append_sharing(
        &mut self,
        batch: RecordBatch,
        epoch: LeaderEpoch,
        sharing: Flushes,
        io: &mut LogIo,
    ) -> BatchId {
        let emit = if sharing == Flushes::Shared { LogIo::gather } else { LogIo::push };
        let id = self.append_own(batch, epoch, emit, io);
        self.flush(sharing, io);
        id
    }

    /// The same, in one write with the batches that `io` has already. The caller syncs after the last.
    pub(crate) fn append_joined(&mut self, batch: RecordBatch, epoch: LeaderEpoch, io: &mut LogIo) {
        self.append_own(batch, epoch, LogIo::join, io);
    }

    fn append_own(&mut self, batch: RecordBatch, epoch: LeaderEpoch, emit: Emit, io: &mut LogIo) -> BatchId {
        assert!(
            epoch >= self.newest_epoch && epoch >= LeaderEpoch::ZERO,
            "{}: a leader of epoch {epoch} cannot append after epoch {}",
            self.partition,
            self.newest_epoch
        );
        self.append(&batch.with_position(self.end_offset(), epoch), emit, io)
    }

    /// Appends a fetch of one batch.
    #[cfg(test)]
    #[expect(clippy::needless_pass_by_value, reason = "the log takes the batch, whoever wrote it")]
    pub(crate) fn append_as_follower(
        &mut self,
        batch: RecordBatch,
        io: &mut LogIo,
    ) -> Result<BatchId, AppendError> {
        let id = self.copy(&batch, LogIo::push, io)?;
        self.end_fetch(io);
        Ok(id)
    }

    /// Appends one of the batches that a fetch has brought, as it is; [`PartitionLog::end_fetch`] or a sync comes after the last. As
    /// in Kafka they are written together and share one flush, so a follower keeps up however small the batches are.
    ///
    /// # Errors
    /// [`AppendError`] if the batch does not begin at the log end offset or its epoch is below the latest. No batch
    /// is taken then; a gap is taken where [`PartitionLog::allow_gaps_before`] said so. An empty log takes a batch that begins before it and ends behind, and begins with it.
    pub(crate) fn append_fetched(
        &mut self,
        batch: &RecordBatch,
        io: &mut LogIo,
    ) -> Result<BatchId, AppendError> {
        self.copy(batch, LogIo::join, io)
    }

    /// Begins the flush that the batches of a fetch wait for, if they do.
    pub(crate) fn end_fetch(&mut self, io: &mut LogIo) {
        self.flush(Flushes::Shared, io);
    }

    fn copy(&mut self, batch: &RecordBatch, emit: Emit, io: &mut LogIo) -> Result<BatchId, AppendError> {
        if self.start == self.end_offset()
            && batch.base_offset() < self.start
            && batch.next_offset() > self.start
        {
            // The leader's log starts in the middle of a batch, and only whole batches are copied.
            self.restart_at(batch.base_offset(), io);
        }
        let (base, end) = (batch.base_offset(), self.end_offset());
        if base != end && !(base > end && base < self.compaction.gaps_before) {
            return Err(AppendError::NotAtEnd { base, end });
        }
        let (epoch, latest) = (batch.leader_epoch(), self.latest_epoch().unwrap_or(LeaderEpoch::NONE));
        if epoch < latest || epoch < LeaderEpoch::ZERO {
            return Err(AppendError::OldEpoch { epoch, latest });
        }
        if epoch > latest && self.epoch_file != EpochFile::Absent {
            // The system may write the batch back first. After a power loss, the older checkpoint would then disown it.
            self.assign_epoch(epoch, base, io);
            self.sync_epochs_as(LogCompletion::Housekeeping, io);
        }
        Ok(self.append(batch, emit, io))
    }

    fn append(&mut self, batch: &RecordBatch, emit: Emit, io: &mut LogIo) -> BatchId {
        if let Owner::Unwritten(topic) = self.owner {
            let file = FileName::new(&self.directory, owner::FILE);
            io.push(DiskOp::Append { file, parts: vec![owner::encode(topic)] }, LogCompletion::Housekeeping);
            self.owner = Owner::Written(topic);
        }
        self.assign_epoch(batch.leader_epoch(), batch.base_offset(), io);
        assert!(self.cutting.is_none(), "{}: an append while the log is being cut", self.partition);
        // Who does not wait for the producers to be read back keeps what the cut left of them.
        self.reading_back = None;
        if self.must_roll(batch) {
            self.roll(io);
        }
        let place = BatchPlace::of(batch, self.active().bytes);
        let interval = self.settings.index_interval_bytes;
        self.active_mut().push(&place, interval);
        self.tail.push(place);
        let active = self.active();
        let op = DiskOp::Append { file: active.file.clone(), parts: batch.parts().into() };
        let end = batch.next_offset();
        self.progress.accept(end);
        emit(io, op, LogCompletion::Appended { generation: self.generation, end });
        if let Some(ended) = self.producers.take(batch) {
            self.note_ended(&ended, io);
        }
        if end.since(self.unflushed_from) >= self.settings.flush_messages {
            self.flushes.push_back((batch.base_offset(), end));
        }
        batch.id()
    }

    /// Begins a sync for batches that wait for one. If they share it, not before those in front of them have had theirs.
    fn flush(&mut self, sharing: Flushes, io: &mut LogIo) {
        let next = match sharing {
            Flushes::Each => self.flushes.back(),
            Flushes::Shared => self.flushes.front(),
        };
        if next.is_some_and(|(_, end)| *end > self.unflushed_from) {
            let may_pass = self.progress.durable() >= self.flushes_pass_from;
            io.in_turn(if may_pass { Turn::Passing } else { Turn::InOrder }, |io| self.sync(io));
        }
    }

    /// Whether the batch has to begin a new segment: the active one would be too long, too old (by the timestamps of
    /// the batches, or by the clock of retention if its first batch has none), or too far from its base offset.
    fn must_roll(&self, batch: &RecordBatch) -> bool {
        let active = self.active();
        let first = active.first_timestamp;
        let lifetime =
            if first > Timestamp::NONE { Some((first, batch.max_timestamp())) } else { active.seen };
        let too_long = active.bytes + batch.size() as u64 > self.settings.segment_bytes as u64;
        let too_old = lifetime.is_some_and(|(from, to)| {
            to.0.saturating_sub(from.0) > self.settings.segment_millis_max() - self.roll_jitter()
        });
        !active.is_empty() && (too_long || too_old || !active.can_hold(batch.last_offset()))
    }

    /// How much earlier than its age says the active segment rolls, so that not all do so at once: the same for a segment
    /// whenever it is asked.
    fn roll_jitter(&self) -> i64 {
        let most = self.settings.segment_jitter_millis.min(self.settings.segment_millis);
        if most <= 0 {
            return 0;
        }
        let mut segment = Rng::from_seed(self.active().base.0.unsigned_abs()).fork(&self.directory);
        i64::try_from(segment.below(most.unsigned_abs())).unwrap_or(0)
    }

    /// Closes the active segment and begins the next. The closed one gets its indexes and is synced in the background: for a
    /// gigabyte that takes seconds. A power loss meanwhile may leave the new segment without the end of the old one, and recovery
    /// ends the log at that gap.
    pub(super) fn roll(&mut self, io: &mut LogIo) {
        self.sync_cut(io);
        io.in_background(|io| {
            self.active_mut().write_indexes(io);
            self.sync_before_flushes(io);
            self.active().sync_indexes(io);
            self.sync_aborted(io);
            let segment = Segment::new(&self.directory, self.end_offset());
            self.segments.push(segment);
            self.snapshot_producers(io);
        });
    }

    /// The segment that holds `offset`; none at the end of the log.
    pub(super) fn segment_of(&self, offset: Offset) -> Option<&Segment> {
        self.segments.get(self.segments.partition_point(|segment| segment.end <= offset))
    }

    /// Makes everything accepted so far durable: one sync for each segment with batches that are not, oldest
    /// first. Nothing is emitted for what is durable, or will be by a sync that is under way: a slow disk would never catch up.
    pub fn sync(&mut self, io: &mut LogIo) {
        if self.is_locating() {
            // What is left is known to be written only when the cut is done.
            self.sync_after_cut = true;
            return;
        }
        let mut covered = self.progress.durable();
        if self.synced_in == Some(self.generation) {
            covered = covered.max(self.unflushed_from);
        }
        (self.unflushed_from, self.synced_in) = (self.end_offset(), Some(self.generation));
        let first = self.segments.partition_point(|segment| segment.end <= covered);
        if self.epoch_file == EpochFile::Written && first < self.segments.len() {
            // A batch that is durable needs a witness of its epoch that is, too.
            let file = FileName::new(&self.directory, EPOCH_CHECKPOINT);
            io.push(DiskOp::Sync { file }, LogCompletion::Housekeeping);
            self.epoch_file = EpochFile::Durable;
        }
        let cut = self.cut_unsynced.take();
        for segment in self.segments.iter().take(first).filter(|segment| Some(segment.base) == cut) {
            // All that is left of it was durable before; that the rest is gone is not.
            io.push(DiskOp::Sync { file: segment.file.clone() }, LogCompletion::Housekeeping);
        }
        for segment in self.segments.iter().skip(first) {
            let completion =
                LogCompletion::Synced { generation: self.generation, from: segment.base, end: segment.end };
            io.push(DiskOp::Sync { file: segment.file.clone() }, completion);
        }
    }

    /// A sync in the background. A flush counts on what it makes durable, so none may pass it.
    fn sync_before_flushes(&mut self, io: &mut LogIo) {
        if self.synced_in != Some(self.generation) || self.unflushed_from < self.end_offset() {
            self.flushes_pass_from = self.flushes_pass_from.max(self.end_offset());
        }
        self.sync(io);
    }

    /// Syncs the log if a cut is not durable yet. Appends have to wait for this: after a power loss the records that were cut could
    /// be back in front of a newer segment, and recovery cannot tell.
    pub(super) fn sync_cut(&mut self, io: &mut LogIo) {
        if self.cut_unsynced.is_some() {
            self.sync(io);
        }
    }

    /// Begins a sync that appends do not wait for (`flush.ms`). False if an earlier one is still under way: they would pile up
    /// on a slow disk.
    pub(crate) fn sync_in_background(&mut self, io: &mut LogIo) -> bool {
        let is_syncing =
            self.synced_in == Some(self.generation) && self.progress.durable() < self.unflushed_from;
        if !is_syncing {
            self.sync_cut(io);
            io.in_background(|io| self.sync_before_flushes(io));
        }
        !is_syncing
    }

    /// An operation of this log ended well with `done`; what follows from it is emitted. Operations that failed are
    /// not reported: the replica goes offline.
    pub fn complete(&mut self, completion: LogCompletion, done: &DiskDone, io: &mut LogIo) {
        if let LogCompletion::Truncated { generation, .. } = completion {
            self.restarting.take_if(|since| *since == generation);
        }
        match completion {
            LogCompletion::Appended { generation, end } | LogCompletion::Truncated { generation, end }
                if generation == self.generation =>
            {
                self.written = self.written.max(end);
                self.settle();
            }
            // A segment that is on disk counts only if all before it is.
            LogCompletion::Synced { generation, from, end }
                if generation == self.generation && from <= self.progress.durable() =>
            {
                while self.flushes.front().is_some_and(|(_, flushed)| *flushed <= end) {
                    self.flushes.pop_front();
                }
                self.settle();
                self.progress.sync(end);
                self.flush(self.sharing, io);
            }
            LogCompletion::Located { generation, position } if generation == self.generation => {
                if let DiskDone::Read(bytes) = done {
                    match self.reading_back.take() {
                        Some(read) => self.continue_read_back(read, bytes, io),
                        None => self.finish_cut(position, bytes, io),
                    }
                }
            }
            LogCompletion::CompactionRead { run } => {
                if let DiskDone::Read(chunk) = done {
                    io.in_background(|io| self.continue_compaction(run, chunk, io));
                }
            }
            _ => {}
        }
    }

    /// What is written counts, up to the first batch that had to be flushed and is not.
    fn settle(&mut self) {
        let bound = self.flushes.front().map_or(self.written, |(base, _)| *base);
        self.progress.submit(self.written.min(bound));
    }

    /// The log is to be left in order: everything durable, with the indexes that have an entry. Nothing may be appended
    /// afterwards.
    pub fn close(&mut self, io: &mut LogIo) {
        self.abort_compaction(io);
        self.sync(io);
        if self.is_cutting() || self.active().is_empty() {
            return;
        }
        // Without an entry there is so little in the segment that it is read whole.
        if self.active().offsets.last_position() > 0 {
            self.active_mut().write_indexes(io);
            self.active().sync_indexes(io);
        }
        self.sync_aborted(io);
        if self.snapshots.last() != Some(&self.end_offset()) {
            self.snapshot_producers(io);
        }
    }

    /// Panics on a bug of ours. Cheap enough to be called after every step: looks at ends, not at every batch.
    pub fn invariants(&self) {
        self.progress.invariants();
        self.epochs.invariants(self.end_offset());
        self.producers.invariants(self.end_offset());
        assert!(
            self.snapshots.last().is_none_or(|snapshot| *snapshot <= self.end_offset()),
            "{}: a snapshot beyond the log",
            self.partition
        );
        assert!(self.start <= self.end_offset(), "{}: the log starts behind its end", self.partition);
        assert_eq!(self.active().end, self.end_offset(), "{}: the last segment ends the log", self.partition);
        assert!(
            self.progress.durable() >= self.start_offset(),
            "{}: durable before the start",
            self.partition
        );
        for (before, after) in self.segments.iter().zip(self.segments.iter().skip(1)) {
            assert_eq!(before.end, after.base, "{}: segments follow each other", self.partition);
            assert!(!before.is_empty(), "{}: only the last segment may be empty", self.partition);
        }
        let first = self.segments.first().map(|segment| segment.base);
        assert!(
            first.is_some_and(|base| base <= self.start),
            "{}: the log starts in a segment",
            self.partition
        );
        if let Some(last) = self.tail.last() {
            assert_eq!(last.next, self.end_offset(), "{}: the last batch ends the log", self.partition);
            // Not equal if damaged files brought an epoch that a later leader's did not allow to stay.
            let known = self.epochs.epoch_at(last.base);
            assert!(known.is_none_or(|known| known <= last.epoch), "{}: epoch of the end", self.partition);
        }
    }

    fn assign_epoch(&mut self, epoch: LeaderEpoch, start: Offset, io: &mut LogIo) {
        self.newest_epoch = self.newest_epoch.max(epoch);
        if self.epochs.assign(epoch, start) || self.epoch_file == EpochFile::Surplus {
            self.write_epochs(io);
        }
    }

    /// Writes the epochs into the page cache, where the batches are that follow: a thousand partitions that get a leader at
    /// once do not wait for a thousand syncs.
    fn write_epochs(&mut self, io: &mut LogIo) {
        let file = FileName::new(&self.directory, EPOCH_CHECKPOINT);
        if self.epoch_file != EpochFile::Absent {
            // A new leader must not wait until a full segment is synced.
            let empty = DiskOp::Truncate { file: file.clone(), length: 0 };
            io.in_turn(Turn::Passing, |io| io.push(empty, LogCompletion::Housekeeping));
        }
        io.push(DiskOp::Append { file, parts: vec![self.epochs.encode()] }, LogCompletion::Housekeeping);
        self.epoch_file = EpochFile::Written;
    }

    /// Writes the epochs durably: after a cut they must not come back.
    pub(super) fn persist_epochs(&mut self, io: &mut LogIo) {
        let file = FileName::new(&self.directory, EPOCH_CHECKPOINT);
        io.push(DiskOp::Replace { file, content: self.epochs.encode() }, LogCompletion::Housekeeping);
        self.epoch_file = EpochFile::Durable;
    }

    pub(super) fn active(&self) -> &Segment {
        self.segments.last().expect("a log has at least one segment")
    }

    pub(super) fn active_mut(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("a log has at least one segment")
    }
}

/// The directory of a partition's files, as Kafka names it.
#[must_use]
pub fn directory_of(partition: &TopicPartition) -> Arc<str> {
    Arc::from(format!("{}-{}", partition.topic, partition.partition))
}
