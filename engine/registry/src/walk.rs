//! The limits of a walk through a value or a schema, and the field at which it has failed.

use serde_json::Value;

use crate::{MAX_DECLARATIONS, MAX_DEPTH, MAX_NAME_BYTES, MAX_NAME_PARTS, MAX_VALUES};

/// A few bytes can stand for many values: an array of nulls takes no room, and neither does a default.
pub(crate) struct Budget {
    spent: usize,
    /// What is counted.
    unit: &'static str,
}

impl Default for Budget {
    fn default() -> Budget {
        Budget::of("values")
    }
}

impl Budget {
    pub(crate) fn of(unit: &'static str) -> Budget {
        Budget { spent: 0, unit }
    }

    /// Counts a value that has `bytes` of text, or that takes as long as so many bytes.
    pub(crate) fn spend(&mut self, depth: usize, bytes: usize) -> Result<(), Mismatch> {
        self.spent = self.spent.saturating_add(1 + bytes / 32);
        if depth > MAX_DEPTH || self.spent > MAX_VALUES {
            return Err(Mismatch::undecided(format!(
                "more than {MAX_VALUES} {}, or {MAX_DEPTH} levels of them",
                self.unit
            )));
        }
        Ok(())
    }
}

/// The number of types, fields, symbols and the like in a schema and in those that it refers to.
#[derive(Default)]
pub(crate) struct Declarations(pub(crate) usize);

impl Declarations {
    pub(crate) fn add(&mut self, count: usize) -> Result<(), String> {
        self.0 += count;
        if self.0 > MAX_DECLARATIONS {
            return Err(format!(
                "a schema may have {MAX_DECLARATIONS} types, fields, symbols and other declarations, with those that it refers to"
            ));
        }
        Ok(())
    }

    /// A parser copies a namespace into each name within it, and looks a name up once for each part of the namespace.
    pub(crate) fn check_name(name: &str) -> Result<(), String> {
        if name.len() > MAX_NAME_BYTES || name.trim_start_matches('.').split('.').count() > MAX_NAME_PARTS {
            return Err(format!(
                "a full name may have {MAX_NAME_BYTES} bytes and {MAX_NAME_PARTS} parts; shorten the one that starts with {name:.60}"
            ));
        }
        Ok(())
    }
}

/// Why a value does not fit its schema, or one schema cannot read another.
pub(crate) struct Mismatch {
    /// From the inside out.
    pub(crate) path: Vec<String>,
    problem: String,
    /// Whether it may fit after all, so that no alternative can be tried in its place.
    pub(crate) is_undecided: bool,
}

impl Mismatch {
    pub(crate) fn new(problem: impl Into<String>) -> Mismatch {
        Mismatch { path: Vec::new(), problem: problem.into(), is_undecided: false }
    }

    pub(crate) fn undecided(problem: impl Into<String>) -> Mismatch {
        Mismatch { is_undecided: true, ..Mismatch::new(problem) }
    }

    pub(crate) fn expected(wanted: &str, found: &Value) -> Mismatch {
        let found = match found {
            Value::String(_) => "a string",
            Value::Array(_) => "an array",
            Value::Object(_) => "an object",
            short => &short.to_string(),
        };
        Mismatch::new(format!("expected {wanted:.200}, found {found}"))
    }

    pub(crate) fn unknown(field: &str) -> Mismatch {
        Mismatch::new("the schema has no such field").within(field)
    }

    pub(crate) fn missing(field: &str) -> Mismatch {
        Mismatch::new("it is missing, and the schema requires it").within(field)
    }

    pub(crate) fn within(mut self, field: impl std::fmt::Display) -> Mismatch {
        self.path.push(format!("{field:.100}"));
        self
    }
}

impl From<Mismatch> for String {
    fn from(Mismatch { mut path, problem, .. }: Mismatch) -> String {
        path.reverse();
        if path.is_empty() { problem } else { format!("field `{}`: {problem}", path.join(".")) }
    }
}
