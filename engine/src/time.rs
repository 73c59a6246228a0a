//! Time as a value. Nothing here reads a clock.
//!
//! The shell samples its clock once per step and hands the sample in. Deadlines use the monotonic
//! [`Instant`]; only timestamps that end up in records use the wall clock.

use std::fmt;
pub use std::time::Duration;

/// Monotonic time of one process: nanoseconds since an arbitrary start.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Instant(u64);

impl Instant {
    /// The start of the clock.
    pub const START: Instant = Instant(0);

    /// The instant `nanos` nanoseconds after the start.
    #[must_use]
    #[inline]
    pub fn from_nanos(nanos: u64) -> Self {
        Instant(nanos)
    }

    /// Nanoseconds since the start.
    #[must_use]
    #[inline]
    pub fn as_nanos(self) -> u64 {
        self.0
    }

    /// The instant `duration` later. Saturates at the end of time (584 years).
    #[must_use]
    #[inline]
    pub fn after(self, duration: Duration) -> Self {
        Instant(self.0.saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
    }

    /// Time from `earlier` to this instant; zero if `earlier` is later.
    #[must_use]
    #[inline]
    pub fn since(self, earlier: Instant) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// The earlier of two deadlines, where `None` is never. Unlike the least of an iterator it is a few instructions, and a broker asks
/// it of all its parts after every step.
#[inline]
pub(crate) fn earliest<T: Ord>(one: Option<T>, other: Option<T>) -> Option<T> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.min(other)),
        (one, other) => one.or(other),
    }
}

impl fmt::Display for Instant {
    /// Seconds with microseconds: `14.220031`.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{:06}", self.0 / 1_000_000_000, (self.0 % 1_000_000_000) / 1_000)
    }
}

/// Wall-clock time as records carry it: milliseconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Timestamp(pub i64);

impl Timestamp {
    /// "No timestamp": -1 on the wire.
    pub const NONE: Timestamp = Timestamp(-1);
}

impl Default for Timestamp {
    /// What Kafka's messages mean if they do not say it.
    fn default() -> Self {
        Timestamp::NONE
    }
}

/// One sample of both clocks of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Now {
    /// For deadlines and durations.
    pub mono: Instant,
    /// For timestamps in records.
    pub wall: Timestamp,
}
