//! `zombie-producer-fenced`: who has lost its `transactional.id` to another producer commits nothing more.
//!
//! Source: KIP-98, KIP-360; KAFKA-9600. From the moment at which another client begins a transaction with the id and a higher
//! epoch, no earlier owner is told that a commit succeeded which it asked for later.
//!
//! Why not stricter: what the old owner had asked for before may be answered afterwards. An owner that does not know yet that it
//! has lost the id may begin. A coordinator knows the newest epoch only from its log, and settings may allow that it loses that.

use std::collections::BTreeMap;

use tribunal_engine::id::ProducerId;
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{Transaction, TransactionEnd};

/// The checker.
#[derive(Debug, Default)]
pub struct ZombieProducerFenced;

impl Checker for ZombieProducerFenced {
    fn guarantee(&self) -> Guarantee {
        Guarantee::ZombieProducerFenced
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut by_id: BTreeMap<(&str, ProducerId), Vec<(usize, &Transaction)>> = BTreeMap::new();
        for (number, one) in run.history.transactions.iter().enumerate() {
            by_id.entry((&one.id, one.owner.0)).or_default().push((number, one));
        }
        let seen = super::found(run);
        let is_committed = |one: &Transaction| match one.end {
            TransactionEnd::Committed => true,
            TransactionEnd::Unknown => super::records(one).any(|record| seen.contains_key(&record)),
            TransactionEnd::Open | TransactionEnd::Aborted(_) => false,
        };
        let mut checked = 0;
        let mut found = Found::default();
        // Most ids have one owner and thousands of transactions, which need not be compared with each other.
        by_id.retain(|_, all| all.windows(2).any(|pair| pair[0].1.producer != pair[1].1.producer));
        for transactions in by_id.values() {
            for (number, old) in transactions {
                // Epochs only grow: the coordinator had raised it before the successor could begin.
                let later =
                    transactions.iter().map(|(_, next)| *next).filter(|next| next.owner.1 > old.owner.1);
                let next = later.filter(|next| next.producer != old.producer).min_by_key(|next| next.began);
                let Some(next) = next else { continue };
                checked += 1;
                let asked = old.asked.filter(|_| is_committed(old));
                if asked.is_some_and(|asked| asked > next.began) {
                    found.add(|| {
                        let name = |one: &Transaction| {
                            let info = run.history.producers.get(one.producer as usize);
                            info.map_or_else(String::new, |info| info.name.clone())
                        };
                        let text = format!(
                            "{} committed a transaction as {} after {} had taken over that transactional.id",
                            name(old),
                            old.id,
                            name(next)
                        );
                        Violation { at: old.ended, case: Case::Zombie(*number), ..Violation::saying(text) }
                    });
                }
            }
        }
        found.finding(
            self.guarantee(),
            checked,
            "transactions whose transactional.id another producer took over",
        )
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Zombie(number) = &violation.case else { return None };
        let table = run.producer(run.history.transactions.get(*number)?.producer)?.name;
        run.follows(&Subject::new(Reach::Coordination, violation.at.unwrap_or(run.end)).written_by([table]))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no two producers shared a transactional.id, and a restarted producer leaves no zombie".to_owned()
    }
}

#[cfg(test)]
mod tests {

    use tribunal_engine::id::TopicPartition;

    use super::super::sample::TransactionSample;
    use super::*;

    #[test]
    fn a_commit_that_is_asked_for_after_the_successor_began_is_found() {
        let mut sample = TransactionSample::new();
        sample.transaction(1, TransactionEnd::Committed);
        sample.another_producer();
        sample.transaction(1, TransactionEnd::Committed);
        let finding = sample.finish(ZombieProducerFenced);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
        let late = sample.sample.history.transactions[1].ended;
        sample.sample.history.transactions[0].asked = late;
        assert_eq!(sample.finish(ZombieProducerFenced).violated(), 1);
    }

    #[test]
    fn an_old_epoch_may_commit_only_after_a_permitted_loss_in_the_transaction_log() {
        // A successor commits, a log loses records at this time, and the old owner commits after one second.
        let setting = |topic: &str, lost: u64, by_power: bool| {
            let mut run = TransactionSample::new();
            run.sample.plan.cluster.config.transaction.state_log_num_partitions = 1;
            run.sample.plan.producers[0].config.transactional_id = Some("shop".to_owned());
            run.transaction(1, TransactionEnd::Committed);
            run.another_producer();
            run.transaction(1, TransactionEnd::Committed);
            run.sample.loses(lost, &TopicPartition::new(topic, 0), by_power);
            run.sample.time_is(1_000);
            let late = Some(run.sample.tick());
            let old = &mut run.sample.history.transactions[0];
            (old.asked, old.ended) = (late, late);
            let finding = run.finish(ZombieProducerFenced);
            run.sample
                .allows(&ZombieProducerFenced, &finding.violations[0])
                .map(|allowed_by| allowed_by.listed())
        };
        assert_eq!(
            setting("__transaction_state", 500, true).as_deref(),
            Some("log.flush.interval.messages (default)")
        );
        assert_eq!(setting("__transaction_state", 500, false), None, "nothing permits the loss");
        assert_eq!(setting("__transaction_state", 1_500, true), None, "it came later");
        assert_eq!(setting("orders", 500, true), None, "a topic has no epochs to lose");
    }
}
