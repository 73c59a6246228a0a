//! From the text of a schema to its normal form, and to the outline that `apache-avro` parses.
//!
//! Clients send a schema as their parser prints it, so the normal form has full names and plain primitives. It keeps defaults,
//! documentation and properties, which the library's canonical form drops.
//!
//! The library is not given the text, because it refuses what Avro for Java accepts: comments, the type `error`, a default of the
//! wrong type, and a type without a namespace that is used within one (49 of 2956 drawn schemas). It also copies a type for each of
//! its aliases, and for each record around it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use apache_avro::schema::Name;
use serde_json::{Map, Value, json};

use super::{Field, Named, invalid, split};
use crate::walk::Declarations;
use crate::{MAX_DEPTH, MAX_NESTING};

const PRIMITIVES: [&str; 8] = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
/// The keys of a type that are not properties. Avro for Java drops those that the type has no use for.
const RESERVED: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];

/// Returns the text of a schema that defines a full name, if there is one.
pub(crate) type Finder<'a> = &'a mut dyn FnMut(&str) -> Result<Option<String>, String>;

/// Replaces each comment by spaces, so that the lines and columns in errors stay right.
pub(crate) fn without_comments(text: &str) -> String {
    let (mut kept, mut rest, mut in_string) = (String::with_capacity(text.len()), text, false);
    while let Some(first) = rest.chars().next() {
        let comment = match rest.as_bytes() {
            [b'/', b'/', ..] if !in_string => Some(rest.find(['\n', '\r']).unwrap_or(rest.len())),
            [b'/', b'*', ..] if !in_string => match rest[2..].find("*/") {
                Some(end) => Some(end + 4),
                None => return kept + rest,
            },
            _ => None,
        };
        let is_escape = rest.starts_with("\\\"") || rest.starts_with("\\\\");
        let (piece, after) = rest.split_at(comment.unwrap_or(first.len_utf8() + usize::from(is_escape)));
        match comment {
            Some(_) => kept.extend(piece.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' })),
            None => kept.push_str(piece),
        }
        (rest, in_string) = (after, in_string != (first == '"'));
    }
    kept
}

/// Named types by their full names. Within each, every other named type is replaced by its full name.
#[derive(Default)]
pub(crate) struct Definitions {
    pub(crate) by_name: BTreeMap<String, Value>,
    declarations: Declarations,
}

impl Definitions {
    /// Adds the named types of a schema, and returns the schema with full names in their places.
    pub(crate) fn add(&mut self, text: &str) -> Result<Value, String> {
        let schema = serde_json::from_str(&without_comments(text)).map_err(|error| error.to_string())?;
        self.flatten(&schema, "")
    }

    fn flatten(&mut self, schema: &Value, namespace: &str) -> Result<Value, String> {
        let keys = match schema {
            Value::String(name) if PRIMITIVES.contains(&name.as_str()) => return Ok(schema.clone()),
            Value::String(name) => return qualified(name, namespace).map(Value::from),
            Value::Array(branches) => {
                self.declarations.add(branches.len())?;
                return branches.iter().map(|branch| self.flatten(branch, namespace)).collect();
            }
            Value::Object(keys) => keys,
            _ => return Err(invalid(format!("{schema} is not a type"))),
        };
        let kind = required(schema, "type")?;
        let mut flat = others(keys, &RESERVED);
        flat.insert("type".into(), kind.clone());
        match kind.as_str().unwrap_or_default() {
            "record" | "error" | "enum" | "fixed" => return self.define(schema, flat, namespace),
            container @ ("array" | "map") => {
                let key = if container == "array" { "items" } else { "values" };
                self.declarations.add(1)?;
                flat.insert(key.into(), self.flatten(required(schema, key)?, namespace)?);
            }
            primitive if PRIMITIVES.contains(&primitive) && flat.len() > 1 => {}
            _ => return self.flatten(kind, namespace),
        }
        Ok(flat.into())
    }

    fn define(&mut self, schema: &Value, mut flat: Map<String, Value>, outer: &str) -> Result<Value, String> {
        let full_name = qualified(name_of(schema)?, schema["namespace"].as_str().unwrap_or(outer))?;
        let (namespace, name) = split(&full_name);
        if PRIMITIVES.contains(&full_name.as_str()) || Name::new(name).is_err() {
            return Err(invalid(format!("`{name}` cannot be the name of a type")));
        }
        self.declarations.add(1)?;
        flat.extend([("name".into(), name.into()), ("namespace".into(), namespace.into())]);
        // Avro for Java puts an alias with a leading dot into the namespace too.
        self.annotate(schema, &mut flat, |alias| qualified(alias.trim_start_matches('.'), namespace))?;
        match schema["type"].as_str() {
            Some("fixed") => _ = flat.insert("size".into(), required(schema, "size")?.clone()),
            Some("enum") => _ = flat.insert("symbols".into(), self.list(schema, "symbols")?.into()),
            _ => {
                let fields = self.list(schema, "fields")?.iter().map(|field| self.field(field, namespace));
                flat.insert("fields".into(), fields.collect::<Result<_, _>>()?);
            }
        }
        let flat = Value::from(flat);
        if self.by_name.get(&full_name).is_some_and(|known| *known != flat) {
            return Err(invalid(format!("{full_name} has two different definitions")));
        }
        self.by_name.insert(full_name.clone(), flat);
        Ok(full_name.into())
    }

    fn field(&mut self, field: &Value, namespace: &str) -> Result<Value, String> {
        let keys = field.as_object().ok_or_else(|| invalid(format!("{field} is not a field")))?;
        Declarations::check_name(name_of(field)?)?;
        let mut flat = others(keys, &["type", "doc", "aliases", "order"]);
        let type_ = self.flatten(required(field, "type")?, namespace)?;
        let is_float = matches!(type_.get("type").unwrap_or(&type_).as_str(), Some("float" | "double"));
        let number = field["default"].as_str().filter(|_| is_float).and_then(|text| text.parse().ok());
        flat.extend(number.and_then(serde_json::Number::from_f64).map(|it| ("default".into(), it.into())));
        let order = field["order"].as_str().map(str::to_lowercase).filter(|order| order != "ascending");
        flat.extend(order.map(|order| ("order".into(), order.into())));
        flat.insert("type".into(), type_);
        self.annotate(field, &mut flat, |alias| Ok(alias.to_owned()))?;
        Ok(flat.into())
    }

    /// Copies the documentation and the aliases of a type or a field.
    fn annotate(
        &mut self,
        from: &Value,
        to: &mut Map<String, Value>,
        spell: impl Fn(&str) -> Result<String, String>,
    ) -> Result<(), String> {
        to.extend(from["doc"].as_str().map(|doc| ("doc".into(), doc.into())));
        let given = if from["aliases"].is_null() { &[] } else { self.list(from, "aliases")? };
        let aliases = given
            .iter()
            .map(|alias| spell(alias.as_str().ok_or_else(|| invalid("an alias is not a string"))?));
        let aliases: BTreeSet<_> = aliases.collect::<Result<_, _>>()?;
        to.extend((!aliases.is_empty()).then(|| ("aliases".into(), json!(aliases))));
        Ok(())
    }

    fn list<'a>(&mut self, schema: &'a Value, key: &str) -> Result<&'a [Value], String> {
        let list = required(schema, key)?.as_array();
        let list = list.ok_or_else(|| invalid(format!("`{key}` is not an array in {}", schema["name"])))?;
        self.declarations.add(list.len()).map(|()| &list[..])
    }

    /// The normal form of `root`, its outline, and what the outline leaves out.
    pub(super) fn expand(
        self,
        root: &Value,
        find: Finder<'_>,
    ) -> Result<(Value, Value, HashMap<String, Named>), String> {
        let mut expansion =
            Expansion { definitions: self, find, labels: HashMap::new(), named: HashMap::new() };
        let [normal, outline] = expansion.expand(root, Place::default())?;
        Ok((normal, outline, expansion.named))
    }
}

/// Puts each definition in the place where its name is first used.
struct Expansion<'a> {
    definitions: Definitions,
    find: Finder<'a>,
    /// The name in the outline, for each full name that has been used.
    labels: HashMap<String, String>,
    named: HashMap<String, Named>,
}

#[derive(Clone, Copy, Default)]
struct Place<'a> {
    namespace: &'a str,
    depth: usize,
    /// The number of records around it.
    records: usize,
}

impl Expansion<'_> {
    /// The normal form and the outline.
    fn expand(&mut self, flat: &Value, place: Place<'_>) -> Result<[Value; 2], String> {
        if place.depth > MAX_DEPTH || place.records > MAX_NESTING {
            return Err(format!(
                "a schema may have {MAX_DEPTH} levels of types, and {MAX_NESTING} of records"
            ));
        }
        let inner = Place { depth: place.depth + 1, ..place };
        match flat {
            Value::Array(branches) => {
                let both = branches.iter().map(|branch| self.expand(branch, inner).map(<(_, _)>::from));
                let (normal, outline): (Vec<_>, Vec<_>) = both.collect::<Result<_, _>>()?;
                Ok([normal.into(), outline.into()])
            }
            Value::String(name) if PRIMITIVES.contains(&name.as_str()) => Ok([flat.clone(), flat.clone()]),
            Value::String(name) => self.reference(name, inner),
            _ => {
                let (mut normal, mut outline) = (flat.clone(), outline_of(flat));
                if let Some(key) = ["items", "values"].into_iter().find(|key| flat.get(key).is_some()) {
                    [normal[key], outline[key]] = self.expand(&flat[key], inner)?;
                }
                Ok([normal, outline])
            }
        }
    }

    fn reference(&mut self, name: &str, place: Place<'_>) -> Result<[Value; 2], String> {
        let full_name = self.look_up(name, place.namespace)?;
        if let Some(label) = self.labels.get(full_name) {
            return Ok([full_name.into(), label.as_str().into()]);
        }
        let (namespace, name) = split(full_name);
        let label = format!("{name}_{}", self.labels.len());
        self.labels.insert(full_name.to_owned(), label.clone());
        let mut normal = self.definitions.by_name[full_name].clone();
        let mut outline = outline_of(&normal);
        outline["name"] = label.as_str().into();
        let mut named =
            Named { full_name: full_name.to_owned(), aliases: aliases(&normal), fields: Vec::new() };
        if let Some(Value::Array(fields)) = normal.get_mut("fields") {
            let (inner, mut outlines) =
                (Place { namespace, records: place.records + 1, ..place }, Vec::new());
            for field in fields {
                let [normal, outline] = self.expand(&field["type"], inner)?;
                field["type"] = normal;
                let keys = [("name", field["name"].clone()), ("type", outline)];
                outlines.push(Value::from_iter(keys));
                named.fields.push(Field { aliases: aliases(field), default: field.get("default").cloned() });
            }
            (outline["type"], outline["fields"]) = ("record".into(), outlines.into());
        }
        self.named.insert(label, named);
        Ok([normal, outline])
    }

    /// As in Avro for Java, a name that its namespace lacks may be that of a type without a namespace.
    fn look_up<'a>(&mut self, name: &'a str, namespace: &str) -> Result<&'a str, String> {
        let names = [name, Some(split(name)).filter(|it| it.0 == namespace).map_or(name, |it| it.1)];
        if let Some(known) = names.into_iter().find(|name| self.definitions.by_name.contains_key(*name)) {
            return Ok(known);
        }
        for name in names {
            if let Some(text) = (self.find)(name)? {
                self.definitions.add(&text)?;
                return self
                    .definitions
                    .by_name
                    .contains_key(name)
                    .then_some(name)
                    .ok_or_else(|| unknown(name));
            }
        }
        Err(unknown(name))
    }
}

fn unknown(name: &str) -> String {
    invalid(format!(
        "the type {name} is not defined; define it in the schema, in an .avsc file beside it, or in a reference"
    ))
}

/// The keys of a type that the library needs, apart from its name and the types within it.
fn outline_of(flat: &Value) -> Value {
    let number = |key| flat.get(key).is_none_or(Value::is_number);
    let may_be_logical = flat["logicalType"].is_string()
        && (flat.get("name").is_none() || flat["type"] == "fixed")
        && (flat["logicalType"] != "decimal" || number("precision") && number("scale"));
    let is_needed = |key: &&str| match *key {
        "logicalType" => may_be_logical && flat["type"] != "array" && flat["type"] != "map",
        "precision" | "scale" => flat[key].is_number(),
        "default" => flat["type"] == "enum" && flat[key].is_string(),
        _ => flat.get(key).is_some(),
    };
    let keys = ["type", "symbols", "default", "size", "logicalType", "precision", "scale"];
    keys.into_iter().filter(is_needed).map(|key| (key, flat[key].clone())).collect()
}

fn aliases(flat: &Value) -> BTreeSet<String> {
    let given = flat["aliases"].as_array().into_iter().flatten().filter_map(Value::as_str);
    given.map(str::to_owned).collect()
}

fn others(keys: &Map<String, Value>, reserved: &[&str]) -> Map<String, Value> {
    let others = keys.iter().filter(|(key, _)| !reserved.contains(&key.as_str()));
    others.map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn required<'a>(schema: &'a Value, key: &str) -> Result<&'a Value, String> {
    schema.get(key).ok_or_else(|| invalid(format!("`{key}` is missing in {:.200}", schema.to_string())))
}

fn name_of(schema: &Value) -> Result<&str, String> {
    required(schema, "name")?.as_str().ok_or_else(|| invalid(format!("{} is not a name", schema["name"])))
}

fn qualified(name: &str, namespace: &str) -> Result<String, String> {
    let full_name = match name.contains('.') || namespace.is_empty() {
        true => name.strip_prefix('.').unwrap_or(name).to_owned(),
        false => format!("{namespace}.{name}"),
    };
    Declarations::check_name(&full_name).map(|()| full_name)
}
