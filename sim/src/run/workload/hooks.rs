//! What the phases of a run ask of clients that keep records of their own.

use std::rc::Rc;

use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::expr::{Quantity, Value};

use super::connector::Connectors;
use super::stream::Streams;
use super::{Function, Load};
use crate::evidence::history::History;
use crate::run::cluster::Cluster;

/// All clients of one kind in a site. The methods are in the order of the phases, and each is called even if the plan has no such
/// client.
pub(in crate::run) trait Workload {
    /// Starts the processes that are to be ready when the load begins.
    fn start_before_load(&self, _load: &Load, _cluster: &mut Cluster, _plan: &Plan) {}

    /// Starts the processes that make records, until `stop_at`.
    fn start_load(&self, load: &Load, cluster: &mut Cluster, plan: &Plan, stop_at: Instant);

    /// The current value of a quantity that is about these clients, for triggers.
    fn value(&self, _quantity: &Quantity) -> Option<Value> {
        None
    }

    /// Whether the run is to go on settling, because a process still has work.
    fn is_busy(&self, cluster: &Cluster, plan: &Plan) -> bool;

    /// The cluster has settled, or has run out of time. The faults ended at `healed`.
    fn after_settle(&self, load: &Load, cluster: &mut Cluster, plan: &Plan, healed: Instant);

    /// Reads the topics of these clients, and waits for that.
    fn final_read(&self, load: &Load, cluster: &mut Cluster, plan: &Plan);

    /// Moves what the processes have noted into the history.
    fn finish(&self, history: &mut History);
}

/// Every workload. Their tasks start in this order, so another order changes runs.
pub(super) fn all(function: Option<Function>) -> Rc<[Box<dyn Workload>]> {
    Rc::new([Box::new(Streams::new(function)) as Box<dyn Workload>, Box::new(Connectors::default())])
}
