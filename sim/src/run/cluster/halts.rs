//! Processes that ended because their disk failed, and when they start again.
//!
//! Kafka halts when its last log directory fails, and a broker has one here; a controller halts when it cannot write its
//! metadata log. Nothing is said to anybody before, so that others learn of it when the session is over. An operator
//! starts the process again once the disk is mended: before that it could only end anew.
//!
//! The engine holds on when it cannot note its high watermarks or recovery points. Kafka does not ([`HaltingDisk`]).

use std::collections::BTreeMap;
use std::rc::Rc;

use futures_util::FutureExt;
use tribunal_engine::driver::Platform;
use tribunal_engine::id::NodeId;
use tribunal_engine::storage::{Disk, DiskError, DiskOp, DiskOutcome};
use tribunal_engine::time::{Duration, Instant};
use tribunal_runtime::{DiskFaultId, HostId, SimClock, SimDisk, SimNetwork, SimPlatform, SimSpawner};

use super::{Cluster, Host, World as _};
use crate::evidence::view::ClusterEventKind;

/// How long a process is down whose disk had failed and is sound again, before it is started.
const START_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Who is down because of a disk.
#[derive(Debug, Default)]
pub(super) struct Halts {
    /// The faults under way that make operations fail, each with the machine whose disk it is about.
    faults: Vec<(HostId, DiskFaultId)>,
    /// The processes that wait for their disk, and whether somebody wants them to run then.
    waiting: BTreeMap<NodeId, bool>,
    /// When those start whose disk is sound.
    returns: BTreeMap<NodeId, Instant>,
}

impl Halts {
    /// From now on operations of the disk fail.
    pub(super) fn disk_fails(&mut self, host: HostId, fault: DiskFaultId) {
        self.faults.push((host, fault));
    }

    /// The fault of the disk is over.
    pub(super) fn fault_ended(&mut self, host: HostId, fault: DiskFaultId) {
        self.faults.retain(|one| *one != (host, fault));
    }

    /// Whoever keeps the machine down decides when its process comes back.
    pub(super) fn forget_return(&mut self, node: NodeId) {
        self.returns.remove(&node);
        if let Some(wanted) = self.waiting.get_mut(&node) {
            *wanted = false;
        }
    }

    /// Somebody wants the process to run. True if it has to wait for its disk, and starts when that is mended.
    pub(super) fn must_wait(&mut self, node: NodeId) -> bool {
        self.returns.remove(&node);
        match self.waiting.get_mut(&node) {
            Some(wanted) => {
                *wanted = true;
                true
            }
            None => false,
        }
    }

    /// The machine has another disk.
    pub(super) fn disk_replaced(&mut self, node: NodeId) {
        self.waiting.remove(&node);
    }

    /// When the next process starts that waits for no disk.
    pub(super) fn next_return(&self) -> Option<Instant> {
        self.returns.values().copied().min()
    }

    /// The processes that start by then.
    pub(super) fn due(&self, now: Instant) -> Vec<NodeId> {
        self.returns.iter().filter(|(_, at)| **at <= now).map(|(node, _)| *node).collect()
    }
}

impl Cluster {
    /// The process of a node has ended because its disk failed. It may have told so of several logs.
    pub(super) fn halt(&mut self, node: NodeId) {
        let (host, id) = (Host::Node(node), self.nodes[&node]);
        if !Cluster::is_up(self, id) {
            return;
        }
        self.note(Some(node), ClusterEventKind::DiskFailed);
        self.crash(&host);
        // Who was asked to stop stays down until the one who asked wants it back.
        let wanted = self.shutdowns.contains_key(&node);
        if self.halts.faults.iter().any(|(host, _)| *host == id) {
            self.halts.waiting.insert(node, wanted);
        } else if wanted {
            self.halts.returns.insert(node, self.now().after(START_AGAIN_AFTER));
        }
    }

    /// Starts the process of a node that waited for its disk, if nothing is wrong with that any more.
    pub(super) fn start_if_mended(&mut self, node: NodeId) {
        let id = self.nodes[&node];
        if self.halts.faults.iter().all(|(host, _)| *host != id)
            && self.halts.waiting.remove(&node) == Some(true)
        {
            self.start(&Host::Node(node));
        }
    }
}

/// The platform of a broker whose process ends as soon as a checkpoint cannot be written.
#[derive(Clone)]
pub(super) struct HaltingPlatform {
    platform: SimPlatform,
    disk: HaltingDisk,
}

impl HaltingPlatform {
    pub(super) fn new(platform: SimPlatform, halt: Rc<dyn Fn()>) -> HaltingPlatform {
        let disk = HaltingDisk { disk: platform.disk().clone(), halt };
        HaltingPlatform { platform, disk }
    }
}

impl Platform for HaltingPlatform {
    type Network = SimNetwork;
    type Disk = HaltingDisk;
    type Clock = SimClock;
    type Spawner = SimSpawner;

    fn network(&self) -> &SimNetwork {
        self.platform.network()
    }

    fn disk(&self) -> &HaltingDisk {
        &self.disk
    }

    fn clock(&self) -> &SimClock {
        self.platform.clock()
    }

    fn spawner(&self) -> &SimSpawner {
        self.platform.spawner()
    }
}

/// The disk of such a broker.
#[derive(Clone)]
pub(super) struct HaltingDisk {
    disk: SimDisk,
    halt: Rc<dyn Fn()>,
}

impl Disk for HaltingDisk {
    fn execute(&self, op: DiskOp) -> impl Future<Output = DiskOutcome> {
        let is_checkpoint = is_checkpoint(&op);
        self.disk.execute(op).inspect(move |outcome| {
            if is_checkpoint && outcome.is_err() {
                (self.halt)();
            }
        })
    }

    async fn list(&self, directory: &str) -> Result<Vec<(String, u64)>, DiskError> {
        self.disk.list(directory).await
    }

    async fn directories(&self) -> Result<Vec<String>, DiskError> {
        self.disk.directories().await
    }
}

/// Whether it writes one of the checkpoints of all logs that Kafka has, too. Other notes are the engine's own.
fn is_checkpoint(op: &DiskOp) -> bool {
    let DiskOp::Replace { file, .. } = op else { return false };
    file.directory.is_empty() && file.name.ends_with("-checkpoint")
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tribunal_engine::storage::FileName;

    use super::*;

    #[test]
    fn checkpoints_of_all_logs_are_known_by_their_names() {
        let replaces = |directory: &str, name: &str| {
            is_checkpoint(&DiskOp::Replace {
                file: FileName::new(&directory.into(), name),
                content: Bytes::new(),
            })
        };
        assert!(replaces("", "high-watermark-checkpoint"));
        assert!(replaces("", "recovery-point-offset-checkpoint"));
        assert!(!replaces("", "whole-logs"));
        assert!(!replaces("orders-0", "leader-epoch-checkpoint"), "the log of the partition tells of that");
    }
}
