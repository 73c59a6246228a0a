//! The comparison of each connector's topics with its database, where the run has the records for it.

use tribunal_capture_model::{Comparison, compare};
use tribunal_connect::capture::SnapshotMode;
use tribunal_engine::offset::Offset;
use tribunal_scenario::plan::ConnectorPlan;

use crate::checker::FinishedRun;

/// What has removed records from the topics of a connector.
#[derive(Clone, Copy)]
pub(crate) struct Trimmed {
    pub(super) by_retention: bool,
    by_compaction: bool,
}

impl Trimmed {
    pub(crate) fn at_all(self) -> bool {
        self.by_retention || self.by_compaction
    }
}

impl<'a> FinishedRun<'a> {
    /// Each connector, with what came of the comparison if its topics could be read.
    pub(crate) fn captures(&self) -> impl Iterator<Item = (&'a ConnectorPlan, Option<&Comparison>)> {
        let compared = |connector: &ConnectorPlan| {
            let history = self.history.connectors.get(&connector.name)?;
            let (has_snapshot, trimmed) =
                (connector.capture.snapshot != SnapshotMode::NoData, self.trimmed(connector));
            Some(compare(
                &connector.workload,
                &history.journal,
                history.read.as_ref()?,
                has_snapshot,
                trimmed.at_all(),
            ))
        };
        let all = self.known.captures.get_or_init(|| self.plan.connectors.iter().map(compared).collect());
        self.plan.connectors.iter().zip(all.iter().map(Option::as_ref))
    }

    pub(crate) fn trimmed(&self, connector: &ConnectorPlan) -> Trimmed {
        let partitions =
            || self.view.partitions.iter().filter(|(name, _)| connector.topics.contains(&name.topic));
        Trimmed {
            by_retention: partitions().any(|(_, state)| state.log_start > Offset::ZERO),
            by_compaction: partitions().any(|(_, state)| state.is_compacted()),
        }
    }

    /// What is said of a connector that is not at the end of its database's log.
    pub(crate) fn why_behind(&self, connector: &ConnectorPlan) -> String {
        match self
            .history
            .connectors
            .get(&connector.name)
            .and_then(|history| history.journal.failure.as_ref())
        {
            Some(failure) => format!("connector {} has failed: {failure}", connector.name),
            None => format!(
                "connector {} had not stored the position of the last change when the run ended; that needs a running worker and \
                 database, and a `settle` above offset.flush.interval.ms={}",
                connector.name,
                connector.worker.flush_interval.as_millis()
            ),
        }
    }
}
