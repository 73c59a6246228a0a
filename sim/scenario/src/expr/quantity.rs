//! Terms of expressions: constants with their units, and the quantities by name.

use std::ops::Range;

use super::ast::{MaxOf, Metric, Term, Value, ValueType};
use super::measure::{Make, Quantity, TABLE};
use crate::diagnostic::{TextProblem, list, nearest};
use crate::guarantee::Guarantee;
use crate::lexer::{Token, Tokens};
use crate::{codes, units};

/// Names that are no rows of the table of measures: percentiles, and the largest value.
const OTHERS: &[&str] = &["p50", "p90", "p95", "p99", "p99.9", "max"];

/// Names of quantities, as they are suggested.
fn names() -> impl Iterator<Item = &'static str> + Clone {
    TABLE.chunk_by(|row, next| row.name == next.name).map(|rows| rows[0].name).chain(OTHERS.iter().copied())
}

/// Reads one side of a comparison.
pub(super) fn term(tokens: &mut Tokens<'_>) -> Result<(Term, ValueType), TextProblem> {
    match tokens.peek() {
        Some(Token::Word(word)) if word.starts_with(|c: char| c.is_ascii_digit() || c == '-') => {
            let at = tokens.here();
            tokens.take();
            if tokens.peek() == Some(Token::Symbol("/")) {
                let problem = TextProblem::new(
                    codes::BAD_EXPRESSION,
                    at.start..tokens.here().end,
                    "a rate has no unit in an expression",
                );
                let help = "write it like `records-per-second > 5000` or `bytes-per-second > 5000000`";
                return Err(problem.label("expected a plain number").help(help));
            }
            let value = constant(word).map_err(|problem| problem.shift(at.start))?;
            Ok((Term::Constant(value), value.value_type()))
        }
        Some(Token::Word("and" | "or" | "not" | "outside" | "during" | "by")) => {
            Err(tokens.unexpected(codes::BAD_EXPRESSION, "a value"))
        }
        Some(Token::Word(_)) => {
            let quantity = quantity(tokens)?;
            let value_type = quantity.value_type();
            Ok((Term::Quantity(quantity), value_type))
        }
        _ => Err(tokens.unexpected(codes::BAD_EXPRESSION, "a value like `time` or `10s`")),
    }
}

fn constant(word: &str) -> Result<Value, TextProblem> {
    let whole = 0..word.len();
    if word.starts_with('-') {
        return Err(TextProblem::new(codes::BAD_EXPRESSION, whole, format!("`{word}` is negative"))
            .label("measures are never negative"));
    }
    if word.ends_with('%') {
        return units::share_or_none(word).map(|share| Value::Share(units::millionths(share)));
    }
    if word.bytes().all(|byte| byte.is_ascii_digit()) {
        return word.parse().map(Value::Count).map_err(|_| {
            TextProblem::new(codes::BAD_RANGE, whole, format!("`{word}` is too large")).label("too large")
        });
    }
    if word.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        return Err(TextProblem::new(
            codes::BAD_EXPRESSION,
            whole,
            format!("`{word}` is neither a count nor a duration"),
        )
        .label("counts are whole numbers, durations have a unit")
        .help(format!("did you mean `{word}s` or `{word}ms`?")));
    }
    if word.ends_with('B') {
        return units::data_size(word).map(Value::Count);
    }
    units::duration(word).map(Value::Duration)
}

fn quantity(tokens: &mut Tokens<'_>) -> Result<Quantity, TextProblem> {
    let (word, at) = tokens.word(codes::BAD_EXPRESSION, "a value")?;
    // `lost` has one row without parentheses, and one with them.
    let mut rows = TABLE.iter().filter(|row| row.name == word);
    if let Some(row) = if tokens.peek() == Some(Token::Symbol("(")) { rows.next_back() } else { rows.next() }
    {
        return match row.make {
            Make::Nothing(make) => Ok(make()),
            Make::Partition(make) => of_partition(tokens).map(make),
            Make::Group(make) => of_group(tokens).map(make),
            Make::Stream(make) => in_parentheses(tokens, |tokens| {
                tokens
                    .word(codes::BAD_EXPRESSION, "the name of a stream")
                    .map(|(name, _)| make(name.to_owned()))
            }),
            Make::Connector(make) => in_parentheses(tokens, |tokens| {
                tokens
                    .word(codes::BAD_EXPRESSION, "the name of a connector")
                    .map(|(name, _)| make(name.to_owned()))
            }),
            Make::Topic(make) => in_parentheses(tokens, |tokens| {
                tokens
                    .word(codes::BAD_EXPRESSION, "the name of a topic")
                    .map(|(name, _)| make(name.to_owned()))
            }),
            Make::Fault(make) => in_parentheses(tokens, |tokens| {
                let (fault, _) = tokens.word(codes::BAD_EXPRESSION, "the name of a fault")?;
                Ok(make(fault.to_owned()))
            }),
            Make::Guarantee(make) => in_parentheses(tokens, |tokens| {
                let (name, at) = tokens.word(codes::BAD_EXPRESSION, "a guarantee")?;
                guarantee(name, at).map(make)
            }),
        };
    }
    match word {
        "max" => in_parentheses(tokens, max).map(Quantity::Max),
        _ => match percentile(word) {
            Some(hundredths) => {
                in_parentheses(tokens, metric).map(|metric| Quantity::Percentile(hundredths, metric))
            }
            None => Err(unknown(word, at)),
        },
    }
}

fn unknown(word: &str, at: Range<usize>) -> TextProblem {
    TextProblem::new(codes::BAD_EXPRESSION, at, format!("`{word}` is not a measure"))
        .label("unknown measure")
        .help(match nearest(word, names()) {
            _ if word == "throughput" => {
                "did you mean `records-per-second` or `bytes-per-second`?".to_owned()
            }
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("measures are {}", list(names())),
        })
}

fn in_parentheses<T>(
    tokens: &mut Tokens<'_>,
    inner: impl FnOnce(&mut Tokens<'_>) -> Result<T, TextProblem>,
) -> Result<T, TextProblem> {
    tokens.expect(codes::BAD_EXPRESSION, "(")?;
    let value = inner(tokens)?;
    tokens.expect(codes::BAD_EXPRESSION, ")")?;
    Ok(value)
}

fn of_group(tokens: &mut Tokens<'_>) -> Result<String, TextProblem> {
    in_parentheses(tokens, |tokens| {
        tokens.word(codes::BAD_EXPRESSION, "the name of a consumer group").map(|(name, _)| name.to_owned())
    })
}

fn of_partition(tokens: &mut Tokens<'_>) -> Result<tribunal_engine::id::TopicPartition, TextProblem> {
    in_parentheses(tokens, |tokens| tokens.partition(codes::BAD_EXPRESSION))
}

fn metric(tokens: &mut Tokens<'_>) -> Result<Metric, TextProblem> {
    let (word, at) = tokens.word(codes::BAD_EXPRESSION, "a latency like `produce`")?;
    match word {
        "produce" => Ok(Metric::Produce),
        "end-to-end" => Ok(Metric::EndToEnd),
        _ => Err(TextProblem::new(codes::BAD_EXPRESSION, at, format!("`{word}` is not a latency"))
            .label("unknown latency")
            .help("latencies are `produce` and `end-to-end`")),
    }
}

fn max(tokens: &mut Tokens<'_>) -> Result<MaxOf, TextProblem> {
    let metric_words = ["produce", "end-to-end"];
    if tokens.peek().is_some_and(|token| metric_words.contains(&token.text())) {
        return metric(tokens).map(MaxOf::Metric);
    }
    let at = tokens.here();
    match quantity(tokens)? {
        Quantity::Max(_)
        | Quantity::Percentile(..)
        | Quantity::Time
        | Quantity::ProcessorUse
        | Quantity::DiskUse
        | Quantity::NetworkUse
        | Quantity::RecordsPerSecond
        | Quantity::BytesPerSecond => Err(TextProblem::new(
            codes::BAD_EXPRESSION,
            at.start..tokens.taken_to(),
            "`max` cannot be applied to this measure",
        )
        .label("has no meaningful maximum")
        .help("write `max(produce)` for the slowest operation, or `max(lost-window)`")),
        quantity => Ok(MaxOf::Quantity(Box::new(quantity))),
    }
}

/// `p99.9` as hundredths of a percent.
fn percentile(word: &str) -> Option<u16> {
    let number = word.strip_prefix('p')?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let digits =
        |text: &str| !text.is_empty() && text.len() <= 2 && text.bytes().all(|byte| byte.is_ascii_digit());
    if !digits(whole) || !digits(fraction) {
        return None;
    }
    let scale = if fraction.len() == 1 { 10 } else { 1 };
    let hundredths = whole.parse::<u16>().ok()? * 100 + fraction.parse::<u16>().ok()? * scale;
    (hundredths > 0).then_some(hundredths)
}

/// The guarantee called `name`, which stands at `at`.
pub(crate) fn guarantee(name: &str, at: Range<usize>) -> Result<Guarantee, TextProblem> {
    if let Some(guarantee) = Guarantee::named(name) {
        return Ok(guarantee);
    }
    let names = Guarantee::ALL.iter().map(|guarantee| guarantee.name());
    Err(TextProblem::new(codes::BAD_EXPECTATION, at, format!("`{name}` is not a guarantee"))
        .label("unknown guarantee")
        .help(match nearest(name, names.clone()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("guarantees are {}", list(names)),
        }))
}
