//! What became of a record, as far as rules ask: who sent it, who acknowledged it, whether it was committed, who saw it.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::{FirstSeen, Given, Seen};
use crate::evidence::history::{RecordId, Send, Transaction};
use crate::evidence::view::{Acknowledgement, Append, PartitionView, What, holds};
use crate::scenario::plan::Writer;

impl<'a> FinishedRun<'a> {
    /// The kind of client a producer is.
    pub(crate) fn producer(&self, index: u32) -> Option<Writer<'a>> {
        self.history.writer(self.plan, index)
    }

    /// The transaction that a record belongs to, and its place in the history.
    pub(in crate::checker) fn transaction_of(&self, record: RecordId) -> Option<(usize, &'a Transaction)> {
        let all = &self.history.transactions;
        let starts = self.known.transactions.get_or_init(|| {
            let first = |one: &Transaction| RecordId { producer: one.producer, sequence: one.records.start };
            all.iter().map(first).zip(0..).collect()
        });
        let number = *starts.range(..=record).next_back()?.1;
        let one = all.get(number)?;
        (one.producer == record.producer && one.records.contains(&record.sequence)).then_some((number, one))
    }

    /// The records that members have made of this one at a place.
    pub(in crate::checker) fn results_of(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        record: Option<RecordId>,
    ) -> Vec<RecordId> {
        let all = self.known.results.get_or_init(|| {
            let mut all: BTreeMap<_, Vec<RecordId>> = BTreeMap::new();
            for (result, from) in &self.history.derived {
                all.entry((&from.0, from.1)).or_default().push(*result);
            }
            all
        });
        let there = all.get(&(partition, offset)).into_iter().flatten().copied();
        there.filter(|result| !self.history.is_made_of_another(*result, record)).collect()
    }

    /// Whether a member of a group was given this record at a place. One that is not known may be any.
    pub(super) fn was_given(
        &self,
        group: &str,
        (partition, offset): (&TopicPartition, Offset),
        record: Option<RecordId>,
    ) -> bool {
        let all = self.known.given.get_or_init(|| {
            let mut all = Given::new();
            for life in &self.history.members {
                for one in &life.deliveries {
                    let Some(partition) = life.partition(one.partition) else { continue };
                    all.entry((&life.group, partition, one.offset)).or_default().push(one.record);
                }
            }
            all
        });
        let mut there = all.get(&(group, partition, offset)).into_iter().flatten();
        there.any(|given| given.zip(record).is_none_or(|(given, record)| given == record))
    }

    /// Whether a record got its offset after a time, in a log that had lost what stood there before.
    pub(in crate::checker) fn took_a_lost_place(
        &self,
        (partition, offset): (&TopicPartition, Offset),
        record: Option<RecordId>,
        after: Instant,
    ) -> bool {
        let send = record.and_then(|record| self.history.send(record));
        let ends = self.partition(partition).map_or(&[][..], |state| &state.readable);
        let since = &ends[ends.partition_point(|(at, _)| *at <= after).saturating_sub(1)..];
        send.is_some_and(|send| send.completed.is_none_or(|completed| after < completed))
            && since.iter().any(|(_, end)| *end <= offset)
    }

    /// What is known of a partition.
    pub(in crate::checker) fn partition(&self, partition: &TopicPartition) -> Option<&'a PartitionView> {
        self.view.partitions.get(partition)
    }

    /// The broker's side of the acknowledgement of a record: what was given for its offset while the producer waited,
    /// the last first. There are several if a deposed leader went on: which of them the producer got is not known.
    pub(in crate::checker) fn acknowledgements(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        send: &Send,
    ) -> impl Iterator<Item = &'a Acknowledgement> {
        let (invoked, completed) = (send.invoked, send.completed);
        let state = self.partition(partition).into_iter();
        let acks = self.history.producers.get(send.record.producer as usize).map(|producer| producer.acks);
        let given = state.flat_map(move |state| state.acknowledgements_between(offset, invoked, completed));
        given.filter(move |given| acks.is_none_or(|acks| given.acks == acks))
    }

    /// The leader epoch in which what was acknowledged was written: that of the acknowledgement, or an earlier one
    /// if the leader recognised a retry.
    pub(in crate::checker) fn epoch_of_batch(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        given: &Acknowledgement,
    ) -> LeaderEpoch {
        self.append_of(partition, offset, given).map_or(given.epoch, |append| append.batch.epoch)
    }

    /// Whether leaders acknowledged different batches at the offset of a record while its producer waited: it is not known
    /// in which of them the record was.
    pub(in crate::checker) fn is_in_doubt(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        send: &Send,
    ) -> bool {
        let given = self.acknowledgements(partition, offset, send);
        let mut epochs = given.map(|given| self.epoch_of_batch(partition, offset, given));
        let last = epochs.next();
        epochs.any(|other| Some(other) != last)
    }

    /// When the leader that acknowledged took what it acknowledged into its log.
    pub(super) fn append_of(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        given: &Acknowledgement,
    ) -> Option<&'a Append> {
        let appends = &self.partition(partition)?.appends;
        let until = appends.partition_point(|append| append.at <= given.at);
        let mut own = appends.get(..until)?.iter().rev().filter(|append| append.broker == given.broker);
        own.find(|append| holds(&append.batch, offset, None))
    }

    /// Whether an acknowledged record was ever committed: the high watermark of the leader that acknowledged it passed
    /// it before that broker lost the record. If it followed by then, its leader must have had the record then: the broker may have
    /// given it up without a cut, with its whole replica or below a new log start.
    pub(in crate::checker) fn was_committed(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        given: &Acknowledgement,
    ) -> bool {
        self.committed_at(partition, offset, given).is_some()
    }

    /// When that was.
    pub(super) fn committed_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        given: &Acknowledgement,
    ) -> Option<Instant> {
        let state = self.partition(partition)?;
        let since = self.append_of(partition, offset, given).map_or(given.at, |append| append.at);
        let cut =
            state.cuts.iter().find(|cut| cut.broker == given.broker && cut.at >= since && cut.to <= offset);
        let moves = &state.high_watermarks;
        let from = moves.partition_point(|moved| moved.at < since);
        let mut later = moves.iter().skip(from).take_while(|moved| cut.is_none_or(|cut| moved.at < cut.at));
        let at = later.find(|moved| moved.broker == given.broker && moved.to > offset)?.at;
        let epoch = self.epoch_of_batch(partition, offset, given);
        let has_it =
            |leader| state.held(leader, offset, at).is_some_and(|append| append.batch.epoch == epoch);
        (!state.was_replaced(offset, epoch, at)
            && self.followed(partition, given.broker, at).is_none_or(has_it))
        .then_some(at)
    }

    /// The leader that a replica followed at a time.
    pub(super) fn followed(&self, wanted: &TopicPartition, broker: NodeId, at: Instant) -> Option<NodeId> {
        self.past_of_replica(wanted, broker, at).find_map(|happening| match &happening.what {
            What::Event(Event::BecameFollower { partition, leader, .. }) if partition == wanted => {
                Some(*leader)
            }
            What::Event(Event::BecameLeader { partition, .. }) if partition == wanted => Some(None),
            _ => None,
        })?
    }

    /// Where a consumer first saw a record, when, and in a batch of which epoch.
    pub(in crate::checker) fn sighting(&self, partition: &TopicPartition, record: RecordId) -> Option<Seen> {
        let all = self.known.sightings.get_or_init(|| {
            let mut all: BTreeMap<&TopicPartition, FirstSeen> = BTreeMap::new();
            for (name, read) in self.history.given() {
                let Some(record) = read.record else { continue };
                let seen = (read.offset, read.at, read.leader_epoch);
                let first = all.entry(name).or_default().entry(record).or_insert(seen);
                if read.at < first.1 {
                    *first = seen;
                }
            }
            all
        });
        all.get(partition)?.get(&record).copied()
    }
}
