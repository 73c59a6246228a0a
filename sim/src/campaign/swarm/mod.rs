//! A swarm runs worlds that are drawn from their numbers, each once, and groups what it finds.
//!
//! A [`Visit`] is a function of the binary, the number and what is [`Fixed`]. A [`Tally`] does not depend on the order of its visits.
//! So the result is the same with any number of threads and shards.

mod tally;
#[cfg(test)]
mod tests;
mod visit;

use std::sync::atomic::AtomicBool;

pub use tally::{Group, Tally, Worlds};
use tribunal_engine::variant::ProtocolVariant;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::{Diagnostic, Diagnostics, Scenario};
use tribunal_worlds::{Fixed, World};
pub use visit::Visit;

use super::pool;
use super::shrink::{Kind, Shrinker, Shrunk};

/// The scenario file of a world.
pub fn text_of(world: &World) -> String {
    Draft::from(world.scenario.clone()).to_string()
}

/// A world is read like any other file, so it runs just as that file does.
pub fn scenario_of(world: &World) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    tribunal_scenario::parse("world.toml", &text_of(world))
}

/// Visits these worlds, and gives each visit to `take` when it ends. An interrupted run gives none.
pub fn visit_all(
    fixed: &Fixed,
    jobs: usize,
    numbers: &mut (dyn Iterator<Item = u64> + Send),
    take: &mut (dyn FnMut(Visit) + Send),
) {
    pool::for_each(jobs, numbers, &|number| Visit::of(number, fixed), take);
}

/// A small scenario with what was found in a world; `None` if it was interrupted.
pub fn shrink(shrinker: &Shrinker<'_>, fixed: &Fixed, number: u64, kind: &Kind) -> Option<Shrunk> {
    let mut world = World::draw(number, fixed);
    if let Kind::False(condition) = kind {
        world.expect(condition);
    }
    let (scenario, _) = scenario_of(&world).ok()?;
    let mut found = shrinker.find((&scenario, 0), &[number], &|symptom| symptom.kind == *kind)?;
    // The small scenario has to fail, even if a setting allows the violation.
    found.symptom.is_unexpected = true;
    shrinker.shrink((&scenario, 0), &found)
}

/// What a smaller scenario must show of an outage. Other random numbers make it a little shorter or longer.
pub fn outage_of(length_ns: u64) -> Kind {
    Kind::False(format!("write-stall < {}ms", length_ns / 100_000_000 * 90))
}

/// The values of `cluster.protocol` that inject a bug.
pub fn known_bugs() -> impl Iterator<Item = &'static str> {
    const NOT_BUGS: [&str; 4] =
        ["safe", "longest-log-leads", "transactions-without-epochs", "epochs-nearly-used-up"];
    ProtocolVariant::NAMED.iter().map(|(name, ..)| *name).filter(|name| !NOT_BUGS.contains(name))
}

/// The first of these worlds that has a finding with the bug and not without it, and that finding.
pub fn first_to_find(bug: &str, numbers: &[u64], jobs: usize, stop: &AtomicBool) -> Option<(u64, Kind)> {
    let visit = |number: u64, protocol: &str| {
        Visit::of(number, &Fixed { protocol: Some(protocol.to_owned()), own: None })
    };
    let finds = |place: usize| {
        let with_bug = visit(numbers[place], bug).filter(|visit| !visit.findings.is_empty())?;
        let without = visit(numbers[place], "safe")?;
        let mut kinds = with_bug.findings.into_iter().map(|(kind, _)| kind);
        kinds.find(|kind| without.findings.iter().all(|(other, _)| other != kind))
    };
    pool::first(jobs, numbers.len(), stop, &finds).map(|(place, kind)| (numbers[place], kind))
}
