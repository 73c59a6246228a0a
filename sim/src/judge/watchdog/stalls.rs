//! The watchdogs for what does not happen in time.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_results::format;

use super::quiet::{Quiet, first_overtaken, recovery, recovery_of_clients};
use super::reach::Reach;
use super::{Stall, Watched};
use crate::evidence::fault::{FaultRecord, listed};
use crate::evidence::history::{Send, SendOutcome};
use crate::judge::measure::{Availability, STOP_MIN, Span, active};
use crate::judge::state::State;

/// The parts of outages that lie in a time, and are longer than `patience`.
fn overdue(of: &Availability, within: Span, patience: Duration) -> impl Iterator<Item = Span> {
    let parts = of
        .outages
        .iter()
        .map(move |it| Span { start: within.start.max(it.start), end: within.end.min(it.end) });
    parts.filter(move |part| part.start < part.end && part.length() > patience)
}

impl Watched<'_> {
    /// The first such part in a time without faults.
    fn overdue_when_quiet(&self, of: &Availability, patience: Duration) -> Option<Span> {
        self.quiet.iter().find_map(|quiet| overdue(of, quiet.span, patience).next())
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
}

const NO_FAULT: &str = "no fault prevented it";
const OVERTAKEN: &str = " A later batch had overtaken one that the producer retried until `delivery.timeout.ms`, as in Kafka (KAFKA-15591).";
const ENOUGH: &str = "enough brokers and controllers could reach each other";

fn stalled(what: &str, part: Span, although: &str, patience: Duration) -> String {
    format!(
        "{what} for {} from {}, although {although}; the timeouts add up to {}.",
        format::time(part.length()),
        format::moment(part.start.as_nanos()),
        format::time(patience)
    )
}

pub(super) fn of_writes(site: &Watched<'_>) -> Option<String> {
    let (patience, times) =
        (recovery_of_clients(site.plan), Reach::of_writers(site.plan, site.run, site.until));
    let of_partition = site.measured.partitions.iter().find_map(|(partition, availability)| {
        let what = format!("{partition} acknowledged no write");
        times.iter().find_map(|reach| {
            let part = overdue(availability, reach.span, patience).find(|part| {
                (reach.is_whole() || reach.serves(partition, part.start.after(patience)))
                    && site.is_missed(partition, *part, patience)
            })?;
            Some(stalled(&what, part, if reach.is_whole() { NO_FAULT } else { ENOUGH }, patience))
        })
    });
    of_partition.or_else(|| {
        site.measured.clients.iter().filter(|(client, _)| !site.is_fenced_on_purpose(client)).find_map(
            |(client, availability)| {
                let part = site.overdue_when_quiet(availability, patience)?;
                Some(stalled(&format!("Client {client} could not write"), part, NO_FAULT, patience))
            },
        )
    })
}

/// The faults that were active in a time, for the end of a sentence.
fn during(site: &Watched<'_>, part: Span) -> String {
    const NAMED_MAX: usize = 3;
    let overlaps = |fault: &&FaultRecord| active(fault, site.run.end()).is_some_and(|it| it.overlaps(&part));
    let words = |fault: &FaultRecord| {
        let action = fault.planned(site.plan).map_or("", |(_, injection)| injection.action.name());
        format!("{action} of {}", listed(BTreeSet::from_iter(&fault.targets)))
    };
    let mut all: Vec<String> = site.run.faults.iter().filter(overlaps).map(words).collect();
    all.dedup();
    if all.len() > NAMED_MAX {
        let more = format::plural((all.len() - NAMED_MAX) as u64, "more fault");
        all.splice(NAMED_MAX.., [more]);
    }
    match all.is_empty() {
        true => "while no fault was active".to_owned(),
        false => format!("during {}", all.join(" and ")),
    }
}

/// The longest time in which a partition acknowledged no write, and the faults did not rule one out.
pub(super) fn longest_of_writes(site: &Watched<'_>) -> Option<Stall> {
    let times = Reach::of_writers(site.plan, site.run, None);
    let mut parts: Vec<(Span, &TopicPartition)> = Vec::new();
    for (partition, availability) in &site.measured.partitions {
        for reach in &times {
            for part in overdue(availability, reach.span, Duration::ZERO) {
                match parts.last_mut() {
                    _ if reach.rules_out(partition, part.start.after(part.length() / 2)) => {}
                    Some((last, of))
                        if *of == partition
                            && last.end == part.start
                            && is_within_one(availability, *last, part) =>
                    {
                        last.end = part.end;
                    }
                    _ => parts.push((part, partition)),
                }
            }
        }
    }
    parts.sort_by_key(|(part, _)| Reverse(part.length()));
    let (part, partition) = parts.into_iter().find(|(part, partition)| {
        part.length() > STOP_MIN && site.is_missed(partition, *part, part.length() / 2)
    })?;
    let is_known_bug = first_overtaken(site.plan, &site.run.history).is_some_and(|at| at < part.end);
    let text = format!(
        "{partition} acknowledged no write for {} from {}, {}.{}",
        format::time(part.length()),
        format::moment(part.start.as_nanos()),
        during(site, part),
        if is_known_bug { OVERTAKEN } else { "" }
    );
    Some(Stall { length: part.length(), text })
}

/// Whether no write was acknowledged between two parts of outages.
fn is_within_one(of: &Availability, first: Span, second: Span) -> bool {
    of.outages.iter().any(|it| it.start <= first.start && second.end <= it.end)
}

pub(super) fn of_reads(site: &Watched<'_>) -> Option<String> {
    // A consumer also waits for acknowledged records that were lost, and for its quota.
    if site.plan.writers().any(|writer| writer.config.acks != Acks::All)
        || site.plan.consumers.iter().any(|table| table.quota.is_some())
    {
        return None;
    }
    let (patience, times) =
        (recovery_of_clients(site.plan), Reach::of_readers(site.plan, site.run, site.until));
    site.measured.readers.iter().find_map(|(reader, availability)| {
        times.iter().find_map(|reach| {
            let is_due = |part: &Span| reach.is_whole() || reach.serves_readers(part.start.after(patience));
            let part = overdue(availability, reach.span, patience).find(is_due)?;
            let although = if reach.is_whole() { NO_FAULT } else { ENOUGH };
            Some(stalled(&format!("Consumer {reader} received no record"), part, although, patience))
        })
    })
}

pub(super) fn of_replicas(site: &Watched<'_>) -> Option<String> {
    let (plan, patience) = (site.plan, recovery(site.plan));
    let mut long = site.quiet.iter().filter(|quiet| {
        quiet.span.length() > patience && !plan.topics.iter().any(|topic| topic.is_throttled())
    });
    long.find_map(|quiet| {
        let due = Span { start: quiet.span.start, end: quiet.span.start.after(patience) };
        let state = State::at(&site.run.view, due.end);
        let (partition, _) =
            state.partitions.iter().find(|(name, it)| Some(it.isr.len()) < plan.fewest_replicas(name))?;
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
            let is_in =
                |quiet: &Quiet| quiet.has_settled(send.invoked, patience) && completed < quiet.span.end;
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
