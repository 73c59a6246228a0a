//! The table of guarantees: one row each, the worst first. A few variants have a column each; of many, those with the same
//! answer stand together.

use std::collections::BTreeMap;

use maud::{Html, html};
use tribunal_results::artifact::{Guarantee, GuaranteeVerdict, Outcome, RunArtifact, Variant};
use tribunal_results::format;

use super::parts::{self, words};
use super::variants::VARIANTS_AS_ROWS_MIN;

/// The table.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let mut rows: Vec<(Outcome, &Guarantee)> =
        artifact.guarantees.iter().map(|guarantee| (worst(artifact, guarantee), guarantee)).collect();
    rows.sort_by_key(|(outcome, _)| *outcome);
    let held_in = |variant: &Variant, guarantee: &Guarantee| {
        let verdict = verdict_of(variant, guarantee);
        verdict.is_some_and(|verdict| verdict.outcome == Outcome::Held && verdict.luck.is_none())
    };
    // A variant without transactions has no verdict about them.
    let does_not_concern =
        |variant: &Variant, guarantee: &Guarantee| verdict_of(variant, guarantee).is_none();
    let is_plain = |guarantee: &Guarantee| {
        artifact.variants.iter().any(|variant| held_in(variant, guarantee))
            && artifact
                .variants
                .iter()
                .all(|variant| held_in(variant, guarantee) || does_not_concern(variant, guarantee))
    };
    let (held, rows): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(_, guarantee)| is_plain(guarantee));
    let everywhere = held.iter().all(|(outcome, _)| *outcome == Outcome::Held);
    let caption = "Guarantees by variant, broken first, then not tested, allowed, held";
    html! {
        section aria-labelledby="guarantees" {
            h2 id="guarantees" { "Guarantees" }
            p.muted {
                "“Allowed” means that the guarantee was violated and a setting permits that. “Not tested” \
                 means that nothing "
                "happened that could have violated it."
            }
            @if rows.is_empty() && held.is_empty() { p { "No guarantee was checked." } }
            @if !rows.is_empty() { (table(artifact, caption, &rows)) }
            @if !held.is_empty() {
                details.together.said {
                    summary {
                        (parts::outcome(Outcome::Held))
                        @if everywhere { " in every variant: " } @else { " in every variant where it applies: " }
                        (held.iter().map(|(_, guarantee)| guarantee.title.to_lowercase()).collect::<Vec<_>>().join("; "))
                    }
                    (table(artifact, "Guarantees that held", &held))
                }
            }
        }
    }
}

fn table(artifact: &RunArtifact, caption: &str, rows: &[(Outcome, &Guarantee)]) -> Html {
    let together = artifact.variants.len() >= VARIANTS_AS_ROWS_MIN;
    let mut columns = vec![words("Guarantee")];
    if together {
        columns.push(words("Verdict and variants"));
    } else {
        columns.extend(artifact.variants.iter().map(|variant| words(parts::variant_name(variant))));
    }
    let body = html! {
        tbody {
            @for (_, guarantee) in rows {
                tr id=(format!("guarantee-{}", guarantee.id)) {
                    th scope="row" { (guarantee.title) br; code.small { (guarantee.id) } }
                    @if together { td { (answers(artifact, guarantee)) } }
                    @else {
                        @for variant in &artifact.variants { td { (cell(verdict_of(variant, guarantee), variant)) } }
                    }
                }
                tr.more { td colspan=(columns.len()) { (details(artifact, guarantee)) } }
            }
        }
    };
    parts::table("guarantees untitled", caption, &columns, &body)
}

fn verdict_of<'a>(variant: &'a Variant, guarantee: &Guarantee) -> Option<&'a GuaranteeVerdict> {
    variant.verdict(&guarantee.id)
}

/// The worst outcome over the variants. A variant without a verdict did not test it.
fn worst(artifact: &RunArtifact, guarantee: &Guarantee) -> Outcome {
    artifact
        .variants
        .iter()
        .map(|variant| verdict_of(variant, guarantee).map_or(Outcome::NotTested, |verdict| verdict.outcome))
        .min()
        .unwrap_or(Outcome::NotTested)
}

/// What several variants have in common: the outcome, and the setting behind it.
type Answer<'a> = (Outcome, Option<&'a str>);

/// Each answer once, the worst first, with its variants.
fn answers(artifact: &RunArtifact, guarantee: &Guarantee) -> Html {
    let mut answers: BTreeMap<Answer<'_>, Vec<(&Variant, Option<&GuaranteeVerdict>)>> = BTreeMap::new();
    for variant in &artifact.variants {
        let verdict = verdict_of(variant, guarantee);
        let outcome = verdict.map_or(Outcome::NotTested, |verdict| verdict.outcome);
        let setting = verdict.and_then(behind);
        answers.entry((outcome, setting)).or_default().push((variant, verdict));
    }
    html! {
        @for ((outcome, setting), variants) in &answers {
            div {
                (parts::outcome(*outcome))
                @if let Some(setting) = setting {
                    @if *outcome == Outcome::Held { ", not promised with " } @else { " by " }
                    code { (setting) }
                }
                ul.small {
                    @for (number, names) in by_number(variants) {
                        li { (names.join("; ")) @if let Some(number) = number { ": " (number) } }
                    }
                }
            }
        }
    }
}

/// The variants by how much was seen in them: those with the same number share a line.
fn by_number<'a>(
    variants: &[(&'a Variant, Option<&GuaranteeVerdict>)],
) -> Vec<(Option<String>, Vec<&'a str>)> {
    let mut lines: Vec<(Option<String>, Vec<&str>)> = Vec::new();
    for (variant, verdict) in variants {
        let number = verdict.map(|verdict| number(verdict, variant));
        match lines.iter_mut().find(|(known, _)| *known == number) {
            Some((_, names)) => names.push(parts::variant_name(variant)),
            None => lines.push((number, vec![parts::variant_name(variant)])),
        }
    }
    lines
}

/// The setting that allows what happened, or because of which nothing is promised.
fn behind(verdict: &GuaranteeVerdict) -> Option<&str> {
    match verdict.outcome {
        Outcome::Broken | Outcome::Allowed => verdict.allowed_by.as_deref(),
        Outcome::Held => verdict.luck.as_deref(),
        Outcome::NotTested => None,
    }
}

/// How much was seen.
fn number(verdict: &GuaranteeVerdict, variant: &Variant) -> String {
    let seeds = format::plural(variant.seeds, "run");
    match verdict.outcome {
        Outcome::Broken | Outcome::Allowed => {
            let affected = verdict.with_outcome();
            format!(
                "{} of {seeds}, {}",
                format::count(affected.seeds),
                format::plural(affected.occurrences, "time")
            )
        }
        Outcome::Held => format!("{} checked", format::count(verdict.checked)),
        Outcome::NotTested if verdict.undecided > 0 => {
            format!("undecided in {} of {seeds}", format::count(verdict.undecided))
        }
        Outcome::NotTested => "nothing observed".to_owned(),
    }
}

/// Outcome and its number.
fn cell(verdict: Option<&GuaranteeVerdict>, variant: &Variant) -> Html {
    let Some(verdict) = verdict else { return parts::outcome(Outcome::NotTested) };
    html! {
        (parts::outcome(verdict.outcome))
        p.small {
            (number(verdict, variant))
            @if let Some(setting) = behind(verdict) {
                br;
                @if verdict.outcome == Outcome::Held { "not promised: " } @else { "by " }
                code { (setting) }
            }
        }
    }
}

/// Definition, what was checked, and examples.
fn details(artifact: &RunArtifact, guarantee: &Guarantee) -> Html {
    html! {
        details {
            summary { "What it means, what was checked, examples" }
            p { (guarantee.definition) }
            p { strong { "Checked: " } (guarantee.how_checked) }
            @for variant in &artifact.variants {
                @if let Some(verdict) = verdict_of(variant, guarantee) { (per_variant(variant, verdict)) }
            }
            @if !guarantee.also_known_as.is_empty() {
                p.small { "Also known as: " (guarantee.also_known_as) }
            }
        }
    }
}

fn per_variant(variant: &Variant, verdict: &GuaranteeVerdict) -> Html {
    html! {
        h3 { (parts::variant_name(variant)) ": " (parts::outcome(verdict.outcome)) }
        p {
            (verdict.explanation) " "
            @if let Some((harm, seed)) = verdict.follows_from.as_ref().zip(verdict.first_seed) {
                "With seed " (seed) " it follows from " (harm) ". "
            }
            @if verdict.checked > 0 { (format::count(verdict.checked)) " " (verdict.checked_what) " checked." }
            @if let Some(seed) = verdict.first_seed {
                " First in seed " (seed)
                @if let Some(at) = verdict.first_at_ns { " at " (format::moment(at)) }
                "."
            }
        }
        @if !verdict.examples.is_empty() {
            ul { @for example in &verdict.examples { li { (example) } } }
            @let shown = verdict.examples.len() as u64;
            @if verdict.occurrences > shown {
                p.small { (shown) " of " (format::count(verdict.occurrences)) " shown." }
            }
        }
    }
}
