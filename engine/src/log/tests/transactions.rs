//! What readers of committed records find, against a plain list of what was written: through rolls, cuts, restarts and
//! compactions.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::compaction::{BUFFERS, HOUR, settings};
use super::*;
use crate::id::ProducerId;
use crate::record::{CommittedOnly, EndMarker, Record};
use crate::time::Duration;

/// Producers up to this one write in transactions.
const IN_TRANSACTIONS: i64 = 3;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// A producer writes so many records of a key.
    Write { producer: i64, key: u8, count: i64 },
    /// Its transaction ends, if it has one open.
    End { producer: i64, commit: bool },
    /// The high watermark moves on by this share of what is above it, in percent.
    Commit(i64),
    /// The log is cut at this share of what is above the high watermark, in percent.
    Truncate(i64),
    /// The same at a share of the whole log, as after an unclean election.
    GoBack(i64),
    /// All producers that can expire do.
    Expire,
    /// The process ends and comes back, with everything it has written.
    Restart { clean: bool },
    /// The log is compacted, an hour after the last time.
    Compact,
}

fn step(compacts: bool) -> impl Strategy<Value = Step> {
    let write = (1..=IN_TRANSACTIONS + 1, 0_u8..4, 1_i64..4);
    let write = write.prop_map(|(producer, key, count)| Step::Write { producer, key, count });
    let end =
        (1..=IN_TRANSACTIONS, any::<bool>()).prop_map(|(producer, commit)| Step::End { producer, commit });
    prop_oneof![
        8 => write,
        5 => end,
        4 => (0_i64..=100).prop_map(Step::Commit),
        1 => (0_i64..=100).prop_map(Step::Truncate),
        1 => (0_i64..=100).prop_map(if compacts { Step::Truncate } else { Step::GoBack }),
        1 => Just(Step::Expire),
        1 => any::<bool>().prop_map(|clean| Step::Restart { clean }),
        2 => Just(if compacts { Step::Compact } else { Step::Commit(50) }),
    ]
}

struct Model {
    bench: Bench,
    /// Everything that was written and not cut.
    batches: Vec<RecordBatch>,
    committed: Offset,
    now: i64,
    compacted: bool,
    restarted: bool,
}

impl Model {
    fn new(segment_bytes: usize) -> Model {
        let bench = Bench::with(settings(segment_bytes));
        Model {
            bench,
            batches: Vec::new(),
            committed: Offset(0),
            now: 10,
            compacted: false,
            restarted: false,
        }
    }

    fn append(&mut self, batch: RecordBatch) {
        self.batches.push(batch.clone().with_position(self.bench.log.end_offset(), LeaderEpoch(0)));
        self.bench.log.append_as_leader(batch, LeaderEpoch(0), &mut self.bench.io);
    }

    /// The end of the transaction that a batch is part of.
    fn end_of(&self, batch: &RecordBatch) -> Option<&RecordBatch> {
        let later = self.batches.iter().filter(|later| later.base_offset() > batch.base_offset());
        later.filter(|later| later.is_control()).find(|later| later.producer_id() == batch.producer_id())
    }

    fn is_aborted(&self, batch: &RecordBatch) -> bool {
        let end = self.end_of(batch).and_then(EndMarker::of);
        batch.is_transactional() && end.is_some_and(|end| !end.commit)
    }

    /// Where the first transaction begins whose end does not lie before `known`.
    fn stable_before(&self, known: Offset) -> Offset {
        let in_transaction =
            self.batches.iter().filter(|batch| batch.is_transactional() && !batch.is_control());
        let mut open =
            in_transaction.filter(|batch| self.end_of(batch).is_none_or(|end| end.base_offset() >= known));
        open.next().map_or(self.committed, |first| first.base_offset().min(self.committed))
    }

    fn cut(&mut self, end: Offset) {
        self.bench.truncate(end.0);
        self.bench.perform_all();
        self.batches.retain(|batch| batch.last_offset() < end);
        self.committed = self.committed.min(self.bench.log.end_offset());
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Write { producer, key, count } => {
                let mut builder = BatchBuilder::new(Compression::None);
                for _ in 0..count {
                    builder.push(Timestamp(1), Some(&[key]), Some(b"value"), &[]);
                }
                builder.set_producer(ProducerId(producer), 0, 0);
                if producer <= IN_TRANSACTIONS {
                    builder.set_transactional();
                }
                self.append(RecordBatch::parse(builder.build()).expect("built"));
            }
            Step::End { producer, commit } => {
                let producer = ProducerId(producer);
                let last = self.batches.iter().rev().find(|batch| batch.producer_id() == producer);
                if last.is_some_and(|last| !last.is_control()) {
                    let marker = EndMarker { commit, coordinator_epoch: 0 };
                    self.append(marker.batch(producer, 0, Timestamp(1)));
                }
            }
            Step::Commit(percent) => {
                let above = self.bench.log.end_offset().0 - self.committed.0;
                self.committed = self.committed.plus(above * percent / 100);
                self.bench.log.settle_producers(self.committed);
            }
            Step::Truncate(percent) => {
                let above = self.bench.log.end_offset().0 - self.committed.0;
                self.cut(self.committed.plus(above * percent / 100));
            }
            Step::GoBack(percent) => {
                self.cut(Offset(self.bench.log.end_offset().0 * percent / 100));
            }
            Step::Expire => self.bench.log.expire_producers(Timestamp(self.now), Duration::ZERO),
            Step::Restart { clean } => {
                if clean {
                    self.bench.log.close(&mut self.bench.io);
                    self.bench.perform_all();
                    self.bench.log = self.bench.recover_clean();
                } else {
                    let (log, cut) = self.bench.recover();
                    assert_eq!(cut, None);
                    self.bench.log = log;
                }
                self.bench.log.settle_producers(self.committed);
                self.restarted = true;
            }
            Step::Compact => {
                self.now += HOUR;
                self.bench.log.compact(Timestamp(self.now), self.committed, BUFFERS, &mut self.bench.io);
                self.compacted = true;
            }
        }
        self.bench.perform_all();
    }

    /// What a reader gets from `start` on that asks for a few bytes at a time.
    fn read(&self, start: Offset, stable: Offset) -> Vec<Record> {
        let (log, mut from, mut records) = (&self.bench.log, start, Vec::new());
        while let Ok(Some(plan)) = log.read(from, 300, stable) {
            let end = log.end_of_read(&plan);
            let Ok(DiskDone::Read(bytes)) = self.bench.disk.perform(plan.op) else { panic!("a plan reads") };
            let bytes = plan.trim.apply(bytes).expect("batches");
            let mut reader = CommittedOnly::new(&log.aborted_within(from, end));
            let before = from;
            for batch in crate::record::batches(bytes) {
                let batch = batch.expect("sound");
                from = batch.next_offset();
                if reader.shows(&batch) {
                    records.extend(batch.records().expect("sound").map(|record| record.expect("readable")));
                }
            }
            if from == before {
                break;
            }
        }
        records.retain(|record| record.offset >= start);
        records
    }

    fn check(&self) {
        let stable = self.bench.log.producers().stable_before(self.committed);
        // After a restart the end of a transaction may count before it is committed: its outcome was decided elsewhere.
        let latest = if self.restarted { self.stable_before(Offset(i64::MAX)) } else { Offset(0) };
        let earliest = self.stable_before(self.committed);
        assert!(earliest <= stable && stable <= earliest.max(latest), "{earliest} <= {stable} <= {latest}");

        let committed =
            self.batches.iter().filter(|batch| batch.next_offset() <= stable && !batch.is_control());
        let committed = committed.filter(|batch| !self.is_aborted(batch));
        let records = committed.flat_map(|batch| batch.records().expect("sound"));
        let expected: Vec<Record> = records.map(|record| record.expect("readable")).collect();
        for start in self.batches.iter().map(RecordBatch::base_offset).filter(|start| *start < stable) {
            let read = self.read(start, stable);
            let expected = expected.iter().filter(|record| record.offset >= start);
            if !self.compacted {
                assert!(read.iter().eq(expected), "from {start}: {read:?}");
                continue;
            }
            assert!(read.is_sorted_by_key(|record| record.offset));
            let expected: Vec<&Record> = expected.collect();
            assert!(read.iter().all(|record| expected.contains(&record)), "from {start}: {read:?}");
            let last: BTreeMap<_, &Record> = expected.iter().map(|record| (&record.key, *record)).collect();
            for record in last.into_values() {
                assert!(
                    read.contains(record),
                    "from {start}: the last committed of its key is lost: {record:?}"
                );
            }
        }
    }
}

#[test]
fn a_reader_is_not_told_of_aborts_far_behind_what_it_gets() {
    let mut model = Model::new(1 << 20);
    for _ in 0..20 {
        model.step(Step::Write { producer: 1, key: 0, count: 1 });
        model.step(Step::End { producer: 1, commit: false });
    }
    let log = &model.bench.log;
    let plan = log.read(Offset(0), 300, log.end_offset()).expect("in range").expect("written");
    assert_eq!(log.aborted_within(Offset(0), log.end_of_read(&plan)).len(), 2);
}

#[test]
fn aborts_that_their_files_lack_are_read_from_the_segments_that_are_scanned() {
    for lost in [&[".txnindex"][..], &[".txnindex", ".snapshot"][..]] {
        let mut model = Model::new(150);
        for commit in [true, false, true, false, true] {
            model.step(Step::Write { producer: 1, key: 0, count: 2 });
            model.step(Step::Write { producer: 2, key: 1, count: 1 });
            model.step(Step::End { producer: 1, commit });
            model.step(Step::End { producer: 2, commit: !commit });
        }
        model.step(Step::Commit(100));
        let before = model.bench.disk.files(DIRECTORY);
        let latest = model.bench.log.snapshot_file(model.bench.log.active().base);
        for (name, _) in &before {
            if lost.iter().any(|ending| name.ends_with(*ending)) && name.as_str() != &*latest.name {
                model.bench.disk.remove(DIRECTORY, name);
            }
        }
        model.step(Step::Restart { clean: false });
        model.check();
        // The files are back, for a start that does not scan those segments.
        model.step(Step::Restart { clean: true });
        model.check();
    }
}

#[test]
fn a_deep_cut_opens_the_transaction_again_whose_end_it_takes() {
    for (segment_bytes, is_damaged) in [(1 << 20, false), (400, false), (400, true)] {
        for end in 0..40 {
            let mut model = Model::new(segment_bytes);
            for round in 0..20 {
                model.step(Step::Write { producer: 1, key: 0, count: 1 });
                model.step(Step::End { producer: 1, commit: round % 2 == 0 });
                model.step(Step::Commit(100));
            }
            for snapshot in model.bench.log.snapshots.iter().skip(1).filter(|_| is_damaged) {
                let file = model.bench.log.snapshot_file(*snapshot);
                model.bench.disk.perform(DiskOp::Truncate { file, length: 7 }).expect("it is there");
            }
            // The second cut comes while the first one still reads.
            model.bench.truncate(end + 3);
            model.cut(Offset(end));
            model.check();
            model.step(Step::End { producer: 1, commit: false });
            model.step(Step::Commit(100));
            model.check();
        }
    }
}

proptest! {
    #[test]
    fn readers_of_committed_records_find_them_all_and_no_others(
        steps in prop::collection::vec(step(false), 1..60),
        segment_bytes in 150_usize..900,
    ) {
        let mut model = Model::new(segment_bytes);
        for step in steps {
            model.step(step);
            model.check();
        }
    }

    #[test]
    fn of_a_compacted_log_they_find_the_last_committed_record_of_each_key(
        steps in prop::collection::vec(step(true), 1..60),
        segment_bytes in 150_usize..900,
    ) {
        let mut model = Model::new(segment_bytes);
        for step in steps {
            model.step(step);
            model.check();
        }
    }
}
