//! Advice that was tried: when something went wrong, the same seeds run again with other settings.
//!
//! For each kind of problem there is a list of settings that can prevent it. They are tried on the first seeds that were hit, one
//! at a time: first those that the verdict names, alone and together, then the others in the order of the list. If none helps,
//! all of them are tried together, and then what is not needed is taken out again. If two settings allow something together, the
//! second that prevents it alone is named, too. A fault that lasts for long holds up writes whatever the settings are: what makes
//! the outage much shorter counts as well. What is said is only what was seen. The budget is counted in runs and events, never in
//! time, so the advice is a function of the scenario, the seeds and the binary, too.
//!
//! Most changes do not help, and show that in the first seed: the other seeds are then left out. Threads that would be idle begin
//! with the next changes, but a result is looked at only when its turn has come.

mod candidate;
mod problem;
mod runs;
mod told;
mod trial;

use std::cell::RefCell;
use std::sync::atomic::AtomicBool;

use candidate::{candidates, larger_groups, named};
use problem::{Case, Kind, PROBLEMS, Problem};
use runs::Runs;
use trial::Trial;
use tribunal_results::artifact::Advice;
use tribunal_results::{Cause, Condition};
use tribunal_scenario::{Guarantee, Plan, Scenario};

use super::{Campaign, Runner, VariantResult};
use crate::judge::summary::RunSummary;

/// Seeds a change is tried on.
const SEEDS_MAX: usize = 5;
/// Events that all tries of one problem may take together: where runs are long, fewer seeds are tried.
const EVENTS_MAX: u64 = 60_000_000;
/// Pieces of advice that are given.
const ADVICE_MAX: usize = 2;

/// Runs that write more are not tried if the run that was judged wrote little. And changes are run ahead only if one run of
/// each writes no more than this in all.
const BYTES_MAX: u64 = 2 << 30;

/// What the producers of a plan want to write, on all replicas.
fn bytes_to_write(plan: &Plan) -> u64 {
    let seconds = plan.run.duration.as_secs_f64();
    let all = plan.producers.iter().map(|table| {
        let topic = plan.topics.iter().find(|topic| topic.name == table.topic);
        let copies = f64::from(topic.map_or(1, |topic| topic.replication));
        let size = (table.value_size.max + table.header_bytes()) as f64;
        table.mean_rate(plan.run.duration) * f64::from(table.count) * seconds * size * copies
    });
    all.sum::<f64>() as u64
}

/// Tries what could have prevented the problems of a campaign. `progress` is called after each run.
#[must_use]
pub fn advise(
    scenario: &Scenario,
    campaign: &Campaign,
    jobs: usize,
    runner: &Runner<'_>,
    progress: &(dyn Fn(usize) + Sync),
    stop: &AtomicBool,
) -> Vec<Advice> {
    if campaign.partial || campaign.failures().next().is_some() {
        return Vec::new();
    }
    let runs = &Runs { scenario, runner, jobs: jobs.max(1), stop, progress, done: RefCell::default() };
    // What keeps up with a part of the load is no fix.
    let can_be_tried = |problem: &&Problem| {
        !scenario.is_scaled() || !matches!(problem.kind, Kind::Overload | Kind::Behind(_))
    };
    let found = PROBLEMS
        .iter()
        .filter(can_be_tried)
        .filter_map(|problem| Some((problem, worth_it(scenario, campaign, problem)?)));
    let tried = found.filter_map(|(problem, result)| {
        let plan = &scenario.variants[result.variant];
        let hit: Vec<&RunSummary> =
            result.summaries().filter(|summary| (problem.is_there)(&Case { summary })).collect();
        if let Some(remedy) = without_trial(problem, plan, result, &hit) {
            let with = super::verdict::with(&plan.label);
            let sentence = format!("Advice for {}{with}: {remedy}", problem.name);
            let (variant, solved) = (plan.label.clone(), problem.solved.to_owned());
            return Some(Advice { variant, solved, changes: Vec::new(), sentence });
        }
        let mut candidates = match problem.kind {
            Kind::Overload => larger_groups(plan, &hit),
            _ => candidates(problem, plan, &named(problem, plan, result, &hit)),
        };
        // Only producers say why their sends failed.
        let is_of_producers =
            !matches!(problem.kind, Kind::Fails) && !problem.about.contains(&Guarantee::EveryChangeArrives);
        candidates.retain(|one| one.is_named || !is_of_producers || one.answers(&result.totals.refusals));
        let events = hit.iter().map(|summary| summary.event_count).max().unwrap_or(1).max(1);
        let tries = candidates.len() as u64 + 1;
        let affordable = usize::try_from(EVENTS_MAX / (events * tries)).unwrap_or(usize::MAX);
        let seeds: Vec<u64> =
            hit.iter().take(SEEDS_MAX.min(affordable.max(1))).map(|summary| summary.seed).collect();
        let tried = || hit.iter().take(seeds.len());
        let (lost, unsent) =
            (tried().map(|summary| summary.lost).sum(), tried().map(|summary| summary.unsent).sum());
        let was_read = tried()
            .all(|run| run.judged(Guarantee::NoAckedRecordLost).is_none_or(|it| it.checked >= run.acked));
        let variant = result.variant;
        // Runs that are done ahead need memory, and are waited for. Larger groups are larger runs.
        let is_small = affordable >= SEEDS_MAX && bytes_to_write(plan).saturating_mul(tries) <= BYTES_MAX;
        let may_run_ahead = is_small && problem.kind != Kind::Overload;
        let trial =
            Trial { variant, problem, candidates, seeds, lost, was_read, unsent, runs, may_run_ahead };
        trial.advice(trial.search()?)
    });
    let mut advice: Vec<Advice> = Vec::new();
    for one in tried {
        // One change may solve two problems: it is said once.
        let same = |known: &Advice| known.variant == one.variant && known.changes == one.changes;
        match advice.iter_mut().find(|known| !one.changes.is_empty() && same(known)) {
            Some(known) => known.sentence.push_str(&format!(" With the same change, {}.", one.solved)),
            None => advice.push(one),
        }
        if advice.len() == ADVICE_MAX {
            break;
        }
    }
    advice
}

/// What is said if no setting is tried: none would help, or whoever tries runs out of memory.
fn without_trial(
    problem: &Problem,
    plan: &Plan,
    result: &VariantResult,
    hit: &[&RunSummary],
) -> Option<String> {
    let most = result.totals.refusals.iter().max_by_key(|refusal| refusal.sends);
    let remedy = problem.remedies.iter().find(|(applies, _)| most.is_some_and(applies));
    if let Some((_, remedy)) = remedy {
        return Some(format!("{}. No other setting was tried.", remedy(plan)));
    }
    let too_soon = |summary: &&RunSummary| {
        let mut verdicts = problem.about.iter().filter_map(|guarantee| summary.judged(*guarantee));
        verdicts.any(|one| {
            matches!(
                one.verdict.causes().last(),
                Some(Cause::Action { condition: Condition::BeforeRecovery, .. })
            )
        })
    };
    if hit.iter().all(too_soon) {
        return Some("wait until no partition is under-replicated before you replace the next disk. No setting was tried.".to_owned());
    }
    // The records did not fit, and what fits may be more than a machine has.
    let wrote_little = hit.iter().all(|summary| summary.acked < summary.sent / 2);
    (wrote_little && bytes_to_write(plan) > BYTES_MAX).then(|| {
        "nothing was tried, because a run that writes all the records would need too much memory.".to_owned()
    })
}

/// The variant a problem is looked into: of those that have it the one whose sends fail most, as the headline names it; of
/// those that are alike the dearest, which is the step a reader thinks about leaving. A planted bug is no matter of settings.
fn worth_it<'a>(scenario: &Scenario, campaign: &'a Campaign, problem: &Problem) -> Option<&'a VariantResult> {
    let has = |result: &&VariantResult| {
        let plan = &scenario.variants[result.variant];
        // The producers of a stream's input are not what its scenario asks about, and its runs take ten times as long.
        plan.has_default_protocol()
            && (problem.kind != Kind::WritersWait || plan.streams.is_empty())
            && result.summaries().any(|summary| (problem.is_there)(&Case { summary }))
    };
    let rank = |result: &&VariantResult| {
        let (unsent, sent) = result.summaries().fold((0, 0), |(unsent, sent), summary| {
            (unsent + u128::from(summary.unsent), sent + u128::from(summary.sent))
        });
        let failed = (unsent * 100).checked_div(sent).unwrap_or(0);
        (failed, result.totals.latency.outside_faults.nanos_at(5_000))
    };
    // A variant whose readers do well is the answer already, and another size or timeout beside it would only confuse.
    if matches!(problem.kind, Kind::Overload | Kind::ReadersWait) {
        let does_well = campaign.variants.iter().find(|result| !has(result));
        let faults = |result: &VariantResult| &scenario.variants[result.variant].faults;
        if does_well.is_some_and(|well| campaign.variants.iter().all(|other| faults(other) == faults(well))) {
            return None;
        }
    }
    let worst = campaign.variants.iter().filter(has);
    worst.reduce(|best, next| if rank(&next) > rank(&best) { next } else { best })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tribunal_engine::message::Acks;
    use tribunal_scenario::plan::Change;
    use tribunal_scenario::seeds::SeedSet;

    use super::*;
    use crate::sample::{finding, outcome, scenario, with_finding};

    /// Runs of the sample whose even seeds lose a record unless `cure` holds.
    fn advice(jobs: usize, cure: fn(&Plan) -> bool) -> Vec<Advice> {
        advice_and_runs(jobs, |plan, _| cure(plan)).0
    }

    /// The same with a cure that depends on the seed, and how many runs the advice took.
    fn advice_and_runs(jobs: usize, cure: impl Fn(&Plan, u64) -> bool + Sync) -> (Vec<Advice>, usize) {
        let scenario = scenario("");
        let runner = move |plan: &Plan, seed: u64| {
            let lost = u64::from(!cure(plan, seed) && seed.is_multiple_of(2));
            with_finding(outcome(seed), finding(Guarantee::NoAckedRecordLost, 300, lost))
        };
        let options = super::super::CampaignOptions {
            seeds: SeedSet::Range(1, 8),
            ..super::super::CampaignOptions::of(&scenario, jobs)
        };
        let stop = AtomicBool::new(false);
        let campaign = super::super::run(&scenario, &options, &runner, &|_| {}, &stop);
        let runs = AtomicUsize::new(0);
        let count = |more| _ = runs.fetch_add(more, Ordering::Relaxed);
        (advise(&scenario, &campaign, jobs, &runner, &count, &stop), runs.into_inner())
    }

    fn flushes(plan: &Plan) -> bool {
        plan.topics[0].config.log.flush_messages == 1
    }

    #[test]
    fn a_change_is_given_up_with_the_first_seed_in_which_it_fails() {
        let (advice, runs) = advice_and_runs(1, |plan, _| flushes(plan));
        assert!(advice[0].sentence.contains("(2 changes tried)"), "{}", advice[0].sentence);
        // Four seeds as they were, one with acks=all, and four with the change that helps.
        assert_eq!(runs, 4 + 1 + 4);
    }

    #[test]
    fn a_change_that_fails_only_in_the_last_seed_is_not_advised() {
        let cure =
            |plan: &Plan, seed| flushes(plan) || plan.producers[0].config.acks == Acks::All && seed < 8;
        for jobs in [1, 2, 8] {
            assert_eq!(advice_and_runs(jobs, cure).0[0].changes, ["flush.messages=1"]);
        }
    }

    #[test]
    fn a_panic_in_a_run_that_was_done_ahead_changes_nothing() {
        let cure = |plan: &Plan, _| {
            assert!(!flushes(plan), "a bug of ours, in the change that would be tried last");
            plan.producers[0].config.acks == Acks::All
        };
        let ((alone, few), (many, more)) = (advice_and_runs(1, cure), advice_and_runs(8, cure));
        assert_eq!((&alone[0].changes[..], &alone), (&["acks=all".to_owned()][..], &many));
        assert!(few < more, "{few} and {more} runs");
    }

    #[test]
    fn no_change_keeps_an_internal_topic_on_one_broker_of_three() {
        let problem = PROBLEMS.iter().find(|problem| problem.name == "stalled consumer groups");
        let plan = &scenario("").variants[0];
        let tried = |brokers: u16| {
            let mut plan = plan.clone();
            plan.cluster.brokers = brokers;
            let all = candidates(problem.expect("it is in the table"), &plan, &BTreeSet::new());
            all.iter().any(|one| one.label == "offsets.topic.replication.factor=1")
        };
        assert_eq!((tried(1), tried(3)), (true, false));
    }

    #[test]
    fn the_first_setting_that_helps_alone_is_named_with_what_was_tried() {
        let advice = advice(1, flushes);
        assert_eq!(advice[0].changes, ["flush.messages=1"]);
        assert!(
            advice[0].sentence.contains("4 affected runs were repeated with this change, and no record"),
            "{}",
            advice[0].sentence
        );
        assert!(advice[0].sentence.contains("changes tried)"), "{}", advice[0].sentence);
    }

    #[test]
    fn if_none_helps_alone_the_smallest_combination_is_named() {
        let advice = advice(2, |plan| flushes(plan) && plan.producers[0].config.acks == Acks::All);
        assert_eq!(advice[0].changes, ["acks=all", "flush.messages=1"]);
    }

    #[test]
    fn what_the_verdict_names_is_tried_first_and_together() {
        let scenario = scenario("");
        let lost = PROBLEMS.iter().find(|problem| problem.name == "lost records").expect("it is known");
        let named = |names: &[&str]| -> Vec<String> {
            let named = names.iter().map(|name| (*name).to_owned()).collect();
            let found = candidates(lost, &scenario.variants[0], &named);
            found.iter().take_while(|one| one.is_named).map(|one| one.label.clone()).collect()
        };
        assert_eq!(named(&[]), Vec::<String>::new());
        assert_eq!(named(&["flush.messages"]), ["flush.messages=1"]);
        // Kafka's default, which is in force, is nothing to try.
        assert_eq!(named(&["replica.lag.time.max.ms"]), Vec::<String>::new());
        let mut plan = scenario.variants[0].clone();
        plan = plan.with(&[Change::Broker("replica.lag.time.max.ms", "500")]).expect("it is another value");
        let found = candidates(lost, &plan, &["replica.lag.time.max.ms".to_owned()].into());
        assert_eq!(found[0].label, "replica.lag.time.max.ms=30000");
    }

    #[test]
    fn a_third_replica_needs_a_third_broker() {
        let problem = PROBLEMS.iter().find(|problem| problem.name == "failed sends").expect("it is known");
        let mut plan = scenario("").variants[0].clone();
        plan.topics[0].replication = 2;
        let mut labels = |brokers: u16| -> Vec<String> {
            plan.cluster.brokers = brokers;
            let all = candidates(problem, &plan, &BTreeSet::new());
            all.into_iter().map(|one| one.label).filter(|label| label.contains("replica")).collect()
        };
        // What gives up durability comes last.
        assert_eq!(labels(3), ["replication factor 3", "min.insync.replicas=1"]);
        assert_eq!(labels(2), ["3 brokers and replication factor 3", "min.insync.replicas=1"]);
    }

    #[test]
    fn a_shorter_request_timeout_is_tried_if_kafka_takes_it() {
        let problem = PROBLEMS.iter().find(|problem| problem.kind == Kind::WritersWait).expect("it is known");
        let plan = scenario("").variants[0].clone();
        let tried = |settings: &[Change]| -> Vec<String> {
            let plan =
                if settings.is_empty() { plan.clone() } else { plan.with(settings).expect("it is valid") };
            let named = BTreeSet::from(["request.timeout.ms".to_owned()]);
            let all = candidates(problem, &plan, &named).into_iter().filter(|one| one.is_named);
            all.map(|one| one.label).collect()
        };
        assert_eq!(tried(&[]), ["request.timeout.ms=10000", "request.timeout.ms=5000"]);
        let short = [Change::Producer("request.timeout.ms", "8000")];
        assert_eq!(tried(&short), ["request.timeout.ms=5000"], "a longer one would not help");
        let linger = [
            Change::Producer("request.timeout.ms", "20000"),
            Change::Producer("delivery.timeout.ms", "27000"),
            Change::Producer("linger.ms", "7000"),
        ];
        assert!(plan.with(&linger).is_some(), "delivery.timeout.ms is the sum of the two");
    }

    #[test]
    fn a_change_is_a_setting_if_its_label_begins_with_one() {
        for (label, changes) in PROBLEMS.iter().flat_map(|problem| problem.changes) {
            let one =
                candidate::Candidate { label: String::new(), changes: changes.to_vec(), is_named: false };
            assert_eq!(
                one.is_setting(),
                label.split(' ').next().is_some_and(|word| word.contains('=')),
                "{label}"
            );
        }
    }

    #[test]
    fn what_is_tried_against_failed_sends_follows_from_their_causes_and_not_from_their_words() {
        let changes = vec![Change::Producer("max.block.ms", "60000")];
        let candidate = candidate::Candidate { label: String::new(), changes, is_named: false };
        let is_tried = |text: &str, cause| {
            let mut refusals = crate::judge::measure::Refusals::default();
            refusals.count(tribunal_results::Explanation { text: text.to_owned(), causes: vec![cause] }, 1);
            candidate.answers(&refusals)
        };
        assert!(is_tried("send() blocked for too long", Cause::any_value("max.block.ms")));
        assert!(!is_tried("the client died, long before max.block.ms expired", Cause::ClientDied));
    }

    #[test]
    fn if_nothing_helps_that_is_said() {
        let advice = advice(2, |_| false);
        assert_eq!(advice[0].changes, Vec::<String>::new());
        let told = &advice[0].sentence;
        assert!(told.starts_with("No fix found for lost records with acks"), "{told}");
        assert!(told.contains("flush.messages=1 ("), "{told}");
    }

    #[test]
    fn advice_does_not_depend_on_the_number_of_threads() {
        for jobs in [0, 2, 3, 8] {
            assert_eq!(advice(1, flushes), advice(jobs, flushes));
        }
    }

    #[test]
    fn without_a_problem_there_is_no_advice() {
        assert_eq!(advice(1, |_| true), Vec::new());
    }
}
