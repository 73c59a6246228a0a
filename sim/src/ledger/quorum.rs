//! Follows the metadata log. Its voters report what is committed, so its true log has committed records only.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::epoch::{BrokerEpoch, LeaderEpoch};
use tribunal_engine::event::{BatchId, Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::quorum::QUORUM_STATE;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;

use super::entry::{Entry, EntryId, Harm, Lack, OpenLedger, Scope};
use super::facts::{Facts, Obstacle};
use super::log::Halted;
use super::places::Places;
use super::true_log::TrueLog;
use crate::evidence::damage::{Damage, DamageKind};
use crate::evidence::view::ClusterEventKind;

/// So many elections while one broker waits for its registration are no ordinary failover.
const MANY_ELECTIONS: usize = 10;

/// Damage to a voter's metadata files.
#[derive(Clone, Copy, Debug)]
struct Corruption {
    kind: DamageKind,
    at: Instant,
    /// It is in the file with the voter's epoch and vote.
    is_in_state: bool,
}

#[derive(Debug, Default)]
struct Voter {
    leads: bool,
    /// When its process last started.
    started: Option<Instant>,
    flaws: Vec<Corruption>,
    /// When it got a new disk that the quorum has not taken in yet.
    replaced: Option<Instant>,
    /// It has found that its log is shorter than it was.
    has_noticed: bool,
    /// How often its process has ended at a disk error since it last had a role.
    failures: usize,
}

impl Voter {
    /// The damage that it has read back at a start.
    fn known_flaws(&self) -> impl Iterator<Item = &Corruption> {
        self.flaws.iter().filter(|flaw| Some(flaw.at) <= self.started)
    }

    /// A disk that fails ends a process once: it is started again when the disk works.
    fn cannot_start(&self) -> Option<DamageKind> {
        self.known_flaws().last().filter(|_| self.failures > 1).map(|flaw| flaw.kind)
    }
}

#[derive(Debug)]
pub(super) struct Quorum {
    pub(super) truth: TrueLog,
    voters: BTreeMap<NodeId, Voter>,
    /// Who led each epoch, in the process that started then.
    leaders: BTreeMap<LeaderEpoch, (NodeId, Option<Instant>)>,
    /// The voters that have got a damaged batch from the present leader.
    waiting: BTreeSet<NodeId>,
    /// The last epoch of each broker, and through how many elections it has waited for the next.
    brokers: BTreeMap<NodeId, (BrokerEpoch, Option<usize>)>,
    /// Nodes refuse a leader that lacks committed metadata, and lose nothing.
    keeps_committed: bool,
    obstacle: Option<(EntryId, Obstacle)>,
}

fn write(book: &mut OpenLedger, at: Instant, harm: Harm, facts: Facts) -> &mut Entry {
    book.write(at, Scope::Log(TopicPartition::cluster_metadata()), harm, facts)
}

/// Notes an obstacle of a moment, from which the cluster has to recover.
fn write_moment(book: &mut OpenLedger, at: Instant, obstacle: Obstacle) {
    write(book, at, Harm::Unavailable { until: Some(at), lacks: Lack::Leader }, Facts::Obstacle(obstacle));
}

impl Quorum {
    pub(super) fn new(plan: &Plan) -> Quorum {
        Quorum {
            truth: TrueLog::default(),
            voters: plan.cluster.controller_ids().map(|id| (id, Voter::default())).collect(),
            leaders: BTreeMap::new(),
            waiting: BTreeSet::new(),
            brokers: BTreeMap::new(),
            keeps_committed: plan.protocol.quorum_memory.notes_committed(),
            obstacle: None,
        }
    }

    pub(super) fn halted(&self) -> Halted {
        self.voters.iter().filter_map(|(id, voter)| Some((*id, voter.cannot_start()?))).collect()
    }

    /// Takes an event that is about no partition of a topic.
    pub(super) fn hear(&mut self, book: &mut OpenLedger, at: Instant, node: NodeId, event: &Event) {
        match event {
            Event::MetadataCommitted { batch } => return self.commit(book, at, batch),
            Event::MetadataRefused { from, to, .. } if !self.keeps_committed => {
                self.contradict(book, at, Harm::Lost(self.truth.records.within(*to..*from)), false);
            }
            Event::BrokerFenced { .. } => write_moment(book, at, Obstacle::BrokerFenced),
            // The next controller may tell of the old registration once more.
            Event::BrokerRegistered { broker, broker_epoch }
                if self.brokers.get(broker).is_none_or(|(old, _)| old < broker_epoch) =>
            {
                self.brokers.insert(*broker, (*broker_epoch, None));
            }
            Event::QuorumRoleChanged { role, epoch, .. } => {
                let Some(voter) = self.voters.get_mut(&node) else { return };
                (voter.leads, voter.failures) = (*role == QuorumRole::Leader, 0);
                if voter.leads {
                    let process = (node, voter.started);
                    self.lead(book, at, process, *epoch);
                }
            }
            Event::QuorumVoters { votes: true, .. } => {
                self.voters.entry(node).and_modify(|voter| voter.replaced = None);
            }
            Event::MetadataLost { .. } => {
                self.voters.entry(node).and_modify(|voter| voter.has_noticed = true);
            }
            Event::BatchDamaged { .. } => drop(self.waiting.insert(node)),
            _ => return,
        }
        self.note_obstacle(book, at);
    }

    fn lead(
        &mut self,
        book: &mut OpenLedger,
        at: Instant,
        process: (NodeId, Option<Instant>),
        epoch: LeaderEpoch,
    ) {
        if *self.leaders.entry(epoch).or_insert(process) != process {
            self.contradict(book, at, Harm::Forked(Places::default()), true);
        }
        self.waiting.clear();
        let waits = self.brokers.values_mut().filter_map(|(_, waited)| waited.as_mut()).map(|waited| {
            *waited += 1;
            *waited
        });
        if waits.max() >= Some(MANY_ELECTIONS) {
            write_moment(book, at, Obstacle::BrokerLockedOut);
        }
    }

    fn commit(&mut self, book: &mut OpenLedger, at: Instant, batch: &BatchId) {
        let offsets = batch.base..batch.last.next();
        let known = self.truth.records.epoch_at(batch.base).or(self.truth.records.epoch_at(batch.last));
        if known.is_some_and(|epoch| epoch != batch.epoch) {
            let places = self.truth.records.within(batch.base..self.truth.end);
            let id = self.contradict(book, at, Harm::Lost(places.clone()), false);
            self.truth.note_taken(&places, id, true);
        } else if offsets.end <= self.truth.end {
            return;
        }
        self.truth.append(batch.epoch, offsets);
        self.truth.committed = self.truth.end;
    }

    /// The quorum goes back on a decision. A voter that has noticed its loss must not help the wrong candidate.
    fn contradict(&self, book: &mut OpenLedger, at: Instant, harm: Harm, is_about_votes: bool) -> EntryId {
        let unaware = self.voters.iter().filter(|(_, voter)| !voter.has_noticed);
        let mut flaws = unaware.flat_map(|(id, voter)| voter.known_flaws().map(move |flaw| (*id, flaw)));
        let flaw = flaws.find(|(_, flaw)| flaw.is_in_state || !is_about_votes);
        let has_lost_all = |entry: &Entry| entry.facts == Facts::NoVoterLeft;
        let facts = match self.voters.len() == 1 && book.0.iter().any(has_lost_all) {
            true => Facts::NoVoterLeft,
            false => Facts::VoterForgot(flaw.map(|(_, flaw)| flaw.kind)),
        };
        let entry = write(book, at, harm, facts);
        entry.origin = flaw.map(|(id, flaw)| (id, flaw.at));
        entry.id
    }

    /// Takes what happened to a process.
    pub(super) fn take_process(
        &mut self,
        book: &mut OpenLedger,
        at: Instant,
        node: NodeId,
        what: &ClusterEventKind,
    ) {
        if *what == ClusterEventKind::Started {
            self.brokers.entry(node).and_modify(|(_, waited)| *waited = Some(0));
        }
        let Some(voter) = self.voters.get_mut(&node) else { return };
        match what {
            ClusterEventKind::Started => voter.started = Some(at),
            ClusterEventKind::DiskFailed => voter.failures += 1,
            ClusterEventKind::Crashed | ClusterEventKind::PowerLost | ClusterEventKind::Stopped => {
                voter.leads = false;
            }
            _ => return,
        }
        self.note_obstacle(book, at);
    }

    /// Voters flush before they acknowledge, so a power loss alone takes nothing that counts.
    pub(super) fn take_damage(&mut self, book: &mut OpenLedger, damage: &Damage, kind: DamageKind) {
        let (at, is_only) = (damage.at, self.voters.len() == 1);
        let Some(voter) = self.voters.get_mut(&damage.node) else { return };
        if kind.is_disk_fault() {
            voter.flaws.push(Corruption { kind, at, is_in_state: damage.file.name.contains(QUORUM_STATE) });
        } else if kind.removes_everything() && voter.replaced != Some(at) {
            *voter = Voter { replaced: Some(at), ..Voter::default() };
            if is_only {
                let all = Harm::Lost(self.truth.records.within(Offset::ZERO..self.truth.end));
                write(book, at, all, Facts::NoVoterLeft).origin = Some((damage.node, at));
            }
        }
        self.note_obstacle(book, at);
    }

    fn obstacle(&self) -> Option<Obstacle> {
        let count = |is_one: &dyn Fn(&NodeId, &Voter) -> bool| {
            self.voters.iter().filter(|(id, it)| is_one(id, it)).count()
        };
        if let Some(leader) = self.voters.values().find(|voter| voter.leads) {
            let out = count(&|id, voter| self.waiting.contains(id) || voter.replaced.is_some());
            let is_corrupted = leader.flaws.iter().any(|flaw| flaw.kind == DamageKind::Corrupted);
            return (is_corrupted && !self.waiting.is_empty() && out * 2 >= self.voters.len())
                .then_some(Obstacle::LeaderCorrupted);
        }
        let half = self.voters.len() / 2;
        if count(&|_, voter| voter.replaced.is_some()) > half {
            return Some(Obstacle::VotersReplaced);
        }
        if count(&|_, voter| voter.replaced.is_some() || voter.known_flaws().next().is_some()) <= half {
            return None;
        }
        let damaged = || {
            self.voters
                .values()
                .flat_map(Voter::known_flaws)
                .last()
                .map(|flaw| Obstacle::VotersDamaged(flaw.kind))
        };
        self.voters.values().find_map(Voter::cannot_start).map(Obstacle::CannotStart).or_else(damaged)
    }

    fn note_obstacle(&mut self, book: &mut OpenLedger, at: Instant) {
        let now = self.obstacle();
        if self.obstacle.as_ref().map(|(_, before)| before) == now.as_ref() {
            return;
        }
        self.obstacle.take().into_iter().for_each(|(id, _)| book.end(id, at));
        let Some(obstacle) = now else { return };
        let entry = write(
            book,
            at,
            Harm::Unavailable { until: None, lacks: Lack::Leader },
            Facts::Obstacle(obstacle.clone()),
        );
        let hits = self
            .voters
            .iter()
            .filter_map(|(id, voter)| Some((*id, voter.replaced.max(voter.flaws.last().map(|it| it.at))?)));
        entry.origin = hits.max_by_key(|(_, at)| *at);
        self.obstacle = Some((entry.id, obstacle));
    }
}
