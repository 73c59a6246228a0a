//! `[stream.NAME]`: its program, its settings and its internal topics.

use std::time::Duration;

use tribunal_engine::config::{ConfigErrors, Properties, Scope, TopicConfig};
use tribunal_engine::id::TopicName;
use tribunal_settings::streams::SIMULATED;
use tribunal_stream_model::Program;
use tribunal_streams::{Config, Error, ProcessingGuarantee};

use super::load::{Load, known_topic};
use super::sites::SITE;
use super::steps;
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::limits::CLIENTS_MAX;
use crate::plan::{ClusterPlan, Origin, OwnProgram, PROCESSING_GUARANTEES, Setting, StreamPlan, TopicPlan};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::settings::{GivenToStream, PROPERTIES, PROPERTIES_FILE, config_key, origin};
use crate::tree::{Node, shorten};

pub(super) const STREAM: &TableKeys = &TableKeys::new(
    "stream",
    "`[stream.NAME]`",
    &[
        Key::new("from", Type::TEXT, "Topic that the application reads").required(),
        Key::new(
            "steps",
            Type::StreamSteps(steps::KINDS),
            "What it does with each record: [{ aggregate = \"count\" }, { to = \"totals\" }]",
        )
        .required()
        .note("See [steps](../streams.md#steps)."),
        Key::new("instances", Type::Integer(1, CLIENTS_MAX), "Number of instances, each with one thread")
            .default("1"),
        Key::new(
            "guarantee",
            Type::Word(|| PROCESSING_GUARANTEES.iter().map(|(name, _)| *name).collect()),
            "at-least-once or exactly-once: the setting processing.guarantee",
        )
        .default("\"at-least-once\"")
        .note("It overrides that of a file."),
        Key::new(
            "rack",
            Type::Names("string, or list of strings"),
            "The rack of its instances, or a list in which they are placed in turn",
        )
        .note("See [racks](../scenario-format.md#racks)."),
        SITE,
        PROPERTIES_FILE,
        PROPERTIES,
        config_key(None).note("These are the [settings of Kafka Streams](../streams.md#settings)."),
    ],
);

const GUARANTEE: &str = "processing.guarantee";

/// The application of a table, and its internal topics.
pub(super) fn stream(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    name: &str,
    (cluster, load): (Option<&ClusterPlan>, &Load),
    settings: &mut Vec<Setting>,
) -> Option<(StreamPlan, Vec<TopicPlan>)> {
    section.check_keys(sink, STREAM);
    let instances =
        section.entry("instances").map_or(Some(1), |_| section.integer(sink, "instances", 1, CLIENTS_MAX));
    let own = program(sink, section, &load.topic_names);
    let given = GivenToStream::read(sink, section, section.entry("steps").is_none());
    let config = config(sink, section, name, &given)?;
    list_settings(sink, section, (&config, &given), settings);
    let (consumer, producer) = StreamPlan::clients(&config);
    let consumer = consumer.map_err(|errors| given.consumer.refused(sink, section, errors)).ok();
    let (consumer, producer) =
        consumer.zip(producer.map_err(|errors| given.producer.refused(sink, section, errors)).ok())?;
    let OwnProgram { program, input, outputs } = own?;
    let mut stream = StreamPlan {
        name: name.to_owned(),
        program,
        instances: u32::try_from(instances?).ok()?,
        added_max: 0,
        config,
        consumer,
        producer,
        sources: input.iter().map(|(topic, _)| topic.clone()).collect(),
        sinks: outputs,
        repartitions: Vec::new(),
        changelogs: Vec::new(),
        input,
    };
    let internal = match topics(&mut stream, cluster?, &load.topics) {
        Ok(internal) => internal,
        // A topic with an error of its own is missing.
        Err(_)
            if load
                .topic_names
                .iter()
                .any(|name| load.topics.iter().all(|topic| topic.name.as_str() != name)) =>
        {
            return None;
        }
        Err((message, help)) => {
            let span = section.entry("steps").map_or(section.head, |entry| entry.key_span);
            sink.push(
                span,
                TextProblem::new(codes::BAD_STREAM, 0..0, message).label("cannot run").help(help),
            );
            return None;
        }
    };
    Some((stream, internal))
}

fn program(sink: &mut Sink<'_>, section: &Section<'_>, topics: &[String]) -> Option<OwnProgram> {
    if let Some(own) =
        sink.own_program.filter(|_| section.entry("steps").is_none() && section.entry("from").is_none())
    {
        return Some(own.clone());
    }
    for (key, line) in
        [("from", "from = \"orders\""), ("steps", "steps = [{ aggregate = \"count\" }, { to = \"totals\" }]")]
    {
        if section.entry(key).is_none() {
            section.missing(sink, key, line);
        }
    }
    let from = section.text(sink, "from").and_then(|(name, node)| known_topic(sink, node, name, topics));
    let program = Program::Steps(steps::pipeline(sink, section, from, topics)?.into());
    Some(OwnProgram { program, input: [].into(), outputs: Vec::new() })
}

fn bad_setting(sink: &mut Sink<'_>, span: Span, error: &Error) {
    let message = match error {
        Error::Config(message) => message.clone(),
        other => other.to_string(),
    };
    sink.push(span, TextProblem::new(codes::BAD_SETTING, 0..0, message).label("invalid"));
}

fn config(sink: &mut Sink<'_>, section: &Section<'_>, name: &str, given: &GivenToStream) -> Option<Config> {
    let mut config = Config::new(name);
    // The results of each stage are checked in its repartition topic.
    config.purge_interval = Duration::from_secs(u64::from(u32::MAX));
    let mut is_valid = true;
    for entry in &given.own {
        let value = entry.node.scalar().unwrap_or_default();
        // What a placeholder stands for is not known, and any id will do.
        if entry.key == "application.id" && value.contains("${") {
            continue;
        }
        if let Err(error) = config.set(&entry.key, value.trim()) {
            bad_setting(sink, entry.node.span, &error);
            is_valid = false;
        }
    }
    if section.entry("guarantee").is_some() {
        let word = section.word(sink, "guarantee", STREAM)?;
        config.guarantee = PROCESSING_GUARANTEES.iter().find(|(name, _)| *name == word)?.1;
        let in_config = section.node("config").and_then(Node::table).and_then(|table| table.get(GUARANTEE));
        if let Some(entry) = in_config {
            let problem = TextProblem::new(
                codes::BAD_STREAM,
                0..0,
                format!("`{GUARANTEE}` is already set by `guarantee`"),
            );
            sink.push(entry.key_span, problem.label("set twice").help("remove one of them"));
        }
    }
    (config.consumer, config.producer) =
        (given.consumer.properties.clone(), given.producer.properties.clone());
    config.topic = given.topic.properties.clone();
    if config.is_exactly_once() {
        // Kafka Streams overrides these.
        config.consumer.remove("isolation.level");
        config.producer.remove("enable.idempotence");
    }
    if let Err(error) = config.check() {
        bad_setting(sink, section.head, &error);
        is_valid = false;
    }
    is_valid.then_some(config)
}

/// The settings of Kafka Streams that are in force, and those of its clients that were given.
fn list_settings(
    sink: &Sink<'_>,
    section: &Section<'_>,
    (config, given): (&Config, &GivenToStream),
    settings: &mut Vec<Setting>,
) {
    let values = [
        config.application.clone(),
        if config.guarantee == ProcessingGuarantee::ExactlyOnce {
            "exactly_once_v2"
        } else {
            "at_least_once"
        }
        .to_owned(),
        config.effective_commit_interval().as_millis().to_string(),
        config.task_idle_max.map_or("-1".to_owned(), |idle| idle.as_millis().to_string()),
        config.replication_factor.to_string(),
    ];
    for ((name, default), value) in SIMULATED.into_iter().zip(values) {
        let written = given.own.iter().rfind(|entry| entry.key == name).map(|entry| &entry.node);
        let node = section.node("guarantee").filter(|_| name == GUARANTEE).or(written);
        let default = if name == "commit.interval.ms" && config.is_exactly_once() { "100" } else { default };
        let origin = node.map_or(Origin::Default, |node| origin(sink, node));
        if node.is_some() || !default.is_empty() {
            settings.push(Setting { table: section.path.to_owned(), name, value, default, origin });
        }
    }
    for (given, scope) in
        [(&given.consumer, Scope::Consumer), (&given.producer, Scope::Producer), (&given.topic, Scope::Topic)]
    {
        let path = section.path_of(&scope.to_string());
        let table = given.table(sink, &Section { path: &path, ..*section }, scope);
        settings.extend(table.into_iter().filter(|setting| setting.origin != Origin::Default));
    }
}

/// Notes which topics the program uses, and returns the internal ones. An error is a message and its help.
fn topics(
    stream: &mut StreamPlan,
    cluster: &ClusterPlan,
    known: &[TopicPlan],
) -> Result<Vec<TopicPlan>, (String, String)> {
    let plan = stream
        .program
        .topology()
        .map(|topology| tribunal_streams::Plan::of(&stream.config.application, &*topology.0));
    let plan = plan.transpose().map_err(|error| {
        (
            error.to_string(),
            "the names of internal topics include those of the application and its stores".to_owned(),
        )
    })?;
    if let Some(plan) = &plan {
        let is_external = |topic: &&TopicName| !plan.repartition_topics.contains(*topic);
        if let Some(unread) =
            stream.sources.iter().find(|topic| !plan.sources().any(|source| source == *topic))
        {
            return Err((
                format!("the topology does not read `{unread}`"),
                format!(
                    "its source topics are {}",
                    tribunal_engine::config::nearest::list(
                        plan.sources().filter(is_external).map(TopicName::as_str)
                    )
                ),
            ));
        }
        stream.sources = plan.sources().filter(is_external).cloned().collect();
        stream.sinks =
            plan.sub_topologies.iter().flat_map(|part| &part.sinks).filter(is_external).cloned().collect();
        if let tribunal_streams::OnUnreadable::DeadLetter(topic) = &stream.config.on_unreadable {
            stream.sinks.push(TopicName::new(topic));
        }
        (stream.repartitions, stream.changelogs) =
            plan.internal_topics().partition(|topic| plan.repartition_topics.contains(topic));
    }
    for topics in [&mut stream.sources, &mut stream.sinks] {
        topics.sort();
        topics.dedup();
    }
    let is_known = |name: &TopicName| known.iter().any(|topic| topic.name == *name);
    if let Some(missing) = stream.sources.iter().chain(&stream.sinks).find(|name| !is_known(name)) {
        let name = shorten(missing.as_str());
        return Err((format!("there is no topic `{name}`"), format!("define it: [topic.{name}]")));
    }
    if let Some(taken) = stream.repartitions.iter().chain(&stream.changelogs).find(|name| is_known(name)) {
        return Err((
            format!("its internal topic `{taken}` exists already"),
            "rename the topic, the store or the application".to_owned(),
        ));
    }
    let Some(plan) = plan else { return Ok(Vec::new()) };
    let help = || "give them the same number of partitions, or add a `rekey` step before the join".to_owned();
    let partitions = known.iter().map(|topic| (topic.name.clone(), topic.partitions)).collect();
    let internal = tribunal_streams::internal_topics(&plan, &stream.config, &partitions);
    let internal = internal
        .map_err(|error| (error.to_string().split("; ").next().unwrap_or_default().to_owned(), help()))?;
    internal.into_iter().map(|topic| internal_topic(topic, cluster)).collect()
}

pub(super) fn internal_topic(
    topic: tribunal_engine::client::NewTopic,
    cluster: &ClusterPlan,
) -> Result<TopicPlan, (String, String)> {
    let replication = if topic.replication_factor > 0 {
        topic.replication_factor
    } else {
        cluster.config.default_replication_factor
    };
    if i32::from(replication) > i32::from(cluster.brokers) {
        let message =
            format!("`{}` needs {replication} brokers, the cluster has {}", topic.name, cluster.brokers);
        return Err((message, "lower replication.factor, or raise `brokers` in [cluster]".to_owned()));
    }
    let properties: Properties =
        topic.configs.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    let config = TopicConfig::from_properties(&properties, cluster.config.topic_defaults);
    let config = config.map_err(|errors| {
        (ConfigErrors::from(errors).to_string(), "change the settings with the prefix `topic.`".to_owned())
    })?;
    Ok(TopicPlan {
        data: None,
        name: TopicName::new(&topic.name),
        partitions: topic.partitions,
        replication,
        replicas: Vec::new(),
        properties,
        config,
    })
}
