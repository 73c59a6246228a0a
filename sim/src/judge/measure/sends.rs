//! When writes worked again after each of many moments, and whether any was wanted in vain.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;

use super::lingering::Lingering;
use super::pauses::Pauses;
use crate::evidence::history::RecordId;
use crate::run::RunOutcome;

/// What became of the sends that were wanted from some time on.
#[derive(Clone, Default)]
pub(super) struct Sends<'a> {
    /// When each partition first took one.
    pub(super) back: BTreeMap<&'a TopicPartition, Back>,
    /// When the first was wanted that waited in vain, or was lost, by the name of its producer's table.
    pub(super) in_vain: BTreeMap<&'a str, Instant>,
}

impl<'a> Sends<'a> {
    /// From each of these times on. A long run has hundreds of faults, so all are worked out in one walk through its sends.
    pub(super) fn since_each(
        run: &'a RunOutcome,
        times: impl Iterator<Item = Instant>,
        (usual, lost): (Duration, &BTreeSet<RecordId>),
        (pauses, lingering): (&Pauses, &Lingering),
    ) -> BTreeMap<Instant, Sends<'a>> {
        let mut all: BTreeMap<_, _> = times.map(|at| (at, Sends::default())).collect();
        for (producer, send) in run.history.load_sends() {
            let wanted = run.history.wanted(send);
            let Some((_, sends)) = all.range_mut(..=wanted).next_back() else { continue };
            let table = producer.table.as_deref().unwrap_or_default();
            // A client that is switched off at once cannot tell whether it would have had an answer.
            let waited = send.abandoned().is_none_or(|end| end.since(wanted) > usual);
            let is_written = send.acknowledged().is_some() && !lost.contains(&send.record);
            if waited && !is_written {
                sends.add_in_vain(table, wanted);
            }
            if let Some(((partition, _), at)) = send.acknowledged().zip(send.completed) {
                let wanted = pauses.since(&producer.name, send, wanted);
                let linger = lingering.at_most(send);
                sends.add_back(partition, Back { acked: is_written.then_some(at), wanted, linger });
            }
        }
        // So far each has only those before the next time.
        let mut later = Sends::default();
        for sends in all.values_mut().rev() {
            later.in_vain.into_iter().for_each(|(table, wanted)| sends.add_in_vain(table, wanted));
            later.back.into_iter().for_each(|(partition, back)| sends.add_back(partition, back));
            later = sends.clone();
        }
        all
    }

    fn add_in_vain(&mut self, table: &'a str, wanted: Instant) {
        let known = self.in_vain.entry(table).or_insert(wanted);
        *known = wanted.min(*known);
    }

    fn add_back(&mut self, partition: &'a TopicPartition, back: Back) {
        let known = self.back.entry(partition).or_insert(back);
        let first = if back.wanted < known.wanted { back } else { *known };
        *known = Back { acked: known.acked.into_iter().chain(back.acked).min(), ..first };
    }
}

/// The first acknowledgement of a partition that was hit; none of a record that was lost.
#[derive(Clone, Copy)]
pub(super) struct Back {
    pub(super) acked: Option<Instant>,
    /// Since when somebody had wanted to write.
    pub(super) wanted: Instant,
    /// For how long that record may have lingered.
    linger: Duration,
}

impl Back {
    /// Whether the acknowledgement came later than it does when nothing is in its way.
    pub(super) fn has_waited(&self, usual: Duration) -> bool {
        self.acked.is_some_and(|acked| acked.since(self.wanted) > usual + self.linger)
    }
}

/// When partitions acknowledged sends of the load. Few faults need that, so it is sorted when the first one asks.
pub(super) struct Answers<'a> {
    run: &'a RunOutcome,
    times: OnceCell<BTreeMap<&'a TopicPartition, Vec<Instant>>>,
}

impl<'a> Answers<'a> {
    pub(super) fn of(run: &'a RunOutcome) -> Answers<'a> {
        Answers { run, times: OnceCell::new() }
    }

    /// The first acknowledgement of a partition from a time on.
    pub(super) fn first_from(&self, partition: &TopicPartition, from: Instant) -> Option<Instant> {
        let all = self.times.get_or_init(|| {
            let mut all: BTreeMap<_, Vec<Instant>> = BTreeMap::new();
            for (_, send) in self.run.history.load_sends() {
                if let Some(((name, _), at)) = send.acknowledged().zip(send.completed) {
                    all.entry(name).or_default().push(at);
                }
            }
            all.values_mut().for_each(|times| times.sort_unstable());
            all
        });
        let times = all.get(partition)?;
        times.get(times.partition_point(|at| *at < from)).copied()
    }
}
