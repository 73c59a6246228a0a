//! JSON as Kafka's `JsonConverter` writes it with Jackson. The bytes of a key decide its partition.

use std::io::{self, Write};

use serde_json::ser::{CharEscape, CompactFormatter, Formatter};

pub(crate) struct Jackson;

impl Formatter for Jackson {
    /// As Java's `Double.toString`.
    fn write_f64<W: ?Sized + Write>(&mut self, writer: &mut W, value: f64) -> io::Result<()> {
        if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
            return CompactFormatter.write_f64(writer, value);
        }
        let text = format!("{value:E}");
        writer.write_all(if text.contains('.') { text } else { text.replace('E', ".0E") }.as_bytes())
    }

    /// A character beyond 16 bits becomes two escapes.
    fn write_string_fragment<W: ?Sized + Write>(&mut self, writer: &mut W, fragment: &str) -> io::Result<()> {
        if fragment.is_ascii() {
            return writer.write_all(fragment.as_bytes());
        }
        fragment.chars().try_for_each(|character| match character.encode_utf16(&mut [0; 2]) {
            [high, low] => write!(writer, "\\u{high:04X}\\u{low:04X}"),
            _ => writer.write_all(character.encode_utf8(&mut [0; 4]).as_bytes()),
        })
    }

    fn write_char_escape<W: ?Sized + Write>(&mut self, writer: &mut W, escape: CharEscape) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(writer, "\\u{byte:04X}"),
            other => CompactFormatter.write_char_escape(writer, other),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Value;

    #[test]
    fn numbers_and_escapes_are_those_of_java() {
        let numbers =
            Value::Array([0.0, 1.0, 0.001, 0.000_15, 9_999_999.0, 1e7, -2.25e100].map(Value::Float).into());
        assert_eq!(numbers.to_json(), "[0.0,1.0,0.001,1.5E-4,9999999.0,1.0E7,-2.25E100]");
        assert_eq!(Value::from("é\u{1f}\n😀").to_json(), r#""é\u001F\n\uD83D\uDE00""#);
    }
}
