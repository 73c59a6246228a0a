//! What a voter writes down of what is committed ([`QuorumMemory::CommittedNoted`]).
//!
//! Raft takes for granted that voters still have what they have said to have. Files can be cut or damaged while a voter is
//! down, and whole folders be replaced by older copies: then a majority may elect a leader that lacks committed records, and
//! the voter that still has them cuts them off. So each voter writes down the newest batch that it knows to be committed
//! (`metadata::committed`), and believes it after a restart:
//!
//! - **Its own log lacks the batch**: it has lost records. It does not stand for election, and its vote counts only if all
//!   voters agree, because what it has lost may be in one other log alone. When it has copied the log of a leader it is as
//!   good as before.
//! - **A candidate's log ends before the batch**: the voter objects. As long as no files are lost such a candidate has no
//!   majority, so an objection delays nobody else; with lost files it keeps a majority of old copies from winning. Who has
//!   just started therefore waits for all answers before it raises the epoch, or for one fetch timeout.
//! - **A leader's log lacks the batch**: the voter keeps its own and does not follow. An operator decides.
//!
//! Old copies of most voters can elect a leader while the voter that knows more is away, and commit something else after what
//! they have. Raft tells logs apart by the epochs of their records, and both histories may use the same ones. So a follower
//! first compares the last batch of its log with the leader's. And whoever is elected after a start without an answer from
//! every voter leaves out some epochs ([`EPOCH_GAP`]): what the others have written meanwhile has lower ones.
//!
//! [`QuorumMemory::CommittedNoted`]: crate::variant::QuorumMemory::CommittedNoted

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::role::{Answer, Compared, Role};
use super::{DiskWait, Quorum, QuorumError};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::event::{BatchId, Event};
use crate::id::NodeId;
use crate::machine::{Effect, Effects, Wakeup};
use crate::message::{SnapshotId, VoteRequest};
use crate::metadata::{COMMITTED_METADATA, CommittedNote};
use crate::offset::Offset;
use crate::record::batches;
use crate::storage::{DiskOp, FileName};
use crate::time::{Duration, Instant, Now};

/// Wait before a leader is asked again that lacks committed records.
const REFUSED_BACKOFF: Duration = Duration::from_secs(1);
/// So many elections in a row come to nothing before the voter says why.
const FRUITLESS_MAX: u32 = 10;

/// So many epochs at least, and less than ten times as many, are left out by a leader that may not know of every epoch there
/// was. The number is drawn, since this may happen to several old copies. There are enough epochs for 400 000 such starts.
const EPOCH_GAP: u64 = 1000;

/// So many batches at the end of the log are remembered. What is cut off in an election is hardly ever more.
pub(super) const LAST_BATCHES: usize = 100;

/// The answer to a candidate that lacks committed records.
const OBJECTION: ErrorCode = ErrorCode::OffsetOutOfRange;
/// Comes with a vote that counts only if all voters agree.
const WITH_ALL: ErrorCode = ErrorCode::KafkaStorageError;

/// What a voter remembers of what is committed.
#[derive(Debug)]
pub(super) struct Memory {
    /// What its log lacked at the start, until it has copied a leader's.
    lost: Option<BatchId>,
    note: CommittedNote,
    /// It has heard no leader since its start, or since somebody objected: all voters are asked before the epoch is raised.
    asks_all: bool,
    /// Elections in a row that came to nothing, and what each voter answered last.
    fruitless: u32,
    answers: BTreeMap<NodeId, Answer>,
    /// The epoch of the leader that it does not follow.
    refused: Option<LeaderEpoch>,
    /// That leader, and where its log parts from what is committed.
    lacking: Option<(NodeId, Offset)>,
    /// Voters whose logs part from its own below what is committed: they get no vote.
    parted: BTreeSet<NodeId>,
}

/// What a leader's answer says about the last batch of a follower's log.
pub(super) enum Comparison {
    /// The leader has it. So many batches of the answer are known.
    Same(usize),
    /// The leader has another one of the same epoch: the logs part there, or before.
    Parts(Offset),
    /// The leader has none of that epoch there. A fetch from the end of the log tells more.
    Unknown,
}

impl Memory {
    /// What was noted before the start, and whether the log that was read back still has it.
    pub(super) fn recovered(notes: bool, noted: Option<BatchId>, has_it: bool) -> Memory {
        Memory {
            lost: noted.filter(|_| !has_it),
            note: CommittedNote::new(noted),
            asks_all: notes,
            fruitless: 0,
            answers: BTreeMap::new(),
            refused: None,
            lacking: None,
            parted: BTreeSet::new(),
        }
    }

    /// It has lost committed records, and nobody has given them back yet.
    pub(super) fn has_lost(&self) -> bool {
        self.lost.is_some()
    }

    /// All voters have to answer before it raises the epoch.
    pub(super) fn asks_all(&self) -> bool {
        self.asks_all
    }

    /// The log of that voter holds something else than is committed.
    pub(super) fn parts_from(&self, voter: NodeId) -> bool {
        self.parted.contains(&voter)
    }

    /// A leader works.
    pub(super) fn led(&mut self) {
        (self.asks_all, self.fruitless) = (false, 0);
    }

    /// The disk takes no notes: it is not asked again.
    pub(super) fn stop_noting(&mut self) {
        self.note.pause();
    }

    /// A batch was handed out as committed.
    pub(super) fn committed(&mut self, batch: BatchId) {
        self.note.committed(batch);
    }

    /// A voter answered a candidate, or could not be reached.
    pub(super) fn answered(&mut self, voter: NodeId, answer: Answer) {
        self.asks_all |= answer == Answer::Objected;
        self.answers.insert(voter, answer);
    }
}

impl Quorum {
    fn notes_committed(&self) -> bool {
        self.settings.variant.quorum_memory.notes_committed()
    }

    /// Says at the start what its log has lost.
    pub(super) fn tell_lost(&self, effects: &mut Effects) {
        if let Some(lost) = self.memory.lost {
            effects.note(Event::MetadataLost { from: lost.last.next(), to: self.log.end_offset() });
        }
    }

    /// What lies before may be written down. What is not on the own disk yet could be lost without a fault, and a log that has lost
    /// something says nothing.
    fn notable(&self) -> Offset {
        let notes = self.notes_committed() && !self.memory.has_lost();
        if notes { self.log.progress().durable() } else { Offset::ZERO }
    }

    /// Writes down what is committed, if it is time.
    pub(super) fn note_committed(&mut self, now: Now, effects: &mut Effects) {
        let notable = self.notable();
        let Some(content) = self.memory.note.write(now.mono, notable) else { return };
        let file = FileName::new(self.log.directory(), COMMITTED_METADATA);
        let token = self.disk_token(DiskWait::Note);
        effects.push(Effect::Disk { token, op: DiskOp::Replace { file, content } });
    }

    /// When more can be written down.
    pub(super) fn note_wakeup(&self) -> Option<(Instant, Wakeup)> {
        self.memory.note.next_wakeup(self.notable()).map(|at| (at, Wakeup::Election))
    }

    /// The process is about to end: what is committed is written down now.
    pub(super) fn note_last(&mut self, now: Now, effects: &mut Effects) {
        self.memory.note.hurry();
        self.note_committed(now, effects);
    }

    /// True while it writes down what is committed.
    #[must_use]
    pub fn is_noting(&self) -> bool {
        self.disk.values().any(|wait| matches!(wait, DiskWait::Note))
    }

    /// The leader says how far it has committed, before anything of its answer is appended. With a record of its own epoch among
    /// that, it is all that was ever committed: a log that reaches so far is whole again.
    pub(super) fn regain(&mut self, committed: Offset) {
        let is_current = self.epoch_before(committed) == self.election.epoch;
        if is_current && committed <= self.log.end_offset() {
            self.memory.lost = None;
        }
    }

    /// The end of what this voter knows to be committed, and the epoch of the record before it.
    fn known_committed(&self) -> (LeaderEpoch, Offset) {
        let known = (self.epoch_before(self.high_watermark), self.high_watermark);
        self.memory.lost.map_or(known, |lost| known.max((lost.epoch, lost.last.next())))
    }

    /// Whether a candidate lacks what this voter knows to be committed.
    pub(super) fn objects_to(&self, request: &VoteRequest) -> bool {
        let (epoch, end) = self.known_committed();
        self.notes_committed() && (request.last_offset < end || request.last_epoch < epoch)
    }

    /// Whether a snapshot of the leader ends before what this voter knows to be committed, or in an earlier epoch.
    pub(super) fn lacks_committed(&self, snapshot: SnapshotId) -> bool {
        let known =
            SnapshotId { end_offset: self.high_watermark, epoch: self.epoch_before(self.high_watermark) };
        self.notes_committed() && (snapshot.end_offset < known.end_offset || snapshot.epoch < known.epoch)
    }

    /// The code that comes with a vote.
    pub(super) fn reservation(&self, objects: bool, granted: bool) -> ErrorCode {
        match (objects, granted) {
            (true, _) => OBJECTION,
            (false, true) if self.memory.has_lost() => WITH_ALL,
            (false, _) => ErrorCode::None,
        }
    }

    /// The epoch to be elected in.
    pub(super) fn next_epoch(&mut self) -> LeaderEpoch {
        let next = self.election.epoch.next();
        let voters = self.voter_count();
        let lacks_answers =
            matches!(&self.role, Role::Prospective { votes, .. } if votes.lacks_answers(voters));
        if !self.memory.asks_all() || !lacks_answers || voters == 1 {
            return next;
        }
        let gap = EPOCH_GAP + self.settings.rng.below(9 * EPOCH_GAP);
        LeaderEpoch(next.0.saturating_add(i32::try_from(gap).unwrap_or(0)))
    }

    /// Whether the epoch has another leader than this voter knows. It has one only, unless there are two histories: then the
    /// one that is told of works.
    pub(super) fn has_another_leader(&self, leader: NodeId) -> bool {
        let Role::Follower(following) = &self.role else { return false };
        self.notes_committed() && !following.fetched && following.leader != leader
    }

    /// Whether it does not follow the leader of this epoch.
    pub(super) fn refuses(&self) -> bool {
        self.memory.refused == Some(self.election.epoch)
    }

    /// Where the next fetch begins, and the epoch of the record before: first with the last batch, to compare it, and then at the
    /// end of the log.
    pub(super) fn fetch_position(&mut self) -> (Offset, LeaderEpoch) {
        let known = self.last_batches.back().copied();
        let known = known.filter(|last| self.notes_committed() && last.base >= self.log.start_offset());
        if let Role::Follower(following) = &mut self.role
            && following.compared != Compared::Done
        {
            following.compared = known.map_or(Compared::Done, Compared::Asked);
            if let Some(last) = known {
                return (last.base, self.epoch_before(last.base));
            }
        }
        (self.log.end_offset(), self.last_epoch())
    }

    /// A batch is at the end of the log now.
    pub(super) fn remember(&mut self, batch: BatchId) {
        self.last_batches.push_back(batch);
        if self.last_batches.len() > LAST_BATCHES {
            self.last_batches.pop_front();
        }
    }

    /// The leader has no records where the last batch of this voter begins: what that means, a fetch from the end of the log tells.
    /// False if no batch was asked for.
    pub(super) fn gives_comparison_up(&mut self) -> bool {
        let Role::Follower(following) = &mut self.role else { return false };
        matches!(std::mem::replace(&mut following.compared, Compared::Done), Compared::Asked(_))
    }

    /// The log was cut, and ends with another batch.
    pub(super) fn compare_again(&mut self) {
        if let Role::Follower(following) = &mut self.role {
            following.compared = Compared::NotYet;
        }
    }

    /// Compares the first batch that the leader sent with the last one of the own log, if it was asked for that.
    pub(super) fn compare(&mut self, records: &Bytes) -> Comparison {
        let Role::Follower(following) = &mut self.role else { return Comparison::Unknown };
        let Compared::Asked(last) = std::mem::replace(&mut following.compared, Compared::Done) else {
            return Comparison::Same(0);
        };
        match batches(records.clone()).next().and_then(Result::ok).map(|batch| batch.id()) {
            Some(first) if first == last => Comparison::Same(1),
            Some(first) if first.epoch == last.epoch => {
                following.compared = Compared::NotYet;
                Comparison::Parts(last.base)
            }
            _ => Comparison::Unknown,
        }
    }

    /// Whoever objects has the better log, and stands soon itself.
    pub(super) fn stand_soon(&mut self, now: Now) {
        let soon = self.election_deadline(now);
        match &mut self.role {
            Role::Unattached { until } => *until = soon.min(*until),
            Role::Follower(following) if !following.fetched => following.until = soon.min(following.until),
            _ => {}
        }
    }

    /// No leader was found in time, again: says why, once, if logs are the reason.
    pub(super) fn note_fruitless(&mut self, effects: &mut Effects) {
        self.memory.fruitless = self.memory.fruitless.saturating_add(1);
        if self.memory.fruitless != FRUITLESS_MAX || !self.notes_committed() {
            return;
        }
        let answers = &self.memory.answers;
        let of = |answer| answers.iter().filter(move |(_, given)| **given == answer).map(|(voter, _)| *voter);
        let ahead: BTreeSet<NodeId> =
            of(Answer::Objected).chain(self.memory.parted.iter().copied()).collect();
        // With a new disk it does not know what it has lost, but others do.
        let lacks_all = self.log.end_offset() == Offset::ZERO && !ahead.is_empty();
        let own = (self.memory.has_lost() || lacks_all).then_some(self.settings.node);
        let damaged: Vec<NodeId> = of(Answer::GrantedWithAll).chain(own).collect();
        let (ahead, silent): (Vec<_>, Vec<_>) = (ahead.into_iter().collect(), of(Answer::None).collect());
        if !damaged.is_empty() || !ahead.is_empty() {
            effects.note(Event::MetadataAwaited { damaged, ahead, silent });
        }
    }

    /// Why a voter that notes nothing must not go on: its leader lacks what is committed. Kafka's ends its process, too, and
    /// follows after the next start, since it has forgotten its high watermark by then.
    pub(crate) fn lost_by_leader(&self) -> Option<QuorumError> {
        let (leader, to) = self.memory.lacking.filter(|_| !self.notes_committed())?;
        let directory = format!("{} of controller {leader}", self.log.directory());
        Some(QuorumError::Lost { directory, from: self.high_watermark, to })
    }

    /// The leader has less than is committed: its log is an old copy, or was cut. This voter keeps its own.
    pub(super) fn refuse_leader(&mut self, now: Now, to: Offset, effects: &mut Effects) {
        let (epoch, from) = (self.election.epoch, self.high_watermark);
        let Role::Follower(following) = &mut self.role else { return };
        following.pause_until = now.mono.after(REFUSED_BACKOFF);
        self.memory.parted.insert(following.leader);
        self.memory.lacking = Some((following.leader, to));
        if self.memory.refused.replace(epoch) != Some(epoch) {
            effects.note(Event::MetadataRefused { controller: following.leader, from, to });
        }
    }
}

impl Answer {
    /// What an answer to a candidate means.
    pub(super) fn of(error: ErrorCode, granted: bool) -> Answer {
        match (error, granted) {
            (ErrorCode::None, true) => Answer::Granted,
            (ErrorCode::None, false) => Answer::Rejected,
            (WITH_ALL, true) => Answer::GrantedWithAll,
            (OBJECTION, false) => Answer::Objected,
            _ => Answer::None,
        }
    }
}
