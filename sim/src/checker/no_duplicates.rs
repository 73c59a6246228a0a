//! `no-duplicates`: a record that was sent once stands once in the logs.
//!
//! Source: Jepsen's `duplicate` (a value at two offsets of one key); O2, O4. "Sent once" means one call of the
//! client: what the client itself repeats is what this is about.
//!
//! Why not stricter: what is there at the end counts, and what a consumer was given before retention or compaction removed it.
//! A copy that was truncated harmed nobody for good, and a consumer that reads the same offset twice (after a reset) has not met a
//! duplicate in the log. Records with equal content from two calls are two records: values are unique here.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_results::Cause;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::{Alteration, Altered};
use tribunal_scenario::{Guarantee, Plan};

use super::found::Found;
use super::rule::record;
use super::{AllowedBy, Case, Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::evidence::fault::FaultRecord;
use crate::evidence::history::RecordId;

/// A further copy of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Copy {
    /// The record.
    pub record: RecordId,
    /// Where it stands first.
    pub first: (TopicPartition, Offset),
    /// Where it stands again.
    pub again: (TopicPartition, Offset),
}

/// How many records were stored, and every further copy of one.
fn copies(run: &FinishedRun<'_>) -> (u64, Vec<Copy>) {
    let history = run.history;
    let all = || {
        let known = history.final_reads.keys().flat_map(|partition| {
            run.stored_in(partition).map(move |(record, offset)| (record, partition, offset))
        });
        known.filter(|(record, ..)| history.is_load(*record))
    };
    // Only what was not seen exactly once is kept: the places of all records would take a tenth of a run's memory.
    let mut seen: Vec<Vec<u8>> = history.sends.iter().map(|sends| vec![0; sends.len()]).collect();
    for (record, ..) in all() {
        if let Some(times) = times(&mut seen, record) {
            *times = times.saturating_add(1);
        }
    }
    let mut placed: Vec<_> = all().filter(|(record, ..)| times(&mut seen, *record) != Some(&mut 1)).collect();
    placed.sort_unstable();
    let copies = placed.windows(2).filter_map(|pair| match pair {
        [first, again] if first.0 == again.0 => {
            let place = |one: &(RecordId, &TopicPartition, Offset)| (one.1.clone(), one.2);
            Some(Copy { record: first.0, first: place(first), again: place(again) })
        }
        _ => None,
    });
    let copies: Vec<Copy> = copies.collect();
    ((all().count() - copies.len()) as u64, copies)
}

fn times(seen: &mut [Vec<u8>], record: RecordId) -> Option<&mut u8> {
    seen.get_mut(record.producer as usize)?.get_mut(usize::try_from(record.sequence).ok()?)
}

/// What allows that a record is stored again.
pub(super) fn allowance(run: &FinishedRun<'_>, Copy { record, first, again }: &Copy) -> Option<Allowance> {
    let writer = run.producer(record.producer)?;
    if !writer.config.enable_idempotence && record::repeats(writer.config) {
        return Some(without_idempotence().into());
    }
    let between = if first.0 == again.0 { first.1 } else { again.1 }..=again.1;
    let subject = run.written_at(&again.0, between.clone()).written_by([writer.name]);
    run.judge(&subject, || {
        run.producer_forgotten(*record, &again.0, &between)
            .or_else(|| run.resent_in_a_new_epoch(*record, &again.0, &between))
            .or_else(|| split_after_it_was_written(run, *record, &again.0))
            .filter(|_| writer.config.enable_idempotence)
    })
}

/// The size limit of batches was set while the record waited for its response, to less than a batch may have.
fn split_after_it_was_written(
    run: &FinishedRun<'_>,
    record: RecordId,
    partition: &TopicPartition,
) -> Option<AllowedBy> {
    let (send, writer) = (run.history.send(record)?, run.producer(record.producer)?);
    let meanwhile = |fault: &&FaultRecord| {
        fault.ended >= Some(send.invoked) && fault.began <= send.completed.or(Some(run.end))
    };
    run.faults.iter().filter(meanwhile).find_map(|fault| {
        let Action::AlterConfig(Alteration { of, config }) = &fault.planned(run.plan)?.1.action else { return None };
        let name = match of {
            Altered::Topic(topic) => (*topic == partition.topic).then_some("max.message.bytes")?,
            Altered::AllBrokers | Altered::Broker(_) => "message.max.bytes",
        };
        let limit = config.get(name)?.parse().ok().filter(|limit: &usize| *limit < writer.config.batch_size)?;
        Some(AllowedBy::new(
            Cause::setting(name, limit),
            "The limit was lowered between a write and its retry. The leader rejected the retry as too large, and did not \
             recognize the smaller batches into which the producer split it.",
        ))
    })
}

pub(super) fn without_idempotence() -> AllowedBy {
    AllowedBy::new(
        Cause::setting("enable.idempotence", false),
        "Without idempotence, if a request is written but not acknowledged, the retry writes it again.",
    )
}

/// The checker.
#[derive(Debug, Default)]
pub struct NoDuplicates;

impl Checker for NoDuplicates {
    fn guarantee(&self) -> Guarantee {
        Guarantee::NoDuplicates
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let (checked, copies) = copies(run);
        let mut found = Found::default();
        for copy in copies {
            found.add(|| {
                let Copy { record, first, again } = &copy;
                let text = format!(
                    "{record} was sent once but is stored at offset {} of {} and again at offset {} of {}",
                    first.1, first.0, again.1, again.0
                );
                Violation {
                    partition: Some(again.0.clone()),
                    offset: Some(again.1),
                    record: Some(*record),
                    case: Case::Copy(copy),
                    ..Violation::saying(text)
                }
            });
        }
        found.finding(self.guarantee(), checked, "records").undecided_if(run.history.why_unread(|_| true))
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Copy(copy) = &violation.case else { return None };
        allowance(run, copy)
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        record::repeats_unnoticed(plan)
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        match run.history.final_reads.values().all(Vec::is_empty) {
            true => run.unread(),
            false => "no record of a producer was found at the end".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::message::Acks;

    use super::*;
    use crate::checker::sample::Sample;

    fn of_log(log: &[(i64, u32, u64)]) -> Finding {
        Sample::of_two_producers(log).finish(NoDuplicates)
    }

    #[test]
    fn records_that_stand_once_are_held() {
        let finding = of_log(&[(0, 0, 0), (1, 1, 0), (2, 0, 1)]);
        assert_eq!((finding.checked, finding.violated()), (3, 0));
    }

    #[test]
    fn a_record_at_two_offsets_is_found() {
        let finding = of_log(&[(0, 0, 0), (1, 0, 1), (2, 0, 0)]);
        assert_eq!((finding.checked, finding.violated()), (2, 1));
        assert_eq!(finding.violations[0].offset, Some(Offset(2)));
    }

    #[test]
    fn each_further_copy_counts() {
        assert_eq!(of_log(&[(0, 0, 0), (1, 0, 0), (2, 0, 0)]).violated(), 2);
    }

    #[test]
    fn a_record_in_two_partitions_is_found() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        let record = sample.unknown(producer);
        sample.log_is(&[(0, 0, 0)]);
        let other = TopicPartition::new("orders", 1);
        sample.history.final_reads.insert(other, vec![(Offset(4), Some(record))]);
        assert_eq!(sample.finish(NoDuplicates).violated(), 1);
    }

    #[test]
    fn reading_an_offset_twice_is_no_duplicate() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        sample.reader("audit", &[(0, 0, 0), (0, 0, 0)]);
        sample.log_is(&[(0, 0, 0)]);
        assert_eq!(sample.finish(NoDuplicates).violated(), 0);
    }

    #[test]
    fn a_final_read_that_starts_again_finds_no_duplicate() {
        let violated = |offset: i64| {
            let mut sample = Sample::of_two_producers(&[(0, 0, 0), (1, 0, 1)]);
            let first = Some(RecordId { producer: 0, sequence: 0 });
            sample.history.read_at_the_end(sample.partition.clone(), Offset(offset), first);
            sample.finish(NoDuplicates).violated()
        };
        assert_eq!(violated(0), 0);
        assert_eq!(violated(2), 1, "it stands at another offset, too");
    }

    #[test]
    fn records_of_others_are_not_judged() {
        let mut sample = Sample::new();
        sample.log_is(&[]);
        let foreign = vec![(Offset(0), None), (Offset(1), None)];
        sample.history.final_reads.insert(sample.partition.clone(), foreign);
        assert_eq!((sample.finish(NoDuplicates).checked, sample.finish(NoDuplicates).violated()), (0, 0));
    }
}
