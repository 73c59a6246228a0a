//! The ends of transactions, from their coordinator into the logs of their partitions (WriteTxnMarkers).
//!
//! A coordinator sends each leader one request at a time, with all ends that are for it, and again to whoever leads then until
//! the partition has it or is gone. A leader appends them with acks=all. Offsets of groups that the transaction commits count
//! from then on.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::broker::hosting::Shard as _;
use crate::broker::parked::{ParkId, Parked};
use crate::broker::produce::Appended;
use crate::broker::{Broker, Call};
use crate::error::ErrorCode;
use crate::event::Event;
use crate::group;
use crate::id::{NodeId, PartitionIndex, ProducerId, TopicName, TopicPartition};
use crate::machine::{CallError, Effects, Lane, RequestContext};
use crate::message::{
    Acks, Response, TransactionMarker, TransactionOutcome, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
    WrittenMarker,
};
use crate::record::EndMarker;
use crate::time::{Duration, Instant, Now};
use crate::transaction::{EPOCH_EACH, End, Outcome, Shard};
use crate::variant::Guard;

/// Wait before an end is sent again that its leader did not take.
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// The end of a transaction for one of its partitions.
#[derive(Clone, Debug)]
pub(in crate::broker) struct PartEnd {
    /// The partition of `__transaction_state` that decided it.
    index: PartitionIndex,
    id: String,
    producer: (ProducerId, i16),
    commit: bool,
    version: i16,
    partition: TopicPartition,
}

/// Ends that are to be sent.
#[derive(Debug, Default)]
pub(super) struct Ends {
    queued: Vec<PartEnd>,
    /// Leaders that have not answered yet.
    busy: BTreeSet<NodeId>,
    retry_at: Option<Instant>,
}

impl Ends {
    pub(super) fn retry_at(&self) -> Option<Instant> {
        self.retry_at
    }
}

/// Requests whose ends are not all committed.
pub(super) type ParkedEnds = Parked<Waiting>;

#[derive(Debug)]
pub(super) struct Waiting {
    context: RequestContext,
    /// In the order of the request. Those that are `open` hold the answer for a timeout.
    answers: Vec<(ProducerId, TransactionOutcome)>,
    /// The ends that are not committed yet, in the order of their log, and the place of their answer.
    open: BTreeMap<TopicPartition, VecDeque<(usize, Appended)>>,
}

impl Waiting {
    fn answer(self, effects: &mut Effects) {
        let (mut markers, mut places) = (Vec::new(), BTreeMap::new());
        for (producer_id, outcome) in self.answers {
            let place = *places.entry(producer_id).or_insert_with(|| {
                markers.push(WrittenMarker { producer_id, partitions: Vec::new() });
                markers.len() - 1
            });
            markers[place].partitions.push(outcome);
        }
        effects.respond(&self.context, WriteTxnMarkersResponse { markers }.into());
    }
}

impl Broker {
    /// A shard has decided these.
    pub(super) fn queue_ends(&mut self, index: PartitionIndex, ends: Vec<End>) {
        for End { id, producer, epoch, commit, version, partitions } in ends {
            let part = |partition| PartEnd {
                index,
                id: id.clone(),
                producer: (producer, epoch),
                commit,
                version,
                partition,
            };
            self.transactions.ends.queued.extend(partitions.into_iter().map(part));
        }
    }

    /// Sends what can be sent.
    pub(super) fn send_ends(&mut self, now: Now, effects: &mut Effects) {
        if self.transactions.ends.queued.is_empty() {
            return;
        }
        let mut by_leader: BTreeMap<NodeId, Vec<PartEnd>> = BTreeMap::new();
        let mut gone = Vec::new();
        for end in std::mem::take(&mut self.transactions.ends.queued) {
            if !self.transactions.shards.hosted.contains_key(&end.index) {
                // Another coordinator sends it.
                continue;
            }
            let Some(image) = self.image.partition(&end.partition) else {
                gone.push(end);
                continue;
            };
            let leader = image.leader.filter(|leader| self.endpoint(*leader).is_some());
            match leader.filter(|leader| !self.transactions.ends.busy.contains(leader)) {
                Some(leader) => by_leader.entry(leader).or_default().push(end),
                None => {
                    if leader.is_none() {
                        self.transactions.ends.retry_at = Some(now.mono.after(RETRY_AFTER));
                    }
                    self.transactions.ends.queued.push(end);
                }
            }
        }
        for (leader, ends) in by_leader {
            let Some(endpoint) = self.endpoint(leader) else { continue };
            let request = WriteTxnMarkersRequest { markers: self.markers_of(&ends) };
            let timeout = self.transactions.request_timeout;
            self.transactions.ends.busy.insert(leader);
            let call = Call::EndTransactions(leader, ends);
            self.call((leader, endpoint), Lane::Markers, call, request.into(), timeout, effects);
        }
        self.are_told(now, gone, effects);
    }

    fn markers_of(&self, ends: &[PartEnd]) -> Vec<TransactionMarker> {
        let mut markers: Vec<TransactionMarker> = Vec::new();
        for end in ends {
            let (producer_id, producer_epoch) = end.producer;
            let same = |marker: &&mut TransactionMarker| {
                (marker.producer_id, marker.producer_epoch) == (producer_id, producer_epoch)
            };
            if let Some(marker) = markers.last_mut().filter(same) {
                marker.partitions.push(end.partition.clone());
                continue;
            }
            let coordinator = self.transactions.shards.hosted.get(&end.index);
            markers.push(TransactionMarker {
                producer_id,
                producer_epoch,
                committed: end.commit,
                partitions: vec![end.partition.clone()],
                coordinator_epoch: coordinator.map_or(-1, |hosted| hosted.epoch().0),
                transaction_version: i8::try_from(end.version).unwrap_or(0),
            });
        }
        markers
    }

    /// A leader has answered, or will not.
    pub(in crate::broker) fn on_ended(
        &mut self,
        now: Now,
        (leader, ends): (NodeId, Vec<PartEnd>),
        outcome: Result<Response, CallError>,
        effects: &mut Effects,
    ) {
        self.transactions.ends.busy.remove(&leader);
        let written = match outcome {
            Ok(Response::WriteTxnMarkers(response)) => response.markers,
            Ok(_) | Err(_) => Vec::new(),
        };
        let mut errors = BTreeMap::new();
        for marker in &written {
            for outcome in &marker.partitions {
                errors.entry((marker.producer_id, &outcome.partition)).or_insert(outcome.error);
            }
        }
        let error_of = |end: &PartEnd| errors.get(&(end.producer.0, &end.partition)).copied();
        // A producer or a coordinator of a later epoch has been there: then this end was, too.
        let later = match self.settings.variant.transaction_marker_retry {
            Guard::On => {
                [ErrorCode::InvalidProducerEpoch, ErrorCode::TransactionCoordinatorFenced].as_slice()
            }
            Guard::Off => &[],
        };
        let is_there =
            |end: &PartEnd| error_of(end).is_some_and(|error| !error.is_error() || later.contains(&error));
        let (told, again): (Vec<PartEnd>, Vec<PartEnd>) = ends.into_iter().partition(is_there);
        if !again.is_empty() {
            self.transactions.ends.retry_at = Some(now.mono.after(RETRY_AFTER));
            self.transactions.ends.queued.extend(again);
        }
        self.are_told(now, told, effects);
        if self.transactions.ends.retry_at.is_none() {
            self.send_ends(now, effects);
        }
    }

    /// These partitions have their end, or are gone.
    fn are_told(&mut self, now: Now, ends: Vec<PartEnd>, effects: &mut Effects) {
        let mut by_id: BTreeMap<(PartitionIndex, String, (ProducerId, i16)), Vec<TopicPartition>> =
            BTreeMap::new();
        for end in ends {
            by_id.entry((end.index, end.id, end.producer)).or_default().push(end.partition);
        }
        for ((index, id, producer), partitions) in by_id {
            let Ok(shard) = self.transactions.shards.of(index) else { continue };
            let mut out = Outcome::default();
            shard.told(now, &id, producer, &partitions, &mut out);
            Shard::carry_out(self, now, index, out, effects);
        }
    }

    pub(super) fn resend_ends(&mut self, now: Now, effects: &mut Effects) {
        if self.transactions.ends.retry_at.take_if(|at| *at <= now.mono).is_some() {
            self.send_ends(now, effects);
        }
    }

    /// A coordinator ends transactions in partitions that are led here.
    pub(super) fn on_write_ends(
        &mut self,
        now: Now,
        context: RequestContext,
        request: &WriteTxnMarkersRequest,
        effects: &mut Effects,
    ) {
        let mut waiting = Waiting { context, answers: Vec::new(), open: BTreeMap::new() };
        for marker in &request.markers {
            for partition in &marker.partitions {
                let error = match self.end_here(now, marker, partition, effects) {
                    Ok(appended) => {
                        waiting
                            .open
                            .entry(partition.clone())
                            .or_default()
                            .push_back((waiting.answers.len(), appended));
                        ErrorCode::RequestTimedOut
                    }
                    Err(error) => error,
                };
                waiting
                    .answers
                    .push((marker.producer_id, TransactionOutcome { partition: partition.clone(), error }));
            }
        }
        if waiting.open.is_empty() {
            return waiting.answer(effects);
        }
        let deadline = now.mono.after(self.transactions.request_timeout);
        let partitions = waiting.open.keys().cloned().collect();
        self.transactions.ended.park(waiting.context.connection, waiting, partitions, deadline);
    }

    fn end_here(
        &mut self,
        now: Now,
        marker: &TransactionMarker,
        partition: &TopicPartition,
        effects: &mut Effects,
    ) -> Result<Appended, ErrorCode> {
        let replica = self.replicas.get(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        replica.leader()?;
        if replica.is_under_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let (producer, epoch) = (marker.producer_id, marker.producer_epoch);
        let producers = replica.log().producers();
        let is_repeated =
            producers.epoch(producer) == Some(epoch) && !producers.is_in_transaction(producer, epoch);
        let has_offsets = partition.topic.as_str() == TopicName::CONSUMER_OFFSETS;
        if has_offsets && group::Shard::shards(self).of(partition.partition).is_err() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let end = EndMarker { commit: marker.committed, coordinator_epoch: marker.coordinator_epoch };
        let variant = self.settings.variant;
        let is_strict = i16::from(marker.transaction_version) >= EPOCH_EACH
            && variant.transaction_marker_check == Guard::On;
        if is_strict && is_repeated && variant.transaction_marker_retry == Guard::Off {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        let appended = self.append_with(partition.clone(), effects, |replica, io, effects| {
            replica.end_transaction(now, (producer, epoch), end, is_strict, io, effects)
        })?;
        if variant.transaction_guard == Guard::On {
            self.transactions.held.ended(partition, producer, epoch);
        }
        let (partition, at) = (partition.clone(), appended.end().plus(-1));
        let index = partition.partition;
        effects.note(Event::TransactionEnded { partition, producer, epoch, committed: end.commit, at });
        if has_offsets && let Ok(shard) = group::Shard::shards(self).of(index) {
            shard.end_transaction(producer, end.commit).into_iter().for_each(|told| effects.note(told));
        }
        Ok(appended)
    }

    /// Looks at this partition in every request that waits for it. A request may have thousands of others.
    pub(in crate::broker) fn release_ends(&mut self, partition: &TopicPartition, effects: &mut Effects) {
        for id in self.transactions.ended.waiting_on(partition) {
            let Some(Waiting { answers, open, .. }) = self.transactions.ended.get_mut(id) else { continue };
            let Some(ends) = open.get_mut(partition) else { continue };
            while let Some((place, appended)) = ends.front()
                && let Some(outcome) = appended.outcome(self.replicas.get(partition), Acks::All)
            {
                answers[*place].1.error = outcome.err().unwrap_or(ErrorCode::None);
                ends.pop_front();
            }
            if ends.is_empty() {
                open.remove(partition);
            }
            if open.is_empty() {
                self.answer_ends(id, effects);
            }
        }
    }

    fn answer_ends(&mut self, id: ParkId, effects: &mut Effects) {
        if let Some(waiting) = self.transactions.ended.take(id) {
            waiting.answer(effects);
        }
    }

    pub(super) fn expire_ends(&mut self, now: Now, effects: &mut Effects) {
        while let Some(id) = self.transactions.ended.expired(now.mono) {
            self.answer_ends(id, effects);
        }
    }
}
