//! Whom a fault hits, as of the moment at which it fires.

use std::sync::atomic::Ordering::Relaxed;

use tribunal_engine::driver::Platform;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::rng::Rng;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::Injection;
use tribunal_scenario::target::Target;

use super::Injector;
use super::check::{applies_to_clients, is_operation, sides};
use crate::view::Partition;
use crate::workload::Role;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Victim {
    /// A broker or a controller.
    Node(NodeId),
    Client(usize),
}

/// So many of them, in their order.
fn drawn(mut all: Vec<Victim>, count: usize, rng: &mut Rng) -> Vec<Victim> {
    while all.len() > count {
        all.remove(rng.below(all.len() as u64) as usize);
    }
    all
}

impl<P: Platform> Injector<'_, P> {
    /// `None` if there is nobody to hit. An operation on a topic has no victims.
    pub(super) fn victims(&self, injection: &Injection, rng: &mut Rng) -> Option<Vec<Victim>> {
        let action = &injection.action;
        if is_operation(action) {
            return Some(Vec::new());
        }
        let mut of_side = |side: Vec<&Target>| {
            let mut all = Vec::new();
            for target in side {
                let found = self.resolve(target, rng);
                all.extend(match (action, target) {
                    (Action::Add, Target::Consumer(_)) => {
                        found.into_iter().find(|one| self.is_unused(*one)).into_iter().collect()
                    }
                    (Action::Add, _) => found,
                    _ => self.present(found),
                });
            }
            all.retain(|victim| matches!(victim, Victim::Node(_)) || applies_to_clients(action));
            all.sort_unstable();
            all.dedup();
            Some(all).filter(|all| !all.is_empty())
        };
        sides(injection).into_iter().find_map(&mut of_side)
    }

    fn is_unused(&self, victim: Victim) -> bool {
        let board = &self.director.board;
        let is_idle = |client: usize| {
            board.workload.is_late(board.workload.clients[client])
                && !board.status[client].is_running.load(Relaxed)
        };
        matches!(victim, Victim::Client(client) if is_idle(client) && self.absent.borrow().contains(&victim))
    }

    fn present(&self, mut all: Vec<Victim>) -> Vec<Victim> {
        all.retain(|victim| !self.absent.borrow().contains(victim));
        all
    }

    fn resolve(&self, target: &Target, rng: &mut Rng) -> Vec<Victim> {
        let (board, view) = (&self.director.board, self.director.view.borrow());
        let plan = &board.workload.plan;
        let nodes = |ids: &[NodeId]| {
            ids.iter().copied().filter(|id| *id != NodeId::NONE).map(Victim::Node).collect::<Vec<_>>()
        };
        let of = |partition: &TopicPartition, ids: fn(&Partition) -> Vec<NodeId>| {
            nodes(
                &board
                    .workload
                    .place(partition)
                    .and_then(|place| view.partitions.get(&place))
                    .map(ids)
                    .unwrap_or_default(),
            )
        };
        let followers =
            |seen: &Partition| seen.replicas.iter().copied().filter(|id| *id != seen.leader).collect();
        let clients = |has: &dyn Fn(Role) -> bool| {
            board.clients(has).map(|(client, _)| Victim::Client(client)).collect()
        };
        let mut part = |set, count: fn(usize) -> usize| {
            let all = self.resolve(set, rng);
            let count = count(all.len());
            drawn(self.present(all), count, rng)
        };
        match target {
            Target::Broker(id) => nodes(&[*id]),
            Target::AllBrokers => view.brokers.keys().copied().map(Victim::Node).collect(),
            Target::Rack(name) => view
                .brokers
                .values()
                .filter(|one| one.rack.as_ref() == Some(name))
                .map(|one| Victim::Node(one.id))
                .collect(),
            Target::Leader(partition) => of(partition, |seen| vec![seen.leader]),
            Target::Followers(partition) => of(partition, followers),
            Target::AnyFollower(partition) => drawn(self.present(of(partition, followers)), 1, rng),
            Target::Isr(partition) => of(partition, |seen| seen.isr().to_vec()),
            Target::Controller => nodes(view.controller.as_slice()),
            Target::AllControllers => nodes(&view.voters),
            Target::OneController(number) => {
                let by_place = || view.voters.get(usize::try_from(*number).ok()?.checked_sub(1)?);
                nodes(view.voters.iter().find(|id| id.0 == *number).or_else(by_place).copied().as_slice())
            }
            Target::Coordinator(table) => nodes(view.coordinators.get(table).copied().as_slice()),
            Target::Producer(name) => {
                clients(&|role| matches!(role, Role::Producer(table) if plan.producers[table].name == *name))
            }
            Target::Consumer(name) => clients(
                &|role| matches!(role, Role::Consumer(table, _) if plan.consumers[table].name == *name),
            ),
            Target::Any(set) => part(set, |_| 1),
            Target::Minority(set) => part(set, |all| all.saturating_sub(1) / 2),
            Target::Majority(set) => part(set, |all| all / 2 + 1),
            Target::Disk(set) => self.resolve(set, rng),
            Target::Except(set, others) => {
                let (mut all, others) = (self.resolve(set, rng), self.resolve(others, rng));
                all.retain(|victim| !others.contains(victim));
                all
            }
            _ => Vec::new(),
        }
    }
}
