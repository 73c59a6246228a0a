//! What a configuration promises, and whether a violation breaks the promise.
//!
//! A checker says what happened; this says whether Kafka, configured so and hit by these faults, ever promised that
//! it would not. The answer is given for each lost record, each displaced record and each copy of its own, since
//! producers of one run may use different settings: one broken promise outweighs any number of allowed ones.
//! Whether the author of a scenario expected it is not asked here.
//!
//! Each checker says what allows its violations, in the order that [`checker::rule`] gives. What the settings permit of the harm to
//! logs is decided once, in the [ledger](crate::ledger).
//!
//! What other settings rule out is off: `enable.idempotence` is what the producer does. Planted bugs of the protocol
//! promise what the safe protocol promises.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tribunal_results::Cause;
use tribunal_scenario::{Guarantee, Plan};

pub(crate) use crate::checker::no_acked_record_lost::risks;
use crate::checker::{self, AllowedBy, Finding, FinishedRun};
use crate::ledger::EntryId;
use crate::run::RunOutcome;

/// The answer for one guarantee in one run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Verdict {
    /// It was tested and nothing violated it.
    Held,
    /// It was violated although the configuration promises it.
    Broken,
    /// It was violated, and the configuration allows that.
    Allowed(AllowedBy),
    /// The run was too short to tell, or logs could not be read at the end.
    Undecided {
        /// What was still pending, and which key of the scenario to raise; or which log.
        reason: String,
    },
    /// The run says nothing about it.
    NotTested {
        /// Why not.
        reason: String,
    },
}

impl Verdict {
    /// What allows the violation; empty for other verdicts.
    #[must_use]
    pub fn causes(&self) -> &[Cause] {
        match self {
            Verdict::Allowed(by) => &by.causes,
            _ => &[],
        }
    }
}

/// What one finding of a run means.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Judgement<'a> {
    /// What was found.
    pub finding: &'a Finding,
    /// For each violation the rule that allows it; `None` where none does.
    pub allowed_by: Vec<Option<AllowedBy>>,
    /// For each violation the entry of the ledger that it follows from, if it is allowed as a consequence.
    pub follows_from: Vec<Option<EntryId>>,
    /// What they come to.
    pub verdict: Verdict,
}

/// Judges everything that was found in a run of this plan, in the order of the findings.
#[must_use]
pub fn judge_all<'a>(plan: &Plan, run: &'a RunOutcome) -> Vec<Judgement<'a>> {
    // One loss breaks several guarantees, and what the rules have worked out for one holds for the others.
    let finished = run.finished(plan);
    run.findings.iter().map(|finding| judgement(&finished, run, finding)).collect()
}

/// The judgement on one guarantee.
#[must_use]
pub fn on<'a, 'b>(judgements: &'b [Judgement<'a>], guarantee: Guarantee) -> Option<&'b Judgement<'a>> {
    judgements.iter().find(|judgement| judgement.finding.guarantee == guarantee)
}

/// Judges what a checker found in a run of this plan.
#[must_use]
pub fn judge(plan: &Plan, run: &RunOutcome, finding: &Finding) -> Verdict {
    judgement(&run.finished(plan), run, finding).verdict
}

fn judgement<'a>(finished: &FinishedRun<'_>, run: &RunOutcome, finding: &'a Finding) -> Judgement<'a> {
    let checker = checker::of(finding.guarantee);
    let allowances = finding.violations.iter().map(|violation| checker.allowance(finished, violation));
    let (allowed_by, follows_from): (Vec<Option<AllowedBy>>, _) = allowances
        .map(|one| one.map_or((None, None), |one| (Some(one.allowed_by), one.follows_from)))
        .unzip();
    let verdict = match allowed_by.is_empty() {
        true => clean(finished, run, finding),
        false => sum_up(&allowed_by),
    };
    Judgement { finding, allowed_by, follows_from, verdict }
}

/// The verdict on some violations, each with what allows it.
#[must_use]
pub fn sum_up(allowed_by: &[Option<AllowedBy>]) -> Verdict {
    let mut reasons: BTreeMap<&AllowedBy, usize> = BTreeMap::new();
    for one in allowed_by {
        match one {
            Some(one) => *reasons.entry(one).or_default() += 1,
            None => return Verdict::Broken,
        }
    }
    // The reason with the most cases first.
    let mut reasons: Vec<(&AllowedBy, usize)> = reasons.into_iter().collect();
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let causes = Cause::distinct(reasons.iter().flat_map(|(allowed_by, _)| &allowed_by.causes));
    let sentences: Vec<&str> = reasons.iter().map(|(allowed_by, _)| allowed_by.sentence.as_str()).collect();
    Verdict::Allowed(AllowedBy { causes, sentence: sentences.join(" ") })
}

/// A fault of disks that changed no operation tests nothing, and it is what the scenario wanted to test. Of one that fires many
/// times it is enough that one of them did.
fn fault_without_effect(plan: &Plan, run: &RunOutcome) -> Option<String> {
    let fired = || run.faults.iter().filter(|fault| fault.began.is_some());
    let struck = fired().filter(|fault| fault.struck != Some(0));
    let effective: BTreeSet<_> = struck.map(|fault| (&fault.name, fault.injection)).collect();
    let idle = fired().filter(|fault| !effective.contains(&(&fault.name, fault.injection)));
    let mut idle = idle.filter_map(|fault| Some((fault, fault.planned(plan)?)));
    let (fault, (_, injection)) = idle.find(|(_, (planned, _))| !planned.optional)?;
    Some(format!(
        "fault {} ({}) affected no {}",
        fault.name,
        injection.action.name(),
        injection.action.counts()?
    ))
}

fn clean(finished: &FinishedRun<'_>, run: &RunOutcome, finding: &Finding) -> Verdict {
    if let Some(why) = &run.abandoned {
        return Verdict::NotTested { reason: format!("the run ended early: {why}") };
    }
    if let Some(reason) = fault_without_effect(finished.plan, run) {
        return Verdict::NotTested { reason };
    }
    if let Some(reason) = &finding.undecided {
        return Verdict::Undecided { reason: reason.clone() };
    }
    if finding.checked > 0 {
        return Verdict::Held;
    }
    Verdict::NotTested { reason: checker::of(finding.guarantee).nothing_seen(finished) }
}

#[cfg(test)]
mod tests;
