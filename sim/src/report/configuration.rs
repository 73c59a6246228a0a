//! Settings with their origins, and the loader's advice.

use std::collections::BTreeMap;

use tribunal_results::Cause;
use tribunal_results::artifact::{Setting as Shown, Warning};
use tribunal_scenario::plan::{Origin, Setting};
use tribunal_scenario::{Diagnostic, Places, Scenario};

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
        (&plan.label, named.collect())
    });
    let by_name: Vec<(&String, BTreeMap<_, &Setting>)> = by_name.collect();
    for setting in &first.settings {
        let name = (&setting.table, setting.name);
        let others: Vec<(&String, &Setting)> =
            by_name.iter().filter_map(|(label, own)| Some((*label, *own.get(&name)?))).collect();
        if others.iter().all(|(_, other)| other.value == setting.value) {
            shown.push(one(setting, place, None));
        } else {
            shown.extend(others.iter().map(|(label, other)| one(other, place, Some((*label).clone()))));
        }
    }
    shown
}

fn one(setting: &Setting, (file, places): (&str, &Places<'_>), variant: Option<String>) -> Shown {
    let line = match &setting.origin {
        Origin::File { line } | Origin::Matrix { line, .. } | Origin::Library { line, .. } => Some(*line),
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
            Origin::Default => "default".to_owned(),
            Origin::File { line } => written(places, file, *line),
            Origin::Matrix { axis, line } => format!("matrix {axis}, {}", written(places, file, *line)),
            Origin::Library { by, line } => format!("default of {by}, {}", written(places, file, *line)),
            Origin::Cluster { name } => format!("cluster {name}"),
        },
        causes: is_settings_file.then_some(Cause::SettingsFile).into_iter().collect(),
        changed: !matches!(setting.origin, Origin::Default),
        variant,
    }
}

/// `rebalance-storm.toml:7`, or `lib/cluster-3.toml:7` of a file that it includes.
fn written(places: &Places<'_>, file: &str, line: usize) -> String {
    match places.of_line(line) {
        ("", line) => format!("{file}:{line}"),
        (included, line) => format!("{included}:{line}"),
    }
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
