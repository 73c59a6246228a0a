//! Whether a load could go on for ever. A step of a search is short, so after its warm-up even a small backlog counts if it grows.
//! Any other run may be too short for a backlog to get a second old, so there one counts that grows steeply.

use std::time::Duration;

use tribunal_engine::time::Instant;
use tribunal_results::Explanation;
use tribunal_results::artifact::{Behind, ClientKind, Impact};
use tribunal_results::resources::{Resource, percent};
use tribunal_scenario::plan::{Pace, ProducerPlan};

use super::work::{Work, growth, steep_growth};
use super::{Facts, Site, Span};
use crate::judge::measure::in_sync::{self, Gone};

const FOLLOWERS: &str = "Followers fell behind.";

/// The time after the warm-up; `None` in a run without one.
fn measured(site: Site<'_>) -> Option<Span> {
    let (load, run) = (site.measured.load, &site.plan.run);
    let end = load.end.min(load.start.after(run.duration));
    (!run.warm_up.is_zero()).then(|| Span { start: load.start.after(run.warm_up), end })
}

/// The growth of a wait that is chance: a hundredth of the time, and what batches add if they are too long to average out.
fn margin(time: Span, usual: Duration) -> Duration {
    time.length() / 100 + if usual * 8 <= time.length() { usual / 4 } else { usual }
}

/// Whether a client's backlog grew.
pub(super) fn behind(site: Site<'_>, (kind, name): (ClientKind, &str), facts: &Facts) -> Option<Behind> {
    let records = match measured(site) {
        Some(time) => growth(&facts.work, time, margin(time, facts.usual)),
        None => steep_growth(&facts.work, before_faults(site)?, facts.usual),
    };
    let table = site.plan.producers.iter().find(|table| kind == ClientKind::Producer && table.name == name);
    Some(Behind { records: records?, at_the_end: false, why: table.and_then(super::producer::quota) })
}

/// The load from the last change of a rate until the first fault; `None` if a rate is unlimited, or falls and may leave a backlog.
fn before_faults(Site { plan, run, measured }: Site<'_>) -> Option<Span> {
    let (start, faults) = (measured.load.start, run.faults.iter().filter_map(|fault| fault.began));
    let end = faults.fold(measured.load.end.min(start.after(plan.run.duration)), Instant::min);
    let start = start.after(plan.steady_from());
    let never_falls = |table: &ProducerPlan| match &table.pace {
        Pace::Constant => true,
        Pace::Steps(steps) => steps.is_sorted_by_key(|step| step.rate.per_second()),
        Pace::Unlimited => false,
    };
    plan.producers.iter().all(never_falls).then_some(Span { start, end: end.max(start) })
}

/// Notes if replicas could not go on like this.
pub(super) fn add_replicas(impact: &mut Impact, site: Site<'_>) {
    let why = match measured(site) {
        Some(time) => {
            left_the_isr(site, time).or_else(|| slow_followers(site, time)).or_else(|| slow_disk(site))
        }
        None => before_faults(site)
            .and_then(|time| steep_growth(&uncommitted(site), time, Duration::ZERO))
            .map(|_| FOLLOWERS.to_owned()),
    };
    let behind = &mut impact.whole.cluster.behind;
    *behind = behind.take().or(why.map(|text| Explanation { text, causes: Vec::new() }));
}

fn left_the_isr(site: Site<'_>, time: Span) -> Option<String> {
    in_sync::steps(&site.run.view, |partition| !partition.topic.is_internal()).iter().find_map(
        |(partition, steps)| {
            let within = steps.iter().filter(|step| (time.start..time.end).contains(&step.at));
            let (broker, _) = within.flat_map(|step| &step.gone).find(|(_, why)| *why == Gone::Lagging)?;
            Some(format!("An ISR shrank: broker {broker} fell out of that of {partition}."))
        },
    )
}

/// Each append, until it was committed.
fn uncommitted(site: Site<'_>) -> Vec<Work> {
    let partitions = site.run.view.partitions.iter().filter(|(partition, _)| !partition.topic.is_internal());
    let mut work = Vec::new();
    for (partition, state) in partitions {
        let readable = site.readable(partition);
        work.extend(
            state
                .appends
                .iter()
                .map(|one| Work::new(0, one.at, readable.first(one.batch.last), site.measured.end)),
        );
    }
    work.sort_by_key(|one| one.due);
    work
}

/// Without acks=all, no producer waits for followers, and they stay in the ISR for longer than a step lasts.
fn slow_followers(site: Site<'_>, time: Span) -> Option<String> {
    growth(&uncommitted(site), time, margin(time, Duration::ZERO))?;
    let steps = in_sync::steps(&site.run.view, |partition| !partition.topic.is_internal());
    let too_few = steps.iter().find_map(|(partition, steps)| {
        let in_sync = steps.iter().rfind(|step| step.at < time.end)?.isr.len();
        let least = site.run.view.partitions.get(*partition)?.min_insync_replicas;
        (in_sync < least).then(|| {
            format!(
                "Nothing was committed: {partition} had an ISR of {in_sync}, and min.insync.replicas={least}."
            )
        })
    });
    Some(too_few.unwrap_or_else(|| FOLLOWERS.to_owned()))
}

/// The page cache hides a disk that is too slow for longer than a step lasts.
fn slow_disk(site: Site<'_>) -> Option<String> {
    let machines = site.measured.resources.periods().flat_map(|(_, machines)| machines);
    let machine = machines.filter(|it| it.disk_ns > it.time_ns).max_by_key(|it| it.share(Resource::Disk))?;
    let share = percent(machine.share(Resource::Disk));
    Some(format!("A disk fell behind: the writes of {} needed {share} of its time.", machine.name))
}
