//! `transactions-end`: no transaction stays open for ever.
//!
//! Source: KIP-98, KIP-890. When all is over a reader of committed records gets to the end of every partition, at the latest
//! when the timeout of a forgotten transaction and the time until its coordinator looks have passed, and a marker has been sent
//! again. An open transaction holds up all readers of committed records, and compaction. By then no coordinator has one left
//! that it has not ended, or its producer could never begin another.

use super::super::found::Found;
use super::super::rule::transaction;
use super::super::{Checker, Excuse, Finding, FinishedRun, Violation};
use crate::checker::Recovery;
use crate::scenario::Guarantee;

/// The checker.
#[derive(Debug, Default)]
pub struct TransactionsEnd;

impl Checker for TransactionsEnd {
    fn guarantee(&self) -> Guarantee {
        Guarantee::TransactionsEnd
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut found = Found::default();
        let read = run.history.committed_read.as_ref();
        // A cluster that has not come back cannot end anything; that is another guarantee.
        let read = read.filter(|_| !matches!(run.recovery, Recovery::Pending(_)));
        for (partition, (stable, end)) in read.into_iter().flat_map(|read| &read.open) {
            found.add(|| {
                let text = format!(
                    "a transaction is open at offset {stable} of {partition}, and nobody ends it: readers of committed records do not get to the end at {end}"
                );
                Violation { partition: Some(partition.clone()), offset: Some(*stable), ..Violation::saying(text) }
            });
        }
        for (id, state) in read.into_iter().flat_map(|read| &read.unfinished) {
            found.add(|| {
                let text = format!(
                    "the transaction of {id} stays in the state {state}, and nobody ends it: its producer cannot begin another"
                );
                Violation::saying(text)
            });
        }
        let checked = read.map_or(0, |_| run.history.transactions.len() as u64);
        found.finding(self.guarantee(), checked, "transactions")
    }

    fn allowed_by(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Excuse> {
        let (partition, offset) = (violation.partition.as_ref()?, violation.offset?);
        // With the records its end may have been lost.
        transaction::left_open_unverified(run.plan)
            .or_else(|| run.given_up(partition, offset))
            .or_else(|| transaction::stays_open(run, partition, offset))
            .or_else(|| run.quorum_lost())
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        match run.history.transactions.is_empty() {
            true => "there was no transaction".to_owned(),
            false => "committed records were not read at the end".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample::TransactionSample;
    use super::*;
    use crate::evidence::history::TransactionEnd;

    #[test]
    fn a_transaction_has_the_time_that_it_takes_to_send_its_marker_again() {
        let within = |timeout: u64| {
            let mut plan = crate::checker::sample::plan(&[]);
            plan.producers[0].config.transaction_timeout = std::time::Duration::from_secs(timeout);
            plan.transactions_end_within().as_secs()
        };
        assert_eq!(within(3), 30 + 9 + 5, "the request for a marker times out");
        assert_eq!(within(60), 60 + 10 + 9 + 5, "the two waits run side by side");
    }

    #[test]
    fn a_partition_that_cannot_be_read_to_its_end_is_found() {
        let mut sample = TransactionSample::new();
        sample.transaction(3, TransactionEnd::Committed);
        sample.committed_are(&[0, 1, 2]);
        assert_eq!(sample.finish(TransactionsEnd).violated(), 0);
        sample.is_stable_to(1);
        assert_eq!(sample.finish(TransactionsEnd).violated(), 1);
    }

    #[test]
    fn a_transaction_that_its_coordinator_does_not_end_is_found() {
        let mut sample = TransactionSample::new();
        sample.transaction(3, TransactionEnd::Unknown);
        sample.committed_are(&[0, 1, 2]);
        let read = sample.sample.history.committed_read.as_mut().expect("it was read");
        read.unfinished.insert("shop".to_owned(), "PrepareCommit".to_owned());
        assert_eq!(sample.finish(TransactionsEnd).violated(), 1);
    }
}
