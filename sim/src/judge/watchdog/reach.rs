//! Who can reach whom while faults last, and whether Kafka then has to serve a partition.
//!
//! Only faults that stop machines or cut links have a known effect. Nothing is expected while any other one is active, and wherever
//! the outcome depends on who wins an election.

use std::collections::BTreeSet;

use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::Client;

use super::quiet::steady;
use crate::evidence::fault::{FaultRecord, FaultTarget, Sides, listed};
use crate::judge::measure::Span;
use crate::judge::state::{Decided, State};
use crate::run::RunOutcome;

/// What clients can expect of a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Service {
    /// Too few machines can reach each other, or that is not known.
    Impossible,
    /// They are enough, but a client can reach a broker with stale metadata, and may never learn of the leader.
    Possible,
    /// It has to work once the timeouts have passed.
    Due,
}

/// A time in which the same machines are stopped and the same links are cut, as far as some clients are concerned.
pub(super) struct Reach<'r> {
    pub(super) span: Span,
    plan: &'r Plan,
    run: &'r RunOutcome,
    clients: Vec<FaultTarget>,
    faults: Vec<&'r FaultRecord>,
    stopped: Vec<&'r FaultTarget>,
    /// A connection needs both directions, so a one-way cut counts as a whole one.
    cuts: Vec<&'r Sides>,
}

impl<'r> Reach<'r> {
    pub(super) fn of_writers(plan: &'r Plan, run: &'r RunOutcome, until: Option<Instant>) -> Vec<Reach<'r>> {
        Reach::of(plan, run, until, plan.clients().filter(|client| client.producer().is_some()))
    }

    /// A consumer may wait for the transactions of any writer.
    pub(super) fn of_readers(plan: &'r Plan, run: &'r RunOutcome, until: Option<Instant>) -> Vec<Reach<'r>> {
        Reach::of(plan, run, until, plan.clients())
    }

    fn of(
        plan: &'r Plan,
        run: &'r RunOutcome,
        until: Option<Instant>,
        clients: impl Iterator<Item = Client<'r>>,
    ) -> Vec<Reach<'r>> {
        let clients: Vec<FaultTarget> = clients.flat_map(Client::hosts).map(FaultTarget::Client).collect();
        let sides = |fault: &FaultRecord| run.view.hits.sides.get(&fault.label());
        let are_others = |all: &[FaultTarget]| {
            !all.is_empty() && all.iter().all(|it| it.client().is_some() && !clients.contains(it))
        };
        let matters = |fault: &&FaultRecord| match sides(fault) {
            Some(sides) => !are_others(&sides.a) && !are_others(&sides.b),
            None => !are_others(&fault.targets),
        };
        let known = |(span, faults): (Span, Vec<&'r FaultRecord>)| {
            let (mut stopped, mut cuts) = (Vec::new(), Vec::new());
            for fault in &faults {
                match fault.planned(plan).filter(|(_, it)| it.stagger.is_none())?.1.action {
                    Action::Crash
                    | Action::PowerLoss
                    | Action::Pause
                    | Action::Restart
                    | Action::LoseFiles(_) => {
                        stopped.extend(&fault.targets);
                    }
                    Action::Partition { .. } => cuts.push(sides(fault)?),
                    _ => return None,
                }
            }
            let has_clients = clients.iter().all(|client| !stopped.contains(&client));
            has_clients.then(|| Reach { span, plan, run, clients: clients.clone(), faults, stopped, cuts })
        };
        steady(run, run.faults.iter().filter(matters), until).into_iter().filter_map(known).collect()
    }

    /// Whether no fault is active.
    pub(super) fn is_whole(&self) -> bool {
        self.faults.is_empty()
    }

    /// The active faults, for the end of a sentence.
    pub(super) fn in_words(&self) -> String {
        let words = |fault: &&FaultRecord| {
            let action = fault.planned(self.plan).map_or("", |(_, injection)| injection.action.name());
            format!("{action} of {}", listed(&fault.targets))
        };
        match self.is_whole() {
            true => "while no fault was active".to_owned(),
            false => format!("during {}", self.faults.iter().map(words).collect::<Vec<_>>().join(" and ")),
        }
    }

    fn is_cut(&self, one: &[FaultTarget], other: NodeId) -> bool {
        let others = FaultTarget::roles(other);
        self.cuts.iter().any(|cut| one.iter().any(|one| others.iter().any(|other| cut.separate(one, other))))
    }

    fn are_linked(&self, one: NodeId, other: NodeId) -> bool {
        one == other || !self.is_cut(&FaultTarget::roles(one), other)
    }

    fn runs(&self, state: &State<'_>, node: NodeId) -> bool {
        !state.down.contains(&node)
            && FaultTarget::roles(node).iter().all(|role| !self.stopped.contains(&role))
    }

    /// The brokers that can reach the active controller; `None` if there need not be one, or if it matters who is elected.
    fn live_brokers(&self, state: &State<'_>) -> Option<BTreeSet<NodeId>> {
        let cluster = &self.plan.cluster;
        // A voter with a new disk counts only when the others have taken it in.
        let has_lost_files = |voter: NodeId| {
            self.run.faults.iter().any(|fault| {
                FaultTarget::roles(voter).iter().any(|role| fault.targets.contains(role))
                    && fault
                        .planned(self.plan)
                        .is_some_and(|(_, it)| matches!(it.action, Action::LoseFiles(_)))
            })
        };
        let running: Vec<NodeId> =
            cluster.controller_ids().filter(|voter| self.runs(state, *voter)).collect();
        let has_majority = |leader: &NodeId| {
            let linked =
                running.iter().filter(|voter| self.are_linked(*leader, **voter) && !has_lost_files(**voter));
            2 * linked.count() > cluster.controllers.into()
        };
        let mut leaders: Vec<NodeId> = running.iter().copied().filter(has_majority).collect();
        if let Some(active) = state.controller.filter(|active| leaders.contains(active)) {
            leaders = vec![active];
        }
        let reached = |node: NodeId| leaders.iter().filter(|leader| self.are_linked(node, **leader)).count();
        let brokers = || cluster.broker_ids().filter(|broker| self.runs(state, *broker));
        let is_certain = 2 * leaders.len() > cluster.controllers.into()
            || leaders.len() == 1 && state.controller == leaders.first().copied();
        let is_certain = is_certain
            && leaders.iter().all(|leader| reached(*leader) == leaders.len())
            && brokers().all(|broker| [0, leaders.len()].contains(&reached(broker)));
        is_certain.then(|| brokers().filter(|broker| reached(*broker) > 0).collect())
    }

    /// Whether every replica that may lead a partition has enough followers, and can be reached by the clients.
    fn has_replicas(&self, name: &TopicPartition, decided: &Decided<'_>, live: &BTreeSet<NodeId>) -> bool {
        let (plan, view) = (self.plan, self.run.view.partitions.get(name));
        let config = &plan.cluster.config.transaction;
        let (count, minimum) = match view.zip(plan.fewest_replicas(name)) {
            Some((view, count)) => (count, view.highest_min_insync_replicas),
            None => (
                config.state_log_replication_factor.unsigned_abs().into(),
                config.state_log_min_isr.unsigned_abs() as usize,
            ),
        };
        let mut injections = plan.faults.iter().flat_map(|fault| &fault.injections);
        let may_move = injections.any(|it| matches!(it.action, Action::Reassign { .. }));
        let is_replica =
            |broker: &NodeId| may_move || view.is_none_or(|view| view.replicas.contains_key(broker));
        let leaders: Vec<NodeId> = match decided.leader.filter(|leader| live.contains(leader)) {
            Some(leader) => vec![leader],
            None => {
                decided.isr.iter().chain(decided.eligible).copied().filter(|it| live.contains(it)).collect()
            }
        };
        let works = |leader: &NodeId| {
            let replicas = plan.cluster.broker_ids().filter(is_replica);
            let missing = replicas.filter(|it| !live.contains(it) || !self.are_linked(*leader, *it)).count();
            missing + minimum.min(count) <= count && !self.is_cut(&self.clients, *leader)
        };
        !leaders.is_empty() && leaders.iter().all(works)
    }

    /// What the writers of a partition can expect, by the state at a time.
    pub(super) fn serves(&self, partition: &TopicPartition, at: Instant) -> Service {
        let (plan, mut state) = (self.plan, State::at(&self.run.view, at));
        let Some((live, decided)) = self.live_brokers(&state).zip(state.partitions.get(partition).copied())
        else {
            return Service::Impossible;
        };
        let writers = || plan.producers.iter().filter(|it| it.topic == partition.topic);
        let is_plain = writers().any(|it| plan.first_transactional_id(&it.name).is_none());
        if !is_plain {
            self.run.view.internal_moves.iter().take_while(|it| it.at <= at).for_each(|it| state.take(it));
        }
        // A transaction needs its other partitions and its coordinator, which needs all their leaders.
        let is_needed = |name: &TopicPartition| {
            name == partition
                || !is_plain
                    && [partition.topic.as_str(), TopicName::TRANSACTION_STATE].contains(&name.topic.as_str())
        };
        let mut needed = state.partitions.iter().filter(|(name, _)| is_needed(name));
        if writers().next().is_none()
            || plan.topics.iter().any(|topic| topic.is_throttled())
            || !needed.all(|(name, decided)| self.has_replicas(name, decided, &live))
            || !is_plain && !self.are_all_linked(&live)
        {
            return Service::Impossible;
        }
        let has_leader = decided.leader.is_some_and(|leader| live.contains(&leader));
        if has_leader && self.may_mislead(&state, &live) { Service::Possible } else { Service::Due }
    }

    fn are_all_linked(&self, brokers: &BTreeSet<NodeId>) -> bool {
        brokers.iter().all(|one| brokers.iter().all(|other| self.are_linked(*one, *other)))
    }

    /// Whether a client can reach a broker that the controller cannot.
    fn may_mislead(&self, state: &State<'_>, live: &BTreeSet<NodeId>) -> bool {
        let mut stale =
            self.plan.cluster.broker_ids().filter(|it| self.runs(state, *it) && !live.contains(it));
        stale.any(|broker| {
            self.clients.iter().any(|client| !self.is_cut(std::slice::from_ref(client), broker))
        })
    }

    /// Whether consumers have to get the records of every partition. They may read from any replica.
    pub(super) fn serves_readers(&self, at: Instant) -> bool {
        let (plan, state) = (self.plan, State::at(&self.run.view, at));
        let is_open = |live: BTreeSet<NodeId>| {
            self.are_all_linked(&live)
                && !self.may_mislead(&state, &live)
                && live.iter().all(|broker| !self.is_cut(&self.clients, *broker))
        };
        plan.writers().all(|writer| plan.first_transactional_id(writer.name).is_none())
            && self.live_brokers(&state).is_some_and(is_open)
            && state.partitions.keys().all(|partition| self.serves(partition, at) == Service::Due)
    }
}
