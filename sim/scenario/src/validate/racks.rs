//! `racks` of the cluster, and `rack` of its clients.

use super::load::Load;
use crate::codes;
use crate::diagnostic::{Sink, TextProblem, suggest};
use crate::distribution::Distribution;
use crate::limits::{BROKERS_MAX, NAME_MAX};
use crate::plan::{Client, ClusterPlan, Mode, Racks};
use crate::read::Section;
use crate::tree::{Node, shorten};

/// Gives the cluster its racks, if it has some. `latency` is what the section says, and then applies within a rack.
pub(super) fn of_cluster(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    latency: Option<Distribution>,
    cluster: &mut ClusterPlan,
) {
    if section.entry("racks").is_none() {
        for entry in
            ["controller-racks", "latency-between-racks"].into_iter().filter_map(|key| section.entry(key))
        {
            let problem = TextProblem::new(
                codes::MISSING,
                0..0,
                format!("`{}` needs `racks`", section.path_of(&entry.key)),
            );
            sink.push(
                entry.key_span,
                problem
                    .label("the cluster has no racks")
                    .help("add a line like: racks = [\"a\", \"b\", \"c\"]"),
            );
        }
        return;
    }
    let brokers = list(sink, section, "racks", (cluster.brokers, "brokers"));
    let (within, between) = cluster.profile.latencies_with_racks();
    let within = latency.unwrap_or(within);
    let slower = if within.max() > between.max() { within } else { between };
    cluster.network.latency = section.distribution(sink, "latency-between-racks").unwrap_or(slower);
    if let Some(node) =
        section.node("latency-between-racks").filter(|_| cluster.network.latency.max() < within.max())
    {
        let problem =
            TextProblem::new(codes::BAD_RANGE, 0..0, "the latency between racks is lower than within a rack");
        sink.push(
            node.span,
            problem.label(format!("within a rack it is {within}")).help("raise it, or lower `latency`"),
        );
    }
    let mut racks = Racks {
        brokers,
        controllers: Vec::new(),
        clients: std::collections::BTreeMap::new(),
        latency: within,
    };
    match (section.entry("controller-racks"), cluster.mode) {
        (Some(entry), Mode::Combined) => {
            let problem = TextProblem::new(
                codes::BAD_RANGE,
                0..0,
                "in combined mode a controller is in the rack of its broker",
            );
            sink.push(
                entry.key_span,
                problem.label("does not apply").help("remove it, or write mode = \"dedicated\""),
            );
        }
        (Some(_), Mode::Dedicated) => {
            racks.controllers = list(sink, section, "controller-racks", (cluster.controllers, "controllers"));
        }
        (None, _) => racks.controllers = racks.names().into_iter().map(str::to_owned).collect(),
    }
    cluster.racks = Some(racks);
}

/// A list of racks for so many machines.
fn list(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    key: &str,
    (count, machines): (u16, &str),
) -> Vec<String> {
    let (Some(names), Some(node)) = (section.texts(sink, key), section.node(key)) else { return Vec::new() };
    if names.is_empty() || names.len() > count.into() {
        let message =
            format!("`{}` lists {} racks for {count} {machines}", section.path_of(key), names.len());
        let problem =
            TextProblem::new(codes::BAD_RANGE, 0..0, message).label(format!("expected 1 to {count}"));
        sink.push(
            node.span,
            problem
                .help(format!("{machines} are placed in the listed racks in turn, so each entry needs one")),
        );
    }
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    for (name, node) in
        names.iter().filter(|(name, _)| name.is_empty() || name.len() > NAME_MAX || !name.chars().all(legal))
    {
        let problem = TextProblem::new(
            codes::BAD_NAME,
            0..0,
            format!("`{}` cannot be the name of a rack", shorten(name)),
        );
        sink.push(
            node.span,
            problem
                .label("not a name")
                .help(format!("names have 1 to {NAME_MAX} letters, digits, `.`, `-` and `_`")),
        );
    }
    names.into_iter().take(BROKERS_MAX as usize).map(|(name, _)| name.to_owned()).collect()
}

/// Places the clients whose table has `rack`. Without it, a consumer is in the rack that its `client.rack` names.
pub(super) fn of_clients(sink: &mut Sink<'_>, top: &Section<'_>, load: &Load, cluster: &mut ClusterPlan) {
    let known: Vec<String> = cluster.racks.iter().flat_map(Racks::names).map(str::to_owned).collect();
    let tables = load.clients().flat_map(|client| match client {
        // A database and its connector may have the same name, so these are known by their hosts.
        Client::Connector(one) => vec![
            (client.kind(), client.name(), one.worker_host(), None),
            ("database", &one.database, one.database_host(), None),
        ],
        _ => {
            let client_rack = client.consumer().and_then(|(_, given)| given.get("client.rack"));
            vec![(client.kind(), client.name(), client.name().to_owned(), client_rack)]
        }
    });
    for (kind, name, known_as, client_rack) in tables {
        let Some(entry) = top.node(kind).and_then(Node::table).and_then(|tables| tables.get(name)) else {
            continue;
        };
        let racks = match (entry.node.table().and_then(|table| table.get("rack")), client_rack) {
            (Some(rack), _) => named(sink, &rack.node, &format!("{kind}.{name}.rack"), &known),
            (None, Some(rack)) if known.contains(rack) => vec![rack.clone()],
            (None, _) => Vec::new(),
        };
        if let Some(rack) = client_rack.filter(|rack| !rack.is_empty() && !known.contains(rack)) {
            let message = format!(
                "`client.rack` of `{name}` has no effect: no broker is in the rack `{}`",
                shorten(rack)
            );
            let problem = TextProblem::new(codes::NOT_SIMULATED, 0..0, message).label("fetches from leaders");
            sink.push(
                entry.key_span,
                problem
                    .help("list the brokers' racks in [cluster] with `racks`, or for a trial with --racks"),
            );
        }
        if let Some(all) = cluster.racks.as_mut().filter(|_| !racks.is_empty()) {
            all.clients.insert(known_as, racks);
        }
    }
}

/// One of the known racks, or a list of them.
fn named(sink: &mut Sink<'_>, node: &Node, path: &str, known: &[String]) -> Vec<String> {
    let mut racks = Vec::new();
    for node in node.array().unwrap_or(std::slice::from_ref(node)) {
        match node.text() {
            None => sink.wrong_type(node, path, "the name of a rack, or a list of them"),
            Some(name) if known.iter().any(|rack| rack == name) => racks.push(name.to_owned()),
            Some(name) => {
                let help = match known {
                    [] => "add `racks` to [cluster]".to_owned(),
                    _ => suggest(name, known.iter().map(String::as_str)),
                };
                let problem = TextProblem::new(
                    codes::UNKNOWN_NAME,
                    0..0,
                    format!("there is no rack `{}`", shorten(name)),
                );
                sink.push(node.span, problem.label("unknown rack").help(help));
            }
        }
    }
    racks
}
