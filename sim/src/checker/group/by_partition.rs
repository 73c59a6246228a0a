//! What a group did in one partition, found without a walk through all that it did. Checkers ask for each of thousands of partitions,
//! and rules for each violation.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::iter::Copied;
use std::slice;

use tribunal_engine::id::TopicPartition;

use super::Group;
use crate::evidence::history::{Commit, Delivery, MemberLife, Ownership, PositionReset};
use crate::evidence::view::AcceptedCommit;

type Entries<'a, T> = Copied<slice::Iter<'a, T>>;

/// Made when it is first needed.
#[derive(Clone, Debug)]
struct Index<'a, T>(OnceCell<BTreeMap<&'a TopicPartition, Vec<T>>>);

impl<T> Default for Index<'_, T> {
    fn default() -> Self {
        Index(OnceCell::new())
    }
}

impl<'a, T: Copy> Index<'a, T> {
    /// Those of `all` that belong to a partition, in their order.
    fn of(
        &self,
        wanted: &TopicPartition,
        all: impl Iterator<Item = (&'a TopicPartition, T)>,
    ) -> Entries<'_, T> {
        let sorted = self.0.get_or_init(|| {
            let mut sorted: BTreeMap<_, Vec<T>> = BTreeMap::new();
            all.for_each(|(partition, one)| sorted.entry(partition).or_default().push(one));
            sorted
        });
        sorted.get(wanted).map_or(&[][..], Vec::as_slice).iter().copied()
    }
}

/// Something that a member did, with that member.
type OfMember<'a, T> = (&'a MemberLife, &'a T);

#[derive(Clone, Debug, Default)]
pub(super) struct Indexes<'a> {
    ownerships: Index<'a, OfMember<'a, Ownership>>,
    deliveries: Index<'a, OfMember<'a, Delivery>>,
    resets: Index<'a, OfMember<'a, PositionReset>>,
    sent: Index<'a, OfMember<'a, Commit>>,
    accepted: Index<'a, &'a AcceptedCommit>,
}

impl<'a> Group<'a> {
    /// When its members owned a partition, life by life.
    pub(crate) fn ownerships_of(&self, partition: &TopicPartition) -> Entries<'_, OfMember<'a, Ownership>> {
        self.by_partition.ownerships.of(partition, self.all(|life| &life.ownerships, |one| one.partition))
    }

    /// What its members were given of a partition, life by life.
    pub(crate) fn deliveries_of(&self, partition: &TopicPartition) -> Entries<'_, OfMember<'a, Delivery>> {
        self.by_partition.deliveries.of(partition, self.all(|life| &life.deliveries, |one| one.partition))
    }

    /// Where the positions of its members in a partition were set anew, life by life.
    pub(crate) fn resets_of(&self, partition: &TopicPartition) -> Entries<'_, OfMember<'a, PositionReset>> {
        self.by_partition.resets.of(partition, self.all(|life| &life.resets, |one| one.partition))
    }

    /// What its members sent to commit in a partition, life by life.
    pub(crate) fn commits_sent(&self, partition: &TopicPartition) -> Entries<'_, OfMember<'a, Commit>> {
        self.by_partition.sent.of(partition, self.all(|life| &life.commits, |one| one.partition))
    }

    /// The commits in a partition that its coordinators took, by time.
    pub(crate) fn commits_accepted(&self, partition: &TopicPartition) -> Entries<'_, &'a AcceptedCommit> {
        let all = self.view.into_iter().flat_map(|view| &view.commits);
        self.by_partition.accepted.of(partition, all.map(|one| (&one.partition, one)))
    }

    fn all<T: 'a>(
        &self,
        list: fn(&MemberLife) -> &[T],
        partition: fn(&T) -> u32,
    ) -> impl Iterator<Item = (&'a TopicPartition, OfMember<'a, T>)> {
        self.lives.iter().flat_map(move |&life| {
            list(life).iter().filter_map(move |one| Some((life.partition(partition(one))?, (life, one))))
        })
    }
}
