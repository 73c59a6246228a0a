//! Replicas that fell behind, in the story of a run. One that is fenced or stops is told with its broker.

use std::collections::BTreeMap;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_results::format;
use tribunal_scenario::Plan;

use crate::judge::measure::in_sync::{Gone, steps};
use crate::run::RunOutcome;

/// When, how much it matters, and what happened.
pub(super) fn story(plan: &Plan, run: &RunOutcome) -> Vec<(Instant, u8, String)> {
    let mut left: BTreeMap<(Instant, NodeId), Vec<&TopicPartition>> = BTreeMap::new();
    let written = |name: &TopicPartition| plan.writers().any(|writer| *writer.topic == name.topic);
    for (partition, steps) in steps(&run.view, written) {
        for step in steps {
            let lagging = step.gone.iter().filter(|(_, why)| *why == Gone::Lagging);
            lagging.for_each(|(replica, _)| left.entry((step.at, *replica)).or_default().push(partition));
        }
    }
    let lag = format::duration(
        u64::try_from(plan.cluster.config.replica_lag_time_max.as_nanos()).unwrap_or(u64::MAX),
    );
    let told = left.into_iter().filter_map(|((at, replica), partitions)| {
        let first = partitions.first()?;
        let others = match partitions.len() as u64 - 1 {
            0 => String::new(),
            more => format!(" and {}", format::plural(more, "more partition")),
        };
        let text = format!(
            "Broker {replica} has not caught up for {lag} (replica.lag.time.max.ms) and leaves the ISR of {first}{others}."
        );
        Some((at, 65, text))
    });
    told.collect()
}
