//! How far each connector had come, on the axis of a run's timeline.

use maud::{Html, html};
use tribunal_results::artifact::{CaptureTrack, Exhibit};
use tribunal_results::format;

use crate::chart::{self, CAPTURE_LINES, Run};

/// A panel for each connector.
pub(super) fn panels(run: Run<'_>, exhibit: &Exhibit) -> Html {
    html! { @for (number, track) in exhibit.metrics.connectors.iter().enumerate() { (panel(run, number, track)) } }
}

fn panel(run: Run<'_>, number: usize, track: &CaptureTrack) -> Html {
    let committed = track.points.last().map_or(0, |point| point.committed);
    let says = format!(
        "{}. If the worker dies, those between captured and stored are written again. The database keeps its log for those above \
         confirmed, which can fall back when it crashes.",
        format::plural(committed, "change")
    );
    html! {
        figure.panel {
            figcaption {
                h3 { "From database to topic: connector " (track.connector) }
                p.shows { (says) }
                ul.legend { @for (index, (name, _)) in CAPTURE_LINES.iter().enumerate() { li { span class=(format!("key key-{index}")) {} (name) } } }
            }
            (chart::capture(run, number, track, &says))
        }
    }
}
