//! What happens in a run: the events of machines, what is done to processes, and the phases.

use std::fmt;

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;

use crate::evidence::fault::FaultTarget;

/// Something happened to a process or to the network.
#[derive(Clone, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the fields are the field's words; the variants say what happened")]
pub enum ClusterEventKind {
    /// A machine said so.
    Event(Event),
    /// A process was started.
    Started,
    /// A process died; its machine lives.
    Crashed,
    /// A process ends because its disk failed. That it died is told next.
    DiskFailed,
    /// A process stopped in good order.
    Stopped,
    /// A machine lost power.
    PowerLost,
    /// A process stands still.
    Paused,
    /// It goes on.
    Resumed,
    /// A fault of the scenario began; `targets` are the brokers, controllers or clients it hit.
    FaultBegan { fault: String, action: String, targets: Vec<FaultTarget> },
    /// A fault of the scenario ended.
    FaultEnded { fault: String },
    /// A phase of the run began.
    Phase(Phase),
}

/// The phases of a run, in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    /// Processes start, topics are created.
    Boot,
    /// Clients work, faults strike.
    Load,
    /// Faults are over, load has stopped; the cluster must converge and serve.
    Settle,
    /// Fresh consumers read everything.
    FinalRead,
    /// Over.
    Done,
}

impl fmt::Display for Phase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Phase::Boot => "boot",
            Phase::Load => "load",
            Phase::Settle => "settle",
            Phase::FinalRead => "final read",
            Phase::Done => "done",
        })
    }
}

/// One thing that happened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterEvent {
    /// True virtual time.
    pub at: Instant,
    /// The process it is about; `None` for what is about none.
    pub node: Option<NodeId>,
    /// What.
    pub what: ClusterEventKind,
}

/// Whether an event is about a replica of one of the brokers' own topics. A disk that fails is about its machine.
#[must_use]
pub fn is_internal(event: &Event) -> bool {
    let internal = partition_of(event).is_some_and(|partition| partition.topic.is_internal());
    internal && !matches!(event, Event::StorageFailed { .. })
}

/// The partition an event is about.
#[must_use]
pub fn partition_of(event: &Event) -> Option<&TopicPartition> {
    match event {
        Event::BecameLeader { partition, .. }
        | Event::BecameFollower { partition, .. }
        | Event::Recovered { partition, .. }
        | Event::RecoveredEpoch { partition, .. }
        | Event::ReplicaRemoved { partition, .. }
        | Event::ReplicaSetAside { partition, .. }
        | Event::Appended { partition, .. }
        | Event::Truncated { partition, .. }
        | Event::Compacted { partition, .. }
        | Event::HighWatermark { partition, .. }
        | Event::LogStart { partition, .. }
        | Event::EmptyLogWentBack { partition, .. }
        | Event::IsrProposed { partition, .. }
        | Event::IsrCommitted { partition, .. }
        | Event::Acknowledged { partition, .. }
        | Event::Deduplicated { partition, .. }
        | Event::LeaderElected { partition, .. }
        | Event::IsrChanged { partition, .. }
        | Event::EligibleLeadersChanged { partition, .. }
        | Event::RecoveryCut { partition, .. }
        | Event::LogShrank { partition, .. }
        | Event::BatchDamaged { partition, .. }
        | Event::ForeignSetAside { partition, .. }
        | Event::LeaderAwaited { partition, .. }
        | Event::TransactionEnded { partition, .. }
        | Event::StorageFailed { partition } => Some(partition),
        Event::BrokerRegistered { .. }
        | Event::BrokerFenced { .. }
        | Event::BrokerUnfenced { .. }
        | Event::QuorumVoters { .. }
        | Event::QuorumLost { .. }
        | Event::MetadataLost { .. }
        | Event::MetadataAwaited { .. }
        | Event::MetadataRefused { .. }
        | Event::QuorumRoleChanged { .. }
        | Event::MetadataCommitted { .. }
        | Event::MetadataSnapshotWritten { .. }
        | Event::MetadataSnapshotLoaded { .. }
        | Event::MetadataRead { .. }
        | Event::LeadersAwaited { .. }
        | Event::ReplicasInSync
        | Event::LogsShrank { .. }
        | Event::BrokerShuttingDown { .. }
        | Event::ShutdownBegan { .. }
        | Event::ShutdownGranted { .. }
        | Event::GroupRebalanceBegan { .. }
        | Event::GroupMemberJoined { .. }
        | Event::GroupMemberLeft { .. }
        | Event::GroupAssigned { .. }
        | Event::GroupMemberOwns { .. }
        | Event::GroupConverted { .. }
        | Event::GroupStable { .. }
        | Event::OffsetCommitted { .. }
        | Event::OffsetsExpired { .. }
        | Event::GroupsLoaded { .. }
        | Event::GroupLoaded { .. }
        | Event::GroupRecordSkipped { .. }
        | Event::GroupsResigned { .. }
        | Event::TransactionDecided { .. }
        | Event::TransactionsLoaded { .. }
        | Event::TransactionsResigned { .. }
        | Event::ControllerSilent { .. }
        | Event::Denied { .. }
        | Event::PeerRefused { .. }
        | Event::ConnectionClosed { .. } => None,
    }
}
