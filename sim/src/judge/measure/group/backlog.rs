//! The backlogs of a group: how large they grew, and when they were gone.
//!
//! Under load the lag of a group is rarely zero. So a group has a **backlog** while a record has waited for it more than a second
//! longer than its fetch and its processing may take. The **catch-up time** lasts from the peak of a backlog until it is gone.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ProducerPlan;

use super::super::{ON_ITS_WAY, Span};
use super::Lag;
use crate::checker::group::Group;
use crate::run::RunOutcome;

/// The backlogs of a group, in one run or in many.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Backlog {
    /// The largest lag during a backlog, in records.
    pub peak: u64,
    /// The longest catch-up time. A backlog that was never gone counts until the end of its run.
    pub catch_up: Duration,
    /// Runs in which a backlog was gone only after the load had ended.
    pub gone_after_load: u64,
    /// Runs that ended with a backlog.
    pub never_gone: u64,
    /// Whether the rate of a producer of its topics has steps.
    pub load_varies: bool,
}

impl Backlog {
    /// The catch-up time; without end if a backlog was never gone.
    #[must_use]
    pub fn time(&self) -> Duration {
        if self.never_gone > 0 { Duration::MAX } else { self.catch_up }
    }

    /// Together with those of another run.
    pub(super) fn and(self, other: Backlog) -> Backlog {
        Backlog {
            peak: self.peak.max(other.peak),
            catch_up: self.catch_up.max(other.catch_up),
            gone_after_load: self.gone_after_load + other.gone_after_load,
            never_gone: self.never_gone + other.never_gone,
            load_varies: self.load_varies || other.load_varies,
        }
    }
}

/// The backlogs of a group in a run, and since when it had the one with which the load ended. `lag` is by its commits, or `by_work`.
pub(super) fn measure(
    group: &Group<'_>,
    (plan, run): (&Plan, &RunOutcome),
    (lag, by_work): (&Lag, bool),
    end: Instant,
) -> Option<(Backlog, Option<Instant>)> {
    let config = &group.table.config;
    let fetch = if config.fetch_min_bytes > 1 { config.fetch_max_wait } else { Duration::ZERO };
    let usual = ON_ITS_WAY + fetch + group.table.group.as_ref()?.work.max();
    lag.max(end).filter(|(_, age)| *age > usual)?;
    // Aborted records count as lag, but nobody waits for them.
    let times = backlogs(&Lag::waiting(group, by_work), usual, end);
    let peaks: Vec<(u64, Instant)> = times.iter().map(|time| peak(lag, *time)).collect();
    let peak = peaks.iter().map(|(records, _)| *records).max().filter(|records| *records > 0)?;
    let catch_up = times.iter().zip(&peaks).map(|(time, (_, at))| time.end.since(*at)).max()?;
    let load_end = run.load().1;
    let open = times.iter().find(|time| time.start < load_end && load_end < time.end);
    let is_never_gone = times.last()?.end == end;
    // What other groups write follows the load of the producers.
    let is_read = |table: &&ProducerPlan| group.table.topics.contains(&table.topic);
    let has_own = plan.producers.iter().any(|table| is_read(&table));
    let mut producers = plan.producers.iter().filter(|table| !has_own || is_read(table));
    let was_idle = producers.clone().all(|table| table.is_idle_at(plan.run.duration));
    let backlog = Backlog {
        peak,
        catch_up,
        gone_after_load: u64::from(open.is_some() && !was_idle && !is_never_gone),
        never_gone: u64::from(is_never_gone),
        load_varies: producers.any(ProducerPlan::has_steps),
    };
    Some((backlog, open.map(|time| time.start)))
}

/// The times in which a record had waited for longer than `usual`, each from the arrival of that record on.
fn backlogs(lag: &Lag, usual: Duration, end: Instant) -> Vec<Span> {
    let mut all: Vec<Span> = Vec::new();
    let ends = lag.steps.iter().skip(1).map(|step| step.at).chain([end]);
    for (step, until) in lag.steps.iter().zip(ends) {
        let Some(oldest) = step.oldest.filter(|oldest| until.since(*oldest) > usual) else { continue };
        match all.last_mut() {
            Some(last) if last.end == step.at && step.at.since(oldest) > usual => last.end = until,
            _ => all.push(Span { start: oldest, end: until }),
        }
    }
    all
}

/// The largest lag within a time, and when it was first reached.
fn peak(lag: &Lag, time: Span) -> (u64, Instant) {
    let later = &lag.steps[lag.steps.partition_point(|step| step.at <= time.start)..];
    let within = later.iter().take_while(|step| step.at < time.end).map(|step| (step.records, step.at));
    within.fold((lag.at(time.start), time.start), |most, next| if next.0 > most.0 { next } else { most })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::group::lag::LagStep;

    fn at(seconds: u64) -> Instant {
        Instant::START.after(Duration::from_secs(seconds))
    }

    /// Of steps with their time, their lag, and the arrival of the oldest record.
    fn lag(steps: &[(u64, u64, u64)]) -> Lag {
        let step = |&(time, records, oldest): &(u64, u64, u64)| LagStep {
            at: at(time),
            records,
            oldest: (records > 0).then(|| at(oldest)),
        };
        Lag { steps: steps.iter().map(step).collect() }
    }

    #[test]
    fn a_backlog_is_gone_when_only_recent_records_wait() {
        let lag = lag(&[(1, 5, 1), (4, 90, 1), (6, 40, 3), (9, 4, 8), (10, 3, 10), (11, 0, 0), (20, 7, 20)]);
        let found = backlogs(&lag, Duration::from_secs(2), at(30));
        assert_eq!(found, [Span { start: at(1), end: at(9) }, Span { start: at(20), end: at(30) }]);
        assert_eq!([peak(&lag, found[0]), peak(&lag, found[1])], [(90, at(4)), (7, at(20))]);
    }

    #[test]
    fn a_large_lag_of_recent_records_is_no_backlog() {
        let lag = lag(&[(1, 5_000, 1), (2, 5_000, 2), (3, 5_000, 3), (4, 0, 0)]);
        assert_eq!(backlogs(&lag, Duration::from_secs(2), at(30)), []);
    }
}
