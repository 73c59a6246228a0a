//! Requests that come while an append is under way: a served leader writes small batches together, and no leader takes more than its
//! disk keeps up with.

use tribunal_engine::id::{TopicId, TopicName};
use tribunal_engine::message::{CreateTopicsRequest, DeleteTopicsRequest, NewTopic, TopicRef};
use tribunal_engine::record::batches;
use tribunal_engine::time::Duration;
use tribunal_engine::variant::ProtocolVariant;

use crate::mini_cluster::{CONTROLLER, MiniCluster};

/// One broker whose log has a batch, and at which a request for each of these values arrives before any write ends.
fn with_requests(variant: ProtocolVariant, settings: &[(&str, &str)], values: &[&str]) -> MiniCluster {
    let mut cluster = MiniCluster::new(1, 1, settings, variant);
    cluster.start(CONTROLLER);
    cluster.start(1);
    cluster.advance(Duration::from_secs(1));
    create_topic(&mut cluster);
    cluster.produce(1, 1, &["first"]);
    cluster.settle();
    cluster.transcript.clear();
    values.iter().for_each(|value| cluster.produce(1, -1, &[value]));
    cluster
}

fn create_topic(cluster: &mut MiniCluster) {
    let topics = vec![NewTopic::new("orders", 1, 1)];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
}

/// What was done to the segment.
fn operations(cluster: &MiniCluster) -> Vec<&str> {
    let lines = cluster.transcript.lines().filter(|line| line.contains("0.log"));
    lines.filter_map(|line| line.split("disk ").nth(1)?.split(' ').next()).collect()
}

#[test]
fn small_batches_share_a_write_and_keep_their_order_around_a_large_one() {
    let large = "x".repeat(300_000);
    let values = ["a", "b", "c", "d", &large, "e", "f"];
    for (variant, writes) in [(ProtocolVariant::SERVED, 4), (ProtocolVariant::SAFE, 7)] {
        let mut cluster = with_requests(variant, &[], &values);
        cluster.settle();
        assert_eq!(operations(&cluster), vec!["append"; writes]);
        assert!(cluster.acknowledged == values);
    }
}

#[test]
fn a_sync_comes_after_what_was_gathered_before_it() {
    let settings = [("log.flush.interval.messages", "4")];
    let mut cluster = with_requests(ProtocolVariant::SERVED, &settings, &["a", "b", "c"]);
    cluster.settle();
    assert_eq!(operations(&cluster), ["append", "append", "sync"]);
    assert_eq!(cluster.acknowledged, ["a", "b", "c"]);
}

#[test]
fn what_was_gathered_behind_a_failed_write_is_neither_written_nor_acknowledged() {
    let mut cluster = with_requests(ProtocolVariant::SERVED, &[], &["a", "b", "c"]);
    cluster.fill(1, true);
    cluster.settle();
    assert_eq!(operations(&cluster), ["append"]);
    assert!(cluster.acknowledged.is_empty() && cluster.answer_to(cluster.asked()).is_some());
}

#[test]
fn what_was_gathered_for_a_deleted_topic_is_refused_and_stays_out_of_the_next_of_that_name() {
    let mut cluster = with_requests(ProtocolVariant::SERVED, &[], &["a", "b", "c"]);
    let last = cluster.asked();
    cluster.hold_disk();
    cluster.settle();
    assert_eq!(operations(&cluster), ["append"]);
    let topics = vec![TopicRef { name: Some(TopicName::new("orders")), id: TopicId::ZERO }];
    let delete = DeleteTopicsRequest { topics, timeout: Duration::from_secs(30) };
    cluster.ask(1, 6, delete.into()).expect("an answer");
    create_topic(&mut cluster);
    cluster.release();
    assert!(cluster.answer_to(last).is_some());
    cluster.produce(1, -1, &["new"]);
    cluster.settle();
    assert_eq!(cluster.acknowledged, ["new"]);
    assert_eq!(batches(cluster.log_bytes(1)).flatten().count(), 1);
}

#[test]
fn a_broker_that_stops_writes_what_it_has_gathered() {
    let mut cluster = with_requests(ProtocolVariant::SERVED, &[], &["a", "b", "c"]);
    cluster.stop(1);
    cluster.advance(Duration::from_secs(40));
    assert!(cluster.transcript.contains("1> stopped"), "{}", cluster.transcript);
    assert_eq!(batches(cluster.log_bytes(1)).flatten().count(), 4);
}

#[test]
fn acks_0_holds_its_connection_when_appends_heap_up() {
    let large = "x".repeat(1_000_000);
    for variant in [ProtocolVariant::SAFE, ProtocolVariant::SERVED] {
        let mut cluster = with_requests(variant, &[], &[]);
        let read_again = |cluster: &MiniCluster| cluster.transcript.matches("to client: nothing").count();
        // The second time shows that what is written does not count any more.
        for before in [0, 6] {
            cluster.hold_disk();
            (0..6).for_each(|_| cluster.produce(1, 0, &[&large]));
            cluster.advance(Duration::from_secs(31));
            assert_eq!(read_again(&cluster), before + 4, "4 MiB may wait, and no timeout lets more in");
            cluster.release();
            assert_eq!(read_again(&cluster), before + 6);
        }
        assert_eq!(batches(cluster.log_bytes(1)).flatten().count(), 13);
    }
}

#[test]
fn acks_0_holds_its_connection_when_small_writes_heap_up_that_are_not_shared() {
    for (variant, let_in) in [(ProtocolVariant::SAFE, 4), (ProtocolVariant::SERVED, 10)] {
        let mut cluster = with_requests(variant, &[], &[]);
        let read_again = |cluster: &MiniCluster| cluster.transcript.matches("to client: nothing").count();
        cluster.hold_disk();
        (0..10).for_each(|_| cluster.produce(1, 0, &["a"]));
        cluster.advance(Duration::from_secs(1));
        assert_eq!(read_again(&cluster), let_in);
        cluster.release();
        assert_eq!(read_again(&cluster), 10);
    }
}
