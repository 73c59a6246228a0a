//! The tables that failed over: where their clients were, and what that left behind.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::ConsumerPlan;
use tribunal_scenario::{Guarantee, Plan};

use super::account::{self, Visit};
use super::compared::Logs;
use super::records::Records;
use crate::checker::Case;
use crate::evidence::history::{AcrossSites, Diverged, MemberLife, Move};
use crate::evidence::view::ClusterView;
use crate::run::RunOutcome;

/// The members of groups in other sites than their own, by table and site.
pub(super) type Guests<'p> = BTreeMap<(&'p str, usize), Vec<MemberLife>>;

/// The offsets that a group has in these topics of a site. One that is past the end of its log says nothing: the group will be reset.
pub(super) fn committed(
    view: &ClusterView,
    group: &str,
    topics: &[TopicName],
) -> BTreeMap<TopicPartition, Offset> {
    let all = view.groups.get(group).into_iter().flat_map(|group| &group.committed);
    let is_valid = |(name, offset): &(&TopicPartition, &Offset)| {
        topics.contains(&name.topic)
            && view.partitions.get(*name).is_some_and(|log| **offset <= log.readable_end())
    };
    all.filter(is_valid).map(|(name, offset)| (name.clone(), *offset)).collect()
}

/// The time of a group in its own site, and after each of its moves.
fn visits<'a>(
    plan: &'a Plan,
    (home, table): (usize, &'a ConsumerPlan),
    sites: &'a [RunOutcome],
    guests: &'a Guests<'a>,
) -> Vec<Visit<'a>> {
    let group = table.group.as_ref().map_or("", |group| group.id.as_str());
    let moves: Vec<&Move> = sites[home].history.across.moves_of(&table.name).collect();
    let after =
        moves.iter().map(|one| (one.to, one.at, plan.sites.group_in(&table.name, one.to).unwrap_or(table)));
    let visit = |(index, (site, since, there)): (usize, (usize, Instant, &'a ConsumerPlan))| {
        let run = &sites[site];
        let lives = guests.get(&(table.name.as_str(), site)).unwrap_or(&run.history.members).iter();
        let back = moves[index..].iter().find(|one| one.to == site).map(|one| one.at);
        let is_its = |life: &&MemberLife| {
            life.group == group && since <= life.began && back.is_none_or(|back| life.began < back)
        };
        let lost = run.history.across.lost.as_ref().map(|(at, _)| *at);
        let is_last = index == moves.len() && lost.is_none();
        let committed = if is_last { committed(&run.view, group, &there.topics) } else { BTreeMap::new() };
        Visit { site, topics: &there.topics, lives: lives.filter(is_its).collect(), lost, committed }
    };
    std::iter::once((home, Instant::START, table)).chain(after).enumerate().map(visit).collect()
}

/// The moves of a site's tables, with the times at which their clients worked again.
fn timed(plan: &Plan, (home, own): (usize, &Plan), sites: &[RunOutcome], guests: &Guests<'_>) -> Vec<Move> {
    let mut moves = sites[home].history.across.moves.clone();
    for table in moves.iter().map(|one| one.table.clone()).collect::<BTreeSet<_>>() {
        let group = own.consumers.iter().find(|group| group.name == table);
        let mut visits = group.map(|group| visits(plan, (home, group), sites, guests)).unwrap_or_default();
        // Clients that never worked in one site may do so in the next.
        let (mut works, mut resumed) = (None, None);
        for one in moves.iter_mut().rev().filter(|one| one.table == table) {
            match visits.pop() {
                Some(visit) => (works, resumed) = (visit.works().or(works), visit.resumed().or(resumed)),
                None => works = sites[one.to].first_write(&table, one.at).into_iter().chain(works).min(),
            }
            (one.works, one.resumed) = (works, resumed);
        }
    }
    moves
}

/// When a site last acknowledged records before a move: then, or when it went down.
fn stopped(plan: &Plan, run: &RunOutcome, moved: &Move) -> Instant {
    let outages = run.outages(plan, &plan.sites.names[moved.from]).into_iter();
    outages.filter(|(fault, _)| fault.is_active(moved.at)).map(|(_, at)| at).min().unwrap_or(moved.at)
}

/// Adds how far each move found its new site behind, and how the sites differ at the end.
fn compare(plan: &Plan, home: usize, (sites, logs): (&[RunOutcome], &[Logs]), across: &mut AcrossSites) {
    let topics_of = |moved: &Move| {
        let table = plan.sites.fail_overs.iter().find(|table| table.table == moved.table);
        table.map_or(&[][..], |table| &table.topics[..])
    };
    for topic in across.moves.iter().flat_map(topics_of).collect::<BTreeSet<_>>() {
        let Some(records) = Records::of(plan, (home, std::slice::from_ref(topic)), sites, logs) else {
            continue;
        };
        let mut visited = BTreeSet::from([home]);
        for (index, one) in across.moves.iter().enumerate().filter(|(_, one)| topics_of(one).contains(topic))
        {
            let behind = records.behind((one.from, one.to), stopped(plan, &sites[0], one), one.at);
            across.behind.insert((index, topic.clone()), behind);
            visited.insert(one.to);
        }
        visited.retain(|site| sites[*site].history.across.lost.is_none());
        for &has in &visited {
            across.diverged.extend(visited.iter().filter(|other| **other != has).map(|&lacks| Diverged {
                topic: topic.clone(),
                has,
                lacks,
                records: records.only_in(has, lacks),
            }));
        }
    }
}

/// Completes the history of each site whose tables have moved.
pub(super) fn note(plan: &Plan, sites: &mut [RunOutcome], guests: &Guests<'_>, logs: &[Logs]) {
    let left: Vec<usize> =
        (0..sites.len()).filter(|site| sites[*site].history.across.lost.is_none()).collect();
    for (home, own) in plan.each_site().enumerate() {
        let mut found =
            AcrossSites { moves: timed(plan, (home, own), sites, guests), ..AcrossSites::default() };
        compare(plan, home, (sites, logs), &mut found);
        let stays_behind = !found.moves.is_empty() && left.contains(&home);
        for table in own.consumers.iter().filter(|table| own.is_affected_by_moves(table)) {
            if (found.has_moved(&table.name) || stays_behind)
                && let Some(records) = Records::of(plan, (home, &table.topics), sites, logs)
            {
                let visits = visits(plan, (home, table), sites, guests);
                let account =
                    account::of(&records, &visits, |site, topic| plan.has_sends(site, topic), &left);
                found.accounts.insert(table.name.clone(), account);
            }
        }
        let run = &mut sites[home];
        credit(own, run, &found);
        let across = &mut run.history.across;
        (across.moves, across.behind) = (found.moves, found.behind);
        (across.accounts, across.diverged) = (found.accounts, found.diverged);
    }
}

/// The checkers of a site do not know that a group processed a record elsewhere before it came back and went past it.
fn credit(plan: &Plan, run: &mut RunOutcome, found: &AcrossSites) {
    let account = |group: &str| {
        let mut tables = plan.consumers.iter();
        found.accounts.get(&tables.find(|table| table.group.as_ref().is_some_and(|it| it.id == group))?.name)
    };
    for finding in run.findings.iter_mut().filter(|one| one.guarantee == Guarantee::AtLeastOnceProcessing) {
        finding.violations.retain(|violation| {
            let Case::Unprocessed(one) = &violation.case else { return true };
            account(&one.group).zip(one.record).is_none_or(|(it, id)| !it.processed_elsewhere.contains(&id))
        });
    }
}
