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

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::config::OffsetReset;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::Group;
use super::succession::Succession;
use crate::evidence::history::Reader;
use crate::evidence::view::{Append, ClusterView, What};
use crate::scenario::plan::Commit;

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
struct Track {
    end: Offset,
    committed: Offset,
    /// When the end passed which offset, from `next` on.
    rises: std::collections::VecDeque<(Instant, Offset)>,
    /// With only these offsets ahead there is no lag: markers, aborted records, probes.
    hidden: BTreeSet<Offset>,
    /// The first offset that is not hidden, from the committed one on.
    next: Offset,
    /// These do not count among other records either.
    probes: BTreeSet<Offset>,
}

/// Some offsets of each partition.
pub(super) type Offsets = BTreeMap<TopicPartition, BTreeSet<Offset>>;

/// Where a log has markers of transactions, and of which leader epoch.
type Markers = BTreeMap<Offset, LeaderEpoch>;

enum Change {
    End(Offset),
    Committed(Offset),
}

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
                self.end = *to;
            }
            Change::Committed(to) => self.stand_at(*to),
        }
        while self.rises.front().is_some_and(|(_, until)| *until <= self.next) {
            self.rises.pop_front();
        }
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
    pub(crate) fn of(group: &Group<'_>, view: &ClusterView) -> Lag {
        Lag::of_group(group, view, false, [&Offsets::new(), &probes(group)])
    }

    /// The same by what it has processed, committed or not.
    pub(crate) fn of_work(group: &Group<'_>, view: &ClusterView) -> Lag {
        Lag::of_group(group, view, true, [&Offsets::new(), &probes(group)])
    }

    /// What it has to get to, by its commits or by its work: probes too, and nothing while all that lies ahead is aborted.
    pub(crate) fn waiting(group: &Group<'_>, view: &ClusterView, by_work: bool) -> Lag {
        Lag::of_group(group, view, by_work, [group.aborted.get_or_init(|| aborted(group)), &Offsets::new()])
    }

    fn of_group(group: &Group<'_>, view: &ClusterView, by_work: bool, left_out: [&Offsets; 2]) -> Lag {
        let starts = group.partitions.iter().map(|one| (one, start(group, one)));
        if by_work || group.table.group.as_ref().is_some_and(|group| group.commit == Commit::Never) {
            return Lag::behind(view, left_out, starts, resets(group).chain(worked_off(group)));
        }
        let commits = group.view.into_iter().flat_map(|view| &view.commits);
        let positions = commits.map(|commit| (commit.at, &commit.partition, commit.offset));
        Lag::behind(view, left_out, starts, positions.chain(resets(group)))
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
        let positions = polls.filter_map(<[_]>::last).filter_map(|read| {
            Some((read.at, reader.partitions.get(read.partition as usize)?, read.offset.next()))
        });
        Lag::behind(view, [&Offsets::new(); 2], starts, positions)
    }

    /// How far somebody is behind who begins at `starts` and moves to `positions`.
    fn behind<'a>(
        view: &'a ClusterView,
        [aborted, probes]: [&Offsets; 2],
        starts: impl Iterator<Item = (&'a TopicPartition, Offset)>,
        positions: impl Iterator<Item = (Instant, &'a TopicPartition, Offset)>,
    ) -> Lag {
        let mut tracks: BTreeMap<&TopicPartition, Track> = BTreeMap::new();
        let mut changes: Vec<(Instant, &TopicPartition, Change)> = Vec::new();
        let mut markers = markers(view);
        for (partition, committed) in starts {
            let markers = markers.remove(partition).unwrap_or_default().into_keys();
            let [aborted, probes] =
                [aborted, probes].map(|all| all.get(partition).cloned().unwrap_or_default());
            let hidden = markers.chain(aborted).chain(probes.iter().copied()).collect();
            let rises = std::collections::VecDeque::new();
            let mut track = Track { end: Offset::ZERO, committed, rises, hidden, next: committed, probes };
            track.stand_at(committed);
            tracks.insert(partition, track);
            let moves = view.partitions.get(partition).map_or(&[][..], |state| &state.readable);
            changes.extend(moves.iter().map(|(at, to)| (*at, partition, Change::End(*to))));
        }
        changes.extend(positions.map(|(at, partition, to)| (at, partition, Change::Committed(to))));
        changes.sort_by_key(|(at, ..)| *at);
        let mut steps: Vec<LagStep> = Vec::new();
        let mut records = 0;
        let mut waiting: BTreeSet<(Instant, &TopicPartition)> = BTreeSet::new();
        for (at, partition, change) in changes {
            let Some(track) = tracks.get_mut(partition) else { continue };
            let (before, since) = (track.records(), track.oldest());
            track.take(at, &change);
            records = records + track.records() - before;
            if track.oldest() != since {
                if let Some(since) = since {
                    waiting.remove(&(since, partition));
                }
                waiting.extend(track.oldest().map(|since| (since, partition)));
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
    pub(crate) fn in_partition(group: &Group<'_>, partition: &TopicPartition, view: &ClusterView) -> Lag {
        Lag::waiting(&Group { partitions: vec![partition.clone()], ..group.clone() }, view, false)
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

/// The markers of each partition, without those in whose place a later leader has put a record before they were readable.
fn markers(view: &ClusterView) -> BTreeMap<&TopicPartition, Markers> {
    let mut all: BTreeMap<&TopicPartition, Markers> = BTreeMap::new();
    for happening in &view.happenings {
        let What::Event(Event::TransactionEnded { partition, at, .. }) = &happening.what else { continue };
        let written = || view.partitions.get(partition)?.held(happening.node?, *at, happening.at);
        let Some(Append { batch, .. }) = written() else { continue };
        // A deposed leader may write its marker after its successor has.
        let epoch = all.entry(partition).or_default().entry(*at).or_insert(batch.epoch);
        *epoch = batch.epoch.max(*epoch);
    }
    for (partition, markers) in &mut all {
        for Append { batch, .. } in
            view.partitions.get(*partition).into_iter().flat_map(|state| &state.appends)
        {
            let older = markers.range(batch.base..=batch.last).filter(|(_, epoch)| **epoch < batch.epoch);
            let replaced: Vec<Offset> = older.map(|(at, _)| *at).collect();
            let readable = view.partitions.get(*partition).map_or(&[][..], |state| &state.readable);
            let was_given_up = |at: &Offset| readable.windows(2).any(|two| (two[1].1..two[0].1).contains(at));
            for at in replaced.into_iter().filter(|at| !was_given_up(at)) {
                markers.remove(&at);
            }
        }
    }
    all
}

/// Where the probes were written.
fn probes(group: &Group<'_>) -> Offsets {
    let history = group.history;
    let own = history.producers.iter().zip(&history.sends).filter(|(info, _)| info.table.is_none());
    let mut all = Offsets::new();
    for (name, offset) in own.flat_map(|(_, sends)| sends).filter_map(|send| send.acknowledged()) {
        all.entry(name.clone()).or_default().extend(offset);
    }
    all
}

/// The aborted records that a group is not given: all if it reads only committed ones, or else those that compaction has removed. An
/// offset stays among them if the log is lost and another record takes it: until then nothing waited there.
fn aborted(group: &Group<'_>) -> Offsets {
    let mut all = Offsets::new();
    let (history, read_committed) = (group.history, group.table.config.read_committed);
    let is_read = |name: &TopicPartition| {
        group.table.topics.contains(&name.topic) && (read_committed || history.compacted.contains(name))
    };
    if !read_committed && !history.compacted.iter().any(is_read) {
        return all;
    }
    let uncommitted = history.uncommitted();
    let certain = uncommitted.iter().filter(|(_, is_certain)| **is_certain);
    for (name, offset) in certain.filter_map(|(record, _)| history.send(*record)?.acknowledged()) {
        if is_read(name) {
            all.entry(name.clone()).or_default().extend(offset);
        }
    }
    for (name, log) in history.final_reads.iter().filter(|(name, _)| is_read(name)) {
        let own = all.entry(name.clone()).or_default();
        for (offset, record) in log {
            let is_shown = || history.committed_read.as_ref()?.shows(name, *offset);
            match record.and_then(|record| uncommitted.get(&record)) {
                Some(is_certain) if read_committed && (*is_certain || is_shown() == Some(false)) => {
                    own.insert(*offset)
                }
                Some(_) if !read_committed => own.remove(offset),
                _ => false,
            };
        }
    }
    all
}

/// The positions that `auto.offset.reset`, or a log that was cut, gave to members that had not lost the partition.
fn resets<'a>(group: &Group<'a>) -> impl Iterator<Item = (Instant, &'a TopicPartition, Offset)> {
    let mut positions = Vec::new();
    let mut owners = BTreeMap::new();
    for &life in &group.lives {
        for one in &life.resets {
            let Some(partition) = life.partition(one.partition) else { continue };
            let owners = owners.entry(partition).or_insert_with(|| Succession::of(group, partition));
            if !owners.has_lost(life, one.at) {
                positions.push((one.at, partition, one.to));
            }
        }
    }
    positions.into_iter()
}

/// How far a group has ever processed, each time it got further.
fn worked_off<'a>(group: &Group<'a>) -> Vec<(Instant, &'a TopicPartition, Offset)> {
    let done = group.lives.iter().flat_map(|life| {
        let done = life.deliveries.iter().filter_map(|one| Some((one.processed?, one.partition, one.offset)));
        done.filter_map(|(at, partition, offset)| Some((at, life.partition(partition)?, offset.next())))
    });
    let mut done: Vec<(Instant, &TopicPartition, Offset)> = done.collect();
    done.sort_unstable();
    let mut reached: BTreeMap<&TopicPartition, Offset> = BTreeMap::new();
    done.retain(|(_, partition, offset)| {
        let before = reached.insert(partition, *offset).filter(|before| before > offset);
        before.is_none_or(|before| {
            reached.insert(partition, before);
            false
        })
    });
    done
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
