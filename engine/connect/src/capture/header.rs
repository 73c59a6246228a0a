//! A key as the text of a header, as Kafka's `SimpleHeaderConverter` writes it. It is JSON but for NaN and control characters.

use num_bigint::BigInt;

use super::Column;
use crate::Value;

/// `{"id":1}`, from the columns of a key and their values.
pub(super) fn text<'k>(key: impl Iterator<Item = (&'k Column, &'k Value)>) -> String {
    let fields: Vec<String> =
        key.map(|(column, value)| format!("{}:{}", string(&column.name), field(column, value))).collect();
    format!("{{{}}}", fields.join(","))
}

fn string(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

fn field(column: &Column, value: &Value) -> String {
    let scale = column
        .schema
        .get("parameters")
        .and_then(|parameters| parameters.get("scale")?.as_str()?.parse::<i32>().ok());
    match (value, scale) {
        (Value::String(text), _) => string(text),
        (Value::Float(_), _) => value.to_json().replace('"', ""),
        (Value::Bytes(bytes), Some(scale)) => {
            let (number, places) = (BigInt::from_signed_bytes_be(bytes), scale.unsigned_abs() as usize);
            let digits = format!("{:0>width$}", number.magnitude(), width = places + 1);
            let (whole, fraction) = digits.split_at(digits.len() - places);
            match scale {
                ..0 => format!("{number}E+{places}"),
                0 => number.to_string(),
                _ => format!("{}{whole}.{fraction}", if number < BigInt::ZERO { "-" } else { "" }),
            }
        }
        _ => value.to_json(),
    }
}
