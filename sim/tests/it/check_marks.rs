//! A check mark is earned. This reads what clients saw in drawn worlds, and never the account of impact.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{Outcome, RunArtifact};
use tribunal_results::headline;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ConsumerPlan;
use tribunal_scenario::seeds::SeedSet;
use tribunal_sim::campaign::{self, CampaignOptions, swarm};
use tribunal_sim::evidence::history::{Progress, SendFailure, SendOutcome, TransactionEnd};
use tribunal_sim::report;
use tribunal_sim::run::{RunOutcome, run_for_campaign};
use tribunal_worlds::{Fixed, World};

const SECOND: Duration = Duration::from_secs(1);

/// What the history of a run shows.
#[derive(Default)]
struct Seen {
    /// Undone work, dead clients and failed sends.
    troubles: BTreeSet<&'static str>,
    /// From when to when a record, or a partition without an owner, waited for a client.
    waits: Vec<(Instant, Instant)>,
}

impl Seen {
    fn note(&mut self, is_there: bool, trouble: &'static str) {
        self.troubles.extend(is_there.then_some(trouble));
    }

    fn sends(&mut self, run: &RunOutcome) {
        for (_, send) in
            run.history.load_sends().filter(|(_, send)| !run.history.of_probes.contains(&send.record))
        {
            match send.outcome {
                SendOutcome::Acknowledged { .. } | SendOutcome::Unknown(SendFailure::ClientDied) => {}
                SendOutcome::Pending => self.note(true, "a send without a response"),
                SendOutcome::Failed(_) | SendOutcome::Unknown(_) => self.note(true, "a failed send"),
            }
            self.waits.push((send.intended, send.completed.unwrap_or(run.end())));
        }
        let mut ends = run.history.transactions.iter().filter(|one| one.ended.is_some()).map(|one| &one.end);
        self.note(
            ends.any(|end| matches!(end, TransactionEnd::Aborted(Some(_)) | TransactionEnd::Unknown)),
            "a failed transaction",
        );
    }

    fn consumer(&mut self, run: &RunOutcome, table: &ConsumerPlan) {
        let history = &run.history;
        let lives = history
            .members
            .iter()
            .filter(|life| table.group.as_ref().is_some_and(|group| group.id == life.group));
        let last: BTreeMap<_, _> = lives.clone().map(|life| (&life.name, life.refused)).collect();
        self.note(last.values().any(Option::is_some), "a dead member");
        let processed = lives.flat_map(|life| {
            life.deliveries
                .iter()
                .filter_map(move |one| Some((life.partition(one.partition)?, one.offset, one.processed?)))
        });
        let readers = history.readers.iter().filter(|reader| reader.name == table.name);
        let read = readers.flat_map(|reader| {
            reader
                .reads
                .iter()
                .map(move |one| (&reader.partitions[one.partition as usize], one.offset, one.at))
        });
        let mut reached: BTreeMap<&TopicPartition, Offset> = BTreeMap::new();
        let mut readable = BTreeMap::new();
        for (partition, offset, at) in processed.chain(read) {
            reached.entry(partition).and_modify(|known| *known = offset.max(*known)).or_insert(offset);
            let since =
                readable.entry(partition).or_insert_with(|| readable_in(run, partition)).passed(offset);
            self.waits.extend(since.map(|since| (since, at)));
        }
        if history.across.has_moved(&table.name) {
            return;
        }
        let is_aborted = |record: &tribunal_sim::evidence::history::RecordId| {
            let mut own = history
                .transactions
                .iter()
                .filter(|one| one.producer == record.producer && one.records.contains(&record.sequence));
            table.config.read_committed && own.any(|one| one.end != TransactionEnd::Committed)
        };
        let on_its_way = 2 * SECOND
            + table.config.fetch_max_wait
            + table.group.as_ref().map_or(Duration::ZERO, |it| it.work.max());
        for (partition, last) in reached {
            let later =
                history.final_reads.get(partition).into_iter().flatten().filter(|(offset, _)| last < *offset);
            let later = later
                .filter_map(|(_, record)| *record)
                .filter(|it| history.is_load(*it) && !history.of_probes.contains(it));
            let mut written = later
                .filter(|record| !is_aborted(record))
                .filter_map(|record| history.send(record)?.completed);
            self.note(
                written.any(|at| run.end().since(at) > on_its_way),
                "a record that a consumer has not read",
            );
        }
    }

    fn components(&mut self, plan: &Plan, run: &RunOutcome) {
        let history = &run.history;
        for (stream, own) in
            plan.streams.iter().filter_map(|stream| Some((stream, history.streams.get(&stream.name)?)))
        {
            for (partition, log) in own
                .read
                .iter()
                .flat_map(|read| &read.logs)
                .filter(|(name, _)| stream.sources.contains(&name.topic))
            {
                let readable = readable_in(run, partition);
                for (offset, _) in log {
                    let processed = own.journal.first_processed(partition, *offset);
                    self.note(processed.is_none(), "input that a stream has not processed");
                    self.waits.extend(readable.passed(Offset(*offset)).zip(processed));
                }
            }
        }
        for own in history.connectors.values() {
            let (timeline, end) = (&own.journal.timeline, own.journal.progress());
            self.note(end.captured.max(end.stored) < end.committed, "changes that were not captured");
            self.note(own.journal.failure.is_some() && !own.journal.is_at_rest(), "a dead connector");
            for (at, then) in timeline {
                let captured = timeline
                    .get(timeline.partition_point(|(_, it)| it.captured.max(it.stored) < then.committed));
                self.waits.extend(captured.map(|(until, _)| (*at, *until)));
            }
        }
        for (partition, pair) in
            history.across.mirrors.values().flat_map(|mirror| mirror.pairs.iter().flatten())
        {
            self.note(!pair.absent.is_empty(), "records that were not mirrored");
            let acknowledged = history.across.acknowledged.get(partition).into_iter().flatten();
            self.waits.extend(acknowledged.filter_map(|one| Some((one.at, pair.safe_at(one.offset)?))));
        }
    }

    /// Whether a wait of a second or more was not over when a fault or the load ended, or had lasted that long when a fault began.
    /// Without one, no outage has lasted until its fault ended, and nobody has fallen behind.
    fn may_be_slow(&self, run: &RunOutcome) -> bool {
        let turns = run.view.hits.turns.values().flatten().map(|turn| turn.until);
        let ends: Vec<Instant> =
            run.faults.iter().filter_map(|fault| fault.ended).chain(turns).chain([run.load().1]).collect();
        let starts: Vec<Instant> = run.faults.iter().filter_map(|fault| fault.began).collect();
        self.waits.iter().filter(|(from, to)| to.since(*from) >= SECOND * 9 / 10).any(|(from, to)| {
            ends.iter().any(|at| from < at && *at <= to.after(SECOND / 10))
                || starts.iter().any(|at| from.after(SECOND) < *at && at < to)
        })
    }
}

fn readable_in(run: &RunOutcome, partition: &TopicPartition) -> Progress {
    Progress::of(
        run.view.partitions.get(partition).into_iter().flat_map(|state| state.readable.iter().copied()),
    )
}

/// Whether checkers, the model of a stream or the schedule of faults give a reason for no check mark.
fn has_other_reason(artifact: &RunArtifact, run: &RunOutcome) -> bool {
    let variant = &artifact.variants[0];
    let is_clean =
        |it: &tribunal_results::artifact::GuaranteeVerdict| it.seeds_affected == 0 && it.undecided == 0;
    !variant.verdicts.iter().all(is_clean)
        || variant.verdicts.iter().all(|verdict| verdict.outcome != Outcome::Held)
        || variant.figures.streams.values().any(|stream| stream.late + stream.unmatched > 0)
        || artifact.not_tested.iter().any(|untested| !untested.causes.is_empty())
        || run.each_site().any(|site| !site.view.hits.rolls.is_empty())
        || run.each_site().any(|site| !site.history.blocked.is_empty())
}

/// The worlds whose mark is wrong, and how many had to have a check mark, and how many must not.
fn check(worlds: RangeInclusive<u64>) -> (Vec<String>, usize, usize) {
    let (mut wrong, mut clean, mut troubled) = (Vec::new(), 0, 0);
    // Few worlds leave every client alone, so each also runs with at most one of its faults.
    for (number, is_whole) in worlds.flat_map(|number| [(number, true), (number, false)]) {
        let (mut scenario, _) =
            swarm::scenario_of(&World::draw(number, &Fixed::default())).expect("a valid world");
        scenario.expectations.clear();
        scenario.variants[0].expectations.clear();
        if !is_whole {
            scenario.variants[0].faults.truncate((number % 2) as usize);
        }
        let plan = &scenario.variants[0];
        let run = run_for_campaign(plan, number);
        let options =
            CampaignOptions { seeds: SeedSet::Range(number, number), ..CampaignOptions::of(&scenario, 1) };
        let campaign =
            campaign::run(&scenario, &options, &|_, _| run.clone(), &|_| {}, &AtomicBool::new(false));
        assert_eq!(campaign.failures().next(), None, "world {number}");
        let artifact = report::artifact(&scenario, &[], &campaign, "test");
        let mut seen = Seen::default();
        for (plan, run) in plan.each_site().zip(run.each_site()) {
            seen.sends(run);
            plan.consumers.iter().for_each(|table| seen.consumer(run, table));
            seen.components(plan, run);
        }
        let said = headline(&artifact);
        let must = seen.troubles.is_empty() && !seen.may_be_slow(&run) && !has_other_reason(&artifact, &run);
        (clean, troubled) = (clean + usize::from(must), troubled + usize::from(!seen.troubles.is_empty()));
        let number = if is_whole { number.to_string() } else { format!("{number} with fewer faults") };
        match said.outcome {
            Outcome::Held if !seen.troubles.is_empty() => {
                wrong.push(format!("world {number} has a check mark despite {:?}", seen.troubles));
            }
            Outcome::Held => {}
            _ if must => {
                wrong.push(format!("world {number} has no check mark: {} {}", said.sentence, said.cause));
            }
            _ => {}
        }
    }
    (wrong, clean, troubled)
}

#[track_caller]
fn assert_earned(worlds: RangeInclusive<u64>) {
    let least = worlds.clone().count() / 5;
    let (wrong, clean, troubled) = check(worlds);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(clean >= least && troubled >= least, "only {clean} clean and {troubled} troubled worlds");
}

#[test]
fn the_first_worlds_have_the_marks_that_they_earn() {
    assert_earned(1..=20);
}

#[test]
fn a_producer_that_waits_for_its_failover_is_not_too_slow() {
    for world in [296, 490, 1_282] {
        let (wrong, clean, _) = check(world..=world);
        assert!(wrong.is_empty() && clean > 0, "world {world}: {wrong:?}");
    }
}

#[test]
#[ignore = "it takes half an hour"]
fn the_first_thousand_worlds_have_the_marks_that_they_earn() {
    assert_earned(1..=1_000);
}

#[test]
#[ignore = "it takes half an hour"]
fn the_second_thousand_worlds_have_the_marks_that_they_earn() {
    assert_earned(1_001..=2_000);
}
