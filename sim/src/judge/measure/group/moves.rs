//! Partitions that moved or had no owner, and records that were given twice.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::config::GroupProtocol;
use tribunal_engine::event::LeaveReason;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;

use super::GroupFigures;
use crate::checker::group::Group;
use crate::evidence::fault::{FaultRecord, FaultTarget};
use crate::evidence::history::{MemberLife, Ownership};
use crate::judge::measure::Span;
use crate::judge::measure::injections::stops_process;
use crate::run::RunOutcome;

/// How long a member may take to close: it gives up its partitions first.
const CLOSE_MAX: Duration = Duration::from_secs(30);
/// How long after a cut a heartbeat may still arrive that was on its way.
const IN_FLIGHT: Duration = Duration::from_secs(1);

/// Since when a partition had no owner at `at` because the last one had died.
pub(super) fn idle_since(group: &Group<'_>, partition: &TopicPartition, at: Instant) -> Option<Instant> {
    let never = Instant::from_nanos(u64::MAX);
    let owned = group.ownerships_of(partition);
    let owned =
        owned.map(|(life, one)| (one.until.or(life.ended).unwrap_or(never), one.until.is_none(), one.from));
    let last = owned.filter(|(_, _, from)| *from < at).max();
    last.filter(|(end, died, _)| *died && *end <= at).map(|(end, ..)| end)
}

/// From when on a member did nothing, if faults kept it from its group until it was counted out.
fn silent_since(
    group: &Group<'_>,
    plan: &Plan,
    run: &RunOutcome,
    life: &MemberLife,
    ownership: &Ownership,
) -> Option<Instant> {
    let left = group.view?.left(&ownership.member, ownership.from)?;
    if ![LeaveReason::SessionTimedOut, LeaveReason::RebalanceTimedOut].contains(&left.why) {
        return None;
    }
    let client = FaultTarget::Client(life.name.clone());
    let times = |is_of_kind: fn(&Action) -> bool| {
        let is_such =
            move |fault: &&FaultRecord| fault.planned(plan).is_some_and(|(_, it)| is_of_kind(&it.action));
        run.faults.iter().filter(is_such).filter_map(|fault| run.view.hits.time_of(fault, &client))
    };
    let lasts = |(began, ended): &(Instant, Option<Instant>), at: Instant| {
        *began <= at && ended.is_none_or(|ended| at <= ended)
    };
    if left.why == LeaveReason::RebalanceTimedOut && !times(stops_process).any(|time| lasts(&time, left.at)) {
        // It was heard, and busy with its records.
        return None;
    }
    // A fault of the network during which the coordinator still heard the member was somewhere else, or too mild.
    let (_, session) = session(group, plan)?;
    let was_unheard = |(began, _): &(Instant, Option<Instant>)| left.at.since(*began) <= session + IN_FLIGHT;
    let silencing: Vec<_> = times(stops_process).chain(times(is_of_network).filter(was_unheard)).collect();
    let earliest =
        |at: Instant| silencing.iter().filter(|time| lasts(time, at)).map(|(began, _)| *began).min();
    // What befalls the next process on its machine is nothing to a member that has died.
    let died = life.ended.filter(|ended| *ended <= left.at);
    // TCP and the client try again only after a pause, so a session may end after the cut that it was lost in.
    let healed = || {
        let cuts = times(is_of_network).filter(was_unheard).map(|(began, _)| began);
        cuts.filter(|began| died.is_none() && *began <= left.at).min()
    };
    let Some(mut since) = earliest(died.unwrap_or(left.at)).or_else(healed) else {
        // A new coordinator begins the session anew, and a slow link brings old heartbeats.
        let latest = times(is_of_network).filter(|time| died.is_none() && lasts(time, left.at)).max();
        return latest.map(|(began, _)| began.max(ownership.from));
    };
    // One fault may take over from another, so that the member is never heard in between.
    while let Some(before) = earliest(since).filter(|before| *before < since) {
        since = before;
    }
    Some(since.max(ownership.from))
}

fn is_of_network(action: &Action) -> bool {
    matches!(action, Action::Partition { .. } | Action::SlowLink { .. } | Action::StallConnections { .. })
}

/// What says how long the group waits for a member that is gone.
pub(super) fn session(group: &Group<'_>, plan: &Plan) -> Option<(&'static str, Duration)> {
    let membership = group.table.config.membership.as_ref()?;
    Some(match membership.group_protocol {
        GroupProtocol::Classic => ("session.timeout.ms", membership.session_timeout),
        GroupProtocol::Consumer => {
            ("group.consumer.session.timeout.ms", plan.cluster.config.group.consumer_session_timeout)
        }
    })
}

/// Since when a partition that was given up at `free` lay idle because it was assigned to a member that had gone without a word
/// before it could own it.
fn held_for_the_dead(group: &Group<'_>, partition: &TopicPartition, free: Instant) -> Option<Instant> {
    let view = group.view?;
    let later = &view.departures[view.departures.partition_point(|left| left.at <= free)..];
    let mut missed = later.iter().filter(|left| left.why == LeaveReason::SessionTimedOut).peekable();
    missed.peek()?;
    let next = group.ownerships_of(partition).map(|(_, one)| one.from).filter(|from| *from >= free).min()?;
    missed.take_while(|left| left.at <= next).find_map(|left| {
        let assigned = view.assignments.iter().rfind(|one| one.at < left.at)?;
        let mut own = assigned.assignments.iter().filter(|(member, _)| *member == left.member);
        own.any(|(_, partitions)| partitions.contains(partition)).then_some(free.max(assigned.at))
    })
}

/// From when on, who, and when that one was gone without a word, if it was.
type Owner<'a> = (Instant, &'a MemberLife, Option<Instant>);

/// When the last partition got another owner whose own was gone without a word; `None` if one still waits for that at `end`.
pub(super) fn orphaned_until(
    group: &Group<'_>,
    plan: &Plan,
    run: &RunOutcome,
    end: Instant,
) -> Option<Instant> {
    if group.partitions.iter().any(|partition| idle_since(group, partition, end).is_some()) {
        return None;
    }
    let owners = owners(group, plan, run);
    let pairs = owners.values().flat_map(|owners| owners.windows(2));
    let taken = pairs.filter_map(|pair| match pair {
        [(_, _, Some(gone)), (from, ..)] if gone <= from && *from <= end => Some(*from),
        _ => None,
    });
    Some(taken.max().unwrap_or(Instant::START))
}

/// The owners of each partition, one after the other.
fn owners<'a>(
    group: &'a Group<'_>,
    plan: &Plan,
    run: &RunOutcome,
) -> BTreeMap<&'a TopicPartition, Vec<Owner<'a>>> {
    let is_static =
        group.table.config.membership.as_ref().is_some_and(|member| member.group_instance_id.is_some());
    let mut owners: BTreeMap<&TopicPartition, Vec<Owner<'_>>> = BTreeMap::new();
    for life in &group.lives {
        for ownership in &life.ownerships {
            let Some(partition) = life.partition(ownership.partition) else { continue };
            // A static member does not leave its group when it stops.
            let stopped = |ended: Instant| {
                is_static
                    && ownership.until.is_some_and(|until| until <= ended && ended.since(until) < CLOSE_MAX)
            };
            let died = life.ended.filter(|ended| ownership.until.is_none() || stopped(*ended));
            let gone = silent_since(group, plan, run, life, ownership).or(died);
            let gone = gone.or_else(|| held_for_the_dead(group, partition, ownership.until?));
            owners.entry(partition).or_default().push((ownership.from, life, gone));
        }
    }
    owners.values_mut().for_each(|owners| owners.sort_by_key(|(from, ..)| *from));
    owners
}

/// Partitions that got another owner, and how long those waited whose owner died, or was cut off or stood still until it was
/// counted out.
pub(super) fn between_owners(group: &Group<'_>, plan: &Plan, run: &RunOutcome, figures: &mut GroupFigures) {
    let mut longest = None;
    for owners in owners(group, plan, run).into_values() {
        for pair in owners.windows(2) {
            let [(_, before, gone), (from, after, _)] = pair else { continue };
            figures.moved += u64::from(before.name != after.name);
            if let Some(gone) = gone.filter(|gone| gone <= from) {
                // Nothing waited for a group while it was in another site.
                let returns = run.history.across.moves_of(&group.table.name).map(|one| one.at);
                let gone = returns.filter(|at| at <= from).fold(gone, Instant::max);
                figures.takeovers.record(from.since(gone));
                figures.stops.push(Span { start: gone, end: *from });
                longest = longest.max(Some((from.since(gone), gone)));
            }
        }
    }
    if let Some(((time, gone), (_, timeout))) = longest.zip(session(group, plan)) {
        figures.takeover_sessions = (time, sessions_within(group, gone, time, timeout));
    }
}

/// How many sessions ended in a wait, if they outlasted one timeout and took most of it. Members that die faster than their sessions
/// end keep a dead one in the group at all times, and every assignment may give it the partition again.
fn sessions_within(group: &Group<'_>, from: Instant, wait: Duration, timeout: Duration) -> u64 {
    let (mut count, mut waited, mut last) = (0, Duration::ZERO, from);
    for end in missed(group).filter(|end| from < *end && end.since(from) <= wait) {
        (count, waited, last) = (count + 1, waited + end.since(last).min(timeout), end);
    }
    if waited > timeout + IN_FLIGHT && waited >= wait / 4 * 3 { count } else { 0 }
}

/// When sessions of members ended.
pub(super) fn missed(group: &Group<'_>) -> impl Iterator<Item = Instant> {
    let departures = group.view.into_iter().flat_map(|view| &view.departures);
    departures.filter(|left| left.why == LeaveReason::SessionTimedOut).map(|left| left.at)
}

/// Records processed, given again, and processed by somebody who was no member any more.
pub(super) fn deliveries(group: &Group<'_>, figures: &mut GroupFigures) {
    let (mut seen, mut done) = (Vec::new(), Vec::new());
    for life in &group.lives {
        let expelled: Vec<Option<Instant>> = life
            .ownerships
            .iter()
            .map(|ownership| {
                let departure = group.view?.left(&ownership.member, ownership.from)?;
                Some(departure.at)
            })
            .collect();
        for delivery in &life.deliveries {
            let Some(partition) = life.partition(delivery.partition) else { continue };
            let record = (delivery.offset, delivery.record, partition);
            seen.push(record);
            let Some(processed) = delivery.processed else { continue };
            figures.processed += 1;
            done.push(record);
            let expelled = expelled.get(delivery.ownership as usize).copied().flatten();
            figures.by_zombies += u64::from(expelled.is_some_and(|at| at < processed));
        }
    }
    figures.redelivered += repeats(seen);
    figures.repeated += repeats(done);
}

/// How many items are equal to an earlier one.
fn repeats(mut items: Vec<impl Ord>) -> u64 {
    items.sort_unstable();
    items.array_windows().filter(|[one, next]| one == next).count() as u64
}
