//! Idempotence lasts as long as a partition knows the producer. It forgets one whose last batch is older than
//! `producer.id.expiration.ms`, and then takes any sequence number from it (scenarios/museum/README.md B51). Nor does a replica know one whose
//! last batch retention had deleted before the replica copied the log: Apache Kafka 4.4.0 appends the retry there, too.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;

use super::super::FinishedRun;
use super::AllowedBy;
use crate::evidence::history::{RecordId, Send};
use crate::evidence::view::{Append, ClusterEventKind};

impl FinishedRun<'_> {
    /// What allows that a record was not recognised, or was overtaken: after it was sent, and between two batches of its
    /// producer `within` these offsets, the partition may have forgotten the producer.
    pub(in crate::checker) fn producer_forgotten(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        within: &RangeInclusive<Offset>,
    ) -> Option<AllowedBy> {
        self.producer_expired(record, partition, within)
            .or_else(|| self.producer_never_copied(record, partition, within))
    }

    fn producer_never_copied(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        within: &RangeInclusive<Offset>,
    ) -> Option<AllowedBy> {
        let state = self.partition(partition).filter(|state| *within.start() < state.log_start)?;
        let sent = self.history.send(record)?.invoked;
        let places = self.places_of_its_session(record, partition, within);
        let first = first_writes(&state.appends, &places);
        let deleted = places.iter().zip(places.keys().skip(1)).find_map(|((offset, last), next)| {
            first
                .get(next)
                .filter(|next| sent <= next.at && self.began_anew_behind(partition, *offset, next))?;
            self.retention(partition, *offset, self.history.send(*last)?)
        })?;
        Some(AllowedBy::all(
            deleted.causes,
            "Retention had already deleted the producer's last batch when the next leader replicated the log. That leader had no state for the producer and treated a retry as a new batch. Retain records for longer than delivery.timeout.ms.",
        ))
    }

    /// Whether the replica that made an append had leapt to the start of its leader's log before, and that lay behind an offset.
    fn began_anew_behind(&self, partition: &TopicPartition, offset: Offset, append: &Append) -> bool {
        let Some(state) = self.partition(partition).filter(|state| state.was_deleted(offset, append.at))
        else {
            return false;
        };
        let mut opened = (Instant::START, Offset::ZERO);
        let earlier = self.happenings_of(partition).iter().take_while(|it| it.at <= append.at);
        earlier.filter(|it| it.node == Some(append.broker)).any(|it| match it.what {
            ClusterEventKind::Event(Event::Recovered { end, .. }) => {
                opened = (it.at, end);
                false
            }
            ClusterEventKind::Event(Event::LogStart { log_start, .. })
                if offset < log_start && opened.1 < log_start =>
            {
                state.held(append.broker, log_start.plus(-1), it.at).is_none_or(|last| last.at < opened.0)
            }
            _ => false,
        })
    }

    fn producer_expired(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        within: &RangeInclusive<Offset>,
    ) -> Option<AllowedBy> {
        let config = &self.plan.cluster.config;
        let expiration = config.producer_id_expiration;
        let lasted = self.end.since(Instant::START) + self.plan.tolerance.clock;
        if lasted + self.plan.most_backdated() < expiration
            || lasted < config.producer_id_expiration_check_interval
        {
            return None;
        }
        let (appends, sent) = (&self.partition(partition)?.appends, self.history.send(record)?.invoked);
        let places = self.places_of_its_session(record, partition, within);
        let first = first_writes(appends, &places);
        let written = |offset: Offset| first.get(&offset).copied();
        let is_silence = |((offset, last), next): ((&Offset, &RecordId), &Offset)| {
            let next = written(*next).filter(|next| sent <= next.at && *offset < next.batch.base)?;
            let silence = match self.transaction_of(*last) {
                // Where each transaction has its own epoch, the coordinator refuses what comes late.
                Some(_) if !self.shares_epochs(*last) => return None,
                // Nobody is forgotten in an open transaction: only a request that outlives its own is affected.
                Some((_, one)) => self
                    .marker_after(partition, one.owner.0, *offset)
                    .map(|(_, (_, at))| at)
                    .filter(|ended| sent <= *ended)
                    .map(|ended| next.at.since(ended))?,
                None if self.history.broker_time.contains(&partition.topic) => {
                    next.at.since(written(*offset)?.at)
                }
                // The age of a batch counts from its timestamp, however long it has waited in the client.
                None => self.history.age(self.history.send(*last)?, &partition.topic, next.at),
            };
            // Timestamps are whole milliseconds.
            Some(silence + self.plan.tolerance.clock + Duration::from_millis(1) > expiration)
        };
        let mut neighbours = places.iter().zip(places.keys().skip(1));
        neighbours.any(|pair| is_silence(pair) == Some(true)).then(|| {
            AllowedBy::new(
                Cause::setting("producer.id.expiration.ms", expiration.as_millis()),
                "A partition expires the state of a producer whose last batch is older than producer.id.expiration.ms, and then accepts a retry as a new batch, in any order. Keep this setting well above delivery.timeout.ms.",
            )
        })
    }

    /// What was written under the producer id of a record. Acknowledgements tell of what compaction or retention took.
    fn places_of_its_session(
        &self,
        record: RecordId,
        wanted: &TopicPartition,
        within: &RangeInclusive<Offset>,
    ) -> BTreeMap<Offset, RecordId> {
        let history = self.history;
        let place = |send: &Send| {
            let (_, offset) = send.acknowledged().filter(|(partition, _)| *partition == wanted)?;
            Some((offset?, send.record))
        };
        let acknowledged =
            history.sends.get(record.producer as usize).into_iter().flatten().filter_map(place);
        let all = acknowledged.chain(self.stored_in(wanted).map(|(one, offset)| (offset, one)));
        let session = |one: RecordId| (one.producer, history.session(one));
        all.filter(|(offset, one)| within.contains(offset) && session(*one) == session(record)).collect()
    }
}

/// The first append of the latest epoch at each of these places. They may be all of a log, so it is walked through only once.
pub(super) fn first_writes<'a>(
    appends: &'a [Append],
    places: &BTreeMap<Offset, RecordId>,
) -> BTreeMap<Offset, &'a Append> {
    let mut first: BTreeMap<Offset, &Append> = BTreeMap::new();
    for append in appends {
        for (offset, _) in places.range(append.batch.base..=append.batch.last) {
            let known = first.entry(*offset).or_insert(append);
            if known.batch.epoch < append.batch.epoch {
                *known = append;
            }
        }
    }
    first
}

#[cfg(test)]
mod tests {
    use tribunal_engine::variant::TransactionProtocol;

    use tribunal_engine::event::Event;
    use tribunal_engine::id::{NodeId, ProducerId};
    use tribunal_engine::message::Acks;
    use tribunal_scenario::Guarantee;

    use super::*;
    use crate::checker::sample::{Sample, plan};
    use crate::evidence::history::{Transaction, TransactionEnd};

    const EXPIRED: &str = "producer.id.expiration.ms=100";

    /// An idempotent producer has sent three records.
    fn sent() -> Sample {
        let mut sample = Sample::new();
        sample.plan = plan(&[("\"enable.idempotence\" = false", "\"enable.idempotence\" = true")]);
        sample.plan.cluster.config.producer_id_expiration = Duration::from_millis(100);
        sample.plan.cluster.config.producer_id_expiration_check_interval = Duration::from_millis(10);
        let producer = sample.producer(Acks::All);
        sample.elect(1, 0, &[1, 2, 3]);
        for _ in 0..3 {
            sample.unknown(producer);
        }
        sample
    }

    /// The leader writes a batch after so many milliseconds.
    fn write(sample: &mut Sample, after: u32, offset: i64) {
        for _ in 0..after {
            sample.tick();
        }
        sample.append(1, offset, offset, 0, true);
    }

    /// The same producer, whose records were written one by one: after how many milliseconds, and which.
    fn written(log: &[(u32, u64)]) -> Sample {
        let mut sample = sent();
        let mut read = Vec::new();
        for (offset, (after, record)) in (0..).zip(log) {
            write(&mut sample, *after, offset);
            read.push((offset, 0, *record));
        }
        sample.log_is(&read);
        sample
    }

    #[test]
    fn a_place_was_written_when_its_latest_epoch_first_came_there() {
        let mut sample = sent();
        for (broker, epoch) in [(1, 0), (2, 1), (3, 1), (1, 0)] {
            sample.append(broker, 0, 2, epoch, broker < 3);
        }
        let record = RecordId { producer: 0, sequence: 0 };
        let places = BTreeMap::from([(Offset(1), record), (Offset(7), record)]);
        let first = first_writes(&sample.view.partitions[&sample.partition].appends, &places);
        let found: Vec<_> = first.iter().map(|(offset, append)| (*offset, append.broker)).collect();
        assert_eq!(found, [(Offset(1), NodeId(2))]);
    }

    #[test]
    fn a_retry_may_be_stored_again_only_if_its_producer_may_be_forgotten() {
        let verdict = |sample: &Sample| sample.judged(Guarantee::NoDuplicates);
        assert_eq!(verdict(&written(&[(0, 0), (100, 0)])), EXPIRED);
        assert_eq!(verdict(&written(&[(0, 0), (50, 0)])), "Broken");
        let mut unchecked = written(&[(0, 0), (100, 0)]);
        unchecked.plan.cluster.config.producer_id_expiration_check_interval = Duration::from_secs(600);
        assert_eq!(verdict(&unchecked), "Broken", "no broker has looked");
    }

    #[test]
    fn silence_counts_from_the_timestamp_of_the_last_batch() {
        let verdict = |log: &[(u32, u64)], broker_time: bool| {
            let mut sample = written(log);
            sample.history.broker_time.extend(broker_time.then(|| sample.partition.topic.clone()));
            sample.judged(Guarantee::NoDuplicates)
        };
        assert_eq!(verdict(&[(100, 0), (0, 0)], false), EXPIRED);
        assert_eq!(verdict(&[(100, 0), (0, 0)], true), "Broken");
        assert_eq!(verdict(&[(0, 0), (60, 1), (60, 0)], true), "Broken", "it wrote in between");
        assert_eq!(verdict(&[(0, 0), (0, 1), (100, 0), (0, 1)], true), EXPIRED);
    }

    #[test]
    fn records_may_change_places_only_if_their_producer_may_be_forgotten() {
        let verdict = |log: &[(u32, u64)]| written(log).judged(Guarantee::OrderPerPartition);
        assert_eq!(verdict(&[(0, 0), (100, 2), (0, 1)]), EXPIRED);
        assert_eq!(verdict(&[(0, 1), (100, 0)]), EXPIRED, "compaction took the first copy");
        assert_eq!(verdict(&[(0, 1), (0, 0), (100, 2)]), "Broken");
    }

    #[test]
    fn a_transaction_is_written_again_only_long_after_its_end_and_in_the_same_epoch() {
        let verdict = |protocol: TransactionProtocol, open: u32, ended: u32| {
            let mut sample = sent();
            sample.plan.protocol.transactions = protocol;
            let (id, owner, began) = ("shop".to_owned(), (ProducerId(7), 0), Instant::START);
            let (records, end) = (0..1, TransactionEnd::Committed);
            let one = Transaction { id, owner, producer: 0, records, began, asked: None, ended: None, end };
            sample.history.transactions.push(one);
            write(&mut sample, 0, 0);
            write(&mut sample, open, 1);
            let (partition, producer, at) = (sample.partition.clone(), owner.0, Offset(1));
            sample.event(1, Event::TransactionEnded { partition, producer, epoch: 0, committed: true, at });
            write(&mut sample, ended, 2);
            sample.log_is(&[(0, 0, 0), (2, 0, 0)]);
            sample.judged(Guarantee::NoDuplicates)
        };
        assert_eq!(verdict(TransactionProtocol::EpochOfProducer, 0, 100), EXPIRED);
        assert_eq!(verdict(TransactionProtocol::EpochOfProducer, 100, 0), "Broken");
        assert_eq!(verdict(TransactionProtocol::EpochEach, 0, 100), "Broken");
    }
}
