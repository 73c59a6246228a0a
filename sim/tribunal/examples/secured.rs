//! Writes a record to a secured cluster and reads its topic: `cargo run --example secured HOST:PORT client.properties TOPIC`.

#![expect(clippy::print_stdout, reason = "this is what an example is for")]

use std::error::Error;
use std::time::Duration;

use tribunal::client::{Kafka, ProducerRecord, block_on};

async fn count(servers: &str, settings: &str, topic: &str) -> Result<usize, Box<dyn Error>> {
    let kafka = Kafka::connect(servers)?.secured_by(settings)?;
    kafka.producer(&[])?.send(ProducerRecord::new(topic, "a book")).await.into_result()?;

    let consumer = kafka.consumer(&[("group.id", topic), ("auto.offset.reset", "earliest")])?;
    consumer.subscribe([topic], ())?;
    let read = loop {
        let records = consumer.poll(Duration::from_secs(1)).await;
        if let Some(error) = consumer.refusal() {
            break Err(error);
        } else if !records.is_empty() {
            break consumer.commit_sync(None).await.into_result().map(|()| records.len());
        }
    };
    consumer.close(Duration::from_secs(5)).await;
    Ok(read?)
}

fn main() -> Result<(), String> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [servers, settings, topic] = &arguments[..] else {
        return Err("expected HOST:PORT FILE TOPIC".to_owned());
    };
    println!("read {}", block_on(count(servers, settings, topic)).map_err(|error| error.to_string())?);
    Ok(())
}
