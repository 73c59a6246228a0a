//! Logs read back from whole, torn, damaged and meaningless files.

use std::cell::RefCell;
use std::rc::Rc;

use proptest::prelude::*;

use super::*;
use crate::log::checkpoint::Checkpoint;
use crate::storage::{Disk, DiskError, DiskOutcome};

const SEGMENTS: [&str; 3] =
    ["00000000000000000000.log", "00000000000000000004.log", "00000000000000000008.log"];

/// After recovery the files say what the log says: another one finds nothing to cut.
fn recovers_for_good(disk: &MemoryDisk, settings: LogConfig) -> (PartitionLog, Option<RecoveryCut>) {
    let (log, cut) = recover(disk, settings);
    let (again, nothing) = recover(disk, settings);
    assert_eq!(nothing, None);
    assert_eq!(index_of(&again), index_of(&log));
    assert_eq!(again.epochs(), log.epochs());
    (log, cut)
}

/// The end offset and size of each batch of a bench's log, in order.
fn boundaries(bench: &Bench) -> Vec<(Offset, Offset)> {
    index_of(&bench.log).into_iter().map(|(base, next, _)| (base, next)).collect()
}

#[test]
fn nothing_on_disk_is_an_empty_log() {
    let disk = MemoryDisk::new();
    let (log, cut) = recover(&disk, LogConfig { segment_bytes: 100, ..LogConfig::default() });
    assert_eq!((log.start_offset(), log.end_offset(), cut), (Offset(0), Offset(0), None));
    assert_eq!(disk.files(DIRECTORY), vec![]);
}

#[test]
fn a_whole_log_comes_back_as_it_was_and_durable() {
    let bench = Bench::with_three_segments();
    let before = bench.disk.files(DIRECTORY);
    let (log, cut) = recovers_for_good(&bench.disk, bench.settings);
    assert_eq!(cut, None);
    assert_eq!(index_of(&log), index_of(&bench.log));
    assert_eq!(log.epochs(), bench.log.epochs());
    assert_eq!(log.progress().durable(), Offset(12));
    assert_eq!(bench.disk.files(DIRECTORY), before);
}

/// Notes which files are synced, in order.
#[derive(Clone)]
struct Watched(MemoryDisk, Rc<RefCell<Vec<String>>>);

impl Disk for Watched {
    async fn execute(&self, op: DiskOp) -> DiskOutcome {
        if let DiskOp::Sync { file } = &op {
            self.1.borrow_mut().push(file.name.to_string());
        }
        self.0.perform(op)
    }

    async fn list(&self, directory: &str) -> Result<Vec<(String, u64)>, DiskError> {
        self.0.list(directory).await
    }

    async fn directories(&self) -> Result<Vec<String>, DiskError> {
        self.0.directories().await
    }
}

#[test]
fn after_a_crash_the_epochs_are_synced_before_the_batches_that_they_vouch_for() {
    let bench = Bench::with_three_segments();
    let disk = Watched(bench.disk.clone(), Rc::default());
    block_on(PartitionLog::recover(&disk, partition(), bench.settings, Shutdown::Unclean))
        .expect("nothing fails");
    let synced = disk.1.take();
    assert_eq!(synced.first().map(String::as_str), Some(EPOCH_CHECKPOINT), "{synced:?}");
    assert!(synced.iter().any(|name| name == SEGMENTS[2]), "{synced:?}");
}

#[test]
fn a_log_whose_first_segment_was_never_synced_does_not_begin_with_the_second() {
    let bench = Bench::with_three_segments();
    bench.disk.remove(DIRECTORY, SEGMENTS[0]);
    let (log, cut) = recover(&bench.disk.fork(), bench.settings);
    assert_eq!((log.start_offset(), log.lacks_start(), cut), (Offset(4), true, None), "it was synced");

    for snapshot in &bench.log.snapshots {
        bench.disk.remove(DIRECTORY, &bench.log.snapshot_file(*snapshot).name);
    }
    let (log, cut) = recovers_for_good(&bench.disk, bench.settings);
    assert_eq!((log.start_offset(), log.end_offset(), log.lacks_start()), (Offset(0), Offset(0), false));
    assert_eq!(cut.map(|cut| cut.at), Some(Offset(0)));
}

#[test]
fn a_recovered_log_goes_on_where_it_ended() {
    let mut bench = Bench::with_three_segments();
    bench.log = bench.recover().0;
    let id = bench.append(1, 9, 4);
    bench.perform_all();
    assert_eq!(id.base, Offset(12));
    assert_eq!(bench.recover().0.end_offset(), Offset(13));
}

#[test]
fn after_a_crash_during_a_roll_the_indexes_of_the_closed_segment_are_synced() {
    let (mut bench, producer) = (Bench::new(1), crate::id::ProducerId(1));
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(Timestamp(1), None, None, &[]);
    builder.set_producer(producer, 0, 0);
    builder.set_transactional();
    let abort =
        crate::record::EndMarker { commit: false, coordinator_epoch: 0 }.batch(producer, 0, Timestamp(1));
    for batch in [RecordBatch::parse(builder.build()).expect("built"), abort, batch(1, 1)] {
        bench.log.append_as_leader(batch, LeaderEpoch(0), &mut bench.io);
    }
    bench.perform_all();
    let synced_indexes = || -> Vec<String> {
        let disk = Watched(bench.disk.clone(), Rc::default());
        block_on(PartitionLog::recover(&disk, partition(), bench.settings, Shutdown::Unclean))
            .expect("nothing fails");
        disk.1.take().into_iter().filter(|name| name.ends_with("index")).collect()
    };
    assert!(synced_indexes().is_empty(), "every roll was finished");
    bench.disk.remove(DIRECTORY, "00000000000000000002.snapshot");
    assert_eq!(
        synced_indexes(),
        ["index", "timeindex", "txnindex"].map(|kind| format!("00000000000000000001.{kind}"))
    );
    assert!(synced_indexes().is_empty(), "a new snapshot has finished it");
}

#[test]
fn a_batch_longer_than_one_read_is_recovered() {
    let mut bench = Bench::new(64 << 20);
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(Timestamp(1), None, Some(&vec![7; 3 << 20]), &[]);
    let large = RecordBatch::parse(builder.build()).expect("built");
    for batch in [batch(1, 1), large, batch(1, 2)] {
        bench.log.append_as_leader(batch, LeaderEpoch(0), &mut bench.io);
    }
    bench.perform_all();
    let (log, cut) = bench.recover();
    assert_eq!((log.end_offset(), cut), (Offset(3), None));
}

fn is_foreign(disk: &MemoryDisk) -> bool {
    block_on(PartitionLog::is_foreign(disk, DIRECTORY, &disk.files(DIRECTORY))).expect("the disk works")
}

#[test]
fn a_log_without_its_owner_that_a_power_loss_tore_is_still_a_log() {
    let bench = Bench::with_three_segments();
    let size = batch(2, 0).size();
    for length in 0..2 * size {
        let disk = bench.disk.fork();
        disk.damage(DIRECTORY, SEGMENTS[0], |content| content.truncate(length));
        assert!(!is_foreign(&disk), "torn at {length}");
        disk.damage(DIRECTORY, SEGMENTS[0], |content| content.fill(0));
        assert!(!is_foreign(&disk), "{length} zeros");
    }
}

#[test]
fn files_that_only_have_the_names_of_a_log_are_somebody_elses() {
    let bench = Bench::with_three_segments();
    bench.disk.damage(DIRECTORY, SEGMENTS[0], |content| *content = b"a photo".to_vec());
    assert!(is_foreign(&bench.disk));
    bench.disk.damage(DIRECTORY, SEGMENTS[0], |content| *content = vec![7; 200]);
    assert!(is_foreign(&bench.disk));
}

#[test]
fn a_log_torn_at_any_length_recovers_its_whole_batches() {
    let bench = Bench::with_three_segments();
    let size = batch(2, 0).size();
    for (segment, name) in SEGMENTS.iter().enumerate() {
        for length in 0..2 * size {
            let disk = bench.disk.fork();
            disk.damage(DIRECTORY, name, |content| content.truncate(length));
            let (log, cut) = recovers_for_good(&disk, bench.settings);
            let whole = segment * 2 + length / size;
            assert_eq!(index_of(&log), index_of(&bench.log)[..whole], "{name} torn at {length}");
            let torn = length % size;
            let last = segment == 2;
            let later = if last { 0 } else { (2 - segment) * 2 * size };
            let removed = (torn + later) as u64;
            assert_eq!(cut.map(|cut| cut.bytes), (removed > 0).then_some(removed), "{name} torn at {length}");
            assert!(cut.is_none_or(|cut| cut.at == log.end_offset()));
        }
    }
}

#[test]
fn a_bit_flipped_anywhere_cuts_the_log_before_the_batch_it_is_in() {
    let bench = Bench::with_three_segments();
    let size = batch(2, 0).size();
    let boundaries = boundaries(&bench);
    for (segment, name) in SEGMENTS.iter().enumerate() {
        for position in 0..2 * size {
            for bit in 0..8 {
                let disk = bench.disk.fork();
                disk.damage(DIRECTORY, name, |content| content[position] ^= 1 << bit);
                let (log, cut) = recover(&disk, bench.settings);
                let damaged = segment * 2 + position / size;
                // These leave the epochs in order: the checkpoint may as well be what is damaged.
                if position % size == 15 && [(0, 0), (2, 1), (3, 0), (3, 1)].contains(&(damaged, bit)) {
                    assert_eq!((log.end_offset(), cut), (Offset(12), None));
                    continue;
                }
                assert_eq!(log.end_offset(), boundaries[damaged].0, "{name} byte {position} bit {bit}");
                assert_eq!(cut.map(|cut| cut.at), Some(log.end_offset()));
                assert_eq!(cut.map(|cut| cut.bytes), Some(((6 - damaged) * size) as u64));
            }
        }
    }
}

#[test]
fn after_a_clean_shutdown_what_no_checksum_covers_of_the_last_batches_is_not_believed() {
    let mut bench = Bench::with(LogConfig { index_interval_bytes: 100, ..LogConfig::default() });
    for salt in 0..6 {
        bench.append(2, salt, 1);
    }
    bench.log.close(&mut bench.io);
    bench.perform_all();
    let (all, size) = (index_of(&bench.log), batch(2, 0).size());
    for (damaged, position) in (4..6).flat_map(|damaged| (0..16).map(move |position| (damaged, position))) {
        for bit in 0..8 {
            let disk = bench.disk.fork();
            disk.damage(DIRECTORY, SEGMENTS[0], |content| content[damaged * size + position] ^= 1 << bit);
            let recovered = PartitionLog::recover(&disk, partition(), bench.settings, Shutdown::Clean);
            let (log, _) = block_on(recovered).expect("nothing fails");
            log.invariants();
            // The checkpoint knows the epoch. A wrong offset or length makes it scan, and cut.
            let known = if position < 12 { &all[..damaged] } else { &all[4..] };
            assert_eq!(index_of(&log), known, "batch {damaged} byte {position} bit {bit}");
        }
    }
    assert_eq!(
        index_of(&bench.recover_clean()),
        all[4..],
        "a sound log is read from its last index entry on"
    );
}

#[test]
fn a_missing_segment_cuts_the_log_before_it() {
    let bench = Bench::with_three_segments();
    bench.disk.remove(DIRECTORY, SEGMENTS[1]);
    let (log, cut) = recovers_for_good(&bench.disk, bench.settings);
    assert_eq!(log.end_offset(), Offset(4));
    assert_eq!(cut.map(|cut| cut.reason), Some("gap between segments"));
}

#[test]
fn a_missing_segment_is_noticed_where_no_batch_is_scanned_and_the_records_behind_it_are_kept() {
    let mut bench = Bench::with_three_segments();
    bench.log.close(&mut bench.io);
    bench.perform_all();
    let last = bench.disk.content(DIRECTORY, SEGMENTS[2]);
    bench.disk.remove(DIRECTORY, SEGMENTS[1]);
    let recovered = PartitionLog::recover(&bench.disk, partition(), bench.settings, Shutdown::Clean);
    let (log, cut) = block_on(recovered).expect("nothing fails");
    assert_eq!((log.end_offset(), cut.map(|cut| cut.reason)), (Offset(4), Some("gap between segments")));
    assert!(last.is_some() && bench.disk.content(DIRECTORY, &format!("{}.behind-gap", SEGMENTS[2])) == last);
}

/// The log as it is read back from a copy of the disk.
fn found_as(bench: &Bench, found: Found) -> (PartitionLog, Option<RecoveryCut>) {
    let (disk, points) = (bench.disk.fork(), RecoveryPoints::default());
    let recovered = PartitionLog::recover_found(&disk, partition(), bench.settings, found, &points);
    let (log, cut) = block_on(recovered).expect("nothing fails");
    log.invariants();
    (log, cut)
}

/// Three segments with an index entry each.
fn closed() -> Bench {
    let segment_bytes = 2 * batch(2, 0).size();
    let mut bench = Bench::with(LogConfig { segment_bytes, index_interval_bytes: 1, ..LogConfig::default() });
    for salt in 0..6 {
        bench.append(2, salt, if salt < 3 { 1 } else { 3 });
    }
    bench.log.close(&mut bench.io);
    bench.perform_all();
    bench
}

const EVERY_WAY: [Found; 3] = [Found::Closed, Found::Changed, Found::Open];

#[test]
fn an_empty_file_with_the_name_of_a_segment_costs_no_record() {
    for base in [1, 2, 3, 5, 6, 7, 9, 10, 11, 12, 20] {
        let bench = closed();
        bench.disk.write(DIRECTORY, &format!("{base:020}.log"), b"");
        for found in EVERY_WAY {
            let (log, _) = found_as(&bench, found);
            assert_eq!(
                (log.end_offset(), log.size_bytes()),
                (Offset(12), bench.log.size_bytes()),
                "{base} {found:?}"
            );
        }
    }
}

#[test]
fn bytes_behind_a_segment_that_reaches_the_next_one_cost_no_record() {
    for (name, byte) in [(SEGMENTS[0], 0), (SEGMENTS[1], 0), (SEGMENTS[1], 7)] {
        let bench = closed();
        bench.disk.damage(DIRECTORY, name, |content| content.extend([byte; 100]));
        for found in EVERY_WAY {
            let (log, cut) = found_as(&bench, found);
            assert_eq!((log.end_offset(), cut), (Offset(12), None), "{name} {found:?}");
        }
        assert_eq!(recovers_for_good(&bench.disk, bench.settings).0.size_bytes(), bench.log.size_bytes());
    }
}

#[test]
fn a_closed_log_that_was_changed_is_read_whole_and_counts_as_synced() {
    let bench = closed();
    bench.disk.remove(DIRECTORY, SEGMENTS[0]);
    for snapshot in &bench.log.snapshots {
        bench.disk.remove(DIRECTORY, &bench.log.snapshot_file(*snapshot).name);
    }
    let (log, cut) = found_as(&bench, Found::Changed);
    assert_eq!(
        (log.start_offset(), log.end_offset(), log.lacks_start(), cut),
        (Offset(4), Offset(12), true, None)
    );
    bench.disk.damage(DIRECTORY, SEGMENTS[1], |content| content[70] ^= 1);
    assert_eq!(found_as(&bench, Found::Closed).1, None);
    assert_eq!(found_as(&bench, Found::Changed).1.map(|cut| cut.at), Some(Offset(4)));
}

#[test]
fn an_outdated_checkpoint_disowns_only_batches_that_may_never_have_been_synced() {
    for (outdated, known) in [("0\n1\n1 0\n", 6), ("0\n0\n", 0)] {
        let bench = closed();
        bench.disk.write(DIRECTORY, EPOCH_CHECKPOINT, outdated.as_bytes());
        let is_whole = |found: Found| {
            let (log, cut) = found_as(&bench, found);
            (log.end_offset(), log.epochs(), cut) == (Offset(12), bench.log.epochs(), None)
        };
        assert!(is_whole(Found::Changed));
        assert_eq!(found_as(&bench, Found::Open).0.end_offset(), Offset(known), "nothing proves a sync");
        let point = Checkpoint::RecoveryPoint.operation(&DIRECTORY.into(), &partition(), Offset(8));
        bench.disk.perform(point).expect("nothing fails");
        assert!(is_whole(Found::Open));
    }
}

#[test]
fn a_closed_log_does_not_believe_a_checkpoint_without_epochs() {
    let bench = closed();
    bench.disk.write(DIRECTORY, EPOCH_CHECKPOINT, b"0\n0\n");
    assert_eq!(bench.recover_clean().epochs(), bench.log.epochs());
}

#[test]
fn a_missing_or_damaged_checkpoint_is_written_anew_from_the_batches() {
    let bench = Bench::with_three_segments();
    let whole = bench.checkpoint();
    let damages: [fn(&MemoryDisk); 3] = [
        |disk| disk.remove(DIRECTORY, EPOCH_CHECKPOINT),
        |disk| disk.write(DIRECTORY, EPOCH_CHECKPOINT, b"0\n9\n1 0\n"),
        |disk| disk.write(DIRECTORY, EPOCH_CHECKPOINT, b"\xff\xff"),
    ];
    for damage in damages {
        damage(&bench.disk);
        let (log, cut) = bench.recover();
        assert_eq!((log.epochs(), cut), (bench.log.epochs(), None));
        assert_eq!(bench.checkpoint(), whole);
    }
}

#[test]
fn a_bit_flipped_anywhere_in_the_checkpoint_cuts_nothing() {
    let mut bench = Bench::with_three_segments();
    bench.append(2, 6, 5);
    bench.perform_all();
    for position in 0..bench.checkpoint().len() {
        for bit in 0..8 {
            let disk = bench.disk.fork();
            disk.damage(DIRECTORY, EPOCH_CHECKPOINT, |content| content[position] ^= 1 << bit);
            let (log, cut) = recovers_for_good(&disk, bench.settings);
            assert_eq!((log.end_offset(), cut), (Offset(14), None), "byte {position} bit {bit}");
            assert_eq!(log.epochs(), bench.log.epochs());
        }
    }
}

#[test]
fn a_closed_log_believes_no_checkpoint_that_its_batches_contradict() {
    // Each segment has an index, so none is scanned. One is long enough for several reads between two entries.
    for (batches, index_interval_bytes, in_a_segment) in
        [(2, 1, 4), (3, 1, 3), (3, 100, 12), (200, 12_000, 800)]
    {
        let segment_bytes = in_a_segment * batch(2, 0).size();
        let mut bench =
            Bench::with(LogConfig { segment_bytes, index_interval_bytes, ..LogConfig::default() });
        for epoch in [0, 2, 5, 8].into_iter().flat_map(|epoch| std::iter::repeat_n(epoch, batches)) {
            bench.append(2, 0, epoch);
        }
        bench.log.close(&mut bench.io);
        bench.perform_all();
        let (sound, end) = (bench.checkpoint(), bench.log.end_offset());
        let rotten = (0..sound.len() * 8).map(|bit| {
            let mut content = sound.clone().into_bytes();
            content[bit / 8] ^= 1 << (bit % 8);
            content
        });
        let outdated = sound.replace("0\n4\n", "0\n3\n").replace(&format!("8 {}\n", 6 * batches), "");
        for content in rotten.chain([outdated.into_bytes()]) {
            bench.disk.write(DIRECTORY, EPOCH_CHECKPOINT, &content);
            let (log, cut) = found_as(&bench, Found::Closed);
            let text = String::from_utf8_lossy(&content);
            assert_eq!((log.epochs(), log.end_offset(), cut), (bench.log.epochs(), end, None), "{text}");
        }
    }
}

#[test]
fn the_check_of_the_epochs_cuts_no_closed_log_at_damage() {
    let size = batch(2, 0).size();
    let settings = LogConfig { segment_bytes: 8 * size, index_interval_bytes: 250, ..LogConfig::default() };
    let mut bench = Bench::with(settings);
    (0..16).for_each(|salt| _ = bench.append(2, 0, if salt < 5 { 0 } else { 2 }));
    bench.log.close(&mut bench.io);
    bench.perform_all();
    let is_kept = |bench: &Bench| {
        let (log, cut) = found_as(bench, Found::Closed);
        (log.end_offset(), cut) == (Offset(32), None)
    };
    // The last batch of epoch 0 moves from 8 to 12, where compaction may have left a gap.
    Checkpoint::Gaps.write(&DIRECTORY.into(), &partition(), Offset(16), &mut bench.io);
    bench.perform_all();
    bench.disk.damage(DIRECTORY, SEGMENTS[0], |content| content[4 * size + 7] ^= 4);
    assert!(is_kept(&bench), "a head has rotted");
    bench.disk.write(DIRECTORY, EPOCH_CHECKPOINT, b"0\n2\n1 0\n2 10\n");
    assert!(is_kept(&bench), "and the checkpoint, too");
}

#[test]
fn a_wrong_epoch_of_segments_that_need_no_scan_cuts_nothing_behind_them() {
    let mut bench = Bench::with_three_segments();
    bench.log.close(&mut bench.io);
    bench.perform_all();
    // Only the last segment is scanned: it is too small for an index.
    bench.disk.write(DIRECTORY, EPOCH_CHECKPOINT, b"0\n2\n1 0\n7 6\n");
    assert_eq!(bench.recover_clean().end_offset(), Offset(12));
    assert_eq!(bench.checkpoint(), "0\n2\n1 0\n3 6\n");
}

#[test]
fn the_last_batch_alone_does_not_refute_the_checkpoint_with_an_epoch_that_is_far_too_high() {
    let mut bench = Bench::with_three_segments();
    bench.append(2, 6, 5);
    bench.perform_all();
    bench.disk.damage(DIRECTORY, "00000000000000000012.log", |content| content[12] = 1);
    let (log, cut) = bench.recover();
    assert_eq!((cut.map(|cut| cut.at), log.latest_epoch()), (Some(Offset(12)), Some(LeaderEpoch(3))));
}

#[test]
fn epochs_that_begin_at_the_end_or_beyond_are_dropped() {
    let mut bench = Bench::with_three_segments();
    bench.start_epoch(7);
    bench.perform_all();
    assert_eq!(bench.checkpoint(), "0\n3\n1 0\n3 6\n7 12\n");
    let (log, _) = bench.recover();
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(3)));
    // Nothing is wrong with the file: the log ended so.
    assert_eq!(bench.checkpoint(), "0\n3\n1 0\n3 6\n7 12\n");
    // The leader of that epoch wrote nothing, and the next one goes on with batches of the epoch before.
    bench.log = log;
    bench.append(2, 0, 3);
    bench.perform_all();
    assert_eq!(bench.checkpoint(), "0\n2\n1 0\n3 6\n");
    let (log, cut) = bench.recover();
    assert_eq!((log.end_offset(), cut), (Offset(14), None));
    bench.disk.damage(DIRECTORY, SEGMENTS[1], |content| content.truncate(batch(2, 0).size()));
    assert_eq!(bench.recover().0.latest_epoch(), Some(LeaderEpoch(1)));
    assert_eq!(bench.checkpoint(), "0\n1\n1 0\n");
}

#[test]
fn batches_of_an_older_epoch_after_a_newer_one_are_cut() {
    let bench = Bench::with_three_segments();
    bench.disk.remove(DIRECTORY, EPOCH_CHECKPOINT);
    bench.disk.damage(DIRECTORY, SEGMENTS[2], |content| content[15] = 2);
    let (log, cut) = bench.recover();
    assert_eq!(log.end_offset(), Offset(8));
    assert_eq!(cut.map(|cut| cut.reason), Some("older epoch than the batch before"));
}

#[test]
fn a_leader_writes_on_after_damage_that_left_too_high_an_epoch() {
    let mut bench = Bench::with_three_segments();
    bench.disk.remove(DIRECTORY, EPOCH_CHECKPOINT);
    bench.disk.damage(DIRECTORY, SEGMENTS[2], |content| content[12] = 1);
    bench.log = bench.recover().0;
    assert!(bench.log.latest_epoch() > Some(LeaderEpoch(1 << 24)));
    bench.start_epoch(4);
    bench.log.invariants();
    bench.append(1, 9, 4);
    bench.perform_all();
    assert_eq!(bench.log.latest_epoch(), Some(LeaderEpoch(4)));
}

#[test]
fn files_that_are_no_segments_are_left_alone() {
    let bench = Bench::with_three_segments();
    for name in ["0.log", "0000000000000000000x.log", "99999999999999999999.log", "notes", ".log", "é.log"] {
        bench.disk.write(DIRECTORY, name, b"x");
    }
    let (log, cut) = bench.recover();
    assert_eq!((log.end_offset(), cut), (Offset(12), None));
    assert!(bench.disk.content(DIRECTORY, "notes").is_some());
}

/// Bytes that are somewhere between a log and nonsense.
fn content() -> impl Strategy<Value = Vec<u8>> {
    let piece = prop_oneof![
        4 => (1_i64..4, 0_i64..8, 0_i32..4).prop_map(|(count, base, epoch)| {
            batch(count, base).with_position(Offset(base), LeaderEpoch(epoch)).to_bytes().to_vec()
        }),
        1 => prop::collection::vec(any::<u8>(), 0..80),
    ];
    prop::collection::vec(piece, 0..5).prop_map(|pieces| pieces.concat())
}

fn checkpoint() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        prop::collection::vec(any::<u8>(), 0..40),
        prop::collection::vec((0_i32..5, 0_i64..9), 0..4).prop_map(|entries| {
            let lines: Vec<String> =
                entries.iter().map(|(epoch, start)| format!("{epoch} {start}\n")).collect();
            format!("0\n{}\n{}", lines.len(), lines.concat()).into_bytes()
        }),
    ]
}

proptest! {
    #[test]
    fn no_files_make_recovery_panic(
        segments in prop::collection::btree_map(0_i64..9, content(), 0..4),
        checkpoint in prop::option::of(checkpoint()),
    ) {
        let disk = MemoryDisk::new();
        for (base, content) in &segments {
            disk.write(DIRECTORY, &format!("{base:020}.log"), content);
        }
        if let Some(checkpoint) = checkpoint {
            disk.write(DIRECTORY, EPOCH_CHECKPOINT, &checkpoint);
        }
        let settings = LogConfig { segment_bytes: 200, ..LogConfig::default() };
        let (log, _) = recovers_for_good(&disk, settings);
        // And it is a log one can write to.
        let end = log.end_offset();
        let mut bench = Bench { disk, log, io: LogIo::default(), queue: VecDeque::new(), settings };
        bench.append(2, 1, 5);
        bench.log.sync(&mut bench.io);
        bench.perform_all();
        prop_assert_eq!(bench.log.progress().durable(), end.plus(2));
        prop_assert_eq!(bench.recover().0.end_offset(), end.plus(2));
    }
}
