//! When writes worked again after each of many moments, and whether any was wanted in vain.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;

use super::pauses::Pauses;
use crate::evidence::history::RecordId;
use crate::run::RunOutcome;

/// What became of the sends that were wanted from some time on.
#[derive(Clone, Default)]
pub(super) struct Sends<'a> {
    /// When each partition first took one.
    pub(super) back: BTreeMap<&'a TopicPartition, Back>,
    /// When the first was wanted that waited in vain, or was lost.
    pub(super) in_vain: Option<Instant>,
}

impl<'a> Sends<'a> {
    /// From each of these times on. A long run has hundreds of faults, so all are worked out in one walk through its sends.
    pub(super) fn since_each(
        run: &'a RunOutcome,
        times: impl Iterator<Item = Instant>,
        (usual, lost, pauses): (Duration, &BTreeSet<RecordId>, &Pauses),
    ) -> BTreeMap<Instant, Sends<'a>> {
        let mut all: BTreeMap<_, _> = times.map(|at| (at, Sends::default())).collect();
        for (producer, send) in run.history.load_sends() {
            let Some((_, sends)) = all.range_mut(..=send.intended).next_back() else { continue };
            // A client that is switched off at once cannot tell whether it would have had an answer.
            let waited = send.abandoned().is_none_or(|end| end.since(send.intended) > usual);
            let is_written = send.acknowledged().is_some() && !lost.contains(&send.record);
            sends.add_in_vain((waited && !is_written).then_some(send.intended));
            if let Some(((partition, _), at)) = send.acknowledged().zip(send.completed) {
                let wanted = pauses.since(&producer.name, send);
                sends.add_back(partition, Back { acked: is_written.then_some(at), wanted });
            }
        }
        // So far each has only those before the next time.
        let mut later = Sends::default();
        for sends in all.values_mut().rev() {
            sends.add_in_vain(later.in_vain);
            later.back.into_iter().for_each(|(partition, back)| sends.add_back(partition, back));
            later = sends.clone();
        }
        all
    }

    fn add_in_vain(&mut self, wanted: Option<Instant>) {
        self.in_vain = self.in_vain.into_iter().chain(wanted).min();
    }

    fn add_back(&mut self, partition: &'a TopicPartition, back: Back) {
        let known = self.back.entry(partition).or_insert(back);
        *known = Back {
            acked: known.acked.into_iter().chain(back.acked).min(),
            wanted: known.wanted.min(back.wanted),
        };
    }
}

/// The first acknowledgement of a partition that was hit; none of a record that was lost.
#[derive(Clone, Copy)]
pub(super) struct Back {
    pub(super) acked: Option<Instant>,
    /// Since when somebody had wanted to write.
    pub(super) wanted: Instant,
}
