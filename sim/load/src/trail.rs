//! Which record somebody saw at which offset of a partition, in about a byte for each record, and sets of records.

use fixedbitset::FixedBitSet;
use tribunal_sim::evidence::history::RecordId;
use unsigned_varint::{decode, encode};

/// A record at an offset.
pub(crate) type Entry = (i64, RecordId);

/// Stands for a record that is not of the load: a probe, a foreign record, or one with changed content.
pub(crate) const OTHER: RecordId = RecordId { producer: u32::MAX, sequence: 0 };

const BEFORE_ALL: Entry = (-1, RecordId { producer: 0, sequence: 0 });
/// The flags below a run's difference of sequence numbers.
const IS_LONG: u64 = 1;
const JUMPS: u64 = 2;

/// Entries in the order in which they were seen. Consecutive records at consecutive offsets are stored as one run.
#[derive(Default)]
pub(crate) struct Trail {
    /// Within each, offsets ascend.
    segments: Vec<Vec<u8>>,
    /// The last entry that is in `segments`.
    written: Option<Entry>,
    /// The first entry and the length of the run that is not.
    open: Option<(Entry, u64)>,
}

fn advanced((offset, record): Entry, by: u64) -> Entry {
    (offset.wrapping_add_unsigned(by), RecordId { sequence: record.sequence + by, ..record })
}

impl Trail {
    pub(crate) fn push(&mut self, entry: Entry) {
        match &mut self.open {
            Some((first, length)) if advanced(*first, *length) == entry => *length += 1,
            open => {
                if let Some((first, length)) = open.replace((entry, 1)) {
                    self.write(first, length);
                }
            }
        }
    }

    fn write(&mut self, first @ (offset, record): Entry, length: u64) {
        let (before_offset, before) = self.written.filter(|(last, _)| *last < offset).unwrap_or_else(|| {
            self.segments.push(Vec::new());
            BEFORE_ALL
        });
        self.written = Some(advanced(first, length - 1));
        let Some(bytes) = self.segments.last_mut() else { return };
        let mut put = |number| bytes.extend_from_slice(encode::u64(number, &mut encode::u64_buffer()));
        let (gap, long) = (offset.wrapping_sub(before_offset), u64::from(length > 1));
        if gap == 1 && record.producer == before.producer && record.sequence > before.sequence {
            put((record.sequence - before.sequence) << 2 | long);
        } else {
            put(record.sequence << 2 | JUMPS | long);
            put(gap.cast_unsigned());
            put(record.producer.into());
        }
        if length > 1 {
            put(length);
        }
    }

    /// Its parts in which offsets ascend.
    pub(crate) fn segments(&self) -> impl Iterator<Item = Segment<'_>> {
        let written = self.segments.iter().map(|bytes| Segment { bytes, next: BEFORE_ALL, left: 0 });
        written.chain(self.open.map(|(next, left)| Segment { bytes: &[], next, left }))
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = Entry> {
        self.segments().flatten()
    }
}

/// Entries with ascending offsets.
pub(crate) struct Segment<'a> {
    bytes: &'a [u8],
    /// The next entry of a run, or else the last one.
    next: Entry,
    left: u64,
}

impl Segment<'_> {
    fn number(&mut self) -> Option<u64> {
        let (number, rest) = decode::u64(self.bytes).ok()?;
        self.bytes = rest;
        Some(number)
    }
}

impl Iterator for Segment<'_> {
    type Item = Entry;

    fn next(&mut self) -> Option<Entry> {
        if self.left == 0 {
            let (head, (offset, last)) = (self.number()?, self.next);
            self.next = if head & JUMPS == 0 {
                (offset + 1, RecordId { sequence: last.sequence + (head >> 2), ..last })
            } else {
                let offset = offset.wrapping_add_unsigned(self.number()?);
                (offset, RecordId { producer: self.number()?.try_into().ok()?, sequence: head >> 2 })
            };
            self.left = if head & IS_LONG == 0 { 1 } else { self.number()? };
        }
        let entry = self.next;
        self.left -= 1;
        self.next = advanced(entry, (self.left > 0).into());
        Some(entry)
    }
}

/// A set of records, in a bit for each.
#[derive(Default)]
pub(crate) struct Records(Vec<FixedBitSet>);

impl Records {
    /// Whether it is new.
    pub(crate) fn insert(&mut self, record: RecordId) -> bool {
        let (producer, sequence) = (record.producer as usize, record.sequence as usize);
        if self.0.len() <= producer {
            self.0.resize_with(producer + 1, FixedBitSet::new);
        }
        let bits = &mut self.0[producer];
        if bits.len() <= sequence {
            bits.grow((sequence + 1).next_power_of_two());
        }
        !bits.put(sequence)
    }

    pub(crate) fn contains(&self, record: RecordId) -> bool {
        self.0.get(record.producer as usize).is_some_and(|bits| bits.contains(record.sequence as usize))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_trail_returns_its_entries_in_ascending_segments(
            steps in prop::collection::vec((prop_oneof![5 => Just(1), 1 => -40..40_i64], 0..2_u32, prop_oneof![Just(1), -9..300_i64]), 0..200)
        ) {
            let (mut trail, mut pushed, mut last) = (Trail::default(), Vec::new(), (0, 0_u64));
            for (gap, producer, by) in steps {
                last = ((last.0 + gap).max(0), last.1.saturating_add_signed(by));
                pushed.push((last.0, RecordId { producer, sequence: last.1 }));
                trail.push(pushed[pushed.len() - 1]);
            }
            prop_assert_eq!(trail.entries().collect::<Vec<_>>(), pushed);
            prop_assert!(trail.segments().all(|segment| segment.is_sorted_by(|one, next| one.0 < next.0)));
        }
    }

    #[test]
    fn records_that_are_spread_over_sixteen_partitions_take_a_byte_each() {
        let mut trail = Trail::default();
        (0..10_000)
            .for_each(|offset| trail.push((offset, RecordId { producer: 3, sequence: offset as u64 * 16 })));
        assert!(trail.segments.concat().len() < 10_010);
    }
}
