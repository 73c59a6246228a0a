//! What happens to a record that a sink's converter cannot read, or that the sink rejects.

use bytes::Bytes;
use futures_util::future::join_all;
use tribunal_engine::client::{ConsumedRecord, Outcome, Producer, ProducerRecord};
use tribunal_engine::driver::Platform;
use tribunal_engine::id::TopicName;

use super::Shared;
use crate::Error;
use crate::config::SinkConfig;

pub(super) struct BadRecord {
    pub(super) record: ConsumedRecord,
    /// Kafka's name for the step that failed, and the class that performs it.
    pub(super) stage: (&'static str, &'static str),
    pub(super) reason: String,
}

pub(super) struct DeadLetters<P: Platform> {
    queue: Option<(Producer<P>, TopicName)>,
    /// Records since the last commit.
    pub(super) skipped: u64,
}

impl<P: Platform> DeadLetters<P> {
    pub(super) async fn open(shared: &Shared<P>, config: &SinkConfig) -> Result<DeadLetters<P>, Error> {
        let Some(topic) = &config.dead_letters else { return Ok(DeadLetters { queue: None, skipped: 0 }) };
        shared.ensure_topic(topic).await?;
        let mut settings = config.connector.producer.clone();
        settings.insert("acks".to_owned(), "all".to_owned());
        let producer = shared.producer(
            &format!("connector-dlq-producer-{}-0", config.connector.name),
            &settings,
            &config.connector.security,
        )?;
        Ok(DeadLetters { queue: Some((producer, TopicName::new(&topic.name))), skipped: 0 })
    }

    /// If this succeeds, the offsets of these records may be committed.
    pub(super) async fn report(&mut self, config: &SinkConfig, bad: Vec<BadRecord>) -> Result<(), Error> {
        let (name, errors) = (&config.connector.name, config.connector.errors);
        let mut sent = Vec::new();
        for BadRecord { record, stage: (stage, class), reason } in bad {
            let place = format!("the record at offset {} of {}", record.offset, record.partition);
            if !errors.tolerates {
                return Err(Error::Fatal(format!(
                    "{place} failed in {stage}: {reason}. To continue after such records, set errors.tolerance=all and \
                     errors.deadletterqueue.topic.name"
                )));
            }
            if errors.logs {
                tracing::error!(
                    "connector {name}: {} failed in {stage}: {reason}",
                    if errors.logs_records { &place } else { "a record" }
                );
            }
            self.skipped += 1;
            let Some((producer, topic)) = &self.queue else { continue };
            let ConsumedRecord { partition, offset, timestamp, key, value, mut headers, .. } = record;
            if config.context_headers {
                let context = [
                    ("topic", partition.topic.to_string()),
                    ("partition", partition.partition.to_string()),
                    ("offset", offset.to_string()),
                    ("connector.name", name.clone()),
                    ("task.id", "0".to_owned()),
                    ("stage", stage.to_owned()),
                    ("class.name", class.to_owned()),
                    ("exception.class.name", "org.apache.kafka.connect.errors.DataException".to_owned()),
                    ("exception.message", reason),
                ];
                headers.extend(context.map(|(key, value)| {
                    (Bytes::from(format!("__connect.errors.{key}")), Some(value.into()))
                }));
            }
            let timestamp = (timestamp.0 >= 0).then_some(timestamp);
            let letter = ProducerRecord { topic: topic.clone(), partition: None, key, value, timestamp };
            sent.push(producer.send_with_headers(letter, headers));
        }
        match join_all(sent).await.iter().find_map(Outcome::error) {
            Some(error) => Err(Error::Fatal(format!("cannot write to the dead letter queue: {error}"))),
            None => Ok(()),
        }
    }
}
