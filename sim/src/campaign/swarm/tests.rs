//! Worlds are valid scenarios, and their visits add up in any order.

use std::collections::BTreeSet;

use tribunal_results::Cause;
use tribunal_scenario::action;

use super::*;
use crate::campaign::verdict::Exit;
use crate::judge::watchdog::Watchdog;

fn with(protocol: &str) -> Fixed {
    Fixed { protocol: Some(protocol.to_owned()), own: None }
}

#[test]
fn every_world_is_a_valid_scenario_and_together_they_have_every_action_and_table() {
    let mut words = BTreeSet::new();
    for number in (0..400).chain([tribunal_worlds::NUMBER_MAX]) {
        let world = World::draw(number, &Fixed::default());
        let (scenario, _) =
            scenario_of(&world).unwrap_or_else(|problems| panic!("world {number}: {problems}"));
        let injections = scenario.variants[0].faults.iter().flat_map(|fault| &fault.injections);
        words.extend(injections.map(|injection| injection.as_written().action.name().to_owned()));
        words.extend(world.scenario.keys().cloned());
    }
    let mut missing: Vec<&str> =
        action::TABLE.iter().map(|it| it.name).chain(["stream", "connector", "mirror"]).collect();
    missing.retain(|word| !words.contains(*word));
    assert!(missing.is_empty(), "never drawn: {missing:?}");
}

#[test]
fn an_injected_bug_changes_nothing_else_in_a_world() {
    for number in 1..50 {
        let text = |protocol: &str| text_of(&World::draw(number, &with(protocol)));
        assert_eq!(text("no-sync-timer").replace("no-sync-timer", "safe"), text("safe"));
    }
}

#[test]
fn a_weak_setting_is_accepted_only_in_the_world_that_was_drawn_with_it() {
    let worlds = (1..400).map(|number| World::draw(number, &Fixed::default()));
    let (weak, others): (Vec<World>, Vec<World>) =
        worlds.partition(|world| text_of(world).contains("acks = \"1\""));
    let accepts = |world: &World| {
        visit::accepts(world, tribunal_scenario::Guarantee::NoAckedRecordLost, &Cause::setting("acks", 1))
    };
    assert!(!weak.is_empty() && weak.iter().all(accepts));
    assert!(!others.iter().any(accepts));
}

#[test]
fn the_known_bugs_are_the_protocols_that_are_not_described_otherwise() {
    let bugs = ProtocolVariant::NAMED.iter().filter(|(_, protocol, meaning)| {
        *protocol != ProtocolVariant::SAFE && !meaning.starts_with("not a bug")
    });
    assert_eq!(known_bugs().collect::<Vec<_>>(), bugs.map(|(name, ..)| *name).collect::<Vec<_>>());
}

fn visit(world: u64, faults: u64, findings: &[Watchdog]) -> Visit {
    let findings = findings.iter().map(|watchdog| (Kind::Slow(*watchdog), format!("in {world}"))).collect();
    Visit { world, faults, findings, trace_hash: 7, ..Visit::default() }
}

fn tally(visits: impl IntoIterator<Item = Visit>) -> Tally {
    let mut tally = Tally::default();
    visits.into_iter().for_each(|visit| tally.add(visit));
    tally
}

#[test]
fn worlds_are_grouped_by_their_first_finding_in_any_order() {
    let stall = [Watchdog::WriteStall, Watchdog::ReadStall];
    let mut visits: Vec<Visit> = (1..30).map(|world| visit(world, 10 + world % 7, &stall[..1])).collect();
    visits.extend([visit(30, 4, &stall), visit(31, 4, &stall), visit(32, 1, &[])]);
    let all = tally(visits.clone());
    assert_eq!(all, tally(visits.into_iter().rev()));
    let [group] = all.groups.values().collect::<Vec<_>>()[..] else { panic!("{all:?}") };
    assert_eq!((group.worlds.count, &group.worlds.first), (31, &(1..=10).collect()));
    assert_eq!(group.simplest, (4, 30, "in 30".to_owned()));
    assert_eq!(group.also, [Kind::Slow(Watchdog::ReadStall)].into());
}

#[test]
fn a_swarm_without_a_decided_world_does_not_pass() {
    let untested = || Visit { untested: Some("nothing was sent".to_owned()), ..visit(1, 0, &[]) };
    let undecided = || Visit { is_undecided: true, ..visit(2, 0, &[]) };
    assert_eq!(tally([untested()]).exit(), Exit::NothingTested);
    assert_eq!(tally([untested(), undecided()]).exit(), Exit::Inconclusive);
    assert_eq!(tally([untested(), undecided(), visit(3, 0, &[])]).exit(), Exit::Met);
    assert_eq!(tally([untested(), visit(3, 0, &[Watchdog::ReadStall])]).exit(), Exit::NotMet);
}
