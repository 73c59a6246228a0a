//! The numbers of records, and how they are found in an output.

use bytes::Bytes;
use serde_json::Value;
use tribunal_registry::Registry;

/// Such a number fits into an `int`, and is unlikely to be in an output by chance.
const DIGITS: usize = 9;

/// The number of the first record. It differs between trials, so that what an earlier one has left in a database is not counted.
pub(crate) fn first_number(random: u64) -> u32 {
    (100 + u32::try_from(random % 899).unwrap_or(0)) * 1_000_000
}

/// Everything in a text that can be the number of a record.
pub(crate) fn numbers(text: &[u8]) -> impl Iterator<Item = u32> {
    let runs = text.split(|byte| !byte.is_ascii_digit()).filter(|run| run.len() == DIGITS);
    runs.filter_map(|run| str::from_utf8(run).ok()?.parse().ok())
}

/// The same for bytes of an unknown format: the varints of Protobuf and Avro, and the integers of Kafka's serializers.
fn binary_numbers(bytes: &[u8]) -> impl Iterator<Item = u32> {
    let varints = (0..bytes.len()).filter_map(|at| Some(unsigned_varint::decode::u32(&bytes[at..]).ok()?.0));
    let fixed =
        bytes.last_chunk().filter(|_| matches!(bytes.len(), 4 | 8)).map(|last| u32::from_be_bytes(*last));
    varints.flat_map(|raw| [Some(raw), (raw % 2 == 0).then_some(raw / 2)]).flatten().chain(fixed)
}

/// A record of the application, as far as it can be read.
pub(crate) struct Content {
    pub(crate) numbers: Vec<u32>,
    /// Its value, if that has a schema.
    pub(crate) decoded: Option<Value>,
}

impl Content {
    pub(crate) fn new(registry: &Registry, [key, value]: [&Option<Bytes>; 2], headers: &[Bytes]) -> Content {
        let mut found: Vec<u32> = headers.iter().flat_map(|header| numbers(header)).collect();
        let mut read = |part: &Option<Bytes>| {
            let bytes = part.as_deref()?;
            let by_header = || headers.iter().find_map(|header| registry.decode(bytes, Some(header)));
            let decoded = registry.decode(bytes, None).or_else(by_header);
            let is_text = str::from_utf8(bytes).is_ok_and(|text| !text.contains('\0'));
            match &decoded {
                Some(json) => found.extend(numbers(json.to_string().as_bytes())),
                None if is_text => found.extend(numbers(bytes)),
                None => found.extend(numbers(bytes).chain(binary_numbers(bytes))),
            }
            decoded
        };
        read(key);
        Content { decoded: read(value), numbers: found }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_found_in_avro_of_an_unknown_schema() {
        let value =
            [&[0, 0, 0, 0, 9][..], unsigned_varint::encode::u32(2 * 123_000_007, &mut [0; 5]), &[4]].concat();
        assert!(
            Content::new(&Registry::default(), [&None, &Some(value.into())], &[])
                .numbers
                .contains(&123_000_007)
        );
    }

    #[test]
    fn a_number_is_found_only_as_a_whole() {
        assert_eq!(
            numbers(b"o-123000007,1230000089,abc123000009 12300001").collect::<Vec<_>>(),
            [123_000_007, 123_000_009]
        );
    }
}
