//! What a run leaves behind. Plain data: it can go to another thread and outlive the simulation.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;

use crate::checker::{Finding, FinishedRun, Known, Recovery};
use crate::evidence::fault::FaultRecord;
use crate::evidence::history::History;
use crate::evidence::metrics::Samples;
use crate::evidence::traffic::RackTraffic;
use crate::evidence::view::{ClusterView, Phase};
use crate::ledger::Ledger;

/// A finished run.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    /// Its seed.
    pub seed: u64,
    /// What clients saw.
    pub history: History,
    /// What machines said.
    pub view: ClusterView,
    /// The harm that was done.
    pub ledger: Ledger,
    /// What each checker found, one for each guarantee.
    pub findings: Vec<Finding>,
    /// How the cluster came back.
    pub recovery: Recovery,
    /// Every time a fault fired: in the order of the plan, then of time. A fault that never fired has one record that
    /// says so.
    pub faults: Vec<FaultRecord>,
    /// When each phase began, in order; the last is [`Phase::Done`].
    pub phases: Vec<(Phase, Instant)>,
    /// The log of each replica as its disk holds it at the end.
    pub replica_logs: BTreeMap<(TopicPartition, NodeId), Bytes>,
    /// Hash over every event: two runs of the same plan and seed agree on it. It is 0 if the run was interrupted.
    pub trace_hash: u64,
    /// Number of events the hash is over.
    pub event_count: u64,
    /// Why the run ended early, if it did: the cluster never became ready, a machine panicked, it was interrupted, or the load reached its
    /// limit before a fault.
    pub abandoned: Option<String>,
    /// The plan by which checkers judge the run, if faults have changed settings or added partitions.
    pub altered: Option<Arc<Plan>>,
    /// What crossed racks from the start of the load until the cluster had settled, if there are racks.
    pub between_racks: Option<RackTraffic>,
    /// Kafka's metrics over time.
    pub metrics: Samples,
    /// With several sites, this is the run of the first, and these are the others.
    pub sites: Vec<RunOutcome>,
}

impl RunOutcome {
    /// The run of each site, by index; without sites, this one.
    pub fn each_site(&self) -> impl Iterator<Item = &RunOutcome> {
        std::iter::once(self).chain(&self.sites)
    }

    /// When this site first acknowledged a record that the producers of a table sent from `since` on, unless it was lost by then.
    pub(crate) fn first_write(&self, table: &str, since: Instant) -> Option<Instant> {
        let own = self.history.load_sends().filter(|(info, _)| info.table.as_deref() == Some(table));
        let later = own.filter(|(_, send)| since <= send.invoked);
        let first = later.filter_map(|(_, send)| send.acknowledged().and(send.completed)).min();
        first.filter(|at| self.history.across.lost.as_ref().is_none_or(|(lost, _)| at <= lost))
    }

    /// The times that a fault has taken a site down, each with its start.
    pub(crate) fn outages(&self, plan: &Plan, site: &str) -> Vec<(&FaultRecord, Instant)> {
        let is_of_site = |fault: &&FaultRecord| {
            fault.planned(plan).is_some_and(|(_, injection)| injection.site_taken_down() == Some(site))
        };
        self.faults.iter().filter(is_of_site).filter_map(|fault| Some((fault, fault.began?))).collect()
    }

    /// Whether the run is too short for a broker to forget a producer.
    pub(crate) fn keeps_producers(&self, plan: &Plan) -> bool {
        let plan = self.altered.as_deref().unwrap_or(plan);
        self.end().since(Instant::START) + plan.tolerance.clock + plan.most_backdated()
            < plan.cluster.config.producer_id_expiration
    }

    /// When a phase began.
    #[must_use]
    pub fn began(&self, phase: Phase) -> Option<Instant> {
        self.phases.iter().find(|(began, _)| *began == phase).map(|(_, at)| *at)
    }

    /// The load: from its start to its end.
    #[must_use]
    pub fn load(&self) -> (Instant, Instant) {
        let start = self.began(Phase::Load).unwrap_or(Instant::START);
        (start, self.began(Phase::Settle).unwrap_or(start))
    }

    /// When the run ended.
    #[must_use]
    pub fn end(&self) -> Instant {
        self.phases.last().map_or(Instant::START, |(_, at)| *at)
    }

    /// The run as checkers see it.
    #[must_use]
    pub fn finished<'a>(&'a self, plan: &'a Plan) -> FinishedRun<'a> {
        FinishedRun {
            plan: self.altered.as_deref().unwrap_or(plan),
            history: &self.history,
            view: &self.view,
            ledger: &self.ledger,
            faults: &self.faults,
            replica_logs: &self.replica_logs,
            recovery: &self.recovery,
            end: self.end(),
            known: Known::default(),
        }
    }

    /// What the checker of a guarantee found.
    #[must_use]
    pub fn finding(&self, guarantee: tribunal_scenario::Guarantee) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.guarantee == guarantee)
    }
}
