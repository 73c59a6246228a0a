//! A streams application against a served cluster. Its behavior under faults is tested in the simulation.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::os::unix::fs::FileExt as _;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tribunal::client::{Kafka, NewTopic, ProducerRecord, TopicPartition, block_on};
use tribunal::streams::{Application, Builder, Error, Event, OnUnreadable, ProcessingGuarantee};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::driver::{Clock as _, Platform as _, watch};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{NodeId, TopicName};
use tribunal_engine::message::ApiKey;
use tribunal_engine::rng::Rng;
use tribunal_serve::{ClusterPlan, ServerProperties};
use tribunal_stage::{Access, Options, RequestRule, Stage, Treatment, within};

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
    let said = with_served(&[], async |kafka| {
        create_topics(kafka).await;
        work(kafka).await;
    });
    assert_eq!(said, "");
}

/// Does `work` with a cluster that is served with these arguments, and returns its warnings.
pub(crate) fn with_served(arguments: &[&str], work: impl AsyncFnOnce(&Kafka<RealPlatform>)) -> String {
    let own = ["--port", "0", "--brokers", "1", "--config", "group.initial.rebalance.delay.ms=0"];
    let served = Served::start(&[&own, arguments].concat());
    let kafka = Kafka::connect(&served.bootstrap[0].to_string()).expect("an address");
    block_on(async {
        kafka.platform().clock().timeout(Duration::from_secs(120), work(&kafka)).await.expect("in time");
    });
    let (code, said) = served.stop();
    assert_eq!(code, Some(0), "{said}");
    said
}

async fn create_topics(kafka: &Kafka<RealPlatform>) {
    for topic in ["lines", "counts", "dead"] {
        kafka.admin().create_topic(NewTopic::new(topic, 2, 1)).await.into_result().expect("created");
    }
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
pub(crate) async fn process(
    application: &Application,
    kafka: &Kafka<RealPlatform>,
    wanted: u64,
) -> Result<u64, Error> {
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

#[test]
fn a_corrupt_batch_in_a_source_or_a_changelog_stops_it() {
    for topic in ["lines", "words-counts-changelog"] {
        let directory = tempfile::tempdir().expect("a directory");
        let data = ["--data", directory.path().to_str().expect("text")];
        let application = application(ProcessingGuarantee::AtLeastOnce);
        let corrupt = |partition: &i32| {
            let path = directory.path().join(format!("broker-1/{topic}-{partition}/{:020}.log", 0));
            let bytes = std::fs::read(&path).unwrap_or_default();
            let Some(at) = bytes.windows(12).position(|text| text == b"unmistakable") else { return false };
            let file = std::fs::File::options().write(true).open(path).expect("the segment");
            file.write_all_at(b"X", at as u64).is_ok()
        };
        with_served(&data, async |kafka| {
            create_topics(kafka).await;
            write(kafka, b"unmistakable").await;
            if topic != "lines" {
                process(&application, kafka, 2).await.expect("it runs");
            }
            let partition = (0..2).find(corrupt).expect("a log has the record");
            let error = process(&application, kafka, 1).await.expect_err("it stops").to_string();
            assert!(
                error.starts_with(&format!("cannot fetch {topic}/{partition}: CORRUPT_MESSAGE")),
                "{error}"
            );
        });
    }
}

#[test]
fn a_source_that_may_not_be_read_stops_it_and_a_passing_error_is_reported() {
    let mut properties = ServerProperties::default();
    properties.add_flag("group.initial.rebalance.delay.ms=0").expect("a setting");
    let plan = ClusterPlan::new(1, None, 0, properties, false).expect("valid");
    let work = async {
        let options = Options {
            first_port: 0,
            clients: 1,
            on_event: Arc::new(|_, _| {}),
            publish: None,
            access: Access::default(),
        };
        let stage = Stage::start(&plan, options).await.expect("a cluster");
        let refuse = |error| {
            stage.intercept(RequestRule {
                treatment: Treatment::Refuse(vec![(ApiKey::Fetch, error)]),
                apis: vec![ApiKey::Fetch],
                brokers: vec![NodeId(1)],
                clients: vec![0],
                topics: Some(vec![TopicName::new("lines")]),
                share: 1.0,
                most: None,
                rng: RefCell::new(Rng::from_seed(1)),
            })
        };
        let kafka = Kafka::connect(stage.bootstrap(0)).expect("an address");
        create_topics(&kafka).await;
        let application = application(ProcessingGuarantee::AtLeastOnce);
        let (fault, heard) = (refuse(ErrorCode::UnknownServerError), watch::Sender::new(false));
        let mut has_failed = heard.subscribe();
        let listening = application.clone().on_event(move |event| {
            if matches!(event, Event::FetchFailed { error: ErrorCode::UnknownServerError, .. }) {
                heard.send_replace(true);
            }
        });
        listening.run_until(&kafka, has_failed.wait_for(|has| *has)).await.expect("it goes on");
        drop(fault);
        let _fault = refuse(ErrorCode::TopicAuthorizationFailed);
        let error = application.run(&kafka).await.expect_err("it stops").to_string();
        assert!(
            error.starts_with("cannot fetch lines/") && error.contains("TOPIC_AUTHORIZATION_FAILED. Allow"),
            "{error}"
        );
        stage.close();
    };
    block_on(within(Duration::from_secs(120), work)).expect("in time");
}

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
