//! From what is to become of a partition to the record that makes it so (Kafka's `PartitionChangeBuilder`).
//!
//! Every change of an existing partition goes through here, whatever its cause, so that the rules hold for all:
//! - a clean leader is in the ISR, or, if that is empty, eligible (KIP-966), and acceptable to the caller;
//! - the sitting leader stays if it may; then assignment order decides;
//! - a reassignment is complete when all replicas it adds are in sync; if it removes more than it adds, when all
//!   final ones are;
//! - while the ISR is smaller than `min.insync.replicas`, whoever leaves it becomes an eligible leader: nothing is
//!   committed without it any more, so it holds every committed record. Who was stopped uncleanly is not eligible;
//! - if all of those stopped uncleanly, the last leader leads, or under `LastResort::LongestLog` whoever of them has the
//!   longest log. Until then they are the last known eligible leaders;
//! - the leader epoch rises exactly when the leader is written, and it is written when replicas go, so that nobody
//!   counts what a removed replica had (scenarios/museum/README.md B17);
//! - without eligible leaders the last member of an ISR is never removed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::epoch::LeaderEpoch;
use crate::id::{NodeId, PartitionIndex, TopicId};
use crate::message::{LogEnd, Reach};
use crate::metadata::{PartitionChange, PartitionImage};
use crate::offset::Offset;

/// How hard to look for a leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Election {
    /// The sitting one, or another clean one.
    Online,
    /// The first replica, if it may; otherwise as [`Election::Online`].
    Preferred,
    /// A clean one, or at worst any acceptable replica, which then decides alone what the partition holds.
    Unclean,
}

/// A change of one partition in the making.
pub(super) struct ChangeBuilder<'a> {
    topic: TopicId,
    index: PartitionIndex,
    partition: &'a PartitionImage,
    acceptable: &'a dyn Fn(NodeId) -> bool,
    /// `min.insync.replicas` of the topic.
    min_insync_replicas: usize,
    /// Whether the cluster keeps eligible leader replicas (KIP-966).
    keeps_elr: bool,
    election: Election,
    /// Under `LastResort::LongestLog`: the logs that brokers have told of while there is no leader.
    logs: Option<BTreeMap<NodeId, LogEnd>>,
    /// Those that will soon say how long their logs are.
    coming: BTreeSet<NodeId>,
    /// Those whose disk is an old copy.
    old_disks: BTreeSet<NodeId>,
    isr: Vec<NodeId>,
    elr: Vec<NodeId>,
    /// Under `LastResort::LongestLog`: who would be eligible, had it not stopped uncleanly.
    suspects: Vec<NodeId>,
    replicas: Vec<NodeId>,
    adding: Vec<NodeId>,
    removing: Vec<NodeId>,
    recovering: bool,
    stopped_uncleanly: Option<NodeId>,
}

/// Who was elected, and how.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Elected {
    leader: Option<NodeId>,
    unclean: bool,
    /// Its log is known to have every committed record.
    is_whole: bool,
}

impl<'a> ChangeBuilder<'a> {
    /// A change of `partition` that so far only looks whether its leader may stay. `acceptable` says which brokers
    /// may lead at all.
    pub(super) fn new(
        topic: TopicId,
        index: PartitionIndex,
        partition: &'a PartitionImage,
        acceptable: &'a dyn Fn(NodeId) -> bool,
    ) -> ChangeBuilder<'a> {
        ChangeBuilder {
            topic,
            index,
            partition,
            acceptable,
            min_insync_replicas: 1,
            keeps_elr: false,
            election: Election::Online,
            logs: None,
            coming: BTreeSet::new(),
            old_disks: BTreeSet::new(),
            isr: partition.isr.clone(),
            elr: Vec::new(),
            suspects: Vec::new(),
            replicas: partition.replicas.clone(),
            adding: partition.adding.clone(),
            removing: partition.removing.clone(),
            recovering: partition.recovering,
            stopped_uncleanly: None,
        }
    }

    /// Keeps eligible leader replicas by this `min.insync.replicas`.
    pub(super) fn rules(mut self, min_insync_replicas: usize, keeps_elr: bool) -> Self {
        (self.min_insync_replicas, self.keeps_elr) = (min_insync_replicas, keeps_elr);
        self
    }

    /// If nobody is eligible any more, the longest of these logs leads, not the last leader, and not before all of those
    /// that are coming have told of theirs.
    pub(super) fn longest_log_leads(
        mut self,
        logs: BTreeMap<NodeId, LogEnd>,
        coming: BTreeSet<NodeId>,
    ) -> Self {
        (self.logs, self.coming) = (Some(logs), coming);
        self
    }

    /// What these brokers have was true once: a longer log elsewhere is newer.
    pub(super) fn old_disks(mut self, brokers: BTreeSet<NodeId>) -> Self {
        self.old_disks = brokers;
        self
    }

    pub(super) fn election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// The ISR to be.
    pub(super) fn isr(mut self, mut isr: Vec<NodeId>) -> Self {
        isr.sort_unstable();
        isr.dedup();
        self.isr = isr;
        self
    }

    /// The ISR as it is, without these brokers.
    pub(super) fn without(self, brokers: &[NodeId]) -> Self {
        let isr = self.partition.isr.iter().copied().filter(|member| !brokers.contains(member)).collect();
        self.isr(isr)
    }

    /// Whether the leader still has to recover from an unclean election.
    pub(super) fn recovering(mut self, recovering: bool) -> Self {
        self.recovering = recovering;
        self
    }

    /// This broker stopped without writing down that its logs are whole.
    pub(super) fn stopped_uncleanly(mut self, broker: NodeId) -> Self {
        self.stopped_uncleanly = Some(broker);
        self
    }

    /// The assignment to be, with what is added and removed on the way.
    pub(super) fn assignment(
        mut self,
        replicas: Vec<NodeId>,
        adding: Vec<NodeId>,
        removing: Vec<NodeId>,
    ) -> Self {
        (self.replicas, self.adding, self.removing) = (replicas, adding, removing);
        self
    }

    /// The record, or `None` if nothing changes.
    pub(super) fn build(mut self) -> Option<PartitionChange> {
        let partition = self.partition;
        let mut change = PartitionChange::of(self.topic, self.index);
        self.complete_reassignment();
        self.find_eligible();
        self.find_suspects();
        self.elect(&mut change);
        let isr_counts = self.keeps_elr || !self.isr.is_empty();
        if change.isr.is_none() && isr_counts && self.isr != partition.isr {
            change.isr = Some(self.isr.clone());
        }
        let loses_replica = !partition.replicas.iter().all(|replica| self.replicas.contains(replica));
        if change.leader.is_none() && loses_replica {
            change.leader = Some(partition.leader);
        }
        change.elr = differs(&self.elr, &partition.elr);
        change.last_known_elr = self.last_known(&change);
        change.replicas = differs(&self.replicas, &partition.replicas);
        change.adding = differs(&self.adding, &partition.adding);
        change.removing = differs(&self.removing, &partition.removing);
        if self.recovering != partition.recovering {
            change.recovering = Some(self.recovering);
        }
        (!change.is_empty()).then_some(change)
    }

    /// No more than there are replicas: under Kafka's rule, those before the change.
    fn effective_min_isr(&self) -> usize {
        let replicas = if self.goes_by_logs() { self.replicas.len() } else { self.partition.replicas.len() };
        self.min_insync_replicas.min(replicas)
    }

    fn complete_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let stays = |broker: &&NodeId| !self.removing.contains(broker);
        let isr: Vec<NodeId> = self.isr.iter().filter(stays).copied().collect();
        let replicas: Vec<NodeId> = self.replicas.iter().filter(stays).copied().collect();
        // With fewer replicas than before, no good copy is given up for one that is behind.
        let awaited = if self.adding.len() < self.removing.len() { &replicas } else { &self.adding };
        if !isr.is_empty() && awaited.iter().all(|broker| isr.contains(broker)) {
            (self.isr, self.replicas) = (isr, replicas);
            self.adding.clear();
            self.removing.clear();
        }
    }

    /// Who left an ISR that is too small to commit anything holds all that was committed.
    fn find_eligible(&mut self) {
        if !self.keeps_elr || self.isr.len() >= self.effective_min_isr() {
            return;
        }
        let mut eligible: Vec<NodeId> =
            self.partition.elr.iter().chain(&self.partition.isr).copied().collect();
        // Kafka keeps a broker that has no replica any more. It cannot lead, and the last known leader waits for it.
        // One that is added again has an empty log.
        let is_kept = |broker: &NodeId| match self.replicas.contains(broker) {
            true => self.partition.replicas.contains(broker),
            false => !self.goes_by_logs(),
        };
        eligible.retain(|broker| {
            !self.isr.contains(broker) && is_kept(broker) && self.stopped_uncleanly != Some(*broker)
        });
        eligible.sort_unstable();
        eligible.dedup();
        self.elr = eligible;
    }

    /// Who was in sync or eligible and stopped uncleanly may have lost something, but nothing was committed without it
    /// since, while the ISR is too small.
    fn find_suspects(&mut self) {
        if !self.goes_by_logs() || self.isr.len() >= self.effective_min_isr() {
            return;
        }
        let before = self.partition;
        let stopped = self.stopped_uncleanly.filter(|it| before.isr.contains(it) || before.elr.contains(it));
        let mut suspects: Vec<NodeId> = before.last_known_elr.iter().copied().chain(stopped).collect();
        suspects.retain(|it| !self.isr.contains(it) && !self.elr.contains(it) && self.replicas.contains(it));
        suspects.sort_unstable();
        suspects.dedup();
        self.suspects = suspects;
    }

    fn elect(&mut self, change: &mut PartitionChange) {
        let elected = self.find_leader();
        if elected.leader == self.partition.leader {
            return;
        }
        change.leader = Some(elected.leader);
        let Some(leader) = elected.leader else { return };
        if elected.unclean {
            // The new leader becomes the whole ISR: what the others hold beyond its log is given up.
            change.isr = Some(vec![leader]);
            self.elr.clear();
            self.suspects.clear();
            self.recovering = true;
        } else if !self.isr.contains(&leader) {
            if elected.is_whole {
                // Nobody has anything that it lacks.
                self.suspects.clear();
            }
            self.isr = vec![leader];
            // A leader that commits alone leaves the others behind from its first record on.
            let alone_commits = self.effective_min_isr() <= 1;
            self.elr.retain(|eligible| *eligible != leader && !alone_commits);
            self.suspects.retain(|suspect| *suspect != leader && !alone_commits);
        }
    }

    fn find_leader(&self) -> Elected {
        let clean = |leader: Option<NodeId>| Elected { leader, unclean: false, is_whole: false };
        let sitting = self.partition.leader.filter(|leader| self.may_lead(*leader));
        let preferred = self.replicas.first().copied().filter(|broker| self.may_lead(*broker));
        let first = match self.election {
            Election::Preferred => preferred.or(sitting),
            Election::Online | Election::Unclean => sitting,
        };
        if let Some(leader) =
            first.or_else(|| self.replicas.iter().copied().find(|broker| self.may_lead(*broker)))
        {
            return clean(Some(leader));
        }
        if let Some(leader) = self.whole_log() {
            return Elected { is_whole: true, ..clean(Some(leader)) };
        }
        if let Some(leader) = self.longest_log() {
            return clean(Some(leader));
        }
        if let Some(leader) = self.last_known_leader() {
            return Elected { unclean: true, ..clean(Some(leader)) };
        }
        let any = || {
            let first = || self.replicas.iter().copied().find(|broker| (self.acceptable)(*broker));
            self.longest(&self.replicas).map(|(leader, _)| leader).or_else(first)
        };
        match self.election {
            Election::Unclean => {
                any().map_or(clean(None), |leader| Elected { unclean: true, ..clean(Some(leader)) })
            }
            Election::Online | Election::Preferred => clean(None),
        }
    }

    fn may_lead(&self, broker: NodeId) -> bool {
        let eligible = self.isr.is_empty() && self.elr.contains(&broker) && self.replicas.contains(&broker);
        (self.isr.contains(&broker) || eligible) && (self.acceptable)(broker)
    }

    /// The log that one of these brokers has told of, if it may lead.
    fn log_of(&self, broker: NodeId) -> Option<&LogEnd> {
        self.logs.as_ref()?.get(&broker).filter(|_| (self.acceptable)(broker))
    }

    /// The longest log of these brokers; of equal ones the first in assignment order. Logs without their start count as empty,
    /// but among empty ones they go by their ends, so that no offset is used twice. Their starts and epochs are not known here.
    fn longest(&self, brokers: &[NodeId]) -> Option<(NodeId, Reach)> {
        let known = self.replicas.iter().enumerate().filter(|(_, replica)| brokers.contains(replica));
        let logs = known.filter_map(|(place, broker)| Some((self.log_of(*broker)?, Reverse(place), *broker)));
        let deleted = self.deleted();
        let longest = logs
            .max_by_key(|(log, place, _)| (log.end >= deleted, log.reach(), log.end_without_start, *place));
        longest.map(|(log, _, broker)| (broker, log.reach()))
    }

    /// Up to where retention has emptied a log of those that were in sync. Such a log has no epoch to be compared by; but all that
    /// it deleted was committed, so a log that ends earlier is shorter.
    fn deleted(&self) -> Offset {
        let logs = self.suspects.iter().filter_map(|it| self.log_of(*it));
        let emptied = logs.filter(|log| log.last_epoch == LeaderEpoch::NONE);
        emptied.map(|log| log.end).max().unwrap_or(Offset::ZERO)
    }

    /// With nobody in sync and nobody eligible, a log leads that is known to have everything.
    ///
    /// Who lost files after it had stopped in order knows how far its log went. Whatever replica goes as far has all that was
    /// committed, too.
    fn whole_log(&self) -> Option<NodeId> {
        if !self.waits_for_logs() {
            return None;
        }
        let is_whole = |it: &NodeId| self.log_of(*it).is_some_and(LogEnd::is_whole);
        let whole: Vec<NodeId> = self.replicas.iter().copied().filter(is_whole).collect();
        if let Some((leader, _)) = self.longest(&whole) {
            return Some(leader);
        }
        let whole = self.suspects.iter().filter_map(|it| self.had(*it)).min()?;
        let longest = self.longest(&self.replicas);
        longest.filter(|(_, log)| log.covers(whole)).map(|(leader, _)| leader)
    }

    /// Whether the rules are those of `LastResort::LongestLog`, and not Kafka's.
    fn goes_by_logs(&self) -> bool {
        self.logs.is_some()
    }

    /// Whether the logs decide who leads.
    fn waits_for_logs(&self) -> bool {
        self.keeps_elr && self.isr.is_empty() && self.elr.is_empty()
    }

    /// How far a log went that is shorter now, if that is known.
    fn had(&self, broker: NodeId) -> Option<Reach> {
        self.log_of(broker)?.whole_reach()
    }

    /// Without a log that is known to be whole it is the longest of those that were in sync: it has all that was committed if one
    /// of them is whole. So as many must have told theirs as `min.insync.replicas` says may not be lost, and two at least.
    ///
    /// If there is only one, its log may have been cut. So everybody who is alive is heard, and a replica that goes further leads:
    /// it has what that one has, and what it has beyond was at worst never committed. But if that one is an old copy of a disk,
    /// an operator must decide: nobody knows how far the new one went.
    ///
    /// The same holds if even the longest is known to have lost committed records, and then those that are away are waited for, too.
    /// If the newest records are only in a log that lacks its start, an operator must decide: any leader would have it emptied.
    ///
    /// Who lost files after it had stopped in order counts as lost.
    ///
    /// An empty log says little: nothing was written, or its files are gone. It leads if
    /// nobody who is alive has anything, and another of those that were in sync has nothing either; of one that was alone in
    /// sync, if no replica at all has. If one has something, or if every log went with a disk, an operator must decide.
    fn longest_log(&self) -> Option<NodeId> {
        if !self.waits_for_logs() {
            return None;
        }
        let told = |brokers: &[NodeId]| brokers.iter().filter(|it| self.log_of(**it).is_some()).count();
        let lives = |it: &&NodeId| (self.acceptable)(**it) || self.coming.contains(it);
        let alive = self.suspects.iter().filter(lives).count();
        let needed = self.suspects.len().min(self.effective_min_isr().max(2));
        let all_lost = self.suspects.iter().all(|it| self.had(*it).is_some());
        if told(&self.suspects) < alive.max(needed) || all_lost {
            return None;
        }
        let (leader, log) = self.longest(&self.suspects)?;
        let (is_alone, is_old) = (self.suspects.len() == 1, self.old_disks.contains(&leader));
        let is_short = log.end > Offset::ZERO && self.log_of(leader).is_some_and(LogEnd::has_lost_records);
        if is_short {
            let longest = self.longest(&self.replicas).map(|(_, log)| log.end);
            let unusable_end = |log: &LogEnd| log.end_without_start.max(log.lost_end_without_epoch());
            let has_newer = |it: &NodeId| self.log_of(*it).and_then(unusable_end) > longest;
            if told(&self.replicas) < self.replicas.len() || self.replicas.iter().any(has_newer) {
                return None;
            }
        }
        if is_old || is_short || is_alone && log.end > Offset::ZERO {
            if told(&self.replicas) < self.replicas.iter().filter(lives).count() {
                return None;
            }
            let is_longer = |(_, other): &(NodeId, Reach)| *other > log && other.end > self.deleted();
            if let Some((longer, _)) = self.longest(&self.replicas).filter(is_longer) {
                return (!is_old).then_some(longer);
            }
        }
        if log.end > Offset::ZERO {
            return Some(leader);
        }
        let is_known = |it: &NodeId| self.log_of(*it).is_some_and(|log| !log.has_lost_records());
        let nothing_anywhere = self.longest(&self.replicas).is_some_and(|(_, log)| log.end == Offset::ZERO)
            && self.replicas.iter().any(is_known);
        let alive = self.replicas.iter().filter(lives).count();
        let asked = if is_alone { self.replicas.len() } else { alive.max(self.replicas.len().min(2)) };
        (nothing_anywhere && told(&self.replicas) >= asked).then_some(leader)
    }

    /// With nobody in sync and nobody eligible, the last leader may come back, if it is alive (KAFKA-19522).
    fn last_known_leader(&self) -> Option<NodeId> {
        if self.goes_by_logs() {
            return None;
        }
        match self.partition.last_known_elr.as_slice() {
            [last] if self.keeps_elr && self.isr.is_empty() && self.elr.is_empty() => {
                Some(*last).filter(|last| self.replicas.contains(last) && (self.acceptable)(*last))
            }
            _ => None,
        }
    }

    /// The leader under which the ISR became empty is remembered until there is a leader again; or all suspects are, until
    /// the ISR is large enough.
    fn last_known(&self, change: &PartitionChange) -> Option<Vec<NodeId>> {
        if self.goes_by_logs() {
            return differs(&self.suspects, &self.partition.last_known_elr);
        }
        let leader = change.leader.unwrap_or(self.partition.leader);
        if leader.is_some() {
            return differs(&[], &self.partition.last_known_elr);
        }
        let empty = self.keeps_elr && change.isr.as_ref().is_some_and(Vec::is_empty);
        // A leader that was elected while it was shutting down can lose its leadership before it leaves the ISR.
        let last = self.partition.leader.or(self.partition.isr.first().copied()).filter(|_| empty)?;
        differs(&[last], &self.partition.last_known_elr)
    }
}

fn differs(new: &[NodeId], old: &[NodeId]) -> Option<Vec<NodeId>> {
    (new != old).then(|| new.to_vec())
}

#[cfg(test)]
mod tests;
