//! What a broker checks of records before it stores them (Kafka's `ProduceRequest.validateRecords`,
//! `UnifiedLog.analyzeAndValidateRecords`, `LogValidator`).
//!
//! A pure function of the batch, the topic's settings and the clock. What is wrong is refused, never
//! mended. A batch changes only where the topic's settings ask for it: `compression.type` and
//! `message.timestamp.type`.

use bytes::{Buf as _, Bytes};

use crate::config::{TimestampType, TopicConfig};
use crate::error::ErrorCode;
use crate::message::RecordError;
use crate::offset::Offset;
use crate::record::{BatchError, Compression, RecordBatch, RecordOutline};
use crate::time::Timestamp;

/// Most records of a batch that are named one by one in a refusal.
const RECORD_ERRORS_MAX: usize = 1000;
/// The first version of Produce that may carry zstd (KIP-110).
const ZSTD: i16 = 7;

/// Why records are not stored.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Refusal {
    pub(super) error: ErrorCode,
    /// For a person.
    pub(super) message: Option<String>,
    /// The records that are to blame, if not all are (KIP-467).
    pub(super) records: Vec<RecordError>,
    /// Kafka refuses the whole request for it, before it looks at the log.
    pub(super) is_of_request: bool,
}

impl From<ErrorCode> for Refusal {
    fn from(error: ErrorCode) -> Self {
        Refusal { error, message: None, records: Vec::new(), is_of_request: false }
    }
}

impl From<BatchError> for Refusal {
    fn from(problem: BatchError) -> Self {
        let error = match problem {
            // More than one batch: Kafka asks for exactly one since v3 of Produce.
            BatchError::TrailingBytes { .. } => ErrorCode::InvalidRecord,
            _ => problem.error_code(),
        };
        let is_of_request = matches!(problem, BatchError::TrailingBytes { .. });
        Refusal { is_of_request, ..Refusal::because(error, problem.to_string()) }
    }
}

impl Refusal {
    fn of_request(error: ErrorCode, message: &str) -> Refusal {
        Refusal { is_of_request: true, ..Refusal::because(error, message.to_owned()) }
    }

    fn because(error: ErrorCode, message: String) -> Refusal {
        Refusal { error, message: Some(message), records: Vec::new(), is_of_request: false }
    }
}

/// The batch as it is to be stored.
///
/// # Errors
/// [`Refusal`]: MESSAGE_TOO_LARGE, CORRUPT_MESSAGE, INVALID_RECORD, INVALID_TIMESTAMP,
/// UNSUPPORTED_FOR_MESSAGE_FORMAT, UNSUPPORTED_COMPRESSION_TYPE or UNKNOWN_SERVER_ERROR.
pub(super) fn check(
    records: Option<Bytes>,
    config: &TopicConfig,
    produce_version: i16,
    now: Timestamp,
) -> Result<RecordBatch, Refusal> {
    let records = records
        .filter(|records| !records.is_empty())
        .ok_or_else(|| Refusal::of_request(ErrorCode::InvalidRecord, "no record batch"))?;
    check_size(records.len(), config)?;
    expect_one_batch(&records)?;
    let batch = RecordBatch::parse(records)?;
    if batch.compression() == Compression::Zstd && produce_version < ZSTD {
        let message = format!("zstd needs version {ZSTD} of Produce");
        return Err(Refusal::because(ErrorCode::UnsupportedCompressionType, message));
    }
    batch.check_from_producer()?;
    if batch.base_offset() != Offset::ZERO {
        let message = format!("the batch begins at offset {}, a producer's begins at 0", batch.base_offset());
        return Err(Refusal::because(ErrorCode::InvalidRecord, message));
    }
    let newest = check_records(&batch, config, now)?;
    if let Some(problem) = batch.unreadable_in_kafka() {
        // Kafka's code. Unlike CORRUPT_MESSAGE it is not retriable.
        return Err(Refusal::because(ErrorCode::UnknownServerError, problem.to_owned()));
    }
    let batch = match config.log.timestamp_type {
        TimestampType::LogAppendTime => batch.with_log_append_time(now),
        TimestampType::CreateTime if batch.is_log_append_time() => batch.with_create_time(),
        TimestampType::CreateTime => batch,
    };
    // Some clients leave it out (sarama before 1.45), and searches by time and retention need it.
    let batch = if batch.is_log_append_time() { batch } else { batch.with_max_timestamp(newest) };
    let batch = match config.compression {
        Some(codec) if codec != batch.compression() => batch.compressed_as(codec)?,
        _ => batch,
    };
    // Another codec may have made it larger, and readers rely on the limit.
    check_size(batch.size(), config)?;
    if batch.size() > config.log.segment_bytes {
        let segment = config.log.segment_bytes;
        let message = format!("batch of {} bytes; segment.bytes is {segment}", batch.size());
        return Err(Refusal::because(ErrorCode::RecordListTooLarge, message));
    }
    Ok(batch)
}

fn check_size(bytes: usize, config: &TopicConfig) -> Result<(), Refusal> {
    let bytes_max = config.max_message_bytes;
    if bytes > bytes_max {
        let message = format!("batch of {bytes} bytes; max.message.bytes is {bytes_max}");
        return Err(Refusal::because(ErrorCode::MessageTooLarge, message));
    }
    Ok(())
}

/// Whether there is one whole batch of format v2, as far as Kafka looks at that before it reads it.
fn expect_one_batch(mut records: &[u8]) -> Result<(), Refusal> {
    const MAGIC_AT: usize = 16;
    /// Of the oldest format.
    const LENGTH_MIN: i32 = 14;
    let refuse = |error, message| Err(Refusal::of_request(error, message));
    let none = "no whole record batch";
    let Some(magic) = records.get(MAGIC_AT).map(|magic| magic.cast_signed()) else {
        return refuse(ErrorCode::InvalidRecord, none);
    };
    records.advance(size_of::<i64>());
    let length = records.get_i32();
    if length < LENGTH_MIN || !(0..=2).contains(&magic) {
        return refuse(ErrorCode::CorruptMessage, "not a record batch");
    }
    if usize::try_from(length).is_ok_and(|length| records.len() < length) {
        return refuse(ErrorCode::InvalidRecord, none);
    }
    if magic != 2 {
        return refuse(ErrorCode::InvalidRecord, "record batches have format 2 since version 3 of Produce");
    }
    Ok(())
}

/// What is wrong with records one by one.
struct Wrong {
    count: usize,
    named: Vec<RecordError>,
    timestamps: bool,
}

impl Wrong {
    fn note(&mut self, record: &RecordOutline, problem: impl FnOnce() -> String) {
        self.count += 1;
        if self.named.len() < RECORD_ERRORS_MAX {
            self.named.push(RecordError { batch_index: record.index, message: Some(problem()) });
        }
    }
}

/// The largest timestamp of the records, if nothing is wrong with them.
fn check_records(batch: &RecordBatch, config: &TopicConfig, now: Timestamp) -> Result<Timestamp, Refusal> {
    let mut newest = Timestamp::NONE;
    let mut wrong = Wrong { count: 0, named: Vec::new(), timestamps: false };
    let log = &config.log;
    let stamps = log.timestamp_type == TimestampType::LogAppendTime;
    let earliest = now.0.saturating_sub(log.timestamp_before_max_millis);
    let latest = now.0.saturating_add(log.timestamp_after_max_millis);
    let in_time = |timestamp: Timestamp| {
        stamps || timestamp == Timestamp::NONE || (earliest..=latest).contains(&timestamp.0)
    };
    batch.scan(|record: RecordOutline| {
        newest = newest.max(record.timestamp);
        if log.cleanup.compact && !record.has_key {
            wrong.note(&record, || "a compacted topic takes no record without a key".to_owned());
        } else if !in_time(record.timestamp) {
            wrong.timestamps = true;
            wrong.note(&record, || {
                format!("timestamp {} is not from {earliest} to {latest}", record.timestamp.0)
            });
        }
    })?;
    if wrong.count == 0 {
        return Ok(newest);
    }
    let error = if wrong.timestamps { ErrorCode::InvalidTimestamp } else { ErrorCode::InvalidRecord };
    let message = format!("{} of {} records are refused", wrong.count, batch.record_count());
    Err(Refusal { records: wrong.named, ..Refusal::because(error, message) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{BrokerConfig, Properties};
    use crate::record::BatchBuilder;

    const NOW: Timestamp = Timestamp(10_000_000);
    const VERSION: i16 = 9;

    fn config(settings: &[(&str, &str)]) -> TopicConfig {
        let defaults = BrokerConfig::from_properties(&Properties::new()).expect("defaults").topic_defaults;
        let given: Properties =
            settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        TopicConfig::from_properties(&given, defaults).expect("settings of a test")
    }

    fn batch(codec: Compression, timestamps: &[i64]) -> Bytes {
        let mut builder = BatchBuilder::new(codec);
        for timestamp in timestamps {
            builder.push(Timestamp(*timestamp), Some(b"key"), Some(b"value"), &[]);
        }
        builder.build()
    }

    fn refused(records: Bytes, settings: &[(&str, &str)]) -> Refusal {
        check(Some(records), &config(settings), VERSION, NOW).expect_err("it is refused")
    }

    #[test]
    fn a_sound_batch_is_stored_as_it_came_whatever_its_codec() {
        for codec in Compression::ALL {
            let records = batch(codec, &[NOW.0, NOW.0 + 5]);
            let stored = check(Some(records.clone()), &config(&[]), VERSION, NOW).expect("sound");
            assert_eq!(stored.to_bytes(), records, "{codec:?}");
        }
    }

    #[test]
    fn the_largest_timestamp_is_that_of_the_records_whatever_the_producer_says() {
        for codec in Compression::ALL {
            let sound = RecordBatch::parse(batch(codec, &[NOW.0, NOW.0 + 5, NOW.0 + 2])).expect("sound");
            for said in [Timestamp::NONE, Timestamp(NOW.0 + 99)] {
                let sent = sound.clone().with_max_timestamp(said).to_bytes();
                let stored = check(Some(sent), &config(&[]), VERSION, NOW).expect("sound but for that");
                assert_eq!(stored.to_bytes(), sound.to_bytes(), "{codec:?}, {said:?}");
            }
        }
    }

    #[test]
    fn no_records_and_two_batches_are_refused() {
        assert_eq!(
            check(None, &config(&[]), VERSION, NOW).expect_err("none").error,
            ErrorCode::InvalidRecord
        );
        let two = [batch(Compression::None, &[1]), batch(Compression::None, &[1])].concat();
        assert_eq!(refused(Bytes::from(two), &[]).error, ErrorCode::InvalidRecord);
        assert_eq!(refused(Bytes::new(), &[]).error, ErrorCode::InvalidRecord);
    }

    #[test]
    fn q21_a_batch_above_max_message_bytes_is_too_large() {
        let records = batch(Compression::None, &[1]);
        let limit = (records.len() - 1).to_string();
        assert_eq!(refused(records, &[("max.message.bytes", &limit)]).error, ErrorCode::MessageTooLarge);
    }

    #[test]
    fn a_batch_that_the_topics_codec_makes_larger_than_max_message_bytes_is_too_large() {
        let records = batch(Compression::Gzip, &[1; 100]);
        let limit = records.len().to_string();
        let settings = [("max.message.bytes", limit.as_str()), ("compression.type", "uncompressed")];
        assert!(check(Some(records.clone()), &config(&settings[..1]), VERSION, NOW).is_ok());
        assert_eq!(refused(records, &settings).error, ErrorCode::MessageTooLarge);
    }

    #[test]
    fn a_missing_key_counts_before_a_wrong_timestamp() {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(Timestamp(NOW.0 * 100), None, Some(b"value"), &[]);
        let refusal = refused(builder.build(), &[("cleanup.policy", "compact")]);
        assert_eq!(refusal.error, ErrorCode::InvalidRecord);
    }

    #[test]
    fn a_payload_that_does_not_decompress_is_corrupt() {
        let sound = batch(Compression::Gzip, &[1]);
        let mut bytes = sound.to_vec();
        let at = bytes.len() - 12;
        bytes[at] ^= 0xff;
        let crc = crc32c::crc32c(&bytes[21..]).to_be_bytes();
        bytes[17..21].copy_from_slice(&crc);
        assert_eq!(refused(Bytes::from(bytes), &[]).error, ErrorCode::CorruptMessage);
    }

    #[test]
    fn a_timestamp_too_far_from_the_brokers_clock_is_refused_and_the_record_named() {
        let hour = 3_600_000;
        let refusal = refused(batch(Compression::Lz4, &[NOW.0 + hour, NOW.0 + hour + 1]), &[]);
        assert_eq!(refusal.error, ErrorCode::InvalidTimestamp);
        assert_eq!(refusal.records.iter().map(|wrong| wrong.batch_index).collect::<Vec<_>>(), [1]);
        let early =
            refused(batch(Compression::None, &[NOW.0 - 11]), &[("message.timestamp.before.max.ms", "10")]);
        assert_eq!(early.error, ErrorCode::InvalidTimestamp);
    }

    #[test]
    fn q21_a_compacted_topic_names_the_records_without_a_key() {
        let mut builder = BatchBuilder::new(Compression::Snappy);
        for key in [Some(b"key".as_slice()), None, Some(b"".as_slice())] {
            builder.push(NOW, key, Some(b"value"), &[]);
        }
        let mut compacted = config(&[]);
        compacted.log.cleanup.compact = true;
        let refusal = check(Some(builder.build()), &compacted, VERSION, NOW).expect_err("one has no key");
        assert_eq!(refusal.error, ErrorCode::InvalidRecord);
        assert_eq!(refusal.records.iter().map(|wrong| wrong.batch_index).collect::<Vec<_>>(), [1]);
    }

    #[test]
    fn with_log_append_time_the_broker_stamps_the_batch_and_its_checksum_holds() {
        let settings = [("message.timestamp.type", "LogAppendTime")];
        let records = batch(Compression::Zstd, &[NOW.0 * 100]);
        let stored = check(Some(records), &config(&settings), VERSION, NOW).expect("no timestamp is refused");
        let read = RecordBatch::parse(stored.to_bytes()).expect("a sound batch");
        assert!(read.is_log_append_time());
        let times: Vec<Timestamp> = read
            .records()
            .expect("it decompresses")
            .map(|record| record.expect("readable").timestamp)
            .collect();
        assert_eq!(times, [NOW]);
    }

    #[test]
    fn zstd_needs_a_version_that_knows_it() {
        let records = batch(Compression::Zstd, &[1]);
        let refusal = check(Some(records), &config(&[]), 6, NOW).expect_err("too old");
        assert_eq!(refusal.error, ErrorCode::UnsupportedCompressionType);
    }
}
