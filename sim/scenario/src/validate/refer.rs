//! Names that targets and expressions mention: whether they exist, in this cluster, with so many partitions.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;

use super::Marks;
use super::load::Load;
use crate::codes;
use crate::diagnostic::{Sink, TextProblem, suggest};
use crate::expect::Expectation;
use crate::expr::{MaxOf, Metric, Quantity, Window};
use crate::lexer::Tokens;
use crate::plan::{ClusterPlan, ConsumerPlan, Injection, Plan, ProducerPlan, TopicPlan};
use crate::read::Section;
use crate::target::Target;
use crate::tree::Node;

/// The names of one variant.
#[derive(Debug)]
pub(crate) struct Names<'p> {
    cluster: Option<&'p ClusterPlan>,
    /// The number of partitions that faults give a topic at most.
    grown: BTreeMap<String, i32>,
    /// The clients' tables that could be read.
    clients: (&'p [ProducerPlan], &'p [ConsumerPlan]),
    topics: &'p [TopicPlan],
    topic_names: Vec<&'p str>,
    /// The kind and the name of each table of clients, and of each database.
    tables: Vec<(&'static str, &'p str)>,
    sites: &'p [String],
    /// Of the consumers, those without a group; one that could not be read may have one.
    alone: Vec<&'p str>,
    pub(super) expansions: super::operations::Expansions,
}

/// Names of the consumers that have no group.
fn without_group(consumers: &[ConsumerPlan]) -> Vec<&str> {
    let alone = consumers.iter().filter(|consumer| consumer.group.is_none());
    alone.map(|consumer| consumer.name.as_str()).collect()
}

impl<'p> Names<'p> {
    pub(super) fn of(cluster: Option<&'p ClusterPlan>, load: &'p Load, grown: BTreeMap<String, i32>) -> Self {
        let clients = load.client_names.iter().map(|(kind, name)| (*kind, name.as_str()));
        let mirrors = load.mirror_names.iter().map(|name| ("mirror", name.as_str()));
        Names {
            cluster,
            grown,
            clients: (&load.producers, &load.consumers),
            topics: &load.topics,
            topic_names: load.topic_names.iter().map(String::as_str).collect(),
            tables: clients.chain(mirrors).collect(),
            sites: &load.site_names,
            alone: without_group(&load.consumers),
            expansions: BTreeMap::new(),
        }
    }

    /// For expectations, which name no database. `plan` is [`Plan::with_all_tables`] of `variant`.
    fn of_plan(variant: &'p Plan, plan: &'p Plan) -> Self {
        let clients = variant.each_site().flat_map(Plan::clients);
        Names {
            cluster: Some(&plan.cluster),
            grown: plan
                .topics
                .iter()
                .map(|topic| (topic.name.to_string(), plan.most_partitions(topic)))
                .collect(),
            clients: (&plan.producers, &plan.consumers),
            topics: &plan.topics,
            topic_names: plan.topics.iter().map(|topic| topic.name.as_str()).collect(),
            tables: clients.map(|client| (client.kind(), client.name())).collect(),
            sites: &plan.sites.names,
            alone: without_group(&plan.consumers),
            expansions: BTreeMap::new(),
        }
    }

    pub(super) fn with_expansions(self, expansions: super::operations::Expansions) -> Self {
        Names { expansions, ..self }
    }

    /// Notes a target that can never exist.
    pub(super) fn check_target(&self, sink: &mut Sink<'_>, node: &Node, target: &Target) -> bool {
        match target {
            Target::Broker(id) => match self.brokers() {
                Some(brokers) if id.0 < 1 || id.0 > i32::from(brokers) => {
                    let problem = impossible(
                        node,
                        &target.to_string(),
                        format!("there is no broker {id}"),
                        "no such broker",
                    );
                    sink.text(node, problem.help(format!(
                        "the cluster has brokers 1 to {brokers}; `brokers = {}` in [cluster] makes it larger",
                        i32::from(brokers) + 1
                    )));
                    false
                }
                _ => true,
            },
            Target::Leader(partition) | Target::Isr(partition) => self.check_partition(sink, node, partition),
            Target::Followers(partition) | Target::AnyFollower(partition) => {
                self.check_partition(sink, node, partition)
                    && self.check_follower(sink, node, partition, target)
            }
            Target::Producer(name) => self.check_table(sink, node, "producer", name),
            Target::Consumer(name) => self.check_table(sink, node, "consumer", name),
            Target::Stream(name) => self.check_table(sink, node, "stream", name),
            Target::Worker(name) => self.check_table(sink, node, "connector", name),
            Target::Database(name) => self.check_table(sink, node, "database", name),
            Target::Site(name) => self.check_name(
                sink,
                node,
                "site",
                name,
                &self.sites.iter().map(String::as_str).collect::<Vec<_>>(),
            ),
            Target::Mirror(name) => self.check_table(sink, node, "mirror", name),
            Target::OneController(number) => self.check_controller(sink, node, *number),
            Target::Rack(name) => self.cluster.is_none_or(|cluster| {
                self.check_name(
                    sink,
                    node,
                    "rack",
                    name,
                    &cluster.racks.as_ref().map(|racks| racks.names()).unwrap_or_default(),
                )
            }),
            Target::Minority(set) => {
                self.check_target(sink, node, set) && self.check_minority(sink, node, set)
            }
            Target::Topic(_) => {
                let problem = TextProblem::new(
                    codes::BAD_TARGET,
                    place(node, &target.to_string()),
                    format!("`{target}` is not a machine"),
                );
                sink.text(
                    node,
                    problem
                        .label("a topic")
                        .help("a topic is the target of `alter-config` and `add-partitions`"),
                );
                false
            }
            Target::Link(a, b) | Target::Except(a, b) => {
                self.check_target(sink, node, a) & self.check_target(sink, node, b)
            }
            Target::Coordinator(name) => {
                self.tables.contains(&("stream", name)) || self.check_group(sink, node, name)
            }
            Target::TransactionCoordinator(name) => {
                let writers = [self.of_kind("producer"), self.of_kind("consumer")].concat();
                self.check_name(sink, node, "producer", name, &writers)
            }
            Target::Any(set) | Target::Majority(set) => self.check_target(sink, node, set),
            Target::Disk(host) => self.check_target(sink, node, host),
            Target::Controller | Target::AllControllers | Target::AllBrokers | Target::Rest => true,
        }
    }

    /// Notes a name that is no consumer group.
    pub(super) fn check_group(&self, sink: &mut Sink<'_>, node: &Node, name: &str) -> bool {
        if !self.check_table(sink, node, "consumer", name) {
            return false;
        }
        let group = self.is_group(name);
        if !group {
            let message = format!("the consumer `{name}` has no group");
            let problem = TextProblem::new(codes::IMPOSSIBLE_TARGET, place(node, name), message);
            sink.text(node, problem.label("no group").help(format!("add `members` to [consumer.{name}]")));
        }
        group
    }

    /// Whether the consumer has a group.
    pub(super) fn is_group(&self, name: &str) -> bool {
        !self.alone.contains(&name)
    }

    /// Whether the target is members of a group.
    pub(super) fn is_members(&self, target: &Target) -> bool {
        matches!(target.base(), Target::Consumer(name) if self.is_group(name))
    }

    /// The partition that the key `partition` names.
    pub(super) fn partition(&self, sink: &mut Sink<'_>, section: &Section<'_>) -> Option<TopicPartition> {
        let (text, node) = section.text(sink, "partition")?;
        let mut tokens = Tokens::new(text);
        let read = tokens.partition(codes::BAD_TARGET).and_then(|partition| match tokens.peek() {
            None => Ok(partition),
            Some(_) => Err(tokens.unexpected(codes::BAD_TARGET, "the end of the partition")),
        });
        match read {
            // The operator cannot wait for a partition that a fault may add.
            Ok(partition) => {
                self.check_partition_of(sink, node, &partition, |topic| topic.partitions).then_some(partition)
            }
            Err(problem) => {
                sink.text(node, problem);
                None
            }
        }
    }

    /// The topic of that name.
    pub(super) fn topics(&self) -> &[TopicPlan] {
        self.topics
    }

    /// So many brokers the cluster has.
    pub(super) fn brokers(&self) -> Option<u16> {
        self.cluster.map(|cluster| cluster.brokers)
    }

    pub(super) fn sites(&self) -> &[String] {
        self.sites
    }

    pub(super) fn cluster(&self) -> Option<&ClusterPlan> {
        self.cluster
    }

    pub(super) fn producers(&self) -> &[ProducerPlan] {
        self.clients.0
    }

    pub(super) fn consumers(&self) -> &[ConsumerPlan] {
        self.clients.1
    }

    /// The topic of this name; notes a name that is none.
    pub(super) fn topic(&self, sink: &mut Sink<'_>, node: &Node, name: &str) -> Option<&TopicPlan> {
        self.check_name(sink, node, "topic", name, &self.topic_names);
        self.topics.iter().find(|topic| topic.name.as_str() == name)
    }

    fn check_controller(&self, sink: &mut Sink<'_>, node: &Node, number: i32) -> bool {
        let Some(cluster) = self.cluster.filter(|cluster| cluster.controller(number).is_none()) else {
            return true;
        };
        let written = format!("controller {number}");
        let problem = impossible(node, &written, format!("there is no {written}"), "no such controller");
        let ids: Vec<String> = cluster.controller_ids().map(|id| id.to_string()).collect();
        sink.text(node, problem.help(format!("count them from 1, or use a node id: {}", ids.join(", "))));
        false
    }

    fn check_minority(&self, sink: &mut Sink<'_>, node: &Node, set: &Target) -> bool {
        let size = self.cluster.and_then(|cluster| match set {
            Target::AllBrokers => Some(cluster.brokers),
            Target::AllControllers => Some(cluster.controllers),
            _ => None,
        });
        let Some(size) = size.filter(|size| *size < 3) else { return true };
        let problem = impossible(node, "minority", format!("a minority of {size} is empty"), "never exists");
        sink.text(node, problem.help(format!("a minority needs at least 3 machines in `{set}`")));
        false
    }

    pub(super) fn check_partition(
        &self,
        sink: &mut Sink<'_>,
        node: &Node,
        partition: &TopicPartition,
    ) -> bool {
        let most = |topic: &TopicPlan| {
            self.grown.get(topic.name.as_str()).copied().unwrap_or(0).max(topic.partitions)
        };
        self.check_partition_of(sink, node, partition, most)
    }

    fn check_partition_of(
        &self,
        sink: &mut Sink<'_>,
        node: &Node,
        partition: &TopicPartition,
        count: impl Fn(&TopicPlan) -> i32,
    ) -> bool {
        let name = partition.topic.as_str();
        if !self.check_name(sink, node, "topic", name, &self.topic_names) {
            return false;
        }
        let topic = self.topics.iter().find(|topic| topic.name == partition.topic);
        let Some(topic) = topic.filter(|topic| partition.partition.0 >= count(topic)) else {
            return true;
        };
        let message = format!("there is no partition {partition}");
        let problem = impossible(node, &partition.to_string(), message, "no such partition");
        sink.text(
            node,
            problem.help(match count(topic) {
                1 => format!("`{name}` has one partition, {name}/0"),
                many => format!("`{name}` has partitions 0 to {}", many - 1),
            }),
        );
        false
    }

    fn check_follower(
        &self,
        sink: &mut Sink<'_>,
        node: &Node,
        partition: &TopicPartition,
        target: &Target,
    ) -> bool {
        let alone = self.topics.iter().any(|topic| topic.name == partition.topic && topic.replication < 2);
        if alone {
            let message = format!("`{partition}` has one replica, so it never has a follower");
            let problem = impossible(node, &target.to_string(), message, "never exists");
            sink.text(node, problem.help(format!("raise `replication` in [topic.{}]", partition.topic)));
        }
        !alone
    }

    fn of_kind(&self, kind: &str) -> Vec<&str> {
        self.tables.iter().filter(|(own, _)| *own == kind).map(|(_, name)| *name).collect()
    }

    fn check_table(&self, sink: &mut Sink<'_>, node: &Node, kind: &str, name: &str) -> bool {
        self.check_name(sink, node, kind, name, &self.of_kind(kind))
    }

    fn check_name(&self, sink: &mut Sink<'_>, node: &Node, what: &str, name: &str, known: &[&str]) -> bool {
        let exists = known.contains(&name);
        if !exists {
            let at = place(node, name);
            let message = format!("there is no {what} `{}`", crate::tree::shorten(name));
            let problem = TextProblem::new(codes::UNKNOWN_NAME, at, message).label(format!("unknown {what}"));
            sink.text(
                node,
                match known {
                    [] => problem.help(format!("the file defines no {what}")),
                    _ => problem.help(suggest(name, known.iter().copied())),
                },
            );
        }
        exists
    }

    /// Notes a quantity of a partition that does not exist.
    pub(super) fn check_quantity(&self, sink: &mut Sink<'_>, node: &Node, quantity: &Quantity) {
        if let Some(partition) = quantity.partition() {
            self.check_partition(sink, node, partition);
        }
        if let Some(group) = quantity.group() {
            self.check_group(sink, node, group);
        }
        if let Some(connector) = quantity.connector() {
            self.check_table(sink, node, "connector", connector);
        }
        if let Some(topic) = quantity.topic() {
            self.check_name(sink, node, "topic", topic, &self.topic_names);
        }
        if let Some(stream) = quantity.stream() {
            self.check_table(sink, node, "stream", stream);
        }
    }
}

fn impossible(node: &Node, written: &str, message: String, label: &str) -> TextProblem {
    TextProblem::new(codes::IMPOSSIBLE_TARGET, place(node, written), message).label(label)
}

/// Where `written` stands in the node's text; the whole text if it is spelt otherwise there.
pub(super) fn place(node: &Node, written: &str) -> std::ops::Range<usize> {
    let text = node.text().unwrap_or_default();
    match text.find(written) {
        Some(start) => start..start + written.len(),
        None => 0..text.len(),
    }
}

fn rto_of_readers(sink: &mut Sink<'_>, node: &Node, plan: &Plan, fault: &str) {
    let only_reads = |target: &Target| {
        let is = |table: &ConsumerPlan| matches!(target, Target::Consumer(name) if *name == table.name);
        plan.consumers.iter().any(|table| is(table) && table.output.is_none())
    };
    let only_hits_readers = |injection: &Injection| {
        let mut targets = injection.targets.0.iter().map(Target::base);
        !injection.moves_clients() && !injection.targets.0.is_empty() && targets.all(only_reads)
    };
    if plan.faults.iter().any(|one| one.name == fault && one.injections.iter().all(only_hits_readers)) {
        let message = format!("`{fault}` only affects consumers, and `rto` measures writes");
        let problem = TextProblem::new(codes::RTO_OF_READERS, place(node, &format!("rto({fault})")), message);
        sink.text(
            node,
            problem.label("met even if nothing is consumed").help("limit `max(end-to-end)` instead"),
        );
    }
}

fn rpo_without_site(sink: &mut Sink<'_>, node: &Node, plan: &Plan, fault: &str) {
    if plan.faults.iter().any(|one| {
        one.name == fault
            && one.injections.iter().all(|it| it.site_taken_down().is_none() && !it.moves_clients())
    }) {
        let problem =
            TextProblem::new(codes::BAD_SITES, place(node, fault), format!("`{fault}` takes no site down"));
        sink.text(
            node,
            problem
                .label("has no RPO")
                .help("name a `fail-over`, or a `crash` or `power-loss` of `site NAME`; for other faults, use `lost(FAULT)`"),
        );
    }
}

/// Notes a measure of failovers whose subject no `fail-over` concerns.
fn without_failover(sink: &mut Sink<'_>, node: &Node, variant: &Plan, quantity: &Quantity) {
    let (name, is_concerned) = match quantity {
        Quantity::RepeatedAfter(name) => {
            let own = variant.faults.iter().filter(|fault| fault.name == *name);
            (name, own.flat_map(|fault| &fault.injections).any(Injection::moves_clients))
        }
        Quantity::Unprocessed(name) | Quantity::Reordered(name) => {
            let has = |site: &Plan| {
                site.consumers.iter().any(|it| it.name == *name && site.is_affected_by_moves(it))
            };
            (name, variant.each_site().any(has))
        }
        Quantity::Diverged(name) => {
            let mut topics = variant.sites.fail_overs.iter().flat_map(|table| &table.topics);
            (name, topics.any(|topic| topic.as_str() == name))
        }
        _ => return,
    };
    if !is_concerned {
        let message = format!("no `fail-over` concerns `{name}`");
        let help = "this measure needs one; limit the expectation with `on` if only some variants have it";
        sink.text(
            node,
            TextProblem::new(codes::BAD_SITES, place(node, name), message)
                .label("has no failover")
                .help(help),
        );
    }
}

/// A kind of table, and the names of those that a variant has.
type Tables = (&'static str, fn(&Plan) -> Vec<&str>);
const FAULTS: Tables = ("fault", |plan| plan.faults.iter().map(|one| one.name.as_str()).collect());
const PRODUCERS: Tables = ("producer", |plan| plan.producers.iter().map(|one| one.name.as_str()).collect());
const CONSUMERS: Tables = ("consumer", |plan| plan.consumers.iter().map(|one| one.name.as_str()).collect());

/// Notes a name that is missing in a variant of the expectation, although `other` has it.
fn only_in_some(sink: &mut Sink<'_>, node: &Node, (what, name): (&str, &str), other: &Plan) {
    let message = format!("not every variant has the {what} `{name}`");
    let problem =
        TextProblem::new(codes::UNKNOWN_NAME, place(node, name), message).label("only in some variants");
    let help = format!("limit the expectation with `on` to those that have it, such as {}", other.label);
    sink.text(node, problem.help(help));
}

/// Notes partitions and faults that expectations mention and that no variant they are about has.
pub(super) fn expectations(
    sink: &mut Sink<'_>,
    read: Vec<(Expectation, Node)>,
    variants: &[(Plan, Vec<Marks>)],
) -> Vec<Expectation> {
    for (expectation, node) in &read {
        let Some(expr) = expectation.claim.condition() else { continue };
        for (variant, _) in variants.iter().filter(|(plan, _)| expectation.applies_to(&plan.axis_values)) {
            let plan = &variant.with_all_tables();
            let names = Names::of_plan(variant, plan);
            let check = |sink: &mut Sink<'_>, (what, of): Tables, name: &str| {
                let own = of(plan);
                if own.contains(&name) {
                    return;
                }
                match variants.iter().find(|(other, _)| of(other).contains(&name)) {
                    Some((other, _)) => only_in_some(sink, node, (what, name), other),
                    None => _ = names.check_name(sink, node, what, name, &own),
                }
            };
            for (quantity, window) in expr.quantities() {
                names.check_quantity(sink, node, quantity);
                let inner = match quantity {
                    Quantity::Max(MaxOf::Quantity(inner)) => inner,
                    other => other,
                };
                if let Quantity::Rto(fault) = inner {
                    check(sink, FAULTS, fault);
                    rto_of_readers(sink, node, plan, fault);
                }
                if let Quantity::Rpo(fault) | Quantity::RpoTime(fault) = inner {
                    check(sink, FAULTS, fault);
                    rpo_without_site(sink, node, plan, fault);
                }
                without_failover(sink, node, variant, inner);
                if let Quantity::LostBy(fault) | Quantity::Duration(fault) | Quantity::Moved(fault) = inner {
                    check(sink, FAULTS, fault);
                }
                match window {
                    Some(Window::During(fault)) => check(sink, FAULTS, fault),
                    Some(Window::Of(consumer)) if quantity.metric() == Some(Metric::EndToEnd) => {
                        check(sink, CONSUMERS, consumer);
                    }
                    Some(Window::Of(producer)) => check(sink, PRODUCERS, producer),
                    Some(Window::OutsideFaults | Window::ByEnd) | None => {}
                }
            }
        }
    }
    read.into_iter().map(|(expectation, _)| expectation).collect()
}
