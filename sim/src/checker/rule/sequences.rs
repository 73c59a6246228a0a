//! Known bugs of the Java client's sequence numbers, which no setting of an idempotent producer causes.
//!
//! Each needs its reason in the logs or in the sends. A leader that just fails to recognize a retry is not explained.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::Sequencing;
use tribunal_results::Cause;

use super::super::FinishedRun;
use super::AllowedBy;
use super::expiration::first_writes;
use crate::evidence::history::{RecordId, Send, SendOutcome};
use crate::evidence::view::{Append, ClusterEventKind};

const OVERTAKEN: &str = "A leader without state for a producer accepts any sequence number. It accepted a later batch while the first was waiting for a retry. The first then fails until delivery.timeout.ms, or both are sent again in a new producer epoch. max.in.flight.requests.per.connection=1 prevents it.";
const AFTER_RESTART: &str = "A broker that has loaded a producer snapshot recognizes only the last batch in it, so it rejected the retry of an earlier one as out of order. The Java producer then sends its batches again in a new producer epoch. max.in.flight.requests.per.connection=1 prevents it.";
const AFTER_FAILURE: &str = "When a batch fails, the Java producer sends the later ones again in a new producer epoch, even if they were already written. max.in.flight.requests.per.connection=1 prevents it.";
const FORGOTTEN: &str = "The batch was written, but the leader no longer recognized its retry after later batches. The Java producer keeps retrying it until delivery.timeout.ms. max.in.flight.requests.per.connection=1 prevents it.";

fn bug(issue: &str, sentence: &str) -> AllowedBy {
    AllowedBy::new(Cause::events(format!("Kafka's bug {issue}")), sentence)
}

impl FinishedRun<'_> {
    /// What allows that later records of its producer were written before this one: they were the first in the partition.
    pub(in crate::checker) fn overtaken(
        &self,
        record: RecordId,
        partition: &TopicPartition,
    ) -> Option<AllowedBy> {
        let (first, offset) =
            self.first_of_its_session(record, partition).filter(|_| self.pipelines(record))?;
        let [written] = self.writes_of(record, partition, [offset])?;
        (record < first && waits_at(self.history.send(record)?, written.at))
            .then(|| bug("KAFKA-15591", OVERTAKEN))
    }

    /// What allows that a record is stored at both ends of these offsets.
    pub(in crate::checker) fn resent_in_a_new_epoch(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        offsets: &RangeInclusive<Offset>,
    ) -> Option<AllowedBy> {
        if !self.pipelines(record) || self.transaction_of(record).is_some() {
            return None;
        }
        let [first, again] = self.writes_of(record, partition, [*offsets.start(), *offsets.end()])?;
        // The checksum covers the producer epoch, and a leader must recognize the same batch.
        if first.batch.crc == again.batch.crc {
            return None;
        }
        let earlier =
            self.history.sends.get(record.producer as usize)?.iter().take_while(|send| send.record < record);
        let mut waiting = earlier.filter(|send| {
            send.placed == Some(partition.partition)
                && self.same_session(send.record, record)
                && waits_at(send, first.at)
        });
        let has_failed = |send: &Send| send.acknowledged().is_none() && !waits_at(send, again.at);
        let by_the_first = waiting.clone().next().and_then(|send| self.overtaken(send.record, partition));
        by_the_first.or_else(|| waiting.any(has_failed).then(|| bug("KAFKA-14034", AFTER_FAILURE))).or_else(
            || self.has_loaded_between(partition, first, again).then(|| bug("KAFKA-14034", AFTER_RESTART)),
        )
    }

    /// What allows that the producers of a table still have sends without an outcome: one of them is rejected permanently.
    pub(in crate::checker) fn retries_in_vain(&self, table: &str) -> Option<AllowedBy> {
        let writer = self.plan.writers().find(|writer| writer.name == table)?;
        let is_its = |send: &Send| self.producer(send.record.producer).is_some_and(|its| its.name == table);
        let mut clients = self.history.sends.iter().filter(|sends| sends.first().is_some_and(is_its));
        clients.find_map(|sends| {
            let mut oldest = BTreeMap::new();
            sends.iter().find_map(|later| {
                if later.outcome == SendOutcome::Pending {
                    oldest.entry(later.placed).or_insert(later.record);
                }
                later.acknowledged()?;
                let record =
                    oldest.remove(&later.placed).filter(|record| self.same_session(*record, later.record))?;
                let partition = TopicPartition { topic: writer.topic.clone(), partition: later.placed? };
                let is_stored =
                    || self.pipelines(record) && self.stored_in(&partition).any(|(one, _)| one == record);
                self.overtaken(record, &partition)
                    .or_else(|| is_stored().then(|| bug("KAFKA-9199", FORGOTTEN)))
            })
        })
    }

    /// Whether its producer is an idempotent Java client with several batches in flight.
    fn pipelines(&self, record: RecordId) -> bool {
        self.producer(record.producer).is_some_and(|writer| {
            writer.library.sequencing() == Sequencing::Java
                && writer.config.enable_idempotence
                && writer.config.max_in_flight_requests_per_connection > 1
        })
    }

    fn same_session(&self, one: RecordId, other: RecordId) -> bool {
        one.producer == other.producer && self.history.session(one) == self.history.session(other)
    }

    /// The first record in a partition that has the producer id of this one.
    fn first_of_its_session(
        &self,
        record: RecordId,
        partition: &TopicPartition,
    ) -> Option<(RecordId, Offset)> {
        self.stored_in(partition)
            .filter(|(one, _)| self.same_session(*one, record))
            .min_by_key(|(_, offset)| *offset)
    }

    /// When leaders wrote what is now at these offsets.
    fn writes_of<const COUNT: usize>(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        offsets: [Offset; COUNT],
    ) -> Option<[&Append; COUNT]> {
        let all =
            first_writes(&self.partition(partition)?.appends, &offsets.map(|offset| (offset, record)).into());
        offsets.iter().map(|offset| all.get(offset).copied()).collect::<Option<Vec<_>>>()?.try_into().ok()
    }

    /// Whether the broker of the second write has loaded a producer snapshot since the first.
    fn has_loaded_between(&self, partition: &TopicPartition, first: &Append, again: &Append) -> bool {
        self.happenings_of(partition).iter().any(|it| {
            it.node == Some(again.broker)
                && (first.at..=again.at).contains(&it.at)
                && matches!(
                    it.what,
                    ClusterEventKind::Event(Event::Recovered { .. } | Event::Truncated { .. })
                )
        })
    }
}

fn waits_at(send: &Send, at: Instant) -> bool {
    send.invoked <= at && send.completed.is_none_or(|completed| at < completed)
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::BatchId;
    use tribunal_engine::message::Acks;
    use tribunal_scenario::Guarantee;

    use super::*;
    use crate::checker::sample::{Sample, plan};

    /// An idempotent producer waits for two records, while its leader writes these: which, and under which checksum.
    fn written(log: &[(u64, u32)], restart_before: Option<i64>) -> Sample {
        let mut sample = Sample::new();
        sample.plan = plan(&[("\"enable.idempotence\" = false", "\"enable.idempotence\" = true")]);
        let producer = sample.producer(Acks::All);
        sample.elect(1, 0, &[1, 2, 3]);
        for record in 0..2 {
            sample.unknown(producer);
            sample.history.sends[0][record].completed = None;
        }
        for (offset, (_, crc)) in (0..).zip(log) {
            if restart_before == Some(offset) {
                sample
                    .event(1, Event::Recovered { partition: sample.partition.clone(), end: Offset(offset) });
            }
            let batch =
                BatchId { base: Offset(offset), last: Offset(offset), epoch: LeaderEpoch(0), crc: *crc };
            sample.event(1, Event::Appended { partition: sample.partition.clone(), batch, as_leader: true });
        }
        sample.log_is(&(0..).zip(log).map(|(offset, (record, _))| (offset, 0, *record)).collect::<Vec<_>>());
        sample
    }

    #[test]
    fn a_duplicate_needs_a_new_epoch_and_a_reason_for_it() {
        let verdict = |log: &[(u64, u32)], restart| written(log, restart).judged(Guarantee::NoDuplicates);
        assert_eq!(verdict(&[(0, 1), (1, 2), (0, 3)], Some(2)), "Kafka's bug KAFKA-14034");
        assert_eq!(verdict(&[(0, 1), (1, 2), (0, 1)], Some(2)), "Broken", "the same batch");
        assert_eq!(verdict(&[(0, 1), (1, 2), (0, 3)], None), "Broken", "no snapshot was loaded");
        assert_eq!(verdict(&[(1, 1), (0, 2), (1, 3)], None), "Kafka's bug KAFKA-15591");
    }

    #[test]
    fn a_duplicate_may_follow_the_failure_of_an_earlier_batch() {
        let mut sample = written(&[(0, 1), (1, 2), (1, 3)], None);
        assert_eq!(sample.judged(Guarantee::NoDuplicates), "Broken");
        let again = sample.view.partitions[&sample.partition].appends[2].at;
        sample.history.sends[0][0].completed = Some(again);
        assert_eq!(sample.judged(Guarantee::NoDuplicates), "Kafka's bug KAFKA-14034");
    }

    #[test]
    fn only_the_first_batch_in_a_partition_can_overtake() {
        let mut sample = written(&[(1, 1), (0, 2)], None);
        assert_eq!(sample.judged(Guarantee::OrderPerPartition), "Kafka's bug KAFKA-15591");
        sample.plan.producers[0].config.max_in_flight_requests_per_connection = 1;
        assert_eq!(sample.judged(Guarantee::OrderPerPartition), "Broken");

        let mut sample = written(&[(0, 1), (2, 2), (1, 3)], None);
        sample.unknown(0);
        assert_eq!(sample.judged(Guarantee::OrderPerPartition), "Broken");
    }
}
