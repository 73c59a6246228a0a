//! What has held a client up since it started.

use crate::time::Duration;

/// Counts that only grow.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Setbacks {
    /// Batches that a producer has sent again, or will.
    pub retries: u64,
    /// Open connections that ended with an error.
    pub disconnects: u64,
    /// The time for which brokers have asked it to wait, because of a quota.
    pub throttled: Duration,
}
