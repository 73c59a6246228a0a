//! The follower of a partition: where it fetches from, and what it does with what it gets.
//!
//! A response counts only if the replica still is what it was when it asked: same epoch, same end. A late answer
//! must not truncate or extend a log that has moved on (KAFKA-13207).

use super::{Replica, Role};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::event::{Event, TruncationReason};
use crate::id::NodeId;
use crate::log::LogIo;
use crate::machine::Effects;
use crate::message::{DivergingEpoch, FetchPartition, FetchedPartition};
use crate::offset::Offset;
use crate::record::{BatchHead, batches};
use crate::time::{Duration, Instant, Now};
use crate::variant::{Guard, LastResort, Reconciliation, Truncation};

/// A replica that copies a leader.
#[derive(Clone, Copy, Debug)]
pub struct Follower {
    leader: Option<NodeId>,
    /// It does not fetch before this.
    pause_until: Instant,
    /// Its log was compared with the leader's and agreed. Only variants that compare once ask for it.
    reconciled: bool,
    /// It had everything that was committed when it last heard from its leader.
    caught_up: bool,
    /// Where the leader has sent something that is damaged.
    damaged_at: Option<Offset>,
    /// Where this leader made it cut records last.
    cut_at: Option<Offset>,
}

/// The state of a follower when it asked; an answer to another state is void.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchPosition {
    /// The leader epoch it fetched in.
    pub epoch: LeaderEpoch,
    /// The first offset it asked for.
    pub offset: Offset,
}

impl Follower {
    pub(super) fn waiting() -> Follower {
        Follower::of(None, Instant::START, false)
    }

    pub(super) fn of(leader: Option<NodeId>, now: Instant, reconciled: bool) -> Follower {
        Follower { leader, pause_until: now, reconciled, caught_up: false, damaged_at: None, cut_at: None }
    }

    /// True if its log was compared with that of `leader` in an earlier epoch.
    pub(super) fn has_reconciled_with(&self, leader: Option<NodeId>) -> bool {
        self.reconciled && self.leader == leader
    }

    /// Whom it copies; nobody while the partition has no leader.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// Whether it had everything that was committed when it last heard from its leader in this epoch.
    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        self.caught_up
    }

    /// When it may fetch again.
    #[must_use]
    pub fn pause_until(&self) -> Instant {
        self.pause_until
    }
}

impl Replica {
    /// What to ask the leader for; `None` while writes of this log are under way, since only what is written may
    /// be claimed.
    #[must_use]
    pub fn fetch_position(&self) -> Option<FetchPosition> {
        self.follower()?.leader?;
        let progress = self.log.progress();
        (progress.submitted() == progress.accepted() && !self.log.is_cutting() && !self.log.is_restarting())
            .then(|| FetchPosition { epoch: self.leader_epoch, offset: progress.accepted() })
    }

    /// The fetch for a position.
    #[must_use]
    pub fn fetch_request(&self, position: FetchPosition, max_bytes: i32) -> FetchPartition {
        let last_fetched_epoch = if self.compares_logs() {
            self.log.latest_epoch().unwrap_or(LeaderEpoch::NONE)
        } else {
            LeaderEpoch::NONE
        };
        FetchPartition {
            partition: self.partition().partition,
            current_leader_epoch: position.epoch,
            fetch_offset: position.offset,
            last_fetched_epoch,
            log_start_offset: self.log.start_offset(),
            max_bytes,
        }
    }

    /// True if the next fetch tells the leader the epoch of the last record, so that it can find a divergence.
    fn compares_logs(&self) -> bool {
        let variant = self.settings.variant;
        let reconciled = self.follower().is_some_and(|follower| follower.reconciled);
        variant.truncation != Truncation::ToHighWatermark
            && (variant.reconciliation == Reconciliation::EveryFetch || !reconciled)
    }

    fn reconciled(&mut self) {
        if let Role::Follower(follower) = &mut self.role {
            follower.reconciled = true;
        }
    }

    /// Stops fetching for a while after a failure.
    pub fn pause_fetching(&mut self, until: Instant) {
        if let Role::Follower(follower) = &mut self.role {
            follower.pause_until = until;
        }
    }

    /// Takes the leader's answer. Truncation comes before the high watermark is touched: otherwise a divergent
    /// tail would count as committed for a moment (KAFKA-14704).
    pub fn on_fetched(
        &mut self,
        now: Now,
        asked: FetchPosition,
        fetched: &FetchedPartition,
        backoff: Duration,
        io: &mut LogIo,
        effects: &mut Effects,
    ) {
        let late = self.fetch_position() != Some(asked);
        if late && self.settings.variant.late_response_check == Guard::On {
            return;
        }
        if let Some(diverging) = fetched.diverging_epoch.filter(|_| !fetched.error.is_error()) {
            let from = self.log.end_offset();
            self.on_divergence(diverging, io, effects);
            // What it has copied from this leader parts from the leader's own log only if a batch there has a damaged offset.
            let to = self.log.end_offset();
            if let Role::Follower(follower) = &mut self.role
                && to < from
                && follower.cut_at.replace(to) == Some(to)
            {
                self.note_damage(effects);
                self.pause_fetching(now.mono.after(backoff));
            }
            return;
        }
        if late {
            return;
        }
        // The leader has deleted all that we have, or we have nothing, and its log ends before the place where ours would
        // begin: without a record there is no epoch by which it could tell us.
        let leader_start = fetched.log_start_offset;
        let empty = self.log.start_offset() == self.log.end_offset() && leader_start >= Offset::ZERO;
        if fetched.error == ErrorCode::OffsetOutOfRange && (leader_start > self.log.end_offset() || empty) {
            let (partition, from) = (self.partition().clone(), self.log.end_offset());
            if leader_start < from {
                effects.note(Event::EmptyLogWentBack { partition, from, to: leader_start });
            }
            return self.restart_at(leader_start, io, effects);
        }
        // The leader's log starts in the middle of a batch, and we have cut ours to there: only an empty log can take that batch.
        if !empty
            && leader_start == self.log.end_offset()
            && BatchHead::read(&fetched.records)
                .is_ok_and(|head| head.is_some_and(|it| it.base < leader_start))
        {
            return self.restart_at(leader_start, io, effects);
        }
        // Files that are missing at the start of a log come back only with all of it.
        let is_strict = self.settings.variant.last_resort == LastResort::LongestLog;
        if is_strict
            && self.log.lacks_start()
            && (Offset::ZERO..self.log.start_offset()).contains(&leader_start)
        {
            let (partition, from) = (self.partition().clone(), self.log.end_offset());
            effects.note(Event::LogShrank { partition, from, to: leader_start });
            return self.restart_at(leader_start, io, effects);
        }
        if fetched.error.is_error() {
            // Epoch errors say that metadata is on its way to one of us; the others too are retried.
            return self.pause_fetching(now.mono.after(backoff));
        }
        self.reconciled();
        let is_copied = self.copy(fetched, io, effects);
        self.log.end_fetch(io);
        if !is_copied {
            // The leader sent something that does not fit: ask again later rather than guess.
            return self.pause_fetching(now.mono.after(backoff));
        }
        let caught_up = fetched.high_watermark <= self.log.end_offset();
        if let Role::Follower(follower) = &mut self.role {
            follower.caught_up = caught_up;
        }
        // A follower's high watermark follows its leader's, also back (kafka.md 3.1).
        let high_watermark = fetched.high_watermark.min(self.log.end_offset()).max(self.log.start_offset());
        self.set_high_watermark(high_watermark, effects);
        self.follow_log_start(fetched.log_start_offset, io, effects);
    }

    /// Appends the batches of a fetch. False if it stops at one that is damaged or out of place.
    fn copy(&mut self, fetched: &FetchedPartition, io: &mut LogIo, effects: &mut Effects) -> bool {
        // If the logs were not compared, an older epoch or offset may only mean that they differ.
        let is_compared = self.compares_logs();
        let mut all = batches(fetched.records.clone());
        for batch in &mut all {
            // No checksum covers the epoch. One that has not begun yet would keep this replica from ever writing
            // as the leader. Kafka does not take such a batch either (KAFKA-18723).
            let batch = batch
                .ok()
                .filter(|batch| self.check_epoch(batch.leader_epoch()) != Err(ErrorCode::UnknownLeaderEpoch));
            let Some(batch) = batch else {
                self.note_damage(effects);
                return false;
            };
            if batch.base_offset() > self.log.end_offset() {
                // The leader's log was compacted below its high watermark, which may still be on its way back.
                self.log.allow_gaps_before(fetched.high_watermark.max(batch.next_offset()), io);
            }
            let Ok(batch) = self.log.append_fetched(&batch, io) else {
                // Neither epochs nor offsets go back in a log, so one of this batch or of one before it has rotted.
                if is_compared {
                    self.note_damage(effects);
                }
                return false;
            };
            effects.note(Event::Appended { partition: self.partition().clone(), batch, as_leader: false });
        }
        // A leader sends the first batch whole (KIP-74). One that seems to be cut short has a damaged length.
        if !fetched.records.is_empty() && all.rest().len() == fetched.records.len() {
            self.note_damage(effects);
            return false;
        }
        true
    }

    /// The leader's log is damaged where ours ends. Told once, and asked for again and again.
    fn note_damage(&mut self, effects: &mut Effects) {
        let (partition, at) = (self.partition().clone(), self.log.end_offset());
        if let Role::Follower(follower) = &mut self.role
            && follower.damaged_at.replace(at) != Some(at)
        {
            effects.note(Event::BatchDamaged { partition, at, file: None });
        }
    }

    /// Cuts the log to where it agrees with the leader's, one epoch at a time: if our largest epoch at or below
    /// the leader's is an older one, the next fetch finds the next divergence (KIP-279).
    fn on_divergence(&mut self, diverging: DivergingEpoch, io: &mut LogIo, effects: &mut Effects) {
        let ours = match self.settings.variant.truncation {
            Truncation::OffsetOnly => {
                self.reconciled();
                self.log.end_offset()
            }
            Truncation::DivergingEpoch | Truncation::ToHighWatermark => {
                self.log.end_offset_for(diverging.epoch).map_or(self.log.start_offset(), |end| end.end)
            }
        };
        let to = ours.min(diverging.end_offset);
        let reason = TruncationReason::DivergingEpoch { epoch: diverging.epoch, end: diverging.end_offset };
        if to < self.log.start_offset() {
            // An unclean election chose a log that ends before ours begins: nothing of ours is the leader's.
            let (partition, from) = (self.partition().clone(), self.log.end_offset());
            effects.note(Event::Truncated { partition, from, to, reason });
            return self.restart_at(to, io, effects);
        }
        self.truncate(to, reason, io, effects);
    }
}
