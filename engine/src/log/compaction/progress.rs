//! A compaction from its first read to its last.

use bytes::Bytes;

use super::rewrite::{Retention, Transactions};
use super::swap::Rewriting;
use super::{CompactionBuffers, OffsetMap};
use crate::log::aborted::AbortedIndex;
use crate::log::io::{LogCompletion, LogIo};
use crate::log::partition_log::PartitionLog;
use crate::log::segment::Segment;
use crate::offset::Offset;
use crate::record::{BatchError, BatchHead, Compression, RecordBatch, batches};
use crate::storage::DiskOp;
use crate::time::Timestamp;

/// About so many bytes of compressed batches are taken in one step. To unpack and pack a whole chunk may take a tenth of a second,
/// in which the broker answers nobody.
const COMPRESSED_BYTES_MAX: usize = 16 << 10;

/// A compaction that goes on. A read is under way for it, and nothing else.
#[derive(Clone, Debug)]
pub(in crate::log) struct Compaction {
    /// Names it, so that the end of another one's read is not taken for its own.
    run: u64,
    now: Timestamp,
    buffers: CompactionBuffers,
    /// Keys are looked at from here on.
    from: Offset,
    /// Nothing from here on is touched.
    to: Offset,
    keys: OffsetMap,
    transactions: Transactions,
    /// What is written; none while keys are noted.
    rewriting: Option<Rewriting>,
    /// Base offset of the segment that is read.
    segment: Offset,
    position: u64,
    /// Where the batches before that position end, at least.
    next: Offset,
    want: u64,
}

/// The log cannot be compacted: what is read are no batches, or not those of their place.
struct Unreadable;

impl From<BatchError> for Unreadable {
    fn from(_: BatchError) -> Self {
        Unreadable
    }
}

impl Compaction {
    /// The compaction of `from..to`, which begins to read at `from` in `first`.
    pub(super) fn new(
        run: u64,
        now: Timestamp,
        buffers: CompactionBuffers,
        (from, to): (Offset, Offset),
        first: Option<&Segment>,
    ) -> Compaction {
        let (segment, position) =
            first.map_or((from, 0), |segment| (segment.base, segment.offsets.floor(from)));
        Compaction {
            run,
            now,
            buffers,
            from,
            to,
            keys: OffsetMap::with_salt(now.0),
            transactions: Transactions::default(),
            rewriting: None,
            segment,
            position,
            next: segment,
            want: buffers.read_bytes,
        }
    }

    /// It is given up: what it has written so far goes.
    pub(super) fn discard(self, io: &mut LogIo) {
        if let Some(rewriting) = self.rewriting {
            rewriting.discard(io);
        }
    }

    /// How many bytes of a segment are read next.
    fn length_in(&self, segment: &Segment) -> u64 {
        self.want.min(segment.bytes.saturating_sub(self.position))
    }

    fn read_segment(&mut self, base: Offset) {
        (self.segment, self.position, self.want) = (base, 0, self.buffers.read_bytes);
        self.next = base;
    }

    /// Follows the batches of a chunk through their segment. If they come to the limit of one step, returns those up to there; the
    /// rest is read again. The error says about where one is out of place. No checksum covers a base offset: with a wrong one the
    /// wrong records would go, and the result would be no segment.
    fn follow(&mut self, chunk: &Bytes, segment: &Segment) -> Result<Option<Bytes>, Offset> {
        let (mut end, mut compressed) = (0, 0);
        for batch in batches(chunk.clone()).map_while(Result::ok) {
            end += batch.size();
            let position = self.position + end as u64;
            let next = batch.next_offset();
            let fits = if position < segment.bytes { next < segment.end } else { next == segment.end };
            if batch.base_offset() < self.next || !fits {
                return Err(self.next);
            }
            self.next = next;
            if batch.compression() != Compression::None {
                compressed += batch.size();
            }
            if compressed >= COMPRESSED_BYTES_MAX {
                return Ok(Some(chunk.slice(..end)));
            }
        }
        Ok(None)
    }

    /// Notes the keys of a chunk; returns how many of its bytes are done with, and whether that was all to note. If
    /// there is no memory for more keys, the compaction ends before the batch that would need it.
    fn note_keys(&mut self, chunk: Bytes, aborted: &AbortedIndex) -> Result<(u64, bool), Unreadable> {
        let mut taken = 0;
        for batch in batches(chunk) {
            let batch = batch?;
            if self.keys.bytes() >= self.buffers.keys_bytes_max && batch.base_offset() > self.from {
                self.to = self.to.min(batch.base_offset());
            }
            if batch.base_offset() >= self.to {
                return Ok((taken, true));
            }
            taken += batch.size() as u64;
            // What was aborted replaces nothing.
            if batch.next_offset() <= self.from || batch.is_control() || aborted.has(&batch) {
                continue;
            }
            for record in batch.records()? {
                let record = record?;
                if let Some(key) = record.key.filter(|_| record.offset >= self.from) {
                    self.keys.put(&key, record.offset);
                }
            }
        }
        Ok((taken, false))
    }
}

/// The offset of the first batch that cannot be read, as far as that is known.
fn first_damage(chunk: &Bytes) -> Option<Offset> {
    let (mut position, mut next) = (0, None);
    for batch in batches(chunk.clone()).map_while(Result::ok) {
        position += batch.size();
        next = Some(batch.next_offset());
    }
    next.or_else(|| Some(BatchHead::read(chunk.get(position..)?).ok()??.base))
}

impl PartitionLog {
    /// Emits the next read of a compaction; gives it up if its segment is not there.
    pub(super) fn read_on(&mut self, compaction: Box<Compaction>, io: &mut LogIo) {
        let Some(segment) = self.segments.iter().find(|segment| segment.base == compaction.segment) else {
            return compaction.discard(io);
        };
        let (position, length) = (compaction.position, compaction.length_in(segment));
        let op = DiskOp::Read { file: segment.file.clone(), position, length };
        io.push(op, LogCompletion::CompactionRead { run: compaction.run });
        self.compaction.running = Some(compaction);
    }

    /// A chunk was read for compaction `run`.
    pub(in crate::log) fn continue_compaction(&mut self, run: u64, chunk: &Bytes, io: &mut LogIo) {
        if self.compaction.running.as_ref().is_none_or(|running| running.run != run) {
            return;
        }
        let Some(mut compaction) = self.compaction.running.take() else { return };
        let segment = self.segment_of(compaction.segment);
        let (part, misplaced) = match segment.map_or(Ok(None), |segment| compaction.follow(chunk, segment)) {
            Ok(part) => (part, None),
            Err(at) => (None, Some(at)),
        };
        let chunk = part.as_ref().unwrap_or(chunk);
        let taken =
            if misplaced.is_some() { Err(Unreadable) } else { self.take_chunk(&mut compaction, chunk, io) };
        if let Some(part) = &part {
            // The next step is likely to take as little.
            compaction.want = compaction.want.min(2 * part.len() as u64);
        }
        match taken {
            Ok(true) => self.read_on(compaction, io),
            Ok(false) => {}
            Err(Unreadable) => {
                self.compaction.given_up = true;
                let at = misplaced.or_else(|| first_damage(chunk));
                self.compaction.damaged = Some(at.unwrap_or(compaction.segment));
                compaction.discard(io);
            }
        }
    }

    /// Takes a chunk; true if there is more to read.
    fn take_chunk(
        &mut self,
        compaction: &mut Compaction,
        chunk: &Bytes,
        io: &mut LogIo,
    ) -> Result<bool, Unreadable> {
        let (taken, all_noted) = match compaction.rewriting.take() {
            None => compaction.note_keys(chunk.clone(), &self.aborted)?,
            Some(mut rewriting) => {
                let taken = self.rewrite_chunk(compaction, &mut rewriting, chunk.clone(), io);
                compaction.rewriting = Some(rewriting);
                (taken?, false)
            }
        };
        let index = self.segments.iter().position(|segment| segment.base == compaction.segment);
        let index = index.ok_or(Unreadable)?;
        let segment = self.segments.get(index).ok_or(Unreadable)?;
        let asked = compaction.length_in(segment);
        compaction.position += taken;
        if all_noted || compaction.position >= segment.bytes {
            return Ok(self.read_next_segment(compaction, index, io));
        }
        if taken > 0 {
            compaction.want = compaction.buffers.read_bytes;
        } else if (chunk.len() as u64) < asked || asked < compaction.want {
            // The file ends, or all that is left of it was read, and it is no batch.
            return Err(Unreadable);
        } else {
            // The batch is longer than what was read.
            compaction.want = compaction.want.saturating_mul(2);
        }
        Ok(true)
    }

    /// The segment at `index` is done with; true if another one is to be read.
    fn read_next_segment(&mut self, compaction: &mut Compaction, index: usize, io: &mut LogIo) -> bool {
        let next = self.segments.get(index + 1).map(|next| next.base);
        let reads_on = match &compaction.rewriting {
            None => next.filter(|base| *base < compaction.to),
            Some(rewriting) => next.filter(|base| *base < rewriting.end()),
        };
        if let Some(base) = reads_on {
            compaction.read_segment(base);
            return true;
        }
        // All keys are noted, or a group of segments is rewritten: on to the next group.
        let mut first = 0;
        if let Some(rewriting) = compaction.rewriting.take() {
            let gone = std::mem::take(&mut compaction.transactions.gone);
            if !gone.is_empty() {
                // Before their ends go: a reader would take whatever its producer wrote later for aborted.
                self.keep_aborted(|last| !gone.contains(&last), io);
            }
            first = self.replace_group(rewriting, compaction.to, io);
        }
        match Rewriting::of_group(self, first, compaction.to) {
            Some(rewriting) => {
                compaction.read_segment(rewriting.base());
                compaction.rewriting = Some(rewriting);
                true
            }
            None => {
                self.note_compacted_before(compaction.to, io);
                false
            }
        }
    }

    /// Writes what is kept of a chunk; returns how many of its bytes are done with.
    fn rewrite_chunk(
        &mut self,
        compaction: &mut Compaction,
        rewriting: &mut Rewriting,
        chunk: Bytes,
        io: &mut LogIo,
    ) -> Result<u64, Unreadable> {
        let retention = Retention {
            keys: &compaction.keys,
            aborted: &self.aborted,
            to: compaction.to,
            now: compaction.now,
            delete_retention_millis: self.settings.delete_retention_millis,
            markers: self.compaction.markers,
        };
        let (mut taken, mut parts) = (0, Vec::new());
        for batch in batches(chunk) {
            let batch = batch?;
            taken += batch.size() as u64;
            let keep_header = self.needs_header(&batch, compaction.to, rewriting.end());
            let kept = retention.judge(&batch, keep_header, &mut compaction.transactions)?;
            if let Some(batch) = rewriting.take(batch, kept, self.settings.index_interval_bytes) {
                parts.extend(batch.parts());
            }
        }
        if !parts.is_empty() {
            let op = DiskOp::Append { file: rewriting.cleaned_file(), parts };
            io.push(op, LogCompletion::Housekeeping);
        }
        Ok(taken)
    }

    /// Whether at least the header of a batch has to stay: see the module's documentation.
    fn needs_header(&self, batch: &RecordBatch, to: Offset, group_end: Offset) -> bool {
        let (base, next) = (batch.base_offset(), batch.next_offset());
        next >= group_end || self.epochs.begins_within(base, next) || self.producers.is_last_before(batch, to)
    }
}
