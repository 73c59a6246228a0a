//! The first sentences: what came out, why, and whether it was expected. Page and terminal share them.
//!
//! They answer the question that was asked, the most urgent first: an expectation that is not met, with its case; a
//! promise that broke; of several variants, which is the one to take and at what price; sends that failed for long; what a
//! setting allowed; and only then that everything held. Whichever leads, every violated guarantee is named with its cause.

use std::fmt;

use crate::artifact::{
    Expectation, ExpectationStatus, FailedRun, GuaranteeVerdict, LongestOutage, Outcome, Refusal,
    RunArtifact, TransactionFigures, Variant,
};
use crate::comparison::{Answer, Comparison, compare};
use crate::sends::{FAILED_MIN, because, failed_of, failed_share, main_refusal};
use crate::variant::{ATOMIC, FIRST_QUESTION, OUTAGE_MIN, SKIPPED, by_retention, with};
use crate::{Cause, backlog, catch_up, costs, format, readers, throughput, violations};

/// The first word of a headline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Word {
    /// Variants are compared.
    Answer,
    /// An expectation is not met.
    Unexpected,
    /// A guarantee that the settings promise was violated.
    Broken,
    /// Many sends or transactions failed.
    Unavailable,
    /// The run cannot tell.
    Undecided,
    /// A guarantee was violated, and the settings allow that.
    Allowed,
    /// Consumer groups do not keep up.
    TooSlow,
    /// Every tested guarantee held.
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

/// What precedes the problems that the lead does not mention.
const ALSO: &str = "Also: ";

/// What is said first.
struct Lead {
    outcome: Outcome,
    word: Word,
    sentence: String,
    cause: String,
}

/// The headline of a run.
#[must_use]
pub fn headline(artifact: &RunArtifact) -> Headline {
    let comparison = compare(artifact);
    let answer = match &comparison {
        Some(Comparison::Answer(answer)) => Some(answer),
        Some(Comparison::Tie(_)) | None => None,
    };
    let lead = unexpected(artifact)
        .or_else(|| worst(artifact, Outcome::Broken))
        .or_else(|| too_short(artifact))
        .or_else(|| compared(artifact, answer?))
        .or_else(|| lost(artifact))
        .or_else(|| uncommitted(artifact))
        .or_else(|| unavailable(artifact))
        .or_else(|| worst(artifact, Outcome::Allowed))
        .or_else(|| nothing_written(artifact))
        .or_else(|| no_fault(artifact))
        .or_else(|| losses_unknown(artifact))
        .unwrap_or_else(|| nothing_happened(artifact));
    let recommended =
        answer.filter(|_| lead.word == Word::Answer).and_then(|answer| answer.recommended.clone());
    let mut also = also(artifact, &lead, answer);
    if [Word::Allowed, Word::Unavailable, Word::TooSlow, Word::Held].contains(&lead.word) {
        match comparison {
            Some(Comparison::Answer(answer)) => also.extend([answer.sentence, answer.details]),
            Some(Comparison::Tie(sentence)) if lead.word == Word::Held => also.push(sentence),
            Some(Comparison::Tie(_)) | None => {}
        }
    }
    let lead = with_sites(artifact, lead, &mut also);
    let (expected, as_expected) = expected(artifact);
    let Lead { outcome, word, sentence, cause } = lead;
    let mut said = Vec::new();
    let [sentence, cause, also, expected] =
        [sentence, cause, also.join(" "), expected].map(|text| without_repeats(&text, &mut said));
    Headline {
        outcome,
        glyph: outcome.glyph(),
        word,
        sentence,
        recommended,
        cause,
        also,
        expected,
        as_expected,
    }
}

/// The loss of a site leads, unless something is graver or variants are compared.
fn with_sites(artifact: &RunArtifact, lead: Lead, also: &mut Vec<String>) -> Lead {
    let Some((loss, rest)) = crate::sites::sentences(artifact) else { return lead };
    match loss.clone().filter(|_| [Word::Allowed, Word::Held].contains(&lead.word)) {
        None => {
            also.splice(..0, loss.into_iter().chain(Some(rest).filter(|rest| !rest.is_empty())));
            lead
        }
        Some(sentence) => {
            let is_told = |(_, verdict): (_, &GuaranteeVerdict)| crate::sites::explains(verdict);
            if lead.word == Word::Allowed && !leading_verdict(artifact, Outcome::Allowed).is_some_and(is_told)
            {
                also.splice(..0, [lead.sentence.clone(), lead.cause.clone()]);
            }
            Lead { sentence, cause: rest, ..lead }
        }
    }
}

/// What the lead leaves out: other violations, failed sends, and consumers in trouble.
fn also(artifact: &RunArtifact, lead: &Lead, answer: Option<&Answer<'_>>) -> Vec<String> {
    let word = lead.word;
    let mut named: Vec<(&str, Outcome)> = Vec::new();
    let led_with = match word {
        Word::Unexpected => first_unmet(artifact).and_then(|(_, violated)| violated),
        Word::Broken | Word::Allowed => leading_verdict(artifact, lead.outcome),
        _ => None,
    };
    named.extend(led_with.map(|(_, verdict)| (verdict.guarantee.as_str(), verdict.outcome)));
    let mut problems = Vec::new();
    if let Some(answer) = answer.filter(|_| word == Word::Answer) {
        named.extend(answer.named.iter().map(|id| (*id, Outcome::Allowed)));
    } else {
        let gravest = [Outcome::Broken, Outcome::Allowed].map(|outcome| leading_verdict(artifact, outcome));
        for (variant, verdict) in gravest.into_iter().flatten() {
            if !named.contains(&(verdict.guarantee.as_str(), verdict.outcome)) {
                named.push((&verdict.guarantee, verdict.outcome));
                problems.push(happened(artifact, variant, verdict));
            }
        }
    }
    problems.extend(violations::besides(artifact, &named));
    if [Word::Unexpected, Word::Broken, Word::Allowed].contains(&word) {
        let failed = uncommitted(artifact).or_else(|| unavailable(artifact));
        problems.extend(failed.into_iter().flat_map(|failed| [failed.sentence, failed.cause]));
    }
    if word == Word::Unexpected && lead.cause.is_empty() {
        problems.push(waits(artifact));
    }
    problems.retain(|text| !lead.cause.contains(text));
    let mut also = problems;
    if let Some(first) = also.first_mut() {
        first.insert_str(0, ALSO);
    }
    let is_held = word == Word::Held || word == Word::Answer && all_held(artifact);
    also.extend(undecided(artifact).filter(|_| is_held));
    let unknown = losses_unknown(artifact).filter(|_| [Word::Allowed, Word::Unavailable].contains(&word));
    also.extend(unknown.map(|unknown| unknown.sentence));
    // A member that gave up stays away until somebody starts it again.
    also.extend(readers::gave_up(artifact, &lead.cause));
    // A group that cannot keep up is news whatever else went wrong.
    also.extend(readers::too_slow(artifact).filter(|_| word != Word::Answer));
    also.extend(catch_up::sentence(artifact));
    also.extend(crate::streams::dropped_late(artifact).filter(|_| word != Word::Answer));
    also.extend(throughput::limit_reached(artifact));
    also
}

/// The text without the sentences that were `said` before, to which its own are added.
fn without_repeats(text: &str, said: &mut Vec<String>) -> String {
    let is_new = |sentence: &&str| {
        let sentence = sentence.trim().trim_start_matches(ALSO).to_owned();
        let is_new = !said.contains(&sentence);
        said.push(sentence);
        is_new
    };
    text.split_inclusive(". ").filter(is_new).collect::<String>().trim().to_owned()
}

/// What held says nothing of a guarantee for which the run was too short.
fn undecided(artifact: &RunArtifact) -> Option<String> {
    artifact.variants.iter().find_map(|variant| {
        let verdict = variant.verdicts.iter().find(|verdict| verdict.undecided > 0)?;
        let (some, all) = (format::count(verdict.undecided), format::plural(variant.seeds, "run"));
        Some(format!("But {} is undecided in {some} of {all}{}.", verdict.guarantee, with(variant)))
    })
}

/// Not every acknowledged record could be looked for, and no other was lost.
fn losses_unknown(artifact: &RunArtifact) -> Option<Lead> {
    artifact.variants.iter().find_map(|variant| {
        let verdict = variant
            .verdict(FIRST_QUESTION)
            .filter(|it| it.undecided > 0 && it.outcome == Outcome::NotTested)?;
        let (some, all) = (format::count(verdict.undecided), format::plural(variant.seeds, "run"));
        let sentence = format!(
            "In {some} of {all}{} it is unknown whether acknowledged records were lost, because {}.",
            with(variant),
            verdict.explanation
        );
        Some(Lead { outcome: Outcome::NotTested, word: Word::Undecided, sentence, cause: waits(artifact) })
    })
}

/// The first expectation that is not met: the gravest is a promise that broke, then the order is that of the file. With it the verdict
/// that it speaks of, if that guarantee was violated.
#[must_use]
pub fn first_unmet(artifact: &RunArtifact) -> Option<(&Expectation, Option<(&Variant, &GuaranteeVerdict)>)> {
    let missed = || artifact.expectations.iter().filter(|one| one.status == ExpectationStatus::NotMet);
    let about = |expectation: &Expectation| {
        let names = |guarantee: &str| match expectation.promise() {
            Some(promise) => promise == guarantee,
            None => expectation.text.split([' ', '(', ')']).any(|word| word == guarantee),
        };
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

fn unexpected(artifact: &RunArtifact) -> Option<Lead> {
    let (first, case) = first_unmet(artifact)?;
    let cause = case.map_or_else(
        || why_failed(artifact, first).unwrap_or_else(|| why_slow(artifact, first)),
        |(variant, verdict)| {
            // The sentence of an expectation counts seeds.
            let number = match counts_records(verdict) {
                true => format!("{} ", happened(artifact, variant, verdict)),
                false => String::new(),
            };
            let example = verdict.examples.first().filter(|example| !verdict.explanation.contains(*example));
            match example {
                Some(example) => {
                    format!("{number}{} First case: {}.", verdict.explanation, example.trim_end_matches('.'))
                }
                None => format!("{number}{}", verdict.explanation),
            }
        },
    );
    Some(Lead { outcome: Outcome::Broken, word: Word::Unexpected, sentence: first.sentence.clone(), cause })
}

/// Why a bound on failed or acknowledged sends was missed; `None` for other expectations, and if no send failed.
fn why_failed(artifact: &RunArtifact, missed: &Expectation) -> Option<String> {
    missed.text.split([' ', '(', ')', '=', '<', '>']).find(|word| ["failed", "acked"].contains(word))?;
    let is_meant = |variant: &&Variant| match &missed.case {
        Some(case) => case.variant == variant.label,
        None => missed.on.is_empty() || missed.on.contains(&variant.label),
    };
    let worst = artifact.variants.iter().filter(is_meant).max_by_key(|one| failed_of(&one.figures).0)?;
    let outage = worst.figures.longest_outage.as_ref().filter(|outage| length(outage) >= OUTAGE_MIN);
    let outage = outage.map_or_else(String::new, |outage| format!(" {}", stopped(outage)));
    (failed_of(&worst.figures).0 > 0).then(|| format!("{}{outage}", failures(worst)))
}

/// Why a bound on a time or a lag was missed; empty for other expectations.
fn why_slow(artifact: &RunArtifact, missed: &Expectation) -> String {
    let says = |words: &[&str]| words.iter().any(|word| missed.text.contains(word));
    if let Some(alarms) = missed.cause.as_ref().filter(|_| missed.text.starts_with("slow ")) {
        return alarms.clone();
    }
    if !says(&["(produce)", "(end-to-end)", "rto(", "unavailable(", "lag(", "catch-up(", "-per-second"]) {
        return String::new();
    }
    let (waits, is_about_a_part) = (waits(artifact), says(&[" of ", " during ", " outside faults"]));
    match &missed.cause {
        // What others waited for, or at other times, would pass for the reason.
        Some(cause) if is_about_a_part || waits.is_empty() => cause.clone(),
        Some(cause) => format!("{cause} {waits}"),
        None if is_about_a_part && !waits.is_empty() => {
            let variants = if artifact.variants.len() > 1 { ", of all variants" } else { "" };
            format!("Over the whole run and all clients{variants}: {waits}")
        }
        None => waits,
    }
}

/// The guarantee that was hit most, of those with this outcome.
fn worst(artifact: &RunArtifact, outcome: Outcome) -> Option<Lead> {
    let (variant, verdict) = leading_verdict(artifact, outcome)?;
    let word = if outcome == Outcome::Broken { Word::Broken } else { Word::Allowed };
    let (sentence, cause) = (
        happened(artifact, variant, verdict),
        format!("{}{}", verdict.explanation, elsewhere(artifact, (variant, verdict))),
    );
    Some(Lead { outcome, word, sentence, cause })
}

/// ` It also happened in 2 other variants, least often with acks=all: 12 times.`, or with which it did not.
fn elsewhere(artifact: &RunArtifact, (variant, verdict): (&Variant, &GuaranteeVerdict)) -> String {
    let alike =
        |one: &&GuaranteeVerdict| one.guarantee == verdict.guarantee && one.outcome == verdict.outcome;
    let others = artifact.variants.iter().filter(|one| one.label != variant.label);
    let others: Vec<(&Variant, u64)> = others
        .filter_map(|one| Some((one, one.verdicts.iter().find(alike)?.with_outcome().occurrences)))
        .collect();
    let Some((least, times)) = others.iter().min_by_key(|(_, times)| *times) else {
        let held =
            |one: &GuaranteeVerdict| one.guarantee == verdict.guarantee && one.outcome == Outcome::Held;
        let spared = artifact.variants.iter().filter(|one| one.verdicts.iter().any(held));
        let spared: Vec<&str> = spared.map(|one| one.label.as_str()).collect();
        return match spared.len() {
            1..=3 if verdict.outcome == Outcome::Allowed => {
                format!(" It did not happen with {}.", spared.join(" or "))
            }
            _ => String::new(),
        };
    };
    let (number, least_often) = match others.len() {
        1 => ("1 other variant".to_owned(), ""),
        more => (format!("{} other variants", format::count(more as u64)), "least often "),
    };
    format!(
        " It also happened in {number}, {least_often}with {}: {}.",
        least.label,
        format::plural(*times, "time")
    )
}

/// Lost records, and transactions of which a part counts, weigh more than sends that failed: nobody is told of them.
fn lost(artifact: &RunArtifact) -> Option<Lead> {
    let (_, verdict) = leading_verdict(artifact, Outcome::Allowed)?;
    let is_loss = verdict.guarantee == FIRST_QUESTION && !by_retention(verdict);
    let is_torn = verdict.guarantee == ATOMIC;
    worst(artifact, Outcome::Allowed).filter(|_| is_loss || is_torn)
}

/// Without one acknowledged record a run says nothing about the settings, whatever held.
fn nothing_written(artifact: &RunArtifact) -> Option<Lead> {
    let mut variants = artifact.variants.iter();
    let first = artifact.variants.first()?;
    // Who wanted to write and could not is unavailable: that is an answer.
    let has_tried = |variant: &Variant| failed_of(&variant.figures).1 > 0;
    if variants.any(has_tried) {
        return None;
    }
    let verdict = first.verdict(FIRST_QUESTION)?;
    let cause = artifact.warnings.first().map_or_else(
        || format::sentence(&verdict.explanation),
        |warning| format!("A warning may explain why: {}.", warning.text.trim_end_matches('.')),
    );
    let what = match artifact.variants.iter().all(|variant| variant.seeds == 0) {
        true => "No run finished",
        false => "Nothing was written",
    };
    let text = format!("{what}: this run says nothing about the settings.");
    Some(Lead { outcome: Outcome::NotTested, word: Word::NotTested, sentence: text, cause })
}

/// Where no fault ever fired that was asked for, nothing is tested, whatever held.
fn no_fault(artifact: &RunArtifact) -> Option<Lead> {
    let fired = artifact.variants.iter().any(|variant| !variant.figures.recovery_times.is_empty());
    let first = artifact.not_tested.iter().find(|one| !one.causes.is_empty()).filter(|_| !fired)?;
    let sentence =
        format!("{} never fired: {}.", format::sentence(&first.what).trim_end_matches('.'), first.reason);
    let cause = "The guarantees were not tested against this fault.".to_owned();
    Some(Lead { outcome: Outcome::NotTested, word: Word::NotTested, sentence, cause })
}

/// Of several variants, which to use, and at what cost.
fn compared(artifact: &RunArtifact, answer: &Answer<'_>) -> Option<Lead> {
    if !answer.comes_first || no_fault(artifact).is_some() || is_overloaded(artifact) {
        return None;
    }
    let outcome = if answer.is_clean { Outcome::Held } else { Outcome::Allowed };
    let held = if all_held(artifact) { held(artifact) } else { String::new() };
    let cause = format!("{} {held}", answer.details);
    Some(Lead { outcome, word: Word::Answer, sentence: answer.sentence.clone(), cause })
}

/// Whether no guarantee was violated in any variant.
fn all_held(artifact: &RunArtifact) -> bool {
    [Outcome::Broken, Outcome::Allowed]
        .into_iter()
        .all(|outcome| leading_verdict(artifact, outcome).is_none())
}

/// Whether every variant has a consumer group with more work than it can do.
fn is_overloaded(artifact: &RunArtifact) -> bool {
    artifact
        .variants
        .iter()
        .all(|variant| readers::behind(variant).is_some_and(|(group, _)| group.overload.is_some()))
}

/// The run ended while sends were waiting and nothing could be said yet: that is no answer about the settings.
fn too_short(artifact: &RunArtifact) -> Option<Lead> {
    let cut_off = |variant: &Variant| {
        let refusals = &variant.figures.refusals;
        refusals.first().is_some_and(|refusal| refusal.is(&Cause::RunEnded))
    };
    let variant = artifact.variants.iter().find(|variant| cut_off(variant))?;
    let verdict = variant.verdict("recovers").filter(|verdict| verdict.undecided > 0)?;
    let (failed, all) = failed_of(&variant.figures);
    let sentence = format!(
        "The run is too short to judge: it ended while {} of sends were still waiting for a response.",
        format::share(failed, all)
    );
    let cause = format::sentence(&verdict.explanation);
    Some(Lead { outcome: Outcome::NotTested, word: Word::Undecided, sentence, cause })
}

/// Whether clients died with sends under way, while no send failed and no partition was down.
fn only_clients_died(variant: &Variant) -> bool {
    let figures = &variant.figures;
    matches!(figures.refusals.as_slice(), [only] if only.is(&Cause::ClientDied))
        && figures.longest_outage.as_ref().is_none_or(|outage| length(outage) < OUTAGE_MIN)
}

/// `12 % of sends failed with acks=all: NOT_ENOUGH_REPLICAS.`
fn failures(variant: &Variant) -> String {
    let figures = &variant.figures;
    let (failed, all) = failed_of(figures);
    let why = main_refusal(figures).map_or_else(String::new, because);
    let did = if figures.failed == 0 || figures.failed < figures.unknown / 2 {
        "had an unknown outcome"
    } else {
        "failed"
    };
    format!("{} of sends {did}{}{why}.", format::share(failed, all), with(variant))
}

/// Sends that failed are no success, even if every guarantee held.
fn unavailable(artifact: &RunArtifact) -> Option<Lead> {
    let variants = artifact.variants.iter().filter(|variant| !only_clients_died(variant));
    let worst = variants.max_by_key(|variant| failed_share(&variant.figures))?;
    let figures = &worst.figures;
    if failed_share(figures) < FAILED_MIN {
        return None;
    }
    // Whoever was counted out of its group may not write any more: others do its work again.
    let is_fenced = |refusal: &Refusal| {
        ["UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION"].iter().any(|code| refusal.has_error(code))
    };
    if main_refusal(figures).is_some_and(is_fenced) {
        return None;
    }
    let sentence = failures(worst);
    let outage = figures.longest_outage.as_ref().filter(|outage| length(outage) >= OUTAGE_MIN);
    let cause = outage.map_or_else(String::new, stopped);
    Some(Lead { outcome: Outcome::Allowed, word: Word::Unavailable, sentence, cause })
}

/// Transactions that are not committed are no success, even if every record in them was acknowledged.
fn uncommitted(artifact: &RunArtifact) -> Option<Lead> {
    let (variant, counts) = worst_transactions(artifact)?;
    let ended = format::total([counts.committed, counts.failed]);
    if counts.failed.saturating_mul(2) < ended {
        return None;
    }
    let cause = "Consumers with isolation.level=read_committed never see their records.".to_owned();
    let sentence = not_committed(variant, counts);
    Some(Lead { outcome: Outcome::Allowed, word: Word::Unavailable, sentence, cause })
}

/// `9 of 42 transactions were not committed: they took longer than transaction.timeout.ms=2000.`
fn not_committed(variant: &Variant, counts: &TransactionFigures) -> String {
    let all = format::plural(format::total([counts.committed, counts.failed]), "transaction");
    let which = match counts.committed {
        0 => format!("None of {all} was committed"),
        _ => format!("{} of {all} were not committed", format::count(counts.failed)),
    };
    let why = counts.why.as_ref().map_or_else(String::new, |why| format!(": {why}"));
    format!("{which}{}{why}.", with(variant))
}

/// The variant with the largest share of transactions that failed.
fn worst_transactions(artifact: &RunArtifact) -> Option<(&Variant, &TransactionFigures)> {
    let found = artifact.variants.iter().filter_map(|one| Some((one, one.figures.transactions.as_ref()?)));
    let share = |counts: &TransactionFigures| {
        let ended = u128::from(format::total([counts.committed, counts.failed]));
        (u128::from(counts.failed) * 1_000).checked_div(ended).unwrap_or(0)
    };
    found.filter(|(_, counts)| counts.failed > 0).max_by_key(|(_, counts)| share(counts))
}

fn length(outage: &LongestOutage) -> u64 {
    outage.end_ns.saturating_sub(outage.start_ns)
}

fn stopped(outage: &LongestOutage) -> String {
    let fault = outage.fault.as_ref().map_or_else(String::new, |fault| format!(" after fault {fault}"));
    let time = format::duration(length(outage));
    let setting = outage.setting.as_ref();
    // Where machines were down no setting decides; a sentence says what its setting does.
    let are_settings = outage.causes.iter().all(|cause| cause.setting_name().is_some());
    let setting = setting.map_or_else(String::new, |what| match are_settings {
        true => format!(", determined by {what}"),
        false => format!(": {what}"),
    });
    format!("{} was unavailable for writes for {time}{fault} (seed {}){setting}.", outage.who, outage.seed)
}

/// `7.0 % of sends had an unknown outcome: the client died.`
fn died_with_their_clients(artifact: &RunArtifact) -> Option<String> {
    let variants = artifact.variants.iter().filter(|variant| only_clients_died(variant));
    let worst = variants.max_by_key(|variant| failed_share(&variant.figures))?;
    (failed_share(&worst.figures) >= FAILED_MIN).then(|| failures(worst))
}

/// A client that waited far longer than any partition was down: a partition has no outage while another client writes to it.
fn left_out(artifact: &RunArtifact) -> Option<String> {
    let all = artifact.variants.iter().filter_map(|one| {
        let of_partitions = one.figures.longest_outage.as_ref().map_or(0, length);
        let outage = one.figures.costs.longest_client_outage.as_ref()?;
        (length(outage) >= of_partitions.saturating_mul(2).max(3 * OUTAGE_MIN)).then_some((one, outage))
    });
    let (variant, outage) = all.max_by_key(|(_, one)| length(one))?;
    let time = format::duration(length(outage));
    Some(format!("Client {} could not write for {time}{} (seed {}).", outage.who, with(variant), outage.seed))
}

/// Replication that is too slow for the load. Nothing else need show it: with fewer copies writes and reads are faster.
fn out_of_sync(artifact: &RunArtifact) -> Option<String> {
    let all = artifact
        .variants
        .iter()
        .filter_map(|one| Some((one, one.figures.costs.longest_out_of_sync.as_ref()?)));
    let (variant, time) =
        all.filter(|(_, time)| length(time) >= OUTAGE_MIN).max_by_key(|(_, time)| length(time))?;
    Some(format!(
        "Replication was too slow{}: without any fault, a follower of {} was out of the ISR for {} (seed \
         {}), so the partition was under-replicated.",
        with(variant),
        time.who,
        format::duration(length(time)),
        time.seed
    ))
}

/// What somebody had to wait for although everything held: a partition that could not be written, or a group that stood still, or
/// missed a dead member, for much longer than that.
fn waits(artifact: &RunArtifact) -> String {
    let figures = || artifact.variants.iter().map(|variant| &variant.figures);
    let outage =
        figures().filter_map(|figures| figures.longest_outage.as_ref()).max_by_key(|one| length(one));
    let outage = outage.filter(|outage| length(outage) >= OUTAGE_MIN);
    let least = outage.map_or(3 * OUTAGE_MIN, |outage| length(outage).saturating_mul(2));
    let uncommitted =
        worst_transactions(artifact).filter(|(_, counts)| counts.failed >= counts.committed / 20);
    let uncommitted = uncommitted.map(|(variant, counts)| not_committed(variant, counts));
    // Too few to lead, but a setting gave them up: that is worth a sentence.
    let given_up = artifact.variants.iter().filter_map(|variant| {
        let refusal = main_refusal(&variant.figures).filter(|refusal| refusal.has_setting("retries"))?;
        let (failed, _) = failed_of(&variant.figures);
        let sends = format::plural(failed, "send");
        let text = format!("{sends} failed or had an unknown outcome{}: {}.", with(variant), refusal.why);
        (failed_share(&variant.figures) < FAILED_MIN).then_some((failed, text))
    });
    let given_up = given_up.max_by_key(|(failed, _)| *failed).map(|(_, text)| text);
    let slow = artifact.variants.iter().filter_map(|variant| {
        let unsent = variant.figures.transactions.as_ref()?.unsent;
        let text = format!(
            "Producers left {} unsent{}: they run one transaction at a time, which is too slow for the load.",
            format::plural(unsent, "record"),
            with(variant)
        );
        (unsent > 0).then_some((unsent, text))
    });
    let slow = slow.reduce(|best, next| if next.0 > best.0 { next } else { best }).map(|(_, text)| text);
    outage
        .map(stopped)
        .into_iter()
        .chain(left_out(artifact))
        .chain(out_of_sync(artifact))
        .chain(costs::slowed(artifact))
        .chain(backlog::falls_behind(artifact))
        .chain(backlog::outlasts_an_outage(artifact))
        .chain(given_up)
        .chain(died_with_their_clients(artifact))
        .chain(uncommitted)
        .chain(slow)
        .chain(readers::deserted(artifact, least))
        .chain(readers::gave_up(artifact, ""))
        .chain(readers::longest_wait(artifact, least))
        .chain(readers::too_slow(artifact))
        .chain(catch_up::sentence(artifact))
        .chain(throughput::highest(artifact))
        .chain(readers::repeated(artifact))
        .collect::<Vec<_>>()
        .join(" ")
}

/// The verdict of that outcome with the most affected seeds; losses before anything else.
fn leading_verdict(artifact: &RunArtifact, outcome: Outcome) -> Option<(&Variant, &GuaranteeVerdict)> {
    let mut best: Option<(&Variant, &GuaranteeVerdict)> = None;
    for variant in &artifact.variants {
        for verdict in variant.verdicts.iter().filter(|verdict| verdict.outcome == outcome) {
            let rank = |verdict: &GuaranteeVerdict| {
                (
                    verdict.guarantee == FIRST_QUESTION && !by_retention(verdict),
                    // That old records go is what was asked for; that a group had not read them is news.
                    // The jumps of a single reader say less than the number of records.
                    verdict.guarantee != FIRST_QUESTION
                        && !(verdict.guarantee == "no-skipped-records" && by_retention(verdict)),
                    verdict.with_outcome().seeds,
                    verdict.with_outcome().occurrences,
                )
            };
            if best.is_none_or(|(_, leader)| rank(verdict) > rank(leader)) {
                best = Some((variant, verdict));
            }
        }
    }
    best
}

/// "412 acknowledged records were lost with acks=1, in 12 of 40 runs."
fn happened(artifact: &RunArtifact, variant: &Variant, verdict: &GuaranteeVerdict) -> String {
    let (with, affected) = (with(variant), verdict.with_outcome());
    let seeds = format!("in {} of {}", format::count(affected.seeds), format::plural(variant.seeds, "run"));
    let allowed = match verdict.outcome {
        Outcome::Allowed => violations::allowed(verdict.allowing()),
        _ => String::new(),
    };
    if verdict.guarantee == FIRST_QUESTION {
        let were = if affected.occurrences == 1 { "was" } else { "were" };
        let records = format::plural(affected.occurrences, "acknowledged record");
        let lost = if by_retention(verdict) { "deleted" } else { "lost" };
        return format!("{records} {were} {lost}{with}, {seeds}{allowed}.");
    }
    if verdict.guarantee == SKIPPED {
        let records = format::plural(affected.occurrences, "record");
        let were = if affected.occurrences == 1 { "was" } else { "were" };
        return format!("{records} {were} skipped by consumer groups{with}, {seeds}{allowed}.");
    }
    let title = violations::title(artifact, &verdict.guarantee);
    let times = format::plural(affected.occurrences, "time");
    let did = if verdict.outcome == Outcome::Broken { "was broken" } else { "did not hold" };
    format!("“{title}” {did} {times}{with}, {seeds}{allowed}.")
}

/// Whether each case of this guarantee is a record.
fn counts_records(verdict: &GuaranteeVerdict) -> bool {
    [FIRST_QUESTION, SKIPPED].contains(&verdict.guarantee.as_str())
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
        text.push_str(&format!(
            " No record was lost here, but {setting} does not guarantee this. The guarantee requires \
             acks=all, min.insync.replicas=2 with a replication factor of at least 2, and \
             unclean.leader.election.enable=false."
        ));
    }
    text
}

/// The sentence of a run in which nothing went wrong, or in which nothing was seen.
fn nothing_happened(artifact: &RunArtifact) -> Lead {
    let mut verdicts = artifact.variants.iter().flat_map(|variant| &variant.verdicts);
    if !verdicts.any(|verdict| verdict.outcome == Outcome::Held) {
        let why = artifact.not_tested.first().map_or_else(
            || "Nothing was observed that could have broken a guarantee.".to_owned(),
            |first| format::sentence(&format!("{}: {}", first.what, first.reason)),
        );
        let text = "No guarantee was tested: this run proves nothing.".to_owned();
        return Lead { outcome: Outcome::NotTested, word: Word::NotTested, sentence: text, cause: why };
    }
    let text = held(artifact);
    let bound = artifact.variants.iter().map(|variant| variant.seeds).min().unwrap_or(0);
    let each = if artifact.variants.len() > 1 { " per variant" } else { "" };
    let cause = match bound {
        1 => format!("One run{each} proves little: use more seeds before you decide."),
        _ => format!(
            "After {}{each} without a failure, the failure rate could still be up to {} (95 % confidence).",
            format::plural(bound, "run"),
            format::failure_rate_max(bound)
        ),
    };
    let cause = format!("{} {cause}", waits(artifact)).trim_start().to_owned();
    if is_overloaded(artifact) {
        let who =
            if artifact.variants.len() > 1 { "No variant keeps" } else { "A consumer group does not keep" };
        let sentence = format!("{who} up with the producers.");
        return Lead {
            outcome: Outcome::Allowed,
            word: Word::TooSlow,
            sentence,
            cause: format!("{text} {cause}"),
        };
    }
    Lead { outcome: Outcome::Held, word: Word::Held, sentence: text, cause }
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
