//! The figures of rolling restarts and reassignments, and what keeps them from finishing under the load.

mod capacity;
mod existing;
mod reassignment;
mod roll;

use tribunal_engine::time::Duration;
use tribunal_results::artifact::{Obstacle, ObstacleKind, Operation};
use tribunal_results::{Explanation, operations};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;

pub(super) use existing::erased;

use crate::evidence::fault::FaultRecord;
use crate::run::RunOutcome;

/// One time that the fault of an operation fired.
#[derive(Clone, Copy)]
struct Firing<'a> {
    plan: &'a Plan,
    run: &'a RunOutcome,
    fault: &'a FaultRecord,
    /// What sentences call it.
    name: &'a str,
}

/// Each operation of a site, with the name of its fault.
pub(super) fn of<'a>(plan: &Plan, run: &'a RunOutcome) -> Vec<(&'a str, Operation)> {
    let shares = reassignment::shares(plan, run);
    let one = |fault: &'a FaultRecord| {
        let (began, action) = (fault.began?, &fault.planned(plan)?.1.action);
        let firing = Firing { plan, run, fault, name: &operations::named(action.name(), &fault.label()) };
        let operation = Operation {
            action: action.name().to_owned(),
            seed: run.seed,
            duration_ns: nanos(fault.ended.unwrap_or(run.load().1).since(began)),
            ..Operation::default()
        };
        let operation = match action {
            Action::RollingRestart => roll::complete(firing, operation),
            Action::Reassign { .. } => reassignment::complete(
                firing,
                run.view.hits.transfers.get(&fault.label())?,
                &shares,
                operation,
            ),
            _ => return None,
        };
        Some((fault.name.as_str(), operation))
    };
    run.faults.iter().filter_map(one).collect()
}

fn obstacle(kind: ObstacleKind, text: String, remedy: &str) -> Obstacle {
    Obstacle { kind, why: Explanation { text, causes: Vec::new() }, remedy: remedy.to_owned() }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
