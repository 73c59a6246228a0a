//! Kafka's metrics of one run, on the axis of its timeline.

use maud::{Html, html};
use tribunal_results::artifact::{Exhibit, MetricSeries};
use tribunal_results::format;

use crate::chart::{self, METRIC_LINES_MAX, Run};

/// A closed part with a panel for each metric that was ever above zero.
pub(super) fn panels(run: Run<'_>, exhibit: &Exhibit) -> Html {
    let all = &exhibit.metrics.series;
    let highest = |series: &MetricSeries| series.thousandths.iter().flatten().max().copied().unwrap_or(0);
    // A total says nothing that its rate does not.
    let combined = all.iter().filter(|series| series.source.is_empty() && !series.name.ends_with("-total"));
    let (drawn, zero): (Vec<&MetricSeries>, Vec<&MetricSeries>) = combined.partition(|one| highest(one) > 0);
    let zero: Vec<&str> = zero.iter().map(|series| series.name.as_str()).collect();
    html! {
        @if !drawn.is_empty() {
            details.folded.metrics {
                summary { "Kafka's metrics: " (format::plural(drawn.len() as u64, "chart")) }
                p.axisnote.small {
                    "Sampled every " (format::tick(exhibit.metrics.interval_ns)) ". As in Kafka, rates and averages cover the \
                    last 60 to 90 seconds, and rates are too low in the first 30. A line stops while its source is down."
                    @if !zero.is_empty() { " Always 0: " (zero.join(", ")) "." }
                }
                @for (number, series) in drawn.into_iter().enumerate() { (panel(run, number, series, all, highest(series))) }
            }
        }
    }
}

fn panel(run: Run<'_>, number: usize, combined: &MetricSeries, all: &[MetricSeries], highest: u64) -> Html {
    let own: Vec<&MetricSeries> =
        all.iter().filter(|series| series.name == combined.name && !series.source.is_empty()).collect();
    let lines = if (1..=METRIC_LINES_MAX).contains(&own.len()) { own } else { vec![combined] };
    let unit = if combined.name.contains("latency") { " ms" } else { "" };
    let says = format!("At most {}{unit} over all sources.", chart::metric_value(highest));
    lines_panel(run, &number.to_string(), &combined.name, &lines, &says)
}

/// A chart of these lines, with its legend.
pub(super) fn lines_panel(run: Run<'_>, id: &str, name: &str, lines: &[&MetricSeries], says: &str) -> Html {
    html! {
        figure.panel {
            figcaption {
                h3 { code { (name) } }
                p.shows { (says) }
                ul.legend {
                    @for (index, line) in lines.iter().enumerate() {
                        li {
                            span class=(format!("key key-{index}")) {}
                            @if line.source.is_empty() { "all sources" } @else { (line.source) }
                        }
                    }
                }
            }
            (chart::metric(run, id, lines, &format!("{name} over time"), says))
        }
    }
}
