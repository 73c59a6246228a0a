//! From the tree of a file to validated plans, noting every problem on the way.
//!
//! The parts that do not vary (`run`, `expect`, the matrix itself) are read once; the cluster, the load and the
//! faults are read once for each variant, and a problem that several variants share is noted once.

pub(super) mod action;
mod after;
pub(super) mod alter;
mod cluster;
mod connector;
mod content;
mod database;
pub(super) mod disk;
mod fault;
mod group;
mod hardware;
mod hosts;
mod injection;
mod keys;
mod lint;
mod load;
pub(super) mod machine;
pub(super) mod operate;
pub(super) mod operations;
mod racks;
mod rate;
mod refer;
pub(super) mod request;
mod run;
pub(super) mod sites;
mod steps;
mod stream;
mod stream_topics;
pub(super) mod tables;
mod topic;
mod transaction;
mod trigger;
mod version;

use std::collections::BTreeMap;
use std::time::Duration;

pub(super) use refer::Names;
pub use trigger::moment;

use super::diagnostic::{Sink, Span, TextProblem};
use super::expect::Expectation;
use super::expr::{Expr, Quantity};
use super::limits::NAME_MAX;
use super::matrix::{Matrix, one_line};
use super::plan::{
    Assumption, Axis, ClusterPlan, FORMAT, FaultPlan, Plan, Recording, RunSettings, Scenario, Setting,
    Tolerance,
};
use super::read::Section;
use super::schema::{Key, TableKeys, Type};
use super::tree::{Entry, Kind, Node, Table};
use super::{codes, counted};

pub(super) const TOP: &TableKeys = &TableKeys::new(
    "top",
    "Top of the file",
    &[
        Key::new("format", Type::Format, "Version of the format: 1").required(),
        Key::new("name", Type::TEXT, "Title of the scenario").required(),
        Key::new("hypothesis", Type::TEXT, "The claim that the scenario tests").note("The report shows it."),
        Key::new("tags", Type::Texts, "Tags for finding the scenario").note("`tribunal list` shows them."),
        Key::new("assumed", Type::Texts, "What the scenario takes for granted").note(
            "The headline of a run names it. `tribunal new --bootstrap` lists what a cluster does not show.",
        ),
        Key::new("include", Type::Texts, "Files to merge in; values in this file override theirs"),
        Key::new("expect", Type::List(run::EXPECT), "What must be true for the scenario to pass")
            .note("See [expectations](../scenario-format.md#expectations)."),
        Key::new("run", Type::Table(run::RUN), "Duration and seeds").required(),
        Key::new(
            "matrix",
            Type::Map,
            "Values to compare, one variant per combination: acks = [\"1\", \"all\"]",
        ),
        Key::new("cluster", Type::Table(cluster::CLUSTER), "Brokers, controllers, network and disks"),
        Key::new(
            "site",
            Type::Named(cluster::OF_SITE),
            "[site.NAME]: one of several clusters, with the keys in which it differs from [cluster]",
        )
        .note("It takes all of those except `protocol`."),
        Key::new("wan", Type::Wan(sites::wan::WAN), "The network between sites; [wan.A-B] for one pair"),
        Key::new(
            "mirror",
            Type::Named(sites::mirror::MIRROR),
            "[mirror.NAME]: MirrorMaker 2 from one site to another",
        ),
        Key::new("topic", Type::Named(topic::TOPIC), "[topic.NAME]")
            .otherwise("required without a connector"),
        Key::new("producer", Type::Named(load::PRODUCER), "[producer.NAME]"),
        Key::new("consumer", Type::Named(load::CONSUMER), "[consumer.NAME]"),
        Key::new("stream", Type::Named(stream::STREAM), "[stream.NAME]: a stream processing application"),
        Key::new(
            "database",
            Type::Named(database::DATABASE),
            "[database.NAME]: tables that change, with a log and a replication slot",
        ),
        Key::new(
            "connector",
            Type::Named(connector::CONNECTOR),
            "[connector.NAME]: a Connect worker that captures a database",
        ),
        Key::new("fault", Type::Named(fault::FAULT), "[fault.NAME]: what breaks, and when"),
    ],
);

/// Where things of a plan stand in the file, by their path such as `topic.orders.config.min.insync.replicas`.
pub(super) type Marks = BTreeMap<String, Span>;

/// Reads the whole file. Without errors in `sink` the answer is a scenario.
pub(super) fn scenario(sink: &mut Sink<'_>, root: &Table, file_name: &str, source: &str) -> Option<Scenario> {
    let top = Section { path: "", table: root, head: Span::default() };
    if root.entries.is_empty() && !sink.has_errors() {
        empty(sink);
        return None;
    }
    format(sink, &top);
    top.check_keys(sink, TOP);
    let name = top.text(sink, "name").map(|(name, _)| printable(name));
    if top.entry("name").is_none() {
        top.missing(sink, "name", "name = \"What happens when the leader dies\"");
    }
    let hypothesis = top.text(sink, "hypothesis").map(|(text, _)| printable(text));
    let tags =
        top.texts(sink, "tags").unwrap_or_default().into_iter().map(|(tag, _)| printable(tag)).collect();
    for key in ["run", "expect"] {
        no_references(sink, key, top.node(key));
    }
    let run = run::settings(sink, &top);
    let matrix = Matrix::read(sink, &top);
    let expectations = run::expectations(sink, &top, &matrix);
    let (mut variants, mut sets) = (Vec::new(), Vec::new());
    for values in &matrix.combinations {
        let mut file = matrix.materialize(sink, root, values);
        let own = counted::expand(sink, &mut file);
        let Some((plan, marks)) = plan(sink, &file, &matrix, values, run.as_ref()) else { continue };
        own.check(sink, &plan);
        sets.push((plan.axis_values.clone(), own));
        variants.push((plan, marks));
    }
    let expectations = counted::for_each_member(sink, expectations, &sets);
    let expectations = refer::expectations(sink, expectations, &variants);
    if !sink.has_errors() {
        let sites =
            variants.iter().flat_map(|(plan, marks)| plan.each_site().cloned().zip(marks.iter().cloned()));
        lint::plans(sink, &sites.collect::<Vec<_>>());
    }
    let axes = axes(sink, &matrix);
    let mut scenario = Scenario {
        name: name?,
        hypothesis,
        tags,
        source: source.to_owned(),
        file_name: file_name.to_owned(),
        format: FORMAT,
        run: run?,
        axes,
        variants: variants.into_iter().map(|(plan, _)| with_expectations(plan, &expectations)).collect(),
        expectations,
    };
    run::choose_network(sink, &top, &mut scenario);
    run::scale(sink, &top, &mut scenario);
    Some(scenario)
}

fn empty(sink: &mut Sink<'_>) {
    let problem = TextProblem::new(codes::MISSING, 0..0, "the scenario is empty").label("nothing here");
    let help = "a scenario has at least format = 1, name = \"...\", [run] with a duration, a [topic.NAME] \
        and a [producer.NAME]; docs/scenario-format.md shows how to write one";
    sink.push(Span::default(), problem.help(help));
}

fn format(sink: &mut Sink<'_>, top: &Section<'_>) {
    let Some(node) = top.node("format") else {
        return top.missing(sink, "format", "format = 1");
    };
    match node.kind {
        Kind::Integer(Some(number)) if number == i64::from(FORMAT) => {}
        Kind::Integer(number) => {
            let shown = number.map_or("this".to_owned(), |number| number.to_string());
            let message = format!("format {shown} is not supported by this version");
            let problem =
                TextProblem::new(codes::FORMAT, 0..0, message).label(format!("this version reads {FORMAT}"));
            sink.push(
                node.span,
                problem.help(format!("write `format = {FORMAT}`, or get a version that reads it")),
            );
        }
        _ => sink.wrong_type(node, "format", "a whole number without quotes"),
    }
}

/// The cluster and the load of one site, or of a scenario without sites.
struct Site {
    /// The file as it sees it.
    file: Table,
    cluster: Option<ClusterPlan>,
    protocol: cluster::Protocol,
    settings: Vec<Setting>,
    load: load::Load,
    marks: Marks,
}

fn section_of(file: &Table) -> Section<'_> {
    Section { path: "", table: file, head: Span { start: 0, end: 0 } }
}

impl Site {
    fn read(sink: &mut Sink<'_>, file: Table, run: Option<&RunSettings>) -> Site {
        let (top, mut marks) = (section_of(&file), Marks::new());
        let (mut cluster, protocol, mut settings) = cluster::cluster(sink, &top, &mut marks);
        let load = load::load(sink, &top, &cluster, run.map(|run| run.duration), &mut marks, &mut settings);
        if let Some(cluster) = &mut cluster {
            racks::of_clients(sink, &top, &load, cluster);
        }
        Site { file, cluster, protocol, settings, load, marks }
    }

    /// Counts the clients that faults add.
    fn add_clients(&mut self, faults: &[FaultPlan], duration: Duration) {
        for consumer in &mut self.load.consumers {
            if let Some(group) = &mut consumer.group {
                group.added_max = fault::added_members(faults, &consumer.name, duration);
            }
        }
        for stream in &mut self.load.streams {
            stream.added_max = fault::added_members(faults, &stream.name, duration);
        }
    }
}

/// The plan of a variant, and the marks of each of its sites.
fn plan(
    sink: &mut Sink<'_>,
    file: &Table,
    matrix: &Matrix<'_>,
    values: &[usize],
    run: Option<&RunSettings>,
) -> Option<(Plan, Vec<Marks>)> {
    let top = section_of(file);
    let (names, files) = sites::split(sink, &top);
    let mut sites: Vec<Site> = files.into_iter().map(|file| Site::read(sink, file, run)).collect();
    let shared = sites::shared(sink, &top, names, &mut sites, run);
    let duration = run.map(|run| run.duration).unwrap_or_default();
    for (index, site) in sites.iter_mut().enumerate() {
        site.add_clients(&shared.faults, duration);
        let clients = site.load.clients().chain(shared.mirrors_in(index));
        hosts::check(sink, &section_of(&site.file), clients);
        group::one_table_each(sink, &section_of(&site.file), &site.load.consumers);
    }
    // A table with an error is missing in the plan, and expectations that name it would be called wrong, too.
    let fault_tables = top.node("fault").and_then(Node::table).map_or(0, |table| table.entries.len());
    if sink.has_errors()
        && (shared.faults.len() < fault_tables || sites.iter().any(|site| site.load.lacks_tables()))
    {
        return None;
    }
    let axis_values: BTreeMap<String, String> = matrix
        .axes
        .iter()
        .zip(values)
        .map(|(axis, value)| (axis.name.to_string(), axis.values[*value].0.clone()))
        .collect();
    let label: Vec<String> =
        matrix.axes.iter().map(|axis| format!("{}={}", axis.name, axis_values[&*axis.name])).collect();
    let of_site = |(own, Site { cluster, protocol, settings, load, marks, file, .. }): (usize, Site)| {
        let (faults, sites) = shared.for_site(own);
        let mut plan = Plan {
            label: label.join(", "),
            axis_values: axis_values.clone(),
            run: run?.clone(),
            cluster: cluster?,
            topics: load.topics,
            producers: load.producers,
            consumers: load.consumers,
            streams: load.streams,
            connectors: load.connectors,
            faults,
            expectations: Vec::new(),
            recording: Recording::default(),
            protocol: protocol.1,
            protocol_name: protocol.0,
            settings,
            assumptions: Vec::new(),
            tolerance: Tolerance::default(),
            sites,
        };
        plan.tolerance = plan.leeway_for_faults();
        stream_topics::check(sink, &plan, &marks);
        connector::check(sink, &plan, &marks);
        hardware::check_data(sink, &section_of(&file), &plan);
        Some((plan, marks))
    };
    let (mut plans, marks): (Vec<Plan>, Vec<Marks>) =
        sites.into_iter().enumerate().map(of_site).collect::<Option<_>>()?;
    let first = plans.remove(0);
    let mut plan = shared.join(first, plans);
    plan.assumptions.extend(plan.settings.iter().filter_map(Assumption::of_setting));
    plan.assumptions.append(&mut sink.assumptions);
    let stated = top.texts(sink, "assumed").unwrap_or_default().into_iter();
    plan.assumptions
        .extend(stated.map(|(what, _)| Assumption::Other { what: one_line(what), file: String::new() }));
    Some((plan, marks))
}

/// A text for people, with control characters as text: on a terminal they would act.
fn printable(text: &str) -> String {
    let shown = |c: char| match c {
        c if c.is_control() && c != '\n' => c.escape_default().collect(),
        c => c.to_string(),
    };
    text.chars().map(shown).collect::<String>()
}

fn with_expectations(mut plan: Plan, expectations: &[Expectation]) -> Plan {
    plan.expectations = expectations
        .iter()
        .enumerate()
        .filter(|(_, expectation)| expectation.applies_to(&plan.axis_values))
        .map(|(index, _)| index)
        .collect();
    let conditions = || plan.expectations.iter().filter_map(|index| expectations[*index].claim.condition());
    let asks_for = |wanted| conditions().flat_map(Expr::quantities).any(|(quantity, _)| *quantity == wanted);
    let recording =
        Recording { refusals: asks_for(Quantity::Slow), actions: asks_for(Quantity::BrokenInvariants) };
    plan.sites.others.iter_mut().for_each(|site| site.recording = recording);
    Plan { recording, ..plan }
}

fn axes(sink: &Sink<'_>, matrix: &Matrix<'_>) -> Vec<Axis> {
    matrix
        .axes
        .iter()
        .map(|axis| Axis {
            name: axis.name.to_string(),
            values: axis.values.iter().map(|(value, _)| value.clone()).collect(),
            line: sink.lines.line(axis.span.start),
        })
        .collect()
}

/// Notes `${...}` where nothing varies.
fn no_references(sink: &mut Sink<'_>, key: &str, node: Option<&Node>) {
    match node.map(|node| (&node.kind, node.span)) {
        Some((Kind::Text { value, .. }, span)) if value.contains("${") => {
            let message = format!("`{key}` is the same for every variant, so it cannot use `${{...}}`");
            let problem = TextProblem::new(codes::BAD_REFERENCE, 0..0, message).label("a reference");
            sink.push(
                span,
                match key {
                    "expect" => {
                        problem.help("to limit an expectation to some variants, use `on = { axis = value }`")
                    }
                    _ => problem.help("variants share their duration and seeds so that they can be compared"),
                },
            );
        }
        Some((Kind::Array(nodes), _)) => nodes.iter().for_each(|node| no_references(sink, key, Some(node))),
        Some((Kind::Table(table), _)) => {
            table.entries.iter().for_each(|entry| no_references(sink, key, Some(&entry.node)));
        }
        _ => {}
    }
}

/// Notes a name that a target or an expression could not be written with.
pub(super) fn check_name(sink: &mut Sink<'_>, entry: &Entry, what: &str) -> bool {
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    let good = !entry.key.is_empty() && entry.key.len() <= NAME_MAX && entry.key.chars().all(legal);
    if !good {
        let message = format!("`{}` cannot be the name of {what}", super::tree::shorten(&entry.key));
        let problem = TextProblem::new(codes::BAD_NAME, 0..0, message).label("not a name");
        sink.push(
            entry.key_span,
            problem.help(format!("names have 1 to {NAME_MAX} letters, digits, `-` and `_`")),
        );
    }
    good
}
