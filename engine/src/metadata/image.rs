//! The state the metadata records add up to.
//!
//! Held by the controller (with records that are not yet committed) and by every broker (committed only).
//! Changes only in [`MetadataImage::try_replay`].

use std::collections::BTreeMap;

use super::Acls;
use super::record::{ConfigResource, MetadataRecord, PartitionChange, QuotaAmount, QuotaEntity};
use crate::config::{Properties, Scope, TopicConfig, check};
use crate::epoch::{BrokerEpoch, LeaderEpoch, PartitionEpoch};
use crate::id::{
    Endpoint, IncarnationId, NodeId, PartitionIndex, ProducerId, TopicId, TopicName, TopicPartition,
};
use crate::indexed::IndexedMap;
use crate::message::{FEATURES, KnownFeature, Listeners, ScramCredentials};
use crate::offset::Offset;
use crate::variant::ProtocolVariant;

/// A registered broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerImage {
    /// Offset of its registration.
    pub epoch: BrokerEpoch,
    /// The boot that registered.
    pub incarnation: IncarnationId,
    /// Where it listens.
    pub endpoint: Endpoint,
    /// Its rack.
    pub rack: Option<String>,
    /// A fenced broker leads nothing and is in no ISR.
    pub fenced: bool,
    /// It has asked to stop: it may lead nothing anew and join no ISR, until it registers again.
    pub in_controlled_shutdown: bool,
}

impl BrokerImage {
    /// True if it may lead and join an ISR.
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }
}

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicImage {
    /// Its id.
    pub id: TopicId,
    /// Its name.
    pub name: TopicName,
    /// Its own settings.
    pub settings: Properties,
    /// Its partitions.
    pub partitions: BTreeMap<PartitionIndex, PartitionImage>,
}

impl TopicImage {
    /// Its settings over the broker's defaults. The controller checked them when it took them.
    #[must_use]
    pub fn config(&self, defaults: TopicConfig) -> TopicConfig {
        let all = TopicConfig::from_properties(&self.settings, defaults);
        all.unwrap_or_else(|_| {
            // Kafka has more settings than this engine; those change nothing here.
            let known = self.settings.iter().filter(|(name, value)| check(Scope::Topic, name, value).is_ok());
            let known = known.map(|(name, value)| (name.clone(), value.clone())).collect();
            TopicConfig::from_properties(&known, defaults).unwrap_or(defaults)
        })
    }
}

/// A partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionImage {
    /// Its replicas in assignment order; the first is the preferred leader.
    pub replicas: Vec<NodeId>,
    /// Its in-sync replicas, ascending. Empty if all of them are gone and others are eligible to lead (KIP-966).
    pub isr: Vec<NodeId>,
    /// Its leader.
    pub leader: Option<NodeId>,
    /// Counts its leaders.
    pub leader_epoch: LeaderEpoch,
    /// Counts its changes.
    pub partition_epoch: PartitionEpoch,
    /// The leader was elected uncleanly and is still alone.
    pub recovering: bool,
    /// Replicas that a reassignment adds; part of `replicas`.
    pub adding: Vec<NodeId>,
    /// Replicas that go when the reassignment is complete; part of `replicas`.
    pub removing: Vec<NodeId>,
    /// Replicas outside the ISR that hold every committed record, ascending: they may lead when the ISR is empty
    /// (KIP-966).
    pub elr: Vec<NodeId>,
    /// The last leader of a partition that has neither ISR nor eligible leaders (KIP-966).
    pub last_known_elr: Vec<NodeId>,
}

impl PartitionImage {
    /// A partition as it is created: with these replicas in assignment order, of which these are in sync.
    #[must_use]
    pub fn new(replicas: Vec<NodeId>, isr: Vec<NodeId>, leader: Option<NodeId>) -> PartitionImage {
        PartitionImage {
            replicas,
            isr,
            leader,
            leader_epoch: LeaderEpoch::ZERO,
            partition_epoch: PartitionEpoch::ZERO,
            recovering: false,
            adding: Vec::new(),
            removing: Vec::new(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
        }
    }

    /// True while a reassignment of it goes on.
    #[must_use]
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// The partition after a change of it.
    #[must_use]
    pub fn merged(&self, change: &PartitionChange) -> PartitionImage {
        let nodes = |new: &Option<Vec<NodeId>>, old: &Vec<NodeId>| new.as_ref().unwrap_or(old).clone();
        let leader_epoch = if change.leader.is_some() { self.leader_epoch.next() } else { self.leader_epoch };
        PartitionImage {
            replicas: nodes(&change.replicas, &self.replicas),
            isr: nodes(&change.isr, &self.isr),
            leader: change.leader.unwrap_or(self.leader),
            leader_epoch,
            partition_epoch: self.partition_epoch.next(),
            recovering: change.recovering.unwrap_or(self.recovering),
            adding: nodes(&change.adding, &self.adding),
            removing: nodes(&change.removing, &self.removing),
            elr: nodes(&change.elr, &self.elr),
            last_known_elr: nodes(&change.last_known_elr, &self.last_known_elr),
        }
    }
}

/// The whole.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MetadataImage {
    brokers: BTreeMap<NodeId, BrokerImage>,
    other_listeners: BTreeMap<NodeId, Listeners>,
    topics: IndexedMap<TopicName, TopicImage>,
    names: IndexedMap<TopicId, TopicName>,
    broker_settings: BTreeMap<NodeId, Properties>,
    cluster_settings: Properties,
    /// Those of groups and of subscriptions to client metrics, by name.
    group_settings: BTreeMap<String, Properties>,
    client_metrics: BTreeMap<String, Properties>,
    client_quotas: BTreeMap<QuotaEntity, BTreeMap<String, QuotaAmount>>,
    acls: Acls,
    scram_credentials: ScramCredentials,
    /// The levels of features that were changed.
    features: BTreeMap<String, i16>,
    /// How many producer ids were given to brokers: ids are given in order, from 0.
    producer_ids: i64,
}

impl MetadataImage {
    /// Every registered broker.
    #[must_use]
    pub fn brokers(&self) -> &BTreeMap<NodeId, BrokerImage> {
        &self.brokers
    }

    /// The address of a broker for clients of the listener `name`, which is not the one that brokers use.
    #[must_use]
    pub fn other_listener(&self, broker: NodeId, name: &str) -> Option<&Endpoint> {
        self.other_listeners
            .get(&broker)?
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, endpoint)| endpoint)
    }

    /// Every topic.
    #[must_use]
    pub fn topics(&self) -> &IndexedMap<TopicName, TopicImage> {
        &self.topics
    }

    /// The quotas of clients, by whom they are for and by name.
    #[must_use]
    pub fn client_quotas(&self) -> &BTreeMap<QuotaEntity, BTreeMap<String, QuotaAmount>> {
        &self.client_quotas
    }

    /// The ACLs.
    #[must_use]
    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    /// The credentials for SCRAM.
    #[must_use]
    pub fn scram_credentials(&self) -> &ScramCredentials {
        &self.scram_credentials
    }

    /// The level of a feature of the cluster; 0 is off.
    #[must_use]
    pub fn feature_level(&self, name: &str) -> i16 {
        let initial = || FEATURES.iter().find(|known| known.name == name).map_or(0, |known| known.initial);
        self.features.get(name).copied().unwrap_or_else(initial)
    }

    /// The same under a variant of the protocol, which may know older transactions only.
    #[must_use]
    pub fn feature_level_under(&self, variant: ProtocolVariant, name: &str) -> i16 {
        let level = self.feature_level(name);
        if name == KnownFeature::TRANSACTIONS { level.min(variant.transactions.version()) } else { level }
    }

    /// The first producer id that was given to no broker.
    #[must_use]
    pub fn next_producer_id(&self) -> ProducerId {
        ProducerId(self.producer_ids)
    }

    /// The topic of that id.
    #[must_use]
    pub fn topic_by_id(&self, id: TopicId) -> Option<&TopicImage> {
        self.topics.get(self.topic_name(id)?)
    }

    /// The name of the topic of that id.
    #[must_use]
    pub fn topic_name(&self, id: TopicId) -> Option<&TopicName> {
        self.names.get(&id)
    }

    /// The partition, if it exists.
    #[must_use]
    pub fn partition(&self, partition: &TopicPartition) -> Option<&PartitionImage> {
        self.topics.get(&partition.topic)?.partitions.get(&partition.partition)
    }

    /// True if the broker may lead and join an ISR: registered, not fenced, not about to stop.
    #[must_use]
    pub fn is_active(&self, broker: NodeId) -> bool {
        self.brokers.get(&broker).is_some_and(BrokerImage::is_active)
    }

    /// Every broker that may lead and join an ISR, ascending.
    pub fn active_brokers(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.brokers.iter().filter(|(_, image)| image.is_active()).map(|(broker, _)| *broker)
    }

    /// The dynamic settings of a resource.
    #[must_use]
    pub fn settings(&self, resource: &ConfigResource) -> Option<&Properties> {
        match resource {
            ConfigResource::Topic(name) => self.topics.get(name).map(|topic| &topic.settings),
            ConfigResource::Broker(broker) => self.broker_settings.get(broker),
            ConfigResource::ClusterDefault => Some(&self.cluster_settings),
            ConfigResource::Group(group) => self.group_settings.get(group),
            ConfigResource::ClientMetrics(name) => self.client_metrics.get(name),
        }
    }

    /// The brokers that have settings of their own, registered or not.
    pub(crate) fn brokers_with(&self, setting: &str) -> impl Iterator<Item = NodeId> {
        let having = self.broker_settings.iter().filter(move |(_, settings)| settings.contains_key(setting));
        having.map(|(broker, _)| *broker)
    }

    /// The settings of the groups that have any.
    #[must_use]
    pub fn group_settings(&self) -> &BTreeMap<String, Properties> {
        &self.group_settings
    }

    /// The subscriptions to client metrics, with their settings (KIP-714).
    #[must_use]
    pub fn client_metrics(&self) -> &BTreeMap<String, Properties> {
        &self.client_metrics
    }

    /// Every partition, by topic name and index.
    pub fn partitions(&self) -> impl Iterator<Item = (&TopicImage, PartitionIndex, &PartitionImage)> {
        self.topics.values().flat_map(|topic| {
            topic.partitions.iter().map(move |(index, partition)| (topic, *index, partition))
        })
    }

    /// Records that add up to this image, wherever they lie: what a snapshot of it holds.
    #[must_use]
    pub fn records(&self) -> Vec<MetadataRecord> {
        // A field that is added must be written, too.
        let MetadataImage {
            brokers,
            other_listeners,
            topics,
            names: _,
            broker_settings,
            cluster_settings,
            group_settings,
            client_metrics,
            client_quotas,
            acls,
            scram_credentials,
            features,
            producer_ids,
        } = self;
        let mut records: Vec<MetadataRecord> = brokers
            .iter()
            .map(|(broker, state)| MetadataRecord::Broker { broker: *broker, state: state.clone() })
            .collect();
        records.extend(other_listeners.iter().map(|(broker, listeners)| MetadataRecord::OtherListeners {
            broker: *broker,
            listeners: listeners.clone(),
        }));
        let configs = |resource: ConfigResource, settings: &Properties| {
            let set = settings.clone().into_iter();
            set.map(move |(name, value)| MetadataRecord::Config {
                resource: resource.clone(),
                name,
                value: Some(value),
            })
        };
        records.extend(configs(ConfigResource::ClusterDefault, cluster_settings));
        for (broker, settings) in broker_settings {
            records.extend(configs(ConfigResource::Broker(*broker), settings));
        }
        for (group, settings) in group_settings {
            records.extend(configs(ConfigResource::Group(group.clone()), settings));
        }
        for (name, settings) in client_metrics {
            records.extend(configs(ConfigResource::ClientMetrics(name.clone()), settings));
        }
        for TopicImage { id, name, settings, partitions } in topics.values() {
            records.push(MetadataRecord::Topic { name: name.clone(), id: *id });
            records.extend(configs(ConfigResource::Topic(name.clone()), settings));
            records.extend(partitions.iter().map(|(partition, state)| MetadataRecord::Partition {
                topic: *id,
                partition: *partition,
                state: state.clone(),
            }));
        }
        for (entity, set) in client_quotas {
            records.extend(set.iter().map(|(key, value)| MetadataRecord::ClientQuota {
                entity: entity.clone(),
                key: key.clone(),
                value: Some(*value),
            }));
        }
        records.extend(acls.iter().map(|acl| MetadataRecord::Acl { acl, exists: true }));
        for (mechanism, users) in scram_credentials {
            records.extend(users.iter().map(|(user, credential)| MetadataRecord::ScramCredential {
                user: user.clone(),
                mechanism: *mechanism,
                credential: Some(credential.clone()),
            }));
        }
        let feature =
            |(name, level): (&String, &i16)| MetadataRecord::Feature { name: name.clone(), level: *level };
        records.extend(features.iter().map(feature));
        if *producer_ids > 0 {
            records.push(MetadataRecord::ProducerIds {
                broker: NodeId::NONE,
                broker_epoch: BrokerEpoch::NONE,
                next_producer_id: ProducerId(*producer_ids),
            });
        }
        records
    }

    /// The image that the records of a snapshot add up to.
    ///
    /// # Panics
    /// If they do not fit together, see [`MetadataImage::try_of_snapshot`].
    #[must_use]
    pub fn of_snapshot(records: &[MetadataRecord]) -> MetadataImage {
        MetadataImage::try_of_snapshot(records).unwrap_or_else(|unfit| panic!("{unfit}"))
    }

    /// The image that the records of a snapshot add up to.
    ///
    /// # Errors
    /// [`Unfit`] if they do not fit together.
    pub fn try_of_snapshot(records: &[MetadataRecord]) -> Result<MetadataImage, Unfit> {
        let mut image = MetadataImage::default();
        for record in records {
            // Offsets mean nothing in a snapshot: what needs one carries it.
            image.try_replay(Offset::NONE, record)?;
        }
        Ok(image)
    }

    /// Applies a record of the own log that lies at `offset`; returns the partition it touched.
    ///
    /// # Panics
    /// If the record is about something unknown: whoever wrote it has a bug. Records of files and of others go through
    /// [`MetadataImage::try_replay`].
    pub fn replay(&mut self, offset: Offset, record: &MetadataRecord) -> Option<TopicPartition> {
        self.try_replay(offset, record).unwrap_or_else(|unfit| panic!("{unfit}"))
    }

    /// Applies a record that lies at `offset` of the metadata log; returns the partition it touched.
    ///
    /// # Errors
    /// [`Unfit`] if the record does not follow on what was applied before. Then nothing has changed.
    pub fn try_replay(
        &mut self,
        offset: Offset,
        record: &MetadataRecord,
    ) -> Result<Option<TopicPartition>, Unfit> {
        match record {
            MetadataRecord::RegisterBroker { broker, incarnation, endpoint, rack } => {
                let image = BrokerImage {
                    epoch: BrokerEpoch(offset.0),
                    incarnation: *incarnation,
                    endpoint: endpoint.clone(),
                    rack: rack.clone(),
                    fenced: true,
                    in_controlled_shutdown: false,
                };
                self.brokers.insert(*broker, image);
                self.other_listeners.remove(broker);
            }
            MetadataRecord::OtherListeners { broker, listeners } => {
                self.other_listeners.insert(*broker, listeners.clone());
            }
            MetadataRecord::FenceBroker { broker, broker_epoch } => {
                self.broker_mut(*broker, *broker_epoch)?.fenced = true;
            }
            MetadataRecord::UnfenceBroker { broker, broker_epoch } => {
                self.broker_mut(*broker, *broker_epoch)?.fenced = false;
            }
            MetadataRecord::ControlledShutdown { broker, broker_epoch } => {
                self.broker_mut(*broker, *broker_epoch)?.in_controlled_shutdown = true;
            }
            MetadataRecord::UnregisterBroker { broker, broker_epoch } => {
                self.broker_mut(*broker, *broker_epoch)?;
                self.brokers.remove(broker);
                self.other_listeners.remove(broker);
            }
            MetadataRecord::Feature { name, level } => {
                self.features.insert(name.clone(), *level);
            }
            MetadataRecord::Topic { name, id } => {
                if self.topics.contains_key(name) {
                    return Err(Unfit::TopicExists(name.clone()));
                }
                self.add_topic(name, *id);
            }
            MetadataRecord::RemoveTopic { id } => {
                let name = self.names.remove(id).ok_or(Unfit::Topic(*id))?;
                self.topics.remove(&name);
            }
            MetadataRecord::Config { resource, name, value } => self.replay_config(resource, name, value)?,
            MetadataRecord::ClientQuota { entity, key, value } => self.replay_quota(entity, key, *value),
            MetadataRecord::Acl { acl, exists } => self.acls.set(acl, *exists),
            MetadataRecord::ScramCredential { user, mechanism, credential } => {
                let users = self.scram_credentials.entry(*mechanism).or_default();
                match credential {
                    Some(credential) => users.insert(user.clone(), credential.clone()),
                    None => users.remove(user),
                };
                self.scram_credentials.retain(|_, users| !users.is_empty());
            }
            MetadataRecord::Partition { topic, partition, state } => {
                let topic = self.topic_mut(*topic)?;
                topic.partitions.insert(*partition, state.clone());
                return Ok(Some(TopicPartition { topic: topic.name.clone(), partition: *partition }));
            }
            MetadataRecord::PartitionChange(change) => return self.replay_change(change).map(Some),
            MetadataRecord::Broker { broker, state } => {
                self.brokers.insert(*broker, state.clone());
            }
            // Of the quorum's concern only.
            MetadataRecord::LeaderChange { .. } | MetadataRecord::Voters { .. } => {}
            MetadataRecord::ProducerIds { next_producer_id, .. } => {
                if next_producer_id.0 <= self.producer_ids {
                    return Err(Unfit::ProducerIds(*next_producer_id));
                }
                self.producer_ids = next_producer_id.0;
            }
        }
        Ok(None)
    }

    fn add_topic(&mut self, name: &TopicName, id: TopicId) {
        let topic =
            TopicImage { id, name: name.clone(), settings: Properties::new(), partitions: BTreeMap::new() };
        self.topics.insert(name.clone(), topic);
        self.names.insert(id, name.clone());
    }

    fn replay_quota(&mut self, entity: &QuotaEntity, key: &str, value: Option<QuotaAmount>) {
        let set = self.client_quotas.entry(entity.clone()).or_default();
        match value {
            Some(value) => set.insert(key.to_owned(), value),
            None => set.remove(key),
        };
        if set.is_empty() {
            self.client_quotas.remove(entity);
        }
    }

    fn replay_config(
        &mut self,
        resource: &ConfigResource,
        name: &str,
        value: &Option<String>,
    ) -> Result<(), Unfit> {
        let settings = match resource {
            ConfigResource::Topic(topic) => {
                let known = self.topics.get_mut(topic);
                &mut known.ok_or_else(|| Unfit::TopicName(topic.clone()))?.settings
            }
            ConfigResource::Broker(broker) => self.broker_settings.entry(*broker).or_default(),
            ConfigResource::ClusterDefault => &mut self.cluster_settings,
            ConfigResource::Group(group) => self.group_settings.entry(group.clone()).or_default(),
            ConfigResource::ClientMetrics(name) => self.client_metrics.entry(name.clone()).or_default(),
        };
        match value {
            Some(value) => settings.insert(name.to_owned(), value.clone()),
            None => settings.remove(name),
        };
        // What has no settings left is not there.
        self.broker_settings.retain(|_, settings| !settings.is_empty());
        self.group_settings.retain(|_, settings| !settings.is_empty());
        self.client_metrics.retain(|_, settings| !settings.is_empty());
        Ok(())
    }

    fn replay_change(&mut self, change: &PartitionChange) -> Result<TopicPartition, Unfit> {
        let topic = self.topic_mut(change.topic)?;
        let changed = TopicPartition { topic: topic.name.clone(), partition: change.partition };
        let partition = topic.partitions.get_mut(&change.partition);
        let partition = partition.ok_or_else(|| Unfit::Partition(changed.clone()))?;
        *partition = partition.merged(change);
        Ok(changed)
    }

    fn broker_mut(&mut self, broker: NodeId, epoch: BrokerEpoch) -> Result<&mut BrokerImage, Unfit> {
        let known = self.brokers.get_mut(&broker).filter(|known| known.epoch == epoch);
        known.ok_or(Unfit::Broker { broker, epoch })
    }

    fn topic_mut(&mut self, id: TopicId) -> Result<&mut TopicImage, Unfit> {
        let name = self.names.get(&id).ok_or(Unfit::Topic(id))?;
        Ok(self.topics.get_mut(name).expect("names and topics hold the same topics"))
    }
}

/// Why a record does not follow on those before it. A controller writes no such record. So the log was put together from parts
/// that do not belong together: by a bug, or by copies of files.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unfit {
    /// It is about a broker that is not registered, or not with that epoch.
    #[error("record about broker {broker}, which is not registered with epoch {epoch}")]
    Broker {
        /// The broker.
        broker: NodeId,
        /// The epoch of the registration that is missing.
        epoch: BrokerEpoch,
    },
    /// It is about a topic that does not exist.
    #[error("record about a topic with the unknown id {}", number(.0))]
    Topic(TopicId),
    /// It creates a topic that exists.
    #[error("record that creates the topic {0} for a second time")]
    TopicExists(TopicName),
    /// It is about a topic that does not exist.
    #[error("record about the unknown topic {0}")]
    TopicName(TopicName),
    /// It is about a partition that does not exist.
    #[error("record about the unknown partition {0}")]
    Partition(TopicPartition),
    /// It gives producer ids out that were given out before.
    #[error("record that gives out the producer ids before {0} for a second time")]
    ProducerIds(ProducerId),
}

fn number(id: &TopicId) -> uuid::Uuid {
    id.0
}
