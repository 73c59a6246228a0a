//! Accepted connections: frames in, answers out.
//!
//! Like Kafka's `SocketServer`, a connection is not read while a request of it is being served, unless the machine lets that
//! request overlap with later ones (`open`). Answers go out in the order of the requests, and a slow request holds back only
//! its own connection. A frame that is too long, malformed or of an unknown API closes the connection and touches nothing else.

mod intercepted;
mod login;
mod open;

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use bytes::BytesMut;
use futures_util::{FutureExt, select_biased};
use tribunal_security::server::Sasl;

pub(super) use self::login::{Lookup, encrypted};
use self::login::{Session, Wire};
use self::open::Open;
pub(super) use self::open::OpenRequests;
use super::alarm::Alarm;
use super::gate::Gate;
use super::intercept::Interceptor;
use super::mailbox::Mailbox;
use super::node::Mail;
use super::platform::{Clock, Network, receive, send_all};
use crate::id::{ConnectionId, CorrelationId};
use crate::machine::{Access, Input, RequestContext};
use crate::message::{ApiKey, Listener, Request, Response};
use crate::time::{Duration, Instant};
use crate::wire;
use crate::wire::{DecodeError, Heading, Parts};

/// A connection gives its buffer back [`LARGE_KEPT`] after its last request of this size or more. Until then the buffer need not grow
/// again. If it stayed, a thousand producers that each sent a megabyte once would hold a gigabyte.
const LARGE_BYTES: usize = 64 * 1024;
const LARGE_KEPT: Duration = Duration::from_secs(1);

/// What the loop tells a connection about a request that it is serving.
#[derive(Debug)]
pub(super) enum Answer {
    /// The request is done. With acks=0 there is nothing to send.
    Done(CorrelationId, Option<Response>),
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

/// Why a connection is over, if it was us who ended it.
type End = Option<String>;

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
    pub(super) open: OpenRequests,
    pub(super) gate: Rc<Gate>,
    pub(super) interceptor: Option<Rc<dyn Interceptor>>,
    /// If its listener requires a login.
    pub(super) sasl: Option<Arc<Sasl>>,
    pub(super) session: Option<Session>,
    /// Who its client is.
    pub(super) access: Option<Arc<Access>>,
}

impl<N: Network, C: Clock> Connection<N, C> {
    /// Serves the connection to its end and tells the loop that it is over.
    pub(super) async fn serve(mut self) {
        let mut client_id = None;
        let Err(end) = self.serve_requests(&mut client_id).await;
        let closed = end.map(|reason| Closed { client_id: client_id.as_deref().map(str::to_owned), reason });
        self.inbox.send(Mail::ConnectionClosed { connection: self.id, closed });
    }

    async fn serve_requests(&mut self, client_id: &mut Option<Arc<str>>) -> Result<Infallible, End> {
        let mut received = BytesMut::new();
        let reply = &mut BytesMut::new();
        let mut large_until = None;
        if N::ENCRYPTS && self.sasl.is_some() {
            Box::pin(self.log_in(None, Wire { received: &mut received, reply, client_id })).await?;
        }
        loop {
            let frame = match wire::split_frame(&mut received, self.frame_bytes_max) {
                Ok(Some(frame)) => frame,
                Ok(None) => {
                    match self.open.is_empty() {
                        true => self.read_while_idle(&mut received, &mut large_until).await?,
                        false => self.read_or_answer(&mut received, reply).await?,
                    }
                    continue;
                }
                Err(error) => {
                    self.answer_until(OpenRequests::is_empty, reply).await?;
                    return Err(Some(error.to_string()));
                }
            };
            let bytes = frame.len();
            if N::FILLS_BUFFERS && bytes >= LARGE_BYTES {
                large_until = Some(self.alarm.now().after(LARGE_KEPT));
            }
            match wire::decode_request_to_answer(frame.clone(), client_id) {
                Ok((header, request, entries)) => {
                    if let Some(ends) = self.session_ends().filter(|_| N::ENCRYPTS) {
                        if matches!(request, Request::SaslHandshake(_)) {
                            self.answer_until(OpenRequests::is_empty, reply).await?;
                            Box::pin(
                                self.log_in(Some(frame), Wire { received: &mut received, reply, client_id }),
                            )
                            .await?;
                            continue;
                        } else if self.alarm.now() >= ends {
                            self.answer_until(OpenRequests::is_empty, reply).await?;
                            return Err(Some(
                                "its session has ended, and it has not logged in again".to_owned(),
                            ));
                        }
                    }
                    let context = self.context(header, client_id.clone());
                    // Views of its records alone keep the frame from here on.
                    drop(frame);
                    if let Some(how) =
                        self.interceptor.as_ref().and_then(|it| it.intercept(&context, &request))
                    {
                        let mail = Mail::Input {
                            input: Input::Request { context, request },
                            received: Some((bytes, self.alarm.now())),
                        };
                        // On the heap: the rare case would make the state of every connection large.
                        Box::pin(self.serve_intercepted(how, (header, entries), mail, reply)).await?;
                        continue;
                    }
                    let overlaps = !self.gate.is_shut() && self.open.may_overlap(header, &request, bytes);
                    if !overlaps && !self.open.is_empty() {
                        self.answer_until(OpenRequests::is_empty, reply).await?;
                    }
                    self.inbox.send(Mail::Input {
                        input: Input::Request { context, request },
                        received: Some((bytes, self.alarm.now())),
                    });
                    self.open.add(header, entries);
                    let may_read = if overlaps { OpenRequests::has_room } else { OpenRequests::is_empty };
                    self.answer_until(may_read, reply).await?;
                    // Not with open requests: their answers would wait, too.
                    if !overlaps {
                        self.gate.pass().await;
                    }
                }
                Err(error) => {
                    self.answer_until(OpenRequests::is_empty, reply).await?;
                    self.undecoded(&error, &frame, client_id, reply).await?;
                }
            }
        }
    }

    #[inline]
    fn context(&self, header: Heading, client_id: Option<Arc<str>>) -> RequestContext {
        RequestContext {
            connection: self.id,
            correlation: header.correlation,
            api_version: header.version,
            client_id,
            client_address: self.address,
            topic_ids: None,
            access: self.access.clone(),
        }
    }

    /// An unknown version of ApiVersions is answered in version 0 (q1); anything else closes.
    async fn undecoded(
        &mut self,
        error: &DecodeError,
        frame: &[u8],
        client_id: &mut Option<Arc<str>>,
        reply: &mut BytesMut,
    ) -> Result<(), End> {
        let Some(correlation) = error.asks_for_api_versions() else {
            *client_id = wire::client_id(frame).map(Arc::from);
            return Err(Some(why(error, wire::api_and_version(frame))));
        };
        reply.extend_from_slice(&wire::unsupported_api_versions_reply(correlation, self.listener));
        send_all::<N>(&mut self.stream, reply).await.map_err(|_| None)
    }

    /// While no request is open: reads more bytes, unless the connection has said nothing for too long. A buffer that a large request
    /// has grown is given back at `large_until`.
    async fn read_while_idle(
        &mut self,
        received: &mut BytesMut,
        large_until: &mut Option<Instant>,
    ) -> Result<(), End> {
        let now = self.alarm.now();
        let idle_end = now.after(self.idle_max);
        if let Some(until) =
            large_until.filter(|until| N::FILLS_BUFFERS && received.is_empty() && *until < idle_end)
        {
            if now < until && self.read_before(until, received).await? {
                return Ok(());
            }
            (*received, *large_until) = (BytesMut::new(), None);
        }
        self.read_before(idle_end, received).await?.then_some(()).ok_or(None)
    }

    /// Reads more bytes; false if none have come by `end`. It fails if the other side has closed the connection.
    async fn read_before(&mut self, end: Instant, received: &mut BytesMut) -> Result<bool, End> {
        match self.alarm.before(end, pin!(receive::<N>(&mut self.stream, received))).await {
            Some(Ok(1..)) => Ok(true),
            Some(_) => Err(None),
            None => Ok(false),
        }
    }

    /// While requests overlap: does whichever can be done first.
    async fn read_or_answer(&mut self, received: &mut BytesMut, reply: &mut BytesMut) -> Result<(), End> {
        select_biased! {
            () = self.answers.filled().fuse() => {
                self.answer(reply).await?;
                self.answer_until(OpenRequests::has_room, reply).await
            }
            read = receive::<N>(&mut self.stream, received).fuse() => match read {
                Ok(1..) => Ok(()),
                // A client that has closed only its own direction still reads.
                _ => self.answer_until(OpenRequests::is_empty, reply).await.and(Err(None)),
            }
        }
    }

    async fn answer_until(
        &mut self,
        is_enough: fn(&OpenRequests) -> bool,
        reply: &mut BytesMut,
    ) -> Result<(), End> {
        while !is_enough(&self.open) {
            self.answers.filled().await;
            self.answer(reply).await?;
        }
        Ok(())
    }

    /// Takes the answers that have come and sends those that are due, in one write if it can.
    async fn answer(&mut self, reply: &mut BytesMut) -> Result<(), End> {
        let outcome = self.take_answers();
        while let Some(parts) = self.encode_due(reply) {
            N::send_parts(&mut self.stream, parts).await.map_err(|error| {
                // The reader did nothing wrong: the file is shorter than it was.
                let ours = error.kind() == io::ErrorKind::UnexpectedEof;
                ours.then(|| format!("the answer is cut short: {error}"))
            })?;
        }
        send_all::<N>(&mut self.stream, reply).await.map_err(|_| None)?;
        outcome?;
        let wait = self.open.take_wait();
        if !wait.is_zero() {
            self.alarm.clock().sleep(wait).await;
        }
        Ok(())
    }

    /// What comes after the last answer is left for the next request.
    fn take_answers(&mut self) -> Result<(), End> {
        while !self.open.are_done()
            && let Some(answer) = self.answers.take()
        {
            match answer {
                Answer::Done(correlation, response) => self.open.answer(correlation, response),
                Answer::Wait(wait) => self.open.throttle(wait),
                Answer::Close(reason) => return Err(Some(reason.to_owned())),
            }
        }
        Ok(())
    }

    /// Adds the answers that are due to `reply`. Stops after one whose records are not copied, and gives all so far in parts.
    fn encode_due(&mut self, reply: &mut BytesMut) -> Option<Parts> {
        while let Some(Open { header, entries, mut response, .. }) = self.open.take_done() {
            let Some(response) = &mut response else { continue };
            let Heading { key, version, correlation } = header;
            let wait = self.open.wait();
            if N::GATHERS && key == ApiKey::Fetch {
                return Some(wire::encode_own_fetch_in_parts(version, correlation, wait, response, reply));
            }
            wire::encode_own_response((key, version), correlation, (wait, entries), response, reply);
        }
        None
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

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio::io::AsyncWriteExt as _;

    use super::*;
    use crate::driver::Spawner;
    use crate::driver::test_platform::TestPlatform;
    use crate::id::TopicPartition;
    use crate::message::{ProducePartition, ProduceRequest};
    use crate::wire::RequestHeader;

    #[test]
    fn the_buffer_of_a_large_request_is_given_back_although_small_ones_follow() {
        let platform = TestPlatform::default();
        let (mut client, stream) = tokio::io::duplex(1 << 20);
        let (inbox, answers) = (Mailbox::new(), Mailbox::new());
        let connection: Connection<TestPlatform, TestPlatform> = Connection {
            id: ConnectionId(1),
            stream,
            address: None,
            inbox: inbox.clone(),
            answers: answers.clone(),
            listener: Listener::Broker,
            frame_bytes_max: 1 << 20,
            idle_max: Duration::from_secs(600),
            alarm: Alarm::new(platform.clone()),
            open: OpenRequests::new(|_| false),
            gate: Rc::default(),
            interceptor: None,
            sasl: None,
            session: None,
            access: None,
        };
        platform.spawn("connection", connection.serve());
        let clock = platform.clone();
        platform.run(async move {
            // The records as the broker gets them: a view of the connection's buffer.
            let mut write = async |bytes: usize| {
                let (partition, records) =
                    (TopicPartition::new("orders", 0), Some(Bytes::from(vec![7; bytes])));
                let request =
                    ProduceRequest::new(0, Duration::ZERO, vec![ProducePartition { partition, records }]);
                let (correlation, mut frame) = (CorrelationId(1), BytesMut::new());
                let header = RequestHeader { key: ApiKey::Produce, version: 9, correlation, client_id: None };
                wire::encode_request(&header, &Request::Produce(request), &mut frame);
                client.write_all(&frame).await.expect("the connection stands");
                let Mail::Input { input: Input::Request { request: Request::Produce(mut got), .. }, .. } =
                    inbox.receive().await
                else {
                    panic!("another mail than the request");
                };
                answers.send(Answer::Done(correlation, None));
                got.partitions.remove(0).records.expect("it has records")
            };
            let large = write(10 * LARGE_BYTES).await;
            clock.sleep(LARGE_KEPT / 2).await;
            write(10).await;
            assert!(!large.is_unique(), "the next large one may come soon");
            clock.sleep(LARGE_KEPT * 3 / 4).await;
            assert!(large.is_unique());
            assert_eq!(write(10).await, [7; 10][..]);
        });
    }
}
