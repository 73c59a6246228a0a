//! What a log knows of the idempotent producers that wrote to it, and of their transactions (KIP-98; Kafka's
//! `ProducerStateManager`, `ProducerStateEntry`, `ProducerAppendInfo`).
//!
//! For each producer id: the epoch, the latest batches, and where its open transaction begins. By them a leader tells a
//! retry ([`Checked::Duplicate`]: the old offsets are the answer) from a new batch, and refuses gaps and zombies. Checks
//! are for what producers send; what a leader sends its followers is taken as it is. Leader and followers keep the same
//! state, because it is a function of the batches of the log: whoever leads next knows what the leader before knew.
//!
//! A producer nobody knows may begin with any sequence number, as in Kafka (scenarios/museum/README.md B51): its batches may have
//! been deleted by retention, or its state may have expired.
//!
//! The state is kept as steps: each batch and each end of a transaction, with the state after it. **Truncation** takes
//! steps out again. Besides the [`BATCHES_KEPT`] batches a retry is compared with, an entry therefore holds what lies
//! above the high watermark, below which nothing is cut but after an unclean election. If more is cut than an entry
//! holds, the log reads the state back from its files. Until then the producer counts as unknown.
//!
//! The value touches no file: [`ProducerStates::encode`] and [`ProducerStates::decode`] are the content of a
//! `.snapshot` file. Kafka's snapshot keeps the last batch of a producer; this one keeps them all, so that after
//! a restart every retry can still be recognised. [`ProducerStates::check_loaded_at`] does as Kafka does.

use std::collections::{BTreeMap, VecDeque};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::ProducerId;
use crate::offset::Offset;
use crate::record::{EndMarker, RecordBatch, sequence_after};
use crate::time::{Duration, Timestamp};

/// How many batches of a producer a retry is compared with (Kafka's `ProducerStateEntry.NUM_BATCHES_TO_RETAIN`):
/// as many as an idempotent producer may have in flight.
pub(crate) const BATCHES_KEPT: usize = 5;
/// Most steps an entry holds. A producer within its limits has at most [`BATCHES_KEPT`] batches that are not committed,
/// for each epoch in which it gave up waiting.
const STEPS_MAX: usize = 4 * BATCHES_KEPT;
/// Kafka's snapshots are of version 1.
const SNAPSHOT_VERSION: i16 = 3;
/// The version before, which knew no transactions.
const SNAPSHOT_OF_BATCHES: i16 = 2;
const SNAPSHOT_HEAD_BYTES: usize = 2 + 4;
const SNAPSHOT_ENTRY_BYTES: usize = 8 + 4;
const SNAPSHOT_BATCH_BYTES: usize = 2 + 4 + 4 + 8 + 8 + 8;
const SNAPSHOT_STEP_BYTES: usize = 1 + SNAPSHOT_BATCH_BYTES + 4 + 8;

/// The last sequence number of a producer whose batches are forgotten: any may follow.
const ANY_SEQUENCE: i32 = -2;

/// A batch of an idempotent producer, as its state remembers it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerBatch {
    /// The producer's epoch.
    pub epoch: i16,
    /// Sequence number of the first record.
    pub first_sequence: i32,
    /// Sequence number of the last record.
    pub last_sequence: i32,
    /// Offset of the first record.
    pub base_offset: Offset,
    /// Offset of the last record.
    pub last_offset: Offset,
    /// Largest timestamp of its records.
    pub timestamp: Timestamp,
}

impl ProducerBatch {
    fn of(batch: &RecordBatch) -> ProducerBatch {
        ProducerBatch {
            epoch: batch.producer_epoch(),
            first_sequence: batch.base_sequence(),
            last_sequence: batch.last_sequence(),
            base_offset: batch.base_offset(),
            last_offset: batch.last_offset(),
            timestamp: batch.max_timestamp(),
        }
    }
}

/// What a batch of a producer is to the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Checked {
    /// It is new: append it.
    New,
    /// It is in the log already: answer with these offsets.
    Duplicate(ProducerBatch),
}

/// Why a producer may not write a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SequenceError {
    /// A later instance of the producer has written.
    #[error("producer epoch {epoch} is older than {known}")]
    OldEpoch {
        /// Epoch of the batch.
        epoch: i16,
        /// The latest epoch.
        known: i16,
    },
    /// Records before this batch are missing, or it is an old one that is remembered no more.
    #[error("sequence number {first} where {expected} comes next")]
    OutOfOrder {
        /// First sequence number of the batch.
        first: i32,
        /// The next one.
        expected: i32,
    },
    /// A transaction of the producer is open, and the batch is part of none.
    #[error("the producer's transaction is open, and the batch is part of none")]
    OutsideTransaction,
    /// The transaction was ended by a later coordinator.
    #[error("a later coordinator has ended a transaction of the producer")]
    OldCoordinator,
}

impl SequenceError {
    /// The code a broker answers with.
    #[must_use]
    pub fn error_code(&self) -> ErrorCode {
        match self {
            SequenceError::OldEpoch { .. } => ErrorCode::InvalidProducerEpoch,
            SequenceError::OutOfOrder { .. } => ErrorCode::OutOfOrderSequenceNumber,
            SequenceError::OutsideTransaction => ErrorCode::InvalidTxnState,
            SequenceError::OldCoordinator => ErrorCode::TransactionCoordinatorFenced,
        }
    }
}

/// Why a snapshot file is not one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ProducerSnapshotError {
    /// Shorter than it says, or longer.
    #[error("the length is not what the counts say")]
    Length,
    /// Of a version this code does not write.
    #[error("version {version} is unknown")]
    Version {
        /// The version.
        version: i16,
    },
    /// The content is not what was written.
    #[error("the checksum does not match")]
    Crc,
    /// Producers or batches contradict each other.
    #[error("producer {producer} is malformed or out of order")]
    Entry {
        /// The producer.
        producer: ProducerId,
    },
}

/// What made a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    /// Records.
    Batch = 0,
    /// The end of a transaction.
    Marker = 1,
    /// All that is left of what was cut with more than was remembered.
    Stump = 2,
}

/// The state of a producer after a batch, or after the end of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Step {
    kind: Kind,
    /// The batch. The end of a transaction has no first sequence number; the last one is that of the batch before, or -1 if
    /// a new epoch began.
    batch: ProducerBatch,
    /// The latest epoch of a coordinator that ended a transaction here, or -1.
    coordinator_epoch: i32,
    /// Where the transaction began that it is part of or ends, or NONE.
    transaction: Offset,
}

impl Step {
    /// Where the transaction begins that is open after it.
    fn open_since(&self) -> Option<Offset> {
        (self.kind != Kind::Marker && self.transaction != Offset::NONE).then_some(self.transaction)
    }
}

/// One producer.
#[derive(Clone, Debug)]
struct Entry {
    /// Oldest first, never empty, in the order of their offsets. The last one's epoch is the producer's.
    steps: VecDeque<Step>,
}

impl Entry {
    fn last(&self) -> &Step {
        self.steps.back().expect("an entry has a step")
    }

    fn batches(&self) -> impl Iterator<Item = &ProducerBatch> {
        self.steps.iter().rev().filter(|step| step.kind == Kind::Batch).map(|step| &step.batch)
    }

    /// The batches of its epoch a retry is compared with, latest first.
    fn recent(&self) -> impl Iterator<Item = &ProducerBatch> {
        let epoch = self.last().batch.epoch;
        self.batches().take(BATCHES_KEPT).take_while(move |batch| batch.epoch == epoch)
    }

    /// The sequence number that comes next in its epoch; none if it may be any.
    fn expected(&self) -> Option<i32> {
        match self.last().batch.last_sequence {
            ANY_SEQUENCE => None,
            last if last < 0 => Some(0),
            last => Some(sequence_after(last, 1)),
        }
    }

    fn is_like(&self, other: &Entry) -> bool {
        let state = |entry: &Entry| {
            let last = entry.last();
            (last.batch.epoch, last.coordinator_epoch, last.open_since())
        };
        state(self) == state(other) && self.recent().eq(other.recent())
    }

    /// Drops the steps that neither a retry nor a truncation needs. Returns the end of the first one that is left, if any went.
    fn trim(&mut self, settled: Offset) -> Option<Offset> {
        let before = self.steps.len();
        let is_settled = |entry: &Entry| {
            let later = entry.steps.iter().skip(1).filter(|step| step.kind == Kind::Batch);
            later.filter(|step| step.batch.last_offset < settled).count() >= BATCHES_KEPT
        };
        while self.steps.len() > BATCHES_KEPT && (self.steps.len() > STEPS_MAX || is_settled(self)) {
            self.steps.pop_front();
        }
        self.steps.front().filter(|_| self.steps.len() < before).map(|first| first.batch.last_offset.next())
    }
}

/// The end of a transaction, as the log has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct EndedTransaction {
    pub(super) producer: ProducerId,
    /// Its first record.
    pub(super) first: Offset,
    /// Its end.
    pub(super) last: Offset,
    pub(super) commit: bool,
    /// Where the first transaction begins that is still open, or the offset after the end.
    pub(super) stable: Offset,
}

/// What a log knows of its producers.
#[derive(Clone, Debug)]
pub struct ProducerStates {
    entries: BTreeMap<ProducerId, Entry>,
    /// Where the open transactions begin.
    open: BTreeMap<Offset, ProducerId>,
    /// Where those begin that have ended, and where, above what is settled: their end may still be cut.
    ended: BTreeMap<Offset, Offset>,
    /// Nothing below is cut; see the module's documentation.
    settled: Offset,
    /// A cut below needs steps that are forgotten.
    remembered_from: Offset,
}

/// Two states are equal if they judge every batch alike, whatever they keep besides for a truncation.
impl PartialEq for ProducerStates {
    fn eq(&self, other: &Self) -> bool {
        let ids = self.entries.keys().eq(other.entries.keys());
        ids && self.entries.values().zip(other.entries.values()).all(|(a, b)| a.is_like(b))
    }
}

impl Eq for ProducerStates {}

impl Default for ProducerStates {
    fn default() -> Self {
        ProducerStates::of(BTreeMap::new())
    }
}

impl ProducerStates {
    fn of(entries: BTreeMap<ProducerId, Entry>) -> ProducerStates {
        let mut states = ProducerStates {
            entries,
            open: BTreeMap::new(),
            ended: BTreeMap::new(),
            settled: Offset::ZERO,
            remembered_from: Offset::ZERO,
        };
        states.find_transactions();
        states
    }

    /// Says anew which transactions are open, and which have ended above what is settled.
    fn find_transactions(&mut self) {
        let (open, ended) = (&mut self.open, &mut self.ended);
        (*open, *ended) = (BTreeMap::new(), BTreeMap::new());
        for (id, entry) in &self.entries {
            open.extend(entry.last().open_since().map(|since| (since, *id)));
            let ends = entry.steps.iter().filter(|step| step.kind == Kind::Marker);
            let ends = ends.filter(|step| step.transaction != Offset::NONE);
            let above = ends.filter(|step| step.batch.last_offset >= self.settled);
            ended.extend(above.map(|step| (step.transaction, step.batch.last_offset)));
        }
    }

    /// Compares a batch a producer sent with what is known.
    ///
    /// # Errors
    /// [`SequenceError`]: the batch must not be appended.
    pub fn check(&self, batch: &RecordBatch) -> Result<Checked, SequenceError> {
        self.check_loaded_at(Offset::ZERO, batch)
    }

    /// The same if only the last batch of each producer is known of those before the offset `snapshot`.
    ///
    /// # Errors
    /// [`SequenceError`]: the batch must not be appended.
    pub fn check_loaded_at(&self, snapshot: Offset, batch: &RecordBatch) -> Result<Checked, SequenceError> {
        let Some(entry) = self.entries.get(&batch.producer_id()) else { return Ok(Checked::New) };
        let (epoch, first, known) = (batch.producer_epoch(), batch.base_sequence(), entry.last().batch.epoch);
        if epoch < known {
            return Err(SequenceError::OldEpoch { epoch, known });
        }
        let same =
            |old: &&ProducerBatch| (old.first_sequence, old.last_sequence) == (first, batch.last_sequence());
        let is_known = |old: &&ProducerBatch| {
            !entry.recent().any(|later| old.last_offset < later.last_offset && later.last_offset < snapshot)
        };
        if epoch == known
            && let Some(old) = entry.recent().find(same).filter(is_known)
        {
            return Ok(Checked::Duplicate(*old));
        }
        let expected = if epoch > known { entry.expected().map(|_| 0) } else { entry.expected() };
        if let Some(expected) = expected.filter(|expected| *expected != first) {
            return Err(SequenceError::OutOfOrder { first, expected });
        }
        if entry.last().open_since().is_some() && !batch.is_transactional() {
            return Err(SequenceError::OutsideTransaction);
        }
        Ok(Checked::New)
    }

    /// Whether a producer may write in `epoch`, whatever the sequence number: for what coordinators write in its name.
    ///
    /// # Errors
    /// [`SequenceError::OldEpoch`].
    pub fn check_epoch(&self, producer: ProducerId, epoch: i16) -> Result<(), SequenceError> {
        match self.epoch(producer) {
            Some(known) if epoch < known => Err(SequenceError::OldEpoch { epoch, known }),
            _ => Ok(()),
        }
    }

    /// Whether a coordinator may end the transaction of a producer. Where an epoch is one transaction (`is_strict`, KIP-890),
    /// the end has a higher one than the records: a late end of an earlier transaction ends no other (KAFKA-19446). One that
    /// is written twice does no harm (KAFKA-19999).
    ///
    /// # Errors
    /// [`SequenceError`]: somebody newer has the producer, or coordinates it.
    pub fn check_end(
        &self,
        producer: ProducerId,
        epoch: i16,
        coordinator_epoch: i32,
        is_strict: bool,
    ) -> Result<(), SequenceError> {
        let Some(last) = self.entries.get(&producer).map(Entry::last) else { return Ok(()) };
        let known = last.batch.epoch;
        let is_repeated = epoch == known && last.open_since().is_none();
        if epoch < known || is_strict && epoch == known && !is_repeated {
            return Err(SequenceError::OldEpoch { epoch, known });
        }
        if coordinator_epoch < last.coordinator_epoch {
            return Err(SequenceError::OldCoordinator);
        }
        Ok(())
    }

    /// The epoch of a producer, if it is known.
    #[must_use]
    pub fn epoch(&self, producer: ProducerId) -> Option<i16> {
        self.entries.get(&producer).map(|entry| entry.last().batch.epoch)
    }

    /// Whether a transaction of the producer is open here, in this epoch of it.
    #[must_use]
    pub fn is_in_transaction(&self, producer: ProducerId, epoch: i16) -> bool {
        let last = self.entries.get(&producer).map(Entry::last);
        last.is_some_and(|last| last.batch.epoch == epoch && last.open_since().is_some())
    }

    /// How far a reader of committed records may read, if `high_watermark` is committed: to where the first transaction
    /// begins whose end is not (Kafka's last stable offset).
    #[must_use]
    pub fn stable_before(&self, high_watermark: Offset) -> Offset {
        let open = self.open.first_key_value().map(|(first, _)| *first);
        let ended = self.ended.iter().find(|(_, end)| **end >= high_watermark).map(|(first, _)| *first);
        open.into_iter().chain(ended).min().map_or(high_watermark, |first| first.min(high_watermark))
    }

    /// Takes note of a batch that is appended, whoever sent it. Batches come in the order of their offsets.
    pub fn update(&mut self, batch: &RecordBatch) {
        self.take(batch);
    }

    /// Likewise; tells of the transaction that ends with it.
    pub(super) fn take(&mut self, batch: &RecordBatch) -> Option<EndedTransaction> {
        let producer = batch.producer_id();
        if producer == ProducerId::NONE {
            return None;
        }
        let marker = EndMarker::of(batch);
        if batch.is_control() && marker.is_none() {
            return None;
        }
        let new = || Entry { steps: VecDeque::with_capacity(BATCHES_KEPT + 1) };
        let entry = self.entries.entry(producer).or_insert_with(new);
        let before = entry.steps.back().copied();
        let open = before.and_then(|before| before.open_since());
        let mut step = Step {
            kind: Kind::Batch,
            batch: ProducerBatch::of(batch),
            coordinator_epoch: before.map_or(-1, |before| before.coordinator_epoch),
            transaction: open.unwrap_or(Offset::NONE),
        };
        let mut ended = None;
        if let Some(marker) = marker {
            step.kind = Kind::Marker;
            let same_epoch = before.filter(|before| before.batch.epoch == step.batch.epoch);
            step.batch.last_sequence = same_epoch.map_or(-1, |before| before.batch.last_sequence);
            step.coordinator_epoch = marker.coordinator_epoch;
            if let Some(first) = open {
                let last = batch.base_offset();
                self.open.remove(&first);
                self.ended.insert(first, last);
                let stable = self.open.first_key_value().map_or(last.next(), |(first, _)| *first);
                ended = Some(EndedTransaction { producer, first, last, commit: marker.commit, stable });
            }
        } else if open.is_none() && batch.is_transactional() {
            step.transaction = batch.base_offset();
            self.open.insert(step.transaction, producer);
        }
        entry.steps.push_back(step);
        if let Some(from) = entry.trim(self.settled) {
            self.remembered_from = self.remembered_from.max(from);
        }
        ended
    }

    /// True if no later batch of its producer lies before `end`, as far as batches are remembered.
    #[must_use]
    pub fn is_last_before(&self, batch: &RecordBatch, end: Offset) -> bool {
        let Some(entry) = self.entries.get(&batch.producer_id()) else { return false };
        let kind = if batch.is_control() { Kind::Marker } else { Kind::Batch };
        let mut before = entry.steps.iter().rev().filter(|step| step.batch.last_offset < end);
        let last = before.find(|step| kind == Kind::Marker || step.kind == kind);
        last.is_some_and(|last| last.batch.last_offset == batch.last_offset())
    }

    /// The high watermark is at `settled`: less has to be kept for truncations.
    pub fn settle(&mut self, settled: Offset) {
        self.settled = settled;
        if !self.ended.is_empty() {
            self.ended.retain(|_, end| *end >= settled);
        }
    }

    pub(super) fn has_open(&self) -> bool {
        !self.open.is_empty()
    }

    pub(super) fn settled(&self) -> Offset {
        self.settled
    }

    /// Whether taking steps out gives the state that the log had when it ended at `end`.
    pub(super) fn remembers(&self, end: Offset) -> bool {
        self.remembered_from <= end
    }

    /// It is that of the snapshot at `end`, which does not say what had been forgotten before.
    pub(super) fn taken_at(mut self, end: Offset) -> ProducerStates {
        self.truncate_to(end);
        ProducerStates { remembered_from: end, ..self }
    }

    /// Takes out the batches that do not lie wholly below `end`.
    pub fn truncate_to(&mut self, end: Offset) {
        self.entries.retain(|_, entry| {
            let mut cut = None;
            while let Some(step) = entry.steps.pop_back_if(|step| step.batch.last_offset >= end) {
                cut = Some(step);
            }
            let stump =
                cut.filter(|cut| entry.steps.is_empty() && (Offset::ZERO..end).contains(&cut.transaction));
            if let Some(cut) = stump {
                let before = end.plus(-1);
                let batch = ProducerBatch {
                    // The end of a transaction may have a higher epoch than its records.
                    epoch: cut.batch.epoch - i16::from(cut.kind == Kind::Marker),
                    first_sequence: -1,
                    last_sequence: ANY_SEQUENCE,
                    base_offset: before,
                    last_offset: before,
                    ..cut.batch
                };
                entry.steps.push_back(Step { kind: Kind::Stump, batch, ..cut });
            }
            !entry.steps.is_empty()
        });
        self.settled = self.settled.min(end);
        self.find_transactions();
    }

    /// Forgets the producers that wrote nothing for `expiration` (`producer.id.expiration.ms`, KIP-854), unless a
    /// transaction of theirs is open, or its end is not committed yet.
    pub fn expire(&mut self, now: Timestamp, expiration: Duration) {
        let expiration = i64::try_from(expiration.as_millis()).unwrap_or(i64::MAX);
        self.entries.retain(|_, entry| {
            let last = entry.last();
            let may_reopen = last.kind == Kind::Marker && last.batch.last_offset >= self.settled;
            let stays = may_reopen
                || last.open_since().is_some()
                || now.0.saturating_sub(last.batch.timestamp.0) < expiration;
            if !stays {
                self.remembered_from = self.remembered_from.max(last.batch.last_offset.next());
            }
            stays
        });
    }

    /// Forgets every producer.
    pub fn clear(&mut self) {
        self.entries.clear();
        self.find_transactions();
    }

    /// True if no producer is known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Every producer it knows, by id, with its latest batch, or the latest end of a transaction.
    pub fn active(&self) -> impl Iterator<Item = (ProducerId, &ProducerBatch)> {
        self.entries.iter().map(|(id, entry)| (*id, &entry.last().batch))
    }

    /// The latest epoch of a coordinator that ended a transaction of the producer, or -1, and where its open transaction
    /// begins.
    #[must_use]
    pub fn transaction_of(&self, producer: ProducerId) -> (i32, Option<Offset>) {
        let last = self.entries.get(&producer).map(Entry::last);
        last.map_or((-1, None), |last| (last.coordinator_epoch, last.open_since()))
    }

    /// The content of a snapshot file; `epoch` is the leader epoch of the record before it, which tells the log it
    /// was taken of from any other.
    #[must_use]
    pub fn encode(&self, epoch: LeaderEpoch) -> Bytes {
        let mut content = BytesMut::new();
        content.put_i32(epoch.0);
        content.put_u32(count(self.entries.len()));
        for (id, entry) in &self.entries {
            content.put_i64(id.0);
            content.put_u32(count(entry.steps.len()));
            for Step { kind, batch, coordinator_epoch, transaction } in &entry.steps {
                content.put_i8(*kind as i8);
                content.put_i16(batch.epoch);
                content.put_i32(batch.first_sequence);
                content.put_i32(batch.last_sequence);
                content.put_i64(batch.base_offset.0);
                content.put_i64(batch.last_offset.0);
                content.put_i64(batch.timestamp.0);
                content.put_i32(*coordinator_epoch);
                content.put_i64(transaction.0);
            }
        }
        let mut file = BytesMut::with_capacity(SNAPSHOT_HEAD_BYTES + content.len());
        file.put_i16(SNAPSHOT_VERSION);
        file.put_u32(crc32c::crc32c(&content));
        file.extend_from_slice(&content);
        file.freeze()
    }

    /// Reads the content of a snapshot file, and the leader epoch of the record before it.
    ///
    /// # Errors
    /// [`ProducerSnapshotError`] says what is wrong with it.
    pub fn decode(file: &[u8]) -> Result<(LeaderEpoch, ProducerStates), ProducerSnapshotError> {
        let short = |_| ProducerSnapshotError::Length;
        let mut content = file;
        let version = content.try_get_i16().map_err(short)?;
        if ![SNAPSHOT_VERSION, SNAPSHOT_OF_BATCHES].contains(&version) {
            return Err(ProducerSnapshotError::Version { version });
        }
        let crc = content.try_get_u32().map_err(short)?;
        if crc != crc32c::crc32c(content) {
            return Err(ProducerSnapshotError::Crc);
        }
        let epoch = LeaderEpoch(content.try_get_i32().map_err(short)?);
        let mut entries = BTreeMap::new();
        for _ in 0..content.try_get_u32().map_err(short)? {
            let (producer, entry) = decode_entry(&mut content, version)?;
            if entries.last_key_value().is_some_and(|(last, _)| *last >= producer) {
                return Err(ProducerSnapshotError::Entry { producer });
            }
            entries.insert(producer, entry);
        }
        if content.has_remaining() {
            return Err(ProducerSnapshotError::Length);
        }
        Ok((epoch, ProducerStates::of(entries)))
    }

    /// Panics if an entry is not what it says, or holds a batch beyond `log_end`: a bug of ours.
    pub fn invariants(&self, log_end: Offset) {
        for (id, Entry { steps }) in &self.entries {
            assert!(!steps.is_empty() && steps.len() <= STEPS_MAX, "producer {id}: steps");
            for (before, after) in steps.iter().zip(steps.iter().skip(1)) {
                assert!(
                    before.batch.last_offset < after.batch.base_offset,
                    "producer {id}: batches out of order"
                );
            }
            let last = steps.back();
            assert!(
                last.is_some_and(|last| last.batch.last_offset < log_end),
                "producer {id}: a batch beyond the log"
            );
            let open = last.and_then(Step::open_since);
            assert!(
                open.is_none_or(|since| self.open.get(&since) == Some(id)),
                "producer {id}: its transaction is not among the open ones"
            );
        }
    }
}

fn count(length: usize) -> u32 {
    u32::try_from(length).expect("fewer producers than memory has bytes for")
}

fn decode_entry(content: &mut &[u8], version: i16) -> Result<(ProducerId, Entry), ProducerSnapshotError> {
    if content.remaining() < SNAPSHOT_ENTRY_BYTES {
        return Err(ProducerSnapshotError::Length);
    }
    let producer = ProducerId(content.get_i64());
    let length = usize::try_from(content.get_u32()).map_err(|_| ProducerSnapshotError::Length)?;
    let malformed = ProducerSnapshotError::Entry { producer };
    if producer.0 < 0 || length == 0 || length > STEPS_MAX {
        return Err(malformed);
    }
    let knows_transactions = version == SNAPSHOT_VERSION;
    let step_bytes = if knows_transactions { SNAPSHOT_STEP_BYTES } else { SNAPSHOT_BATCH_BYTES };
    if content.remaining() < length * step_bytes {
        return Err(ProducerSnapshotError::Length);
    }
    let mut steps: VecDeque<Step> = VecDeque::with_capacity(length);
    for _ in 0..length {
        let kind = match if knows_transactions { content.get_i8() } else { 0 } {
            0 => Kind::Batch,
            1 => Kind::Marker,
            2 => Kind::Stump,
            _ => return Err(malformed),
        };
        let batch = ProducerBatch {
            epoch: content.get_i16(),
            first_sequence: content.get_i32(),
            last_sequence: content.get_i32(),
            base_offset: Offset(content.get_i64()),
            last_offset: Offset(content.get_i64()),
            timestamp: Timestamp(content.get_i64()),
        };
        let (coordinator_epoch, transaction) = if knows_transactions {
            (content.get_i32(), Offset(content.get_i64()))
        } else {
            (-1, Offset::NONE)
        };
        let after = steps.back().map_or(Offset(-1), |last| last.batch.last_offset);
        if batch.base_offset <= after
            || batch.last_offset < batch.base_offset
            || transaction > batch.base_offset
        {
            return Err(malformed);
        }
        steps.push_back(Step { kind, batch, coordinator_epoch, transaction });
    }
    Ok((producer, Entry { steps }))
}
