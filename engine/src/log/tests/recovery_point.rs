//! What recovery need not read again.

use uuid::Uuid;

use super::*;
use crate::id::TopicId;
use crate::log::Turn;
use crate::log::checkpoint::Checkpoint;

pub(super) const TOPIC: TopicId = TopicId(Uuid::from_u128(7));

/// What a broker would note of this log.
pub(super) fn noted(log: &mut PartitionLog) -> RecoveryPoints {
    log.note_recovery_point().into_iter().map(|point| (partition(), point)).collect()
}

fn own_point(bench: &Bench) -> Option<Offset> {
    let content = bench.disk.content(DIRECTORY, Checkpoint::RecoveryPoint.file_name())?;
    Some(Checkpoint::decode(&content).expect("sound"))
}

/// What recovery would believe.
pub(super) fn recovery_point_on_disk(bench: &Bench, noted: &RecoveryPoints) -> Offset {
    [own_point(bench), noted.of(&partition(), TOPIC)].into_iter().flatten().min().unwrap_or(Offset::ZERO)
}

/// Where recovery cuts after a record of the first segment, or of the last, was damaged.
fn cut_after_damage(bench: &Bench, segment: &str, points: &RecoveryPoints) -> Option<Offset> {
    let disk = bench.disk.fork();
    disk.damage(DIRECTORY, segment, |content| content[70] ^= 1);
    let recovered =
        PartitionLog::recover_noted(&disk, partition(), bench.settings, Shutdown::Unclean, points);
    block_on(recovered).expect("the disk works").1.map(|cut| cut.at)
}

/// A log of three segments that knows its topic.
fn bench() -> Bench {
    let mut bench = Bench::new(2 * batch(2, 0).size());
    bench.log.belongs_to(TOPIC);
    for salt in 0..6 {
        bench.append(2, salt, 1);
    }
    bench.perform_all();
    bench
}

const FIRST: &str = "00000000000000000000.log";
const LAST: &str = "00000000000000000008.log";

#[test]
fn recovery_reads_only_what_lies_behind_the_recovery_point() {
    let mut bench = bench();
    assert_eq!(cut_after_damage(&bench, FIRST, &RecoveryPoints::default()), Some(Offset(0)));
    let points = noted(&mut bench.log);
    assert_eq!(cut_after_damage(&bench, FIRST, &points), None, "it was synced and is not read");
    assert_eq!(cut_after_damage(&bench, LAST, &points), Some(Offset(8)));
    let other = [(partition(), (TopicId(Uuid::from_u128(8)), Offset(12)))].into_iter().collect();
    assert_eq!(
        cut_after_damage(&bench, FIRST, &other),
        Some(Offset(0)),
        "that was another topic of the name"
    );
}

#[test]
fn what_was_written_again_below_the_recovery_point_is_read_until_the_common_file_knows() {
    let mut bench = bench();
    let before = noted(&mut bench.log);
    bench.log.recovery_point_noted(&mut bench.io);
    bench.truncate(2);
    bench.perform_one();
    assert_eq!(own_point(&bench), Some(Offset(2)), "noted before anything is cut");
    for salt in 10..15 {
        bench.append(2, salt, 2);
    }
    bench.perform_all();
    assert_eq!(cut_after_damage(&bench, FIRST, &before), Some(Offset(0)));
    // A write that began before the cut says nothing of it.
    bench.log.recovery_point_noted(&mut bench.io);
    bench.perform_all();
    assert_eq!(own_point(&bench), Some(Offset(2)));
    let after = noted(&mut bench.log);
    bench.log.recovery_point_noted(&mut bench.io);
    bench.perform_all();
    assert_eq!(own_point(&bench), None);
    assert_eq!(cut_after_damage(&bench, FIRST, &after), None);
}

#[test]
fn a_log_of_a_release_without_the_common_file_brings_its_own() {
    let mut bench = bench();
    bench.log.checkpoint_recovery_point(&mut bench.io);
    bench.perform_all();
    assert_eq!(own_point(&bench), Some(Offset(8)));
    assert_eq!(cut_after_damage(&bench, FIRST, &RecoveryPoints::default()), None);
}

#[test]
fn a_log_that_begins_anew_is_read_whatever_was_noted_of_the_one_before() {
    let mut old = bench();
    let points = noted(&mut old.log);
    let mut bench = Bench::new(2 * batch(2, 0).size());
    bench.log.succeeds(Offset(8), &mut bench.io);
    bench.log.belongs_to(TOPIC);
    for salt in 0..6 {
        bench.append(2, salt, 1);
    }
    bench.perform_all();
    assert_eq!(cut_after_damage(&bench, FIRST, &points), Some(Offset(0)));
}

#[test]
fn a_segment_that_was_cut_is_synced_before_the_next_begins() {
    let mut bench = bench();
    bench.log.sync(&mut bench.io);
    bench.perform_all();
    bench.truncate(2);
    // It does not fit the segment that was cut, of which everything left is durable.
    bench.append(9, 7, 2);
    let mut on = Vec::new();
    while let Some((op, _)) = bench.perform_one() {
        on.extend(match op {
            DiskOp::Truncate { file, .. } if &*file.name == FIRST => Some("truncate"),
            DiskOp::Sync { file } if &*file.name == FIRST => Some("sync"),
            DiskOp::Append { file, .. } if &*file.name == "00000000000000000002.log" => Some("next"),
            _ => None,
        });
    }
    assert_eq!(on, ["truncate", "sync", "next"]);
}

#[test]
fn appends_wait_for_the_first_sync_after_a_cut_and_for_no_other() {
    let reasons: [fn(&mut Bench); 3] = [
        |bench| assert_eq!(bench.append(9, 7, 2).base, bench.log.active().base),
        |bench| assert!(bench.log.sync_in_background(&mut bench.io)),
        |bench| assert!(bench.log.enforce_retention(Timestamp(1 << 50), Offset(12), &mut bench.io).is_some()),
    ];
    for reason in reasons {
        for is_cut in [true, false] {
            let mut bench = bench();
            if is_cut {
                bench.truncate(2);
                bench.perform_all();
            }
            reason(&mut bench);
            let mut operations = bench.take_operations();
            let waits =
                operations.any(|(op, turn)| turn != Turn::Background && matches!(op, DiskOp::Sync { .. }));
            assert_eq!(waits, is_cut);
        }
    }
}

#[test]
fn a_cut_below_the_higher_of_two_points_is_noted() {
    let mut bench = bench();
    bench.log.checkpoint_recovery_point(&mut bench.io);
    bench.perform_all();
    let common: RecoveryPoints = [(partition(), (TOPIC, Offset(2)))].into_iter().collect();
    let recovered =
        PartitionLog::recover_noted(&bench.disk, partition(), bench.settings, Shutdown::Unclean, &common);
    (bench.log, _) = block_on(recovered).expect("the disk works");
    bench.truncate(4);
    bench.perform_all();
    assert_eq!(own_point(&bench), Some(Offset(4)), "it said 8, and may soon count alone");
}

#[test]
fn until_it_is_written_the_common_file_may_say_either() {
    let of =
        |offset: i64| -> RecoveryPoints { [(partition(), (TOPIC, Offset(offset)))].into_iter().collect() };
    let mut may_say = of(100);
    may_say.or(of(50));
    assert_eq!(may_say.of(&partition(), TOPIC), Some(Offset(100)));
    may_say.or(of(120));
    may_say.or(RecoveryPoints::default());
    assert_eq!(may_say.of(&partition(), TOPIC), Some(Offset(120)));
}
