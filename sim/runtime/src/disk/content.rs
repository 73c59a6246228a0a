//! The bytes of a file, as whole blocks and a tail.
//!
//! What is appended is copied, so that a record does not hold the buffer it arrived in. All but the end of a large file can be compressed:
//! few readers come back to it, and the values of scenarios are mostly filling.

use std::rc::Rc;

use bytes::Bytes;
use tribunal_engine::storage::FileName;

use super::block::{BLOCK, Block, SharedBlocks};

/// So many blocks at the end of a file are not compressed.
const PLAIN: usize = 16;
/// After a block that cannot be compressed, so many are not tried.
const SKIPPED: usize = 15;
/// What is read so often in a row is kept: a reader that cannot get past a damaged batch asks for it without a pause.
const OFTEN: u8 = 16;

/// A growing sequence of bytes.
#[derive(Clone, Debug, Default)]
pub(super) struct Content {
    blocks: Vec<Rc<Block>>,
    /// Less than a block.
    tail: Vec<u8>,
    /// How many blocks were compared with those of other disks.
    shared: usize,
    /// The next block to compress.
    next_packed: usize,
    /// What was read of the end last, and where it begins: each follower and each consumer reads the same. Or what is read again and again.
    last_read: Option<(usize, Bytes)>,
    /// Where the last read began, and how many in a row have begun there.
    repeated: (usize, u8),
}

impl Content {
    pub(super) fn length(&self) -> u64 {
        self.size() as u64
    }

    fn size(&self) -> usize {
        self.blocks.len() * BLOCK + self.tail.len()
    }

    /// Adds `part` at the end.
    pub(super) fn append(&mut self, mut part: &[u8]) {
        while !part.is_empty() {
            let (fitting, rest) = part.split_at(part.len().min(BLOCK - self.tail.len()));
            let needed = self.tail.len() + fitting.len();
            if needed > self.tail.capacity() {
                // Most files stay small.
                let room = if self.blocks.is_empty() { needed.next_power_of_two() } else { BLOCK };
                self.tail.reserve_exact(room - self.tail.len());
            }
            self.tail.extend_from_slice(fitting);
            if needed == BLOCK {
                self.blocks.push(Block::new(std::mem::take(&mut self.tail).into()));
            }
            part = rest;
        }
    }

    /// Gives up its new blocks, if a file of this name on another disk has them.
    pub(super) fn share(&mut self, name: &FileName, all: &SharedBlocks) {
        if self.shared < self.blocks.len() {
            all.share(name, &mut self.blocks, self.shared);
            self.shared = self.blocks.len();
        }
    }

    /// Compresses all but the end.
    pub(super) fn compress(&mut self, all: &SharedBlocks) {
        while self.next_packed + PLAIN < self.blocks.len() {
            let block = &self.blocks[self.next_packed];
            all.pack(block);
            self.next_packed += if block.is_packed() { 1 } else { 1 + SKIPPED };
        }
    }

    /// Up to `length` bytes from `position`; fewer at the end.
    pub(super) fn read(&mut self, position: u64, length: u64) -> Bytes {
        let end = position.saturating_add(length).min(self.length());
        if position >= end {
            return Bytes::new();
        }
        let (position, end) = (offset(position), offset(end));
        if let Some((start, bytes)) = &self.last_read
            && (*start, bytes.len()) == (position, end - position)
        {
            return bytes.clone();
        }
        let bytes = self.gather(position, end);
        let times = if self.repeated.0 == position { self.repeated.1.saturating_add(1) } else { 1 };
        self.repeated = (position, times);
        if times >= OFTEN || self.size() - position <= 2 * BLOCK {
            self.last_read = Some((position, bytes.clone()));
        }
        bytes
    }

    /// A slice of a block, or a copy.
    fn gather(&self, position: usize, end: usize) -> Bytes {
        let (first, last) = (position / BLOCK, (end - 1) / BLOCK);
        let within = |index: usize| position.saturating_sub(index * BLOCK)..(end - index * BLOCK).min(BLOCK);
        if let Some(block) = self.blocks.get(first).filter(|_| first == last) {
            return block.bytes().slice(within(first));
        }
        let mut bytes = Vec::with_capacity(end - position);
        for index in first..=last {
            match self.blocks.get(index) {
                Some(block) => bytes.extend_from_slice(&block.bytes()[within(index)]),
                None => bytes.extend_from_slice(&self.tail[within(index)]),
            }
        }
        bytes.into()
    }

    /// Whether `other` has the same bytes.
    pub(super) fn equals(&self, other: &Content) -> bool {
        self.blocks.len() == other.blocks.len()
            && self.tail == other.tail
            && self.blocks.iter().zip(&other.blocks).all(|(own, its)| own.equals(its))
    }

    /// Cuts everything behind `length`.
    pub(super) fn truncate(&mut self, length: u64) {
        if length >= self.length() {
            return;
        }
        let (whole, rest) = (offset(length) / BLOCK, offset(length) % BLOCK);
        match self.blocks.get(whole) {
            Some(block) => self.tail = block.bytes()[..rest].to_vec(),
            None => self.tail.truncate(rest),
        }
        self.blocks.truncate(whole);
        (self.shared, self.next_packed) = (self.shared.min(whole), self.next_packed.min(whole));
        self.last_read = None;
    }

    /// Everything from `position` on, as a sequence of its own.
    pub(super) fn split_off(&mut self, position: u64) -> Content {
        let mut cut = Content::default();
        cut.append(&self.read(position, u64::MAX));
        self.truncate(position);
        cut
    }

    /// Adds everything of `other` at the end.
    pub(super) fn extend(&mut self, mut other: Content) {
        self.append(&other.read(0, u64::MAX));
    }

    /// Makes `length` bytes from `position` zero, as far as they exist.
    pub(super) fn zero(&mut self, position: u64, length: u64) {
        let end = position.saturating_add(length).min(self.length());
        if position < end {
            let rest = self.split_off(end);
            self.truncate(position);
            self.append(&vec![0; offset(end - position)]);
            self.extend(rest);
        }
    }

    /// Turns one bit (0 to 7) of the byte at `position` over, if there is such a byte.
    pub(super) fn flip(&mut self, position: u64, bit: u8) {
        let Some(byte) = self.read(position, 1).first().copied() else { return };
        let rest = self.split_off(position + 1);
        self.truncate(position);
        self.append(&[byte ^ (1 << (bit % 8))]);
        self.extend(rest);
    }
}

fn offset(within: u64) -> usize {
    usize::try_from(within).expect("a file lies in memory")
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
            1 => (BLOCK - 1..BLOCK + 2).prop_map(|size| Step::Append(vec![7; size])),
            1 => (0u64..100_000).prop_map(Step::Truncate),
            3 => (0u64..100_000, 0u64..40_000).prop_map(|(position, length)| Step::Read(position, length)),
            1 => (0u64..100_000, 0u64..40_000).prop_map(|(position, length)| Step::Zero(position, length)),
            1 => (0u64..100_000, 0u8..8).prop_map(|(position, bit)| Step::Flip(position, bit)),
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
                        content.append(&bytes);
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

    const BLOCK_BYTES: u64 = BLOCK as u64;

    fn compressible(blocks: usize) -> Bytes {
        (0..blocks * BLOCK).map(|at| (at / 999).to_le_bytes()[0]).collect()
    }

    /// A file as a disk writes it.
    fn written(bytes: &[u8], size: usize, all: &SharedBlocks) -> Content {
        let mut content = Content::default();
        for part in bytes.chunks(size) {
            content.append(part);
            content.share(&"orders-0/0.log".into(), all);
            content.compress(all);
            assert_eq!(content.read(content.length() - part.len() as u64, u64::MAX), part);
        }
        content
    }

    fn packed(content: &Content) -> usize {
        content.blocks.iter().filter(|block| block.is_packed()).count()
    }

    #[test]
    fn readers_of_the_same_bytes_share_them_until_they_change() {
        let mut content = Content::default();
        content.append(b"one");
        let first = content.read(0, 3);
        assert_eq!(content.read(0, 3).as_ptr(), first.as_ptr());
        content.truncate(0);
        content.append(b"two");
        assert_eq!(content.read(0, 3), "two");
    }

    #[test]
    fn a_read_within_a_block_is_a_slice_of_it() {
        let mut content = Content::default();
        content.append(&compressible(4));
        assert_eq!(content.read(105, 1000).as_ptr(), content.blocks[0].bytes()[105..].as_ptr());
    }

    #[test]
    fn files_are_equal_by_their_bytes_however_they_were_written() {
        let bytes = compressible(PLAIN + 6).slice(7..);
        let mut whole = Content::default();
        whole.append(&bytes);
        let mut pieces = written(&bytes.repeat(2), 1_000, &SharedBlocks::default());
        assert!(!whole.equals(&pieces));
        pieces.truncate(whole.length());
        assert!(packed(&whole) == 0 && whole.equals(&pieces));
        whole.compress(&SharedBlocks::default());
        assert!(packed(&whole) == 5 && packed(&pieces) > 5 && whole.equals(&pieces));
        for position in [0, 5 * BLOCK_BYTES - 1, 5 * BLOCK_BYTES, whole.length() - 1] {
            let mut other = pieces.clone();
            other.flip(position, 0);
            assert!(!whole.equals(&other) && !other.equals(&whole), "at {position}");
        }
    }

    #[test]
    fn a_file_that_is_written_later_shares_all_blocks_and_a_change_of_one_leaves_the_other_alone() {
        let (bytes, all) = (compressible(PLAIN + 90), SharedBlocks::default());
        let (mut one, mut other) = (written(&bytes, 700, &all), written(&bytes, 50_001, &all));
        let shared = one.blocks.iter().zip(&other.blocks).filter(|(own, its)| Rc::ptr_eq(own, its));
        assert_eq!((shared.count(), packed(&one)), (PLAIN + 90, 90));
        one.flip(3 * BLOCK_BYTES - 1, 0);
        assert!(!one.equals(&other) && other.read(0, u64::MAX) == bytes);
        let rotten = one.read(0, u64::MAX);
        assert!(rotten != bytes);
        assert!(written(&rotten, 700, &all).read(0, u64::MAX) == rotten, "a copy keeps its rot");
    }

    #[test]
    fn compression_goes_on_after_bytes_that_cannot_be_compressed() {
        let mut rng = tribunal_engine::rng::Rng::from_seed(1);
        let mut bytes: Vec<u8> = (0..BLOCK / 8).flat_map(|_| rng.next_u64().to_le_bytes()).collect();
        bytes.extend(compressible(SKIPPED + 4 + PLAIN));
        let mut content = written(&bytes, 9_000, &SharedBlocks::default());
        assert!(packed(&content) == 4 && content.read(0, u64::MAX) == bytes);
    }

    #[test]
    fn a_file_that_is_compressed_in_part_reads_like_any_other() {
        let mut rng = tribunal_engine::rng::Rng::from_seed(1);
        let (mut content, mut model, mut most_packed) = (Content::default(), Vec::new(), 0);
        let all = SharedBlocks::default();
        for step in 0..2_000_u64 {
            let near = rng.below(content.length() + 1);
            let place = if rng.chance(0.5) { near } else { near / BLOCK_BYTES * BLOCK_BYTES };
            if rng.chance(0.02) {
                content.truncate(place);
                model.truncate(offset(place));
            }
            let part: Vec<u8> =
                (0..rng.below(BLOCK_BYTES + 9)).map(|at| (step + at / 7).to_le_bytes()[0]).collect();
            model.extend_from_slice(&part);
            content.append(&part);
            content.share(&"orders-0/0.log".into(), &all);
            content.compress(&all);
            let length = rng.below(3 * BLOCK_BYTES);
            let end = offset(place + length).min(model.len());
            assert!(content.read(place, length) == model[offset(place)..end], "step {step}");
            most_packed = most_packed.max(packed(&content));
        }
        assert!(content.read(0, u64::MAX) == model && most_packed > 20);
    }

    #[test]
    fn what_is_read_again_and_again_is_kept_until_it_changes() {
        let mut content = Content::default();
        content.append(&vec![0; 3 * BLOCK]);
        let reads: Vec<Bytes> = (0..=OFTEN).map(|_| content.read(0, u64::MAX)).collect();
        let is_shared = |two: &[Bytes]| two[0].as_ptr() == two[1].as_ptr();
        assert!(!is_shared(&reads) && is_shared(&reads[reads.len() - 2..]));
        content.flip(5, 0);
        assert_eq!(content.read(0, u64::MAX)[5], 1);
    }
}
