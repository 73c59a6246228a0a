//! The records that the application has passed without processing them, why, and what happened to the first.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_results::application::Fault;
use tribunal_results::format::plural;

use crate::evidence::{Record, Sink, Slot};
use crate::report::nanos;
use crate::verdict::Case;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Cause {
    BeganAtTheEnd,
    NeverFetched,
    NotResumed,
    /// It is in the first, and not in the second.
    OnlyInOne(Sink, Sink),
    CommittedWhileStopping,
    CommittedWhileRefused,
    WeakAcks(i16),
    CommittedEarly,
}

impl Cause {
    fn sentence(&self, records: u64) -> String {
        let some = plural(records, "record");
        match self {
            Cause::BeganAtTheEnd => format!(
                "It never fetched {some}: without a committed offset, it began at the end of the partition (auto.offset.reset=latest)."
            ),
            Cause::NeverFetched => format!("It never fetched {some}, but continued after them."),
            Cause::NotResumed => {
                format!("It had fetched {some} without processing them, and then continued after them.")
            }
            Cause::OnlyInOne(has, lacks) => format!(
                "It writes to two places, and does not repeat the second write after a failure: {has} has {some} that {lacks} lacks."
            ),
            Cause::CommittedWhileStopping => format!(
                "When it got SIGTERM, it committed {some} whose outputs it had not written, and exited."
            ),
            Cause::CommittedWhileRefused => format!(
                "It commits before its outputs are written, or ignores their errors: while its writes were refused, it committed past {some} that never got an output."
            ),
            Cause::WeakAcks(acks) => format!(
                "It writes with acks={acks}, so it did not learn that the outputs of {some} were lost."
            ),
            Cause::CommittedEarly => format!(
                "It committed past {some} that never got an output. Check that it waits for every write, and handles its error."
            ),
        }
    }
}

fn was_active(fault: &Fault, at: Duration) -> bool {
    fault.affected > 0 && fault.span_ns.is_some_and(|(from, to)| (from..=to).contains(&nanos(at)))
}

impl Case<'_> {
    /// With the sink that lacks each, unless it was never delivered.
    pub(crate) fn lost(&self) -> BTreeMap<usize, Option<Sink>> {
        let (evidence, records) = (self.evidence, &self.evidence.records);
        let missing = self
            .learned
            .missing(evidence)
            .into_iter()
            .filter(|(record, _)| self.has_read_all && evidence.is_passed(&records[*record]));
        let skipped = (0..records.len())
            .filter(|record| records[*record].line.is_some() && evidence.is_skipped(&records[*record]));
        missing
            .map(|(record, sink)| (record, Some(sink)))
            .chain(skipped.map(|record| (record, None)))
            .collect()
    }

    fn was_refused(&self, at: Duration) -> bool {
        self.faults.iter().any(|fault| fault.action == "refuse" && was_active(fault, at))
    }

    /// The records that were both delivered and committed during one refusal of writes.
    pub(crate) fn committed_while_refused(&self) -> u64 {
        let is_within = |slot: &&Slot| {
            let span = slot.first_delivery.zip(slot.passed);
            span.is_some_and(|(from, to)| {
                self.faults
                    .iter()
                    .any(|fault| fault.action == "refuse" && was_active(fault, from) && was_active(fault, to))
            })
        };
        self.evidence.logs.values().flat_map(|log| &log.slots).filter(is_within).count() as u64
    }

    fn cause(&self, record: &Record, lacking: Option<&Sink>) -> Cause {
        let (Some(lacking), Some(Slot { deliveries, passed, .. })) = (lacking, self.evidence.slot(record))
        else {
            let log = record.place.as_ref().map(|(partition, _)| &self.evidence.logs[partition]);
            return if log.is_some_and(|log| log.was_asked_for_end) {
                Cause::BeganAtTheEnd
            } else {
                Cause::NeverFetched
            };
        };
        if let Some(has) = record.outputs.keys().next().filter(|_| deliveries.len() > 1) {
            return Cause::OnlyInOne(has.clone(), lacking.clone());
        }
        let Some(((delivered, instance), passed)) = deliveries.last().copied().zip(*passed) else {
            return Cause::NotResumed;
        };
        let life = self.lives.iter().find(|life| life.covers(instance, delivered));
        let weak = if let Sink::Topic(topic) = lacking {
            self.evidence.outputs.get(topic).filter(|acks| **acks >= 0)
        } else {
            None
        };
        let is_at_broker_fault = |fault: &Fault| {
            let (from, to) = (nanos(delivered.saturating_sub(Duration::from_secs(1))), nanos(passed));
            fault.hits_broker && fault.span_ns.is_some_and(|(began, ended)| began <= to && from <= ended)
        };
        match weak {
            _ if life.and_then(|life| life.told_to_stop).is_some_and(|told| told <= passed) => {
                Cause::CommittedWhileStopping
            }
            Some(0) => Cause::WeakAcks(0),
            _ if self.was_refused(passed) => Cause::CommittedWhileRefused,
            Some(acks) if self.faults.iter().any(is_at_broker_fault) => Cause::WeakAcks(*acks),
            _ => Cause::CommittedEarly,
        }
    }

    /// A sentence for each cause, the commonest first, and one on the first record.
    pub(crate) fn explain(&self, lost: &BTreeMap<usize, Option<Sink>>) -> Vec<String> {
        let mut counts: BTreeMap<Cause, u64> = BTreeMap::new();
        for (record, sink) in lost {
            *counts.entry(self.cause(&self.evidence.records[*record], sink.as_ref())).or_default() += 1;
        }
        let mut causes: Vec<(Cause, u64)> = counts.into_iter().collect();
        causes.sort_by_key(|(_, records)| std::cmp::Reverse(*records));
        let first = lost.keys().next().map(|first| {
            format!(
                "The first has the number {} and is at {}.",
                self.evidence.number(*first),
                self.evidence.place(*first)
            )
        });
        causes.iter().map(|(cause, records)| cause.sentence(*records)).chain(first).collect()
    }

    /// What happened to a record that was lost.
    pub(crate) fn trace(&self, index: usize, lacking: Option<&Sink>) -> Vec<(u64, String)> {
        let (evidence, record) = (self.evidence, &self.evidence.records[index]);
        let slot = evidence.slot(record).cloned().unwrap_or_default();
        let mut steps = vec![(
            record.sent,
            format!(
                "The record with the number {} is written to {}.",
                evidence.number(index),
                evidence.place(index)
            ),
        )];
        steps.extend(
            slot.deliveries.iter().map(|(at, instance)| (*at, format!("app-{instance} fetches it."))),
        );
        steps.extend(slot.passed.map(|at| (at, "The group commits an offset after it.".to_owned())));
        let last = slot
            .deliveries
            .last()
            .and_then(|(at, instance)| self.lives.iter().find(|life| life.covers(*instance, *at)));
        if let Some(life) = last {
            steps.extend(life.told_to_stop.map(|at| (at, format!("app-{} gets SIGTERM.", life.instance))));
            steps.extend(
                life.ended
                    .as_ref()
                    .map(|(at, how)| (*at, format!("The process of app-{} {}.", life.instance, how.words()))),
            );
        }
        let mut steps: Vec<(u64, String)> = steps.into_iter().map(|(at, text)| (nanos(at), text)).collect();
        let (from, to) = (nanos(record.sent), slot.passed.map_or(nanos(record.sent), nanos));
        for (fault, (began, _)) in self.faults.iter().filter_map(|fault| {
            Some((fault, fault.span_ns.filter(|(began, ended)| *began <= to && from <= *ended)?))
        }) {
            steps.push((
                began,
                format!("The fault {} begins: {} {}.", fault.name, fault.action, fault.targets.join(", ")),
            ));
        }
        steps.sort_by_key(|(at, _)| *at);
        let end = match lacking {
            Some(sink) => format!("The trial ends, and {sink} has nothing with its number."),
            None => "The trial ends, and the application has never fetched it.".to_owned(),
        };
        steps.push((nanos(self.end), end));
        steps
    }
}
