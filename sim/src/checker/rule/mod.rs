//! Rules: which settings allow what checkers find.
//!
//! Kafka promises what its settings say. A violation is allowed if a rule names the setting and the evidence of this
//! very violation proves it: this unclean election, this power loss, this lying disk, these bytes under
//! `retention.bytes`. What no rule explains breaks a promise.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use crate::evidence::history::RecordId;

pub(super) mod compaction;
mod coordinator;
mod copies;
pub(super) mod group;
mod marker;
mod operator;
mod quorum;
mod readership;
pub(super) mod record;
mod retention;
mod trail;
pub(super) mod transaction;

/// Follows the name of a fault in [`Excuse::setting`] if its moment allows the violation, and no setting.
pub(crate) const TOO_SOON: &str = "before the ISR was complete again";

/// Why a violation is allowed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Excuse {
    /// The setting that allows it: `acks=1`.
    pub setting: String,
    /// Why, in a sentence.
    pub sentence: String,
}

/// Where and when readers first saw each record of a partition.
type FirstSeen = BTreeMap<RecordId, (Offset, Instant)>;

/// What rules have worked out of a run. There may be a violation for each of its records: what takes a walk through all of
/// them is done once.
#[derive(Clone, Debug, Default)]
pub struct Known<'a> {
    /// What readers saw, by partition.
    sightings: OnceCell<BTreeMap<&'a TopicPartition, FirstSeen>>,
    /// Whether `retention.bytes` asks for a deletion, by partition and time.
    by_size: RefCell<BTreeMap<(TopicPartition, Instant), bool>>,
    /// The place of each transaction in the history, by its first record.
    transactions: OnceCell<BTreeMap<RecordId, usize>>,
    /// What members have made of each record.
    results: OnceCell<BTreeMap<(&'a TopicPartition, Offset), Vec<RecordId>>>,
    /// Who has read what.
    readership: OnceCell<readership::Readership>,
}

impl Excuse {
    pub(super) fn new(setting: impl Into<String>, sentence: impl Into<String>) -> Excuse {
        Excuse { setting: setting.into(), sentence: sentence.into() }
    }
}
