//! Checks compressed batches before the step that appends them, so that the shell can have it done on another thread.
//!
//! To unpack a megabyte of gzip takes some milliseconds, and to pack one some tens. A step answers nobody meanwhile. The check is a pure
//! function ([`validate`]), so a step gives the same with its result as without. Only the limits on timestamps count from the arrival
//! of the request then. A result is dropped if the topic's settings have changed since.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::broker::validate::{self, Refusal};
use crate::broker::{Broker, partition_of};
use crate::config::{TimestampType, TopicConfig};
use crate::id::TopicPartition;
use crate::machine::{Preparation, Prepared};
use crate::message::{ProducePartition, ProduceRequest};
use crate::record::{Compression, RecordBatch};
use crate::time::{Duration, Timestamp};

/// Less work, in nanoseconds, is always done in the step: another thread would gain nothing.
const WORK_MIN: usize = 200_000;
/// Nanoseconds to pack a byte with gzip. No other work of a codec takes as long.
const PACKING_GZIP: usize = 40;

/// The batches of one request that are checked already.
#[derive(Debug, Default)]
pub(in crate::broker) struct CheckedAhead(
    BTreeMap<TopicPartition, (Unchecked, Result<RecordBatch, Refusal>)>,
);

/// A batch, and the settings that it is checked against.
#[derive(Debug)]
struct Unchecked {
    records: Bytes,
    config: TopicConfig,
}

impl CheckedAhead {
    /// What [`validate::check`] says of a part, without doing it again.
    pub(super) fn check(
        &mut self,
        part: ProducePartition,
        config: &TopicConfig,
        version: i16,
        now: Timestamp,
    ) -> Result<RecordBatch, Refusal> {
        let is_same = |Unchecked { records, config: then }: &Unchecked| {
            then == config && part.records.as_deref().is_some_and(|part| std::ptr::eq(part, &**records))
        };
        let Some((_, outcome)) = self.0.remove(&part.partition).filter(|(given, _)| is_same(given)) else {
            return validate::check(part.records, config, version, now);
        };
        match config.log.timestamp_type {
            // Later requests may have passed it, and times in a log must not go back for that.
            TimestampType::LogAppendTime => Ok(outcome?.with_log_append_time(now)),
            TimestampType::CreateTime => outcome,
        }
    }
}

impl Broker {
    /// The checks of a request, if they take long.
    pub(in crate::broker) fn checks_ahead(
        &self,
        request: &ProduceRequest,
        version: i16,
        now: Timestamp,
    ) -> Option<Preparation<Broker>> {
        let bytes: usize =
            request.partitions.iter().filter_map(|part| part.records.as_ref()).map(Bytes::len).sum();
        if bytes < WORK_MIN / PACKING_GZIP {
            return None;
        }
        // One for each partition, as in the step: a request may name the same a million times.
        let batches: BTreeMap<_, _> =
            request.partitions.iter().filter_map(|part| self.with_codecs(part)).collect();
        let nanos = batches.values().map(Unchecked::work).fold(0, usize::saturating_add);
        if nanos < WORK_MIN {
            return None;
        }
        let work = move || -> Prepared<Broker> {
            let check = |(partition, batch): (TopicPartition, Unchecked)| {
                let outcome = validate::check(Some(batch.records.clone()), &batch.config, version, now);
                (partition, (batch, outcome))
            };
            let checked = CheckedAhead(batches.into_iter().map(check).collect());
            Box::new(move |broker: &mut Broker| broker.checked_ahead = checked)
        };
        Some(Preparation { takes: Duration::from_nanos(nanos as u64), work: Box::new(work) })
    }

    /// A batch for a leader here that has to be unpacked or packed.
    fn with_codecs(&self, part: &ProducePartition) -> Option<(TopicPartition, Unchecked)> {
        let replica = match part.partition.topic.stands_for() {
            Some(id) => {
                self.replicas.get(&partition_of(self.image.topic_by_id(id)?, part.partition.partition))
            }
            None => self.replicas.get(&part.partition),
        };
        let replica = replica.filter(|replica| replica.leader().is_ok())?;
        let batch = Unchecked { records: part.records.clone()?, config: replica.config() };
        (batch.work() > 0).then(|| (replica.partition().clone(), batch))
    }
}

impl Unchecked {
    /// Roughly how many nanoseconds its codecs take, if it is text. One that unpacks to far more than text does takes longer.
    fn work(&self) -> usize {
        let Some(codec) = Compression::of_batch(&self.records) else { return 0 };
        let unpacking = |codec| match codec {
            Compression::None => 0,
            Compression::Snappy | Compression::Lz4 => 2,
            Compression::Zstd => 4,
            Compression::Gzip => 10,
        };
        let packing = match self.config.compression.filter(|wanted| *wanted != codec) {
            Some(Compression::Gzip) => PACKING_GZIP,
            wanted => wanted.map_or(0, unpacking),
        };
        self.records.len().saturating_mul(unpacking(codec) + packing)
    }
}
