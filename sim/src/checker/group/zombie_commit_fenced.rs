//! `zombie-commit-fenced`: a commit of a client that is no current member of the group is refused.
//!
//! Source: `kafka.md` C4 and B39; `ClassicGroup.validateOffsetCommit`, KIP-848's STALE_MEMBER_EPOCH. A coordinator took
//! a commit whose generation or member epoch was not the current one, or whose sender it had counted out before.
//!
//! Why not stricter: clients outside the group may commit while it is empty (tools do), and do not name a member. A
//! member of KIP-848 may commit with an earlier epoch what it has owned ever since (KIP-1251): that counts only if its
//! coordinator calls it fenced.

use std::collections::BTreeMap;

use tribunal_engine::config::GroupProtocol;
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::{Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::evidence::view::{AcceptedCommit, GroupView};

/// The checker.
#[derive(Debug, Default)]
pub struct ZombieCommitFenced;

impl Checker for ZombieCommitFenced {
    fn guarantee(&self) -> Guarantee {
        Guarantee::ZombieCommitFenced
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut checked = 0;
        let mut found = Found::default();
        for group in run.groups() {
            let Some(view) = group.view else { continue };
            let absent = absences(view);
            let membership = group.table.config.membership.as_ref();
            let may_lag = membership.is_some_and(|it| it.group_protocol == GroupProtocol::Consumer)
                || group.table.group.as_ref().is_some_and(|it| it.is_mixed);
            for commit in view.commits.iter().filter(|commit| !commit.member.is_empty()) {
                checked += 1;
                let gone = absent.get(&*commit.member).is_some_and(|left| *left < commit.at);
                let counts =
                    commit.epoch == commit.current_epoch || may_lag && commit.epoch < commit.current_epoch;
                if commit.fenced || !counts {
                    found.add(|| violation(group.id, commit, gone));
                }
            }
        }
        found.finding(self.guarantee(), checked, "offset commits by group members")
    }

    /// Nothing does: the coordinator took what it knew to be stale, whatever was lost.
    fn allowance(&self, _: &FinishedRun<'_>, _: &Violation) -> Option<Allowance> {
        None
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no member committed an offset".to_owned()
    }
}

/// When each member that left did so.
fn absences(view: &GroupView) -> BTreeMap<&str, tribunal_engine::time::Instant> {
    view.departures.iter().map(|departure| (departure.member.as_str(), departure.at)).collect()
}

fn violation(group: &str, commit: &AcceptedCommit, gone: bool) -> Violation {
    let who = if gone { "had been removed from the group" } else { "belonged to another generation" };
    let text = format!(
        "group {group} accepted a commit of offset {} of {} from {}, which {who}: the commit had epoch {}, and the current epoch was {}",
        commit.offset, commit.partition, commit.member, commit.epoch, commit.current_epoch
    );
    Violation {
        at: Some(commit.at),
        partition: Some(commit.partition.clone()),
        offset: Some(commit.offset),
        ..Violation::saying(text)
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample::GroupSample;
    use super::*;

    #[test]
    fn a_commit_of_a_current_member_is_held() {
        let mut sample = GroupSample::new();
        sample.committed(10, 0, 5, ("a", 1, 1));
        let finding = sample.finish(ZombieCommitFenced);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn a_commit_of_an_older_generation_is_found() {
        let mut sample = GroupSample::new();
        sample.expelled(9, "a");
        sample.committed(10, 0, 5, ("a", 1, 2));
        let finding = sample.finish(ZombieCommitFenced);
        assert_eq!(finding.violated(), 1);
        assert!(finding.violations[0].text.contains("had been removed"), "{}", finding.violations[0].text);
    }

    #[test]
    fn only_a_member_of_kip_848_may_say_an_earlier_epoch() {
        let violated = |protocol: &str, epoch: i32, fenced: bool| {
            let setting = format!("\"group.protocol\" = \"{protocol}\"");
            let mut sample = GroupSample::with(&[("\"session.timeout.ms\" = 10000", &setting)]);
            sample.committed(10, 0, 5, ("a", epoch, 2));
            sample.sample.view.groups.values_mut().for_each(|view| view.commits[0].fenced = fenced);
            sample.finish(ZombieCommitFenced).violated()
        };
        assert_eq!(violated("consumer", 1, false), 0);
        assert_eq!(violated("consumer", 1, true), 1, "it has not owned the partition since");
        assert_eq!(violated("consumer", 3, false), 1, "that epoch is yet to come");
        assert_eq!(violated("classic", 1, false), 1);
    }

    #[test]
    fn a_tool_that_commits_for_an_empty_group_is_no_zombie() {
        let mut sample = GroupSample::new();
        sample.committed(10, 0, 5, ("", -1, 3));
        assert_eq!(sample.finish(ZombieCommitFenced).checked, 0);
    }
}
