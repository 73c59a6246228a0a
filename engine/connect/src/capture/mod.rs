//! Change data capture from a database with a change log and a replication slot: which position is stored, and which is confirmed.
//!
//! The same code runs over [PostgreSQL](crate::Postgres) and over the simulated database. It keeps two rules:
//!
//! - **A position is the end of a transaction.** Transactions arrive in the order of their commits, but the positions of their
//!   changes are neither ascending nor unique, so those are never compared.
//! - **Records are acknowledged, then their position is stored, then the slot is confirmed.** So a slot that is ahead of the stored
//!   position has discarded changes that Kafka may lack. A slot that is behind it, as after a crash of the database, is harmless.

mod config;
mod database;
mod events;
mod header;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use pg_walstream::{format_lsn, parse_lsn};
use tribunal_engine::driver::Clock;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::{Duration, Instant};
use tribunal_engine::variant::{CaptureBug, ProtocolVariant};

pub use self::config::{CaptureConfig, SnapshotMode};
pub use self::database::{Change, Column, Database, Lsn, Message, Operation, Status, Table};
use self::events::Events;
use crate::source::Replacing;
use crate::{Data, Error, Positions, Source, SourceEvent, SourcePartition, SourceRecord, Value};

/// A connection counts as lost if the database does not answer a status update within this time.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// A database that shuts down asks for a status update in answer to each.
const STATUS_INTERVAL_MIN: Duration = Duration::from_millis(200);
/// How often the worker is asked to store a checkpoint.
const CHECKPOINT_PAUSE: Duration = Duration::from_millis(100);
/// The field of a stored position.
const END: &str = "transaction_end";
/// The field that keeps a gap which would not be seen again.
const GAP: &str = "gap";

#[derive(Clone, Copy, Debug)]
enum Phase {
    Disconnected {
        until: Instant,
    },
    /// The changes from this position on follow the snapshot.
    Snapshot(Lsn),
    Streaming,
    Finished,
}

/// A source that reads a [`Database`], and writes Debezium's change events.
pub struct Capture<C, D> {
    clock: C,
    database: D,
    config: CaptureConfig,
    events: Events,
    partition: SourcePartition,
    phase: Phase,
    /// The position after all that was given to the worker. A new connection resumes here.
    emitted: Option<Lsn>,
    /// The same with all its fields.
    last: Option<Value>,
    stored: Option<Lsn>,
    /// Where the last snapshot began.
    origin: Lsn,
    /// The topics that need a snapshot, until a position has that in the state of the database.
    lost: BTreeSet<TopicName>,
    /// The snapshot that is being read replaces the rows of some topics.
    is_replacing: bool,
    /// Nothing is read until the last position is stored.
    is_at_checkpoint: bool,
    is_in_transaction: bool,
    last_status: Instant,
    is_status_wanted: bool,
    /// The time that was spent waiting since the last message.
    silence: Duration,
    /// Since the last connection that delivered something.
    failures: u64,
    /// The last position before this connection.
    resumed_at: Lsn,
    bug: CaptureBug,
}

/// The position that an event or a stored offset of a [`Capture`] names.
#[must_use]
pub fn lsn_of(position: &Value) -> Option<Lsn> {
    parse_lsn(position.get(END)?.as_str()?).ok()
}

fn position_at(end: Lsn) -> Value {
    Value::structure([(END, format_lsn(end).into())])
}

impl<C: Clock, D: Database> Capture<C, D> {
    /// It connects when it is polled.
    pub fn new(clock: C, database: D, config: CaptureConfig) -> Capture<C, D> {
        Capture {
            events: Events::new(&config),
            partition: SourcePartition::new(&Value::structure([(
                "server",
                config.topic_prefix.as_str().into(),
            )])),
            phase: Phase::Disconnected { until: Instant::START },
            emitted: None,
            last: None,
            stored: None,
            origin: 0,
            lost: BTreeSet::new(),
            is_replacing: false,
            is_at_checkpoint: false,
            is_in_transaction: false,
            last_status: Instant::START,
            is_status_wanted: false,
            silence: Duration::ZERO,
            failures: 0,
            resumed_at: 0,
            bug: CaptureBug::None,
            clock,
            database,
            config,
        }
    }

    /// Takes the injected bug of `variant`, if it has one for capture.
    #[must_use]
    pub fn with_variant(self, variant: ProtocolVariant) -> Capture<C, D> {
        Capture { bug: variant.capture, ..self }
    }

    /// Why the changes after `position` are no longer available, if so.
    fn gap(&self, position: Lsn, status: Status) -> Option<String> {
        let (slot, at) = (&self.config.slot, format_lsn(position));
        match status.confirmed {
            None => Some(format!(
                "the replication slot {slot} is missing or invalidated, so the changes after {at} are gone"
            )),
            Some(confirmed) if confirmed > position && self.bug != CaptureBug::ConfirmBeforeAcknowledged => {
                Some(format!(
                    "the replication slot {slot} is at {}, ahead of the stored position {at}, so the changes in between are gone: the \
                 slot was recreated, another client has read from it, or the stored offsets are outdated",
                    format_lsn(confirmed)
                ))
            }
            Some(_) => None,
        }
    }

    /// Gives up the position after a gap, if the settings allow it.
    fn start_over(&mut self, gap: &str) -> Result<(), Error> {
        if self.config.snapshot != SnapshotMode::WhenNeeded {
            return Err(Error::Fatal(format!(
                "{gap}. To continue with a new snapshot, set snapshot.mode=when_needed"
            )));
        }
        tracing::warn!(
            "{gap}. Taking a new snapshot; rows that were deleted meanwhile can stay in their topics"
        );
        (self.emitted, self.last, self.stored) = (None, None, None);
        Ok(())
    }

    async fn connect(&mut self) -> Result<Vec<SourceEvent>, Error> {
        if let Some(gap) = self.last.as_ref().and_then(|last| last.get(GAP)?.as_str()).map(str::to_owned) {
            self.start_over(&gap)?;
        }
        self.database.refill(&self.lost);
        if let Some(gap) = self.database.connect(self.last.as_ref()).await? {
            return self.start_over(&gap).map(|()| Vec::new());
        }
        let status = self.database.status().await?;
        if let Some(position) = self.emitted {
            match self.gap(position, status) {
                Some(gap) => self.start_over(&gap)?,
                // The log will grow, so this is stored before the next poll acts on it.
                None if status.end < position => {
                    let gap = format!(
                        "the database's log ended at {}, before the stored position {}: it was restored, or it is another database",
                        format_lsn(status.end),
                        format_lsn(position)
                    );
                    self.database.disconnect();
                    return Ok(vec![self.event(Vec::new()).ends_at(position_at(position).with(GAP, gap))]);
                }
                None => {
                    tracing::info!("resuming at the stored position, without a snapshot");
                    return self.stream_from(position).await.map(|()| Vec::new());
                }
            }
        }
        let takes_snapshot = self.config.snapshot != SnapshotMode::NoData;
        // An existing slot is kept: an interrupted snapshot may have written rows that were deleted since, and only the slot
        // still has those deletions.
        let start = match status.confirmed {
            Some(confirmed) => confirmed,
            None if self.config.snapshot == SnapshotMode::InitialOnly => status.end,
            None => self.database.create_slot(takes_snapshot).await?,
        };
        if takes_snapshot {
            tracing::info!("taking a snapshot for {}", self.config.topic_prefix);
            self.database.begin_snapshot(start).await?;
            (self.phase, self.origin) = (Phase::Snapshot(start), start);
            return Ok(Vec::new());
        }
        self.stream_from(start).await?;
        Ok(self.advance(start).into_iter().collect())
    }

    async fn stream_from(&mut self, position: Lsn) -> Result<(), Error> {
        self.database.begin_stream(position).await?;
        tracing::info!(
            "streaming changes from the replication slot {}, after {}",
            self.config.slot,
            format_lsn(position)
        );
        (self.phase, self.resumed_at) = (Phase::Streaming, position);
        (self.is_in_transaction, self.is_status_wanted, self.silence) = (false, true, Duration::ZERO);
        Ok(())
    }

    /// Everything up to `end` has been given to the worker.
    fn advance(&mut self, end: Lsn) -> Option<SourceEvent> {
        (self.emitted < Some(end)).then(|| {
            self.emitted = Some(end);
            self.event(Vec::new()).ends_at(position_at(end))
        })
    }

    /// Adds the database's state to the last position of these events. It is not true of the earlier ones, so they are left out.
    fn complete(&mut self, events: &mut [SourceEvent]) {
        let Some(index) = events.iter().rposition(|event| event.position.is_some()) else { return };
        self.lost.clear();
        let state = self.database.state();
        if !state.is_empty() {
            events[..index].iter_mut().for_each(|event| event.position = None);
        }
        let add = |position| {
            state.into_iter().fold(position, |position: Value, (name, value)| position.with(name, value))
        };
        self.last = events[index].position.take().map(add);
        events[index].position.clone_from(&self.last);
    }

    fn event(&self, records: Vec<SourceRecord>) -> SourceEvent {
        SourceEvent::new(self.partition.clone(), records)
    }

    /// An event that stores a new state of the database.
    fn same_position(&self) -> SourceEvent {
        SourceEvent { position: self.emitted.map(position_at), ..self.event(Vec::new()) }
    }

    async fn receive(&mut self, limit: Duration) -> Result<Vec<SourceEvent>, Error> {
        let began = self.clock.now().mono;
        let messages = self.database.receive(limit.min(self.config.status_interval)).await?;
        let now = self.clock.now();
        if !messages.is_empty() {
            (self.silence, self.failures) = (Duration::ZERO, 0);
        } else if matches!(self.phase, Phase::Streaming) {
            self.silence += now.mono.since(began).min(limit);
            if self.silence > SILENCE_MAX + self.config.status_interval {
                return Err(Error::Retriable(format!(
                    "the database has not answered for {} s",
                    self.silence.as_secs()
                )));
            }
        }
        let mut events = Vec::new();
        for message in messages {
            match message {
                Message::Change(change)
                    if self.bug == CaptureBug::ResumeByLargestLsn && change.lsn < self.resumed_at => {}
                Message::Change(change) => {
                    let records = self.events.records(change, self.emitted, now.wall);
                    events.push(self.event(records));
                }
                Message::Begin => self.is_in_transaction = true,
                Message::Commit { end } => {
                    self.is_in_transaction = false;
                    events.extend(self.advance(end));
                }
                // Without this, a slot whose tables are idle would keep the log of all other tables.
                Message::Keepalive { end, wants_status } => {
                    self.is_status_wanted |= wants_status;
                    events.extend(if self.is_in_transaction { None } else { self.advance(end) });
                }
                Message::Checkpoint => {
                    self.is_at_checkpoint = self.emitted.is_some();
                    events.push(self.same_position());
                }
                Message::Upcoming(tables) => {
                    let upcoming =
                        tables.iter().map(|table| self.config.topic(&table.schema, &table.name)).collect();
                    events.push(SourceEvent { upcoming, ..self.event(Vec::new()) });
                }
                Message::Replaces(_) if self.config.skips("d") || self.config.skips("t") => {}
                Message::Replaces(topics) => {
                    self.is_replacing = true;
                    events.push(SourceEvent {
                        replacing: Some(Replacing::Begin(topics)),
                        ..self.event(Vec::new())
                    });
                }
                Message::SnapshotEnd => events.extend(self.end_snapshot().await?),
                Message::Gap(gap) => {
                    self.start_over(&gap)?;
                    self.database.disconnect();
                    self.phase = Phase::Disconnected { until: now.mono };
                    return Ok(Vec::new());
                }
            }
        }
        Ok(events)
    }

    /// A failure here leaves no position, so the snapshot is taken again.
    async fn end_snapshot(&mut self) -> Result<Vec<SourceEvent>, Error> {
        let Phase::Snapshot(mut start) = self.phase else {
            // That of added tables changes only the database's state.
            return Ok(self.last_rows().chain([self.same_position()]).collect());
        };
        tracing::info!("the snapshot for {} is complete", self.config.topic_prefix);
        if self.bug == CaptureBug::SkipBetweenSnapshotAndStream {
            start = self.database.status().await?.end;
        }
        match self.config.snapshot {
            SnapshotMode::InitialOnly => self.phase = Phase::Finished,
            _ => self.stream_from(start).await?,
        }
        Ok(self.last_rows().chain(self.advance(start)).collect())
    }

    /// The events that end a snapshot, before its position.
    fn last_rows(&mut self) -> impl Iterator<Item = SourceEvent> + use<C, D> {
        let last = self.events.end_snapshot(self.clock.now().wall);
        let end = SourceEvent { replacing: Some(Replacing::End), ..self.event(Vec::new()) };
        [self.event(last)].into_iter().chain(std::mem::take(&mut self.is_replacing).then_some(end))
    }

    /// Sends a status update. A failure shows when the connection is read.
    async fn confirm(&mut self) {
        if matches!(self.phase, Phase::Streaming) {
            (self.last_status, self.is_status_wanted) = (self.clock.now().mono, false);
            let confirmed =
                if self.bug == CaptureBug::ConfirmBeforeAcknowledged { self.emitted } else { self.stored };
            self.database.confirm(self.emitted, confirmed).await;
        }
    }

    /// Whatever was read of an unfinished transaction or snapshot comes again.
    fn fail(&mut self, error: Error) -> Result<Vec<SourceEvent>, Error> {
        self.database.disconnect();
        self.events.forget_snapshot();
        self.phase = Phase::Disconnected { until: self.clock.now().mono.after(self.config.retry_wait) };
        self.failures += 1;
        match error {
            Error::Retriable(problem) if self.config.retries_max.is_some_and(|most| self.failures > most) => {
                Err(Error::Fatal(format!(
                    "{problem}. Giving up, because errors.max.retries={}",
                    self.failures - 1
                )))
            }
            Error::Retriable(problem) => {
                tracing::warn!(
                    "{problem}. Nothing is lost; connecting again in {} ms",
                    self.config.retry_wait.as_millis()
                );
                Ok(Vec::new())
            }
            error => Err(error),
        }
    }
}

impl<C: Clock, D: Database> Source for Capture<C, D> {
    async fn start(&mut self, stored: &Positions) -> Result<(), Error> {
        let Some(position) = stored.get(&self.partition) else { return Ok(()) };
        self.stored = Some(lsn_of(position).ok_or_else(|| {
            Error::Fatal(format!(
                "the stored offset {} is another connector's, such as Debezium's. Give this one another name",
                position.to_json()
            ))
        })?);
        (self.emitted, self.last) = (self.stored, Some(position.clone()));
        if self.config.snapshot == SnapshotMode::InitialOnly {
            self.phase = Phase::Finished;
        }
        Ok(())
    }

    fn topics(&self) -> BTreeMap<TopicName, bool> {
        self.database.topics()
    }

    fn refill(&mut self, topics: &BTreeSet<TopicName>) {
        if self.config.snapshot == SnapshotMode::InitialOnly {
            (self.emitted, self.last, self.stored) = (None, None, None);
            self.phase = Phase::Disconnected { until: Instant::START };
        }
        self.lost.clone_from(topics);
    }

    fn deletion(&self, last: Data) -> Vec<Data> {
        self.events.deletion(last, self.emitted.unwrap_or(self.origin), self.clock.now().wall)
    }

    async fn poll(&mut self, limit: Duration) -> Result<Option<Vec<SourceEvent>>, Error> {
        let now = self.clock.now().mono;
        let polled = match self.phase {
            Phase::Finished => return Ok(None),
            Phase::Disconnected { until } if now < until => {
                self.clock.sleep(until.since(now).min(limit)).await;
                Ok(Vec::new())
            }
            Phase::Disconnected { .. } => self.connect().await,
            Phase::Streaming if self.is_at_checkpoint => {
                self.keep_alive().await;
                self.clock.sleep(CHECKPOINT_PAUSE.min(limit)).await;
                Ok(Vec::new())
            }
            Phase::Snapshot(_) | Phase::Streaming => {
                self.keep_alive().await;
                self.receive(limit).await
            }
        };
        let mut events = polled.or_else(|error| self.fail(error))?;
        self.complete(&mut events);
        Ok(Some(events))
    }

    fn needs_flush(&mut self) -> bool {
        self.is_at_checkpoint
    }

    async fn stored(&mut self, positions: &Positions) {
        // The default of a key can be NaN, which equals itself only as text.
        self.is_at_checkpoint = self.is_at_checkpoint
            && positions.get(&self.partition).map(Value::to_json) != self.last.as_ref().map(Value::to_json);
        // A position from before a new snapshot says nothing about the slot.
        let is_current = |stored: &Lsn| self.origin <= *stored && Some(*stored) <= self.emitted;
        self.stored = positions.get(&self.partition).and_then(lsn_of).filter(is_current);
        self.confirm().await;
    }

    async fn keep_alive(&mut self) {
        let interval = if self.is_status_wanted { STATUS_INTERVAL_MIN } else { self.config.status_interval };
        if self.clock.now().mono.since(self.last_status) >= interval {
            self.confirm().await;
        }
    }

    async fn stop(&mut self) {
        self.database.close().await;
    }
}
