//! The settings that the worker reads for every connector, whatever its class.

use tribunal_engine::client::{ClientSecurity, NewTopic};
use tribunal_engine::config::{ConfigError, ConsumerConfig, ProducerConfig, Properties, Scope};
use tribunal_engine::id::TopicName;

use super::worker::{converter, header_converter};
use super::{Settings, WorkerConfig};
use crate::Converter;

/// What happens to a record that cannot be converted or written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ErrorHandling {
    /// `errors.tolerance=all`: it is skipped. Otherwise the connector stops.
    pub tolerates: bool,
    /// `errors.log.enable`.
    pub logs: bool,
    /// `errors.log.include.messages`.
    pub logs_records: bool,
}

/// What sources and sinks have in common.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct ConnectorConfig {
    /// `name`. Offsets are stored under it.
    pub name: String,
    /// Its `key.converter`, or the worker's.
    pub key_converter: Converter,
    /// Its `value.converter`, or the worker's.
    pub value_converter: Converter,
    /// `errors.*`.
    pub errors: ErrorHandling,
    /// The worker's producer settings with `producer.override.*`.
    pub producer: Properties,
    /// The worker's TLS and SASL, with `producer.override.*` and `consumer.override.*`.
    pub security: ClientSecurity,
}

impl ConnectorConfig {
    fn new(worker: &WorkerConfig, settings: &mut Settings) -> ConnectorConfig {
        // A maximum: each connector has one task.
        settings.number("tasks.max", 1, 1..=i32::MAX);
        settings.without_effect(&["tasks.max.enforce", "config.action.reload"]);
        settings.only("transforms", &[""], ": there are no transformations");
        settings.only("predicates", &[""], ": there are no transformations");
        // They apply to converters that can fail temporarily, and ours cannot.
        settings.number("errors.retry.timeout", 0, -1..=i64::MAX);
        settings.millis("errors.retry.delay.max.ms", 60_000);
        header_converter(settings);
        let mut producer = worker.producer.clone();
        producer.extend(settings.prefixed("producer.override.", Scope::Producer));
        if producer.contains_key("transactional.id") {
            settings.problem(
                "the producer's `transactional.id` is not supported: sources write at least once".to_owned(),
            );
        }
        note("producer", ProducerConfig::from_properties(&producer).err(), settings);
        ConnectorConfig {
            name: settings.required("name"),
            key_converter: converter(settings, "key.converter").unwrap_or(worker.key_converter),
            value_converter: converter(settings, "value.converter").unwrap_or(worker.value_converter),
            errors: ErrorHandling {
                tolerates: settings.choice("errors.tolerance", false, &[("none", false), ("all", true)]),
                logs: settings.boolean("errors.log.enable", false),
                logs_records: settings.boolean("errors.log.include.messages", false),
            },
            producer,
            security: ClientSecurity {
                admin: worker.security.admin.clone(),
                producer: settings.security("producer.override.", &worker.security.producer),
                consumer: settings.security("consumer.override.", &worker.security.consumer),
            },
        }
    }
}

fn note(client: &str, errors: Option<Vec<ConfigError>>, settings: &mut Settings) {
    errors.into_iter().flatten().for_each(|error| settings.problem(format!("the {client}: {error}")));
}

/// The settings of a source connector.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct SourceConfig {
    /// What every connector has.
    pub connector: ConnectorConfig,
    /// `topic.creation.default.*`: how a missing topic is created, but for its name.
    pub new_topic: NewTopic,
}

impl SourceConfig {
    /// Takes them from a connector's settings.
    pub fn new(worker: &WorkerConfig, settings: &mut Settings) -> SourceConfig {
        settings.only("exactly.once.support", &["requested"], ": sources write at least once");
        let partitions = settings.number("topic.creation.default.partitions", -1, -1..=i32::MAX);
        let replicas = settings.number("topic.creation.default.replication.factor", -1, -1..=i16::MAX);
        let mut new_topic = NewTopic::new("", partitions, replicas);
        let own = settings.prefixed("topic.creation.default.", Scope::Topic);
        new_topic.configs = own.into_iter().map(|(name, value)| (name, Some(value))).collect();
        SourceConfig { connector: ConnectorConfig::new(worker, settings), new_topic }
    }
}

/// The settings of a sink connector.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct SinkConfig {
    /// What every connector has.
    pub connector: ConnectorConfig,
    /// `topics`.
    pub topics: Vec<TopicName>,
    /// The worker's consumer settings with `consumer.override.*`, and the group `connect-NAME`.
    pub consumer: Properties,
    /// `errors.deadletterqueue.topic.name`, as it is created if it does not exist.
    pub dead_letters: Option<NewTopic>,
    /// `errors.deadletterqueue.context.headers.enable`.
    pub context_headers: bool,
}

impl SinkConfig {
    /// Takes them from a connector's settings.
    pub fn new(worker: &WorkerConfig, settings: &mut Settings) -> SinkConfig {
        let connector = ConnectorConfig::new(worker, settings);
        let topics: Vec<TopicName> =
            settings.list("topics", "").iter().map(|name| settings.topic("topics", name)).collect();
        if topics.is_empty() {
            settings.problem("`topics` is missing".to_owned());
        }
        let mut consumer = worker.consumer.clone();
        consumer.extend(settings.prefixed("consumer.override.", Scope::Consumer));
        consumer.entry("group.id".to_owned()).or_insert_with(|| format!("connect-{}", connector.name));
        let checked = ConsumerConfig::from_properties(&consumer);
        if consumer.get("enable.auto.commit").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            settings.problem(
                "the consumer's `enable.auto.commit` must be false: offsets are committed after a flush"
                    .to_owned(),
            );
        }
        note("consumer", checked.err(), settings);
        let name = settings.text("errors.deadletterqueue.topic.name", "");
        if topics.contains(&settings.topic("errors.deadletterqueue.topic.name", &name)) {
            settings.invalid("errors.deadletterqueue.topic.name", &name, "it must not be one of `topics`");
        }
        let replicas = settings.number("errors.deadletterqueue.topic.replication.factor", 3, -1..=i16::MAX);
        SinkConfig {
            connector,
            topics,
            consumer,
            dead_letters: (!name.is_empty()).then(|| NewTopic::new(&name, 1, replicas)),
            context_headers: settings.boolean("errors.deadletterqueue.context.headers.enable", false),
        }
    }
}
