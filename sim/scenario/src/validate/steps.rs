//! `steps` of `[stream.NAME]`.

use std::time::Duration;

use tribunal_engine::id::TopicName;
use tribunal_stream_model::{Aggregate, Function, Join, JoinKind, Pipeline, Step, Window};

use super::load::known_topic;
use crate::diagnostic::{Sink, Span, TextProblem, list, nearest};
use crate::limits::{FLAT_MAP_MAX, KEYS_MAX, STREAM_STEPS_MAX, WINDOWS_OVERLAP_MAX};
use crate::plan::text_of_value;
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::{codes, units};

/// The kinds of steps. The first key of each names it.
pub(super) const KINDS: &[&TableKeys] = &[FILTER, FLAT_MAP, REKEY, JOIN, WINDOW, AGGREGATE, TO];

const FILTER: &TableKeys =
    &kind_of_step(&[Key::new("filter", Type::PERCENTAGE, "Keeps this percentage of the records: \"50%\"")]);
const FLAT_MAP: &TableKeys = &kind_of_step(&[Key::new(
    "flat-map",
    Type::Integer(1, FLAT_MAP_MAX as i64),
    "Makes this number of records of each one",
)]);
const REKEY: &TableKeys = &kind_of_step(&[Key::new(
    "rekey",
    Type::Integer(1, KEYS_MAX),
    "Maps the keys onto this number of keys; a later join or aggregate repartitions",
)]);
pub(super) const JOIN: &TableKeys = &kind_of_step(&[
    Key::new("join", Type::TEXT, "Joins with this topic by key"),
    Key::new(
        "kind",
        Type::Word(|| vec!["inner", "left", "outer"]),
        "inner, left or outer: which records without a match have a result",
    )
    .default("\"inner\"")
    .note("A `join` with a table cannot be `outer`."),
    Key::new("within", Type::DURATION, "How far apart the timestamps of two joined records may be")
        .otherwise("required for a `join` without `table`"),
    GRACE,
    Key::new("table", Type::Boolean, "Joins with the latest value of each key instead").default("false"),
]);
pub(super) const WINDOW: &TableKeys = &kind_of_step(&[
    Key::new(
        "window",
        Type::Word(|| vec!["tumbling", "hopping", "session"]),
        "tumbling, hopping or session windows, for the aggregate that follows",
    ),
    Key::new("size", Type::DURATION, "Length of a tumbling or hopping window")
        .otherwise("required for these windows"),
    Key::new("advance", Type::DURATION, "Time between the starts of hopping windows")
        .otherwise("required for `hopping`"),
    Key::new("gap", Type::DURATION, "Inactivity that ends a session").otherwise("required for `session`"),
    GRACE,
]);
pub(super) const AGGREGATE: &TableKeys = &kind_of_step(&[
    Key::new("aggregate", Type::Word(|| vec!["count", "sum", "last"]), "count, sum or last, by key"),
    Key::new("store", Type::TEXT, "Name of the aggregate's state store")
        .otherwise("the value of `aggregate`"),
    Key::new(
        "emit",
        Type::Word(|| vec!["updates", "closed"]),
        "updates, or closed for one result when a window closes",
    )
    .default("\"updates\"")
    .note("It goes with `aggregate`."),
]);
const TO: &TableKeys = &kind_of_step(&[
    Key::new("to", Type::TEXT, "Topic for the results").otherwise("required as the last step")
]);
const GRACE: Key =
    Key::new("grace", Type::DURATION, "How long a window or a join accepts records that are out of order")
        .default("\"0s\"");

const fn kind_of_step(keys: &'static [Key]) -> TableKeys {
    TableKeys::new("steps", "An entry of a stream's `steps`", keys)
}

/// One entry of the list.
enum Read {
    Plain(Step),
    Join(Join),
    Window(Window, Duration),
    Aggregate(Aggregate),
    To(TopicName),
}

fn refuse<T>(sink: &mut Sink<'_>, span: Span, message: &str, help: &str) -> Option<T> {
    sink.push(span, TextProblem::new(codes::BAD_STREAM, 0..0, message).label("here").help(help));
    None
}

/// The steps of an application that reads `from`.
pub(super) fn pipeline(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    from: Option<TopicName>,
    topics: &[String],
) -> Option<Pipeline> {
    let (node, path) = (section.node("steps")?, section.path_of("steps"));
    let Some(nodes) = node.array() else {
        sink.wrong_type(node, &path, "a list of tables");
        return None;
    };
    if nodes.len() > STREAM_STEPS_MAX {
        let problem = TextProblem::new(codes::BAD_RANGE, 0..0, format!("`{path}` has too many steps"));
        sink.push(node.span, problem.label(format!("expected at most {STREAM_STEPS_MAX}")));
        return None;
    }
    let mut steps = Vec::new();
    for node in nodes {
        match node.table() {
            Some(table) => steps.push(
                step(sink, &Section { path: &path, table, head: node.span }, topics)
                    .map(|read| (read, node.span)),
            ),
            None => sink.wrong_type(node, &path, "tables like { to = \"revenue\" }"),
        }
    }
    let steps: Vec<(Read, Span)> =
        steps.into_iter().collect::<Option<_>>().filter(|all: &Vec<_>| all.len() == nodes.len())?;
    let copies = steps.iter().filter_map(|(read, _)| {
        if let Read::Plain(Step::FlatMap(count)) = read { Some(*count) } else { None }
    });
    if copies.fold(1, u32::saturating_mul) > FLAT_MAP_MAX {
        let problem =
            TextProblem::new(codes::BAD_RANGE, 0..0, format!("`{path}` makes too many records of each one"));
        sink.push(
            node.span,
            problem.label(format!("expected at most {FLAT_MAP_MAX} over all `flat-map` steps")),
        );
        return None;
    }
    in_order(sink, from?, steps, node.span)
}

fn in_order(sink: &mut Sink<'_>, from: TopicName, steps: Vec<(Read, Span)>, all: Span) -> Option<Pipeline> {
    const CHAIN: &str = "write the results with `to`, and read them in another [stream.NAME]";
    let (mut first, mut join, mut window, mut aggregate, mut to) = (Vec::new(), None, None, None, None);
    for (read, span) in steps {
        match read {
            _ if to.is_some() => return refuse(sink, span, "a step follows `to`", "`to` is the last step"),
            Read::Aggregate(read) if aggregate.is_none() => {
                if read.is_final && window.is_none() {
                    return refuse(
                        sink,
                        span,
                        "emit = \"closed\" needs a window",
                        "add a step before it: { window = \"tumbling\", size = \"5s\" }",
                    );
                }
                aggregate = Some(Aggregate { window: window.take(), ..read });
            }
            _ if window.is_some() => {
                return refuse(
                    sink,
                    span,
                    "`window` must be followed by `aggregate`",
                    "add a step: { aggregate = \"count\" }",
                );
            }
            Read::To(topic) => to = Some(topic),
            _ if aggregate.is_some() => return refuse(sink, span, "only `to` can follow `aggregate`", CHAIN),
            Read::Join(_) if join.is_some() => {
                return refuse(sink, span, "a stream has at most one `join`", CHAIN);
            }
            Read::Join(read) if read.topic == from => {
                return refuse(
                    sink,
                    span,
                    "a topic cannot be joined with itself",
                    "join another topic than `from`",
                );
            }
            Read::Join(read) => join = Some((read, Vec::new())),
            Read::Plain(step) => join.as_mut().map_or(&mut first, |(_, second)| second).push(step),
            Read::Window(kind, grace) => window = Some((kind, grace)),
            Read::Aggregate(_) => {}
        }
    }
    let Some(to) = to else {
        return refuse(sink, all, "the steps do not end with `to`", "add a last step: { to = \"revenue\" }");
    };
    Some(Pipeline { from, first, join, aggregate, to, text_of: text_of_value })
}

fn step(sink: &mut Sink<'_>, step: &Section<'_>, topics: &[String]) -> Option<Read> {
    let names = || KINDS.iter().map(|keys| keys.own[0].name);
    let Some(keys) = KINDS.iter().find(|keys| step.entry(keys.own[0].name).is_some()) else {
        let near = step.table.entries.iter().find_map(|entry| nearest(&entry.key, names()));
        let help = near.map_or_else(
            || format!("a step has one of {}", list(names())),
            |near| format!("did you mean `{near}`?"),
        );
        return refuse(sink, step.head, "this is not a step", &help);
    };
    let kind = keys.own[0].name;
    if let Some(other) = names().find(|other| *other != kind && step.entry(other).is_some()) {
        return refuse(
            sink,
            step.head,
            &format!("`{kind}` and `{other}` are in one step"),
            "give each its own { ... }",
        );
    }
    step.check_keys(sink, keys);
    let count = |sink: &mut Sink<'_>, most: i64| u32::try_from(step.integer(sink, kind, 1, most)?).ok();
    let topic = |sink: &mut Sink<'_>| {
        step.text(sink, kind).and_then(|(name, node)| known_topic(sink, node, name, topics))
    };
    match kind {
        "filter" => {
            let share = step.quantity(sink, kind, "a percentage", ["%", "%"], units::share)?;
            Some(Read::Plain(Step::Filter(units::millionths(share))))
        }
        "flat-map" => count(sink, FLAT_MAP_MAX.into()).map(Step::FlatMap).map(Read::Plain),
        "rekey" => count(sink, KEYS_MAX).map(Step::Rekey).map(Read::Plain),
        "window" => window(sink, step),
        "aggregate" => aggregate(sink, step).map(Read::Aggregate),
        "join" => {
            let topic = topic(sink);
            join(sink, step, topic).map(Read::Join)
        }
        _ => topic(sink).map(Read::To),
    }
}

/// A duration that the step must have, of at least a millisecond.
fn length(sink: &mut Sink<'_>, step: &Section<'_>, key: &str) -> Option<Duration> {
    let Some(node) = step.node(key) else {
        step.missing(sink, key, &format!("{key} = \"5s\""));
        return None;
    };
    let length = step.duration(sink, key)?;
    if length < Duration::from_millis(1) {
        return refuse(
            sink,
            node.span,
            &format!("`{key}` is too short"),
            "timestamps are in milliseconds: write at least \"1ms\"",
        );
    }
    Some(length)
}

fn grace(sink: &mut Sink<'_>, step: &Section<'_>) -> Option<Duration> {
    step.entry("grace").map_or(Some(Duration::ZERO), |_| step.duration(sink, "grace"))
}

/// Refuses the first of these keys that the step has.
fn without(sink: &mut Sink<'_>, step: &Section<'_>, keys: &[&str], what: &str) -> Option<()> {
    match keys.iter().find_map(|key| step.entry(key)) {
        Some(entry) => refuse(sink, entry.key_span, &format!("{what} has no `{}`", entry.key), "remove it"),
        None => Some(()),
    }
}

fn window(sink: &mut Sink<'_>, step: &Section<'_>) -> Option<Read> {
    let window = match step.word(sink, "window", WINDOW)? {
        "tumbling" => {
            let size = length(sink, step, "size")?;
            without(sink, step, &["advance", "gap"], "a tumbling window")?;
            Window::Time { size, advance: size }
        }
        "hopping" => {
            let (size, advance) = (length(sink, step, "size")?, length(sink, step, "advance")?);
            without(sink, step, &["gap"], "a hopping window")?;
            if !(advance.as_millis()..=advance.as_millis() * u128::from(WINDOWS_OVERLAP_MAX))
                .contains(&size.as_millis())
            {
                let help = format!("`advance` is at most `size`, and at least 1/{WINDOWS_OVERLAP_MAX} of it");
                return refuse(sink, step.node("advance")?.span, "`advance` does not fit `size`", &help);
            }
            Window::Time { size, advance }
        }
        _ => {
            let gap = length(sink, step, "gap")?;
            without(sink, step, &["size", "advance"], "a session window")?;
            Window::Session(gap)
        }
    };
    Some(Read::Window(window, grace(sink, step)?))
}

fn aggregate(sink: &mut Sink<'_>, step: &Section<'_>) -> Option<Aggregate> {
    let name = step.word(sink, "aggregate", AGGREGATE);
    let emit = step.entry("emit").map_or(Some("updates"), |_| step.word(sink, "emit", AGGREGATE));
    let store = step.entry("store").map_or(name, |_| Some(step.text(sink, "store")?.0));
    let function = match name? {
        "count" => Function::Count,
        "sum" => Function::Sum,
        _ => Function::Last,
    };
    Some(Aggregate { function, store: store?.to_owned(), window: None, is_final: emit? == "closed" })
}

fn join(sink: &mut Sink<'_>, step: &Section<'_>, topic: Option<TopicName>) -> Option<Join> {
    let kind = match step.entry("kind").map_or(Some("inner"), |_| step.word(sink, "kind", JOIN))? {
        "inner" => JoinKind::Inner,
        "left" => JoinKind::Left,
        _ => JoinKind::Outer,
    };
    if !step.entry("table").map_or(Some(false), |_| step.boolean(sink, "table"))? {
        if step.entry("within").is_none() {
            let help = "add within = \"5s\" to join a stream, or table = true to look up the latest value of each key";
            return refuse(sink, step.head, "the join needs `within` or `table`", help);
        }
        let within = step.duration(sink, "within").zip(grace(sink, step))?;
        return Some(Join { topic: topic?, kind, within: Some(within) });
    }
    without(sink, step, &["within", "grace"], "a join with a table")?;
    if kind == JoinKind::Outer {
        return refuse(
            sink,
            step.node("kind")?.span,
            "a join with a table cannot be outer",
            "only the stream has results: write \"inner\" or \"left\"",
        );
    }
    Some(Join { topic: topic?, kind, within: None })
}
