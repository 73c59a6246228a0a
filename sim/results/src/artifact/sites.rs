//! The figures across sites, and what would be lost with a site over the time of one run.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Percentiles;
use crate::format::total;

/// A count that each run has once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tally {
    /// The number of runs.
    pub runs: u64,
    /// The sum over them.
    pub total: u64,
    /// The largest.
    pub most: u64,
}

impl Tally {
    /// Of one run.
    #[must_use]
    pub fn of(count: u64) -> Tally {
        Tally { runs: 1, total: count, most: count }
    }

    /// In an average run, rounded up.
    #[must_use]
    pub fn mean(self) -> u64 {
        let runs = self.runs.max(1);
        (self.total.saturating_add(runs / 2) / runs).max(self.total.min(1))
    }

    fn add(&mut self, other: Tally) {
        *self = Tally {
            runs: self.runs.saturating_add(other.runs),
            total: self.total.saturating_add(other.total),
            most: self.most.max(other.most),
        };
    }
}

/// In one run, or over all seeds of a variant. All of it is empty without sites.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct SiteFigures {
    /// By the names of their tables.
    pub mirrors: BTreeMap<String, MirrorFigures>,
    /// The sites that were lost.
    pub losses: Vec<SiteLoss>,
    /// The sites that were down and returned.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outages: Vec<SiteLoss>,
    /// The groups that failed over, or whose site was lost.
    pub failovers: Vec<Failover>,
    /// What each `fail-over` did.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<SiteMove>,
    /// Of each group that failovers affected, by the name of its table.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub accounts: BTreeMap<String, GroupAccount>,
    /// For the topics of the clients that failed over, and each two sites that they were in and that were not lost.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub diverged: Vec<Divergence>,
}

/// The clients that a fault moved from one site to another. If it did so several times in a run, the worst counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct SiteMove {
    /// The name of the fault.
    pub fault: String,
    /// The site that they left.
    pub from: String,
    /// The one that they went to.
    pub to: String,
    /// The names of their tables.
    pub tables: BTreeSet<String>,
    /// The earliest time, since the load began.
    pub at_ns: u64,
    /// Whether they had been in `to` before.
    pub is_return: bool,
    /// Whether `from` was down.
    pub follows_outage: bool,
    /// Whether `to` was down.
    pub found_it_down: bool,
    /// The records of their topics that `from` had acknowledged, and `to` did not have at that moment (RPO).
    pub behind: Tally,
    /// The age of the oldest of them.
    pub age_ns: u64,
    /// The time from the move, or from the outage that it follows, until they worked again (RTO); `u64::MAX` if they never did.
    pub rto_ns: u64,
}

/// What became of the acknowledged records of a group's topics, in all sites and all runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct GroupAccount {
    /// The number of runs.
    pub runs: u64,
    /// Those that it processed once.
    pub once: u64,
    /// Those that it processed more than once.
    pub repeatedly: u64,
    /// Of both, those that it first processed after a later record of the same producer and partition number.
    pub late: u64,
    /// Those that it went past.
    pub skipped: u64,
    /// Those that a site has, but not where the group reads at the end.
    pub stranded: u64,
    /// Those that it did not process, and that no site has.
    pub lost: u64,
    /// Those that it had not come to when the run ended.
    pub waiting: u64,
}

impl GroupAccount {
    /// Those that it never processed.
    #[must_use]
    pub fn unprocessed(&self) -> u64 {
        total([self.skipped, self.stranded, self.lost, self.waiting])
    }

    /// All of them.
    #[must_use]
    pub fn acknowledged(&self) -> u64 {
        total([self.once, self.repeatedly, self.unprocessed()])
    }

    fn add(&mut self, other: &GroupAccount) {
        let sum = |of: fn(&GroupAccount) -> u64| total([of(self), of(other)]);
        *self = GroupAccount {
            runs: sum(|it| it.runs),
            once: sum(|it| it.once),
            repeatedly: sum(|it| it.repeatedly),
            late: sum(|it| it.late),
            skipped: sum(|it| it.skipped),
            stranded: sum(|it| it.stranded),
            lost: sum(|it| it.lost),
            waiting: sum(|it| it.waiting),
        };
    }
}

/// The acknowledged records of a topic that one site has at the end, and another lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Divergence {
    /// The topic to which they were written.
    pub topic: String,
    /// The one site.
    pub has: String,
    /// The other one.
    pub lacks: String,
    /// Whether clients of the topic failed back to that one.
    pub is_after_return: bool,
    /// Their number.
    pub records: Tally,
}

/// One mirror.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct MirrorFigures {
    /// The records that have a copy.
    pub copied: u64,
    /// Their further copies.
    pub duplicates: u64,
    /// From the acknowledgment at the source until the copy could be read.
    pub latency: Option<Percentiles>,
    /// Why it stopped by itself, if it did in some run.
    pub failure: Option<String>,
}

/// A site that a fault took down.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct SiteLoss {
    /// Its name.
    pub site: String,
    /// The name of the fault.
    pub fault: String,
    /// The acknowledged records that no other site got (RPO).
    pub records: Tally,
    /// Of a site that returned: the acknowledged records that its logs lost, and of which another site has a copy.
    pub copied: Tally,
    /// The sites that have those copies.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub copied_to: BTreeSet<String>,
    /// The age of the oldest of them, in the worst run.
    pub age_ns: u64,
    /// The time until the clients that failed over worked again (RTO), in the worst run; `u64::MAX` if they never did.
    pub rto_ns: Option<u64>,
}

/// What a failover costs a consumer group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Failover {
    /// The name of its table.
    pub group: String,
    /// The site that it goes to.
    pub to: String,
    /// The name of the fault that moved it, if one did.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fault: String,
    /// Whether it happened. Otherwise the figures are those of a start after the last checkpoint was synced.
    pub is_real: bool,
    /// Whether its offsets were synced, in every run.
    pub is_synced: bool,
    /// The records that it processes again.
    pub repeated: Tally,
    /// The records in the other site that it never processes.
    pub skipped: Tally,
    /// The records of its topics that the other site lacks.
    pub missing: Tally,
}

impl SiteFigures {
    /// Whether there is nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == SiteFigures::default()
    }

    /// Adds the figures of other runs, but for the latency. The order of additions does not matter.
    pub fn add(&mut self, other: &SiteFigures) {
        for (name, more) in &other.mirrors {
            let own = self.mirrors.entry(name.clone()).or_default();
            own.copied = own.copied.saturating_add(more.copied);
            own.duplicates = own.duplicates.saturating_add(more.duplicates);
            own.failure = own.failure.take().max(more.failure.clone());
        }
        for (all, more) in [(&mut self.losses, &other.losses), (&mut self.outages, &other.outages)] {
            merge(all, more, |own, more| {
                own.records.add(more.records);
                own.copied.add(more.copied);
                own.copied_to.extend(more.copied_to.iter().cloned());
                (own.age_ns, own.rto_ns) = (own.age_ns.max(more.age_ns), own.rto_ns.max(more.rto_ns));
            });
        }
        merge(&mut self.failovers, &other.failovers, |own, more| {
            own.repeated.add(more.repeated);
            own.skipped.add(more.skipped);
            own.missing.add(more.missing);
            own.is_synced &= more.is_synced;
        });
        merge(&mut self.moves, &other.moves, |own, more| {
            own.behind.add(more.behind);
            own.keep_worst(more);
        });
        merge(&mut self.diverged, &other.diverged, |own, more| {
            own.records.add(more.records);
            own.is_after_return |= more.is_after_return;
        });
        other
            .accounts
            .iter()
            .for_each(|(name, more)| self.accounts.entry(name.clone()).or_default().add(more));
    }

    /// Adds one time that a fault moved clients in this run.
    pub fn add_firing(&mut self, one: SiteMove) {
        merge(&mut self.moves, &[one], |own, more| {
            own.behind = Tally::of(own.behind.most.max(more.behind.most));
            own.keep_worst(more);
        });
    }

    /// Adds one stay of a group in this run.
    pub fn add_stay(&mut self, one: Failover) {
        merge(&mut self.failovers, &[one], |own, more| {
            own.repeated = Tally::of(total([own.repeated.total, more.repeated.total]));
            own.skipped = Tally::of(total([own.skipped.total, more.skipped.total]));
            own.is_synced &= more.is_synced;
        });
    }

    /// Puts the lists of one run into the order in which [`SiteFigures::add`] keeps them.
    pub fn sort(&mut self) {
        self.losses.sort_by(|one, other| one.key().cmp(&other.key()));
        self.outages.sort_by(|one, other| one.key().cmp(&other.key()));
        self.diverged.sort_by(|one, other| one.key().cmp(&other.key()));
    }
}

impl SiteMove {
    fn keep_worst(&mut self, other: &SiteMove) {
        self.tables.extend(other.tables.iter().cloned());
        self.at_ns = self.at_ns.min(other.at_ns);
        (self.age_ns, self.rto_ns) = (self.age_ns.max(other.age_ns), self.rto_ns.max(other.rto_ns));
        self.is_return |= other.is_return;
        self.follows_outage &= other.follows_outage;
        self.found_it_down |= other.found_it_down;
    }
}

/// An entry of a list that is in the order of its keys.
trait Keyed: Clone {
    fn key(&self) -> [&str; 3];
}

impl Keyed for SiteLoss {
    fn key(&self) -> [&str; 3] {
        [&self.site, &self.fault, ""]
    }
}

impl Keyed for Failover {
    fn key(&self) -> [&str; 3] {
        [&self.group, &self.to, &self.fault]
    }
}

impl Keyed for SiteMove {
    fn key(&self) -> [&str; 3] {
        [&self.fault, &self.from, &self.to]
    }
}

impl Keyed for Divergence {
    fn key(&self) -> [&str; 3] {
        [&self.topic, &self.lacks, &self.has]
    }
}

/// Adds entries to those with the same keys, or to the list.
fn merge<T: Keyed>(all: &mut Vec<T>, more: &[T], add: impl Fn(&mut T, &T)) {
    for more in more {
        match all.binary_search_by(|own| own.key().cmp(&more.key())) {
            Err(place) => all.insert(place, more.clone()),
            Ok(place) => add(&mut all[place], more),
        }
    }
}

/// The acknowledged records that only one site had.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExposureTrack {
    /// That site.
    pub site: String,
    /// By time. Each holds until the next.
    pub points: Vec<ExposurePoint>,
    /// When the site was lost.
    pub lost_ns: Option<u64>,
}

/// The most in a window of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExposurePoint {
    /// The start of the window.
    pub at_ns: u64,
    /// Their number.
    pub records: u64,
}
