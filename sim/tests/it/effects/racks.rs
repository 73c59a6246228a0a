//! Placement over racks, their latency and traffic, and the loss of one.

use std::collections::BTreeSet;

use super::{Ran, millis, ran};

const ZONES: &str = r#"
run.duration = "70s"
cluster = { brokers = 6, racks = ["north", "east", "west"], config = { "min.insync.replicas" = 2 } }
topic.parcels = { partitions = 6, replication = 3 }
fault.zone = { at = "10s", action = "power-loss", target = "rack north", for = "50s" }
"#;

#[test]
fn no_partition_has_two_replicas_in_a_zone_and_the_loss_of_one_costs_one_failover() {
    // A machine without power does not reset its connections, so a request that is in flight waits for its timeout.
    for (config, outage) in [("", 30.0..31.0), (r#""request.timeout.ms" = 5000"#, 8.0..20.0)] {
        let producer = r#"producer.depot = { topic = "parcels", rate = "30/s", keys = 500, config = {"#;
        let ran = ran(&[ZONES, &format!("{producer} {config} }} }}")]);
        assert_eq!(ran.hit(), ["broker 1", "broker 4", "controller 100"]);
        assert_eq!(ran.run.view.partitions.len(), 6);
        for (name, partition) in &ran.run.view.partitions {
            let racks: BTreeSet<_> = partition.replicas.keys().map(|broker| broker.0 % 3).collect();
            assert_eq!(racks.len(), 3, "{name}");
        }
        let figures = &ran.variant().figures;
        assert_eq!((figures.lost, figures.failed, figures.unknown), (0, 0, 0));
        assert!(outage.contains(&ran.longest_outage()), "{} s with `{config}`", ran.longest_outage());
    }
}

/// Broker 1 leads in rack `a`.
fn with_clients_in(producer: &str, consumer: &str, broker: &str, more: &str) -> Ran {
    ran(&[
        &format!(
            r#"
run.duration = "8s"
cluster = {{ racks = ["a", "b", "c"], latency-between-racks = "10ms", config = {{ {broker} }} }}
topic.orders.replicas = [[1, 2, 3]]
producer.shop = {{ topic = "orders", rate = "20/s", value-size = "10kB", rack = "{producer}", config.acks = 1 }}
consumer.audit = {{ topics = ["orders"], rack = "{consumer}", config = {{ "auto.offset.reset" = "earliest" }} }}
"#
        ),
        more,
    ])
}

const NEAREST: &str =
    r#""replica.selector.class" = "org.apache.kafka.common.replica.RackAwareReplicaSelector""#;

/// How many times the values crossed racks for replication, producers and consumers.
fn crossings(ran: &Ran) -> [u64; 3] {
    let (bytes, values) =
        (ran.variant().figures.cross_rack_bytes.expect("racks"), ran.variant().figures.acked * 10_000);
    [bytes.replication, bytes.producers, bytes.consumers].map(|bytes| (bytes + values / 2) / values)
}

#[test]
fn only_what_leaves_its_rack_is_slower_and_is_counted() {
    let (near, far) = (with_clients_in("a", "a", "", ""), with_clients_in("b", "b", "", ""));
    assert!(near.latency(1.0..8.0).1 < millis(10) && far.latency(1.0..8.0).0 >= millis(20));
    assert_eq!((crossings(&near), crossings(&far)), ([2, 0, 0], [2, 1, 1]));
}

#[test]
fn a_consumer_fetches_from_the_follower_in_its_rack() {
    let ran = with_clients_in("a", "b", NEAREST, "");
    assert_eq!(crossings(&ran), [2, 0, 0]);
    let read = ran.run.history.readers[0].reads.iter().filter_map(|read| read.record);
    assert_eq!(
        read.filter(|record| ran.run.history.is_load(*record)).count() as u64,
        ran.variant().figures.acked
    );
}

#[test]
fn a_consumer_that_starts_before_the_broker_of_its_rack_finds_it_later() {
    let faults = r#"
fault.broker = { at = "1s", action = "restart", target = "broker 2", for = "2s" }
fault.consumer = { at = "1s", action = "restart", target = "consumer audit", for = "1500ms" }
"#;
    let ran = with_clients_in("a", "b", NEAREST, faults);
    let last = ran.sends(7.0..8.0).last().expect("some").record;
    let reads = ran.run.history.readers.iter().flat_map(|reader| &reader.reads);
    assert!(reads.filter_map(|read| read.record).any(|record| record == last));
}
