//! Generated runs: whatever was lost, verdict, loss chain, figures, headline and page say the same.

use std::sync::atomic::AtomicBool;

use proptest::prelude::*;
use tribunal_engine::message::Acks;
use tribunal_reports::render;
use tribunal_results::artifact::{Outcome, RunArtifact};
use tribunal_results::{format, headline};
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Guarantee, Plan};

use super::promise::{self, Verdict};
use crate::campaign::{self, CampaignOptions};
use crate::checker::group::sample::GroupSample;
use crate::checker::sample::Sample;
use crate::run::RunOutcome;

/// What becomes of one record.
#[derive(Clone, Copy, Debug)]
struct Fate {
    /// Index of its producer: 0 has acks=0, 1 has acks=1, 2 has acks=all.
    producer: u32,
    /// Every replica had it before the leader went.
    replicated: bool,
    /// Its key, of a few.
    key: u64,
}

fn fates() -> impl Strategy<Value = Vec<Fate>> {
    let fate = (0..3_u32, any::<bool>(), 0..4_u64);
    let fate = fate.prop_map(|(producer, replicated, key)| Fate { producer, replicated, key });
    prop_oneof![
        prop::collection::vec(fate.clone(), 1..30),
        prop::collection::vec(fate.clone(), 100),
        prop::collection::vec(fate, 101..140),
    ]
}

/// Broker 1 leads and goes, broker 2 follows: what was not replicated is gone. With acks=all only what was replicated is
/// acknowledged.
fn run_of(fates: &[Fate], compacted: bool) -> (Plan, RunOutcome) {
    let mut sample = Sample::new();
    sample.elect(1, 0, &[1, 2, 3]);
    let producers = [Acks::None, Acks::Leader, Acks::All].map(|acks| sample.producer(acks));
    let mut log = Vec::new();
    // Followers copy a log from its start.
    let (copied, others): (Vec<&Fate>, Vec<&Fate>) =
        fates.iter().partition(|fate| fate.replicated || fate.producer == 2);
    for (offset, fate) in (0_i64..).zip(copied.into_iter().chain(others)) {
        let acks = [Acks::None, Acks::Leader, Acks::All][fate.producer as usize];
        let replicated = fate.replicated || acks == Acks::All;
        sample.append(1, offset, offset, 0, true);
        if replicated {
            sample.append(2, offset, offset, 0, false);
            sample.append(3, offset, offset, 0, false);
        }
        sample.acknowledge(1, offset, 0, acks, &[1, 2, 3]);
        let producer = producers[fate.producer as usize];
        let record = match acks {
            Acks::None => sample.acked_without_offset(producer),
            _ => sample.acked(producer, offset),
        };
        sample.history.sends[producer as usize].last_mut().expect("just sent").key = Some(fate.key);
        if replicated {
            log.push((offset, record.producer, record.sequence));
        }
    }
    sample.elect(2, 1, &[2, 3]);
    sample.log_is(&log);
    if compacted {
        sample.history.compacted.insert(sample.partition.clone());
    }
    let run = sample.outcome();
    (sample.plan, run)
}

fn artifact(plan: &Plan, run: &RunOutcome) -> RunArtifact {
    let mut scenario = crate::sample::scenario("");
    scenario.variants = vec![Plan { label: String::new(), expectations: Vec::new(), ..plan.clone() }];
    let options = CampaignOptions { seeds: SeedSet::Range(1, 1), ..CampaignOptions::of(&scenario, 1) };
    let runner = |_: &Plan, _| run.clone();
    let campaign = campaign::run(&scenario, &options, &runner, &|_| {}, &AtomicBool::new(false));
    assert_eq!(campaign.failures().next(), None);
    crate::report::artifact(&scenario, &[], &campaign, "test")
}

/// When the members of a group commit, and whether that allows records to be skipped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Commits {
    Before,
    After,
}

/// What a group did in one partition.
#[derive(Clone, Debug)]
struct Handled {
    /// Whether it processed each record that a member was given.
    given: Vec<bool>,
    /// So many more are in the log.
    not_given: usize,
    committed: usize,
}

impl Handled {
    /// Records before the position of the group that nobody processed.
    fn skipped(&self) -> u64 {
        let reached = self.given.iter().rposition(|processed| *processed).map_or(0, |last| last + 1);
        let position = reached.max(self.committed);
        let processed = self.given.iter().take(position).filter(|processed| **processed).count();
        (position - processed) as u64
    }
}

fn handled() -> impl Strategy<Value = Handled> {
    let given = prop_oneof![
        prop::collection::vec(any::<bool>(), 1..30),
        prop::collection::vec(any::<bool>(), 150..330)
    ];
    (given, 0..120_usize).prop_flat_map(|(given, not_given)| {
        let committed = 0..=given.len() + not_given;
        committed.prop_map(move |committed| Handled { given: given.clone(), not_given, committed })
    })
}

fn run_of_group(partitions: &[Handled; 2], commits: Commits) -> (Plan, RunOutcome) {
    let when = match commits {
        Commits::Before => "members = 2\ncommit = \"before-processing\"",
        Commits::After => "members = 2\ncommit = \"after-processing\"",
    };
    let mut sample = GroupSample::with(&[("members = 2", when)]);
    let life = sample.life("billing-0", "a");
    let offset = |count: usize| i64::try_from(count).expect("few");
    for (index, handled) in [0, 1].into_iter().zip(partitions) {
        let partition = u32::try_from(index).expect("small");
        sample.log_of(partition, offset(handled.given.len() + handled.not_given));
        for (at, processed) in (0..).zip(&handled.given) {
            match processed {
                true => sample.processes(life, partition, at..at + 1),
                false => sample.is_given(life, partition, at..at + 1),
            }
        }
        if handled.committed > 0 {
            sample.committed(50, index, offset(handled.committed), ("a", 1, 1));
        }
    }
    let run = sample.sample.outcome();
    (sample.sample.plan, run)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn everybody_counts_the_same_losses_and_names_the_same_setting(fates in fates(), compacted: bool) {
        let (plan, run) = run_of(&fates, compacted);
        let judgements = promise::judge_all(&plan, &run);
        let losses = promise::on(&judgements, Guarantee::NoAckedRecordLost).expect("it is always judged");
        let lost = losses.finding.violated();
        prop_assert_eq!(losses.allowed_by.len() as u64, lost);
        prop_assert!(losses.verdict != Verdict::Broken, "{:?}", losses.allowed_by);

        let artifact = artifact(&plan, &run);
        let variant = &artifact.variants[0];
        let verdict = variant.verdicts.iter().find(|one| one.guarantee == "no-acked-record-lost");
        let verdict = verdict.expect("every guarantee has a verdict");
        let shown = variant.exhibit.as_ref().expect("a run is shown");
        prop_assert_eq!((verdict.occurrences, variant.figures.lost, shown.losses.total), (lost, lost, lost));
        prop_assert_eq!(verdict.outcome == Outcome::Allowed, lost > 0);
        let settings = verdict.allowed_by.clone().unwrap_or_default();
        for chain in &shown.losses.chains {
            let (_, setting) = chain.rule.split_once("Allowed by ").expect("the chain names the setting");
            prop_assert!(settings.contains(setting.trim_end_matches('.')), "{} / {}", chain.rule, settings);
        }
        if lost > 0 {
            let said = headline(&artifact).sentence;
            prop_assert!(said.starts_with(&format::plural(lost, "acknowledged record")), "{}", said);
            prop_assert!(render(&artifact).contains(&settings));
        }
    }
    #[test]
    fn everybody_counts_the_same_records_that_a_group_skipped(
        partitions in [handled(), handled()],
        commits in prop_oneof![Just(Commits::Before), Just(Commits::After)],
    ) {
        let skipped: u64 = partitions.iter().map(Handled::skipped).sum();
        let (plan, run) = run_of_group(&partitions, commits);
        let judgements = promise::judge_all(&plan, &run);
        let judged = promise::on(&judgements, Guarantee::AtLeastOnceProcessing).expect("the run has a group");
        prop_assert_eq!(judged.finding.violated(), skipped);

        let artifact = artifact(&plan, &run);
        let variant = &artifact.variants[0];
        let verdict = variant.verdicts.iter().find(|one| one.guarantee == "at-least-once-processing");
        let verdict = verdict.expect("every guarantee has a verdict");
        let figures = &variant.figures.groups[0];
        prop_assert_eq!((verdict.occurrences, figures.skipped), (skipped, Some(skipped)));
        if skipped > 0 {
            let outcome = match commits {
                Commits::Before => Outcome::Allowed,
                Commits::After => Outcome::Broken,
            };
            prop_assert_eq!(verdict.outcome, outcome);
            let records = format!("{} w", format::plural(skipped, "record"));
            let first = headline(&artifact);
            let said = format!("{} {}", first.sentence, first.cause);
            let says_it = said.contains(&records) && said.contains("skipped by consumer groups");
            prop_assert!(says_it, "{}", said);
            prop_assert!(render(&artifact).contains(&records));
        }
    }
}
