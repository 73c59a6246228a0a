//! The setting that decides how long nobody could write to a partition.
//!
//! It is the one behind what ended the outage, shortly before writes went on: a broker was fenced, a replica that had fallen
//! behind left the ISR, enough replicas were in sync again, the only copy was back. Who writes in transactions, and who commits
//! offsets, waits for a partition of the brokers' own topics, too.
//!
//! A leader that is cut off, hangs or has lost its power closes no connection. Its clients wait for its answer, also when there is
//! another leader: until `request.timeout.ms` has passed, or TCP has reached the machine again, which it tries after ever longer
//! pauses.
//!
//! Where too few machines ran for most of the time, the leader's disk stalled, the producers were cut off together with the leader,
//! or no leader ever came, that is said instead: no setting would have helped.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::broker::partition_of_group;
use tribunal_engine::event::{Event, QuorumRole};
use tribunal_engine::id::{NodeId, PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_results::{Cause, Explanation};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::disk_fault::DiskFaultKind;

use super::down::{too_few, without_leader};
use super::in_sync::{Gone, Step, steps};
use super::injections::{barrier, during, lets_writes_be_answered, refusing, sides, writers};
use super::throttle::Wait;
use super::{Span, UNDER_WAY};
use crate::evidence::fault::{FaultRecord, FaultTarget, Sides};
use crate::evidence::view::{ClusterEvent, ClusterEventKind, ClusterView};
use crate::run::RunOutcome;

/// What clients take at least to hear of a change: they ask again after a while.
const HEARD_WITHIN: Duration = Duration::from_millis(1_500);

/// So soon after the end of its old session a restarted broker is in sync again, and clients know it.
const REJOINS_WITHIN: Duration = Duration::from_secs(4);

/// So soon after its timeout a client has sent a request again.
const GIVES_UP_WITHIN: Duration = Duration::from_millis(500);

/// The setting behind an outage of a partition; `None` if none is seen to decide it.
pub(super) fn of(
    plan: &Plan,
    run: &RunOutcome,
    partition: (&TopicPartition, &[Step<'_>]),
    outage: Span,
) -> Option<Explanation> {
    let setting = behind(plan, run, partition, outage)?;
    let is_takeover = |one: &&ClusterEvent| {
        matches!(one.what, ClusterEventKind::Event(Event::QuorumRoleChanged { role: QuorumRole::Leader, .. }))
    };
    let takeovers = during(run, outage.start, outage.end).filter(is_takeover).count();
    let is_long = outage.length() > plan.cluster.config.broker_session_timeout * 2 + REJOINS_WITHIN;
    // A controller that takes over has heard no heartbeat yet, and gives every broker a whole session.
    Some(match setting.causes == [session_setting(plan)] && is_long && takeovers > 1 {
        true => {
            let text = format!(
                "the active controller changed {takeovers} times, and {setting} started over each time"
            );
            Explanation::of_events(text, session_setting(plan))
        }
        false => setting,
    })
}

fn session_setting(plan: &Plan) -> Cause {
    Cause::setting("broker.session.timeout.ms", plan.cluster.config.broker_session_timeout.as_millis())
}

fn behind(
    plan: &Plan,
    run: &RunOutcome,
    (partition, steps): (&TopicPartition, &[Step<'_>]),
    outage: Span,
) -> Option<Explanation> {
    let topic = plan.topics.iter().find(|topic| topic.name == partition.topic)?;
    let writers = || plan.writers().filter(|writer| *writer.topic == partition.topic);
    let awaited = Awaited {
        partition: partition.clone(),
        copies: ("replication.factor", topic.replication),
        least: ("min.insync.replicas", topic.config.min_insync_replicas),
        waits_for_all: writers().any(|writer| writer.config.acks == Acks::All),
    };
    let session = plan.cluster.config.broker_session_timeout;
    if stays_without_leader(run, partition, steps, outage, session) {
        return Some(Cause::events("the partition never got a leader again").into());
    }
    if let Some(fault) = refusing(plan, run, &partition.topic, outage) {
        return Some(Cause::events(format!("fault {} made brokers refuse the requests", fault.name)).into());
    }
    if let Some(leader) = stalled_leader(plan, run, steps, outage) {
        return Some(
            Cause::events(format!("the disk of broker {leader} stalled, and it stayed the leader")).into(),
        );
    }
    if let Some(cause) = cut_off_with_the_leader(plan, run, partition, steps, outage) {
        return Some(cause.into());
    }
    let is_one_session = lasted(outage, session) && outage.length() <= session + REJOINS_WITHIN;
    let was_refused = is_one_session && waited_to_register(run, steps, outage, awaited.least.1);
    if was_refused || kept_out(&run.view, partition, outage, session) {
        return Some(session_setting(plan).into());
    }
    if let Some(machines) = machines(plan, run, &awaited, steps, outage) {
        return Some(machines.into());
    }
    if let Some(waited) = silent_controller(run, steps, outage).filter(|_| awaited.waits_for_all) {
        let timeout = plan.cluster.config.controller_socket_timeout;
        let setting = Cause::setting("controller.socket.timeout.ms", timeout.as_millis());
        return Some(match waited + GIVES_UP_WITHIN >= timeout {
            true => setting.into(),
            false => waited_at_most("the leader waited for an unresponsive controller,", setting),
        });
    }
    let (timeout, request) = plan.write_timeout(|writer| *writer.topic == partition.topic)?;
    let silent = silent_leader(plan, run, &partition.topic, steps, outage);
    // The moment at which clients gave up one request after another machine led.
    let gave_up = request <= outage.length() && outage.length() <= request + GIVES_UP_WITHIN;
    if silent.is_some() && gave_up {
        return Some(Cause::millis((timeout, request)).into());
    }
    let backoff = plan.cluster.config.replica_fetch_backoff;
    if awaited.waits_for_all && silent.is_none() && followers_rested(steps, outage, backoff) {
        return Some(Cause::setting("replica.fetch.backoff.ms", backoff.as_millis()).into());
    }
    let ended_by = awaited.ended_by(plan, steps, outage);
    let was_below_minimum = ended_by.as_ref().is_some_and(|setting| setting.is_setting(awaited.least.0));
    let ended_by = ended_by.map(Explanation::from);
    let throttled = || {
        let plan = &awaited.waits_for_all.then(|| plan.with_throttles())?;
        let topic = plan.topics.iter().find(|it| it.name == topic.name)?;
        Wait { plan, run, topic, partition, steps, outage }.throttle()
    };
    if was_below_minimum {
        return throttled().or_else(|| left_without_a_fault(plan, run, steps, outage)).or(ended_by);
    }
    if ended_by.is_some() {
        // The only copy was back long before: the controller takes no broker while it believes that it still runs.
        // The copy may have been moved since.
        let before = steps.iter().rfind(|step| step.at <= outage.start && !step.isr.is_empty());
        let was_away =
            || before.is_none_or(|step| too_few(&run.view, step.isr, 1, outage) >= outage.length() / 2);
        return match topic.replication == 1 && lasted(outage, session) && !was_away() {
            true => Some(session_setting(plan).into()),
            false => ended_by,
        };
    }
    let of_transactions = transaction_logs(plan, run, partition);
    let of_transactions = of_transactions.iter().find_map(|log| log.decides(plan, &run.view, outage));
    if let Some(setting) = of_transactions {
        return Some(setting.into());
    }
    let lag = plan.cluster.config.replica_lag_time_max;
    // A leader looks at its followers twice in that time. What lasts longer has another reason.
    let fits = outage.length() <= lag + lag / 2 + HEARD_WITHIN;
    if awaited.waits_for_all && fits && silent_follower(plan, run, &partition.topic, steps, outage) {
        // It did not leave the ISR: it was back before.
        let lag = Cause::millis(("replica.lag.time.max.ms", lag));
        return Some(waited_at_most("the leader waited for an unresponsive follower,", lag));
    }
    if let Some(leader) = silent {
        let each = if outage.length() > request + GIVES_UP_WITHIN { " each time" } else { "" };
        let wait = format!("clients waited for a response from broker {leader},{each}");
        return Some(waited_at_most(&wait, Cause::millis((timeout, request))));
    }
    let within = |step: &Step<'_>| outage.start < step.at && step.at <= outage.end;
    let mut pairs = steps.iter().zip(steps.iter().skip(1));
    if pairs.any(|(before, step)| within(step) && before.leader != step.leader) {
        // Another leader was there before, and clients heard of it late.
        let decides = session >= outage.length() / 2 && lasted(outage, session);
        return decides.then(|| session_setting(plan).into()).or_else(throttled);
    }
    let mut tables = plan.producers.iter().filter(|table| table.topic == partition.topic);
    if let Some(quota) = tables.find_map(|table| table.exceeded_quota()) {
        return Some(Cause::setting("producer_byte_rate", quota).into());
    }
    let waited = request <= outage.length() && outage.length() <= request + request / 5;
    waited.then(|| Cause::millis((timeout, request)).into()).or_else(throttled)
}

/// A wait that a timeout would have ended, but did not.
fn waited_at_most(wait: &str, timeout: Cause) -> Explanation {
    Explanation::of_events(format!("{wait} for at most {timeout}"), timeout)
}

/// `min.insync.replicas=2`, if readers of a partition waited because it had too few replicas in sync. With acks=1 writes go on then.
pub(super) fn below_minimum(
    plan: &Plan,
    steps: &[Step<'_>],
    partition: &TopicPartition,
    wait: Span,
) -> Option<Cause> {
    let topic = plan.topics.iter().find(|topic| topic.name == partition.topic)?;
    let awaited = Awaited {
        partition: partition.clone(),
        copies: ("replication.factor", topic.replication),
        least: ("min.insync.replicas", topic.config.min_insync_replicas),
        waits_for_all: true,
    };
    awaited.ended_by(plan, steps, wait).filter(|setting| setting.is_setting(awaited.least.0))
}

/// `replica.lag.time.max.ms`, if too few replicas were in sync although no fault had struck yet: it is too short for this cluster.
fn left_without_a_fault(
    plan: &Plan,
    run: &RunOutcome,
    steps: &[Step<'_>],
    outage: Span,
) -> Option<Explanation> {
    let has_struck = run.faults.iter().any(|fault| fault.began.is_some_and(|began| began <= outage.end));
    let mut gone = steps.iter().take_while(|step| step.at <= outage.end).flat_map(|step| &step.gone);
    let lag = Cause::millis(("replica.lag.time.max.ms", plan.cluster.config.replica_lag_time_max));
    (!has_struck && gone.any(|(_, why)| *why == Gone::Lagging))
        .then(|| Explanation::of_events(format!("followers left the ISR without a fault, after {lag}"), lag))
}

/// Whether a new leader waited for much of the outage for followers that it had in its ISR. They rest after a fetch that came before it
/// knew that it leads.
fn followers_rested(steps: &[Step<'_>], outage: Span, backoff: Duration) -> bool {
    let pairs = steps.iter().zip(steps.iter().skip(1));
    let mut elections = pairs.filter(|(before, step)| before.leader != step.leader).map(|(_, step)| step);
    elections.rfind(|step| step.at <= outage.end).is_some_and(|step| {
        let waited = outage.end.since(step.at.max(outage.start));
        let is_much = waited > REJOINS_WITHIN.max(outage.length() / 3);
        step.leader.is_some()
            && step.isr.len() > 1
            && is_much
            && outage.end.since(step.at) <= backoff + HEARD_WITHIN
    })
}

/// Whether an outage lasted for at least half of a timeout: otherwise something else ended it.
fn lasted(outage: Span, timeout: Duration) -> bool {
    outage.length() >= timeout / 2
}

/// Whether a partition had no leader from some time in an outage on, although all its replicas ran and their old sessions were over.
fn stays_without_leader(
    run: &RunOutcome,
    partition: &TopicPartition,
    steps: &[Step<'_>],
    outage: Span,
    session: Duration,
) -> bool {
    let all_run = run.view.partitions.get(partition).is_some_and(|it| it.replicas.values().all(|one| one.up));
    let is_for_good = steps.last().is_some_and(|last| last.leader.is_none() && last.at <= outage.end);
    is_for_good && all_run && run.end().since(outage.end.min(run.load().1)) > session + REJOINS_WITHIN
}

/// The broker that led all the time, if the outage began and ended with a stall of its disk. Its followers may leave the ISR
/// meanwhile, but nobody waits for them.
fn stalled_leader(plan: &Plan, run: &RunOutcome, steps: &[Step<'_>], outage: Span) -> Option<NodeId> {
    let leader = steps.iter().rfind(|step| step.at <= outage.start)?.leader?;
    let mut within = steps.iter().filter(|step| outage.start < step.at && step.at <= outage.end);
    let is_it = |fault: &FaultRecord| {
        let action = fault.planned(plan).map(|(_, it)| &it.action);
        matches!(action, Some(Action::Disk(disk)) if disk.kind == DiskFaultKind::Stall)
            && fault.struck.is_some_and(|struck| struck > 0)
            && fault.began.is_some_and(|began| began <= outage.start.after(UNDER_WAY))
            && fault.ended.is_none_or(|ended| ended <= outage.end && outage.end.since(ended) <= HEARD_WITHIN)
    };
    (within.all(|step| step.leader == Some(leader)) && holding_up(run, leader, outage).any(is_it))
        .then_some(leader)
}

/// Whether every replica was running again when the controller gave up their old sessions. Until then it takes no restarted broker,
/// so the session decides, however many were down.
fn waited_to_register(run: &RunOutcome, steps: &[Step<'_>], outage: Span, least: usize) -> bool {
    let Some(before) = steps.iter().rfind(|step| step.at <= outage.start) else { return false };
    let mut within = steps.iter().filter(|step| outage.start < step.at && step.at <= outage.end);
    let Some(fenced) = within.rfind(|step| step.gone.iter().any(|(_, why)| *why == Gone::Fenced)) else {
        return false;
    };
    let some_down =
        |start, end| !too_few(&run.view, before.isr, before.isr.len(), Span { start, end }).is_zero();
    // If enough others went on, nobody waited for them.
    let down_at_once = !too_few(&run.view, before.isr, least.min(before.isr.len()), outage).is_zero();
    down_at_once && !some_down(fenced.at, outage.end)
}

/// Whether the outage ended with the return of a replica that had stopped in order and was running again for most of it: the
/// controller refused it until its old session was over.
fn kept_out(view: &ClusterView, partition: &TopicPartition, outage: Span, session: Duration) -> bool {
    let Some(state) = view.partitions.get(partition) else { return false };
    let before_the_end = || view.cluster_events.iter().rev().skip_while(|it| it.at > outage.end);
    state.replicas.keys().any(|replica| {
        let is_registered = |what: &ClusterEventKind| matches!(what, ClusterEventKind::Event(Event::BrokerRegistered { broker, .. }) if broker == replica);
        let last = |wanted: fn(&ClusterEventKind) -> bool| before_the_end().find(|it| it.node == Some(*replica) && wanted(&it.what));
        let registered = before_the_end().find(|it| is_registered(&it.what));
        let (stopped, started) = (last(|what| matches!(what, ClusterEventKind::Stopped)), last(|what| matches!(what, ClusterEventKind::Started)));
        let (Some(stopped), Some(started), Some(registered)) = (stopped, started, registered) else { return false };
        let waits_from = started.at.max(outage.start);
        (stopped.at..=stopped.at.after(session + HEARD_WITHIN)).contains(&registered.at)
            && registered.at >= waits_from.after(outage.length() / 2)
            && registered.at.after(REJOINS_WITHIN) >= outage.end
    })
}

/// What is missing if too few machines ran for most of the time.
fn machines(
    plan: &Plan,
    run: &RunOutcome,
    awaited: &Awaited,
    steps: &[Step<'_>],
    outage: Span,
) -> Option<Cause> {
    let most = outage.length() / 2;
    let replicas = run.view.partitions.get(&awaited.partition)?.replicas.keys();
    let replicas: Vec<NodeId> = replicas.copied().collect();
    let controllers: Vec<NodeId> = plan.cluster.controller_ids().collect();
    let is_missing = |nodes: &[NodeId], needed: usize| too_few(&run.view, nodes, needed, outage) > most;
    if is_missing(&replicas, 1) {
        // Whatever else was down with it, the only copy is a matter of its setting.
        return (replicas.len() > 1).then(|| Cause::events("every replica was down"));
    }
    if is_missing(&controllers, controllers.len() / 2 + 1) {
        let missing = match leaderless(run, awaited, outage) > most {
            true => "no leader was elected",
            false => "an unresponsive replica stayed in the ISR",
        };
        return Some(Cause::events(format!("a majority of the controllers was down, so {missing}")));
    }
    if replicas.len() > 1 && without_replica_in_sync(run, steps, outage) > most {
        // A broker that hangs or is cut off is fenced while it runs.
        let last = steps.iter().rfind(|step| step.at <= outage.start && !step.isr.is_empty());
        let state = if last.is_some_and(|step| is_missing(step.isr, 1)) { "down" } else { "fenced" };
        return Some(Cause::events(format!("every in-sync replica was {state}")));
    }
    let (name, least) = awaited.least;
    let least = least.min(replicas.len());
    (awaited.waits_for_all && least > 1 && is_missing(&replicas, least))
        .then(|| Cause::setting(name, awaited.least.1))
}

/// For how long of an outage the leader of the partition was down, or it had none.
fn leaderless(run: &RunOutcome, awaited: &Awaited, outage: Span) -> Duration {
    let gaps = without_leader(&run.view).remove(&awaited.partition).unwrap_or_default();
    gaps.iter().map(|gap| gap.end.min(outage.end).since(gap.start.max(outage.start))).sum()
}

/// For how long of an outage no replica that may lead was running.
fn without_replica_in_sync(run: &RunOutcome, steps: &[Step<'_>], outage: Span) -> Duration {
    let times = times_of(steps, outage).map(|(step, time)| match step.leader {
        None => time.length(),
        Some(_) => too_few(&run.view, step.isr, 1, time),
    });
    times.sum()
}

/// The steps that held for a part of an outage, each with that part.
fn times_of<'a>(steps: &'a [Step<'a>], outage: Span) -> impl Iterator<Item = (&'a Step<'a>, Span)> {
    let ends = steps.iter().skip(1).map(|next| next.at).chain([outage.end]);
    let parts = steps
        .iter()
        .zip(ends)
        .map(move |(step, end)| (step, Span { start: step.at.max(outage.start), end: end.min(outage.end) }));
    parts.filter(|(_, time)| time.start < time.end)
}

/// The leader at the start of an outage, if its clients were not told that it was gone: it was cut off, hung or lost its power.
fn silent_leader(
    plan: &Plan,
    run: &RunOutcome,
    topic: &TopicName,
    steps: &[Step<'_>],
    outage: Span,
) -> Option<NodeId> {
    let struck = outage.start.after(UNDER_WAY);
    let leader = steps.iter().rfind(|step| step.at <= outage.start)?.leader?;
    let is_move = |what: &ClusterEventKind| {
        matches!(
            what,
            ClusterEventKind::Crashed
                | ClusterEventKind::PowerLost
                | ClusterEventKind::Stopped
                | ClusterEventKind::Started
        )
    };
    let own = run.view.cluster_events.iter().filter(|one| one.node == Some(leader) && one.at <= struck);
    match own.map(|one| &one.what).rfind(|what| is_move(what)) {
        Some(ClusterEventKind::PowerLost) => Some(leader),
        Some(ClusterEventKind::Crashed | ClusterEventKind::Stopped) => None,
        _ => (holding_up(run, leader, outage).next().is_some()
            || is_out_of_reach(plan, run, (topic, leader), outage))
        .then_some(leader),
    }
}

/// The cause of an outage in which the producers reached no replica but the leader, and that reached no majority of the controllers:
/// it can neither shrink the ISR nor learn of its successor.
fn cut_off_with_the_leader(
    plan: &Plan,
    run: &RunOutcome,
    partition: &TopicPartition,
    steps: &[Step<'_>],
    outage: Span,
) -> Option<Cause> {
    let leader = steps.iter().rfind(|step| step.at <= outage.start)?.leader?;
    let (name, writers) = (FaultTarget::Broker(leader), writers(plan, run, &partition.topic));
    let replicas = &run.view.partitions.get(partition)?.replicas;
    let controllers: Vec<NodeId> = plan.cluster.controller_ids().collect();
    let isolates = |cut: &Sides| {
        let is_far = |id: &&NodeId| FaultTarget::roles(**id).iter().any(|node| cut.separate(&name, node));
        let reaches_only_the_leader = |writer: &FaultTarget| {
            replicas.keys().all(|id| cut.separate(writer, &FaultTarget::Broker(*id)) == (*id != leader))
        };
        controllers.iter().filter(is_far).count() > controllers.len() / 2
            && writers.iter().all(reaches_only_the_leader)
    };
    let cut = lasting(run, outage).find(|fault| {
        let covers = fault.began.is_some_and(|began| began <= outage.start.after(HEARD_WITHIN))
            && fault.ended.is_none_or(|ended| ended <= outage.end.after(UNDER_WAY));
        covers && barrier(plan, run, fault, Duration::MAX).is_some_and(isolates)
    })?;
    let afterwards = cut.ended.map_or(Duration::ZERO, |ended| outage.end.since(ended));
    let so = match afterwards <= HEARD_WITHIN.max(outage.length() / 10) {
        true => ", so the outage lasted as long as the network partition",
        false => "",
    };
    // A leader that was down for much of the time is a cause of its own.
    too_few(&run.view, &[leader], 1, outage).is_zero().then(|| {
        Cause::events(format!(
            "the producers could reach only {name}, a leader that was cut off from the controllers{so}"
        ))
    })
}

/// How long the leader waited for a controller that was active no more, if that was much of the outage and its end.
fn silent_controller(run: &RunOutcome, steps: &[Step<'_>], outage: Span) -> Option<Duration> {
    let last = steps.iter().rfind(|step| step.at <= outage.end)?;
    let own = run.view.cluster_events.iter().filter(|one| one.node == last.leader);
    own.filter(|one| one.at <= last.at && outage.end.since(one.at) <= HEARD_WITHIN).find_map(|one| match one
        .what
    {
        ClusterEventKind::Event(Event::ControllerSilent { waited, .. }) if waited >= outage.length() / 3 => {
            Some(waited)
        }
        _ => None,
    })
}

/// Whether a fault held up a follower that counted as in sync all the time: its leader waits for it, if it is asked at all.
fn silent_follower(
    plan: &Plan,
    run: &RunOutcome,
    topic: &TopicName,
    steps: &[Step<'_>],
    outage: Span,
) -> bool {
    let Some(last) = steps.iter().rfind(|step| step.at <= outage.start) else { return false };
    let Some(leader) = last.leader else { return false };
    let is_silent = |follower: NodeId| {
        let mut of_network = lasting(run, outage).filter_map(|fault| sides(run, fault));
        holding_up(run, follower, outage).any(|fault| sides(run, fault).is_none())
            || of_network.any(|it| it.separate(&FaultTarget::Broker(leader), &FaultTarget::Broker(follower)))
    };
    last.isr.iter().any(|replica| *replica != leader && is_silent(*replica))
        && !is_out_of_reach(plan, run, (topic, leader), outage)
}

/// The faults that struck a broker for most of an outage.
fn holding_up(run: &RunOutcome, broker: NodeId, outage: Span) -> impl Iterator<Item = &FaultRecord> {
    let name = FaultTarget::Broker(broker);
    run.faults.iter().filter(move |fault| {
        let time = run.view.hits.time_of(fault, &name);
        time.is_some_and(|(began, ended)| is_most_of(outage, began, ended))
    })
}

fn is_most_of(outage: Span, began: Instant, ended: Option<Instant>) -> bool {
    ended.unwrap_or(outage.end).min(outage.end).since(began.max(outage.start)) >= outage.length() / 2
}

/// The faults that lasted for most of an outage.
fn lasting(run: &RunOutcome, outage: Span) -> impl Iterator<Item = &FaultRecord> {
    run.faults
        .iter()
        .filter(move |fault| fault.began.is_some_and(|began| is_most_of(outage, began, fault.ended)))
}

/// Whether somebody who writes to a topic was cut off from its leader for most of an outage.
fn is_out_of_reach(
    plan: &Plan,
    run: &RunOutcome,
    (topic, leader): (&TopicName, NodeId),
    outage: Span,
) -> bool {
    let (writers, leader) = (writers(plan, run, topic), FaultTarget::Broker(leader));
    let mut cuts = lasting(run, outage)
        .filter(|fault| !lets_writes_be_answered(plan, fault))
        .filter_map(|fault| barrier(plan, run, fault, Duration::MAX));
    cuts.any(|cut| writers.iter().any(|writer| cut.separate(writer, &leader)))
}

/// The partitions of the log of transactions that those who write to a partition need.
fn transaction_logs(plan: &Plan, run: &RunOutcome, partition: &TopicPartition) -> Vec<Awaited> {
    let finished = run.finished(plan);
    let config = &plan.cluster.config.transaction;
    let writes_there =
        |producer: u32| finished.producer(producer).is_some_and(|writer| *writer.topic == partition.topic);
    let own = run.history.transactions.iter().filter(|one| writes_there(one.producer));
    let homes: BTreeSet<PartitionIndex> =
        own.map(|one| partition_of_group(&one.id, config.state_log_num_partitions)).collect();
    let log = |index: PartitionIndex| Awaited {
        partition: TopicPartition { topic: TopicName::new(TopicName::TRANSACTION_STATE), partition: index },
        copies: ("transaction.state.log.replication.factor", config.state_log_replication_factor),
        least: (
            "transaction.state.log.min.isr",
            usize::try_from(config.state_log_min_isr).unwrap_or(usize::MAX),
        ),
        waits_for_all: true,
    };
    homes.into_iter().map(log).collect()
}

/// A partition that somebody waits for, with the settings that say how many copies it has and needs.
pub(super) struct Awaited {
    pub(super) partition: TopicPartition,
    pub(super) copies: (&'static str, i16),
    pub(super) least: (&'static str, usize),
    /// Whether writes wait for every replica in sync.
    pub(super) waits_for_all: bool,
}

impl Awaited {
    /// The setting that decided how long somebody waited for it; `None` if it was not this partition.
    pub(super) fn decides(&self, plan: &Plan, view: &ClusterView, wait: Span) -> Option<Cause> {
        let steps = steps(view, |one| *one == self.partition).remove(&self.partition)?;
        self.ended_by(plan, &steps, wait)
    }

    fn ended_by(&self, plan: &Plan, steps: &[Step<'_>], outage: Span) -> Option<Cause> {
        let cluster = &plan.cluster.config;
        // Kafka counts at most the number of replicas.
        let least = self.least.1.min(usize::try_from(self.copies.1).unwrap_or(1));
        let too_few = |step: &Step<'_>| self.waits_for_all && step.leader.is_some() && step.isr.len() < least;
        let asks_for = Cause::setting(self.least.0, self.least.1);
        let only_copy = Cause::setting(self.copies.0, 1);
        let times = times_of(steps, outage).filter(|(step, _)| too_few(step));
        let below: Duration = times.map(|(_, time)| time.length()).sum();
        // A moment with too few replicas at the end of a long wait is no reason to ask for fewer.
        let is_brief = below < outage.length() / 5;
        let soon = HEARD_WITHIN.max(outage.length() / 10) + if is_brief { below } else { Duration::ZERO };
        let within = |step: &Step<'_>| outage.start < step.at && step.at <= outage.end;
        let pairs = steps.iter().zip(steps.iter().skip(1)).filter(|(_, step)| within(step));
        let mut ended_by = None;
        for (before, step) in pairs.filter(|(_, step)| outage.end.since(step.at) <= soon) {
            let left = |why: Gone| step.gone.iter().any(|(_, gone)| *gone == why);
            let setting = if too_few(before) && !too_few(step) && !is_brief {
                asks_for.clone()
            } else if self.copies.1 == 1 && before.leader.is_none() && step.leader.is_some() {
                only_copy.clone()
            } else if left(Gone::Fenced) && lasted(outage, cluster.broker_session_timeout) {
                session_setting(plan)
            } else if left(Gone::Lagging) && lasted(outage, cluster.replica_lag_time_max) {
                Cause::setting("replica.lag.time.max.ms", cluster.replica_lag_time_max.as_millis())
            } else {
                continue;
            };
            ended_by = Some(setting);
        }
        // Or nothing ended it.
        let last = steps.iter().rfind(|step| step.at <= outage.end);
        ended_by.or_else(|| match last {
            Some(last) if too_few(last) => Some(asks_for),
            Some(last) if last.leader.is_none() && self.copies.1 == 1 => Some(only_copy),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::{ElectionReason, Event};
    use tribunal_engine::id::NodeId;
    use tribunal_engine::time::Instant;

    use super::*;
    use crate::sample::{millis, scenario};

    fn log(copies: i16, least: usize) -> Awaited {
        Awaited {
            partition: TopicPartition::new(TopicName::TRANSACTION_STATE, 7),
            copies: ("transaction.state.log.replication.factor", copies),
            least: ("transaction.state.log.min.isr", least),
            waits_for_all: true,
        }
    }

    /// What decides a wait from 10 s to 30 s, if the partition goes through these steps.
    fn decides(log: &Awaited, steps: &[(u64, Option<i32>, &[i32])]) -> Option<String> {
        let mut view = ClusterView::default();
        for (epoch, (at, leader, isr)) in (1..).zip(steps) {
            let event = Event::LeaderElected {
                partition: log.partition.clone(),
                leader: leader.map(NodeId),
                epoch: LeaderEpoch(epoch),
                isr: isr.iter().copied().map(NodeId).collect(),
                reason: ElectionReason::Created,
            };
            view.take(&ClusterEvent {
                at: millis(*at),
                node: Some(NodeId(100)),
                what: ClusterEventKind::Event(event),
            });
        }
        let wait = Span { start: Instant::from_nanos(10_000_000_000), end: millis(30_000) };
        log.decides(&scenario("").variants[0], &view, wait).map(|setting| setting.to_string())
    }

    #[test]
    fn who_waits_for_the_only_copy_of_an_internal_partition_waits_for_its_replication_factor() {
        let setting =
            decides(&log(1, 1), &[(1_000, Some(1), &[1]), (19_000, None, &[1]), (29_900, Some(1), &[1])]);
        assert_eq!(setting.as_deref(), Some("transaction.state.log.replication.factor=1"));
    }

    #[test]
    fn who_waits_for_replicas_of_an_internal_partition_waits_for_the_least_number_of_them() {
        let steps: &[(u64, Option<i32>, &[i32])] =
            &[(1_000, Some(1), &[1, 2, 3]), (19_000, Some(1), &[1, 2]), (29_900, Some(1), &[1, 2, 3])];
        assert_eq!(decides(&log(3, 3), steps).as_deref(), Some("transaction.state.log.min.isr=3"));
        assert_eq!(decides(&log(3, 2), steps), None);
    }
}
