//! The limits of a walk through one value, and the field at which it has failed.

use serde_json::Value;

use crate::{MAX_DEPTH, MAX_VALUES};

/// A few bytes can stand for many values: an array of nulls takes no room, and neither does a default.
#[derive(Default)]
pub(crate) struct Budget(usize);

impl Budget {
    /// Counts a value that has `bytes` of text.
    pub(crate) fn spend(&mut self, depth: usize, bytes: usize) -> Result<(), Mismatch> {
        self.0 = self.0.saturating_add(1 + bytes / 32);
        if depth > MAX_DEPTH || self.0 > MAX_VALUES {
            return Err(Mismatch::new(format!(
                "more than {MAX_VALUES} values, or {MAX_DEPTH} levels of them"
            )));
        }
        Ok(())
    }
}

/// Why a value does not fit its schema.
pub(crate) struct Mismatch {
    /// From the inside out.
    pub(crate) path: Vec<String>,
    problem: String,
}

impl Mismatch {
    pub(crate) fn new(problem: impl Into<String>) -> Mismatch {
        Mismatch { path: Vec::new(), problem: problem.into() }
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
    fn from(Mismatch { mut path, problem }: Mismatch) -> String {
        path.reverse();
        if path.is_empty() { problem } else { format!("field `{}`: {problem}", path.join(".")) }
    }
}
