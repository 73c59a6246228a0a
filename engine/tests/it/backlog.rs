//! When a broker whose disk stands still wants no more requests.

use std::collections::BTreeMap;

use tribunal_engine::id::{NodeId, PartitionIndex, TopicPartition};
use tribunal_engine::message::{CreateTopicsRequest, NewTopic, ProducePartition, ProduceRequest};
use tribunal_engine::record::{BatchBuilder, Compression};
use tribunal_engine::time::{Duration, Timestamp};
use tribunal_engine::variant::ProtocolVariant;

use crate::mini_cluster::{CONTROLLER, MiniCluster};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Broker 1 leads both partitions of `orders`. Broker 2 follows, and takes in one fetch whatever there is.
fn cluster() -> MiniCluster {
    let limits = ["fetch.max.bytes", "replica.fetch.max.bytes", "replica.fetch.response.max.bytes"];
    let properties = limits.map(|name| (name, "200000000"));
    let mut cluster = MiniCluster::new(2, 1, &properties, ProtocolVariant::SAFE);
    for id in [CONTROLLER, 1, 2] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_millis(500));
    let topics = vec![NewTopic {
        name: "orders".to_owned(),
        partitions: -1,
        replication_factor: -1,
        assignments: [0, 1].map(|index| (PartitionIndex(index), vec![NodeId(1), NodeId(2)])).into(),
        configs: BTreeMap::new(),
    }];
    let create = CreateTopicsRequest { topics, timeout: TIMEOUT, validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    cluster
}

fn produce_a_megabyte(cluster: &mut MiniCluster, partition: i32) {
    let mut batch = BatchBuilder::new(Compression::None);
    batch.push(Timestamp(0), None, Some(&vec![0; 1_000_000]), &[]);
    let part = ProducePartition {
        partition: TopicPartition::new("orders", partition),
        records: Some(batch.build()),
    };
    cluster.submit(1, 9, ProduceRequest::new(1, TIMEOUT, vec![part]).into());
}

#[test]
fn a_leader_is_full_until_its_disk_goes_on() {
    let mut cluster = cluster();
    cluster.crash(2);
    cluster.hold_disk();
    let taken = (1..100).find(|_| {
        produce_a_megabyte(&mut cluster, 0);
        cluster.is_full(1)
    });
    assert_eq!(taken, Some(73), "4 MiB, and then 64");
    cluster.release();
    assert!(!cluster.is_full(1));
}

#[test]
fn what_a_follower_copies_does_not_keep_its_clients_waiting() {
    let mut cluster = cluster();
    cluster.cut(1, 2);
    for (partition, megabytes) in [(0, 5), (1, 70)] {
        (0..megabytes).for_each(|_| produce_a_megabyte(&mut cluster, partition));
    }
    cluster.hold_appends();
    cluster.heal();
    // The fetch that got no answer times out.
    cluster.advance(TIMEOUT * 2);
    let handed_over = cluster.disk(2).content("orders-1", "00000000000000000000.log").unwrap_or_default();
    assert!(handed_over.len() > 70_000_000);
    assert!(!cluster.is_full(2));
}
