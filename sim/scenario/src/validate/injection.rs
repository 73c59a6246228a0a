//! What a fault does when it fires: one action, or one of several drawn by weight (`pick`).

use tribunal_engine::config::Properties;

use super::refer::Names;
use super::{action, alter};
use crate::action::{Action, KEYS, TABLE};
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::limits::{PICKS_MAX, WEIGHT_MAX};
use crate::plan::Injection;
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};

pub(super) const PICK: &TableKeys = &TableKeys::new(
    "fault",
    "An entry of a fault's `pick`",
    &[
        Key::new("weight", Type::Integer(1, WEIGHT_MAX), "Relative weight of this entry of `pick`")
            .default("1"),
        ACTION.required(),
        FOR,
    ],
)
.and(KEYS);

pub(super) const ACTION: Key =
    Key::new("action", Type::Word(|| TABLE.iter().map(|row| row.name).collect()), "The kind of fault")
        .note("Each [action](faults.md#actions) has some of the [keys of actions](#keys-of-actions).");
pub(super) const FOR: Key =
    Key::new("for", Type::Text("duration or range"), "Duration of the fault; by default until the load ends")
        .otherwise("until the load ends; zero for `restart`");

pub(super) fn injections(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<Vec<Injection>> {
    let Some(node) = section.node("pick") else {
        return injection(sink, section, names).map(|injection| vec![injection]);
    };
    for entry in PICK.names().filter_map(|key| section.entry(key)) {
        let message = format!("`{}` cannot be combined with `pick`", section.path_of(&entry.key));
        let problem = TextProblem::new(codes::BAD_FAULT, 0..0, message).label("conflicts with `pick`");
        sink.push(entry.key_span, problem.help("each entry of `pick` has its own action and keys"));
    }
    let Some(nodes) = node.array() else {
        sink.wrong_type(
            node,
            &section.path_of("pick"),
            "a list of tables: [{ weight = 3, action = \"crash\", ... }]",
        );
        return None;
    };
    if nodes.is_empty() || nodes.len() > PICKS_MAX {
        let message = format!("`{}` has {} entries", section.path_of("pick"), nodes.len());
        let problem = TextProblem::new(codes::BAD_RANGE, 0..0, message);
        sink.push(node.span, problem.label(format!("expected 1 to {PICKS_MAX}")));
        return None;
    }
    let read: Vec<Option<Injection>> = nodes
        .iter()
        .enumerate()
        .map(|(index, node)| {
            let path = format!("{}[{index}]", section.path_of("pick"));
            let Some(table) = node.table() else {
                sink.wrong_type(node, &path, "a table: { weight = 3, action = \"crash\", ... }");
                return None;
            };
            let head = Span { start: node.span.start, end: node.span.start + 1 };
            let entry = Section { path: &path, table, head };
            entry.check_keys(sink, PICK);
            injection(sink, &entry, names)
        })
        .collect();
    read.into_iter().collect()
}

fn injection(sink: &mut Sink<'_>, section: &Section<'_>, names: &Names<'_>) -> Option<Injection> {
    let duration = section.duration_range(sink, "for");
    if let Some((duration, node)) = duration.zip(section.node("for"))
        && duration.max.is_zero()
    {
        let message = format!("`{}` is zero", section.path_of("for"));
        let problem = TextProblem::new(codes::BAD_RANGE, 0..0, message).label("must be greater than zero");
        sink.push(node.span, problem.help("omit `for` to make the fault last until the load ends"));
    }
    let weight = match section.entry("weight") {
        Some(_) => section.integer(sink, "weight", 1, WEIGHT_MAX),
        None => Some(1),
    };
    let (action, targets) = action::action(sink, section, names)?;
    let stagger = section.duration_range(sink, "stagger");
    let unread = [("for", duration.is_none()), ("stagger", stagger.is_none())];
    if unread.iter().any(|(key, unread)| *unread && section.entry(key).is_some()) {
        return None;
    }
    if let Some(entry) = section.entry("stagger").filter(|_| targets.is_one()) {
        let message = format!("`{}` needs more than one target", section.path_of("stagger"));
        let problem =
            TextProblem::new(codes::BAD_FAULT, 0..0, message).label("the target is a single machine");
        let help = "name several: `all-brokers`, `consumer GROUP`, [\"broker 1\", \"broker 2\"]; or leave `stagger` out";
        sink.push(entry.key_span, problem.help(help));
    }
    let config = if action == Action::Restart {
        alter::of_restart(sink, section, names, &targets)
    } else {
        Properties::new()
    };
    Some(Injection { weight: u32::try_from(weight?).ok()?, action, targets, duration, stagger, config })
}
