//! The latest metrics of each process.

#![expect(clippy::disallowed_types, reason = "only served processes share a board")]

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_engine::id::NodeId;
use tribunal_engine::metrics::Snapshot;

use crate::{series, text};

/// By whether it is of a controller, and the node.
type Latest = BTreeMap<(bool, NodeId), Arc<Snapshot>>;

/// The latest metrics of each process. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Board(Arc<Mutex<Latest>>);

impl Board {
    /// Replaces what a process has published before.
    pub fn publish(&self, snapshot: Snapshot) {
        let key = match snapshot {
            Snapshot::Broker { node, .. } => (false, node),
            Snapshot::Controller { node, .. } => (true, node),
        };
        self.latest().insert(key, Arc::new(snapshot));
    }

    /// All of it in Prometheus's text format. No process waits while it is encoded.
    #[must_use]
    pub fn text(&self) -> String {
        let snapshots: Vec<Arc<Snapshot>> = self.latest().values().cloned().collect();
        text::encode(series::of(snapshots.iter().map(Arc::as_ref)))
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
