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
//! No setting says how long a backlog of writes takes. If nothing else is pending and they still get through, the run is
//! undecided, too. Sends that were only just made are no backlog: a group that works off its input may always have some.
//!
//! [`Plan::recovery_time`]: crate::scenario::Plan::recovery_time

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::config::throttle::{FOLLOWER_THROTTLED, LEADER_THROTTLED};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::Flushes;

use super::found::Found;
use super::{Case, Checker, Excuse, Finding, FinishedRun, Pending, Recovery, Violation, rule};
use crate::evidence::history::{Send, SendOutcome};
use crate::evidence::view::{GroupView, Phase, What, holds};
use crate::scenario::Guarantee;
use crate::scenario::plan::{ConsumerPlan, RECORD_BYTES, TopicPlan};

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
        let partitions = run.view.partitions.len() as u64;
        let pending = match run.recovery {
            Recovery::After(_) => Vec::new(),
            Recovery::Pending(pending) => pending.clone(),
            // Whoever sends more than its quota waits for longer and longer, in a cluster that is well.
            Recovery::Unanswered(_) if over_quota(run) => Vec::new(),
            Recovery::Unanswered(_) if writes(run, &[]) == Some(Writes::KeepUp) => Vec::new(),
            Recovery::Unanswered(sends) => vec![Pending::Sends(*sends)],
        };
        let (given, needed) = (
            run.plan.settle_max(),
            run.plan.recovery_time() + time_for_syncs(run) + time_for_throttle(run, &pending),
        );
        if let Some(first) = pending.first().filter(|_| given < needed || writes(run, &pending).is_some()) {
            let why = match given < needed {
                true => format!("with these settings recovery may take {} s", needed.as_secs() + 1),
                false => "writes have heaped up and are still being worked off".to_owned(),
            };
            let reason = format!("after {} s {first}; {why}: raise `settle` in [run]", given.as_secs());
            return Finding {
                undecided: Some(reason),
                ..found.finding(self.guarantee(), partitions, "partitions")
            };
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

    fn allowed_by(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Excuse> {
        // Every fault has been healed and every process runs again: only rot and what was lost stay.
        let Case::Pending(pending) = &violation.case else { return None };
        let about = pending.partition();
        let group = match pending {
            Pending::Rebalance(name) => run.plan.consumers.iter().find(|table| table.name == *name),
            _ => None,
        };
        run.quorum_lost()
            .or_else(|| run.fenced_again_and_again(run.end))
            .or_else(|| run.rot_in_the_way(pending))
            .or_else(|| run.voter_cannot_start(pending, run.end))
            // Such a partition keeps the run going to its last moment, at which any group may happen to rebalance.
            .or_else(|| {
                run.awaits_operator(
                    |partition| about.is_none_or(|about| about == partition),
                    (run.end, run.end),
                )
            })
            .or_else(|| {
                // A member that waits for the offsets of its group does not join it again.
                let table =
                    group.filter(|it| run.view.group_of(&it.name).is_some_and(GroupView::is_rebalancing))?;
                rule::group::waits_for_a_lost_end(run, table, run.end)
            })
            .or_else(|| run.restarts_for_refused_writes(group?, settled(run)?))
            .or_else(|| run.writes_with_an_old_epoch(group?, settled(run)?))
            .or_else(|| run.stopped_by_a_limit(group.map(|table| table.name.as_str())))
            .or_else(|| match pending {
                Pending::Sends(_) => all_wait_for_a_limit(run),
                Pending::Behind { partition, .. } | Pending::Uncommitted { partition, .. } => {
                    written_again_and_again(run, partition)
                }
                _ => None,
            })
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "the scenario has no partition".to_owned()
    }
}

/// Excuses the sends without an outcome if each is of a client that has a limit which is too tight.
fn all_wait_for_a_limit(run: &FinishedRun<'_>) -> Option<Excuse> {
    let waiting = waiting_within_quota(run, settled(run).unwrap_or(run.end));
    let tables: BTreeSet<Option<&str>> =
        waiting.iter().map(|send| Some(run.producer(send.record.producer)?.name)).collect();
    let excuses: Option<Vec<Excuse>> =
        tables.into_iter().map(|table| run.stopped_by_a_limit(table)).collect();
    excuses?.into_iter().next()
}

/// Excuses that a partition is not level at the end: a group with a limit that is too tight still tries to write the same results.
fn written_again_and_again(run: &FinishedRun<'_>, partition: &TopicPartition) -> Option<Excuse> {
    let last = run.partition(partition)?.appends.last()?;
    let is_written = settled(run)?.since(last.at) <= lately(run);
    let writes_there =
        |table: &&ConsumerPlan| table.output.as_ref().is_some_and(|to| to.topic == partition.topic);
    let mut groups = run.plan.consumers.iter().filter(writes_there);
    groups.find_map(|table| run.stopped_by_a_limit(Some(&table.name))).filter(|_| is_written)
}

/// What moved within so long before the time to settle was over is not stuck.
fn lately(run: &FinishedRun<'_>) -> Duration {
    run.plan.recovery_time() / 4
}

/// When the time to settle was over.
fn settled(run: &FinishedRun<'_>) -> Option<Instant> {
    run.view.happenings.iter().rfind(|it| it.what == What::Phase(Phase::FinalRead)).map(|it| it.at)
}

/// Whether a send had no outcome at a time. It may get one during the final read.
fn was_open(send: &Send, at: Instant) -> bool {
    send.invoked <= at
        && (send.outcome == SendOutcome::Pending || send.completed.is_some_and(|ended| ended > at))
}

/// How it stood with writes that still got through when the time to settle was over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Writes {
    /// Every send without an outcome was only just made.
    KeepUp,
    /// Some had waited for long, behind others.
    HeapedUp,
}

/// `None` if something is pending that writes under way do not explain, or if any of them were stuck: nothing had moved
/// for them in the last quarter of the time that recovery may take.
fn writes(run: &FinishedRun<'_>, pending: &[Pending]) -> Option<Writes> {
    let over = settled(run)?;
    let stretch = lately(run);
    let is_recent = |at: Instant| at <= over && over.since(at) <= stretch;
    // Under a backlog the replicas are level only now and then, and the probe waits for such a moment.
    let probe_is_new = || {
        let mut probes = run.history.sends.iter().flatten().filter(|send| !run.history.is_load(send.record));
        probes.next().is_some_and(|first| is_recent(first.invoked))
    };
    // A lag is no standstill if the high watermark has moved, or if the first batch that waits has only just been written.
    let moves = |name: &TopicPartition, first: Offset| {
        let Some(state) = run.partition(name) else { return false };
        let leader = state.legitimate_leader().map(|(leader, _)| leader);
        let written =
            state.appends.iter().rfind(|it| Some(it.broker) == leader && holds(&it.batch, first, None));
        state.readable.iter().any(|(at, _)| is_recent(*at)) || written.is_some_and(|it| is_recent(it.at))
    };
    let is_under_way = |what: &Pending| match what {
        Pending::Sends(_) => true,
        Pending::Probe => probe_is_new(),
        Pending::Behind { partition, follower: (_, first), .. }
        | Pending::Uncommitted { partition, high_watermark: first, .. } => moves(partition, *first),
        Pending::NoLeader(_) | Pending::OutOfSync(..) | Pending::Rebalance(_) | Pending::Operation(_) => {
            false
        }
    };
    if !pending.iter().all(is_under_way) {
        return None;
    }
    let sends = || run.history.load_sends().map(|(_, send)| send);
    let answered =
        || sends().filter(|send| send.acknowledged().is_some() && send.completed.is_some_and(is_recent));
    let mut served: BTreeSet<_> = answered()
        .flat_map(|send| [(send.record.producer, send.placed), (send.record.producer, None)])
        .collect();
    // A broker takes the requests of a connection one by one. Behind the backlog of one partition, the retries for its others
    // may time out again and again.
    let backlogs: BTreeSet<_> = answered()
        .filter(|send| !is_recent(send.invoked))
        .filter_map(|send| Some((send.record.producer, send.acknowledged()?.0)))
        .collect();
    let leader = |name: &TopicPartition| Some(run.partition(name)?.legitimate_leader()?.0);
    for (producer, busy) in backlogs {
        let beside =
            run.view.partitions.keys().filter(|it| it.topic == busy.topic && leader(it) == leader(busy));
        served.extend(beside.map(|it| (producer, Some(it.partition))));
    }
    let mut state = Writes::KeepUp;
    for send in waiting_within_quota(run, over) {
        // An old send must be in a queue that moves. A new one may be its client's first for the partition.
        let is_old = !is_recent(send.invoked);
        if !served.contains(&(send.record.producer, send.placed.filter(|_| is_old))) {
            return None;
        }
        if is_old {
            state = Writes::HeapedUp;
        }
    }
    // Without a backlog it is the cluster that took so long.
    (state == Writes::HeapedUp || !pending.contains(&Pending::Probe)).then_some(state)
}

/// How long it may take to copy all that was written to topics with throttled replicas, to every replica; nothing if no
/// such copy is pending.
fn time_for_throttle(run: &FinishedRun<'_>, pending: &[Pending]) -> Duration {
    let throttle = &run.plan.cluster.config.throttle;
    let is_throttled = |topic: &&TopicPlan| {
        [LEADER_THROTTLED, FOLLOWER_THROTTLED].iter().any(|name| topic.properties.contains_key(*name))
    };
    let copies: BTreeMap<_, _> =
        run.plan.topics.iter().filter(is_throttled).map(|it| (&it.name, it.replication)).collect();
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
        Some((send.size as u64 + RECORD_BYTES) * u64::from(copies.unsigned_abs()))
    });
    Duration::from_secs(bytes.sum::<u64>() / throttle.leader_rate.min(throttle.follower_rate).max(1))
}

/// How long the syncs take that have heaped up on the busiest disk when the load is over: those of `flush.messages` and `segment.ms`,
/// and those of each replica at its start and after each start of a broker.
fn time_for_syncs(run: &FinishedRun<'_>) -> Duration {
    let mut syncs: BTreeMap<NodeId, i64> = BTreeMap::new();
    let under_load = run.view.happenings.iter().skip_while(|it| it.what != What::Phase(Phase::Load));
    let openings =
        1 + under_load.map(|it| i64::from(it.what == What::Started && it.node.is_some())).sum::<i64>();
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

/// Whether all sends without an outcome are of clients that send more than their quota.
fn over_quota(run: &FinishedRun<'_>) -> bool {
    waiting_within_quota(run, settled(run).unwrap_or(run.end)).is_empty()
}

/// The sends that had no outcome at a time, but for those of clients that send more than their quota.
fn waiting_within_quota<'a>(run: &'a FinishedRun<'_>, at: Instant) -> Vec<&'a Send> {
    let is_over = |table: &str| {
        let own = run.plan.producers.iter().find(|producer| producer.name == table);
        own.is_some_and(|producer| producer.exceeded_quota().is_some())
    };
    let waiting = run.history.load_sends().filter(|(_, send)| was_open(send, at));
    waiting.filter(|(info, _)| !info.table.as_deref().is_some_and(is_over)).map(|(_, send)| send).collect()
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::PartitionIndex;
    use tribunal_engine::message::Acks;
    use tribunal_engine::offset::Offset;

    use super::*;
    use crate::checker::sample::Sample;
    use crate::evidence::view::Happening;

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
        sample.view.take(&Happening { at: second(50), node: None, what: What::Phase(Phase::FinalRead) });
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
        sample.view.take(&Happening { at, node: None, what: What::Phase(Phase::FinalRead) });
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
