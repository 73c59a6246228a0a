//! What comes before a client's requests on a secured listener: TLS, the login, and later logins (KIP-368).
//!
//! Until a login has succeeded, a connection is limited in time and in the size of a request, and only ApiVersions reaches the machine.

use std::io;
use std::sync::Arc;

use bytes::{BufMut as _, Bytes, BytesMut};
use tokio::sync::oneshot;
use tribunal_security::server::{Acceptor, Exchange, Failure, LOGIN_TIME_MAX, Progress, Sasl, StoredKeys};

use super::{Closed, Connection, End, OpenRequests};
use crate::driver::node::Mail;
use crate::driver::platform::{Clock, Network, receive, send_all};
use crate::error::ErrorCode;
use crate::machine::{Access, Input};
use crate::message::{
    ApiKey, ApiVersionsRequest, Introduction, Request, Response, SaslAuthenticateResponse,
    SaslHandshakeResponse, ScramCredential, ScramCredentials, ScramMechanism,
};
use crate::time::{Duration, Instant};
use crate::wire::{self, Heading};

/// A login that has succeeded.
#[derive(Clone, Copy)]
pub(in crate::driver) struct Session {
    mechanism: &'static str,
    ends: Option<Instant>,
}

/// Asks the loop for a user's credential, and for any other of the mechanism. No answer comes while the metadata is not read.
#[derive(Debug)]
pub(in crate::driver) struct Lookup {
    user: String,
    mechanism: ScramMechanism,
    found: oneshot::Sender<[Option<ScramCredential>; 2]>,
}

impl Lookup {
    pub(in crate::driver) fn answer(self, credentials: Option<&ScramCredentials>) {
        let Some(credentials) = credentials else { return };
        let users = credentials.get(&self.mechanism);
        let found =
            [users.and_then(|users| users.get(&self.user)), users.and_then(|users| users.values().next())];
        // The client may be gone.
        _ = self.found.send(found.map(Option::<&_>::cloned));
    }
}

fn keys(credential: ScramCredential) -> StoredKeys {
    let ScramCredential { salt, iterations, stored_key, server_key } = credential;
    StoredKeys { salt, iterations: iterations.unsigned_abs(), stored_key, server_key }
}

/// Does the TLS handshake of a new connection. A certificate may name its user.
pub(in crate::driver) async fn encrypted<N: Network>(
    clock: &impl Clock,
    stream: N::Stream,
    tls: &Acceptor,
) -> Result<(N::Stream, Option<Arc<Access>>), Option<Closed>> {
    match clock.timeout(LOGIN_TIME_MAX, N::accept_encrypted(stream, tls)).await.flatten() {
        Ok((stream, user)) => Ok((stream, user.map(Access::of))),
        Err(error) => Err(matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::TimedOut)
            .then(|| Closed { client_id: None, reason: format!("the TLS handshake has failed: {error}") })),
    }
}

/// The buffers of a connection, and what its client calls itself.
pub(super) struct Wire<'a> {
    pub(super) received: &'a mut BytesMut,
    pub(super) reply: &'a mut BytesMut,
    pub(super) client_id: &'a mut Option<Arc<str>>,
}

impl<N: Network, C: Clock> Connection<N, C> {
    /// Whether the session can end. Then a handshake begins a new login, and no other request is taken after the end.
    pub(super) fn session_ends(&self) -> Option<Instant> {
        self.session?.ends
    }

    /// Serves the connection until its client has logged in. `first` is a request that is read already.
    pub(super) async fn log_in(&mut self, first: Option<Bytes>, wire: Wire<'_>) -> Result<(), End> {
        let Some(sasl) = self.sasl.clone() else { return Ok(()) };
        let clock = self.alarm.clock().clone();
        let late = || Some(format!("it has not logged in within {} s", LOGIN_TIME_MAX.as_secs()));
        clock
            .timeout(LOGIN_TIME_MAX + sasl.failure_delay, self.exchange(&sasl, first, wire))
            .await
            .map_err(|_| late())?
    }

    async fn exchange(
        &mut self,
        sasl: &Sasl,
        mut first: Option<Bytes>,
        mut wire: Wire<'_>,
    ) -> Result<(), End> {
        let mut login: Option<(&'static str, Exchange<'_>)> = None;
        let mut has_versions = false;
        loop {
            let (header, request) = self.next_of_login(sasl, first.take(), &mut wire).await?;
            let response: Response = match (request, &mut login) {
                (Request::ApiVersions(asked), None) if !std::mem::replace(&mut has_versions, true) => {
                    // Nobody learns anything about the authorization settings before a login.
                    let request =
                        ApiVersionsRequest { introduction: Introduction::default(), ..asked }.into();
                    let context = self.context(header, wire.client_id.clone());
                    self.inbox
                        .send(Mail::Input { input: Input::Request { context, request }, received: None });
                    self.open.add(header, None);
                    self.answer_until(OpenRequests::is_empty, wire.reply).await?;
                    continue;
                }
                (Request::SaslHandshake(asked), None) => {
                    let is_same = |name: &&str| self.session.is_none_or(|session| session.mechanism == *name);
                    let name = sasl.mechanisms().find(|name| *name == asked.mechanism).filter(is_same);
                    login = name.and_then(|name| Some((name, sasl.begin(name)?)));
                    let mechanisms = sasl.mechanisms().map(str::to_owned).collect();
                    let Some((mechanism, exchange)) = &mut login else {
                        let response =
                            SaslHandshakeResponse { error: ErrorCode::UnsupportedSaslMechanism, mechanisms };
                        return self
                            .fail(
                                sasl,
                                Some((header, response.into())),
                                "it has asked for another mechanism",
                                wire.reply,
                            )
                            .await;
                    };
                    let response = SaslHandshakeResponse { error: ErrorCode::None, mechanisms }.into();
                    if header.version == 0 {
                        self.send(header, response, wire.reply).await?;
                        return self.exchange_bare(sasl, mechanism, exchange, wire).await;
                    }
                    response
                }
                (Request::SaslAuthenticate(asked), Some((mechanism, exchange))) => {
                    match self.take_message(mechanism, exchange, &asked.message).await? {
                        Ok((response, true)) => return self.send(header, response.into(), wire.reply).await,
                        Ok((response, false)) => response.into(),
                        Err(Failure { message, cause }) => {
                            let (error, error_message) = (ErrorCode::SaslAuthenticationFailed, Some(message));
                            let response =
                                SaslAuthenticateResponse { error, error_message, ..Default::default() };
                            return self
                                .fail(sasl, Some((header, response.into())), &cause, wire.reply)
                                .await;
                        }
                    }
                }
                _ => return Err(Some(format!("its {:?} is out of turn in a login", header.key))),
            };
            self.send(header, response, wire.reply).await?;
        }
    }

    /// After version 0 of SaslHandshake, each message of the mechanism is a frame without a header. Such a frame cannot have an
    /// error, so a failed login only closes the connection.
    async fn exchange_bare(
        &mut self,
        sasl: &Sasl,
        mechanism: &'static str,
        exchange: &mut Exchange<'_>,
        wire: Wire<'_>,
    ) -> Result<(), End> {
        loop {
            let message = self.next_frame(sasl, wire.received).await?;
            let (response, is_done) = match self.take_message(mechanism, exchange, &message).await? {
                Ok(progress) => progress,
                Err(Failure { cause, .. }) => return self.fail(sasl, None, &cause, wire.reply).await,
            };
            wire.reply.put_u32(u32::try_from(response.message.len()).unwrap_or(u32::MAX));
            wire.reply.put_slice(&response.message);
            send_all::<N>(&mut self.stream, wire.reply).await.map_err(|_| None)?;
            if is_done {
                return Ok(());
            }
        }
    }

    /// The response to a message of the mechanism, and whether the login has succeeded with it.
    async fn take_message(
        &mut self,
        mechanism: &'static str,
        exchange: &mut Exchange<'_>,
        message: &[u8],
    ) -> Result<Result<(SaslAuthenticateResponse, bool), Failure>, End> {
        let now = self.alarm.clock().now();
        let response = |message: Vec<u8>| SaslAuthenticateResponse {
            error_message: Some(String::new()),
            message: message.into(),
            ..SaslAuthenticateResponse::default()
        };
        Ok(match exchange.next(message, Duration::from_millis(now.wall.0.unsigned_abs())) {
            Ok(Progress::Challenge(message)) => Ok((response(message), false)),
            Ok(Progress::Lookup(user)) => {
                let mechanism =
                    if mechanism.ends_with("512") { ScramMechanism::Sha512 } else { ScramMechanism::Sha256 };
                let (found, lookup) = oneshot::channel();
                self.inbox.send(Mail::Lookup(Lookup { user, mechanism, found }));
                // A refusal would make the client give up. After a closed connection, it tries again.
                let found = lookup
                    .await
                    .ok()
                    .or_else(|| exchange.is_of_nodes().then_some([None, None]))
                    .ok_or(None)?;
                let [own, any] = found.map(|credential| credential.map(keys));
                Ok((response(exchange.challenge(own, any.as_ref())), false))
            }
            Ok(Progress::Done { user, .. })
                if self.session.is_some()
                    && self.access.as_ref().is_none_or(|known| known.user.as_ref() != Some(&user)) =>
            {
                let cause = "the user of a connection cannot change".to_owned();
                Err(Failure { message: format!("Authentication failed: {cause}"), cause })
            }
            Ok(Progress::Done { message, user, session }) => {
                self.access = Some(Access::of(user));
                self.session =
                    Some(Session { mechanism, ends: session.map(|session| now.mono.after(session)) });
                let millis =
                    |session: Duration| i64::try_from(session.as_millis()).unwrap_or(i64::MAX).max(1);
                Ok((
                    SaslAuthenticateResponse {
                        session_lifetime_ms: session.map_or(0, millis),
                        ..response(message)
                    },
                    true,
                ))
            }
            Err(failure) => Err(failure),
        })
    }

    async fn next_frame(&mut self, sasl: &Sasl, received: &mut BytesMut) -> Result<Bytes, End> {
        loop {
            let split = wire::split_frame(received, sasl.request_bytes_max);
            if let Some(frame) = split.map_err(|error| Some(format!("before a login: {error}")))? {
                return Ok(frame);
            }
            if !matches!(receive::<N>(&mut self.stream, received).await, Ok(1..)) {
                return Err(None);
            }
        }
    }

    /// The next request, if it can be part of a login. No other is decoded.
    async fn next_of_login(
        &mut self,
        sasl: &Sasl,
        mut first: Option<Bytes>,
        wire: &mut Wire<'_>,
    ) -> Result<(Heading, Request), End> {
        loop {
            let frame = match first.take() {
                Some(frame) => frame,
                None => self.next_frame(sasl, wire.received).await?,
            };
            let key = wire::api_and_version(&frame).and_then(|(key, _)| ApiKey::from_code(key));
            if !matches!(key, Some(ApiKey::ApiVersions | ApiKey::SaslHandshake | ApiKey::SaslAuthenticate)) {
                let reason = "it has sent a request without a login; check its security.protocol";
                *wire.client_id = wire::client_id(&frame).map(Arc::from);
                return Err(Some(reason.to_owned()));
            }
            match wire::decode_request_to_answer(frame.clone(), wire.client_id) {
                Ok((header, request, _)) => return Ok((header, request)),
                Err(error) => self.undecoded(&error, &frame, wire.client_id, wire.reply).await?,
            }
        }
    }

    async fn send(&mut self, header: Heading, response: Response, reply: &mut BytesMut) -> Result<(), End> {
        self.open.add(header, None);
        self.open.answer(header.correlation, Some(response));
        self.answer(reply).await
    }

    /// The delay slows down guessing, and a client that retries at once.
    async fn fail(
        &mut self,
        sasl: &Sasl,
        response: Option<(Heading, Response)>,
        cause: &str,
        reply: &mut BytesMut,
    ) -> Result<(), End> {
        self.alarm.clock().sleep(sasl.failure_delay).await;
        if let Some((header, response)) = response {
            _ = self.send(header, response, reply).await;
        }
        let from = self.address.map(|address| format!(" from {address}")).unwrap_or_default();
        Err(Some(format!("its login{from} has failed: {cause}")))
    }
}
