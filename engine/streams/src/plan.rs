//! What a topology needs of a cluster.

use std::collections::BTreeSet;

use tribunal_engine::id::TopicName;

use crate::{Builder, Error};

/// The topics and stores of a topology.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Plan {
    /// `application.id`, with which the names of internal topics begin.
    pub application: String,
    /// The parts that are connected only by topics.
    pub sub_topologies: Vec<SubTopology>,
    /// The internal topics through which records get to the partition of a new key.
    pub repartition_topics: BTreeSet<TopicName>,
}

/// Operators that run together, in one task for each partition of their sources.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct SubTopology {
    /// The topics that it reads.
    pub sources: Vec<TopicName>,
    /// The topics that it writes.
    pub sinks: BTreeSet<TopicName>,
    /// The names of its state stores.
    pub stores: Vec<String>,
}

impl Plan {
    /// The plan of a topology function.
    ///
    /// # Errors
    /// [`Error::Topology`] if it reads nothing, uses a name twice, or has an invalid name or window.
    pub fn of(application: &str, topology: &dyn Fn(&Builder)) -> Result<Plan, Error> {
        Builder::build(application, topology).map(|graph| graph.plan())
    }

    /// The topic from which a store is restored.
    #[must_use]
    pub fn changelog(&self, store: &str) -> TopicName {
        TopicName::new(&changelog(&self.application, store))
    }

    /// All topics that it reads.
    pub fn sources(&self) -> impl Iterator<Item = &TopicName> {
        self.sub_topologies.iter().flat_map(|part| &part.sources)
    }

    /// The repartition topics in which a window's times also choose the partition, as in Kafka Streams. The others are joined or merged
    /// with a source topic, so their keys must be where a sink puts them.
    pub(crate) fn hashed_whole(&self) -> BTreeSet<TopicName> {
        let is_internal =
            |part: &&SubTopology| part.sources.iter().all(|topic| self.repartition_topics.contains(topic));
        self.sub_topologies.iter().filter(is_internal).flat_map(|part| &part.sources).cloned().collect()
    }

    /// The repartition topics and the changelog topics.
    pub fn internal_topics(&self) -> impl Iterator<Item = TopicName> {
        let stores = self.sub_topologies.iter().flat_map(|part| &part.stores);
        self.repartition_topics.iter().cloned().chain(stores.map(|store| self.changelog(store)))
    }
}

pub(crate) fn changelog(application: &str, store: &str) -> String {
    format!("{application}-{store}-changelog")
}
