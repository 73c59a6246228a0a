//! Names for records. An offset alone names nothing: after a loss, another leader epoch writes there.

use std::ops::{Range, RangeInclusive};

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::offset::Offset;

/// One record of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Place {
    /// The leader epoch in which it was written.
    pub epoch: LeaderEpoch,
    /// Its offset.
    pub offset: Offset,
}

/// Consecutive records of one epoch.
pub(crate) type Stretch = (LeaderEpoch, Range<Offset>);

/// Records of a log, in ascending order of offset. Its size depends on the number of epochs, not of records.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Places(Vec<Stretch>);

impl Places {
    /// From the first record to the end of the last; `None` if there is none.
    #[must_use]
    pub fn offsets(&self) -> Option<Range<Offset>> {
        Some(self.0.first()?.1.start..self.0.last()?.1.end)
    }

    /// Whether a record lies at one of these offsets.
    #[must_use]
    pub fn touches(&self, offsets: &RangeInclusive<Offset>) -> bool {
        self.offsets().is_some_and(|own| own.start <= *offsets.end() && *offsets.start() < own.end)
    }

    /// The epoch of the record at an offset.
    #[must_use]
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.from(offset).first().filter(|(_, own)| own.start <= offset).map(|(epoch, _)| *epoch)
    }

    /// Whether nothing shows that another record lies at this place. Below the start of a log, and in gaps, the epoch may be unknown.
    pub(super) fn may_hold(&self, place: Place) -> bool {
        self.epoch_at(place.offset).is_none_or(|epoch| epoch == place.epoch)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn stretches(&self) -> &[Stretch] {
        &self.0
    }

    /// The stretches that end after an offset.
    fn from(&self, offset: Offset) -> &[Stretch] {
        &self.0[self.0.partition_point(|(_, own)| own.end <= offset)..]
    }

    pub(crate) fn within(&self, offsets: Range<Offset>) -> Places {
        let begun = self.from(offsets.start).iter().take_while(|(_, own)| own.start < offsets.end);
        let parts =
            begun.map(|(epoch, own)| (*epoch, own.start.max(offsets.start)..own.end.min(offsets.end)));
        Places(parts.filter(|(_, part)| !part.is_empty()).collect())
    }

    /// Removes the records from an offset on.
    pub(super) fn cut(&mut self, end: Offset) {
        while self.0.pop_if(|(_, last)| end <= last.start).is_some() {}
        if let Some((_, last)) = self.0.last_mut() {
            last.end = last.end.min(end);
        }
    }

    /// Adds records at the end, in the place of any that are there.
    pub(super) fn push(&mut self, epoch: LeaderEpoch, offsets: Range<Offset>) {
        self.cut(offsets.start);
        match self.0.last_mut() {
            _ if offsets.is_empty() => {}
            Some((own, last)) if *own == epoch && last.end == offsets.start => last.end = offsets.end,
            _ => self.0.push((epoch, offsets)),
        }
    }

    pub(super) fn extend(&mut self, more: Places) {
        more.0.into_iter().for_each(|(epoch, offsets)| self.push(epoch, offsets));
    }

    /// The first offset from `from` on at which both have a record, and not the same.
    pub(super) fn first_difference(&self, other: &Places, from: Offset) -> Option<Offset> {
        self.from(from).iter().find_map(|(epoch, own)| {
            let start = own.start.max(from);
            let mut beside = other.from(start).iter().take_while(|(_, its)| its.start < own.end);
            beside.find(|(its, _)| its != epoch).map(|(_, its)| its.start.max(start))
        })
    }
}
