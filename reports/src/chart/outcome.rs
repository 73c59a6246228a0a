//! Results per window, stacked, with a strip that marks when nothing succeeded.

use std::cmp::Reverse;

use maud::{Html, html};
use tribunal_results::artifact::OutcomeWindow;
use tribunal_results::format;

use super::Run;
use super::svg::{TOP, clip, left_label, num, text_width, time_panel};
use super::time_scale::{LEFT, RIGHT, TimeScale, round_step};

/// Height of the bars.
const BARS: u32 = 110;
/// Height of the strip below them.
const STRIP: u32 = 24;
/// Bars: more than one to a pixel would only cost bytes.
const BARS_MAX: usize = 430;

/// The bars in a plot of `height` that begins at `y`, with or without a vertical axis.
pub(super) fn stacked_bars(run: Run<'_>, y: u32, height: u32, has_axis: bool) -> Html {
    let windows = merge(&run.exhibit.outcomes);
    let merged = run.exhibit.outcomes.len().div_ceil(BARS_MAX).max(1) as u64;
    let length = run.exhibit.window_ns.saturating_mul(merged);
    let mut totals: Vec<u64> = windows.iter().map(total).filter(|total| *total > 0).collect();
    totals.sort_unstable();
    let highest = totals.last().copied().unwrap_or(1);
    let step = round_step(highest.div_ceil(3));
    // Without an axis, the burst after an outage is cut off, so that the usual rate stays visible.
    let usual = totals.get(totals.len() / 2).copied().unwrap_or(1);
    let top = if has_axis {
        highest.div_ceil(step).saturating_mul(step)
    } else {
        highest.min(usual.saturating_mul(2))
    };
    let level = |value: u64| f64::from(y) + f64::from(height) * (1.0 - value.min(top) as f64 / top as f64);
    html! {
        @if has_axis {
            @for number in 0..=top / step {
                @let y = level(number * step);
                path.grid d=(format!("M{LEFT} {}H{RIGHT}", num(y))) {}
                (left_label(&format::count(number * step), y + 4.0))
            }
        }
        path.acked d=(bars(run.scale, &windows, length, level, |_| 0, |window| window.acked)) {}
        path.unknown d=(bars(run.scale, &windows, length, level, |window| window.acked, |window| window.unknown)) {}
        path.failed d=(bars(
            run.scale, &windows, length, level, |window| window.acked.saturating_add(window.unknown), |window| window.failed,
        )) {}
    }
}

/// The panel.
pub(crate) fn outcomes(run: Run<'_>, desc: &str) -> Html {
    let strip = f64::from(TOP + BARS + 10);
    let content = html! {
        (stacked_bars(run, TOP, BARS, true))
        (left_label("outages", strip + 10.0))
        @for (start, end) in run.outages() {
            @let (from, to) = (run.scale.x(start), run.scale.x(end));
            rect.outage x=(num(from)) y=(num(strip)) width=(num((to - from).max(1.0))) height="12" {}
        }
        @for (x, text) in outage_labels(run) { text.halo.outage-text x=(num(x)) y=(num(strip - 4.0)) { (text) } }
    };
    time_panel(run, "outcomes", "Outcomes of sends over time", desc, BARS + STRIP, &content)
}

/// Length and place of the outages, the longest first; one that would cover the label of a longer one has none.
pub(super) fn outage_labels(run: Run<'_>) -> Vec<(f64, String)> {
    let mut outages: Vec<_> = run.exhibit.outages.iter().collect();
    outages.sort_by_key(|outage| Reverse(outage.end_ns.saturating_sub(outage.start_ns)));
    let mut labels: Vec<(f64, String)> = Vec::new();
    for outage in outages {
        let length = format::duration(outage.end_ns.saturating_sub(outage.start_ns));
        let text = format!("{length} {}", clip(&outage.who, 16));
        let width = text_width(&text) + 6.0;
        let x = run.scale.x(outage.start_ns).min(f64::from(RIGHT) - width);
        if labels.iter().all(|(other, known)| x >= other + text_width(known) + 6.0 || x + width <= *other) {
            labels.push((x, text));
        }
    }
    labels
}

fn total(window: &OutcomeWindow) -> u64 {
    window.acked.saturating_add(window.failed).saturating_add(window.unknown)
}

/// Neighbouring windows added up until there are few enough.
fn merge(windows: &[OutcomeWindow]) -> Vec<OutcomeWindow> {
    let merged = windows.len().div_ceil(BARS_MAX).max(1);
    let add = |chunk: &[OutcomeWindow]| {
        let first = chunk.first()?;
        let sum = |pick: fn(&OutcomeWindow) -> u64| format::total(chunk.iter().map(pick));
        Some(OutcomeWindow {
            start_ns: first.start_ns,
            acked: sum(|window| window.acked),
            failed: sum(|window| window.failed),
            unknown: sum(|window| window.unknown),
        })
    };
    windows.chunks(merged).filter_map(add).collect()
}

/// One path for one class of result: a rectangle per window on top of what is below it.
fn bars(
    scale: TimeScale,
    windows: &[OutcomeWindow],
    length: u64,
    level: impl Fn(u64) -> f64,
    below: impl Fn(&OutcomeWindow) -> u64,
    size: impl Fn(&OutcomeWindow) -> u64,
) -> String {
    let mut path = String::new();
    for window in windows.iter().filter(|window| size(window) > 0) {
        let (left, right) = (scale.x(window.start_ns), scale.x(window.start_ns.saturating_add(length)));
        let (low, high) = (level(below(window)), level(below(window).saturating_add(size(window))));
        let width = (right - left - 0.4).max(0.6);
        // What happened at all must be visible.
        let height = (low - high).max(1.0);
        path.push_str(&format!(
            "M{} {}h{}v-{}h-{}z",
            num(left),
            num(low),
            num(width),
            num(height),
            num(width)
        ));
    }
    path
}
