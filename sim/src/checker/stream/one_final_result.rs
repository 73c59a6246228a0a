//! `one-final-result`: with `emit = "closed"`, a key has at most one result for each window.
//!
//! Source: KIP-328. That a closed window has a result at all is part of `results-equal-model`.

use tribunal_results::Cause;
use tribunal_scenario::plan::StreamPlan;
use tribunal_scenario::{Guarantee, Plan};

use super::super::{Allowance, Checker, Finding, FinishedRun, Violation};

/// The checker.
#[derive(Debug, Default)]
pub struct OneFinalResult;

impl Checker for OneFinalResult {
    fn guarantee(&self) -> Guarantee {
        Guarantee::OneFinalResult
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let again = run.comparisons().flat_map(|(stream, found)| {
            found.second_finals.iter().map(move |one| super::violation(stream, one))
        });
        let checked = run.comparisons().map(|(_, found)| found.finals).sum();
        Finding {
            guarantee: self.guarantee(),
            checked,
            unit: "windows with a final result",
            violations: again.collect(),
            undecided: None,
        }
        .undecided_if(run.incomplete_comparison(StreamPlan::has_final_results))
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        super::allowance::of(run, violation)
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        super::without_transactions(plan.streams.iter().filter(|stream| stream.has_final_results()))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no window closed: only a later record closes one, so the load must outlast its size and grace period"
            .to_owned()
    }
}
