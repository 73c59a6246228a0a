//! Which positions of a source may be stored: those before which Kafka has acknowledged every record (KAFKA-12226).

use std::collections::{BTreeMap, VecDeque};

use crate::{Positions, SourcePartition, Value};

/// Names an event until all its records are acknowledged.
#[derive(Clone, Debug)]
pub(super) struct Ticket {
    partition: SourcePartition,
    number: u64,
}

#[derive(Default)]
struct Queue {
    /// The number of the first event.
    first: u64,
    /// Each event's unacknowledged records, and its position.
    events: VecDeque<(usize, Option<Value>)>,
}

/// Each source partition has its own queue, so a slow one does not hold back the others.
#[derive(Default)]
pub(super) struct Acknowledged {
    queues: BTreeMap<SourcePartition, Queue>,
    /// The positions that may be stored, and are not yet.
    pub(super) unstored: Positions,
}

impl Acknowledged {
    /// Notes an event, before any of its records is sent.
    pub(super) fn submit(
        &mut self,
        partition: SourcePartition,
        records: usize,
        position: Option<Value>,
    ) -> Ticket {
        let queue = self.queues.entry(partition.clone()).or_default();
        // Positions without records do not pile up behind a record that waits.
        if records == 0 && position.is_some() && queue.events.back().is_some_and(|(records, _)| *records == 0)
        {
            queue.events.pop_back();
        }
        let ticket = Ticket { partition, number: queue.first + queue.events.len() as u64 };
        queue.events.push_back((records, position));
        self.advance(&ticket.partition);
        ticket
    }

    /// One record of an event is acknowledged, or is skipped for good.
    pub(super) fn acknowledge(&mut self, ticket: &Ticket) {
        if let Some(queue) = self.queues.get_mut(&ticket.partition) {
            queue.events[(ticket.number - queue.first) as usize].0 -= 1;
            self.advance(&ticket.partition);
        }
    }

    fn advance(&mut self, partition: &SourcePartition) {
        let Some(queue) = self.queues.get_mut(partition) else { return };
        while let Some((_, position)) = queue.events.pop_front_if(|(records, _)| *records == 0) {
            queue.first += 1;
            self.unstored.extend(position.map(|position| (partition.clone(), position)));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// After each event, one record may be acknowledged; the rest follow at the end.
        #[test]
        fn a_position_is_ready_once_all_before_it_is_acknowledged(
            events in prop::collection::vec((0..2_i64, 0..3_usize, any::<bool>(), any::<Option<prop::sample::Index>>()), 0..30),
        ) {
            let partition = |number: i64| SourcePartition::new(&number.into());
            let (mut acknowledged, mut open) = (Acknowledged::default(), Vec::<(usize, Ticket)>::new());
            for step in 0..events.len() * 3 {
                let pick = events[step % events.len()].3;
                if let Some(&(part, records, has_position, _)) = events.get(step) {
                    let ticket = acknowledged.submit(partition(part), records, has_position.then(|| (step as i64).into()));
                    open.extend(std::iter::repeat_n((step, ticket), records));
                }
                if !open.is_empty() && (pick.is_some() || step >= events.len()) {
                    acknowledged.acknowledge(&open.remove(pick.map_or(0, |pick| pick.index(open.len()))).1);
                }
                for part in 0..2 {
                    let own = (0..events.len().min(step + 1)).filter(|event| events[*event].0 == part);
                    let complete = own.take_while(|event| open.iter().all(|(other, _)| other != event));
                    let expected = complete.filter(|event| events[*event].2).last().map(|event| Value::from(event as i64));
                    prop_assert_eq!(acknowledged.unstored.get(&partition(part)), expected.as_ref());
                }
            }
        }
    }
}
