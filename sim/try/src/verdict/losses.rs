//! The records that the application has passed without processing them, where, why, and what happened to the first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::TopicName;
use tribunal_results::application::Fault;
use tribunal_results::format::{listed, plural};

use super::Case;
use super::report::nanos;
use crate::evidence::logs::{Slot, in_words};
use crate::evidence::{Record, Sink};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Cause {
    BeganAtTheEnd,
    IgnoredItsOffset,
    NewGroup,
    NeverFetched,
    /// It has fewer outputs there than others of its line.
    OnlySome(Sink),
    NotResumed,
    /// No record of its line is in this output.
    Filtered(Sink),
    /// It is in the first, and not in the second.
    OnlyInOne(Sink, Sink),
    CommittedWhileStopping,
    CommittedWhileRefused,
    /// With the name of the error.
    GaveUp(&'static str),
    /// With the target of the fault.
    DependencyFailed(String),
    WeakAcks(i16),
    CommittedEarly,
    ConfirmedEarly,
}

impl Cause {
    /// `attempts` is how often most records were refused.
    fn sentence(&self, records: u64, attempts: u32) -> String {
        let some = plural(records, "record");
        match self {
            Cause::BeganAtTheEnd => format!(
                "It never fetched {some}: without a committed offset, it began at the end of the partition (auto.offset.reset=latest)."
            ),
            Cause::IgnoredItsOffset => format!(
                "It never fetched {some}: it began at the end of the partition, although its group had committed an offset."
            ),
            Cause::OnlySome(sink) => format!(
                "It committed past {some} that got only some of their outputs in {sink}. It must commit after the last write."
            ),
            Cause::NewGroup => format!(
                "It skipped {some}: it uses a new group id at each start, and so begins at the end of the partition."
            ),
            Cause::NeverFetched => format!("It never fetched {some}, but continued after them."),
            Cause::NotResumed => {
                format!("It had fetched {some} without processing them, and then continued after them.")
            }
            Cause::Filtered(sink) => format!(
                "{some} came from lines of the input that never reach {sink}, even without a fault. If it filters them on purpose, leave out --output."
            ),
            Cause::OnlyInOne(has, lacks) => format!(
                "It writes to two places, and does not repeat the second write after a failure: {has} has {some} that {lacks} lacks."
            ),
            Cause::CommittedWhileStopping => format!(
                "When it got SIGTERM, it committed {some} whose outputs it had not written, and exited."
            ),
            Cause::CommittedWhileRefused => format!(
                "It commits before its outputs are written, or ignores their errors: while its writes were refused, it committed past {some} that never got an output."
            ),
            Cause::GaveUp(error) if attempts > 1 => format!(
                "For {some}, it tried the write {attempts} times and then committed past the record. After an error such as {error}, it must keep trying, stop, or use a dead letter queue."
            ),
            Cause::GaveUp(error) => format!(
                "It ignores errors: its writes were refused with {error}, and it committed past {some} all the same."
            ),
            Cause::DependencyFailed(target) => format!(
                "It commits before its work is done, or ignores errors: while the {target} was failing, it committed past {some} that never got a result."
            ),
            Cause::WeakAcks(acks) => format!(
                "It writes with acks={acks}, so it did not learn that the outputs of {some} were lost."
            ),
            Cause::CommittedEarly => {
                format!(
                    "It committed past {some} that never got an output. Check that it waits for every write, and handles its error."
                )
            }
            Cause::ConfirmedEarly => format!(
                "It confirmed {some} that Kafka never acknowledged. It must wait for the write and report its error, or keep the record until it is written."
            ),
        }
    }
}

fn was_active(fault: &Fault, from: Duration, to: Duration) -> bool {
    fault.affected > 0
        && fault.span_ns.is_some_and(|(began, ended)| began <= nanos(to) && nanos(from) <= ended)
}

impl Case<'_> {
    /// With the sink that lacks each, unless it was never delivered.
    pub(super) fn lost(&self) -> BTreeMap<usize, Option<Sink>> {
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

    /// The topic of the application from which a record should have come to a sink: a topic for retries that it has got into, or else
    /// the usual one. For a list, any part of the application can be the writer.
    fn source<'s>(&'s self, record: &'s Record, sink: Option<&Sink>) -> Option<&'s TopicName> {
        let detours = record.sinks().filter(|other| {
            !self.learned.sinks.contains_key(other)
                && other.topic().is_some_and(|topic| self.evidence.logs.is_read(topic))
        });
        let last = detours.max_by_key(|other| record.output(other).and_then(|output| output.first_attempt));
        last.and_then(Sink::topic)
            .or_else(|| self.learned.sinks.get(sink.filter(|sink| sink.topic().is_some())?)?.source.as_ref())
    }

    /// In a pipeline, who should have written these records to their sinks, as the end of a sentence.
    pub(super) fn steps<'s>(&self, records: impl Iterator<Item = (&'s usize, &'s Sink)>) -> String {
        let (evidence, has_services) = (self.evidence, self.setup.services.len() > 1);
        let step = |(source, sink): (Option<&TopicName>, &Sink)| {
            let writers = &evidence.targets.get(sink.topic()?)?.instances;
            let sources: Vec<&TopicName> =
                source.map_or_else(|| evidence.logs.inputs.iter().collect(), |topic| vec![topic]);
            let groups = sources
                .iter()
                .flat_map(|topic| evidence.logs.readers(topic))
                .map(|(id, _)| id)
                .collect::<BTreeSet<_>>();
            let who = match has_services || groups.is_empty() {
                true => {
                    listed(writers.iter().map(|instance| self.setup.who(*instance)).collect::<BTreeSet<_>>())
                }
                false => {
                    format!("the group {}", groups.into_iter().cloned().collect::<Vec<_>>().join(" or "))
                }
            };
            Some(if sources.is_empty() {
                format!("in {who}, before {sink}")
            } else {
                format!("in {who}, between {} and {sink}", listed(sources))
            })
        };
        let all: BTreeSet<_> = records
            .map(|(record, sink)| (self.source(&evidence.records[*record], Some(sink)), sink))
            .collect();
        let is_pipeline = has_services || evidence.outputs().any(|(topic, _)| evidence.logs.is_read(topic));
        let steps: Vec<String> = all.into_iter().filter(|_| is_pipeline).filter_map(step).collect();
        if steps.is_empty() { String::new() } else { format!(", {}", steps.join(", and ")) }
    }

    /// The records that were both delivered and committed during one refusal of writes.
    pub(super) fn committed_while_refused(&self) -> u64 {
        let is_within = |slot: &&Slot| {
            slot.first_delivery.zip(slot.passed).is_some_and(|(from, to)| {
                let is_of_writes = |fault: &&Fault| {
                    fault.action == "refuse" && fault.targets.iter().any(|target| target.contains("Produce"))
                };
                self.faults
                    .iter()
                    .filter(is_of_writes)
                    .any(|fault| was_active(fault, from, from) && was_active(fault, to, to))
            })
        };
        let logs = &self.evidence.logs;
        logs.read()
            .filter(|(partition, _)| logs.inputs.contains(&partition.topic))
            .flat_map(|(_, log)| &log.slots)
            .filter(is_within)
            .count() as u64
    }

    fn cause(&self, record: &Record, lacking: Option<&Sink>) -> Cause {
        let (source, output) = (
            self.source(record, lacking),
            lacking.and_then(|sink| record.output(sink)).cloned().unwrap_or_default(),
        );
        let weak = lacking.and_then(|sink| self.evidence.targets.get(sink.topic()?)?.weak_acks);
        if let Some(acks) = weak.filter(|acks| output.acknowledged.is_some() || *acks == 0) {
            return Cause::WeakAcks(acks);
        }
        let Some((place, slot)) = record.places_in(source).last().zip(self.evidence.slot(record, source))
        else {
            return Cause::ConfirmedEarly;
        };
        let (logs, topic) = (&self.evidence.logs, &place.0.topic);
        let (was_asked_for_end, groups) = (
            logs.partitions[&place.0].was_asked_for_end,
            logs.groups.values().filter(|group| group.topics.contains(topic)).count(),
        );
        if was_asked_for_end && output.first_attempt.is_none() && groups > logs.readers(topic).count() {
            return Cause::NewGroup;
        }
        let (Some(lacking), Some((delivered, instance))) = (lacking, slot.deliveries.last().copied()) else {
            return match (was_asked_for_end, logs.had_offset(&place.0, record.sent)) {
                (true, true) => Cause::IgnoredItsOffset,
                (true, false) => Cause::BeganAtTheEnd,
                (false, _) => Cause::NeverFetched,
            };
        };
        if record.has(lacking) {
            return Cause::OnlySome(lacking.clone());
        }
        let beside = record.sinks().find(|other| self.learned.depth(other) == self.learned.depth(lacking));
        // With several groups, the other place may be that of another.
        if let Some(has) = beside.filter(|_| slot.deliveries.len() > 1 && groups < 2) {
            return Cause::OnlyInOne(has.clone(), lacking.clone());
        }
        let Some(passed) = slot.passed else { return Cause::NotResumed };
        let told_to_stop = self
            .lives
            .iter()
            .find(|life| life.covers(instance, delivered))
            .and_then(|life| life.told_to_stop);
        let failing = self
            .faults
            .iter()
            .filter(|fault| was_active(fault, delivered, passed))
            .flat_map(|fault| &fault.targets);
        let is_refusal = |fault: &Fault| fault.action == "refuse" && was_active(fault, passed, passed);
        match (output.denials, failing.into_iter().find(|target| target.starts_with("dependency "))) {
            (Some((_, last, error)), _) if last <= passed => Cause::GaveUp(error.name()),
            _ if told_to_stop.is_some_and(|told| told <= passed) => Cause::CommittedWhileStopping,
            (_, Some(target)) => Cause::DependencyFailed(target.clone()),
            _ if *lacking != Sink::Listed && self.faults.iter().any(is_refusal) => {
                Cause::CommittedWhileRefused
            }
            _ => Cause::CommittedEarly,
        }
    }

    /// A sentence for each cause, the commonest first, and one on the first record.
    pub(super) fn explain(&self, lost: &BTreeMap<usize, Option<Sink>>) -> Vec<String> {
        let (mut counts, mut attempts) = (BTreeMap::<Cause, u64>::new(), BTreeMap::<u32, u64>::new());
        let productive = self.evidence.productive();
        for (record, sink) in
            lost.iter().map(|(record, sink)| (&self.evidence.records[*record], sink.as_ref()))
        {
            let filtered = sink.filter(|sink| {
                !productive.contains(&(record.line, *sink)) && self.evidence.is_delivered(record)
            });
            let cause =
                filtered.map_or_else(|| self.cause(record, sink), |sink| Cause::Filtered(sink.clone()));
            *counts.entry(cause).or_default() += 1;
            if let Some((count, ..)) = sink.and_then(|sink| record.output(sink)?.denials) {
                *attempts.entry(count).or_default() += 1;
            }
        }
        let attempts = attempts.into_iter().max_by_key(|(_, records)| *records).map_or(0, |(count, _)| count);
        let mut causes: Vec<(Cause, u64)> = counts.into_iter().collect();
        causes.sort_by_key(|(_, records)| std::cmp::Reverse(*records));
        let first = lost.first_key_value().map(|(first, sink)| {
            let record = &self.evidence.records[*first];
            let place = record.places_in(self.source(record, sink.as_ref())).last();
            let place = place.map(|place| format!(" and is at {}", in_words(place))).unwrap_or_default();
            format!("The first has the number {}{place}.", self.evidence.number(*first))
        });
        causes.iter().map(|(cause, records)| cause.sentence(*records, attempts)).chain(first).collect()
    }

    /// What happened to a record that was lost.
    pub(super) fn trace(&self, index: usize, lacking: Option<&Sink>) -> Vec<(u64, String)> {
        let (evidence, record) = (self.evidence, &self.evidence.records[index]);
        let source = self.source(record, lacking);
        let (slot, name) = (evidence.slot(record, source).cloned().unwrap_or_default(), |instance| {
            self.setup.instance_name(instance)
        });
        let given = record.places.first().map_or_else(
            || "given to the service, which confirms it".to_owned(),
            |place| format!("written to {}", in_words(place)),
        );
        let mut steps =
            vec![(record.sent, format!("The record with the number {} is {given}.", evidence.number(index)))];
        let before = source.and_then(|topic| record.output(&Sink::Topic(topic.clone())));
        steps.extend(before.and_then(|output| {
            Some((
                output.last_attempt?,
                format!("The application writes it to {}.", in_words(output.places.last()?)),
            ))
        }));
        steps.extend(
            slot.deliveries.iter().map(|(at, instance)| (*at, format!("{} fetches it.", name(*instance)))),
        );
        let output = lacking.and_then(|sink| record.output(sink)).cloned().unwrap_or_default();
        let result =
            if output.acknowledged.is_some() { "and the leader takes it" } else { "without success" };
        steps.extend(
            output
                .last_attempt
                .map(|at| (at, format!("The application sends its output for the last time, {result}."))),
        );
        steps.extend(slot.passed.map(|at| (at, "The group commits an offset after it.".to_owned())));
        if let Some(life) = slot
            .deliveries
            .last()
            .and_then(|(at, instance)| self.lives.iter().find(|life| life.covers(*instance, *at)))
        {
            steps.extend(life.told_to_stop.map(|at| (at, format!("{} gets SIGTERM.", name(life.instance)))));
            steps.extend(
                life.ended.as_ref().map(|(at, how)| {
                    (*at, format!("The process of {} {}.", name(life.instance), how.words()))
                }),
            );
        }
        let mut steps: Vec<(u64, String)> = steps.into_iter().map(|(at, text)| (nanos(at), text)).collect();
        let last = slot.passed.max(output.last_attempt).unwrap_or(record.sent);
        for fault in self.faults.iter().filter(|fault| was_active(fault, record.sent, last)) {
            let text =
                format!("The fault {} begins: {} {}.", fault.name, fault.action, fault.targets.join(", "));
            steps.extend(fault.span_ns.map(|(began, _)| (began, text)));
        }
        steps.sort_by_key(|(at, _)| *at);
        let end = match lacking {
            Some(sink) if record.has(sink) => {
                format!("The trial ends, and {sink} has only some of its outputs.")
            }
            Some(sink) => format!("The trial ends, and {sink} has nothing with its number."),
            None => "The trial ends, and the application has never fetched it.".to_owned(),
        };
        steps.push((nanos(self.end), end));
        steps
    }
}
