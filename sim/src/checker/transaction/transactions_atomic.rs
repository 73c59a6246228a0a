//! `transactions-atomic`: all records of a transaction count, or none, as its producer was told.
//!
//! Source: KIP-98. A reader of committed records, when all is over, finds every record of a transaction whose commit was
//! acknowledged, and none of one that was aborted, or whose producer died before it asked for a commit. Where the producer
//! heard nothing, it finds all or none. That includes the records that were never acknowledged: a producer must not commit without them.
//!
//! Why not stricter: Kafka promises it for the end, not for a moment: the partitions of a transaction are told one after the
//! other. Records that were lost from the log are no matter of transactions if a setting allows their loss.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_scenario::Guarantee;

use super::super::found::Found;
use super::super::rule::record;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use super::{Torn, counts, written};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{Send, SendOutcome, Transaction, TransactionEnd};

/// The checker.
#[derive(Debug, Default)]
pub struct TransactionsAtomic;

impl Checker for TransactionsAtomic {
    fn guarantee(&self) -> Guarantee {
        Guarantee::TransactionsAtomic
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let mut checked = 0;
        let mut found = Found::default();
        let seen = super::found(run);
        for (number, one) in run.history.transactions.iter().enumerate() {
            let known = written(run, one).filter_map(|(send, partition, offset)| {
                // Compaction may be why a record is missing, but not why one is read.
                let is_read = seen.get(&send.record) == Some(&(partition, offset));
                Some((send, partition, offset, is_read || counts(run, send.record, partition, offset)?))
            });
            let mut known: Vec<_> = known.collect();
            // Also what was not acknowledged may be there.
            known.extend(super::records(one).filter_map(|record| {
                let send = run.history.send(record).filter(|send| send.acknowledged().is_none())?;
                let (partition, offset) = *seen.get(&record)?;
                Some((send, partition, offset, true))
            }));
            // If its producer heard nothing, a record that is there shows that it was committed.
            let counted = known.iter().find(|(.., is_there)| *is_there && one.end == TransactionEnd::Unknown);
            let wanted = one.end == TransactionEnd::Committed || counted.is_some();
            let sends = super::records(one).filter_map(|record| run.history.send(record));
            let absent = sends
                .filter(|send| wanted && send.acknowledged().is_none() && !seen.contains_key(&send.record));
            let absent: Vec<&Send> = absent.filter(|send| would_be_seen(run, send)).collect();
            checked += u64::from(!known.is_empty() || !absent.is_empty());
            for send in absent {
                let text = format!(
                    "{} was sent in the transaction and is missing for read_committed consumers: {}",
                    send.record,
                    told(one)
                );
                found.add(|| Violation {
                    at: one.ended.or(one.asked),
                    record: Some(send.record),
                    ..Violation::saying(text)
                });
            }
            for (send, partition, offset, _) in known.iter().filter(|(.., is_there)| *is_there != wanted) {
                found.add(|| {
                    let text = format!(
                        "{} at offset {offset} of {partition} {}: {}",
                        send.record,
                        if wanted {
                            "is missing for read_committed consumers"
                        } else {
                            "is visible to read_committed consumers"
                        },
                        told(one)
                    );
                    let place = ((*partition).clone(), *offset);
                    let counted = counted.map(|(_, partition, offset, _)| ((*partition).clone(), *offset));
                    let torn =
                        Torn { place, reads_all: false, is_missing: wanted, transaction: number, counted };
                    Violation {
                        at: one.ended.or(one.asked),
                        partition: Some((*partition).clone()),
                        offset: Some(*offset),
                        record: Some(send.record),
                        case: Case::Torn(torn),
                        ..Violation::saying(text)
                    }
                });
            }
        }
        found.finding(self.guarantee(), checked, "transactions").undecided_if(super::why_unread(run))
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let send = run.history.send(violation.record?)?;
        let Case::Torn(torn) = &violation.case else {
            // Nobody knows where the record was, or until when.
            let subject =
                Subject::new(Reach::Clients, run.end).written_by([run.producer(send.record.producer)?.name]);
            return run
                .follows(&subject.of_producer(send.record.producer))
                .filter(|_| !matches!(send.outcome, SendOutcome::Failed(_)));
        };
        let (partition, offset) = (&torn.place.0, torn.place.1);

        if run.must_count(send.record, partition, offset) == Some(torn.is_missing) {
            // The log has what the producer was told, so no loss explains it.
            return run.follows(&Subject::new(Reach::Present, run.end).within(partition));
        }
        record::taken(run, send).or_else(|| run.follows(&torn.subject(run)?))
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        match run.history.has_committed_read() {
            true if run.history.transactions.iter().any(|one| written(run, one).next().is_some()) => {
                "all transactional records were lost, removed, or blocked by an open transaction".to_owned()
            }
            true => "no transactional record was acknowledged".to_owned(),
            false => "committed records were not read at the end".to_owned(),
        }
    }
}

/// Whether the final read would have found an unacknowledged record of a committed transaction, or it was never written for certain.
fn would_be_seen(run: &FinishedRun<'_>, send: &Send) -> bool {
    let Some((read, writer)) = run.history.committed_read.as_ref().zip(run.producer(send.record.producer))
    else {
        return false;
    };
    let may_hold = |name: &TopicPartition| {
        name.topic == *writer.topic && send.placed.is_none_or(|placed| placed == name.partition)
    };
    let mut partitions = run.view.partitions.iter().filter(|(name, _)| may_hold(name));
    matches!(send.outcome, SendOutcome::Failed(_))
        || partitions.all(|(name, state)| {
            state.whole_from() == Offset::ZERO
                && read.stable.contains_key(name)
                && !read.open.contains_key(name)
        })
}

/// What the producer knows of the end of its transaction.
fn told(one: &Transaction) -> String {
    let id = &one.id;
    match &one.end {
        TransactionEnd::Committed => format!("{id} was told that its transaction was committed"),
        TransactionEnd::Aborted(None) => format!("{id} aborted the transaction"),
        TransactionEnd::Aborted(Some(why)) => {
            format!("{id} was told that its transaction cannot be committed ({why})")
        }
        TransactionEnd::Open => format!("{id} never requested a commit"),
        TransactionEnd::Unknown => {
            format!(
                "{id} does not know whether its transaction was committed, but another record of that transaction is visible"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::evidence::history::SendFailure;
    use crate::evidence::view::ClusterEventKind;
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::error::ErrorCode;
    use tribunal_engine::event::{BatchId, Event};
    use tribunal_engine::id::ProducerId;
    use tribunal_engine::offset::Offset;

    use super::super::sample::TransactionSample;
    use super::*;

    fn violated(end: TransactionEnd, seen: &[i64]) -> u64 {
        let mut sample = TransactionSample::new();
        sample.transaction(3, end);
        sample.committed_are(seen);
        sample.finish(TransactionsAtomic).violated()
    }

    #[test]
    fn what_was_told_is_held_against_what_is_read() {
        assert_eq!(violated(TransactionEnd::Committed, &[0, 1, 2]), 0);
        assert_eq!(violated(TransactionEnd::Committed, &[0, 2]), 1);
        assert_eq!(violated(TransactionEnd::Aborted(None), &[]), 0);
        assert_eq!(violated(TransactionEnd::Aborted(None), &[1]), 1);
        assert_eq!(violated(TransactionEnd::Open, &[0, 1, 2]), 3);
    }

    #[test]
    fn a_committed_transaction_contains_the_records_that_were_never_acknowledged() {
        let judged = |outcome: SendOutcome,
                      end: TransactionEnd,
                      seen: &[i64],
                      alter: fn(&mut TransactionSample)| {
            let mut run = TransactionSample::new();
            run.transaction(3, end);
            run.sample.log_is(&[(0, 0, 0), (1, 0, 1), (2, 0, 2)]);
            run.committed_are(seen);
            run.sample.history.sends[0][2].outcome = outcome;
            alter(&mut run);
            let finding = run.finish(TransactionsAtomic);
            assert!(
                finding.violations.iter().all(|one| run.sample.allows(&TransactionsAtomic, one).is_none())
            );
            if finding.violations.is_empty() { "Held" } else { "Broken" }
        };
        let (failed, unknown) = (
            || SendOutcome::Failed(SendFailure::refused(ErrorCode::NotEnoughReplicas)),
            || SendOutcome::Unknown(SendFailure::unanswered()),
        );
        let compacted: fn(&mut TransactionSample) = |run| run.sample.compacts(1, 1);
        assert_eq!(judged(failed(), TransactionEnd::Committed, &[0, 1], |_| {}), "Broken");
        assert_eq!(judged(unknown(), TransactionEnd::Committed, &[0, 1], |_| {}), "Broken");
        assert_eq!(
            judged(unknown(), TransactionEnd::Unknown, &[0, 1], |_| {}),
            "Broken",
            "the others show that it was committed"
        );
        assert_eq!(judged(unknown(), TransactionEnd::Committed, &[0, 1, 2], |_| {}), "Held");
        assert_eq!(judged(failed(), TransactionEnd::Aborted(None), &[], |_| {}), "Held");
        assert_eq!(
            judged(unknown(), TransactionEnd::Committed, &[0, 1], compacted),
            "Held",
            "it may have been there"
        );
        assert_eq!(judged(failed(), TransactionEnd::Committed, &[0, 1], compacted), "Broken", "it never was");
    }

    #[test]
    fn controllers_that_forgot_metadata_after_damage_allow_that_a_commit_is_lost() {
        let allowed_by = |is_damaged: bool| {
            let mut run = TransactionSample::new();
            run.transaction(1, TransactionEnd::Committed);
            run.committed_are(&[]);
            let sample = &mut run.sample;
            let committed = |epoch| Event::MetadataCommitted {
                batch: BatchId { base: Offset(0), last: Offset(0), epoch: LeaderEpoch(epoch), crc: 0 },
            };
            let voter = sample.plan.cluster.controller_ids().next().expect("a controller").0;
            sample.event(voter, committed(1));
            if is_damaged {
                sample.rots(voter, "__cluster_metadata-0/0.log");
            }
            sample.process(voter, ClusterEventKind::Started);
            sample.event(voter, committed(2));
            let finding = sample.finish(TransactionsAtomic);
            sample.allows(&TransactionsAtomic, &finding.violations[0]).map(|allowed_by| allowed_by.listed())
        };
        assert_eq!(allowed_by(true).as_deref(), Some("disk-corrupt (rare hardware)"));
        assert_eq!(allowed_by(false), None);
    }

    #[test]
    fn a_transaction_whose_end_is_unknown_is_whole_or_not_there() {
        assert_eq!(violated(TransactionEnd::Unknown, &[]), 0);
        assert_eq!(violated(TransactionEnd::Unknown, &[0, 1, 2]), 0);
        assert_eq!(violated(TransactionEnd::Unknown, &[0, 1]), 1);
    }

    #[test]
    fn an_unclean_election_does_not_allow_that_a_record_is_read_against_its_marker() {
        let is_allowed = |committed: bool| {
            let mut run = TransactionSample::new();
            run.transaction(1, TransactionEnd::Aborted(None));
            run.sample.log_is(&[(0, 0, 0)]);
            run.committed_are(&[0]);
            let sample = &mut run.sample;
            sample.elect(1, 0, &[1, 3]);
            [0, 1].into_iter().for_each(|offset| sample.append(1, offset, offset, 0, true));
            sample.high_watermark(1, 2);
            sample.append(2, 0, 0, 0, false);
            sample.elects_uncleanly(2, 1);
            sample.append(2, 1, 1, 1, true);
            let (partition, producer) = (sample.partition.clone(), ProducerId(7));
            sample.event(
                2,
                Event::TransactionEnded { partition, producer, epoch: 1, committed, at: Offset(1) },
            );
            sample.allows(&TransactionsAtomic, &sample.finish(TransactionsAtomic).violations[0]).is_some()
        };
        assert_eq!([true, false].map(is_allowed), [true, false]);
    }

    #[test]
    fn what_lies_behind_an_open_transaction_is_not_judged() {
        let mut sample = TransactionSample::new();
        sample.transaction(3, TransactionEnd::Committed);
        sample.committed_are(&[0]);
        sample.is_stable_to(1);
        let finding = sample.finish(TransactionsAtomic);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }
}
