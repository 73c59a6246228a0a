//! The settings of capture that do not depend on the database, under Debezium's names.

use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use crate::Settings;

/// `snapshot.mode`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum SnapshotMode {
    /// A snapshot if no position is stored, then the changes.
    Initial,
    /// The changes alone.
    NoData,
    /// The snapshot alone.
    InitialOnly,
    /// Like `Initial`, and another snapshot if the slot no longer has the stored position.
    WhenNeeded,
}

/// The settings of a [`Capture`](super::Capture).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct CaptureConfig {
    /// `topic.prefix`.
    pub topic_prefix: String,
    /// `slot.name`.
    pub slot: String,
    /// `snapshot.mode`.
    pub snapshot: SnapshotMode,
    /// `tombstones.on.delete`.
    pub tombstones: bool,
    /// `skipped.operations`: some of `c`, `u`, `d` and `t`.
    pub skipped: Vec<String>,
    /// `status.update.interval.ms`.
    pub status_interval: Duration,
    /// `retriable.restart.connector.wait.ms`.
    pub retry_wait: Duration,
    /// `errors.max.retries`; `None` for -1.
    pub retries_max: Option<u64>,
}

impl CaptureConfig {
    /// Takes them from a connector's settings.
    pub fn new(settings: &mut Settings) -> CaptureConfig {
        use SnapshotMode::{Initial, InitialOnly, NoData, WhenNeeded};
        settings.renamed("database.server.name", "topic.prefix");
        let (topic_prefix, slot) =
            (settings.required("topic.prefix"), settings.text("slot.name", "debezium"));
        settings.topic("topic.prefix", &topic_prefix);
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
        if !(1..64).contains(&slot.len()) || !slot.bytes().all(is_allowed) {
            settings.invalid("slot.name", &slot, "use up to 63 lowercase letters, digits and underscores");
        }
        let skipped = settings.list("skipped.operations", "none");
        if skipped.iter().any(|operation| !["c", "u", "d", "t", "none"].contains(&operation.as_str())) {
            settings.invalid(
                "skipped.operations",
                &skipped.join(","),
                "expected some of c, u, d and t, or none",
            );
        }
        settings.only("slot.drop.on.stop", &["false"], ": without its slot, a connector misses changes");
        settings.only("provide.transaction.metadata", &["false"], "");
        // The slot advances without heartbeats while the captured tables are idle.
        settings.without_effect(&["heartbeat.*", "topic.heartbeat.*"]);
        let modes = [
            ("initial", Initial),
            ("no_data", NoData),
            ("never", NoData),
            ("initial_only", InitialOnly),
            ("when_needed", WhenNeeded),
        ];
        CaptureConfig {
            topic_prefix,
            slot,
            skipped,
            snapshot: settings.choice("snapshot.mode", Initial, &modes),
            tombstones: settings.boolean("tombstones.on.delete", true),
            status_interval: settings.millis("status.update.interval.ms", 10_000),
            retry_wait: settings.millis("retriable.restart.connector.wait.ms", 10_000),
            retries_max: settings.number("errors.max.retries", -1, -1..=i64::from(i32::MAX)).try_into().ok(),
        }
    }

    /// The topic of a table: `PREFIX.SCHEMA.TABLE`, with `_` for each character that a topic's name cannot have.
    #[must_use]
    pub fn topic(&self, schema: &str, table: &str) -> TopicName {
        let name = format!("{}.{schema}.{table}", self.topic_prefix);
        TopicName::new(&name.replace(|c: char| !c.is_ascii_alphanumeric() && !".-_".contains(c), "_"))
    }

    /// Whether `skipped.operations` has this operation.
    #[must_use]
    pub fn skips(&self, operation: &str) -> bool {
        self.skipped.iter().any(|skipped| skipped == operation)
    }
}
