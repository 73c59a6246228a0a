//! The scenario's own clients: they create the topics, move partitions and leaders as faults say, probe the cluster
//! after the faults, and read everything at the end.

mod alter;
mod connectors;
mod final_read;
mod isrs;
mod logs;
mod placement;
mod probe;
mod reassign;
mod streams;
mod task;
mod throttle;

pub use alter::{add_partitions, alter_config};
pub(super) use connectors::read_connector;
pub use final_read::{committed_offsets, read_committed, read_everything};
pub(in crate::run) use isrs::{IsrWait, wait_for_isrs};
pub(in crate::run) use logs::read_logs;
pub(super) use probe::PROBES;
pub use probe::probe;
pub(in crate::run) use reassign::{Reassigning, reassign};
pub(super) use streams::{read_stream, time_results, write_input};
pub(in crate::run) use task::FINAL_READ;
pub use task::Progress;
use tribunal_engine::client::{ClientError, Outcome};
use tribunal_engine::driver::{Clock, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{PartitionIndex, TopicPartition};
use tribunal_engine::message::{
    AlteredQuota, ElectLeadersRequest, NewTopic, QuotaChange, QuotaChanges, QuotaSubject,
};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::TopicPlan;

use self::task::{LOOK_AGAIN, admin, run};
use crate::run::cluster::Cluster;

/// The topics of a plan, as an operator asks for them.
#[must_use]
pub fn new_topics(plan: &Plan) -> Vec<NewTopic> {
    let new = |topic: &TopicPlan| NewTopic {
        name: topic.name.as_str().to_owned(),
        partitions: if topic.replicas.is_empty() { topic.partitions } else { -1 },
        replication_factor: if topic.replicas.is_empty() { topic.replication } else { -1 },
        assignments: (0..).map(PartitionIndex).zip(topic.replicas.iter().cloned()).collect(),
        configs: topic.properties.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect(),
    };
    plan.topics.iter().map(new).collect()
}

/// Creates the topics of the plan.
pub fn create_topics(cluster: &mut Cluster, plan: &Plan) -> Progress {
    let topics = new_topics(plan);
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork("operator/create"));
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        loop {
            let created = admin.create_topics(topics.clone()).await;
            let there = |outcome: &Outcome<_>| match outcome {
                Outcome::Ok(_) => true,
                Outcome::Failed(error) | Outcome::Unknown(error) => {
                    *error == ClientError::Broker(ErrorCode::TopicAlreadyExists)
                }
            };
            if created.values().all(there) {
                return;
            }
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    })
}

/// Sets the quotas of the plan's clients: each has a name of its own.
pub fn set_quotas(cluster: &mut Cluster, plan: &Plan) -> Progress {
    let of = |names: Vec<String>, key: &'static str, quota: Option<u64>| {
        let quota = quota.into_iter().flat_map(move |bytes| {
            names.clone().into_iter().map(move |name| QuotaChanges {
                subject: vec![QuotaSubject { kind: "client-id".to_owned(), name: Some(name) }],
                changes: vec![QuotaChange { key: key.to_owned(), value: bytes as f64, remove: false }],
            })
        });
        quota.collect::<Vec<_>>()
    };
    let writers = plan.producers.iter().flat_map(|one| of(one.hosts(), "producer_byte_rate", one.quota));
    let readers = plan.consumers.iter().flat_map(|one| of(one.hosts(), "consumer_byte_rate", one.quota));
    let quotas: Vec<QuotaChanges> = writers.chain(readers).collect();
    if quotas.is_empty() {
        return Progress::done();
    }
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork("operator/quotas"));
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        let is_set = |altered: &AlteredQuota| !altered.error.is_error();
        while !admin.alter_client_quotas(quotas.clone()).await.ok().is_some_and(|it| it.iter().all(is_set)) {
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    })
}

/// Asks once that the preferred replica of a partition leads, as `kafka-leader-election` does.
pub fn elect_preferred(cluster: &mut Cluster, partition: &TopicPartition) -> Progress {
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork(&format!("operator/elect/{partition}")));
    let partition = partition.clone();
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        // Whatever the answer is: who leads now is seen in the cluster.
        let _ = admin.elect_leaders(ElectLeadersRequest::PREFERRED, Some(vec![partition.clone()])).await;
    })
}
