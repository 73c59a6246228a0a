//! A forwarded request travels in an Envelope, so that the controller decides with its client's principal (KIP-590).

use std::sync::Arc;

use bytes::BytesMut;

use crate::error::ErrorCode;
use crate::machine::{Access, CallError, Effects, RequestContext};
use crate::message::{ApiKey, EnvelopeRequest, EnvelopeResponse, Request, Response, any_refusal};
use crate::wire::{self, RequestHeader};

/// An envelope has no length before its header.
const LENGTH_BYTES: usize = 4;

fn version(key: ApiKey) -> i16 {
    wire::client_version(key, None).unwrap_or_default()
}

/// What a broker sends.
pub(crate) fn wrap(context: &RequestContext, request: &Request) -> Request {
    let (key, client_id) = (request.key(), context.client_id.as_deref().map(str::to_owned));
    let header = RequestHeader { key, version: version(key), correlation: context.correlation, client_id };
    let mut frame = BytesMut::new();
    wire::encode_request(&header, request, &mut frame);
    EnvelopeRequest::new(frame.freeze().slice(LENGTH_BYTES..), context.user(), context.client_address).into()
}

/// The controller's response to `request`, out of its envelope.
pub(crate) fn open_response(request: &Request, envelope: EnvelopeResponse) -> Result<Response, CallError> {
    let key = request.key();
    match (envelope.error, envelope.response) {
        (ErrorCode::None, Some(bytes)) => {
            wire::decode_response(key, version(key), bytes).ok().map(|(_, response)| response)
        }
        (ErrorCode::None, None) => None,
        (ErrorCode::NotController, _) => return Err(CallError::Unreachable),
        // The client would take the broker's missing right for its own.
        (error, _) => any_refusal(
            request,
            ErrorCode::UnknownServerError,
            &format!("The controller has refused the broker: {error}"),
        ),
    }
    .ok_or(CallError::Malformed)
}

/// The request in an envelope, and where it came from.
pub(crate) fn open(
    context: &RequestContext,
    envelope: &EnvelopeRequest,
) -> Result<(RequestContext, Request), ErrorCode> {
    let user = envelope.user().ok_or(ErrorCode::PrincipalDeserializationFailure)?;
    let address = envelope.address().ok_or(ErrorCode::InvalidRequest)?;
    let decoded = wire::decode_request(envelope.request.clone()).ok();
    let (header, request) =
        decoded.filter(|(header, _)| header.key.is_forwarded()).ok_or(ErrorCode::InvalidRequest)?;
    let context = RequestContext {
        api_version: header.version,
        client_id: header.client_id.map(Arc::from),
        client_address: Some(address),
        access: Some(Arc::new(Access {
            user: Some(user),
            enveloped: Some(header.correlation),
            refused: None,
        })),
        ..context.clone()
    };
    Ok((context, request))
}

/// Puts this step's responses to forwarded requests into their envelopes.
pub(crate) fn wrap_responses(effects: &mut Effects) {
    for (context, response) in effects.responses_mut() {
        if let Some(correlation) = context.access.as_ref().and_then(|access| access.enveloped) {
            let mut frame = BytesMut::new();
            wire::encode_response(response.key(), context.api_version, correlation, response, &mut frame);
            *response = EnvelopeResponse {
                response: Some(frame.freeze().slice(LENGTH_BYTES..)),
                error: ErrorCode::None,
            }
            .into();
        }
    }
}
