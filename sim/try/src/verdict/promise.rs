//! The two checks of a promise: that every input is processed, and none twice.

use tribunal_results::application::Verdict::{Broken, Held, NotTested, Undecided};
use tribunal_results::format::{count, listed, plural};

use super::{Case, Finding};
use crate::evidence::logs::in_words;
use crate::evidence::writes::Writes;
use crate::evidence::{Record, Sink};
use crate::setup::Promise;

/// Fewer could be records that the application filters.
const UNMATCHED_MIN: u64 = 10;
const PROCESSED: (&str, &str) = ("every-input-processed", "Every input is processed");
const ONCE: (&str, &str) = ("no-input-twice", "No input is processed twice");
const HOW_TO_MATCH: &str = "Copy an input's id, key or headers into its output, list what was processed with --processed COMMAND, or judge the results with --check COMMAND.";
const HOW_TO_DEDUPLICATE: &str = "Use transactions, or make the outputs idempotent.";
const HOW_TO_DRIVE: &str = "Drive it with --load, which tells what it has confirmed.";

impl Case<'_> {
    /// Without numbers in the outputs: a topic that had one record for each input in the calm phase has too few now, and the
    /// application has committed what it could not have written.
    fn deficit(&self) -> Option<(u64, u64)> {
        let (evidence, queues) = (self.evidence, self.learned.dead_letter_queues(self.evidence));
        let counted = self
            .learned
            .sinks
            .iter()
            .filter(|(sink, found)| **sink != Sink::Listed && found.written == found.inputs);
        let is_committed = |record: &&Record| {
            record.line.is_some() && evidence.slot(record, None).is_some_and(|slot| slot.passed.is_some())
        };
        let committed = evidence.records.iter().filter(is_committed).count() as u64;
        let set_aside: u64 = queues.iter().filter_map(|queue| evidence.written.get(queue)).sum();
        let deficit =
            counted.map(|(sink, _)| committed.saturating_sub(evidence.written[sink] + set_aside)).max()?;
        let early = self.committed_while_refused();
        (self.has_read_all && deficit >= UNMATCHED_MIN && early >= UNMATCHED_MIN).then_some((deficit, early))
    }

    fn all_written(&self, writes: &Writes) -> Finding {
        let records = plural(self.inputs(), "record");
        let (lost, open) = (
            writes.count(|fate| fate.found == 0 && fate.was_acknowledged),
            writes.count(|fate| fate.found == 0),
        );
        let weak = self.evidence.targets.iter().find_map(|(topic, target)| Some((topic, target.weak_acks?)));
        match weak.filter(|_| lost > 0 && self.has_read_all) {
            Some((topic, acks)) => Finding::new(PROCESSED, Broken, format!("The application lost {} of {records} that it wrote.", count(lost)))
                .counted(lost)
                .because([format!("It writes to {topic} with acks={acks}, so it took them for written before they were replicated. Set acks=all.")]),
            None if open > 0 => {
                Finding::new(PROCESSED, Undecided, format!("The application tried to write {records}, and never wrote {} of them.", count(open)))
                    .counted(open)
                    .because(["It has lost them, unless it told their source, or wrote them again with another content.", HOW_TO_DRIVE])
            }
            None if writes.has_equal_records => {
                Finding::new(PROCESSED, NotTested, "The application writes equal records, so one can hide the loss of another.").because([HOW_TO_DRIVE])
            }
            None => Finding::new(PROCESSED, Held, format!("Each of {records} that it tried to write is in its topic.")),
        }
    }

    pub(super) fn processed(&self) -> Finding {
        if let Some(writes) = &self.evidence.writes {
            return self.all_written(writes);
        }
        let (lost, inputs) = (self.lost(), plural(self.inputs(), "record"));
        let (sinks, records): (Vec<String>, _) =
            (self.learned.usable().map(|(sink, _)| sink.to_string()).collect(), lost.len() as u64);
        let (missing, totals) = (self.learned.missing(self.evidence).len() as u64, &self.comparison);
        let unusable = |is_meant: &dyn Fn(&Sink) -> bool| {
            self.learned
                .sinks
                .iter()
                .find(|(sink, found)| !found.is_usable && is_meant(sink))
                .map(|(sink, _)| sink)
        };
        let is_required = |sink: &Sink| {
            sink.topic()
                .is_some_and(|topic| self.setup.outputs.contains(topic) && !totals.topics.contains(topic))
        };
        let has_set_aside = self
            .learned
            .dead_letter_queues(self.evidence)
            .iter()
            .any(|queue| self.evidence.written.contains_key(queue));
        if records > 0 {
            let confirmed = if self.setup.load.is_some() { " that it had confirmed" } else { "" };
            let text = format!(
                "The application lost {} of {inputs}{confirmed}{}.",
                count(records),
                self.steps(lost.iter().filter_map(|(record, sink)| Some((record, sink.as_ref()?))))
            );
            Finding::new(PROCESSED, Broken, text).counted(records).because(self.explain(&lost))
        } else if let Some(low) = &totals.too_low {
            let text = match (has_set_aside, &low.setback) {
                (_, Some(_)) => "The application lost its state.",
                (false, None) => "The application left records out of its totals.",
                (true, None) => {
                    "The application's totals are too low, and it has put records into a dead letter queue."
                }
            };
            Finding::new(
                PROCESSED,
                if has_set_aside && low.setback.is_none() { Undecided } else { Broken },
                text,
            )
            .because([&low.sentence].into_iter().chain(&low.setback))
        } else if let Some((deficit, early)) = self.deficit().filter(|_| sinks.is_empty()) {
            let why = format!(
                "It commits before its outputs are written: while its writes were refused, it got and committed {}.",
                plural(early, "record")
            );
            Finding::new(
                PROCESSED,
                Broken,
                format!("The application wrote {} fewer outputs than its {inputs}.", count(deficit)),
            )
            .counted(deficit)
            .because([why])
        } else if missing > 0 {
            Finding::new(
                PROCESSED,
                Undecided,
                format!("The trial ended before {} of {inputs} had an output.", count(missing)),
            )
            .counted(missing)
            .because(["The application had not committed them, or its outputs could not be read."])
        } else if unusable(&|sink| *sink == Sink::Listed).is_some() {
            Finding::new(
                PROCESSED,
                NotTested,
                "The trial cannot use the list of --processed: it lacked records without any fault.",
            )
            .because(["The command must print the number of every input that was processed."])
        } else if let Some(sink) = unusable(&is_required) {
            Finding::new(
                PROCESSED,
                NotTested,
                format!("The trial cannot tell which records have reached {sink}."),
            )
            .because([HOW_TO_MATCH])
        } else if let Some(high) = totals.too_high.as_ref().filter(|_| sinks.is_empty()) {
            Finding::new(
                PROCESSED,
                NotTested,
                "The application counted records twice, which can hide the loss of others.",
            )
            .because([
                &high.sentence,
                "Its promise allows repeats. If its totals must be exact, use --promise effectively-once.",
            ])
        } else if !sinks.is_empty() {
            Finding::new(PROCESSED, Held, format!("None of {inputs} is missing in {}.", sinks.join(" or ")))
        } else if !totals.topics.is_empty() {
            Finding::new(PROCESSED, Held, self.same_totals())
        } else {
            Finding::new(
                PROCESSED,
                NotTested,
                "The trial cannot tell which records the application has processed.",
            )
            .because([HOW_TO_MATCH])
        }
    }

    fn same_totals(&self) -> String {
        format!("The totals in {} grew as much as without faults.", listed(&self.comparison.topics))
    }

    pub(super) fn once(&self) -> Finding {
        let inputs = plural(self.inputs(), "record");
        if let Some(writes) = self.evidence.writes.as_ref().filter(|writes| !writes.has_equal_records) {
            return match writes.count(|fate| fate.found > 1) {
                0 => Finding::new(ONCE, Held, "No record is in its topic twice."),
                twice => Finding::new(
                    ONCE,
                    Broken,
                    format!("The application wrote {} of {inputs} more than once.", count(twice)),
                )
                .counted(twice),
            };
        }
        let repeated = self.learned.repeated(self.evidence);
        match (repeated.as_ref().map(|all| (all, all.first_key_value())), &self.comparison.too_high) {
            (Some((all, Some((first, sink)))), _) => {
                let record = &self.evidence.records[*first];
                let has_transactions = record.places.len() == 1 && *sink != Sink::Listed;
                let why = match &record.places[..] {
                    [] => format!("The first has the number {}.", self.evidence.number(*first)),
                    [place] => format!(
                        "The first is at {}. After a failure, a group continues at its last commit, so the work since then is done again.",
                        in_words(place)
                    ),
                    [place, ..] => format!("The first is at {}, and was sent twice.", in_words(place)),
                };
                let steps = if self.setup.promise == Promise::AtLeastOnce {
                    String::new()
                } else {
                    self.steps(all.iter())
                };
                let text = format!(
                    "The application processed {} of {inputs} more than once{steps}.",
                    count(all.len() as u64)
                );
                Finding::new(ONCE, Broken, text).counted(all.len() as u64).because([
                    why.as_str(),
                    if has_transactions {
                        HOW_TO_DEDUPLICATE
                    } else {
                        "Recognize a repeat by the id of its input."
                    },
                ])
            }
            (_, Some(high)) => Finding::new(ONCE, Broken, "The application counted records twice.")
                .because([&high.sentence, HOW_TO_DEDUPLICATE]),
            (Some(_), _) if !self.has_read_all => {
                Finding::new(ONCE, Undecided, "Not all outputs could be read.")
            }
            (Some(_), _) => Finding::new(ONCE, Held, "No record has more outputs than in the calm phase."),
            _ if !self.comparison.topics.is_empty() && self.comparison.too_low.is_none() => {
                Finding::new(ONCE, Held, self.same_totals())
            }
            _ => Finding::new(ONCE, NotTested, "The trial cannot tell how often a record was processed.")
                .because([HOW_TO_MATCH]),
        }
    }
}
