//! `[topic.X]`.

use tribunal_engine::config::{Scope, TopicConfig, broker_key_of, key};
use tribunal_engine::id::{NodeId, TopicName};

use super::Marks;
use super::sites::SITE;
use crate::diagnostic::{Sink, TextProblem};
use crate::limits::{BROKERS_MAX, PARTITIONS_MAX};
use crate::plan::{ClusterPlan, Origin, Setting, TopicPlan};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::settings::{Given, PROPERTIES, PROPERTIES_FILE, Written, config_key, origin_of};
use crate::tree::shorten;
use crate::{codes, counted};

pub(super) const TOPIC: &TableKeys = &TableKeys::new(
    "topic",
    "`[topic.NAME]`",
    &[
        counted::TOPIC_COUNT,
        counted::TOPIC_NAMES,
        Key::new("partitions", Type::Integer(1, PARTITIONS_MAX), "Number of partitions")
            .otherwise("the broker setting `num.partitions`"),
        Key::new("replication", Type::Integer(1, BROKERS_MAX), "Replication factor")
            .otherwise("the broker setting `default.replication.factor`")
            .note("It cannot exceed `brokers`."),
        Key::new(
            "replicas",
            Type::Replicas,
            "The brokers of each partition, the preferred leader first: [[1, 2, 3], [2, 3, 1]]",
        )
        .otherwise("placed by the controller")
        .note("It implies `partitions` and `replication`."),
        Key::new("data", Type::SIZE, "Data that the topic already holds, without replication: \"500GB\"")
            .otherwise("its replicas' share of `data-per-broker`"),
        SITE,
        PROPERTIES_FILE,
        PROPERTIES,
        config_key(Some(Scope::Topic)),
    ],
);

pub(super) fn topic(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    name: &str,
    cluster: Option<&ClusterPlan>,
    marks: &mut Marks,
    settings: &mut Vec<Setting>,
) -> Option<TopicPlan> {
    section.check_keys(sink, TOPIC);
    if let Err(problem) = TopicName::check(name) {
        let message = format!("`{}` cannot be the name of a topic", shorten(name));
        sink.push(
            section.head,
            TextProblem::new(codes::BAD_NAME, 0..0, message).label("not a topic name").help(problem),
        );
    }
    let given = Given::read(sink, section, Scope::Topic);
    let listed = listed_replicas(sink, section, cluster)?;
    let (listed_partitions, listed_copies) = (listed.len(), listed.first().map_or(0, Vec::len));
    let described = |key: &str, found: &Option<Written>, count: usize| {
        let agrees = |found: &Written| count == 0 || found.entry.node.scalar() == Some(count.to_string());
        found.clone().filter(|found| section.entry(key).is_none() && agrees(found))
    };
    let of_partitions = described("partitions", &given.partitions, listed_partitions);
    let of_replicas = described("replication", &given.replicas, listed_copies);
    let partitions = match (section.entry("partitions"), &of_partitions) {
        (Some(_), _) => section.integer(sink, "partitions", 1, PARTITIONS_MAX),
        (None, Some(found)) => count(sink, found, PARTITIONS_MAX),
        (None, None) if !listed.is_empty() => i64::try_from(listed.len()).ok(),
        (None, None) => Some(cluster.map_or(1, |cluster| i64::from(cluster.config.num_partitions))),
    };
    let replication = match (section.entry("replication"), &of_replicas) {
        (Some(_), _) => section.integer(sink, "replication", 1, i64::from(i16::MAX)),
        (None, Some(found)) => count(sink, found, i64::from(i16::MAX)),
        (None, None) if !listed.is_empty() => i64::try_from(listed[0].len()).ok(),
        (None, None) => {
            Some(cluster.map_or(1, |cluster| i64::from(cluster.config.default_replication_factor)))
        }
    };
    for (key, stated, count) in
        [("partitions", partitions, listed_partitions), ("replication", replication, listed_copies)]
    {
        if let Some((node, stated)) = section
            .node(key)
            .zip(stated)
            .filter(|(_, stated)| count > 0 && usize::try_from(*stated) != Ok(count))
        {
            let message = format!("`{}` is {stated}, but in `replicas` it is {count}", section.path_of(key));
            sink.push(
                node.span,
                TextProblem::new(codes::BAD_RANGE, 0..0, message)
                    .label("differs")
                    .help(format!("remove `{key}`")),
            );
        }
    }
    let copies = section
        .node("replication")
        .or(of_replicas.as_ref().map(|found| &found.entry.node))
        .or(section.node("replicas"));
    if let Some((replicas, cluster)) = replication.zip(cluster)
        && replicas > i64::from(cluster.brokers)
    {
        let span = copies.map_or(section.head, |node| node.span);
        let message =
            format!("`{}` needs {replicas} brokers, the cluster has {}", section.path, cluster.brokers);
        let problem = TextProblem::new(codes::IMPOSSIBLE_REPLICATION, 0..0, message)
            .label(format!("at most {} replicas", cluster.brokers))
            .help(match copies {
                Some(_) => format!("raise `brokers` in [cluster] or write replication = {}", cluster.brokers),
                None => {
                    "the number comes from default.replication.factor; write replication = ...".to_owned()
                }
            });
        sink.push(span, problem);
    }
    for key in ["min.insync.replicas", "flush.ms"] {
        marks.extend(given.span(key).map(|span| (format!("topic.{name}.config.{key}"), span)));
    }
    let defaults = cluster.map(|cluster| cluster.config.topic_defaults);
    let config =
        defaults.and_then(|defaults| match TopicConfig::from_properties(&given.properties, defaults) {
            Ok(config) => Some(config),
            Err(errors) => {
                given.refused(sink, section, errors);
                None
            }
        });
    settings.extend(
        given.table(sink, section, Scope::Topic).into_iter().map(|setting| inherited(setting, cluster)),
    );
    settings.extend(of_partitions.zip(partitions).map(|(found, partitions)| Setting {
        table: section.path.to_owned(),
        name: "partitions",
        value: partitions.to_string(),
        default: "1",
        origin: origin_of(sink, &found.entry.node, found.default_of),
    }));
    settings.extend(replication.map(|replication| Setting {
        table: section.path.to_owned(),
        name: "replication.factor",
        value: replication.to_string(),
        default: "1",
        origin: match (copies, cluster) {
            (Some(node), _) => origin_of(sink, node, of_replicas.as_ref().and_then(|found| found.default_of)),
            (None, Some(cluster)) if cluster.config.default_replication_factor != 1 => {
                Origin::Cluster { name: "default.replication.factor" }
            }
            (None, _) => Origin::Default,
        },
    }));
    Some(TopicPlan {
        data: section.quantity(sink, "data", "a size", ["GB", "TB"], crate::units::data_size),
        name: TopicName::new(name),
        partitions: i32::try_from(partitions?).ok()?,
        replication: i16::try_from(replication?).ok()?,
        replicas: listed,
        properties: given.properties,
        config: config?,
    })
}

/// `replicas = [[1, 2, 3], [2, 3, 1]]`; empty without the key.
fn listed_replicas(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    cluster: Option<&ClusterPlan>,
) -> Option<Vec<Vec<NodeId>>> {
    let Some(node) = section.node("replicas") else { return Some(Vec::new()) };
    let Some(partitions) = node.array() else {
        let problem = TextProblem::new(
            codes::WRONG_TYPE,
            0..0,
            format!("`{}` takes a list of brokers for each partition", section.path_of("replicas")),
        );
        sink.push(
            node.span,
            problem
                .label("expected [[1, 2, 3], [2, 3, 1]]")
                .help("for the number of replicas, write `replication`"),
        );
        return None;
    };
    if !(1..=PARTITIONS_MAX as usize).contains(&partitions.len()) {
        let message = format!("`{}` lists {} partitions", section.path_of("replicas"), partitions.len());
        sink.push(
            node.span,
            TextProblem::new(codes::BAD_RANGE, 0..0, message)
                .label(format!("expected 1 to {PARTITIONS_MAX}")),
        );
        return None;
    }
    let brokers = cluster.map(|cluster| cluster.brokers);
    let listed: Vec<Vec<NodeId>> = partitions
        .iter()
        .map(|one| super::operate::brokers_of(sink, section, one, brokers))
        .collect::<Option<_>>()?;
    if let Some((node, _)) =
        partitions.iter().zip(&listed).find(|(_, replicas)| replicas.len() != listed[0].len())
    {
        let problem = TextProblem::new(
            codes::BAD_RANGE,
            0..0,
            "all partitions of a new topic need the same number of replicas",
        );
        sink.push(node.span, problem.label(format!("the first has {}", listed[0].len())));
        return None;
    }
    Some(listed)
}

/// A number of partitions or replicas in a settings file.
fn count(sink: &mut Sink<'_>, Written { entry, .. }: &Written, max: i64) -> Option<i64> {
    let number = entry.node.scalar()?.trim().parse().ok().filter(|number| (1..=max).contains(number));
    if number.is_none() {
        let problem =
            TextProblem::new(codes::BAD_RANGE, 0..0, format!("`{}` must be from 1 to {max}", entry.key));
        sink.push(entry.node.span, problem.label(format!("expected 1 to {max}")));
    }
    number
}

/// A topic setting that is not given has the cluster's value of the broker setting behind it.
fn inherited(setting: Setting, cluster: Option<&ClusterPlan>) -> Setting {
    let name = key(Scope::Topic, setting.name).and_then(broker_key_of).map_or(setting.name, |key| key.name);
    let value = cluster.and_then(|cluster| cluster.properties.get(name));
    match (&setting.origin, value) {
        (Origin::Default, Some(value)) => {
            Setting { value: value.clone(), origin: Origin::Cluster { name }, ..setting }
        }
        _ => setting,
    }
}
