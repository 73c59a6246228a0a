//! What a consumer knows of each partition it was assigned: position, fetched records, what is under way.
//!
//! Pure: it is told the time.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;

use super::ConsumedRecord;
use crate::epoch::LeaderEpoch;
use crate::id::{NodeId, TopicPartition};
use crate::indexed::IndexedMap;
use crate::offset::Offset;
use crate::record::{BatchError, CommittedOnly, Record, take_batch, take_legacy_message};
use crate::sorted::SortedSet;
use crate::time::Instant;

/// Where a consumer will read next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    /// The next offset.
    pub offset: Offset,
    /// Leader epoch of the last record read before it, or NONE.
    pub leader_epoch: LeaderEpoch,
}

/// Records that were fetched and not yet returned.
struct Fetched {
    records: VecDeque<ConsumedRecord>,
    /// The position when all are returned: behind the last batch, whether or not it held a last record.
    after: Position,
}

/// One assigned partition.
pub(super) struct Assigned {
    /// Where to read next; `None` until it was reset.
    pub(super) position: Option<Position>,
    /// The position that was out of range.
    pub(super) lost: Option<Offset>,
    /// The leader epoch in which the position is known to be part of the log; NONE if in none yet.
    pub(super) validated: LeaderEpoch,
    /// The follower to read from instead of the leader (KIP-392), the epoch of the leader that named it, and until when.
    preferred: Option<(NodeId, LeaderEpoch, Instant)>,
    /// The group is asked where it has come to: no position is made up meanwhile.
    pub(super) waits_for_committed: bool,
    /// Nothing is fetched or returned until it is resumed.
    pub(super) paused: bool,
    /// No reset: there is no position, and `auto.offset.reset=none` leaves that to the caller.
    pub(super) stuck: bool,
    /// The broker that was asked about its position and has not answered.
    pub(super) busy: Option<NodeId>,
    /// No request for it before this time, unless there is a leader of a later epoch than `failed_in`.
    pub(super) not_before: Instant,
    /// The leader epoch that was known at the last failure.
    pub(super) failed_in: LeaderEpoch,
    /// Counts assignments, seeks and questions: an answer to an older question is dropped.
    pub(super) generation: u64,
    /// How far it could read, according to the last fetch.
    pub(super) readable_end: Option<Offset>,
    fetched: Option<Fetched>,
}

impl Assigned {
    fn new(generation: u64, now: Instant) -> Self {
        Assigned {
            position: None,
            lost: None,
            validated: LeaderEpoch::NONE,
            preferred: None,
            waits_for_committed: false,
            paused: false,
            stuck: false,
            busy: None,
            not_before: now,
            failed_in: LeaderEpoch::NONE,
            generation,
            readable_end: None,
            fetched: None,
        }
    }

    /// The records from its position to the end that the last fetch reported.
    pub(super) fn lag(&self) -> Option<u64> {
        Some(u64::try_from(self.readable_end?.since(self.position?.offset)).unwrap_or(0))
    }

    /// Where to fetch, if a fetch makes sense now: there is a position and all that was fetched is returned.
    pub(super) fn fetch_offset(&self) -> Option<Offset> {
        if self.fetched.is_some() || self.paused {
            None
        } else {
            self.position.map(|position| position.offset)
        }
    }

    /// True if records were fetched that are not returned yet.
    pub(super) fn has_records(&self) -> bool {
        self.fetched.is_some()
    }

    /// True if the position must be asked for.
    pub(super) fn needs_reset(&self) -> bool {
        self.position.is_none() && !self.stuck && !self.waits_for_committed
    }

    /// The follower to read from now, if the leader of `epoch` named one and that is not too long ago. One that an
    /// earlier leader named may be out of sync by now.
    pub(super) fn preferred_replica(&self, epoch: LeaderEpoch, now: Instant) -> Option<NodeId> {
        let (broker, named_in, until) = self.preferred?;
        (named_in == epoch && now < until).then_some(broker)
    }

    /// Reads from `broker` until `until`, or until `epoch` ends.
    pub(super) fn prefer(&mut self, broker: NodeId, epoch: LeaderEpoch, until: Instant) {
        self.preferred = Some((broker, epoch, until));
    }

    /// Reads from the leader again. True if it read from `broker` before.
    pub(super) fn return_to_leader(&mut self, broker: NodeId) -> bool {
        let left = self.preferred.is_some_and(|(preferred, ..)| preferred == broker);
        if left {
            self.preferred = None;
        }
        left
    }

    /// True if the leader of `epoch` must be asked whether its log goes as far as the position does (KIP-320): the
    /// last record before it was read from an earlier leader.
    pub(super) fn needs_validation(&self, epoch: LeaderEpoch) -> bool {
        self.fetched.is_none()
            && epoch > self.validated
            && self.position.is_some_and(|position| position.leader_epoch != LeaderEpoch::NONE)
    }
}

/// All assigned partitions.
pub(super) struct Assignment {
    partitions: IndexedMap<TopicPartition, Assigned>,
    /// Partitions with fetched records, in the order the records came.
    ready: VecDeque<TopicPartition>,
    /// Partitions that may need another request than before, or are assigned no longer. Every change puts its partition here, so
    /// that a poll need not look at the others.
    changed: SortedSet<TopicPartition>,
    generations: u64,
}

impl Assignment {
    pub(super) fn new() -> Self {
        Assignment {
            partitions: IndexedMap::new(),
            ready: VecDeque::new(),
            changed: SortedSet::new(),
            generations: 0,
        }
    }

    /// Every partition counts as changed.
    pub(super) fn touch_all(&mut self) {
        self.changed.extend(self.partitions.keys().cloned());
    }

    /// Shows `look` every partition that has changed. Those for which it answers true are shown again next time.
    pub(super) fn look_at_changed(
        &mut self,
        mut look: impl FnMut(&TopicPartition, Option<&Assigned>) -> bool,
    ) {
        self.changed.retain(|partition| look(partition, self.partitions.get(partition)));
    }

    /// Replaces the assignment as the group says: new partitions wait for what the group has committed.
    pub(super) fn assign_waiting(&mut self, partitions: Vec<TopicPartition>, now: Instant) {
        let before = self.generations;
        self.assign(partitions, now);
        for assigned in self.partitions.values_mut().filter(|assigned| assigned.generation > before) {
            assigned.waits_for_committed = true;
        }
    }

    /// Replaces the assignment. Partitions that stay keep their position and what was fetched.
    pub(super) fn assign(&mut self, partitions: Vec<TopicPartition>, now: Instant) {
        self.generations += 1;
        self.touch_all();
        let partitions = BTreeSet::from_iter(partitions);
        self.partitions.retain(|partition, _| partitions.contains(partition));
        self.ready.retain(|partition| partitions.contains(partition));
        for partition in partitions {
            let generation = self.generations;
            self.partitions.get_or_insert_with(&partition, || Assigned::new(generation, now));
        }
        self.touch_all();
    }

    /// Moves the position; drops what was fetched. False if the partition is not assigned.
    pub(super) fn seek(
        &mut self,
        partition: &TopicPartition,
        position: Option<Position>,
        now: Instant,
    ) -> bool {
        self.generations += 1;
        let fresh = Assigned::new(self.generations, now);
        let Some(assigned) = self.get_mut(partition) else { return false };
        *assigned = Assigned { position, paused: assigned.paused, ..fresh };
        self.ready.retain(|ready| ready != partition);
        true
    }

    /// Neither fetches nor returns records of `partition` until it is resumed. False if it is not assigned.
    pub(super) fn pause(&mut self, partition: &TopicPartition) -> bool {
        let Some(assigned) = self.get_mut(partition) else { return false };
        assigned.paused = true;
        self.ready.retain(|ready| ready != partition);
        true
    }

    /// Ends a pause; what was fetched before it is returned. False if the partition is not assigned.
    pub(super) fn resume(&mut self, partition: &TopicPartition) -> bool {
        let Some(assigned) = self.get_mut(partition) else { return false };
        if std::mem::take(&mut assigned.paused) && assigned.fetched.is_some() {
            self.ready.push_back(partition.clone());
        }
        true
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Option<&Assigned> {
        self.partitions.get(partition)
    }

    /// The partition, if the question of `generation` is still of interest.
    pub(super) fn current(&mut self, partition: &TopicPartition, generation: u64) -> Option<&mut Assigned> {
        self.get_mut(partition).filter(|assigned| assigned.generation == generation)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&TopicPartition, &Assigned)> {
        self.partitions.iter()
    }

    /// Notes that `broker` is asked about `partition`; answers to earlier questions will be dropped. Gives the
    /// generation of the question.
    pub(super) fn ask(&mut self, partition: &TopicPartition, broker: NodeId) -> Option<u64> {
        self.generations += 1;
        let assigned = self.partitions.get_mut(partition)?;
        assigned.busy = Some(broker);
        assigned.generation = self.generations;
        Some(self.generations)
    }

    /// Leaves every partition without a position to the caller; gives those that were not left before, with the
    /// position each had.
    pub(super) fn strand(&mut self) -> Vec<(TopicPartition, Option<Offset>)> {
        let strand = |partition: &TopicPartition| {
            let assigned = self.partitions.get_mut(partition).filter(|assigned| assigned.needs_reset())?;
            assigned.stuck = true;
            Some((partition.clone(), assigned.lost))
        };
        self.changed.iter().filter_map(strand).collect()
    }

    pub(super) fn get_mut(&mut self, partition: &TopicPartition) -> Option<&mut Assigned> {
        if !self.changed.contains(partition) {
            self.changed.insert(partition.clone());
        }
        self.partitions.get_mut(partition)
    }

    /// Takes in the batches of a fetch. A broker returns whole batches: records below the position are dropped, and those that
    /// `committed` leaves out.
    ///
    /// # Errors
    /// The first batch that is wanted cannot be read.
    pub(super) fn take_in(
        &mut self,
        partition: &TopicPartition,
        bytes: Bytes,
        committed: Option<CommittedOnly>,
    ) -> Result<(), BatchError> {
        let Some(assigned) = self.get_mut(partition) else { return Ok(()) };
        let Some(position) = assigned.position else { return Ok(()) };
        let mut fetched = Fetched { records: VecDeque::new(), after: position };
        if let Err(problem) = read_batches(partition, bytes, position, committed, &mut fetched)
            && fetched.after == position
        {
            return Err(problem);
        }
        if fetched.records.is_empty() {
            assigned.position = Some(fetched.after);
        } else {
            assigned.fetched = Some(fetched);
            if !assigned.paused {
                self.ready.push_back(partition.clone());
            }
        }
        Ok(())
    }

    /// Returns up to `count` fetched records and moves the positions behind them.
    pub(super) fn take(&mut self, count: usize) -> Vec<ConsumedRecord> {
        let mut taken = Vec::new();
        while taken.len() < count {
            let Some(partition) = self.ready.front() else { break };
            let assigned = self.partitions.get_mut(partition).expect("ready partitions are assigned");
            let fetched = assigned.fetched.as_mut().expect("ready partitions have fetched records");
            let share = fetched.records.len().min(count - taken.len());
            if taken.is_empty() && share == fetched.records.len() {
                taken = std::mem::take(&mut fetched.records).into();
            } else {
                taken.extend(fetched.records.drain(..share));
            }
            if fetched.records.is_empty() {
                assigned.position = Some(fetched.after);
                assigned.fetched = None;
                self.changed.extend(self.ready.pop_front());
            } else if let Some(last) = taken.last() {
                assigned.position =
                    Some(Position { offset: last.offset.next(), leader_epoch: last.leader_epoch });
            }
        }
        taken
    }
}

/// Reads whole batches until the end or the first that is broken; `fetched` holds what came before it.
fn read_batches(
    partition: &TopicPartition,
    mut bytes: Bytes,
    position: Position,
    mut committed: Option<CommittedOnly>,
    fetched: &mut Fetched,
) -> Result<(), BatchError> {
    // No checksum covers the offset of a batch. Like Kafka's consumer, this one never goes back within one fetch.
    let mut next = position.offset;
    let mut keep = |records: &mut VecDeque<ConsumedRecord>, record: Record, leader_epoch| {
        let Record { offset, timestamp, key, value, headers } = record;
        if offset >= next {
            next = offset.next();
            let partition = partition.clone();
            records.push_back(ConsumedRecord {
                partition,
                offset,
                leader_epoch,
                timestamp,
                key,
                value,
                headers,
            });
        }
    };
    loop {
        if let Some(records) = take_legacy_message(&mut bytes) {
            for record in records? {
                if record.offset >= fetched.after.offset {
                    fetched.after =
                        Position { offset: record.offset.next(), leader_epoch: LeaderEpoch::NONE };
                    keep(&mut fetched.records, record, LeaderEpoch::NONE);
                }
            }
            continue;
        }
        let Some(batch) = take_batch(&mut bytes) else { return Ok(()) };
        let batch = batch?;
        let is_shown = committed.as_mut().map_or(!batch.is_control(), |committed| committed.shows(&batch));
        if batch.next_offset() <= position.offset {
            continue;
        }
        let leader_epoch = batch.leader_epoch();
        if is_shown {
            let complete = fetched.records.len();
            for record in batch.records()? {
                let record = record.inspect_err(|_| fetched.records.truncate(complete))?;
                keep(&mut fetched.records, record, leader_epoch);
            }
        }
        fetched.after = Position { offset: batch.next_offset(), leader_epoch };
    }
}
