//! One of Kafka's metrics over time, with a line for each source. A gap is a time in which the source reported nothing.

use maud::{Html, html};
use tribunal_results::artifact::MetricSeries;
use tribunal_results::format;

use super::Run;
use super::latency::time_axis;
use super::plot::{Axis, Frame, Series, draw};
use super::svg::{AXIS, TOP, panel_shell, raw, tints};
use super::time_scale::{LEFT, RIGHT, WIDTH, round_step};

const HEIGHT: u32 = 72;
/// Points of a line; of neighbors the highest stays.
const POINTS_MAX: usize = 300;
/// Lines that can be told apart.
pub(crate) const METRIC_LINES_MAX: usize = 4;

/// A value in thousandths, with as few digits as it needs.
pub(crate) fn metric_value(thousandths: u64) -> String {
    if thousandths >= 100_000 {
        return format::count(thousandths.saturating_add(500) / 1_000);
    }
    let text = format!("{}.{:03}", thousandths / 1_000, thousandths % 1_000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// The panel of these lines.
pub(crate) fn metric(run: Run<'_>, id: &str, lines: &[&MetricSeries], title: &str, desc: &str) -> Html {
    let values = || lines.iter().flat_map(|line| line.thousandths.iter().flatten().copied());
    let highest = values().max().unwrap_or(0).max(1);
    let are_whole = values().all(|value| value % 1_000 == 0);
    let step = round_step(highest.div_ceil(2).max(if are_whole { 1_000 } else { 1 }));
    let top = highest.div_ceil(step).saturating_mul(step);
    let ticks = (0..=top / step).map(|number| (number * step, metric_value(number * step))).collect();
    let frame =
        Frame { width: WIDTH, height: TOP + HEIGHT + AXIS, left: LEFT, right: RIGHT, top: TOP, below: AXIS };
    let line = |(index, line): (usize, &&MetricSeries)| Series {
        class: format!("s s-v{}", index % METRIC_LINES_MAX),
        pieces: pieces(&line.thousandths, run.exhibit.metrics.interval_ns),
    };
    let series: Vec<Series> = lines.iter().enumerate().map(line).collect();
    let content = html! {
        (tints(run.scale, run.faults(), f64::from(TOP * 2), f64::from((TOP + HEIGHT) * 2), 2.0))
        (raw(draw(frame, time_axis(run.scale), Axis { low: 0, high: top, ticks }, &series)))
    };
    panel_shell(run, &run.id(&format!("metric-{id}")), title, desc, (frame.height, 2), &content)
}

fn pieces(values: &[Option<u64>], interval_ns: u64) -> Vec<Vec<(u64, u64)>> {
    let merged = values.len().div_ceil(POINTS_MAX).max(1);
    let length = interval_ns.saturating_mul(merged as u64);
    let mut pieces: Vec<Vec<(u64, u64)>> = vec![Vec::new()];
    for (index, chunk) in (0_u64..).zip(values.chunks(merged)) {
        let Some((value, piece)) = chunk.iter().flatten().max().zip(pieces.last_mut()) else {
            pieces.push(Vec::new());
            continue;
        };
        // A flat stretch needs only its ends.
        if matches!(piece.as_slice(), [.., one, other] if one.1 == *value && other.1 == *value) {
            piece.pop();
        }
        piece.push((index.saturating_mul(length), *value));
    }
    pieces.retain(|piece| !piece.is_empty());
    pieces
}
