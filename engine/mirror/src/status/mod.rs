//! How far a flow has come, from what both clusters have stored. It changes nothing, and needs no running mirror.

mod evidence;
mod groups;
mod partitions;

use tribunal_engine::client::Kafka;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::time::Duration;

pub use self::groups::GroupStatus;
pub use self::partitions::{Doubt, PartitionStatus};
use crate::FlowConfig;
use crate::ask::Cluster;
use crate::probe::PATIENCE;

/// The longest time for reading one of the mirror's own topics.
const READING: Duration = Duration::from_secs(30);

/// The state of a flow.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// Whether the source answers. Otherwise there are no partitions, and the groups have only what the target knows.
    pub has_source: bool,
    /// Every partition to be mirrored, without heartbeats.
    pub partitions: Vec<PartitionStatus>,
    /// Sentences that say why there may be more partitions, and what to do.
    pub doubt_of_topics: Option<String>,
    /// Every group, in each of those partitions in which it has an offset.
    pub groups: Vec<GroupStatus>,
    /// Sentences that say why there may be more groups, and what to do.
    pub doubt_of_groups: Option<String>,
}

/// Asks both clusters. `None` if the target does not respond.
pub async fn status<P: Platform>(
    config: &FlowConfig,
    source: &Kafka<P>,
    target: &Kafka<P>,
) -> Option<Status> {
    let (source, target) = (Cluster::new(&config.source, source), Cluster::new(&config.target, target));
    let there = target.clock().timeout(PATIENCE, target.topics()).await.ok()?;
    let Ok(here) = source.clock().timeout(PATIENCE, source.topics()).await else {
        let (groups, doubt_of_groups) = groups::in_target(config, &target, &there).await;
        return Some(Status { groups, doubt_of_groups, ..Status::default() });
    };
    let (evidence, sight) = evidence::gather(config, (&source, &here), (&target, &there)).await;
    let partitions = partitions::judge(config, &source, &target, &evidence).await;
    let (groups, unread) =
        groups::in_both(config, (&source, &sight), (&target, &there), &evidence, &partitions).await;
    Some(Status {
        has_source: true,
        partitions,
        doubt_of_topics: sight.doubt_of_topics(config),
        groups,
        doubt_of_groups: sight.doubt_of_groups(config).or(unread),
    })
}
