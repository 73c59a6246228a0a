//! The settings of a Kafka Connect worker and its connector, as Java properties.

use crate::reader::Reader;

/// The settings of the worker that are simulated, with their defaults.
pub const OF_WORKER: [(&str, &str); 7] = [
    ("offset.flush.interval.ms", "60000"),
    ("offset.flush.timeout.ms", "5000"),
    ("offset.storage.topic", ""),
    ("offset.storage.partitions", "25"),
    ("offset.storage.replication.factor", "3"),
    ("key.converter.schemas.enable", "true"),
    ("value.converter.schemas.enable", "true"),
];

/// Those of the connector.
pub const OF_CONNECTOR: [(&str, &str); 10] = [
    ("topic.prefix", ""),
    ("snapshot.mode", "initial"),
    ("tombstones.on.delete", "true"),
    ("skipped.operations", "t"),
    ("status.update.interval.ms", "10000"),
    ("retriable.restart.connector.wait.ms", "10000"),
    ("errors.max.retries", "-1"),
    ("errors.tolerance", "none"),
    ("topic.creation.default.partitions", "-1"),
    ("topic.creation.default.replication.factor", "-1"),
];

/// The values of these decide what is said about them.
const NOT_SIMULATED: [&str; 4] =
    ["key.converter", "value.converter", "connector.class", "exactly.once.source.support"];

pub(super) fn keys() -> impl Iterator<Item = &'static str> {
    OF_WORKER.into_iter().chain(OF_CONNECTOR).map(|(name, _)| name).chain(NOT_SIMULATED)
}

pub(crate) fn read(reader: &mut Reader<'_>, text: &str) {
    let entries = super::properties::entries(reader, text, 1);
    reader.is_understood |= entries
        .iter()
        .any(|entry| entry.name.starts_with("producer.") || keys().any(|key| key == entry.name));
    reader.reading.entries = entries;
}
