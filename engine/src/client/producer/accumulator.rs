//! Records that wait to be sent, as batches in one queue per partition (Kafka's `RecordAccumulator`).
//!
//! Pure: it is told the time. It bounds its memory by `buffer.memory`, charging each batch at least `batch.size` as
//! Kafka's buffer pool does. With one request in flight per connection a partition with a batch under way gives out
//! no other, so that a retry keeps the order. An idempotent producer's batches get their numbers when they are first
//! given out, and come back in the order of their numbers. Those of a transaction may have to wait until its coordinator
//! knows of their partition.

use std::collections::BTreeSet;

use super::batch::{Batch, Content};
use super::delivery::Promise;
use super::queues::{Place, Queue, Queues};
use super::sequences::{Identity, Sequences, UNDER_WAY_MAX};
use super::shrinking::Estimates;
use crate::config::ProducerConfig;
use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::record::Compression;
use crate::sorted::SortedSet;
use crate::time::{Duration, Instant, Timestamp};
use crate::variant::Sequencing;

/// What became of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Appended {
    /// Its batch is new.
    pub(super) is_new: bool,
    /// By how much the batch has grown.
    pub(super) bytes: usize,
}

/// The first batch of a queue.
pub(super) struct Front<'a> {
    pub(super) batch: &'a Batch,
    /// When it may be sent, unless the order forbids that. A time that has passed is now.
    pub(super) ready: Option<Instant>,
    /// It has to wait for numbered batches under way. Kafka's producer has no limit for one partition: it sends the batch, is
    /// refused for the gap, and waits then.
    pub(super) is_out_of_turn: bool,
}

/// All queues.
pub(super) struct Accumulator {
    batch_size: usize,
    linger: Duration,
    delivery_timeout: Duration,
    compression: Compression,
    estimates: Estimates,
    keep_order: bool,
    idempotent: bool,
    transactional: bool,
    sequencing: Sequencing,
    /// The partitions that may be written to, if not all.
    announced: Option<BTreeSet<TopicPartition>>,
    /// Who an idempotent producer is; none before a broker has told.
    identity: Option<Identity>,
    /// What [`Accumulator::settle`] looks at next: partitions with a batch that was given up after it had a number. One that has
    /// to wait comes back when another of its batches lands or is given up.
    to_settle: BTreeSet<TopicPartition>,
    free: usize,
    queues: Queues,
    /// The [`Batch::id`] of all batches without an outcome.
    incomplete: SortedSet<(u64, u64)>,
}

impl Accumulator {
    pub(super) fn new(config: &ProducerConfig) -> Self {
        Accumulator {
            batch_size: config.batch_size,
            linger: config.linger,
            delivery_timeout: config.delivery_timeout,
            compression: config.compression,
            estimates: Estimates::default(),
            keep_order: config.max_in_flight_requests_per_connection == 1,
            idempotent: config.enable_idempotence,
            transactional: config.transactional_id.is_some(),
            sequencing: config.sequencing,
            announced: None,
            identity: None,
            to_settle: BTreeSet::new(),
            free: config.buffer_memory,
            queues: Queues::default(),
            incomplete: SortedSet::new(),
        }
    }

    /// How many batches wait for each of these partitions, once something was sent to all `count` of the topic.
    pub(super) fn waiting(
        &self,
        topic: &TopicName,
        partitions: &[PartitionIndex],
        count: usize,
    ) -> Option<Vec<usize>> {
        let partition = |index: PartitionIndex| TopicPartition { topic: topic.clone(), partition: index };
        let all = (0..).map(PartitionIndex).take(count).map(partition);
        if !all.into_iter().all(|partition| self.queues.get(&partition).is_some()) {
            return None;
        }
        let queues = partitions.iter().map(|index| self.queues.get(&partition(*index)));
        Some(queues.map(|queue| queue.map_or(0, |queue| queue.batches.len())).collect())
    }

    /// Puts a record into a batch. Gives the promise back if there is no memory for one.
    ///
    /// # Errors
    /// The promise, if `buffer.memory` is used up.
    pub(super) fn append(
        &mut self,
        partition: &TopicPartition,
        record: &Content,
        number: u64,
        (now, timestamp): (Instant, Timestamp),
        promise: Promise,
    ) -> Result<Appended, Promise> {
        let bytes = record.bytes();
        let queue = self.queues.get_or_default(partition);
        if let Some(last) = queue.batches.back_mut()
            // Part of a batch that was too large has its numbers, and the next batch has those that follow.
            && !last.is_split
            && last.has_room(bytes, self.batch_size)
        {
            let before = last.size_bytes();
            last.push(record, timestamp, promise);
            return Ok(Appended { is_new: false, bytes: last.size_bytes() - before });
        }
        if let Some(full) = queue.batches.back_mut() {
            full.compress();
        }
        let reserved = self.batch_size.max(record.batch_bytes());
        let Some(free) = self.free.checked_sub(reserved) else { return Err(promise) };
        self.free = free;
        let mut batch = Batch::new(self.compression, number, now, reserved);
        batch.is_transactional = self.transactional;
        batch.expected = (self.compression != Compression::None).then(|| self.estimates.of(&partition.topic));
        queue.batches.back().into_iter().for_each(|full| batch.reserve_like(full));
        batch.push(record, timestamp, promise);
        let bytes = batch.size_bytes();
        self.incomplete.insert(batch.id());
        queue.batches.push_back(batch);
        self.queues.changed(partition);
        Ok(Appended { is_new: true, bytes })
    }

    /// How many queues there are. Their places count from 0.
    pub(super) fn places(&self) -> usize {
        self.queues.len()
    }

    pub(super) fn partition_at(&self, place: Place) -> &TopicPartition {
        &self.queues.at(place).0
    }

    /// The first batch of a queue, if it has one.
    pub(super) fn front(&self, place: Place) -> Option<Front<'_>> {
        let (partition, queue) = self.queues.at(place);
        let batch = queue.batches.front()?;
        let ready = if batch.failures > 0 {
            batch.not_before
        } else if queue.batches.len() > 1 || batch.size_bytes() >= self.batch_size {
            batch.created
        } else {
            batch.created.after(self.linger)
        };
        let is_out_of_turn = self.idempotent
            && match batch.number {
                Some(_) => !queue.is_next(batch.first_record),
                None => queue.under_way() >= UNDER_WAY_MAX,
            };
        Some(Front { batch, ready: self.may_give_out(partition, queue).then_some(ready), is_out_of_turn })
    }

    /// A queue whose [`Accumulator::front`] may have changed since this gave it last.
    pub(super) fn take_touched(&mut self) -> Option<Place> {
        self.queues.take_touched()
    }

    /// [`Accumulator::take_touched`] is to give every queue with a batch.
    pub(super) fn touch_all(&mut self) {
        self.queues.touch_all();
    }

    /// True if the last batch of `partition` has reached `batch.size`.
    pub(super) fn is_full(&self, partition: &TopicPartition) -> bool {
        let last = self.queues.get(partition).and_then(|queue| queue.batches.back());
        last.is_some_and(|batch| batch.size_bytes() >= self.batch_size)
    }

    /// Whether any queue has a batch.
    pub(super) fn has_batches(&self) -> bool {
        self.queues.filled().next().is_some()
    }

    /// When the oldest of the first batches of all queues was made.
    pub(super) fn oldest(&self) -> Option<Instant> {
        self.queues.oldest()
    }

    /// Whether the order allows the first batch of a queue to be sent.
    fn may_give_out(&self, partition: &TopicPartition, queue: &Queue) -> bool {
        let Some(first) = queue.batches.front() else { return false };
        if self.announced.as_ref().is_some_and(|announced| !announced.contains(partition)) {
            return false;
        }
        if self.keep_order && queue.under_way() > 0 {
            return false;
        }
        match (self.idempotent, self.identity, first.number) {
            (false, ..) => true,
            (true, None, _) => false,
            (true, Some(identity), None) => {
                queue.sequences.may_number(identity, queue.under_way(), self.sequencing)
            }
            (true, Some(_), Some(_)) => queue.sequences.may_retry() && queue.is_next(first.first_record),
        }
    }

    /// Takes the first batch of `partition`.
    pub(super) fn take(&mut self, partition: &TopicPartition) -> Option<Batch> {
        if !self.may_give_out(partition, self.queues.get(partition)?) {
            return None;
        }
        let mut batch = self.queues.pop(partition)?;
        let queue = self.queues.sent(partition, batch.first_record)?;
        if let (true, Some(identity), None) = (self.idempotent, self.identity, batch.number) {
            batch.number = Some(queue.sequences.number(identity, batch.first_record, batch.count));
        }
        batch.compress();
        if let Some(seen) = batch.take_shrunk() {
            self.estimates.learn(&partition.topic, seen);
        }
        Some(batch)
    }

    /// A look at the first batch of `partition`.
    pub(super) fn first(&self, partition: &TopicPartition) -> Option<&Batch> {
        self.queues.get(partition)?.batches.front()
    }

    /// A batch of `partition` is no longer under way.
    pub(super) fn landed(&mut self, partition: &TopicPartition, batch: &Batch) {
        if self
            .queues
            .landed(partition, batch.first_record)
            .is_some_and(|queue| queue.sequences.is_troubled())
        {
            self.to_settle.insert(partition.clone());
        }
    }

    /// Puts a batch that failed back: in front, or where its number belongs. Without numbers this may reorder
    /// batches if several were under way, as in Kafka.
    pub(super) fn put_back(&mut self, partition: &TopicPartition, batch: Batch) {
        let batches = &mut self.queues.get_or_default(partition).batches;
        let place = match batch.number {
            None => 0,
            Some(_) => batches.partition_point(|other| other.first_record < batch.first_record),
        };
        batches.insert(place, batch);
        self.queues.changed(partition);
    }

    /// Puts the parts of a batch that was too large in its place.
    pub(super) fn put_back_parts(&mut self, partition: &TopicPartition, whole: u64, parts: Vec<Batch>) {
        self.estimates.forget(&partition.topic);
        if let (Some(last), Some(queue)) = (parts.last(), self.queues.get_mut(partition)) {
            queue.sequences.split(whole, last.first_record);
        }
        // The last first: each comes before those that are there.
        for part in parts.into_iter().rev() {
            self.incomplete.insert(part.id());
            self.put_back(partition, part);
        }
    }

    /// A broker told an idempotent producer who it is.
    pub(super) fn identify(&mut self, identity: Identity) {
        let before = self.identity.replace(identity);
        if self.transactional && before != Some(identity) {
            // Nothing of the last transaction waits any more, and what went wrong in it is of no importance.
            self.to_settle.clear();
            for queue in self.queues.values_mut() {
                queue.sequences = Sequences::default();
            }
        } else {
            self.touch_all();
        }
    }

    /// Who an idempotent producer is, if it knows.
    pub(super) fn identity(&self) -> Option<Identity> {
        self.identity
    }

    /// True if nothing can be sent before a broker tells who the producer is. A transactional producer asks before it begins.
    pub(super) fn lacks_identity(&self) -> bool {
        self.idempotent && !self.transactional && self.identity.is_none()
    }

    /// A transaction begins. Its partitions are to be announced, each before its first batch, or not.
    pub(super) fn announce_first(&mut self, is_needed: bool) {
        self.announced = is_needed.then(BTreeSet::new);
        self.touch_all();
    }

    /// Partitions with batches that wait to be announced.
    pub(super) fn to_announce(&self) -> Vec<TopicPartition> {
        let Some(announced) = &self.announced else { return Vec::new() };
        self.queues.filled().filter(|partition| !announced.contains(*partition)).cloned().collect()
    }

    /// The coordinator knows of these partitions.
    pub(super) fn announced(&mut self, partitions: Vec<TopicPartition>) {
        if let Some(announced) = &mut self.announced {
            announced.extend(partitions);
            self.queues.touch_all();
        }
    }

    /// A batch of `partition` was acknowledged.
    pub(super) fn acknowledged(&mut self, partition: &TopicPartition, batch: &Batch) {
        if let (Some(_), Some(queue)) = (batch.number, self.queues.get_mut(partition)) {
            queue.sequences.acknowledged(batch.first_record);
        }
    }

    /// A batch of `partition` was given up, or its sequence number is no longer valid; `doubtful` if it may have been written.
    pub(super) fn gave_up(&mut self, partition: &TopicPartition, batch: &Batch, doubtful: bool) {
        if let (Some(_), Some(queue)) = (batch.number, self.queues.get_mut(partition)) {
            queue.sequences.gave_up(doubtful);
            self.to_settle.insert(partition.clone());
        }
    }

    /// True if no batch of `partition` that has a number comes before this one. The Java client goes by the last acknowledged
    /// batch, so one that was overtaken is never the next, and is retried until it expires.
    pub(super) fn is_next(&self, partition: &TopicPartition, batch: &Batch) -> bool {
        self.queues.get(partition).is_none_or(|queue| {
            queue.is_next(batch.first_record)
                && !(self.sequencing == Sequencing::Java && queue.sequences.is_overtaken(batch.first_record))
        })
    }

    /// Lets every partition of which a batch was given up go on, if nothing of it is under way: in a new epoch if
    /// numbers are missing. Batches that wait to be sent again get new numbers then. With [`Sequencing::Strict`], those that may
    /// have been written are handed out to be given up instead.
    ///
    /// A transactional producer gives the whole transaction up instead, and its coordinator decides about the epoch.
    pub(super) fn settle(&mut self) -> Vec<Batch> {
        let mut given_up = Vec::new();
        if self.transactional || self.to_settle.is_empty() {
            return given_up;
        }
        let before = self.identity;
        for partition in std::mem::take(&mut self.to_settle) {
            let Some(queue) = self.queues.get_mut(&partition) else { continue };
            let retries = queue.batches.iter().any(|batch| batch.number.is_some());
            if queue.under_way() > 0 || !queue.sequences.settle(retries) {
                continue;
            }
            self.identity = self.identity.and_then(Identity::bumped);
            for mut batch in std::mem::take(&mut queue.batches) {
                if batch.number.take().is_some()
                    && batch.is_in_doubt()
                    && self.sequencing == Sequencing::Strict
                {
                    given_up.push(batch);
                } else {
                    queue.batches.push_back(batch);
                }
            }
            self.queues.changed(&partition);
        }
        match self.identity {
            after if after == before => {}
            // The first batch of an epoch waits for those under way. The other queues are as they were.
            Some(_) => self.queues.touch_sending(),
            None => self.queues.touch_all(),
        }
        given_up
    }

    /// The records of `batch` know their outcome: its memory is free.
    pub(super) fn complete(&mut self, batch: &mut Batch) {
        self.free += std::mem::take(&mut batch.reserved);
        self.incomplete.remove(&batch.id());
    }

    /// Takes the queued batches that are older than `delivery.timeout.ms`, in the order of their partitions.
    pub(super) fn take_expired(&mut self, now: Instant) -> Vec<(TopicPartition, Batch)> {
        let timeout = self.delivery_timeout;
        let is_expired = |created: Instant| created.after(timeout) <= now;
        let oldest = self.queues.by_age().take_while(|(_, created)| is_expired(*created));
        let partitions: BTreeSet<TopicPartition> = oldest.map(|(partition, _)| partition.clone()).collect();
        let mut expired = Vec::new();
        for partition in partitions {
            while self.first(&partition).is_some_and(|batch| is_expired(batch.created)) {
                expired.extend(self.queues.pop(&partition).map(|batch| (partition.clone(), batch)));
            }
        }
        expired
    }

    /// Takes any queued batch.
    pub(super) fn take_any(&mut self) -> Option<Batch> {
        let partition = self.queues.filled().next()?.clone();
        self.queues.pop(&partition)
    }

    /// True if every record before `number` knows its outcome.
    pub(super) fn is_complete_before(&self, number: u64) -> bool {
        self.incomplete.first().is_none_or(|(first, _)| *first >= number)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::config::Properties;
    use crate::id::ProducerId;

    fn accumulator(settings: &[(&str, &str)]) -> Accumulator {
        let given: Properties =
            settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let mut accumulator =
            Accumulator::new(&ProducerConfig::from_properties(&given).expect("settings of a test"));
        accumulator.identify(Identity { id: ProducerId(7), epoch: 0 });
        accumulator
    }

    fn partition() -> TopicPartition {
        TopicPartition::new("orders", 0)
    }

    fn record() -> Content {
        Content { key: None, value: Some(Bytes::from_static(&[0; 50])), headers: Vec::new() }
    }

    fn at(millis: u64) -> Instant {
        Instant::START.after(Duration::from_millis(millis))
    }

    fn append(accumulator: &mut Accumulator, number: u64, millis: u64) -> Option<bool> {
        append_this(accumulator, &record(), number, millis)
    }

    /// Whether it began a new batch; `None` if there was no room.
    fn append_this(
        accumulator: &mut Accumulator,
        record: &Content,
        number: u64,
        millis: u64,
    ) -> Option<bool> {
        let promise = Promise::ignored();
        accumulator
            .append(&partition(), record, number, (at(millis), Timestamp(0)), promise)
            .ok()
            .map(|appended| appended.is_new)
    }

    fn ready(accumulator: &Accumulator) -> Option<Instant> {
        accumulator.front(0)?.ready
    }

    #[test]
    fn a_batch_is_ready_when_it_has_lingered() {
        let mut accumulator = accumulator(&[("linger.ms", "5")]);
        assert_eq!(append(&mut accumulator, 0, 10), Some(true));
        assert_eq!(append(&mut accumulator, 1, 12), Some(false));
        assert_eq!(ready(&accumulator), Some(at(15)));
    }

    #[test]
    fn a_batch_is_ready_when_the_next_record_does_not_fit() {
        let mut accumulator = accumulator(&[("linger.ms", "5"), ("batch.size", "200")]);
        assert_eq!(append(&mut accumulator, 0, 10), Some(true));
        assert_eq!(append(&mut accumulator, 1, 11), Some(false));
        assert_eq!(append(&mut accumulator, 2, 12), Some(true));
        assert_eq!(ready(&accumulator), Some(at(10)));
    }

    #[test]
    fn compressed_batches_get_more_records_as_those_of_kafkas_producer_do() {
        let mut accumulator = accumulator(&[("compression.type", "zstd")]);
        let mut rng = crate::rng::Rng::from_seed(1);
        let mut counts = Vec::new();
        for number in 0..5_000 {
            let mut value = vec![0; 1_000];
            value[..300].fill_with(|| rng.next_u64().to_le_bytes()[0]);
            let record = Content { value: Some(value.into()), ..record() };
            if append_this(&mut accumulator, &record, number, 0) == Some(true) && number > 0 {
                let mut full = accumulator.take(&partition()).expect("a batch");
                assert!(full.seal().len() <= 16_384);
                counts.push(full.count);
                accumulator.landed(&partition(), &full);
                accumulator.acknowledged(&partition(), &full);
                accumulator.complete(&mut full);
            }
        }
        // What the Java client 4.4.0 put into these batches, with values of the same kind.
        assert_eq!([0, 15, 60, 100, 120].map(|batch| counts[batch]), [15, 16, 21, 29, 36]);
        assert_eq!(counts.iter().max(), Some(&47));
    }

    #[test]
    fn what_shrinks_to_nothing_does_not_fill_one_batch_for_ever() {
        let mut accumulator = accumulator(&[("compression.type", "lz4"), ("batch.size", "2000000")]);
        for _ in 0..200 {
            accumulator.estimates.learn(&partition().topic, super::super::shrinking::Share::of(0, 1));
        }
        let record = Content { value: Some(vec![0; 1 << 20].into()), ..record() };
        let mut is_new = |number| append_this(&mut accumulator, &record, number, 0) == Some(true);
        assert_eq!((0..40).filter(|number| is_new(*number)).collect::<Vec<u64>>(), [0, 31]);
    }

    #[test]
    fn part_of_a_batch_that_was_too_large_takes_no_more_records() {
        let mut accumulator = accumulator(&[]);
        for number in 0..4 {
            append(&mut accumulator, number, 0);
        }
        let whole = accumulator.take(&partition()).expect("a batch");
        accumulator.landed(&partition(), &whole);
        accumulator.put_back_parts(&partition(), 0, whole.split(200));
        assert_eq!(append(&mut accumulator, 4, 1), Some(true));
        let mut next = 0;
        while let Some(batch) = accumulator.take(&partition()) {
            assert_eq!(batch.number.map(|number| number.sequence), Some(next));
            next += batch.count;
            accumulator.landed(&partition(), &batch);
            accumulator.acknowledged(&partition(), &batch);
        }
        assert_eq!(next, 5);
    }

    #[test]
    fn a_flush_waits_for_other_partitions_after_a_batch_was_split() {
        let mut accumulator = accumulator(&[]);
        let other = TopicPartition { partition: PartitionIndex(1), ..partition() };
        append(&mut accumulator, 0, 0);
        assert!(accumulator.append(&other, &record(), 1, (at(0), Timestamp(0)), Promise::ignored()).is_ok());
        append(&mut accumulator, 2, 0);
        let whole = accumulator.take(&partition()).expect("a batch");
        accumulator.landed(&partition(), &whole);
        accumulator.put_back_parts(&partition(), 0, whole.split(1));
        for _ in 0..2 {
            let mut part = accumulator.take(&partition()).expect("a part");
            accumulator.landed(&partition(), &part);
            accumulator.acknowledged(&partition(), &part);
            accumulator.complete(&mut part);
        }
        assert!(accumulator.is_complete_before(1) && !accumulator.is_complete_before(3));
    }

    #[test]
    fn memory_is_bounded_and_freed() {
        let mut accumulator =
            accumulator(&[("batch.size", "200"), ("buffer.memory", "250"), ("linger.ms", "0")]);
        assert_eq!(append(&mut accumulator, 0, 0), Some(true));
        assert_eq!(append(&mut accumulator, 1, 0), Some(false));
        assert_eq!(append(&mut accumulator, 2, 0), None);
        let mut batch = accumulator.take(&partition()).expect("a batch");
        accumulator.complete(&mut batch);
        assert_eq!(append(&mut accumulator, 2, 0), Some(true));
    }

    #[test]
    fn with_one_request_in_flight_a_partition_gives_out_one_batch() {
        let mut accumulator =
            accumulator(&[("batch.size", "0"), ("max.in.flight.requests.per.connection", "1")]);
        append(&mut accumulator, 0, 0);
        append(&mut accumulator, 1, 0);
        let first = accumulator.take(&partition()).expect("a batch");
        assert!(accumulator.take(&partition()).is_none());
        accumulator.landed(&partition(), &first);
        accumulator.put_back(&partition(), first);
        assert_eq!(accumulator.take(&partition()).expect("a batch").first_record, 0);
    }

    #[test]
    fn a_batch_expires_after_the_delivery_timeout() {
        let mut accumulator = accumulator(&[
            ("delivery.timeout.ms", "1000"),
            ("request.timeout.ms", "500"),
            ("linger.ms", "0"),
        ]);
        append(&mut accumulator, 0, 10);
        assert_eq!(accumulator.take_expired(at(1009)).len(), 0);
        assert_eq!(accumulator.take_expired(at(1010)).len(), 1);
    }

    /// Begins a batch in this partition of `orders`.
    fn begin(accumulator: &mut Accumulator, index: i32, number: u64, millis: u64) {
        let (partition, when) = (TopicPartition::new("orders", index), (at(millis), Timestamp(0)));
        let appended = accumulator.append(&partition, &record(), number, when, Promise::ignored());
        assert!(appended.is_ok_and(|appended| appended.is_new));
    }

    #[test]
    fn batches_that_expire_together_come_in_the_order_of_their_partitions() {
        let mut accumulator = accumulator(&[("batch.size", "0")]);
        for (number, index) in (0..).zip([2, 0, 2, 1, 0, 3]) {
            begin(&mut accumulator, index, number, number);
        }
        let expired = accumulator.take_expired(at(120_003));
        assert_eq!(expired.iter().map(|(_, batch)| batch.first_record).collect::<Vec<_>>(), [1, 3, 0, 2]);
    }

    #[test]
    fn after_the_last_epoch_every_partition_waits_for_a_new_identity() {
        let mut accumulator = accumulator(&[]);
        accumulator.identify(Identity { id: ProducerId(7), epoch: i16::MAX });
        begin(&mut accumulator, 0, 0, 0);
        begin(&mut accumulator, 1, 1, 0);
        let refused = accumulator.take(&partition()).expect("a batch");
        accumulator.landed(&partition(), &refused);
        accumulator.gave_up(&partition(), &refused, false);
        while accumulator.take_touched().is_some() {}
        assert!(accumulator.front(1).is_some_and(|front| front.ready.is_some()));

        assert!(accumulator.settle().is_empty() && accumulator.lacks_identity());
        assert!(std::iter::from_fn(|| accumulator.take_touched()).any(|place| place == 1));
        assert!(accumulator.front(1).is_some_and(|front| front.ready.is_none()));
    }

    /// Two batches are under way after one that was acknowledged. The first of them is given up in doubt.
    fn with_one_in_doubt() -> (Accumulator, Batch) {
        let mut accumulator = accumulator(&[("batch.size", "0")]);
        (0..4).for_each(|number| _ = append(&mut accumulator, number, 0));
        let proof = accumulator.take(&partition()).expect("a batch");
        accumulator.landed(&partition(), &proof);
        accumulator.acknowledged(&partition(), &proof);
        let [first, second] = [(); 2].map(|()| accumulator.take(&partition()).expect("a batch"));
        accumulator.landed(&partition(), &first);
        accumulator.gave_up(&partition(), &first, true);
        assert!(accumulator.settle().is_empty() && ready(&accumulator).is_none());
        (accumulator, second)
    }

    #[test]
    fn a_partition_in_doubt_goes_on_when_a_later_batch_is_acknowledged() {
        let (mut accumulator, second) = with_one_in_doubt();
        accumulator.landed(&partition(), &second);
        accumulator.acknowledged(&partition(), &second);
        assert!(accumulator.settle().is_empty());
        let number = accumulator.take(&partition()).and_then(|batch| batch.number).expect("a batch");
        assert_eq!((number.identity.epoch, number.sequence), (0, 3));
    }

    #[test]
    fn a_partition_in_doubt_gets_a_new_epoch_when_its_last_retry_expires() {
        let (mut accumulator, second) = with_one_in_doubt();
        accumulator.landed(&partition(), &second);
        accumulator.put_back(&partition(), second);
        assert!(accumulator.settle().is_empty());
        assert_eq!(accumulator.identity().map(|identity| identity.epoch), Some(0));
        let expired = accumulator.take_expired(at(120_000));
        assert_eq!(expired.iter().map(|(_, batch)| batch.first_record).collect::<Vec<_>>(), [2, 3]);
        expired.iter().for_each(|(partition, batch)| accumulator.gave_up(partition, batch, true));
        assert!(accumulator.settle().is_empty());
        assert_eq!(accumulator.identity().map(|identity| identity.epoch), Some(1));
    }

    #[test]
    fn completion_is_known_by_record_number() {
        let mut accumulator = accumulator(&[("batch.size", "0")]);
        append(&mut accumulator, 0, 0);
        append(&mut accumulator, 1, 0);
        let mut first = accumulator.take(&partition()).expect("a batch");
        assert!(!accumulator.is_complete_before(1));
        accumulator.complete(&mut first);
        assert!(accumulator.is_complete_before(1));
        assert!(!accumulator.is_complete_before(2));
    }
}
