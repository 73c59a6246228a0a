//! The page of a load test: what settings carry, and how long a write takes with them.

use maud::{Html, html};
use tribunal_results::artifact::Outcome;
use tribunal_results::format;
use tribunal_results::load_test::{LOAD_PERCENTILES, LoadCurve, LoadPoint, LoadTest};

use super::latency::SAMPLES_ABOVE_MIN;
use super::parts::{Column, numbers, words};
use super::{document, favicon, parts};
use crate::chart::{LoadChart, Panel, line_swatch, load_charts};

/// The page of a load test. A pure function: the same figures give the same bytes.
#[must_use]
pub fn render_load_test(test: &LoadTest) -> String {
    let body = html! {
        a.skip href="#main" { "Skip to the figures" }
        header {
            p.product { "Tribunal" span.muted { " benchmark in virtual time" } }
            h1 { (test.title) }
            p.hypothesis { (test.load) }
        }
        main id="main" {
            (answer(test))
            section aria-labelledby="basis" {
                h2 id="basis" { "Assumptions" }
                ul { @for sentence in &test.basis { li { (sentence) } } }
            }
            (charts(test))
            section aria-labelledby="settings" {
                h2 id="settings" { "Results by setting" }
                (settings(test))
                p.muted.small {
                    "p50 to p99.99: produce latency at " (format::count(test.quiet)) " records per second, from the \
                        scheduled send time to the acknowledgement. End-to-end p99: until the consumer \
                        receives the record. “few”: fewer than " (SAMPLES_ABOVE_MIN)
                    " writes took longer, so the value may change with another seed. “–”: these settings \
                     cannot sustain that load."
                }
                details {
                    summary { "All load levels" }
                    (every_load(test))
                }
            }
        }
        footer {
            p { "All times are virtual: the same program gives the same figures on every machine. " code { (test.command) } }
        }
    };
    document(&test.title, &favicon(Outcome::Held), &body)
}

/// The curves by the settings that tell the lines of a chart apart.
fn lines(test: &LoadTest) -> Vec<(String, Vec<&LoadCurve>)> {
    let mut lines: Vec<(String, Vec<&LoadCurve>)> = Vec::new();
    for curve in &test.curves {
        let name = label(test, curve, 0..test.settings_of_lines);
        match lines.iter_mut().find(|(known, _)| *known == name) {
            Some((_, curves)) => curves.push(curve),
            None => lines.push((name, vec![curve])),
        }
    }
    lines
}

/// How much each line carries with the best of the other settings.
fn answer(test: &LoadTest) -> Html {
    let best = |curves: &[&LoadCurve]| {
        // The first of equal ones.
        let best = curves
            .iter()
            .copied()
            .reduce(|best, next| if next.most().0 > best.most().0 { next } else { best });
        best.map(|best| (most(best), label(test, best, test.settings_of_lines..test.settings.len())))
    };
    html! {
        section.verdict aria-labelledby="verdict" {
            h2 id="verdict" { "ANSWER" }
            p.lead { "Maximum throughput, in records per second that reach the consumer:" }
            ul {
                @for (name, curves) in lines(test) {
                    @if let Some((most, others)) = best(&curves) {
                        li { strong { (name) ": " (most) } " with " (others) }
                    }
                }
            }
        }
    }
}

fn most(curve: &LoadCurve) -> String {
    let (most, is_end) = curve.most();
    let rate = format::rate_without_unit(most);
    if is_end { rate } else { format!("more than {rate}") }
}

/// `acks=all, replicas=3`: some of the settings, with their values.
fn label(test: &LoadTest, curve: &LoadCurve, which: std::ops::Range<usize>) -> String {
    let pairs = test.settings.iter().zip(&curve.values).take(which.end).skip(which.start);
    pairs.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}

fn charts(test: &LoadTest) -> Html {
    let legend = lines(test);
    let mut panels: Vec<Panel<'_>> = Vec::new();
    for (place, (_, curves)) in legend.iter().enumerate() {
        for &curve in curves {
            let panel = label(test, curve, test.settings_of_lines..test.settings.len());
            match panels.iter_mut().find(|(name, _)| *name == panel) {
                Some((_, lines)) => lines.push((place, curve)),
                None => panels.push((panel, vec![(place, curve)])),
            }
        }
    }
    let all = |chart| {
        let drawings = load_charts(test, (chart, 0), &panels);
        html! {
            div.multiples {
                @for ((name, _), drawing) in panels.iter().zip(drawings) {
                    figure { figcaption { (name) } (drawing) }
                }
            }
        }
    };
    let legend = html! {
        ul.legend { @for (place, (line, _)) in legend.iter().enumerate() { li { (line_swatch(place)) (line) } } }
    };
    html! {
        section aria-labelledby="carried" {
            h2 id="carried" { "Throughput" }
            p {
                "The horizontal axis is the offered load and the vertical axis is the throughput at the \
                 consumer, both in records per second. On the dotted line they are equal. Where a line \
                 falls below it, the settings have reached their maximum throughput. Identical lines hide \
                 each other."
            }
            (legend)
            (all(LoadChart::Carried))
        }
        section aria-labelledby="latency" {
            h2 id="latency" { "Produce latency" }
            p {
                "The 99th percentile, from the scheduled send time to the acknowledgement. A line rises \
                 steeply when the settings reach their maximum throughput and records queue up. A producer \
                 that does not wait for acknowledgements has no line."
            }
            (legend)
            (all(LoadChart::Latency))
        }
    }
}

fn columns<'a>(test: &'a LoadTest, own: &[&'a str]) -> Vec<Column<'a>> {
    let mut columns: Vec<Column<'a>> = test.settings.iter().map(|name| words(name)).collect();
    columns.extend(own.iter().copied().map(numbers));
    columns.extend(LOAD_PERCENTILES.iter().map(|(_, name)| numbers(name)));
    columns.push(numbers("end-to-end p99"));
    columns
}

fn settings(test: &LoadTest) -> Html {
    let body = html! {
        tbody {
            @for curve in &test.curves {
                tr {
                    @for value in &curve.values { td { (value) } }
                    td.number { (most(curve)) }
                    @if let Some(point) = curve.at(test.quiet) {
                        @if point.is_too_much() { @for _ in 0..=LOAD_PERCENTILES.len() { td.number { "–" } } }
                        @else { (latencies(point)) }
                    }
                }
            }
        }
    };
    parts::table("untitled", "Results by setting", &columns(test, &["max records/s"]), &body)
}

fn every_load(test: &LoadTest) -> Html {
    let body = html! {
        @for curve in &test.curves {
            tbody {
                @for point in &curve.points {
                    tr {
                        @for value in &curve.values { td { (value) } }
                        td.number { (format::count(point.offered)) }
                        td.number { (format::count(point.carried)) }
                        (latencies(point))
                    }
                }
            }
        }
    };
    parts::table("untitled", "All load levels", &columns(test, &["offered/s", "consumed/s"]), &body)
}

fn latencies(point: &LoadPoint) -> Html {
    html! {
        @for ((hundredths, _), value) in LOAD_PERCENTILES.iter().zip(point.write_ns) {
            td.number {
                (format::duration(value))
                @if value > 0 && point.samples * u64::from(10_000 - hundredths) / 10_000 < SAMPLES_ABOVE_MIN {
                    span.best { "few" }
                }
            }
        }
        td.number { (format::duration(point.read_p99_ns)) }
    }
}
