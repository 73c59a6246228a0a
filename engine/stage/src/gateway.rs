//! Carries the connection of a client to its broker, one request at a time.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use futures_util::future::{Either, select};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tribunal_engine::driver::real::{Socket, TcpNetwork};
use tribunal_engine::driver::{Interception, Network as _, refuse};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::NodeId;
use tribunal_engine::message::{ApiKey, MetadataBroker, Request, Response};
use tribunal_engine::wire::{self, RequestHeader};
use tribunal_security::server::{Acceptor, LOGIN_TIME_MAX};

use crate::requests::ActiveRule;
use crate::stage::{LOOPBACK, Shared, TICK};
use crate::witness::Witness;
use crate::{Party, Treatment, sleep, within};

const READ_BYTES: usize = 64 << 10;
/// So much is read ahead of the request that is being served.
const AHEAD_BYTES: usize = 4 << 20;
/// More than a broker takes in a response without its rack, and too few for a record with an address.
const ENDPOINT_BYTES: usize = 28;

/// One set of ports, with one for each broker.
pub(crate) struct ClientPorts {
    /// `None` for the clients of the stage itself, which get no faults and are not observed.
    pub(crate) client: Option<usize>,
    /// By the port of the broker itself.
    pub(crate) ports: BTreeMap<u16, u16>,
    pub(crate) tls: Option<Acceptor>,
}

impl ClientPorts {
    /// Every response has an address as the host and then the port, so no other byte of it needs to be understood.
    fn readdress(&self, bytes: &mut [u8]) {
        let (host, mut at) = (LOOPBACK.as_bytes(), 0);
        while let Some(found) = bytes[at..].windows(host.len()).position(|window| window == host) {
            at += found + host.len();
            if let Some([0, 0, high, low]) = bytes.get_mut(at..at + 4)
                && let Some(port) = self.ports.get(&u16::from_be_bytes([*high, *low]))
            {
                [*high, *low] = port.to_be_bytes();
            }
        }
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

/// The client's end. It is also read while a request is served, to notice at once that the client is gone.
struct Near<'s> {
    shared: &'s Shared,
    stream: Socket,
    received: BytesMut,
    closed: Rc<Cell<Option<Duration>>>,
}

impl Near<'_> {
    async fn read(&mut self) {
        self.received.reserve(READ_BYTES);
        if !matches!(self.stream.read_buf(&mut self.received).await, Ok(1..)) {
            self.closed.set(Some(self.shared.now()));
        }
    }

    async fn write(&mut self, frame: &[u8]) -> Option<()> {
        self.stream.write_all(frame).await.and(self.stream.flush().await).ok()
    }

    async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        while self.closed.get().is_none() && self.received.len() < AHEAD_BYTES {
            if let Either::Left((done, _)) = select(work.as_mut(), pin!(self.read())).await {
                return done;
            }
        }
        work.await
    }

    /// Requests that came before the client closed its connection are still served, as by a broker.
    async fn next_request(&mut self, far: &TcpStream) -> Option<Bytes> {
        loop {
            match wire::split_frame(&mut self.received, wire::FRAME_BYTES_MAX).ok()? {
                Some(frame) => return Some(frame),
                None if self.closed.get().is_some() => return None,
                None => {}
            }
            if let Either::Left(_) = select(pin!(far.peek(&mut [0])), pin!(self.read())).await {
                return None;
            }
        }
    }
}

struct Connection<'s> {
    near: Near<'s>,
    far: TcpStream,
    door: &'s ClientPorts,
    broker: NodeId,
    witness: Option<Witness<'s>>,
}

pub(crate) async fn serve(shared: &Shared, stream: TcpStream, door: &ClientPorts, broker: NodeId, port: u16) {
    let Some(far) = shared.connect(broker, port).await else { return };
    let stream = match &door.tls {
        Some(tls) => match within(LOGIN_TIME_MAX, TcpNetwork::accept_encrypted(Socket::Plain(stream), tls))
            .await
        {
            Some(Ok((stream, _))) => stream,
            Some(Err(error)) if error.kind() == std::io::ErrorKind::InvalidData => {
                return tracing::warn!("broker-{broker}: the TLS handshake of a client has failed: {error}");
            }
            _ => return,
        },
        None => Socket::Plain(stream),
    };
    let near = Near { shared, stream, received: BytesMut::new(), closed: Rc::default() };
    let witness = door.client.map(|client| Witness {
        shared,
        client,
        closed: Rc::clone(&near.closed),
        positions: BTreeMap::new(),
    });
    let count = |change: i64| {
        let mut state = shared.state.borrow_mut();
        let open = state.connections.entry(broker).or_default();
        *open = open.saturating_add_signed(change * i64::from(door.client.is_some()));
    };
    count(1);
    let mut connection = Connection { near, far, door, broker, witness };
    while connection.serve_request().await.is_some() {}
    connection.near.closed.update(|closed| closed.or(Some(shared.now())));
    count(-1);
}

async fn until_over(active: &ActiveRule) {
    while !active.is_over.get() {
        sleep(TICK).await;
    }
}

impl Connection<'_> {
    /// `None` closes the connection.
    async fn serve_request(&mut self) -> Option<()> {
        let frame = self.near.next_request(&self.far).await?;
        self.travel(true).await;
        // The broker decides what becomes of a request that cannot be decoded.
        let Ok((header, request)) = wire::decode_request(frame.clone()) else {
            let response = self.ask(&frame).await?;
            return self.respond(&framed(&response)).await;
        };
        self.witness.iter_mut().for_each(|witness| witness.request(&request));
        let (interception, dropping) = self.intercept(&request).await;
        let mut body = Bytes::new();
        let response = match interception {
            Some(Interception::Respond(response)) => *response?,
            _ if matches!(&request, Request::Produce(produce) if produce.acks == 0) => {
                return self.far.write_all(&framed(&frame)).await.ok();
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
        let frame = self.encoded(&header, &response, &body);
        // A client that is gone may have sent more.
        _ = self.near.write(&frame).await;
        Some(())
    }

    /// `body` is the response as the broker has encoded it, unless it is empty.
    fn encoded(&self, header: &RequestHeader, response: &Response, body: &[u8]) -> BytesMut {
        let mut frame = framed(body);
        if body.is_empty() {
            frame.clear();
            wire::encode_response(header.key, header.version, header.correlation, response, &mut frame);
        }
        let tail = match response {
            // Its addresses come last, and its records must not change.
            Response::Fetch(fetch) => {
                let size =
                    |broker: &MetadataBroker| ENDPOINT_BYTES + broker.rack.as_ref().map_or(0, String::len);
                fetch.node_endpoints.iter().map(size).sum()
            }
            Response::Metadata(_)
            | Response::FindCoordinator(_)
            | Response::DescribeCluster(_)
            | Response::Produce(_) => frame.len(),
            _ => 0,
        };
        let from = frame.len().saturating_sub(tail);
        self.door.readdress(&mut frame[from..]);
        frame
    }

    /// Waits out a delay. Returns what takes the place of the normal handling, and the fault that drops the response.
    async fn intercept(&mut self, request: &Request) -> (Option<Interception>, Option<Rc<ActiveRule>>) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_ports_of_brokers_are_replaced() {
        let address = |port: u32| [LOOPBACK.as_bytes(), &port.to_be_bytes()].concat();
        let mut bytes = [address(40_001), address(40_002), address(7), LOOPBACK.into()].concat();
        ClientPorts { client: None, tls: None, ports: BTreeMap::from([(40_001, 9092), (40_002, 40_001)]) }
            .readdress(&mut bytes);
        assert_eq!(bytes, [address(9092), address(40_001), address(7), LOOPBACK.into()].concat());
    }
}
