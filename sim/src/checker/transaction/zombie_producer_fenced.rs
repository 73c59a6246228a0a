//! `zombie-producer-fenced`: who has lost its `transactional.id` to another producer commits nothing more.
//!
//! Source: KIP-98, KIP-360; KAFKA-9600. From the moment at which another client begins a transaction with the id and a higher
//! epoch, no earlier owner is told that a commit succeeded which it asked for later.
//!
//! Why not stricter: what the old owner had asked for before may be answered afterwards. An owner that does not know yet that it
//! has lost the id may begin. A coordinator knows the newest epoch only from its log, and settings may allow that it loses that.

use std::collections::BTreeMap;

use tribunal_engine::id::ProducerId;

use super::super::found::Found;
use super::super::rule::transaction;
use super::super::{Case, Checker, Excuse, Finding, FinishedRun, Violation};
use crate::evidence::history::{Transaction, TransactionEnd};
use crate::scenario::Guarantee;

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

    fn allowed_by(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Excuse> {
        let Case::Zombie(number) = &violation.case else { return None };
        transaction::successor_forgotten(run, *number)
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no two producers shared a transactional.id, and a restarted producer leaves no zombie".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::{ElectionReason, Event};
    use tribunal_engine::id::{NodeId, TopicPartition};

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
    fn an_old_epoch_may_commit_only_if_the_coordinator_lost_the_newer_ones() {
        // The successor commits so many transactions before and after these brokers lose their power. Then the old owner commits.
        let setting = |before: u32, dark: &[i32], after: u32| {
            let mut run = TransactionSample::new();
            run.sample.plan.cluster.config.transaction.state_log_num_partitions = 1;
            let (partition, isr) =
                (TopicPartition::new("__transaction_state", 0), [1, 2, 3].map(NodeId).to_vec());
            let (leader, epoch, reason) = (Some(NodeId(1)), LeaderEpoch(0), ElectionReason::Created);
            run.sample.event(100, Event::LeaderElected { partition, leader, epoch, isr, reason });
            run.transaction(1, TransactionEnd::Committed);
            run.another_producer();
            (0..before).for_each(|_| run.transaction(1, TransactionEnd::Committed));
            for broker in dark {
                run.sample.power_cycle(*broker, 0);
            }
            (0..after).for_each(|_| run.transaction(1, TransactionEnd::Committed));
            let late = Some(run.sample.tick());
            let old = &mut run.sample.history.transactions[0];
            (old.asked, old.ended) = (late, late);
            let finding = run.finish(ZombieProducerFenced);
            run.sample.allows(&ZombieProducerFenced, &finding.violations[0]).map(|excuse| excuse.setting)
        };
        assert_eq!(setting(1, &[1, 2, 3], 0).as_deref(), Some("log.flush.interval.messages (default)"));
        assert_eq!(setting(1, &[1], 0), None, "the others have the epoch");
        assert_eq!(setting(0, &[1, 2, 3], 1), None, "the id was taken over afterwards");
        assert_eq!(setting(1, &[1, 2, 3], 1), None, "the coordinator still knew the successor");
    }
}
