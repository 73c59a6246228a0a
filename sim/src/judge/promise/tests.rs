//! The verdicts on runs made by hand.

use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::NodeId;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::*;
use crate::checker::sample::{Sample, plan};
use crate::checker::{Pending, Recovery, Violation};
use crate::evidence::damage::DamageKind;
use crate::evidence::history::SendOutcome;
use crate::evidence::view::ClusterEventKind;

const MANY_IN_FLIGHT: (&str, &str) = ("= 5, \"retries\" = 10", "= 5, \"retries\" = 10");
const ONE_IN_FLIGHT: (&str, &str) = ("= 5, \"retries\" = 10", "= 1, \"retries\" = 10");
const NO_RETRIES: (&str, &str) = ("= 5, \"retries\" = 10", "= 5, \"retries\" = 0");
const IDEMPOTENT: (&str, &str) = ("\"enable.idempotence\" = false", "\"enable.idempotence\" = true");
const ACKS_0: (&str, &str) = ("acks = \"all\"", "acks = \"0\"");

fn verdict(sample: &Sample, guarantee: Guarantee) -> Verdict {
    let run = sample.outcome();
    judge(&sample.plan, &run, run.finding(guarantee).expect("every guarantee has a finding"))
}

fn setting(verdict: &Verdict) -> String {
    match verdict {
        Verdict::Allowed(by) => by.listed(),
        other => panic!("not allowed but {other:?}"),
    }
}

/// Broker 1 leads, `held_by` hold offset 0, and it is acknowledged; nothing else is known of the record.
fn acked_on(sample: &mut Sample, acks: Acks, isr: &[i32], held_by: &[i32]) {
    sample.elect(1, 0, isr);
    for broker in held_by {
        sample.append(*broker, 0, 0, 0, *broker == 1);
    }
    sample.acknowledge(1, 0, 0, acks, isr);
    let producer = sample.producer(acks);
    sample.acked(producer, 0);
    sample.log_is(&[]);
}

#[test]
fn nothing_violated_is_held() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.log_is(&[(0, 0, 0)]);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Held);
}

#[test]
fn nothing_seen_is_not_tested_and_says_why() {
    let reason = |sample: &Sample, guarantee| match verdict(sample, guarantee) {
        Verdict::NotTested { reason } => reason,
        other => panic!("tested: {other:?}"),
    };
    let mut sample = Sample::new();
    assert_eq!(reason(&sample, Guarantee::NoAckedRecordLost), "no record was acknowledged");
    assert_eq!(reason(&sample, Guarantee::NoSkippedRecords), "no consumer ran during the load");
    let producer = sample.producer(Acks::All);
    sample.acked(producer, 0);
    sample.history.unread.push(sample.partition.clone());
    assert_eq!(
        verdict(&sample, Guarantee::NoAckedRecordLost),
        Verdict::Undecided { reason: "orders/0 could not be read at the end".to_owned() }
    );
}

#[test]
fn a_run_that_was_abandoned_holds_nothing() {
    let sample = Sample::new();
    let mut run = sample.outcome();
    run.abandoned = Some("the cluster never became ready".to_owned());
    let finding = run.finding(Guarantee::Recovers).expect("a finding").clone();
    assert!(matches!(judge(&sample.plan, &run, &finding), Verdict::NotTested { .. }));
}

#[test]
fn a_loss_under_acks_0_is_allowed() {
    let mut sample = Sample::new();
    let producer = sample.producer(Acks::None);
    sample.acked_without_offset(producer);
    sample.log_is(&[]);
    assert_eq!(setting(&verdict(&sample, Guarantee::NoAckedRecordLost)), "acks=0");
}

#[test]
fn a_record_under_acks_0_that_a_reader_saw_is_lost_with_every_copy_and_not_with_what_took_its_place() {
    let mut sample = Sample::new();
    let producer = sample.producer(Acks::None);
    sample.acked_without_offset(producer);
    let stored = |sample: &mut Sample, epoch: i32| {
        sample.elect(1, epoch, &[1, 2]);
        sample.append(1, 0, 0, epoch, true);
        sample.append(2, 0, 0, epoch, false);
        sample.acknowledge(1, 0, epoch, Acks::None, &[1, 2]);
        sample.high_watermark(1, 1);
    };
    stored(&mut sample, 0);
    // The reader sees it after one second.
    sample.reader("audit", &[(0, 0, 0)]);
    for _ in 0..2_000 {
        sample.tick();
    }
    sample.power_cycle(1, 0);
    sample.power_cycle(2, 0);
    stored(&mut sample, 1);
    sample.log_is(&[(0, 0, 1)]);
    let verdict = verdict(&sample, Guarantee::NoAckedRecordLost);
    assert_eq!(setting(&verdict), "log.flush.interval.messages (default)");
}

#[test]
fn a_loss_under_acks_1_is_allowed_after_another_leader_was_elected() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::Leader, &[1, 2], &[1]);
    sample.elect(2, 1, &[2]);
    assert_eq!(setting(&verdict(&sample, Guarantee::NoAckedRecordLost)), "acks=1");
}

#[test]
fn a_loss_under_acks_1_is_allowed_after_the_leader_lost_its_log() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::Leader, &[1, 2], &[1]);
    sample.power_cycle(1, 0);
    sample.elects_last_known(1, 5);
    assert_eq!(setting(&verdict(&sample, Guarantee::NoAckedRecordLost)), "acks=1");
}

#[test]
fn a_loss_under_acks_1_is_broken_while_the_leader_stays_and_keeps_its_log() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::Leader, &[1, 2], &[1]);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn a_loss_of_what_was_acknowledged_before_an_unclean_election_is_allowed() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.elects_uncleanly(3, 1);
    let verdict = verdict(&sample, Guarantee::NoAckedRecordLost);
    assert_eq!(setting(&verdict), "unclean.leader.election.enable=true");
}

#[test]
fn a_loss_of_what_was_acknowledged_after_an_unclean_election_is_broken() {
    let mut sample = Sample::new();
    sample.elects_uncleanly(3, 1);
    sample.elect(1, 2, &[1, 2]);
    sample.append(1, 0, 0, 2, true);
    sample.acknowledge(1, 0, 2, Acks::All, &[1, 2]);
    let producer = sample.producer(Acks::All);
    sample.acked(producer, 0);
    sample.log_is(&[]);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn a_loss_under_acks_all_after_a_plain_crash_is_broken() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1]);
    sample.process(1, ClusterEventKind::Crashed);
    sample.elect(2, 1, &[2]);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn a_loss_under_acks_all_is_allowed_if_every_copy_went_with_its_power() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2, 3], &[1, 2, 3]);
    for broker in 1..=3 {
        sample.power_cycle(broker, 0);
    }
    sample.elects_last_known(1, 5);
    let verdict = verdict(&sample, Guarantee::NoAckedRecordLost);
    assert_eq!(setting(&verdict), "log.flush.interval.messages (default)");
}

#[test]
fn a_loss_with_the_power_names_flush_ms_only_if_brokers_look_at_it() {
    let named = |looks: bool, messages: i64| {
        let mut sample = Sample::new();
        sample.plan.topics[0].config.log.flush_millis = 500;
        sample.plan.topics[0].config.log.flush_messages = messages;
        if looks {
            sample.plan.cluster.config.log_flush_scheduler_interval = std::time::Duration::from_millis(100);
        }
        acked_on(&mut sample, Acks::All, &[1, 2, 3], &[1, 2, 3]);
        for broker in 1..=3 {
            sample.power_cycle(broker, 0);
        }
        sample.elects_last_known(1, 5);
        verdict(&sample, Guarantee::NoAckedRecordLost)
    };
    assert_eq!(setting(&named(true, i64::MAX)), "flush.ms=500, log.flush.interval.messages (default)");
    assert_eq!(setting(&named(true, 20)), "flush.ms=500, flush.messages=20");
    assert_eq!(setting(&named(false, i64::MAX)), "log.flush.interval.messages (default)");
}

#[test]
fn a_loss_under_acks_all_is_broken_if_fewer_copies_than_the_minimum_went_with_their_power() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.power_cycle(1, 0);
    sample.elects_last_known(1, 5);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn copies_that_went_one_after_the_other_and_were_made_anew_allow_no_loss() {
    let lose = |copied: bool| {
        let mut sample = Sample::new();
        acked_on(&mut sample, Acks::All, &[1, 2, 3], &[1, 2, 3]);
        for broker in 1..=3 {
            sample.power_cycle(broker, 0);
            if copied {
                sample.append(broker, 0, 0, 0, false);
            }
        }
        if copied {
            sample.truncate(1, 0);
        }
        sample.elects_last_known(1, 5);
        verdict(&sample, Guarantee::NoAckedRecordLost)
    };
    assert_eq!(lose(true), Verdict::Broken);
    assert_eq!(setting(&lose(false)), "log.flush.interval.messages (default)");
}

#[test]
fn a_loss_with_the_power_of_the_last_replica_standing_is_broken() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.elect(1, 1, &[1]);
    sample.power_cycle(1, 0);
    sample.elects_last_known(1, 5);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn a_loss_by_the_last_known_leader_is_allowed_if_as_many_as_the_minimum_stopped_uncleanly() {
    let stop = |crashed: &[i32]| {
        let mut sample = Sample::new();
        acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
        for broker in crashed {
            sample.process(*broker, ClusterEventKind::Crashed);
        }
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 1);
        verdict(&sample, Guarantee::NoAckedRecordLost)
    };
    assert_eq!(setting(&stop(&[2])), "log.flush.interval.messages (default)");
    assert_eq!(stop(&[]), Verdict::Broken, "only one had stopped: the other was eligible");
}

#[test]
fn a_boot_that_died_before_it_had_the_replica_does_not_hide_the_power_loss_before_it() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.power_cycle(1, 0);
    sample.process(2, ClusterEventKind::PowerLost);
    sample.damage(2, &sample.segment(), DamageKind::Unflushed);
    sample.process(2, ClusterEventKind::Started);
    sample.process(2, ClusterEventKind::Crashed);
    sample.process(2, ClusterEventKind::Started);
    let (partition, end) = (sample.partition.clone(), Offset(0));
    sample.event(2, Event::Recovered { partition, end });
    sample.elects_last_known(1, 5);
    let verdict = verdict(&sample, Guarantee::NoAckedRecordLost);
    assert_eq!(setting(&verdict), "log.flush.interval.messages (default)");
}

#[test]
fn a_loss_of_what_every_replica_had_flushed_is_broken() {
    let mut sample = Sample::new();
    sample.plan.topics.iter_mut().for_each(|topic| topic.config.log.flush_messages = 1);
    acked_on(&mut sample, Acks::All, &[1, 2, 3], &[1, 2, 3]);
    for broker in 1..=3 {
        sample.power_cycle(broker, 0);
    }
    sample.elects_last_known(1, 5);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn unsynced_copies_that_went_with_the_power_do_not_hide_a_lost_disk() {
    let judged = |is_replaced: bool| {
        let mut sample = Sample::new();
        sample.plan.topics.iter_mut().for_each(|topic| topic.config.log.flush_messages = 1);
        sample.needs_in_sync(1);
        acked_on(&mut sample, Acks::All, &[1], &[1, 2, 3]);
        [2, 3].into_iter().for_each(|broker| sample.power_cycle(broker, 0));
        [2, 3].into_iter().for_each(|broker| sample.append(broker, 0, 0, 0, false));
        if is_replaced {
            sample.fault("action = \"replace-disk\", target = \"broker 1\"", &[1], None);
        }
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 5);
        sample.judged(Guarantee::NoAckedRecordLost)
    };
    assert_eq!(judged(true), "min.insync.replicas=1");
    assert_eq!(judged(false), "Broken", "it was flushed, and the disk is sound");
}

#[test]
fn a_loss_of_the_only_copy_that_min_insync_replicas_1_asked_for_names_that_setting() {
    let mut sample = Sample::new();
    sample.needs_in_sync(1);
    acked_on(&mut sample, Acks::All, &[1], &[1]);
    sample.power_cycle(1, 0);
    sample.elects_last_known(1, 5);
    assert_eq!(setting(&verdict(&sample, Guarantee::NoAckedRecordLost)), "min.insync.replicas=1");
}

#[test]
fn a_replica_that_is_added_protects_nothing_before_it_is_in_sync() {
    let judged = |isr: &[i32]| {
        let mut sample = Sample::new();
        sample.fault("action = \"reassign\", partition = \"orders/0\", replicas = [1, 2, 3]", &[], None);
        sample.elect_because(ElectionReason::Created, 1, 0, &[1]);
        acked_on(&mut sample, Acks::All, isr, isr);
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 5);
        sample.judged(Guarantee::NoAckedRecordLost)
    };
    assert_eq!(judged(&[1]), "replication.factor=1, log.flush.interval.messages (default)");
    assert_eq!(judged(&[1, 2]), "Broken");
}

/// A fault of the disk of each broker, before anything else happens, that struck so many operations.
fn disk_fault(sample: &mut Sample, action: &str, struck: u64) {
    sample.disk_fault(action, &[1, 2, 3], struck);
}

#[test]
fn a_loss_after_lying_flushes_and_the_power_loss_of_every_replica_names_the_lie() {
    let mut sample = Sample::new();
    disk_fault(&mut sample, "fsync-lies", 7);
    acked_on(&mut sample, Acks::All, &[1, 2, 3], &[1, 2, 3]);
    for broker in 1..=3 {
        sample.power_cycle(broker, 0);
    }
    sample.elects_last_known(1, 5);
    let verdict = verdict(&sample, Guarantee::NoAckedRecordLost);
    assert_eq!(setting(&verdict), "fsync-lies (faulty hardware)");
}

#[test]
fn a_loss_by_the_last_known_leader_whose_copy_rotted_names_the_rot() {
    let mut sample = Sample::new();
    disk_fault(&mut sample, "disk-corrupt", 1);
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.process(1, ClusterEventKind::Crashed);
    sample.process(2, ClusterEventKind::Crashed);
    let partition = sample.partition.clone();
    sample.event(1, Event::Recovered { partition, end: Offset(0) });
    sample.elects_last_known(1, 1);
    assert_eq!(setting(&verdict(&sample, Guarantee::NoAckedRecordLost)), "disk-corrupt (rare hardware)");
}

#[test]
fn a_loss_with_one_copy_whose_flush_failed_is_broken() {
    let mut sample = Sample::new();
    disk_fault(&mut sample, "fsync-error", 7);
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.power_cycle(1, 0);
    sample.elects_last_known(1, 5);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn a_loss_on_a_full_disk_is_broken() {
    let mut sample = Sample::new();
    disk_fault(&mut sample, "disk-full", 7);
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn rot_allows_replicas_that_differ_and_a_cluster_that_does_not_come_back() {
    for (action, allowed) in [("disk-corrupt", true), ("disk-full", false)] {
        let mut sample = Sample::new();
        disk_fault(&mut sample, action, 1);
        let differ = event_verdict(&sample, Guarantee::ReplicasIdenticalBelowHighWatermark, false, 0);
        sample.plan.run.settle = sample.plan.recovery_time();
        sample.recovery = Recovery::Pending(vec![Pending::NoLeader(sample.partition.clone())]);
        for verdict in [differ, verdict(&sample, Guarantee::Recovers)] {
            assert_eq!(matches!(verdict, Verdict::Allowed(_)), allowed, "{action} {verdict:?}");
        }
    }
}

#[test]
fn a_record_may_be_missing_once_a_leader_has_served_corrupted_records() {
    let judged = |broker: i32, file: &str| {
        let mut sample = Sample::new();
        acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
        sample.rots(broker, file);
        sample.judged(Guarantee::NoAckedRecordLost)
    };
    assert_eq!(judged(1, "orders-0/0.log"), "disk-corrupt (rare hardware)");
    assert_eq!(judged(2, "orders-0/0.log"), "Broken", "that broker never led");
    assert_eq!(judged(1, "orders-1/0.log"), "Broken", "it is another partition");
    for file in ["0.index", "0.timeindex", "0.snapshot", "leader-epoch-checkpoint"] {
        assert_eq!(judged(1, &format!("orders-0/{file}")), "Broken", "a broker must rebuild {file}");
    }
}

#[test]
fn rot_allows_a_record_that_is_read_where_no_leader_has_put_it() {
    // Eight records are acknowledged, and six of them committed. The reader gets the first, and then another one.
    let judged = |action: &str, (offset, sequence): (i64, u64), guarantee| {
        let mut sample = Sample::new();
        disk_fault(&mut sample, action, 1);
        sample.elect(1, 0, &[1, 2]);
        let producer = sample.producer(Acks::Leader);
        for offset in 0..8 {
            sample.append(1, offset, offset, 0, true);
            sample.acked(producer, offset);
        }
        sample.high_watermark(1, 6);
        sample.log_is(&[(0, 0, 0), (1, 0, 1), (2, 0, 2), (3, 0, 3), (4, 0, 4), (5, 0, 5)]);
        sample.reader("audit", &[(0, 0, 0), (offset, 0, sequence)]);
        sample.judged(guarantee)
    };
    let cases = [
        (Guarantee::HighWatermarkNeverBack, (16385, 1)),
        (Guarantee::NoSkippedRecords, (3, 1)),
        (Guarantee::OffsetMeansOneRecord, (5, 1)),
    ];
    for (guarantee, moved) in cases {
        assert_eq!(judged("disk-corrupt", moved, guarantee), "disk-corrupt (rare hardware)", "{guarantee}");
        assert_eq!(judged("disk-full", moved, guarantee), "Broken", "{guarantee}: nothing rotted");
    }
}

#[test]
fn a_fault_of_disks_that_changed_nothing_tests_nothing() {
    let mut sample = Sample::new();
    disk_fault(&mut sample, "fsync-error", 0);
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    sample.log_is(&[(0, 0, 0)]);
    assert_eq!(
        verdict(&sample, Guarantee::NoAckedRecordLost),
        Verdict::NotTested { reason: "fault one (fsync-error) affected no disk operation".to_owned() }
    );
    disk_fault(&mut sample, "fsync-error", 1);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Held, "another time it did");
}

#[test]
fn bytes_missing_after_a_plain_crash_allow_nothing() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1], &[1]);
    sample.process(1, ClusterEventKind::Crashed);
    let partition = sample.partition.clone();
    sample.event(1, Event::Recovered { partition, end: Offset(0) });
    sample.elects_last_known(1, 5);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn one_broken_promise_outweighs_an_allowed_loss_of_another_producer() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1]);
    let careless = sample.producer(Acks::None);
    sample.acked_without_offset(careless);
    sample.elect(2, 1, &[2]);
    assert_eq!(verdict(&sample, Guarantee::NoAckedRecordLost), Verdict::Broken);
}

#[test]
fn losses_under_two_settings_name_both() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::Leader, &[1, 2], &[1]);
    let careless = sample.producer(Acks::None);
    sample.acked_without_offset(careless);
    sample.acked_without_offset(careless);
    sample.elect(2, 1, &[2]);
    assert_eq!(setting(&verdict(&sample, Guarantee::NoAckedRecordLost)), "acks=0, acks=1");
}

/// Two records that are there the wrong way round; they were acknowledged at these offsets.
fn reversed(change: (&str, &str), first: Option<i64>, second: Option<i64>) -> Verdict {
    let mut sample = Sample::new();
    sample.plan = plan(&[change]);
    let producer = sample.producer(sample.plan.producers[0].config.acks);
    for acked in [first, second] {
        match acked {
            Some(offset) => sample.acked(producer, offset),
            None => sample.unknown(producer),
        };
    }
    sample.log_is(&[(0, 0, 1), (1, 0, 0)]);
    verdict(&sample, Guarantee::OrderPerPartition)
}

#[test]
fn a_reversed_order_under_acks_0_is_allowed() {
    assert_eq!(setting(&reversed(ACKS_0, Some(1), Some(0))), "acks=0");
}

#[test]
fn a_reversed_order_with_several_requests_in_flight_and_retries_is_allowed() {
    let verdict = reversed(MANY_IN_FLIGHT, Some(1), Some(0));
    assert_eq!(setting(&verdict), "enable.idempotence=false, max.in.flight.requests.per.connection=5");
}

#[test]
fn a_reversed_order_of_acknowledged_records_with_one_request_in_flight_is_broken() {
    assert_eq!(reversed(ONE_IN_FLIGHT, Some(1), Some(0)), Verdict::Broken);
}

#[test]
fn a_reversed_order_of_acknowledged_records_without_retries_is_broken() {
    assert_eq!(reversed(NO_RETRIES, Some(1), Some(0)), Verdict::Broken);
}

#[test]
fn a_record_the_client_gave_up_may_arrive_late() {
    assert_eq!(setting(&reversed(ONE_IN_FLIGHT, None, Some(0))), "enable.idempotence=false");
}

#[test]
fn a_late_copy_of_a_record_that_was_lost_may_stand_behind() {
    assert_eq!(setting(&reversed(ONE_IN_FLIGHT, Some(7), Some(0))), "enable.idempotence=false");
}

fn stored_twice(change: (&str, &str)) -> Verdict {
    let mut sample = Sample::new();
    sample.plan = plan(&[change]);
    let producer = sample.producer(Acks::All);
    sample.acked(producer, 0);
    sample.log_is(&[(0, 0, 0), (1, 0, 0)]);
    verdict(&sample, Guarantee::NoDuplicates)
}

#[test]
fn a_copy_with_retries_is_allowed() {
    assert_eq!(setting(&stored_twice(MANY_IN_FLIGHT)), "enable.idempotence=false");
}

#[test]
fn a_copy_without_retries_is_broken() {
    assert_eq!(stored_twice(NO_RETRIES), Verdict::Broken);
}

#[test]
fn a_copy_of_an_idempotent_producer_is_broken() {
    assert_eq!(stored_twice(IDEMPOTENT), Verdict::Broken);
}

#[test]
fn a_reversed_order_of_an_idempotent_producer_is_broken_even_if_a_record_was_given_up() {
    assert_eq!(reversed(IDEMPOTENT, Some(1), Some(0)), Verdict::Broken);
    assert_eq!(reversed(IDEMPOTENT, None, Some(0)), Verdict::Broken);
}

#[test]
fn two_sessions_of_an_idempotent_producer_have_no_order() {
    let mut sample = Sample::new();
    sample.plan = plan(&[IDEMPOTENT]);
    let producer = sample.producer(Acks::All);
    sample.unknown(producer);
    sample.history.sessions.insert(producer, vec![1]);
    sample.acked(producer, 0);
    sample.log_is(&[(0, 0, 1), (1, 0, 0)]);
    assert_eq!(setting(&verdict(&sample, Guarantee::OrderPerPartition)), "a producer restart");
}

#[test]
fn an_unclean_election_takes_what_a_leader_knew_of_producers() {
    let mut sample = Sample::new();
    sample.plan = plan(&[IDEMPOTENT]);
    let producer = sample.producer(Acks::All);
    sample.acked(producer, 0);
    loses_uncleanly(&mut sample);
    sample.log_is(&[(0, 0, 0), (1, 0, 0)]);
    let verdict = verdict(&sample, Guarantee::NoDuplicates);
    assert_eq!(setting(&verdict), "unclean.leader.election.enable=true");
}

#[test]
fn an_offset_that_was_used_again_after_an_allowed_loss_is_allowed() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::Leader, &[1, 2], &[1]);
    sample.elect(2, 1, &[2]);
    let other = sample.producer(Acks::Leader);
    sample.unknown(other);
    sample.log_is(&[(0, 1, 0)]);
    assert_eq!(setting(&verdict(&sample, Guarantee::OffsetMeansOneRecord)), "acks=1");
}

#[test]
fn an_offset_that_two_leaders_acknowledged_was_given_up_by_the_first() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::Leader, &[1, 2], &[1]);
    sample.elect(2, 1, &[2]);
    sample.append(2, 0, 0, 1, true);
    sample.acknowledge(2, 0, 1, Acks::Leader, &[2]);
    sample.high_watermark(2, 1);
    // The first answer was long on its way: its producer heard of it after the second had been given.
    sample.history.sends[0][0].completed = Some(sample.tick());
    let other = sample.producer(Acks::Leader);
    sample.acked(other, 0);
    assert_eq!(setting(&verdict(&sample, Guarantee::OffsetMeansOneRecord)), "acks=1");
}

#[test]
fn a_producer_that_stood_still_may_hear_late_of_an_offset_that_was_lost_and_used_again() {
    let mut sample = Sample::new();
    acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
    [1, 2].into_iter().for_each(|broker| sample.power_cycle(broker, 0));
    sample.elects_last_known(2, 1);
    let sent = sample.tick();
    sample.append(2, 0, 0, 1, true);
    sample.acknowledge(2, 0, 1, Acks::All, &[1, 2]);
    let other = sample.producer(Acks::All);
    sample.acked(other, 0);
    sample.history.sends[1][0].invoked = sent;
    sample.history.sends[0][0].completed = Some(sample.tick());
    assert_eq!(sample.judged(Guarantee::OffsetMeansOneRecord), "log.flush.interval.messages (default)");
}

fn readers_disagree(script: impl FnOnce(&mut Sample)) -> Verdict {
    let mut sample = Sample::new();
    sample.elect(1, 0, &[1, 2]);
    sample.append(1, 0, 0, 0, true);
    sample.append(2, 0, 0, 0, false);
    sample.high_watermark(1, 1);
    script(&mut sample);
    sample.reader("audit", &[(0, 0, 0)]);
    sample.log_is(&[(0, 0, 1)]);
    verdict(&sample, Guarantee::OffsetMeansOneRecord)
}

#[test]
fn readers_may_disagree_after_an_unclean_election() {
    let verdict = readers_disagree(|sample| sample.elects_uncleanly(3, 1));
    assert_eq!(setting(&verdict), "unclean.leader.election.enable=true");
}

#[test]
fn readers_may_disagree_about_what_went_with_the_power_of_too_many() {
    let verdict = readers_disagree(|sample| {
        sample.power_cycle(1, 0);
        sample.power_cycle(2, 0);
        sample.elects_last_known(1, 1);
    });
    assert_eq!(setting(&verdict), "log.flush.interval.messages (default)");
}

#[test]
fn readers_that_disagree_otherwise_are_broken() {
    assert_eq!(readers_disagree(|sample| sample.elect(2, 1, &[2])), Verdict::Broken);
}

fn skipped(script: impl FnOnce(&mut Sample)) -> Verdict {
    let mut sample = Sample::new();
    script(&mut sample);
    sample.reader("audit", &[(0, 0, 0), (2, 0, 2)]);
    sample.log_is(&[(0, 0, 0), (1, 0, 1), (2, 0, 2)]);
    verdict(&sample, Guarantee::NoSkippedRecords)
}

#[test]
fn a_skipped_record_is_allowed_only_after_an_unclean_election() {
    assert_eq!(skipped(|sample| sample.elect(1, 0, &[1])), Verdict::Broken);
    let unclean = skipped(loses_uncleanly);
    assert_eq!(setting(&unclean), "unclean.leader.election.enable=true");
}

#[test]
fn a_record_that_compaction_may_have_removed_was_not_skipped() {
    let with_keys = |keys: [u64; 3]| {
        skipped(|sample| {
            let producer = sample.producer(Acks::All);
            for (offset, key) in (0..).zip(keys) {
                sample.acked(producer, offset);
                sample.history.sends[0].last_mut().expect("it was sent").key = Some(key);
            }
            let (partition, from, to) = (sample.partition.clone(), Offset(0), Offset(3));
            sample.event(1, Event::Compacted { partition, from, to, bytes_before: 3, bytes_after: 2 });
        })
    };
    assert_eq!(with_keys([1, 2, 2]), Verdict::Held);
    assert_eq!(with_keys([2, 2, 1]), Verdict::Broken, "it is the last of its key");
}

#[test]
fn each_election_of_a_last_known_leader_counts_for_the_record_that_was_there_then() {
    let second_time = |other: ClusterEventKind| {
        let mut sample = Sample::new();
        sample.elect(1, 0, &[1, 2]);
        sample.append(1, 0, 0, 0, true);
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 1);
        [1, 2].into_iter().for_each(|broker| sample.append(broker, 0, 0, 1, broker == 1));
        sample.in_sync(&[1, 2]);
        sample.high_watermark(1, 1);
        sample.process(2, other);
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 2);
        event_verdict(&sample, Guarantee::HighWatermarkNeverBack, true, 0)
    };
    assert_eq!(setting(&second_time(ClusterEventKind::Crashed)), "log.flush.interval.messages (default)");
    assert_eq!(second_time(ClusterEventKind::Paused), Verdict::Broken);
}

#[test]
fn what_a_deposed_leader_wrote_later_is_not_what_the_last_known_leader_lost() {
    let judged = |crashed: &[i32]| {
        let mut sample = Sample::new();
        sample.elect(1, 1, &[1, 2]);
        [1, 2].into_iter().for_each(|broker| sample.append(broker, 0, 0, 1, broker == 1));
        sample.high_watermark(1, 1);
        sample.append(3, 0, 0, 0, true);
        for broker in crashed {
            sample.process(*broker, ClusterEventKind::Crashed);
        }
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 2);
        event_verdict(&sample, Guarantee::HighWatermarkNeverBack, true, 0)
    };
    assert_eq!(setting(&judged(&[2])), "log.flush.interval.messages (default)");
    assert_eq!(judged(&[]), Verdict::Broken, "the other was eligible");
    assert_eq!(judged(&[3]), Verdict::Broken, "the deposed leader never had the record");
}

/// What a violation of a property seen in the events is judged as.
fn event_verdict(sample: &Sample, guarantee: Guarantee, at: bool, offset: i64) -> Verdict {
    let run = sample.outcome();
    let violation = Violation {
        at: at.then(|| Instant::from_nanos(40_000_000_000)),
        partition: Some(sample.partition.clone()),
        offset: Some(Offset(offset)),
        broker: Some(NodeId(1)),
        ..Violation::saying("made by hand".to_owned())
    };
    let finding = Finding { guarantee, checked: 1, unit: "", violations: vec![violation], undecided: None };
    judge(&sample.plan, &run, &finding)
}

/// Offsets 0 and 1 are committed, and an unclean election loses them.
fn loses_uncleanly(sample: &mut Sample) {
    sample.elect(1, 0, &[1, 2]);
    [1, 2].into_iter().for_each(|broker| sample.append(broker, 0, 1, 0, broker == 1));
    sample.high_watermark(1, 2);
    sample.elects_uncleanly(3, 1);
}

fn after_unclean_election() -> Sample {
    let mut sample = Sample::new();
    loses_uncleanly(&mut sample);
    sample
}

fn after_power_of_both() -> Sample {
    let mut sample = Sample::new();
    sample.elect(1, 0, &[1, 2]);
    sample.append(1, 0, 0, 0, true);
    sample.append(2, 0, 0, 0, false);
    sample.high_watermark(1, 1);
    sample.power_cycle(1, 0);
    sample.power_cycle(2, 0);
    sample.elects_last_known(1, 1);
    sample
}

#[test]
fn two_leaders_in_one_epoch_are_broken_whatever_happened() {
    let sample = after_unclean_election();
    assert_eq!(event_verdict(&sample, Guarantee::SingleLeaderPerEpoch, true, 0), Verdict::Broken);
}

#[test]
fn replicas_may_differ_for_a_while_after_committed_records_were_given_up() {
    let guarantee = Guarantee::ReplicasIdenticalBelowHighWatermark;
    let unclean = event_verdict(&after_unclean_election(), guarantee, true, 0);
    assert_eq!(setting(&unclean), "unclean.leader.election.enable=true");
    let power = event_verdict(&after_power_of_both(), guarantee, true, 0);
    assert_eq!(setting(&power), "log.flush.interval.messages (default)");
    assert_eq!(event_verdict(&Sample::new(), guarantee, true, 0), Verdict::Broken);
}

#[test]
fn disks_that_differ_at_the_end_are_broken_whatever_happened() {
    let guarantee = Guarantee::ReplicasIdenticalBelowHighWatermark;
    assert_eq!(event_verdict(&after_unclean_election(), guarantee, false, 0), Verdict::Broken);
}

#[test]
fn the_high_watermark_may_go_back_only_if_committed_records_were_given_up() {
    let guarantee = Guarantee::HighWatermarkNeverBack;
    let unclean = event_verdict(&after_unclean_election(), guarantee, true, 0);
    assert_eq!(setting(&unclean), "unclean.leader.election.enable=true");
    let power = event_verdict(&after_power_of_both(), guarantee, true, 0);
    assert_eq!(setting(&power), "log.flush.interval.messages (default)");
    assert_eq!(event_verdict(&Sample::new(), guarantee, true, 0), Verdict::Broken);
}

#[test]
fn an_unclean_election_allows_what_it_took_though_another_follows() {
    let mut sample = after_unclean_election();
    while sample.tick() < Instant::from_nanos(41_000_000_000) {}
    sample.elects_uncleanly(2, 2);
    let verdict = event_verdict(&sample, Guarantee::HighWatermarkNeverBack, true, 0);
    assert_eq!(setting(&verdict), "unclean.leader.election.enable=true");
}

#[test]
fn a_hundred_causes_are_as_good_as_a_hundred_and_one() {
    for losses in [1, 100, 101, 1_000] {
        let mut sample = Sample::new();
        let careless = sample.producer(Acks::None);
        for _ in 0..losses {
            sample.acked_without_offset(careless);
        }
        sample.log_is(&[]);
        assert_eq!(setting(&verdict(&sample, Guarantee::NoAckedRecordLost)), "acks=0", "{losses} losses");
    }
}

#[test]
fn one_copy_that_was_not_flushed_is_the_reason_whatever_acks_says() {
    for acks in [Acks::Leader, Acks::All] {
        let mut sample = Sample::new();
        let partition = sample.partition.clone();
        let state = sample.view.partitions.get_mut(&partition).expect("there");
        state.replicas.retain(|broker, _| *broker == NodeId(1));
        sample.plan.topics[0].replication = 1;
        sample.needs_in_sync(1);
        sample.elect(1, 0, &[1]);
        sample.append(1, 0, 0, 0, true);
        sample.high_watermark(1, 1);
        sample.acknowledge(1, 0, 0, acks, &[1]);
        let producer = sample.producer(acks);
        sample.acked(producer, 0);
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 5);
        sample.log_is(&[]);
        assert_eq!(
            setting(&verdict(&sample, Guarantee::NoAckedRecordLost)),
            "replication.factor=1, log.flush.interval.messages (default)",
            "{acks}"
        );
    }
}

#[test]
fn a_cluster_that_does_not_recover_is_broken() {
    let mut sample = after_unclean_election();
    sample.recovery = Recovery::Pending(vec![Pending::NoLeader(sample.partition.clone())]);
    assert!(matches!(verdict(&sample, Guarantee::Recovers), Verdict::Undecided { .. }), "it had ten seconds");
    sample.plan.run.settle = sample.plan.recovery_time();
    assert_eq!(verdict(&sample, Guarantee::Recovers), Verdict::Broken);
}

#[test]
fn a_client_that_sends_more_than_its_quota_may_still_wait() {
    let recovers = |quota| {
        let mut sample = Sample::new();
        sample.plan.producers[0].quota = quota;
        sample.plan.run.settle = std::time::Duration::from_secs(600);
        let producer = sample.producer(Acks::All);
        let record = sample.acked(producer, 0);
        let place = usize::try_from(record.sequence).expect("small");
        sample.history.sends[0][place].outcome = SendOutcome::Pending;
        sample.recovery = Recovery::Unanswered(1);
        verdict(&sample, Guarantee::Recovers)
    };
    assert_eq!(recovers(Some(10)), Verdict::Held, "the cluster is well");
    assert_eq!(recovers(None), Verdict::Broken);
    assert_eq!(recovers(Some(1_000_000_000)), Verdict::Broken);
}

#[test]
fn what_a_last_known_leader_lacked_counts_at_its_election_whoever_loses_it_later() {
    let judged = |other: ClusterEventKind, has_it_again: bool| {
        let mut sample = Sample::new();
        acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
        sample.process(2, other);
        sample.power_cycle(1, 0);
        if has_it_again {
            sample.append(1, 0, 0, 0, false);
        }
        sample.elects_last_known(1, 1);
        sample.event(2, Event::Recovered { partition: sample.partition.clone(), end: Offset(1) });
        sample.elect(2, 2, &[2]);
        if !has_it_again {
            sample.append(1, 0, 0, 0, false);
        }
        sample.power_cycle(2, 0);
        event_verdict(&sample, Guarantee::HighWatermarkNeverBack, true, 0)
    };
    assert_eq!(setting(&judged(ClusterEventKind::Crashed, false)), "log.flush.interval.messages (default)");
    assert_eq!(judged(ClusterEventKind::Paused, false), Verdict::Broken, "the other was eligible");
    assert_eq!(
        judged(ClusterEventKind::Crashed, true),
        Verdict::Broken,
        "it lacked nothing when it was elected"
    );
}

#[test]
fn a_replica_that_copied_a_compacted_log_counts_among_those_that_stopped_uncleanly() {
    let judged = |copied: bool, third: ClusterEventKind| {
        let mut sample = Sample::new();
        acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
        sample.append(1, 1, 1, 0, true);
        sample.compacts(1, 2);
        if copied {
            sample.append(3, 1, 1, 0, false);
            sample.in_sync(&[1, 3]);
        }
        sample.process(3, third);
        sample.power_cycle(1, 0);
        sample.elects_last_known(1, 1);
        event_verdict(&sample, Guarantee::HighWatermarkNeverBack, true, 0)
    };
    assert_eq!(setting(&judged(true, ClusterEventKind::Crashed)), "log.flush.interval.messages (default)");
    assert_eq!(judged(false, ClusterEventKind::Crashed), Verdict::Broken, "it had not come so far");
    assert_eq!(judged(true, ClusterEventKind::Paused), Verdict::Broken, "it was eligible");
}

#[test]
fn a_copy_goes_with_a_log_that_is_set_aside_for_a_rotten_topic_id() {
    let judged = |file: &str, reason: ElectionReason| {
        let mut sample = Sample::new();
        acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
        sample.rots(1, file);
        sample.comes_back_without_its_log(1);
        sample.elect_because(reason, 1, 1, &[1]);
        sample.judged(Guarantee::NoAckedRecordLost)
    };
    let (id, eligible) = ("orders-0/partition.metadata", ElectionReason::EligibleReplicaReturned);
    assert_eq!(judged(id, eligible), "disk-corrupt (rare hardware)");
    assert_eq!(judged("orders-0/0.index", eligible), "Broken", "nothing explains that it is set aside");
    assert_eq!(judged(id, ElectionReason::LastKnownLeader), "Broken", "the other copy was to be trusted");
}

#[test]
fn a_broker_that_lost_files_after_a_clean_stop_is_trusted() {
    let judged = |action: &str, stop: ClusterEventKind, is_strict: bool| {
        let mut sample = Sample::new();
        if is_strict {
            sample.plan.protocol.last_resort = tribunal_engine::variant::LastResort::LongestLog;
        }
        acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
        sample.process(1, stop);
        sample.fault(&format!("action = \"{action}\", target = \"broker 1\""), &[1], None);
        sample.process(1, ClusterEventKind::Started);
        sample.event(1, Event::Recovered { partition: sample.partition.clone(), end: Offset(0) });
        sample.elect_because(ElectionReason::EligibleReplicaReturned, 1, 1, &[1]);
        sample.judged(Guarantee::NoAckedRecordLost)
    };
    assert_eq!(judged("cut-file", ClusterEventKind::Stopped, false), "cut-file after a clean shutdown");
    assert_eq!(judged("cut-file", ClusterEventKind::Crashed, false), "Broken", "it was not eligible");
    assert_eq!(
        judged("replace-disk", ClusterEventKind::Stopped, false),
        "Broken",
        "the mark went with the disk"
    );
    assert_eq!(
        judged("cut-file", ClusterEventKind::Stopped, true),
        "Broken",
        "this protocol checks the logs"
    );
}

#[test]
fn an_unclean_election_that_the_scenario_does_not_allow_is_broken() {
    let judged = |alter: fn(&mut Sample)| {
        let mut sample = Sample::new();
        acked_on(&mut sample, Acks::All, &[1, 2], &[1, 2]);
        sample.elects_uncleanly(3, 1);
        alter(&mut sample);
        sample.judged(Guarantee::NoAckedRecordLost)
    };
    assert_eq!(judged(|_| {}), "unclean.leader.election.enable=true");
    assert_eq!(
        judged(|sample| sample.plan.topics[0].config.unclean_leader_election_enable = false),
        "Broken"
    );
    assert_eq!(judged(|sample| sample.faults.clear()), "Broken", "only the engine took the leader away");
}

#[test]
fn a_failed_fsync_that_the_broker_ignored_is_broken() {
    let judged = |halts: bool| {
        let mut sample = Sample::new();
        sample.plan.topics[0].config.log.flush_messages = 1;
        let failed = sample.tick();
        for broker in (1..=3).filter(|_| halts) {
            [ClusterEventKind::DiskFailed, ClusterEventKind::Crashed, ClusterEventKind::Started]
                .into_iter()
                .for_each(|what| sample.process(broker, what));
            sample.event(broker, Event::Recovered { partition: sample.partition.clone(), end: Offset::ZERO });
        }
        acked_on(&mut sample, Acks::All, &[1, 2, 3], &[1, 2, 3]);
        sample.time_is(2_000);
        for broker in 1..=3 {
            sample.process(broker, ClusterEventKind::PowerLost);
            sample.damage(broker, &sample.segment(), DamageKind::FlushFailed(failed));
            sample.event(broker, Event::Recovered { partition: sample.partition.clone(), end: Offset::ZERO });
        }
        sample.elects_last_known(1, 1);
        sample.judged(Guarantee::NoAckedRecordLost)
    };
    assert_eq!(judged(false), "Broken");
    assert_eq!(judged(true), "fsync-error (rare hardware)", "the next process could not know");
}
