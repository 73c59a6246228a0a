//! How leaders tell the controller who is in sync.

use tribunal_engine::message::{ApiKey, CreateTopicsRequest, NewTopic};
use tribunal_engine::time::Duration;
use tribunal_engine::variant::ProtocolVariant;

use crate::mini_cluster::{CONTROLLER, MiniCluster};

#[test]
fn all_partitions_of_followers_that_come_back_are_in_sync_after_a_few_requests() {
    let mut cluster = MiniCluster::new(3, 1, &[], ProtocolVariant::SAFE);
    for id in [CONTROLLER, 1, 2, 3] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_millis(500));
    let topics = vec![NewTopic::new("orders", 40, 3)];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    for id in [2, 3] {
        cluster.stop(id);
        cluster.advance(Duration::from_secs(5));
    }
    assert_eq!(cluster.isr(), [1]);
    // Until their sessions have ended they could not register.
    cluster.advance(Duration::from_secs(8));
    let before = cluster.sent(ApiKey::AlterPartition);
    cluster.start(2);
    cluster.start(3);
    cluster.advance(Duration::from_secs(5));
    assert_eq!(cluster.isr(), [1, 2, 3]);
    let requests = cluster.sent(ApiKey::AlterPartition) - before;
    assert!((1..=10).contains(&requests), "{requests} requests for 40 partitions with two followers each");
}

#[test]
fn every_leadership_is_given_back_at_one_check_however_many_there_are() {
    let properties = [("leader.imbalance.check.interval.seconds", "20")];
    let mut cluster = MiniCluster::new(2, 1, &properties, ProtocolVariant::SAFE);
    for id in [CONTROLLER, 1, 2] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_millis(500));
    let topics = vec![NewTopic::new("orders", 2500, 2)];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    cluster.stop(1);
    cluster.advance(Duration::from_secs(2));
    cluster.start(1);
    cluster.advance(Duration::from_secs(10));
    let before = cluster.transcript.matches(" Preferred").count();
    cluster.advance(Duration::from_secs(10));
    assert_eq!((before, cluster.transcript.matches(" Preferred").count()), (0, 1250));
}
