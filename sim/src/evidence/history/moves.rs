//! The failovers of a run, and what became of each acknowledged record for a group.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::RecordId;

/// One time that a table failed over.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Move {
    /// Its name.
    pub table: String,
    /// The name of the fault.
    pub fault: String,
    /// When.
    pub at: Instant,
    /// The site that it left.
    pub from: usize,
    /// The one that it went to.
    pub to: usize,
    /// Whether that one was down then.
    pub is_down: bool,
    /// When a producer next had a write acknowledged, or a group had partitions, in any site.
    pub works: Option<Instant>,
    /// When a group next processed a record.
    pub resumed: Option<Instant>,
}

/// Every acknowledged record of a group's topics, whichever site it was written in. Those that compaction removed before the group
/// came to them, and those of transactions that were not committed, are left out.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Account {
    /// The first is in its own site, and each of its moves begins another.
    pub stays: Vec<Stay>,
    /// The number of records that it processed once.
    pub once: u64,
    /// The number of those that it processed more than once.
    pub repeatedly: u64,
    /// All others.
    pub missed: Vec<Missed>,
    /// The records of its own site that it processed in a copy.
    pub processed_elsewhere: BTreeSet<RecordId>,
}

/// The time of a group in one site.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Stay {
    /// That site.
    pub site: usize,
    /// Where it began in each partition.
    pub starts: BTreeMap<TopicPartition, Start>,
    /// The partitions in which `auto.offset.reset` moved it at any time.
    pub reset: BTreeSet<TopicPartition>,
    /// In order.
    pub processed: Vec<Processed>,
}

impl Stay {
    /// How often it processed a record in that way.
    #[must_use]
    pub fn count(&self, how: Handling) -> u64 {
        self.processed.iter().filter(|one| one.how == how).count() as u64
    }
}

/// Where a group began to read a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Start {
    /// The offset.
    pub offset: Offset,
    /// Whether `auto.offset.reset` gave it.
    pub is_reset: bool,
}

/// One time that a member processed a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Processed {
    /// When a poll returned it.
    pub given: Instant,
    /// When it was done.
    pub done: Instant,
    /// What the group had processed before.
    pub how: Handling,
}

/// What a group had processed before a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Handling {
    /// Only earlier records.
    InOrder,
    /// A later record of the same producer and partition number.
    Late,
    /// The same record.
    Again,
}

/// A record that a group never processed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Missed {
    /// The site in which it was written.
    pub site: usize,
    /// Its partition there.
    pub partition: TopicPartition,
    /// Its offset there.
    pub offset: Offset,
    /// When it was acknowledged.
    pub at: Instant,
    /// Why not.
    pub why: Miss,
}

/// Why a group never processed a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Miss {
    /// It went past it.
    Skipped {
        /// The index of the first stay in which it did.
        stay: usize,
        /// The partition that had the record in that site.
        partition: TopicPartition,
        /// Its last offset there.
        offset: Offset,
    },
    /// A site has it, but not where the group reads at the end.
    Stranded,
    /// No site that is left has it.
    Lost,
    /// The group had not come to it when the run ended.
    Waiting,
}

/// The acknowledged records of a topic that one site has and another lacks. Those that retention or compaction removed do not count.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Diverged {
    /// Its name where it is written.
    pub topic: TopicName,
    /// The one site.
    pub has: usize,
    /// The other one.
    pub lacks: usize,
    /// Their number.
    pub records: u64,
}
