//! What became of each input record.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_stage::{Entry, Fact};

use crate::input::numbers;

/// Of each record, only so many of the latest are kept.
const DELIVERIES_MAX: usize = 6;

/// Where the result of processing shows.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Sink {
    Topic(TopicName),
    /// The output of the user's command.
    Listed,
}

impl fmt::Display for Sink {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Sink::Topic(topic) => topic.fmt(formatter),
            Sink::Listed => formatter.write_str("the list of --processed"),
        }
    }
}

/// The indexes of an input and of a line in its file.
pub(crate) type Line = (usize, usize);

#[derive(Clone, Debug, Default)]
pub(crate) struct Record {
    /// `None` for one that a fault has sent, of which nothing is expected.
    pub(crate) line: Option<Line>,
    pub(crate) sent: Duration,
    pub(crate) place: Option<(TopicPartition, usize)>,
    pub(crate) outputs: BTreeMap<Sink, u32>,
    /// When its first output could be read.
    pub(crate) written: Option<Duration>,
}

/// One offset.
#[derive(Clone, Debug, Default)]
pub(crate) struct Slot {
    pub(crate) first_delivery: Option<Duration>,
    /// When, and to which instance.
    pub(crate) deliveries: Vec<(Duration, usize)>,
    /// When a commit first passed it.
    pub(crate) passed: Option<Duration>,
}

/// An input partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    pub(crate) slots: Vec<Slot>,
    /// The highest offset that was committed, and the one after the highest that was delivered.
    pub(crate) committed: Option<usize>,
    pub(crate) delivered: usize,
    pub(crate) commits: Vec<(Duration, usize)>,
    /// The last offset at which it has continued after leaving some out.
    pub(crate) jumped_to: usize,
    /// Whether the application has asked where it ends.
    pub(crate) was_asked_for_end: bool,
}

impl Log {
    fn slot(&mut self, offset: usize) -> &mut Slot {
        if self.slots.len() <= offset {
            self.slots.resize_with(offset + 1, Slot::default);
        }
        &mut self.slots[offset]
    }
}

/// A time in which a member had partitions.
#[derive(Clone, Debug)]
pub(crate) struct Ownership {
    pub(crate) member: String,
    pub(crate) instance: usize,
    pub(crate) from: Duration,
    pub(crate) until: Option<Duration>,
}

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    pub(crate) first_number: u32,
    pub(crate) inputs: BTreeSet<TopicName>,
    /// In the order of their numbers.
    pub(crate) records: Vec<Record>,
    pub(crate) logs: BTreeMap<TopicPartition, Log>,
    /// The records that each sink has.
    pub(crate) written: BTreeMap<Sink, u64>,
    /// The topics that the application has tried to write to, with the weakest `acks` that it has used.
    pub(crate) outputs: BTreeMap<TopicName, i16>,
    pub(crate) unknown_topics: BTreeSet<TopicName>,
    /// The groups that have read an input.
    pub(crate) groups: BTreeSet<String>,
    pub(crate) ownerships: Vec<Ownership>,
    /// When a member that had had partitions left its group, with its instance and when it got them.
    pub(crate) leaves: Vec<(Duration, usize, Duration)>,
    /// Whether a commit has ever included the last record that was delivered.
    pub(crate) has_committed_all: bool,
    pub(crate) last_delivery: Duration,
    pub(crate) last_output: Duration,
    /// The last that moved an offset forward.
    pub(crate) last_commit: Duration,
    /// The faults that are active, and the last one that has ended.
    pub(crate) active_faults: u32,
    pub(crate) last_fault: Option<(Duration, String)>,
}

fn index(offset: Offset) -> usize {
    usize::try_from(offset.0).unwrap_or(0)
}

impl Evidence {
    pub(crate) fn number(&self, record: usize) -> u32 {
        self.first_number + u32::try_from(record).unwrap_or(0)
    }

    /// Such as `orders/2 @431`.
    pub(crate) fn place(&self, record: usize) -> String {
        self.records[record]
            .place
            .as_ref()
            .map(|(partition, offset)| format!("{partition} @{offset}"))
            .unwrap_or_default()
    }

    pub(crate) fn acknowledged(&mut self, record: usize, partition: TopicPartition, offset: Offset) {
        self.logs.entry(partition.clone()).or_default().slot(index(offset));
        self.records[record].place = Some((partition, index(offset)));
    }

    pub(crate) fn slot(&self, record: &Record) -> Option<&Slot> {
        let (partition, offset) = record.place.as_ref()?;
        self.logs.get(partition)?.slots.get(*offset)
    }

    pub(crate) fn is_delivered(&self, record: &Record) -> bool {
        self.slot(record).is_some_and(|slot| slot.first_delivery.is_some())
    }

    pub(crate) fn is_committed(&self, record: &Record) -> bool {
        record
            .place
            .as_ref()
            .is_some_and(|(partition, offset)| self.logs[partition].committed > Some(*offset))
    }

    /// The application will not get it again.
    pub(crate) fn is_passed(&self, record: &Record) -> bool {
        self.is_committed(record)
            || record
                .place
                .as_ref()
                .is_some_and(|(partition, offset)| self.logs[partition].jumped_to > *offset)
    }

    /// The application is past it, and has never got it.
    pub(crate) fn is_skipped(&self, record: &Record) -> bool {
        let is_passed =
            record.place.as_ref().is_some_and(|(partition, offset)| self.logs[partition].delivered > *offset);
        !self.is_delivered(record) && (is_passed || self.is_committed(record))
    }

    pub(crate) fn has_commits(&self) -> bool {
        self.logs.values().any(|log| log.committed.is_some())
    }

    pub(crate) fn last_progress(&self) -> Duration {
        self.last_delivery.max(self.last_output).max(self.last_commit)
    }

    /// The records whose numbers are in these parts of one output.
    pub(crate) fn named<'p>(&self, parts: impl IntoIterator<Item = &'p [u8]>) -> BTreeSet<usize> {
        let named =
            parts.into_iter().flat_map(numbers).filter_map(|number| number.checked_sub(self.first_number));
        named.map(|record| record as usize).filter(|record| *record < self.records.len()).collect()
    }

    pub(crate) fn output(&mut self, at: Duration, topic: &TopicName, named: BTreeSet<usize>) {
        let sink = Sink::Topic(topic.clone());
        *self.written.entry(sink.clone()).or_default() += 1;
        // A repeat is no progress.
        if named.is_empty() || named.iter().any(|record| !self.records[*record].outputs.contains_key(&sink)) {
            self.last_output = at;
        }
        for record in named {
            let record = &mut self.records[record];
            *record.outputs.entry(sink.clone()).or_default() += 1;
            record.written.get_or_insert(at);
        }
    }

    /// Replaces what the user's command has listed before.
    pub(crate) fn listed(&mut self, at: Duration, text: &[u8]) {
        let before =
            self.records.iter_mut().filter_map(|record| record.outputs.remove(&Sink::Listed)).count();
        let lines = text.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty());
        self.written.insert(Sink::Listed, lines.clone().count() as u64);
        for record in lines.flat_map(|line| self.named([line])).collect::<Vec<_>>() {
            *self.records[record].outputs.entry(Sink::Listed).or_default() += 1;
        }
        if self.records.iter().filter(|record| record.outputs.contains_key(&Sink::Listed)).count() > before {
            self.last_output = at;
        }
    }

    pub(crate) fn commit(&mut self, at: Duration, partition: TopicPartition, offset: Offset) {
        let (log, offset) = (self.logs.entry(partition).or_default(), index(offset));
        self.has_committed_all |= offset > 0 && offset >= log.delivered;
        log.commits.push((at, offset));
        if log.committed < Some(offset) {
            log.slots
                .iter_mut()
                .take(offset)
                .skip(log.committed.unwrap_or(0))
                .for_each(|slot| slot.passed = Some(at));
            (log.committed, self.last_commit) = (Some(offset), at);
        }
    }

    fn release(&mut self, at: Duration, member: &str) -> Option<&Ownership> {
        let own = self.ownerships.iter_mut().rfind(|own| own.member == member)?;
        own.until.get_or_insert(at);
        Some(own)
    }

    /// `instance_of` tells the instance of a member.
    pub(crate) fn take(
        &mut self,
        Entry { at, fact, .. }: Entry,
        instance_of: impl Fn(&str) -> Option<usize>,
    ) {
        match fact {
            Fact::Delivered { client, partition, from, to } if self.inputs.contains(&partition.topic) => {
                let log = self.logs.entry(partition).or_default();
                if index(from) > log.delivered {
                    log.jumped_to = index(from);
                }
                log.delivered = log.delivered.max(index(to));
                for offset in index(from)..index(to) {
                    let slot = log.slot(offset);
                    self.last_delivery = self.last_delivery.max(*slot.first_delivery.get_or_insert(at));
                    if slot.deliveries.len() == DELIVERIES_MAX {
                        slot.deliveries.remove(0);
                    }
                    slot.deliveries.push((at, client));
                }
            }
            Fact::AskedForEnd { partition, .. } if self.inputs.contains(&partition.topic) => {
                self.logs.entry(partition).or_default().was_asked_for_end = true;
            }
            Fact::UnknownTopic { topic, .. } => _ = self.unknown_topics.insert(topic),
            Fact::Wrote { partition: TopicPartition { topic, .. }, acks, .. } => {
                let is_of_streams =
                    ["-changelog", "-repartition"].iter().any(|end| topic.as_str().ends_with(end));
                if !is_of_streams && !self.inputs.contains(&topic) && topic.stands_for().is_none() {
                    let weakest = self.outputs.entry(topic).or_insert(acks);
                    *weakest = std::cmp::max_by_key(*weakest, acks, |acks| (*acks == 0, *acks));
                }
            }
            Fact::Commit { group, partition, offset, error, .. }
                if !error.is_error() && self.inputs.contains(&partition.topic) =>
            {
                self.groups.insert(group);
                self.commit(at, partition, offset);
            }
            Fact::Assigned { group, member, partitions } => {
                self.release(at, &member);
                if let Some(instance) = instance_of(&member)
                    .filter(|_| partitions.iter().any(|one| self.inputs.contains(&one.topic)))
                {
                    self.groups.insert(group);
                    self.ownerships.push(Ownership { member, instance, from: at, until: None });
                }
            }
            Fact::Left { member, .. } => {
                let left = self.release(at, &member).map(|own| (at, own.instance, own.from));
                self.leaves.extend(left);
            }
            Fact::Fault { is_active: true, .. } => self.active_faults += 1,
            Fact::Fault { name, .. } => {
                (self.active_faults, self.last_fault) =
                    (self.active_faults.saturating_sub(1), Some((at, name)));
            }
            _ => {}
        }
    }
}
