//! Scrapes brokers and controllers as Prometheus would, from the start of the load. A node that is down or paused does not answer.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_alerts::Scrapes;
use tribunal_engine::id::NodeId;
use tribunal_engine::metrics::Snapshot;

use crate::evidence::view::{ClusterEventKind, ClusterView, Phase};

#[derive(Debug, Default)]
pub(super) struct Scraper {
    pub(super) scrapes: Scrapes,
    /// What each node that has ever run reported last: as a broker, and as a controller. It has not changed without a step.
    latest: BTreeMap<NodeId, [Option<Snapshot>; 2]>,
    /// Whether each was ever seen as a broker, and as a controller.
    roles: BTreeMap<NodeId, [bool; 2]>,
    /// The nodes that are down or paused.
    silent: BTreeSet<NodeId>,
    /// How many happenings were read.
    read: usize,
    has_begun: bool,
}

impl Scraper {
    pub(super) fn new(scrapes: Scrapes) -> Scraper {
        Scraper { scrapes, ..Scraper::default() }
    }

    pub(super) fn publish(&mut self, snapshot: Snapshot) {
        let (node, role) = match snapshot {
            Snapshot::Broker { node, .. } => (node, 0),
            Snapshot::Controller { node, .. } => (node, 1),
        };
        self.roles.entry(node).or_default()[role] = true;
        self.latest.entry(node).or_default()[role] = Some(snapshot);
    }

    pub(super) fn scrape(&mut self, at_ns: u64, interval_ns: u64, view: &ClusterView) {
        for cluster_event in &view.cluster_events[self.read..] {
            match (&cluster_event.what, cluster_event.node) {
                (ClusterEventKind::Phase(Phase::Load), _) => self.has_begun = true,
                (
                    ClusterEventKind::Crashed | ClusterEventKind::Stopped | ClusterEventKind::PowerLost,
                    Some(node),
                ) => {
                    self.silent.insert(node);
                    self.latest.entry(node).and_modify(|roles| *roles = [None, None]);
                }
                (ClusterEventKind::Paused, Some(node)) => drop(self.silent.insert(node)),
                (ClusterEventKind::Started | ClusterEventKind::Resumed, Some(node)) => {
                    self.silent.remove(&node);
                }
                _ => {}
            }
        }
        self.read = view.cluster_events.len();
        if self.has_begun {
            let is_up = |node: &NodeId| !self.silent.contains(node);
            let answers = self
                .latest
                .iter()
                .filter(|(node, _)| is_up(node))
                .flat_map(|(_, roles)| roles.iter().flatten());
            let nodes = self.roles.iter().map(|(node, roles)| {
                let roles = match roles {
                    [true, true] => "broker,controller",
                    [true, false] => "broker",
                    [false, _] => "controller",
                };
                (*node, roles, is_up(node))
            });
            self.scrapes.add((at_ns, interval_ns), nodes, answers);
        }
    }
}
