//! JSON Schema, of which the basic keywords are understood.

mod compare;
mod values;

use std::collections::BTreeMap;

use serde_json::Value;

#[derive(Debug)]
pub(crate) struct Json {
    pub(crate) schema: Value,
    /// The texts of the schemas that it refers to, by name.
    imports: BTreeMap<String, String>,
}

impl Json {
    pub(crate) fn parse(text: &str, imports: BTreeMap<String, String>) -> Result<Json, String> {
        match serde_json::from_str(text).map_err(|error| error.to_string())? {
            schema @ (Value::Object(_) | Value::Bool(_)) => Ok(Json { schema, imports }),
            _ => Err("a JSON Schema is an object".to_owned()),
        }
    }
}

/// The items of an array, or none.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
