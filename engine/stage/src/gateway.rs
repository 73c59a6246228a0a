//! Carries the connection of a client to its broker, one request at a time.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::pin::pin;
use std::rc::Rc;

use bytes::{BufMut as _, Bytes, BytesMut};
use futures_util::future::{Either, select};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tribunal_engine::driver::real::{Socket, TcpNetwork};
use tribunal_engine::driver::{Interception, Network as _, refuse};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{Endpoint, NodeId};
use tribunal_engine::message::{ApiKey, MetadataBroker, Request, Response};
use tribunal_engine::wire::{self, RequestHeader};
use tribunal_security::server::{Acceptor, LOGIN_TIME_MAX};

use crate::clients::printable;
use crate::held::Hits;
use crate::logins::{self, Login, Logins};
use crate::near::Near;
use crate::requests::ActiveRule;
use crate::stage::{Shared, TICK};
use crate::witness::Witness;
use crate::{Mismatch, Party, Treatment, sleep, within};

/// The first byte of TLS. A request that began with it would be too large.
const TLS_HANDSHAKE: u8 = 0x16;

/// One set of ports, with one for each broker.
pub(crate) struct ClientPorts {
    /// `None` for the clients of the stage itself, which get no faults and are not observed.
    pub(crate) client: Option<usize>,
    /// What clients are told, by the port of the broker itself.
    pub(crate) endpoints: BTreeMap<u16, Endpoint>,
    /// That of secured brokers, which clients must use.
    pub(crate) tls: Option<Acceptor>,
    pub(crate) logins: Option<Rc<Logins>>,
}

impl ClientPorts {
    /// Replaces the addresses of brokers, and returns whether there were any.
    fn readdress(&self, response: &mut Response) -> bool {
        fn of(brokers: &mut [MetadataBroker]) -> impl Iterator<Item = &mut Endpoint> {
            brokers.iter_mut().map(|broker| &mut broker.endpoint)
        }
        let named: Vec<&mut Endpoint> = match response {
            Response::Fetch(fetch) => of(&mut fetch.node_endpoints).collect(),
            Response::Produce(produced) => of(&mut produced.node_endpoints).collect(),
            Response::Metadata(metadata) => of(&mut metadata.brokers).collect(),
            Response::DescribeCluster(cluster) => {
                of(&mut cluster.brokers).chain(of(&mut cluster.fenced_brokers)).collect()
            }
            Response::FindCoordinator(found) => {
                found.coordinators.iter_mut().filter_map(|one| Some(&mut one.node.as_mut()?.1)).collect()
            }
            _ => Vec::new(),
        };
        let replace =
            |endpoint: &mut Endpoint| self.endpoints.get(&endpoint.port).map(|own| endpoint.clone_from(own));
        named.into_iter().filter_map(replace).count() > 0
    }

    /// Does the TLS handshake, if there is one.
    async fn open(
        &self,
        shared: &Shared,
        stream: TcpStream,
        far: &TcpStream,
        broker: NodeId,
    ) -> Option<Socket> {
        let mut first = [0];
        if let Either::Left(_) = select(pin!(far.peek(&mut [0])), pin!(stream.peek(&mut first))).await {
            return None;
        }
        let tls = match (&self.tls, &self.logins) {
            (Some(tls), _) => tls,
            _ if first != [TLS_HANDSHAKE] => return Some(Socket::Plain(stream)),
            (_, Some(logins)) => &logins.tls,
            _ => {
                shared.mismatch(self.client, Mismatch::Tls);
                return None;
            }
        };
        let error =
            match within(LOGIN_TIME_MAX, TcpNetwork::accept_encrypted(Socket::Plain(stream), tls)).await? {
                Ok((stream, _)) => return Some(stream),
                Err(error) => error,
            };
        // Otherwise the client has gone away, and may have been killed.
        if error.kind() == ErrorKind::InvalidData {
            tracing::warn!("broker-{broker}: the TLS handshake of a client has failed: {error}");
            shared.mismatch(self.client, Mismatch::Distrust(printable(&error.to_string())));
        }
        None
    }
}

async fn read_frame(stream: &mut TcpStream) -> Option<Bytes> {
    let mut frame = vec![0; usize::try_from(stream.read_i32().await.ok()?).ok()?];
    stream.read_exact(&mut frame).await.ok()?;
    Some(frame.into())
}

fn framed(body: &[u8]) -> BytesMut {
    let mut frame = BytesMut::with_capacity(body.len() + 4);
    frame.put_u32(u32::try_from(body.len()).unwrap_or(u32::MAX));
    frame.put_slice(body);
    frame
}

struct Connection<'s> {
    near: Near<'s>,
    far: TcpStream,
    door: &'s ClientPorts,
    broker: NodeId,
    witness: Option<Witness<'s>>,
    login: Login<'s>,
    /// After version 0 of SaslHandshake, the messages of a login have no header. The gateway turns them into requests.
    is_bare: bool,
    has_logged_in: &'s Cell<bool>,
}

pub(crate) async fn serve(shared: &Shared, stream: TcpStream, door: &ClientPorts, broker: NodeId, port: u16) {
    let opened = shared.now();
    let Some(far) = shared.connect(broker, port).await else { return };
    let count = |change: i64| {
        let mut state = shared.state.borrow_mut();
        let open = state.connections.entry(broker).or_default();
        *open = open.saturating_add_signed(change * i64::from(door.client.is_some()));
    };
    count(1);
    if let Some(stream) = door.open(shared, stream, &far, broker).await {
        let (near, has_logged_in) = (Near::new(shared, door.client, stream, opened), &Cell::new(false));
        let witness = door.client.map(|client| Witness::new(&near, client));
        Connection { near, far, door, broker, witness, login: Login::Idle, is_bare: false, has_logged_in }
            .serve()
            .await;
    }
    count(-1);
}

async fn until_over(active: &ActiveRule) {
    while !active.is_over.get() {
        sleep(TICK).await;
    }
}

impl Connection<'_> {
    async fn serve(mut self) {
        let (shared, has_logged_in) = (self.near.shared, self.has_logged_in);
        let expired =
            shared.expiries.until(|| has_logged_in.get() && shared.expiries.hits(&(), &Hits::default()));
        select(pin!(expired), pin!(async { while self.serve_request().await.is_some() {} })).await;
        self.near.closed.update(|closed| closed.or(Some(shared.now())));
        // No response comes to the write that was being served, or to those behind it.
        let Some(witness) = &self.witness else { return };
        witness.wrote(|_| None);
        while let Ok(Some((frame, arrived))) = self.near.take_request() {
            if let Ok((_, Request::Produce(produce))) = wire::decode_request(frame) {
                witness.writes(&produce, arrived);
                witness.wrote(|_| None);
            }
        }
    }

    /// `None` closes the connection.
    async fn serve_request(&mut self) -> Option<()> {
        let (frame, arrived) = self.near.next_request(&self.far).await?;
        let was_bare = self.is_bare;
        let frame = logins::with_header(frame, &mut self.is_bare);
        let decoded = wire::decode_request(frame.clone());
        if let (Some(witness), Ok((_, Request::Produce(produce)))) = (&self.witness, &decoded) {
            witness.writes(produce, arrived);
        }
        self.travel(true).await;
        if frame.starts_with(&ApiKey::SaslHandshake.code().to_be_bytes())
            && self.door.tls.is_none()
            && self.door.logins.is_none()
        {
            self.near.shared.mismatch(self.door.client, Mismatch::Sasl);
        }
        // The broker decides what becomes of a request that cannot be decoded.
        let Ok((header, request)) = decoded else {
            let response = self.ask(&frame).await?;
            return self.respond(&framed(&response)).await;
        };
        self.witness.iter_mut().for_each(|witness| witness.request(&request));
        let (interception, dropping) = self.intercept(&request).await;
        let mut body = Bytes::new();
        let response = match interception {
            Some(Interception::Respond(response)) => *response?,
            _ if matches!(&request, Request::Produce(produce) if produce.acks == 0) => {
                self.far.write_all(&framed(&frame)).await.ok()?;
                self.witness.iter().for_each(|witness| witness.wrote(|_| Some(ErrorCode::None)));
                return Some(());
            }
            interception => {
                body = self.ask(&frame).await?;
                let Ok((_, mut response)) = wire::decode_response(header.key, header.version, body.clone())
                else {
                    return self.respond(&framed(&body)).await;
                };
                if let Some(Interception::Amend(amend)) = interception {
                    amend(&mut response);
                    body.clear();
                }
                response
            }
        };
        if let Some(active) = dropping {
            let closed = Rc::clone(&self.near.closed);
            while !active.is_over.get() && closed.get().is_none() {
                self.near.during(sleep(TICK)).await;
            }
            return None;
        }
        self.travel(false).await;
        if self.near.closed.get().is_none() || header.key != ApiKey::Fetch {
            self.witness.iter().for_each(|witness| witness.response(&request, &response));
        }
        let login = logins::outcome(&response).filter(|_| self.door.client.is_some());
        if login == Some(true) {
            self.has_logged_in.set(true);
            self.near.shared.observe(self.door.client, |own| own.has_logged_in = true);
        }
        self.is_bare &= logins::outcome(&response).is_none();
        let frame = match response {
            Response::SaslAuthenticate(last) if was_bare && last.error.is_error() => return None,
            Response::SaslAuthenticate(next) if was_bare => framed(&next.message),
            response => self.encoded(&header, response, &body),
        };
        // A client that is gone may have sent more.
        _ = self.near.write(&frame).await;
        (login != Some(false)).then_some(())
    }

    /// `body` is the response as the broker has encoded it, unless it is empty.
    fn encoded(&self, header: &RequestHeader, mut response: Response, body: &[u8]) -> BytesMut {
        if !self.door.readdress(&mut response) && !body.is_empty() {
            return framed(body);
        }
        let mut frame = BytesMut::new();
        wire::encode_response(header.key, header.version, header.correlation, &response, &mut frame);
        frame
    }

    /// The response to a request of a login, unless the broker gives it.
    fn log_in(&mut self, request: &Request) -> Option<Response> {
        let (shared, client) = (self.near.shared, self.door.client?);
        if matches!(request, Request::SaslAuthenticate(_)) && shared.expiries.hits(&(), &Hits::default()) {
            return Some(logins::refusal("the credentials have expired"));
        }
        let (response, mismatch) = self.door.logins.as_ref()?.respond(&mut self.login, request)?;
        mismatch.into_iter().for_each(|mismatch| shared.mismatch(Some(client), mismatch));
        Some(response)
    }

    /// Waits out a delay. Returns what takes the place of the normal handling, and the fault that drops the response.
    async fn intercept(&mut self, request: &Request) -> (Option<Interception>, Option<Rc<ActiveRule>>) {
        if let Some(response) = self.log_in(request) {
            return (Some(Interception::Respond(Some(Box::new(response)))), None);
        }
        let (shared, Some(witness)) = (self.near.shared, &self.witness) else { return (None, None) };
        if let Request::Heartbeat(beat) = request
            && shared.must_rejoin.borrow_mut().remove(&beat.member_id)
        {
            return (Some(refuse(request, ErrorCode::RebalanceInProgress, None)), None);
        }
        let Some((active, topic)) =
            shared.rule_for(witness.client, self.broker, request, &witness.topics(request))
        else {
            return (None, None);
        };
        match &active.rule.treatment {
            Treatment::Refuse(errors) => {
                let id = shared
                    .state
                    .borrow()
                    .topic_names
                    .iter()
                    .find(|(_, name)| Some(*name) == topic.as_ref())
                    .map(|(id, _)| *id);
                let error = errors.iter().find(|(key, _)| *key == request.key());
                if matches!(request, Request::Produce(produce) if produce.acks == 0) {
                    error.iter().for_each(|(_, error)| witness.wrote(|_| Some(*error)));
                }
                (error.map(|(_, error)| refuse(request, *error, topic.map(|name| (name, id)))), None)
            }
            Treatment::Delay(by) => {
                self.near.during(within(by(), until_over(&active))).await;
                (None, None)
            }
            Treatment::DropResponse => (None, Some(active)),
        }
    }

    async fn travel(&mut self, is_request: bool) {
        if let Some(client) = self.door.client {
            let (shared, near, far) = (self.near.shared, Party::Client(client), Party::Node(self.broker));
            let (from, to) = if is_request { (near, far) } else { (far, near) };
            self.near.during(shared.travel(from, to)).await;
        }
    }

    async fn ask(&mut self, request: &[u8]) -> Option<Bytes> {
        let far = &mut self.far;
        let exchange = async {
            far.write_all(&framed(request)).await.ok()?;
            read_frame(far).await
        };
        self.near.during(exchange).await
    }

    async fn respond(&mut self, frame: &[u8]) -> Option<()> {
        self.travel(false).await;
        self.near.write(frame).await
    }
}
