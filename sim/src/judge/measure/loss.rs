//! Which faults lost records, and over what time (the recovery point objective, in time).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::checker::no_acked_record_lost::Lost;
use crate::checker::{Finding, FinishedRun};
use crate::ledger::{Blame, Entry, Evidence, IN_TRANSIT, Place};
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
        let fault = match entry.or_else(|| of_the_next_batch(&finished, &lost)) {
            Some(entry) => entry.fault,
            None if lost.offset.is_none() => {
                blame.fault_in_the_way(&run.ledger, lost.partition, &lost.producer.name, lost.send.invoked)
            }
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

/// With acks=0 nobody knows where a record was. If it arrived, it shares the fate of the batch that was written next.
fn of_the_next_batch<'a>(run: &FinishedRun<'a>, lost: &Lost<'_>) -> Option<&'a Entry> {
    let (appends, sent) = (
        &run.view.partitions.get(lost.partition)?.appends,
        lost.send.completed.filter(|_| lost.offset.is_none())?,
    );
    let next = appends.get(appends.partition_point(|append| append.at < sent))?;
    let entry = run.ledger.taker(lost.partition, Place { epoch: next.batch.epoch, offset: next.batch.last });
    entry.filter(|_| next.at.since(sent) <= IN_TRANSIT)
}
