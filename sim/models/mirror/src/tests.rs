//! Logs and journals made by hand.

use tribunal_engine::client::ConsumedRecord;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant, Timestamp};
use tribunal_mirror::Observer as _;

use super::*;

fn orders() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

fn record(offset: i64) -> ConsumedRecord {
    let (partition, value) = (orders(), Some(offset.to_string().into()));
    ConsumedRecord {
        partition,
        offset: Offset(offset),
        leader_epoch: LeaderEpoch(0),
        timestamp: Timestamp(7),
        key: None,
        value,
        headers: Vec::new(),
    }
}

fn log(records: &[i64]) -> Log {
    Log {
        records: (0..).map(Offset).zip(records.iter().map(|of| Content::of(&record(*of)))).collect(),
        ..Log::default()
    }
}

/// Each life reads some offsets of a source of six. The target has `target`, and has acknowledged its last record.
fn pair_with(lives: &[&[i64]], target: &[i64], change: impl Fn(&mut Log, &mut Log)) -> Pair {
    let shared = Shared::default();
    for life in lives {
        shared.begin_life();
        life.iter().for_each(|offset| shared.read(&record(*offset)));
    }
    shared.acknowledged(&orders(), Offset(target[target.len() - 1]), Some(Offset(target.len() as i64 - 1)));
    let (mut source, mut target) = (log(&[0, 1, 2, 3, 4, 5]), log(target));
    change(&mut source, &mut target);
    Pair::new(&shared.finish(), &orders(), &source, &target, &(0..6).map(Offset).collect())
}

fn pair(target: &[i64]) -> Pair {
    pair_with(&[target], target, |_, _| {})
}

#[test]
fn a_replay_is_in_order_and_complete() {
    let found = pair(&[0, 1, 2, 3, 2, 3, 4, 5]);
    assert!(
        found.absent.is_empty() && found.late.is_empty() && found.copies.iter().all(|copy| copy.is_whole)
    );
    assert_eq!((found.copied(), found.copies.len()), (6, 8));
}

#[test]
fn a_gap_differs_from_a_mirror_that_is_behind() {
    assert_eq!(pair(&[0, 1, 3, 4]).absent, [(Offset(2), Absence::Missing), (Offset(5), Absence::Behind)]);
    assert_eq!(pair(&[0, 2, 1, 3, 4, 5]).late, [Offset(1)]);
}

#[test]
fn a_deleted_record_was_passed_only_by_a_life_that_knew_its_position() {
    let delete = |source: &mut Log, _: &mut Log| {
        source.start = Offset(3);
        source.records = source.records.split_off(&Offset(3));
    };
    let absence = |lives: &[&[i64]]| pair_with(lives, &[0, 1, 3, 4, 5], delete).absent;
    assert_eq!(absence(&[&[0, 1, 3, 4, 5]]), [(Offset(2), Absence::Deleted { was_passed: true })]);
    assert_eq!(absence(&[&[0, 1], &[3, 4, 5]]), [(Offset(2), Absence::Deleted { was_passed: false })]);
}

#[test]
fn a_copy_with_another_timestamp_is_whole_only_if_brokers_set_it() {
    for has_broker_time in [false, true] {
        let found = pair_with(&[&[0, 1]], &[0, 1], |_, target| {
            target.records.values_mut().for_each(|content| content.timestamp = Timestamp(8));
            target.has_broker_time = has_broker_time;
        });
        assert!(found.copies.iter().all(|copy| copy.of.is_some() && copy.is_whole == has_broker_time));
    }
}

#[test]
fn no_start_skips_a_record_that_the_source_has_lost() {
    let found = pair_with(&[&[0, 1, 2, 3]], &[0, 1, 2, 3], |source, _| *source = log(&[0, 9]));
    assert_eq!(found.skipped(Offset(0), Offset(4)).collect::<Vec<_>>(), [Offset(0)]);
    assert_eq!(found.first_skipped()(Offset(1), Offset(4)), None);
}

#[test]
fn a_start_within_an_unfinished_replay_skips_what_only_the_first_life_copied() {
    let found = pair(&[0, 1, 2, 3, 4, 1, 2]);
    assert_eq!(found.skipped(Offset(2), Offset(6)).collect::<Vec<_>>(), [Offset(3), Offset(4)]);
    let first = found.first_skipped();
    for (needed, start) in (0..7).flat_map(|needed| (0..8).map(move |start| (Offset(needed), Offset(start))))
    {
        assert_eq!(first(needed, start).is_some(), found.skipped(needed, start).next().is_some());
    }
    assert_eq!([found.repeated(Offset(2), Offset(0)), found.repeated(Offset(2), Offset(2))], [4, 2]);
}

#[test]
fn records_in_flight_are_exposed_and_not_lost() {
    let at = |seconds: u64| Instant::START.after(Duration::from_secs(seconds));
    let exposure: Exposure =
        [(at(1), Some(at(2))), (at(3), Some(at(6))), (at(4), None), (at(9), None)].into_iter().collect();
    assert_eq!(exposure.lost(at(5), None), (1, Duration::from_secs(1)));
    assert_eq!(exposure.lost(at(5), Some(at(6))), (2, Duration::from_secs(2)));
    assert_eq!(exposure.steps().iter().map(|(_, count)| *count).collect::<Vec<_>>(), [1, 0, 1, 2, 1, 2]);
}
