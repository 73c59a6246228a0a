//! One cluster of a flow, and requests to it that outlast an outage.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures_util::future::join_all;
use tribunal_connect::Error;
use tribunal_engine::client::{
    Admin, ClientError, ConsumedRecord, Consumer, ConsumerEvent, Kafka, Outcome, Producer, ProducerRecord,
    Refusal,
};
use tribunal_engine::config::Properties;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::message::{MetadataTopic, OffsetSpec};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;

pub(crate) const POLL: Duration = Duration::from_secs(1);
pub(crate) const PAUSE: Duration = Duration::from_millis(100);
/// The log repeats that something cannot be read no more often than this.
pub(crate) const REMINDER: Duration = Duration::from_secs(60);
/// After so long without an answer, the log says that the mirror waits.
const PATIENCE: Duration = Duration::from_secs(5);

pub(crate) type Topics = BTreeMap<TopicName, MetadataTopic>;

pub(crate) struct Cluster<P: Platform> {
    pub(crate) alias: String,
    pub(crate) kafka: Kafka<P>,
    pub(crate) admin: Admin<P>,
    refusal: Refusal,
}

/// A record of one of the mirror's own topics, which have one partition.
pub(crate) fn own_record(topic: &TopicName, (key, value): (Bytes, Bytes)) -> ProducerRecord {
    ProducerRecord::new(topic.clone(), value).key(key).partition(0)
}

pub(crate) fn decoded<T>(record: &ConsumedRecord, decode: impl Fn(&[u8], &[u8]) -> Option<T>) -> Option<T> {
    decode(record.key.as_ref()?, record.value.as_ref()?)
}

impl<P: Platform> Cluster<P> {
    pub(crate) fn new(alias: &str, kafka: &Kafka<P>) -> Cluster<P> {
        Cluster {
            alias: alias.to_owned(),
            kafka: kafka.fork(),
            admin: kafka.admin(),
            refusal: kafka.refusal().clone(),
        }
    }

    /// Why the flow cannot go on: a refused login, or a missing right to one of its own topics.
    pub(crate) async fn refused(&self) -> Error {
        Error::Fatal(format!("the cluster {}: {}", self.alias, self.refusal.wait().await))
    }

    fn deny(&self, right: &str, topic: &TopicName) {
        self.refusal.note(&format!("TOPIC_AUTHORIZATION_FAILED for {topic}. Allow {right} on that topic"));
    }

    pub(crate) fn clock(&self) -> &P::Clock {
        self.kafka.platform().clock()
    }

    /// Its `bootstrap.servers`.
    pub(crate) fn servers(&self) -> String {
        self.kafka.bootstrap().iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }

    /// Repeats a question until the cluster answers it.
    pub(crate) async fn ask<T>(&self, mut question: impl AsyncFnMut() -> Outcome<T>) -> T {
        let mut limit = PATIENCE;
        loop {
            match self.clock().timeout(limit, question()).await {
                Ok(Outcome::Ok(answer)) => return answer,
                // The flow ends.
                Ok(_) if self.refusal.error().is_some() => std::future::pending().await,
                Ok(Outcome::Failed(error) | Outcome::Unknown(error)) => {
                    tracing::warn!(
                        "a request to the cluster {} at {} failed: {error}; trying again",
                        self.alias,
                        self.servers()
                    );
                    self.clock().sleep(POLL).await;
                }
                Err(_) => {
                    tracing::warn!(
                        "the cluster {} does not respond at {}; trying again",
                        self.alias,
                        self.servers()
                    );
                    limit = (limit * 2).min(12 * PATIENCE);
                }
            }
        }
    }

    /// Every topic that has partitions.
    pub(crate) async fn topics(&self) -> Topics {
        self.describe(None).await
    }

    pub(crate) async fn describe(&self, names: Option<Vec<TopicName>>) -> Topics {
        let topics = self.ask(async || self.admin.describe_topics(names.clone()).await).await.into_iter();
        topics
            .filter(|topic| !topic.partitions.is_empty())
            .filter_map(|topic| Some((topic.name.clone()?, topic)))
            .collect()
    }

    /// Those of these topics that the mirror may not describe. A list of all topics leaves them out without a word.
    pub(crate) async fn denied(&self, names: impl Iterator<Item = TopicName>) -> BTreeSet<TopicName> {
        let names: Vec<TopicName> = names.collect();
        self.ask(async || self.admin.denied_topics(names.clone()).await).await
    }

    /// An offset of each partition that still exists.
    pub(crate) async fn offsets(
        &self,
        partitions: &[TopicPartition],
        spec: OffsetSpec,
    ) -> BTreeMap<TopicPartition, Offset> {
        let listed =
            self.admin.list_offsets(partitions.iter().map(|one| (one.clone(), spec)).collect()).await;
        listed.into_iter().filter_map(|(partition, listed)| Some((partition, listed.ok()?.offset))).collect()
    }

    /// A producer for the mirror's own topics.
    pub(crate) fn producer(&self, client: &str) -> Producer<P> {
        let settings = [("linger.ms", "0"), ("max.in.flight.requests.per.connection", "1")];
        self.kafka.fork().client_id(client).producer(&settings).expect("valid settings")
    }

    /// Writes records of the mirror's own topics until all are acknowledged. Returns the offset of the last.
    pub(crate) async fn write(&self, producer: &Producer<P>, records: &[ProducerRecord]) -> Option<Offset> {
        let attempt = async || {
            let outcomes = join_all(records.iter().map(|record| producer.send(record.clone()))).await;
            let is_denied = |outcome: &Outcome<_>| {
                outcome.error() == Some(&ClientError::Broker(ErrorCode::TopicAuthorizationFailed))
            };
            if let Some(at) = outcomes.iter().position(is_denied) {
                self.deny("Write", &records[at].topic);
            }
            let last = outcomes.into_iter().try_fold(None, |_, outcome| Ok(outcome.into_result()?.offset));
            last.map_or_else(Outcome::Unknown, Outcome::Ok)
        };
        self.ask(attempt).await
    }

    /// A consumer that the settings of a flow have been checked for.
    pub(crate) fn consumer(&self, client: &str, settings: &Properties) -> Consumer<P> {
        let pairs: Vec<_> = settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        self.kafka.fork().client_id(client).consumer(&pairs).expect("the flow's settings are valid")
    }

    /// Takes the events of a consumer of the mirror's own topics.
    pub(crate) fn hear(&self, consumer: &Consumer<P>) {
        for event in consumer.take_events() {
            match event {
                ConsumerEvent::TopicDenied { topic } => self.deny("Read", &topic),
                ConsumerEvent::FetchFailed { partition, error } if error.is_denial() => {
                    self.deny("Read", &partition.topic);
                }
                _ => {}
            }
        }
    }

    /// Reads one of the mirror's own topics, if it is among `topics`. One that an ACL hides is not taken to be empty.
    pub(crate) async fn read_topic(
        &self,
        topic: &TopicName,
        topics: &Topics,
        take: impl FnMut(&ConsumedRecord),
    ) {
        if let Some(found) = topics.get(topic) {
            self.read(partitions_of(topic, found.partitions.len()), take).await;
        } else if !self.denied(std::iter::once(topic.clone())).await.is_empty() {
            self.deny("Read", topic);
            // The refusal ends the flow or the status.
            std::future::pending::<()>().await;
        }
    }

    /// Reads these partitions from their beginning to their present end. The consumer can go on from there.
    pub(crate) async fn read(
        &self,
        partitions: Vec<TopicPartition>,
        mut take: impl FnMut(&ConsumedRecord),
    ) -> Consumer<P> {
        let settings = [("auto.offset.reset", "earliest"), ("enable.auto.commit", "false")];
        let consumer =
            self.consumer("mirror-reader", &settings.map(|(name, value)| (name.into(), value.into())).into());
        consumer.assign(partitions.clone());
        let mut ends = BTreeMap::new();
        while ends.len() < partitions.len() {
            ends = self.offsets(&partitions, OffsetSpec::Latest).await;
            self.hear(&consumer);
            if ends.len() < partitions.len() {
                tracing::warn!("cannot read {} in {}; trying again", partitions[0].topic, self.alias);
                self.clock().sleep(POLL).await;
            }
        }
        let is_before = |partition: &TopicPartition, end: Offset| {
            end.0 > 0 && consumer.position(partition).is_none_or(|at| at.offset < end)
        };
        while ends.iter().any(|(partition, end)| is_before(partition, *end)) {
            let records = consumer.poll(PAUSE).await;
            self.hear(&consumer);
            records.iter().for_each(&mut take);
            // A log that was truncated may never reach its former end.
            if records.is_empty() {
                for (partition, now) in self.offsets(&partitions, OffsetSpec::Latest).await {
                    ends.entry(partition).and_modify(|end| *end = now.min(*end));
                }
            }
        }
        consumer
    }
}

/// An error with the broker's message, if it has sent one.
pub(crate) fn explained(error: ErrorCode, message: Option<&str>) -> String {
    match message.filter(|message| !message.is_empty()) {
        Some(message) => format!("{error} ({})", message.replace(char::is_control, " ")),
        None => error.to_string(),
    }
}

/// The first partitions of a topic.
pub(crate) fn partitions_of(topic: &TopicName, count: usize) -> Vec<TopicPartition> {
    (0..)
        .take(count)
        .map(|index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) })
        .collect()
}
