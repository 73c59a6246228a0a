//! What must be durable before the metadata quorum commits or votes.

use std::collections::BTreeMap;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;

use super::{Invariant, Moment};
use crate::evidence::journal::{Action, Step};

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "metadata-commit-needs-majority",
        rule: "Metadata is committed only when it is durable on a majority of the voters.",
        source: "KIP-595; `MajorityReachedHighWatermark` in Kafka's RaftEventSimulationTest",
        check: metadata_commit_needs_majority,
    },
    Invariant {
        name: "vote-is-durable",
        rule: "A voter grants its vote only when its disk has that vote, or a later epoch.",
        source: "KIP-595",
        check: vote_is_durable,
    },
    Invariant {
        name: "new-disk-does-not-vote",
        rule: "A voter with a new disk grants no vote until it has the metadata that was committed before.",
        source: "KIP-853",
        check: new_disk_does_not_vote,
    },
];

/// For each voter whose disk was replaced, the end of what was committed then.
#[derive(Default)]
pub(super) struct Voters(BTreeMap<NodeId, Offset>);

impl Voters {
    pub(super) fn take(&mut self, step: &Step, committed: Offset) {
        let Action::Damaged(all) = &step.action else { return };
        let log = Some(TopicPartition::cluster_metadata());
        if all.iter().any(|damage| damage.kind.removes_everything() && damage.log() == log) {
            self.0.insert(step.node, committed);
        }
    }
}

fn metadata_commit_needs_majority(moment: &Moment<'_>) -> Option<String> {
    let (Action::Commits { end, durable }, memory) = (&moment.step.action, moment.memory) else {
        return None;
    };
    if moment.step.log != Some(TopicPartition::cluster_metadata())
        || *end <= memory.ledger.committed_metadata()
    {
        return None;
    }
    // A voter may have fetched before it lost its disk, and is then taken out of the quorum for a while.
    let has_it = |voter: &NodeId| {
        memory.voters.0.contains_key(voter) || durable.iter().any(|(whose, own)| whose == voter && end <= own)
    };
    let (have, all) =
        (memory.plan.cluster.controller_ids().filter(has_it).count(), memory.plan.cluster.controllers);
    (2 * have <= all.into()).then(|| {
        format!("committed the metadata before {end}, although it was durable on {have} of {all} voters")
    })
}

fn vote_is_durable(moment: &Moment<'_>) -> Option<String> {
    let Action::Votes { candidate, epoch, stored, .. } = moment.step.action else { return None };
    let is_stored =
        stored.is_some_and(|it| epoch < it.epoch || epoch == it.epoch && it.voted == Some(candidate));
    (!is_stored)
        .then(|| format!("voted for controller {candidate} in epoch {epoch} before its disk had that vote"))
}

fn new_disk_does_not_vote(moment: &Moment<'_>) -> Option<String> {
    let Action::Votes { candidate, end, .. } = moment.step.action else { return None };
    let committed = *moment.memory.voters.0.get(&moment.step.node)?;
    (end < committed).then(|| {
        format!("voted for controller {candidate}, although its new disk had only the metadata before {end} instead of {committed}")
    })
}
