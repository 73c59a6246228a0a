//! What a record batch costs: `build` (a producer encodes and compresses), `validate` (a broker parses the header and
//! checks the CRC; records stay opaque), `iterate` (a consumer decompresses and reads every record).
//!
//! Batches of 1 and 100 records with values of 100 B and 1 KiB, uncompressed, lz4 and zstd. Throughput is in records
//! (`elem`) and in bytes: of their values, and for `validate` of the batch as it is, because nothing else is read.
//!
//! `lz4_frame` unpacks 1 KiB under the headers of Kafka's own client and of clients in Go, beside the library's reader of frames.

use std::hint::black_box;
use std::io::{Read, Write};

use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use lz4_flex::frame::{BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use tribunal_bench::batch;
use tribunal_engine::record::{Compression, RecordBatch};

const CODECS: [Compression; 3] = [Compression::None, Compression::Lz4, Compression::Zstd];
const SHAPES: [(u32, u32); 4] = [(1, 100), (1, 1024), (100, 100), (100, 1024)];

/// Bytes of the values.
fn whole(values: &[bytes::Bytes], _: Compression) -> usize {
    values.iter().map(bytes::Bytes::len).sum()
}

fn group<'a>(criterion: &'a mut Criterion, name: &str) -> BenchmarkGroup<'a, WallTime> {
    let mut group = criterion.benchmark_group(format!("record_batch/{name}"));
    group.sample_size(20).warm_up_time(std::time::Duration::from_millis(500));
    group.measurement_time(std::time::Duration::from_secs(1));
    group
}

/// Runs `bench` for each shape and codec with the values of a batch, of which it reads so many `bytes`.
fn each(
    criterion: &mut Criterion,
    name: &str,
    bytes: impl Fn(&[bytes::Bytes], Compression) -> usize,
    mut bench: impl FnMut(&mut criterion::Bencher<'_>, &[bytes::Bytes], Compression),
) {
    let mut group = group(criterion, name);
    for (records, size) in SHAPES {
        let values = batch::values(records as usize, size as usize);
        for codec in CODECS {
            let bytes = bytes(&values, codec) as u64;
            group.throughput(Throughput::ElementsAndBytes { elements: u64::from(records), bytes });
            let id = BenchmarkId::new(codec.name(), format!("{records}x{size}B"));
            group.bench_function(id, |bencher| bench(bencher, &values, codec));
        }
    }
    group.finish();
}

fn build(criterion: &mut Criterion) {
    each(criterion, "build", whole, |bencher, values, codec| {
        bencher.iter(|| batch::build(black_box(values), codec));
    });
}

fn validate(criterion: &mut Criterion) {
    let read = |values: &[bytes::Bytes], codec| batch::build(values, codec).len();
    each(criterion, "validate", read, |bencher, values, codec| {
        let bytes = batch::build(values, codec);
        bencher.iter(|| {
            let batch = RecordBatch::parse(black_box(&bytes).clone()).expect("sound");
            batch.check_from_producer().expect("from a producer");
            batch
        });
    });
}

fn iterate(criterion: &mut Criterion) {
    each(criterion, "iterate", whole, |bencher, values, codec| {
        let batch = RecordBatch::parse(batch::build(values, codec)).expect("sound");
        let read = || {
            let records = black_box(&batch).records().expect("it decompresses");
            records.map(|record| record.expect("sound").value.map_or(0, |value| value.len())).sum::<usize>()
        };
        assert_eq!(read(), whole(values, codec), "every value is read");
        bencher.iter(read);
    });
}

fn lz4_frame(criterion: &mut Criterion) {
    let content = batch::value(1024, 1);
    let mut group = group(criterion, "lz4_frame");
    group.throughput(Throughput::Bytes(content.len() as u64));
    let (java, go) =
        (FrameInfo::new().block_size(BlockSize::Max64KB), FrameInfo::new().block_size(BlockSize::Max4MB));
    for (client, header) in [("java", java), ("go", go.content_checksum(true))] {
        let mut encoder = FrameEncoder::with_frame_info(header, Vec::new());
        encoder.write_all(&content).expect("into memory");
        let frame = bytes::Bytes::from(encoder.finish().expect("into memory"));
        let ours = || Compression::Lz4.decompress(black_box(&frame), content.len()).expect("sound");
        let library = || {
            let mut plain = Vec::new();
            FrameDecoder::new(black_box(&frame[..])).read_to_end(&mut plain).expect("sound");
            plain
        };
        assert!(ours() == content && library() == content, "both read all of it");
        group.bench_function(BenchmarkId::new("tribunal", client), |bencher| bencher.iter(ours));
        group.bench_function(BenchmarkId::new("library", client), |bencher| bencher.iter(library));
    }
    group.finish();
}

criterion_group!(benches, build, validate, iterate, lz4_frame);
criterion_main!(benches);
