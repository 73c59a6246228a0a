//! Hears a run, and closes its ledger.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::Plan;

use super::blame::Blame;
use super::entry::{EntryId, OpenLedger, Scope};
use super::log::{Halted, Log};
use super::permit::{origin_of, permit};
use super::quorum::Quorum;
use super::{Ledger, clients};
use crate::evidence::damage::{Damage, DamageKind};
use crate::evidence::fault::FaultRecord;
use crate::evidence::history::History;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, ClusterView, partition_of};

/// A process that ends so soon after an error had no time to react to it.
const AT_ONCE: Duration = Duration::from_millis(10);

/// What else is known of a run when it is over.
#[derive(Clone, Copy, Debug)]
pub struct Evidence<'a> {
    /// What was run.
    pub plan: &'a Plan,
    /// What clients saw.
    pub history: &'a History,
    /// What machines said.
    pub view: &'a ClusterView,
    /// What faults did.
    pub faults: &'a [FaultRecord],
    /// When it ended.
    pub end: Instant,
}

/// Writes the ledger of a run that is under way.
#[derive(Debug)]
pub struct Listener {
    plan: Plan,
    book: OpenLedger,
    logs: IndexedMap<TopicPartition, Log>,
    quorum: Quorum,
    halted: Halted,
    /// When the processes of each node ended, and whether a disk error ended them.
    ends: BTreeMap<NodeId, Vec<(Instant, bool)>>,
    /// The nodes with a disk that has changed what it had reported as durable.
    damaged: BTreeSet<NodeId>,
    /// The nodes that have started, and were not unfenced since. Such a broker may not know its epoch yet. Then the controller takes its
    /// graceful shutdown for an unclean one, as in Kafka.
    starting: BTreeSet<NodeId>,
}

impl Listener {
    /// One that has heard nothing yet.
    #[must_use]
    pub fn new(plan: &Plan) -> Listener {
        Listener {
            plan: plan.clone(),
            book: OpenLedger::default(),
            logs: IndexedMap::new(),
            quorum: Quorum::new(plan),
            halted: Halted::new(),
            ends: BTreeMap::new(),
            damaged: BTreeSet::new(),
            starting: BTreeSet::new(),
        }
    }

    /// Takes what a machine said, or what happened to its process.
    pub fn hear(&mut self, cluster_event: &ClusterEvent) {
        let (at, Some(node)) = (cluster_event.at, cluster_event.node) else { return };
        match &cluster_event.what {
            ClusterEventKind::Started => _ = self.starting.insert(node),
            ClusterEventKind::Event(Event::BrokerUnfenced { broker }) => _ = self.starting.remove(broker),
            _ => {}
        }
        match &cluster_event.what {
            ClusterEventKind::Event(event) => match partition_of(event)
                .filter(|log| log.topic.as_str() != TopicName::CLUSTER_METADATA)
            {
                Some(name) => {
                    let log = self.logs.get_or_insert_with(name, || Log::new(&self.plan, name));
                    if log.hear(&mut self.book, at, node, event) {
                        log.note_obstacle(&mut self.book, at, &self.halted);
                    }
                    return;
                }
                None if self.damaged.is_empty() => return self.quorum.hear(&mut self.book, at, node, event),
                None => self.quorum.hear(&mut self.book, at, node, event),
            },
            what => {
                self.quorum.take_process(&mut self.book, at, node, what);
                if matches!(
                    what,
                    ClusterEventKind::Crashed
                        | ClusterEventKind::PowerLost
                        | ClusterEventKind::Stopped
                        | ClusterEventKind::DiskFailed
                ) {
                    self.ends.entry(node).or_default().push((at, *what == ClusterEventKind::DiskFailed));
                    let is_doubted = self.damaged.contains(&node) || self.starting.contains(&node);
                    self.stop(at, node, *what == ClusterEventKind::Stopped, is_doubted);
                }
            }
        }
        let halted = self.quorum.halted();
        if halted != self.halted {
            self.logs.values_mut().for_each(|log| log.note_obstacle(&mut self.book, at, &halted));
            self.halted = halted;
        }
    }

    /// A partition as it is after all that was heard so far.
    pub(crate) fn log(&self, name: &TopicPartition) -> Option<&Log> {
        self.logs.get(name)
    }

    /// Every partition, likewise.
    pub(crate) fn logs(&self) -> impl Iterator<Item = (&TopicPartition, &Log)> {
        self.logs.iter()
    }

    /// The end of the metadata that is committed so far.
    pub(crate) fn committed_metadata(&self) -> Offset {
        self.quorum.truth.committed
    }

    fn stop(&mut self, at: Instant, node: NodeId, is_clean: bool, is_doubted: bool) {
        for log in self.logs.values_mut() {
            if log.stop(at, node, is_clean, is_doubted) {
                log.note_obstacle(&mut self.book, at, &self.halted);
            }
        }
    }

    /// Takes the weakest settings so far.
    pub fn take_settings(&mut self, plan: &Plan) {
        self.plan = plan.clone();
        self.logs.values_mut().for_each(|log| log.take_settings(plan));
    }

    /// Takes what a fault did to the files of one disk.
    pub fn take_damage(&mut self, all: &[Damage]) {
        for damage in all {
            let kind = match damage.kind {
                // A broker must stop when a flush fails. If it went on, the disk is not to blame for what it acknowledged.
                DamageKind::FlushFailed(at) if !self.stopped_for(damage.node, at) => DamageKind::Unflushed,
                kind => kind,
            };
            if kind.is_disk_fault() {
                self.damaged.insert(damage.node);
            }
            let Some(name) = damage.log() else { continue };
            if name == TopicPartition::cluster_metadata() {
                self.quorum.take_damage(&mut self.book, damage, kind);
            } else if let Some((log, role)) = self.logs.get_mut(&name).zip(damage.role()) {
                log.take_damage(&mut self.book, damage, kind, role);
            }
        }
        // A broker that finds damage in any log when it starts does not claim a clean shutdown.
        if let Some(damage) = all.iter().find(|damage| damage.kind != DamageKind::Unflushed) {
            self.logs.values_mut().for_each(|log| log.distrust(damage.node));
        }
    }

    /// Whether the process that got a disk error at a time ended because of it.
    fn stopped_for(&self, node: NodeId, error: Instant) -> bool {
        let next = self.ends.get(&node).into_iter().flatten().find(|(at, _)| error <= *at);
        next.is_none_or(|(at, disk_failed)| *disk_failed || at.since(error) <= AT_ONCE)
    }

    /// Takes where a log begins that was just read back. No event tells that.
    pub fn take_start(&mut self, at: Instant, log: &TopicPartition, broker: NodeId, start: Offset) {
        if let Some(log) = self.logs.get_mut(log) {
            log.lose_start(&mut self.book, at, broker, start, true);
        }
    }

    /// The ledger of the run, with the permit and the fault of each entry.
    #[must_use]
    pub fn close(mut self, evidence: Evidence<'_>) -> Ledger {
        clients::write(&mut self.book, evidence);
        super::markers::write(&mut self.book, evidence);
        let metadata = TopicPartition::cluster_metadata();
        let logs = self.logs.into_iter().map(|(name, log)| (name, log.truth));
        let logs = logs.chain([(metadata.clone(), self.quorum.truth)]).collect();
        let mut ledger = Ledger { entries: self.book.0, by_scope: BTreeMap::new(), logs };
        let (metadata, mut blame) = (Scope::Log(metadata), Blame::new(evidence));
        // An entry may take its permit from an earlier one of its log, or from one of the metadata.
        let mut order: Vec<EntryId> = ledger.entries.iter().map(|entry| entry.id).collect();
        order.sort_by_key(|id| ledger.entry(*id).scope != metadata);
        for id in order {
            let permit = permit(ledger.entry(id), &ledger, evidence);
            let entry = &mut ledger.entries[id.0];
            entry.origin = origin_of(entry, permit.as_ref());
            entry.fault = entry.origin.and_then(|(node, at)| blame.fault_on(node, at));
            entry.permit = permit;
            ledger.by_scope.entry(entry.scope.clone()).or_default().push(id);
        }
        ledger
    }
}
