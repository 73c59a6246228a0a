//! What the faults of the plan did in a run: when each fired, and whom it hit.

use std::collections::BTreeMap;
use std::fmt;

use tribunal_engine::id::NodeId;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::{Action, Hardware};
use tribunal_scenario::plan::{FaultPlan, Injection};
use tribunal_scenario::reassignment::{Assignment, Placement};

use super::operation::{Transfer, UnfinishedRoll};

/// Whom or what a fault hit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FaultTarget {
    /// A broker, which may be a controller as well.
    Broker(NodeId),
    /// A dedicated controller.
    Controller(NodeId),
    /// A client, by the name of its host.
    Client(String),
    /// The link between sites, in words.
    Wan(String),
    /// Anything else, in words: a topic, settings, or a machine of another site.
    Other(String),
}

impl FaultTarget {
    pub(crate) fn broker(&self) -> Option<NodeId> {
        if let FaultTarget::Broker(id) = self { Some(*id) } else { None }
    }

    pub(crate) fn client(&self) -> Option<&str> {
        if let FaultTarget::Client(name) = self { Some(name) } else { None }
    }

    /// What a node can be.
    pub(crate) fn roles(id: NodeId) -> [FaultTarget; 2] {
        [FaultTarget::Broker(id), FaultTarget::Controller(id)]
    }

    /// What it is to other sites, if it is in `site`.
    pub(crate) fn seen_from_elsewhere(&self, site: &str) -> FaultTarget {
        match self {
            FaultTarget::Wan(_) => self.clone(),
            _ => FaultTarget::Other(format!("{site}: {self}")),
        }
    }
}

impl fmt::Display for FaultTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultTarget::Broker(id) => write!(f, "broker {id}"),
            FaultTarget::Controller(id) => write!(f, "controller {id}"),
            FaultTarget::Client(name) => write!(f, "client {name}"),
            FaultTarget::Wan(words) | FaultTarget::Other(words) => f.write_str(words),
        }
    }
}

/// One time that a fault of the plan fired in this run, or the fact that it never did.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultRecord {
    /// Name of its table.
    pub name: String,
    /// Which time, from 1; `None` for a fault that can only fire once.
    pub firing: Option<u32>,
    /// Index of what it did into [`FaultPlan::injections`].
    pub injection: usize,
    /// When it began; `None` if it never fired.
    pub began: Option<Instant>,
    /// When it ended; `None` if it never fired.
    pub ended: Option<Instant>,
    /// Whom it hit.
    pub targets: Vec<FaultTarget>,
    /// For a fault of disks: how many operations it changed, or bits it turned over. `None` for other faults.
    pub struck: Option<u64>,
}

impl FaultRecord {
    /// What people call it: `kill-leader`, `churn #3`.
    #[must_use]
    pub fn label(&self) -> String {
        match self.firing {
            Some(number) => format!("{} #{number}", self.name),
            None => self.name.clone(),
        }
    }

    /// Whether it had begun and not yet ended at a time.
    pub(crate) fn is_active(&self, at: Instant) -> bool {
        self.began.is_some_and(|began| began <= at) && self.ended.is_none_or(|ended| at <= ended)
    }

    /// The fault of the plan, and what it did.
    #[must_use]
    pub fn planned<'p>(&self, plan: &'p Plan) -> Option<(&'p FaultPlan, &'p Injection)> {
        let fault = plan.faults.iter().find(|fault| fault.name == self.name)?;
        Some((fault, fault.injections.get(self.injection)?))
    }
}

/// When the first fault of a disk began that does not occur on normal hardware.
pub(crate) fn first_faulty_disk(plan: &Plan, faults: &[FaultRecord]) -> Option<Instant> {
    let of_disks = faults.iter().filter(|fault| {
        let action = fault.planned(plan).map(|(_, injection)| &injection.action);
        action.is_some_and(|action| matches!(action, Action::Disk(_)) && action.hardware() != Hardware::Legal)
    });
    of_disks.filter_map(|fault| fault.began).min()
}

/// Targets for a sentence: all of them, or the first of many and how many more there are.
pub fn listed<'a>(targets: impl IntoIterator<Item = &'a FaultTarget>) -> String {
    const ALL_UP_TO: usize = 10;
    const OF_MANY: usize = 3;
    let targets: Vec<String> = targets.into_iter().map(FaultTarget::to_string).collect();
    match targets.len() {
        ..=ALL_UP_TO => targets.join(", "),
        count => format!("{} and {} more", targets[..OF_MANY].join(", "), count - OF_MANY),
    }
}

/// The part of a fault with `stagger` that fell to one target.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Turn {
    /// Whom it hit.
    pub target: FaultTarget,
    /// When it was struck.
    pub from: Instant,
    /// When it was let go.
    pub until: Instant,
}

/// The two ends of a fault of the network.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sides {
    /// Side a of a partition, or the first end of a link.
    pub a: Vec<FaultTarget>,
    /// The other one.
    pub b: Vec<FaultTarget>,
    /// Whether side b is the cluster from which side a is cut off, and so is not hit: a `rest` with at least half of the nodes.
    pub b_is_the_cluster: bool,
}

impl Sides {
    /// Whether the fault lies between these two, in either direction.
    #[must_use]
    pub fn separate(&self, one: &FaultTarget, other: &FaultTarget) -> bool {
        self.a.contains(one) && self.b.contains(other) || self.a.contains(other) && self.b.contains(one)
    }

    /// Those on side b that count as hit.
    #[must_use]
    pub fn hit_on_b(&self) -> &[FaultTarget] {
        if self.b_is_the_cluster { &[] } else { &self.b }
    }
}

/// Whom faults hit and when, where their records do not say it. A fault goes by its [`FaultRecord::label`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Hits {
    /// The turns of each fault with `stagger`, in order. A target whose turn never came has none.
    pub turns: BTreeMap<String, Vec<Turn>>,
    /// The sides of each fault of the network. The record's targets are side a of a partition, and both ends of a link.
    pub sides: BTreeMap<String, Sides>,
    /// What each reassignment copied.
    pub transfers: BTreeMap<String, Transfer>,
    /// The rolling restarts that the end of the load cut short.
    pub rolls: BTreeMap<String, UnfinishedRoll>,
}

impl Hits {
    /// Where a fault moved partitions, if it is a reassignment.
    #[must_use]
    pub fn assignment<'a>(&'a self, plan: &'a Plan, fault: &FaultRecord) -> Option<&'a Assignment> {
        match &fault.planned(plan)?.1.action {
            Action::Reassign { placement: Placement::Given(all), .. } => Some(all),
            Action::Reassign { .. } => Some(&self.transfers.get(&fault.label())?.assignment),
            _ => None,
        }
    }

    /// When a fault began for one target, and when it ended if it did; `None` if it did not hit that one.
    #[must_use]
    pub fn time_of(&self, fault: &FaultRecord, target: &FaultTarget) -> Option<(Instant, Option<Instant>)> {
        let label = fault.label();
        if let Some(turns) = self.turns.get(&label) {
            return turns
                .iter()
                .find(|turn| turn.target == *target)
                .map(|turn| (turn.from, Some(turn.until)));
        }
        let mut hit =
            fault.targets.iter().chain(self.sides.get(&label).into_iter().flat_map(Sides::hit_on_b));
        hit.any(|name| name == target).then_some((fault.began?, fault.ended))
    }
}
