//! One partition of one sub-topology: a record in, outputs and changelog records out. It has no clock and does no I/O.

use bytes::Bytes;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::variant::StreamsBug;

use crate::store::Store;
use crate::topology::{Context, Punctuator, Source};
use crate::{Builder, Error, Output, Plan, Punctuation, RawRecord, SerdeError};

/// What happens to a record that cannot be deserialized, has a null that its type cannot hold, or has no valid timestamp.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum OnUnreadable {
    /// The application stops, and meets the record again when it restarts.
    #[default]
    Stop,
    /// The record is skipped.
    Skip,
    /// The record is copied to this topic, with headers that say where it was and what is wrong with it.
    DeadLetter(String),
}

/// The operators and the state of one partition of a sub-topology.
pub struct Task {
    partition: i32,
    sources: Vec<Source>,
    /// Each with the time at which it is due next.
    punctuators: Vec<(Punctuator, Option<i64>)>,
    context: Context,
    /// The indexes of its own stores in the context.
    stores: Vec<usize>,
    on_unreadable: OnUnreadable,
    /// The highest timestamp of its inputs.
    time: i64,
    unreadable: u64,
}

impl Task {
    /// The task for a partition of the sub-topology at `part` in the plan, with empty stores in memory.
    ///
    /// # Errors
    /// [`Error::Topology`] if the function does not build this plan again.
    pub fn new(plan: &Plan, topology: &dyn Fn(&Builder), part: usize, partition: i32) -> Result<Task, Error> {
        let graph = Builder::build(&plan.application, topology)?;
        if graph.plan() != *plan {
            return Err(Error::Topology(
                "the function builds other topics or stores each time that it is called".to_owned(),
            ));
        }
        let is_own: Vec<bool> =
            (0..graph.sources.len()).map(|source| graph.part_of(source) == part).collect();
        let stores = graph
            .stores
            .iter()
            .enumerate()
            .filter(|(_, (_, source))| source.is_some_and(|source| is_own[source]));
        let punctuators = graph.punctuators.into_iter().filter(|punctuator| is_own[punctuator.source]);
        Ok(Task {
            partition,
            stores: stores.map(|(index, _)| index).collect(),
            sources: graph
                .sources
                .into_iter()
                .zip(&is_own)
                .filter(|(_, is_own)| **is_own)
                .map(|(source, _)| source)
                .collect(),
            punctuators: punctuators.map(|punctuator| (punctuator, None)).collect(),
            context: Context {
                stores: graph.stores.into_iter().map(|(store, _)| store).collect(),
                hashed_whole: plan.hashed_whole(),
                ..Context::default()
            },
            on_unreadable: OnUnreadable::Stop,
            time: -1,
            unreadable: 0,
        })
    }

    /// Sets what happens to a record that cannot be read.
    pub fn on_unreadable(&mut self, action: OnUnreadable) {
        self.on_unreadable = action;
    }

    pub(crate) fn inject(&mut self, bug: StreamsBug) {
        self.context.bug = bug;
    }

    /// Whether one of its processors punctuates by the wall clock.
    #[must_use]
    pub fn uses_wall_clock(&self) -> bool {
        self.punctuators
            .iter()
            .any(|(punctuator, _)| matches!(punctuator.schedule, Punctuation::WallClock(_)))
    }

    /// Begins the schedules of its punctuations again, as a new task does.
    pub fn restart_punctuations(&mut self) {
        self.time = -1;
        self.punctuators.iter_mut().for_each(|(_, due)| *due = None);
    }

    /// Processes the record at an offset of one of its sources.
    ///
    /// # Errors
    /// The record cannot be read, or an operator has failed. The task must not be used afterwards.
    pub fn process(&mut self, topic: &TopicName, offset: i64, mut record: RawRecord) -> Result<(), Error> {
        let source = self.sources.iter().position(|source| source.topic == *topic);
        let source = source.ok_or_else(|| Error::Topology(format!("it does not read the topic {topic}")))?;
        self.context.headers = std::mem::take(&mut record.headers);
        let read = self.read(source, &record);
        record.headers = std::mem::take(&mut self.context.headers);
        match read {
            Ok(flow) => flow?,
            Err(problem) => return self.set_aside(topic, offset, record, problem),
        }
        self.time = self.time.max(record.timestamp);
        self.punctuate(self.time, false)
    }

    fn read(&mut self, source: usize, record: &RawRecord) -> Result<Result<(), Error>, SerdeError> {
        if record.timestamp < 0 {
            return Err(SerdeError::new("it has no valid timestamp"));
        }
        for reader in &mut self.sources[source].readers {
            if let Err(failed) = reader(&mut self.context, record)? {
                return Ok(Err(failed));
            }
        }
        Ok(Ok(()))
    }

    fn set_aside(
        &mut self,
        topic: &TopicName,
        offset: i64,
        mut record: RawRecord,
        problem: SerdeError,
    ) -> Result<(), Error> {
        self.unreadable += 1;
        match &self.on_unreadable {
            OnUnreadable::Stop => {
                return Err(Error::Unreadable {
                    partition: TopicPartition::new(topic.as_str(), self.partition),
                    offset,
                    problem,
                });
            }
            OnUnreadable::Skip => {}
            OnUnreadable::DeadLetter(dead_letters) => {
                // The names of KIP-1034.
                let headers = [
                    ("__streams.errors.topic", topic.to_string()),
                    ("__streams.errors.partition", self.partition.to_string()),
                    ("__streams.errors.offset", offset.to_string()),
                    ("__streams.errors.message", problem.to_string()),
                ];
                record
                    .headers
                    .extend(headers.map(|(name, value)| (Bytes::from(name), Some(Bytes::from(value)))));
                record.timestamp = record.timestamp.max(0);
                self.context.outputs.push(Output {
                    topic: TopicName::new(dead_letters),
                    record,
                    partition_key: None,
                });
            }
        }
        Ok(())
    }

    /// Tells it the time of the wall clock, in milliseconds. The first call starts the intervals of its punctuations.
    ///
    /// # Errors
    /// A processor has failed.
    pub fn tick(&mut self, now: i64) -> Result<(), Error> {
        self.punctuate(now, true)
    }

    fn punctuate(&mut self, now: i64, is_wall_clock: bool) -> Result<(), Error> {
        for (Punctuator { schedule, call, .. }, due) in &mut self.punctuators {
            if matches!(schedule, Punctuation::WallClock(_)) != is_wall_clock {
                continue;
            }
            let interval = schedule.interval();
            let due = due.get_or_insert(if is_wall_clock { now.saturating_add(interval) } else { 0 });
            if now >= *due {
                *due = (now - (now - *due) % interval).saturating_add(interval);
                call(&mut self.context, now)?;
            }
        }
        Ok(())
    }

    /// Takes the records for sink, repartition and dead-letter topics, in order.
    pub fn outputs(&mut self) -> impl Iterator<Item = Output> {
        self.context.outputs.drain(..)
    }

    /// Takes what has changed in its stores since the last call, as records for the changelog of each.
    ///
    /// # Errors
    /// A store cannot be read or written.
    pub fn changelog(&mut self) -> Result<Vec<(String, RawRecord)>, Error> {
        let mut records = Vec::new();
        for store in self.stores() {
            records.extend(store.changelog()?.into_iter().map(|record| (store.name.clone(), record)));
            store.commit(None)?;
        }
        Ok(records)
    }

    /// Applies records of a store's changelog. A store that the task does not have ignores them.
    ///
    /// # Errors
    /// Another kind of store has written them.
    pub fn restore<'a>(
        &mut self,
        store: &str,
        records: impl IntoIterator<Item = &'a RawRecord>,
    ) -> Result<(), Error> {
        let Some(store) = self.stores().find(|own| own.name == store) else { return Ok(()) };
        records.into_iter().try_for_each(|record| store.restore(record))?;
        store.commit(None)
    }

    /// The whole state, as the compacted changelog of each store would have it.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn state(&mut self) -> Result<Vec<(String, Vec<RawRecord>)>, Error> {
        self.stores().map(|store| Ok((store.name.clone(), store.contents()?))).collect()
    }

    /// Takes the numbers of records that were dropped since the last call.
    pub fn dropped(&mut self) -> Dropped {
        let [late, nulls, unreadable] =
            [&mut self.context.late, &mut self.context.nulls, &mut self.unreadable].map(std::mem::take);
        Dropped { late, nulls, unreadable }
    }

    /// In the order of the plan.
    pub(crate) fn stores(&mut self) -> impl Iterator<Item = &mut Store> {
        let own = self.context.stores.iter_mut().enumerate().filter(|(index, _)| self.stores.contains(index));
        own.map(|(_, store)| store)
    }
}

/// How many records had no effect, by the reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Dropped {
    /// They came after their windows had closed.
    pub late: u64,
    /// An aggregate, a table or a join had no use for their null key or value.
    pub nulls: u64,
    /// They could not be read, and were skipped or sent to the dead-letter topic.
    pub unreadable: u64,
}

impl std::ops::AddAssign for Dropped {
    fn add_assign(&mut self, other: Dropped) {
        (self.late, self.nulls, self.unreadable) =
            (self.late + other.late, self.nulls + other.nulls, self.unreadable + other.unreadable);
    }
}
