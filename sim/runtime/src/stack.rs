//! turmoil-net's socket stacks. They listen, answer or refuse a handshake, keep a connection until it is accepted, reset one that
//! nobody knows, and carry those of a host with itself: without latency and without faults. On the turmoil network they also have the
//! sockets of `tcp`, at addresses of their own.
//!
//! To learn what one socket has to send, turmoil-net looks at every socket of every stack. So on the direct network there are few stacks,
//! and they keep few sockets. The stacks know no time. Their retransmission counts looks, and is switched off.

#![expect(clippy::disallowed_methods, reason = "a run resets the flag when it ends")]

use std::cell::{Cell, RefCell};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use tokio::io::{AsyncRead, ReadBuf};
use turmoil_net::shim::tokio::net::TcpStream;
use turmoil_net::{EnterGuard, KernelConfig, Net, Packet, TcpFlags, TcpSegment, Transport};

use super::ends::Heard;
use super::flow::{PAYLOAD_MAX, Socket};
use super::host::HostId;
use super::signal::{Kind, Signal};
use super::window::SEND_BUFFER_BYTES;

/// On the direct network so many hosts have a stack of their own, which is enough for the brokers and controllers of any scenario. Further hosts share one.
pub(crate) const OWN_STACKS: usize = 128;
/// The largest window that turmoil-net offers: it has no window scaling.
pub(crate) const WINDOW_MAX: usize = u16::MAX as usize;
/// Room in a receiver's socket. A stack announces new room only after a read of half of it, so the window must not shrink before that.
const RECEIVE_BUFFER_BYTES: usize = 2 * WINDOW_MAX;
const IP_AND_TCP_HEADER_BYTES: u32 = 40;
/// Connections waiting for their `accept`. No listener is to refuse for this reason.
const BACKLOG: usize = 1 << 16;
/// The addresses of hosts in their own stacks.
const NEAR: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
/// The addresses of hosts as others see them. No stack has one of these, so hosts that share a stack talk over the network, too.
const FAR: Ipv4Addr = Ipv4Addr::new(11, 0, 0, 1);
/// Where a host of the shared stack calls itself from. A stack takes its first address for that, which must not be another host's.
const SHARED: IpAddr = IpAddr::V4(Ipv4Addr::new(12, 0, 0, 1));
/// The addresses between which `tcp` carries bytes.
const CARRIER: Ipv4Addr = Ipv4Addr::new(13, 0, 0, 0);

thread_local! {
    /// Whether a simulation has its stacks on this thread. turmoil-net refuses a second one, too, but does not say what to do.
    static IS_RUNNING: Cell<bool> = const { Cell::new(false) };
}

/// The stacks of one simulation.
#[derive(Default)]
pub(crate) struct Stacks {
    hosts: Cell<usize>,
    /// Whether they carry the bytes between hosts.
    carries: Cell<bool>,
    /// What they have emitted and nobody has taken.
    emitted: RefCell<Vec<Packet>>,
    running: RefCell<Option<(EnterGuard, Vec<turmoil_net::HostId>)>>,
    /// Whether the simulation is over; sockets that outlive it are not closed.
    is_over: Cell<bool>,
    /// Whether a stack may have something to send.
    has_news: Cell<bool>,
    /// What the stacks read into. They clear all the room they are given unless it was written before, even if nothing has arrived.
    cleared: RefCell<Vec<u8>>,
}

impl Stacks {
    /// Adds the host that comes next in number.
    pub(crate) fn add_host(&self) {
        assert!(self.running.borrow().is_none(), "hosts are added before the first event of the simulation");
        self.hosts.update(|hosts| hosts + 1);
    }

    /// Gives each host a stack, with an address for `tcp`.
    pub(crate) fn carry_bytes(&self) {
        assert!(
            self.running.borrow().is_none(),
            "the network is chosen before the first event of the simulation"
        );
        self.carries.set(true);
    }

    pub(crate) fn carries(&self) -> bool {
        self.carries.get()
    }

    /// Puts the stacks in place on this thread. After this no host can be added.
    pub(crate) fn start(&self) {
        if !self.is_over() && self.running.borrow().is_none() {
            self.install();
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.is_over.get()
    }

    #[cold]
    fn install(&self) {
        assert!(
            !IS_RUNNING.replace(true),
            "a thread runs one `Simulation` at a time: drop the other one first"
        );
        let config = KernelConfig::default()
            .mtu(PAYLOAD_MAX + IP_AND_TCP_HEADER_BYTES)
            .send_buf_cap(SEND_BUFFER_BYTES)
            .recv_buf_cap(RECEIVE_BUFFER_BYTES)
            .default_backlog(BACKLOG)
            .retx_threshold(u32::MAX);
        let mut net = Net::with_config(config);
        let hosts = (0..self.hosts.get()).map(HostId::from_index);
        let stacks = if self.carries() {
            // A stack calls from its first address.
            hosts.map(|host| net.add_host(vec![carrier_address(host), ip(NEAR, host)])).collect()
        } else {
            let mut addresses = hosts.map(|host| ip(NEAR, host));
            let mut stacks: Vec<_> =
                addresses.by_ref().take(OWN_STACKS).map(|own| net.add_host(own)).collect();
            stacks.push(net.add_host(std::iter::once(SHARED).chain(addresses).collect::<Vec<_>>()));
            stacks
        };
        self.running.replace(Some((net.enter(), stacks)));
    }

    /// Takes the stacks away. Sockets that are left are dead.
    pub(crate) fn stop(&self) {
        self.is_over.set(true);
        if self.running.take().is_some() {
            IS_RUNNING.set(false);
        }
    }

    /// Makes `host` the one whose sockets are meant. Fails if the simulation is over.
    pub(crate) fn enter(&self, host: HostId) -> io::Result<()> {
        self.start();
        let running = self.running.borrow();
        let (guard, stacks) = running.as_ref().ok_or(io::ErrorKind::NotConnected)?;
        guard.set_current(stacks[host.index().min(stacks.len() - 1)]);
        Ok(())
    }

    /// Does something with the sockets of `host` while the simulation runs.
    pub(crate) fn within<T>(&self, host: HostId, work: impl FnOnce() -> T) -> T {
        self.enter(host).expect("the simulation is not over");
        work()
    }

    /// Drops a socket of `host` under that host.
    pub(crate) fn close<T>(&self, host: HostId, socket: T) {
        if self.enter(host).is_ok() {
            self.note_news();
            drop(socket);
        } else {
            // The stack is gone, and with it the socket that this handle named.
            std::mem::forget(socket);
        }
    }

    /// Notes that a stack may have something to send.
    pub(crate) fn note_news(&self) {
        self.has_news.set(true);
    }

    pub(crate) fn has_news(&self) -> bool {
        self.has_news.get()
    }

    /// Delivers what hosts send to themselves, and gives what they have to say to others.
    pub(crate) fn take_news(&self) -> impl Iterator<Item = Signal> + use<> {
        if self.has_news.take() {
            self.emit();
        }
        let mut emitted = self.emitted.borrow_mut();
        let others = emitted.extract_if(.., |packet| !is_carried(packet));
        others.filter_map(|packet| signal_of(&packet)).collect::<Vec<_>>().into_iter()
    }

    /// Hands over what the sockets of `tcp` have to send.
    pub(crate) fn take_carried(&self, take: impl FnMut(Packet)) {
        self.emit();
        self.emitted.borrow_mut().extract_if(.., |packet| is_carried(packet)).for_each(take);
    }

    fn emit(&self) {
        if let Some((guard, _)) = &*self.running.borrow() {
            guard.egress_all(&mut self.emitted.borrow_mut());
        }
    }

    /// Gives a packet to the stack that it is addressed to.
    pub(crate) fn deliver(&self, packet: Packet) {
        if let Some((guard, _)) = &*self.running.borrow() {
            guard.deliver(packet);
        }
    }

    /// Gives a stack what another host has sent.
    pub(crate) fn hear(&self, Signal { from, to, kind }: Signal) {
        let flags = TcpFlags {
            syn: kind.is_opening(),
            fin: matches!(kind, Kind::Fin { .. }),
            rst: kind == Kind::Reset,
            ack: !matches!(kind, Kind::Syn | Kind::Reset | Kind::Stray),
            ..TcpFlags::default()
        };
        // A caller's SYN has the number 0. Its bytes go past the stack, so all that follows has the number 1.
        let seq = u32::from(kind != Kind::Syn);
        let ack = if let Kind::Ack(first) = kind { first.wrapping_add(1) } else { 0 };
        self.deliver_empty(SocketAddr::new(ip(FAR, from.host), from.port), address(to), flags, (seq, ack));
    }

    /// Takes a connection that was just accepted out of its stack, without a word to the peer. Says what has arrived for it meanwhile.
    pub(crate) fn take_out(&self, stream: TcpStream, own: Socket, peer: Socket) -> Heard {
        let heard = match stream.try_read(&mut [0]) {
            Ok(_) => Heard::Fin,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Heard::Open,
            Err(_) => Heard::Reset,
        };
        self.hear(Signal { from: peer, to: own, kind: Kind::Reset });
        drop(stream);
        heard
    }

    /// Resets all connections of a host. One with itself that was closed with a full window would never end, and keep its port.
    pub(crate) fn reset_all_of(&self, host: HostId) {
        let own = ip(NEAR, host);
        for socket in turmoil_net::netstat(own).entries {
            if let Some(peer) = socket.peer.filter(|peer| [socket.local.ip(), peer.ip()].contains(&own)) {
                self.deliver_empty(peer, socket.local, TcpFlags { rst: true, ..TcpFlags::default() }, (0, 0));
                self.note_news();
            }
        }
    }

    /// Reads from a connection of the current host with itself. `taken` counts the bytes that were read since a read last had to wait.
    pub(crate) fn read(
        &self,
        stream: &mut TcpStream,
        taken: &mut usize,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut cleared = self.cleared.borrow_mut();
        if cleared.len() < buffer.remaining() {
            cleared.resize(buffer.remaining(), 0);
        }
        let mut read = ReadBuf::new(&mut cleared[..buffer.remaining()]);
        if Pin::new(&mut *stream).poll_read(context, &mut read)?.is_pending() {
            // After small reads the stack tells nobody of new room, and a sender that had filled the buffer would wait for ever.
            if std::mem::take(taken) >= RECEIVE_BUFFER_BYTES {
                let flags = TcpFlags { ack: true, ..TcpFlags::default() };
                self.deliver_empty(stream.local_addr()?, stream.peer_addr()?, flags, (0, 0));
                self.note_news();
            }
            return Poll::Pending;
        }
        // Only after so large a read does the stack have something to send.
        if read.filled().len() >= RECEIVE_BUFFER_BYTES / 2 {
            self.note_news();
        }
        *taken += read.filled().len();
        buffer.put_slice(read.filled());
        Poll::Ready(Ok(()))
    }

    /// Gives a stack a packet without data, whose window is wide open.
    fn deliver_empty(&self, from: SocketAddr, to: SocketAddr, flags: TcpFlags, (seq, ack): (u32, u32)) {
        let (src_port, dst_port) = (from.port(), to.port());
        let segment =
            TcpSegment { src_port, dst_port, seq, ack, flags, window: u16::MAX, payload: Bytes::new() };
        self.deliver(Packet { src: from.ip(), dst: to.ip(), ttl: 64, payload: Transport::Tcp(segment) });
    }
}

/// The address of a socket in its own stack.
pub(crate) fn address(socket: Socket) -> SocketAddr {
    SocketAddr::new(ip(NEAR, socket.host), socket.port)
}

/// The socket at the address of a peer, if it is on another host.
pub(crate) fn far_socket(peer: SocketAddr) -> Option<Socket> {
    Some(Socket { host: host_at(FAR, peer.ip())?, port: peer.port() })
}

/// The address of a host for `tcp`.
pub(crate) fn carrier_address(host: HostId) -> IpAddr {
    ip(CARRIER, host)
}

fn is_carried(packet: &Packet) -> bool {
    host_at(CARRIER, packet.dst).is_some()
}

fn ip(first: Ipv4Addr, host: HostId) -> IpAddr {
    let number = u32::try_from(host.index()).expect("at most 65536 hosts");
    IpAddr::V4(Ipv4Addr::from_bits(first.to_bits() + number))
}

fn host_at(first: Ipv4Addr, address: IpAddr) -> Option<HostId> {
    let IpAddr::V4(address) = address else { return None };
    let number = u16::try_from(address.to_bits().checked_sub(first.to_bits())?).ok()?;
    Some(HostId::from_index(number.into()))
}

fn signal_of(packet: &Packet) -> Option<Signal> {
    let Transport::Tcp(segment) = &packet.payload else { return None };
    let from = Socket { host: host_at(NEAR, packet.src)?, port: segment.src_port };
    let to = Socket { host: host_at(FAR, packet.dst)?, port: segment.dst_port };
    // A stack neither calls another host nor closes in good order: no process holds such a socket of it.
    let kind = match segment.flags {
        TcpFlags { rst: true, .. } => Kind::Reset,
        TcpFlags { syn: true, .. } => Kind::SynAck(segment.seq),
        _ => Kind::FinAck,
    };
    Some(Signal { from, to, kind })
}
