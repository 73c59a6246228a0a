//! Rolling restarts and reassignments in words, and as a table.

use crate::artifact::{Obstacle, ObstacleKind, Operation, OperationEnd, Percentiles, RunArtifact, Variant};
use crate::variant::with;
use crate::{TextTable, format};

/// The most operations that the headline names.
const NAMED_MAX: usize = 3;

impl Variant {
    /// What keeps its operations from finishing under the load.
    pub(crate) fn obstacles(&self) -> impl Iterator<Item = &Obstacle> {
        self.figures.impact.operations.values().filter_map(|operation| operation.obstacle.as_ref())
    }
}

/// What a sentence calls the operation of a fault: `expansion grow`.
#[must_use]
pub fn named(action: &str, fault: &str) -> String {
    let noun = match action {
        "rolling-restart" => "rolling restart",
        "reassign" => "reassignment",
        "expand" => "expansion",
        other => other,
    };
    format!("{noun} {fault}")
}

/// For the headline: the operations of the variant in which one went worst.
pub(crate) fn sentences(artifact: &RunArtifact, variants: &[&Variant]) -> Vec<String> {
    let worst =
        |variant: &&&Variant| variant.figures.impact.operations.values().map(Operation::severity).max();
    let Some(variant) = variants.iter().rev().max_by_key(worst) else { return Vec::new() };
    let mut all: Vec<_> = variant.figures.impact.operations.iter().collect();
    all.sort_by_key(|(_, operation)| std::cmp::Reverse(operation.severity()));
    all.into_iter()
        .take(NAMED_MAX)
        .filter_map(|(fault, operation)| described(artifact, variant, fault, operation))
        .collect()
}

/// For the report: every operation of every variant, with its obstacle.
#[must_use]
pub fn details(artifact: &RunArtifact) -> Vec<String> {
    let text = |(variant, fault, operation): (&Variant, &String, &Operation)| {
        let obstacle = operation.obstacle.iter().flat_map(|it| {
            [format::sentence(&format!("{}{}", it.why.text, with(variant))), it.remedy.clone()]
        });
        described(artifact, variant, fault, operation)
            .into_iter()
            .chain(obstacle)
            .collect::<Vec<_>>()
            .join(" ")
    };
    each(artifact).map(text).collect()
}

/// A scaled run has none: their figures depend on capacity.
fn each(artifact: &RunArtifact) -> impl Iterator<Item = (&Variant, &String, &Operation)> {
    artifact.variants.iter().filter(|_| !artifact.is_scaled()).flat_map(|variant| {
        variant.figures.impact.operations.iter().map(move |(fault, operation)| (variant, fault, operation))
    })
}

/// `None` if its obstacle says everything.
fn described(
    artifact: &RunArtifact,
    variant: &Variant,
    fault: &str,
    operation: &Operation,
) -> Option<String> {
    let is_refused = operation.obstacle.as_ref().is_some_and(|it| it.kind == ObstacleKind::Refused);
    if is_refused || operation.moved_bytes.is_none() && operation.end == OperationEnd::Unfinished {
        return None;
    }
    let name = format!("{}{}", named(&operation.action, fault), with(variant));
    if artifact.is_scaled() {
        let end = match operation.end {
            OperationEnd::UnderLoad => "finished under the reduced load",
            OperationEnd::AfterLoad(_) => "finished only after the load had ended",
            OperationEnd::Unfinished => "did not finish even without load",
        };
        return Some(format::sentence(&format!("{name} {end}")));
    }
    let time = format::long_duration(operation.duration_ns);
    let work = match operation.moved_bytes {
        Some(bytes) => format!("moved {}", format::bytes(bytes)),
        None => format!("restarted {}", format::plural(operation.steps, "node")),
    };
    let simulated = match operation.end {
        OperationEnd::UnderLoad => format!("took {time} and {work}"),
        OperationEnd::AfterLoad(nanos) => format!(
            "took {time} and {work}, but had not finished when the load ended: it finished {} later, without load",
            format::long_duration(nanos)
        ),
        OperationEnd::Unfinished => format!("had {work} after {time}, and did not finish even without load"),
    };
    let text = match operation.extrapolated.as_ref().and_then(|it| Some((it, it.duration_ns?))) {
        Some((full, nanos)) => format!(
            "{name} would take about {} and move {}, limited by {}. That is extrapolated: the simulated part {simulated}",
            format::long_duration(nanos),
            format::bytes(full.moved_bytes),
            full.limit
        ),
        None if operation.extrapolated.is_some() => format!("the simulated part of {name} {simulated}"),
        None => format!("{name} {simulated}"),
    };
    let (during, outside) = (operation.latency, variant.figures.latency.outside_faults);
    let [then, usual] = [during, outside].map(|latency| format::duration(latency.p99_ns));
    let latency = match (during.samples, outside.samples) {
        (0, _) => String::new(),
        (_, 0) => format!(" Meanwhile, the produce p99 was {then}."),
        _ => format!(" Meanwhile, the produce p99 was {then}, against {usual} outside faults."),
    };
    Some(format::sentence(&text) + &latency)
}

/// A row for each operation of each variant; `None` without any, or in a scaled run.
#[must_use]
pub fn table(artifact: &RunArtifact) -> Option<TextTable> {
    let latency = |it: Percentiles| match it.samples {
        0 => "–".to_owned(),
        _ => format!("{} / {}", format::duration(it.p50_ns), format::duration(it.p99_ns)),
    };
    let row = |(variant, fault, operation): (&Variant, &String, &Operation)| {
        let figure = |text: String| match (operation.is_lower_limit(), &operation.extrapolated) {
            (true, Some(_)) => format!("> {text} (extrapolated)"),
            (false, Some(_)) => format!("{text} (extrapolated)"),
            (true, None) => format!("> {text}"),
            (false, None) => text,
        };
        let never = if operation.extrapolated.is_some() { "never (extrapolated)" } else { "never" };
        let moved = operation.extrapolated_bytes().or(operation.moved_bytes);
        vec![
            format!("{fault}{}", with(variant)),
            operation
                .time_under_load()
                .map_or_else(|| never.to_owned(), |it| figure(format::long_duration(it))),
            moved.map_or_else(|| "–".to_owned(), |bytes| figure(format::bytes(bytes))),
            latency(operation.latency),
            latency(variant.figures.latency.outside_faults),
        ]
    };
    let rows: Vec<Vec<String>> = each(artifact).map(row).collect();
    let columns = &["operation", "duration under load", "moved", "produce p50 / p99", "outside faults"];
    (!rows.is_empty() && !artifact.is_scaled()).then_some(TextTable { columns, rows })
}
