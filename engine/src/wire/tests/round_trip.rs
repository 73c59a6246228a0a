//! What is written is what is read, in every version.

use bytes::{Bytes, BytesMut};
use proptest::option;
use proptest::prelude::{ProptestConfig, proptest};

use super::{
    CASES, RequestHeader, every_version, header, made_up_request, made_up_response, only_frame,
    request_frame, response_frame,
};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{CorrelationId, PartitionIndex, TopicId, TopicPartition};
use crate::message::{
    ApiKey, ApiVersionsRequest, BrokerHeartbeatRequest, CreateTopicsResponse, CreatedTopic, LogEnd,
    ProducePartition, ProduceRequest, Reach, Request, Response, is_of_standby, standby_refusal,
};
use crate::offset::Offset;
use crate::time::Duration;
use crate::wire::{decode_request, decode_response, encode_request, supported_versions};

#[test]
fn a_request_survives_every_version() {
    for (key, version) in every_version() {
        for seed in 0..CASES {
            let request = made_up_request(key, version, seed);
            let decoded = decode_request(request_frame(version, &request));
            assert_eq!(decoded, Ok((header(key, version), request)), "{key:?} version {version}");
        }
    }
}

#[test]
fn a_response_survives_every_version() {
    for (key, version) in every_version() {
        for seed in 0..CASES {
            let mut response = made_up_response(key, version, seed);
            if let (Response::ApiVersions(answer), ..=3) = (&mut response, version) {
                // Clients of version 3 refuse a feature that starts at 0, so they are not told of it.
                answer.supported_features.retain(|feature| feature.min > 0);
            }
            let decoded = decode_response(key, version, response_frame(version, &response));
            assert_eq!(decoded, Ok((CorrelationId(7), response)), "{key:?} version {version}");
        }
    }
}

/// Brokers know by this answer that a controller is not the active one, and ask the next.
#[test]
fn a_refusal_by_a_controller_that_is_not_active_is_read_as_it_was_written() {
    for key in ApiKey::ALL {
        let Some(version) = supported_versions(key).max() else { continue };
        for seed in 0..CASES {
            let request = made_up_request(key, version, seed);
            let Some(refused) = standby_refusal(&request) else { break };
            let (_, read) = decode_response(key, version, response_frame(version, &refused)).expect("sound");
            assert_eq!(read, refused, "{key:?}");
            // A request that asks for nothing gets an answer without any error.
            let says_so = format!("{read:?}").contains("NotController");
            assert_eq!(is_of_standby(&request, &read), says_so, "{key:?}");
        }
    }
}

#[test]
fn how_far_logs_go_survives_a_heartbeat() {
    let end = |partition, had, end_without_start| LogEnd {
        topic: TopicId::CLUSTER_METADATA,
        partition: PartitionIndex(partition),
        leader_epoch: LeaderEpoch(3),
        last_epoch: LeaderEpoch(2),
        end: Offset(17),
        had,
        end_without_start,
    };
    let had = Reach { last_epoch: LeaderEpoch(2), end: Offset(40) };
    let log_ends = vec![
        end(0, None, None),
        end(1, Some(had), None),
        end(2, None, Some(Offset(30))),
        end(3, Some(had), Some(Offset(40))),
        end(4, None, None),
    ];
    let request = Request::from(BrokerHeartbeatRequest { log_ends, ..BrokerHeartbeatRequest::default() });
    let decoded = decode_request(request_frame(1, &request));
    assert_eq!(decoded, Ok((header(ApiKey::BrokerHeartbeat, 1), request)));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_client_id_survives(client_id in option::of(".{0,20}"), version in 0..=4i16) {
        let request = ApiVersionsRequest {
            client_software_name: String::new(),
            client_software_version: String::new(),
            ..ApiVersionsRequest::default()
        };
        let sent = RequestHeader { client_id, ..header(ApiKey::ApiVersions, version) };
        let mut out = BytesMut::new();
        encode_request(&sent, &request.into(), &mut out);
        let (received, _) = decode_request(only_frame(out)).expect("it was just encoded");
        proptest::prop_assert_eq!(received, sent);
    }
}

#[test]
fn record_bytes_are_views_of_the_frame() {
    let records = Bytes::from(vec![7; 1000]);
    let partition = ProducePartition { partition: TopicPartition::new("orders", 0), records: Some(records) };
    let request = ProduceRequest::new(-1, Duration::from_secs(1), vec![partition]);
    let frame = request_frame(9, &request.into());
    let (_, decoded) = decode_request(frame.clone()).expect("it was just encoded");
    let Request::Produce(decoded) = decoded else { panic!("a Produce request") };
    let records = decoded.partitions[0].records.as_ref().expect("they were sent");
    assert!(frame.as_ptr_range().contains(&records.as_ptr()));
}

#[test]
fn a_text_too_long_for_the_wire_is_cut_at_a_character() {
    let long = format!("a{}", "ä".repeat(20_000));
    let outcome = CreatedTopic {
        name: "orders".to_owned(),
        id: TopicId::ZERO,
        error: ErrorCode::InvalidTopicException,
        error_message: Some(long.clone()),
        partitions: -1,
        replication_factor: -1,
        ..CreatedTopic::default()
    };
    let response = Response::from(CreateTopicsResponse { topics: vec![outcome] });
    for version in [2, 7] {
        let decoded = decode_response(ApiKey::CreateTopics, version, response_frame(version, &response));
        let Ok((_, Response::CreateTopics(decoded))) = decoded else { panic!("{decoded:?}") };
        assert_eq!(decoded.topics[0].error_message.as_deref(), Some(&long[..32_767]));
    }
}
