//! The figures of stream processing applications.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_scenario::Plan;

use super::{Counts, Latencies, RunFacts};
use crate::run::RunOutcome;

/// One application, in one run or in many.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct StreamFigures {
    /// The input records that it committed.
    pub inputs: u64,
    /// The committed records in its output topics.
    pub results: u64,
    /// The records that were too late for their windows.
    pub late: u64,
    /// The changelog records that instances read to restore their state.
    pub restored: u64,
    /// From the timestamp of a result until a consumer had it.
    pub delay: Latencies,
    /// Why the figures of one run are only lower limits.
    #[serde(skip)]
    pub(super) incomplete: Option<String>,
}

impl StreamFigures {
    /// Adds the figures of other runs.
    pub fn add(&mut self, other: &StreamFigures) {
        self.inputs += other.inputs;
        self.results += other.results;
        self.late += other.late;
        self.restored += other.restored;
        self.delay.add(&other.delay);
    }
}

/// By the names of their tables.
pub(super) fn of(plan: &Plan, run: &RunOutcome) -> BTreeMap<String, StreamFigures> {
    let finished = run.finished(plan);
    let all = finished.comparisons().filter_map(|(stream, found)| {
        let (history, mut delay) = (run.history.streams.get(&stream.name)?, Latencies::default());
        history.delays.iter().for_each(|time| delay.record(*time));
        let figures = StreamFigures {
            inputs: found.inputs,
            results: found.results,
            late: found.late,
            restored: history.journal.restored,
            delay,
            incomplete: found.incomplete.clone(),
        };
        Some((stream.name.clone(), figures))
    });
    all.collect()
}

/// The input of users' own programs, which has no sends.
pub(super) fn inputs(plan: &Plan, run: &RunOutcome) -> Counts {
    let given = plan.streams.iter().map(|stream| stream.input.len() as u64).sum();
    let written = run.history.streams.values().map(|stream| stream.inputs_written as u64).sum();
    Counts { sent: given, acked: written, unknown: given - written, ..Counts::default() }
}

impl RunFacts<'_> {
    pub(super) fn stream(&self, table: &str) -> Option<&StreamFigures> {
        self.measured.streams.get(table)
    }
}
