//! The probe: writes that show whether a cluster has come back.

use futures_util::FutureExt as _;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tribunal_engine::client::{Producer, ProducerRecord};
use tribunal_engine::config::{ProducerConfig, Properties};
use tribunal_engine::driver::{Clock, Platform};
use tribunal_engine::message::Acks;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;

use super::task::{Progress, run};
use crate::evidence::history::{ProducerInfo, RECORD_ID_BYTES, RecordId, Send, SendOutcome, key_bytes};
use crate::run::cluster::Cluster;
use crate::run::workload::Load;
use crate::run::workload::producer::outcome_of;

/// Records the probe sends to each partition.
pub(in crate::run::workload) const PROBES: usize = 3;
/// So many topics share a producer of the probe. A producer learns of one topic in each round trip, and asks for all earlier ones again.
const TOPICS_OF_A_PROBE: usize = 32;

/// Sends a few records with acks=all to every partition, to all at once; done when all are acknowledged.
pub fn probe(load: &Load, cluster: &mut Cluster, plan: &Plan) -> Progress {
    let info = ProducerInfo { name: "probe".to_owned(), table: None, acks: Acks::All };
    let (load, index) = (load.clone(), load.add_producer(info));
    let names: Vec<_> = plan.topics_of_load().map(|topic| topic.name.clone()).collect();
    let shares: Vec<_> =
        names.chunks(TOPICS_OF_A_PROBE).map(|names| Load::partitions_of(plan, names)).collect();
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork("operator/probe"));
    // Compacted topics take no record without a key, and groups write with the key that they have read.
    let has_keys = plan.topics_of_load().any(|topic| topic.config.log.cleanup.compact);
    run(cluster, async move |platform: SimPlatform| {
        let config = ProducerConfig::from_properties(&Properties::new()).expect("defaults are valid");
        let start = |number: usize| {
            let rng = if number == 0 { rng.clone() } else { rng.fork(&number.to_string()) };
            Producer::start(platform.clone(), bootstrap.clone(), "probe", config.clone(), rng)
        };
        let producers: Vec<_> = (0..shares.len()).map(start).collect();
        let targets = producers.iter().zip(&shares).flat_map(|(producer, share)| {
            share.iter().flat_map(move |partition| std::iter::repeat_n((producer, partition), PROBES))
        });
        let mut sends = FuturesUnordered::new();
        for (sequence, (producer, partition)) in (0..).zip(targets) {
            let record = RecordId { producer: index, sequence };
            let (now, timestamp) = (load.handle.now(), platform.clock().now().wall);
            load.sent(Send {
                record,
                intended: now,
                invoked: now,
                placed: None,
                completed: None,
                outcome: SendOutcome::Pending,
                key: has_keys.then_some(u64::MAX - sequence),
                size: RECORD_ID_BYTES,
                timestamp,
            });
            let sent = producer.send(ProducerRecord {
                topic: partition.topic.clone(),
                partition: Some(partition.partition),
                key: has_keys.then(|| key_bytes(u64::MAX - sequence)),
                value: Some(record.to_value(RECORD_ID_BYTES)),
                timestamp: Some(timestamp),
            });
            sends.push(sent.map(move |outcome| (record, outcome_of(outcome))));
        }
        while let Some((record, outcome)) = sends.next().await {
            load.completed(record, outcome);
        }
    })
}
