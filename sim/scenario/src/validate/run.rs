//! `[run]` and `expect`: the parts that are the same for every variant.

use std::time::Duration;

use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::expect::{Claim, Expectation};
use crate::limits::RUN_MAX;
use crate::matrix::Matrix;
use crate::plan::{Network, Plan, RunSettings, SMALL_WINDOWS_ONLY, Scale, Scenario};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::seeds::{SEEDS_MAX, SeedSet};
use crate::tree::{Kind, Node};

pub(super) const RUN: &TableKeys = &TableKeys::new(
    "run",
    "`[run]`",
    &[
        Key::new("duration", Type::DURATION, "Simulated time under load: \"40s\"").required(),
        Key::new("settle", Type::DURATION, "Maximum time for the cluster to recover after the load ends")
            .otherwise("[calculated](../scenario-format.md#the-end-of-a-run)"),
        Key::new("seeds", Type::Seeds, "\"1..20\", 20, or a list")
            .default("\"1..20\"")
            .note("A count such as `50` means 1 to 50, and `[7, 13]` is a list."),
        Key::new(
            "network",
            Type::Word(|| Network::NAMED.iter().map(|(name, _)| *name).collect()),
            "What carries the bytes between hosts: turmoil or direct",
        )
        .otherwise("`turmoil` up to 20 hosts, [with small windows](../scenario-format.md#the-network)")
        .note("`--network` overrides it."),
        Key::new("scale", Type::PERCENTAGE, "The part of its rates at which the scenario runs: \"5%\"")
            .default("\"100%\"")
            .note("`--scale` overrides it. See [scaled runs](../rehearse.md#run-a-large-scenario-at-a-smaller-scale)."),
    ],
);

pub(super) const EXPECT: &TableKeys = &TableKeys::new(
    "expect",
    "An entry of `expect`",
    &[
        Key::new("that", Type::TEXT, "holds GUARANTEE, breaks GUARANTEE in some seed, or a condition")
            .required(),
        Key::new("on", Type::Map, "The variants it applies to: { acks = \"all\" }").otherwise("all variants"),
    ],
);

/// Settle time of a scenario that names none; longer where recovery may take longer.
const SETTLE_DEFAULT: Duration = Duration::from_secs(10);
/// Seeds of a scenario that names none.
const SEEDS_DEFAULT: SeedSet = SeedSet::Range(1, 20);

pub(super) fn settings(sink: &mut Sink<'_>, top: &Section<'_>) -> Option<RunSettings> {
    let Some(entry) = top.table(sink, "run") else {
        if top.entry("run").is_none() {
            top.missing(sink, "run", "[run] with duration = \"40s\"");
        }
        return None;
    };
    let section = Section { path: "run", table: entry.node.table()?, head: entry.key_span };
    section.check_keys(sink, RUN);
    if section.entry("duration").is_none() {
        section.missing(sink, "duration", "duration = \"40s\"");
    }
    let duration = section.duration(sink, "duration");
    let settle = section.duration(sink, "settle");
    for (key, value) in [("duration", duration), ("settle", settle)] {
        let Some((value, node)) = value.zip(section.node(key)) else { continue };
        let label = if value > RUN_MAX {
            "expected at most 744h (31 days)"
        } else if value.is_zero() && key == "duration" {
            "must be greater than zero"
        } else {
            continue;
        };
        let message = format!("`run.{key}` is out of range");
        sink.push(node.span, TextProblem::new(codes::BAD_RANGE, 0..0, message).label(label));
    }
    let seeds = section.node("seeds").map_or(Some(SEEDS_DEFAULT), |node| seeds(sink, node));
    let settle_stated = section.entry("settle").is_some();
    let settle = if settle_stated { settle? } else { SETTLE_DEFAULT };
    let network = section.word(sink, "network", RUN).and_then(Network::named).unwrap_or(Network::Turmoil);
    let scale =
        section.quantity(sink, "scale", "a percentage", ["%", "%"], Scale::read).unwrap_or(Scale::FULL);
    Some(RunSettings {
        duration: duration?,
        settle,
        settle_stated,
        seeds: seeds?,
        network,
        scale,
        warm_up: Duration::ZERO,
    })
}

/// Gives every variant the rates of the scenario's scale. Warnings are about the full rates, so this comes after them.
pub(super) fn scale(sink: &mut Sink<'_>, top: &Section<'_>, scenario: &mut Scenario) {
    let stated = top.node("run").and_then(Node::table).and_then(|run| run.get("scale"));
    let Some(stated) = stated.filter(|_| scenario.is_scaled()) else { return };
    let sites = scenario.variants.iter().flat_map(Plan::each_site);
    if let Some(table) = sites.flat_map(|plan| &plan.producers).find(|table| table.is_unlimited()) {
        let message = format!("`producer.{}` has an unlimited rate, which cannot be scaled", table.name);
        let problem = TextProblem::new(codes::BAD_RANGE, 0..0, message).label("a scale");
        sink.push(stated.node.span, problem.help("give the producer a rate, or run at the full scale"));
        return;
    }
    let scale = scenario.run.scale;
    scenario.variants.iter_mut().for_each(|plan| plan.scale_to(scale));
}

/// Chooses one network for all variants, so that they compare, unless the file names one.
pub(super) fn choose_network(sink: &mut Sink<'_>, top: &Section<'_>, scenario: &mut Scenario) {
    let stated = top.node("run").and_then(Node::table).and_then(|run| run.get("network"));
    let Some(stated) = stated else {
        if scenario.variants.iter().any(|plan| plan.default_network() == Network::Direct) {
            scenario.use_network(Network::Direct);
        }
        return;
    };
    if scenario.exceeds_turmoils_window() {
        let problem = TextProblem::new(codes::NOT_SIMULATED, 0..0, SMALL_WINDOWS_ONLY);
        sink.push(
            stated.node.span,
            problem
                .label("its window is at most 64 KiB")
                .help("write network = \"direct\", or leave `network` out"),
        );
    }
}

fn seeds(sink: &mut Sink<'_>, node: &Node) -> Option<SeedSet> {
    if node.text().is_some_and(|text| text.contains("${")) {
        return None;
    }
    let bad = |label: &str| {
        TextProblem::new(codes::BAD_RANGE, 0..0, "`run.seeds` is invalid")
            .label(label.to_owned())
            .help("write seeds = \"1..200\", seeds = 50 (the seeds 1 to 50), or seeds = [7, 13]")
    };
    let found = match &node.kind {
        Kind::Integer(Some(count)) => match u64::try_from(*count) {
            Ok(count) if (1..=SEEDS_MAX).contains(&count) => Ok(SeedSet::Range(1, count)),
            _ => Err("expected 1 to 1000000 seeds"),
        },
        Kind::Text { value, .. } => seed_range(value),
        Kind::Array(nodes) => seed_list(nodes),
        _ => Err("expected a number, a range or a list"),
    };
    match found {
        Ok(seeds) => Some(seeds),
        Err(label) => {
            sink.push(node.span, bad(label));
            None
        }
    }
}

fn seed_range(text: &str) -> Result<SeedSet, &'static str> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let (Ok(first), Ok(last)) = (first.trim().parse::<u64>(), last.trim().parse::<u64>()) else {
        return Err("expected a range of whole numbers");
    };
    if first > last {
        return Err("the range ends before it starts");
    }
    if last - first >= SEEDS_MAX {
        return Err("expected at most 1000000 seeds");
    }
    Ok(SeedSet::Range(first, last))
}

fn seed_list(nodes: &[Node]) -> Result<SeedSet, &'static str> {
    let mut seeds = Vec::new();
    for node in nodes {
        let Kind::Integer(Some(seed)) = node.kind else { return Err("expected whole numbers") };
        let Ok(seed) = u64::try_from(seed) else { return Err("seeds cannot be negative") };
        if seeds.contains(&seed) {
            return Err("a seed is listed twice");
        }
        seeds.push(seed);
    }
    if seeds.is_empty() { Err("the list is empty") } else { Ok(SeedSet::List(seeds)) }
}

/// The expectations with the place of their text; references into plans are checked later.
pub(super) fn expectations(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    matrix: &Matrix<'_>,
) -> Vec<(Expectation, Node)> {
    let Some(node) = top.node("expect") else { return Vec::new() };
    let Some(items) = node.array() else {
        sink.wrong_type(node, "expect", "a list of tables: [{ that = \"holds ...\" }]");
        return Vec::new();
    };
    items.iter().filter_map(|item| expectation(sink, item, matrix)).collect()
}

fn expectation(sink: &mut Sink<'_>, item: &Node, matrix: &Matrix<'_>) -> Option<(Expectation, Node)> {
    let Some(table) = item.table() else {
        sink.wrong_type(item, "expect", "tables: { that = \"holds no-acked-record-lost\" }");
        return None;
    };
    let head = Span { start: item.span.start, end: item.span.start + 1 };
    let section = Section { path: "expect", table, head };
    section.check_keys(sink, EXPECT);
    if section.entry("that").is_none() {
        section.missing(sink, "that", "that = \"holds no-acked-record-lost\"");
    }
    let on = on(sink, &section, matrix);
    let (text, node) = section.text(sink, "that")?;
    if text.contains("${") {
        return None;
    }
    let claim = match Claim::parse(text) {
        Ok(claim) => claim,
        Err(problem) => {
            sink.text(node, problem);
            return None;
        }
    };
    let (line, column) = sink.lines.position(item.span.start);
    Some((Expectation { line, column, text: text.to_owned(), claim, on: on? }, node.clone()))
}

fn on(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    matrix: &Matrix<'_>,
) -> Option<std::collections::BTreeMap<String, Vec<String>>> {
    let Some(entry) = section.entry("on") else { return Some(std::collections::BTreeMap::new()) };
    let Some(table) = entry.node.table() else {
        sink.wrong_type(&entry.node, "on", "a table: { axis = \"value\" }");
        return None;
    };
    let selection = matrix.selection(sink, table, codes::BAD_ON)?;
    let any = matrix.combinations.iter().any(|combination| {
        selection
            .iter()
            .all(|(axis, values)| combination.get(*axis).is_some_and(|value| values.contains(value)))
    });
    if !any {
        let problem = TextProblem::new(codes::BAD_ON, 0..0, "no variant that is run has these values");
        sink.push(entry.node.span, problem.label("matches no variant"));
    }
    let named = |(axis, values): &(usize, Vec<usize>)| {
        let axis = &matrix.axes[*axis];
        (axis.name.to_string(), values.iter().map(|value| axis.values[*value].0.clone()).collect())
    };
    Some(selection.iter().map(named).collect())
}
