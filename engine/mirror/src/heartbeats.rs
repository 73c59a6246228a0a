//! Writes heartbeats to the target. Other flows mirror them on, so they show which paths between clusters work.

use tribunal_connect::Error;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicName;

use crate::ask::own_record;
use crate::flow::Shared;
use crate::{Heartbeat, Policy};

impl<P: Platform> Shared<P> {
    pub(crate) async fn emit_heartbeats(&self) -> Result<(), Error> {
        let (config, clock) = (&self.config, self.target.clock());
        let Some(interval) = config.heartbeats else { return Ok(()) };
        self.target.create(&config.new_heartbeats_topic(), "heartbeats.topic.replication.factor").await?;
        let (producer, topic) =
            (self.target.producer("mirror-heartbeats"), TopicName::new(Policy::HEARTBEATS));
        loop {
            clock.sleep(interval).await;
            let heartbeat = Heartbeat {
                source: config.source.clone(),
                target: config.target.clone(),
                timestamp: clock.now().wall,
            };
            if let Some(error) = producer.send(own_record(&topic, heartbeat.encode())).await.error() {
                tracing::warn!("{config}: cannot write a heartbeat: {error}");
            }
        }
    }
}
