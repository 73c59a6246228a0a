//! `exactly-once-processing`: of each record that a group has passed, what its members wrote counts once.
//!
//! Source: KIP-98, KIP-447. For a group whose members write a record for each that they read: below the offsets that the group
//! has committed at the end, a reader of committed records finds exactly one result of each record that counts, and none of
//! those that were aborted. A result that retention or compaction has removed counts as the marker behind it says, or
//! else as its producer was told. If the offsets of the group have expired, its last commit stands for them.
//!
//! Why not stricter: what the group has not committed may be written already, or not. Where it begins is judged as in
//! `at-least-once-processing`. A record that compaction removed before the group had committed it need not have a result,
//! but must not have two.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_results::Cause;
use tribunal_scenario::plan::{Commit, ConsumerPlan};
use tribunal_scenario::{Guarantee, Plan};

use super::super::found::Found;
use super::super::group::Group;
use super::super::group::at_least_once_processing::{Passed, deleted};
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use super::is_seen;
use super::results::{may_be_hidden, results, why_unseen};
use crate::checker::Allowance;
use crate::evidence::history::{Progress, RecordId};

/// The checker.
#[derive(Debug, Default)]
pub struct ExactlyOnceProcessing;

/// A record of which not exactly one result counts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Miscounted {
    /// Name of the group's table.
    pub table: String,
    /// The record's place.
    pub place: (TopicPartition, Offset),
    /// What it is.
    pub record: Option<RecordId>,
    /// How many results count.
    pub results: usize,
    /// The record is of a transaction that was aborted: it should have none.
    pub is_aborted: bool,
}

impl Checker for ExactlyOnceProcessing {
    fn guarantee(&self) -> Guarantee {
        Guarantee::ExactlyOnceProcessing
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let uncommitted = run.history.uncommitted();
        let results = results(run, &uncommitted);
        let (mut checked, mut unseen) = (0, None);
        let mut found = Found::default();
        let is_read = |name: &TopicPartition| run.history.has_committed_read_of(name);
        // A result may lie in any partition of its topic.
        let unread: BTreeSet<_> =
            run.history.final_reads.keys().filter(|it| !is_read(it)).map(|it| &it.topic).collect();
        let has_results =
            |table: &ConsumerPlan| table.output.as_ref().is_some_and(|to| !unread.contains(&to.topic));
        for group in run.groups().iter().filter(|group| has_results(group.table)) {
            let table = group.table;
            for (partition, committed) in committed(run, group).filter(|(name, _)| is_read(name)) {
                let passed = Passed::of(group, partition);
                let mut there = run.history.found(partition, false);
                let removed = Removed::of(run, group, partition, &passed, &there);
                there.extend(removed.deleted.iter().chain(&removed.compacted));
                there.retain(|(offset, record)| {
                    *offset < committed && passed.asks_for(run, (partition, *offset), *record)
                });
                for (offset, record) in there {
                    let place = (partition.clone(), offset);
                    let there = results.get(&(table.name.as_str(), &place.0, offset)).into_iter().flatten();
                    let own = there.filter(|(result, _)| !run.history.is_made_of_another(*result, record));
                    let count = own.clone().filter(|(_, is_certain)| *is_certain).count();
                    let counts = removed.counts(run, &uncommitted, (offset, record), count > 0);
                    let Some(counts) = counts else { continue };
                    // The probe writes, too: its records have results like all others.
                    checked += 1;
                    if counts && count == 0 && unseen.is_none() {
                        unseen = own.clone().find_map(|(result, _)| why_unseen(run, *result));
                    }
                    if (count..=own.count()).contains(&usize::from(counts))
                        || count == 0 && may_be_hidden(run, partition, offset, record)
                    {
                        continue;
                    }
                    found.add(|| {
                        let name = record
                            .map_or_else(|| "the record".to_owned(), |record: RecordId| record.to_string());
                        let text = format!(
                            "{} moved past {name} at offset {offset} of {partition}{}, with {} for it",
                            table.name,
                            if counts { "" } else { ", which was aborted" },
                            match count {
                                0 => "no committed output record".to_owned(),
                                1 => "1 committed output record".to_owned(),
                                _ => format!("{count} committed output records"),
                            }
                        );
                        let case = Miscounted {
                            table: table.name.clone(),
                            place,
                            record,
                            results: count,
                            is_aborted: !counts,
                        };
                        Violation {
                            partition: Some(partition.clone()),
                            offset: Some(offset),
                            record,
                            case: Case::Miscounted(case),
                            ..Violation::saying(text)
                        }
                    });
                }
            }
        }
        found
            .finding(self.guarantee(), checked, "records that consumer groups moved past")
            .undecided_if(super::why_unread(run).or(unseen))
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Miscounted(one) = &violation.case else { return None };
        super::miscounted::allowance(run, one)
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        let tables = || plan.consumers.iter().filter(|table| table.output.is_some());
        let careless = tables()
            .filter_map(|table| table.group.as_ref())
            .find(|group| group.commit != Commit::InTransaction);
        let named =
            |group: Commit| Commit::NAMED.iter().find(|(_, commit)| *commit == group).map(|(name, _)| *name);
        let may_abort = |topic: &TopicName| {
            plan.writers().any(|writer| writer.topic == topic && writer.config.transactional_id.is_some())
        };
        let reads_aborted =
            |table: &ConsumerPlan| !table.config.read_committed && table.topics.iter().any(may_abort);
        let by_commit =
            careless.and_then(|group| named(group.commit)).map(|name| Cause::setting("commit", name));
        by_commit.or_else(|| {
            tables().any(reads_aborted).then(|| Cause::setting("isolation.level", "read_uncommitted"))
        })
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        match run.history.has_committed_read() {
            true => "no group that writes output records moved past a record".to_owned(),
            false => "committed records were not read at the end".to_owned(),
        }
    }
}

/// An offset, and the record there.
type Held = (Offset, Option<RecordId>);

/// The records of a group's input that the final read has not found.
struct Removed<'a> {
    partition: &'a TopicPartition,
    /// Retention took them. By offset.
    deleted: Vec<Held>,
    /// Compaction took them, after the group had been given them or had committed them.
    compacted: BTreeSet<Held>,
    /// Those of them that it had committed.
    committed: BTreeSet<Held>,
}

impl<'a> Removed<'a> {
    fn of(
        run: &FinishedRun<'_>,
        group: &Group<'_>,
        partition: &'a TopicPartition,
        passed: &Passed,
        found: &[Held],
    ) -> Removed<'a> {
        let (mut compacted, mut committed) = (BTreeSet::new(), BTreeSet::new());
        if run.history.compacted.contains(partition) {
            let commits = Progress::of(group.commits_accepted(partition).map(|one| (one.at, one.offset)));
            committed = run.compacted_behind(partition, &commits, |_| true);
            compacted = passed.given() - &found.iter().copied().collect();
            compacted.extend(&committed);
        }
        Removed { partition, deleted: deleted(run, partition), compacted, committed }
    }

    /// Whether a record of the partition, removed or not, should have a result. `None` if that cannot be known.
    fn counts(
        &self,
        run: &FinishedRun<'_>,
        uncommitted: &BTreeMap<RecordId, bool>,
        held: Held,
        has_result: bool,
    ) -> Option<bool> {
        let (partition, (offset, record)) = (self.partition, held);
        let counted = record.and_then(|record| run.counted_at(record, partition, offset));
        if counted.is_some_and(|counted| !counted || self.committed.contains(&held)) {
            counted
        } else if self.deleted.binary_search_by_key(&offset, |(at, _)| *at).is_ok() {
            // Of a commit whose answer nobody heard, one result is right, and so is none.
            Some(uncommitted.get(&record?).is_none_or(|is_certain| !is_certain && has_result))
        } else if self.compacted.contains(&held) {
            Some(has_result)
        } else if run.history.compacted.contains(partition) {
            // What readers of committed records miss here may have been compacted a moment before they looked.
            run.history.committed_read.as_ref()?.shows(partition, offset).filter(|is_shown| *is_shown)
        } else {
            is_seen(run, partition, offset)
        }
    }
}

/// The offsets that the group has committed at the end, or had when they expired.
fn committed<'g>(
    run: &'g FinishedRun<'_>,
    group: &'g Group<'_>,
) -> impl Iterator<Item = (&'g TopicPartition, Offset)> {
    let at_end = run.history.committed_at_end.get(group.id);
    group.partitions.iter().filter_map(move |partition| {
        let expired = || {
            group.view?.expirations.iter().find(|one| one.partitions.contains(partition))?;
            Some(group.commits_accepted(partition).next_back()?.offset)
        };
        Some((partition, at_end?.get(partition).copied().or_else(expired)?))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tribunal_engine::id::ProducerId;
    use tribunal_engine::time::Instant;
    use tribunal_engine::variant::TransactionProtocol;

    use super::super::sample::TransactionSample;
    use super::*;
    use crate::evidence::history::{CommittedRead, Transaction, TransactionEnd};

    fn counted(results: &[(i64, i64)], seen: &[i64]) -> (u64, u64) {
        let mut sample = TransactionSample::new();
        sample.group_wrote(3, results);
        sample.committed_are(seen);
        let finding = sample.finish(ExactlyOnceProcessing);
        (finding.checked, finding.violated())
    }

    /// Results stand behind the three records they come of, at offsets from 3.
    #[test]
    fn a_record_has_one_result_that_counts() {
        assert_eq!(counted(&[(3, 0), (4, 1), (5, 2)], &[0, 1, 2, 3, 4, 5]), (3, 0));
        assert_eq!(counted(&[(3, 0), (4, 1)], &[0, 1, 2, 3, 4]), (3, 1));
        assert_eq!(counted(&[(3, 0), (4, 1), (5, 2), (6, 1)], &[0, 1, 2, 3, 4, 5, 6]), (3, 1));
    }

    #[test]
    fn the_result_of_a_lost_record_is_not_that_of_the_next_one_at_its_offset() {
        let violated = |results: &[(i64, i64)], seen: &[i64]| {
            let mut sample = TransactionSample::new();
            sample.group_wrote(3, results);
            sample.committed_are(seen);
            let history = &mut sample.sample.history;
            let (first, _) = history.derived.first_key_value().expect("a result");
            history.made_of.insert(*first, RecordId { producer: 0, sequence: 99 });
            sample.finish(ExactlyOnceProcessing).violated()
        };
        assert_eq!(violated(&[(3, 0), (4, 1), (5, 2)], &[0, 1, 2, 3, 4, 5]), 1);
        assert_eq!(violated(&[(3, 0), (4, 1), (5, 2), (6, 0)], &[0, 1, 2, 3, 4, 5, 6]), 0);
    }

    #[test]
    fn results_are_not_counted_if_the_final_read_did_not_come_to_its_end() {
        let mut sample = TransactionSample::new();
        sample.group_wrote(3, &[(3, 0), (4, 1), (5, 2)]);
        sample.committed_are(&[0, 1, 2]);
        assert_eq!(sample.finish(ExactlyOnceProcessing).violated(), 3, "it did, and found none");
        sample.sample.history.committed_read = Some(CommittedRead::default());
        let finding = sample.finish(ExactlyOnceProcessing);
        assert_eq!((finding.checked, finding.violated()), (0, 0));
    }

    /// The setting that allows a second result, if both are of a member that commits in transactions, and the first of them took so
    /// many seconds to end.
    fn allowed_by(protocol: TransactionProtocol, seconds: u64) -> Option<String> {
        let mut sample = TransactionSample::new();
        sample.group_wrote(3, &[(3, 0), (4, 1), (5, 2), (6, 1)]);
        sample.committed_are(&[0, 1, 2, 3, 4, 5, 6]);
        let run = &mut sample.sample;
        let plan = &mut run.plan;
        plan.consumers[0].output.as_mut().expect("it writes").config.transactional_id =
            Some("audit".to_owned());
        plan.protocol.transactions = protocol;
        plan.consumers.iter_mut().filter_map(|table| table.group.as_mut()).for_each(|group| {
            group.commit = Commit::InTransaction;
        });
        for (records, seconds, end) in
            [(0..1, seconds, TransactionEnd::Aborted(None)), (1..4, 0, TransactionEnd::Committed)]
        {
            let began = Instant::from_nanos(1_000_000_000);
            run.history.transactions.push(Transaction {
                id: "audit".to_owned(),
                owner: (ProducerId(7), 0),
                producer: 1,
                records,
                began,
                asked: Some(began),
                ended: Some(began.after(Duration::from_secs(seconds))),
                end,
            });
        }
        // The second transaction is aborted, although its producer asked for a commit.
        run.time_is(1_001);
        let (id, producer) = ("audit".to_owned(), ProducerId(7));
        run.event(
            1,
            tribunal_engine::event::Event::TransactionDecided {
                id,
                producer,
                epoch: 0,
                committed: false,
                partitions: Vec::new(),
            },
        );
        let finding = sample.finish(ExactlyOnceProcessing);
        let allowed_by = sample.sample.allows(&ExactlyOnceProcessing, finding.violations.first()?);
        allowed_by.map(|allowed_by| allowed_by.listed())
    }

    #[test]
    fn a_late_request_may_have_ended_another_transaction_of_an_old_client() {
        let old = TransactionProtocol::EpochOfProducer;
        assert_eq!(allowed_by(old, 40).as_deref(), Some("transaction.version=1"));
        assert_eq!(allowed_by(old, 1), None, "nothing was asked twice");
        assert_eq!(allowed_by(TransactionProtocol::EpochEach, 40), None);
    }

    #[test]
    fn a_result_of_a_transaction_that_its_coordinator_forgot_may_count() {
        let setting = |is_permitted: bool| {
            let mut run = TransactionSample::new();
            run.group_wrote(1, &[(1, 0), (2, 0)]);
            run.committed_are(&[0, 1, 2]);
            let sample = &mut run.sample;
            sample.plan.cluster.config.transaction.state_log_num_partitions = 1;
            for group in sample.plan.consumers.iter_mut().filter_map(|table| table.group.as_mut()) {
                group.commit = Commit::InTransaction;
            }
            let (id, owner, began) = ("audit".to_owned(), (ProducerId(7), 0), sample.tick());
            let first = Transaction {
                id,
                owner,
                producer: 1,
                records: 0..1,
                began,
                asked: None,
                ended: None,
                end: TransactionEnd::Aborted(None),
            };
            sample.history.transactions.push(first);
            sample.plan.consumers[0].output.as_mut().expect("it writes").config.transactional_id =
                Some("audit".to_owned());
            sample.loses(100, &TopicPartition::new("__transaction_state", 0), is_permitted);
            let finding = sample.finish(ExactlyOnceProcessing);
            sample
                .allows(&ExactlyOnceProcessing, &finding.violations[0])
                .map(|allowed_by| allowed_by.listed())
        };
        assert_eq!(setting(true).as_deref(), Some("log.flush.interval.messages (default)"));
        assert_eq!(setting(false), None);
    }

    #[test]
    fn compaction_hides_no_second_result() {
        let violated = |results: &[(i64, i64)]| {
            let mut sample = TransactionSample::new();
            sample.group_wrote(2, results);
            sample.committed_are(&[0, 1, 3]);
            sample.sample.compacts(1, 5);
            sample.sample.history.compacted.insert(sample.sample.partition.clone());
            sample.finish(ExactlyOnceProcessing).violated()
        };
        assert_eq!(violated(&[(2, 0), (3, 1)]), 0);
        assert_eq!(violated(&[(2, 0), (3, 1), (4, 0)]), 1);
    }

    #[test]
    fn a_result_that_was_aborted_does_not_count() {
        assert_eq!(counted(&[(3, 0), (4, 1), (5, 2), (6, 1)], &[0, 1, 2, 3, 5, 6]), (3, 0));
    }
}
