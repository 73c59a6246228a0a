//! The kinds of windows, and the keys of their results. Times are in milliseconds.

use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use crate::{Field, Serde, SerdeError};

/// Small enough that sums of a few durations do not overflow.
pub(crate) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX).min(i64::MAX / 4)
}

/// Windows of a fixed size, aligned to the epoch. Each includes its start and excludes its end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeWindows {
    pub(crate) size: i64,
    pub(crate) advance: i64,
    pub(crate) grace: i64,
}

impl TimeWindows {
    /// Windows that do not overlap.
    #[must_use]
    pub fn tumbling(size: Duration) -> TimeWindows {
        TimeWindows::hopping(size, size)
    }

    /// Windows of which one starts every `advance`.
    #[must_use]
    pub fn hopping(size: Duration, advance: Duration) -> TimeWindows {
        TimeWindows { size: millis(size), advance: millis(advance), grace: 0 }
    }

    /// A window accepts records until stream time reaches its end plus this. The default is none.
    #[must_use]
    pub fn grace(self, grace: Duration) -> TimeWindows {
        TimeWindows { grace: millis(grace), ..self }
    }

    /// The starts of the windows that contain a time.
    pub(crate) fn starts(self, timestamp: i64) -> impl Iterator<Item = i64> {
        let first = (timestamp - self.size).saturating_add(self.advance).max(0) / self.advance * self.advance;
        let starts = std::iter::successors(Some(first), move |start| start.checked_add(self.advance));
        starts.take_while(move |start| *start <= timestamp)
    }
}

/// Periods of activity of a key: records belong to one session if they are at most a gap apart.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionWindows {
    pub(crate) gap: i64,
    pub(crate) grace: i64,
}

impl SessionWindows {
    /// Sessions with this inactivity gap.
    #[must_use]
    pub fn with_gap(gap: Duration) -> SessionWindows {
        SessionWindows { gap: millis(gap), grace: 0 }
    }

    /// A session can grow until stream time reaches its end plus the gap plus this. The default is none.
    #[must_use]
    pub fn grace(self, grace: Duration) -> SessionWindows {
        SessionWindows { grace: millis(grace), ..self }
    }
}

/// How far apart the records of two streams may be to be joined. Both bounds are inclusive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JoinWindows {
    pub(crate) before: i64,
    pub(crate) after: i64,
    pub(crate) grace: i64,
}

impl JoinWindows {
    /// The right record may be this much earlier or later than the left one.
    #[must_use]
    pub fn within(difference: Duration) -> JoinWindows {
        JoinWindows { before: millis(difference), after: millis(difference), grace: 0 }
    }

    /// The right record may be only this much earlier.
    #[must_use]
    pub fn before(self, before: Duration) -> JoinWindows {
        JoinWindows { before: millis(before), ..self }
    }

    /// The right record may be only this much later.
    #[must_use]
    pub fn after(self, after: Duration) -> JoinWindows {
        JoinWindows { after: millis(after), ..self }
    }

    /// How much longer records are kept for matches that arrive out of order. The default is none.
    #[must_use]
    pub fn grace(self, grace: Duration) -> JoinWindows {
        JoinWindows { grace: millis(grace), ..self }
    }
}

/// A key in a time window. As in Kafka Streams, its bytes are those of the key and then the start, and only the key chooses
/// its partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Windowed<K> {
    /// The key.
    pub key: K,
    /// The start of the window.
    pub start: i64,
}

/// A key in a session. As in Kafka Streams, its bytes are those of the key, then the end, then the start, and only the key
/// chooses its partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Session<K> {
    /// The key.
    pub key: K,
    /// The timestamp of the session's first record.
    pub start: i64,
    /// The timestamp of its last record.
    pub end: i64,
}

fn with_times(key: &impl Field, times: &[i64]) -> Result<Bytes, SerdeError> {
    let key = key.write()?.ok_or_else(|| SerdeError::new("the key of a window cannot be null"))?;
    let mut bytes = BytesMut::with_capacity(key.len() + size_of_val(times));
    bytes.put(key);
    times.iter().for_each(|time| bytes.put_i64(*time));
    Ok(bytes.freeze())
}

fn without_times<K: Field, const TIMES: usize>(mut bytes: Bytes) -> Result<(K, [i64; TIMES]), SerdeError> {
    let too_short = || SerdeError::new("it is too short for the key of a window");
    let key = bytes.split_to(bytes.len().checked_sub(8 * TIMES).ok_or_else(too_short)?);
    Ok((K::read(Some(key))?.ok_or_else(too_short)?, std::array::from_fn(|_| bytes.get_i64())))
}

impl<K: Field> Serde for Windowed<K> {
    fn serialize(&self) -> Result<Bytes, SerdeError> {
        with_times(&self.key, &[self.start])
    }

    fn deserialize(bytes: Bytes) -> Result<Windowed<K>, SerdeError> {
        without_times(bytes).map(|(key, [start])| Windowed { key, start })
    }

    fn partition_key(bytes: &Bytes) -> Option<Bytes> {
        Some(bytes.slice(..bytes.len().checked_sub(8)?))
    }
}

impl<K: Field> Serde for Session<K> {
    fn serialize(&self) -> Result<Bytes, SerdeError> {
        with_times(&self.key, &[self.end, self.start])
    }

    fn deserialize(bytes: Bytes) -> Result<Session<K>, SerdeError> {
        without_times(bytes).map(|(key, [end, start])| Session { key, start, end })
    }

    fn partition_key(bytes: &Bytes) -> Option<Bytes> {
        Some(bytes.slice(..bytes.len().checked_sub(16)?))
    }
}
