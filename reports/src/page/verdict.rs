//! The verdict bar, and what to do next.

use super::parts::{self, numbers, words};
use crate::artifact::{Exhibit, Expectation, ExpectationStatus, RunArtifact, Variant};
use crate::format;
use crate::headline::{Headline, failed_run, first_unmet};
use maud::{Markup, html};

/// What came out, why, and whether it was expected.
pub(super) fn section(artifact: &RunArtifact, headline: &Headline) -> Markup {
    html! {
        section.verdict.(parts::class(headline.outcome)) aria-labelledby="verdict" {
            h2 id="verdict" { span.glyph aria-hidden="true" { (headline.glyph) } " " (headline.word) }
            @for refused in artifact.refused_by_kafka() {
                p.refused { strong { "Does not work in Kafka: " } (refused.text) @if let Some(line) = refused.line {
                    ", line " (parts::line_link(artifact, line)) } }
            }
            p.lead { (headline.sentence) }
            @if !headline.cause.is_empty() { p { (headline.cause) } }
            @if !headline.also.is_empty() { p { (headline.also) } }
            @for advice in &artifact.advice {
                p.advice { (advice.sentence) }
            }
            p.expected { (headline.expected) }
            @if artifact.run.partial {
                p.partial { strong { "Partial: " } "the run was interrupted and covers only some of the seeds." }
            }
        }
    }
}

/// The command that shows it again, and how the expectations came out.
pub(super) fn next_steps(artifact: &RunArtifact, shown: Option<(&Variant, &Exhibit)>) -> Markup {
    let again = shown.map(|(_, exhibit)| exhibit.reproduce.as_str()).filter(|command| !command.is_empty());
    let again = again.unwrap_or(&artifact.run.reproduce);
    let failed = failed_run(artifact).map(|case| case.reproduce.as_str());
    let failed = failed.filter(|command| !command.is_empty() && *command != again);
    let went_wrong =
        shown.is_some_and(|(variant, _)| variant.verdicts.iter().any(|verdict| verdict.seeds_affected > 0));
    // What fails because something does not happen cannot be made smaller.
    let can_shrink = went_wrong && first_unmet(artifact).is_none_or(|(_, violated)| violated.is_some());
    html! {
        section.next aria-labelledby="next" {
            h2 id="next" { "Next steps" }
            @if let Some(failed) = failed {
                p { "Replay the run that failed the expectation:" }
                (parts::command(failed))
            }
            @if !again.is_empty() {
                p { "Replay the run shown on this page:" }
                (parts::command(again))
                @if can_shrink {
                    p { "Reduce it to the faults and settings that cause the problem:" }
                    (parts::command("tribunal shrink report.html"))
                }
            }
            (expectations(artifact))
            (not_tested(artifact))
            (warnings(artifact))
        }
    }
}

fn expectations(artifact: &RunArtifact) -> Markup {
    let mut sorted: Vec<&Expectation> = artifact.expectations.iter().collect();
    sorted.sort_by_key(|expectation| match expectation.status {
        ExpectationStatus::NotMet => 0,
        ExpectationStatus::Inconclusive => 1,
        ExpectationStatus::Met => 2,
    });
    let body = html! {
        tbody {
            @for expectation in sorted {
                tr {
                    td { (status(expectation.status)) }
                    th scope="row" { code { (expectation.text) } p.small { (expectation.sentence) } }
                    td { @if expectation.on.is_empty() { "all" } @else { (expectation.on.join(", ")) } }
                    td.number { (expectation.measured.as_deref().unwrap_or("–")) }
                    td.number { (parts::line_link(artifact, expectation.line)) }
                }
            }
        }
    };
    let columns =
        [words("Result"), words("Expectation"), words("Variants"), numbers("Measured"), numbers("Line")];
    let table =
        parts::table("", "The scenario's expectations, which determine the exit code", &columns, &body);
    let count = artifact.expectations.len() as u64;
    let all_met =
        artifact.expectations.iter().all(|expectation| expectation.status == ExpectationStatus::Met);
    html! {
        @if all_met && count > 1 {
            details.said {
                summary { (status(ExpectationStatus::Met)) ": all " (format::plural(count, "expectation")) " of the scenario" }
                (table)
            }
        } @else if count > 0 { (table) }
    }
}

fn status(status: ExpectationStatus) -> Markup {
    let (class, glyph, word) = match status {
        ExpectationStatus::Met => ("held", "✔", "met"),
        ExpectationStatus::NotMet => ("broken", "✖", "not met"),
        ExpectationStatus::Inconclusive => ("not-tested", "?", "undecided"),
    };
    html! { span class=(format!("outcome {class}")) { span.glyph aria-hidden="true" { (glyph) } " " (word) } }
}

fn not_tested(artifact: &RunArtifact) -> Markup {
    // What has the same reason shares a line: a run that was interrupted has one for nearly everything.
    let mut reasons: Vec<(&str, Vec<&str>)> = Vec::new();
    for item in &artifact.not_tested {
        match reasons.iter_mut().find(|(reason, _)| *reason == item.reason) {
            Some((_, what)) => what.push(&item.what),
            None => reasons.push((&item.reason, vec![item.what.as_str()])),
        }
    }
    html! {
        @if !reasons.is_empty() {
            h3 { "Not tested" }
            ul.plain {
                @for (reason, what) in reasons {
                    li {
                        span.outcome.not-tested { span.glyph aria-hidden="true" { "?" } " " (what[0]) } ": " (reason)
                        @if what.len() > 1 {
                            details { summary { "Also applies to " (what.len() - 1) " more" } ul { @for what in &what[1..] { li { (what) } } } }
                        }
                    }
                }
            }
        }
    }
}

fn warnings(artifact: &RunArtifact) -> Markup {
    html! {
        @if !artifact.warnings.is_empty() {
            h3 { "Warnings" }
            ul.plain {
                @for warning in &artifact.warnings {
                    li {
                        span.warning { "! " code { (warning.code) } } " " (warning.text)
                        @if let Some(line) = warning.line { " line " (parts::line_link(artifact, line)) }
                    }
                }
            }
        }
    }
}
