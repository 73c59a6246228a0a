//! The partitions of windowed keys, compared with those to which Kafka Streams wrote them.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal::client::{Kafka, NewTopic, ProducerRecord, TopicPartition};
use tribunal::streams::{
    Application, Builder, JoinWindows, ProcessingGuarantee, Serde as _, SessionWindows, Stream, TimeWindows,
    Windowed,
};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::time::Timestamp;

use crate::streams::{process, with_served};

const RECORDED: &str = include_str!("../../../../engine/streams/tests/partitions/recorded.txt");
const PARTITIONS: i32 = 6;
const KEYS: [&str; 4] = ["ada", "bob", "eve", "kim"];
const TIMES: [i64; 3] = [1_000, 2_000, 3_000];
const RECORDS: usize = KEYS.len() * TIMES.len();

fn windows(builder: &Builder) -> Stream<Windowed<String>, Option<i64>> {
    let grouped = builder.stream::<String, String>("in").group_by_key();
    grouped.windowed_by(TimeWindows::tumbling(Duration::from_secs(1))).count("windows").to_stream()
}

fn application(guarantee: ProcessingGuarantee, topology: fn(&Builder)) -> Application {
    let settings = [("commit.interval.ms", "20"), ("linger.ms", "0")];
    Application::new("app", topology).guarantee(guarantee).settings(&settings).expect("valid")
}

/// Creates `in` with a record for each key and time, and the other topics.
async fn prepare(kafka: &Kafka<RealPlatform>, others: [&str; 2]) {
    for topic in others.into_iter().chain(["in"]) {
        kafka.admin().create_topic(NewTopic::new(topic, PARTITIONS, 1)).await.into_result().expect("created");
    }
    let producer = kafka.producer(&[]).expect("a producer");
    for (time, key) in TIMES.into_iter().flat_map(|time| KEYS.map(|key| (time, key))) {
        let record =
            ProducerRecord { timestamp: Some(Timestamp(time)), ..ProducerRecord::new("in", "x").key(key) };
        producer.send(record).await.into_result().expect("written");
    }
}

/// Topic, key and partition of the first records, as they are recorded.
async fn read(kafka: &Kafka<RealPlatform>, topics: &[&str]) -> BTreeSet<String> {
    let consumer = kafka.consumer(&[("auto.offset.reset", "earliest")]).expect("a consumer");
    let of_topic =
        |topic: &&str| (0..PARTITIONS).map(|index| TopicPartition::new(topic, index)).collect::<Vec<_>>();
    consumer.assign(topics.iter().flat_map(of_topic).collect());
    let mut lines = BTreeSet::new();
    while lines.len() < topics.len() * RECORDS {
        for record in consumer.poll(Duration::from_secs(1)).await {
            let key: String = record.key.iter().flatten().map(|byte| format!("{byte:02x}")).collect();
            lines.insert(format!("{} {key} {}", record.partition.topic, record.partition.partition));
        }
    }
    lines
}

fn recorded() -> impl Iterator<Item = &'static str> {
    RECORDED.lines().filter(|line| !line.starts_with('#'))
}

#[test]
fn sinks_and_repartition_topics_have_the_partitions_of_kafka_streams() {
    let topology = |builder: &Builder| {
        let windows = windows(builder);
        windows.to("windows");
        _ = windows.repartition("again");
        let grouped = builder.stream::<String, String>("in").group_by_key();
        grouped
            .sessions(SessionWindows::with_gap(Duration::from_millis(10)))
            .count("sessions")
            .to("sessions");
    };
    for guarantee in [ProcessingGuarantee::AtLeastOnce, ProcessingGuarantee::ExactlyOnce] {
        with_served(&["--config", "log.retention.ms=-1"], async |kafka| {
            prepare(kafka, ["windows", "sessions"]).await;
            process(&application(guarantee, topology), kafka, 2 * RECORDS as u64).await.expect("it runs");
            let written = read(kafka, &["windows", "sessions", "app-again-repartition"]).await;
            assert_eq!(written, recorded().map(str::to_owned).collect());
        });
    }
}

#[test]
fn windowed_results_are_joined_with_a_topic_of_kafka_streams() {
    let topology = |builder: &Builder| {
        let of_java = builder.stream::<Windowed<String>, i64>("windows");
        windows(builder)
            .join("join", &of_java, JoinWindows::within(Duration::from_secs(60)), |_, java| java)
            .to("joined");
    };
    with_served(&["--config", "log.retention.ms=-1"], async |kafka| {
        prepare(kafka, ["windows", "joined"]).await;
        let (producer, mut expected) = (kafka.producer(&[]).expect("a producer"), BTreeSet::new());
        for line in recorded().filter_map(|line| line.strip_prefix("windows ")) {
            let (key, partition) = line.split_once(' ').expect("two fields");
            let byte = |at: usize| u8::from_str_radix(&key[at..at + 2], 16).expect("hexadecimal");
            let record = ProducerRecord::new("windows", 1_i64.serialize().expect("bytes"))
                .key((0..key.len()).step_by(2).map(byte).collect::<Vec<u8>>())
                .partition(partition.parse().expect("a number"));
            producer
                .send(ProducerRecord { timestamp: Some(Timestamp(1_000)), ..record })
                .await
                .into_result()
                .expect("written");
            expected.insert(format!("joined {line}"));
        }
        let application = application(ProcessingGuarantee::AtLeastOnce, topology);
        process(&application, kafka, 3 * RECORDS as u64).await.expect("it runs");
        assert_eq!(read(kafka, &["joined"]).await, expected);
    });
}
