//! What the names of a fault or an expression mean on a served cluster, at this moment.

use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::config::nearest::suggest;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::rng::Rng;
use tribunal_scenario::expr::{Facts, Quantity, Value, Window};
use tribunal_scenario::target::Target;
use tribunal_stage::{Group, Party, Stage, State};

use crate::{Service, Trial};

/// The application under trial, or else all clients. In a trial it also stands for the application's group.
const APP: &str = Service::APP;

#[derive(Clone)]
pub(super) struct World {
    pub(super) stage: Stage,
    pub(super) trial: Option<Rc<Trial>>,
    /// `time` counts from here.
    pub(super) began: Duration,
}

impl World {
    /// The topics that a name stands for.
    pub(super) fn topics(&self, name: &TopicName) -> Vec<TopicName> {
        let exists = self.stage.state().partitions_of(name.as_str()).next().is_some();
        match (self.trial.as_ref().filter(|_| !exists), name.as_str()) {
            (Some(trial), "input") => trial.inputs().take(1).cloned().collect(),
            (Some(trial), "outputs") => trial.outputs(),
            _ => vec![name.clone()],
        }
    }

    fn partition(&self, given: &TopicPartition) -> TopicPartition {
        TopicPartition {
            topic: self.topics(&given.topic).into_iter().next().unwrap_or_else(|| given.topic.clone()),
            ..given.clone()
        }
    }

    pub(super) fn group(&self, name: &str) -> String {
        let of_trial = |trial: &Rc<Trial>| {
            if name == APP {
                return trial.groups().into_iter().next();
            }
            let is_of_service =
                |instances: &[usize]| instances.iter().any(|instance| trial.setup.service(*instance) == name);
            let groups = trial
                .all_groups()
                .into_iter()
                .filter(|(id, instances)| id == name || is_of_service(instances));
            groups.map(|(id, _)| id).max_by_key(|id| id == name)
        };
        self.trial.as_ref().and_then(of_trial).unwrap_or_else(|| name.to_owned())
    }

    /// Those that a name stands for.
    pub(super) fn dependencies(&self, name: &str) -> Result<Vec<String>, String> {
        let all = || self.stage.dependencies().iter().map(|dependency| dependency.name.as_str());
        match (name, &self.trial) {
            _ if all().next().is_none() => {
                Err("there is no dependency; add --depends NAME=HOST:PORT".to_owned())
            }
            ("each", Some(trial)) => Ok(trial.dependencies()),
            ("each", None) => Ok(all().map(str::to_owned).collect()),
            _ if all().any(|known| known == name) => Ok(vec![name.to_owned()]),
            _ => Err(format!("there is no dependency `{name}`; {}", suggest(name, all()))),
        }
    }

    /// A leader of a topic. In a trial it is one that the application writes to, or else any broker that it uses.
    pub(super) fn weakest_leader(&self, topic: &TopicName) -> Option<NodeId> {
        let (mut topics, state) = (self.topics(topic), self.stage.state());
        topics.extend(self.trial.iter().flat_map(|trial| trial.inputs()).cloned());
        let first =
            || topics.iter().find_map(|topic| state.leader(state.partitions_of(topic.as_str()).next()?.0));
        self.trial.as_ref().and_then(|trial| trial.weakest_leader(&topics)).or_else(first)
    }

    /// `app`, a service, an instance, or those of a group.
    fn consumers(&self, name: &str) -> Vec<Party> {
        let Some(trial) = &self.trial else { return if name == APP { self.clients() } else { Vec::new() } };
        let of_group =
            trial.all_groups().into_iter().find(|(id, _)| id == name).map(|(_, instances)| instances);
        let is_meant = |instance: &usize| {
            let service = trial.setup.service(*instance);
            let is_member = |members: &Vec<usize>| {
                members.is_empty() || members.iter().any(|member| trial.setup.service(*member) == service)
            };
            match name {
                APP => trial.round.borrow().instances.contains(instance),
                _ => {
                    service == name
                        || trial.setup.instance_name(*instance) == name
                        || of_group.as_ref().is_some_and(is_member)
                }
            }
        };
        (0..self.stage.clients()).filter(is_meant).map(Party::Client).collect()
    }

    pub(super) fn in_words(&self, party: Party) -> String {
        match party {
            Party::Node(node) => format!("broker {node}"),
            Party::Client(instance) => self
                .trial
                .as_ref()
                .map_or_else(|| "the clients".to_owned(), |trial| trial.setup.instance_name(instance)),
        }
    }

    pub(super) fn clients(&self) -> Vec<Party> {
        (0..self.stage.clients()).map(Party::Client).collect()
    }

    fn is_running(&self, party: Party) -> bool {
        match party {
            Party::Node(node) => self.stage.state().is_up(node),
            Party::Client(instance) => {
                self.trial.as_ref().is_none_or(|trial| trial.application.is_running(instance))
            }
        }
    }

    /// Those that exist now. `rest`, `any` and the others that choose leave out `taken` if they can.
    pub(super) fn resolve(&self, targets: &[Target], taken: &[Party], rng: &mut Rng) -> Vec<Party> {
        let mut found: Vec<Party> = Vec::new();
        for target in targets {
            let more = self.resolve_one(target, &[taken, &found].concat(), rng);
            found.extend(more);
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    fn resolve_one(&self, target: &Target, taken: &[Party], rng: &mut Rng) -> Vec<Party> {
        let mut drawn = |set: &Target, count: fn(usize) -> usize| {
            let mut set = self.resolve_one(set, &[], rng);
            let count = count(set.len());
            set.sort_by_cached_key(|party| (!self.is_running(*party), taken.contains(party), rng.next_u64()));
            set.truncate(count);
            set
        };
        match target {
            Target::Any(set) => drawn(set, |_| 1),
            Target::AnyFollower(partition) => drawn(&Target::Followers(partition.clone()), |_| 1),
            Target::Minority(set) => drawn(set, |all| all.saturating_sub(1) / 2),
            Target::Majority(set) => drawn(set, |all| all / 2 + 1),
            Target::Except(set, others) => {
                let others = self.resolve_one(others, &[], rng);
                self.resolve_one(set, &[], rng).into_iter().filter(|party| !others.contains(party)).collect()
            }
            Target::Rest => [self.resolve_one(&Target::AllBrokers, &[], rng), self.clients()]
                .concat()
                .into_iter()
                .filter(|party| !taken.contains(party))
                .collect(),
            Target::Consumer(name) => self.consumers(name),
            nodes => self.nodes(nodes, &self.stage.state()).into_iter().map(Party::Node).collect(),
        }
    }

    fn nodes(&self, target: &Target, state: &State) -> Vec<NodeId> {
        let own = |given: &TopicPartition| state.partitions.get(&self.partition(given));
        match target {
            Target::Broker(node) => state.nodes.keys().copied().filter(|known| known == node).collect(),
            Target::AllBrokers => state.nodes.keys().copied().collect(),
            Target::Controller => state.controller().into_iter().collect(),
            Target::OneController(number) => {
                state.controllers.iter().copied().filter(|node| node.0 == *number).collect()
            }
            Target::AllControllers => state.controllers.clone(),
            Target::Leader(partition) => state.leader(&self.partition(partition)).into_iter().collect(),
            Target::Followers(partition) => own(partition)
                .iter()
                .flat_map(|own| own.replicas.iter().copied().filter(|node| Some(*node) != own.leader))
                .collect(),
            Target::Isr(partition) => own(partition).map(|own| own.isr.clone()).unwrap_or_default(),
            Target::Coordinator(group) => state.coordinator(&self.group(group)).into_iter().collect(),
            _ => Vec::new(),
        }
    }
}

impl Facts for World {
    fn value(&self, quantity: &Quantity, _: Option<&Window>) -> Option<Value> {
        let (state, nobody) = (self.stage.state(), Group::default());
        let group = |name: &str| state.groups.get(&self.group(name)).unwrap_or(&nobody);
        let is_counted = |topic: &TopicName| {
            self.trial
                .as_ref()
                .map_or_else(|| !topic.is_internal(), |trial| trial.inputs().any(|input| input == topic))
        };
        Some(Value::Count(match quantity {
            Quantity::Time => return Some(Value::Duration(self.stage.now().saturating_sub(self.began))),
            Quantity::Acked => state
                .partitions
                .iter()
                .filter(|(name, _)| is_counted(&name.topic))
                .map(|(_, own)| own.end.0.unsigned_abs())
                .sum(),
            Quantity::Consumed => state.delivered,
            Quantity::Isr(partition) => state.partitions.get(&self.partition(partition))?.isr.len() as u64,
            Quantity::Epoch(partition) => {
                state.partitions.get(&self.partition(partition))?.epoch.unsigned_abs().into()
            }
            // Whoever waits for these wants members that have their partitions.
            Quantity::Members(name) => Some(group(name))
                .filter(|group| !group.is_rebalancing || group.members.is_empty())?
                .members
                .len() as u64,
            Quantity::Lag(name) => state.lag(Some(group(name)).filter(|group| {
                !group.committed.is_empty() || group.members.values().any(|own| !own.is_empty())
            })?),
            Quantity::Rebalances(name) => group(name).rebalances,
            _ => return None,
        }))
    }
}
