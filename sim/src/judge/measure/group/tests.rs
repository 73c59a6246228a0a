//! Figures of groups made by hand.

use std::time::Duration;

use tribunal_engine::time::Instant;

use super::*;
use crate::checker::group::sample::GroupSample;
use crate::checker::sample::Sample;
use crate::checker::transaction::sample::TransactionSample;
use crate::evidence::fault::{FaultRecord, FaultTarget, Turn};
use crate::evidence::view::Phase;

fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn at(milliseconds: u64) -> Instant {
    Instant::from_nanos(milliseconds * 1_000_000)
}

fn measured(sample: &GroupSample) -> GroupFigures {
    let end = Instant::from_nanos(60_000_000_000);
    let mut outcome = sample.sample.outcome();
    outcome.phases = vec![(Phase::Load, Instant::START), (Phase::Settle, end)];
    let mut all = measure(&sample.sample.plan, &outcome, end);
    all.remove("billing").expect("the sample has one group")
}

#[test]
fn a_member_is_stopped_while_a_rebalance_leaves_it_nothing() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.owns(life, 0, 1, (1_000, Some(4_000)));
    sample.owns(life, 1, 2, (5_000, None));
    sample.dies(life, 11_000);
    sample.rebalances(4_100, Some(4_900));
    let figures = measured(&sample);
    assert_eq!((figures.stopped, figures.member_time), (millis(1_000), millis(10_000)));
    assert_eq!(figures.stopped_share(), Some(100_000));
}

#[test]
fn a_member_that_keeps_a_partition_is_not_stopped() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.owns(life, 0, 1, (1_000, None));
    sample.owns(life, 1, 1, (1_000, Some(2_000)));
    sample.owns(life, 1, 2, (5_000, None));
    sample.rebalances(2_000, Some(5_000));
    assert_eq!(measured(&sample).stopped, Duration::ZERO);
}

#[test]
fn a_member_that_nobody_needed_is_not_stopped() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.owns(life, 0, 1, (1_000, Some(2_000)));
    sample.owns(life, 0, 2, (5_000, None));
    assert_eq!(measured(&sample).stopped, Duration::ZERO);
}

#[test]
fn a_member_is_stopped_until_the_group_has_given_all_the_work_to_others() {
    let stopped = |others: &[i32]| {
        let mut sample = GroupSample::new();
        let life = sample.life("billing-0", "a");
        sample.joined(900, "a", None);
        sample.joined(900, "b", None);
        sample.owns(life, 0, 1, (1_000, Some(2_000)));
        sample.rebalances(1_900, Some(2_500));
        sample.assigned(2_500, 2, &[("a", &[]), ("b", others)]);
        sample.rebalances(30_000, Some(31_000));
        sample.owns(life, 0, 3, (31_000, None));
        measured(&sample).stopped
    };
    assert_eq!(stopped(&[0, 1]), millis(500));
    assert_eq!(stopped(&[1]), millis(29_000), "one partition waits for a second round");
}

#[test]
fn a_member_that_ends_in_a_rebalance_was_stopped_until_then() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.owns(life, 0, 1, (1_000, Some(4_000)));
    sample.rebalances(3_000, Some(40_000));
    sample.dies(life, 11_000);
    assert_eq!(measured(&sample).stopped, millis(7_000));
}

#[test]
fn a_member_is_stopped_while_its_coordinator_takes_no_commit() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.owns(life, 0, 1, (1_000, None));
    sample.commits(life, 0, 1, (2_000, Some(2_900)));
    sample.commits(life, 0, 2, (3_000, Some(12_000)));
    sample.commits(life, 1, 2, (3_000, Some(12_000)));
    sample.commits(life, 0, 3, (58_000, None));
    assert_eq!(measured(&sample).stopped, millis(9_000 + 2_000));
}

#[test]
fn what_is_assigned_to_a_dead_member_waits_for_its_session() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.joined(900, "a", None);
    sample.owns(life, 1, 1, (1_000, Some(2_000)));
    sample.joined(1_900, "b", None);
    sample.assigned(2_500, 2, &[("a", &[0]), ("b", &[1])]);
    sample.expelled(12_500, "b");
    sample.owns(life, 1, 3, (13_000, None));
    let figures = measured(&sample);
    assert_eq!(figures.takeovers.max(), Some(millis(10_500)));
    assert!(figures.session.is_some());
}

#[test]
fn a_session_is_named_only_where_one_has_ended() {
    let figures = |is_missed: bool| {
        let mut sample = GroupSample::new();
        sample.joined(900, "a", None);
        sample.rebalances(2_000, Some(12_000));
        if is_missed {
            sample.expelled(11_900, "a");
        }
        let figures = measured(&sample);
        (figures.session.is_some(), figures.rebalance_waited_for_session)
    };
    assert_eq!((figures(false), figures(true)), ((false, false), (true, true)));
}

#[test]
fn a_session_does_not_explain_a_rebalance_that_goes_on_long_after_it() {
    let mut sample = GroupSample::new();
    sample.joined(900, "a", None);
    sample.rebalances(2_000, Some(47_000));
    sample.expelled(31_000, "a");
    assert!(!measured(&sample).rebalance_waited_for_session);
}

/// A member that joins a group at work, `until` it owns a partition whose owner left or died at 9 s.
fn joins_late(died: bool, until: Option<u64>) -> GroupFigures {
    let mut sample = GroupSample::new();
    let (one, before) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
    sample.owns(one, 0, 1, (1_000, None));
    sample.owns(before, 1, 1, (1_000, (!died).then_some(9_000)));
    sample.dies(before, 9_000);
    let late = sample.life("billing-1", "c");
    sample.sample.history.members[late].began = Instant::from_nanos(10_000_000_000);
    sample.rebalances(10_100, until);
    if let Some(until) = until {
        sample.owns(late, 1, 2, (until, None));
    }
    measured(&sample)
}

#[test]
fn a_member_is_stopped_while_it_waits_for_the_work_of_a_dead_one() {
    let figures = joins_late(true, Some(54_000));
    assert_eq!((figures.stopped, figures.member_time), (millis(44_000), millis(59_000 + 8_000 + 50_000)));
    assert_eq!(joins_late(true, None).stopped, millis(50_000));
}

#[test]
fn a_member_that_is_given_the_work_of_others_is_not_stopped_before() {
    assert_eq!(joins_late(false, Some(14_000)).stopped, Duration::ZERO);
}

#[test]
fn a_takeover_lasts_from_the_death_of_the_owner_to_the_next() {
    let mut sample = GroupSample::new();
    let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
    sample.owns(one, 0, 1, (1_000, None));
    sample.dies(one, 2_000);
    sample.owns(other, 0, 2, (12_500, None));
    let figures = measured(&sample);
    assert_eq!((figures.moved, figures.takeovers.max()), (1, Some(millis(10_500))));
}

/// Lets a fault strike `billing-0`. Its action is `pause`, `crash`, `partition` or `slow-work`.
fn injections(sample: &mut GroupSample, action: &str, (from, until): (u64, u64)) {
    let name = format!("f{}", sample.sample.faults.len());
    let keys = match action {
        "partition" => "side-a = \"consumer audit\", side-b = \"broker 1\"",
        "slow-work" => "target = \"consumer audit\", factor = 2",
        _ => "target = \"consumer audit\"",
    };
    let fault = format!("members = 2\n[fault]\n{name} = {{ at = \"1s\", action = \"{action}\", {keys} }}");
    let group = format!("topics = [\"orders\"]\n{fault}");
    let plan = crate::checker::sample::plan(&[("topics = [\"orders\"]", group.as_str())]);
    sample.sample.plan.faults.extend(plan.faults);
    sample.sample.faults.push(FaultRecord {
        name,
        began: Some(at(from)),
        ended: Some(at(until)),
        targets: vec![FaultTarget::Client("billing-0".to_owned())],
        ..crate::sample::outcome(1).faults.remove(0)
    });
}

#[test]
fn a_takeover_counts_from_the_first_fault_that_silenced_the_owner() {
    let takeover = |action: &str, time: (u64, u64)| {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.joined(900, "a", None);
        sample.owns(one, 0, 1, (1_000, None));
        injections(&mut sample, "crash", (20_000, 22_000));
        injections(&mut sample, action, time);
        sample.dies(one, 20_000);
        sample.expelled(29_000, "a");
        sample.owns(other, 0, 2, (30_000, None));
        measured(&sample).takeovers.max()
    };
    assert_eq!(takeover("pause", (19_000, 21_000)), Some(millis(11_000)));
    assert_eq!(takeover("pause", (5_000, 6_000)), Some(millis(10_000)), "it was heard in between");
    assert_eq!(takeover("pause", (28_000, 30_000)), Some(millis(10_000)), "that hit its next process");
    assert_eq!(takeover("slow-work", (2_000, 50_000)), Some(millis(10_000)), "it worked on");
}

#[test]
fn a_cut_during_which_the_owner_was_still_heard_is_no_part_of_a_takeover() {
    let takeover = |cut: u64| {
        let mut sample = GroupSample::new();
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.joined(900, "a", None);
        sample.owns(one, 0, 1, (1_000, None));
        injections(&mut sample, "partition", (cut, 59_000));
        injections(&mut sample, "crash", (12_000, 59_000));
        sample.dies(one, 12_000);
        // It was last heard one session earlier, at 10 s.
        sample.expelled(20_000, "a");
        sample.owns(other, 0, 2, (21_000, None));
        measured(&sample).takeovers.max()
    };
    assert_eq!((takeover(10_500), takeover(2_000)), (Some(millis(10_500)), Some(millis(9_000))));
}

#[test]
fn a_takeover_counts_from_a_cut_that_healed_just_before_the_session_ended() {
    let mut sample = GroupSample::new();
    let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
    sample.joined(900, "a", None);
    sample.owns(one, 0, 1, (1_000, None));
    injections(&mut sample, "partition", (10_500, 19_500));
    sample.expelled(20_000, "a");
    sample.owns(other, 0, 2, (21_000, None));
    assert_eq!(measured(&sample).takeovers.max(), Some(millis(10_500)));
}

#[test]
fn a_pause_in_turns_allows_a_member_only_for_its_own_turn() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.owns(life, 0, 1, (1_000, None));
    sample.commits(life, 0, 1, (3_000, Some(12_000)));
    injections(&mut sample, "pause", (2_000, 21_000));
    let turn =
        Turn { target: FaultTarget::Client("billing-0".to_owned()), from: at(20_000), until: at(21_000) };
    sample.sample.view.hits.turns.insert("f0".to_owned(), vec![turn]);
    assert_eq!(measured(&sample).stopped, millis(9_000));
}

#[test]
fn a_static_member_that_stops_in_good_order_is_missed_as_well() {
    let takeover = |changes: &[(&str, &str)]| {
        let mut sample = GroupSample::with(changes);
        let (before, after) = (sample.life("billing-0", "a"), sample.life("billing-0", "a2"));
        sample.owns(before, 0, 1, (1_000, Some(2_000)));
        sample.dies(before, 2_010);
        sample.owns(after, 0, 1, (12_010, None));
        measured(&sample).takeovers.max()
    };
    let named = [("\"session.timeout.ms\"", "\"group.instance.id\" = \"till\", \"session.timeout.ms\"")];
    assert_eq!((takeover(&[]), takeover(&named)), (None, Some(millis(10_000))));
}

/// How far the group is behind that has processed so many of a thousand records when the load ends, after 31 s.
fn fell_behind(done: i64, faults: &[(u64, u64)]) -> Option<u64> {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.high_watermark(2_000, 0, 1_000);
    sample.processes(life, 0, 0..done);
    let mut outcome = sample.sample.outcome();
    outcome.phases = vec![(Phase::Load, at(1_000)), (Phase::Settle, at(31_000)), (Phase::Done, at(60_000))];
    let fault = crate::sample::outcome(1).faults.remove(0);
    let fault = |(from, until): &(u64, u64)| FaultRecord {
        began: Some(at(*from)),
        ended: Some(at(*until)),
        ..fault.clone()
    };
    outcome.faults = faults.iter().map(fault).collect();
    measure(&sample.sample.plan, &outcome, at(60_000)).remove("billing").expect("the group").fell_behind
}

#[test]
fn a_group_falls_behind_by_what_it_has_not_done_when_the_load_ends() {
    assert_eq!(fell_behind(400, &[]), Some(600));
    assert_eq!(fell_behind(1_000, &[]), Some(0));
    assert_eq!(fell_behind(400, &[(3_000, 9_000)]), Some(0), "it had no more to do than after the fault");
    assert_eq!(fell_behind(400, &[(3_000, 20_000)]), None, "faults lasted for most of the load");
}

#[test]
fn a_record_given_twice_is_redelivered_once() {
    let mut sample = GroupSample::new();
    let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
    sample.processes(one, 0, 0..3);
    sample.processes(other, 0, 2..5);
    let figures = measured(&sample);
    assert_eq!((figures.processed, figures.redelivered, figures.repeated), (6, 1, 1));
}

#[test]
fn what_a_member_finishes_after_its_session_ended_was_done_by_a_zombie() {
    let mut sample = GroupSample::new();
    let life = sample.life("billing-0", "a");
    sample.owns(life, 0, 1, (10, None));
    sample.expelled(30, "a");
    // The sample's records are processed at 41 ms.
    sample.processes(life, 0, 0..3);
    assert_eq!(measured(&sample).by_zombies, 3);
}

#[test]
fn lag_is_what_lies_between_commit_and_high_watermark() {
    let mut sample = GroupSample::new();
    sample.sample.high_watermark(1, 10);
    sample.committed(5_000, 0, 4, ("a", 1, 1));
    sample.committed(7_000, 0, 10, ("a", 1, 1));
    let figures = measured(&sample);
    // The sample's high watermark moved at 1 ms.
    assert_eq!((figures.max_lag, figures.lag_at_end), (Some((10, millis(6_999))), Some(0)));
}

#[test]
fn a_group_rebalances_until_one_that_took_anothers_place_ends() {
    let mut sample = GroupSample::new();
    sample.joined(900, "a", None);
    sample.rebalances(1_000, Some(1_500));
    sample.rebalances(2_000, None);
    sample.rebalances(2_900, Some(4_000));
    assert_eq!(measured(&sample).longest_rebalance, Some(millis(2_000)));
}

#[test]
fn a_rebalance_that_does_not_end_lasts_to_the_end_or_to_the_last_member() {
    let mut sample = GroupSample::new();
    sample.joined(900, "a", None);
    sample.rebalances(50_000, None);
    assert_eq!(measured(&sample).longest_rebalance, Some(millis(10_000)));
    sample.expelled(53_000, "a");
    assert_eq!(measured(&sample).longest_rebalance, Some(millis(3_000)));
}

#[test]
fn a_group_that_never_rebalanced_has_no_duration_of_it() {
    assert_eq!(measured(&GroupSample::new()).longest_rebalance, None);
}

#[test]
fn figures_of_two_runs_add_up() {
    let mut sample = GroupSample::new();
    sample.rebalances(1_000, Some(3_000));
    let mut sum = measured(&sample);
    sum.add(&measured(&sample));
    assert_eq!((sum.rebalances, sum.rebalance_time.max()), (2, Some(millis(2_000))));
}

#[test]
fn a_result_takes_from_its_record_to_its_first_reader() {
    let mut sample = TransactionSample::new();
    sample.group_wrote(3, &[(3, 0), (4, 1), (5, 1)]);
    let sample = &mut sample.sample;
    sample.reader("watch", &[(3, 1, 0), (4, 1, 1), (5, 1, 2)]);
    let sent = |sample: &Sample, record: usize| sample.history.sends[0][record].intended;
    let (first, second) = (sent(sample, 0), sent(sample, 1));
    for (read, at) in [first.after(millis(50)), second.after(millis(700)), second.after(millis(900))]
        .into_iter()
        .enumerate()
    {
        sample.history.readers[0].reads[read].at = at;
    }
    let mut all = measure(&sample.plan, &sample.outcome(), Instant::from_nanos(60_000_000_000));
    let results = all.remove("audit").expect("it is the group").results;
    assert_eq!((results.samples(), results.max()), (2, Some(millis(700))), "the third record has none");
}
