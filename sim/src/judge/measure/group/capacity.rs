//! Whether a group can do the work that its records bring, and what it lacks if not.
//!
//! Lag does not say it: faults make lag, too. So the work is counted: the records of a partition times the work on each, as a
//! share of the time of the load. A member whose partitions need more than all of its time falls behind whatever else happens.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::distribution::Distribution;

use super::{Lag, moves};
use crate::checker::FinishedRun;
use crate::checker::group::Group;
use crate::checker::group::hindrance::open_transactions;
use crate::evidence::history::{ProducerInfo, Send};
use crate::run::RunOutcome;

/// How long a member that keeps up may work on the records of one poll.
const POLL_MAX: Duration = Duration::from_secs(5);
/// All of one member's time, in percent.
const FULL: u64 = 100;

/// A group has more to do than it can. Work is in percent of one member's time.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Overload {
    /// The work of all partitions.
    pub work: u64,
    /// The most work of one partition, and its name.
    pub busiest: (u64, String),
    /// Members at the start.
    pub members: u64,
    /// Members at the end, if there have been more or fewer for a long time.
    #[serde(default)]
    pub later: Option<u64>,
    /// Those that own a partition, of the later ones if there are any.
    pub owners: u64,
    /// Partitions that the group reads.
    pub partitions: u64,
}

impl Overload {
    /// What the group lacks, as a sentence.
    #[must_use]
    pub fn reason(&self) -> String {
        let Overload { work, busiest: (most, partition), members, later, owners, partitions } = self;
        let members = later.as_ref().unwrap_or(members);
        let when = if later.is_some() { " at the end" } else { "" };
        let needed = work.div_ceil(FULL);
        let busy = |work: u64| format!("{}.{} s of processing per second", work / FULL, work % FULL / 10);
        let all = format!("Its records need {}", busy(*work));
        if needed <= *partitions && *most > FULL {
            format!("{partition} alone needs {}, and only one member can consume a partition.", busy(*most))
        } else if needed <= *owners {
            format!("{all}, and the assignment gives one of its {members} members more than it can process.")
        } else if owners < members {
            format!(
                "{all}, which takes at least {needed} members, but only {owners} of its {members} got a partition{when}."
            )
        } else if needed > *partitions {
            format!(
                "{all}, which takes at least {needed} members and as many partitions; it has {members} and {partitions}{when}."
            )
        } else {
            format!("{all}, which takes at least {needed} members; it has {members}{when}.")
        }
    }
}

/// `None` if every member can do the work of its partitions, at the start of the load or with those who were added by its end. A group
/// that has had fewer members for the last half of the load must do it with those. Only the records from `since` on count, if
/// that is given.
pub(super) fn overload(group: &Group<'_>, run: &RunOutcome, since: Option<Instant>) -> Option<Overload> {
    // Who is never given a record has no work, whatever it owns.
    group.lives.iter().find(|life| !life.deliveries.is_empty())?;
    let planned = group.table.group.as_ref()?;
    let (start, end) = run.load();
    let counted = since.unwrap_or(Instant::START)..end;
    let mut records: BTreeMap<&TopicPartition, u64> = group.partitions.iter().map(|one| (one, 0)).collect();
    let hidden = if group.table.config.read_committed { run.history.uncommitted() } else { BTreeMap::new() };
    let given = run.history.measured_sends().filter(|(_, send)| hidden.get(&send.record) != Some(&true));
    for (_, send) in given.filter(|(_, send)| counted.contains(&send.intended)) {
        if let Some(count) = send.acknowledged().and_then(|(partition, _)| records.get_mut(partition)) {
            *count += 1;
        }
    }
    let each = mean(planned.work).as_nanos() * u128::from(FULL);
    let work = |records: u64| {
        let share = (u128::from(records) * each).checked_div(end.since(start.max(counted.start)).as_nanos());
        u64::try_from(share.unwrap_or(0)).unwrap_or(u64::MAX)
    };
    let of_owners = |at: Instant| -> Vec<u64> {
        let lives = group.lives.iter().filter(|life| life.ended.is_none_or(|ended| at < ended));
        let shares = lives.filter_map(|life| {
            let owned = life
                .ownerships
                .iter()
                .filter(|one| one.from <= at && one.until.is_none_or(|until| at < until));
            owned.filter_map(|one| records.get(life.partition(one.partition)?).copied()).reduce(|a, b| a + b)
        });
        shares.map(work).collect()
    };
    // The load begins when the coordinator has assigned everything; members hear of it a moment later.
    let (first, last) = (of_owners(start.after(Duration::from_secs(1))), of_owners(end));
    let keeps_up = |owners: &[u64]| owners.iter().all(|work| *work <= FULL);
    let later = settled_size(group, (start, end)).filter(|members| *members != u64::from(planned.members));
    // In a rebalance nobody may own anything.
    let later = later.filter(|_| !last.is_empty());
    let has_shrunk = later.is_some() && last.len() < first.len();
    let has_grown = last.len() > first.len();
    let is_enough = match (has_shrunk, has_grown) {
        (true, _) => keeps_up(&first) && keeps_up(&last),
        (_, true) => keeps_up(&first) || keeps_up(&last),
        _ => keeps_up(&first),
    };
    if is_enough {
        return None;
    }
    let (partition, most) = records.iter().max_by_key(|(_, records)| **records)?;
    Some(Overload {
        work: work(records.values().sum()),
        busiest: (work(*most), partition.to_string()),
        members: planned.members.into(),
        later,
        owners: if later.is_some() { last.len() } else { first.len() } as u64,
        partitions: records.len() as u64,
    })
}

/// How many members a group has at the end of the load, if none has come or gone in its last half.
fn settled_size(group: &Group<'_>, (start, end): (Instant, Instant)) -> Option<u64> {
    let last_half = start.after(end.since(start) / 2)..=end;
    let mut changes = group.lives.iter().flat_map(|life| [Some(life.began), life.ended]).flatten();
    let there =
        group.lives.iter().filter(|life| life.began <= end && life.ended.is_none_or(|ended| end < ended));
    (!changes.any(|at| last_half.contains(&at))).then(|| there.count() as u64)
}

fn mean(work: Distribution) -> Duration {
    const STEPS: u32 = 1_000;
    (0..STEPS).map(|step| work.at((f64::from(step) + 0.5) / f64::from(STEPS)) / STEPS).sum()
}

/// By how many records the group fell behind. `lag` is by its commits, or by its work if those do not wait for it.
pub(super) fn fell_behind(
    group: &Group<'_>,
    plan: &Plan,
    run: &RunOutcome,
    lag: &Lag,
    is_overloaded: bool,
) -> Option<u64> {
    let (start, end) = run.load();
    let calm = last_fault_ended(run).map_or(start, |ended| held_up_until(group, run, ended).max(start));
    // A member that died in a fault is missed until its session has passed. An overloaded group needs no fault to fall behind.
    let calm = if is_overloaded { start } else { calm.max(moves::orphaned_until(group, plan, run, end)?) };
    if end.since(calm) < end.since(start) / 2 {
        return None;
    }
    let uncommitted = lag.at(end);
    // Markers of transactions are no work: commits pass them.
    if uncommitted == 0 {
        return Some(0);
    }
    let work = Lag::waiting(group, true);
    let last = work.steps.iter().take_while(|step| step.at <= end).last();
    let Some(since) = last.and_then(|step| step.oldest) else { return Some(0) };
    let behind = work.at(end).saturating_sub(work.at(calm)).min(uncommitted);
    let offered = if is_overloaded { since } else { offered(group, &run.finished(plan), since) };
    // What came while a member works on its last poll is on its way. For an overloaded group that is a twentieth of the load at most.
    let on_its_way = if is_overloaded { POLL_MAX.min(end.since(start) / 20) } else { POLL_MAX };
    Some(if end.since(offered) < on_its_way { 0 } else { behind })
}

/// When the members had the answers to all that they had written or committed by a time: a fault holds them up for longer than it lasts.
fn held_up_until(group: &Group<'_>, run: &RunOutcome, at: Instant) -> Instant {
    let is_own = |(producer, _): &(&ProducerInfo, &Send)| producer.table.as_ref() == Some(&group.table.name);
    let results = run.history.measured_sends().filter(is_own).map(|(_, send)| (send.invoked, send.completed));
    let commits =
        group.lives.iter().flat_map(|life| &life.commits).map(|commit| (commit.sent, commit.answered));
    let open = results.chain(commits).filter(|(sent, _)| *sent <= at);
    open.filter_map(|(_, answered)| answered).fold(at, Instant::max)
}

/// When brokers handed out at the latest what was there from a time on. They wait for `fetch.min.bytes`, and for the end of
/// transactions that were open then.
fn offered(group: &Group<'_>, run: &FinishedRun<'_>, since: Instant) -> Instant {
    let config = &group.table.config;
    let moment = Duration::from_nanos(1);
    let open = open_transactions(group.table, run, (since, since.after(moment)), moment);
    let stable =
        open.map(|(one, timeout)| one.ended.unwrap_or(one.began.after(timeout))).max().unwrap_or(since);
    if config.fetch_min_bytes > 1 { stable.after(config.fetch_max_wait) } else { stable }
}

/// Whether records wait in a partition of which the group has got none since the faults ended, or none at all: it is not slow
/// there, but still waits for something, such as its first rebalance, or an answer from a broker that lost its power.
pub(super) fn still_waits(group: &Group<'_>, run: &RunOutcome) -> bool {
    if group.table.quota.is_some() {
        return false;
    }
    let (start, end) = run.load();
    let calm = last_fault_ended(run).unwrap_or(start);
    let given = group.lives.iter().flat_map(|life| {
        let since = life.deliveries.iter().filter(|one| (calm..=end).contains(&one.at));
        since.filter_map(|one| life.partition(one.partition))
    });
    let given: BTreeSet<&TopicPartition> = given.collect();
    let mut others = group.partitions.iter().filter(|partition| !given.contains(partition));
    others.any(|partition| Lag::in_partition(group, partition).at(end) > 0)
}

/// When the faults of the load were over, if there were any.
fn last_fault_ended(run: &RunOutcome) -> Option<Instant> {
    let end = run.load().1;
    let faults = run.faults.iter().filter(|fault| fault.began.is_some_and(|began| began < end));
    faults.map(|fault| fault.ended.unwrap_or(end)).max()
}
