//! Settings with their origins, what is assumed, and the loader's advice.

use std::collections::BTreeMap;

use tribunal_results::Cause;
use tribunal_results::artifact::{Assumption, Setting as Shown, Warning};
use tribunal_scenario::plan::{self, Origin, Setting};
use tribunal_scenario::{Diagnostic, Places, Plan, Scenario};

use super::file_of;
use crate::campaign::Campaign;

/// Every setting in force: once if all variants agree on it, else once a variant.
pub(super) fn settings(scenario: &Scenario, campaign: &Campaign) -> Vec<Shown> {
    let plans: Vec<_> = campaign.variants.iter().map(|result| &scenario.variants[result.variant]).collect();
    let Some(first) = plans.first() else { return Vec::new() };
    let file = file_of(scenario);
    let place = (file.as_str(), &Places::of(&scenario.source));
    let mut shown = Vec::new();
    let by_name = plans.iter().map(|plan| {
        let named = plan.settings.iter().map(|setting| ((&setting.table, setting.name), setting));
        (*plan, named.collect())
    });
    let by_name: Vec<(&Plan, BTreeMap<_, &Setting>)> = by_name.collect();
    for setting in &first.settings {
        let name = (&setting.table, setting.name);
        let others: Vec<(&Plan, &Setting)> =
            by_name.iter().filter_map(|(plan, own)| Some((*plan, *own.get(&name)?))).collect();
        if others.iter().all(|(_, other)| other.value == setting.value) {
            shown.push(one((first, setting), place, None));
        } else {
            shown.extend(
                others.iter().map(|(plan, other)| one((plan, other), place, Some(plan.label.clone()))),
            );
        }
    }
    shown
}

fn one(
    (plan, setting): (&Plan, &Setting),
    (file, places): (&str, &Places<'_>),
    variant: Option<String>,
) -> Shown {
    let line = match &setting.origin {
        Origin::File { line }
        | Origin::Matrix { line, .. }
        | Origin::Library { line, .. }
        | Origin::Placeholder { line, .. } => Some(*line),
        Origin::Default | Origin::Cluster { .. } => None,
    };
    let source = line.map(|line| places.of_line(line).0);
    let is_settings_file =
        source.is_some_and(|source| !source.is_empty() && source != file && !source.ends_with(".toml"));
    Shown {
        scope: setting.table.replacen('.', " ", 1),
        name: setting.name.to_owned(),
        value: setting.value.clone(),
        default: Some(setting.default.to_owned()),
        origin: match &setting.origin {
            Origin::Default => turned_off_by(plan, setting)
                .map_or_else(|| "default".to_owned(), |by| format!("turned off by {by}")),
            Origin::File { line } => written(places, file, *line),
            Origin::Matrix { axis, line } => format!("matrix {axis}, {}", written(places, file, *line)),
            Origin::Library { by, line } => format!("default of {by}, {}", written(places, file, *line)),
            Origin::Placeholder { variable, line } => {
                format!("default of ${{{variable}}}, {}", written(places, file, *line))
            }
            Origin::Cluster { name } => format!("cluster {name}"),
        },
        causes: is_settings_file.then_some(Cause::SettingsFile).into_iter().collect(),
        changed: !matches!(setting.origin, Origin::Default),
        variant,
    }
}

/// A producer turns idempotence off if another setting rules it out.
fn turned_off_by(plan: &Plan, setting: &Setting) -> Option<String> {
    let rules_it_out = |other: &&Setting| match other.name {
        "acks" => ["0", "1"].contains(&other.value.as_str()),
        "retries" => other.value == "0",
        _ => false,
    };
    let is_off = setting.name == "enable.idempotence" && setting.value != setting.default;
    let by = is_off
        .then(|| plan.settings.iter().filter(|other| other.table == setting.table).find(rules_it_out))??;
    Some(format!("{}={}", by.name, by.value))
}

/// `rebalance-storm.toml:7`, or `lib/cluster-3.toml:7` of a file that it includes.
fn written(places: &Places<'_>, file: &str, line: usize) -> String {
    match places.of_line(line) {
        ("", line) => format!("{file}:{line}"),
        (included, line) => format!("{included}:{line}"),
    }
}

/// What any variant assumes, each once, with the replication factor first.
pub(super) fn assumptions<'p>(scenario: &Scenario, plans: impl Iterator<Item = &'p Plan>) -> Vec<Assumption> {
    let or_scenario = |file: String| if file.is_empty() { file_of(scenario) } else { file };
    let mut all = Vec::new();
    for assumption in plans.flat_map(|plan| &plan.assumptions) {
        let shown = match assumption.clone() {
            plan::Assumption::Replication { factor } => Assumption::Replication { factor },
            plan::Assumption::Placeholder { setting, value, variable } => {
                Assumption::Placeholder { setting: setting.to_owned(), value, variable }
            }
            plan::Assumption::Part { kind, name, file } => {
                Assumption::Part { kind, name, file: or_scenario(file) }
            }
            plan::Assumption::Other { what, file } => Assumption::Other { what, file },
            plan::Assumption::NothingFrom { key, file } => {
                Assumption::NothingFrom { key, file: or_scenario(file) }
            }
        };
        if !all.contains(&shown) {
            all.push(shown);
        }
    }
    all.sort_by_key(|assumption| !matches!(assumption, Assumption::Replication { .. }));
    all
}

/// The loader's warnings.
pub(super) fn warnings(warnings: &[Diagnostic]) -> Vec<Warning> {
    let one = |warning: &Diagnostic| Warning {
        code: warning.code.to_owned(),
        text: match &warning.help {
            Some(help) => format!("{}: {help}", warning.message),
            None => warning.message.clone(),
        },
        setting: None,
        line: u32::try_from(warning.line).ok(),
    };
    warnings.iter().map(one).collect()
}
