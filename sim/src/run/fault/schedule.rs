//! The faults of a plan in one run: when each fires, and everything that is under way.

use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::{FaultPlan, Injection, Moment};
use tribunal_scenario::timer::Timer;

use super::facts::FactsOfSites;
use super::firing::Firing;
use super::holds::Holds;
use super::moves::Moves;
use crate::evidence::fault::FaultRecord;
use crate::evidence::history::Move;
use crate::run::cluster::{Cluster, Host, World as _};
use crate::run::workload::Load;

/// How often triggers are asked besides on every change of the cluster: client counts and time change in between.
const POLL: Duration = Duration::from_millis(10);

/// Every fault of a plan and how far it is.
pub struct Schedule {
    faults: Vec<Armed>,
    /// Everything that was begun, in order; what is over stays for its record.
    firings: Vec<Firing>,
    /// The places of those that are not over.
    under_way: Vec<usize>,
    /// Of each site.
    holds: Vec<Holds>,
    site_names: Vec<String>,
    moves: Moves,
    load_began: Instant,
    /// How long the cluster has to settle when the load is over.
    settle: Duration,
}

/// A fault and when it fires next.
struct Armed {
    plan: FaultPlan,
    /// The site in which it acts.
    site: usize,
    timer: Timer,
}

impl Schedule {
    /// Arms every fault of the plan; times count from `load_began`.
    #[must_use]
    pub fn new(plan: &Plan, rng: &Rng, load_began: Instant) -> Schedule {
        let sites = &plan.sites.of_faults;
        let arm = |(index, plan): (usize, &FaultPlan)| {
            let weights = plan.injections.iter().map(|injection| injection.weight).collect();
            let timer = Timer::new(&plan.name, (&plan.trigger, plan.chance), weights, rng, load_began);
            let plan = FaultPlan {
                injections: plan.injections.iter().map(Injection::as_written).cloned().collect(),
                ..plan.clone()
            };
            Armed { plan, site: sites.get(index).copied().unwrap_or(0), timer }
        };
        let faults = plan.faults.iter().enumerate().map(arm).collect();
        Schedule {
            faults,
            firings: Vec::new(),
            under_way: Vec::new(),
            holds: plan.each_site().map(|_| Holds::default()).collect(),
            site_names: plan.sites.names.clone(),
            moves: Moves::default(),
            load_began,
            settle: plan.settle_max(),
        }
    }

    /// True while a fault waits for a state of the cluster.
    #[must_use]
    pub fn watches(&self) -> bool {
        self.faults.iter().any(|fault| fault.timer.watches)
    }

    /// When to look again at the latest.
    #[must_use]
    pub fn next_look(&self, now: Instant) -> Option<Instant> {
        let due = self.faults.iter().filter_map(|fault| fault.timer.next_due());
        let poll = self.watches().then(|| now.after(POLL));
        let firings =
            self.under_way.iter().filter_map(|index| self.firings[*index].next_look(now.after(POLL)));
        due.chain(poll).chain(firings).min()
    }

    /// Begins and ends what is due.
    pub fn look(&mut self, cluster: &mut Cluster, load: &Load) {
        self.look_at_sites(cluster, std::slice::from_ref(load));
    }

    /// Lets time pass and faults strike until `end`. There is a load for each site.
    pub(in crate::run) fn play(&mut self, cluster: &mut Cluster, loads: &[Load], end: Instant) {
        watch(cluster, self.watches());
        while cluster.now() < end {
            self.look_at_sites(cluster, loads);
            let next = self.next_look(cluster.now()).unwrap_or(end).min(end);
            cluster.run_until(next);
        }
    }

    fn look_at_sites(&mut self, cluster: &mut Cluster, loads: &[Load]) {
        for index in 0..self.faults.len() {
            if self.is_due(index, cluster, loads) {
                cluster.at(self.faults[index].site, |cluster| self.fire(index, cluster));
            }
        }
        for place in 0..self.under_way.len() {
            let index = self.under_way[place];
            let firing = &mut self.firings[index];
            if cluster.at(firing.site, |cluster| firing.look(cluster, &mut self.holds[firing.site])) {
                self.ended(index, cluster.now());
            }
        }
        self.under_way.retain(|index| !self.firings[*index].is_done());
        if self.moves.is_waiting() {
            let down = self.sites_down();
            self.moves.arrive(|site| down[site], cluster, &mut self.holds);
        }
        watch(cluster, self.watches());
    }

    /// Whether each site is down as a whole.
    fn sites_down(&self) -> Vec<bool> {
        let is_down =
            |site: &String| self.under_way.iter().any(|index| self.firings[*index].keeps_down(site));
        self.site_names.iter().map(is_down).collect()
    }

    fn is_due(&mut self, index: usize, cluster: &Cluster, loads: &[Load]) -> bool {
        let facts = FactsOfSites { cluster, loads, load_began: self.load_began };
        self.faults[index].timer.is_due(cluster.now(), |expression| expression.evaluate(&facts) == Some(true))
    }

    fn fire(&mut self, index: usize, cluster: &mut Cluster) {
        let down = self.sites_down();
        let Armed { plan, site, timer } = &mut self.faults[index];
        let Some(injection) = timer.draw() else { return };
        let (number, drawn) = (timer.fired + 1, &plan.injections[injection]);
        let firing = match &drawn.action {
            Action::FailOver { to } => {
                let (to, rng) = (cluster.site_named(to), &mut timer.rng);
                let leaving =
                    self.moves.begin((&plan.name, drawn), (to, down[to]), rng, cluster, &mut self.holds);
                Firing::of_move((plan, injection, number), leaving, cluster)
            }
            _ => Firing::begin(plan, injection, number, &mut timer.rng, cluster, &mut self.holds[*site]),
        };
        // Nobody to hit at this moment: a trigger by state may find somebody later.
        let Some(firing) = firing else { return };
        let moments = timer.has_fired();
        self.under_way.push(self.firings.len());
        self.firings.push(firing);
        self.tell(index, moments, cluster.now());
    }

    fn ended(&mut self, firing: usize, now: Instant) {
        let name = &self.firings[firing].record.name;
        if let Some(index) = self.faults.iter().position(|fault| fault.plan.name == *name) {
            self.tell(index, &[Moment::End], now);
        }
    }

    /// Arms the faults that wait for one of these moments of a fault.
    fn tell(&mut self, index: usize, moments: &[Moment], now: Instant) {
        let name = self.faults[index].plan.name.clone();
        self.faults.iter_mut().for_each(|fault| fault.timer.hear(&name, moments, now));
    }

    /// Ends whatever is active; what has not fired never will.
    pub fn end_all(&mut self, cluster: &mut Cluster) {
        self.faults.iter_mut().for_each(|fault| fault.timer.disarm());
        for firing in &mut self.firings {
            cluster.at(firing.site, |cluster| firing.note_transfer(cluster));
            cluster.at(firing.site, |cluster| firing.end_now(cluster, &mut self.holds[firing.site]));
        }
        // Nothing hinders them any more.
        for firing in &mut self.firings {
            cluster.at(firing.site, |cluster| firing.stop_and_end(cluster, &mut self.holds[firing.site]));
        }
        // A lost site starts again only to be read.
        let (lost, names) = (self.sites_lost(), &self.site_names);
        self.moves.arrive(
            |site| lost.iter().any(|(name, ..)| *name == names[site]),
            cluster,
            &mut self.holds,
        );
        // The operator may need a broker that a later fault was still stopping.
        for firing in &mut self.firings {
            cluster.at(firing.site, |cluster| {
                firing.operate_to_the_end(cluster, &mut self.holds[firing.site], self.settle);
                firing.note_transfer(cluster);
            });
        }
        watch(cluster, false);
    }

    /// Kills a process of a site, and no fault's end starts it again.
    pub(in crate::run) fn keep_down(&mut self, cluster: &mut Cluster, site: usize, host: &Host) {
        self.holds[site].take_down(host);
        cluster.at(site, |cluster| cluster.crash(host));
    }

    /// Each site that is lost, with the time and the name of the fault.
    pub(in crate::run) fn sites_lost(&self) -> Vec<(String, Instant, String)> {
        let lost = |firing: &Firing| {
            Some((firing.site_lost()?.to_owned(), firing.record.began?, firing.record.name.clone()))
        };
        self.firings.iter().filter_map(lost).collect()
    }

    /// Each time that a table failed over, in order, with its own site.
    pub(in crate::run) fn moves(&self) -> &[(usize, Move)] {
        &self.moves.all
    }

    /// [`Schedule::records`] for the run of one site.
    pub(in crate::run) fn records_in(&self, plan: &Plan) -> Vec<FaultRecord> {
        let mut records = self.records();
        for record in &mut records {
            if let Some(Action::Elsewhere { site: Some(site), .. }) =
                record.planned(plan).map(|(_, injection)| &injection.action)
            {
                record.targets.iter_mut().for_each(|target| *target = target.seen_from_elsewhere(site));
            }
        }
        records
    }

    /// What the operator began and could not bring to its end, in words.
    #[must_use]
    pub fn unfinished(&self) -> Vec<String> {
        self.firings.iter().filter_map(Firing::unfinished).collect()
    }

    /// Every time a fault fired, in the order of the plan, then of time; one record for a fault that never did.
    #[must_use]
    pub fn records(&self) -> Vec<FaultRecord> {
        let of = |fault: &Armed| {
            let own = self.firings.iter().filter(|firing| firing.record.name == fault.plan.name);
            let mut records: Vec<FaultRecord> = own.map(|firing| firing.record.clone()).collect();
            if records.is_empty() {
                records.push(FaultRecord {
                    name: fault.plan.name.clone(),
                    firing: None,
                    injection: 0,
                    began: None,
                    ended: None,
                    targets: Vec::new(),
                    struck: struck(&fault.plan.injections[0]),
                });
            }
            records
        };
        self.faults.iter().flat_map(of).collect()
    }
}

fn watch(cluster: &Cluster, is_watched: bool) {
    cluster.all().for_each(|site| site.recorder().watch(is_watched));
}

/// What a strike has changed before it strikes: only some actions count.
pub(super) fn struck(injection: &Injection) -> Option<u64> {
    injection.action.counts().map(|_| 0)
}
