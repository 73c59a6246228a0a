//! The charts of an application's trial, on one time axis.

use maud::{Html, html};
use tribunal_results::application::{Activity, ApplicationTrial, Progress};
use tribunal_results::artifact::FaultBand;
use tribunal_results::format;

use super::latency::time_axis;
use super::plot::{Axis, Frame, Series, draw};
use super::svg::{AXIS, Drawing, TOP, raw, tints};
use super::time_scale::{LEFT, RIGHT, TimeScale, WIDTH, round_step};

const LANE: u32 = 22;
const HEIGHT: u32 = 130;

/// Axes, the faults as tints, the series, and then `more`, all at twice the pixels.
fn panel(
    trial: &ApplicationTrial,
    (id, title, desc): (&str, &str, &str),
    (height, y): (u32, Axis),
    series: &[Series],
    more: &Html,
) -> Html {
    let band = |(start_ns, end_ns)| {
        let [name, action, target, hardware] = Default::default();
        FaultBand { name, action, target, start_ns, end_ns, hardware, struck: None }
    };
    let bands: Vec<FaultBand> = trial.faults.iter().filter_map(|fault| fault.span_ns).map(band).collect();
    let (scale, frame) = (
        scale(trial),
        Frame { width: WIDTH, height: TOP + height + AXIS, left: LEFT, right: RIGHT, top: TOP, below: AXIS },
    );
    let content = html! {
        @for band in bands.chunks(1) { (tints(scale, band, f64::from(TOP * 2), f64::from((TOP + height) * 2), 2.0)) }
        (raw(draw(frame, time_axis(scale), y, series)))
        (more)
    };
    Drawing { id, title, desc, size: (frame.width * 2, frame.height * 2), class: "wide double" }
        .markup(&content)
}

fn scale(trial: &ApplicationTrial) -> TimeScale {
    TimeScale::new(0, trial.end_ns.max(1))
}

/// A lane for each instance, and one for each fault.
pub(crate) fn instance_lanes(trial: &ApplicationTrial) -> Html {
    let mut faults: Vec<&str> = Vec::new();
    for fault in trial.faults.iter().filter(|fault| fault.span_ns.is_some()) {
        if !faults.contains(&fault.name.as_str()) {
            faults.push(&fault.name);
        }
    }
    let top = |row: usize| (TOP + LANE * u32::try_from(row).unwrap_or(0)) * 2;
    let x = |at_ns: u64| (scale(trial).x(at_ns) * 2.0).round();
    let bar = |row: usize, (from, to): (u64, u64), class: &str| {
        html! { rect class=(class) x=(x(from)) y=(top(row) + 8) width=((x(to) - x(from)).max(3.0)) height=(LANE * 2 - 16) {} }
    };
    let names = trial.instances.iter().map(|lane| lane.name.as_str()).chain(faults.iter().copied());
    let content = html! {
        @for (row, name) in names.enumerate() {
            text x=((LEFT - 8) * 2) y=(top(row) + 30) text-anchor="end" { (super::svg::left_label_text(name)) }
        }
        @for (row, lane) in trial.instances.iter().enumerate() {
            @for (from, to, activity) in &lane.spans {
                (bar(row, (*from, *to), match activity {
                    Activity::Running => "role-in-sync",
                    Activity::Assigned => "role-leader",
                    Activity::Paused => "role-out-of-sync",
                    Activity::Stopping => "rebalance",
                }))
            }
            @for (at, how) in &lane.ends {
                text.halo x=(x(*at)) y=(top(row) + 30) text-anchor="middle" { title { (how) } "✕" }
            }
        }
        @for (row, name) in faults.iter().enumerate() {
            @for span in trial.faults.iter().filter(|fault| fault.name == *name).filter_map(|fault| fault.span_ns) {
                (bar(trial.instances.len() + row, span, "strip"))
            }
        }
    };
    let height = LANE * u32::try_from(trial.instances.len() + faults.len()).unwrap_or(1);
    let about = (
        "instances",
        "Instances and faults",
        "When each instance ran and had partitions, and when each fault was active.",
    );
    panel(trial, about, (height, Axis { low: 0, high: 1, ticks: Vec::new() }), &[], &content)
}

/// Three lines.
pub(crate) fn progress(trial: &ApplicationTrial, index: usize, own: &Progress, says: &str) -> Html {
    let lines = [&own.delivered, &own.committed, &own.processed];
    let highest =
        lines.iter().filter_map(|line| line.last()).map(|(_, value)| *value).max().unwrap_or(0).max(1);
    let step = round_step(highest.div_ceil(4));
    let high = highest.div_ceil(step).saturating_mul(step);
    let ticks = (0..=high / step).map(|number| (number * step, format::count(number * step))).collect();
    let line = |(index, steps): (usize, &Vec<(u64, u64)>)| {
        let ends = steps.iter().skip(1).map(|(at, _)| *at).chain([trial.end_ns]);
        let corners = steps.iter().zip(ends).flat_map(|((from, value), to)| [(*from, *value), (to, *value)]);
        Series { class: format!("s s-v{index}"), pieces: vec![corners.collect()] }
    };
    let series: Vec<Series> =
        lines.into_iter().enumerate().filter(|(_, steps)| !steps.is_empty()).map(line).collect();
    panel(
        trial,
        (&format!("partition-{index}"), &own.partition, says),
        (HEIGHT, Axis { low: 0, high, ticks }),
        &series,
        &html! {},
    )
}
