//! Expectations, judged over variants and seeds.
//!
//! - `holds G`: no seed violates it, allowed or not, and some seed tested it. Not tested is not met; if a seed could
//!   not tell, it is undecided.
//! - `breaks G in some|every seed`: it is violated, allowed or not. A lesson must stay true. It is undecided if that depends on
//!   seeds that could not tell.
//! - `may break G`: met either way.
//! - `happens E`: true at the end of one seed at least. False everywhere is not met, not known anywhere is
//!   inconclusive.
//! - a condition: true at the end of every seed that has something to measure; the seed with the worst value is named. If no
//!   seed has, or one is in doubt, it is inconclusive.
//!
//! An expectation is about each of its variants: the worst answer counts. A promise that broke and of which no
//! expectation speaks is an expectation not met, too: Kafka's promises are expected without saying so. So is a client
//! that failed for good.

use tribunal_results::artifact::{
    ClientImpact, ClientKind, Expectation as Judgement, ExpectationStatus, FailedRun, Outcome, Subject,
};
use tribunal_results::{Cause, format};
use tribunal_scenario::expect::{Claim, Expectation, Seeds};
use tribunal_scenario::expr::{Expr, MaxOf, Quantity, Value, Window};
use tribunal_scenario::{Guarantee, Scenario};

use super::condition::{conditional, happens};
use super::untested::spoken_of;
use super::{guarantees, outcome_of, with};
use crate::campaign::{Campaign, SeedResult, VariantResult};
use crate::judge::exhibit::{hash_text, replay_command};
use crate::judge::promise::Verdict;

/// The answer of one variant.
pub(super) struct Answer {
    pub(super) status: ExpectationStatus,
    pub(super) sentence: String,
    pub(super) measured: Option<String>,
    /// The value that decides, and whether a larger one is worse.
    pub(super) worst: Option<(Value, bool)>,
    /// The seed that shows it, if one does.
    pub(super) seed: Option<u64>,
    /// Where the time went in that seed, if a latency is above its bound.
    pub(super) cause: Option<String>,
}

impl Answer {
    /// One that names no value and no seed.
    pub(super) fn new(status: ExpectationStatus, sentence: String, measured: Option<String>) -> Answer {
        Answer { status, sentence, measured, worst: None, seed: None, cause: None }
    }
}

/// Judges every expectation of the scenario, in the order of the file, and the promises nobody spoke of.
#[must_use]
pub fn expectations(scenario: &Scenario, campaign: &Campaign) -> Vec<Judgement> {
    let stated = scenario.expectations.iter().enumerate();
    let mut judged: Vec<Judgement> = stated
        .filter_map(|(index, expectation)| stated_one(scenario, campaign, index, expectation))
        .collect();
    judged.extend(campaign.variants.iter().flat_map(|result| unspoken(scenario, result)));
    judged.extend(campaign.variants.iter().filter_map(|result| failed_client(scenario, result)));
    judged
}

/// The worst status of the scenario's expectations in one variant; `None` if it meets them all.
#[must_use]
pub fn unmet(scenario: &Scenario, result: &VariantResult) -> Option<ExpectationStatus> {
    let plan = &scenario.variants[result.variant];
    let own = plan.expectations.iter().filter_map(|index| Some((*index, scenario.expectations.get(*index)?)));
    let all: Vec<_> = own.map(|(index, one)| answer(&plan.label, index, one, result).status).collect();
    [ExpectationStatus::NotMet, ExpectationStatus::Inconclusive]
        .into_iter()
        .find(|status| all.contains(status))
}

fn stated_one(
    scenario: &Scenario,
    campaign: &Campaign,
    index: usize,
    expectation: &Expectation,
) -> Option<Judgement> {
    let about = campaign
        .variants
        .iter()
        .filter(|result| scenario.variants[result.variant].expectations.contains(&index));
    let answers = about.clone().map(|result| {
        let label = &scenario.variants[result.variant].label;
        (label, answer(label, index, expectation, result))
    });
    let answers: Vec<(&String, Answer)> = answers.collect();
    let on = if expectation.on.is_empty() {
        Vec::new()
    } else {
        answers.iter().map(|(label, _)| (*label).clone()).collect()
    };
    let statuses: Vec<_> = answers.iter().map(|(label, answer)| (*label, answer.status)).collect();
    // Only some variants were run: the expectation may be about none of them.
    let (worst, mut decisive) =
        answers.into_iter().reduce(|best, next| if worse(&next.1, &best.1) { next } else { best })?;
    let (ran, asked) = (campaign.variants.first()?.summaries().count(), scenario.run.seeds.len());
    let is_rare = matches!(expectation.claim, Claim::Breaks { seeds: Seeds::Some, .. });
    if decisive.status == ExpectationStatus::NotMet && is_rare && ran < asked {
        decisive.sentence = format!("{} The scenario asks for {asked} seeds.", decisive.sentence);
    }
    // The worst of them is named, and would otherwise look like the only one with that answer.
    let alike = statuses.into_iter().filter(|(label, status)| *label != worst && *status == decisive.status);
    let others = match alike.map(|(label, _)| label).collect::<Vec<_>>().as_slice() {
        [] => None,
        [one] => Some((*one).clone()),
        [one, other] => Some(format!("{one} and with {other}")),
        more => Some(format!("{} more variants", more.len())),
    };
    if let Some(others) = others {
        let was = match decisive.status {
            ExpectationStatus::Met => "met",
            ExpectationStatus::NotMet => "not met",
            ExpectationStatus::Inconclusive => "undecided",
        };
        decisive.sentence = format!("{} Also {was} with {others}.", decisive.sentence);
    }
    let shown = about.clone().find(|result| scenario.variants[result.variant].label == *worst);
    let shown = shown.filter(|_| decisive.status == ExpectationStatus::NotMet);
    Some(Judgement {
        case: shown.and_then(|result| failed_run(worst, result, decisive.seed)),
        text: expectation.text.clone(),
        causes: Vec::new(),
        subject: subject(&expectation.claim),
        line: u32::try_from(expectation.line).unwrap_or(u32::MAX),
        on,
        status: decisive.status,
        measured: decisive.measured,
        sentence: decisive.sentence,
        cause: decisive.cause,
    })
}

fn subject(claim: &Claim) -> Option<Subject> {
    let quantities = claim.condition().into_iter().flat_map(Expr::quantities);
    let of_quantities = quantities.filter_map(|(quantity, window)| {
        let is_part = window.is_some_and(|window| *window != Window::ByEnd);
        let quantity = if let Quantity::Max(MaxOf::Quantity(inner)) = quantity { inner } else { quantity };
        match quantity {
            Quantity::Violations(guarantee) => Some((0, Subject::Guarantee(guarantee.name().to_owned()))),
            Quantity::Failed | Quantity::Acked => Some((1, Subject::Sends)),
            Quantity::Slow | Quantity::BrokenInvariants => Some((2, Subject::Alarms)),
            Quantity::Percentile(..)
            | Quantity::Max(_)
            | Quantity::Rto(_)
            | Quantity::Unavailable(_)
            | Quantity::WriteStall
            | Quantity::Lag(_)
            | Quantity::CatchUp(_)
            | Quantity::RecordsPerSecond
            | Quantity::BytesPerSecond => {
                Some(if is_part { (3, Subject::SpeedOfAPart) } else { (4, Subject::Speed) })
            }
            _ => None,
        }
    });
    let of_guarantee = claim.guarantee().map(|guarantee| Subject::Guarantee(guarantee.name().to_owned()));
    of_guarantee.or_else(|| of_quantities.min_by_key(|(rank, _)| *rank).map(|(_, subject)| subject))
}

/// No client is expected to fail for good, unless an expectation lets the guarantee of its progress break.
fn failed_client(scenario: &Scenario, result: &VariantResult) -> Option<Judgement> {
    let plan = &scenario.variants[result.variant];
    let claims = || {
        plan.expectations.iter().filter_map(|index| scenario.expectations.get(*index)).map(|one| &one.claim)
    };
    let may_fail = |client: &ClientImpact| {
        let guarantee = match client.kind {
            ClientKind::Producer | ClientKind::Consumer => return false,
            ClientKind::Group => Guarantee::GroupsProgress,
            ClientKind::Stream => Guarantee::ResultsEqualModel,
            ClientKind::Connector => Guarantee::EveryChangeArrives,
            ClientKind::Mirror => Guarantee::MirrorIsComplete,
        };
        claims().any(|claim| !matches!(claim, Claim::Holds(_)) && claim.guarantee() == Some(guarantee))
    };
    let client =
        result.totals.impact.whole.clients.iter().find(|client| client.has_failed() && !may_fail(client))?;
    let ended = client.ended.as_ref()?;
    let runs =
        format!("{} of {}", format::count(ended.runs), format::plural(result.totals.impact.runs, "run"));
    Some(Judgement {
        text: "no client fails for good".to_owned(),
        causes: Vec::new(),
        subject: Some(Subject::Impact),
        line: 0,
        case: failed_run(&plan.label, result, Some(ended.seed)),
        on: if plan.label.is_empty() { Vec::new() } else { vec![plan.label.clone()] },
        status: ExpectationStatus::NotMet,
        sentence: format::sentence(&format!("{client} failed for good{} in {runs}", with(&plan.label))),
        measured: Some(runs),
        cause: None,
    })
}

/// Without a seed any run shows it, such as that something never happens.
fn failed_run(label: &str, result: &VariantResult, seed: Option<u64>) -> Option<FailedRun> {
    let summary = result.summaries().find(|summary| seed.is_none_or(|seed| summary.seed == seed))?;
    Some(FailedRun {
        variant: label.to_owned(),
        seed: summary.seed,
        event_hash: hash_text(summary.trace_hash),
        reproduce: replay_command("report.html", label, summary.seed),
    })
}

fn worse(next: &Answer, best: &Answer) -> bool {
    let weight = |status| match status {
        ExpectationStatus::NotMet => 0,
        ExpectationStatus::Inconclusive => 1,
        ExpectationStatus::Met => 2,
    };
    if next.status != best.status {
        return weight(next.status) < weight(best.status);
    }
    match (next.worst, best.worst) {
        (Some((next, larger_is_worse)), Some((best, _))) => {
            if larger_is_worse {
                next > best
            } else {
                next < best
            }
        }
        _ => false,
    }
}

fn answer(label: &str, index: usize, expectation: &Expectation, result: &VariantResult) -> Answer {
    if result.seeds.iter().all(|seed| matches!(seed, SeedResult::NotRun)) {
        return Answer::new(
            ExpectationStatus::Inconclusive,
            format!("No run finished{}.", with(label)),
            None,
        );
    }
    match &expectation.claim {
        Claim::Holds(guarantee) => holds(label, *guarantee, result),
        Claim::Breaks { guarantee, seeds } => breaks(label, *guarantee, *seeds, result),
        Claim::MayBreak(guarantee) => {
            let tally = tally(*guarantee, result);
            let status = ExpectationStatus::Met;
            let sentence =
                format!("{} was violated{} in {}.", guarantee, with(label), tally.in_seeds(tally.violated));
            Answer::new(status, sentence, Some(tally.share()))
        }
        Claim::Happens(condition) => happens(label, index, condition, result),
        Claim::Condition(condition) => conditional(label, index, condition, result),
    }
}

/// How a guarantee fared over the seeds.
struct Tally {
    seeds: u64,
    tested: u64,
    violated: u64,
    first: Option<u64>,
    first_held: Option<u64>,
    reason: String,
    /// Seeds that could not tell.
    undecided: u64,
}

impl Tally {
    fn in_seeds(&self, count: u64) -> String {
        format!("{} of {}", format::count(count), format::plural(self.seeds, "run"))
    }

    fn undecided(&self, label: &str, guarantee: Guarantee) -> Answer {
        let (seeds, why) = (self.in_seeds(self.undecided), self.reason.trim_end_matches('.'));
        let sentence = format!("{guarantee} is undecided{} in {seeds}: {why}.", with(label));
        Answer::new(ExpectationStatus::Inconclusive, sentence, Some(self.share()))
    }

    fn share(&self) -> String {
        self.in_seeds(self.violated)
    }
}

fn tally(guarantee: Guarantee, result: &VariantResult) -> Tally {
    let mut tally = Tally {
        seeds: 0,
        tested: 0,
        violated: 0,
        first: None,
        first_held: None,
        reason: String::new(),
        undecided: 0,
    };
    for summary in result.summaries() {
        tally.seeds += 1;
        let Some(judged) = summary.judged(guarantee) else { continue };
        match outcome_of(&judged.verdict) {
            Outcome::Broken | Outcome::Allowed => {
                tally.tested += 1;
                tally.violated += 1;
                tally.first = tally.first.or(Some(summary.seed));
            }
            Outcome::Held => {
                tally.tested += 1;
                tally.first_held = tally.first_held.or(Some(summary.seed));
            }
            Outcome::NotTested => match &judged.verdict {
                Verdict::Undecided { reason } => {
                    tally.undecided += 1;
                    tally.reason.clone_from(reason);
                }
                Verdict::NotTested { reason } if tally.undecided == 0 => tally.reason.clone_from(reason),
                _ => {}
            },
        }
    }
    tally
}

fn holds(label: &str, guarantee: Guarantee, result: &VariantResult) -> Answer {
    let tally = tally(guarantee, result);
    let (status, sentence) = match (tally.first, tally.tested) {
        (Some(first), _) => (
            ExpectationStatus::NotMet,
            format!("{guarantee} did not hold{} in {}, first in seed {first}.", with(label), tally.share()),
        ),
        (None, _) if tally.undecided > 0 => return tally.undecided(label, guarantee),
        (None, 0) => (
            ExpectationStatus::NotMet,
            format!("{guarantee} was not tested{}: {}.", with(label), why(guarantee, result, &tally.reason)),
        ),
        (None, tested) => (
            ExpectationStatus::Met,
            format!("{guarantee} held{} in {}.", with(label), tally.in_seeds(tested)),
        ),
    };
    Answer { seed: tally.first, ..Answer::new(status, sentence, Some(tally.share())) }
}

fn breaks(label: &str, guarantee: Guarantee, seeds: Seeds, result: &VariantResult) -> Answer {
    let tally = tally(guarantee, result);
    let needed = match seeds {
        Seeds::Some => 1,
        Seeds::Every => tally.seeds.max(1),
    };
    let enough = tally.violated >= needed;
    if !enough && tally.violated + tally.undecided >= needed {
        return tally.undecided(label, guarantee);
    }
    let status = if enough { ExpectationStatus::Met } else { ExpectationStatus::NotMet };
    let sentence = match (tally.first, tally.tested) {
        (Some(first), _) => {
            format!("{guarantee} was violated{} in {}, first in seed {first}.", with(label), tally.share())
        }
        (None, 0) => {
            format!("{guarantee} was not tested{}: {}.", with(label), why(guarantee, result, &tally.reason))
        }
        (None, tested) => {
            format!(
                "{guarantee} held{} in {}, but a violation was expected.",
                with(label),
                tally.in_seeds(tested)
            )
        }
    };
    Answer { seed: tally.first_held, ..Answer::new(status, sentence, Some(tally.share())) }
}

/// Why a guarantee has no verdict.
fn why<'a>(guarantee: Guarantee, result: &VariantResult, reason: &'a str) -> &'a str {
    match reason.trim_end_matches('.') {
        "" if result.summaries().next().is_none() => "no run finished",
        "" => guarantee.why_untested(),
        reason => reason,
    }
}

/// The promises of a variant that broke without an expectation that speaks of them.
fn unspoken(scenario: &Scenario, result: &VariantResult) -> Vec<Judgement> {
    let label = &scenario.variants[result.variant].label;
    let broken = guarantees(result).into_iter().filter(|verdict| verdict.outcome == Outcome::Broken);
    broken
        .filter_map(|verdict| {
            let guarantee = Guarantee::named(&verdict.guarantee)?;
            if spoken_of(scenario, result.variant, guarantee) {
                return None;
            }
            let share = tally(guarantee, result).in_seeds(verdict.with_outcome().seeds);
            let first = verdict.first_seed.map_or_else(String::new, |seed| format!(", first in seed {seed}"));
            Some(Judgement {
                text: format!("holds {guarantee} (promised by the settings)"),
                causes: vec![Cause::Promise { name: verdict.guarantee.clone() }],
                subject: Some(Subject::Guarantee(verdict.guarantee.clone())),
                line: 0,
                case: failed_run(label, result, verdict.first_seed),
                on: if label.is_empty() { Vec::new() } else { vec![label.clone()] },
                status: ExpectationStatus::NotMet,
                sentence: format!(
                    "{guarantee} was broken{} in {share}{first}, although the settings promise it.",
                    with(label)
                ),
                measured: Some(share),
                cause: None,
            })
        })
        .collect()
}
