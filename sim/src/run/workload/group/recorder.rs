//! What one boot of a member saw, written into the history as it happens.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::ops::Range;
use std::pin::pin;
use std::rc::Rc;

use tribunal_engine::client::{ConsumedRecord, Consumer, ConsumerEvent, GroupMetadata, Offsets, Outcome};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_runtime::SimPlatform;

use super::super::{Busy, Load};
use crate::evidence::history::{
    Commit, CommitOutcome, Delivery, MemberLife, Ownership, PositionReset, RecordId,
};
use crate::evidence::list::keep;

/// Writes down one boot of a member. Clones write the same one.
#[derive(Clone)]
pub(super) struct MemberRecorder {
    load: Load,
    /// Index into the members of the history.
    life: usize,
    /// Indexes of the partitions of the subscription.
    indexes: Rc<IndexedMap<TopicPartition, u32>>,
    /// The ownership that lasts, by partition.
    owned: Rc<RefCell<IndexedMap<TopicPartition, u32>>>,
    /// The group refused the member for good.
    refused: Rc<Cell<bool>>,
}

/// Notes the end of the process, however it ends: a process that dies drops it.
pub(super) struct EndGuard(MemberRecorder);

impl Drop for EndGuard {
    fn drop(&mut self) {
        let now = self.0.load.handle.now();
        self.0.write(|life| life.ended = Some(now));
    }
}

impl MemberRecorder {
    pub(super) fn begin(
        load: &Load,
        group: &str,
        host: &str,
        partitions: &[TopicPartition],
    ) -> MemberRecorder {
        let mut history = load.history.borrow_mut();
        let life = MemberLife::new(group, host, load.handle.now(), partitions.to_vec());
        history.members.push(life);
        MemberRecorder {
            load: load.clone(),
            life: history.members.len() - 1,
            indexes: Rc::new(partitions.iter().cloned().zip(0..).collect()),
            owned: Rc::default(),
            refused: Rc::default(),
        }
    }

    /// See [`MemberLife::restarting_since`].
    pub(super) fn restarting_since(&self, since: Option<Instant>) {
        self.write(|life| life.restarting_since = since);
    }

    pub(super) fn end_guard(&self) -> EndGuard {
        EndGuard(self.clone())
    }

    /// Nothing is written once the run is over and the history is with its judges.
    fn write<T: Default>(&self, change: impl FnOnce(&mut MemberLife) -> T) -> T {
        let mut history = self.load.history.borrow_mut();
        history.members.get_mut(self.life).map(change).unwrap_or_default()
    }

    /// The member owns these partitions from now on; and what it kept under another member id it owns anew as this one.
    pub(super) fn owns(&self, as_member: Option<&GroupMetadata>, partitions: &[TopicPartition]) {
        let kept = as_member.map(|it| self.kept_from_another(&it.member_id)).unwrap_or_default();
        self.gives_up(&kept, false);
        let from = self.load.handle.now();
        let mut owned = self.owned.borrow_mut();
        self.write(|life| {
            for partition in partitions.iter().chain(&kept) {
                let Some(index) = self.indexes.get(partition) else { continue };
                owned.insert(partition.clone(), u32::try_from(life.ownerships.len()).unwrap_or(u32::MAX));
                life.ownerships.push(Ownership {
                    partition: *index,
                    member: as_member.map(|it| it.member_id.clone()).unwrap_or_default(),
                    epoch: as_member.map_or(-1, |it| it.generation),
                    from,
                    until: None,
                    lost: false,
                });
            }
        });
    }

    /// What is still owned from a time when the member had another id than this one.
    fn kept_from_another(&self, member_id: &str) -> Vec<TopicPartition> {
        let owned = self.owned.borrow();
        self.write(|life| {
            let another = |index: u32| {
                let ownership = life.ownerships.get(index as usize);
                ownership.is_some_and(|one| !one.member.is_empty() && one.member != member_id)
            };
            let kept = owned.iter().filter(|(_, ownership)| another(**ownership));
            kept.map(|(partition, _)| partition.clone()).collect()
        })
    }

    /// It owns them no longer.
    pub(super) fn gives_up(&self, partitions: &[TopicPartition], lost: bool) {
        let now = self.load.handle.now();
        let mut owned = self.owned.borrow_mut();
        self.write(|life| {
            for ownership in partitions.iter().filter_map(|partition| owned.remove(partition)) {
                if let Some(ownership) = life.ownerships.get_mut(ownership as usize) {
                    ownership.until = Some(now);
                    ownership.lost = lost;
                }
            }
        });
    }

    /// A poll returned these; gives their places among the deliveries.
    pub(super) fn delivered(&self, records: &[ConsumedRecord]) -> Range<usize> {
        let unowned: Vec<TopicPartition> = {
            let owned = self.owned.borrow();
            let all = records.iter().map(|record| &record.partition);
            let mut unowned: Vec<_> =
                all.filter(|partition| !owned.contains_key(*partition)).cloned().collect();
            unowned.dedup();
            unowned
        };
        // Whoever reads a partition acts as its owner, whatever it was told; a checker will object.
        self.owns(None, &unowned);
        self.load.counts.consumed.set(self.load.counts.consumed.get() + records.len() as u64);
        let (at, owned) = (self.load.handle.now(), self.owned.borrow());
        let known: Vec<Option<RecordId>> = {
            let mut history = self.load.history.borrow_mut();
            records.iter().map(|record| history.recognise(record)).collect()
        };
        self.write(|life| {
            let first = life.deliveries.len();
            for (record, known) in records.iter().zip(known) {
                let place = self.indexes.get(&record.partition).zip(owned.get(&record.partition));
                let Some((partition, ownership)) = place else { continue };
                if known.is_none() {
                    let named = RecordId::of_record(record.value.as_deref(), &record.headers);
                    life.unrecognised.extend(named.map(|id| (life.deliveries.len(), id)));
                }
                keep(
                    &mut life.deliveries,
                    Delivery {
                        partition: *partition,
                        offset: record.offset,
                        leader_epoch: record.leader_epoch,
                        record: known,
                        at,
                        processed: None,
                        ownership: *ownership,
                    },
                );
            }
            first..life.deliveries.len()
        })
    }

    /// The work on one of them is done.
    pub(super) fn processed(&self, delivery: usize) {
        let now = self.load.handle.now();
        self.write(|life| {
            if let Some(delivery) = life.deliveries.get_mut(delivery) {
                delivery.processed = Some(now);
            }
        });
    }

    /// Whether a record that the member was given is one of the probes that test recovery, or comes of one.
    pub(super) fn is_probe(&self, delivery: usize) -> bool {
        let history = self.load.history.borrow();
        let given = history.members.get(self.life).and_then(|life| life.deliveries.get(delivery));
        given.and_then(|given| given.record).is_some_and(|record| history.is_probe(record))
    }

    /// The run waits for the member while it holds this.
    pub(super) fn takes_in_hand(&self) -> Busy {
        self.load.counts.in_hand.clone()
    }

    /// Positions were handed to the client to be committed; gives their places among the commits.
    pub(super) fn commits(&self, offsets: &Offsets) -> Range<usize> {
        let sent = self.load.handle.now();
        self.write(|life| {
            let first = life.commits.len();
            let commits = offsets.iter().filter_map(|(partition, position)| {
                Some(Commit {
                    partition: *self.indexes.get(partition)?,
                    offset: position.offset,
                    sent,
                    answered: None,
                    outcome: CommitOutcome::Pending,
                })
            });
            commits.for_each(|commit| keep(&mut life.commits, commit));
            first..life.commits.len()
        })
    }

    /// How that ended.
    pub(super) fn committed(&self, commits: Range<usize>, outcome: &Outcome<()>) {
        let now = self.load.handle.now();
        let ended = match outcome {
            Outcome::Ok(()) => CommitOutcome::Acknowledged,
            Outcome::Failed(error) => CommitOutcome::Refused(error.to_string()),
            Outcome::Unknown(error) => CommitOutcome::Unknown(error.to_string()),
        };
        self.write(|life| {
            for commit in life.commits.get_mut(commits).into_iter().flatten() {
                commit.answered = Some(now);
                commit.outcome = ended.clone();
            }
        });
    }

    /// Whether the group has refused the member for good.
    pub(super) fn was_refused(&self) -> bool {
        self.refused.get()
    }

    /// Waits for a poll or a close, and writes down at once what happens meanwhile: a position that was reset may be committed in a poll that
    /// never returns.
    pub(super) async fn during<T>(
        &self,
        consumer: &Consumer<SimPlatform>,
        poll: impl Future<Output = T>,
    ) -> T {
        let mut polled = pin!(poll);
        poll_fn(|context| {
            let step = polled.as_mut().poll(context);
            self.note_events(consumer.take_events());
            step
        })
        .await
    }

    /// What the consumer went through besides.
    pub(super) fn note_events(&self, events: Vec<ConsumerEvent>) {
        for event in events {
            match event {
                ConsumerEvent::Reset { partition, from, to } => self.reset(&partition, from, to),
                ConsumerEvent::Truncated { partition, from, to } => self.reset(&partition, Some(from), to),
                ConsumerEvent::Committed { offsets, outcome, .. } => {
                    let commits = self.commits(&offsets);
                    self.committed(commits, &outcome);
                }
                ConsumerEvent::GroupFailed { error } => {
                    assert_ne!(error, ErrorCode::None, "a group that fails says why");
                    self.refused.set(true);
                    self.write(|life| life.refused = Some(error));
                }
                _ => {}
            }
        }
    }

    fn reset(&self, partition: &TopicPartition, from: Option<Offset>, to: Offset) {
        let Some(partition) = self.indexes.get(partition).copied() else { return };
        let at = self.load.handle.now();
        self.write(|life| life.resets.push(PositionReset { at, partition, from, to }));
    }
}
