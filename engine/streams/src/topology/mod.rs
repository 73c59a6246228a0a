//! The operators, and the builder that connects them.
//!
//! A topology function runs once for the plan and once for each task, so each task has its own closures and needs no lock.

mod aggregate;
mod edge;
mod graph;
mod processor;
mod session;
mod stream;
mod stream_join;
mod table;
mod table_aggregate;
mod table_join;
mod windowed;

use std::cell::{RefCell, RefMut};
use std::rc::Rc;

pub use aggregate::GroupedStream;
pub(crate) use edge::Context;
use edge::Edge;
pub(crate) use graph::{Graph, Punctuator, Source};
pub use processor::{KeyValueStore, Processor, ProcessorContext, Punctuation};
pub use session::SessionStream;
pub use stream::{Branches, Stream};
pub use table::Table;
pub use table_aggregate::GroupedTable;
pub use windowed::{WindowedStream, WindowedTable};

use crate::serdes::typed;
use crate::{Error, Field, RawRecord, Serde};

/// Where a topology begins.
#[derive(Clone)]
pub struct Builder(Rc<RefCell<Graph>>);

impl Builder {
    pub(crate) fn build(application: &str, topology: &dyn Fn(&Builder)) -> Result<Graph, Error> {
        let builder = Builder(Rc::default());
        application.clone_into(&mut builder.graph().application);
        topology(&builder);
        let mut graph = builder.0.take();
        if graph.sources.is_empty() {
            graph.refuse("it reads no topic; begin with `builder.stream` or `builder.table`".to_owned());
        }
        graph.problem.take().map_or(Ok(graph), |problem| Err(Error::Topology(problem)))
    }

    fn graph(&self) -> RefMut<'_, Graph> {
        self.0.borrow_mut()
    }

    /// The records of a topic. One with a null key or value is [unreadable](crate::OnUnreadable), unless that type is an `Option`.
    #[must_use]
    pub fn stream<K: Field, V: Field>(&self, topic: &str) -> Stream<K, V> {
        let edge = Edge::default();
        let out = edge.clone();
        let reader = move |context: &mut Context, record: &RawRecord| {
            typed(record).map(|(key, value)| out.forward(context, key, value, record.timestamp))
        };
        let source = self.graph().source(topic, Box::new(reader));
        Stream { edge, origin: Origin { builder: self.clone(), sources: vec![source], is_rekeyed: false } }
    }

    /// The latest value of each key of a topic, by offset. A null value deletes its key. The store has the topic's name.
    /// A record with a null key is [unreadable](crate::OnUnreadable), or is dropped if `K` is an `Option`.
    #[must_use]
    pub fn table<K: Field, V: Serde>(&self, topic: &str) -> Table<K, V> {
        self.stream::<K, Option<V>>(topic).to_table(topic)
    }
}

/// Where the records of a stream or a table come from.
#[derive(Clone)]
struct Origin {
    builder: Builder,
    /// The sources that feed it without a topic in between; at least one.
    sources: Vec<usize>,
    /// Its keys may have changed since, so a record may be in another partition than its key.
    is_rekeyed: bool,
}

impl Origin {
    fn graph(&self) -> RefMut<'_, Graph> {
        self.builder.graph()
    }

    fn store(&self, name: &str, layout: crate::store::Layout) -> usize {
        self.graph().store(name, layout, Some(self.sources[0]))
    }

    fn rekeyed(&self) -> Origin {
        Origin { is_rekeyed: true, ..self.clone() }
    }

    /// Of an operator with two inputs.
    fn with(&self, other: &Origin) -> Origin {
        self.graph().unite(self.sources[0], other.sources[0]);
        let added = other.sources.iter().filter(|source| !self.sources.contains(source));
        let sources = self.sources.iter().chain(added).copied().collect();
        Origin { builder: self.builder.clone(), sources, is_rekeyed: self.is_rekeyed || other.is_rekeyed }
    }
}
