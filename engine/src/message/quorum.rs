//! Messages of the metadata quorum (KIP-595, KIP-630, KIP-836, KIP-996).
//!
//! Kafka's definitions allow many partitions; there is one, `__cluster_metadata/0`, and the messages here speak of
//! that one only. Who votes is configured; directory ids (KIP-853) say whose disk is meant.

use bytes::Bytes;

use crate::codec::{Io, Malformed, Outcome, Tagged, Wire, by_topic, by_topic_as, in_topic, malformed, wire};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{DirectoryId, Endpoint, NodeId, PartitionIndex, TopicName, TopicPartition};
use crate::message::control::Listener;
use crate::offset::Offset;
use crate::time::Timestamp;

/// Who leads, and in which epoch; a leader of [`NodeId::NONE`] is unknown.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LeaderIdAndEpoch {
    /// The leader, or NONE.
    pub leader: NodeId,
    /// The epoch.
    pub epoch: LeaderEpoch,
}

/// Names a snapshot of the metadata log: what it contains ends before `end_offset` (KIP-630).
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SnapshotId {
    /// The first offset that is not in it.
    pub end_offset: Offset,
    /// The epoch of the last record in it.
    pub epoch: LeaderEpoch,
}

/// Vote: elect me, or (KIP-996) would you elect me?
#[derive(Clone, Default, PartialEq, Debug)]
pub struct VoteRequest {
    /// The cluster the candidate believes to be in.
    pub cluster_id: Option<String>,
    /// The voter that is asked.
    pub voter: NodeId,
    /// The directory that the candidate means by it, or NONE.
    pub voter_directory: DirectoryId,
    /// The epoch to be elected in; of a pre-vote, the candidate's present epoch.
    pub candidate_epoch: LeaderEpoch,
    /// The candidate.
    pub candidate: NodeId,
    /// Its directory, or NONE.
    pub candidate_directory: DirectoryId,
    /// Epoch of the last record in the candidate's log.
    pub last_epoch: LeaderEpoch,
    /// The candidate's log end offset.
    pub last_offset: Offset,
    /// Ask only; neither side changes its epoch or its vote.
    pub pre_vote: bool,
}

/// The answer to Vote.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct VoteResponse {
    /// NONE if the question was understood, whatever the answer.
    pub error: ErrorCode,
    /// The leader the voter knows, and its epoch.
    pub current_leader: LeaderIdAndEpoch,
    /// The vote.
    pub granted: bool,
}

/// BeginQuorumEpoch: a new leader tells a voter that has not fetched yet.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct BeginQuorumEpochRequest {
    /// The cluster the leader believes to be in.
    pub cluster_id: Option<String>,
    /// The voter that is told.
    pub voter: NodeId,
    /// The leader and its epoch.
    pub current_leader: LeaderIdAndEpoch,
}

/// The answer to BeginQuorumEpoch.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct BeginQuorumEpochResponse {
    /// NONE if the voter follows.
    pub error: ErrorCode,
    /// The leader the voter knows, and its epoch.
    pub current_leader: LeaderIdAndEpoch,
}

/// EndQuorumEpoch: a leader has resigned; elect another without waiting for a timeout.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct EndQuorumEpochRequest {
    /// The cluster the leader believes to be in.
    pub cluster_id: Option<String>,
    /// The leader that resigned and its epoch.
    pub current_leader: LeaderIdAndEpoch,
    /// The other voters, the furthest first: who should try at once, and who a little later.
    pub preferred_candidates: Vec<NodeId>,
}

/// The answer to EndQuorumEpoch.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct EndQuorumEpochResponse {
    /// NONE if the voter has heard it.
    pub error: ErrorCode,
    /// The leader the voter knows, and its epoch.
    pub current_leader: LeaderIdAndEpoch,
}

/// FetchSnapshot: a piece of a snapshot, for a replica whose next offset is no longer in the leader's log.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct FetchSnapshotRequest {
    /// The cluster the replica believes to be in.
    pub cluster_id: Option<String>,
    /// The replica that asks.
    pub replica: NodeId,
    /// At most this many bytes.
    pub max_bytes: i32,
    /// The leader epoch the replica believes in, or NONE.
    pub current_leader_epoch: LeaderEpoch,
    /// Which snapshot.
    pub snapshot: SnapshotId,
    /// First byte wanted.
    pub position: i64,
}

/// The answer to FetchSnapshot.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct FetchSnapshotResponse {
    /// NONE, or why there are no bytes.
    pub error: ErrorCode,
    /// The snapshot the bytes are of.
    pub snapshot: SnapshotId,
    /// The leader the asked voter knows, and its epoch.
    pub current_leader: LeaderIdAndEpoch,
    /// Size of the whole snapshot, in bytes.
    pub size: i64,
    /// Where the bytes begin in it.
    pub position: i64,
    /// The bytes; they need not end where a batch ends.
    pub bytes: Bytes,
}

/// DescribeQuorum: how far is everybody? (KIP-642, KIP-836)
#[derive(Clone, Default, PartialEq, Debug)]
pub struct DescribeQuorumRequest {
    /// The partitions asked about; all but `__cluster_metadata/0` are unknown.
    pub partitions: Vec<TopicPartition>,
}

/// The answer to DescribeQuorum.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct DescribeQuorumResponse {
    /// An error of the whole request.
    pub error: ErrorCode,
    /// By partition.
    pub partitions: Vec<DescribedQuorum>,
    /// Where the voters listen (version 2 on).
    pub nodes: Vec<(NodeId, Endpoint)>,
}

/// The quorum of one partition.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct DescribedQuorum {
    /// The partition.
    pub partition: TopicPartition,
    /// NONE if it is known and led by the asked voter.
    pub error: ErrorCode,
    /// The leader and its epoch.
    pub current_leader: LeaderIdAndEpoch,
    /// What is committed, or NONE.
    pub high_watermark: Offset,
    /// The voters.
    pub voters: Vec<QuorumReplica>,
    /// Who fetches without a vote: brokers.
    pub observers: Vec<QuorumReplica>,
}

/// One replica of a quorum.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct QuorumReplica {
    /// The replica.
    pub replica: NodeId,
    /// Its directory, or NONE (version 2 on).
    pub directory: DirectoryId,
    /// Its log end offset as the leader knows it, or NONE.
    pub log_end_offset: Offset,
    /// When it last fetched, by the leader's wall clock, or NONE (version 1 on).
    pub last_fetch: Timestamp,
    /// When it last held everything the leader had, or NONE (version 1 on).
    pub last_caught_up: Timestamp,
}

impl SnapshotId {
    /// What lies before the first record of all: nothing.
    pub const NONE: SnapshotId = SnapshotId { end_offset: Offset::ZERO, epoch: LeaderEpoch::NONE };
}

impl LeaderIdAndEpoch {
    /// Nobody is known to lead.
    pub const NONE: LeaderIdAndEpoch = LeaderIdAndEpoch { leader: NodeId::NONE, epoch: LeaderEpoch::NONE };
}

wire! {
    LeaderIdAndEpoch { leader, epoch }
    SnapshotId { end_offset, epoch }
    QuorumReplica {
        replica, directory: 2.., log_end_offset, last_fetch: 1.., last_caught_up: 1..,
    }
}

in_topic!(DescribedQuorum);

/// The fields of the one partition that messages of the quorum are about, in the arrays of topics and partitions that
/// Kafka's definitions have.
fn metadata_partition(io: &mut Io<'_>, fields: impl FnOnce(&mut Io<'_>) -> Outcome) -> Outcome {
    only_one(io)?;
    TopicName::new(TopicName::CLUSTER_METADATA).exchange(io)?;
    only_one(io)?;
    PartitionIndex(0).exchange(io)?;
    fields(io)?;
    io.end()
}

fn only_one(io: &mut Io<'_>) -> Outcome {
    match io.count(1)? {
        1 => Ok(()),
        _ => Err(malformed("a message of the quorum is about one partition")),
    }
}

/// Whether an error of the whole answer, which only others send, stands for that of the partition: then nothing follows.
fn is_refused(io: &mut Io<'_>, error: &mut ErrorCode) -> Result<bool, Malformed> {
    let mut whole = ErrorCode::None;
    if !io.fills() && *error == ErrorCode::ClusterAuthorizationFailed {
        error.exchange(io)?;
        io.count(0)?;
        return io.end().map(|()| true);
    }
    whole.exchange(io)?;
    if whole.is_error() {
        *error = whole;
    }
    Ok(whole.is_error())
}

/// Where a leader listens is not sent: every voter has it from its configuration.
fn no_endpoints(io: &mut Io<'_>) -> Outcome {
    for _ in 0..io.count(0)? {
        Listener::default().exchange(io)?;
        io.end()?;
    }
    Ok(())
}

impl Wire for VoteRequest {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.cluster_id.exchange(io)?;
        self.voter.exchange(io)?;
        metadata_partition(io, |io| {
            self.candidate_epoch.exchange(io)?;
            self.candidate.exchange(io)?;
            self.candidate_directory.exchange(io)?;
            self.voter_directory.exchange(io)?;
            self.last_epoch.exchange(io)?;
            self.last_offset.exchange(io)?;
            self.pre_vote.exchange(io)?;
            io.end()
        })?;
        io.end()
    }
}

impl Wire for VoteResponse {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        if is_refused(io, &mut self.error)? {
            return Ok(());
        }
        metadata_partition(io, |io| {
            self.error.exchange(io)?;
            self.current_leader.leader.exchange(io)?;
            self.current_leader.epoch.exchange(io)?;
            self.granted.exchange(io)?;
            io.end()
        })?;
        io.end()
    }
}

impl Wire for BeginQuorumEpochRequest {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.cluster_id.exchange(io)?;
        self.voter.exchange(io)?;
        metadata_partition(io, |io| {
            // The directory of the voter.
            DirectoryId::default().exchange(io)?;
            self.current_leader.leader.exchange(io)?;
            self.current_leader.epoch.exchange(io)?;
            io.end()
        })?;
        no_endpoints(io)?;
        io.end()
    }
}

impl Wire for BeginQuorumEpochResponse {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        known_leader(io, &mut self.error, &mut self.current_leader)
    }
}

impl Wire for EndQuorumEpochRequest {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.cluster_id.exchange(io)?;
        metadata_partition(io, |io| {
            self.current_leader.leader.exchange(io)?;
            self.current_leader.epoch.exchange(io)?;
            let candidates = self.preferred_candidates.iter().map(|id| (*id, DirectoryId::NONE));
            let mut candidates: Vec<(NodeId, DirectoryId)> = candidates.collect();
            candidates.exchange(io)?;
            self.preferred_candidates = candidates.into_iter().map(|(id, _)| id).collect();
            io.end()
        })?;
        no_endpoints(io)?;
        io.end()
    }
}

impl Wire for EndQuorumEpochResponse {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        known_leader(io, &mut self.error, &mut self.current_leader)
    }
}

/// The answer to BeginQuorumEpoch and EndQuorumEpoch.
fn known_leader(io: &mut Io<'_>, error: &mut ErrorCode, leader: &mut LeaderIdAndEpoch) -> Outcome {
    if is_refused(io, error)? {
        return Ok(());
    }
    metadata_partition(io, |io| {
        error.exchange(io)?;
        leader.leader.exchange(io)?;
        leader.epoch.exchange(io)?;
        io.end()
    })?;
    io.end()
}

impl Wire for FetchSnapshotRequest {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.replica.exchange(io)?;
        self.max_bytes.exchange(io)?;
        metadata_partition(io, |io| {
            self.current_leader_epoch.exchange(io)?;
            self.snapshot.exchange(io)?;
            self.position.exchange(io)?;
            io.end()
        })?;
        io.tags(&mut [(0, true, &mut self.cluster_id)])
    }
}

/// A leader that is always said: here Kafka's definition has another default than elsewhere.
#[derive(Default)]
struct SaidLeader(LeaderIdAndEpoch);

impl Tagged for SaidLeader {
    fn says_something(&self) -> bool {
        (self.0.leader.0, self.0.epoch.0) != (0, 0)
    }

    fn exchange_tagged(&mut self, io: &mut Io<'_>) -> Outcome {
        self.0.exchange(io)
    }
}

impl Wire for FetchSnapshotResponse {
    /// The bytes stay a view of the frame.
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        io.throttled(..)?;
        if is_refused(io, &mut self.error)? {
            return Ok(());
        }
        metadata_partition(io, |io| {
            self.error.exchange(io)?;
            self.snapshot.exchange(io)?;
            self.size.exchange(io)?;
            self.position.exchange(io)?;
            self.bytes.exchange(io)?;
            let mut leader = SaidLeader(if io.fills() {
                LeaderIdAndEpoch { leader: NodeId(0), epoch: LeaderEpoch(0) }
            } else {
                self.current_leader
            });
            io.tags(&mut [(0, true, &mut leader)])?;
            self.current_leader = leader.0;
            Ok(())
        })?;
        io.end()
    }
}

impl Wire for DescribeQuorumRequest {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        by_topic_as(io, &mut self.partitions, |partition, io| {
            partition.exchange(io)?;
            io.end()
        })?;
        io.end()
    }
}

impl Wire for DescribeQuorumResponse {
    /// Texts of errors are not sent.
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.error.exchange(io)?;
        if io.is_in(2..) {
            None::<String>.exchange(io)?;
        }
        by_topic(io, &mut self.partitions)?;
        if io.is_in(2..) {
            io.list(&mut self.nodes, |(id, endpoint), io| {
                id.exchange(io)?;
                voter_listener(io, endpoint)?;
                io.end()
            })?;
        }
        io.end()
    }
}

/// A voter's one listener. Of several the first counts.
fn voter_listener(io: &mut Io<'_>, endpoint: &mut Endpoint) -> Outcome {
    let count = io.count(1)?;
    for index in 0..count {
        let mut listener = Listener { name: "CONTROLLER".to_owned(), endpoint: endpoint.clone() };
        listener.exchange(io)?;
        io.end()?;
        if index == 0 {
            *endpoint = listener.endpoint;
        }
    }
    if count == 0 { Err(malformed("the voter has no listener")) } else { Ok(()) }
}

impl Wire for DescribedQuorum {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.partition.exchange(io)?;
        self.error.exchange(io)?;
        if io.is_in(2..) {
            None::<String>.exchange(io)?;
        }
        self.current_leader.leader.exchange(io)?;
        self.current_leader.epoch.exchange(io)?;
        self.high_watermark.exchange(io)?;
        self.voters.exchange(io)?;
        self.observers.exchange(io)?;
        io.end()
    }
}
