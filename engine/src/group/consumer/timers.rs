//! When a member is taken for dead, or for too slow. This boot's own: a new coordinator gives everybody a new session.
//!
//! Deadlines move away with every heartbeat. [`Timers::next`] is a lower bound of them, which is cheap to keep: a timer
//! that rings too early does no harm.

use std::collections::BTreeMap;

use crate::event::LeaveReason;
use crate::time::{Duration, Instant};

/// How long to wait until a member that is to be taken out and could not (its log takes no record) is tried again.
const RETRY: Duration = Duration::from_millis(500);

/// The deadlines of one member.
#[derive(Clone, Copy, Debug)]
struct Deadlines {
    session: Instant,
    /// When partitions must be given up, and the epoch in which they are owned.
    revocation: Option<(Instant, i32)>,
    /// When a classic member that was told of a rebalance must have sent JoinGroup.
    join: Option<Instant>,
    /// When a classic member that has joined must have sent SyncGroup.
    sync: Option<Instant>,
}

impl Deadlines {
    fn all(&mut self) -> impl Iterator<Item = &mut Instant> {
        let revocation = self.revocation.as_mut().map(|(at, _)| at);
        [Some(&mut self.session), revocation, self.join.as_mut(), self.sync.as_mut()].into_iter().flatten()
    }
}

/// The deadlines of a group.
#[derive(Debug, Default)]
pub(in crate::group) struct Timers {
    members: BTreeMap<String, Deadlines>,
    /// Nothing is due before.
    next: Option<Instant>,
    /// When this coordinator made the last assignment.
    pub(super) assigned_at: Option<Instant>,
}

impl Timers {
    /// When [`Timers::due`] should be asked.
    pub(in crate::group) fn next(&self) -> Option<Instant> {
        self.next
    }

    /// True if it knows of nobody.
    pub(in crate::group) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    fn ring_by(&mut self, at: Instant) {
        self.next = Some(self.next.map_or(at, |next| next.min(at)));
    }

    /// A member's session begins anew.
    pub(in crate::group) fn keep_session(&mut self, member: &str, until: Instant) {
        self.ring_by(until);
        match self.members.get_mut(member) {
            Some(deadlines) => deadlines.session = until,
            None => {
                let deadlines = Deadlines { session: until, revocation: None, join: None, sync: None };
                self.members.insert(member.to_owned(), deadlines);
            }
        }
    }

    /// A member is to give partitions up, or is not any more.
    pub(in crate::group) fn revoke_by(&mut self, member: &str, revocation: Option<(Instant, i32)>) {
        if let Some((at, _)) = revocation {
            self.ring_by(at);
        }
        if let Some(deadlines) = self.members.get_mut(member) {
            deadlines.revocation = revocation;
        }
    }

    /// A classic member must join again. An earlier deadline for that stays.
    pub(super) fn join_by(&mut self, member: &str, at: Instant) {
        self.ring_by(at);
        if let Some(deadlines) = self.members.get_mut(member) {
            deadlines.join.get_or_insert(at);
        }
    }

    /// A classic member has joined, and must ask for its assignment.
    pub(super) fn joined(&mut self, member: &str, sync_by: Instant) {
        self.ring_by(sync_by);
        if let Some(deadlines) = self.members.get_mut(member) {
            (deadlines.join, deadlines.sync) = (None, Some(sync_by));
        }
    }

    /// A classic member has asked for its assignment.
    pub(super) fn synced(&mut self, member: &str) {
        if let Some(deadlines) = self.members.get_mut(member) {
            deadlines.sync = None;
        }
    }

    /// A member owes neither JoinGroup nor SyncGroup.
    pub(super) fn forget_rejoin(&mut self, member: &str) {
        if let Some(deadlines) = self.members.get_mut(member) {
            (deadlines.join, deadlines.sync) = (None, None);
        }
    }

    /// Somebody is a member no more.
    pub(in crate::group) fn forget(&mut self, member: &str) {
        self.members.remove(member);
    }

    /// Who is due, and why; with the epoch if it is for a revocation. Should nothing come of it they are due again soon.
    pub(super) fn due(&mut self, now: Instant) -> Vec<(String, LeaveReason, Option<i32>)> {
        let (mut due, retry) = (Vec::new(), now.after(RETRY));
        for (member, deadlines) in &mut self.members {
            if deadlines.session <= now {
                due.push((member.clone(), LeaveReason::SessionTimedOut, None));
                // One reason is enough: another may be due at the same moment, before anything has come of this one.
                deadlines.all().for_each(|at| *at = retry.max(*at));
            } else if let Some((_, epoch)) = deadlines.revocation.filter(|(at, _)| *at <= now) {
                due.push((member.clone(), LeaveReason::RebalanceTimedOut, Some(epoch)));
                deadlines.all().filter(|at| **at <= now).for_each(|at| *at = retry);
            } else if deadlines.all().any(|at| *at <= now) {
                due.push((member.clone(), LeaveReason::RebalanceTimedOut, None));
                deadlines.all().filter(|at| **at <= now).for_each(|at| *at = retry);
            }
        }
        self.next = self.members.values_mut().flat_map(Deadlines::all).map(|at| *at).min();
        due
    }

    /// Panics on a bug of ours.
    pub(in crate::group) fn invariants(&self) {
        let next = self.members.values().map(|deadlines| deadlines.session).min();
        assert!(next.is_none() || self.next <= next, "a session ends and no timer rings");
    }
}
