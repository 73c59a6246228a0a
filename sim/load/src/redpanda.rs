//! Where Redpanda differs from Kafka in what a scenario can say. `view` and `verify` know its elections and its promise.

use tribunal_scenario::{Diagnostic, codes};

/// The topic settings of Kafka that Redpanda accepts and ignores (its `allowlist_topic_noop_confs`).
pub(crate) const IGNORED: [&str; 13] = [
    "file.delete.delay.ms",
    "flush.messages",
    "follower.replication.throttled.replicas",
    "index.interval.bytes",
    "leader.replication.throttled.replicas",
    "message.downconversion.enable",
    "message.format.version",
    "message.timestamp.difference.max.ms",
    "min.insync.replicas",
    "preallocate",
    "segment.index.bytes",
    "segment.jitter.ms",
    "unclean.leader.election.enable",
];

/// Why nothing that depends on the ISR can be measured.
pub(crate) const HAS_NO_ISR: &str =
    "Redpanda lists every replica as in sync, so clients cannot see which replicas have caught up";

/// Whether a warning about a scenario is advice on Kafka's replication, log flusher or broker sessions.
pub(crate) fn is_only_for_kafka(warning: &Diagnostic) -> bool {
    [
        codes::MIN_INSYNC_UNUSED,
        codes::MIN_INSYNC_TOO_HIGH,
        codes::MIN_INSYNC_ALL,
        codes::NEVER_FLUSHED,
        codes::HASTY_RESTART,
    ]
    .iter()
    .any(|code| code.id == warning.code)
}
