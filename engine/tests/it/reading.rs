//! What brokers answer to readers: byte limits, fetch sessions, followers that serve consumers, offsets by time,
//! readers with another idea of the leader epoch. And what followers ask.

use bytes::Bytes;
use tribunal_engine::epoch::{BrokerEpoch, LeaderEpoch};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{NodeId, PartitionIndex, TopicId, TopicName, TopicPartition};
use tribunal_engine::message::{
    AlterClientQuotasRequest, CreateTopicsRequest, DeleteTopicsRequest, FetchPartition, FetchRequest,
    FetchResponse, FetchTopic, FetchedPartition, ListOffsetsPartition, ListOffsetsRequest, ListedOffset,
    NewTopic, OffsetForLeaderEpochRequest, OffsetSpec, PartitionEpochQuery, ProducePartition, ProduceRequest,
    QuotaChange, QuotaChanges, QuotaSubject, Response, TopicRef,
};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::{BatchBuilder, Compression, batches};
use tribunal_engine::time::{Duration, Timestamp};
use tribunal_engine::variant::ProtocolVariant;

use crate::dialogue::obey;
use crate::mini_cluster::{CONTROLLER, MiniCluster};

/// Three brokers in racks `rack-1` to `rack-3`, and `orders` with these replicas, one list a partition.
fn cluster(properties: &[(&str, &str)], assignments: &[&[i32]]) -> MiniCluster {
    cluster_of(ProtocolVariant::SAFE, properties, assignments)
}

fn cluster_of(variant: ProtocolVariant, properties: &[(&str, &str)], assignments: &[&[i32]]) -> MiniCluster {
    let mut cluster = MiniCluster::new(3, 1, properties, variant);
    cluster.has_racks = true;
    for id in [CONTROLLER, 1, 2, 3] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_millis(500));
    let assignments = (0..)
        .zip(assignments)
        .map(|(index, replicas)| (PartitionIndex(index), replicas.iter().copied().map(NodeId).collect()));
    let topic = NewTopic {
        name: "orders".to_owned(),
        partitions: -1,
        replication_factor: -1,
        assignments: assignments.collect(),
        configs: std::collections::BTreeMap::default(),
    };
    let timeout = Duration::from_secs(30);
    let create = CreateTopicsRequest { topics: vec![topic], timeout, validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    cluster
}

/// One batch of records with these timestamps, to a partition that broker `to` leads.
fn produce(cluster: &mut MiniCluster, to: i32, partition: i32, timestamps: &[i64]) {
    let mut batch = BatchBuilder::new(Compression::None);
    for timestamp in timestamps {
        batch.push(Timestamp(*timestamp), None, Some(&[b'x'; 100]), &[]);
    }
    let partition = TopicPartition::new("orders", partition);
    let partitions = vec![ProducePartition { partition, records: Some(batch.build()) }];
    let request = ProduceRequest::new(-1, Duration::from_secs(30), partitions);
    match cluster.ask(to, 9, request.into()) {
        Some(Response::Produce(response)) => assert_eq!(response.partitions[0].error, ErrorCode::None),
        other => panic!("not acknowledged: {other:?}"),
    }
}

fn wanted(partition: i32, offset: i64) -> FetchPartition {
    FetchPartition {
        partition: PartitionIndex(partition),
        current_leader_epoch: LeaderEpoch::NONE,
        fetch_offset: Offset(offset),
        last_fetched_epoch: LeaderEpoch::NONE,
        log_start_offset: Offset::NONE,
        max_bytes: 1 << 20,
    }
}

fn fetch(partitions: Vec<FetchPartition>) -> FetchRequest {
    let topic = FetchTopic { name: Some(TopicName::new("orders")), id: TopicId::ZERO, partitions };
    FetchRequest::new(NodeId::NONE, vec![topic])
}

fn answer(cluster: &mut MiniCluster, to: i32, version: i16, request: FetchRequest) -> FetchResponse {
    match cluster.ask(to, version, request.into()) {
        Some(Response::Fetch(response)) => response,
        other => panic!("no answer to a fetch: {other:?}"),
    }
}

fn read(cluster: &mut MiniCluster, to: i32, version: i16, request: FetchRequest) -> Vec<FetchedPartition> {
    let response = answer(cluster, to, version, request);
    assert_eq!(response.error, ErrorCode::None);
    response.topics.into_iter().flat_map(|topic| topic.partitions).collect()
}

/// The offsets of all records, also those below what was asked for.
fn offsets(records: &Bytes) -> Vec<i64> {
    let batches = batches(records.clone()).map(|batch| batch.expect("a whole batch"));
    batches.flat_map(|batch| batch.base_offset().0..batch.next_offset().0).collect()
}

#[test]
fn q07_the_first_batch_of_an_answer_is_returned_whatever_the_limits() {
    let mut cluster = cluster(&[], &[&[1], &[1]]);
    produce(&mut cluster, 1, 0, &[1]);
    produce(&mut cluster, 1, 1, &[1]);
    let mut request = fetch(vec![wanted(0, 0), wanted(1, 0)]);
    request.max_bytes = 1;
    request.topics[0].partitions.iter_mut().for_each(|wanted| wanted.max_bytes = 1);
    let read = read(&mut cluster, 1, 12, request);
    assert_eq!(read.iter().map(|it| offsets(&it.records)).collect::<Vec<_>>(), [vec![0], vec![]]);
}

#[test]
fn q07_the_limits_hold_for_each_partition_and_for_all_together() {
    let mut cluster = cluster(&[], &[&[1], &[1]]);
    for (partition, timestamp) in [(0, 1), (0, 2), (0, 3), (1, 1), (1, 2)] {
        produce(&mut cluster, 1, partition, &[timestamp]);
    }
    let size = read(&mut cluster, 1, 12, fetch(vec![wanted(1, 1)]))[0].records.len();
    let limited = |answer: usize, partition: usize| {
        let mut request = fetch(vec![wanted(0, 0), wanted(1, 0)]);
        let bytes = |batches: usize| i32::try_from(batches * size + size / 2).expect("a small number");
        request.max_bytes = bytes(answer);
        request.topics[0].partitions.iter_mut().for_each(|wanted| wanted.max_bytes = bytes(partition));
        request
    };
    for (answer, partition, read_0, read_1) in
        [(2, 9, vec![0, 1], vec![]), (9, 1, vec![0], vec![0]), (3, 9, vec![0, 1, 2], vec![])]
    {
        let read = read(&mut cluster, 1, 12, limited(answer, partition));
        assert_eq!(read.iter().map(|it| offsets(&it.records)).collect::<Vec<_>>(), [read_0, read_1]);
    }
}

#[test]
fn a_partition_that_is_read_far_from_its_end_gets_what_fits_also_behind_another() {
    let mut cluster = cluster(&[], &[&[1], &[1]]);
    produce(&mut cluster, 1, 0, &[1]);
    // More batches than a log knows the exact places of.
    for _ in 0..520 {
        produce(&mut cluster, 1, 1, &[1]);
    }
    for (max_bytes, fitting) in [(400, vec![0, 1]), (100, vec![])] {
        let request = fetch(vec![wanted(0, 0), FetchPartition { max_bytes, ..wanted(1, 0) }]);
        let read = read(&mut cluster, 1, 12, request);
        assert_eq!(read.iter().map(|it| offsets(&it.records)).collect::<Vec<_>>(), [vec![0], fitting]);
    }
}

#[test]
fn a_batch_that_does_not_fit_costs_no_quota() {
    let mut cluster = cluster(&[], &[&[1], &[1]]);
    produce(&mut cluster, 1, 0, &[1]);
    for _ in 0..520 {
        produce(&mut cluster, 1, 1, &[1]);
    }
    let subject = vec![QuotaSubject { kind: "user".to_owned(), name: None }];
    let changes = vec![QuotaChange { key: "consumer_byte_rate".to_owned(), value: 1000.0, remove: false }];
    let entries = vec![QuotaChanges { subject, changes }];
    cluster.ask(1, 1, AlterClientQuotasRequest { entries, validate_only: false }.into()).expect("an answer");
    cluster.advance(Duration::from_millis(500));
    // Ten seconds of the quota are enough for fifty batches of 170 bytes, but not for 100 bytes more with each.
    for _ in 0..50 {
        let request = fetch(vec![wanted(0, 0), FetchPartition { max_bytes: 100, ..wanted(1, 0) }]);
        let read = read(&mut cluster, 1, 12, request);
        assert_eq!(read.iter().map(|it| offsets(&it.records)).collect::<Vec<_>>(), [vec![0], vec![]]);
    }
}

#[test]
fn q06_an_offset_inside_a_batch_returns_the_whole_batch() {
    let mut cluster = cluster(&[], &[&[1]]);
    produce(&mut cluster, 1, 0, &[1, 2, 3]);
    let read = read(&mut cluster, 1, 12, fetch(vec![wanted(0, 2)]));
    assert_eq!(offsets(&read[0].records), [0, 1, 2]);
}

#[test]
fn a_fetch_waits_for_the_bytes_it_asks_for_and_no_longer() {
    let mut cluster = cluster(&[], &[&[1], &[1]]);
    let mut request = fetch(vec![wanted(0, 0), wanted(1, 0)]);
    (request.min_bytes, request.max_wait) = (250, Duration::from_secs(10));
    assert_eq!(cluster.ask(1, 12, request.into()), None);
    let waits = cluster.asked();
    produce(&mut cluster, 1, 0, &[1]);
    assert_eq!(cluster.answer_to(waits), None, "one batch is too little");
    produce(&mut cluster, 1, 1, &[1]);
    let Some(Response::Fetch(response)) = cluster.answer_to(waits) else { panic!("enough bytes are there") };
    let partitions = &response.topics[0].partitions;
    assert_eq!(partitions.iter().map(|it| offsets(&it.records)).collect::<Vec<_>>(), [vec![0], vec![0]]);
}

#[test]
fn the_bytes_of_many_partitions_add_up_for_a_fetch_that_waits() {
    const BATCH_BYTES: i32 = 170;
    let order = [0, 0, 1, 2, 1, 0, 3, 3];
    for (before, needed) in [(0, 4), (0, 8), (2, 3), (2, 6), (4, 7)] {
        let mut cluster = cluster(&[], &[[1, 2].as_slice(); 4]);
        order[..before].iter().for_each(|partition| produce(&mut cluster, 1, *partition, &[1]));
        let mut request = fetch((0..4).map(|partition| wanted(partition, 0)).collect());
        (request.min_bytes, request.max_wait) =
            (BATCH_BYTES * i32::try_from(needed).unwrap(), Duration::from_secs(10));
        let waits = cluster.submit(1, 12, request.into());
        for partition in &order[before..needed] {
            assert_eq!(cluster.answer_to(waits), None, "fewer than {needed} batches");
            produce(&mut cluster, 1, *partition, &[1]);
        }
        let Some(Response::Fetch(response)) = cluster.answer_to(waits) else {
            panic!("{needed} batches are there")
        };
        assert_eq!(response.topics[0].partitions.iter().flat_map(|it| offsets(&it.records)).count(), needed);
    }
}

#[test]
fn bytes_that_do_not_fit_into_the_answer_count_for_a_fetch_that_waits() {
    let is_answered = |offset: i64, max_bytes: i32, of_partition: i32| {
        let mut cluster = cluster(&[], &[&[1]]);
        produce(&mut cluster, 1, 0, &[1]);
        produce(&mut cluster, 1, 0, &[2]);
        let mut request = fetch(vec![FetchPartition { max_bytes: of_partition, ..wanted(0, offset) }]);
        (request.min_bytes, request.max_bytes, request.max_wait) = (250, max_bytes, Duration::from_secs(10));
        cluster.ask(1, 12, request.into()).is_some()
    };
    assert!(is_answered(0, 300, 1000) && is_answered(0, 1000, 300), "one batch fits, and two are there");
    assert!(!is_answered(1, 300, 1000), "one batch is too little");
    assert!(!is_answered(0, 1000, 200), "no more counts than the partition's limit");
}

#[test]
fn a_fetch_from_an_older_segment_does_not_wait() {
    let mut cluster = cluster(&[("log.roll.ms", "1000")], &[&[1]]);
    produce(&mut cluster, 1, 0, &[1]);
    produce(&mut cluster, 1, 0, &[5000]);
    let patient = |offset| FetchRequest {
        min_bytes: 2000,
        max_wait: Duration::from_secs(10),
        ..fetch(vec![wanted(0, offset)])
    };
    assert_eq!(offsets(&read(&mut cluster, 1, 12, patient(0))[0].records), [0]);
    assert_eq!(cluster.ask(1, 12, patient(1).into()), None, "the last segment may still grow");
}

#[test]
fn q29_a_session_is_told_only_what_is_new() {
    let mut cluster = cluster(&[], &[&[1], &[1], &[1]]);
    let mut first = fetch(vec![wanted(0, 0), wanted(1, 0), wanted(2, 0)]);
    (first.session_id, first.session_epoch) = (0, FetchRequest::INITIAL_EPOCH);
    let first = answer(&mut cluster, 1, 12, first);
    assert_ne!(first.session_id, 0);
    produce(&mut cluster, 1, 1, &[1]);
    let next = |epoch, id| {
        let mut next = FetchRequest::new(NodeId::NONE, Vec::new());
        (next.session_id, next.session_epoch) = (id, epoch);
        next
    };
    let second = answer(&mut cluster, 1, 12, next(1, first.session_id));
    let told: Vec<i32> =
        second.topics.iter().flat_map(|it| &it.partitions).map(|it| it.partition.0).collect();
    assert_eq!((second.session_id, told), (first.session_id, vec![1]));
    let again = answer(&mut cluster, 1, 12, next(1, first.session_id));
    assert_eq!(again.error, ErrorCode::InvalidFetchSessionEpoch);
    let unknown = answer(&mut cluster, 1, 12, next(1, first.session_id ^ 1));
    assert_eq!(unknown.error, ErrorCode::FetchSessionIdNotFound);
}

#[test]
fn a_consumer_that_has_long_had_everything_gets_the_next_record_at_once() {
    let mut cluster = cluster(&[], &[&[1, 2, 3], &[1, 2, 3]]);
    wait_in_a_session(&mut cluster, 2);
    let waits = cluster.asked();
    produce(&mut cluster, 1, 1, &[1]);
    let Some(Response::Fetch(response)) = cluster.answer_to(waits) else { panic!("a record is there") };
    let told = response.topics[0].partitions.iter().map(|it| (it.partition.0, offsets(&it.records)));
    assert_eq!(told.collect::<Vec<_>>(), [(1, vec![0])]);
}

#[test]
fn readers_that_wait_for_a_follower_which_is_away_hear_at_once_when_it_has_the_record() {
    let mut cluster = cluster(&[], &[&[1, 2, 3], &[1, 2, 3]]);
    cluster.advance(Duration::from_secs(1));
    cluster.cut(1, 3);
    cluster.produce(1, 1, &["held up"]);
    // Broker 2 asks a few times, and has nothing more to get.
    cluster.advance(Duration::from_secs(2));
    wait_in_a_session(&mut cluster, 2);
    let waits = cluster.asked();
    cluster.mend(1, 3);
    cluster.advance(Duration::from_secs(2));
    let Some(Response::Fetch(response)) = cluster.answer_to(waits) else { panic!("the record is committed") };
    assert_eq!(offsets(&response.topics[0].partitions[0].records), [0]);
    assert_eq!(cluster.isr(), [1, 2, 3]);
    let follower = read(&mut cluster, 2, 11, fetch(vec![wanted(0, 0)]));
    assert_eq!(follower[0].high_watermark, Offset(1), "the other follower was told, too");
}

#[test]
fn a_fenced_follower_that_has_long_had_everything_gets_in_sync_when_it_is_let_in() {
    let mut cluster = cluster(&[], &[&[1, 2, 3], &[1, 2, 3]]);
    produce(&mut cluster, 1, 0, &[1]);
    cluster.cut(3, CONTROLLER);
    cluster.advance(Duration::from_secs(15));
    assert_eq!(cluster.isr(), [1, 2]);
    cluster.mend(3, CONTROLLER);
    cluster.advance(Duration::from_secs(10));
    assert_eq!(cluster.isr(), [1, 2, 3]);
}

/// Opens a session for so many partitions, asks until they have nothing to say, and lets a request wait.
fn wait_in_a_session(cluster: &mut MiniCluster, partitions: i32) {
    let all = (0..partitions).map(|partition| wanted(partition, 0)).collect();
    let first = FetchRequest { session_epoch: FetchRequest::INITIAL_EPOCH, ..fetch(all) };
    let session_id = answer(cluster, 1, 12, first).session_id;
    let next = |session_epoch| FetchRequest {
        session_id,
        session_epoch,
        ..FetchRequest::new(NodeId::NONE, Vec::new())
    };
    for epoch in 1..=2 {
        assert_eq!(read(cluster, 1, 12, next(epoch)), []);
    }
    let patient = FetchRequest { min_bytes: 1, max_wait: Duration::from_secs(10), ..next(3) };
    assert_eq!(cluster.ask(1, 12, patient.into()), None);
}

#[test]
fn a_consumer_that_waits_hears_at_once_that_its_topic_is_deleted() {
    // One partition does not rest, two do.
    for partitions in [1, 2] {
        let mut cluster = cluster(&[], &[&[1], &[1]]);
        wait_in_a_session(&mut cluster, partitions);
        let waits = cluster.asked();
        let topics = vec![TopicRef { name: Some(TopicName::new("orders")), id: TopicId::ZERO }];
        let delete = DeleteTopicsRequest { topics, timeout: Duration::from_secs(30) };
        cluster.ask(1, 6, delete.into()).expect("an answer");
        let Some(Response::Fetch(response)) = cluster.answer_to(waits) else { panic!("it waits on") };
        let first = &response.topics[0].partitions[0];
        assert_eq!((first.partition.0, first.error), (0, ErrorCode::UnknownTopicOrPartition));
    }
}

#[test]
fn q04_a_topic_is_found_by_its_id_and_an_unknown_one_is_told() {
    let mut cluster = cluster(&[], &[&[1]]);
    produce(&mut cluster, 1, 0, &[1]);
    let by_id = |id| {
        FetchRequest::new(NodeId::NONE, vec![FetchTopic { name: None, id, partitions: vec![wanted(0, 0)] }])
    };
    let id = cluster.topic_id("orders");
    assert_eq!(offsets(&read(&mut cluster, 1, 13, by_id(id))[0].records), [0]);
    let other = TopicId(uuid::Uuid::from_u128(99));
    assert_eq!(read(&mut cluster, 1, 13, by_id(other))[0].error, ErrorCode::UnknownTopicId);
    let mut named = fetch(vec![wanted(0, 0)]);
    named.topics[0].name = Some(TopicName::new("nothing"));
    assert_eq!(read(&mut cluster, 1, 12, named)[0].error, ErrorCode::UnknownTopicOrPartition);
}

#[test]
fn a_follower_serves_consumers_up_to_its_high_watermark_if_they_know_how() {
    let mut cluster = cluster(&[], &[&[1, 2, 3]]);
    produce(&mut cluster, 1, 0, &[1]);
    cluster.advance(Duration::from_secs(1));
    produce(&mut cluster, 1, 0, &[2]);
    let follower = read(&mut cluster, 2, 11, fetch(vec![wanted(0, 0)]));
    assert_eq!((offsets(&follower[0].records), follower[0].high_watermark), (vec![0], Offset(1)));
    let old = read(&mut cluster, 2, 10, fetch(vec![wanted(0, 0)]));
    assert_eq!(old[0].error, ErrorCode::NotLeaderOrFollower);
    let beyond = read(&mut cluster, 2, 11, fetch(vec![wanted(0, 9)]));
    assert_eq!(beyond[0].error, ErrorCode::OffsetOutOfRange);
}

#[test]
fn a_consumer_is_sent_to_the_in_sync_replica_in_its_rack() {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let preferred = |properties: &[(&str, &str)], rack: &str, version| {
        let mut cluster = cluster(properties, &[&[1, 2, 3]]);
        produce(&mut cluster, 1, 0, &[1]);
        let mut request = fetch(vec![wanted(0, 0)]);
        request.rack_id = rack.to_owned();
        let read = read(&mut cluster, 1, version, request).remove(0);
        assert_eq!(read.records.is_empty(), read.preferred_read_replica != NodeId::NONE);
        read.preferred_read_replica
    };
    let aware = [("replica.selector.class", selector)];
    assert_eq!(preferred(&aware, "rack-3", 11), NodeId(3));
    assert_eq!(preferred(&aware, "rack-1", 11), NodeId::NONE, "the leader's own rack");
    assert_eq!(preferred(&aware, "rack-9", 11), NodeId::NONE, "nobody is there");
    assert_eq!(preferred(&aware, "rack-3", 10), NodeId::NONE, "it could not be told");
    assert_eq!(preferred(&[], "rack-3", 11), NodeId::NONE, "the cluster does not want it");
}

fn list(cluster: &mut MiniCluster, to: i32, version: i16, spec: OffsetSpec, epoch: i32) -> ListedOffset {
    let question = ListOffsetsPartition {
        partition: TopicPartition::new("orders", 0),
        current_leader_epoch: LeaderEpoch(epoch),
        spec,
    };
    let request = ListOffsetsRequest {
        replica: NodeId::NONE,
        isolation_level: 0,
        timeout: Duration::from_secs(30),
        partitions: vec![question],
    };
    match cluster.ask(to, version, request.into()) {
        Some(Response::ListOffsets(mut response)) => response.partitions.remove(0),
        other => panic!("no answer: {other:?}"),
    }
}

#[test]
fn q24_offsets_are_listed_by_end_and_by_time() {
    let mut cluster = cluster(&[], &[&[1, 2, 3]]);
    produce(&mut cluster, 1, 0, &[100, 300, 200]);
    produce(&mut cluster, 1, 0, &[250, 400, 350]);
    let mut found = |spec| {
        let listed = list(&mut cluster, 1, 7, spec, 0);
        assert_eq!(listed.error, ErrorCode::None);
        (listed.offset.0, listed.timestamp.0, listed.leader_epoch.0)
    };
    assert_eq!(found(OffsetSpec::Earliest), (0, -1, 0));
    assert_eq!(found(OffsetSpec::Latest), (6, -1, 0));
    assert_eq!(found(OffsetSpec::Timestamp(Timestamp(0))), (0, 100, 0));
    assert_eq!(found(OffsetSpec::Timestamp(Timestamp(150))), (1, 300, 0));
    assert_eq!(found(OffsetSpec::Timestamp(Timestamp(301))), (4, 400, 0));
    assert_eq!(found(OffsetSpec::Timestamp(Timestamp(401))), (-1, -1, -1));
    assert_eq!(found(OffsetSpec::MaxTimestamp), (4, 400, 0));
}

/// Broker 2 leads epoch 1 with a high watermark below what broker 1 acknowledged; broker 3, in sync, is silent.
fn stale_leader() -> MiniCluster {
    stale_leader_of(ProtocolVariant::SAFE)
}

fn stale_leader_of(variant: ProtocolVariant) -> MiniCluster {
    let mut cluster = cluster_of(variant, &[("broker.session.timeout.ms", "6000")], &[&[1, 2, 3]]);
    produce(&mut cluster, 1, 0, &[1]);
    cluster.cut(2, 3);
    cluster.crash(1);
    cluster.advance(Duration::from_secs(7));
    cluster
}

#[test]
fn a_new_leader_does_not_tell_an_end_it_does_not_know() {
    let mut cluster = stale_leader();
    assert_eq!(list(&mut cluster, 2, 7, OffsetSpec::Latest, 1).error, ErrorCode::OffsetNotAvailable);
    assert_eq!(list(&mut cluster, 2, 4, OffsetSpec::Latest, 1).error, ErrorCode::LeaderNotAvailable);
    assert_eq!(list(&mut cluster, 2, 7, OffsetSpec::Earliest, 1).offset, Offset(0));
}

#[test]
fn only_a_served_leader_does_not_report_its_stale_high_watermark_as_the_end() {
    for (variant, end) in [(ProtocolVariant::SERVED, Offset(1)), (ProtocolVariant::SAFE, Offset(0))] {
        let mut cluster = stale_leader_of(variant);
        for isolation_level in [0, 1] {
            let mut request = fetch(vec![wanted(0, 0)]);
            request.isolation_level = isolation_level;
            let read = read(&mut cluster, 2, 12, request).remove(0);
            assert_eq!((read.error, offsets(&read.records)), (ErrorCode::None, vec![]));
            assert_eq!((read.high_watermark, read.last_stable_offset), (end, end));
        }
    }
}

#[test]
fn q31_readers_of_another_leader_epoch_are_refused_by_every_api() {
    let mut cluster = stale_leader();
    for (epoch, refused) in [(0, ErrorCode::FencedLeaderEpoch), (2, ErrorCode::UnknownLeaderEpoch)] {
        let mut request = fetch(vec![wanted(0, 0)]);
        request.topics[0].partitions[0].current_leader_epoch = LeaderEpoch(epoch);
        for broker in [2, 3] {
            assert_eq!(read(&mut cluster, broker, 12, request.clone())[0].error, refused);
            assert_eq!(list(&mut cluster, broker, 7, OffsetSpec::Earliest, epoch).error, refused);
            let query = PartitionEpochQuery {
                partition: TopicPartition::new("orders", 0),
                current_leader_epoch: LeaderEpoch(epoch),
                leader_epoch: LeaderEpoch(0),
            };
            let request = OffsetForLeaderEpochRequest { replica: NodeId::NONE, partitions: vec![query] };
            match cluster.ask(broker, 4, request.into()) {
                Some(Response::OffsetForLeaderEpoch(ends)) => assert_eq!(ends.partitions[0].error, refused),
                other => panic!("no answer: {other:?}"),
            }
        }
    }
}

#[test]
fn a_session_checks_the_leader_epoch_with_every_fetch() {
    let mut cluster = cluster(&[("broker.session.timeout.ms", "6000")], &[&[1, 2, 3]]);
    produce(&mut cluster, 1, 0, &[1]);
    let mut first = fetch(vec![wanted(0, 0)]);
    first.session_epoch = FetchRequest::INITIAL_EPOCH;
    first.topics[0].partitions[0].current_leader_epoch = LeaderEpoch(0);
    let first = answer(&mut cluster, 2, 12, first);
    assert_ne!(first.session_id, 0);
    cluster.crash(1);
    cluster.advance(Duration::from_secs(7));
    let mut next = FetchRequest::new(NodeId::NONE, Vec::new());
    (next.session_id, next.session_epoch) = (first.session_id, 1);
    assert_eq!(read(&mut cluster, 2, 12, next)[0].error, ErrorCode::FencedLeaderEpoch);
}

#[test]
fn a_fenced_reader_is_told_the_new_leader_if_its_version_has_room_for_it() {
    let mut cluster = stale_leader();
    let id = cluster.topic_id("orders");
    let mut request = fetch(vec![wanted(0, 0)]);
    request.topics[0].partitions[0].current_leader_epoch = LeaderEpoch(0);
    request.topics[0].id = id;
    request.topics[0].name = None;
    let told = answer(&mut cluster, 3, 16, request.clone());
    let leader = told.topics[0].partitions[0].current_leader.expect("a leader");
    assert_eq!((leader.leader, leader.epoch), (NodeId(2), LeaderEpoch(1)));
    assert_eq!(told.node_endpoints.iter().map(|it| it.id).collect::<Vec<_>>(), [NodeId(2)]);
    let silent = answer(&mut cluster, 3, 15, request);
    assert_eq!((silent.topics[0].partitions[0].current_leader, silent.node_endpoints), (None, vec![]));
}

#[test]
fn a_follower_with_nothing_to_fetch_is_told_at_once_and_stays_in_sync_for_as_long_as_any_other() {
    for half_seconds in 0..10 {
        let mut cluster = cluster(&[("replica.lag.time.max.ms", "10000")], &[&[1, 2, 3], &[1, 2, 3]]);
        for partition in [0, 1] {
            produce(&mut cluster, 1, partition, &[1]);
        }
        // Lag is looked at every 5 s: the time between two looks must not count against a follower.
        cluster.advance(Duration::from_millis(5000 + 500 * half_seconds));
        for partition in [1, 0] {
            produce(&mut cluster, 1, partition, &[2]);
        }
        cluster.advance(Duration::from_millis(5000 + 500 * half_seconds));
        cluster.cut(1, 3);
        cluster.produce(1, 1, &["not for broker 3"]);
        cluster.advance(Duration::from_millis(9400));
        assert_eq!(cluster.isr(), [1, 2, 3], "after {half_seconds} half seconds");
        cluster.advance(Duration::from_millis(6000));
        assert_eq!(cluster.isr(), [1, 2], "after {half_seconds} half seconds");
    }
}

/// A partition without news would keep the answer to a first fetch that names only it, for `replica.fetch.wait.max.ms`.
#[test]
fn the_first_fetch_from_a_leader_names_all_partitions_that_a_follower_copies_from_it() {
    let mut cluster = cluster(&[], &[&[1, 2], &[1, 2]]);
    // Acknowledged by all replicas, and no time has passed.
    produce(&mut cluster, 1, 1, &[1]);

    cluster.crash(2);
    cluster.advance(Duration::from_secs(10));
    cluster.start(2);
    cluster.advance(Duration::from_millis(200));
    let first = cluster.transcript.rsplit("2> recovered orders/1").next().expect("a restart");
    let fetches = first.lines().filter(|line| line.contains("2> fetch from 1")).count();
    assert!(fetches >= 2 && first.contains("2> append orders/1 @0..0"), "{first}");
}

/// The error that leader 1 gives to a fetch of this boot of broker 2, which has nothing.
fn fetch_as_2(cluster: &mut MiniCluster, replica_epoch: BrokerEpoch) -> ErrorCode {
    let topics = fetch(vec![wanted(0, 0)]).topics;
    read(cluster, 1, 12, FetchRequest { replica_epoch, ..FetchRequest::new(NodeId(2), topics) })[0].error
}

#[test]
fn a_leader_serves_a_later_boot_of_a_follower_than_it_knows_but_no_earlier_one() {
    let mut cluster = cluster(&[], &[&[1, 2]]);
    cluster.advance(Duration::from_secs(2));
    produce(&mut cluster, 1, 0, &[1]);
    let known = cluster.broker_epoch(2).0;
    assert_eq!(fetch_as_2(&mut cluster, BrokerEpoch(known + 1)), ErrorCode::None);
    assert_eq!(fetch_as_2(&mut cluster, BrokerEpoch(known - 1)), ErrorCode::NotLeaderOrFollower);
}

/// Broker 2 had everything a moment ago. It has started again, is out of sync, and has fetched once, with an empty log.
fn with_an_emptied_follower(variant: ProtocolVariant) -> MiniCluster {
    let mut cluster = cluster_of(variant, &[], &[&[1, 2, 3]]);
    cluster.advance(Duration::from_secs(2));
    produce(&mut cluster, 1, 0, &[1]);
    // The move begins a leader epoch behind the first record.
    for command in ["reassign replicas=1,2", "advance 3000ms", "crash 2", "cut 1 2", "start 2"] {
        obey(&mut cluster, command);
    }
    cluster.advance(Duration::from_secs(15));
    assert_eq!(cluster.isr(), [1]);
    produce(&mut cluster, 1, 0, &[2]);
    let boot = cluster.broker_epoch(2);
    assert_eq!(fetch_as_2(&mut cluster, boot), ErrorCode::None);
    cluster
}

#[test]
fn served_writes_do_not_wait_for_a_follower_that_has_lost_its_log() {
    produce(&mut with_an_emptied_follower(ProtocolVariant::SERVED), 1, 0, &[3]);
}

#[test]
fn writes_wait_for_a_restarted_follower_from_its_first_fetch_on_however_little_it_has() {
    let mut cluster = with_an_emptied_follower(ProtocolVariant::SAFE);
    cluster.produce(1, -1, &["three"]);
    let asked = cluster.asked();
    cluster.settle();
    assert!(cluster.answer_to(asked).is_none(), "{}", cluster.transcript);
}
