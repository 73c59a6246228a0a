//! What an operator does to a running cluster: `add`, `move-leader`, `drop-slot`.

use tribunal_engine::id::{NodeId, TopicPartition};

use super::action::targets;
use super::refer::Names;
use crate::action::Action;
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::limits::FACTOR_MAX;
use crate::plan::{FaultPlan, late_brokers};
use crate::read::Section;
use crate::target::{Target, TargetExpr};
use crate::tree::{Kind, Node};

/// New brokers, each named by its id, and new members of groups.
pub(crate) fn add(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    no_duration(sink, section, "add", "an added broker stays in the cluster");
    let found = targets(sink, section, names, "target")?;
    let mut good = true;
    for (target, node) in &found {
        let can = match target {
            Target::Broker(_) | Target::Stream(_) => true,
            Target::Consumer(name) => names.is_group(name),
            _ => false,
        };
        if !can {
            let message =
                format!("`{target}` cannot be added: `add` takes a broker id, a consumer group or a stream");
            let problem = TextProblem::new(codes::BAD_TARGET, 0..0, message).label("cannot be added");
            let help = "a new broker has no role yet, so use its id: target = \"broker 4\", or \"consumer \
                billing\" with `members`";
            sink.push(node.span, problem.help(help));
            good = false;
        }
    }
    good.then(|| (Action::Add, TargetExpr(found.into_iter().map(|(target, _)| target).collect())))
}

/// Members of groups leave for good.
pub(crate) fn remove(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    no_duration(sink, section, "remove", "a removed member does not return; use `restart` for that");
    Some((Action::Remove, members(sink, section, names, "remove")?))
}

/// Members of groups work slowly.
pub(crate) fn slow_work(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    if section.entry("factor").is_none() {
        section.missing(sink, "factor", "factor = 20");
    }
    let factor = section.integer(sink, "factor", 2, FACTOR_MAX);
    let targets = members(sink, section, names, "slow-work")?;
    Some((Action::SlowWork { factor: u32::try_from(factor?).ok()? }, targets))
}

/// The targets of an action that only members of consumer groups know.
fn members(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
    action: &str,
) -> Option<TargetExpr> {
    let found = targets(sink, section, names, "target")?;
    let mut good = true;
    for (target, node) in &found {
        if !(names.is_members(target) || action == "remove" && matches!(target.base(), Target::Stream(_))) {
            let message = format!("`{target}` is not a member of a consumer group, but `{action}` needs one");
            let problem = TextProblem::new(codes::BAD_TARGET, 0..0, message).label("not a member of a group");
            sink.push(
                node.span,
                problem.help("name a consumer with `members`: target = \"any(consumer billing)\""),
            );
            good = false;
        }
    }
    good.then(|| TargetExpr(found.into_iter().map(|(target, _)| target).collect()))
}

/// The preferred leader takes over.
pub(crate) fn move_leader(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    no_duration(sink, section, "move-leader", "a leader stays until it is moved again");
    let partition = needed_partition(sink, section, names)?;
    Some((Action::MoveLeader(partition), TargetExpr::default()))
}

/// Databases lose their slots.
pub(crate) fn drop_slot(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    no_duration(sink, section, "drop-slot", "a dropped slot does not return");
    let found = targets(sink, section, names, "target")?;
    if let Some((target, node)) =
        found.iter().find(|(target, _)| !matches!(target.base(), Target::Database(_)))
    {
        let message = format!("`{target}` has no replication slot: `drop-slot` takes a database");
        let problem = TextProblem::new(codes::BAD_TARGET, 0..0, message).label("not a database");
        sink.push(node.span, problem.help("name a [database.NAME]: target = \"database shop\""));
        return None;
    }
    Some((Action::DropSlot, TargetExpr(found.into_iter().map(|(target, _)| target).collect())))
}

pub(super) fn no_duration(sink: &mut Sink<'_>, section: &Section<'_>, action: &str, help: &str) {
    let Some(entry) = section.entry("for") else { return };
    let message = format!("`for` does not apply to the action `{action}`");
    let problem = TextProblem::new(codes::BAD_FAULT, 0..0, message).label("it has no duration");
    sink.push(entry.key_span, problem.help(help));
}

pub(super) fn needed_partition(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<TopicPartition> {
    if section.entry("partition").is_none() {
        section.missing(sink, "partition", "partition = \"orders/0\"");
    }
    names.partition(sink, section)
}

/// `replicas = [4, 2, 3]`: brokers of this cluster, each once.
pub(super) fn replicas(sink: &mut Sink<'_>, section: &Section<'_>, names: &Names<'_>) -> Option<Vec<NodeId>> {
    let Some(node) = section.node("replicas") else {
        section.missing(sink, "replicas", "replicas = [4, 2, 3]");
        return None;
    };
    brokers_of(sink, section, node, names.brokers())
}

/// The replicas of one partition.
pub(super) fn brokers_of(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    node: &Node,
    brokers: Option<u16>,
) -> Option<Vec<NodeId>> {
    let Some(nodes) = node.array() else {
        sink.wrong_type(
            node,
            &section.path_of("replicas"),
            "a list of broker ids, the preferred leader first",
        );
        return None;
    };
    if nodes.is_empty() {
        let message = format!("`{}` names no broker", section.path_of("replicas"));
        sink.push(node.span, TextProblem::new(codes::BAD_TARGET, 0..0, message).label("an empty list"));
        return None;
    }
    let mut replicas = Vec::new();
    let mut good = true;
    for node in nodes {
        match replica(node, brokers, &replicas) {
            Ok(id) => replicas.push(id),
            Err(problem) => {
                sink.push(node.span, problem);
                good = false;
            }
        }
    }
    good.then_some(replicas)
}

fn replica(node: &Node, brokers: Option<u16>, before: &[NodeId]) -> Result<NodeId, TextProblem> {
    let bad = |message: String, label: &str| {
        TextProblem::new(codes::BAD_TARGET, 0..0, message).label(label.to_owned())
    };
    let id = match node.kind {
        Kind::Integer(Some(number)) => i32::try_from(number).ok().map(NodeId),
        _ => None,
    };
    let Some(id) = id else {
        return Err(bad("a replica is a broker's id, a whole number".to_owned(), "not a broker id"));
    };
    if let Some(brokers) = brokers.filter(|brokers| id.0 < 1 || id.0 > i32::from(*brokers)) {
        let problem = bad(format!("there is no broker {id}"), "no such broker");
        return Err(problem.help(format!("the cluster has brokers 1 to {brokers}")));
    }
    if before.contains(&id) {
        return Err(bad(format!("broker {id} is named twice"), "duplicate"));
    }
    Ok(id)
}

/// Notes topics that need brokers which are added only later.
pub(super) fn enough_brokers_at_first(
    sink: &mut Sink<'_>,
    faults: &[FaultPlan],
    names: &Names<'_>,
    heads: &[(String, Span)],
) {
    let adds = |fault: &&FaultPlan| {
        let brokers = |target: &Target| matches!(target, Target::Broker(_));
        fault
            .injections
            .iter()
            .any(|injection| injection.action == Action::Add && injection.targets.0.iter().any(brokers))
    };
    let add = faults.iter().find(adds);
    let (Some(brokers), Some(fault)) = (names.brokers(), add) else { return };
    let late = late_brokers(faults).len();
    let first = i32::from(brokers) - i32::try_from(late).unwrap_or(i32::MAX);
    let head = heads.iter().find(|(name, _)| *name == fault.name);
    let late_replica = names.topics().iter().find_map(|topic| {
        Some((
            &topic.name,
            topic.replicas.iter().flatten().find(|broker| late_brokers(faults).contains(broker))?,
        ))
    });
    if let Some(((topic, broker), (_, span))) = late_replica.zip(head) {
        let message = format!("topic `{topic}` has a replica on broker {broker}, which is added only later");
        let problem = TextProblem::new(codes::BAD_FAULT, 0..0, message).label("adds brokers later");
        return sink.push(
            *span,
            problem.help("list other brokers in `replicas`, and move the partition with `reassign`"),
        );
    }
    let topic = names.topics().iter().find(|topic| i32::from(topic.replication) > first);
    let (Some(topic), Some((_, span))) = (topic, head) else { return };
    let (name, replication) = (&topic.name, topic.replication);
    let there = first.max(0);
    let message = format!(
        "topic `{name}` needs {replication} brokers, but the cluster starts with {there} of \
            {brokers}"
    );
    let problem = TextProblem::new(codes::BAD_FAULT, 0..0, message).label("adds brokers later");
    sink.push(*span, problem.help("raise `brokers` in [cluster], or lower `replication`"));
}
