//! LZ4 frames.
//!
//! For each frame, the library's reader fills a buffer of the largest block that the header allows: 64 KiB from Kafka's own client,
//! 4 MiB from the usual library for Go. That takes far longer than to unpack a small batch. So a sound frame of one block, which nearly
//! every batch is, is unpacked into a buffer that the thread keeps. The library reads all others, and says what is wrong with them.

#![expect(clippy::disallowed_methods, reason = "no result depends on what a thread keeps here")]

use std::cell::RefCell;
use std::io::{self, Read, Write};

use bytes::{Buf, Bytes};
use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use twox_hash::XxHash32;

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
/// The flags of a frame.
const VERSION: u8 = 0x40;
const INDEPENDENT_BLOCKS: u8 = 0x20;
const HAS_BLOCK_CHECKSUMS: u8 = 0x10;
const HAS_SIZE: u8 = 0x08;
const HAS_CHECKSUM: u8 = 0x04;
/// In the length of a block.
const UNCOMPRESSED: u32 = 1 << 31;
/// The most that a thread keeps. A block with more content is left to the library: beside so much work its buffer matters little.
const ROOM_MAX: usize = 1 << 20;
/// One byte of a block stands for no more bytes of content.
const RATIO_MAX: usize = 255;

thread_local! {
    static ROOM: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    /// To allocate its buffers takes longer than to compress a small batch.
    static ENCODER: RefCell<FrameEncoder<Vec<u8>>> = RefCell::new(java_encoder());
}

/// Writes the frames of the Java client: independent blocks of 64 KiB, no checksum of the content.
fn java_encoder() -> FrameEncoder<Vec<u8>> {
    let frame = FrameInfo::new().block_mode(BlockMode::Independent).block_size(BlockSize::Max64KB);
    FrameEncoder::with_frame_info(frame, Vec::new())
}

/// The frame that the Java client writes.
pub(super) fn compress(content: &[u8]) -> Vec<u8> {
    // An encoder that has written a frame writes none for no content.
    if content.is_empty() {
        return framed(&mut java_encoder(), content);
    }
    ENCODER.with_borrow_mut(|encoder| framed(encoder, content))
}

fn framed(encoder: &mut FrameEncoder<Vec<u8>>, content: &[u8]) -> Vec<u8> {
    const REASON: &str = "compressing from memory into memory cannot fail";
    encoder.write_all(content).expect(REASON);
    // Otherwise the header of a single block gets the size of its content, which Java's does not have.
    encoder.flush().expect(REASON);
    encoder.try_finish().expect(REASON);
    std::mem::take(encoder.get_mut())
}

/// The content of a sound frame with one block and nothing behind it. `None` says nothing about other bytes.
pub(super) fn single_block(frame: &[u8]) -> Option<Bytes> {
    let header = frame.strip_prefix(&MAGIC)?;
    let mut rest = header;
    let flags = rest.try_get_u8().ok()?;
    let block_max = match rest.try_get_u8().ok()? {
        0x40 => 64 << 10,
        0x50 => 256 << 10,
        0x60 | 0x70 => ROOM_MAX,
        _ => return None,
    };
    if flags & !(INDEPENDENT_BLOCKS | HAS_SIZE | HAS_CHECKSUM) != VERSION {
        return None;
    }
    let size = (flags & HAS_SIZE != 0).then(|| rest.try_get_u64_le()).transpose().ok()?;
    let [_, header_sum, ..] = XxHash32::oneshot(0, header.get(..header.len() - rest.len())?).to_le_bytes();
    if rest.try_get_u8().ok()? != header_sum {
        return None;
    }
    let length = rest.try_get_u32_le().ok()?;
    let (block, rest) = rest.split_at_checked(usize::try_from(length & !UNCOMPRESSED).ok()?)?;
    let mut rest = rest.strip_prefix(&[0; 4])?;
    let checksum = (flags & HAS_CHECKSUM != 0).then(|| rest.try_get_u32_le()).transpose().ok()?;
    if block.is_empty() || block.len() > block_max || !rest.is_empty() {
        return None;
    }
    let content = match length & UNCOMPRESSED {
        0 => unpack(block, block_max.min(block.len() * RATIO_MAX))?,
        _ => Bytes::copy_from_slice(block),
    };
    let is_sound = size.is_none_or(|size| size == content.len() as u64)
        && checksum.is_none_or(|sum| sum == XxHash32::oneshot(0, &content));
    is_sound.then_some(content)
}

/// The frame with the right checksum of its header. In the message format v0, Kafka computed it over the wrong bytes (KIP-57).
pub(super) fn with_header_checksum(frame: &[u8]) -> Bytes {
    let mut frame = frame.to_vec();
    let has_size = frame.get(MAGIC.len()).is_some_and(|flags| flags & HAS_SIZE != 0);
    if let Some([header @ .., checksum]) = frame.get_mut(MAGIC.len()..=if has_size { 14 } else { 6 }) {
        [_, *checksum, _, _] = XxHash32::oneshot(0, header).to_le_bytes();
    }
    frame.into()
}

/// Why Kafka's brokers and its Java client cannot read a frame that the library reads, if they cannot.
pub(super) fn unreadable_in_kafka(frame: &[u8]) -> Option<&'static str> {
    let Some([flags, rest @ ..]) = frame.strip_prefix(&MAGIC) else {
        return Some("the legacy LZ4 frame format is not supported; use the standard frame format");
    };
    if flags & INDEPENDENT_BLOCKS == 0 {
        return Some("linked LZ4 blocks are not supported; compress with independent blocks");
    }
    let end_bytes = if flags & HAS_CHECKSUM == 0 { 4 } else { 8 };
    let has_end = after_blocks(*flags, rest).is_some_and(|end| end.len() >= end_bytes);
    (!has_end).then_some("the LZ4 frame has no end mark; finish the frame")
}

/// The bytes after the last block of a frame, given those after its flags.
fn after_blocks(flags: u8, rest: &[u8]) -> Option<&[u8]> {
    let bytes_if = |flag: u8, bytes: usize| if flags & flag == 0 { 0 } else { bytes };
    // The header also has the maximum block size and its own checksum.
    let mut rest = rest.get(2 + bytes_if(HAS_SIZE, 8)..)?;
    loop {
        match rest.first_chunk().map_or(0, |length| u32::from_le_bytes(*length) & !UNCOMPRESSED) {
            0 => return Some(rest),
            length => {
                rest = rest.get(4 + usize::try_from(length).ok()? + bytes_if(HAS_BLOCK_CHECKSUMS, 4)..)?;
            }
        }
    }
}

/// The library's reader, which also takes a frame whose blocks are whole and that has no end mark. Logs can hold such frames.
pub(super) struct Reader<'a> {
    decoder: FrameDecoder<&'a [u8]>,
    lacks_end_mark: bool,
}

impl Reader<'_> {
    pub(super) fn new(frame: &[u8]) -> Reader<'_> {
        let end = frame
            .strip_prefix(&MAGIC)
            .and_then(<[u8]>::split_first)
            .and_then(|(flags, rest)| after_blocks(*flags, rest));
        Reader { decoder: FrameDecoder::new(frame), lacks_end_mark: end.is_some_and(|end| end.len() < 4) }
    }
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.decoder.read(buffer) {
            Err(error) if self.lacks_end_mark && error.kind() == io::ErrorKind::UnexpectedEof => Ok(0),
            read => read,
        }
    }
}

fn unpack(block: &[u8], bytes_max: usize) -> Option<Bytes> {
    ROOM.with_borrow_mut(|room| {
        if room.len() < bytes_max {
            room.resize(bytes_max, 0);
        }
        let length = lz4_flex::block::decompress_into(block, room.get_mut(..bytes_max)?).ok()?;
        room.get(..length).map(Bytes::copy_from_slice)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    use super::*;

    fn framed(frame: FrameInfo, content: &[u8]) -> Vec<u8> {
        super::framed(&mut FrameEncoder::with_frame_info(frame, Vec::new()), content)
    }

    #[test]
    fn our_header_is_that_of_the_java_client() {
        for bytes in [0, 10, 100_000] {
            assert_eq!(compress(&vec![7; bytes])[..7], [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82], "{bytes}");
        }
    }

    /// Any header that [`single_block`] knows, and the content: few values pack well, and many do not at all.
    fn frames() -> impl Strategy<Value = (FrameInfo, Vec<u8>)> {
        let sizes = vec![BlockSize::Max64KB, BlockSize::Max256KB, BlockSize::Max1MB, BlockSize::Max4MB];
        let modes = vec![BlockMode::Independent, BlockMode::Linked];
        let content = select(vec![0_u8, 3, 255])
            .prop_flat_map(|most| prop_oneof![1..20_usize, 1..3000_usize].prop_map(move |it| (most, it)))
            .prop_flat_map(|(most, length)| prop::collection::vec(0..=most, length));
        (select(sizes), select(modes), any::<[bool; 2]>(), content).prop_map(
            |(size, mode, [has_size, has_checksum], content)| {
                let frame = FrameInfo::new().block_size(size).block_mode(mode).content_checksum(has_checksum);
                (frame.content_size(has_size.then_some(content.len() as u64)), content)
            },
        )
    }

    #[test]
    fn a_block_with_more_content_than_its_header_allows_is_refused() {
        let mut frame = framed(FrameInfo::new().block_size(BlockSize::Max256KB), &vec![7; (64 << 10) + 1]);
        assert!(single_block(&frame).is_some());
        frame[..7].copy_from_slice(&compress(b"")[..7]);
        assert_eq!(single_block(&frame), None);
    }

    proptest! {
        #[test]
        fn a_frame_does_not_depend_on_those_before_it(
            parts in prop::collection::vec((frames(), select(vec![0, 1, 30, 60])), 1..4),
        ) {
            for ((_, part), repeat) in parts {
                let content = part.repeat(repeat);
                prop_assert_eq!(compress(&content), super::framed(&mut java_encoder(), &content));
            }
        }

        #[test]
        fn a_frame_of_one_block_is_read_whatever_its_header((frame, content) in frames()) {
            prop_assert_eq!(single_block(&framed(frame, &content)), Some(content.into()));
        }

        #[test]
        fn kafka_reads_complete_frames_of_independent_blocks(
            (frame, content) in frames(),
            has_block_checksums in any::<bool>(),
            repeat in select(vec![1, 60]),
            cut in any::<Index>(),
        ) {
            let content = content.repeat(repeat);
            let size = frame.content_size.map(|_| content.len() as u64);
            let is_linked = frame.block_mode == BlockMode::Linked;
            let bytes = framed(frame.content_size(size).block_checksums(has_block_checksums), &content);
            prop_assert_eq!(unreadable_in_kafka(&bytes).is_some(), is_linked);
            prop_assert!(unreadable_in_kafka(&bytes[..cut.index(bytes.len())]).is_some());
        }

        #[test]
        fn what_is_read_of_a_damaged_frame_is_what_the_library_reads(
            (frame, content) in frames(),
            places in any::<[Index; 8]>(),
        ) {
            let sound = framed(frame, &content);
            let ends = (0..sound.len()).filter(|at| *at < 20 || sound.len() - at <= 8);
            for at in ends.chain(places.map(|place| place.index(sound.len()))) {
                prop_assert_eq!(single_block(&sound[..at]), None);
                for bit in 0..8 {
                    let mut damaged = sound.clone();
                    damaged[at] ^= 1 << bit;
                    if let Some(read) = single_block(&damaged) {
                        let mut expected = Vec::new();
                        FrameDecoder::new(&damaged[..]).read_to_end(&mut expected)?;
                        prop_assert_eq!(read, expected);
                    }
                }
            }
        }
    }
}
