//! Holds the topics of a connector against the log and the tables of its database.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_connect::capture::Lsn;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;

use crate::Workload;
use crate::journal::{Content, Journal, Sent};
use crate::log::Key;

type Place = (TopicPartition, Offset);

/// The topics of a connector at the end of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FinalRead {
    /// The stored position when the reading began.
    pub stored: Option<Lsn>,
    /// The offset and the [number](crate::number_of) of each record.
    pub logs: BTreeMap<TopicPartition, Vec<(Offset, usize)>>,
}

/// How a topic differs from its table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// The last record of a key is not the row.
    Stale,
    /// A change before the stored position has no record.
    Missing,
    /// A record of a key comes before that of an earlier change.
    Reordered,
    /// A change has another record.
    Repeated,
}

/// What explains a difference.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// The change was read again, because no position after it was stored.
    Replay,
    /// The producer wrote one record twice, or out of order.
    Retry,
    /// A request of an earlier worker process arrived after those of its successor.
    LateRequest,
}

/// One difference.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    /// What differs.
    pub kind: Kind,
    /// Why, if the journal shows it.
    pub cause: Option<Cause>,
    /// Where the record is, or where it was acknowledged if it is gone.
    pub place: Option<Place>,
    /// What was found, for people.
    pub text: String,
}

/// What a comparison found.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Comparison {
    /// The changes before the stored position.
    pub changes: u64,
    /// The keys that were compared. None are unless all changes are before the stored position.
    pub keys: u64,
    /// Whether all changes are before the stored position.
    pub has_caught_up: bool,
    /// The rows that a second snapshot wrote again.
    pub read_again: u64,
    /// Every difference.
    pub differences: Vec<Difference>,
}

/// All that is known of one key.
#[derive(Default)]
struct History<'a> {
    /// The positions of its changes since the slot was created, each with whether it is before the stored position.
    changes: Vec<(Lsn, bool)>,
    /// Its records in the topic, with their numbers.
    records: Vec<(Place, usize, &'a Sent)>,
    /// Where each of its records was acknowledged.
    acknowledged: Vec<(Content, &'a Place)>,
}

/// `has_snapshot` says whether the topics should have the rows that never changed. `is_trimmed` says whether retention or compaction
/// has removed records, so that a missing change means nothing.
#[must_use]
pub fn compare(
    workload: &Workload,
    journal: &Journal,
    read: &FinalRead,
    has_snapshot: bool,
    is_trimmed: bool,
) -> Comparison {
    let (log, mut keys) = (&journal.log, BTreeMap::<Key, History<'_>>::new());
    for transaction in log.after(log.slot.map_or(log.end, |slot| slot.created_at)) {
        for (change, (key, _)) in
            transaction.changes.iter().flat_map(|change| change.keys().map(move |key| (change, key)))
        {
            keys.entry(key).or_default().changes.push((change.lsn, Some(transaction.end) <= read.stored));
        }
    }
    for (partition, (offset, number)) in
        read.logs.iter().flat_map(|(partition, log)| log.iter().map(move |record| (partition, record)))
    {
        if let Some(sent) = journal.sent.get(*number) {
            keys.entry(sent.key).or_default().records.push(((partition.clone(), *offset), *number, sent));
        }
    }
    for (sent, place) in journal.sent.iter().filter_map(|sent| Some((sent, sent.acknowledged_at.as_ref()?))) {
        keys.entry(sent.key).or_default().acknowledged.push((sent.content, place));
    }
    log.rows.keys().filter(|_| has_snapshot).for_each(|key| _ = keys.entry(*key).or_default());
    let has_caught_up = log.open.is_empty() && read.stored.is_some_and(|stored| log.after(stored).is_empty());
    let mut found = Comparison {
        changes: log.changes_until(read.stored.unwrap_or(0)),
        has_caught_up,
        ..Comparison::default()
    };
    for ((table, id), history) in &keys {
        let mut add = |kind, cause, place: Option<&Place>, text: String| {
            let text = format!("row {id} of {}: {text}", workload.tables[*table].0);
            found.differences.push(Difference { kind, cause, place: place.cloned(), text });
        };
        history.check_changes(is_trimmed, &mut add);
        if has_caught_up {
            history.check_last(log.rows.get(&(*table, *id)).copied(), &mut add);
            found.keys += 1;
        }
        let reads: BTreeSet<usize> = history
            .records
            .iter()
            .filter(|(.., sent)| matches!(sent.content, Content::Read(_)))
            .map(|(_, number, _)| *number)
            .collect();
        found.read_again += reads.len().saturating_sub(1) as u64;
    }
    found
}

impl History<'_> {
    /// Why its records are not in the order in which they were sent, if they are not.
    fn disorder(&self) -> Option<Cause> {
        let causes = self.records.windows(2).filter(|pair| pair[1].1 <= pair[0].1);
        causes
            .map(|pair| if pair[0].2.start == pair[1].2.start { Cause::Retry } else { Cause::LateRequest })
            .next_back()
    }

    /// Counted from 1.
    fn ordinal(&self, lsn: Lsn) -> usize {
        self.changes.partition_point(|(own, _)| *own <= lsn)
    }

    fn check_changes(
        &self,
        is_trimmed: bool,
        add: &mut impl FnMut(Kind, Option<Cause>, Option<&Place>, String),
    ) {
        // A row is locked while it is changed, so the positions of its changes ascend.
        let changes = || {
            self.records.iter().filter_map(|(place, number, sent)| match sent.content {
                Content::Change(lsn, _) => Some((lsn, place, *number, sent.was_stored)),
                Content::Read(_) | Content::Tombstone => None,
            })
        };
        let present: BTreeSet<Lsn> = changes().map(|(lsn, ..)| lsn).collect();
        for (lsn, _) in
            self.changes.iter().filter(|(lsn, is_due)| *is_due && !is_trimmed && !present.contains(lsn))
        {
            let acknowledged = self
                .acknowledged
                .iter()
                .rfind(|(content, _)| matches!(content, Content::Change(own, _) if own == lsn));
            let fate = if acknowledged.is_some() {
                "was acknowledged, but is not in the topic"
            } else {
                "never reached the topic"
            };
            let text = format!(
                "change {} of {} {fate}, and the stored position is past it",
                self.ordinal(*lsn),
                self.changes.len()
            );
            add(Kind::Missing, None, acknowledged.map(|(_, place)| *place), text);
        }
        let (mut seen, mut numbers) = (BTreeSet::new(), BTreeSet::new());
        // A replay may begin again at any earlier change, but must not leave one out.
        let mut previous = if is_trimmed { Lsn::MAX } else { 0 };
        for (lsn, place, number, was_stored) in changes() {
            if let Some(skipped) = present.range(previous.min(lsn)..lsn).find(|skipped| **skipped != previous)
            {
                let text = format!(
                    "change {} comes where change {} is due",
                    self.ordinal(lsn),
                    self.ordinal(*skipped)
                );
                add(Kind::Reordered, self.disorder(), Some(place), text);
            }
            let is_same_record = !numbers.insert(number);
            if !seen.insert(lsn) {
                let cause =
                    if is_same_record { Some(Cause::Retry) } else { (!was_stored).then_some(Cause::Replay) };
                let how = if cause.is_none() { ", although a position after it was stored" } else { "" };
                add(
                    Kind::Repeated,
                    cause,
                    Some(place),
                    format!("change {} is in the topic again{how}", self.ordinal(lsn)),
                );
            }
            previous = lsn;
        }
    }

    fn check_last(
        &self,
        row: Option<Lsn>,
        add: &mut impl FnMut(Kind, Option<Cause>, Option<&Place>, String),
    ) {
        let version = |content: Content| match content {
            Content::Read(version) | Content::Change(version, true) => Some(version),
            Content::Change(_, false) | Content::Tombstone => None,
        };
        let last = self.records.last();
        let in_topic = last.and_then(|(.., sent)| version(sent.content));
        if in_topic != row {
            let state = |version: Option<Lsn>| match version.map(|lsn| self.ordinal(lsn)) {
                None => "no such row".to_owned(),
                Some(0) => "it unchanged".to_owned(),
                Some(ordinal) => format!("it as of change {ordinal}"),
            };
            let acknowledged = self
                .acknowledged
                .iter()
                .rfind(|(content, _)| version(*content) == row)
                .map(|(_, place)| *place);
            let text = format!("the table has {}, but the topic has {}", state(row), state(in_topic));
            add(Kind::Stale, self.disorder(), acknowledged.or(last.map(|(place, ..)| place)), text);
        }
    }
}
