//! How long members could not work.
//!
//! A member is stopped from when it gives up its last partition until it has one again, if a rebalance was under way in that time,
//! unless the group has no work for it. It is stopped, too, while it waits for a commit that its coordinator does not take.
//! Its share is taken of the time since it first owned something. One that joins a group at work is stopped while it waits for what
//! a dead member owned; what others hand over to it they work on until then. One that finds nobody at work, as after a restart of all
//! members, is stopped from its start.
//!
//! Before the load, and when the group has worked it off, only the time counts in which a member is stopped: how long a run goes on then
//! depends on other groups and on `settle`.

use std::time::Duration;

use tribunal_engine::event::LeaveReason;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::Commit;

use super::moves::idle_since;
use super::{GroupFigures, cases};
use crate::checker::Case;
use crate::checker::group::Group;
use crate::checker::group::absence::absences;
use crate::checker::group::groups_progress::Reason;
use crate::evidence::history::MemberLife;
use crate::evidence::view::Assigned;
use crate::judge::measure::Span;
use crate::judge::measure::pauses::Pauses;
use crate::run::RunOutcome;

/// A commit that is answered sooner is part of the work.
const STUCK: Duration = Duration::from_secs(1);

/// Fills in how long members were stopped, and how long they were there for work.
pub(super) fn measure(
    group: &Group<'_>,
    run: &RunOutcome,
    (rebalances, pauses): (&[Span], &Pauses),
    end: Instant,
    figures: &mut GroupFigures,
) {
    let uncoordinated = cases(run).filter_map(|case| match case {
        Case::GroupStall(one) if one.group == group.table.name && one.reason == Reason::NoCoordinator => {
            Some(Span { start: one.from, end: one.until })
        }
        _ => None,
    });
    let uncoordinated: Vec<Span> = uncoordinated.collect();
    // The commit of a transaction also waits for what was written in it.
    let in_transactions = group.table.group.as_ref().is_some_and(|plan| plan.commit == Commit::InTransaction);
    let absent = group.view.filter(|_| in_transactions).map(|view| absences(view, &run.view, Duration::ZERO));
    let is_for_the_coordinator = |wait: &Span| {
        let mut absent = absent.iter().flatten();
        !in_transactions || absent.any(|one| wait.overlaps(&Span { start: one.from, end: one.until }))
    };
    let busy = with_work(group, run);
    for life in &group.lives {
        let last = life.ended.unwrap_or(end);
        let Some((here, mut stopped)) = without_partitions(group, life, rebalances, run.load().0, last)
        else {
            continue;
        };
        let commits =
            life.commits.iter().map(|one| Span { start: one.sent, end: one.answered.unwrap_or(last) });
        stopped.extend(commits.filter(|wait| wait.length() >= STUCK && is_for_the_coordinator(wait)));
        stopped.extend(&uncoordinated);
        // A process that stands still waits for nobody.
        let (lived, paused) = (Span { start: here, end: last }, pauses.of_client(&life.name));
        stopped.extend(paused);
        figures.member_time += covered([&stopped[..], &[busy]].concat(), lived);
        figures.stopped += covered(stopped, lived).saturating_sub(covered(paused.to_vec(), lived));
    }
}

/// From the start of the load until its end, or until the group had processed the last of it.
fn with_work(group: &Group<'_>, run: &RunOutcome) -> Span {
    let (start, end) = run.load();
    let lasts = group.lives.iter().filter_map(|life| {
        let of_load = life
            .deliveries
            .iter()
            .filter(|one| one.record.is_some_and(|record| !run.history.is_probe(record)));
        of_load.rev().find_map(|one| one.processed)
    });
    Span { start, end: lasts.fold(end, Instant::max) }
}

/// From when on a member was there for work, and when rebalances left it none; `None` if it never was.
fn without_partitions(
    group: &Group<'_>,
    life: &MemberLife,
    rebalances: &[Span],
    at_work: Instant,
    last: Instant,
) -> Option<(Instant, Vec<Span>)> {
    let owned = life.ownerships.iter().map(|one| Span { start: one.from, end: one.until.unwrap_or(last) });
    let mut owned: Vec<Span> = owned.collect();
    owned.sort();
    let joined = life.began > at_work;
    let Some(first) = owned.first().copied() else {
        // It may be one more than there is work for: only what lies idle in a rebalance keeps it waiting.
        let waits = joined && rebalances.iter().any(|one| one.start <= last && last <= one.end);
        let partitions = group.partitions.iter().filter(|_| waits);
        let here =
            partitions.filter_map(|partition| idle_since(group, partition, last)).min()?.max(life.began);
        return Some((here, vec![Span { start: here, end: last }]));
    };
    let got = life.ownerships.iter().filter(|one| one.from == first.start && joined);
    let idle = got.filter_map(|one| idle_since(group, life.partition(one.partition)?, first.start)).min();
    let idle = idle.or_else(|| (joined && nobody_worked(group, life, first.start)).then_some(life.began));
    let here = idle.map_or(first.start, |idle| idle.max(life.began));
    let (mut stopped, mut until) = (Vec::new(), here);
    for next in owned {
        let gap = Span { start: until, end: next.start };
        if gap.start < gap.end && rebalances.iter().any(|rebalance| rebalance.overlaps(&gap)) {
            stopped.push(while_needed(group, life, gap));
        }
        until = until.max(next.end);
    }
    // It may end, or the run may, before it has got anything back. One that leaves waits for nothing more.
    let left = life.ownerships.last().and_then(|one| group.view?.left(&one.member, until));
    let left = left.filter(|left| left.why == LeaveReason::Left).map_or(last, |left| left.at);
    let rest = while_needed(group, life, Span { start: until, end: left });
    stopped.extend(rebalances.iter().map(|rebalance| part_of(*rebalance, rest)));
    Some((here, stopped))
}

/// Whether a member began in a group in which nobody was at work, and its first partitions lay idle until it got them at `first`.
fn nobody_worked(group: &Group<'_>, life: &MemberLife, first: Instant) -> bool {
    let is_at_work = |other: &&MemberLife| {
        other.ended.is_none_or(|ended| life.began < ended)
            && other.ownerships.first().is_some_and(|one| one.from <= life.began)
    };
    let got = life
        .ownerships
        .iter()
        .filter(|one| one.from == first)
        .filter_map(|one| life.partition(one.partition));
    let mut owned = got.flat_map(|partition| group.ownerships_of(partition));
    !group.lives.iter().any(is_at_work) && !owned.any(|(_, one)| (life.began..first).contains(&one.from))
}

/// A time in which a member owned nothing, up to the assignment that gave all the work to others.
fn while_needed(group: &Group<'_>, life: &MemberLife, gap: Span) -> Span {
    let all = group.view.map_or(&[][..], |view| view.assignments.as_slice());
    let mut ids: Vec<&String> = life.ownerships.iter().map(|one| &one.member).collect();
    ids.dedup();
    let is_it = |member: &String| ids.contains(&member);
    let is_spare = |assigned: &&Assigned| {
        let others = assigned.assignments.iter().filter(|(member, _)| !is_it(member));
        others.map(|(_, partitions)| partitions.len()).sum::<usize>() >= group.partitions.len()
            && assigned.members.iter().any(is_it)
    };
    // With KIP-848 it gives up its partitions because of an assignment that stands already.
    let standing = all.partition_point(|one| one.at <= gap.start).saturating_sub(1);
    let spare = all[standing..].iter().take_while(|one| one.at < gap.end).find(is_spare);
    Span { end: spare.map_or(gap.end, |assigned| assigned.at), ..gap }
}

/// The part of a span that lies within another; of no length if there is none.
fn part_of(span: Span, within: Span) -> Span {
    Span { start: span.start.max(within.start), end: span.end.min(within.end) }
}

/// How much of a time lies in any of these.
fn covered(mut spans: Vec<Span>, mut time: Span) -> Duration {
    spans.sort();
    let mut sum = Duration::ZERO;
    for span in spans {
        sum += part_of(span, time).length();
        time.start = time.start.max(span.end);
    }
    sum
}
