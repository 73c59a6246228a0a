//! The encoding and the form of a file.

use tribunal_engine::config::properties;
use tribunal_engine::config::text::Text;

use crate::foreign::Foreign;
use crate::form::{describe, environment, java_log};
use crate::yaml;

pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';

/// How the settings of a text are written.
pub(crate) enum Form {
    Properties,
    Environment,
    JavaLog,
    Describe,
    Yaml(Result<yaml::File, yaml::Problem>),
    Foreign(Foreign),
}

impl Form {
    /// The name of a file decides only where its content could be both YAML and properties.
    pub(crate) fn of(file: &str, text: &str) -> Form {
        let has_ending =
            |endings: &[&str]| endings.iter().any(|ending| file.to_lowercase().ends_with(ending));
        if has_ending(&[".yml", ".yaml", ".json"]) {
            return Form::Yaml(yaml::parse(text));
        }
        if describe::is_form(text) {
            return Form::Describe;
        }
        if java_log::is_form(text) {
            return Form::JavaLog;
        }
        let is_json = |root: &yaml::Node| text.trim_start().starts_with('{') && !root.pairs().is_empty();
        match yaml::parse(text) {
            Ok(file) if file.documents.iter().any(|root| root.is_nested() || is_json(root)) => {
                Form::Yaml(Ok(file))
            }
            _ if let Some(foreign) = Foreign::of(text) => Form::Foreign(foreign),
            _ if environment::is_form(text) => Form::Environment,
            _ => Form::Properties,
        }
    }
}

/// The lines that are neither empty nor comments, with their numbers.
pub(crate) fn content(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty() && !line.trim_start().starts_with('#'))
}

/// The text of a file. A properties file keeps its byte-order mark, because Java does not skip it.
///
/// # Errors
/// If the program that the file is for cannot read it either, or if it is the output of `--describe` with broken lines.
pub fn decode(file: &str, bytes: &[u8]) -> Result<String, String> {
    let saved = Text::decode(bytes).map_err(|error| error.to_string())?;
    let text = saved.content.replace("\r\n", "\n").replace('\r', "\n");
    let told = |problem: yaml::Problem| format!("line {}: {}", problem.line, problem.message);
    match Form::of(file, &text) {
        Form::Yaml(parsed) => {
            saved.unicode().map_err(|error| error.to_string())?;
            parsed.map(|_| text).map_err(told)
        }
        Form::Foreign(foreign) => Err(told(foreign.problem())),
        Form::Describe | Form::Properties if let Some(why) = describe::unreadable(&text) => Err(why),
        Form::Properties if saved.is_utf16() => {
            Err("it is UTF-16, so Java ignores every setting in it; save it as UTF-8".to_owned())
        }
        Form::Properties if saved.has_mark => Ok(format!("{BYTE_ORDER_MARK}{text}")),
        _ => Ok(text),
    }
}

/// What Kafka would ignore of a properties file because of its encoding, if anything.
#[must_use]
pub fn ignored_by_java(file: &Text) -> Option<String> {
    let first = properties::lines(&file.content).into_iter().next()?;
    match first.setting {
        _ if file.is_utf16() => Some("Kafka ignores every setting of a UTF-16 file".to_owned()),
        Ok((name, _)) if file.has_mark && first.number == 1 && first.is_setting => {
            Some(format!("Kafka ignores `{name}` after a byte-order mark"))
        }
        _ => None,
    }
}
