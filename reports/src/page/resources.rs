//! Where the time goes: the use of each machine as a table, and that of the busiest brokers over time.

use std::cmp::Reverse;

use maud::{Html, html};
use tribunal_results::artifact::{Exhibit, MachineUse, MetricSeries, RunArtifact, Variant};
use tribunal_results::resources::{Resource, percent};

use super::metrics::lines_panel;
use super::parts::{self, numbers, words};
use crate::chart::{self, METRIC_LINES_MAX, Run};

/// A folded table for each variant.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let variants: Vec<&Variant> =
        artifact.variants.iter().filter(|it| !it.figures.resources.is_empty()).collect();
    html! {
        @if !variants.is_empty() {
            section aria-labelledby="resources" {
                h2 id="resources" { "Where the time goes" }
                p.muted {
                    "The share of the time in which each machine's processor, disk and network were busy, over all runs. The time of a \
                    fault includes the recovery from it. Clients spend processor time only on compression."
                }
                @for variant in variants {
                    details.folded {
                        summary { "Machines of " (parts::variant_name(variant)) }
                        @if let Some(sentence) = variant.bottleneck() { p { (sentence) } }
                        (table(variant))
                    }
                }
            }
        }
    }
}

fn table(variant: &Variant) -> Html {
    let cell = |machine: &MachineUse, resource| match machine.is_client && resource != Resource::Processor {
        true => "–".to_owned(),
        false => percent(machine.share(resource)),
    };
    let body = html! {
        tbody {
            @for (fault, machines) in variant.figures.resources.periods() {
                @for machine in machines {
                    tr {
                        th scope="row" { (machine.name) }
                        td { @if let Some(fault) = fault { "during " (fault) } @else { "outside faults" } }
                        @for resource in Resource::ALL { td.number { (cell(machine, resource)) } }
                    }
                }
            }
        }
    };
    let columns =
        [words("Machine"), words("Period"), numbers("Processor"), numbers("Disk"), numbers("Network")];
    parts::table(
        "figures untitled",
        &format!("Use of machines, {}", parts::variant_name(variant)),
        &columns,
        &body,
    )
}

/// A closed part with a panel for each resource.
pub(super) fn panels(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let all = &exhibit.metrics.resources;
    html! {
        @if !all.is_empty() {
            details.folded.resources {
                summary { "Use of the brokers' processors, disks and networks" }
                @for brokers in all.chunk_by(|one, next| one.name == next.name) { (panel(run, brokers)) }
            }
        }
    }
}

fn panel(run: Run<'_>, brokers: &[MetricSeries]) -> Html {
    let highest = |series: &MetricSeries| series.thousandths.iter().flatten().max().copied().unwrap_or(0);
    let mut lines: Vec<&MetricSeries> = brokers.iter().collect();
    let mut says =
        format!("At most {} %.", chart::metric_value(brokers.iter().map(highest).max().unwrap_or(0)));
    if lines.len() > METRIC_LINES_MAX {
        lines.sort_by_key(|series| Reverse(highest(series)));
        lines.truncate(METRIC_LINES_MAX);
        says.push_str(&format!(" These are the {METRIC_LINES_MAX} busiest of {} brokers.", brokers.len()));
    }
    let name = format!("{}-use", brokers[0].name);
    lines_panel(run, &name, &name, &lines, &says)
}
