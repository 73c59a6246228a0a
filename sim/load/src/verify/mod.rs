//! Compares what clients saw with what the partitions hold at the end. It counts as the checkers of the simulation do.

mod allowed;
mod verdict;

use std::collections::BTreeMap;

use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;
use tribunal_scenario::action::Action;
use tribunal_sim::evidence::history::RecordId;
pub(crate) use verdict::{how_checked, verdicts};

use crate::client::{Reading, Sends};
use crate::final_read::FinalLog;
use crate::topics::TopicSettings;
use crate::trail::{Entry, OTHER, Records};
use crate::view::View;
use crate::workload::{Place, Workload};

/// So many records of a final log are compared at a time.
const WINDOW: usize = 4_096;

/// Everything that a verdict rests on.
pub(crate) struct Evidence<'a> {
    pub(crate) workload: &'a Workload,
    /// Times in sentences count from here.
    pub(crate) origin: Instant,
    /// By producing client, and by consumer table.
    pub(crate) sends: &'a [Sends],
    pub(crate) readings: &'a [Reading],
    pub(crate) logs: &'a BTreeMap<Place, FinalLog>,
    pub(crate) view: &'a View,
    /// By topic.
    pub(crate) settings: &'a [TopicSettings],
    /// The faults that were injected into the cluster, with their names.
    pub(crate) faults: Vec<(&'a str, &'a Action)>,
}

/// What is wrong with a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Kind {
    /// It was acknowledged, and is not in its partition.
    Lost,
    /// The same, where the log no longer begins before it.
    Deleted,
    Duplicate,
    /// It is stored after the next record of its producer, which a restart may separate from it.
    Reordered {
        is_across_restart: bool,
    },
    /// Another record has the offset at which it was acknowledged, or at which a consumer received it.
    Replaced {
        was_read: bool,
    },
    /// The consumer table with this index has passed it, and never received it.
    Skipped(usize),
    /// The same for its processing.
    Unprocessed(usize),
}

impl Kind {
    pub(crate) fn guarantee(self) -> Guarantee {
        match self {
            Kind::Lost | Kind::Deleted => Guarantee::NoAckedRecordLost,
            Kind::Duplicate => Guarantee::NoDuplicates,
            Kind::Reordered { .. } => Guarantee::OrderPerPartition,
            Kind::Replaced { .. } => Guarantee::OffsetMeansOneRecord,
            Kind::Skipped(_) => Guarantee::NoSkippedRecords,
            Kind::Unprocessed(_) => Guarantee::AtLeastOnceProcessing,
        }
    }
}

/// What violations have in common if they have the same explanation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Case {
    /// Nothing that was seen before this time can be the cause.
    pub(crate) since: Instant,
    pub(crate) kind: Kind,
    pub(crate) place: Place,
    pub(crate) producer: u32,
    /// Whether `auto.offset.reset` passed over it.
    pub(crate) was_reset: bool,
}

/// The violations of one case.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Violations {
    pub(crate) count: u64,
    /// The first one.
    pub(crate) record: RecordId,
    pub(crate) offset: Option<i64>,
}

#[derive(Default)]
pub(crate) struct Findings {
    pub(crate) cases: BTreeMap<Case, Violations>,
    /// How much was compared.
    pub(crate) checked: BTreeMap<Guarantee, u64>,
    /// For each consumer table, the stored records that it did not get to.
    pub(crate) waiting: Vec<u64>,
    /// The acknowledged records that were deleted before some consumer had processed them.
    pub(crate) deleted_unread: u64,
}

impl Findings {
    /// Whether some records have no end-to-end latency.
    pub(crate) fn has_unprocessed(&self) -> bool {
        let passed = self.count(|case| matches!(case.kind, Kind::Skipped(_) | Kind::Unprocessed(_)));
        passed + self.deleted_unread + self.waiting.iter().sum::<u64>() > 0
    }

    pub(crate) fn count(&self, is_meant: impl Fn(&Case) -> bool) -> u64 {
        self.cases.iter().filter(|(case, _)| is_meant(case)).map(|(_, violations)| violations.count).sum()
    }
}

struct Verifier<'a> {
    evidence: &'a Evidence<'a>,
    findings: Findings,
    /// The records of the partitions so far.
    found: Records,
}

/// Verifies every partition that was read up to its probe.
pub(crate) fn verify(evidence: &Evidence<'_>) -> Findings {
    let findings = Findings { waiting: vec![0; evidence.readings.len()], ..Findings::default() };
    let mut verifier = Verifier { evidence, findings, found: Records::default() };
    let topics: Vec<usize> =
        evidence.workload.producers().map(|table| evidence.workload.topic(&table.topic)).collect();
    for (place, log) in evidence.logs.iter().filter(|(_, log)| log.unread.is_none()) {
        let writers = || {
            evidence.sends.iter().zip(&topics).filter(|(_, topic)| **topic == place.0).map(|(sends, _)| sends)
        };
        verifier.stored(*place, log);
        writers().for_each(|sends| verifier.acknowledged(*place, log, sends));
        verifier.offsets(*place, log, writers());
        (0..evidence.readings.len()).for_each(|table| verifier.read(*place, log, table));
    }
    verifier.findings
}

fn of_load(log: &FinalLog) -> impl Iterator<Item = Entry> {
    log.trail.entries().filter(|(_, record)| *record != OTHER)
}

impl Verifier<'_> {
    fn sent(&self, record: RecordId) -> Instant {
        self.evidence.sends[record.producer as usize].time_of(record.sequence)
    }

    fn case(&self, kind: Kind, place: Place, record: RecordId) -> Case {
        Case { since: self.sent(record), kind, place, producer: record.producer, was_reset: false }
    }

    #[cold]
    fn note(&mut self, case: Case, record: RecordId, offset: Option<i64>) {
        self.findings.cases.entry(case).or_insert(Violations { count: 0, record, offset }).count += 1;
    }

    fn checked(&mut self, guarantee: Guarantee, count: u64) {
        *self.findings.checked.entry(guarantee).or_default() += count;
    }

    /// Further copies, and first copies that come after the next record of their producer.
    fn stored(&mut self, place: Place, log: &FinalLog) {
        let (mut highest, mut late) = (vec![None; self.evidence.sends.len()], Vec::new());
        let mut records = 0;
        for (offset, record) in of_load(log) {
            if !self.found.insert(record) {
                self.note(self.case(Kind::Duplicate, place, record), record, Some(offset));
                continue;
            }
            records += 1;
            match &mut highest[record.producer as usize] {
                Some(highest) if *highest > record.sequence => late.push((record, offset, None)),
                highest => *highest = Some(record.sequence),
            }
        }
        self.checked(Guarantee::NoDuplicates, records);
        self.checked(Guarantee::OrderPerPartition, records - highest.iter().flatten().count() as u64);
        if late.is_empty() {
            return;
        }
        // Only neighbors are compared, so that a displaced batch counts once and not for each record that it passed.
        late.sort_unstable();
        for (offset, record) in of_load(log) {
            let before = late.partition_point(|(other, ..)| *other < record);
            if let Some((_, _, next)) =
                late[..before].last_mut().filter(|(other, ..)| other.producer == record.producer)
            {
                *next =
                    Some(next.map_or((record, offset), |next: (RecordId, i64)| next.min((record, offset))));
            }
        }
        for (record, offset, next) in late {
            let Some((next, _)) = next.filter(|(_, at)| *at < offset) else { continue };
            let sends = &self.evidence.sends[record.producer as usize];
            let is_across_restart = sends.session_of(record.sequence) != sends.session_of(next.sequence);
            self.note(self.case(Kind::Reordered { is_across_restart }, place, record), record, Some(offset));
        }
    }

    fn acknowledged(&mut self, place: Place, log: &FinalLog, sends: &Sends) {
        let Some(acks) = sends.acks.get(&place.1) else { return };
        for (trail, has_offsets) in [(&acks.placed, true), (&acks.unplaced, false)] {
            // A former leader can go on acknowledging, so the election may be older than the record, but not than the last survivor.
            let (mut survivor, mut records) = (None, 0);
            for (offset, record) in trail.entries() {
                records += 1;
                if self.found.contains(record) {
                    survivor = Some(record);
                    continue;
                }
                let offset = has_offsets.then_some(offset);
                let kind = if offset.unwrap_or(0) < log.start { Kind::Deleted } else { Kind::Lost };
                if kind == Kind::Deleted {
                    let (plan, readings) = (&self.evidence.workload.plan, self.evidence.readings);
                    let mut readers = plan
                        .consumers
                        .iter()
                        .zip(readings)
                        .filter(|(own, _)| own.topics.contains(&plan.topics[place.0].name));
                    self.findings.deleted_unread +=
                        u64::from(readers.any(|(_, it)| !it.processed.contains(record)));
                }
                let since = survivor.map_or(Instant::START, |survivor| self.sent(survivor.min(record)));
                self.note(Case { since, ..self.case(kind, place, record) }, record, offset);
            }
            self.checked(Guarantee::NoAckedRecordLost, records);
        }
    }

    /// Each offset at which somebody saw another record than the one that is there counts once.
    fn offsets<'s>(&mut self, place: Place, log: &FinalLog, writers: impl Iterator<Item = &'s Sends>) {
        let acked = writers.filter_map(|sends| Some((&sends.acks.get(&place.1)?.placed, false)));
        let mut claims: Vec<_> = acked
            .flat_map(|(trail, was_read)| trail.segments().map(move |one| (one.peekable(), was_read)))
            .collect();
        let read = self.evidence.readings.iter().filter_map(|reading| reading.partitions.get(&place));
        claims.extend(read.flat_map(|read| read.trail.segments()).map(|segment| (segment.peekable(), true)));
        let (mut stored, mut window, mut compared) = (log.trail.entries(), Vec::with_capacity(WINDOW), 0);
        loop {
            window.clear();
            window.extend(stored.by_ref().take(WINDOW));
            let (Some(&(first, _)), Some(&(last, _))) = (window.first(), window.last()) else { break };
            let mut differing = BTreeMap::new();
            for (claims, was_read) in &mut claims {
                while let Some((offset, record)) = claims.next_if(|(offset, _)| *offset <= last) {
                    let near = usize::try_from(offset - first).ok().and_then(|index| window.get(index));
                    let search = || window.get(window.binary_search_by_key(&offset, |(at, _)| *at).ok()?);
                    let Some((_, there)) = near.filter(|(at, _)| *at == offset).or_else(search) else {
                        continue;
                    };
                    compared += 1;
                    if *there != record {
                        differing.insert(offset, (record, *was_read));
                    }
                }
            }
            for (offset, (record, was_read)) in differing {
                let case =
                    Case { since: Instant::START, ..self.case(Kind::Replaced { was_read }, place, record) };
                self.note(case, record, Some(offset));
            }
        }
        self.checked(Guarantee::OffsetMeansOneRecord, compared);
    }

    /// The records that a consumer table has passed, and those that it has not.
    fn read(&mut self, place: Place, log: &FinalLog, table: usize) {
        let (workload, reading) = (self.evidence.workload, &self.evidence.readings[table]);
        let own = &workload.plan.consumers[table];
        if !own.topics.contains(&workload.plan.topics[place.0].name) {
            return;
        }
        let (read, committed) =
            (reading.partitions.get(&place), reading.committed.get(&place).copied().unwrap_or(0));
        let (received_to, processed_to) = read.map_or((0, 0), |read| (read.received_to, read.processed_to));
        let (passed, mut counts) = (processed_to.max(committed), (0, 0));
        for (offset, record) in of_load(log) {
            counts = (counts.0 + u64::from(offset < received_to), counts.1 + u64::from(offset < passed));
            if reading.processed.contains(record) {
                continue;
            }
            let was_reset = read.is_some_and(|read| read.resets.iter().any(|reset| reset.contains(&offset)));
            let mut note =
                |kind| self.note(Case { was_reset, ..self.case(kind, place, record) }, record, Some(offset));
            if offset < received_to && !reading.received.contains(record) {
                note(Kind::Skipped(table));
            }
            if offset >= passed {
                self.findings.waiting[table] += 1;
            } else if own.group.is_some() {
                note(Kind::Unprocessed(table));
            }
        }
        self.checked(Guarantee::NoSkippedRecords, counts.0);
        self.checked(Guarantee::AtLeastOnceProcessing, if own.group.is_some() { counts.1 } else { 0 });
    }
}
