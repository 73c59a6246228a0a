//! `single-owner-per-generation`: no two members of a group own one partition at a time.
//!
//! Source: `kafka.md` C1; the purpose of generations and member epochs (KIP-429, KIP-848). Two stretches of ownership
//! of one partition overlap while the coordinator counts both owners as members.
//!
//! Why not stricter: a member that has not noticed yet that its session has ended goes on processing, and the
//! coordinator cannot stop it. That overlap is allowed by every protocol and shows as records processed twice. A static
//! member that is late does the same while it is still counted: `late_member` allows it.

use std::collections::BTreeSet;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use super::ownership::{Interval, intervals};
use super::{Group, Stored};
use crate::checker::Allowance;

/// The checker.
#[derive(Debug, Default)]
pub struct SingleOwnerPerGeneration;

impl Checker for SingleOwnerPerGeneration {
    fn guarantee(&self) -> Guarantee {
        Guarantee::SingleOwnerPerGeneration
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut checked = 0;
        let mut found = Found::default();
        for group in run.groups() {
            for partition in group.partitions.iter().collect::<BTreeSet<_>>() {
                let intervals = intervals(group, partition, run.end);
                checked += intervals.len() as u64;
                let mut longest: Option<Interval<'_>> = None;
                for interval in intervals {
                    if let Some(owner) = longest.filter(|owner| interval.from < owner.until) {
                        found.add(|| violation(group, partition, &owner, &interval));
                    }
                    if longest.is_none_or(|owner| owner.until < interval.until) {
                        longest = Some(interval);
                    }
                }
            }
        }
        found.finding(self.guarantee(), checked, "periods of partition ownership")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Stored(stored) = &violation.case else { return None };
        run.judge(&run.coordination_of(&stored.group, violation.at?)?, || {
            run.owner_was_absent(&stored.group, violation)
        })
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no member owned a partition".to_owned()
    }
}

fn violation(
    group: &Group<'_>,
    partition: &TopicPartition,
    one: &Interval<'_>,
    other: &Interval<'_>,
) -> Violation {
    let overlap = one.until.min(other.until).since(other.from);
    let text = format!(
        "{partition} had two owners in group {} for {} ms: {} ({}, epoch {}) and {} ({}, epoch {})",
        group.id,
        overlap.as_millis(),
        one.life.name,
        one.member,
        one.epoch,
        other.life.name,
        other.member,
        other.epoch,
    );
    Violation {
        at: Some(other.from),
        partition: Some(partition.clone()),
        case: Case::Stored(Stored {
            group: group.id.to_owned(),
            since: assigned(group, partition, one).unwrap_or(one.from),
        }),
        ..Violation::saying(text)
    }
}

/// When the coordinator decided that this member gets the partition; the member hears of it later.
fn assigned(group: &Group<'_>, partition: &TopicPartition, owner: &Interval<'_>) -> Option<Instant> {
    let assignments = group.view.into_iter().flat_map(|view| view.assignments.iter().rev());
    let mut before = assignments.filter(|assigned| assigned.at <= owner.from);
    let this = before.find(|assigned| {
        let mut shares = assigned.assignments.iter();
        shares.any(|(member, partitions)| member == owner.member && partitions.contains(partition))
    });
    this.map(|assigned| assigned.at)
}

#[cfg(test)]
mod tests {
    use super::super::sample::GroupSample;
    use super::*;

    #[test]
    fn one_owner_after_the_other_is_held() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.owns(one, 0, 1, (10, Some(20)));
        sample.owns(other, 0, 2, (20, None));
        let finding = sample.finish(SingleOwnerPerGeneration);
        assert_eq!((finding.checked, finding.violated()), (2, 0));
    }

    #[test]
    fn two_members_that_own_a_partition_at_a_time_are_found() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.owns(one, 0, 1, (10, Some(25)));
        sample.owns(other, 0, 2, (20, None));
        let finding = sample.finish(SingleOwnerPerGeneration);
        assert_eq!(finding.violated(), 1);
        assert!(finding.violations[0].text.contains("for 5 ms"), "{}", finding.violations[0].text);
    }

    #[test]
    fn a_long_owner_is_compared_with_everyone_who_comes_later() {
        let mut sample = GroupSample::new();
        let lives =
            [sample.life("billing-0", "a"), sample.life("billing-1", "b"), sample.life("billing-2", "c")];
        sample.owns(lives[0], 0, 1, (10, Some(90)));
        sample.owns(lives[1], 0, 2, (20, Some(30)));
        sample.owns(lives[2], 0, 3, (40, Some(50)));
        assert_eq!(sample.finish(SingleOwnerPerGeneration).violated(), 2);
    }

    #[test]
    fn a_zombie_owns_nothing_once_its_session_has_ended() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.owns(one, 0, 1, (10, Some(60)));
        sample.expelled(19, "a");
        sample.owns(other, 0, 2, (20, None));
        assert_eq!(sample.finish(SingleOwnerPerGeneration).violated(), 0);
    }

    #[test]
    fn a_member_that_hears_of_its_assignment_when_it_is_out_never_owns_it() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.joined(5, "a", None);
        sample.expelled(19, "a");
        sample.owns(other, 0, 2, (20, None));
        sample.owns(one, 0, 1, (30, Some(60)));
        assert_eq!(sample.finish(SingleOwnerPerGeneration).violated(), 0);
    }

    #[test]
    fn a_member_that_has_come_back_under_its_id_is_an_owner_again() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.expelled(19, "a");
        sample.owns(other, 0, 2, (20, None));
        sample.joined(25, "a", None);
        sample.owns(one, 0, 3, (30, Some(60)));
        assert_eq!(sample.finish(SingleOwnerPerGeneration).violated(), 1);
    }

    #[test]
    fn of_changes_that_are_told_at_once_the_last_one_counts() {
        let violated = |changes: &[&str]| {
            let mut sample = GroupSample::new();
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            for change in changes {
                if *change == "in" {
                    sample.joined(19, "a", None);
                } else {
                    sample.expelled(19, "a");
                }
            }
            sample.owns(other, 0, 2, (20, None));
            sample.owns(one, 0, 1, (21, Some(60)));
            sample.finish(SingleOwnerPerGeneration).violated()
        };
        assert_eq!([violated(&["in", "out"]), violated(&["out", "in", "out"])], [0, 0]);
        assert_eq!([violated(&["out", "in"]), violated(&["in", "out", "in"])], [1, 1], "it is a member");
    }

    #[test]
    fn a_later_epoch_without_a_member_shows_that_it_has_left() {
        let violated = |changes: &[(&str, &str)], epoch: i32, members: &[&str]| {
            let mut sample = GroupSample::with(changes);
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.taken_up_in_epoch(5, 1, 2, &["a", "b"]);
            sample.owns(one, 0, 2, (10, Some(60)));
            sample.taken_up_in_epoch(19, 1, epoch, members);
            sample.owns(other, 0, 3, (20, None));
            sample.finish(SingleOwnerPerGeneration).violated()
        };
        let kip_848 = [("\"session.timeout.ms\" = 10000", "\"group.protocol\" = \"consumer\"")];
        assert_eq!(violated(&kip_848, 3, &["b"]), 0);
        assert_eq!(violated(&kip_848, 2, &["b"]), 1, "the coordinator has forgotten a member");
        assert_eq!(violated(&kip_848, 3, &["a", "b"]), 1);
        assert_eq!(violated(&[], 3, &["b"]), 1, "a classic coordinator tells at once who leaves");
    }

    #[test]
    fn a_later_epoch_with_a_member_that_had_left_does_not_undo_that() {
        let violated = |epoch: i32| {
            let mut sample =
                GroupSample::with(&[("\"session.timeout.ms\" = 10000", "\"group.protocol\" = \"consumer\"")]);
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.taken_up_in_epoch(5, 1, 2, &["a", "b"]);
            sample.owns(one, 0, 2, (10, Some(60)));
            sample.taken_up_in_epoch(19, 1, 3, &["b"]);
            sample.owns(other, 0, 3, (20, None));
            sample.taken_up_in_epoch(70, 1, epoch, &["a", "b"]);
            sample.finish(SingleOwnerPerGeneration).violated()
        };
        assert_eq!(violated(4), 0, "it has joined again");
        assert_eq!(violated(2), 1, "the coordinator has gone back");
    }

    #[test]
    fn a_log_that_forgets_a_handover_later_makes_no_two_owners_before() {
        let violated = |is_stored: bool, owns_again: bool| {
            let mut sample = GroupSample::new();
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.owns(one, 0, 1, (10, Some(60)));
            sample.expelled(19, "a");
            if is_stored {
                sample.assigned(20, 2, &[("b", &[0])]);
            }
            sample.owns(other, 0, 2, (21, None));
            sample.taken_up_by(50, 2, &["a", "b"]);
            if owns_again {
                sample.owns(one, 0, 1, (70, None));
            }
            sample.finish(SingleOwnerPerGeneration).violated()
        };
        assert_eq!(violated(true, false), 0);
        assert_eq!(violated(false, false), 1, "nothing was stored without it");
        assert_eq!(violated(true, true), 1, "it is a member again");
    }

    #[test]
    fn the_dead_own_nothing() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.owns(one, 0, 1, (10, None));
        sample.dies(one, 15);
        sample.owns(other, 0, 2, (20, None));
        assert_eq!(sample.finish(SingleOwnerPerGeneration).violated(), 0);
    }

    #[test]
    fn two_partitions_may_have_two_owners() {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.owns(one, 0, 1, (10, None));
        sample.owns(other, 1, 1, (10, None));
        assert_eq!(sample.finish(SingleOwnerPerGeneration).violated(), 0);
    }
}
