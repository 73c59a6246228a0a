//! `commits-never-regress`: the committed offset of a group in a partition never decreases.
//!
//! Source: `kafka.md` C3, after Jepsen's positions that go back. Commits are compared in the order of the coordinator's
//! log, over failovers.
//!
//! Why not stricter: an offset that has expired is gone, and what comes after it starts anew; a tool that commits for
//! an empty group may set any offset. A log that lost records, or commits, may allow a step back, and so may a commit
//! that arrives when its member has long given it up, or a deleted position that is reset at
//! a leader which has deleted less, or one that rot has sent ahead.

use std::collections::BTreeMap;

use tribunal_engine::config::OffsetReset;
use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_scenario::Guarantee;
use tribunal_scenario::plan::Commit as Commits;

use super::super::found::Found;
use super::super::{AllowedBy, Case, Checker, Finding, FinishedRun, Violation};
use super::{Stored, late_commit};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::PositionReset;
use crate::evidence::view::{AcceptedCommit, ClusterEventKind, GroupView};

/// The checker.
#[derive(Debug, Default)]
pub struct CommitsNeverRegress;

impl Checker for CommitsNeverRegress {
    fn guarantee(&self) -> Guarantee {
        Guarantee::CommitsNeverRegress
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut checked = 0;
        let mut found = Found::default();
        for group in run.groups() {
            let Some(view) = group.view else { continue };
            let mut last: BTreeMap<&TopicPartition, &AcceptedCommit> = BTreeMap::new();
            for commit in &view.commits {
                let Some(before) = last.insert(&commit.partition, commit) else { continue };
                if commit.member.is_empty() || expired_between(view, before, commit) {
                    continue;
                }
                checked += 1;
                if commit.offset < before.offset {
                    found.add(|| violation(group.id, before, commit));
                }
            }
        }
        found.finding(self.guarantee(), checked, "pairs of consecutive commits")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Stored(stored) = &violation.case else { return None };
        let (partition, offset) = violation.partition.as_ref().zip(violation.offset)?;
        // A position that had to follow a log that lost records goes back with it.
        let subject = Subject::new(Reach::Clients, violation.at?)
            .at(partition, offset..=offset)
            .read_by(&run.group(&stored.group)?.table.name);
        run.judge(&subject, || {
            came_late(run, stored, violation).or_else(|| began_again(run, stored, violation))
        })
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no group committed twice for the same partition".to_owned()
    }
}

fn expired_between(view: &GroupView, before: &AcceptedCommit, commit: &AcceptedCommit) -> bool {
    let mut expirations = view.expirations.iter();
    expirations.any(|expired| {
        before.at <= expired.at && expired.at <= commit.at && expired.partitions.contains(&commit.partition)
    })
}

fn violation(group: &str, before: &AcceptedCommit, commit: &AcceptedCommit) -> Violation {
    let text = format!(
        "the committed offset of group {group} in {} went back from {} (by {}) to {} (by {}, epoch {})",
        commit.partition, before.offset, before.member, commit.offset, commit.member, commit.epoch
    );
    Violation {
        at: Some(commit.at),
        partition: Some(commit.partition.clone()),
        offset: Some(commit.offset),
        case: Case::Stored(Stored { group: group.to_owned(), since: before.at }),
        ..Violation::saying(text)
    }
}

/// Whether a lower commit came late, or is that of a member which began where a late one had left the group.
fn came_late(run: &FinishedRun<'_>, higher: &Stored, lower: &Violation) -> Option<AllowedBy> {
    let (group, partition, offset) = (run.group(&higher.group)?, lower.partition.as_ref()?, lower.offset?);
    // A transaction commits the position, which may be past markers that follow the last record.
    let passes_markers =
        group.table.group.as_ref().is_some_and(|group| group.commit == Commits::InTransaction);
    let sent =
        if passes_markers { late_commit::last_sent_up_to(group, partition, offset) } else { Some(offset) };
    sent.and_then(|sent| late_commit::arrived_after(group, (partition, sent), higher.since)).or_else(|| {
        let again = group.deliveries_of(partition).map(|(_, delivery)| delivery);
        let first =
            again.filter(|it| higher.since < it.at && Some(it.at) <= lower.at).min_by_key(|it| it.offset)?;
        late_commit::loaded_by_a_successor(run, group, (partition, first.offset), (higher.since, first.at))
            .filter(|_| first.offset <= offset)
    })
}

/// Whether a lower commit follows from `earliest`: one leader had deleted the position, and the next one, which had deleted
/// less, was asked where the log starts. In Kafka the start of a log reaches followers with their fetches, and nobody waits for it.
fn began_again(run: &FinishedRun<'_>, higher: &Stored, lower: &Violation) -> Option<AllowedBy> {
    let table = run
        .group(&higher.group)
        .map(|group| group.table)
        .filter(|table| table.config.auto_offset_reset == OffsetReset::Earliest)?;
    let (partition, offset, at) = (lower.partition.as_ref()?, lower.offset?, lower.at?);
    let (group, state) = (run.group(&higher.group)?, run.partition(partition)?);
    let elected_between = |since: Instant, until: Instant| {
        let mut within = run.happenings_of(partition).iter().filter(|it| since <= it.at && it.at <= until);
        within.any(|it| {
            matches!(&it.what, ClusterEventKind::Event(Event::LeaderElected { leader: Some(_), .. }))
        })
    };
    let explains = |reset: &PositionReset| {
        let Some(from) = reset.from.filter(|from| reset.to <= offset && offset < *from) else { return false };
        // One reset is one step back.
        let mut since = group.commits_accepted(partition).filter(|one| reset.at < one.at);
        let is_next = !since.any(|one| one.at <= higher.since && one.offset != from);
        let deleted = state.deletions_past(from).first();
        is_next && reset.at <= at && deleted.is_some_and(|one| elected_between(one.at, reset.at))
    };
    let was_reset = group.resets_of(partition).any(|(_, reset)| explains(reset));
    was_reset.then(|| {
        AllowedBy::new(
            Cause::setting("auto.offset.reset", table.offset_reset()),
            "One leader had deleted the record at the group's position, but the next leader had not yet. The group was reset to the new leader's log start offset, which was before its position.",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::sample::GroupSample;
    use super::*;

    #[test]
    fn commits_that_grow_are_held() {
        let mut sample = GroupSample::new();
        for (at, offset) in [(10, 5), (20, 5), (30, 9)] {
            sample.committed(at, 0, offset, ("a", 1, 1));
        }
        let finding = sample.finish(CommitsNeverRegress);
        assert_eq!((finding.checked, finding.violated()), (2, 0));
    }

    #[test]
    fn a_step_back_is_found() {
        let mut sample = GroupSample::new();
        sample.committed(10, 0, 9, ("b", 2, 2));
        sample.committed(20, 0, 5, ("a", 1, 2));
        let finding = sample.finish(CommitsNeverRegress);
        assert_eq!(finding.violated(), 1);
        assert!(
            finding.violations[0].text.contains("from 9 (by b) to 5 (by a"),
            "{}",
            finding.violations[0].text
        );
    }

    #[test]
    fn partitions_are_compared_with_themselves() {
        let mut sample = GroupSample::new();
        sample.committed(10, 0, 9, ("a", 1, 1));
        sample.committed(20, 1, 5, ("a", 1, 1));
        assert_eq!(sample.finish(CommitsNeverRegress).checked, 0);
    }

    #[test]
    fn what_comes_after_an_expiration_starts_anew() {
        let mut sample = GroupSample::new();
        sample.committed(10, 0, 9, ("a", 1, 1));
        sample.expired(15, &[0]);
        sample.committed(20, 0, 2, ("a", 1, 1));
        assert_eq!(sample.finish(CommitsNeverRegress).violated(), 0);
    }

    #[test]
    fn a_tool_may_set_any_offset() {
        let mut sample = GroupSample::new();
        sample.committed(10, 0, 9, ("a", 1, 1));
        sample.committed(20, 0, 0, ("", -1, 1));
        sample.committed(30, 0, 3, ("b", 2, 2));
        assert_eq!(sample.finish(CommitsNeverRegress).violated(), 0);
    }
}
