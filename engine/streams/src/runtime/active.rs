//! The tasks that an instance has been assigned, with their inputs and their offsets.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::client::{ConsumedRecord, Consumer, Offsets, Position};
use tribunal_engine::driver::Platform;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Now;

use super::writer::{Changes, Writer, done};
use super::{Application, Failure, Observer};
use crate::inputs::Inputs;
use crate::store::Store;
use crate::{Backend, Dropped, Error, MemoryBackend, Plan, RawRecord, Task};

/// A partition is paused while so many of its records wait: `buffered.records.per.partition`.
const BUFFERED_MAX: usize = 1_000;

/// The committed state of stores, by their changelog partition. It is kept from one assignment to the next.
pub(super) type Backends = BTreeMap<TopicPartition, Box<dyn Backend>>;

struct Active {
    task: Task,
    inputs: Inputs,
    /// Of its stores, in their order.
    changelogs: Vec<TopicPartition>,
}

#[derive(Default)]
pub(super) struct Tasks {
    all: Vec<Active>,
    /// The task and the input of each partition.
    routes: BTreeMap<TopicPartition, (usize, usize)>,
    /// Where the inputs of joins and merges ended when the tasks started. A fetch session reports only ends that change, so the
    /// consumer may never learn the lag of a partition that it had before.
    ends: BTreeMap<TopicPartition, Offset>,
}

impl Tasks {
    /// The tasks of which all partitions are assigned. Each store takes its backend out of `kept`, or opens one.
    pub(super) fn new(
        application: &Application,
        plan: &Plan,
        assignment: &[TopicPartition],
        kept: &mut Backends,
    ) -> Result<Tasks, Error> {
        let (mut tasks, config) = (Tasks::default(), &application.config);
        let assigned: BTreeSet<&TopicPartition> = assignment.iter().collect();
        for (index, part) in plan.sub_topologies.iter().enumerate() {
            for partition in
                assigned.iter().filter(|one| one.topic == part.sources[0]).map(|one| one.partition)
            {
                let sources =
                    || part.sources.iter().map(|topic| TopicPartition { topic: topic.clone(), partition });
                if !sources().all(|source| assigned.contains(&source)) {
                    continue;
                }
                let mut task = Task::new(plan, &*application.topology, index, partition.0)?;
                task.on_unreadable(config.on_unreadable.clone());
                task.inject(application.bug);
                let changelogs = part
                    .stores
                    .iter()
                    .map(|store| TopicPartition { topic: plan.changelog(store), partition });
                let changelogs: Vec<TopicPartition> = changelogs.collect();
                for (store, changelog) in task.stores().zip(&changelogs) {
                    let backend =
                        kept.remove(changelog).map_or_else(|| application.open_backend(changelog), Ok);
                    store.replace_backend(backend.map_err(|error| store.error(error))?)?;
                }
                tasks
                    .routes
                    .extend(sources().enumerate().map(|(input, source)| (source, (tasks.all.len(), input))));
                tasks.all.push(Active {
                    task,
                    inputs: Inputs::new(sources(), config.task_idle_max),
                    changelogs,
                });
            }
        }
        Ok(tasks)
    }

    /// Asks for the ends of the partitions that tasks may have to wait for.
    pub(super) async fn find_ends<P: Platform>(&mut self, consumer: &Consumer<P>) -> Result<(), Failure> {
        let joined = self
            .all
            .iter()
            .filter(|active| active.inputs.all.len() > 1)
            .flat_map(|active| &active.inputs.all);
        let partitions: Vec<TopicPartition> = joined.map(|input| input.partition.clone()).collect();
        if !partitions.is_empty() {
            for (partition, end) in consumer.end_offsets(partitions).await {
                self.ends.insert(partition, done("find the end of a source", end)?);
            }
        }
        Ok(())
    }

    /// Ends the tasks. What is not committed is dropped.
    pub(super) fn close(mut self, kept: &mut Backends) -> Result<(), Error> {
        for (changelog, store) in self.stores() {
            kept.insert(changelog.clone(), store.replace_backend(Box::new(MemoryBackend::default()))?);
        }
        Ok(())
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.routes.keys()
    }

    /// The inputs and the changelogs of each task that has a store.
    pub(super) fn with_state(&self) -> impl Iterator<Item = (Vec<TopicPartition>, &[TopicPartition])> {
        self.all.iter().filter(|active| !active.changelogs.is_empty()).map(|active| {
            (active.inputs.all.iter().map(|input| input.partition.clone()).collect(), &active.changelogs[..])
        })
    }

    pub(super) fn stores(&mut self) -> impl Iterator<Item = (&TopicPartition, &mut Store)> {
        self.all.iter_mut().flat_map(|active| active.changelogs.iter().zip(active.task.stores()))
    }

    pub(super) fn add(&mut self, records: Vec<ConsumedRecord>) {
        for record in records {
            if let Some((task, input)) = self.routes.get(&record.partition) {
                self.all[*task].inputs.all[*input].records.push_back(record);
            }
        }
    }

    /// Processes all records that need not wait, and says how many those were.
    pub(super) fn process<P: Platform>(
        &mut self,
        consumer: &Consumer<P>,
        writer: &mut Writer<P>,
        now: Now,
        observer: Option<&dyn Observer>,
    ) -> Result<u64, Error> {
        let has_several_inputs = self.all.iter().any(|active| active.inputs.all.len() > 1);
        let lags = if has_several_inputs { consumer.metrics().records_lag } else { BTreeMap::new() };
        let is_at_end = |partition: &TopicPartition| match lags.get(partition) {
            Some(lag) => *lag == 0,
            None => consumer
                .position(partition)
                .zip(self.ends.get(partition))
                .is_some_and(|(at, end)| at.offset >= *end),
        };
        let mut processed = 0;
        for Active { task, inputs, .. } in &mut self.all {
            while let Some(record) = inputs.next(now.mono, is_at_end) {
                let ConsumedRecord { partition, offset, timestamp, key, value, headers, .. } = record;
                task.process(
                    &partition.topic,
                    offset.0,
                    RawRecord { key, value, timestamp: timestamp.0, headers },
                )?;
                observer.inspect(|observer| observer.processed(&partition, offset.0));
                processed += 1;
            }
            // Only a commit with offsets is fenced.
            if inputs.all.iter().any(|input| consumer.position(&input.partition).is_some()) {
                task.tick(now.wall.0)?;
            }
            task.outputs().for_each(|output| writer.write(output));
            for input in inputs.all.iter().filter(|_| inputs.all.len() > 1) {
                if input.records.len() >= BUFFERED_MAX {
                    consumer.pause(&input.partition)
                } else {
                    consumer.resume(&input.partition)
                };
            }
        }
        Ok(processed)
    }

    /// The next record to process in each partition.
    pub(super) fn offsets<P: Platform>(&self, consumer: &Consumer<P>) -> Offsets {
        let inputs = self.all.iter().flat_map(|active| &active.inputs.all);
        let positions = inputs.filter_map(|input| {
            let waiting = input
                .records
                .front()
                .map(|record| Position { offset: record.offset, leader_epoch: LeaderEpoch::NONE });
            Some((input.partition.clone(), waiting.or_else(|| consumer.position(&input.partition))?))
        });
        positions.collect()
    }

    /// How many keys have changed in all stores since the last commit.
    pub(super) fn uncommitted(&mut self) -> usize {
        self.stores().map(|(_, store)| store.uncommitted()).sum()
    }

    /// In the order of [`Tasks::stores`].
    pub(super) fn changes(&mut self) -> Result<Vec<Changes>, Error> {
        self.stores().map(|(changelog, store)| Ok((changelog.clone(), store.changelog()?))).collect()
    }

    pub(super) fn dropped(&mut self) -> Dropped {
        let mut all = Dropped::default();
        self.all.iter_mut().for_each(|active| all += active.task.dropped());
        all
    }
}
