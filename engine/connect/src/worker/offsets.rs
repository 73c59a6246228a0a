//! Stores the positions of sources, in a file or in a compacted topic.
//!
//! The topic has Kafka's format: the key is `["CONNECTOR",PARTITION]` and the value is the position, both in JSON. The file has one
//! line `[["CONNECTOR",PARTITION],POSITION]` for each, and is replaced as a whole. So one worker at a time may use it, which
//! holds the lock on `FILE.lock`.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use futures_util::future::join_all;
use tokio::sync::Semaphore;
use tribunal_engine::client::{ClientSecurity, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::message::{ConfigQuery, ConfigResource, ConfigResourceType};
use tribunal_engine::storage::{Disk as _, DiskFile, Lock};
use tribunal_engine::time::Duration;

use super::{Shared, all, check_fetch};
use crate::config::OffsetStorage;
use crate::limits::OFFSETS_FILE_BYTES_MAX;
use crate::{Error, Positions, SourcePartition, Value};

/// How a file of Java's serialization begins.
const JAVA: &[u8] = &[0xac, 0xed];
/// Whatever the connectors' producers risk, positions are replicated and stay in order.
const PRODUCER: [(&str, &str); 2] = [("linger.ms", "0"), ("max.in.flight.requests.per.connection", "1")];
/// The key of a tombstone that a worker writes before it reads. No connector has an empty name.
const BARRIER: &str = r#"["",{}]"#;
const POLL: Duration = Duration::from_millis(100);

enum Place<P: Platform> {
    /// With the permit to write it.
    File(DiskFile<P::Disk>, String, Semaphore),
    Topic(Producer<P>, TopicName),
}

pub(super) struct OffsetStore<P: Platform> {
    place: OnceCell<Place<P>>,
    lock: OnceCell<Lock>,
    connectors: RefCell<BTreeMap<String, Positions>>,
}

impl<P: Platform> Default for OffsetStore<P> {
    fn default() -> OffsetStore<P> {
        OffsetStore { place: OnceCell::new(), lock: OnceCell::new(), connectors: RefCell::default() }
    }
}

fn key(connector: &str, partition: &SourcePartition) -> String {
    format!("[{},{}]", Value::from(connector).to_json(), partition.as_json())
}

/// Retention would delete the position of a quiet source, which would then start over.
async fn check_compaction<P: Platform>(shared: &Shared<P>, topic: &str) -> Result<(), Error> {
    const POLICY: &str = "cleanup.policy";
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: topic.to_owned() };
    let query = ConfigQuery { resource, keys: Some(vec![POLICY.to_owned()]) };
    let described = loop {
        let described = shared
            .ask("describe a topic", async || shared.admin.describe_configs(vec![query.clone()], false).await)
            .await?;
        // Not every broker knows a new topic yet.
        match described.into_iter().find(|described| !described.error.is_retriable()) {
            Some(described) => break described,
            None => shared.clock().sleep(POLL).await,
        }
    };
    if described.error != ErrorCode::None {
        return Err(Error::Fatal(format!(
            "cannot check that the offsets topic {topic} is compacted: {}. Allow DescribeConfigs on it",
            described.error
        )));
    }
    let policy =
        described.configs.into_iter().find(|entry| entry.name == POLICY).and_then(|entry| entry.value);
    match policy.as_deref().unwrap_or("delete") {
        "compact" => Ok(()),
        policy => Err(Error::Fatal(format!(
            "the offsets topic {topic} has {POLICY}={policy}, so retention would delete stored positions. Set {POLICY}=compact on it"
        ))),
    }
}

impl<P: Platform> OffsetStore<P> {
    /// Waits for the cluster, and reads what is stored.
    pub(super) async fn open(&self, shared: &Shared<P>) -> Result<(), Error> {
        let place = match &shared.config.offsets {
            OffsetStorage::File(path) => {
                let unusable = |problem| {
                    Error::Fatal(format!("cannot use offset.storage.file.filename={path}: {problem}"))
                };
                let disk = shared.kafka.platform().disk();
                self.lock(disk, path).map_err(unusable)?;
                shared.ask("describe the cluster", async || shared.admin.describe_cluster().await).await?;
                let file = disk.file(path);
                self.read_file(&file).await.map_err(unusable)?;
                Place::File(file, path.clone(), Semaphore::new(1))
            }
            OffsetStorage::Topic(topic) => {
                shared.ask("describe the cluster", async || shared.admin.describe_cluster().await).await?;
                let settings = PRODUCER.map(|(name, value)| (name.to_owned(), value.to_owned()));
                let producer =
                    shared.producer("connect-offsets", &settings.into(), &ClientSecurity::default())?;
                self.read_topic(shared, topic, &producer).await?;
                Place::Topic(producer, TopicName::new(&topic.name))
            }
        };
        self.place.get_or_init(|| place);
        Ok(())
    }

    fn lock(&self, disk: &P::Disk, path: &str) -> Result<(), String> {
        let lock =
            disk.lock(&format!("{path}.lock")).map_err(|error| format!("it cannot be locked: {error}"))?;
        let lock = lock
            .ok_or("it is in use by another worker. Stop that one, or give each worker a file of its own")?;
        self.lock.get_or_init(|| lock);
        Ok(())
    }

    /// Notes one entry; a null position deletes it. Returns `None` if the key is not one of a source offset.
    fn note(&self, key: &Value, position: &Value) -> Option<()> {
        let Value::Array(key) = key else { return None };
        let [Value::String(connector), partition] = &key[..] else { return None };
        let mut connectors = self.connectors.borrow_mut();
        let (positions, partition) =
            (connectors.entry(connector.clone()).or_default(), SourcePartition::new(partition));
        match position {
            Value::Null => positions.remove(&partition),
            _ => positions.insert(partition, position.clone()),
        };
        Some(())
    }

    async fn read_file(&self, file: &DiskFile<P::Disk>) -> Result<(), String> {
        if file.length().await.map_err(|error| error.to_string())? > OFFSETS_FILE_BYTES_MAX {
            return Err("it is larger than 64 MiB".to_owned());
        }
        let content = file.read().await.map_err(|error| error.to_string())?;
        if content.starts_with(JAVA) {
            return Err("it was written by Apache Kafka, in Java's format. Name another file".to_owned());
        }
        for (index, line) in
            content.split(|byte| *byte == b'\n').enumerate().filter(|(_, line)| !line.is_empty())
        {
            let entry = serde_json::from_slice::<(Value, Value)>(line).ok();
            entry.and_then(|(key, position)| self.note(&key, &position)).ok_or_else(|| {
                format!(
                    "line {} is not an offset. Restore the file, or name another one to start over",
                    index + 1
                )
            })?;
        }
        // A file that cannot be written should not be found out after a minute of work.
        file.replace(content).await.map_err(|error| format!("it cannot be written: {error}"))
    }

    async fn read_topic(
        &self,
        shared: &Shared<P>,
        topic: &NewTopic,
        producer: &Producer<P>,
    ) -> Result<(), Error> {
        let count = shared.ensure_topic(topic).await?;
        check_compaction(shared, &topic.name).await?;
        let partition =
            |index| TopicPartition { topic: TopicName::new(&topic.name), partition: PartitionIndex(index) };
        let partitions: Vec<TopicPartition> = (0..).take(count).map(partition).collect();
        // The last position of a killed worker may still wait for replicas. If only a later start saw it, that one would skip
        // part of what this one writes again, and leave old values last in the topic.
        let barrier = |to: &TopicPartition| {
            let (topic, partition) = (to.topic.clone(), Some(to.partition));
            producer.send(ProducerRecord {
                topic,
                partition,
                key: Some(BARRIER.into()),
                value: None,
                timestamp: None,
            })
        };
        shared
            .ask(&format!("write to {}", topic.name), async || {
                all(join_all(partitions.iter().map(barrier)).await.into_iter().map(Outcome::into_result))
            })
            .await?;
        let settings = [("auto.offset.reset", "earliest"), ("enable.auto.commit", "false")];
        let consumer = shared.consumer(
            "connect-offsets",
            &settings.map(|(name, value)| (name.into(), value.into())).into(),
            &ClientSecurity::default(),
        )?;
        let action = format!("read {}", topic.name);
        let ends = shared.ask(&action, async || {
            let ends = consumer.end_offsets(partitions.clone()).await.into_iter();
            all(ends.map(|(partition, end)| Ok((partition, end.into_result()?))))
        });
        let ends = ends.await?;
        consumer.assign(partitions);
        while ends.iter().any(|(partition, end)| {
            end.0 > 0 && consumer.position(partition).is_none_or(|at| at.offset < *end)
        }) {
            for event in consumer.take_events() {
                if let ConsumerEvent::FetchFailed { partition, error } = event {
                    check_fetch(&partition, error)?;
                }
            }
            for record in consumer.poll(POLL).await {
                let Ok(key) = serde_json::from_slice(record.key.as_deref().unwrap_or_default()) else {
                    continue;
                };
                let position = serde_json::from_slice(record.value.as_deref().unwrap_or(b"null")).map_err(|_| {
                    Error::Fatal(format!(
                        "the record at offset {} of {} is not a source offset; name another offset.storage.topic",
                        record.offset, record.partition
                    ))
                })?;
                self.note(&key, &position);
            }
        }
        Ok(())
    }

    pub(super) fn positions(&self, connector: &str) -> Positions {
        self.connectors.borrow().get(connector).cloned().unwrap_or_default()
    }

    /// Stores positions durably, or says why that is not known to have worked.
    pub(super) async fn store(
        &self,
        shared: &Shared<P>,
        connector: &str,
        positions: &Positions,
    ) -> Result<(), String> {
        match self.place.get().expect("tasks start after the store is opened") {
            Place::File(file, path, permit) => {
                let _writing = permit.acquire().await;
                self.connectors
                    .borrow_mut()
                    .entry(connector.to_owned())
                    .or_default()
                    .extend(positions.clone());
                file.replace(self.lines()).await.map_err(|error| format!("cannot write {path}: {error}"))
            }
            Place::Topic(producer, topic) => {
                let sent = positions.iter().map(|(partition, position)| {
                    producer.send(
                        ProducerRecord::new(topic.clone(), position.to_json()).key(key(connector, partition)),
                    )
                });
                let outcomes = shared.clock().timeout(shared.config.flush_timeout, join_all(sent)).await;
                let outcomes = outcomes.map_err(|_| {
                    format!("{topic} has not acknowledged them within offset.flush.timeout.ms")
                })?;
                outcomes
                    .iter()
                    .find_map(Outcome::error)
                    .map_or(Ok(()), |error| Err(format!("cannot write to {topic}: {error}")))
            }
        }
    }

    fn lines(&self) -> String {
        let connectors = self.connectors.borrow();
        let entries =
            connectors.iter().flat_map(|(name, positions)| positions.iter().map(move |entry| (name, entry)));
        entries
            .map(|(name, (partition, position))| {
                format!("[{},{}]\n", key(name, partition), position.to_json())
            })
            .collect()
    }
}
