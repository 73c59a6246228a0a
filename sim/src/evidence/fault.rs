//! What the faults of the plan did in a run: when each fired, and whom it hit.

use std::collections::BTreeMap;

use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{FaultPlan, Injection};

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
    /// Whom it hit: `broker 2`, `producer checkout-0`.
    pub targets: Vec<String>,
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

    /// The fault of the plan, and what it did.
    #[must_use]
    pub fn planned<'p>(&self, plan: &'p Plan) -> Option<(&'p FaultPlan, &'p Injection)> {
        let fault = plan.faults.iter().find(|fault| fault.name == self.name)?;
        Some((fault, fault.injections.get(self.injection)?))
    }
}

/// Targets for a sentence: all of them, or the first of many and how many more there are.
pub fn listed<'a>(targets: impl IntoIterator<Item = &'a str>) -> String {
    const ALL_UP_TO: usize = 10;
    const OF_MANY: usize = 3;
    let targets: Vec<&str> = targets.into_iter().collect();
    match targets.len() {
        ..=ALL_UP_TO => targets.join(", "),
        count => format!("{} and {} more", targets[..OF_MANY].join(", "), count - OF_MANY),
    }
}

/// The part of a fault with `stagger` that fell to one target.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Turn {
    /// Whom it hit, as in [`FaultRecord::targets`].
    pub target: String,
    /// When it was struck.
    pub from: Instant,
    /// When it was let go.
    pub until: Instant,
}

/// The two ends of a fault of the network, named as in [`FaultRecord::targets`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sides {
    /// Side a of a partition, or the first end of a link.
    pub a: Vec<String>,
    /// The other one.
    pub b: Vec<String>,
    /// Whether side b is the cluster from which side a is cut off, and so is not hit: a `rest` with at least half of the nodes.
    pub b_is_the_cluster: bool,
}

impl Sides {
    /// Whether the fault lies between these two, in either direction.
    #[must_use]
    pub fn separate(&self, one: &str, other: &str) -> bool {
        let has = |side: &[String], host: &str| side.iter().any(|name| name == host);
        has(&self.a, one) && has(&self.b, other) || has(&self.a, other) && has(&self.b, one)
    }

    /// Those on side b that count as hit.
    #[must_use]
    pub fn hit_on_b(&self) -> &[String] {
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
}

impl Hits {
    /// When a fault began for one target, and when it ended if it did; `None` if it did not hit that one.
    #[must_use]
    pub fn time_of(&self, fault: &FaultRecord, target: &str) -> Option<(Instant, Option<Instant>)> {
        let label = fault.label();
        if let Some(turns) = self.turns.get(&label) {
            return turns.iter().find(|turn| turn.target == target).map(|turn| (turn.from, Some(turn.until)));
        }
        let mut hit =
            fault.targets.iter().chain(self.sides.get(&label).into_iter().flat_map(Sides::hit_on_b));
        Some((fault.began?, fault.ended)).filter(|_| hit.any(|name| name == target))
    }
}
