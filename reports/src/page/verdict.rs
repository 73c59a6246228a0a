//! The verdict bar, and what to do next.

use maud::{Html, html};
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
    if let Some(left) = LINES_MAX.checked_sub(lines(sentence)) {
        let cause = headline.cause.as_str();
        let ends = cause.match_indices(". ").map(|(at, _)| at + 1).chain([cause.len()]);
        let end = ends.take_while(|end| cause[..*end].chars().count() <= left * LINE).last().unwrap_or(0);
        return (vec![sentence, &cause[..end]], vec![cause[end..].trim()]);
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
pub(super) fn section(artifact: &RunArtifact, headline: &Headline) -> Html {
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
            @if headline.recommended.is_none() { (fixes(artifact)) }
            @if let Some(scale) = artifact.scale() {
                p.partial {
                    strong { "Scale " (scale) ": " }
                    "counts, latencies and charts on this page are those of the reduced load, not of the scenario's."
                }
            }
            @if artifact.run.partial {
                p.partial { strong { "Partial: " } "the run was interrupted and covers only some of the seeds." }
            }
        }
    }
}

/// The changes that were tried and helped.
fn fixes(artifact: &RunArtifact) -> Html {
    let mut helped: Vec<String> = artifact.advice.iter().map(|advice| advice.changes.join(", ")).collect();
    helped.retain(|changes| !changes.is_empty());
    helped.dedup();
    html! {
        @if !helped.is_empty() {
            p.fix {
                b { "→ What helped:" } @for changes in helped.iter().take(LINES_MAX) { " " code { (changes) } }
                " " a href="#explanation" { "what it fixes and costs" }
            }
        }
    }
}

/// What the answer had no room for, what would help, and whether the scenario expected it.
pub(super) fn explanation(artifact: &RunArtifact, headline: &Headline) -> Html {
    let (_, mut rest) = divided(headline);
    rest.push(&headline.also);
    let scenario = &artifact.scenario;
    html! {
        section aria-labelledby="explanation" {
            h2 id="explanation" { "Explanation" }
            @for text in rest.iter().filter(|text| !text.is_empty()) { p { (text) } }
            @for advice in &artifact.advice { p.advice { b { "→ " } (advice.sentence) } }
            @if !scenario.hypothesis.is_empty() { p { span.label { "Hypothesis: " } (scenario.hypothesis) } }
            p.expected { (headline.expected) }
            @if !scenario.tags.is_empty() { ul.tags aria-label="Tags" { @for tag in &scenario.tags { li { (tag) } } } }
        }
    }
}

/// The command that shows it again, and how the expectations came out.
pub(super) fn next_steps(artifact: &RunArtifact, shown: Option<(&Variant, &Exhibit)>) -> Html {
    let again = shown.map(|(_, exhibit)| exhibit.reproduce.as_str()).filter(|command| !command.is_empty());
    let again = again.unwrap_or(&artifact.run.reproduce);
    let failed = failed_run(artifact).map(|case| case.reproduce.as_str());
    let failed = failed.filter(|command| !command.is_empty() && *command != again);
    let went_wrong =
        shown.is_some_and(|(variant, _)| variant.verdicts.iter().any(|verdict| verdict.seeds_affected > 0));
    // What fails because something does not happen cannot be made smaller.
    let can_shrink = went_wrong && first_unmet(artifact).is_none_or(|(_, violated)| violated.is_some());
    let steps = html! {
        @if let Some(failed) = failed {
            p { "Replay the run that failed the expectation:" }
            (parts::command_on_file(failed))
        }
        @if !again.is_empty() {
            // The player has the command of each of its runs.
            @if shown.is_none_or(|(_, exhibit)| exhibit.playback.steps.is_empty()) {
                p { "Replay the run shown on this page:" }
                (parts::command_on_file(again))
            }
            @if can_shrink {
                p { "Reduce the scenario to the faults and settings that cause the problem:" }
                (parts::command_on_file("tribunal shrink report.html"))
            }
        }
        (expectations(artifact))
        (not_tested(artifact))
        (warnings(artifact))
    };
    let steps = steps.into_string();
    html! { @if !steps.is_empty() { section.next aria-labelledby="next" { h2 id="next" { "Next steps" } (Html::from_already_escaped(steps)) } } }
}

fn expectations(artifact: &RunArtifact) -> Html {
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
                    th scope="row" { code { (expectation.text) } p.small { (parts::with_code(&expectation.sentence)) } }
                    td { @if expectation.on.is_empty() { "all" } @else { (expectation.on.join(", ")) } }
                    td.number { (parts::line_link(artifact, expectation.line)) }
                }
            }
        }
    };
    let columns = [words("Result"), words("Expectation"), words("Variants"), numbers("Line")];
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

fn status(status: ExpectationStatus) -> Html {
    let (class, glyph, word) = match status {
        ExpectationStatus::Met => ("held", "✔", "met"),
        ExpectationStatus::NotMet => ("broken", "✖", "not met"),
        ExpectationStatus::Inconclusive => ("not-tested", "?", "undecided"),
    };
    html! { span class=(format!("outcome {class}")) { span.glyph aria-hidden="true" { (glyph) } " " (word) } }
}

fn not_tested(artifact: &RunArtifact) -> Html {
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
                        span.outcome.not-tested { span.glyph aria-hidden="true" { "?" } " " (what[0]) } ": " (parts::with_code(reason))
                        @if what.len() > 1 {
                            details { summary { "Also applies to " (what.len() - 1) " more" } ul { @for what in &what[1..] { li { (what) } } } }
                        }
                    }
                }
            }
        }
    }
}

fn warnings(artifact: &RunArtifact) -> Html {
    html! {
        @if !artifact.warnings.is_empty() {
            h3 { "Warnings" }
            ul.plain {
                @for warning in &artifact.warnings {
                    li {
                        span.warning { "! " code { (warning.code) } } " " (parts::with_code(&warning.text))
                        @if let Some(line) = warning.line { " line " (parts::line_link(artifact, line)) }
                    }
                }
            }
        }
    }
}
