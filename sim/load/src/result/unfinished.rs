//! The faults and operations of a run that did not happen, or not in full. Each takes the check mark away.

use std::collections::BTreeMap;

use tribunal_results::{format, operations};
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::FaultPlan;

use super::Judgement;
use crate::faults::Cut;

impl Judgement<'_> {
    /// A sentence for each such fault. A load that stopped early is reason enough for all of them.
    pub(super) fn unfinished(&self) -> BTreeMap<String, String> {
        let run = self.run;
        let faults = run.workload.plan.faults.iter().filter(|_| !run.is_interrupted && run.stopped.is_none());
        faults.filter_map(|fault| Some((fault.name.clone(), self.shortfall(fault)?))).collect()
    }

    fn shortfall(&self, fault: &FaultPlan) -> Option<String> {
        let (name, run) = (&fault.name, self.run);
        let own = || self.periods.iter().filter(|period| period.plan.name == *name);
        let outlasted = own().find(|period| period.firing.cut == Some(Cut::Operation));
        if let Some(period) = outlasted {
            let what = if matches!(period.action, Action::Reassign { .. }) { "move" } else { "request" };
            return Some(format!(
                "{} did not finish: the {what} outlasted the load, which ended {} after it began. Increase `duration`, and check that \
                 its brokers are running",
                operations::named(period.action.name(), name),
                format::time(run.schedule.end.since(period.firing.span.start))
            ));
        } else if let Some(why) = own()
            .find_map(|period| period.firing.failure.as_ref().filter(|_| !period.firing.turns.is_empty()))
        {
            return Some(format!("fault {name} did not finish: {why}"));
        } else if fault.optional {
            return None;
        }
        // The end of the load cuts the last repetition of a fault short, and the earlier ones have tested it.
        let whole = || own().filter(|period| period.firing.cut.is_none());
        let has_struck = whole().any(|period| period.no_effect.is_none());
        let mut in_time = whole().filter(|period| !has_struck || period.firing.span.end < run.schedule.end);
        if let Some(why) = in_time.find_map(|period| period.no_effect.as_ref()) {
            return Some(format!("fault {name} had no effect when it fired: {why}"));
        } else if has_struck {
            return None;
        }
        match own().find_map(|period| period.firing.cut) {
            Some(Cut::Duration(planned)) => Some(format!(
                "fault {name} did not last its {}, because the load ended first. Increase `duration`, or remove its `for`",
                format::time(planned)
            )),
            Some(_) => Some(format!(
                "fault {name} did not reach all its targets, because the load ended first. Increase `duration`"
            )),
            None => (fault.chance >= 1.0)
                .then(|| format!("fault {name} did not fire. If it need not, set `optional = true`")),
        }
    }
}
