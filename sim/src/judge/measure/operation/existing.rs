//! The data that is already there is not simulated. With it, operations last for hours, and so meet faults that their simulated part
//! does not; and a broker that has lost its files is not back in sync within the run.

use std::collections::BTreeSet;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_results::format;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::file_loss::FileLossKind;
use tribunal_scenario::plan::{THROTTLED_RATES, THROTTLED_REPLICAS, Trigger};

use super::Firing;
use crate::evidence::fault::{FaultRecord, FaultTarget};
use crate::evidence::operation::Transfer;
use crate::run::RunOutcome;

/// Whether a fault is meant to come after another has ended, however long that one takes.
pub(super) fn follows(plan: &Plan, later: &FaultRecord, earlier: &FaultRecord) -> bool {
    later.planned(plan).is_some_and(|(fault, _)| matches!(fault.trigger, Trigger::After { .. }))
        && earlier.ended.is_some_and(|ended| Some(ended) <= later.began)
}

/// A fault that would change how fast a reassignment copies, and that its extrapolation leaves out, in words.
pub(super) fn disturbance(
    Firing { plan, run, fault, .. }: Firing<'_>,
    transfer: &Transfer,
) -> Option<String> {
    let end = run.load().0.after(plan.run.duration);
    let leaders = transfer.copies.iter().filter_map(|copy| transfer.sources.get(&copy.partition));
    let brokers: BTreeSet<NodeId> =
        leaders.map(|source| source.leader).chain(transfer.copies.iter().map(|copy| copy.broker)).collect();
    let lasts = |other: &FaultRecord| {
        let mut times =
            brokers.iter().filter_map(|id| run.view.hits.time_of(other, &FaultTarget::Broker(*id)));
        times.any(|(_, ended)| ended.is_none_or(|ended| ended >= end))
    };
    let is_throttle = |name: &String| {
        THROTTLED_RATES.contains(&name.as_str()) || THROTTLED_REPLICAS.contains(&name.as_str())
    };
    run.faults.iter().filter(|other| !follows(plan, other, fault)).find_map(|other| {
        let how = match &other.planned(plan)?.1.action {
            Action::AlterConfig(change)
                if change.config.keys().any(is_throttle) && other.ended > transfer.times.last().copied() =>
            {
                "changes a throttle later"
            }
            Action::Crash
            | Action::PowerLoss
            | Action::Restart
            | Action::Pause
            | Action::Partition { .. }
            | Action::SlowLink { .. }
            | Action::StallConnections { .. }
            | Action::Disk(_)
            | Action::LoseFiles(_)
            | Action::SlowCpu { .. }
                if lasts(other) =>
            {
                "lasts until the load ends"
            }
            _ => return None,
        };
        Some(format!("fault {}, which {how}", other.label()))
    })
}

/// The replicas of a partition that faults have emptied, in order. Only a partition with existing data has any.
fn emptied<'a>(plan: &Plan, run: &'a RunOutcome, name: &TopicPartition) -> Vec<(&'a FaultRecord, NodeId)> {
    let empties = |fault: &&FaultRecord| {
        fault.planned(plan).is_some_and(|(_, injection)| {
            matches!(&injection.action, Action::LoseFiles(loss)
                if loss.kind != FileLossKind::HalfOfSegment && loss.partition.as_ref().is_none_or(|it| it == name))
        })
    };
    let mut all = Vec::new();
    for fault in run.faults.iter().filter(empties).filter(|_| plan.data_per_replica(&name.topic) > 0) {
        let hit = holders(plan, run, name, fault).into_iter();
        all.extend(
            hit.filter_map(|id| Some((run.view.hits.time_of(fault, &FaultTarget::Broker(id))?.0, fault, id))),
        );
    }
    all.sort_by_key(|(at, ..)| *at);
    all.into_iter().map(|(_, fault, id)| (fault, id)).collect()
}

/// The brokers that have a partition's existing data when a fault fires: no reassignment that it does not wait for has copied that.
fn holders(plan: &Plan, run: &RunOutcome, name: &TopicPartition, fault: &FaultRecord) -> Vec<NodeId> {
    let pending = run.faults.iter().filter(|other| !follows(plan, fault, other));
    let before = pending.filter_map(|other| {
        let transfer = run.view.hits.transfers.get(&other.label())?;
        Some((transfer.planned?, &transfer.sources.get(name)?.replicas))
    });
    before.min().map_or_else(
        || run.view.partitions.get(name).iter().flat_map(|state| state.replicas.keys().copied()).collect(),
        |(_, replicas)| replicas.clone(),
    )
}

/// Why it is unknown whether existing data survives, if faults have emptied every replica of a partition.
pub(in crate::judge::measure) fn erased(plan: &Plan, run: &RunOutcome) -> Option<String> {
    run.view.partitions.keys().find_map(|name| {
        let all = emptied(plan, run, name);
        let (last, _) = all.last()?;
        holders(plan, run, name, last).iter().all(|id| all.iter().any(|(_, one)| one == id)).then(|| {
            format!(
                "by fault {}, every replica of {name} had lost its files; its {} of existing data, which is not simulated, is lost \
                 unless it was copied in between",
                last.label(),
                format::bytes(plan.data_per_replica(&name.topic))
            )
        })
    })
}

/// A broker that has to copy existing data again before a rolling restart can end.
pub(super) fn refilling(Firing { plan, run, fault, .. }: Firing<'_>) -> Option<NodeId> {
    let mut all = run.view.partitions.keys().flat_map(|name| emptied(plan, run, name));
    all.find(|(loss, _)| loss.began < fault.ended).map(|(_, id)| id)
}
