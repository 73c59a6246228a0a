//! A broker: replicas, the requests about them, and what it says to the controller.
//!
//! [`Broker::step`] only routes. Each API has a file: `produce`, `fetch`, `metadata`, `auto_create`, `offsets`,
//! `delete_records`, `producer_ids`, in `query` those that admin clients ask, and in `forward` what only the controller can do; so has
//! each conversation of the broker's own: `lifecycle` (registration, heartbeats), `maintenance` (retention, flushes),
//! `cleaner` (compaction), `metadata_fetch` (the controller's log), `replication` (fetching from leaders), `isr` (AlterPartition), `shutdown`
//! (stopping). Replies that wait are kept by `parked` and released by what they wait for: the shell makes no protocol
//! decision.
//!
//! A broker that restarts forgets its metadata and reads the controller's log from the start, or the newest snapshot
//! (`metadata_snapshot`) and the log after it; it serves clients
//! when it has applied its own registration and the controller has unfenced it. Kafka's brokers keep a copy of the
//! log on disk; without one a restart is slower and no less safe.

mod auto_create;
mod checkpoints;
mod cleaner;
mod controllers;
mod coordinator;
mod delete_records;
mod fetch;
mod forward;
mod groups;
mod hosting;
mod isr;
mod leaderless;
mod lifecycle;
mod listeners;
mod lost_logs;
mod maintenance;
mod metadata;
mod metadata_fetch;
mod metadata_noted;
mod metadata_snapshot;
mod meter;
mod metrics;
mod offsets;
mod parked;
mod produce;
mod producer_ids;
mod query;
mod quotas;
mod replicas;
mod replication;
mod shutdown;
mod taking_over;
mod throttles;
mod transactions;
mod validate;
mod whole_logs;
mod writing;

use std::collections::{BTreeMap, BTreeSet};
use std::hint::cold_path;
use std::sync::Arc;

pub use self::checkpoints::HighWatermarks;
pub use self::coordinator::partition_of_group;
pub use self::lost_logs::LostLogs;
pub use self::metadata_noted::{UnfitMetadata, read_committed_metadata};
pub use self::whole_logs::WholeLogs;
use crate::access::{Guard, agreement};
use crate::config::{BrokerConfig, TopicConfig};
use crate::epoch::{BrokerEpoch, LeaderEpoch};
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{Endpoint, IncarnationId, NodeId, PartitionIndex, TopicId, TopicName, TopicPartition};
use crate::indexed::IndexedMap;
use crate::log::{LogCompletion, LogIo, PartitionLog, RecoveryPoints, Turn, stray_directory};
use crate::machine::{
    CallError, CallToken, Effect, Effects, Input, Lane, Machine, Preparation, RequestContext, Wakeup,
};
use crate::message::{Listener, Request, Response, ScramCredentials, TopicIds, first_by_id};
use crate::metadata::{MetadataImage, PartitionImage, TopicImage};
use crate::offset::Offset;
use crate::replica::{Replica, ReplicaSettings, Role};
use crate::sorted::SortedMap;
use crate::storage::{DiskOp, DiskOutcome, DiskToken, FileName};
use crate::time::{Duration, Instant, Now, earliest};
use crate::variant::{Flushes, LastResort, ProtocolVariant};
use crate::wire::{Reached, api_versions};
use crate::{group, transaction};

/// Why a broker closes a connection before it has the metadata and is unfenced.
pub const STARTING: &str = "the broker is starting";
/// Why it closes one when its logs are closed.
pub const STOPPING: &str = "the broker is shutting down";

/// Set in the token of a disk operation that may run in the background.
const IN_BACKGROUND: u64 = 1 << 63;
/// Set in the token of one that may pass those.
const PASSING: u64 = 1 << 62;

/// What a broker is born with.
#[derive(Clone, Debug)]
pub struct BrokerSettings {
    /// Its `node.id`.
    pub node: NodeId,
    /// The cluster's id.
    pub cluster_id: String,
    /// Where it listens, as clients and other brokers reach it.
    pub endpoint: Endpoint,
    /// Its rack.
    pub rack: Option<String>,
    /// This boot.
    pub incarnation: IncarnationId,
    /// The controllers (`controller.quorum.voters`), of which one is active.
    pub voters: BTreeMap<NodeId, Endpoint>,
    /// `server.properties`.
    pub config: BrokerConfig,
    /// The protocol's knobs.
    pub variant: ProtocolVariant,
}

/// What the reply to a call means.
#[derive(Debug)]
enum Call {
    Registration,
    Heartbeat,
    MetadataFetch,
    AlterPartition(Vec<(TopicId, TopicPartition)>),
    ReplicaFetch(NodeId),
    Forward(Box<forward::Forwarded>),
    AllocateProducerIds,
    AutoCreate(Vec<TopicName>),
    /// A leader asks a coordinator for the transactions whose records it holds back.
    AddToTransaction(transactions::Verification),
    /// A coordinator tells a leader of the ends of transactions.
    EndTransactions(NodeId, Vec<transactions::PartEnd>),
}

/// What the end of a disk operation means.
#[derive(Debug)]
enum DiskWait {
    /// With what it appends.
    Log(TopicPartition, LogCompletion, writing::Unwritten),
    Fetch(fetch::ReadSlot),
    GroupLoad(hosting::LoadSlot),
    TransactionLoad(hosting::LoadSlot),
    /// The marker of a clean stop.
    Marker,
    /// The deletion of the marker that the boot before has left.
    OldMarker,
    /// The recovery points of all logs.
    RecoveryPoints(RecoveryPoints),
    HighWatermarks,
    /// The newest metadata.
    CommittedMetadata,
    /// Nobody waits for it any more.
    Nothing,
    /// A log is removed or set aside. A clean stop waits for it, or the files of a deleted topic would stay.
    Directory,
    Lookup(offsets::LookupSlot),
}

/// A broker.
#[derive(Debug)]
pub struct Broker {
    settings: BrokerSettings,
    /// `server.properties`, without what was changed since.
    static_config: BrokerConfig,
    image: MetadataImage,
    lifecycle: lifecycle::Lifecycle,
    /// It has served clients since its boot.
    has_opened: bool,
    controllers: controllers::Controllers,
    metadata_fetch: metadata_fetch::MetadataFetch,
    /// Logs found at boot whose partitions metadata has not named yet.
    recovered: BTreeMap<TopicPartition, PartitionLog>,
    /// How many logs it has set aside in this boot, and of which partitions.
    set_aside: u128,
    strays: BTreeSet<TopicPartition>,
    /// As they were noted last, at first by the process before.
    high_watermarks: HighWatermarks,
    /// What their file says, or may say while it is being written.
    recovery_points: RecoveryPoints,
    points_are_noted: bool,
    replicas: replicas::Replicas,
    replication: replication::Replication,
    taking_over: taking_over::TakingOver,
    shutdown: shutdown::Shutdown,
    isr: isr::IsrChecks,
    leaderless: leaderless::Leaderless,
    maintenance: maintenance::Maintenance,
    cleaner: cleaner::Cleaner,
    produces: produce::ParkedProduces,
    /// For the request of the next step.
    checked_ahead: produce::CheckedAhead,
    deletions: delete_records::ParkedDeletions,
    producer_ids: producer_ids::ProducerIds,
    fetches: fetch::Fetches,
    groups: groups::Groups,
    transactions: transactions::Transactions,
    quotas: quotas::Quotas,
    throttles: throttles::Throttles,
    sensors: metrics::Sensors,
    lookups: offsets::Lookups,
    forwarding: forward::Forwarding,
    auto_creation: auto_create::AutoCreation,
    calls: SortedMap<CallToken, Call>,
    disk: SortedMap<DiskToken, DiskWait>,
    gathered: SortedMap<TopicPartition, writing::Gathered>,
    /// The sum of the appends among `disk`.
    unwritten: writing::Unwritten,
    /// Empty, with room for the operations of the next append.
    spare_io: LogIo,
    next_token: u64,
}

impl Broker {
    /// A broker over the logs it recovered. Starts with its first step.
    #[must_use]
    pub fn new(settings: BrokerSettings, recovered: Vec<PartitionLog>) -> Broker {
        let fetches = fetch::Fetches::new(&settings);
        let transactions = transactions::Transactions::new(settings.config.request_timeout());
        Broker {
            controllers: controllers::Controllers::new(&settings.voters),
            static_config: settings.config.clone(),
            settings,
            image: MetadataImage::default(),
            lifecycle: lifecycle::Lifecycle::default(),
            has_opened: false,
            metadata_fetch: metadata_fetch::MetadataFetch::default(),
            set_aside: 0,
            strays: BTreeSet::new(),
            recovered: recovered.into_iter().map(|log| (log.partition().clone(), log)).collect(),
            high_watermarks: HighWatermarks::default(),
            recovery_points: RecoveryPoints::default(),
            points_are_noted: true,
            replicas: replicas::Replicas::default(),
            replication: replication::Replication::default(),
            taking_over: taking_over::TakingOver::default(),
            shutdown: shutdown::Shutdown::default(),
            isr: isr::IsrChecks::default(),
            leaderless: leaderless::Leaderless::default(),
            maintenance: maintenance::Maintenance::default(),
            cleaner: cleaner::Cleaner::default(),
            produces: produce::ParkedProduces::default(),
            checked_ahead: produce::CheckedAhead::default(),
            deletions: delete_records::ParkedDeletions::default(),
            producer_ids: producer_ids::ProducerIds::default(),
            fetches,
            groups: groups::Groups::default(),
            transactions,
            quotas: quotas::Quotas::default(),
            throttles: throttles::Throttles::default(),
            sensors: metrics::Sensors::default(),
            lookups: offsets::Lookups::default(),
            forwarding: forward::Forwarding::default(),
            auto_creation: auto_create::AutoCreation::default(),
            calls: SortedMap::new(),
            disk: SortedMap::new(),
            gathered: SortedMap::new(),
            unwritten: writing::Unwritten::default(),
            spare_io: LogIo::default(),
            next_token: 0,
        }
    }

    /// The epoch it had before, if it stopped in order then: what it acknowledged is all there (KIP-966).
    #[must_use]
    pub fn with_previous_epoch(mut self, epoch: BrokerEpoch) -> Broker {
        self.lifecycle.previous_epoch = epoch;
        self
    }

    /// Whether the mark of that stop is still on the disk. The broker deletes it when it has registered.
    #[cfg(feature = "driver")]
    #[must_use]
    pub(crate) fn with_mark(mut self, has_mark: bool) -> Broker {
        self.lifecycle.has_mark = has_mark;
        self
    }

    /// How far its logs were committed, as the process before noted it.
    #[must_use]
    pub fn with_high_watermarks(mut self, noted: HighWatermarks) -> Broker {
        self.high_watermarks = noted;
        self
    }

    /// How much of its logs was durable, as the process before noted it.
    #[must_use]
    pub fn with_recovery_points(mut self, noted: RecoveryPoints) -> Broker {
        self.recovery_points = noted;
        self
    }

    /// Its replicas, for snapshots.
    #[must_use]
    pub fn replicas(&self) -> &IndexedMap<TopicPartition, Replica> {
        &self.replicas
    }

    /// The metadata it has applied.
    #[must_use]
    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// The end of the metadata log that it has applied.
    #[must_use]
    pub fn metadata_end(&self) -> Offset {
        self.metadata_fetch.next_offset
    }

    /// What it has of a partition of `__consumer_offsets`, once it has loaded that.
    #[must_use]
    pub fn stored_groups(&self, index: PartitionIndex) -> Option<&group::Stored> {
        Some(self.groups.shards.hosted.get(&index)?.shard().ok()?.stored())
    }

    /// The same of `__transaction_state`, by `transactional.id`.
    #[must_use]
    pub fn stored_transactions(
        &self,
        index: PartitionIndex,
    ) -> Option<&BTreeMap<String, transaction::Transaction>> {
        Some(self.transactions.shards.hosted.get(&index)?.shard().ok()?.stored())
    }

    /// Whether it has the metadata, with its own registration of this boot, and may lead.
    #[must_use]
    pub fn serves(&self) -> bool {
        self.metadata_fetch.published && self.image.is_active(self.settings.node)
    }

    /// Whether a controller has ever accepted it in this boot.
    #[must_use]
    pub fn has_registered(&self) -> bool {
        self.lifecycle.has_registered
    }

    fn guard(&self) -> Guard<'_> {
        Guard::of_broker(&self.settings.config, &self.image)
    }

    fn on_request(
        &mut self,
        now: Now,
        mut context: RequestContext,
        mut request: Request,
        effects: &mut Effects,
    ) {
        // While no broker is unfenced metadata names none, and a client that believes it has nobody to ask again: librdkafka
        // waits for minutes. Kafka keeps its port closed until the broker is unfenced.
        self.has_opened = self.has_opened || self.serves();
        let is_fenced = || self.image.brokers().get(&self.settings.node).is_none_or(|known| known.fenced);
        let leaves = self.shutdown.is_wanted() && is_fenced();
        if (!self.has_opened || leaves) && !matches!(request, Request::ApiVersions(_)) {
            let reason = if leaves { STOPPING } else { STARTING };
            return effects.push(Effect::Close { connection: context.connection, reason });
        }
        if first_by_id(request.key()).is_some_and(|first| context.api_version >= first) {
            let name_of = |id| self.image.topic_by_id(id).map(|topic| topic.name.clone());
            let all = self.image.topics().iter().map(|(name, topic)| (name, topic.id));
            context.topic_ids = Some(Arc::new(TopicIds::replace(&mut request, name_of, all)));
        }
        if self.settings.config.authorizer().is_some()
            && !self.guard().admits(&mut context, &mut request, effects)
        {
            self.checked_ahead = produce::CheckedAhead::default();
            return;
        }
        match request {
            Request::Produce(request) => {
                self.note_written(now.mono, &context, &request, effects);
                self.on_produce(now, context, request, effects);
            }
            Request::Fetch(request) => self.on_fetch(now, context, request, effects),
            request => self.on_other_request(now, context, request, effects),
        }
    }

    /// All but those that carry records, whose way stays short without this.
    #[inline(never)]
    fn on_other_request(
        &mut self,
        now: Now,
        context: RequestContext,
        request: Request,
        effects: &mut Effects,
    ) {
        match request {
            Request::ApiVersions(request) => {
                let reached = Reached {
                    listener: Listener::Broker,
                    has_security: self.settings.config.access.is_some(),
                    node: self.settings.node,
                    cluster_id: &self.settings.cluster_id,
                    metadata: self.metadata_fetch.applied().unwrap_or(Offset::NONE),
                    level: &|name| self.image.feature_level_under(self.settings.variant, name),
                };
                let mut response = api_versions(context.api_version, &request, reached);
                let name = || format!("broker-{}", self.settings.node);
                response.agreement =
                    agreement::answer(&self.settings.config, name, &request.introduction, effects);
                effects.respond(&context, response.into());
            }
            Request::Metadata(request) => {
                if let Some(refused) = metadata::ids_too_early(context.api_version, &request) {
                    return effects.respond(&context, refused.into());
                }
                let request = metadata::without_repeats(request);
                self.auto_create(&request, effects);
                effects.respond(&context, self.metadata_response(&request).into());
            }
            Request::DeleteRecords(request) => self.on_delete_records(now, context, request, effects),
            Request::ListOffsets(request) => self.on_list_offsets(context, &request, effects),
            Request::OffsetForLeaderEpoch(request) => {
                effects.respond(&context, self.offsets_for_epochs(&request).into());
            }
            Request::IncrementalAlterConfigs(request) if query::names_loggers(&request) => {
                self.alter_with_loggers(now, context, request, effects);
            }
            request if request.key().is_forwarded() => self.forward(now, context, request, effects),
            Request::FindCoordinator(_)
            | Request::JoinGroup(_)
            | Request::SyncGroup(_)
            | Request::Heartbeat(_)
            | Request::LeaveGroup(_)
            | Request::OffsetCommit(_)
            | Request::OffsetFetch(_)
            | Request::OffsetDelete(_)
            | Request::ListGroups(_)
            | Request::DescribeGroups(_)
            | Request::ConsumerGroupHeartbeat(_)
            | Request::ConsumerGroupDescribe(_)
            | Request::DeleteGroups(_) => self.on_group_request(now, &context, request, effects),
            Request::TxnOffsetCommit(request) => self.hold_offsets(now, context, request, effects),
            Request::InitProducerId(request) => self.on_init_producer_id(now, context, &request, effects),
            Request::AddPartitionsToTxn(_)
            | Request::AddOffsetsToTxn(_)
            | Request::EndTxn(_)
            | Request::WriteTxnMarkers(_)
            | Request::DescribeTransactions(_)
            | Request::ListTransactions(_) => self.on_transaction_request(now, context, request, effects),
            Request::DescribeProducers(request) => {
                effects.respond(&context, self.describe_producers(&request).into());
            }
            request => self.on_query(&context, request, effects),
        }
    }

    fn on_reply(
        &mut self,
        now: Now,
        token: CallToken,
        outcome: Result<Response, CallError>,
        effects: &mut Effects,
    ) {
        match self.calls.remove(&token) {
            Some(Call::Registration) => self.on_registered(now, &outcome, effects),
            Some(Call::Heartbeat) => self.on_heartbeat(now, outcome, effects),
            Some(Call::MetadataFetch) => self.on_metadata(now, outcome, effects),
            Some(Call::AlterPartition(sent)) => self.on_altered(now, sent, outcome, effects),
            Some(Call::ReplicaFetch(leader)) => self.on_fetched(now, (leader, token), outcome, effects),
            Some(Call::AllocateProducerIds) => self.on_producer_ids(&outcome, effects),
            Some(Call::AddToTransaction(asked)) => self.on_added(now, asked, outcome, effects),
            Some(Call::EndTransactions(leader, ends)) => {
                self.on_ended(now, (leader, ends), outcome, effects);
            }
            Some(Call::Forward(forwarded)) => self.on_forwarded(now, *forwarded, outcome, effects),
            Some(Call::AutoCreate(names)) => self.on_auto_created(&names),
            None => panic!("reply to a call that was never made"),
        }
    }

    fn on_disk(&mut self, now: Now, token: DiskToken, outcome: DiskOutcome, effects: &mut Effects) {
        self.taken_over(token);
        match self.disk.remove(&token) {
            Some(DiskWait::Log(partition, completion, bytes)) => {
                self.after_write((token, bytes), &partition, &outcome, effects);
                let Ok(done) = outcome else { return self.fail_replica(now, &partition, effects) };
                if let LogCompletion::Synced { end, .. } = completion {
                    self.maintenance.note_synced(now.mono, &partition, end);
                }
                let Some(replica) = self.replicas.get_mut(&partition) else { return };
                let before = Marks::of(replica);
                let mut io = LogIo::default();
                replica.complete(now, completion, &done, &mut io, effects);
                self.submit(&partition, io, effects);
                self.after_change(now, &partition, before, effects);
            }
            Some(DiskWait::Fetch(slot)) => self.on_read(now, slot, outcome, effects),
            Some(DiskWait::GroupLoad(slot)) => self.on_load::<group::Shard>(now, &slot, outcome, effects),
            Some(DiskWait::TransactionLoad(slot)) => {
                self.on_load::<transaction::Shard>(now, &slot, outcome, effects);
            }
            Some(DiskWait::RecoveryPoints(points)) => {
                self.on_recovery_points(points, &outcome, effects);
                self.on_checkpoint(now, &outcome);
            }
            Some(DiskWait::HighWatermarks | DiskWait::CommittedMetadata) => self.on_checkpoint(now, &outcome),
            Some(DiskWait::Lookup(slot)) => self.on_lookup_read(slot, outcome, effects),
            Some(DiskWait::OldMarker) => self.on_mark_removed(now, &outcome, effects),
            Some(DiskWait::Marker | DiskWait::Directory | DiskWait::Nothing) => {}
            None => panic!("end of a disk operation that was never started"),
        }
    }

    /// The log of a partition cannot be written, is not there any more, or cannot be read by its coordinator.
    #[cold]
    fn fail_replica(&mut self, now: Now, partition: &TopicPartition, effects: &mut Effects) {
        let Some(replica) = self.replicas.get_mut(partition) else { return };
        let before = Marks::of(replica);
        replica.fail(effects);
        self.lifecycle.storage_failed(now.mono);
        self.note_leader(partition, effects);
        self.after_change(now, partition, before, effects);
    }

    /// A partition of this broker in metadata: a new replica, or a new state of one.
    fn apply_partition(&mut self, now: Now, partition: &TopicPartition, why: Gone, effects: &mut Effects) {
        let topic = self.image.topics().get(&partition.topic);
        let image = topic.and_then(|topic| topic.partitions.get(&partition.partition)).cloned();
        let (Some(topic), Some(image)) = (topic, image) else {
            return self.remove_replica(now, partition, why, effects);
        };
        if partition.topic.as_str() == TopicName::CLUSTER_METADATA {
            // An earlier version let clients create it. Its directory is the controllers'.
            return;
        }
        let (topic, config) = (topic.id, topic.config(self.settings.config.topic_defaults));
        let other = self.replicas.get(partition).is_some_and(|replica| replica.topic_id() != topic);
        if other || !image.replicas.contains(&self.settings.node) {
            self.remove_replica(now, partition, why, effects);
        }
        if !image.replicas.contains(&self.settings.node) {
            return;
        }
        if !self.replicas.contains_key(partition) {
            self.add_replica(partition, topic, config, effects);
        }
        if config.log.cleanup.compact {
            self.wake_cleaner(now);
        }
        let Some(replica) = self.replicas.get_mut(partition) else { return };
        let before = Marks::of(replica);
        let mut io = LogIo::default();
        if let Ok(leader) = replica.leader()
            && image.partition_epoch > replica.partition_epoch()
            && leader.has_proposed(&image.isr)
        {
            self.sensors.note_isr(now.mono, image.isr.len().cmp(&leader.isr().len()));
        }
        replica.apply_metadata(now, &image, config, &mut io, effects);
        replica.brokers_changed(now, &self.image, effects);
        self.submit(partition, io, effects);
        self.after_role_change(now, partition, &image, effects);
        self.after_change(now, partition, before, effects);
        self.forget_offsets_again(now, partition, effects);
    }

    fn add_replica(
        &mut self,
        partition: &TopicPartition,
        topic: TopicId,
        config: TopicConfig,
        effects: &mut Effects,
    ) {
        let mut io = LogIo::default();
        let mut recovered = self.recovered.remove(partition);
        let of_another = |log: &mut PartitionLog| log.topic_id().is_some_and(|owner| owner != topic);
        if let Some(log) = recovered.take_if(of_another) {
            // The topic was deleted and created again while this broker was down.
            self.set_aside(&log, effects);
        }
        let mut log = recovered.unwrap_or_else(|| PartitionLog::new(partition.clone(), config.log));
        if log.topic_id().is_none() {
            self.forget_recovery_point(topic, &mut log, &mut io);
        }
        log.belongs_to(topic);
        let end = log.end_offset();
        if let Some(epoch) = log.epoch_of_last_record() {
            effects.note(Event::RecoveredEpoch { partition: partition.clone(), epoch, end });
        }
        effects.note(Event::Recovered { partition: partition.clone(), end });
        let settings = ReplicaSettings {
            broker: self.settings.node,
            lag_time_max: self.settings.config.replica_lag_time_max,
            variant: self.settings.variant,
        };
        let mut replica = Replica::new(settings, topic, config, log);
        if let Some(noted) = self.high_watermarks.of(partition, topic) {
            if end < noted {
                effects.note(Event::LogShrank { partition: partition.clone(), from: noted, to: end });
                self.leaderless.committed.insert(partition.clone(), noted);
            }
            replica.note_committed(noted);
        }
        self.replicas.insert(partition.clone(), replica);
        self.submit(partition, io, effects);
    }

    /// The partition is no more, or this broker has no replica of it any more: its log goes, and with it whatever
    /// still happens to it.
    fn remove_replica(&mut self, now: Now, partition: &TopicPartition, why: Gone, effects: &mut Effects) {
        let Some(replica) = self.replicas.remove(partition) else { return };
        self.write_gathered(partition, Turn::InOrder, effects);
        for wait in self.disk.values_mut() {
            if let DiskWait::Log(of, _, bytes) = wait
                && of == partition
            {
                self.unwritten -= *bytes;
                *wait = DiskWait::Nothing;
            }
        }
        match why {
            Gone::Removed => {
                let end = replica.log().end_offset();
                effects.note(Event::ReplicaRemoved { partition: partition.clone(), end });
                self.remove_directory(replica.log().directory().clone(), effects);
                self.high_watermarks.begin_anew(partition, replica.topic_id());
            }
            Gone::Absent => self.set_aside(replica.log(), effects),
        }
        self.fail_waiting(now, partition, effects);
        self.attend_shard(now, partition, effects);
        self.note_leader(partition, effects);
        self.note_leaderless(now, partition);
    }

    /// Gives the files of a log that the cluster does not know a name that is no partition's, as Kafka does: also those of
    /// an empty one, since what a recovery took for a log may have been more.
    fn set_aside(&mut self, log: &PartitionLog, effects: &mut Effects) {
        let (partition, end) = (log.partition().clone(), log.end_offset());
        self.set_aside += 1;
        self.strays.insert(partition.clone());
        let directory = stray_directory(log.directory(), self.settings.incarnation, self.set_aside);
        effects.note(if end == Offset::ZERO {
            Event::ReplicaRemoved { partition, end }
        } else {
            Event::ReplicaSetAside { partition, end, directory: directory.clone() }
        });
        let token = self.disk_token();
        self.disk.insert(token, DiskWait::Directory);
        let op = DiskOp::Rename { file: FileName::new(log.directory(), ""), to: directory.into() };
        effects.push(Effect::Disk { token, op });
    }

    fn remove_directory(&mut self, directory: Arc<str>, effects: &mut Effects) {
        let token = self.disk_token();
        self.disk.insert(token, DiskWait::Directory);
        effects.push(Effect::Disk { token, op: DiskOp::RemoveDirectory { directory } });
    }

    fn after_role_change(
        &mut self,
        now: Now,
        partition: &TopicPartition,
        image: &PartitionImage,
        effects: &mut Effects,
    ) {
        if image.leader == Some(self.settings.node) {
            self.isr.schedule(now, self.settings.config.replica_lag_time_max);
        } else {
            self.fail_waiting(now, partition, effects);
        }
        self.attend_shard(now, partition, effects);
        self.note_leader(partition, effects);
        self.note_leaderless(now, partition);
    }

    /// A partition of an internal topic may be led from here now, or no more, and more of it may be committed.
    fn attend_shard(&mut self, now: Now, partition: &TopicPartition, effects: &mut Effects) {
        self.attend::<group::Shard>(now, partition, effects);
        self.attend::<transaction::Shard>(now, partition, effects);
    }

    /// Releases what waited for the change a replica has just made.
    fn after_change(&mut self, now: Now, partition: &TopicPartition, before: Marks, effects: &mut Effects) {
        let Some(replica) = self.replicas.get(partition) else { return };
        let after = Marks::of(replica);
        let is_strict = self.settings.variant.last_resort == LastResort::LongestLog;
        if is_strict && before.high_watermark == Offset::ZERO && after.high_watermark > Offset::ZERO {
            self.maintenance.note_soon(now.mono);
        }
        if after != before {
            self.release_produces(partition, effects);
            self.release_ends(partition, effects);
            self.release_fetches(now, partition, effects);
            self.attend_shard(now, partition, effects);
        }
        self.release_deletions(partition, effects);
        self.propose_isr(partition, effects);
        self.fetch_on(partition);
    }

    fn disk_token(&mut self) -> DiskToken {
        self.next_token += 1;
        DiskToken(self.next_token)
    }

    fn call(
        &mut self,
        to: (NodeId, Endpoint),
        lane: Lane,
        call: Call,
        request: Request,
        timeout: Duration,
        effects: &mut Effects,
    ) -> CallToken {
        self.next_token += 1;
        let token = CallToken(self.next_token);
        self.calls.insert(token, call);
        effects.push(Effect::Call { to: to.0, endpoint: to.1, lane, token, request, timeout });
        token
    }

    fn call_controller(&mut self, call: Call, request: impl Into<Request>, effects: &mut Effects) {
        let timeout = self.settings.config.controller_quorum_request_timeout;
        let controller = self.controller();
        self.call(controller, Lane::Control, call, request.into(), timeout, effects);
    }

    fn replica(&self, partition: &TopicPartition) -> Result<&Replica, ErrorCode> {
        match self.replicas.get(partition) {
            Some(replica) => Ok(replica),
            None if self.image.partition(partition).is_some() => Err(ErrorCode::NotLeaderOrFollower),
            None => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }
}

/// Why a replica goes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Gone {
    /// A record says so: its topic was deleted, or the partition has moved. Its log is deleted.
    Removed,
    /// A snapshot of the metadata does not have it. Its log is set aside.
    Absent,
}

/// What parked replies depend on; compared before and after a replica's step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Marks {
    high_watermark: Offset,
    submitted: Offset,
    start: Offset,
    epoch: LeaderEpoch,
    offline: bool,
    cutting: bool,
}

impl Marks {
    fn of(replica: &Replica) -> Marks {
        Marks {
            high_watermark: replica.high_watermark(),
            submitted: replica.log().progress().submitted(),
            start: replica.log().start_offset(),
            epoch: replica.leader_epoch(),
            offline: matches!(replica.role(), Role::Offline),
            cutting: replica.log().is_cutting(),
        }
    }
}

impl Machine for Broker {
    fn step(&mut self, now: Now, input: Input, effects: &mut Effects) {
        if self.shutdown.is_closed() {
            self.step_closed(now, input, effects);
            self.guard().filter(effects);
            return self.readdress(effects);
        }
        self.look_at_throttles(now.mono);
        match input {
            Input::Request { context, request } => self.on_request(now, context, request, effects),
            Input::Reply { token, outcome } => self.on_reply(now, token, outcome, effects),
            Input::Disk { token, outcome } => self.on_disk(now, token, outcome, effects),
            Input::Closed { connection } => {
                cold_path();
                self.produces.forget(connection);
                self.deletions.forget(connection);
                self.forwarding.forget(connection);
                self.producer_ids.forget(connection);
                self.fetches.forget(connection);
                self.groups.forget(connection);
                self.transactions.forget(connection);
            }
            Input::Shutdown { patience } => self.begin_shutdown(now, patience, effects),
            Input::Tick => {}
        }
        self.check_shutdown(now, effects);
        self.live(now, effects);
        self.fetch_metadata(now, effects);
        self.check_isr(now, effects);
        self.expire_produces(now, effects);
        self.expire_deletions(now, effects);
        self.expire_producers(now);
        self.forward_next(now, effects);
        self.expire_fetches(now, effects);
        self.tick_shards::<group::Shard>(now, effects);
        self.tick_shards::<transaction::Shard>(now, effects);
        self.tick_transactions(now, effects);
        self.maintain(now, effects);
        self.clean(now, effects);
        self.replicate(now, effects);
        self.guard().filter(effects);
        self.readdress(effects);
    }

    fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        if self.shutdown.is_closed() {
            return None;
        }
        let mut first = self.lifecycle.next_wakeup();
        let mut add = |next: Option<(Instant, Wakeup)>| first = earliest(first, next);
        add(self.metadata_fetch.next_wakeup());
        add(self.isr.next_wakeup());
        add(self.maintenance.next_wakeup());
        add(self.cleaner.next_wakeup());
        add(self.replication.next_wakeup());
        add(self.produces.next_deadline());
        add(self.deletions.next_deadline());
        add(self.producer_ids.next_wakeup());
        add(self.forwarding.next_wakeup());
        add(self.fetches.next_deadline());
        add(self.groups.next_wakeup());
        add(self.transactions.next_wakeup());
        add(self.shutdown.next_wakeup());
        first
    }

    fn may_stop(&self) -> bool {
        self.shutdown == shutdown::Shutdown::Stopped
    }

    fn why_closed(&self) -> Option<&'static str> {
        self.shutdown.is_closed().then_some(STOPPING)
    }

    fn is_full(&self) -> bool {
        self.unwritten.is_too_much()
    }

    fn is_in_background(&self, token: DiskToken) -> bool {
        token.0 & IN_BACKGROUND != 0
    }

    fn may_pass(&self, token: DiskToken) -> bool {
        token.0 & PASSING != 0
    }

    fn may_overlap(&self) -> fn(&Request) -> bool {
        match self.settings.variant.flushes {
            Flushes::Each => |_| false,
            Flushes::Shared => produce::may_overlap,
        }
    }

    fn preparation(
        &self,
        now: Now,
        context: &RequestContext,
        request: &Request,
    ) -> Option<Preparation<Broker>> {
        let Request::Produce(request) = request else { return None };
        self.checks_ahead(request, context.api_version, now.wall)
    }

    fn scram_credentials(&self) -> Option<&ScramCredentials> {
        self.metadata_fetch.published.then(|| self.image.scram_credentials())
    }

    fn invariants(&self) {
        self.writing_invariants();
        for replica in self.replicas.values() {
            replica.invariants();
        }
        self.replicas.invariants();
        self.produces.invariants();
        self.deletions.invariants();
        self.fetches.invariants();
        if !self.shutdown.is_closed() {
            // A broker that has closed its logs asks no leader for more.
            self.replication_invariants();
        }
        self.groups.invariants();
        self.transactions.invariants();
    }
}

/// The partition of a request that names topic and index apart.
fn partition_of(topic: &TopicImage, index: PartitionIndex) -> TopicPartition {
    TopicPartition { topic: topic.name.clone(), partition: index }
}
