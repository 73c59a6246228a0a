//! The figures across sites: what is lost with a site, what a failover would cost, and how far behind each mirror is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::config::OffsetReset;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_mirror_model::Exposure;
use tribunal_results::artifact::{Failover, MirrorFigures, SiteFigures, SiteLoss, Tally};
use tribunal_scenario::plan::{ConsumerPlan, MirrorPlan};
use tribunal_scenario::{Guarantee, Plan};

use super::Latencies;
use crate::checker::mirror::reached::reached;
use crate::evidence::history::{AcrossSites, MirrorHistory, RecordId, Written};
use crate::run::RunOutcome;

/// Of one run.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Across {
    /// Those that a report shows.
    pub figures: SiteFigures,
    /// From the acknowledgment of a record until its copy could be read, by the name of the mirror.
    pub latency: BTreeMap<String, Latencies>,
    /// Of each fault that took a site down: the records that no other site got meanwhile, and the age of the oldest. Of each
    /// failover, the same of those that the new site lacked.
    pub rpo: BTreeMap<String, (u64, Duration)>,
    /// Of each failover, and of the outage of a site before it: the time until the clients worked again; without end if they did not.
    pub rto: BTreeMap<String, Duration>,
    /// Of each group that failovers affected: how often it processed a record again, in any site.
    pub repeated: BTreeMap<String, u64>,
    /// Of each topic: the records that no other site had at the end, and the most at any time.
    pub unmirrored: BTreeMap<String, (u64, u64)>,
    /// Of each site that is lost: the fault, and the records that were lost with it and not before.
    pub lost: Vec<(String, String, u64)>,
    /// Whether a mirror's logs could not be read, so that too many records count as lost.
    pub is_incomplete: bool,
}

pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// The records of a site that are chosen: when each was acknowledged, and when another site had it.
pub(crate) fn exposure(
    across: &AcrossSites,
    is_chosen: impl Fn(&TopicPartition, &Written) -> bool,
) -> Exposure {
    let mut records = Vec::new();
    for (partition, acknowledged) in &across.acknowledged {
        let safe = |one: &Written| across.mirrors.values().filter_map(|it| it.safe_at(partition, one)).min();
        records.extend(
            acknowledged.iter().filter(|one| is_chosen(partition, one)).map(|one| (one.at, safe(one))),
        );
    }
    records.into_iter().collect()
}

/// When a site was lost.
fn lost_at(site: &RunOutcome) -> Option<Instant> {
    site.history.across.lost.as_ref().map(|(at, _)| *at)
}

/// Whether a site got a copy too late: a lost site runs again at the end, but only so that its logs can be read.
pub(super) fn is_after_loss(target: &RunOutcome, since: Option<Instant>) -> bool {
    lost_at(target).is_some_and(|lost| Some(lost) < since)
}

/// A copy of a record in another site.
struct Held {
    site: usize,
    since: Instant,
    /// When the log of that site lost it.
    until: Option<Instant>,
}

/// An acknowledged record, and its copies.
struct Spread<'r> {
    /// The site in which it was written.
    site: usize,
    partition: &'r TopicPartition,
    written: Written,
    copies: Vec<Held>,
}

/// The records of a partition, each with the copies that any chain of mirrors has made.
fn spread<'r>(
    plan: &Plan,
    sites: &[&RunOutcome],
    (site, partition): (usize, &'r TopicPartition),
    acknowledged: &[Written],
) -> Vec<Spread<'r>> {
    let mut all: Vec<Spread<'r>> = acknowledged
        .iter()
        .map(|one| Spread { site, partition, written: *one, copies: Vec::new() })
        .collect();
    let records: Vec<(usize, Written)> = acknowledged.iter().copied().enumerate().collect();
    let mut open = vec![(vec![site], partition.clone(), records)];
    while let Some((path, name, records)) = open.pop() {
        let onward = plan.sites.mirrors.iter().filter(|it| path.last() == Some(&it.from));
        for mirror in onward.filter(|it| !path.contains(&it.to)) {
            let Some(history) = sites[mirror.from].history.across.mirrors.get(&mirror.name) else { continue };
            let Some(pair) = history.pairs.as_ref().and_then(|pairs| pairs.get(&name)) else { continue };
            let first: BTreeMap<Offset, Offset> =
                pair.copies.iter().rev().filter_map(|copy| Some((copy.of?, copy.offset))).collect();
            let mut copied = Vec::new();
            for (index, one) in &records {
                let kept = history.safe_at(&name, one);
                let lost = pair.lost_copies(one.offset).iter().map(|(since, until)| (*since, Some(*until)));
                let times = lost.chain(kept.map(|since| (since, None)));
                let in_time = times.filter(|(since, _)| !is_after_loss(sites[mirror.to], Some(*since)));
                all[*index].copies.extend(in_time.map(|(since, until)| Held {
                    site: mirror.to,
                    since,
                    until,
                }));
                let offset = kept.and(first.get(&one.offset));
                copied.extend(offset.map(|offset| (*index, Written { offset: *offset, ..*one })));
            }
            let remote = mirror.flow.policy.remote_partition(&mirror.flow.source, &name);
            open.push((path.iter().copied().chain([mirror.to]).collect(), remote, copied));
        }
    }
    all
}

/// The records of all sites; none if no site was ever down.
fn spread_of_all<'r>(plan: &Plan, sites: &[&'r RunOutcome]) -> Vec<Spread<'r>> {
    let mut all = Vec::new();
    if plan.sites.names.iter().zip(sites).all(|(name, site)| site.outages(plan, name).is_empty()) {
        return all;
    }
    for (index, site) in sites.iter().copied().enumerate() {
        for (partition, acknowledged) in &site.history.across.acknowledged {
            all.extend(spread(plan, sites, (index, partition), acknowledged));
        }
    }
    all.retain(|one| lost_at(sites[one.site]).is_none_or(|lost| one.written.at <= lost));
    all
}

/// The records that depend on a site when it goes down at `began`, and when another site that is not lost by then had each.
///
/// A site that is lost also takes the copies with it whose originals were lost before. So a record counts for the last site that had it.
fn at_stake<'s, 'r: 's>(
    sites: &[&RunOutcome],
    (here, began, is_final): (usize, Instant, bool),
    records: impl Iterator<Item = &'s Spread<'r>>,
) -> Exposure {
    let is_gone = |site: usize| lost_at(sites[site]).is_some_and(|lost| (lost, site) <= (began, here));
    let counts = |copy: &&Held| copy.until.is_none_or(|until| !is_final && began < until);
    let mut all = Vec::new();
    for one in records {
        let copies = || one.copies.iter().filter(counts);
        if one.site == here || is_final && is_gone(one.site) && copies().any(|copy| copy.site == here) {
            let safe = copies().filter(|copy| !is_gone(copy.site)).map(|copy| copy.since).min();
            all.push((one.written.at, safe));
        }
    }
    all.into_iter().collect()
}

/// The records that the logs of a site have lost.
fn lost_by_logs(site: &RunOutcome) -> BTreeSet<(&TopicPartition, Offset, Option<RecordId>)> {
    let violations = site.finding(Guarantee::NoAckedRecordLost).into_iter().flat_map(|it| &it.violations);
    violations.filter_map(|one| Some((one.partition.as_ref()?, one.offset?, one.record))).collect()
}

pub(super) fn of(plan: &Plan, run: &RunOutcome) -> Across {
    let (mut across, sites): (_, Vec<&RunOutcome>) = (Across::default(), run.each_site().collect());
    let records = spread_of_all(plan, &sites);
    let is_left = |copy: &Held| lost_at(sites[copy.site]).is_none();
    for (here, (name, site)) in plan.sites.names.iter().zip(&sites).enumerate() {
        let own = &site.history.across;
        for topic in own.acknowledged.keys().map(|partition| &partition.topic).collect::<BTreeSet<_>>() {
            let steps = exposure(own, |partition, _| partition.topic == *topic).steps();
            let of_topic = records.iter().filter(|one| one.site == here && one.partition.topic == *topic);
            let only_here = of_topic.filter(|one| !one.copies.iter().any(is_left)).count() as u64;
            let at_end = steps.last().map_or(0, |(_, count)| *count).max(only_here);
            let counts = (at_end, steps.iter().map(|(_, count)| *count).fold(at_end, u64::max));
            // Producers that fail over write to the same topic in several sites.
            let all = across.unmirrored.entry(topic.to_string()).or_default();
            *all = (all.0 + counts.0, all.1.max(counts.1));
        }
        for mirror in &plan.sites.mirrors {
            if let Some(history) = own.mirrors.get(&mirror.name) {
                across.add_mirror(&mirror.name, own, history, sites[mirror.to]);
            }
        }
        across.add_outages(plan, (here, name.as_str()), &sites, &records);
    }
    for (home, site) in plan.each_site().zip(&sites) {
        across.add_moves(plan, run, (home, &site.history.across));
    }
    for mirror in plan.sites.mirrors.iter().filter(|mirror| lost_at(sites[mirror.to]).is_none()) {
        plan.groups_of(mirror).for_each(|table| _ = across.add_group(mirror, table, sites[mirror.from]));
    }
    for loss in across.figures.losses.iter_mut().chain(&mut across.figures.outages) {
        loss.rto_ns = across.rto.get(&loss.fault).copied().map(nanos);
    }
    across.figures.sort();
    across
}

impl Across {
    fn add_mirror(&mut self, name: &str, own: &AcrossSites, history: &MirrorHistory, target: &RunOutcome) {
        self.is_incomplete |= history.pairs.is_none();
        let (mut figures, latency) =
            (MirrorFigures::default(), self.latency.entry(name.to_owned()).or_default());
        for (partition, pair) in history.pairs.iter().flatten() {
            let in_time = pair.copies.iter().filter(|copy| !is_after_loss(target, copy.since));
            figures.duplicates += in_time.filter(|copy| copy.is_repeat).count() as u64;
            // The records with which a run probes its cluster are copied too.
            let Some(acknowledged) = own.acknowledged.get(partition) else {
                figures.copied += pair.copied();
                continue;
            };
            for one in acknowledged {
                let copied = history.copied_at(partition, one.offset, one.record);
                let Some(copied) = copied.filter(|_| !is_after_loss(target, copied)) else { continue };
                figures.copied += 1;
                latency.record(copied.since(one.at));
            }
        }
        figures.failure.clone_from(&history.journal.failure);
        self.figures.mirrors.insert(name.to_owned(), figures);
    }

    fn add_outages(
        &mut self,
        plan: &Plan,
        (here, name): (usize, &str),
        sites: &[&RunOutcome],
        spread: &[Spread<'_>],
    ) {
        let own = &sites[here].history.across;
        for (fault, began) in sites[here].outages(plan, name) {
            let is_final = own.lost.as_ref().is_some_and(|(at, by)| *at == began && *by == fault.name);
            let all = at_stake(sites, (here, began, is_final), spread.iter());
            let (records, age) = all.lost(began, fault.ended.filter(|_| !is_final));
            let worst = self.rpo.entry(fault.name.clone()).or_default();
            *worst = (worst.0.max(records), worst.1.max(age));
            let mut loss = SiteLoss::default();
            (loss.site, loss.fault, loss.records, loss.age_ns) =
                (name.to_owned(), fault.name.clone(), Tally::of(records), nanos(age));
            if is_final {
                let before: Vec<_> = sites.iter().copied().map(lost_by_logs).collect();
                let others = spread.iter().filter(|one| {
                    !before[one.site].contains(&(one.partition, one.written.offset, one.written.record))
                });
                let (only_now, _) = at_stake(sites, (here, began, true), others).lost(began, None);
                self.lost.push((name.to_owned(), fault.name.clone(), only_now));
                self.figures.losses.push(loss);
            } else {
                let before = lost_by_logs(sites[here]);
                let mut copied = BTreeSet::new();
                for mirror in &plan.sites.mirrors {
                    let Some(history) = own.mirrors.get(&mirror.name) else { continue };
                    let has_copy = |(partition, offset, record): &&(&TopicPartition, _, _)| {
                        history.copied_at(partition, *offset, *record).is_some()
                    };
                    for record in before.iter().filter(has_copy) {
                        copied.insert(record);
                        loss.copied_to.insert(mirror.flow.target.clone());
                    }
                }
                loss.copied = Tally::of(copied.len() as u64);
                // A site that is down several times has one entry, for the worst of them.
                let known = self
                    .figures
                    .outages
                    .pop_if(|last| (&last.site, &last.fault) == (&loss.site, &loss.fault));
                self.figures
                    .outages
                    .extend(known.into_iter().chain([loss]).max_by_key(|one| one.records.most));
            }
        }
    }

    /// What a group that stays would do from its last checkpoints through this mirror, after the loss of its site.
    fn add_group(&mut self, mirror: &MirrorPlan, table: &ConsumerPlan, home: &RunOutcome) -> Option<()> {
        let (own, group) = (&home.history.across, &table.group.as_ref()?.id);
        let history = own.mirrors.get(&mirror.name)?;
        let (until, _) = own.lost.as_ref().filter(|_| !own.has_moved(&table.name))?;
        let (reached, mut repeated, mut skipped) = (reached(&home.history, group, *until), 0, 0);
        for (partition, pair) in
            history.pairs.as_ref()?.iter().filter(|(partition, _)| table.topics.contains(&partition.topic))
        {
            let last =
                history.checkpoints.iter().rfind(|one| one.group == *group && one.partition == *partition);
            let is_latest = table.config.auto_offset_reset == OffsetReset::Latest;
            let reset = if is_latest { Offset(i64::MAX) } else { Offset::ZERO };
            let start =
                last.filter(|_| mirror.flow.sync_groups.is_some()).map_or(reset, |last| last.downstream);
            let reached = reached.get(partition).copied().unwrap_or_default();
            repeated += pair.repeated(reached.processed, start);
            skipped += pair.skipped(reached.passed, start).count() as u64;
        }
        let pairs =
            history.pairs.iter().flatten().filter(|(partition, _)| table.topics.contains(&partition.topic));
        let mut figures = Failover::default();
        figures.missing = Tally::of(pairs.map(|(_, pair)| pair.absent.len() as u64).sum());
        (figures.group, figures.to) = (table.name.clone(), mirror.flow.target.clone());
        (figures.repeated, figures.skipped) = (Tally::of(repeated), Tally::of(skipped));
        figures.is_synced =
            mirror.flow.sync_groups.is_some() && history.checkpoints.iter().any(|one| one.group == *group);
        self.figures.add_stay(figures);
        Some(())
    }
}
