//! The operator changes settings and adds partitions, and asks again until the controller has decided.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_engine::client::Admin;
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::{
    ConfigChange, ConfigChanges, ConfigOperation, ConfigResource, ConfigResourceType, MorePartitions,
};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::plan::{Alteration, Altered};

use super::task::{LOOK_AGAIN, Progress, admin, run, run_long};
use crate::evidence::operation::Throttles;
use crate::run::cluster::Cluster;

/// Changes settings, as `kafka-configs --alter` does.
pub fn alter_config(cluster: &mut Cluster, Alteration { of, config }: &Alteration) -> Progress {
    let name = resource(of).name;
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork(&format!("operator/alter/{name}")));
    let changes =
        [(of.clone(), config.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect())];
    let throttles = Rc::clone(&cluster.throttles);
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        if !alter(&admin(&platform, &bootstrap, &rng), &platform, &changes, &throttles).await {
            progress.is_refused();
        }
    })
}

/// Whose settings change, and the new value of each; `None` deletes it.
pub(super) type Changes = (Altered, Vec<(String, Option<String>)>);

/// Returns whether the controller has accepted them.
pub(super) async fn alter(
    admin: &Admin<SimPlatform>,
    platform: &SimPlatform,
    changes: &[Changes],
    throttles: &RefCell<Throttles>,
) -> bool {
    let change = |(name, value): &(String, Option<String>)| ConfigChange {
        name: name.clone(),
        operation: if value.is_some() { ConfigOperation::Set } else { ConfigOperation::Delete },
        value: value.clone(),
    };
    let request: Vec<ConfigChanges> = changes
        .iter()
        .map(|(of, settings)| ConfigChanges {
            resource: resource(of),
            changes: settings.iter().map(change).collect(),
        })
        .collect();
    loop {
        let altered = admin.incremental_alter_configs(request.clone(), false).await.ok();
        match altered.map(|all| all.iter().map(|one| one.error).find(|error| error.is_error())) {
            Some(None) => break,
            Some(Some(ErrorCode::InvalidConfig | ErrorCode::InvalidRequest)) => return false,
            _ => platform.clock().sleep(LOOK_AGAIN).await,
        }
    }
    for (of, settings) in changes {
        settings.iter().for_each(|(name, value)| throttles.borrow_mut().change(of, name, value.as_deref()));
    }
    true
}

fn resource(of: &Altered) -> ConfigResource {
    let (kind, name) = match of {
        Altered::Topic(topic) => (ConfigResourceType::Topic, topic.to_string()),
        Altered::AllBrokers => (ConfigResourceType::Broker, String::new()),
        Altered::Broker(id) => (ConfigResourceType::Broker, id.to_string()),
    };
    ConfigResource { kind, name }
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
