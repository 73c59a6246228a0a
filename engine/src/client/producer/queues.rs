//! A producer's queues of batches, one for each partition.
//!
//! Mostly few of them have a batch, but while a leader is away thousands may. So a queue that is borrowed for a change is noted as
//! *touched*, and the sender need not look at the others.

use std::collections::VecDeque;

use super::batch::Batch;
use super::sequences::Sequences;
use crate::id::TopicPartition;
use crate::indexed::IndexedMap;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;

/// Names a queue without a search.
pub(super) type Place = usize;

/// The batches of one partition.
#[derive(Default)]
pub(super) struct Queue {
    pub(super) batches: VecDeque<Batch>,
    /// First records of the batches under way.
    under_way: SortedSet<u64>,
    pub(super) sequences: Sequences,
}

impl Queue {
    /// How many batches are under way.
    pub(super) fn under_way(&self) -> usize {
        self.under_way.len()
    }

    /// True if no batch with a number comes before the one of that first record.
    pub(super) fn is_next(&self, first_record: u64) -> bool {
        let before = |first: u64| first < first_record;
        // Where batches get numbers, they wait in the order of their records.
        let mut earlier = self.batches.iter().take_while(|batch| before(batch.first_record));
        !self.under_way.first().is_some_and(|first| before(*first))
            && !earlier.any(|batch| batch.number.is_some())
    }
}

/// The queues of all partitions that were ever written to.
#[derive(Default)]
pub(super) struct Queues {
    all: Vec<(TopicPartition, Queue)>,
    places: IndexedMap<TopicPartition, Place>,
    /// The places of those that are not empty, and when their first batch was made.
    filled: SortedMap<TopicPartition, (Place, Instant)>,
    /// The same in the order of these times.
    by_age: SortedSet<(Instant, Place)>,
    /// Those with a batch under way.
    sending: SortedSet<Place>,
    /// Those that may have changed since [`Queues::take_touched`] gave them.
    touched: SortedSet<Place>,
}

impl Queues {
    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn at(&self, place: Place) -> &(TopicPartition, Queue) {
        &self.all[place]
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Option<&Queue> {
        Some(&self.all[*self.places.get(partition)?].1)
    }

    pub(super) fn get_mut(&mut self, partition: &TopicPartition) -> Option<&mut Queue> {
        Some(self.touch(*self.places.get(partition)?))
    }

    pub(super) fn get_or_default(&mut self, partition: &TopicPartition) -> &mut Queue {
        let place = *self.places.get_or_insert_with(partition, || {
            self.all.push((partition.clone(), Queue::default()));
            self.all.len() - 1
        });
        self.touch(place)
    }

    fn touch(&mut self, place: Place) -> &mut Queue {
        self.touched.insert(place);
        &mut self.all[place].1
    }

    /// Something has changed that matters to every queue with a batch.
    pub(super) fn touch_all(&mut self) {
        self.touched.extend(self.filled.values().map(|(place, _)| *place));
    }

    /// Something has changed that matters to every queue with a batch under way.
    pub(super) fn touch_sending(&mut self) {
        self.touched.extend(self.sending.iter().copied());
    }

    pub(super) fn take_touched(&mut self) -> Option<Place> {
        self.touched.pop_first()
    }

    /// All queues. Those with a batch are touched.
    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut Queue> {
        self.touch_all();
        self.all.iter_mut().map(|(_, queue)| queue)
    }

    /// The partitions of those that are not empty, in order.
    pub(super) fn filled(&self) -> impl Iterator<Item = &TopicPartition> {
        self.filled.keys()
    }

    /// The partitions of those that are not empty, and when their first batch was made; the oldest first.
    pub(super) fn by_age(&self) -> impl Iterator<Item = (&TopicPartition, Instant)> {
        self.by_age.iter().map(|(created, place)| (&self.all[*place].0, *created))
    }

    /// When the oldest of the first batches was made.
    pub(super) fn oldest(&self) -> Option<Instant> {
        self.by_age.first().map(|(created, _)| *created)
    }

    /// Batches were put into a queue, or taken out.
    pub(super) fn changed(&mut self, partition: &TopicPartition) {
        let Some(&place) = self.places.get(partition) else { return };
        let first = self.all[place].1.batches.front().map(|batch| batch.created);
        let before = match first {
            Some(created) => self.filled.insert(partition.clone(), (place, created)),
            None => self.filled.remove(partition),
        };
        let before = before.map(|(_, created)| created);
        if before != first {
            if let Some(created) = before {
                self.by_age.remove(&(created, place));
            }
            self.by_age.extend(first.map(|created| (created, place)));
        }
    }

    /// The batch of that first record is under way.
    pub(super) fn sent(&mut self, partition: &TopicPartition, first_record: u64) -> Option<&mut Queue> {
        let place = *self.places.get(partition)?;
        self.sending.insert(place);
        let queue = self.touch(place);
        queue.under_way.insert(first_record);
        Some(queue)
    }

    /// The batch of that first record is no longer under way.
    pub(super) fn landed(&mut self, partition: &TopicPartition, first_record: u64) -> Option<&mut Queue> {
        let place = *self.places.get(partition)?;
        let under_way = &mut self.all[place].1.under_way;
        under_way.remove(&first_record);
        if under_way.is_empty() {
            self.sending.remove(&place);
        }
        Some(self.touch(place))
    }

    /// Takes the first batch of a partition.
    pub(super) fn pop(&mut self, partition: &TopicPartition) -> Option<Batch> {
        let batch = self.get_mut(partition)?.batches.pop_front();
        self.changed(partition);
        batch
    }
}
