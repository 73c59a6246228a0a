//! Reads settings by name, and collects what is wrong with them.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

use tribunal_engine::config::{Properties, Scope, check, nearest, secrets};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;
use tribunal_security::{Security, is_setting};

use super::unsupported;
use crate::Error;

/// The settings that nobody has taken yet. A method that meets a problem notes it and returns a default; [`Settings::finish`]
/// reports all problems at once.
pub struct Settings {
    rest: Properties,
    asked: Vec<String>,
    problems: Vec<String>,
    without_effect: Vec<String>,
}

impl<N: Into<String>, V: Into<String>> FromIterator<(N, V)> for Settings {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(given: I) -> Settings {
        let rest = given.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        Settings { rest, asked: Vec::new(), problems: Vec::new(), without_effect: Vec::new() }
    }
}

impl Settings {
    /// Takes a setting, if it is there.
    pub fn take(&mut self, name: &str) -> Option<String> {
        self.asked.push(name.to_owned());
        self.rest.remove(name).map(|value| value.trim().to_owned())
    }

    /// Takes a setting that must be there.
    pub fn required(&mut self, name: &str) -> String {
        let value = self.take(name).unwrap_or_default();
        if value.is_empty() {
            self.problem(format!("`{name}` is missing"));
        }
        value
    }

    /// Takes a text.
    pub fn text(&mut self, name: &str, default: &str) -> String {
        self.take(name).unwrap_or_else(|| default.to_owned())
    }

    /// Takes a list with commas.
    pub fn list(&mut self, name: &str, default: &str) -> Vec<String> {
        self.text(name, default)
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// Takes a number.
    pub fn number<N: FromStr + PartialOrd + Display>(
        &mut self,
        name: &str,
        default: N,
        range: RangeInclusive<N>,
    ) -> N {
        let Some(text) = self.take(name) else { return default };
        text.parse().ok().filter(|number| range.contains(number)).unwrap_or_else(|| {
            self.invalid(
                name,
                &text,
                format_args!("expected a number from {} to {}", range.start(), range.end()),
            );
            default
        })
    }

    /// Takes a positive number of milliseconds.
    pub fn millis(&mut self, name: &str, default: u64) -> Duration {
        Duration::from_millis(self.number(name, default, 1..=i64::MAX.cast_unsigned()))
    }

    /// Takes `true` or `false`.
    pub fn boolean(&mut self, name: &str, default: bool) -> bool {
        self.choice(name, default, &[("true", true), ("false", false)])
    }

    /// Takes one of some words.
    pub fn choice<T: Copy>(&mut self, name: &str, default: T, choices: &[(&str, T)]) -> T {
        let Some(text) = self.take(name) else { return default };
        choices
            .iter()
            .find(|(word, _)| word.eq_ignore_ascii_case(&text))
            .map(|(_, choice)| *choice)
            .unwrap_or_else(|| {
                let supported = nearest::list(choices.iter().map(|(word, _)| *word));
                self.invalid(name, &text, format_args!("the supported values are {supported}"));
                default
            })
    }

    /// Takes a setting that is supported only with these values, which all have the same effect.
    pub fn only(&mut self, name: &str, values: &[&str], advice: &str) {
        if let Some(text) =
            self.take(name).filter(|text| !values.iter().any(|value| value.eq_ignore_ascii_case(text)))
        {
            self.invalid(name, &text, format_args!("only `{}` is supported{advice}", values.join("` or `")));
        }
    }

    /// Takes the settings of a client or a topic that have this prefix, and returns them without it.
    pub fn prefixed(&mut self, prefix: &str, scope: Scope) -> Properties {
        let names: Vec<String> = self.rest.keys().filter(|name| name.starts_with(prefix)).cloned().collect();
        let mut taken = Properties::new();
        for name in names {
            let own = &name[prefix.len()..];
            // An unknown one stays, and is refused with the others.
            if tribunal_engine::config::key(scope, own).is_some() {
                let value = self.take(&name).unwrap_or_default();
                match check(scope, own, &value) {
                    Ok(_) => _ = taken.insert(own.to_owned(), value),
                    Err(error) => self.problem(format!("`{name}`: {error}")),
                }
            }
        }
        taken
    }

    /// Takes the settings of TLS and SASL that have this prefix, and returns them without it.
    pub fn take_security(&mut self, prefix: &str) -> Properties {
        let taken = self.rest.extract_if(.., |name, _| name.strip_prefix(prefix).is_some_and(is_setting));
        taken.map(|(name, value)| (name[prefix.len()..].to_owned(), value)).collect()
    }

    /// Takes them, and adds them to those of `base`.
    pub(crate) fn security(&mut self, prefix: &str, base: &Security) -> Security {
        base.with(self.take_security(prefix)).unwrap_or_else(|problem| {
            self.problem(if prefix.is_empty() { problem } else { format!("among `{prefix}*`: {problem}") });
            base.clone()
        })
    }

    /// Takes settings that only tune another implementation: names, and prefixes that end with `*`. [`Settings::finish`] lists them.
    pub fn without_effect(&mut self, names: &[&str]) {
        self.asked.extend(names.iter().filter(|name| !name.ends_with('*')).map(|name| (*name).to_owned()));
        let taken = self.rest.extract_if(.., |name, _| unsupported::is_among(name, names));
        self.without_effect.extend(taken.map(|(name, _)| name));
    }

    /// Refuses a former name, unless it repeats the value of the new one. Call it before the new one is taken.
    pub fn renamed(&mut self, old: &str, new: &str) {
        let Some(value) = self.rest.remove(old) else { return };
        match self.rest.get(new) {
            Some(same) if same.trim() == value.trim() => self.without_effect.push(old.to_owned()),
            Some(_) => self.problem(format!(
                "`{old}` is now called `{new}`, which has another value here; keep the right value under the new name"
            )),
            None => {
                self.problem(format!("`{old}` is now called `{new}`; rename it"));
                self.rest.insert(new.to_owned(), value);
            }
        }
    }

    /// Takes all that are left.
    pub fn take_rest(&mut self) -> Properties {
        std::mem::take(&mut self.rest)
    }

    /// Checks the name of a topic that a setting has given.
    pub fn topic(&mut self, name: &str, topic: &str) -> TopicName {
        if let Some(problem) = TopicName::check(topic).err().filter(|_| !topic.is_empty()) {
            self.invalid(name, topic, problem);
        }
        TopicName::new(topic)
    }

    /// Notes that a value is wrong. A secret is not repeated.
    pub fn invalid(&mut self, name: &str, value: &str, problem: impl Display) {
        self.problem(format!("`{name}={}`: {problem}", secrets::shown(name, value)));
    }

    /// Notes a problem.
    pub fn problem(&mut self, problem: String) {
        self.problems.push(problem);
    }

    /// Ends the reading early, without looking at the remaining settings.
    pub(crate) fn abandon(self) -> Error {
        Error::Config(self.problems)
    }

    /// Ends the reading, and returns the names of the settings that have no effect.
    ///
    /// # Errors
    /// [`Error::Config`] with every problem, and every setting that nobody took.
    pub fn finish(mut self) -> Result<Vec<String>, Error> {
        for name in self.rest.keys() {
            let nearest = nearest::nearest(name, self.asked.iter().map(String::as_str));
            self.problems.push(match (unsupported::reason(name), nearest) {
                (Some(reason), _) => format!("`{name}` is not supported: {reason}"),
                (None, Some(meant)) => {
                    format!("`{name}` is not a supported setting; did you mean `{meant}`?")
                }
                (None, None) => format!("`{name}` is not a supported setting here; remove it"),
            });
        }
        self.without_effect.sort();
        if self.problems.is_empty() { Ok(self.without_effect) } else { Err(self.abandon()) }
    }
}

/// Logs in one line what [`Settings::finish`] has returned for `owner`, such as "the worker".
pub fn log_without_effect(owner: &str, names: &[String]) {
    if !names.is_empty() {
        tracing::warn!("these settings of {owner} have no effect here: {}", names.join(", "));
    }
}
