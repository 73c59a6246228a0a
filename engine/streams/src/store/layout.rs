//! The keys of a store, in its backend and in its changelog.
//!
//! An entry with a time has two keys in the backend: one sorted by key for lookups, and one sorted by time for expiry.

use bytes::{Buf as _, BufMut as _, Bytes};

/// In the backend: how far the changelog has been applied.
pub(super) const CHECKPOINT: &[u8] = &[0];
/// In the backend: the stream time of the store's operator.
pub(super) const TIME: &[u8] = &[1];
/// The first byte of an entry's key in the backend.
pub(super) const ENTRY: u8 = 2;
/// The first byte of its key in the order of time.
pub(super) const BY_TIME: u8 = 3;
/// The key of the stream time in the changelog. Entries with a time have longer keys.
pub(super) const TIME_IN_CHANGELOG: &[u8] = b"time";

/// What identifies an entry besides its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Layout {
    /// Nothing.
    KeyValue,
    /// The start of a window or a timestamp, and a sequence number of four bytes.
    Window,
    /// The end of a session, and its start.
    Session,
}

/// The time of an entry, and its sequence number or the start of its session. Neither is negative.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Place {
    pub(crate) time: i64,
    pub(crate) tail: i64,
}

impl Place {
    pub(crate) fn at(time: i64) -> Place {
        Place { time, tail: 0 }
    }
}

impl Layout {
    /// The key of an entry in the backend.
    pub(super) fn entry(self, key: &[u8], place: Place) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(key.len() + if self == Layout::KeyValue { 1 } else { 21 });
        bytes.put_u8(ENTRY);
        if self == Layout::KeyValue {
            bytes.put(key);
        } else {
            // With its length, no key is the prefix of another.
            bytes.put_u32(u32::try_from(key.len()).unwrap_or(u32::MAX));
            bytes.put(key);
            bytes.put_i64(place.time);
            bytes.put_i64(place.tail);
        }
        bytes
    }

    pub(super) fn parse_entry(self, bytes: &Bytes) -> (Bytes, Place) {
        if self == Layout::KeyValue {
            return (bytes.slice(1..), Place::default());
        }
        let mut times = &bytes[bytes.len() - 16..];
        (bytes.slice(5..bytes.len() - 16), Place { time: times.get_i64(), tail: times.get_i64() })
    }

    /// The key of an entry in the changelog, as Kafka Streams writes it.
    pub(super) fn in_changelog(self, key: Bytes, place: Place) -> Bytes {
        let tail = place.tail.to_be_bytes();
        match self {
            Layout::KeyValue => key,
            Layout::Window => [&key[..], &place.time.to_be_bytes(), &tail[4..]].concat().into(),
            Layout::Session => [&key[..], &place.time.to_be_bytes(), &tail].concat().into(),
        }
    }

    /// `None` if a store of this layout has not written it.
    pub(super) fn parse_changelog(self, bytes: &[u8]) -> Option<(&[u8], Place)> {
        let tail = match self {
            Layout::KeyValue => return Some((bytes, Place::default())),
            Layout::Window => 4,
            Layout::Session => 8,
        };
        let (key, mut times) = bytes.split_at(bytes.len().checked_sub(8 + tail)?);
        let place = Place { time: times.get_i64(), tail: times.get_int(tail) };
        (place.time >= 0 && place.tail >= 0).then_some((key, place))
    }
}

pub(super) fn by_time(key: &[u8], place: Place) -> Vec<u8> {
    [&[BY_TIME][..], &place.time.to_be_bytes(), key, &place.tail.to_be_bytes()].concat()
}

pub(super) fn parse_by_time(bytes: &Bytes) -> (Bytes, Place) {
    let tail = bytes.len() - 8;
    (bytes.slice(9..tail), Place { time: (&bytes[1..]).get_i64(), tail: (&bytes[tail..]).get_i64() })
}
