//! What stood in a log where retention or compaction has been. The final read cannot tell a record that made way from one that a
//! new leader never had, nor find a duplicate there. The elections, and what consumers were given, still can.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::compaction::was_cleaned_up;
use crate::evidence::history::{Progress, RecordId, Send};
use crate::evidence::view::{ClusterEventKind, holds};

/// By partition, and there sorted by record.
pub(super) type Removed<'a> = BTreeMap<&'a TopicPartition, Vec<(RecordId, Offset)>>;

impl FinishedRun<'_> {
    /// The records of a partition and their places, in no order: those of the final read, and those that a consumer was given before
    /// retention or compaction removed them.
    pub(in crate::checker) fn stored_in(
        &self,
        partition: &TopicPartition,
    ) -> impl Iterator<Item = (RecordId, Offset)> {
        let left = self.history.final_reads.get(partition).into_iter().flatten();
        let left = left.filter_map(|(offset, record)| Some(((*record)?, *offset)));
        self.removed(partition).iter().copied().chain(left)
    }

    /// Where a consumer saw a record that retention or compaction has removed since.
    pub(crate) fn removed_from(&self, partition: &TopicPartition, record: RecordId) -> Option<Offset> {
        let removed = self.removed(partition);
        let place = removed.binary_search_by_key(&record, |(record, _)| *record).ok()?;
        Some(removed[place].1)
    }

    /// Whether an acknowledged record that the final read missed is known to have gone before retention or compaction came to it.
    pub(crate) fn was_lost_before_cleaning(&self, send: &Send) -> bool {
        let Some((partition, offset)) = send.acknowledged() else { return false };
        if self.removed_from(partition, send.record).is_some() {
            return false;
        }
        let Some(offset) = offset else { return self.last_unseen(partition) < Some(send.invoked) };
        let deleted = || self.deletion_of(partition, offset, send);
        let mut given = self.acknowledgements(partition, offset, send).peekable();
        given.peek().is_some()
            && given.all(|given| {
                let epoch = self.epoch_of_batch(partition, offset, given);
                self.left_behind(partition, offset, epoch).is_some_and(|at| {
                    deleted().is_none() && !was_cleaned_up(self, send, partition, offset, at)
                })
            })
    }

    /// Whether a record stood at an offset that retention or compaction may have cleaned, and no leader has given it up.
    pub(in crate::checker) fn stood_until_cleaned(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        offset: Offset,
    ) -> bool {
        let is_cleaned = self.history.compacted.contains(partition)
            || self.partition(partition).is_some_and(|state| offset < state.log_start);
        if !is_cleaned || self.has_rotted(partition) {
            return false;
        }
        if let Some(found) = self.left_at(partition, offset) {
            return found == Some(record);
        }
        let was_told = |send: &Send| {
            let mut given = self.acknowledgements(partition, offset, send).peekable();
            send.acknowledged() == Some((partition, Some(offset)))
                && given.peek().is_some()
                && given.all(|given| {
                    // An older batch is another record's: the leader took this one for its retry.
                    let own = self.append_of(partition, offset, given).filter(|it| send.invoked <= it.at);
                    own.is_some_and(|it| self.left_behind(partition, offset, it.batch.epoch).is_none())
                })
        };
        self.removed(partition).binary_search(&(record, offset)).is_ok()
            || self.history.send(record).is_some_and(was_told)
    }

    /// The wanted records that have gone from a compacted partition only after a reader had `passed` them, by offset.
    pub(in crate::checker) fn compacted_behind(
        &self,
        partition: &TopicPartition,
        passed: &Progress,
        is_wanted: impl Fn(&(Offset, Option<RecordId>)) -> bool,
    ) -> BTreeSet<(Offset, Option<RecordId>)> {
        let Some(state) = self.partition(partition) else { return BTreeSet::new() };
        let cleaned = self.compactions(partition);
        let was_there = |&(record, offset): &(RecordId, Offset)| {
            let Some((at, send)) = passed.passed(offset).zip(self.history.send(record)) else { return false };
            send.invoked <= at
                && cleaned.passed(offset).is_none_or(|cleaned| at < cleaned)
                && self.left_at(partition, offset).is_none()
                && self.stood_until_cleaned(record, partition, offset)
        };
        let told = self.acknowledged_within(partition, Offset::ZERO..state.whole_from());
        let told = told.into_iter().map(|(offset, send)| (send.record, offset));
        let known = told.chain(self.removed(partition).iter().copied());
        known
            .filter(|(record, offset)| is_wanted(&(*offset, Some(*record))))
            .filter(was_there)
            .map(|(record, offset)| (offset, Some(record)))
            .collect()
    }

    /// From when on readers may have met compaction at each offset.
    fn compactions(&self, partition: &TopicPartition) -> Progress {
        // A broker that crashed in a compaction ends it when it starts, and tells nothing of that. Readers meet it once it leads.
        let mut recovered = BTreeMap::new();
        Progress::of(self.happenings_of(partition).iter().filter_map(|it| match it.what {
            ClusterEventKind::Event(Event::Compacted { to, .. }) => Some((it.at, to)),
            ClusterEventKind::Event(Event::BecameLeader { .. }) => Some((it.at, recovered.remove(&it.node)?)),
            ClusterEventKind::Event(Event::Recovered { end, .. }) => {
                recovered.insert(it.node, end);
                None
            }
            _ => None,
        }))
    }

    /// Rot may show a record at an offset that it never had.
    pub(super) fn has_rotted(&self, partition: &TopicPartition) -> bool {
        self.view.rot.iter().any(|rot| rot.is_in_records(partition))
    }

    /// What the final read found at an offset.
    pub(super) fn left_at(&self, partition: &TopicPartition, offset: Offset) -> Option<Option<RecordId>> {
        let left = self.history.final_reads.get(partition)?;
        Some(left[left.binary_search_by_key(&offset, |(at, _)| *at).ok()?].1)
    }

    /// When the last record was written that was removed before anybody had seen it. It may be any that was sent by then with acks=0.
    fn last_unseen(&self, partition: &TopicPartition) -> Option<Instant> {
        let (name, state) = self.view.partitions.get_key_value(partition)?;
        *self.known.trails.last_unseen.borrow_mut().entry(name).or_insert_with(|| {
            let markers = self.kept_markers(name).into_iter().flatten().map(|((_, offset), _)| *offset);
            let mut known: Vec<Offset> =
                self.stored_in(name).map(|(_, offset)| offset).chain(markers).collect();
            known.sort_unstable();
            let end = known.last().map_or(Offset::ZERO, |last| last.next()).max(state.whole_from());
            let unseen = (0..end.0).rev().map(Offset).find(|offset| known.binary_search(offset).is_err())?;
            let mut written = state.appends.iter().filter(|it| holds(&it.batch, unseen, None));
            let kept = written.find(|it| self.left_behind(name, unseen, it.batch.epoch).is_none());
            Some(kept.map_or(self.end, |it| it.at))
        })
    }

    /// What consumers were given of the records that have been removed since, sorted.
    pub(in crate::checker) fn removed(&self, partition: &TopicPartition) -> &[(RecordId, Offset)] {
        let all = self.known.trails.removed.get_or_init(|| {
            let cleaned = self
                .view
                .partitions
                .iter()
                .filter(|(name, state)| Offset::ZERO < state.whole_from() && !self.has_rotted(name));
            // Of each partition: where the cleaned part ends, and which of its offsets have been found.
            let mut cleaned: BTreeMap<_, _> =
                cleaned.map(|(name, state)| (name, (state.whole_from(), Vec::new()))).collect();
            let mut all = Removed::new();
            if cleaned.is_empty() {
                return all;
            }
            for (name, read) in self.history.given() {
                if let Some(((end, found), record)) = cleaned.get_mut(name).zip(read.record)
                    && read.offset < *end
                    && let Ok(place) = usize::try_from(read.offset.0)
                    && found.get(place) != Some(&true)
                    && self.left_at(name, read.offset).is_none()
                    && self.left_behind(name, read.offset, read.leader_epoch).is_none()
                {
                    found.resize(found.len().max(place + 1), false);
                    found[place] = true;
                    all.entry(name).or_default().push((record, read.offset));
                }
            }
            all.values_mut().for_each(|records| records.sort_unstable());
            all
        });
        all.get(partition).map_or(&[], Vec::as_slice)
    }
}
