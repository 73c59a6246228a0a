//! The two measurements of `bench/mirror/run.sh`. Each prints records per second.
//!
//! `mirror SERVERS write TOPIC RECORDS BYTES [SETTING=VALUE...]` creates a topic and writes to it as fast as it can.
//! `mirror SERVERS watch TOPIC RECORDS` watches a topic grow from its first record to its last.

#![expect(clippy::print_stdout, reason = "the script reads the figure")]

use std::collections::VecDeque;
use std::error::Error;

use bytes::Bytes;
use tribunal_engine::client::{Kafka, NewTopic, ProducerRecord, block_on};
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::OffsetSpec;
use tribunal_engine::time::Duration;

const PARTITIONS: i32 = 3;
/// Enough to fill every request in flight, within `buffer.memory`.
const UNACKNOWLEDGED_BYTES: usize = 8 << 20;

type Measured = Result<(u32, Duration), Box<dyn Error>>;

async fn write(
    kafka: &Kafka<RealPlatform>,
    topic: &str,
    records: u32,
    size: usize,
    settings: &[&str],
) -> Measured {
    kafka.admin().create_topic(NewTopic::new(topic, PARTITIONS, 3)).await.into_result()?;
    let settings: Vec<(&str, &str)> = settings.iter().filter_map(|setting| setting.split_once('=')).collect();
    let (producer, value) = (kafka.producer(&settings)?, Bytes::from(vec![b'x'; size]));
    let began = kafka.platform().clock().now().mono;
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
    Ok((records, kafka.platform().clock().now().mono.since(began)))
}

async fn watch(kafka: &Kafka<RealPlatform>, topic: &str, records: u32) -> Measured {
    let (admin, clock, mut first) = (kafka.admin(), kafka.platform().clock(), None);
    loop {
        let ends = (0..PARTITIONS).map(|index| (TopicPartition::new(topic, index), OffsetSpec::Latest));
        let ends =
            admin.list_offsets(ends.collect()).await.into_values().filter_map(|end| Some(end.ok()?.offset.0));
        let (seen, now) = (u32::try_from(ends.sum::<i64>())?, clock.now().mono);
        if seen > 0 {
            let (before, began) = *first.get_or_insert((seen, now));
            if seen >= records {
                return Ok((seen - before, now.since(began)));
            }
        }
        clock.sleep(Duration::from_millis(20)).await;
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (records, time) = match arguments.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [servers, "write", topic, records, size, settings @ ..] => {
            block_on(write(&Kafka::connect(servers)?, topic, records.parse()?, size.parse()?, settings))?
        }
        [servers, "watch", topic, records] => {
            block_on(watch(&Kafka::connect(servers)?, topic, records.parse()?))?
        }
        _ => return Err(
            "expected SERVERS write TOPIC RECORDS BYTES [SETTING=VALUE...], or SERVERS watch TOPIC RECORDS"
                .into(),
        ),
    };
    println!("{:.0}", f64::from(records) / time.as_secs_f64());
    Ok(())
}
