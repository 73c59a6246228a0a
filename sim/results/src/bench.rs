//! A measurement of a real cluster in words and tables, for the headline, the terminal and the page.

use std::collections::BTreeMap;

use crate::artifact::{Bench, BenchLatency, BenchRun, Limit, Product, RateSearch};
use crate::format;

/// A table whose cells are text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextTable {
    /// The first is that of the names of the rows.
    pub columns: &'static [&'static str],
    /// Each has a cell for each column.
    pub rows: Vec<Vec<String>>,
}

fn time(nanos: Option<u64>) -> String {
    nanos.map_or_else(|| "–".to_owned(), format::duration)
}

fn with(label: &str) -> String {
    if label.is_empty() { String::new() } else { format!(" with {label}") }
}

impl BenchLatency {
    /// Its p50, p99 and p99.9.
    fn in_short(&self) -> String {
        [self.p50_ns, self.p99_ns, self.p99_9_ns].map(time).join(" / ")
    }
}

impl BenchRun {
    /// `acks=1, seed 2`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}{}seed {}", self.variant, if self.variant.is_empty() { "" } else { ", " }, self.seed)
    }

    /// Each of its four distributions.
    #[must_use]
    pub fn latencies(&self) -> TextTable {
        let row = |(name, all): (&str, BenchLatency)| {
            let times = [all.p50_ns, all.p95_ns, all.p99_ns, all.p99_9_ns, all.max_ns].map(time);
            [name.to_owned(), format::count(all.samples)].into_iter().chain(times).collect()
        };
        let all = [
            ("produce", self.produce),
            ("end-to-end", self.end_to_end),
            ("service", self.service),
            ("generator delay", self.generator_delay),
        ];
        TextTable {
            columns: &["Latency", "Samples", "p50", "p95", "p99", "p99.9", "max"],
            rows: all.map(row).into(),
        }
    }

    /// Each leader change with its outage and its losses.
    #[must_use]
    pub fn leader_table(&self) -> TextTable {
        let rows = self.leader_changes.iter().map(|change| {
            vec![
                change.partition.clone(),
                format::moment(change.at_ns),
                format!("{} → {}", change.from, change.to),
                time(Some(change.outage_ns).filter(|nanos| *nanos > 0)),
                change.lost.map_or_else(|| "unknown".to_owned(), format::count),
            ]
        });
        TextTable { columns: &["Leader change", "At", "Broker", "Outage", "Lost"], rows: rows.collect() }
    }
}

impl Limit {
    /// Whether the cluster may accept more than the search found.
    #[must_use]
    pub fn is_ours(self) -> bool {
        matches!(self, Limit::Generator | Limit::ByteBudget | Limit::RunSize | Limit::Stopped)
    }

    fn sentence(self) -> &'static str {
        match self {
            Limit::Cluster => "The limit was the cluster, with these producers and settings.",
            Limit::Consumers => "The limit was the consumers.",
            Limit::Quota => "The limit was a quota: brokers throttled the clients.",
            Limit::Generator => "The limit was the generator: use more producers, --threads or processors.",
            Limit::ByteBudget => "The limit was the byte budget: raise --max-bytes, or shorten --duration.",
            Limit::RunSize => {
                "The limit was the size of a simulated run, not the cluster: search with a part of the brokers and partitions."
            }
            Limit::Stopped => "The search stopped early.",
        }
    }
}

impl RateSearch {
    /// Whether it found the highest rate.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        self.highest_per_second.is_some() && !self.limit.is_ours()
    }

    /// Its result and the limit.
    #[must_use]
    pub fn sentence(&self) -> String {
        format!("{} {}", self.result(), self.limit.sentence())
    }

    /// Its result.
    pub(crate) fn result(&self) -> String {
        let (bound, with) = (&self.bound, with(&self.variant));
        let passed = self.steps.iter().filter(|step| step.failure.is_none());
        let passed = passed.map(|step| step.requested_per_second).max();
        let failed = self.failed_per_second.map(|rate| format!("; {} failed", format::rate(rate)));
        match (self.highest_per_second, passed) {
            (Some(rate), _) if self.is_decided() => {
                let (rate, failed) = (format::rate(rate), failed.unwrap_or_default());
                format!("The highest rate that meets {bound}{with} is {rate}{failed}.")
            }
            (Some(rate), _) | (None, Some(rate)) => format!(
                "The highest rate that meets {bound}{with} is not known; a step at {} passed.",
                format::rate(rate)
            ),
            (None, None) => format!("No rate that was tried meets {bound}{with}."),
        }
    }

    /// Its steps, by rate.
    #[must_use]
    pub fn table(&self) -> TextTable {
        let mut steps: Vec<_> = self.steps.iter().collect();
        steps.sort_by_key(|step| step.requested_per_second);
        let rows = steps.into_iter().map(|step| {
            vec![
                format::rate(step.requested_per_second),
                format::rate(step.achieved_per_second),
                format::duration(step.duration_ns),
                step.produce.in_short(),
                step.failure.clone().unwrap_or_else(|| "passed".to_owned()),
            ]
        });
        TextTable {
            columns: &["Requested", "Achieved", "For", "Produce p50 / p99 / p99.9", "Result"],
            rows: rows.collect(),
        }
    }
}

impl Bench {
    /// The rate and the latency of each run.
    #[must_use]
    pub fn table(&self) -> TextTable {
        let rows = self.runs.iter().map(|run| {
            vec![
                run.name(),
                format::rate(run.achieved_per_second),
                run.requested_per_second.map_or_else(|| "unlimited".to_owned(), format::rate),
                run.produce.in_short(),
                run.end_to_end.in_short(),
            ]
        });
        TextTable {
            columns: &[
                "Measured",
                "Achieved",
                "Requested",
                "Produce p50 / p99 / p99.9",
                "End-to-end p50 / p99 / p99.9",
            ],
            rows: rows.collect(),
        }
    }

    /// Why the measurement does not answer what was asked; empty if it does.
    #[must_use]
    pub fn doubts(&self) -> Vec<String> {
        if !self.searches.is_empty() {
            return self.searches.iter().filter(|one| !one.is_decided()).map(RateSearch::sentence).collect();
        }
        let first = |text: fn(&BenchRun) -> &Option<String>| {
            self.runs.iter().find_map(|run| Some((with(&run.variant), text(run).as_ref()?)))
        };
        let generator = first(|run| &run.generator_limit).map(|(with, why)| {
            format!(
                "The generator was the limit{with}, so the figures are not the cluster's: {why}. Use more producers, \
                 --threads or processors, or a lower rate."
            )
        });
        let stopped = first(|run| &run.stopped)
            .filter(|_| self.deletion().is_none())
            .map(|(with, why)| format!("The load stopped early{with}: {why}."));
        // Each fault is named once, with the first run in which it fell short.
        let mut unfinished = BTreeMap::new();
        for (run, (fault, why)) in
            self.runs.iter().flat_map(|run| run.unfinished.iter().map(move |one| (run, one)))
        {
            let which = if self.runs.len() > 1 { format!("with {}, ", run.name()) } else { String::new() };
            unfinished.entry(fault).or_insert_with(|| format::sentence(&format!("{which}{why}")));
        }
        unfinished.into_values().chain(generator).chain(stopped).collect()
    }

    /// That a topic was deleted under the measurement, if one was.
    #[must_use]
    pub fn deletion(&self) -> Option<String> {
        let run = self.runs.iter().find(|run| run.topic_deleted)?;
        Some(format!(
            "The records{} could not be verified, because {}.",
            with(&run.variant),
            run.stopped.as_ref()?
        ))
    }

    /// What the verdict is about. `has_faults` says whether any was injected.
    pub(crate) fn basis(&self, has_faults: bool) -> String {
        let changes = format::total(self.runs.iter().map(|run| run.leader_changes.len() as u64));
        let events = match changes {
            0 if has_faults => "No leader changed.".to_owned(),
            0 if self.watched => "No leader changed, so no restart was tested.".to_owned(),
            0 => "No fault was injected.".to_owned(),
            1 => "There was 1 leader change.".to_owned(),
            _ => format!("There were {}.", format::plural(changes, "leader change")),
        };
        let drained = self.runs.iter().filter_map(|run| run.drain_ns).max();
        let drained =
            drained.map(|time| format!(" Consumers drained the backlog in {}.", format::duration(time)));
        let broker = match self.product() {
            Product::Kafka => "broker",
            Product::Redpanda => "Redpanda broker",
        };
        format!(
            "{events}{} Measured on {} of cluster {}, with Tribunal's clients.",
            drained.unwrap_or_default(),
            format::plural(self.brokers.len() as u64, broker),
            self.cluster_id
        )
    }
}
