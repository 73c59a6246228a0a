//! Headers of requests and responses.
//!
//! The correlation id of a request in an API or version that we do not know is kept: one such request is answered.

use std::sync::Arc;

use bytes::{BufMut, BytesMut};

use super::error::DecodeError;
use super::version::{is_flexible, supported_versions};
use crate::codec::{Input, clipped, malformed};
use crate::id::CorrelationId;
use crate::message::ApiKey;

/// What stands before every request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestHeader {
    /// The API.
    pub key: ApiKey,
    /// Its version.
    pub version: i16,
    /// The reply will carry the same.
    pub correlation: CorrelationId,
    /// `client.id`, if the client has one.
    pub client_id: Option<String>,
}

/// A header without the client's name, which is the same in every request of a connection: it is lent, not copied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Heading {
    pub(crate) key: ApiKey,
    pub(crate) version: i16,
    pub(crate) correlation: CorrelationId,
}

/// Longest client id that is told of a frame that could not be read, in bytes.
const CLIENT_ID_BYTES_MAX: usize = 255;

/// The API and version a request frame names, whether we know them or not; none if it is too short for that.
#[must_use]
pub fn api_and_version(frame: &[u8]) -> Option<(i16, i16)> {
    let (key, rest) = frame.split_first_chunk()?;
    let version = rest.first_chunk()?;
    Some((i16::from_be_bytes(*key), i16::from_be_bytes(*version)))
}

/// The client id of a request frame that could not be read, as far as one can tell: it stands in the same place in
/// every version of the header but the oldest, which has none. Not longer than 255 bytes.
#[must_use]
pub fn client_id(frame: &[u8]) -> Option<String> {
    let (_, rest) = frame.split_first_chunk::<{ 2 + 2 + 4 }>()?;
    let (length, rest) = rest.split_first_chunk()?;
    let length = usize::try_from(i16::from_be_bytes(*length)).ok()?;
    let bytes = rest.get(..length.min(CLIENT_ID_BYTES_MAX))?;
    let whole = match str::from_utf8(bytes) {
        Ok(text) => text,
        // Cut within a character, or not text at all.
        Err(error) => str::from_utf8(&bytes[..error.valid_up_to()]).unwrap_or_default(),
    };
    (!whole.is_empty()).then(|| whole.to_owned())
}

/// Reads the header of a request. `client_id` is changed if the client calls itself something else than before.
pub(super) fn read_request_header(
    input: &mut Input,
    client_id: &mut Option<Arc<str>>,
) -> Result<Heading, DecodeError> {
    let code = i16::from_be_bytes(input.array()?);
    let version = i16::from_be_bytes(input.array()?);
    let correlation = CorrelationId(i32::from_be_bytes(input.array()?));
    let key = ApiKey::from_code(code).ok_or(DecodeError::UnknownKey { key: code, version, correlation })?;
    if !supported_versions(key).contains(&version) {
        return Err(DecodeError::UnsupportedVersion { key: code, version, correlation });
    }
    // The client id keeps its two-byte length in flexible versions too (KIP-482).
    let said = input.length(false, true)?.map(|length| input.take(length)).transpose()?;
    if said != client_id.as_deref().map(str::as_bytes) {
        let text =
            said.map(str::from_utf8).transpose().map_err(|_| malformed("the client id is not UTF-8"))?;
        *client_id = text.map(Arc::from);
    }
    if is_flexible(key, version) {
        input.skip_tags()?;
    }
    Ok(Heading { key, version, correlation })
}

/// Writes the header of a request.
pub(super) fn write_request_header(header: Heading, client_id: Option<&str>, out: &mut BytesMut) {
    out.extend_from_slice(&header.key.code().to_be_bytes());
    out.extend_from_slice(&header.version.to_be_bytes());
    out.extend_from_slice(&header.correlation.0.to_be_bytes());
    match client_id.map(clipped) {
        Some(id) => {
            out.put_i16(i16::try_from(id.len()).expect("clipped to what two bytes can say"));
            out.put_slice(id.as_bytes());
        }
        None => out.put_i16(-1),
    }
    if is_flexible(header.key, header.version) {
        out.extend_from_slice(&[0]);
    }
}

/// Whether the response header has tagged fields. That of ApiVersions never has: its reader does not know yet
/// which version it will find (KIP-511).
fn has_tagged_fields(key: ApiKey, version: i16) -> bool {
    key != ApiKey::ApiVersions && is_flexible(key, version)
}

/// Reads the header of a response.
pub(super) fn read_response_header(
    key: ApiKey,
    version: i16,
    input: &mut Input,
) -> Result<CorrelationId, DecodeError> {
    let correlation = CorrelationId(i32::from_be_bytes(input.array()?));
    if !supported_versions(key).contains(&version) {
        return Err(DecodeError::UnsupportedVersion { key: key.code(), version, correlation });
    }
    if has_tagged_fields(key, version) {
        input.skip_tags()?;
    }
    Ok(correlation)
}

/// Writes the header of a response.
pub(super) fn write_response_header(
    key: ApiKey,
    version: i16,
    correlation: CorrelationId,
    out: &mut BytesMut,
) {
    out.extend_from_slice(&correlation.0.to_be_bytes());
    if has_tagged_fields(key, version) {
        out.extend_from_slice(&[0]);
    }
}
