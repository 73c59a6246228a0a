//! `transactions-end`: no transaction stays open for ever.
//!
//! Source: KIP-98, KIP-890. When all is over a reader of committed records gets to the end of every partition, at the latest
//! when the timeout of a forgotten transaction and the time until its coordinator looks have passed, and a marker has been sent
//! again. An open transaction holds up all readers of committed records, and compaction. By then no coordinator has one left
//! that it has not ended, or its producer could never begin another.

use tribunal_engine::offset::Offset;
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use crate::checker::rule::record::writers_of;
use crate::checker::rule::{Reach, Subject};
use crate::checker::{Allowance, Recovery};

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
                    "a transaction is hanging at offset {stable} of {partition}: read_committed consumers cannot reach the end of the log at offset {end}"
                );
                Violation { partition: Some(partition.clone()), offset: Some(*stable), ..Violation::saying(text) }
            });
        }
        for (id, state) in read.into_iter().flat_map(|read| &read.unfinished) {
            let case = Case::Unfinished(id.clone(), state.clone());
            found.add(|| Violation { case, ..Violation::saying(stays_in(id, state)) });
        }
        let checked = read.map_or(0, |_| run.history.transactions.len() as u64);
        found.finding(self.guarantee(), checked, "transactions")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let subject = Subject::new(Reach::Clients, run.end).waiting();
        if let Case::Unfinished(id, _) = &violation.case {
            let tables = run
                .plan
                .writers()
                .map(|writer| writer.name)
                .filter(|table| run.plan.transactional_ids(table).any(|own| own == *id));
            return run.judge(&subject.written_by(tables), || run.stopped_by_a_limit(None));
        }
        let (partition, offset) = violation.partition.as_ref().zip(violation.offset)?;
        run.follows(
            &subject.at(partition, offset..=Offset(i64::MAX)).written_by(writers_of(run.plan, partition)),
        )
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        match run.history.transactions.is_empty() {
            true => "there was no transaction".to_owned(),
            false => "committed records were not read at the end".to_owned(),
        }
    }
}

fn stays_in(id: &str, state: &str) -> String {
    format!("the transaction of {id} is stuck in state {state}, so its producer cannot begin another")
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::Event;
    use tribunal_engine::id::{NodeId, TopicPartition};
    use tribunal_engine::log::directory_of;
    use tribunal_engine::offset::Offset;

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
    fn a_transaction_may_stay_unfinished_if_a_leader_serves_corrupted_records_of_a_log_that_it_needs() {
        // The group writes transactions, and broker 1 leads this log.
        let is_allowed = |topic: &str, index: i32, corrupted: i32| {
            let mut run = TransactionSample::new();
            run.transaction(1, TransactionEnd::Unknown);
            run.committed_are(&[]);
            let sample = &mut run.sample;
            let read = sample.history.committed_read.as_mut().expect("it was read");
            read.unfinished.insert("audit-0".to_owned(), "PrepareCommit".to_owned());
            sample.plan.consumers[0].output.as_mut().expect("it writes").config.transactional_id =
                Some("audit".to_owned());
            let config = &mut sample.plan.cluster.config;
            config.transaction.state_log_num_partitions = 1;
            config.group.offsets_topic_num_partitions = 1;
            let (partition, epoch, isr) =
                (TopicPartition::new(topic, index), LeaderEpoch(2), vec![NodeId(1)]);
            sample.event(3, Event::Recovered { partition: partition.clone(), end: Offset::ZERO });
            sample.event(
                1,
                Event::BecameLeader { partition: partition.clone(), epoch, start: Offset::ZERO, isr },
            );
            sample.rots(corrupted, &format!("{}/0.log", directory_of(&partition)));
            let finding = sample.finish(TransactionsEnd);
            sample.allows(&TransactionsEnd, &finding.violations[0]).is_some()
        };
        assert!(is_allowed("__transaction_state", 0, 1));
        assert!(!is_allowed("__transaction_state", 0, 3), "nobody reads that replica");
        assert!(!is_allowed("__transaction_state", 1, 1), "it is kept in another log");
        assert!(is_allowed("__consumer_offsets", 0, 1));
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
