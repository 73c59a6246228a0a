//! The window of a flow: how much its sender may have sent, and the acknowledgments that are on their way to it.
//!
//! A receiver acknowledges what arrives, and announces new room after a read. Both take the time of the link back. They are no events of
//! their own: a sender takes those that have arrived when it has something to send, and is woken only if its window is full.

use std::collections::VecDeque;

/// Room in a sender's socket if the operating system chooses it.
pub(crate) const SEND_BUFFER_BYTES: usize = 1 << 20;

/// The arrival of an acknowledgment that a network partition holds.
pub(crate) const HELD: u64 = u64::MAX;

/// `SO_SNDBUF` and `SO_RCVBUF` in bytes. `None` leaves the size to the operating system.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SocketBuffers {
    /// The send buffer.
    pub send: Option<u64>,
    /// The receive buffer.
    pub receive: Option<u64>,
}

/// The socket buffers that the process of a host asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct HostBuffers {
    /// For the connections that it accepts.
    pub accepted: SocketBuffers,
    /// For the connections that it opens.
    pub opened: SocketBuffers,
}

/// What the buffers at both ends allow one direction of a connection, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Limits {
    /// Written and not sent.
    pub(crate) unsent: usize,
    /// Sent and not acknowledged.
    pub(crate) unacknowledged: u64,
    /// Sent and not read.
    unread: u64,
}

impl Limits {
    /// Linux raises a smaller buffer to about this size.
    const BUFFER_MIN: u64 = 2_304;

    /// `automatic` is the window that the operating system chooses.
    pub(crate) fn between(sender: SocketBuffers, receiver: SocketBuffers, automatic: u64) -> Limits {
        let [send, receive] = [sender.send, receiver.receive].map(|size| Some(size?.max(Self::BUFFER_MIN)));
        Limits {
            unsent: send.map_or(SEND_BUFFER_BYTES, |size| usize::try_from(size).unwrap_or(usize::MAX)),
            unacknowledged: send.unwrap_or(automatic).min(receive.unwrap_or(automatic)).max(1),
            // Linux doubles the size that a process asks for, and offers about half of it as the window.
            unread: receive.map_or(automatic, |size| size.saturating_mul(2)).max(1),
        }
    }
}

/// Positions are bytes since the connection was opened.
#[derive(Debug)]
pub(crate) struct Window {
    limits: Limits,
    sent: u64,
    arrived: u64,
    read: u64,
    /// How far the sender may send, as far as it has heard.
    edge: u64,
    /// The last edge that the receiver has offered.
    offered: u64,
    /// When each acknowledgment reaches the sender, and the edge that it offers.
    acknowledgments: VecDeque<(u64, u64)>,
}

impl Window {
    pub(crate) fn new(limits: Limits) -> Window {
        let edge = limits.unacknowledged.min(limits.unread);
        Window { limits, sent: 0, arrived: 0, read: 0, edge, offered: edge, acknowledgments: VecDeque::new() }
    }

    pub(crate) fn limits(&self) -> Limits {
        self.limits
    }

    pub(crate) fn is_unused(&self) -> bool {
        self.sent == 0
    }

    /// How much may be sent now.
    pub(crate) fn room(&self) -> u64 {
        self.edge.saturating_sub(self.sent)
    }

    /// Whether something is on its way or unread.
    pub(crate) fn is_outstanding(&self) -> bool {
        self.read < self.sent
    }

    pub(crate) fn note_sent(&mut self, bytes: usize) {
        self.sent += bytes as u64;
    }

    pub(crate) fn note_arrived(&mut self, bytes: usize) {
        self.arrived += bytes as u64;
    }

    /// True if the read makes room that the sender has to hear of.
    pub(crate) fn note_read(&mut self, bytes: usize) -> bool {
        self.read += bytes as u64;
        self.offered < self.offer()
    }

    fn offer(&self) -> u64 {
        let Limits { unacknowledged, unread, .. } = self.limits;
        self.arrived.saturating_add(unacknowledged).min(self.read.saturating_add(unread))
    }

    /// The receiver sends an acknowledgment that arrives at `at`, or with the one before it.
    pub(crate) fn acknowledge(&mut self, at: u64) {
        self.offered = self.offer();
        self.acknowledgments.push_back((at, self.offered));
    }

    /// When the next acknowledgment arrives.
    pub(crate) fn next_acknowledgment(&self) -> Option<u64> {
        self.acknowledgments.front().map(|(at, _)| *at)
    }

    /// Takes the acknowledgments that have arrived. `edge` is told what each offers, and says what counts.
    pub(crate) fn hear(&mut self, now: u64, mut edge: impl FnMut(u64) -> u64) {
        while let Some((_, offered)) = self.acknowledgments.pop_front_if(|(at, _)| *at <= now) {
            self.edge = edge(offered);
        }
    }

    /// The acknowledgments that a partition held arrive at this time.
    pub(crate) fn release(&mut self, arrival: u64) {
        self.acknowledgments.iter_mut().filter(|(at, _)| *at == HELD).for_each(|(at, _)| *at = arrival);
    }

    /// Lets the sender send so much more, whatever the receiver has said.
    pub(crate) fn force(&mut self, bytes: u64) {
        self.acknowledgments.clear();
        self.edge = self.sent.saturating_add(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(send: u64, receive: u64) -> Window {
        let buffers = SocketBuffers { send: Some(send), receive: Some(receive) };
        Window::new(Limits::between(buffers, buffers, 1 << 22))
    }

    #[test]
    fn the_smaller_buffer_is_the_window_and_an_acknowledgment_opens_it_when_it_arrives() {
        for mut window in [window(10_000, 50_000), window(50_000, 10_000)] {
            assert_eq!(window.room(), 10_000);
            window.note_sent(10_000);
            window.note_arrived(10_000);
            window.acknowledge(7);
            for (now, room) in [(6, 0), (7, 10_000)] {
                window.hear(now, |edge| edge);
                assert_eq!(window.room(), room);
            }
        }
    }

    #[test]
    fn a_receiver_that_does_not_read_takes_twice_its_buffer_and_announces_room_after_a_read() {
        let mut window = window(10_000, 10_000);
        for room in [10_000, 0] {
            window.note_sent(10_000);
            window.note_arrived(10_000);
            window.acknowledge(0);
            window.hear(0, |edge| edge);
            assert_eq!(window.room(), room);
        }
        assert!(window.note_read(4_000));
        window.acknowledge(0);
        window.hear(0, |edge| edge);
        assert_eq!(window.room(), 4_000);
    }
}
