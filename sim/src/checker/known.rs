//! What has been looked up of a run. There may be a violation for each of its records, so whatever takes a walk through all of them is
//! done once.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};

use super::group::Group;
use super::rule::Harms;
use super::trail::Trails;
use crate::evidence::history::RecordId;

/// What each group has processed and each other consumer was given, by partition.
pub(super) type Readership = BTreeMap<TopicPartition, Vec<BTreeSet<RecordId>>>;

/// The lookups of one run.
#[derive(Clone, Debug, Default)]
pub struct Known<'a> {
    /// The plan works it out from all its clients, and it is asked for each commit of each group.
    pub(super) recovery_time: OnceCell<Duration>,
    pub(super) trails: Trails<'a>,
    pub(super) harms: OnceCell<Harms<'a>>,
    /// Whether `retention.bytes` asks for a deletion, by partition, time and new start: replicas may delete at the same instant.
    pub(super) by_size: RefCell<BTreeMap<(TopicPartition, Instant, Offset), bool>>,
    /// The groups, each with what has been looked up of it.
    pub(super) groups: OnceCell<Vec<Group<'a>>>,
    pub(super) readership: OnceCell<Readership>,
    /// Of each stream, in the order of the plan.
    pub(super) comparisons: OnceCell<Vec<tribunal_stream_model::Comparison>>,
    /// Of each connector whose topics could be read, in the order of the plan.
    pub(super) captures: OnceCell<Vec<Option<tribunal_capture_model::Comparison>>>,
}
