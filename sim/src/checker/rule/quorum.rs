//! A quorum survives the loss of fewer than half of its disks.

use tribunal_engine::event::QuorumRole;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::Excuse;
use crate::scenario::file_loss::FileLossKind;
use crate::scenario::plan::Action;

impl FinishedRun<'_> {
    /// Excuses that the cluster stands still for good: most controllers have new disks, and nobody leads them; or the only
    /// one has, and leads without the metadata.
    pub(in crate::checker) fn quorum_lost(&self) -> Option<Excuse> {
        self.quorum_lost_by(self.end)
    }

    /// The same, by the faults that had begun at a time.
    pub(in crate::checker) fn quorum_lost_by(&self, at: Instant) -> Option<Excuse> {
        let replacements = self.faults.iter().filter(|fault| {
            let action = fault
                .began
                .filter(|began| *began <= at)
                .and(fault.planned(self.plan))
                .map(|(_, strike)| &strike.action);
            matches!(action, Some(Action::LoseFiles(loss)) if loss.kind == FileLossKind::Disk)
        });
        let replaced: Vec<&String> = replacements.flat_map(|fault| &fault.targets).collect();
        let voters = &self.view.voters;
        let lost = voters.keys().filter(|id| {
            ["broker", "controller"].iter().any(|role| replaced.contains(&&format!("{role} {id}")))
        });
        if voters.len() == 1 {
            let why = "The only controller lost its disk, and with it all metadata: it begins anew, and knows no topic.";
            return (lost.count() == 1).then(|| Excuse::new("controllers=1", why));
        }
        let is_led = voters.values().any(|voter| voter.up && voter.role == QuorumRole::Leader);
        (lost.count() > voters.len() / 2 && !is_led).then(|| {
            Excuse::new(
                format!("controllers={}", voters.len()),
                "Most controllers lost their disks, each before the others had copied the metadata again. None can prove to have all of it, so none is elected. Replace one disk at a time.",
            )
        })
    }
}
