//! The results of each fault over several runs, and their sentences.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tribunal_results::artifact::{AlertFinding, FindingKind, FiredAlert};
use tribunal_results::format;

use crate::attribution::{Alert, Seen};
use crate::promtool::State;
use crate::{CONSUMER_DELAY_MIN_NS, Incident, OUTAGE_MIN_NS, Rules, Run};

/// One incident and its alerts, on the schedule on which they did worst.
struct Case<'a> {
    seen: Seen<'a>,
    incident: &'a Incident,
    kind: FindingKind,
    alerts: Vec<Alert>,
    /// The rules that fire for it on some schedules, but not on all.
    by_chance: BTreeSet<usize>,
}

impl<'a> Case<'a> {
    /// `schedules` has the alerts on each.
    fn worst(index: usize, schedules: &[(Seen<'a>, Vec<Alert>)]) -> Option<Case<'a>> {
        let judged: Vec<_> =
            schedules.iter().map(|(seen, alerts)| (*seen, seen.judge(index, alerts))).collect();
        let fired: Vec<usize> = judged.iter().flat_map(|(_, (_, own))| own).map(|alert| alert.rule).collect();
        let is_by_chance = |rule: &usize| fired.iter().filter(|other| *other == rule).count() < judged.len();
        let by_chance = fired.iter().copied().filter(is_by_chance).collect();
        let (seen, (kind, alerts)) = judged.into_iter().min_by_key(|(_, (kind, own))| {
            let needless = if *kind == FindingKind::AlertWithoutImpact { own.len() } else { 0 };
            (*kind, Reverse((needless, own.iter().map(|alert| alert.firing_ns.start).min())))
        })?;
        Some(Case { seen, incident: &seen.run.incidents[index], kind, alerts, by_chance })
    }
}

/// The alerting rules whose alerts mean nothing.
fn not_evaluated(rules: &Rules, unusable: &BTreeSet<usize>) -> usize {
    unusable.iter().filter(|index| rules.all[**index].is_alert).count()
}

/// The runs of a variant must follow each other. Without a rule that was evaluated, nothing can be found.
pub(crate) fn of(rules: &Rules, runs: &[Run], unusable: &BTreeSet<usize>) -> Vec<AlertFinding> {
    if not_evaluated(rules, unusable) == rules.all.iter().filter(|rule| rule.is_alert).count() {
        return Vec::new();
    }
    runs.chunk_by(|one, other| one.variant == other.variant)
        .flat_map(|runs| of_variant(rules, runs, unusable))
        .collect()
}

fn of_variant(rules: &Rules, runs: &[Run], unusable: &BTreeSet<usize>) -> Vec<AlertFinding> {
    let mut by_fault: Vec<Vec<Case<'_>>> = Vec::new();
    // By rule, the first such alert of each run.
    let mut without_fault: BTreeMap<usize, BTreeMap<u64, u64>> = BTreeMap::new();
    for run in runs {
        let schedules: Vec<_> = run.seen(rules).map(|seen| (seen, seen.alerts(unusable))).collect();
        for alert in schedules.iter().flat_map(|(_, alerts)| alerts).filter(|alert| alert.cause.is_none()) {
            without_fault.entry(alert.rule).or_default().entry(run.seed).or_insert(alert.firing_ns.start);
        }
        for mut case in (0..run.incidents.len()).filter_map(|index| Case::worst(index, &schedules)) {
            // A rule that was not evaluated may have fired.
            if case.alerts.is_empty() && not_evaluated(rules, unusable) > 0 {
                case.kind = if case.incident.has_impact() {
                    FindingKind::NotTested
                } else {
                    FindingKind::QuietAsTested
                };
            }
            match by_fault.iter_mut().find(|cases| cases[0].incident.fault == case.incident.fault) {
                Some(cases) => cases.push(case),
                None => by_fault.push(vec![case]),
            }
        }
    }
    let mut findings = Vec::new();
    for cases in &mut by_fault {
        cases.sort_by_key(|case| case.kind);
        let alike = cases.chunk_by(|one, other| one.kind == other.kind);
        let told =
            alike.filter(|alike| alike[0].kind < FindingKind::QuietAsTested || alike.len() == cases.len());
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
    let by_chance: BTreeSet<String> =
        cases.iter().flat_map(|case| &case.by_chance).map(|rule| rules.title(*rule)).collect();
    let silence = match not_evaluated(rules, unusable) as u64 {
        0 => "no alert fired".to_owned(),
        others => format!("no alert fired, but {} could not be evaluated", format::plural(others, "rule")),
    };
    let reaction = match alerts.as_slice() {
        [] if !by_chance.is_empty() => format!(
            ", and at some scrape times {silence}. Only at others did {} fire.",
            format::listed(&by_chance)
        ),
        [] => format!(", and {silence}.{}", pending(rules, unusable, cases)),
        all => all.iter().fold(".".to_owned(), |text, alert| text + " " + &how_late(alert, times)),
    };
    let sentence = match first.kind {
        _ if lost > 0 => {
            let who = if fault.is_empty() {
                "Without a known fault, the cluster".to_owned()
            } else {
                format!("Fault {fault}")
            };
            let (records, at) = (format::plural(lost, "record"), format::duration(first.incident.lost_at_ns));
            format!("{who} lost {records}{share}, first at {at} with seed {}{reaction}", first.seen.run.seed)
        }
        _ if first.incident.has_impact() => {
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
                    _ if by_chance.contains(&alert.name) => "at some scrape times".to_owned(),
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
        _ => format!("Fault {fault} {}, and {silence}.", harmless(outage)),
    };
    let (variant, fault) = (first.seen.run.variant.clone(), fault.clone());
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
        let stretches = cases.iter().flat_map(|Case { seen, incident, .. }| {
            let own = seen.stretches(index, State::Pending).into_iter();
            own.filter(|stretch| seen.explains(incident, rule, stretch.start))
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
