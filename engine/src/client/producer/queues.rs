//! A producer's queues of batches, one for each partition.
//!
//! Each turn of the sender goes through those that are not empty, several times. Mostly these are few, but while a leader is away
//! they may be thousands: so they are reached without a search.

use std::collections::VecDeque;

use super::batch::Batch;
use super::sequences::Sequences;
use crate::id::TopicPartition;
use crate::sorted::{SortedMap, SortedSet};

/// The batches of one partition.
#[derive(Default)]
pub(super) struct Queue {
    pub(super) batches: VecDeque<Batch>,
    /// First records of the batches under way.
    pub(super) under_way: SortedSet<u64>,
    pub(super) sequences: Sequences,
}

impl Queue {
    /// True if no batch with a number comes before the one of that first record.
    pub(super) fn is_next(&self, first_record: u64) -> bool {
        let before = |first: u64| first < first_record;
        !self.under_way.first().is_some_and(|first| before(*first))
            && !self.batches.iter().any(|batch| batch.number.is_some() && before(batch.first_record))
    }
}

/// The queues of all partitions that were ever written to.
#[derive(Default)]
pub(super) struct Queues {
    all: Vec<Queue>,
    places: SortedMap<TopicPartition, usize>,
    /// The places of those that are not empty.
    filled: SortedMap<TopicPartition, usize>,
}

impl Queues {
    pub(super) fn get(&self, partition: &TopicPartition) -> Option<&Queue> {
        self.all.get(*self.places.get(partition)?)
    }

    pub(super) fn get_mut(&mut self, partition: &TopicPartition) -> Option<&mut Queue> {
        self.all.get_mut(*self.places.get(partition)?)
    }

    pub(super) fn get_or_default(&mut self, partition: &TopicPartition) -> &mut Queue {
        let place = self.places.get_or_insert_with(partition, || {
            self.all.push(Queue::default());
            self.all.len() - 1
        });
        &mut self.all[*place]
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut Queue> {
        self.all.iter_mut()
    }

    /// Those that are not empty, in the order of their partitions.
    pub(super) fn filled(&self) -> impl Iterator<Item = (&TopicPartition, &Queue)> {
        self.filled.iter().map(|(partition, place)| (partition, &self.all[*place]))
    }

    /// Batches were put into a queue, or taken out.
    pub(super) fn changed(&mut self, partition: &TopicPartition) {
        match self.places.get(partition).filter(|place| !self.all[**place].batches.is_empty()) {
            Some(place) => self.filled.insert(partition.clone(), *place),
            None => self.filled.remove(partition),
        };
    }

    /// Takes the first batch of a partition.
    pub(super) fn pop(&mut self, partition: &TopicPartition) -> Option<Batch> {
        let batch = self.get_mut(partition)?.batches.pop_front();
        self.changed(partition);
        batch
    }
}
