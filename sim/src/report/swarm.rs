//! The data of a swarm's page.

use std::cmp::Reverse;

use tribunal_results::Cause;
use tribunal_results::swarm::{FORMAT, Finding, Outage, Swarm, Verdict, Worlds};
use tribunal_scenario::{Plan, Scenario, action};
use tribunal_worlds::Fixed;

use crate::campaign::shrink::Kind;
use crate::campaign::swarm::{self, Group, Tally};
use crate::judge::situation::Situation;

/// The verdict and the name of a finding.
pub(crate) fn named(kind: &Kind) -> (Verdict, String) {
    match kind {
        Kind::Panic(message) => (Verdict::Panic, message.clone()),
        Kind::Broken(guarantee) => (Verdict::Broken, guarantee.to_string()),
        Kind::Invariant(name) => (Verdict::Broken, format!("invariant {name}")),
        Kind::False(expectation) => (Verdict::Broken, expectation.clone()),
        Kind::Allowed { guarantee, causes } => {
            (Verdict::Allowed, format!("{guarantee} by {}", Cause::listed(causes)))
        }
        Kind::Slow(watchdog) => (Verdict::Slow, watchdog.name().to_owned()),
    }
}

/// The same in one text: `broken no-duplicates`.
pub fn in_words(kind: &Kind) -> String {
    let (verdict, name) = named(kind);
    format!("{} {name}", verdict.word())
}

fn worlds(worlds: &swarm::Worlds) -> Worlds {
    Worlds { count: worlds.count, first: worlds.first.iter().copied().collect() }
}

fn finding((kind, group): (&Kind, &Group)) -> Finding {
    let ((verdict, name), (_, world, example)) = (named(kind), group.simplest.clone());
    let also = group.also.iter().map(in_words).collect();
    Finding { verdict, name, worlds: worlds(&group.worlds), world, example, also, small: None }
}

/// What the headline says about the version and the assumptions of a plan with the user's files.
pub fn basis(scenario: &Scenario, plan: &Plan) -> String {
    let assumptions = super::configuration::assumptions(scenario, [plan].into_iter());
    tribunal_results::headline::basis(&super::simulated([plan].into_iter()), &assumptions)
}

/// What somebody who tests their own settings could misread.
const OUTAGES: &str = "An outage that Kafka would have with these settings is not a finding, and neither is a send that fails in it.";

fn outage(tally: &Tally) -> Option<Outage> {
    let ((stall, Reverse(world)), (overall, Reverse(overall_world))) = (tally.stall.clone()?, tally.outage);
    let [length_ns, overall_ns] =
        [stall.length, overall].map(|time| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
    Some(Outage { length_ns, world, example: stall.text, overall_ns, overall_world, small: None })
}

/// A swarm from world `first` on, before its findings are shrunk. They are in the order of [`Tally::groups`].
pub fn of(
    tally: &Tally,
    first: u64,
    (fixed, options): (&Fixed, &[String]),
    partial: bool,
    version: &str,
) -> Swarm {
    let mut classes: Vec<(String, u64)> = tally.classes.clone().into_iter().collect();
    classes.sort_by_key(|(_, count)| Reverse(*count));
    let untested = tally.untested.iter().map(|(why, some)| (format!("not tested: {why}"), worlds(some)));
    let undecided = ("a guarantee is undecided".to_owned(), worlds(&tally.undecided));
    let row = |action: &str| {
        let worlds = |(state, _)| tally.situations.get(&(action.to_owned(), state)).copied().unwrap_or(0);
        (action.to_owned(), Situation::NAMED.map(worlds).to_vec())
    };
    Swarm {
        format: FORMAT,
        engine_version: version.to_owned(),
        first,
        last: tally.last.unwrap_or(first),
        options: options.to_vec(),
        notes: fixed.own.iter().map(|_| OUTAGES.to_owned()).collect(),
        basis: fixed.own.as_ref().map(|own| own.basis.clone()),
        partial,
        worlds: tally.worlds,
        classes,
        faults: tally.faults,
        simulated_ns: tally.simulated_ns,
        hash: format!("{:016x}", tally.hash),
        findings: tally.groups.iter().map(finding).collect(),
        outage: outage(tally),
        open: untested.chain([undecided]).filter(|(_, worlds)| worlds.count > 0).collect(),
        states: Situation::NAMED.map(|(_, name)| name.to_owned()).to_vec(),
        coverage: action::TABLE.iter().map(|it| row(it.name)).collect(),
    }
}
