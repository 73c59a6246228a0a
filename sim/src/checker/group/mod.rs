//! Checkers of consumer groups: one property, one file.
//!
//! They compare two views of a group: what its members saw ([`MemberLife`]) and what its coordinators decided
//! ([`GroupView`]). A group is judged only if a scenario has one.

pub(crate) mod absence;
pub mod acknowledged_commit_survives;
pub mod assignment_complete;
pub mod at_least_once_processing;
mod by_partition;
pub mod commits_never_regress;
pub(crate) mod gaps;
pub mod groups_progress;
mod hidden;
pub(crate) mod hindrance;
pub mod lag;
mod late_commit;
mod late_member;
pub(crate) mod ownership;
mod queue;
pub mod rebalance_ends;
mod refusal;
mod refused_writes;
#[cfg(test)]
pub(crate) mod sample;
mod second_round;
pub mod single_owner_per_generation;
mod standstill;
mod succession;
#[cfg(test)]
mod tests;
pub(super) mod unprocessed;
pub mod zombie_commit_fenced;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_engine::config::{Assignor, GroupProtocol};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ConsumerPlan;

use self::absence::{Absence, absences};
use self::by_partition::Indexes;
use self::hidden::Hidden;
use super::FinishedRun;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{History, MemberLife};
use crate::evidence::view::{ClusterView, GroupView, Phase};

/// Something that the coordinator of a group had taken, and that no longer holds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stored {
    /// The group.
    pub group: String,
    /// When the coordinator took it: faults from then on can have taken it away.
    pub since: Instant,
}

/// What requests of members may take besides.
const SLACK: Duration = Duration::from_secs(5);
/// What JoinGroup may take longer than a rebalance does (Kafka's constant of that name).
const JOIN_GROUP_TIMEOUT_LAPSE: Duration = Duration::from_secs(5);

/// A group with everything known of it.
#[derive(Clone, Debug)]
pub struct Group<'a> {
    /// Its id.
    pub(crate) id: &'a str,
    /// The table of the scenario.
    pub(crate) table: &'a ConsumerPlan,
    /// Every boot of every member.
    pub(crate) lives: Vec<&'a MemberLife>,
    /// What its coordinators told; `None` if nothing.
    pub(crate) view: Option<&'a GroupView>,
    /// Every partition of its subscription.
    pub(crate) partitions: Vec<TopicPartition>,
    by_partition: Indexes<'a>,
    /// Worked out when they are first needed; the first two once for all groups.
    markers: Rc<OnceCell<Hidden<'a>>>,
    probes: Rc<OnceCell<Hidden<'a>>>,
    aborted: OnceCell<Hidden<'a>>,
    absences: OnceCell<Vec<Absence>>,
    /// Kept, because finding it walks through all events of the boot.
    load_began: Option<Instant>,
    cluster: &'a ClusterView,
    history: &'a History,
    plan: &'a Plan,
}

impl<'a> Group<'a> {
    /// The markers of transactions in all partitions.
    fn markers(&self) -> &Hidden<'a> {
        self.markers.get_or_init(|| hidden::markers(self.cluster))
    }

    /// The probes in all partitions.
    fn probes(&self) -> &Hidden<'a> {
        self.probes.get_or_init(|| hidden::probes(self))
    }

    /// The aborted records that it is not given.
    fn aborted(&self) -> &Hidden<'a> {
        self.aborted.get_or_init(|| hidden::aborted(self))
    }

    /// When it had no coordinator.
    fn absences(&self) -> &[Absence] {
        let of = |view| absences(view, self.cluster, self.join_timeout());
        self.absences.get_or_init(|| self.view.map(of).unwrap_or_default())
    }
}

impl Group<'_> {
    /// How many records its members were still working off when the run ended.
    pub(crate) fn in_hand(&self) -> usize {
        let living = self.lives.iter().filter(|life| life.ended.is_none());
        living.flat_map(|life| life.deliveries.iter().rev().take_while(|one| one.processed.is_none())).count()
    }

    /// Whether it rebalances in two rounds (KIP-429): a classic group does if all its assignors are cooperative.
    pub(crate) fn is_cooperative(&self) -> bool {
        self.table.config.membership.as_ref().is_some_and(|member| {
            member.group_protocol == GroupProtocol::Classic
                && member.partition_assignment_strategy.iter().all(|one| *one == Assignor::CooperativeSticky)
        })
    }

    /// How long one step of a rebalance may take. Members are waited for until the rebalance timeout
    /// (`max.poll.interval.ms`); with KIP-848 a dead one is until its session ends. Requests on their way, and a
    /// coordinator that is dead and not replaced yet, come on top.
    pub(crate) fn patience(&self, plan: &Plan) -> Duration {
        let broker = &plan.cluster.config;
        let Some(member) = &self.table.config.membership else { return Duration::ZERO };
        let session = match member.group_protocol {
            GroupProtocol::Classic => Duration::ZERO,
            GroupProtocol::Consumer => broker.group.consumer_session_timeout,
        };
        member.max_poll_interval + session + broker.broker_session_timeout + plan.tolerance.wait + SLACK
    }

    /// By when the group must know of a partition that was added during the run: its members refresh their metadata from time to time.
    fn knows_of(&self, partition: &TopicPartition) -> Option<Instant> {
        Some(self.cluster.added_partitions.get(partition)?.after(self.table.config.metadata_max_age))
    }

    /// How long a member waits for the answer to its JoinGroup; with KIP-848 there is none, only heartbeats.
    pub(crate) fn join_timeout(&self) -> Duration {
        let config = &self.table.config;
        let classic =
            config.membership.as_ref().filter(|member| member.group_protocol == GroupProtocol::Classic);
        let rebalance = classic.map(|member| member.max_poll_interval + JOIN_GROUP_TIMEOUT_LAPSE);
        config.request_timeout.max(rebalance.unwrap_or_default()) + self.plan.tolerance.wait
    }
}

impl<'a> FinishedRun<'a> {
    /// The groups of the scenario.
    pub(super) fn groups(&self) -> &[Group<'a>] {
        self.known.groups.get_or_init(|| groups(self.plan, self.history, self.view).collect())
    }

    /// The group of an id.
    pub(super) fn group(&self, id: &str) -> Option<&Group<'a>> {
        self.groups().iter().find(|group| group.id == id)
    }

    /// The subject of something that the coordinators of a group got wrong by a time.
    pub(super) fn coordination_of(&self, group: &str, by: Instant) -> Option<Subject<'a>> {
        Some(Subject::new(Reach::Coordination, by).read_by(&self.group(group)?.table.name))
    }

    /// The group of a consumer's table, if it has one.
    pub(super) fn group_of(&self, table: &ConsumerPlan) -> Option<&Group<'a>> {
        self.group(&table.group.as_ref()?.id)
    }
}

/// The groups of a scenario.
pub(crate) fn groups<'a>(
    plan: &'a Plan,
    history: &'a History,
    view: &'a ClusterView,
) -> impl Iterator<Item = Group<'a>> {
    let counts: BTreeMap<_, _> = plan.topics.iter().map(|topic| (&topic.name, topic.partitions)).collect();
    let (markers, probes, load_began) = (Rc::default(), Rc::default(), view.began(Phase::Load));
    plan.consumers.iter().filter_map(move |table| {
        let group = table.group.as_ref()?;
        let partitions = table.topics.iter().flat_map(|topic| {
            let added = view
                .added_partitions
                .keys()
                .filter(|name| name.topic == *topic)
                .map(|name| name.partition.0 + 1);
            let count = added.fold(counts.get(topic).copied().unwrap_or(0), i32::max);
            (0..count).map(|index| TopicPartition::new(topic.as_str(), index))
        });
        Some(Group {
            id: &group.id,
            table,
            lives: history.members.iter().filter(|life| life.group == group.id).collect(),
            view: view.groups.get(&group.id),
            partitions: partitions.collect(),
            by_partition: Indexes::default(),
            markers: Rc::clone(&markers),
            probes: Rc::clone(&probes),
            aborted: OnceCell::new(),
            absences: OnceCell::new(),
            load_began,
            cluster: view,
            history,
            plan,
        })
    })
}
