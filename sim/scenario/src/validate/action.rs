//! What a fault does and to whom: `action` and the keys of that action.

use super::refer::Names;
use crate::action::{Action, Cut, KEYS, Row, TABLE};
use crate::codes;
use crate::diagnostic::{Sink, TextProblem, list, suggest};
use crate::read::Section;
use crate::target::{Target, TargetExpr};
use crate::tree::{Node, shorten};

/// The action with its targets.
pub(super) fn action(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    if section.entry("action").is_none() {
        section.missing(sink, "action", "action = \"crash\"");
    }
    let (word, node) = section.text(sink, "action")?;
    let Some(row) = TABLE.iter().find(|row| row.name == word) else {
        let message = format!("`{}` is not an action", shorten(word));
        let problem = TextProblem::new(codes::UNKNOWN_WORD, 0..0, message).label("unknown action");
        sink.push(node.span, problem.help(suggest(word, TABLE.iter().map(|row| row.name))));
        return None;
    };
    foreign_keys(sink, section, row);
    (row.read)(sink, section, names)
}

/// Notes keys of other actions.
fn foreign_keys(sink: &mut Sink<'_>, section: &Section<'_>, row: &Row) {
    for key in KEYS.names() {
        let Some(entry) = section.entry(key).filter(|_| !row.keys.contains(&key)) else { continue };
        let message = format!("`{key}` does not apply to the action `{}`", row.name);
        let problem = TextProblem::new(codes::BAD_FAULT, 0..0, message).label("not a key of this action");
        let actions: Vec<&str> =
            TABLE.iter().filter(|row| row.keys.contains(&key)).map(|row| row.name).collect();
        let belongs = match actions.as_slice() {
            [only] => format!("it belongs to the action `{only}`"),
            many => format!("it belongs to the actions {}", list(many.iter().copied())),
        };
        sink.push(entry.key_span, problem.help(belongs));
    }
}

/// The targets of `key`: a text or a list of texts, each possible in this cluster.
pub(super) fn targets(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
    key: &str,
) -> Option<Vec<(Target, Node)>> {
    let Some(node) = section.node(key) else {
        let line = match key {
            "side-a" => "side-a = [\"leader(orders/0)\"]",
            "side-b" => "side-b = \"rest\"",
            _ => "target = \"leader(orders/0)\"",
        };
        section.missing(sink, key, line);
        return None;
    };
    let nodes = node.array().unwrap_or(std::slice::from_ref(node));
    if nodes.is_empty() {
        let message = format!("`{}` names no target", section.path_of(key));
        sink.push(node.span, TextProblem::new(codes::BAD_TARGET, 0..0, message).label("an empty list"));
        return None;
    }
    let mut found = Some(Vec::new());
    for node in nodes {
        let target = match node.text() {
            None => {
                sink.wrong_type(node, &section.path_of(key), "a target in quotes, or a list of them");
                None
            }
            Some(text) => match Target::parse(text) {
                Ok(target) => Some(target),
                Err(problem) => {
                    sink.text(node, problem);
                    None
                }
            },
        };
        match target {
            Some(target) if names.check_target(sink, node, &target) => {
                found =
                    found.map(|found: Vec<(Target, Node)>| [found, vec![(target, node.clone())]].concat());
            }
            _ => found = None,
        }
    }
    found
}

/// An action that befalls processes; `verb` says what they can do: "lose power".
pub(crate) fn process(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
    action: Action,
    verb: &str,
) -> Option<(Action, TargetExpr)> {
    let found = targets(sink, section, names, "target")?;
    let mut good = true;
    for (target, node) in &found {
        let problem = match target {
            Target::Rest | Target::Link(..) | Target::Disk(_) => TextProblem::new(
                codes::BAD_TARGET,
                0..0,
                format!("`{target}` is not something that can {}", verb),
            )
            .label("not a process")
            .help("name brokers: `broker 1`, `leader(orders/0)`, `all-brokers`"),
            client if client.is_client() && matches!(action, Action::LoseFiles(_)) => {
                TextProblem::new(codes::BAD_TARGET, 0..0, format!("`{client}` has no files to lose"))
                    .label("a client")
                    .help("name brokers: `broker 1`, `leader(orders/0)`, `all-brokers`")
            }
            client if client.is_client() && matches!(action, Action::SlowCpu { .. }) => {
                TextProblem::new(codes::BAD_TARGET, 0..0, format!("`{client}` has no simulated processor"))
                    .label("a client")
                    .help("name brokers or controllers; `slow-work` slows the members of a group")
            }
            _ => continue,
        };
        sink.push(node.span, problem);
        good = false;
    }
    good.then(|| (action, TargetExpr(found.into_iter().map(|(target, _)| target).collect())))
}

/// Messages between two sides.
pub(crate) fn partition(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let side_a = targets(sink, section, names, "side-a");
    let side_b = targets(sink, section, names, "side-b");
    let cut = match section.entry("cut") {
        Some(_) => section.word(sink, "cut", KEYS),
        None => Some("full"),
    };
    let (side_a, side_b) = (side_a?, side_b?);
    let mut good = true;
    for (target, node) in side_a.iter().chain(&side_b) {
        let in_a = side_a.iter().any(|(other, _)| other == target);
        let problem = match target {
            Target::Link(..) => {
                TextProblem::new(codes::BAD_TARGET, 0..0, "a link cannot be one side of a network partition")
                    .label("a link")
                    .help("put one end in side-a and the other in side-b")
            }
            Target::Disk(_) => {
                TextProblem::new(codes::BAD_TARGET, 0..0, "a disk cannot be one side of a network partition")
                    .label("a disk")
                    .help("name the broker itself")
            }
            Target::Rest if in_a || side_b.len() > 1 => {
                TextProblem::new(codes::BAD_TARGET, 0..0, "`rest` must be the only target of side-b")
                    .label("rest")
                    .help("`rest` is everything that is not in side-a: side-b = \"rest\"")
            }
            target if in_a && side_b.iter().any(|(other, at)| other == target && at.span == node.span) => {
                TextProblem::new(codes::BAD_FAULT, 0..0, format!("`{target}` is on both sides"))
                    .label("also in side-a")
            }
            _ => continue,
        };
        sink.push(node.span, problem);
        good = false;
    }
    let cut = if cut? == "full" { Cut::Full } else { Cut::OneWay };
    let side =
        |targets: Vec<(Target, Node)>| TargetExpr(targets.into_iter().map(|(target, _)| target).collect());
    good.then(|| {
        (Action::Partition { side_a: side(side_a), side_b: side(side_b), cut }, TargetExpr::default())
    })
}

/// A link that takes longer.
pub(crate) fn slow_link(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    if section.entry("latency").is_none() {
        section.missing(sink, "latency", "latency = \"200ms..900ms\"");
    }
    let latency = section.distribution(sink, "latency");
    let link = link(sink, section, names, "slow-link");
    Some((Action::SlowLink { link: link?, latency: latency? }, TargetExpr::default()))
}

/// Connections that stand still.
pub(crate) fn stall_connections(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let link = link(sink, section, names, "stall-connections")?;
    Some((Action::StallConnections { link }, TargetExpr::default()))
}

/// The target `link(A, B)` of an action.
fn link(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
    action: &str,
) -> Option<(Target, Target)> {
    let targets = targets(sink, section, names, "target")?;
    let link = match targets.as_slice() {
        [(Target::Link(a, b), _)] => Some(((**a).clone(), (**b).clone())),
        _ => None,
    };
    let nested = |target: &Target| matches!(target, Target::Link(..) | Target::Rest | Target::Disk(_));
    let link = link.filter(|(a, b)| !nested(a) && !nested(b) && a != b);
    if link.is_none() {
        let span = section.node("target").map_or(section.head, |node| node.span);
        let problem =
            TextProblem::new(codes::BAD_TARGET, 0..0, format!("`{action}` takes one link between two hosts"))
                .label("not a link between two hosts");
        sink.push(span, problem.help("target = \"link(leader(orders/0), any-follower(orders/0))\""));
    }
    link
}
