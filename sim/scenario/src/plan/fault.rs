//! The faults of a plan: when they fire, what they do, to whom.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use tribunal_engine::config::Properties;
use tribunal_engine::id::NodeId;

use crate::action::Action;
use crate::expr::Expr;
use crate::reassignment::Placement;
use crate::target::{Target, TargetExpr};
use crate::units::{DurationRange, show};

/// One fault.
#[derive(Clone, PartialEq, Debug)]
pub struct FaultPlan {
    /// Name of its table.
    pub name: String,
    /// Line of its table, from 1.
    pub line: usize,
    /// When it fires.
    pub trigger: Trigger,
    /// The share of those moments at which it really does, from above 0 to 1.
    pub chance: f64,
    /// What it does: of several, one is drawn each time it fires. Never empty.
    pub injections: Vec<Injection>,
    /// Whether it may stay away: otherwise a fault that fires in no seed makes the result `not tested`.
    pub optional: bool,
}

/// What a fault does when it fires.
#[derive(Clone, PartialEq, Debug)]
pub struct Injection {
    /// How often it is drawn, against the other strikes of its fault.
    pub weight: u32,
    /// What happens.
    pub action: Action,
    /// To whom; empty for [`Action::Partition`] and [`Action::SlowLink`], which name their own, and for what the
    /// operator does to a partition.
    pub targets: TargetExpr,
    /// How long; `None`: until the end of load, and for a restart no pause at all.
    pub duration: Option<DurationRange>,
    /// So much later it strikes each machine than the one before; `None`: all at once.
    pub stagger: Option<DurationRange>,
    /// The settings that change for the clients that it restarts.
    pub config: Properties,
}

impl Injection {
    /// Whether it adds a member to the group of `[consumer.NAME]`, or an instance to `[stream.NAME]`.
    #[must_use]
    pub fn adds_member_of(&self, consumer: &str) -> bool {
        let is = |target: &Target| matches!(target, Target::Consumer(name) | Target::Stream(name) if name == consumer);
        self.action == Action::Add && self.targets.0.iter().any(is)
    }

    /// Whether it may restart a member of `[consumer.NAME]` with another `group.protocol`.
    pub fn changes_protocol_of(&self, consumer: &str) -> bool {
        let is = |target: &Target| matches!(target.base(), Target::Consumer(name) if name == consumer);
        self.config.contains_key("group.protocol") && self.targets.0.iter().any(is)
    }

    /// Whether it hits its targets one after the other.
    #[must_use]
    pub fn is_in_turns(&self) -> bool {
        self.stagger.is_some() || self.action == Action::RollingRestart
    }

    /// Whether its targets are new brokers, over which it spreads the partitions.
    #[must_use]
    pub fn expands(&self) -> bool {
        matches!(self.action, Action::Reassign { placement: Placement::Expand, .. })
    }

    /// The brokers that it adds.
    pub fn new_brokers(&self) -> impl Iterator<Item = NodeId> {
        let targets = self.targets.0.iter().filter(|_| self.action == Action::Add || self.expands());
        targets.filter_map(|target| if let Target::Broker(id) = target { Some(*id) } else { None })
    }

    /// Whether it ends by itself, at the latest when what it began is done; otherwise it ends with the load.
    #[must_use]
    pub fn ends_before_load(&self) -> bool {
        self.duration.is_some() || self.action.ends_by_itself()
    }
}

/// When a fault fires.
#[derive(Clone, PartialEq, Debug)]
pub enum Trigger {
    /// At this time after load began, drawn from the seed if it is a range.
    At(DurationRange),
    /// When this becomes true for the first time.
    When(Expr),
    /// So long after a moment of another fault, each time that moment comes.
    After {
        /// The other fault.
        fault: String,
        /// Its moment.
        moment: Moment,
        /// So long after it, drawn each time.
        delay: DurationRange,
    },
    /// Again and again.
    Every {
        /// From one time to the next, drawn each time.
        gap: DurationRange,
        /// The first time, after load began; `None`: after one gap.
        from: Option<Duration>,
        /// No time is at or after this; `None`: the end of load.
        until: Option<Duration>,
        /// At most so often.
        times: Option<u32>,
    },
}

/// A moment of a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Moment {
    /// Each time it begins.
    Begin,
    /// Each time it ends.
    End,
    /// Its first beginning.
    First,
}

impl Moment {
    /// Each with what is written after the fault's name.
    pub const NAMED: &'static [(&'static str, Moment)] =
        &[("", Moment::Begin), (".end", Moment::End), (".first", Moment::First)];
}

impl fmt::Display for Trigger {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Trigger::At(at) => write!(formatter, "at {at}"),
            Trigger::When(condition) => write!(formatter, "when {condition}"),
            Trigger::After { fault, moment, delay } => {
                let named = Moment::NAMED.iter().find(|(_, known)| known == moment);
                write!(formatter, "after {fault}{} + {delay}", named.map_or("", |(name, _)| name))
            }
            Trigger::Every { gap, from, until, times } => {
                write!(formatter, "every {gap}")?;
                for (word, time) in [("from", from), ("until", until)] {
                    time.map_or(Ok(()), |time| write!(formatter, " {word} {}", show(time)))?;
                }
                times.map_or(Ok(()), |times| write!(formatter, ", {times} times at most"))
            }
        }
    }
}

impl FaultPlan {
    /// Whether one run may see it more than once.
    #[must_use]
    pub fn repeats(&self) -> bool {
        match &self.trigger {
            Trigger::Every { .. } => true,
            Trigger::After { moment, .. } => *moment != Moment::First,
            Trigger::At(_) | Trigger::When(_) => false,
        }
    }
}

/// Brokers that one of `faults` adds, each once, however many faults add it.
pub fn late_brokers(faults: &[FaultPlan]) -> BTreeSet<NodeId> {
    faults.iter().flat_map(|fault| &fault.injections).flat_map(Injection::new_brokers).collect()
}
