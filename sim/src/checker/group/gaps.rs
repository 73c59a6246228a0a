//! When a group got further, and the times between in which it had something to read.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::Commit;

use super::Group;
use super::lag::Lag;
use crate::evidence::history::Progress;

/// From one step of a group to the next, while there was something to read and a member's process ran.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gap {
    pub(crate) from: Instant,
    pub(crate) until: Instant,
    /// Records that were waiting at its end.
    pub(crate) waiting: u64,
}

/// All of them, whatever the reason and however short; `lag` is [`Lag::waiting`]. With `by_work` work that lasts is a step, too: who
/// works between two commits does not stand still.
pub(crate) fn gaps(group: &Group<'_>, lag: &Lag, end_of_run: Instant, by_work: bool) -> Vec<Gap> {
    let lives = running(group, end_of_run);
    // Who has nothing left to read does not stand still: it may have been set to the end without a commit.
    let mut steps = steps(group);
    if by_work {
        steps.extend(lasting_work(group));
    }
    steps.extend(lag.steps.iter().filter(|step| step.records == 0).map(|step| step.at));
    steps.sort_unstable();
    steps.dedup();
    let begins = std::iter::once(Instant::START).chain(steps.iter().copied());
    let ends = steps.iter().copied().chain([end_of_run]);
    let mut found = Vec::new();
    for (begin, end) in begins.zip(ends) {
        let Some(waits) = lag.waits_from(begin, end) else { continue };
        for (began, ended) in &lives {
            let (from, until) = ((*began).max(waits), (*ended).min(end));
            if from < until {
                // What ends it may be the commit of all that waited.
                let waiting = lag.at(Instant::from_nanos(until.as_nanos().saturating_sub(1)));
                found.push(Gap { from, until, waiting });
            }
        }
    }
    found
}

/// When at least one member's process ran, or was starting again by itself, by start.
pub(crate) fn running(group: &Group<'_>, end: Instant) -> Vec<(Instant, Instant)> {
    let mut lives: Vec<(Instant, Instant)> = group
        .lives
        .iter()
        .map(|life| (life.restarting_since.unwrap_or(life.began), life.ended.unwrap_or(end)))
        .collect();
    lives.sort_unstable();
    let mut joined: Vec<(Instant, Instant)> = Vec::new();
    for (from, until) in lives {
        match joined.last_mut().filter(|last| from <= last.1) {
            Some(last) => last.1 = last.1.max(until),
            None => joined.push((from, until)),
        }
    }
    joined
}

/// When a group got further, by time.
pub(super) fn steps(group: &Group<'_>) -> Vec<Instant> {
    let mut steps = Vec::new();
    let commits = group.table.group.as_ref().is_some_and(|group| group.commit != Commit::Never);
    if commits {
        let mut last: BTreeMap<&TopicPartition, Offset> = BTreeMap::new();
        for commit in group.view.into_iter().flat_map(|view| &view.commits) {
            // A group that went back, with a log that lost records, gets further from there.
            let before = last.insert(&commit.partition, commit.offset);
            if commit.offset > before.unwrap_or(Offset::ZERO) {
                steps.push(commit.at);
            }
        }
        return steps;
    }
    processed(group)
}

/// When each record was processed for the first time. After a log was lost, another one may have its offset.
fn processed(group: &Group<'_>) -> Vec<Instant> {
    let mut steps = Vec::new();
    let mut seen = BTreeSet::new();
    let deliveries = group.lives.iter().flat_map(|life| life.deliveries.iter().map(move |one| (life, one)));
    let mut done: Vec<_> = deliveries
        .filter_map(|(life, one)| {
            Some((one.processed?, life.partition(one.partition)?, (one.offset, one.record)))
        })
        .collect();
    done.sort_unstable();
    for (at, partition, place) in done {
        if seen.insert((partition, place)) {
            steps.push(at);
        }
    }
    steps
}

/// When a group worked for the first time on what it did not have to do again: a member that the coordinator has counted out, though
/// its process ran, cannot commit what it did since its last commit, nor does what an aborted transaction wrote count.
fn lasting_work(group: &Group<'_>) -> Vec<Instant> {
    let in_transactions =
        group.table.group.as_ref().is_some_and(|group| group.commit == Commit::InTransaction);
    let mut commits: BTreeMap<&TopicPartition, Vec<(Instant, Offset)>> = BTreeMap::new();
    for commit in group.view.into_iter().flat_map(|view| &view.commits) {
        commits.entry(&commit.partition).or_default().push((commit.at, commit.offset));
    }
    let commits: BTreeMap<&TopicPartition, Progress> =
        commits.into_iter().map(|(partition, all)| (partition, Progress::of(all))).collect();
    let mut done = Vec::new();
    for life in &group.lives {
        let counted_out: Vec<Option<Instant>> = life
            .ownerships
            .iter()
            .map(|one| group.view?.left(&one.member, one.from).map(|left| left.at))
            .map(|left| left.filter(|at| life.ended.is_none_or(|ended| *at < ended)))
            .collect();
        for one in &life.deliveries {
            let Some((at, partition)) = one.processed.zip(life.partition(one.partition)) else { continue };
            let committed = commits.get(partition).and_then(|commits| commits.passed(one.offset));
            let left = counted_out.get(one.ownership as usize).copied().flatten();
            if left.is_some_and(|left| committed.is_none_or(|committed| left < committed)) {
                continue;
            }
            done.push(((one.offset, one.record, partition), at));
        }
    }
    done.sort_unstable();
    let of_each_record = done.chunk_by(|one, next| one.0 == next.0);
    let lasting =
        of_each_record.filter_map(|times| if in_transactions { times.last() } else { times.first() });
    lasting.map(|(_, at)| *at).collect()
}
