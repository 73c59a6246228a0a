//! The story: what happened in the shown run, in numbered sentences.

use maud::{Html, html};
use tribunal_results::artifact::{Exhibit, Variant};
use tribunal_results::format;

use super::parts;

/// The story of the run that is shown open.
pub(super) fn section(index: usize, variant: &Variant, exhibit: &Exhibit, runs: &Html) -> Html {
    html! {
        // The player has the same events.
        section.closed.printed aria-labelledby="story" {
            details.said open[exhibit.playback.steps.is_empty()] {
                summary { h2 id="story" { "Key events: " (parts::run_name(variant, exhibit)) } }
                (runs)
                p.muted { "Shown because it is " (exhibit.why) "." }
                (body(index, exhibit))
            }
        }
    }
}

/// A story that is so long can be searched.
const SEARCHED_MIN: usize = 12;

/// The sentences.
pub(super) fn body(index: usize, exhibit: &Exhibit) -> Html {
    html! {
        @if exhibit.story.is_empty() { p { "This run has no key events." } } @else {
            @if exhibit.story.len() >= SEARCHED_MIN {
                label.search hidden { "Filter events " input type="search" data-finds=(index); }
            }
            ol.story data-story=(index) {
                @for (number, step) in exhibit.story.iter().enumerate() {
                    li id=(format!("story-{index}-{}", number + 1)) data-at=(step.at_ns) {
                        a.time href=(format!("#timeline-{index}")) { (format::moment(step.at_ns)) } " " (step.text)
                    }
                }
            }
        }
    }
}
