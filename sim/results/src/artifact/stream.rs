//! The figures of a stream processing application.

use serde::{Deserialize, Serialize};

use super::Percentiles;

/// One application, over all seeds of a variant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct StreamFigures {
    /// The input records that it committed.
    pub inputs: u64,
    /// The committed records in its output topics.
    pub results: u64,
    /// The records that were too late for their windows.
    pub late: u64,
    /// The changelog records that instances read to restore their state.
    pub restored: u64,
    /// From the timestamp of a result until a consumer had it.
    pub delay: Percentiles,
}
