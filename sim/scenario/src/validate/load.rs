//! `[producer.X]`, `[consumer.X]`, `[stream.X]` and `[connector.X]`, over the topics.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::config::{ConsumerConfig, ProducerConfig, Scope};
use tribunal_engine::id::TopicName;
use tribunal_settings::Version;

use super::sites::SITE;
use super::{
    Marks, check_name, connector, content, database, group, keys, rate, stream, topic, transaction, version,
};
use crate::diagnostic::{Sink, TextProblem, suggest};
use crate::limits::{CLIENTS_MAX, VALUE_SIZE_MAX};
use crate::plan::{
    Client, ClusterPlan, Commit, ConnectorPlan, ConsumerPlan, ProducerPlan, Setting, StreamPlan, TopicPlan,
    mean_value_bytes,
};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::settings::{Given, PROPERTIES, PROPERTIES_FILE, config_key};
use crate::tree::{Entry, Node, Table, shorten};
use crate::units::SizeRange;
use crate::{codes, counted, units};

pub(super) const PRODUCER: &TableKeys = &TableKeys::new(
    "producer",
    "`[producer.NAME]`",
    &[
        Key::new("topic", Type::Names("string, or list of strings"), "Topic to produce to").required()
.note("With several topics, each gets its own instances: see [similar tables](../scenario-format.md#similar-tables)."),
        Key::new("count", Type::Integer(1, CLIENTS_MAX), "Number of producer instances").default("1"),
        Key::new(
            "rate",
            Type::RateOrSteps(rate::RATE_STEP),
            "Rate of each instance: \"50/s\", \"5MB/s\", \"unlimited\", or a list of steps",
        )
        .required()
        .note("See [rates](../scenario-format.md#rates)."),
        Key::new(
            "keys",
            Type::CountOrTable(keys::KEYS),
            "Number of distinct keys; 0 for records without a key",
        )
        .default("0")
        .note(
            "They are uniformly distributed. For hot keys, write `{ distinct = 5000, skew = \"zipf \
                 1.1\" }`.",
        ),
        Key::new("value-size", Type::Text("size or range"), "Size of a record's value: \"100B\", or a range")
            .default("\"100B\""),
        Key::new(
            "compresses-to",
            Type::PERCENTAGE,
            "Compressed size of a value, as a percentage of the original: \"30%\"",
        )
        .otherwise("almost zero")
        .note("It applies with a `compression.type`."),
        Key::new("tombstones", Type::PERCENTAGE, "Percentage of records with a null value: \"10%\"")
            .default("\"0%\"")
            .note("It requires `keys`."),
        Key::new("headers", Type::Headers, "Headers of every record: { source = \"shop\" }"),
        Key::new(
            "time",
            Type::Table(content::TIME),
            "Event times before the send: { out-of-order = \"20%\", by = \"0s..3s\" }",
        )
        .otherwise("the time of the send"),
        Key::new(
            "transaction",
            Type::Table(transaction::TRANSACTION),
            "Makes the producer transactional: { records = \"1..10\", abort = \"10%\" }",
        )
        .note("Setting a `transactional.id` also does."),
        Key::new("quota", Type::BYTE_RATE, "Produce quota per client and broker: \"200kB/s\"")
            .note("See [client quotas](../scenario-format.md#client-quotas)."),
        Key::new(
            "rack",
            Type::Names("string, or list of strings"),
            "The rack of its instances, or a list in which they are placed in turn",
        )
        .note("See [racks](../scenario-format.md#racks)."),
        SITE,
        version::CLIENT,
        PROPERTIES_FILE,
        PROPERTIES,
        config_key(Some(Scope::Producer)),
    ],
);

pub(super) const CONSUMER: &TableKeys = &TableKeys::new(
    "consumer",
    "`[consumer.NAME]`",
    &[
        Key::new("topics", Type::Texts, "Topics to consume").required(),
        counted::CONSUMER_COUNT,
        counted::CONSUMER_NAMES,
        counted::DIVIDE_TOPICS,
        Key::new(
            "members",
            Type::Integer(1, CLIENTS_MAX),
            "Makes it a consumer group with this number of members",
        )
        .otherwise("no group")
        .note("`work`, `commit`, `group` and `to` require it."),
        Key::new("work", Type::Distribution, "Processing time per record").default("\"0s\""),
        Key::new(
            "commit",
            Type::Word(|| Commit::NAMED.iter().map(|(name, _)| *name).collect()),
            "When offsets are committed",
        )
        .default("\"after-processing\"")
        .note(
            "[Consumers](../scenario-format.md#consumers) explains each value. Without this key, a \
                 given `enable.auto.commit` applies.",
        ),
        Key::new("group", Type::TEXT, "Group id; defaults to the name of the table")
            .otherwise("the table's name")
            .note("Without this key, a given `group.id` applies."),
        Key::new(
            "to",
            Type::TextOrTable(transaction::TO),
            "Topic to which members write one output record per input record",
        )
        .otherwise("no output"),
        Key::new("quota", Type::BYTE_RATE, "Fetch quota per client and broker: \"1MB/s\"")
            .note("See [client quotas](../scenario-format.md#client-quotas)."),
        Key::new(
            "rack",
            Type::Names("string, or list of strings"),
            "The rack of its members, or a list in which they are placed in turn",
        )
        .note("See [racks](../scenario-format.md#racks)."),
        SITE,
        version::CLIENT,
        PROPERTIES_FILE,
        PROPERTIES,
        config_key(Some(Scope::Consumer)),
    ],
);

/// Size of a record's value if the scenario says nothing.
const VALUE_SIZE_DEFAULT: SizeRange = SizeRange { min: 100, max: 100 };

/// What is produced and read, and every name that was defined, right or wrong.
#[derive(Clone, Debug, Default)]
pub(super) struct Load {
    pub(super) topics: Vec<TopicPlan>,
    pub(super) producers: Vec<ProducerPlan>,
    pub(super) consumers: Vec<ConsumerPlan>,
    pub(super) streams: Vec<StreamPlan>,
    pub(super) connectors: Vec<ConnectorPlan>,
    pub(super) topic_names: Vec<String>,
    /// The kind and the name of each table of clients, and of each database.
    pub(super) client_names: Vec<(&'static str, String)>,
    /// Those of the whole file, like the mirrors.
    pub(super) site_names: Vec<String>,
    pub(super) mirror_names: Vec<String>,
}

impl Load {
    /// The tables of all sites.
    pub(super) fn union<'l>(loads: impl Iterator<Item = &'l Load>) -> Load {
        let add = |mut all: Load, more: Load| {
            all.topics.extend(more.topics);
            all.producers.extend(more.producers);
            all.consumers.extend(more.consumers);
            all.streams.extend(more.streams);
            all.connectors.extend(more.connectors);
            all.topic_names.extend(more.topic_names);
            all.client_names.extend(more.client_names);
            all
        };
        loads.cloned().reduce(add).unwrap_or_default()
    }

    /// Notes the name of a table of clients or of a database, before it is read.
    fn declare(&mut self, sink: &mut Sink<'_>, marks: &mut Marks, kind: &'static str, entry: &Entry) {
        check_name(sink, entry, &format!("a {kind}"));
        marks.insert(format!("{kind}.{}", entry.key), entry.key_span);
        self.client_names.push((kind, entry.key.clone()));
    }

    /// The clients whose tables could be read. Mirrors are not among them.
    pub(super) fn clients(&self) -> impl Iterator<Item = Client<'_>> {
        Client::all(&self.producers, &self.consumers, &self.streams, &self.connectors)
    }

    /// Whether a table has an error, and is left out.
    pub(super) fn lacks_tables(&self) -> bool {
        let named = self.client_names.iter().filter(|(kind, _)| *kind != "database").count();
        self.topics.len() + self.clients().count() < self.topic_names.len() + named
    }
}

pub(super) fn load(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    cluster: &Option<ClusterPlan>,
    duration: Option<Duration>,
    marks: &mut Marks,
    settings: &mut Vec<Setting>,
) -> Load {
    let mut load = Load::default();
    let java = cluster.as_ref().map(|cluster| cluster.kafka.version).unwrap_or_default();
    let [topics, producers, consumers] = ["topic", "producer", "consumer"].map(|key| top.objects(sink, key));
    load.topic_names = topics.iter().map(|entry| entry.key.clone()).collect();
    if ["topic", "database", "connector"].iter().all(|key| top.entry(key).is_none()) {
        let head = crate::diagnostic::Span::default();
        let problem =
            TextProblem::new(codes::MISSING, 0..0, "the scenario has no topic").label("`topic` is missing");
        sink.push(head, problem.help("add a table like: [topic.orders] with partitions = 1"));
    }
    for entry in topics {
        marks.insert(format!("topic.{}", entry.key), entry.key_span);
        let plan = with_section("topic", entry, |section| {
            topic::topic(sink, section, &entry.key, cluster.as_ref(), marks, settings)
        });
        load.topics.extend(plan.flatten());
    }
    for entry in producers {
        load.declare(sink, marks, "producer", entry);
        let plan = with_section("producer", entry, |section| {
            producer(sink, section, entry, &load.topic_names, duration, java, settings)
        });
        load.producers.extend(plan.flatten());
    }
    for entry in consumers {
        load.declare(sink, marks, "consumer", entry);
        let plan = with_section("consumer", entry, |section| {
            consumer(sink, section, entry, &load.topic_names, java, settings)
        });
        load.consumers.extend(plan.flatten());
    }
    let mut internal = Vec::new();
    for entry in top.objects(sink, "stream") {
        load.declare(sink, marks, "stream", entry);
        let plan = with_section("stream", entry, |section| {
            stream::stream(sink, section, &entry.key, (cluster.as_ref(), &load), settings)
        });
        if let Some((plan, topics)) = plan.flatten() {
            load.streams.push(plan);
            internal.extend(topics);
        }
    }
    load.topic_names.extend(internal.iter().map(|topic| topic.name.to_string()));
    load.topics.extend(internal);
    connectors(sink, top, cluster.as_ref(), &mut load, marks, settings);
    load
}

/// Adds the connectors, their databases, and the topics that their workers create.
fn connectors(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    cluster: Option<&ClusterPlan>,
    load: &mut Load,
    marks: &mut Marks,
    settings: &mut Vec<Setting>,
) {
    let mut databases = Vec::new();
    for entry in top.objects(sink, "database") {
        load.declare(sink, marks, "database", entry);
        databases.push((
            entry.key.clone(),
            with_section("database", entry, |section| database::workload(sink, section)).flatten(),
        ));
    }
    for entry in top.objects(sink, "connector") {
        load.declare(sink, marks, "connector", entry);
        let plan = with_section("connector", entry, |section| {
            connector::connector(
                sink,
                section,
                &entry.key,
                (cluster, &databases, &load.topic_names),
                settings,
            )
        });
        if let Some((plan, topics)) = plan.flatten() {
            load.connectors.push(plan);
            load.topic_names.extend(topics.iter().map(|topic| topic.name.to_string()));
            load.topics.extend(topics);
        }
    }
}

fn with_section<T>(kind: &str, entry: &Entry, read: impl FnOnce(&Section<'_>) -> T) -> Option<T> {
    let table: &Table = entry.node.table()?;
    let path = format!("{kind}.{}", entry.key);
    Some(read(&Section { path: &path, table, head: entry.key_span }))
}

pub(super) fn known_topic(
    sink: &mut Sink<'_>,
    node: &Node,
    name: &str,
    topics: &[String],
) -> Option<TopicName> {
    if topics.iter().any(|topic| topic == name) {
        return Some(TopicName::new(name));
    }
    let message = format!("there is no topic `{}`", shorten(name));
    let problem = TextProblem::new(codes::UNKNOWN_NAME, 0..0, message).label("unknown topic");
    sink.push(
        node.span,
        match topics {
            [] => problem.help(format!("define it: [topic.{}]", shorten(name))),
            _ => problem.help(suggest(name, topics.iter().map(String::as_str))),
        },
    );
    None
}

fn producer(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    entry: &Entry,
    topics: &[String],
    load: Option<Duration>,
    java: Version,
    settings: &mut Vec<Setting>,
) -> Option<ProducerPlan> {
    section.check_keys(sink, PRODUCER);
    for (key, line) in [("topic", "topic = \"orders\""), ("rate", "rate = \"50/s\"")] {
        if section.entry(key).is_none() {
            section.missing(sink, key, line);
        }
    }
    let topic = section.text(sink, "topic").and_then(|(name, node)| known_topic(sink, node, name, topics));
    let count = match section.entry("count") {
        Some(_) => section.integer(sink, "count", 1, CLIENTS_MAX),
        None => Some(1),
    };
    let keys = keys::keys(sink, section);
    let value_size = value_size(sink, section);
    let tombstones = content::tombstones(sink, section, keys);
    let headers = content::headers(sink, section);
    let disorder = content::disorder(sink, section);
    let value_bytes =
        value_size.zip(tombstones).map(|(sizes, tombstones)| mean_value_bytes(sizes, tombstones));
    let rate = rate::rate(sink, section, rate::Context { value_bytes, load });
    let compresses_to = match section.entry("compresses-to") {
        Some(_) => section
            .quantity(sink, "compresses-to", "a percentage", ["%", "%"], units::share)
            .map(units::millionths)
            .map(Some),
        None => Some(None),
    };
    let mut given = Given::written(sink, section, Scope::Producer);
    let transaction = transaction::transaction(sink, section, &mut given);
    let java = version::of_client(sink, section, &mut given, java);
    given.complete(sink, section, Scope::Producer);
    let quota = quota(sink, section);
    let mut table = given.table(sink, section, Scope::Producer);
    let config = match ProducerConfig::from_properties(&given.properties) {
        Ok(config) => Some(config),
        Err(errors) => {
            given.refused(sink, section, errors);
            None
        }
    };
    if let Some(config) = &config {
        // Other settings may rule it out: what is shown is what the producer does.
        for setting in table.iter_mut().filter(|setting| setting.name == "enable.idempotence") {
            setting.value = config.enable_idempotence.to_string();
        }
    }
    settings.extend(table);
    let (rate, pace) = rate?;
    Some(ProducerPlan {
        name: entry.key.clone(),
        topic: topic?,
        count: u32::try_from(count?).ok()?,
        rate,
        pace,
        keys: keys?,
        value_size: value_size?,
        compresses_to: compresses_to?,
        tombstones: tombstones?,
        headers: headers?,
        disorder: disorder?,
        java,
        properties: given.properties,
        config: config?,
        transaction: transaction?,
        quota: quota?,
    })
}

/// `quota`, if it is given.
fn quota(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Option<u64>> {
    if section.entry("quota").is_none() {
        return Some(None);
    }
    let bytes =
        section.quantity(sink, "quota", "a rate in bytes", ["kB/s", "MB/s"], units::bytes_per_second)?;
    if bytes == 0 {
        let message = format!("`{}` is out of range", section.path_of("quota"));
        let problem =
            TextProblem::new(codes::BAD_RANGE, 0..0, message).label("a zero quota blocks the client");
        sink.push(section.node("quota")?.span, problem.help("remove the quota or the client"));
        return None;
    }
    Some(Some(bytes))
}

fn value_size(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<SizeRange> {
    let Some(node) = section.node("value-size") else { return Some(VALUE_SIZE_DEFAULT) };
    let (min, max) = section
        .quantity(sink, "value-size", "a size", ["B", "KiB"], |text| units::range(text, units::size))?;
    if max > VALUE_SIZE_MAX {
        let message = format!("`{}` is out of range", section.path_of("value-size"));
        sink.push(
            node.span,
            TextProblem::new(codes::BAD_RANGE, 0..0, message).label("expected at most 64MiB"),
        );
        return None;
    }
    Some(SizeRange { min, max })
}

fn consumer(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    entry: &Entry,
    topics: &[String],
    java: Version,
    settings: &mut Vec<Setting>,
) -> Option<ConsumerPlan> {
    section.check_keys(sink, CONSUMER);
    if section.entry("topics").is_none() {
        section.missing(sink, "topics", "topics = [\"orders\"]");
    }
    let mut group = group::group(sink, section, &entry.key);
    let named = section.texts(sink, "topics");
    if named.as_ref().is_some_and(Vec::is_empty)
        && let Some(node) = section.node("topics")
    {
        let message = format!("`{}` names no topic", section.path_of("topics"));
        sink.push(node.span, TextProblem::new(codes::BAD_RANGE, 0..0, message).label("an empty list"));
    }
    // As in Kafka, a topic that is named twice is read once.
    let mut seen = BTreeSet::new();
    let found: Vec<Option<TopicName>> = named
        .unwrap_or_default()
        .into_iter()
        .filter(|(name, _)| seen.insert(*name))
        .map(|(name, node)| known_topic(sink, node, name, topics))
        .collect();
    let mut given = Given::written(sink, section, Scope::Consumer);
    let java = version::of_client(sink, section, &mut given, java);
    given.complete(sink, section, Scope::Consumer);
    if let Some(Some(group)) = &mut group {
        group::settings(sink, section, group, &mut given);
    }
    let output = match &group {
        // That its keys mean nothing is said already.
        Some(None) => Some(None),
        group => transaction::output(
            sink,
            section,
            group.as_ref().and_then(Option::as_ref),
            &given,
            topics,
            settings,
        ),
    };
    settings.extend(given.table(sink, section, Scope::Consumer));
    let config = match ConsumerConfig::from_properties(&given.properties) {
        Ok(config) => Some(config),
        Err(errors) => {
            given.refused(sink, section, errors);
            None
        }
    };
    let quota = quota(sink, section);
    Some(ConsumerPlan {
        name: entry.key.clone(),
        topics: found.into_iter().collect::<Option<Vec<_>>>()?,
        java,
        properties: given.properties,
        config: config?,
        group: group?,
        output: output?,
        quota: quota?,
    })
}
