//! Decides where each partition is read from, and notices what either cluster has lost.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::rc::Rc;

use tribunal_connect::Error;
use tribunal_engine::client::ConsumerEvent;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::message::OffsetSpec;
use tribunal_engine::offset::Offset;
use tribunal_engine::variant::MirrorBug;

use super::{MirrorSource, Reading};
use crate::ask::{POLL, REMINDER, partitions_of};
use crate::position::{Stored, stored_as};
use crate::probe::{Next, next_records};
use crate::replay::Replay;
use crate::tail::Tail;
use crate::topics::Mirrored;

impl<P: Platform> MirrorSource<P> {
    /// Begins to read new partitions, those of a topic that was recreated in either cluster, and those whose copy has lost its end.
    pub(super) async fn assign(&mut self) -> Result<(), Error> {
        let (shared, topics) = (Rc::clone(&self.shared), self.topics.borrow().clone());
        let all = topics.iter().flat_map(|(name, topic)| partitions_of(name, topic.partitions));
        let is_new = |partition: &TopicPartition| {
            self.reading
                .get(partition)
                .is_none_or(|reading| reading.ids != topics[&partition.topic].ids || reading.tail.is_lost())
        };
        let new: Vec<TopicPartition> = all.filter(is_new).collect();
        let mut ends = BTreeMap::new();
        for (partition, end) in self.consumer.end_offsets(new.clone()).await {
            match end.into_result() {
                Ok(end) => _ = ends.insert(partition, end),
                // It is tried again with the next poll, while the others are read.
                Err(error) => self.remind(&partition, error),
            }
        }
        let mut stored: BTreeMap<_, _> =
            ends.keys().filter_map(|partition| Some((partition.clone(), self.last(partition)?))).collect();
        let (lost, undecided) = self.lost_copies(&stored, &topics).await;
        let mut restarted = BTreeSet::from_iter(lost.iter().cloned());
        for (partition, _) in stored.extract_if(.., |partition, stored| {
            stored.is_of(topics[&partition.topic].ids.source) == Some(false)
        }) {
            let what = format!("the topic {} was deleted and created again", partition.topic);
            self.loss(&partition, &what, "mirror the new topic from its beginning")?;
            restarted.insert(partition);
        }
        for partition in self.rewritten(&stored).await {
            let what =
                format!("{partition} has other records than those that were mirrored, as after a restore");
            self.loss(&partition, &what, "mirror it again from its beginning")?;
            stored.remove(&partition);
            restarted.insert(partition);
        }
        ends.retain(|partition, _| !undecided.contains(partition));
        // Before the new positions are stored, so that a restart repeats it.
        if !restarted.is_empty() {
            shared.reset_syncs(&restarted).await?;
        }
        if !lost.is_empty() {
            shared.begin_new_copy(&lost).await?;
        }
        let reached: BTreeMap<_, _> = lost
            .iter()
            .filter_map(|partition| Some((partition, stored.remove(partition)?.position.offset)))
            .collect();
        self.reading
            .retain(|partition, _| (partition.partition.0 as usize) < topics[&partition.topic].partitions);
        for (partition, end) in &ends {
            let (ids, replay) = (topics[&partition.topic].ids, Rc::new(Replay::new(*end)));
            let stored = stored.get(partition);
            stored.inspect(|stored| replay.reached(stored.position.offset));
            shared.replays.borrow_mut().insert(partition.clone(), Rc::clone(&replay));
            // What the source has deleted after an earlier copy had got it was mirrored in time.
            let owed_from =
                reached.get(partition).copied().or_else(|| shared.inventory.borrow().owed_from(partition));
            let reading = Reading {
                stored_as: stored_as(&shared.config.source, partition),
                remote: shared.config.remote(&partition.topic),
                reported: stored.filter(|stored| !stored.is_foreign()).map(|stored| stored.position),
                starts_at_end: shared.config.starts_at_end
                    && !restarted.contains(partition)
                    && owed_from.is_none(),
                owed_from,
                missed: stored.map_or(0, |stored| stored.missed),
                tail: Rc::new(Tail::new(stored.map_or(Offset::ZERO, |stored| stored.remote_end))),
                last: stored.and_then(|stored| stored.last),
                ids,
                replay,
            };
            self.reading.insert(partition.clone(), reading);
        }
        self.consumer.assign(self.reading.keys().cloned().collect());
        for partition in ends.keys() {
            self.consumer.seek_position(partition, stored.get(partition).map(|stored| stored.position));
        }
        if ends.len() == new.len() && *self.topics.borrow() == topics {
            self.topics.mark_unchanged();
        }
        Ok(())
    }

    /// How far a partition has come, in this process or in an earlier one.
    fn last(&self, partition: &TopicPartition) -> Option<Stored> {
        let own = self.reading.get(partition).and_then(|reading| Some(reading.stored(reading.reported?)));
        own.or_else(|| Stored::decode(self.stored.get(&stored_as(&self.shared.config.source, partition))?))
    }

    /// The partitions that have another record in place of the last one that an earlier process has copied. After an unclean election
    /// it has a later leader epoch, and the consumer finds where the logs diverge.
    async fn rewritten(&self, stored: &BTreeMap<TopicPartition, Stored>) -> Vec<TopicPartition> {
        let earlier = stored.iter().filter(|(partition, _)| !self.reading.contains_key(*partition));
        let marks: BTreeMap<_, _> =
            earlier.filter_map(|(partition, stored)| Some((partition.clone(), stored.last?.0))).collect();
        if marks.is_empty() {
            return Vec::new();
        }
        let mut found = next_records(&self.shared.source, &self.shared.config.consumer, marks).await;
        found.retain(|partition, next| match (*next, &stored[partition]) {
            (Next::Record(record), Stored { last: Some(mark), position, .. }) => {
                record.replaces(*mark) && record.leader_epoch <= position.leader_epoch
            }
            _ => false,
        });
        found.into_keys().collect()
    }

    /// The partitions whose records were copied to a topic that no longer has them, and those of which the target does not say.
    async fn lost_copies(
        &self,
        stored: &BTreeMap<TopicPartition, Stored>,
        topics: &BTreeMap<TopicName, Mirrored>,
    ) -> (Vec<TopicPartition>, BTreeSet<TopicPartition>) {
        let config = &self.shared.config;
        let (mut lost, mut undecided) = (Vec::new(), BTreeMap::new());
        for (partition, stored) in stored {
            match stored.was_copied_to(topics[&partition.topic].ids.remote) {
                Some(false) => lost.push(partition.clone()),
                _ if self.reading.get(partition).is_some_and(|reading| reading.tail.is_lost()) => {
                    lost.push(partition.clone());
                }
                None if stored.position.offset > Offset::ZERO => {
                    undecided
                        .insert(config.policy.remote_partition(&config.source, partition), partition.clone());
                }
                _ => {}
            }
        }
        // Without ids, only a partition that never had a record is known to be a new one.
        let remotes: Vec<TopicPartition> = undecided.keys().cloned().collect();
        for (remote, end) in self.shared.target.offsets(&remotes, OffsetSpec::Latest).await {
            lost.extend(undecided.remove(&remote).filter(|_| end == Offset::ZERO));
        }
        (lost, undecided.into_values().collect())
    }

    /// The source no longer has what the mirror was to copy.
    fn loss(&self, partition: &TopicPartition, what: &str, remedy: &str) -> Result<(), Error> {
        self.shared.observer.source_lost(partition, what);
        self.shared
            .fail_or_continue(&format!("in {}, {what}", self.shared.config.source), &format!("To {remedy}"))
    }

    /// Gives a position to each partition that has none.
    pub(super) async fn place(&mut self) -> Result<(), Error> {
        let (shared, mut unplaced) = (Rc::clone(&self.shared), BTreeMap::new());
        for event in std::mem::take(&mut self.events) {
            match event {
                ConsumerEvent::NoOffset { partition, lost } => _ = unplaced.insert(partition, lost),
                ConsumerEvent::Truncated { partition, from, to } => {
                    tracing::warn!(
                        "{}: {partition} was truncated from offset {from} to {to}. The target keeps the records that it has lost",
                        shared.config
                    );
                    self.consumer.seek(&partition, to);
                    self.reading.entry(partition).and_modify(|reading| reading.last = None);
                }
                ConsumerEvent::FetchFailed { partition, error } => self.remind(&partition, error),
                ConsumerEvent::TopicDenied { topic } => {
                    self.remind(&TopicPartition::new(topic.as_str(), 0), ErrorCode::TopicAuthorizationFailed);
                }
                _ => {}
            }
        }
        if unplaced.values().any(Option::is_some) {
            // A recreated topic looks like this too, and has a message of its own.
            shared.check_ids.notify_one();
            _ = shared.source.clock().timeout(5 * POLL, shared.ids_checked.notified()).await;
        }
        let partitions: Vec<TopicPartition> = unplaced.keys().cloned().collect();
        let starts = shared.source.offsets(&partitions, OffsetSpec::Earliest).await;
        let ends = match shared.config.starts_at_end {
            true => shared.source.offsets(&partitions, OffsetSpec::Latest).await,
            false => BTreeMap::new(),
        };
        for (partition, lost) in unplaced {
            let is_current = |reading: &Reading| self.topics.borrow()[&partition.topic].ids == reading.ids;
            let Some(reading) = self.reading.get(&partition).filter(|reading| is_current(reading)) else {
                continue;
            };
            let from = if lost.is_none() && reading.starts_at_end { &ends } else { &starts };
            let Some((&first, &start)) = starts.get(&partition).zip(from.get(&partition)) else {
                self.events.push(ConsumerEvent::NoOffset { partition, lost });
                continue;
            };
            let lost = lost.or(reading.owed_from.filter(|owed| *owed < start));
            // MirrorMaker's positions have no such count.
            let missed = start.since(lost.unwrap_or(first)).try_into().ok();
            let missed = missed.filter(|_| !shared.config.predicts_mirrormaker).unwrap_or(0);
            match lost {
                Some(_) if shared.bug == MirrorBug::ResetToEarliest => {}
                Some(lost) if lost < start => {
                    let (count, last) = (start.0 - lost.0, start.0 - 1);
                    let what = format!(
                        "{count} offsets of {partition} ({lost} to {last}) were deleted before they were mirrored"
                    );
                    // A killed process has copied more than it has stored.
                    let is_stored = self.stored.contains_key(&stored_as(&shared.config.source, &partition));
                    let doubt = if is_stored {
                        ", or at least before the mirror had stored its position"
                    } else {
                        ""
                    };
                    self.loss(&partition, &(what + doubt), "continue without them")?;
                }
                Some(lost) => {
                    let what = format!("{partition} ends before offset {lost}, up to which it was mirrored");
                    self.loss(&partition, &what, "mirror it again from its beginning")?;
                }
                None => {}
            }
            self.consumer.seek(&partition, start);
            self.reading.entry(partition).and_modify(|reading| {
                (reading.reported, reading.last, reading.owed_from) = (None, None, None);
                reading.missed = reading.missed.saturating_add(missed);
            });
            self.next_sweep = shared.now();
        }
        Ok(())
    }

    fn remind(&mut self, partition: &TopicPartition, error: impl Display) {
        let (config, now) = (&self.shared.config, self.shared.now());
        if self.reminders.get(partition).is_none_or(|next| *next <= now) {
            self.reminders.insert(partition.clone(), now.after(REMINDER));
            tracing::error!(
                "{config}: cannot read {partition} in {}: {error}. It is not mirrored until that is fixed",
                config.source
            );
        }
    }
}
