//! The connections of a client: at most one for each broker and bootstrap endpoint, opened when needed.
//!
//! A connection that was lost or refused is opened again no sooner than `reconnect.backoff.ms` after that, which doubles with
//! each failure in a row up to `reconnect.backoff.max.ms`.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::ClusterConfig;
use crate::client::backoff::Backoff;
use crate::client::connection::{Client, Connection, ConnectionError, Status, Timeouts};
use crate::client::outcome::ClientError;
use crate::driver::Platform;
use crate::id::{Endpoint, NodeId};
use crate::rng::Rng;
use crate::time::Instant;

/// Whom a connection leads to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Peer {
    /// A broker of the metadata.
    Broker(NodeId),
    /// A bootstrap endpoint, by its place in the list.
    Bootstrap(usize),
    /// A group's coordinator: the same broker, but nothing here waits behind a fetch.
    Coordinator(NodeId),
}

/// How to reach a peer now.
pub(in crate::client) enum Route {
    /// Send.
    Open(Connection),
    /// The connection is being made.
    Opening(Connection),
    /// Not before this time.
    Backoff(Instant, ConnectionError),
}

struct Link {
    endpoint: Endpoint,
    connection: Option<Connection>,
    failures: u32,
    /// Connections in a row that were never open: each gives the next one more time, as in Kafka's `ClusterConnectionStates`.
    setups_failed: u32,
    not_before: Instant,
    last: ConnectionError,
}

impl Link {
    /// Its connection ended: one that was never open took too little time to open, or there is nobody.
    fn note_end(&mut self, was_open: bool) {
        if was_open {
            self.failures = 0;
        }
        self.setups_failed = if was_open { 0 } else { self.setups_failed.saturating_add(1) };
    }
}

/// All connections of a client.
pub(super) struct Links<P: Platform> {
    platform: P,
    config: ClusterConfig,
    client: Rc<Client>,
    rng: Rng,
    links: BTreeMap<Peer, Link>,
}

impl<P: Platform> Links<P> {
    pub(super) fn new(platform: P, config: ClusterConfig, client: Client, rng: Rng) -> Self {
        Links { platform, config, client: Rc::new(client), rng, links: BTreeMap::new() }
    }

    /// How to reach `peer`, which listens on `endpoint`; opens a connection if there is none. The second part is
    /// true if a connection turned out to be lost.
    pub(super) fn route(&mut self, peer: Peer, endpoint: &Endpoint, now: Instant) -> (Route, bool) {
        let link = self.links.entry(peer).or_insert_with(|| Link {
            endpoint: endpoint.clone(),
            connection: None,
            failures: 0,
            setups_failed: 0,
            not_before: now,
            last: ConnectionError::Closed,
        });
        if link.endpoint != *endpoint {
            link.endpoint = endpoint.clone();
            link.connection = None;
            (link.failures, link.setups_failed) = (0, 0);
            link.not_before = now;
        }
        let mut lost = false;
        if let Some(connection) = &link.connection {
            match connection.status() {
                Status::Opening => return (Route::Opening(connection.clone()), false),
                Status::Open => return (Route::Open(connection.clone()), false),
                Status::Closed(why) => {
                    let backoff = Backoff {
                        base: self.config.reconnect_backoff,
                        max: self.config.reconnect_backoff_max,
                    };
                    // Nobody may have looked at it while it was open, nor for long since.
                    let (was_open, ended) = (connection.has_opened(), connection.lost_at().unwrap_or(now));
                    link.note_end(was_open);
                    link.not_before = ended.after(backoff.after(link.failures, &mut self.rng));
                    link.failures = link.failures.saturating_add(1);
                    link.last = why;
                    link.connection = None;
                    lost = true;
                }
            }
        }
        if let Some(ClientError::Connection(why)) = self.client.refusal.error() {
            return (Route::Backoff(now.after(self.config.metadata_max_age), why), lost);
        }
        if now < link.not_before {
            return (Route::Backoff(link.not_before, link.last.clone()), lost);
        }
        let setup = Backoff {
            base: self.config.connection_setup_timeout,
            max: self.config.connection_setup_timeout_max.max(self.config.connection_setup_timeout),
        };
        let timeouts = Timeouts {
            connect: setup.after(link.setups_failed, &mut self.rng),
            request: self.config.request_timeout,
        };
        let connection = Connection::open(&self.platform, endpoint.clone(), timeouts, self.client.clone());
        link.connection = Some(connection.clone());
        (Route::Opening(connection), lost)
    }

    /// The open connection with the fewest requests under way, to a broker that is `known`. One with as many as
    /// `max.in.flight.requests.per.connection` allows takes no more: a broker that fell silent under load is not asked.
    ///
    /// Chance decides among equals, as in Kafka. If it were always the same one, a broker that no longer hears the
    /// controllers would keep the client on its old metadata.
    pub(super) fn least_loaded(&mut self, known: impl Fn(NodeId) -> bool) -> Option<Connection> {
        let brokers = self.links.iter().filter(|(peer, _)| matches!(peer, Peer::Broker(id) if known(*id)));
        let open = brokers.filter_map(|(_, link)| link.connection.as_ref());
        let open = open.filter(|connection| connection.status() == Status::Open);
        let free = open
            .filter(|connection| connection.in_flight() < self.config.max_in_flight_requests_per_connection);
        let mut free: Vec<&Connection> = free.collect();
        let fewest = free.iter().map(|connection| connection.in_flight()).min()?;
        free.retain(|connection| connection.in_flight() == fewest);
        let drawn = if free.len() > 1 { self.rng.below(free.len() as u64) } else { 0 };
        free.get(usize::try_from(drawn).ok()?).copied().cloned()
    }

    /// Closes the connections of peers that `keep` does not want.
    pub(super) fn retain(&mut self, keep: impl Fn(Peer) -> bool) {
        self.links.retain(|peer, _| keep(*peer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_connections_that_never_opened_give_the_next_one_more_time() {
        let mut link = Link {
            endpoint: Endpoint { host: "broker-1".into(), port: 9092 },
            connection: None,
            failures: 0,
            setups_failed: 0,
            not_before: Instant::START,
            last: ConnectionError::Closed,
        };
        let after = [true, false, false, true].map(|was_open| {
            link.note_end(was_open);
            link.setups_failed
        });
        assert_eq!(after, [0, 1, 2, 0]);
    }
}
