//! Operations that take many steps: `rolling-restart`, `reassign`, `expand` and `drain`.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::{NodeId, TopicName, TopicPartition};

use super::action::targets;
use super::operate::{needed_partition, no_duration, replicas};
use super::refer::Names;
use crate::action::Action;
use crate::diagnostic::{Sink, TextProblem};
use crate::limits::BROKERS_MAX;
use crate::plan::ClusterPlan;
use crate::read::Section;
use crate::reassignment::{self, Assignment, FILE_KEY, Placement, TEXT_KEY};
use crate::target::{Target, TargetExpr};
use crate::tree::{Entry, Kind, Node, shorten};
use crate::{codes, units};

/// The brokers that each fault with `expand` adds, by the path of its table.
pub(super) type Expansions = BTreeMap<String, Vec<NodeId>>;

/// Gives a cluster the brokers that these faults add, so that other faults can name them.
pub(super) fn expansions<'t>(
    faults: impl Iterator<Item = &'t Entry>,
    cluster: &mut ClusterPlan,
) -> Expansions {
    let of_fault = |fault: &Entry| {
        let table = fault
            .node
            .table()
            .filter(|it| it.get("action").and_then(|it| it.node.text()) == Some("expand"))?;
        let Kind::Integer(Some(count)) = table.get("brokers")?.node.kind else { return None };
        let first = cluster.brokers + 1;
        if !(1..=BROKERS_MAX - i64::from(cluster.brokers)).contains(&count) {
            return None;
        }
        cluster.brokers += u16::try_from(count).ok()?;
        Some((
            format!("fault.{}", fault.key),
            (first..=cluster.brokers).map(|id| NodeId(id.into())).collect(),
        ))
    };
    faults.filter_map(of_fault).collect()
}

pub(crate) fn rolling_restart(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let nodes = match section.entry("target") {
        Some(_) => nodes(sink, section, names, "rolling-restart")?,
        None => TargetExpr(vec![Target::AllBrokers]),
    };
    Some((Action::RollingRestart, nodes))
}

pub(crate) fn expand(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let action = action(sink, section, "expand", Some(Placement::Expand));
    only_a_site(sink, section, names, "expand");
    let Some(node) = section.node("brokers") else {
        section.missing(sink, "brokers", "brokers = 3");
        return None;
    };
    section.integer(sink, "brokers", 1, BROKERS_MAX)?;
    names.cluster()?;
    let Some(added) = names.expansions.get(section.path) else {
        let (message, help) = match section.path.ends_with(']') {
            true => ("`expand` cannot be an entry of `pick`".to_owned(), "give it a fault of its own"),
            false => (format!("a cluster cannot grow beyond {BROKERS_MAX} brokers"), "add fewer"),
        };
        sink.push(
            node.span,
            TextProblem::new(codes::BAD_FAULT, 0..0, message).label("cannot be added").help(help),
        );
        return None;
    };
    Some((action?, TargetExpr(added.iter().copied().map(Target::Broker).collect())))
}

pub(crate) fn drain(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let action = action(sink, section, "drain", Some(Placement::Drain));
    let (drained, cluster) = (nodes(sink, section, names, "drain")?, names.cluster()?);
    let is_drained = |id: &NodeId| {
        drained.0.iter().any(|target| match target {
            Target::Broker(named) => named == id,
            Target::Rack(rack) => cluster.rack_of(*id) == Some(rack.as_str()),
            target => *target == Target::AllBrokers,
        })
    };
    let (left, span) =
        (cluster.broker_ids().filter(|id| !is_drained(id)).count(), section.node("target")?.span);
    if let Some(topic) =
        names.topics().iter().find(|topic| usize::from(topic.replication.unsigned_abs()) > left)
    {
        let message =
            format!("topic `{}` needs {} brokers, but `drain` leaves {left}", topic.name, topic.replication);
        let problem =
            TextProblem::new(codes::IMPOSSIBLE_REPLICATION, 0..0, message).label("leaves too few brokers");
        sink.push(
            span,
            problem.help("drain fewer brokers, add some first with `expand`, or lower `replication`"),
        );
        return None;
    }
    Some((action?, drained))
}

pub(crate) fn reassign(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    only_a_site(sink, section, names, "reassign");
    let assignment = match [FILE_KEY, TEXT_KEY].into_iter().find(|key| section.entry(key).is_some()) {
        Some(key) => of_json(sink, section, names, key),
        None => {
            let partition = needed_partition(sink, section, names);
            partition.zip(replicas(sink, section, names)).map(|one| Assignment::from([one]))
        }
    };
    Some((action(sink, section, "reassign", assignment.map(Placement::Given))?, TargetExpr::default()))
}

/// Reads what all reassignments have in common.
fn action(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    name: &str,
    placement: Option<Placement>,
) -> Option<Action> {
    no_duration(sink, section, name, "it ends when every new replica has caught up");
    let rate = |text: &str| match units::bytes_per_second(text)? {
        0 => Err(TextProblem::new(codes::BAD_RANGE, 0..text.len(), "a throttle of zero copies nothing")
            .label("must be greater than zero")
            .help("omit `throttle` to copy at full speed")),
        rate => Ok(rate),
    };
    let throttle = match section.entry("throttle") {
        Some(_) => Some(section.quantity(sink, "throttle", "a rate in bytes", ["B/s", "MB/s"], rate)?),
        None => None,
    };
    Some(Action::Reassign { placement: placement?, throttle })
}

/// A target that names brokers, or for a restart also controllers.
fn nodes(sink: &mut Sink<'_>, section: &Section<'_>, names: &Names<'_>, action: &str) -> Option<TargetExpr> {
    let found = targets(sink, section, names, "target")?;
    let is_wrong = |target: &Target| {
        target.is_client()
            || match target.base() {
                Target::Rest | Target::Link(..) | Target::Disk(_) => true,
                Target::Controller | Target::AllControllers | Target::OneController(_) => action == "drain",
                _ => false,
            }
    };
    if let Some((target, node)) = found.iter().find(|(target, _)| is_wrong(target)) {
        let message = format!("`{target}` cannot be the target of `{action}`");
        let problem = TextProblem::new(codes::BAD_TARGET, 0..0, message).label("not a broker");
        sink.push(node.span, problem.help("name brokers: `broker 1`, `rack a`"));
        return None;
    }
    Some(TargetExpr(found.into_iter().map(|(target, _)| target).collect()))
}

/// Notes a target that does more than choose the site.
fn only_a_site(sink: &mut Sink<'_>, section: &Section<'_>, names: &Names<'_>, action: &str) {
    let Some(node) = section.node("target") else { return };
    if targets(sink, section, names, "target")
        .is_some_and(|found| !matches!(found[..], [(Target::Site(_), _)]))
    {
        let problem =
            TextProblem::new(codes::BAD_TARGET, 0..0, format!("the target of `{action}` can only be a site"));
        sink.push(node.span, problem.label("not a site").help("remove `target`, or write \"site NAME\""));
    }
}

fn of_json(sink: &mut Sink<'_>, section: &Section<'_>, names: &Names<'_>, key: &str) -> Option<Assignment> {
    let others = ["partition", "replicas", TEXT_KEY].into_iter().filter(|other| *other != key);
    for entry in others.filter_map(|other| section.entry(other)) {
        let message = format!("`{}` cannot be combined with `{key}`", section.path_of(&entry.key));
        let problem = TextProblem::new(codes::BAD_FAULT, 0..0, message).label("conflicts with the JSON");
        sink.push(entry.key_span, problem.help("remove one of them"));
    }
    let (written, node) = section.text(sink, key).filter(|(written, _)| !written.contains("${"))?;
    let read = match (key, sink.bundle) {
        (FILE_KEY, Some(bundle)) => {
            bundle.resolve(node.span.start, written).map_err(str::to_owned).and_then(|name| {
                let file = bundle.file(&name).ok_or_else(|| bundle.why_missing(&name).to_owned())?;
                reassignment::parse(&bundle.text[file.at.clone()])
            })
        }
        _ => reassignment::parse(written),
    };
    let assignment = read.inspect_err(|why| {
        let message = format!("`{}` cannot be read: {why}", section.path_of(key));
        let help = "give the JSON for kafka-reassign-partitions --execute, or the whole output of --generate";
        sink.push(
            node.span,
            TextProblem::new(codes::BAD_FILE, 0..0, message).label("cannot be read").help(help),
        );
    });
    assignment
        .ok()
        .filter(|all| all.iter().all(|(partition, replicas)| fits(sink, node, names, partition, replicas)))
}

/// Notes an entry of the JSON that this cluster cannot have.
fn fits(
    sink: &mut Sink<'_>,
    node: &Node,
    names: &Names<'_>,
    partition: &TopicPartition,
    replicas: &[NodeId],
) -> bool {
    let Some(cluster) = names.cluster() else { return false };
    let partitions = match partition.topic.as_str() {
        TopicName::CONSUMER_OFFSETS => cluster.config.group.offsets_topic_num_partitions,
        TopicName::TRANSACTION_STATE => cluster.config.transaction.state_log_num_partitions,
        name => match names.topic(sink, node, name) {
            Some(topic) => topic.partitions,
            None => return false,
        },
    };
    let unknown = replicas.iter().find(|id| !(1..=i32::from(cluster.brokers)).contains(&id.0));
    let why = match unknown {
        _ if !(0..partitions).contains(&partition.partition.0) => {
            format!("its topic has partitions 0 to {}", partitions - 1)
        }
        Some(id) => format!("there is no broker {id}; the cluster has brokers 1 to {}", cluster.brokers),
        None if replicas.is_empty() => "it has no replicas".to_owned(),
        None if BTreeSet::from_iter(replicas).len() < replicas.len() => "it has a broker twice".to_owned(),
        None => return true,
    };
    let message = format!("{} cannot be reassigned: {why}", shorten(&partition.to_string()));
    let problem = TextProblem::new(codes::BAD_TARGET, 0..0, message).label("does not fit this cluster");
    sink.push(node.span, problem.help("change the JSON, or the cluster of the scenario"));
    false
}
