//! The figures across sites: what is lost with a site, what a failover would cost, and how far behind each mirror is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::config::OffsetReset;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_mirror_model::Exposure;
use tribunal_results::artifact::{Failover, MirrorFigures, SiteFigures, SiteLoss, Tally};
use tribunal_scenario::plan::{ConsumerPlan, MirrorPlan};
use tribunal_scenario::{Guarantee, Plan};

use super::Latencies;
use crate::checker::mirror::reached::reached;
use crate::evidence::history::{AcrossSites, MirrorHistory, Written};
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
    /// Of each failover, and of the loss of a site before it: the time until the clients worked again; without end if they did not.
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

pub(super) fn of(plan: &Plan, run: &RunOutcome) -> Across {
    let (mut across, sites): (_, Vec<&RunOutcome>) = (Across::default(), run.each_site().collect());
    for (name, site) in plan.sites.names.iter().zip(&sites) {
        let own = &site.history.across;
        for topic in own.acknowledged.keys().map(|partition| &partition.topic).collect::<BTreeSet<_>>() {
            let steps = exposure(own, |partition, _| partition.topic == *topic).steps();
            let counts = (
                steps.last().map_or(0, |(_, count)| *count),
                steps.iter().map(|(_, count)| *count).max().unwrap_or(0),
            );
            // Producers that fail over write to the same topic in several sites.
            let all = across.unmirrored.entry(topic.to_string()).or_default();
            *all = (all.0 + counts.0, all.1.max(counts.1));
        }
        for (mirror, history) in &own.mirrors {
            across.add_mirror(mirror, own, history);
        }
        across.add_outages(plan, name, site);
    }
    for (home, site) in plan.each_site().zip(&sites) {
        across.add_moves(plan, run, (home, &site.history.across));
    }
    for mirror in &plan.sites.mirrors {
        plan.groups_of(mirror).for_each(|table| _ = across.add_group(mirror, table, sites[mirror.from]));
    }
    for loss in across.figures.losses.iter_mut().chain(&mut across.figures.outages) {
        loss.rto_ns = across.rto.get(&loss.fault).copied().map(nanos);
    }
    across.figures.sort();
    across
}

impl Across {
    fn add_mirror(&mut self, name: &str, own: &AcrossSites, history: &MirrorHistory) {
        self.is_incomplete |= history.pairs.is_none();
        let (mut figures, latency) =
            (MirrorFigures::default(), self.latency.entry(name.to_owned()).or_default());
        for (partition, pair) in history.pairs.iter().flatten() {
            figures.duplicates += pair.copies.iter().filter(|copy| copy.is_repeat).count() as u64;
            // The records with which a run probes its cluster are copied too.
            let Some(acknowledged) = own.acknowledged.get(partition) else {
                figures.copied += pair.copied();
                continue;
            };
            for one in acknowledged {
                let Some(copied) = history.copied_at(partition, one.offset, one.record) else { continue };
                figures.copied += 1;
                latency.record(copied.since(one.at));
            }
        }
        figures.failure.clone_from(&history.journal.failure);
        self.figures.mirrors.insert(name.to_owned(), figures);
    }

    fn add_outages(&mut self, plan: &Plan, name: &str, site: &RunOutcome) {
        let (own, outages) = (&site.history.across, site.outages(plan, name));
        let all = if outages.is_empty() { Exposure::default() } else { exposure(own, |_, _| true) };
        for (fault, began) in outages {
            let is_final = own.lost.as_ref().is_some_and(|(at, by)| *at == began && *by == fault.name);
            let (records, age) = all.lost(began, fault.ended.filter(|_| !is_final));
            let worst = self.rpo.entry(fault.name.clone()).or_default();
            *worst = (worst.0.max(records), worst.1.max(age));
            let violations =
                site.finding(Guarantee::NoAckedRecordLost).into_iter().flat_map(|it| &it.violations);
            let before: BTreeSet<_> = violations
                .filter_map(|one| Some((one.partition.as_ref()?, one.offset?, one.record)))
                .collect();
            let mut loss = SiteLoss::default();
            (loss.site, loss.fault, loss.records, loss.age_ns) =
                (name.to_owned(), fault.name.clone(), Tally::of(records), nanos(age));
            if is_final {
                let (only_now, _) =
                    exposure(own, |partition, one| !before.contains(&(partition, one.offset, one.record)))
                        .lost(began, None);
                self.lost.push((name.to_owned(), fault.name.clone(), only_now));
                self.figures.losses.push(loss);
            } else {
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
