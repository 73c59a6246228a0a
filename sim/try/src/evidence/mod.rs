//! What became of each record.

pub(crate) mod logs;
pub(crate) mod numbers;
pub(crate) mod totals;
pub(crate) mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_stage::{Entry, Fact, Write};

use self::logs::{Logs, Place, Slot};
use self::totals::Totals;
use self::writes::Writes;

/// Where the result of processing shows.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Sink {
    Topic(TopicName),
    /// The output of the user's command.
    Listed,
}

impl Sink {
    pub(crate) fn topic(&self) -> Option<&TopicName> {
        if let Sink::Topic(topic) = self { Some(topic) } else { None }
    }
}

impl fmt::Display for Sink {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Sink::Topic(topic) => topic.fmt(formatter),
            Sink::Listed => formatter.write_str("the list of --processed"),
        }
    }
}

/// The indexes of an input and of a line in its file. A load has one line.
pub(crate) type Line = (usize, usize);

/// What is known of one record in one sink.
#[derive(Clone, Debug, Default)]
pub(crate) struct Output {
    /// How often it is there, and where.
    pub(crate) count: u32,
    pub(crate) places: Vec<Place>,
    /// When the application first and last tried to write it.
    pub(crate) first_attempt: Option<Duration>,
    pub(crate) last_attempt: Option<Duration>,
    /// When a leader first took it.
    pub(crate) acknowledged: Option<Duration>,
    /// The attempts that got an error which is not retriable, while it was not there yet: how many, and the last.
    pub(crate) denials: Option<(u32, Duration, ErrorCode)>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Record {
    /// `None` for one that a fault has sent, of which nothing is expected.
    pub(crate) line: Option<Line>,
    pub(crate) sent: Duration,
    /// Only kept if the order of keys is judged.
    pub(crate) key: Option<Vec<u8>>,
    /// In its input; more than one if it was sent again.
    pub(crate) places: Vec<Place>,
    /// Whether it is in its input, or the service has confirmed it.
    pub(crate) is_accepted: bool,
    outputs: Vec<(Sink, Output)>,
}

impl Record {
    pub(crate) fn new(line: Option<Line>, sent: Duration) -> Record {
        Record { line, sent, ..Record::default() }
    }

    pub(crate) fn output(&self, sink: &Sink) -> Option<&Output> {
        self.outputs.iter().find(|(own, _)| own == sink).map(|(_, output)| output)
    }

    fn output_mut(&mut self, sink: &Sink) -> &mut Output {
        let index = self.outputs.iter().position(|(own, _)| own == sink).unwrap_or_else(|| {
            self.outputs.reserve_exact(1);
            self.outputs.push((sink.clone(), Output::default()));
            self.outputs.len() - 1
        });
        &mut self.outputs[index].1
    }

    /// How often a write of it has got an error that is not retriable.
    pub(crate) fn denials(&self) -> u32 {
        self.outputs.iter().filter_map(|(_, output)| Some(output.denials?.0)).max().unwrap_or(0)
    }

    pub(crate) fn count(&self, sink: &Sink) -> u32 {
        self.output(sink).map_or(0, |output| output.count)
    }

    pub(crate) fn has(&self, sink: &Sink) -> bool {
        self.count(sink) > 0
    }

    /// Those that have it.
    pub(crate) fn sinks(&self) -> impl Iterator<Item = &Sink> {
        self.outputs.iter().filter(|(_, output)| output.count > 0).map(|(sink, _)| sink)
    }

    /// Where it is in a topic of the application, or else in its input.
    pub(crate) fn places_in(&self, topic: Option<&TopicName>) -> &[Place] {
        match topic {
            Some(topic) => self.output(&Sink::Topic(topic.clone())).map_or(&[], |output| &output.places),
            None => &self.places,
        }
    }

    fn all_places(&self) -> impl Iterator<Item = &Place> {
        self.places.iter().chain(self.outputs.iter().flat_map(|(_, output)| &output.places))
    }
}

/// A topic that the application has tried to write to.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    /// The weakest `acks` that it has used, unless that is `all`.
    pub(crate) weak_acks: Option<i16>,
    pub(crate) instances: BTreeSet<usize>,
    /// When each partition was last written.
    pub(crate) partitions: BTreeMap<TopicPartition, Duration>,
    /// Whether a write has got an error, or no response, during a fault.
    pub(crate) has_failed: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    pub(crate) first_number: u32,
    /// In the order of their numbers.
    pub(crate) records: Vec<Record>,
    /// The fault that has sent each record without a line.
    pub(crate) senders: BTreeMap<usize, String>,
    pub(crate) logs: Logs,
    /// The records that each sink has, and when it last got a new one.
    pub(crate) written: BTreeMap<Sink, u64>,
    pub(crate) last_outputs: BTreeMap<Sink, Duration>,
    pub(crate) targets: BTreeMap<TopicName, Target>,
    pub(crate) totals: Totals,
    /// Only for an application that writes by itself.
    pub(crate) writes: Option<Writes>,
    pub(crate) unknown_topics: BTreeSet<TopicName>,
    /// Since the last fault began, the most denials of one record, and those of all.
    pub(crate) denials: (u32, u64),
    /// The faults that are active, and the last one that has ended.
    pub(crate) active_faults: u32,
    pub(crate) last_fault: Option<(Duration, String)>,
}

pub(crate) fn index(offset: Offset) -> usize {
    usize::try_from(offset.0).unwrap_or(0)
}

/// A topic that only holds the state of Kafka Streams, or of a library like it.
fn is_changelog(topic: &TopicName) -> bool {
    topic.as_str().ends_with("-changelog") || topic.as_str().starts_with("changelog__")
}

impl Evidence {
    pub(crate) fn number(&self, record: usize) -> u32 {
        self.first_number + u32::try_from(record).unwrap_or(0)
    }

    pub(crate) fn acknowledged(&mut self, record: usize, place: Place) {
        self.logs.written(&place, Some(record));
        self.records[record].places.push(place);
        self.records[record].is_accepted = true;
    }

    /// In a topic of the application, or else in its input.
    pub(crate) fn slot(&self, record: &Record, topic: Option<&TopicName>) -> Option<&Slot> {
        self.logs.slot(record.places_in(topic).last()?)
    }

    /// Whether the application has been given it.
    pub(crate) fn is_delivered(&self, record: &Record) -> bool {
        record.is_accepted && self.slot(record, None).is_none_or(|slot| slot.first_delivery.is_some())
    }

    /// No part of the application will get it again.
    pub(crate) fn is_passed(&self, record: &Record) -> bool {
        let is_passed = |(partition, offset): &Place| {
            !self.logs.is_read(&partition.topic) || self.logs.partitions[partition].is_passed(*offset)
        };
        record.is_accepted && record.all_places().all(is_passed)
    }

    /// The application is past it in its input, and has never got it.
    pub(crate) fn is_skipped(&self, record: &Record) -> bool {
        record
            .places
            .first()
            .is_some_and(|(partition, offset)| self.logs.partitions[partition].is_skipped(*offset))
    }

    /// It was in a topic of the application before the reader of that topic first started, at its end.
    pub(crate) fn is_before_its_reader(&self, record: &Record) -> bool {
        let mut places = record.outputs.iter().filter_map(|(_, output)| output.places.first());
        places.any(|(partition, offset)| {
            self.logs.is_read(&partition.topic) && self.logs.partitions[partition].began_at > Some(*offset)
        })
    }

    /// Whether a topic shows results, and is not one in which Kafka Streams passes records on.
    pub(crate) fn is_output(&self, topic: &TopicName) -> bool {
        self.targets.contains_key(topic) && !topic.as_str().ends_with("-repartition")
    }

    pub(crate) fn outputs(&self) -> impl Iterator<Item = (&TopicName, &Target)> {
        self.targets.iter().filter(|(topic, _)| self.is_output(topic))
    }

    /// Each line with the sinks that a record of it has reached.
    pub(crate) fn productive(&self) -> BTreeSet<(Option<Line>, &Sink)> {
        self.records.iter().flat_map(|record| record.sinks().map(|sink| (record.line, sink))).collect()
    }

    /// Whether an instance has had partitions, or has tried to write.
    pub(crate) fn is_active(&self, instance: usize) -> bool {
        let readers = self.logs.groups.values().map(|group| &group.instances);
        readers
            .chain(self.targets.values().map(|target| &target.instances))
            .any(|all| all.contains(&instance))
    }

    pub(crate) fn last_output(&self) -> Duration {
        self.last_outputs.values().copied().max().unwrap_or_default()
    }

    pub(crate) fn last_progress(&self) -> Duration {
        self.logs.last_delivery.max(self.last_output()).max(self.logs.last_commit)
    }

    /// The records that have these numbers.
    pub(crate) fn named(&self, numbers: impl IntoIterator<Item = u32>) -> BTreeSet<usize> {
        let named = numbers.into_iter().filter_map(|number| number.checked_sub(self.first_number));
        named.map(|record| record as usize).filter(|record| *record < self.records.len()).collect()
    }

    /// A committed record of the application, with the numbers of these.
    pub(crate) fn output(&mut self, at: Duration, place: &Place, named: &BTreeSet<usize>) {
        let sink = Sink::Topic(place.0.topic.clone());
        self.logs.written(place, named.first().copied().filter(|_| named.len() == 1));
        if !self.is_output(&place.0.topic) {
            return;
        }
        *self.written.entry(sink.clone()).or_default() += 1;
        // A repeat is no progress.
        if named.is_empty() || named.iter().any(|record| !self.records[*record].has(&sink)) {
            self.last_outputs.insert(sink.clone(), at);
        }
        for record in named {
            let output = self.records[*record].output_mut(&sink);
            output.count += 1;
            output.places.push(place.clone());
        }
    }

    /// A produce request of the application for one partition, with the numbers of `named`.
    pub(crate) fn attempt(&mut self, at: Duration, write: &Write<'_>, named: &BTreeSet<usize>) {
        let topic = &write.partition.topic;
        if is_changelog(topic) || self.logs.inputs.contains(topic) || topic.stands_for().is_some() {
            return;
        }
        let target = self.targets.entry(topic.clone()).or_default();
        target.weak_acks = target.weak_acks.into_iter().chain((write.acks >= 0).then_some(write.acks)).min();
        target.instances.insert(write.client);
        target.partitions.insert(write.partition.clone(), at);
        target.has_failed |= self.active_faults > 0 && write.error != Some(ErrorCode::None);
        self.writes.iter_mut().for_each(|writes| writes.attempt(write));
        for record in named {
            let output = self.records[*record].output_mut(&Sink::Topic(topic.clone()));
            output.first_attempt.get_or_insert(write.began);
            output.last_attempt = Some(write.began);
            output.acknowledged =
                output.acknowledged.or((write.error == Some(ErrorCode::None)).then_some(at));
            if let Some(error) =
                write.error.filter(|error| error.is_error() && !error.is_retriable() && output.count == 0)
            {
                let count = output.denials.map_or(1, |(count, ..)| count + 1);
                output.denials = Some((count, at, error));
                self.denials = (self.denials.0.max(count), self.denials.1 + 1);
            }
        }
    }

    /// Replaces what the user's command has listed before.
    pub(crate) fn listed(&mut self, at: Duration, text: &[u8]) {
        let found =
            |evidence: &Evidence| evidence.records.iter().filter(|record| record.has(&Sink::Listed)).count();
        let before = found(self);
        self.records.iter_mut().for_each(|record| record.outputs.retain(|(sink, _)| *sink != Sink::Listed));
        let lines = text.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty());
        self.written.insert(Sink::Listed, lines.clone().count() as u64);
        for record in lines.flat_map(|line| self.named(numbers::numbers(line))).collect::<Vec<_>>() {
            self.records[record].output_mut(&Sink::Listed).count += 1;
        }
        if found(self) > before {
            self.last_outputs.insert(Sink::Listed, at);
        }
    }

    /// `instance_of` tells the instance of a member.
    pub(crate) fn take(
        &mut self,
        Entry { at, fact, .. }: Entry,
        instance_of: impl Fn(&str) -> Option<usize>,
    ) {
        match fact {
            Fact::Delivered { client, partition, from, to } if !is_changelog(&partition.topic) => {
                self.logs.delivered(at, client, partition, index(from)..index(to));
            }
            Fact::AskedForEnd { partition, .. } => {
                self.logs.partitions.entry(partition).or_default().was_asked_for_end = true;
            }
            Fact::UnknownTopic { topic, .. } => _ = self.unknown_topics.insert(topic),
            // The commands of the user have groups, too, whose members are no instances.
            Fact::Commit { group, member, partition, offset, error }
                if !error.is_error()
                    && (self.logs.groups.contains_key(&group)
                        || member.is_empty() && self.logs.inputs.contains(&partition.topic)) =>
            {
                self.logs.commit(at, &group, (partition, index(offset)));
            }
            Fact::Assigned { group, member, partitions } => {
                let instance = instance_of(&member);
                self.logs.assigned(at, (group, member), instance, &partitions);
            }
            Fact::Left { member, .. } => self.logs.left(at, &member),
            Fact::Fault { is_active: true, .. } => {
                (self.active_faults, self.denials) = (self.active_faults + 1, (0, 0));
            }
            Fact::Fault { name, .. } => {
                (self.active_faults, self.last_fault) =
                    (self.active_faults.saturating_sub(1), Some((at, name)));
            }
            _ => {}
        }
    }
}
