//! One run at a glance: faults, writes, outages, losses and consumers on one time axis.

use maud::{Html, html};
use tribunal_results::artifact::{Harm, LagWindow};
use tribunal_results::format;

use super::Run;
use super::lanes::hatching;
use super::outcome::{outage_labels, stacked_bars};
use super::svg::{TOP, clip, left_label, num, text_width, time_panel};
use super::time_scale::{LEFT, RIGHT, TimeScale, WIDTH};

const LANE: u32 = 22;
const WRITES: u32 = 44;

/// Draws a lane from this height downward.
type Lane = fn(Run<'_>, u32) -> Option<Html>;

/// The panel. A lane in which nothing happened is left out.
pub(crate) fn overview(run: Run<'_>, desc: &str) -> Html {
    // Nothing happens before the load.
    let load = run.exhibit.phases.get(1).map_or(0, |phase| phase.start_ns).min(run.scale.t1_ns - 1);
    let run = Run { scale: TimeScale::new(load, run.scale.t1_ns), ..run };
    let lanes: [(&str, u32, Lane); 6] = [
        ("faults", LANE + 14, faults),
        ("writes", WRITES + 6, writes),
        ("unavailable", LANE + 8, outages),
        ("records", LANE, harm),
        ("rebalances", LANE, rebalances),
        ("consumer lag", LANE + 14, lag),
    ];
    let mut y = TOP;
    let mut drawn = Vec::new();
    for (name, height, lane) in lanes {
        let Some(content) = lane(run, y) else { continue };
        drawn.push(html! { (left_label(name, f64::from(y + height / 2 + 3))) (content) });
        y += height;
    }
    let content = html! { @for lane in drawn { (lane) } };
    time_panel(run, "overview", "Summary of the run over time", desc, (y - TOP).max(1), &content)
}

fn bar(run: Run<'_>, class: &str, (start_ns, end_ns): (u64, u64), y: u32) -> Html {
    let (from, to) = (run.scale.x(start_ns), run.scale.x(end_ns));
    html! { rect class=(class) x=(num(from)) y=(y + 3) width=(num((to - from).max(2.0))) height="12" {} }
}

/// A name stands above its fault where there is room.
fn faults(run: Run<'_>, y: u32) -> Option<Html> {
    let mut free = f64::from(LEFT);
    let mut drawn = Vec::new();
    for fault in run.faults() {
        let (from, to) = (run.scale.x(fault.start_ns), run.scale.x(fault.end_ns));
        let name = clip(&fault.name, 40);
        let x = from.min(f64::from(RIGHT) + 40.0 - text_width(&name));
        let has_room = x >= free;
        if has_room {
            free = x + text_width(&name) + 8.0;
        }
        drawn.push(html! {
            rect.fault x=(num(from)) y=(y + 19) width=(num((to - from).max(3.0))) height="12"
                fill=(format!("url(#{})", hatching(&fault.action))) {}
            @if has_room { text.halo x=(num(x)) y=(y + 14) { (name) } }
        });
    }
    (!drawn.is_empty()).then(|| html! { @for fault in drawn { (fault) } })
}

fn writes(run: Run<'_>, y: u32) -> Option<Html> {
    (!run.exhibit.outcomes.is_empty()).then(|| stacked_bars(run, y + 2, WRITES, false))
}

fn outages(run: Run<'_>, y: u32) -> Option<Html> {
    let outages = run.outages();
    (!outages.is_empty()).then(|| {
        html! {
            @for outage in outages { (bar(run, "unavailable", outage, y + 13)) }
            @for (x, text) in outage_labels(run) { text.halo x=(num(x)) y=(y + 12) { (text) } }
        }
    })
}

/// The mark is at the first step that harms a record.
fn harm(run: Run<'_>, y: u32) -> Option<Html> {
    let first = run.exhibit.playback.steps.iter().find(|step| step.so_far != Harm::default())?;
    let (x, harm) = (run.scale.x(first.at_ns), run.exhibit.impact.harm());
    let (class, mark) = if harm.is_of_data() { ("lost-text", "▲") } else { ("", "△") };
    let text = harm.to_string();
    let fits = x + text_width(&text) < f64::from(RIGHT);
    Some(html! {
        text.(class) x=(num(x)) y=(y + 14) text-anchor="middle" { (mark) }
        text.halo.(class) x=(num(if fits { x + 10.0 } else { x - 10.0 })) y=(y + 14)
            text-anchor=(if fits { "start" } else { "end" }) { (text) }
    })
}

fn rebalances(run: Run<'_>, y: u32) -> Option<Html> {
    let all = run.exhibit.groups.iter().flat_map(|group| &group.rebalances);
    let mut all = all.filter(|band| band.end_ns > run.scale.t0_ns).peekable();
    all.peek()?;
    Some(html! { @for band in all { (bar(run, "rebalance", (band.start_ns, band.end_ns), y)) } })
}

/// Of the consumer group that was furthest behind.
fn lag(run: Run<'_>, y: u32) -> Option<Html> {
    let tracks =
        run.exhibit.lag.iter().filter(|track| run.exhibit.groups.iter().any(|one| one.group == track.group));
    let peaks = tracks.filter_map(|track| Some((track, track.max?)));
    let (track, peak) = peaks.max_by_key(|(_, peak)| peak.records).filter(|(_, peak)| peak.records > 0)?;
    let bottom = y + LANE + 12;
    let mut path = format!("M{LEFT} {bottom}");
    for window in &track.windows {
        let level = f64::from(bottom) - f64::from(LANE + 8) * window.records as f64 / peak.records as f64;
        path.push_str(&format!("H{}V{}", num(run.scale.x(window.start_ns)), num(level)));
    }
    let text = format!("max lag: {}", format::count(peak.records));
    // It stands beside the whole line, where it covers nothing, if there is room.
    let is_high = |window: &&LagWindow| window.records > peak.records / 3;
    let mut high = track.windows.iter().filter(is_high).map(|window| run.scale.x(window.start_ns));
    let (first, last) =
        (high.clone().next().unwrap_or(f64::from(LEFT)), high.next_back().unwrap_or(f64::from(LEFT)));
    let has_room = last + 14.0 + text_width(&text) < f64::from(WIDTH);
    let x = if has_room { last + 14.0 } else { (first - 10.0 - text_width(&text)).max(f64::from(LEFT)) };
    Some(html! { path.step d=(path) {} text.halo x=(num(x)) y=(y + 13) { (text) } })
}
