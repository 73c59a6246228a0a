//! Faults that wait for other faults: no fault waits for itself, and what it waits for can come in time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::fault::never_fires;
use super::trigger;
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::plan::{FaultPlan, Moment, RunSettings, Trigger};

type ByName<'f> = BTreeMap<&'f str, &'f FaultPlan>;

/// Notes circles, and faults that wait for what never comes. `heads` has the place of each fault's name.
pub(super) fn check(
    sink: &mut Sink<'_>,
    faults: &[FaultPlan],
    heads: &[(String, Span)],
    run: Option<&RunSettings>,
) {
    let by_name: ByName<'_> = faults.iter().map(|fault| (fault.name.as_str(), fault)).collect();
    let heads: BTreeMap<&str, Span> = heads.iter().map(|(name, span)| (name.as_str(), *span)).collect();
    for fault in faults {
        let Trigger::After { fault: other, moment, .. } = &fault.trigger else { continue };
        let Some(span) = heads.get(fault.name.as_str()) else { continue };
        let chain = chain(&by_name, fault);
        if chain.last().is_some_and(|last| last.name == fault.name) && chain.len() > 1 {
            let names: Vec<&str> = chain.iter().map(|fault| fault.name.as_str()).collect();
            let message = format!("`fault.{}` waits for itself", fault.name);
            let problem = TextProblem::new(codes::BAD_FAULT, 0..0, message).label("never fires");
            sink.push(*span, problem.help(format!("{} is a cycle", names.join(" after "))));
            continue;
        }
        let awaited = by_name.get(other.as_str());
        let endless =
            |awaited: &&FaultPlan| awaited.injections.iter().all(|injection| !injection.ends_before_load());
        if *moment == Moment::End && awaited.is_some_and(endless) {
            let message = format!("`fault.{}` cannot fire: `{other}` ends with the load", fault.name);
            let problem = TextProblem::new(codes::NEVER_FIRES, 0..0, message).label("never fires");
            sink.push(*span, problem.help(format!("add `for` to [fault.{other}]")));
            continue;
        }
        let at = chain.iter().map(|fault| trigger::earliest(&fault.trigger)).sum::<Duration>();
        if let Some(run) = run.filter(|run| at >= run.duration) {
            never_fires(sink, &format!("fault.{}", fault.name), *span, at, run.duration);
        }
    }
}

/// The fault, the one it waits for, the one that waits for, up to one that waits for none or that was there before.
fn chain<'f>(faults: &ByName<'f>, fault: &'f FaultPlan) -> Vec<&'f FaultPlan> {
    let mut chain = vec![fault];
    let mut seen = BTreeSet::from([fault.name.as_str()]);
    while let Some(Trigger::After { fault: other, .. }) = chain.last().map(|last| &last.trigger) {
        let Some(next) = faults.get(other.as_str()) else { break };
        chain.push(next);
        if !seen.insert(&next.name) {
            break;
        }
    }
    chain
}
