//! Rolling restarts and reassignments: how long each took, what it moved, and the latency meanwhile.

use maud::{Html, html};
use tribunal_results::artifact::RunArtifact;
use tribunal_results::operations;

pub(super) fn any(artifact: &RunArtifact) -> bool {
    operations::table(artifact).is_some()
}

pub(super) fn section(artifact: &RunArtifact) -> Html {
    html! {
        @if any(artifact) {
            section aria-labelledby="operations" {
                h2 id="operations" { "Operations" }
                @if let Some(table) = operations::table(artifact) {
                    (super::bench::table("Each operation in its worst run, with the produce latency of all runs", &table))
                }
                @for text in operations::details(artifact) { p { (text) } }
            }
        }
    }
}
