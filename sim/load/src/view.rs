//! What Metadata has shown of the brokers and of the run's partitions.

use std::collections::BTreeMap;

use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{NodeId, TopicId};
use tribunal_engine::message::{MetadataBroker, MetadataPartition, MetadataResponse};
use tribunal_engine::time::Instant;
use tribunal_results::artifact::Product;
use tribunal_sim::judge::measure::Span;

use crate::workload::{Place, Workload};

pub(crate) struct Partition {
    /// `NONE` while it has none.
    pub(crate) leader: NodeId,
    /// Negative if the cluster does not say.
    pub(crate) epoch: i32,
    pub(crate) replicas: Vec<NodeId>,
    /// Each ISR with the time from which it was seen. Never empty.
    pub(crate) isrs: Vec<(Instant, Vec<NodeId>)>,
    leaderless_since: Option<Instant>,
    /// The last leader that it had, and its epoch.
    led: (NodeId, i32),
}

impl Partition {
    pub(crate) fn isr(&self) -> &[NodeId] {
        self.isrs.last().map_or(&[], |(_, isr)| isr)
    }

    fn is_complete(&self) -> bool {
        self.leader != NodeId::NONE && self.isr().len() >= self.replicas.len()
    }

    /// Since when it has had fewer in-sync replicas, or no leader.
    pub(crate) fn below_since(&self, least: usize) -> Option<Instant> {
        let below = self.isrs.iter().rev().take_while(|(_, isr)| isr.len() < least);
        below.last().map(|(since, _)| *since).or(self.leaderless_since)
    }
}

/// A partition was seen with a leader in a new epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Election {
    pub(crate) at: Instant,
    pub(crate) place: Place,
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) epoch: i32,
}

#[derive(Default)]
pub(crate) struct View {
    pub(crate) product: Product,
    /// Every broker that was ever listed, and those that are.
    pub(crate) brokers: BTreeMap<NodeId, MetadataBroker>,
    pub(crate) alive: Vec<NodeId>,
    pub(crate) partitions: BTreeMap<Place, Partition>,
    pub(crate) elections: Vec<Election>,
    /// When a node left the list of brokers or an ISR, or a partition was left without it as its leader.
    pub(crate) setbacks: Vec<(Instant, NodeId)>,
    /// The times in which some partition had no leader or an incomplete ISR.
    pub(crate) degraded: Vec<Span>,
    is_degraded: bool,
    ids: BTreeMap<usize, TopicId>,
    /// The first of the run's topics that somebody has deleted, and when that was noticed.
    pub(crate) deleted: Option<(usize, Instant)>,
    /// The active controller, all voters, and their hosts; only if a fault needs them.
    pub(crate) controller: Option<NodeId>,
    pub(crate) voters: Vec<NodeId>,
    pub(crate) controller_hosts: BTreeMap<NodeId, String>,
    /// The same for the coordinators of groups, by consumer table.
    pub(crate) coordinators: BTreeMap<String, NodeId>,
}

impl View {
    pub(crate) fn is_complete(&self) -> bool {
        !self.is_degraded
    }

    pub(crate) fn take(&mut self, workload: &Workload, response: &MetadataResponse, now: Instant) {
        self.product = response.cluster_id.as_deref().map_or(self.product, Product::of);
        // A broker that has not caught up lists none.
        if !response.brokers.is_empty() {
            let before =
                std::mem::replace(&mut self.alive, response.brokers.iter().map(|broker| broker.id).collect());
            self.alive.sort_unstable();
            self.setbacks
                .extend(before.into_iter().filter(|id| !self.alive.contains(id)).map(|id| (now, id)));
            self.brokers.extend(response.brokers.iter().map(|broker| (broker.id, broker.clone())));
        }
        for topic in response.topics.iter().filter(|topic| !topic.error.is_error()) {
            let Some(index) = workload.topics.iter().position(|name| Some(name) == topic.name.as_ref())
            else {
                continue;
            };
            if *self.ids.entry(index).or_insert(topic.id) != topic.id {
                // It was created again.
                self.deleted.get_or_insert((index, now));
                continue;
            }
            topic.partitions.iter().for_each(|partition| self.take_partition(index, partition, now));
        }
        let was_degraded = self.is_degraded;
        self.is_degraded = !self.partitions.values().all(Partition::is_complete);
        match self.degraded.last_mut() {
            Some(last) if was_degraded => last.end = now,
            _ => self.degraded.extend(self.is_degraded.then_some(Span { start: now, end: now })),
        }
    }

    fn take_partition(&mut self, topic: usize, seen: &MetadataPartition, now: Instant) {
        let (place, epoch, mut isr) = ((topic, seen.partition.0), seen.leader_epoch.0, seen.isr.clone());
        // With this error, Redpanda names a replica as a guess.
        let leader = if seen.error == ErrorCode::LeaderNotAvailable { NodeId::NONE } else { seen.leader };
        if self.product == Product::Redpanda {
            // It lists every replica as in sync, but only the brokers that are alive.
            isr.retain(|id| self.alive.contains(id));
        }
        isr.sort_unstable();
        let known = self.partitions.entry(place).or_insert_with(|| Partition {
            leader,
            epoch,
            replicas: Vec::new(),
            isrs: vec![(now, isr.clone())],
            leaderless_since: None,
            led: (leader, epoch),
        });
        if epoch < known.epoch {
            return;
        }
        // A preferred election and a reassignment are no sign of trouble.
        let is_out =
            |id: &NodeId| seen.replicas.contains(id) && (!isr.contains(id) || leader == NodeId::NONE);
        if is_out(&known.leader) {
            self.setbacks.push((now, known.leader));
        }
        if known.isr() != isr {
            self.setbacks
                .extend(known.isr().iter().filter(|id| !isr.contains(id) && is_out(id)).map(|id| (now, *id)));
            known.isrs.push((now, isr));
        }
        if leader != NodeId::NONE && known.led != (leader, epoch) {
            let (from, before) = std::mem::replace(&mut known.led, (leader, epoch));
            let is_new = match self.product {
                // A reassignment gives a leader the next epoch. If it was away, that has used one up.
                Product::Kafka => from != leader || epoch > before + 1,
                // The epoch is the term of Raft, which has one leader. Until that is known, Metadata names some replica.
                Product::Redpanda => epoch > before,
            };
            let guessed = self.elections.iter_mut().rfind(|one| one.place == place && one.epoch == epoch);
            guessed.into_iter().filter(|_| !is_new).for_each(|election| election.to = leader);
            self.elections.extend((is_new && from != NodeId::NONE).then_some(Election {
                at: now,
                place,
                from,
                to: leader,
                epoch,
            }));
        }
        (known.leader, known.epoch) = (leader, epoch);
        known.leaderless_since = (leader == NodeId::NONE).then(|| known.leaderless_since.unwrap_or(now));
        known.replicas.clone_from(&seen.replicas);
    }

    pub(crate) fn take_controller(&mut self, active: NodeId, now: Instant) {
        self.setbacks
            .extend(self.controller.replace(active).filter(|before| *before != active).map(|id| (now, id)));
    }

    /// The first election in a partition that was seen at a time or later.
    pub(crate) fn election_since(&self, place: Place, since: Instant) -> Option<&Election> {
        self.elections.iter().find(|election| election.place == place && election.at >= since)
    }
}
