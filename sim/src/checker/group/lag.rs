//! How far consumers are behind: records between their position and the high watermarks, and the age of the oldest. The
//! position of a group is what it has committed, that of a consumer without one what it was given.
//!
//! Records that were given up with a leader are no lag. Where nothing is committed yet, a group stands at the first record
//! it was given, or at the log's start with `auto.offset.reset=earliest`.
//!
//! Who has nothing but markers of transactions ahead is not behind: no poll returns them, so no application has to commit them.
//! The same goes for aborted records and a group that reads committed ones. They count as lag, as in Kafka's tools, but nothing
//! waits for that group. The probes that test recovery are the other way round: a group must get to them, but they are no lag of the
//! scenario's load.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use tribunal_engine::config::OffsetReset;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::Commit;

use super::Group;
use super::hidden::{self, Hidden};
use super::succession::Succession;
use crate::evidence::history::Reader;
use crate::evidence::view::{ClusterView, PartitionView};

/// The lag of a consumer over time.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Lag {
    /// Each change, by time.
    pub steps: Vec<LagStep>,
}

/// The lag from a moment on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LagStep {
    /// From when.
    pub at: Instant,
    /// Records between the position and the high watermark, over all partitions.
    pub records: u64,
    /// Since when the oldest of them has been there.
    pub oldest: Option<Instant>,
}

/// One partition, walked through time.
#[derive(Default)]
struct Track {
    end: Offset,
    committed: Offset,
    /// When the end passed which offset, from `next` on.
    rises: VecDeque<(Instant, Offset)>,
    /// With only these offsets ahead there is no lag: markers, aborted records, probes. All lie before the end.
    hidden: BTreeSet<Offset>,
    /// The first offset that is not hidden, from the committed one on.
    next: Offset,
    /// These do not count among other records either.
    probes: BTreeSet<Offset>,
}

enum Change {
    End(Offset),
    Committed(Offset),
    /// What has just become readable there is nothing that anybody waits for.
    Hidden(Offset),
    /// The same, and it is no lag among other records either.
    Probe(Offset),
}

/// Offsets to leave out, and how.
type LeftOut<'a> = (&'a Hidden<'a>, fn(Offset) -> Change);

impl Track {
    fn take(&mut self, at: Instant, change: &Change) {
        match change {
            Change::End(to) => {
                let mut since = at;
                // What was given up came last.
                while let Some((came, _)) = self.rises.pop_back_if(|(_, until)| *until > *to) {
                    since = came;
                }
                self.rises.push_back((since, *to));
                if *to < self.end {
                    self.hidden.retain(|offset| offset < to);
                    self.probes.retain(|offset| offset < to);
                    self.next = self.next.min(self.committed.max(*to));
                }
                self.end = *to;
            }
            Change::Committed(to) => self.stand_at(*to),
            // It was given up again in the same moment.
            Change::Hidden(offset) | Change::Probe(offset) if self.end <= *offset => {}
            Change::Hidden(offset) => self.hide(*offset),
            Change::Probe(offset) => {
                self.probes.insert(*offset);
                self.hide(*offset);
            }
        }
        while self.rises.front().is_some_and(|(_, until)| *until <= self.next) {
            self.rises.pop_front();
        }
    }

    fn hide(&mut self, offset: Offset) {
        self.hidden.insert(offset);
        self.stand_at(self.committed);
    }

    fn stand_at(&mut self, position: Offset) {
        // A long run of hidden offsets is walked once, not at every commit.
        if !(self.committed..=self.next).contains(&position) {
            self.next = position;
        }
        self.committed = position;
        while self.hidden.contains(&self.next) {
            self.next = self.next.next();
        }
    }

    fn records(&self) -> u64 {
        if self.end <= self.next {
            return 0;
        }
        let probes = self.probes.range(self.committed..self.end).count() as u64;
        u64::try_from(self.end.since(self.committed)).unwrap_or(0) - probes
    }

    fn oldest(&self) -> Option<Instant> {
        self.rises.front().filter(|_| self.records() > 0).map(|(at, _)| *at)
    }
}

impl Lag {
    /// The lag of a group: it stands where it has committed, or where `auto.offset.reset` has set its position since.
    pub(crate) fn of(group: &Group<'_>) -> Lag {
        Lag::of_group(group, &group.partitions, false, (group.probes(), Change::Probe))
    }

    /// The same by what it has processed, committed or not.
    pub(crate) fn of_work(group: &Group<'_>) -> Lag {
        Lag::of_group(group, &group.partitions, true, (group.probes(), Change::Probe))
    }

    /// What it has to get to, by its commits or by its work: probes too, and nothing while all that lies ahead is aborted.
    pub(crate) fn waiting(group: &Group<'_>, by_work: bool) -> Lag {
        Lag::of_group(group, &group.partitions, by_work, (group.aborted(), Change::Hidden))
    }

    fn of_group(group: &Group<'_>, partitions: &[TopicPartition], by_work: bool, also: LeftOut<'_>) -> Lag {
        let left_out: [LeftOut<'_>; 2] = [(group.markers(), Change::Hidden), also];
        let starts = partitions.iter().map(|one| (one, start(group, one)));
        let positions = partitions.iter().enumerate().flat_map(|(index, one)| {
            positions(group, one, by_work).into_iter().map(move |(at, offset)| (at, index, offset))
        });
        Lag::behind(group.cluster, &left_out, starts, positions)
    }

    /// The lag of a consumer without a group: it stands behind the last record it was given.
    pub(crate) fn of_reader(reader: &Reader, view: &ClusterView) -> Lag {
        let mut firsts = BTreeMap::new();
        for read in &reader.reads {
            firsts.entry(read.partition).or_insert(read.offset);
        }
        let first = |index| firsts.get(&index).copied().unwrap_or(Offset::ZERO);
        let starts = (0..).zip(&reader.partitions).map(|(index, one)| (one, first(index)));
        // Of the records that one poll brings of a partition, the last says it all.
        let polls = reader.reads.chunk_by(|one, next| (one.at, one.partition) == (next.at, next.partition));
        let positions =
            polls.filter_map(<[_]>::last).map(|read| (read.at, read.partition as usize, read.offset.next()));
        Lag::behind(view, &[(&hidden::markers(view), Change::Hidden)], starts, positions)
    }

    /// How far somebody is behind who begins at `starts` and moves to `positions`, which name a partition by its index in `starts`.
    fn behind<'a>(
        view: &ClusterView,
        left_out: &[LeftOut<'_>],
        starts: impl Iterator<Item = (&'a TopicPartition, Offset)>,
        positions: impl Iterator<Item = (Instant, usize, Offset)>,
    ) -> Lag {
        let mut tracks: Vec<Track> = Vec::new();
        let mut changes: Vec<(Instant, usize, Change)> = Vec::new();
        for (index, (partition, committed)) in starts.enumerate() {
            tracks.push(Track { committed, next: committed, ..Track::default() });
            let moves = view.partitions.get(partition).map_or(&[][..], |state| &state.readable);
            changes.extend(moves.iter().map(|(at, to)| (*at, index, Change::End(*to))));
            for (all, change) in left_out {
                let own = all.get(partition).into_iter().flatten();
                changes.extend(own.map(|(at, offset)| (*at, index, change(*offset))));
            }
        }
        changes.extend(positions.map(|(at, index, to)| (at, index, Change::Committed(to))));
        changes.sort_by_key(|(at, ..)| *at);
        let mut steps: Vec<LagStep> = Vec::new();
        let mut records = 0;
        let mut waiting: BTreeSet<(Instant, usize)> = BTreeSet::new();
        for (at, index, change) in changes {
            let Some(track) = tracks.get_mut(index) else { continue };
            let (before, since) = (track.records(), track.oldest());
            track.take(at, &change);
            records = records + track.records() - before;
            if track.oldest() != since {
                if let Some(since) = since {
                    waiting.remove(&(since, index));
                }
                waiting.extend(track.oldest().map(|since| (since, index)));
            }
            let oldest = waiting.first().map(|(since, _)| *since);
            let step = LagStep { at, records, oldest };
            match steps.last_mut().filter(|last| last.at == at) {
                Some(last) => *last = step,
                None => steps.push(step),
            }
        }
        Lag { steps }
    }

    /// What waits for a group in one of its partitions.
    pub(crate) fn in_partition(group: &Group<'_>, partition: &TopicPartition) -> Lag {
        Lag::of_group(group, std::slice::from_ref(partition), false, (group.aborted(), Change::Hidden))
    }

    /// Records that waited at a time.
    pub(crate) fn at(&self, at: Instant) -> u64 {
        let count = self.steps.partition_point(|step| step.at <= at);
        count.checked_sub(1).and_then(|last| self.steps.get(last)).map_or(0, |step| step.records)
    }

    /// The first moment between the two at which a record waited.
    pub(crate) fn waits_from(&self, begin: Instant, end: Instant) -> Option<Instant> {
        if self.at(begin) > 0 {
            return (begin < end).then_some(begin);
        }
        let later = self.steps.partition_point(|step| step.at <= begin);
        let mut within = self.steps.get(later..)?.iter().take_while(|step| step.at < end);
        within.find(|step| step.records > 0).map(|step| step.at)
    }

    /// The most records, and the oldest record, that ever waited; `None` if nothing was ever there to read.
    #[must_use]
    pub fn max(&self, end: Instant) -> Option<(u64, Duration)> {
        let records = self.steps.iter().map(|step| step.records).max()?;
        let ends = self.steps.iter().skip(1).map(|step| step.at).chain([end]);
        let ages = self.steps.iter().zip(ends).filter_map(|(step, end)| Some(end.since(step.oldest?)));
        Some((records, ages.max().unwrap_or(Duration::ZERO)))
    }
}

/// Where a group went in a partition, and when; not in the order of time. Besides its commits or its work, these are the positions
/// of [`Succession::resets`].
fn positions(group: &Group<'_>, partition: &TopicPartition, by_work: bool) -> Vec<(Instant, Offset)> {
    // Most partitions have none, and this is asked for each violation.
    let resets =
        group.resets_of(partition).next().map(|_| Succession::of(group, partition).resets(group, partition));
    let resets = resets.into_iter().flatten();
    if by_work || group.table.group.as_ref().is_some_and(|group| group.commit == Commit::Never) {
        resets.chain(worked_off(group, partition)).collect()
    } else {
        group.commits_accepted(partition).map(|commit| (commit.at, commit.offset)).chain(resets).collect()
    }
}

/// How far a group has ever processed, each time it got further. After a log went back, a record is further at any offset.
fn worked_off(group: &Group<'_>, partition: &TopicPartition) -> Vec<(Instant, Offset)> {
    let state = group.cluster.partitions.get(partition);
    let setbacks: Vec<Instant> =
        state.into_iter().flat_map(PartitionView::setbacks).map(|(at, _)| at).collect();
    let done = group.deliveries_of(partition).filter_map(|(_, one)| {
        Some((one.processed?, (setbacks.partition_point(|it| *it < one.at), one.offset)))
    });
    let mut done: Vec<_> = done.collect();
    done.sort_unstable();
    let mut furthest = None;
    done.retain(|(_, place)| {
        furthest = furthest.max(Some(*place));
        furthest == Some(*place)
    });
    done.into_iter().map(|(at, (_, offset))| (at, offset.next())).collect()
}

/// Where a group stands in a partition before it commits.
fn start(group: &Group<'_>, partition: &TopicPartition) -> Offset {
    if group.table.config.auto_offset_reset == OffsetReset::Earliest {
        return Offset::ZERO;
    }
    let first = group.deliveries_of(partition).map(|(_, delivery)| delivery.offset).min();
    // Without a position, and without a rule for where to begin, everything waits.
    let never = if group.table.config.auto_offset_reset == OffsetReset::None { 0 } else { i64::MAX };
    first.unwrap_or(Offset(never))
}
