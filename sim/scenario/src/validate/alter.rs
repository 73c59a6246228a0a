//! Changes during a run: `alter-config`, `add-partitions`, and the `config` with which clients restart.

use std::collections::BTreeMap;

use tribunal_engine::config::kafka::{Change, setting};
use tribunal_engine::config::{
    BrokerConfig, ConfigError, ConsumerConfig, ProducerConfig, Properties, Scope, TopicConfig,
};

use super::operate::no_duration;
use super::refer::Names;
use crate::action::Action;
use crate::codes;
use crate::diagnostic::{Sink, TextProblem};
use crate::limits::PARTITIONS_MAX;
use crate::plan::{Alteration, Altered, TopicPlan, UNCHANGEABLE, restarted_with};
use crate::read::Section;
use crate::settings::Given;
use crate::target::{Target, TargetExpr};
use crate::tree::{Entry, Kind, Node, Table};

/// The operator changes settings of a topic or of brokers.
pub(crate) fn config(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    no_duration(
        sink,
        section,
        "alter-config",
        "a setting keeps its new value; change it back with another fault",
    );
    let (target, node) = target(sink, section)?;
    let cluster = names.cluster()?;
    let (of, scope, before) = match &target {
        Target::Topic(name) => {
            let topic = names.topic(sink, node, name)?;
            (Altered::Topic(topic.name.clone()), Scope::Topic, &topic.properties)
        }
        Target::AllBrokers => (Altered::AllBrokers, Scope::Broker, &cluster.properties),
        Target::Broker(id) if names.check_target(sink, node, &target) => {
            (Altered::Broker(*id), Scope::Broker, &cluster.properties)
        }
        Target::Broker(_) => return None,
        _ => {
            let problem =
                TextProblem::new(codes::BAD_TARGET, 0..0, format!("`alter-config` cannot change `{target}`"));
            let help = "name `topic orders`, `all-brokers` or `broker 2`; a client gets new settings with action = \"restart\" and `config`";
            sink.push(node.span, problem.label("not a topic or broker").help(help));
            return None;
        }
    };
    if section.node("config").is_none_or(|node| node.table().is_some_and(|table| table.entries.is_empty())) {
        section.missing(sink, "config", "config = { \"min.insync.replicas\" = 1 }");
    }
    let given = changes(sink, section, scope);
    for name in given.properties.keys().filter(|_| scope == Scope::Broker) {
        match setting(scope, name).map(|setting| setting.change) {
            Some(Change::Broker | Change::Cluster)
                if name != "min.insync.replicas" || of == Altered::AllBrokers => {}
            Some(Change::Broker | Change::Cluster) => {
                fixed(sink, &given, name, "Kafka changes it only for all brokers or for a topic");
            }
            Some(Change::Restart) | None => fixed(
                sink,
                &given,
                name,
                "Kafka reads it only when a broker starts; compare its values with [matrix]",
            ),
        }
    }
    let after = restarted_with(before, &given.properties);
    let errors = match scope {
        Scope::Topic => TopicConfig::from_properties(&after, cluster.config.topic_defaults).err(),
        _ => BrokerConfig::from_properties(&after).err(),
    };
    given.refused(sink, section, errors.unwrap_or_default());
    Some((Action::AlterConfig(Alteration { of, config: given.properties }), TargetExpr::default()))
}

/// The operator raises the number of partitions of a topic.
pub(crate) fn add_partitions(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    no_duration(sink, section, "add-partitions", "Kafka cannot remove partitions");
    if section.entry("partitions").is_none() {
        section.missing(sink, "partitions", "partitions = 6");
    }
    let partitions =
        section.integer(sink, "partitions", 1, PARTITIONS_MAX).and_then(|count| i32::try_from(count).ok());
    let (target, node) = target(sink, section)?;
    let Target::Topic(name) = &target else {
        let problem = TextProblem::new(
            codes::BAD_TARGET,
            0..0,
            format!("`{target}` is not a topic, but `add-partitions` needs one"),
        );
        sink.push(node.span, problem.label("not a topic").help("write: target = \"topic orders\""));
        return None;
    };
    let (TopicPlan { name, partitions: before, .. }, partitions) =
        (names.topic(sink, node, name)?, partitions?);
    if let Some(node) = section.node("partitions").filter(|_| partitions <= *before) {
        let problem =
            TextProblem::new(codes::BAD_RANGE, 0..0, format!("`{name}` already has {before} partitions"));
        sink.push(
            node.span,
            problem
                .label(format!("expected more than {before}"))
                .help("`partitions` is the new total, as for kafka-topics --alter"),
        );
        return None;
    }
    Some((Action::AddPartitions { topic: name.clone(), partitions }, TargetExpr::default()))
}

/// The most partitions that these faults give each topic, as far as they can be read.
pub(super) fn grown(faults: &[&Entry]) -> BTreeMap<String, i32> {
    let of_strike = |injection: &Table| {
        let Target::Topic(name) = Target::parse(injection.get("target")?.node.text()?).ok()? else {
            return None;
        };
        let Kind::Integer(count) = injection.get("partitions")?.node.kind else { return None };
        Some((name, i32::try_from(count?).ok()?))
    };
    let injections = faults.iter().filter_map(|fault| fault.node.table()).flat_map(|fault| {
        let picks = fault.get("pick").and_then(|pick| pick.node.array()).unwrap_or_default();
        picks.iter().filter_map(Node::table).chain([fault])
    });
    let mut counts: Vec<(String, i32)> = injections.filter_map(of_strike).collect();
    counts.sort_unstable();
    counts.into_iter().collect()
}

/// The settings with which the targets of a restart start again.
pub(super) fn of_restart(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
    targets: &TargetExpr,
) -> Properties {
    let Some(entry) = section.entry("config") else { return Properties::new() };
    let is_producer = |target: &Target| matches!(target.base(), Target::Producer(_));
    let scope = if targets.0.iter().any(is_producer) { Scope::Producer } else { Scope::Consumer };
    let is_consumer = |target: &Target| matches!(target.base(), Target::Consumer(_));
    if !targets.0.iter().all(is_producer) && !targets.0.iter().all(is_consumer) {
        let problem = TextProblem::new(
            codes::BAD_FAULT,
            0..0,
            "a restart with `config` takes only producers, or only consumers",
        );
        sink.push(
            entry.key_span,
            problem
                .label("for clients of one kind")
                .help("settings of brokers change with action = \"alter-config\""),
        );
        return Properties::new();
    }
    let given = changes(sink, section, scope);
    let after = |before: &Properties| restarted_with(before, &given.properties);
    let errors = |target: &Target| -> Option<Vec<ConfigError>> {
        match target.base() {
            Target::Producer(name) => ProducerConfig::from_properties(&after(
                &names.producers().iter().find(|it| it.name == *name)?.properties,
            ))
            .err(),
            Target::Consumer(name) => ConsumerConfig::from_properties(&after(
                &names.consumers().iter().find(|it| it.name == *name)?.properties,
            ))
            .err(),
            _ => None,
        }
    };
    given.refused(sink, section, targets.0.iter().filter_map(errors).flatten().collect());
    given.properties
}

/// The fault's `config`.
fn changes(sink: &mut Sink<'_>, section: &Section<'_>, scope: Scope) -> Given {
    let given = Given::written(sink, section, scope);
    for name in given.properties.keys().filter(|name| UNCHANGEABLE.contains(&name.as_str())) {
        fixed(
            sink,
            &given,
            name,
            "the guarantees are judged by one value of it; compare its values with [matrix]",
        );
    }
    given
}

fn fixed(sink: &mut Sink<'_>, given: &Given, name: &str, why: &str) {
    let problem = TextProblem::new(codes::BAD_FAULT, 0..0, format!("`{name}` cannot change during a run"));
    sink.push(given.span(name).unwrap_or_default(), problem.label("cannot change").help(why));
}

/// The one `target`, which may be a topic.
fn target<'t>(sink: &mut Sink<'_>, section: &Section<'t>) -> Option<(Target, &'t Node)> {
    if section.entry("target").is_none() {
        section.missing(sink, "target", "target = \"topic orders\"");
    }
    let (text, node) = section.text(sink, "target")?;
    Target::parse(text).map_err(|problem| sink.text(node, problem)).ok().map(|target| (target, node))
}
