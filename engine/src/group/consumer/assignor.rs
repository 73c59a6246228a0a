//! Server-side assignors: pure functions from members and topics to who shall own what.
//!
//! Both give every partition that somebody subscribes to to exactly one subscriber. `range` gives each topic's
//! partitions in runs to its subscribers in their order. `uniform` balances: no partition could be moved to a subscriber
//! that has two less; and it is sticky: what can stay does.

use std::collections::{BTreeMap, BTreeSet};

use super::{Assignment, Place};
use crate::config::ServerAssignor;
use crate::id::{PartitionIndex, TopicId};

/// A member as an assignor sees it.
#[derive(Clone, Debug, Default)]
pub(in crate::group) struct Subscriber<'a> {
    /// Its `group.instance.id`.
    pub(in crate::group) instance: Option<&'a str>,
    /// The topics it subscribes to that exist.
    pub(in crate::group) topics: BTreeSet<TopicId>,
    /// What it should own so far.
    pub(in crate::group) has: Option<&'a Assignment>,
}

/// The members by id.
pub(in crate::group) type Subscribers<'a> = BTreeMap<&'a str, Subscriber<'a>>;
/// How many partitions each topic has.
pub(in crate::group) type Counts = BTreeMap<TopicId, i32>;
/// Who shall own what; every member is in it.
pub(in crate::group) type Assigned<'a> = BTreeMap<&'a str, Assignment>;

/// Assigns.
pub(in crate::group) fn assign<'a>(
    assignor: ServerAssignor,
    members: &Subscribers<'a>,
    topics: &Counts,
) -> Assigned<'a> {
    match assignor {
        ServerAssignor::Range => range(members, topics),
        ServerAssignor::Uniform => uniform(members, topics),
    }
}

fn range<'a>(members: &Subscribers<'a>, topics: &Counts) -> Assigned<'a> {
    let mut assigned: Assigned<'a> = members.keys().map(|id| (*id, Assignment::default())).collect();
    for (topic, count) in topics {
        let mut takers: Vec<(bool, &str, &'a str)> = members
            .iter()
            .filter(|(_, member)| member.topics.contains(topic))
            .map(|(id, member)| (member.instance.is_none(), member.instance.unwrap_or(id), *id))
            .collect();
        // Static members first, by their instance: they keep their place when they come back.
        takers.sort_unstable();
        let Ok(people) = i32::try_from(takers.len()) else { continue };
        if people == 0 {
            continue;
        }
        let (each, more) = (count / people, count % people);
        let mut partitions = 0..*count;
        for (rank, (.., id)) in (0..people).zip(takers) {
            let take = usize::try_from(each + i32::from(rank < more)).unwrap_or(0);
            let mine = assigned.get_mut(id).expect("every member is in it");
            for partition in partitions.by_ref().take(take) {
                mine.insert((*topic, PartitionIndex(partition)));
            }
        }
    }
    assigned
}

fn uniform<'a>(members: &Subscribers<'a>, topics: &Counts) -> Assigned<'a> {
    let mut owners: BTreeMap<Place, usize> = BTreeMap::new();
    let is_there = |(topic, partition): Place| {
        topics.get(&topic).is_some_and(|count| (0..*count).contains(&partition.0))
    };
    for (rank, member) in members.values().enumerate() {
        for place in member.has.iter().flat_map(|has| has.iter()) {
            if is_there(place) && member.topics.contains(&place.0) {
                owners.entry(place).or_insert(rank);
            }
        }
    }
    let mut plan = Plan::new(members, owners);
    plan.trim(members, topics);
    for (topic, count) in topics {
        for partition in 0..*count {
            plan.give((*topic, PartitionIndex(partition)));
        }
    }
    plan.balance();
    let mut assigned = vec![Assignment::default(); members.len()];
    for (place, owner) in plan.owners {
        assigned[owner].insert(place);
    }
    members.keys().copied().zip(assigned).collect()
}

/// Who has what so far. Members go by their rank, since the loads of all are compared for each partition.
struct Plan {
    /// Each topic's subscribers.
    takers: BTreeMap<TopicId, Vec<usize>>,
    owners: BTreeMap<Place, usize>,
    loads: Vec<usize>,
}

impl Plan {
    fn new(members: &Subscribers<'_>, owners: BTreeMap<Place, usize>) -> Plan {
        let mut loads = vec![0; members.len()];
        for owner in owners.values() {
            loads[*owner] += 1;
        }
        let mut takers: BTreeMap<TopicId, Vec<usize>> = BTreeMap::new();
        for (rank, member) in members.values().enumerate() {
            for topic in &member.topics {
                takers.entry(*topic).or_default().push(rank);
            }
        }
        Plan { takers, owners, loads }
    }

    /// If everybody wants the same, whoever has more than its share gives the rest up: at most one member more than
    /// others have, and those that have most keep it.
    fn trim(&mut self, members: &Subscribers<'_>, topics: &Counts) {
        let mut wanted = members.values().map(|member| &member.topics);
        let Some(first) = wanted.next() else { return };
        if !wanted.all(|topics| topics == first) {
            return;
        }
        let of_topic = |topic| topics.get(topic).and_then(|count| usize::try_from(*count).ok()).unwrap_or(0);
        let total: usize = first.iter().map(of_topic).sum();
        let (share, mut more) = (total / members.len(), total % members.len());
        for load in self.loads.iter_mut().filter(|load| **load > share) {
            *load = share + usize::from(more > 0);
            more = more.saturating_sub(1);
        }
        let mut seen = vec![0; members.len()];
        self.owners.retain(|_, owner| {
            seen[*owner] += 1;
            seen[*owner] <= self.loads[*owner]
        });
    }

    /// The subscriber of a topic that has least; of equals the first.
    fn least(&self, topic: TopicId) -> Option<usize> {
        let takers = self.takers.get(&topic)?;
        takers.iter().copied().min_by_key(|rank| self.loads[*rank])
    }

    fn give(&mut self, place: Place) {
        if self.owners.contains_key(&place) {
            return;
        }
        if let Some(taker) = self.least(place.0) {
            self.put(place, taker);
        }
    }

    fn put(&mut self, place: Place, taker: usize) {
        if let Some(old) = self.owners.insert(place, taker) {
            self.loads[old] -= 1;
        }
        self.loads[taker] += 1;
    }

    /// Moves partitions to subscribers that have two less, until there is none. Every move makes the loads more equal,
    /// so it ends.
    fn balance(&mut self) {
        loop {
            let lowest = |topic: &TopicId| Some((*topic, self.loads[self.least(*topic)?]));
            let lowest: BTreeMap<TopicId, usize> = self.takers.keys().filter_map(lowest).collect();
            let unfair =
                self.owners.iter().filter(|((topic, _), owner)| self.loads[**owner] > lowest[topic] + 1);
            let moves: Vec<Place> = unfair.map(|(place, _)| *place).collect();
            if moves.is_empty() {
                return;
            }
            for place in moves {
                // Earlier moves may have made this one needless.
                let Some(least) = self.least(place.0) else { continue };
                if self.loads[self.owners[&place]] > self.loads[least] + 1 {
                    self.put(place, least);
                }
            }
        }
    }
}

#[cfg(test)]
#[path = "../tests/assignors.rs"]
mod tests;
