//! The Rust clients, as `bench/commands/` measures them.
//!
//! `clients SERVERS write TOPIC RECORDS BYTES [SETTING=VALUE...]` writes to a topic as fast as it can.
//! `clients SERVERS read TOPIC RECORDS` reads a topic in a new group, and prints the bytes of its values.

#![expect(clippy::print_stdout, reason = "the benchmark checks the number")]

use std::collections::VecDeque;
use std::error::Error;

use bytes::Bytes;
use tribunal_engine::client::{Kafka, ProducerRecord, block_on};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::time::Duration;

/// Enough to fill every request in flight, within `buffer.memory`.
const UNACKNOWLEDGED_BYTES: usize = 8 << 20;

async fn write(
    kafka: &Kafka<RealPlatform>,
    topic: &str,
    records: u32,
    size: usize,
    settings: &[&str],
) -> Result<(), Box<dyn Error>> {
    let settings: Vec<(&str, &str)> = settings.iter().filter_map(|setting| setting.split_once('=')).collect();
    let (producer, value) = (kafka.producer(&settings)?, Bytes::from(vec![b'x'; size]));
    let mut sends = VecDeque::new();
    for _ in 0..records {
        sends.push_back(producer.send(ProducerRecord::new(topic, value.clone())));
        if sends.len() * size > UNACKNOWLEDGED_BYTES
            && let Some(oldest) = sends.pop_front()
        {
            oldest.await.into_result()?;
        }
    }
    for sent in sends {
        sent.await.into_result()?;
    }
    Ok(())
}

async fn read(kafka: &Kafka<RealPlatform>, topic: &str, records: usize) -> Result<(), Box<dyn Error>> {
    let consumer = kafka.consumer(&[("group.id", topic), ("auto.offset.reset", "earliest")])?;
    consumer.subscribe([topic], ())?;
    let (mut seen, mut bytes) = (0, 0);
    while seen < records {
        let polled = consumer.poll(Duration::from_secs(30)).await;
        if polled.is_empty() {
            return Err(format!("only {seen} of {records} records came").into());
        }
        seen += polled.len();
        bytes += polled.iter().filter_map(|record| record.value.as_ref()).map(Bytes::len).sum::<usize>();
    }
    println!("{bytes}");
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [servers, "write", topic, records, size, settings @ ..] => {
            block_on(write(&Kafka::connect(servers)?, topic, records.parse()?, size.parse()?, settings))
        }
        [servers, "read", topic, records] => {
            block_on(read(&Kafka::connect(servers)?, topic, records.parse()?))
        }
        _ => Err("expected SERVERS write|read TOPIC RECORDS, and after write BYTES".into()),
    }
}
