//! The parts of an application that get faults one after the other. If all failed at once, the later ones would have no input.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::id::{NodeId, TopicName};

use super::Trial;
use crate::evidence::Sink;
use crate::setup::Setup;

/// A partition that was written so long ago is likely to be written again.
const RECENT: Duration = Duration::from_secs(3);

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Round {
    pub(crate) instances: Vec<usize>,
    /// The step of a pipeline: the topic of the application that it reads, or else the input. `None` for all steps.
    step: Option<Option<TopicName>>,
    /// The outputs that were known. Another one needs another round.
    outputs: Vec<Sink>,
    /// What `each` means; `None` for all dependencies.
    dependency: Option<String>,
    /// Whether it has only the faults of that dependency.
    pub(crate) is_for_dependency: bool,
}

impl Round {
    pub(crate) fn whole(setup: &Setup) -> Round {
        Round {
            instances: (0..setup.instances().count()).collect(),
            step: None,
            outputs: Vec::new(),
            dependency: None,
            is_for_dependency: false,
        }
    }
}

impl Trial {
    /// One for each step of each service, and for each of its further dependencies, as far as they are known.
    pub(crate) fn rounds(&self) -> Vec<Round> {
        let (evidence, learned, state, mut rounds) =
            (self.evidence.borrow(), self.learned.borrow(), self.stage.state(), Vec::new());
        for service in &self.setup.services {
            let instances: Vec<usize> = self.setup.instances_of(&service.name).collect();
            let is_own = |sink: &Sink| {
                sink.topic().is_some_and(|topic| {
                    instances.iter().any(|instance| evidence.targets[topic].instances.contains(instance))
                })
            };
            let mut steps: BTreeSet<Option<TopicName>> = learned
                .usable()
                .filter(|(sink, _)| is_own(sink))
                .map(|(_, found)| found.source.clone())
                .collect();
            let used: BTreeSet<&String> = instances
                .iter()
                .filter_map(|instance| state.clients.get(instance))
                .flat_map(|own| &own.dependencies)
                .collect();
            let mut dependencies = used.into_iter().cloned();
            let round = |step: Option<TopicName>, dependency, is_for_dependency: bool| Round {
                outputs: learned
                    .usable()
                    .filter(|(sink, found)| !is_for_dependency && is_own(sink) && found.source == step)
                    .map(|(sink, _)| sink.clone())
                    .collect(),
                instances: instances.clone(),
                step: Some(step),
                dependency,
                is_for_dependency,
            };
            let first = steps.pop_first().flatten();
            rounds.push(round(first.clone(), dependencies.next(), false));
            rounds.extend(dependencies.map(|name| round(first.clone(), Some(name), true)));
            rounds.extend(steps.into_iter().map(|step| round(step, None, false)));
        }
        rounds
    }

    /// Feeds the application again, and gives `app` and `outputs` their meaning.
    pub(crate) fn begin(&self, round: &Round) {
        self.round.replace(round.clone());
        self.evidence.borrow_mut().writes.iter_mut().for_each(|writes| writes.is_closed = false);
        self.is_feeding.set(true);
    }

    /// What tells this round from the others.
    pub(crate) fn round_name(&self) -> String {
        let round = self.round.borrow();
        match round.dependency.as_ref().filter(|_| round.is_for_dependency) {
            Some(dependency) => dependency.clone(),
            None if self.setup.services.len() > 1 => self.setup.service(round.instances[0]).to_owned(),
            None => self.groups().into_iter().next().unwrap_or_else(|| self.setup.service(0).to_owned()),
        }
    }

    /// Those that the round's faults are for.
    pub(crate) fn dependencies(&self) -> Vec<String> {
        let round = self.round.borrow();
        let all = self.stage.dependencies().iter().map(|dependency| dependency.name.clone());
        all.filter(|name| round.step.is_none() || round.dependency.as_ref() == Some(name)).collect()
    }

    /// The topics that the round's step has written to, and those that belong to no step.
    pub(crate) fn outputs(&self) -> Vec<TopicName> {
        let (evidence, learned, round) = (self.evidence.borrow(), self.learned.borrow(), self.round.borrow());
        let is_of_step = |topic: &TopicName| {
            let found = learned.sinks.get(&Sink::Topic(topic.clone())).filter(|found| found.is_usable);
            found.zip(round.step.as_ref()).is_none_or(|(found, step)| found.source == *step)
        };
        let own = evidence
            .outputs()
            .filter(|(_, target)| round.instances.iter().any(|instance| target.instances.contains(instance)));
        own.map(|(topic, _)| topic.clone()).filter(is_of_step).collect()
    }

    /// All groups of the application, with their instances.
    pub(crate) fn all_groups(&self) -> Vec<(String, Vec<usize>)> {
        self.evidence
            .borrow()
            .logs
            .groups
            .iter()
            .map(|(id, group)| (id.clone(), group.instances.iter().copied().collect()))
            .collect()
    }

    /// The groups of the round's instances: first those of its step, and those with members.
    pub(crate) fn groups(&self) -> Vec<String> {
        let (evidence, round) = (self.evidence.borrow(), self.round.borrow());
        let own =
            evidence.logs.groups.iter().filter(|(_, group)| {
                group.instances.iter().all(|instance| round.instances.contains(instance))
            });
        let mut groups: Vec<_> = own.collect();
        groups.sort_by_key(|(id, group)| {
            let is_of_step = match round.step.as_ref().and_then(Option::as_ref) {
                Some(topic) => group.topics.contains(topic),
                None => !group.topics.is_disjoint(&evidence.logs.inputs),
            };
            (!is_of_step, self.stage.state().groups.get(*id).is_none_or(|group| group.members.is_empty()))
        });
        groups.into_iter().map(|(id, _)| id.clone()).collect()
    }

    /// When the round's step has last written something new, or committed.
    pub(super) fn last_work(&self) -> Duration {
        let evidence = self.evidence.borrow();
        let outputs = self
            .outputs()
            .into_iter()
            .filter_map(|topic| evidence.last_outputs.get(&Sink::Topic(topic)).copied());
        outputs
            .chain(self.groups().iter().take(1).map(|id| evidence.logs.groups[id].last_commit))
            .max()
            .unwrap_or_default()
    }

    /// Of these leaders, the one whose failure is most likely to lose a write. The application must be able to commit meanwhile.
    pub(crate) fn weakest_leader(&self, topics: &[TopicName]) -> Option<NodeId> {
        let (evidence, state) = (self.evidence.borrow(), self.stage.state());
        let coordinators: Vec<NodeId> =
            self.groups().iter().filter_map(|group| state.coordinator(group)).collect();
        let written = topics.iter().filter_map(|topic| evidence.targets.get(topic)).flat_map(|target| {
            let last = target.partitions.values().copied().max().unwrap_or_default();
            target
                .partitions
                .iter()
                .map(move |(partition, at)| (partition, target.weak_acks.is_some(), *at + RECENT > last))
        });
        let ranked = written.filter_map(|(partition, is_weak, is_recent)| {
            let leader = state.leader(partition)?;
            Some(((is_weak, is_recent, !coordinators.contains(&leader)), leader))
        });
        ranked.max().map(|(_, leader)| leader)
    }
}
