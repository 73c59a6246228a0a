//! Advice that was tried: when something went wrong, the same seeds run again with other settings.
//!
//! For each kind of problem there is a list of settings that can prevent it. They are tried on the first seeds that were hit, one
//! at a time: first those that the verdict names, alone and together, then the others in the order of the list. If none helps,
//! all of them are tried together, and then what is not needed is taken out again. If two settings allow something together, the
//! second that prevents it alone is named, too. A fault that lasts for long holds up writes whatever the settings are: what makes
//! the outage much shorter counts as well. What is said is only what was seen. The budget is counted in runs and events, never in
//! time, so the advice is a function of the scenario, the seeds and the binary, too.

mod candidate;
mod problem;

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_engine::config::{ProducerConfig, Scope, key};
use tribunal_reports::artifact::Advice;
use tribunal_reports::format;

use super::{Campaign, Runner, VariantResult, pool};
use crate::judge::measure::ProduceLatency;
use crate::judge::promise::{TOO_SOON, Verdict, risks};
use crate::judge::summary::{self, RunSummary};
use crate::scenario::plan::{Change, Commit, ConsumerPlan};
use crate::scenario::{Guarantee, Plan, Scenario};
use candidate::{Candidate, candidates, larger_groups, named};
use problem::{Case, Kind, MOVES_ITS_LIMIT, PROBLEMS, Problem, violated};

/// Seeds a change is tried on.
const SEEDS_MAX: usize = 5;
/// Events that all tries of one problem may take together: where runs are long, fewer seeds are tried.
const EVENTS_MAX: u64 = 60_000_000;
/// Pieces of advice that are given.
const ADVICE_MAX: usize = 2;

/// Runs that write more are not tried if the run that was judged wrote little.
const BYTES_MAX: u64 = 2 << 30;

/// What the producers of a plan want to write, on all replicas.
fn bytes_to_write(plan: &Plan) -> u64 {
    let seconds = plan.run.duration.as_secs_f64();
    let all = plan.producers.iter().map(|table| {
        let topic = plan.topics.iter().find(|topic| topic.name == table.topic);
        let copies = f64::from(topic.map_or(1, |topic| topic.replication));
        let size = table.value_size.max as f64;
        table.rate.per_second() * f64::from(table.count) * seconds * size * copies
    });
    all.sum::<f64>() as u64
}

/// What came of the same seeds with some settings changed.
struct Tried {
    solved: bool,
    /// How many records were lost, if the problem is gone and only that speaks against the change.
    lost_instead: Option<u64>,
    /// Whether at least nothing is worse: no more records were lost, and no more sends failed.
    is_sound: bool,
    latency: ProduceLatency,
    /// The longest time for which nobody could write to a partition, in nanoseconds.
    outage: u64,
    /// The longest time for which records waited for a reader, in nanoseconds.
    read_wait: u64,
    /// The longest time for which a group got no further, in nanoseconds.
    standstill: u64,
    /// The most records that a group had not read at the end of a run, and those that were written in that run.
    unread: (u64, u64),
    /// The records that had heaped up when the load ended, and all that were acknowledged.
    late: (u64, u64),
}

impl Tried {
    /// Whether a group is too slow for what is written.
    fn is_behind(&self) -> bool {
        let (unread, written) = self.unread;
        tribunal_reports::heaped_up(unread, written)
    }
}

/// One run of a trial.
struct Run {
    summary: RunSummary,
    latency: ProduceLatency,
    outage: u64,
    read_wait: Duration,
    standstill: Duration,
    unread: u64,
    late: u64,
}

struct Trial<'a> {
    scenario: &'a Scenario,
    plan: &'a Plan,
    problem: &'a Problem,
    /// What is tried, in this order.
    candidates: Vec<Candidate>,
    seeds: Vec<u64>,
    /// Acknowledged records that were lost as it was: no change may lose more.
    lost: u64,
    /// Whether every acknowledged record could be looked for as it was. Otherwise nobody knows how many were lost.
    was_read: bool,
    /// Sends that failed as it was.
    unsent: u64,
    runner: &'a Runner<'a>,
    jobs: usize,
    stop: &'a AtomicBool,
    progress: &'a (dyn Fn(usize) + Sync),
}

/// Tries what could have prevented the problems of a campaign. `progress` is called after each run.
#[must_use]
pub fn advise(
    scenario: &Scenario,
    campaign: &Campaign,
    jobs: usize,
    runner: &Runner<'_>,
    progress: &(dyn Fn(usize) + Sync),
    stop: &AtomicBool,
) -> Vec<Advice> {
    if campaign.partial || campaign.failures().next().is_some() {
        return Vec::new();
    }
    let found = PROBLEMS.iter().filter_map(|problem| Some((problem, worth_it(scenario, campaign, problem)?)));
    let tried = found.filter_map(|(problem, result)| {
        let plan = &scenario.variants[result.variant];
        let hit: Vec<&RunSummary> =
            result.summaries().filter(|summary| (problem.is_there)(&Case { summary })).collect();
        if let Some(remedy) = without_trial(problem, plan, result, &hit) {
            let sentence = format!("Against {}{}: {remedy}", problem.name, super::verdict::with(&plan.label));
            let (variant, solved) = (plan.label.clone(), problem.solved.to_owned());
            return Some(Advice { variant, solved, changes: Vec::new(), sentence });
        }
        let mut candidates = match problem.kind {
            Kind::Overload => larger_groups(plan, &hit),
            _ => candidates(problem, plan, &named(problem, plan, result, &hit)),
        };
        candidates.retain(|one| one.is_named || one.answers(&result.totals.refusals));
        let events = hit.iter().map(|summary| summary.event_count).max().unwrap_or(1).max(1);
        let runs = candidates.len() as u64 + 1;
        let affordable = usize::try_from(EVENTS_MAX / (events * runs)).unwrap_or(usize::MAX);
        let seeds: Vec<u64> =
            hit.iter().take(SEEDS_MAX.min(affordable.max(1))).map(|summary| summary.seed).collect();
        let tried = || hit.iter().take(seeds.len());
        let (lost, unsent) =
            (tried().map(|summary| summary.lost).sum(), tried().map(|summary| summary.unsent).sum());
        let was_read = tried()
            .all(|run| run.judged(Guarantee::NoAckedRecordLost).is_none_or(|it| it.checked >= run.acked));
        let trial = Trial {
            scenario,
            plan,
            problem,
            candidates,
            seeds,
            lost,
            was_read,
            unsent,
            runner,
            jobs,
            stop,
            progress,
        };
        trial.advice()
    });
    let mut advice: Vec<Advice> = Vec::new();
    for one in tried {
        // One change may solve two problems: it is said once.
        let same = |known: &Advice| known.variant == one.variant && known.changes == one.changes;
        match advice.iter_mut().find(|known| !one.changes.is_empty() && same(known)) {
            Some(known) => known.sentence.push_str(&format!(" With it {}, too.", one.solved)),
            None => advice.push(one),
        }
        if advice.len() == ADVICE_MAX {
            break;
        }
    }
    advice
}

/// What is said if no setting is tried: none would help, or whoever tries runs out of memory.
fn without_trial(
    problem: &Problem,
    plan: &Plan,
    result: &VariantResult,
    hit: &[&RunSummary],
) -> Option<String> {
    let most = result.totals.refusals.iter().max_by_key(|(_, sends)| **sends).map(|(why, _)| why.as_str());
    let remedy = problem.remedies.iter().find(|(why, _)| most.is_some_and(|most| most.contains(why)));
    if let Some((_, remedy)) = remedy {
        return Some(format!("{}. No other setting was tried.", remedy(plan)));
    }
    let too_soon = |summary: &&RunSummary| {
        let mut verdicts = problem.about.iter().filter_map(|guarantee| summary.judged(*guarantee));
        verdicts.any(
            |one| matches!(&one.verdict, Verdict::Allowed { setting, .. } if setting.ends_with(TOO_SOON)),
        )
    };
    if hit.iter().all(too_soon) {
        return Some("wait until every partition has all its replicas in sync before the next disk is replaced. No setting was tried.".to_owned());
    }
    // The records did not fit, and what fits may be more than a machine has.
    let wrote_little = hit.iter().all(|summary| summary.acked < summary.sent / 2);
    (wrote_little && bytes_to_write(plan) > BYTES_MAX)
        .then(|| "nothing was tried, because runs that write all records need very much memory.".to_owned())
}

/// The variant a problem is looked into: of those that have it the one whose sends fail most, as the headline names it; of
/// those that are alike the dearest, which is the step a reader thinks about leaving. A planted bug is no matter of settings.
fn worth_it<'a>(scenario: &Scenario, campaign: &'a Campaign, problem: &Problem) -> Option<&'a VariantResult> {
    let has = |result: &&VariantResult| {
        scenario.variants[result.variant].protocol_name == "safe"
            && result.summaries().any(|summary| (problem.is_there)(&Case { summary }))
    };
    let rank = |result: &&VariantResult| {
        let (unsent, sent) = result.summaries().fold((0, 0), |(unsent, sent), summary| {
            (unsent + u128::from(summary.unsent), sent + u128::from(summary.sent))
        });
        let failed = (unsent * 100).checked_div(sent).unwrap_or(0);
        (failed, result.totals.latency.outside_faults.nanos_at(5_000))
    };
    // A variant whose readers do well is the answer already, and another size or timeout beside it would only confuse.
    if matches!(problem.kind, Kind::Overload | Kind::ReadersWait) {
        let does_well = campaign.variants.iter().find(|result| !has(result));
        let faults = |result: &VariantResult| &scenario.variants[result.variant].faults;
        if does_well.is_some_and(|well| campaign.variants.iter().all(|other| faults(other) == faults(well))) {
            return None;
        }
    }
    let worst = campaign.variants.iter().filter(has);
    worst.reduce(|best, next| if rank(&next) > rank(&best) { next } else { best })
}

impl Trial<'_> {
    fn advice(&self) -> Option<Advice> {
        let possible: Vec<usize> = (0..self.candidates.len()).collect();
        if possible.is_empty() && self.problem.may_be_normal {
            return None;
        }
        let before = self.run(&[])?;
        let mut tried = 0;
        let mut helped = None;
        let mut at_a_loss = None;
        let mut shortened: Option<(Vec<usize>, Tried)> = None;
        let (named, others): (Vec<usize>, Vec<usize>) =
            possible.iter().partition(|index| self.candidates[**index].is_named);
        let alone = |indexes: &[usize]| indexes.iter().map(|index| vec![*index]).collect::<Vec<_>>();
        let together = (named.len() > 1).then(|| named.clone());
        for indexes in alone(&named).into_iter().chain(together).chain(alone(&others)) {
            tried += 1;
            let after = self.run(&indexes)?;
            if self.is_solved(&before, &after, &indexes) {
                helped = Some((indexes, after));
                break;
            }
            at_a_loss = at_a_loss.or(after.lost_instead.map(|lost| (indexes.clone(), lost)));
            let is_best = shortened.as_ref().is_none_or(|(_, best)| self.wait(&after) < self.wait(best));
            if after.is_sound && self.is_much_shorter(&before, &after) == Some(true) && is_best {
                shortened = Some((indexes, after));
            }
        }
        if helped.is_none()
            && shortened.is_none()
            && possible.len() > 1
            && self.problem.kind != Kind::Overload
        {
            tried += 1;
            let all = self.run(&possible)?;
            if self.is_solved(&before, &all, &possible) {
                let mut needed = (possible.clone(), all);
                for index in &possible {
                    let fewer: Vec<usize> = needed.0.iter().copied().filter(|one| one != index).collect();
                    if fewer.len() < 2 {
                        break;
                    }
                    tried += 1;
                    let after = self.run(&fewer)?;
                    if self.is_solved(&before, &after, &fewer) {
                        needed = (fewer, after);
                    }
                }
                helped = Some(needed);
            }
        }
        let helped = helped.or(shortened);
        let is_news = helped.is_some() || !self.problem.may_be_normal;
        if let Some((indexes, lost)) = at_a_loss.filter(|_| is_news && helped.is_none()) {
            return Some(self.told_of_a_loss(&indexes, lost, tried));
        }
        let mut others = Vec::new();
        // If outages only became shorter, every named setting has been tried alone already.
        if let Some((indexes, after)) = &helped
            && after.solved
            && indexes.len() == 1
            && named.contains(&indexes[0])
        {
            // Another value of the same setting is no other way.
            let known: Vec<&str> = self.candidates[indexes[0]].names().collect();
            let is_other =
                |index: &&usize| !self.candidates[**index].names().any(|name| known.contains(&name));
            for index in named.iter().filter(|index| **index > indexes[0]).filter(is_other) {
                tried += 1;
                let after = self.run(&[*index])?;
                if self.is_solved(&before, &after, &[*index]) {
                    others.push(*index);
                    break;
                }
            }
        }
        is_news.then(|| self.told(&before, helped, &others, &possible, tried))
    }

    /// How long those waited whom the problem is about; `None` if it is not about waiting.
    fn wait(&self, tried: &Tried) -> Option<u64> {
        match self.problem.kind {
            Kind::WritersWait => Some(tried.outage),
            Kind::ReadersWait => Some(tried.read_wait),
            Kind::Happens | Kind::Overload => None,
        }
    }

    fn is_much_shorter(&self, before: &Tried, after: &Tried) -> Option<bool> {
        Some(tribunal_reports::much_longer(self.wait(before)?, self.wait(after)?))
    }

    fn is_solved(&self, before: &Tried, after: &Tried, changes: &[usize]) -> bool {
        let mut settings = changes.iter().flat_map(|index| &self.candidates[*index].changes);
        let moves_limit =
            settings.any(|change| matches!(change, Change::Consumer(name, _) if *name == MOVES_ITS_LIMIT));
        // A second less may be enough to get below the limit, and is no cure.
        let is_cure = self.is_much_shorter(before, after).unwrap_or(true)
            && (self.problem.kind != Kind::ReadersWait || after.is_sound);
        after.solved && is_cure && (!moves_limit || after.standstill <= before.standstill / 2)
    }

    /// Runs the seeds with these changes; `None` if the campaign was stopped.
    fn run(&self, changes: &[usize]) -> Option<Tried> {
        let settings: Vec<Change> =
            changes.iter().flat_map(|index| &self.candidates[*index].changes).copied().collect();
        let changed = self.plan.with(&settings);
        let plan = changed.as_ref().unwrap_or(self.plan);
        let runs = pool::each(self.jobs, self.seeds.len(), self.stop, &|place| {
            let outcome = (self.runner)(plan, self.seeds[place]);
            let (measured, _, summary) = summary::judge(self.scenario, plan, &outcome);
            (self.progress)(1);
            let outage = u64::try_from(summary.outage.as_nanos()).unwrap_or(u64::MAX);
            let groups = measured.groups.values();
            let standstill = groups.filter_map(|group| group.longest_standstill).max().unwrap_or_default();
            // Lag counts from what is committed.
            let commits = |table: &&ConsumerPlan| {
                table.group.as_ref().is_some_and(|group| group.commit != Commit::Never)
            };
            let groups = plan.consumers.iter().filter(commits);
            let groups = groups.filter_map(|table| measured.groups.get(&table.name));
            // More members do not help a group that stands still for another reason.
            let stands_still = violated(&Case { summary: &summary }, &[Guarantee::GroupsProgress]);
            let groups = groups.filter(|group| !stands_still || group.overload.is_some());
            let unread = groups.filter_map(|group| group.too_slow_for).max().unwrap_or(0);
            // Whatever they wait for now: it need not be the timeout that they waited for before.
            let takeovers = measured.groups.values().filter_map(|group| group.takeovers.max());
            let alone = measured.longest_read_outage().map(|(_, span)| span.length());
            let read_wait = takeovers.chain(alone).fold(standstill, Duration::max);
            Run {
                summary,
                latency: measured.latency,
                outage,
                read_wait,
                standstill,
                unread,
                late: measured.counts.late,
            }
        })?;
        let mut latency = ProduceLatency::default();
        runs.iter().for_each(|run| latency.add(&run.latency));
        let lost: u64 = runs.iter().map(|run| run.summary.lost).sum();
        let outage = runs.iter().map(|run| run.outage).max().unwrap_or(0);
        let standstill = runs.iter().map(|run| run.standstill).max().unwrap_or_default();
        let standstill = u64::try_from(standstill.as_nanos()).unwrap_or(u64::MAX);
        let read_wait = runs.iter().map(|run| run.read_wait).max().unwrap_or_default();
        let read_wait = u64::try_from(read_wait.as_nanos()).unwrap_or(u64::MAX);
        let unread = runs.iter().map(|run| (run.unread, run.summary.acked)).max().unwrap_or_default();
        let late = (runs.iter().map(|run| run.late).sum(), runs.iter().map(|run| run.summary.acked).sum());
        let unsent: u64 = runs.iter().map(|run| run.summary.unsent).sum();
        let ended = |run: &Run| run.summary.acked > 0 && run.summary.abandoned.is_none();
        let is_there = |run: &Run| (self.problem.is_there)(&Case { summary: &run.summary });
        let has_ended = lost <= self.lost && runs.iter().all(ended);
        // A partition that nobody can read any more shows no loss either.
        let is_hidden = |run: &Run| {
            let first = self.problem.about.first().and_then(|guarantee| run.summary.judged(*guarantee));
            first.is_some_and(|judged| matches!(judged.verdict, Verdict::NotTested { .. }))
                && run
                    .summary
                    .judged(Guarantee::Recovers)
                    .is_some_and(|judged| judged.verdict != Verdict::Held)
        };
        let is_gone = runs.iter().all(|run| ended(run) && !is_there(run) && !is_hidden(run));
        let solved = has_ended && is_gone;
        let lost_instead = (is_gone && lost > self.lost).then_some(lost);
        let is_sound = has_ended && unsent <= self.unsent && runs.iter().all(|run| !run.summary.uncommitted);
        Some(Tried { solved, lost_instead, is_sound, latency, outage, read_wait, standstill, unread, late })
    }

    /// Nothing is advised, but the change that ends the problem is named with what it loses.
    fn told_of_a_loss(&self, changes: &[usize], lost: u64, tried: u64) -> Advice {
        let changes: Vec<&str> = changes.iter().map(|index| self.candidates[*index].label.as_str()).collect();
        let (more, losses) = match self.was_read {
            true => (" more", format!("rose from {} to {}", format::count(self.lost), format::count(lost))),
            false => (
                "",
                format!(
                    "was {}; as it is, not all can be read at the end, so they may be gone all the same",
                    format::count(lost)
                ),
            ),
        };
        let sentence = format!(
            "Against {}{}: nothing helped without losing{more} records. With {} {} in {}, but the number of acknowledged records that were lost {losses} ({} tried).",
            self.problem.name,
            super::verdict::with(&self.plan.label),
            changes.join(" and "),
            self.problem.solved,
            format::plural(self.seeds.len() as u64, "run"),
            format::plural(tried, "change"),
        );
        Advice {
            variant: self.plan.label.clone(),
            solved: self.problem.solved.to_owned(),
            changes: Vec::new(),
            sentence,
        }
    }

    fn told(
        &self,
        before: &Tried,
        helped: Option<(Vec<usize>, Tried)>,
        others: &[usize],
        possible: &[usize],
        tried: u64,
    ) -> Advice {
        let runs = format::plural(self.seeds.len() as u64, "run");
        let budget = format!("{} tried", format::plural(tried, "change"));
        let label = self.plan.label.clone();
        let against = format!("Against {}{}", self.problem.name, super::verdict::with(&label));
        let solved = match &helped {
            Some((_, after)) if self.problem.kind == Kind::ReadersWait => format!(
                "records waited for a reader for {} at most, not for {}",
                format::duration(after.read_wait),
                format::duration(before.read_wait)
            ),
            Some((_, after)) if self.problem.kind == Kind::WritersWait => format!(
                "writes to a partition stopped for {} at most, not for {}",
                format::duration(after.outage),
                format::duration(before.outage)
            ),
            _ => self.problem.solved.to_owned(),
        };
        let advice = |changes: Vec<String>, sentence: String| Advice {
            variant: label.clone(),
            solved: solved.clone(),
            changes,
            sentence,
        };
        let Some((changes, after)) = helped else {
            let sentence = if self.problem.kind == Kind::Overload {
                let largest = self.candidates.last().map_or_else(String::new, |one| {
                    format!(" {} did not help in {runs} ({budget}).", one.label)
                });
                format!(
                    "{against}: do less work for each record, or spread the records over more keys.{largest}"
                )
            } else if tried == 0 {
                format!("{against}: no setting that could help is left to change.")
            } else {
                let names: Vec<&str> =
                    possible.iter().map(|index| self.candidates[*index].label.as_str()).collect();
                format!(
                    "{against}: none of these helped in {runs}, alone or together: {} ({budget}).",
                    names.join(", ")
                )
            };
            return advice(Vec::new(), sentence);
        };
        let settings: Vec<Change> =
            changes.iter().flat_map(|index| &self.candidates[*index].changes).copied().collect();
        let changes: Vec<String> =
            changes.iter().map(|index| self.candidates[*index].label.clone()).collect();
        let default = if settings.iter().all(is_default) { " (Kafka's default)" } else { "" };
        let topics_get = |name: &str, is: fn(&str) -> bool| {
            settings
                .iter()
                .any(|change| matches!(change, Change::Topic(one, value) if *one == name && is(value)))
        };
        let sets = |name: &str| topics_get(name, |value| value != "1");
        let mut notes = String::new();
        for other in others {
            notes.push_str(&format!(" {} alone did it, too.", self.candidates[*other].label));
        }
        if self.problem.about.contains(&Guarantee::NoAckedRecordLost) {
            notes.extend(self.plan.with(&settings).as_ref().and_then(risks_left));
        }
        if topics_get("min.insync.replicas", |value| value == "1") {
            notes.push_str(
                " It gives up durability: an acknowledged record may be on one broker only, and is lost with it.",
            );
        }
        if topics_get("min.insync.replicas", |value| value == "2")
            && self.plan.topics.iter().any(|topic| topic.config.min_insync_replicas > 2)
        {
            notes.push_str(" It gives up a copy: an acknowledged record may be on two brokers only.");
        }
        let resets = |index: &usize| {
            let changes = self.candidates[*index].changes.iter();
            changes
                .into_iter()
                .any(|change| matches!(change, Change::Consumer("auto.offset.reset", "earliest")))
        };
        if settings.contains(&Change::Consumer("auto.offset.reset", "earliest")) || others.iter().any(resets)
        {
            notes.push_str(
                " With auto.offset.reset=earliest a group without a committed offset begins with the oldest record that is kept: what it had processed before it processes again.",
            );
        }
        if settings.iter().any(|change| matches!(change, Change::Producer("request.timeout.ms", _))) {
            notes.push_str(
                " With enable.idempotence=true (the default with acks=all) what is sent again because its answer is late is stored once.",
            );
        }
        if settings.iter().any(|change| matches!(change, Change::Broker("replica.lag.time.max.ms", "10000")))
        {
            notes.push_str(" A follower that is slower than that leaves the ISR.");
        }
        if sets("min.insync.replicas") && !self.is_a_variant(&settings) {
            notes.push_str(&format!(" {}", tribunal_reports::ELIGIBLE_REPLICAS));
        }
        if sets("retention.ms") || sets("retention.bytes") {
            notes.push_str(" It takes disk space for all that is kept longer.");
        }
        for change in &settings {
            if let Change::Producer(name, "10000")
            | Change::Consumer(name, "10000")
            | Change::Broker(name, "10000") = change
            {
                notes.extend(tribunal_reports::price_of_shorter(name).map(|risk| format!(" {risk}")));
            }
        }
        if self.problem.kind == Kind::Overload
            && self.plan.with(&settings).is_some_and(|plan| plan.topics != self.plan.topics)
        {
            notes.push_str(" More partitions for an existing topic move keys to other partitions.");
        }
        let (late, acked) = after.late;
        if tribunal_reports::heaped_up(late, acked) {
            notes.push_str(&format!(
                " With it {} of the records were still waiting for their answer when the load ended: try a longer load before you rely on it.",
                format::share(late, acked)
            ));
        }
        if after.is_behind() {
            let is_limited =
                self.plan.consumers.iter().any(|table| table.group.is_some() && table.quota.is_some());
            let quota = if is_limited { "a higher quota, " } else { "" };
            notes.push_str(&format!(
                " A group is still too slow for what is written: it fell {} behind. It needs {quota}more members (and partitions for them), or less work for each record.",
                format::plural(after.unread.0, "record")
            ));
        }
        let sentence = format!(
            "{against}: {}{default}. Checked: {runs} in which that happened {} repeated with it, and {}{} ({budget}).{notes}",
            changes.join(" and "),
            if self.seeds.len() == 1 { "was" } else { "were" },
            solved,
            if self.is_a_variant(&settings) { String::new() } else { self.price(before, &after) },
        );
        advice(changes, sentence)
    }

    /// Whether another variant of the scenario has these settings: its price is in the comparison.
    fn is_a_variant(&self, changes: &[Change]) -> bool {
        let Some(changed) = self.plan.with(changes) else { return false };
        self.scenario.variants.iter().any(|variant| {
            let producers = |plan: &Plan| -> Vec<ProducerConfig> {
                plan.producers.iter().map(|producer| producer.config.clone()).collect()
            };
            producers(variant) == producers(&changed)
                && variant.consumers == changed.consumers
                && variant.topics == changed.topics
                && variant.cluster.config == changed.cluster.config
        })
    }

    /// What the change costs.
    fn price(&self, before: &Tried, after: &Tried) -> String {
        // Who waits instead of giving up waits during faults.
        let of = |tried: &Tried| {
            let latency = &tried.latency;
            let all = self.problem.costs_during_faults;
            if all { latency.all.clone() } else { latency.outside_faults.clone() }
        };
        let (then, now) = (of(before), of(after));
        let known = then.samples() > 0 && now.samples() > 0;
        let at = |hundredths| (now.nanos_at(hundredths), then.nanos_at(hundredths));
        let latency = known.then(|| [at(5_000), at(9_900)]);
        let during = if self.problem.costs_during_faults { ", faults included" } else { "" };
        tribunal_reports::price_of(latency, (after.outage, before.outage))
            .map_or_else(String::new, |price| format!("; price: {price}{during}"))
    }
}

/// What is still missing for a promise: the change that was tried helps against the faults that ran, and no others.
fn risks_left(changed: &Plan) -> Option<String> {
    let (settings, safe): (Vec<String>, Vec<&str>) =
        risks(changed).into_iter().map(|risk| (risk.setting, risk.safe)).unzip();
    (!safe.is_empty()).then(|| {
        format!(
            " With {} other faults can still lose records: also set {}.",
            settings.join(" and "),
            safe.join(" and ")
        )
    })
}

/// Whether a change only takes back what somebody has set.
fn is_default(change: &Change) -> bool {
    let (scope, name, value) = match change {
        Change::Broker(name, value) => (Scope::Broker, name, value),
        Change::Topic(name, value) => (Scope::Topic, name, value),
        Change::Producer(name, value) => (Scope::Producer, name, value),
        Change::Consumer(name, value) => (Scope::Consumer, name, value),
        Change::Replication(_) | Change::Brokers(_) | Change::Commit(_) | Change::Members { .. } => {
            return false;
        }
    };
    key(scope, name).is_some_and(|key| key.default == *value)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tribunal_engine::message::Acks;

    use super::*;
    use crate::sample::{finding, outcome, scenario, with_finding};
    use crate::scenario::seeds::SeedSet;

    /// Runs of the sample that lose a record unless `cure` holds, on two threads or one.
    fn advice(jobs: usize, cure: fn(&Plan) -> bool) -> Vec<Advice> {
        let scenario = scenario("");
        let runner = move |plan: &Plan, seed: u64| {
            let lost = u64::from(!cure(plan) && seed.is_multiple_of(2));
            with_finding(outcome(seed), finding(Guarantee::NoAckedRecordLost, 300, lost))
        };
        let options = super::super::CampaignOptions {
            seeds: SeedSet::Range(1, 8),
            ..super::super::CampaignOptions::of(&scenario, jobs)
        };
        let stop = AtomicBool::new(false);
        let campaign = super::super::run(&scenario, &options, &runner, &|_| {}, &stop);
        advise(&scenario, &campaign, jobs, &runner, &|_| {}, &stop)
    }

    #[test]
    fn no_change_keeps_an_internal_topic_on_one_broker_of_three() {
        let problem = PROBLEMS.iter().find(|problem| problem.name == "groups that stand still");
        let plan = &scenario("").variants[0];
        let tried = |brokers: u16| {
            let mut plan = plan.clone();
            plan.cluster.brokers = brokers;
            let all = candidates(problem.expect("it is in the table"), &plan, &BTreeSet::new());
            all.iter().any(|one| one.label == "offsets.topic.replication.factor=1")
        };
        assert_eq!((tried(1), tried(3)), (true, false));
    }

    #[test]
    fn the_first_setting_that_helps_alone_is_named_with_what_was_tried() {
        let advice = advice(1, |plan| plan.topics[0].config.log.flush_messages == 1);
        assert_eq!(advice[0].changes, ["flush.messages=1"]);
        assert!(
            advice[0].sentence.contains("4 runs in which that happened were repeated with it, and no record"),
            "{}",
            advice[0].sentence
        );
        assert!(advice[0].sentence.contains("changes tried)"), "{}", advice[0].sentence);
    }

    #[test]
    fn advice_against_lost_records_names_every_setting_that_still_allows_them() {
        let with = |least, unclean| {
            let changes = [
                Change::Producer("acks", "all"),
                Change::Topic("min.insync.replicas", least),
                Change::Topic("unclean.leader.election.enable", unclean),
            ];
            risks_left(&scenario("").variants[0].with(&changes).expect("legal settings"))
        };
        let left = with("1", "true").expect("two are left");
        assert!(
            left.ends_with("set min.insync.replicas=2 and unclean.leader.election.enable=false."),
            "{left}"
        );
        assert_eq!(with("2", "false"), None);
    }

    #[test]
    fn if_none_helps_alone_the_smallest_combination_is_named() {
        let advice = advice(2, |plan| {
            plan.topics[0].config.log.flush_messages == 1 && plan.producers[0].config.acks == Acks::All
        });
        assert_eq!(advice[0].changes, ["acks=all", "flush.messages=1"]);
    }

    #[test]
    fn what_the_verdict_names_is_tried_first_and_together() {
        let scenario = scenario("");
        let lost = PROBLEMS.iter().find(|problem| problem.name == "lost records").expect("it is known");
        let named = |names: &[&str]| -> Vec<String> {
            let named = names.iter().map(|name| (*name).to_owned()).collect();
            let found = candidates(lost, &scenario.variants[0], &named);
            found.iter().take_while(|one| one.is_named).map(|one| one.label.clone()).collect()
        };
        assert_eq!(named(&[]), Vec::<String>::new());
        assert_eq!(named(&["flush.messages"]), ["flush.messages=1"]);
        // Kafka's default, which is in force, is nothing to try.
        assert_eq!(named(&["replica.lag.time.max.ms"]), Vec::<String>::new());
        let mut plan = scenario.variants[0].clone();
        plan = plan.with(&[Change::Broker("replica.lag.time.max.ms", "500")]).expect("it is another value");
        let found = candidates(lost, &plan, &["replica.lag.time.max.ms".to_owned()].into());
        assert_eq!(found[0].label, "replica.lag.time.max.ms=30000");
    }

    #[test]
    fn a_third_replica_needs_a_third_broker() {
        let problem = PROBLEMS.iter().find(|problem| problem.name == "sends that fail").expect("it is known");
        let mut plan = scenario("").variants[0].clone();
        plan.topics[0].replication = 2;
        let mut labels = |brokers: u16| -> Vec<String> {
            plan.cluster.brokers = brokers;
            let all = candidates(problem, &plan, &BTreeSet::new());
            all.into_iter().map(|one| one.label).filter(|label| label.contains("replica")).collect()
        };
        // What gives up durability comes last.
        assert_eq!(labels(3), ["replication factor 3", "min.insync.replicas=1"]);
        assert_eq!(labels(2), ["3 brokers and replication factor 3", "min.insync.replicas=1"]);
    }

    #[test]
    fn a_shorter_request_timeout_is_tried_if_kafka_takes_it() {
        let problem = PROBLEMS.iter().find(|problem| problem.kind == Kind::WritersWait).expect("it is known");
        let plan = scenario("").variants[0].clone();
        let tried = |settings: &[Change]| -> Vec<String> {
            let plan =
                if settings.is_empty() { plan.clone() } else { plan.with(settings).expect("it is valid") };
            let named = BTreeSet::from(["request.timeout.ms".to_owned()]);
            let all = candidates(problem, &plan, &named).into_iter().filter(|one| one.is_named);
            all.map(|one| one.label).collect()
        };
        assert_eq!(tried(&[]), ["request.timeout.ms=10000", "request.timeout.ms=5000"]);
        let short = [Change::Producer("request.timeout.ms", "8000")];
        assert_eq!(tried(&short), ["request.timeout.ms=5000"], "a longer one would not help");
        let linger = [
            Change::Producer("request.timeout.ms", "20000"),
            Change::Producer("delivery.timeout.ms", "27000"),
            Change::Producer("linger.ms", "7000"),
        ];
        assert!(plan.with(&linger).is_some(), "delivery.timeout.ms is the sum of the two");
    }

    #[test]
    fn if_nothing_helps_that_is_said() {
        let advice = advice(2, |_| false);
        assert_eq!(advice[0].changes, Vec::<String>::new());
        let told = &advice[0].sentence;
        assert!(told.starts_with("Against lost records with acks"), "{told}");
        assert!(told.contains("flush.messages=1 ("), "{told}");
    }

    #[test]
    fn advice_does_not_depend_on_the_number_of_threads() {
        let cure = |plan: &Plan| plan.topics[0].config.log.flush_messages == 1;
        assert_eq!(advice(1, cure), advice(2, cure));
    }

    #[test]
    fn without_a_problem_there_is_no_advice() {
        assert_eq!(advice(1, |_| true), Vec::new());
    }
}
