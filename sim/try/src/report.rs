//! From what a trial has seen to its result.

use std::time::Duration;

use tribunal_results::application::{Activity, ApplicationTrial, Lane, Progress};
use tribunal_results::format::{count, plural};

use crate::evidence::{Record, Sink};
use crate::verdict::Case;

/// A line of a chart has at most about so many points.
const POINTS: u64 = 400;

pub(crate) fn nanos(time: Duration) -> u64 {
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
                let owned = self.evidence.ownerships.iter().filter(|own| life.covers(own.instance, own.from));
                spans.extend(owned.map(|own| span(own.from, own.until, Activity::Assigned)));
                spans.extend(life.pauses.iter().map(|(from, until)| span(*from, *until, Activity::Paused)));
                spans.extend(life.told_to_stop.map(|told| span(told, None, Activity::Stopping)));
                ends.extend(life.ended.as_ref().map(|(at, how)| (nanos(*at), how.words())));
            }
            Lane { name: format!("app-{instance}"), spans, ends }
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
        // A record that needs no output in a topic is drawn at its delivery.
        let processed =
            |record: &Record| record.written.or_else(|| Some(evidence.slot(record)?.deliveries.last()?.0));
        let progress = evidence.logs.iter().map(|(partition, log)| {
            let is_done = |(index, record): &(usize, &Record)| {
                !missing.contains_key(index) && record.place.as_ref().is_some_and(|(own, _)| own == partition)
            };
            let done = evidence
                .records
                .iter()
                .enumerate()
                .filter(is_done)
                .filter_map(|(_, record)| processed(record));
            Progress {
                partition: partition.to_string(),
                delivered: self.cumulated(log.slots.iter().filter_map(|slot| slot.first_delivery)),
                committed: self.thinned(log.commits.iter().map(|(at, offset)| (*at, *offset as u64))),
                processed: if self.learned.usable().next().is_some() {
                    self.cumulated(done)
                } else {
                    Vec::new()
                },
            }
        });
        progress.collect()
    }

    fn notes(&self) -> Vec<String> {
        let (evidence, inputs) = (self.evidence, plural(self.learned.inputs, "input"));
        let mut notes: Vec<String> = evidence
            .groups
            .iter()
            .map(|group| format!("The application reads as the group {group}."))
            .collect();
        notes.extend(self.learned.sinks.iter().map(|(sink, found)| match (found.is_usable, found.matched) {
            (true, matched) => format!("In the calm phase, {} of {inputs} were found in {sink} by their numbers.", count(matched)),
            (false, 0) => format!("In the calm phase, {sink} had {}, but none with the number of an input.", plural(found.written, "record")),
            (false, matched) => format!("In the calm phase, only {} of {inputs} were found in {sink}, and their lines do not decide which. It is not used.", count(matched)),
        }));
        let late = evidence
            .written
            .iter()
            .filter(|(sink, _)| !self.learned.sinks.contains_key(sink) && **sink != Sink::Listed);
        notes.extend(late.map(|(sink, written)| {
            format!(
                "After the calm phase, it wrote {} to {sink}. Their inputs count as processed.",
                plural(*written, "record")
            )
        }));
        let weak = evidence.outputs.iter().filter(|(_, acks)| **acks >= 0);
        notes.extend(weak.map(|(topic, acks)| {
            format!("It writes to {topic} with acks={acks}, so the crash of a leader can lose outputs.")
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
            promise: self.promise.name().to_owned(),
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
