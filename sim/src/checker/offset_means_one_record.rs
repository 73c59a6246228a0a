//! `offset-means-one-record`: an offset of a partition stands for one record, whoever looks and whenever.
//!
//! Source: Jepsen's `inconsistent-offsets` (J1), W10 ConsistentRead, D10. Every read of every reader counts, also
//! of one that failed later ("pollers are always supposed to emit safe data"), the final read, and the offset of
//! every acknowledgement.
//!
//! Two kinds are told apart, because they weigh differently: two readers who found different records (J1p), and an
//! acknowledgement whose offset holds another record (J1s), which is what a lost record leaves when its offset is
//! used again. In a violation of the second kind `record` is the acknowledged record; in the first it is none.
//!
//! Why not stricter: an acknowledged offset that nobody could read is no disagreement (it may be a gap or a loss),
//! and acknowledgements without an offset (acks=0) say nothing. Offsets seen once are not counted as checked.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;

use super::found::Found;
use super::rule::record;
use super::{Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{History, RecordId};
use crate::evidence::view::Acknowledgement;
use crate::ledger::Harm;

/// Who said that a record is at an offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Witness<'a> {
    Acknowledgement,
    /// With the leader epoch of the batch that it got.
    Reader(&'a str, LeaderEpoch),
    FinalReader,
}

impl Witness<'_> {
    fn name(self) -> String {
        match self {
            Witness::Acknowledgement => "the acknowledgment".to_owned(),
            Witness::Reader(name, _) => format!("consumer {name}"),
            Witness::FinalReader => "the final read".to_owned(),
        }
    }
}

/// A record seen at an offset.
#[derive(Clone, Copy, Debug)]
struct Sighting<'a> {
    offset: Offset,
    record: Option<RecordId>,
    at: Option<Instant>,
    witness: Witness<'a>,
}

/// An offset that stood for two records.
#[derive(Clone, Debug)]
struct Disagreement {
    /// Where.
    partition: TopicPartition,
    /// The offset.
    offset: Offset,
    /// When the second record was seen, or the acknowledgement came.
    at: Option<Instant>,
    /// The acknowledged record whose place holds another; none if two readers disagree.
    acknowledged: Option<RecordId>,
    /// The sentence.
    text: String,
}

/// How many offsets were seen more than once, and every disagreement about one.
fn disagreements(run: &FinishedRun<'_>) -> (u64, Vec<Disagreement>) {
    let history = run.history;
    let (mut checked, doubtful) = sift(history);
    if doubtful.is_empty() {
        return (checked, Vec::new());
    }
    let mut kept: BTreeMap<&TopicPartition, Vec<Sighting<'_>>> = BTreeMap::new();
    for (partition, sighting) in sightings(history).chain(final_sightings(history)) {
        if doubtful.contains(&(partition, sighting.offset)) {
            kept.entry(partition).or_default().push(sighting);
        }
    }
    let mut disagreements = Vec::new();
    for (partition, mut sightings) in kept {
        sightings.sort_by_key(|sighting| sighting.offset);
        for group in sightings.chunk_by(|a, b| a.offset == b.offset) {
            if group.len() > 1 {
                checked += 1;
                compare(run, partition, group, &mut disagreements);
            }
        }
    }
    (checked, disagreements)
}

/// How many offsets of the final read all other witnesses confirm, and the offsets that need a closer look. Keeping every sighting
/// would take more memory than the run itself.
fn sift(history: &History) -> (u64, BTreeSet<(&TopicPartition, Offset)>) {
    let (mut finals, mut doubtful) = (BTreeMap::new(), BTreeSet::new());
    for (partition, records) in &history.final_reads {
        if records.is_sorted_by(|one, next| one.0 < next.0) {
            finals.insert(partition, (records, vec![false; records.len()]));
        } else {
            doubtful.extend(records.iter().map(|(offset, _)| (partition, *offset)));
        }
    }
    for (partition, Sighting { offset, record, .. }) in sightings(history) {
        let confirmed = finals.get_mut(partition).and_then(|(records, confirmed)| {
            // In a log without gaps the offset tells the place.
            let guess = usize::try_from(offset.0.saturating_sub(records.first()?.0.0)).ok();
            let place = guess.filter(|place| records.get(*place) == Some(&(offset, record)));
            confirmed.get_mut(place.or_else(|| records.binary_search(&(offset, record)).ok())?)
        });
        match confirmed {
            Some(confirmed) => *confirmed = true,
            None => drop(doubtful.insert((partition, offset))),
        }
    }
    let agreed = finals.iter().map(|(partition, (records, confirmed))| {
        let all = records.iter().zip(confirmed);
        all.filter(|((offset, _), confirmed)| **confirmed && !doubtful.contains(&(*partition, *offset)))
            .count() as u64
    });
    (agreed.sum(), doubtful)
}

/// What acknowledgements and readers say.
fn sightings(history: &History) -> impl Iterator<Item = (&TopicPartition, Sighting<'_>)> {
    let acks = history.sends.iter().flatten().filter_map(|send| {
        let (partition, offset) = send.acknowledged()?;
        let (record, at, witness) = (Some(send.record), send.completed, Witness::Acknowledgement);
        Some((partition, Sighting { offset: offset?, record, at, witness }))
    });
    let reads = history.readers.iter().flat_map(|reader| {
        reader.reads.iter().filter_map(|read| {
            let (offset, record, at, witness) =
                (read.offset, read.record, Some(read.at), Witness::Reader(&reader.name, read.leader_epoch));
            Some((reader.partitions.get(read.partition as usize)?, Sighting { offset, record, at, witness }))
        })
    });
    acks.chain(reads)
}

fn final_sightings(history: &History) -> impl Iterator<Item = (&TopicPartition, Sighting<'_>)> {
    history.final_reads.iter().flat_map(|(partition, records)| {
        let witness = Witness::FinalReader;
        records
            .iter()
            .map(move |&(offset, record)| (partition, Sighting { offset, record, at: None, witness }))
    })
}

fn compare(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    group: &[Sighting<'_>],
    disagreements: &mut Vec<Disagreement>,
) {
    if group.windows(2).all(|pair| pair[0].record == pair[1].record) {
        return;
    }
    let (acks, mut reads): (Vec<Sighting<'_>>, Vec<Sighting<'_>>) =
        group.iter().partition(|sighting| sighting.witness == Witness::Acknowledgement);
    // They come reader by reader, and a disagreement has the time of the later one.
    reads.sort_by_key(|read| read.at.unwrap_or(run.end));
    let mut distinct: Vec<Sighting<'_>> = Vec::new();
    for read in &reads {
        if distinct.iter().all(|known| known.record != read.record) {
            distinct.push(*read);
        }
    }
    let mut report = |acknowledged, one: &Sighting<'_>, other: &Sighting<'_>| {
        let text = format!(
            "offset {} of {partition}: {} says {}, {} says {}",
            one.offset,
            one.witness.name(),
            name_of(one.record),
            other.witness.name(),
            name_of(other.record)
        );
        let at = if acknowledged { one.at } else { other.at.and(other.at.max(one.at)) };
        let acknowledged = one.record.filter(|_| acknowledged);
        disagreements.push(Disagreement {
            partition: partition.clone(),
            offset: one.offset,
            at,
            acknowledged,
            text,
        });
    };
    for pair in distinct.windows(2) {
        if let [one, other] = pair {
            report(false, one, other);
        }
    }
    // What was seen last is the measure: an offset that was given up is used again later. The final read has no time.
    let last_read = reads.last();
    // A client that stood still hears late of an old acknowledgement. So those of the brokers count: all that it may have got.
    let of_brokers = |ack: &Sighting<'_>| {
        let (send, offset) = (ack.record.and_then(|record| run.history.send(record)), ack.offset);
        send.into_iter().flat_map(move |send| run.acknowledgements(partition, offset, send))
    };
    let given = |ack: &Sighting<'_>| {
        let times = || of_brokers(ack).map(|it| it.at);
        (times().next().or(ack.at), times().last())
    };
    // But a deposed leader may acknowledge an offset, or show it to a reader, long after its successor has used it again.
    let epochs = |ack: &Sighting<'_>| {
        let epochs = || of_brokers(ack).map(|it| it.epoch);
        (epochs().min(), epochs().max())
    };
    let counts =
        |ack: &Sighting<'_>| !ack.record.is_some_and(|it| never_counted(run, partition, ack.offset, it));
    // In a cluster that has not recovered, a log may be given up and written anew even after the final read.
    let follows_the_final_read = |ack: &Sighting<'_>| {
        let there =
            run.partition(partition).and_then(|state| state.legitimate_leader()?.1.batch_at(ack.offset));
        run.history.final_read_began.is_some_and(|began| Some(began) < given(ack).0)
            && there.is_some_and(|batch| Some(batch.epoch) == epochs(ack).1)
    };
    let later = |ack: &&Sighting<'_>| {
        last_read.is_none_or(|read| {
            let Witness::Reader(_, old) = read.witness else { return follows_the_final_read(ack) };
            read.at < given(ack).0
                || epochs(ack)
                    .1
                    .is_some_and(|new| old < new && run.left_behind(partition, ack.offset, old).is_some())
        })
    };
    let newest = acks.iter().max_by_key(|ack| (counts(ack), epochs(ack), given(ack), ack.at));
    let newest = newest.filter(|ack| later(ack) && (last_read.is_none() || counts(ack)));
    let Some(measure) = newest.or(last_read) else { return };
    if let Some(read) = last_read.filter(|read| read.record != measure.record) {
        report(false, read, measure);
    }
    for ack in &acks {
        if ack.record != measure.record && distinct.iter().all(|read| read.record != ack.record) {
            report(true, ack, measure);
        }
    }
}

/// Whether a record was acknowledged at an offset that it never had in the committed log: its leader gave it up before it was
/// committed, or took it for the retry of an older one.
fn never_counted(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
    record: RecordId,
) -> bool {
    let Some(send) = run.history.send(record) else { return false };
    let is_older = |given: &Acknowledgement| {
        run.append_of(partition, offset, given).is_some_and(|batch| batch.at < send.invoked)
    };
    run.takers(partition, Some(offset), send).iter().any(|entry| matches!(entry.harm, Harm::Dropped(_)))
        || run.acknowledgements(partition, offset, send).next().is_some_and(is_older)
}

fn name_of(record: Option<RecordId>) -> String {
    record.map_or_else(|| "an unrecognized record".to_owned(), |record| record.to_string())
}

/// The checker.
#[derive(Debug, Default)]
pub struct OffsetMeansOneRecord;

impl Checker for OffsetMeansOneRecord {
    fn guarantee(&self) -> Guarantee {
        Guarantee::OffsetMeansOneRecord
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let (checked, disagreements) = disagreements(run);
        let mut found = Found::default();
        for Disagreement { partition, offset, at, acknowledged, text } in disagreements {
            found.add(|| Violation {
                at,
                partition: Some(partition),
                offset: Some(offset),
                record: acknowledged,
                ..Violation::saying(text)
            });
        }
        found.finding(self.guarantee(), checked, "offsets seen more than once")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let (partition, offset) = (violation.partition.as_ref()?, violation.offset?);
        let subject = |by| {
            Subject::new(Reach::Records, by)
                .at(partition, offset..=offset)
                .written_by(record::writers_of(run.plan, partition))
        };
        match violation.record.and_then(|record| run.history.send(record)) {
            // Readers see only what is committed: it must have been given up, and the offset used again.
            None => run.follows(&subject(violation.at.unwrap_or(run.end))),
            Some(send) => record::taken(run, send)
                .or_else(|| run.follows(&subject(run.end)).filter(|_| !record::is_forbidden(run, send))),
        }
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no offset was seen more than once in acknowledgments and reads".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::message::Acks;

    use super::*;
    use crate::checker::sample::Sample;

    fn finding(sample: &Sample) -> Finding {
        sample.finish(OffsetMeansOneRecord)
    }

    #[test]
    fn acknowledgement_reader_and_final_read_that_agree_are_held() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        sample.reader("audit", &[(0, 0, 0)]);
        sample.log_is(&[(0, 0, 0)]);
        assert_eq!((finding(&sample).checked, finding(&sample).violated()), (1, 0));
    }

    #[test]
    fn two_readers_who_disagree_are_found_and_name_no_acknowledged_record() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.unknown(producer);
        sample.unknown(producer);
        sample.reader("audit", &[(0, 0, 0)]);
        sample.log_is(&[(0, 0, 1)]);
        let finding = finding(&sample);
        assert_eq!((finding.violated(), finding.violations[0].record), (1, None));
        assert!(finding.violations[0].text.contains("consumer audit says p0#0, the final read says p0#1"));
    }

    #[test]
    fn an_acknowledged_offset_that_holds_another_record_is_found() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::Leader);
        let lost = sample.acked(producer, 0);
        sample.acked(producer, 0);
        sample.log_is(&[(0, 0, 1)]);
        let finding = finding(&sample);
        assert_eq!((finding.violated(), finding.violations[0].record), (1, Some(lost)));
    }

    #[test]
    fn two_acknowledgements_of_one_offset_are_found_without_any_reader() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::Leader);
        sample.acked(producer, 5);
        sample.acked(producer, 5);
        assert_eq!(finding(&sample).violated(), 1);
    }

    #[test]
    fn an_acknowledged_offset_that_nobody_reads_is_no_disagreement() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::Leader);
        sample.acked(producer, 5);
        sample.log_is(&[(0, 0, 0)]);
        assert_eq!((finding(&sample).checked, finding(&sample).violated()), (0, 0));
    }

    #[test]
    fn an_offset_that_is_used_again_after_a_read_is_found_and_names_no_acknowledged_record() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        sample.reader("audit", &[(0, 0, 0)]);
        for _ in 0..1_000 {
            sample.tick();
        }
        sample.acked(producer, 0);
        let finding = finding(&sample);
        assert_eq!((finding.violated(), finding.violations[0].record), (1, None));
    }

    #[test]
    fn an_acknowledgement_without_offset_says_nothing() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::None);
        sample.acked_without_offset(producer);
        sample.reader("audit", &[(0, 0, 0)]);
        sample.log_is(&[(0, 0, 0)]);
        assert_eq!(finding(&sample).violated(), 0);
    }
}
