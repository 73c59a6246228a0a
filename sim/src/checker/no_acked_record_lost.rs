//! `no-acked-record-lost`: an acknowledged record is among what a fresh reader finds at the end.
//!
//! Source: Jepsen's `lost-write` and `unseen`; W5 LeaderCompleteness of the KIP-966 specification seen from the
//! client. The final read goes to the end of every partition after the faults are over, so "not yet read" and
//! "lost" are told apart, which Jepsen's `unseen` cannot do.
//!
//! Why not stricter: only acknowledged sends count. A send that ended in an error or a timeout is indefinite: the
//! record may be there or not. The record may lie at any offset of its partition (that it lies where the
//! acknowledgement says is `offset-means-one-record`). Records of a partition that could not be read to its end
//! are neither found nor lost, nor are those with acks=0 that still waited in a connection: the run is undecided then. They do not
//! count as checked, nor do records that were acknowledged when the final read had begun,
//! or that a leader still had above its high watermark then.
//! A record of a compacted topic whose key was written again later has made way for that one
//! (`cleanup.policy=compact`), unless it was gone before that. One whose transaction was not committed goes for itself, and takes
//! no older record of its key along (KAFKA-13194). Nor is a record lost that retention deletes, as the topic's settings ask, after
//! everybody who reads the partition has it, or if its transaction was not committed.
//!
//! A tombstone may go after `delete.retention.ms`, and so may the older records of its key. But it is lost if the final read finds an
//! older value of its key: the delete has been undone.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_results::Cause;
use tribunal_scenario::{Guarantee, Plan};

use super::found::Found;
use super::rule::record;
use super::trail::DeletedKeys;
use super::{AllowedBy, Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::evidence::history::{History, ProducerInfo, RecordId, Send, TransactionEnd};

/// An acknowledged record that is not there at the end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lost<'a> {
    /// Who sent it.
    pub(crate) producer: &'a ProducerInfo,
    /// The send.
    pub(crate) send: &'a Send,
    /// Where it was acknowledged.
    pub(crate) partition: &'a TopicPartition,
    /// The offset of the acknowledgement; none for acks=0.
    pub(crate) offset: Option<Offset>,
}

impl<'a> Lost<'a> {
    /// The lost record of a violation.
    pub(crate) fn of(history: &'a History, violation: &Violation) -> Option<Lost<'a>> {
        let send = history.send(violation.record?)?;
        let (partition, offset) = send.acknowledged()?;
        let producer = history.producers.get(send.record.producer as usize)?;
        Some(Lost { producer, send, partition, offset })
    }

    /// Whether retention took it, as the topic's settings ask.
    pub(crate) fn is_deleted(&self, run: &FinishedRun<'_>) -> bool {
        deleted(run, self).is_some()
    }

    /// Whether it is a tombstone that compaction removed after `delete.retention.ms`.
    pub(crate) fn has_expired(&self, run: &FinishedRun<'_>) -> bool {
        expired(run, self).is_some()
    }
}

/// How many acknowledged records could be looked for, and those that were not found, by the time of their
/// acknowledgement.
fn lost<'a>(run: &FinishedRun<'a>) -> (u64, Vec<Lost<'a>>) {
    let history = run.history;
    let mut checked = 0;
    let mut lost = Vec::new();
    if history.final_reads.is_empty() {
        return (checked, lost);
    }
    let mut present: BTreeMap<&TopicPartition, Vec<RecordId>> = BTreeMap::new();
    for (partition, records) in &history.final_reads {
        let mut ids: Vec<RecordId> = records.iter().filter_map(|(_, record)| *record).collect();
        ids.sort_unstable();
        present.insert(partition, ids);
    }
    let is_gone = |partition: &TopicPartition, record: RecordId| {
        present.get(partition).is_none_or(|ids| ids.binary_search(&record).is_err())
    };
    let undelivered: BTreeSet<RecordId> = history.undelivered().map(|send| send.record).collect();
    for (producer, send) in history.load_sends() {
        let Some((partition, offset)) = send.acknowledged() else { continue };
        let late = history.final_read_began.is_some_and(|began| send.completed > Some(began));
        if late || history.unread.contains(partition) || undelivered.contains(&send.record) {
            continue;
        }
        let is_gone = is_gone(partition, send.record);
        // The report compares this number with that of acknowledged records, which leaves out the results of probes.
        checked += u64::from(is_gone || !history.is_probe(send.record));
        if is_gone {
            lost.push(Lost { producer, send, partition, offset });
        }
    }
    let uncommitted = if history.compacted.is_empty() { BTreeMap::new() } else { history.uncommitted() };
    let latest = latest_of_keys(history, &uncommitted);
    let deleted = DeletedKeys::of(run, |partition, record| {
        is_gone(partition, record) && uncommitted.get(&record) != Some(&true)
    });
    let is_deleted = |lost: &Lost<'_>| {
        deleted.cover(run, lost.send, lost.partition, lost.offset) && !is_undone(history, &latest, lost)
    };
    lost.retain(|lost| {
        let is_aborted =
            history.compacted.contains(lost.partition) && uncommitted.contains_key(&lost.send.record);
        !is_aborted
            && (!(is_overwritten(&latest, lost) || is_deleted(lost))
                || run.was_lost_before_cleaning(lost.send))
    });
    lost.sort_by_key(|lost| (lost.send.completed, lost.send.record));
    (checked, lost)
}

/// The last offset of each key in what was read at the end of compacted partitions.
fn latest_of_keys<'a>(
    history: &'a History,
    uncommitted: &BTreeMap<RecordId, bool>,
) -> BTreeMap<(&'a TopicPartition, u64), Offset> {
    let mut latest: BTreeMap<(&TopicPartition, u64), Offset> = BTreeMap::new();
    let compacted = history.final_reads.iter().filter(|(partition, _)| history.compacted.contains(partition));
    for (partition, records) in compacted {
        for (offset, record) in records {
            let counts = record.filter(|record| uncommitted.get(record) != Some(&true));
            if let Some(key) = counts.and_then(|record| history.send(record)?.key) {
                let last = latest.entry((partition, key)).or_insert(*offset);
                *last = (*last).max(*offset);
            }
        }
    }
    latest
}

/// A record of a compacted partition that made way for a later one of its key is not lost: it is what
/// `cleanup.policy=compact` asks for. Without the offset of its acknowledgement any record of the key may be later.
fn is_overwritten(latest: &BTreeMap<(&TopicPartition, u64), Offset>, lost: &Lost<'_>) -> bool {
    let last = lost.send.key.and_then(|key| latest.get(&(lost.partition, key)));
    last.is_some_and(|last| lost.offset.is_none_or(|offset| offset < *last))
}

/// Whether a tombstone is gone, and the last record of its key is an older value.
fn is_undone(history: &History, latest: &BTreeMap<(&TopicPartition, u64), Offset>, lost: &Lost<'_>) -> bool {
    let older = || {
        let last = latest.get(&(lost.partition, lost.send.key?)).filter(|last| Some(**last) < lost.offset)?;
        let log = history.final_reads.get(lost.partition)?;
        log.get(log.binary_search_by_key(last, |(offset, _)| *offset).ok()?)?.1
    };
    history.is_tombstone(lost.send.record) && older().is_some_and(|record| !history.is_tombstone(record))
}

/// What allows that a delete was undone: the tombstone expired before every replica, or the final read, had come to it.
fn expired(run: &FinishedRun<'_>, lost: &Lost<'_>) -> Option<AllowedBy> {
    let offset = lost.offset.filter(|_| run.history.is_tombstone(lost.send.record))?;
    let millis = run.delete_retention(&run.history.compacted.get(lost.partition)?.topic)?;
    let has_expired = run.may_have_expired(lost.partition, offset, lost.send.invoked, run.end);
    (has_expired && !run.was_lost_before_cleaning(lost.send)).then(|| {
        AllowedBy::new(
            Cause::setting("delete.retention.ms", millis),
            "Compaction removes a tombstone after delete.retention.ms. A replica or a consumer that is further behind keeps the old value and never gets the tombstone, so the deleted key comes back.",
        )
    })
}

/// Whether the leader has a record, or with acks=0 may have it, above what the final read could see: the cluster had not recovered.
fn is_not_readable_yet(run: &FinishedRun<'_>, lost: &Lost<'_>) -> bool {
    let Some(state) = run.partition(lost.partition) else { return false };
    // Without controllers a leader does not hear that it was deposed, and the final read asks it.
    let deposed = || {
        let running = state.replicas.values().filter(|replica| replica.up && replica.leads.is_some());
        running.max_by_key(|replica| replica.leads)
    };
    let leader = state.legitimate_leader().map(|(_, leader)| leader).or_else(deposed);
    let Some((leader, began)) = leader.zip(run.history.final_read_began) else { return false };
    let then = state.readable.iter().rfind(|(at, _)| *at <= began);
    let hidden = then.map_or(Offset::ZERO, |(_, end)| *end)..leader.end();
    let Some(offset) = lost.offset else {
        // It is not there if a later one of its producer was read.
        let record = lost.send.record;
        let mut read = run
            .history
            .final_reads
            .get(lost.partition)
            .into_iter()
            .flatten()
            .rev()
            .filter_map(|(_, read)| *read);
        return !hidden.is_empty()
            && read.find(|read| read.producer == record.producer).is_none_or(|last| last < record);
    };
    let there = leader.batch_at(offset).filter(|_| hidden.contains(&offset));
    there.is_some_and(|batch| {
        let mut given = run.acknowledgements(lost.partition, offset, lost.send);
        given.any(|given| run.epoch_of_batch(lost.partition, offset, given) == batch.epoch)
    })
}

/// Whether retention took a record that nobody misses: everybody has read it, or its transaction is not known to count.
fn is_deleted_and_not_missed(run: &FinishedRun<'_>, lost: &Lost<'_>) -> bool {
    let deleted = deleted(run, lost);
    let is_uncommitted =
        || run.transaction_of(lost.send.record).is_some_and(|(_, one)| one.end != TransactionEnd::Committed);
    deleted.is_some() && (run.all_have_read(lost.partition, lost.send.record) || is_uncommitted())
}

/// Whether retention has taken it. With acks=0 only a consumer knows where it stood.
fn deleted(run: &FinishedRun<'_>, lost: &Lost<'_>) -> Option<AllowedBy> {
    let offset = lost.offset.or_else(|| run.removed_from(lost.partition, lost.send.record))?;
    run.retention(lost.partition, offset, lost.send)
}

/// The checker.
#[derive(Debug, Default)]
pub struct NoAckedRecordLost;

impl Checker for NoAckedRecordLost {
    fn guarantee(&self) -> Guarantee {
        Guarantee::NoAckedRecordLost
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let (mut checked, mut lost) = lost(run);
        checked -= lost.extract_if(.., |lost| is_not_readable_yet(run, lost)).count() as u64;
        lost.retain(|lost| !is_deleted_and_not_missed(run, lost));
        let mut found = Found::default();
        for lost in lost {
            found.add(|| violation(run.history, &lost));
        }
        found
            .finding(self.guarantee(), checked, "acknowledged records")
            .undecided_if(run.history.why_unseen())
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let lost = Lost::of(run.history, violation)?;
        deleted(run, &lost)
            .or_else(|| expired(run, &lost))
            .map(Allowance::from)
            .or_else(|| record::gone(run, lost.send))
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        risks(plan).into_iter().next().map(|risk| risk.setting)
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        let acked = run.history.load_sends().any(|(_, send)| send.acknowledged().is_some());
        if acked { run.unread() } else { "no record was acknowledged".to_owned() }
    }
}

/// A setting with which acknowledged records can be lost.
pub(crate) struct Risk {
    pub(crate) setting: Cause,
    /// What to set instead.
    pub(crate) safe: &'static str,
}

/// All that a plan has, the gravest first.
pub(crate) fn risks(plan: &Plan) -> Vec<Risk> {
    let careless = plan.writers().map(|writer| writer.config.acks).find(|acks| *acks != Acks::All);
    let written = || plan.topics.iter().filter(|topic| plan.writers().any(|one| *one.topic == topic.name));
    let is_unclean = plan.topics.iter().any(|topic| topic.config.unclean_leader_election_enable);
    let of_topics = [
        // A single copy is none more, however many are asked for.
        (
            written().any(|topic| topic.replication == 1),
            Cause::setting("replication.factor", 1),
            "replication factor 3",
        ),
        (
            written().any(|topic| topic.config.min_insync_replicas == 1),
            Cause::setting("min.insync.replicas", 1),
            "min.insync.replicas=2",
        ),
        (
            is_unclean,
            Cause::setting("unclean.leader.election.enable", true),
            "unclean.leader.election.enable=false",
        ),
    ];
    let of_topics = of_topics.into_iter().filter(|(is_there, ..)| *is_there);
    let of_topics = of_topics.map(|(_, setting, safe)| Risk { setting, safe });
    let of_writers = careless.map(|acks| Risk { setting: Cause::setting("acks", acks), safe: "acks=all" });
    of_writers.into_iter().chain(of_topics).collect()
}

fn violation(history: &History, lost: &Lost<'_>) -> Violation {
    let Lost { producer, send, partition, offset } = lost;
    let place = match offset {
        Some(offset) => format!("at offset {offset} of {partition}"),
        None => format!("for {partition}, without an offset"),
    };
    let altered = history.altered.iter().find(|altered| altered.record == send.record);
    let changed =
        altered.map_or_else(String::new, |altered| format!(" as it was sent: its {} differs", altered.what));
    let kind = if history.is_tombstone(send.record) { "tombstone " } else { "" };
    let text = format!(
        "{kind}{} of {} (acks={}) was acknowledged {place} and is not in the log at the end{changed}",
        send.record, producer.name, producer.acks
    );
    Violation {
        at: send.completed,
        partition: Some((*partition).clone()),
        offset: *offset,
        record: Some(send.record),
        ..Violation::saying(text)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::ProducerId;

    use super::*;
    use crate::checker::sample::Sample;
    use crate::evidence::history::Transaction;

    fn finding(sample: &Sample) -> Finding {
        sample.finish(NoAckedRecordLost)
    }

    #[test]
    fn acknowledged_records_that_are_read_at_the_end_are_held() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        for offset in 0..3 {
            sample.acked(producer, offset);
        }
        sample.log_is(&[(0, 0, 0), (1, 0, 1), (2, 0, 2)]);
        let finding = finding(&sample);
        assert_eq!((finding.checked, finding.violated()), (3, 0));
    }

    #[test]
    fn an_aborted_record_goes_from_a_compacted_log_and_takes_no_other_along() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        let (first, second) = (sample.acked(producer, 0), sample.acked(producer, 1));
        for record in [first, second] {
            sample.history.sends[0][usize::try_from(record.sequence).expect("small")].key = Some(7);
        }
        sample.history.compacted.insert(sample.partition.clone());
        let end = |sample: &mut Sample, end: TransactionEnd| {
            let now = sample.tick();
            sample.history.transactions = vec![Transaction {
                id: "shop".to_owned(),
                owner: (ProducerId(1), 0),
                producer,
                records: 1..2,
                began: now,
                asked: None,
                ended: Some(now),
                end,
            }];
        };
        end(&mut sample, TransactionEnd::Aborted(None));
        sample.log_is(&[(0, 0, 0)]);
        assert_eq!(finding(&sample).violated(), 0, "the aborted one is gone");
        sample.log_is(&[(1, 0, 1)]);
        assert_eq!(finding(&sample).violated(), 1, "the one before it is gone");
        end(&mut sample, TransactionEnd::Committed);
        assert_eq!(finding(&sample).violated(), 0, "it made way for a committed one");
    }

    #[test]
    fn an_acknowledged_record_that_is_not_there_is_found() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::Leader);
        sample.acked(producer, 0);
        let lost = sample.acked(producer, 1);
        sample.log_is(&[(0, 0, 0)]);
        let finding = finding(&sample);
        assert_eq!((finding.checked, finding.violated()), (2, 1));
        assert_eq!(finding.violations[0].record, Some(lost));
        assert_eq!(finding.violations[0].offset, Some(Offset(1)));
    }

    #[test]
    fn a_loss_of_everything_is_found_in_an_empty_partition() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::Leader);
        sample.acked(producer, 0);
        sample.log_is(&[]);
        assert_eq!(finding(&sample).violated(), 1);
    }

    #[test]
    fn a_send_without_an_answer_may_be_absent_or_appear_later() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.unknown(producer);
        sample.unknown(producer);
        sample.acked(producer, 0);
        sample.log_is(&[(0, 0, 2), (1, 0, 1)]);
        let finding = finding(&sample);
        assert_eq!((finding.checked, finding.violated()), (1, 0));
    }

    #[test]
    fn a_record_acknowledged_without_offset_is_found_wherever_it_lies() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::None);
        sample.acked_without_offset(producer);
        sample.acked_without_offset(producer);
        sample.log_is(&[(7, 0, 0)]);
        assert_eq!((finding(&sample).checked, finding(&sample).violated()), (2, 1));
    }

    #[test]
    fn a_partition_that_could_not_be_read_to_its_end_proves_nothing() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        sample.log_is(&[]);
        sample.history.unread.push(sample.partition.clone());
        assert_eq!((finding(&sample).checked, finding(&sample).violated()), (0, 0));
    }

    #[test]
    fn with_a_backlog_of_acks_0_only_what_an_election_may_have_taken_is_lost() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::None);
        sample.acked_without_offset(producer);
        let elected = sample.tick();
        (0..3).for_each(|_| _ = sample.acked_without_offset(producer));
        sample.log_is(&[(0, 0, 2)]);
        assert_eq!(finding(&sample).violated(), 3);
        sample.history.backlogged.insert((0, sample.partition.clone()), elected);
        assert_eq!((finding(&sample).checked, finding(&sample).violated()), (2, 1));
    }

    #[test]
    fn what_is_acknowledged_during_the_final_read_is_not_judged() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        sample.log_is(&[(0, 0, 0)]);
        sample.history.final_read_began = Some(sample.tick());
        sample.acked(producer, 1);
        assert_eq!((finding(&sample).checked, finding(&sample).violated()), (1, 0));
    }

    #[test]
    fn without_a_final_read_nothing_was_checked() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        assert_eq!((finding(&sample).checked, finding(&sample).violated()), (0, 0));
    }

    #[test]
    fn gaps_between_acknowledged_offsets_are_legal() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        sample.acked(producer, 0);
        sample.acked(producer, 9);
        sample.log_is(&[(0, 0, 0), (9, 0, 1)]);
        assert_eq!(finding(&sample).violated(), 0);
    }

    /// Producer's records 0 and 1 have one key, 2 has another; only 1 is left.
    fn overwritten(compacted: bool) -> Finding {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        for offset in 0..3 {
            sample.acked(producer, offset);
        }
        for (sequence, key) in [1, 1, 2].into_iter().enumerate() {
            sample.history.sends[0][sequence].key = Some(key);
        }
        sample.log_is(&[(1, 0, 1)]);
        if compacted {
            sample.history.compacted.insert(sample.partition.clone());
        }
        finding(&sample)
    }

    #[test]
    fn a_record_that_made_way_for_a_later_one_of_its_key_is_not_lost() {
        let finding = overwritten(true);
        assert_eq!((finding.checked, finding.violated()), (3, 1));
        assert_eq!(finding.violations[0].offset, Some(Offset(2)), "nothing came after this one");
    }

    /// A value of key 1, its tombstone, a later value of that key if it is `revived`, and a value of key 2 are acknowledged. The log
    /// is compacted up to an offset some milliseconds later, with `delete.retention.ms=50`. Gives each lost offset and what allows it.
    fn after_a_delete(revived: bool, (after, to): (u64, i64), left: &[i64]) -> Vec<(i64, Option<String>)> {
        let mut sample = Sample::new();
        let log = &mut sample.plan.topics[0].config.log;
        (log.cleanup.compact, log.delete_retention_millis) = (true, 50);
        let producer = sample.producer(Acks::All);
        for (offset, key) in (0..).zip([1, 1, if revived { 1 } else { 3 }, 2]) {
            let record = sample.acked(producer, offset);
            sample.history.sends[0].last_mut().expect("it was sent").key = Some(key);
            sample.history.tombstones.extend((offset == 1).then_some(record));
        }
        (0..after).for_each(|_| _ = sample.tick());
        sample.compacts(1, to);
        sample.history.compacted.insert(sample.partition.clone());
        sample.log_is(&left.iter().map(|offset| (*offset, 0, offset.unsigned_abs())).collect::<Vec<_>>());
        let run = sample.finished();
        let judged = |violation: &Violation| {
            let lost = Lost::of(run.history, violation).expect("a lost record");
            (lost.offset.expect("acks=all").0, expired(&run, &lost).map(|allowed_by| allowed_by.listed()))
        };
        finding(&sample).violations.iter().map(judged).collect()
    }

    #[test]
    fn a_tombstone_and_the_older_records_of_its_key_may_go_after_its_retention() {
        assert_eq!(after_a_delete(false, (60, 4), &[2, 3]), []);
        assert_eq!(after_a_delete(false, (10, 4), &[1, 2, 3]), []);
        assert_eq!(after_a_delete(false, (10, 4), &[2, 3]), [(0, None), (1, None)], "too early");
        assert_eq!(
            after_a_delete(false, (60, 1), &[2, 3]),
            [(0, None), (1, None)],
            "compaction did not reach it"
        );
    }

    #[test]
    fn a_tombstone_explains_no_later_record_and_no_other_key() {
        assert_eq!(after_a_delete(true, (60, 4), &[3]), [(2, None)]);
        assert_eq!(after_a_delete(false, (60, 4), &[2]), [(3, None)]);
    }

    #[test]
    fn a_tombstone_is_lost_if_the_value_that_it_deleted_is_left() {
        assert_eq!(
            after_a_delete(false, (60, 4), &[0, 2, 3]),
            [(1, Some("delete.retention.ms=50".to_owned()))]
        );
        assert_eq!(after_a_delete(false, (10, 4), &[0, 2, 3]), [(1, None)]);
        assert_eq!(after_a_delete(true, (60, 4), &[0, 2, 3]), [], "the key has a newer value");
    }

    #[test]
    fn without_compaction_a_later_record_of_the_key_allows_nothing() {
        assert_eq!(overwritten(false).violated(), 2);
    }
}
