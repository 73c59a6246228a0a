//! What would be lost with each site, on the axis of a run's timeline.

use maud::{Html, html};
use tribunal_results::artifact::{Exhibit, ExposureTrack};
use tribunal_results::format;

use crate::chart::{self, Run};

/// A panel for each site with records of its own.
pub(super) fn panels(run: Run<'_>, exhibit: &Exhibit) -> Html {
    html! { @for (number, track) in exhibit.metrics.sites.iter().enumerate() { (panel(run, number, track, exhibit.duration_ns)) } }
}

fn panel(run: Run<'_>, number: usize, track: &ExposureTrack, duration_ns: u64) -> Html {
    let most = track.points.iter().map(|point| point.records).max().unwrap_or(0);
    let end =
        track.lost_ns.map(|at| format!(" The line ends at {}, when the site was lost.", format::moment(at)));
    let says = format!(
        "Acknowledged records that no other site has yet: at most {}. Those that are on their way over the WAN would still arrive.{}",
        format::count(most),
        end.unwrap_or_default()
    );
    let title = format!("Records that would be lost with site {}", track.site);
    let line = track.points.iter().map(|point| (point.at_ns, point.records)).collect();
    html! {
        figure.panel {
            figcaption { h3 { (title) } p.shows { (says) } }
            (chart::counts(run, (&format!("exposure-{number}"), &title, &says), vec![line], track.lost_ns.unwrap_or(duration_ns)))
        }
    }
}
