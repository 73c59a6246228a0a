//! The state of sites, connectors and streams at any time.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::StepTable;
use tribunal_results::format;
use tribunal_scenario::{Guarantee, Plan};
use tribunal_stream_model::Contrast;

use crate::checker::Case;
use crate::evidence::history::Progress;
use crate::judge::measure::exposure;
use crate::run::RunOutcome;

/// The most connectors, and the most results, that a step shows.
const ROWS_MAX: usize = 4;

pub(super) struct Tables<'a> {
    run: &'a RunOutcome,
    sites: Vec<Site<'a>>,
    /// The first results that are not right, by time.
    pub(super) results: Vec<WrongResult<'a>>,
}

struct Site<'a> {
    name: &'a str,
    lost: Option<Instant>,
    /// When its records were acknowledged, in order.
    acknowledged: Vec<Instant>,
    /// How many of them no other site had, after each change.
    only_here: Vec<(Instant, u64)>,
}

pub(super) struct WrongResult<'a> {
    /// When it could be read; the end of the run if it is missing.
    pub(super) at: Instant,
    pub(super) place: Option<(&'a TopicPartition, Offset)>,
    pub(super) text: &'a str,
    topic: String,
    contrast: &'a Contrast,
}

impl<'a> Tables<'a> {
    /// Of all sites of a run.
    pub(super) fn of(plan: &'a Plan, run: &'a RunOutcome) -> Tables<'a> {
        let site = |(name, run): (&'a String, &RunOutcome)| {
            let across = &run.history.across;
            let mut acknowledged: Vec<Instant> =
                across.acknowledged.values().flatten().map(|one| one.at).collect();
            acknowledged.sort_unstable();
            let lost = across.lost.as_ref().map(|(at, _)| *at);
            Site { name, lost, acknowledged, only_here: exposure(across, |_, _| true).steps() }
        };
        let sites = plan.sites.names.iter().zip(run.each_site()).map(site).collect();
        Tables { run, sites, results: wrong_results(plan, run) }
    }

    /// Those that the run has.
    pub(super) fn at(&self, at: Instant) -> Vec<StepTable> {
        let all = [
            ("Sites", &["Site", "Acknowledged records", "Not in another site"][..], self.sites(at)),
            (
                "Changes of connectors",
                &["Name", "Committed", "Written", "Position", "Would repeat"],
                self.connectors(at),
            ),
            ("Results that are not right", &["Topic", "Key", "Written", "Right"], self.results(at)),
        ];
        let table = |(title, columns, rows): (&str, &[&str], _)| StepTable {
            title: title.to_owned(),
            columns: columns.iter().map(|name| (*name).to_owned()).collect(),
            rows,
        };
        all.into_iter().map(table).filter(|table| !table.rows.is_empty()).collect()
    }

    fn sites(&self, at: Instant) -> Vec<Vec<String>> {
        let row = |site: &Site<'_>| {
            let is_lost = site.lost.is_some_and(|lost| lost <= at);
            // What is on its way when a site is lost still arrives.
            let changes = if is_lost {
                site.only_here.len()
            } else {
                site.only_here.partition_point(|(time, _)| *time <= at)
            };
            vec![
                format!("{}{}", site.name, if is_lost { " (lost)" } else { "" }),
                format::count(site.acknowledged.partition_point(|time| *time <= at) as u64),
                format::count(site.only_here[..changes].last().map_or(0, |(_, count)| *count)),
            ]
        };
        self.sites.iter().map(row).collect()
    }

    fn connectors(&self, at: Instant) -> Vec<Vec<String>> {
        let all = self.run.each_site().flat_map(|site| &site.history.connectors).take(ROWS_MAX);
        let rows = all.map(|(name, history)| {
            let timeline = &history.journal.timeline;
            let last = timeline[..timeline.partition_point(|(time, _)| *time <= at)].last();
            let counts = last.map_or([0; 4], |(_, it)| [it.committed, it.captured, it.stored, it.unstored()]);
            [name.clone()].into_iter().chain(counts.map(format::count)).collect()
        });
        rows.collect()
    }

    fn results(&self, at: Instant) -> Vec<Vec<String>> {
        let row = |WrongResult { topic, contrast, .. }: &WrongResult<'_>| {
            let written = contrast.written.as_deref().unwrap_or("nothing");
            let right = contrast.expected.as_deref().unwrap_or("no further result");
            [topic, &contrast.key, written, right].map(str::to_owned).into()
        };
        self.results.iter().filter(|one| one.at <= at).map(row).collect()
    }
}

/// Those in output topics, or else those in repartition topics. Wrong values come before the rest.
fn wrong_results<'a>(plan: &'a Plan, run: &'a RunOutcome) -> Vec<WrongResult<'a>> {
    let mut all = Vec::new();
    for (plan, run) in plan.each_site().zip(run.each_site()) {
        for violation in run.finding(Guarantee::ResultsEqualModel).into_iter().flat_map(|it| &it.violations) {
            let Case::Stream(deviation) = &violation.case else { continue };
            let Some((topic, contrast)) = deviation.result.as_deref() else { continue };
            let is_internal = !plan.streams.iter().any(|stream| stream.sinks.contains(topic));
            all.push(((is_internal, !deviation.has_other_value()), run, violation, (topic, contrast)));
        }
    }
    all.sort_by_key(|(rank, ..)| *rank);
    all.truncate(all.partition_point(|((is_internal, _), ..)| *is_internal == all[0].0.0));
    let chosen = all.into_iter().take(ROWS_MAX).map(|(_, run, violation, (topic, contrast))| {
        let place = violation.partition.as_ref().zip(violation.offset);
        let at = place.and_then(|(partition, offset)| {
            Progress::of(run.view.partitions.get(partition)?.readable.iter().copied()).passed(offset)
        });
        WrongResult {
            at: at.unwrap_or(run.end()),
            place,
            text: &violation.text,
            topic: topic.to_string(),
            contrast,
        }
    });
    chosen.collect()
}
