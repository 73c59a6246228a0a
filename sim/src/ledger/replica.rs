//! One replica: which records it has, and which damage to its disk explains those that it has lost.

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::BatchId;
use tribunal_engine::id::NodeId;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::facts::{Copy, RecordDamage};
use super::places::{Place, Places};
use crate::evidence::damage::{Damage, DamageKind, FileRole};

/// Damage that is on the disk.
#[derive(Clone, Debug)]
struct Corruption {
    kind: DamageKind,
    role: FileRole,
    at: Instant,
    /// Where recovery may truncate the log because of it.
    offsets: Range<Offset>,
    /// The records from here on are gone for certain.
    gone_from: Option<Offset>,
    /// The broker has not read its log back since.
    is_new: bool,
    /// The ledger knows that the replica has led with it.
    is_served: bool,
}

/// Records that the replica had, and lost.
#[derive(Clone, Debug)]
struct Gap {
    offsets: Range<Offset>,
    places: Places,
    /// `None` if it truncated them.
    taking: Option<RecordDamage>,
}

#[derive(Clone, Debug)]
pub(crate) struct Replica {
    /// Includes those that it has deleted.
    pub(crate) records: Places,
    pub(crate) start: Offset,
    pub(crate) end: Offset,
    /// The last that its process has told.
    pub(crate) high_watermark: Offset,
    /// The epoch in which it believes to lead.
    pub(crate) leads: Option<LeaderEpoch>,
    /// How and when its process first ended since it read the log back: true for a clean shutdown.
    pub(super) stopped: Option<(Instant, bool)>,
    /// The rest is since it was last in sync.
    stopped_uncleanly: bool,
    gaps: Vec<Gap>,
    lost_start: Option<RecordDamage>,
    flaws: Vec<Corruption>,
    /// The gaps in a compacted log that it has copied: where each ends, and where it begins.
    holes: BTreeMap<Offset, Offset>,
}

impl Default for Replica {
    fn default() -> Replica {
        Replica {
            records: Places::default(),
            start: Offset::ZERO,
            end: Offset::ZERO,
            high_watermark: Offset::ZERO,
            leads: None,
            stopped: None,
            stopped_uncleanly: false,
            gaps: Vec::new(),
            lost_start: None,
            flaws: Vec::new(),
            holes: BTreeMap::new(),
        }
    }
}

impl Replica {
    pub(super) fn append(&mut self, batch: &BatchId) {
        // Compaction leaves gaps, but keeps the first batch of each epoch.
        if self.end < batch.base {
            self.holes.insert(batch.base, self.end);
            if let Some(epoch) = self.records.epoch_at(self.end.plus(-1)) {
                self.records.push(epoch, self.end..batch.base);
            }
        }
        self.end = batch.last.next();
        self.records.push(batch.epoch, batch.base..self.end);
    }

    /// It truncates its log of its own accord.
    pub(super) fn truncate(&mut self, to: Offset) {
        if to < self.end {
            self.gaps.push(Gap {
                offsets: to..self.end,
                places: self.records.within(to..self.end),
                taking: None,
            });
        }
        self.cut(to);
    }

    /// Its log ends here now.
    pub(super) fn cut(&mut self, end: Offset) {
        if end < self.end {
            for flaw in self.flaws.iter_mut().filter(|flaw| flaw.role == FileRole::Records) {
                flaw.offsets.end = flaw.offsets.end.min(end);
            }
            self.flaws.retain(|flaw| !flaw.offsets.is_empty());
            self.holes.split_off(&end.next());
        }
        self.records.cut(end);
        (self.start, self.end) = (self.start.min(end), end);
    }

    /// Its log starts here now.
    pub(super) fn start_at(&mut self, start: Offset) {
        (self.start, self.end) = (self.start.max(start), self.end.max(start));
    }

    /// A clean shutdown does not count as one if the broker finds damage in any of its logs, or had not registered.
    pub(super) fn stop(&mut self, at: Instant, is_clean: bool, has_damage: bool) {
        (self.leads, self.high_watermark) = (None, Offset::ZERO);
        self.stopped.get_or_insert((at, is_clean));
        self.stopped_uncleanly |= !is_clean || has_damage;
    }

    pub(super) fn take_damage(&mut self, damage: &Damage, kind: DamageKind, role: FileRole) {
        if kind.removes_everything() {
            self.flaws.retain(|flaw| flaw.is_new && flaw.kind.removes_everything());
            if !self.flaws.is_empty() {
                return;
            }
        }
        let offsets = match role {
            FileRole::Records if kind.removes_everything() => Offset::ZERO..self.end.next(),
            // A wrong offset in one batch shows only at the next.
            FileRole::Records => {
                *self.holes.get(&damage.first_offset).unwrap_or(&damage.first_offset)..self.end.next()
            }
            _ => Offset::ZERO..Offset(i64::MAX),
        };
        let gone_from = if kind.removes_everything() { Some(Offset::ZERO) } else { damage.gone_from };
        self.flaws.push(Corruption {
            kind,
            role,
            at: damage.at,
            offsets,
            gone_from,
            is_new: true,
            is_served: false,
        });
    }

    fn taking(&self, flaw: &Corruption) -> RecordDamage {
        let is_noticed = flaw.role == FileRole::Records && !matches!(flaw.kind, DamageKind::Removed(_));
        RecordDamage {
            kind: flaw.kind,
            at: flaw.at,
            after_clean_stop: !is_noticed && self.stopped.is_some_and(|(_, is_clean)| is_clean),
            looks_deleted: false,
        }
    }

    /// It has read its log back, and has these records.
    pub(super) fn recover(&mut self, end: Offset, records: Option<Places>) {
        let differs = records.as_ref().and_then(|records| self.records.first_difference(records, self.start));
        let kept = differs.unwrap_or(end).min(self.end);
        let explains = |flaw: &&Corruption| match flaw.role {
            FileRole::Records => kept < flaw.offsets.end,
            FileRole::TopicId => end == Offset::ZERO,
            // Of a log that retention has emptied, only this checkpoint tells where it ends.
            FileRole::LogStart => kept <= self.start,
            FileRole::AbortedIndex => false,
        };
        let gaps = self.flaws.iter().filter(explains).map(|flaw| {
            let from = if flaw.offsets.start <= self.start { kept } else { kept.max(flaw.offsets.start) };
            Gap {
                offsets: from..self.end,
                places: self.records.within(from..self.end),
                taking: Some(self.taking(flaw)),
            }
        });
        let gaps: Vec<Gap> = gaps.filter(|gap| !gap.offsets.is_empty()).collect();
        self.gaps.extend(gaps);
        self.cut(kept);
        if let Some(records) = records {
            self.records.extend(records.within(kept..end));
        }
        if self.records.within(self.start..end).is_empty() {
            self.start = end;
        }
        (self.end, self.stopped) = (end, None);
        // What a power loss or a deletion took is gone now. Other damage may be found later.
        self.flaws.retain(|flaw| {
            flaw.kind.is_disk_fault() && !(flaw.role == FileRole::TopicId && end == Offset::ZERO)
        });
        self.flaws.iter_mut().for_each(|flaw| flaw.is_new = false);
    }

    /// Its log came back with a later start. False if no damage explains that. With `looks_deleted` the broker has not noticed.
    pub(super) fn lose_start(&mut self, start: Offset, looks_deleted: bool) -> bool {
        let explains = |flaw: &&Corruption| {
            flaw.role == FileRole::LogStart
                || !looks_deleted && flaw.role == FileRole::Records && flaw.offsets.start < start
        };
        let taking =
            self.flaws.iter().rfind(explains).map(|flaw| RecordDamage { looks_deleted, ..self.taking(flaw) });
        if !looks_deleted {
            self.lost_start = taking.or(self.lost_start);
        }
        if taking.is_some() && self.start < start {
            let offsets = self.start..start;
            self.gaps.push(Gap { places: self.records.within(offsets.clone()), offsets, taking });
        }
        self.start_at(start);
        taking.is_some()
    }

    /// It is in an ISR of the minimum size, and has every committed record.
    pub(super) fn is_in_sync_again(&mut self) {
        self.gaps.retain(|gap| gap.offsets.end <= self.start && gap.taking.is_some());
        (self.stopped_uncleanly, self.lost_start) = (false, None);
    }

    /// Whether a fault has damaged it since it was last in sync.
    pub(crate) fn is_damaged(&self) -> bool {
        !self.flaws.is_empty() || self.gaps.iter().any(|gap| gap.taking.is_some()) || self.lacks_start()
    }

    /// Whether compaction had removed the record at an offset before this replica could copy it.
    pub(crate) fn has_missed(&self, offset: Offset) -> bool {
        self.holes.range(offset.next()..).next().is_some_and(|(_, begins)| *begins <= offset)
    }

    pub(super) fn lacks_start(&self) -> bool {
        self.lost_start.is_some()
    }

    pub(super) fn has_wrong_topic_id(&self) -> bool {
        self.flaws.iter().any(|flaw| flaw.role == FileRole::TopicId)
    }

    /// The damage that others get to read once it leads, each time only what is new. It reads its index only at startup.
    pub(super) fn serve(&mut self) -> Vec<(DamageKind, FileRole, Instant)> {
        let is_read = |flaw: &&mut Corruption| {
            !flaw.is_served
                && flaw.kind.is_silent_in(flaw.role)
                && (flaw.role == FileRole::Records || !flaw.is_new)
        };
        let read = self.flaws.iter_mut().filter(is_read).map(|flaw| {
            flaw.is_served = true;
            (flaw.kind, flaw.role, flaw.at)
        });
        read.collect()
    }

    /// What it has of a record. `start` is where its log must begin at the latest to have it.
    pub(super) fn copy(&self, node: NodeId, place: Place, start: Offset, was_in_sync: bool) -> Copy {
        let is_known = self.start <= start && place.offset < self.end && self.records.may_hold(place);
        // The disk has told of these before the broker could.
        let certain = |flaw: &&Corruption| {
            flaw.is_new
                && flaw.role == FileRole::Records
                && flaw.gone_from.is_some_and(|gone| gone <= place.offset.max(self.start))
        };
        let unnoticed: Vec<RecordDamage> =
            self.flaws.iter().filter(|_| is_known).filter(certain).map(|flaw| self.taking(flaw)).collect();
        let is_there = is_known && unnoticed.is_empty();
        let gaps = self
            .gaps
            .iter()
            .filter(|gap| !is_there && gap.offsets.contains(&place.offset) && gap.places.may_hold(place));
        let takings: Vec<RecordDamage> = gaps.clone().filter_map(|gap| gap.taking).chain(unnoticed).collect();
        Copy {
            node,
            is_there,
            is_truncated: !is_known && gaps.clone().next_back().is_some_and(|gap| gap.taking.is_none()),
            starts_later: start < self.start && takings.is_empty(),
            takings,
            lost_start: self.lost_start,
            was_in_sync,
            stopped_uncleanly: self.stopped_uncleanly,
        }
    }
}
