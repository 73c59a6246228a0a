//! The ends of connections between hosts, from `connect` or `accept` on: their ports, and how far they are opened or closed.
//!
//! An end is found by its two sockets, and those with something to say are on a list. So a packet costs no look at other connections.
//! There is no TIME_WAIT. The bytes are in `flow`; listeners, and connections that nobody has accepted yet, are in `stack`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;
use std::task::{Context, Poll, Waker};

use super::flow::Socket;
use super::host::HostId;
use super::signal::{Kind, Signal};

/// The ports from which a host calls others, one after the other (RFC 6335).
const PORTS: RangeInclusive<u16> = 49_152..=65_535;

/// Names an end: its own socket, and its peer's.
pub(crate) type Pair = (Socket, Socket);

/// What an end knows of its peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Heard {
    /// The listener has not answered yet.
    Nothing,
    Open,
    Fin,
    Reset,
}

/// How far an end has closed its own direction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fin {
    NotAsked,
    Asked,
    Sent,
    Acknowledged,
}

struct End {
    /// Older ends have lower numbers.
    number: u64,
    heard: Heard,
    fin: Fin,
    /// Whether its process has closed it.
    is_dropped: bool,
    /// Waits for the next thing that is heard.
    waiting: Option<Waker>,
}

impl End {
    fn new(number: u64, heard: Heard) -> End {
        End { number, heard, fin: Fin::NotAsked, is_dropped: false, waiting: None }
    }

    fn is_over(&self) -> bool {
        self.heard == Heard::Reset || (self.heard, self.fin) == (Heard::Fin, Fin::Acknowledged)
    }

    /// Takes a signal, and gives the answer.
    fn hear(&mut self, kind: Kind) -> Option<Kind> {
        if self.fin == Fin::Sent && matches!(kind, Kind::FinAck | Kind::Fin { acknowledges_fin: true }) {
            self.fin = Fin::Acknowledged;
        }
        let (heard, answer) = match (self.heard, kind) {
            (_, Kind::Reset) => (Heard::Reset, None),
            (Heard::Nothing, Kind::SynAck(first)) => (Heard::Open, Some(Kind::Ack(first))),
            (Heard::Open, Kind::Fin { .. }) => (Heard::Fin, Some(Kind::FinAck)),
            _ => return None,
        };
        self.heard = heard;
        if let Some(waiting) = self.waiting.take() {
            waiting.wake();
        }
        answer
    }

    fn wait<T>(&mut self, context: &Context<'_>) -> Poll<T> {
        self.waiting = Some(context.waker().clone());
        Poll::Pending
    }
}

/// An end that is still with its listener.
struct Unaccepted {
    number: u64,
    /// What the listener waits for, or has got, to end the handshake.
    ack: Kind,
}

/// All ends of a simulation.
#[derive(Default)]
pub(crate) struct Ends {
    ends: BTreeMap<Pair, End>,
    unaccepted: BTreeMap<Pair, Unaccepted>,
    last_number: u64,
    /// The ports of listeners, and of connections within a host.
    reserved: BTreeSet<Socket>,
    last_ports: BTreeMap<HostId, u16>,
    /// What is to be sent, but for FINs.
    said: Vec<Signal>,
    /// Ends that have a FIN to send, or may be forgotten, by number.
    changed: BTreeMap<u64, Pair>,
}

impl Ends {
    /// Whether the port is reserved, or an end has it.
    fn is_taken(&self, socket: Socket) -> bool {
        self.reserved.contains(&socket)
            || self.pairs_from(socket).next().is_some_and(|(own, _)| own == socket)
    }

    /// Whether nobody may listen on the port. The connections of an earlier listener do not count, as with `SO_REUSEADDR`, but for the
    /// ports from which a host calls.
    pub(crate) fn keeps_listeners_off(&self, socket: Socket) -> bool {
        if PORTS.contains(&socket.port) { self.is_taken(socket) } else { self.reserved.contains(&socket) }
    }

    /// The ends in the order of their own sockets, from `first` on.
    fn pairs_from(&self, first: Socket) -> impl Iterator<Item = Pair> {
        self.ends.range((first, Socket { host: HostId::FIRST, port: 0 })..).map(|(pair, _)| *pair)
    }

    /// Keeps callers off the port of a socket that is in a stack.
    pub(crate) fn reserve(&mut self, socket: Socket) {
        self.reserved.insert(socket);
    }

    pub(crate) fn release(&mut self, socket: Socket) {
        self.reserved.remove(&socket);
    }

    /// The next free port of a host.
    pub(crate) fn next_port(&mut self, host: HostId) -> io::Result<Socket> {
        let last = self.last_ports.get(&host).copied().unwrap_or(*PORTS.end());
        let ports = (last..=*PORTS.end()).skip(1).chain(*PORTS.start()..=last);
        let free = ports.map(|port| Socket { host, port }).find(|socket| !self.is_taken(*socket));
        let free = free.ok_or(io::ErrorKind::AddrInUse)?;
        self.last_ports.insert(host, free.port);
        Ok(free)
    }

    /// Begins a handshake.
    pub(crate) fn connect(&mut self, (from, to): Pair) {
        self.last_number += 1;
        self.ends.insert((from, to), End::new(self.last_number, Heard::Nothing));
        self.said.push(Signal { from, to, kind: Kind::Syn });
    }

    /// Takes over a connection from its listener.
    pub(crate) fn accept(&mut self, pair: Pair, heard: Heard) {
        let Unaccepted { number, .. } = self.unaccepted.remove(&pair).expect("its listener has answered");
        self.ends.insert(pair, End::new(number, heard));
    }

    /// Puts what a stack says in line with what ends say.
    pub(crate) fn pass_on(&mut self, signal: Signal) {
        let pair = (signal.from, signal.to);
        if let Kind::SynAck(first) = signal.kind {
            self.last_number += 1;
            self.unaccepted.insert(pair, Unaccepted { number: self.last_number, ack: Kind::Ack(first) });
        } else if signal.kind == Kind::Reset {
            self.unaccepted.remove(&pair);
        }
        self.said.push(signal);
    }

    /// What ends the handshake of a connection that is still with its listener.
    pub(crate) fn ack_for(&self, pair: Pair) -> Option<Kind> {
        Some(self.unaccepted.get(&pair)?.ack)
    }

    /// Resets all ends of a host, without a word to their peers.
    pub(crate) fn reset_all_of(&mut self, host: HostId) {
        let pairs = self.pairs_from(Socket { host, port: 0 }).take_while(|(own, _)| own.host == host);
        for (to, from) in pairs.collect::<Vec<_>>() {
            self.hear(Signal { from, to, kind: Kind::Reset });
        }
    }

    /// Gives a signal to its end; false if there is none.
    pub(crate) fn hear(&mut self, signal: Signal) -> bool {
        let pair = (signal.to, signal.from);
        let Some(end) = self.ends.get_mut(&pair) else { return false };
        self.said.extend(end.hear(signal.kind).map(|kind| signal.answer(kind)));
        if end.is_dropped && end.is_over() {
            // Until the next news it still takes what arrives in the same instant, and that draws no reset.
            self.changed.insert(end.number, pair);
        }
        true
    }

    /// Waits for the end of the handshake.
    pub(crate) fn poll_open(&mut self, pair: Pair, context: &Context<'_>) -> Poll<io::Result<()>> {
        let end = self.held(pair);
        match end.heard {
            Heard::Nothing => end.wait(context),
            Heard::Open => Poll::Ready(Ok(())),
            Heard::Fin | Heard::Reset => Poll::Ready(Err(io::ErrorKind::ConnectionRefused.into())),
        }
    }

    /// What a read answers when all bytes are read.
    pub(crate) fn poll_closed(&mut self, pair: Pair, context: &Context<'_>) -> Poll<io::Result<()>> {
        let end = self.held(pair);
        match end.heard {
            Heard::Nothing | Heard::Open => end.wait(context),
            Heard::Fin => Poll::Ready(Ok(())),
            Heard::Reset => Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
        }
    }

    /// What a write answers when the connection takes no more.
    pub(crate) fn why_no_write(&mut self, pair: Pair) -> io::Error {
        let end = self.held(pair);
        let is_shut = end.fin != Fin::NotAsked && end.heard != Heard::Reset;
        if is_shut { io::ErrorKind::BrokenPipe } else { io::ErrorKind::ConnectionReset }.into()
    }

    /// Closes the end's own direction.
    pub(crate) fn shut(&mut self, pair: Pair) -> io::Result<()> {
        if self.held(pair).heard == Heard::Reset {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        self.ask_for_fin(pair);
        Ok(())
    }

    /// Its process closes the end. It stays until both directions are closed.
    pub(crate) fn close(&mut self, pair: Pair) {
        let end = self.held(pair);
        end.is_dropped = true;
        if end.heard == Heard::Nothing || end.is_over() {
            let number = end.number;
            self.changed.remove(&number);
            self.ends.remove(&pair);
        } else {
            self.ask_for_fin(pair);
        }
    }

    fn ask_for_fin(&mut self, pair: Pair) {
        let end = self.held(pair);
        if end.fin == Fin::NotAsked {
            end.fin = Fin::Asked;
            let number = end.number;
            self.changed.insert(number, pair);
        }
    }

    pub(crate) fn has_news(&self) -> bool {
        !self.said.is_empty() || !self.changed.is_empty()
    }

    /// What is to be sent: host by host, and of each host its FINs last, the oldest connection first. Latencies are drawn in this order,
    /// so another one would give every seed another run.
    pub(crate) fn take_news(&mut self) -> Vec<Signal> {
        let mut said = std::mem::take(&mut self.said);
        while let Some((_, pair @ (from, to))) = self.changed.pop_first() {
            let end = self.held(pair);
            if !end.is_over() {
                end.fin = Fin::Sent;
                said.push(Signal { from, to, kind: Kind::Fin { acknowledges_fin: end.heard == Heard::Fin } });
            } else if end.is_dropped {
                self.ends.remove(&pair);
            }
        }
        said.sort_by_key(|signal| signal.from.host);
        said
    }

    fn held(&mut self, pair: Pair) -> &mut End {
        self.ends.get_mut(&pair).expect("an end stays while its process or a list names it")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server() -> Socket {
        Socket { host: HostId::from_index(1), port: 9092 }
    }

    fn call(ends: &mut Ends) -> io::Result<Pair> {
        let pair = (ends.next_port(HostId::FIRST)?, server());
        ends.connect(pair);
        Ok(pair)
    }

    #[test]
    fn ports_come_round_and_leave_out_those_of_listeners_and_connections() {
        let mut ends = Ends::default();
        ends.reserve(Socket { host: HostId::FIRST, port: 49_153 });
        let pairs: Vec<Pair> = std::iter::from_fn(|| call(&mut ends).ok()).collect();
        assert_eq!((pairs.len(), pairs[0].0.port, pairs[1].0.port), (PORTS.len() - 1, 49_152, 49_154));
        ends.close(pairs[7]);
        assert_eq!(call(&mut ends).ok(), Some(pairs[7]));
        assert_eq!(call(&mut ends).map_err(|error| error.kind()), Err(io::ErrorKind::AddrInUse));
    }

    #[test]
    fn a_closed_end_keeps_its_port_until_both_directions_are_closed() {
        let (fin, both) = (Kind::Fin { acknowledges_fin: false }, Kind::Fin { acknowledges_fin: true });
        for answers in [&[Kind::FinAck, fin][..], &[fin, Kind::FinAck], &[both], &[Kind::Stray, Kind::Reset]]
        {
            let mut ends = Ends::default();
            let (to, from) = call(&mut ends).expect("a port");
            ends.hear(Signal { from, to, kind: Kind::SynAck(7) });
            ends.close((to, from));
            let said: Vec<Kind> = ends.take_news().iter().map(|signal| signal.kind).collect();
            assert_eq!(said, [Kind::Syn, Kind::Ack(7), fin]);
            for kind in answers {
                assert!(ends.is_taken(to) && ends.hear(Signal { from, to, kind: *kind }), "{answers:?}");
                ends.take_news();
            }
            assert!(!ends.is_taken(to), "{answers:?}");
        }
    }
}
