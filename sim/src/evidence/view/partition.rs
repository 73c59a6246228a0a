//! One partition of the scenario: its replicas, their history, and the questions that can be asked of it.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::BatchId;
use tribunal_engine::id::NodeId;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::{Acknowledgement, Append, Cut, Deletion, HighWatermarkMove, MissingStart, ReplicaView, holds};
use crate::evidence::list::keep;

/// What the controller has committed about a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Committed {
    /// Its leader.
    pub leader: Option<NodeId>,
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    /// The ISR.
    pub isr: Vec<NodeId>,
}

/// Everything known of one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionView {
    /// `min.insync.replicas` of its topic.
    pub min_insync_replicas: usize,
    /// If that has changed, it is the lowest value so far and this is the highest.
    pub highest_min_insync_replicas: usize,
    /// What the controller has committed.
    pub committed: Option<Committed>,
    /// Its replicas.
    pub replicas: BTreeMap<NodeId, ReplicaView>,
    /// The ghost: the furthest a legitimate leader has committed.
    pub true_high_watermark: Offset,
    /// The ghost: the batches below it, as the leader had them when it committed them.
    pub committed_log: Vec<BatchId>,
    /// Every acknowledgement.
    pub acknowledgements: Vec<Acknowledgement>,
    /// Every append, by time: with `cuts` it tells what a replica held at any moment.
    pub appends: Vec<Append>,
    /// Every move of a replica's high watermark, by time.
    pub high_watermarks: Vec<HighWatermarkMove>,
    /// How far clients can read, from when on: the high watermark, less what was given up when a replica that lacked it
    /// was made leader.
    pub readable: Vec<(Instant, Offset)>,
    /// Every cut.
    pub cuts: Vec<Cut>,
    /// The logs that came back without their start, by time.
    pub missing_starts: Vec<MissingStart>,
    /// The batches that brokers took for deleted at a boot, though they had not deleted them. [`Cut::to`] is where these began.
    pub taken_for_deleted: Vec<Cut>,
    /// Some replica was compacted up to here: below it replicas may hold different parts of the same log.
    pub compacted_before: Offset,
    /// The first record that every replica may still have: what lay before was deleted.
    pub log_start: Offset,
    /// What was deleted from the start of a replica's log, by time.
    pub deletions: Vec<Deletion>,
    /// The most records that no in-sync replica but the leader had at one time; `None` before there was a leader.
    pub most_unreplicated: Option<i64>,
}

impl PartitionView {
    /// When the readable end went back, and to where: from there on offsets may be other records'.
    pub(crate) fn setbacks(&self) -> impl Iterator<Item = (Instant, Offset)> {
        self.readable.windows(2).filter(|two| two[1].1 < two[0].1).map(|two| two[1])
    }

    /// Whether a replica had cut a record by `until` to follow a leader that did not have it: from then on its offset is
    /// another record's. Not if it has the record again: the cut was undone, or a later leader had it.
    pub(crate) fn was_truncated(&self, offset: Offset, epoch: LeaderEpoch, until: Instant) -> bool {
        let covers = |batch: &BatchId| holds(batch, offset, Some(epoch));
        let mut truncations = self.cuts.iter().filter(|cut| cut.why.is_some() && cut.at <= until);
        let is_back = |cut: &Cut| {
            let later = self.appends.iter().skip(self.appends.partition_point(|append| append.at < cut.at));
            let mut later = later.take_while(|append| append.at <= until);
            later.any(|append| append.broker == cut.broker && covers(&append.batch))
        };
        let is_overruled = |cut: &Cut| self.acknowledged_again(offset, epoch).is_some_and(|at| cut.at < at);
        truncations
            .any(|cut| cut.to <= offset && cut.lost.iter().any(covers) && !is_back(cut) && !is_overruled(cut))
    }

    /// When a record was last acknowledged by a leader that had it, and that is later than all who wrote at its offset. One unclean
    /// election brings back what another gave up, and the leader knows the retry.
    fn acknowledged_again(&self, offset: Offset, epoch: LeaderEpoch) -> Option<Instant> {
        let written = self.appends.iter().filter(|append| holds(&append.batch, offset, None));
        let newest = written.map(|append| append.batch.epoch).max()?;
        let had_it = |given: &Acknowledgement| {
            self.held(given.broker, offset, given.at).is_some_and(|append| append.batch.epoch == epoch)
        };
        let mut all = self.acknowledgements_between(offset, Instant::START, None);
        all.find(|given| given.epoch > newest && had_it(given)).map(|given| given.at)
    }

    /// The first deletion that went past an offset, and all later ones. Each record asks, and a long run has thousands before that one.
    pub(crate) fn deletions_past(&self, offset: Offset) -> &[Deletion] {
        &self.deletions[self.deletions.partition_point(|one| one.reached <= offset)..]
    }

    /// Whether the start of some replica's log had gone past an offset by a time.
    pub(crate) fn was_deleted(&self, offset: Offset, by: Instant) -> bool {
        self.deletions_past(offset).first().is_some_and(|first| first.at <= by)
    }

    /// The first deletion since a time that took the record at `offset`, which is of `epoch` if that is known.
    pub(crate) fn deletion_of(
        &self,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
        since: Instant,
    ) -> Option<&Deletion> {
        let past = self.deletions_past(offset);
        let mut later = past[past.partition_point(|one| one.at < since)..].iter();
        let was_committed = || self.committed_log.iter().any(|batch| holds(batch, offset, epoch));
        let took = |one: &Deletion| match one.took(offset) {
            None => one.compacted.contains(&offset) && was_committed(),
            had => had == epoch,
        };
        let found = later.find(|one| one.log_start > offset && (epoch.is_none() || took(one)))?;
        let was_given_up = |epoch| {
            self.was_truncated(offset, epoch, found.at)
                || self.was_replaced(offset, epoch, found.at)
                    && self.acknowledged_again(offset, epoch).is_none()
        };
        (!epoch.is_some_and(was_given_up)).then_some(found)
    }

    /// Whether a record of a later epoch had been committed and deleted at the offset of this one by `until`. Below the start of a
    /// leader's log nothing is cut, so a deposed leader keeps its own record there, and deletes it later.
    pub(crate) fn was_replaced(&self, offset: Offset, epoch: LeaderEpoch, until: Instant) -> bool {
        self.deletions_past(offset)
            .iter()
            .take_while(|one| one.at <= until)
            .any(|one| one.took(offset) > Some(epoch))
    }

    /// The append by which a replica had a batch at `offset` at a time; none if it had cut that place since.
    pub(crate) fn held(&self, broker: NodeId, offset: Offset, at: Instant) -> Option<&Append> {
        let until = self.appends.partition_point(|append| append.at <= at);
        let mut earlier = self.appends.get(..until)?.iter();
        let last = earlier.rfind(|append| append.broker == broker && holds(&append.batch, offset, None))?;
        let took_it =
            |cut: &Cut| cut.broker == broker && last.at < cut.at && cut.at <= at && cut.to <= offset;
        (!self.cuts.iter().any(took_it)).then_some(last)
    }

    /// A partition nothing is known of.
    #[must_use]
    pub fn new(min_insync_replicas: usize) -> PartitionView {
        PartitionView {
            min_insync_replicas,
            highest_min_insync_replicas: min_insync_replicas,
            committed: None,
            replicas: BTreeMap::new(),
            true_high_watermark: Offset::ZERO,
            committed_log: Vec::new(),
            acknowledgements: Vec::new(),
            appends: Vec::new(),
            high_watermarks: Vec::new(),
            readable: Vec::new(),
            cuts: Vec::new(),
            missing_starts: Vec::new(),
            taken_for_deleted: Vec::new(),
            compacted_before: Offset::ZERO,
            most_unreplicated: None,
            log_start: Offset::ZERO,
            deletions: Vec::new(),
        }
    }

    /// How far clients can read.
    #[must_use]
    pub fn readable_end(&self) -> Offset {
        self.readable.last().map_or(Offset::ZERO, |(_, end)| *end)
    }

    /// A replica has told of a high watermark, or there is a leader.
    pub(super) fn note_readable(&mut self, at: Instant, told: Offset) {
        let known = self.readable_end();
        let leader = self.legitimate_leader().map(|(_, leader)| leader.end());
        let end = known.max(told).min(leader.unwrap_or(told.max(known)));
        if end != known {
            keep(&mut self.readable, (at, end));
        }
    }

    /// The replica that leads with the controller's word: its leader, alive, in its epoch.
    #[must_use]
    pub fn legitimate_leader(&self) -> Option<(NodeId, &ReplicaView)> {
        let committed = self.committed.as_ref()?;
        let leader = committed.leader?;
        let replica = self.replicas.get(&leader)?;
        (replica.up && replica.leads == Some(committed.epoch)).then_some((leader, replica))
    }

    /// Records that no in-sync replica but the leader has.
    #[must_use]
    pub fn unreplicated(&self) -> Option<i64> {
        let (leader, replica) = self.legitimate_leader()?;
        let others = self.committed.as_ref()?.isr.iter().filter(|member| **member != leader);
        let furthest = others.filter_map(|member| self.replicas.get(member)).map(ReplicaView::end).max();
        Some(replica.end().since(furthest.unwrap_or(Offset::ZERO)).max(0))
    }

    /// Records that replicas have cut so far to follow a leader.
    #[must_use]
    pub fn truncated(&self) -> i64 {
        let truncations = self.cuts.iter().filter(|cut| cut.why.is_some());
        truncations.flat_map(|cut| &cut.lost).map(|batch| batch.last.since(batch.base) + 1).sum()
    }

    /// The broker's side of an acknowledgement of `offset` that a client got at `completed`: the last one given
    /// until then.
    #[must_use]
    pub fn acknowledgement(&self, offset: Offset, completed: Option<Instant>) -> Option<&Acknowledgement> {
        self.acknowledgements_between(offset, Instant::START, completed).next()
    }

    /// All that were given for `offset` between the two, the last first.
    pub(crate) fn acknowledgements_between(
        &self,
        offset: Offset,
        invoked: Instant,
        completed: Option<Instant>,
    ) -> impl Iterator<Item = &Acknowledgement> {
        let until = |given: &Acknowledgement| completed.is_none_or(|completed| given.at <= completed);
        let given = self.acknowledgements.get(..self.acknowledgements.partition_point(until));
        let given = given.unwrap_or_default().iter().rev().take_while(move |given| given.at >= invoked);
        given.filter(move |given| given.base <= offset && offset <= given.last)
    }

    /// From where on neither retention nor compaction has removed anything.
    pub(crate) fn whole_from(&self) -> Offset {
        self.log_start.max(self.compacted_before)
    }

    /// Whether a replica was compacted.
    #[must_use]
    pub fn is_compacted(&self) -> bool {
        self.compacted_before > Offset::ZERO
    }

    /// Whether two batches at one place are the same one, as far as compaction leaves it: there fewer records of it may
    /// be left, and its checksum is another.
    #[must_use]
    pub fn are_one(&self, one: &BatchId, other: &BatchId) -> bool {
        let place = |batch: &BatchId| (batch.base, batch.last, batch.epoch);
        one == other || (place(one) == place(other) && one.base < self.compacted_before)
    }

    pub(super) fn advance_ghost(&mut self) {
        let Some(committed) = &self.committed else { return };
        let min = self.min_insync_replicas.min(self.replicas.len().max(1));
        if committed.isr.len() < min {
            return;
        }
        let Some((broker, leader)) = self.legitimate_leader() else { return };
        if leader.high_watermark <= self.true_high_watermark {
            return;
        }
        let high_watermark = leader.high_watermark;
        let from = leader.batches_before(self.true_high_watermark);
        let fresh = self.replicas[&broker].log.iter().skip(from);
        fresh
            .take_while(|batch| batch.last < high_watermark)
            .for_each(|batch| keep(&mut self.committed_log, *batch));
        self.true_high_watermark = high_watermark;
    }
}
