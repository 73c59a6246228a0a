//! Consuming clients: each assigns itself every partition of its topics and polls without pause.

use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_engine::client::{ConsumedRecord, Consumer, ConsumerEvent};
use tribunal_engine::config::ConsumerConfig;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Duration;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ConsumerPlan;

use super::operator::PROBES;
use super::producer::most_records;
use super::{Load, Members, room_for};
use crate::evidence::history::{Read, Reset};
use crate::run::cluster::Cluster;

/// How long one poll waits for records.
const POLL: Duration = Duration::from_millis(500);

/// Where each partition stands in the reader's list.
type Indexes = BTreeMap<TopicPartition, u32>;

pub(super) fn start(load: &Load, cluster: &mut Cluster, plan: &Plan, kind: &ConsumerPlan) {
    let partitions = Load::partitions_of(plan, &kind.topics);
    let writers = plan.producers.iter().filter(|writer| kind.topics.contains(&writer.topic));
    let written = writers.map(|writer| most_records(plan, writer).saturating_mul(writer.count as usize));
    let most = written.fold(partitions.len() * PROBES, usize::saturating_add);
    let (load, kind, bootstrap) = (load.clone(), kind.clone(), cluster.bootstrap());
    let stream = cluster.rng().fork(&format!("consumer/{}", kind.name));
    let name = kind.name.clone();
    let (members, rack) =
        (cluster.members().clone(), plan.cluster.rack_of_client(&name, 0).map(str::to_owned));
    let boots = std::cell::Cell::new(0u64);
    let process = move |platform: SimPlatform| {
        boots.set(boots.get() + 1);
        let stream = stream.fork(&format!("client/{}", boots.get()));
        // A consumer that starts again is another reader: it remembers no position.
        let reader = load.add_reader(&kind.name, partitions.clone());
        let config = config_of(&kind, &kind.name, rack.as_deref(), &members);
        let consumer = Consumer::start(platform, bootstrap.clone(), &kind.name, config, stream);
        load.watch_consumer(&kind.name, &consumer);
        consumer.assign(partitions.clone());
        let (load, indexes) = (load.clone(), partitions.iter().cloned().zip(0..).collect());
        let work: std::pin::Pin<Box<dyn Future<Output = ()>>> = Box::pin(async move {
            loop {
                let records = consumer.poll(POLL).await;
                note_events(&load, reader, &indexes, consumer.take_events());
                note_records(&load, reader, &indexes, &records);
                room_for(&mut load.history.borrow_mut().readers[reader].reads, most);
            }
        });
        work
    };
    cluster.run_client(&name, Rc::new(process));
}

/// The settings of the consumer on a host. `client.rack` is the rack that it is in, unless it is set.
pub(super) fn config_of(
    kind: &ConsumerPlan,
    host: &str,
    rack: Option<&str>,
    members: &Members,
) -> ConsumerConfig {
    let mut properties = members.settings(host).unwrap_or_else(|| kind.properties.clone());
    properties.extend(kind.instance_id(host).map(|instance| ("group.instance.id".to_owned(), instance)));
    if let Some(rack) = rack {
        properties.entry("client.rack".to_owned()).or_insert_with(|| rack.to_owned());
    }
    ConsumerConfig::from_properties(&properties).expect("the settings of the table are valid")
}

fn note_records(load: &Load, reader: usize, indexes: &Indexes, records: &[ConsumedRecord]) {
    if records.is_empty() {
        return;
    }
    load.counts.consumed.set(load.counts.consumed.get() + records.len() as u64);
    let at = load.handle.now();
    let mut history = load.history.borrow_mut();
    for record in records {
        let id = history.recognise(record);
        history.readers[reader].reads.push(Read {
            at,
            partition: indexes[&record.partition],
            offset: record.offset,
            leader_epoch: record.leader_epoch,
            record: id,
        });
    }
}

fn note_events(load: &Load, reader: usize, indexes: &Indexes, events: Vec<ConsumerEvent>) {
    let at = load.handle.now();
    for event in events {
        // A consumer without a position has lost none: only a position that is given up is a reset.
        if let ConsumerEvent::Reset { partition, from: Some(from), to } = event {
            let reset = Reset { at, partition: indexes[&partition], from, to };
            load.history.borrow_mut().readers[reader].resets.push(reset);
        }
    }
}
