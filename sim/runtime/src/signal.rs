//! What the two ends of a connection say to each other to open and close it: TCP's packets without data.

use super::flow::{Flow, Socket};

/// A packet without data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Signal {
    pub(crate) from: Socket,
    pub(crate) to: Socket,
    pub(crate) kind: Kind,
}

/// What a signal says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// Asks for a connection.
    Syn,
    /// The listener's answer, with its first sequence number.
    SynAck(u32),
    /// Ends the handshake: the answer with this number has arrived.
    Ack(u32),
    /// The sender writes no more.
    Fin { acknowledges_fin: bool },
    /// The receiver's FIN has arrived.
    FinAck,
    /// The connection is over, or the sender knows none.
    Reset,
    /// Stands for bytes that nobody reads. It does not travel: it only draws a reset from a host that has no socket for them.
    Stray,
}

impl Signal {
    /// A signal from the sender of `flow` to its receiver.
    pub(crate) fn along(flow: &Flow, kind: Kind) -> Signal {
        Signal { from: flow.from, to: flow.to, kind }
    }

    /// A signal the other way.
    pub(crate) fn answer(self, kind: Kind) -> Signal {
        Signal { from: self.to, to: self.from, kind }
    }
}

impl Kind {
    /// Whether it is one of the first two packets of a handshake.
    pub(crate) fn is_opening(self) -> bool {
        matches!(self, Kind::Syn | Kind::SynAck(_))
    }

    /// Its number in the hash of a trace, and its word in the lines.
    pub(crate) fn flag(self) -> (u64, &'static str) {
        match self {
            Kind::Syn | Kind::SynAck(_) => (1, " SYN"),
            Kind::Fin { .. } => (2, " FIN"),
            Kind::Reset => (4, " RST"),
            Kind::Ack(_) | Kind::FinAck | Kind::Stray => (0, ""),
        }
    }
}
