//! The visits of a swarm, added up. Their order does not matter, if each world is added once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::rng::Rng;

use super::Visit;
use crate::campaign::shrink::Kind;
use crate::campaign::verdict::Exit;
use crate::judge::situation::Situation;
use crate::judge::watchdog::Stall;

/// So many worlds are named as examples.
const NAMED_MAX: usize = 10;

/// Some worlds: how many, and the first of them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Worlds {
    pub(crate) count: u64,
    pub(crate) first: BTreeSet<u64>,
}

impl Worlds {
    fn add(&mut self, world: u64) {
        self.count += 1;
        self.first.insert(world);
        if self.first.len() > NAMED_MAX {
            self.first.pop_last();
        }
    }
}

/// The worlds whose gravest finding is the same. One cause often violates several guarantees.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Group {
    pub(crate) worlds: Worlds,
    /// The one in which the fewest faults fired: their number, the world, and what happened in it.
    pub(crate) simplest: (u64, u64, String),
    /// Their other findings.
    pub(crate) also: BTreeSet<Kind>,
}

/// The sum of the worlds that have run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    pub(crate) worlds: u64,
    /// The highest number.
    pub(crate) last: Option<u64>,
    pub(crate) classes: BTreeMap<String, u64>,
    /// The worlds with a finding, by its kind.
    pub groups: BTreeMap<Kind, Group>,
    /// By their reason.
    pub(crate) untested: BTreeMap<String, Worlds>,
    pub(crate) undecided: Worlds,
    pub(crate) faults: u64,
    /// In how many worlds an action began in a state.
    pub(crate) situations: BTreeMap<(String, Situation), u64>,
    /// The longest of the worlds' stalls, and its world.
    pub(crate) stall: Option<(Stall, Reverse<u64>)>,
    /// The same of their outages.
    pub(crate) outage: (Duration, Reverse<u64>),
    pub(crate) simulated_ns: u64,
    /// Over all events of all worlds.
    pub(crate) hash: u64,
}

impl Tally {
    /// Adds a world. The order does not matter.
    pub fn add(&mut self, visit: Visit) {
        self.worlds += 1;
        self.last = self.last.max(Some(visit.world));
        *self.classes.entry(visit.class).or_default() += 1;
        self.faults = self.faults.saturating_add(visit.faults);
        self.simulated_ns = self.simulated_ns.saturating_add(visit.simulated_ns);
        self.hash = self.hash.wrapping_add(Rng::from_seed(visit.trace_hash ^ visit.world).next_u64());
        self.stall = self.stall.take().max(visit.stall.map(|stall| (stall, Reverse(visit.world))));
        self.outage = self.outage.max((visit.outage, Reverse(visit.world)));
        for situation in visit.situations {
            *self.situations.entry(situation).or_default() += 1;
        }
        let mut findings = visit.findings.into_iter();
        if let Some((kind, example)) = findings.next() {
            let own = (visit.faults, visit.world, example);
            let new = || Group { worlds: Worlds::default(), simplest: own.clone(), also: BTreeSet::new() };
            let group = self.groups.entry(kind).or_insert_with(new);
            group.worlds.add(visit.world);
            group.also.extend(findings.map(|(kind, _)| kind));
            group.simplest = own.min(group.simplest.clone());
        } else if let Some(why) = visit.untested {
            self.untested.entry(why).or_default().add(visit.world);
        } else if visit.is_undecided {
            self.undecided.add(visit.world);
        }
    }

    /// A few worlds that test or decide nothing are expected among many, so they fail a swarm only if there are no others.
    pub fn exit(&self) -> Exit {
        let untested: u64 = self.untested.values().map(|worlds| worlds.count).sum();
        match self.groups.keys().next() {
            Some(Kind::Panic(_)) => Exit::Internal,
            Some(_) => Exit::NotMet,
            None if untested == self.worlds => Exit::NothingTested,
            None if untested + self.undecided.count == self.worlds => Exit::Inconclusive,
            None => Exit::Met,
        }
    }
}
