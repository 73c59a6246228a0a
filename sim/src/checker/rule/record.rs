//! The promise for one record: lost, displaced, stored twice, or replaced at its offset.

use std::collections::BTreeSet;

use tribunal_engine::config::ProducerConfig;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::{FinishedRun, Violation};
use super::Excuse;
use super::compaction::compacted_away;
use super::unclean::unclean;
use crate::checker::no_acked_record_lost::Lost;
use crate::checker::no_duplicates::Copy;
use crate::checker::order_per_partition::Inversion;
use crate::evidence::history::{RecordId, Send};
use crate::evidence::view::{Acknowledgement, LOST_AT_RESTART, What};
use crate::scenario::Plan;
use crate::scenario::plan::Writer;

/// Whether an acknowledged record may be gone.
pub(in crate::checker) fn loss(run: &FinishedRun<'_>, lost: &Lost<'_>) -> Option<Excuse> {
    deleted(run, lost).or_else(|| gone(run, lost.producer.acks, lost.send, lost.partition, lost.offset))
}

/// Whether retention has taken it. With acks=0 only a consumer knows where it stood.
pub(in crate::checker) fn deleted(run: &FinishedRun<'_>, lost: &Lost<'_>) -> Option<Excuse> {
    let offset = lost.offset.or_else(|| run.removed_from(lost.partition, lost.send.record))?;
    run.retention(lost.partition, offset, lost.send)
}

/// A record that was committed (every in-sync replica had it) would have been acknowledged with any `acks`: then `acks`
/// is not what lost it. One that never was is gone because the producer did not wait.
pub(in crate::checker) fn gone(
    run: &FinishedRun<'_>,
    acks: Acks,
    send: &Send,
    partition: &TopicPartition,
    offset: Option<Offset>,
) -> Option<Excuse> {
    if acks == Acks::None {
        // No broker says that it has the record. A consumer that saw it did so because it was committed.
        let seen = run.sighting(partition, send.record);
        let given_up = seen.and_then(|(offset, at, epoch)| {
            committed_and_gone(run, partition, offset, epoch, (epoch, at))
                .or_else(|| run.misplaced(partition, offset))
        });
        return Some(given_up.unwrap_or_else(nobody_waited));
    }
    // An acknowledgement that no broker gave cannot be excused by any setting.
    let offset = offset?;
    // One that is still there may be missing for readers of committed records, but not because it was lost.
    let is_gone = run.left_at(partition, offset) != Some(Some(send.record));
    let mut given = run.acknowledgements(partition, offset, send).take_while(|_| is_gone);
    let excuse = given.find_map(|given| acknowledged_and_gone(run, acks, partition, offset, given));
    let excuse = excuse
        .or_else(|| compacted_away(run, send, partition, offset))
        .or_else(|| taken_for_a_retry(run, send, partition, offset))
        .or_else(|| run.misplaced(partition, offset))?;
    // The minimum protects writes with acks=all only: a larger one alone would have saved nothing.
    let is_minimum = acks == Acks::Leader && excuse.setting.starts_with("min.insync.replicas=");
    Some(if is_minimum {
        Excuse::new(format!("acks=1, {}", excuse.setting), excuse.sentence)
    } else {
        excuse
    })
}

fn acknowledged_and_gone(
    run: &FinishedRun<'_>,
    acks: Acks,
    partition: &TopicPartition,
    offset: Offset,
    given: &Acknowledgement,
) -> Option<Excuse> {
    let committed =
        if acks == Acks::Leader { run.committed_at(partition, offset, given) } else { Some(Instant::START) };
    let Some(since) = committed else {
        return leader_gave_up(run, partition, offset, given).then(leader_alone);
    };
    committed_and_gone(
        run,
        partition,
        offset,
        run.epoch_of_batch(partition, offset, given),
        (given.epoch, since),
    )
}

/// Whether a record may be gone that was `written` in one epoch, and `committed` no earlier than another and a time. The first leader
/// since then that lacked it has lost it, so the cause came no later. Before, any leader may lack it.
fn committed_and_gone(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
    written: LeaderEpoch,
    committed: (LeaderEpoch, Instant),
) -> Option<Excuse> {
    let (without, by) =
        run.first_without(partition, offset, committed).unwrap_or((LeaderEpoch(i32::MAX), run.end));
    // By epochs and not by time: a leader that does not know of an unclean election yet goes on committing.
    let election = run.unclean_between(partition, committed.0, without).then(unclean);
    run.cause_of_loss(election, (partition, offset, Some(written)), by)
        .or_else(|| below_an_older_start(run, partition, offset, written))
}

/// Whether what epoch `own` wrote at an offset lies below the start of a later leader, which had deleted an older record there that
/// the others gave up. A follower asks only for what comes behind its log, so it gets in sync without the new record.
fn below_an_older_start(
    run: &FinishedRun<'_>,
    wanted: &TopicPartition,
    offset: Offset,
    own: LeaderEpoch,
) -> Option<Excuse> {
    let state = run.partition(wanted)?;
    let happenings = || run.happenings_of(wanted).iter();
    let later_leaders = happenings().filter(|it| {
        matches!(&it.what, What::Event(Event::BecameLeader { partition, epoch, .. }) if partition == wanted && *epoch > own)
    });
    let mut kept = later_leaders.filter_map(|led| Some((led.at, state.held(led.node?, offset, led.at)?)));
    let (led, had) = kept.find(|(led, had)| {
        // If it followed while it still had the older record, it should have cut that.
        let followed = state.appends.iter().find(|it| it.broker == had.broker && it.batch.epoch >= own);
        let time = had.at..followed.map_or(*led, |it| it.at.min(*led));
        let deleted = happenings().filter(|it| it.node == Some(had.broker) && time.contains(&it.at)).find(|it| {
            matches!(&it.what, What::Event(Event::LogStart { partition, log_start }) if partition == wanted && *log_start > offset)
        });
        // If the new record had been deleted by then, that deletion has to answer for it.
        had.batch.epoch < own && deleted.is_some_and(|it| !state.was_replaced(offset, had.batch.epoch, it.at))
    })?;
    let old = had.batch.epoch;
    let given_up = run.unclean_between(wanted, old, own).then(unclean);
    let given_up = given_up.or_else(|| run.too_many_copies_lost(wanted, offset, Some(old), led))?;
    let so = "The record's offset was reused. A replica whose log already started past that offset never replicated the new record, and later became leader.";
    Some(Excuse::new(given_up.setting, format!("{} {so}", given_up.sentence)))
}

/// Whether a record may have been acknowledged with the place of an older one: a coordinator that has lost the newest epochs of a
/// `transactional.id` gives them out again, and in each the numbers of records begin anew.
pub(in crate::checker) fn taken_for_a_retry(
    run: &FinishedRun<'_>,
    send: &Send,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<Excuse> {
    let (_, own) = run.transaction_of(send.record)?;
    let written = older_batch(run, send, partition, offset)?;
    let older =
        run.history.transactions.iter().rfind(|one| one.owner == own.owner && one.began <= written)?;
    // The record may have waited in its producer while the coordinator was away.
    let lost = run.coordinator_lost(&run.log_of_transactions(&own.id), older.began, send.completed?)?;
    let so = "The producer was given an epoch that it had used before, and the leader mistook a new batch for a retry of an old one.";
    Some(Excuse::new(lost.setting, format!("{} {so}", lost.sentence)))
}

/// When the batch was written with whose place a record was acknowledged, if that was before the record was sent.
fn older_batch(
    run: &FinishedRun<'_>,
    send: &Send,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<Instant> {
    let given = run.acknowledgements(partition, offset, send).next()?;
    let epoch = run.epoch_of_batch(partition, offset, given);
    let first = *run.appends_at(partition, offset, Some(epoch)).first()?;
    Some(first.at).filter(|written| *written < send.invoked)
}

/// Whether a record was acknowledged at an offset that it never had in the committed log: a leader alone gave it up before it was
/// committed, or took it for the retry of another.
pub(in crate::checker) fn never_counted(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
    record: RecordId,
) -> bool {
    let Some(send) = run.history.send(record) else { return false };
    let acks = run.history.producers.get(record.producer as usize).map(|producer| producer.acks);
    if acks != Some(Acks::Leader) {
        return older_batch(run, send, partition, offset).is_some();
    }
    run.acknowledgements(partition, offset, send).any(|given| {
        !run.was_committed(partition, offset, given) && leader_gave_up(run, partition, offset, given)
    })
}

fn nobody_waited() -> Excuse {
    Excuse::new(
        "acks=0",
        "With acks=0, the producer does not wait for the broker: a record is considered sent as soon as it leaves the client.",
    )
}

fn leader_alone() -> Excuse {
    Excuse::new(
        "acks=1",
        "With acks=1, the leader acknowledges a record before the followers have replicated it, so the record is lost if that leader's copy is lost first.",
    )
}

/// Whether the leader that acknowledged lost its leadership or the record since.
fn leader_gave_up(
    run: &FinishedRun<'_>,
    wanted: &TopicPartition,
    offset: Offset,
    given: &Acknowledgement,
) -> bool {
    let deposed = run.happenings_of(wanted).iter().any(|happening| match &happening.what {
        What::Event(Event::LeaderElected { partition, leader: Some(leader), epoch, .. }) => {
            partition == wanted && *epoch > given.epoch && *leader != given.broker
        }
        _ => false,
    });
    let state = run.partition(wanted);
    let cut = state
        .into_iter()
        .flat_map(|state| &state.cuts)
        .any(|cut| cut.broker == given.broker && cut.at >= given.at && cut.to <= offset);
    deposed || cut
}

/// Whether two records of one producer may stand the wrong way round.
pub(in crate::checker) fn inversion(run: &FinishedRun<'_>, pair: &Inversion) -> Option<Excuse> {
    let config = run.producer(pair.first.0.producer)?.config;
    if config.enable_idempotence {
        let history = &run.history;
        if history.session(pair.first.0) != history.session(pair.second.0) {
            return Some(Excuse::new(
                "a producer restart",
                "Idempotence preserves order only within one producer session. A restarted producer has a new producer id, and requests from its previous session may arrive late.",
            ));
        }
        let given_up = run.one_given_up([(&pair.partition, pair.first.1), (&pair.partition, pair.second.1)]);
        let before = Offset::ZERO..=pair.first.1;
        return given_up.or_else(|| run.producer_forgotten(pair.first.0, &pair.partition, &before));
    }
    if config.acks == Acks::None {
        return Some(Excuse::new(
            "acks=0",
            "With acks=0, the producer does not detect a broken connection in time, so records sent on a new connection may overtake those still in flight on the old one.",
        ));
    }
    if repeats(config) && config.max_in_flight_requests_per_connection > 1 {
        return Some(Excuse::new(
            format!(
                "enable.idempotence=false, max.in.flight.requests.per.connection={}",
                config.max_in_flight_requests_per_connection
            ),
            "Without idempotence, a request that is retried after an error is written after the requests that were in flight with it.",
        ));
    }
    // One request at a time keeps the order of what is acknowledged, and of nothing else: a request the client gave
    // up may arrive after the next one, and a first copy may be lost and a late second one stay.
    let in_place = |(record, offset): (RecordId, Offset)| {
        let send = run.history.send(record);
        send.and_then(Send::acknowledged).is_some_and(|(_, acked)| acked == Some(offset))
    };
    (!in_place(pair.first) || !in_place(pair.second)).then(|| {
        Excuse::new(
            "enable.idempotence=false",
            "Without idempotence, the leader cannot distinguish a delayed copy of an old request from a new request.",
        )
    })
}

/// The setting because of which nothing is promised about the place of records: a producer that sends again and is not
/// recognised.
pub(in crate::checker) fn repeats_unnoticed(plan: &Plan) -> Option<String> {
    let careless = |writer: &Writer<'_>| !writer.config.enable_idempotence && repeats(writer.config);
    plan.writers().find(careless).map(|_| "enable.idempotence=false".to_owned())
}

/// Whether a record may be stored twice.
pub(in crate::checker) fn copy(run: &FinishedRun<'_>, copy: &Copy) -> Option<Excuse> {
    let config = run.producer(copy.record.producer)?.config;
    if config.enable_idempotence {
        let given_up = run.one_given_up([(&copy.first.0, copy.first.1), (&copy.again.0, copy.again.1)]);
        let between = (copy.first.0 == copy.again.0).then_some(copy.first.1..=copy.again.1);
        return given_up.or_else(|| run.producer_forgotten(copy.record, &copy.again.0, &between?));
    }
    repeats(config).then(|| {
        Excuse::new(
            "enable.idempotence=false",
            "Without idempotence, if a request is written but not acknowledged, the retry writes it again.",
        )
    })
}

/// Whether an offset may have stood for two records. The violation names the acknowledged record whose place holds
/// another; it names none if two readers disagree.
pub(in crate::checker) fn disagreement(run: &FinishedRun<'_>, violation: &Violation) -> Option<Excuse> {
    let (partition, offset) = (violation.partition.as_ref()?, violation.offset?);
    let Some(record) = violation.record else {
        // Readers see only what is committed: it must have been given up, and the offset used again.
        return run
            .committed_records_given_up(violation)
            .or_else(|| run.misplaced(partition, offset))
            .or_else(|| kept_below_the_start(run, partition, offset));
    };
    // The offset is free for another record exactly if the acknowledged one may be gone from it.
    let acks = run.history.producers.get(record.producer as usize)?.acks;
    let send = run.history.send(record)?;
    gone(run, acks, send, partition, Some(offset))
        // Or retention took it, and then the log went back behind its own start.
        .or_else(|| went_back(run, partition, offset, run.deletion_of(partition, offset, send)?.at))
        .or_else(|| came_back(run, send, partition, offset))
        .or_else(|| kept_below_the_start(run, partition, offset))
}

/// Whether a log may have gone back to an offset that retention had taken at a time. No copy of that record need have been lost for
/// it: a replica that begins anew has lost what came behind.
fn went_back(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
    deleted: Instant,
) -> Option<Excuse> {
    let by = run.replaced_by(partition, offset);
    run.given_up_between(partition, offset, (deleted, by)).or_else(|| {
        let cuts = run.partition(partition)?.cuts.iter();
        let behind = cuts.filter(|cut| cut.why == LOST_AT_RESTART && deleted <= cut.at && cut.to <= offset);
        let mut lost = behind.flat_map(|cut| &cut.lost).filter(|batch| offset < batch.base);
        lost.find_map(|batch| run.too_many_copies_lost(partition, batch.base, Some(batch.epoch), by))
    })
}

/// Whether a retry was acknowledged at an offset that had been another record's, which retention had taken. A leader forgets its
/// epochs with its records, so a follower that comes later does not cut its own batch there. If it leads, it knows the retry.
fn kept_below_the_start(run: &FinishedRun<'_>, wanted: &TopicPartition, offset: Offset) -> Option<Excuse> {
    let state = run.partition(wanted)?;
    let here = run.appends_at(wanted, offset, None).into_iter();
    let newest = here.map(|append| append.batch.epoch).max()?;
    let deleted = state.deletions_past(offset).iter().find(|one| one.took(offset) == Some(newest))?.at;
    let was_too_late = |given: &Acknowledgement| {
        let mut before = state.appends.iter().take_while(|append| append.at <= deleted);
        given.epoch > newest
            && run.epoch_of_batch(wanted, offset, given) < newest
            && !before.any(|append| append.broker == given.broker && append.batch.epoch >= newest)
    };
    if !state.acknowledgements_between(offset, deleted, None).any(was_too_late) {
        return None;
    }
    let was_taken = |send: &&Send| {
        send.acknowledged() == Some((wanted, Some(offset)))
            && run.deletion_of(wanted, offset, send).is_some_and(|one| one.at == deleted)
    };
    let mut taken = run.history.sends.iter().flatten().filter(was_taken);
    let due = taken.find_map(|send| run.retention(wanted, offset, send))?;
    let so = "The deleted records included the point where a follower's log diverged from the leader's. The follower kept its own record there, and acknowledged a retry of it after becoming leader.";
    Some(Excuse::new(due.setting, format!("{} {so}", due.sentence)))
}

/// Whether a later leader had the record at its offset again, and all that had stood there in between may have been gone by then.
fn came_back(run: &FinishedRun<'_>, send: &Send, wanted: &TopicPartition, offset: Offset) -> Option<Excuse> {
    let own = run.epoch_of_batch(wanted, offset, run.acknowledgements(wanted, offset, send).next()?);
    let here = run.appends_at(wanted, offset, None).into_iter();
    let between: BTreeSet<_> = here.map(|append| append.batch.epoch).filter(|epoch| *epoch > own).collect();
    let back = led_with(run, wanted, offset, (own, *between.last()?))?;
    let excuses =
        between.into_iter().map(|epoch| run.too_many_copies_lost(wanted, offset, Some(epoch), back));
    excuses.collect::<Option<Vec<_>>>()?.pop()
}

/// Whether what epoch `old` wrote at an offset was given up for what epoch `new` has there, however late a reader gets it: by an
/// unclean election, or with too many of its copies, unless a still later leader had it again.
pub(in crate::checker) fn superseded(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
    (old, new): (LeaderEpoch, LeaderEpoch),
) -> bool {
    run.unclean_between(partition, old, new)
        || old < new
            && run
                .too_many_copies_lost(partition, offset, Some(old), run.replaced_by(partition, offset))
                .is_some()
            && led_with(run, partition, offset, (old, new)).is_none()
}

/// When a leader of an epoch above `new` last began with what epoch `old` wrote at an offset.
fn led_with(
    run: &FinishedRun<'_>,
    wanted: &TopicPartition,
    offset: Offset,
    (old, new): (LeaderEpoch, LeaderEpoch),
) -> Option<Instant> {
    let state = run.partition(wanted)?;
    let began = run.happenings_of(wanted).iter().rfind(|it| {
        matches!(&it.what, What::Event(Event::BecameLeader { partition, epoch, .. }) if partition == wanted && *epoch > new)
            && it.node.and_then(|node| state.held(node, offset, it.at)).is_some_and(|had| had.batch.epoch == old)
    })?;
    Some(began.at)
}

pub(super) fn repeats(config: &ProducerConfig) -> bool {
    config.retries > 0
}

#[cfg(test)]
mod tests {
    use tribunal_engine::event::ElectionReason;
    use tribunal_engine::id::{NodeId, ProducerId};

    use super::*;
    use crate::checker::sample::Sample;
    use crate::evidence::history::{Transaction, TransactionEnd};
    use crate::scenario::Guarantee;

    const ALL: [i32; 3] = [1, 2, 3];
    const NOT_FLUSHED: &str = "log.flush.interval.messages (default)";

    /// Every replica takes a record of producer 0, and it is acknowledged.
    fn write(sample: &mut Sample, offset: i64, key: u64) {
        let invoked = sample.tick();
        ALL.iter().for_each(|broker| sample.append(*broker, offset, offset, 0, *broker == 1));
        sample.acknowledge(1, offset, 0, Acks::All, &ALL);
        sample.acked(0, offset);
        let send = sample.history.sends[0].last_mut().expect("it was sent");
        (send.invoked, send.key) = (invoked, Some(key));
    }

    fn led() -> Sample {
        let mut sample = Sample::new();
        sample.producer(Acks::All);
        sample.elect(1, 0, &ALL);
        sample
    }

    #[test]
    fn a_compacted_record_may_be_gone_only_with_a_later_one_of_its_key() {
        let verdict = |later_key: u64| {
            let mut sample = led();
            write(&mut sample, 0, 1);
            write(&mut sample, 1, later_key);
            sample.compacts(1, 2);
            ALL.iter().for_each(|broker| sample.power_cycle(*broker, 1));
            sample.log_is(&[]);
            sample.judged(Guarantee::NoAckedRecordLost)
        };
        assert_eq!(verdict(1), NOT_FLUSHED);
        assert_eq!(verdict(2), "Broken");
    }

    #[test]
    fn a_replica_may_compact_with_a_record_that_its_next_leader_has_lost() {
        let verdict = |compacts: i32| {
            let mut sample = led();
            write(&mut sample, 0, 1);
            write(&mut sample, 1, 1);
            [2, 3].into_iter().for_each(|broker| sample.power_cycle(broker, 1));
            sample.compacts(compacts, 2);
            sample.elect(2, 1, &[2]);
            sample.truncate(1, 1);
            sample.log_is(&[]);
            sample.judged(Guarantee::NoAckedRecordLost)
        };
        assert_eq!(verdict(1), NOT_FLUSHED);
        assert_eq!(verdict(2), "Broken", "that one no longer had the later record");
    }

    #[test]
    fn a_record_may_be_taken_for_a_retry_only_if_the_coordinator_lost_its_epochs() {
        let verdict = |dark: &[i32]| {
            let mut sample = led();
            sample.plan.cluster.config.transaction.state_log_num_partitions = 1;
            let (partition, isr) = (TopicPartition::new("__transaction_state", 0), ALL.map(NodeId).to_vec());
            let (leader, epoch, reason) = (Some(NodeId(1)), LeaderEpoch(0), ElectionReason::Created);
            sample.event(100, Event::LeaderElected { partition, leader, epoch, isr, reason });
            let begin = |sample: &mut Sample, record: u64| {
                let (id, owner, began) = ("shop".to_owned(), (ProducerId(7), 3), sample.tick());
                let (records, end) = (record..record + 1, TransactionEnd::Committed);
                let one =
                    Transaction { id, owner, producer: 0, records, began, asked: None, ended: None, end };
                sample.history.transactions.push(one);
            };
            begin(&mut sample, 0);
            write(&mut sample, 0, 1);
            dark.iter().for_each(|broker| sample.power_cycle(*broker, 1));
            begin(&mut sample, 1);
            sample.acknowledge(1, 0, 0, Acks::All, &ALL);
            sample.acked(0, 0);
            sample.log_is(&[(0, 0, 0)]);
            sample.judged(Guarantee::NoAckedRecordLost)
        };
        assert_eq!(verdict(&ALL), NOT_FLUSHED);
        assert_eq!(verdict(&[1, 2]), "transaction.state.log.min.isr=2");
        assert_eq!(verdict(&[1]), "Broken");
    }

    #[test]
    fn a_record_may_come_back_if_the_one_that_had_taken_its_place_may_be_lost() {
        let with_later = |loses_it: fn(&mut Sample), later: fn(&mut Sample)| {
            let mut sample = Sample::new();
            let producer = sample.producer(Acks::Leader);
            sample.elect(1, 0, &[1, 2]);
            let record = sample.acked(producer, 0);
            sample.append(1, 0, 0, 0, true);
            sample.acknowledge(1, 0, 0, Acks::Leader, &[1, 2]);
            sample.history.sends[0][0].completed = Some(sample.tick());
            sample.elect(2, 1, &[2, 3]);
            [2, 3].into_iter().for_each(|broker| sample.append(broker, 0, 0, 1, broker == 2));
            sample.high_watermark(2, 1);
            loses_it(&mut sample);
            sample.elect(1, 2, &[1, 2]);
            sample.high_watermark(1, 1);
            later(&mut sample);
            let run = sample.outcome();
            let send = run.history.send(record).expect("it was sent");
            came_back(&run.finished(&sample.plan), send, &sample.partition, Offset(0)).is_some()
        };
        let allowed = |loses_it| with_later(loses_it, |_| {});
        let both_go_dark: fn(&mut Sample) =
            |sample| [2, 3].into_iter().for_each(|broker| sample.power_cycle(broker, 0));
        assert!(allowed(both_go_dark));
        assert!(!with_later(|_| {}, both_go_dark), "it was back before");
        assert!(!allowed(|sample| sample.power_cycle(2, 0)), "a copy was left");
        assert!(!allowed(|sample| [2, 3].into_iter().for_each(|broker| sample.truncate(broker, 0))));
    }

    #[test]
    fn only_a_loss_before_the_next_record_explains_that_an_offset_was_used_again() {
        let allowed = |is_before: bool| {
            let mut sample = led();
            (0..2).for_each(|offset| write(&mut sample, offset, 1));
            let deleted = sample.tick();
            let loses = |sample: &mut Sample| [1, 2].map(|broker| sample.power_cycle(broker, 0));
            is_before.then(|| loses(&mut sample));
            sample.truncate(3, 0);
            sample.elect(3, 1, &[3]);
            sample.append(3, 0, 0, 1, true);
            (!is_before).then(|| loses(&mut sample));
            let (run, epochs) = (sample.finished(), (LeaderEpoch(0), LeaderEpoch(1)));
            [
                went_back(&run, &sample.partition, Offset(0), deleted).is_some(),
                superseded(&run, &sample.partition, Offset(0), epochs),
            ]
        };
        assert_eq!([true, false].map(allowed), [[true; 2], [false; 2]]);
    }

    #[test]
    fn a_retry_may_be_acknowledged_where_retention_has_taken_another_record() {
        // Broker 1 has a record that was never committed. Broker 2 commits another there and deletes it. Then broker 1 leads again.
        let verdict = |kept_millis: i64, before_the_deletion: fn(&mut Sample)| {
            let mut sample = led();
            sample.plan.topics[0].config.log.retention_millis = kept_millis;
            let (waiting, sent) = (sample.producer(Acks::All), sample.tick());
            sample.append(1, 0, 0, 0, true);
            sample.elect(2, 1, &[2, 3]);
            let other_sent = sample.tick();
            [2, 3].into_iter().for_each(|broker| sample.append(broker, 0, 0, 1, broker == 2));
            sample.acknowledge(2, 0, 1, Acks::All, &[2, 3]);
            sample.acked(0, 0);
            sample.history.sends[0][0].invoked = other_sent;
            before_the_deletion(&mut sample);
            sample.event(2, Event::LogStart { partition: sample.partition.clone(), log_start: Offset(1) });
            sample.elect(1, 2, &ALL);
            sample.acknowledge(1, 0, 2, Acks::All, &ALL);
            sample.acked(waiting, 0);
            sample.history.sends[1][0].invoked = sent;
            sample.judged(Guarantee::OffsetMeansOneRecord)
        };
        assert_eq!(verdict(1, |_| {}), "retention.ms=1");
        assert_eq!(verdict(1000, |_| {}), "Broken", "it was deleted too early");
        assert_eq!(
            verdict(1, |sample| sample.append(1, 1, 1, 1, false)),
            "Broken",
            "it followed and did not cut"
        );
    }

    #[test]
    fn a_record_may_lie_below_the_start_of_a_leader_that_deleted_what_was_lost_there() {
        fn delete(sample: &mut Sample, broker: i32) {
            let partition = sample.partition.clone();
            sample.event(broker, Event::LogStart { partition, log_start: Offset(1) });
        }
        // Brokers 2 and 3 give a record up and commit another in its place. Broker 1 keeps the first, and leads again.
        let verdict = |loses_it: fn(&mut Sample), then: fn(&mut Sample)| {
            let mut sample = led();
            ALL.iter().for_each(|broker| sample.append(*broker, 0, 0, 0, *broker == 1));
            loses_it(&mut sample);
            sample.elect(2, 1, &[2, 3]);
            let sent = sample.tick();
            [2, 3].into_iter().for_each(|broker| sample.append(broker, 0, 0, 1, broker == 2));
            sample.acknowledge(2, 0, 1, Acks::All, &[2, 3]);
            sample.acked(0, 0);
            sample.history.sends[0][0].invoked = sent;
            then(&mut sample);
            sample.elect(1, 2, &ALL);
            sample.log_is(&[]);
            sample.judged(Guarantee::NoAckedRecordLost)
        };
        let both: fn(&mut Sample) =
            |sample| [2, 3].into_iter().for_each(|broker| sample.power_cycle(broker, 0));
        let one: fn(&mut Sample) = |sample| {
            sample.power_cycle(2, 0);
            sample.truncate(3, 0);
        };
        let follows_first: fn(&mut Sample) = |sample| {
            sample.append(1, 1, 1, 1, false);
            delete(sample, 1);
        };
        let leader_first: fn(&mut Sample) =
            |sample| [2, 1].into_iter().for_each(|broker| delete(sample, broker));
        assert_eq!(verdict(both, |sample| delete(sample, 1)), NOT_FLUSHED);
        assert_eq!(verdict(one, |sample| delete(sample, 1)), "Broken", "a copy was left");
        assert_eq!(verdict(both, |_| {}), "Broken", "nothing was deleted");
        assert_eq!(verdict(both, follows_first), "Broken", "it followed and did not cut");
        assert_eq!(verdict(both, leader_first), "Broken", "the new record was deleted too early");
    }

    #[test]
    fn a_reader_may_get_late_what_was_lost_with_too_many_copies() {
        let verdict = |loses_it: fn(&mut Sample), then: fn(&mut Sample)| {
            let mut sample = led();
            write(&mut sample, 0, 1);
            loses_it(&mut sample);
            sample.elect(1, 1, &[1, 2]);
            let sent = sample.tick();
            [1, 2].into_iter().for_each(|broker| sample.append(broker, 0, 0, 1, broker == 1));
            sample.acknowledge(1, 0, 1, Acks::All, &[1, 2]);
            sample.acked(0, 0);
            sample.history.sends[0][1].invoked = sent;
            then(&mut sample);
            sample.reader("audit", &[(0, 0, 0)]);
            sample.judged(Guarantee::OffsetMeansOneRecord)
        };
        let both: fn(&mut Sample) =
            |sample| [1, 2].into_iter().for_each(|broker| sample.power_cycle(broker, 0));
        let one: fn(&mut Sample) = |sample| {
            sample.power_cycle(1, 0);
            sample.truncate(2, 0);
        };
        assert_eq!(verdict(both, |_| {}), NOT_FLUSHED);
        assert_eq!(verdict(one, |_| {}), "Broken", "a copy was left");
        assert_eq!(
            verdict(both, |sample| sample.elect(3, 2, &[3])),
            "Broken",
            "the newer record is the lost one"
        );
    }

    #[test]
    fn what_the_leader_has_above_its_high_watermark_is_not_lost() {
        let verdict = |high_watermark: i64| {
            let mut sample = led();
            write(&mut sample, 0, 1);
            write(&mut sample, 1, 2);
            sample.high_watermark(1, high_watermark);
            sample.history.final_read_began = Some(sample.tick());
            sample.log_is(&[(0, 0, 0)]);
            sample.judged(Guarantee::NoAckedRecordLost)
        };
        assert_eq!(verdict(1), "Held");
        assert_eq!(verdict(2), "Broken");
    }

    #[test]
    fn with_acks_0_only_what_follows_the_last_record_that_was_read_may_be_above_the_high_watermark() {
        let verdict = |read: u64| {
            let mut sample = Sample::new();
            let producer = sample.producer(Acks::None);
            sample.elect(1, 0, &ALL);
            for offset in 0..2 {
                sample.append(1, offset, offset, 0, true);
                sample.acked_without_offset(producer);
            }
            sample.high_watermark(1, 1);
            sample.history.final_read_began = Some(sample.tick());
            sample.log_is(&[(0, 0, read)]);
            sample.judged(Guarantee::NoAckedRecordLost)
        };
        assert_eq!(verdict(0), "Held");
        assert_eq!(verdict(1), "acks=0");
    }
}
