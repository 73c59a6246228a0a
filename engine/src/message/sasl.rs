//! The messages that carry a SASL login (KIP-43, KIP-152, KIP-368).

use std::fmt;

use bytes::Bytes;

use crate::codec::wire;
use crate::error::ErrorCode;

/// SaslHandshake: a client names its mechanism.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct SaslHandshakeRequest {
    /// `sasl.mechanism`.
    pub mechanism: String,
}

/// The response to SaslHandshake.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct SaslHandshakeResponse {
    /// NONE if the login can begin.
    pub error: ErrorCode,
    /// The mechanisms of the listener.
    pub mechanisms: Vec<String>,
}

/// SaslAuthenticate: one message of the mechanism.
#[derive(Clone, Default, PartialEq)]
pub struct SaslAuthenticateRequest {
    /// It can hold a password or a token, so `Debug` omits it.
    pub message: Bytes,
}

impl fmt::Debug for SaslAuthenticateRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SaslAuthenticateRequest").finish_non_exhaustive()
    }
}

/// The response to SaslAuthenticate.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct SaslAuthenticateResponse {
    /// NONE unless the login has failed.
    pub error: ErrorCode,
    /// For a person.
    pub error_message: Option<String>,
    /// The server's message of the mechanism.
    pub message: Bytes,
    /// After so many milliseconds the client must have logged in again; 0 for never.
    pub session_lifetime_ms: i64,
}

wire! {
    SaslHandshakeRequest { mechanism }
    SaslHandshakeResponse { error, mechanisms }
    SaslAuthenticateRequest { message }
    SaslAuthenticateResponse { error, error_message, message, session_lifetime_ms: 1.. }
}
