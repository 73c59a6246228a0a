//! What became of each record: where it stood, who saw it, and how its transaction ended. These are lookups in the evidence and the
//! true log. They judge nothing, and know no checker.

mod compaction;
mod index;
mod marker;
mod record;
mod removed;
mod tombstone;

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use crate::evidence::history::{RecordId, Send};
use crate::ledger::Place;

pub(super) use compaction::was_cleaned_up;
pub(super) use tombstone::DeletedKeys;

/// When and where consumers first saw each record of a partition.
type FirstSeen = BTreeMap<RecordId, (Instant, Place)>;

/// What the members of each group were given at each offset of each partition.
type Given<'a> = BTreeMap<(&'a str, &'a TopicPartition, Offset), Vec<Option<RecordId>>>;

/// The answers so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Trails<'a> {
    sightings: OnceCell<BTreeMap<&'a TopicPartition, FirstSeen>>,
    /// The place of each transaction in the history, by its first record.
    transactions: OnceCell<BTreeMap<RecordId, usize>>,
    /// What members have made of each record.
    results: OnceCell<BTreeMap<(&'a TopicPartition, Offset), Vec<RecordId>>>,
    cluster_events: OnceCell<index::ByPartition<'a>>,
    sends: OnceCell<index::Sends<'a>>,
    /// The sends with a key, by that key.
    keyed: OnceCell<BTreeMap<u64, Vec<&'a Send>>>,
    /// The sends of the load that were acknowledged with an offset, by partition and offset.
    acknowledged: OnceCell<BTreeMap<&'a TopicPartition, Vec<index::Placed<'a>>>>,
    given: OnceCell<Given<'a>>,
    removed: OnceCell<removed::Removed<'a>>,
    /// When the last record of each partition was written that was removed before anybody had seen it.
    last_unseen: RefCell<BTreeMap<&'a TopicPartition, Option<Instant>>>,
    markers: OnceCell<marker::Markers<'a>>,
}
