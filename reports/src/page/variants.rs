//! Variants side by side: their throughput and latency, and the figures of streams, connectors and sites. Harm stands under impact.

use maud::{Html, html};
use tribunal_results::artifact::{Figures, RunArtifact, Variant};
use tribunal_results::throughput::UNLIMITED_LATENCY;
use tribunal_results::variant::end_to_end;
use tribunal_results::{FigureRow, format};

use super::parts::{self, numbers, words};

/// A time or a rate within a twentieth of the best is as good, and so is a time within a tenth of a millisecond.
const NOISE_DIVISOR: u64 = 20;
const NOISE_NS: u64 = 100_000;
/// Figures in one table that has a row for each variant: more would not fit the page.
const FIGURES_MAX: usize = 6;

/// Which end of a row is the good one.
#[derive(Clone, Copy)]
enum Best {
    /// Of times.
    Lowest,
    Highest,
    None,
}

/// One row of the table: name, value (absent if nothing was measured), how it prints, which end is good.
struct Row {
    name: &'static str,
    value: fn(&Variant) -> Option<u64>,
    print: fn(u64) -> String,
    best: Best,
}

const ROWS: &[Row] = &[
    Row {
        name: "acknowledged records",
        value: |Variant { figures, .. }| Some(figures.acked),
        print: format::count,
        best: Best::None,
    },
    Row {
        name: "committed transactions",
        value: |Variant { figures, .. }| figures.transactions.as_ref().map(|counts| counts.committed),
        print: format::count,
        best: Best::None,
    },
    Row {
        name: "produce p50 outside faults",
        value: |Variant { figures, .. }| percentile(figures, |all| all.p50_ns),
        print: format::duration,
        best: Best::Lowest,
    },
    Row {
        name: "produce p99 outside faults",
        value: |Variant { figures, .. }| percentile(figures, |all| all.p99_ns),
        print: format::duration,
        best: Best::Lowest,
    },
    Row {
        name: "end-to-end p50",
        value: |variant| end_to_end(variant, |all| all.p50_ns),
        print: format::duration,
        best: Best::Lowest,
    },
    Row {
        name: "end-to-end p99",
        value: |variant| end_to_end(variant, |all| all.p99_ns),
        print: format::duration,
        best: Best::Lowest,
    },
    Row {
        name: "throughput (acknowledged)",
        value: |Variant { figures, .. }| Some(figures.acked_per_second),
        print: format::rate,
        best: Best::Highest,
    },
    Row {
        name: "throughput of producers in bytes",
        value: |Variant { figures, .. }| {
            figures.throughput.values().map(|one| one.bytes_per_second).reduce(u64::saturating_add)
        },
        print: |bytes| format!("{}/s", format::bytes(bytes)),
        best: Best::Highest,
    },
];

/// A percentile of what no fault touched: with faults in it every variant has the latency of its outage. Absent without samples.
fn percentile(figures: &Figures, pick: fn(&tribunal_results::artifact::Percentiles) -> u64) -> Option<u64> {
    (figures.latency.outside_faults.samples > 0).then(|| pick(&figures.latency.outside_faults))
}

/// The table.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    html! {
        section aria-labelledby="variants" {
            h2 id="variants" { "Variants side by side" }
            @if artifact.variants.is_empty() { p { "The run has no variant." } } @else {
                p.muted {
                    "Figures cover all runs of a variant. Latency is measured from the scheduled send time. Produce latency "
                    "excludes fault periods; end-to-end latency includes them. "
                    a href="#latency" { "Latency" } " has more percentiles."
                }
                @if artifact.variants.iter().any(|variant| variant.unlimited_throughput().is_some()) {
                    p.muted { (UNLIMITED_LATENCY) }
                }
                @if let Some(label) = artifact.scale_label() { p { (label) } }
                @else if artifact.searches.is_empty() && artifact.variants.iter().any(Variant::has_producers) { (table(&artifact.variants)) }
                (programs(&artifact.variants, "Streams", STREAMS, &Variant::stream_rows(&artifact.variants)))
                (programs(&artifact.variants, "Connectors", CONNECTORS, &Variant::connector_rows(&artifact.variants)))
                (programs(&artifact.variants, "Sites", SITES, &Variant::site_rows(&artifact.variants)))
            }
        }
    }
}

const STREAMS: &str =
    "The delay of a result is the time from its timestamp until a read_committed consumer received it.";
const SITES: &str = "Times are those of the worst run, and a group's records in all sites are counted over all runs. A mirror's latency is from the acknowledgment at the source until the copy can be read.";
const CONNECTORS: &str = "Changes are counted over all seeds. An unstored change is in Kafka, but would be written again after a restart.";

/// The figures of stream processing applications, of connectors or of sites, a row for each variant.
fn programs(variants: &[Variant], title: &str, note: &str, rows: &[FigureRow]) -> Html {
    let table = |figures: &[FigureRow]| {
        let body = html! {
            tbody {
                @for (index, variant) in variants.iter().enumerate() {
                    tr {
                        th scope="row" { (parts::variant_name(variant)) }
                        @for row in figures { td.number { (row.cells[index].as_ref().map_or("–", |cell| &cell.text)) } }
                    }
                }
            }
        };
        let titles: Vec<String> = figures.iter().map(FigureRow::title).collect();
        let names = [words("Variant")].into_iter().chain(titles.iter().map(|title| numbers(title)));
        parts::table(
            "figures many untitled",
            &format!("Figures of {}", title.to_lowercase()),
            &names.collect::<Vec<_>>(),
            &body,
        )
    };
    html! {
        @if !rows.is_empty() {
            h3 { (title) }
            p.muted { (note) }
            @for figures in rows.chunk_by(|one, next| one.owner == next.owner) { (table(figures)) }
        }
    }
}

/// So many variants would be too many columns.
pub(super) const VARIANTS_AS_ROWS_MIN: usize = 4;

fn table(variants: &[Variant]) -> Html {
    if variants.len() >= VARIANTS_AS_ROWS_MIN {
        variants_as_rows(variants)
    } else {
        variants_as_columns(variants)
    }
}

fn variants_as_rows(variants: &[Variant]) -> Html {
    let rows: Vec<&Row> = ROWS.iter().filter(|row| says_something(row, variants)).collect();
    let each = rows.len().div_ceil(rows.len().div_ceil(FIGURES_MAX).max(1)).max(1);
    html! { @for (part, rows) in rows.chunks(each).enumerate() { (some_figures(variants, rows, part == 0)) } }
}

fn some_figures(variants: &[Variant], rows: &[&Row], with_runs: bool) -> Html {
    let columns: Vec<Vec<Cell>> = rows.iter().map(|row| cells(row, variants)).collect();
    let body = html! {
        tbody {
            @for (index, variant) in variants.iter().enumerate() {
                tr {
                    th scope="row" { (parts::variant_name(variant)) }
                    @if with_runs { td.number { (format::count(variant.seeds)) } }
                    @for column in &columns { (cell(&column[index])) }
                }
            }
        }
    };
    let mut names = vec![words("Variant")];
    names.extend(with_runs.then(|| numbers("runs")));
    names.extend(rows.iter().map(|row| numbers(row.name)));
    parts::table("figures many untitled", "Figures by variant", &names, &body)
}

fn variants_as_columns(variants: &[Variant]) -> Html {
    let body = html! {
        tbody {
            tr {
                th scope="row" { "runs" }
                @for variant in variants { td.number { (format::count(variant.seeds)) } }
            }
            @for row in ROWS.iter().filter(|row| says_something(row, variants)) { (figure_row(row, variants)) }
            @for (name, cells) in Variant::cross_rack_rows(variants) {
                tr {
                    th scope="row" { (name) }
                    @for cell in cells { td.number { (cell) } }
                }
            }
        }
    };
    let mut columns = vec![words("Figure")];
    columns.extend(variants.iter().map(|variant| numbers(parts::variant_name(variant))));
    parts::table("figures untitled", "Figures by variant", &columns, &body)
}

/// What no variant has needs no row.
fn says_something(row: &Row, variants: &[Variant]) -> bool {
    variants.iter().any(|variant| (row.value)(variant).is_some())
}

/// A value as it prints, and the word that marks it if it is the best of all.
struct Cell {
    text: Option<String>,
    mark: Option<&'static str>,
}

fn cells(row: &Row, variants: &[Variant]) -> Vec<Cell> {
    let values: Vec<Option<u64>> = variants.iter().map(row.value).collect();
    let known = || values.iter().flatten().copied();
    let (best, word) = match row.best {
        Best::Lowest => (known().min(), "lowest"),
        Best::Highest => (known().max(), "highest"),
        Best::None => (None, ""),
    };
    let is_as_good = |value: u64| {
        best.is_some_and(|best| {
            let noise = match row.best {
                Best::Lowest => (best / NOISE_DIVISOR).max(NOISE_NS),
                Best::Highest => best / NOISE_DIVISOR,
                Best::None => 0,
            };
            value.abs_diff(best) <= noise
        })
    };
    let differ = !known().all(is_as_good);
    let cell = |value: &Option<u64>| Cell {
        text: value.map(row.print),
        mark: (differ && value.is_some_and(is_as_good)).then_some(word),
    };
    values.iter().map(cell).collect()
}

fn cell(Cell { text, mark }: &Cell) -> Html {
    html! {
        td.number {
            @if let Some(word) = mark { span.best { (word) } }
            (text.as_deref().unwrap_or("–"))
        }
    }
}

fn figure_row(row: &Row, variants: &[Variant]) -> Html {
    html! {
        tr {
            th scope="row" { (row.name) }
            @for value in &cells(row, variants) { (cell(value)) }
        }
    }
}
