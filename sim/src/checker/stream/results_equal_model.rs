//! `results-equal-model`: the committed results of a stream are those that follow from its committed input.
//!
//! Keys, values, timestamps, and the order within a key are compared, in output topics and in repartition topics.
//!
//! Why not stricter: nothing is promised about the order in which tasks write to one partition, or in which a task takes the
//! records of several inputs. The model is given the order that the run had.

use tribunal_results::Cause;
use tribunal_scenario::{Guarantee, Plan};
use tribunal_stream_model::Kind;

use super::super::{Allowance, Checker, Finding, FinishedRun, Violation};

/// The checker.
#[derive(Debug, Default)]
pub struct ResultsEqualModel;

impl Checker for ResultsEqualModel {
    fn guarantee(&self) -> Guarantee {
        Guarantee::ResultsEqualModel
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        super::finding(run, self.guarantee(), &[Kind::Lost, Kind::Repeated, Kind::Other])
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        super::allowance::of(run, violation)
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        super::without_transactions(plan.streams.iter())
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        super::NO_INPUT.to_owned()
    }
}
