//! The default of a column, as Debezium puts it into a schema. It is part of a key's bytes, and so decides the partition.

use super::types::Kind;
use crate::Value;

const CLOCKS: [&str; 5] =
    ["current_timestamp", "current_time", "current_date", "localtime", "localtimestamp"];

/// What stands for the result of a function, by the name of the type. Other types, and domains, have no defaults in schemas.
pub(super) fn of_function(type_name: &str) -> Option<&'static str> {
    Some(match type_name {
        "bool" => "false",
        "text" | "varchar" | "bpchar" | "xml" => "",
        "int2" | "int4" | "int8" => "0",
        "numeric" | "float4" | "float8" => "0.0",
        "json" | "jsonb" => "{}",
        "uuid" => "00000000-0000-0000-0000-000000000000",
        "date" => "1970-01-01",
        "time" => "00:00:00",
        "timestamp" | "timestamptz" => "1970-01-01 00:00:00",
        "interval" => "PT0S",
        _ => return None,
    })
}

/// The value of an expression such as `7`, `'a'::text` or `nextval('ids'::regclass)`.
pub(super) fn value(kind: &Kind, expression: &str) -> Option<Value> {
    let of_function =
        kind.function_default.filter(|_| !expression.is_empty() && !expression.starts_with("NULL::"))?;
    let text = match constant(expression) {
        _ if is_function(expression) => of_function.to_owned(),
        constant => constant.unwrap_or_else(|| expression.to_owned()),
    };
    match kind.read(&text)? {
        Value::Boolean(_) => Some(text.eq_ignore_ascii_case("true").into()),
        Value::Struct(_) => None,
        _ if kind.lacks_label(&text) => None,
        value => Some(value),
    }
}

fn is_function(expression: &str) -> bool {
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.".contains(&byte))
    };
    let call = expression.strip_prefix('(').unwrap_or(expression).split_once('(');
    call.is_some_and(|(name, _)| is_name(name))
        || CLOCKS.iter().any(|clock| clock.eq_ignore_ascii_case(expression))
}

/// The first string constant.
fn constant(expression: &str) -> Option<String> {
    let (mut text, (_, mut rest)) = (String::new(), expression.split_once('\'')?);
    loop {
        let (part, after) = rest.split_once('\'')?;
        text.push_str(part);
        let Some(after) = after.strip_prefix('\'') else { return Some(text) };
        text.push('\'');
        rest = after;
    }
}
