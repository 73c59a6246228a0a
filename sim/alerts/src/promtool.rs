//! Runs `promtool`. It has no command that prints alerts over time, so it gets a unit test that expects nothing, and its
//! failure message has the results.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::{fs, io};

use serde_json::{Value, json};

use crate::rules::Rule;
use crate::{Error, Rules, Scrapes};

/// The label that has the index of an alert's rule: names need not be unique.
const INDEX: &str = "tribunal_rule";
/// The lines of the generated rule file before the first rule.
const HEAD: &str = "groups:\n- name: all\n  rules:\n";
const RULES_FILE: &str = "rules.yml";

/// The state of a rule, over all its alerts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum State {
    Inactive,
    Pending,
    Firing,
}

/// What the rules did in one run.
#[derive(Clone, Debug, Default)]
pub struct Evaluation {
    pub(crate) start_ns: u64,
    pub(crate) interval_ns: u64,
    pub(crate) scrapes: usize,
    /// The state after each scrape, by the index of the rule; only of rules that were ever active.
    pub(crate) states: BTreeMap<usize, Vec<State>>,
    /// The rules whose evaluation failed, and why.
    pub(crate) failed: BTreeMap<usize, String>,
    /// The selectors that matched no series.
    pub(crate) unmatched: BTreeSet<String>,
}

/// Makes sure that `promtool` is there, and that it accepts every rule.
///
/// # Errors
/// [`Error::Invalid`] for the first rule that it refuses.
pub fn check(rules: &Rules) -> Result<(), Error> {
    let file = rule_file(rules.all.iter().map(|rule| definition(rule, &rule.expr, None)));
    let (is_valid, printed) = promtool(&["check", "rules", RULES_FILE], &[(RULES_FILE, &file)])?;
    if is_valid {
        return Ok(());
    }
    // `rules.yml: 4:53: group "all", rule 1, "Name": could not parse expression: ...`
    let problem = printed.lines().find_map(|line| {
        let (number, rest) = line.split_once("group \"all\", rule ")?.1.split_once(", ")?;
        Some((rules.all.get(number.parse::<usize>().ok()?.checked_sub(1)?)?, rest))
    });
    Err(match problem {
        Some((rule, rest)) => rule.invalid(format!("rule {rest}")),
        None => unexpected(&printed),
    })
}

/// Evaluates the rules after every scrape.
///
/// # Errors
/// If `promtool` cannot be run, or its output cannot be read. A rule that fails is no error.
pub fn evaluate(rules: &Rules, scrapes: &Scrapes) -> Result<Evaluation, Error> {
    let (start_ns, interval_ns) = (scrapes.start_ns, scrapes.interval_ns);
    let mut evaluation =
        Evaluation { start_ns, interval_ns, scrapes: scrapes.count, ..Evaluation::default() };
    if scrapes.count == 0 {
        return Ok(evaluation);
    }
    let selectors: BTreeSet<&String> =
        rules.usable().flat_map(|(_, rule)| &rule.selectors).map(|(_, text)| text).collect();
    let test = unit_test(scrapes, &selectors).to_string();
    loop {
        let mut left: Vec<(usize, &Rule)> =
            rules.usable().filter(|(index, _)| !evaluation.failed.contains_key(index)).collect();
        // Alerts see what was recorded from the same scrape.
        left.sort_by_key(|(_, rule)| rule.is_alert);
        let file = rule_file(left.iter().map(|(index, rule)| definition(rule, &rule.adapted, Some(*index))));
        let (_, printed) =
            promtool(&["test", "rules", "test.yml"], &[(RULES_FILE, &file), ("test.yml", &test)])?;
        let failed: BTreeMap<usize, String> =
            left.iter().filter_map(|(index, rule)| Some((*index, failure(&printed, rule)?))).collect();
        if !failed.is_empty() {
            evaluation.failed.extend(rules.with_dependents(failed));
            continue;
        }
        let results: Vec<&str> =
            printed.lines().filter_map(|line| line.trim_start().strip_prefix("got:")).collect();
        if results.len() != scrapes.count + selectors.len() {
            return Err(unexpected(&printed));
        }
        let (alerts, matches) = results.split_at(scrapes.count);
        evaluation.states = states(alerts);
        let unmatched = selectors.iter().zip(matches).filter(|(_, result)| !result.contains("matched"));
        evaluation.unmatched = unmatched.map(|(selector, _)| (*selector).clone()).collect();
        return Ok(evaluation);
    }
}

/// A query for the alerts after each scrape, then one for each selector. Each has a result, so each fails and prints it.
fn unit_test(scrapes: &Scrapes, selectors: &BTreeSet<&String>) -> Value {
    let time = |scrape: usize| format!("{}ms", scrape as u64 * scrapes.interval_ns / 1_000_000);
    let query =
        |expr: String, scrape| json!({ "expr": format!("{expr} or vector(0)"), "eval_time": time(scrape) });
    let alerts =
        (0..scrapes.count).map(|scrape| query(format!("count by ({INDEX}, alertstate) (ALERTS)"), scrape));
    let matches = selectors.iter().map(|selector| {
        let all = format!("count(count_over_time({selector}[{}]))", time(scrapes.count));
        query(format!("count_values(\"matched\", {all})"), scrapes.count - 1)
    });
    let series: Vec<Value> =
        scrapes.notation().map(|(series, values)| json!({ "series": series, "values": values })).collect();
    json!({
        "rule_files": [RULES_FILE],
        "evaluation_interval": time(1),
        "tests": [{ "interval": time(1), "input_series": series, "promql_expr_test": alerts.chain(matches).collect::<Vec<_>>() }],
    })
}

/// Each result is like `{alertstate="firing", tribunal_rule="1"} 1E+00, {} 0E+00`.
pub(crate) fn states(results: &[&str]) -> BTreeMap<usize, Vec<State>> {
    let mut states: BTreeMap<usize, Vec<State>> = BTreeMap::new();
    for (scrape, result) in results.iter().enumerate() {
        for sample in result.split('{') {
            let index = sample.split_once(INDEX).and_then(|(_, rest)| {
                rest.split(|character: char| !character.is_ascii_digit())
                    .find_map(|digits| digits.parse().ok())
            });
            let Some(index) = index else { continue };
            let state = if sample.contains("firing") { State::Firing } else { State::Pending };
            let known =
                &mut states.entry(index).or_insert_with(|| vec![State::Inactive; results.len()])[scrape];
            *known = state.max(*known);
        }
    }
    states
}

/// From `rule: NAME, time: 9s, err: ...`.
fn failure(printed: &str, rule: &Rule) -> Option<String> {
    let start = format!("rule: {}, time: ", rule.name);
    let (_, error) =
        printed.lines().find_map(|line| line.trim_start().strip_prefix(&start))?.split_once("err: ")?;
    // The series between the problem and its summary are ours, and mean nothing to the user.
    Some(format!(
        "its evaluation fails on Tribunal's series: {}",
        error.rsplit(';').next().unwrap_or(error).trim()
    ))
}

fn definition(rule: &Rule, expr: &str, index: Option<usize>) -> Value {
    let mut labels = rule.labels.clone();
    labels.extend(index.filter(|_| rule.is_alert).map(|index| (INDEX.to_owned(), index.to_string())));
    let kind = if rule.is_alert { "alert" } else { "record" };
    let mut definition = json!({ kind: rule.name, "expr": expr, "labels": labels });
    // They are only validated: nothing shows them.
    if index.is_none() {
        definition["annotations"] = json!(rule.annotations);
    }
    for (key, text) in &rule.durations {
        definition[*key] = text.as_str().into();
    }
    definition
}

fn rule_file(definitions: impl Iterator<Item = Value>) -> String {
    definitions.fold(HEAD.to_owned(), |file, definition| file + &format!("  - {definition}\n"))
}

/// Runs it in a directory with these files; whether it succeeded, and what it printed.
fn promtool(arguments: &[&str], files: &[(&str, &str)]) -> Result<(bool, String), Error> {
    let cannot_write = |error: io::Error| Error::Promtool(format!("cannot write a temporary file: {error}"));
    let directory = tempfile::tempdir().map_err(cannot_write)?;
    for (name, text) in files {
        fs::write(directory.path().join(name), text).map_err(cannot_write)?;
    }
    let output = Command::new("promtool").args(arguments).current_dir(&directory).output();
    let output = output.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Error::NoPromtool,
        _ => Error::Promtool(error.to_string()),
    })?;
    Ok((
        output.status.success(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    ))
}

fn unexpected(printed: &str) -> Error {
    let start: String = printed.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(400).collect();
    Error::Promtool(format!("it printed \"{start}\""))
}
