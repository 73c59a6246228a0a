//! Whom the controller may add to an ISR, keep eligible or elect, and when a reassignment is complete.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::epoch::{BrokerEpoch, PartitionEpoch};
use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicPartition};

use super::replication::{awaits_unclean_leader, is_damaged};
use super::{Invariant, Moment};
use crate::evidence::journal::{Action, Step};
use crate::evidence::view::ClusterEventKind;

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "isr-member-has-committed-records",
        rule: "The controller adds a replica to the ISR only if it has every committed record.",
        source: "`StrongIsr` in KafkaReplication.tla",
        check: isr_member_has_committed_records,
    },
    Invariant {
        name: "isr-change-is-current",
        rule: "The controller accepts an ISR change only for the current partition epoch, and only with the current broker epoch of each member.",
        source: "KIP-497, KIP-903",
        check: isr_change_is_current,
    },
    Invariant {
        name: "clean-leader-has-committed-records",
        rule: "A clean election chooses a replica that has every committed record, unless its disk has lost some.",
        source: "`LeaderCompleteness` in the TLA+ specification of KIP-966",
        check: clean_leader_has_committed_records,
    },
    Invariant {
        name: "unclean-shutdown-ends-eligibility",
        rule: "A broker that registers after an unclean shutdown is no longer an eligible leader replica.",
        source: "KIP-966",
        check: unclean_shutdown_ends_eligibility,
    },
    Invariant {
        name: "reassignment-waits-for-new-replicas",
        rule: "A reassignment completes only when every new replica has every committed record.",
        source: "KIP-455",
        check: reassignment_waits_for_new_replicas,
    },
];

/// What the controller has decided about brokers, and what they have heard of it.
#[derive(Default)]
pub(super) struct Brokers<'r> {
    epochs: BTreeMap<NodeId, BrokerEpoch>,
    /// Those epochs at each change of an ISR.
    epochs_at: BTreeMap<(&'r TopicPartition, PartitionEpoch), BTreeMap<NodeId, BrokerEpoch>>,
    /// The brokers that have recovered a log since their start, and so have removed the mark of a clean shutdown.
    serving: BTreeSet<NodeId>,
    /// Those that were killed after that, and have not served since.
    killed: BTreeSet<NodeId>,
    /// The latest ISR that any leader of each partition has heard of.
    known: BTreeMap<&'r TopicPartition, (PartitionEpoch, &'r [NodeId])>,
    /// The replicas that have truncated their logs, and have not finished that yet.
    truncating: BTreeSet<(&'r TopicPartition, NodeId)>,
}

impl<'r> Brokers<'r> {
    pub(super) fn take(&mut self, step: &'r Step) {
        let node = step.node;
        match (&step.action, &step.log) {
            (Action::Happened(ClusterEventKind::Event(event)), _) => self.take_event(node, event),
            (Action::Happened(ClusterEventKind::Crashed | ClusterEventKind::PowerLost), _) => {
                self.killed.extend(self.serving.take(&node));
            }
            (Action::Holds(_), Some(log)) => _ = self.truncating.remove(&(log, node)),
            _ => {}
        }
    }

    fn take_event(&mut self, node: NodeId, event: &'r Event) {
        match event {
            Event::BrokerRegistered { broker, broker_epoch } => {
                _ = self.epochs.insert(*broker, *broker_epoch);
            }
            Event::IsrChanged { partition, partition_epoch, .. } => {
                self.epochs_at.insert((partition, *partition_epoch), self.epochs.clone());
            }
            Event::IsrCommitted { partition, isr, partition_epoch } => {
                let known = self.known.entry(partition).or_insert((*partition_epoch, isr));
                *known = (*known).max((*partition_epoch, isr));
            }
            Event::Recovered { .. } => {
                self.serving.insert(node);
                self.killed.remove(&node);
            }
            // The mark may be on the disk before the process ends.
            Event::ShutdownGranted { broker, .. } => _ = self.serving.remove(broker),
            Event::Truncated { partition, .. } => _ = self.truncating.insert((partition, node)),
            _ => {}
        }
    }

    pub(super) fn isr_known_to_leader(&self, log: &TopicPartition) -> Option<&'r [NodeId]> {
        self.known.get(log).map(|(_, isr)| *isr)
    }

    pub(super) fn is_truncating(&self, log: &'r TopicPartition, node: NodeId) -> bool {
        self.truncating.contains(&(log, node))
    }
}

fn isr_member_has_committed_records(moment: &Moment<'_>) -> Option<String> {
    let Event::IsrChanged { isr, .. } = moment.event()? else { return None };
    let (name, log) = moment.log.filter(|(_, log)| !awaits_unclean_leader(log))?;
    let behind =
        isr.iter().find(|node| !log.isr().contains(node) && log.shared_end(**node) < log.committed())?;
    Some(format!(
        "added broker {behind} to the ISR of {name}, although it had only the records before {} instead of {}",
        log.shared_end(*behind),
        log.committed()
    ))
}

fn isr_change_is_current(moment: &Moment<'_>) -> Option<String> {
    let Action::AcceptsIsr { asked, partition_epoch } = &moment.step.action else { return None };
    let (name, _) = moment.log?;
    if asked.partition_epoch.next() < *partition_epoch {
        return Some(format!(
            "accepted an ISR of {name} for partition epoch {}, which had been replaced",
            asked.partition_epoch
        ));
    }
    let registered = moment.memory.brokers.epochs_at.get(&(name, asked.partition_epoch.next()));
    let registered = registered.filter(|_| asked.partition_epoch < *partition_epoch)?;
    let mut named = asked.new_isr.iter().filter(|member| member.broker_epoch != BrokerEpoch::NONE);
    let stale = named.find(|member| registered.get(&member.broker) != Some(&member.broker_epoch))?;
    Some(format!(
        "accepted broker {} in the ISR of {name} with broker epoch {}, although it had registered again",
        stale.broker, stale.broker_epoch
    ))
}

fn clean_leader_has_committed_records(moment: &Moment<'_>) -> Option<String> {
    let Event::LeaderElected { leader: Some(leader), reason, .. } = moment.event()? else { return None };
    let (name, log) =
        moment.log.filter(|(_, log)| !awaits_unclean_leader(log) && !is_damaged(log, *leader))?;
    let is_clean = !matches!(reason, ElectionReason::Unclean | ElectionReason::LastKnownLeader);
    (is_clean && log.shared_end(*leader) < log.committed()).then(|| {
        format!(
            "elected broker {leader} as the leader of {name}, although it had only the records before {} instead of {}",
            log.shared_end(*leader),
            log.committed()
        )
    })
}

/// A broker recovers its logs when it has read its own registration.
fn unclean_shutdown_ends_eligibility(moment: &Moment<'_>) -> Option<String> {
    let (Event::Recovered { .. }, node) = (moment.event()?, moment.step.node) else { return None };
    moment.memory.brokers.killed.get(&node)?;
    let (name, _) = moment.memory.ledger.logs().find(|(_, log)| log.eligible().contains(&node))?;
    Some(format!("was still an eligible leader replica of {name} after an unclean shutdown"))
}

fn reassignment_waits_for_new_replicas(moment: &Moment<'_>) -> Option<String> {
    let Action::Reassigned { added } = &moment.step.action else { return None };
    let (name, log) = moment.log.filter(|(_, log)| !awaits_unclean_leader(log))?;
    let behind =
        added.iter().find(|node| !is_damaged(log, **node) && log.shared_end(**node) < log.committed())?;
    Some(format!(
        "completed the reassignment of {name}, although broker {behind} had only the records before {} instead of {}",
        log.shared_end(*behind),
        log.committed()
    ))
}
