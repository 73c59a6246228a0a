//! What a topology function has built: its sources, stores and punctuators, and which of them run together.

use std::collections::BTreeSet;

use tribunal_engine::id::TopicName;

use super::Punctuation;
use super::edge::{Context, Flow};
use crate::plan::changelog;
use crate::store::{Layout, Store};
use crate::{Plan, RawRecord, SerdeError, SubTopology};

/// Deserializes a record and processes it.
pub(crate) type Reader = Box<dyn FnMut(&mut Context, &RawRecord) -> Result<Flow, SerdeError>>;

pub(crate) struct Source {
    pub(crate) topic: TopicName,
    pub(crate) readers: Vec<Reader>,
    /// The first source of its sub-topology.
    part: usize,
}

type OnTime = Box<dyn FnMut(&mut Context, i64) -> Flow>;

pub(crate) struct Punctuator {
    pub(crate) source: usize,
    pub(crate) schedule: Punctuation,
    pub(crate) call: OnTime,
}

/// Stores, sinks and punctuators belong to the sub-topology of a source, which is named by its index.
#[derive(Default)]
pub(crate) struct Graph {
    pub(super) application: String,
    pub(crate) sources: Vec<Source>,
    /// A store of a custom processor has no source until it is connected.
    pub(crate) stores: Vec<(Store, Option<usize>)>,
    pub(super) sinks: Vec<(TopicName, usize)>,
    pub(crate) punctuators: Vec<Punctuator>,
    repartition_topics: BTreeSet<TopicName>,
    /// The first mistake in the topology.
    pub(super) problem: Option<String>,
}

impl Graph {
    pub(super) fn refuse(&mut self, problem: String) {
        self.problem.get_or_insert(problem);
    }

    pub(super) fn topic(&mut self, name: &str) -> TopicName {
        if let Err(why) = TopicName::check(name) {
            self.refuse(format!("{name:?} cannot be the name of a topic: {why}"));
        }
        TopicName::new(name)
    }

    pub(super) fn source(&mut self, name: &str, reader: Reader) -> usize {
        let topic = self.topic(name);
        let index = self.sources.iter().position(|source| source.topic == topic).unwrap_or_else(|| {
            self.sources.push(Source { topic, readers: Vec::new(), part: self.sources.len() });
            self.sources.len() - 1
        });
        self.sources[index].readers.push(reader);
        index
    }

    pub(super) fn store(&mut self, name: &str, layout: Layout, source: Option<usize>) -> usize {
        self.topic(&changelog(&self.application, name));
        if self.stores.iter().any(|(store, _)| store.name == name) {
            self.refuse(format!("two stores have the name {name}; give each operator its own name"));
        }
        self.stores.push((Store::in_memory(name, layout), source));
        self.stores.len() - 1
    }

    pub(super) fn repartition_topic(&mut self, name: &str) -> String {
        let topic = self.topic(&format!("{}-{name}-repartition", self.application));
        if !self.repartition_topics.insert(topic.clone()) {
            self.refuse(format!("two operators repartition under the name {name}; call `repartition` with another name before one"));
        }
        topic.to_string()
    }

    /// These two sources are processed by the same tasks.
    pub(super) fn unite(&mut self, one: usize, other: usize) {
        let parts = [one, other].map(|source| self.sources[source].part);
        let united = self.sources.iter_mut().filter(|source| parts.contains(&source.part));
        united.for_each(|source| source.part = parts[0].min(parts[1]));
    }

    /// The index of a source's sub-topology in the plan.
    pub(crate) fn part_of(&self, source: usize) -> usize {
        self.sources[..self.sources[source].part]
            .iter()
            .enumerate()
            .filter(|(index, source)| source.part == *index)
            .count()
    }

    pub(crate) fn plan(&self) -> Plan {
        let count = (0..self.sources.len()).map(|source| self.part_of(source) + 1).max().unwrap_or(0);
        let mut parts = vec![SubTopology::default(); count];
        for (index, source) in self.sources.iter().enumerate() {
            parts[self.part_of(index)].sources.push(source.topic.clone());
        }
        for (topic, source) in &self.sinks {
            parts[self.part_of(*source)].sinks.insert(topic.clone());
        }
        for (store, source) in self.stores.iter().filter_map(|(store, source)| Some((store, (*source)?))) {
            parts[self.part_of(source)].stores.push(store.name.clone());
        }
        Plan {
            application: self.application.clone(),
            sub_topologies: parts,
            repartition_topics: self.repartition_topics.clone(),
        }
    }
}
