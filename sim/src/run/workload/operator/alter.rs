//! The operator changes settings and adds partitions, and asks again until the controller has decided.

use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::{
    ConfigChange, ConfigChanges, ConfigOperation, ConfigResource, ConfigResourceType, MorePartitions,
};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::plan::{Alteration, Altered};

use super::task::{LOOK_AGAIN, Progress, admin, run, run_long};
use crate::run::cluster::Cluster;

/// Changes settings, as `kafka-configs --alter` does.
pub fn alter_config(cluster: &mut Cluster, Alteration { of, config }: &Alteration) -> Progress {
    let (kind, name) = match of {
        Altered::Topic(topic) => (ConfigResourceType::Topic, topic.to_string()),
        Altered::AllBrokers => (ConfigResourceType::Broker, String::new()),
        Altered::Broker(id) => (ConfigResourceType::Broker, id.to_string()),
    };
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork(&format!("operator/alter/{name}")));
    let set = |(name, value): (&String, &String)| ConfigChange {
        name: name.clone(),
        operation: ConfigOperation::Set,
        value: Some(value.clone()),
    };
    let changes =
        ConfigChanges { resource: ConfigResource { kind, name }, changes: config.iter().map(set).collect() };
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let admin = admin(&platform, &bootstrap, &rng);
        loop {
            let altered = admin.incremental_alter_configs(vec![changes.clone()], false).await.ok();
            match altered.and_then(|all| Some(all.first()?.error)) {
                Some(ErrorCode::None) => return,
                Some(ErrorCode::InvalidConfig | ErrorCode::InvalidRequest) => return progress.is_refused(),
                _ => platform.clock().sleep(LOOK_AGAIN).await,
            }
        }
    })
}

/// Raises the number of partitions of a topic, as `kafka-topics --alter` does.
pub fn add_partitions(cluster: &mut Cluster, topic: &TopicName, count: i32) -> Progress {
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork(&format!("operator/grow/{topic}")));
    let more = MorePartitions { topic: topic.clone(), count, assignments: None };
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        loop {
            let created = admin.create_partitions(vec![more.clone()], false).await.ok();
            // The second error says that the topic has so many already.
            if matches!(
                created.and_then(|all| Some(all.first()?.error)),
                Some(ErrorCode::None | ErrorCode::InvalidPartitions)
            ) {
                return;
            }
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    })
}
