//! The processor time of compression.
//!
//! The figures are those of Apache Kafka 4.4's codecs at their default levels, for JSON records of 1 kB on one core of an AMD EPYC.
//! `bench/codecs/Codecs.java` measures them.

use tribunal_engine::record::{CodecAmount, CodecWork};

/// Nanoseconds for each batch, and picoseconds for each byte without compression: none, gzip, snappy, lz4 and zstd.
type Costs = [(u64, u64); 5];

const COMPRESSING: Costs = [(0, 0), (11_000, 26_500), (900, 1_800), (12_000, 1_800), (25_000, 7_900)];
const DECOMPRESSING: Costs = [(0, 0), (6_700, 3_800), (0, 1_200), (60, 500), (9_400, 1_300)];

/// How long the work takes on one core.
pub(crate) fn nanos(work: &CodecWork) -> u64 {
    let amounts = work.compressed.iter().chain(&work.decompressed);
    let cost = |(amount, (per_batch, per_byte)): (&CodecAmount, (u64, u64))| {
        amount.batches * per_batch + amount.bytes * per_byte / 1000
    };
    amounts.zip(COMPRESSING.into_iter().chain(DECOMPRESSING)).map(cost).sum()
}
