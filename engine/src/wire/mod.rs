//! The wire: frames, headers, and the versions of each API.
//!
//! Bytes come in as a frame ([`split_frame`]). Behind its header lies a message, which says itself how it is read and
//! written ([`crate::message`]).
//!
//! Promises: nothing panics on outside bytes, and no memory is reserved on the word of a length or count. Record bytes of
//! Produce and Fetch stay views of the frame, and those of a Fetch response can leave without being copied into one
//! ([`encode_response_in_parts`]).
//!
//! Deliberately absent: sockets, ordering of replies, and what to do about an error. The caller decides.

mod error;
mod frame;
mod header;
mod parts;
mod version;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
pub use error::DecodeError;
pub use frame::{FRAME_BYTES_MAX, FrameError, make_room, split_frame};
pub(crate) use header::Heading;
pub use header::{RequestHeader, api_and_version, client_id};
pub use parts::{Part, Parts, Slices};
pub(crate) use version::{Reached, api_versions};
pub use version::{advertised, client_version, supported_versions, transaction_version};

use self::frame::{put_frame, put_open_frame};
use self::version::is_flexible;
pub(crate) use crate::codec::Entries;
use crate::codec::{Input, Io, Splice, Wire};
use crate::error::ErrorCode;
use crate::id::CorrelationId;
use crate::message::{ApiKey, ApiRange, ApiVersionsResponse, Listener, Request, Response};
use crate::time::Duration;

/// Requests that name a topic twice and get two entries for it, as from Kafka. In other answers a topic has one.
const ANSWERED_BY_ENTRY: [ApiKey; 9] = [
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::OffsetDelete,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::AddPartitionsToTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::ElectLeaders,
    ApiKey::AlterPartitionReassignments,
    ApiKey::DescribeProducers,
];

/// Decodes one request frame (the body, without its length prefix).
///
/// Bytes behind the message are ignored, as Kafka does: librdkafka 2.16 asks for the metadata of all topics in version 12
/// with three bytes too many, the rest of an array count of four bytes.
///
/// # Errors
/// [`DecodeError`]; the variants that know the correlation id carry it.
pub fn decode_request(frame: Bytes) -> Result<(RequestHeader, Request), DecodeError> {
    let mut client_id = None;
    let (Heading { key, version, correlation }, request, _) =
        decode_request_to_answer(frame, &mut client_id)?;
    Ok((
        RequestHeader { key, version, correlation, client_id: client_id.as_deref().map(str::to_owned) },
        request,
    ))
}

/// The same, and the entries that the answer is to have, if it does not say them itself. `client_id` is that of the request before,
/// and then of this one.
pub(crate) fn decode_request_to_answer(
    frame: Bytes,
    client_id: &mut Option<Arc<str>>,
) -> Result<(Heading, Request, Option<Entries>), DecodeError> {
    let mut input = Input::new(frame);
    let header = header::read_request_header(&mut input, client_id)?;
    let mut request = Request::of(header.key);
    let mut io = Io::read_on(input, header.version, is_flexible(header.key, header.version));
    io.entries = ANSWERED_BY_ENTRY.contains(&header.key).then(Entries::default);
    request.exchange(&mut io)?;
    Ok((header, request, io.entries.filter(|entries| entries.is_needed)))
}

/// Decodes one response frame to a request that was sent as `key` in `version`.
///
/// A broker that does not know our version of ApiVersions answers in version 0; that answer is understood too.
///
/// # Errors
/// [`DecodeError::Malformed`], or [`DecodeError::UnsupportedVersion`] if we never speak this version.
pub fn decode_response(
    key: ApiKey,
    version: i16,
    frame: Bytes,
) -> Result<(CorrelationId, Response), DecodeError> {
    decode_throttled_response(key, version, frame).map(|(correlation, response, _)| (correlation, response))
}

/// The same, and how long the broker asks the client to wait before its next request.
pub(crate) fn decode_throttled_response(
    key: ApiKey,
    version: i16,
    frame: Bytes,
) -> Result<(CorrelationId, Response, Duration), DecodeError> {
    let mut input = Input::new(frame);
    let correlation = header::read_response_header(key, version, &mut input)?;
    let refused = ErrorCode::UnsupportedVersion.code().to_be_bytes();
    let version = if key == ApiKey::ApiVersions && input.goes_on_with(&refused) { 0 } else { version };
    let mut response = Response::of(key);
    let mut io = Io::read_on(input, version, is_flexible(key, version));
    response.exchange(&mut io)?;
    Ok((correlation, response, io.throttle))
}

/// Appends a request to `out`, with its length prefix.
///
/// # Panics
/// If the header names another API than the request is, or a version we do not speak.
pub fn encode_request(header: &RequestHeader, request: &Request, out: &mut BytesMut) {
    let heading = Heading { key: header.key, version: header.version, correlation: header.correlation };
    encode_own_request(heading, header.client_id.as_deref(), &mut request.clone(), out);
}

/// [`encode_request`] for a caller that owns the request. It goes through the same description as a message that is read, which
/// needs it to itself: who has only borrowed it makes a clone, which shares its records.
pub(crate) fn encode_own_request(
    header: Heading,
    client_id: Option<&str>,
    request: &mut Request,
    out: &mut BytesMut,
) {
    let Heading { key, version, .. } = header;
    assert_eq!(key, request.key(), "a header must name the API of its request");
    assert!(supported_versions(key).contains(&version), "the version must be one we speak");
    put_frame(out, |out| {
        header::write_request_header(header, client_id, out);
        request
            .exchange(&mut Io::write(out, version, is_flexible(key, version)))
            .expect("only reading can fail");
    });
}

/// Appends a response to `out`, with its length prefix.
///
/// What `version` cannot carry is left out.
///
/// # Panics
/// If `response` belongs to another API than `key`, `version` is none we speak, or records lie in a file: those are
/// sent in parts.
pub fn encode_response(
    key: ApiKey,
    version: i16,
    correlation: CorrelationId,
    response: &Response,
    out: &mut BytesMut,
) {
    encode_own_response((key, version), correlation, (Duration::ZERO, None), &mut response.clone(), out);
}

/// About what a partition takes in a Fetch response, without its records.
const FETCHED_PARTITION_BYTES: usize = 128;

/// [`encode_response`] for a caller that owns the response, which spares a copy. The response is the same afterwards.
pub(crate) fn encode_own_response(
    (key, version): (ApiKey, i16),
    correlation: CorrelationId,
    (wait, entries): (Duration, Option<Entries>),
    response: &mut Response,
    out: &mut BytesMut,
) {
    assert_eq!(key, response.key(), "a response must answer its request");
    assert!(supported_versions(key).contains(&version), "the version must be one we speak");
    assert!(!has_records_in_files(response), "records in a file are sent in parts");
    if let Response::Fetch(fetch) = response {
        // A buffer that grows with each partition would copy the records again and again.
        let partitions = fetch.topics.iter().flat_map(|topic| &topic.partitions);
        out.reserve(partitions.map(|partition| partition.records.len() + FETCHED_PARTITION_BYTES).sum());
    }
    put_frame(out, |out| {
        header::write_response_header(key, version, correlation, out);
        let mut io = Io::write(out, version, is_flexible(key, version));
        (io.throttle, io.entries) = (wait, entries);
        response.exchange(&mut io).expect("only reading can fail");
    });
}

fn has_records_in_files(response: &Response) -> bool {
    let Response::Fetch(fetch) = response else { return false };
    let mut partitions = fetch.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.records_in_file.is_some())
}

/// Encodes a response into parts that together are what [`encode_response`] appends. Record bytes of a Fetch response
/// are parts of their own, not copies, and those in files are not even read. `room` is taken for the rest and comes back empty.
///
/// # Panics
/// As [`encode_response`], and if `room` is not empty.
pub fn encode_response_in_parts(
    key: ApiKey,
    version: i16,
    correlation: CorrelationId,
    response: &Response,
    room: &mut BytesMut,
) -> Parts {
    assert!(room.is_empty(), "a frame begins with its length");
    let (api, response) = ((key, version), &mut response.clone());
    if key == ApiKey::Fetch {
        return encode_own_fetch_in_parts(version, correlation, Duration::ZERO, response, room);
    }
    encode_own_response(api, correlation, (Duration::ZERO, None), response, room);
    Parts::new(room, Vec::new())
}

/// [`encode_response_in_parts`] for a caller that owns the answer to a fetch, which spares a copy. Frames that are in `room` come
/// first.
pub(crate) fn encode_own_fetch_in_parts(
    version: i16,
    correlation: CorrelationId,
    wait: Duration,
    response: &mut Response,
    room: &mut BytesMut,
) -> Parts {
    let key = ApiKey::Fetch;
    assert_eq!(key, response.key(), "a response must answer its request");
    assert!(supported_versions(key).contains(&version), "the version must be one we speak");
    let mut splices = Vec::new();
    put_open_frame(room, |out| {
        header::write_response_header(key, version, correlation, out);
        let mut io = Io::write_around_records(out, version, is_flexible(key, version));
        io.throttle = wait;
        response.exchange(&mut io).expect("only reading can fail");
        splices = io.into_splices();
        splices.iter().map(Splice::length).sum()
    });
    Parts::new(room, splices)
}

/// The whole answer (with its length prefix) to ApiVersions in a version we do not know.
///
/// Header and body are those of version 0, because that is the one version every client can read (KIP-511). It
/// carries UNSUPPORTED_VERSION and the versions of ApiVersions itself, so that the client can ask again.
#[must_use]
pub fn unsupported_api_versions_reply(correlation: CorrelationId, listener: Listener) -> Bytes {
    let is_own = |range: &ApiRange| range.key == ApiKey::ApiVersions.code();
    let apis = advertised(listener).into_iter().filter(is_own).collect();
    let response =
        ApiVersionsResponse { error: ErrorCode::UnsupportedVersion, apis, ..ApiVersionsResponse::default() };
    let mut out = BytesMut::new();
    encode_response(ApiKey::ApiVersions, 0, correlation, &response.into(), &mut out);
    out.freeze()
}
