//! From what a trial has seen to its result.

use std::time::Duration;

use tribunal_results::application::{Activity, ApplicationTrial, Lane, Progress};
use tribunal_results::format::{count, listed, plural};

use super::Case;
use crate::evidence::logs::Slot;

/// A line of a chart has at most about so many points.
const POINTS: u64 = 400;

pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl Case<'_> {
    fn lanes(&self) -> Vec<Lane> {
        let lane = |instance: usize| {
            let (mut spans, mut ends) = (Vec::new(), Vec::new());
            for life in self.lives.iter().filter(|life| life.instance == instance) {
                let end = life.ended.as_ref().map_or(self.end, |(at, _)| *at);
                let span = |from: Duration, until: Option<Duration>, activity| {
                    (nanos(from), nanos(until.unwrap_or(end).min(end)), activity)
                };
                spans.push(span(life.began, None, Activity::Running));
                let owned =
                    self.evidence.logs.ownerships.iter().filter(|own| life.covers(own.instance, own.from));
                spans.extend(owned.map(|own| span(own.from, own.until, Activity::Assigned)));
                spans.extend(life.pauses.iter().map(|(from, until)| span(*from, *until, Activity::Paused)));
                spans.extend(life.told_to_stop.map(|told| span(told, None, Activity::Stopping)));
                ends.extend(life.ended.as_ref().map(|(at, how)| (nanos(*at), how.words())));
            }
            Lane { name: self.setup.instance_name(instance), spans, ends }
        };
        (0..self.lives.iter().map(|life| life.instance + 1).max().unwrap_or(0)).map(lane).collect()
    }

    /// The last value in each window.
    fn thinned(&self, points: impl Iterator<Item = (Duration, u64)>) -> Vec<(u64, u64)> {
        let (window, mut kept) = (nanos(self.end) / POINTS + 1, vec![(0, 0)]);
        for (at, value) in points {
            kept.pop_if(|(last, _)| *last > 0 && *last / window == nanos(at) / window);
            kept.push((nanos(at), value));
        }
        kept
    }

    fn cumulated(&self, times: impl Iterator<Item = Duration>) -> Vec<(u64, u64)> {
        let mut times: Vec<Duration> = times.collect();
        times.sort_unstable();
        self.thinned(times.into_iter().zip(1..))
    }

    fn partitions(&self) -> Vec<Progress> {
        let (evidence, missing) = (self.evidence, self.learned.missing(self.evidence));
        let progress = evidence.logs.read().filter(|(_, log)| log.end > 0).map(|(partition, log)| {
            let from = Some(&partition.topic).filter(|topic| !evidence.logs.inputs.contains(*topic));
            // A record that needs no output in a topic is drawn at its delivery.
            let processed = |slot: &Slot| {
                let record = &evidence.records[slot.record?];
                let next = || self.learned.next(record, from).map(|(sink, _)| sink);
                let written = next().filter_map(|sink| record.output(sink)?.acknowledged).max();
                let is_missing =
                    missing.get(&slot.record?).is_some_and(|lacking| next().any(|sink| sink == lacking));
                written.or(Some(slot.deliveries.last()?.0)).filter(|_| !is_missing)
            };
            let is_matched = self.learned.usable().any(|(_, found)| found.source.as_ref() == from);
            Progress {
                partition: partition.to_string(),
                delivered: self.cumulated(log.slots.iter().filter_map(|slot| slot.first_delivery)),
                committed: self.thinned(log.commits.iter().map(|(at, offset)| (*at, *offset as u64))),
                processed: if is_matched {
                    self.cumulated(log.slots.iter().filter_map(processed))
                } else {
                    Vec::new()
                },
            }
        });
        progress.collect()
    }

    fn notes(&self) -> Vec<String> {
        let (evidence, queues) = (self.evidence, self.learned.dead_letter_queues(self.evidence));
        let groups = evidence.logs.groups.iter();
        let mut notes: Vec<String> = groups
            .map(|(id, group)| format!("The application reads {} as the group {id}.", listed(&group.topics)))
            .collect();
        notes.extend(self.learned.sinks.iter().filter(|_| evidence.writes.is_none()).map(|(sink, found)| {
            let (matched, inputs) = (count(found.matched), plural(found.inputs, "input"));
            match (found.is_usable, found.matched) {
                (true, _) => format!("Without faults, {matched} of {inputs} were found in {sink} by their numbers."),
                (false, 0) => format!("Without faults, {sink} got {}, but none with the number of an input.", plural(found.written, "record")),
                (false, _) => format!("Without faults, only {matched} of {inputs} were found in {sink}, and their lines do not decide which."),
            }
        }));
        let set_aside =
            evidence.written.iter().filter(|(sink, _)| queues.contains(sink) && evidence.writes.is_none());
        notes.extend(set_aside.map(|(sink, written)| {
            format!("It wrote {} to {sink}, which is taken for a dead letter queue. Their inputs count as processed.", plural(*written, "record"))
        }));
        let early =
            evidence.records.iter().filter(|record| evidence.is_before_its_reader(record)).count() as u64;
        notes.extend((early > 0).then(|| {
            format!("A group first started at the end of a topic of the application, after {}. Those are not judged from there on.", plural(early, "record"))
        }));
        notes.extend(evidence.targets.iter().filter_map(|(topic, target)| {
            Some(format!(
                "It writes to {topic} with acks={}, so the crash of a leader can lose outputs.",
                target.weak_acks?
            ))
        }));
        notes
    }

    /// `notes` follow those on what was learned.
    pub(crate) fn report(&self, name: &str, seed: u64, notes: Vec<String>) -> ApplicationTrial {
        let (findings, lost) = (self.findings(), self.lost());
        let (verdict, headline, details) = self.headline(&findings);
        ApplicationTrial {
            format: 1,
            name: name.to_owned(),
            promise: self.setup.promise.name().to_owned(),
            seed,
            verdict,
            headline,
            details,
            inputs: self.inputs(),
            checks: findings.into_iter().map(|found| found.check).collect(),
            faults: self.faults.to_vec(),
            notes: [self.notes(), notes].concat(),
            trace: lost
                .first_key_value()
                .map(|(record, sink)| self.trace(*record, sink.as_ref()))
                .unwrap_or_default(),
            instances: self.lanes(),
            partitions: self.partitions(),
            end_ns: nanos(self.end),
        }
    }
}
