//! The facts of consumers, with and without a group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::Behind;
use tribunal_results::{Cause, Explanation, format, heaped_up};
use tribunal_scenario::Guarantee;
use tribunal_scenario::plan::ConsumerPlan;

use super::periods::merged;
use super::work::{End, Work, stops};
use super::{Facts, Harm, Pace, Site, Span, When};
use crate::checker::Case;
use crate::checker::group::Group;
use crate::checker::group::lag::Lag;
use crate::evidence::history::{Account, Handling, Miss, Move, RecordId};
use crate::judge::measure::moves::fled;
use crate::judge::measure::unread::is_on_its_way;
use crate::judge::measure::{GroupFigures, Measured};

/// Each time that a consumer was done with a record, by partition.
type Handled<'a> = BTreeMap<&'a TopicPartition, Vec<(Offset, Option<RecordId>, Instant)>>;

/// The first time of each record is work, and the others are repetitions.
fn facts_of(site: Site<'_>, handled: Handled<'_>) -> Facts {
    let mut facts = Facts::default();
    for (queue, (partition, mut all)) in (0..).zip(handled) {
        all.retain(|(_, record, _)| record.is_none_or(|record| !site.run.history.is_probe(record)));
        all.sort();
        let (readable, first) = (site.readable(partition), facts.work.len());
        for times in all.chunk_by(|one, next| (one.0, one.1) == (next.0, next.1)) {
            let (offset, record, at) = times[0];
            let sent = record.and_then(|record| site.run.history.send(record)).map(|send| send.invoked);
            let due = readable.times(offset).find(|due| sent <= Some(*due));
            facts.work.push(Work {
                due: due.map_or(at, |due| due.min(at)),
                until: at,
                queue,
                end: End::Done,
            });
            facts.harm.extend(times[1..].iter().map(|(.., at)| (Harm::Repeated, When::At(*at), 1)));
        }
        // Records that got the offsets of lost ones come after those.
        facts.work[first..].sort_by_key(|work| work.due);
    }
    facts
}

fn waiting(records: u64, since: Instant, end: Instant) -> impl Iterator<Item = Work> {
    (0..records).map(move |_| Work::new(0, since, None, end))
}

pub(super) fn alone(site: Site<'_>, table: &ConsumerPlan) -> Facts {
    let Site { run, measured, .. } = site;
    let mut handled = Handled::new();
    for reader in run.history.readers.iter().filter(|reader| reader.name == table.name) {
        for poll in reader.reads.chunk_by(|one, next| one.partition == next.partition) {
            let Some(partition) = reader.partitions.get(poll[0].partition as usize) else { continue };
            handled
                .entry(partition)
                .or_default()
                .extend(poll.iter().map(|read| (read.offset, read.record, read.at)));
        }
    }
    let mut facts = Facts { usual: site.usual_fetch(&table.config), ..facts_of(site, handled) };
    let is_own = |who: &Explanation| matches!(who.causes.first(), Some(Cause::Consumer { name }) if *name == table.name);
    let outages = measured.readers.iter().filter(|(who, _)| is_own(who));
    facts.stops = outages
        .flat_map(|(_, found)| &found.outages)
        .filter(|it| it.length() > facts.usual)
        .copied()
        .collect();
    if table.quota.is_none() {
        facts.stops.extend(stops(&facts.work, facts.usual));
    }
    facts.harm.extend(
        measured.missed.get(&table.name).map(|missed| (Harm::Skipped, When::Unknown, missed.skipped)),
    );
    let unread = measured.unread.get(&table.name).copied().unwrap_or(0);
    facts.work.extend(waiting(unread, measured.load.end, measured.end));
    let why = quota(table);
    // One that waits for a broker when the load ends has another reason than its speed.
    let stands_still = why.is_none()
        && facts.stops.iter().any(|stop| stop.length() >= super::STOP_MIN && measured.load.end <= stop.end);
    if stands_still {
        facts.pace = Pace::Known(None);
    } else if heaped_up(unread, facts.work.len() as u64) {
        facts.pace = Pace::Known(Some(Behind { records: unread, at_the_end: true, why }));
    } else if let Some(why) = why {
        facts.pace = Pace::LimitedBy(why);
    }
    facts
}

fn quota(table: &ConsumerPlan) -> Option<Explanation> {
    let quota = Cause::setting("consumer_byte_rate", table.quota?);
    Some(Explanation { text: format!("Its quota is {quota}."), causes: vec![quota] })
}

/// When a group first failed back to its own site. From then on, its account has what it does there.
fn returned(Site { plan, run, .. }: Site<'_>, table: &str) -> Option<Instant> {
    run.history.across.moves_of(table).find(|one| one.to == plan.sites.own).map(|one| one.at)
}

/// `all` are the figures of all sites, and `first` is the first site.
pub(super) fn of_group(site: Site<'_>, (all, first): (&Measured, Site<'_>), group: &Group<'_>) -> Facts {
    let (Site { run, measured, .. }, table) = (site, group.table);
    let Some(figures) = all.groups.get(&table.name) else { return Facts::default() };
    let (mut handled, returned) = (Handled::new(), returned(site, &table.name));
    for life in group.lives.iter().filter(|life| returned.is_none_or(|at| life.began < at)) {
        for poll in life.deliveries.chunk_by(|one, next| one.partition == next.partition) {
            let Some(partition) = life.partition(poll[0].partition) else { continue };
            let done = poll.iter().filter_map(|one| Some((one.offset, one.record, one.processed?)));
            handled.entry(partition).or_default().extend(done);
        }
    }
    let work = table.group.as_ref().map_or(Duration::ZERO, |group| group.work.max());
    let mut facts = Facts { usual: site.usual_fetch(&table.config) + work, ..facts_of(site, handled) };
    facts.stops =
        figures.stops.iter().filter(|stop| stop.length() > facts.usual + super::STOP_MIN).copied().collect();
    let of_partitions = stops(&facts.work, facts.usual).into_iter().filter(|_| table.quota.is_none());
    facts.stops.extend(of_partitions.filter(|stop| !was_busy(group, *stop)));
    add_skipped(site, group, &mut facts);
    let across = &run.history.across;
    if let Some(account) = across.accounts.get(&table.name) {
        add_account(account, across.moves_of(&table.name).last(), all.end, &mut facts);
    }
    if across.has_moved(&table.name) {
        facts.stops.extend(across.moves_of(&table.name).map(|one| {
            let down = fled(first.plan, first.run, one).into_iter().map(|(_, since)| since).min();
            Span {
                start: down.unwrap_or(one.at),
                end: one.works.map_or(all.end, |at| one.resumed.unwrap_or(at)),
            }
        }));
        return Facts { pace: Pace::Known(None), ..facts };
    }
    facts.stops.extend(&figures.absences);
    let stalls = run.finding(Guarantee::GroupsProgress).into_iter().flat_map(|finding| &finding.violations);
    let stalls = stalls.filter_map(|violation| match &violation.case {
        Case::GroupStall(stall) if stall.group == table.name => {
            Some(Span { start: stall.from, end: stall.until })
        }
        _ => None,
    });
    let stalls: Vec<Span> = stalls.collect();
    let (stands_still, is_stuck) = (!stalls.is_empty(), stalls.iter().any(|stall| stall.end >= measured.end));
    facts.stops.extend(stalls);
    if figures.unread_at_end > Some(0)
        && let Some(last) = Lag::waiting(group, true).steps.last()
        && let Some(since) =
            last.oldest.filter(|since| !is_on_its_way(table, since.after(work), measured.end))
    {
        facts.work.extend(waiting(figures.unread_at_end.unwrap_or(0).min(last.records), since, measured.end));
    }
    if is_stuck {
        // What it has processed and cannot commit waits, too.
        let known = facts.work.iter().filter(|one| one.end == End::Waiting).count() as u64;
        facts.work.extend(waiting(
            figures.unread_at_end.unwrap_or(0).saturating_sub(known),
            measured.load.end,
            measured.end,
        ));
    }
    let is_empty = group.lives.iter().all(|life| life.ended.is_some());
    if is_empty {
        let since = group.lives.iter().filter_map(|life| life.ended).max();
        facts.stops.extend(since.map(|start| Span { start, end: measured.end }));
    }
    facts.is_stuck = is_stuck || is_empty;
    facts.error = fatal_error(group);
    facts.pace = Pace::Known(behind(table, figures, facts.work.len() as u64, stands_still));
    facts
}

/// Whether the member that ended the wait of a partition had spent most of it on other records.
fn was_busy(group: &Group<'_>, wait: Span) -> bool {
    group.lives.iter().any(|life| {
        let all = &life.deliveries[..life.deliveries.partition_point(|one| one.at <= wait.end)];
        let done = all.iter().rev().filter_map(|one| Some((one.at, one.processed?)));
        let done =
            done.skip_while(|(_, until)| wait.end < *until).take_while(|(_, until)| wait.start < *until);
        let times = merged(done.map(|(from, end)| Span { start: from.max(wait.start), end }).collect());
        times.last().is_some_and(|last| last.end == wait.end)
            && times.iter().map(Span::length).sum::<Duration>() > wait.length() / 2
    })
}

/// The records that the group has gone past without processing them, or without writing their output.
fn skipped<'a>(
    site @ Site { plan, run, .. }: Site<'a>,
    group: &Group<'_>,
) -> BTreeSet<(&'a TopicPartition, Offset)> {
    let returned = returned(site, &group.table.name);
    let violations = |guarantee| run.finding(guarantee).into_iter().flat_map(|finding| &finding.violations);
    let lost: BTreeSet<_> = violations(Guarantee::NoAckedRecordLost).filter_map(|one| one.record).collect();
    let finished = run.finished(plan);
    let all =
        violations(Guarantee::AtLeastOnceProcessing).chain(violations(Guarantee::ExactlyOnceProcessing));
    let own = all.filter_map(|violation| match &violation.case {
        Case::Unprocessed(one) if returned.is_some() && returned <= one.passed => None,
        Case::Unprocessed(one) if one.group == group.id => Some((&one.partition, one.offset)),
        Case::Miscounted(one) if one.table == group.table.name && one.results == 0 && !one.is_aborted => {
            let (partition, offset) = (&one.place.0, one.place.1);
            let is_counted =
                finished.results_of(partition, offset, one.record).iter().any(|it| lost.contains(it));
            (!is_counted).then_some((partition, offset))
        }
        _ => None,
    });
    own.collect()
}

/// A record is skipped when the member that has it loses its partition, or else when a member gets a later one.
fn add_skipped(site: Site<'_>, group: &Group<'_>, facts: &mut Facts) {
    let skipped: Vec<_> = skipped(site, group).into_iter().collect();
    for places in skipped.chunk_by(|one, next| one.0 == next.0) {
        let (partition, readable) = (places[0].0, site.readable(places[0].0));
        let (mut given, mut processed) = (BTreeMap::new(), BTreeSet::new());
        for life in &group.lives {
            for one in life.deliveries.iter().filter(|one| life.partition(one.partition) == Some(partition)) {
                let until = life.ownerships.get(one.ownership as usize).and_then(|own| own.until);
                let known = given.entry(one.offset).or_insert((one.at, None));
                *known = (one.at.min(known.0), until.or(life.ended).max(known.1));
                processed.extend(one.processed.map(|_| one.offset));
            }
        }
        for (_, offset) in places {
            let next = given.range(offset..).next();
            let at = next.and_then(|(its, (first, taken))| if its == offset { *taken } else { Some(*first) });
            facts.harm.push((Harm::Skipped, at.map_or(When::Unknown, When::At), 1));
            let due = readable.first(*offset).filter(|_| !processed.contains(offset));
            facts.work.extend(due.map(|due| Work { due, until: due, queue: 0, end: End::GivenUp }));
        }
    }
}

/// What the group did after its first move, and what failovers kept from it.
fn add_account(account: &Account, last: Option<&Move>, end: Instant, facts: &mut Facts) {
    for one in account.stays.iter().skip(1).flat_map(|stay| &stay.processed) {
        let at = When::At(one.done);
        match one.how {
            Handling::Again => facts.harm.push((Harm::Repeated, at, 1)),
            how => {
                facts.work.push(Work::new(0, one.given, Some(one.done), end));
                facts.harm.extend((how == Handling::Late).then_some((Harm::Reordered, at, 1)));
            }
        }
    }
    for missed in &account.missed {
        match missed.why {
            Miss::Skipped { stay: stay @ 1.., .. } => {
                let began = account.stays[stay].processed.first().map(|one| one.done);
                facts.harm.push((Harm::Skipped, began.map_or(When::Unknown, When::At), 1));
            }
            Miss::Stranded => {
                let when = last
                    .map_or(When::Unknown, |one| When::By(Some(one.fault.clone()), one.at.max(missed.at)));
                facts.harm.push((Harm::Skipped, when, 1));
            }
            Miss::Waiting if account.stays.len() > 1 => facts.work.push(Work::new(0, missed.at, None, end)),
            _ => {}
        }
    }
}

/// The error with which a member gave up, if nothing started it again.
fn fatal_error(group: &Group<'_>) -> Option<String> {
    let last: BTreeMap<&String, _> = group.lives.iter().map(|life| (&life.name, life.refused)).collect();
    let errors: Vec<_> = last.into_values().flatten().collect();
    let members = format::plural(errors.len() as u64, "member");
    Some(format!(
        "{members} stopped with a fatal error, because the coordinator returned {}",
        errors.first()?
    ))
}

/// A group that stalls has another reason than its speed, unless it has more work than it can do.
fn behind(table: &ConsumerPlan, figures: &GroupFigures, due: u64, stands_still: bool) -> Option<Behind> {
    let records = figures.too_slow_for.filter(|records| *records > 0)?;
    if figures.overload.is_none() && (stands_still || !heaped_up(records, due)) {
        return None;
    }
    let stopped = figures.stopped_share().filter(|share| *share > 500_000).map(|share| {
        let share = format::millionths(share);
        format!("Its members spent {share} of their time waiting for a rebalance or for the coordinator.")
    });
    let plain = |text| Explanation { text, causes: Vec::new() };
    let why = figures
        .overload
        .as_ref()
        .map(|it| plain(it.reason()))
        .or_else(|| quota(table))
        .or(stopped.map(plain));
    Some(Behind { records, at_the_end: figures.unread_at_end >= figures.fell_behind, why })
}
