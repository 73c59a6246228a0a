//! The guarantees that were violated, each with its cause, for those that the headline does not lead with.

use crate::Cause;
use crate::artifact::{GuaranteeVerdict, Outcome, RunArtifact, Variant};

/// The most variants that are named.
const NAMED_MAX: usize = 2;

/// The title of a guarantee, or its id if the artifact has none.
pub(crate) fn title<'a>(artifact: &'a RunArtifact, id: &'a str) -> &'a str {
    artifact.guarantee(id).map_or(id, |found| &found.title)
}

/// `; acks=1 allows it`; nothing without a cause.
pub(crate) fn allowed(causes: &[Cause]) -> String {
    match causes {
        [] => String::new(),
        [only] => format!("; {only} allows it"),
        [others @ .., last] => format!("; {} and {last} allow it", Cause::listed(others)),
    }
}

/// Sentences about every violated guarantee that is not `named` with that outcome. Guarantees that were violated in the same
/// variants, for the same cause, share a sentence.
pub(crate) fn besides(artifact: &RunArtifact, named: &[(&str, Outcome)]) -> Vec<String> {
    let mut seen = named.to_vec();
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    for outcome in [Outcome::Broken, Outcome::Allowed] {
        for verdict in artifact.variants.iter().flat_map(|variant| &variant.verdicts) {
            let id = verdict.guarantee.as_str();
            if verdict.outcome != outcome || seen.contains(&(id, outcome)) {
                continue;
            }
            seen.push((id, outcome));
            let (what, title) = (predicate(artifact, id, outcome), format!("“{}”", title(artifact, id)));
            match groups.iter_mut().find(|(known, _)| *known == what) {
                Some((_, titles)) => titles.push(title),
                None => groups.push((what, vec![title])),
            }
        }
    }
    let sentence = |(what, mut titles): (String, Vec<String>)| {
        let last = titles.pop().unwrap_or_default();
        match titles.is_empty() {
            true => format!("{last} was {what}."),
            false => format!("{} and {last} were {what}.", titles.join(", ")),
        }
    };
    groups.into_iter().map(sentence).collect()
}

/// `violated with acks=1; enable.idempotence=false allows it`
fn predicate(artifact: &RunArtifact, id: &str, outcome: Outcome) -> String {
    let has_it = |variant: &&Variant| variant.verdict(id).is_some_and(|verdict| verdict.outcome == outcome);
    let variants: Vec<&Variant> = artifact.variants.iter().filter(has_it).collect();
    let labels: Vec<&str> = variants.iter().map(|variant| variant.label.as_str()).collect();
    let place = match (labels.len(), artifact.variants.len()) {
        (_, 1) => String::new(),
        (some, all) if some == all => " in every variant".to_owned(),
        (..=NAMED_MAX, _) => format!(" with {}", labels.join(" and with ")),
        (some, all) => format!(" in {some} of {all} variants"),
    };
    let verdicts = variants.iter().filter_map(|variant| variant.verdict(id));
    let causes = Cause::distinct(verdicts.flat_map(GuaranteeVerdict::allowing));
    match outcome {
        Outcome::Broken => format!("broken{place}, although the settings promise it"),

        _ => format!("violated{place}{}", allowed(&causes)),
    }
}
