//! The logins of clients: those that the gateway takes itself, and the expiry of all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::CorrelationId;
use tribunal_engine::message::{
    ApiKey, Request, Response, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeResponse,
};
use tribunal_engine::wire::{self, RequestHeader};
use tribunal_security::random;
use tribunal_security::server::{Acceptor, Exchange, ListenerSettings, Progress, Sasl, StoredKeys};

use crate::clients::printable;
use crate::{Hold, Mismatch, Stage};

const SCRAM: [&str; 2] = ["SCRAM-SHA-256", "SCRAM-SHA-512"];
/// These accept anybody.
const OPEN: [&str; 2] = ["PLAIN", "OAUTHBEARER"];

/// TLS and SASL in front of plain brokers. A client may use neither.
pub(crate) struct Logins {
    pub(crate) tls: Acceptor,
    sasl: Arc<Sasl>,
    /// In the order of [`SCRAM`].
    users: BTreeMap<String, [StoredKeys; 2]>,
}

/// The login of one connection.
#[derive(Default)]
pub(crate) enum Login<'s> {
    /// None is in progress.
    #[default]
    Idle,
    Open,
    /// With what a failure would mean.
    Scram(Box<Exchange<'s>>, bool, Option<Mismatch>),
}

impl Stage {
    /// Closes the connections of clients that have logged in, and refuses logins.
    pub fn expire_credentials(&self) -> Hold {
        self.0.expiries.add(())
    }
}

pub(crate) fn refusal(why: &str) -> Response {
    let (error, error_message) =
        (ErrorCode::SaslAuthenticationFailed, Some(format!("Authentication failed: {why}")));
    SaslAuthenticateResponse { error, error_message, ..Default::default() }.into()
}

/// A frame as a client with version 1 of SaslHandshake would have sent it. Version 0 sets `is_bare`: until the login ends, each
/// frame is then a message of the mechanism, without a header.
pub(crate) fn with_header(frame: Bytes, is_bare: &mut bool) -> Bytes {
    let (header, request) = if *is_bare {
        let header = RequestHeader {
            key: ApiKey::SaslAuthenticate,
            version: 0,
            correlation: CorrelationId(0),
            client_id: None,
        };
        (header, SaslAuthenticateRequest { message: frame }.into())
    } else if wire::api_and_version(&frame) == Some((ApiKey::SaslHandshake.code(), 0))
        && let Ok((header, request)) = wire::decode_request(frame.clone())
    {
        *is_bare = true;
        (RequestHeader { version: 1, ..header }, request)
    } else {
        return frame;
    };
    let mut encoded = BytesMut::new();
    wire::encode_request(&header, &request, &mut encoded);
    encoded.freeze().slice(size_of::<i32>()..)
}

/// Whether a response ends a login, and whether that has succeeded. Only the last message of SCRAM is not empty.
pub(crate) fn outcome(response: &Response) -> Option<bool> {
    match response {
        Response::SaslHandshake(SaslHandshakeResponse { error, .. })
        | Response::SaslAuthenticate(SaslAuthenticateResponse { error, .. })
            if error.is_error() =>
        {
            Some(false)
        }
        Response::SaslAuthenticate(last) => {
            (last.message.is_empty() || last.message.starts_with(b"v=")).then_some(true)
        }
        _ => None,
    }
}

impl Logins {
    /// `identity` is a key and its certificate, in PEM.
    pub(crate) fn new(identity: String, users: &[(String, String)]) -> Result<Logins, String> {
        let file = [("ssl.keystore.key", identity), ("sasl.enabled.mechanisms", SCRAM.join(","))];
        let file = file.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        let listener =
            ListenerSettings { name: "gateway", protocol: "SASL_SSL", file: &file, of_nodes: None }
                .listener()?;
        let (tls, sasl) = listener.tls.zip(listener.sasl).ok_or("the gateway has no TLS or SASL")?;
        let keys =
            |password| [false, true].map(|is_sha512| StoredKeys::new(is_sha512, password, &random::<24>()));
        Ok(Logins {
            tls,
            sasl,
            users: users.iter().map(|(user, password)| (user.clone(), keys(password))).collect(),
        })
    }

    /// `None` if the request is no part of a login.
    pub(crate) fn respond<'s>(
        &'s self,
        login: &mut Login<'s>,
        request: &Request,
    ) -> Option<(Response, Option<Mismatch>)> {
        match request {
            Request::SaslHandshake(asked) => {
                let name = asked.mechanism.as_str();
                let mechanisms = OPEN.into_iter().chain(SCRAM).map(str::to_owned).collect();
                *login = match self.sasl.begin(name) {
                    Some(exchange) => Login::Scram(Box::new(exchange), name == SCRAM[1], None),
                    None if OPEN.contains(&name) => Login::Open,
                    None => {
                        let response =
                            SaslHandshakeResponse { error: ErrorCode::UnsupportedSaslMechanism, mechanisms };
                        return Some((response.into(), Some(Mismatch::Mechanism(printable(name)))));
                    }
                };
                Some((SaslHandshakeResponse { error: ErrorCode::None, mechanisms }.into(), None))
            }
            Request::SaslAuthenticate(asked) => Some(match self.next(login, &asked.message) {
                Ok(message) => {
                    let error_message = Some(String::new());
                    (
                        SaslAuthenticateResponse {
                            error_message,
                            message: message.into(),
                            ..Default::default()
                        }
                        .into(),
                        None,
                    )
                }
                Err(mismatch) => (refusal("Invalid username or password"), mismatch),
            }),
            _ => None,
        }
    }

    fn next<'s>(&'s self, login: &mut Login<'s>, message: &[u8]) -> Result<Vec<u8>, Option<Mismatch>> {
        match std::mem::take(login) {
            Login::Idle => Err(None),
            Login::Open => Ok(Vec::new()),
            Login::Scram(mut exchange, is_sha512, failure) => match exchange.next(message, Duration::ZERO) {
                Ok(Progress::Lookup(user)) => {
                    let keys = self.users.get(&user).map(|keys| keys[usize::from(is_sha512)].clone());
                    let failure =
                        if keys.is_some() { Mismatch::WrongPassword } else { Mismatch::UnknownUser };
                    let challenge = exchange.challenge(keys, None);
                    *login = Login::Scram(exchange, is_sha512, Some(failure(printable(&user))));
                    Ok(challenge)
                }
                Ok(Progress::Done { message, .. }) => Ok(message),
                _ => Err(failure),
            },
        }
    }
}
