//! The results of each fault over several runs, and their sentences.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_results::artifact::{AlertFinding, FindingKind, FiredAlert};
use tribunal_results::format;

use crate::attribution::Alert;
use crate::promtool::State;
use crate::{CONSUMER_DELAY_MIN_NS, Incident, OUTAGE_MIN_NS, Rules, Run};

/// One incident and its alerts.
struct Case<'a> {
    run: &'a Run,
    incident: &'a Incident,
    kind: FindingKind,
    alerts: Vec<Alert>,
}

/// The runs of a variant must follow each other.
pub(crate) fn of(rules: &Rules, runs: &[Run], unusable: &BTreeSet<usize>) -> Vec<AlertFinding> {
    runs.chunk_by(|one, other| one.variant == other.variant)
        .flat_map(|runs| of_variant(rules, runs, unusable))
        .collect()
}

fn of_variant(rules: &Rules, runs: &[Run], unusable: &BTreeSet<usize>) -> Vec<AlertFinding> {
    let mut by_fault: Vec<Vec<Case<'_>>> = Vec::new();
    // By rule, the first such alert of each run.
    let mut without_fault: BTreeMap<usize, BTreeMap<u64, u64>> = BTreeMap::new();
    for run in runs.iter().filter(|run| run.evaluation.scrapes > 0) {
        let alerts = run.alerts(rules, unusable).into_iter();
        let alerts: Vec<_> = alerts.map(|alert| (alert.clone(), run.cause(alert.onset_ns))).collect();
        for (alert, _) in alerts.iter().filter(|(_, cause)| cause.is_none()) {
            without_fault.entry(alert.rule).or_default().entry(run.seed).or_insert(alert.firing_ns.start);
        }
        for (index, incident) in run.incidents.iter().enumerate() {
            let (kind, own) = run.judge(index, &alerts);
            let case = Case { run, incident, kind, alerts: own.into_iter().cloned().collect() };
            match by_fault.iter_mut().find(|cases| cases[0].incident.fault == incident.fault) {
                Some(cases) => cases.push(case),
                None => by_fault.push(vec![case]),
            }
        }
    }
    let mut findings = Vec::new();
    for cases in &mut by_fault {
        cases.sort_by_key(|case| case.kind);
        let alike = cases.chunk_by(|one, other| one.kind == other.kind);
        let told = alike.filter(|alike| alike[0].kind != FindingKind::Quiet || alike.len() == cases.len());
        findings.extend(told.map(|alike| finding(rules, unusable, alike, cases.len())));
    }
    findings.extend(
        without_fault.iter().filter_map(|(rule, seeds)| outside_faults(&rules.title(*rule), seeds, runs)),
    );
    findings
}

fn outside_faults(name: &str, first_by_seed: &BTreeMap<u64, u64>, runs: &[Run]) -> Option<AlertFinding> {
    let ((seed, at), times) = (first_by_seed.first_key_value()?, first_by_seed.len() as u64);
    Some(AlertFinding {
        variant: runs.first()?.variant.clone(),
        fault: String::new(),
        kind: FindingKind::AlertWithoutImpact,
        times,
        lost: 0,
        longest_outage_ns: 0,
        alerts: vec![FiredAlert { name: name.to_owned(), times, delay_ns: 0 }],
        sentence: format!(
            "{name} fired outside any fault in {times} of {}, with seed {seed} at {}.",
            format::plural(runs.len() as u64, "run"),
            format::duration(*at)
        ),
    })
}

/// `cases` have the same fault and the same kind; the fault fired `all` times.
fn finding(rules: &Rules, unusable: &BTreeSet<usize>, cases: &[Case<'_>], all: usize) -> AlertFinding {
    let (first, times) = (&cases[0], cases.len() as u64);
    let most = |pick: fn(&Incident) -> u64| cases.iter().map(|case| pick(case.incident)).max().unwrap_or(0);
    let (outage, delay) = (most(|one| one.outage_ns), most(|one| one.consumer_delay_ns));
    let lost = format::total(cases.iter().map(|case| case.incident.lost));
    let (fault, alerts) = (&first.incident.fault, fired(rules, cases));
    let share = if all == 1 { String::new() } else { format!(" ({times} of {all} times)") };
    let reaction = match alerts.as_slice() {
        [] => format!(", and no alert fired.{}", pending(rules, unusable, cases)),
        all => all.iter().fold(".".to_owned(), |text, alert| text + " " + &how_late(alert, times)),
    };
    let sentence = match first.kind {
        FindingKind::MissedLoss | FindingKind::DetectedLoss => {
            let who = if fault.is_empty() {
                "Without a known fault, the cluster".to_owned()
            } else {
                format!("Fault {fault}")
            };
            let (records, at) = (format::plural(lost, "record"), format::duration(first.incident.lost_at_ns));
            format!("{who} lost {records}{share}, first at {at} with seed {}{reaction}", first.run.seed)
        }
        FindingKind::MissedOutage | FindingKind::DetectedOutage => {
            let harms = [
                (outage >= OUTAGE_MIN_NS)
                    .then(|| format!("stopped writes for up to {}", format::duration(outage))),
                (delay >= CONSUMER_DELAY_MIN_NS)
                    .then(|| format!("delayed consumers by up to {}", format::duration(delay))),
            ];
            format!(
                "Fault {fault} {}{share}{reaction}",
                harms.into_iter().flatten().collect::<Vec<_>>().join(" and ")
            )
        }
        FindingKind::AlertWithoutImpact => {
            let how_often = |alert: &FiredAlert| {
                let when = match alert.times {
                    times if times == all as u64 => "every time".to_owned(),
                    times => format!("{times} of {all} times"),
                };
                format!(
                    "{} fired {when}, up to {} after the fault began.",
                    alert.name,
                    format::duration(alert.delay_ns)
                )
            };
            let alerts: Vec<String> = alerts.iter().map(how_often).collect();
            format!("Fault {fault} {}, but {}", harmless(outage), alerts.join(" "))
        }
        FindingKind::Quiet => format!("Fault {fault} {}, and no alert fired.", harmless(outage)),
    };
    let (variant, fault) = (first.run.variant.clone(), fault.clone());
    AlertFinding {
        variant,
        fault,
        kind: first.kind,
        times,
        lost,
        longest_outage_ns: outage,
        alerts,
        sentence,
    }
}

fn harmless(outage_ns: u64) -> String {
    match outage_ns {
        0 => "lost nothing and did not stop writes".to_owned(),
        outage => format!("lost nothing and stopped writes for at most {}", format::duration(outage)),
    }
}

/// The earliest first.
fn fired(rules: &Rules, cases: &[Case<'_>]) -> Vec<FiredAlert> {
    let mut by_rule: BTreeMap<usize, FiredAlert> = BTreeMap::new();
    for (case, alert) in cases.iter().flat_map(|case| case.alerts.iter().map(move |alert| (case, alert))) {
        let new = || FiredAlert { name: rules.title(alert.rule), times: 0, delay_ns: 0 };
        let known = by_rule.entry(alert.rule).or_insert_with(new);
        known.times += 1;
        known.delay_ns =
            known.delay_ns.max(alert.firing_ns.start.saturating_sub(case.incident.active_ns.start));
    }
    let mut fired: Vec<FiredAlert> = by_rule.into_values().collect();
    fired.sort_by_key(|alert| alert.delay_ns);
    fired
}

fn how_late(alert: &FiredAlert, times: u64) -> String {
    let share =
        if alert.times == times { String::new() } else { format!(" ({} of {times} times)", alert.times) };
    match alert.delay_ns {
        0 => format!("{} was already firing{share}.", alert.name),
        delay => {
            format!("{} fired up to {} after the fault began{share}.", alert.name, format::duration(delay))
        }
    }
}

/// The rules whose condition was true, but not for long enough.
fn pending(rules: &Rules, unusable: &BTreeSet<usize>, cases: &[Case<'_>]) -> String {
    let sentence = |(index, rule): (usize, &crate::rules::Rule)| {
        let stretches = cases.iter().flat_map(|Case { run, incident, .. }| {
            run.stretches(index, State::Pending)
                .into_iter()
                .filter(|stretch| run.explains(incident, stretch.start))
        });
        // Over several series, a rule can be pending for longer than any one of them.
        let longest =
            stretches.map(|stretch| stretch.end - stretch.start).max().filter(|time| *time <= rule.for_ns)?;
        Some(format!(
            " {} was pending for {}, and needs {}.",
            rules.title(index),
            format::tick(longest),
            rule.durations.get("for")?
        ))
    };
    rules.usable().filter(|(index, _)| !unusable.contains(index)).filter_map(sentence).collect()
}
