//! The figures of a consumer group: what they are called and how they print, the same on the page, in the terminal and where
//! two runs are compared.

use crate::artifact::{GroupFigures, Percentiles};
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
    /// Its name where there is little room: `takeover p50`.
    pub name: &'static str,
    /// Its name on the page.
    pub title: &'static str,
    /// Whether it is one of the few that the terminal shows after a run.
    pub leads: bool,
    is_standstill: bool,
    /// Its value in words; `None` if nothing of the kind happened.
    pub print: fn(&GroupFigures) -> Option<String>,
}

impl GroupFigure {
    /// The setting that decided this figure of a group.
    #[must_use]
    pub fn setting<'a>(&self, group: &'a GroupFigures) -> Option<&'a String> {
        group.standstill_setting.as_ref().filter(|_| self.is_standstill)
    }
}

/// Every figure, in the order of the page.
pub const GROUP_FIGURES: &[GroupFigure] = &[
    beside("rebalances", "rebalances", |group| Some(format::count(group.rebalances))),
    beside("rebalance p50", "rebalance p50", |group| time(&group.rebalance_time, |times| times.p50_ns)),
    beside("rebalance max", "rebalance max", |group| time(&group.rebalance_time, |times| times.max_ns)),
    leading("members stopped", "share of time members were stopped", |group| {
        group.stopped_millionths.map(format::millionths)
    }),
    GroupFigure {
        is_standstill: true,
        ..leading("longest stall", "longest stall", |group| group.standstill_ns.map(format::duration))
    },
    beside("partitions reassigned", "partitions reassigned", |group| Some(format::count(group.moved))),
    beside("takeover p50", "time until another member took over, p50", |group| {
        time(&group.takeover, |times| times.p50_ns)
    }),
    leading("takeover max", "time until another member took over, max", |group| {
        time(&group.takeover, |times| times.max_ns)
    }),
    leading("input to output p50 / p99", "input-to-output latency, p50 / p99", |group| {
        let times = group.result_time.as_ref().filter(|times| times.samples > 0)?;
        Some(format!("{} / {}", format::duration(times.p50_ns), format::duration(times.p99_ns)))
    }),
    beside("processed", "records processed", |group| Some(records(group.processed))),
    beside("redelivered", "records redelivered", |group| Some(records(group.redelivered))),
    leading("processed again", "records processed again", |group| group.repeated.map(records)),
    beside("processed by zombies", "records processed by zombies", |group| Some(records(group.by_zombies))),
    beside("skipped", "records skipped", |group| group.skipped.map(records)),
    beside("max lag", "max lag", |group| group.max_lag.map(records)),
    beside("max lag in time", "max lag in time", |group| group.max_lag_age_ns.map(format::duration)),
    beside("fell behind", "lag caused by slow processing", |group| group.fell_behind.map(records)),
    leading("peak lag", "peak lag of a backlog, worst run", |group| {
        catch_up::shown(group).map(|backlog| records(backlog.peak_lag))
    }),
    leading("backlog gone", "backlog gone, worst run", |group| catch_up::shown(group).map(catch_up::gone)),
    leading("unread at the end", "unread at the end, worst run", |group| group.unread().map(records)),
];

type Print = fn(&GroupFigures) -> Option<String>;

const fn leading(name: &'static str, title: &'static str, print: Print) -> GroupFigure {
    GroupFigure { name, title, leads: true, is_standstill: false, print }
}

const fn beside(name: &'static str, title: &'static str, print: Print) -> GroupFigure {
    GroupFigure { name, title, leads: false, is_standstill: false, print }
}

fn time(times: &Percentiles, pick: fn(&Percentiles) -> u64) -> Option<String> {
    (times.samples > 0).then(|| format::duration(pick(times)))
}

fn records(count: u64) -> String {
    format::plural(count, "record")
}
