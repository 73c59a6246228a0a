//! The sender task: what Kafka's `Sender` thread does between two polls of its network client.
//!
//! Each turn takes in what was answered, gives up what is too old, puts blocked records into batches, sends what is
//! ready, and says when to look again. A turn is taken only when something happened; nothing polls.

use std::collections::VecDeque;
use std::hint::cold_path;
use std::rc::Rc;

use tokio::sync::oneshot::error::TryRecvError;

use super::batch::Batch;
use super::schedule::Schedule;
use super::{Obstacle, Placed, Shared, State, identity, ownership};
use crate::client::backoff::Backoff;
use crate::client::cluster::Route;
use crate::client::connection::{Call, CallError, Connection, ConnectionError, Reply};
use crate::client::outcome::{ClientError, Effect, Outcome, effect, is_stale_metadata};
use crate::driver::{Alarm, Clock as _, Platform, Spawner as _};
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicPartition};
use crate::message::{ApiKey, ProducePartition, ProduceRequest, ProducedPartition, Request, Response};
use crate::offset::Offset;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, earliest};
use crate::variant::Sequencing;

/// One Produce request under way.
struct InFlight {
    call: Call,
    sent: Instant,
    batches: Vec<(TopicPartition, Batch)>,
    /// When the oldest batch without an outcome was made, of this request and the later ones to its broker. With librdkafka's
    /// settings these may be thousands, too many to look at in each turn.
    oldest: Option<Instant>,
}

/// When the oldest of these batches without an outcome was made.
fn oldest(batches: &[(TopicPartition, Batch)]) -> Option<Instant> {
    batches.iter().filter(|(_, batch)| !batch.is_finished()).map(|(_, batch)| batch.created).min()
}

/// How one attempt to write a batch failed.
struct Failure {
    error: ClientError,
    doubtful: bool,
    retriable: bool,
}

/// Runs until the producer is closed and everything has its outcome.
pub(super) async fn run<P: Platform>(shared: Rc<Shared<P>>) {
    let mut alarm = Alarm::new(shared.platform.clock().clone());
    let mut sender = Sender {
        shared: &shared,
        in_flight: SortedMap::new(),
        left_out: SortedMap::new(),
        turns: 0,
        asked_identity: false,
    };
    let mut schedule = Schedule::default();
    while !sender.turn(&mut schedule, &mut alarm) {
        shared.signal.or(&mut alarm).await;
    }
    shared.cluster.close();
}

struct Sender<'a, P: Platform> {
    shared: &'a Rc<Shared<P>>,
    in_flight: SortedMap<NodeId, VecDeque<InFlight>>,
    /// The first partition for which the last request to a broker had no room. The next one begins there, as in Kafka.
    left_out: SortedMap<NodeId, TopicPartition>,
    turns: usize,
    /// A task is asking who this producer is.
    asked_identity: bool,
}

impl<P: Platform> Sender<'_, P> {
    /// One turn; sets the alarm for the next. True if there is nothing left to do for ever.
    fn turn(&mut self, schedule: &mut Schedule, alarm: &mut Alarm<P::Clock>) -> bool {
        let now = self.shared.now();
        self.turns = self.turns.wrapping_add(1);
        let state = &mut *self.shared.state.borrow_mut();
        self.take_answers(state, now);
        if let Some(refusal) = self.shared.cluster.refusal() {
            state.fatal.get_or_insert(refusal);
        }
        if state.aborted || state.fatal.is_some() {
            let error = state.fatal.clone().unwrap_or(ClientError::Closed);
            self.abort(state, &error);
            return true;
        }
        if self.next_expiry(state).is_some_and(|at| at <= now) {
            self.expire(state, now);
        }
        for mut batch in state.accumulator.settle() {
            cold_path();
            self.shared
                .note_failed(batch.give_up(&ClientError::Broker(ErrorCode::OutOfOrderSequenceNumber), false));
            state.accumulator.complete(&mut batch);
        }
        self.identify(state);
        let (out_of_memory, unblock) = self.place_blocked(state, now);
        // After that: what was placed just now may have partitions to announce.
        self.attend_transaction(state);
        let hurry = out_of_memory || state.closing || !state.flushes.is_empty();
        let ready = self.send_ready(state, schedule, now, hurry);
        let (accumulator, blocked) = (&state.accumulator, &state.blocked);
        // Dropping its sender ends a flush.
        state.flushes.retain(|(mark, _)| {
            !accumulator.is_complete_before(*mark)
                || blocked.front().is_some_and(|first| first.number < *mark)
        });
        let idle = state.blocked.is_empty() && state.accumulator.is_complete_before(u64::MAX);
        if state.closing && idle && self.in_flight.values().all(VecDeque::is_empty) {
            return true;
        }
        alarm.set(earliest(earliest(unblock, ready), self.next_expiry(state)));
        false
    }

    fn take_answers(&mut self, state: &mut State, now: Instant) {
        while let Some((reply, InFlight { sent, batches, .. })) = self.next_answer() {
            if matches!(reply, Ok(Some(_))) {
                self.shared
                    .sensors
                    .borrow_mut()
                    .request_latency
                    .record(now, now.since(sent).as_secs_f64() * 1000.0);
            }
            self.take_answer(state, now, &reply, batches);
        }
    }

    /// Requests of one connection end in order, so only the oldest needs a look.
    fn next_answer(&mut self) -> Option<(Reply, InFlight)> {
        self.in_flight.values_mut().find_map(|requests| {
            let reply = match requests.front_mut()?.call.try_recv() {
                Ok(reply) => reply,
                Err(TryRecvError::Empty) => return None,
                Err(TryRecvError::Closed) => Err(CallError { why: ConnectionError::Closed, sent: true }),
            };
            Some((reply, requests.pop_front()?))
        })
    }

    fn take_answer(
        &self,
        state: &mut State,
        now: Instant,
        reply: &Reply,
        batches: Vec<(TopicPartition, Batch)>,
    ) {
        if let Ok(Some(Response::Produce(response))) = reply
            && response.partitions.iter().any(|produced| produced.current_leader.is_some())
        {
            cold_path();
            let leaders = response.partitions.iter().filter_map(|produced| {
                let leader = produced.current_leader?;
                Some((produced.partition.clone(), leader))
            });
            self.shared.cluster.learn_leaders(leaders, &response.node_endpoints);
        }
        let mut next = 0;
        for (partition, mut batch) in batches {
            state.accumulator.landed(&partition, &batch);
            let outcome = outcome_of(reply, &partition, &mut next);
            if outcome.is_ok() {
                state.accumulator.acknowledged(&partition, &batch);
            }
            if batch.is_finished() {
                continue;
            }
            match outcome {
                Ok(base) => {
                    batch.succeed(&partition, base);
                    state.accumulator.complete(&mut batch);
                }
                Err(failure) => self.retry_or_give_up(state, now, &partition, batch, failure),
            }
        }
    }

    #[cold]
    fn retry_or_give_up(
        &self,
        state: &mut State,
        now: Instant,
        partition: &TopicPartition,
        mut batch: Batch,
        mut failure: Failure,
    ) {
        if failure.error == ClientError::Broker(ErrorCode::MessageTooLarge)
            && batch.count > 1
            && self.shared.config.splits_batches
        {
            let whole = batch.first_record;
            let parts = batch.split(self.shared.config.batch_size);
            return state.accumulator.put_back_parts(partition, whole, parts);
        }
        failure.retriable |= self.may_send_in_order(state, partition, &batch, &failure);
        let config = &self.shared.config;
        let stale = match &failure.error {
            ClientError::Broker(code) => is_stale_metadata(*code),
            _ => true,
        };
        if stale {
            self.shared.cluster.request_update();
        }
        let in_time = now < batch.created.after(config.delivery_timeout);
        if !failure.retriable || u64::from(batch.failures) >= config.retries || !in_time {
            let doubtful = match config.sequencing {
                Sequencing::Strict => failure.doubtful || batch.is_in_doubt(),
                Sequencing::Java => failure.retriable,
            };
            state.accumulator.gave_up(partition, &batch, doubtful);
            state.fail_transaction(&failure.error);
            state.lose(&batch);
            self.shared.note_failed(batch.give_up(&failure.error, failure.doubtful));
            state.accumulator.complete(&mut batch);
            return;
        }
        batch.note_failure(failure.error, failure.doubtful);
        self.shared.sensors.borrow_mut().retries += 1;
        let backoff = Backoff { base: config.retry_backoff, max: config.retry_backoff_max };
        batch.not_before = now.after(backoff.after(batch.failures, &mut state.rng));
        batch.failures = batch.failures.saturating_add(1);
        state.accumulator.put_back(partition, batch);
    }

    /// Whether a batch that a leader refused as out of order may be sent again. If earlier batches are pending, it is
    /// retried. If it is the next one expected, its sequence number is no longer valid: it gets a new one. With
    /// [`Sequencing::Strict`], it does not if the batch may have been written.
    fn may_send_in_order(
        &self,
        state: &mut State,
        partition: &TopicPartition,
        batch: &Batch,
        failure: &Failure,
    ) -> bool {
        let out_of_order = [ErrorCode::OutOfOrderSequenceNumber, ErrorCode::UnknownProducerId];
        let refused = matches!(&failure.error, ClientError::Broker(code) if out_of_order.contains(code));
        if !refused || batch.number.is_none() {
            return false;
        }
        if !state.accumulator.is_next(partition, batch) {
            return true;
        }
        if batch.is_transactional
            || batch.is_in_doubt() && self.shared.config.sequencing == Sequencing::Strict
        {
            return false;
        }
        state.accumulator.gave_up(partition, batch, false);
        true
    }

    /// Asks who this producer is, if that is not known, once a broker is.
    fn identify(&mut self, state: &State) {
        let lacks = state.accumulator.lacks_identity();
        if lacks && !self.asked_identity && self.shared.cluster.metadata().endpoints().next().is_some() {
            self.shared.platform.spawner().spawn("producer-id", identity::obtain(self.shared.clone()));
        } else if lacks && !self.asked_identity {
            return;
        }
        self.asked_identity = lacks;
    }

    /// What the open transaction needs besides its records: its partitions announced, and nothing more sent once it has failed.
    fn attend_transaction(&self, state: &mut State) {
        let Some(open) = &mut state.open else { return };
        if let Some(failure) = open.failure.clone() {
            return give_up_waiting(self.shared, state, &failure);
        }
        let partitions = if open.is_announcing { Vec::new() } else { state.accumulator.to_announce() };
        if !partitions.is_empty() {
            open.is_announcing = true;
            let announcing = ownership::announce(self.shared.clone(), partitions);
            self.shared.platform.spawner().spawn("producer-partitions", announcing);
        }
    }

    /// Gives up batches older than `delivery.timeout.ms`, those under way too: their answer will not be awaited.
    #[cold]
    fn expire(&mut self, state: &mut State, now: Instant) {
        let after = self.shared.config.delivery_timeout;
        for (partition, mut batch) in state.accumulator.take_expired(now) {
            let error = ClientError::DeliveryTimeout { after, last: batch.last_error() };
            // The Java client waits for the responses to later batches in any case.
            let doubtful = batch.is_in_doubt() || self.shared.config.sequencing == Sequencing::Java;
            state.accumulator.gave_up(&partition, &batch, doubtful);
            state.fail_transaction(&error);
            state.lose(&batch);
            self.shared.note_failed(batch.give_up(&error, false));
            state.accumulator.complete(&mut batch);
        }
        for request in self.in_flight.values_mut().flatten() {
            for (partition, batch) in &mut request.batches {
                if !batch.is_finished() && batch.created.after(after) <= now {
                    let error = ClientError::DeliveryTimeout { after, last: batch.last_error() };
                    state.accumulator.gave_up(partition, batch, true);
                    state.fail_transaction(&error);
                    state.lose(batch);
                    self.shared.note_failed(batch.give_up(&error, true));
                    state.accumulator.complete(batch);
                }
            }
        }
        for requests in self.in_flight.values_mut() {
            let mut so_far = None;
            for request in requests.iter_mut().rev() {
                so_far = earliest(so_far, oldest(&request.batches));
                request.oldest = so_far;
            }
        }
    }

    /// The first delivery timeout among all batches.
    #[inline(never)]
    fn next_expiry(&self, state: &State) -> Option<Instant> {
        let of_brokers = self.in_flight.values().map(|requests| requests.front()?.oldest);
        let first = of_brokers.fold(state.accumulator.oldest(), earliest);
        first.map(|created| created.after(self.shared.config.delivery_timeout))
    }

    /// Puts records that were blocked into batches, in order. Gives whether memory is what is lacking, and when the
    /// first of them has waited for too long.
    fn place_blocked(&self, state: &mut State, now: Instant) -> (bool, Option<Instant>) {
        while let Some(blocked) = state.blocked.pop_front() {
            cold_path();
            let (error, promise) = match self.shared.place(state, blocked, self.shared.platform.clock().now())
            {
                Placed::Done { .. } => continue,
                Placed::Blocked(blocked, Obstacle::Refused(error)) => (error, blocked.promise),
                Placed::Blocked(blocked, obstacle) => {
                    let deadline = blocked.deadline;
                    let out_of_memory = matches!(obstacle, Obstacle::Memory);
                    // Also for one that waits no longer: the next ones need the metadata.
                    if !out_of_memory {
                        self.shared.cluster.want(&blocked.topic);
                        self.shared.cluster.request_update();
                    }
                    if now < deadline {
                        state.blocked.push_front(*blocked);
                        return (out_of_memory, Some(deadline));
                    }
                    (ClientError::Blocked(self.shared.config.max_block), blocked.promise)
                }
            };
            state.fail_transaction(&error);
            self.shared.note_failed(1);
            promise.keep(Outcome::Failed(error));
        }
        (false, None)
    }

    /// Sends every batch that may go. Gives when the next one may.
    fn send_ready(
        &mut self,
        state: &mut State,
        schedule: &mut Schedule,
        now: Instant,
        hurry: bool,
    ) -> Option<Instant> {
        let mut next = None;
        while state.accumulator.has_batches() {
            schedule.update(&mut state.accumulator, &self.shared.cluster.metadata(), now);
            if schedule.lacks_leader() {
                self.shared.cluster.request_update();
            }
            next = earliest(next, schedule.next_ready(hurry));
            let mut sent = false;
            for (node, partitions) in schedule.ready(hurry) {
                let waiting = self.in_flight.get(&node).map_or(0, VecDeque::len);
                if waiting >= self.shared.config.max_in_flight_requests_per_connection {
                    continue;
                }
                match self.shared.cluster.route(node) {
                    Some(Route::Open(connection)) if connection.quiet_until() > now => {
                        next = earliest(next, Some(connection.quiet_until()));
                    }
                    Some(Route::Open(connection)) => {
                        sent |= self.send(state, node, &connection, partitions);
                    }
                    Some(Route::Backoff(until, _)) => next = earliest(next, Some(until)),
                    Some(Route::Opening(_)) => {}
                    None => self.shared.cluster.request_update(),
                }
            }
            if !sent {
                break;
            }
        }
        next
    }

    /// Sends one request with at most one batch a partition, up to `max.request.size`. False if there was none.
    fn send(
        &mut self,
        state: &mut State,
        node: NodeId,
        connection: &Connection,
        partitions: &SortedSet<TopicPartition>,
    ) -> bool {
        let config = &self.shared.config;
        let first = match self.left_out.remove(&node) {
            Some(left_out) => partitions.iter().take_while(|partition| **partition < left_out).count(),
            None => self.turns % partitions.len().max(1),
        };
        let mut size = 0;
        let mut batches: Vec<(TopicPartition, Batch)> = Vec::with_capacity(partitions.len());
        let room = Vec::with_capacity(partitions.len());
        let mut request = ProduceRequest::new(config.acks.code(), self.shared.ack_timeout.get(), room);
        request.transactional_id = self.shared.ownership.as_ref().map(|ownership| ownership.id.clone());
        for partition in partitions.iter().skip(first).chain(partitions.iter().take(first)) {
            let Some(bytes) = state.accumulator.first(partition).map(Batch::size_bytes) else { continue };
            if !batches.is_empty() && size + bytes > config.max_request_size {
                self.left_out.insert(node, partition.clone());
                break;
            }
            let Some(mut batch) = state.accumulator.take(partition) else { continue };
            size += batch.size_bytes();
            if let Some(leader) = self.shared.cluster.metadata().leader(partition) {
                batch.leader_epoch = leader.epoch;
            }
            let records = Some(batch.seal());
            request.partitions.push(ProducePartition { partition: partition.clone(), records });
            batches.push((partition.clone(), batch));
        }
        if batches.is_empty() {
            return false;
        }
        if let Some(open) = &mut state.open {
            open.is_known = true;
        }
        // Only librdkafka allows a delivery timeout below the request timeout.
        let call =
            connection.call(Request::Produce(request), config.request_timeout.min(config.delivery_timeout));
        let (requests, oldest) = (self.in_flight.get_or_default(&node), oldest(&batches));
        for before in
            requests.iter_mut().rev().take_while(|before| earliest(before.oldest, oldest) != before.oldest)
        {
            before.oldest = oldest;
        }
        let (sent, records) = (self.shared.now(), batches.iter().map(|(_, batch)| batch.count as f64).sum());
        self.shared.sensors.borrow_mut().sent.record(sent, records);
        requests.push_back(InFlight { call, sent, batches, oldest });
        true
    }

    /// Gives up everything: the producer was dropped, or can do nothing any more.
    #[cold]
    fn abort(&mut self, state: &mut State, error: &ClientError) {
        give_up_waiting(self.shared, state, error);
        let requests = std::mem::take(&mut self.in_flight).into_iter().flat_map(|(_, requests)| requests);
        for (_, mut batch) in requests.flat_map(|request| request.batches) {
            self.shared.note_failed(batch.give_up(error, true));
        }
        state.flushes.clear();
    }
}

/// Gives up all that is not under way.
#[cold]
fn give_up_waiting<P: Platform>(shared: &Shared<P>, state: &mut State, error: &ClientError) {
    for blocked in state.blocked.drain(..) {
        blocked.promise.keep(Outcome::Failed(error.clone()));
        shared.note_failed(1);
    }
    while let Some(mut batch) = state.accumulator.take_any() {
        state.lose(&batch);
        shared.note_failed(batch.give_up(error, false));
        state.accumulator.complete(&mut batch);
    }
}

/// What a reply says of one partition: the first offset (none with acks=0), or how the attempt failed. `next` is as for
/// [`answer_for`].
fn outcome_of(
    reply: &Reply,
    partition: &TopicPartition,
    next: &mut usize,
) -> Result<Option<Offset>, Failure> {
    let response = match reply {
        Ok(None) => return Ok(None),
        Ok(Some(Response::Produce(response))) => response,
        Ok(Some(_)) => return Err(incomplete()),
        Err(CallError { why, sent }) => {
            let retriable = !matches!(why, ConnectionError::Unsupported(_));
            return Err(Failure { error: ClientError::Connection(why.clone()), doubtful: *sent, retriable });
        }
    };
    let Some(produced) = answer_for(&response.partitions, partition, next) else {
        return Err(incomplete());
    };
    match produced.error {
        // The leader has the batch and remembers its offsets no more.
        ErrorCode::DuplicateSequenceNumber => Ok(None),
        ErrorCode::None => Ok((produced.base_offset != Offset::NONE).then_some(produced.base_offset)),
        code => Err(Failure {
            error: ClientError::Broker(code),
            doubtful: effect(code) == Effect::Possible,
            retriable: code.is_retriable(),
        }),
    }
}

/// Finds the answer for a partition. The search begins at `next` and leaves it behind what it found: answers mostly have the order
/// of their request, and there may be thousands.
fn answer_for<'a>(
    answers: &'a [ProducedPartition],
    partition: &TopicPartition,
    next: &mut usize,
) -> Option<&'a ProducedPartition> {
    let found = (*next..answers.len()).chain(0..*next).find(|at| answers[*at].partition == *partition)?;
    *next = found + 1;
    Some(&answers[found])
}

fn incomplete() -> Failure {
    Failure { error: ClientError::Incomplete(ApiKey::Produce), doubtful: true, retriable: false }
}
