//! What was measured on a real cluster: rates and latencies, the search for a rate, leader changes and hooks.

use maud::{Html, html};
use tribunal_results::artifact::{Bench, BenchRun, HOOK_LOG, RateSearch, RateStep};
use tribunal_results::{LoadCurve, LoadPoint, LoadTest, TextTable, beside, format};

use super::parts::{self, numbers, words};
use crate::chart::{self, LoadChart};

/// Leader changes in the table of one run; `bench.json` has all.
const CHANGES_MAX: usize = 1_000;

/// What follows the verdict.
pub(super) fn summary(bench: &Bench) -> Html {
    html! {
        section aria-label="Rate and latency" {
            (table("Rate and latency of each run, measured from the scheduled send time", &bench.table()))
            @for (index, search) in bench.searches.iter().enumerate() {
                (steps(index, search))
                p.small { "Short steps measure the page cache, not the disks. Use a longer --duration before you rely on the rate." }
            }
        }
    }
}

/// The rest.
pub(super) fn section(bench: &Bench) -> Html {
    html! {
        section aria-labelledby="measurement" {
            h2 id="measurement" { "Measurement" }
            p.muted {
                "Every figure on this page was measured on cluster " code { (bench.cluster_id) } ", unless it is marked as simulated. "
                "Service latency counts from the send call, as most tools do, and hides the time in which a producer was blocked. "
                "A percentile with fewer than ten samples above it is left out."
            }
            @if !bench.notes.is_empty() || !bench.only_shown.is_empty() {
                ul {
                    @for note in &bench.notes { li { (parts::with_code(note)) } }
                    @for sentence in &bench.only_shown { li { "Not enforced: " (parts::with_code(sentence)) } }
                }
            }
            @if !bench.beside.is_empty() {
                h3 { "Simulated beside measured" }
                p.muted { (parts::with_code(&beside::sentences(&bench.beside).join(" "))) }
                @let both = beside::table(&bench.beside, false);
                @if !both.rows.is_empty() { (table("Measured and simulated figures", &both)) }
            }
            @for run in &bench.runs {
                details open[bench.runs.len() == 1] { summary { "Run: " (run.name()) } (details(run)) }
            }
        }
    }
}

pub(super) fn table(caption: &str, table: &TextTable) -> Html {
    let column = |(place, name): (usize, &&'static str)| if place == 0 { words(name) } else { numbers(name) };
    let body = html! {
        tbody {
            @for row in &table.rows {
                tr { th scope="row" { (row[0]) } @for cell in &row[1..] { td.number { (cell) } } }
            }
        }
    };
    parts::table(
        "untitled",
        caption,
        &table.columns.iter().enumerate().map(column).collect::<Vec<_>>(),
        &body,
    )
}

fn details(run: &BenchRun) -> Html {
    let mut changes = run.leader_table();
    changes.rows.truncate(CHANGES_MAX);
    html! {
        (table(&format!("Latency: {}", run.name()), &run.latencies()))
        p {
            "Producers wrote " (format::bytes(run.achieved_bytes_per_second)) "/s of values. "
            "The generator's busiest thread used " (format::share(run.busy_millionths.into(), 1_000_000)) " of a processor. "
            @if run.unsent > 0 { "Never sent: " (format::plural(run.unsent, "record")) ". " }
            @if run.throttled_ns > 0 { "Brokers throttled the clients for " (format::duration(run.throttled_ns)) " in total." }
        }
        @if !changes.rows.is_empty() { (table(&format!("Leader changes: {}", run.name()), &changes)) }
        @if run.leader_changes.len() > CHANGES_MAX { p.small { "bench.json has all " (run.leader_changes.len()) " leader changes." } }
        @for hook in &run.hooks {
            p {
                (format::moment(hook.start_ns)) ", fault " (hook.fault) ": the hook " (hook.name) " ran " code { (hook.command) } ", which took "
                (format::duration(hook.end_ns.saturating_sub(hook.start_ns)))
                @match hook.exit_code { Some(code) => { " and exited with " (code) "." } None => { " and has no exit code: " (hook.output) "." } }
            }
        }
        @if !run.hooks.is_empty() { p.small { "The arguments and the output of hooks are only in " code { (HOOK_LOG) } ", because they can contain secrets." } }
    }
}

/// The curve of latency against rate, and its figures.
pub(super) fn steps(index: usize, search: &RateSearch) -> Html {
    let point = |step: &RateStep| LoadPoint {
        offered: step.requested_per_second.max(1),
        carried: step.achieved_per_second,
        samples: step.produce.samples,
        write_ns: [0, 0, step.produce.p99_ns.unwrap_or(0), 0, 0],
        read_p99_ns: 0,
    };
    let mut points: Vec<LoadPoint> = search.steps.iter().map(point).collect();
    points.sort_by_key(|point| point.offered);
    let test = LoadTest { curves: vec![LoadCurve { values: Vec::new(), points }], ..LoadTest::default() };
    let panels = [(format!("search {}", index + 1), vec![(0, &test.curves[0])])];
    html! {
        h2 { "Search for the highest rate" @if !search.variant.is_empty() { ": " (search.variant) } }
        div.multiples {
            @for (kind, caption) in [(LoadChart::Latency, "Produce p99"), (LoadChart::Carried, "Achieved records/s")] {
                @for drawing in chart::load_charts(&test, (kind, index), &panels) {
                    figure { figcaption { (caption) ", by requested records/s" } (drawing) }
                }
            }
        }
        (table("All load levels", &search.table()))
    }
}
