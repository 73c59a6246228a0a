//! The records of an input file. Each line is a template.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use serde_json::value::RawValue;
use tribunal_engine::driver::real::FileLimit;
use tribunal_engine::id::TopicName;
use tribunal_registry::{JsonEncoding, Schema};

use super::RECORDS_MAX;
use super::template::Template;

/// A file with a record on each line.
pub const INPUT_FILE: FileLimit = FileLimit { kind: "an input file", bytes: 64 << 20, streams: true };
/// The longest line of an input file.
pub const LINE_BYTES_MAX: usize = 900 << 10;

/// The field of a JSON object that looks like its id: its name, where its value is, and a template for that.
fn id_field(line: &str) -> Option<(String, Range<usize>, String)> {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(line).ok()?;
    let ids = fields
        .into_iter()
        .filter(|(name, _)| name == "id" || ["_id", "-id", "Id", "ID"].iter().any(|end| name.ends_with(end)));
    let with_template = ids.filter_map(|(name, value)| {
        let (value, is_uuid) = (value.get(), |text: &str| text.split('-').map(str::len).eq([8, 4, 4, 4, 12]));
        let template = match value.strip_prefix('"').and_then(|text| text.strip_suffix('"')) {
            Some(text) if is_uuid(text) => "\"${uuid}\"".to_owned(),
            Some(text) if text.contains('\\') => "\"${n}\"".to_owned(),
            Some(text) => format!("\"{}${{n}}\"", text.trim_end_matches(|last: char| last.is_ascii_digit())),
            None => value.parse::<u64>().ok().map(|_| "${n}".to_owned())?,
        };
        let start = value.as_ptr().addr() - line.as_ptr().addr();
        Some((name, start..start + value.len(), template))
    });
    with_template.min_by_key(|(name, at, _)| (name != "id", at.start))
}

/// The first line that is no JSON by itself, if the lines together are.
fn spread_record(lines: &[(usize, Template)]) -> Option<usize> {
    let is_json = |text: &[u8]| {
        serde_json::Deserializer::from_slice(text).into_iter::<&RawValue>().all(|one| one.is_ok())
    };
    let first = lines.iter().position(|(_, line)| !is_json(&line.fill(1)))?;
    let rest: Vec<Vec<u8>> = lines[first..].iter().map(|(_, line)| line.fill(1)).collect();
    is_json(&rest.join(&b'\n')).then_some(lines[first].0)
}

/// What is sent to one topic.
#[derive(Clone, Debug)]
pub struct Input {
    /// The topic.
    pub topic: TopicName,
    /// How many partitions it is created with.
    pub partitions: i32,
    /// From one record to the next.
    pub interval: Duration,
    /// What its values are encoded with.
    pub schema: Option<Schema>,
    /// And its keys.
    pub key_schema: Option<Schema>,
    /// How its JSON stands for Avro values, if the user has said so.
    pub json_encoding: Option<JsonEncoding>,
    pub(crate) key: Template,
    pub(crate) headers: Vec<(String, Template)>,
    /// Each with its number in the file.
    pub(crate) lines: Vec<(usize, Template)>,
    /// The fields whose values are replaced with the number.
    pub(crate) id_fields: BTreeSet<String>,
}

impl Input {
    /// From the content of a file. `key` is the template of the keys.
    ///
    /// # Errors
    /// If it has no record, or one that is too large or has several lines, or is UTF-16, or has JSON that is not UTF-8.
    pub fn new(topic: TopicName, content: &[u8], key: &str) -> Result<Input, String> {
        let (mut lines, mut id_fields) = (Vec::new(), BTreeSet::new());
        // Records are sent as the bytes that they are.
        if matches!(content, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
            return Err("it is UTF-16; save the file as UTF-8".to_owned());
        }
        for (number, line) in (1..)
            // Files that were joined have a byte-order mark each.
            .zip(
                content
                    .split(|byte| *byte == b'\n')
                    .map(|line| line.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(line)),
            )
            .filter(|(_, line)| !line.trim_ascii().is_empty())
            .take(RECORDS_MAX)
        {
            if line.len() > LINE_BYTES_MAX {
                return Err(format!(
                    "line {number} has more than {} KiB; put one record on each line",
                    LINE_BYTES_MAX >> 10
                ));
            }
            let mut line = line.strip_suffix(b"\r").unwrap_or(line).to_vec();
            // Its id would get no number, so its loss would go unnoticed.
            if line.trim_ascii_start().starts_with(b"{") && str::from_utf8(&line).is_err() {
                return Err(format!(
                    "line {number} is not UTF-8, which JSON requires; save the file as UTF-8"
                ));
            }
            if let Some((name, at, template)) =
                str::from_utf8(&line).ok().filter(|_| !Template::new(&line).has_number()).and_then(id_field)
            {
                line.splice(at, template.into_bytes());
                id_fields.insert(name);
            }
            lines.push((number, Template::new(&line)));
        }
        if let Some(number) = spread_record(&lines) {
            return Err(format!(
                "line {number} is only a part of a JSON value; put one record on each line, as `jq -c . FILE` does, or `jq -c '.[]' FILE` for an array"
            ));
        }
        if lines.is_empty() {
            return Err("it is empty; put one record on each line".to_owned());
        }
        Ok(Input {
            topic,
            partitions: 4,
            interval: Duration::from_millis(20),
            schema: None,
            key_schema: None,
            json_encoding: None,
            key: Template::with_fields(key),
            headers: Vec::new(),
            lines,
            id_fields,
        })
    }

    /// Gives every record a header. Its value is a template.
    pub fn add_header(&mut self, name: &str, value: &str) {
        self.headers.push((name.to_owned(), Template::with_fields(value)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(line: &str) -> String {
        let input = Input::new("orders".into(), line.as_bytes(), "").unwrap();
        String::from_utf8(input.lines[0].1.fill(123_000_007)).unwrap()
    }

    #[test]
    fn an_id_keeps_its_form_and_nothing_else_changes() {
        assert_eq!(
            made(r#"{"total": 12.50, "order_id": "o-17", "customer_id": 3}"#),
            r#"{"total": 12.50, "order_id": "o-123000007", "customer_id": 3}"#
        );
        assert_eq!(
            made(r#"{"userId":1,"id":2,"item":{"id":3}}"#),
            r#"{"userId":1,"id":123000007,"item":{"id":3}}"#
        );
        assert_eq!(
            made(r#"{"id":"4bf92f35-77b3-4da6-a3ce-929d0e0e4736"}"#),
            r#"{"id":"00000000-0000-4000-8000-abc123000007"}"#
        );
        assert_eq!(made("\n{\"id\":1,\"ref\":\"r${n}\"}\r\n"), r#"{"id":1,"ref":"r123000007"}"#);
        assert_eq!(made("not json ${x}"), "not json ${x}");
    }

    #[test]
    fn a_byte_order_mark_is_skipped_and_utf_16_is_refused() {
        assert_eq!(made("\u{feff}a\r\n"), "a");
        let refused = Input::new("orders".into(), b"\xff\xfea\0\r\0\n\0", "").err().unwrap();
        assert!(refused.contains("UTF-16"), "{refused}");
    }

    #[test]
    fn json_over_several_lines_is_refused_and_a_line_that_is_no_json_is_not() {
        for text in ["{\n  \"id\": ${n}\n}\n", "[\n{\"id\":1},\n{\"id\":2}\n]", "{\"id\":1}\n{\"id\":\n2}"] {
            let refused = Input::new("orders".into(), text.as_bytes(), "").err().unwrap();
            assert!(refused.contains("one record on each line"), "{refused}");
        }
        assert_eq!(Input::new("orders".into(), b"{\"id\":1}\n{\"id\":\n", "").unwrap().lines.len(), 2);
    }
}
