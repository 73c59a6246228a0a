//! The newest batch of metadata that a node knows to be committed, written down.
//!
//! What is committed stays for ever. So a metadata log without this batch has lost something: the node's own, if its files
//! were cut or damaged while the node was down, or that of controllers whose folders were replaced by older copies. The
//! batch is written down when it is committed and durable, not before. So no crash and no loss of power leaves a log that
//! ends earlier.
//!
//! A node does not follow controllers that lack the batch. So the file has a checksum: one rotten bit would keep the node out for good.

use bytes::Bytes;

use crate::epoch::LeaderEpoch;
use crate::event::BatchId;
use crate::message::SnapshotId;
use crate::offset::Offset;
use crate::time::{Duration, Instant};

/// Name of the file: of a controller beside its metadata log, of a broker in the root of its data directory.
pub const COMMITTED_METADATA: &str = "committed-metadata";
const VERSION: &str = "version 1";
/// That of earlier releases, which wrote no checksum.
const VERSION_UNCHECKED: &str = "version 0";

/// While much is committed, the newest batch is written down so often.
const NOTE_INTERVAL: Duration = Duration::from_secs(1);

/// The content of the file.
#[must_use]
pub fn encode_committed(batch: &BatchId) -> Bytes {
    let line = batch_to_line(batch);
    Bytes::from(format!("{VERSION}\n{line}\n{}\n", checksum(&line)))
}

fn checksum(line: &str) -> String {
    format!("{:08x}", crc32c::crc32c(line.as_bytes()))
}

/// Reads the content of a file. One that cannot be read says nothing.
#[must_use]
pub fn decode_committed(content: &[u8]) -> Option<BatchId> {
    let text = std::str::from_utf8(content).ok()?;
    let mut lines = text.lines();
    let (version, line) = (lines.next()?, lines.next()?);
    let is_sound = version == VERSION_UNCHECKED || version == VERSION && lines.next()? == checksum(line);
    batch_of_line(line).filter(|_| is_sound)
}

/// A batch as a line of a text file.
#[must_use]
pub fn batch_to_line(batch: &BatchId) -> String {
    let BatchId { base, last, epoch, crc } = batch;
    format!("{base} {last} {epoch} {crc:08x} .")
}

/// Reads such a line.
#[must_use]
pub fn batch_of_line(line: &str) -> Option<BatchId> {
    let mut words = line.split(' ');
    let base = Offset(words.next()?.parse().ok()?);
    let last = Offset(words.next()?.parse().ok()?);
    let epoch = LeaderEpoch(words.next()?.parse().ok()?);
    let crc = u32::from_str_radix(words.next()?, 16).ok()?;
    // A line that was cut short could name another batch.
    (words.next() == Some(".") && last >= base).then_some(BatchId { base, last, epoch, crc })
}

/// A batch that metadata must have, looked for while the metadata is read from its beginning.
#[derive(Clone, Copy, Default, Debug)]
pub struct Sought(Option<BatchId>);

impl Sought {
    /// Looks for this batch; for none, if nothing is known.
    #[must_use]
    pub fn new(batch: Option<BatchId>) -> Sought {
        Sought(batch)
    }

    /// A batch was read.
    pub fn read(&mut self, batch: &BatchId) {
        self.0.take_if(|sought| sought == batch);
    }

    /// A snapshot was read in place of the batches before its end. What is in it cannot be told from it, only that it was
    /// written later.
    pub fn read_snapshot(&mut self, id: SnapshotId) {
        self.0.take_if(|sought| id.end_offset > sought.last && id.epoch >= sought.epoch);
    }

    /// The batch, if it was not read. After all that is committed was read, it is missing there.
    #[must_use]
    pub fn missing(&self) -> Option<BatchId> {
        self.0
    }
}

/// Keeps the file up to date.
#[derive(Debug)]
pub(crate) struct CommittedNote {
    newest: Option<BatchId>,
    /// What the file says, or will soon.
    written: Option<BatchId>,
    /// Not written again before.
    next_at: Instant,
}

impl CommittedNote {
    /// A note that says this already.
    pub(crate) fn new(written: Option<BatchId>) -> CommittedNote {
        CommittedNote { newest: None, written, next_at: Instant::START }
    }

    /// A batch is known to be committed.
    pub(crate) fn committed(&mut self, batch: BatchId) {
        self.newest = Some(batch);
    }

    /// The newest batch that was committed since the start.
    pub(crate) fn newest(&self) -> Option<BatchId> {
        self.newest
    }

    /// What is to be written down, if all of it lies before `durable`.
    fn news(&self, durable: Offset) -> Option<BatchId> {
        self.newest.filter(|newest| newest.last < durable && self.written != Some(*newest))
    }

    /// When there is something to write down.
    pub(crate) fn next_wakeup(&self, durable: Offset) -> Option<Instant> {
        self.news(durable).map(|_| self.next_at)
    }

    /// The new content of the file, if it is time to write it.
    pub(crate) fn write(&mut self, now: Instant, durable: Offset) -> Option<Bytes> {
        if now < self.next_at {
            return None;
        }
        let newest = self.news(durable)?;
        (self.written, self.next_at) = (Some(newest), now.after(NOTE_INTERVAL));
        Some(encode_committed(&newest))
    }

    /// The process is about to end: the next write does not wait.
    pub(crate) fn hurry(&mut self) {
        self.next_at = Instant::START;
    }

    /// The disk does not take it: it is not asked again before the end.
    pub(crate) fn pause(&mut self) {
        self.next_at = Instant::from_nanos(u64::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BATCH: BatchId = BatchId { base: Offset(40), last: Offset(42), epoch: LeaderEpoch(3), crc: 0xab };

    #[test]
    fn what_is_written_is_read_back_and_a_torn_file_says_nothing() {
        let content = encode_committed(&BATCH);
        assert_eq!(decode_committed(&content), Some(BATCH));
        for length in 0..content.len() - 1 {
            assert_eq!(decode_committed(&content[..length]), None, "{length}");
        }
    }

    #[test]
    fn no_rotten_bit_makes_the_file_name_another_batch() {
        let content = encode_committed(&BATCH);
        for bit in 0..content.len() * 8 {
            let mut rotten = content.to_vec();
            rotten[bit / 8] ^= 1 << (bit % 8);
            assert!(decode_committed(&rotten).is_none_or(|batch| batch == BATCH), "bit {bit}");
        }
    }

    #[test]
    fn a_file_without_a_checksum_is_read_as_before() {
        assert_eq!(decode_committed(b"version 0\n40 42 3 000000ab .\n"), Some(BATCH));
    }

    #[test]
    fn what_is_committed_is_written_down_when_it_is_durable_and_once_a_second() {
        let at = |millis| Instant::START.after(Duration::from_millis(millis));
        let next = BatchId { base: Offset(43), last: Offset(43), ..BATCH };
        let mut note = CommittedNote::new(None);
        let write = |note: &mut CommittedNote, millis, durable| {
            note.write(at(millis), Offset(durable)).and_then(|content| decode_committed(&content))
        };
        assert_eq!(write(&mut note, 0, 50), None, "nothing is known");
        note.committed(BATCH);
        assert_eq!(write(&mut note, 0, 42), None, "it is not durable");
        assert_eq!(write(&mut note, 5, 43), Some(BATCH));
        note.committed(next);
        assert_eq!((write(&mut note, 900, 44), note.next_wakeup(Offset(44))), (None, Some(at(1005))));
        note.hurry();
        assert_eq!(write(&mut note, 900, 44), Some(next));
        assert_eq!((write(&mut note, 9000, 44), note.next_wakeup(Offset(44))), (None, None), "it is written");
    }

    #[test]
    fn another_batch_at_the_same_place_is_not_the_one() {
        let mut sought = Sought::new(Some(BATCH));
        sought.read(&BatchId { crc: 0xac, ..BATCH });
        assert_eq!(sought.missing(), Some(BATCH));
        sought.read(&BATCH);
        assert_eq!(sought.missing(), None);
    }

    #[test]
    fn a_snapshot_has_the_batch_if_it_ends_behind_it_in_no_earlier_epoch() {
        for (end_offset, epoch, missing) in [(42, 3, true), (43, 2, true), (43, 3, false), (60, 4, false)] {
            let mut sought = Sought::new(Some(BATCH));
            sought.read_snapshot(SnapshotId { end_offset: Offset(end_offset), epoch: LeaderEpoch(epoch) });
            assert_eq!(sought.missing().is_some(), missing, "{end_offset}");
        }
    }
}
