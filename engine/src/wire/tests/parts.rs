//! A response in parts says what the response in one piece says, and its records were not copied.

use std::fs::File;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::{CASES, every_version, made_up_response};
use crate::file_range::{FileRange, Lease};
use crate::id::{CorrelationId, PartitionIndex, TopicId, TopicName};
use crate::message::{ApiKey, FetchResponse, FetchedPartition, FetchedTopic, Response};
use crate::time::Duration;
use crate::wire::{
    Part, Parts, encode_own_fetch_in_parts, encode_response, encode_response_in_parts, supported_versions,
};

const CORRELATION: CorrelationId = CorrelationId(7);

fn in_parts(version: i16, response: &Response) -> Parts {
    encode_response_in_parts(response.key(), version, CORRELATION, response, &mut BytesMut::new())
}

/// What the parts send; of a range of a file as many zeros.
fn sent(mut parts: Parts) -> Bytes {
    let mut all = BytesMut::new();
    while let Some(part) = parts.next_part() {
        match part {
            Part::Memory(slices) => all.put(slices),
            Part::File(range) => all.put_bytes(0, range.length()),
        }
    }
    all.freeze()
}

fn in_one_piece(version: i16, response: &Response) -> BytesMut {
    let mut out = BytesMut::new();
    encode_response(response.key(), version, CORRELATION, response, &mut out);
    out
}

/// The response with records of these sizes in its partitions.
fn with_long_records(mut response: Response, sizes: &[usize]) -> Response {
    if let Response::Fetch(fetch) = &mut response {
        let partitions = fetch.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for (partition, size) in partitions.zip(sizes.iter().cycle()) {
            partition.records = (0..*size).map(|at| at as u8).collect();
        }
    }
    response
}

#[test]
fn the_parts_of_any_response_are_the_response() {
    for (key, version) in every_version() {
        for seed in 0..CASES {
            let response = made_up_response(key, version, seed);
            // Around the size from which on records are not copied.
            let sizes = [0, 10, 32 * 1024 - 1, 32 * 1024, 70_000].map(|size| size + seed as usize);
            for response in [response.clone(), with_long_records(response, &sizes)] {
                assert_eq!(sent(in_parts(version, &response)), in_one_piece(version, &response));
            }
        }
    }
}

#[test]
fn record_bytes_of_a_response_in_parts_are_not_copied() {
    let records = Bytes::from(vec![7; 100_000]);
    let partition = FetchedPartition { records: records.clone(), ..FetchedPartition::new(PartitionIndex(0)) };
    let topic = FetchedTopic {
        name: Some(TopicName::new("orders")),
        id: TopicId::ZERO,
        partitions: vec![partition.clone(), partition],
    };
    let response = FetchResponse::new(vec![topic]).into();
    for version in supported_versions(ApiKey::Fetch) {
        let mut parts = in_parts(version, &response);
        let Some(Part::Memory(mut slices)) = parts.next_part() else { panic!("all is in memory") };
        assert!(parts.is_empty());
        let mut views = 0;
        while slices.has_remaining() {
            views += usize::from(slices.chunk().as_ptr() == records.as_ptr());
            slices.advance(slices.chunk().len());
        }
        assert_eq!(views, 2, "version {version}");
    }
}

#[test]
fn records_in_a_file_lie_where_records_in_memory_would() {
    let file = Arc::new(File::open("Cargo.toml").expect("a file"));
    for length in [1, 127, 128, 40_000] {
        let answer = |records: Bytes, records_in_file| {
            let partition =
                FetchedPartition { records, records_in_file, ..FetchedPartition::new(PartitionIndex(3)) };
            let (name, id) = (Some(TopicName::new("orders")), TopicId::ZERO);
            let partitions = vec![FetchedPartition::new(PartitionIndex(0)), partition.clone(), partition];
            FetchResponse::new(vec![FetchedTopic { name, id, partitions }]).into()
        };
        let range = FileRange::new(file.clone(), 7, length, Lease::default());
        let (in_file, in_memory) = (answer(Bytes::new(), Some(range)), answer(vec![0; length].into(), None));
        for version in supported_versions(ApiKey::Fetch) {
            assert_eq!(sent(in_parts(version, &in_file)), in_one_piece(version, &in_memory), "{version}");
            // A connection may have earlier answers ready.
            let mut room = in_one_piece(version, &in_memory);
            let both = encode_own_fetch_in_parts(
                version,
                CORRELATION,
                Duration::ZERO,
                &mut in_file.clone(),
                &mut room,
            );
            assert_eq!(sent(both), in_one_piece(version, &in_memory).repeat(2), "{version}");
        }
    }
}
