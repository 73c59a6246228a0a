//! What is known just before a step: the ledger's logs as they were then, and what single invariants have to remember.

use std::collections::BTreeMap;

use tribunal_engine::event::{BatchId, Event};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_scenario::Plan;

use super::excused::Excused;
use super::{clients, controller, coordinators, producers, quorum};
use crate::evidence::journal::{Action, Batch, Journal, Step};
use crate::evidence::view::{ClusterEvent, ClusterEventKind};
use crate::ledger::{Listener, Log, Place, Replica};
use crate::run::RunOutcome;

/// What the steps so far add up to.
pub(super) struct Memory<'r> {
    /// With the weakest settings so far.
    pub(super) plan: &'r Plan,
    pub(super) journal: &'r Journal,
    pub(super) excused: Excused<'r>,
    pub(super) ledger: Listener,
    /// Whether the run is too short for brokers to forget a producer.
    pub(super) keeps_producers: bool,
    /// The end of what any replica of each log has compacted.
    compacted: BTreeMap<&'r TopicPartition, Offset>,
    /// The highest high watermark of any leader of each log.
    released: BTreeMap<&'r TopicPartition, Offset>,
    pub(super) leaders: producers::OfLeaders<'r>,
    pub(super) brokers: controller::Brokers<'r>,
    pub(super) voters: quorum::Voters,
    pub(super) coordinators: coordinators::Coordinators<'r>,
    pub(super) consumers: clients::Consumers<'r>,
}

/// One step, and the state before it.
pub(super) struct Moment<'m> {
    pub(super) step: &'m Step,
    pub(super) memory: &'m Memory<'m>,
    /// The partition that the step is about.
    pub(super) log: Option<(&'m TopicPartition, &'m Log)>,
}

impl Step {
    pub(super) fn event(&self) -> Option<&Event> {
        if let Action::Happened(ClusterEventKind::Event(event)) = &self.action { Some(event) } else { None }
    }
}

impl<'r> Memory<'r> {
    pub(super) fn new(plan: &'r Plan, run: &'r RunOutcome) -> Memory<'r> {
        Memory {
            plan,
            journal: &run.view.journal,
            excused: Excused::of(plan, run),
            ledger: Listener::new(plan),
            keeps_producers: run.keeps_producers(plan),
            compacted: BTreeMap::new(),
            released: BTreeMap::new(),
            leaders: producers::OfLeaders::default(),
            brokers: controller::Brokers::default(),
            voters: quorum::Voters::default(),
            coordinators: coordinators::Coordinators::default(),
            consumers: clients::Consumers::default(),
        }
    }

    /// `None` if no invariant applies to the step.
    pub(super) fn before<'m>(&'m self, step: &'m Step) -> Option<Moment<'m>> {
        let log = step.log.as_ref().and_then(|name| Some((name, self.ledger.log(name)?)));
        (!self.excused.covers(step)).then_some(Moment { step, memory: self, log })
    }

    pub(super) fn take(&mut self, step: &'r Step) {
        let Step { at, node, .. } = *step;
        match (&step.action, &step.log) {
            (Action::Happened(what), _) => {
                self.ledger.hear(&ClusterEvent { at, node: Some(node), what: what.clone() });
            }
            (Action::Damaged(all), _) => self.ledger.take_damage(all),
            (Action::Starts(start), Some(log)) => self.ledger.take_start(at, log, node, *start),
            (Action::Altered(plan), _) => {
                self.plan = plan;
                self.ledger.take_settings(plan);
            }
            _ => {}
        }
        step.event().into_iter().for_each(|event| self.take_event(node, event));
        self.brokers.take(step);
        self.voters.take(step, self.ledger.committed_metadata());
        self.coordinators.take(step);
        self.consumers.take(step);
    }

    fn take_event(&mut self, node: NodeId, event: &'r Event) {
        let raise = |ends: &mut BTreeMap<_, Offset>, log, to: Offset| {
            ends.entry(log).and_modify(|end| *end = to.max(*end)).or_insert(to);
        };
        // The replica, if it is the latest leader of a log of transactions.
        let coordinator = |name: &TopicPartition| {
            let log =
                self.ledger.log(name).filter(|_| name.topic.as_str() == TopicName::TRANSACTION_STATE)?;
            log.replica_of(node).filter(|_| log.is_led_by(node))
        };
        match event {
            Event::Compacted { partition, to, .. } => raise(&mut self.compacted, partition, *to),
            Event::HighWatermark { partition, high_watermark }
                if self.ledger.log(partition).is_some_and(|log| log.is_led_by(node)) =>
            {
                raise(&mut self.released, partition, *high_watermark);
            }
            Event::BecameLeader { partition, .. } => {
                let known = self.producers_of(partition, node).map(|(_, producers)| producers);
                self.leaders.begin(partition, node, known);
                if let Some(replica) = coordinator(partition) {
                    for (place, batch) in
                        producers::batches_at(&replica.records, self.journal.batches.get(partition))
                    {
                        self.coordinators.append(partition, place, batch);
                    }
                }
            }
            Event::Appended { partition, batch: BatchId { epoch, base, .. }, as_leader: true } => {
                let batch = self.journal.batches.get(partition).and_then(|all| all.get(&(*epoch, *base)));
                self.leaders.append(partition, node, *base, batch);
                batch.into_iter().for_each(|batch| self.coordinators.store_members(partition, *base, batch));
                if let Some(batch) = coordinator(partition).and(batch) {
                    self.coordinators.append(partition, Place { epoch: *epoch, offset: *base }, batch);
                }
            }
            _ => {}
        }
    }

    /// What the batches of a replica say about their producers, and from which offset on. Before that, retention or compaction may have
    /// removed batches that the replica never had.
    pub(super) fn producers_of(
        &self,
        name: &TopicPartition,
        node: NodeId,
    ) -> Option<(Offset, producers::Producers)> {
        let log = self.ledger.log(name)?;
        let replica = log.replica_of(node)?;
        let from =
            replica.start.max(log.deleted()).max(self.compacted.get(name).copied().unwrap_or(Offset::ZERO));
        let records = replica.records.within(from..replica.end);
        Some((from, producers::Producers::of(&records, self.journal.batches.get(name))?))
    }
}

impl<'m> Moment<'m> {
    pub(super) fn event(&self) -> Option<&'m Event> {
        self.step.event()
    }

    /// Who takes the step.
    pub(super) fn actor(&self) -> String {
        let Moment { step, memory, .. } = self;
        let is_broker = memory.plan.cluster.broker_ids().any(|id| id == step.node);
        let decides = step.event().is_some_and(Event::tells_of_metadata)
            || matches!(
                step.action,
                Action::AcceptsIsr { .. } | Action::Reassigned { .. } | Action::Votes { .. }
            );
        let site = memory.plan.sites.name();
        let place = if site.is_empty() { String::new() } else { format!(" of site {site}") };
        format!("{} {}{place}", if is_broker && !decides { "broker" } else { "controller" }, step.node)
    }

    /// The partition, and the end of what its leaders have let consumers read. In older versions of Kafka that may be more than what is committed:
    /// the high watermark also advanced with too few replicas in sync (KAFKA-15583).
    pub(super) fn readable(&self) -> Option<(&'m TopicPartition, Offset)> {
        let (name, log) = self.log?;
        Some((name, log.committed().max(self.memory.released.get(name).copied().unwrap_or(Offset::ZERO))))
    }

    /// The replica that takes the step.
    pub(super) fn replica(&self) -> Option<&'m Replica> {
        self.log?.1.replica_of(self.step.node)
    }

    /// The partition, if its latest leader takes the step.
    pub(super) fn led(&self) -> Option<(&'m TopicPartition, &'m Log)> {
        self.log.filter(|(_, log)| log.is_led_by(self.step.node))
    }

    /// The batch that a leader appends in this step, and its base offset.
    pub(super) fn appended(&self) -> Option<(Offset, &'m Batch)> {
        let Event::Appended { partition, batch, as_leader: true } = self.event()? else { return None };
        Some((batch.base, self.memory.journal.batches.get(partition)?.get(&(batch.epoch, batch.base))?))
    }
}
