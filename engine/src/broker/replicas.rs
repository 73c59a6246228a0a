//! The replicas of a broker, and the readers that rest.
//!
//! Most partitions of most fetches stand still: their follower has everything, and was told so. Such a partition *rests* in the
//! follower's fetch session: a fetch does not look at it, and counts for it all the same (`fetched`). So a fetch costs what
//! has changed, not what there is. In the same way a partition rests for a consumer that has read all that is committed. A session
//! with a single partition does not let it rest.
//!
//! Whoever takes a replica to change it ends its rests first: then the follower was last seen when its session was used last, and
//! the session looks at the partition again. There are two exceptions: a change that no reader can see
//! ([`Replicas::for_checkpoint`]), and a follower's fetch, which mostly changes nothing ([`Replicas::get_for_fetch`]).

use std::collections::VecDeque;
use std::ops::Deref;

use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::indexed::IndexedMap;
use crate::message::IsrMember;
use crate::offset::Offset;
use crate::replica::Replica;
use crate::sorted::SortedMap;
use crate::time::Instant;

/// Where a partition stands in a fetch or its session; the first is served first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct Place {
    pub(super) rank: u64,
    /// Where its session keeps it, whatever its rank is.
    pub(super) slot: usize,
}

/// Where a partition rests: in which session, and at which place there.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Rest {
    pub(super) session: i32,
    pub(super) place: Place,
    pub(super) is_consumer: bool,
    /// The high watermark, which the reader knows.
    pub(super) high_watermark: Offset,
}

/// In so many sessions a partition may rest. A consumer that goes away leaves its rests behind, until the replica is next changed.
const RESTS_MAX: usize = 64;

/// The replicas by partition; to read, a map like any other.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    all: IndexedMap<TopicPartition, Replica>,
    /// A list stays as long as its replica, also when it is empty.
    resting: IndexedMap<TopicPartition, Vec<Rest>>,
    /// Which follower's session it is in which something rests, and when it was used last.
    fetched: SortedMap<i32, (IsrMember, Instant)>,
    /// What rested, and must be looked at again.
    woken: VecDeque<(TopicPartition, Rest)>,
}

impl Deref for Replicas {
    type Target = IndexedMap<TopicPartition, Replica>;

    fn deref(&self) -> &IndexedMap<TopicPartition, Replica> {
        &self.all
    }
}

impl Replicas {
    pub(super) fn insert(&mut self, partition: TopicPartition, replica: Replica) {
        self.wake(&partition);
        self.all.insert(partition, replica);
    }

    pub(super) fn remove(&mut self, partition: &TopicPartition) -> Option<Replica> {
        self.wake(partition);
        self.resting.remove(partition);
        self.all.remove(partition)
    }

    /// The partitions of a topic that have a replica here.
    pub(super) fn of_topic(&self, topic: &TopicName) -> impl Iterator<Item = &TopicPartition> {
        let at = |index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) };
        self.all.keys_in(at(0)..=at(i32::MAX))
    }

    /// A replica, to change it.
    pub(super) fn get_mut(&mut self, partition: &TopicPartition) -> Option<&mut Replica> {
        self.wake(partition);
        self.all.get_mut(partition)
    }

    /// All replicas, to change them.
    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&TopicPartition, &mut Replica)> {
        self.wake_all();
        self.all.iter_mut()
    }

    /// All replicas, to note their recovery points. No reader sees those, so what rests goes on resting.
    pub(super) fn for_checkpoint(&mut self) -> impl Iterator<Item = (&TopicPartition, &mut Replica)> {
        self.all.iter_mut()
    }

    /// A replica, to tell it of a fetch in this session. Others go on resting, so the caller wakes them if that changes anything.
    pub(super) fn get_for_fetch(&mut self, partition: &TopicPartition, session: i32) -> Option<&mut Replica> {
        let replica = self.all.get_mut(partition)?;
        if let Some(rests) = self.resting.get_mut(partition) {
            let before = rests.len();
            rests.retain(|rest| rest.is_consumer || rest.session != session);
            if rests.len() < before {
                note_fetched(replica, self.fetched.get(&session));
            }
        }
        Some(replica)
    }

    /// From now on the partition rests there. False if it rests in too many sessions already.
    pub(super) fn rest(&mut self, partition: &TopicPartition, rest: Rest) -> bool {
        let rests = self.resting.get_or_default(partition);
        rests.retain(|other| other.session != rest.session);
        let has_room = rests.len() < RESTS_MAX;
        if has_room {
            rests.push(rest);
        }
        has_room
    }

    /// A session was used: that counts for all that rests in it.
    pub(super) fn fetched(&mut self, session: i32, follower: IsrMember, at: Instant) {
        self.fetched.insert(session, (follower, at));
    }

    /// True if a session with something that rests is that of another follower.
    pub(super) fn is_of_another(&self, session: i32, follower: IsrMember) -> bool {
        self.fetched.get(&session).is_some_and(|(owner, _)| *owner != follower)
    }

    /// The next of what has changed, or may have.
    pub(super) fn take_woken(&mut self) -> Option<(TopicPartition, Rest)> {
        self.woken.pop_front()
    }

    /// The partition rests nowhere any more.
    pub(super) fn wake(&mut self, partition: &TopicPartition) {
        // With few partitions nothing ever rests.
        if self.resting.is_empty() {
            return;
        }
        let Some(rests) = self.resting.get_mut(partition).filter(|rests| !rests.is_empty()) else { return };
        let mut replica = self.all.get_mut(partition);
        for rest in rests.drain(..) {
            if let Some(replica) = replica.as_deref_mut().filter(|_| !rest.is_consumer) {
                note_fetched(replica, self.fetched.get(&rest.session));
            }
            self.woken.push_back((partition.clone(), rest));
        }
    }

    /// Nothing rests any more.
    pub(super) fn wake_all(&mut self) {
        let resting = self.resting.iter().filter(|(_, rests)| !rests.is_empty());
        let resting: Vec<TopicPartition> = resting.map(|(partition, _)| partition.clone()).collect();
        resting.iter().for_each(|partition| self.wake(partition));
        self.fetched.clear();
    }

    /// Panics on a bug of ours.
    pub(super) fn invariants(&self) {
        for (partition, rests) in &self.resting {
            let replica = self.all.get(partition);
            for rest in rests {
                let follower = self.fetched.get(&rest.session).map(|(follower, _)| follower.broker);
                let may_rest = |replica: &Replica| {
                    replica.high_watermark() == rest.high_watermark
                        && (rest.is_consumer || follower.is_some_and(|follower| replica.may_rest(follower)))
                };
                assert!(
                    replica.is_some_and(may_rest),
                    "{partition} rests, and its reader has missed a change"
                );
            }
        }
    }
}

/// Tells a replica of the fetches that were not counted one by one.
fn note_fetched(replica: &mut Replica, last: Option<&(IsrMember, Instant)>) {
    if let Some((follower, at)) = last {
        replica.follower_rested(follower.broker, *at);
    }
}
