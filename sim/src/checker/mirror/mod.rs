//! The guarantees across sites. They compare two finished runs, so [`findings`] checks them once all sites are done, and decides at
//! once what allows each violation: the first site's run, which carries them, has no other site's ledger.

mod aborted;
mod allowance;
mod copies;
mod failover;
mod moves;
pub(crate) mod reached;

use std::collections::BTreeMap;

pub(crate) use allowance::lost_with_site;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_mirror_model::Pair;
use tribunal_results::Cause;
use tribunal_scenario::plan::MirrorPlan;
use tribunal_scenario::{Guarantee, Plan};

use super::{Allowance, AllowedBy, Case, Checker, Finding, FinishedRun, Violation};
use crate::evidence::history::MirrorHistory;

/// One mirror, with the runs of both its sites.
struct Mirror<'a, 'r> {
    /// That of the first site.
    scenario: &'a Plan,
    plan: &'a MirrorPlan,
    source: &'a FinishedRun<'r>,
    target: &'a FinishedRun<'r>,
    history: &'a MirrorHistory,
    pairs: &'a BTreeMap<TopicPartition, Pair>,
}

impl<'a, 'r> Mirror<'a, 'r> {
    /// `None` if it did not run, or its logs could not be read.
    fn of(scenario: &'a Plan, plan: &'a MirrorPlan, sites: &'a [FinishedRun<'r>]) -> Option<Mirror<'a, 'r>> {
        let (source, target) = (&sites[plan.from], &sites[plan.to]);
        let history = source.history.across.mirrors.get(&plan.name)?;
        Some(Mirror { scenario, plan, source, target, history, pairs: history.pairs.as_ref()? })
    }

    fn remote(&self, partition: &TopicPartition) -> TopicPartition {
        self.plan.flow.policy.remote_partition(&self.plan.flow.source, partition)
    }

    fn violation(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        text: &str,
        allowed: Option<AllowedBy>,
    ) -> Violation {
        Violation {
            partition: Some(partition.clone()),
            offset: Some(offset),
            case: Case::AcrossSites(allowed),
            ..Violation::saying(format!("with mirror {}, {text}", self.plan.name))
        }
    }
}

/// What one mirror adds to a finding.
#[derive(Default)]
struct Found {
    checked: u64,
    violations: Vec<Violation>,
    undecided: Option<String>,
}

type Check = fn(&Mirror<'_, '_>) -> Found;

const CHECKS: [(Guarantee, &str, Check); 6] = [
    (Guarantee::MirrorIsComplete, "records of mirrored topics", copies::completeness),
    (Guarantee::MirrorKeepsOrder, "mirrored records", copies::order),
    (Guarantee::MirrorCopiesAllOfIt, "mirrored records", copies::content),
    (Guarantee::NoAbortedCopy, "aborted records of mirrored topics", aborted::copies),
    (Guarantee::FailoverSkipsNothing, "translated offsets", failover::skips),
    (Guarantee::TranslationNeverBack, "checkpoints", failover::regressions),
];

/// The findings on all mirrors of a plan, from the run of each site.
#[must_use]
pub fn findings(scenario: &Plan, sites: &[FinishedRun<'_>]) -> Vec<Finding> {
    let finding = |(guarantee, unit, check): (Guarantee, &'static str, Check)| {
        let mut all = match guarantee {
            Guarantee::FailoverSkipsNothing => moves::unprocessed(scenario, sites),
            _ => Found::default(),
        };
        all.checked = all.checked.max(all.violations.len() as u64);
        for plan in &scenario.sites.mirrors {
            let found = match Mirror::of(scenario, plan, sites) {
                Some(mirror) => check(&mirror),
                None if !sites[plan.from].history.across.mirrors.contains_key(&plan.name) => continue,
                None => Found {
                    undecided: Some(format!(
                        "the topics of mirror {} could not be read at the end",
                        plan.name
                    )),
                    ..Found::default()
                },
            };
            all.checked += found.checked.max(found.violations.len() as u64);
            all.violations.extend(found.violations);
            all.undecided = all.undecided.or(found.undecided);
        }
        Finding { guarantee, checked: all.checked, unit, violations: all.violations, undecided: None }
            .undecided_if(all.undecided)
    };
    CHECKS.map(finding).into()
}

/// Keeps the place of a guarantee among the findings of the first site.
#[derive(Debug)]
pub struct AcrossSites(pub(super) Guarantee);

impl Checker for AcrossSites {
    fn guarantee(&self) -> Guarantee {
        self.0
    }

    fn finish(&mut self, _: &FinishedRun<'_>) -> Finding {
        let unit = CHECKS.iter().find(|(guarantee, ..)| *guarantee == self.0).map_or("", |(_, unit, _)| unit);
        Finding { guarantee: self.0, checked: 0, unit, violations: Vec::new(), undecided: None }
    }

    fn allowance(&self, _: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::AcrossSites(allowed) = &violation.case else { return None };
        allowed.clone().map(Allowance::from)
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        plan.sites.mirrors.iter().find_map(|mirror| allowance::unpromised(plan, mirror, self.0))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        match self.0 {
            Guarantee::FailoverSkipsNothing | Guarantee::TranslationNeverBack => {
                "the mirror wrote no checkpoint; run for longer than emit.checkpoints.interval.seconds"
            }
            Guarantee::NoAbortedCopy => "no record of a mirrored topic was aborted",
            _ => "no record was mirrored",
        }
        .to_owned()
    }
}
