//! Decides when the application has stopped working. Time counts against it only while nothing else can be the reason.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_results::application::Verdict;
use tribunal_results::format::{plural, sentence, time};
use tribunal_stage::State;

use crate::application::{Application, End, Life};
use crate::evidence::logs::{Log, Place, in_words};
use crate::evidence::{Evidence, Record};
use crate::matching::Learned;
use crate::setup::Setup;

/// So many exits, or departures from the group, without progress are a loop.
const EXITS: usize = 4;
const LEAVES: usize = 3;
/// If this process did not run for so long, the application may not have either.
const GAP: Duration = Duration::from_secs(1);
/// A client that has not done something for so long has stopped doing it.
const RECENT: Duration = Duration::from_secs(10);
/// The longest that sessions, transactions and elections take with Kafka's defaults.
const BLOCKED_MAX: Duration = Duration::from_secs(100);
/// Longer than `commit.interval.ms` of Kafka Streams.
pub(crate) const COMMIT_MAX: Duration = Duration::from_secs(35);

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
    pub(crate) setup: &'a Setup,
    pub(crate) state: &'a State,
    pub(crate) evidence: &'a Evidence,
    pub(crate) learned: &'a Learned,
    pub(crate) application: &'a Application,
    /// Whether there are outputs that the trial cannot read yet.
    pub(crate) is_reader_behind: bool,
    /// Whether an application without inputs has reason to write.
    pub(crate) is_driven: bool,
    pub(crate) patience: Duration,
}

impl Now<'_> {
    fn record(&self, place: &Place) -> Option<&Record> {
        Some(&self.evidence.records[self.evidence.logs.slot(place)?.record?])
    }

    /// `None` for an input.
    fn own_topic<'t>(&self, topic: &'t TopicName) -> Option<&'t TopicName> {
        Some(topic).filter(|topic| !self.evidence.logs.inputs.contains(*topic))
    }

    fn awaits_output(&self, place: &Place) -> bool {
        self.record(place)
            .is_some_and(|record| self.learned.awaits_output(record, self.own_topic(&place.0.topic)))
    }

    /// `committers` are the groups that commit on its topic. Outputs do not tell which of several has done its work.
    fn is_finished(&self, log: &Log, place: &Place, committers: usize) -> bool {
        let (slot, from) = (&log.slots[place.1], self.own_topic(&place.0.topic));
        let has_outputs =
            |record: &Record| match self.learned.next(record, from).map(|(sink, _)| record.has(sink)).min() {
                Some(has_all) => has_all,
                None => from.is_none() && record.sinks().next().is_some(),
            };
        !slot.is_data
            || log.is_passed(place.1)
            || log.is_skipped(place.1)
            || committers < 2 && self.record(place).is_some_and(has_outputs)
            || committers == 0 && slot.first_delivery.is_some() && !self.awaits_output(place)
    }

    /// A group that has had members on a topic, and has none.
    pub(crate) fn absent_group(&self, topic: &TopicName) -> Option<&String> {
        let is_empty = |id: &String| self.state.groups.get(id).is_none_or(|group| group.members.is_empty());
        self.evidence
            .logs
            .readers(topic)
            .find(|(id, group)| !group.instances.is_empty() && is_empty(id))
            .map(|(id, _)| id)
    }

    fn is_starting(&self, life: &Life) -> bool {
        let last = self
            .state
            .clients
            .get(&life.instance)
            .and_then(|client| client.last_fetch.or(client.last_request));
        life.ended.is_none()
            && self.at < life.began + self.setup.start_timeout
            && last.is_some_and(|at| at < life.began)
    }

    /// What the application may be waiting for, through no fault of its own.
    fn obstacle(&self) -> Option<&'static str> {
        let state = self.state;
        let groups = || {
            self.evidence
                .logs
                .groups
                .keys()
                .filter_map(|id| state.groups.get(id))
                .filter(|group| !group.members.is_empty())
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
            () if self.application.lives.borrow().iter().any(|life| self.is_starting(life)) => {
                Some("it was still starting")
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

    /// The service that reads a topic, at the beginning of a sentence.
    fn reader(&self, topic: &TopicName) -> String {
        let absent = self.absent_group(topic).map(|id| &self.evidence.logs.groups[id]);
        let last =
            self.evidence.logs.readers(topic).map(|(_, group)| group).min_by_key(|group| group.last_commit);
        let mut groups = absent.into_iter().chain(last);
        let who = groups.find_map(|group| group.instances.first()).map(|instance| self.setup.who(*instance));
        sentence(who.as_deref().unwrap_or("the application")).trim_end_matches('.').to_owned()
    }

    fn did_not_come_back(&self, who: &str) -> String {
        match self.evidence.last_fault {
            Some(_) => format!("{who} did not come back{}.", self.after_fault()),
            None => format!("{who} stopped working before the first fault."),
        }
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
    /// What the application has yet to deal with, in the topics that it reads.
    pub(crate) open: Vec<Place>,
    /// In each partition, everything before this offset is finished, as long as no group joins in.
    finished: BTreeMap<TopicPartition, usize>,
    rewinds: u64,
    /// One of the open records, and since when it is open without a fault.
    oldest: Option<(Place, Duration)>,
    /// Since when there is no progress; and since when there is no obstacle either.
    waiting_since: Duration,
    free_since: Duration,
    last_look: Duration,
}

impl Progress {
    /// Whether the open records may all be processed, and only not committed.
    pub(crate) fn is_only_uncommitted(&self, now: &Now<'_>) -> bool {
        self.open.iter().all(|place| {
            let last = now.evidence.logs.slot(place).and_then(|slot| slot.deliveries.last());
            last.is_some_and(|(at, _)| now.at > *at + RECENT / 2)
                && !now.awaits_output(place)
                && now.absent_group(&place.0.topic).is_none()
        })
    }

    fn find_open(&mut self, now: &Now<'_>) {
        let logs = &now.evidence.logs;
        if std::mem::replace(&mut self.rewinds, logs.rewinds) != logs.rewinds {
            self.finished.clear();
        }
        self.open.clear();
        for (partition, log) in logs.read().filter(|(partition, _)| !logs.is_only_assigned(&partition.topic))
        {
            let (from, committers) = (
                self.finished.entry(partition.clone()).or_default(),
                logs.committers(&partition.topic).count(),
            );
            let (before, places) =
                (self.open.len(), (*from..log.end).map(|offset| (partition.clone(), offset)));
            self.open.extend(places.filter(|place| !now.is_finished(log, place, committers)));
            *from = self.open.get(before).map_or(log.end, |(_, offset)| *offset);
        }
    }

    pub(crate) fn look(&mut self, now: &Now<'_>) -> Option<Trouble> {
        let evidence = now.evidence;
        self.find_open(now);
        let was_late = now.at > std::mem::replace(&mut self.last_look, now.at) + GAP;
        let known = self.oldest.take().filter(|(place, _)| self.open.contains(place));
        let first = || {
            Some((
                self.open.iter().min_by_key(|place| now.record(place).map(|record| record.sent))?.clone(),
                now.at,
            ))
        };
        self.oldest = known.or_else(first).filter(|_| evidence.active_faults == 0);
        let is_waiting = evidence.active_faults == 0 && (self.oldest.is_some() || now.is_driven);
        self.waiting_since =
            if !is_waiting || was_late { now.at } else { self.waiting_since.max(evidence.last_progress()) };
        let obstacle = now.obstacle();
        self.free_since = if obstacle.is_some() { now.at } else { self.free_since.max(self.waiting_since) };
        if evidence.active_faults > 0 {
            return None;
        }
        let is_blocked = now.at > self.waiting_since + BLOCKED_MAX + now.patience;
        let blocked = || {
            let why = obstacle.unwrap_or("its group did not settle");
            let sentence = format!(
                "The application made no progress for {}, but {why}.",
                time(now.at - self.waiting_since)
            );
            Trouble::undecided(sentence, "Raise --patience.")
        };
        Progress::leaves(now)
            .or_else(|| self.exits(now))
            .or_else(|| self.stall(now))
            .or_else(|| is_blocked.then(blocked))
    }

    fn leaves(now: &Now<'_>) -> Option<Trouble> {
        let logs = &now.evidence.logs;
        let since =
            logs.last_commit.max(now.evidence.last_fault.as_ref().map_or(Duration::ZERO, |(at, _)| *at));
        let lives = now.application.lives.borrow();
        let life =
            lives.iter().filter(|life| life.ended.is_none() && life.told_to_stop.is_none()).find(|life| {
                logs.leaves
                    .iter()
                    .filter(|(at, instance, joined)| *at > since && life.covers(*instance, *joined))
                    .count()
                    >= LEAVES
            })?;
        Some(now.unless_starved(
            now.at - since,
            format!("The application left its group {LEAVES} times in a row without committing, and got the same records again."),
            format!(
                "The process of {} kept running. This happens when the records of one poll take longer than max.poll.interval.ms.",
                now.setup.instance_name(life.instance)
            ),
        ))
    }

    /// A record that a fault has sent, which the application has fetched and which others wait behind.
    fn poison(&self, now: &Now<'_>) -> Option<String> {
        self.open.iter().zip(self.open.iter().skip(1)).find_map(|(place, next)| {
            let slot = now
                .evidence
                .logs
                .slot(place)
                .filter(|slot| slot.first_delivery.is_some() && next.0 == place.0)?;
            Some(format!(
                "the record that the fault {} sent, at {}",
                now.evidence.senders.get(&slot.record?)?,
                in_words(place)
            ))
        })
    }

    fn exits(&self, now: &Now<'_>) -> Option<Trouble> {
        let since = self.oldest.as_ref().map_or(self.waiting_since, |(_, since)| *since);
        let lives = now.application.lives.borrow();
        let mut exits = lives
            .iter()
            .filter_map(|life| life.ended.as_ref())
            .filter(|(at, how)| *at > since && matches!(how, End::Exited(_)));
        let count = exits.clone().count();
        let how = exits.next_back().filter(|_| count >= EXITS * now.state.sessions.len().max(1))?.1.words();
        let is_delivered_again = |place: &&Place| {
            now.evidence
                .logs
                .slot(place)
                .is_some_and(|slot| slot.deliveries.iter().filter(|(at, _)| *at > since).count() > 1)
        };
        let (sentence, detail) = match self.oldest.as_ref().map(|(place, _)| place).filter(is_delivered_again)
        {
            None => (
                format!("The application {how} {count} times in a row{}.", now.after_fault()),
                "It made no progress in between.",
            ),
            Some(place) => (
                format!(
                    "{} is in a crash loop: it {how} {count} times, and never got past {}.",
                    now.reader(&place.0.topic),
                    self.poison(now).unwrap_or_else(|| in_words(place))
                ),
                "Each new process gets the same records. One that it cannot process must be skipped, or written to a dead letter queue.",
            ),
        };
        Some(Trouble { verdict: Verdict::Broken, sentence, detail: detail.to_owned() })
    }

    fn stall(&self, now: &Now<'_>) -> Option<Trouble> {
        let (waited, patience) = (now.at.saturating_sub(self.free_since), time(now.patience));
        if waited <= now.patience {
            return None;
        }
        let Some((place, _)) = &self.oldest else {
            let detail = format!("It wrote nothing new for {patience} on a healthy cluster.");
            return Some(now.unless_starved(now.patience, now.did_not_come_back("The application"), detail));
        };
        let (waiting, who) = (plural(self.open.len() as u64, "record"), now.reader(&place.0.topic));
        if let Some(poison) = self.poison(now) {
            // It may be busy, since it tries again and again, so a lack of processors is no excuse.
            let detail = format!(
                "It made no progress for {patience} on a healthy cluster, with {waiting} waiting. A record that cannot be processed must be skipped, or written to a dead letter queue."
            );
            return Some(Trouble {
                verdict: Verdict::Broken,
                sentence: format!("{who} is stuck at {poison}."),
                detail,
            });
        }
        let symptom = match now.absent_group(&place.0.topic) {
            Some(group) => format!("Its process runs, but its group {group} has no members"),
            None if now.state.last_request().is_none_or(|at| now.at >= at + RECENT.min(now.patience)) => {
                "Its process runs, but sends no requests".to_owned()
            }
            None if !now.state.partitions.get(&place.0).is_some_and(|own| own.is_fetched) => {
                let sentence = format!("{who} has not found the new partitions within {patience}.");
                return Some(Trouble::undecided(
                    sentence,
                    "Lower its metadata.max.age.ms, or raise --patience.",
                ));
            }
            None if now.evidence.logs.slot(place).is_none_or(|slot| slot.first_delivery.is_none()) => {
                "It does not fetch them".to_owned()
            }
            None if self.is_only_uncommitted(now) => {
                let sentence = format!(
                    "{who} has got {waiting} that it did not commit within {}.",
                    time(now.patience.max(COMMIT_MAX))
                );
                let detail = "Without outputs that can be matched, or --processed, the trial cannot tell whether it has processed them.";
                return (waited > COMMIT_MAX).then(|| Trouble::undecided(sentence, detail));
            }
            None => {
                let sentence = format!("{who} is stuck at {}{}.", in_words(place), now.after_fault());
                let detail = format!(
                    "It has got that record, but made no progress for {patience} on a healthy cluster, with {waiting} waiting."
                );
                return Some(now.unless_starved(now.patience, sentence, detail));
            }
        };
        let detail = format!("It left {waiting} unprocessed for {patience} on a healthy cluster. {symptom}.");
        Some(now.unless_starved(now.patience, now.did_not_come_back(&who), detail))
    }
}
