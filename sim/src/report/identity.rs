//! Who ran, and how to run it again.

use tribunal_results::artifact::{ExpectationStatus, RunArtifact};
use tribunal_results::{failed_run, first_unmet};
use tribunal_scenario::Scenario;
use tribunal_scenario::expect::Claim;

use crate::campaign::Campaign;
use crate::campaign::verdict::worst;

/// FNV-1a: short, pinned for ever, and enough to tell runs apart in a folder.
fn fnv(parts: &[&str]) -> u64 {
    let bytes = parts.iter().flat_map(|part| part.bytes().chain([0]));
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

/// Eight hexadecimal digits of scenario text, seeds, variants, network and binary.
#[must_use]
pub(super) fn run_id(scenario: &Scenario, campaign: &Campaign, version: &str) -> String {
    let seeds: Vec<String> = campaign.seeds.iter().map(u64::to_string).collect();
    let labels = campaign.variants.iter().map(|result| scenario.variants[result.variant].label.as_str());
    let labels: Vec<&str> = labels.collect();
    // The steps of two searches have the same text.
    let steps = scenario.variants.iter().filter(|plan| !plan.run.warm_up.is_zero());
    let steps: Vec<String> =
        steps.map(|plan| format!("{:?}", (plan.peak_rate(), plan.run.duration))).collect();
    let labels = [labels, steps.iter().map(String::as_str).collect()].concat();
    let hash =
        fnv(&[&scenario.source, version, &seeds.join(","), &labels.join(";"), scenario.run.network.name()]);
    format!("{:08x}", (hash >> 32) ^ (hash & 0xffff_ffff))
}

/// The run that shows the first expectation that is not met; without one the [`leading_case`].
pub fn first_failure(artifact: &RunArtifact) -> Option<(String, u64)> {
    failed_run(artifact).map(|case| (case.variant.clone(), case.seed)).or_else(|| leading_case(artifact))
}

/// What `tribunal shrink --of` is to be given for the [`first_failure`]; `None` if it fails because something does not happen, or if it is
/// about a measure and has no faults to take away.
pub fn to_shrink(artifact: &RunArtifact) -> Option<&str> {
    let (expectation, violated) = first_unmet(artifact)?;
    match Claim::parse(&expectation.text) {
        Ok(Claim::Condition(_)) => artifact.has_faults().then_some(&expectation.text),
        Ok(Claim::Breaks { .. } | Claim::MayBreak(_) | Claim::Happens(_)) => None,
        // What a promise expects of which the scenario does not speak is no text of the format.
        Ok(Claim::Holds(_)) | Err(_) => violated.map(|(_, verdict)| verdict.guarantee.as_str()),
    }
}

/// The case a report leads with: that of the first expectation that is not met, if it is about some variants; otherwise of the
/// variants with the worst outcome the first, and the seed it shows.
#[must_use]
pub fn leading_case(artifact: &RunArtifact) -> Option<(String, u64)> {
    let outcome = |variant: &tribunal_results::artifact::Variant| {
        worst(variant.verdicts.iter().map(|verdict| verdict.outcome))
    };
    let overall = worst(artifact.variants.iter().map(outcome));
    let shown = || artifact.variants.iter().filter_map(|variant| Some((variant, variant.exhibit.as_ref()?)));
    let mut missed = artifact.expectations.iter().filter(|one| one.status == ExpectationStatus::NotMet);
    let missed = missed.next().map_or(&[][..], |one| one.on.as_slice());
    let leading = shown()
        .find(|(variant, _)| missed.contains(&variant.label))
        .or_else(|| shown().find(|(variant, _)| outcome(variant) == overall))
        .or_else(|| shown().next())?;
    Some((leading.0.label.clone(), leading.1.seed))
}
