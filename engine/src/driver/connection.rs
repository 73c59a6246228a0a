//! Accepted connections: frames in, answers out, one request at a time.
//!
//! Like Kafka's `SocketServer`, a connection is not read while a request of it is being served: answers go out in
//! the order of the requests, and a slow request holds back only its own connection. A frame that is too long,
//! malformed or of an unknown API closes the connection and touches nothing else.

use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;

use bytes::BytesMut;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::alarm::Alarm;
use super::mailbox::Mailbox;
use super::node::Mail;
use super::platform::{Clock, Network};
use crate::id::ConnectionId;
use crate::machine::{Input, RequestContext};
use crate::message::Response;
use crate::time::Duration;
use crate::wire::{self, DecodeError, Entries, Heading, Listener};

/// What the loop tells a connection about the request it is serving.
#[derive(Debug)]
pub(super) enum Answer {
    /// Send this, then read on.
    Response(Response),
    /// Send nothing, read on (acks=0).
    Nothing,
    /// With what comes next, tell the client to wait so long, and do not read on before.
    Wait(Duration),
    /// Close.
    Close(&'static str),
}

/// Why we ended a connection, for the log.
#[derive(Debug)]
pub(super) struct Closed {
    /// What the client calls itself, as far as it has said so.
    pub(super) client_id: Option<String>,
    pub(super) reason: String,
}

pub(super) struct Connection<N: Network, C: Clock> {
    pub(super) id: ConnectionId,
    pub(super) stream: N::Stream,
    pub(super) address: Option<IpAddr>,
    pub(super) inbox: Mailbox<Mail>,
    pub(super) answers: Mailbox<Answer>,
    pub(super) listener: Listener,
    pub(super) frame_bytes_max: usize,
    /// How long it may say nothing.
    pub(super) idle_max: Duration,
    pub(super) alarm: Alarm<C>,
    pub(super) clock: C,
}

impl<N: Network, C: Clock> Connection<N, C> {
    /// Serves the connection to its end and tells the loop that it is over.
    pub(super) async fn serve(mut self) {
        let closed = self.serve_requests().await;
        self.inbox.send(Mail::ConnectionClosed { connection: self.id, closed });
    }

    /// Ends with the reason if it was us who ended it.
    async fn serve_requests(&mut self) -> Option<Closed> {
        let mut received = BytesMut::new();
        let mut reply = BytesMut::new();
        let mut client_id: Option<Arc<str>> = None;
        let closed = |client_id: Option<Arc<str>>, reason| Closed {
            client_id: client_id.as_deref().map(str::to_owned),
            reason,
        };
        loop {
            let frame = match wire::split_frame(&mut received, self.frame_bytes_max) {
                Ok(Some(frame)) => frame,
                Ok(None) => {
                    wire::make_room(&mut received);
                    if self.read(&mut received).await {
                        continue;
                    }
                    return None;
                }
                Err(error) => return Some(closed(client_id, error.to_string())),
            };
            let bytes = frame.len();
            match wire::decode_request_to_answer(frame.clone(), &mut client_id) {
                Ok((header, request, entries)) => {
                    let context = RequestContext {
                        connection: self.id,
                        correlation: header.correlation,
                        api_version: header.version,
                        client_id: client_id.clone(),
                        client_address: self.address,
                        topic_ids: None,
                    };
                    // Views of its records alone keep the frame from here on.
                    drop(frame);
                    self.inbox.send(Mail::Input { input: Input::Request { context, request }, bytes });
                    match self.answer(header, entries, &mut reply).await {
                        Ok(()) => {}
                        Err(None) => return None,
                        Err(Some(reason)) => return Some(closed(client_id, reason)),
                    }
                }
                Err(error) => {
                    // An unknown version of ApiVersions is answered in version 0 (q1); anything else closes.
                    let Some(correlation) = error.asks_for_api_versions() else {
                        let reason = why(&error, wire::api_and_version(&frame));
                        return Some(Closed { client_id: wire::client_id(&frame), reason });
                    };
                    let answer = wire::unsupported_api_versions_reply(correlation, self.listener);
                    if self.stream.write_all(&answer).await.is_err() {
                        return None;
                    }
                }
            }
        }
    }

    /// Reads more bytes. False if the connection is over: closed by the other side, or silent for too long.
    async fn read(&mut self, received: &mut BytesMut) -> bool {
        let end = self.clock.now().mono.after(self.idle_max);
        matches!(self.alarm.before(end, pin!(self.stream.read_buf(received))).await, Some(Ok(1..)))
    }

    async fn answer(
        &mut self,
        header: Heading,
        entries: Option<Entries>,
        reply: &mut BytesMut,
    ) -> Result<(), Option<String>> {
        let mut wait = Duration::ZERO;
        loop {
            match self.answers.receive().await {
                Answer::Wait(more) => wait = wait.max(more),
                answer => {
                    self.send(header, reply, answer, (wait, entries)).await?;
                    if !wait.is_zero() {
                        self.clock.sleep(wait).await;
                    }
                    return Ok(());
                }
            }
        }
    }

    async fn send(
        &mut self,
        header: Heading,
        reply: &mut BytesMut,
        answer: Answer,
        form: (Duration, Option<Entries>),
    ) -> Result<(), Option<String>> {
        match answer {
            Answer::Response(mut response) => {
                let (key, version, correlation) = (header.key, header.version, header.correlation);
                reply.clear();
                let sent = if N::GATHERS {
                    let parts = wire::encode_own_response_in_parts(
                        (key, version),
                        correlation,
                        form,
                        &mut response,
                        reply,
                    );
                    // What waits for a slow reader is the parts alone.
                    drop(response);
                    N::send_parts(&mut self.stream, parts).await
                } else {
                    wire::encode_own_response((key, version), correlation, form, &mut response, reply);
                    self.stream.write_all(reply).await
                };
                sent.map_err(|error| {
                    // The reader did nothing wrong: the file is shorter than it was.
                    let ours = error.kind() == io::ErrorKind::UnexpectedEof;
                    ours.then(|| format!("the answer is cut short: {error}"))
                })
            }
            Answer::Nothing | Answer::Wait(_) => Ok(()),
            Answer::Close(reason) => Err(Some(reason.to_owned())),
        }
    }
}

/// Why a request closes its connection, for a person who looks for the client that sent it.
fn why(error: &DecodeError, asked: Option<(i16, i16)>) -> String {
    match (error, asked) {
        (DecodeError::Malformed { .. }, Some((key, version))) => {
            format!("{error} (API {key} version {version})")
        }
        _ => error.to_string(),
    }
}
