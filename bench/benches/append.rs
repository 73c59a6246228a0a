//! What an append costs to its end, beside the least that the bytes cost a machine: 100 records of 1 KiB, uncompressed.
//!
//! `memory`: the batch is parsed, its CRC checked, and appended by a leader; its bytes are copied into memory. The floor
//! takes the CRC of the same bytes and copies them. `durable`: the same to a file, with an fsync for each batch, as with
//! `flush.messages=1`. The floor writes and syncs the same bytes with calls of the operating system.
//! `group_commit`: eight batches come while a sync is under way, and share the next one. The floor writes eight and syncs once.
//! `fetch`: a megabyte of such batches is found in the log and read from the page cache. The floor reads as many bytes of the file.
//!
//! A disk can be twice as fast in one second as in the next. So the two take short turns, and `summary` compares their medians.

use std::cell::RefCell;
use std::fs::{self, File};
use std::hint::black_box;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use criterion::{Bencher, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use tribunal_bench::{TURNS, batch};
use tribunal_engine::config::LogConfig;
use tribunal_engine::driver::real::FileDisk;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::log::{LogIo, PartitionLog};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::{Compression, RecordBatch};
use tribunal_engine::storage::{Disk as _, DiskDone, DiskOp};
use tribunal_engine::variant::Flushes;

/// Memory is written round and round, so that neither arm waits for new pages.
const MEMORY_BYTES: usize = 64 << 20;

struct Memory {
    bytes: Vec<u8>,
    end: usize,
}

impl Memory {
    fn new() -> Memory {
        Memory { bytes: vec![1; MEMORY_BYTES], end: 0 }
    }

    fn write(&mut self, part: &[u8]) {
        if self.end + part.len() > self.bytes.len() {
            self.end = 0;
        }
        self.bytes[self.end..][..part.len()].copy_from_slice(part);
        self.end += part.len();
    }
}

fn records() -> Bytes {
    batch::build(&batch::values(100, 1024), Compression::None)
}

fn empty() -> PartitionLog {
    PartitionLog::new(TopicPartition::new("orders", 0), LogConfig::default())
}

/// Does what a broker does with a batch that a producer sent.
fn append(log: &mut PartitionLog, bytes: &Bytes, io: &mut LogIo) {
    let batch = RecordBatch::parse(black_box(bytes).clone()).expect("sound");
    batch.check_from_producer().expect("from a producer");
    log.append_as_leader(batch, LeaderEpoch::ZERO, io);
}

/// The same, and every operation on its disk that follows from it.
fn accept(
    log: &mut PartitionLog,
    bytes: &Bytes,
    is_synced: bool,
    mut perform: impl FnMut(DiskOp) -> DiskDone,
) {
    let mut io = LogIo::default();
    append(log, bytes, &mut io);
    if is_synced {
        log.sync(&mut io);
    }
    while !io.is_empty() {
        let mut next = LogIo::default();
        for (op, completion) in io.drain() {
            let done = perform(op);
            log.complete(completion, &done, &mut next);
        }
        io = next;
    }
}

/// Measures the two in turns. An iteration of either moves so many bytes.
fn take_turns(
    criterion: &mut Criterion,
    (name, bytes): (&str, u64),
    floor: impl Fn(&mut Bencher<'_>),
    ours: impl Fn(&mut Bencher<'_>),
) {
    let mut group = criterion.benchmark_group(name);
    group.throughput(Throughput::Bytes(bytes)).sample_size(10).nresamples(10_000);
    group.warm_up_time(Duration::from_millis(300)).measurement_time(Duration::from_secs(1));
    for turn in 1..=TURNS {
        group.bench_function(BenchmarkId::new("floor", turn), &floor);
        group.bench_function(BenchmarkId::new("tribunal", turn), &ours);
    }
    group.finish();
}

fn memory(criterion: &mut Criterion) {
    let bytes = records();
    let floor = |bencher: &mut Bencher<'_>| {
        let mut memory = Memory::new();
        bencher.iter(|| {
            memory.write(black_box(&bytes));
            crc32c::crc32c(black_box(&bytes))
        });
    };
    let ours = |bencher: &mut Bencher<'_>| {
        let (mut memory, mut log) = (Memory::new(), empty());
        bencher.iter(|| {
            accept(&mut log, &bytes, false, |op| {
                if let DiskOp::Append { parts, .. } = op {
                    parts.iter().for_each(|part| memory.write(part));
                }
                DiskDone::Done
            });
        });
        assert_eq!(log.progress().submitted(), log.end_offset(), "all is written");
    };
    take_turns(criterion, ("append/memory", bytes.len() as u64), floor, ours);
}

/// An empty folder on the disk that has the build.
fn folder() -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("append");
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn durable(criterion: &mut Criterion) {
    let bytes = records();
    let floor = |bencher: &mut Bencher<'_>| {
        let mut file = File::create(folder().join("log")).expect("a file");
        bencher.iter(|| {
            file.write_all(black_box(&bytes)).expect("written");
            file.sync_data().expect("synced");
        });
    };
    let ours = |bencher: &mut Bencher<'_>| {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let disk = FileDisk::new(&folder(), |trouble| panic!("{trouble}"));
        let mut log = empty();
        bencher.iter(|| {
            accept(&mut log, &bytes, true, |op| {
                runtime.block_on(disk.execute(op)).expect("the disk is well")
            });
        });
        assert_eq!(log.progress().durable(), log.end_offset(), "all is durable");
    };
    take_turns(criterion, ("append/durable", bytes.len() as u64), floor, ours);
    let _ = fs::remove_dir_all(folder());
}

fn group_commit(criterion: &mut Criterion) {
    const BATCHES: u32 = 8;
    let bytes = records();
    let floor = |bencher: &mut Bencher<'_>| {
        let mut file = File::create(folder().join("log")).expect("a file");
        bencher.iter(|| {
            (0..BATCHES).for_each(|_| file.write_all(black_box(&bytes)).expect("written"));
            file.sync_data().expect("synced");
        });
    };
    let ours = |bencher: &mut Bencher<'_>| {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let disk = FileDisk::new(&folder(), |trouble| panic!("{trouble}"));
        let (mut log, mut waiting) = (empty(), LogIo::default());
        log.configure(LogConfig { flush_messages: 1, ..LogConfig::default() });
        log.share_flushes(Flushes::Shared);
        bencher.iter(|| {
            let before = log.end_offset();
            (0..BATCHES).for_each(|_| append(&mut log, &bytes, &mut waiting));
            // The sync for these batches follows from the end of the one before, and is left for the next round.
            for (op, completion) in std::mem::take(&mut waiting).drain() {
                let done = runtime.block_on(disk.execute(op)).expect("the disk is well");
                log.complete(completion, &done, &mut waiting);
            }
            assert!(log.progress().durable() >= before, "the round before is durable");
        });
    };
    take_turns(criterion, ("append/group_commit", u64::from(BATCHES) * bytes.len() as u64), floor, ours);
    let _ = fs::remove_dir_all(folder());
}

fn fetch(criterion: &mut Criterion) {
    const BATCHES: u32 = 500;
    const BATCHES_OF_FETCH: usize = 10;
    let (bytes, folder, mut log) = (records(), folder(), empty());
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    let disk = FileDisk::new(&folder, |trouble| panic!("{trouble}"));
    let perform = |op| runtime.block_on(disk.execute(op)).expect("the disk is well");
    (0..BATCHES).for_each(|_| accept(&mut log, &bytes, false, perform));
    let length = BATCHES_OF_FETCH * bytes.len();
    let firsts = RefCell::new((0..BATCHES).step_by(BATCHES_OF_FETCH).cycle());
    let first = || firsts.borrow_mut().next().expect("they come round");
    let floor = |bencher: &mut Bencher<'_>| {
        let file = File::open(folder.join("orders-0/00000000000000000000.log")).expect("the segment");
        let mut read = vec![0; length];
        bencher
            .iter(|| file.read_exact_at(&mut read, u64::from(first()) * bytes.len() as u64).expect("read"));
    };
    let ours = |bencher: &mut Bencher<'_>| {
        bencher.iter(|| {
            let from = Offset(i64::from(first()) * 100);
            let plan = log.read(from, length, log.end_offset()).expect("in the log").expect("written");
            let DiskDone::Read(read) = perform(plan.op) else { panic!("a read gives bytes") };
            assert_eq!(plan.trim.apply(read).expect("whole batches").len(), length);
        });
    };
    take_turns(criterion, ("fetch", length as u64), floor, ours);
    let _ = fs::remove_dir_all(folder);
}

criterion_group!(benches, memory, durable, group_commit, fetch);
criterion_main!(benches);
