//! Which of several faults an outage belongs to. The headline and the recovery times go by the same order ([`Suspicion`]).
//!
//! Some faults stop writes only after a while, as a disk does that fills up, or once more and for longer, as a rolling restart
//! may. Then the recovery time counts from the moment they stopped, unless that is the work of another fault. A second stop may be
//! the work of an earlier fault that still lasts: then it counts only for a fault that strikes in turns.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;

use super::in_sync::{Step, Steps};
use super::injections::{barrier, ended, writers};
use super::sends::Answers;
use super::{AT_ONCE, Availability, FaultRecovery, Measured, Span, UNDER_WAY};
use crate::evidence::fault::{FaultRecord, FaultTarget};
use crate::ledger::{Harm, Lack};
use crate::run::RunOutcome;

/// What speaks against a fault, the weightiest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Suspicion {
    /// It was not over for the cluster, apart from replicas that catch up.
    is_felt: bool,
    /// It stopped writes when it began, and the outage began then.
    at_once: bool,
    /// A broker that it hit left the ISR.
    has_left: bool,
    /// One that only slows or only stops clients, and made nobody wait when it began, is the last to be blamed.
    can_stop: bool,
    /// When it struck last. Of two that strike together, such a one did not stop the writes.
    struck: Instant,
}

impl Suspicion {
    /// `None` if the fault had not begun. A turn that was over by then does not count.
    fn of(fault: &FaultRecovery, outage: Span, left: &[NodeId]) -> Option<Suspicion> {
        let turns = fault.later_turns.iter().filter(|turn| outage.start <= turn.end);
        let injections = turns.map(|turn| turn.start).chain([fault.began]);
        let struck = injections.filter(|at| *at <= outage.start.after(UNDER_WAY)).max()?;
        let is_mild = fault.only_slows || fault.only_stops_clients;
        Some(Suspicion {
            is_felt: outage.start <= fault.gone || fault.first_ack.is_some_and(|ack| outage.start < ack),
            at_once: fault.stopped && !is_mild && outage.start <= fault.began.after(AT_ONCE),
            has_left: fault.singled_out.iter().any(|broker| left.contains(broker)),
            can_stop: fault.stopped || !is_mild,
            struck: if is_mild { struck } else { struck.after(UNDER_WAY) },
        })
    }
}

/// The label of the fault that had made a partition unavailable when an outage began, if it still was in the middle of the outage. The
/// ledger does not see an outage in which the cluster still has its leader and replicas, as when a link is cut or a disk stalls.
fn in_the_ledger(plan: &Plan, run: &RunOutcome, partition: &TopicPartition, outage: Span) -> Option<String> {
    let middle = outage.start.after(outage.length() / 2);
    let all_wait =
        plan.writers().filter(|it| *it.topic == partition.topic).all(|it| it.config.acks == Acks::All);
    let least = if all_wait { Lack::Minimum } else { Lack::Leader };
    let entry = run.ledger.of_log(partition).find(|entry| {
        matches!(entry.harm, Harm::Unavailable { until, lacks } if least <= lacks && entry.at <= middle && until.is_none_or(|until| middle <= until))
    })?;
    let fault = run.faults.get(entry.fault?)?;
    (fault.began? <= outage.start.after(UNDER_WAY)).then(|| fault.label())
}

/// The faults that can have touched a partition, and from which the cluster had not recovered when an outage began.
fn suspects<'a>(
    faults: &'a [FaultRecovery],
    partition: Option<&TopicPartition>,
    outage: Span,
    left: &[NodeId],
) -> impl Iterator<Item = (Suspicion, &'a FaultRecovery)> {
    faults.iter().filter(move |fault| partition.is_none_or(|name| fault.may_touch(name))).filter_map(
        move |fault| {
            let suspicion = Suspicion::of(fault, outage, left)?;
            let is_recovering = fault.first_ack.max(fault.isr_full).is_none_or(|over| outage.start <= over);
            (suspicion.is_felt || is_recovering).then_some((suspicion, fault))
        },
    )
}

/// The fault behind an outage, in which these brokers left the ISR, and the faults of these labels were [`in_the_way`].
pub(super) fn behind<'a>(
    faults: &'a [FaultRecovery],
    partition: Option<&TopicPartition>,
    outage: Span,
    left: &[NodeId],
    in_the_way: &[String],
) -> Option<&'a FaultRecovery> {
    let suspects = suspects(faults, partition, outage, left);
    let (_, first) = suspects.max_by_key(|(suspicion, fault)| (*suspicion, fault.began))?;
    // TCP at most doubles an outage, so a fault that was gone before the middle does not explain its length. But one that
    // began meanwhile may be harmless: it was not if its broker left the ISR, or if it was in the way of writes.
    let middle = outage.start.after(outage.length() / 2);
    let took_over = faults.iter().filter(|fault| {
        let lasted = fault.began <= middle && middle <= fault.gone;
        let has_left =
            outage.start < fault.began && fault.singled_out.iter().any(|broker| left.contains(broker));
        first.gone < middle && lasted && (has_left || in_the_way.contains(&fault.label))
    });
    Some(took_over.min_by_key(|fault| fault.began).unwrap_or(first))
}

/// A time in which a partition could not be written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outage {
    /// Which.
    pub partition: TopicPartition,
    /// When.
    pub span: Span,
    /// The label of the fault behind it, if one is.
    pub fault: Option<String>,
    /// If the ledger has no entry for it and several faults were felt, their names. Only a run without a fault proves its part then.
    pub suspects: Vec<String>,
}

/// Every outage of every partition.
pub(super) fn each(plan: &Plan, run: &RunOutcome, measured: &Measured, steps: &Steps<'_>) -> Vec<Outage> {
    let (longest, faults) = (measured.longest_outage().map(|(_, span)| span), &measured.recoveries);
    let all = measured
        .partitions
        .iter()
        .flat_map(|(name, found)| found.outages.iter().map(move |span| (name, *span)));
    let blamed = all.map(|(partition, span)| {
        let mut outage = Outage {
            partition: partition.clone(),
            span,
            fault: in_the_ledger(plan, run, partition, span),
            suspects: Vec::new(),
        };
        if outage.fault.is_none() {
            let steps = steps.get(partition).map_or(&[][..], Vec::as_slice);
            let (left, is_longest) = (left_in(steps, span), Some(span) == longest);
            let in_the_way =
                if is_longest { in_the_way(plan, run, (partition, steps), span) } else { Vec::new() };
            let blamed = behind(faults, Some(partition), span, &left, &in_the_way);
            let felt =
                suspects(faults, Some(partition), span, &left).map(|(_, fault)| fault).filter(|_| is_longest);
            let mut names: Vec<String> =
                blamed.into_iter().chain(felt).map(|fault| fault.fault.clone()).collect();
            let mut seen = BTreeSet::new();
            names.retain(|name| seen.insert(name.clone()));
            outage.suspects = if names.len() > 1 { names } else { Vec::new() };
            outage.fault = blamed.map(|fault| fault.label.clone());
        }
        outage
    });
    blamed.collect()
}

/// The labels of the faults of the network that no write to a partition got past in an outage: they lay between its leader and every
/// writer, or a follower in sync that every writer waits for.
fn in_the_way(
    plan: &Plan,
    run: &RunOutcome,
    (partition, steps): (&TopicPartition, &[Step<'_>]),
    outage: Span,
) -> Vec<String> {
    let writers = writers(plan, run, &partition.topic);
    let mut tables = plan.writers().filter(|it| *it.topic == partition.topic);
    let all_wait = tables.all(|it| it.config.acks == Acks::All);
    let is_in_the_way = |fault: &FaultRecord| {
        // A write crosses a link several times.
        let barrier = barrier(plan, run, fault, outage.length() / 8)?;
        let from = fault.began?.max(outage.start);
        let step = steps.iter().rfind(|step| step.at <= from)?;
        let leader = FaultTarget::Broker(step.leader?);
        let mut followers = step.isr.iter().filter(|replica| Some(**replica) != step.leader);
        Some(
            writers.iter().all(|writer| barrier.separate(writer, &leader))
                || all_wait
                    && followers.any(|follower| barrier.separate(&FaultTarget::Broker(*follower), &leader)),
        )
    };
    run.faults.iter().filter(|fault| is_in_the_way(fault) == Some(true)).map(FaultRecord::label).collect()
}

/// Who left the ISR in an outage, or left the partition without a leader before it: clients may hear of that late.
fn left_in(steps: &[Step<'_>], outage: Span) -> Vec<NodeId> {
    let (before, since) =
        steps.split_at(steps.partition_point(|step| step.at.after(UNDER_WAY) < outage.start));
    let leaderless = before.iter().rev().take_while(|step| step.leader.is_none());
    let within = since.iter().take_while(|step| step.at <= outage.end);
    leaderless.chain(within).flat_map(|step| &step.gone).map(|(broker, _)| *broker).collect()
}

/// Lets the recovery time of each fault count from its longest outage, if that began late. A fault that began within an outage has at
/// least the rest of it. `usual` is no outage yet.
pub(super) fn with_late_outages(
    plan: &Plan,
    run: &RunOutcome,
    (faults, all): (Vec<&FaultRecord>, Vec<FaultRecovery>),
    (outages, steps): (&BTreeMap<TopicPartition, Availability>, &Steps<'_>),
    usual: Duration,
) -> Vec<FaultRecovery> {
    let answers = Answers::of(run);
    faults
        .into_iter()
        .zip(all.iter().cloned())
        .map(|(fault, mut recovery)| {
            let longer_than = if recovery.stopped { recovery.rto().unwrap_or(usual) } else { usual };
            if let Some((partition, later)) =
                stopped_later(ended(plan, run, fault), &recovery, &all, (outages, steps), longer_than)
                && (!recovery.stopped || owns_second_stop(plan, run, fault, later.start))
            {
                recovery.counts_from = later.start.max(recovery.began);
                recovery.first_ack = answers.first_from(partition, later.end);
                recovery.stopped = true;
            }
            if let Some((partition, end)) = stopped_before(&recovery, outages)
                && end.since(recovery.began) > recovery.rto().unwrap_or(usual).max(usual)
                && let Some(ack) = answers.first_from(partition, end).filter(|ack| ack.since(end) <= AT_ONCE)
            {
                recovery.counts_from = recovery.began;
                recovery.first_ack = Some(ack);
                recovery.stopped = true;
            }
            recovery
        })
        .collect()
}

/// Of the outages that were under way when a fault began, the one that ended last: its partition, and that end. The sends of that
/// time need not show how long it went on: they may have been given up, or have died with their client.
fn stopped_before<'a>(
    recovery: &FaultRecovery,
    outages: &'a BTreeMap<TopicPartition, Availability>,
) -> Option<(&'a TopicPartition, Instant)> {
    let hit = recovery.partitions.iter().filter_map(|name| outages.get_key_value(name));
    let last = hit.filter_map(|(name, Availability { outages, .. })| {
        Some((name, outages[..outages.partition_point(|one| one.start <= recovery.began)].last()?.end))
    });
    last.filter(|(_, end)| recovery.began < *end).max_by_key(|(_, end)| *end)
}

/// Whether it is this fault's work that writes stop once more at a time: it strikes in turns, or no other fault lasts.
fn owns_second_stop(plan: &Plan, run: &RunOutcome, fault: &FaultRecord, at: Instant) -> bool {
    let lasts = |other: &FaultRecord| {
        other.began.is_some_and(|began| began <= at) && other.ended.is_none_or(|ended| at <= ended)
    };
    fault.planned(plan).is_some_and(|(_, injection)| injection.is_in_turns())
        || !run
            .faults
            .iter()
            .any(|other| (&other.name, other.firing) != (&fault.name, fault.firing) && lasts(other))
}

/// The longest outage that began with a fault, while it lasted, or before all replicas were in sync again, and that no other is more
/// suspected of, and its partition.
fn stopped_later<'a>(
    ended: Option<Instant>,
    recovery: &FaultRecovery,
    all: &[FaultRecovery],
    (outages, steps): (&'a BTreeMap<TopicPartition, Availability>, &Steps<'_>),
    longer_than: Duration,
) -> Option<(&'a TopicPartition, Span)> {
    let is_own = |name: &TopicPartition, outage: Span| {
        let left = left_in(steps.get(name).map_or(&[], Vec::as_slice), outage);
        let own = Suspicion::of(recovery, outage, &left);
        // An earlier fault takes no outage of a partition that it has not hit: that would be nobody's.
        let may_own = |other: &&FaultRecovery| other.began > recovery.began || other.has_hit(name);
        all.iter().filter(may_own).all(|other| Suspicion::of(other, outage, &left) <= own)
    };
    let hit = recovery.partitions.iter().filter_map(|name| outages.get_key_value(name));
    let found = hit.flat_map(|(name, found)| found.outages.iter().map(move |outage| (name, *outage)));
    let during = found.filter(|(_, outage)| {
        // The fault may hold up a send that was under way, and none follows it: a group that is cut off gets no input either.
        let was_under_way = !recovery.stopped && recovery.began <= outage.start.after(UNDER_WAY);
        (recovery.began < outage.start || was_under_way)
            && ended
                .is_none_or(|ended| outage.start < recovery.isr_full.map_or(ended, |full| full.max(ended)))
    });
    let own = during.filter(|(name, outage)| outage.length() > longer_than && is_own(name, *outage));
    own.reduce(|best, next| if next.1.length() > best.1.length() { next } else { best })
}
