//! A streams application against a served cluster. Its behavior under faults is tested in the simulation.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use tribunal::client::{Kafka, NewTopic, ProducerRecord, TopicPartition, block_on};
use tribunal::streams::{Application, Builder, Error, Event, OnUnreadable, ProcessingGuarantee};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::driver::{Clock as _, Platform as _};

use super::serve::Served;

fn word_count(builder: &Builder) {
    let words = builder
        .stream::<Option<String>, String>("lines")
        .flat_map(|_, line| line.split(' ').map(|word| (word.to_owned(), 1_i64)).collect::<Vec<_>>());
    words
        .group_by_key()
        .count("counts")
        .to_stream()
        .map_values(|count| count.unwrap_or(0).to_string())
        .to("counts");
}

/// Does `work` with a cluster that has the topics of [`word_count`].
fn with_cluster(work: impl AsyncFnOnce(&Kafka<RealPlatform>)) {
    let served =
        Served::start(&["--port", "0", "--brokers", "1", "--config", "group.initial.rebalance.delay.ms=0"]);
    let kafka = Kafka::connect(&served.bootstrap[0].to_string()).expect("an address");
    block_on(async {
        for topic in ["lines", "counts", "dead"] {
            kafka.admin().create_topic(NewTopic::new(topic, 2, 1)).await.into_result().expect("created");
        }
        kafka.platform().clock().timeout(Duration::from_secs(120), work(&kafka)).await.expect("in time");
    });
    assert_eq!(served.stop(), (Some(0), String::new()));
}

async fn write(kafka: &Kafka<RealPlatform>, line: &'static [u8]) {
    let producer = kafka.producer(&[]).expect("a producer");
    producer
        .send(ProducerRecord::new("lines", Bytes::from_static(line)))
        .await
        .into_result()
        .expect("written");
}

/// Runs until it has committed so many records, and says how many changelog records it restored.
async fn process(application: &Application, kafka: &Kafka<RealPlatform>, wanted: u64) -> Result<u64, Error> {
    let counts = Rc::new((Cell::new(0), Cell::new(0)));
    let own = Rc::clone(&counts);
    let application = application.clone().on_event(move |event| match event {
        Event::Committed { records, .. } => own.0.set(own.0.get() + records),
        Event::Running { restored, .. } => own.1.set(own.1.get() + restored),
        _ => {}
    });
    let done = std::future::poll_fn(|_| {
        if counts.0.get() >= wanted { std::task::Poll::Ready(()) } else { std::task::Poll::Pending }
    });
    application.run_until(kafka, done).await?;
    Ok(counts.1.get())
}

/// The values of each key among the first `count` committed records of a topic.
async fn read(kafka: &Kafka<RealPlatform>, topic: &str, count: usize) -> String {
    let consumer = kafka
        .consumer(&[("auto.offset.reset", "earliest"), ("isolation.level", "read_committed")])
        .expect("a consumer");
    consumer.assign((0..2).map(|partition| TopicPartition::new(topic, partition)).collect());
    let found = RefCell::new(BTreeMap::<String, Vec<String>>::new());
    while found.borrow().values().map(Vec::len).sum::<usize>() < count {
        for record in consumer.poll(Duration::from_secs(1)).await {
            let [key, value] =
                [record.key, record.value].map(|field| field.unwrap_or_default().escape_ascii().to_string());
            found.borrow_mut().entry(key).or_default().push(value);
        }
    }
    found
        .take()
        .iter()
        .map(|(key, values)| format!("{key}={}", values.join(",")))
        .collect::<Vec<_>>()
        .join(" ")
}

fn application(guarantee: ProcessingGuarantee) -> Application {
    let settings = [("commit.interval.ms", "20"), ("linger.ms", "0"), ("repartition.purge.interval.ms", "0")];
    Application::new("words", word_count).guarantee(guarantee).settings(&settings).expect("valid")
}

#[test]
fn state_is_restored_after_a_restart_and_gone_after_a_reset() {
    for guarantee in [ProcessingGuarantee::AtLeastOnce, ProcessingGuarantee::ExactlyOnce] {
        with_cluster(async |kafka| {
            let application = application(guarantee);
            write(kafka, b"to be").await;
            assert_eq!(process(&application, kafka, 3).await.expect("it runs"), 0);
            write(kafka, b"be").await;
            assert_eq!(process(&application, kafka, 2).await.expect("it runs"), 2);
            assert_eq!(read(kafka, "counts", 3).await, "be=1,2 to=1");
            application.reset(kafka).await.expect("it is stopped");
            assert_eq!(process(&application, kafka, 5).await.expect("it runs"), 0);
            assert_eq!(read(kafka, "counts", 6).await, "be=1,2,1,2 to=1,1");
        });
    }
}

#[test]
fn an_unreadable_record_stops_it_until_there_is_a_dead_letter_topic() {
    with_cluster(async |kafka| {
        let application = application(ProcessingGuarantee::ExactlyOnce);
        write(kafka, b"\xff").await;
        let error = process(&application, kafka, 1).await.expect_err("it stops").to_string();
        assert!(error.starts_with("cannot read the record at offset 0 of lines/"), "{error}");
        let application = application.on_unreadable(OnUnreadable::DeadLetter("dead".to_owned()));
        process(&application, kafka, 1).await.expect("it goes on");
        assert_eq!(read(kafka, "dead", 1).await, "=\\xff");
    });
}

#[cfg(feature = "persistent")]
#[test]
fn stores_in_files_restore_nothing_after_a_restart_and_are_emptied_by_a_reset() {
    let directory = tempfile::tempdir().expect("a directory");
    with_cluster(async |kafka| {
        let application = application(ProcessingGuarantee::ExactlyOnce)
            .settings(&[("state.dir", directory.path().to_str().expect("text"))])
            .expect("valid");
        write(kafka, b"to be").await;
        process(&application, kafka, 3).await.expect("it runs");
        write(kafka, b"be").await;
        assert_eq!(process(&application, kafka, 2).await.expect("it runs"), 0);
        application.reset(kafka).await.expect("it is stopped");
        process(&application, kafka, 5).await.expect("it runs");
        assert_eq!(read(kafka, "counts", 6).await, "be=1,2,1,2 to=1,1");
    });
}
