//! When a fault struck, and when it was gone: that decides which of several faults an outage belongs to.

use tribunal_engine::event::Event;
use tribunal_engine::id::NodeId;
use tribunal_engine::time::Instant;

use super::Span;
use crate::evidence::view::{Happening, What};
use crate::run::cluster::Host;
use crate::run::{FaultRecord, RunOutcome};
use crate::scenario::Plan;

/// The brokers among its targets.
pub(super) fn brokers(fault: &FaultRecord) -> Vec<NodeId> {
    let ids = fault.targets.iter().filter_map(|target| target.strip_prefix("broker "));
    ids.filter_map(|id| id.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok().map(NodeId)).collect()
}

/// When the next fault began.
pub(super) fn next_fault(run: &RunOutcome, after: Instant) -> Option<Instant> {
    run.faults.iter().filter_map(|other| other.began).filter(|other| *other > after).min()
}

/// What happened from one time to another, both included.
pub(super) fn during(run: &RunOutcome, from: Instant, to: Instant) -> impl Iterator<Item = &Happening> {
    let all = &run.view.happenings;
    all[all.partition_point(|one| one.at < from)..].iter().take_while(move |one| one.at <= to)
}

/// When a fault had ended, and the old session of a broker that started again meanwhile was over.
pub(super) fn gone(plan: &Plan, run: &RunOutcome, fault: &FaultRecord, began: Instant) -> Instant {
    let end = fault.ended.unwrap_or(Instant::from_nanos(u64::MAX));
    let brokers = brokers(fault);
    let started = during(run, began, end).filter(|one| one.what == What::Started);
    let mut started = started.filter_map(|one| one.node);
    match started.any(|node| brokers.contains(&node)) {
        true => end.after(plan.cluster.config.broker_session_timeout),
        false => end,
    }
}

/// When a fault with `stagger` struck its second broker or controller, its third and so on, each until it was back. A broker
/// that starts again is kept out until its old session is over.
pub(super) fn later_turns(plan: &Plan, run: &RunOutcome, fault: &FaultRecord, began: Instant) -> Vec<Span> {
    let Some(stagger) = fault.planned(plan).and_then(|(_, strike)| strike.stagger) else {
        return Vec::new();
    };
    let end = fault.ended.unwrap_or(Instant::from_nanos(u64::MAX));
    let is_strike = |what: &What| {
        matches!(what, What::Crashed | What::PowerLost | What::Paused | What::Stopped)
            || matches!(what, What::Event(Event::ShutdownBegan { .. }))
    };
    let moves = during(run, began, end)
        .filter(|one| is_strike(&one.what) || matches!(one.what, What::Started | What::Resumed));
    let moves: Vec<(String, &Happening)> =
        moves.filter_map(|one| Some((Host::Node(one.node?).in_words(), one))).collect();
    let mut earliest = began;
    let turns = fault.targets.iter().skip(1).filter_map(|target| {
        // What befell a machine before its turn could come was the work of another fault.
        earliest = earliest.after(stagger.min);
        let mut own = moves.iter().filter(|(name, _)| name == target).map(|(_, one)| *one);
        let start = own.find(|one| one.at >= earliest && is_strike(&one.what))?.at;
        let back = own.find(|one| !is_strike(&one.what)).map(|one| match one.what {
            What::Started if target.starts_with("broker ") => {
                one.at.after(plan.cluster.config.broker_session_timeout)
            }
            _ => one.at,
        });
        Some(Span { start, end: back.unwrap_or(end) })
    });
    turns.collect()
}
