//! The cluster as seen from outside: what its machines said, added up.
//!
//! Every event of every machine, and everything done to a process, is a [`Happening`]. The view keeps the state
//! they add up to (who leads, which ISR the controller committed, what each replica's log holds) and the list of
//! happenings a person may ask about. Checkers get each happening with the view as it is after it. Nothing here
//! reaches into a machine.
//!
//! The **ghost** is what no broker can know: the true high watermark of a partition, that is the furthest a
//! legitimate leader (the controller's, in its epoch) has ever committed, and the batches below it.

mod group;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Range, RangeInclusive};

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{BatchId, Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::log::{OWNER_FILE, directory_of};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::storage::FileName;
use tribunal_engine::time::Instant;

pub use group::{AcceptedCommit, Arrival, Assigned, Departure, Expiration, Gamble, GroupView, Rebalance};

use crate::scenario::Plan;

/// Something happened to a process or to the network.
#[derive(Clone, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the fields are the field's words; the variants say what happened")]
pub enum What {
    /// A machine said so.
    Event(Event),
    /// A process was started.
    Started,
    /// A process died; its machine lives.
    Crashed,
    /// A process ends because its disk failed. That it died is told next.
    DiskFailed,
    /// A process stopped in good order.
    Stopped,
    /// A machine lost power.
    PowerLost,
    /// A process stands still.
    Paused,
    /// It goes on.
    Resumed,
    /// A fault of the scenario began; `targets` are the brokers, controllers or clients it hit.
    FaultBegan { fault: String, action: String, targets: String },
    /// A fault of the scenario ended.
    FaultEnded { fault: String },
    /// A phase of the run began.
    Phase(Phase),
}

/// The phases of a run, in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    /// Processes start, topics are created.
    Boot,
    /// Clients work, faults strike.
    Load,
    /// Faults are over, load has stopped; the cluster must converge and serve.
    Settle,
    /// Fresh consumers read everything.
    FinalRead,
    /// Over.
    Done,
}

impl fmt::Display for Phase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Phase::Boot => "boot",
            Phase::Load => "load",
            Phase::Settle => "settle",
            Phase::FinalRead => "final read",
            Phase::Done => "done",
        })
    }
}

/// One thing that happened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Happening {
    /// True virtual time.
    pub at: Instant,
    /// The process it is about; `None` for what is about none.
    pub node: Option<NodeId>,
    /// What.
    pub what: What,
}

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

/// A replica as its own events describe it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaView {
    /// Its process runs.
    pub up: bool,
    /// The epoch it leads in, while it believes to lead.
    pub leads: Option<LeaderEpoch>,
    /// Its log, batch by batch.
    pub log: Vec<BatchId>,
    /// Where its log begins: what lay before was deleted, or never reached this replica.
    pub log_start: Offset,
    /// Its own high watermark.
    pub high_watermark: Offset,
}

impl ReplicaView {
    pub(crate) fn new() -> ReplicaView {
        let (log_start, high_watermark) = (Offset::ZERO, Offset::ZERO);
        ReplicaView { up: true, leads: None, log: Vec::new(), log_start, high_watermark }
    }

    /// Its log end offset.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.log.last().map_or(Offset::ZERO, |batch| batch.last.next()).max(self.log_start)
    }

    /// The batch that holds `offset`.
    #[must_use]
    pub fn batch_at(&self, offset: Offset) -> Option<&BatchId> {
        self.log.get(self.batches_before(offset)).filter(|batch| batch.base <= offset)
    }

    /// How many batches end before `offset`. Nearly all questions are about the newest ones: those are looked at first.
    pub(crate) fn batches_before(&self, offset: Offset) -> usize {
        let is_before = |batch: &BatchId| batch.last < offset;
        let old = self.log.len().saturating_sub(4);
        if self.log.get(old).is_some_and(is_before) {
            return old + self.log[old..].partition_point(is_before);
        }
        self.log.partition_point(is_before)
    }

    /// Its log is back and begins at `start`. Gives the batches before that which it had not deleted.
    fn lose_before(&mut self, start: Offset, at: Instant, broker: NodeId) -> Option<Cut> {
        let gone = self.batches_before(self.log_start)..self.batches_before(start);
        // Its high watermark begins there, and it tells of none that does not move.
        self.log_start = self.log_start.max(start);
        let lost = self.log.get(gone)?.to_vec();
        Some(Cut { at, broker, to: lost.first()?.base, lost, why: LOST_AT_RESTART.to_owned() })
    }

    fn cut(&mut self, end: Offset) {
        let kept = self.log.partition_point(|batch| batch.last < end);
        self.log.truncate(kept);
        self.log_start = self.log_start.min(end);
    }
}

/// Whether a batch holds that offset (of that epoch, if it is known).
pub(crate) fn holds(batch: &BatchId, offset: Offset, epoch: Option<LeaderEpoch>) -> bool {
    batch.base <= offset && offset <= batch.last && epoch.is_none_or(|epoch| batch.epoch == epoch)
}

/// An acknowledgement a leader gave.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acknowledgement {
    /// When.
    pub at: Instant,
    /// By whom.
    pub broker: NodeId,
    /// First offset.
    pub base: Offset,
    /// Last offset (inclusive).
    pub last: Offset,
    /// In which epoch.
    pub epoch: LeaderEpoch,
    /// For which acks.
    pub acks: Acks,
    /// With which committed ISR, as the leader knew it.
    pub isr: Vec<NodeId>,
}

/// A batch that a replica took into its log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Append {
    /// When.
    pub at: Instant,
    /// Whose log.
    pub broker: NodeId,
    /// The batch.
    pub batch: BatchId,
}

/// A replica's own high watermark moved.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HighWatermarkMove {
    /// When.
    pub at: Instant,
    /// Whose.
    pub broker: NodeId,
    /// To where.
    pub to: Offset,
}

/// Why a log was cut that was shorter when its broker came back: the bytes had not been synced.
pub const LOST_AT_RESTART: &str = "lost at restart";

/// A cut of a replica's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cut {
    /// When.
    pub at: Instant,
    /// Whose log.
    pub broker: NodeId,
    /// The batches that went.
    pub lost: Vec<BatchId>,
    /// The new log end offset.
    pub to: Offset,
    /// The truncation with its reason, or [`LOST_AT_RESTART`].
    pub why: String,
}

/// A log came back that begins later than its broker had noted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MissingStart {
    /// Its first batches, unless it had deleted them and has lost only the note. [`Cut::to`] is where they began.
    pub gone: Option<Cut>,
    /// All of it, with what it had deleted: what is lost if it counts as empty.
    pub whole: Cut,
}

/// Records were deleted from the start of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Deletion {
    /// When.
    pub at: Instant,
    /// Whose log.
    pub broker: NodeId,
    /// The first record that was left.
    pub log_start: Offset,
    /// The highest log start so far, on any replica.
    pub reached: Offset,
    /// What the replica had before it, by epoch. That of a deposed leader may be other records than the others had there.
    pub taken: BTreeMap<LeaderEpoch, RangeInclusive<Offset>>,
    /// The part of it that had been compacted. A replica that copied this part later has never had all of its records.
    pub compacted: Range<Offset>,
}

impl Deletion {
    /// The epoch of the record that it took at an offset.
    pub(crate) fn took(&self, offset: Offset) -> Option<LeaderEpoch> {
        if self.log_start <= offset {
            return None;
        }
        self.taken.iter().find(|(_, offsets)| offsets.contains(&offset)).map(|(epoch, _)| *epoch)
    }
}

/// Everything known of one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionView {
    /// `min.insync.replicas` of its topic.
    pub min_insync_replicas: usize,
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
        let mut truncations = self.cuts.iter().filter(|cut| cut.why != LOST_AT_RESTART && cut.at <= until);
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
    fn note_readable(&mut self, at: Instant, told: Offset) {
        let known = self.readable_end();
        let leader = self.legitimate_leader().map(|(_, leader)| leader.end());
        let end = known.max(told).min(leader.unwrap_or(told.max(known)));
        if end != known {
            self.readable.push((at, end));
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
        let truncations = self.cuts.iter().filter(|cut| cut.why != LOST_AT_RESTART);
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

    fn advance_ghost(&mut self) {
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
        self.committed_log.extend(fresh.take_while(|batch| batch.last < high_watermark));
        self.true_high_watermark = high_watermark;
    }
}

/// What a voter of the metadata quorum last said of itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoterView {
    /// What it is.
    pub role: QuorumRole,
    /// The highest epoch it knows.
    pub epoch: LeaderEpoch,
    /// Its process runs.
    pub up: bool,
}

/// A partition of one of the brokers' own topics had no leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leaderless {
    /// Which.
    pub partition: TopicPartition,
    /// From.
    pub from: Instant,
    /// To; `None` while it lasts.
    pub until: Option<Instant>,
}

/// A bit turned over on the disk of a node. No machine is told of that.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rot {
    /// When.
    pub at: Instant,
    /// On whose disk.
    pub node: NodeId,
    /// In which file.
    pub file: FileName,
}

impl Rot {
    /// Whether it struck the records of this log, on any broker.
    pub(crate) fn is_in_records(&self, log: &TopicPartition) -> bool {
        self.file.name.contains(".log") && self.file.directory == directory_of(log)
    }

    /// Whether it struck the file that says to which topic a broker's log belongs.
    pub(crate) fn is_in_topic_id(&self, log: &TopicPartition, broker: NodeId) -> bool {
        self.node == broker && &*self.file.name == OWNER_FILE && self.file.directory == directory_of(log)
    }
}

/// The cluster as seen from outside.
#[derive(Clone, Debug, Default)]
pub struct ClusterView {
    /// The partitions of the scenario.
    pub partitions: BTreeMap<TopicPartition, PartitionView>,
    /// Who leads each partition of the brokers' own topics (`__consumer_offsets`), as the controller has it. Little
    /// else is kept of them: guarantees are about the topics of the scenario.
    pub internal_leaders: BTreeMap<TopicPartition, Option<NodeId>>,
    /// When partitions of the brokers' own topics had no leader, by start.
    pub leaderless: Vec<Leaderless>,
    /// When one of those partitions got a leader that may lack what was committed, by time.
    pub internal_gambles: Vec<Gamble>,
    /// Every change of their leaders, ISRs and eligible leaders, damage, what replicas had when they came back, and what
    /// deposed leaders went on writing, in order. Of `__transaction_state` also where its leaders began, and how far they
    /// committed.
    pub internal_moves: Vec<Happening>,
    /// The voters of the metadata quorum.
    pub voters: BTreeMap<NodeId, VoterView>,
    /// The consumer groups, by id.
    pub groups: BTreeMap<String, GroupView>,
    /// When a partition of `__consumer_offsets` got or lost its coordinator, by time.
    pub coordinator_moves: Vec<Instant>,
    /// What a person may ask about, in order: everything but appends, acknowledgements, high watermarks and commits of
    /// metadata and of offsets.
    pub happenings: Vec<Happening>,
    /// Where bits rotted, by time.
    pub rot: Vec<Rot>,
    /// Whom faults hit and when, beyond their records.
    pub hits: super::fault::Hits,
}

impl ClusterView {
    /// The view of a cluster of which nothing is known but the partitions it is to have.
    #[must_use]
    pub fn of(plan: &Plan) -> ClusterView {
        let mut view = ClusterView { groups: GroupView::all(plan), ..ClusterView::default() };
        for topic in &plan.topics {
            for index in 0..topic.partitions {
                let partition = PartitionView::new(topic.config.min_insync_replicas);
                view.partitions.insert(TopicPartition::new(topic.name.as_str(), index), partition);
            }
        }
        view
    }

    /// How often a broker was unfenced; at boot, the number of brokers that are ready.
    #[must_use]
    pub fn unfenced(&self) -> usize {
        let unfenced = |what: &What| matches!(what, What::Event(Event::BrokerUnfenced { .. }));
        self.happenings.iter().filter(|happening| unfenced(&happening.what)).count()
    }

    /// How often a controller or a broker took a snapshot of the metadata in place of the metadata log.
    #[must_use]
    pub fn snapshots_loaded(&self) -> usize {
        let loaded = |what: &What| matches!(what, What::Event(Event::MetadataSnapshotLoaded { .. }));
        self.happenings.iter().filter(|happening| loaded(&happening.what)).count()
    }

    /// The group of a table of the scenario.
    #[must_use]
    pub fn group_of(&self, table: &str) -> Option<&GroupView> {
        self.groups.values().find(|group| group.table == table)
    }

    /// The controller that leads the metadata quorum in the highest epoch, if its process runs.
    #[must_use]
    pub fn active_controller(&self) -> Option<NodeId> {
        let leading = self.voters.iter().filter(|(_, voter)| voter.up && voter.role == QuorumRole::Leader);
        leading.max_by_key(|(_, voter)| voter.epoch).map(|(id, _)| *id)
    }

    /// Whether a log of the process failed at the disk since it started.
    #[must_use]
    pub fn has_failed_logs(&self, node: NodeId) -> bool {
        let own = self.happenings.iter().rev().filter(|happening| happening.node == Some(node));
        let mut told = own.filter_map(|happening| match happening.what {
            What::Event(Event::StorageFailed { .. }) => Some(true),
            What::Started => Some(false),
            _ => None,
        });
        told.next().unwrap_or(false)
    }

    /// When a phase of the run began.
    pub(crate) fn began(&self, phase: Phase) -> Option<Instant> {
        let is_it = |it: &&Happening| it.what == What::Phase(phase);
        // The search ends soon from the end that is nearer.
        let mut all = self.happenings.iter();
        if matches!(phase, Phase::Boot | Phase::Load) { all.find(is_it) } else { all.rfind(is_it) }
            .map(|it| it.at)
    }

    /// True if every partition is led with the controller's word.
    #[must_use]
    pub fn all_led(&self) -> bool {
        self.partitions.values().all(|partition| partition.legitimate_leader().is_some())
    }

    /// The partitions of the brokers' own topics that have no leader now.
    pub(crate) fn internal_without_leader(&self) -> impl Iterator<Item = &TopicPartition> {
        self.leaderless.iter().filter(|gap| gap.until.is_none()).map(|gap| &gap.partition)
    }

    /// Takes where a log begins that was just read back. No event tells that.
    pub(crate) fn take_start(&mut self, at: Instant, name: &TopicPartition, broker: NodeId, start: Offset) {
        let Some(partition) = self.partitions.get_mut(name) else { return };
        if let Some(replica) = partition.replicas.get_mut(&broker).filter(|it| it.log_start < start) {
            partition.taken_for_deleted.extend(replica.lose_before(start, at, broker));
            replica.high_watermark = replica.high_watermark.max(start);
        }
    }

    /// Takes one happening.
    pub fn take(&mut self, happening: &Happening) {
        if let What::Event(event) = &happening.what {
            if is_internal(event) {
                self.take_internal(happening.at, event);
                if let Event::Appended { partition, as_leader: true, .. } = event
                    && self.internal_leaders.get(partition).is_some_and(|leader| *leader != happening.node)
                {
                    self.internal_moves.push(happening.clone());
                }
                if let Event::BecameLeader { partition, .. } | Event::HighWatermark { partition, .. } = event
                    && partition.topic.as_str() == TopicName::TRANSACTION_STATE
                    && self.internal_leaders.get(partition) == Some(&happening.node)
                {
                    self.internal_moves.push(happening.clone());
                }
                if matches!(
                    event,
                    Event::LeaderElected { .. }
                        | Event::IsrChanged { .. }
                        | Event::EligibleLeadersChanged { .. }
                        | Event::LeaderAwaited { .. }
                        | Event::BatchDamaged { .. }
                        | Event::Recovered { .. }
                        | Event::RecoveryCut { .. }
                        | Event::ReplicaSetAside { .. }
                        | Event::LogShrank { .. }
                ) {
                    self.internal_moves.push(happening.clone());
                }
                return;
            }
            self.take_event(happening.at, happening.node, event);
            let frequent = matches!(
                event,
                Event::Appended { .. }
                    | Event::Acknowledged { .. }
                    | Event::HighWatermark { .. }
                    | Event::MetadataCommitted { .. }
                    | Event::OffsetCommitted { .. }
            );
            // `Recovered` follows, and says what a person wants to know.
            if frequent || matches!(event, Event::RecoveredEpoch { .. }) {
                return;
            }
        } else {
            self.take_process(happening);
        }
        self.happenings.push(happening.clone());
    }

    fn take_internal(&mut self, at: Instant, event: &Event) {
        let Event::LeaderElected { partition, leader, .. } = event else { return };
        let before = self.internal_leaders.insert(partition.clone(), *leader);
        match leader {
            None if before != Some(None) => {
                self.leaderless.push(Leaderless { partition: partition.clone(), from: at, until: None });
            }
            None => {}
            Some(_) => {
                let mut gaps = self.leaderless.iter_mut().rev();
                if let Some(gap) = gaps.find(|gap| gap.partition == *partition) {
                    gap.until.get_or_insert(at);
                }
            }
        }
        self.internal_gambles.extend(Gamble::of(at, event));
    }

    fn take_process(&mut self, happening: &Happening) {
        let Some(node) = happening.node else { return };
        if let Some(voter) = self.voters.get_mut(&node) {
            match happening.what {
                What::Crashed | What::PowerLost => voter.up = false,
                What::Started => *voter = VoterView { role: QuorumRole::Unattached, up: true, ..*voter },
                _ => {}
            }
        }
        for partition in self.partitions.values_mut() {
            let Some(replica) = partition.replicas.get_mut(&node) else { continue };
            match happening.what {
                What::Crashed | What::Stopped | What::PowerLost => {
                    replica.up = false;
                    replica.leads = None;
                    // It is not kept on disk.
                    replica.high_watermark = Offset::ZERO;
                }
                What::Started => replica.up = true,
                What::Event(_)
                | What::DiskFailed
                | What::Paused
                | What::Resumed
                | What::FaultBegan { .. }
                | What::FaultEnded { .. }
                | What::Phase(_) => {}
            }
        }
    }

    fn take_event(&mut self, at: Instant, node: Option<NodeId>, event: &Event) {
        if let (Event::QuorumRoleChanged { role, epoch, .. }, Some(node)) = (event, node) {
            self.voters.insert(node, VoterView { role: *role, epoch: *epoch, up: true });
        }
        // A deposed coordinator may finish reading the log after its successor has.
        let is_late = |group: &GroupView| {
            let home = group.home.map(|home| TopicPartition::new(TopicName::CONSUMER_OFFSETS, home.0));
            let leader = home.and_then(|home| *self.internal_leaders.get(&home)?);
            leader.is_some() && group.coordinator == leader && node != leader
        };
        if let Some(group) = group::group_of(event) {
            let group = self.groups.entry(group.to_owned()).or_default();
            if !(matches!(event, Event::GroupLoaded { .. }) && is_late(group)) {
                group.take(at, node, event, &self.partitions);
            }
            return;
        }
        if let Event::GroupsLoaded { partition, .. } = event {
            let moved = self.groups.values_mut().filter(|group| group.home == Some(partition.partition));
            moved.filter(|group| !is_late(group)).for_each(|group| group.moved(at, node));
        }
        if matches!(event, Event::GroupsLoaded { .. } | Event::GroupsResigned { .. }) {
            self.coordinator_moves.push(at);
        }
        let Some((name, node)) = partition_of(event).zip(node) else { return };
        let Some(partition) = self.partitions.get_mut(name) else { return };
        match event {
            Event::LeaderElected { leader, epoch, isr, .. } => {
                partition.committed = Some(Committed { leader: *leader, epoch: *epoch, isr: isr.clone() });
            }
            Event::IsrChanged { isr, .. } => {
                if let Some(committed) = &mut partition.committed {
                    committed.isr.clone_from(isr);
                }
            }
            // Words about who may lead, and about files that are gone: no replica has changed.
            Event::EligibleLeadersChanged { .. }
            | Event::LeaderAwaited { .. }
            | Event::LogShrank { .. }
            | Event::BatchDamaged { .. }
            | Event::ForeignSetAside { .. } => {}
            Event::Acknowledged { base, last, epoch, acks, isr, .. } => {
                let (base, last, epoch, acks, isr) = (*base, *last, *epoch, *acks, isr.clone());
                partition.acknowledgements.push(Acknowledgement {
                    at,
                    broker: node,
                    base,
                    last,
                    epoch,
                    acks,
                    isr,
                });
            }
            Event::RecoveryCut { at: start, reason: Event::MISSING_START, .. } => {
                note_missing_start(partition, at, node, *start);
            }
            Event::Truncated { to, .. } => cut(partition, at, node, *to, &event.to_string()),
            Event::Compacted { to, .. } => {
                partition.compacted_before = partition.compacted_before.max(*to);
            }
            Event::EmptyLogWentBack { to, .. } => {
                partition.replicas.entry(node).or_insert_with(ReplicaView::new).cut(*to);
            }
            Event::LogStart { log_start, .. } => {
                partition.log_start = partition.log_start.max(*log_start);
                let replica = partition.replicas.entry(node).or_insert_with(ReplicaView::new);
                let kept = replica.log.iter().skip(replica.batches_before(replica.log_start));
                let mut taken = BTreeMap::new();
                for batch in kept.take_while(|batch| batch.base < *log_start) {
                    let offsets = taken.entry(batch.epoch).or_insert(batch.base..=batch.last);
                    *offsets = *offsets.start()..=batch.last.min(log_start.plus(-1));
                }
                let compacted =
                    replica.log_start..(*log_start).min(replica.end()).min(partition.compacted_before);
                partition.deletions.push(Deletion {
                    at,
                    broker: node,
                    log_start: *log_start,
                    reached: partition.log_start,
                    taken,
                    compacted,
                });
                replica.log_start = *log_start;
                replica.high_watermark = replica.high_watermark.max(*log_start);
            }
            // The broker takes its log for another topic's. The replica stays, and `Recovered` says what it has lost.
            Event::ReplicaSetAside { .. } if self.rot.iter().any(|rot| rot.is_in_topic_id(name, node)) => {}
            Event::ReplicaRemoved { .. } | Event::ReplicaSetAside { .. } => {
                drop(partition.replicas.remove(&node));
            }
            Event::RecoveredEpoch { epoch, end, .. } => undo_cuts(partition, at, node, (*epoch, *end)),
            Event::Recovered { end, .. } => {
                let replica = partition.replicas.entry(node).or_insert_with(ReplicaView::new);
                replica.up = true;
                cut(partition, at, node, *end, LOST_AT_RESTART);
                if let Some(replica) = partition.replicas.get_mut(&node) {
                    replica.high_watermark = replica.log_start;
                }
            }
            _ => {
                match event {
                    Event::Appended { batch, .. } => {
                        partition.appends.push(Append { at, broker: node, batch: *batch });
                    }
                    Event::HighWatermark { high_watermark: to, .. } => {
                        partition.high_watermarks.push(HighWatermarkMove { at, broker: node, to: *to });
                    }
                    _ => {}
                }
                take_replica_event(partition.replicas.entry(node).or_insert_with(ReplicaView::new), event);
            }
        }
        partition.advance_ghost();
        if matches!(
            event,
            Event::Appended { as_leader: true, .. } | Event::BecameLeader { .. } | Event::IsrChanged { .. }
        ) {
            partition.most_unreplicated = partition.most_unreplicated.max(partition.unreplicated());
        }
        let before = partition.readable_end();
        match event {
            Event::HighWatermark { high_watermark, .. } => partition.note_readable(at, *high_watermark),
            Event::LeaderElected { .. } | Event::BecameLeader { .. } => {
                partition.note_readable(at, Offset::ZERO);
            }
            _ => return,
        }
        let after = partition.readable_end();
        if after != before {
            self.groups.values_mut().for_each(|group| group.end_moved(name, before, after));
        }
    }
}

fn take_replica_event(replica: &mut ReplicaView, event: &Event) {
    match event {
        Event::BecameLeader { epoch, .. } => replica.leads = Some(*epoch),
        Event::BecameFollower { .. } | Event::StorageFailed { .. } => replica.leads = None,
        Event::Appended { batch, .. } => replica.log.push(*batch),
        Event::HighWatermark { high_watermark, .. } => replica.high_watermark = *high_watermark,
        _ => {}
    }
}

fn cut(partition: &mut PartitionView, at: Instant, broker: NodeId, to: Offset, why: &str) {
    let Some(replica) = partition.replicas.get_mut(&broker) else { return };
    if to < replica.end() {
        let kept = replica.log.partition_point(|batch| batch.last < to);
        let lost = replica.log.get(kept..).unwrap_or_default().to_vec();
        replica.cut(to);
        partition.cuts.push(Cut { at, broker, lost, to, why: why.to_owned() });
    }
}

/// A log came back that has nothing before `start`.
fn note_missing_start(partition: &mut PartitionView, at: Instant, broker: NodeId, start: Offset) {
    let Some(replica) = partition.replicas.get_mut(&broker) else { return };
    let whole =
        Cut { at, broker, lost: replica.log.clone(), to: Offset::ZERO, why: LOST_AT_RESTART.to_owned() };
    partition.missing_starts.push(MissingStart { gone: replica.lose_before(start, at, broker), whole });
}

/// A log came back that ends at `end` with a batch of `epoch`. If its process ended before a cut was on disk, it has the batches
/// again that it had before that cut, and none that came after it.
fn undo_cuts(
    partition: &mut PartitionView,
    at: Instant,
    broker: NodeId,
    (epoch, end): (LeaderEpoch, Offset),
) {
    let Some(replica) = partition.replicas.get(&broker) else { return };
    let own =
        partition.appends.iter().rev().filter(|append| append.broker == broker).map(|append| append.batch);
    // From the last batch backwards: each followed the newest one that was appended before it and lies before it.
    let mut back: Vec<BatchId> = Vec::new();
    for batch in own.skip_while(|batch| (batch.epoch, batch.last.next()) != (epoch, end)) {
        if back.last().is_some_and(|next| batch.last >= next.base) {
            continue;
        }
        if replica.batch_at(batch.base) == Some(&batch) || batch.last < replica.log_start {
            break;
        }
        back.push(batch);
    }
    let Some(first) = back.last() else { return };
    cut(partition, at, broker, first.base, LOST_AT_RESTART);
    back.reverse();
    partition.appends.extend(back.iter().map(|batch| Append { at, broker, batch: *batch }));
    if let Some(replica) = partition.replicas.get_mut(&broker) {
        replica.log.extend(back);
    }
}

/// Whether an event is about a replica of one of the brokers' own topics. A disk that fails is about its machine.
#[must_use]
pub fn is_internal(event: &Event) -> bool {
    let internal = partition_of(event).is_some_and(|partition| partition.topic.is_internal());
    internal && !matches!(event, Event::StorageFailed { .. })
}

/// The partition an event is about.
#[must_use]
pub fn partition_of(event: &Event) -> Option<&TopicPartition> {
    match event {
        Event::BecameLeader { partition, .. }
        | Event::BecameFollower { partition, .. }
        | Event::Recovered { partition, .. }
        | Event::RecoveredEpoch { partition, .. }
        | Event::ReplicaRemoved { partition, .. }
        | Event::ReplicaSetAside { partition, .. }
        | Event::Appended { partition, .. }
        | Event::Truncated { partition, .. }
        | Event::Compacted { partition, .. }
        | Event::HighWatermark { partition, .. }
        | Event::LogStart { partition, .. }
        | Event::EmptyLogWentBack { partition, .. }
        | Event::IsrProposed { partition, .. }
        | Event::IsrCommitted { partition, .. }
        | Event::Acknowledged { partition, .. }
        | Event::Deduplicated { partition, .. }
        | Event::LeaderElected { partition, .. }
        | Event::IsrChanged { partition, .. }
        | Event::EligibleLeadersChanged { partition, .. }
        | Event::RecoveryCut { partition, .. }
        | Event::LogShrank { partition, .. }
        | Event::BatchDamaged { partition, .. }
        | Event::ForeignSetAside { partition, .. }
        | Event::LeaderAwaited { partition, .. }
        | Event::TransactionEnded { partition, .. }
        | Event::StorageFailed { partition } => Some(partition),
        Event::BrokerRegistered { .. }
        | Event::BrokerFenced { .. }
        | Event::BrokerUnfenced { .. }
        | Event::QuorumVoters { .. }
        | Event::QuorumLost { .. }
        | Event::MetadataLost { .. }
        | Event::MetadataAwaited { .. }
        | Event::MetadataRefused { .. }
        | Event::QuorumRoleChanged { .. }
        | Event::MetadataCommitted { .. }
        | Event::MetadataSnapshotWritten { .. }
        | Event::MetadataSnapshotLoaded { .. }
        | Event::MetadataRead { .. }
        | Event::LeadersAwaited { .. }
        | Event::ReplicasInSync
        | Event::LogsShrank { .. }
        | Event::BrokerShuttingDown { .. }
        | Event::ShutdownBegan { .. }
        | Event::ShutdownGranted { .. }
        | Event::GroupRebalanceBegan { .. }
        | Event::GroupMemberJoined { .. }
        | Event::GroupMemberLeft { .. }
        | Event::GroupAssigned { .. }
        | Event::GroupMemberOwns { .. }
        | Event::GroupStable { .. }
        | Event::OffsetCommitted { .. }
        | Event::OffsetsExpired { .. }
        | Event::GroupsLoaded { .. }
        | Event::GroupLoaded { .. }
        | Event::GroupRecordSkipped { .. }
        | Event::GroupsResigned { .. }
        | Event::TransactionDecided { .. }
        | Event::TransactionsLoaded { .. }
        | Event::TransactionsResigned { .. }
        | Event::ControllerSilent { .. }
        | Event::ConnectionClosed { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn a_replica_that_begins_where_the_leader_does_ends_there_too() {
        let mut sample = Sample::new();
        sample.append(2, 0, 9, 0, false);
        let partition = sample.partition.clone();
        sample.event(2, Event::LogStart { partition: partition.clone(), log_start: Offset(30) });
        let end_and_mark = |sample: &Sample| {
            let replica = &sample.view.partitions[&partition].replicas[&NodeId(2)];
            (replica.end(), replica.high_watermark)
        };
        assert_eq!(end_and_mark(&sample), (Offset(30), Offset(30)));
        sample.power_cycle(2, 30);
        assert_eq!(end_and_mark(&sample), (Offset(30), Offset(30)));
        sample.power_cycle(2, 10);
        assert_eq!(end_and_mark(&sample), (Offset(10), Offset(10)), "its new start was not on the disk");
    }

    #[test]
    fn a_cut_that_was_not_on_disk_is_undone_with_what_followed_it() {
        // Offsets 0 to 2 in epoch 0; cut to 1; offset 1 in epoch 1. Then the log comes back with this last epoch and end.
        let comes_back = |epoch: i32, end: i64| {
            let mut sample = Sample::new();
            (0..3).for_each(|offset| sample.append(2, offset, offset, 0, false));
            sample.truncate(2, 1);
            sample.append(2, 1, 1, 1, false);
            let partition = sample.partition.clone();
            sample.event(2, Event::RecoveredEpoch { partition, epoch: LeaderEpoch(epoch), end: Offset(end) });
            sample.power_cycle(2, end);
            let log = &sample.view.partitions[&sample.partition].replicas[&NodeId(2)].log;
            log.iter().map(|batch| (batch.base.0, batch.epoch.0)).collect::<Vec<_>>()
        };
        assert_eq!(comes_back(1, 2), [(0, 0), (1, 1)]);
        assert_eq!(comes_back(0, 1), [(0, 0)]);
        assert_eq!(comes_back(0, 2), [(0, 0), (1, 0)]);
        assert_eq!(comes_back(0, 3), [(0, 0), (1, 0), (2, 0)]);
    }
}
