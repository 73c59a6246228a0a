//! Who can reach whom while faults last, and whether Kafka then has to serve a partition.
//!
//! Only faults that stop machines or cut links have a known effect. While any other one is active, and wherever the outcome depends on
//! who wins an election, service is neither due nor ruled out.

use std::collections::BTreeSet;
use std::slice::from_ref;

use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::Client;

use super::quiet::steady;
use crate::evidence::fault::{FaultRecord, FaultTarget, Sides};
use crate::judge::measure::Span;
use crate::judge::state::{Decided, State};
use crate::run::RunOutcome;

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
    /// Whether that is all that the faults do, and every client runs.
    is_known: bool,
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
        let reach = |(span, faults): (Span, Vec<&'r FaultRecord>)| {
            let (mut stopped, mut cuts, mut is_known) = (Vec::new(), Vec::new(), true);
            for fault in &faults {
                let injection = fault.planned(plan).filter(|(_, it)| it.stagger.is_none());
                match (injection.map(|(_, it)| &it.action), sides(fault)) {
                    (
                        Some(
                            Action::Crash
                            | Action::PowerLoss
                            | Action::Pause
                            | Action::Restart
                            | Action::LoseFiles(_),
                        ),
                        _,
                    ) => stopped.extend(&fault.targets),
                    (Some(Action::Partition { .. }), Some(sides)) => cuts.push(sides),
                    _ => is_known = false,
                }
            }
            is_known &= clients.iter().all(|client| !stopped.contains(&client));
            Reach { span, plan, run, clients: clients.clone(), faults, stopped, cuts, is_known }
        };
        steady(run, run.faults.iter().filter(matters), until).into_iter().map(reach).collect()
    }

    /// Whether no fault is active.
    pub(super) fn is_whole(&self) -> bool {
        self.faults.is_empty()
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

    /// The controllers that may be the active one.
    fn quorum_leaders(&self, state: &State<'_>) -> Vec<NodeId> {
        let cluster = &self.plan.cluster;
        let running: Vec<NodeId> =
            cluster.controller_ids().filter(|voter| self.runs(state, *voter)).collect();
        let has_majority = |leader: &NodeId| {
            2 * running.iter().filter(|voter| self.are_linked(*leader, **voter)).count()
                > cluster.controllers.into()
        };
        let leaders: Vec<NodeId> = running.iter().copied().filter(has_majority).collect();
        state.controller.filter(|active| leaders.contains(active)).map_or(leaders, |active| vec![active])
    }

    /// The running brokers that can reach any of these controllers.
    fn brokers_of(&self, state: &State<'_>, leaders: &[NodeId]) -> BTreeSet<NodeId> {
        let is_live = |broker: &NodeId| {
            self.runs(state, *broker) && leaders.iter().any(|leader| self.are_linked(*broker, *leader))
        };
        self.plan.cluster.broker_ids().filter(is_live).collect()
    }

    /// The brokers that can reach the active controller; `None` if there need not be one, or if it matters who is elected.
    fn live_brokers(&self, state: &State<'_>) -> Option<BTreeSet<NodeId>> {
        let (cluster, leaders) = (&self.plan.cluster, self.quorum_leaders(state));
        // A voter with a new disk counts only when the others have taken it in.
        let has_lost_files = |voter: NodeId| {
            self.run.faults.iter().any(|fault| {
                FaultTarget::roles(voter).iter().any(|role| fault.targets.contains(role))
                    && fault
                        .planned(self.plan)
                        .is_some_and(|(_, it)| matches!(it.action, Action::LoseFiles(_)))
            })
        };
        let is_firm = |leader: &NodeId| {
            let counts =
                |it: &NodeId| self.runs(state, *it) && self.are_linked(*leader, *it) && !has_lost_files(*it);
            2 * cluster.controller_ids().filter(counts).count() > cluster.controllers.into()
                && leaders.iter().all(|other| self.are_linked(*leader, *other))
        };
        let live = self.brokers_of(state, &leaders);
        let is_elected = 2 * leaders.len() > cluster.controllers.into()
            || leaders.len() == 1 && state.controller == leaders.first().copied();
        let is_certain = self.is_known
            && is_elected
            && leaders.iter().all(is_firm)
            && leaders.iter().all(|leader| self.brokers_of(state, &[*leader]) == live);
        is_certain.then_some(live)
    }

    /// The replicas that may lead a partition, and whether each can reach enough followers for `acks=all`.
    fn candidates(
        &self,
        name: &TopicPartition,
        decided: &Decided<'_>,
        live: &BTreeSet<NodeId>,
    ) -> Vec<(NodeId, bool)> {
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
        let has_followers = |leader: NodeId| {
            let replicas = plan.cluster.broker_ids().filter(is_replica);
            let missing = replicas.filter(|it| !live.contains(it) || !self.are_linked(leader, *it)).count();
            missing + minimum.min(count) <= count
        };
        leaders.into_iter().map(|leader| (leader, has_followers(leader))).collect()
    }

    /// Whether no timeout would let a write to a partition succeed, by the state at a time.
    pub(super) fn rules_out(&self, partition: &TopicPartition, at: Instant) -> bool {
        let (plan, state) = (self.plan, State::at(&self.run.view, at));
        let Some(decided) = state.partitions.get(partition).filter(|_| !self.is_whole()) else {
            return false;
        };
        let writers = || plan.writers().filter(|it| *it.topic == partition.topic);
        let clients = plan.clients().filter(|client| writers().any(|it| it.name == client.name()));
        let hosts: Vec<FaultTarget> = clients.flat_map(Client::hosts).map(FaultTarget::Client).collect();
        let works = |(leader, has_followers): (NodeId, bool)| {
            let reaches =
                |host: &FaultTarget| !self.stopped.contains(&host) && !self.is_cut(from_ref(host), leader);
            (has_followers || writers().any(|it| it.config.acks != Acks::All))
                && (hosts.is_empty() || hosts.iter().any(reaches))
        };
        let live = self.brokers_of(&state, &self.quorum_leaders(&state));
        !self.candidates(partition, decided, &live).into_iter().any(works)
    }

    /// Whether writes to a partition have to succeed once the timeouts have passed, by the state at a time.
    pub(super) fn serves(&self, partition: &TopicPartition, at: Instant) -> bool {
        let (plan, mut state) = (self.plan, State::at(&self.run.view, at));
        let Some((live, decided)) = self.live_brokers(&state).zip(state.partitions.get(partition).copied())
        else {
            return false;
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
        let works = |(name, decided): (&&TopicPartition, &Decided<'_>)| {
            let all = self.candidates(name, decided, &live);
            !all.is_empty()
                && all.iter().all(|(it, has_followers)| *has_followers && !self.is_cut(&self.clients, *it))
        };
        // A client that can reach a broker with stale metadata may never learn of the leader.
        let has_leader = decided.leader.is_some_and(|leader| live.contains(&leader));
        writers().next().is_some()
            && !plan.topics.iter().any(|topic| topic.is_throttled())
            && state.partitions.iter().filter(|(name, _)| is_needed(name)).all(works)
            && (is_plain || self.are_all_linked(&live))
            && !(has_leader && self.may_mislead(&state, &live))
    }

    fn are_all_linked(&self, brokers: &BTreeSet<NodeId>) -> bool {
        brokers.iter().all(|one| brokers.iter().all(|other| self.are_linked(*one, *other)))
    }

    /// Whether a client can reach a broker that the controller cannot.
    fn may_mislead(&self, state: &State<'_>, live: &BTreeSet<NodeId>) -> bool {
        let mut stale =
            self.plan.cluster.broker_ids().filter(|it| self.runs(state, *it) && !live.contains(it));
        stale.any(|broker| self.clients.iter().any(|client| !self.is_cut(from_ref(client), broker)))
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
            && state.partitions.keys().all(|partition| self.serves(partition, at))
    }
}
