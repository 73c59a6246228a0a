//! A consumer group as its coordinators tell of it.
//!
//! Coordinators report what they decide. What is durable adds up over failovers. Once a new coordinator has loaded the log,
//! the unsaved state of the old one is ignored, and so are its later events, until a coordinator finds them in the log.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use tribunal_engine::broker::partition_of_group;
use tribunal_engine::config::{GroupProtocol, OffsetReset};
use tribunal_engine::event::{ElectionReason, Event, LeaveReason};
use tribunal_engine::id::{NodeId, PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::Client;

use super::PartitionView;

/// Everything known of one group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupView {
    /// The partition of `__consumer_offsets` that its coordinator leads.
    pub home: Option<PartitionIndex>,
    /// The broker that read that partition last, and when.
    pub coordinator: Option<NodeId>,
    loaded: Option<Instant>,
    /// Name of its table in the scenario; empty for a group of nobody's.
    pub table: String,
    /// The partitions of its subscription.
    pub partitions: Vec<TopicPartition>,
    /// Whether it begins at the start of a log (`auto.offset.reset=earliest`) rather than at the end.
    pub from_start: bool,
    /// Members now, with the instance id of static ones.
    pub members: BTreeMap<String, Option<String>>,
    /// Every rebalance, by start.
    pub rebalances: Vec<Rebalance>,
    /// Every assignment, by time.
    pub assignments: Vec<Assigned>,
    /// Everybody who joined, by time.
    pub arrivals: Vec<Arrival>,
    /// Everybody who left, by time.
    pub departures: Vec<Departure>,
    /// When its last member had left, and until when it had none.
    pub empty: Vec<(Instant, Option<Instant>)>,
    /// How many members it had, by time.
    sizes: Vec<(Instant, usize)>,
    /// Members that only a deposed coordinator has counted out. They have left if that gets into the log after all.
    perhaps_left: BTreeMap<String, LeaveReason>,
    /// Members that an assignment was stored without, and that came back because the log lost it: when they were out.
    forgotten: Vec<(String, Range<Instant>)>,
    /// Who came back at the very time at which it had left. A log that was slow commits many changes at once, and their
    /// times do not tell their order.
    back_at_once: Vec<Departure>,
    /// The last epoch that a coordinator has told of; `None` for a classic group, whose members join before anything is stored.
    stored_epoch: Option<i32>,
    /// Every commit a coordinator took, one entry a partition, in the order of the log.
    pub commits: Vec<AcceptedCommit>,
    /// One copy of each member id in them.
    committers: IndexedMap<String, Arc<str>>,
    /// Offsets that were dropped because they were too old.
    pub expirations: Vec<Expiration>,
    /// When a coordinator took it over without members, and may have found no offsets. Its predecessor reports an expiry only once that
    /// is committed, so it may have reported none.
    pub loaded_empty: Vec<Instant>,
    /// When a coordinator found nothing of it, although no removal of its members was reported. That also waits for its commit.
    pub vanished: Vec<Instant>,
    /// The topics of its subscription.
    pub(super) topics: BTreeSet<TopicName>,
    /// [`GroupView::lag`], kept up to date: a trigger asks for it after every append.
    lag: u64,
    /// The committed offsets now.
    pub committed: IndexedMap<TopicPartition, Offset>,
}

/// A rebalance.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rebalance {
    /// When it began.
    pub began: Instant,
    /// The generation it began in (classic) or made (KIP-848).
    pub epoch: i32,
    /// Why.
    pub why: String,
    /// When everybody had what it should have; `None` if another rebalance, or the end, came first.
    pub ended: Option<Instant>,
}

/// An assignment that was decided.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Assigned {
    /// When.
    pub at: Instant,
    /// Generation or group epoch.
    pub epoch: i32,
    /// Who gets what, by member id.
    pub assignments: Vec<(String, Vec<TopicPartition>)>,
    /// Who was a member then. Who joins a deposed coordinator is not followed: there, all whom it names.
    pub members: Vec<String>,
}

/// A member joined.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Arrival {
    /// When.
    pub at: Instant,
    /// Its member id.
    pub member: String,
    /// Its instance id, if it is static.
    pub instance: Option<String>,
}

/// A member left, or was made to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Departure {
    /// When: it owns nothing from here on.
    pub at: Instant,
    /// Its member id.
    pub member: String,
    /// Why.
    pub why: LeaveReason,
}

/// A commit that a coordinator took.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcceptedCommit {
    /// When it was known to be committed.
    pub at: Instant,
    /// The partition.
    pub partition: TopicPartition,
    /// The position.
    pub offset: Offset,
    /// Who sent it; empty for a client outside the group.
    pub member: Arc<str>,
    /// The generation or member epoch it was sent with.
    pub epoch: i32,
    /// The one that was right.
    pub current_epoch: i32,
    /// The sender was no current member.
    pub fenced: bool,
}

/// Offsets that were dropped because they were too old.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Expiration {
    /// When.
    pub at: Instant,
    /// Of which partitions.
    pub partitions: Vec<TopicPartition>,
    /// Members the group had.
    pub members: usize,
}

/// A partition of `__consumer_offsets` got a leader that was neither in sync nor eligible: commits may be gone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UncleanOffsetsElection {
    /// When.
    pub at: Instant,
    /// The partition.
    pub partition: TopicPartition,
    /// Who leads now.
    pub leader: NodeId,
    /// Why it may: an unclean election, or nobody is left but the last known leader.
    pub why: ElectionReason,
}

impl UncleanOffsetsElection {
    /// The one that an event tells of.
    pub(super) fn of(at: Instant, event: &Event) -> Option<UncleanOffsetsElection> {
        let Event::LeaderElected { partition, leader, reason: why, .. } = event else { return None };
        let election = matches!(why, ElectionReason::Unclean | ElectionReason::LastKnownLeader);
        let leader = leader.filter(|_| election)?;
        Some(UncleanOffsetsElection { at, partition: partition.clone(), leader, why: *why })
    }
}

fn lag_behind(position: Offset, end: Offset) -> u64 {
    u64::try_from(end.since(position)).unwrap_or(0)
}

impl GroupView {
    /// The groups of a plan, by id; nothing is known of them yet.
    pub(super) fn all(plan: &Plan) -> IndexedMap<String, GroupView> {
        let of = |client: Client<'_>| {
            let (group, (config, _), names) = (client.group()?, client.consumer()?, client.inputs());
            let topics = plan.topics.iter().filter(|topic| names.contains(&&topic.name));
            let partitions = topics.flat_map(|topic| {
                (0..topic.partitions).map(|index| TopicPartition::new(topic.name.as_str(), index))
            });
            let protocol = config.membership.as_ref().map(|member| member.group_protocol);
            let view = GroupView {
                stored_epoch: (protocol == Some(GroupProtocol::Consumer)).then_some(0),
                home: Some(partition_of_group(group, plan.cluster.config.group.offsets_topic_num_partitions)),
                table: client.name().to_owned(),
                partitions: partitions.collect(),
                topics: names.iter().copied().cloned().collect(),
                from_start: config.auto_offset_reset == OffsetReset::Earliest,
                ..GroupView::default()
            };
            Some((group.to_owned(), view))
        };
        plan.clients().filter_map(of).collect()
    }

    /// Records below the high watermarks that the group has not committed. What a group that begins at the end has not
    /// committed anything of does not count.
    #[must_use]
    pub fn lag(&self, partitions: &IndexedMap<TopicPartition, PartitionView>) -> u64 {
        self.lag_of(&self.partitions, partitions)
    }

    /// The same as a running sum, which reads no partition.
    pub(crate) fn lag_now(&self) -> u64 {
        self.lag
    }

    fn lag_of(&self, names: &[TopicPartition], all: &IndexedMap<TopicPartition, PartitionView>) -> u64 {
        let of = |name| Some(lag_behind(self.position(name)?, all.get(name)?.readable_end()));
        names.iter().filter_map(of).sum()
    }

    /// From where its lag counts in a partition, if it has one there.
    fn position(&self, name: &TopicPartition) -> Option<Offset> {
        self.topics.get(&name.topic)?;
        self.committed.get(name).copied().or(self.from_start.then_some(Offset::ZERO))
    }

    /// A topic has a new partition.
    pub(super) fn add_partition(&mut self, name: &TopicPartition) {
        if self.topics.contains(&name.topic) {
            self.partitions.push(name.clone());
        }
    }

    /// The readable end of a partition has moved.
    pub(super) fn end_moved(&mut self, name: &TopicPartition, from: Offset, to: Offset) {
        if let Some(position) = self.position(name) {
            self.lag = self.lag - lag_behind(position, from) + lag_behind(position, to);
        }
    }

    /// Takes an event of the group, and updates its lag.
    pub(super) fn take(
        &mut self,
        at: Instant,
        node: Option<NodeId>,
        event: &Event,
        all: &IndexedMap<TopicPartition, PartitionView>,
    ) {
        let moved = match event {
            Event::OffsetCommitted { partition, .. } => std::slice::from_ref(partition),
            Event::OffsetsExpired { partitions, .. } => partitions,
            _ => &[],
        };
        self.lag -= self.lag_of(moved, all);
        self.take_event(at, node, event);
        self.lag += self.lag_of(moved, all);
    }

    /// Whether it has members, and they have no assignment that stands.
    pub(crate) fn is_rebalancing(&self) -> bool {
        !self.members.is_empty() && !self.is_stable()
    }

    /// Whether an assignment stands and no rebalance is under way.
    #[must_use]
    pub fn is_stable(&self) -> bool {
        self.rebalances.last().is_none_or(|rebalance| rebalance.ended.is_some())
    }

    /// When a member of this id first left, at `since` or later.
    #[must_use]
    pub fn left(&self, member: &str, since: Instant) -> Option<&Departure> {
        let from = self.departures.partition_point(|departure| departure.at < since);
        self.departures.get(from..)?.iter().find(|departure| departure.member == member)
    }

    /// Whether a member of this id had left before `at` and not come back: it hears an answer that was on its way.
    #[must_use]
    pub fn had_left(&self, member: &str, at: Instant) -> bool {
        let before = self.departures.partition_point(|departure| departure.at < at);
        let mut departures = self.departures.iter().take(before).rev();
        let Some(left) = departures.find(|departure| departure.member == member) else { return false };
        // It may have left several times at that instant: it is back if it came back as often.
        let times =
            |list: &[Departure]| list.iter().filter(|it| it.member == member && it.at == left.at).count();
        let since_then = |arrival: &Arrival| {
            left.at < arrival.at
                || left.at == arrival.at && times(&self.back_at_once) >= times(&self.departures)
        };
        let back = |arrival: &Arrival| arrival.member == member && arrival.at <= at && since_then(arrival);
        !self.arrivals.iter().any(back)
    }

    /// The most members that it had between the two.
    pub(crate) fn most_members(&self, from: Instant, until: Instant) -> usize {
        let first = self.sizes.partition_point(|(at, _)| *at <= from).saturating_sub(1);
        let between = self.sizes.iter().skip(first).take_while(|(at, _)| *at <= until);
        between.map(|(_, size)| *size).max().unwrap_or(0)
    }

    /// When a member of this id left, if a coordinator has forgotten that after `since`.
    pub(crate) fn left_and_forgotten(&self, member: &str, since: Instant) -> Option<Instant> {
        self.forgotten.iter().find(|(id, out)| id == member && since < out.end).map(|(_, out)| out.start)
    }

    /// A broker has read the partition of `__consumer_offsets` that the group belongs to. If anything is stored of the
    /// group, it has said so just before, with [`Event::GroupLoaded`].
    pub(super) fn moved(&mut self, at: Instant, coordinator: Option<NodeId>) {
        if self.coordinator != coordinator || self.loaded != Some(at) {
            let mut stored = self.assignments.last().into_iter().flat_map(|assigned| &assigned.members);
            let has_left = |id: &String| !self.members.contains_key(id) || self.perhaps_left.contains_key(id);
            if stored.all(has_left) { &mut self.loaded_empty } else { &mut self.vanished }.push(at);
            self.restore(at, coordinator, &[], 0);
        }
    }

    /// The group is what is stored of it. Who had joined or left beyond that has not.
    fn restore(
        &mut self,
        at: Instant,
        coordinator: Option<NodeId>,
        members: &[(String, Option<String>)],
        epoch: i32,
    ) {
        // With KIP-848 a coordinator tells of a change when it is committed. One that lost its place before that has told nothing.
        let went_on = self.stored_epoch.as_mut().is_some_and(|told| std::mem::replace(told, epoch) < epoch);
        (self.coordinator, self.loaded) = (coordinator, Some(at));
        let before = std::mem::replace(&mut self.members, members.iter().cloned().collect());
        let mut have_left = Vec::new();
        for member in before.keys().filter(|member| !self.members.contains_key(*member)) {
            match self.perhaps_left.remove(member).or(went_on.then_some(LeaveReason::Removed)) {
                Some(why) => have_left.push(Departure { at, member: member.clone(), why }),
                None => drop(remove_last(&mut self.arrivals, |arrival| arrival.member == *member)),
            }
        }
        // Nor who came and went again since the group was stored.
        let stored = self.assignments.last().map(|assigned| assigned.at);
        let (members, arrivals) = (&self.members, &mut self.arrivals);
        arrivals.retain(|arrival| {
            went_on
                || stored.is_some_and(|stored| arrival.at <= stored)
                || members.contains_key(&arrival.member)
        });
        for (member, instance) in self.members.iter().filter(|(member, _)| !before.contains_key(*member)) {
            if went_on {
                // The log has forgotten nothing: the member has joined anew, and its earlier departure stands.
                self.arrivals.push(Arrival { at, member: member.clone(), instance: instance.clone() });
                continue;
            }
            let undone = remove_last(&mut self.departures, |departure| departure.member == *member);
            let acted_on = undone.as_ref().filter(|left| stored.is_some_and(|stored| left.at <= stored));
            self.forgotten.extend(acted_on.map(|left| (member.clone(), left.at..at)));
            self.perhaps_left.extend(undone.map(|departure| (departure.member, departure.why)));
        }
        self.departures.extend(have_left);
        self.note_size(at);
    }

    fn note_size(&mut self, at: Instant) {
        self.sizes.push((at, self.members.len()));
        match self.empty.last_mut().filter(|(_, until)| until.is_none()) {
            Some((_, until)) if !self.members.is_empty() => *until = Some(at),
            None if self.members.is_empty() && !self.departures.is_empty() => self.empty.push((at, None)),
            _ => {}
        }
    }

    /// Takes what a coordinator says of this group.
    fn take_event(&mut self, at: Instant, node: Option<NodeId>, event: &Event) {
        let is_deposed = self.coordinator.is_some() && node != self.coordinator;
        if is_deposed && lives_in_memory(event) {
            if let Event::GroupMemberLeft { member, why, .. } = event {
                self.perhaps_left.insert(member.clone(), *why);
            }
            return;
        }
        match event {
            Event::GroupLoaded { members, stable, epoch, .. } => {
                self.restore(at, node, members, *epoch);
                // A classic group is deleted with its offsets. With KIP-848 they expire one by one.
                if members.is_empty() && self.stored_epoch.is_some() {
                    self.loaded_empty.push(at);
                }
                if let Some(rebalance) = self.rebalances.last_mut().filter(|_| *stable) {
                    rebalance.ended.get_or_insert(at);
                }
            }
            Event::GroupConverted { epoch, classic, .. } if !is_deposed => {
                self.stored_epoch = (!classic).then(|| self.stored_epoch.unwrap_or(*epoch));
            }
            Event::GroupRebalanceBegan { epoch, why, .. } => {
                self.stored_epoch = self.stored_epoch.and(Some(*epoch));
                self.rebalances.push(Rebalance {
                    began: at,
                    epoch: *epoch,
                    why: why.to_string(),
                    ended: None,
                });
            }
            Event::GroupMemberJoined { member, instance, .. } => {
                let mut just_now = self.departures.iter().rev().take_while(|left| left.at == at);
                self.back_at_once.extend(just_now.find(|left| left.member == *member).cloned());
                self.members.insert(member.clone(), instance.clone());
                self.arrivals.push(Arrival { at, member: member.clone(), instance: instance.clone() });
                self.note_size(at);
            }
            Event::GroupMemberLeft { member, why, .. } => {
                self.members.remove(member);
                self.departures.push(Departure { at, member: member.clone(), why: *why });
                self.note_size(at);
            }
            Event::GroupAssigned { epoch, assignments, .. } => {
                let members = if is_deposed {
                    assignments.iter().map(|(member, _)| member.clone()).collect()
                } else {
                    self.members.keys().cloned().collect()
                };
                self.assignments.push(Assigned {
                    at,
                    epoch: *epoch,
                    assignments: assignments.clone(),
                    members,
                });
            }
            Event::GroupStable { .. } => {
                if let Some(rebalance) = self.rebalances.last_mut() {
                    rebalance.ended.get_or_insert(at);
                }
            }
            Event::OffsetCommitted { partition, offset, member, epoch, current_epoch, fenced, .. } => {
                self.committed.insert(partition.clone(), *offset);
                let member =
                    self.committers.get_or_insert_with(member.as_str(), || member.as_str().into()).clone();
                let commit = AcceptedCommit {
                    at,
                    // The name in each event is a copy of its own.
                    partition: self
                        .committed
                        .get_key_value(partition)
                        .map_or(partition, |(known, _)| known)
                        .clone(),
                    offset: *offset,
                    member,
                    epoch: *epoch,
                    current_epoch: *current_epoch,
                    fenced: *fenced,
                };
                crate::evidence::list::keep(&mut self.commits, commit);
            }
            Event::OffsetsExpired { partitions, .. } => {
                self.committed.retain(|partition, _| !partitions.contains(partition));
                let (partitions, members) = (partitions.clone(), self.members.len());
                self.expirations.push(Expiration { at, partitions, members });
            }
            _ => {}
        }
    }
}

fn remove_last<T>(list: &mut Vec<T>, is_it: impl Fn(&T) -> bool) -> Option<T> {
    list.iter().rposition(is_it).map(|last| list.remove(last))
}

/// True for what a coordinator of the classic protocol says without having stored it. A broker that is coordinator no
/// more may say so; what it writes counts only if it leads again before it has cut its log.
fn lives_in_memory(event: &Event) -> bool {
    matches!(
        event,
        Event::GroupRebalanceBegan { .. }
            | Event::GroupMemberJoined { .. }
            | Event::GroupMemberLeft { .. }
            | Event::GroupStable { .. }
    )
}

/// The group an event is about.
pub(super) fn group_of(event: &Event) -> Option<&str> {
    match event {
        Event::GroupRebalanceBegan { group, .. }
        | Event::GroupMemberJoined { group, .. }
        | Event::GroupMemberLeft { group, .. }
        | Event::GroupAssigned { group, .. }
        | Event::GroupMemberOwns { group, .. }
        | Event::GroupStable { group, .. }
        | Event::GroupLoaded { group, .. }
        | Event::GroupConverted { group, .. }
        | Event::OffsetCommitted { group, .. }
        | Event::OffsetsExpired { group, .. } => Some(group),
        _ => None,
    }
}
