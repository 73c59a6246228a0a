//! Expectations that are conditions on the run, over the seeds: `happens E`, and `E`.

use tribunal_results::artifact::ExpectationStatus;
use tribunal_results::format;
use tribunal_scenario::expr::{Comparison, Expr, MaxOf, Metric, Quantity, Term, Value};
use tribunal_scenario::units::percent;

use super::expectation::Answer;
use super::with;
use crate::campaign::VariantResult;
use crate::judge::summary::ClaimAnswer;

const NOT_SAMPLED: &str = "no client or broker reported that metric";

/// The answers of the seeds to a condition.
fn answers(index: usize, result: &VariantResult) -> Vec<(u64, &ClaimAnswer)> {
    result
        .summaries()
        .filter_map(|summary| {
            let answer = summary.answers.iter().find(|answer| answer.expectation == index)?;
            Some((summary.seed, answer))
        })
        .collect()
}

/// The answer if some seed is in doubt: that one might be the one that decides.
fn in_doubt(label: &str, condition: &Expr, answers: &[(u64, &ClaimAnswer)]) -> Option<Answer> {
    let doubts = || answers.iter().filter_map(|(seed, answer)| Some((seed, answer.doubt.as_ref()?)));
    let (seed, why) = doubts().next()?;
    let (some, all) = (format::count(doubts().count() as u64), format::plural(answers.len() as u64, "run"));
    let sentence = format!(
        "`{condition}` could not be evaluated{} in {some} of {all}. In seed {seed}, {why}.",
        with(label)
    );
    Some(Answer::new(ExpectationStatus::Inconclusive, sentence, None))
}

pub(super) fn happens(label: &str, index: usize, condition: &Expr, result: &VariantResult) -> Answer {
    let answers = answers(index, result);
    let seeds = format::plural(answers.len() as u64, "run");
    let happened: Vec<u64> =
        answers.iter().filter(|(_, answer)| answer.holds == Some(true)).map(|(seed, _)| *seed).collect();
    if let Some(answer) = in_doubt(label, condition, &answers).filter(|_| happened.is_empty()) {
        return answer;
    }
    let unknown = answers.iter().all(|(_, answer)| answer.holds.is_none());
    let measured = Some(format!("{} of {seeds}", happened.len()));
    let (status, sentence) = match happened.first() {
        Some(first) => (
            ExpectationStatus::Met,
            format!(
                "`{condition}` happened{} in {} of {seeds}, first in seed {first}.",
                with(label),
                happened.len()
            ),
        ),
        None if unknown => (
            ExpectationStatus::Inconclusive,
            format!(
                "Whether `{condition}` happened{} could not be determined in any of {seeds}.",
                with(label)
            ),
        ),
        None => (
            ExpectationStatus::NotMet,
            format!(
                "`{condition}` happened{} in none of {seeds}: this situation was not tested.",
                with(label)
            ),
        ),
    };
    Answer::new(status, sentence, measured)
}

pub(super) fn conditional(label: &str, index: usize, condition: &Expr, result: &VariantResult) -> Answer {
    let answers = answers(index, result);
    let known: Vec<&(u64, &ClaimAnswer)> =
        answers.iter().filter(|(_, answer)| answer.holds.is_some()).collect();
    let failed = known.iter().filter(|(_, answer)| answer.holds == Some(false)).count() as u64;
    if let Some(answer) = in_doubt(label, condition, &answers).filter(|_| failed == 0) {
        return answer;
    }
    let Some((seed, decisive)) = decisive(condition, &known) else {
        let why = match condition.quantities().as_slice() {
            [(Quantity::Rto(_), _)] => {
                "the fault did not fire, or nothing was produced to its partitions afterward"
            }
            [(Quantity::Lost | Quantity::LostWindow, _)] => {
                "no record was acknowledged, or the partitions could not be read at the end"
            }
            [(Quantity::LostBy(_), _)] => {
                "the fault did not fire, no record was acknowledged, or the partitions could not be read at the end"
            }
            [(Quantity::Moved(_), _)] => "the fault did not fire, or is no reassignment",
            [(Quantity::Sampled(_), _)] => NOT_SAMPLED,
            [(Quantity::Max(MaxOf::Quantity(inner)), _)] if matches!(**inner, Quantity::Sampled(_)) => {
                NOT_SAMPLED
            }
            [(Quantity::Unavailable(_), _)] => "nothing was produced to that partition",
            [(quantity, None)] if quantity.metric() == Some(Metric::Produce) => {
                "nothing was produced after a client's first response, and client startup is not measured"
            }
            [(quantity, _)] if quantity.metric() == Some(Metric::EndToEnd) => {
                "nothing was sent to the topics of a matching consumer"
            }
            _ => "there was nothing to measure",
        };
        let sentence = format!("`{condition}` could not be evaluated{}: {why}.", with(label));
        return Answer::new(ExpectationStatus::Inconclusive, sentence, None);
    };
    let status = if failed > 0 { ExpectationStatus::NotMet } else { ExpectationStatus::Met };
    let seeds = format::plural(known.len() as u64, "run");
    let quantities = condition.quantities();
    let first = decisive.values.first().copied().flatten();
    let look_alike =
        |(value, (_, bound)): (Value, (Comparison, Value))| value != bound && shown(value) == shown(bound);
    let show =
        if failed > 0 && first.zip(bound(condition)).is_some_and(look_alike) { in_full } else { shown };
    let named = quantities.iter().zip(&decisive.values).map(|((quantity, window), value)| {
        let window = window.map_or_else(String::new, |window| format!(" {window}"));
        let value = value.map_or_else(|| "unknown".to_owned(), show);
        let operation = quantity.operation().and_then(|fault| result.totals.impact.operations.get(fault));
        let how = if operation.is_some_and(|it| it.extrapolated.is_some()) { " (extrapolated)" } else { "" };
        (format!("{quantity}{window}"), value + how)
    });
    let named: Vec<(String, String)> = named.collect();
    let values: Vec<String> = named.iter().map(|(name, value)| format!("{name} was {value}")).collect();
    let values = values.join(" and ");
    let others = match (answers.len() - known.len()) as u64 {
        0 => String::new(),
        others if failed > 0 => format!(", and unknown in {} more", format::count(others)),
        others => format!("; {} more had nothing to measure", format::count(others)),
    };
    let sentence = if failed > 0 {
        let of = format!("not met in {} of {seeds}", format::count(failed));
        let expected = match bound(condition) {
            Some((comparison, value)) => format!("{} {}", comparison.symbol(), show(value)),
            None => format!("`{}`", without_window(condition)),
        };
        format!("{values}{} in seed {seed}, expected {expected}; {of}{others}.", with(label))
    } else {
        format!("{values}{} in the worst of {seeds} (seed {seed}){others}.", with(label))
    };
    let single = (named.len() == 1).then(|| named[0].1.clone());
    let (worst, cause) = (first.zip(direction(condition)), decisive.cause.clone());
    Answer { status, sentence, measured: single.or(Some(values)), worst, seed: Some(seed), cause }
}

fn without_window(condition: &Expr) -> &Expr {
    match condition {
        Expr::Within(inner, _) => without_window(inner),
        _ => condition,
    }
}

/// `None` if the condition is no comparison of one quantity with a constant.
fn bound(condition: &Expr) -> Option<(Comparison, Value)> {
    match without_window(condition) {
        Expr::Compare { left: Term::Quantity(_), comparison, right: Term::Constant(value) } => {
            Some((*comparison, *value))
        }
        _ => None,
    }
}

/// Whether a larger value is worse, if the condition has a bound on one side.
fn direction(condition: &Expr) -> Option<bool> {
    match bound(condition)?.0 {
        Comparison::Less | Comparison::LessOrEqual => Some(true),
        Comparison::Greater | Comparison::GreaterOrEqual => Some(false),
        Comparison::Equal | Comparison::NotEqual => None,
    }
}

/// The seed that decides: the worst value of a simple comparison, else the first that fails, else the first.
fn decisive<'a>(condition: &Expr, known: &[&(u64, &'a ClaimAnswer)]) -> Option<(u64, &'a ClaimAnswer)> {
    let value = |answer: &ClaimAnswer| answer.values.first().copied().flatten();
    if let Some(larger_is_worse) = direction(condition) {
        let worst = known.iter().copied().copied().reduce(|best, next| {
            let (next_value, best_value) = (value(next.1), value(best.1));
            let worse = if larger_is_worse { next_value > best_value } else { next_value < best_value };
            if worse { next } else { best }
        });
        return worst;
    }
    let failed = known.iter().find(|(_, answer)| answer.holds == Some(false));
    failed.or_else(|| known.first()).map(|found| **found)
}

/// For two values that would look the same.
fn in_full(value: Value) -> String {
    match value {
        Value::Duration(time) => {
            format!("{}.{:06}{}ms", time.as_millis(), time.subsec_nanos() % 1_000_000, format::THIN_SPACE)
        }
        _ => shown(value),
    }
}

fn shown(value: Value) -> String {
    match value {
        Value::Count(count) => format::count(count),
        Value::Share(millionths) => percent(millionths),
        Value::Duration(std::time::Duration::MAX) => "unbounded".to_owned(),
        Value::Duration(duration) => format::time(duration),
    }
}
