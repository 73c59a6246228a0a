//! Rules: which settings allow what checkers find.
//!
//! Kafka promises what its settings say. A violation is allowed if a rule names the setting and the evidence of this
//! very violation proves it: this unclean election, this power loss, this lying disk, these bytes under
//! `retention.bytes`. What no rule explains breaks a promise.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};

use crate::checker::group::Group;
use crate::evidence::history::{Delivery, RecordId, Send};
use crate::scenario::disk_fault::DiskFaultKind;

mod absence;
mod commit;
pub(super) mod compaction;
mod coordinator;
mod copies;
mod expiration;
mod given_up;
pub(super) mod group;
mod index;
mod kept_marker;
pub(super) mod late_request;
mod later_fault;
mod lineage;
mod marker;
mod missing_start;
mod open;
mod operator;
mod quorum;
mod readership;
pub(super) mod record;
mod refused_writes;
mod removed;
mod restart;
mod retention;
mod rot;
mod second_round;
mod tight_limit;
mod trail;
pub(super) mod transaction;
mod unclean;

/// Follows the name of a fault in [`Excuse::setting`] if its moment allows the violation, and no setting.
pub(crate) const TOO_SOON: &str = "before the ISR had fully recovered";

/// Why a violation is allowed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Excuse {
    /// The setting that allows it: `acks=1`.
    pub setting: String,
    /// Why, in a sentence.
    pub sentence: String,
}

/// Stands for `disk-corrupt`, however many bits it has turned over.
const ROT: DiskFaultKind = DiskFaultKind::Corrupt { bits: 1 };

/// An excuse that names a fault of a disk, and no setting.
fn blame_disk(fault: DiskFaultKind, sentence: &str) -> Excuse {
    Excuse::new(format!("{} ({})", fault.name(), fault.hardware().label()), sentence)
}

/// The excuse of a disk that broke its word, or its bits.
fn broken_disk(fault: DiskFaultKind) -> Excuse {
    blame_disk(
        fault,
        match fault {
            DiskFaultKind::FsyncLies { .. } => {
                "The disk acknowledged an fsync without writing the data, and a power failure then erased the record from enough replicas to lose it. No setting protects against this, only replicas on disks that honor fsync."
            }
            DiskFaultKind::FsyncError { .. } => {
                "An fsync failed and the kernel discarded the pages it could not write. A power failure then erased them from enough replicas to lose the record."
            }
            _ => {
                "Data was corrupted on disk. Kafka detects this when it reads the log, and either truncates the log there or serves nothing past that point. It does not repair the log from another replica."
            }
        },
    )
}

/// Where a record was seen, when, and the epoch of its batch.
type Seen = (Offset, Instant, LeaderEpoch);

/// How consumers first saw each record of a partition.
type FirstSeen = BTreeMap<RecordId, Seen>;

/// The offsets of a log that readers miss or mistake, for each batch that is not at its place.
type Shifted = Vec<RangeInclusive<Offset>>;

/// A record that a client got: at which offset, and when. The final read has no time.
type Got = (Offset, Option<RecordId>, Option<Instant>);

/// An offset of a partition, and the epoch of the record there if it is known.
type Place = (TopicPartition, Offset, Option<LeaderEpoch>);

/// What the members of each group were given at each offset of each partition.
type Given<'a> = BTreeMap<(&'a str, &'a TopicPartition, Offset), Vec<Option<RecordId>>>;

/// What rules have worked out of a run. There may be a violation for each of its records: what takes a walk through all of
/// them is done once.
#[derive(Clone, Debug, Default)]
pub struct Known<'a> {
    /// The plan works it out from all its clients, and it is asked for each commit of each group.
    pub(super) recovery_time: OnceCell<Duration>,
    /// What consumers saw, by partition.
    sightings: OnceCell<BTreeMap<&'a TopicPartition, FirstSeen>>,
    /// Whether `retention.bytes` asks for a deletion, by partition, time and new start: replicas may delete at the same instant.
    by_size: RefCell<BTreeMap<(TopicPartition, Instant, Offset), bool>>,
    /// The place of each transaction in the history, by its first record.
    transactions: OnceCell<BTreeMap<RecordId, usize>>,
    /// What members have made of each record.
    results: OnceCell<BTreeMap<(&'a TopicPartition, Offset), Vec<RecordId>>>,
    /// Where offsets of batches have rotted, for each replica.
    shifted: OnceCell<Vec<(TopicPartition, Shifted)>>,
    /// All that clients got of each partition, by offset.
    got: OnceCell<BTreeMap<&'a TopicPartition, Vec<Got>>>,
    /// What each group was given of a partition at an offset that had rotted.
    moved: OnceCell<BTreeMap<(&'a str, &'a TopicPartition), Vec<&'a Delivery>>>,
    /// The happenings of each partition.
    happenings: OnceCell<index::ByPartition<'a>>,
    /// The same of the brokers' own logs.
    moves: OnceCell<index::ByPartition<'a>>,
    /// All sends, by the partition that acknowledged them.
    sends: OnceCell<index::Sends<'a>>,
    /// The sends with a key, by that key.
    keyed: OnceCell<BTreeMap<u64, Vec<&'a Send>>>,
    /// The appends of the partitions that were asked about.
    appends: RefCell<BTreeMap<&'a TopicPartition, index::ByEpoch<index::ByOffset>>>,
    /// The sends of the load that were acknowledged with an offset, by partition and offset.
    acknowledged: OnceCell<BTreeMap<&'a TopicPartition, Vec<index::Placed<'a>>>>,
    /// The unclean elections.
    unclean: OnceCell<unclean::Elections<'a>>,
    /// What the replicas of each partition found gone after a restart.
    losses: OnceCell<BTreeMap<&'a TopicPartition, index::ByEpoch<Vec<restart::Loss<'a>>>>>,
    /// How many replicas a partition had at a time.
    replicas: RefCell<BTreeMap<(TopicPartition, Instant), Option<usize>>>,
    /// What became of the copies of a place. After each loss its offset is another record's.
    fates: RefCell<BTreeMap<Place, copies::Fate>>,
    /// The groups, each with what has been looked up of it.
    pub(super) groups: OnceCell<Vec<Group<'a>>>,
    /// What groups were given.
    given: OnceCell<Given<'a>>,
    /// Who has read what.
    readership: OnceCell<readership::Readership>,
    /// What consumers saw of the records that retention and compaction have removed.
    removed: OnceCell<removed::Removed<'a>>,
    /// The leaders of each partition.
    lineages: RefCell<BTreeMap<&'a TopicPartition, lineage::Lineage>>,
    /// When the last record of each partition was written that was removed before anybody had seen it.
    last_unseen: RefCell<BTreeMap<&'a TopicPartition, Option<Instant>>>,
    /// How the transactions of each producer ended in each partition.
    markers: OnceCell<kept_marker::Markers<'a>>,
}

impl Excuse {
    pub(super) fn new(setting: impl Into<String>, sentence: impl Into<String>) -> Excuse {
        Excuse { setting: setting.into(), sentence: sentence.into() }
    }
}
