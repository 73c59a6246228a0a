//! Reads PostgreSQL's text formats, as the session's settings fix them. Each function returns `None` for any other text.

use std::iter::Peekable;
use std::str::Chars;

use bytes::Bytes;
use jiff::SignedDuration;
use jiff::civil::{Date, date};
use num_bigint::BigInt;

use crate::Value;

const SECOND: i64 = 1_000_000;
const DAY: i64 = 86_400 * SECOND;
/// A twelfth of 365.25 days.
const MONTH: i64 = 1461 * DAY / 48;
/// The calendar repeats after so many years and days. PostgreSQL's years go far beyond those of `jiff`, so whole cycles are counted apart.
const CYCLE: (i64, i64) = (400, 146_097);
const EPOCH: Date = date(1970, 1, 1);
/// PostgreSQL's own limit.
const DIMENSIONS_MAX: usize = 6;

/// `\x00ff`.
pub(super) fn hex(text: &str) -> Option<Bytes> {
    let digits = text.strip_prefix("\\x")?;
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok()).collect()
}

/// `2024-02-29` or `0044-03-15 BC`, in days since 1970.
pub(super) fn days(text: &str) -> Option<i64> {
    let before_christ = text.strip_suffix(" BC");
    let mut parts = before_christ.unwrap_or(text).splitn(3, '-');
    let (year, month, day): (i32, i8, i8) =
        (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    let year = i64::from(before_christ.map_or(year, |_| 1 - year));
    let date = Date::new(year.rem_euclid(CYCLE.0).try_into().ok()?, month, day).ok()?;
    Some(year.div_euclid(CYCLE.0) * CYCLE.1 + date.duration_since(EPOCH).as_hours() / 24)
}

/// `-3.5`, in microseconds.
fn seconds(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    (fraction.len() <= 6).then(|| format!("{whole}{fraction:0<6}").parse().ok())?
}

/// `12:34:56.789`, up to `24:00:00`.
pub(super) fn time_micros(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, ':');
    let (hours, minutes): (u8, u8) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    ((i64::from(hours) * 60 + i64::from(minutes)) * 60 * SECOND).checked_add(seconds(parts.next()?)?)
}

/// `2024-02-29 12:34:56.789`, with `+00` and ` BC` or without, in microseconds since 1970.
pub(super) fn timestamp_micros(text: &str) -> Option<i64> {
    let (text, era) = text.strip_suffix(" BC").map_or((text, ""), |text| (text, " BC"));
    let (date, time) = text.split_once(' ')?;
    days(&format!("{date}{era}"))?
        .checked_mul(DAY)?
        .checked_add(time_micros(time.strip_suffix("+00").unwrap_or(time))?)
}

/// The same in the format of ISO 8601, with so many digits of the fraction. With none, only zeros are left out.
pub(super) fn zoned(text: &str, digits: usize) -> Option<String> {
    let (micros, cycle) = (timestamp_micros(text)?, CYCLE.1 * DAY);
    let time =
        EPOCH.at(0, 0, 0, 0).checked_add(SignedDuration::from_micros(micros.rem_euclid(cycle))).ok()?;
    let year = i64::from(time.year()) + micros.div_euclid(cycle) * CYCLE.0;
    let year = if (0..10_000).contains(&year) { format!("{year:04}") } else { format!("{year:+05}") };
    let seconds = format!("{year}{}", time.strftime("-%m-%dT%H:%M:%S"));
    let fraction = format!("{:06}", micros.rem_euclid(SECOND));
    let digits = if digits == 0 { fraction.trim_end_matches('0').len() } else { digits };
    Some(if digits == 0 {
        format!("{seconds}Z")
    } else {
        format!("{seconds}.{}Z", fraction.get(..digits.min(6))?)
    })
}

/// `P1Y-2M3DT4H5M6.5S`.
pub(super) fn interval_micros(text: &str) -> Option<i64> {
    let text = text.strip_prefix('P')?;
    let (date, time) = text.split_once('T').unwrap_or((text, ""));
    let mut total: i64 = 0;
    for (mut rest, units) in [
        (date, [('Y', 12 * MONTH), ('M', MONTH), ('D', DAY)]),
        (time, [('H', 3600 * SECOND), ('M', 60 * SECOND), ('S', 1)]),
    ] {
        for (letter, unit) in units {
            let Some((number, after)) = rest.split_once(letter) else { continue };
            let count = if letter == 'S' { seconds(number)? } else { number.parse().ok()? };
            (total, rest) = (total.saturating_add(count.saturating_mul(unit)), after);
        }
    }
    Some(total)
}

/// `-12.50`, as a scale and the unscaled value in two's complement. Without a given scale, it has the smallest that is not negative.
pub(super) fn decimal(text: &str, scale: Option<i64>) -> Option<(i64, Bytes)> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let fraction = fraction.trim_end_matches('0');
    let (digits, own): (BigInt, i64) =
        (format!("{whole}{fraction}").parse().ok()?, fraction.len().try_into().ok()?);
    let scale = scale.unwrap_or(own);
    let power = BigInt::from(10).pow(scale.abs_diff(own).try_into().ok()?);
    Some((scale, if scale >= own { digits * power } else { digits / power }.to_signed_bytes_be().into()))
}

/// `{1,NULL,"a b"}`, `{{1,2},{3,4}}` or `[0:1]={1,2}`.
pub(super) fn array(text: &str, read: &dyn Fn(&str) -> Option<Value>) -> Option<Value> {
    item(&mut text[text.find('{')?..].chars().peekable(), read, 0)
}

fn item(text: &mut Peekable<Chars<'_>>, read: &dyn Fn(&str) -> Option<Value>, depth: usize) -> Option<Value> {
    if depth < DIMENSIONS_MAX && text.next_if_eq(&'{').is_some() {
        let mut items = Vec::new();
        while text.next_if_eq(&'}').is_none() {
            if !items.is_empty() {
                text.next_if_eq(&',')?;
            }
            items.push(item(text, read, depth + 1)?);
        }
        return Some(Value::Array(items));
    }
    if text.next_if_eq(&'"').is_some() {
        let mut word = String::new();
        loop {
            match text.next()? {
                '"' => return read(&word),
                '\\' => word.push(text.next()?),
                other => word.push(other),
            }
        }
    }
    let word: String = std::iter::from_fn(|| text.next_if(|next| !",}".contains(*next))).collect();
    if word == "NULL" { Some(Value::Null) } else { read(&word) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn values_at_the_edges_are_read() {
        assert_eq!(days("0001-12-31 BC"), Some(days("0001-01-01").unwrap() - 1));
        assert_eq!(time_micros("24:00:00"), Some(DAY));
        assert_eq!(zoned("0044-03-15 10:00:00+00 BC", 6).unwrap(), "-0043-03-15T10:00:00.000000Z");
        assert_eq!(interval_micros("P1DT-0.5S"), Some(DAY - SECOND / 2));
        assert_eq!(decimal("-0.50", None), Some((1, vec![0xfb].into())));
        assert_eq!(decimal("1200", Some(-2)), Some((-2, vec![12].into())));
        let nested = array(r#"[0:1][1:1]={{"{"},{NULL}}"#, &|text| Some(text.into())).unwrap();
        assert_eq!(nested.to_json(), r#"[["{"],[null]]"#);
    }

    /// The numbers of days are those of `SELECT date '...' - date '1970-01-01'`.
    #[test]
    fn dates_are_read_in_the_whole_range_of_postgresql() {
        let dates =
            ["4714-11-24 BC", "0001-02-29 BC", "1969-12-31", "2024-02-29", "10000-01-01", "5874897-12-31"];
        assert_eq!(dates.map(days), [-2_440_588, -719_469, -1, 19_782, 2_932_897, 2_145_042_905].map(Some));
        assert_eq!(["1900-02-29", "10100-02-29", "infinity", "-infinity"].map(days), [None; 4]);
        for (text, digits, expected) in [
            ("4714-11-24 00:00:00+00 BC", 0, "-4713-11-24T00:00:00Z"),
            ("0001-12-31 23:59:59.999999+00 BC", 3, "0000-12-31T23:59:59.999Z"),
            ("1969-12-31 23:59:59.25+00", 0, "1969-12-31T23:59:59.25Z"),
            ("9999-12-31 23:59:59+00", 6, "9999-12-31T23:59:59.000000Z"),
            ("10000-02-29 01:02:03.000004+00", 0, "+10000-02-29T01:02:03.000004Z"),
            ("294246-12-31 00:00:00+00", 0, "+294246-12-31T00:00:00Z"),
        ] {
            assert_eq!(zoned(text, digits).as_deref(), Some(expected));
        }
        assert_eq!(zoned("infinity", 0), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn an_array_of_any_strings_is_read(items in prop::collection::vec(r#"[a{}",\\ é]{0,5}|NULL"#, 0..4)) {
            let quoted: Vec<String> = items.iter().map(|item| format!("\"{}\"", item.replace('\\', "\\\\").replace('"', "\\\""))).collect();
            let read = array(&format!("{{{}}}", quoted.join(",")), &|text| Some(text.into()));
            prop_assert_eq!(read, Some(Value::Array(items.into_iter().map(Value::from).collect())));
        }

        #[test]
        fn other_text_is_refused_without_a_panic(text in r#"(\\x|P|\{)?([0-9]{1,20}|[-:. ,{}"éTYMDHS]| BC){0,12}"#) {
            _ = (hex(&text), days(&text), time_micros(&text), zoned(&text, 3), interval_micros(&text), decimal(&text, Some(2)));
            prop_assert!(array(&text, &|text| Some(text.into())).is_none() || text.contains('}'), "{}", text);
        }
    }
}
