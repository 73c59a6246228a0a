//! Streams, and their operators without state.

use std::cell::RefCell;
use std::rc::Rc;

use super::Origin;
use super::edge::{Context, Edge, Flow};
use crate::serdes::written;
use crate::{Field, Output, RawRecord};

/// Records in the order of their offsets. A stream can feed any number of operators.
#[derive(Clone)]
pub struct Stream<K, V> {
    pub(super) edge: Edge<K, V>,
    pub(super) origin: Origin,
}

impl<K: Clone + 'static, V: Clone + 'static> Stream<K, V> {
    /// Connects an operator, which gets the edge to its own successors.
    pub(super) fn then<K2: 'static, V2: 'static>(
        &self,
        origin: Origin,
        mut operator: impl FnMut(&Edge<K2, V2>, &mut Context, K, V, i64) -> Flow + 'static,
    ) -> Stream<K2, V2> {
        let edge = Edge::default();
        let out = edge.clone();
        self.edge
            .connect(move |context, key, value, timestamp| operator(&out, context, key, value, timestamp));
        Stream { edge, origin }
    }

    fn transform<K2: Clone + 'static, V2: Clone + 'static, I: IntoIterator<Item = (K2, V2)>>(
        &self,
        origin: Origin,
        mut function: impl FnMut(K, V) -> I + 'static,
    ) -> Stream<K2, V2> {
        self.then(origin, move |out, context, key, value, timestamp| {
            function(key, value)
                .into_iter()
                .try_for_each(|(key, value)| out.forward(context, key, value, timestamp))
        })
    }

    /// The records for which the predicate is true.
    #[must_use]
    pub fn filter(&self, mut predicate: impl FnMut(&K, &V) -> bool + 'static) -> Stream<K, V> {
        self.transform(self.origin.clone(), move |key, value| predicate(&key, &value).then_some((key, value)))
    }

    /// A new key and value for each record. Grouping or joining the result repartitions it; [`Stream::map_values`] avoids that.
    #[must_use]
    pub fn map<K2: Clone + 'static, V2: Clone + 'static>(
        &self,
        mut mapper: impl FnMut(K, V) -> (K2, V2) + 'static,
    ) -> Stream<K2, V2> {
        self.flat_map(move |key, value| [mapper(key, value)])
    }

    /// A new value for each record.
    #[must_use]
    pub fn map_values<V2: Clone + 'static>(
        &self,
        mut mapper: impl FnMut(V) -> V2 + 'static,
    ) -> Stream<K, V2> {
        self.transform(self.origin.clone(), move |key, value| [(key, mapper(value))])
    }

    /// Any number of records for each one, all with its timestamp.
    #[must_use]
    pub fn flat_map<K2: Clone + 'static, V2: Clone + 'static, I: IntoIterator<Item = (K2, V2)>>(
        &self,
        mapper: impl FnMut(K, V) -> I + 'static,
    ) -> Stream<K2, V2> {
        self.transform(self.origin.rekeyed(), mapper)
    }

    /// Any number of values for each record, all with its key.
    #[must_use]
    pub fn flat_map_values<V2: Clone + 'static, I: IntoIterator<Item = V2>>(
        &self,
        mut mapper: impl FnMut(V) -> I + 'static,
    ) -> Stream<K, V2> {
        self.transform(self.origin.clone(), move |key: K, value| {
            mapper(value).into_iter().map(move |value| (key.clone(), value))
        })
    }

    /// A new key for each record: Kafka's `selectKey`.
    #[must_use]
    pub fn rekey<K2: Clone + 'static>(
        &self,
        mut selector: impl FnMut(&K, &V) -> K2 + 'static,
    ) -> Stream<K2, V> {
        self.map(move |key, value| (selector(&key, &value), value))
    }

    /// Calls a function for each record, and passes it on. After a failure the function sees records again, also with
    /// exactly-once processing.
    pub fn inspect(&self, mut action: impl FnMut(&K, &V) + 'static) -> Stream<K, V> {
        self.filter(move |key, value| {
            action(key, value);
            true
        })
    }

    /// The records of both streams, in no particular order between the two.
    #[must_use]
    pub fn merge(&self, other: &Stream<K, V>) -> Stream<K, V> {
        let merged = self.then(self.origin.with(&other.origin), Edge::forward);
        let out = merged.edge.clone();
        other.edge.connect(move |context, key, value, timestamp| out.forward(context, key, value, timestamp));
        merged
    }

    /// Divides the stream. A record goes to the first branch that accepts it.
    #[must_use]
    pub fn split(&self) -> Branches<K, V> {
        let branches = Branches { all: Rc::default(), origin: self.origin.clone() };
        let all = Rc::clone(&branches.all);
        self.edge.connect(move |context, key, value, timestamp| {
            let mut all = all.borrow_mut();
            let first = all.iter_mut().find_map(|(accepts, out)| accepts(&key, &value).then_some(&*out));
            first.map_or(Ok(()), |out| out.forward(context, key, value, timestamp))
        });
        branches
    }
}

impl<K: Field, V: Field> Stream<K, V> {
    /// Writes the records to a topic, which must exist. As in Kafka Streams, the bytes of the key choose the partition, without the
    /// times of a window.
    pub fn to(&self, topic: &str) {
        let topic = self.origin.graph().topic(topic);
        self.origin.graph().sinks.push((topic.clone(), self.origin.sources[0]));
        self.edge.connect(move |context, key, value, timestamp| {
            let record = RawRecord {
                key: written(&key)?,
                value: written(&value)?,
                timestamp,
                headers: context.headers.clone(),
            };
            let partition_key = record.key.as_ref().and_then(K::partitioned_by);
            let partition_key = partition_key.filter(|_| !context.hashed_whole.contains(&topic));
            context.outputs.push(Output { topic: topic.clone(), record, partition_key });
            Ok(())
        });
    }

    /// Sends the records through the topic `<application.id>-<name>-repartition`, so that those of a key are in one partition.
    #[must_use]
    pub fn repartition(&self, name: &str) -> Stream<K, V> {
        let topic = self.origin.graph().repartition_topic(name);
        self.to(&topic);
        self.origin.builder.stream(&topic)
    }

    /// The same if its keys may have changed.
    pub(super) fn partitioned(&self, name: &str) -> Stream<K, V> {
        if self.origin.is_rekeyed { self.repartition(name) } else { self.clone() }
    }
}

type Branch<K, V> = (Box<dyn FnMut(&K, &V) -> bool>, Edge<K, V>);

/// The branches of a stream, in the order in which they are added. A record that none accepts is dropped.
pub struct Branches<K, V> {
    all: Rc<RefCell<Vec<Branch<K, V>>>>,
    origin: Origin,
}

impl<K, V> Branches<K, V> {
    /// The records for which the predicate is true, and that no earlier branch has taken.
    #[must_use]
    pub fn branch(&self, predicate: impl FnMut(&K, &V) -> bool + 'static) -> Stream<K, V> {
        let edge = Edge::default();
        self.all.borrow_mut().push((Box::new(predicate), edge.clone()));
        Stream { edge, origin: self.origin.clone() }
    }

    /// The records that no branch has taken.
    #[must_use]
    pub fn rest(self) -> Stream<K, V> {
        self.branch(|_, _| true)
    }
}
