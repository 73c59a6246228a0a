//! `metadata-quorum-safe`: each epoch of the metadata quorum is led once, and what is committed stays.
//!
//! Source: ElectionSafety and LogMatching of the KRaft specification (W15), SingleLeader and ConsistentCommittedData
//! of Kafka's `RaftEventSimulationTest` (W16); M1 (committed metadata lost) and M2 (replaced). Every voter says when
//! it takes a role and when it learns that a batch is committed. A voter that restarts and leads its old epoch on is
//! a second leader of it: it has forgotten what it did there (KAFKA-10527). A node that ends because the leader lacks what
//! it knows to be committed counts, too: it starts again, and nothing else may show the loss.
//!
//! Why not stricter: leaders of different epochs may overlap in time, and a voter may learn late what is committed.
//! Batches that a voter has only as part of a snapshot are not compared.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{BatchId, Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_scenario::Guarantee;

use super::found::Found;
use super::{Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, ClusterView};
use crate::ledger::{Entry, Harm};

/// The checker.
#[derive(Debug, Default)]
pub struct MetadataQuorumSafe {
    /// How often each process was started.
    boots: BTreeMap<NodeId, u64>,
    /// Who led each epoch, and in which boot.
    leaders: BTreeMap<LeaderEpoch, (NodeId, u64)>,
    /// What is committed, by first offset, and who said so first.
    committed: BTreeMap<Offset, (BatchId, NodeId)>,
    checked: u64,
    found: Found,
}

impl MetadataQuorumSafe {
    fn leads(&mut self, cluster_event: &ClusterEvent, voter: NodeId, epoch: LeaderEpoch) {
        let boot = self.boots.get(&voter).copied().unwrap_or(0);
        let (first, first_boot) = *self.leaders.entry(epoch).or_insert((voter, boot));
        if (first, first_boot) == (voter, boot) {
            return;
        }
        let text = if first == voter {
            format!("controller {voter} leads epoch {epoch} of the metadata quorum again after a restart")
        } else {
            format!("controllers {first} and {voter} both lead epoch {epoch} of the metadata quorum")
        };
        self.found.add(|| violation(cluster_event, voter, None, text));
    }

    fn commits(&mut self, cluster_event: &ClusterEvent, voter: NodeId, batch: BatchId) {
        let before = self.committed.range(..=batch.last).next_back();
        match before.map(|(_, known)| *known) {
            Some((known, _)) if known == batch => {}
            Some((known, first)) if known.last >= batch.base => {
                let text = format!(
                    "controller {voter} committed metadata offsets {}..{} of epoch {} where controller {first} had committed offsets {}..{} of epoch {}",
                    batch.base, batch.last, batch.epoch, known.base, known.last, known.epoch
                );
                self.found.add(|| violation(cluster_event, voter, Some(batch.base), text));
            }
            _ => {
                self.committed.insert(batch.base, (batch, voter));
            }
        }
    }
}

fn violation(cluster_event: &ClusterEvent, voter: NodeId, offset: Option<Offset>, text: String) -> Violation {
    Violation { at: Some(cluster_event.at), offset, broker: Some(voter), ..Violation::saying(text) }
}

impl Checker for MetadataQuorumSafe {
    fn guarantee(&self) -> Guarantee {
        Guarantee::MetadataQuorumSafe
    }

    fn on_happening(&mut self, _view: &ClusterView, cluster_event: &ClusterEvent) {
        let Some(node) = cluster_event.node else { return };
        match &cluster_event.what {
            ClusterEventKind::Started => *self.boots.entry(node).or_default() += 1,
            ClusterEventKind::Event(Event::QuorumRoleChanged { role: QuorumRole::Leader, epoch, .. }) => {
                self.checked += 1;
                self.leads(cluster_event, node, *epoch);
            }
            ClusterEventKind::Event(Event::MetadataCommitted { batch }) => {
                self.checked += 1;
                self.commits(cluster_event, node, *batch);
            }
            _ => {}
        }
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        // Nodes that note what is committed keep it, and wait for an operator.
        if !run.plan.protocol.quorum_memory.notes_committed() {
            for cluster_event in &run.view.cluster_events {
                if let (Some(node), ClusterEventKind::Event(Event::MetadataRefused { controller, to, .. })) =
                    (cluster_event.node, &cluster_event.what)
                {
                    let text = format!(
                        "controller {controller} is the quorum leader but lacks metadata that node {node} knows to be committed"
                    );
                    self.found.add(|| violation(cluster_event, node, Some(*to), text));
                }
            }
        }
        let mut finding = self.found.finding(self.guarantee(), self.checked, "elections and commits");
        finding.violations.sort_by_key(|one| one.at);
        finding
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let at = violation.at?;
        // Votes are no metadata: a second leader of an epoch has an entry of its own.
        let is_its = |entry: &&Entry| match entry.harm {
            Harm::Forked(_) if entry.at == at => true,
            Harm::Lost(_) | Harm::Forked(_) => entry.at <= at && violation.offset.is_some(),
            _ => false,
        };
        Some(run.ledger.of_log(&TopicPartition::cluster_metadata()).rfind(is_its)?.permit.as_ref()?.into())
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no controller led the quorum".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::variant::ProtocolVariant;

    use super::*;
    use crate::checker::sample::Sample;

    fn leads(sample: &mut Sample, voter: i32, epoch: i32) {
        let (epoch, leader) = (LeaderEpoch(epoch), Some(NodeId(voter)));
        sample.event(voter, Event::QuorumRoleChanged { role: QuorumRole::Leader, epoch, leader });
    }

    fn commits(sample: &mut Sample, voter: i32, base: i64, last: i64, crc: u32) {
        let batch = BatchId { base: Offset(base), last: Offset(last), epoch: LeaderEpoch(1), crc };
        sample.event(voter, Event::MetadataCommitted { batch });
    }

    fn violations(script: impl FnOnce(&mut Sample)) -> u64 {
        let mut sample = Sample::watching(MetadataQuorumSafe::default());
        script(&mut sample);
        sample.finding().violated()
    }

    #[test]
    fn epochs_led_one_after_the_other_and_batches_known_to_all_are_held() {
        let violated = violations(|sample| {
            leads(sample, 100, 1);
            commits(sample, 100, 0, 0, 7);
            commits(sample, 101, 0, 0, 7);
            leads(sample, 101, 2);
            commits(sample, 101, 1, 3, 8);
            commits(sample, 100, 1, 3, 8);
        });
        assert_eq!(violated, 0);
    }

    #[test]
    fn two_leaders_of_one_epoch_are_found() {
        let violated = violations(|sample| {
            leads(sample, 100, 1);
            leads(sample, 101, 1);
        });
        assert_eq!(violated, 1);
    }

    #[test]
    fn a_leader_that_restarts_in_its_epoch_is_found() {
        let violated = violations(|sample| {
            sample.process(100, ClusterEventKind::Started);
            leads(sample, 100, 1);
            sample.process(100, ClusterEventKind::Crashed);
            sample.process(100, ClusterEventKind::Started);
            leads(sample, 100, 1);
        });
        assert_eq!(violated, 1);
    }

    #[test]
    fn a_node_that_ends_because_its_leader_lacks_what_is_committed_is_found() {
        let violated = |protocol: ProtocolVariant| {
            violations(|sample| {
                sample.plan.protocol = protocol;
                sample.event(
                    101,
                    Event::MetadataRefused { controller: NodeId(100), from: Offset(9), to: Offset(4) },
                );
            })
        };
        assert_eq!([ProtocolVariant::SAFE, ProtocolVariant::SERVED].map(violated), [1, 0]);
    }

    #[test]
    fn another_batch_at_a_committed_offset_is_found() {
        let violated = violations(|sample| {
            commits(sample, 100, 0, 2, 7);
            commits(sample, 101, 0, 2, 8);
            commits(sample, 102, 1, 1, 7);
        });
        assert_eq!(violated, 2);
    }

    #[test]
    fn a_voter_that_restarts_and_learns_again_what_is_committed_is_legal() {
        let violated = violations(|sample| {
            commits(sample, 100, 0, 2, 7);
            commits(sample, 100, 3, 4, 7);
            sample.process(100, ClusterEventKind::Started);
            commits(sample, 100, 0, 2, 7);
            commits(sample, 100, 3, 4, 7);
        });
        assert_eq!(violated, 0);
    }
}
