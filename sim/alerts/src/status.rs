//! Whether each rule was tested by some runs.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_reports::artifact::{AlertRule, RuleStatus};
use tribunal_reports::format;

use crate::promtool::State;
use crate::rules::Rule;
use crate::{Rules, Run};

const SECOND: u64 = 1_000_000_000;

pub(crate) struct Statuses {
    /// Of the alerting rules.
    pub(crate) rules: Vec<AlertRule>,
    /// The rules whose alerts mean nothing.
    pub(crate) unusable: BTreeSet<usize>,
}

pub(crate) fn of(rules: &Rules, runs: &[Run]) -> Statuses {
    let own =
        rules.usable().filter_map(|(index, rule)| Some((index, without_meaning(rules, runs, index, rule)?)));
    let mut reasons: BTreeMap<usize, String> = rules.with_dependents(own.collect());
    reasons.extend(
        rules.all.iter().enumerate().filter_map(|(index, rule)| Some((index, rule.unusable.clone()?))),
    );
    let unusable: BTreeSet<usize> = reasons.keys().copied().collect();
    let fired: BTreeSet<usize> =
        runs.iter().flat_map(|run| run.alerts(rules, &unusable)).map(|alert| alert.rule).collect();
    let status = |(index, rule): (usize, &Rule)| {
        let untested = match reasons.remove(&index) {
            Some(reason) => Some((reason, None)),
            None if fired.contains(&index) => None,
            None => too_short(runs, index, rule),
        };
        let status = match untested {
            Some(_) => RuleStatus::NotTested,
            None if fired.contains(&index) => RuleStatus::Fired,
            None => RuleStatus::Silent,
        };
        let (reason, needs_fault_ns) = untested.unwrap_or_default();
        AlertRule {
            name: rule.name.clone(),
            line: u32::try_from(rule.line).unwrap_or(u32::MAX),
            status,
            reason,
            needs_fault_ns,
        }
    };
    Statuses {
        rules: rules.all.iter().enumerate().filter(|(_, rule)| rule.is_alert).map(status).collect(),
        unusable,
    }
}

/// Why the runs say nothing about a rule, whether or not it fired.
fn without_meaning(rules: &Rules, runs: &[Run], index: usize, rule: &Rule) -> Option<String> {
    let evaluations = || runs.iter().map(|run| &run.evaluation).filter(|one| one.scrapes > 0);
    let Some(longest) = evaluations().map(|one| one.scrapes as u64 * one.interval_ns).max() else {
        return Some("no run got as far as its load".to_owned());
    };
    if let Some(why) = evaluations().find_map(|one| one.failed.get(&index)) {
        return Some(why.clone());
    }
    if let Some((_, selector)) =
        rule.selectors.iter().find(|(_, text)| evaluations().all(|one| one.unmatched.contains(text)))
    {
        return Some(format!("no series of this scenario matches {selector}"));
    }
    if rule.offset_ns >= longest {
        return Some(format!("its offset of {} is longer than the run", format::tick(rule.offset_ns)));
    }
    let others: BTreeSet<usize> = (0..rules.all.len()).filter(|other| *other != index).collect();
    let fires_early = |run: &Run| {
        let filled = run.evaluation.start_ns.saturating_add(rule.range_ns);
        run.alerts(rules, &others)
            .iter()
            .any(|alert| alert.onset_ns < filled && run.cause(alert.onset_ns).is_none())
    };
    runs.iter().any(fires_early).then(|| {
        let range = format::tick(rule.range_ns);
        format!("it fires without a fault before its range of {range} has filled with samples")
    })
}

/// Why a rule that never fired had no chance to, and how long a fault would give it one.
fn too_short(runs: &[Run], index: usize, rule: &Rule) -> Option<(String, Option<u64>)> {
    let faults = runs.iter().flat_map(|run| &run.incidents).filter(|incident| !incident.fault.is_empty());
    let Some(longest) = faults.map(|incident| incident.active_ns.end - incident.active_ns.start).max() else {
        return Some(("no fault fired".to_owned(), None));
    };
    let written = rule.durations.get("for").filter(|_| rule.for_ns > 0)?;
    let pending = runs.iter().flat_map(|run| {
        let stretches = run.stretches(index, State::Pending).into_iter();
        stretches.filter_map(move |stretch| Some((run, &run.incidents[run.cause(stretch.start)?], stretch)))
    });
    let pending: Vec<_> = pending.collect();
    if rule.for_ns > longest {
        // The condition becomes true only after a while, as when a session has to expire first.
        let delays =
            pending.iter().filter(|(_, incident, stretch)| incident.active_ns.contains(&stretch.start));
        let delay = delays
            .map(|(run, incident, stretch)| {
                stretch.start - incident.active_ns.start + 2 * run.evaluation.interval_ns
            })
            .max();
        let needs = rule.for_ns.saturating_add(delay.unwrap_or(0)).div_ceil(SECOND);
        let at_least = if delay.is_some() { "" } else { "more than " };
        let reason = format!(
            "`for: {written}` is longer than the longest fault, which lasted {}; a fault of {at_least}{needs}s would test it",
            format::duration(longest)
        );
        return Some((reason, Some(needs.saturating_mul(SECOND))));
    }
    let end =
        |run: &Run| run.evaluation.start_ns + run.evaluation.scrapes as u64 * run.evaluation.interval_ns;
    let was_cut_off =
        pending.iter().any(|(run, _, stretch)| stretch.end == end(run) && stretch.start <= run.load_end_ns);
    was_cut_off.then(|| {
        (
            format!("it was still pending when the run ended; a load that is {written} longer would test it"),
            None,
        )
    })
}
