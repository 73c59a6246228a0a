//! What a controller reports as metrics.

use super::Controller;
use crate::metrics::{ControllerMetrics, Snapshot};

impl Controller {
    /// Its metrics, from the committed metadata.
    #[must_use]
    pub fn metrics(&self) -> ControllerMetrics {
        let brokers = self.committed.brokers();
        let fenced = brokers.values().filter(|broker| broker.fenced).count();
        let offline = self.committed.partitions().filter(|(.., partition)| partition.leader.is_none());
        ControllerMetrics {
            is_active: self.active.is_some(),
            offline_partitions: offline.count() as u64,
            active_brokers: (brokers.len() - fenced) as u64,
            fenced_brokers: fenced as u64,
            unclean_leader_elections: self.unclean_elections.get(),
        }
    }

    /// The same with its id.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        Snapshot::Controller { node: self.settings.node, metrics: self.metrics() }
    }
}
