//! Tribunal's side of `bench/streams/run.sh`: `streams SERVERS fill|stateless|windowed RECORDS NAME`.
//!
//! A topology prints `warm` after half of the records and `done` after all of them, and runs until it is killed.

#![expect(clippy::print_stdout, reason = "the script waits for these lines")]

use std::cell::Cell;
use std::error::Error;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use tribunal_engine::client::{Kafka, NewTopic, ProducerRecord, block_on};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::time::Timestamp;
use tribunal_streams::{Application, Builder, TimeWindows};

const KEYS: i64 = 10_000;
const BATCH: i64 = 10_000;
/// Timestamps advance by a millisecond with each record, so a key has six records in a window.
const WINDOW: Duration = Duration::from_secs(60);

async fn fill(kafka: &Kafka<RealPlatform>, records: i64) -> Result<(), Box<dyn Error>> {
    for topic in ["input", "output"] {
        kafka.admin().create_topic(NewTopic::new(topic, 3, 1)).await.into_result()?;
    }
    let producer = kafka.producer(&[])?;
    for first in (0..records).step_by(usize::try_from(BATCH)?) {
        let sends = (first..records.min(first + BATCH)).map(|number| {
            let record =
                ProducerRecord::new("input", format!("{number:x<100}")).key(format!("key-{}", number % KEYS));
            producer.send(ProducerRecord { timestamp: Some(Timestamp(number)), ..record })
        });
        join_all(sends).await.into_iter().try_for_each(|sent| sent.into_result().map(drop))?;
    }
    Ok(())
}

fn topology(builder: &Builder, is_windowed: bool, records: i64, seen: Rc<Cell<i64>>) {
    let input = builder.stream::<String, String>("input").inspect(move |_, _| {
        seen.set(seen.get() + 1);
        match seen.get() {
            count if count == records / 2 => println!("warm"),
            count if count == records => println!("done"),
            _ => {}
        }
    });
    if is_windowed {
        input
            .group_by_key()
            .windowed_by(TimeWindows::tumbling(WINDOW))
            .count("counts")
            .to_stream()
            .to("output");
    } else {
        input.filter(|_, value| !value.is_empty()).map_values(|value| value.to_uppercase()).to("output");
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [servers, work, records, name] = arguments.as_slice() else {
        return Err("expected SERVERS fill|stateless|windowed RECORDS NAME".into());
    };
    let (kafka, records) = (Kafka::connect(servers)?, records.parse()?);
    if work == "fill" {
        return block_on(fill(&kafka, records));
    }
    let (is_windowed, seen) = (work == "windowed", Rc::default());
    let application =
        Application::new(name, move |builder| topology(builder, is_windowed, records, Rc::clone(&seen)));
    Ok(block_on(application.run(&kafka))?)
}
