//! Appends, segments, cursors.

use super::*;
use crate::log::Turn;

#[test]
fn a_leader_assigns_offsets_and_its_epoch() {
    let mut bench = Bench::new(1 << 20);
    bench.append(3, 1, 0);
    let id = bench.append(2, 2, 4);
    assert_eq!((id.base, id.last, id.epoch), (Offset(3), Offset(4), LeaderEpoch(4)));
    assert_eq!(bench.log.end_offset(), Offset(5));
    assert_eq!(bench.log.epoch_of_last_record(), Some(LeaderEpoch(4)));
}

#[test]
fn a_follower_takes_only_what_follows_its_end_in_no_older_epoch() {
    let mut bench = Bench::new(1 << 20);
    bench.append(2, 1, 5);
    let mut follow = |base, epoch| {
        let sent = batch(1, 2).with_position(Offset(base), LeaderEpoch(epoch));
        bench.log.append_as_follower(sent, &mut bench.io)
    };
    assert_eq!(follow(1, 5), Err(AppendError::NotAtEnd { base: Offset(1), end: Offset(2) }));
    assert_eq!(follow(3, 5), Err(AppendError::NotAtEnd { base: Offset(3), end: Offset(2) }));
    assert_eq!(follow(2, 4), Err(AppendError::OldEpoch { epoch: LeaderEpoch(4), latest: LeaderEpoch(5) }));
    assert_eq!(follow(2, 6).map(|id| id.last), Ok(Offset(2)));
    assert_eq!(bench.log.epochs().entries().len(), 2);
}

#[test]
fn a_follower_syncs_a_new_epoch_before_it_writes_the_first_batch_of_it() {
    let mut bench = Bench::new(1 << 20);
    let mut follow = |base, epoch| {
        let sent = batch(1, base).with_position(Offset(base), LeaderEpoch(epoch));
        bench.log.append_as_follower(sent, &mut bench.io).expect("it follows the end");
        let named = bench.take_operations().filter_map(|(op, _)| match op {
            DiskOp::Sync { file } => Some(format!("sync {}", file.name)),
            DiskOp::Append { file, .. } if file.name.ends_with(".log") => Some("write".to_owned()),
            _ => None,
        });
        named.collect::<Vec<_>>()
    };
    assert_eq!(follow(0, 1), ["write"], "no older checkpoint can come back");
    assert_eq!(follow(1, 2), ["sync leader-epoch-checkpoint", "write"]);
    assert_eq!(follow(2, 2), ["write"]);
}

#[test]
fn a_batch_that_does_not_fit_begins_a_segment_named_after_its_offset() {
    let bench = Bench::with_three_segments();
    let names: Vec<String> = bench.disk.files(DIRECTORY).into_iter().map(|(name, _)| name).collect();
    let expected = [
        "00000000000000000000.index",
        "00000000000000000000.log",
        "00000000000000000000.timeindex",
        "00000000000000000004.index",
        "00000000000000000004.log",
        "00000000000000000004.snapshot",
        "00000000000000000004.timeindex",
        "00000000000000000008.log",
        "00000000000000000008.snapshot",
        "leader-epoch-checkpoint",
    ];
    assert_eq!(names, expected);
}

#[test]
fn a_batch_larger_than_a_segment_gets_one_of_its_own() {
    let mut bench = Bench::new(10);
    bench.append(1, 1, 0);
    bench.append(1, 2, 0);
    assert_eq!(bench.log.segments.len(), 2);
}

#[test]
fn the_content_of_a_batch_is_not_copied_on_its_way_to_the_disk() {
    let mut bench = Bench::new(1 << 20);
    let batch = batch(1, 1);
    let content = batch.parts()[1].as_ptr();
    bench.log.append_as_leader(batch, LeaderEpoch(0), &mut bench.io);
    let appended = bench.io.drain().find_map(|(op, _)| match op {
        DiskOp::Append { file, parts } if file.name.ends_with(".log") => {
            parts.last().map(|part| part.as_ptr())
        }
        _ => None,
    });
    assert_eq!(appended, Some(content));
}

#[test]
fn what_is_accepted_becomes_submitted_and_durable_as_operations_end() {
    let mut bench = Bench::new(1 << 20);
    bench.append(2, 1, 0);
    assert_eq!(bench.log.progress().submitted(), Offset(0));
    bench.perform_all();
    assert_eq!((bench.log.progress().submitted(), bench.log.progress().durable()), (Offset(2), Offset(0)));
    bench.log.sync(&mut bench.io);
    bench.append(1, 2, 0);
    bench.perform_all();
    assert_eq!((bench.log.progress().submitted(), bench.log.progress().durable()), (Offset(3), Offset(2)));
}

#[test]
fn a_segment_that_is_closed_is_synced_with_its_indexes() {
    let bench = Bench::with_three_segments();
    assert_eq!(bench.log.progress().durable(), Offset(8));
}

#[test]
fn a_batch_much_younger_than_the_first_of_its_segment_begins_a_new_one() {
    let settings = LogConfig { segment_millis: 100, ..LogConfig::default() };
    let mut bench = Bench::with(settings);
    // Timestamps: 10, 110, 111.
    for (count, salt) in [(1, 1), (1, 11), (2, 11)] {
        bench.append(count, salt, 0);
    }
    let bases: Vec<i64> = bench.log.segments.iter().map(|segment| segment.base.0).collect();
    assert_eq!(bases, [0, 2]);
}

#[test]
fn a_sync_covers_what_is_not_durable_and_nothing_else() {
    let mut bench = Bench::with_three_segments();
    let synced = |bench: &mut Bench| -> Vec<LogCompletion> {
        bench.log.sync(&mut bench.io);
        std::iter::from_fn(|| bench.perform_one()).map(|(_, completion)| completion).collect()
    };
    let expected = LogCompletion::Synced { generation: 0, from: Offset(8), end: Offset(12) };
    assert_eq!(synced(&mut bench), vec![expected]);
    assert_eq!(bench.log.progress().durable(), Offset(12));
    assert_eq!(synced(&mut bench), vec![]);
}

#[test]
fn what_waits_for_a_sync_gets_no_second_one() {
    let mut bench = Bench::new(2 * batch(2, 0).size());
    for salt in 0..6 {
        bench.append(2, salt, 1);
        bench.log.sync(&mut bench.io);
    }
    let completions = std::iter::from_fn(|| bench.perform_one()).map(|(_, completion)| completion);
    assert_eq!(
        completions.filter(|completion| matches!(completion, LogCompletion::Synced { .. })).count(),
        6
    );
    assert_eq!(bench.log.progress().durable(), Offset(12));
}

#[test]
fn a_synced_segment_is_not_durable_before_the_one_it_follows() {
    let mut bench = Bench::new(2 * batch(2, 0).size());
    for salt in 0..6 {
        bench.append(2, salt, 1);
    }
    bench.log.sync(&mut bench.io);
    let mut completions: Vec<LogCompletion> = bench.io.drain().map(|(_, completion)| completion).collect();
    // The syncs of the first segment failed: nobody reports them.
    completions.retain(|completion| !matches!(completion, LogCompletion::Synced { from: Offset(0), .. }));
    for completion in completions {
        bench.log.complete(completion, &DiskDone::Done, &mut bench.io);
    }
    assert_eq!(bench.log.progress().submitted(), Offset(12));
    assert_eq!(bench.log.progress().durable(), Offset(0));
}

/// KAFKA-7415: a leader that writes nothing must still know where its epoch begins.
#[test]
fn kafka_7415_an_epoch_is_persisted_when_it_begins_and_not_with_its_first_record() {
    let mut bench = Bench::new(1 << 20);
    bench.append(3, 1, 1);
    bench.perform_all();
    bench.start_epoch(2);
    assert_eq!(
        bench.log.end_offset_for(LeaderEpoch(1)),
        Some(EpochEnd { epoch: LeaderEpoch(1), end: Offset(3) })
    );
    bench.perform_all();
    assert_eq!(bench.checkpoint(), "0\n2\n1 0\n2 3\n");
    // Elected again without a write: the question about epoch 1 has the same answer.
    bench.start_epoch(3);
    bench.perform_all();
    assert_eq!(bench.checkpoint(), "0\n2\n1 0\n3 3\n");
    assert_eq!(
        bench.log.end_offset_for(LeaderEpoch(1)),
        Some(EpochEnd { epoch: LeaderEpoch(1), end: Offset(3) })
    );
    assert_eq!(bench.log.last_fetched_epoch(), Some(LeaderEpoch(3)));
    assert_eq!(bench.log.epoch_of_last_record(), Some(LeaderEpoch(1)));
}

#[test]
#[should_panic(expected = "a leader of epoch 4 cannot append after epoch 5")]
fn a_leader_of_an_older_epoch_is_a_bug_of_ours() {
    let mut bench = Bench::new(1 << 20);
    bench.start_epoch(5);
    bench.append(1, 1, 4);
}

#[test]
fn appends_need_not_wait_for_a_closed_segment_or_a_periodic_sync() {
    let in_foreground = |bench: &mut Bench| -> Vec<String> {
        let operations = bench.take_operations().filter(|(_, turn)| *turn != Turn::Background);
        operations.map(|(op, ..)| op.to_string().split(' ').take(2).collect::<Vec<_>>().join(" ")).collect()
    };
    let append = "append orders-0/00000000000000000012.log";
    let mut bench = Bench::with_three_segments();
    bench.append(2, 6, 3);
    assert_eq!(in_foreground(&mut bench), [append], "the batch begins a new segment");
    assert!(!bench.log.sync_in_background(&mut bench.io) && bench.io.is_empty(), "syncs do not pile up");

    let mut bench = Bench::with_three_segments();
    assert!(bench.log.sync_in_background(&mut bench.io) && !bench.io.is_empty());
    assert!(in_foreground(&mut bench).is_empty());

    let mut bench = Bench::with_three_segments();
    bench.log.configure(LogConfig { flush_messages: 1, ..bench.settings });
    bench.append(2, 6, 3);
    assert_eq!(in_foreground(&mut bench), [append.to_owned(), append.replace("append", "sync")]);
}

/// The turns of the operations that have been emitted since the last time, but for appends and the background.
fn turns_of_syncs_and_cuts(bench: &mut Bench) -> Vec<Turn> {
    let others = bench.take_operations().filter(|(op, ..)| !matches!(op, DiskOp::Append { .. }));
    others.map(|(_, turn)| turn).filter(|turn| *turn != Turn::Background).collect()
}

#[test]
fn a_new_leader_does_not_wait_for_the_background() {
    let mut bench = Bench::with_three_segments();
    bench.log.start_epoch(LeaderEpoch(9), &mut bench.io);
    bench.log.sync_epochs(&mut bench.io);
    assert_eq!(turns_of_syncs_and_cuts(&mut bench), [Turn::Passing; 2]);
}

#[test]
fn a_flush_waits_for_the_background_only_if_that_makes_earlier_records_durable() {
    type Before = fn(&mut Bench);
    let sync: Before = |bench| {
        bench.log.sync(&mut bench.io);
        bench.perform_all();
    };
    let delete: Before = |bench| assert!(bench.log.advance_start(Offset(11), &mut bench.io));
    let periodic: Before = |bench| assert!(bench.log.sync_in_background(&mut bench.io));
    let cases: [(&[Before], Turn); 5] = [
        (&[], Turn::InOrder),
        (&[periodic], Turn::InOrder),
        (&[delete], Turn::InOrder),
        (&[sync], Turn::Passing),
        (&[sync, delete], Turn::Passing),
    ];
    for (number, (before, expected)) in cases.into_iter().enumerate() {
        let mut bench = Bench::with_three_segments();
        before.iter().for_each(|step| step(&mut bench));
        bench.log.configure(LogConfig { flush_messages: 1, ..bench.settings });
        // It begins a new segment.
        bench.append(2, 6, 3);
        assert_eq!(turns_of_syncs_and_cuts(&mut bench), [expected], "case {number}");
    }
}

/// Kafka 4.4.0 made 32 writes and 32 syncs on a follower for 10 001 batches with `flush.messages=1`.
#[test]
fn the_batches_of_a_fetch_share_one_write_and_one_sync_in_each_segment() {
    let segment_bytes = 5 * batch(2, 0).size();
    for (count, segments) in [(5, 1), (8, 2)] {
        let mut bench = Bench::with(LogConfig { segment_bytes, flush_messages: 1, ..LogConfig::default() });
        for salt in 0..count {
            let fetched = batch(2, salt).with_position(Offset(2 * salt), LeaderEpoch(1));
            bench.log.append_fetched(&fetched, &mut bench.io).expect("it follows the end");
        }
        bench.log.end_fetch(&mut bench.io);
        let (mut writes, mut syncs) = (0, 0);
        while let Some((_, completion)) = bench.perform_one() {
            writes += u32::from(matches!(completion, LogCompletion::Appended { .. }));
            syncs += u32::from(matches!(completion, LogCompletion::Synced { .. }));
            assert_eq!(bench.log.progress().submitted(), bench.log.progress().durable());
        }
        assert_eq!((writes, syncs), (segments, segments));
        assert_eq!(bench.log.progress().durable(), Offset(2 * count));
        assert_eq!(index_of(&bench.recover().0), index_of(&bench.log));
    }
}
