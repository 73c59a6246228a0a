//! What comes before the first request on a connection to a broker or a controller: TLS, its versions, and the login.

use std::io;

use bytes::BytesMut;
use tokio::io::AsyncWriteExt as _;
use tribunal_security::token::NoToken;
use tribunal_security::{Credentials, Security};

use crate::driver::platform::receive_frame;
use crate::driver::{Clock as _, Network, Platform};
use crate::error::ErrorCode;
use crate::id::{CorrelationId, Endpoint};
use crate::message::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, Introduction, Request, Response,
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use crate::time::{Duration, Instant};
use crate::wire::{RequestHeader, client_version, decode_response, encode_request};

/// The version of ApiVersions asked first.
const API_VERSIONS_FIRST: i16 = 3;
/// The share of a session after which the client logs in again. The Java client's is 85 to 95 %.
const SESSION_SHARE: f64 = 0.85;
/// How a TLS alert begins.
const TLS_ALERT: [u8; 2] = [0x15, 0x03];

/// How long a connection is waited for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    /// For the connection itself (`socket.connection.setup.timeout.ms`).
    pub(crate) connect: Duration,
    /// For the broker's word on its versions (`request.timeout.ms`).
    pub(crate) request: Duration,
}

/// Why a connection could not be made or was lost.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The other side refused, or cannot be reached.
    #[error("cannot connect: {0}")]
    Connect(io::ErrorKind),
    /// Connecting, or agreeing on versions, took too long.
    #[error("connecting timed out")]
    ConnectTimeout,
    /// The other side closed the connection.
    #[error("the broker closed the connection")]
    Disconnected,
    /// The socket failed.
    #[error("connection lost: {0}")]
    Io(io::ErrorKind),
    /// A request was not answered within `request.timeout.ms`.
    #[error("{0:?} was not answered in time")]
    RequestTimeout(ApiKey),
    /// What came cannot be read, or answers another request.
    #[error("malformed response: {0}")]
    Malformed(String),
    /// The broker and this client share no version of the API. The connection stays open.
    #[error("the broker speaks no version of {0:?} that this client speaks")]
    Unsupported(ApiKey),
    /// A login or a certificate was refused, or the listener has another `security.protocol`. The client makes no more connections.
    #[error("{0}")]
    Refused(String),
    /// The token endpoint is unavailable, and the last token has expired. The next connection asks it again.
    #[error("{0}")]
    NoToken(String),
    /// The client itself closed the connection.
    #[error("connection closed by the client")]
    Closed,
}

pub(crate) fn io_error(error: &io::Error) -> ConnectionError {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset => {
            ConnectionError::Disconnected
        }
        kind => ConnectionError::Io(kind),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "the shape map_err wants")]
pub(crate) fn malformed(problem: impl ToString) -> ConnectionError {
    ConnectionError::Malformed(problem.to_string())
}

pub(crate) type Stream<P> = <<P as Platform>::Network as Network>::Stream;

/// A connection that is ready for requests.
pub(crate) struct Opened<P: Platform> {
    pub(crate) stream: Stream<P>,
    pub(crate) versions: ApiVersionsResponse,
    /// When to log in again (KIP-368).
    pub(crate) next_login: Option<Instant>,
}

/// One client's way to one broker.
pub(crate) struct Opening<'a, P: Platform> {
    pub(crate) platform: &'a P,
    pub(crate) endpoint: &'a Endpoint,
    pub(crate) client_id: &'a str,
    pub(crate) security: &'a Security,
    pub(crate) timeouts: Timeouts,
}

impl<P: Platform> Opening<'_, P> {
    pub(crate) async fn open(&self) -> Result<Opened<P>, ConnectionError> {
        // A broker gives a new connection little time to log in, so the token comes first.
        self.prepare_login().await?;
        let clock = self.platform.clock();
        let connected = clock.timeout(self.timeouts.connect, self.connect()).await.ok();
        let mut stream = connected.ok_or(ConnectionError::ConnectTimeout)??;
        let agreed = clock.timeout(self.timeouts.request, self.agree(&mut stream)).await.ok();
        let versions = agreed.ok_or(ConnectionError::ConnectTimeout)??;
        let next_login = match self.security.credentials() {
            Some(_) => Box::pin(self.log_in(&mut stream, &versions, true)).await?,
            None => None,
        };
        Ok(Opened { stream, versions, next_login })
    }

    /// Waits for a token from the token endpoint if one is needed. A simulation has no such endpoint.
    async fn prepare_login(&self) -> Result<(), ConnectionError> {
        let Some(credentials) = self.security.credentials().filter(|_| P::Network::ENCRYPTS) else {
            return Ok(());
        };
        Box::pin(credentials.prepare()).await.map_err(|failure| match failure {
            NoToken::Refused(cause) => ConnectionError::Refused(cause),
            NoToken::Unavailable(cause) => ConnectionError::NoToken(cause),
        })
    }

    async fn connect(&self) -> Result<Stream<P>, ConnectionError> {
        let connected = self.platform.network().connect(self.endpoint).await;
        let stream = connected.map_err(|error| ConnectionError::Connect(error.kind()))?;
        let Some(tls) = self.security.tls() else { return Ok(stream) };
        if !P::Network::ENCRYPTS {
            return Err(self.refused("a simulated network has no TLS"));
        }
        P::Network::encrypt(stream, tls, &self.endpoint.host).await.map_err(|error| self.failure(&error))
    }

    fn refused(&self, cause: &str) -> ConnectionError {
        ConnectionError::Refused(format!("cannot connect to the broker at {}: {cause}", self.endpoint))
    }

    fn wrong_protocol(&self, encrypts: bool, logs_in: bool, finding: &str) -> ConnectionError {
        self.refused(&format!("{finding}. Set security.protocol={}", Security::protocol(encrypts, logs_in)))
    }

    fn failure(&self, error: &io::Error) -> ConnectionError {
        let refusal = self.security.tls().and_then(|tls| tls.refusal(error));
        refusal.map_or_else(|| io_error(error), |cause| self.refused(&cause))
    }

    /// Sends a request on a connection without any other, and waits for its response.
    async fn ask<R: TryFrom<Response, Error = ApiKey>>(
        &self,
        stream: &mut Stream<P>,
        request: impl Into<Request>,
        version: i16,
    ) -> Result<R, ConnectionError> {
        let request = request.into();
        // Correlation ids below zero are never given to other requests.
        let (key, correlation) = (request.key(), CorrelationId(-1 - i32::from(version)));
        let header = RequestHeader { key, version, correlation, client_id: Some(self.client_id.to_owned()) };
        let (mut out, mut reading) = (BytesMut::new(), BytesMut::new());
        encode_request(&header, &request, &mut out);
        let sent = async { stream.write_all(&out).await.and(stream.flush().await) }.await;
        // After a failed write, the alert with which the broker has closed the connection may still be readable.
        if let (Err(error), None) = (&sent, self.security.tls()) {
            return Err(io_error(error));
        }
        let received = receive_frame::<P::Network>(stream, &mut reading).await;
        if self.security.tls().is_none() && reading.starts_with(&TLS_ALERT) {
            return Err(self.wrong_protocol(
                true,
                self.security.credentials().is_some(),
                "its listener requires TLS",
            ));
        }
        let frame = received.map_err(|error| self.failure(&error))?.map_err(malformed)?;
        let (answered, response) = decode_response(key, version, frame).map_err(malformed)?;
        if answered != correlation {
            return Err(ConnectionError::Malformed("it answers another request".to_owned()));
        }
        R::try_from(response).map_err(|key| malformed(format!("{key:?}")))
    }

    /// Asks for the broker's versions: with version 3, and with version 0 if the broker does not know that (KIP-511).
    async fn agree(&self, stream: &mut Stream<P>) -> Result<ApiVersionsResponse, ConnectionError> {
        for version in [API_VERSIONS_FIRST, 0] {
            let response: ApiVersionsResponse = self.ask(stream, api_versions(), version).await?;
            match response.error {
                ErrorCode::None => return Ok(response),
                ErrorCode::UnsupportedVersion => {}
                error => return Err(malformed(error)),
            }
        }
        Err(ConnectionError::Unsupported(ApiKey::ApiVersions))
    }

    /// Makes sure that another node has the authorization settings of this one. The connection has logged in, and has no requests.
    pub(crate) async fn introduce(
        &self,
        stream: &mut Stream<P>,
        own: &Introduction,
    ) -> Result<(), ConnectionError> {
        let request = ApiVersionsRequest { introduction: own.clone(), ..api_versions() };
        let ApiVersionsResponse { agreement, .. } = self.ask(stream, request, API_VERSIONS_FIRST).await?;
        if !agreement.difference.is_empty() {
            return Err(ConnectionError::Refused(agreement.difference.replace(char::is_control, "?")));
        }
        if own.has_authorizer && !agreement.is_compared {
            return Err(ConnectionError::Refused(format!(
                "{} has an authorizer, and does not work with the node at {}, which does not say whether it has one. Upgrade \
                 that node to this release. If it has this release, give both nodes the same `listener.security.protocol.map`",
                own.node, self.endpoint
            )));
        }
        Ok(())
    }

    /// The listener's response to a mechanism; `None` if it has no SASL.
    async fn shake_hands(
        &self,
        stream: &mut Stream<P>,
        versions: &ApiVersionsResponse,
        mechanism: &str,
    ) -> Result<Option<SaslHandshakeResponse>, ConnectionError> {
        let Some(version) = client_version(ApiKey::SaslHandshake, Some(versions)) else { return Ok(None) };
        let request = SaslHandshakeRequest { mechanism: mechanism.to_owned() };
        let response: SaslHandshakeResponse = self.ask(stream, request, version).await?;
        Ok((response.error != ErrorCode::IllegalSaslState).then_some(response))
    }

    /// Logs in on a connection without requests, and returns when to do so again.
    pub(crate) async fn log_in(
        &self,
        stream: &mut Stream<P>,
        versions: &ApiVersionsResponse,
        is_first: bool,
    ) -> Result<Option<Instant>, ConnectionError> {
        let Some(credentials) = self.security.credentials() else { return Ok(None) };
        if !is_first {
            self.prepare_login().await?;
        }
        let (clock, mechanism) = (self.platform.clock(), credentials.mechanism());
        let began = clock.now().mono;
        let login = async {
            match self.shake_hands(stream, versions, mechanism).await? {
                Some(response) if response.error.is_error() => Err(self.refused(&format!(
                    "its listener does not have {mechanism}. Set sasl.mechanism to one of: {}",
                    listed(&response)
                ))),
                Some(_) => self.authenticate(stream, versions, credentials).await,
                None if is_first => {
                    Err(self.wrong_protocol(self.security.tls().is_some(), false, "its listener has no SASL"))
                }
                // Kafka allows a connection one new login a second.
                None => Err(ConnectionError::Disconnected),
            }
        };
        let session = clock
            .timeout(self.timeouts.request, login)
            .await
            .ok()
            .ok_or(ConnectionError::ConnectTimeout)??;
        Ok((!session.is_zero()).then(|| began.after(session.mul_f64(SESSION_SHARE))))
    }

    /// Exchanges the mechanism's messages, and returns the lifetime of the session.
    async fn authenticate(
        &self,
        stream: &mut Stream<P>,
        versions: &ApiVersionsResponse,
        credentials: &Credentials,
    ) -> Result<Duration, ConnectionError> {
        let key = ApiKey::SaslAuthenticate;
        let version = client_version(key, Some(versions)).ok_or(ConnectionError::Unsupported(key))?;
        let (mut login, mut message) = credentials.begin().map_err(|cause| self.refused(&cause))?;
        loop {
            let request = SaslAuthenticateRequest { message: message.into() };
            let response: SaslAuthenticateResponse = self.ask(stream, request, version).await?;
            if response.error.is_retriable() {
                return Err(ConnectionError::Disconnected);
            } else if response.error.is_error() {
                let said = login.shown(response.error_message.as_deref().unwrap_or(response.error.name()));
                return Err(
                    self.refused(&format!("it has refused the login ({said}). {}", credentials.advice()))
                );
            }
            match login.next(&response.message).map_err(|cause| self.refused(&cause))? {
                Some(next) => message = next,
                None => {
                    return Ok(Duration::from_millis(response.session_lifetime_ms.try_into().unwrap_or(0)));
                }
            }
        }
    }

    /// A broker closes a connection without a word if the client has the wrong `security.protocol`, as it does when it stops. To tell
    /// the two apart, this asks the listener on another connection, without any secret.
    pub(crate) async fn diagnose(&self, has_opened: bool) -> Option<ConnectionError> {
        let (encrypts, logs_in) = (self.security.tls().is_some(), self.security.credentials().is_some());
        if encrypts && !has_opened {
            Opening { security: &Security::default(), ..*self }.open().await.ok()?;
            return Some(self.wrong_protocol(false, logs_in, "its listener has no TLS"));
        } else if logs_in || !has_opened {
            return None;
        }
        let Opened { mut stream, versions, .. } = self.open().await.ok()?;
        let asking = self.shake_hands(&mut stream, &versions, "");
        let response = self.platform.clock().timeout(self.timeouts.request, asking).await.ok()?.ok()??;
        let finding = format!("its listener requires a login with {}", listed(&response));
        (response.error == ErrorCode::UnsupportedSaslMechanism)
            .then(|| self.wrong_protocol(encrypts, true, &finding))
    }
}

fn api_versions() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: "tribunal".to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
        ..ApiVersionsRequest::default()
    }
}

fn listed(response: &SaslHandshakeResponse) -> String {
    response.mechanisms.join(", ").replace(char::is_control, "?")
}
