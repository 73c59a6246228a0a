//! A quorum survives the loss of fewer than half of its disks.

use tribunal_engine::event::QuorumRole;

use super::super::FinishedRun;
use super::Excuse;
use crate::scenario::file_loss::FileLossKind;
use crate::scenario::plan::Action;

impl FinishedRun<'_> {
    /// Excuses that the cluster stands still for good: most controllers have new disks, and nobody leads them.
    pub(in crate::checker) fn quorum_lost(&self) -> Option<Excuse> {
        let replacements = self.faults.iter().filter(|fault| {
            let action = fault.began.and(fault.planned(self.plan)).map(|(_, strike)| &strike.action);
            matches!(action, Some(Action::LoseFiles(loss)) if loss.kind == FileLossKind::Disk)
        });
        let replaced: Vec<&String> = replacements.flat_map(|fault| &fault.targets).collect();
        let voters = &self.view.voters;
        let lost = voters.keys().filter(|id| {
            ["broker", "controller"].iter().any(|role| replaced.contains(&&format!("{role} {id}")))
        });
        let is_led = voters.values().any(|voter| voter.up && voter.role == QuorumRole::Leader);
        (lost.count() > voters.len() / 2 && !is_led).then(|| {
            Excuse::new(
                format!("controllers={}", voters.len()),
                "Most controllers lost their disks, each before the others had copied the metadata again. None can prove to have all of it, so none is elected. Replace one disk at a time.",
            )
        })
    }
}
