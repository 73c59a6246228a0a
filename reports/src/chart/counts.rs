//! Counts over time, each as a line of steps.

use maud::{Html, html};
use tribunal_results::format;

use super::Run;
use super::latency::time_axis;
use super::plot::{Axis, Frame, Series, draw};
use super::svg::{AXIS, TOP, panel_shell, raw, tints};
use super::time_scale::{LEFT, RIGHT, WIDTH, round_step};

const HEIGHT: u32 = 120;

/// A panel. Each line has times with values, which hold until the next one or `end_ns`.
pub(crate) fn counts(
    run: Run<'_>,
    (id, title, desc): (&str, &str, &str),
    lines: Vec<Vec<(u64, u64)>>,
    end_ns: u64,
) -> Html {
    let highest = lines.iter().flatten().map(|(_, value)| *value).max().unwrap_or(0).max(1);
    let step = round_step(highest.div_ceil(4));
    let top = highest.div_ceil(step).saturating_mul(step);
    let ticks = (0..=top / step).map(|number| (number * step, format::count(number * step))).collect();
    let frame =
        Frame { width: WIDTH, height: TOP + HEIGHT + AXIS, left: LEFT, right: RIGHT, top: TOP, below: AXIS };
    let line = |(index, mut steps): (usize, Vec<(u64, u64)>)| {
        steps.dedup_by_key(|(_, value)| *value);
        let ends = steps.iter().skip(1).map(|(at, _)| *at).chain([end_ns]);
        let corners = steps.iter().zip(ends).flat_map(|((from, value), to)| [(*from, *value), (to, *value)]);
        Series { class: format!("s s-v{index}"), pieces: vec![corners.collect()] }
    };
    let series: Vec<Series> = lines.into_iter().enumerate().map(line).collect();
    let content = html! {
        (tints(run.scale, run.faults(), f64::from(TOP * 2), f64::from((TOP + HEIGHT) * 2), 2.0))
        (raw(draw(frame, time_axis(run.scale), Axis { low: 0, high: top, ticks }, &series)))
    };
    panel_shell(run, &run.id(id), title, desc, (frame.height, 2), &content)
}
