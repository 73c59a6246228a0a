//! Makes an application that is stopped process its sources from the start.

use tribunal_engine::client::{ClientError, Kafka, Offsets, Position};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{TopicId, TopicName, TopicPartition};
use tribunal_engine::message::TopicRef;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;

use super::Application;
use super::topics::{cannot, describe};
use crate::Error;

/// Brokers learn of a deletion a moment after the controller.
const PAUSE: Duration = Duration::from_millis(250);

pub(super) async fn reset<P: Platform>(application: &Application, kafka: &Kafka<P>) -> Result<(), Error> {
    let (plan, admin) = (application.plan()?, application.admin(kafka)?);
    let consumer = kafka
        .consumer(&application.config.consumer_settings())
        .map_err(|errors| Error::Config(errors.to_string()))?;
    let sources = describe(&admin, &plan.sources().cloned().collect::<Vec<_>>()).await?;
    let partitions = sources.iter().flat_map(|(name, topic)| {
        (0..topic.partitions).map(|index| TopicPartition::new(name.as_str(), index))
    });
    let mut offsets = Offsets::new();
    for (partition, start) in consumer.beginning_offsets(partitions.collect()).await {
        let start = start.into_result().map_err(cannot(format!("find the start of {partition}")))?;
        let offset = if plan.repartition_topics.contains(&partition.topic) { Offset::ZERO } else { start };
        offsets.insert(partition, Position { offset, leader_epoch: LeaderEpoch::NONE });
    }
    // The group accepts offsets from outside only while it has no member, so nothing is deleted under a running instance.
    match consumer.commit_sync(Some(offsets)).await.into_result() {
        Err(ClientError::Broker(
            ErrorCode::UnknownMemberId | ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration,
        )) => {
            return Err(Error::Topics(format!(
                "the group {} still has members; stop all instances, and wait for the session timeout if one has crashed",
                plan.application
            )));
        }
        other => other.map_err(cannot("reset the offsets"))?,
    }
    let internal: Vec<TopicName> = plan.internal_topics().collect();
    loop {
        let left = if internal.is_empty() { return Ok(()) } else { describe(&admin, &internal).await? };
        if left.is_empty() {
            return Ok(());
        }
        let named = left.into_keys().map(|name| TopicRef { name: Some(name), id: TopicId::ZERO });
        let deleted = admin
            .delete_topics(named.collect())
            .await
            .into_result()
            .map_err(cannot("delete the internal topics"))?;
        if let Some(refused) =
            deleted.iter().find(|topic| topic.error.is_error() && !topic.error.is_retriable())
        {
            return Err(cannot("delete the internal topics")(ClientError::Broker(refused.error)));
        }
        kafka.platform().clock().sleep(PAUSE).await;
    }
}
