//! What a trial has not exercised or not judged. A check mark covers none of it.

use tribunal_results::application::Fault;
use tribunal_results::format::{listed, plural};

use super::Case;
use crate::evidence::Sink;
use crate::setup::Promise;

/// Why a check is not tested although nothing violated it, and what to do.
pub(super) type Untested = Option<(String, &'static str)>;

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

    /// The sentences that follow the headline of a promise that was kept.
    pub(super) fn gaps(&self) -> Vec<String> {
        let (evidence, mut gaps) = (self.evidence, Vec::new());
        let mut say = |names: Vec<String>, sentence: &dyn Fn(String) -> String| {
            gaps.extend((!names.is_empty()).then(|| sentence(listed(names))))
        };
        let has_failed =
            |name: &str| self.reached().any(|fault| fault.targets.contains(&format!("dependency {name}")));
        let is_stored = evidence.written.contains_key(&Sink::Listed);
        let queues = self.learned.dead_letter_queues(evidence);

        let unused = self.dependencies.iter().filter(|name| !has_failed(name)).map(ToString::to_string);
        say(unused.collect(), &|names| format!("Its requests to {names} never failed."));
        let unproxied = (is_stored && self.dependencies.is_empty()).then(|| Sink::Listed.to_string());
        say(unproxied.into_iter().collect(), &|list| {
            format!("Its writes behind {list} never failed: name their server with --depends.")
        });
        let smooth = evidence
            .outputs()
            .filter(|(topic, target)| !target.has_failed && self.is_judged(&Sink::Topic((*topic).clone())));
        say(smooth.map(|(topic, _)| topic.to_string()).collect(), &|topics| {
            format!("Its writes to {topics} never failed.")
        });
        let is_killed = |name: &str| {
            let instances =
                (0..self.setup.instances().count()).filter(|instance| self.setup.service(*instance) == name);
            instances.map(|instance| self.setup.instance_name(instance)).any(|own| {
                self.reached().any(|fault| fault.action == "crash" && fault.targets.contains(&own))
            })
        };
        let spared = self
            .setup
            .services
            .iter()
            .filter(|service| !is_killed(&service.name))
            .map(|service| service.name.clone());
        say(spared.collect(), &|names| {
            if self.setup.services.len() > 1 {
                format!("No fault killed {names}.")
            } else {
                "It was never killed.".to_owned()
            }
        });

        if self.checked.is_none() {
            let unjudged = evidence.written.keys().filter(|sink| {
                !self.is_judged(sink) && !queues.contains(sink) && self.learned.sinks.contains_key(sink)
            });
            say(unjudged.map(Sink::to_string).collect(), &|sinks| {
                format!("What it wrote to {sinks} could not be judged.")
            });
            let unseen = self.dependencies.iter().filter(|_| !is_stored).map(ToString::to_string);
            say(unseen.collect(), &|names| {
                format!("What it stores in {names} was not checked: add --processed or --check.")
            });
            say(self.groups_without_results().into_iter().filter(|_| !is_stored).collect(), &|groups| {
                format!("No result of the group {groups} was seen.")
            });
            let is_active = |instance: &usize| {
                evidence
                    .targets
                    .values()
                    .map(|target| &target.instances)
                    .chain(evidence.logs.groups.values().map(|group| &group.instances))
                    .any(|all| all.contains(instance))
            };
            let active: Vec<&str> = (0..self.setup.instances().count())
                .filter(is_active)
                .map(|instance| self.setup.service(instance))
                .collect();
            let idle =
                self.setup.services.iter().filter(|service| {
                    self.setup.services.len() > 1 && !active.contains(&service.name.as_str())
                });
            say(idle.map(|service| service.name.clone()).collect(), &|names| {
                format!("The service {names} read and wrote nothing.")
            });
        }
        say(self.revived_after.to_vec(), &|faults| {
            format!("After the fault {faults}, it had stopped working without exiting, and was restarted.")
        });
        for queue in &queues {
            let is_only_there = |record: &&crate::evidence::Record| {
                record.line.is_some()
                    && record.has(queue)
                    && self.learned.usable().any(|(sink, _)| !record.has(sink))
            };
            let records = evidence.records.iter().filter(is_only_there).count() as u64;
            gaps.extend(
                (records > 0).then(|| {
                    format!("{} ended in the dead letter queue {queue}.", plural(records, "record"))
                }),
            );
        }
        gaps.extend(evidence.writes.iter().map(|_| {
            "Records that it never tried to write are not known: to judge those, add --load.".to_owned()
        }));
        gaps
    }

    /// Those that read a topic of the application from which nothing that was judged comes.
    fn groups_without_results(&self) -> Vec<String> {
        let (evidence, logs) = (self.evidence, &self.evidence.logs);
        let has_result = |topic| {
            self.learned.usable().any(|(_, found)| found.source.as_ref() == Some(topic))
                || !self.comparison.topics.is_empty()
        };
        let is_dead_end = |topic| {
            self.is_judged(&Sink::Topic(tribunal_engine::id::TopicName::clone(topic))) && !has_result(topic)
        };
        let writes = |instance: &usize| {
            evidence.targets.values().any(|target| {
                target
                    .instances
                    .iter()
                    .any(|other| self.setup.service(*other) == self.setup.service(*instance))
            })
        };
        let silent = logs.groups.iter().filter(|(_, group)| {
            group.topics.iter().all(is_dead_end)
                || !group.instances.is_empty() && !group.instances.iter().any(writes)
        });
        silent.map(|(id, _)| id.clone()).collect()
    }
}
