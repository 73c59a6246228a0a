//! A run with several sites. Each goes through the phases of any run, with its own view, ledger and checkers. The load and its faults
//! are the same for all; boot, settling and the final read take turns.

mod account;
mod backlog;
mod compared;
mod moved;
mod records;

use std::rc::Rc;

use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{FailOver, MirrorPlan};

use self::compared::Logs;
use super::cluster::{Cluster, Host, Recorder, World as _};
use super::fault::Schedule;
use super::phases::{Ended, Run, Site};
use super::watch::{self, Watch};
use super::workload::{Function, Load};
use super::{RunOptions, RunOutcome};
use crate::checker::{self, Recovery};
use crate::evidence::view::{ClusterView, Phase};

/// A mirror that starts asks its source about so many things, one after the other.
const START_ROUND_TRIPS: u32 = 30;
const START_MIN: Duration = Duration::from_secs(2);
/// The longest wait of TCP before it sends again after a partition, and a mirror's own waits after that.
const SILENCE_MAX: Duration = Duration::from_secs(180);
/// With a longer backlog, a run is undecided unless `settle` is stated.
const CATCH_UP_MAX: Duration = Duration::from_secs(1800);

pub(super) struct Sites<'a> {
    plan: &'a Plan,
    /// The run of one site.
    run: Run<'a>,
    others: Vec<Site<'a>>,
    /// The members of groups in other sites than their own. The checkers there do not know their records, so they have a history apart.
    guests: Vec<(&'a FailOver, Load)>,
}

impl<'a> Sites<'a> {
    pub(super) fn new(
        plan: &'a Plan,
        seed: u64,
        options: RunOptions,
        kept_log_bytes: u64,
        function: Option<&Function>,
    ) -> Sites<'a> {
        let recorder = |site: &Plan| Rc::new(Recorder::new(ClusterView::of(site), checker::all(site)));
        let cluster = Cluster::of_sites(plan, seed, plan.each_site().map(recorder).collect(), options.trace);
        let site = |plan: &'a Plan| {
            let mut site = Site::new(plan, cluster.of(plan.sites.own));
            site.load = function.into_iter().cloned().fold(site.load, Load::with_function);
            site
        };
        let (first, others) = (site(plan), plan.sites.others.iter().map(site).collect());
        let groups =
            plan.sites.fail_overs.iter().filter(|table| table.group.is_some() && table.from != table.to);
        let guests = groups.map(|table| (table, Load::new(cluster.handle()))).collect();
        Sites { plan, run: Run { site: first, seed, cluster, kept_log_bytes }, others, guests }
    }

    /// The cluster of the first site.
    pub(super) fn cluster(&self) -> &Cluster {
        self.run.cluster.of(0)
    }

    /// The run of a site.
    fn at(&mut self, site: usize) -> &mut Run<'a> {
        if let Some(other) = self.others.iter_mut().find(|other| other.plan.sites.own == site) {
            std::mem::swap(&mut self.run.site, other);
            self.run.cluster.focus(site);
        }
        &mut self.run
    }

    fn each<T>(&mut self, mut step: impl FnMut(&mut Run<'a>, usize) -> T) -> Vec<T> {
        (0..self.plan.sites.names.len()).map(|site| step(self.at(site), site)).collect()
    }

    fn mirrors(&self) -> impl Iterator<Item = &'a MirrorPlan> + use<'a> {
        self.plan.sites.mirrors.iter().filter(|mirror| mirror.flow.is_enabled)
    }

    pub(super) fn play(mut self, watch: &Watch) -> RunOutcome {
        if let Err(why) = self.boot() {
            let ended =
                self.each(|run, _| run.end(Vec::new(), Recovery::Pending(Vec::new()), Some(why.clone())));
            return self.finish(ended, &[], None);
        }
        let at_boot = self.each(|run, _| run.cluster.traffic_between_racks());
        let (plan, began) = (self.plan, self.run.cluster.now());
        let loads = self.each(|run, _| run.start_load(began));
        let (mut schedule, end) = self.at(0).schedule(watch);
        let played = watch.unless_interrupted(|| {
            self.work(&mut schedule, &loads, end);
            self.each(|run, _| run.enter(Phase::Settle));
            let recoveries = self.each(|run, site| run.settle_and_read(&schedule, at_boot[site]));
            self.catch_up();
            let logs = self.each(|run, _| compared::read(run, plan));
            self.work_off(&schedule, &logs);
            (recoveries, logs)
        });
        let Some((recoveries, logs)) = played else { watch::end_with(Some(self.so_far(&schedule))) };
        let ended = self
            .each(|run, site| run.end(schedule.records_in(run.site.plan), recoveries[site].clone(), None));
        self.finish(ended, &logs, Some(&schedule))
    }

    /// A run that was interrupted. Nothing was read, so the sites are not compared.
    fn so_far(&mut self, schedule: &Schedule) -> RunOutcome {
        // A fault may have been at work in another site.
        self.run.cluster.focus(self.run.site.plan.sites.own);
        let mut sites = self.each(|run, _| run.so_far(schedule.records_in(run.site.plan)));
        let first = sites.remove(0);
        RunOutcome { sites, ..first }
    }

    fn boot(&mut self) -> Result<(), String> {
        let plan = self.plan;
        self.each(|run, site| run.boot().map_err(|why| format!("in {}, {why}", plan.sites.names[site])))
            .into_iter()
            .collect::<Result<(), _>>()?;
        for (table, load) in self.guests.clone() {
            let run = self.at(table.to);
            table.group.iter().for_each(|group| load.await_group(&mut run.cluster, run.site.plan, group));
        }
        for mirror in self.mirrors() {
            let run = self.at(mirror.from);
            run.site.load.start_mirror(&mut run.cluster, plan, mirror);
        }
        let started = self
            .run
            .cluster
            .now()
            .after(START_MIN.max(plan.bearable(plan.sites.round_trip() * START_ROUND_TRIPS)));
        self.run.cluster.run_while(started, |_| true);
        Ok(())
    }

    fn work(&mut self, schedule: &mut Schedule, loads: &[Load], end: Instant) {
        let (plan, cluster) = (self.plan, &mut self.at(0).cluster);
        schedule.play(cluster, loads, end);
        // A lost site returns only to be read, so its mirrors must not get the rest.
        for (site, ..) in schedule.sites_lost() {
            for mirror in plan.sites.mirrors.iter().filter(|mirror| plan.sites.names[mirror.from] == site) {
                schedule.keep_down(cluster, mirror.site, &Host::Client(mirror.host()));
            }
        }
        schedule.end_all(cluster);
    }

    /// Until each mirror that runs has copied everything, fails, or gets no further; and groups that failed over have begun.
    fn catch_up(&mut self) {
        let plan = self.plan;
        let journals: Vec<_> = self
            .mirrors()
            .filter_map(|mirror| Some((mirror, self.at(mirror.from).site.load.mirror(&mirror.name)?)))
            .collect();
        let failures: Vec<u32> = journals.iter().map(|(_, shared)| shared.journal().failures).collect();
        // Where each partition that is not done has come to.
        let open = |cluster: &Cluster| {
            let mut open = Vec::new();
            for ((mirror, shared), failures) in journals.iter().zip(&failures) {
                let (journal, view) = (shared.journal(), cluster.of(mirror.from).recorder().view());
                if journal.failures == *failures
                    && cluster.of(mirror.site).is_running(&Host::Client(mirror.host()))
                {
                    let own = view
                        .partitions
                        .iter()
                        .filter(|(name, _)| mirror.topics.contains(&name.topic) && !journal.overlooks(name));
                    open.extend(
                        own.filter(|(name, state)| !journal.has_copied(name, state.readable_end()))
                            .map(|(name, _)| journal.reached(name)),
                    );
                }
            }
            open
        };
        let cluster = &mut self.run.cluster;
        let (mut known, mut since): (_, Instant) = (open(cluster), cluster.now());
        let deadline = since.after(if plan.run.settle_stated { plan.run.settle } else { CATCH_UP_MAX });
        cluster.run_while(deadline, |cluster| {
            let now = open(cluster);
            if now != known {
                (known, since) = (now, cluster.now());
            }
            let is_joining = self.guests.iter().any(|(_, load)| load.awaits_assignment());
            (is_joining || !known.is_empty()) && cluster.now().since(since) < SILENCE_MAX
        });
    }

    fn finish(self, ended: Vec<Ended>, logs: &[Logs], schedule: Option<&Schedule>) -> RunOutcome {
        let Sites { plan, run, others, guests } = self;
        let mut loads: Vec<&Site<'_>> = others.iter().chain([&run.site]).collect();
        loads.sort_by_key(|site| site.plan.sites.own);
        let journal = |mirror: &MirrorPlan| {
            Some((mirror.name.clone(), loads[mirror.from].load.mirror(&mirror.name)?.finish()))
        };
        let journals = plan.sites.mirrors.iter().filter_map(journal).collect();
        let members =
            |(table, load): &(&'a FailOver, Load)| ((table.table.as_str(), table.to), load.finish().members);
        let guests: moved::Guests<'_> = guests.iter().map(members).collect();
        drop(run.cluster);
        let mut sites: Vec<RunOutcome> =
            plan.each_site().zip(ended).map(|(site, ended)| ended.check(site)).collect();
        for (name, at, fault) in schedule.into_iter().flat_map(Schedule::sites_lost) {
            let site = plan.sites.names.iter().position(|known| *known == name).unwrap_or(0);
            sites[site].history.across.lost.get_or_insert((at, fault));
        }
        for (home, one) in schedule.into_iter().flat_map(Schedule::moves) {
            sites[*home].history.across.moves.push(one.clone());
        }
        compared::note(plan, &mut sites, journals, logs);
        moved::note(plan, &mut sites, &guests, logs);
        let across = checker::mirror::findings(
            plan,
            &plan.each_site().zip(&sites).map(|(plan, site)| site.finished(plan)).collect::<Vec<_>>(),
        );
        let mut first = sites.remove(0);
        for finding in across {
            first
                .findings
                .iter_mut()
                .filter(|own| own.guarantee == finding.guarantee)
                .for_each(|own| own.clone_from(&finding));
        }
        first.abandoned =
            sites.iter().fold(first.abandoned, |why, site| why.or_else(|| site.abandoned.clone()));
        RunOutcome { sites, ..first }
    }
}
