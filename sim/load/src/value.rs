//! The values of records. Each names its record and its scheduled time, and the rest follows from the name, so nothing is kept.

use bytes::{BufMut as _, BytesMut};
use tribunal_engine::rng::Rng;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::{ProducerPlan, VALUE_MAGIC, id_in_value};
use tribunal_scenario::units::SizeRange;
use tribunal_sim::evidence::history::{RECORD_ID_BYTES, RecordId};

use crate::sizes::Sizes;

/// The id and the scheduled time, and therefore the smallest value.
pub(crate) const HEAD_BYTES: usize = RECORD_ID_BYTES + 8;

/// The value of the record that ends the load of a partition.
pub(crate) const PROBE: &[u8] = b"tribunal bench: end of the load";

/// Random bytes repeat after so many. That is more than a batch has, so no codec gains from it.
const POOL_BYTES: usize = 8 << 20;
const FILLING: u8 = b'.';

/// Makes and recognizes the values of one run.
pub(crate) struct Values {
    pool: Vec<u8>,
    /// For each producing client, its sizes and the millionths of a value that are random.
    shapes: Vec<(SizeRange, u64)>,
    /// Takes the place of the sizes of all clients.
    sizes: Option<Sizes>,
}

impl Values {
    pub(crate) fn new<'a>(
        clients: impl Iterator<Item = &'a ProducerPlan>,
        sizes: Option<Sizes>,
        mut rng: Rng,
    ) -> Values {
        let shape =
            |table: &ProducerPlan| (table.value_size, table.compresses_to.unwrap_or(1_000_000).into());
        let shapes: Vec<(SizeRange, u64)> = clients.map(shape).collect();
        let largest = shapes
            .iter()
            .map(|(sizes, _)| sizes.max)
            .chain(sizes.iter().flat_map(Sizes::all))
            .max()
            .unwrap_or(0) as usize;
        let mut pool = vec![0; POOL_BYTES + largest];
        pool.as_chunks_mut().0.iter_mut().for_each(|word| *word = rng.next_u64().to_le_bytes());
        Values { pool, shapes, sizes }
    }

    /// The random bytes of a value, and the length of the filling after them.
    fn body(&self, RecordId { producer, sequence }: RecordId) -> Option<(&[u8], usize)> {
        let (SizeRange { min, max }, random) = *self.shapes.get(producer as usize)?;
        let name = (u64::from(producer) << 40) ^ sequence;
        // Each value takes its random bytes one stride after those of the value before it, so that they do not overlap.
        let (size, stride) = match &self.sizes {
            Some(sizes) => (sizes.draw(&mut Rng::from_seed(name)), (self.pool.len() - POOL_BYTES) as u64 | 1),
            None if min == max => (min, max),
            None => (Rng::from_seed(name).between(min, max), max),
        };
        let body = size.saturating_sub(HEAD_BYTES as u64);
        let random = (body * random / 1_000_000) as usize;
        let start = (sequence.wrapping_mul(stride).wrapping_add(u64::from(producer) * 1_048_573)) as usize
            % POOL_BYTES;
        Some((&self.pool[start..start + random], body as usize - random))
    }

    /// Appends the value of a record.
    pub(crate) fn write(&self, record: RecordId, scheduled: Instant, value: &mut BytesMut) {
        let (random, filling) = self.body(record).unwrap_or_default();
        value.reserve(HEAD_BYTES + random.len() + filling);
        value.put_u32(VALUE_MAGIC);
        value.put_u32(record.producer);
        value.put_u64(record.sequence);
        value.put_u64(scheduled.as_nanos());
        value.extend_from_slice(random);
        value.put_bytes(FILLING, filling);
    }

    /// The record of a value, and its scheduled time; `None` unless the value is one of this run, and unchanged.
    pub(crate) fn read(&self, value: &[u8]) -> Option<(RecordId, Instant)> {
        let (producer, sequence) = id_in_value(value)?;
        let record = RecordId { producer, sequence };
        let (scheduled, body) = value[RECORD_ID_BYTES..].split_first_chunk()?;
        let (random, filling) = self.body(record)?;
        let rest = body.strip_prefix(random).filter(|rest| rest.len() == filling)?;
        // Unlike `all`, this looks at many bytes at once.
        let is_filling = rest.iter().fold(0, |other, byte| other | (byte ^ FILLING)) == 0;
        is_filling.then_some((record, Instant::from_nanos(u64::from_be_bytes(*scheduled))))
    }
}
