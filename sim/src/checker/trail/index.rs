//! Finds what checkers and rules ask about a partition, a process or a key without a walk through the whole run. They ask once for
//! each lost record, and a long run loses hundreds of thousands.

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use crate::evidence::history::Send;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, partition_of};

/// The happenings of a run, by partition.
#[derive(Clone, Debug, Default)]
pub(super) struct ByPartition<'a> {
    own: BTreeMap<&'a TopicPartition, Vec<&'a ClusterEvent>>,
    markers: BTreeMap<&'a TopicPartition, Vec<&'a ClusterEvent>>,
}

impl<'a> ByPartition<'a> {
    fn of(cluster_events: &'a [ClusterEvent]) -> ByPartition<'a> {
        let mut all = ByPartition::default();
        for cluster_event in cluster_events {
            match &cluster_event.what {
                ClusterEventKind::Event(Event::TransactionEnded { partition, .. }) => {
                    all.markers.entry(partition).or_default().push(cluster_event);
                }
                ClusterEventKind::Event(Event::Deduplicated { .. }) => {}
                ClusterEventKind::Event(event) if let Some(partition) = partition_of(event) => {
                    all.own.entry(partition).or_default().push(cluster_event);
                }
                _ => {}
            }
        }
        all
    }
}

/// All sends of a run, probes too.
#[derive(Clone, Debug, Default)]
pub(in crate::checker) struct Sends<'a> {
    acknowledged: BTreeMap<&'a TopicPartition, Vec<&'a Send>>,
    pub(in crate::checker) unacknowledged: Vec<&'a Send>,
}

impl<'a> Sends<'a> {
    pub(in crate::checker) fn acknowledged_by(&self, partition: &TopicPartition) -> &[&'a Send] {
        self.acknowledged.get(partition).map_or(&[], Vec::as_slice)
    }
}

/// A send, and the offset that it was acknowledged with.
pub(in crate::checker) type Placed<'a> = (Offset, &'a Send);

impl<'a> FinishedRun<'a> {
    /// All sends, by the partition that acknowledged them.
    pub(in crate::checker) fn sends(&self) -> &Sends<'a> {
        self.known.trails.sends.get_or_init(|| {
            let mut all = Sends::default();
            for send in self.history.sends.iter().flatten() {
                match send.acknowledged() {
                    Some((partition, _)) => all.acknowledged.entry(partition).or_default().push(send),
                    None => all.unacknowledged.push(send),
                }
            }
            all
        })
    }

    /// All sends with a key, client by client.
    pub(super) fn sends_with(&self, key: Option<u64>) -> &[&'a Send] {
        let all = self.known.trails.keyed.get_or_init(|| {
            let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
            let keyed = self.history.sends.iter().flatten().filter_map(|send| Some((send.key?, send)));
            keyed.for_each(|(key, send)| all.entry(key).or_default().push(send));
            all
        });
        key.and_then(|key| all.get(&key)).map_or(&[], Vec::as_slice)
    }

    /// The sends of the load that were acknowledged with one of these offsets, each client's in their order.
    pub(in crate::checker) fn acknowledged_within(
        &self,
        partition: &TopicPartition,
        offsets: Range<Offset>,
    ) -> Vec<Placed<'a>> {
        let all = self.known.trails.acknowledged.get_or_init(|| {
            let mut all: BTreeMap<_, Vec<Placed<'a>>> = BTreeMap::new();
            for (_, send) in self.history.load_sends() {
                if let Some((partition, Some(offset))) = send.acknowledged() {
                    all.entry(partition).or_default().push((offset, send));
                }
            }
            all.values_mut().for_each(|sends| sends.sort_by_key(|(offset, _)| *offset));
            all
        });
        let own = all.get(partition).map_or(&[][..], Vec::as_slice);
        let from = own[own.partition_point(|(offset, _)| *offset < offsets.start)..].iter();
        let mut within: Vec<_> = from.take_while(|(offset, _)| *offset < offsets.end).copied().collect();
        within.sort_by_key(|(_, send)| send.record);
        within
    }

    /// What happened to a partition, in order. Without markers and recognized retries: there may be one for each record.
    pub(in crate::checker) fn happenings_of(&self, partition: &TopicPartition) -> &[&'a ClusterEvent] {
        self.by_partition().own.get(partition).map_or(&[], Vec::as_slice)
    }

    /// The markers of transactions that a partition got from a time on, in order.
    pub(in crate::checker) fn markers_since(
        &self,
        partition: &TopicPartition,
        since: Instant,
    ) -> &[&'a ClusterEvent] {
        let all = self.by_partition().markers.get(partition).map_or(&[][..], Vec::as_slice);
        &all[all.partition_point(|it| it.at < since)..]
    }

    fn by_partition(&self) -> &ByPartition<'a> {
        self.known.trails.cluster_events.get_or_init(|| ByPartition::of(&self.view.cluster_events))
    }

    /// Whether a partition of the scenario has had an election since a time.
    pub(super) fn had_election_since(&self, name: &TopicPartition, at: Instant) -> bool {
        let mut later = self.happenings_of(name).iter().rev().take_while(|it| at < it.at);
        later.any(|it| matches!(it.what, ClusterEventKind::Event(Event::LeaderElected { .. })))
    }
}
