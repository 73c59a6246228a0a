//! Requests that could be answered in more than one way, and get the answer of Apache Kafka.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{NodeId, PartitionIndex, ProducerId, TopicId, TopicName, TopicPartition};
use tribunal_engine::message::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    DescribeClientQuotasRequest, ElectLeadersRequest, FindCoordinatorRequest, InitProducerIdRequest,
    InitProducerIdResponse, NewTopic, OffsetToCommit, ProducePartition, ProduceRequest, QuotaFilter,
    Reassignment, Request, Response, TopicRef, TxnOffsetCommitRequest,
};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::{BatchBuilder, Compression};
use tribunal_engine::time::{Duration, Timestamp};
use tribunal_engine::variant::ProtocolVariant;

use crate::mini_cluster::{CONTROLLER, MiniCluster};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Three brokers, `orders` on all of them, and `alone` on the first.
fn cluster() -> MiniCluster {
    let properties = [("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1")];
    let mut cluster = MiniCluster::new(3, 1, &properties, ProtocolVariant::SAFE);
    for id in [CONTROLLER, 1, 2, 3] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_millis(500));
    let topic = |name: &str, replicas: &[i32]| NewTopic {
        name: name.to_owned(),
        partitions: -1,
        replication_factor: -1,
        assignments: [(PartitionIndex(0), replicas.iter().copied().map(NodeId).collect())].into(),
        configs: BTreeMap::new(),
    };
    let topics = vec![topic("orders", &[1, 2, 3]), topic("alone", &[1])];
    let create = CreateTopicsRequest { topics, timeout: TIMEOUT, validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    cluster
}

/// One record for each topic, and no time to wait.
fn in_a_hurry(acks: i16, topics: &[&str]) -> Request {
    let partitions = topics.iter().map(|topic| {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(Timestamp(5), None, Some(b"a"), &[]);
        ProducePartition { partition: TopicPartition::new(topic, 0), records: Some(batch.build()) }
    });
    ProduceRequest::new(acks, Duration::ZERO, partitions.collect()).into()
}

fn produce_at_once(cluster: &mut MiniCluster, acks: i16, topics: &[&str]) -> Vec<ErrorCode> {
    errors(cluster.ask(1, 9, in_a_hurry(acks, topics)))
}

fn errors(answer: Option<Response>) -> Vec<ErrorCode> {
    match answer {
        Some(Response::Produce(response)) => response.partitions.iter().map(|one| one.error).collect(),
        other => panic!("an answer to Produce, not {other:?}"),
    }
}

#[test]
fn time_is_up_only_for_who_waits_for_other_replicas() {
    let mut cluster = cluster();
    let (done, late) = (ErrorCode::None, ErrorCode::RequestTimedOut);
    assert_eq!(produce_at_once(&mut cluster, 1, &["orders"]), [done]);
    assert_eq!(produce_at_once(&mut cluster, -1, &["alone"]), [done]);
    assert_eq!(produce_at_once(&mut cluster, -1, &["orders"]), [late]);
    assert_eq!(produce_at_once(&mut cluster, -1, &["orders", "alone"]), [late, done]);
}

#[test]
fn time_is_not_up_before_the_leader_has_written() {
    let mut cluster = cluster();
    cluster.hold_disk();
    let asked = cluster.submit(1, 9, in_a_hurry(-1, &["orders"]));
    cluster.advance(Duration::from_secs(1));
    assert!(cluster.answer_to(asked).is_none());
    cluster.release();
    assert_eq!(errors(cluster.answer_to(asked)), [ErrorCode::RequestTimedOut]);
}

/// How many requests with acks=0 have let their connection be read again, and how many have closed it.
fn read_on_and_closed(cluster: &MiniCluster) -> [usize; 2] {
    ["to client: nothing", "acks=0 request failed"].map(|line| cluster.transcript.matches(line).count())
}

#[test]
fn acks_0_of_which_a_part_is_left_out_waits_for_the_write_of_the_others() {
    for (topics, in_the_end) in [(["missing", "orders"], [0, 1]), (["orders", "orders"], [1, 0])] {
        let mut cluster = cluster();
        cluster.hold_disk();
        cluster.ask(1, 9, in_a_hurry(0, &topics));
        assert_eq!(read_on_and_closed(&cluster), [0, 0]);
        cluster.release();
        assert_eq!(read_on_and_closed(&cluster), in_the_end);
    }
}

#[test]
fn acks_0_that_waits_closes_its_connection_for_a_failed_write_and_not_for_a_lost_lead() {
    let waiting = || in_a_hurry(0, &["orders", "orders"]);
    let mut full = cluster();
    full.fill(1, true);
    full.ask(1, 9, waiting());
    assert_eq!(read_on_and_closed(&full), [0, 1]);

    let mut deleted = cluster();
    deleted.hold_disk();
    deleted.ask(1, 9, waiting());
    delete(&mut deleted, vec![named("orders")], TIMEOUT);
    deleted.release();
    assert_eq!(read_on_and_closed(&deleted), [1, 0]);

    let mut moved = cluster();
    moved.hold_disk();
    moved.ask(1, 9, waiting());
    assert_eq!(read_on_and_closed(&moved), [0, 0]);
    moved.cut(1, CONTROLLER);
    moved.advance(Duration::from_secs(10));
    moved.heal();
    moved.advance(Duration::from_secs(5));
    assert_eq!((moved.leader(), read_on_and_closed(&moved)), (Some(2), [1, 0]));
}

/// A producer with the transactional id `t` begins anew.
fn init_producer(cluster: &mut MiniCluster) -> InitProducerIdResponse {
    let request = InitProducerIdRequest {
        transactional_id: Some("t".to_owned()),
        transaction_timeout_ms: 60_000,
        producer_id: ProducerId::NONE,
        producer_epoch: -1,
    };
    for _ in 0..50 {
        let coordinator = (1..=3).find_map(|broker| match cluster.ask(broker, 4, request.clone().into()) {
            Some(Response::InitProducerId(response)) if !response.error.is_error() => Some(response),
            _ => None,
        });
        if let Some(response) = coordinator {
            return response;
        }
        cluster.advance(Duration::from_millis(100));
    }
    panic!("no coordinator");
}

/// Offsets of `orders/0` and of a topic that does not exist, as part of a transaction.
fn commit_offsets(
    cluster: &mut MiniCluster,
    version: i16,
    producer: &InitProducerIdResponse,
) -> Vec<ErrorCode> {
    let commit = |topic: &str| OffsetToCommit {
        partition: TopicPartition::new(topic, 0),
        offset: Offset(1),
        leader_epoch: LeaderEpoch::NONE,
        metadata: None,
    };
    let request = TxnOffsetCommitRequest {
        transactional_id: "t".to_owned(),
        group_id: "billing".to_owned(),
        producer_id: producer.producer_id,
        producer_epoch: producer.producer_epoch,
        generation: -1,
        partitions: vec![commit("orders"), commit("missing")],
        ..TxnOffsetCommitRequest::default()
    };
    for _ in 0..50 {
        for broker in 1..=3 {
            let Some(Response::TxnOffsetCommit(response)) =
                cluster.ask(broker, version, request.clone().into())
            else {
                continue;
            };
            let errors: Vec<ErrorCode> = response.partitions.iter().map(|one| one.error).collect();
            if !errors.iter().any(|error| {
                matches!(error, ErrorCode::NotCoordinator | ErrorCode::CoordinatorLoadInProgress)
            }) {
                return errors;
            }
        }
        cluster.advance(Duration::from_millis(100));
    }
    panic!("no coordinator");
}

#[test]
fn offsets_of_a_transaction_are_refused_with_errors_that_the_version_knows() {
    let mut cluster = cluster();
    for (key_type, key) in
        [(FindCoordinatorRequest::GROUP, "billing"), (FindCoordinatorRequest::TRANSACTION, "t")]
    {
        cluster.request(1, FindCoordinatorRequest { key_type, keys: vec![key.to_owned()] }.into());
        cluster.advance(Duration::from_secs(1));
    }
    let old = init_producer(&mut cluster);
    let missing = ErrorCode::UnknownTopicOrPartition;
    // Nobody has added the group's offsets to the transaction.
    assert_eq!(commit_offsets(&mut cluster, 3, &old), [ErrorCode::InvalidTxnState, missing]);
    assert_eq!(commit_offsets(&mut cluster, 4, &old), [ErrorCode::TransactionAbortable, missing]);
    init_producer(&mut cluster);
    assert_eq!(commit_offsets(&mut cluster, 3, &old), [ErrorCode::InvalidProducerEpoch, missing]);
}

fn named(name: &str) -> TopicRef {
    TopicRef { name: Some(TopicName::new(name)), id: TopicId::ZERO }
}

fn delete(cluster: &mut MiniCluster, topics: Vec<TopicRef>, timeout: Duration) -> Vec<(TopicRef, ErrorCode)> {
    match cluster.ask(1, 6, DeleteTopicsRequest { topics, timeout }.into()) {
        Some(Response::DeleteTopics(response)) => {
            let topics = response.topics.into_iter();
            topics.map(|topic| (TopicRef { name: topic.name, id: topic.id }, topic.error)).collect()
        }
        other => panic!("an answer to DeleteTopics, not {other:?}"),
    }
}

#[test]
fn a_topic_that_is_to_be_deleted_twice_is_refused_once() {
    let mut cluster = cluster();
    let id = cluster.topic_id("orders");
    let twice = |topic: &TopicRef| vec![topic.clone(), topic.clone()];
    let by_id = TopicRef { name: None, id };
    for topic in [named("orders"), named("missing"), by_id.clone()] {
        let refused = (topic.clone(), ErrorCode::InvalidRequest);
        assert_eq!(delete(&mut cluster, twice(&topic), TIMEOUT), [refused]);
    }
    let both = TopicRef { name: Some(TopicName::new("orders")), id };
    let refused = (both, ErrorCode::InvalidRequest);
    assert_eq!(delete(&mut cluster, vec![named("orders"), by_id], TIMEOUT), [refused]);
    assert_eq!(cluster.topic_id("orders"), id);
}

#[test]
fn a_controller_that_is_given_no_time_does_nothing() {
    let mut cluster = cluster();
    let late = ErrorCode::RequestTimedOut;
    let (id, partition) = (cluster.topic_id("orders"), TopicPartition::new("orders", 0));
    assert_eq!(delete(&mut cluster, vec![named("orders")], Duration::ZERO), [(named("orders"), late)]);
    assert_eq!(cluster.topic_id("orders"), id);

    let partitions = Some(vec![partition.clone()]);
    let elect = ElectLeadersRequest { partitions, ..ElectLeadersRequest::default() };
    match cluster.ask(1, 2, elect.into()) {
        Some(Response::ElectLeaders(response)) => {
            assert_eq!((response.error, response.partitions[0].error), (late, late));
        }
        other => panic!("an answer to ElectLeaders, not {other:?}"),
    }

    let partitions = vec![Reassignment { partition, replicas: Some(vec![NodeId(3)]) }];
    let reassign =
        AlterPartitionReassignmentsRequest { partitions, ..AlterPartitionReassignmentsRequest::default() };
    match cluster.ask(1, 1, reassign.into()) {
        Some(Response::AlterPartitionReassignments(response)) => {
            assert_eq!((response.error, response.partitions[0].error), (late, late));
        }
        other => panic!("an answer to AlterPartitionReassignments, not {other:?}"),
    }
    cluster.advance(Duration::from_secs(1));
    assert_eq!(cluster.isr(), [1, 2, 3]);
}

#[test]
fn a_filter_of_quotas_has_a_name_if_it_is_to_match_one() {
    let mut cluster = cluster();
    let filter = |kind: &str, match_type, name: Option<&str>| QuotaFilter {
        kind: kind.to_owned(),
        match_type,
        name: name.map(str::to_owned),
    };
    let refused = ErrorCode::InvalidRequest;
    for (filters, error) in [
        (vec![filter("user", 0, Some("ann"))], ErrorCode::None),
        (vec![filter("user", 0, None)], refused),
        (vec![filter("user", 1, None), filter("client-id", 2, None)], ErrorCode::None),
        (vec![filter("user", 1, Some("ann"))], refused),
        (vec![filter("user", 2, Some("ann"))], refused),
        (vec![filter("user", 3, None)], refused),
        (vec![filter("", 2, None)], refused),
        (vec![filter("user", 2, None), filter("ip", 2, None)], refused),
        (vec![filter("planet", 2, None)], ErrorCode::UnsupportedVersion),
    ] {
        let request = DescribeClientQuotasRequest { filters: filters.clone(), strict: false };
        match cluster.ask(1, 1, request.into()) {
            Some(Response::DescribeClientQuotas(response)) => {
                assert_eq!(response.error, error, "{filters:?}");
            }
            other => panic!("an answer to DescribeClientQuotas, not {other:?}"),
        }
    }
}

#[test]
fn a_topic_gets_a_replica_on_a_broker_that_is_away_if_no_other_is_left() {
    let mut cluster = cluster();
    cluster.crash(3);
    cluster.advance(Duration::from_secs(20));
    let mut create = |name: &str, replicas: i16| {
        let topics = vec![NewTopic::new(name, 1, replicas)];
        let create = CreateTopicsRequest { topics, timeout: TIMEOUT, validate_only: false };
        match cluster.ask(1, 7, create.into()) {
            Some(Response::CreateTopics(response)) => response.topics[0].error,
            other => panic!("an answer to CreateTopics, not {other:?}"),
        }
    };
    assert_eq!(create("everywhere", 3), ErrorCode::None);
    assert_eq!(create("too-many", 4), ErrorCode::InvalidReplicationFactor);
}
