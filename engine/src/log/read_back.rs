//! Reading the producers back from a snapshot and the batches behind it, after a cut that went further back than their state
//! remembers (Kafka's `rebuildProducerState`). The cut may have taken the end of a transaction. Unless that is open again,
//! readers take its records for committed, and its next end aborts nothing.

use bytes::Bytes;

use super::io::{LogCompletion, LogIo};
use super::partition_log::PartitionLog;
use super::producer_state::ProducerStates;
use super::scan::READ_BYTES;
use super::segment::Segment;
use crate::offset::Offset;
use crate::record::{RecordBatch, batches};
use crate::storage::{DiskOp, FileName};

/// How far the batches of one segment have been read.
#[derive(Clone, Debug)]
pub(super) struct Replay {
    pub(super) file: FileName,
    /// The offsets that are still to come.
    from: Offset,
    end: Offset,
    /// The same in bytes.
    position: u64,
    bytes: u64,
    /// How many bytes to ask for; 0 if no sound batch comes next.
    want: u64,
}

impl Replay {
    pub(super) fn of(segment: &Segment, from: Offset) -> Replay {
        let (file, position) = (segment.file.clone(), segment.offsets.floor(from));
        Replay { file, from, end: segment.end, position, bytes: segment.bytes, want: READ_BYTES }
    }

    /// Position and length of the next read; `None` at the end, and at damage.
    pub(super) fn next_read(&self) -> Option<(u64, u64)> {
        let length = self.want.min(self.bytes.saturating_sub(self.position));
        (length > 0).then_some((self.position, length))
    }

    /// Goes through the batches which that read has brought.
    pub(super) fn take(&mut self, content: Bytes, mut each: impl FnMut(&RecordBatch)) {
        let before = self.position;
        for batch in batches(content) {
            let Ok(batch) = batch else {
                self.want = 0;
                return;
            };
            self.position += batch.size() as u64;
            // The segment may not have been scanned, and no checksum covers a base offset.
            if self.from <= batch.base_offset() && batch.next_offset() <= self.end {
                self.from = batch.next_offset();
                each(&batch);
            }
        }
        self.want = if before < self.position {
            READ_BYTES
        } else if self.bytes - before < self.want {
            0
        } else {
            // The batch is longer than what was read.
            self.want.saturating_mul(2)
        };
    }
}

/// What the read is for that a log waits for.
#[derive(Clone, Debug)]
pub(super) enum ReadBack {
    Snapshot(Offset),
    /// With the producers up to there.
    Batches(Box<(Replay, ProducerStates)>),
}

impl PartitionLog {
    /// Begins with the latest snapshot, or else with the oldest segment.
    pub(super) fn read_back(&mut self, io: &mut LogIo) {
        let Some(snapshot) = self.snapshots.last().copied() else {
            return self.read_back_from(self.oldest_base(), ProducerStates::default(), io);
        };
        self.ask_for(self.snapshot_file(snapshot), (0, u64::MAX), io);
        self.reading_back = Some(ReadBack::Snapshot(snapshot));
    }

    /// The read has ended.
    pub(super) fn continue_read_back(&mut self, read: ReadBack, content: &Bytes, io: &mut LogIo) {
        match read {
            ReadBack::Snapshot(snapshot) => match self.producers_in(content, snapshot) {
                Some(producers) if !self.may_lack_a_marker(&producers, snapshot) => {
                    self.read_back_from(snapshot, producers, io);
                }
                _ => {
                    self.delete_snapshots_within(snapshot.plus(-1), snapshot.next(), io);
                    self.read_back(io);
                }
            },
            ReadBack::Batches(state) => {
                let (mut replay, mut producers) = *state;
                replay.take(content.clone(), |batch| producers.update(batch));
                self.read_back_on(replay, producers, io);
            }
        }
    }

    fn read_back_from(&mut self, from: Offset, mut producers: ProducerStates, io: &mut LogIo) {
        producers.settle(self.producers.settled());
        match self.segment_of(from) {
            Some(segment) => self.read_back_on(Replay::of(segment, from), producers, io),
            None => self.producers = producers,
        }
    }

    /// At damage it gives up: what the cut left of the producers is nearer to the truth than half a log.
    fn read_back_on(&mut self, replay: Replay, producers: ProducerStates, io: &mut LogIo) {
        if let Some(next) = replay.next_read() {
            self.ask_for(replay.file.clone(), next, io);
            self.reading_back = Some(ReadBack::Batches(Box::new((replay, producers))));
        } else if replay.bytes <= replay.position {
            self.read_back_from(replay.end, producers, io);
        }
    }

    fn ask_for(&self, file: FileName, (position, length): (u64, u64), io: &mut LogIo) {
        let read = LogCompletion::Located { generation: self.generation, position };
        io.push(DiskOp::Read { file, position, length }, read);
    }
}
