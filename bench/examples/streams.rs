//! Tribunal's side of `bench/commands/streams.py`.
//!
//! `streams SERVERS fill RECORDS` writes the topic `input`.
//! `streams SERVERS stateless|windowed` writes one record to `output` for each of them, and runs until it is killed.

use std::error::Error;
use std::time::Duration;

use futures_util::future::join_all;
use tribunal_engine::client::{Kafka, ProducerRecord, block_on};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::time::Timestamp;
use tribunal_streams::{Application, Builder, TimeWindows};

const KEYS: i64 = 15_000;
const BATCH: i64 = 10_000;
/// Timestamps advance by a millisecond with each record, so a key has four records in a window.
const WINDOW: Duration = Duration::from_secs(60);

async fn fill(kafka: &Kafka<RealPlatform>, records: i64) -> Result<(), Box<dyn Error>> {
    let producer = kafka.producer(&[])?;
    for first in (0..records).step_by(usize::try_from(BATCH)?) {
        let sends = (first..records.min(first + BATCH)).map(|number| {
            let record =
                ProducerRecord::new("input", format!("{number:x<160}")).key(format!("key-{}", number % KEYS));
            producer.send(ProducerRecord { timestamp: Some(Timestamp(number)), ..record })
        });
        join_all(sends).await.into_iter().try_for_each(|sent| sent.into_result().map(drop))?;
    }
    Ok(())
}

fn topology(builder: &Builder, is_windowed: bool) {
    let input = builder.stream::<String, String>("input");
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
    match arguments.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [servers, "fill", records] => block_on(fill(&Kafka::connect(servers)?, records.parse()?)),
        [servers, kind @ ("stateless" | "windowed")] => {
            let (kafka, is_windowed) = (Kafka::connect(servers)?, *kind == "windowed");
            let application = Application::new("bench", move |builder| topology(builder, is_windowed));
            Ok(block_on(application.run(&kafka))?)
        }
        _ => Err("expected SERVERS fill RECORDS, or SERVERS stateless|windowed".into()),
    }
}
