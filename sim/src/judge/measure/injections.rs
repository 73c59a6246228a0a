//! Whom a fault struck and when, and when it was gone: that decides which of several faults an outage belongs to.

use tribunal_engine::id::{NodeId, TopicName};
use tribunal_engine::message::ApiKey;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::Injection;
use tribunal_scenario::request_fault::{RequestFault, RequestFaultKind};

use super::{AT_ONCE, Span};
use crate::evidence::fault::{FaultRecord, FaultTarget, Sides, Turn};
use crate::evidence::view::{ClusterEvent, ClusterEventKind};
use crate::run::RunOutcome;

/// The brokers among its targets.
pub(super) fn brokers(fault: &FaultRecord) -> Vec<NodeId> {
    brokers_among(&fault.targets)
}

/// The brokers that it sets apart: its targets, and those on side b of a partition. But a side with most of the controllers is
/// the cluster, and one that loses only clients stays in the ISR.
pub(super) fn set_apart(run: &RunOutcome, fault: &FaultRecord) -> Vec<NodeId> {
    let far = sides(run, fault).map_or(&[][..], Sides::hit_on_b);
    let is_far = |id: &&NodeId| FaultTarget::roles(**id).iter().any(|node| far.contains(node));
    let is_the_cluster = run.view.voters.keys().filter(is_far).count() > run.view.voters.len() / 2;
    match is_the_cluster || of_clients(fault) {
        true => brokers(fault),
        false => {
            let near = brokers(fault);
            // Both ends of a link are targets.
            let far = brokers_among(far).into_iter().filter(|broker| !near.contains(broker));
            near.iter().copied().chain(far).collect()
        }
    }
}

/// Its two ends, if it is a fault of the network.
pub(super) fn sides<'a>(run: &'a RunOutcome, fault: &FaultRecord) -> Option<&'a Sides> {
    run.view.hits.sides.get(&fault.label())
}

/// Its two ends, if it is a fault of the network that lets nothing through, or holds a message up for at least so long.
pub(super) fn barrier<'a>(
    plan: &Plan,
    run: &'a RunOutcome,
    fault: &FaultRecord,
    at_least: Duration,
) -> Option<&'a Sides> {
    match &fault.planned(plan)?.1.action {
        Action::SlowLink { latency, .. } if latency.at(0.5) < at_least => None,
        Action::Requests(RequestFault { kind: RequestFaultKind::Delay(by), .. }) if by.at(0.5) < at_least => {
            None
        }
        _ => sides(run, fault),
    }
}

/// Whether it is a fault by request under which every Produce request gets its response in time.
pub(super) fn lets_writes_be_answered(plan: &Plan, fault: &FaultRecord) -> bool {
    let Some((_, Injection { action: Action::Requests(requests), .. })) = fault.planned(plan) else {
        return false;
    };
    matches!(requests.kind, RequestFaultKind::Refuse(_)) || !requests.apis.contains(&ApiKey::Produce)
}

/// The fault that refused writes to a topic for at least half of an outage.
pub(super) fn refusing<'a>(
    plan: &Plan,
    run: &'a RunOutcome,
    topic: &TopicName,
    outage: Span,
) -> Option<&'a FaultRecord> {
    let writers = writers(plan, run, topic);
    run.faults.iter().find(|fault| {
        let Some((_, Injection { action: Action::Requests(requests), .. })) = fault.planned(plan) else {
            return false;
        };
        let covered = super::active(fault, run.end())
            .map(|it| it.end.min(outage.end).since(it.start.max(outage.start)));
        matches!(requests.kind, RequestFaultKind::Refuse(_))
            && requests.apis.contains(&ApiKey::Produce)
            && covered >= Some(outage.length() / 2)
            && writers.iter().any(|writer| fault.targets.contains(writer))
    })
}

/// The clients that write to a topic, as faults call them.
pub(super) fn writers(plan: &Plan, run: &RunOutcome, topic: &TopicName) -> Vec<FaultTarget> {
    let writes_there = |table: &String| plan.writers().any(|it| it.name == table && it.topic == topic);
    let writers = run.history.producers.iter().filter(|it| it.table.as_ref().is_some_and(writes_there));
    writers.map(|it| FaultTarget::Client(it.name.clone())).collect()
}

/// The topics whose writes a fault can reach, if it hits only producers, or lies between them and others. Not so for a group
/// that writes: its next write may come a rebalance later, and would make the fault last until then.
pub(super) fn topics_reached<'a>(
    plan: &'a Plan,
    run: &RunOutcome,
    fault: &FaultRecord,
) -> Option<Vec<&'a TopicName>> {
    let topic_of = |host: &FaultTarget| {
        let name = host.client()?;
        let table = run.history.producers.iter().find(|producer| producer.name == name)?.table.as_ref()?;
        plan.producers.iter().find(|producer| producer.name == *table).map(|producer| &producer.topic)
    };
    let of_all = |hosts: &[FaultTarget]| {
        hosts.iter().map(topic_of).collect::<Option<Vec<_>>>().filter(|topics| !topics.is_empty())
    };
    match sides(run, fault) {
        Some(Sides { a, b, .. }) => of_all(a).or_else(|| of_all(b)),
        None => of_all(&fault.targets),
    }
}

/// Whether all its targets are clients.
pub(super) fn of_clients(fault: &FaultRecord) -> bool {
    fault.targets.iter().all(|target| target.client().is_some())
}

fn brokers_among(names: &[FaultTarget]) -> Vec<NodeId> {
    names.iter().filter_map(FaultTarget::broker).collect()
}

pub(super) fn stops_process(action: &Action) -> bool {
    matches!(
        action,
        Action::Crash
            | Action::PowerLoss
            | Action::Restart
            | Action::RollingRestart
            | Action::Remove
            | Action::Pause
            | Action::FailOver { .. }
    )
}

/// What happened from one time to another, both included.
pub(super) fn during(run: &RunOutcome, from: Instant, to: Instant) -> impl Iterator<Item = &ClusterEvent> {
    let all = &run.view.cluster_events;
    all[all.partition_point(|one| one.at < from)..].iter().take_while(move |one| one.at <= to)
}

/// When a fault ended. The last step of a move is an election, and only the next write shows what that did: it lasts a moment
/// longer, unless another fault is at work then.
pub(super) fn ended(plan: &Plan, run: &RunOutcome, fault: &FaultRecord) -> Option<Instant> {
    let (end, later) = (fault.ended?, fault.ended?.after(AT_ONCE));
    let is_move = fault.planned(plan).is_some_and(|(_, it)| matches!(it.action, Action::Reassign { .. }));
    let is_at_work = |one: &&FaultRecord| {
        one.began.is_some_and(|began| began <= later) && one.ended.is_none_or(|ended| end <= ended)
    };
    Some(if is_move && run.faults.iter().filter(is_at_work).count() == 1 { later } else { end })
}

/// When a fault had ended, and the old session of a broker that started again meanwhile was over.
pub(super) fn gone(plan: &Plan, run: &RunOutcome, fault: &FaultRecord, began: Instant) -> Instant {
    let end = ended(plan, run, fault).unwrap_or(Instant::from_nanos(u64::MAX));
    let brokers = brokers(fault);
    let started = during(run, began, end).filter(|one| one.what == ClusterEventKind::Started);
    let mut started = started.filter_map(|one| one.node);
    match started.any(|node| brokers.contains(&node)) {
        true => end.after(plan.cluster.config.broker_session_timeout),
        false => end,
    }
}

/// When a fault with `stagger` struck its second target, its third and so on, each until it was back. A broker that starts again
/// is kept out until its old session is over. Turns of clients do not count: one that is stopped keeps no other from writing.
pub(super) fn later_turns(plan: &Plan, run: &RunOutcome, fault: &FaultRecord) -> Vec<Span> {
    let action = fault.planned(plan).map(|(_, injection)| &injection.action);
    let back = |turn: &Turn| match action {
        Some(Action::Pause) => turn.until,
        _ if turn.target.broker().is_some() => turn.until.after(plan.cluster.config.broker_session_timeout),
        _ => turn.until,
    };
    let turns = run.view.hits.turns.get(&fault.label()).into_iter().flatten();
    let of_nodes = turns.skip(1).filter(|turn| turn.target.client().is_none());
    of_nodes.map(|turn| Span { start: turn.from, end: back(turn) }).collect()
}
