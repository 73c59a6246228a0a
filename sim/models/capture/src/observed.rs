//! Notes in the journal what a connector does, and numbers its records in a header.

use bytes::Bytes;
use tribunal_connect::capture::lsn_of;
use tribunal_connect::{Error, Positions, Source, SourceEvent, SourceRecord, Value};
use tribunal_engine::client::Headers;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use crate::Shared;
use crate::journal::{Content, Sent};

const HEADER: &str = "tribunal-sent";

/// The number of a record in its connector's journal.
#[must_use]
pub fn number_of(headers: &Headers) -> Option<usize> {
    let (_, value) = headers.iter().find(|(name, _)| name == HEADER)?;
    str::from_utf8(value.as_ref()?).ok()?.parse().ok()
}

/// A source of change events of the simulated database, unchanged but for the header.
pub struct Observed<S> {
    source: S,
    /// The topic of each table.
    topics: Vec<TopicName>,
    shared: Shared,
}

impl<S> Observed<S> {
    /// `topics` are in the order of the tables.
    pub fn new(source: S, topics: Vec<TopicName>, shared: Shared) -> Observed<S> {
        Observed { source, topics, shared }
    }

    fn note(&self, record: &mut SourceRecord) -> Option<()> {
        let number = |value: &Value, name: &str| value.get(name)?.as_integer().map(i64::cast_unsigned);
        let (key, event) = (
            (self.topics.iter().position(|topic| *topic == record.topic)?, number(&record.key.value, "id")?),
            &record.value.value,
        );
        let content = match event.get("op").and_then(Value::as_str) {
            None => Content::Tombstone,
            Some("r") => Content::Read(number(event.get("after")?, "version")?),
            Some("d") => Content::Change(number(event.get("source")?, "lsn")?, false),
            Some(_) => Content::Change(number(event.get("after")?, "version")?, true),
        };
        let index = self.shared.note(|journal| {
            let was_stored = matches!(content, Content::Change(lsn, _) if journal.log.ends.get(&lsn).copied() <= journal.stored);
            journal.sent.push(Sent { key, content, start: journal.starts, was_stored, acknowledged_at: None });
            journal.sent.len() - 1
        });
        record.headers.push((Bytes::from(HEADER), Some(index.to_string().into())));
        let shared = self.shared.clone();
        record.on_acknowledged = Some(Box::new(move |written| {
            shared.note(|journal| {
                journal.sent[index].acknowledged_at =
                    Some((written.partition.clone(), written.offset.unwrap_or_default()));
                journal.last_active = Some(shared.now());
                if let Content::Change(lsn, _) = content {
                    journal.captured.insert((key, lsn));
                }
            });
        }));
        Some(())
    }

    fn note_stored(&self, positions: &Positions) {
        self.shared.note(|journal| journal.stored = journal.stored.max(positions.values().find_map(lsn_of)));
    }
}

impl<S: Source> Source for Observed<S> {
    async fn start(&mut self, stored: &Positions) -> Result<(), Error> {
        self.shared.note(|journal| {
            (journal.starts, journal.last_active) = (journal.starts + 1, Some(self.shared.now()));
            let unheard =
                stored.values().find_map(lsn_of).filter(|position| Some(*position) > journal.stored);
            journal.unheard.extend(unheard.map(|position| (journal.starts, position)));
        });
        self.note_stored(stored);
        self.source.start(stored).await
    }

    async fn poll(&mut self, limit: Duration) -> Result<Option<Vec<SourceEvent>>, Error> {
        let mut events = self.source.poll(limit).await?;
        for record in events.iter_mut().flatten().flat_map(|event| &mut event.records) {
            self.note(record).ok_or_else(|| {
                Error::Fatal(format!("a record for {} is not a change event", record.topic))
            })?;
        }
        Ok(events)
    }

    async fn stored(&mut self, positions: &Positions) {
        self.note_stored(positions);
        self.shared.note(|journal| journal.failure = None);
        self.source.stored(positions).await;
    }

    async fn keep_alive(&mut self) {
        self.source.keep_alive().await;
    }

    async fn stop(&mut self) {
        self.source.stop().await;
    }
}
