//! Whether one schema admits every value that another admits. A change that these rules cannot judge is undecided.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Json, items};
use crate::walk::{Budget, Mismatch};

const BASIC: &str = "type enum required properties additionalProperties items";
const BOUNDS: &str = "minimum maximum minLength maxLength minItems maxItems minProperties maxProperties";
/// Keywords that are not understood, and that do not depend on those beside them. The reader may keep or drop each.
const INDEPENDENT: &str = "const allOf anyOf oneOf not format pattern multipleOf exclusiveMinimum exclusiveMaximum uniqueItems \
    propertyNames dependencies dependentRequired dependentSchemas contentEncoding contentMediaType";
/// Keywords beside which nothing may change.
const ENTANGLED: &str = "$ref patternProperties prefixItems additionalItems unevaluatedItems unevaluatedProperties if then \
    else contains minContains maxContains";
const ANY: &Value = &Value::Bool(true);

impl Json {
    pub(crate) fn reads(&self, writer: &Json, budget: &mut Budget) -> Result<(), Mismatch> {
        if self.schema["$schema"] != writer.schema["$schema"] {
            return Err(changed("$schema"));
        }
        // References are not followed, so each must mean the same in both schemas.
        let mut references = BTreeSet::new();
        collect_references(&self.schema, &mut references);
        let is_unchanged = |reference: &&str| match reference.split_once('#').unwrap_or((reference, "")) {
            ("", pointer) => {
                self.schema.pointer(pointer).is_some_and(|it| Some(it) == writer.schema.pointer(pointer))
            }
            (name, _) => self.imports.contains_key(name),
        };
        if let Some(reference) = references.iter().find(|reference| !is_unchanged(reference)) {
            return Err(Mismatch::undecided(format!(
                "the target of the reference `{reference:.100}` may have changed"
            )));
        }
        if self.imports.iter().any(|(name, text)| writer.imports.get(name).is_some_and(|old| old != text)) {
            return Err(Mismatch::undecided("a schema that it refers to has changed"));
        }
        admits(&self.schema, &writer.schema, 0, budget)
    }
}

fn collect_references<'a>(part: &'a Value, found: &mut BTreeSet<&'a str>) {
    found.extend(part["$ref"].as_str());
    // These can lead to any part of the schema.
    found.extend(["$dynamicRef", "$recursiveRef"].iter().find_map(|key| part[key].as_str()).map(|_| "#"));
    for inner in items(part).iter().chain(part.as_object().into_iter().flat_map(|keys| keys.values())) {
        collect_references(inner, found);
    }
}

fn changed(keyword: &str) -> Mismatch {
    Mismatch::undecided(format!(
        "a change in or beside the keyword `{keyword}` of JSON Schema is not understood"
    ))
}

fn admits(reader: &Value, writer: &Value, depth: usize, budget: &mut Budget) -> Result<(), Mismatch> {
    let lists = ["type", "enum", "required"].into_iter().flat_map(|key| [&reader[key], &writer[key]]);
    budget.spend(depth, 32 * (16 + lists.map(|list| items(list).len()).sum::<usize>()))?;
    let mut keywords = [BASIC, BOUNDS, INDEPENDENT, ENTANGLED].into_iter().flat_map(str::split_whitespace);
    match (reader, writer) {
        (_, Value::Bool(false)) => return Ok(()),
        (Value::Bool(false), _) => return Err(Mismatch::new("the reader does not allow it")),
        _ if reader == writer => return Ok(()),
        (Value::Array(_), _) | (_, Value::Array(_)) => return Err(changed("items")),
        _ if keywords.clone().all(|key| reader.get(key).is_none()) => return Ok(()),
        _ if keywords.all(|key| reader.get(key) == writer.get(key)) => return Ok(()),
        _ => {}
    }
    let entangled = ENTANGLED.split_whitespace().find(|key| reader.get(key).or(writer.get(key)).is_some());
    let differs = |key: &&str| reader.get(key).is_some_and(|rule| Some(rule) != writer.get(key));
    if let Some(keyword) = entangled.or_else(|| INDEPENDENT.split_whitespace().find(differs)) {
        return Err(changed(keyword));
    }
    basic(reader, writer, depth + 1, budget).map_err(|mismatch| {
        // Such a keyword may keep the writer from what the reader refuses.
        ["const", "allOf", "anyOf", "oneOf", "not"]
            .into_iter()
            .find(|key| writer.get(key).is_some())
            .map_or(mismatch, changed)
    })
}

fn basic(reader: &Value, writer: &Value, depth: usize, budget: &mut Budget) -> Result<(), Mismatch> {
    let allows = |schema: &Value, name: &str| {
        schema.get("type").is_none_or(|types| types == name || items(types).iter().any(|one| one == name))
    };
    for name in ["null", "boolean", "integer", "number", "string", "array", "object"] {
        if allows(writer, name) && !allows(reader, name) && !(name == "integer" && allows(reader, "number")) {
            return Err(Mismatch::new(format!("the writer allows the type {name}, and the reader does not")));
        }
    }
    let set = |list: &Value| items(list).iter().map(Value::to_string).collect::<BTreeSet<_>>();
    if reader.get("enum").is_some()
        && (writer.get("enum").is_none() || !set(&writer["enum"]).is_subset(&set(&reader["enum"])))
    {
        return Err(Mismatch::new("the reader's `enum` lacks a value that the writer allows"));
    }
    for bound in BOUNDS.split(' ').filter(|bound| reader.get(bound).is_some_and(|it| *it != writer[bound])) {
        // A double cannot tell large integers apart.
        let integers =
            [reader, writer].map(|schema| schema[bound].as_number().and_then(serde_json::Number::as_i128));
        let order = match integers {
            [Some(read), Some(written)] => Some(read.cmp(&written)),
            _ => reader[bound]
                .as_f64()
                .zip(writer[bound].as_f64())
                .and_then(|(read, written)| read.partial_cmp(&written)),
        };
        if !order.is_some_and(|order| order.is_eq() || order.is_lt() == bound.starts_with("min")) {
            return Err(Mismatch::new(format!("the reader's `{bound}` is stricter than the writer's")));
        }
    }
    if allows(writer, "array") {
        admits(reader.get("items").unwrap_or(ANY), writer.get("items").unwrap_or(ANY), depth, budget)?;
    }
    if allows(writer, "object") { object(reader, writer, depth, budget) } else { Ok(()) }
}

fn object(reader: &Value, writer: &Value, depth: usize, budget: &mut Budget) -> Result<(), Mismatch> {
    let [mut needed, given] =
        [reader, writer].map(|schema| items(&schema["required"]).iter().filter_map(Value::as_str));
    let given: BTreeSet<_> = given.collect();
    if let Some(name) = needed.find(|name| !given.contains(name)) {
        return Err(match reader["properties"][name].get("default") {
            Some(_) => changed("default").within(name),
            None => Mismatch::new("the reader requires it, and the writer does not").within(name),
        });
    }
    let [read, written] = [reader, writer].map(|schema| schema.get("additionalProperties").unwrap_or(ANY));
    let names = [reader, writer].into_iter().filter_map(|schema| schema["properties"].as_object());
    for name in names.flat_map(|properties| properties.keys()).collect::<BTreeSet<_>>() {
        let (own, other) = (reader["properties"].get(name), writer["properties"].get(name));
        let is_open = other.is_none() && written == ANY;
        admits(own.unwrap_or(read), other.unwrap_or(written), depth, budget)
            .map_err(|mismatch| match is_open && !mismatch.is_undecided {
                true => Mismatch::new(
                    "the writer allows any value for it, because its `additionalProperties` is not false",
                ),
                false => mismatch,
            })
            .map_err(|mismatch| mismatch.within(name))?;
    }
    admits(read, written, depth, budget).map_err(|mismatch| mismatch.within("additionalProperties"))
}
