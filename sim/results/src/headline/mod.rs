//! The first sentences: what came out, why, and whether it was expected. Page and terminal share them.
//!
//! An expectation that is not met leads. Otherwise the gravest finding of the [`rule`] does, or the answer to a comparison that
//! accounts for it. Only a run without findings gets a check mark. The [`extent`] follows, and then every other finding.

mod extent;
pub(crate) mod rule;
mod simulated;

pub use simulated::basis;

use std::fmt;

use rule::{Finding, Rank, Scope};

use crate::artifact::{
    Bench, Expectation, ExpectationStatus, FailedRun, GuaranteeVerdict, LeastSearch, Outcome, Product,
    RunArtifact, Subject, Variant,
};
use crate::comparison::{Answer, Comparison, compare};
use crate::sends::{failed_of, failures};
use crate::variant::FIRST_QUESTION;
use crate::{events, format, sites, violations};

/// The first word of a headline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Word {
    /// Variants are compared.
    Answer,
    /// An expectation is not met.
    Unexpected,
    /// A guarantee that the settings promise was violated.
    Broken,
    /// A client failed for good.
    Failed,
    /// A client no longer gets on.
    Stuck,
    /// Sends failed or blocked, or an outage lasted as long as its fault.
    Unavailable,
    /// The run cannot tell.
    Undecided,
    /// A guarantee was violated or records were dropped, and the settings allow that.
    Allowed,
    /// A client or the replication does not keep up.
    TooSlow,
    /// Nothing went wrong.
    Held,
    /// The run proves nothing.
    NotTested,
}

impl fmt::Display for Word {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Word::Answer => "ANSWER",
            Word::Unexpected => "UNEXPECTED",
            Word::Broken => "BROKEN",
            Word::Failed => "FAILED",
            Word::Stuck => "STUCK",
            Word::Unavailable => "UNAVAILABLE",
            Word::Undecided => "UNDECIDED",
            Word::Allowed => "ALLOWED",
            Word::TooSlow => "TOO SLOW",
            Word::Held => "HELD",
            Word::NotTested => "NOT TESTED",
        })
    }
}

/// What the run says in three sentences.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Headline {
    /// The outcome that decides colour and glyph.
    pub outcome: Outcome,
    /// One character: `✖`, `○`, `✔`, `?`.
    pub glyph: &'static str,
    /// What kind of result it is.
    pub word: Word,
    /// With a number and a subject.
    pub sentence: String,
    /// The label of the variant that it is about, if it is about one that did worst.
    pub variant: Option<String>,
    /// What that says to use, if it recommends a variant: `acks=all`.
    pub recommended: Option<String>,
    /// The cause or the price in plain words; empty if there is nothing to explain.
    pub cause: String,
    /// What else happened; empty if nothing.
    pub also: String,
    /// Whether the scenario expected it.
    pub expected: String,
    /// False if an expectation is not met or undecided.
    pub as_expected: bool,
}

impl Word {
    pub(crate) fn outcome(self) -> Outcome {
        match self {
            Word::Unexpected | Word::Broken | Word::Failed => Outcome::Broken,
            Word::Allowed | Word::Stuck | Word::TooSlow | Word::Unavailable => Outcome::Allowed,
            Word::Undecided | Word::NotTested => Outcome::NotTested,
            Word::Answer | Word::Held => Outcome::Held,
        }
    }
}

/// The headline of a run.
#[must_use]
pub fn headline(artifact: &RunArtifact) -> Headline {
    let variants: Vec<&Variant> = artifact.variants.iter().collect();
    let all = Scope { artifact, variants: &variants };
    let (mut findings, comparison, unmet) = (all.findings(), compare(artifact), unexpected(all));
    if let Some(search) = &artifact.least
        && findings.first().is_none_or(|finding| finding.rank != Rank::Broken)
    {
        return of_least(all, search);
    }
    if let Some(Comparison::Answer(answer)) = &comparison
        && unmet.is_none()
        && let Some(headline) = answered(all, answer)
    {
        return headline;
    }
    let lead = unmet.or_else(|| (!findings.is_empty()).then(|| findings.remove(0)));
    let mut rates: Vec<String> =
        artifact.rate_searches().filter(|one| one.is_decided()).map(|one| one.in_full(artifact)).collect();
    let lead = lead.unwrap_or_else(|| match std::mem::take(&mut rates).as_slice() {
        [] => Finding::new(Rank::Undecided, Word::Held, None, &held(artifact)),
        rates => Finding::new(Rank::Undecided, Word::Answer, None, &rates.join(" ")).because(held(artifact)),
    });
    let own = lead.variant.as_slice();
    let scope = Scope { artifact, variants: if own.is_empty() { &variants } else { own } };
    let mut cause = vec![lead.cause.clone()];
    cause.extend(events::costs(artifact).filter(|_| !artifact.is_search()));
    cause.extend(
        sites::worst(scope.variants)
            .and_then(|variant| sites::consequences(variant, lead.rank != Rank::Lost)),
    );
    cause.extend(scope.extent(lead.stop_ns));
    // After a violation, its explanation is what readers need.
    let is_of_sends = findings.iter().any(|it| it.sentence == lead.cause);
    let is_explained = lead.word == Word::Unexpected && !lead.cause.is_empty() && !is_of_sends;
    if lead.verdict.is_none() && lead.rank > Rank::Lost && !is_explained {
        cause.extend(extent::waits(scope));
    }
    cause.extend((lead.word == Word::Held).then(|| confidence(artifact)));
    let named = |finding: &Finding<'_>| finding.verdict.map(|it| (it.guarantee.clone(), it.outcome));
    findings.retain(|it| it.sentence != lead.cause && (it.verdict.is_none() || named(it) != named(&lead)));
    let mut also = others(artifact, &findings, lead.verdict.map(|it| (it.guarantee.as_str(), it.outcome)));
    also.extend(
        rates.into_iter().chain(artifact.least.iter().map(LeastSearch::sentence)).chain(extent::notes(all)),
    );
    match comparison.filter(|_| lead.word.outcome() != Outcome::Broken) {
        Some(Comparison::Answer(answer)) => also.extend([answer.sentence, answer.details]),
        Some(Comparison::Tie(sentence)) if lead.word == Word::Held => also.push(sentence),
        Some(Comparison::Tie(_)) | None => {}
    }
    let headline = Headline::new(artifact, (lead.word, lead.word.outcome()), lead.sentence, &cause, &also);
    Headline { variant: lead.variant.map(|variant| variant.label.clone()), ..headline }
}

impl Headline {
    fn new(
        artifact: &RunArtifact,
        (word, outcome): (Word, Outcome),
        sentence: String,
        cause: &[String],
        also: &[String],
    ) -> Headline {
        let measured = artifact.bench.as_ref().map(|bench| bench.basis(artifact.has_faults()));
        let basis = measured.or_else(|| simulated::sentence(&artifact.run.simulated));
        let cause = &[cause, basis.as_slice()].concat();
        let [cause, also] = [cause, also].map(|all| {
            all.iter().map(|it| it.trim()).filter(|it| !it.is_empty()).collect::<Vec<_>>().join(" ")
        });
        let (expected, as_expected) = expected(artifact);
        Headline {
            outcome,
            glyph: outcome.glyph(),
            word,
            sentence: artifact.scale_label().map(|label| format!("{sentence} {label}")).unwrap_or(sentence),
            variant: None,
            recommended: None,
            cause,
            also,
            expected,
            as_expected,
        }
    }
}

/// The answer to a comparison, unless something has to be said before it. It has a check mark only if its variants earn one.
fn answered(all: Scope<'_, '_>, answer: &Answer<'_>) -> Option<Headline> {
    let artifact = all.artifact;
    let scope = Scope { artifact, variants: &answer.variants };
    let mut findings = scope.findings();
    let is_no_answer =
        |it: &Finding<'_>| [Rank::Ended, Rank::Slow].contains(&it.rank) || it.word == Word::NotTested;
    let has_none =
        |variant: &&Variant| Scope { artifact, variants: &[*variant] }.findings().iter().any(is_no_answer);
    if !answer.comes_first || all.variants.iter().all(has_none) {
        return None;
    }
    let promised = if answer.is_promised { Outcome::Held } else { Outcome::Allowed };
    let outcome = findings.first().map_or(promised, |finding| finding.word.outcome());
    let all_held = violations::leading(all.variants, |it| it.seeds_affected > 0).is_none();
    let cause = [answer.details.clone()]
        .into_iter()
        .chain(scope.extent(None))
        .chain(all_held.then(|| held(artifact)));
    findings.retain(|finding| finding.verdict.is_none() || finding.word != Word::Allowed);
    let mut also = others(artifact, &findings, answer.named.iter().map(|id| (*id, Outcome::Allowed)));
    also.extend(extent::notes(all));
    let headline = Headline::new(
        artifact,
        (Word::Answer, outcome),
        answer.sentence.clone(),
        &cause.collect::<Vec<_>>(),
        &also,
    );
    Some(Headline { recommended: answer.recommended.clone(), ..headline })
}

/// The answer of a search for the least value. What other values have shown is no finding.
fn of_least(all: Scope<'_, '_>, search: &LeastSearch) -> Headline {
    let (artifact, variants) = (all.artifact, all.artifact.deciding_variants());
    let (scope, mut cause) = (Scope { artifact, variants: &variants }, search.reasons());
    let kind = match search.status() {
        ExpectationStatus::Met => (Word::Answer, Outcome::Held),
        ExpectationStatus::NotMet => (Word::Answer, Outcome::Broken),
        ExpectationStatus::Inconclusive => (Word::Undecided, Outcome::NotTested),
    };
    cause.extend(search.least().map(|_| confidence(artifact)));
    let headline = Headline::new(artifact, kind, search.sentence(), &cause, &extent::notes(scope));
    Headline { variant: variants.first().map(|variant| variant.label.clone()), ..headline }
}

/// The gravest reason why a run misses an expectation or its check mark, and whether that is certain or undecided.
#[must_use]
pub fn objection(artifact: &RunArtifact) -> Option<(ExpectationStatus, String)> {
    let variants: Vec<&Variant> = artifact.variants.iter().collect();
    let all = Scope { artifact, variants: &variants };
    let (certain, doubts): (Vec<_>, Vec<_>) =
        all.findings().into_iter().partition(|it| it.rank != Rank::Undecided);
    let told = |status, it: Finding<'_>| (status, format!("{} {}", it.sentence, it.cause).trim().to_owned());
    let undecided = artifact.expectations.iter().find(|one| one.status == ExpectationStatus::Inconclusive);
    (certain.into_iter().next().or_else(|| unexpected(all)).map(|it| told(ExpectationStatus::NotMet, it)))
        .or_else(|| doubts.into_iter().next().map(|it| told(ExpectationStatus::Inconclusive, it)))
        .or_else(|| undecided.map(|one| (one.status, one.sentence.clone())))
}

/// The findings that do not lead, and the violated guarantees that neither they nor the lead have `named`.
fn others<'a>(
    artifact: &RunArtifact,
    findings: &[Finding<'a>],
    named: impl IntoIterator<Item = (&'a str, Outcome)>,
) -> Vec<String> {
    let verdicts = findings.iter().filter_map(|finding| finding.verdict);
    let named: Vec<_> =
        named.into_iter().chain(verdicts.map(|it| (it.guarantee.as_str(), it.outcome))).collect();
    let (of_verdicts, rest): (Vec<_>, Vec<_>) =
        findings.iter().partition(|finding| finding.verdict.is_some());
    let mut all: Vec<String> = of_verdicts.iter().map(|finding| finding.sentence.clone()).collect();
    all.extend(violations::besides(artifact, &named));
    all.extend(rest.iter().flat_map(|finding| [finding.sentence.clone(), finding.cause.clone()]));
    all.first_mut().into_iter().for_each(|first| first.insert_str(0, "Also: "));
    all
}

/// The first expectation that is not met: the gravest is a promise that broke, then the order is that of the file. With it the verdict
/// that it speaks of, if that guarantee was violated.
#[must_use]
pub fn first_unmet(artifact: &RunArtifact) -> Option<(&Expectation, Option<(&Variant, &GuaranteeVerdict)>)> {
    let missed = || artifact.expectations.iter().filter(|one| one.status == ExpectationStatus::NotMet);
    let about = |expectation: &Expectation| {
        let names =
            |guarantee: &str| matches!(&expectation.subject, Some(Subject::Guarantee(id)) if id == guarantee);
        let verdicts = artifact
            .variants
            .iter()
            .filter(|variant| expectation.on.is_empty() || expectation.on.contains(&variant.label));
        let mut verdicts =
            verdicts.flat_map(|variant| variant.verdicts.iter().map(move |verdict| (variant, verdict)));
        verdicts.find(|(_, verdict)| names(&verdict.guarantee) && verdict.seeds_affected > 0)
    };
    let broken =
        missed().find(|one| about(one).is_some_and(|(_, verdict)| verdict.outcome == Outcome::Broken));
    let first = broken.or_else(|| missed().next())?;
    Some((first, about(first)))
}

/// The run that shows the [`first_unmet`] expectation, if the artifact names one.
#[must_use]
pub fn failed_run(artifact: &RunArtifact) -> Option<&FailedRun> {
    first_unmet(artifact)?.0.case.as_ref()
}

/// An expectation of the scenario that is not met. Those about the impact are findings, and lead as such.
fn unexpected<'a>(all: Scope<'_, 'a>) -> Option<Finding<'a>> {
    let (missed, violated) =
        first_unmet(all.artifact).filter(|(it, _)| it.subject != Some(Subject::Impact))?;
    let is_meant = |variant: &&Variant| match &missed.case {
        Some(case) => case.variant == variant.label,
        None => missed.on.is_empty() || missed.on.contains(&variant.label),
    };
    let meant = all.variants.iter().copied().filter(is_meant).max_by_key(|one| failed_of(&one.figures).0);
    let waits = || extent::waits(Scope { variants: meant.as_slice(), ..all }).join(" ");
    let measured = missed.cause.clone().unwrap_or_default();
    let cause = match (violated, &missed.subject) {
        (Some((variant, verdict)), _) => violations::explained(all.artifact, variant, verdict),
        (None, Some(Subject::Sends)) => {
            meant.filter(|it| failed_of(&it.figures).0 > 0).map(failures).unwrap_or_default()
        }
        (None, Some(Subject::Speed)) if !measured.is_empty() => format!("{measured} {}", waits()),
        // What others waited for, or at other times, would pass for the reason.
        (None, Some(Subject::SpeedOfAPart)) if measured.is_empty() && !waits().is_empty() => {
            format!("Over the whole run and all clients: {}", waits())
        }
        _ => measured,
    };
    let finding = Finding::new(
        Rank::Undecided,
        Word::Unexpected,
        violated.map(|(it, _)| it).or(meant),
        &missed.sentence,
    );
    Some(Finding { verdict: violated.map(|(_, verdict)| verdict), ..finding.because(cause) })
}

/// `Every tested guarantee held ...`, and whether the settings promise that no record is lost.
fn held(artifact: &RunArtifact) -> String {
    let verdicts = || artifact.variants.iter().flat_map(|variant| &variant.verdicts);
    let held = verdicts().filter(|verdict| verdict.outcome == Outcome::Held).count() as u64;
    let not_tested = verdicts().filter(|verdict| verdict.outcome == Outcome::NotTested).count() as u64;
    let seeds = format::total(artifact.variants.iter().map(|variant| variant.seeds));
    let acked = format::total(artifact.variants.iter().map(|variant| variant.figures.acked));
    let captured =
        format::total(artifact.variants.iter().filter_map(crate::connectors::total).map(|all| all.captured));
    let (records, changes) =
        (format::plural(acked, "acknowledged record"), format::plural(captured, "captured change"));
    let records = match (acked, captured) {
        (_, 0) => records,
        (0, _) => changes,
        _ => format!("{records} and {changes}"),
    };
    let mut text = format!("Every tested guarantee held for {records} in {}", format::plural(seeds, "run"));
    if not_tested > 0 {
        let counted =
            if artifact.variants.len() == 1 { "guarantees" } else { "guarantees, counted per variant," };
        let verb = if not_tested == 1 { "was" } else { "were" };
        text.push_str(&format!("; {not_tested} of {} {counted} {verb} not tested", held + not_tested));
    }
    text.push('.');
    let luck =
        verdicts().find_map(|verdict| verdict.luck.as_ref().filter(|_| verdict.guarantee == FIRST_QUESTION));
    if let Some(setting) = luck {
        let required = match artifact.bench.as_ref().map(Bench::product).unwrap_or_default() {
            Product::Kafka => {
                "acks=all, min.insync.replicas=2 with a replication factor of at least 2, and \
                 unclean.leader.election.enable=false"
            }
            Product::Redpanda => "acks=all and write.caching=false",
        };
        text.push_str(&format!(
            " No record was lost here, but {setting} does not guarantee this. The guarantee requires {required}."
        ));
    }
    text
}

/// How much it says that nothing went wrong.
fn confidence(artifact: &RunArtifact) -> String {
    let each = if artifact.variants.len() > 1 { " per variant" } else { "" };
    match artifact.variants.iter().map(|variant| variant.seeds).min().unwrap_or(0) {
        _ if artifact.bench.as_ref().is_some_and(|bench| bench.watched) => String::new(),
        1 if artifact.bench.is_some() => {
            format!("One run{each} proves little: use --repeat before you decide.")
        }
        1 => format!("One run{each} proves little: use more seeds before you decide."),
        runs => format!(
            "After {}{each} without a failure, the failure rate could still be up to {} (95 % confidence).",
            format::plural(runs, "run"),
            format::failure_rate_max(runs)
        ),
    }
}

/// The second question.
fn expected(artifact: &RunArtifact) -> (String, bool) {
    let all = artifact.expectations.len();
    if all == 0 {
        return ("The scenario has no explicit expectations.".to_owned(), true);
    }
    let of = |status| artifact.expectations.iter().filter(move |expectation| expectation.status == status);
    let missed = of(ExpectationStatus::NotMet).count();
    let undecided = of(ExpectationStatus::Inconclusive).count();
    if missed > 0 {
        let rest = if undecided == 0 { String::new() } else { format!(", {undecided} undecided") };
        return (format!("Unexpected: {missed} of {all} expectations not met{rest}."), false);
    }
    if let Some(first) = of(ExpectationStatus::Inconclusive).next() {
        return (
            format!("Undecided: {undecided} of {all} expectations could not be decided. {}", first.sentence),
            false,
        );
    }
    let which = match all {
        1 => "the expectation".to_owned(),
        2 => "both expectations".to_owned(),
        _ => format!("all {all} expectations"),
    };
    let are = if all == 1 { "is" } else { "are" };
    (format!("As expected: {which} of the scenario {are} met."), true)
}
