//! Tests of the wire as a whole.

mod foreign;
mod golden;
mod hostile;
mod judge;
mod parts;
mod quirks;
mod round_trip;

use bytes::{Bytes, BytesMut};

use super::header::{Heading, write_request_header};
use super::version::is_flexible;
use super::{
    FRAME_BYTES_MAX, RequestHeader, encode_request, encode_response, split_frame, supported_versions,
};
use crate::codec::{Io, Wire};
use crate::id::CorrelationId;
use crate::message::{ApiKey, Request, Response};
use crate::rng::Rng;

/// Every API in every version it is served in.
fn every_version() -> impl Iterator<Item = (ApiKey, i16)> {
    ApiKey::ALL.into_iter().flat_map(|key| supported_versions(key).map(move |version| (key, version)))
}

/// Made-up messages of each API and version.
const CASES: u64 = 48;

/// A made-up request: it has all fields of the version, and no others.
fn made_up_request(key: ApiKey, version: i16, seed: u64) -> Request {
    make_up(|| Request::of(key), version, is_flexible(key, version), seed)
}

/// A made-up response.
fn made_up_response(key: ApiKey, version: i16, seed: u64) -> Response {
    make_up(|| Response::of(key), version, is_flexible(key, version), seed)
}

/// Some of what can be made up is refused, a port above 65535 for instance: then it is tried again.
fn make_up<M: Wire>(blank: impl Fn() -> M, version: i16, flexible: bool, seed: u64) -> M {
    let mut rng = Rng::from_seed(seed);
    loop {
        let mut message = blank();
        let stream = Rng::from_seed(rng.next_u64());
        if message.exchange(&mut Io::invent(stream, version, flexible)).is_ok() {
            return message;
        }
    }
}

/// The header of a request with correlation id 7, from client `test`.
fn header(key: ApiKey, version: i16) -> RequestHeader {
    RequestHeader { key, version, correlation: CorrelationId(7), client_id: Some("test".to_owned()) }
}

/// Writes that header.
fn write_header(key: ApiKey, version: i16, out: &mut BytesMut) {
    let RequestHeader { correlation, client_id, .. } = header(key, version);
    write_request_header(Heading { key, version, correlation }, client_id.as_deref(), out);
}

/// The frame of a request, without its length prefix.
fn request_frame(version: i16, request: &Request) -> Bytes {
    let mut out = BytesMut::new();
    encode_request(&header(request.key(), version), request, &mut out);
    only_frame(out)
}

/// The frame of a response with correlation id 7, without its length prefix.
fn response_frame(version: i16, response: &Response) -> Bytes {
    let mut out = BytesMut::new();
    encode_response(response.key(), version, CorrelationId(7), response, &mut out);
    only_frame(out)
}

fn only_frame(mut out: BytesMut) -> Bytes {
    let frame = split_frame(&mut out, FRAME_BYTES_MAX).expect("a legal prefix").expect("a whole frame");
    assert!(out.is_empty(), "the prefix covers all that was written");
    frame
}
