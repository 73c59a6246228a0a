//! `recovers`: after the faults every partition has a leader, takes writes, and every replica catches up.
//!
//! Source: the liveness clauses L1, L2, L9 (virtual-time bounds from the moment of healing) and Kafka's own system
//! tests, which wait for a full ISR after each bounce. What is still pending when the settle phase ends is listed
//! by the runner; here each entry is one violation.
//!
//! Why not stricter: the bound is what the settings allow recovery to take ([`Plan::recovery_time`]: sessions, request
//! timeouts, the latency of the network), and the time for syncs that a disk could not keep up with. A run that had less
//! time to settle and is not done is undecided. How long it took is measured, not judged (a scenario can demand it with
//! `rto`). Nothing is demanded while faults last.
//!
//! [`Plan::recovery_time`]: crate::scenario::Plan::recovery_time

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::id::NodeId;
use tribunal_engine::variant::Flushes;

use super::found::Found;
use super::{Checker, Excuse, Finding, FinishedRun, Recovery, Violation, rule};
use crate::evidence::history::SendOutcome;
use crate::evidence::view::GroupView;
use crate::scenario::Guarantee;

/// The checker.
#[derive(Debug, Default)]
pub struct Recovers;

impl Checker for Recovers {
    fn guarantee(&self) -> Guarantee {
        Guarantee::Recovers
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut found = Found::default();
        let partitions = run.view.partitions.len() as u64;
        let pending = match run.recovery {
            Recovery::After(_) => &[][..],
            Recovery::Pending(pending) => pending.as_slice(),
            // Whoever sends more than its quota waits for longer and longer, in a cluster that is well.
            Recovery::Unanswered(_) if over_quota(run) => &[][..],
            Recovery::Unanswered(sends) => std::slice::from_ref(sends),
        };
        let (given, needed) = (run.plan.settle_max(), run.plan.recovery_time() + time_for_syncs(run));
        if let Some(first) = pending.first().filter(|_| given < needed) {
            let reason = format!(
                "after {} s {first}; with these settings recovery may take {} s: raise `settle` in [run]",
                given.as_secs(),
                needed.as_secs() + 1
            );
            return Finding {
                undecided: Some(reason),
                ..found.finding(self.guarantee(), partitions, "partitions")
            };
        }
        for what in pending {
            found.add(|| {
                let mut partitions = run.view.partitions.keys().chain(run.view.internal_without_leader());
                let partition = partitions.find(|partition| {
                    what.strip_prefix(&partition.to_string()).is_some_and(|rest| rest.starts_with(':'))
                });
                let text = format!("still pending when the run ended: {what}");
                Violation { at: Some(run.end), partition: partition.cloned(), ..Violation::saying(text) }
            });
        }
        found.finding(self.guarantee(), partitions, "partitions")
    }

    fn allowed_by(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Excuse> {
        // Every fault has been healed and every process runs again: only rot and what was lost stay.
        let about = violation.partition.as_ref();
        let mut groups = run.plan.consumers.iter().filter(|table| {
            let unrest = run.view.group_of(&table.name).and_then(GroupView::unrest);
            unrest.is_some_and(|unrest| violation.text.ends_with(&unrest))
        });
        run.quorum_lost()
            .or_else(|| run.any_rot())
            // Such a partition keeps the run going to its last moment, at which any group may happen to rebalance.
            .or_else(|| {
                run.awaits_operator(|partition| about.is_none_or(|about| about == partition), run.end)
            })
            // A member that waits for the offsets of its group does not join it again.
            .or_else(|| groups.find_map(|table| rule::group::waits_for_a_lost_end(run, table, run.end)))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "the scenario has no partition".to_owned()
    }
}

/// How long the syncs take that `flush.messages` has heaped up on the busiest disk when the load is over.
fn time_for_syncs(run: &FinishedRun<'_>) -> Duration {
    let mut syncs: BTreeMap<NodeId, i64> = BTreeMap::new();
    for (partition, state) in &run.view.partitions {
        let Some(topic) = run.plan.topics.iter().find(|topic| topic.name == partition.topic) else {
            continue;
        };
        let Some((_, leader)) = state.legitimate_leader() else { continue };
        let by_count = leader.end().0 / topic.config.log.flush_messages.max(1);
        let own = by_count.min(i64::try_from(leader.log.len()).unwrap_or(i64::MAX));
        state.replicas.keys().for_each(|broker| *syncs.entry(*broker).or_default() += own);
    }
    let most = u32::try_from(syncs.into_values().max().unwrap_or(0)).unwrap_or(u32::MAX);
    let work = run.plan.cluster.disk.fsync.at(0.5).saturating_mul(most);
    let left = work.saturating_sub(run.plan.run.duration);
    if run.plan.protocol.flushes == Flushes::Shared { Duration::ZERO } else { left }
}

/// Whether all sends without an outcome are of clients that send more than their quota.
fn over_quota(run: &FinishedRun<'_>) -> bool {
    let is_over = |table: &str| {
        let own = run.plan.producers.iter().find(|producer| producer.name == table);
        own.is_some_and(|producer| producer.exceeded_quota().is_some())
    };
    let mut waiting = run.history.load_sends().filter(|(_, send)| send.outcome == SendOutcome::Pending);
    waiting.all(|(info, _)| info.table.as_deref().is_some_and(is_over))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn a_cluster_that_came_back_is_held() {
        let mut sample = Sample::new();
        sample.recovery = Recovery::After(Duration::from_secs(2));
        let finding = sample.finish(Recovers);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn each_thing_that_is_pending_is_found() {
        let mut sample = Sample::new();
        let pending = ["orders/0: replica 2 ends at 40, leader at 57", "no write was accepted"];
        sample.recovery = Recovery::Pending(pending.map(str::to_owned).into());
        let hasty = sample.finish(Recovers);
        assert_eq!(hasty.violated(), 0);
        assert!(
            hasty.undecided.is_some_and(|why| why.contains("ends at 40") && why.contains("raise `settle`"))
        );
        sample.plan.run.settle = sample.plan.recovery_time();
        let finding = sample.finish(Recovers);
        assert_eq!(finding.violated(), 2);
        assert_eq!(finding.violations[0].partition, Some(sample.partition));
        assert_eq!(finding.violations[1].partition, None);
    }

    #[test]
    fn syncs_that_have_heaped_up_get_their_time_and_no_more() {
        let violated = |flush: i64, batches: i64, more: u64| {
            let mut sample = Sample::new();
            sample.plan =
                crate::checker::sample::plan(&[("brokers = 3", "brokers = 3\ndisk = { fsync = \"20ms\" }")]);
            sample.plan.topics[0].config.log.flush_messages = flush;
            sample.plan.run.duration = Duration::from_secs(10);
            sample.plan.run.settle = sample.plan.recovery_time() + Duration::from_secs(more);
            sample.elect(1, 0, &[1]);
            (0..batches).for_each(|offset| sample.append(1, offset, offset, 0, true));
            sample.recovery = Recovery::Pending(vec!["orders/0: broker 2 is not in the ISR".to_owned()]);
            sample.finish(Recovers).violated()
        };
        assert_eq!((violated(1, 3000, 49), violated(1, 3000, 50)), (0, 1), "60 s of syncs, 10 s of load");
        assert_eq!(violated(1, 400, 0), 1, "the disk kept up");
        assert_eq!(violated(i64::MAX, 3000, 0), 1);
    }
}
