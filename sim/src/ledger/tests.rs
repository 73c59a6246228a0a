//! The ledger of runs made by hand.

use proptest::prelude::*;
use tribunal_engine::epoch::{BrokerEpoch, LeaderEpoch};
use tribunal_engine::event::{BatchId, ElectionReason, Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_engine::variant::{EligibleLeaders, LastResort};
use tribunal_results::Cause;
use tribunal_scenario::Guarantee;
use tribunal_scenario::file_loss::FileLossKind;

use super::*;
use crate::checker::sample::Sample;
use crate::evidence::damage::{Damage, DamageKind};
use crate::evidence::view::{ClusterEventKind, PartitionView};

const FLUSH: &str = "log.flush.interval.messages (default)";
const CORRUPT: &str = "disk-corrupt (rare hardware)";
const METADATA: &str = "__cluster_metadata-0/0.log";

/// The entries that may explain a violation, each as its kind, its offsets and its permit.
fn entries(sample: &Sample) -> Vec<String> {
    let ledger = sample.ledger();
    let notable =
        ledger.entries().filter(|entry| entry.permit.as_ref().is_none_or(|permit| permit.why != Why::Passes));
    let words = notable.map(|entry| {
        let offsets = |places: &Places| {
            places.offsets().map_or_else(String::new, |it| format!(" {}..{}", it.start, it.end))
        };
        let harm = match &entry.harm {
            Harm::Dropped(places) => format!("dropped{}", offsets(places)),
            Harm::Lost(places) => format!("lost{}", offsets(places)),
            Harm::Forked(places) => format!("forked{}", offsets(places)),
            Harm::Corrupted { is_served, .. } => if *is_served { "served" } else { "corrupted" }.to_owned(),
            Harm::Unavailable { .. } => "unavailable".to_owned(),
            Harm::Expired => "expired".to_owned(),
            Harm::Misdecided { .. } => "misdecided".to_owned(),
        };
        format!(
            "{harm}: {}",
            entry
                .permit
                .as_ref()
                .map_or_else(|| "BROKEN".to_owned(), |permit| Cause::listed(&permit.causes()))
        )
    });
    words.collect()
}

/// Broker 1 leads a log of this topic in epoch 0. Offsets 0 to 9 are committed on all three replicas.
fn committed_in(topic: &str) -> Sample {
    let mut sample = Sample::new();
    sample.plan.cluster.config.topic_defaults.min_insync_replicas = 2;
    sample.partition = TopicPartition::new(topic, 0);
    // The sample looks up where a log ends.
    sample.view.partitions.get_or_insert_with(&sample.partition, || PartitionView::new(2));
    sample.elect(1, 0, &[1, 2, 3]);
    (1..=3).for_each(|broker| sample.append(broker, 0, 4, 0, broker == 1));
    (1..=3).for_each(|broker| sample.append(broker, 5, 9, 0, broker == 1));
    sample.high_watermark(1, 10);
    sample
}

fn committed() -> Sample {
    committed_in("orders")
}

fn recovers(sample: &mut Sample, broker: i32, end: i64) {
    sample.event(broker, Event::Recovered { partition: sample.partition.clone(), end: Offset(end) });
}

fn leads(sample: &mut Sample, reason: ElectionReason, broker: i32, epoch: i32, end: i64) {
    let (partition, epoch, isr) = (sample.partition.clone(), LeaderEpoch(epoch), vec![NodeId(broker)]);
    let leader = Some(NodeId(broker));
    sample.event(
        100,
        Event::LeaderElected { partition: partition.clone(), leader, epoch, isr: isr.clone(), reason },
    );
    sample.event(broker, Event::BecameLeader { partition, epoch, start: Offset(end), isr });
}

fn has_no_leader(sample: &mut Sample) {
    let (partition, reason) = (sample.partition.clone(), ElectionReason::LeaderLost);
    sample.event(
        100,
        Event::LeaderElected { partition, leader: None, epoch: LeaderEpoch(1), isr: Vec::new(), reason },
    );
}

fn fate(sample: &Sample, epoch: i32, offset: i64) -> Fate {
    sample.ledger().fate(&sample.partition, Place { epoch: LeaderEpoch(epoch), offset: Offset(offset) })
}

#[test]
fn logs_differ_only_in_the_names_of_their_settings() {
    let all = [
        ("orders", "replication.factor=3"),
        ("__consumer_offsets", "offsets.topic.replication.factor=3"),
        ("__transaction_state", "transaction.state.log.replication.factor=3"),
    ];
    for (topic, replication) in all {
        let after = |kind: DamageKind, brokers: &[i32]| {
            let mut sample = committed_in(topic);
            brokers.iter().for_each(|broker| sample.process(*broker, ClusterEventKind::Crashed));
            brokers.iter().for_each(|broker| sample.damage(*broker, &sample.segment(), kind));
            recovers(&mut sample, 1, 0);
            leads(&mut sample, ElectionReason::LastKnownLeader, 1, 1, 0);
            entries(&sample)
        };
        assert_eq!(after(DamageKind::Unflushed, &[1, 2, 3]), [format!("lost 0..10: {FLUSH}")]);
        assert_eq!(after(DamageKind::FlushLied, &[1, 2, 3]), ["lost 0..10: fsync-lies (faulty hardware)"]);
        assert_eq!(
            after(DamageKind::Removed(FileLossKind::Disk), &[1, 2, 3]),
            [format!("lost 0..10: {replication}")]
        );
        assert_eq!(after(DamageKind::Unflushed, &[1, 2]), ["lost 0..10: BROKEN"], "broker 3 was in sync");
    }
}

#[test]
fn the_first_lost_record_decides() {
    let after = |truncated: i64| {
        let mut sample = committed();
        (1..=3).for_each(|broker| sample.power_cycle(broker, 5));
        sample.truncate(1, truncated);
        sample.elects_last_known(1, 1);
        entries(&sample)
    };
    assert_eq!(after(5), [format!("lost 5..10: {FLUSH}")]);
    assert_eq!(after(0), ["lost 0..10: BROKEN"]);
}

#[test]
fn a_power_loss_does_not_explain_that_durable_records_are_gone() {
    let after = |end: i64| {
        let mut sample = committed();
        for broker in 1..=3 {
            sample.process(broker, ClusterEventKind::PowerLost);
            let damage = Damage::anywhere(
                sample.tick(),
                NodeId(broker),
                "orders-0/5.log".into(),
                DamageKind::Unflushed,
            );
            sample.report(damage);
            recovers(&mut sample, broker, end);
        }
        sample.elects_last_known(1, 1);
        entries(&sample)
    };
    assert_eq!(after(5), [format!("lost 5..10: {FLUSH}")]);
    assert_eq!(after(0), ["lost 0..10: BROKEN"]);
}

#[test]
fn one_permitted_loss_does_not_permit_the_next() {
    let mut sample = committed();
    (1..=3).for_each(|broker| sample.power_cycle(broker, 5));
    sample.elects_last_known(1, 1);
    (1..=2).for_each(|broker| sample.append(broker, 5, 7, 1, broker == 1));
    sample.in_sync(&[1, 2]);
    sample.high_watermark(1, 8);
    sample.elect(3, 2, &[3]);
    assert_eq!(entries(&sample), [format!("lost 5..10: {FLUSH}"), "lost 5..8: BROKEN".to_owned()]);
    assert_eq!(fate(&sample, 0, 4), Fate::Stands);
    assert!(
        matches!((fate(&sample, 0, 5), fate(&sample, 1, 5)), (Fate::Gone(first), Fate::Gone(second)) if first < second)
    );
    assert_eq!(fate(&sample, 1, 8), Fate::Unknown);
}

#[test]
fn what_was_never_committed_is_dropped_and_what_a_deposed_leader_commits_is_forked() {
    let mut sample = committed();
    sample.append(1, 10, 11, 0, true);
    assert_eq!(fate(&sample, 0, 10), Fate::Pending);
    sample.elects_uncleanly(3, 1);
    sample.append(1, 12, 12, 0, true);
    sample.high_watermark(1, 12);
    sample.high_watermark(1, 13);
    let forked = "forked 10..13: unclean.leader.election.enable=true";
    assert_eq!(entries(&sample), ["dropped 10..12: acks=1", "dropped 12..13: acks=1", forked]);
    let ledger = sample.ledger();
    let taker = ledger
        .taker(&sample.partition, Place { epoch: LeaderEpoch(0), offset: Offset(10) })
        .expect("it is gone");
    assert!(matches!(taker.harm, Harm::Forked(_)));
    assert_eq!(taker.fault, Some(0), "the pause of its leader");

    sample.plan.topics[0].config.unclean_leader_election_enable = false;
    assert_eq!(entries(&sample)[2], "forked 10..13: BROKEN");
}

#[test]
fn a_leader_that_hears_of_its_election_too_late_forks_from_where_its_log_ends() {
    let mut sample = committed();
    sample.truncate(3, 5);
    let (partition, leader, isr) = (sample.partition.clone(), Some(NodeId(3)), vec![NodeId(3)]);
    sample.event(
        100,
        Event::LeaderElected {
            partition,
            leader,
            epoch: LeaderEpoch(1),
            isr,
            reason: ElectionReason::Unclean,
        },
    );
    sample.elects_uncleanly(2, 2);
    sample.became_leader(3, 1);
    sample.append(3, 5, 6, 1, true);
    sample.high_watermark(3, 7);
    assert_eq!(
        entries(&sample),
        ["dropped 5..7: acks=1", "forked 5..7: unclean.leader.election.enable=true"]
    );
}

#[test]
fn a_later_leader_brings_records_back() {
    let mut sample = committed();
    sample.truncate(3, 5);
    sample.elects_uncleanly(3, 1);
    sample.append(3, 5, 6, 1, true);
    sample.elects_uncleanly(2, 2);
    assert_eq!(fate(&sample, 0, 9), Fate::Pending);
    let place = Place { epoch: LeaderEpoch(0), offset: Offset(9) };
    assert!(
        sample
            .ledger()
            .ever_taken_by(&sample.partition, place)
            .is_some_and(|entry| matches!(entry.harm, Harm::Lost(_)))
    );
    assert!(matches!(fate(&sample, 1, 5), Fate::Gone(_)));
}

#[test]
fn a_power_loss_may_undo_a_truncation() {
    let mut sample = committed();
    sample.append(1, 10, 14, 0, true);
    sample.elect(2, 1, &[2, 3]);
    sample.truncate(1, 10);
    [2, 1].into_iter().for_each(|broker| sample.append(broker, 10, 11, 1, broker == 2));
    sample.in_sync(&[1, 2]);
    sample.high_watermark(2, 12);
    sample.process(2, ClusterEventKind::Crashed);
    sample.process(1, ClusterEventKind::PowerLost);
    sample.damage(1, &sample.segment(), DamageKind::Unflushed);
    sample.event(
        1,
        Event::RecoveredEpoch { partition: sample.partition.clone(), epoch: LeaderEpoch(0), end: Offset(15) },
    );
    recovers(&mut sample, 1, 15);
    sample.elects_last_known(1, 2);
    assert_eq!(entries(&sample), ["dropped 10..15: acks=1".to_owned(), format!("lost 10..12: {FLUSH}")]);
}

#[test]
fn without_eligible_replicas_one_copy_is_enough() {
    let mut sample = committed();
    sample.in_sync(&[1]);
    sample.power_cycle(1, 5);
    sample.elect(1, 1, &[1]);
    assert_eq!(entries(&sample), ["lost 5..10: BROKEN"]);
    sample.plan.protocol.eligible_leaders = EligibleLeaders::Off;
    assert_eq!(entries(&sample), ["lost 5..10: eligible.leader.replicas.version=0"]);
}

#[test]
fn records_before_a_wrong_log_start_offset_are_lost_only_to_damage() {
    let after = |file: &str| {
        let mut sample = committed();
        sample.rots(2, file);
        sample.process(2, ClusterEventKind::Crashed);
        recovers(&mut sample, 2, 10);
        sample.starts_at(2, 8);
        sample.elect(2, 1, &[2, 3]);
        entries(&sample)
    };
    assert_eq!(after("orders-0/log-start-offset-checkpoint"), [format!("lost 0..8: {CORRUPT}")]);
    assert_eq!(after("orders-0/0.index"), [""; 0], "the rule for retention checks each deleted record");
}

#[test]
fn a_retry_that_is_acknowledged_below_the_log_start_offset_is_put_down_to_retention() {
    let mut sample = committed();
    sample.append(1, 10, 10, 0, true);
    sample.elect(2, 1, &[2, 3]);
    sample.append(2, 10, 10, 1, true);
    sample.high_watermark(2, 11);
    for broker in [2, 1] {
        sample.event(broker, Event::LogStart { partition: sample.partition.clone(), log_start: Offset(11) });
    }
    sample.elect(1, 2, &[1, 2]);
    sample.acknowledge(1, 10, 2, Acks::All, &[1, 2]);
    assert_eq!(entries(&sample)[1], "forked 10..11: BROKEN", "nothing is a week old");
    sample.plan.topics[0].config.log.retention_millis = 1;
    assert_eq!(entries(&sample)[1], "forked 10..11: retention.ms=1");
}

#[test]
fn corruption_reaches_clients_when_its_replica_leads() {
    let mut sample = committed();
    sample.rots(2, "orders-0/0.log");
    sample.rots(2, "orders-0/0.txnindex");
    assert_eq!(entries(&sample), [format!("corrupted: {CORRUPT}"), format!("corrupted: {CORRUPT}")]);
    sample.elect(2, 1, &[2, 3]);
    assert_eq!(entries(&sample).len(), 3, "it reads its index only when it starts");
    sample.process(2, ClusterEventKind::Crashed);
    recovers(&mut sample, 2, 10);
    sample.elect(2, 2, &[2, 3]);
    assert_eq!(entries(&sample)[2..], [format!("served: {CORRUPT}"), format!("served: {CORRUPT}")]);
}

#[test]
fn a_transaction_coordinator_may_answer_from_what_the_next_one_lacks() {
    let mut sample = committed_in("__transaction_state");
    (1..=2).for_each(|broker| sample.append(broker, 10, 10, 0, broker == 1));
    leads(&mut sample, ElectionReason::LeaderLost, 2, 1, 11);
    leads(&mut sample, ElectionReason::LeaderLost, 3, 2, 10);
    assert_eq!(
        entries(&sample),
        ["misdecided: two transaction coordinator failovers in a row", "dropped 10..11: acks=1"]
    );
}

#[test]
fn a_partition_may_be_without_a_leader_only_until_the_cluster_has_recovered() {
    let after = |seconds: u64| {
        let mut sample = committed();
        sample.fault("action = \"crash\", target = \"broker 1\"", &[1], None);
        has_no_leader(&mut sample);
        sample.time_is(seconds * 1_000);
        sample.elect(1, 2, &[1, 2]);
        sample
    };
    let recovery = Sample::new().plan.recovery_time().as_secs();
    assert_eq!(entries(&after(recovery - 1)), [""; 0]);
    assert_eq!(entries(&after(recovery + 2)), ["unavailable: BROKEN"]);
    assert_eq!(
        after(recovery + 2).judged(Guarantee::Recovers),
        "Broken",
        "although it has a leader at the end"
    );
}

#[test]
fn an_operator_has_to_elect_only_if_faults_damaged_every_replica_that_counts() {
    let awaited = |brokers: &[i32]| {
        let mut sample = committed();
        sample.plan.protocol.last_resort = LastResort::LongestLog;
        brokers.iter().for_each(|broker| sample.power_cycle(*broker, 0));
        has_no_leader(&mut sample);
        sample.event(100, Event::LeaderAwaited { partition: sample.partition.clone(), of: Vec::new() });
        entries(&sample).contains(&"unavailable: protocol=longest-log-leads".to_owned())
    };
    assert!(awaited(&[1, 2, 3]));
    assert!(!awaited(&[1, 2]));
}

#[test]
fn a_partition_may_wait_for_eligible_replicas_only_if_a_reassignment_removed_them() {
    let waits = |eligible: i32| {
        let mut sample = committed();
        sample.fault("action = \"reassign\", partition = \"orders/0\", replicas = [1]", &[], None);
        sample.event(
            100,
            Event::EligibleLeadersChanged {
                partition: sample.partition.clone(),
                elr: vec![NodeId(eligible)],
            },
        );
        has_no_leader(&mut sample);
        entries(&sample).iter().any(|entry| entry.starts_with("unavailable: reassign"))
    };
    assert!(waits(2));
    assert!(!waits(1));
}

/// Three voters, of which 100 leads epoch 1 and has committed offset 0.
fn quorum() -> Sample {
    let mut sample = Sample::new();
    sample.plan.cluster.controllers = 3;
    (100..=102).for_each(|voter| sample.process(voter, ClusterEventKind::Started));
    leads_quorum(&mut sample, 100, 1);
    commits_metadata(&mut sample, 100, 1);
    sample
}

fn leads_quorum(sample: &mut Sample, voter: i32, epoch: i32) {
    sample.event(
        voter,
        Event::QuorumRoleChanged { role: QuorumRole::Leader, epoch: LeaderEpoch(epoch), leader: None },
    );
}

fn commits_metadata(sample: &mut Sample, voter: i32, epoch: i32) {
    let batch = BatchId { base: Offset::ZERO, last: Offset::ZERO, epoch: LeaderEpoch(epoch), crc: 0 };
    sample.event(voter, Event::MetadataCommitted { batch });
}

fn restarts(sample: &mut Sample, voter: i32) {
    [ClusterEventKind::Crashed, ClusterEventKind::Started]
        .into_iter()
        .for_each(|what| sample.process(voter, what));
}

#[test]
fn metadata_may_be_lost_only_if_a_voter_restarted_with_damage_and_did_not_notice() {
    let after = |script: fn(&mut Sample)| {
        let mut sample = quorum();
        script(&mut sample);
        leads_quorum(&mut sample, 101, 2);
        commits_metadata(&mut sample, 101, 2);
        entries(&sample)
    };
    let damaged = |sample: &mut Sample| {
        sample.rots(101, METADATA);
        restarts(sample, 101);
    };
    assert_eq!(after(damaged), [format!("lost 0..1: {CORRUPT}")]);
    assert_eq!(after(|sample| restarts(sample, 101)), ["lost 0..1: BROKEN"]);
    assert_eq!(
        after(|sample| sample.rots(101, METADATA)),
        ["lost 0..1: BROKEN"],
        "it has not read the file since"
    );
    let unflushed = |sample: &mut Sample| {
        sample.damage(101, METADATA, DamageKind::Unflushed);
        restarts(sample, 101);
    };
    assert_eq!(after(unflushed), ["lost 0..1: BROKEN"], "voters flush before they acknowledge");
    let noticed = |sample: &mut Sample| {
        sample.rots(101, METADATA);
        restarts(sample, 101);
        sample.event(101, Event::MetadataLost { from: Offset(1), to: Offset::ZERO });
    };
    assert_eq!(after(noticed), ["lost 0..1: BROKEN"]);
}

#[test]
fn only_damage_to_the_votes_explains_a_second_leader_of_an_epoch() {
    let after = |file: &str| {
        let mut sample = quorum();
        sample.rots(101, file);
        restarts(&mut sample, 101);
        leads_quorum(&mut sample, 101, 1);
        entries(&sample)
    };
    assert_eq!(after("__cluster_metadata-0/quorum-state"), [format!("forked: {CORRUPT}")]);
    assert_eq!(after(METADATA), ["forked: BROKEN"]);
}

#[test]
fn lost_metadata_permits_later_losses_in_any_log() {
    let mut sample = committed();
    sample.plan.cluster.controllers = 1;
    sample.truncate(2, 5);
    sample.elect(2, 1, &[2, 3]);
    sample.tick();
    sample.damage(100, METADATA, DamageKind::Removed(FileLossKind::Disk));
    sample.truncate(3, 0);
    sample.elect(3, 2, &[3]);
    let losses: Vec<_> = entries(&sample).into_iter().filter(|entry| entry.starts_with("lost")).collect();
    assert_eq!(losses, ["lost 5..10: BROKEN", "lost: controllers=1", "lost 0..5: controllers=1"]);
}

#[test]
fn the_quorum_survives_the_damage_of_a_minority() {
    let without_leader = |damage: &[(i32, DamageKind)]| {
        let mut sample = quorum();
        damage.iter().for_each(|(voter, kind)| sample.damage(*voter, METADATA, *kind));
        (100..=102).for_each(|voter| restarts(&mut sample, voter));
        entries(&sample)
    };
    let replaced = DamageKind::Removed(FileLossKind::Disk);
    assert_eq!(without_leader(&[(101, replaced)]), [""; 0]);
    assert_eq!(without_leader(&[(101, DamageKind::Corrupted)]), [""; 0]);
    assert_eq!(without_leader(&[(101, replaced), (102, replaced)]), ["unavailable: controllers=3"]);
    assert_eq!(
        without_leader(&[(101, replaced), (102, DamageKind::Corrupted)]),
        [format!("unavailable: {CORRUPT}")]
    );
}

#[test]
fn the_quorum_may_wait_at_a_corrupted_batch_of_its_leader() {
    let waiting = |corrupted: i32, voters: &[i32]| {
        let mut sample = quorum();
        sample.rots(corrupted, METADATA);
        for voter in voters {
            sample.event(
                *voter,
                Event::BatchDamaged {
                    partition: TopicPartition::cluster_metadata(),
                    at: Offset(1),
                    file: None,
                },
            );
        }
        entries(&sample)
    };
    assert_eq!(waiting(100, &[101, 102]), [format!("unavailable: {CORRUPT}")]);
    assert_eq!(waiting(100, &[101]), [""; 0]);
    assert_eq!(waiting(102, &[101, 102]), [""; 0]);
}

#[test]
fn a_node_that_cannot_read_its_metadata_files_misses_in_the_logs_that_it_has() {
    let after = |failures: usize, is_damaged: bool| {
        let mut sample = committed();
        sample.plan.cluster.mode = tribunal_scenario::plan::Mode::Combined;
        sample.plan.cluster.controllers = 3;
        if is_damaged {
            sample.rots(3, "__cluster_metadata-0/quorum-state");
        }
        for _ in 0..failures {
            restarts(&mut sample, 3);
            sample.process(3, ClusterEventKind::DiskFailed);
        }
        let ledger = sample.ledger();
        let mut own = ledger.of_log(&sample.partition);
        own.find(|entry| entry.permit.as_ref().is_some_and(|permit| permit.why == Why::CannotStart))
            .map(|entry| entry.harm.clone())
    };
    assert_eq!(after(2, true), Some(Harm::Unavailable { until: None, lacks: Lack::Replica }));
    assert_eq!(after(1, true), None);
    assert_eq!(after(2, false), None);
}

#[test]
fn timeouts_permit_an_outage_only_if_they_are_too_short_and_have_their_effect() {
    let mut sample = quorum();
    sample.event(100, Event::BrokerRegistered { broker: NodeId(1), broker_epoch: BrokerEpoch(1) });
    sample.event(100, Event::BrokerFenced { broker: NodeId(1) });
    (2..20).for_each(|epoch| leads_quorum(&mut sample, 100, epoch));
    sample.plan.cluster.config.quorum.fetch_timeout = Duration::from_millis(300);
    assert_eq!(entries(&sample), [""; 0], "no broker waits for its registration");
    restarts(&mut sample, 1);
    (20..30).for_each(|epoch| leads_quorum(&mut sample, 100, epoch));
    assert_eq!(entries(&sample), ["unavailable: controller.quorum.fetch.timeout.ms=300"]);
    sample.plan.cluster.config.quorum.fetch_timeout = Duration::from_secs(2);
    sample.plan.cluster.config.broker_session_timeout = Duration::from_millis(100);
    assert_eq!(entries(&sample), ["unavailable: broker.session.timeout.ms=100"]);
}

#[test]
fn a_disk_reports_from_which_offset_on_a_segment_is_harmed() {
    let batch = |base: i64| {
        let mut builder =
            tribunal_engine::record::BatchBuilder::new(tribunal_engine::record::Compression::None);
        (0..2).for_each(|_| builder.push(tribunal_engine::time::Timestamp(0), None, Some(b"a"), &[]));
        let batch = tribunal_engine::record::RecordBatch::parse(builder.build()).expect("a valid batch");
        batch.with_position(Offset(base), LeaderEpoch(0)).to_bytes()
    };
    let (bytes, size) = ([batch(20), batch(22)].concat(), batch(0).len());
    let after = |file: &str, position: u64, bytes: &[u8], kept: Option<usize>| {
        let damage = Damage::anywhere(Instant::START, NodeId(1), file.into(), DamageKind::Unflushed)
            .after(position, bytes, kept)?;
        Some((damage.first_offset.0, damage.gone_from.map(|offset| offset.0)))
    };
    assert_eq!(after("orders-0/10.log", 500, &bytes, Some(size + 1)), Some((20, Some(22))));
    assert_eq!(after("orders-0/10.log", 500, &bytes, None), Some((20, None)));
    assert_eq!(
        after("orders-0/10.log", 0, &bytes, Some(0)),
        Some((10, Some(10))),
        "compaction may have left a gap"
    );
    assert_eq!(
        after("orders-0/10.log", 500, &bytes[3..], Some(size)),
        Some((10, Some(10))),
        "no batch starts there"
    );
    assert_eq!(after("orders-0/10.index", 0, &bytes, None), None);
}

proptest! {
    /// Replicas append, copy and are elected at random. Whatever a leader ever wrote is in the last leader's log, or an entry took it.
    #[test]
    fn the_true_log_is_the_last_leaders(steps in prop::collection::vec((0..4_u8, 1..=3_i32, 1..4_usize), 0..40)) {
        let mut sample = Sample::new();
        let (mut logs, mut written) = (vec![Vec::<i32>::new(); 4], Vec::new());
        let (mut leader, mut epoch) = (1, 0);
        sample.elect(1, 0, &[1, 2]);
        for (step, broker, count) in steps {
            let index = |broker: i32| broker.unsigned_abs() as usize;
            let offset = |log: &[i32]| i64::try_from(log.len()).expect("short");
            match step {
                0 => for _ in 0..count {
                    let end = offset(&logs[index(leader)]);
                    sample.append(leader, end, end, epoch, true);
                    logs[index(leader)].push(epoch);
                    written.push((epoch, end));
                },
                1 if broker != leader => {
                    let own = logs[index(leader)].clone();
                    let log = &mut logs[index(broker)];
                    log.truncate(log.iter().zip(&own).take_while(|(one, other)| one == other).count());
                    sample.truncate(broker, offset(log));
                    for epoch in own.iter().skip(log.len()).take(count) {
                        sample.append(broker, offset(log), offset(log), *epoch, false);
                        log.push(*epoch);
                    }
                }
                2 => sample.high_watermark(leader, offset(&logs[index(leader)])),
                _ => {
                    (leader, epoch) = (broker, epoch + 1);
                    sample.elect(leader, epoch, &[1, 2]);
                }
            }
        }
        let (ledger, last) = (sample.ledger(), &logs[leader.unsigned_abs() as usize]);
        for (epoch, offset) in written {
            let fate = ledger.fate(&sample.partition, Place { epoch: LeaderEpoch(epoch), offset: Offset(offset) });
            let is_there = last.get(usize::try_from(offset).expect("positive")) == Some(&epoch);
            let is_right = if is_there { matches!(fate, Fate::Stands | Fate::Pending) } else { matches!(fate, Fate::Gone(_)) };
            prop_assert!(is_right, "{}@{}: {:?}", offset, epoch, fate);
        }
    }
}
