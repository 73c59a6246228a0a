//! Reads whole logs at the end of a run, for the comparison of sites.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_engine::client::{ConsumedRecord, Kafka};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::plan::OPERATOR;

use super::final_read::{POLL, all_ends, left_in};
use super::task::{Progress, run_long};
use crate::run::cluster::Cluster;

/// What was kept of each record.
pub(in crate::run) type Kept<T> = Rc<RefCell<BTreeMap<TopicPartition, BTreeMap<Offset, T>>>>;

/// Reads partitions to the ends that they have now.
pub(in crate::run) fn read_logs<T: 'static>(
    cluster: &mut Cluster,
    partitions: Vec<TopicPartition>,
    is_committed: bool,
    keep: fn(&ConsumedRecord) -> T,
) -> (Progress, Kept<T>) {
    let (bootstrap, rng, handle) =
        (cluster.bootstrap(), cluster.rng().fork("operator/read-logs"), cluster.handle());
    let kept = Kept::default();
    let logs = Rc::clone(&kept);
    let progress = run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let isolation = if is_committed { "read_committed" } else { "read_uncommitted" };
        let kafka = Kafka::on(platform, bootstrap.clone(), rng.clone()).client_id(OPERATOR);
        let consumer = kafka
            .consumer(&[("auto.offset.reset", "earliest"), ("isolation.level", isolation)])
            .expect("valid settings");
        let ends = all_ends(&consumer, &partitions).await;
        consumer.assign(partitions.clone());
        while let left @ 1.. = ends
            .iter()
            .map(|(partition, end)| left_in(&consumer, partition, *end))
            .fold(0, u64::saturating_add)
        {
            progress.has_left(left, handle.now());
            for record in consumer.poll(POLL).await {
                logs.borrow_mut()
                    .entry(record.partition.clone())
                    .or_default()
                    .insert(record.offset, keep(&record));
            }
        }
    });
    (progress, kept)
}
