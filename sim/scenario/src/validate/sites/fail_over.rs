//! The action `fail-over`, and what it needs in the site to which it moves clients.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::client::NewTopic;
use tribunal_engine::id::TopicName;

use super::{cannot_run, named_by};
use crate::action::Action;
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::limits::FAIL_OVERS_MAX;
use crate::plan::{ConsumerPlan, FailOver, FaultPlan, MirrorPlan, copy_in, writing_sites};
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
    no_duration(sink, section, "fail-over", "the clients stay there until another `fail-over` moves them");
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

/// A table and a site that it can move to.
pub(super) struct Wanted<'a> {
    table: &'a str,
    is_group: bool,
    /// Its own site, and that one.
    between: (usize, usize),
    /// The head of the first fault that asks for it.
    head: Span,
}

/// Every table that a fault moves, once for each site. Which move comes first is known only in a run.
pub(super) fn wanted<'a>(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    (faults, of_faults): (&'a [FaultPlan], &[usize]),
    names: &[String],
) -> Vec<Wanted<'a>> {
    let mut all = Vec::new();
    for (fault, from) in faults.iter().zip(of_faults) {
        let entry = top.node("fault").and_then(Node::table).and_then(|all| all.get(&fault.name));
        let head = entry.map(|entry| entry.key_span).unwrap_or_default();
        for injection in &fault.injections {
            let Action::FailOver { to } = &injection.action else { continue };
            let between = (*from, names.iter().position(|name| name == to).unwrap_or(0));
            all.extend(injection.targets.0.iter().filter_map(|target| match target {
                Target::Producer(table) => Some(Wanted { table, is_group: false, between, head }),
                Target::Consumer(table) => Some(Wanted { table, is_group: true, between, head }),
                _ => None,
            }));
        }
    }
    let leaving: BTreeSet<&str> =
        all.iter().filter(|one| one.between.0 != one.between.1).map(|one| one.table).collect();
    let (mut counts, mut seen) = (BTreeMap::<&str, usize>::new(), BTreeSet::new());
    all.retain(|&Wanted { table, between: (_, to), head, .. }| {
        let count = counts.entry(table).or_default();
        *count += 1;
        if *count == FAIL_OVERS_MAX + 1 {
            let message = format!("more than {FAIL_OVERS_MAX} `fail-over` actions name `{table}`");
            cannot_run(sink, head, message, "repeat two faults with `every` instead");
        }
        let is_new = seen.insert((table, to));
        if is_new && !leaving.contains(table) {
            let help = "name another site in `to`, or add the `fail-over` from which it returns";
            cannot_run(sink, head, format!("`{table}` is in {} already", names[to]), help);
        }
        is_new && leaving.contains(table)
    });
    all
}

/// The producers among them, which are added to their other sites with their topics.
pub(super) fn producers(
    sink: &mut Sink<'_>,
    wanted: &[Wanted<'_>],
    between: Between<'_>,
    sites: &mut [Site],
) -> Vec<FailOver> {
    let producers = wanted.iter().filter(|one| !one.is_group);
    producers.filter_map(|one| noted(sink, one, producer(one.table, one.between, between, sites))).collect()
}

/// The groups, which also read what those producers write in other sites.
pub(super) fn groups(
    sink: &mut Sink<'_>,
    wanted: &[Wanted<'_>],
    between: Between<'_>,
    sites: &[Site],
    producers: &[FailOver],
) -> Vec<FailOver> {
    let groups = wanted.iter().filter(|one| one.is_group);
    groups
        .filter_map(|one| noted(sink, one, group(one.table, one.between, between, sites, producers)))
        .collect()
}

fn noted(
    sink: &mut Sink<'_>,
    wanted: &Wanted<'_>,
    moved: Result<Option<FailOver>, Problem>,
) -> Option<FailOver> {
    moved.map_err(|(message, help)| cannot_run(sink, wanted.head, message, &help)).ok().flatten()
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
    let (hosts, topics) = (producer.hosts(), vec![topic.name.clone()]);
    let moved = FailOver { table: table.to_owned(), from, to, topics, group: None, hosts };
    if from == to {
        return Ok(Some(moved));
    }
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
    load.client_names.push(("producer", producer.name.clone()));
    load.producers.push(producer);
    Ok(Some(moved))
}

fn group(
    table: &str,
    (from, to): (usize, usize),
    (names, mirrors, _): Between<'_>,
    sites: &[Site],
    producers: &[FailOver],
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
    let mut topics = Vec::new();
    for topic in &consumer.topics {
        if copy_in(mirrors, (from, topic), to).is_none() {
            let help = format!(
                "add [mirror.NAME] with from = \"{}\" and to = \"{}\", and include the topic in its `topics`",
                names[from], names[to]
            );
            return Err((format!("`{table}` reads `{topic}`, which is not mirrored to {}", names[to]), help));
        }
        // What no mirror brings back is stranded, which is for the run to show.
        let written = writing_sites(producers, from, topic).into_iter();
        topics.extend(written.filter_map(|site| copy_in(mirrors, (site, topic), to)));
    }
    let there = ConsumerPlan { topics, ..consumer.clone() };
    let (topics, hosts) = (consumer.topics.clone(), there.hosts());
    Ok(Some(FailOver { table: table.to_owned(), from, to, topics, hosts, group: Some(there) }))
}
