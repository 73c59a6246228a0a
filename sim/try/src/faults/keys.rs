//! Reads the keys of one table, from a file or from JSON. No key is ignored.

use std::ops::RangeInclusive;

use toml::{Table, Value};
use tribunal_engine::config::nearest::{list, suggest};
use tribunal_scenario::diagnostic::TextProblem;
use tribunal_scenario::units;
use tribunal_scenario::units::DurationRange;

/// A problem with a text, on one line.
pub fn told(problem: &TextProblem) -> String {
    format!(
        "{}{}",
        problem.message,
        problem.help.as_ref().map(|help| format!("; {help}")).unwrap_or_default()
    )
}

pub(super) struct Keys {
    /// With a dot at its end, unless it is the top.
    path: String,
    table: Table,
    asked: Vec<&'static str>,
}

impl Keys {
    pub(super) fn new(table: Table) -> Keys {
        Keys { path: String::new(), table, asked: Vec::new() }
    }

    pub(super) fn problem(&self, key: &str, what: &str) -> String {
        format!("`{}{key}`: {what}", self.path)
    }

    pub(super) fn required<T>(&self, key: &str, value: Option<T>) -> Result<T, String> {
        value.ok_or_else(|| format!("`{}{key}` is missing", self.path))
    }

    pub(super) fn take(&mut self, key: &'static str) -> Option<Value> {
        self.asked.push(key);
        self.table.remove(key)
    }

    fn typed<T>(
        &mut self,
        key: &'static str,
        expected: &str,
        convert: impl FnOnce(Value) -> Option<T>,
    ) -> Result<Option<T>, String> {
        self.take(key)
            .map(|value| convert(value).ok_or_else(|| self.problem(key, &format!("expected {expected}"))))
            .transpose()
    }

    pub(super) fn text(&mut self, key: &'static str) -> Result<Option<String>, String> {
        self.typed(key, "a string in quotes", |value| value.as_str().map(str::to_owned))
    }

    pub(super) fn is_text(&self, key: &str) -> bool {
        self.table.get(key).is_some_and(Value::is_str)
    }

    /// One string, or a list of them.
    pub(super) fn texts(&mut self, key: &'static str) -> Result<Option<Vec<String>>, String> {
        self.typed(key, "a string, or a list of strings", |value| {
            let all = value.as_array().map_or(std::slice::from_ref(&value), Vec::as_slice);
            all.iter()
                .map(|one| one.as_str().map(str::to_owned))
                .collect::<Option<Vec<_>>>()
                .filter(|all| !all.is_empty())
        })
    }

    /// The value that has this name.
    pub(super) fn choice<T: Copy>(
        &mut self,
        key: &'static str,
        all: &[(&str, T)],
    ) -> Result<Option<T>, String> {
        let expected = format!("one of {}", list(all.iter().map(|(name, _)| *name)));
        self.typed(key, &expected, |value| {
            all.iter().find(|(name, _)| value.as_str() == Some(name)).map(|(_, value)| *value)
        })
    }

    /// A table of strings.
    pub(super) fn pairs(&mut self, key: &'static str) -> Result<Vec<(String, String)>, String> {
        let pair = |(name, value): (&String, &Value)| Some((name.clone(), value.as_str()?.to_owned()));
        Ok(self
            .typed(key, "a table of strings", |value| value.as_table()?.iter().map(pair).collect())?
            .unwrap_or_default())
    }

    pub(super) fn flag(&mut self, key: &'static str) -> Result<bool, String> {
        Ok(self.typed(key, "true or false", |value| value.as_bool())?.unwrap_or(false))
    }

    pub(super) fn number(
        &mut self,
        key: &'static str,
        range: RangeInclusive<u32>,
    ) -> Result<Option<u32>, String> {
        let expected = format!("a whole number from {} to {}", range.start(), range.end());
        self.typed(key, &expected, |value| {
            u32::try_from(value.as_integer()?).ok().filter(|number| range.contains(number))
        })
    }

    pub(super) fn parsed<T>(
        &mut self,
        key: &'static str,
        parse: impl FnOnce(&str) -> Result<T, TextProblem>,
    ) -> Result<Option<T>, String> {
        self.text(key)?
            .map(|text| parse(&text).map_err(|problem| self.problem(key, &told(&problem))))
            .transpose()
    }

    pub(super) fn durations(&mut self, key: &'static str) -> Result<Option<DurationRange>, String> {
        Ok(self
            .parsed(key, |text| units::range(text, units::duration))?
            .map(|(min, max)| DurationRange { min, max }))
    }

    fn inner(&self, name: &str, value: Value) -> Result<Keys, String> {
        match value {
            Value::Table(table) => {
                Ok(Keys { path: format!("{}{name}.", self.path), table, asked: Vec::new() })
            }
            _ => Err(self.problem(name, "expected a table")),
        }
    }

    /// It is empty if it is not there.
    pub(super) fn table(&mut self, key: &'static str) -> Result<Keys, String> {
        let value = self.take(key).unwrap_or_else(|| Table::new().into());
        self.inner(key, value)
    }

    pub(super) fn list_of_tables(&mut self, key: &'static str) -> Result<Option<Vec<Keys>>, String> {
        let list = self.typed(key, "a list of tables", |value| {
            value.as_array().filter(|list| !list.is_empty()).cloned()
        })?;
        list.map(|list| list.into_iter().map(|value| self.inner(key, value)).collect()).transpose()
    }

    /// Each `[key.NAME]`.
    pub(super) fn named(&mut self, key: &'static str) -> Result<Vec<(String, Keys)>, String> {
        let mut all = self.table(key)?;
        std::mem::take(&mut all.table)
            .into_iter()
            .map(|(name, value)| Ok((name.clone(), all.inner(&name, value)?)))
            .collect()
    }

    pub(super) fn into_table(self) -> Table {
        self.table
    }

    /// Refuses a key that nobody has asked for.
    pub(super) fn finish(self) -> Result<(), String> {
        match self.table.keys().next() {
            Some(key) => {
                Err(format!("unknown key `{}{key}`; {}", self.path, suggest(key, self.asked.iter().copied())))
            }
            None => Ok(()),
        }
    }
}
