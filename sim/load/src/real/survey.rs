//! Reads a real cluster for a scenario.

use std::time::Duration;

use tribunal_engine::client::block_on;

use super::Cluster;
use crate::survey::{self, Choice, Survey};

impl Cluster {
    /// Reads it, and watches its offsets for `time`. Nothing is written, and no record is fetched.
    ///
    /// # Errors
    /// It is not Kafka, or it shows no topic, or more than a scenario can hold.
    pub fn survey(&self, time: Duration, is_chosen: Choice<'_>) -> Result<Survey, String> {
        self.require_kafka("it cannot be copied into a scenario")?;
        block_on(async { survey::read(&self.kafka(), time, is_chosen).await })
    }
}
