//! One partition of the source beside its copy in the target.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use crate::journal::{Partition, Read};
use crate::{Content, Journal};

/// A log at the end of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Log {
    /// Its records, by offset.
    pub records: BTreeMap<Offset, Content>,
    /// Retention may have deleted what is before this offset.
    pub start: Offset,
    /// Compaction may have removed what is before this one.
    pub compacted_before: Offset,
    /// How far consumers could read, from when on.
    pub readable: Vec<(Instant, Offset)>,
    /// Whether brokers set the timestamps.
    pub has_broker_time: bool,
}

impl Log {
    fn may_have_removed(&self, offset: Offset) -> bool {
        offset < self.start.max(self.compacted_before)
    }

    /// When consumers could first read each offset.
    pub fn readable_since(&self) -> impl Fn(Offset) -> Option<Instant> + use<> {
        let mut steps = self.readable.clone();
        steps.dedup_by(|later, earlier| later.1 <= earlier.1);
        move |offset| steps.get(steps.partition_point(|(_, end)| *end <= offset)).map(|(at, _)| *at)
    }
}

/// A record that the target has, or had until its retention or compaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Copy {
    /// Its offset in the target.
    pub offset: Offset,
    /// Its offset in the source; `None` if the mirror has read nothing like it.
    pub of: Option<Offset>,
    /// Whether it equals the original.
    pub is_whole: bool,
    /// Whether the same record has an earlier copy. A source that lost records gives their offsets to others.
    pub is_repeat: bool,
    /// When consumers could first read it.
    pub since: Option<Instant>,
}

/// Why a record of the source has no copy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Absence {
    /// The mirror has not come that far.
    Behind,
    /// The source deleted it before the mirror read it.
    Deleted {
        /// Whether one life of the mirror has read records both before and after it.
        was_passed: bool,
    },
    /// The mirror has gone past it.
    Missing,
}

/// A partition and its copy.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Pair {
    /// By their offsets in the target.
    pub copies: Vec<Copy>,
    /// The records that the mirror should have copied and has not, by offset.
    pub absent: Vec<(Offset, Absence)>,
    /// The source's offsets whose first copy comes after that of a later offset.
    pub late: Vec<Offset>,
    /// Of each record: the offset of its last copy, and when the first was readable.
    places: BTreeMap<Offset, (Offset, Option<Instant>)>,
    /// The records without a copy that compaction has removed from the source.
    superseded: BTreeSet<Offset>,
    /// The records with a copy that the source has lost. Its offsets no longer say whether a group has read them.
    lost: BTreeSet<Offset>,
    /// See [`Pair::lost_copies`].
    lost_copies: BTreeMap<Offset, Vec<(Instant, Instant)>>,
}

impl Pair {
    /// Compares the logs. `due` are the source's offsets that should have a copy, unless compaction has removed them.
    #[must_use]
    pub fn new(
        journal: &Journal,
        partition: &TopicPartition,
        source: &Log,
        target: &Log,
        due: &BTreeSet<Offset>,
    ) -> Pair {
        let nothing = Partition::default();
        let own = journal.partitions.get(partition).unwrap_or(&nothing);
        let mut reads: BTreeMap<Offset, Vec<&Read>> = BTreeMap::new();
        own.reads.iter().for_each(|read| reads.entry(read.offset).or_default().push(read));
        let mut pair = Pair {
            copies: copies(own, &reads, target),
            lost_copies: lost_copies(own, target),
            ..Pair::default()
        };
        let mut highest = None;
        for (copy, of) in pair.copies.iter().filter_map(|copy| Some((copy, copy.of?))) {
            // A copy from an earlier life may be gone without a trace.
            let may_be_replay =
                target.may_have_removed(Offset::ZERO) && reads.get(&of).is_some_and(|all| all.len() > 1);
            if !pair.places.contains_key(&of) && Some(of) < highest && !may_be_replay {
                pair.late.push(of);
            }
            highest = highest.max(Some(of));
            pair.places.entry(of).or_insert((copy.offset, copy.since)).0 = copy.offset;
        }
        let is_lost = |offset: &Offset| match source.records.get(offset) {
            Some(now) => reads.get(offset).is_some_and(|all| all.iter().all(|read| read.content != *now)),
            None => !source.may_have_removed(*offset),
        };
        pair.lost = pair.places.keys().copied().filter(is_lost).collect();
        for offset in due {
            let (original, read) = (source.records.get(offset), reads.get(offset));
            let is_read = read.is_some_and(|all| {
                original.is_none_or(|original| all.iter().any(|read| read.content == *original))
            });
            let absence = match original {
                _ if is_read && pair.places.contains_key(offset) => continue,
                // A life that ended may have read it without writing it.
                None if *offset < source.compacted_before => {
                    pair.superseded.insert(*offset);
                    continue;
                }
                None if *offset < source.start => {
                    Absence::Deleted { was_passed: !is_read && was_passed(&reads, *offset) }
                }
                _ if *offset >= own.reached => Absence::Behind,
                _ => Absence::Missing,
            };
            pair.absent.push((*offset, absence));
        }
        pair
    }

    /// When a copy of a record could first be read.
    #[must_use]
    pub fn copied_at(&self, offset: Offset) -> Option<Instant> {
        self.places.get(&offset)?.1
    }

    /// From when on the loss of the source would not lose a record: it has a copy, or it was compacted and a later one has.
    #[must_use]
    pub fn safe_at(&self, offset: Offset) -> Option<Instant> {
        match self.superseded.contains(&offset) {
            true => self.places.range(offset..).next()?.1.1,
            false => self.copied_at(offset),
        }
    }

    /// From when until when each copy of a record could be read that the target has since lost.
    #[must_use]
    pub fn lost_copies(&self, offset: Offset) -> &[(Instant, Instant)] {
        self.lost_copies.get(&offset).map_or(&[][..], Vec::as_slice)
    }

    /// The offset in the source of a record of the target.
    #[must_use]
    pub fn original(&self, copy: Offset) -> Option<Offset> {
        self.copies[self.copies.binary_search_by_key(&copy, |one| one.offset).ok()?].of
    }

    /// How many records of the source have a copy.
    #[must_use]
    pub fn copied(&self) -> u64 {
        self.places.len() as u64
    }

    /// The mirrored records from `needed` on that a reader misses if it starts at `start` in the target.
    pub fn skipped(&self, needed: Offset, start: Offset) -> impl Iterator<Item = Offset> {
        let before = self.places.range(needed..).filter(move |(_, (last, _))| *last < start);
        before.map(|(offset, _)| *offset).filter(|offset| !self.lost.contains(offset))
    }

    /// For many questions: the first such record, if there is one.
    pub fn first_skipped(&self) -> impl Fn(Offset, Offset) -> Option<Offset> + use<> {
        // Of all records from an offset on, the one whose last copy comes first.
        let mut earliest: BTreeMap<Offset, (Offset, Offset)> = BTreeMap::new();
        for (offset, (last, _)) in self.places.iter().rev().filter(|(offset, _)| !self.lost.contains(offset))
        {
            if earliest.first_key_value().is_none_or(|(_, (known, _))| last < known) {
                earliest.insert(*offset, (*last, *offset));
            }
        }
        move |needed, start| {
            earliest
                .range(needed..)
                .next()
                .filter(|(_, (last, _))| *last < start)
                .map(|(_, (_, offset))| *offset)
        }
    }

    /// How many records a reader gets again if it has processed the source up to `done`, and starts at `start` in the target.
    #[must_use]
    pub fn repeated(&self, done: Offset, start: Offset) -> u64 {
        let mut seen = BTreeSet::new();
        let read = self.copies.iter().filter(|copy| copy.offset >= start).filter_map(|copy| copy.of);
        read.filter(|of| *of < done || !seen.insert(*of)).count() as u64
    }
}

fn was_passed(reads: &BTreeMap<Offset, Vec<&Read>>, offset: Offset) -> bool {
    let around = reads.range(..offset).next_back().zip(reads.range(offset..).next());
    around.is_some_and(|((_, before), (_, after))| {
        before.iter().any(|one| after.iter().any(|other| one.life == other.life))
    })
}

/// Each time that the readable end of the target goes back, it loses the copies from there on.
fn lost_copies(own: &Partition, target: &Log) -> BTreeMap<Offset, Vec<(Instant, Instant)>> {
    let mut all: BTreeMap<Offset, Vec<(Instant, Instant)>> = BTreeMap::new();
    // When the offsets that are readable became so, and how often each offset was lost.
    let mut rises: Vec<(Instant, Offset)> = Vec::new();
    let mut losses: BTreeMap<Offset, usize> = BTreeMap::new();
    for &(at, end) in &target.readable {
        let Some(before) = rises.last().map(|rise| rise.1).filter(|before| end < *before) else {
            rises.push((at, end));
            continue;
        };
        for (offset, last) in own.acknowledged.range(end..before) {
            let count = losses.entry(*offset).or_default();
            let of = own.replaced.get(offset).into_iter().flatten().chain([last]).nth(*count);
            *count += 1;
            if let Some(of) = of {
                let since = rises[rises.partition_point(|rise| rise.1 <= *offset)].0;
                all.entry(*of).or_default().push((since, at));
            }
        }
        let kept = rises.partition_point(|rise| rise.1 < end);
        rises.truncate(kept + 1);
        rises[kept].1 = end;
    }
    all
}

fn copies(own: &Partition, reads: &BTreeMap<Offset, Vec<&Read>>, target: &Log) -> Vec<Copy> {
    let mut by_digest: BTreeMap<u64, BTreeSet<Offset>> = BTreeMap::new();
    own.reads
        .iter()
        .for_each(|read| _ = by_digest.entry(read.content.digest).or_default().insert(read.offset));
    let removed = own.acknowledged.keys().filter(|offset| target.may_have_removed(**offset));
    let offsets: BTreeSet<Offset> = target.records.keys().chain(removed).copied().collect();
    let (since, mut previous) = (target.readable_since(), None::<Offset>);
    let mut seen: BTreeMap<Offset, Option<u64>> = BTreeMap::new();
    let copy = |offset: Offset| {
        let content = target.records.get(&offset);
        let equals = |of: &Offset| {
            let is_same = |read: &&Read| {
                content.is_none_or(|own| {
                    own.digest == read.content.digest
                        && (target.has_broker_time || own.timestamp == read.content.timestamp)
                })
            };
            reads.get(of).is_some_and(|all| all.iter().any(is_same))
        };
        // The source may have the same record twice. Then the copy is the next one in order, or the beginning of a replay.
        let by_content = || {
            let alike = by_digest.get(&content?.digest)?;
            let next = previous
                .and_then(|previous| reads.range(previous.next()..).next())
                .map(|(offset, _)| *offset);
            next.filter(|next| alike.contains(next)).or(alike.first().copied())
        };
        let acknowledged = own.acknowledged.get(&offset).copied();
        let of = acknowledged.filter(equals).or_else(by_content).or(acknowledged);
        previous = of.or(previous);
        let digest = content.map(|content| content.digest);
        let earlier = of.and_then(|of| seen.insert(of, digest));
        let is_repeat =
            earlier.is_some_and(|earlier| earlier.zip(digest).is_none_or(|(one, other)| one == other));
        Copy { offset, of, is_whole: of.as_ref().is_some_and(equals), is_repeat, since: since(offset) }
    };
    offsets.into_iter().map(copy).collect()
}
