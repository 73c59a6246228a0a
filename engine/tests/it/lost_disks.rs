//! Partitions whose only log went with a disk.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::{CreateTopicsRequest, ElectLeadersRequest, NewTopic};
use tribunal_engine::time::Duration;
use tribunal_engine::variant::ProtocolVariant;

use crate::lost_metadata::with_topics;
use crate::mini_cluster::{CONTROLLER, MiniCluster};

/// Starts the broker and tells what happened in the seconds after.
fn started(cluster: &mut MiniCluster) -> String {
    cluster.transcript.clear();
    cluster.start(1);
    cluster.advance(Duration::from_secs(12));
    std::mem::take(&mut cluster.transcript)
}

#[test]
fn a_partition_whose_only_log_went_with_the_disk_waits_for_a_decision() {
    let mut cluster = with_topics(ProtocolVariant::SERVED, &["orders"]);
    cluster.produce(1, -1, &["a", "b"]);
    cluster.wipe(1);
    let told = started(&mut cluster);
    assert!(told.contains("leader-awaited orders/0 of=[]"), "{told}");
    assert_eq!(cluster.leader(), None);
    // That stays known.
    cluster.crash(1);
    started(&mut cluster);
    assert_eq!(cluster.leader(), None);
    cluster.stop(1);
    started(&mut cluster);
    assert_eq!(cluster.leader(), None);

    let partitions = Some(vec![TopicPartition::new("orders", 0)]);
    let election_type = ElectLeadersRequest::UNCLEAN;
    let elect = ElectLeadersRequest { election_type, partitions, timeout: Duration::from_secs(30) };
    cluster.ask(1, 2, elect.into()).expect("an answer");
    assert_eq!(cluster.leader(), Some(1));
    cluster.advance(Duration::from_secs(1));
    // Decided is decided, though nothing was written since.
    cluster.crash(1);
    started(&mut cluster);
    assert_eq!(cluster.leader(), Some(1));
}

#[test]
fn disks_that_are_lost_one_after_the_other_do_not_make_a_partition_empty() {
    let mut cluster = MiniCluster::new(2, 1, &[("min.insync.replicas", "2")], ProtocolVariant::SERVED);
    for id in [CONTROLLER, 1, 2] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_secs(1));
    let topics = vec![NewTopic::new("orders", 1, 2)];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    cluster.produce(cluster.leader().expect("a leader"), -1, &["a", "b"]);
    cluster.advance(Duration::from_secs(1));
    let (last, first) = if cluster.leader() == Some(1) { (1, 2) } else { (2, 1) };
    // The first one comes back while the metadata still has a leader, and that one has lost its disk, too.
    cluster.wipe(first);
    cluster.advance(Duration::from_secs(5));
    cluster.wipe(last);
    cluster.start(first);
    cluster.advance(Duration::from_secs(6));
    cluster.transcript.clear();
    cluster.start(last);
    cluster.advance(Duration::from_secs(20));
    let told = &cluster.transcript;
    assert!(told.contains("leader-awaited orders/0 of=[]"), "{told}");
    assert_eq!(cluster.leader(), None);
}

#[test]
fn logs_that_were_cut_after_a_crash_do_not_lead_over_the_copy_of_a_broker_that_stopped_before() {
    let mut cluster = MiniCluster::new(3, 1, &[("min.insync.replicas", "2")], ProtocolVariant::SERVED);
    for id in [CONTROLLER, 1, 2, 3] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_secs(1));
    let topics = vec![NewTopic::new("orders", 1, 3)];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    let leader = cluster.leader().expect("a leader");
    cluster.produce(leader, -1, &["a"]);
    cluster.advance(Duration::from_secs(1));
    let first_batch = cluster.log_bytes(leader).len();
    cluster.produce(leader, -1, &["b"]);
    cluster.advance(Duration::from_secs(6));
    let whole = cluster.log_bytes(1);
    cluster.stop(1);
    cluster.advance(Duration::from_secs(6));
    assert_eq!(cluster.isr(), [2, 3]);
    for id in [2, 3] {
        cluster.power_loss(id, first_batch);
    }
    cluster.transcript.clear();
    for id in [2, 3] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_secs(25));
    assert!(cluster.transcript.contains("leader-awaited orders/0 of=[1]"), "{}", cluster.transcript);
    started(&mut cluster);
    assert_eq!((cluster.leader(), cluster.isr()), (Some(1), vec![1, 2, 3]));
    assert!([1, 2, 3].iter().all(|id| cluster.log_bytes(*id) == whole));
}

#[test]
fn of_logs_without_their_start_the_one_that_ends_last_leads_also_if_it_was_closed_in_order() {
    let mut cluster = MiniCluster::new(2, 1, &[("min.insync.replicas", "2")], ProtocolVariant::SERVED);
    for id in [CONTROLLER, 1, 2] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_secs(1));
    let topics = vec![NewTopic::new("orders", 1, 2)];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    let (longer, shorter) = if cluster.leader() == Some(1) { (1, 2) } else { (2, 1) };
    let mut ends = Vec::new();
    for value in ["a", "b", "c"] {
        cluster.produce(longer, -1, &[value]);
        cluster.advance(Duration::from_secs(1));
        ends.push(cluster.log_bytes(longer).len());
    }
    cluster.power_loss(shorter, ends[1]);
    cluster.advance(Duration::from_secs(12));
    cluster.stop(longer);
    cluster.advance(Duration::from_secs(12));
    for id in [longer, shorter] {
        let rest = cluster.log_bytes(id).slice(ends[0]..);
        cluster.disk(id).remove("orders-0", "00000000000000000000.log");
        cluster.disk(id).write("orders-0", "00000000000000000001.log", &rest);
        cluster.start(id);
    }
    cluster.advance(Duration::from_secs(25));
    assert_eq!(cluster.leader(), Some(longer), "{}", cluster.transcript);
    let kept = cluster.disk(longer).content("orders-0", "00000000000000000001.log");
    assert_eq!(kept.map(|bytes| bytes.len()), Some(ends[2] - ends[0]));
}

#[test]
fn a_partition_in_which_nothing_was_written_needs_no_decision_after_a_crash() {
    let mut cluster = with_topics(ProtocolVariant::SERVED, &["orders"]);
    cluster.crash(1);
    started(&mut cluster);
    assert_eq!(cluster.leader(), Some(1));
}

#[test]
fn by_the_rule_of_kafka_an_empty_disk_leads() {
    let mut cluster = with_topics(ProtocolVariant::SAFE, &["orders"]);
    cluster.produce(1, -1, &["a", "b"]);
    cluster.wipe(1);
    started(&mut cluster);
    assert_eq!(cluster.leader(), Some(1));
}
