//! The cluster as seen from outside: what its machines said, added up.
//!
//! Every event of every machine, and everything done to a process, is a [`ClusterEvent`]. The view keeps the state
//! they add up to (who leads, which ISR the controller committed, what each replica's log holds) and the list of
//! happenings a person may ask about. Checkers get each happening with the view as it is after it. Nothing here
//! reaches into a machine.
//!
//! The **ghost** is what no broker can know: the true high watermark of a partition, that is the furthest a
//! legitimate leader (the controller's, in its epoch) has ever committed, and the batches below it.

mod altered;
mod change;
mod cluster_event;
mod group;
mod partition;
mod replica;
mod take;

use std::collections::BTreeMap;

pub use change::{Acknowledgement, Append, Cut, Deletion, HighWatermarkMove, MissingStart};
pub use cluster_event::{ClusterEvent, ClusterEventKind, Phase, is_internal, partition_of};
pub use group::{
    AcceptedCommit, Arrival, Assigned, Departure, Expiration, GroupView, Rebalance, UncleanOffsetsElection,
};
pub use partition::{Committed, PartitionView};
pub use replica::ReplicaView;
pub(crate) use replica::holds;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::log::{OWNER_FILE, directory_of};
use tribunal_engine::storage::FileName;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;

/// What a voter of the metadata quorum last said of itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoterView {
    /// What it is.
    pub role: QuorumRole,
    /// The highest epoch it knows.
    pub epoch: LeaderEpoch,
    /// Its process runs.
    pub up: bool,
}

/// A partition of one of the brokers' own topics had no leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leaderless {
    /// Which.
    pub partition: TopicPartition,
    /// From.
    pub from: Instant,
    /// To; `None` while it lasts.
    pub until: Option<Instant>,
}

/// A bit turned over on the disk of a node. No machine is told of that.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BitFlip {
    /// When.
    pub at: Instant,
    /// On whose disk.
    pub node: NodeId,
    /// In which file.
    pub file: FileName,
}

impl BitFlip {
    /// Whether it struck the records of this log, on any broker.
    pub(crate) fn is_in_records(&self, log: &TopicPartition) -> bool {
        self.file.name.contains(".log") && self.file.directory == directory_of(log)
    }

    /// Whether it struck the file that says to which topic a broker's log belongs.
    pub(crate) fn is_in_topic_id(&self, log: &TopicPartition, broker: NodeId) -> bool {
        self.node == broker && &*self.file.name == OWNER_FILE && self.file.directory == directory_of(log)
    }
}

/// The cluster as seen from outside.
#[derive(Clone, Debug, Default)]
pub struct ClusterView {
    /// The partitions that were added during the run, and when.
    pub added_partitions: BTreeMap<TopicPartition, Instant>,
    /// The partitions of the scenario.
    pub partitions: IndexedMap<TopicPartition, PartitionView>,
    /// Who leads each partition of the brokers' own topics (`__consumer_offsets`), as the controller has it. Little
    /// else is kept of them: guarantees are about the topics of the scenario.
    pub internal_leaders: BTreeMap<TopicPartition, Option<NodeId>>,
    /// When partitions of the brokers' own topics had no leader, by start.
    pub leaderless: Vec<Leaderless>,
    /// When one of those partitions got a leader that may lack what was committed, by time.
    pub internal_gambles: Vec<UncleanOffsetsElection>,
    /// Every change of their leaders, ISRs and eligible leaders, damage, what replicas had when they came back, and what
    /// deposed leaders went on writing, in order. Of `__transaction_state` also where its leaders began, and how far they
    /// committed.
    pub internal_moves: Vec<ClusterEvent>,
    /// The voters of the metadata quorum.
    pub voters: BTreeMap<NodeId, VoterView>,
    /// The consumer groups, by id.
    pub groups: IndexedMap<String, GroupView>,
    /// The ids of the scenario's groups that read each topic.
    subscribers: IndexedMap<TopicName, Vec<String>>,
    /// When a partition of `__consumer_offsets` got or lost its coordinator, by time.
    pub coordinator_moves: Vec<Instant>,
    /// What a person may ask about, in order: everything but appends, acknowledgements, high watermarks and commits of
    /// metadata and of offsets.
    pub cluster_events: Vec<ClusterEvent>,
    /// Where bits rotted, by time.
    pub rot: Vec<BitFlip>,
    /// Whom faults hit and when, beyond their records.
    pub hits: super::fault::Hits,
    /// Empty unless an expectation needs it.
    pub journal: super::journal::Journal,
}

impl ClusterView {
    /// The view of a cluster of which nothing is known but the partitions it is to have.
    #[must_use]
    pub fn of(plan: &Plan) -> ClusterView {
        let mut view = ClusterView::default();
        view.take_groups_of(plan);
        for topic in &plan.topics {
            for index in 0..topic.partitions {
                let partition = PartitionView::new(topic.config.min_insync_replicas);
                view.partitions.insert(TopicPartition::new(topic.name.as_str(), index), partition);
            }
        }
        view
    }

    /// Begins to follow the groups of a plan.
    pub(crate) fn take_groups_of(&mut self, plan: &Plan) {
        self.groups = GroupView::all(plan);
        self.subscribers.clear();
        for (id, group) in &self.groups {
            group.topics.iter().for_each(|topic| self.subscribers.get_or_default(topic).push(id.clone()));
        }
    }

    /// How often a broker was unfenced; at boot, the number of brokers that are ready.
    #[must_use]
    pub fn unfenced(&self) -> usize {
        let unfenced =
            |what: &ClusterEventKind| matches!(what, ClusterEventKind::Event(Event::BrokerUnfenced { .. }));
        self.cluster_events.iter().filter(|cluster_event| unfenced(&cluster_event.what)).count()
    }

    /// How often a controller or a broker took a snapshot of the metadata in place of the metadata log.
    #[must_use]
    pub fn snapshots_loaded(&self) -> usize {
        let loaded = |what: &ClusterEventKind| {
            matches!(what, ClusterEventKind::Event(Event::MetadataSnapshotLoaded { .. }))
        };
        self.cluster_events.iter().filter(|cluster_event| loaded(&cluster_event.what)).count()
    }

    /// The group of a table of the scenario.
    #[must_use]
    pub fn group_of(&self, table: &str) -> Option<&GroupView> {
        self.groups.values().find(|group| group.table == table)
    }

    /// The controller that leads the metadata quorum in the highest epoch, if its process runs.
    #[must_use]
    pub fn active_controller(&self) -> Option<NodeId> {
        let leading = self.voters.iter().filter(|(_, voter)| voter.up && voter.role == QuorumRole::Leader);
        leading.max_by_key(|(_, voter)| voter.epoch).map(|(id, _)| *id)
    }

    /// When a phase of the run began.
    pub(crate) fn began(&self, phase: Phase) -> Option<Instant> {
        let is_it = |it: &&ClusterEvent| it.what == ClusterEventKind::Phase(phase);
        // The search ends soon from the end that is nearer.
        let mut all = self.cluster_events.iter();
        if matches!(phase, Phase::Boot | Phase::Load) { all.find(is_it) } else { all.rfind(is_it) }
            .map(|it| it.at)
    }

    /// True if every partition is led with the controller's word.
    #[must_use]
    pub fn all_led(&self) -> bool {
        self.partitions.values().all(|partition| partition.legitimate_leader().is_some())
    }

    /// The partitions of the brokers' own topics that have no leader now.
    pub(crate) fn internal_without_leader(&self) -> impl Iterator<Item = &TopicPartition> {
        self.leaderless.iter().filter(|gap| gap.until.is_none()).map(|gap| &gap.partition)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::offset::Offset;

    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn a_replica_that_begins_where_the_leader_does_ends_there_too() {
        let mut sample = Sample::new();
        sample.append(2, 0, 9, 0, false);
        let partition = sample.partition.clone();
        sample.event(2, Event::LogStart { partition: partition.clone(), log_start: Offset(30) });
        let end_and_mark = |sample: &Sample| {
            let replica = &sample.view.partitions[&partition].replicas[&NodeId(2)];
            (replica.end(), replica.high_watermark)
        };
        assert_eq!(end_and_mark(&sample), (Offset(30), Offset(30)));
        sample.power_cycle(2, 30);
        assert_eq!(end_and_mark(&sample), (Offset(30), Offset(30)));
        sample.power_cycle(2, 10);
        assert_eq!(end_and_mark(&sample), (Offset(10), Offset(10)), "its new start was not on the disk");
    }

    #[test]
    fn a_cut_that_was_not_on_disk_is_undone_with_what_followed_it() {
        // Offsets 0 to 2 in epoch 0; cut to 1; offset 1 in epoch 1. Then the log comes back with this last epoch and end.
        let comes_back = |epoch: i32, end: i64| {
            let mut sample = Sample::new();
            (0..3).for_each(|offset| sample.append(2, offset, offset, 0, false));
            sample.truncate(2, 1);
            sample.append(2, 1, 1, 1, false);
            let partition = sample.partition.clone();
            sample.event(2, Event::RecoveredEpoch { partition, epoch: LeaderEpoch(epoch), end: Offset(end) });
            sample.power_cycle(2, end);
            let log = &sample.view.partitions[&sample.partition].replicas[&NodeId(2)].log;
            log.iter().map(|batch| (batch.base.0, batch.epoch.0)).collect::<Vec<_>>()
        };
        assert_eq!(comes_back(1, 2), [(0, 0), (1, 1)]);
        assert_eq!(comes_back(0, 1), [(0, 0)]);
        assert_eq!(comes_back(0, 2), [(0, 0), (1, 0)]);
        assert_eq!(comes_back(0, 3), [(0, 0), (1, 0), (2, 0)]);
    }
}
