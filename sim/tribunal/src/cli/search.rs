//! `tribunal run --find-rate` and `--find-least`: from the command line to the runs that a report shows.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use clap::Args;
use tribunal_results::artifact::{ExpectationStatus, LeastSearch, RunArtifact, TriedValue, ValueResult};
use tribunal_results::{Cause, format};
use tribunal_scenario::limits::VARIANTS_MAX;
use tribunal_scenario::plan::Network;
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::sweep::Sweep;
use tribunal_scenario::{Diagnostics, Scenario, Severity, parse};
use tribunal_sim::campaign::search::{self, Bound, Condition};
use tribunal_sim::campaign::verdict::{self, Exit};
use tribunal_sim::campaign::{Campaign, CampaignOptions, VariantResult};
use tribunal_sim::report;

use super::Loaded;
use super::progress::Trying;
use super::run::run_campaign;
use crate::version::VERSION;

/// What to search for.
#[derive(Args, Clone, Default, Debug)]
pub(super) struct Wanted {
    /// Search for the highest rate that meets a bound, such as 'p99(produce) < 50ms'; also with each rack or broker that a fault takes down
    #[arg(long, value_name = "BOUND", conflicts_with_all = ["scale", "shard", "alerts", "seeds", "find_least"])]
    find_rate: Option<Bound>,
    /// Search for the least value of a number at which the scenario passes: members, or topic.orders.partitions=3..24
    #[arg(long, value_name = "KEY[=A..B]", conflicts_with_all = ["scale", "shard", "alerts"])]
    find_least: Option<String>,
}

/// What a search has run.
pub(super) struct Found {
    /// The scenario whose variants are the runs that are shown.
    pub(super) loaded: Loaded,
    pub(super) campaign: Campaign,
    /// The part of it that decides the exit code.
    pub(super) deciding: Campaign,
    pub(super) artifact: RunArtifact,
    pub(super) notes: Vec<String>,
}

/// Why a search has no result, and the exit code.
pub(super) type NoResult = (Exit, String);

/// What a search runs with.
pub(super) struct Searcher<'a> {
    pub(super) loaded: &'a Loaded,
    pub(super) options: &'a CampaignOptions,
    /// The network that the command line asks for.
    pub(super) network: Option<Network>,
    pub(super) stop: &'a AtomicBool,
    pub(super) terminal: bool,
}

fn interrupted() -> NoResult {
    (Exit::Interrupted, "interrupted before the search had a result".to_owned())
}

/// The first error of a scenario.
fn first_error(problems: &Diagnostics) -> String {
    let first = problems.problems.iter().find(|problem| problem.severity == Severity::Error);
    first.map(|problem| format!("{} ({})", problem.message, problem.label)).unwrap_or_default()
}

impl Searcher<'_> {
    /// `None` if no search is wanted.
    pub(super) fn search(&self, wanted: &Wanted) -> Option<Result<Found, NoResult>> {
        let found = match (&wanted.find_rate, &wanted.find_least) {
            (None, None) => return None,
            _ if self.loaded.0.is_scaled() => {
                Err((Exit::Usage, "a search needs the full rates; remove `scale` from [run]".to_owned()))
            }
            (Some(bound), _) => self.rate(bound),
            (None, Some(key)) => self.least(key),
        };
        Some(found.map(|mut found| {
            let own = found.artifact.expectations_of_searches();
            found.artifact.expectations.extend(own);
            found
        }))
    }

    fn rate(&self, bound: &Bound) -> Result<Found, NoResult> {
        let ((scenario, warnings), options) = (self.loaded, self.options);
        let plans = || options.variants.iter().map(|variant| &scenario.variants[*variant]);
        if let Some(why) = plans().find_map(|plan| search::unsearchable(plan, bound)) {
            return Err((Exit::Usage, format!("--find-rate cannot search {}: {why}", scenario.file_name)));
        }
        let (shown, steps) = (Trying::new("searching", self.terminal), AtomicUsize::new(0));
        let progress = |label: &str, rate| {
            let step = format!("trying {}{}", format::rate(rate), verdict::with(label));
            shown.say(steps.fetch_add(1, Ordering::Relaxed), &step);
        };
        let runner = tribunal_sim::run::run_for_campaign;
        let searches = search::find_rates(scenario, options, bound, &runner, &progress, self.stop);
        shown.finish();
        let searches = searches.ok_or_else(interrupted)?;
        let mut steps = search::shown(scenario, &searches).ok_or_else(|| {
            (Exit::Internal, "a bug in tribunal: the search has no step to show".to_owned())
        })?;
        steps.run.seeds = SeedSet::Range(options.seeds.at(0), options.seeds.at(0));
        let campaign =
            run_campaign(&steps, &CampaignOptions::of(&steps, options.jobs), self.stop, self.terminal);
        let artifact = RunArtifact { searches, ..report::artifact(&steps, warnings, &campaign, VERSION) };
        let mut notes = Vec::new();
        if !scenario.expectations.is_empty() || plans().any(|plan| !plan.faults.is_empty()) {
            notes.push("the search measures steady states, so it tests neither the scenario's faults nor its expectations".to_owned());
        }
        if plans().any(|plan| plan.cluster.racks.is_some() && Condition::all_of(plan).len() == 1) {
            notes.push("to search with a zone lost too, add a fault with action = \"power-loss\" and target = \"rack NAME\"".to_owned());
        }
        Ok(Found { loaded: (steps, warnings.clone()), deciding: campaign.clone(), campaign, artifact, notes })
    }

    fn least(&self, key: &str) -> Result<Found, NoResult> {
        let scenario = &self.loaded.0;
        let refused = |why: String| (Exit::Usage, format!("--find-least: {why}"));
        let sweep = Sweep::of(scenario, key).map_err(refused)?;
        let (from, to) = (*sweep.range.start(), *sweep.range.end());
        let fitting = VARIANTS_MAX / scenario.axes.iter().map(|axis| axis.values.len()).product::<usize>();
        if fitting < search::VALUES_MAX && to - from >= fitting as u64 {
            return Err(refused(format!(
                "with this matrix, a report has room for {fitting} values; give a narrower range than {from}..{to}"
            )));
        }
        let read = |values: &[u64]| parse(&scenario.file_name, &sweep.text(&scenario.source, values));
        // All values run on one network, so that they compare.
        let is_large = read(&[to]).is_ok_and(|(largest, _)| largest.run.network == Network::Direct);
        let network = self.network.unwrap_or(if is_large { Network::Direct } else { scenario.run.network });
        let with = |values: &[u64]| {
            let mut loaded = read(values)?;
            loaded.0.use_network(network);
            Ok::<_, Diagnostics>(loaded)
        };
        let mut search =
            LeastSearch { key: sweep.key(), axis: sweep.axis.clone(), from, to, tried: Vec::new() };
        let (mut results, mut seeds) = (Vec::new(), Vec::new());
        while let Some(value) = search::next_value(&sweep.range, &search.tried) {
            let (result, why) = match with(&[value]) {
                Ok((one, _)) => {
                    let campaign = run_campaign(&one, self.options, self.stop, self.terminal);
                    if campaign.partial {
                        break;
                    }
                    let judged = judged(&one, &campaign);
                    let label = |result: &VariantResult| one.variants[result.variant].label.clone();
                    results
                        .extend(campaign.variants.into_iter().map(|result| (value, label(&result), result)));
                    seeds = campaign.seeds;
                    judged
                }
                Err(problems) => {
                    let why = first_error(&problems);
                    (
                        ValueResult::Invalid,
                        format!("The scenario is not valid with {}={value}: {why}.", sweep.axis),
                    )
                }
            };
            search.tried.push(TriedValue { value, result, why });
            search.tried.sort_by_key(|one| one.value);
        }
        let partial = self.stop.load(Ordering::Relaxed);
        let ran = search.tried.iter().filter(|one| one.result != ValueResult::Invalid);
        let ran: Vec<u64> = ran.map(|one| one.value).collect();
        if ran.is_empty() {
            let why = search.tried.first().map_or("", |one| &one.why);
            return Err(if partial {
                interrupted()
            } else {
                refused(format!("no value from {from} to {to} can run. {why}"))
            });
        }
        let loaded = with(&ran).map_err(|problems| refused(first_error(&problems)))?;
        Ok(gathered(
            loaded,
            search,
            results,
            Campaign { seeds, variants: Vec::new(), partial, advice: Vec::new() },
        ))
    }
}

/// Whether the runs of one value pass, and why not.
fn judged(scenario: &Scenario, campaign: &Campaign) -> (ValueResult, String) {
    let artifact = report::artifact(scenario, &[], campaign, VERSION);
    match (tribunal_results::objection(&artifact), verdict::exit(scenario, campaign, &artifact.expectations))
    {
        (None, Exit::Met) => (ValueResult::Passed, String::new()),
        (None, exit) => (ValueResult::Undecided, format::sentence(exit.meaning())),
        (Some((ExpectationStatus::NotMet, why)), _) => (ValueResult::Failed, why),
        (Some((_, why)), _) => (ValueResult::Undecided, why),
    }
}

/// The results of all values, each with its value and its label, as one campaign of the scenario that has them all.
fn gathered(
    loaded: Loaded,
    search: LeastSearch,
    results: Vec<(u64, String, VariantResult)>,
    empty: Campaign,
) -> Found {
    let (scenario, warnings) = &loaded;
    let (mut campaign, mut deciding) = (empty.clone(), empty);
    for (value, label, result) in results {
        let Some(variant) = scenario.variants.iter().position(|plan| plan.label == label) else { continue };
        let result = VariantResult { variant, ..result };
        deciding.variants.extend(search.deciding().filter(|one| one.value == value).map(|_| result.clone()));
        campaign.variants.push(result);
    }
    campaign.variants.sort_by_key(|result| result.variant);
    let mut artifact = report::artifact(scenario, warnings, &campaign, VERSION);
    // Other values are meant to fail, but none may break a promise.
    let is_promise = |causes: &[Cause]| matches!(causes, [Cause::Promise { .. }]);
    artifact.expectations.retain(|one| is_promise(&one.causes));
    artifact.expectations.extend(
        verdict::expectations(scenario, &deciding).into_iter().filter(|one| !is_promise(&one.causes)),
    );
    let invalid = search.tried.iter().filter(|one| one.result == ValueResult::Invalid).count() as u64;
    let notes = (invalid > 0).then(|| {
        format!("the scenario is not valid with {}, which did not run", format::plural(invalid, "value"))
    });
    artifact.least = Some(search);
    Found { loaded, campaign, deciding, artifact, notes: notes.into_iter().collect() }
}
