//! What brokers and controllers did, in order: their events, what they sent and received, and what their disks held at that moment.
//!
//! A run records it only for an expectation that needs it ([`tribunal_scenario::plan::Recording`]). The event hash does not include it.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_engine::epoch::{LeaderEpoch, PartitionEpoch};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{ConnectionId, NodeId, ProducerId, TopicPartition};
use tribunal_engine::log::EpochCache;
use tribunal_engine::message::{ApiKey, PartitionAlteration};
use tribunal_engine::offset::Offset;
use tribunal_engine::quorum::ElectionState;
use tribunal_engine::record::{BatchWriter, EndMarker};
use tribunal_engine::time::Instant;
use tribunal_engine::transaction::Transaction;
use tribunal_scenario::Plan;

use super::damage::Damage;
use super::view::ClusterEventKind;

/// The batches of one log, by leader epoch and base offset.
pub type Batches = BTreeMap<(LeaderEpoch, Offset), Batch>;

/// The journal of one site.
#[derive(Clone, Debug, Default)]
pub struct Journal {
    /// In the order in which they happened.
    pub steps: Vec<Step>,
    /// Every batch that was written to a disk, as its leader wrote it.
    pub batches: BTreeMap<TopicPartition, Batches>,
    /// By time.
    pub refusals: Vec<Refusal>,
}

/// One action of a node, or something that happened to it.
#[derive(Clone, Debug)]
pub struct Step {
    /// True virtual time.
    pub at: Instant,
    /// The broker or controller.
    pub node: NodeId,
    /// The log that it is about, which may be that of the metadata.
    pub log: Option<TopicPartition>,
    /// What.
    pub action: Action,
}

/// What a step is.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the variants say what their fields are")]
pub enum Action {
    /// An event, or the start or end of a process.
    Happened(ClusterEventKind),
    /// A fault has changed files of the node.
    Damaged(Vec<Damage>),
    /// A log that was just recovered starts here.
    Starts(Offset),
    /// These are the weakest settings so far.
    Altered(Arc<Plan>),
    /// The node commits the records before `end`. On each disk, those before the given offset would survive a power loss.
    Commits { end: Offset, durable: Vec<(NodeId, Offset)> },
    /// A follower's fetches name this epoch as that of its last record from now on, or in a new leader epoch.
    Fetches { last_epoch: LeaderEpoch },
    /// The controller has accepted an AlterPartition request, and responds with this partition epoch.
    AcceptsIsr { asked: Box<PartitionAlteration>, partition_epoch: PartitionEpoch },
    /// A reassignment that added these replicas is complete.
    Reassigned { added: Vec<NodeId> },
    /// A broker sends a consumer records that end here.
    Serves { end: Offset },
    /// A coordinator responds with success to a request for which it appended the record at this offset.
    Confirms { api: ApiKey, offset: Offset },
    /// A coordinator gives this member of a classic group its assignment.
    Assigns { member: String },
    /// Earlier compactions have left these markers and batches of transactions before `end`, each by its base offset.
    Keeps { end: Offset, batches: Vec<Offset> },
    /// A producer without a `transactional.id` gets this id.
    GivesProducerId(ProducerId),
    /// A voter grants its vote. Its disk has this election state, and a log that is durable up to `end`.
    Votes { candidate: NodeId, epoch: LeaderEpoch, stored: Option<ElectionState>, end: Offset },
    /// A broker gets a request from a consumer without a group.
    Asked { client: Arc<str>, what: ConsumerRequest },
    /// A replica was recovered, truncated or elected, and has this state.
    Holds(Box<ReplicaState>),
    /// The node's state was compared with that of another at the same offset of the log.
    Compared { offset: Offset, difference: Option<String> },
}

/// What a consumer asks about a partition. Each `epoch` is the leader epoch that it takes for the current one.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "they are Kafka's requests")]
pub enum ConsumerRequest {
    Fetch { connection: ConnectionId, epoch: LeaderEpoch, offset: Offset },
    OffsetForLeaderEpoch { epoch: LeaderEpoch },
    ListOffsets,
}

/// What a replica keeps in memory about its log, and rebuilds from snapshots and checkpoints.
#[derive(Clone, Debug)]
pub struct ReplicaState {
    /// Where each leader epoch begins.
    pub epochs: EpochCache,
    /// The idempotent producers.
    pub producers: BTreeMap<ProducerId, ProducerState>,
    /// The producer, the first record and the marker of each aborted transaction.
    pub aborted: Vec<(ProducerId, Offset, Offset)>,
}

/// What a log knows of one producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerState {
    /// The producer's epoch.
    pub epoch: i16,
    /// Its last record or marker.
    pub last_offset: Offset,
    /// The last sequence number in that epoch, or -1; `None` if it is not known.
    pub last_sequence: Option<i32>,
    /// The coordinator epoch of its last marker, or -1; `None` if it is not known.
    pub coordinator_epoch: Option<i32>,
    /// The first record of its open transaction.
    pub open_since: Option<Offset>,
}

/// The header of a batch.
#[derive(Clone, Debug)]
pub struct Batch {
    /// Its last offset.
    pub last: Offset,
    /// Its producer.
    pub writer: BatchWriter,
    /// The sequence number of its last record.
    pub last_sequence: i32,
    /// There if it ends a transaction.
    pub marker: Option<EndMarker>,
    /// In `__transaction_state`, what it stores.
    pub transaction: Option<Box<Transaction>>,
    /// In `__consumer_offsets`, the ids of the members that it stores.
    pub members: Vec<String>,
}

/// A broker responded to a client with an error.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// When the request arrived.
    pub asked: Instant,
    /// When the broker responded.
    pub at: Instant,
    /// The broker.
    pub node: NodeId,
    /// The request's API.
    pub api: ApiKey,
    /// For a produce request or a fetch, the partition.
    pub partition: Option<TopicPartition>,
    /// Whether the request names a `transactional.id`.
    pub is_transactional: bool,
    /// The error.
    pub error: ErrorCode,
}
