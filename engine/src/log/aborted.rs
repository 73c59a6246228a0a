//! Which transactions were aborted in a log: readers of committed records leave their records out (KIP-98; Kafka's
//! `TransactionIndex`).
//!
//! Each is noted with its end, by leader and followers alike, since all of it is in the log. On disk the notes lie beside
//! the segment in which the transaction ends, in `00000000000000000000.txnindex`. They are synced with the segment, and
//! written anew from the log where a crash may have taken some, or the scan at boot finds an abort that they lack.

use std::ops::Range;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use super::io::{LogCompletion, LogIo};
use super::partition_log::PartitionLog;
use super::producer_state::EndedTransaction;
use super::scan::read_file;
use super::segment::{file_at, offset_of};
use crate::id::ProducerId;
use crate::message::AbortedTransaction;
use crate::offset::Offset;
use crate::record::RecordBatch;
use crate::storage::{Disk, DiskError, DiskOp, FileName};

const SUFFIX: &str = ".txnindex";
const VERSION: i16 = 0;
/// Version, producer, first offset, last offset, last stable offset.
const ENTRY_BYTES: usize = 2 + 8 + 8 + 8 + 8;

/// An aborted transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Aborted {
    producer: ProducerId,
    /// Its first record.
    first: Offset,
    /// Its end.
    last: Offset,
    /// Where the first transaction began that was still open then: later entries begin there or later.
    stable: Offset,
    /// The base offset that the file has in its name.
    file: Offset,
}

/// The aborted transactions of a log, in the order in which they ended.
#[derive(Clone, Default, Debug)]
pub(super) struct AbortedIndex(Vec<Aborted>);

impl AbortedIndex {
    /// Those with records from `from` on and before `up_to`.
    fn within(&self, from: Offset, up_to: Offset) -> impl Iterator<Item = AbortedTransaction> {
        let first = self.0.partition_point(|aborted| aborted.last < from);
        let mut may_follow = true;
        let near = self
            .0
            .iter()
            .skip(first)
            .take_while(move |aborted| std::mem::replace(&mut may_follow, aborted.stable < up_to));
        near.filter(move |aborted| aborted.first < up_to)
            .map(|aborted| AbortedTransaction { producer_id: aborted.producer, first_offset: aborted.first })
    }

    /// Whether a batch is part of one.
    pub(super) fn has(&self, batch: &RecordBatch) -> bool {
        let at = batch.base_offset();
        batch.is_transactional()
            && self.within(at, at.next()).any(|aborted| aborted.producer_id == batch.producer_id())
    }

    /// Whether one ends at `offset`.
    pub(super) fn ends_at(&self, offset: Offset) -> bool {
        self.0.binary_search_by_key(&offset, |aborted| aborted.last).is_ok()
    }

    /// Puts them in order, and keeps those that end within `ends`. Of two with one end the one noted first stays.
    pub(super) fn tidy(&mut self, ends: Range<Offset>) {
        self.0.retain(|aborted| ends.contains(&aborted.last));
        self.0.sort_by_key(|aborted| aborted.last);
        self.0.dedup_by_key(|aborted| aborted.last);
    }

    /// The content of a file; none if there is nothing to say.
    fn encode(&self, file: Offset) -> Option<Bytes> {
        let mut content = BytesMut::new();
        self.0.iter().filter(|aborted| aborted.file == file).for_each(|aborted| aborted.put(&mut content));
        (!content.is_empty()).then(|| content.freeze())
    }
}

impl Aborted {
    fn put(&self, out: &mut BytesMut) {
        out.put_i16(VERSION);
        out.put_i64(self.producer.0);
        out.put_i64(self.first.0);
        out.put_i64(self.last.0);
        out.put_i64(self.stable.0);
    }

    /// The entries of a file, as far as it is sound.
    fn read(mut content: Bytes, file: Offset) -> Vec<Aborted> {
        let mut entries = Vec::new();
        while content.remaining() >= ENTRY_BYTES && content.get_i16() == VERSION {
            let producer = ProducerId(content.get_i64());
            let (first, last) = (Offset(content.get_i64()), Offset(content.get_i64()));
            let stable = Offset(content.get_i64());
            if first < Offset::ZERO || last < first {
                break;
            }
            entries.push(Aborted { producer, first, last, stable, file });
        }
        entries
    }
}

impl PartitionLog {
    /// The aborted transactions with records from `from` on and before `up_to`, within the segment that `from` is in: a
    /// reader gets no more at once.
    #[must_use]
    pub fn aborted_within(&self, from: Offset, up_to: Offset) -> Vec<AbortedTransaction> {
        if self.aborted.0.is_empty() {
            return Vec::new();
        }
        let end = self.segment_of(from).map_or(up_to, |segment| segment.end.min(up_to));
        self.aborted.within(from, end).collect()
    }

    /// Every aborted transaction that it knows: the producer, the first record and the marker.
    pub fn aborted_transactions(&self) -> impl Iterator<Item = (ProducerId, Offset, Offset)> {
        self.aborted.0.iter().map(|aborted| (aborted.producer, aborted.first, aborted.last))
    }

    /// A transaction has ended in the active segment.
    pub(super) fn note_ended(&mut self, ended: &EndedTransaction, io: &mut LogIo) {
        if ended.commit {
            return;
        }
        let file = self.active().base;
        let aborted = self.remember_aborted(ended, file);
        let mut content = BytesMut::with_capacity(ENTRY_BYTES);
        aborted.put(&mut content);
        let op = DiskOp::Append { file: self.aborted_file(file), parts: vec![content.freeze()] };
        io.push(op, LogCompletion::Housekeeping);
    }

    /// Likewise, of a log that is read back: the files are written later.
    pub(super) fn remember_aborted(&mut self, ended: &EndedTransaction, file: Offset) -> Aborted {
        let EndedTransaction { producer, first, last, stable, .. } = *ended;
        let aborted = Aborted { producer, first, last, stable, file };
        self.aborted.0.push(aborted);
        aborted
    }

    /// Makes the notes of the active segment durable, if it has any.
    pub(super) fn sync_aborted(&self, io: &mut LogIo) {
        self.sync_aborted_of(self.active().base, io);
    }

    /// Likewise, of the segment that begins at `base`.
    pub(super) fn sync_aborted_of(&self, base: Offset, io: &mut LogIo) {
        if self.aborted.0.iter().rfind(|it| it.file <= base).is_some_and(|last| last.file == base) {
            io.push(DiskOp::Sync { file: self.aborted_file(base) }, LogCompletion::Housekeeping);
        }
    }

    /// Forgets those that do not end where `keeps` says.
    pub(super) fn keep_aborted(&mut self, keeps: impl Fn(Offset) -> bool, io: &mut LogIo) {
        let mut touched: Vec<Offset> = Vec::new();
        self.aborted.0.retain(|aborted| {
            let kept = keeps(aborted.last);
            if !kept {
                touched.push(aborted.file);
            }
            kept
        });
        touched.dedup();
        touched.into_iter().for_each(|file| self.write_aborted(file, io));
    }

    /// The segments that hold `from..end` became one.
    pub(super) fn merge_aborted(&mut self, from: Offset, end: Offset, io: &mut LogIo) {
        let mut touched: Vec<Offset> = Vec::new();
        for aborted in self.aborted.0.iter_mut().filter(|it| from <= it.last && it.last < end) {
            if aborted.file != from {
                touched.push(std::mem::replace(&mut aborted.file, from));
            }
        }
        touched.dedup();
        if !touched.is_empty() {
            self.write_aborted(from, io);
        }
        touched.into_iter().for_each(|file| self.write_aborted(file, io));
    }

    fn write_aborted(&self, base: Offset, io: &mut LogIo) {
        let file = self.aborted_file(base);
        let op = match self.aborted.encode(base) {
            Some(content) => DiskOp::Replace { file, content },
            None => DiskOp::Delete { file },
        };
        io.push(op, LogCompletion::Housekeeping);
    }

    fn aborted_file(&self, base: Offset) -> FileName {
        file_at(&self.directory, base, SUFFIX)
    }

    /// What the files say of transactions that ended before `end`; what ended later is read from the log. Returns the
    /// files there are.
    pub(super) async fn read_aborted<D: Disk>(
        &mut self,
        disk: &D,
        end: Offset,
    ) -> Result<Vec<Offset>, DiskError> {
        let files = disk.list(&self.directory).await?;
        let mut files: Vec<Offset> = files.iter().filter_map(|(name, _)| offset_of(name, SUFFIX)).collect();
        files.sort_unstable();
        self.aborted.0.clear();
        for base in &files {
            let content = read_file(disk, &self.aborted_file(*base)).await?;
            self.aborted.0.extend(Aborted::read(content.unwrap_or_default(), *base));
        }
        // A crash may have left the notes of one segment in two files.
        self.aborted.tidy(self.start..end);
        Ok(files)
    }

    /// Makes the files say what is known: each transaction stands beside the segment in which it ends.
    pub(super) async fn restore_aborted<D: Disk>(
        &mut self,
        disk: &D,
        files: &[Offset],
    ) -> Result<(), DiskError> {
        let base_of = |last: Offset| self.segment_of(last).map_or(self.active().base, |segment| segment.base);
        let bases: Vec<Offset> = self.aborted.0.iter().map(|aborted| base_of(aborted.last)).collect();
        for (aborted, base) in self.aborted.0.iter_mut().zip(&bases) {
            aborted.file = *base;
        }
        let mut all: Vec<Offset> = bases.into_iter().chain(files.iter().copied()).collect();
        all.sort_unstable();
        all.dedup();
        for base in all {
            let (file, wanted) = (self.aborted_file(base), self.aborted.encode(base));
            let there = if files.contains(&base) { read_file(disk, &file).await? } else { None };
            if there == wanted {
                continue;
            }
            let op = match wanted {
                Some(content) => DiskOp::Replace { file, content },
                None => DiskOp::Delete { file },
            };
            disk.execute(op).await?;
        }
        Ok(())
    }
}
