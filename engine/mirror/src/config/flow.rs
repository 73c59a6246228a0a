//! The settings of one flow, and the names and topics that follow from them.

use std::fmt;

use tribunal_connect::config::{OffsetStorage, is_class};
use tribunal_connect::{Converter, Error, Settings, WorkerConfig};
use tribunal_engine::client::NewTopic;
use tribunal_engine::config::{ConsumerConfig, ProducerConfig, Properties, Scope};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use super::filter::Lists;
use super::{Filter, unused};
use crate::Policy;

const TOPICS_EXCLUDED: &str = r"mm2.*\.internal, .*\.replica, __.*";
const GROUPS_EXCLUDED: &str = "console-consumer-.*, connect-.*, __.*";
const SETTINGS_EXCLUDED: &str = "follower\\.replication\\.throttled\\.replicas, leader\\.replication\\.throttled\\.replicas, \
    message\\.timestamp\\.difference\\.max\\.ms, message\\.timestamp\\.type, unclean\\.leader\\.election\\.enable, min\\.insync\\.replicas";
/// What the Connect worker of a flow reads, besides the settings of its producer.
const OF_WORKER: [&str; 6] = [
    "offset.flush.interval.ms",
    "offset.flush.timeout.ms",
    "offset.storage.topic",
    "offset.storage.partitions",
    "offset.storage.replication.factor",
    "task.shutdown.graceful.timeout.ms",
];

/// The settings of one direction between two clusters. An interval is `None` if its task is disabled.
#[derive(Clone, PartialEq, Debug)]
pub struct FlowConfig {
    /// The alias of the cluster that is read.
    pub source: String,
    /// The alias of the cluster that is written.
    pub target: String,
    /// `enabled`. Otherwise the flow only writes heartbeats.
    pub is_enabled: bool,
    /// `replication.policy.*`.
    pub policy: Policy,
    /// `topics` and `topics.exclude`.
    pub topics: Filter,
    /// `groups` and `groups.exclude`.
    pub groups: Filter,
    /// `config.properties.exclude`.
    pub settings: Filter,
    /// `use.defaults.from=source`.
    pub copies_defaults: bool,
    /// `replication.factor`.
    pub replication: i16,
    /// `refresh.topics.interval.seconds`.
    pub refresh_topics: Option<Duration>,
    /// `refresh.groups.interval.seconds`.
    pub refresh_groups: Option<Duration>,
    /// `sync.topic.configs.interval.seconds`.
    pub sync_settings: Option<Duration>,
    /// `emit.checkpoints.interval.seconds`.
    pub checkpoints: Option<Duration>,
    /// `sync.group.offsets.interval.seconds`.
    pub sync_groups: Option<Duration>,
    /// `emit.heartbeats.interval.seconds`.
    pub heartbeats: Option<Duration>,
    /// `heartbeats.replication.enabled`.
    pub mirrors_heartbeats: bool,
    /// `emit.offset-syncs.enabled`.
    pub emits_syncs: bool,
    /// `offset-syncs.topic.location=target`.
    pub syncs_at_target: bool,
    /// `offset.lag.max`.
    pub offset_lag_max: i64,
    /// `on.source.loss=fail`.
    pub fails_on_loss: bool,
    /// The consumer's `auto.offset.reset=latest`, which applies only to a partition without a stored offset.
    pub starts_at_end: bool,
    /// The settings of the consumer that reads the source.
    pub consumer: Properties,
    /// The worker that writes to the target, with the settings of its producer.
    pub worker: WorkerConfig,
    /// The settings that were given and have no effect.
    pub(super) without_effect: Vec<String>,
    /// It has MirrorMaker's defaults also where they are not safe, because a scenario predicts that program.
    pub(crate) predicts_mirrormaker: bool,
    /// The replication factors of the topics with offset syncs, checkpoints and heartbeats.
    own_replication: [i16; 3],
    /// The topics that the opposite flow would copy back under the same name.
    pub(super) copied_back: Option<Filter>,
}

impl fmt::Display for FlowConfig {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}->{}", self.source, self.target)
    }
}

/// Takes `NAME.enabled` and `NAME.interval.seconds`. As in MirrorMaker, a negative interval disables the task.
fn interval(settings: &mut Settings, name: &str, is_enabled: bool, default: i64) -> Option<Duration> {
    let is_enabled = settings.boolean(&format!("{name}.enabled"), is_enabled);
    let key = format!("{name}.interval.seconds");
    let seconds = settings.number(&key, default, -1..=i64::from(i32::MAX));
    if seconds == 0 {
        settings.invalid(&key, "0", "the shortest interval is 1");
    }
    u64::try_from(seconds).ok().filter(|_| is_enabled).map(Duration::from_secs)
}

fn policy(settings: &mut Settings) -> Policy {
    const NAME: &str = "replication.policy.class";
    let class = settings.text(NAME, "DefaultReplicationPolicy");
    let is = |name: &str| {
        is_class(&class, &format!("org.apache.kafka.connect.mirror.{name}ReplicationPolicy"), "")
    };
    if !is("Default") && !is("Identity") {
        settings.invalid(
            NAME,
            &class,
            "the policies are DefaultReplicationPolicy and IdentityReplicationPolicy",
        );
    }
    let mut separator = settings.text("replication.policy.separator", ".");
    if TopicName::check(&format!("a{separator}")).is_err() || separator.is_empty() {
        let advice = "use letters, digits, `.`, `_` or `-`. To keep the names of topics, use IdentityReplicationPolicy";
        settings.invalid("replication.policy.separator", &separator, advice);
        ".".clone_into(&mut separator);
    }
    let separates_internal = settings.boolean("replication.policy.internal.topic.separator.enabled", true);
    Policy { is_identity: is("Identity"), separator, separates_internal }
}

/// Takes the settings of a client with each of its prefixes; a later one wins.
fn client(settings: &mut Settings, prefixes: &[&str], scope: Scope) -> Properties {
    prefixes.iter().flat_map(|prefix| settings.prefixed(prefix, scope)).collect()
}

fn worker(settings: &mut Settings, source: &str) -> Result<WorkerConfig, Error> {
    let bytes = Converter::Bytes.class();
    let mut given =
        Properties::from([("offset.storage.topic".to_owned(), format!("mm2-offsets.{source}.internal"))]);
    for name in ["key.converter", "value.converter", "header.converter"] {
        settings.only(name, &[bytes], ": records are copied unchanged");
    }
    given.extend(["key.converter", "value.converter"].map(|name| (name.to_owned(), bytes.to_owned())));
    let of_offsets = settings.prefixed("offset.storage.", Scope::Topic);
    given.extend(of_offsets.into_iter().map(|(name, value)| (format!("offset.storage.{name}"), value)));
    given.extend(OF_WORKER.iter().filter_map(|name| Some(((*name).to_owned(), settings.take(name)?))));
    let producer =
        client(settings, &["producer.", "target.producer.", "producer.override."], Scope::Producer);
    given.extend(producer.into_iter().map(|(name, value)| (format!("producer.{name}"), value)));
    let worker = WorkerConfig::new(given.into_iter().collect())?;
    let errors = ProducerConfig::from_properties(&worker.producer).err().into_iter().flatten();
    errors.for_each(|error| settings.problem(format!("the producer: {error}")));
    if worker.producer.contains_key("transactional.id") {
        settings.problem(
            "the producer's `transactional.id` is not supported: records are mirrored at least once"
                .to_owned(),
        );
    }
    Ok(worker)
}

impl FlowConfig {
    /// Reads the settings of a flow in a scenario, which have no prefix of a cluster or of the flow. It has all of MirrorMaker's
    /// defaults, such as `read_uncommitted`.
    ///
    /// # Errors
    /// [`Error::Config`] with every setting that is invalid or not supported.
    pub fn of_scenario(source: &str, target: &str, settings: Settings) -> Result<FlowConfig, Error> {
        FlowConfig::new([source, target], settings, &mut Lists::default(), true)
    }

    pub(super) fn new(
        [source, target]: [&str; 2],
        mut settings: Settings,
        lists: &mut Lists,
        predicts_mirrormaker: bool,
    ) -> Result<FlowConfig, Error> {
        let given = &mut settings;
        unused::take(given);
        let mut consumer = client(given, &["consumer.", "source.consumer."], Scope::Consumer);
        if !predicts_mirrormaker {
            unused::take_of_file(given);
            // The copy of an aborted record would be an ordinary record.
            consumer.entry("isolation.level".into()).or_insert_with(|| "read_committed".into());
        }
        // A position that is out of range must be reported, not reset.
        let starts_at_end =
            consumer.insert("auto.offset.reset".into(), "none".into()).is_some_and(|reset| reset == "latest");
        consumer.insert("enable.auto.commit".into(), "false".into());
        consumer.remove("group.id");
        let errors = ConsumerConfig::from_properties(&consumer).err().into_iter().flatten();
        errors.for_each(|error| given.problem(format!("the consumer: {error}")));
        let mut factor = |name: &str, default: i16| {
            let factor = given.number(name, default, -1..=i16::MAX);
            if factor == 0 {
                given.invalid(name, "0", "expected at least 1, or -1 for the brokers' default");
            }
            factor
        };
        let config = FlowConfig {
            source: source.to_owned(),
            target: target.to_owned(),
            replication: factor("replication.factor", 2),
            own_replication: ["offset-syncs", "checkpoints", "heartbeats"]
                .map(|topic| factor(&format!("{topic}.topic.replication.factor"), 3)),
            is_enabled: given.boolean("enabled", false),
            policy: policy(given),
            topics: lists.filter(given, "topics", true, TOPICS_EXCLUDED),
            groups: lists.filter(given, "groups", true, GROUPS_EXCLUDED),
            settings: lists.filter(given, "config.properties", false, SETTINGS_EXCLUDED),
            copies_defaults: given.choice("use.defaults.from", false, &[("source", true), ("target", false)]),
            refresh_topics: interval(given, "refresh.topics", true, 600),
            refresh_groups: interval(given, "refresh.groups", true, 600),
            sync_settings: interval(given, "sync.topic.configs", true, 600),
            checkpoints: interval(given, "emit.checkpoints", true, 60),
            sync_groups: interval(given, "sync.group.offsets", false, 60),
            heartbeats: interval(given, "emit.heartbeats", true, 1),
            mirrors_heartbeats: given.boolean("heartbeats.replication.enabled", true),
            emits_syncs: given.boolean("emit.offset-syncs.enabled", true),
            syncs_at_target: given.choice(
                "offset-syncs.topic.location",
                false,
                &[("source", false), ("target", true)],
            ),
            offset_lag_max: given.number("offset.lag.max", 100, 0..=i64::MAX),
            fails_on_loss: given.choice("on.source.loss", true, &[("fail", true), ("continue", false)]),
            starts_at_end,
            consumer,
            worker: worker(given, source)?,
            without_effect: Vec::new(),
            predicts_mirrormaker,
            copied_back: None,
        };
        config.check(given);
        settings.finish().map(|without_effect| FlowConfig { without_effect, ..config })
    }

    fn check(&self, settings: &mut Settings) {
        let separator = &self.policy.separator;
        for alias in [&self.source, &self.target].into_iter().filter(|alias| alias.contains(separator)) {
            settings.problem(format!(
                "the alias `{alias}` contains replication.policy.separator `{separator}`, so the name of a topic would not tell where it \
                 comes from; change one of them"
            ));
        }
        if self.is_enabled && self.checkpoints.is_some() && !self.emits_syncs {
            settings
                .problem("checkpoints need offset syncs; also set emit.checkpoints.enabled=false".to_owned());
        }
        if self.is_enabled && self.sync_groups.is_some() && self.checkpoints.is_none() {
            settings.problem(
                "sync.group.offsets.enabled needs checkpoints; set emit.checkpoints.enabled=true".to_owned(),
            );
        }
    }

    /// Whether it copies this topic of the source.
    #[must_use]
    pub fn mirrors(&self, topic: &TopicName) -> bool {
        let (policy, topic) = (&self.policy, topic.as_str());
        self.is_enabled
            && (self.topics.accepts(topic) || self.mirrors_heartbeats && policy.is_heartbeats(topic))
            && !policy.is_internal(topic)
            && !policy.comes_from(topic, &self.target)
    }

    /// The problem, if the opposite flow would copy this topic back for ever.
    pub(crate) fn loop_of(&self, topic: &TopicName) -> Option<String> {
        let is_back =
            self.copied_back.as_ref()?.accepts(topic.as_str()) && !self.policy.is_heartbeats(topic.as_str());
        is_back.then(|| {
            format!(
                "the topic {topic} would be copied back and forth for ever, because IdentityReplicationPolicy keeps its name. Exclude it \
                 from the `topics` of one direction"
            )
        })
    }

    /// Why it does not copy a topic that `topics` names.
    pub(crate) fn exclusion_of(&self, topic: &str) -> Option<&'static str> {
        if self.policy.is_internal(topic) {
            Some("it is an internal topic of Kafka or of a mirror")
        } else {
            (!self.topics.accepts(topic)).then_some("it matches topics.exclude")
        }
    }

    /// The name of a topic in the target.
    #[must_use]
    pub fn remote(&self, topic: &TopicName) -> TopicName {
        self.policy.remote(&self.source, topic)
    }

    pub(crate) fn syncs_topic(&self) -> TopicName {
        self.policy.offset_syncs(if self.syncs_at_target { &self.source } else { &self.target })
    }

    pub(crate) fn checkpoints_topic(&self) -> TopicName {
        self.policy.checkpoints(&self.source)
    }

    /// The topic of the source offsets, as it is created in the target.
    #[must_use]
    pub fn new_offsets_topic(&self) -> Option<&NewTopic> {
        match &self.worker.offsets {
            OffsetStorage::Topic(topic) => Some(topic),
            OffsetStorage::File(_) => None,
        }
    }

    /// The topic of the offset syncs, as it is created.
    #[must_use]
    pub fn new_syncs_topic(&self) -> NewTopic {
        compacted(self.syncs_topic().as_str(), self.own_replication[0])
    }

    /// The topic of the checkpoints, as it is created in the target.
    #[must_use]
    pub fn new_checkpoints_topic(&self) -> NewTopic {
        compacted(self.checkpoints_topic().as_str(), self.own_replication[1])
    }

    /// The topic of the heartbeats, as it is created in the target.
    #[must_use]
    pub fn new_heartbeats_topic(&self) -> NewTopic {
        compacted(Policy::HEARTBEATS, self.own_replication[2])
    }
}

fn compacted(name: &str, replication: i16) -> NewTopic {
    let mut topic = NewTopic::new(name, 1, replication);
    topic.configs.insert("cleanup.policy".to_owned(), Some("compact".to_owned()));
    topic
}
