//! `recovers`: after the faults every partition has a leader, takes writes, and every replica catches up.
//!
//! Source: the liveness clauses L1, L2, L9 (virtual-time bounds from the moment of healing) and Kafka's own system
//! tests, which wait for a full ISR after each bounce. What is still pending when the settle phase ends is listed
//! by the runner; here each entry is one violation.
//!
//! Why not stricter: the bound is what the settings allow recovery to take ([`Plan::recovery_time`]: sessions, request
//! timeouts, the latency of the network), and the time for syncs that a disk could not keep up with and for throttled copies.
//! A run that had less time to settle and is not done is undecided. How long it took is measured, not judged (a scenario can demand it with
//! `rto`). Nothing is demanded while faults last.
//!
//! No setting says how long a backlog of writes takes. If nothing else is pending and they still get through, to the leader or to a
//! follower, the run is undecided, too. So it is while the new replica of a reassignment copies.
//! Sends that were only just made are no backlog: a group that works off its input may always have some.
//!
//! [`Plan::recovery_time`]: tribunal_scenario::Plan::recovery_time

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::variant::Flushes;
use tribunal_scenario::Guarantee;
use tribunal_scenario::plan::{ConsumerPlan, RECORD_BYTES};

use super::backlog::{Ending, Writes, settled, waiting_within_quota};
use super::found::Found;
use super::{AllowedBy, Case, Checker, Finding, FinishedRun, Pending, Recovery, Violation};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::view::{ClusterEventKind, Phase};
use crate::ledger::{Harm, Scope};

/// The syncs that close a segment: of its records, its two indexes and the snapshot of producers.
const SYNCS_TO_ROLL: i64 = 4;
/// The syncs of a replica that is created, opened again or given a new leader.
const SYNCS_TO_OPEN: i64 = 4;

/// The checker.
#[derive(Debug, Default)]
pub struct Recovers;

impl Checker for Recovers {
    fn guarantee(&self) -> Guarantee {
        Guarantee::Recovers
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut found = Found::default();
        overdue_elections(run).for_each(|violation| found.add(|| violation));
        let partitions = run.view.partitions.len() as u64;
        let ending = Ending::of(run);
        let writes = |pending: &[Pending]| ending.as_ref()?.writes(pending);
        let mut pending = match run.recovery {
            Recovery::After(_) => Vec::new(),
            Recovery::Pending(pending) => pending.clone(),
            // Whoever sends more than its quota waits for longer and longer, in a cluster that is well.
            Recovery::Unanswered(_) if waiting_within_quota(run).is_empty() => Vec::new(),
            Recovery::Unanswered(_) if writes(&[]) == Some(Writes::KeepUp) => Vec::new(),
            Recovery::Unanswered(sends) => vec![Pending::Sends(*sends)],
        };
        let (given, needed) = (
            run.plan.settle_max(),
            run.recovery_time() + time_for_syncs(run) + time_for_throttle(run, &pending),
        );
        if let Some(first) = pending.first().filter(|_| given < needed || writes(&pending).is_some()) {
            let has_backlog =
                || !pending.iter().any(Pending::is_copy) && writes(&pending) == Some(Writes::HeapedUp);
            let why = match given < needed {
                true if has_backlog() => format!(
                    "with these settings recovery may take {} s, and the backlog of writes may take longer",
                    needed.as_secs() + 1
                ),
                true => format!("with these settings recovery may take {} s", needed.as_secs() + 1),
                false if matches!(first, Pending::Operation(_)) => {
                    "a new replica is still catching up".to_owned()
                }
                false => "a backlog of writes is still being processed".to_owned(),
            };
            let reason = format!("after {} s {first}; {why}: raise `settle` in [run]", given.as_secs());
            return found.finding(self.guarantee(), partitions, "partitions").undecided_if(Some(reason));
        }
        // Something else is stuck, and may have its cause. Writes that move beside it need none.
        let (moving, stuck): (Vec<Pending>, _) =
            pending.iter().cloned().partition(|what| ending.as_ref().is_some_and(|it| it.is_under_way(what)));
        if !moving.is_empty() && writes(&moving).is_some() {
            pending = stuck;
        }
        // The runner waits for sends last. A partition that never comes to rest must not hide those that are stuck elsewhere.
        let came_no_further = !pending.is_empty()
            && !pending.iter().any(|what| matches!(what, Pending::Sends(_) | Pending::Operation(_)));
        if came_no_further && let stuck @ 1.. = stuck_without_cause(run) {
            pending.push(Pending::Sends(stuck));
        }
        for what in pending {
            found.add(|| {
                let text = format!("still pending when the run ended: {what}");
                let partition = what.partition().cloned();
                Violation {
                    at: Some(run.end),
                    partition,
                    case: Case::Pending(what),
                    ..Violation::saying(text)
                }
            });
        }
        found.finding(self.guarantee(), partitions, "partitions")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Pending(pending) = &violation.case else { return None };
        // Every fault has been repaired and every process runs again. Replicas must recover from a loss.
        let replicas = Subject::new(Reach::Replicas, violation.at.unwrap_or(run.end)).waiting();
        let limit = || run.stopped_by_a_limit(None);
        match pending {
            Pending::NoLeader(partition) | Pending::OutOfSync(partition, _) => {
                run.judge(&replicas.within(partition), limit)
            }
            Pending::Behind { partition, .. } | Pending::Uncommitted { partition, .. } => run
                .judge(&replicas.within(partition), limit)
                .or_else(|| written_again_and_again(run, partition)),
            Pending::Sends(_) if stuck_without_cause(run) > 0 => None,
            Pending::Sends(_) => {
                run.judge(&replicas.needing_all(), || limit().or_else(|| all_are_held_up(run)))
            }
            Pending::Operation(_) | Pending::Probe => run.judge(&replicas.needing_all(), limit),
            // Any partition that does not recover keeps the run going to its last moment, at which a group may happen to rebalance.
            Pending::Rebalance(table) => held_up(run, table).or_else(|| run.follows(&replicas.needing_all())),
        }
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "the scenario has no partition".to_owned()
    }
}

/// What allows that the group of a table has not come to rest at the end.
fn held_up(run: &FinishedRun<'_>, table: &str) -> Option<Allowance> {
    let plan = run.plan.consumers.iter().find(|one| one.name == table)?;
    let terms = || run.restarts_for_refused_writes(plan, settled(run)?);
    run.judge(&Subject::new(Reach::Clients, run.end).read_by(table).waiting(), || {
        terms().or_else(|| run.stopped_by_a_limit(Some(table)))
    })
}

/// The logs that had no leader for longer than any setting permits, and got one again before the end.
fn overdue_elections<'r>(run: &'r FinishedRun<'_>) -> impl Iterator<Item = Violation> + use<'r> {
    run.ledger.entries().filter(|entry| entry.permit.is_none()).filter_map(|entry| {
        let (Scope::Log(log), Harm::Unavailable { until: Some(until), .. }) = (&entry.scope, &entry.harm)
        else {
            return None;
        };
        let text = format!(
            "{log} had no leader for {} s, longer than recovery may take after a fault",
            until.since(entry.at).as_secs()
        );
        Some(Violation { at: Some(entry.at), partition: Some(log.clone()), ..Violation::saying(text) })
    })
}

/// How many sends are stuck although nothing is wrong with what their clients need: their topic, and for transactions the internal
/// topics.
fn stuck_without_cause(run: &FinishedRun<'_>) -> u64 {
    let Some(ending) = Ending::of(run) else { return 0 };
    let mut stuck: BTreeMap<&str, u64> = BTreeMap::new();
    for writer in ending.stuck().iter().filter_map(|send| run.producer(send.record.producer)) {
        *stuck.entry(writer.name).or_default() += 1;
    }
    let unexplained = run.plan.writers().filter_map(|writer| {
        let count = *stuck.get(writer.name)?;
        let subject = Subject::new(Reach::Records, run.end).written_by([writer.name]).waiting();
        let cause = run.judge(&subject, || ending.held_up_by_its_own(writer.name));
        cause.is_none().then_some(count)
    });
    unexplained.sum()
}

/// What allows the sends without an outcome if each is of a client that has a limit which is too tight, or retries in vain.
fn all_are_held_up(run: &FinishedRun<'_>) -> Option<AllowedBy> {
    let waiting = waiting_within_quota(run);
    let tables: BTreeSet<Option<&str>> =
        waiting.iter().map(|send| Some(run.producer(send.record.producer)?.name)).collect();
    let allowed_by: Option<Vec<AllowedBy>> = tables
        .into_iter()
        .map(|table| run.stopped_by_a_limit(table).or_else(|| run.retries_in_vain(table?)))
        .collect();
    allowed_by?.into_iter().next()
}

/// What allows that a partition is not level at the end: a group that is held up still tries to write the same results.
fn written_again_and_again(run: &FinishedRun<'_>, partition: &TopicPartition) -> Option<Allowance> {
    let last = run.partition(partition)?.appends.last()?;
    let is_written = Ending::of(run)?.is_late(last.at);
    let writes_there =
        |table: &&ConsumerPlan| table.output.as_ref().is_some_and(|to| to.topic == partition.topic);
    let mut groups = run.plan.consumers.iter().filter(writes_there);
    groups.find_map(|table| held_up(run, &table.name)).filter(|_| is_written)
}

/// How long it may take to copy all that was written to topics with throttled replicas, to every replica; nothing if no
/// such copy is pending.
fn time_for_throttle(run: &FinishedRun<'_>, pending: &[Pending]) -> Duration {
    let throttle = &run.plan.cluster.config.throttle;
    let throttled = run.plan.topics.iter().filter(|it| it.is_throttled());
    let mut copies: BTreeMap<_, u64> =
        throttled.map(|it| (&it.name, it.replication.unsigned_abs().into())).collect();
    for (partition, replicas) in
        run.faults.iter().filter_map(|it| run.view.hits.assignment(run.plan, it)).flatten()
    {
        if let Some(copies) = copies.get_mut(&partition.topic) {
            *copies = (*copies).max(replicas.len() as u64);
        }
    }
    let is_copied = |what: &Pending| match what {
        Pending::OutOfSync(partition, _) => copies.contains_key(&partition.topic),
        Pending::Operation(_) => true,
        _ => false,
    };
    if !pending.iter().any(is_copied) {
        return Duration::ZERO;
    }
    let bytes = run.history.load_sends().filter_map(|(_, send)| {
        let copies = copies.get(run.producer(send.record.producer)?.topic)?;
        Some((send.size as u64 + run.history.header_bytes(send.record) + RECORD_BYTES) * copies)
    });
    Duration::from_secs(bytes.sum::<u64>() / throttle.leader_rate.min(throttle.follower_rate).max(1))
}

/// How long the syncs take that have heaped up on the busiest disk when the load is over: those of `flush.messages` and `segment.ms`,
/// and those of each replica at its start and after each start of a broker.
fn time_for_syncs(run: &FinishedRun<'_>) -> Duration {
    let mut syncs: BTreeMap<NodeId, i64> = BTreeMap::new();
    let under_load =
        run.view.cluster_events.iter().skip_while(|it| it.what != ClusterEventKind::Phase(Phase::Load));
    let openings = 1 + under_load
        .map(|it| i64::from(it.what == ClusterEventKind::Started && it.node.is_some()))
        .sum::<i64>();
    for (partition, state) in &run.view.partitions {
        let Some(topic) = run.plan.topics.iter().find(|topic| topic.name == partition.topic) else {
            continue;
        };
        let Some((_, leader)) = state.legitimate_leader() else { continue };
        let by_count = leader.end().0 / topic.config.log.flush_messages.max(1);
        let batches = i64::try_from(leader.log.len()).unwrap_or(i64::MAX);
        let flushes = if run.plan.protocol.flushes == Flushes::Shared { 0 } else { by_count.min(batches) };
        let millis = i64::try_from(run.plan.run.duration.as_millis()).unwrap_or(i64::MAX);
        let rolls = (millis / topic.config.log.segment_millis.max(1)).min(leader.end().0);
        let own = flushes + rolls * SYNCS_TO_ROLL + openings * SYNCS_TO_OPEN;
        state.replicas.keys().for_each(|broker| *syncs.entry(*broker).or_default() += own);
    }
    let most = u32::try_from(syncs.into_values().max().unwrap_or(0)).unwrap_or(u32::MAX);
    let work = run.plan.cluster.disk.fsync.at(0.5).saturating_mul(most);
    work.saturating_sub(run.plan.run.duration)
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::PartitionIndex;
    use tribunal_engine::message::Acks;
    use tribunal_engine::offset::Offset;
    use tribunal_engine::time::Instant;

    use super::*;
    use crate::checker::sample::Sample;
    use crate::evidence::history::SendOutcome;
    use crate::evidence::view::ClusterEvent;

    fn orders() -> TopicPartition {
        TopicPartition::new("orders", 0)
    }

    /// The logs of broker 2 and of its leader end there.
    fn behind(own: i64, end: i64) -> Pending {
        let (follower, leader) = ((NodeId(2), Offset(own)), (NodeId(1), Offset(end)));
        Pending::Behind { partition: orders(), follower, leader }
    }

    fn uncommitted(high_watermark: i64, end: i64) -> Pending {
        Pending::Uncommitted { partition: orders(), high_watermark: Offset(high_watermark), end: Offset(end) }
    }

    #[test]
    fn a_cluster_that_came_back_is_held() {
        let mut sample = Sample::new();
        sample.recovery = Recovery::After(Duration::from_secs(2));
        let finding = sample.finish(Recovers);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn each_thing_that_is_pending_is_found() {
        let mut sample = Sample::new();
        sample.recovery = Recovery::Pending(vec![behind(40, 57), Pending::Probe]);
        let hasty = sample.finish(Recovers);
        assert_eq!(hasty.violated(), 0);
        assert!(
            hasty.undecided.is_some_and(|why| why.contains("ends at 40") && why.contains("raise `settle`"))
        );
        sample.plan.run.settle = sample.plan.recovery_time();
        let finding = sample.finish(Recovers);
        assert_eq!(finding.violated(), 2);
        assert_eq!(finding.violations[0].partition, Some(sample.partition));
        assert_eq!(finding.violations[1].partition, None);
    }

    /// Violations, and whether it is undecided. The time to settle is over at second 50. A client's last write to
    /// partition 0 was committed at `served`, and its send to `partition` has waited since `sent`.
    fn with_an_open_send(recovery: Recovery, served: u64, sent: u64, partition: i32) -> (u64, bool) {
        let finding = open_send(recovery, served, sent, partition).finish(Recovers);
        (finding.violated(), finding.undecided.is_some())
    }

    fn open_send(recovery: Recovery, served: u64, sent: u64, partition: i32) -> Sample {
        let second = |second: u64| Instant::START.after(Duration::from_secs(second));
        let mut sample = Sample::new();
        sample.plan.run.settle = sample.plan.recovery_time();
        sample.recovery = recovery;
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        sample.unknown(producer);
        sample.history.sends[0][0].completed = Some(second(served));
        let open = &mut sample.history.sends[0][1];
        (open.invoked, open.completed) = (second(sent), None);
        (open.placed, open.outcome) = (Some(PartitionIndex(partition)), SendOutcome::Pending);
        let state = sample.view.partitions.get_mut(&sample.partition).expect("the sample's partition");
        state.readable.push((second(served), Offset(1)));
        sample.view.take(&ClusterEvent {
            at: second(50),
            node: None,
            what: ClusterEventKind::Phase(Phase::FinalRead),
        });
        sample
    }

    #[test]
    fn a_probe_that_had_to_wait_for_a_backlog_is_not_stuck() {
        let violated = |sent: u64, probed: u64| {
            let mut sample = open_send(Recovery::Pending(vec![Pending::Probe]), 48, sent, 0);
            let probe = sample.producer(Acks::All);
            sample.unknown(probe);
            sample.history.producers[1].table = None;
            sample.history.sends[1][0].invoked = Instant::START.after(Duration::from_secs(probed));
            sample.finish(Recovers).violated()
        };
        assert_eq!(violated(5, 49), 0);
        assert_eq!(violated(5, 20), 1, "it had time enough");
        assert_eq!(violated(48, 49), 1, "no backlog explains why it came so late");
    }

    #[test]
    fn a_send_may_wait_behind_a_backlog_for_the_same_broker() {
        let violated = |leader: i32, is_backlog: bool| {
            let mut sample = open_send(Recovery::Unanswered(1), 48, 5, 1);
            let served = &mut sample.history.sends[0][0];
            if !is_backlog {
                served.invoked = served.completed.expect("it was answered");
            }
            let (other, state) =
                (TopicPartition::new("orders", 1), sample.view.partitions[&sample.partition].clone());
            sample.view.partitions.insert(other.clone(), state);
            sample.elect(1, 0, &[1, 2]);
            sample.partition = other;
            sample.elect(leader, 0, &[1, 2]);
            sample.finish(Recovers).violated()
        };
        assert_eq!(violated(1, true), 0);
        assert_eq!(violated(2, true), 1, "it has a connection of its own");
        assert_eq!(violated(1, false), 1, "new sends get through at once");
    }

    #[test]
    fn a_client_over_its_quota_does_not_make_a_moment_of_lag_a_standstill() {
        let violated = |quota: u64, served: u64| {
            let lag = vec![behind(1, 2)];
            let mut sample = open_send(Recovery::Pending(lag), served, 5, 1);
            sample.plan.producers[0].quota = Some(quota);
            sample.finish(Recovers).violated()
        };
        assert_eq!(violated(1_000, 48), 0);
        assert_eq!(violated(1_000_000, 48), 1, "it keeps within its quota");
        assert_eq!(violated(1_000, 20), 1, "the partition stands still");
    }

    #[test]
    fn a_send_that_ends_only_during_the_final_read_was_stuck() {
        let mut sample = Sample::new();
        sample.plan.run.settle = sample.plan.recovery_time();
        sample.recovery = Recovery::Unanswered(1);
        let producer = sample.producer(Acks::All);
        sample.unknown(producer);
        let at = sample.tick();
        sample.view.take(&ClusterEvent { at, node: None, what: ClusterEventKind::Phase(Phase::FinalRead) });
        sample.history.sends[0][0].completed = Some(sample.tick());
        assert_eq!(sample.finish(Recovers).violated(), 1);
    }

    #[test]
    fn writes_that_still_get_through_are_not_stuck() {
        let (held, undecided, broken) = ((0, false), (0, true), (1, false));
        let sends = || Recovery::Unanswered(1);
        assert_eq!(with_an_open_send(sends(), 48, 49, 1), held, "it was only just made");
        assert_eq!(with_an_open_send(sends(), 48, 5, 0), undecided, "it waits for its turn");
        assert_eq!(with_an_open_send(sends(), 48, 5, 1), broken, "only another partition is served");
        assert_eq!(with_an_open_send(sends(), 20, 5, 0), broken, "nothing has moved for long");
        assert_eq!(with_an_open_send(sends(), 20, 49, 0), broken, "its client tries in vain");
        let pending = |what: &Pending| Recovery::Pending(vec![what.clone()]);
        for lag in &[behind(1, 2), uncommitted(1, 2)] {
            assert_eq!(with_an_open_send(pending(lag), 48, 5, 0), undecided);
            assert_eq!(with_an_open_send(pending(lag), 20, 55, 0), broken, "the partition stands still");
        }
        assert_eq!(with_an_open_send(pending(&Pending::OutOfSync(orders(), NodeId(2))), 48, 5, 0), broken);
    }

    #[test]
    fn a_lag_is_as_old_as_the_first_batch_that_waits() {
        // Nothing was committed since second 20, and no send waits. The batches at 1 and 2 were written then.
        let violated = |lag: &Pending, written: [u64; 2]| {
            let mut sample = open_send(Recovery::Pending(vec![lag.clone()]), 20, 55, 0);
            sample.elect(1, 0, &[1, 2]);
            (1..3).for_each(|offset| sample.append(1, offset, offset, 0, true));
            let appends = &mut sample.view.partitions.get_mut(&orders()).expect("the sample's").appends;
            for (append, second) in appends.iter_mut().zip(written) {
                append.at = Instant::START.after(Duration::from_secs(second));
            }
            sample.finish(Recovers).violated()
        };
        for lag in &[behind(1, 3), uncommitted(1, 3)] {
            assert_eq!(violated(lag, [48, 49]), 0);
            assert_eq!(violated(lag, [21, 49]), 1, "only what heaps up behind it is new");
        }
    }

    #[test]
    fn a_backlog_that_moves_is_no_violation_beside_what_is_stuck() {
        let violated = |served: u64| {
            let pending = vec![behind(1, 2), Pending::Rebalance("billing".to_owned())];
            with_an_open_send(Recovery::Pending(pending), served, 5, 0)
        };
        assert_eq!(violated(48), (1, false));
        assert_eq!(violated(20), (3, false), "the follower and the send are stuck, too");
        let pending = Recovery::Pending(vec![behind(1, 2), Pending::Rebalance("billing".to_owned())]);
        assert_eq!(
            with_an_open_send(pending, 48, 49, 0),
            (1, false),
            "nor is a write that was only just made"
        );
    }

    #[test]
    fn a_follower_out_of_sync_is_stuck_unless_it_copies_what_has_waited() {
        let violated = |written: u64, copied: [u64; 3]| {
            let mut sample =
                open_send(Recovery::Pending(vec![Pending::OutOfSync(orders(), NodeId(2))]), 20, 55, 0);
            sample.elect(1, 0, &[1]);
            (1..4).for_each(|offset| sample.append(1, offset, offset, 0, true));
            (1..4).for_each(|offset| sample.append(2, offset, offset, 0, false));
            let appends = &mut sample.view.partitions.get_mut(&orders()).expect("the sample's").appends;
            for (append, second) in appends.iter_mut().zip([[10, 10, written], copied].concat()) {
                append.at = Instant::START.after(Duration::from_secs(second));
            }
            sample.finish(Recovers).violated()
        };
        assert_eq!(violated(10, [20, 32, 49]), 0);
        assert_eq!(violated(10, [18, 20, 32]), 1, "it has stopped");
        assert_eq!(violated(10, [47, 48, 49]), 1, "it was stuck until just now");
        assert_eq!(violated(48, [20, 32, 49]), 1, "it keeps up, and is not let in");
    }

    #[test]
    fn members_of_kip_848_get_the_time_for_two_heartbeats() {
        let seconds = |protocol: &str| {
            let group =
                format!("[consumer.audit]\nmembers = 1\nconfig = {{ \"group.protocol\" = \"{protocol}\" }}");
            let mut plan = crate::checker::sample::plan(&[("[consumer.audit]", group.as_str())]);
            let usual = plan.recovery_time();
            plan.cluster.config.group.consumer_heartbeat_interval += Duration::from_secs(3);
            plan.recovery_time().saturating_sub(usual).as_secs()
        };
        assert_eq!((seconds("consumer"), seconds("classic")), (6, 0));
    }

    #[test]
    fn long_pauses_get_their_time_and_a_run_waits_for_an_hour_unless_it_is_told_more() {
        let mut plan = Sample::new().plan;
        let usual = plan.recovery_time();
        plan.producers[0].config.linger = Duration::from_secs(2);
        assert_eq!(plan.recovery_time(), usual);
        plan.producers[0].config.linger = Duration::from_secs(12);
        assert_eq!(plan.recovery_time(), usual + Duration::from_secs(40));
        plan.run.settle_stated = false;
        assert_eq!(plan.settle_max(), plan.recovery_time());
        plan.producers[0].config.linger = Duration::from_millis(u64::MAX / 2);
        assert_eq!(plan.settle_max(), Duration::from_secs(3_600));
        (plan.run.settle, plan.run.settle_stated) = (Duration::from_secs(9_000), true);
        assert_eq!(
            (plan.settle_max(), plan.bearable(plan.recovery_time())),
            (plan.run.settle, plan.run.settle)
        );
    }

    #[test]
    fn followers_that_wait_for_more_bytes_than_they_take_get_their_time() {
        let seconds = |min_bytes: i32, max_bytes: i32| {
            let mut plan = Sample::new().plan;
            let usual = plan.recovery_time();
            plan.cluster.config.replica_fetch_min_bytes = min_bytes;
            plan.cluster.config.replica_fetch_max_bytes = max_bytes;
            plan.recovery_time().saturating_sub(usual).as_secs()
        };
        assert_eq!(seconds(2000, 200), 500, "500 records and their markers, half a second each");
        assert_eq!((seconds(1, 200), seconds(200, 200)), (0, 0), "who is behind is answered at once");
    }

    #[test]
    fn syncs_that_have_heaped_up_get_their_time_and_no_more() {
        let violated = |flush: i64, batches: i64, more: u64| {
            let mut sample = Sample::new();
            sample.plan =
                crate::checker::sample::plan(&[("brokers = 3", "brokers = 3\ndisk = { fsync = \"20ms\" }")]);
            sample.plan.topics[0].config.log.flush_messages = flush;
            sample.plan.run.duration = Duration::from_secs(10);
            sample.plan.run.settle = sample.plan.recovery_time() + Duration::from_secs(more);
            sample.elect(1, 0, &[1]);
            (0..batches).for_each(|offset| sample.append(1, offset, offset, 0, true));
            sample.recovery =
                Recovery::Pending(vec![Pending::OutOfSync(sample.partition.clone(), NodeId(2))]);
            sample.finish(Recovers).violated()
        };
        let batches = 3000 - SYNCS_TO_OPEN;
        assert_eq!(
            (violated(1, batches, 49), violated(1, batches, 50)),
            (0, 1),
            "60 s of syncs, 10 s of load"
        );
        assert_eq!(violated(1, 400, 0), 1, "the disk kept up");
        assert_eq!(violated(i64::MAX, 3000, 0), 1);
    }
}
