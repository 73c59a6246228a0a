//! Connectors of a user's own against a served cluster, and what `tribunal connect` refuses. engine/connect/tests/run.sh has the
//! built-in connectors.

use std::cell::RefCell;
use std::fs;
use std::rc::Rc;
use std::time::Duration;

use tribunal::client::{Kafka, block_on};
use tribunal::connect::{
    Error, Failed, Positions, Rejected, Settings, Sink, SinkRecord, Source, SourceEvent, SourcePartition,
    SourceRecord, Value, Worker, WorkerConfig,
};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::driver::{Clock as _, Platform as _};

use super::serve::Served;
use crate::command::{folder, refused, tribunal};

type Log<T> = Rc<RefCell<Vec<T>>>;

fn settings(pairs: &[(&str, &str)]) -> Settings {
    pairs.iter().copied().collect()
}

fn with_cluster(work: impl AsyncFnOnce(&Kafka<RealPlatform>)) {
    let served =
        Served::start(&["--port", "0", "--brokers", "1", "--config", "group.initial.rebalance.delay.ms=0"]);
    let kafka = Kafka::connect(&served.bootstrap[0].to_string()).expect("an address");
    block_on(async {
        kafka.platform().clock().timeout(Duration::from_secs(120), work(&kafka)).await.expect("in time");
    });
}

fn worker(kafka: &Kafka<RealPlatform>) -> Worker<RealPlatform> {
    let config = WorkerConfig::new(settings(&[
        ("key.converter", "StringConverter"),
        ("value.converter", "StringConverter"),
        ("offset.storage.topic", "offsets"),
        ("offset.storage.partitions", "2"),
        ("offset.storage.replication.factor", "1"),
        ("offset.flush.interval.ms", "100"),
    ]));
    Worker::new(kafka, config.expect("valid"))
}

/// Writes `1` to `5`. The third is too large for a producer.
struct Numbers {
    last: i64,
    /// The positions that it started at, and was told to be stored.
    positions: Log<i64>,
}

impl Source for Numbers {
    async fn start(&mut self, stored: &Positions) -> Result<(), Error> {
        self.last = stored.values().find_map(Value::as_integer).unwrap_or(0);
        self.positions.borrow_mut().push(self.last);
        Ok(())
    }

    async fn poll(&mut self, _: Duration) -> Result<Option<Vec<SourceEvent>>, Error> {
        self.last += 1;
        let record = SourceRecord::new(
            "numbers",
            Value::from(self.last.to_string().repeat(if self.last == 3 { 2 << 20 } else { 1 })),
        );
        Ok((self.last <= 5).then(|| {
            vec![SourceEvent::new(SourcePartition::default(), vec![record]).ends_at(self.last.into())]
        }))
    }

    async fn stored(&mut self, positions: &Positions) {
        self.positions.borrow_mut().extend(positions.values().find_map(Value::as_integer));
    }
}

/// The first and the last position, and how the worker ended.
async fn write_numbers(kafka: &Kafka<RealPlatform>, tolerance: &str) -> (i64, i64, Result<(), Failed>) {
    let (mut worker, positions) = (worker(kafka), Log::default());
    let source = Numbers { last: 0, positions: Rc::clone(&positions) };
    worker
        .add_source(source, settings(&[("name", "numbers"), ("errors.tolerance", tolerance)]))
        .expect("valid");
    let ended = worker.run_until(std::future::pending()).await;
    let positions = positions.take();
    (positions[0], positions[positions.len() - 1], ended)
}

#[test]
fn a_position_passes_a_record_that_cannot_be_written_only_if_errors_are_tolerated() {
    with_cluster(async |kafka| {
        let (first, last, ended) = write_numbers(kafka, "none").await;
        let said = ended.expect_err("it fails").to_string();
        assert!(
            said.starts_with("connector numbers: cannot write to numbers")
                && said.contains("max.request.size"),
            "{said}"
        );
        assert_eq!((first, last), (0, 2));
        assert_eq!(write_numbers(kafka, "all").await, (2, 5, Ok(())));
    });
}

/// Fails its first put and its first flush, and rejects `2`.
#[derive(Default)]
struct Unreliable {
    calls: (u32, u32),
    buffer: Vec<String>,
    flushed: Log<String>,
}

impl Sink for Unreliable {
    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>, Error> {
        self.calls.0 += 1;
        if self.calls.0 == 1 {
            return Err(Error::Retriable("busy".to_owned()));
        }
        let (bad, good): (Vec<_>, Vec<_>) =
            records.iter().partition(|record| record.value.to_string() == "2");
        self.buffer.extend(good.iter().map(|record| record.value.to_string()));
        Ok(bad
            .iter()
            .map(|record| Rejected { record: record.original.clone(), reason: "even".to_owned() })
            .collect())
    }

    async fn flush(&mut self) -> Result<(), Error> {
        self.calls.1 += 1;
        let buffer = std::mem::take(&mut self.buffer);
        if self.calls.1 == 1 {
            return Err(Error::Retriable("rolled back".to_owned()));
        }
        self.flushed.borrow_mut().extend(buffer);
        Ok(())
    }
}

#[test]
fn a_sink_gets_records_again_after_a_failed_put_or_flush_and_may_reject_some() {
    with_cluster(async |kafka| {
        write_numbers(kafka, "all").await.2.expect("written");
        let (mut worker, sink) = (worker(kafka), Unreliable::default());
        let flushed = Rc::clone(&sink.flushed);
        let own = [
            ("errors.deadletterqueue.topic.name", "dead"),
            ("errors.deadletterqueue.topic.replication.factor", "1"),
        ];
        worker
            .add_sink(
                sink,
                settings(&[
                    ("name", "out"),
                    ("topics", "numbers"),
                    ("errors.tolerance", "all"),
                    own[0],
                    own[1],
                ]),
            )
            .expect("valid");
        let done = async {
            while flushed.borrow().last().is_none_or(|last| last != "5") {
                kafka.platform().clock().sleep(Duration::from_millis(20)).await;
            }
        };
        worker.run_until(done).await.expect("it stops");
        assert_eq!(flushed.take(), ["1", "4", "5"]);
        let reader = kafka
            .consumer(&[("group.id", "connect-out"), ("auto.offset.reset", "earliest")])
            .expect("a consumer");
        let [numbers, dead] =
            ["numbers", "dead"].map(|topic| tribunal::client::TopicPartition::new(topic, 0));
        let committed = reader.committed(vec![numbers.clone()]).await.into_result().expect("known");
        assert_eq!(committed[&numbers].map(|position| position.offset.0), Some(4));
        reader.assign(vec![dead]);
        assert_eq!(reader.poll(Duration::from_secs(60)).await[0].value.as_deref(), Some(&b"2"[..]));
    });
}

#[test]
fn the_command_names_every_problem_with_its_file_before_it_connects() {
    let folder = folder("connect");
    let write = |name: &str, text: &str| fs::write(folder.join(name), text).expect("written");
    let worker = "bootstrap.servers=127.0.0.1:1\nkey.converter=StringConverter\nvalue.converter=StringConverter\noffset.storage.file.filename=";
    write("worker", &format!("{worker}offsets"));
    write("astray", &format!("{worker}nowhere/offsets"));
    write("source", "name=a\nconnector.class=FileStreamSource\nfile=in\ntopic=lines\n");
    write(
        "jdbc.json",
        r#"{"name": "b", "config": {"connector.class": "JdbcSink", "connection.password": "hunter2"}}"#,
    );
    let output = tribunal(&folder, "connect worker source source jdbc.json missing");
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!((output.status.code(), said.lines().count()), (Some(2), 3), "{said}");
    for expected in
        ["source: `name=a`: another connector", "jdbc.json: `connector.class=JdbcSink`", "missing: "]
    {
        assert!(said.contains(expected) && !said.contains("hunter2"), "{said}");
    }
    assert!(refused(&folder, "connect source worker").contains("the worker's file comes first"));
    assert!(refused(&folder, "connect astray source").contains("in a directory that exists"));
}
