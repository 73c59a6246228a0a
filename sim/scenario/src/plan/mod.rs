//! What a scenario file means, validated: the input of the runner and of the report.
//!
//! A [`Scenario`] has one [`Plan`] for each variant of its matrix (a single one without a matrix). A plan is
//! complete: every name resolves, every default is filled in, nothing has to be checked again.

mod altered;
mod assumption;
mod change;
mod clients;
mod connector;
mod content;
mod data;
mod fault;
mod library;
mod lineage;
mod load;
mod network;
mod pace;
mod racks;
mod recovery;
mod scale;
mod sites;
mod stream;
mod tight_limits;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub use altered::{
    Alteration, Altered, THROTTLED_RATES, THROTTLED_REPLICAS, Tolerance, UNCHANGEABLE, restarted_with,
};
pub use assumption::Assumption;
pub use change::Change;
pub use clients::Client;
pub use connector::{ConnectorPlan, database_host, worker_host};
pub(crate) use content::mean_value_bytes;
pub use content::{HEADER_HEAD_BYTES, TOMBSTONE_HEADER, VALUE_MAGIC, id_in_value, text_of_value};
pub use fault::{FaultPlan, Injection, Moment, Trigger, late_brokers};
pub use library::{Kafka, Library};
pub use lineage::Lineage;
pub(crate) use lineage::{copy_in, writing_sites};
pub use load::{
    Commit, ConsumerPlan, Disorder, GroupPlan, Keys, OutputPlan, ProducerPlan, Skew, TransactionPlan, Writer,
    config_of_writer, member_host,
};
pub use network::{Network, SMALL_WINDOWS_ONLY, TURMOIL_HOSTS_MAX, socket_buffer};
pub use pace::{Pace, RateCurve, RateStep};
pub use racks::Racks;
pub use scale::{AtFullLoad, Scale};
pub use sites::{FailOver, MirrorPlan, Sites, Wan, mirror_host};
pub use stream::{OwnProgram, PROCESSING_GUARANTEES, StreamPlan};
pub use tight_limits::{Owner, RECORD_BYTES, Reached, Stops, TightLimit};
use tribunal_engine::config::throttle::{FOLLOWER_THROTTLED, LEADER_THROTTLED};
use tribunal_engine::config::{BrokerConfig, Properties, TopicConfig};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::variant::ProtocolVariant;

use super::action::Action;
use super::distribution::Distribution;
use super::expect::Expectation;
use super::profile::{CpuModel, DiskModel, NetworkModel, Profile};
use super::reassignment::Placement;
use super::seeds::SeedSet;

/// The host of the scenario's own clients: topic creation, the recovery probe, the final read.
pub const OPERATOR: &str = "operator";

/// The number of the format this version reads.
pub const FORMAT: u32 = 1;

/// A whole file.
#[derive(Clone, PartialEq, Debug)]
pub struct Scenario {
    /// Its title.
    pub name: String,
    /// The sentence it puts to the test.
    pub hypothesis: Option<String>,
    /// Words to select scenarios by.
    pub tags: Vec<String>,
    /// The text it was read from: the file, then every other file it names. [`place`](super::place) says which line is
    /// whose; it reads again as it is.
    pub source: String,
    /// The file's name as it was given.
    pub file_name: String,
    /// Number of the format.
    pub format: u32,
    /// How it is judged, in the order of the file.
    pub expectations: Vec<Expectation>,
    /// How long, and with which seeds. The same for every variant, so that the variants compare.
    pub run: RunSettings,
    /// The axes of the matrix, in the order of the file.
    pub axes: Vec<Axis>,
    /// One plan for each combination of axis values, the last axis turning fastest. Never empty.
    pub variants: Vec<Plan>,
}

/// The table `[run]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunSettings {
    /// Virtual time under load.
    pub duration: Duration,
    /// Virtual time after it: faults healed, load stopped, the rest drained and read.
    pub settle: Duration,
    /// Whether the scenario says so; otherwise a run may take as long as recovery may ([`Plan::settle_max`]).
    pub settle_stated: bool,
    /// The seeds.
    pub seeds: SeedSet,
    /// What carries the bytes between hosts.
    pub network: Network,
    /// The part of the written rates that the plans have.
    pub scale: Scale,
    /// The first part of the load, which is not measured. Only a step of a search has one.
    pub warm_up: Duration,
}

/// One axis of the matrix.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Axis {
    /// Its name.
    pub name: String,
    /// Its values as text.
    pub values: Vec<String>,
    /// Line of the file, from 1.
    pub line: usize,
}

/// One variant of a scenario.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// `acks=1, flush=default`; empty without a matrix.
    pub label: String,
    /// Its value on each axis.
    pub axis_values: BTreeMap<String, String>,
    /// How long, and with which seeds.
    pub run: RunSettings,
    /// The cluster.
    pub cluster: ClusterPlan,
    /// The topics, by name in the order of the file. The internal topics of streams follow, then those of connectors.
    pub topics: Vec<TopicPlan>,
    /// The producers, in the order of the file.
    pub producers: Vec<ProducerPlan>,
    /// The consumers, in the order of the file.
    pub consumers: Vec<ConsumerPlan>,
    /// The stream processing applications, in the order of the file.
    pub streams: Vec<StreamPlan>,
    /// The connectors with their databases, in the order of the file.
    pub connectors: Vec<ConnectorPlan>,
    /// The faults, in the order of the file.
    pub faults: Vec<FaultPlan>,
    /// Indexes into [`Scenario::expectations`] of those that apply to this variant.
    pub expectations: Vec<usize>,
    /// What those need a run to record. It changes no event.
    pub recording: Recording,
    /// The protocol that the scenario names, as its version of Kafka runs it.
    pub protocol: ProtocolVariant,
    /// Name of `protocol` in [`ProtocolVariant::NAMED`].
    pub protocol_name: &'static str,
    /// Every Kafka setting in force, with its origin.
    pub settings: Vec<Setting>,
    /// What it takes for granted. The first site has those of all sites.
    pub assumptions: Vec<Assumption>,
    /// What the judge allows for, because faults change timeouts and clocks.
    pub tolerance: Tolerance,
    /// The other sites, and what is between them.
    pub sites: Sites,
}

/// Evidence that costs time and memory, and that a run records only for an expectation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Recording {
    /// The errors that clients get, for `slow`.
    pub refusals: bool,
    /// Every action of a broker or controller, for `broken-invariants`.
    pub actions: bool,
}

impl Plan {
    /// The settings of a topic. Internal topics have the brokers' defaults.
    #[must_use]
    pub fn config_of(&self, topic: &TopicName) -> &TopicConfig {
        let own = self.topics.iter().find(|it| it.name == *topic);
        own.map_or(&self.cluster.config.topic_defaults, |it| &it.config)
    }

    /// The fewest replicas that a partition of the scenario has at any time; `None` for any other partition.
    #[must_use]
    pub fn fewest_replicas(&self, partition: &TopicPartition) -> Option<usize> {
        let topic = self.topics.iter().find(|topic| topic.name == partition.topic)?;
        let injections = self.faults.iter().flat_map(|fault| &fault.injections);
        let reassigned = injections.filter_map(|injection| match &injection.action {
            Action::Reassign { placement: Placement::Given(all), .. } => all.get(partition).map(Vec::len),
            _ => None,
        });
        reassigned.chain([usize::from(topic.replication.unsigned_abs())]).min()
    }

    /// Brokers that are not there from the beginning: a fault adds them.
    #[must_use]
    pub fn late_brokers(&self) -> BTreeSet<NodeId> {
        late_brokers(&self.faults)
    }

    /// The producers, and the groups that write: those of [`Plan::clients`] whose records are known one by one.
    pub fn writers(&self) -> impl Iterator<Item = Writer<'_>> {
        let producers = self.producers.iter().map(|table| Writer {
            name: &table.name,
            topic: &table.topic,
            config: &table.config,
            library: Library::of(&table.properties, table.java),
        });
        let members = self.consumers.iter().filter_map(|table| {
            let output = table.output.as_ref()?;
            Some(Writer {
                name: &table.name,
                topic: &output.topic,
                config: &output.config,
                library: Library::of(&output.properties, table.java),
            })
        });
        producers.chain(members)
    }

    /// How much older than the run a timestamp can be.
    #[must_use]
    pub fn most_backdated(&self) -> Duration {
        let disorders = self.producers.iter().filter_map(|table| table.disorder);
        disorders.map(|disorder| disorder.by.max()).max().unwrap_or_default()
    }

    /// The writers whose records may have keys. The results of a group have the keys of its input.
    pub fn keyed_writers(&self) -> impl Iterator<Item = Writer<'_>> {
        let keyed = || self.producers.iter().filter(|table| table.keys.distinct > 0);
        self.writers().filter(move |writer| {
            let is_group = self.consumers.iter().any(|table| table.name == writer.name);
            keyed().any(|table| is_group || table.name == writer.name)
        })
    }

    /// The `transactional.id` of the first client of a table.
    #[must_use]
    pub fn first_transactional_id(&self, table: &str) -> Option<String> {
        let writer = self.writers().find(|writer| writer.name == table)?;
        let producer = self.producers.iter().find(|one| one.name == table);
        let shares_id = producer.and_then(|one| one.transaction).is_some_and(|one| one.shares_id);
        config_of_writer(writer.config, 0, shares_id).transactional_id
    }

    /// The `transactional.id` of each client of a table, also of members that a fault adds.
    pub fn transactional_ids(&self, table: &str) -> impl Iterator<Item = String> {
        let producer = self.producers.iter().find(|one| one.name == table);
        let shares_id = producer.and_then(|one| one.transaction).is_some_and(|one| one.shares_id);
        let members = self.consumers.iter().find(|one| one.name == table).map(|one| one.hosts().len());
        let count =
            producer.map(|one| one.count).or(members.and_then(|count| count.try_into().ok())).unwrap_or(0);
        let config = self.writers().find(|writer| writer.name == table).map(|writer| writer.config);
        (0..count).filter_map(move |number| config_of_writer(config?, number, shares_id).transactional_id)
    }

    /// Whether somebody writes in transactions.
    #[must_use]
    pub fn has_transactions(&self) -> bool {
        self.writers().any(|writer| writer.config.transactional_id.is_some())
    }
}

/// The cluster of a plan.
#[derive(Clone, PartialEq, Debug)]
pub struct ClusterPlan {
    /// Its version.
    pub kafka: Kafka,
    /// Number of brokers; their ids are 1 to this.
    pub brokers: u16,
    /// Number of controllers: 1, 3 or 5.
    pub controllers: u16,
    /// Where they run.
    pub mode: Mode,
    /// The profile the models below start from.
    pub profile: &'static Profile,
    /// Its racks, if it has some.
    pub racks: Option<Racks>,
    /// The network between any two hosts that are not in the same rack.
    pub network: NetworkModel,
    /// The one-way latency between clients and brokers, if it is not that of the network.
    pub client_latency: Option<Distribution>,
    /// What work costs on a broker.
    pub cpu: CpuModel,
    /// The disk of each broker.
    pub disk: DiskModel,
    /// What a power loss leaves of bytes that were not synced.
    pub on_power_loss: OnPowerLoss,
    /// Writers wait for the disk while the page cache holds more unwritten bytes than this.
    pub dirty_limit: u64,
    /// The bytes that each broker holds before the load begins.
    pub data_per_broker: Option<u64>,
    /// `server.properties` as given; defaults not included.
    pub properties: Properties,
    /// The same, read, with defaults.
    pub config: BrokerConfig,
}

/// Where controllers run (Kafka's `process.roles`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Mode {
    /// On machines of their own.
    #[default]
    Dedicated,
    /// In the processes of the first brokers.
    Combined,
}

impl Mode {
    /// Every mode with its name in scenario files.
    pub const NAMED: &'static [(&'static str, Mode)] =
        &[("dedicated", Mode::Dedicated), ("combined", Mode::Combined)];
}

/// Id of the first dedicated controller; brokers count from 1.
pub const FIRST_CONTROLLER: i32 = 100;

impl ClusterPlan {
    /// The latency of its slowest links.
    #[must_use]
    pub fn slowest_latency(&self) -> Distribution {
        self.client_latency
            .filter(|own| own.max() > self.network.latency.max())
            .unwrap_or(self.network.latency)
    }

    /// Ids of the controllers, ascending; of brokers too, in combined mode.
    pub fn controller_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = match self.mode {
            Mode::Dedicated => FIRST_CONTROLLER,
            Mode::Combined => 1,
        };
        (first..first + i32::from(self.controllers)).map(NodeId)
    }

    /// The controller that `controller N` names: by its node id, or by its place from 1.
    #[must_use]
    pub fn controller(&self, number: i32) -> Option<NodeId> {
        (1..)
            .zip(self.controller_ids())
            .find(|(place, id)| *place == number || id.0 == number)
            .map(|(_, id)| id)
    }

    /// Ids of the brokers, ascending.
    pub fn broker_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=i32::from(self.brokers)).map(NodeId)
    }
}

/// What a power loss leaves of bytes that were written but not synced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnPowerLoss {
    /// All of them: a battery, or luck.
    KeepAll,
    /// None of them: each file ends where it was synced.
    UnsyncedSuffix,
    /// A prefix that may end in the middle of a record batch.
    TornLastBatch,
    /// Any part of them, not only a prefix.
    RandomSubset,
}

impl OnPowerLoss {
    /// Each with its name in scenario files.
    pub const NAMED: &'static [(&'static str, OnPowerLoss)] = &[
        ("keep-all", OnPowerLoss::KeepAll),
        ("unsynced-suffix", OnPowerLoss::UnsyncedSuffix),
        ("torn-last-batch", OnPowerLoss::TornLastBatch),
        ("random-subset", OnPowerLoss::RandomSubset),
    ];
}

/// One topic.
#[derive(Clone, PartialEq, Debug)]
pub struct TopicPlan {
    /// Its name.
    pub name: TopicName,
    /// Number of partitions.
    pub partitions: i32,
    /// Replicas of each partition.
    pub replication: i16,
    /// The replicas of each partition, the preferred leader first. Empty if the controller places them.
    pub replicas: Vec<Vec<NodeId>>,
    /// The bytes that one copy of all its partitions holds before the load begins.
    pub data: Option<u64>,
    /// Its own settings as given.
    pub properties: Properties,
    /// The settings in force: its own over the cluster's.
    pub config: TopicConfig,
}

impl TopicPlan {
    /// Whether some of its replicas are copied only at the brokers' throttled rate while they are out of sync.
    pub fn is_throttled(&self) -> bool {
        [LEADER_THROTTLED, FOLLOWER_THROTTLED].iter().any(|name| self.properties.contains_key(*name))
    }
}

/// One Kafka setting in force.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setting {
    /// The table it belongs to: `cluster`, `topic.orders`, `producer.checkout`, `consumer.audit`.
    pub table: String,
    /// Kafka's name.
    pub name: &'static str,
    /// The value in force.
    pub value: String,
    /// What it is without this scenario.
    pub default: &'static str,
    /// Where the value comes from.
    pub origin: Origin,
}

/// Where a value comes from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Origin {
    /// Kafka's default, or the only value this engine has.
    Default,
    /// This line of the scenario, from 1.
    File {
        /// The line.
        line: usize,
    },
    /// An axis of the matrix.
    Matrix {
        /// The axis.
        axis: String,
        /// Line of the value, from 1.
        line: usize,
    },
    /// The default of a client library or a framework.
    Library {
        /// Its name.
        by: &'static str,
        /// The line that shows that it is used, from 1.
        line: usize,
    },
    /// The default of a placeholder in a settings file.
    Placeholder {
        /// Its variable.
        variable: String,
        /// The line, from 1.
        line: usize,
    },
    /// A topic that inherits the cluster's setting of this name.
    Cluster {
        /// The broker setting.
        name: &'static str,
    },
}
