//! The figures of connectors.

use std::collections::BTreeMap;

use tribunal_capture_model::{Kind, Progress};
use tribunal_results::artifact::ConnectorFigures;
use tribunal_scenario::Plan;

use super::RunFacts;
use crate::run::RunOutcome;

/// By the names of their tables.
pub(super) fn of(plan: &Plan, run: &RunOutcome) -> BTreeMap<String, ConnectorFigures> {
    let finished = run.finished(plan);
    let all = finished.captures().filter_map(|(connector, found)| {
        let (journal, mut figures) =
            (&run.history.connectors.get(&connector.name)?.journal, ConnectorFigures::default());
        let count = |kind: Kind| {
            found.iter().flat_map(|found| &found.differences).filter(|one| one.kind == kind).count() as u64
        };
        (figures.committed, figures.captured) = (journal.progress().committed, journal.progress().captured);
        (figures.missing, figures.duplicates) = (count(Kind::Missing), count(Kind::Repeated));
        (figures.unstored_max, figures.wal_held_max) = (journal.unstored_max, journal.wal_held_max);
        figures.read_again = found.map_or(0, |found| found.read_again);
        figures.is_incomplete =
            !found.is_some_and(|found| found.has_caught_up) || finished.trimmed(connector).at_all();
        Some((connector.name.clone(), figures))
    });
    all.collect()
}

impl RunFacts<'_> {
    pub(super) fn connector(&self, table: &str) -> Option<&ConnectorFigures> {
        self.measured.connectors.get(table)
    }

    /// How far a connector had come when the run ended.
    pub(super) fn capture(&self, table: &str) -> Option<Progress> {
        Some(self.run.history.connectors.get(table)?.journal.progress())
    }
}
