//! The whole cluster over time: a lane for each partition, topic or client, darker where more of it is stopped.

use maud::{Html, html};
use tribunal_results::artifact::StopLane;

use super::Run;
use super::svg::{TOP, left_label, num, time_panel};
use super::time_scale::{LEFT, RIGHT};

const LANE: u32 = 15;

/// The panel.
pub(crate) fn stops(run: Run<'_>, desc: &str) -> Html {
    let lanes = &run.exhibit.stops;
    let content = html! {
        @for (y, lane) in (TOP..).step_by(LANE as usize).zip(lanes) {
            (left_label(&lane.name, f64::from(y + 11)))
            rect.phase x=(LEFT) y=(y + 1) width=(RIGHT - LEFT) height=(LANE - 2) {}
            (cells(run, lane, y + 1, LANE - 2))
        }
    };
    let height = LANE * u32::try_from(lanes.len()).unwrap_or(0);
    time_panel(run, "stops", "Stopped partitions and clients over time", desc, height, &content)
}

/// One shade for each quarter of the lane that is stopped.
pub(super) fn cells(run: Run<'_>, lane: &StopLane, y: u32, height: u32) -> Html {
    let ends = lane.steps.iter().skip(1).map(|(at, _)| *at).chain([run.scale.t1_ns]);
    html! {
        @for ((start, stopped), end) in lane.steps.iter().zip(ends).filter(|((_, stopped), _)| *stopped > 0) {
            @let (from, to) = (run.scale.x(*start), run.scale.x(end));
            @let quarters = stopped.saturating_mul(4).div_ceil(lane.size.max(1)).min(4);
            rect class=(format!("stopped q{quarters}")) x=(num(from)) y=(y) width=(num((to - from).max(1.0))) height=(height) {}
        }
    }
}
