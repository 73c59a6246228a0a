//! What triggers may ask about a cluster that runs.

use tribunal_engine::time::Instant;
use tribunal_scenario::expr::{Facts, Quantity, Value, Window};

use crate::evidence::view::ClusterView;
use crate::run::cluster::Cluster;
use crate::run::workload::Load;

/// The state of a run at one moment.
pub struct RunningFacts<'a> {
    /// What machines said.
    pub view: &'a ClusterView,
    /// What clients did.
    pub load: &'a Load,
    /// When load began: `time` counts from here.
    pub load_began: Instant,
    /// Now.
    pub now: Instant,
}

impl Facts for RunningFacts<'_> {
    fn value(&self, quantity: &Quantity, _window: Option<&Window>) -> Option<Value> {
        let number = |count: i64| Value::Count(u64::try_from(count).unwrap_or(0));
        let (count, counts) = (Value::Count, self.load.counts());
        let partition = |name| self.view.partitions.get(name);
        match quantity {
            Quantity::Time => Some(Value::Duration(self.now.since(self.load_began))),
            Quantity::Sent => Some(count(counts.sent())),
            Quantity::Acked => Some(count(counts.acknowledged())),
            Quantity::Consumed => Some(count(counts.consumed())),
            Quantity::Isr(name) => {
                partition(name)?.committed.as_ref().map(|committed| count(committed.isr.len() as u64))
            }
            Quantity::Unreplicated(name) => partition(name)?.unreplicated().map(number),
            Quantity::Truncated(name) => Some(number(partition(name)?.truncated())),
            Quantity::Epoch(name) => {
                partition(name)?.committed.as_ref().map(|committed| number(i64::from(committed.epoch.0)))
            }
            Quantity::SnapshotsLoaded => Some(count(self.view.snapshots_loaded() as u64)),
            Quantity::Lag(table) => Some(count(self.view.group_of(table)?.lag_now())),
            Quantity::Members(table) => Some(count(self.view.group_of(table)?.members.len() as u64)),
            Quantity::Rebalances(table) => Some(count(self.view.group_of(table)?.rebalances.len() as u64)),
            Quantity::Unmirrored(topic) => {
                let own = self.view.partitions.iter().filter(|(name, _)| name.topic.as_str() == topic);
                own.map(|(name, state)| (state.readable_end().0 - counts.mirrored(name).0).max(0))
                    .reduce(i64::saturating_add)
                    .map(number)
            }
            // The others are only known when all is over, unless a workload has them.
            _ => self.load.workloads().find_map(|workload| workload.value(quantity)),
        }
    }
}

/// The same of all sites. Counts of clients are added; anything else is that of the first site that has it.
pub(super) struct FactsOfSites<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) loads: &'a [Load],
    pub(super) load_began: Instant,
}

impl Facts for FactsOfSites<'_> {
    fn value(&self, quantity: &Quantity, window: Option<&Window>) -> Option<Value> {
        let mut values = self.loads.iter().enumerate().filter_map(|(site, load)| {
            let view = self.cluster.of(site).recorder().view();
            RunningFacts { view: &view, load, load_began: self.load_began, now: self.cluster.now() }
                .value(quantity, window)
        });
        match quantity {
            Quantity::Sent | Quantity::Acked | Quantity::Consumed | Quantity::SnapshotsLoaded => {
                Value::sum(values)
            }
            _ => values.next(),
        }
    }
}
