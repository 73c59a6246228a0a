//! Finds what checkers and rules ask about a partition, a process or a key without a walk through the whole run. They ask once for
//! each lost record, and a long run loses hundreds of thousands.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use crate::evidence::history::Send;
use crate::evidence::view::{Append, Happening, What, partition_of};

/// The happenings of a run, by partition.
#[derive(Clone, Debug, Default)]
pub(super) struct ByPartition<'a> {
    own: BTreeMap<&'a TopicPartition, Vec<&'a Happening>>,
    /// The ends of processes, which every partition has among its own.
    stops: Vec<&'a Happening>,
    markers: BTreeMap<&'a TopicPartition, Vec<&'a Happening>>,
    /// All that is about no partition.
    general: Vec<&'a Happening>,
}

impl<'a> ByPartition<'a> {
    fn of(happenings: &'a [Happening]) -> ByPartition<'a> {
        let ByPartition { mut own, mut stops, mut markers, mut general } = ByPartition::default();
        for happening in happenings {
            match &happening.what {
                What::Event(Event::TransactionEnded { partition, .. }) => {
                    markers.entry(partition).or_default().push(happening);
                }
                What::Event(Event::Deduplicated { .. }) => {}
                What::Event(event) if let Some(partition) = partition_of(event) => {
                    own.entry(partition).or_insert_with(|| stops.clone()).push(happening);
                }
                What::Crashed | What::Stopped | What::PowerLost => {
                    own.values_mut().chain([&mut stops]).for_each(|list| list.push(happening));
                    general.push(happening);
                }
                _ => general.push(happening),
            }
        }
        ByPartition { own, stops, markers, general }
    }
}

/// Under each epoch what concerns it, and under `None` all. An offset may have been used in hundreds of epochs.
pub(super) type ByEpoch<T> = BTreeMap<Option<LeaderEpoch>, T>;

/// Groups items, each with its epochs, and keeps their order.
pub(super) fn by_epoch<T: Copy>(
    items: impl Iterator<Item = (T, impl IntoIterator<Item = LeaderEpoch>)>,
) -> ByEpoch<Vec<T>> {
    let mut groups = ByEpoch::<Vec<T>>::new();
    for (item, epochs) in items {
        for epoch in epochs.into_iter().map(Some).chain([None]) {
            groups.entry(epoch).or_default().push(item);
        }
    }
    groups
}

fn index_of(appends: &[Append]) -> ByEpoch<ByOffset> {
    let numbers = by_epoch(appends.iter().map(|append| [append.batch.epoch]).enumerate());
    numbers.iter().map(|(epoch, numbers)| (*epoch, ByOffset::of(appends, numbers))).collect()
}

/// Numbers of a partition's appends, by their first offsets. Each has the highest offset that it or one before it reaches.
#[derive(Clone, Debug)]
pub(super) struct ByOffset(Vec<(usize, Offset)>);

impl ByOffset {
    fn of(appends: &[Append], numbers: &[usize]) -> ByOffset {
        let mut sorted: Vec<_> =
            numbers.iter().map(|number| (*number, appends[*number].batch.last)).collect();
        sorted.sort_by_key(|(number, _)| appends[*number].batch.base);
        let mut highest = Offset::NONE;
        for (_, reached) in &mut sorted {
            highest = highest.max(*reached);
            *reached = highest;
        }
        ByOffset(sorted)
    }

    fn at<'a>(&self, appends: &'a [Append], offset: Offset) -> Vec<&'a Append> {
        let reaching = self.0[self.0.partition_point(|(_, reached)| *reached < offset)..].iter();
        let begun =
            reaching.map(|(number, _)| *number).take_while(|number| appends[*number].batch.base <= offset);
        let mut numbers: Vec<usize> = begun.filter(|number| offset <= appends[*number].batch.last).collect();
        numbers.sort_unstable();
        numbers.into_iter().map(|number| &appends[number]).collect()
    }
}

/// All sends of a run, probes too.
#[derive(Clone, Debug, Default)]
pub(in crate::checker) struct Sends<'a> {
    acknowledged: BTreeMap<&'a TopicPartition, Vec<&'a Send>>,
    pub(super) unacknowledged: Vec<&'a Send>,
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
        self.known.sends.get_or_init(|| {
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
        let all = self.known.keyed.get_or_init(|| {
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
        let all = self.known.acknowledged.get_or_init(|| {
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

    /// What happened to a partition, and every end of a process, in order. Without markers and recognised retries: there may be
    /// one for each record.
    pub(super) fn happenings_of(&self, partition: &TopicPartition) -> &[&'a Happening] {
        let all = self.by_partition();
        all.own.get(partition).unwrap_or(&all.stops)
    }

    /// Those of them that one broker had by a time, the last first.
    pub(super) fn past_of_replica(
        &self,
        partition: &TopicPartition,
        broker: NodeId,
        until: Instant,
    ) -> impl Iterator<Item = &'a Happening> {
        let all = self.happenings_of(partition);
        let past = all[..all.partition_point(|it| it.at <= until)].iter().rev().copied();
        past.filter(move |it| it.node == Some(broker))
    }

    /// The markers of transactions that a partition got from a time on, in order.
    pub(super) fn markers_since(&self, partition: &TopicPartition, since: Instant) -> &[&'a Happening] {
        let all = self.by_partition().markers.get(partition).map_or(&[][..], Vec::as_slice);
        &all[all.partition_point(|it| it.at < since)..]
    }

    /// Like [`Self::happenings_of`], but it may also be one of the brokers' own logs. Of those less is known.
    pub(super) fn happenings_of_log(&self, log: &TopicPartition) -> &[&'a Happening] {
        if !log.topic.is_internal() {
            return self.happenings_of(log);
        }
        let all = self.known.moves.get_or_init(|| ByPartition::of(&self.view.internal_moves));
        all.own.get(log).map_or(&[], Vec::as_slice)
    }

    /// The happenings that are not about a partition, in order: those of processes, controllers and coordinators.
    pub(super) fn general_happenings(&self) -> &[&'a Happening] {
        &self.by_partition().general
    }

    /// The ends of processes, in order.
    pub(super) fn stops(&self) -> &[&'a Happening] {
        &self.by_partition().stops
    }

    fn by_partition(&self) -> &ByPartition<'a> {
        self.known.happenings.get_or_init(|| ByPartition::of(&self.view.happenings))
    }

    /// Whom the controller had made the leader of a partition of the scenario by a time.
    pub(super) fn leader_at(&self, name: &TopicPartition, at: Instant) -> Option<NodeId> {
        self.happenings_of(name).iter().rev().filter(|it| it.at <= at).find_map(|it| match &it.what {
            What::Event(Event::LeaderElected { leader, .. }) => Some(*leader),
            _ => None,
        })?
    }

    /// The replicas that the controller had in the ISR of a log at a time.
    pub(super) fn in_sync_at(&self, log: &TopicPartition, at: Instant) -> &'a [NodeId] {
        let mut past = self.happenings_of_log(log).iter().rev().filter(|one| one.at <= at);
        let isr = past.find_map(|one| match &one.what {
            What::Event(Event::LeaderElected { isr, .. } | Event::IsrChanged { isr, .. }) => Some(isr),
            _ => None,
        });
        isr.map_or(&[], Vec::as_slice)
    }

    /// The brokers that ever were in sync for a log.
    pub(super) fn holders(&self, log: &TopicPartition) -> BTreeSet<NodeId> {
        let in_sync = self.happenings_of_log(log).iter().filter_map(|happening| match &happening.what {
            What::Event(Event::LeaderElected { isr, .. } | Event::IsrChanged { isr, .. }) => Some(isr),
            _ => None,
        });
        in_sync.flatten().copied().collect()
    }

    /// Whether a partition of the scenario has had an election since a time.
    pub(super) fn had_election_since(&self, name: &TopicPartition, at: Instant) -> bool {
        let mut later = self.happenings_of(name).iter().rev().take_while(|it| at < it.at);
        later.any(|it| matches!(it.what, What::Event(Event::LeaderElected { .. })))
    }

    /// Every append of a batch that holds an offset, on any replica, by time. With an epoch, only those of its batches.
    pub(super) fn appends_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
    ) -> Vec<&'a Append> {
        let Some((name, state)) = self.view.partitions.get_key_value(partition) else { return Vec::new() };
        let mut known = self.known.appends.borrow_mut();
        let index = known.entry(name).or_insert_with(|| index_of(&state.appends)).get(&epoch);
        index.map_or_else(Vec::new, |index| index.at(&state.appends, offset))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::checker::sample::Sample;
    use crate::evidence::view::holds;

    proptest! {
        #[test]
        fn appends_at_an_offset_are_those_that_a_walk_finds(
            batches in prop::collection::vec((1..4, 0..40_i64, 0..15_i64, 1..5), 0..30),
            epoch in prop::option::of((0..5).prop_map(LeaderEpoch)),
        ) {
            let mut sample = Sample::new();
            for (broker, base, more, epoch) in batches {
                sample.append(broker, base, base + more, epoch, false);
            }
            let (run, all) = (sample.finished(), &sample.view.partitions[&sample.partition].appends);
            for offset in (0..56).map(Offset) {
                let walked: Vec<&Append> = all.iter().filter(|it| holds(&it.batch, offset, epoch)).collect();
                prop_assert_eq!(run.appends_at(&sample.partition, offset, epoch), walked);
            }
        }
    }

    #[test]
    fn a_replica_has_the_stops_of_its_broker_and_nothing_of_other_partitions() {
        let mut sample = Sample::new();
        let [one, other, unheard] = [7, 8, 9].map(|index| TopicPartition::new("orders", index));
        let recovered =
            |partition: &TopicPartition| Event::Recovered { partition: partition.clone(), end: Offset::ZERO };
        sample.process(1, What::PowerLost);
        sample.event(1, recovered(&one));
        sample.event(1, recovered(&other));
        sample.process(2, What::Stopped);
        sample.process(1, What::Crashed);
        let until = sample.view.happenings.last().expect("the crash").at;
        sample.tick();
        sample.process(1, What::Stopped);
        let run = sample.finished();
        let past =
            |of| run.past_of_replica(of, NodeId(1), until).map(|it| it.what.clone()).collect::<Vec<_>>();
        assert_eq!(past(&one), [What::Crashed, What::Event(recovered(&one)), What::PowerLost]);
        assert_eq!(past(&unheard), [What::Crashed, What::PowerLost]);
    }
}
