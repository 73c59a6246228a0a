//! Each watchdog is silent on a correct run, and reports the harm that is put into the evidence of that run.

use bytes::Bytes;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::event::{ElectionReason, Event, TruncationReason};
use tribunal_engine::id::NodeId;
use tribunal_engine::message::ApiKey;
use tribunal_engine::offset::Offset;
use tribunal_engine::record::batches;

use super::*;
use crate::evidence::fault::FaultTarget;
use crate::evidence::history::{Send, SendFailure, SendOutcome};
use crate::evidence::journal::Refusal;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, Rebalance};
use crate::judge::measure::{RunFacts, Span, decide, measure};
use crate::judge::state::State;
use crate::sample::orders;

/// The timeouts add up to about 13 s.
const SCENARIO: &str = r#"format = 1
name = "Watched"
expect = [{ that = "slow == 0" }]
run = { duration = "50s", network = "direct" }
topic.orders = { replication = 3, config = { "min.insync.replicas" = 2 } }
fault.crash = { at = "2s", action = "crash", target = "leader(orders/0)", for = "3s" }
fault.restart = { at = "3s", action = "restart", target = "consumer audit", for = "1s" }

[cluster.config]
"broker.session.timeout.ms" = 1000
"broker.heartbeat.interval.ms" = 200
"replica.lag.time.max.ms" = 1000
"replica.socket.timeout.ms" = 1000
"controller.socket.timeout.ms" = 1000
"offsets.topic.num.partitions" = 1

[producer.shop]
topic = "orders"
rate = "4/s"
config = { "delivery.timeout.ms" = 3000, CLIENT }

[consumer.audit]
topics = ["orders"]
config = { CLIENT }

[consumer.billing]
topics = ["orders"]
members = 1
config = { "session.timeout.ms" = 6000, "heartbeat.interval.ms" = 1000, "max.poll.interval.ms" = 6000, CLIENT }
"#;
const CLIENT: &str = r#""request.timeout.ms" = 1000, "socket.connection.setup.timeout.ms" = 1000, "socket.connection.setup.timeout.max.ms" = 1000"#;

struct Case {
    plan: Plan,
    run: RunOutcome,
}

impl Case {
    fn new() -> Case {
        Case::of(SCENARIO)
    }

    /// With a fault that begins after 10 s and lasts, and perhaps a bug.
    fn with(fault: &str, protocol: &str) -> Case {
        let more = format!(
            "fault.lasting = {{ at = \"10s\", {fault} }}\n[cluster]\nprotocol = \"{protocol}\"\n[cluster.config]"
        );
        Case::of(&SCENARIO.replace("[cluster.config]", &more))
    }

    fn of(scenario: &str) -> Case {
        let text = scenario.replace("CLIENT", CLIENT);
        let (mut scenario, _) =
            tribunal_scenario::parse("watched.toml", &text).unwrap_or_else(|problems| panic!("{problems}"));
        let plan = scenario.variants.remove(0);
        let run = crate::run::run_for_campaign(&plan, 1);
        Case { plan, run }
    }

    /// So many seconds into the load.
    fn at(&self, seconds: u64) -> Instant {
        self.run.load().0.after(Duration::from_secs(seconds))
    }

    fn happens(&mut self, seconds: u64, event: Event) {
        let at = self.at(seconds);
        let place = self.run.view.cluster_events.partition_point(|it| it.at <= at);
        self.run
            .view
            .cluster_events
            .insert(place, ClusterEvent { at, node: Some(NodeId(1)), what: ClusterEventKind::Event(event) });
    }

    fn sends(&mut self, from: u64, to: u64) -> impl Iterator<Item = &mut Send> {
        let span = self.at(from)..self.at(to);
        self.run.history.sends.iter_mut().flatten().filter(move |send| span.contains(&send.invoked))
    }

    fn fail_sends(&mut self, from: u64, to: u64) {
        self.sends(from, to).for_each(|send| {
            send.outcome = SendOutcome::Failed(SendFailure::refused(ErrorCode::NotEnoughReplicas));
        });
    }

    fn reported_with(&self, measured: &Measured) -> Vec<&'static str> {
        alarms(&self.plan, &self.run, measured).iter().map(|alarm| alarm.watchdog.name()).collect()
    }

    fn reported(&self) -> Vec<&'static str> {
        self.reported_with(&measure(&self.plan, &self.run))
    }
}

const NOTHING: [&str; 0] = [];

#[test]
fn a_cluster_that_recovers_is_not_slow_and_a_restarted_consumer_reads_again() {
    let case = Case::new();
    assert_eq!(case.reported(), NOTHING);
    let measured = measure(&case.plan, &case.run);
    let (_, outage) = measured.longest_read_outage().expect("the consumer was away");
    assert!(outage.length() < Duration::from_secs(3), "{outage:?}");
}

#[test]
fn a_run_that_is_watched_only_in_part_leaves_slow_undecided() {
    let decided = |case: Case| {
        let mut measured = measure(&case.plan, &case.run);
        measured.alarms = Some(alarms(&case.plan, &case.run, &measured));
        let condition = tribunal_scenario::expr::parse("slow == 0").expect("a condition");
        decide(&case.plan, RunFacts { run: &case.run, measured: &measured }, &condition)
    };
    assert_eq!(decided(Case::new()), Ok(Some(true)));
    let damaged = decided(Case::with(r#"action = "disk-corrupt", target = "disk(broker 1)""#, "safe"));
    assert!(damaged.as_ref().is_err_and(|why| why.starts_with("watchdogs were off from")), "{damaged:?}");
}

#[test]
fn writes_that_fail_for_longer_than_all_timeouts_are_a_stall() {
    let mut case = Case::new();
    case.fail_sends(20, 28);
    assert_eq!(case.reported(), NOTHING);
    case.fail_sends(28, 45);
    assert_eq!(case.reported(), ["write-stall"]);
    // A consumer that is away is no reason, but time does not count while the producer is.
    case.run.faults[1].ended = Some(case.at(40));
    assert_eq!(case.reported(), ["write-stall"]);
    case.run.faults[1].targets = vec![FaultTarget::Client("shop-0".to_owned())];
    assert_eq!(case.reported(), NOTHING);
}

#[test]
fn a_partition_to_which_nobody_writes_does_not_stall() {
    let case = Case::new();
    let mut measured = measure(&case.plan, &case.run);
    let outage = Span { start: case.at(20), end: case.at(45) };
    measured.partitions.get_mut(&orders()).expect("measured").outages.push(outage);
    assert_eq!(case.reported_with(&measured), NOTHING);
}

#[test]
fn a_consumer_that_gets_nothing_stalls() {
    let case = Case::new();
    let mut measured = measure(&case.plan, &case.run);
    let outage = Span { start: case.at(20), end: case.at(45) };
    measured.readers.values_mut().next().expect("a consumer").outages.push(outage);
    assert_eq!(case.reported_with(&measured), ["read-stall"]);
}

#[test]
fn a_replica_that_does_not_rejoin_stalls() {
    let mut case = Case::new();
    let restarted = case.at(5);
    case.run.view.cluster_events.retain(|it| {
        it.at < restarted || !matches!(it.what, ClusterEventKind::Event(Event::IsrChanged { .. }))
    });
    assert_eq!(case.reported(), ["replica-stall"]);
}

#[test]
fn an_unknown_outcome_needs_a_fault() {
    let mut case = Case::new();
    for (from, reported) in [(6, NOTHING.as_slice()), (40, &["unknown-outcome"])] {
        case.sends(from, 50).next().expect("a send").outcome =
            SendOutcome::Unknown(SendFailure::unanswered());
        assert_eq!(case.reported(), reported);
    }
}

#[test]
fn a_broker_is_fenced_only_after_a_fault() {
    let mut case = Case::new();
    for (seconds, reported) in [(10, NOTHING.as_slice()), (40, &["needless-election"])] {
        case.happens(seconds, Event::BrokerFenced { broker: NodeId(2) });
        assert_eq!(case.reported(), reported);
    }
}

#[test]
fn a_group_rebalances_only_after_a_fault() {
    let mut case = Case::new();
    for (seconds, reported) in [(10, NOTHING.as_slice()), (45, &["needless-rebalance"])] {
        let began = case.at(seconds);
        let group = case.run.view.groups.get_mut("billing").expect("the group");
        group.rebalances.push(Rebalance {
            began,
            epoch: 9,
            why: "member-joined".to_owned(),
            ended: Some(began),
        });
        assert_eq!(case.reported(), reported);
    }
}

#[test]
fn a_third_truncation_in_one_epoch_is_reported() {
    let mut case = Case::new();
    let reason = TruncationReason::ToHighWatermark;
    let truncated = Event::Truncated { partition: orders(), from: Offset(9), to: Offset(8), reason };
    case.happens(30, truncated.clone());
    assert_eq!(case.reported(), NOTHING);
    case.happens(31, truncated.clone());
    case.happens(32, truncated);
    assert_eq!(case.reported(), ["repeated-truncation"]);
}

#[test]
fn a_fenced_broker_must_not_be_elected() {
    let mut case = Case::new();
    let (leader, isr) = (Some(NodeId(2)), [1, 2, 3].map(NodeId).to_vec());
    let reason = ElectionReason::Preferred;
    case.happens(
        11,
        Event::LeaderElected { partition: orders(), leader, epoch: LeaderEpoch(9), isr, reason },
    );
    assert_eq!(case.reported(), NOTHING);
    case.happens(10, Event::BrokerFenced { broker: NodeId(2) });
    assert_eq!(case.reported(), ["fenced-leader"]);
}

#[test]
fn a_missing_batch_is_a_gap_in_the_sequence_numbers() {
    let mut case = Case::new();
    let log = case.run.replica_logs.get_mut(&(orders(), NodeId(1))).expect("a log");
    let mut all: Vec<Bytes> = batches(log.clone()).map(|batch| batch.expect("intact").to_bytes()).collect();
    all.remove(all.len() - 5);
    *log = all.concat().into();
    assert_eq!(case.reported(), ["sequence-gap"]);
}

fn cut(one: &str, other: &str) -> String {
    format!(r#"action = "partition", side-a = "{one}", side-b = "{other}""#)
}

#[test]
fn writes_must_resume_during_a_partition_that_leaves_enough_replicas() {
    let fault = cut("leader(orders/0)", "any-follower(orders/0)");
    assert_eq!(Case::with(&fault, "safe").reported(), NOTHING);
    assert_eq!(Case::with(&fault, "lagging-follower-stays-in-isr").reported(), ["write-stall"]);
}

#[test]
fn a_partition_that_kafka_cannot_work_around_is_no_stall() {
    for other in ["followers(orders/0)", "producer shop"] {
        let case = Case::with(&cut("leader(orders/0)", other), "safe");
        let measured = measure(&case.plan, &case.run);
        assert!(
            measured.longest_outage().is_some_and(|(_, it)| it.length() > Duration::from_secs(30)),
            "{other}"
        );
        assert_eq!(case.reported_with(&measured), NOTHING, "{other}");
        let stall = write_stall(&case.plan, &case.run, &measured);
        assert!(stall.is_none_or(|it| it.length < Duration::from_secs(5)), "{other}");
    }
}

#[test]
fn a_paused_leader_stalls_writes_until_it_is_replaced_and_readers_must_follow() {
    let case = Case::with(r#"action = "pause", target = "leader(orders/0)""#, "safe");
    let mut measured = measure(&case.plan, &case.run);
    let stall = write_stall(&case.plan, &case.run, &measured).expect("a session has to end");
    assert!((1..6).contains(&stall.length.as_secs()), "{stall:?}");
    assert_eq!(case.reported_with(&measured), NOTHING);
    let outage = Span { start: case.at(20), end: case.at(45) };
    measured.readers.values_mut().next().expect("a consumer").outages.push(outage);
    assert_eq!(case.reported_with(&measured), ["read-stall"]);
}

#[test]
fn a_stall_counts_during_a_fault_whose_effect_is_not_known() {
    let case = Case::with(r#"action = "disk-stall", target = "disk(leader(orders/0))""#, "safe");
    let measured = measure(&case.plan, &case.run);
    let stall = write_stall(&case.plan, &case.run, &measured).expect("nothing is written");
    assert_eq!(Some(stall.length), measured.longest_outage().map(|(_, it)| it.length()));
    assert_eq!(case.reported_with(&measured), NOTHING);
}

#[test]
fn a_leader_with_enough_replicas_in_sync_must_not_refuse_writes() {
    let fault = r#"action = "slow-link", target = "link(all-brokers, all-controllers)", latency = "150ms" }
fault.cut = { at = "12s", for = "4s", action = "partition", side-a = "leader(orders/0)", side-b = "any-follower(orders/0)""#;
    assert_eq!(Case::with(fault, "safe").reported(), NOTHING);
    assert_eq!(Case::with(fault, "writes-refused-during-isr-change").reported(), ["needless-refusal"]);
}

#[test]
fn other_errors_need_a_reason_too() {
    let mut case = Case::new();
    let leader = State::at(&case.run.view, case.at(40)).partitions[&orders()].leader.expect("a leader");
    let follower = NodeId(leader.0 % 3 + 1);
    for (seconds, node, api, error, is_needless) in [
        (40, leader, ApiKey::Produce, ErrorCode::NotLeaderOrFollower, true),
        (40, follower, ApiKey::Produce, ErrorCode::NotLeaderOrFollower, false),
        (40, leader, ApiKey::Fetch, ErrorCode::OffsetOutOfRange, true),
        (40, follower, ApiKey::Fetch, ErrorCode::OffsetOutOfRange, false),
        (40, leader, ApiKey::OffsetCommit, ErrorCode::CoordinatorNotAvailable, true),
        (6, leader, ApiKey::OffsetCommit, ErrorCode::CoordinatorNotAvailable, false),
        (3, follower, ApiKey::EndTxn, ErrorCode::UnknownServerError, true),
    ] {
        let (at, partition) = (case.at(seconds), Some(orders()));
        case.run.view.journal.refusals =
            vec![Refusal { asked: at, at, node, api, partition, is_transactional: false, error }];
        assert_eq!(case.reported() == ["needless-refusal"], is_needless, "{error:?} at {seconds} s");
    }
}
