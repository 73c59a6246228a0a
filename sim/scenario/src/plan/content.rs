//! What the records of a producer contain besides a key, and how large that is on average.

use super::ProducerPlan;
use crate::units::SizeRange;

/// The header that identifies a tombstone. Other records are identified by their value.
pub const TOMBSTONE_HEADER: &str = "tribunal-id";

/// The size of a record's id, and therefore of the smallest value.
const ID_BYTES: u64 = 16;

/// The first four bytes of every value. The numbers of its producer and of the record follow.
pub const VALUE_MAGIC: u32 = 0x5452_4942;

/// The most that a header takes in a batch besides its name and its value.
pub const HEADER_HEAD_BYTES: u64 = 10;

/// The numbers of the producer and of the record that a value carries, if it is one of ours.
pub fn id_in_value(value: &[u8]) -> Option<(u32, u64)> {
    let field = |from: usize, to: usize| value.get(from..to);
    let magic = u32::from_be_bytes(field(0, 4)?.try_into().ok()?);
    let producer = u32::from_be_bytes(field(4, 8)?.try_into().ok()?);
    let sequence = u64::from_be_bytes(field(8, 16)?.try_into().ok()?);
    (magic == VALUE_MAGIC).then_some((producer, sequence))
}

/// A value for the steps of a stream: the name of a producer's record, or the result of another stream.
pub fn text_of_value(value: &[u8]) -> String {
    id_in_value(value).map_or_else(
        || String::from_utf8_lossy(value).into_owned(),
        |(producer, sequence)| format!("p{producer}#{sequence}"),
    )
}

impl ProducerPlan {
    /// The average size of its values. A tombstone has none.
    pub(crate) fn mean_value_bytes(&self) -> f64 {
        mean_value_bytes(self.value_size, self.tombstones)
    }

    /// The most that the headers of one of its records take in a batch.
    pub fn header_bytes(&self) -> u64 {
        let own = self.headers.iter().map(|(name, value)| (name.len() + value.len()) as u64);
        let id = (self.tombstones > 0).then_some(TOMBSTONE_HEADER.len() as u64 + ID_BYTES);
        own.chain(id).map(|bytes| bytes + HEADER_HEAD_BYTES).sum()
    }
}

/// The average size of values that are drawn from a range, if so many millionths of them are null.
pub(crate) fn mean_value_bytes(SizeRange { min, max }: SizeRange, tombstones: u32) -> f64 {
    let padding: u64 = (min..=max).take_while(|size| *size < ID_BYTES).map(|size| ID_BYTES - size).sum();
    let mean = (min + max) as f64 / 2.0 + padding as f64 / (max.saturating_sub(min) + 1) as f64;
    mean * (1.0 - f64::from(tombstones) / 1e6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_values_are_padded_and_tombstones_have_no_size() {
        let mean = |min, max, tombstones| mean_value_bytes(SizeRange { min, max }, tombstones);
        assert_eq!([mean(100, 300, 0), mean(0, 0, 0), mean(15, 18, 0)], [200.0, 16.0, 16.75]);
        assert_eq!(mean(100, 100, 250_000), 75.0);
    }
}
