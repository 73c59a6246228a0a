//! The figures of a consumer group: what they are called and how they print, the same on the page, in the terminal and where
//! two runs are compared.

use crate::artifact::{GroupFigures, Percentiles, RunArtifact};
use crate::{catch_up, format};

impl GroupFigures {
    /// The records that it had not read at the end of its worst run.
    pub(crate) fn unread(&self) -> Option<u64> {
        self.unread_at_end.or(self.lag_at_end)
    }
}

/// A figure of a consumer group.
#[derive(Clone, Copy, Debug)]
pub struct GroupFigure {
    /// Its name: `takeover p50`.
    pub name: &'static str,
    /// What the page adds to the name; often nothing.
    pub detail: &'static str,
    /// Whether it is one of the few that the terminal shows after a run.
    pub leads: bool,
    /// Whether the account of impact has it too, so that the page does not repeat it.
    pub is_of_impact: bool,
    is_standstill: bool,
    is_of_capacity: bool,
    /// Its value where `print` leaves it out as unremarkable.
    print_anyway: Print,
    /// For one that leads: of several groups, the worst has the highest.
    pub badness: Badness,
    /// Its value in words; `None` if nothing of the kind happened.
    pub print: fn(&GroupFigures) -> Option<String>,
}

impl GroupFigure {
    const fn leading(self, badness: Badness) -> GroupFigure {
        GroupFigure { leads: true, badness, ..self }
    }

    const fn of_impact(self) -> GroupFigure {
        GroupFigure { is_of_impact: true, ..self }
    }

    const fn of_capacity(self) -> GroupFigure {
        GroupFigure { is_of_capacity: true, ..self }
    }

    /// Whether it says anything in a run: a scaled one has no figures of capacity.
    #[must_use]
    pub fn applies_to(&self, artifact: &RunArtifact) -> bool {
        !self.is_of_capacity || !artifact.is_scaled()
    }

    /// Its value for one of `all` groups. It is never left out while a better one is shown, which would then seem the worst.
    #[must_use]
    pub fn print_among(&self, group: &GroupFigures, all: &[GroupFigures]) -> Option<String> {
        let is_better = |other: &GroupFigures| (self.badness)(other) < (self.badness)(group);
        let has_better = || all.iter().any(|other| is_better(other) && (self.print)(other).is_some());
        (self.print)(group).or_else(|| (self.print_anyway)(group).filter(|_| has_better()))
    }

    /// The setting that decided this figure of a group.
    #[must_use]
    pub fn setting<'a>(&self, group: &'a GroupFigures) -> Option<&'a String> {
        group.standstill_setting.as_ref().filter(|_| self.is_standstill)
    }
}

/// Every figure, in the order of the page.
pub const GROUP_FIGURES: &[GroupFigure] = &[
    beside("rebalances", "", |group| Some(format::count(group.rebalances))),
    beside("rebalance p50", "", |group| time(&group.rebalance_time, |times| times.p50_ns)),
    beside("rebalance max", "", |group| time(&group.rebalance_time, |times| times.max_ns)),
    beside("members stopped", "share of time", |group| group.stopped_millionths.map(format::millionths))
        .leading(|group| group.stopped_millionths.map(u64::from)),
    GroupFigure {
        is_standstill: true,
        is_of_impact: true,
        ..beside("longest stall", "", |group| group.standstill_ns.map(format::duration))
            .leading(|group| group.standstill_ns)
    },
    beside("partitions reassigned", "", |group| Some(format::count(group.moved))),
    beside("takeover p50", TAKEOVER, |group| time(&group.takeover, |times| times.p50_ns)),
    beside("takeover max", TAKEOVER, |group| time(&group.takeover, |times| times.max_ns))
        .leading(|group| Some(group.takeover.max_ns)),
    beside("input to output p50 / p99", "", |group| {
        let times = group.result_time.as_ref().filter(|times| times.samples > 0)?;
        Some(format!("{} / {}", format::duration(times.p50_ns), format::duration(times.p99_ns)))
    })
    .leading(|group| Some(group.result_time.as_ref()?.p99_ns))
    .of_capacity(),
    beside("processed", "", |group| Some(records(group.processed))),
    beside("redelivered", "", |group| Some(records(group.redelivered))),
    beside("reprocessed", "", |group| group.repeated.map(records))
        .leading(|group| group.repeated)
        .of_impact(),
    beside("processed by zombies", "", |group| Some(records(group.by_zombies))),
    beside("skipped", "", |group| group.skipped.map(records)).of_impact(),
    beside("max lag", "behind its committed offsets, worst run", |group| group.max_lag.map(records))
        .of_capacity(),
    beside("max lag in time", "", |group| group.max_lag_age_ns.map(format::duration)).of_capacity(),
    beside("fell behind", "lag caused by slow processing", |group| group.fell_behind.map(records))
        .of_capacity(),
    GroupFigure {
        print_anyway: |group| Some(records(group.backlog?.peak_lag)),
        ..beside("peak lag", "records that waited to be processed, worst run", |group| {
            catch_up::shown(group).map(|backlog| records(backlog.peak_lag))
        })
        .leading(|group| Some(group.backlog?.peak_lag))
        .of_capacity()
    },
    beside("backlog gone", "worst run", |group| catch_up::shown(group).map(catch_up::gone))
        .leading(|group| Some(group.backlog?.catch_up_ns.unwrap_or(u64::MAX)))
        .of_capacity(),
    beside("unread at the end", "worst run", |group| group.unread().map(records))
        .leading(GroupFigures::unread)
        .of_impact(),
];

const TAKEOVER: &str = "time until another member took over";

type Print = fn(&GroupFigures) -> Option<String>;
type Badness = fn(&GroupFigures) -> Option<u64>;

const fn beside(name: &'static str, detail: &'static str, print: Print) -> GroupFigure {
    GroupFigure {
        name,
        detail,
        leads: false,
        is_of_impact: false,
        is_standstill: false,
        is_of_capacity: false,
        print_anyway: |_| None,
        badness: |_| None,
        print,
    }
}

fn time(times: &Percentiles, pick: fn(&Percentiles) -> u64) -> Option<String> {
    (times.samples > 0).then(|| format::duration(pick(times)))
}

fn records(count: u64) -> String {
    format::plural(count, "record")
}
