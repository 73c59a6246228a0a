//! The `kafka-protocol` crate, which is made from Kafka's own definitions, reads what we write and writes the same.

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{RequestKind, ResponseKind};

use super::{
    CASES, every_version, header, made_up_request, made_up_response, request_frame, response_frame,
    write_header,
};
use crate::id::NodeId;
use crate::message::{ApiKey, FetchRequest};
use crate::wire::header::write_response_header;

/// The crate does not have Kafka's newest versions, and names two that it does not read.
fn is_judged((key, version): &(ApiKey, i16)) -> bool {
    if matches!(key, ApiKey::OffsetCommit | ApiKey::OffsetFetch) && *version >= 10 {
        return false;
    }
    let theirs: kafka_protocol::messages::ApiKey = key.code().try_into().expect("an API of Kafka's");
    *version <= theirs.valid_versions().max
}

/// What lies behind a header.
fn body(frame: &Bytes, header: &BytesMut) -> Bytes {
    assert!(frame.starts_with(header));
    frame.slice(header.len()..)
}

#[test]
fn requests_are_those_of_kafkas_definitions() {
    for (key, version) in every_version().filter(is_judged) {
        let mut start = BytesMut::new();
        write_header(key, version, &mut start);
        for seed in 0..CASES {
            let request = made_up_request(key, version, seed);
            let ours = body(&request_frame(version, &request), &start);
            let api = key.code().try_into().expect("an API of Kafka's");
            let theirs = RequestKind::decode(api, &mut ours.clone(), version)
                .unwrap_or_else(|error| panic!("{key:?} {version}: {error}: {request:?}"));
            let mut again = BytesMut::new();
            theirs.encode(&mut again, version).expect("it was just read");
            assert_eq!(again, ours, "{key:?} {version}: {request:?} is {theirs:?}");
        }
    }
}

#[test]
fn responses_are_those_of_kafkas_definitions() {
    for (key, version) in every_version().filter(is_judged) {
        let mut start = BytesMut::new();
        write_response_header(key, version, header(key, version).correlation, &mut start);
        for seed in 0..CASES {
            let response = made_up_response(key, version, seed);
            let ours = body(&response_frame(version, &response), &start);
            let api = key.code().try_into().expect("an API of Kafka's");
            let theirs = ResponseKind::decode(api, &mut ours.clone(), version)
                .unwrap_or_else(|error| panic!("{key:?} {version}: {error}: {response:?}"));
            let mut again = BytesMut::new();
            theirs.encode(&mut again, version).expect("it was just read");
            assert_eq!(again, ours, "{key:?} {version}: {response:?} is {theirs:?}");
        }
    }
}

#[test]
fn a_tagged_field_has_its_size_before_it_in_as_many_bytes_as_that_needs() {
    for length in [1, 125, 126, 127, 128, 20_000] {
        let name = "c".repeat(length);
        let request =
            FetchRequest { cluster_id: Some(name.clone()), ..FetchRequest::new(NodeId(7), Vec::new()) };
        let mut start = BytesMut::new();
        write_header(ApiKey::Fetch, 15, &mut start);
        let mut body = request_frame(15, &request.into()).slice(start.len()..);
        let read =
            RequestKind::decode(kafka_protocol::messages::ApiKey::Fetch, &mut body, 15).expect("sound");
        let RequestKind::Fetch(read) = read else { panic!("a fetch") };
        assert_eq!((read.cluster_id.as_deref(), read.replica_state.replica_id.0), (Some(name.as_str()), 7));
    }
}
