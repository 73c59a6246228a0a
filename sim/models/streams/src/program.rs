//! What the instances of a stream run.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use tribunal_engine::id::TopicName;
use tribunal_streams::{Builder, RawRecord};

use crate::Pipeline;

/// Records by their topic.
pub type Results = BTreeMap<TopicName, Vec<RawRecord>>;

/// A user's topology function.
#[derive(Clone)]
pub struct Topology(pub Arc<dyn Fn(&Builder) + Send + Sync>);

impl fmt::Debug for Topology {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Topology")
    }
}

impl PartialEq for Topology {
    fn eq(&self, other: &Topology) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// What the instances of a stream run, and what its results are compared with.
#[derive(Clone, PartialEq, Debug)]
pub enum Program {
    /// Steps. A model computes their results.
    Steps(Arc<Pipeline>),
    /// A user's topology. It processes the same records again, without faults.
    Topology(Topology),
    /// A user's function, which whoever starts the run supplies. It has these results in a run without faults, once that is known.
    Function(Option<Arc<Results>>),
}

impl Program {
    /// Its topology function, unless it is a function with clients of its own.
    #[must_use]
    pub fn topology(&self) -> Option<Topology> {
        match self.clone() {
            Program::Steps(pipeline) => Some(Topology(Arc::new(move |builder| pipeline.build(builder)))),
            Program::Topology(topology) => Some(topology),
            Program::Function(_) => None,
        }
    }

    /// What its results are compared with, for a sentence.
    #[must_use]
    pub fn reference(&self) -> &'static str {
        match self {
            Program::Steps(_) => "the model",
            Program::Topology(_) | Program::Function(_) => "a run without faults",
        }
    }
}
