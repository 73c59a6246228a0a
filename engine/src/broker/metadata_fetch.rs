//! Following the active controller's log: fetch, decode, replay, apply to replicas.
//!
//! The broker is an observer of the metadata quorum: one fetch in flight, by long poll. A batch of records is
//! applied as a whole, and each partition it touches once, in its last state (Kafka's merged delta).

use std::collections::BTreeSet;
use std::hint::cold_path;

use super::metadata_noted::Noted;
use super::{Broker, Call, Gone};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::event::BatchId;
use crate::id::{NodeId, PartitionIndex, TopicId, TopicPartition};
use crate::machine::{CallError, Effects, Lane, Wakeup};
use crate::message::{FetchPartition, FetchRequest, FetchResponse, FetchTopic, FetchedPartition, Response};
use crate::metadata::{ConfigResource, MetadataRecord, SnapshotFetch};
use crate::offset::Offset;
use crate::quorum::decode_batch;
use crate::record::batches;
use crate::time::{Duration, Instant, Now, earliest};

/// How long the controller may hold a fetch (Kafka's raft client: 500 ms).
const MAX_WAIT: Duration = Duration::from_millis(500);
/// Most bytes of one fetch (Kafka's `MAX_FETCH_BYTES` is 8 MiB).
const MAX_BYTES: i32 = 8 << 20;
/// Wait after a failed fetch. Longer than Kafka's `controller.quorum.retry.backoff.ms` (20 ms): while controllers
/// elect, brokers can do nothing but ask.
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// How far metadata is applied.
#[derive(Debug)]
pub(super) struct MetadataFetch {
    pub(super) next_offset: Offset,
    in_flight: bool,
    /// The controllers have other metadata than what was applied.
    has_ended: bool,
    pub(super) pause_until: Instant,
    /// The snapshot that is fetched instead of the log.
    pub(super) snapshot: Option<SnapshotFetch>,
    /// The replicas follow the metadata. Not before this boot's own registration is applied: until then metadata
    /// speaks of the boot before, which may have led what this one has lost.
    pub(super) published: bool,
    pub(super) noted: Noted,
}

impl Default for MetadataFetch {
    fn default() -> Self {
        MetadataFetch {
            next_offset: Offset::ZERO,
            in_flight: false,
            has_ended: false,
            pause_until: Instant::START,
            snapshot: None,
            published: false,
            noted: Noted::default(),
        }
    }
}

impl MetadataFetch {
    /// Offset of the last record applied. None is, if the broker does not follow what it reads: so it stays fenced.
    pub(super) fn applied(&self) -> Option<Offset> {
        (self.next_offset > Offset::ZERO && !self.noted.refuses()).then(|| self.next_offset.plus(-1))
    }

    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        let fetch = (!self.in_flight && !self.has_ended).then_some((self.pause_until, Wakeup::Retry));
        earliest(fetch, self.noted.next_wakeup())
    }
}

impl Broker {
    /// Keeps one fetch in flight.
    pub(super) fn fetch_metadata(&mut self, now: Now, effects: &mut Effects) {
        self.note_metadata(now, effects);
        let MetadataFetch { in_flight, has_ended, pause_until, .. } = self.metadata_fetch;
        if in_flight || has_ended || now.mono < pause_until {
            return;
        }
        cold_path();
        self.metadata_fetch.in_flight = true;
        let request = match &self.metadata_fetch.snapshot {
            Some(snapshot) => {
                let epoch = LeaderEpoch::NONE;
                snapshot.request(&self.settings.cluster_id, self.observer_id(), epoch).into()
            }
            None => self.metadata_request().into(),
        };
        let timeout = self.settings.config.controller_quorum_request_timeout + MAX_WAIT;
        let controller = self.controller();
        self.call(controller, Lane::Metadata, Call::MetadataFetch, request, timeout, effects);
    }

    fn metadata_request(&self) -> FetchRequest {
        let partition = FetchPartition {
            partition: PartitionIndex(0),
            current_leader_epoch: LeaderEpoch::NONE,
            fetch_offset: self.metadata_fetch.next_offset,
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start_offset: Offset::NONE,
            max_bytes: MAX_BYTES,
        };
        let topic = FetchTopic { name: None, id: TopicId::CLUSTER_METADATA, partitions: vec![partition] };
        FetchRequest {
            replica_epoch: self.lifecycle.broker_epoch().unwrap_or(crate::epoch::BrokerEpoch::NONE),
            max_wait: MAX_WAIT,
            min_bytes: 1,
            max_bytes: MAX_BYTES,
            ..FetchRequest::new(self.observer_id(), vec![topic])
        }
    }

    pub(super) fn on_metadata(
        &mut self,
        now: Now,
        outcome: Result<Response, CallError>,
        effects: &mut Effects,
    ) {
        self.metadata_fetch.in_flight = false;
        let partition = match outcome {
            Ok(Response::Fetch(response)) => only_partition(response),
            Ok(Response::FetchSnapshot(piece)) => return self.on_snapshot_piece(now, &piece, effects),
            Ok(_) | Err(_) => None,
        };
        if let Some(id) = partition.as_ref().and_then(|partition| partition.snapshot) {
            return self.begin_snapshot(now, id);
        }
        let is_beyond = partition.as_ref().is_some_and(|it| it.error == ErrorCode::OffsetOutOfRange);
        if is_beyond && self.refuses_shorter_log(effects) {
            self.metadata_fetch.has_ended = true;
            return;
        }
        match partition.as_ref().map(read_records) {
            Some(Some((batches, records))) => {
                self.metadata_fetch.noted.read(&batches);
                self.apply_metadata(now, &records, effects);
            }
            Some(None) | None => {
                self.metadata_fetch.pause_until = now.mono.after(RETRY_BACKOFF);
                self.doubt_controller(partition.and_then(|partition| partition.current_leader), effects);
            }
        }
    }

    fn apply_metadata(&mut self, now: Now, records: &[(Offset, MetadataRecord)], effects: &mut Effects) {
        let mut touched: BTreeSet<TopicPartition> = BTreeSet::new();
        let (mut brokers_changed, mut configs_changed) = (false, false);
        let (mut named, mut deleted) = (BTreeSet::new(), BTreeSet::new());
        for (offset, record) in records {
            if *offset < self.metadata_fetch.next_offset {
                continue;
            }
            match record {
                MetadataRecord::RemoveTopic { id } if let Some(topic) = self.image.topic_by_id(*id) => {
                    let is_its = |partition: &&TopicPartition| {
                        self.replicas.get(partition).is_some_and(|it| it.topic_id() == *id)
                    };
                    touched.extend(self.replicas.of_topic(&topic.name).filter(is_its).cloned());
                    named.insert(topic.name.clone());
                    deleted.insert(*id);
                }
                MetadataRecord::Topic { name, .. } => _ = named.insert(name.clone()),
                _ => {}
            }
            match self.image.try_replay(*offset, record) {
                Ok(partition) => touched.extend(partition),
                Err(unfit) => return self.give_metadata_up(*offset, unfit, effects),
            }
            match record {
                MetadataRecord::Config { resource: ConfigResource::Topic(name), .. } => {
                    touched.extend(self.replicas.of_topic(name).cloned());
                }
                MetadataRecord::Config { .. } | MetadataRecord::Feature { .. } => configs_changed = true,
                // A consumer may have lost its right to a partition that is idle in its session.
                MetadataRecord::Acl { .. } => self.replicas.wake_all(),
                _ => {}
            }
            brokers_changed |= matches!(
                record,
                MetadataRecord::RegisterBroker { .. }
                    | MetadataRecord::FenceBroker { .. }
                    | MetadataRecord::UnfenceBroker { .. }
                    | MetadataRecord::ControlledShutdown { .. }
                    | MetadataRecord::UnregisterBroker { .. }
            );
            self.metadata_fetch.next_offset = offset.next();
        }
        if !self.metadata_fetch.published {
            return self.maybe_publish(now, effects);
        }
        if configs_changed {
            self.apply_dynamic_config();
            touched.extend(self.replicas.keys().cloned());
        }
        for partition in &touched {
            self.apply_partition(now, partition, Gone::Removed, effects);
        }
        if brokers_changed {
            self.brokers_changed(now, effects);
        }
        if !named.is_empty() {
            self.sensors.keep_topics_of(&self.image);
            self.topics_changed(now, Some(&named), &deleted, effects);
        }
    }

    /// Lets the replicas follow the metadata from the moment on when this boot's registration is part of it.
    pub(super) fn maybe_publish(&mut self, now: Now, effects: &mut Effects) {
        let registered = self.lifecycle.broker_epoch().map(|epoch| Offset(epoch.0));
        let applied = registered.is_some_and(|offset| self.metadata_fetch.next_offset > offset);
        if self.metadata_fetch.published
            || !applied
            || self.lifecycle.has_mark
            || !self.trusts_metadata(effects)
        {
            return;
        }
        self.metadata_fetch.published = true;
        self.begin_to_note();
        self.apply_dynamic_config();
        self.find_lost_logs(effects);
        let all: Vec<TopicPartition> =
            self.image.partitions().map(|(topic, index, _)| super::partition_of(topic, index)).collect();
        for partition in &all {
            self.apply_partition(now, partition, Gone::Removed, effects);
        }
        self.set_strays_aside(effects);
        self.pass_forgotten_producer_ids(effects);
    }

    /// Puts the settings that were changed while the cluster runs over `server.properties`: first the cluster's, then
    /// this broker's own; and those of groups over them.
    pub(super) fn apply_dynamic_config(&mut self) {
        let own = ConfigResource::Broker(self.settings.node);
        let layers = [&ConfigResource::ClusterDefault, &own];
        let layers: Vec<_> = layers.into_iter().filter_map(|layer| self.image.settings(layer)).collect();
        self.settings.config = self.static_config.with_dynamic(&layers);
        self.apply_group_settings();
        self.apply_transaction_version();
    }

    /// Logs whose partition is no more, or has moved away while this broker was down; or the controllers have lost what
    /// they knew. Nothing is deleted because something is absent.
    fn set_strays_aside(&mut self, effects: &mut Effects) {
        for log in std::mem::take(&mut self.recovered).into_values() {
            self.set_aside(&log, effects);
        }
    }

    pub(super) fn brokers_changed(&mut self, now: Now, effects: &mut Effects) {
        let leading: Vec<TopicPartition> = self
            .replicas
            .iter()
            .filter(|(_, replica)| replica.leader().is_ok())
            .map(|(tp, _)| tp.clone())
            .collect();
        for partition in leading {
            let Some(replica) = self.replicas.get_mut(&partition) else { continue };
            let before = super::Marks::of(replica);
            replica.brokers_changed(now, &self.image, effects);
            self.after_change(now, &partition, before, effects);
        }
        // A leader that moved to another endpoint, or came back, may be fetched from again.
        self.fetch_on_from_all();
    }

    /// The broker that metadata says listens there.
    pub(super) fn endpoint(&self, broker: NodeId) -> Option<crate::id::Endpoint> {
        self.image.brokers().get(&broker).map(|known| known.endpoint.clone())
    }
}

fn only_partition(response: FetchResponse) -> Option<FetchedPartition> {
    let partition = response.topics.into_iter().next()?.partitions.into_iter().next()?;
    (!response.error.is_error()).then_some(partition)
}

/// Batches of the metadata log, and their records.
type Read = (Vec<BatchId>, Vec<(Offset, MetadataRecord)>);

/// What is in an answer; none if it is an error, or damaged.
fn read_records(partition: &FetchedPartition) -> Option<Read> {
    if partition.error != ErrorCode::None {
        return None;
    }
    let (mut read, mut records) = (Vec::new(), Vec::new());
    for batch in batches(partition.records.clone()) {
        let batch = batch.ok()?;
        decode_batch(&batch, &mut records).ok()?;
        read.push(batch.id());
    }
    Some((read, records))
}
