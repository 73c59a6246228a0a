//! Messages of the control plane: ApiVersions, Metadata, CreateTopics, and what brokers say to controllers.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use uuid::Uuid;

use crate::codec::{
    InTopic, Io, Malformed, Outcome, Raw, Wire, by_topic, malformed, name_or_empty, null_is_none, wire,
};
use crate::epoch::{BrokerEpoch, LeaderEpoch, PartitionEpoch};
use crate::error::ErrorCode;
use crate::id::{DirectoryId, Endpoint, IncarnationId, NodeId, PartitionIndex, TopicId, TopicName};
use crate::message::{Agreement, ConfigSource, Introduction, Operations};
use crate::offset::Offset;
use crate::time::Duration;

/// ApiVersions: which APIs and versions do you speak? (KIP-35)
#[derive(Clone, Default, PartialEq, Debug)]
pub struct ApiVersionsRequest {
    /// Name of the client's software (version 3 on).
    pub client_software_name: String,
    /// Its version.
    pub client_software_version: String,
    /// The cluster the client believes to speak to (version 5 on, KIP-1242).
    pub cluster_id: Option<String>,
    /// The node it believes to speak to, or NONE (version 5 on).
    pub node: NodeId,
    /// The authorization settings of a served node that calls another (version 3 on).
    pub introduction: Introduction,
}

/// The answer to ApiVersions.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct ApiVersionsResponse {
    /// UNSUPPORTED_VERSION if the request's own version is unknown.
    pub error: ErrorCode,
    /// What is spoken, ascending by key.
    pub apis: Vec<ApiRange>,
    /// The features there are (version 3 on, KIP-584).
    pub supported_features: Vec<Feature>,
    /// Where in the metadata log the features in use were read (version 3 on), or NONE.
    pub features_epoch: Offset,
    /// The features in use: lowest and highest level are the same (version 3 on).
    pub features: Vec<Feature>,
    /// The response to the request's introduction (version 3 on).
    pub agreement: Agreement,
}

/// A feature of a cluster, and the versions of it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Feature {
    /// Kafka's name of it.
    pub name: String,
    /// The lowest version.
    pub min: i16,
    /// The highest version.
    pub max: i16,
}

/// The versions of one API, both ends inclusive.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct ApiRange {
    /// Kafka's key.
    pub key: i16,
    /// Lowest version.
    pub min: i16,
    /// Highest version.
    pub max: i16,
}

/// Metadata: which topics, partitions, leaders and brokers are there?
#[derive(Clone, Default, PartialEq, Debug)]
pub struct MetadataRequest {
    /// The topics asked about; `None` is all.
    pub topics: Option<Vec<TopicRef>>,
    /// Create unknown topics with defaults.
    pub allow_auto_topic_creation: bool,
    /// Also say what the client may do with the cluster (versions 8 to 10).
    pub include_cluster_authorized_operations: bool,
    /// Also say what the client may do with each topic (version 8 on).
    pub include_topic_authorized_operations: bool,
}

/// A topic by name or, from version 10 on, by id.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct TopicRef {
    /// The name, if given.
    pub name: Option<TopicName>,
    /// The id, or [`TopicId::ZERO`].
    pub id: TopicId,
}

/// The answer to Metadata.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct MetadataResponse {
    /// Brokers that are alive.
    pub brokers: Vec<MetadataBroker>,
    /// The cluster's id.
    pub cluster_id: Option<String>,
    /// A broker clients may send admin requests to (never a dedicated controller), or NONE.
    pub controller: NodeId,
    /// The topics.
    pub topics: Vec<MetadataTopic>,
    /// What the client may do with the cluster, if it asked (versions 8 to 10).
    pub authorized_operations: Operations,
    /// An error of the whole request (version 13 on).
    pub error: ErrorCode,
}

/// A broker in Metadata.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct MetadataBroker {
    /// Its id.
    pub id: NodeId,
    /// Where it listens.
    pub endpoint: Endpoint,
    /// Its rack, if it has one.
    pub rack: Option<String>,
}

/// A topic in Metadata.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct MetadataTopic {
    /// NONE, or why there is nothing to say about it.
    pub error: ErrorCode,
    /// Its name; `None` only for an unknown id.
    pub name: Option<TopicName>,
    /// Its id, or [`TopicId::ZERO`].
    pub id: TopicId,
    /// Its partitions, ascending.
    pub partitions: Vec<MetadataPartition>,
    /// What the client may do with it, if it asked (version 8 on).
    pub authorized_operations: Operations,
}

/// A partition in Metadata.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct MetadataPartition {
    /// LEADER_NOT_AVAILABLE if it has no leader.
    pub error: ErrorCode,
    /// Its index.
    pub partition: PartitionIndex,
    /// Its leader, or NONE.
    pub leader: NodeId,
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// Its replicas in assignment order.
    pub replicas: Vec<NodeId>,
    /// Its in-sync replicas.
    pub isr: Vec<NodeId>,
    /// Replicas whose broker is not alive.
    pub offline: Vec<NodeId>,
}

/// CreateTopics.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct CreateTopicsRequest {
    /// The topics.
    pub topics: Vec<NewTopic>,
    /// How long the broker may take.
    pub timeout: Duration,
    /// Only check whether they could be created.
    pub validate_only: bool,
}

/// A topic to create.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct NewTopic {
    /// Its name.
    pub name: String,
    /// How many partitions; -1 for the default.
    pub partitions: i32,
    /// How many replicas; -1 for the default.
    pub replication_factor: i16,
    /// Replicas of each partition, if chosen by hand (then the two counts above are -1).
    pub assignments: Vec<(PartitionIndex, Vec<NodeId>)>,
    /// Topic settings by Kafka's names.
    pub configs: BTreeMap<String, Option<String>>,
}

impl NewTopic {
    /// A topic with so many partitions and replicas; -1 means the cluster's default.
    #[must_use]
    pub fn new(name: &str, partitions: i32, replication_factor: i16) -> NewTopic {
        let (name, assignments, configs) = (name.to_owned(), Vec::new(), BTreeMap::new());
        NewTopic { name, partitions, replication_factor, assignments, configs }
    }

    /// The same with a setting, by Kafka's name for it.
    #[must_use]
    pub fn config(mut self, name: &str, value: &str) -> NewTopic {
        self.configs.insert(name.to_owned(), Some(value.to_owned()));
        self
    }
}

/// The answer to CreateTopics.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct CreateTopicsResponse {
    /// The outcome, by topic.
    pub topics: Vec<CreatedTopic>,
}

/// The outcome for one topic.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct CreatedTopic {
    /// Its name.
    pub name: String,
    /// Its id, or [`TopicId::ZERO`] on error.
    pub id: TopicId,
    /// NONE if it was (or could be) created.
    pub error: ErrorCode,
    /// For a person.
    pub error_message: Option<String>,
    /// Its partitions; -1 on error.
    pub partitions: i32,
    /// Its replication factor; -1 on error.
    pub replication_factor: i16,
    /// Its settings (version 5 on, KIP-525).
    pub configs: Vec<CreatedConfig>,
    /// Why the client is not told the settings.
    pub configs_error: ErrorCode,
}

/// A setting of a new topic.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct CreatedConfig {
    /// Kafka's name of it.
    pub name: String,
    /// Its value; `None` if it has none or must not be shown.
    pub value: Option<String>,
    /// Whether it can only be changed by a restart.
    pub is_read_only: bool,
    /// Where the value comes from.
    pub source: ConfigSource,
    /// Whether the value is never shown.
    pub is_sensitive: bool,
}

/// Listeners of a broker: the name of each, and the address that clients are given.
pub type Listeners = Vec<(String, Endpoint)>;

/// BrokerRegistration: a broker introduces itself to the controller (KIP-631).
#[derive(Clone, Default, PartialEq, Debug)]
pub struct BrokerRegistrationRequest {
    /// The broker.
    pub broker: NodeId,
    /// The cluster it believes to be in.
    pub cluster_id: String,
    /// This boot of it.
    pub incarnation: IncarnationId,
    /// Where it listens.
    pub endpoint: Endpoint,
    /// Where it listens besides, for clients.
    pub other_listeners: Listeners,
    /// Its rack.
    pub rack: Option<String>,
    /// Its epoch before a clean shutdown, or NONE (KIP-966).
    pub previous_broker_epoch: BrokerEpoch,
}

/// The answer to BrokerRegistration.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct BrokerRegistrationResponse {
    /// NONE if registered.
    pub error: ErrorCode,
    /// The epoch of this registration, or NONE.
    pub broker_epoch: BrokerEpoch,
}

/// BrokerHeartbeat: a broker says it is alive, and how far it has read the metadata log.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct BrokerHeartbeatRequest {
    /// The broker.
    pub broker: NodeId,
    /// Its epoch.
    pub broker_epoch: BrokerEpoch,
    /// The last metadata offset it has applied.
    pub current_metadata_offset: Offset,
    /// It does not want to serve yet.
    pub want_fence: bool,
    /// It wants to shut down.
    pub want_shut_down: bool,
    /// How long its logs are of partitions without a leader. Kafka's brokers do not say this, and its controllers do not
    /// read it.
    pub log_ends: Vec<LogEnd>,
}

/// How far a log goes. The greater one lacks nothing that the other has and that counts: the log of a later leader epoch
/// begins with all that was committed before, and within an epoch logs are beginnings of each other.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Reach {
    /// Its latest leader epoch, or NONE.
    pub last_epoch: LeaderEpoch,
    /// Where it ends.
    pub end: Offset,
}

impl Reach {
    /// Further than any log: that of a log of which nobody knows how far it went.
    pub(crate) const UNKNOWN: Reach = Reach { last_epoch: LeaderEpoch(i32::MAX), end: Offset(i64::MAX) };

    /// Whether a log that goes this far has all that counts of one that goes as far as `whole`. One without an epoch has
    /// deleted everything up to its end, which it does only with what is committed.
    pub(crate) fn covers(self, whole: Reach) -> bool {
        self.end >= whole.end && (self.last_epoch >= whole.last_epoch || self.last_epoch == LeaderEpoch::NONE)
    }
}

/// How far a replica of a partition without a leader goes.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LogEnd {
    /// The topic.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The leader epoch in which the partition has no leader, as the broker knows it.
    pub leader_epoch: LeaderEpoch,
    /// The latest leader epoch in the log, or NONE.
    pub last_epoch: LeaderEpoch,
    /// Where the log ends.
    pub end: Offset,
    /// How far it went when it was closed in order with every committed record in it, if it is shorter now. If that is how far
    /// it goes, it is known to have every committed record. If it is further than any log can go, the log has lost committed
    /// records, and nobody knows how many.
    pub had: Option<Reach>,
    /// Where it really ends if it counts as empty because it lacks its start.
    pub end_without_start: Option<Offset>,
}

impl LogEnd {
    /// How far the log goes.
    #[must_use]
    pub fn reach(&self) -> Reach {
        Reach { last_epoch: self.last_epoch, end: self.end }
    }

    /// Whether it is known to have every committed record.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.had == Some(self.reach())
    }

    /// Whether it is empty because the disk is new, or ends below what its broker knew to be committed.
    pub(crate) fn has_lost_records(&self) -> bool {
        self.had == Some(Reach::UNKNOWN)
    }

    /// How far it went with every committed record in it, if that is known.
    pub(crate) fn whole_reach(&self) -> Option<Reach> {
        self.had.filter(|_| !self.has_lost_records() && self.lost_end_without_epoch().is_none())
    }

    /// Where it ended if it had no epoch then, and is shorter now. Another log that goes as far may have other records.
    pub(crate) fn lost_end_without_epoch(&self) -> Option<Offset> {
        let is_such = |had: &Reach| had.last_epoch == LeaderEpoch::NONE && had.end > self.end;
        self.had.filter(is_such).map(|had| had.end)
    }
}

/// The answer to BrokerHeartbeat.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct BrokerHeartbeatResponse {
    /// NONE, or STALE_BROKER_EPOCH, NOT_CONTROLLER.
    pub error: ErrorCode,
    /// It has applied its own registration.
    pub is_caught_up: bool,
    /// It is fenced.
    pub is_fenced: bool,
    /// It may shut down.
    pub should_shut_down: bool,
}

/// AlterPartition: a leader asks the controller for another ISR (KIP-497, KIP-903).
#[derive(Clone, Default, PartialEq, Debug)]
pub struct AlterPartitionRequest {
    /// The leader.
    pub broker: NodeId,
    /// Its epoch.
    pub broker_epoch: BrokerEpoch,
    /// The changes.
    pub partitions: Vec<PartitionAlteration>,
}

/// A change of one partition's ISR.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct PartitionAlteration {
    /// The topic.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// The ISR it wants.
    pub new_isr: Vec<IsrMember>,
    /// 0 recovered, 1 recovering from an unclean election.
    pub leader_recovery_state: i8,
    /// The partition epoch the change is based on.
    pub partition_epoch: PartitionEpoch,
}

/// A member of a proposed ISR and the boot of it the leader saw fetch (KIP-903).
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct IsrMember {
    /// The broker.
    pub broker: NodeId,
    /// Its epoch, or NONE for "any".
    pub broker_epoch: BrokerEpoch,
}

/// The answer to AlterPartition.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct AlterPartitionResponse {
    /// An error of the whole request.
    pub error: ErrorCode,
    /// The outcome, by partition.
    pub partitions: Vec<AlteredPartition>,
}

/// The outcome for one partition: its state as committed.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct AlteredPartition {
    /// The topic.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// NONE if changed.
    pub error: ErrorCode,
    /// Its leader, or NONE.
    pub leader: NodeId,
    /// Its leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// Its ISR.
    pub isr: Vec<NodeId>,
    /// 0 recovered, 1 recovering.
    pub leader_recovery_state: i8,
    /// Its partition epoch.
    pub partition_epoch: PartitionEpoch,
}

wire! {
    ApiVersionsRequest {
        client_software_name: 3.., client_software_version: 3.., cluster_id: 5.., node: 5.. ; 10_000 = introduction in 3..
    }
    ApiRange { key, min, max }
    MetadataResponse throttled(3..) {
        brokers via brokers_of_metadata, cluster_id: 2.., controller: 1.., topics, authorized_operations: 8..=10,
        error: 13..,
    }
    MetadataBroker { id, endpoint, rack }
    MetadataPartition { error, partition, leader, leader_epoch: 7.., replicas, isr, offline: 5.. }
    CreateTopicsRequest { topics, timeout, validate_only }
    NewTopic { name, partitions, replication_factor, assignments, configs }
    CreateTopicsResponse throttled(2..) { topics }
    CreatedTopic {
        name, id: 7.., error, error_message, partitions: 5.. => -1, replication_factor: 5.. => -1,
        configs via null_is_none: 5.. ; 0 = configs_error in 5..
    }
    CreatedConfig { name, value, is_read_only, source, is_sensitive }
    BrokerRegistrationResponse throttled(0..) { error, broker_epoch }
    BrokerHeartbeatResponse throttled(0..) { error, is_caught_up, is_fenced, should_shut_down }
    AlterPartitionRequest { broker, broker_epoch, partitions via by_topic }
    PartitionAlteration { partition, leader_epoch, new_isr, leader_recovery_state, partition_epoch }
    AlterPartitionResponse throttled(0..) { error, partitions via by_topic }
    AlteredPartition { partition, error, leader, leader_epoch, isr, leader_recovery_state, partition_epoch }
    Feature { name, min, max }
}

impl Wire for ApiVersionsResponse {
    /// Features are in the order in which Kafka has them, with their epoch between: librdkafka before 2.2 steps over tagged
    /// fields wrongly, and gets to the end of these all the same. Version 3 has none that begins with 0, since old Java
    /// clients refuse those (KAFKA-17011).
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.error.exchange(io)?;
        self.apis.exchange(io)?;
        io.throttled(1..)?;
        let is_old = io.is_in(..=3);
        let supported = self.supported_features.iter().filter(|feature| !is_old || feature.min > 0);
        let mut supported: Vec<Feature> = supported.cloned().collect();
        let mut epoch = Epoch(self.features_epoch);
        // Here the highest level comes first.
        let turned = |feature: &Feature| (feature.name.clone(), (feature.max, feature.min));
        let mut features: Vec<Levels> = self.features.iter().map(turned).map(Levels).collect();
        io.tags(&mut [
            (0, true, &mut supported),
            (1, true, &mut epoch),
            (2, true, &mut features),
            (10_000, true, &mut self.agreement),
        ])?;
        if io.fills() {
            self.supported_features = supported;
            self.features_epoch = epoch.0;
            let feature = |Levels((name, (max, min)))| Feature { name, min, max };
            self.features = features.into_iter().map(feature).collect();
        }
        Ok(())
    }
}

/// Where features were read; none at all is not sent.
#[derive(PartialEq)]
struct Epoch(Offset);

impl Default for Epoch {
    fn default() -> Epoch {
        Epoch(Offset::NONE)
    }
}

impl Wire for Epoch {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.0.exchange(io)
    }
}

/// A feature in use: its name, its highest and its lowest level.
#[derive(Default, PartialEq)]
struct Levels((String, (i16, i16)));

impl Wire for Levels {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let (name, (max, min)) = &mut self.0;
        name.exchange(io)?;
        max.exchange(io)?;
        min.exchange(io)?;
        io.end()
    }
}

/// Version 0 does not know of racks.
fn brokers_of_metadata(io: &mut Io<'_>, brokers: &mut Vec<MetadataBroker>) -> Outcome {
    if io.is_in(1..) {
        return brokers.exchange(io);
    }
    io.list(brokers, |broker, io| {
        broker.id.exchange(io)?;
        broker.endpoint.exchange(io)
    })
}

impl Wire for MetadataRequest {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        if io.is_in(1..) {
            io.list_or_null(&mut self.topics, asked_topic)?;
        } else {
            // All topics are asked for by naming none.
            let mut topics = self.topics.take().unwrap_or_default();
            io.list(&mut topics, asked_topic)?;
            self.topics = Some(topics).filter(|topics| !topics.is_empty());
        }
        if io.is_in(4..) {
            self.allow_auto_topic_creation.exchange(io)?;
        } else {
            self.allow_auto_topic_creation = true;
        }
        if io.is_in(8..=10) {
            self.include_cluster_authorized_operations.exchange(io)?;
        }
        if io.is_in(8..) {
            self.include_topic_authorized_operations.exchange(io)?;
        }
        io.end()
    }
}

/// A request may name a topic by its id alone from version 10 on. (Apache Kafka's brokers mishandle that before version
/// 12; clients of ours ask by name.)
fn asked_topic(topic: &mut TopicRef, io: &mut Io<'_>) -> Outcome {
    if io.is_in(10..) {
        topic.id.exchange(io)?;
        topic.name.exchange(io)?;
    } else {
        name_or_empty(io, &mut topic.name)?;
    }
    io.end()
}

/// In DeleteTopics, from version 6 on.
impl Wire for TopicRef {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.name.exchange(io)?;
        self.id.exchange(io)?;
        io.end()
    }
}

impl Wire for MetadataTopic {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.error.exchange(io)?;
        // An answer may have an id and no name from version 12 on.
        if io.is_in(12..) {
            self.name.exchange(io)?;
        } else {
            name_or_empty(io, &mut self.name)?;
        }
        if io.is_in(10..) {
            self.id.exchange(io)?;
        }
        if io.is_in(1..) {
            self.name.as_ref().is_some_and(TopicName::is_internal).exchange(io)?;
        }
        self.partitions.exchange(io)?;
        if io.is_in(8..) {
            self.authorized_operations.exchange(io)?;
        }
        io.end()
    }
}

/// Where a node listens, as nodes tell each other.
#[derive(Default)]
pub(super) struct Listener {
    pub(super) name: String,
    pub(super) endpoint: Endpoint,
}

impl Wire for Listener {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.name.exchange(io)?;
        self.endpoint.host.exchange(io)?;
        self.endpoint.port.exchange(io)
    }
}

impl Wire for BrokerRegistrationRequest {
    /// The first listener is the one that brokers use; its name does not count. Features and log directories are not spoken of.
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.broker.exchange(io)?;
        self.cluster_id.exchange(io)?;
        self.incarnation.exchange(io)?;
        let mut listeners = std::mem::take(&mut self.other_listeners);
        if !io.fills() {
            listeners.insert(0, ("PLAINTEXT".to_owned(), self.endpoint.clone()));
        }
        io.list(&mut listeners, |(name, endpoint), io| {
            name.exchange(io)?;
            endpoint.host.exchange(io)?;
            endpoint.port.exchange(io)?;
            // The security protocol: PLAINTEXT.
            0_i16.exchange(io)?;
            io.end()
        })?;
        let mut listeners = listeners.into_iter();
        self.endpoint = listeners.next().ok_or_else(|| malformed("the broker has no listener".to_owned()))?.1;
        self.other_listeners = listeners.collect();
        Vec::<Feature>::new().exchange(io)?;
        self.rack.exchange(io)?;
        if io.is_in(1..) {
            // Whether the broker comes from ZooKeeper.
            false.exchange(io)?;
        }
        if io.is_in(2..) {
            Vec::<DirectoryId>::new().exchange(io)?;
        }
        if io.is_in(3..) {
            self.previous_broker_epoch.exchange(io)?;
        }
        io.end()
    }
}

/// Bytes of a [`LogEnd`] in a heartbeat.
const LOG_END_BYTES: usize = 36;
/// Bytes of what only some log ends have: the place among the log ends, and a reach.
const REACH_BYTES: usize = 16;

impl Wire for BrokerHeartbeatRequest {
    /// How long the logs of leaderless partitions are, how long they were if they are shorter now, and where those without their
    /// start end, is said in tagged fields of our own, far from those that Kafka gives out. Others skip them.
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.broker.exchange(io)?;
        self.broker_epoch.exchange(io)?;
        self.current_metadata_offset.exchange(io)?;
        self.want_fence.exchange(io)?;
        self.want_shut_down.exchange(io)?;
        let mut ends = Raw(put_log_ends(&self.log_ends));
        let mut had = Raw(put_reaches(&self.log_ends, |log| log.had));
        let mut without_start = Raw(put_reaches(&self.log_ends, |log| {
            Some(Reach { last_epoch: log.last_epoch, end: log.end_without_start? })
        }));
        let mut offline = Vec::<DirectoryId>::new();
        let with_directories = io.is_in(1..);
        io.tags(&mut [
            (0, with_directories, &mut offline),
            (10_000, true, &mut ends),
            (10_001, true, &mut had),
            (10_002, true, &mut without_start),
        ])?;
        if io.fills() {
            self.log_ends = log_ends(&ends.0)?;
            read_reaches(&had.0, &mut self.log_ends, |log, reach| log.had = Some(reach))?;
            read_reaches(&without_start.0, &mut self.log_ends, |log, reach| {
                log.end_without_start = Some(reach.end);
            })?;
        }
        Ok(())
    }
}

fn put_log_ends(ends: &[LogEnd]) -> Bytes {
    let mut out = BytesMut::with_capacity(ends.len() * LOG_END_BYTES);
    for end in ends {
        out.put_u128(end.topic.0.as_u128());
        out.put_i32(end.partition.0);
        out.put_i32(end.leader_epoch.0);
        out.put_i32(end.last_epoch.0);
        out.put_i64(end.end.0);
    }
    out.freeze()
}

fn log_ends(bytes: &Bytes) -> Result<Vec<LogEnd>, Malformed> {
    let (ends, []) = bytes.as_chunks::<LOG_END_BYTES>() else {
        return Err(malformed("the log ends of a heartbeat are torn"));
    };
    let end = |mut bytes: &[u8]| LogEnd {
        topic: TopicId(Uuid::from_u128(bytes.get_u128())),
        partition: PartitionIndex(bytes.get_i32()),
        leader_epoch: LeaderEpoch(bytes.get_i32()),
        last_epoch: LeaderEpoch(bytes.get_i32()),
        end: Offset(bytes.get_i64()),
        ..LogEnd::default()
    };
    Ok(ends.iter().map(|bytes| end(bytes)).collect())
}

fn put_reaches(ends: &[LogEnd], get: fn(&LogEnd) -> Option<Reach>) -> Bytes {
    let mut out = BytesMut::new();
    for (place, reach) in (0..).zip(ends).filter_map(|(place, end)| Some((place, get(end)?))) {
        out.put_u32(place);
        out.put_i32(reach.last_epoch.0);
        out.put_i64(reach.end.0);
    }
    out.freeze()
}

fn read_reaches(bytes: &Bytes, ends: &mut [LogEnd], set: fn(&mut LogEnd, Reach)) -> Outcome {
    let torn = || malformed("the further log ends of a heartbeat are torn");
    let (reaches, []) = bytes.as_chunks::<REACH_BYTES>() else { return Err(torn()) };
    for mut bytes in reaches.iter().map(|reach| reach.as_slice()) {
        let end =
            usize::try_from(bytes.get_u32()).ok().and_then(|place| ends.get_mut(place)).ok_or_else(torn)?;
        set(end, Reach { last_epoch: LeaderEpoch(bytes.get_i32()), end: Offset(bytes.get_i64()) });
    }
    Ok(())
}

impl Wire for IsrMember {
    /// A number up to version 2, a struct with the broker epoch from then on (KIP-903).
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.broker.exchange(io)?;
        if io.is_in(..=2) {
            return Ok(());
        }
        self.broker_epoch.exchange(io)?;
        io.end()
    }
}

macro_rules! in_topic_with_id {
    ($($name:ident),*) => {$(
        impl InTopic for $name {
            type Topic = TopicId;

            fn topic(&self) -> &TopicId {
                &self.topic
            }

            fn of(topic: TopicId) -> $name {
                $name { topic, ..$name::default() }
            }
        }
    )*};
}
in_topic_with_id!(PartitionAlteration, AlteredPartition);
