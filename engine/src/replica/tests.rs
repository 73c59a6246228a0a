//! Cuts that have to read the log first, and what happens to the replica meanwhile.

use super::*;
use crate::config::{BrokerConfig, CleanupPolicy, LogConfig, Properties};
use crate::id::ProducerId;
use crate::machine::Effect;
use crate::message::{DivergingEpoch, FetchedPartition};
use crate::record::{BatchBuilder, Compression, EndMarker, RecordBatch};
use crate::storage::mem::MemoryDisk;
use crate::time::Instant;

const NOW: Now = Now { mono: Instant::START, wall: Timestamp(0) };

/// The replica of broker 1 with its disk, and operations between them.
struct Bench {
    replica: Replica,
    disk: MemoryDisk,
    io: LogIo,
    effects: Effects,
}

impl Bench {
    /// A follower that was told to cut its log at `end`. It has more batches, of two records each, than it knows exactly.
    fn cutting_at(end: i64) -> Bench {
        let mut log = PartitionLog::new(TopicPartition::new("orders", 0), LogConfig::default());
        let mut io = LogIo::default();
        for _ in 0..600 {
            let mut batch = BatchBuilder::new(Compression::None);
            batch.push(Timestamp(0), None, None, &[]);
            batch.push(Timestamp(0), None, None, &[]);
            log.append_as_leader(RecordBatch::parse(batch.build()).expect("built"), LeaderEpoch(0), &mut io);
        }
        let config = BrokerConfig::from_properties(&Properties::new()).expect("defaults").topic_defaults;
        let (lag_time_max, variant) = (Duration::from_secs(30), ProtocolVariant::SAFE);
        let settings = ReplicaSettings { broker: NodeId(1), lag_time_max, variant };
        let replica = Replica::new(settings, TopicId::CLUSTER_METADATA, config, log);
        let mut bench = Bench { replica, disk: MemoryDisk::new(), io, effects: Effects::default() };
        bench.elect(2, 1);
        bench.perform_all();
        let asked = bench.replica.fetch_position().expect("all is written");
        let mut fetched = FetchedPartition::new(bench.replica.partition().partition);
        fetched.diverging_epoch = Some(DivergingEpoch { epoch: LeaderEpoch(0), end_offset: Offset(end) });
        bench.replica.on_fetched(NOW, asked, &fetched, Duration::ZERO, &mut bench.io, &mut bench.effects);
        assert!(bench.replica.log().is_cutting());
        bench
    }

    fn elect(&mut self, leader: i32, epoch: i32) {
        let replicas = vec![NodeId(1), NodeId(2)];
        let mut image = PartitionImage::new(replicas, vec![NodeId(leader)], Some(NodeId(leader)));
        (image.leader_epoch, image.partition_epoch) = (LeaderEpoch(epoch), PartitionEpoch(epoch));
        let config = self.replica.config();
        self.replica.apply_metadata(NOW, &image, config, &mut self.io, &mut self.effects);
    }

    fn perform_all(&mut self) {
        while !self.io.is_empty() {
            let operations: Vec<_> = self.io.drain().collect();
            for (op, completion) in operations {
                let done = self.disk.perform(op).expect("a disk in memory does not fail");
                self.replica.complete(NOW, completion, &done, &mut self.io, &mut self.effects);
            }
        }
        self.replica.invariants();
    }
}

#[test]
fn a_cut_that_ends_lower_than_it_was_told_says_so() {
    let cuts = |end: i64| -> Vec<(i64, i64)> {
        let mut bench = Bench::cutting_at(end);
        bench.perform_all();
        let cut = |effect| match effect {
            Effect::Note(Event::Truncated { from, to, .. }) => Some((from.0, to.0)),
            _ => None,
        };
        bench.effects.drain().filter_map(cut).collect()
    };
    assert_eq!(cuts(5), [(1200, 5), (5, 4)]);
    assert_eq!(cuts(4), [(1200, 4)], "a batch ends there");
}

/// With that fetch it gets in sync. If it then crashed and led with its old log, it would give out offsets a second time.
#[test]
fn a_follower_that_begins_anew_fetches_only_when_the_new_start_is_on_its_disk() {
    let mut bench = Bench::cutting_at(4);
    bench.perform_all();
    let asked = bench.replica.fetch_position().expect("all is written");
    let mut fetched = FetchedPartition::new(bench.replica.partition().partition);
    (fetched.error, fetched.log_start_offset) = (ErrorCode::OffsetOutOfRange, Offset(48));
    bench.replica.on_fetched(NOW, asked, &fetched, Duration::ZERO, &mut bench.io, &mut bench.effects);
    assert_eq!(bench.replica.fetch_position(), None);
    bench.perform_all();
    assert_eq!(bench.replica.fetch_position().map(|position| position.offset), Some(Offset(48)));
}

#[test]
fn a_follower_takes_no_batch_of_a_later_epoch_than_its_leaders() {
    for (epoch, end) in [(0, 5), (1, 5), (2, 4), (4096, 4)] {
        let mut bench = Bench::cutting_at(4);
        bench.perform_all();
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(Timestamp(0), None, None, &[]);
        let batch = RecordBatch::parse(batch.build()).expect("built");
        let asked = bench.replica.fetch_position().expect("all is written");
        let mut fetched = FetchedPartition::new(bench.replica.partition().partition);
        fetched.records = batch.with_position(Offset(4), LeaderEpoch(epoch)).to_bytes();
        bench.replica.on_fetched(NOW, asked, &fetched, Duration::ZERO, &mut bench.io, &mut bench.effects);
        bench.perform_all();
        assert_eq!(bench.replica.log().end_offset(), Offset(end), "epoch {epoch}");
    }
}

#[test]
fn a_follower_tells_of_epochs_and_offsets_that_go_back_in_the_log_of_its_leader() {
    let answers = [([4, 5], [0, 1], 0), ([4, 5], [1, 0], 1), ([4, 1], [0, 0], 1), ([0, 5], [0, 0], 1)];
    for (bases, epochs, told) in answers {
        let mut bench = Bench::cutting_at(4);
        bench.perform_all();
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(Timestamp(0), None, None, &[]);
        let batch = RecordBatch::parse(batch.build()).expect("built");
        let placed = |(base, epoch)| batch.clone().with_position(Offset(base), LeaderEpoch(epoch)).to_bytes();
        let asked = bench.replica.fetch_position().expect("all is written");
        let mut fetched = FetchedPartition::new(bench.replica.partition().partition);
        fetched.records = bases.into_iter().zip(epochs).flat_map(placed).collect();
        bench.replica.on_fetched(NOW, asked, &fetched, Duration::ZERO, &mut bench.io, &mut bench.effects);
        let is_told = |effect: &Effect| matches!(effect, Effect::Note(Event::BatchDamaged { .. }));
        assert_eq!(bench.effects.drain().filter(is_told).count(), told);
    }
}

#[test]
fn a_follower_that_was_cut_to_a_start_in_the_middle_of_a_batch_begins_anew_with_that_batch() {
    // Its own records end at 4. The leader has others from 3 to 5, and has deleted those before 4.
    let mut bench = Bench::cutting_at(4);
    let mut batch = BatchBuilder::new(Compression::None);
    (0..3).for_each(|_| batch.push(Timestamp(0), None, None, &[]));
    let batch = RecordBatch::parse(batch.build()).expect("built").with_position(Offset(3), LeaderEpoch(1));
    let mut fetched = FetchedPartition::new(bench.replica.partition().partition);
    (fetched.records, fetched.log_start_offset, fetched.high_watermark) =
        (batch.to_bytes(), Offset(4), Offset(6));
    for offset in [Offset(4), Offset(4), Offset(6)] {
        bench.perform_all();
        let asked = bench.replica.fetch_position().expect("all is written");
        assert_eq!(asked.offset, offset);
        if offset == fetched.high_watermark {
            fetched.records.clear();
        }
        bench.replica.on_fetched(NOW, asked, &fetched, Duration::ZERO, &mut bench.io, &mut bench.effects);
    }
    bench.perform_all();
    let log = bench.replica.log();
    assert_eq!((log.start_offset(), log.end_offset()), (Offset(4), Offset(6)));
    assert!(!bench.effects.drain().any(|effect| matches!(effect, Effect::Note(Event::BatchDamaged { .. }))));
}

#[test]
fn a_follower_tells_of_a_batch_whose_length_reaches_beyond_the_response() {
    for (flipped, told) in [(0, 0), (1, 1)] {
        let mut bench = Bench::cutting_at(4);
        bench.perform_all();
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(Timestamp(0), None, None, &[]);
        let batch = RecordBatch::parse(batch.build()).expect("built");
        let mut bytes = batch.with_position(Offset(4), LeaderEpoch(1)).to_bytes().to_vec();
        bytes[9] ^= flipped;
        let asked = bench.replica.fetch_position().expect("all is written");
        let mut fetched = FetchedPartition::new(bench.replica.partition().partition);
        fetched.records = bytes.into();
        bench.replica.on_fetched(NOW, asked, &fetched, Duration::ZERO, &mut bench.io, &mut bench.effects);
        let is_told = |effect: &Effect| matches!(effect, Effect::Note(Event::BatchDamaged { .. }));
        assert_eq!(bench.effects.drain().filter(is_told).count(), told);
    }
}

#[test]
fn a_follower_that_must_cut_what_it_has_just_copied_tells_of_damage_and_waits() {
    let mut bench = Bench::cutting_at(4);
    let backoff = Duration::from_secs(1);
    let mut answer = |records: Option<Offset>| {
        bench.perform_all();
        let asked = bench.replica.fetch_position().expect("all is written");
        let mut fetched = FetchedPartition::new(bench.replica.partition().partition);
        if let Some(base) = records {
            let mut batch = BatchBuilder::new(Compression::None);
            batch.push(Timestamp(0), None, None, &[]);
            let batch = RecordBatch::parse(batch.build()).expect("built");
            fetched.records = batch.with_position(base, LeaderEpoch(0)).to_bytes();
        } else {
            fetched.diverging_epoch = Some(DivergingEpoch { epoch: LeaderEpoch(0), end_offset: Offset(4) });
        }
        bench.replica.on_fetched(NOW, asked, &fetched, backoff, &mut bench.io, &mut bench.effects);
        let Role::Follower(follower) = bench.replica.role() else { panic!("it follows") };
        let waits = follower.pause_until() > NOW.mono;
        (
            waits,
            bench.effects.drain().any(|effect| matches!(effect, Effect::Note(Event::BatchDamaged { .. }))),
        )
    };
    assert_eq!(answer(Some(Offset(68))), (false, false), "compaction may have left the gap");
    assert_eq!(answer(None), (true, true));
}

#[test]
fn who_is_elected_during_a_cut_begins_its_epoch_where_the_cut_ends() {
    for end in [4, 5] {
        let mut bench = Bench::cutting_at(end);
        bench.elect(1, 2);
        assert_eq!(bench.replica.check_reader(LeaderEpoch(2), false), Err(ErrorCode::NotLeaderOrFollower));
        let deleted = bench.replica.delete_records(Offset(0), &mut bench.io, &mut bench.effects);
        assert_eq!(deleted, Err(ErrorCode::NotLeaderOrFollower), "clients try that again");
        bench.perform_all();
        assert_eq!(bench.replica.check_reader(LeaderEpoch(2), false), Ok(()));
        assert_eq!(bench.replica.leader().map(Leader::start), Ok(Offset(4)), "cut at {end}");
        let before = EpochEnd { epoch: LeaderEpoch(0), end: Offset(4) };
        assert_eq!(bench.replica.end_offset_for(LeaderEpoch(1)), Some(before), "cut at {end}");
    }
    let mut bench = Bench::cutting_at(5);
    bench.perform_all();
    assert_eq!(bench.replica.log().latest_epoch(), Some(LeaderEpoch(0)), "a follower begins no epoch");
}

#[test]
fn records_may_be_deleted_unless_the_topic_is_only_compacted() {
    for (delete, compact, expected) in [
        (false, false, Ok(Offset(2))),
        (true, true, Ok(Offset(2))),
        (false, true, Err(ErrorCode::PolicyViolation)),
    ] {
        let mut bench = Bench::cutting_at(4);
        bench.elect(1, 2);
        bench.perform_all();
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(Timestamp(0), None, None, &[]);
        let batch = RecordBatch::parse(batch.build()).expect("built");
        bench.replica.append(NOW, batch, &mut bench.io, &mut bench.effects).expect("it leads");
        bench.perform_all();
        bench.replica.config.log.cleanup = CleanupPolicy { delete, compact };
        assert_eq!(bench.replica.delete_records(Offset(2), &mut bench.io, &mut bench.effects), expected);
    }
}

#[test]
fn a_producer_expires_after_a_boot_though_all_records_were_deleted() {
    let mut log = PartitionLog::new(TopicPartition::new("orders", 0), LogConfig::default());
    let mut io = LogIo::default();
    let end = EndMarker { commit: true, coordinator_epoch: 0 }.batch(ProducerId(1), 1, Timestamp(7));
    log.append_as_leader(end, LeaderEpoch(0), &mut io);
    let Bench { replica: other, .. } = Bench::cutting_at(4);
    let disk = MemoryDisk::new();
    for (op, completion) in io.drain().collect::<Vec<_>>() {
        let done = disk.perform(op).expect("a disk in memory does not fail");
        log.complete(completion, &done, &mut io);
    }
    log.advance_start(Offset(1), &mut io);
    assert!(!log.producers().is_empty());
    let mut replica = Replica::new(other.settings, other.topic_id, other.config, log);
    replica.expire_producers(Timestamp(1007), Duration::from_millis(1000));
    assert!(replica.log().producers().is_empty());
}

#[test]
fn an_open_transaction_whose_first_records_are_deleted_holds_readers_where_the_log_starts() {
    let mut bench = Bench::cutting_at(4);
    bench.elect(1, 2);
    bench.perform_all();
    let mut batch = BatchBuilder::new(Compression::None);
    batch.set_producer(ProducerId(1), 0, 0);
    batch.set_transactional();
    batch.push(Timestamp(0), None, None, &[]);
    batch.push(Timestamp(0), None, None, &[]);
    let batch = RecordBatch::parse(batch.build()).expect("built");
    bench.replica.append(NOW, batch, &mut bench.io, &mut bench.effects).expect("it leads");
    bench.perform_all();
    for (before, stable) in [(2, 4), (5, 5), (6, 6)] {
        bench.replica.delete_records(Offset(before), &mut bench.io, &mut bench.effects).expect("committed");
        bench.perform_all();
        assert_eq!(bench.replica.told_end(ReadBound::LastStableOffset), Offset(stable), "from {before} on");
    }
}
