//! What a broker leaves behind when it stops in order.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{NodeId, PartitionIndex, TopicId, TopicName};
use tribunal_engine::message::{
    BrokerHeartbeatRequest, CreateTopicsRequest, DeleteTopicsRequest, LogEnd, NewTopic, TopicRef,
};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;
use tribunal_engine::variant::ProtocolVariant;

use crate::mini_cluster::{CONTROLLER, MiniCluster};

/// The mark says how far each log went. What the disk refused was never acknowledged, and is not missing at the next start.
#[test]
fn a_broker_whose_disk_has_failed_leaves_no_mark_of_a_clean_stop() {
    for fails in [false, true] {
        let mut cluster = MiniCluster::new(1, 1, &[], ProtocolVariant::SERVED);
        cluster.start(CONTROLLER);
        cluster.start(1);
        cluster.advance(Duration::from_secs(1));
        let topics = vec![NewTopic::new("orders", 1, 1)];
        let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
        cluster.ask(1, 7, create.into()).expect("an answer");
        cluster.fill(1, fails);
        cluster.produce(1, -1, &["a"]);
        cluster.settle();
        cluster.fill(1, false);
        cluster.stop(1);
        cluster.advance(Duration::from_secs(40));
        assert!(cluster.transcript.contains("1> stopped"), "{}", cluster.transcript);
        assert_eq!(cluster.disk(1).content("", ".kafka_cleanshutdown").is_none(), fails);
        assert_eq!(cluster.transcript.matches("storage-failed").count(), usize::from(fails));
    }
}

/// Kafka 4.4 refuses its registration that long. A new controller has had no heartbeat from a fenced broker.
#[test]
fn a_broker_that_has_stopped_in_order_waits_for_the_end_of_its_session_as_in_kafka() {
    let (safe, served) = (ProtocolVariant::SAFE, ProtocolVariant::SERVED);
    for (variant, is_new_controller, waits) in
        [(safe, false, true), (safe, true, false), (served, false, false)]
    {
        let mut cluster = MiniCluster::new(1, 1, &[], variant);
        cluster.start(CONTROLLER);
        cluster.start(1);
        cluster.advance(Duration::from_secs(1));
        let before = cluster.broker_epoch(1);
        cluster.stop(1);
        cluster.advance(Duration::from_secs(1));
        assert!(cluster.transcript.contains("1> stopped"), "{}", cluster.transcript);
        if is_new_controller {
            cluster.crash(CONTROLLER);
            cluster.start(CONTROLLER);
        }
        cluster.start(1);
        cluster.advance(Duration::from_secs(7));
        assert_eq!(cluster.broker_epoch(1) == before, waits, "{}", cluster.transcript);
        cluster.advance(Duration::from_secs(2));
        assert_ne!(cluster.broker_epoch(1), before, "{}", cluster.transcript);
    }
}

/// A file for each log would be two syncs for each, every minute and at every stop.
#[test]
fn recovery_points_are_noted_in_one_file_for_all_logs_while_a_broker_runs_and_when_it_stops() {
    let mut cluster =
        MiniCluster::new(1, 1, &[("log.flush.interval.messages", "1")], ProtocolVariant::SERVED);
    cluster.start(CONTROLLER);
    cluster.start(1);
    cluster.advance(Duration::from_secs(1));
    let topics = vec![NewTopic::new("orders", 3, 1)];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    for stops in [false, true] {
        cluster.produce(1, -1, &["a"]);
        cluster.settle();
        cluster.transcript.clear();
        if stops {
            cluster.stop(1);
        }
        cluster.advance(Duration::from_secs(61));
        let told = &cluster.transcript;
        let written: Vec<&str> = told.split_whitespace().filter(|it| it.contains("recovery-point")).collect();
        assert_eq!(written, ["/recovery-point-offset-checkpoint"], "stops: {stops}");
    }
}

/// Ten thousand logs take longer to close than a short session lasts. Nobody has lost anything meanwhile.
#[test]
fn partitions_of_a_broker_that_takes_long_to_stop_have_not_lost_their_logs() {
    let properties = [("broker.session.timeout.ms", "1000"), ("broker.heartbeat.interval.ms", "200")];
    let mut cluster = MiniCluster::new(3, 1, &properties, ProtocolVariant::SERVED);
    for id in [CONTROLLER, 1, 2, 3] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_secs(1));
    let topic = NewTopic {
        name: "orders".to_owned(),
        partitions: -1,
        replication_factor: -1,
        assignments: [(PartitionIndex(0), vec![NodeId(3)])].into(),
        configs: BTreeMap::new(),
    };
    let timeout = Duration::from_secs(30);
    let create = CreateTopicsRequest { topics: vec![topic], timeout, validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    cluster.produce(3, -1, &["a"]);
    cluster.settle();

    // From here on we say what broker 3 says while it stops.
    let (broker_epoch, topic) = (cluster.broker_epoch(3), cluster.topic_id("orders"));
    cluster.crash(3);
    let end = LogEnd {
        topic,
        partition: PartitionIndex(0),
        leader_epoch: LeaderEpoch(1),
        last_epoch: LeaderEpoch(0),
        end: Offset(1),
        ..LogEnd::default()
    };
    for _ in 0..15 {
        let heartbeat = BrokerHeartbeatRequest {
            broker: NodeId(3),
            broker_epoch,
            current_metadata_offset: Offset(1000),
            want_fence: false,
            want_shut_down: true,
            log_ends: vec![end],
        };
        cluster.ask(CONTROLLER, 1, heartbeat.into()).expect("an answer");
        cluster.advance(Duration::from_millis(200));
    }
    assert!(cluster.transcript.contains("leader=none epoch=1"), "{}", cluster.transcript);
    assert!(!cluster.transcript.contains("leaders-awaited"), "{}", cluster.transcript);
}

/// The next start would take what is left for a stray log, and keep it.
#[test]
fn a_broker_does_not_stop_before_the_files_of_a_deleted_topic_are_gone() {
    let mut cluster = MiniCluster::new(1, 1, &[], ProtocolVariant::SERVED);
    cluster.start(CONTROLLER);
    cluster.start(1);
    cluster.advance(Duration::from_secs(1));
    let (topics, timeout) = (vec![NewTopic::new("orders", 1, 1)], Duration::from_secs(30));
    cluster
        .ask(1, 7, CreateTopicsRequest { topics, timeout, validate_only: false }.into())
        .expect("an answer");
    cluster.hold_syncs();
    let topics = vec![TopicRef { name: Some(TopicName::new("orders")), id: TopicId::ZERO }];
    cluster.ask(1, 6, DeleteTopicsRequest { topics, timeout }.into()).expect("an answer");
    cluster.stop(1);
    cluster.advance(Duration::from_secs(40));
    assert!(!cluster.transcript.contains("1> stopped"), "{}", cluster.transcript);
    cluster.release();
    assert!(cluster.transcript.contains("1> stopped"), "{}", cluster.transcript);
}
