//! turmoil-net's TCP between hosts: a pair of its sockets for each connection.
//!
//! What a process writes goes into its socket, leaves turmoil-net as a segment, travels over our link, and waits in the peer's socket until
//! that is read. turmoil-net acknowledges it and offers a window. A sender writes into its socket only what that window allows, so each write
//! is one segment. Connections are opened and closed in `ends`, as on the direct network: the sockets here exist only to carry the bytes.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use bytes::BytesMut;
use futures_util::FutureExt as _;
use turmoil_net::shim::tokio::net::{TcpListener, TcpStream};
use turmoil_net::{Packet, TcpFlags, TcpSegment, Transport};

use super::host::HostId;
use super::stack::{Stacks, WINDOW_MAX, carrier_address};

/// Where the stacks accept these sockets.
const PORT: u16 = 1;

/// One socket of turmoil-net.
pub(crate) struct TcpSocket {
    host: HostId,
    local: SocketAddr,
    peer: SocketAddr,
    /// `None` once it is closed.
    stream: RefCell<Option<TcpStream>>,
    /// The peer's acknowledgments that are on their way to it.
    acknowledgments: RefCell<VecDeque<Packet>>,
    /// The sequence number of the next byte that it sends, and how many it has sent.
    next: Cell<(u32, u64)>,
    /// Bytes that it has received and that are not read.
    unread: Cell<usize>,
}

impl TcpSocket {
    pub(crate) fn is_open(&self) -> bool {
        self.stream.borrow().is_some()
    }

    pub(crate) fn unread(&self) -> usize {
        self.unread.get()
    }

    /// A packet from its peer.
    fn packet(&self, flags: TcpFlags, ack: u32) -> Packet {
        let (src_port, dst_port) = (self.peer.port(), self.local.port());
        let segment = TcpSegment {
            src_port,
            dst_port,
            seq: 0,
            ack,
            flags,
            window: u16::MAX,
            payload: bytes::Bytes::new(),
        };
        Packet { src: self.peer.ip(), dst: self.local.ip(), ttl: 64, payload: Transport::Tcp(segment) }
    }
}

/// The sockets of one direction of a connection.
pub(crate) struct TcpPath {
    pub(crate) sender: Rc<TcpSocket>,
    pub(crate) receiver: Rc<TcpSocket>,
}

/// A socket's own address and its peer's.
type Addresses = (SocketAddr, SocketAddr);

/// All sockets that carry bytes between hosts.
#[derive(Default)]
pub(crate) struct Tcp {
    listeners: RefCell<BTreeMap<HostId, TcpListener>>,
    sockets: RefCell<BTreeMap<u64, Rc<TcpSocket>>>,
    /// Whether a stack has emitted an acknowledgment that is not collected yet.
    has_acknowledgments: Cell<bool>,
}

impl Tcp {
    /// Connects two hosts without any time passing. Answers with the socket of each.
    pub(crate) fn open(&self, stacks: &Stacks, hosts: [HostId; 2]) -> [Rc<TcpSocket>; 2] {
        // Servers are added first, so few hosts need a listener.
        let (server, client) = (hosts[0].min(hosts[1]), hosts[0].max(hosts[1]));
        let address = SocketAddr::new(carrier_address(server), PORT);
        let context = &mut Context::from_waker(Waker::noop());
        let mut listeners = self.listeners.borrow_mut();
        let listener = listeners.entry(server).or_insert_with(|| {
            stacks
                .within(server, || TcpListener::bind(address).now_or_never())
                .and_then(Result::ok)
                .expect("a free port")
        });
        let mut connect = loop {
            let mut connect = Box::pin(TcpStream::connect(address));
            assert!(stacks.within(client, || connect.as_mut().poll(context)).is_pending(), "a free port");
            let syn = self.collect(stacks).expect("the first packet of the handshake");
            // The server may still have the socket of an earlier connection from this port.
            if !self
                .sockets
                .borrow()
                .contains_key(&key((address, SocketAddr::new(syn.src, segment(&syn).src_port))))
            {
                stacks.deliver(syn);
                break connect;
            }
            stacks.within(client, || drop(connect));
        };
        // SYN-ACK and ACK. The last one has the first sequence number of each side.
        let mut numbers = (0, 0);
        for _ in 0..2 {
            let packet = self.collect(stacks).expect("the next packet of the handshake");
            numbers = (segment(&packet).ack, segment(&packet).seq);
            stacks.deliver(packet);
        }
        let connected = stacks.within(client, || connect.as_mut().poll(context));
        let accepted = stacks.within(server, || listener.poll_accept(context));
        let (Poll::Ready(Ok(connected)), Poll::Ready(Ok((accepted, caller)))) = (connected, accepted) else {
            unreachable!("the handshake is complete")
        };
        let mut sockets = [
            self.add(server, (address, caller), accepted, numbers.0),
            self.add(client, (caller, address), connected, numbers.1),
        ];
        if hosts[0] != server {
            sockets.reverse();
        }
        sockets
    }

    fn add(&self, host: HostId, (local, peer): Addresses, stream: TcpStream, first: u32) -> Rc<TcpSocket> {
        let socket = Rc::new(TcpSocket {
            host,
            local,
            peer,
            stream: RefCell::new(Some(stream)),
            acknowledgments: RefCell::default(),
            next: Cell::new((first, 0)),
            unread: Cell::new(0),
        });
        self.sockets.borrow_mut().insert(key((local, peer)), Rc::clone(&socket));
        socket
    }

    /// Takes what the stacks have emitted. Acknowledgments go to the sockets that they are for; at most one other packet is returned.
    fn collect(&self, stacks: &Stacks) -> Option<Packet> {
        self.has_acknowledgments.set(false);
        let mut other = None;
        stacks.take_carried(|packet| {
            #[cfg(feature = "tap")]
            tap::see(&packet);
            let TcpSegment { src_port, dst_port, flags, ref payload, .. } = *segment(&packet);
            let to = key((SocketAddr::new(packet.dst, dst_port), SocketAddr::new(packet.src, src_port)));
            let sockets = self.sockets.borrow();
            match sockets.get(&to) {
                Some(socket) if payload.is_empty() && !flags.syn => {
                    socket.acknowledgments.borrow_mut().push_back(packet);
                }
                _ if payload.is_empty() && !flags.syn && sockets.contains_key(&reversed(to)) => {}
                _ => assert!(other.replace(packet).is_none(), "one packet for each write"),
            }
        });
        other
    }

    fn collect_acknowledgments(&self, stacks: &Stacks) {
        if self.has_acknowledgments.get() {
            assert!(self.collect(stacks).is_none(), "nothing was written");
        }
    }

    /// Writes bytes that the window allows, and answers with the segment that carries them.
    pub(crate) fn send(&self, stacks: &Stacks, socket: &TcpSocket, bytes: &[u8]) -> Packet {
        let stream = socket.stream.borrow();
        let written = stacks.within(socket.host, || stream.as_ref()?.try_write(bytes).ok());
        let mut packet = self.collect(stacks).expect("the window is open");
        let Transport::Tcp(segment) = &mut packet.payload else { unreachable!("there are only TCP sockets") };
        assert!(
            written == Some(bytes.len()) && segment.payload.len() == bytes.len(),
            "one segment for each write"
        );
        // turmoil-net takes the window of an outdated acknowledgment for the current one, and data may arrive later than acknowledgments.
        segment.flags.ack = false;
        let length = u32::try_from(bytes.len()).expect("at most one window");
        socket.next.update(|(_, sent)| (segment.seq.wrapping_add(length), sent + u64::from(length)));
        packet
    }

    /// Gives a socket a segment. It acknowledges each one.
    pub(crate) fn deliver(&self, stacks: &Stacks, socket: &TcpSocket, packet: Packet) {
        socket.unread.update(|unread| unread + segment(&packet).payload.len());
        self.has_acknowledgments.set(true);
        stacks.deliver(packet);
    }

    /// Reads all that a socket has into the empty `buffer`. True if the socket announces its new room, which it does after a large read.
    pub(crate) fn read(&self, stacks: &Stacks, socket: &TcpSocket, buffer: &mut BytesMut) -> bool {
        buffer.resize(socket.unread.take(), 0);
        let stream = socket.stream.borrow();
        let read = stacks.within(socket.host, || stream.as_ref()?.try_read(buffer).ok());
        assert_eq!(read, Some(buffer.len()), "the socket has every byte that was delivered");
        let announces = buffer.len() >= WINDOW_MAX;
        self.has_acknowledgments.update(|has| has || announces);
        announces
    }

    /// Gives a socket its next acknowledgment. Answers how many bytes that acknowledges in all, and the window that it offers.
    pub(crate) fn hear(&self, stacks: &Stacks, socket: &TcpSocket) -> (u64, u64) {
        if socket.acknowledgments.borrow().is_empty() {
            self.collect_acknowledgments(stacks);
        }
        let packet = socket.acknowledgments.borrow_mut().pop_front().expect("the receiver has sent it");
        let (TcpSegment { ack, window, .. }, (next, sent)) = (segment(&packet), socket.next.get());
        let heard = (sent - u64::from(next.wrapping_sub(*ack)), u64::from(*window));
        stacks.deliver(packet);
        heard
    }

    /// Lets a socket send one more window, whatever its peer has said.
    pub(crate) fn force(&self, stacks: &Stacks, socket: &TcpSocket) {
        stacks.deliver(socket.packet(TcpFlags { ack: true, ..TcpFlags::default() }, socket.next.get().0));
    }

    /// Removes a socket from its stack without a packet to its peer.
    pub(crate) fn close(&self, stacks: &Stacks, socket: &TcpSocket) {
        let Some(stream) = socket.stream.take() else { return };
        self.collect_acknowledgments(stacks);
        self.sockets.borrow_mut().remove(&key((socket.local, socket.peer)));
        socket.acknowledgments.take();
        socket.unread.set(0);
        stacks.deliver(socket.packet(TcpFlags { rst: true, ..TcpFlags::default() }, 0));
        stacks.within(socket.host, || drop(stream));
    }

    /// Removes the sockets of a host.
    pub(crate) fn close_all_of(&self, stacks: &Stacks, host: HostId) {
        let own: Vec<_> =
            self.sockets.borrow().values().filter(|socket| socket.host == host).cloned().collect();
        own.iter().for_each(|socket| self.close(stacks, socket));
    }

    /// The stacks are about to go, and with them the sockets that these handles name.
    pub(crate) fn stop(&self) {
        self.sockets.take().into_values().for_each(|socket| std::mem::forget(socket.stream.take()));
        self.listeners.take().into_values().for_each(std::mem::forget);
    }
}

/// What a packet of these sockets carries.
pub(crate) fn segment(packet: &Packet) -> &TcpSegment {
    let Transport::Tcp(segment) = &packet.payload else { unreachable!("there are only TCP sockets") };
    segment
}

/// Both addresses in one word. The last two bytes of an IP address tell hosts apart.
fn key((local, peer): Addresses) -> u64 {
    let half = |address: SocketAddr| match address.ip() {
        IpAddr::V4(ip) => u64::from(ip.to_bits() & 0xffff) << 16 | u64::from(address.port()),
        IpAddr::V6(_) => unreachable!("hosts have IPv4 addresses"),
    };
    half(local) << 32 | half(peer)
}

fn reversed(key: u64) -> u64 {
    key.rotate_left(32)
}

/// Lets a test see the packets that turmoil-net emits.
#[cfg(feature = "tap")]
#[expect(clippy::disallowed_methods, reason = "it only listens")]
pub mod tap {
    use super::{Addresses, BTreeMap, Packet, RefCell, SocketAddr, TcpSegment, segment};

    thread_local! {
        static SEEN: RefCell<Option<Vec<Packet>>> = const { RefCell::new(None) };
    }

    pub(crate) fn see(packet: &Packet) {
        SEEN.with_borrow_mut(|seen| seen.iter_mut().for_each(|seen| seen.push(packet.clone())));
    }

    /// What `work` gives, and the segments of each direction of each connection.
    pub fn during<T>(work: impl FnOnce() -> T) -> (T, BTreeMap<Addresses, Vec<TcpSegment>>) {
        SEEN.set(Some(Vec::new()));
        let (result, mut flows) = (work(), BTreeMap::<_, Vec<_>>::new());
        for packet in SEEN.take().unwrap_or_default() {
            let TcpSegment { src_port, dst_port, .. } = *segment(&packet);
            let addresses = (SocketAddr::new(packet.src, src_port), SocketAddr::new(packet.dst, dst_port));
            flows.entry(addresses).or_default().push(segment(&packet).clone());
        }
        (result, flows)
    }
}
