//! Controllers that have lost metadata, as brokers see them.

use tribunal_engine::id::TopicId;
use tribunal_engine::message::{CreateTopicsRequest, NewTopic};
use tribunal_engine::metadata::MetadataRecord;
use tribunal_engine::record::{BatchBuilder, Compression, RecordBatch, batches};
use tribunal_engine::time::{Duration, Timestamp};
use tribunal_engine::variant::ProtocolVariant;

use crate::mini_cluster::{CONTROLLER, MiniCluster};

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// A broker and a controller, with these topics.
pub(crate) fn with_topics(variant: ProtocolVariant, names: &[&str]) -> MiniCluster {
    let mut cluster = MiniCluster::new(1, 1, &[], variant);
    cluster.start(CONTROLLER);
    cluster.start(1);
    cluster.advance(seconds(1));
    for name in names {
        let topics = vec![NewTopic::new(name, 1, 1)];
        let create = CreateTopicsRequest { topics, timeout: seconds(30), validate_only: false };
        cluster.ask(1, 7, create.into()).expect("an answer");
    }
    cluster
}

/// One broker with records, whose only controller has lost its disk.
fn without_metadata(variant: ProtocolVariant) -> MiniCluster {
    let mut cluster = with_topics(variant, &["orders"]);
    cluster.produce(1, -1, &["a", "b"]);
    cluster.advance(seconds(2));
    cluster.crash(1);
    cluster.wipe(CONTROLLER);
    cluster.start(CONTROLLER);
    cluster.transcript.clear();
    cluster.start(1);
    cluster.advance(seconds(3));
    cluster
}

#[test]
fn a_broker_that_knows_more_than_the_controllers_changes_no_log_and_says_so() {
    let cluster = without_metadata(ProtocolVariant::SERVED);
    let told = &cluster.transcript;
    assert!(told.contains("metadata-refused") && !told.contains("set-aside"), "{told}");
    assert!(!told.contains("unfenced 1"), "{told}");
    // Kafka's broker believes them.
    let told = without_metadata(ProtocolVariant::SAFE).transcript;
    assert!(told.contains("set-aside orders/0 end=2"), "{told}");
}

#[test]
fn a_running_broker_says_once_that_its_controller_is_back_without_metadata() {
    let mut cluster = with_topics(ProtocolVariant::SERVED, &["orders", "other"]);
    cluster.produce(1, -1, &["a", "b"]);
    cluster.advance(seconds(2));
    cluster.wipe(CONTROLLER);
    cluster.transcript.clear();
    cluster.start(CONTROLLER);
    cluster.advance(seconds(10));
    let told = &cluster.transcript;
    assert!(told.matches("metadata-refused").count() == 1 && !told.contains("set-aside"), "{told}");
}

#[test]
fn a_controller_whose_log_does_not_add_up_ends_and_says_where() {
    const METADATA: (&str, &str) = ("__cluster_metadata-0", "00000000000000000000.log");
    let mut cluster = with_topics(ProtocolVariant::SERVED, &["orders"]);
    cluster.crash(CONTROLLER);
    let log = cluster.disk(CONTROLLER).content(METADATA.0, METADATA.1).expect("a log");
    let last = batches(log).last().expect("batches").expect("a whole one");
    let mut foreign = BatchBuilder::new(Compression::None);
    let record = MetadataRecord::RemoveTopic { id: TopicId(uuid::Uuid::from_u128(7)) };
    foreign.push(Timestamp(0), None, Some(&record.encode()), &[]);
    let foreign = RecordBatch::parse(foreign.build()).expect("a batch");
    let foreign = foreign.with_position(last.next_offset(), last.leader_epoch()).to_bytes();
    let append = |log: &mut Vec<u8>| log.extend_from_slice(&foreign);
    cluster.disk(CONTROLLER).damage(METADATA.0, METADATA.1, append).expect("a log");
    cluster.transcript.clear();
    cluster.start(CONTROLLER);
    cluster.advance(seconds(3));
    let expected = format!(
        "the metadata log in __cluster_metadata-0 cannot be applied: at offset {} there is a record about a topic with the unknown id \
         00000000-0000-0000-0000-000000000007",
        last.next_offset()
    );
    assert!(cluster.transcript.contains(&expected), "{}", cluster.transcript);
}

#[test]
fn a_broker_whose_controllers_get_other_metadata_while_it_runs_ends_and_says_where() {
    let mut cluster = with_topics(ProtocolVariant::SERVED, &["orders"]);
    let mut other = with_topics(ProtocolVariant::SERVED, &["payments", "orders"]);
    other.crash(CONTROLLER);
    cluster.crash(CONTROLLER);
    *cluster.disk(CONTROLLER) = other.disk(CONTROLLER).fork();
    cluster.transcript.clear();
    cluster.start(CONTROLLER);
    cluster.advance(seconds(3));
    let told = &cluster.transcript;
    assert!(told.contains("1> ended by itself: ") && told.contains("creates the topic orders"), "{told}");
}
