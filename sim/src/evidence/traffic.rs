//! What crossed from one rack to another in a run.

use serde::{Deserialize, Serialize};

/// Bytes in both directions, without packet headers. Clients that are in no rack do not count.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RackTraffic {
    /// Between brokers, and with controllers.
    pub replication: u64,
    /// Between producers and brokers.
    pub producers: u64,
    /// Between consumers and brokers.
    pub consumers: u64,
}

impl RackTraffic {
    /// All of them.
    #[must_use]
    pub fn total(self) -> u64 {
        self.replication + self.producers + self.consumers
    }

    /// Combines each figure with the same one of `other`.
    #[must_use]
    pub fn with(self, other: RackTraffic, combine: fn(u64, u64) -> u64) -> RackTraffic {
        RackTraffic {
            replication: combine(self.replication, other.replication),
            producers: combine(self.producers, other.producers),
            consumers: combine(self.consumers, other.consumers),
        }
    }
}
