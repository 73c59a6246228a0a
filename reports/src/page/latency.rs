//! Latency: the whole distribution, its percentiles with their sample counts, inside and outside faults.

use maud::{Html, html};
use tribunal_results::artifact::{Latency, Percentiles, RunArtifact, Variant};
use tribunal_results::format;

use super::parts::{self, Figure, numbers, words};
use crate::chart;

/// A percentile that fewer samples than this lie above is luck.
pub(crate) const SAMPLES_ABOVE_MIN: u64 = 10;

/// Curves, sentence and table.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let measured = artifact.variants.iter().any(|variant| variant.figures.latency.all.samples > 0);
    html! {
        section.closed aria-labelledby="latency" {
            details {
                summary { h2 id="latency" { "Latency" } }
                @if let Some(label) = artifact.scale_label() { p { (label) } } @else if measured {
                    @if let Some(drawing) = chart::percentiles(&artifact.variants) { (curves(artifact, drawing)) }
                    (small_multiples(artifact))
                    @for variant in &artifact.variants { (as_the_client_saw_it(variant)) }
                    (table(&artifact.variants))
                    p.muted.small {
                        "A value marked “few” has fewer than " (SAMPLES_ABOVE_MIN) " samples above it: it \
                            may change with other seeds."
                    }
                } @else { p { "No produce latency was measured." } }
            }
        }
    }
}

fn curves(artifact: &RunArtifact, drawing: Html) -> Html {
    let says = chart::percentiles_sentence(&artifact.variants);
    Figure {
        title: "Produce latency by percentile",
        shows: "Latency distribution over all runs, measured from the scheduled send time.",
        says: &says,
        reading: "The horizontal axis stretches the tail: each step to the right covers the slowest tenth \
                  of the previous one. A flat line means consistent latency; a line that rises early means \
                  that many records are slow. Lines end where fewer than ten samples remain. The vertical \
                  axis is logarithmic. The thin gray line is the first variant, measured from the actual \
                  send call.",
        drawing,
        table: None,
    }
    .markup()
}

/// One small latency chart per variant, all on one scale.
fn small_multiples(artifact: &RunArtifact) -> Html {
    let charts = chart::latency_multiples(artifact);
    html! {
        @if charts.len() > 1 {
            h3 { "Latency over time, one run of each variant" }
            p.small { "Median, 99th percentile and maximum, all on one scale." }
            div.multiples {
                @for (label, drawing) in &charts {
                    figure { figcaption { (label) } (drawing) }
                }
            }
        }
    }
}

/// Once per variant, where the two figures differ enough to mislead somebody.
fn as_the_client_saw_it(variant: &Variant) -> Html {
    let Latency { all, client_thread, .. } = &variant.figures.latency;
    let points = [
        ("p99", all.p99_ns, client_thread.p99_ns),
        ("p99.9", all.p99_9_ns, client_thread.p99_9_ns),
        ("the maximum", all.max_ns, client_thread.max_ns),
    ];
    let hidden = points.into_iter().find(|(_, intended, sent)| *intended > sent.saturating_mul(2));
    html! {
        @if let Some((point, intended, sent)) = hidden.filter(|_| client_thread.samples > 0) {
            p.says {
                strong { (parts::variant_name(variant)) ": " }
                "measured from the send call, " (point) " is only " (format::duration(sent))
                "; from the scheduled send time it is " (format::duration(intended))
                ". A blocked producer sends its next records late, and its own measurements miss that delay \
                 (coordinated omission)."
            }
        }
    }
}

fn table(variants: &[Variant]) -> Html {
    let mut columns = vec![words("Variant"), words("When")];
    columns.extend(["Samples", "p50", "p90", "p99", "p99.9", "max"].map(numbers));
    let body = html! {
        @for variant in variants {
            @let latency = &variant.figures.latency;
            tbody {
                (row(variant, "whole load phase", &latency.all))
                (row(variant, "outside faults", &latency.outside_faults))
                (row(variant, "during faults", &latency.during_faults))
                (row(variant, "from the send call", &latency.client_thread))
            }
        }
    };
    parts::table("", "Produce latency, all runs", &columns, &body)
}

fn row(variant: &Variant, when: &str, percentiles: &Percentiles) -> Html {
    let Percentiles { samples, p50_ns, p90_ns, p99_ns, p99_9_ns, max_ns } = *percentiles;
    html! {
        tr {
            th scope="row" { (parts::variant_name(variant)) }
            td { (when) }
            td.number { (format::count(samples)) }
            @for (value, per_thousand_above) in [(p50_ns, 500), (p90_ns, 100), (p99_ns, 10), (p99_9_ns, 1)] {
                td.number {
                    @if samples == 0 { "–" } @else {
                        (format::duration(value))
                        @if samples.saturating_mul(per_thousand_above) / 1_000 < SAMPLES_ABOVE_MIN {
                            span.best { "few" }
                        }
                    }
                }
            }
            td.number { @if samples == 0 { "–" } @else { (format::duration(max_ns)) } }
        }
    }
}
