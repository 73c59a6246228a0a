//! The guarantees of connectors. One comparison of each connector's topics with its database serves all but `slot-moves-on`.

mod allowance;
mod comparison;
pub mod slot_moves_on;

use tribunal_capture_model::{Comparison, Kind};
use tribunal_results::Cause;
use tribunal_scenario::plan::ConnectorPlan;
use tribunal_scenario::{Guarantee, Plan};

use super::{Allowance, Case, Checker, Finding, FinishedRun, Violation};

/// A topic of a connector differs from its table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Deviation {
    /// Name of the connector's table.
    pub connector: String,
    /// How.
    pub kind: Kind,
    /// What explains it.
    pub cause: Option<tribunal_capture_model::Cause>,
}

/// The checker of a guarantee that one kind of difference violates.
#[derive(Debug)]
pub struct Captured(pub(super) Guarantee, pub(super) Kind);

impl Captured {
    /// Why a comparison cannot show that the guarantee held.
    fn doubt(
        &self,
        run: &FinishedRun<'_>,
        connector: &ConnectorPlan,
        comparison: Option<&Comparison>,
    ) -> Option<String> {
        let (name, trimmed) = (&connector.name, run.trimmed(connector));
        match (comparison, self.1) {
            (None, _) => Some(format!("the topics of connector {name} could not be read at the end")),
            (Some(found), Kind::Stale | Kind::Missing) if !found.has_caught_up => {
                Some(run.why_behind(connector))
            }
            (_, Kind::Stale) if trimmed.by_retention => {
                Some(format!("retention has deleted records of connector {name}"))
            }
            (_, Kind::Missing | Kind::Repeated) if trimmed.at_all() => {
                Some(format!("retention or compaction has removed records of connector {name}"))
            }
            _ => None,
        }
    }
}

impl Checker for Captured {
    fn guarantee(&self) -> Guarantee {
        self.0
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let (mut violations, mut checked, mut undecided) = (Vec::new(), 0, None);
        for (connector, comparison) in run.captures() {
            undecided = undecided.or_else(|| self.doubt(run, connector, comparison));
            let Some(comparison) =
                comparison.filter(|_| self.1 != Kind::Stale || !run.trimmed(connector).by_retention)
            else {
                continue;
            };
            checked += if self.1 == Kind::Stale { comparison.keys } else { comparison.changes };
            violations.extend(comparison.differences.iter().filter(|one| one.kind == self.1).map(|one| {
                Violation {
                    partition: one.place.as_ref().map(|(partition, _)| partition.clone()),
                    offset: one.place.as_ref().map(|(_, offset)| *offset),
                    case: Case::Capture(Deviation {
                        connector: connector.name.clone(),
                        kind: one.kind,
                        cause: one.cause,
                    }),
                    ..Violation::saying(format!("in database {}, {}", connector.database, one.text))
                }
            }));
        }
        let unit = if self.1 == Kind::Stale { "keys of tables" } else { "committed changes" };
        Finding {
            guarantee: self.0,
            checked: checked.max(violations.len() as u64),
            unit,
            violations,
            undecided: None,
        }
        .undecided_if(undecided)
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        allowance::of(run, violation)
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        plan.connectors.iter().find_map(|connector| allowance::unpromised(plan, connector, self.1))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no connector stored the position of a change".to_owned()
    }
}
