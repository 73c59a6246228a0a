//! Decides when the application has stopped working. Time counts against it only while nothing else can be the reason.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_results::application::Verdict;
use tribunal_results::format::{plural, time};
use tribunal_stage::State;

use crate::application::{Application, End};
use crate::evidence::{Evidence, Record};
use crate::matching::Learned;

/// So many exits, or departures from the group, without progress are a loop.
const EXITS: usize = 4;
const LEAVES: usize = 3;
/// If this process did not run for so long, the application may not have either.
const GAP: Duration = Duration::from_secs(1);
/// A client that has not done something for so long has stopped doing it.
const RECENT: Duration = Duration::from_secs(10);
/// The longest that sessions, transactions and elections take with Kafka's defaults.
const BLOCKED_MAX: Duration = Duration::from_secs(100);

/// Why the trial cannot continue.
#[derive(Clone, Debug)]
pub(crate) struct Trouble {
    pub(crate) verdict: Verdict,
    pub(crate) sentence: String,
    pub(crate) detail: String,
}

impl Trouble {
    pub(crate) fn undecided(sentence: String, detail: &str) -> Trouble {
        Trouble { verdict: Verdict::Undecided, sentence, detail: detail.to_owned() }
    }
}

/// Everything that is known at one moment.
pub(crate) struct Now<'a> {
    pub(crate) at: Duration,
    pub(crate) state: &'a State,
    pub(crate) evidence: &'a Evidence,
    pub(crate) learned: &'a Learned,
    pub(crate) application: &'a Application,
    /// Whether there are outputs that the trial cannot read yet.
    pub(crate) is_reader_behind: bool,
    pub(crate) patience: Duration,
}

impl Now<'_> {
    fn is_finished(&self, record: &Record, has_commits: bool) -> bool {
        let evidence = self.evidence;
        let is_all_there_is =
            evidence.is_delivered(record) && !has_commits && !self.learned.awaits_output(record);
        record.place.is_some() && !record.outputs.is_empty()
            || evidence.is_passed(record)
            || evidence.is_skipped(record)
            || is_all_there_is
    }

    /// What the application may be waiting for, through no fault of its own.
    fn obstacle(&self) -> Option<&'static str> {
        let state = self.state;
        let groups = || {
            state
                .groups
                .iter()
                .filter(|(id, group)| self.evidence.groups.contains(*id) && !group.members.is_empty())
                .map(|(_, group)| group)
        };
        let is_dead =
            |member: &String| state.sessions.get(member).is_none_or(|session| session.closed.get().is_some());
        let has_open_transaction =
            self.is_reader_behind || state.last_unstable.is_some_and(|at| self.at < at + RECENT);
        match () {
            () if !state.is_healthy() => Some("the cluster had not recovered"),
            () if groups().any(|group| group.is_rebalancing) => Some("its group was rebalancing"),
            () if groups().any(|group| group.members.keys().any(is_dead)) => {
                Some("its group was waiting for the session of a member to end")
            }
            () => has_open_transaction.then_some("a transaction was still open"),
        }
    }

    fn after_fault(&self) -> String {
        self.evidence
            .last_fault
            .as_ref()
            .map(|(_, name)| format!(" after the fault {name}"))
            .unwrap_or_default()
    }

    /// A slow machine looks the same.
    fn unless_starved(&self, window: Duration, sentence: String, detail: String) -> Trouble {
        match self.application.may_be_starved(window) {
            true => Trouble::undecided(
                sentence,
                "The machine may have been too slow. Try again when it is less busy, or raise --patience.",
            ),
            false => Trouble { verdict: Verdict::Broken, sentence, detail },
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The records that the application has yet to deal with, of the first `seen`.
    pub(crate) open: BTreeSet<usize>,
    seen: usize,
    /// The first of them, and since when it is that without a fault.
    oldest: Option<(usize, Duration)>,
    /// Since when there is no progress; and since when there is no obstacle either.
    waiting_since: Duration,
    free_since: Duration,
    last_look: Duration,
}

impl Progress {
    /// Whether the open records may all be processed, and only not committed.
    pub(crate) fn is_only_uncommitted(&self, now: &Now<'_>) -> bool {
        let is_settled = |record: &Record| {
            let last = now.evidence.slot(record).and_then(|slot| slot.deliveries.last());
            !now.learned.awaits_output(record) && last.is_some_and(|(at, _)| now.at > *at + RECENT / 2)
        };
        self.open.iter().all(|record| is_settled(&now.evidence.records[*record]))
    }

    pub(crate) fn look(&mut self, now: &Now<'_>) -> Option<Trouble> {
        let (evidence, has_commits) = (now.evidence, now.evidence.has_commits());
        self.open.extend(std::mem::replace(&mut self.seen, evidence.records.len())..evidence.records.len());
        self.open.retain(|record| !now.is_finished(&evidence.records[*record], has_commits));
        let was_late = now.at > std::mem::replace(&mut self.last_look, now.at) + GAP;
        let first = self.open.first().copied().filter(|_| evidence.active_faults == 0);
        self.oldest =
            first.map(|first| self.oldest.filter(|(known, _)| *known == first).unwrap_or((first, now.at)));
        self.waiting_since = if first.is_none() || was_late {
            now.at
        } else {
            self.waiting_since.max(evidence.last_progress())
        };
        let obstacle = now.obstacle();
        self.free_since = if obstacle.is_some() { now.at } else { self.free_since.max(self.waiting_since) };
        if evidence.active_faults > 0 {
            return None;
        }
        let is_blocked = now.at > self.waiting_since + BLOCKED_MAX + now.patience;
        let blocked = || {
            let why = obstacle.unwrap_or("its group did not settle");
            Trouble::undecided(
                format!(
                    "The application made no progress for {}, but {why}.",
                    time(now.at - self.waiting_since)
                ),
                "Raise --patience.",
            )
        };
        Progress::leaves(now)
            .or_else(|| self.exits(now))
            .or_else(|| self.stall(now))
            .or_else(|| is_blocked.then(blocked))
    }

    fn leaves(now: &Now<'_>) -> Option<Trouble> {
        let since = now
            .evidence
            .last_commit
            .max(now.evidence.last_fault.as_ref().map_or(Duration::ZERO, |(at, _)| *at));
        let lives = now.application.lives.borrow();
        let life =
            lives.iter().filter(|life| life.ended.is_none() && life.told_to_stop.is_none()).find(|life| {
                now.evidence
                    .leaves
                    .iter()
                    .filter(|(at, instance, joined)| *at > since && life.covers(*instance, *joined))
                    .count()
                    >= LEAVES
            })?;
        Some(now.unless_starved(
            now.at - since,
            format!("The application left its group {LEAVES} times in a row without committing, and got the same records again."),
            format!("The process of app-{} kept running. This happens when the records of one poll take longer than max.poll.interval.ms.", life.instance),
        ))
    }

    fn exits(&self, now: &Now<'_>) -> Option<Trouble> {
        let ((record, since), lives) = (self.oldest?, now.application.lives.borrow());
        let exits: Vec<&End> = lives
            .iter()
            .filter_map(|life| life.ended.as_ref())
            .filter(|(at, how)| *at > since && matches!(how, End::Exited(_)))
            .map(|(_, how)| how)
            .collect();
        let how = exits.last().filter(|_| exits.len() >= EXITS * now.state.sessions.len().max(1))?.words();
        let deliveries = now
            .evidence
            .slot(&now.evidence.records[record])
            .map_or(0, |slot| slot.deliveries.iter().filter(|(at, _)| *at > since).count());
        let (sentence, detail) = match deliveries {
            0 | 1 => (
                format!("The application {how} {} times in a row{}.", exits.len(), now.after_fault()),
                "It made no progress in between.",
            ),
            _ => (
                format!(
                    "The application is in a crash loop: it {how} {} times, and never got past {}.",
                    exits.len(),
                    now.evidence.place(record)
                ),
                "Each new process gets the same records. One that it cannot process must be skipped, or written to a dead letter queue.",
            ),
        };
        Some(Trouble { verdict: Verdict::Broken, sentence, detail: detail.to_owned() })
    }

    fn stall(&self, now: &Now<'_>) -> Option<Trouble> {
        let ((record, _), state) =
            (self.oldest.filter(|_| now.at > self.free_since + now.patience)?, now.state);
        let (waiting, patience) = (plural(self.open.len() as u64, "record"), time(now.patience));
        let is_recent =
            |last: Option<Duration>| last.is_some_and(|at| now.at < at + RECENT.min(now.patience));
        let has_members = now
            .evidence
            .groups
            .iter()
            .any(|id| state.groups.get(id).is_some_and(|group| !group.members.is_empty()));
        let is_gone = !now.evidence.groups.is_empty() && !has_members;
        let symptom = match () {
            () if is_gone => "Its process runs, but its group has no members",
            () if !is_recent(state.last_request()) => "Its process runs, but sends no requests",
            () if now.evidence.records[record].place.as_ref().is_none_or(|(partition, _)| {
                !state.partitions.get(partition).is_some_and(|own| own.is_fetched)
            }) =>
            {
                let sentence = format!("The application has not found the new partitions within {patience}.");
                return Some(Trouble::undecided(
                    sentence,
                    "Lower its metadata.max.age.ms, or raise --patience.",
                ));
            }
            () if !now.evidence.is_delivered(&now.evidence.records[record]) => "It does not fetch them",
            () if self.is_only_uncommitted(now) => {
                let sentence =
                    format!("The application has got {waiting} that it did not commit within {patience}.");
                return Some(Trouble::undecided(
                    sentence,
                    "Without outputs that can be matched, or --processed, the trial cannot tell whether it has processed them.",
                ));
            }
            () => {
                let sentence = format!(
                    "The application is stuck at {}{}.",
                    now.evidence.place(record),
                    now.after_fault()
                );
                let detail = format!(
                    "It has got that record, but made no progress for {patience} on a healthy cluster, with {waiting} waiting."
                );
                return Some(now.unless_starved(now.patience, sentence, detail));
            }
        };
        let sentence = match now.evidence.last_fault {
            Some(_) => format!("The application did not come back{}.", now.after_fault()),
            None => "The application stopped working before the first fault.".to_owned(),
        };
        Some(now.unless_starved(
            now.patience,
            sentence,
            format!("It left {waiting} unprocessed for {patience} on a healthy cluster. {symptom}."),
        ))
    }
}
