//! `rebalance-ends`: a rebalance comes to an end within the rebalance timeout after the last change that caused it.
//!
//! Source: `kafka.md` L4, and B49 (KAFKA-12890, KAFKA-9752): a member that joined and never asks for its assignment,
//! but goes on sending heartbeats, must not hold the others up for ever.
//!
//! Why not stricter: everybody who joins, leaves or is expelled starts the clock again, and so does a coordinator that
//! moves, because the next one gives every session its full time. A group that has become empty owes nothing. While the
//! coordinator is down and faults last, nothing is owed either: whether the controllers can replace it is not up to the
//! group. The same holds while a fault affects a replica that the group's log needs. After the last fault the clock runs, whoever is down. A coordinator that lost its power says nothing to those
//! who wait for its answer: they ask again when their request times out.

use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use super::absence::{Absence, while_log_is_hindered};
use crate::checker::Allowance;
use crate::evidence::view::{ClusterView, GroupView};

/// The checker.
#[derive(Debug, Default)]
pub struct RebalanceEnds;

impl Checker for RebalanceEnds {
    fn guarantee(&self) -> Guarantee {
        Guarantee::RebalanceEnds
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut checked = 0;
        let mut found = Found::default();
        for group in run.groups() {
            let Some(view) = group.view else { continue };
            let mut absences = group.absences().to_vec();
            absences.extend(while_log_is_hindered(view, run));
            absences.extend(
                view.empty.iter().map(|&(from, until)| Absence { from, until: until.unwrap_or(run.end) }),
            );
            let changes = changes(view, run.view, &absences);
            let patience = group.patience(run.plan);
            for (index, rebalance) in view.rebalances.iter().enumerate() {
                let next = view.rebalances.get(index + 1).map(|next| next.began);
                let end = rebalance.ended.or(next).unwrap_or(run.end);
                let (since, waited) = longest_wait(&changes, &absences, rebalance.began, end);
                let over = rebalance.ended.is_some() || next.is_some();
                checked += u64::from(over || waited > patience);
                if waited > patience {
                    found.add(|| {
                        violation(group.id, rebalance.epoch, &rebalance.why, since, waited, patience)
                    });
                }
            }
        }
        found.finding(self.guarantee(), checked, "rebalances")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Overdue(group, due) = &violation.case else { return None };
        run.follows(&run.coordination_of(group, *due)?.waiting())
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no rebalance completed".to_owned()
    }
}

/// When something happened that a rebalance has to wait for anew, by time.
fn changes(view: &GroupView, cluster: &ClusterView, absences: &[Absence]) -> Vec<Instant> {
    let arrivals = view.arrivals.iter().map(|arrival| arrival.at);
    let departures = view.departures.iter().map(|departure| departure.at);
    let assignments = view.assignments.iter().map(|assigned| assigned.at);
    let moves = cluster.coordinator_moves.iter().copied();
    let absent = absences.iter().flat_map(|absence| [absence.from, absence.until]);
    let mut changes: Vec<Instant> =
        arrivals.chain(departures).chain(assignments).chain(moves).chain(absent).collect();
    changes.sort_unstable();
    changes
}

/// The longest time between two changes from `began` to `end` with a coordinator, and when it began.
fn longest_wait(
    changes: &[Instant],
    absences: &[Absence],
    began: Instant,
    end: Instant,
) -> (Instant, Duration) {
    let within = changes.iter().copied().filter(|change| began < *change && *change < end);
    let mut since = began;
    let mut longest = (began, Duration::ZERO);
    for change in within.chain([end]) {
        let waited = change.since(since);
        let absent = absences.iter().any(|absence| absence.from <= since && change <= absence.until);
        if waited > longest.1 && !absent {
            longest = (since, waited);
        }
        since = change;
    }
    longest
}

fn violation(
    group: &str,
    epoch: i32,
    why: &str,
    since: Instant,
    waited: Duration,
    patience: Duration,
) -> Violation {
    let text = format!(
        "the rebalance of group {group} in epoch {epoch} ({why}) stalled for {} ms; the limit is {} ms",
        waited.as_millis(),
        patience.as_millis()
    );
    Violation {
        at: Some(since),
        case: Case::Overdue(group.to_owned(), since.after(patience)),
        ..Violation::saying(text)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::Event;

    use super::super::groups;
    use super::super::sample::GroupSample;
    use super::*;
    use crate::evidence::view::{ClusterEventKind, Phase};

    // The sample's members are waited for 3 s, a dead coordinator 9 s, and their requests 5 s.
    const LIMIT: u64 = 17_000;

    #[test]
    fn a_rebalance_that_ends_is_held() {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", None);
        sample.rebalances(2, Some(900));
        let finding = sample.finish(RebalanceEnds);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn a_rebalance_that_never_ends_is_found() {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", None);
        sample.rebalances(2, None);
        assert_eq!(sample.finish(RebalanceEnds).violated(), 1);
    }

    #[test]
    fn one_that_takes_too_long_is_found_though_it_ends() {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", None);
        sample.rebalances(2, Some(LIMIT + 100));
        assert_eq!(sample.finish(RebalanceEnds).violated(), 1);
    }

    #[test]
    fn lost_controllers_allow_no_rebalance_that_was_overdue_before() {
        let verdict = |lost: u64| {
            let mut sample = GroupSample::new();
            sample.joined(1, "a", None);
            sample.rebalances(2, None);
            sample.loses_its_only_controller(lost);
            sample.sample.judged(Guarantee::RebalanceEnds)
        };
        assert_eq!(verdict(LIMIT), "controllers=1");
        assert_eq!(verdict(LIMIT + 100), "Broken");
    }

    #[test]
    fn every_change_starts_the_clock_again() {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", None);
        sample.joined(9_000, "b", None);
        sample.rebalances(2, Some(LIMIT + 100));
        assert_eq!(sample.finish(RebalanceEnds).violated(), 0);
    }

    /// A rebalance whose coordinator dies after 5 s; another takes over after `back`, and it is done 1 s later.
    fn without_a_coordinator(back: u64) -> GroupSample {
        let mut sample = GroupSample::new();
        sample.becomes_coordinator(1, 1);
        sample.joined(1, "a", None);
        sample.rebalances(2, None);
        sample.happens(5_000, 1, ClusterEventKind::Crashed);
        sample.becomes_coordinator(back, 2);
        sample.rebalances(back + 100, Some(back + 1_000));
        sample
    }

    #[test]
    fn a_group_whose_coordinator_is_down_owes_nothing() {
        assert_eq!(without_a_coordinator(5_100 + 3 * LIMIT).finish(RebalanceEnds).violated(), 0);
    }

    #[test]
    fn members_may_wait_for_a_coordinator_without_power_until_their_requests_time_out() {
        let ends_after = |what: ClusterEventKind, millis: u64| {
            let mut sample = GroupSample::new();
            sample.becomes_coordinator(1, 1);
            sample.joined(1, "a", None);
            sample.rebalances(2, Some(millis));
            sample.happens(5_000, 1, what);
            sample.becomes_coordinator(6_000, 2);
            sample.finish(RebalanceEnds).violated()
        };
        // Requests of the sample's members time out after 30 s.
        assert_eq!(ends_after(ClusterEventKind::PowerLost, 35_000 + LIMIT), 0);
        assert_eq!(ends_after(ClusterEventKind::PowerLost, 35_100 + LIMIT), 1);
        assert_eq!(
            ends_after(ClusterEventKind::Crashed, 35_000),
            1,
            "a machine that lives resets their connections"
        );
    }

    #[test]
    fn only_a_classic_member_waits_for_an_answer_as_long_as_a_rebalance_may_take() {
        let waits = |protocol: &str| {
            let settings = format!("60000, \"group.protocol\" = \"{protocol}\"");
            let sample = GroupSample::with(&[("3000, \"session.timeout.ms\" = 10000", &settings)]).sample;
            groups(&sample.plan, &sample.history, &sample.view)
                .next()
                .map(|group| group.join_timeout().as_secs())
        };
        assert_eq!((waits("classic"), waits("consumer")), (Some(65), Some(30)));
    }

    #[test]
    fn a_coordinator_that_does_not_come_back_when_all_is_healed_is_found() {
        let mut sample = GroupSample::new();
        sample.becomes_coordinator(1, 1);
        sample.joined(1, "a", None);
        sample.rebalances(2, None);
        sample.happens(5_000, 1, ClusterEventKind::Crashed);
        sample.happens(2 * LIMIT, 1, ClusterEventKind::Phase(Phase::Settle));
        sample.becomes_coordinator(3 * LIMIT + 100, 2);
        assert_eq!(sample.finish(RebalanceEnds).violated(), 1);
    }

    #[test]
    fn a_broker_that_is_not_the_coordinator_may_be_down_and_the_clock_runs() {
        let mut sample = GroupSample::new();
        sample.becomes_coordinator(1, 1);
        sample.joined(1, "a", None);
        sample.rebalances(2, Some(5_000 + 2 * LIMIT));
        sample.happens(5_000, 2, ClusterEventKind::Crashed);
        assert_eq!(sample.finish(RebalanceEnds).violated(), 1);
    }

    #[test]
    fn an_empty_group_owes_nothing() {
        let mut sample = GroupSample::new();
        sample.joined(1, "a", None);
        sample.rebalances(2, None);
        sample.expelled(3, "a");
        let finding = sample.finish(RebalanceEnds);
        assert_eq!((finding.checked, finding.violated()), (0, 0));
        sample.joined(59_000, "b", None);
        assert_eq!(sample.finish(RebalanceEnds).violated(), 0, "nor for the time until somebody comes");
    }

    #[test]
    fn only_the_log_of_the_group_that_awaits_an_operator_allows_a_rebalance() {
        use tribunal_engine::event::ElectionReason;
        use tribunal_engine::id::TopicPartition;
        use tribunal_engine::offset::Offset;
        use tribunal_engine::variant::LastResort;
        let verdict = |topic: &str, lost: u64| {
            let mut sample = GroupSample::new();
            sample.sample.plan.protocol.last_resort = LastResort::LongestLog;
            sample.joined(1, "a", None);
            sample.rebalances(2, None);
            let home = sample.sample.view.groups["billing"].home.expect("a group of the scenario");
            let partition = || TopicPartition::new(topic, if topic == "orders" { 0 } else { home.0 });
            let (epoch, isr, reason) = (LeaderEpoch(2), Vec::new(), ElectionReason::LeaderLost);
            let nobody = Event::LeaderElected { partition: partition(), leader: None, epoch, isr, reason };
            sample.happens(lost, 100, ClusterEventKind::Event(nobody));
            for broker in 1..=3 {
                sample.happens(lost, broker, ClusterEventKind::PowerLost);
                let back = Event::Recovered { partition: partition(), end: Offset::ZERO };
                sample.happens(lost, broker, ClusterEventKind::Event(back));
            }
            let asks = Event::LeaderAwaited { partition: partition(), of: Vec::new() };
            sample.happens(lost, 100, ClusterEventKind::Event(asks));
            sample.sample.judged(Guarantee::RebalanceEnds)
        };
        assert_eq!(verdict("__consumer_offsets", LIMIT), "protocol=longest-log-leads");
        assert_eq!(verdict("__consumer_offsets", LIMIT + 100), "Broken", "it was overdue before");

        assert_eq!(verdict("orders", LIMIT), "Broken", "a rebalance needs no leader of what is read");
    }
}
