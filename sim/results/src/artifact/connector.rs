//! The figures of a connector, and its progress over the time of one run.

use serde::{Deserialize, Serialize};

/// One connector, in one run or over all seeds of a variant. The change of a key counts as two changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ConnectorFigures {
    /// The changes that its database committed after the slot was created.
    pub committed: u64,
    /// Those that Kafka acknowledged.
    pub captured: u64,
    /// Those before the stored position that are not in their topic.
    pub missing: u64,
    /// The further records of changes that were in their topic already.
    pub duplicates: u64,
    /// The rows that a second snapshot wrote again.
    pub read_again: u64,
    /// The most changes that were acknowledged while no position after them was stored.
    pub unstored_max: u64,
    /// The most bytes of the log that the slot held.
    pub wal_held_max: u64,
    /// Whether a run could not compare every change, so that more may be missing or duplicates.
    pub is_incomplete: bool,
}

impl ConnectorFigures {
    /// Adds the figures of other runs.
    pub fn add(&mut self, other: &ConnectorFigures) {
        self.committed = self.committed.saturating_add(other.committed);
        self.captured = self.captured.saturating_add(other.captured);
        self.missing = self.missing.saturating_add(other.missing);
        self.duplicates = self.duplicates.saturating_add(other.duplicates);
        self.read_again = self.read_again.saturating_add(other.read_again);
        self.unstored_max = self.unstored_max.max(other.unstored_max);
        self.wal_held_max = self.wal_held_max.max(other.wal_held_max);
        self.is_incomplete |= other.is_incomplete;
    }
}

/// How far one connector had come.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaptureTrack {
    /// The name of its table.
    pub connector: String,
    /// By time. Each holds until the next.
    pub points: Vec<CapturePoint>,
}

/// Numbers of changes at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapturePoint {
    /// When.
    pub at_ns: u64,
    /// Committed in the database.
    pub committed: u64,
    /// Acknowledged by Kafka.
    pub captured: u64,
    /// Before the stored position.
    pub stored: u64,
    /// Before the position of the slot.
    pub confirmed: u64,
}
