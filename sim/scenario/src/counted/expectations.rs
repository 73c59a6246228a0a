//! Expectations that name a table which stands for several.

use std::collections::{BTreeMap, BTreeSet};

use super::{Sets, text, too_many};
use crate::diagnostic::Sink;
use crate::expect::{Claim, Expectation};
use crate::expr::{MaxOf, Metric, Quantity, Window};
use crate::lexer::{Token, Tokens};
use crate::limits::COPIES_MAX;
use crate::tree::Node;

/// The measures that take a fault which can have copies.
const OF_FAULTS: [&str; 4] = ["rto", "lost", "duration", "moved"];

/// The values of a variant's axes, and its sets.
type Variant = (BTreeMap<String, String>, Sets);

/// Replaces each with one for every member. Where variants have different members, each variant gets its own.
pub(crate) fn for_each_member(
    sink: &mut Sink<'_>,
    read: Vec<(Expectation, Node)>,
    variants: &[Variant],
) -> Vec<(Expectation, Node)> {
    let mut all = Vec::new();
    for (expectation, node) in read {
        let own = variants.iter().filter(|(values, _)| expectation.applies_to(values));
        let each: Vec<_> =
            own.map(|(values, sets)| (values, copies(sink, &expectation, &node, sets))).collect();
        let same = |one: &[(Expectation, Node)], other: &[(Expectation, Node)]| {
            one.iter().map(|it| &it.0).eq(other.iter().map(|it| &it.0))
        };
        match each.first() {
            None => all.push((expectation, node)),
            Some((_, first)) if each.iter().all(|(_, other)| same(first, other)) => {
                all.extend_from_slice(first);
            }
            Some(_) => {
                for (values, copies) in each {
                    let on =
                        || values.iter().map(|(axis, value)| (axis.clone(), vec![value.clone()])).collect();
                    all.extend(
                        copies.into_iter().map(|(copy, node)| (Expectation { on: on(), ..copy }, node)),
                    );
                }
            }
        }
    }
    all
}

/// One for each member of the set that it names; with several sets, for each combination.
fn copies(
    sink: &mut Sink<'_>,
    expectation: &Expectation,
    node: &Node,
    sets: &Sets,
) -> Vec<(Expectation, Node)> {
    let quantities = expectation.claim.condition().map(|it| it.quantities()).unwrap_or_default();
    let names: BTreeSet<_> =
        quantities.into_iter().flat_map(|(quantity, window)| mentioned(quantity, window)).collect();
    let mut texts = vec![expectation.text.clone()];
    for (kind, name) in names {
        let Some(members) = sets.members(kind, name) else { continue };
        if texts.len() > 1 && texts.len() * members.len() > COPIES_MAX {
            too_many(sink, "expectation", node.span);
            break;
        }
        let each = texts
            .iter()
            .flat_map(|written| members.iter().map(move |member| renamed(written, (kind, name), member)));
        texts = each.collect();
    }
    let copy = |written: String| {
        if written == expectation.text {
            return Some((expectation.clone(), node.clone()));
        }
        let claim = Claim::parse(&written).ok()?;
        Some((Expectation { text: written.clone(), claim, ..expectation.clone() }, text(node, written)))
    };
    let each: Option<Vec<_>> = texts.into_iter().map(copy).collect();
    each.unwrap_or_else(|| vec![(expectation.clone(), node.clone())])
}

/// The kind and the name of each table that a measure is about.
fn mentioned<'e>(quantity: &'e Quantity, window: Option<&'e Window>) -> Vec<(&'static str, &'e str)> {
    let topic = quantity.topic().or_else(|| quantity.partition().map(|it| it.topic.as_str()));
    let of_window = match window {
        Some(Window::Of(name)) if quantity.metric() == Some(Metric::EndToEnd) => {
            Some(("consumer", name.as_str()))
        }
        Some(Window::Of(name)) => Some(("producer", name.as_str())),
        Some(Window::During(name)) => Some(("fault", name.as_str())),
        _ => None,
    };
    let named = [
        quantity.group().map(|name| ("consumer", name)),
        topic.map(|name| ("topic", name)),
        fault_of(quantity).map(|name| ("fault", name)),
        of_window,
    ];
    named.into_iter().flatten().collect()
}

/// The fault that a measure is about, if it is one of [`OF_FAULTS`].
fn fault_of(quantity: &Quantity) -> Option<&str> {
    match quantity {
        Quantity::Max(MaxOf::Quantity(inner)) => fault_of(inner),
        Quantity::Rto(fault) | Quantity::LostBy(fault) => Some(fault),
        _ => quantity.operation(),
    }
}

/// An expression with `member` wherever `name` stands as the name of a table. A fault may have the name of another table.
fn renamed(written: &str, (kind, name): (&str, &str), member: &str) -> String {
    let (mut tokens, mut renamed, mut end, mut before) = (Tokens::new(written), String::new(), 0, ["", ""]);
    while let (at, Some(token)) = (tokens.here(), tokens.take()) {
        let is_argument = before[1] == "(" && matches!(tokens.peek(), Some(Token::Symbol(")" | "/")));
        let is_fault = before[1] == "during" || is_argument && OF_FAULTS.contains(&before[0]);
        let is_meant =
            if kind == "fault" { is_fault } else { !is_fault && (is_argument || before[1] == "of") };
        if token == Token::Word(name) && is_meant {
            renamed.extend([&written[end..at.start], member]);
            end = at.end;
        }
        before = [before[1], token.text()];
    }
    renamed + &written[end..]
}
