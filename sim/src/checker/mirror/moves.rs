//! After its failovers, a group has processed every acknowledged record that was not lost.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_results::Cause;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Commit, ConsumerPlan};

use super::{Found, Mirror, allowance};
use crate::checker::{AllowedBy, Case, FinishedRun, Violation};
use crate::evidence::history::{Account, Miss, Missed, Stay};

/// A group with its account, and the runs of all sites.
struct Group<'a, 'r> {
    scenario: &'a Plan,
    sites: &'a [FinishedRun<'r>],
    table: &'a ConsumerPlan,
    account: &'a Account,
}

pub(super) fn unprocessed(scenario: &Plan, sites: &[FinishedRun<'_>]) -> Found {
    let mut found = Found::default();
    for (plan, run) in scenario.each_site().zip(sites) {
        for table in &plan.consumers {
            match run.history.across.accounts.get(&table.name) {
                Some(account) => Group { scenario, sites, table, account }.check(&mut found),
                None if run.history.across.has_moved(&table.name) => {
                    found.undecided =
                        Some(format!("the topics of {} could not be read at the end", table.name));
                }
                None => {}
            }
        }
    }
    found
}

impl<'a, 'r> Group<'a, 'r> {
    fn check(&self, found: &mut Found) {
        let (names, stays) = (&self.scenario.sites.names, &self.account.stays);
        found.checked += stays.iter().skip(1).map(|stay| stay.starts.len() as u64).sum::<u64>();
        let (mut of_skips, mut of_stranded) = (BTreeMap::new(), BTreeMap::new());
        for missed in &self.account.missed {
            let (how, allowed) = match &missed.why {
                // What it went past before its first move is for the checkers of its own site.
                Miss::Skipped { stay: index @ 1.., partition, offset } => {
                    let stay = &stays[*index];
                    let start =
                        stay.starts.get(partition).map(|start| start.offset).filter(|start| offset < start);
                    let how = start.map_or_else(
                        || format!("went past offset {offset}"),
                        |start| format!("began at offset {start}"),
                    );
                    let allowed = of_skips
                        .entry((*index, partition, start))
                        .or_insert_with(|| self.of_skip(stay, partition, start));
                    (format!("{how} of {partition} in {}", names[stay.site]), allowed.clone())
                }
                // The records of a site that is lost count as lost with it.
                Miss::Stranded if self.sites[missed.site].history.across.lost.is_none() => {
                    let key = (missed.site, &missed.partition);
                    let allowed = of_stranded.entry(key).or_insert_with(|| self.of_stranded(missed));
                    if allowed.is_none() {
                        let why = "records that no mirror had copied to its site when the run ended";
                        found.undecided =
                            Some(format!("{} lacked {why}; increase `settle`", self.table.name));
                        continue;
                    }
                    (format!("ended in {}", names[self.last_site()]), allowed.clone())
                }
                _ => continue,
            };
            let Missed { site, partition, offset, .. } = missed;
            let text = format!(
                "{} {how}, and never got the record at offset {offset} of {partition} in {}",
                self.table.name, names[*site]
            );
            found.violations.push(Violation {
                partition: Some(partition.clone()),
                offset: Some(*offset),
                case: Case::AcrossSites(allowed),
                ..Violation::saying(text)
            });
        }
    }

    fn last_site(&self) -> usize {
        self.account.stays.last().map_or(0, |stay| stay.site)
    }

    /// The mirrors that bring a partition to a site, the last one first, each with the partition that it reads.
    fn hops(&self, site: usize, copy: &TopicPartition) -> Vec<(Mirror<'a, 'r>, TopicPartition)> {
        let hops = self.scenario.sites.lineage(site, &copy.topic).hops;
        let hops = hops.into_iter().filter_map(|(hop, topic)| {
            let plan = self.scenario.sites.mirrors.iter().find(|mirror| mirror.name == hop.name)?;
            let source = TopicPartition { topic: topic.clone(), partition: copy.partition };
            Some((Mirror::of(self.scenario, plan, self.sites)?, source))
        });
        hops.collect()
    }

    /// `start` is where the group began, if the record is before that.
    fn of_skip(&self, stay: &Stay, partition: &TopicPartition, start: Option<Offset>) -> Option<AllowedBy> {
        let (table, group, run) = (self.table, self.table.group.as_ref()?, &self.sites[stay.site]);
        let (hops, start) = (self.hops(stay.site, partition), start.and(stay.starts.get(partition)));
        let at_the_start = start.and_then(|start| match hops.first() {
            Some((mirror, source)) => allowance::of_start(mirror, table, source, *start),
            None => allowance::of_new_topic(table).filter(|_| start.is_reset),
        });
        let by_reset = || {
            let why = "The group had no valid offset in that site, and went on where its reset policy says.";
            let setting = Cause::setting("auto.offset.reset", table.offset_reset());
            stay.reset.contains(partition).then(|| AllowedBy::new(setting, why))
        };
        let by_commit = || {
            let when = match group.commit {
                Commit::BeforeProcessing => "before-processing",
                Commit::AutoAsync => "auto-async",
                _ => return None,
            };
            Some(AllowedBy::new(
                Cause::setting("commit", when),
                "The group commits records before it has processed them.",
            ))
        };
        at_the_start
            .or_else(|| allowance::harm_in(run, &[partition.clone(), run.log_of_group(&group.id)]))
            .or_else(by_reset)
            .or_else(by_commit)
    }

    /// `None` if a mirror may still bring the record.
    fn of_stranded(&self, missed: &Missed) -> Option<AllowedBy> {
        let (sites, last) = (&self.scenario.sites, self.last_site());
        let (from, to) = (&sites.names[missed.site], &sites.names[last]);
        if self.sites[last].history.across.lost.is_some() {
            let why = "The group was in that site, and did not fail over after its loss.";
            return Some(AllowedBy::new(Cause::SiteLoss { name: to.clone() }, why));
        }
        if missed.site == last {
            return allowance::harm_in(&self.sites[last], std::slice::from_ref(&missed.partition));
        }
        if self.account.stays.len() == 1 {
            let why = "A group that does not fail over reads only the topics of its own site.";
            return Some(AllowedBy::new(Cause::events("a failover of producers without their group"), why));
        }
        let Some(topic) = sites.copy_in((missed.site, &missed.partition.topic), last) else {
            let why = format!(
                "No mirror copies {} from {from} to {to}, where the group ends.",
                missed.partition.topic
            );
            return Some(AllowedBy::new(
                Cause::events(format!("the lack of a mirror from {from} to {to}")),
                why,
            ));
        };
        let hops = self.hops(last, &TopicPartition { topic, partition: missed.partition.partition });
        hops.iter().find_map(|(mirror, source)| {
            let absent = mirror.pairs.get(source)?.absent.last();
            let by_terms = absent.and_then(|(_, absence)| allowance::of_absence(mirror, source, *absence));
            by_terms.or_else(|| allowance::of_harm(mirror, source))
        })
    }
}
