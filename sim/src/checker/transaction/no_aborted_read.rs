//! `no-aborted-read`: whoever reads committed records gets no record of a transaction that is open or aborted.
//!
//! Source: KIP-98; Jepsen's aborted read (G1a) and intermediate read. Every record that a consumer with
//! `isolation.level=read_committed` was given, at any time, is found again by a reader of committed records when all is
//! over, and its producer had asked for the commit before. One that has been lost since counts only if it is certain that its
//! transaction was not committed.
//!
//! Consumers that read everything (`isolation.level=read_uncommitted`, Kafka's default) are given records of aborted transactions,
//! and nothing promises them anything else.
//!
//! Why not stricter: between the request for a commit and its answer a record may be read: it is decided by then.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_scenario::{Guarantee, Plan};

use super::super::found::Found;
use super::super::{AllowedBy, Case, Checker, Finding, FinishedRun, Violation};
use super::{Torn, counts};
use crate::checker::Allowance;
use crate::evidence::history::{RecordId, TransactionEnd};

/// The checker.
#[derive(Debug, Default)]
pub struct NoAbortedRead;

/// A record that somebody was given.
struct Sight<'a> {
    /// Committed records only are what he asks for.
    committed: bool,
    reader: &'a str,
    at: Instant,
    partition: &'a TopicPartition,
    offset: Offset,
    record: RecordId,
}

fn sights<'a>(run: &FinishedRun<'a>) -> Vec<Sight<'a>> {
    let committed = |name: &str| {
        let mut tables = run.plan.consumers.iter();
        tables.any(|table| table.name == name && table.config.read_committed)
    };
    let readers = run.history.readers.iter().flat_map(|reader| {
        let committed = committed(&reader.name);
        reader.reads.iter().filter_map(move |read| {
            let partition = reader.partitions.get(read.partition as usize)?;
            let (at, offset) = (read.at, read.offset);
            Some(Sight { committed, reader: &reader.name, at, partition, offset, record: read.record? })
        })
    });
    let groups = run.plan.consumers.iter();
    let groups = groups.filter_map(|table| Some((table.config.read_committed, table.group.as_ref()?)));
    let lives = groups.flat_map(|(committed, group)| {
        let own = run.history.members.iter().filter(|life| life.group == group.id);
        own.map(move |life| (committed, life))
    });
    let members = lives.flat_map(|(committed, life)| {
        life.deliveries.iter().filter_map(move |given| {
            let partition = life.partition(given.partition)?;
            let (at, offset) = (given.at, given.offset);
            Some(Sight { committed, reader: &life.name, at, partition, offset, record: given.record? })
        })
    });
    readers.chain(members).collect()
}

impl Checker for NoAbortedRead {
    fn guarantee(&self) -> Guarantee {
        Guarantee::NoAbortedRead
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut checked = 0;
        let mut found = Found::default();
        let left = LazyCell::new(|| {
            let logs = run.history.final_reads.iter();
            let records = logs.flat_map(|(partition, log)| log.iter().map(move |held| (partition, *held)));
            records.collect::<BTreeSet<_>>()
        });
        for sight in sights(run) {
            let Some((number, one)) = run.transaction_of(sight.record) else { continue };
            checked += 1;
            let is_early = one.asked.is_none_or(|asked| sight.at < asked);
            let is_there = counts(run, sight.record, sight.partition, sight.offset);
            let may_count = matches!(one.end, TransactionEnd::Committed | TransactionEnd::Unknown);
            let is_lost = || {
                !left.contains(&(sight.partition, (sight.offset, Some(sight.record))))
                    && !run.stood_until_cleaned(sight.record, sight.partition, sight.offset)
            };
            let why = match (is_there, is_early) {
                (Some(false), _) if !(may_count && is_lost()) => {
                    "belongs to a transaction that is not committed"
                }
                (Some(_), true) if sight.committed => {
                    "was delivered before its producer requested the commit"
                }
                _ => continue,
            };
            found.add(|| {
                let Sight { committed, reader, at, partition, offset, record } = &sight;
                let reads = if *committed { "read_committed" } else { "read_uncommitted" };
                let text = format!("{reader} uses {reads} and received {record} at offset {offset} of {partition}, which {why}");
                let place = ((*partition).clone(), *offset);
                Violation {
                    at: Some(*at),
                    partition: Some((*partition).clone()),
                    offset: Some(*offset),
                    record: Some(*record),
                    case: Case::Torn(Torn {
                        place,
                        reads_all: !committed,
                        is_missing: false,
                        transaction: number,
                        counted: None,
                    }),
                    ..Violation::saying(text)
                }
            });
        }
        found.finding(self.guarantee(), checked, "reads of transactional records")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Torn(torn) = &violation.case else { return None };
        if torn.reads_all {
            let why = "By default, consumers also read records of open and aborted transactions.";
            return Some(AllowedBy::new(Cause::setting("isolation.level", "read_uncommitted"), why).into());
        }
        // If it was delivered before its producer asked for the commit, no later harm explains that.
        let (one, given) = (run.history.transactions.get(torn.transaction)?, violation.at?);
        let subject = torn.subject(run)?.not_before(given);
        run.follows(&if one.asked.is_none_or(|asked| given < asked) {
            subject.certain_by(given)
        } else {
            subject
        })
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        let in_transactions = |topic: &TopicName| {
            plan.writers().any(|writer| writer.topic == topic && writer.config.transactional_id.is_some())
        };
        let reads_all = plan
            .consumers
            .iter()
            .filter(|table| !table.config.read_committed)
            .flat_map(|table| &table.topics);
        let mut reads_all = reads_all.filter(|topic| in_transactions(topic));
        reads_all.next().map(|_| Cause::setting("isolation.level", "read_uncommitted"))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no consumer received a transactional record".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample::TransactionSample;
    use super::*;

    /// How often the guarantee is violated if `audit` reads all three records of a transaction at this second.
    fn violated(end: TransactionEnd, seen: &[i64], second: u64) -> u64 {
        let mut sample = TransactionSample::new();
        sample.transaction(3, end);
        sample.committed_are(seen);
        sample.audit_reads(&[0, 1, 2], second);
        sample.finish(NoAbortedRead).violated()
    }

    #[test]
    fn records_of_committed_transactions_may_be_read() {
        assert_eq!(violated(TransactionEnd::Committed, &[0, 1, 2], 40), 0);
    }

    #[test]
    fn each_record_of_an_aborted_one_counts() {
        assert_eq!(violated(TransactionEnd::Aborted(None), &[], 40), 3);
    }

    #[test]
    fn a_committed_record_that_is_lost_later_was_no_aborted_read() {
        assert_eq!(violated(TransactionEnd::Committed, &[], 40), 0);
        assert_eq!(violated(TransactionEnd::Unknown, &[], 40), 0);
        assert_eq!(violated(TransactionEnd::Committed, &[], 0), 3, "it was read too early all the same");
    }

    #[test]
    fn a_record_that_is_there_and_does_not_count_was_one_whatever_its_producer_was_told() {
        let mut sample = TransactionSample::new();
        sample.transaction(1, TransactionEnd::Committed);
        sample.sample.log_is(&[(0, 0, 0)]);
        sample.committed_are(&[]);
        sample.audit_reads(&[0], 40);
        assert_eq!(sample.finish(NoAbortedRead).violated(), 1);
    }

    #[test]
    fn who_reads_everything_gets_what_is_aborted_and_a_setting_says_so() {
        let mut sample = TransactionSample::new();
        sample.sample.plan.consumers.iter_mut().for_each(|table| table.config.read_committed = false);
        sample.transaction(3, TransactionEnd::Aborted(None));
        sample.committed_are(&[]);
        sample.audit_reads(&[0, 1, 2], 40);
        let finding = sample.finish(NoAbortedRead);
        assert_eq!(finding.violated(), 3);
        let allowed_by = sample.sample.allows(&NoAbortedRead, &finding.violations[0]).expect("it is allowed");
        assert_eq!(allowed_by.listed(), "isolation.level=read_uncommitted");
    }

    #[test]
    fn nobody_may_read_what_is_not_to_be_committed_yet() {
        assert_eq!(violated(TransactionEnd::Committed, &[0, 1, 2], 0), 3);
    }
}
