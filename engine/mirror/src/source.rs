//! The source connector: it reads the source cluster, and gives each record to the worker for the same partition of the target.

use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::Bytes;
use tribunal_connect::{Data, Error, Positions, Source, SourceEvent, SourcePartition, SourceRecord, Value};
use tribunal_engine::client::{ConsumedRecord, Consumer, ConsumerEvent, Position, RecordMetadata};
use tribunal_engine::driver::{Clock as _, Platform, watch};
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{TopicId, TopicName, TopicPartition};
use tribunal_engine::message::OffsetSpec;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;
use tribunal_engine::variant::MirrorBug;

use crate::ask::{POLL, partitions_of};
use crate::flow::Shared;
use crate::topics::Mirrored;

/// The name under which MirrorMaker stores the offsets.
pub(crate) const CONNECTOR: &str = "MirrorSourceConnector";

/// A partition that is being read.
struct Reading {
    stored_as: SourcePartition,
    remote: TopicName,
    id: TopicId,
}

pub(crate) struct MirrorSource<P: Platform> {
    shared: Rc<Shared<P>>,
    consumer: Consumer<P>,
    topics: watch::Receiver<BTreeMap<TopicName, Mirrored>>,
    reading: BTreeMap<TopicPartition, Reading>,
    stored: Positions,
    /// What the consumer has told, and is not handled yet.
    events: Vec<ConsumerEvent>,
}

pub(crate) fn stored_as(alias: &str, partition: &TopicPartition) -> SourcePartition {
    let (index, topic) = (i64::from(partition.partition.0), partition.topic.as_str());
    SourcePartition::new(&Value::structure([
        ("cluster", alias.into()),
        ("partition", index.into()),
        ("topic", topic.into()),
    ]))
}

/// Where to go on after a stored offset, which is that of the last record that was copied.
pub(crate) fn after(stored: &Value) -> Option<Position> {
    let offset = stored.get("offset")?.as_integer().filter(|offset| *offset >= 0)?.checked_add(1)?;
    let epoch =
        stored.get("leader_epoch").and_then(Value::as_integer).and_then(|epoch| epoch.try_into().ok());
    Some(Position { offset: Offset(offset), leader_epoch: epoch.map_or(LeaderEpoch::NONE, LeaderEpoch) })
}

fn bytes(bytes: Option<Bytes>) -> Data {
    bytes.map_or(Value::Null, Value::Bytes).into()
}

impl<P: Platform> MirrorSource<P> {
    pub(crate) fn new(shared: &Rc<Shared<P>>) -> MirrorSource<P> {
        let mut topics = shared.topics.subscribe();
        topics.mark_changed();
        MirrorSource {
            consumer: shared.source.consumer("mirror-replication-consumer", &shared.config.consumer),
            shared: Rc::clone(shared),
            topics,
            reading: BTreeMap::new(),
            stored: Positions::new(),
            events: Vec::new(),
        }
    }

    /// Begins to read new partitions, and those of a topic that was recreated.
    async fn assign(&mut self) -> Result<(), Error> {
        let (shared, topics) = (Rc::clone(&self.shared), self.topics.borrow().clone());
        let all = topics.iter().flat_map(|(name, topic)| partitions_of(name, topic.partitions));
        let is_new = |partition: &TopicPartition| {
            self.reading.get(partition).is_none_or(|reading| reading.id != topics[&partition.topic].id)
        };
        let new: Vec<TopicPartition> = all.clone().filter(is_new).collect();
        let ends = shared.source.offsets(&new, OffsetSpec::Latest).await;
        self.reading
            .retain(|partition, _| (partition.partition.0 as usize) < topics[&partition.topic].partitions);
        let mut positions = Vec::new();
        for partition in &new {
            // Without an end it is tried again with the next poll, while the others are read.
            let Some(end) = ends.get(partition) else { continue };
            let (id, stored_as) = (topics[&partition.topic].id, stored_as(&shared.config.source, partition));
            let stored = self.stored.remove(&stored_as);
            let known = self.reading.get(partition).map(|reading| reading.id.0.to_string());
            let known = known.or_else(|| Some(stored.as_ref()?.get("topic_id")?.as_str()?.to_owned()));
            let is_recreated = known.is_some_and(|known| known != id.0.to_string());
            if is_recreated {
                let what = format!("the topic {} was deleted and created again", partition.topic);
                self.loss(partition, &what, "mirror the new topic from its beginning")?;
            }
            shared.replays.borrow_mut().insert(partition.clone(), Some(*end));
            positions.push((partition, stored.as_ref().and_then(after).filter(|_| !is_recreated)));
            self.reading.insert(
                partition.clone(),
                Reading { stored_as, remote: shared.config.remote(&partition.topic), id },
            );
        }
        self.consumer.assign(self.reading.keys().cloned().collect());
        for (partition, position) in positions {
            if position.is_some_and(|position| position.offset >= ends[partition]) {
                shared.replays.borrow_mut().insert(partition.clone(), None);
            }
            self.consumer.seek_position(partition, position);
        }
        if ends.len() == new.len() && *self.topics.borrow() == topics {
            self.topics.mark_unchanged();
        }
        Ok(())
    }

    /// The source no longer has what the mirror was to copy.
    fn loss(&self, partition: &TopicPartition, what: &str, remedy: &str) -> Result<(), Error> {
        let config = &self.shared.config;
        self.shared.observer.source_lost(partition, what);
        if config.fails_on_loss {
            return Err(Error::Fatal(format!(
                "in {}, {what}. To {remedy}, set on.source.loss=continue",
                config.source
            )));
        }
        tracing::error!(
            "{config}: in {}, {what}; continuing, because on.source.loss=continue",
            config.source
        );
        Ok(())
    }

    /// Gives a position to each partition that has none.
    async fn place(&mut self) -> Result<(), Error> {
        let (shared, mut unplaced) = (Rc::clone(&self.shared), BTreeMap::new());
        for event in std::mem::take(&mut self.events) {
            match event {
                ConsumerEvent::NoOffset { partition, lost } => _ = unplaced.insert(partition, lost),
                ConsumerEvent::Truncated { partition, from, to } => {
                    tracing::warn!(
                        "{}: {partition} was truncated from offset {from} to {to}. The target keeps the records that it has lost",
                        shared.config
                    );
                    self.consumer.seek(&partition, to);
                }
                ConsumerEvent::FetchFailed { partition, error } => {
                    tracing::warn!("{}: cannot read {partition}: {error}", shared.config);
                }
                _ => {}
            }
        }
        if unplaced.values().any(Option::is_some) {
            // A recreated topic looks like this too, and has a message of its own.
            shared.check_ids.notify_one();
            _ = shared.source.clock().timeout(5 * POLL, shared.ids_checked.notified()).await;
        }
        let partitions: Vec<TopicPartition> = unplaced.keys().cloned().collect();
        let starts = shared.source.offsets(&partitions, OffsetSpec::Earliest).await;
        let ends = match shared.config.starts_at_end {
            true => shared.source.offsets(&partitions, OffsetSpec::Latest).await,
            false => starts.clone(),
        };
        for (partition, lost) in unplaced {
            let is_current = |reading: &Reading| self.topics.borrow()[&partition.topic].id == reading.id;
            if !self.reading.get(&partition).is_some_and(is_current) {
                continue;
            }
            let Some(start) = if lost.is_some() { &starts } else { &ends }.get(&partition).copied() else {
                self.events.push(ConsumerEvent::NoOffset { partition, lost });
                continue;
            };
            match lost {
                Some(_) if shared.bug == MirrorBug::ResetToEarliest => {}
                Some(lost) if lost < start => {
                    let (count, last) = (start.0 - lost.0, start.0 - 1);
                    let what = format!(
                        "{count} offsets of {partition} ({lost} to {last}) were deleted before they were mirrored"
                    );
                    self.loss(&partition, &what, "continue without them")?;
                }
                Some(lost) => {
                    let what = format!("{partition} ends before offset {lost}, up to which it was mirrored");
                    self.loss(&partition, &what, "mirror it again from its beginning")?;
                }
                None => {}
            }
            self.consumer.seek(&partition, start);
        }
        Ok(())
    }

    fn copy(&self, record: ConsumedRecord, remote: &TopicName) -> SourceRecord {
        self.shared.observer.read(&record);
        let ConsumedRecord { partition, offset, timestamp, key, value, headers, .. } = record;
        let mut copy = SourceRecord::new(remote.clone(), bytes(value)).key(bytes(key));
        copy.partition = Some(partition.partition);
        copy.timestamp = Some(timestamp).filter(|timestamp| timestamp.0 >= 0);
        if self.shared.bug != MirrorBug::HeadersDropped {
            copy.headers = headers;
        }
        let shared = Rc::clone(&self.shared);
        copy.on_acknowledged = Some(Box::new(move |written: &RecordMetadata| {
            shared.acknowledged(&partition, offset, written.offset);
        }));
        copy
    }
}

impl<P: Platform> Source for MirrorSource<P> {
    const CAN_SKIP: bool = false;

    async fn start(&mut self, stored: &Positions) -> Result<(), Error> {
        self.stored.clone_from(stored);
        Ok(())
    }

    async fn poll(&mut self, limit: Duration) -> Result<Option<Vec<SourceEvent>>, Error> {
        if self.reading.is_empty() {
            let found = self.topics.clone();
            _ = self
                .shared
                .source
                .clock()
                .timeout(limit, { found }.wait_for(|topics| !topics.is_empty()))
                .await;
        }
        if self.topics.has_changed() {
            self.assign().await?;
        }
        self.events.extend(self.consumer.take_events());
        if !self.events.is_empty() {
            self.place().await?;
        }
        // The consumer reports a missing position only when the poll ends.
        let is_placed = || self.reading.keys().all(|partition| self.consumer.position(partition).is_some());
        let limit = if is_placed() { limit } else { limit.min(Duration::from_millis(10)) };
        let mut events: Vec<SourceEvent> = Vec::new();
        let mut records = self.consumer.poll(limit).await.into_iter().peekable();
        while let Some(partition) = records.peek().map(|first| first.partition.clone()) {
            let (reading, mut copies, mut last) = (&self.reading[&partition], Vec::new(), None);
            while let Some(record) = records.next_if(|record| record.partition == partition) {
                last = Some((record.offset, record.leader_epoch));
                copies.push(self.copy(record, &reading.remote));
            }
            // MirrorMaker stores the first of these fields, and ignores the others.
            let position = last.map(|(offset, epoch)| {
                let id = reading.id.0.to_string();
                Value::structure([
                    ("offset", offset.0.into()),
                    ("leader_epoch", i64::from(epoch.0).into()),
                    ("topic_id", id.into()),
                ])
            });
            let mut event = SourceEvent::new(reading.stored_as.clone(), copies);
            event.position = position;
            events.push(event);
        }
        if is_placed() && !self.reading.is_empty() {
            self.shared.observer.polled(&|| self.consumer.positions());
        }
        Ok(Some(events))
    }

    async fn stored(&mut self, _positions: &Positions) {
        if self.shared.bug != MirrorBug::SyncOnlyEveryHundred {
            self.shared.flush_syncs();
        }
    }
}
