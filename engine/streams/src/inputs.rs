//! The records that wait for a task, and which of them is next: the one with the lowest timestamp among the first of each source.

use std::collections::VecDeque;

use tribunal_engine::client::ConsumedRecord;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::{Duration, Instant};

pub(crate) struct Input {
    pub(crate) partition: TopicPartition,
    pub(crate) records: VecDeque<ConsumedRecord>,
    /// Since when it has had no record, while the consumer was at its end and another input had one.
    idle_since: Option<Instant>,
}

/// The sources of one task.
pub(crate) struct Inputs {
    pub(crate) all: Vec<Input>,
    /// `max.task.idle.ms`; `None` for -1.
    idle_max: Option<Duration>,
}

impl Inputs {
    pub(crate) fn new(
        partitions: impl Iterator<Item = TopicPartition>,
        idle_max: Option<Duration>,
    ) -> Inputs {
        let input = |partition| Input { partition, records: VecDeque::new(), idle_since: None };
        Inputs { all: partitions.map(input).collect(), idle_max }
    }

    /// The next record. It waits while an input without one has more in its partition, and for `max.task.idle.ms` after that.
    pub(crate) fn next(
        &mut self,
        now: Instant,
        is_at_end: impl Fn(&TopicPartition) -> bool,
    ) -> Option<ConsumedRecord> {
        let heads = self
            .all
            .iter()
            .enumerate()
            .filter_map(|(index, input)| Some((input.records.front()?.timestamp, index)));
        let (_, first) = heads.min()?;
        let mut waits = false;
        for input in &mut self.all {
            let is_idle = input.records.is_empty() && is_at_end(&input.partition);
            input.idle_since = is_idle.then(|| input.idle_since.unwrap_or(now));
            let has_waited = |most| input.idle_since.is_some_and(|since| now.since(since) >= most);
            waits |= input.records.is_empty() && !self.idle_max.is_none_or(has_waited);
        }
        if waits { None } else { self.all[first].records.pop_front() }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::offset::Offset;
    use tribunal_engine::time::Timestamp;

    use super::*;

    fn inputs(timestamps: [&[i64]; 2], idle_max: Option<u64>) -> Inputs {
        let mut inputs = Inputs::new(
            ["a", "b"].map(|topic| TopicPartition::new(topic, 0)).into_iter(),
            idle_max.map(Duration::from_nanos),
        );
        for (input, timestamps) in inputs.all.iter_mut().zip(timestamps) {
            input.records.extend(timestamps.iter().map(|timestamp| ConsumedRecord {
                partition: input.partition.clone(),
                offset: Offset::ZERO,
                leader_epoch: LeaderEpoch::NONE,
                timestamp: Timestamp(*timestamp),
                key: None,
                value: None,
                headers: Vec::new(),
            }));
        }
        inputs
    }

    fn taken(inputs: &mut Inputs, now: u64, is_at_end: bool) -> Vec<i64> {
        std::iter::from_fn(|| inputs.next(Instant::from_nanos(now), |_| is_at_end))
            .map(|record| record.timestamp.0)
            .collect()
    }

    #[test]
    fn the_lowest_first_timestamp_is_next_and_offsets_keep_their_order() {
        assert_eq!(taken(&mut inputs([&[7, 1], &[3, 9]], Some(0)), 0, true), [3, 7, 1, 9]);
    }

    #[test]
    fn it_waits_for_an_input_that_has_more_and_then_for_the_idle_time() {
        let mut patient = inputs([&[7], &[]], Some(5));
        assert!(taken(&mut patient, 100, false).is_empty() && taken(&mut patient, 200, true).is_empty());
        assert_eq!(taken(&mut patient, 205, true), [7]);
        assert_eq!(taken(&mut inputs([&[7], &[]], None), 0, false), [7]);
    }
}
