//! What a violation is about, and which entry of the ledger reaches it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::Client;

use super::needs::Needs;
use super::{Allowance, AllowedBy};
use crate::checker::FinishedRun;
use crate::ledger::{Entry, Harm, Lack, Scope, Why};

/// What a violation compares, and so which harm can explain it. Lost metadata can explain any.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::checker) enum Reach {
    /// The replicas of a log with each other. Only corruption counts: replicas must recover from a loss.
    Replicas,
    /// What clients got with the true log as it is now. Only corruption that a leader served counts.
    Present,
    /// The records of a partition with what their producers sent. A loss in that partition counts only at the offsets in question,
    /// but whatever changes the outcome of transactions counts, too.
    Records,
    /// What coordinators have said at different times. Harm to topics does not count.
    Coordination,
    /// What clients did, end to end. All harm to what they need counts.
    Clients,
}

/// What a violation is about.
#[derive(Clone, Debug)]
pub(in crate::checker) struct Subject<'s> {
    reach: Reach,
    /// By when it was certain. A cause comes before its effect.
    certain_by: Instant,
    /// If a topic has partitions here, its others do not matter.
    partitions: Vec<&'s TopicPartition>,
    places: Vec<(&'s TopicPartition, RangeInclusive<Offset>)>,
    /// Its clients, by their tables.
    writers: Vec<&'s str>,
    readers: Vec<&'s str>,
    /// The only producing client that it is about.
    producer: Option<u32>,
    /// It relies on the final read, which any corruption until then can mislead.
    is_read_at_the_end: bool,
    /// It needs every log.
    needs_all: bool,
    /// Something took too long: a log that is unavailable counts, too.
    waits: bool,
}

impl<'s> Subject<'s> {
    pub(in crate::checker) fn new(reach: Reach, certain_by: Instant) -> Subject<'s> {
        let (partitions, places, writers, readers) = Default::default();
        Subject {
            reach,
            certain_by,
            partitions,
            places,
            writers,
            readers,
            producer: None,
            is_read_at_the_end: false,
            needs_all: false,
            waits: false,
        }
    }

    /// One that needs nothing but the metadata.
    pub(in crate::checker) fn cluster(certain_by: Instant) -> Subject<'s> {
        Subject::new(Reach::Present, certain_by)
    }

    pub(in crate::checker) fn within(mut self, partition: &'s TopicPartition) -> Self {
        self.partitions.push(partition);
        self
    }

    pub(in crate::checker) fn at(
        mut self,
        partition: &'s TopicPartition,
        offsets: RangeInclusive<Offset>,
    ) -> Self {
        self.places.push((partition, offsets));
        self.within(partition)
    }

    pub(in crate::checker) fn written_by(mut self, tables: impl IntoIterator<Item = &'s str>) -> Self {
        self.writers.extend(tables);
        self
    }

    pub(in crate::checker) fn read_by(mut self, table: &'s str) -> Self {
        self.readers.push(table);
        self
    }

    pub(in crate::checker) fn of_producer(self, producer: u32) -> Self {
        Subject { producer: Some(producer), ..self }
    }

    pub(in crate::checker) fn read_at_the_end(self) -> Self {
        Subject { is_read_at_the_end: true, ..self }
    }

    pub(in crate::checker) fn needing_all(self) -> Self {
        Subject { needs_all: true, ..self }
    }

    pub(in crate::checker) fn waiting(self) -> Self {
        Subject { waits: true, ..self }
    }

    /// The same, if it was certain then whatever the final read finds.
    pub(in crate::checker) fn certain_by(self, certain_by: Instant) -> Self {
        Subject { certain_by, is_read_at_the_end: false, ..self }
    }

    /// The same, if it was certain no earlier than this.
    pub(in crate::checker) fn not_before(self, at: Instant) -> Self {
        Subject { certain_by: self.certain_by.max(at), ..self }
    }

    fn needs(&self, scope: &Scope, harms: &Harms<'_>) -> bool {
        let writers = self.writers.iter().filter_map(|table| harms.writers.get(table));
        let mut needs = writers.chain(self.readers.iter().filter_map(|table| harms.readers.get(table)));
        match scope {
            _ if self.needs_all => true,
            Scope::Log(log) if log.topic.as_str() == TopicName::CLUSTER_METADATA => true,
            Scope::Log(log) if self.partitions.iter().any(|own| own.topic == log.topic) => {
                self.partitions.contains(&log)
            }
            Scope::Log(log) if !log.topic.is_internal() => {
                self.reach != Reach::Coordination && needs.any(|needs| needs.topics.contains(&log.topic))
            }
            _ => needs.any(|needs| needs.state.contains(scope)),
        }
    }

    /// Whether an entry in something that it needs can explain it.
    fn is_reached_by(&self, entry: &Entry, run: &FinishedRun<'_>) -> bool {
        let is_in = |topic: &str| matches!(&entry.scope, Scope::Log(log) if log.topic.as_str() == topic);
        let is_end_to_end = matches!(self.reach, Reach::Coordination | Reach::Clients);
        let misleads = self.is_read_at_the_end
            && matches!((&entry.scope, &entry.harm), (Scope::Log(log), Harm::Corrupted { .. }) if !log.topic.is_internal());
        (entry.at <= self.certain_by || misleads)
            && match entry.harm {
                Harm::Dropped(_) => false,
                Harm::Lost(_) | Harm::Forked(_) => {
                    is_end_to_end
                        || is_in(TopicName::CLUSTER_METADATA)
                        || self.reach == Reach::Records && is_in(TopicName::TRANSACTION_STATE)
                }
                Harm::Corrupted { is_index, .. } if self.reach == Reach::Replicas => !is_index,
                Harm::Corrupted { is_served, .. } => is_served,
                Harm::Expired => is_end_to_end,
                Harm::Misdecided { may_hang, producer } => {
                    let is_its = producer.zip(self.producer).is_none_or(|(whose, own)| whose == own);
                    (is_end_to_end || self.reach == Reach::Records) && (may_hang || !self.waits) && is_its
                }
                Harm::Unavailable { until, lacks } => {
                    let is_felt =
                        until.is_none_or(|until| self.certain_by <= until.after(run.recovery_time()));
                    self.waits && is_felt && (lacks != Lack::Replica || self.reach == Reach::Replicas)
                }
            }
    }
}

/// The entries that can explain a violation, and who needs what.
#[derive(Clone, Debug)]
pub(in crate::checker) struct Harms<'a> {
    entries: BTreeMap<&'a Scope, Vec<&'a Entry>>,
    /// The losses of each partition, by time.
    losses: BTreeMap<&'a TopicPartition, Vec<&'a Entry>>,
    /// Those that break a promise.
    forbidden: Vec<&'a Entry>,
    writers: BTreeMap<&'a str, Needs<'a>>,
    readers: BTreeMap<&'a str, Needs<'a>>,
}

impl<'a> Harms<'a> {
    fn of(run: &FinishedRun<'a>) -> Harms<'a> {
        let writers = Needs::of_writers(run);
        let of = |client: Client<'a>| Some((client.name(), Needs::of(run, client, &writers)?));
        let readers = run.plan.clients().filter_map(of).collect();
        let mut harms = Harms {
            entries: BTreeMap::new(),
            losses: BTreeMap::new(),
            forbidden: Vec::new(),
            writers,
            readers,
        };
        for entry in run.ledger.entries().filter(|entry| !matches!(entry.harm, Harm::Dropped(_))) {
            match &entry.permit {
                None => harms.forbidden.push(entry),
                Some(permit) if permit.why == Why::Passes => {}
                Some(_) => harms.entries.entry(&entry.scope).or_default().push(entry),
            }
            if let (Scope::Log(log), Some(_)) = (&entry.scope, entry.harm.committed_places()) {
                harms.losses.entry(log).or_default().push(entry);
            }
        }
        harms
    }
}

impl<'a> FinishedRun<'a> {
    fn harms(&self) -> &Harms<'a> {
        self.known.harms.get_or_init(|| Harms::of(self))
    }

    /// What allows a violation: its own fate, else the terms of its client, else the harm that it follows from.
    pub(in crate::checker) fn judge<T: Into<Allowance>>(
        &self,
        subject: &Subject<'_>,
        terms: impl FnOnce() -> Option<T>,
    ) -> Option<Allowance> {
        let own = subject.places.iter().filter_map(|(log, offsets)| {
            let all = self.harms().losses.get(log)?;
            let mut earlier = all[..all.partition_point(|entry| entry.at <= subject.certain_by)].iter();
            earlier.rfind(|entry| entry.harm.committed_places().is_some_and(|places| places.touches(offsets)))
        });
        match own.max_by_key(|entry| (entry.permit.is_none(), entry.at)).map(|entry| &entry.permit) {
            Some(Some(permit)) => Some(permit.into()),
            Some(None) => terms().map(T::into),
            None => terms().map(T::into).or_else(|| self.consequence(subject)),
        }
    }

    /// The same if no terms apply.
    pub(in crate::checker) fn follows(&self, subject: &Subject<'_>) -> Option<Allowance> {
        self.judge(subject, || None::<AllowedBy>)
    }

    /// The nearest permitted entry in reach. None if one without a permit is in reach: that may as well be the cause.
    fn consequence(&self, subject: &Subject<'_>) -> Option<Allowance> {
        let harms = self.harms();
        if harms
            .forbidden
            .iter()
            .any(|entry| subject.is_reached_by(entry, self) && subject.needs(&entry.scope, harms))
        {
            return None;
        }
        let needed = harms.entries.iter().filter(|(scope, _)| subject.needs(scope, harms));
        let until =
            if subject.is_read_at_the_end { self.end.max(subject.certain_by) } else { subject.certain_by };
        let last = needed.filter_map(|(_, all)| {
            all[..all.partition_point(|entry| entry.at <= until)]
                .iter()
                .rfind(|entry| subject.is_reached_by(entry, self))
        });
        // A log that is still unavailable is nearer than any loss. Of the logs that one fault harmed, a group needs its own the most.
        let entry = last.max_by_key(|entry| {
            let is_group_log =
                matches!(&entry.scope, Scope::Log(log) if log.topic.as_str() == TopicName::CONSUMER_OFFSETS);
            let began = entry.origin.map_or(entry.at, |(_, at)| at);
            (
                matches!(entry.harm, Harm::Unavailable { .. }),
                began,
                is_group_log != subject.readers.is_empty(),
                entry.at,
            )
        })?;
        Some(Allowance { follows_from: Some(entry.id), ..entry.permit.as_ref()?.into() })
    }
}
