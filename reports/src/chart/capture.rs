//! The changes of a database over time: committed, captured, stored and confirmed.

use maud::{Markup, html};

use super::Run;
use super::latency::time_axis;
use super::plot::{Axis, Frame, Series, draw};
use super::svg::{AXIS, TOP, panel_shell, raw, tints};
use super::time_scale::{LEFT, RIGHT, WIDTH, round_step};
use crate::artifact::{CapturePoint, CaptureTrack};
use crate::format;

const HEIGHT: u32 = 120;

/// The name of a line, and its value at a point.
type Line = (&'static str, fn(&CapturePoint) -> u64);

/// From the highest to the lowest.
pub(crate) const CAPTURE_LINES: [Line; 4] = [
    ("committed in the database", |point| point.committed),
    ("captured: acknowledged by Kafka", |point| point.captured),
    ("stored as a source offset", |point| point.stored),
    ("confirmed to the slot", |point| point.confirmed),
];

/// The panel of one connector.
pub(crate) fn capture(run: Run<'_>, number: usize, track: &CaptureTrack, desc: &str) -> Markup {
    let highest = track
        .points
        .iter()
        .flat_map(|point| CAPTURE_LINES.map(|(_, value)| value(point)))
        .max()
        .unwrap_or(0)
        .max(1);
    let step = round_step(highest.div_ceil(4));
    let top = highest.div_ceil(step).saturating_mul(step);
    let ticks = (0..=top / step).map(|number| (number * step, format::count(number * step))).collect();
    let frame =
        Frame { width: WIDTH, height: TOP + HEIGHT + AXIS, left: LEFT, right: RIGHT, top: TOP, below: AXIS };
    let line = |(index, (_, value)): (usize, Line)| {
        let mut steps: Vec<(u64, u64)> =
            track.points.iter().map(|point| (point.at_ns, value(point))).collect();
        steps.dedup_by_key(|(_, value)| *value);
        let ends = steps.iter().skip(1).map(|(at, _)| *at).chain([run.exhibit.duration_ns]);
        let corners = steps.iter().zip(ends).flat_map(|((from, value), to)| [(*from, *value), (to, *value)]);
        Series { class: format!("s s-v{index}"), pieces: vec![corners.collect()] }
    };
    let series: Vec<Series> = CAPTURE_LINES.into_iter().enumerate().map(line).collect();
    let content = html! {
        (tints(run.scale, run.faults(), f64::from(TOP * 2), f64::from((TOP + HEIGHT) * 2), 2.0))
        (raw(draw(frame, time_axis(run.scale), Axis { low: 0, high: top, ticks }, &series)))
    };
    let title = format!("Changes of connector {} over virtual time", track.connector);
    panel_shell(run, &run.id(&format!("capture-{number}")), &title, desc, (frame.height, 2), &content)
}
