//! The first records of a transaction in a partition: the leader asks the coordinator before it takes them (KIP-890; Kafka's
//! `VerificationStateEntry`).
//!
//! Otherwise a request that arrives late would open a transaction that nobody ends. Producers of the newer protocol leave it
//! to the leader to add the partition to the transaction; for others it only asks whether the partition is part of it.
//!
//! Requests of one producer wait for each other, so that its records keep their order. What the coordinator has said counts for
//! one request and as long as nothing ended in between: a guard is lifted by the first records and by any end, and an answer
//! for a guard that is not there any more is void (KAFKA-14884).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::broker::Broker;
use crate::broker::produce::Incoming;
use crate::error::ErrorCode;
use crate::id::{ProducerId, TopicName, TopicPartition};
use crate::machine::{Effects, RequestContext};
use crate::message::{PartitionsToAdd, Request, TransactionOutcome, TxnOffsetCommitRequest};
use crate::record::BatchWriter;
use crate::time::{Duration, Instant, Now};

/// Guards that hold for a request, by partition.
pub(in crate::broker) type Guards = BTreeMap<TopicPartition, u64>;

/// What a partition remembers of a producer whose transaction it does not have yet.
#[derive(Clone, Copy, Debug)]
struct Guard {
    token: u64,
    epoch: i16,
    /// The lowest sequence number seen: records behind it must not overtake.
    lowest: i32,
    /// Each transaction has an epoch of its own.
    epoch_each: bool,
    since: Instant,
}

/// Requests that are held back, by producer.
#[derive(Debug, Default)]
pub(super) struct Held {
    requests: BTreeMap<ProducerId, VecDeque<HeldRequest>>,
    guards: BTreeMap<(TopicPartition, ProducerId), Guard>,
    /// When to ask again for whom.
    retries: BTreeSet<(Instant, ProducerId)>,
    last_token: u64,
}

#[derive(Debug)]
struct HeldRequest {
    context: RequestContext,
    content: Content,
    epoch: i16,
    since: Instant,
    guards: Guards,
}

#[derive(Debug)]
enum Content {
    Produce(Incoming),
    Offsets(TxnOffsetCommitRequest),
}

impl Content {
    /// `transactional.id`.
    fn id(&self) -> &str {
        match self {
            Content::Produce(Incoming { request, .. }) => {
                request.transactional_id.as_deref().unwrap_or_default()
            }
            Content::Offsets(request) => &request.transactional_id,
        }
    }
}

impl HeldRequest {
    /// Whether its producer leaves it to the leader to add partitions.
    fn is_epoch_each(&self) -> bool {
        match self.content {
            Content::Produce(..) => self.context.api_version >= 12,
            Content::Offsets(_) => self.context.api_version >= 5,
        }
    }
}

impl Held {
    pub(super) fn retry_at(&self) -> Option<Instant> {
        self.retries.first().map(|(at, _)| *at)
    }

    /// Begins to guard a partition, or goes on.
    fn guard(&mut self, partition: &TopicPartition, producer: ProducerId, found: Guard) -> u64 {
        self.last_token += 1;
        let fresh = Guard { token: self.last_token, ..found };
        let guard = self.guards.entry((partition.clone(), producer)).or_insert(fresh);
        if found.epoch > guard.epoch {
            (guard.epoch, guard.lowest) = (found.epoch, found.lowest);
        } else if found.epoch == guard.epoch {
            guard.lowest = guard.lowest.min(found.lowest);
        }
        guard.token
    }

    /// Forgets the guards of producers that were refused and did not come back (`producer.id.expiration.ms`).
    pub(super) fn expire_guards(&mut self, now: Instant, expiration: Duration) {
        self.guards.retain(|_, guard| now.since(guard.since) < expiration);
    }

    /// A transaction has ended in a partition. Where each has an epoch of its own, the next one may have begun already.
    pub(super) fn ended(&mut self, partition: &TopicPartition, producer: ProducerId, epoch: i16) {
        let key = (partition.clone(), producer);
        if self.guards.get(&key).is_some_and(|guard| !(guard.epoch_each && guard.epoch == epoch)) {
            self.guards.remove(&key);
        }
    }
}

impl Broker {
    /// Holds a Produce request back if it has records of a transaction; gives it back if not.
    pub(in crate::broker) fn hold_produce(
        &mut self,
        now: Now,
        context: RequestContext,
        incoming: Incoming,
        effects: &mut Effects,
    ) -> Option<(RequestContext, Incoming)> {
        let parts = incoming.request.partitions.iter();
        let writers = parts.filter_map(|part| BatchWriter::of(part.records.as_ref()?));
        let Some(writer) = writers.into_iter().find(|writer| writer.is_transactional) else {
            return Some((context, incoming));
        };
        self.hold(now, context, Content::Produce(incoming), (writer.producer, writer.epoch), effects);
        None
    }

    /// Holds offsets back until their transaction knows that it has them.
    pub(in crate::broker) fn hold_offsets(
        &mut self,
        now: Now,
        context: RequestContext,
        request: TxnOffsetCommitRequest,
        effects: &mut Effects,
    ) {
        let producer = (request.producer_id, request.producer_epoch);
        self.hold(now, context, Content::Offsets(request), producer, effects);
    }

    fn hold(
        &mut self,
        now: Now,
        context: RequestContext,
        content: Content,
        (producer, epoch): (ProducerId, i16),
        effects: &mut Effects,
    ) {
        let held = HeldRequest { context, content, epoch, since: now.mono, guards: Guards::new() };
        let queue = self.transactions.held.requests.entry(producer).or_default();
        queue.push_back(held);
        if queue.len() == 1 {
            self.verify_next(now, producer, effects);
        }
    }

    /// Asks for the first request of a producer, or carries it out if there is nothing to ask.
    fn verify_next(&mut self, now: Now, producer: ProducerId, effects: &mut Effects) {
        loop {
            let queue = self.transactions.held.requests.get_mut(&producer);
            let Some(mut held) = queue.and_then(VecDeque::pop_front) else {
                self.transactions.held.requests.remove(&producer);
                return;
            };
            let partitions = self.guard_partitions(now, producer, &mut held);
            if partitions.is_empty() {
                self.carry_on(now, producer, held, &BTreeMap::new(), effects);
                continue;
            }
            let adding = PartitionsToAdd {
                transactional_id: held.content.id().to_owned(),
                producer_id: producer,
                producer_epoch: held.epoch,
                verify_only: !held.is_epoch_each(),
                partitions: partitions.clone(),
            };
            let Some(coordinator) = self.coordinator_of(&adding.transactional_id) else {
                let refused = partitions.into_iter().map(|it| (it, ErrorCode::CoordinatorNotAvailable));
                self.carry_on(now, producer, held, &refused.collect(), effects);
                continue;
            };
            if let Some(queue) = self.transactions.held.requests.get_mut(&producer) {
                queue.push_front(held);
            }
            return self.ask_to_add(coordinator, vec![adding], effects);
        }
    }

    /// The partitions of a request that do not have the transaction yet.
    fn guard_partitions(
        &mut self,
        now: Now,
        producer: ProducerId,
        held: &mut HeldRequest,
    ) -> Vec<TopicPartition> {
        let epoch_each = held.is_epoch_each();
        if !epoch_each && !self.settings.config.transaction.partition_verification_enable {
            return Vec::new();
        }
        let wanted: Vec<(TopicPartition, i32)> = match &held.content {
            Content::Produce(Incoming { request, .. }) => {
                let parts = request.partitions.iter();
                let writers = parts.filter_map(|part| Some((part, BatchWriter::of(part.records.as_ref()?)?)));
                let its =
                    writers.filter(|(_, writer)| writer.is_transactional && writer.producer == producer);
                its.map(|(part, writer)| (part.partition.clone(), writer.sequence)).collect()
            }
            Content::Offsets(request) => {
                let topic = TopicName::new(TopicName::CONSUMER_OFFSETS);
                let index = self.partition_of_key(topic.as_str(), &request.group_id);
                index.map(|partition| (TopicPartition { topic, partition }, 0)).into_iter().collect()
            }
        };
        let mut needed = Vec::new();
        for (partition, lowest) in wanted {
            let Some(replica) = self.replicas.get(&partition).filter(|replica| replica.leader().is_ok())
            else {
                continue;
            };
            let producers = replica.log().producers();
            let is_old = producers.epoch(producer).is_some_and(|known| held.epoch < known);
            if is_old || producers.is_in_transaction(producer, held.epoch) {
                continue;
            }
            let guard = Guard { token: 0, epoch: held.epoch, lowest, epoch_each, since: now.mono };
            let token = self.transactions.held.guard(&partition, producer, guard);
            held.guards.insert(partition.clone(), token);
            needed.push(partition);
        }
        needed
    }

    /// Goes on with the first request of a producer, by what the coordinator has said, if it has answered.
    pub(super) fn take_answer(
        &mut self,
        now: Now,
        producer: ProducerId,
        answer: Option<Vec<TransactionOutcome>>,
        effects: &mut Effects,
    ) {
        let Some(held) = self.transactions.held.requests.get_mut(&producer).and_then(VecDeque::pop_front)
        else {
            return;
        };
        let mut errors: BTreeMap<TopicPartition, ErrorCode> = match answer {
            Some(outcomes) => {
                outcomes.into_iter().map(|outcome| (outcome.partition, outcome.error)).collect()
            }
            None => {
                held.guards.keys().map(|partition| (partition.clone(), ErrorCode::NetworkException)).collect()
            }
        };
        errors.retain(|_, error| error.is_error());
        let config = &self.settings.config.transaction;
        let is_early = now.mono.since(held.since) < config.add_partitions_retry_backoff_max;
        if held.is_epoch_each()
            && is_early
            && errors.values().any(|error| *error == ErrorCode::ConcurrentTransactions)
        {
            // The transaction before is just ending, which takes less than the producer would wait.
            let at = now.mono.after(config.add_partitions_retry_backoff);
            self.transactions.held.retries.insert((at, producer));
            if let Some(queue) = self.transactions.held.requests.get_mut(&producer) {
                queue.push_front(held);
            }
            return;
        }
        self.carry_on(now, producer, held, &errors, effects);
        self.verify_next(now, producer, effects);
    }

    pub(super) fn verify_again(&mut self, now: Now, effects: &mut Effects) {
        while let Some((at, producer)) = self.transactions.held.retries.first().copied()
            && at <= now.mono
        {
            self.transactions.held.retries.pop_first();
            self.verify_next(now, producer, effects);
        }
    }

    /// Does what was held back, but for the partitions that are refused.
    fn carry_on(
        &mut self,
        now: Now,
        producer: ProducerId,
        held: HeldRequest,
        errors: &BTreeMap<TopicPartition, ErrorCode>,
        effects: &mut Effects,
    ) {
        let epoch_each = held.is_epoch_each();
        let HeldRequest { context, content, guards, .. } = held;
        match content {
            Content::Produce(incoming) => {
                let version = context.api_version;
                let said = |error: &ErrorCode| to_producer(*error, epoch_each, version);
                let errors =
                    errors.iter().map(|(partition, error)| (partition.clone(), said(error))).collect();
                self.append_all(now, context, incoming, Some(&(guards, errors)), effects);
            }
            Content::Offsets(request) => {
                let lifted = guards.iter().any(|(partition, token)| {
                    let guard = self.transactions.held.guards.get(&(partition.clone(), producer));
                    guard.is_none_or(|guard| guard.token != *token)
                });
                let error = errors.values().next().map(|error| to_committer(*error, context.api_version));
                let error = error.or(lifted.then_some(ErrorCode::InvalidTxnState));
                let request = Request::from(request);
                match error {
                    Some(error) => self.refuse_group_request(&context, request, error, effects),
                    None => {
                        for partition in guards.into_keys() {
                            self.transactions.held.guards.remove(&(partition, producer));
                        }
                        self.on_group_request(now, &context, request, effects);
                    }
                }
            }
        }
    }

    /// Whether the first records of a transaction may be appended, by what the coordinator has said; lifts the guard.
    pub(in crate::broker) fn pass_guard(
        &mut self,
        partition: &TopicPartition,
        writer: &BatchWriter,
        guards: &Guards,
    ) -> Result<(), ErrorCode> {
        let Some(replica) = self.replicas.get(partition) else { return Err(ErrorCode::NotLeaderOrFollower) };
        if replica.log().is_cutting() {
            // It does not know its producers yet, and the errors below are final.
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let producers = replica.log().producers();
        let known = producers.epoch(writer.producer);
        if producers.is_in_transaction(writer.producer, writer.epoch)
            || known.is_some_and(|known| writer.epoch < known)
        {
            return Ok(());
        }
        let key = (partition.clone(), writer.producer);
        let guard = self.transactions.held.guards.get(&key).copied();
        let guard = guard.filter(|guard| guards.get(partition) == Some(&guard.token));
        match guard {
            Some(guard) if writer.sequence > guard.lowest => Err(ErrorCode::OutOfOrderSequenceNumber),
            Some(guard) if guard.epoch_each && known.is_none() && writer.sequence != 0 => {
                Err(ErrorCode::OutOfOrderSequenceNumber)
            }
            Some(_) => {
                self.transactions.held.guards.remove(&key);
                Ok(())
            }
            None if !self.settings.config.transaction.partition_verification_enable => Ok(()),
            None => Err(ErrorCode::InvalidTxnState),
        }
    }
}

/// What is said of offsets whose transaction the coordinator refuses.
fn to_committer(error: ErrorCode, version: i16) -> ErrorCode {
    /// The first version of TxnOffsetCommit whose producers know TRANSACTION_ABORTABLE.
    const ABORTABLE: i16 = 4;
    match error {
        // Older producers would not come back for it (KAFKA-14402).
        ErrorCode::NetworkException => ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE => ErrorCode::InvalidTxnState,
        error => error,
    }
}

/// What a producer is told of a coordinator's refusal. Older ones retry only what they knew before.
fn to_producer(error: ErrorCode, epoch_each: bool, version: i16) -> ErrorCode {
    /// The first version of Produce whose producers know TRANSACTION_ABORTABLE.
    const ABORTABLE: i16 = 11;
    match error {
        ErrorCode::NetworkException
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::NotEnoughReplicas,
        ErrorCode::ConcurrentTransactions if !epoch_each => ErrorCode::NotEnoughReplicas,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE => ErrorCode::InvalidTxnState,
        error => error,
    }
}
