//! What `--find-least` adds to an artifact.

use serde::{Deserialize, Serialize};

/// A search for the least value of a key at which a scenario passes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeastSearch {
    /// `consumer.billing.members`.
    pub key: String,
    /// The axis on which the variants have the values that ran.
    pub axis: String,
    /// The first value of the range.
    pub from: u64,
    /// The last one.
    pub to: u64,
    /// In ascending order.
    pub tried: Vec<TriedValue>,
}

/// One value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TriedValue {
    /// The value.
    pub value: u64,
    /// What came of it.
    pub result: ValueResult,
    /// Why it did not pass, in sentences; empty if it did.
    pub why: String,
}

/// What came of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ValueResult {
    /// Every expectation was met, and nothing took the check mark away.
    Passed,
    /// An expectation was not met, or something went wrong.
    Failed,
    /// The runs cannot tell.
    Undecided,
    /// The scenario is not valid with it.
    Invalid,
}
