//! How a transaction ended for a record, as the next marker of its producer says. Readers may be unable to tell, or be told otherwise.

use std::collections::BTreeMap;

use tribunal_engine::event::Event;
use tribunal_engine::id::{ProducerId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::variant::TransactionProtocol;

use super::super::FinishedRun;
use crate::evidence::history::{RecordId, TransactionEnd};
use crate::evidence::view::What;

/// The markers that no leader has given up, by producer and offset: whether each is a commit.
pub(super) type Markers<'a> = BTreeMap<&'a TopicPartition, BTreeMap<(ProducerId, Offset), bool>>;

impl FinishedRun<'_> {
    /// Whether a record counted for readers of committed records, in a part of the log that retention or compaction may have
    /// cleaned. `None` elsewhere, if it did not stand there, or if its transaction is still open.
    pub(in crate::checker) fn counted_at(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<bool> {
        if !self.stood_until_cleaned(record, partition, offset) {
            return None;
        }
        self.transaction_of(record)
            .map_or(Some(true), |(_, one)| self.next_marker(partition, one.owner.0, offset))
    }

    /// The same for a record that the final read has found in a log that was never cleaned, has no rot, and has not changed its
    /// leader since. Whatever such a log has lost, its readers must go by the markers that it has.
    pub(in crate::checker) fn must_count(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<bool> {
        let is_plain = self.left_at(partition, offset) == Some(Some(record))
            && self.partition(partition)?.whole_from() == Offset::ZERO
            && !self.history.compacted.contains(partition)
            && self.rot_in(partition, "").next().is_none()
            && !self.had_election_since(partition, self.history.final_read_began.unwrap_or(self.end));
        is_plain.then(|| self.next_marker(partition, self.transaction_of(record)?.1.owner.0, offset))?
    }

    /// Whether the first of the [`Markers`] of a producer from an offset on is a commit, if there is one.
    pub(super) fn next_marker(
        &self,
        partition: &TopicPartition,
        producer: ProducerId,
        offset: Offset,
    ) -> Option<bool> {
        let behind = (producer, offset)..(producer, Offset(i64::MAX));
        self.kept_markers(partition)?.range(behind).next().map(|(_, is_commit)| *is_commit)
    }

    /// See [`Markers`].
    pub(super) fn kept_markers(
        &self,
        wanted: &TopicPartition,
    ) -> Option<&BTreeMap<(ProducerId, Offset), bool>> {
        let all = self.known.markers.get_or_init(|| {
            let mut all = Markers::new();
            for it in &self.view.happenings {
                if let What::Event(Event::TransactionEnded { partition, producer, committed, at, .. }) =
                    &it.what
                    && let Some((state, broker)) = self.partition(partition).zip(it.node)
                    && let Some(written) = state.held(broker, *at, it.at)
                    && self.left_behind(partition, *at, written.batch.epoch).is_none()
                {
                    all.entry(partition).or_default().insert((*producer, *at), *committed);
                }
            }
            all
        });
        all.get(wanted)
    }

    /// For a record whose offset nobody knows: whether the coordinator aborted its transaction and took its producer's epoch away.
    pub(in crate::checker) fn was_fenced_in(&self, record: RecordId, partition: &TopicPartition) -> bool {
        let Some((_, one)) = self.transaction_of(record) else { return false };
        let (owner, own) = one.owner;
        // Where each transaction has an epoch, a marker with this one ends the transaction before.
        let is_each = self.plan.protocol.transactions == TransactionProtocol::EpochEach;
        let first = self.markers_since(partition, one.began).iter().find_map(|it| match it.what {
            What::Event(Event::TransactionEnded { producer, epoch, committed, .. })
                if producer == owner && (own < epoch || own == epoch && !is_each) =>
            {
                Some(own < epoch && !committed)
            }
            _ => None,
        });
        one.end != TransactionEnd::Committed && first == Some(true)
    }
}
