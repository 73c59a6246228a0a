//! Avro schemas. `serde_avro_fast` parses them. Values are walked here, because plain JSON does not say which branch of a
//! union it means, and because its decoder has no limit for a value as a whole.

mod decode;
mod encode;

use std::collections::BTreeSet;

use serde_avro_fast::schema::{RecordField, RegularType, SchemaKey, SchemaMut};
use serde_json::{Value, json};

#[derive(Debug)]
pub(crate) struct Avro {
    pub(crate) json: Value,
    nodes: SchemaMut,
}

impl Avro {
    pub(crate) fn parse<'a>(text: &str, imports: impl Iterator<Item = &'a String>) -> Result<Avro, String> {
        let read = |text: &str| serde_json::from_str::<Value>(text).map_err(|error| error.to_string());
        let prepared = |mut schema| {
            prepare(&mut schema);
            schema.to_string()
        };
        let json = read(text)?;
        // Two references may name the same schema.
        let imports: BTreeSet<_> = imports.map(|text| read(text).map(prepared)).collect::<Result<_, _>>()?;
        let nodes = SchemaMut::from_schemata(&prepared(json.clone()), imports).map_err(|error| {
            // The place would be one in the prepared text.
            format!("not an Avro schema: {}", error.to_string().split(" at line ").next().unwrap_or_default())
        })?;
        let json =
            if json.as_object().is_some_and(|keys| keys.len() == 1) { json["type"].clone() } else { json };
        Ok(Avro { json, nodes })
    }

    /// The type of a field, and its default as JSON. See [`prepare`].
    fn field(&self, field: &RecordField) -> (SchemaKey, Option<&str>) {
        let wrapper = &self.nodes[field.type_];
        let RegularType::Array(array) = &wrapper.type_ else { return (field.type_, None) };
        (array.items, wrapper.logical_type.as_ref().map(|default| default.as_str()))
    }
}

/// Rewrites a schema for the parser, which refuses `{"type": "Name"}` and a decimal without a scale.
///
/// The parser also drops defaults, and takes exponential time over records that are directly within records. So the type of
/// each field is wrapped in an array, whose logical type is the default.
fn prepare(schema: &mut Value) {
    const TYPES: &str = "null boolean int long float double bytes string array map record enum fixed";
    let Value::Object(keys) = schema else {
        return schema.as_array_mut().into_iter().flatten().for_each(prepare);
    };
    if let Some(inner) = keys.get_mut("type").filter(|inner| !TYPES.split(' ').any(|name| *inner == name)) {
        *schema = inner.take();
        return prepare(schema);
    }
    if keys.get("logicalType").is_some_and(|name| name == "decimal") {
        keys.entry("scale").or_insert(json!(0));
    }
    for (key, value) in keys {
        match (key.as_str(), value) {
            ("items" | "values", inner) => prepare(inner),
            ("fields", Value::Array(fields)) => {
                for field in fields.iter_mut().filter(|field| field.get("type").is_some()) {
                    prepare(&mut field["type"]);
                    let default = field.get("default").map(Value::to_string);
                    field["type"] = json!({"type": "array", "items": field["type"], "logicalType": default});
                }
            }
            _ => {}
        }
    }
}
