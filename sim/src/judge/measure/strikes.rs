//! When a fault struck, and when it was gone: that decides which of several faults an outage belongs to.

use tribunal_engine::id::NodeId;
use tribunal_engine::time::Instant;

use super::Span;
use crate::evidence::fault::Turn;
use crate::evidence::view::{Happening, What};
use crate::run::{FaultRecord, RunOutcome};
use crate::scenario::Plan;
use crate::scenario::plan::Action;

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

/// When a fault with `stagger` struck its second target, its third and so on, each until it was back. A broker that starts again
/// is kept out until its old session is over.
pub(super) fn later_turns(plan: &Plan, run: &RunOutcome, fault: &FaultRecord) -> Vec<Span> {
    let action = fault.planned(plan).map(|(_, strike)| &strike.action);
    let back = |turn: &Turn| match action {
        Some(Action::Remove) => fault.ended.unwrap_or(turn.until),
        Some(Action::Pause) => turn.until,
        _ if turn.target.starts_with("broker ") => {
            turn.until.after(plan.cluster.config.broker_session_timeout)
        }
        _ => turn.until,
    };
    let turns = run.view.hits.turns.get(&fault.label()).into_iter().flatten();
    turns.skip(1).map(|turn| Span { start: turn.from, end: back(turn) }).collect()
}
