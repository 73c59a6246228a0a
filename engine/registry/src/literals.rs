//! The numbers of a JSON text as they are written. `serde_json` keeps only the nearest double, which has too few digits for a decimal.

use std::collections::BTreeMap;

use serde_json::Number;

/// The text of each number by the bits of its double; `None` if two texts have the same double.
#[derive(Default)]
pub(crate) struct Literals<'j>(BTreeMap<u64, Option<&'j str>>);

impl<'j> Literals<'j> {
    /// `json` must be valid.
    pub(crate) fn of(json: &'j [u8]) -> Literals<'j> {
        let (mut literals, mut is_quoted, mut is_escaped) = (Literals::default(), false, false);
        let is_outside_numbers = |byte: &u8| {
            is_quoted ^= *byte == b'"' && !is_escaped;
            is_escaped = *byte == b'\\' && !is_escaped;
            is_quoted || !b"0123456789+-.eE".contains(byte)
        };
        for text in json.split(is_outside_numbers).filter_map(|part| str::from_utf8(part).ok()) {
            let Some(double) = text.parse::<Number>().ok().filter(Number::is_f64).and_then(|it| it.as_f64())
            else {
                continue;
            };
            let known = literals.0.entry(double.to_bits()).or_insert(Some(text));
            *known = known.filter(|known| digits(known) == digits(text));
        }
        literals
    }

    /// All digits of a number of that text, unless they cannot be told from those of another.
    pub(crate) fn text(&self, number: &Number) -> Option<String> {
        match number.as_f64().filter(|_| number.is_f64()) {
            Some(double) => Some((*self.0.get(&double.to_bits())?)?.to_owned()),
            None => Some(number.to_string()),
        }
    }
}

/// The significant digits, which are the same for `1.50` and `15e-1`.
fn digits(text: &str) -> String {
    let mantissa = text.split(['e', 'E']).next().unwrap_or(text);
    mantissa.replace(['.', '-'], "").trim_matches('0').to_owned()
}
