//! Which faults lost records, and over what time (the recovery point objective, in time).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::checker::Finding;
use crate::checker::no_acked_record_lost::Lost;
use crate::ledger::{Blame, Evidence};
use crate::run::RunOutcome;
use crate::scenario::Plan;

/// From the first to the last acknowledgement of a lost record; zero if none was lost.
pub(super) fn window(finding: &Finding) -> Duration {
    let acknowledged = || finding.violations.iter().filter_map(|violation| violation.at);
    let span = acknowledged().min().zip(acknowledged().max());
    span.map_or(Duration::ZERO, |(first, last)| last.since(first))
}

/// How many of these lost records each fault that fired has lost. A record that retention deleted, or whose fault is not known, counts
/// for none.
pub(super) fn by_fault(plan: &Plan, run: &RunOutcome, finding: &Finding) -> BTreeMap<String, u64> {
    let finished = run.finished(plan);
    let mut blame = Blame::new(Evidence {
        plan,
        history: &run.history,
        view: &run.view,
        faults: &run.faults,
        end: run.end(),
    });
    let mut counts = vec![0; run.faults.len()];
    let all = finding.violations.iter().filter_map(|violation| Lost::of(&run.history, violation));
    for lost in all {
        let entry = finished.takers(lost.partition, lost.offset, lost.send).first().copied();
        let fault = match entry {
            Some(entry) => entry.fault,
            None if lost.offset.is_none() => blame.fault_in_the_way(
                &run.ledger,
                lost.partition,
                &lost.producer.name,
                lost.send.completed.unwrap_or(lost.send.invoked),
            ),
            None => None,
        };
        if let Some(fault) = fault.filter(|_| !lost.is_deleted(&finished)) {
            counts[fault] += 1;
        }
    }
    let mut by_name = BTreeMap::new();
    for (fault, count) in run.faults.iter().zip(counts).filter(|(fault, _)| fault.began.is_some()) {
        *by_name.entry(fault.name.clone()).or_default() += count;
    }
    by_name
}
