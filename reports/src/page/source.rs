//! The scenario as the run read it, with what took effect in the margin.

use maud::{Html, html};
use tribunal_results::artifact::{RunArtifact, SourceMark};
use tribunal_results::format;

use super::parts::{self, numbers, words};

/// The text, line by line, and how often the interesting things happened.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let scenario = &artifact.scenario;
    let listing = html! {
        table.source {
            caption { code { (scenario.file) } }
            thead { tr {
                th scope="col" { "Line" } th scope="col" { "Fired" } th scope="col" { "Text" }
            } }
            tbody {
                @for (index, line) in scenario.source.lines().enumerate() {
                    @let number = index + 1;
                    tr id=(format!("line-{number}")) {
                        td.number { (number) }
                        td.mark { @for mark in marks_of(&scenario.marks, number) { (fired(mark)) } }
                        td { code { (line) } }
                    }
                }
            }
        }
    };
    html! {
        section.closed aria-labelledby="source" {
            details {
                summary { h2 id="source" { "Scenario" } }
                (parts::scroll("Scenario source", &listing))
                (coverage(artifact))
            }
        }
    }
}

fn marks_of(marks: &[SourceMark], line: usize) -> impl Iterator<Item = &SourceMark> {
    marks.iter().filter(move |mark| usize::try_from(mark.line) == Ok(line))
}

fn fired(mark: &SourceMark) -> Html {
    html! {
        @if mark.fired > 0 {
            span.outcome.held title=(mark.what) { "✔ ×" (format::count(mark.fired)) }
        } @else {
            span.outcome.not-tested title=(mark.what) { "? never" }
        }
    }
}

fn coverage(artifact: &RunArtifact) -> Html {
    let body = html! {
        tbody {
            @for entry in &artifact.coverage {
                tr {
                    th scope="row" { (entry.what) }
                    td.number {
                        @if entry.count == 0 { span.outcome.not-tested { "? never" } }
                        @else { (format::count(entry.count)) }
                    }
                    td.number { (format::count(entry.seeds)) }
                }
            }
        }
    };
    let caption = "Coverage: how often each event happened, over all runs";
    let columns = [words("Event"), numbers("Times"), numbers("Runs")];
    html! { @if !artifact.coverage.is_empty() { (parts::table("", caption, &columns, &body)) } }
}
