//! Tiny runs with transactions made by hand, for tests: one partition, one producer after the other.

use tribunal_engine::id::ProducerId;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::sample::{Sample, plan};
use super::super::{Checker, Finding};
use crate::evidence::history::{CommittedRead, RecordId, Transaction, TransactionEnd};

/// A run in which a producer wrote transactions.
pub(crate) struct TransactionSample {
    pub(crate) sample: Sample,
    producer: u32,
    next: i64,
}

impl TransactionSample {
    pub(crate) fn new() -> TransactionSample {
        let mut sample = Sample::new();
        sample.plan = plan(&[(
            "[consumer.audit]\ntopics = [\"orders\"]\n",
            "[topic.invoices]\n[consumer.audit]\ntopics = [\"orders\"]\nconfig = { \"isolation.level\" = \"read_committed\", \"auto.offset.reset\" = \"earliest\" }\nmembers = 1\nto = \"invoices\"\n",
        )]);
        let producer = sample.producer(Acks::All);
        TransactionSample { sample, producer, next: 0 }
    }

    pub(crate) fn another_producer(&mut self) {
        self.producer = self.sample.producer(Acks::All);
    }

    /// The next records, in one transaction that ended so.
    pub(crate) fn transaction(&mut self, records: u64, end: TransactionEnd) {
        let began = self.sample.tick();
        let first = self.sample.history.sends[self.producer as usize].len() as u64;
        for _ in 0..records {
            self.sample.acked(self.producer, self.next);
            self.next += 1;
        }
        let asked =
            matches!(end, TransactionEnd::Committed | TransactionEnd::Unknown).then(|| self.sample.tick());
        let ended = Some(self.sample.tick());
        self.sample.history.transactions.push(Transaction {
            id: "shop".to_owned(),
            owner: (ProducerId(7), i16::try_from(self.producer).expect("few producers")),
            producer: self.producer,
            records: first..first + records,
            began,
            asked,
            ended,
            end,
        });
    }

    /// What a reader of committed records finds at the end.
    pub(crate) fn committed_are(&mut self, offsets: &[i64]) {
        let log = self.sample.history.final_reads.get(&self.sample.partition).cloned().unwrap_or_default();
        let record =
            |offset: Offset| log.iter().find(|(at, _)| *at == offset).and_then(|(_, record)| *record);
        let offsets = offsets.iter().copied().map(Offset).map(|offset| (offset, record(offset))).collect();
        let mut read = CommittedRead::default();
        read.records.insert(self.sample.partition.clone(), offsets);
        read.stable.insert(self.sample.partition.clone(), Offset(1000));
        self.sample.history.committed_read = Some(read);
    }

    /// A transaction is open there.
    pub(crate) fn is_stable_to(&mut self, offset: i64) {
        let (partition, offset) = (self.sample.partition.clone(), Offset(offset));
        let read = self.sample.history.committed_read.as_mut().expect("it was read");
        read.stable.insert(partition.clone(), offset);
        read.open.insert(partition, (offset, Offset(1000)));
    }

    /// The consumer `audit` was given these records of the first producer.
    pub(crate) fn audit_reads(&mut self, offsets: &[i64], second: u64) {
        let reads: Vec<(i64, u32, u64)> =
            offsets.iter().map(|offset| (*offset, 0, offset.unsigned_abs())).collect();
        self.sample.reader("audit", &reads);
        for read in &mut self.sample.history.readers[0].reads {
            read.at = Instant::from_nanos(second * 1_000_000_000);
        }
    }

    /// Some records were written, and then results: offset of each, and of the record it comes of. The group has committed past
    /// the records.
    pub(crate) fn group_wrote(&mut self, records: i64, results: &[(i64, i64)]) {
        let mut log: Vec<(i64, u32, u64)> = Vec::new();
        for offset in 0..records {
            let record = self.sample.acked(self.producer, offset);
            log.push((offset, record.producer, record.sequence));
        }
        self.another_producer();
        self.sample.history.producers[self.producer as usize].table = Some("audit".to_owned());
        for (offset, from) in results {
            let record: RecordId = self.sample.acked(self.producer, *offset);
            log.push((*offset, record.producer, record.sequence));
            self.sample.history.derived.insert(record, (self.sample.partition.clone(), Offset(*from)));
            if let Some((_, producer, sequence)) = log.iter().find(|(offset, ..)| offset == from) {
                self.sample
                    .history
                    .made_of
                    .insert(record, RecordId { producer: *producer, sequence: *sequence });
            }
        }
        self.sample.log_is(&log);
        let committed = [(self.sample.partition.clone(), Offset(records))].into();
        self.sample.history.committed_at_end.insert("audit".to_owned(), committed);
    }

    pub(crate) fn finish(&self, checker: impl Checker) -> Finding {
        self.sample.finish(checker)
    }
}
