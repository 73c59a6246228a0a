//! One time that a fault fires: it begins, acts for a while, and is over.

use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::{FaultPlan, Injection};

use super::effect::{self, Held, Undo};
use super::holds::Holds;
use super::roll::Roll;
use super::schedule::struck;
use super::target::resolve_in_turn;
use super::transfer::Survey;
use super::turns::Turns;
use crate::evidence::fault::{FaultRecord, FaultTarget};
use crate::evidence::view::{ClusterEvent, ClusterEventKind};
use crate::run::cluster::{Cluster, Host, World};
use crate::run::workload::Progress;

/// How long the end of load waits for a process that is stopping.
const STOP_MAX: Duration = Duration::from_secs(60);

/// A fault that has begun.
pub(super) struct Firing {
    injection: Injection,
    state: State,
    /// Of a reassignment.
    survey: Option<Survey>,
    pub(super) record: FaultRecord,
    /// The site in which it acts.
    pub(super) site: usize,
}

enum State {
    /// Waits for these machines to stop in good order; they are to stay down for so long, or for good.
    Stopping { hits: Vec<Host>, down_for: Option<Duration> },
    /// Waits for these clients to stop in the sites that they leave.
    Moving(Vec<(usize, Host)>),
    /// The operator is at it; these machines are concerned.
    Operating { progress: Progress, hits: Vec<Host> },
    /// Strikes one machine after the other.
    InTurn(Turns),
    /// Restarts one machine after the other, each when the cluster is ready for it.
    Rolling(Roll),
    /// Acts; ends at this time, or with the load.
    Active { until: Option<Instant>, hits: Vec<Host>, undo: Undo },
    /// Over.
    Done,
}

impl Firing {
    /// Lets the fault strike; `None` if there is nobody to hit at this moment.
    pub(super) fn begin(
        fault: &FaultPlan,
        injection: usize,
        number: u32,
        rng: &mut Rng,
        cluster: &mut Cluster,
        holds: &mut Holds,
    ) -> Option<Firing> {
        let now = cluster.now();
        let index = injection;
        let injection = fault.injections[index].clone();
        let mut survey = None;
        let (hits, state) = match injection.stagger {
            None if injection.action == Action::RollingRestart => {
                let (hits, roll) = Roll::new(&injection, cluster, rng);
                (hits, State::Rolling(roll))
            }
            None => at_once(&injection, rng, cluster, holds, &mut survey),
            Some(stagger) => {
                let mut hits = resolve_in_turn(&injection.targets, cluster, rng);
                hits.retain(|host| effect::can_be_hit(&injection.action, host));
                let turns = Turns::new(&injection, stagger, &hits, now, rng);
                (hits, State::InTurn(turns))
            }
        };
        Some(Firing { survey, ..Firing::noted((fault, index, number), &hits, state, cluster)? })
    }

    /// A `fail-over` for which these clients stop; `None` if there are none.
    pub(super) fn of_move(
        which: (&FaultPlan, usize, u32),
        leaving: Vec<(usize, Host)>,
        cluster: &Cluster,
    ) -> Option<Firing> {
        let hits: Vec<Host> = leaving.iter().map(|(_, host)| host.clone()).collect();
        Firing::noted(which, &hits, State::Moving(leaving), cluster)
    }

    fn noted(
        (fault, index, number): (&FaultPlan, usize, u32),
        hits: &[Host],
        state: State,
        cluster: &Cluster,
    ) -> Option<Firing> {
        let (now, injection) = (cluster.now(), fault.injections[index].clone());
        let kind =
            if injection.action.between_sites().is_some() { FaultTarget::Wan } else { FaultTarget::Other };
        let targets: Vec<FaultTarget> =
            hits.iter().map(Host::target).chain(injection.action.subject().map(kind)).collect();
        if targets.is_empty() {
            return None;
        }
        let record = FaultRecord {
            name: fault.name.clone(),
            firing: fault.repeats().then_some(number),
            injection: index,
            began: Some(now),
            ended: None,
            targets,
            struck: struck(&injection),
        };
        cluster.note_fault(ClusterEventKind::FaultBegan {
            fault: record.label(),
            action: injection.action.name().to_owned(),
            targets: record.targets.clone(),
        });
        if let State::Active { undo: Undo::Network(_, sides) | Undo::Requests(_, sides), .. } = &state {
            cluster.note_hits(|hits| _ = hits.sides.insert(record.label(), sides.clone()));
        }
        Some(Firing { injection, state, survey: None, record, site: cluster.site() })
    }

    /// When to look again at the latest; `poll` for what tells of itself only when it is asked.
    pub(super) fn next_look(&self, poll: Instant) -> Option<Instant> {
        match &self.state {
            State::Active { until, undo: Undo::Requests(fault, _), .. } if fault.is_limited() => {
                Some(until.map_or(poll, |until| until.min(poll)))
            }
            State::Active { until, .. } => *until,
            State::Operating { .. } => Some(poll),
            State::InTurn(turns) => turns.next_look(),
            State::Rolling(roll) => Some(roll.turns.next_look().map_or(poll, |next| next.min(poll))),
            // The end of a process draws attention by itself.
            State::Stopping { .. } | State::Moving(_) | State::Done => None,
        }
    }

    /// The site that is lost with it.
    pub(super) fn site_lost(&self) -> Option<&str> {
        self.injection.site_lost()
    }

    /// Whether it keeps this whole site down at present.
    pub(super) fn keeps_down(&self, site: &str) -> bool {
        !self.is_done() && self.injection.site_taken_down() == Some(site)
    }

    pub(super) fn is_done(&self) -> bool {
        matches!(self.state, State::Done)
    }

    /// Goes on; true if it has ended with that.
    pub(super) fn look(&mut self, cluster: &mut Cluster, holds: &mut Holds) -> bool {
        let before = self.record.ended;
        self.maybe_stopped(cluster, holds);
        self.maybe_moved(cluster);
        self.maybe_operated(cluster, holds);
        if let State::InTurn(turns) = &mut self.state {
            turns.look(cluster, holds);
            self.maybe_all_had_their_turn(cluster);
        }
        if let State::Rolling(roll) = &mut self.state
            && roll.look(cluster, holds)
        {
            self.leave_the_roll(cluster);
            self.maybe_all_had_their_turn(cluster);
        }
        if matches!(self.state, State::Active { until: Some(until), .. } if until <= cluster.now())
            || matches!(&self.state, State::Active { undo: Undo::Requests(fault, _), .. } if fault.is_done())
        {
            self.end(cluster, holds);
        }
        self.record.ended != before
    }

    /// Ends it if it acts; what is still stopping or operating goes on.
    pub(super) fn end_now(&mut self, cluster: &mut Cluster, holds: &mut Holds) {
        self.leave_the_roll(cluster);
        match &mut self.state {
            State::Active { .. } => self.end(cluster, holds),
            State::InTurn(turns) => {
                turns.end(cluster, holds);
                self.maybe_all_had_their_turn(cluster);
            }
            State::Stopping { .. }
            | State::Moving(_)
            | State::Operating { .. }
            | State::Rolling(_)
            | State::Done => {}
        }
    }

    /// Notes what a reassignment has copied, at the end of the load and when the operator is done.
    pub(super) fn note_transfer(&mut self, cluster: &Cluster) {
        if let Some(survey) = &mut self.survey {
            let transfer = survey.after_the_load(cluster);
            cluster.note_hits(|hits| _ = hits.transfers.insert(self.record.label(), transfer));
        }
    }

    /// No further machine is restarted. What is left of a rolling restart are its turns.
    fn leave_the_roll(&mut self, cluster: &Cluster) {
        self.state = match std::mem::replace(&mut self.state, State::Done) {
            State::Rolling(roll) => {
                cluster.note_hits(|hits| {
                    hits.rolls.extend(roll.unfinished().map(|it| (self.record.label(), it)));
                });
                State::InTurn(roll.turns)
            }
            other => other,
        };
    }

    fn maybe_all_had_their_turn(&mut self, cluster: &Cluster) {
        if let State::InTurn(turns) = &self.state
            && turns.is_over()
        {
            cluster.note_hits(|hits| _ = hits.turns.insert(self.record.label(), turns.taken()));
            self.state = State::Done;
            self.over(cluster);
        }
    }

    fn over(&mut self, cluster: &Cluster) {
        self.record.ended = Some(cluster.now());
        cluster.note_fault(ClusterEventKind::FaultEnded { fault: self.record.label() });
    }

    /// What the operator began and could not bring to its end, in words.
    pub(super) fn unfinished(&self) -> Option<String> {
        let action = self.injection.action.name();
        matches!(self.state, State::Operating { .. })
            .then(|| format!("{} ({action}) is still in progress", self.record.label()))
    }

    /// Ends what the operator has done.
    fn maybe_operated(&mut self, cluster: &mut Cluster, holds: &mut Holds) {
        let State::Operating { progress, hits } = &mut self.state else { return };
        self.survey.iter_mut().for_each(|survey| survey.look(cluster));
        if progress.is_done() {
            if let Action::AlterConfig(alteration) = &self.injection.action {
                self.record.struck =
                    Some(if progress.was_refused() { 0 } else { alteration.config.len() as u64 });
            }
            let hits = std::mem::take(hits);
            self.state = State::Active { until: None, hits, undo: Undo::Nothing };
            self.end(cluster, holds);
        }
    }

    /// Lets the operator finish, but not for ever. A throttled reassignment may need all the time that the scenario gives to `settle`.
    pub(super) fn operate_to_the_end(&mut self, cluster: &mut Cluster, holds: &mut Holds, settle: Duration) {
        let State::Operating { progress, hits } = &self.state else { return };
        let was_started = |host: &Host| {
            let is_start = |it: &ClusterEvent| {
                it.what == ClusterEventKind::Started && it.node.map(Host::Node).as_ref() == Some(host)
            };
            cluster.observe(|view| view.cluster_events.iter().any(is_start))
        };
        // A broker that was not added by now never will be: the operator gives up.
        if !hits.iter().all(was_started) {
            self.state = State::Done;
            return self.over(cluster);
        }
        let (progress, deadline) = (progress.clone(), cluster.now().after(STOP_MAX.max(settle)));
        cluster.run_while(deadline, |cluster| {
            self.survey.iter_mut().for_each(|survey| survey.look(cluster));
            !progress.is_done()
        });
        self.maybe_operated(cluster, holds);
    }

    /// A `fail-over` is over when every client has stopped once. Another one may have started some of them again by then.
    fn maybe_moved(&mut self, cluster: &Cluster) {
        let State::Moving(leaving) = &mut self.state else { return };
        leaving.retain(|(site, host)| World::is_up(cluster.of(*site), host));
        if leaving.is_empty() {
            self.state = State::Done;
            self.over(cluster);
        }
    }

    /// Goes on when every machine that was asked to stop has stopped.
    fn maybe_stopped(&mut self, cluster: &mut Cluster, holds: &mut Holds) {
        let State::Stopping { hits, down_for } = &mut self.state else { return };
        if hits.iter().any(|host| World::is_up(cluster, host)) {
            return;
        }
        let (hits, down_for) = (std::mem::take(hits), *down_for);
        let until = Some(cluster.now().after(down_for.unwrap_or_default()));
        let held = if down_for.is_some() { Held::Stopping } else { Held::Leaving };
        self.state = State::Active { until, hits, undo: Undo::Process(held) };
        if down_for.is_none() {
            self.end(cluster, holds);
        }
    }

    /// Ends a stop that is still under way: waits for it, but not for ever.
    pub(super) fn stop_and_end(&mut self, cluster: &mut Cluster, holds: &mut Holds) {
        let here = |hosts: &[Host]| hosts.iter().map(|host| (self.site, host.clone())).collect();
        let hits: Vec<(usize, Host)> = match &self.state {
            State::Stopping { hits, .. } => here(hits),
            State::InTurn(turns) => here(&turns.stopping()),
            State::Moving(leaving) => leaving.clone(),
            State::Operating { .. } | State::Rolling(_) | State::Active { .. } | State::Done => return,
        };
        let deadline = cluster.now().after(STOP_MAX);
        cluster.run_while(deadline, |cluster| {
            hits.iter().any(|(site, host)| World::is_up(cluster.of(*site), host))
        });
        for (site, host) in &hits {
            if World::is_up(cluster.of(*site), host) {
                cluster.at(*site, |cluster| cluster.crash(host));
            }
        }
        self.look(cluster, holds);
        self.end_now(cluster, holds);
    }

    fn end(&mut self, cluster: &mut Cluster, holds: &mut Holds) {
        let State::Active { hits, undo, .. } = std::mem::replace(&mut self.state, State::Done) else {
            return;
        };
        match undo {
            Undo::Process(held) => hits.iter().for_each(|host| held.release(host, cluster, holds)),
            Undo::Nothing | Undo::Operation(_) | Undo::Reassignment(_) => {}
            Undo::Network(network, _) | Undo::Wan(network) => cluster.heal(network),
            Undo::Speed(speed) => hits.iter().for_each(|host| cluster.set_speed(host, speed, false)),
            Undo::Requests(fault, _) => self.record.struck = Some(cluster.stop_intercepting(&fault)),
            Undo::Work(slow) => {
                slow.into_iter().for_each(|(host, slow)| cluster.work_as_planned(&host, slow));
            }
            Undo::Disks(disks) => {
                self.record.struck = Some(cluster.mend_disks(disks));
                // A broker whose log directory failed has ended, and waits for this.
                hits.iter().for_each(|host| cluster.restart_if_logs_failed(host));
            }
        }
        self.over(cluster);
    }
}

/// Strikes every target; who they are, and what comes next.
fn at_once(
    injection: &Injection,
    rng: &mut Rng,
    cluster: &mut Cluster,
    holds: &mut Holds,
    survey: &mut Option<Survey>,
) -> (Vec<Host>, State) {
    let now = cluster.now();
    let duration = injection.duration.map(|range| range.at(rng.unit()));
    let (hits, undo) = effect::begin(injection, rng, cluster, holds);
    let struck = hits.clone();
    let state = match undo {
        Undo::Process(Held::Stopping) => {
            State::Stopping { hits, down_for: Some(duration.unwrap_or_default()) }
        }
        Undo::Process(Held::Leaving) => State::Stopping { hits, down_for: None },
        Undo::Operation(progress) => State::Operating { progress, hits },
        Undo::Reassignment(reassigning) => {
            let progress = reassigning.progress.clone();
            *survey = Some(Survey::new(reassigning, now));
            State::Operating { progress, hits }
        }
        undo => {
            let until = duration.map(|duration| now.after(duration));
            let until = until.or_else(|| injection.action.ends_by_itself().then_some(now));
            State::Active { until, hits, undo }
        }
    };
    (struck, state)
}
