//! Text with placeholders, which gives every record a number of its own.

use std::collections::BTreeMap;
use std::time::SystemTime;

use serde_json::value::RawValue;

/// `${k}` has so many values.
const KEYS: u32 = 16;
const PLACEHOLDERS: [(&str, Piece); 4] =
    [("${n}", Piece::Number), ("${uuid}", Piece::Uuid), ("${now}", Piece::Now), ("${k}", Piece::Key)];

#[derive(Clone, PartialEq, Eq, Debug)]
enum Piece {
    Text(Vec<u8>),
    Number,
    Uuid,
    Now,
    Key,
    /// `${.name}`.
    Field(String),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Template(Vec<Piece>);

/// The placeholder with which a text begins, and its length.
fn placeholder(text: &[u8], has_fields: bool) -> Option<(Piece, usize)> {
    if let Some(rest) = text.strip_prefix(b"${.").filter(|_| has_fields) {
        let name = &rest[..rest.iter().position(|byte| *byte == b'}')?];
        return Some((Piece::Field(String::from_utf8_lossy(name).into_owned()), name.len() + "${.}".len()));
    }
    let (name, piece) = PLACEHOLDERS.iter().find(|(name, _)| text.starts_with(name.as_bytes()))?;
    Some((piece.clone(), name.len()))
}

impl Template {
    pub(crate) fn new(text: &[u8]) -> Template {
        Template::parse(text, false)
    }

    /// One that can name the fields of a value, for a key or a header.
    pub(crate) fn with_fields(text: &str) -> Template {
        Template::parse(text.as_bytes(), true)
    }

    fn parse(mut text: &[u8], has_fields: bool) -> Template {
        let mut pieces = Vec::new();
        while let Some((byte, rest)) = text.split_first() {
            match (placeholder(text, has_fields), pieces.last_mut()) {
                (Some((piece, length)), _) => {
                    pieces.push(piece);
                    text = &text[length..];
                    continue;
                }
                (None, Some(Piece::Text(last))) => last.push(*byte),
                (None, _) => pieces.push(Piece::Text(vec![*byte])),
            }
            text = rest;
        }
        Template(pieces)
    }

    pub(crate) fn has_number(&self) -> bool {
        self.0.iter().any(|piece| matches!(piece, Piece::Number | Piece::Uuid))
    }

    pub(crate) fn fill(&self, number: u32) -> Vec<u8> {
        self.fill_from(number, b"").unwrap_or_default()
    }

    pub(crate) fn text(&self, number: u32) -> String {
        String::from_utf8_lossy(&self.fill(number)).into_owned()
    }

    /// # Errors
    /// If `value` lacks a field.
    pub(crate) fn fill_from(&self, number: u32, value: &[u8]) -> Result<Vec<u8>, String> {
        let piece = |piece: &Piece| {
            Ok(match piece {
                Piece::Text(text) => text.clone(),
                Piece::Number => number.to_string().into_bytes(),
                Piece::Uuid => format!("00000000-0000-4000-8000-abc{number}").into_bytes(),
                Piece::Now => {
                    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().to_string().into_bytes()
                }
                Piece::Key => (number % KEYS).to_string().into_bytes(),
                Piece::Field(name) => {
                    let fields: BTreeMap<String, &RawValue> =
                        serde_json::from_slice(value).unwrap_or_default();
                    let field = fields
                        .get(name)
                        .ok_or_else(|| format!("it is no JSON object with the field `{name}`"))?;
                    serde_json::from_str(field.get()).unwrap_or_else(|_| field.get().to_owned()).into_bytes()
                }
            })
        };
        self.0.iter().map(piece).collect::<Result<Vec<_>, _>>().map(|pieces| pieces.concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_takes_fields_of_the_value() {
        let key = Template::with_fields("${.customer}/${.shop}/${k}");
        assert_eq!(key.fill_from(35, br#"{"customer": "a\"b", "shop": 7}"#).unwrap(), br#"a"b/7/3"#);
        assert!(key.fill_from(35, br#"{"shop": 7}"#).unwrap_err().contains("`customer`"));
    }
}
