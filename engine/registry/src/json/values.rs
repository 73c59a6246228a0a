//! The keywords of JSON Schema that find a slip in an input file. The others are left to the application.

use serde_json::Value;

use super::{Json, items};
use crate::walk::{Budget, Mismatch};

impl Json {
    pub(crate) fn check(&self, value: &Value) -> Result<(), Mismatch> {
        walk(&self.schema, &self.schema, value, 0, &mut Budget::default())
    }
}

fn walk(
    root: &Value,
    schema: &Value,
    value: &Value,
    depth: usize,
    budget: &mut Budget,
) -> Result<(), Mismatch> {
    let lists = ["type", "enum", "required"].map(|keyword| items(&schema[keyword]).len());
    budget.spend(depth, lists.iter().sum::<usize>() + schema["$ref"].as_str().map_or(0, str::len))?;
    let mut inner = |schema, value| walk(root, schema, value, depth + 1, budget);
    // Before the draft of 2019, the keywords beside a reference do not count.
    if let Some(reference) = schema["$ref"].as_str() {
        let target = reference.strip_prefix('#').and_then(|pointer| root.pointer(pointer));
        return target.map_or(Ok(()), |target| inner(target, value));
    }
    let fits = |name: &Value| match name.as_str().unwrap_or_default() {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.as_f64().is_some_and(|number| number.fract() == 0.0),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        "object" => value.is_object(),
        _ => true,
    };
    let types = &schema["type"];
    if !types.as_array().map_or_else(|| fits(types), |names| names.iter().any(fits)) {
        return Err(Mismatch::expected(&format!("the type {types}"), value));
    }
    let same = |one: &Value| one == value || one.is_number() && one.as_f64() == value.as_f64();
    if schema["enum"].as_array().is_some_and(|values| !values.iter().any(same)) {
        return Err(Mismatch::expected(&format!("one of {}", schema["enum"]), value));
    }
    let prefix = schema["prefixItems"].as_array().map_or(0, Vec::len);
    for (index, item) in value.as_array().into_iter().flatten().enumerate().skip(prefix) {
        inner(&schema["items"], item).map_err(|error| error.within(index.to_string()))?;
    }
    let Value::Object(fields) = value else { return Ok(()) };
    for (name, field) in fields {
        let others = schema.get("additionalProperties").filter(|_| schema["patternProperties"].is_null());
        match schema["properties"].get(name).or(others) {
            Some(Value::Bool(false)) => return Err(Mismatch::unknown(name)),
            Some(schema) => inner(schema, field).map_err(|error| error.within(name))?,
            None => {}
        }
    }
    let mut required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
    required.find(|name| !fields.contains_key(*name)).map_or(Ok(()), |name| Err(Mismatch::missing(name)))
}
