//! Files of settings, and the variables in their values.

use std::collections::BTreeMap;
use std::io::Read as _;

use regex_lite::{Captures, Regex};
use tribunal_engine::config::text::{self, Text};
use tribunal_engine::config::{Properties, properties, secrets};

use super::{Settings, is_class};
use crate::limits::PROVIDED_FILE_BYTES_MAX;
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
                problems.push(format!("line {}: {}", line.number, text::UNDECODED))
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

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Provider {
    Environment,
    File,
}

/// `config.providers`: where variables such as `${env:PGPASSWORD}` and `${file:secrets.properties:password}` come from.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Providers(BTreeMap<String, Provider>);

impl Providers {
    /// Takes `config.providers` and their own settings.
    pub fn new(settings: &mut Settings) -> Providers {
        let mut providers = BTreeMap::new();
        for name in settings.list("config.providers", "") {
            let setting = format!("config.providers.{name}.class");
            let class = settings.required(&setting);
            let is = |known: &str| {
                is_class(&class, &format!("org.apache.kafka.common.config.provider.{known}"), "")
            };
            if is("EnvVarConfigProvider") {
                providers.insert(name, Provider::Environment);
            } else if is("FileConfigProvider") {
                providers.insert(name, Provider::File);
            } else if !class.is_empty() {
                settings.invalid(
                    &setting,
                    &class,
                    "the providers are EnvVarConfigProvider and FileConfigProvider",
                );
            }
        }
        Providers(providers)
    }

    /// Those that a worker's settings name, so that its own variables can be replaced before it is read.
    #[must_use]
    pub fn of(worker: &Properties) -> Providers {
        Providers::new(&mut worker.clone().into_iter().collect())
    }

    /// Replaces the variables in all values. As in Kafka, one whose provider is not configured stays as it is.
    ///
    /// # Errors
    /// [`Error::Config`] with the variables that have no value.
    #[expect(clippy::disallowed_methods, reason = "a scenario has no config providers")]
    pub fn resolve(&self, given: Properties) -> Result<Settings, Error> {
        let variable = Regex::new(r"\$\{([^}:]*):(?:([^}]*):)?([^}:]*)\}").expect("the pattern is valid");
        let mut problems = Vec::new();
        let resolved = given.into_iter().map(|(name, value)| {
            let value = variable.replace_all(&value, |found: &Captures<'_>| {
                let looked_up = match self.0.get(&found[1]) {
                    None => Ok(found[0].to_owned()),
                    Some(Provider::Environment) => std::env::var(&found[3])
                        .map_err(|_| format!("the environment has no variable {}", &found[3])),
                    Some(Provider::File) => {
                        from_file(found.get(2).map_or("", |path| path.as_str()), &found[3])
                    }
                };
                looked_up.unwrap_or_else(|problem| {
                    problems.push(format!("`{name}`: {problem}"));
                    String::new()
                })
            });
            (name, value.into_owned())
        });
        let settings = resolved.collect();
        if problems.is_empty() { Ok(settings) } else { Err(Error::Config(problems)) }
    }
}

fn from_file(path: &str, name: &str) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path)
        .and_then(|file| file.take(PROVIDED_FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| format!("cannot read {path}: {error}"))? as u64 > PROVIDED_FILE_BYTES_MAX {
        return Err(format!("{path} is larger than 1 MiB"));
    }
    // Kafka's provider reads UTF-8, although this is a properties file.
    let text = text::unicode(&bytes).map_err(|error| format!("cannot read {path}: {error}"))?;
    let mut settings = properties::lines(&text).into_iter().filter_map(|line| line.setting.ok());
    settings
        .rfind(|(own, _)| own == name)
        .map(|(_, value)| value)
        .ok_or_else(|| format!("{path} has no `{name}`"))
}
