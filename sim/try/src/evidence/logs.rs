//! How far the application has come in each partition that it reads or writes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::{TopicName, TopicPartition};

/// Of each offset, only so many of the latest are kept.
const DELIVERIES_MAX: usize = 6;

/// A partition and an offset.
pub(crate) type Place = (TopicPartition, usize);

/// Such as `orders/2 @431`.
pub(crate) fn in_words((partition, offset): &Place) -> String {
    format!("{partition} @{offset}")
}

/// One offset.
#[derive(Clone, Debug, Default)]
pub(crate) struct Slot {
    /// Not a transaction's marker, and not aborted.
    pub(crate) is_data: bool,
    /// The record whose number it has.
    pub(crate) record: Option<usize>,
    pub(crate) first_delivery: Option<Duration>,
    /// When, and to which instance.
    pub(crate) deliveries: Vec<(Duration, usize)>,
    /// When the commits of all groups had first passed it.
    pub(crate) passed: Option<Duration>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    pub(crate) slots: Vec<Slot>,
    /// The offset after its last record.
    pub(crate) end: usize,
    /// The lowest offset of the groups that commit, and the one after the highest that was delivered.
    pub(crate) committed: Option<usize>,
    pub(crate) delivered: usize,
    pub(crate) commits: Vec<(Duration, usize)>,
    /// Where its very first reader began.
    pub(crate) began_at: Option<usize>,
    /// The last offset at which it has continued after leaving some out.
    jumped_to: usize,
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

    /// The application will not get it again.
    pub(crate) fn is_passed(&self, offset: usize) -> bool {
        self.committed > Some(offset) || self.jumped_to > offset
    }

    /// The application is past it, and has never got it.
    pub(crate) fn is_skipped(&self, offset: usize) -> bool {
        self.slots[offset].first_delivery.is_none()
            && (self.delivered > offset || self.committed > Some(offset))
    }
}

/// A group of the application.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reader {
    pub(crate) topics: BTreeSet<TopicName>,
    /// Those that have had its partitions. None, if it only commits.
    pub(crate) instances: BTreeSet<usize>,
    first_seen: Duration,
    last_assigned: Duration,
    /// The highest that it has committed.
    offsets: BTreeMap<TopicPartition, usize>,
    pub(crate) last_commit: Duration,
}

/// A time in which a member had partitions.
#[derive(Clone, Debug)]
pub(crate) struct Ownership {
    group: String,
    member: String,
    pub(crate) instance: usize,
    pub(crate) from: Duration,
    pub(crate) until: Option<Duration>,
}

#[derive(Debug, Default)]
pub(crate) struct Logs {
    pub(crate) inputs: BTreeSet<TopicName>,
    pub(crate) partitions: BTreeMap<TopicPartition, Log>,
    pub(crate) groups: BTreeMap<String, Reader>,
    pub(crate) ownerships: Vec<Ownership>,
    /// When a member that had had partitions left its group, with its instance and when it got them.
    pub(crate) leaves: Vec<(Duration, usize, Duration)>,
    /// Whether a commit has ever included the last record that was delivered.
    pub(crate) has_committed_all: bool,
    pub(crate) last_delivery: Duration,
    /// The last that moved an offset forward.
    pub(crate) last_commit: Duration,
    /// How often an offset in `partitions` has gone back, because another group has begun to commit.
    pub(crate) rewinds: u64,
}

impl Logs {
    pub(crate) fn slot(&self, (partition, offset): &Place) -> Option<&Slot> {
        self.partitions.get(partition)?.slots.get(*offset)
    }

    /// Whether it is an input, or a group reads it.
    pub(crate) fn is_read(&self, topic: &TopicName) -> bool {
        self.inputs.contains(topic) || self.groups.values().any(|group| group.topics.contains(topic))
    }

    pub(crate) fn read(&self) -> impl Iterator<Item = (&TopicPartition, &Log)> {
        self.partitions.iter().filter(|(partition, _)| self.is_read(&partition.topic))
    }

    /// An application that invents a group id at each start leaves its old groups behind.
    fn is_replaced(&self, id: &str, group: &Reader) -> bool {
        let replaces = |other: &Reader| {
            other.first_seen > group.last_assigned
                && other.topics.is_superset(&group.topics)
                && !other.instances.is_disjoint(&group.instances)
        };
        self.groups.values().any(replaces)
            && !self.ownerships.iter().any(|own| own.group == id && own.until.is_none())
    }

    /// The groups that read a topic now.
    pub(crate) fn readers(&self, topic: &TopicName) -> impl Iterator<Item = (&String, &Reader)> {
        self.groups
            .iter()
            .filter(move |(id, group)| group.topics.contains(topic) && !self.is_replaced(id, group))
    }

    /// Those of them that commit.
    pub(crate) fn committers(&self, topic: &TopicName) -> impl Iterator<Item = &Reader> {
        self.readers(topic).map(|(_, group)| group).filter(|group| !group.offsets.is_empty())
    }

    /// Whether a partition had a committed offset at that time.
    pub(crate) fn had_offset(&self, partition: &TopicPartition, at: Duration) -> bool {
        self.partitions
            .get(partition)
            .and_then(|log| log.commits.first())
            .is_some_and(|(first, _)| *first < at)
    }

    pub(crate) fn has_commits(&self) -> bool {
        self.groups.values().any(|group| !group.offsets.is_empty())
    }

    /// Whether it is a topic of the application that a group has been given, and does not work through, such as one with its state.
    pub(crate) fn is_only_assigned(&self, topic: &TopicName) -> bool {
        let commits_elsewhere = |group: &Reader| {
            !group.offsets.is_empty() && group.offsets.keys().all(|partition| partition.topic != *topic)
        };
        let is_behind = self
            .partitions
            .iter()
            .any(|(partition, log)| partition.topic == *topic && log.delivered < log.end);
        !self.inputs.contains(topic)
            && is_behind
            && self.readers(topic).all(|(_, group)| commits_elsewhere(group))
    }

    /// Whether every group has committed every record.
    pub(crate) fn is_all_committed(&self) -> bool {
        self.read().all(|(partition, log)| {
            log.end == 0
                || log.committed.max(log.began_at) >= Some(log.end)
                || self.is_only_assigned(&partition.topic)
        })
    }

    pub(super) fn written(&mut self, (partition, offset): &Place, record: Option<usize>) {
        let log = self.partitions.entry(partition.clone()).or_default();
        let slot = log.slot(*offset);
        (slot.is_data, slot.record) = (true, record);
        log.end = log.end.max(offset + 1);
    }

    pub(super) fn delivered(
        &mut self,
        at: Duration,
        instance: usize,
        partition: TopicPartition,
        offsets: std::ops::Range<usize>,
    ) {
        let log = self.partitions.entry(partition).or_default();
        log.began_at.get_or_insert(offsets.start);
        if offsets.start > log.delivered {
            log.jumped_to = offsets.start;
        }
        log.delivered = log.delivered.max(offsets.end);
        for offset in offsets {
            let slot = log.slot(offset);
            self.last_delivery = self.last_delivery.max(*slot.first_delivery.get_or_insert(at));
            if slot.deliveries.len() == DELIVERIES_MAX {
                slot.deliveries.remove(0);
            }
            slot.deliveries.push((at, instance));
        }
    }

    fn group(&mut self, at: Duration, id: &str) -> &mut Reader {
        self.groups.entry(id.to_owned()).or_insert_with(|| Reader { first_seen: at, ..Reader::default() })
    }

    pub(crate) fn commit(&mut self, at: Duration, id: &str, (partition, offset): Place) {
        let group = self.group(at, id);
        group.topics.insert(partition.topic.clone());
        if group.offsets.get(&partition) < Some(&offset) {
            group.offsets.insert(partition.clone(), offset);
            (group.last_commit, self.last_commit) = (at, at);
        }
        let log = self.partitions.entry(partition.clone()).or_default();
        self.has_committed_all |= offset > 0 && offset >= log.delivered;
        // A group that commits for the first time has no offset in the other partitions.
        let all: Vec<TopicPartition> =
            self.partitions.keys().filter(|one| one.topic == partition.topic).cloned().collect();
        for partition in all {
            // One that has begun at the end has nothing to commit until a record comes.
            let may_lack = self.partitions[&partition].was_asked_for_end;
            let offsets =
                self.committers(&partition.topic).map(|group| group.offsets.get(&partition).copied());
            let lowest = offsets.filter(|offset| offset.is_some() || !may_lack).min().flatten();
            let Some(log) = self
                .partitions
                .get_mut(&partition)
                .filter(|log| log.committed != lowest && (lowest.is_some() || !may_lack))
            else {
                continue;
            };
            self.rewinds += u64::from(lowest < log.committed);
            let passed = log.slots.iter_mut().take(lowest.unwrap_or(0)).skip(log.committed.unwrap_or(0));
            passed.for_each(|slot| _ = slot.passed.get_or_insert(at));
            log.committed = lowest;
            log.commits.extend(lowest.map(|lowest| (at, lowest)));
        }
    }

    fn release(&mut self, at: Duration, member: &str) -> Option<&Ownership> {
        let own = self.ownerships.iter_mut().rfind(|own| own.member == member)?;
        own.until.get_or_insert(at);
        Some(own)
    }

    pub(super) fn assigned(
        &mut self,
        at: Duration,
        (group, member): (String, String),
        instance: Option<usize>,
        partitions: &[TopicPartition],
    ) {
        self.release(at, &member);
        if let Some(instance) = instance.filter(|_| !partitions.is_empty()) {
            let reader = self.group(at, &group);
            reader.topics.extend(partitions.iter().map(|partition| partition.topic.clone()));
            reader.instances.insert(instance);
            reader.last_assigned = at;
            self.ownerships.push(Ownership { group, member, instance, from: at, until: None });
        }
    }

    pub(super) fn left(&mut self, at: Duration, member: &str) {
        let left = self.release(at, member).map(|own| (at, own.instance, own.from));
        self.leaves.extend(left);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_is_passed_when_every_group_that_is_left_has_committed_it() {
        let (mut logs, partition, at) = (Logs::default(), TopicPartition::new("in", 0), Duration::from_secs);
        let mut join = |second, group: &str, offset| {
            logs.assigned(
                at(second),
                (group.to_owned(), group.to_owned()),
                Some(0),
                std::slice::from_ref(&partition),
            );
            logs.commit(at(second), group, (partition.clone(), offset));
            logs.partitions[&partition].committed
        };
        assert_eq!([join(1, "billing", 9), join(2, "audit-1", 4)], [Some(9), Some(4)]);
        logs.left(at(3), "audit-1");
        logs.commit(at(3), "billing", (partition.clone(), 10));
        assert_eq!(logs.partitions[&partition].committed, Some(4));
        logs.assigned(
            at(4),
            ("audit-2".to_owned(), "m".to_owned()),
            Some(0),
            std::slice::from_ref(&partition),
        );
        logs.commit(at(5), "audit-2", (partition.clone(), 12));
        assert_eq!(logs.partitions[&partition].committed, Some(10));
    }
}
