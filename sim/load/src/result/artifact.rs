//! The artifact of a campaign, without what only a simulation has, and with what only a measurement has.

use std::collections::BTreeMap;

use tribunal_engine::message::{ConfigEntry, ConfigSource};
use tribunal_results::artifact::{
    self, Assumption, Bench, ExpectationStatus, NotTested, Outcome, Product, RunArtifact, Setting, Subject,
};
use tribunal_results::{Cause, Word, headline};
use tribunal_scenario::expect::Claim;
use tribunal_scenario::{Diagnostic, Guarantee, Scenario};
use tribunal_sim::campaign::{Campaign, verdict};
use tribunal_sim::judge::summary::Seen;
use tribunal_sim::report;

use crate::verify::how_checked;

/// What the runs of a measurement add to their campaign.
#[derive(Default)]
pub(crate) struct Extras {
    pub(crate) bench: Bench,
    /// Why faults that fired have tested nothing.
    pub(crate) idle_faults: BTreeMap<String, String>,
    /// The settings that the cluster reported, by variant and topic.
    pub(crate) topics: BTreeMap<(String, String), Vec<ConfigEntry>>,
}

/// `scenario` loses the expectations that are not enforced.
pub(crate) fn artifact(
    scenario: &mut Scenario,
    warnings: &[Diagnostic],
    campaign: &Campaign,
    extras: Extras,
    version: &str,
) -> RunArtifact {
    let Extras { mut bench, idle_faults, topics } = extras;
    // A lesson that must stay true, or a situation that must happen, is a statement about the simulation.
    let is_enforced = |claim: &Claim| !matches!(claim, Claim::Breaks { .. } | Claim::Happens(_));
    let is_shown =
        |one: &artifact::Expectation| Claim::parse(&one.text).is_ok_and(|claim| !is_enforced(&claim));
    bench.only_shown = verdict::expectations(scenario, campaign)
        .into_iter()
        .filter(is_shown)
        .map(|one| one.sentence)
        .collect();
    for plan in &mut scenario.variants {
        plan.expectations.retain(|index| is_enforced(&scenario.expectations[*index].claim));
    }
    let mut artifact = report::artifact(scenario, warnings, campaign, version);
    let run = &mut artifact.run;
    (run.simulated, run.reproduce, run.event_hash, run.network) =
        (Vec::new(), String::new(), String::new(), "real".to_owned());
    run.protocol_variant = "safe".to_owned();
    artifact.assumptions.retain(|one| !matches!(one, Assumption::Replication { .. }));
    let is_observed = |seen: Seen| {
        seen == Seen::LeaderChanges || seen == Seen::IsrChanges && bench.product() == Product::Kafka
    };
    artifact
        .coverage
        .retain(|one| Seen::NAMED.iter().any(|(seen, what)| *what == one.what && is_observed(*seen)));
    artifact.scenario.marks.retain(|mark| !mark.causes.is_empty());
    for item in &mut artifact.not_tested {
        if let [Cause::Fault { name }] = &item.causes[..] {
            idle_faults.get(name).into_iter().for_each(|why| item.reason.clone_from(why));
            // That entry says it for all runs.
            bench.runs.iter_mut().for_each(|run| _ = run.unfinished.remove(name));
        }
    }
    guarantees(&mut artifact);
    settings(&mut artifact, &topics);
    artifact.bench = Some(bench);
    artifact.expectations.extend(is_decided(&artifact));
    artifact
}

fn guarantees(artifact: &mut RunArtifact) {
    let how = |id: &str| Guarantee::named(id).and_then(how_checked);
    let unobserved: Vec<_> =
        artifact.guarantees.extract_if(.., |one| how(&one.id).is_none()).map(|one| one.id).collect();
    let reason = "clients cannot observe this on a real cluster".to_owned();
    artifact.not_tested.extend(unobserved.into_iter().map(|what| NotTested {
        what,
        reason: reason.clone(),
        causes: Vec::new(),
    }));
    artifact
        .guarantees
        .iter_mut()
        .for_each(|one| one.how_checked = how(&one.id).unwrap_or_default().to_owned());
    let is_violated = |id: &String| {
        artifact.variants.iter().any(|variant| variant.verdict(id).is_some_and(|it| it.seeds_affected > 0))
    };
    for expectation in &mut artifact.expectations {
        expectation.case.iter_mut().for_each(|case| (case.reproduce, case.event_hash) = Default::default());
        // `holds` fails on what a simulation did not test, because its author can change that.
        if let (ExpectationStatus::NotMet, Some(Subject::Guarantee(id))) =
            (expectation.status, &expectation.subject)
            && matches!(Claim::parse(&expectation.text), Ok(Claim::Holds(_)))
            && !is_violated(id)
        {
            (expectation.status, expectation.case) = (ExpectationStatus::Inconclusive, None);
            if how(id).is_none() {
                expectation.sentence = format!("{id} was not tested: {reason}.");
            }
        }
    }
}

/// `[cluster]` was not applied, and a provider can override the settings of a topic.
fn settings(artifact: &mut RunArtifact, topics: &BTreeMap<(String, String), Vec<ConfigEntry>>) {
    artifact.configuration.retain(|one| one.scope != "cluster" && !one.scope.starts_with("topic "));
    let mut all: BTreeMap<_, Vec<(&String, &ConfigEntry)>> = BTreeMap::new();
    for ((variant, topic), entries) in topics {
        entries
            .iter()
            .filter(|entry| !entry.is_sensitive)
            .for_each(|entry| all.entry((topic, &entry.name)).or_default().push((variant, entry)));
    }
    for ((topic, name), mut entries) in all {
        let is_common = entries.iter().all(|(_, entry)| entry.value == entries[0].1.value);
        entries.truncate(if is_common { 1 } else { usize::MAX });
        artifact.configuration.extend(entries.into_iter().map(|(variant, entry)| Setting {
            scope: format!("topic {topic}"),
            name: name.clone(),
            value: entry.value.clone().unwrap_or_default(),
            default: entry.value.clone().filter(|_| entry.source == ConfigSource::Default),
            origin: "reported by the cluster".to_owned(),
            causes: Vec::new(),
            changed: entry.source != ConfigSource::Default,
            variant: (!is_common).then(|| variant.clone()),
        }));
    }
}

/// A measurement that cannot tell must not end with exit code 0.
fn is_decided(artifact: &RunArtifact) -> Option<artifact::Expectation> {
    if artifact.expectations.iter().any(|one| one.status == ExpectationStatus::Inconclusive) {
        return None;
    }
    let verdicts = artifact.variants.iter().flat_map(|variant| &variant.verdicts);
    let mut undecided =
        verdicts.filter(|verdict| verdict.outcome == Outcome::NotTested && verdict.undecided > 0);
    let of_verdict = || {
        undecided
            .next()
            .map(|verdict| format!("{} is undecided: {}.", verdict.guarantee, verdict.explanation))
    };
    let of_headline =
        || Some(headline(artifact)).filter(|it| it.word == Word::Undecided).map(|it| it.sentence);
    let bench = artifact.bench.as_ref()?;
    let sentence =
        bench.deletion().into_iter().chain(bench.doubts()).next().or_else(of_verdict).or_else(of_headline)?;
    Some(artifact::Expectation {
        text: "the measurement is conclusive".to_owned(),
        causes: Vec::new(),
        subject: Some(Subject::Impact),
        line: 0,
        on: Vec::new(),
        status: ExpectationStatus::Inconclusive,
        measured: None,
        sentence,
        case: None,
        cause: None,
    })
}
