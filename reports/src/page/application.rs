//! The page of `tribunal try`.

use maud::{Html, html};
use tribunal_results::application::{ApplicationTrial, Progress, Verdict};
use tribunal_results::format;

use super::parts::{class, table, words};
use super::{document, favicon};
use crate::chart::{instance_lanes, line_swatch, progress};

const PARTITIONS_MAX: usize = 32;

fn verdict(verdict: Verdict) -> Html {
    html! { span class=(format!("outcome {}", class(verdict.outcome()))) { (verdict.outcome().glyph()) " " (verdict.word()) } }
}

fn totals(own: &Progress) -> String {
    let last = |line: &[(u64, u64)]| format::count(line.last().map_or(0, |(_, count)| *count));
    let processed = if own.processed.is_empty() {
        String::new()
    } else {
        format!(", {} processed", last(&own.processed))
    };
    format!("{} delivered, {} committed{processed}.", last(&own.delivered), last(&own.committed))
}

/// The whole page. It has no script.
#[must_use]
pub fn render_application(trial: &ApplicationTrial) -> String {
    let outcome = trial.verdict.outcome();
    let word = format!("{} {}", outcome.glyph(), trial.verdict.word().to_uppercase());
    let checks = html! { tbody { @for check in &trial.checks {
        tr { th scope="row" { (check.title) } td { (verdict(check.verdict)) } td { (check.text) } }
    } } };
    let faults = html! { tbody { @for fault in &trial.faults {
        tr {
            th scope="row" { (fault.name) }
            td.time { @if let Some((from, _)) = fault.span_ns { (format::moment(from)) } }
            td { (fault.action) " " (fault.targets.join(", ")) }
            td { (fault.result()) }
        }
    } } };
    let body = html! {
        header.masthead {
            h1 { (trial.name) }
            p.product { "Tribunal" span.muted { " promise " code { (trial.promise) } } }
        }
        main {
            section id="verdict" class=(format!("verdict {}", class(outcome))) {
                div.answer { h2 { (word) } p.lead { (trial.headline) } @for detail in &trial.details { p { (detail) } } }
            }
            section.untitled { h2 { "Checks" } (table("", "Checks", &["Check", "Verdict", "What was seen"].map(words), &checks)) }
            @if !trial.trace.is_empty() {
                section {
                    h2 { "The first record that was lost" }
                    ol.story { @for (at, text) in &trial.trace { li { span.time { (format::moment(*at)) } " " (text) } } }
                }
            }
            section {
                h2 { "Instances and faults" }
                p.shows { "An instance is light while it runs, dark while it has partitions, dashed while it is paused, and orange while it stops. ✕ is the end of a process." }
                div.timeline tabindex="0" { (instance_lanes(trial)) }
            }
            section {
                h2 { "Progress of each partition" }
                p.shows { "Where committed is above processed, a crash loses the records in between." }
                ul.legend { @for (place, name) in ["delivered", "committed", "processed"].iter().enumerate() { li { (line_swatch(place)) (name) } } }
                div.timeline tabindex="0" {
                    @for (index, own) in trial.partitions.iter().take(PARTITIONS_MAX).enumerate() {
                        figure.panel {
                            figcaption { h3 { (own.partition) } p.shows { (totals(own)) } }
                            (progress(trial, index, own, &totals(own)))
                        }
                    }
                }
                @if trial.partitions.len() > PARTITIONS_MAX { p { "The other partitions are in " code { "try.json" } "." } }
            }
            section.untitled { h2 { "Faults" } (table("", "Faults", &["Fault", "At", "What", "Result"].map(words), &faults)) }
            section { h2 { "Notes" } ul.plain { @for note in &trial.notes { li { (note) } } } }
        }
        footer { p { "This trial ran in real time, so another one can differ. Its faults were drawn with seed " (trial.seed) "." } }
    };
    document(&format!("{word}: {}", trial.name), &favicon(outcome), &body)
}
