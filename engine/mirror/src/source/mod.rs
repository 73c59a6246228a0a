//! The source connector: it reads the source cluster, and gives each record to the worker for the same partition of the target.

mod placement;

use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::Bytes;
use tribunal_connect::{Data, Error, Positions, Source, SourceEvent, SourcePartition, SourceRecord, Value};
use tribunal_engine::client::{ConsumedRecord, Consumer, ConsumerEvent, Position, RecordMetadata};
use tribunal_engine::driver::{Clock as _, Platform, watch};
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_engine::variant::MirrorBug;

use crate::ask::PAUSE;
use crate::flow::Shared;
use crate::position::{Ids, Stored};
use crate::probe::{Mark, Sample};
use crate::replay::Replay;
use crate::tail::Tail;
use crate::topics::Mirrored;

/// A partition that is being read.
struct Reading {
    stored_as: SourcePartition,
    remote: TopicName,
    ids: Ids,
    replay: Rc<Replay>,
    tail: Rc<Tail>,
    /// The last record that was copied.
    last: Option<Mark>,
    /// Without a position, it begins at the end of the log.
    starts_at_end: bool,
    /// Without a position, the first offset that was to be copied and never was. `None` if the log may begin anywhere.
    owed_from: Option<Offset>,
    /// How many offsets were never mirrored.
    missed: u64,
    /// The last position that the worker has been given; `None` if a restart would not begin where this copy has.
    reported: Option<Position>,
}

impl Reading {
    /// An event with these copies, which are all that come before `position`.
    fn event(&mut self, copies: Vec<SourceRecord>, position: Position) -> SourceEvent {
        self.reported = Some(position);
        self.replay.reached(position.offset);
        SourceEvent::new(self.stored_as.clone(), copies).ends_at(self.stored(position).encode())
    }

    fn stored(&self, position: Position) -> Stored {
        let mut stored = Stored::new(position, self.ids);
        (stored.last, stored.remote_end, stored.missed) = (self.last, self.tail.end(), self.missed);
        stored
    }
}

pub(crate) struct MirrorSource<P: Platform> {
    shared: Rc<Shared<P>>,
    consumer: Consumer<P>,
    topics: watch::Receiver<BTreeMap<TopicName, Mirrored>>,
    reading: BTreeMap<TopicPartition, Reading>,
    stored: Positions,
    /// What the consumer has told, and is not handled yet.
    events: Vec<ConsumerEvent>,
    /// When the log may say again that a partition cannot be read.
    reminders: BTreeMap<TopicPartition, Instant>,
    /// When to look for positions that have moved without a record.
    next_sweep: Instant,
    /// A partition has got its first position.
    has_begun: bool,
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
            reminders: BTreeMap::new(),
            next_sweep: shared.now(),
            has_begun: false,
        }
    }

    /// The positions that have moved without a record: to the start of a log, or past markers and aborted records.
    fn sweep(&mut self, events: &mut Vec<SourceEvent>) {
        self.next_sweep = self.shared.now().after(PAUSE);
        for (partition, reading) in &mut self.reading {
            if let Some(position) =
                self.consumer.position(partition).filter(|position| Some(*position) != reading.reported)
            {
                self.has_begun |= reading.reported.is_none();
                events.push(reading.event(Vec::new(), position));
            }
        }
    }

    fn copy(&self, record: ConsumedRecord, reading: &Reading) -> SourceRecord {
        self.shared.observer.read(&record);
        let ConsumedRecord { partition, offset, timestamp, key, value, headers, .. } = record;
        let mut copy = SourceRecord::new(reading.remote.clone(), bytes(value)).key(bytes(key));
        copy.partition = Some(partition.partition);
        copy.timestamp = Some(timestamp).filter(|timestamp| timestamp.0 >= 0);
        if self.shared.bug != MirrorBug::HeadersDropped {
            copy.headers = headers;
        }
        let (shared, replay) = (Rc::clone(&self.shared), Rc::clone(&reading.replay));
        let tail = Rc::clone(&reading.tail);
        replay.sent(offset);
        copy.on_acknowledged = Some(Box::new(move |written: &RecordMetadata| {
            replay.acknowledged(offset);
            if let Some(downstream) = written.offset.filter(|_| !shared.config.predicts_mirrormaker) {
                tail.acknowledged(offset, downstream);
            }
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
            let mut found = self.shared.topics.subscribe();
            _ = self.shared.source.clock().timeout(limit, found.wait_for(|topics| !topics.is_empty())).await;
        }
        if self.topics.has_changed() || self.reading.values().any(|reading| reading.tail.is_lost()) {
            self.assign().await?;
        }
        self.events.extend(self.consumer.take_events());
        if !self.events.is_empty() {
            self.place().await?;
        }
        let mut events: Vec<SourceEvent> = Vec::new();
        if self.shared.now() >= self.next_sweep {
            self.sweep(&mut events);
        }
        // The consumer reports a missing position only when the poll ends.
        let is_placed = |source: &Self| {
            source.reading.keys().all(|partition| source.consumer.position(partition).is_some())
        };
        let limit =
            if events.is_empty() && is_placed(self) { limit } else { limit.min(Duration::from_millis(10)) };
        let mut records = self.consumer.poll(limit).await.into_iter().peekable();
        while let Some(partition) = records.peek().map(|first| first.partition.clone()) {
            let (reading, mut copies, mut after) = (&self.reading[&partition], Vec::new(), None);
            let mut last = None;
            while let Some(record) = records.next_if(|record| record.partition == partition) {
                if records.peek().is_none_or(|next| next.partition != partition)
                    && !self.shared.config.predicts_mirrormaker
                {
                    last = Some(Sample::of(&record).mark());
                }
                after = Some(Position { offset: record.offset.next(), leader_epoch: record.leader_epoch });
                copies.push(self.copy(record, reading));
            }
            // A poll returns the records of a partition together, and the position may be past a marker that follows them.
            let position = self.consumer.position(&partition).or(after);
            events.extend(self.reading.get_mut(&partition).zip(position).map(|(reading, position)| {
                reading.last = last;
                reading.event(copies, position)
            }));
        }
        if is_placed(self) && !self.reading.is_empty() {
            self.shared.observer.polled(&|| self.consumer.positions());
        }
        Ok(Some(events))
    }

    /// Without a stored position, a restart could not tell that the source has deleted records in the meantime.
    fn needs_flush(&mut self) -> bool {
        std::mem::take(&mut self.has_begun) && !self.shared.config.predicts_mirrormaker
    }

    async fn stored(&mut self, _positions: &Positions) {
        if self.shared.bug != MirrorBug::SyncOnlyEveryHundred {
            self.shared.flush_syncs();
        }
    }
}
