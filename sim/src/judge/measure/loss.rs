//! Which faults lost records, and over what time (the recovery point objective, in time).

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::time::Instant;
use tribunal_scenario::{Guarantee, Plan};

use crate::checker::Finding;
use crate::checker::no_acked_record_lost::Lost;
use crate::ledger::{Blame, Evidence};
use crate::run::RunOutcome;

/// From the first to the last acknowledgement of a lost record; zero if none was lost.
pub(super) fn window(finding: &Finding) -> Duration {
    let acknowledged = || finding.violations.iter().filter_map(|violation| violation.at);
    let span = acknowledged().min().zip(acknowledged().max());
    span.map_or(Duration::ZERO, |(first, last)| last.since(first))
}

/// How many of these lost records each fault that fired has lost. A record that retention deleted, or whose fault is not known, counts
/// for none.
pub(super) fn by_fault(plan: &Plan, run: &RunOutcome) -> BTreeMap<String, u64> {
    let losses = by_firing(plan, run);
    let mut by_name = BTreeMap::new();
    for (index, fault) in run.faults.iter().enumerate().filter(|(_, fault)| fault.began.is_some()) {
        *by_name.entry(fault.name.clone()).or_default() +=
            losses.get(&Some(index)).map_or(0, |(count, _)| *count);
    }
    by_name
}

/// How many records were lost and when the first was, by the index of their fault in [`RunOutcome::faults`]. Where the ledger has no
/// entry, the time is that of the acknowledgment.
pub(crate) fn by_firing(plan: &Plan, run: &RunOutcome) -> BTreeMap<Option<usize>, (u64, Instant)> {
    let finished = run.finished(plan);
    let mut blame = Blame::new(Evidence {
        plan,
        history: &run.history,
        view: &run.view,
        faults: &run.faults,
        end: run.end(),
    });
    let mut losses = BTreeMap::new();
    let violations =
        run.finding(Guarantee::NoAckedRecordLost).into_iter().flat_map(|finding| &finding.violations);
    let all = violations.filter_map(|violation| Lost::of(&run.history, violation));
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
        let at = entry.map_or(lost.send.completed.unwrap_or(lost.send.invoked), |entry| entry.at);
        let (count, first) = losses.entry(fault.filter(|_| !lost.is_deleted(&finished))).or_insert((0, at));
        (*count, *first) = (*count + 1, at.min(*first));
    }
    losses
}
