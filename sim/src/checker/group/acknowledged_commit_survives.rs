//! `acknowledged-commit-survives`: whoever takes a partition over starts where the last acknowledged commit says, or
//! behind it; and the coordinator says so at the end.
//!
//! Source: `kafka.md` C8 (published as Redpanda #9571: the commit passed, and a later fetch of it gave the old offset).
//!
//! Why not stricter: a later commit that was lower and was taken is a step back, which `commits-never-regress` counts.
//! A member that begins behind the commit skips, which `at-least-once-processing` counts. Commits whose answer the
//! client never saw may or may not stand.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use super::{Group, late_commit};
use crate::checker::Allowance;
use crate::evidence::history::{CommitOutcome, Delivery, History, MemberLife, Ownership};
use crate::ledger::Harm;

/// The checker.
#[derive(Debug, Default)]
pub struct AcknowledgedCommitSurvives;

/// A commit that was acknowledged and not found again.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LostCommit {
    /// The group.
    pub group: String,
    /// The partition.
    pub partition: TopicPartition,
    /// What was committed.
    pub committed: Offset,
    /// When it was acknowledged.
    pub acknowledged: Instant,
    /// What was found; `None` for no commit at all.
    pub found: Option<Offset>,
    /// By when; `None` for the question at the end.
    pub at: Option<Instant>,
    /// Who found it.
    pub by: String,
}

impl Checker for AcknowledgedCommitSurvives {
    fn guarantee(&self) -> Guarantee {
        Guarantee::AcknowledgedCommitSurvives
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let (checked, lost) = lost_commits(run);
        let mut found = Found::default();
        for one in &lost {
            found.add(|| violation(one));
        }
        // Nobody may have looked for offsets that expired too early.
        for entry in run
            .ledger
            .entries()
            .filter(|entry| entry.harm == Harm::Expired && entry.permit.is_none() && lost.is_empty())
        {
            found.add(|| Violation {
                at: Some(entry.at),
                ..Violation::saying(format!("no setting allows {}", entry.in_words(run.faults)))
            });
        }
        found.finding(self.guarantee(), checked, "lookups of committed offsets")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::LostCommit(lost) = &violation.case else { return None };
        let by = lost.at.unwrap_or(run.end);
        run.follows(&run.coordination_of(&lost.group, by)?).or_else(|| {
            let (group, found) = (run.group(&lost.group)?, (&lost.partition, lost.found?));
            late_commit::loaded_by_a_successor(run, group, found, (lost.acknowledged, by))
                .map(Allowance::from)
        })
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no committed offset was fetched after a commit was acknowledged".to_owned()
    }
}

/// How often somebody could see whether acknowledged commits stand, and when they did not.
fn lost_commits(run: &FinishedRun<'_>) -> (u64, Vec<LostCommit>) {
    let history = run.history;
    let mut checked = 0;
    let mut lost = Vec::new();
    for group in run.groups() {
        let acknowledged = Acknowledged::of(group);
        for look in looks(group, history) {
            let asked = look.at.or(history.commits_asked);
            let Some((committed, at)) = acknowledged.before(look.partition, asked) else { continue };
            checked += 1;
            if look.found.is_some_and(|found| found >= committed)
                || stepped_back(group, &look, committed)
                || may_have_stepped_back(group, &look, (committed, at))
            {
                continue;
            }
            lost.push(LostCommit {
                group: group.id.to_owned(),
                partition: look.partition.clone(),
                committed,
                acknowledged: at,
                found: look.found,
                at: look.shown,
                by: look.by.to_owned(),
            });
        }
    }
    (checked, lost)
}

/// Somebody learns where a group stands in a partition.
struct Look<'a> {
    partition: &'a TopicPartition,
    /// Acknowledgements before this count; `None` for all.
    at: Option<Instant>,
    /// When it showed what was found. The answer may come long after a partition was given, and a member asks again after an abort.
    shown: Option<Instant>,
    found: Option<Offset>,
    by: &'a str,
}

/// The start of each ownership, and the question at the end.
fn looks<'a>(group: &Group<'a>, history: &'a History) -> Vec<Look<'a>> {
    let mut looks = Vec::new();
    for life in &group.lives {
        // Backwards, so that the first of each ownership stays.
        let mut firsts = vec![None; life.ownerships.len()];
        for delivery in life.deliveries.iter().rev() {
            if let Some(first) = firsts.get_mut(delivery.ownership as usize) {
                *first = Some(delivery);
            }
        }
        let mut latest = BTreeMap::new();
        for (ownership, first) in life.ownerships.iter().zip(firsts) {
            let Some(partition) = life.partition(ownership.partition) else { continue };
            // Who keeps a partition under a new id reads on, and asks for no commit.
            let before = latest.insert(ownership.partition, ownership);
            if before.is_some_and(|it| it.until == Some(ownership.from) && it.member != ownership.member) {
                continue;
            }
            let Some((shown, found)) = start_of(group, (life, ownership), first) else { continue };
            let (at, shown) = (Some(ownership.from), Some(shown));
            looks.push(Look { partition, at, shown, found, by: &life.name });
        }
    }
    if let Some(committed) = history.committed_at_end.get(group.id) {
        // Members have the same list, and a thousand of them would make a long one.
        let mut lists: Vec<_> = group.lives.iter().map(|life| &life.partitions).collect();
        lists.dedup();
        let mut partitions: Vec<&TopicPartition> = lists.into_iter().flatten().collect();
        partitions.sort();
        partitions.dedup();
        let look = |partition: &'a TopicPartition| {
            let found = committed.get(partition).copied();
            Look { partition, at: None, shown: None, found, by: "an admin client at the end of the run" }
        };
        looks.extend(partitions.into_iter().map(look));
    }
    looks
}

/// What an owner began with: no commit at all if `auto.offset.reset` had to say where, else the commit that its first
/// record shows. `None` if it shows neither. A position that the log no longer has was found all the same: the owner
/// was moved from there to where the log goes on. With it comes the time at which it showed.
fn start_of(
    group: &Group<'_>,
    (life, ownership): (&MemberLife, &Ownership),
    first: Option<&Delivery>,
) -> Option<(Instant, Option<Offset>)> {
    let until = ownership.until.or(life.ended);
    let within = |at: Instant| ownership.from <= at && until.is_none_or(|until| at <= until);
    let resets = group.resets_of(life.partition(ownership.partition)?);
    let mut moves =
        resets.filter(|(by, reset)| std::ptr::eq(*by, life) && within(reset.at)).map(|(_, reset)| reset);
    if let Some(reset) = moves.clone().find(|reset| reset.from.is_none()) {
        return Some((reset.at, None));
    }
    let moved = moves.find(|reset| first.is_none_or(|first| reset.at <= first.at));
    moved.map(|reset| (reset.at, reset.from)).or_else(|| first.map(|first| (first.at, Some(first.offset))))
}

/// The acknowledged commits of a group: for each partition the furthest so far, by the time it was acknowledged.
struct Acknowledged<'a>(BTreeMap<&'a TopicPartition, Vec<(Instant, Offset)>>);

impl<'a> Acknowledged<'a> {
    fn of(group: &Group<'a>) -> Acknowledged<'a> {
        let mut all: BTreeMap<&TopicPartition, Vec<(Instant, Offset)>> = BTreeMap::new();
        for life in &group.lives {
            for commit in life.commits.iter().filter(|commit| commit.outcome == CommitOutcome::Acknowledged) {
                if let Some((partition, at)) = life.partition(commit.partition).zip(commit.answered) {
                    all.entry(partition).or_default().push((at, commit.offset));
                }
            }
        }
        for commits in all.values_mut() {
            commits.sort_unstable();
            let mut furthest = Offset::ZERO;
            commits.retain(|(_, offset)| {
                let further = *offset > furthest;
                furthest = furthest.max(*offset);
                further
            });
        }
        Acknowledged(all)
    }

    /// The furthest commit acknowledged before `at`, and when it was.
    fn before(&self, partition: &TopicPartition, at: Option<Instant>) -> Option<(Offset, Instant)> {
        let commits = self.0.get(partition)?;
        let count = at.map_or(commits.len(), |at| commits.partition_point(|(acked, _)| *acked < at));
        commits.get(count.checked_sub(1)?).map(|(acked, offset)| (*offset, *acked))
    }
}

/// Whether the coordinator took a lower commit after `committed`: the step back is not a loss.
fn stepped_back(group: &Group<'_>, look: &Look<'_>, committed: Offset) -> bool {
    let mut here = group.commits_accepted(look.partition);
    let later = here.by_ref().any(|commit| commit.offset >= committed);
    later && here.any(|commit| Some(commit.offset) <= look.found && commit.offset < committed)
}

/// Whether a member sent a lower commit between the acknowledgement and the look, and never learnt what became of it. A
/// coordinator that is deposed before such a commit is replicated tells nobody of it, and the next one may load it.
fn may_have_stepped_back(
    group: &Group<'_>,
    look: &Look<'_>,
    (committed, acknowledged): (Offset, Instant),
) -> bool {
    group.commits_sent(look.partition).any(|(_, commit)| {
        matches!(commit.outcome, CommitOutcome::Unknown(_) | CommitOutcome::Pending)
            && acknowledged <= commit.sent
            && look.at.is_none_or(|at| commit.sent <= at)
            && commit.offset < committed
            && Some(commit.offset) <= look.found
    })
}

fn violation(lost: &LostCommit) -> Violation {
    let found = match lost.found {
        Some(found) => format!("found offset {found}"),
        None => "found no committed offset".to_owned(),
    };
    let text = format!(
        "offset {} of {} was committed by group {} and acknowledged; later {} {found}",
        lost.committed, lost.partition, lost.group, lost.by
    );
    Violation {
        at: lost.at,
        partition: Some(lost.partition.clone()),
        offset: Some(lost.committed),
        case: Case::LostCommit(lost.clone()),
        ..Violation::saying(text)
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample::GroupSample;
    use super::*;

    /// One member commits 5 and is told so at 20 ms; another takes over at 30 ms and is given `first`.
    fn takeover(first: i64) -> GroupSample {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.commits(one, 0, 5, (19, Some(20)));
        sample.committed(20, 0, 5, ("a", 1, 1));
        sample.owns(other, 0, 2, (30, None));
        sample.is_given(other, 0, first..first + 1);
        sample
    }

    #[test]
    fn a_successor_that_finds_the_commit_and_not_its_records_is_held() {
        let mut sample = takeover(3);
        sample.is_moved(1, 0, 35, (5, 3));
        let finding = sample.finish(AcknowledgedCommitSurvives);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn a_successor_that_starts_at_the_commit_is_held() {
        let finding = takeover(5).finish(AcknowledgedCommitSurvives);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn a_successor_that_starts_before_the_commit_shows_that_it_is_lost() {
        let finding = takeover(3).finish(AcknowledgedCommitSurvives);
        assert_eq!(finding.violated(), 1);
        assert!(
            finding.violations[0].text.contains("later billing-1 found offset 3"),
            "{:?}",
            finding.violations
        );
    }

    #[test]
    fn a_successor_that_finds_no_commit_shows_that_it_is_lost_wherever_it_begins() {
        let mut sample = takeover(8);
        assert_eq!(sample.finish(AcknowledgedCommitSurvives).violated(), 0);
        sample.finds_no_commit(1, 0, 31, 8);
        let finding = sample.finish(AcknowledgedCommitSurvives);
        assert_eq!((finding.checked, finding.violated()), (1, 1));
        assert!(
            finding.violations[0].text.contains("later billing-1 found no committed offset"),
            "{:?}",
            finding.violations
        );
    }

    #[test]
    fn a_reset_of_an_earlier_owner_says_nothing_about_a_later_one() {
        let mut sample = takeover(5);
        sample.finds_no_commit(1, 0, 29, 0);
        assert_eq!(sample.finish(AcknowledgedCommitSurvives).violated(), 0);
    }

    #[test]
    fn a_commit_that_was_acknowledged_later_says_nothing_about_an_earlier_start() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.commits(one, 0, 5, (19, Some(40)));
        sample.owns(other, 0, 2, (30, None));
        sample.is_given(other, 0, 3..4);
        assert_eq!(sample.finish(AcknowledgedCommitSurvives).checked, 0);
    }

    #[test]
    fn a_member_that_keeps_a_partition_under_a_new_id_has_looked_for_no_commit() {
        let violated = |until: u64| {
            let mut sample = GroupSample::new();
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.commits(one, 0, 5, (19, Some(20)));
            sample.owns(other, 0, 1, (1, Some(until)));
            sample.sample.history.members[other].ownerships[0].member = "earlier".to_owned();
            sample.owns(other, 0, 3, (30, None));
            sample.is_given(other, 0, 3..4);
            sample.finish(AcknowledgedCommitSurvives).violated()
        };
        assert_eq!((violated(30), violated(29)), (0, 1));
    }

    #[test]
    fn a_step_back_is_not_a_loss() {
        let mut sample = takeover(3);
        sample.committed(25, 0, 3, ("z", 1, 2));
        assert_eq!(sample.finish(AcknowledgedCommitSurvives).violated(), 0);
    }

    #[test]
    fn a_step_back_that_got_no_answer_may_stand() {
        let violated = |partition: u32, offset: i64, sent: u64, outcome: CommitOutcome| {
            let mut sample = takeover(3);
            sample.commits(0, partition, offset, (sent, None));
            sample.sample.history.members[0].commits[1].outcome = outcome;
            sample.finish(AcknowledgedCommitSurvives).violated()
        };
        let unknown = || CommitOutcome::Unknown("NOT_COORDINATOR".to_owned());
        assert_eq!(violated(0, 3, 25, unknown()), 0);
        assert_eq!(violated(0, 3, 25, CommitOutcome::Pending), 0);
        assert_eq!(violated(0, 3, 25, CommitOutcome::Refused("ILLEGAL_GENERATION".to_owned())), 1);
        assert_eq!(violated(0, 3, 10, unknown()), 1, "the higher commit came after it");
        assert_eq!(violated(0, 3, 35, unknown()), 1, "the successor had begun");
        assert_eq!(violated(0, 4, 25, unknown()), 1, "the successor began before it");
        assert_eq!(violated(1, 3, 25, unknown()), 1, "another partition");
    }

    #[test]
    fn the_answer_at_the_end_counts_too() {
        let mut sample = GroupSample::new();
        let life = sample.life("billing-0", "a");
        sample.commits(life, 0, 5, (19, Some(20)));
        sample.committed(20, 0, 5, ("a", 1, 1));
        sample.answers_at_the_end(&[]);
        let finding = sample.finish(AcknowledgedCommitSurvives);
        assert_eq!((finding.checked, finding.violated()), (1, 1));
        sample.answers_at_the_end(&[(0, 5)]);
        assert_eq!(sample.finish(AcknowledgedCommitSurvives).violated(), 0);
    }
}
