//! Keeping ISRs true: the periodic lag check, and the conversation with the controller (KIP-497).
//!
//! One request is on its way at a time. What is proposed meanwhile goes with the next one, all at once (Kafka's
//! `AlterPartitionManager`): after a restart every follower of a broker comes back into sync in the same moment.

use std::collections::{BTreeMap, BTreeSet};
use std::hint::cold_path;

use super::{Broker, Call};
use crate::epoch::BrokerEpoch;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{NodeId, PartitionIndex, TopicId, TopicPartition};
use crate::machine::{CallError, Effects, Lane, Wakeup};
use crate::message::{AlterPartitionRequest, PartitionAlteration, Response};
use crate::replica::Leader;
use crate::time::{Duration, Instant, Now, earliest};
use crate::variant::ControllerChange;

/// Wait before a proposal that nobody answered is sent again (Kafka's AlterPartitionManager: 50 ms).
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// A longer wait for a controller is worth telling: the others have elected a new one by then.
const SILENT_FROM: Duration = Duration::from_secs(3);

/// Most partitions in one request: what they change has to fit into one batch of the metadata log.
const PROPOSALS_MAX: usize = 10_000;

/// When lag is checked next, and what the controller is to be asked.
#[derive(Debug, Default)]
pub(super) struct IsrChecks {
    next_check: Option<Instant>,
    /// Partitions with a proposal that was not sent yet, or has to be sent again.
    unsent: BTreeSet<TopicPartition>,
    in_flight: bool,
    /// With [`ControllerChange::AfterFailure`]: the controller that is asked, even if another is known to be active.
    controller: Option<NodeId>,
    /// Since when a request is on its way.
    since: Option<Instant>,
    /// Nothing is sent before: a proposal has failed.
    retry_at: Option<Instant>,
}

impl IsrChecks {
    /// The broker leads something: followers must be watched, every `replica.lag.time.max.ms` / 2 as in Kafka.
    pub(super) fn schedule(&mut self, now: Now, lag_time_max: Duration) {
        if self.next_check.is_none() {
            self.next_check = Some(now.mono.after(lag_time_max / 2));
        }
    }

    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        earliest(self.next_check, self.retry_at).map(|at| (at, Wakeup::IsrCheck))
    }
}

impl Broker {
    pub(super) fn check_isr(&mut self, now: Now, effects: &mut Effects) {
        if self.isr.next_check.is_some_and(|at| at <= now.mono) {
            cold_path();
            self.isr.next_check = Some(now.mono.after(self.settings.config.replica_lag_time_max / 2));
            for partition in self.unsettled() {
                if let Some(replica) = self.replicas.get_mut(&partition) {
                    replica.maybe_shrink_isr(now, &self.image, effects);
                }
                self.propose_isr(&partition, effects);
            }
        }
        if self.isr.retry_at.is_some_and(|at| at <= now.mono) {
            cold_path();
            self.isr.retry_at = None;
            self.send_proposals(effects);
        }
        if self.isr.controller.is_none() && self.serves() {
            self.isr.controller = Some(self.controller().0);
        }
        if self.isr.in_flight {
            self.isr.since.get_or_insert(now.mono);
        }
    }

    /// The partitions led from here whose ISR may have to change. To take the others would end their rest, and the next fetches
    /// would look at every one of them.
    fn unsettled(&self) -> Vec<TopicPartition> {
        let unsettled = self.replicas.iter().filter(|(_, replica)| replica.may_need_another_isr());
        unsettled.map(|(partition, _)| partition.clone()).collect()
    }

    /// Sends the partition's proposal, if it has one that is not on its way, as soon as it may.
    pub(super) fn propose_isr(&mut self, partition: &TopicPartition, effects: &mut Effects) {
        // Taken as for a change: while a proposal waits, no follower rests.
        let leader = self.replicas.get_mut(partition).and_then(|replica| replica.leader().ok());
        if leader.is_some_and(Leader::has_unsent_proposal) {
            self.isr.unsent.insert(partition.clone());
            self.send_proposals(effects);
        }
    }

    fn send_proposals(&mut self, effects: &mut Effects) {
        if self.isr.in_flight || self.isr.retry_at.is_some() {
            return;
        }
        let mut sent = Vec::new();
        let mut alterations = Vec::new();
        while sent.len() < PROPOSALS_MAX
            && let Some(partition) = self.isr.unsent.pop_first()
        {
            let Some(replica) = self.replicas.get_mut(&partition) else { continue };
            let Some(new_isr) = replica.take_proposal() else { continue };
            alterations.push(PartitionAlteration {
                topic: replica.topic_id(),
                partition: partition.partition,
                leader_epoch: replica
                    .leader()
                    .ok()
                    .and_then(Leader::wanted_epoch)
                    .unwrap_or(replica.leader_epoch()),
                new_isr,
                leader_recovery_state: 0,
                partition_epoch: replica.partition_epoch(),
            });
            sent.push((replica.topic_id(), partition));
        }
        if sent.is_empty() {
            return;
        }
        let request = AlterPartitionRequest {
            broker: self.settings.node,
            broker_epoch: self.lifecycle.broker_epoch().unwrap_or(BrokerEpoch::NONE),
            partitions: alterations,
        };
        self.isr.in_flight = true;
        let call = Call::AlterPartition(sent);
        match self
            .isr
            .controller
            .filter(|_| self.settings.variant.controller_change == ControllerChange::AfterFailure)
        {
            Some(controller) => {
                let to = (controller, self.settings.voters[&controller].clone());
                self.call(
                    to,
                    Lane::Isr,
                    call,
                    request.into(),
                    self.settings.config.controller_socket_timeout,
                    effects,
                );
            }
            None => self.call_controller(call, request, effects),
        }
    }

    /// Success needs nothing: the committed ISR arrives with the metadata, and until then the proposal stays in
    /// the maximal ISR.
    pub(super) fn on_altered(
        &mut self,
        now: Now,
        sent: Vec<(TopicId, TopicPartition)>,
        outcome: Result<Response, CallError>,
        effects: &mut Effects,
    ) {
        self.isr.in_flight = false;
        let has_failed = outcome.is_err();
        let (of_all, altered) = match outcome {
            Ok(Response::AlterPartition(response)) if response.error.is_error() => {
                (Some(response.error), Vec::new())
            }
            Ok(Response::AlterPartition(response)) => (None, response.partitions),
            Ok(_) | Err(_) => (None, Vec::new()),
        };
        let waited = self.isr.since.take().map_or(Duration::ZERO, |since| now.mono.since(since));
        if (has_failed || of_all == Some(ErrorCode::NotController))
            && let Some(controller) = self.isr.controller.take()
            && waited > SILENT_FROM
        {
            effects.note(Event::ControllerSilent { controller, waited });
        }
        let answers: BTreeMap<(TopicId, PartitionIndex), ErrorCode> =
            altered.iter().map(|altered| ((altered.topic, altered.partition), altered.error)).collect();
        for (topic, partition) in sent {
            let error = answers.get(&(topic, partition.partition)).copied().or(of_all);
            if error == Some(ErrorCode::None) {
                continue;
            }
            let Some(replica) = self.replicas.get_mut(&partition) else { continue };
            let before = super::Marks::of(replica);
            replica.proposal_failed(now, error, effects);
            self.isr.retry_at = Some(now.mono.after(RETRY_BACKOFF));
            self.after_change(now, &partition, before, effects);
        }
        self.send_proposals(effects);
    }
}
