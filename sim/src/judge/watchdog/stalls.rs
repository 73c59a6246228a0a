//! The watchdogs for what does not happen in time.

use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_results::format;
use tribunal_scenario::action::Action;
use tribunal_scenario::reassignment::Placement;

use super::Watched;
use super::quiet::{Quiet, recovery, recovery_of_clients};
use crate::evidence::history::{Send, SendOutcome};
use crate::judge::measure::{Availability, Span};
use crate::judge::state::State;

impl Watched<'_> {
    /// The parts of outages that lie in one quiet time, and are longer than `patience`.
    fn overdue<'w>(
        &'w self,
        of: &'w Availability,
        patience: Duration,
    ) -> impl Iterator<Item = (&'w Quiet, Span)> {
        let shared = |quiet: &'w Quiet, outage: &Span| {
            (quiet, Span { start: quiet.span.start.max(outage.start), end: quiet.span.end.min(outage.end) })
        };
        let long = self.quiet.iter().filter(move |quiet| quiet.span.length() > patience);
        let parts = long.flat_map(move |quiet| of.outages.iter().map(move |outage| shared(quiet, outage)));
        parts.filter(move |(_, part)| part.start < part.end && part.length() > patience)
    }

    /// Whether a client shares its `transactional.id` with others.
    fn is_fenced_on_purpose(&self, client: &str) -> bool {
        let table =
            self.run.history.producers.iter().find(|it| it.name == client).and_then(|it| it.table.as_ref());
        let plan = self.plan.producers.iter().find(|it| Some(&it.name) == table);
        plan.and_then(|it| it.transaction.as_ref()).is_some_and(|transaction| transaction.shares_id)
    }

    /// Whether a partition was without a leader at the end of `patience`, or a send to it failed later or waited as long. An outage
    /// also lasts while producers without keys write elsewhere.
    fn is_missed(&self, partition: &TopicPartition, outage: Span, patience: Duration) -> bool {
        let due = outage.start.after(patience);
        let topic = |table: &Option<String>| {
            self.plan.producers.iter().find(|it| Some(&it.name) == table.as_ref()).map(|it| &it.topic)
        };
        let is_late = |send: &Send| {
            let end = send.completed.map_or(outage.end, |completed| completed.min(outage.end));
            let has_failed = send.completed == Some(end) && send.acknowledged().is_none();
            due < end && (has_failed || end.since(send.invoked) > patience)
        };
        let state = State::at(&self.run.view, due);
        state.partitions.get(partition).is_none_or(|decided| decided.leader.is_none())
            || self.run.history.load_sends().any(|(producer, send)| {
                is_late(send)
                    && send.abandoned().is_none()
                    && send.placed.is_none_or(|placed| placed == partition.partition)
                    && topic(&producer.table) == Some(&partition.topic)
            })
    }

    /// Whether a send is part of a transaction that its producer kept open for too long.
    fn is_in_expired_transaction(&self, table: Option<&String>, send: &Send) -> bool {
        let Some(plan) = self.plan.producers.iter().find(|it| Some(&it.name) == table) else { return false };
        let mut transactions = self.run.history.transactions.iter();
        let its = transactions.rfind(|it| it.producer == send.record.producer && it.began <= send.invoked);
        its.zip(send.completed)
            .is_some_and(|(its, end)| end.since(its.began) >= plan.config.transaction_timeout)
    }

    /// Whether the machines that run are enough for a partition. A transaction would need its coordinator, too.
    fn can_serve(&self, partition: &TopicPartition, at: Instant) -> bool {
        let (plan, state) = (self.plan, State::at(&self.run.view, at));
        let voters = plan.cluster.controller_ids().filter(|voter| !state.down.contains(voter)).count();
        let Some((decided, view)) =
            state.partitions.get(partition).zip(self.run.view.partitions.get(partition))
        else {
            return false;
        };
        let Some(topic) = plan.topics.iter().find(|topic| topic.name == partition.topic) else {
            return false;
        };
        let down = view.replicas.keys().filter(|replica| state.down.contains(replica)).count();
        2 * voters > usize::from(plan.cluster.controllers)
            && usize::from(topic.replication.unsigned_abs()) >= down + view.highest_min_insync_replicas
            && decided.isr.iter().chain(decided.eligible).any(|replica| !state.down.contains(replica))
            && plan
                .producers
                .iter()
                .any(|it| it.topic == topic.name && plan.first_transactional_id(&it.name).is_none())
    }
}

fn stalled(what: &str, part: Span, patience: Duration) -> String {
    format!(
        "{what} for {} from {}, although no fault prevented it; the timeouts add up to {}.",
        format::time(part.length()),
        format::moment(part.start.as_nanos()),
        format::time(patience)
    )
}

pub(super) fn of_writes(site: &Watched<'_>) -> Option<String> {
    let patience = recovery_of_clients(site.plan);
    let of_partition = site.measured.partitions.iter().find_map(|(partition, availability)| {
        let is_due = |(quiet, part): &(&Quiet, Span)| {
            (quiet.is_whole || site.can_serve(partition, part.start.after(patience)))
                && site.is_missed(partition, *part, patience)
        };
        let (_, part) = site.overdue(availability, patience).find(is_due)?;
        Some(stalled(&format!("{partition} acknowledged no write"), part, patience))
    });
    of_partition.or_else(|| {
        site.measured.clients.iter().filter(|(client, _)| !site.is_fenced_on_purpose(client)).find_map(
            |(client, availability)| {
                let (_, part) = site.overdue(availability, patience).find(|(quiet, _)| quiet.is_whole)?;
                Some(stalled(&format!("Client {client} could not write"), part, patience))
            },
        )
    })
}

pub(super) fn of_reads(site: &Watched<'_>) -> Option<String> {
    // A consumer also waits for acknowledged records that were lost.
    if site.plan.writers().any(|writer| writer.config.acks != Acks::All) {
        return None;
    }
    let patience = recovery_of_clients(site.plan);
    site.measured.readers.iter().find_map(|(reader, availability)| {
        let (_, part) = site.overdue(availability, patience).find(|(quiet, _)| quiet.is_whole)?;
        Some(stalled(&format!("Consumer {reader} received no record"), part, patience))
    })
}

pub(super) fn of_replicas(site: &Watched<'_>) -> Option<String> {
    let (plan, patience) = (site.plan, recovery(site.plan));
    let injections = || plan.faults.iter().flat_map(|fault| &fault.injections);
    let wanted = |partition: &TopicPartition| {
        let topic = plan.topics.iter().find(|topic| topic.name == partition.topic)?;
        let reassigned = injections().filter_map(|injection| match &injection.action {
            Action::Reassign { placement: Placement::Given(all), .. } => all.get(partition).map(Vec::len),
            _ => None,
        });
        reassigned.chain([usize::from(topic.replication.unsigned_abs())]).min()
    };
    let mut long = site.quiet.iter().filter(|quiet| {
        quiet.is_whole
            && quiet.span.length() > patience
            && !plan.topics.iter().any(|topic| topic.is_throttled())
    });
    long.find_map(|quiet| {
        let due = Span { start: quiet.span.start, end: quiet.span.start.after(patience) };
        let state = State::at(&site.run.view, due.end);
        let (partition, _) = state.partitions.iter().find(|(name, it)| Some(it.isr.len()) < wanted(name))?;
        Some(format!(
            "A replica of {partition} was out of sync at {}, after {} without a fault.",
            format::moment(due.end.as_nanos()),
            format::time(patience)
        ))
    })
}

pub(super) fn unknown_outcome(site: &Watched<'_>) -> Option<String> {
    let history = &site.run.history;
    let delivery = site.plan.writers().map(|writer| writer.config.delivery_timeout).max().unwrap_or_default();
    let patience = recovery_of_clients(site.plan) + delivery;
    let mut producers = history
        .producers
        .iter()
        .zip(&history.sends)
        .filter(|(producer, _)| !site.is_fenced_on_purpose(&producer.name));
    producers.find_map(|(producer, sends)| {
        sends.iter().find_map(|send| {
            let SendOutcome::Unknown(why) = &send.outcome else { return None };
            // A send that waited for earlier ones shows only that its producer is overloaded.
            let completed = send.completed.filter(|_| send.abandoned().is_none() && !why.only_waited())?;
            let why = why.explanation();
            let is_in = |quiet: &Quiet| {
                quiet.is_whole && quiet.has_settled(send.invoked, patience) && completed < quiet.span.end
            };
            let is_needless = site.quiet.iter().any(is_in)
                && !site.is_in_expired_transaction(producer.table.as_ref(), send);
            is_needless.then(|| {
                let at = format::moment(send.invoked.as_nanos());
                format!(
                    "The send of {} at {at} has an unknown outcome ({why}), although no fault affected it.",
                    producer.name
                )
            })
        })
    })
}
