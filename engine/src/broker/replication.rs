//! Fetching from leaders: one fetch in flight per leader, for all partitions followed from it.
//!
//! The next fetch goes out when every followed partition has written what the last one brought: a partition left
//! out would wait for a whole long poll. For the same reason fetches go out at the end of a step: one step may bring the
//! metadata of many partitions, and the first fetch has to name them all, as in Kafka, where the fetcher of a leader
//! is given all its partitions in one call. A fetch carries what moved since the last one (`fetch_session`, KIP-227), so that
//! its cost does not grow with the partitions that stand still.

use std::hint::cold_path;

use super::{Broker, Call, Marks};
use crate::error::ErrorCode;
use crate::fetch_session::FetchSession;
use crate::id::{NodeId, TopicId, TopicPartition};
use crate::indexed::IndexedMap;
use crate::machine::{CallError, CallToken, Effect, Effects, Lane, Wakeup};
use crate::message::{FetchRequest, FetchedPartition, Response};
use crate::replica::{FetchPosition, Follower, Replica};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now, earliest};

/// The conversations with leaders.
#[derive(Debug, Default)]
pub(super) struct Replication {
    /// Whom this broker follows, and in which partitions. Changes with roles only, so that a broker with many
    /// partitions does not look at all of them when one moves.
    followed: SortedMap<NodeId, SortedSet<TopicPartition>>,
    leaders: IndexedMap<TopicPartition, NodeId>,
    fetchers: SortedMap<NodeId, Fetcher>,
    /// Leaders of whom this step may have something new to ask. Empty between steps.
    due: SortedSet<NodeId>,
}

/// The conversation with one leader.
#[derive(Debug)]
struct Fetcher {
    session: FetchSession,
    asked: Option<CallToken>,
    /// Partitions whose next fetch may differ from what the leader was told.
    moved: SortedSet<TopicPartition>,
    /// Those of them that still write what the last fetch brought.
    writing: SortedSet<TopicPartition>,
    /// Nothing is asked of this leader before.
    pause_until: Instant,
    /// When the first of its partitions may be asked for again, if all of them are paused.
    resume_at: Option<Instant>,
}

impl Default for Fetcher {
    fn default() -> Self {
        Fetcher {
            session: FetchSession::default(),
            asked: None,
            moved: SortedSet::new(),
            writing: SortedSet::new(),
            pause_until: Instant::START,
            resume_at: None,
        }
    }
}

impl Replication {
    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        let mut first = None;
        for fetcher in self.fetchers.values() {
            if fetcher.asked.is_none() {
                let paused = Some(fetcher.pause_until).filter(|at| *at > Instant::START);
                first = earliest(first, paused.or(fetcher.resume_at));
            }
        }
        first.map(|at| (at, Wakeup::Retry))
    }

    /// The partition follows `leader` from now on, or nobody. Returns whom it followed before, if that changed.
    fn follow(&mut self, partition: &TopicPartition, leader: Option<NodeId>) -> Option<NodeId> {
        let before = self.leaders.get(partition).copied();
        if before == leader {
            return None;
        }
        match leader {
            Some(leader) => {
                self.leaders.insert(partition.clone(), leader);
                self.followed.get_or_default(&leader).insert(partition.clone());
                self.fetchers.get_or_default(&leader).moved.insert(partition.clone());
            }
            None => {
                self.leaders.remove(partition);
            }
        }
        let before = before?;
        if let Some(fetcher) = self.fetchers.get_mut(&before) {
            fetcher.writing.remove(partition);
            fetcher.moved.insert(partition.clone());
        }
        if let Some(others) = self.followed.get_mut(&before) {
            others.remove(partition);
            if others.is_empty() {
                self.followed.remove(&before);
            }
        }
        Some(before)
    }
}

impl Broker {
    /// Takes note of whom a partition follows, after its role may have changed.
    pub(super) fn note_leader(&mut self, partition: &TopicPartition, effects: &mut Effects) {
        let replica = self.replicas.get(partition);
        let leader = replica.and_then(Replica::follower).and_then(Follower::leader);
        let Some(before) = self.replication.follow(partition, leader) else { return };
        if self.replication.followed.contains_key(&before) {
            self.replication.due.insert(before);
        } else if self.replication.fetchers.remove(&before).is_some() {
            // A leader we follow nowhere any more: its connection may hang on a dead process, let it go.
            effects.push(Effect::Disconnect { from: before, lane: Lane::Replication });
        }
    }

    /// Fetches on from the leader of a partition that has changed, if nothing keeps the next fetch.
    pub(super) fn fetch_on(&mut self, partition: &TopicPartition) {
        let Some(leader) = self.replication.leaders.get(partition).copied() else { return };
        let Some(fetcher) = self.replication.fetchers.get_mut(&leader) else { return };
        fetcher.moved.insert(partition.clone());
        if self.replicas.get(partition).and_then(Replica::fetch_position).is_none() {
            fetcher.writing.insert(partition.clone());
            return;
        }
        fetcher.writing.remove(partition);
        self.replication.due.insert(leader);
    }

    /// Fetches on from every leader, if nothing keeps the next fetch.
    pub(super) fn fetch_on_from_all(&mut self) {
        self.replication.due.extend(self.replication.followed.keys().copied());
    }

    /// Starts the fetches that can start now. The last thing of a step.
    pub(super) fn replicate(&mut self, now: Now, effects: &mut Effects) {
        self.end_pauses(now);
        while let Some(leader) = self.replication.due.pop_first() {
            self.replicate_from(now, leader, effects);
        }
    }

    #[inline(never)]
    fn replicate_from(&mut self, now: Now, leader: NodeId, effects: &mut Effects) {
        let (Some(endpoint), Some(replica_epoch)) = (self.endpoint(leader), self.lifecycle.broker_epoch())
        else {
            return;
        };
        let Some(fetcher) = self.replication.fetchers.get(&leader) else { return };
        if fetcher.asked.is_some() || !fetcher.writing.is_empty() || fetcher.pause_until > now.mono {
            return;
        }
        self.ask_for_moved(now, leader);
        let Some(fetcher) = self.replication.fetchers.get_mut(&leader) else { return };
        if fetcher.session.is_empty() {
            return self.wait_for_pauses(now, leader);
        }
        let config = &self.settings.config;
        let request = fetcher.session.complete(FetchRequest {
            replica_epoch,
            max_wait: config.replica_fetch_wait_max,
            min_bytes: config.replica_fetch_min_bytes,
            max_bytes: config.replica_fetch_response_max_bytes,
            ..FetchRequest::new(self.settings.node, Vec::new())
        });
        (fetcher.pause_until, fetcher.resume_at) = (Instant::START, None);
        let timeout = config.replica_socket_timeout;
        let call = Call::ReplicaFetch(leader);
        let asked = self.call((leader, endpoint), Lane::Replication, call, request.into(), timeout, effects);
        if let Some(fetcher) = self.replication.fetchers.get_mut(&leader) {
            fetcher.asked = Some(asked);
        }
    }

    /// Brings the session with a leader up to date: what is to be read where, and what no more. A partition that is
    /// paused is left out until its pause is over, one of a new leader epoch until this broker has taken over those that it
    /// leads itself, and one that is throttled until the rate is right.
    fn ask_for_moved(&mut self, now: Now, leader: NodeId) {
        let (me, max_bytes) = (self.settings.node, self.settings.config.replica_fetch_max_bytes);
        let Replication { followed, leaders, fetchers, .. } = &mut self.replication;
        let (Some(followed), Some(fetcher)) = (followed.get(&leader), fetchers.get_mut(&leader)) else {
            return;
        };
        if !fetcher.session.is_open() {
            fetcher.session.begin_anew();
            fetcher.moved.clone_from(followed);
        }
        let session = &mut fetcher.session;
        fetcher.moved.retain(|partition| {
            let replica = self.replicas.get(partition).filter(|_| leaders.get(partition) == Some(&leader));
            let Some(replica) = replica else {
                session.forget(partition);
                return false;
            };
            let paused = replica.follower().is_some_and(|follower| follower.pause_until() > now.mono);
            let told = session.told(partition).map(|(_, told)| told.current_leader_epoch);
            let waits = !self.taking_over.is_done() && told != Some(replica.leader_epoch());
            let is_behind = replica.follower().is_some_and(|follower| !follower.is_caught_up());
            let held_back = is_behind && self.throttles.follower.holds_back(&self.image, partition, me);
            let position = replica.fetch_position().filter(|_| !paused && !waits && !held_back);
            match position.map(|position| replica.fetch_request(position, max_bytes)) {
                Some(fetch) => session.ask(partition, replica.topic_id(), fetch),
                None => session.forget(partition),
            }
            position.is_none()
        });
    }

    /// Nothing can be asked of this leader now: it is looked at again when the first pause of a partition ends, or
    /// before that if a partition has written or another one follows it.
    #[cold]
    fn wait_for_pauses(&mut self, now: Now, leader: NodeId) {
        let followed = self.replication.followed.get(&leader).into_iter().flat_map(SortedSet::iter);
        let followers = followed.filter_map(|partition| self.replicas.get(partition)?.follower());
        let paused = followers.map(Follower::pause_until).filter(|at| *at > now.mono);
        // Whoever is throttled is looked at again after the same time as after an error.
        let backoff = self.settings.config.replica_fetch_backoff;
        let throttled = self.throttles.follower.is_exceeded().then(|| now.mono.after(backoff));
        let resume_at = paused.chain(throttled).min();
        if let Some(fetcher) = self.replication.fetchers.get_mut(&leader) {
            fetcher.resume_at = resume_at;
        }
    }

    /// The answer to a fetch.
    pub(super) fn on_fetched(
        &mut self,
        now: Now,
        (leader, token): (NodeId, CallToken),
        outcome: Result<Response, CallError>,
        effects: &mut Effects,
    ) {
        let fetcher = self.replication.fetchers.get_mut(&leader);
        let Some(fetcher) = fetcher.filter(|fetcher| fetcher.asked == Some(token)) else { return };
        fetcher.asked = None;
        self.replication.due.insert(leader);
        let pause_until = now.mono.after(self.settings.config.replica_fetch_backoff);
        match outcome {
            Ok(Response::Fetch(response)) => match fetcher.session.answered(&response) {
                Ok(()) => {
                    for topic in response.topics {
                        for fetched in topic.partitions {
                            self.on_partition_fetched(now, leader, topic.id, &fetched, effects);
                        }
                    }
                }
                // The leader has no such session any more; it is asked anew, for everything, at once.
                Err(ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch) => {}
                Err(_) => fetcher.pause_until = pause_until,
            },
            Ok(_) | Err(_) => {
                fetcher.session.begin_anew();
                fetcher.pause_until = pause_until;
            }
        }
    }

    fn on_partition_fetched(
        &mut self,
        now: Now,
        leader: NodeId,
        topic: TopicId,
        fetched: &FetchedPartition,
        effects: &mut Effects,
    ) {
        let Some(image) = self.image.topic_by_id(topic) else { return };
        let partition = super::partition_of(image, fetched.partition);
        let fetcher = self.replication.fetchers.get(&leader);
        let told = fetcher.and_then(|fetcher| fetcher.session.told(&partition));
        let Some((_, asked)) = told.filter(|(told, _)| *told == topic) else { return };
        let position = FetchPosition { epoch: asked.current_leader_epoch, offset: asked.fetch_offset };
        let Some(replica) = self.replicas.get_mut(&partition) else { return };
        let before = Marks::of(replica);
        let backoff = self.settings.config.replica_fetch_backoff;
        let bytes = fetched.records.len();
        let mut io = std::mem::take(&mut self.spare_io);
        replica.on_fetched(now, position, fetched, backoff, &mut io, effects);
        self.submit(&partition, io, effects);
        self.note_copied(now.mono, |throttles| &mut throttles.follower, &partition, bytes);
        self.after_change(now, &partition, before, effects);
    }

    /// Fetches on from leaders whose pause is over.
    fn end_pauses(&mut self, now: Now) {
        let due = self.replication.next_wakeup().is_some_and(|(at, _)| at <= now.mono);
        if due {
            cold_path();
            for fetcher in self.replication.fetchers.values_mut() {
                if fetcher.pause_until <= now.mono {
                    fetcher.pause_until = Instant::START;
                }
                fetcher.resume_at = fetcher.resume_at.filter(|at| *at > now.mono);
            }
            self.fetch_on_from_all();
        }
    }

    /// Panics on a bug of ours: what a leader was told is where we are, but for what is known to have moved.
    pub(super) fn replication_invariants(&self) {
        assert!(self.replication.due.is_empty(), "every fetch that could start has started");
        let max_bytes = self.settings.config.replica_fetch_max_bytes;
        for (leader, fetcher) in self.replication.fetchers.iter() {
            assert!(fetcher.writing.is_subset(&fetcher.moved), "who writes has moved");
            let followed = self.replication.followed.get(leader).into_iter().flat_map(SortedSet::iter);
            let still = followed.filter(|partition| !fetcher.moved.contains(partition));
            for partition in still.filter(|_| fetcher.session.is_open()) {
                let Some(replica) = self.replicas.get(partition) else { continue };
                let fetch = replica.fetch_position().map(|at| replica.fetch_request(at, max_bytes));
                let told = fetcher.session.told(partition).map(|(_, told)| told);
                assert_eq!(told, fetch.as_ref(), "the leader knows where {partition} is");
            }
        }
    }
}
