//! What the gateway knows of the clients on one set of ports.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::stage::Shared;

const TEXT_CHARS_MAX: usize = 100;

/// The clients that use the ports with one index.
#[derive(Clone, Debug, Default)]
pub struct ClientState {
    /// When a request was last served.
    pub last_request: Option<Duration>,
    /// When a fetch was.
    pub last_fetch: Option<Duration>,
    /// When a request was last read from a connection that was still open, and when that connection was opened.
    pub connected: Option<(Duration, Duration)>,
    /// Whether it has asked for the coordinator of a group.
    pub wants_group: bool,
    /// Whether a login has succeeded.
    pub has_logged_in: bool,
    /// When it last closed a connection on which it had been a member of a group, or had written.
    pub hung_up: Option<Duration>,
    /// It has connected to their proxies.
    pub dependencies: BTreeSet<String>,
    /// The latest.
    pub mismatch: Option<Mismatch>,
}

/// Why a client does not get in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// It began a TLS handshake on a port without TLS.
    Tls,
    /// It wants to log in where there is no login.
    Sasl,
    /// The TLS handshake has failed with this error.
    Distrust(String),
    /// This SASL mechanism is not supported.
    Mechanism(String),
    /// SCRAM does not know this user.
    UnknownUser(String),
    /// This user has another password.
    WrongPassword(String),
}

/// A text from a client, fit for a message.
pub(crate) fn printable(text: &str) -> String {
    let is_printable = |one: &char| *one == ' ' || one.is_ascii_graphic() || one.is_alphanumeric();
    text.chars().filter(is_printable).take(TEXT_CHARS_MAX).collect()
}

impl Shared {
    /// The stage's own clients, `None`, are not observed.
    pub(crate) fn observe(&self, client: impl Into<Option<usize>>, change: impl FnOnce(&mut ClientState)) {
        if let Some(client) = client.into() {
            change(self.state.borrow_mut().clients.entry(client).or_default());
        }
    }

    pub(crate) fn mismatch(&self, client: Option<usize>, mismatch: Mismatch) {
        self.observe(client, |own| own.mismatch = Some(mismatch));
    }
}
