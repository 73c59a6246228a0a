//! A decision about a group in the making: its records, what it will be like when they are replayed, and what is told
//! when they are committed.

use std::collections::{BTreeMap, BTreeSet};

use super::assignor::{self, Counts, Subscriber, Subscribers};
use super::draft::Draft;
use super::reconcile::{self, Target};
use super::{Assignment, ConsumerGroup, ConsumerMember, CurrentAssignment, SubscribedTopic, Topics};
use crate::config::{GroupConfig, ServerAssignor};
use crate::event::{Event, LeaveReason, RebalanceReason};
use crate::group::record::{ConsumerRecord, Record};
use crate::id::{TopicId, TopicName};

/// A change of a group.
#[derive(Clone)]
pub(super) struct Change<'a> {
    name: &'a str,
    /// The group with the records so far.
    pub(super) group: Draft<'a>,
    pub(super) records: Vec<Record>,
    pub(super) notes: Vec<Event>,
}

impl<'a> Change<'a> {
    pub(super) fn new(name: &'a str, stored: &'a ConsumerGroup) -> Change<'a> {
        Change { name, group: Draft::of(stored), records: Vec::new(), notes: Vec::new() }
    }

    pub(super) fn record(&mut self, record: ConsumerRecord) {
        self.group.replay(&record);
        self.records.push(record.of(self.name));
    }

    pub(super) fn note_joined(&mut self, member: &str, instance: Option<String>, epoch: i32) {
        let (group, member) = (self.name.to_owned(), member.to_owned());
        self.notes.push(Event::GroupMemberJoined { group, member, instance, epoch });
    }

    pub(super) fn note_left(&mut self, member: &str, why: LeaveReason) {
        let (group, member) = (self.name.to_owned(), member.to_owned());
        self.notes.push(Event::GroupMemberLeft { group, member, why });
    }

    /// Stores what a member says of itself. Returns why the group must rebalance, if it must.
    pub(super) fn update_member(
        &mut self,
        id: &str,
        member: ConsumerMember,
        is_new: bool,
    ) -> Option<RebalanceReason> {
        let known = self.group.members.get(id);
        let resubscribes =
            known.map_or(!member.subscribed.is_empty(), |old| old.subscribed != member.subscribed);
        let is_news = known != Some(&member);
        if is_new {
            self.note_joined(id, member.instance_id.clone(), self.group.target_epoch);
        }
        if is_news {
            self.record(ConsumerRecord::Member(id.to_owned(), Some(member)));
        }
        let why = if is_new { RebalanceReason::MemberJoined } else { RebalanceReason::MemberChanged };
        resubscribes.then_some(why)
    }

    /// Forgets a member.
    pub(super) fn remove_member(&mut self, member: &str) {
        if self.group.current.contains_key(member) {
            self.record(ConsumerRecord::Current(member.to_owned(), None));
        }
        if self.group.targets.contains_key(member) {
            self.record(ConsumerRecord::Target(member.to_owned(), None));
        }
        self.record(ConsumerRecord::Member(member.to_owned(), None));
    }

    /// Bumps the group epoch after members were removed. The next heartbeat of another member computes the target.
    pub(super) fn bump_after_removal(&mut self) {
        let wanted = |(name, _): &(&TopicName, &SubscribedTopic)| self.group.subscribers.contains_key(*name);
        let topics: BTreeMap<TopicName, SubscribedTopic> =
            self.group.topics.iter().filter(wanted).map(|(name, topic)| (name.clone(), *topic)).collect();
        self.bump(topics, RebalanceReason::MemberLeft);
    }

    /// The next group epoch, with these topics.
    fn bump(&mut self, topics: BTreeMap<TopicName, SubscribedTopic>, why: RebalanceReason) {
        if topics != *self.group.topics {
            self.record(ConsumerRecord::Topics(Some(topics)));
        }
        let epoch = self.group.epoch + 1;
        self.record(ConsumerRecord::Epoch(Some(epoch)));
        self.notes.push(Event::GroupRebalanceBegan { group: self.name.to_owned(), epoch, why });
    }

    /// Bumps the group epoch if members want something else, or topics are not what they were.
    pub(super) fn attend_topics(&mut self, topics: &dyn Topics, changed: Option<RebalanceReason>) {
        let subscribed = self.group.subscribers.keys();
        let known: BTreeMap<TopicName, SubscribedTopic> =
            subscribed.filter_map(|name| Some((name.clone(), topics.topic(name)?))).collect();
        let why = changed.or_else(|| (known != *self.group.topics).then_some(RebalanceReason::TopicsChanged));
        if let Some(why) = why.or_else(|| (self.group.epoch == 0).then_some(RebalanceReason::MemberJoined)) {
            self.bump(known, why);
        }
    }

    /// Makes the target assignment of the group epoch, if there is none.
    pub(super) fn assign(&mut self, config: &GroupConfig, topics: &dyn Topics) {
        let epoch = self.group.epoch;
        if epoch <= self.group.target_epoch {
            return;
        }
        let group = &self.group;
        let ids = |subscribed: &BTreeSet<TopicName>| -> BTreeSet<TopicId> {
            subscribed.iter().filter_map(|name| group.topics.get(name)).map(|topic| topic.id).collect()
        };
        let mut members = Subscribers::new();
        for (id, member) in group.members.iter() {
            let instance = member.instance_id.as_deref();
            let subscriber =
                Subscriber { instance, topics: ids(&member.subscribed), has: group.targets.get(id) };
            members.insert(id, subscriber);
        }
        let counts: Counts = group.topics.values().map(|topic| (topic.id, topic.partitions)).collect();
        let assignor = preferred(group.members.iter(), config);
        let assigned = assignor::assign(assignor, &members, &counts);
        let (mut told, mut targets) = (Vec::with_capacity(assigned.len()), Vec::new());
        for (member, target) in assigned {
            told.push((member.to_owned(), target.told(|id| topics.name(id))));
            let before = group.targets.get(member);
            if before.map_or(!target.is_empty(), |before| *before != target) {
                targets.push(ConsumerRecord::Target(member.to_owned(), Some(target)));
            }
        }
        targets.into_iter().for_each(|target| self.record(target));
        self.record(ConsumerRecord::TargetEpoch(Some(epoch)));
        self.notes.push(Event::GroupAssigned {
            group: self.name.to_owned(),
            epoch,
            protocol: assignor.name().to_owned(),
            assignments: told,
        });
    }

    /// Takes a member one step towards its target. Returns what it is then.
    pub(super) fn reconcile(
        &mut self,
        member: &str,
        current: &CurrentAssignment,
        says: Option<&Assignment>,
        topics: &dyn Topics,
    ) -> CurrentAssignment {
        let group = &self.group;
        let subscribed = group.members.get(member).map(|member| &member.subscribed);
        let wanted: BTreeSet<TopicId> = subscribed
            .into_iter()
            .flatten()
            .filter_map(|name| group.topics.get(name))
            .map(|topic| topic.id)
            .collect();
        let nothing = Assignment::default();
        let target = Target {
            epoch: group.target_epoch,
            assignment: group.targets.get(member).unwrap_or(&nothing),
            wants: &|(topic, _)| wanted.contains(&topic),
            is_owned: &|place| group.is_owned(place),
            says,
        };
        let next = reconcile::step(current, &target);
        self.own(member, &next, topics);
        next
    }

    /// Records what a member owns, if that is new.
    pub(super) fn own(&mut self, member: &str, current: &CurrentAssignment, topics: &dyn Topics) {
        if self.group.current.get(member) == Some(current) {
            return;
        }
        self.record(ConsumerRecord::Current(member.to_owned(), Some(current.clone())));
        self.notes.push(Event::GroupMemberOwns {
            group: self.name.to_owned(),
            member: member.to_owned(),
            epoch: current.epoch,
            partitions: current.assigned.told(|id| topics.name(id)),
            revoking: current.revoking.told(|id| topics.name(id)),
        });
    }

    /// Tells if the group has become stable by all this.
    pub(super) fn note_stable(&mut self) {
        let Draft { stored, epoch, .. } = self.group;
        let was_stable = || stored.group_epoch() == epoch && stored.is_settled();
        if !self.records.is_empty() && self.group.is_settled() && !was_stable() {
            self.notes.push(Event::GroupStable { group: self.name.to_owned(), epoch });
        }
    }
}

/// The assignor most members would like; the first of the settings if they do not care.
pub(super) fn preferred<'a>(
    members: impl Iterator<Item = (&'a String, &'a ConsumerMember)>,
    config: &GroupConfig,
) -> ServerAssignor {
    let mut votes: BTreeMap<ServerAssignor, usize> = BTreeMap::new();
    let named = members.filter_map(|(_, member)| member.server_assignor.as_deref());
    for assignor in named.filter_map(|name| config.consumer_assignors.named(name)) {
        *votes.entry(assignor).or_default() += 1;
    }
    let most = votes.into_iter().rev().max_by_key(|(_, votes)| *votes);
    most.map_or(config.consumer_assignors.first, |(assignor, _)| assignor)
}
