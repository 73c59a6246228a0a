//! Messages of the formats v0 and v1, which Kafka wrote before 0.11. Old segments keep them, so consumers must read them.
//!
//! ```text
//! 0 offset i64 | 8 length i32 | 12 crc u32 | 16 magic i8 | 17 attributes i8 | timestamp i64 (v1 only) | key | value
//! ```
//! The CRC-32 covers everything from the magic byte on. The value of a compressed message is a sequence of messages, and its offset
//! is that of the last of them. Their own offsets are absolute in v0, and relative in v1.

use bytes::{Buf as _, Bytes};

use super::batch::{CODEC_MASK, LENGTH_END, OFFSET_MAX};
use super::compression::Compression;
use super::error::BatchError;
use super::lz4;
use super::records::{DECOMPRESSED_BYTES_MAX, Record};
use crate::offset::Offset;
use crate::time::Timestamp;

const MAGIC_AT: usize = 16;
const LOG_APPEND_TIME: u8 = 1 << 3;

struct Message {
    magic: u8,
    attributes: u8,
    record: Record,
}

/// Takes the message of format v0 or v1 that `bytes` begin with, and returns its records.
///
/// Returns `None`, and takes nothing, if they begin with another format or with a part of a message.
pub fn take_legacy_message(bytes: &mut Bytes) -> Option<Result<Vec<Record>, BatchError>> {
    Some(take(bytes)?.and_then(Message::records))
}

fn take(bytes: &mut Bytes) -> Option<Result<Message, BatchError>> {
    bytes.get(MAGIC_AT).filter(|magic| **magic < 2)?;
    let length = bytes.get(LENGTH_END - 4..)?.try_get_i32().ok()?;
    let Ok(size) = usize::try_from(length).map(|length| length + LENGTH_END) else {
        return Some(Err(BatchError::Length { length }));
    };
    (size <= bytes.len()).then(|| Message::parse(bytes.split_to(size)))
}

fn malformed(reason: &'static str) -> BatchError {
    BatchError::Record { index: 0, reason }
}

fn checked(offset: i64) -> Result<Offset, BatchError> {
    (0..=OFFSET_MAX.0)
        .contains(&offset)
        .then_some(Offset(offset))
        .ok_or(BatchError::OffsetRange { base: offset })
}

fn nullable(bytes: &mut Bytes) -> Option<Option<Bytes>> {
    match usize::try_from(bytes.try_get_i32().ok()?) {
        Ok(length) => (length <= bytes.len()).then(|| Some(bytes.split_to(length))),
        Err(_) => Some(None),
    }
}

impl Message {
    fn parse(mut bytes: Bytes) -> Result<Message, BatchError> {
        let short = |_| malformed("its header");
        let offset = checked(bytes.try_get_i64().map_err(short)?)?;
        bytes.try_get_i32().map_err(short)?;
        let (stored, mut crc) = (bytes.try_get_u32().map_err(short)?, flate2::Crc::new());
        crc.update(&bytes);
        if stored != crc.sum() {
            return Err(BatchError::Crc { stored, computed: crc.sum() });
        }
        let [magic, attributes] = bytes.try_get_u16().map_err(short)?.to_be_bytes();
        let timestamp = match magic {
            0 => Timestamp::NONE,
            _ => Timestamp(bytes.try_get_i64().map_err(short)?),
        };
        let key = nullable(&mut bytes).ok_or(malformed("its key"))?;
        let value = nullable(&mut bytes).filter(|_| bytes.is_empty()).ok_or(malformed("its value"))?;
        Ok(Message {
            magic,
            attributes,
            record: Record { offset, timestamp, key, value, headers: Vec::new() },
        })
    }

    fn codec(&self) -> Result<Compression, BatchError> {
        let code = i16::from(self.attributes) & CODEC_MASK;
        Compression::from_code(code).ok_or(BatchError::Codec { code })
    }

    fn records(self) -> Result<Vec<Record>, BatchError> {
        let payload = match (self.codec()?, &self.record.value) {
            (Compression::None, _) => return Ok(vec![self.record]),
            (_, None) => return Err(malformed("it is compressed and has no value")),
            (Compression::Lz4, Some(frame)) if self.magic == 0 => lz4::with_header_checksum(frame),
            (_, Some(value)) => value.clone(),
        };
        let (mut rest, mut records) =
            (self.codec()?.decompress(&payload, DECOMPRESSED_BYTES_MAX)?, Vec::new());
        while !rest.is_empty() {
            let inner = take(&mut rest).ok_or(malformed("it contains a part of a message"))??;
            if inner.codec()? != Compression::None {
                return Err(malformed("it is compressed twice"));
            }
            records.push(inner.record);
        }
        let last = records.last().ok_or(malformed("it contains no message"))?.offset;
        // Some old clients have left the offset of the outer message at 0.
        let is_relative = self.magic > 0 && self.record.offset != Offset::ZERO;
        let base = if is_relative { checked(self.record.offset.0 - last.0)?.0 } else { 0 };
        for record in &mut records {
            record.offset = checked(base + record.offset.0)?;
            if self.magic > 0 && self.attributes & LOG_APPEND_TIME != 0 {
                record.timestamp = self.record.timestamp;
            }
        }
        Ok(records)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use bytes::BufMut as _;
    use proptest::prelude::*;

    use super::*;

    /// A message without a key. In v1, its timestamp is 100 more than its offset.
    pub(crate) fn message(offset: i64, magic: u8, attributes: u8, value: &[u8]) -> Vec<u8> {
        let mut content = vec![magic, attributes];
        if magic > 0 {
            content.put_i64(100 + offset);
        }
        content.put_i32(-1);
        content.put_i32(value.len() as i32);
        content.put_slice(value);
        let mut crc = flate2::Crc::new();
        crc.update(&content);
        let length = content.len() as i32 + 4;
        [&offset.to_be_bytes()[..], &length.to_be_bytes(), &crc.sum().to_be_bytes(), &content].concat()
    }

    /// Two messages in one, whose offset is 12.
    fn compressed(magic: u8, codec: Compression, flags: u8, offsets: [i64; 2]) -> Vec<u8> {
        let inner = offsets.map(|offset| message(offset, magic, 0, b"a")).concat();
        let mut payload = codec.compress(&inner).to_vec();
        if magic == 0 && codec == Compression::Lz4 {
            payload.iter_mut().skip(6).take(1).for_each(|checksum| *checksum ^= 1);
        }
        message(12, magic, codec.code() as u8 | flags, &payload)
    }

    fn read(bytes: Vec<u8>) -> Option<Result<Vec<(i64, i64)>, BatchError>> {
        let pair = |record: &Record| (record.offset.0, record.timestamp.0);
        Some(take_legacy_message(&mut bytes.into())?.map(|records| records.iter().map(pair).collect()))
    }

    #[test]
    fn offsets_and_timestamps_follow_the_rules_of_each_format() {
        assert_eq!(read(message(7, 0, 0, b"a")), Some(Ok(vec![(7, -1)])));
        assert_eq!(read(message(7, 1, 0, b"a")), Some(Ok(vec![(7, 107)])));
        for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4] {
            assert_eq!(read(compressed(0, codec, 0, [10, 12])), Some(Ok(vec![(10, -1), (12, -1)])));
            assert_eq!(read(compressed(1, codec, 0, [0, 2])), Some(Ok(vec![(10, 100), (12, 102)])));
            assert_eq!(
                read(compressed(1, codec, LOG_APPEND_TIME, [0, 2])),
                Some(Ok(vec![(10, 112), (12, 112)]))
            );
        }
    }

    #[test]
    fn a_partial_message_is_left_and_a_corrupt_one_is_an_error() {
        let mut whole = message(7, 1, 0, b"a");
        assert!((0..whole.len()).all(|end| read(whole[..end].to_vec()).is_none()));
        whole[20] ^= 1;
        assert!(matches!(read(whole), Some(Err(BatchError::Crc { .. }))));
    }

    proptest! {
        #[test]
        fn a_message_with_any_offsets_is_refused_or_stays_in_range(outer: i64, inner: [i64; 2], magic in 0..2_u8) {
            let inner = inner.map(|offset| message(offset / 2, magic, 0, b"a")).concat();
            let records = read(message(outer / 2, magic, 1, &Compression::Gzip.compress(&inner))).unwrap();
            prop_assert!(records.unwrap_or_default().iter().all(|(offset, _)| (0..=OFFSET_MAX.0).contains(offset)));
        }
    }
}
