//! The values of records. Each names its record, and can be made again from that name, so nothing of it needs to be kept.

use bytes::{BufMut, Bytes, BytesMut};
use tribunal_engine::rng::Rng;
use tribunal_scenario::plan::{VALUE_MAGIC, id_in_value};

use super::RecordId;

/// Bytes of a value that identify it; values are at least so long.
pub const RECORD_ID_BYTES: usize = 16;
const FILLING: u8 = b'.';

impl RecordId {
    /// A value of `size` bytes (at least [`RECORD_ID_BYTES`]) that carries this id. The rest is a fixed filling.
    #[must_use]
    pub fn to_value(self, size: usize) -> Bytes {
        self.to_value_with_noise(size, 0)
    }

    /// The same where so many millionths of the rest are random: no codec makes these smaller.
    pub(super) fn to_value_with_noise(self, size: usize, noise: u32) -> Bytes {
        let size = size.max(RECORD_ID_BYTES);
        let mut value = BytesMut::with_capacity(size);
        value.put_u32(VALUE_MAGIC);
        value.put_u32(self.producer);
        value.put_u64(self.sequence);
        value.resize(size, FILLING);
        if noise > 0 {
            let rest = &mut value[RECORD_ID_BYTES..];
            let random = usize::try_from(rest.len() as u64 * u64::from(noise) / 1_000_000)
                .unwrap_or(usize::MAX)
                .min(rest.len());
            let mut rng = Rng::from_seed(u64::from(self.producer) << 40 ^ self.sequence);
            // Whole words are stored without a call.
            let (words, last) = rest[..random].as_chunks_mut();
            words.fill_with(|| rng.next_u64().to_le_bytes());
            last.copy_from_slice(&rng.next_u64().to_le_bytes()[..last.len()]);
        }
        value.freeze()
    }

    /// Whether `value` is that of [`RecordId::to_value_with_noise`]. Without noise it is checked without being built.
    pub(super) fn is_value(self, size: usize, noise: u32, value: &[u8]) -> bool {
        if noise > 0 {
            return self.to_value_with_noise(size, noise) == value;
        }
        // Unlike `all` this looks at many bytes at once.
        let is_filling = |rest: &[u8]| rest.iter().fold(0, |other, byte| other | (byte ^ FILLING)) == 0;
        value.len() == size.max(RECORD_ID_BYTES)
            && RecordId::of_value(value) == Some(self)
            && is_filling(&value[RECORD_ID_BYTES..])
    }

    /// The id a value carries; `None` if it is not one of ours.
    #[must_use]
    pub fn of_value(value: &[u8]) -> Option<RecordId> {
        id_in_value(value).map(|(producer, sequence)| RecordId { producer, sequence })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_byte_of_the_noise_is_seen() {
        let id = RecordId { producer: 3, sequence: 77 };
        let mut value = id.to_value_with_noise(116, 300_000).to_vec();
        assert!(id.is_value(116, 300_000, &value) && !id.is_value(116, 0, &value));
        assert_eq!(value[46..], [FILLING; 70]);
        value[45] ^= 1;
        assert!(!id.is_value(116, 300_000, &value));
    }
}
