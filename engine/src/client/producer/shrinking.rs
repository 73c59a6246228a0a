//! How much batches are expected to shrink (Kafka's `CompressionRatioEstimator`).
//!
//! `batch.size` limits the compressed bytes, which are known only when a batch is closed. So a producer goes by its earlier batches of
//! the topic. It believes a better share slowly and a worse one at once: a batch that turns out too large has to be split.

use std::collections::BTreeMap;

use crate::id::TopicName;

/// All, in the millionths that a share is counted in.
const WHOLE: u64 = 1_000_000;
/// By how much one batch lowers the estimate at most, and raises it at least.
const STEP_DOWN: u64 = 5_000;
const STEP_UP: u64 = 50_000;
/// What is added to an estimate for safety, in percent.
const MARGIN_PERCENT: u64 = 5;

/// Compressed bytes as a share of the plain ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Share(u64);

impl Share {
    /// Nothing is saved.
    const ALL: Share = Share(WHOLE);

    pub(super) fn of(compressed: usize, plain: usize) -> Share {
        (compressed as u64 * WHOLE).checked_div(plain as u64).map_or(Share::ALL, Share)
    }

    /// What so many plain bytes are expected to take.
    pub(super) fn expect(self, plain: usize) -> usize {
        let bytes = plain as u64 * (self.0 * (100 + MARGIN_PERCENT) / 100) / WHOLE;
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }
}

/// The estimates of one producer. Kafka has one set for all producers of a process.
#[derive(Default)]
pub(super) struct Estimates(BTreeMap<TopicName, Share>);

impl Estimates {
    pub(super) fn of(&self, topic: &TopicName) -> Share {
        self.0.get(topic).copied().unwrap_or(Share::ALL)
    }

    /// A batch that is sent has shrunk to `seen`.
    pub(super) fn learn(&mut self, topic: &TopicName, seen: Share) {
        let Share(old) = self.of(topic);
        let next = if seen.0 > old { old + STEP_UP } else { old.saturating_sub(STEP_DOWN) };
        self.0.insert(topic.clone(), Share(next).max(seen));
    }

    /// A broker found a batch too large.
    pub(super) fn forget(&mut self, topic: &TopicName) {
        self.0.remove(topic);
    }
}
