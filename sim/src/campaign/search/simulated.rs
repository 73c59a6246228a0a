//! The search for the highest rate, in the simulation.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_results::artifact::{ClientImpact, ClientKind, Limit, RateSearch, RateStep};
use tribunal_results::format;
use tribunal_scenario::expr::{Facts, Metric, Quantity, Value, Window};
use tribunal_scenario::plan::ProducerPlan;
use tribunal_scenario::{Plan, Scenario};

use super::{Bound, Condition, HOLD, Search, bench_latency, has_enough};
use crate::campaign::{CampaignOptions, Runner, pool};
use crate::judge::measure::{Latencies, RunFacts, Throughput};
use crate::judge::promise::Verdict;
use crate::judge::summary::{self, RunSummary};

/// The first rate of producers that have none.
const FIRST_RATE: f64 = 1_000.0;

/// The result is this much of what the confirming step carried: a backlog that grows more slowly does not show in it.
const SAFE_PERCENT: u64 = 98;

/// Searches each condition of each variant, with the first seed. `progress` is given the label and the rate of each step that begins.
/// `None` if it was stopped.
#[must_use]
pub fn find_rates(
    scenario: &Scenario,
    options: &CampaignOptions,
    bound: &Bound,
    runner: &Runner<'_>,
    progress: &(dyn Fn(&str, u64) + Sync),
    stop: &AtomicBool,
) -> Option<Vec<RateSearch>> {
    let all: Vec<Condition> =
        options.variants.iter().flat_map(|variant| Condition::all_of(&scenario.variants[*variant])).collect();
    let searcher = Searcher { scenario, bound, seed: options.seeds.at(0), runner, progress };
    pool::each(options.jobs, all.len(), stop, &|job| searcher.search(&all[job]))?.into_iter().collect()
}

/// The scenario whose variants are the steps that the report of these searches shows; `None` if they are not searches of it.
#[must_use]
pub fn shown(scenario: &Scenario, searches: &[RateSearch]) -> Option<Scenario> {
    let all: Vec<Condition> = scenario.variants.iter().flat_map(Condition::all_of).collect();
    let plan = |search: &RateSearch| {
        let (condition, step) = (all.iter().find(|one| one.plan.label == search.variant)?, search.shown()?);
        let (rate, length) = (step.requested_per_second, Duration::from_nanos(step.duration_ns));
        condition.allows(rate, length).then(|| condition.step(rate, length))
    };
    let variants = searches.iter().map(plan).collect::<Option<_>>()?;
    Some(Scenario { variants, expectations: Vec::new(), ..scenario.clone() })
}

struct Searcher<'a> {
    scenario: &'a Scenario,
    bound: &'a Bound,
    seed: u64,
    runner: &'a Runner<'a>,
    progress: &'a (dyn Fn(&str, u64) + Sync),
}

/// Why a step has failed, and what the limit was.
type Failure = (String, Limit);

impl Searcher<'_> {
    fn search(&self, condition: &Condition) -> Option<RateSearch> {
        let (label, most) = (&condition.plan.label, condition.rate_max());
        let first = condition.plan.peak_rate().unwrap_or(FIRST_RATE).clamp(1.0, most);
        let (mut search, mut steps) = (Search::new(first).up_to(most), Vec::<RateStep>::new());
        while let Some((rate, confirms)) = search.next_step() {
            let requested = (rate.round() as u64).max(1);
            let length = condition.length(requested as f64, self.bound) * if confirms { HOLD } else { 1 };
            (self.progress)(label, requested);
            // With the same seed, a step that is repeated would only be the same run.
            let is_repeated = !confirms && steps.iter().any(|step| step.requested_per_second == requested);
            let seed = self.seed.wrapping_add(is_repeated.into());
            let plan = condition.step(requested, length);
            let (achieved_per_second, latency, failure) =
                pool::unless_it_panics(|| self.run(&plan, seed, confirms))?.unwrap_or_else(|text| {
                    (
                        0,
                        Latencies::default(),
                        Some((format!("a bug in tribunal, seed {seed}: {text}"), Limit::Stopped)),
                    )
                });
            search.take(failure.as_ref().map(|(_, limit)| *limit));
            steps.push(RateStep {
                requested_per_second: requested,
                achieved_per_second,
                duration_ns: u64::try_from(length.as_nanos()).unwrap_or(u64::MAX),
                produce: bench_latency(&latency),
                failure: failure.map(|(why, _)| why),
            });
        }
        let mut result = search.result(label, self.bound, steps);
        let carried = result.steps.last().map_or(0, |step| step.achieved_per_second);
        result.highest_per_second =
            result.highest_per_second.map(|rate| rate.min(carried) * SAFE_PERCENT / 100);
        Some(result)
    }

    /// The throughput of a step, its produce latency, and its failure.
    fn run(&self, plan: &Plan, seed: u64, confirms: bool) -> (u64, Latencies, Option<Failure>) {
        let run = (self.runner)(plan, seed);
        let (measured, _, summary) = summary::judge(self.scenario, plan, &run);
        let step = Step(RunFacts { run: &run, measured: &measured });
        let unsound = |is_meant: fn(&Verdict) -> bool| {
            let judged = summary.judged.iter().find(|judged| is_meant(&judged.verdict))?;
            Some((
                format!("{} did not hold, or is undecided, with seed {seed}", judged.guarantee),
                Limit::Stopped,
            ))
        };
        let lacks_samples =
            |quantity: &Quantity, window: Option<&Window>| confirms && step.lacks_samples(quantity, window);
        let exceeds_quota = plan.producers.iter().any(is_at_its_quota);
        // An overload explains what a run leaves undecided, but no broken promise.
        let failure = (summary.abandoned.clone().map(|why| (why, Limit::Stopped)))
            .or_else(|| unsound(|verdict| *verdict == Verdict::Broken))
            .or_else(|| step.overload(plan, &summary))
            .or_else(|| {
                Some((self.bound.missed(&step)?, if exceeds_quota { Limit::Quota } else { Limit::Cluster }))
            })
            .or_else(|| unsound(|verdict| !matches!(verdict, Verdict::Held | Verdict::NotTested { .. })))
            .or_else(|| self.bound.unconfirmed(lacks_samples, "`duration`"));
        let achieved = format::total(measured.throughput.values().map(Throughput::records_per_second));
        (achieved, measured.latency.all, failure)
    }
}

/// A quota also counts the bytes around the values, so it delays a producer before the values alone exceed it.
fn is_at_its_quota(table: &ProducerPlan) -> bool {
    ProducerPlan { quota: table.quota.map(|quota| quota / 10 * 9), ..table.clone() }
        .exceeded_quota()
        .is_some()
}

/// A step that has run.
struct Step<'a>(RunFacts<'a>);

/// The machines that are down during a step are its condition, not a fault in it.
fn whole_step(window: Option<&Window>) -> Option<&Window> {
    window.filter(|window| **window != Window::OutsideFaults)
}

impl Facts for Step<'_> {
    fn value(&self, quantity: &Quantity, window: Option<&Window>) -> Option<Value> {
        self.0.value(quantity, whole_step(window))
    }
}

impl Step<'_> {
    /// What did not carry the load. Where producers or replicas queue up, their consumers are not to blame.
    fn overload(&self, plan: &Plan, summary: &RunSummary) -> Option<Failure> {
        let account = &self.0.measured.impact.whole;
        let failed = summary.unsent.max(account.total(|client| client.failed));
        if failed > 0 {
            let most = self.0.measured.refusals.iter().max_by_key(|refusal| refusal.sends);
            let why = most.map(|refusal| format!(": {}", refusal.why)).unwrap_or_default();
            return Some((format!("{} failed{why}", format::plural(failed, "send")), Limit::Cluster));
        }
        let of_client = |client: &ClientImpact| {
            let exceeds_quota =
                plan.producers.iter().any(|table| table.name == client.name && is_at_its_quota(table));
            let limit = match client.kind {
                ClientKind::Producer if exceeds_quota => Limit::Quota,
                ClientKind::Producer | ClientKind::Connector => Limit::Cluster,
                _ => Limit::Consumers,
            };
            let what = client.ended.as_ref().map(|_| "stopped for good");
            Some((format!("{client} {}", what.or(client.behind.as_ref().map(|_| "fell behind"))?), limit))
        };
        let producers = account.clients.iter().filter(|client| client.kind == ClientKind::Producer);
        let of_replicas = account.cluster.behind.iter().map(|why| {
            let mut text = why.text.trim_end_matches('.').chars();
            (text.next().into_iter().flat_map(char::to_lowercase).chain(text).collect(), Limit::Cluster)
        });
        producers
            .filter_map(of_client)
            .chain(of_replicas)
            .chain(account.clients.iter().filter_map(of_client))
            .next()
    }

    fn lacks_samples(&self, quantity: &Quantity, window: Option<&Window>) -> bool {
        let (Quantity::Percentile(hundredths, metric), measured) = (quantity, self.0.measured) else {
            return false;
        };
        let latencies = match (metric, window) {
            (Metric::Produce, _) => measured.latency.within(whole_step(window)),
            (Metric::EndToEnd, Some(Window::Of(table))) => measured.end_to_end.get(table),
            (Metric::EndToEnd, _) => measured.end_to_end.values().max_by_key(|all| all.nanos_at(*hundredths)),
        };
        latencies.is_some_and(|all| !has_enough(all.samples(), *hundredths))
    }
}
