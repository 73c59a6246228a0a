//! Files of settings.

use tribunal_engine::config::text::{self, Text};
use tribunal_engine::config::{Properties, properties, secrets};

use crate::{Error, Value};

/// Reads a properties file, or a connector's JSON as Connect's REST API takes it: `{"name":..,"config":{..}}`, or the settings alone.
///
/// # Errors
/// [`Error::Config`] with what cannot be read, by line.
pub fn parse(file: &Text) -> Result<Properties, Error> {
    let text = &file.content;
    let is_comment = |line: &&str| line.is_empty() || line.starts_with(['/', '*', '#']);
    if text
        .lines()
        .map(str::trim_start)
        .find(|line| !is_comment(line))
        .is_some_and(|line| line.starts_with(['{', '[']))
    {
        let text = file.unicode().map_err(|error| error.to_string());
        return text.and_then(from_json).map_err(|problem| Error::Config(vec![problem]));
    }
    let (mut settings, mut problems) = (Properties::new(), Vec::new());
    for line in properties::lines(text) {
        let swallows_secret = |value: &str| {
            text[line.at.clone()].ends_with('\\')
                && value.split_once('=').is_some_and(|(name, _)| secrets::is_secret(name))
        };
        match line.setting {
            Ok((_, value)) if text::is_undecoded(&value) => {
                problems.push(format!("line {}: {}", line.number, text::UNDECODED));
            }
            Ok((name, value)) if !secrets::is_secret(&name) && swallows_secret(&value) => {
                problems.push(format!(
                    "line {} ends with a backslash, which makes the next setting part of its value",
                    line.number
                ));
            }
            Ok((name, value)) if line.is_setting || is_own(&name, &value) => _ = settings.insert(name, value),
            Ok(_) => problems.push(format!(
                "line {} is not of the form name=value. It is not shown, because it may be a password",
                line.number
            )),
            Err(problem) => problems.push(format!("line {}: {problem}", line.number)),
        }
    }
    if problems.is_empty() { Ok(settings) } else { Err(Error::Config(problems)) }
}

/// Whether a line is a setting of a connector or a mirror, although its shape is unusual for one of Kafka's.
fn is_own(name: &str, value: &str) -> bool {
    const WORDS: [&str; 8] =
        ["clusters", "file", "groups", "name", "predicates", "topic", "topics", "transforms"];
    let is_word = |word: &str| word.bytes().all(|byte| byte.is_ascii_lowercase());
    // A mirror's aliases can be spelled in any way.
    let follows_alias = name
        .rsplit_once('.')
        .is_some_and(|(start, last)| is_word(last) && (start.contains("->") || !value.is_empty()));
    WORDS.contains(&name) || follows_alias
}

fn from_json(text: &str) -> Result<Properties, String> {
    let json: Value = serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))?;
    let mut settings = Properties::new();
    for object in [Some(&json), json.get("config")].into_iter().flatten() {
        let Value::Struct(fields) = object else {
            return Err("the connector and its `config` must be JSON objects".to_owned());
        };
        for (name, value) in fields {
            let value = match (&**name, value) {
                ("config", _) | (_, Value::Null) => continue,
                ("initial_state", Value::String(state)) if state.eq_ignore_ascii_case("running") => continue,
                (_, Value::Array(_) | Value::Struct(_)) => return Err(format!("`{name}` must be a string")),
                (_, Value::String(text)) => text.clone(),
                (_, other) => other.to_json(),
            };
            if settings.insert(name.to_string(), value.clone()).is_some_and(|before| before != value) {
                return Err(format!("`{name}` is given twice, with different values"));
            }
        }
    }
    Ok(settings)
}
