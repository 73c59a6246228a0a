//! The bytes of a file, as a list of shared slices.
//!
//! A large part is kept as the slice it came in: appending copies nothing and a read within it is a slice again.
//! Small parts are copied together, so that a small record does not hold the whole buffer it arrived in: buffers that
//! are free again are read into again, and touching new memory costs more than copying.
//!
//! All but the end of a large file can be compressed. Few readers come back to it, and the values of scenarios are mostly filling.
//! Replicas write the same bytes, so their disks share whole blocks, plain and compressed.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::rc::Rc;

use bytes::{Bytes, BytesMut};
use zstd::bulk::{Compressor, Decompressor};

/// Parts below this size are copied together.
const COPY_BELOW: usize = 16 * 1024;
/// Room for copied parts at the beginning of a file. It grows with the file, up to the rest of a block.
const ROOM_MIN: u64 = 512;
/// So many bytes are shared or compressed together.
const BLOCK: u64 = 32 * 1024;
/// So many bytes at the end of a file are not compressed.
const PLAIN: u64 = 512 * 1024;
/// So many blocks are remembered. A follower that is further behind keeps blocks of its own.
const RECENT: usize = 64;
/// What is read so often in a row is kept: a reader that cannot get past a damaged batch asks for it without a pause.
const OFTEN: u8 = 16;
/// The level of zstd. At it, zstd is nearly as fast as LZ4, leaves less than half as many bytes, and unpacks the filling of values three times as fast.
const LEVEL: i32 = -1;

/// The blocks that the disks of a simulation have filled or compressed last. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct RecentBlocks(Rc<RefCell<Recent>>);

#[derive(Default)]
struct Recent {
    /// The newest first.
    filled: VecDeque<Chunk>,
    /// Each as it was and compressed, the newest first.
    blocks: VecDeque<(Bytes, Rc<[u8]>)>,
    /// Made when it is needed: most runs compress nothing.
    compressor: Option<Compressor<'static>>,
}

impl RecentBlocks {
    /// Puts a recent block in the place of this one, if there is one with the same bytes.
    fn share(&self, block: &mut Chunk) {
        let filled = &mut self.0.borrow_mut().filled;
        match filled.iter().find(|known| known.start == block.start && known.bytes == block.bytes) {
            Some(known) => block.bytes = known.bytes.clone(),
            None => {
                filled.truncate(RECENT - 1);
                filled.push_front(block.clone());
            }
        }
    }

    /// These bytes, compressed: a recent block, if there is one.
    fn compressed(&self, plain: Bytes) -> Rc<[u8]> {
        let Recent { blocks, compressor, .. } = &mut *self.0.borrow_mut();
        if let Some((_, known)) = blocks.iter().find(|(bytes, _)| are_equal(bytes, &plain)) {
            return Rc::clone(known);
        }
        let compressor =
            compressor.get_or_insert_with(|| Compressor::new(LEVEL).expect("zstd has this level"));
        let block = Rc::from(compressor.compress(&plain).expect("any bytes can be compressed"));
        blocks.truncate(RECENT - 1);
        blocks.push_front((plain, Rc::clone(&block)));
        block
    }
}

impl fmt::Debug for RecentBlocks {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RecentBlocks").finish_non_exhaustive()
    }
}

#[derive(Clone, Debug)]
struct Chunk {
    start: u64,
    bytes: Bytes,
}

impl Chunk {
    fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }
}

/// A growing sequence of bytes.
#[derive(Clone, Debug, Default)]
pub(super) struct Content {
    /// The beginning, compressed.
    blocks: Vec<Rc<[u8]>>,
    /// What follows. The first may begin within a block.
    chunks: Vec<Chunk>,
    /// Copied small parts behind the last chunk.
    tail: BytesMut,
    /// Whether a tail has become full since blocks were shared.
    has_filled: bool,
    /// What was read of the tail last: each follower and each consumer reads the same. Or what is read again and again.
    last_read: Option<Chunk>,
    /// Where the last read before the tail began, and how many in a row have begun there.
    repeated: (u64, u8),
    length: u64,
}

impl Content {
    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// Adds `part` at the end.
    pub(super) fn append(&mut self, part: Bytes) {
        if part.is_empty() {
            return;
        }
        if part.len() < COPY_BELOW {
            self.copy(&part);
        } else {
            self.seal();
            let start = self.length;
            self.length += part.len() as u64;
            self.chunks.push(Chunk { start, bytes: part });
        }
    }

    fn copy(&mut self, mut part: &[u8]) {
        loop {
            let fits = part.len().min(self.tail.capacity() - self.tail.len());
            self.tail.extend_from_slice(&part[..fits]);
            self.length += fits as u64;
            part = &part[fits..];
            if part.is_empty() {
                return;
            }
            self.seal();
            self.has_filled = true;
            let room = self.length.max(ROOM_MIN).max(part.len() as u64).min(BLOCK - self.length % BLOCK);
            self.tail = BytesMut::with_capacity(offset(room));
        }
    }

    /// Gives up the block that was filled last, if another file has it.
    pub(super) fn share(&mut self, recent: &RecentBlocks) {
        if std::mem::take(&mut self.has_filled)
            && let Some(last) = self.chunks.last_mut().filter(|last| last.bytes.len() as u64 == BLOCK)
        {
            recent.share(last);
        }
    }

    fn end_of_blocks(&self) -> u64 {
        self.blocks.len() as u64 * BLOCK
    }

    /// Compresses all but the end.
    pub(super) fn compress(&mut self, recent: &RecentBlocks) {
        while self.end_of_blocks() + BLOCK + PLAIN <= self.length {
            let block = self.read(self.end_of_blocks(), BLOCK);
            self.blocks.push(recent.compressed(block));
            let gone = self.chunks.partition_point(|chunk| chunk.end() <= self.end_of_blocks());
            self.chunks.drain(..gone);
        }
    }

    /// Reads from a position within the blocks.
    fn decompress(&mut self, position: u64, end: u64) -> Bytes {
        let (first, plain) = (position / BLOCK, self.end_of_blocks());
        let blocks = &self.blocks[offset(first)..offset(end.min(plain).div_ceil(BLOCK))];
        let mut bytes =
            BytesMut::with_capacity(blocks.len() * offset(BLOCK) + offset(end.saturating_sub(plain)));
        let mut decompressor = Decompressor::new().expect("there is memory for it");
        for block in blocks {
            let start = bytes.len();
            bytes.resize(start + offset(BLOCK), 0);
            decompressor
                .decompress_to_buffer(block, &mut bytes[start..])
                .expect("a block that was compressed here");
        }
        bytes.extend_from_slice(&self.read(plain, end.saturating_sub(plain)));
        bytes.freeze().slice(offset(position - first * BLOCK)..offset(end - first * BLOCK))
    }

    /// Up to `length` bytes from `position`; fewer at the end.
    pub(super) fn read(&mut self, position: u64, length: u64) -> Bytes {
        let end = position.saturating_add(length).min(self.length);
        if position >= end {
            return Bytes::new();
        }
        if let Some(last) = self.last_read.as_ref().filter(|last| (last.start, last.end()) == (position, end))
        {
            return last.bytes.clone();
        }
        let sealed = self.length - self.tail.len() as u64;
        if position >= sealed {
            // Followers read each batch as soon as it is there. To share it would make a chunk of every one.
            let bytes = Bytes::copy_from_slice(&self.tail[offset(position - sealed)..offset(end - sealed)]);
            return self.last_read.insert(Chunk { start: position, bytes }).bytes.clone();
        }
        let times = if self.repeated.0 == position { self.repeated.1.saturating_add(1) } else { 1 };
        let bytes = if position < self.end_of_blocks() {
            self.decompress(position, end)
        } else {
            self.join(position, end)
        };
        self.repeated = (position, times);
        if times >= OFTEN {
            self.last_read = Some(Chunk { start: position, bytes: bytes.clone() });
        }
        bytes
    }

    /// Reads from a position within the chunks.
    fn join(&self, position: u64, end: u64) -> Bytes {
        let first = self.chunks.partition_point(|chunk| chunk.end() <= position);
        let slice = |chunk: &Chunk| {
            let from = position.max(chunk.start) - chunk.start;
            let to = end.min(chunk.end()) - chunk.start;
            chunk.bytes.slice(offset(from)..offset(to))
        };
        if end <= self.chunks[first].end() {
            return slice(&self.chunks[first]);
        }
        let mut joined = BytesMut::with_capacity(offset(end - position));
        for chunk in self.chunks[first..].iter().take_while(|chunk| chunk.start < end) {
            joined.extend_from_slice(&slice(chunk));
        }
        let sealed = self.length - self.tail.len() as u64;
        joined.extend_from_slice(&self.tail[..offset(end.saturating_sub(sealed))]);
        joined.freeze()
    }

    /// Whether `other` has the same bytes. Blocks begin at the same positions in both, so equal ones need not be unpacked.
    pub(super) fn equals(&mut self, other: &mut Content) -> bool {
        if self.length != other.length {
            return false;
        }
        let shared = self.blocks.iter().zip(&other.blocks).take_while(|(own, its)| own == its).count();
        // Piece by piece: one of them may have compressed much more than the other, and a read within a piece copies nothing.
        let mut position = shared as u64 * BLOCK;
        while position < self.length {
            let end = self.end_of_piece(position).min(other.end_of_piece(position));
            if !are_equal(&self.read(position, end - position), &other.read(position, end - position)) {
                return false;
            }
            position = end;
        }
        true
    }

    /// Where the block, the chunk or the tail ends that holds `position`.
    fn end_of_piece(&self, position: u64) -> u64 {
        if position < self.end_of_blocks() {
            return (position / BLOCK + 1) * BLOCK;
        }
        let chunk = self.chunks.get(self.chunks.partition_point(|chunk| chunk.end() <= position));
        chunk.map_or(self.length, Chunk::end)
    }

    /// Cuts everything behind `length`.
    pub(super) fn truncate(&mut self, length: u64) {
        if length >= self.length {
            return;
        }
        self.seal();
        if length < self.end_of_blocks() {
            let start = length / BLOCK * BLOCK;
            self.chunks = vec![Chunk { start, bytes: self.read(start, BLOCK) }];
            self.blocks.truncate(offset(length / BLOCK));
        }
        let kept = self.chunks.partition_point(|chunk| chunk.start < length);
        self.chunks.truncate(kept);
        if let Some(last) = self.chunks.last_mut() {
            let within = offset(length - last.start);
            last.bytes.truncate(within);
        }
        self.length = length;
        self.last_read = None;
    }

    /// Everything from `position` on, as a sequence of its own.
    pub(super) fn split_off(&mut self, position: u64) -> Content {
        let mut cut = Content::default();
        let rest = self.read(position, u64::MAX);
        if !rest.is_empty() {
            cut.length = rest.len() as u64;
            cut.chunks.push(Chunk { start: 0, bytes: rest });
        }
        self.truncate(position);
        cut
    }

    /// Adds everything of `other` at the end.
    pub(super) fn extend(&mut self, mut other: Content) {
        self.append(other.read(0, u64::MAX));
    }

    /// Makes `length` bytes from `position` zero, as far as they exist.
    pub(super) fn zero(&mut self, position: u64, length: u64) {
        let end = position.saturating_add(length).min(self.length);
        if position < end {
            let rest = self.split_off(end);
            self.truncate(position);
            self.append(Bytes::from(BytesMut::zeroed(offset(end - position))));
            self.extend(rest);
        }
    }

    /// Turns one bit (0 to 7) of the byte at `position` over, if there is such a byte.
    pub(super) fn flip(&mut self, position: u64, bit: u8) {
        let Some(byte) = self.read(position, 1).first().copied() else { return };
        let rest = self.split_off(position + 1);
        self.truncate(position);
        self.append(Bytes::copy_from_slice(&[byte ^ (1 << (bit % 8))]));
        self.extend(rest);
    }

    fn seal(&mut self) {
        self.last_read = None;
        if !self.tail.is_empty() {
            let bytes = self.tail.split().freeze();
            let start = self.length - bytes.len() as u64;
            self.chunks.push(Chunk { start, bytes });
        }
    }
}

/// Shared bytes need not be looked at.
fn are_equal(one: &[u8], other: &[u8]) -> bool {
    std::ptr::eq(one, other) || one == other
}

fn offset(within: u64) -> usize {
    usize::try_from(within).expect("a chunk lies in memory")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Step {
        Append(Vec<u8>),
        Truncate(u64),
        Read(u64, u64),
        Zero(u64, u64),
        Flip(u64, u8),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            3 => prop::collection::vec(any::<u8>(), 0..3000).prop_map(Step::Append),
            1 => (COPY_BELOW..COPY_BELOW + 3).prop_map(|size| Step::Append(vec![7; size])),
            1 => (0u64..20_000).prop_map(Step::Truncate),
            3 => (0u64..20_000, 0u64..9000).prop_map(|(position, length)| Step::Read(position, length)),
            1 => (0u64..20_000, 0u64..9000).prop_map(|(position, length)| Step::Zero(position, length)),
            1 => (0u64..20_000, 0u8..8).prop_map(|(position, bit)| Step::Flip(position, bit)),
        ]
    }

    proptest! {
        #[test]
        fn content_behaves_like_one_vector(steps in prop::collection::vec(step(), 0..40)) {
            let mut content = Content::default();
            let mut model: Vec<u8> = Vec::new();
            for step in steps {
                match step {
                    Step::Append(bytes) => {
                        model.extend_from_slice(&bytes);
                        content.append(Bytes::from(bytes));
                    }
                    Step::Truncate(length) => {
                        model.truncate(usize::try_from(length).expect("small"));
                        content.truncate(length);
                    }
                    Step::Zero(position, length) => {
                        let from = usize::try_from(position).expect("small").min(model.len());
                        let to = usize::try_from(position + length).expect("small").min(model.len());
                        model[from..to].fill(0);
                        content.zero(position, length);
                    }
                    Step::Flip(position, bit) => {
                        if let Some(byte) = model.get_mut(usize::try_from(position).expect("small")) {
                            *byte ^= 1 << bit;
                        }
                        content.flip(position, bit);
                    }
                    Step::Read(position, length) => {
                        let from = usize::try_from(position).expect("small").min(model.len());
                        let to = usize::try_from(position + length).expect("small").min(model.len());
                        prop_assert_eq!(&content.read(position, length)[..], &model[from..to]);
                    }
                }
                prop_assert_eq!(content.length(), model.len() as u64);
            }
        }
    }

    #[test]
    fn readers_of_the_same_bytes_share_them_until_they_change() {
        let mut content = Content::default();
        content.append(Bytes::from_static(b"one"));
        let first = content.read(0, 3);
        assert_eq!(content.read(0, 3).as_ptr(), first.as_ptr());
        content.truncate(0);
        content.append(Bytes::from_static(b"two"));
        assert_eq!(content.read(0, 3), "two");
    }

    #[test]
    fn a_read_within_a_large_part_is_a_slice_of_it() {
        let part = Bytes::from(vec![7; COPY_BELOW]);
        let mut content = Content::default();
        content.append(Bytes::from_static(b"small"));
        content.append(part.clone());
        let read = content.read(105, 1000);
        assert_eq!(read.as_ptr(), part[100..].as_ptr());
    }

    #[test]
    fn files_are_equal_by_their_bytes_however_they_were_written() {
        let bytes: Bytes = (0..PLAIN + 5 * BLOCK).map(|at| (at / 9).to_le_bytes()[0]).collect();
        let (mut whole, mut pieces) = (Content::default(), Content::default());
        whole.append(bytes.clone());
        bytes.chunks(1_000).for_each(|piece| pieces.append(Bytes::copy_from_slice(piece)));
        pieces.append(bytes);
        pieces.compress(&RecentBlocks::default());
        assert!(!whole.equals(&mut pieces));
        pieces.truncate(whole.length());
        assert!(whole.blocks.is_empty() && whole.equals(&mut pieces));
        whole.compress(&RecentBlocks::default());
        assert!(whole.blocks.len() < pieces.blocks.len() && whole.equals(&mut pieces));
        for position in [0, 5 * BLOCK - 1, 5 * BLOCK, whole.length() - 1] {
            let mut other = pieces.clone();
            other.flip(position, 0);
            assert!(!whole.equals(&mut other) && !other.equals(&mut whole), "at {position}");
        }
    }

    #[test]
    fn files_share_equal_blocks_and_a_change_of_one_leaves_the_other_alone() {
        let bytes: Bytes = (0..PLAIN + 3 * BLOCK).map(|at| (at / 999).to_le_bytes()[0]).collect();
        let recent = RecentBlocks::default();
        let [mut one, mut other] = [(); 2].map(|()| {
            let mut content = Content::default();
            content.append(bytes.clone());
            content.compress(&recent);
            content
        });
        let shared = one.blocks.iter().zip(&other.blocks).filter(|(own, its)| Rc::ptr_eq(own, its));
        assert_eq!(shared.count(), 3);
        one.flip(BLOCK, 0);
        one.compress(&recent);
        assert!(one.read(0, u64::MAX) != bytes && other.read(0, u64::MAX) == bytes);
    }

    #[test]
    fn files_share_plain_blocks_however_they_were_written_and_read() {
        let bytes: Bytes = (0..5 * BLOCK).map(|at| (at / 999).to_le_bytes()[0]).collect();
        let recent = RecentBlocks::default();
        let written = |bytes: &Bytes, size: usize| {
            let mut content = Content::default();
            for part in bytes.chunks(size) {
                content.append(bytes.slice_ref(part));
                content.share(&recent);
                assert_eq!(content.read(content.length() - part.len() as u64, u64::MAX), part);
            }
            content
        };
        let (mut one, mut other) = (written(&bytes, 700), written(&bytes, 3_001));
        assert_eq!(one.read(2 * BLOCK, BLOCK).as_ptr(), other.read(2 * BLOCK, BLOCK).as_ptr());
        one.flip(3 * BLOCK - 1, 0);
        assert!(!one.equals(&mut other) && other.read(0, u64::MAX) == bytes);
        let rotten = one.read(0, u64::MAX);
        assert!(written(&rotten, 700).read(0, u64::MAX) == rotten, "a copy keeps its rot");
    }

    #[test]
    fn a_file_that_is_compressed_in_part_reads_like_any_other() {
        let mut rng = tribunal_engine::rng::Rng::from_seed(1);
        let (mut content, mut model, mut most_blocks) = (Content::default(), Vec::new(), 0);
        for step in 0..2_000_u64 {
            let near = rng.below(content.length() + 1);
            let place = if rng.chance(0.5) { near } else { near / BLOCK * BLOCK };
            if rng.chance(0.02) {
                content.truncate(place);
                model.truncate(offset(place));
            }
            let part: Vec<u8> =
                (0..rng.below(BLOCK + 9)).map(|at| (step + at / 7).to_le_bytes()[0]).collect();
            model.extend_from_slice(&part);
            content.append(part.into());
            content.compress(&RecentBlocks::default());
            let length = rng.below(3 * BLOCK);
            let end = offset(place + length).min(model.len());
            assert!(content.read(place, length) == model[offset(place)..end], "step {step}");
            most_blocks = most_blocks.max(content.blocks.len());
        }
        assert!(content.read(0, u64::MAX) == model && most_blocks > 20);
    }

    #[test]
    fn what_is_read_again_and_again_is_kept_until_it_changes() {
        let mut content = Content::default();
        (0..2).for_each(|_| content.append(Bytes::from(vec![0; COPY_BELOW])));
        let reads: Vec<Bytes> = (0..=OFTEN).map(|_| content.read(0, u64::MAX)).collect();
        let is_shared = |two: &[Bytes]| two[0].as_ptr() == two[1].as_ptr();
        assert!(!is_shared(&reads) && is_shared(&reads[reads.len() - 2..]));
        content.flip(5, 0);
        assert_eq!(content.read(0, u64::MAX)[5], 1);
    }
}
