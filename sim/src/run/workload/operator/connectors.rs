//! Reads the topics of a connector at the end of a run.

use tribunal_capture_model::{FinalRead, Shared, number_of};
use tribunal_engine::client::Kafka;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{ConnectorPlan, OPERATOR};

use super::final_read::{POLL, all_ends, left_in};
use super::task::{Progress, run_long};
use crate::run::cluster::Cluster;
use crate::run::workload::Load;

/// Reads them to the ends that they have now.
pub(in crate::run::workload) fn read_connector(
    load: &Load,
    cluster: &mut Cluster,
    plan: &Plan,
    connector: &ConnectorPlan,
    shared: Option<&Shared>,
) -> Progress {
    let (load, name, partitions) =
        (load.clone(), connector.name.clone(), Load::partitions_of(plan, &connector.topics));
    let (bootstrap, rng) =
        (cluster.bootstrap(), cluster.rng().fork(&format!("operator/read-connector/{name}")));
    let stored = shared.and_then(|shared| shared.journal().stored());
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let kafka = Kafka::on(platform, bootstrap.clone(), rng.clone()).client_id(OPERATOR);
        let consumer = kafka.consumer(&[("auto.offset.reset", "earliest")]).expect("valid settings");
        let (ends, mut read) =
            (all_ends(&consumer, &partitions).await, FinalRead { stored, ..FinalRead::default() });
        consumer.assign(partitions.clone());
        while let left @ 1.. = ends
            .iter()
            .map(|(partition, end)| left_in(&consumer, partition, *end))
            .fold(0, u64::saturating_add)
        {
            progress.has_left(left, load.handle.now());
            for record in consumer.poll(POLL).await {
                let log = read.logs.entry(record.partition).or_default();
                let is_new = log.last().is_none_or(|(last, _)| *last < record.offset);
                log.extend(
                    number_of(&record.headers).filter(|_| is_new).map(|number| (record.offset, number)),
                );
            }
        }
        load.history.borrow_mut().connectors.entry(name.clone()).or_default().read = Some(read);
    })
}
