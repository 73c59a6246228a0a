//! `[connector.NAME]`: its database, its settings and its topics.

use tribunal_capture_model::{SCHEMA, Workload};
use tribunal_connect::capture::{CaptureConfig, SnapshotMode};
use tribunal_connect::config::{OffsetStorage, SourceConfig};
use tribunal_connect::{Converter, Error, Settings, WorkerConfig};
use tribunal_engine::client::NewTopic;
use tribunal_engine::config::{ProducerConfig, Properties, Scope};
use tribunal_engine::id::TopicName;
use tribunal_settings::connect::{OF_CONNECTOR, OF_WORKER};

use super::Marks;
use super::sites::SITE;
use super::stream::internal_topic;
use crate::action::Action;
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem, suggest};
use crate::limits::PARTITIONS_MAX;
use crate::plan::{ClusterPlan, ConnectorPlan, Origin, Plan, Setting, TopicPlan};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::settings::{GivenToConnector, PROPERTIES, PROPERTIES_FILE, config_key, origin};
use crate::tree::shorten;

pub(super) const CONNECTOR: &TableKeys = &TableKeys::new(
    "connector",
    "`[connector.NAME]`",
    &[
        Key::new("class", Type::Word(|| vec!["postgres-source"]), "postgres-source")
            .required()
            .note("No other class is supported."),
        Key::new("database", Type::TEXT, "The [database.NAME] that it captures")
            .required()
            .note("Each database has exactly one connector."),
        Key::new("workers", Type::Integer(1, 1), "Number of workers; only 1 is supported").default("1"),
        Key::new("rack", Type::Names("string"), "The rack of its worker"),
        SITE,
        PROPERTIES_FILE,
        PROPERTIES,
        config_key(None).note(
            "These are the settings [of the worker](../connect.md#worker-settings) and [of the \
                 connector](../connect.md#settings-of-capture), together.",
        ),
    ],
);

/// Each `[database.NAME]`, with its workload unless that has an error.
pub(super) type Databases = [(String, Option<Workload>)];

fn cannot_run(sink: &mut Sink<'_>, span: Span, (message, help): (String, &str)) {
    sink.push(span, TextProblem::new(codes::BAD_CONNECTOR, 0..0, message).label("cannot run").help(help));
}

/// The connector of a table, and those of its topics that the scenario does not define.
pub(super) fn connector(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    name: &str,
    (cluster, databases, known): (Option<&ClusterPlan>, &Databases, &[String]),
    settings: &mut Vec<Setting>,
) -> Option<(ConnectorPlan, Vec<TopicPlan>)> {
    section.check_keys(sink, CONNECTOR);
    for (key, line) in [("class", "class = \"postgres-source\""), ("database", "database = \"shop\"")] {
        if section.entry(key).is_none() {
            section.missing(sink, key, line);
        }
    }
    section.word(sink, "class", CONNECTOR);
    section.integer(sink, "workers", 1, 1);
    let given = GivenToConnector::read(sink, section);
    let (database, node) = section.text(sink, "database")?;
    let Some((database, workload)) = databases.iter().find(|(own, _)| own == database) else {
        let problem = TextProblem::new(
            codes::UNKNOWN_NAME,
            0..0,
            format!("there is no database `{}`", shorten(database)),
        );
        let help = match databases {
            [] => format!("define it: [database.{}]", shorten(database)),
            _ => suggest(database, databases.iter().map(|(name, _)| name.as_str())),
        };
        sink.push(node.span, problem.label("not defined").help(help));
        return None;
    };
    let workload = workload.clone()?;
    let connector = configure(name, database, workload, &given)
        .map_err(|error| refuse(sink, section, &given, &error))
        .ok()?;
    list_settings(sink, section, &given, &connector, settings);
    if connector.capture.snapshot == SnapshotMode::InitialOnly {
        cannot_run(
            sink,
            section.head,
            ("with snapshot.mode=initial_only, no change is captured".to_owned(), "use `initial`"),
        );
    }
    let topics = missing_topics(&connector, cluster?, known)
        .map_err(|(message, help)| cannot_run(sink, section.head, (message, &help)));
    Some((connector, topics.ok()?))
}

/// Reads the settings as `tribunal connect` does.
fn configure(
    name: &str,
    database: &str,
    workload: Workload,
    given: &GivenToConnector,
) -> Result<ConnectorPlan, Error> {
    let of = |names: &[(&str, &str)], fixed: &[(&str, &str)]| -> Properties {
        let own = given.own.iter().filter(|entry| names.iter().any(|(name, _)| *name == entry.key));
        let fixed = fixed.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        fixed.chain(own.map(|entry| (entry.key.clone(), entry.node.scalar().unwrap_or_default()))).collect()
    };
    let json = Converter::Json { schemas: true }.class();
    let mut of_worker = of(&OF_WORKER, &[("key.converter", json), ("value.converter", json)]);
    if of_worker.get("offset.storage.topic").is_none_or(|topic| topic.trim().is_empty()) {
        of_worker.insert("offset.storage.file.filename".to_owned(), "connect/offsets".to_owned());
    }
    of_worker.extend(
        given.producer.properties.iter().map(|(name, value)| (format!("producer.{name}"), value.clone())),
    );
    let worker = WorkerConfig::new(of_worker.into_iter().collect())?;
    let of_connector =
        of(&OF_CONNECTOR, &[("name", name), ("topic.prefix", database), ("skipped.operations", "t")]);
    let mut settings: Settings = of_connector.clone().into_iter().collect();
    let (capture, source) = (CaptureConfig::new(&mut settings), SourceConfig::new(&worker, &mut settings));
    settings.finish()?;
    let producer = ProducerConfig::from_properties(&source.connector.producer);
    Ok(ConnectorPlan {
        name: name.to_owned(),
        database: database.to_owned(),
        topics: workload.tables.iter().map(|(table, _)| capture.topic(SCHEMA, table)).collect(),
        producer: producer
            .map_err(|errors| Error::Config(errors.iter().map(ToString::to_string).collect()))?,
        given: of_connector,
        workload,
        worker,
        source,
        capture,
    })
}

/// Notes each problem at the setting that it names.
fn refuse(sink: &mut Sink<'_>, section: &Section<'_>, given: &GivenToConnector, error: &Error) {
    for problem in error.to_string().lines() {
        let entry = given.own.iter().rfind(|entry| problem.starts_with(&format!("`{}=", entry.key)));
        let span = entry.map_or(section.head, |entry| entry.node.span);
        sink.push(span, TextProblem::new(codes::BAD_SETTING, 0..0, problem).label("invalid"));
    }
}

/// The simulated settings, and those of the producer that were given.
fn list_settings(
    sink: &Sink<'_>,
    section: &Section<'_>,
    given: &GivenToConnector,
    connector: &ConnectorPlan,
    settings: &mut Vec<Setting>,
) {
    for (name, default) in OF_WORKER.into_iter().chain(OF_CONNECTOR) {
        let node = given.own.iter().rfind(|entry| entry.key == name).map(|entry| &entry.node);
        let is_used = !name.starts_with("offset.storage.") || connector.offsets_topic().is_some();
        if node.is_some() || !default.is_empty() && is_used {
            let value = node.and_then(|node| node.scalar()).unwrap_or_else(|| default.to_owned());
            let origin = node.map_or(Origin::Default, |node| origin(sink, node));
            settings.push(Setting { table: section.path.to_owned(), name, value, default, origin });
        }
    }
    let path = section.path_of("producer");
    let table = given.producer.table(sink, &Section { path: &path, ..*section }, Scope::Producer);
    settings.extend(table.into_iter().filter(|setting| setting.origin != Origin::Default));
}

/// The topics that the worker would create. An error is a message and its help.
fn missing_topics(
    connector: &ConnectorPlan,
    cluster: &ClusterPlan,
    known: &[String],
) -> Result<Vec<TopicPlan>, (String, String)> {
    let of_tables = connector
        .topics
        .iter()
        .map(|topic| NewTopic { name: topic.to_string(), ..connector.source.new_topic.clone() });
    let of_offsets = match &connector.worker.offsets {
        OffsetStorage::Topic(topic) => Some(topic.clone()),
        OffsetStorage::File(_) => None,
    };
    let planned = of_tables.chain(of_offsets).filter(|topic| !known.contains(&topic.name)).map(|topic| {
        TopicName::check(&topic.name).map_err(|problem| (problem, "shorten topic.prefix".to_owned()))?;
        let partitions = if topic.partitions < 0 { cluster.config.num_partitions } else { topic.partitions };
        if !(1..=PARTITIONS_MAX).contains(&partitions.into()) {
            return Err((
                format!("`{}` cannot have {partitions} partitions", topic.name),
                format!("use 1 to {PARTITIONS_MAX}"),
            ));
        }
        internal_topic(NewTopic { partitions, ..topic }, cluster)
    });
    planned.collect()
}

/// Notes what the connectors of a plan rule out for the rest of it.
pub(super) fn check(sink: &mut Sink<'_>, plan: &Plan, marks: &Marks) {
    for connector in &plan.connectors {
        if let Some(conflict) = conflict(plan, connector) {
            cannot_run(
                sink,
                marks.get(&format!("connector.{}", connector.name)).copied().unwrap_or_default(),
                conflict,
            );
        }
    }
    for (mark, span) in marks {
        let is_captured = |name: &&str| plan.connectors.iter().any(|connector| connector.database == *name);
        if let Some(name) = mark.strip_prefix("database.").filter(|name| !is_captured(name)) {
            let help =
                format!("add [connector.capture] with class = \"postgres-source\" and database = \"{name}\"");
            cannot_run(sink, *span, (format!("no connector captures the database `{name}`"), &help));
        }
    }
}

/// A message and its help.
fn conflict(plan: &Plan, connector: &ConnectorPlan) -> Option<(String, &'static str)> {
    let others = || plan.connectors.iter().filter(|other| other.name != connector.name);
    if let Some(other) = others().find(|other| other.database == connector.database) {
        return Some((
            format!("`{}` also captures `{}`", other.name, connector.database),
            "give each connector a database of its own",
        ));
    }
    if (1..connector.topics.len()).any(|index| connector.topics[..index].contains(&connector.topics[index]))
        || connector.topics.iter().any(|topic| connector.offsets_topic() == Some(topic.as_str()))
    {
        return Some((
            format!("two topics of `{}` have the same name", connector.name),
            "rename a table, or offset.storage.topic",
        ));
    }
    let mut used = (plan.writers().map(|writer| (writer.name, writer.topic)))
        .chain(
            plan.consumers
                .iter()
                .flat_map(|table| table.topics.iter().map(|topic| (table.name.as_str(), topic))),
        )
        .chain(plan.streams.iter().flat_map(|table| table.topics().map(|topic| (table.name.as_str(), topic))))
        .chain(others().flat_map(|other| other.topics.iter().map(|topic| (other.name.as_str(), topic))));
    if let Some((other, topic)) = used.find(|(_, topic)| connector.writes(topic)) {
        let help = "use another topic: the run itself reads a connector's topics, and compares them with the database";
        return Some((format!("`{other}` uses `{topic}`, which belongs to `{}`", connector.name), help));
    }
    let mut names = (plan.producers.iter().map(|table| &table.name))
        .chain(plan.consumers.iter().map(|table| &table.name))
        .chain(plan.streams.iter().map(|table| &table.name));
    if names.any(|name| *name == connector.name) {
        return Some((
            format!("`{}` is also the name of a producer, a consumer or a stream", connector.name),
            "rename one of them",
        ));
    }
    plan.faults.iter().find_map(|fault| {
        let grown = fault.injections.iter().find_map(|injection| match &injection.action {
            Action::AddPartitions { topic, .. } => connector.writes(topic).then_some(topic),
            _ => None,
        })?;
        let help = "keys would move to other partitions, where their changes have no order against the earlier ones; use another topic";
        Some((format!("the fault `{}` adds partitions to `{grown}`", fault.name), help))
    })
}
