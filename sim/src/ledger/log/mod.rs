//! Follows one partition, of any topic: its replicas, what its leaders commit, and the damage to its files.

mod obstacle;
mod present;
mod takeover;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{BatchId, ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;

use super::entry::{Entry, EntryId, Harm, Lack, OpenLedger, Scope, Takeover};
use super::facts::{Absence, Facts, Obstacle};
use super::places::Places;
use super::replica::Replica;
use super::settings::{LogSettings, is_reassigned};
use super::true_log::TrueLog;
use crate::evidence::damage::{Damage, DamageKind, FileRole};

/// The nodes that end at every start, each with the damage to its metadata files.
pub(super) type Halted = BTreeMap<NodeId, DamageKind>;

/// What the controller has decided.
#[derive(Debug, Default)]
struct Decided {
    leader: Option<NodeId>,
    isr: Vec<NodeId>,
    /// The last ISR of the minimum size, even if its leader never heard of it.
    trusted: Vec<NodeId>,
    eligible: Vec<NodeId>,
    /// The elections that named a leader, by epoch.
    elections: BTreeMap<LeaderEpoch, (Instant, ElectionReason)>,
    /// Who last left the ISR, and when.
    left: Option<(NodeId, Instant)>,
    awaits_operator: bool,
}

/// The end of a leader's term. The leader may not know of it yet, and go on.
#[derive(Debug)]
struct LeadershipEnd {
    absence: Absence,
    takeover: Takeover,
    origin: Option<(NodeId, Instant)>,
    /// How far the deposed leader has committed.
    committed: Offset,
    dropped: Option<EntryId>,
    forked: Option<EntryId>,
}

#[derive(Debug)]
pub(crate) struct Log {
    name: TopicPartition,
    /// `None` if a reassignment may change it.
    replication: Option<usize>,
    min_isr: usize,
    pub(super) truth: TrueLog,
    replicas: BTreeMap<NodeId, Replica>,
    decided: Decided,
    /// The replicas that have been in the ISR and were not removed. One that is added protects nothing before that.
    members: BTreeSet<NodeId>,
    /// The last ISR of the minimum size. Each of its replicas had every committed record.
    in_sync: Vec<NodeId>,
    /// An unclean election came after that ISR.
    was_unclean: bool,
    /// When the process of the latest leader ended.
    leader_stopped: Option<Instant>,
    deposed: BTreeMap<LeaderEpoch, LeadershipEnd>,
    /// The epoch of the last record of the log that a broker is reading back.
    last_epoch: Option<(NodeId, LeaderEpoch)>,
    obstacle: Option<(EntryId, (Obstacle, Lack))>,
}

impl Log {
    pub(super) fn new(plan: &Plan, name: &TopicPartition) -> Log {
        let settings = LogSettings::of(plan, &name.topic);
        Log {
            name: name.clone(),
            replication: (!is_reassigned(plan, name)).then_some(settings.replication.1),
            min_isr: settings.min_isr.1,
            truth: TrueLog::default(),
            replicas: BTreeMap::new(),
            decided: Decided::default(),
            members: BTreeSet::new(),
            in_sync: Vec::new(),
            was_unclean: false,
            leader_stopped: None,
            deposed: BTreeMap::new(),
            last_epoch: None,
            obstacle: None,
        }
    }

    /// A lower minimum makes the present ISR count.
    pub(super) fn take_settings(&mut self, plan: &Plan) {
        let (min_isr, isr) = (LogSettings::of(plan, &self.name.topic).min_isr.1, self.decided.isr.clone());
        if std::mem::replace(&mut self.min_isr, min_isr) != min_isr {
            // Nobody leaves the ISR, so the time is not used.
            self.take_isr(Instant::START, &isr);
        }
    }

    fn replica_count(&self) -> usize {
        self.replication.unwrap_or(self.members.len()).max(1)
    }

    fn has_minimum(&self) -> bool {
        self.decided.isr.len() >= self.min_isr.min(self.replica_count())
    }

    fn replica(&mut self, node: NodeId) -> &mut Replica {
        self.replicas.entry(node).or_default()
    }

    fn write<'b>(&self, book: &'b mut OpenLedger, at: Instant, harm: Harm, facts: Facts) -> &'b mut Entry {
        book.write(at, Scope::Log(self.name.clone()), harm, facts)
    }

    /// Takes an event of this partition. True if it may have changed whether the log works.
    pub(super) fn hear(&mut self, book: &mut OpenLedger, at: Instant, node: NodeId, event: &Event) -> bool {
        match event {
            Event::Appended { batch, as_leader, .. } => self.append(book, at, node, batch, *as_leader),
            Event::HighWatermark { high_watermark, .. } => {
                self.replica(node).high_watermark = *high_watermark;
                self.commit(book, at, node, *high_watermark, false);
            }
            Event::Acknowledged { base, last, acks: Acks::All, .. } => {
                self.commit(book, at, node, last.next(), true);
                self.compare_retry(book, at, node, *base..last.next());
            }
            Event::Truncated { to, .. } => self.replica(node).truncate(*to),
            Event::EmptyLogWentBack { to, .. } => self.replica(node).cut(*to),
            Event::LogStart { log_start, .. } => self.delete(node, *log_start),
            Event::BecameFollower { .. } | Event::StorageFailed { .. } => self.replica(node).leads = None,
            Event::RecoveredEpoch { epoch, .. } => self.last_epoch = Some((node, *epoch)),
            Event::RecoveryCut { at: start, reason: Event::MISSING_START, .. } => {
                self.lose_start(book, at, node, *start, false);
            }
            _ => return self.hear_of_roles(book, at, node, event),
        }
        false
    }

    fn hear_of_roles(&mut self, book: &mut OpenLedger, at: Instant, node: NodeId, event: &Event) -> bool {
        match event {
            Event::LeaderElected { leader, epoch, isr, reason, .. } => {
                self.decided.leader = *leader;
                if leader.is_some() {
                    self.decided.awaits_operator = false;
                    self.decided.elections.insert(*epoch, (at, *reason));
                }
                self.take_isr(at, isr);
            }
            Event::IsrChanged { isr, .. } => self.take_isr(at, isr),
            Event::EligibleLeadersChanged { elr, .. } => self.decided.eligible.clone_from(elr),
            Event::LeaderAwaited { of, .. } => self.decided.awaits_operator = of.is_empty(),
            Event::BecameLeader { epoch, start, .. } => {
                self.take_over(book, at, Takeover { leader: node, epoch: *epoch, end: *start });
            }
            Event::Recovered { end, .. } => {
                // A power loss may undo a truncation. The epoch of the last record tells which log is back.
                let last = self.last_epoch.take().filter(|(whose, _)| *whose == node).map(|(_, epoch)| epoch);
                let known = self.replica(node).records.epoch_at(end.plus(-1));
                let records = last
                    .filter(|last| Some(*last) != known)
                    .and_then(|last| self.truth.ending_with(last, *end));
                self.replica(node).recover(*end, records);
            }
            // The broker takes its log for another topic's, and goes on with an empty one.
            Event::ReplicaSetAside { .. } if self.replica(node).has_wrong_topic_id() => {}
            Event::ReplicaRemoved { .. } | Event::ReplicaSetAside { .. } => {
                self.replicas.remove(&node);
                self.members.remove(&node);
            }
            _ => return false,
        }
        true
    }

    fn take_isr(&mut self, at: Instant, isr: &[NodeId]) {
        let left = self.decided.isr.iter().find(|member| !isr.contains(member));
        self.decided.left = left.map(|node| (*node, at)).or(self.decided.left);
        self.decided.isr = isr.to_vec();
        self.members.extend(isr);
        if self.has_minimum() {
            self.decided.trusted = isr.to_vec();
        }
        // A leader that is elected from outside has yet to be compared with the true log.
        let is_settled =
            self.decided.elections.last_key_value().is_none_or(|(epoch, _)| *epoch <= self.truth.leads);
        if is_settled || isr.iter().all(|member| self.in_sync.contains(member)) {
            self.note_in_sync();
        }
    }

    fn note_in_sync(&mut self) {
        if !self.has_minimum() {
            return;
        }
        self.in_sync.clone_from(&self.decided.isr);
        self.was_unclean = false;
        if let Some(leader) = self.replicas.values().find(|replica| replica.leads == Some(self.truth.leads)) {
            self.truth.committed = self.truth.committed.max(leader.high_watermark.min(self.truth.end));
        }
        for (_, replica) in self.replicas.iter_mut().filter(|(node, _)| self.in_sync.contains(node)) {
            let differs =
                replica.records.first_difference(&self.truth.records, replica.start.max(self.truth.deleted));
            if replica.stopped.is_none() && self.truth.committed <= differs.unwrap_or(replica.end) {
                replica.is_in_sync_again();
            }
        }
    }

    fn append(&mut self, book: &mut OpenLedger, at: Instant, node: NodeId, batch: &BatchId, as_leader: bool) {
        let offsets = batch.base..batch.last.next();
        if as_leader && batch.epoch == self.truth.leads && batch.base < self.truth.end {
            self.take_over(book, at, Takeover { leader: node, epoch: batch.epoch, end: batch.base });
        }
        self.replica(node).append(batch);
        if !as_leader {
            return;
        }
        if batch.epoch == self.truth.leads {
            self.truth.append(batch.epoch, offsets);
        } else {
            let mut places = Places::default();
            places.push(batch.epoch, offsets);
            self.note_deposed(book, at, batch.epoch, places, false);
        }
    }

    /// A leader treats its records before `end` as committed.
    fn commit(
        &mut self,
        book: &mut OpenLedger,
        at: Instant,
        node: NodeId,
        end: Offset,
        has_acknowledged: bool,
    ) {
        let Some((replica, epoch)) = self.replicas.get(&node).and_then(|it| Some((it, it.leads?))) else {
            return;
        };
        if epoch == self.truth.leads {
            // With too few replicas in sync, a high watermark that comes from a checkpoint commits nothing anew.
            let is_own = || self.truth.branches.get(&epoch).is_some_and(|branch| branch.start < end);
            if self.truth.committed < end && (has_acknowledged || self.has_minimum() || is_own()) {
                self.truth.committed = end.min(self.truth.end);
            }
            return;
        }
        let Some(deposition) = self.deposed.get_mut(&epoch).filter(|it| it.committed < end) else { return };
        let from = std::mem::replace(&mut deposition.committed, end);
        let shared = replica
            .records
            .first_difference(&self.truth.records, Offset::ZERO.max(self.truth.deleted.min(from)));
        let shared = shared.unwrap_or(self.truth.end).min(end);
        self.truth.committed = self.truth.committed.max(shared);
        let places = replica.records.within(shared.max(from)..end);
        self.note_deposed(book, at, epoch, places, true);
    }

    /// A leader may take a batch for the retry of one that it has kept below the log start offset, and that the true log never had.
    fn compare_retry(&mut self, book: &mut OpenLedger, at: Instant, node: NodeId, offsets: Range<Offset>) {
        if self.truth.deleted <= offsets.start {
            return;
        }
        let own = self.replica(node).records.within(offsets);
        if self.replicas[&node].leads == Some(self.truth.leads)
            && own.first_difference(&self.truth.records, Offset::ZERO).is_some()
        {
            let id = self.write(book, at, Harm::Forked(own.clone()), Facts::BelowLogStart).id;
            self.truth.note_taken(&own, id, true);
        }
    }

    /// A deposed leader has written records, or committed them. All that it does of each kind is one entry.
    fn note_deposed(
        &mut self,
        book: &mut OpenLedger,
        at: Instant,
        epoch: LeaderEpoch,
        places: Places,
        are_committed: bool,
    ) {
        let Some(deposition) = self.deposed.get_mut(&epoch).filter(|_| !places.is_empty()) else { return };
        let known = if are_committed { &mut deposition.forked } else { &mut deposition.dropped };
        let id = *known.get_or_insert_with(|| {
            let mut later = self.decided.elections.iter().filter(|(later, _)| epoch < **later);
            let is_unclean = deposition.absence.is_unclean
                || later.any(|(_, (_, reason))| *reason == ElectionReason::Unclean);
            let facts = Facts::Absent(Absence { is_unclean, ..deposition.absence.clone() });
            let harm = if are_committed {
                Harm::Forked(Places::default())
            } else {
                Harm::Dropped(Places::default())
            };
            let entry = book.write(at, Scope::Log(self.name.clone()), harm, facts);
            (entry.takeover, entry.origin) = (Some(deposition.takeover), deposition.origin);
            entry.id
        });
        self.truth.note_taken(&places, id, are_committed);
        if let Harm::Forked(all) | Harm::Dropped(all) = &mut book.get(id).harm {
            all.extend(places);
        }
    }

    /// A replica has deleted its records before an offset. Those of an abandoned branch do not count.
    fn delete(&mut self, node: NodeId, start: Offset) {
        let replica = self.replicas.entry(node).or_default();
        let own = start.min(replica.end);
        let shared = replica.records.first_difference(&self.truth.records, self.truth.deleted).unwrap_or(own);
        if replica.start < own {
            self.truth.deleted = self.truth.deleted.max(shared.min(own).min(self.truth.end));
        }
        replica.start_at(start);
    }

    /// A log came back with a later start. With `looks_deleted` its broker has not noticed.
    pub(super) fn lose_start(
        &mut self,
        book: &mut OpenLedger,
        at: Instant,
        node: NodeId,
        start: Offset,
        looks_deleted: bool,
    ) {
        let before = self.replica(node).start;
        if looks_deleted && start <= before {
            return;
        }
        if !self.replica(node).lose_start(start, looks_deleted) {
            // Its process ended before it told of a deletion. The rule for retention checks each record of a topic.
            self.replica(node).start = before;
            self.delete(node, start);
        } else if self.replicas[&node].leads == Some(self.truth.leads) {
            let end = self.replica(node).end;
            self.compare_start(book, at, Takeover { leader: node, epoch: self.truth.leads, end }, end);
        }
    }

    /// Notes the damage that readers and followers get from a leader from now on.
    fn serve(&mut self, book: &mut OpenLedger, at: Instant, node: NodeId) {
        for (kind, role, since) in self.replica(node).serve() {
            let harm = Harm::Corrupted { node, is_index: role == FileRole::AbortedIndex, is_served: true };
            self.write(book, at, harm, Facts::Damage(kind)).origin = Some((node, since));
        }
    }

    pub(super) fn take_damage(
        &mut self,
        book: &mut OpenLedger,
        damage: &Damage,
        kind: DamageKind,
        role: FileRole,
    ) {
        let (at, node) = (damage.at, damage.node);
        let Some(replica) = self.replicas.get_mut(&node) else { return };
        replica.take_damage(damage, kind, role);
        if replica.leads.is_some() {
            self.serve(book, at, node);
        } else if kind.is_silent_in(role) {
            let harm = Harm::Corrupted { node, is_index: role == FileRole::AbortedIndex, is_served: false };
            self.write(book, at, harm, Facts::Damage(kind)).origin = Some((node, at));
        }
    }

    /// The process of a node has ended. False if it has no replica here.
    pub(super) fn stop(&mut self, at: Instant, node: NodeId, is_clean: bool, has_damage: bool) -> bool {
        let Some(replica) = self.replicas.get_mut(&node) else { return false };
        replica.stop(at, is_clean, has_damage);
        if self.truth.branches.get(&self.truth.leads).is_some_and(|branch| branch.leader == node) {
            self.leader_stopped.get_or_insert(at);
        }
        true
    }

    /// The disk of a node is damaged. If its broker is down, its shutdown no longer counts as clean.
    pub(super) fn distrust(&mut self, node: NodeId) {
        if let Some(replica) = self.replicas.get_mut(&node)
            && let Some((at, is_clean)) = replica.stopped
        {
            replica.stop(at, is_clean, true);
        }
    }
}
