//! A group as it will be when some more records are replayed. Only what they change is kept: every member that joins or leaves
//! needs a draft, and a copy would cost as much as the group is large.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::stored::count_subscribers;
use super::{Assignment, ConsumerGroup, ConsumerMember, CurrentAssignment, Place, SubscribedTopic};
use crate::group::record::ConsumerRecord;
use crate::id::TopicName;

/// What is stored of each member, under the changes.
#[derive(Clone)]
pub(super) struct ByMember<'a, T> {
    stored: &'a BTreeMap<String, T>,
    /// `None` takes the stored value away.
    changed: BTreeMap<String, Option<T>>,
}

impl<'a, T: Clone> ByMember<'a, T> {
    fn of(stored: &'a BTreeMap<String, T>) -> Self {
        ByMember { stored, changed: BTreeMap::new() }
    }

    fn put(&mut self, member: &str, value: Option<&T>) {
        self.changed.insert(member.to_owned(), value.cloned());
    }

    pub(super) fn get(&self, member: &str) -> Option<&T> {
        self.changed.get(member).map_or_else(|| self.stored.get(member), Option::as_ref)
    }

    pub(super) fn contains_key(&self, member: &str) -> bool {
        self.get(member).is_some()
    }

    /// Those that have changed come last.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &T)> {
        let kept = self.stored.iter().filter(|(member, _)| !self.changed.contains_key(*member));
        kept.chain(self.changed.iter().filter_map(|(member, value)| Some((member, value.as_ref()?))))
    }
}

/// The fields are those of [`ConsumerGroup`].
#[derive(Clone)]
pub(super) struct Draft<'a> {
    /// The group without the records.
    pub(super) stored: &'a ConsumerGroup,
    pub(super) epoch: i32,
    pub(super) topics: Cow<'a, BTreeMap<TopicName, SubscribedTopic>>,
    pub(super) members: ByMember<'a, ConsumerMember>,
    pub(super) target_epoch: i32,
    pub(super) targets: ByMember<'a, Assignment>,
    pub(super) current: ByMember<'a, CurrentAssignment>,
    pub(super) subscribers: Cow<'a, BTreeMap<TopicName, usize>>,
    /// Whether a partition has an owner, where the records say so.
    owned: BTreeMap<Place, bool>,
}

impl<'a> Draft<'a> {
    pub(super) fn of(stored: &'a ConsumerGroup) -> Self {
        Draft {
            stored,
            epoch: stored.group_epoch(),
            topics: Cow::Borrowed(&stored.topics),
            members: ByMember::of(&stored.members),
            target_epoch: stored.target_epoch,
            targets: ByMember::of(&stored.targets),
            current: ByMember::of(&stored.current),
            subscribers: Cow::Borrowed(stored.subscribers()),
            owned: BTreeMap::new(),
        }
    }

    /// Takes one record in.
    pub(super) fn replay(&mut self, record: &ConsumerRecord) {
        match record {
            ConsumerRecord::Epoch(epoch) => self.epoch = epoch.unwrap_or(0),
            ConsumerRecord::Topics(topics) => self.topics = Cow::Owned(topics.clone().unwrap_or_default()),
            ConsumerRecord::Member(id, member) => {
                count_subscribers(self.subscribers.to_mut(), self.members.get(id), member.as_ref());
                self.members.put(id, member.as_ref());
            }
            ConsumerRecord::TargetEpoch(epoch) => self.target_epoch = epoch.unwrap_or(0),
            ConsumerRecord::Target(id, target) => self.targets.put(id, target.as_ref()),
            ConsumerRecord::Current(id, current) => {
                for (one, is_owned) in [(self.current.get(id), false), (current.as_ref(), true)] {
                    let places = one.into_iter().flat_map(CurrentAssignment::places);
                    self.owned.extend(places.map(|place| (place, is_owned)));
                }
                self.current.put(id, current.as_ref());
            }
        }
    }

    /// Whether somebody owns a partition.
    pub(super) fn is_owned(&self, place: Place) -> bool {
        self.owned.get(&place).copied().unwrap_or_else(|| self.stored.is_owned(place))
    }

    /// Whether no rebalance is under way.
    pub(super) fn is_settled(&self) -> bool {
        self.members.iter().all(|(member, _)| {
            self.epoch <= self.target_epoch
                && self.current.get(member).is_some_and(|current| current.is_stable_at(self.target_epoch))
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, proptest};

    use super::*;
    use crate::id::{PartitionIndex, TopicId};
    use crate::rng::Rng;
    use crate::variant::Guard;

    fn places() -> impl Iterator<Item = Place> {
        (0..4).map(|index| (TopicId::default(), PartitionIndex(index)))
    }

    fn drawn(rng: &mut Rng) -> ConsumerRecord {
        let (id, epoch, is_there) = (rng.below(3).to_string(), i32::from(rng.chance(0.8)), rng.chance(0.7));
        let assigned: Assignment = places().filter(|_| rng.chance(0.3)).collect();
        let subscribed = ["a", "b"].into_iter().filter(|_| rng.chance(0.5)).map(TopicName::new).collect();
        let member = ConsumerMember { subscribed, ..ConsumerMember::default() };
        let current = CurrentAssignment { epoch, assigned: assigned.clone(), ..CurrentAssignment::default() };
        match rng.below(5) {
            0 => ConsumerRecord::Epoch(is_there.then_some(epoch)),
            1 => ConsumerRecord::TargetEpoch(is_there.then_some(epoch)),
            2 => ConsumerRecord::Member(id, is_there.then_some(member)),
            3 => ConsumerRecord::Target(id, is_there.then_some(assigned)),
            _ => ConsumerRecord::Current(id, is_there.then_some(current)),
        }
    }

    proptest! {
        #[test]
        fn a_draft_answers_as_the_group_will(seed in any::<u64>()) {
            let (mut rng, mut stored) = (Rng::from_seed(seed), ConsumerGroup::default());
            (0..20).for_each(|_| stored.replay(&drawn(&mut rng), Guard::On));
            let (mut draft, mut group) = (Draft::of(&stored), stored.clone());
            for record in (0..10).map(|_| drawn(&mut rng)) {
                draft.replay(&record);
                group.replay(&record, Guard::On);
                assert_eq!(BTreeMap::from_iter(draft.members.iter()), group.members.iter().collect());
                assert_eq!(BTreeMap::from_iter(draft.targets.iter()), group.targets.iter().collect());
                assert_eq!((&*draft.subscribers, draft.is_settled()), (group.subscribers(), group.is_settled()));
                assert!(places().all(|place| draft.is_owned(place) == group.is_owned(place)));
            }
        }
    }
}
