//! Metadata and reconnection against scripted brokers.

use std::rc::Rc;

use super::{Cluster, ClusterConfig};
use crate::client::signal::Signal;
use crate::client::test_broker::{Answer, TOPIC, TestCluster};
use crate::driver::Clock as _;
use crate::driver::test_platform::TestPlatform;
use crate::id::{NodeId, TopicName, TopicPartition};
use crate::message::FindCoordinatorRequest;
use crate::rng::Rng;
use crate::time::Duration;

fn start(cluster: &TestCluster) -> Cluster<TestPlatform> {
    let (platform, rng) = (cluster.platform.clone(), Rng::from_seed(1));
    let (config, client) = (ClusterConfig::default(), Rc::new(Signal::default()));
    Cluster::start(&platform, cluster.bootstrap().into(), "test", config, &rng, client)
}

#[test]
fn many_who_ask_share_one_refresh() {
    let test = TestCluster::new(&[1]);
    test.broker(1, |_| Answer::Silence);
    let cluster = start(&test);
    test.platform.run(async move {
        cluster.refreshed().await;
        futures_util::future::join_all((0..5).map(|_| cluster.refreshed())).await;
    });
    assert_eq!(test.metadata_asked(1), 2);
}

#[test]
fn brokers_that_are_equally_idle_are_all_asked() {
    let test = TestCluster::new(&[1]);
    for id in 1..=3 {
        test.broker(id, |_| Answer::Silence);
    }
    let cluster = start(&test);
    test.platform.run(async move {
        cluster.refreshed().await;
        for id in 1..=3 {
            assert!(cluster.connect(NodeId(id)).await.is_ok());
        }
        for _ in 0..40 {
            cluster.refreshed().await;
        }
    });
    let asked = [1, 2, 3].map(|id| test.metadata_asked(id));
    assert!(asked.iter().all(|count| *count > 1), "{asked:?}");
}

#[test]
fn refreshes_are_a_backoff_apart() {
    let test = TestCluster::new(&[1]);
    test.broker(1, |_| Answer::Silence);
    let cluster = start(&test);
    let clock = test.platform.clone();
    let waited = test.platform.run(async move {
        cluster.refreshed().await;
        let before = clock.now().mono;
        cluster.refreshed().await;
        clock.now().mono.since(before)
    });
    assert!((80..=120).contains(&waited.as_millis()), "{waited:?}");
}

#[test]
fn a_new_topic_is_looked_up_at_once() {
    let test = TestCluster::new(&[1]);
    test.broker(1, |_| Answer::Silence);
    let cluster = start(&test);
    let clock = test.platform.clone();
    let (waited, leader) = test.platform.run(async move {
        cluster.refreshed().await;
        let before = clock.now().mono;
        cluster.want(&TopicName::new(TOPIC));
        cluster.refreshed().await;
        (clock.now().mono.since(before), cluster.metadata().leader(&TopicPartition::new(TOPIC, 0)))
    });
    assert_eq!((waited, leader.map(|leader| leader.broker)), (Duration::ZERO, Some(NodeId(1))));
}

#[test]
fn an_answer_without_brokers_does_not_end_the_search() {
    let test = TestCluster::new(&[1]);
    test.broker(1, |_| Answer::Silence);
    let cluster = start(&test);
    let brokers = test.hide_brokers();
    let later = test.clone();
    test.platform.run(async move {
        cluster.refreshed().await;
        later.show_brokers(brokers);
        cluster.refreshed().await;
        assert_eq!(cluster.metadata().endpoints().count(), 1);
    });
}

/// A producer that waits for its id has no record to give out, and so asks for nothing.
#[test]
fn after_an_answer_without_brokers_it_asks_again_though_nobody_waits() {
    let test = TestCluster::new(&[1]);
    test.broker(1, |_| Answer::Silence);
    let cluster = start(&test);
    let brokers = test.hide_brokers();
    let later = test.clone();
    test.platform.run(async move {
        cluster.refreshed().await;
        later.show_brokers(brokers);
        later.platform.sleep(Duration::from_secs(2)).await;
    });
    assert_eq!(test.metadata_asked(1), 2);
}

/// So it goes with a member's heartbeats if the broker closes idle connections sooner: each has a connection of its own.
#[test]
fn a_backoff_counts_from_the_loss_and_does_not_grow_while_connections_open() {
    let connects_again = |wait: u64| {
        let test = TestCluster::new(&[1]);
        test.broker(1, |_| Answer::Close);
        let (cluster, endpoint) = (start(&test), test.bootstrap().remove(0));
        let clock = test.platform.clone();
        test.platform.run(async move {
            cluster.refreshed().await;
            let mut opened = 0;
            for _ in 0..4 {
                if let Ok(connection) = cluster.connect_coordinator(NodeId(1), &endpoint).await {
                    opened += 1;
                    let keys = vec!["g".to_owned()];
                    let request = FindCoordinatorRequest { key_type: FindCoordinatorRequest::GROUP, keys };
                    let call = connection.call(request.into(), Duration::from_secs(1));
                    assert!(matches!(call.await, Ok(Err(_))), "the broker closes it");
                }
                clock.sleep(Duration::from_millis(wait)).await;
            }
            opened
        })
    };
    // The first backoff is 50 ms, a fifth more or less.
    assert_eq!((connects_again(70), connects_again(10)), (4, 1));
}

#[test]
fn reconnects_are_a_backoff_apart() {
    let test = TestCluster::new(&[1]);
    test.unreachable_broker(1);
    let cluster = start(&test);
    let clock = test.platform.clone();
    let waited = test.platform.run(async move {
        for _ in 0..4 {
            assert!(cluster.connect_any().await.is_err());
        }
        clock.now().mono
    });
    // Waits of 50, 100 and 200 ms, each a fifth more or less.
    assert!((280_000_000..=420_000_000).contains(&waited.as_nanos()), "{waited}");
}
