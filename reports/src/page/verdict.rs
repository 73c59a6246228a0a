//! The verdict bar, and what to do next.

use maud::{Markup, html};
use tribunal_results::artifact::{Exhibit, Expectation, ExpectationStatus, RunArtifact, Variant};
use tribunal_results::format;
use tribunal_results::headline::{Headline, failed_run, first_unmet};

use super::parts::{self, numbers, words};

/// Characters that fit in one line of the answer on a wide screen, in the bold and in the regular font.
const BOLD_LINE: usize = 94;
const LINE: usize = 122;
const LINES_MAX: usize = 3;

/// The headline's sentence and cause, divided into what fits in the answer and the rest.
fn divided(headline: &Headline) -> (Vec<&str>, Vec<&str>) {
    let lines = |text: &str| (headline.word.to_string().len() + 5 + text.chars().count()).div_ceil(BOLD_LINE);
    let sentence = headline.sentence.as_str();
    if lines(sentence) + headline.cause.chars().count().div_ceil(LINE) <= LINES_MAX {
        return (vec![sentence, &headline.cause], Vec::new());
    }
    // After a sentence if possible, otherwise after a clause.
    let last_end = |mark: &str| {
        let ends = sentence.match_indices(mark).map(|(at, _)| at + 1).chain([sentence.len()]);
        ends.take_while(|end| lines(&sentence[..*end]) <= LINES_MAX).last()
    };
    let end = [". ", "; ", ": "].into_iter().find_map(last_end).unwrap_or(sentence.len());
    let (first, rest) = sentence.split_at(end);
    (vec![first], vec![rest.trim(), &headline.cause])
}

/// What came out, in at most three lines.
pub(super) fn section(artifact: &RunArtifact, headline: &Headline) -> Markup {
    let (answer, _) = divided(headline);
    html! {
        section.verdict.(parts::class(headline.outcome)) aria-labelledby="verdict" {
            @for refused in artifact.refused_by_kafka() {
                p.refused { strong { "Does not work in Kafka: " } (refused.text) @if let Some(line) = refused.line {
                    ", line " (parts::line_link(artifact, line)) } }
            }
            div.answer {
                h2 id="verdict" { span.glyph aria-hidden="true" { (headline.glyph) } " " (headline.word) }
                " " p.lead { (answer[0]) }
                @for more in answer[1..].iter().filter(|text| !text.is_empty()) { p { (more) } }
            }
            @if artifact.run.partial {
                p.partial { strong { "Partial: " } "the run was interrupted and covers only some of the seeds." }
            }
        }
    }
}

/// What the answer had no room for, what would help, and whether the scenario expected it.
pub(super) fn explanation(artifact: &RunArtifact, headline: &Headline) -> Markup {
    let (_, mut rest) = divided(headline);
    rest.push(&headline.also);
    let scenario = &artifact.scenario;
    html! {
        section aria-labelledby="explanation" {
            h2 id="explanation" { "Explanation" }
            @for text in rest.iter().filter(|text| !text.is_empty()) { p { (text) } }
            @for advice in &artifact.advice { p.advice { (advice.sentence) } }
            @if !scenario.hypothesis.is_empty() { p { span.label { "Hypothesis: " } (scenario.hypothesis) } }
            p.expected { (headline.expected) }
            @if !scenario.tags.is_empty() { ul.tags aria-label="Tags" { @for tag in &scenario.tags { li { (tag) } } } }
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
