//! A group that waited for the end of a transaction until a fault came. The other rules find their proof at the end of the run: the
//! transaction is still open, or its offsets are still undecided. A fault may end it, as the restart of its producer does. Then it
//! is proof enough that the end may have been lost by that time.

use std::collections::BTreeSet;

use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::{Duration, Instant};

use super::group::{lost_end, not_past_an_open_transaction};
use super::transaction::left_open_unverified;
use super::{Excuse, ROT, broken_disk};
use crate::checker::FinishedRun;
use crate::evidence::view::What;
use crate::scenario::plan::ConsumerPlan;

/// A standstill is judged just before a fault, or ends with the process that the fault takes.
const MOMENT: Duration = Duration::from_millis(10);

impl FinishedRun<'_> {
    /// Excuses that a group stands still until then, if a fault that does more than slow something came in that moment.
    pub(in crate::checker) fn transaction_hung_before_a_later_fault(
        &self,
        table: &ConsumerPlan,
        until: Instant,
    ) -> Option<Excuse> {
        let mut later = self
            .faults
            .iter()
            .filter(|fault| fault.began.is_some_and(|began| (until..=until.after(MOMENT)).contains(&began)));
        later
            .find(|fault| fault.planned(self.plan).is_some_and(|(_, strike)| !strike.action.only_slows()))?;
        lost_end(self, table, until).or_else(|| self.input_may_hang(table, until))
    }

    /// The group reads committed records, and a transaction in its input may have had nobody to end it.
    fn input_may_hang(&self, table: &ConsumerPlan, until: Instant) -> Option<Excuse> {
        let logs = Some(self.logs_of_its_writers(table)).filter(|logs| !logs.is_empty())?;
        let marker_lost = || {
            let mut earlier = self.view.happenings.iter().take_while(|it| it.at <= until);
            earlier.find_map(|it| match &it.what {
                What::Event(Event::TransactionEnded { partition, at, .. })
                    if table.topics.contains(&partition.topic) =>
                {
                    let cuts = &self.partition(partition)?.cuts;
                    cuts.iter().find(|cut| cut.to <= *at && (it.at..=until).contains(&cut.at))?;
                    self.given_up_between(partition, *at, (it.at, until))
                }
                _ => None,
            })
        };
        let lost = left_open_unverified(self.plan)
            .or_else(|| logs.iter().find_map(|log| self.coordinator_lost(log, Instant::START, until)))
            .or_else(|| {
                logs.iter().any(|log| self.followers_wait_at_damage(log, until)).then(|| broken_disk(ROT))
            })
            .or_else(marker_lost)?;
        Some(not_past_an_open_transaction(lost))
    }

    /// The logs of the transactions that a group has to wait for, because it reads only committed records.
    fn logs_of_its_writers(&self, table: &ConsumerPlan) -> Vec<TopicPartition> {
        let all = self.history.transactions.iter().filter(|_| table.config.read_committed);
        let read =
            all.filter(|one| self.producer(one.producer).is_some_and(|it| table.topics.contains(it.topic)));
        let ids: BTreeSet<&str> = read.map(|one| one.id.as_str()).collect();
        ids.into_iter().map(|id| self.log_of_transactions(id)).collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::ProducerId;
    use tribunal_engine::message::Acks;
    use tribunal_engine::variant::TransactionProtocol;

    use super::*;
    use crate::checker::group::sample::GroupSample;
    use crate::evidence::history::{Transaction, TransactionEnd};
    use crate::scenario::Guarantee;

    /// The group stands still from the first second. The only producer has written a transaction.
    fn stands_still(fault: (u64, u64)) -> GroupSample {
        let mut sample = GroupSample::new();
        sample.drop_timeouts();
        sample.life("billing-0", "a");
        sample.high_watermark(1_000, 0, 10);
        let producer = sample.sample.producer(Acks::All);
        sample.sample.history.transactions.push(Transaction {
            id: "checkout".to_owned(),
            owner: (ProducerId(7), 0),
            producer,
            records: 0..0,
            began: Instant::START,
            asked: None,
            ended: Some(Instant::START),
            end: TransactionEnd::Committed,
        });
        sample.has_a_fault(fault);
        sample
    }

    #[test]
    fn a_transaction_that_is_not_open_at_the_end_may_have_hung_only_if_a_fault_came_later() {
        let verdict = |read_committed: bool, verifies: bool, fault: (u64, u64)| {
            let mut run = stands_still(fault).sample;
            run.plan.consumers[0].config.read_committed = read_committed;
            run.plan.protocol.transactions = TransactionProtocol::EpochOfProducer;
            run.plan.cluster.config.transaction.partition_verification_enable = verifies;
            run.judged(Guarantee::GroupsProgress)
        };
        let (early, late) = ((2_000, 3_000), (58_000, 59_000));
        assert_eq!(verdict(true, false, late), "transaction.partition.verification.enable=false");
        assert_eq!(verdict(true, false, early), "Broken", "it would still be open");
        assert_eq!(verdict(true, false, (61_000, 62_000)), "Broken", "the fault came after its end");
        assert_eq!(verdict(true, true, late), "Broken", "nothing lets it hang");
        assert_eq!(verdict(false, false, late), "Broken", "the group reads everything");
    }
}
