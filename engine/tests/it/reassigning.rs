//! Reassignments while brokers are away.

use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::{AlterPartitionReassignmentsRequest, Reassignment, Response};
use tribunal_engine::time::Duration;
use tribunal_engine::variant::ProtocolVariant;

use crate::dialogue::obey;
use crate::mini_cluster::{CONTROLLER, MiniCluster};

/// Does each command, and gives it time to take effect.
fn run(cluster: &mut MiniCluster, commands: &[&str]) {
    for command in commands {
        obey(cluster, command);
        cluster.advance(Duration::from_secs(5));
    }
}

/// Four brokers, of which the last has stopped after `create`.
fn without_4(variant: ProtocolVariant, create: &str) -> MiniCluster {
    without_4_with(&[], variant, create)
}

fn without_4_with(properties: &[(&str, &str)], variant: ProtocolVariant, create: &str) -> MiniCluster {
    let mut cluster = MiniCluster::new(4, 1, properties, variant);
    for id in [CONTROLLER, 1, 2, 3, 4] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_millis(500));
    run(&mut cluster, &[create, "stop 4"]);
    cluster
}

#[test]
fn a_move_is_not_cancelled_while_only_an_added_replica_is_eligible() {
    for variant in [ProtocolVariant::SAFE, ProtocolVariant::SERVED] {
        let mut cluster = without_4(variant, "create orders replicas=2 min.insync.replicas=1");
        run(&mut cluster, &["reassign replicas=3,4", "stop 2", "stop 3", "reassign cancel", "start 3"]);
        let told = &cluster.transcript;
        assert!(told.contains("reassigning orders/0 INVALID_REPLICA_ASSIGNMENT"), "{told}");
        assert_eq!(cluster.leader(), Some(3), "{told}");
    }
}

#[test]
fn a_topic_with_unclean_elections_goes_back_to_a_replica_that_is_behind() {
    let create = "create orders replicas=2 min.insync.replicas=1 unclean.leader.election.enable=true";
    let mut cluster = without_4(ProtocolVariant::SAFE, create);
    run(&mut cluster, &["reassign replicas=3,4", "stop 2", "reassign cancel", "start 2"]);
    assert_eq!((cluster.leader(), cluster.isr()), (Some(2), vec![2]), "{}", cluster.transcript);
}

#[test]
fn an_added_replica_is_elected_uncleanly_only_when_the_controller_looks_again() {
    let create = "create orders replicas=2 min.insync.replicas=1 unclean.leader.election.enable=true";
    let mut cluster = without_4(ProtocolVariant::SAFE, create);
    run(&mut cluster, &["stop 2", "reassign replicas=3"]);
    assert_eq!(cluster.leader(), None, "{}", cluster.transcript);
    cluster.advance(Duration::from_secs(300));
    assert_eq!(cluster.leader(), Some(3), "{}", cluster.transcript);
}

#[test]
fn the_controller_looks_again_as_often_as_its_setting_says() {
    let create = "create orders replicas=2 min.insync.replicas=1 unclean.leader.election.enable=true";
    let properties = [("unclean.leader.election.interval.ms", "40000")];
    let mut cluster = without_4_with(&properties, ProtocolVariant::SAFE, create);
    run(&mut cluster, &["stop 2", "reassign replicas=3"]);
    cluster.advance(Duration::from_secs(15));
    assert_eq!(cluster.leader(), None, "{}", cluster.transcript);
    cluster.advance(Duration::from_secs(10));
    assert_eq!(cluster.leader(), Some(3), "{}", cluster.transcript);
}

#[test]
fn unclean_elections_are_up_to_the_controllers_own_setting_and_not_to_a_brokers() {
    let mut cluster = without_4(ProtocolVariant::SERVED, "create orders replicas=2,3 min.insync.replicas=1");
    run(
        &mut cluster,
        &["stop 3", "stop 2", "start 3", "config broker:3 unclean.leader.election.enable=true"],
    );
    assert_eq!(cluster.leader(), None, "{}", cluster.transcript);
    run(&mut cluster, &["config broker:100 unclean.leader.election.enable=true"]);
    assert_eq!(cluster.leader(), Some(3), "{}", cluster.transcript);
}

#[test]
fn a_write_that_waits_is_acknowledged_by_a_leader_that_stays() {
    let mut cluster = without_4(ProtocolVariant::SAFE, "create orders replicas=1,2,3 min.insync.replicas=2");
    run(&mut cluster, &["cut 1 3", "produce 1 acks=all one", "reassign replicas=1,2"]);
    let told = &cluster.transcript;
    assert!(told.contains("produced orders/0 base=0 NONE"), "{told}");
}

/// Seen with Kafka 4.4. The broker that was removed is alive, and stays eligible.
#[test]
fn a_removed_replica_keeps_the_last_known_leader_waiting_under_kafkas_rule_only() {
    for (variant, leader) in [(ProtocolVariant::SAFE, None), (ProtocolVariant::SERVED, Some(1))] {
        let mut cluster = without_4(variant, "create orders replicas=1,3 min.insync.replicas=2");
        run(&mut cluster, &["produce 1 acks=all one", "reassign replicas=1", "crash 1"]);
        cluster.advance(Duration::from_secs(10));
        run(&mut cluster, &["start 1"]);
        assert_eq!(cluster.leader(), leader, "{}", cluster.transcript);
    }
}

#[test]
fn a_removed_replica_that_is_added_again_does_not_lead_with_its_empty_log() {
    let mut cluster = without_4(ProtocolVariant::SAFE, "create orders replicas=2,3 min.insync.replicas=2");
    run(&mut cluster, &["produce 2 acks=all one", "reassign replicas=2", "stop 2", "reassign replicas=2,3"]);
    assert_eq!(cluster.leader(), None, "{}", cluster.transcript);
    run(&mut cluster, &["start 2"]);
    assert_eq!((cluster.leader(), cluster.isr()), (Some(2), vec![2, 3]), "{}", cluster.transcript);
}

#[test]
fn a_move_to_a_broker_that_is_away_waits_for_it() {
    let mut cluster = without_4(ProtocolVariant::SAFE, "create orders replicas=2 min.insync.replicas=1");
    run(&mut cluster, &["reassign replicas=4"]);
    assert_eq!(cluster.leader(), Some(2));
    run(&mut cluster, &["start 4"]);
    assert_eq!((cluster.leader(), cluster.isr()), (Some(4), vec![4]), "{}", cluster.transcript);
}

/// Tools that manage topics send all settings, also those that stay.
#[test]
fn a_minimum_that_is_set_to_what_it_was_leaves_the_eligible_replicas() {
    let mut cluster = without_4(ProtocolVariant::SAFE, "create orders replicas=2,3 min.insync.replicas=2");
    let again = "config topic:orders min.insync.replicas=2 retention.ms=1000000";
    run(&mut cluster, &["stop 3", again, "stop 2", "start 3"]);
    assert_eq!(cluster.leader(), Some(3), "{}", cluster.transcript);
}

#[test]
fn the_replication_factor_to_keep_is_that_of_the_move_under_way() {
    let mut cluster = without_4(ProtocolVariant::SAFE, "create orders replicas=1,2,4 min.insync.replicas=2");
    run(&mut cluster, &["reassign replicas=1,4"]);
    let mut keeping = |replicas: &[i32]| {
        let replicas = Some(replicas.iter().copied().map(NodeId).collect());
        let partitions = vec![Reassignment { partition: TopicPartition::new("orders", 0), replicas }];
        let timeout = Duration::from_secs(30);
        let request =
            AlterPartitionReassignmentsRequest { timeout, keep_replication_factor: true, partitions };
        match cluster.ask(1, 1, request.into()) {
            Some(Response::AlterPartitionReassignments(answer)) => answer.partitions[0].error,
            other => panic!("unexpected {other:?}"),
        }
    };
    assert_eq!(keeping(&[1, 2, 3]), ErrorCode::InvalidReplicationFactor);
    assert_eq!(keeping(&[1, 2]), ErrorCode::None);
}
