//! What machines tell about themselves: the trace of a run, the material of the loss chain.
//!
//! An event is a fact, not a log line. Each has one text form (`Display`), which is the trace line, so that two
//! runs can be compared byte by byte. Emitting an event never changes what a machine does.

mod group;
mod transaction;

use std::collections::BTreeMap;
use std::fmt;

pub use group::{LeaveReason, RebalanceReason};

use crate::epoch::{BrokerEpoch, LeaderEpoch, PartitionEpoch};
use crate::id::{DirectoryId, NodeId, ProducerId, TopicPartition};
use crate::message::Acks;
use crate::offset::Offset;

/// Identity of a record batch in a log: where it lies, who wrote it, what it holds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct BatchId {
    /// First offset.
    pub base: Offset,
    /// Last offset (inclusive).
    pub last: Offset,
    /// The leader epoch it was written in.
    pub epoch: LeaderEpoch,
    /// CRC-32C of its content.
    pub crc: u32,
}

/// Why a log was cut.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum TruncationReason {
    /// The leader's log parts from ours at `end` of `epoch` (KIP-595).
    DivergingEpoch {
        /// The leader's largest epoch that is not above ours.
        epoch: LeaderEpoch,
        /// Where that epoch ends in the leader's log.
        end: Offset,
    },
    /// To the follower's own high watermark: only in a planted bug.
    ToHighWatermark,
}

impl fmt::Display for TruncationReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TruncationReason::DivergingEpoch { epoch, end } => write!(f, "diverging epoch={epoch} end={end}"),
            TruncationReason::ToHighWatermark => f.write_str("to-high-watermark"),
        }
    }
}

/// Why a partition got the leader it has.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ElectionReason {
    /// The topic was created.
    Created,
    /// The leader was fenced or shut down; a member of the ISR took over.
    LeaderLost,
    /// A leaderless partition found an eligible replica again.
    EligibleReplicaReturned,
    /// No ISR member was alive and `unclean.leader.election.enable` is on.
    Unclean,
    /// Nobody was in sync or eligible any more; the last leader came back (KIP-966). It leads with what it still
    /// has.
    LastKnownLeader,
    /// The preferred replica took over from another.
    Preferred,
    /// A reassignment took the old leader away, or replicas.
    Reassigned,
}

/// What a voter of the metadata quorum is (KIP-595, KIP-996).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum QuorumRole {
    /// It knows no leader.
    Unattached,
    /// It asks whether it would be elected.
    Prospective,
    /// It asks to be elected.
    Candidate,
    /// It leads.
    Leader,
    /// It led and has given up.
    Resigned,
    /// It follows.
    Follower,
}

/// A fact about one machine.
///
/// Releases add variants, always at the end: a `match` outside Tribunal needs an arm `_`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[expect(missing_docs, reason = "the fields are the field's words; the variants say what happened")]
pub enum Event {
    /// A replica took the leadership of a partition.
    BecameLeader { partition: TopicPartition, epoch: LeaderEpoch, start: Offset, isr: Vec<NodeId> },
    /// A replica follows a leader in a new epoch.
    BecameFollower { partition: TopicPartition, epoch: LeaderEpoch, leader: Option<NodeId>, end: Offset },
    /// A log was read back at boot; it ends at `end`.
    Recovered { partition: TopicPartition, end: Offset },
    /// A replica was removed with its log, which ended at `end`: it moved away, or the topic was deleted.
    ReplicaRemoved { partition: TopicPartition, end: Offset },
    /// A log that the cluster does not know (any more) was set aside, and nothing of it deleted: the replica is gone, and
    /// its files are in that directory.
    ReplicaSetAside { partition: TopicPartition, end: Offset, directory: String },
    /// A folder with the name of a partition's log holds something else: it was set aside at boot, and is in that directory.
    ForeignSetAside { partition: TopicPartition, directory: String },
    /// A batch was taken into a log.
    Appended { partition: TopicPartition, batch: BatchId, as_leader: bool },
    /// Segments of a log were replaced by one that holds the last record of each key.
    Compacted { partition: TopicPartition, from: Offset, to: Offset, bytes_before: u64, bytes_after: u64 },
    /// A log was cut: records `to..from` are gone.
    Truncated { partition: TopicPartition, from: Offset, to: Offset, reason: TruncationReason },
    /// A replica's own view of the high watermark moved.
    HighWatermark { partition: TopicPartition, high_watermark: Offset },
    /// The first record of a log is another one now: what lay before was deleted.
    LogStart { partition: TopicPartition, log_start: Offset },
    /// A leader asked the controller for another ISR.
    IsrProposed { partition: TopicPartition, isr: Vec<NodeId> },
    /// A broker has waited in vain for a controller to change ISRs, and asks the active one now.
    ControllerSilent { controller: NodeId, waited: std::time::Duration },
    /// A leader learnt the ISR the controller committed.
    IsrCommitted { partition: TopicPartition, isr: Vec<NodeId>, partition_epoch: PartitionEpoch },
    /// A leader acknowledged records to a producer.
    Acknowledged {
        partition: TopicPartition,
        base: Offset,
        last: Offset,
        epoch: LeaderEpoch,
        acks: Acks,
        isr: Vec<NodeId>,
    },
    /// A leader found a batch in its log already: the retry of an idempotent producer.
    Deduplicated { partition: TopicPartition, base: Offset, last: Offset },
    /// The controller accepted a registration.
    BrokerRegistered { broker: NodeId, broker_epoch: BrokerEpoch },
    /// The controller fenced a broker.
    BrokerFenced { broker: NodeId },
    /// The controller unfenced a broker.
    BrokerUnfenced { broker: NodeId },
    /// A broker asked to stop; the controller takes its leaderships and its places in ISRs from it.
    BrokerShuttingDown { broker: NodeId },
    /// A broker began to stop in good order.
    ShutdownBegan { broker: NodeId },
    /// A broker stops now: the controller let it go, or it has waited long enough.
    ShutdownGranted { broker: NodeId, by_controller: bool },
    /// Other replicas may lead when the ISR is empty.
    EligibleLeadersChanged { partition: TopicPartition, elr: Vec<NodeId> },
    /// The controller elected a leader, or none.
    LeaderElected {
        partition: TopicPartition,
        leader: Option<NodeId>,
        epoch: LeaderEpoch,
        isr: Vec<NodeId>,
        reason: ElectionReason,
    },
    /// The controller committed another ISR.
    IsrChanged { partition: TopicPartition, isr: Vec<NodeId>, partition_epoch: PartitionEpoch },
    /// Recovery cut a damaged tail. Or, with [`Event::MISSING_START`] and no bytes, it found that the log begins later than it should.
    RecoveryCut { partition: TopicPartition, at: Offset, bytes: u64, reason: &'static str },
    /// A log had everything before `from` in the broker's last boot, and ends at `to` now: the power went before it was
    /// flushed, or somebody deleted or cut files. The broker does not claim to be whole.
    LogShrank { partition: TopicPartition, from: Offset, to: Offset },
    /// The same of several logs at once. Told by `tribunal serve` in place of each.
    LogsShrank {
        /// Each with where it ended and ends.
        logs: Vec<(TopicPartition, Offset, Offset)>,
        /// They lead, so nobody has what is missing, and the partitions go on without it.
        for_good: bool,
    },
    /// A partition stays without a leader: its last records may be on these brokers alone, which are down or have not told
    /// of their logs. If there are none, an operator has to choose among the replicas.
    LeaderAwaited { partition: TopicPartition, of: Vec<NodeId> },
    /// Partitions stay without a leader because of the same brokers; each was told of as [`Event::LeaderAwaited`]. The disks
    /// of `failed` do not work: these brokers are up, and take no part until they restart.
    LeadersAwaited { partitions: Vec<TopicPartition>, of: Vec<NodeId>, failed: Vec<NodeId> },
    /// Every partition of the cluster has all its replicas in sync. Told by `tribunal serve`, once after the start of a broker.
    ReplicasInSync,
    /// A voter of the metadata quorum took another role.
    QuorumRoleChanged { role: QuorumRole, epoch: LeaderEpoch, leader: Option<NodeId> },
    /// A voter's log names these directories of voters; its own is `directory`, and with that it `votes` or not.
    QuorumVoters { directories: BTreeMap<NodeId, DirectoryId>, directory: DirectoryId, votes: bool },
    /// So many voters have other disks than those its log names that no majority is left: nobody can be elected.
    QuorumLost { voters: Vec<NodeId> },
    /// A voter's metadata log had everything before `from`, which is committed, and ends at `to` after its start: files were
    /// cut or damaged.
    MetadataLost { from: Offset, to: Offset },
    /// Nobody was elected for a while: the metadata logs of `damaged` have lost something, `ahead` have committed records that
    /// this voter lacks, and `silent` do not answer.
    MetadataAwaited { damaged: Vec<NodeId>, ahead: Vec<NodeId>, silent: Vec<NodeId> },
    /// The active controller has no more than what lies before `to` of the metadata that this node knows to be committed, which
    /// reaches to `from`. The node keeps what it has, and does not follow.
    MetadataRefused { controller: NodeId, from: Offset, to: Offset },
    /// A voter of the metadata quorum learnt that a batch of the metadata log is committed.
    MetadataCommitted { batch: BatchId },
    /// A voter of the metadata quorum has written a snapshot of what is committed before `end`.
    MetadataSnapshotWritten { end: Offset, epoch: LeaderEpoch },
    /// A voter or a broker took the active controller's snapshot instead of the metadata log before `end`.
    MetadataSnapshotLoaded { end: Offset, epoch: LeaderEpoch },
    /// A controller that leads has read what was in its log when it started. Told by `tribunal serve` in place of all that.
    MetadataRead { brokers: usize, topics: usize, partitions: usize },
    /// A group began to rebalance. Classic: generation `epoch` ends. KIP-848: this is the new group epoch.
    GroupRebalanceBegan { group: String, epoch: i32, why: RebalanceReason },
    /// Somebody became a member of a group, which was at `epoch` then.
    GroupMemberJoined { group: String, member: String, instance: Option<String>, epoch: i32 },
    /// Somebody is a member of a group no more: whatever it owned, it does not from now on.
    GroupMemberLeft { group: String, member: String, why: LeaveReason },
    /// Who shall own what. Classic: the assignment of this generation is stored, which is also told again when a static
    /// member has replaced another. KIP-848: the target assignment of this epoch.
    GroupAssigned {
        group: String,
        epoch: i32,
        protocol: String,
        assignments: Vec<(String, Vec<TopicPartition>)>,
    },
    /// What a member owns, and what it is still to give up, has changed (KIP-848).
    GroupMemberOwns {
        group: String,
        member: String,
        epoch: i32,
        partitions: Vec<TopicPartition>,
        revoking: Vec<TopicPartition>,
    },
    /// Every member of a group has what it should have, or the group has no members.
    GroupStable { group: String, epoch: i32 },
    /// An offset of a group is committed. `epoch` is what the committer said, `current_epoch` what it should have been
    /// when the offset was appended, `fenced` is true if it was no member at its epoch: a consumer without a group,
    /// which names no member, or a planted bug. A member of KIP-848 may say an earlier epoch for partitions that it has
    /// owned ever since, and is not fenced then.
    OffsetCommitted {
        group: String,
        partition: TopicPartition,
        offset: Offset,
        member: String,
        epoch: i32,
        current_epoch: i32,
        fenced: bool,
    },
    /// Offsets of a group were forgotten, because nobody needed them for so long.
    OffsetsExpired { group: String, partitions: Vec<TopicPartition> },
    /// A broker has read a partition of `__consumer_offsets` and coordinates its groups: so many. Each was told before
    /// as [`Event::GroupLoaded`].
    GroupsLoaded { partition: TopicPartition, groups: usize },
    /// A group as its new coordinator read it: its members, by id, with the instance id of static ones. What the last
    /// coordinator knew and had not stored is void. `stable` is true for a group of the classic protocol, which is taken
    /// up in its last stored generation, and for one of KIP-848 whose stored members have all reached their targets.
    GroupLoaded { group: String, epoch: i32, members: Vec<(String, Option<String>)>, stable: bool },
    /// A coordinator of groups or transactions passed over a record of its log, which says nothing that is known. Or it came to
    /// damage at this offset or behind it, and passed over all that follows the damage.
    GroupRecordSkipped { partition: TopicPartition, offset: Offset, reason: String },
    /// A broker stopped coordinating the groups of a partition of `__consumer_offsets`; `groups` is their number.
    GroupsResigned { partition: TopicPartition, groups: usize },
    /// The outcome of a transaction is decided. Its partitions are told from now on.
    TransactionDecided {
        id: String,
        producer: ProducerId,
        epoch: i16,
        committed: bool,
        partitions: Vec<TopicPartition>,
    },
    /// A leader has written the end of a transaction into its log, at this offset.
    TransactionEnded {
        partition: TopicPartition,
        producer: ProducerId,
        epoch: i16,
        committed: bool,
        at: Offset,
    },
    /// A broker has read a partition of `__transaction_state` and coordinates its transactions: so many ids.
    TransactionsLoaded { partition: TopicPartition, ids: usize },
    /// A broker stopped coordinating the transactions of a partition of `__transaction_state`.
    TransactionsResigned { partition: TopicPartition, ids: usize },
    /// There is no batch in a log where one should be, at this offset and in this file. Without a file: what the leader of
    /// the partition has sent from there is damaged.
    BatchDamaged { partition: TopicPartition, at: Offset, file: Option<String> },
    /// A log failed at the disk; the replica is offline.
    StorageFailed { partition: TopicPartition },
    /// A connection was closed by us. The client is what it calls itself, if it has said so.
    ConnectionClosed { client_id: Option<String>, reason: String },
    /// The authorizer has denied a request, or a part of it. Only on a served node.
    Denied { what: String, is_of_nodes: bool },
    /// Another node has refused this one's login, certificate or authorization settings, or the other way round. Only on a served node.
    PeerRefused { cause: String },
    /// Comes before [`Event::Recovered`] if the log has records: the last one is of this epoch. That tells which log it is, if
    /// the process ended before a cut was on disk.
    RecoveredEpoch { partition: TopicPartition, epoch: LeaderEpoch, end: Offset },
    /// A follower without records begins anew at an earlier offset: its leader's log ends before the place where it stood.
    EmptyLogWentBack { partition: TopicPartition, from: Offset, to: Offset },
    /// A group with members has changed its protocol: to the classic one, or else to KIP-848. Its members stay, and `epoch` is
    /// both the generation and the group epoch. Reported when the conversion is committed. A new coordinator repeats it before
    /// [`Event::GroupLoaded`] for a KIP-848 group with classic members, and for a converted classic group that must still
    /// rebalance.
    GroupConverted { group: String, epoch: i32, classic: bool },
    // New events go here: the place of each is part of the hash of a run.
}

struct Isr<'a>(&'a [NodeId]);

impl fmt::Display for Isr<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("[")?;
        for (index, broker) in self.0.iter().enumerate() {
            write!(formatter, "{}{broker}", if index == 0 { "" } else { "," })?;
        }
        formatter.write_str("]")
    }
}

struct Closed<'a>(Option<&'a str>, &'a str);

impl fmt::Display for Closed<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Closed(client, reason) = self;
        // Quoted with escapes: it is what a stranger sent.
        match client {
            Some(client) => write!(formatter, "closed client={client:?} {reason}"),
            None => write!(formatter, "closed {reason}"),
        }
    }
}

struct Leader(Option<NodeId>);

impl fmt::Display for Leader {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(broker) => write!(formatter, "{broker}"),
            None => formatter.write_str("none"),
        }
    }
}

impl fmt::Display for QuorumRole {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            QuorumRole::Unattached => "unattached",
            QuorumRole::Prospective => "prospective",
            QuorumRole::Candidate => "candidate",
            QuorumRole::Leader => "leader",
            QuorumRole::Resigned => "resigned",
            QuorumRole::Follower => "follower",
        })
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::BecameLeader { partition, epoch, start, isr } => {
                write!(f, "leader {partition} epoch={epoch} start={start} isr={}", Isr(isr))
            }
            Event::BecameFollower { partition, epoch, leader, end } => {
                write!(f, "follower {partition} epoch={epoch} leader={} end={end}", Leader(*leader))
            }
            Event::Recovered { partition, end } => write!(f, "recovered {partition} end={end}"),
            Event::RecoveredEpoch { partition, epoch, end } => {
                write!(f, "last-epoch {partition} epoch={epoch} end={end}")
            }
            Event::ReplicaSetAside { partition, end, directory } => {
                write!(f, "set-aside {partition} end={end} as {directory}")
            }
            Event::ForeignSetAside { partition, directory } => {
                write!(f, "set-aside {partition} no-log as {directory}")
            }
            Event::ReplicaRemoved { partition, end } => write!(f, "removed {partition} end={end}"),
            Event::Appended { partition, batch, as_leader } => {
                let BatchId { base, last, epoch, crc } = batch;
                let role = if *as_leader { "leader" } else { "follower" };
                write!(f, "append {partition} @{base}..{last} epoch={epoch} crc={crc:08x} as={role}")
            }
            Event::Compacted { partition, from, to, bytes_before, bytes_after } => {
                write!(f, "compacted {partition} {from}..{to} {bytes_before}B to {bytes_after}B")
            }
            Event::Truncated { partition, from, to, reason } => {
                write!(f, "truncate {partition} {from}->{to} {reason}")
            }
            Event::HighWatermark { partition, high_watermark } => {
                write!(f, "hw {partition} {high_watermark}")
            }
            Event::EmptyLogWentBack { partition, from, to } => {
                write!(f, "went-back {partition} {from}->{to}")
            }
            Event::LogStart { partition, log_start } => write!(f, "log-start {partition} {log_start}"),
            Event::ControllerSilent { controller, waited } => {
                write!(f, "controller-silent {controller} for {} ms", waited.as_millis())
            }
            Event::IsrProposed { partition, isr } => write!(f, "isr-proposed {partition} {}", Isr(isr)),
            Event::IsrCommitted { partition, isr, partition_epoch } => {
                write!(f, "isr-committed {partition} {} pe={partition_epoch}", Isr(isr))
            }
            Event::Acknowledged { partition, base, last, epoch, acks, isr } => {
                write!(f, "ack {partition} @{base}..{last} epoch={epoch} acks={acks} isr={}", Isr(isr))
            }
            Event::Deduplicated { partition, base, last } => {
                write!(f, "duplicate {partition} @{base}..{last}")
            }
            Event::BrokerRegistered { broker, broker_epoch } => {
                write!(f, "registered {broker} be={broker_epoch}")
            }
            Event::BrokerFenced { broker } => write!(f, "fenced {broker}"),
            Event::BrokerUnfenced { broker } => write!(f, "unfenced {broker}"),
            Event::BrokerShuttingDown { broker } => write!(f, "shutting-down {broker}"),
            Event::ShutdownBegan { broker } => write!(f, "shutdown-began {broker}"),
            Event::ShutdownGranted { broker, by_controller } => {
                let by = if *by_controller { "controller" } else { "time" };
                write!(f, "shutdown-granted {broker} by={by}")
            }
            Event::EligibleLeadersChanged { partition, elr } => {
                write!(f, "elr-changed {partition} {}", Isr(elr))
            }
            Event::LeaderElected { partition, leader, epoch, isr, reason } => {
                write!(
                    f,
                    "elected {partition} leader={} epoch={epoch} isr={} {reason:?}",
                    Leader(*leader),
                    Isr(isr)
                )
            }
            Event::IsrChanged { partition, isr, partition_epoch } => {
                write!(f, "isr-changed {partition} {} pe={partition_epoch}", Isr(isr))
            }
            Event::RecoveryCut { partition, at, bytes, reason } => {
                write!(f, "recovery-cut {partition} at={at} {bytes}B {reason}")
            }
            Event::LogShrank { partition, from, to } => write!(f, "shrank {partition} {from}->{to}"),
            Event::LogsShrank { logs, .. } => write!(f, "shrank {} logs", logs.len()),
            Event::LeaderAwaited { partition, of } => write!(f, "leader-awaited {partition} of={}", Isr(of)),
            Event::BatchDamaged { partition, at, file } => {
                write!(f, "damaged {partition} at={at} in={}", file.as_deref().unwrap_or("leader"))
            }
            Event::LeadersAwaited { partitions, of, failed } => {
                let count = partitions.len();
                write!(f, "leaders-awaited {count} of={} failed={}", Isr(of), Isr(failed))
            }
            Event::ReplicasInSync => f.write_str("replicas-in-sync"),
            Event::StorageFailed { partition } => write!(f, "storage-failed {partition}"),
            Event::ConnectionClosed { client_id, reason } => Closed(client_id.as_deref(), reason).fmt(f),
            Event::Denied { what: text, .. } | Event::PeerRefused { cause: text } => f.write_str(text),
            _ => self.fmt_quorum(f),
        }
    }
}

impl Event {
    /// The reason of a [`Event::RecoveryCut`] that cuts nothing: the first segments of the log are gone.
    pub const MISSING_START: &'static str = "files before it are missing";

    /// Whether it tells of a record of the metadata. A controller that begins to lead tells of all those again that it learns
    /// to be committed, after the [`Event::MetadataCommitted`] of their batch.
    #[must_use]
    pub fn tells_of_metadata(&self) -> bool {
        matches!(
            self,
            Event::LeaderElected { .. }
                | Event::IsrChanged { .. }
                | Event::EligibleLeadersChanged { .. }
                | Event::BrokerShuttingDown { .. }
                | Event::BrokerRegistered { .. }
                | Event::BrokerFenced { .. }
                | Event::BrokerUnfenced { .. }
        )
    }

    /// What the metadata quorum tells, and everything else.
    fn fmt_quorum(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::QuorumVoters { directories, directory, votes } => {
                f.write_str("voters")?;
                directories.iter().try_for_each(|(voter, directory)| write!(f, " {voter}={directory}"))?;
                write!(f, " own={directory} votes={}", if *votes { "yes" } else { "no" })
            }
            Event::MetadataLost { from, to } => write!(f, "metadata-lost {from}->{to}"),
            Event::MetadataAwaited { damaged, ahead, silent } => {
                let (damaged, ahead, silent) = (Isr(damaged), Isr(ahead), Isr(silent));
                write!(f, "metadata-awaited damaged={damaged} ahead={ahead} silent={silent}")
            }
            Event::MetadataRefused { controller, from, to } => {
                write!(f, "metadata-refused of={controller} {from}->{to}")
            }
            Event::QuorumLost { voters } => write!(f, "quorum lost: other disks of {}", Isr(voters)),
            Event::QuorumRoleChanged { role, epoch, leader } => {
                write!(f, "quorum {role} epoch={epoch} leader={}", Leader(*leader))
            }
            Event::MetadataCommitted { batch } => {
                let BatchId { base, last, epoch, crc } = batch;
                write!(f, "committed metadata @{base}..{last} epoch={epoch} crc={crc:08x}")
            }
            Event::MetadataSnapshotWritten { end, epoch } => {
                write!(f, "snapshot written end={end} epoch={epoch}")
            }
            Event::MetadataSnapshotLoaded { end, epoch } => {
                write!(f, "snapshot loaded end={end} epoch={epoch}")
            }
            Event::MetadataRead { brokers, topics, partitions } => {
                let counted =
                    |count: usize, of: &str| format!("{count} {of}{}", if count == 1 { "" } else { "s" });
                let (brokers, topics) = (counted(*brokers, "broker"), counted(*topics, "topic"));
                write!(f, "metadata read: {brokers}, {topics}, {}", counted(*partitions, "partition"))
            }
            _ => self.fmt_group(f),
        }
    }
}
