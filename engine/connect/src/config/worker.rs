//! The settings of a worker.

use tribunal_engine::client::{ClientSecurity, NewTopic, Security};
use tribunal_engine::config::{Properties, Scope};
use tribunal_engine::time::Duration;

use super::unsupported::{DISTRIBUTED, REST};
use super::{Settings, log_without_effect};
use crate::{Converter, Error};

/// Where source offsets are stored.
#[derive(Clone, PartialEq, Debug)]
pub enum OffsetStorage {
    /// `offset.storage.file.filename`, on the platform's disk.
    File(String),
    /// `offset.storage.topic`, as it is created if it does not exist.
    Topic(NewTopic),
}

/// The settings of a worker.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct WorkerConfig {
    /// `bootstrap.servers`.
    pub bootstrap_servers: String,
    /// TLS and SASL for the topic of offsets.
    pub own_security: Security,
    /// The same for connectors, with the settings that have the prefix of each client.
    pub security: ClientSecurity,
    /// `key.converter`.
    pub key_converter: Converter,
    /// `value.converter`.
    pub value_converter: Converter,
    /// Where source offsets are stored.
    pub offsets: OffsetStorage,
    /// `offset.flush.interval.ms`.
    pub flush_interval: Duration,
    /// `offset.flush.timeout.ms`.
    pub flush_timeout: Duration,
    /// `task.shutdown.graceful.timeout.ms`.
    pub shutdown_timeout: Duration,
    /// `topic.creation.enable`.
    pub creates_topics: bool,
    /// The settings of producers: Kafka Connect's defaults, and those with the prefix `producer.`.
    pub producer: Properties,
    /// Likewise for the consumers of sinks.
    pub consumer: Properties,
}

/// As in Kafka Connect: a record is retried without limit, and one request at a time keeps the order.
const PRODUCER: [(&str, &str); 5] = [
    ("acks", "all"),
    ("enable.idempotence", "false"),
    ("max.in.flight.requests.per.connection", "1"),
    ("delivery.timeout.ms", "2147483647"),
    ("max.block.ms", "9223372036854775807"),
];
/// Unlike Kafka Connect's, a sink does not write the records of aborted transactions.
const CONSUMER: [(&str, &str); 3] = [
    ("enable.auto.commit", "false"),
    ("auto.offset.reset", "earliest"),
    ("isolation.level", "read_committed"),
];
/// Settings of Kafka's worker that only concern its own clients, caches and metrics.
const WITHOUT_EFFECT: &[&str] = &[
    "admin.client.id",
    "admin.request.timeout.ms",
    "admin.retries",
    "admin.retry.*",
    "client.dns.lookup",
    "client.id",
    "connections.max.idle.ms",
    "internal.key.converter*",
    "internal.value.converter*",
    "metadata.*",
    "metric.reporters",
    "metrics.*",
    "receive.buffer.bytes",
    "reconnect.backoff.*",
    "request.timeout.ms",
    "retry.backoff.*",
    "send.buffer.bytes",
    "topic.tracking.*",
];

impl WorkerConfig {
    /// Reads a worker's settings.
    ///
    /// # Errors
    /// [`Error::Config`] with every setting that is missing, invalid or not supported.
    pub fn new(mut settings: Settings) -> Result<WorkerConfig, Error> {
        // The connectors are built in, so nothing has to be found.
        settings.take("plugin.path");
        settings.take("plugin.discovery");
        settings.only("exactly.once.source.support", &["disabled"], ": sources write at least once");
        settings.only("connector.client.config.override.policy", &["All"], "");
        let own_security = settings.security("", &Security::default());
        let [admin, producer, consumer] =
            ["admin.", "producer.", "consumer."].map(|prefix| settings.security(prefix, &own_security));
        let mut converter = |name: &str| {
            converter(&mut settings, name).unwrap_or_else(|| {
                settings.problem(format!(
                    "`{name}` is missing; set it to {}",
                    Converter::Json { schemas: true }.class()
                ));
                Converter::Bytes
            })
        };
        let (key_converter, value_converter) = (converter("key.converter"), converter("value.converter"));
        header_converter(&mut settings);
        let mut client = |defaults: &[(&str, &str)], prefix: &str, scope: Scope| -> Properties {
            let defaults = defaults.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            defaults.chain(settings.prefixed(prefix, scope)).collect()
        };
        let config = WorkerConfig {
            own_security,
            security: ClientSecurity { admin, producer, consumer },
            key_converter,
            value_converter,
            producer: client(&PRODUCER, "producer.", Scope::Producer),
            consumer: client(&CONSUMER, "consumer.", Scope::Consumer),
            bootstrap_servers: settings.text("bootstrap.servers", "localhost:9092"),
            offsets: offset_storage(&mut settings),
            flush_interval: settings.millis("offset.flush.interval.ms", 60_000),
            flush_timeout: settings.millis("offset.flush.timeout.ms", 5_000),
            shutdown_timeout: settings.millis("task.shutdown.graceful.timeout.ms", 5_000),
            creates_topics: settings.boolean("topic.creation.enable", true),
        };
        [WITHOUT_EFFECT, DISTRIBUTED, REST].into_iter().for_each(|names| settings.without_effect(names));
        log_without_effect("the worker", &settings.finish()?);
        Ok(config)
    }
}

fn offset_storage(settings: &mut Settings) -> OffsetStorage {
    let partitions = settings.number("offset.storage.partitions", 25, -1..=i32::MAX);
    let replicas = settings.number("offset.storage.replication.factor", 3, -1..=i16::MAX);
    let mut given = |name: &str| settings.take(name).filter(|value| !value.is_empty());
    match (given("offset.storage.file.filename"), given("offset.storage.topic")) {
        (Some(file), None) => OffsetStorage::File(file),
        (None, Some(name)) => {
            settings.topic("offset.storage.topic", &name);
            let mut topic = NewTopic::new(&name, partitions, replicas);
            let own = settings.prefixed("offset.storage.", Scope::Topic);
            topic.configs = own.into_iter().map(|(name, value)| (name, Some(value))).collect();
            topic.configs.insert("cleanup.policy".to_owned(), Some("compact".to_owned()));
            OffsetStorage::Topic(topic)
        }
        _ => {
            settings
                .problem("set either `offset.storage.file.filename` or `offset.storage.topic`".to_owned());
            OffsetStorage::File(String::new())
        }
    }
}

/// Whether a setting names this class, in full or by one of Kafka's aliases.
#[must_use]
pub fn is_class(given: &str, class: &str, suffix: &str) -> bool {
    let simple = class.rsplit('.').next().unwrap_or(class);
    [class, simple, simple.strip_suffix(suffix).unwrap_or(simple)].contains(&given)
}

/// Takes `key.converter` or `value.converter`, with its own settings.
pub(super) fn converter(settings: &mut Settings, name: &str) -> Option<Converter> {
    let schemas = settings.boolean(&format!("{name}.schemas.enable"), true);
    settings.without_effect(&[&format!("{name}.schemas.cache.size")]);
    // A null always stays null.
    settings.boolean(&format!("{name}.replace.null.with.default"), true);
    settings.only(&format!("{name}.decimal.format"), &["BASE64"], "");
    settings.only(&format!("{name}.converter.encoding"), &["UTF-8", "UTF8"], "");
    let given = settings.take(name)?;
    let known = [Converter::Json { schemas }, Converter::String, Converter::Bytes];
    Some(known.into_iter().find(|converter| is_class(&given, converter.class(), "Converter")).unwrap_or_else(
        || {
            settings.invalid(
                name,
                &given,
                "the converters are JsonConverter, StringConverter and ByteArrayConverter",
            );
            Converter::Bytes
        },
    ))
}

pub(super) fn header_converter(settings: &mut Settings) {
    settings.only("header.converter", &["org.apache.kafka.connect.storage.SimpleHeaderConverter"], "");
}
