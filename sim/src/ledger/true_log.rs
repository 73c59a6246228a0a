//! The one true log: that of the latest leader. Each leader's log is an earlier one's up to some offset, and then its own, so all logs
//! that ever existed form a tree of epochs.

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::NodeId;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::entry::EntryId;
use super::places::{Place, Places};

/// What has become of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// It is in the true log, and not committed.
    Pending,
    /// It is committed in the true log. Retention or compaction may have removed it since.
    Stands,
    /// This entry took it out of the true log.
    Gone(EntryId),
    /// No leader is known to have written it.
    Unknown,
}

/// The term of one leader.
#[derive(Clone, Copy, Debug)]
pub(super) struct Branch {
    pub(super) leader: NodeId,
    pub(super) began: Instant,
    /// The end of its log then.
    pub(super) start: Offset,
    /// The epoch of the record before that.
    pub(super) parent: Option<LeaderEpoch>,
}

/// The truth about one log.
#[derive(Clone, Debug)]
pub struct TrueLog {
    pub(super) branches: BTreeMap<LeaderEpoch, Branch>,
    pub(super) leads: LeaderEpoch,
    /// Includes those that retention has deleted.
    pub(super) records: Places,
    pub(super) end: Offset,
    pub(super) committed: Offset,
    /// Some replica has deleted the records before this offset.
    pub(super) deleted: Offset,
    /// The records that entries took, in the order of the entries, and whether they were committed.
    taken: BTreeMap<LeaderEpoch, Vec<(Range<Offset>, EntryId, bool)>>,
}

impl Default for TrueLog {
    fn default() -> TrueLog {
        TrueLog {
            branches: BTreeMap::new(),
            leads: LeaderEpoch::NONE,
            records: Places::default(),
            end: Offset::ZERO,
            committed: Offset::ZERO,
            deleted: Offset::ZERO,
            taken: BTreeMap::new(),
        }
    }
}

impl TrueLog {
    /// What has become of a record. One that was committed at any time counts as taken by the last entry that took it as such.
    #[must_use]
    pub fn fate(&self, place: Place) -> Fate {
        if self.records.epoch_at(place.offset) == Some(place.epoch) {
            return if place.offset < self.committed { Fate::Stands } else { Fate::Pending };
        }
        self.last_taker(place).map_or(Fate::Unknown, Fate::Gone)
    }

    /// That entry, even if a later leader has brought the record back.
    pub(super) fn last_taker(&self, place: Place) -> Option<EntryId> {
        let own = self.taken.get(&place.epoch).into_iter().flatten();
        let takers = own.filter(|(offsets, ..)| offsets.contains(&place.offset));
        takers.max_by_key(|(_, id, was_committed)| (*was_committed, *id)).map(|(_, id, _)| *id)
    }

    /// Whether an entry took a committed record from an offset.
    #[must_use]
    pub fn has_lost(&self, offset: Offset) -> bool {
        self.taken
            .values()
            .flatten()
            .any(|(offsets, _, was_committed)| *was_committed && offsets.contains(&offset))
    }

    /// By when the record at an offset was written: just before the next leader began. `None` if there was no next one.
    #[must_use]
    pub fn written_by(&self, offset: Offset) -> Option<Instant> {
        let epoch = self.records.epoch_at(offset)?;
        let (_, next) = self.branches.range(epoch..).find(|(later, _)| epoch < **later)?;
        Some(Instant::from_nanos(next.began.as_nanos().saturating_sub(1)))
    }

    /// The brokers that had begun to lead by a time, the latest first.
    pub fn leaders_by(&self, at: Instant) -> impl Iterator<Item = NodeId> {
        self.branches.values().rev().filter(move |branch| branch.began <= at).map(|branch| branch.leader)
    }

    pub(super) fn append(&mut self, epoch: LeaderEpoch, offsets: Range<Offset>) {
        self.end = offsets.end;
        self.records.push(epoch, offsets);
    }

    /// Notes which entry took these records.
    pub(super) fn note_taken(&mut self, places: &Places, id: EntryId, were_committed: bool) {
        for (epoch, offsets) in places.stretches() {
            let known = self.taken.entry(*epoch).or_default();
            match known.iter_mut().rfind(|(last, by, _)| *by == id && last.end == offsets.start) {
                Some((last, ..)) => last.end = offsets.end,
                None => known.push((offsets.clone(), id, were_committed)),
            }
        }
    }

    /// The log that ends at `end` with a record of this epoch; `None` if no leader had that epoch.
    pub(super) fn ending_with(&self, epoch: LeaderEpoch, end: Offset) -> Option<Places> {
        self.branches.get(&epoch)?;
        let (mut stretches, mut next) = (Vec::new(), Some((epoch, end)));
        while let Some((epoch, end)) = next.take() {
            let Some(branch) = self.branches.get(&epoch) else { break };
            stretches.push((epoch, branch.start.min(end)..end));
            next =
                branch.parent.filter(|parent| *parent < epoch).map(|parent| (parent, branch.start.min(end)));
        }
        let mut places = Places::default();
        stretches.into_iter().rev().for_each(|(epoch, offsets)| places.push(epoch, offsets));
        Some(places)
    }
}
