//! `assignment-complete`: an assignment that stands gives every subscribed partition to exactly one member of the group,
//! and no two members share a `group.instance.id`.
//!
//! Source: `kafka.md` C2, C10 and C11; KIP-345 for static members. Two members with one partition in one assignment, a
//! partition for somebody who is no member, and two members with one instance id are wrong at once. A partition
//! without an owner is wrong when the assignment stands longer than a rebalance may take, or still stands at the end.
//!
//! Why not stricter: cooperative assignors leave a partition to nobody for one round, until its old owner has given it
//! up (KIP-429). It does so when it polls, so a run can end between the rounds; if it dies, its session has to end first.
//! If that owner is static and restarts meanwhile, nobody asks for the next round: a rule allows it.
//! If the coordinator goes down before the second round, the time counts anew from the last one that has taken over. If the cluster
//! can have none any more, a rule allows it.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use super::{Group, SLACK, Stored};
use crate::checker::Allowance;
use crate::checker::rule::Subject;
use crate::evidence::view::{Assigned, GroupView};

/// The checker.
#[derive(Debug, Default)]
pub struct AssignmentComplete;

impl Checker for AssignmentComplete {
    fn guarantee(&self) -> Guarantee {
        Guarantee::AssignmentComplete
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut checked = 0;
        let mut found = Found::default();
        for group in run.groups() {
            let Some(view) = group.view else { continue };
            checked += view.assignments.len() as u64;
            for (index, assigned) in view.assignments.iter().enumerate() {
                illegal(group, assigned, &mut found);
                let patience = group.patience(run.plan);
                let until = stands_until(view, index);
                let last = until.is_none() && !view.members.is_empty();
                if last || until.is_some_and(|until| until.since(assigned.at) > patience) {
                    incomplete(run, group, assigned, until, &mut found);
                }
            }
            shared_instances(group, view, &mut found);
        }
        found.finding(self.guarantee(), checked, "assignments")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Stored(stored) = &violation.case else {
            return run.follows(&Subject::cluster(violation.at?));
        };
        let partition = violation.partition.as_ref()?;
        let without_coordinator = || {
            run.follows(
                &run.coordination_of(&stored.group, second_round_due_again(run, stored, partition)?)?
                    .waiting(),
            )
        };
        run.left_to_nobody(stored, partition)
            .map(Allowance::from)
            .or_else(without_coordinator)
            .or_else(|| run.follows(&Subject::cluster(violation.at?)))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no group received an assignment".to_owned()
    }
}

/// When the next assignment, or a rebalance, made this one a thing of the past; `None` if nothing did.
fn stands_until(view: &GroupView, index: usize) -> Option<Instant> {
    let at = view.assignments[index].at;
    let next = view.assignments.get(index + 1).map(|next| next.at);
    let rebalance = view.rebalances.iter().map(|rebalance| rebalance.began).find(|began| *began > at);
    next.into_iter().chain(rebalance).min()
}

/// A partition given twice, or to somebody who is no member.
fn illegal(group: &Group<'_>, assigned: &Assigned, found: &mut Found) {
    let mut owners: BTreeMap<&TopicPartition, &str> = BTreeMap::new();
    for (member, partitions) in &assigned.assignments {
        if !partitions.is_empty() && !assigned.members.contains(member) {
            found.add(|| {
                wrong(
                    group,
                    assigned,
                    partitions.first(),
                    &format!("assigns partitions to {member}, which is not a member"),
                )
            });
        }
        for partition in partitions {
            if let Some(other) = owners.insert(partition, member) {
                let what = format!("assigns {partition} to both {other} and {member}");
                found.add(|| wrong(group, assigned, Some(partition), &what));
            }
        }
    }
}

/// By when the second round must have begun, if a cooperative assignment holds the partition back for a member that had it.
fn second_round_due(
    run: &FinishedRun<'_>,
    group: &Group<'_>,
    assigned: &Assigned,
    partition: &TopicPartition,
) -> Option<Instant> {
    let member = group.table.config.membership.as_ref().filter(|_| group.is_cooperative())?;
    let latest = assigned.at.after(group.patience(run.plan));
    let owners = group.ownerships_of(partition).filter(|(_, owner)| {
        owner.from <= assigned.at
            && owner.until.is_none_or(|until| assigned.at <= until)
            && assigned.assignments.iter().any(|(named, _)| *named == owner.member)
    });
    let mut owners: Vec<_> = owners.collect();
    // The first of each life.
    owners.dedup_by(|next, first| std::ptr::eq(next.0, first.0));
    let dues = owners.into_iter().map(|(life, owner)| {
        let given_up = owner.until.unwrap_or(latest);
        // The poll that gives the partition up may return records before the member has joined again.
        let batch = life.deliveries[life.deliveries.partition_point(|one| one.at < given_up)..]
            .iter()
            .take_while(|one| one.at < given_up.after(SLACK));
        let free = batch.map(|one| one.processed.unwrap_or(latest)).max().unwrap_or(given_up);
        let due = free.after(SLACK).min(latest);
        let died = life.ended.filter(|ended| *ended <= due);
        died.map_or(due, |died| died.max(assigned.at).after(member.session_timeout + SLACK))
    });
    dues.max()
}

/// The same, if the coordinator went down between the assignment and `due`; the assignment stood until `end`.
fn due_without_coordinator(
    run: &FinishedRun<'_>,
    group: &Group<'_>,
    (assigned, due): (Instant, Instant),
    end: Instant,
) -> Option<Instant> {
    let absences = group.absences();
    absences.iter().find(|absence| (assigned..=due).contains(&absence.from))?;
    let back = absences.iter().filter(|absence| absence.from <= end).map(|absence| absence.until);
    let moves = run.view.coordinator_moves.iter().copied().filter(|at| *at <= end);
    Some(back.chain(moves).max()?.after(group.patience(run.plan)))
}

/// When the second round was due again, if the last assignment stands to the end and the coordinator went down before that round.
fn second_round_due_again(
    run: &FinishedRun<'_>,
    stored: &Stored,
    partition: &TopicPartition,
) -> Option<Instant> {
    let group = run.group(&stored.group)?;
    let (index, assigned) = group.view?.assignments.iter().enumerate().next_back()?;
    if assigned.at != stored.since || stands_until(group.view?, index).is_some() {
        return None;
    }
    let due = second_round_due(run, group, assigned, partition)?;
    due_without_coordinator(run, group, (assigned.at, due), run.end)
}

fn incomplete(
    run: &FinishedRun<'_>,
    group: &Group<'_>,
    assigned: &Assigned,
    until: Option<Instant>,
    found: &mut Found,
) {
    let given: BTreeSet<&TopicPartition> =
        assigned.assignments.iter().flat_map(|(_, partitions)| partitions).collect();
    for partition in group.partitions.iter().filter(|partition| !given.contains(partition)) {
        let due = second_round_due(run, group, assigned, partition);
        let end = until.unwrap_or(run.end);
        let later = due.and_then(|due| due_without_coordinator(run, group, (assigned.at, due), end));
        // A fault may keep the group's leader from refreshing its metadata.
        let healed = run.faults.iter().filter_map(|fault| fault.ended).max();
        let noticed = group
            .knows_of(partition)
            .map(|known| known.max(healed.unwrap_or(known)).after(group.patience(run.plan)));
        if Some(end) <= due.max(later).max(noticed) {
            continue;
        }
        let how_long = match until {
            Some(until) => format!("for {} ms", until.since(assigned.at).as_millis()),
            None => "until the end of the run".to_owned(),
        };
        found.add(|| Violation {
            case: Case::Stored(Stored { group: group.id.to_owned(), since: assigned.at }),
            ..wrong(group, assigned, Some(partition), &format!("left {partition} unassigned {how_long}"))
        });
    }
}

fn shared_instances(group: &Group<'_>, view: &GroupView, found: &mut Found) {
    for (index, arrival) in view.arrivals.iter().enumerate() {
        let Some(instance) = &arrival.instance else { continue };
        let earlier = view.arrivals.iter().take(index);
        let still_there = |member: &str, since: Instant| {
            // One that came back later, with a log that had lost its departure, was out all the same.
            view.left(member, since).is_none_or(|departure| departure.at > arrival.at)
                && view.left_and_forgotten(member, arrival.at).is_none_or(|left| left > arrival.at)
        };
        let mut others = earlier.filter(|other| other.member != arrival.member);
        let other = others
            .find(|other| other.instance.as_ref() == Some(instance) && still_there(&other.member, other.at));
        if let Some(other) = other {
            let text = format!(
                "group {}: {} joined as {instance} while {} was still a member with that group.instance.id",
                group.id, arrival.member, other.member
            );
            found.add(|| Violation { at: Some(arrival.at), ..Violation::saying(text) });
        }
    }
}

fn wrong(
    group: &Group<'_>,
    assigned: &Assigned,
    partition: Option<&TopicPartition>,
    what: &str,
) -> Violation {
    let text = format!("the assignment of group {} in epoch {} {what}", group.id, assigned.epoch);
    Violation { at: Some(assigned.at), partition: partition.cloned(), ..Violation::saying(text) }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::NodeId;

    use super::super::sample::GroupSample;
    use super::*;
    use crate::evidence::view::{ClusterEventKind, Phase};

    fn of_two() -> GroupSample {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", None);
        sample.joined(2, "b", None);
        sample
    }

    #[test]
    fn what_a_coordinator_had_not_stored_is_void_for_the_next_one() {
        let mut sample = of_two();
        sample.expelled(3, "b");
        sample.joined(4, "c", Some("till"));
        sample.taken_up_by(5, 2, &["a", "b"]);
        sample.joined(6, "d", Some("till"));
        sample.assigned(7, 2, &[("a", &[0]), ("b", &[1])]);
        assert_eq!(sample.finish(AssignmentComplete).violated(), 0);
    }

    #[test]
    fn a_coordinator_that_does_not_know_of_its_successor_takes_nobody_out() {
        let mut sample = of_two();
        sample.taken_up_by(3, 2, &["a", "b"]);
        sample.teller = NodeId(1);
        sample.expelled(4, "b");
        sample.teller = NodeId(2);
        sample.assigned(5, 2, &[("a", &[0]), ("b", &[1])]);
        assert_eq!(sample.finish(AssignmentComplete).violated(), 0);
    }

    #[test]
    fn a_coordinator_that_does_not_know_of_its_successor_assigns_to_its_own_members() {
        let violated = |broker: i32, share: &[i32]| {
            let mut sample = of_two();
            sample.taken_up_by(3, 2, &["a", "b"]);
            sample.teller = NodeId(1);
            sample.joined(4, "c", None);
            sample.teller = NodeId(broker);
            sample.assigned(5, 2, &[("a", &[0]), ("c", share)]);
            sample.finish(AssignmentComplete).violated()
        };
        assert_eq!(violated(1, &[1]), 0);
        assert_eq!(violated(1, &[0, 1]), 1, "it gives a partition twice");
        assert_eq!(violated(2, &[1]), 1, "the successor does not know that member");
    }

    #[test]
    fn every_partition_with_one_member_is_held() {
        let mut sample = of_two();
        sample.assigned(10, 1, &[("a", &[0]), ("b", &[1])]);
        let finding = sample.finish(AssignmentComplete);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn a_partition_that_is_given_twice_is_found() {
        let mut sample = of_two();
        sample.assigned(10, 1, &[("a", &[0, 1]), ("b", &[1])]);
        assert_eq!(sample.finish(AssignmentComplete).violated(), 1);
    }

    #[test]
    fn a_partition_for_a_stranger_is_found() {
        let mut sample = of_two();
        sample.assigned(10, 1, &[("a", &[0]), ("z", &[1])]);
        assert_eq!(sample.finish(AssignmentComplete).violated(), 1);
    }

    #[test]
    fn a_partition_left_to_nobody_at_the_end_is_found() {
        let mut sample = of_two();
        sample.assigned(10, 1, &[("a", &[0]), ("b", &[])]);
        let finding = sample.finish(AssignmentComplete);
        assert!(
            finding.violations[0].text.contains("left orders/1 unassigned until the end of the run"),
            "{:?}",
            finding.violations
        );
    }

    #[test]
    fn a_cooperative_round_may_leave_a_partition_for_a_moment() {
        let mut sample = of_two();
        sample.assigned(10, 1, &[("a", &[0]), ("b", &[])]);
        sample.assigned(15, 2, &[("a", &[0]), ("b", &[1])]);
        assert_eq!(sample.finish(AssignmentComplete).violated(), 0);
    }

    /// `a` has owned `orders/0` until then; at `when` it goes to nobody. The run ends at 60 s.
    fn held_back(assignor: &str, when: u64, until: Option<u64>) -> GroupSample {
        let config = format!(
            "\"partition.assignment.strategy\" = \"org.apache.kafka.clients.consumer.{assignor}\", \
             \"session.timeout.ms\" = 45000"
        );
        let mut sample = GroupSample::with(&[("\"session.timeout.ms\" = 10000", config.as_str())]);
        sample.becomes_coordinator(0, 1);
        let life = sample.life("billing-0", "a");
        sample.joined(1, "a", None);
        sample.joined(2, "b", None);
        sample.owns(life, 0, 1, (5, until));
        sample.assigned(when, 2, &[("a", &[1]), ("b", &[])]);
        sample
    }

    #[test]
    fn a_run_may_end_between_two_cooperative_rounds() {
        let violated = |sample: &GroupSample| sample.finish(AssignmentComplete).violated();
        let cooperative = |when, until| held_back("CooperativeStickyAssignor", when, until);
        assert_eq!(violated(&cooperative(58_000, None)), 0);
        assert_eq!(violated(&cooperative(58_000, Some(59_000))), 0);
        assert_eq!(violated(&cooperative(58_000, Some(57_000))), 1, "nobody had to give it up");
        assert_eq!(violated(&cooperative(30_000, None)), 1, "the owner has had its time");
        assert_eq!(violated(&held_back("RangeAssignor", 58_000, None)), 1, "it needs one round");

        let mut sample = cooperative(53_000, Some(54_000));
        assert_eq!(violated(&sample), 1, "it gave the partition up and did not join again");
        sample.works(0, 1, (54_000, 56_000));
        assert_eq!(violated(&sample), 0, "it had a batch to finish");
    }

    #[test]
    fn an_owner_that_dies_between_two_cooperative_rounds_is_waited_for_until_its_session_ends() {
        let violated = |next: u64| {
            let mut sample = held_back("CooperativeStickyAssignor", 10, None);
            sample.dies(0, 20);
            sample.assigned(next, 3, &[("b", &[0, 1])]);
            sample.finish(AssignmentComplete).violated()
        };
        assert_eq!((violated(45_020), violated(55_000)), (0, 1));
    }

    #[test]
    fn lost_controllers_allow_a_second_round_only_if_the_coordinator_went_down_before_it_was_due() {
        let verdict = |assignor: &str, down: Option<u64>, lost: u64| {
            let mut sample = held_back(assignor, 10, Some(20));
            if let Some(down) = down {
                sample.happens(down, 1, ClusterEventKind::Crashed);
            }
            sample.happens(20_000, 1, ClusterEventKind::Phase(Phase::Settle));
            sample.loses_its_only_controller(lost);
            sample.sample.judged(Guarantee::AssignmentComplete)
        };
        let cooperative = "CooperativeStickyAssignor";
        assert_eq!(verdict(cooperative, Some(30), 1_000), "controllers=1");
        assert_eq!(verdict(cooperative, None, 1_000), "Broken", "its coordinator was there");
        assert_eq!(verdict(cooperative, Some(15_000), 1_000), "Broken", "it was overdue by then");
        assert_eq!(verdict(cooperative, Some(30), 59_000), "Broken", "there was time after the faults");
        assert_eq!(verdict("RangeAssignor", Some(30), 1_000), "Broken", "it needs one round");
    }

    #[test]
    fn an_empty_group_owes_nothing() {
        let mut sample = of_two();
        sample.assigned(10, 1, &[("a", &[0, 1])]);
        sample.assigned(20, 2, &[]);
        sample.expelled(21, "a");
        sample.expelled(22, "b");
        assert_eq!(sample.finish(AssignmentComplete).violated(), 0);
    }

    #[test]
    fn two_members_with_one_instance_id_are_found() {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", Some("till"));
        sample.joined(2, "b", Some("till"));
        assert_eq!(sample.finish(AssignmentComplete).violated(), 1);
    }

    #[test]
    fn a_static_member_that_comes_back_with_an_older_log_was_out_meanwhile() {
        let violated = |left: u64, joins_later: bool| {
            let mut sample = GroupSample::new();
            sample.joined(1, "a", Some("till"));
            sample.joined(2, "b", Some("till"));
            sample.expelled(left, "a");
            sample.expelled(4, "b");
            sample.joined(4, "c", Some("till"));
            sample.assigned(4, 1, &[("c", &[0, 1])]);
            sample.taken_up_by(5, 2, &["a"]);
            if joins_later {
                sample.joined(6, "d", Some("till"));
            }
            sample.finish(AssignmentComplete).violated()
        };
        assert_eq!(violated(2, false), 0);
        assert_eq!(violated(3, false), 1, "it left after its successor had come");
        assert_eq!(violated(2, true), 1, "it was back when the last one came");
    }

    #[test]
    fn a_static_member_that_replaces_itself_is_one_member() {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", Some("till"));
        sample.expelled(2, "a");
        sample.joined(2, "b", Some("till"));
        assert_eq!(sample.finish(AssignmentComplete).violated(), 0);
    }
}
