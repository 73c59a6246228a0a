//! What the streams of a plan rule out for the rest of it.

use std::collections::BTreeSet;

use tribunal_engine::id::TopicName;

use super::Marks;
use crate::action::Action;
use crate::codes;
use crate::diagnostic::{Sink, TextProblem};
use crate::plan::{Plan, StreamPlan};

pub(super) fn check(sink: &mut Sink<'_>, plan: &Plan, marks: &Marks) {
    for stream in &plan.streams {
        let span = marks.get(&format!("stream.{}", stream.name)).copied().unwrap_or_default();
        if let Some((message, help)) = conflict(plan, stream) {
            sink.push(
                span,
                TextProblem::new(codes::BAD_STREAM, 0..0, message).label("this stream").help(help),
            );
        }
        let replicas = |names: &[TopicName]| {
            plan.topics
                .iter()
                .filter(|topic| names.contains(&topic.name))
                .map(|topic| topic.replication)
                .max()
        };
        let internal = replicas(&stream.changelogs).max(replicas(&stream.repartitions));
        if let Some(of_source) = replicas(&stream.sources)
            .filter(|most| *most > 1 && internal == Some(1) && stream.config.replication_factor < 0)
        {
            let message = format!("the internal topics of `{}` have one replica", stream.name);
            let problem = TextProblem::new(codes::ONE_INTERNAL_REPLICA, 0..0, message)
                .label("default.replication.factor is 1");
            sink.push(span, problem.help(format!("add config = {{ \"replication.factor\" = {of_source} }}")));
        }
    }
}

/// A message and its help.
fn conflict(plan: &Plan, stream: &StreamPlan) -> Option<(String, &'static str)> {
    let others = || plan.streams.iter().filter(|other| other.name != stream.name);
    let written = plan.writers().map(|writer| (writer.name, writer.topic));
    let mut written =
        written.chain(others().flat_map(|other| other.outputs().map(|topic| (other.name.as_str(), topic))));
    if let Some((other, topic)) = written.find(|(_, topic)| stream.owns(topic)) {
        return Some((
            format!("`{other}` writes to `{topic}`, which belongs to `{}`", stream.name),
            "give each stream an output topic of its own",
        ));
    }
    let mut read =
        plan.consumers.iter().flat_map(|table| table.topics.iter().map(|topic| (&table.name, topic)));
    if let Some((consumer, topic)) = read.find(|(_, topic)| stream.owns(topic)) {
        let help = "remove the consumer: the run reads the results of every stream, and measures their delay. Another stream can read them";
        return Some((
            format!("the consumer `{consumer}` reads `{topic}`, which belongs to `{}`", stream.name),
            help,
        ));
    }
    if let Some(topic) = returns(plan, stream) {
        return Some((
            format!("the results of `{}` return to it through `{topic}`: it would loop forever", stream.name),
            "write to another topic",
        ));
    }
    let groups = plan.consumers.iter().filter_map(|table| Some(table.group.as_ref()?.id.as_str()));
    if let Some(group) =
        groups.chain(others().filter_map(StreamPlan::group)).find(|group| Some(*group) == stream.group())
    {
        return Some((format!("the group `{group}` is used twice"), "set another application.id"));
    }
    let clients =
        plan.producers.iter().map(|table| &table.name).chain(plan.consumers.iter().map(|table| &table.name));
    if clients.into_iter().any(|name| *name == stream.name) {
        return Some((
            format!("`{}` is also the name of a producer or a consumer", stream.name),
            "rename one of them",
        ));
    }
    plan.faults.iter().find_map(|fault| {
        let grown = fault.injections.iter().find_map(|injection| match &injection.action {
            Action::AddPartitions { topic, .. } => stream.topics().find(|own| *own == topic),
            _ => None,
        })?;
        let help = "keys would move to other partitions than their state, and Kafka Streams refuses to start; use another topic";
        Some((format!("the fault `{}` adds partitions to `{grown}`, which `{}` uses", fault.name, stream.name), help))
    })
}

/// One of its sources that its own results reach.
fn returns<'p>(plan: &'p Plan, stream: &'p StreamPlan) -> Option<&'p TopicName> {
    let mut reached: BTreeSet<&TopicName> = stream.sinks.iter().collect();
    for _ in &plan.streams {
        let readers: Vec<_> = plan
            .streams
            .iter()
            .filter(|other| other.sources.iter().any(|topic| reached.contains(topic)))
            .collect();
        reached.extend(readers.into_iter().flat_map(|other| &other.sinks));
    }
    stream.sources.iter().find(|topic| reached.contains(topic))
}
