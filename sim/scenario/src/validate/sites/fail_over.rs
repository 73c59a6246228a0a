//! The action `fail-over`, and what it needs in the other site.

use tribunal_engine::client::NewTopic;
use tribunal_engine::id::TopicName;

use super::{cannot_run, named_by};
use crate::action::Action;
use crate::codes;
use crate::diagnostic::{Sink, TextProblem};
use crate::plan::{ConsumerPlan, FailOver, FaultPlan, MirrorPlan};
use crate::read::Section;
use crate::target::{Target, TargetExpr};
use crate::tree::Node;
use crate::validate::action::targets;
use crate::validate::operate::no_duration;
use crate::validate::stream::internal_topic;
use crate::validate::{Names, Site};

/// A message and its help.
type Problem = (String, String);
/// The names of the sites, the mirrors, and the topics that they write in each site.
type Between<'a> = (&'a [String], &'a [MirrorPlan], &'a [Vec<TopicName>]);

/// Producers and groups stop, and start in another site.
pub(crate) fn action(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    no_duration(sink, section, "fail-over", "the clients stay in the other site");
    if section.entry("to").is_none() {
        section.missing(sink, "to", "to = \"west\"");
    }
    let to = named_by(sink, section, "to", names.sites());
    let found = targets(sink, section, names, "target")?;
    let can_move = |target: &Target| {
        matches!(target, Target::Producer(_))
            || matches!(target, Target::Consumer(name) if names.is_group(name))
    };
    if let Some((target, node)) = found.iter().find(|(target, _)| !can_move(target)) {
        let problem = TextProblem::new(codes::BAD_TARGET, 0..0, format!("`{target}` cannot fail over"))
            .label("not a producer or a group");
        sink.push(
            node.span,
            problem.help("name whole tables: target = [\"producer shop\", \"consumer billing\"]"),
        );
        return None;
    }
    Some((
        Action::FailOver { to: names.sites()[to?].clone() },
        TargetExpr(found.into_iter().map(|(target, _)| target).collect()),
    ))
}

/// Every table that a fault moves. Producers are added to their other site, with their topic.
pub(super) fn plan(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    (faults, of_faults): (&[FaultPlan], &[usize]),
    between @ (names, ..): Between<'_>,
    sites: &mut [Site],
) -> Vec<FailOver> {
    let mut moves = Vec::new();
    for (fault, from) in faults.iter().zip(of_faults) {
        for injection in &fault.injections {
            let Action::FailOver { to } = &injection.action else { continue };
            let to = names.iter().position(|name| name == to).unwrap_or(0);
            moves.extend(injection.targets.0.iter().map(|target| (target, *from, to, &fault.name)));
        }
    }
    // A group also reads what producers write in the other site.
    moves.sort_by_key(|(target, ..)| matches!(target, Target::Consumer(_)));
    let mut planned: Vec<FailOver> = Vec::new();
    for (target, from, to, fault) in moves {
        let (Target::Producer(table) | Target::Consumer(table)) = target else { continue };
        let moved = match planned.iter().find(|known| known.table == *table) {
            Some(known) if known.to == to => continue,
            Some(known) => Err((
                format!("`{table}` also fails over to {}", names[known.to]),
                "a table can fail over to one site".to_owned(),
            )),
            None if from == to => Err((
                format!("`{table}` is in {} already", names[to]),
                "name another site in `to`".to_owned(),
            )),
            None if matches!(target, Target::Producer(_)) => producer(table, (from, to), between, sites),
            None => group(table, (from, to), between, sites, &planned),
        };
        let head = top
            .node("fault")
            .and_then(Node::table)
            .and_then(|all| all.get(fault))
            .map(|entry| entry.key_span);
        planned.extend(
            moved
                .map_err(|(message, help)| cannot_run(sink, head.unwrap_or_default(), message, &help))
                .ok()
                .flatten(),
        );
    }
    planned
}

/// `None` if a table that it needs has an error.
fn producer(
    table: &str,
    (from, to): (usize, usize),
    (names, _, mirrored): Between<'_>,
    sites: &mut [Site],
) -> Result<Option<FailOver>, Problem> {
    let home = &sites[from].load;
    let producer = home.producers.iter().find(|producer| producer.name == table).cloned();
    let topic = producer
        .as_ref()
        .and_then(|producer| home.topics.iter().find(|topic| topic.name == producer.topic))
        .cloned();
    let Site { cluster, load, .. } = &mut sites[to];
    let (Some(producer), Some(topic), Some(cluster)) = (producer, topic, cluster) else { return Ok(None) };
    if mirrored[to].contains(&topic.name) {
        let help = "a mirror and a producer in one topic are not simulated; use DefaultReplicationPolicy, which loses and repeats the same records";
        return Err((
            format!("`{table}` would write to `{}` in {}, which the mirror writes", topic.name, names[to]),
            help.to_owned(),
        ));
    }
    if !load.topics.iter().any(|known| known.name == topic.name) {
        let mut new = NewTopic::new(topic.name.as_str(), topic.partitions, topic.replication);
        new.configs = topic.properties.into_iter().map(|(name, value)| (name, Some(value))).collect();
        let help = format!("`{table}` needs the same topic in {}; raise `brokers` in [site.{0}]", names[to]);
        load.topics.push(internal_topic(new, cluster).map_err(|(message, _)| (message, help))?);
        load.topic_names.push(topic.name.to_string());
    }
    let hosts = producer.hosts();
    load.client_names.push(("producer", producer.name.clone()));
    load.producers.push(producer);
    Ok(Some(FailOver { table: table.to_owned(), from, to, group: None, hosts }))
}

fn group(
    table: &str,
    (from, to): (usize, usize),
    (names, mirrors, _): Between<'_>,
    sites: &[Site],
    planned: &[FailOver],
) -> Result<Option<FailOver>, Problem> {
    let Some(consumer) = sites[from].load.consumers.iter().find(|consumer| consumer.name == table) else {
        return Ok(None);
    };
    if consumer.output.is_some() {
        return Err((
            format!("`{table}` writes records, and cannot fail over"),
            format!("remove `to` from [consumer.{table}]"),
        ));
    }
    let mirror = mirrors.iter().find(|mirror| (mirror.from, mirror.to) == (from, to));
    let mut topics = Vec::new();
    for topic in &consumer.topics {
        let Some(mirror) = mirror.filter(|mirror| mirror.topics.contains(topic)) else {
            let help = format!(
                "add [mirror.NAME] with from = \"{}\" and to = \"{}\", and include the topic in its `topics`",
                names[from], names[to]
            );
            return Err((format!("`{table}` reads `{topic}`, which is not mirrored to {}", names[to]), help));
        };
        topics.push(mirror.flow.remote(topic));
        let has_moved = |name: &String| planned.iter().any(|moved| moved.table == *name && moved.to == to);
        if sites[to]
            .load
            .producers
            .iter()
            .any(|producer| producer.topic == *topic && has_moved(&producer.name))
        {
            topics.push(topic.clone());
        }
    }
    let there = ConsumerPlan { topics, ..consumer.clone() };
    Ok(Some(FailOver { table: table.to_owned(), from, to, hosts: there.hosts(), group: Some(there) }))
}
