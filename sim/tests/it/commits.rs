//! Groups whose commits are due faster than their coordinator takes them.

use std::path::Path;

use tribunal_scenario::{Guarantee, load};
use tribunal_sim::judge::promise::{Verdict, judge};
use tribunal_sim::run::{RunOptions, run};

fn never_go_back(file: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/commits").join(file);
    let (scenario, _) = load(&path).unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
    let [plan] = &scenario.variants[..] else { panic!("{file} has one variant") };
    for seed in plan.run.seeds.iter() {
        let outcome = run(plan, seed, RunOptions::default());
        let finding = outcome.finding(Guarantee::CommitsNeverRegress).expect("every guarantee has a checker");
        assert_eq!(judge(plan, &outcome, finding), Verdict::Held, "seed {seed}: {:?}", finding.violations);
    }
}

#[test]
fn commits_that_are_due_faster_than_they_are_replicated_never_go_back() {
    never_go_back("faster-than-the-coordinator.toml");
}

#[test]
fn commits_behind_a_slow_link_never_go_back() {
    never_go_back("coordinator-behind-a-slow-link.toml");
}
