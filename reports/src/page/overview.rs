//! The first screen below the answer: variants by faults, their latency, and one run over time.

use maud::{Html, html};
use tribunal_results::artifact::{Exhibit, Percentiles, RunArtifact, Variant};
use tribunal_results::fault_grid::FaultGrid;
use tribunal_results::{Benchmark, format};

use super::parts::{self, words};
use super::{alerts, bench};
use crate::chart::{self, Run};

/// The grid is split after so many columns, of which the names of variants take two.
const COLUMNS_MAX: usize = 8;

/// The three parts; one without data is left out.
pub(super) fn section(artifact: &RunArtifact, shown: Option<(usize, &Variant, &Exhibit)>) -> Html {
    html! {
        @if !artifact.variants.is_empty() {
            section.overview aria-label="Overview" {
                @if let Some(benchmark) = Benchmark::of(artifact) { (rows(artifact, &benchmark)) }
                @else { div.side-by-side { (grid(artifact)) (latency(artifact)) } }
                @if let Some((index, variant, exhibit)) = shown { (timeline(index, variant, exhibit)) }
            }
        }
    }
}

/// A row for each variant, and the steps of searches.
fn rows(artifact: &RunArtifact, benchmark: &Benchmark) -> Html {
    let values = artifact.least.iter().flat_map(|search| &search.tried).filter(|one| !one.why.is_empty());
    let reasons: Vec<&String> = values.map(|one| &one.why).collect();
    html! {
        h2 { "Throughput and latency" }
        (bench::table("Throughput, produce latency and verdict of each variant", &benchmark.table))
        @for note in &benchmark.notes { p.small { (note) } }
        @if !reasons.is_empty() {
            details { summary { "Why values do not pass" } ul { @for why in reasons { li { (parts::with_code(why)) } } } }
        }
        @for (index, search) in artifact.searches.iter().enumerate() { (bench::steps(index, search)) }
    }
}

fn grid(artifact: &RunArtifact) -> Html {
    let grid = FaultGrid::of(artifact);
    let has_labels = grid.rows.iter().any(|(label, _)| !label.is_empty());
    let table = |skipped: usize, names: &[String]| {
        let mut columns: Vec<_> = has_labels.then(|| words("Variant")).into_iter().collect();
        columns.extend(names.iter().map(|name| words(name)));
        let body = html! {
            tbody {
                @for (label, cells) in &grid.rows {
                    tr {
                        @if has_labels { th scope="row" { (label) } }
                        @for cell in cells.iter().skip(skipped).take(names.len()) {
                            td class=(cell.color.map_or("neutral", parts::class)) { b { (cell.first) } " " span { (cell.second()) } }
                        }
                    }
                }
            }
        };
        parts::table(
            "by-fault untitled",
            &format!("Results of each variant: {}", names.join(", ")),
            &columns,
            &body,
        )
    };
    let most = if has_labels { COLUMNS_MAX - 2 } else { COLUMNS_MAX };
    let each = grid.columns.len().div_ceil(grid.columns.len().div_ceil(most));
    let runs = artifact.variants.iter().map(|variant| variant.seeds).max().unwrap_or(0);
    html! {
        div.faults {
            h2 { "What each fault cost, in " (format::plural(runs, "run")) @if has_labels { " of each variant" } }
            @for (part, names) in grid.columns.chunks(each).enumerate() { (table(part * each, names)) }
            p.small { (FaultGrid::legend(artifact)) }
            @if let Some(trial) = &artifact.alerts { (alerts::summary(trial)) }
        }
    }
}

/// Produce latency, unless only end-to-end latency tells the variants apart.
fn latency(artifact: &RunArtifact) -> Html {
    let variants = &artifact.variants;
    let of = |pick: fn(&Variant) -> Option<Percentiles>| -> Vec<(&str, Percentiles)> {
        let all = variants.iter().filter_map(|variant| Some((variant.label.as_str(), pick(variant)?)));
        all.filter(|(_, latency)| latency.samples > 0).collect()
    };
    let differ = |rows: &[(&str, Percentiles)]| {
        let tails = || rows.iter().map(|(_, latency)| latency.p99_ns);
        tails().min().zip(tails().max()).is_some_and(|(least, most)| most - least > least / 5)
    };
    let produce = of(|variant| Some(variant.figures.latency.outside_faults));
    let end_to_end = of(|variant| variant.figures.end_to_end.values().max_by_key(|it| it.p99_ns).copied());
    let has_groups = variants.iter().any(|variant| !variant.figures.groups.is_empty());
    let (title, rows) = if has_groups && !differ(&produce) && differ(&end_to_end) {
        ("End-to-end latency, with faults", end_to_end)
    } else if artifact.bench.as_ref().is_some_and(|bench| bench.watched) {
        ("Produce latency", produce)
    } else if produce.is_empty() {
        ("Produce latency, with faults", of(|variant| Some(variant.figures.latency.all)))
    } else {
        ("Produce latency outside faults", produce)
    };
    html! {
        @if !rows.is_empty() && !artifact.is_scaled() {
            div.bars {
                h2 { (title) " " span.small.nowrap { span.key.key-p50 {} " p50 / " span.key.key-p99 {} " p99" } }
                (chart::latency_bars(&rows, title))
            }
        }
    }
}

fn timeline(index: usize, variant: &Variant, exhibit: &Exhibit) -> Html {
    let says =
        format!("{}; {}.", format::plural(exhibit.faults.len() as u64, "fault"), exhibit.impact.harm());
    html! {
        h2 {
            "One run: " (parts::run_name(variant, exhibit))
            @if !exhibit.playback.steps.is_empty() { " " a.small href="#player" { "Step through it" } }
        }
        (parts::scroll("Summary of one run", &chart::overview(Run::new(index, exhibit), &says)))
    }
}
