//! How a record gets from one operator to the next, and what operators share.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use tribunal_engine::client::Headers;
use tribunal_engine::id::TopicName;
use tribunal_engine::variant::StreamsBug;

use crate::store::Store;
use crate::{Error, Output};

/// What the operators of one task work on.
#[derive(Default)]
pub(crate) struct Context {
    /// All stores of the topology. Those of other sub-topologies stay empty.
    pub(crate) stores: Vec<Store>,
    pub(crate) outputs: Vec<Output>,
    /// See [`Plan::hashed_whole`](crate::Plan::hashed_whole).
    pub(crate) hashed_whole: BTreeSet<TopicName>,
    /// Those of the record that is being processed. Its outputs get them.
    pub(crate) headers: Headers,
    /// Records that came too late for all of their windows.
    pub(crate) late: u64,
    /// Records that were dropped for a null key or value.
    pub(crate) nulls: u64,
    pub(crate) bug: StreamsBug,
}

impl Context {
    /// For outputs that belong to an earlier record than the present one.
    pub(super) fn without_headers(&mut self, work: impl FnOnce(&mut Context) -> Flow) -> Flow {
        let headers = std::mem::take(&mut self.headers);
        let flow = work(self);
        self.headers = headers;
        flow
    }
}

pub(crate) type Flow = Result<(), Error>;

type Operator<K, V> = Box<dyn FnMut(&mut Context, K, V, i64) -> Flow>;

/// The operators that get the output of one.
pub(super) struct Edge<K, V>(Rc<RefCell<Vec<Operator<K, V>>>>);

impl<K, V> Default for Edge<K, V> {
    fn default() -> Self {
        Edge(Rc::default())
    }
}

impl<K, V> Clone for Edge<K, V> {
    fn clone(&self) -> Self {
        Edge(Rc::clone(&self.0))
    }
}

impl<K: Clone, V: Clone> Edge<K, V> {
    pub(super) fn connect(&self, operator: impl FnMut(&mut Context, K, V, i64) -> Flow + 'static) {
        self.0.borrow_mut().push(Box::new(operator));
    }

    /// Depth first, in the order in which the operators were connected. A topology has no cycle, so no edge is entered twice.
    pub(super) fn forward(&self, context: &mut Context, key: K, value: V, timestamp: i64) -> Flow {
        let mut operators = self.0.borrow_mut();
        let Some((last, others)) = operators.split_last_mut() else { return Ok(()) };
        for operator in others {
            operator(context, key.clone(), value.clone(), timestamp)?;
        }
        last(context, key, value, timestamp)
    }
}
