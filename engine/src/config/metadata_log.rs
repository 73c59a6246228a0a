//! Settings of the metadata log and its snapshots (`metadata.*`, KIP-630): the keys, and the struct they are read into.

use super::key::Scope::Broker;
use super::key::{INT_MAX, Key, LONG_MAX, integer, key};
use super::typed::Lookup;
use crate::time::Duration;

/// How a controller keeps its log, and when it writes a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MetadataLogConfig {
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub snapshot_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms`; zero is never.
    pub snapshot_interval: Duration,
    /// `metadata.log.segment.bytes`.
    pub segment_bytes: usize,
    /// `metadata.log.segment.ms`, in milliseconds of record timestamps.
    pub segment_millis: i64,
    /// `metadata.max.retention.bytes`; negative is for ever.
    pub retention_bytes: i64,
    /// `metadata.max.retention.ms`; negative is for ever.
    pub retention_millis: i64,
}

impl MetadataLogConfig {
    pub(super) fn read(lookup: &Lookup<'_>) -> MetadataLogConfig {
        MetadataLogConfig {
            snapshot_bytes: lookup.count("metadata.log.max.record.bytes.between.snapshots") as u64,
            snapshot_interval: lookup.millis("metadata.log.max.snapshot.interval.ms"),
            segment_bytes: lookup.count("metadata.log.segment.bytes"),
            segment_millis: lookup.integer("metadata.log.segment.ms"),
            retention_bytes: lookup.integer("metadata.max.retention.bytes"),
            retention_millis: lookup.integer("metadata.max.retention.ms"),
        }
    }
}

/// The settings, with Kafka's defaults and bounds (`KRaftConfigs`; of the segment size, the bound that Kafka checks when
/// it opens the log).
pub(super) const KEYS: &[Key] = &[
    key(
        Broker,
        "metadata.log.max.record.bytes.between.snapshots",
        integer(1, LONG_MAX),
        "20971520",
        "Number of bytes of committed metadata records after which a controller writes a snapshot.",
    ),
    key(
        Broker,
        "metadata.log.max.snapshot.interval.ms",
        integer(0, LONG_MAX),
        "3600000",
        "Time after which a controller writes a snapshot if there are new records. 0 disables time-based snapshots.",
    ),
    key(
        Broker,
        "metadata.log.segment.bytes",
        integer(8 * 1024 * 1024, INT_MAX),
        "1073741824",
        "Size at which the metadata log rolls a new segment. Only whole segments are deleted.",
    ),
    key(
        Broker,
        "metadata.log.segment.ms",
        integer(1, LONG_MAX),
        "604800000",
        "Time after which the metadata log rolls a new segment, measured by record timestamps.",
    ),
    key(
        Broker,
        "metadata.max.retention.bytes",
        integer(-1, LONG_MAX),
        "104857600",
        "Maximum combined size of the metadata log and its snapshots. Above it, the oldest snapshot and the log before the \
         next one are deleted. -1 means no limit.",
    ),
    key(
        Broker,
        "metadata.max.retention.ms",
        integer(-1, LONG_MAX),
        "604800000",
        "Age at which a snapshot and the metadata log before the next one are deleted. -1 means no limit.",
    ),
];
