//! Compressed batches that are checked ahead of their step, as a served broker has it done on other threads.

use bytes::Bytes;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::message::{
    ConfigChange, ConfigChanges, ConfigOperation, ConfigResource, ConfigResourceType, CreateTopicsRequest,
    IncrementalAlterConfigsRequest, NewTopic, ProducePartition, ProduceRequest, Request, Response,
};
use tribunal_engine::record::{BatchBuilder, Compression, RecordBatch, batches};
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Timestamp};
use tribunal_engine::variant::ProtocolVariant;

use crate::mini_cluster::{CONTROLLER, MiniCluster};

const BY_NAME: i16 = 12;
const BY_ID: i16 = 13;

fn with_topic(settings: &[(&str, &str)]) -> MiniCluster {
    let mut cluster = MiniCluster::new(1, 1, &[], ProtocolVariant::SERVED);
    cluster.start(CONTROLLER);
    cluster.start(1);
    cluster.advance(Duration::from_secs(1));
    let configs =
        settings.iter().map(|(name, value)| ((*name).to_owned(), Some((*value).to_owned()))).collect();
    let topics = vec![NewTopic { configs, ..NewTopic::new("orders", 1, 1) }];
    let create = CreateTopicsRequest { topics, timeout: Duration::from_secs(30), validate_only: false };
    cluster.ask(1, 7, create.into()).expect("an answer");
    cluster
}

/// Records of 1 000 bytes, without keys, that no codec makes much smaller.
fn batch(codec: Compression, records: usize, at: Timestamp) -> Bytes {
    let (mut builder, mut rng) = (BatchBuilder::new(codec), Rng::from_seed(1));
    for _ in 0..records {
        let value: Vec<u8> = (0..125).flat_map(|_| rng.next_u64().to_be_bytes()).collect();
        builder.push(at, None, Some(&value), &[]);
    }
    builder.build()
}

fn write(cluster: &MiniCluster, version: i16, records: &[Bytes]) -> Request {
    let mut partition = TopicPartition::new("orders", 0);
    if version == BY_ID {
        partition.topic = TopicName::standing_for(cluster.topic_id("orders"));
    }
    let part =
        |records: &Bytes| ProducePartition { partition: partition.clone(), records: Some(records.clone()) };
    ProduceRequest::new(-1, Duration::from_secs(30), records.iter().map(part).collect()).into()
}

fn error_of(answer: Option<Response>) -> ErrorCode {
    let Some(Response::Produce(answer)) = answer else { panic!("no answer to the write") };
    answer.partitions[0].error
}

fn stored(cluster: &MiniCluster) -> Vec<RecordBatch> {
    batches(cluster.log_bytes(1)).map(|batch| batch.expect("a sound batch")).collect()
}

#[test]
fn the_answer_and_the_log_are_the_same_with_a_preparation_as_without() {
    let settings = [
        ("compression.type", "producer"),
        ("compression.type", "gzip"),
        ("compression.type", "uncompressed"),
        ("message.timestamp.type", "LogAppendTime"),
        ("cleanup.policy", "compact"),
        ("max.message.bytes", "100000"),
    ];
    for (setting, codec) in
        settings.iter().flat_map(|setting| Compression::ALL.map(|codec| (*setting, codec)))
    {
        let [ahead, in_step] = [true, false].map(|prepares| {
            let mut cluster = with_topic(&[setting]);
            let sound = batch(codec, 150, cluster.wall);
            let cut = sound.slice(..sound.len() - 1);
            // Of a partition that is there twice the last batch counts, also if only the first is checked ahead.
            let twice = vec![sound.clone(), batch(Compression::None, 1, cluster.wall)];
            let answers = [
                (BY_NAME, vec![sound.clone()]),
                (BY_ID, vec![sound]),
                (BY_NAME, vec![cut]),
                (BY_NAME, twice),
            ]
            .map(|(version, records)| {
                let request = write(&cluster, version, &records);
                let is_long =
                    if setting.1 == "gzip" { records.len() == 1 } else { codec != Compression::None };
                assert!(
                    !prepares || cluster.prepare(1, version, &request) == is_long,
                    "{setting:?}, {codec:?}"
                );
                cluster.wall.0 += 5;
                cluster.ask(1, version, request).expect("an answer")
            });
            (answers, cluster.log_bytes(1))
        });
        assert!(ahead == in_step, "{setting:?}, {codec:?}");
    }
}

#[test]
fn a_step_does_not_check_again_what_was_checked_when_it_arrived() {
    for (prepares, error) in [(true, ErrorCode::None), (false, ErrorCode::InvalidTimestamp)] {
        for version in [BY_NAME, BY_ID] {
            let mut cluster = with_topic(&[("message.timestamp.before.max.ms", "10")]);
            let request = write(&cluster, version, &[batch(Compression::Gzip, 50, cluster.wall)]);
            assert!(!prepares || cluster.prepare(1, version, &request));
            cluster.wall.0 += 11;
            assert_eq!(error_of(cluster.ask(1, version, request)), error);
        }
    }
}

#[test]
fn settings_that_change_meanwhile_count() {
    let mut cluster = with_topic(&[("compression.type", "gzip")]);
    let request = write(&cluster, BY_NAME, &[batch(Compression::None, 50, cluster.wall)]);
    assert!(cluster.prepare(1, BY_NAME, &request));
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: "orders".to_owned() };
    let changes = vec![ConfigChange {
        name: "compression.type".to_owned(),
        operation: ConfigOperation::Set,
        value: Some("lz4".to_owned()),
    }];
    let alter = IncrementalAlterConfigsRequest {
        resources: vec![ConfigChanges { resource, changes }],
        validate_only: false,
    };
    cluster.ask(1, 1, alter.into()).expect("an answer");
    assert_eq!(error_of(cluster.ask(1, BY_NAME, request)), ErrorCode::None);
    assert_eq!(stored(&cluster)[0].compression(), Compression::Lz4);
}

#[test]
fn a_partition_that_is_named_again_and_again_is_work_only_once() {
    let mut cluster = with_topic(&[]);
    let request = write(&cluster, BY_NAME, &vec![batch(Compression::Gzip, 1, cluster.wall); 1_000]);
    assert!(!cluster.prepare(1, BY_NAME, &request));
}

#[test]
fn a_small_batch_is_not_worth_another_thread() {
    let mut cluster = with_topic(&[]);
    for codec in Compression::ALL {
        let request = write(&cluster, BY_NAME, &[batch(codec, 16, cluster.wall)]);
        assert!(!cluster.prepare(1, BY_NAME, &request), "{codec:?}");
    }
}
