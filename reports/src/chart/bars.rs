//! The latency of the variants as bars: the median inside the 99th percentile.

use maud::{Html, html};
use tribunal_results::artifact::Percentiles;
use tribunal_results::format;

use super::plot::{Axis, Frame, Series, draw};
use super::svg::{AXIS, Drawing, raw, wrapped};
use super::time_scale::round_step;

const WIDTH: u32 = 400;
const LEFT: u32 = 8;
/// The figures stand to the right of the plot.
const RIGHT: u32 = 270;
const LINE: u32 = 15;
const BAR: u32 = 17;
/// Characters in a line of a label.
const LABEL_MAX: usize = 58;

/// One pair of bars for each label.
pub(crate) fn latency_bars(rows: &[(&str, Percentiles)], title: &str) -> Html {
    let labels: Vec<Vec<String>> = rows.iter().map(|(label, _)| wrapped(label, LABEL_MAX)).collect();
    let mut middles: Vec<u32> = Vec::new();
    let mut bottom = 2;
    for lines in &labels {
        bottom += LINE * u32::try_from(lines.len()).unwrap_or(1) + BAR;
        middles.push(bottom - BAR / 2);
    }
    let frame =
        Frame { width: WIDTH, height: bottom + 2 + AXIS, left: LEFT, right: RIGHT, top: 0, below: AXIS };
    let highest = rows.iter().map(|(_, latency)| latency.p99_ns).max().unwrap_or(0).max(1);
    let step = round_step(highest.div_ceil(4));
    let ticks = (0..=highest / step).map(|number| (number * step, format::tick(number * step))).collect();
    let y = Axis { low: 0, high: u64::from(bottom + 2), ticks: Vec::new() };
    let bars = |class: &str, pick: fn(&Percentiles) -> u64| {
        let bar = |((_, latency), middle): (&(&str, Percentiles), &u32)| {
            let level = u64::from(bottom + 2 - middle);
            vec![(0, level), (pick(latency).clamp(highest / 200, highest), level)]
        };
        Series { class: class.to_owned(), pieces: rows.iter().zip(&middles).map(bar).collect() }
    };
    let series = [bars("bar bar-p99", |it| it.p99_ns), bars("bar bar-p50", |it| it.p50_ns)];
    let figures =
        |it: &Percentiles| format!("{} / {}", format::duration(it.p50_ns), format::duration(it.p99_ns));
    let content = html! {
        (raw(draw(frame, Axis { low: 0, high: highest, ticks }, y, &series)))
        @for (((_, latency), lines), middle) in rows.iter().zip(&labels).zip(&middles) {
            @for (above, line) in (0..).zip(lines.iter().rev()) {
                text.halo x=(LEFT * 2 + 6) y=((middle - BAR / 2 - 2 - above * LINE) * 2) { (line) }
            }
            text x=(WIDTH * 2 - 4) y=(middle * 2 + 8) text-anchor="end" { (figures(latency)) }
        }
    };
    let desc: Vec<String> =
        rows.iter().map(|(label, it)| format!("{label} p50 / p99: {}.", figures(it))).collect();
    let size = (frame.width * 2, frame.height * 2);
    Drawing { id: "latency-bars", title, desc: desc.join(" ").trim(), size, class: "double" }.markup(&content)
}
