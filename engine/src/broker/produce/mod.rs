//! Produce: append to leaders, then wait for what `acks` asks.
//!
//! acks=0 is not answered. acks=1 waits until the leader's own log has the records in the page cache, acks=all
//! until the high watermark has passed them. A leader that loses the lead meanwhile answers
//! NOT_LEADER_OR_FOLLOWER, which says nothing about the records' fate. A batch that an idempotent producer sent
//! before is answered like a new one, with its old offsets, once they are what `acks` asks.
//!
//! Kafka writes, and flushes if `flush.messages` says so, before it reads the next request of a connection, also with acks=0. What a
//! disk cannot keep up with then waits in the socket. In the disk's queue it would fill the memory and hold up the followers' fetches,
//! and with them other topics. So here acks=0 waits like acks=1 when flushes or appends heap up. It also waits if a part of it was left
//! out: the whole request stays in memory until the other parts are written, but only those count as appends.
//!
//! The timeout of a request limits how long it waits for other replicas. Kafka has written the records before that time
//! begins, so nobody is told that time is up before they are written. Else a short timeout would let requests in faster than the disk
//! takes them.

mod ahead;
mod appended;
mod waiting;

use std::collections::BTreeMap;

pub(super) use ahead::CheckedAhead;
pub(super) use appended::Appended;
pub(super) use waiting::ParkedProduces;
use waiting::Waiting;

use super::Broker;
use super::parked::ParkId;
use super::transactions::Guards;
use super::validate::Refusal;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::TopicPartition;
use crate::log::{Checked, LogIo};
use crate::machine::{Effect, Effects, RequestContext};
use crate::message::{
    Acks, LeaderIdAndEpoch, ProducePartition, ProduceRequest, ProduceResponse, ProducedPartition, Request,
};
use crate::offset::Offset;
use crate::record::{BatchWriter, RecordBatch};
use crate::replica::Replica;
use crate::sorted::SortedMap;
use crate::time::{Now, Timestamp};

/// The first version that is told of a new leader (KIP-951).
const NEW_LEADERS: i16 = 10;

/// What coordinators have said of the transactions of a request: guards that hold, and partitions that are refused.
pub(super) type Permission = (Guards, BTreeMap<TopicPartition, ErrorCode>);

/// A request whose records are not appended yet.
#[derive(Debug)]
pub(super) struct Incoming {
    pub(super) request: ProduceRequest,
    acks: Acks,
    checked: CheckedAhead,
}

impl Broker {
    pub(super) fn on_produce(
        &mut self,
        now: Now,
        context: RequestContext,
        request: ProduceRequest,
        effects: &mut Effects,
    ) {
        let checked = std::mem::take(&mut self.checked_ahead);
        let Some(acks) = Acks::from_code(request.acks) else {
            let refused = |part: ProducePartition| refused(part.partition, ErrorCode::InvalidRequiredAcks);
            let partitions = request.partitions.into_iter().map(refused).collect();
            return effects.respond(&context, ProduceResponse::new(partitions).into());
        };
        let incoming = Incoming { request, acks, checked };
        if incoming.request.transactional_id.is_none() {
            return self.append_all(now, context, incoming, None, effects);
        }
        if let Some((context, incoming)) = self.hold_produce(now, context, incoming, effects) {
            self.append_all(now, context, incoming, Some(&Permission::default()), effects);
        }
    }

    /// Appends what a request brings, but for the partitions that are refused. Only a transaction needs a permission.
    pub(super) fn append_all(
        &mut self,
        now: Now,
        context: RequestContext,
        Incoming { request, acks, mut checked }: Incoming,
        permission: Option<&Permission>,
        effects: &mut Effects,
    ) {
        let parts = request.partitions.len();
        let (mut answers, mut open) = (Vec::with_capacity(parts), SortedMap::new());
        let guards = permission.filter(|_| request.transactional_id.is_some()).map(|(guards, _)| guards);
        for part in last_of_each(request.partitions) {
            let partition = part.partition.clone();
            let appended = match permission.and_then(|(_, errors)| errors.get(&partition)) {
                Some(error) => Err((*error).into()),
                None => self.append(now, (acks, context.api_version, guards), part, &mut checked, effects),
            };
            answers.push(match appended {
                Ok(appended) => {
                    let partition = appended.partition.clone();
                    open.insert(partition.clone(), (answers.len(), appended));
                    refused(partition, ErrorCode::RequestTimedOut)
                }
                Err(refusal) => self.refused(partition, refusal),
            });
        }
        if acks == Acks::None && open.len() == parts {
            let mut replicas = open.keys().filter_map(|partition| self.replicas.get(partition));
            if !self.is_disk_behind() && !replicas.any(|replica| replica.log().holds_writers()) {
                return finish_unacknowledged(context, false, effects);
            }
        }
        // A retry may be acknowledged already.
        open.retain(|partition, (place, appended)| {
            let Some(answer) = judge(self.replicas.get(partition), acks, appended, effects) else {
                return true;
            };
            answers[*place] = answer;
            false
        });
        let waiting = Waiting { context, acks, answers, open, is_late: false };
        if waiting.open.is_empty() {
            return self.answer_produce(waiting, effects);
        }
        self.produces.park(waiting, now.mono.after(request.timeout));
    }

    /// Checks one batch and appends it to its leader.
    fn append(
        &mut self,
        now: Now,
        (acks, version, guards): (Acks, i16, Option<&Guards>),
        part: ProducePartition,
        checked: &mut CheckedAhead,
        effects: &mut Effects,
    ) -> Result<Appended, Refusal> {
        let replica = self.replica(&part.partition)?;
        // The replica's own name is told from itself by its address, and the one from the request letter by letter.
        let partition = replica.partition().clone();
        replica.leader()?;
        if partition.topic.is_internal() {
            // Coordinators alone write there.
            return Err(ErrorCode::InvalidTopicException.into());
        }
        let batch = checked.check(part, &replica.config(), version, now.wall)?;
        if acks == Acks::All && replica.refuses_acks_all() {
            return Err(ErrorCode::NotEnoughReplicas.into());
        }
        if batch.is_transactional() {
            // Kafka asks whether the client may use the transactional id, and there is none.
            let guards = guards.ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
            self.pass_guard(&partition, &BatchWriter::from(&batch), guards)?;
        }
        let log_append_time =
            if batch.is_log_append_time() { self.append_time(&partition, &batch) } else { Timestamp::NONE };
        let (bytes, records) = (batch.size(), batch.record_count());
        let appended = self.append_with(partition, effects, |replica, io, effects| {
            replica.append(now, batch, io, effects)
        })?;
        let sensors = self.sensors.of(&appended.partition.topic);
        sensors.bytes_in.record(now.mono, bytes as f64);
        sensors.messages_in.record(now.mono, records.into());
        Ok(Appended { log_append_time, ..appended })
    }

    /// The time that readers find on a stamped batch. One that is sent again keeps the time of its first append.
    #[cold]
    fn append_time(&self, partition: &TopicPartition, batch: &RecordBatch) -> Timestamp {
        match self.replicas.get(partition).map(|replica| replica.log().check_producer(batch)) {
            Some(Ok(Checked::Duplicate(first))) => first.timestamp,
            _ => batch.max_timestamp(),
        }
    }

    /// Appends to a leader what `append` says.
    pub(super) fn append_with(
        &mut self,
        partition: TopicPartition,
        effects: &mut Effects,
        append: impl FnOnce(&mut Replica, &mut LogIo, &mut Effects) -> Result<(Offset, Offset), ErrorCode>,
    ) -> Result<Appended, ErrorCode> {
        let replica = self.replicas.get_mut(&partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let mut io = std::mem::take(&mut self.spare_io);
        let (base, last) = append(replica, &mut io, effects)?;
        let epoch = replica.leader_epoch();
        self.submit(&partition, io, effects);
        Ok(Appended { partition, epoch, base, last, log_append_time: Timestamp::NONE })
    }

    /// Answers the requests for which a change of this partition was the last thing missing. A request may have thousands of others.
    pub(super) fn release_produces(&mut self, partition: &TopicPartition, effects: &mut Effects) {
        if self.produces.is_empty() {
            return;
        }
        let has_outcome =
            |appended: &Appended, acks| appended.outcome(self.replicas.get(partition), acks).is_some();
        let is_written = |appended: &Appended| !appended.is_unwritten(self.replicas.get(partition));
        for id in self.produces.due(partition, has_outcome, is_written) {
            if let Some(waiting) = self.produces.get(id)
                && let Some((_, appended)) = waiting.open.get(partition)
                && let Some(answer) = judge(self.replicas.get(partition), waiting.acks, appended, effects)
            {
                self.produces.settle(id, answer);
            }
            self.respond_if_settled(id, effects);
        }
    }

    fn respond_if_settled(&mut self, id: ParkId, effects: &mut Effects) {
        let Some(waiting) = self.produces.get(id) else { return };
        let is_given_up = |(_, appended): &(usize, Appended)| {
            waiting.is_late && !appended.is_unwritten(self.replicas.get(&appended.partition))
        };
        if waiting.open.values().all(is_given_up)
            && let Some(waiting) = self.produces.take(id)
        {
            self.answer_produce(waiting, effects);
        }
    }

    fn answer_produce(&self, waiting: Waiting, effects: &mut Effects) {
        if waiting.acks == Acks::None {
            let has_failed = waiting.answers.iter().any(|answer| answer.error.is_error());
            return finish_unacknowledged(waiting.context, has_failed, effects);
        }
        let mut partitions = waiting.answers;
        if waiting.context.api_version >= NEW_LEADERS {
            partitions.iter_mut().for_each(|produced| self.name_leader(produced));
        }
        let leaders = partitions.iter().filter_map(|produced| Some(produced.current_leader?.leader));
        let node_endpoints = self.endpoints_of(leaders);
        effects.respond(&waiting.context, ProduceResponse { partitions, node_endpoints }.into());
    }

    /// Says who leads instead, if that is known (KIP-951).
    fn name_leader(&self, produced: &mut ProducedPartition) {
        if produced.error == ErrorCode::NotLeaderOrFollower
            && let Some(image) = self.image.partition(&produced.partition)
            && let Some(leader) = image.leader.filter(|leader| *leader != self.settings.node)
        {
            produced.current_leader = Some(LeaderIdAndEpoch { leader, epoch: image.leader_epoch });
        }
    }

    /// What is said of a batch that is not appended. Of one whose records were looked at, also where the log begins.
    fn refused(&self, partition: TopicPartition, refusal: Refusal) -> ProducedPartition {
        let is_of_records = matches!(
            refusal.error,
            ErrorCode::InvalidRecord
                | ErrorCode::InvalidTimestamp
                | ErrorCode::OutOfOrderSequenceNumber
                | ErrorCode::InvalidProducerEpoch
        );
        let looked_at = is_of_records && !refusal.is_of_request;
        let replica = self.replicas.get(&partition).filter(|_| looked_at);
        let log_start_offset = replica.map_or(Offset::NONE, |replica| replica.log().start_offset());
        ProducedPartition { log_start_offset, ..refused(partition, refusal) }
    }

    pub(super) fn expire_produces(&mut self, now: Now, effects: &mut Effects) {
        while let Some(id) = self.produces.expire(now.mono) {
            let Some(Waiting { acks, open, .. }) = self.produces.get(id) else { continue };
            let known = open.iter().filter_map(|(partition, (_, appended))| {
                judge(self.replicas.get(partition), *acks, appended, effects)
            });
            for answer in known.collect::<Vec<_>>() {
                self.produces.settle(id, answer);
            }
            self.respond_if_settled(id, effects);
        }
    }
}

/// Whether the next request of the connection may be appended while this one waits for the disk and the followers.
///
/// Only for idempotent producers: when a leader changes, all that waits is sent again, and others would get more duplicates than from
/// Kafka. Not within transactions: a request may be held for its coordinator, and the next would pass it.
pub(super) fn may_overlap(request: &Request) -> bool {
    let Request::Produce(request) = request else { return false };
    let mut batches = request.partitions.iter().map(|part| part.records.as_deref().unwrap_or_default());
    request.transactional_id.is_none()
        && Acks::from_code(request.acks) == Some(Acks::All)
        && batches.all(|batch| BatchWriter::of(batch).is_some_and(|writer| writer.producer.0 >= 0))
}

/// Of a partition that is there twice Kafka takes the last records only.
fn last_of_each(parts: Vec<ProducePartition>) -> Vec<ProducePartition> {
    // Nearly every request names its partitions in order.
    if parts.is_sorted_by(|one, next| one.partition < next.partition) {
        return parts;
    }
    let mut places: BTreeMap<TopicPartition, usize> = BTreeMap::new();
    let mut last: Vec<ProducePartition> = Vec::with_capacity(parts.len());
    for part in parts {
        match places.get(&part.partition) {
            Some(place) => last[*place] = part,
            None => {
                places.insert(part.partition.clone(), last.len());
                last.push(part);
            }
        }
    }
    last
}

/// The outcome of appended records, once it is known.
fn judge(
    replica: Option<&Replica>,
    acks: Acks,
    appended: &Appended,
    effects: &mut Effects,
) -> Option<ProducedPartition> {
    let outcome = appended.outcome(replica, acks)?;
    let partition = appended.partition.clone();
    if acks == Acks::None && outcome != Err(ErrorCode::KafkaStorageError) {
        // Nobody is told, so nothing is acknowledged. A lead that moved meanwhile is no failure: Kafka would have been done before.
        return Some(ProducedPartition::new(partition));
    }
    if let Err(error) = outcome {
        return Some(refused(partition, error));
    }
    let replica = replica?;
    let leader = replica.leader().ok()?;
    effects.note(Event::Acknowledged {
        partition: partition.clone(),
        base: appended.base,
        last: appended.last,
        epoch: leader.epoch(),
        acks,
        isr: leader.isr().to_vec(),
    });
    Some(ProducedPartition {
        base_offset: appended.base,
        log_append_time: appended.log_append_time,
        log_start_offset: replica.log().start_offset(),
        ..ProducedPartition::new(partition)
    })
}

/// acks=0 has no answer; an error closes the connection, which is all the producer can be told.
fn finish_unacknowledged(context: RequestContext, has_failed: bool, effects: &mut Effects) {
    if has_failed {
        let reason = "acks=0 request failed";
        return effects.push(Effect::Close { connection: context.connection, reason });
    }
    effects.push(Effect::Respond { context, response: None });
}

fn refused(partition: TopicPartition, refusal: impl Into<Refusal>) -> ProducedPartition {
    let Refusal { error, message, records, .. } = refusal.into();
    ProducedPartition {
        error,
        error_message: message,
        record_errors: records,
        ..ProducedPartition::new(partition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::ProducerId;
    use crate::record::{BatchBuilder, Compression};
    use crate::time::Duration;

    /// A request with a batch for each producer id.
    fn request(producers: &[i64]) -> ProduceRequest {
        let part = |(index, producer): (i32, &i64)| {
            let mut batch = BatchBuilder::new(Compression::None);
            batch.set_producer(ProducerId(*producer), 0, 0);
            batch.push(Timestamp(0), None, Some(b"value"), &[]);
            ProducePartition { partition: TopicPartition::new("orders", index), records: Some(batch.build()) }
        };
        ProduceRequest::new(-1, Duration::from_secs(30), (0..).zip(producers).map(part).collect())
    }

    #[test]
    fn only_idempotent_requests_outside_of_transactions_overlap() {
        let idempotent = || request(&[7, 7]);
        assert!(may_overlap(&idempotent().into()));
        let alone = [
            request(&[7, -1]),
            ProduceRequest { transactional_id: Some("till".into()), ..idempotent() },
            ProduceRequest { acks: 0, ..idempotent() },
        ];
        assert_eq!(alone.map(|request| may_overlap(&request.into())), [false; 3]);
    }
}
