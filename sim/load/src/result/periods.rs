//! The times in which faults were felt, and whether they had any effect.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::NodeId;
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::format;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::FaultPlan;
use tribunal_sim::judge::measure::{STOP_MIN, Span};

use super::{Judgement, is_produce};
use crate::client::OUTAGE_MIN;
use crate::faults::{Firing, silences};
use crate::run::Run;
use crate::workload::Place;

/// One time that a fault fired.
pub(super) struct Period<'a> {
    pub(super) firing: &'a Firing,
    pub(super) plan: &'a FaultPlan,
    pub(super) action: &'a Action,
    /// Until every ISR was complete again, and producers had worked off their backlog.
    pub(super) felt: Span,
    /// Why it tested nothing.
    pub(super) no_effect: Option<String>,
}

impl Period<'_> {
    pub(super) fn has(&self, at: Instant) -> bool {
        (self.felt.start..=self.felt.end).contains(&at)
    }

    /// Whether a wait began while it was felt, or just before.
    pub(super) fn has_begun(&self, wait: Span) -> bool {
        self.felt.start <= wait.start.after(OUTAGE_MIN) && wait.start <= self.felt.end
    }
}

pub(super) fn of<'a>(run: &'a Run, outages: &BTreeMap<Place, Vec<Span>>) -> Vec<Period<'a>> {
    let slowest: Vec<(Span, u64)> =
        run.seconds(is_produce).map(|(second, all)| (second, all.max())).collect();
    let period = |firing: &'a Firing| {
        let plan = &run.workload.plan.faults[firing.fault];
        let action = &plan.injections[firing.injection].action;
        let seen = Span { end: firing.span.end.after(STOP_MIN), ..firing.span };
        let outages = || outages.values().flatten().filter(|outage| outage.overlaps(&seen));
        let degraded =
            run.view.degraded.iter().filter(|time| time.overlaps(&seen) && time.start >= seen.start);
        let recovered = degraded.chain(outages()).map(|time| time.end).fold(firing.span.end, Instant::max);
        let has_backlog = |(second, slowest): &&(Span, u64)| {
            second.end.as_nanos().saturating_sub(*slowest) <= recovered.as_nanos()
        };
        let end =
            slowest.iter().rfind(has_backlog).map_or(recovered, |(second, _)| second.end.max(recovered));
        let felt = Span { start: firing.span.start, end };
        let unseen = || {
            let untouched = untouched(run, firing, action, felt, outages().map(Span::length).max());
            let nodes = format::listed(untouched.iter().map(|id| format!("node {id}")));
            (!untouched.is_empty()).then(|| format!("its hook ran, but clients saw no effect on {nodes}"))
        };
        Period {
            firing,
            plan,
            action,
            felt,
            no_effect: firing.failure.clone().filter(|_| firing.turns.is_empty()).or_else(unseen),
        }
    };
    run.injected.firings.iter().map(period).collect()
}

/// The nodes of which nothing shows that a hook did to them what it should.
fn untouched(
    run: &Run,
    firing: &Firing,
    action: &Action,
    felt: Span,
    outage: Option<Duration>,
) -> Vec<NodeId> {
    let is_in_time = |at: &Instant| (felt.start..=felt.end.after(STOP_MIN)).contains(at);
    let hit: BTreeSet<_> =
        run.view.setbacks.iter().filter(|(at, _)| is_in_time(at)).map(|(_, node)| node).collect();
    let is_broker = |node: &NodeId| run.view.brokers.contains_key(node);
    let is_struck = |node: &NodeId| hit.contains(node) || firing.silent.contains(node);
    let all_but =
        |shows: &dyn Fn(&NodeId) -> bool| firing.nodes.iter().copied().filter(|node| !shows(node)).collect();
    let is_any_struck = firing.nodes.iter().any(is_struck);
    if *action == Action::Add {
        return all_but(&is_broker);
    } else if silences(action) {
        // Of controllers, only the active one shows.
        return all_but(&|node| is_struck(node) || is_any_struck && !is_broker(node));
    }
    let active = firing.turns.iter().map(Span::length).min().unwrap_or_default();
    let has_slowed = || {
        let [during, outside] = [true, false].map(|is_meant| {
            run.latency_in(is_produce, |second| second.overlaps(&firing.span) == is_meant).percentile(5_000)
        });
        action.only_slows() && during.zip(outside).is_some_and(|(during, outside)| during > outside * 3 / 2)
    };
    // A fault of a network or a disk has its effect on whoever depends on these nodes.
    let has_lost_connections = run.sends.iter().flat_map(|sends| &sends.disconnects).any(is_in_time);
    all_but(&|_| {
        is_any_struck || has_lost_connections || outage >= Some(STOP_MIN.min(active / 2)) || has_slowed()
    })
}

/// Why a run tested less than its scenario asks for: a fault fired, and never had an effect.
pub(super) fn idle(periods: &[Period<'_>]) -> Option<String> {
    let has_struck =
        |fault: usize| periods.iter().any(|other| other.firing.fault == fault && other.no_effect.is_none());
    let idle = periods.iter().find(|period| !period.plan.optional && !has_struck(period.firing.fault))?;
    Some(format!("fault {} was not tested: {}", idle.plan.name, idle.no_effect.as_ref()?))
}

impl<'a> Judgement<'a> {
    /// The faults that had an effect.
    pub(super) fn fault_names(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let struck = self.periods.iter().filter(|period| period.no_effect.is_none());
        struck.map(|period| period.plan.name.as_str()).collect::<BTreeSet<_>>().into_iter()
    }

    pub(super) fn is_during(&self, fault: &str, time: Span) -> bool {
        self.periods.iter().any(|period| period.plan.name == fault && period.felt.overlaps(&time))
    }

    /// The last fault in whose time a wait began.
    pub(super) fn fault_of(&self, wait: Span) -> Option<&'a str> {
        self.periods.iter().rfind(|period| period.has_begun(wait)).map(|period| period.plan.name.as_str())
    }

    /// From the start of a fault until every partition that it stopped has acknowledged again.
    pub(super) fn rto(&self, period: &Period<'_>) -> Duration {
        let Span { start, end } = period.firing.span;
        let own = self
            .all_outages()
            .map(|(_, outage)| outage)
            .filter(|outage| period.has_begun(*outage) && outage.start <= end);
        // Later ones, as when the leader moves back, are no part of the recovery.
        own.max_by_key(Span::length).map_or(Duration::ZERO, |outage| outage.end.since(start))
    }

    /// Why each fault that fired has tested nothing.
    pub(crate) fn idle_faults(&self) -> impl Iterator<Item = (String, String)> {
        self.periods.iter().filter_map(|period| Some((period.plan.name.clone(), period.no_effect.clone()?)))
    }
}
