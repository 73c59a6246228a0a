//! A topology without a cluster, for unit tests.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tribunal_engine::id::TopicName;

use crate::serdes::typed;
use crate::window::millis;
use crate::{
    Builder, Dropped, Error, Field, OnUnreadable, Output, Plan, RawRecord, Record, SerdeError, Task, ToField,
};

/// Runs a topology on one partition of each topic, one record at a time, as Kafka's `TopologyTestDriver` does.
pub struct TestDriver {
    topology: Box<dyn Fn(&Builder)>,
    plan: Plan,
    /// By sub-topology.
    tasks: Vec<Task>,
    on_unreadable: OnUnreadable,
    /// The next offset of each source.
    offsets: BTreeMap<TopicName, i64>,
    /// What was written and not read yet.
    outputs: BTreeMap<TopicName, Vec<RawRecord>>,
    changelogs: BTreeMap<String, Vec<RawRecord>>,
    dropped: Dropped,
    wall_clock: i64,
}

impl TestDriver {
    /// The topology with empty stores. Its `application.id` is `test`, and the wall clock is at 0.
    ///
    /// # Errors
    /// The topology is invalid.
    pub fn new(topology: impl Fn(&Builder) + 'static) -> Result<TestDriver, Error> {
        let mut driver = TestDriver {
            plan: Plan::of("test", &topology)?,
            topology: Box::new(topology),
            tasks: Vec::new(),
            on_unreadable: OnUnreadable::Stop,
            offsets: BTreeMap::new(),
            outputs: BTreeMap::new(),
            changelogs: BTreeMap::new(),
            dropped: Dropped::default(),
            wall_clock: 0,
        };
        driver.restart()?;
        Ok(driver)
    }

    /// Sets what happens to a record that cannot be read.
    #[must_use]
    pub fn on_unreadable(mut self, action: OnUnreadable) -> TestDriver {
        self.tasks.iter_mut().for_each(|task| task.on_unreadable(action.clone()));
        TestDriver { on_unreadable: action, ..self }
    }

    /// Processes a record with a timestamp in milliseconds, and all that it causes through repartition topics.
    ///
    /// # Errors
    /// The topology does not read the topic, or fails at the record.
    #[expect(clippy::needless_pass_by_value, reason = "a test passes literals")]
    pub fn pipe(
        &mut self,
        topic: &str,
        key: impl ToField,
        value: impl ToField,
        timestamp: i64,
    ) -> Result<(), Error> {
        let (key, value) =
            (key.to_field().map_err(Error::Serialize)?, value.to_field().map_err(Error::Serialize)?);
        self.pipe_raw(topic, RawRecord { key, value, timestamp, headers: Vec::new() })
    }

    /// The same with bytes and headers.
    ///
    /// # Errors
    /// As for [`TestDriver::pipe`].
    pub fn pipe_raw(&mut self, topic: &str, record: RawRecord) -> Result<(), Error> {
        let topic = TopicName::new(topic);
        if self.reader_of(&topic).is_none() {
            return Err(Error::Topology(format!("it does not read the topic {topic}")));
        }
        self.settle(VecDeque::from([(topic, record)]))
    }

    /// Moves the wall clock, for punctuation.
    ///
    /// # Errors
    /// A processor has failed.
    pub fn advance_wall_clock(&mut self, by: Duration) -> Result<(), Error> {
        self.wall_clock = self.wall_clock.saturating_add(millis(by));
        self.tasks.iter_mut().try_for_each(|task| task.tick(self.wall_clock))?;
        self.settle(VecDeque::new())
    }

    /// Takes the records that were written to a topic.
    ///
    /// # Errors
    /// One of them is not of these types.
    pub fn read<K: Field, V: Field>(&mut self, topic: &str) -> Result<Vec<Record<K, V>>, Error> {
        let read = |record: RawRecord| {
            typed(&record).map(|(key, value)| Record { key, value, timestamp: record.timestamp })
        };
        let records: Result<_, SerdeError> = self.read_raw(topic).into_iter().map(read).collect();
        records.map_err(|problem| Error::Topics(format!("cannot read a record of {topic}: {problem}")))
    }

    /// The same as bytes, with headers.
    pub fn read_raw(&mut self, topic: &str) -> Vec<RawRecord> {
        self.outputs.remove(&TopicName::new(topic)).unwrap_or_default()
    }

    /// How many records were dropped so far.
    #[must_use]
    pub fn dropped(&self) -> Dropped {
        self.dropped
    }

    /// Builds the tasks again, and restores their stores from the changelogs, as after a crash. What closures have kept is lost.
    ///
    /// # Errors
    /// The function builds another topology than before.
    pub fn restart(&mut self) -> Result<(), Error> {
        self.tasks.clear();
        for part in 0..self.plan.sub_topologies.len() {
            let mut task = Task::new(&self.plan, &self.topology, part, 0)?;
            task.on_unreadable(self.on_unreadable.clone());
            self.changelogs.iter().try_for_each(|(store, records)| task.restore(store, records))?;
            task.tick(self.wall_clock)?;
            self.tasks.push(task);
        }
        Ok(())
    }

    fn reader_of(&self, topic: &TopicName) -> Option<usize> {
        self.plan.sub_topologies.iter().position(|part| part.sources.contains(topic))
    }

    fn settle(&mut self, mut waiting: VecDeque<(TopicName, RawRecord)>) -> Result<(), Error> {
        loop {
            for task in &mut self.tasks {
                self.dropped += task.dropped();
                task.changelog()?
                    .into_iter()
                    .for_each(|(store, record)| self.changelogs.entry(store).or_default().push(record));
                for Output { topic, record, .. } in task.outputs() {
                    self.outputs.entry(topic.clone()).or_default().push(record.clone());
                    waiting.push_back((topic, record));
                }
            }
            let Some((topic, record)) = waiting.pop_front() else { return Ok(()) };
            if let Some(part) = self.reader_of(&topic) {
                let offset = self.offsets.entry(topic.clone()).and_modify(|last| *last += 1).or_default();
                self.tasks[part].process(&topic, *offset, record)?;
            }
        }
    }
}
