//! The headline of a measurement in which a fault did not finish or did not happen, or whose topic was deleted.

use tribunal_engine::time::Duration;
use tribunal_results::artifact::{Bench, ExpectationStatus, GuaranteeVerdict, Outcome, RunArtifact};
use tribunal_results::{Headline, Word, headline};
use tribunal_scenario::seeds::SeedSet;
use tribunal_sim::campaign::{CampaignOptions, Ended, Gathered};

use super::runs::{self, GROUP, Meddling, measured, play, play_with};
use crate::result::{Extras, Judgement, artifact};
use crate::run::Run;

/// A light load, which is quick to simulate.
fn scenario(rest: &str) -> String {
    runs::scenario("", rest).replace("500/s", "20/s")
}

/// The report of these runs, which have the seeds from 1 on.
fn report(text: &str, runs: &[Run]) -> RunArtifact {
    let mut scenario = tribunal_scenario::parse("test.toml", text).unwrap().0;
    scenario.run.seeds = SeedSet::Range(1, runs.len() as u64);
    let options = CampaignOptions { seeds: scenario.run.seeds.clone(), variants: vec![0], jobs: 1 };
    let (mut gathered, mut extras) =
        (Gathered::new(&options), Extras { bench: Bench::default(), ..Extras::default() });
    for (place, run) in runs.iter().enumerate() {
        let judgement = Judgement::of(run);
        gathered.add(Ended { run: place, end: judgement.end(&scenario, place) });
        extras.bench.runs.push(judgement.bench_run());
        extras.idle_faults.extend(judgement.idle_faults());
    }
    artifact(&mut scenario, &[], &gathered.campaign(), extras, "test")
}

fn said(text: &str) -> Headline {
    headline(&report(text, &[measured(text, 1)]))
}

fn assert_undecided(artifact: &RunArtifact, says: &str) {
    let said = headline(artifact);
    assert!(said.word == Word::Undecided && said.sentence.contains(says), "{said:?}");
    assert!(artifact.expectations.iter().any(|one| one.status == ExpectationStatus::Inconclusive));
}

/// The partition is on brokers 1 and 2.
fn with_faults(faults: &str) -> String {
    scenario(&format!("[fault]\n{faults}")).replace("replication = 3", "replication = 2\nreplicas = [[1, 2]]")
}

fn moves(replicas: &str) -> String {
    format!("m = {{ at = '4s', action = 'reassign', partition = 'orders/0', replicas = {replicas} }}\n")
}

#[test]
fn a_move_that_outlasts_the_load_takes_the_check_mark() {
    for replicas in ["[3, 2]", "[1, 2, 3]"] {
        assert_eq!(said(&with_faults(&moves(replicas))).word, Word::Held);
        let text =
            with_faults(&(moves(replicas) + "p = { at = '3s', action = 'pause', target = 'broker 3' }"));
        assert_undecided(
            &report(&text, &[measured(&text, 1)]),
            "Reassignment m did not finish: the move outlasted the load",
        );
    }
}

#[test]
fn a_move_to_where_the_replicas_are_tests_nothing() {
    let said = said(&with_faults(&moves("[1, 2]")));
    assert!(said.word == Word::NotTested && said.sentence.contains("nothing to move"), "{said:?}");
}

#[test]
fn a_fault_that_the_end_of_the_load_cuts_short_takes_the_check_mark() {
    let pause = |keys: &str| with_faults(&format!("f = {{ action = 'pause', {keys} }}"));
    for (keys, says) in [
        ("at = '7s', target = 'broker 3', for = '30s'", "Fault f did not last its 30"),
        (
            "at = '1s', target = 'all-brokers', for = '500ms', stagger = '6s'",
            "Fault f did not reach all its targets",
        ),
    ] {
        assert_undecided(&report(&pause(keys), &[measured(&pause(keys), 1)]), says);
    }
    for keys in
        ["at = '7s', target = 'broker 3', for = '3s'", "every = '4500ms', target = 'broker 3', for = '3s'"]
    {
        assert_eq!(said(&pause(keys)).word, Word::Held, "{keys}");
    }
}

#[test]
fn a_fault_without_effect_in_one_of_the_runs_takes_the_check_mark() {
    let text = with_faults("f = { at = '2s', action = 'pause', target = 'broker 3', for = '2s' }");
    let runs = [measured(&text, 1), play(&text, 2, u64::MAX, |_, _| None)];
    assert_undecided(&report(&text, &runs), "With seed 2, fault f had no effect");
}

#[test]
fn a_deleted_topic_ends_the_run_at_once_as_undecided() {
    let late = "[fault.late]\nat = '9s'\naction = 'restart'\ntarget = 'producer shop'\n";
    let text = scenario(&[GROUP, late].concat());
    for after in [1, 7].map(Duration::from_secs) {
        for meddling in [Meddling::Deletes(after), Meddling::Replaces(after)] {
            let run = play_with(&text, 1, u64::MAX, |_, node| Some(node), Some(meddling));
            assert!(run.end.since(run.schedule.origin) < after + Duration::from_secs(12), "{meddling:?}");
            let artifact = report(&text, &[run]);
            assert_undecided(&artifact, "because topic test-orders was deleted during the run");
            assert_eq!(headline(&artifact).also, "", "{meddling:?}");
            let is_undecided = |it: &GuaranteeVerdict| it.outcome == Outcome::NotTested && it.undecided == 1;
            assert!(artifact.variants[0].verdicts.iter().all(is_undecided), "{meddling:?}");
        }
    }
}

#[test]
fn the_arguments_of_hooks_in_a_report_of_an_earlier_release_are_not_read() {
    let text = with_faults("f = { at = '2s', action = 'pause', target = 'broker 3', for = '2s' }");
    let mut artifact = report(&text, &[measured(&text, 1)]);
    let run = &mut artifact.bench.as_mut().unwrap().runs[0];
    for (hook, code) in run.hooks.iter_mut().zip([0, 7]) {
        (hook.name, hook.exit_code) = (String::new(), Some(code));
        (hook.command, hook.output) = (format!("curl -H 'a: \"hunter{code}\"'"), "hunter".to_owned());
    }
    run.stopped = Some(format!("the hook `{}` exited with 7", run.hooks[1].command));
    let read =
        RunArtifact::from_json(&artifact.to_json().replace("\"name\":\"\",\"command\"", "\"command\""))
            .unwrap();
    assert!(!read.to_json().contains("hunter"));
    assert_eq!(headline(&read).sentence, "The load stopped early: the hook `curl` exited with 7.");
}
