//! What a trial has not exercised or not judged. A check mark covers none of it.

use std::collections::BTreeSet;

use tribunal_engine::id::TopicName;
use tribunal_results::application::Fault;
use tribunal_results::format::{listed, plural};

use super::Case;
use crate::application::End;
use crate::evidence::{Record, Sink};
use crate::setup::Promise;

/// Spring's default error handler gives up after so many.
const USUAL_ATTEMPTS: u32 = 10;

/// Why a check is not tested although nothing violated it, and what to do.
pub(super) type Untested = Option<(String, &'static str)>;

/// A sentence about these names, if there are any.
fn about(
    names: impl IntoIterator<Item = impl ToString>,
    sentence: impl FnOnce(String) -> String,
) -> Option<String> {
    Some(listed(names)).filter(|names| !names.is_empty()).map(sentence)
}

impl Case<'_> {
    /// What only makes the application wait, or gives it more to do, cannot break a promise.
    fn harmless_faults(&self) -> Untested {
        let can_harm = |fault: &Fault| match fault.action.as_str() {
            "send" => {
                self.evidence.senders.values().any(|name| fault.name.starts_with(name))
                    || self.has_repeated_input()
            }
            action => !["delay", "slow-link"].contains(&action),
        };
        let text = "No fault that reached the application could have made it lose or repeat a record.";
        (!self.reached().any(can_harm)).then(|| {
            (text.to_owned(), "Add one that kills it or refuses its writes, as in `tribunal try --print`.")
        })
    }

    fn has_repeated_input(&self) -> bool {
        self.evidence.records.iter().any(|record| record.places.len() > 1)
    }

    pub(super) fn untested_loss(&self) -> Untested {
        let queues = self.learned.dead_letter_queues(self.evidence);
        let counts = |sink: &Sink| {
            self.evidence.writes.is_some()
                || queues.contains(sink)
                || self.checked.is_some()
                || self.is_judged(sink)
        };
        let mut weak =
            self.evidence.targets.iter().filter(|(topic, _)| {
                counts(&Sink::Topic((*topic).clone())) || !self.evidence.is_output(topic)
            });
        let weak = weak.find_map(|(topic, target)| {
            let text = format!(
                "The application writes to {topic} with acks={}, which loses records when a leader fails, but no fault caught such a write.",
                target.weak_acks?
            );
            Some((text, "Set acks=all."))
        });
        self.harmless_faults().or(weak)
    }

    pub(super) fn untested_repeat(&self) -> Untested {
        let is_delivered_again = self
            .evidence
            .logs
            .read()
            .flat_map(|(_, log)| &log.slots)
            .any(|slot| slot.is_data && slot.deliveries.len() > 1);
        let is_tested = is_delivered_again
            || self.has_repeated_input()
            || self.setup.inputs.is_empty()
            || self.setup.promise == Promise::AtMostOnce;
        let text = "No input was delivered twice, so the application never had to deal with a repeat.";
        let advice =
            "Refuse its commits and kill it, as in `tribunal try --print`, or `send` inputs with `repeat`.";
        self.harmless_faults().or_else(|| (!is_tested).then(|| (text.to_owned(), advice)))
    }

    fn is_judged(&self, sink: &Sink) -> bool {
        self.evidence.writes.is_some()
            || self.learned.sinks.get(sink).is_some_and(|found| found.is_usable)
            || sink.topic().is_some_and(|topic| self.comparison.topics.contains(topic))
    }

    /// What the verdict rests on.
    pub(super) fn judged(&self) -> Vec<String> {
        let sinks = self.evidence.written.keys().filter(|sink| self.is_judged(sink)).map(Sink::to_string);
        sinks.chain(self.checked.iter().map(|_| "the command of --check".to_owned())).collect()
    }

    /// What no fault has happened to.
    fn unexercised(&self) -> impl Iterator<Item = String> {
        let is_hit = |action: Option<&str>, target: String| {
            self.reached().any(|fault| {
                action.is_none_or(|action| fault.action == action) && fault.targets.contains(&target)
            })
        };
        let dependencies =
            self.dependencies.iter().filter(|name| !is_hit(None, format!("dependency {name}")));
        let list = self
            .evidence
            .written
            .keys()
            .filter(|sink| **sink == Sink::Listed && self.dependencies.is_empty());
        let topics = self
            .evidence
            .outputs()
            .filter(|(topic, target)| !target.has_failed && self.is_judged(&Sink::Topic((*topic).clone())));
        let services = self.setup.services.iter().map(|service| &service.name);
        let spared = services.filter(|name| {
            !self.setup.instances_of(name).any(|own| is_hit(Some("crash"), self.setup.instance_name(own)))
        });
        // One that exits at an error does not give up silently after some attempts.
        let has_exited = self.lives.iter().any(|life| matches!(life.ended, Some((_, End::Exited(_)))));
        let attempts = self
            .evidence
            .records
            .iter()
            .map(Record::denials)
            .max()
            .filter(|most| !has_exited && (2..=USUAL_ATTEMPTS).contains(most));
        let never_killed = |names| match self.setup.services.len() {
            1 => "It was never killed.".to_owned(),
            _ => format!("No fault killed {names}."),
        };
        let sentences = [
            about(dependencies, |names| format!("Its requests to {names} never failed.")),
            about(list, |_| {
                "Its writes to the database never failed: if that is a server, name it with --depends."
                    .to_owned()
            }),
            about(topics.map(|(topic, _)| topic), |topics| format!("Its writes to {topics} never failed.")),
            about(spared, never_killed),
            about(self.unconnected.iter().collect::<BTreeSet<_>>(), |names| {
                format!(
                    "A process of its command, {names}, did not connect to the brokers: if it is a service that starts late, name it with --service."
                )
            }),
            about(attempts, |most| format!("No write was denied more than {most} times in a row.")),
        ];
        sentences.into_iter().flatten()
    }

    /// The groups of each topic that has more of them than results that were judged.
    fn groups_without_results(&self) -> BTreeSet<&String> {
        let (logs, mut found) = (&self.evidence.logs, BTreeSet::new());
        let topics: BTreeSet<&TopicName> = logs.read().map(|(partition, _)| &partition.topic).collect();
        for topic in topics
            .into_iter()
            .filter(|topic| logs.inputs.contains(*topic) || self.is_judged(&Sink::Topic((*topic).clone())))
        {
            let from = Some(topic).filter(|topic| !logs.inputs.contains(*topic));
            let matched = self
                .learned
                .usable()
                .filter(|(sink, own)| own.source.as_ref() == from || **sink == Sink::Listed);
            let has_totals =
                |topic: &&TopicName| !self.learned.usable().any(|(sink, _)| sink.topic() == Some(topic));
            if logs.readers(topic).count()
                > matched.count() + self.comparison.topics.iter().filter(has_totals).count()
            {
                found.extend(logs.readers(topic).map(|(id, _)| id));
            }
        }
        found
    }

    /// What the application has done, and no check has looked at.
    fn unjudged(&self) -> impl Iterator<Item = String> {
        let evidence = self.evidence;
        let sinks = self.learned.sinks.keys().filter(|sink| !self.is_judged(sink));
        let totals = self
            .with_totals
            .difference(&self.comparison.topics)
            .filter(|topic| self.is_judged(&Sink::Topic((*topic).clone())));
        let varying = self.learned.usable().filter(|(_, found)| found.varies()).map(|(sink, _)| sink);
        let stores = self.dependencies.iter().filter(|_| !evidence.written.contains_key(&Sink::Listed));
        let idle = self
            .setup
            .services
            .iter()
            .map(|service| &service.name)
            .filter(|name| !self.setup.instances_of(name).any(|own| evidence.is_active(own)));
        let groups = self.groups_without_results();
        let whose = if groups.len() > 1 { "Not each of the groups" } else { "Nothing of the group" };
        let sentences = [
            about(sinks, |sinks| format!("What it wrote to {sinks} could not be judged.")),
            about(varying, |sinks| {
                format!("Inputs have different numbers of outputs in {sinks}, so one was taken for enough.")
            }),
            about(totals, |topics| format!("Its totals in {topics} could not be compared: add --check.")),
            about(stores, |names| {
                format!("What it stores in {names} was not checked: add --processed or --check.")
            }),
            about(groups, |groups| format!("{whose} {groups} could be judged: add --processed or --check.")),
            about(idle.filter(|_| self.setup.services.len() > 1), |names| {
                format!("The service {names} read and wrote nothing.")
            }),
        ];
        sentences.into_iter().flatten().filter(|_| self.checked.is_none())
    }

    /// The sentences that follow the headline of a promise that was kept.
    pub(super) fn gaps(&self) -> Vec<String> {
        let set_aside = self.learned.dead_letter_queues(self.evidence).into_iter().filter_map(|queue| {
            let is_only_there = |record: &&Record| {
                record.line.is_some()
                    && record.has(&queue)
                    && self.learned.usable().any(|(sink, _)| !record.has(sink))
            };
            let records = self.evidence.records.iter().filter(is_only_there).count() as u64;
            (records > 0)
                .then(|| format!("{} ended in the dead letter queue {queue}.", plural(records, "record")))
        });
        let revived = about(self.revived_after, |faults| {
            format!("After the fault {faults}, it had stopped working without exiting, and was restarted.")
        });
        let unseen = self.evidence.writes.iter().map(|_| {
            "Records that it never tried to write are not known: to judge those, add --load.".to_owned()
        });
        self.unexercised().chain(self.unjudged()).chain(revived).chain(set_aside).chain(unseen).collect()
    }
}
