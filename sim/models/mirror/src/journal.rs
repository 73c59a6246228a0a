//! What a mirror did, over all its lives.

use std::cell::{Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::rc::Rc;

use tribunal_engine::client::{ConsumedRecord, Offsets};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Instant, Timestamp};
use tribunal_mirror::Observer;

/// What a copy must have in common with its original.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Content {
    /// A hash of the key, the value and the headers.
    pub digest: u64,
    /// The timestamp.
    pub timestamp: Timestamp,
}

impl Content {
    /// That of a record.
    #[must_use]
    pub fn of(record: &ConsumedRecord) -> Content {
        let mut hasher = DefaultHasher::new();
        (&record.key, &record.value, &record.headers).hash(&mut hasher);
        Content { digest: hasher.finish(), timestamp: record.timestamp }
    }
}

/// A record as the mirror read it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Read {
    pub(crate) offset: Offset,
    pub(crate) content: Content,
    pub(crate) life: u32,
}

/// What happened in one partition of the source.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Partition {
    pub(crate) reads: Vec<Read>,
    /// The source's offset of each offset of the target.
    pub(crate) acknowledged: BTreeMap<Offset, Offset>,
    /// Of each offset that the target has used again: the source's offsets that it had before, in order.
    pub(crate) replaced: BTreeMap<Offset, Vec<Offset>>,
    /// After the highest offset that the target has acknowledged.
    pub(crate) reached: Offset,
    /// The offset that was acknowledged last.
    last: Option<Offset>,
}

/// What a mirror did. Partitions have their names at the source.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Journal {
    pub(crate) partitions: BTreeMap<TopicPartition, Partition>,
    life: u32,
    /// The positions of this life, as of its last poll.
    positions: Option<Offsets>,
    /// The partitions in which it has reported that the source lacks records.
    pub reported: BTreeSet<TopicPartition>,
    /// Why it has stopped by itself the last time, if it has.
    pub failure: Option<String>,
    /// When that was.
    pub failed_at: Option<Instant>,
    /// How often that has happened.
    pub failures: u32,
}

impl Journal {
    /// The offset after the highest one that is mirrored.
    #[must_use]
    pub fn reached(&self, partition: &TopicPartition) -> Offset {
        self.partitions.get(partition).map_or(Offset::ZERO, |own| own.reached)
    }

    /// Whether the mirror runs and has not discovered a partition.
    #[must_use]
    pub fn overlooks(&self, partition: &TopicPartition) -> bool {
        self.positions.as_ref().is_some_and(|positions| !positions.contains_key(partition))
    }

    /// Whether it has read a partition up to `end`, and the target has acknowledged all of that.
    #[must_use]
    pub fn has_copied(&self, partition: &TopicPartition, end: Offset) -> bool {
        let position = self.positions.as_ref().and_then(|positions| positions.get(partition));
        let is_written = |own: &Partition| {
            own.reads.last().is_none_or(|read| read.life < self.life || own.last == Some(read.offset))
        };
        position.is_some_and(|position| position.offset >= end)
            && self.partitions.get(partition).is_none_or(is_written)
    }
}

/// A journal that the mirror writes while the run reads it.
#[derive(Clone, Debug, Default)]
pub struct Shared(Rc<RefCell<Journal>>);

impl Shared {
    /// What it has so far.
    #[must_use]
    pub fn journal(&self) -> Ref<'_, Journal> {
        self.0.borrow()
    }

    /// The mirror starts, without any memory.
    pub fn begin_life(&self) {
        let mut journal = self.0.borrow_mut();
        journal.life += 1;
        journal.positions = None;
        journal.partitions.values_mut().for_each(|partition| partition.last = None);
    }

    /// It has stopped by itself.
    pub fn fail(&self, why: String, now: Instant) {
        let mut journal = self.0.borrow_mut();
        (journal.failure, journal.failed_at) = (Some(why), Some(now));
        journal.failures += 1;
    }

    /// Takes the journal out.
    #[must_use]
    pub fn finish(&self) -> Journal {
        self.0.take()
    }
}

impl Observer for Shared {
    fn read(&self, record: &ConsumedRecord) {
        let mut journal = self.0.borrow_mut();
        let read = Read { offset: record.offset, content: Content::of(record), life: journal.life };
        journal.partitions.entry(record.partition.clone()).or_default().reads.push(read);
    }

    fn acknowledged(&self, partition: &TopicPartition, upstream: Offset, downstream: Option<Offset>) {
        let journal = &mut *self.0.borrow_mut();
        let own = journal.partitions.entry(partition.clone()).or_default();
        if let Some(downstream) = downstream
            && let Some(earlier) = own.acknowledged.insert(downstream, upstream)
        {
            own.replaced.entry(downstream).or_default().push(earlier);
        }
        own.last = Some(upstream);
        own.reached = own.reached.max(upstream.next());
    }

    fn polled(&self, positions: &dyn Fn() -> Offsets) {
        let mut journal = self.0.borrow_mut();
        journal.positions = Some(positions());
    }

    fn source_lost(&self, partition: &TopicPartition, _what: &str) {
        self.0.borrow_mut().reported.insert(partition.clone());
    }
}
