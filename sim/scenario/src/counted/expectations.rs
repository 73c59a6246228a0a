//! Expectations that name a table which stands for several.

use std::collections::BTreeMap;

use super::{Sets, text};
use crate::expect::{Claim, Expectation};
use crate::expr::{Metric, Quantity, Window};
use crate::lexer::{Token, Tokens};
use crate::tree::Node;

/// The values of a variant's axes, and its sets.
type Variant = (BTreeMap<String, String>, Sets);

/// Replaces each with one for every member. Where variants have different members, each variant gets its own.
pub(crate) fn for_each_member(
    read: Vec<(Expectation, Node)>,
    variants: &[Variant],
) -> Vec<(Expectation, Node)> {
    let mut all = Vec::new();
    for (expectation, node) in read {
        let own = variants.iter().filter(|(values, _)| expectation.applies_to(values));
        let each: Vec<_> = own.map(|(values, sets)| (values, copies(&expectation, &node, sets))).collect();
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

fn copies(expectation: &Expectation, node: &Node, sets: &Sets) -> Vec<(Expectation, Node)> {
    let quantities = expectation.claim.condition().map(|it| it.quantities()).unwrap_or_default();
    let mut names = quantities.into_iter().flat_map(|(quantity, window)| mentioned(quantity, window));
    let each = names.find_map(|(kind, name)| {
        let copy = |member: &String| {
            let written = renamed(&expectation.text, name, member);
            let claim = Claim::parse(&written).ok()?;
            Some((Expectation { text: written.clone(), claim, ..expectation.clone() }, text(node, written)))
        };
        sets.members(kind, name)?.iter().map(copy).collect()
    });
    each.unwrap_or_else(|| vec![(expectation.clone(), node.clone())])
}

/// The kind and the name of each table that a measure is about.
fn mentioned<'e>(quantity: &'e Quantity, window: Option<&'e Window>) -> Vec<(&'static str, &'e str)> {
    let topic = quantity.topic().or_else(|| quantity.partition().map(|it| it.topic.as_str()));
    let client = match window {
        Some(Window::Of(name)) if quantity.metric() == Some(Metric::EndToEnd) => {
            Some(("consumer", name.as_str()))
        }
        Some(Window::Of(name)) => Some(("producer", name.as_str())),
        _ => None,
    };
    let named = [quantity.group().map(|name| ("consumer", name)), topic.map(|name| ("topic", name)), client];
    named.into_iter().flatten().collect()
}

/// An expression with `member` wherever `name` stands as the name of a table.
fn renamed(written: &str, name: &str, member: &str) -> String {
    let (mut tokens, mut renamed, mut end, mut before) = (Tokens::new(written), String::new(), 0, "");
    while let (at, Some(token)) = (tokens.here(), tokens.take()) {
        let is_argument = before == "(" && matches!(tokens.peek(), Some(Token::Symbol(")" | "/")));
        if token == Token::Word(name) && (is_argument || before == "of") {
            renamed.extend([&written[end..at.start], member]);
            end = at.end;
        }
        before = token.text();
    }
    renamed + &written[end..]
}
