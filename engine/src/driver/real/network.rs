//! TCP sockets.
//!
//! Sockets a process listens on are opened before it starts ([`listen`]): a port that is taken is found out while
//! nothing has happened yet, and a port the system chose is known to everybody before anybody starts.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;

use tokio::net::{TcpListener, TcpStream};
use tribunal_security::server::Acceptor;
use tribunal_security::tls::Connector;

use super::limits::{is_starved, relief};
use super::sending;
use super::socket::Socket;
use crate::driver::ProcessSecurity;
use crate::driver::platform::Network;
use crate::id::Endpoint;
use crate::time::Duration;
use crate::wire::Parts;

/// How long to wait when the system has no descriptor left for a new connection.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Told of one trouble.
type Trouble = Box<dyn FnOnce(&str)>;

/// Where a process really connects to when it wants an endpoint.
pub type Routes = BTreeMap<Endpoint, Endpoint>;

/// A listening socket on `host:port`; port 0 lets the system choose.
///
/// # Errors
/// The port is taken, or the address is not ours.
pub fn listen(endpoint: &Endpoint) -> io::Result<std::net::TcpListener> {
    let listener = std::net::TcpListener::bind((&*endpoint.host, endpoint.port))?;
    listener.set_nonblocking(true)?;
    #[cfg(target_os = "linux")]
    if let Some(name) = congestion_control(listener.local_addr()?.ip()) {
        // Connections inherit it from their listener. A refusal costs speed, nothing else.
        let _ = rustix::net::sockopt::set_tcp_congestion(&listener, name);
    }
    Ok(listener)
}

/// What a listener asks for instead of the system's choice. BBR, which some systems choose, paces large answers with timers: on
/// loopback that only costs time. Every kernel has Reno.
#[cfg(target_os = "linux")]
fn congestion_control(address: IpAddr) -> Option<&'static str> {
    address.is_loopback().then_some("reno")
}

/// The sockets of one process.
#[derive(Clone, Default)]
pub struct TcpNetwork {
    /// Opened before the start, each with the endpoint that others are told. Two may have the same.
    opened: Rc<RefCell<Vec<(Endpoint, std::net::TcpListener)>>>,
    /// Told once that there are no descriptors for connections, in words for a person.
    trouble: Rc<RefCell<Option<Trouble>>>,
    routes: Rc<Routes>,
    security: Rc<ProcessSecurity>,
}

impl fmt::Debug for TcpNetwork {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("TcpNetwork").field("opened", &self.opened).finish_non_exhaustive()
    }
}

impl TcpNetwork {
    /// A network where whoever binds `advertised` gets `listener`, wherever that listens.
    #[must_use]
    pub fn with_listener(advertised: Endpoint, listener: std::net::TcpListener) -> TcpNetwork {
        TcpNetwork { opened: Rc::new(RefCell::new(vec![(advertised, listener)])), ..Default::default() }
    }

    /// The same, with more listeners.
    #[must_use]
    pub(super) fn and(self, others: Vec<(Endpoint, std::net::TcpListener)>) -> TcpNetwork {
        self.opened.borrow_mut().extend(others);
        self
    }

    #[must_use]
    pub(super) fn routed(self, routes: Routes) -> TcpNetwork {
        TcpNetwork { routes: Rc::new(routes), ..self }
    }

    #[must_use]
    pub(super) fn secured(self, security: ProcessSecurity) -> TcpNetwork {
        TcpNetwork { security: Rc::new(security), ..self }
    }

    /// The same, and `trouble` is told when connections cannot be taken.
    #[must_use]
    pub(super) fn telling(self, trouble: impl FnOnce(&str) + 'static) -> TcpNetwork {
        self.trouble.replace(Some(Box::new(trouble)));
        self
    }
}

impl Network for TcpNetwork {
    type Listener = TcpListener;
    type Stream = Socket;

    const GATHERS: bool = true;
    const ENCRYPTS: bool = true;

    async fn bind(&self, endpoint: &Endpoint) -> io::Result<TcpListener> {
        let opened = self.opened.borrow_mut().extract_if(.., |(known, _)| known == endpoint).next();
        TcpListener::from_std(opened.map_or_else(|| listen(endpoint), |(_, listener)| Ok(listener))?)
    }

    async fn encrypt(stream: Socket, tls: &Connector, host: &str) -> io::Result<Socket> {
        Ok(Socket::Encrypted(Box::new(Box::pin(tls.connect(host, stream)).await?)))
    }

    async fn accept_encrypted(stream: Socket, tls: &Acceptor) -> io::Result<(Socket, Option<String>)> {
        let (stream, user) = tls.accept(stream).await?;
        Ok((Socket::Encrypted(Box::new(stream)), user))
    }

    fn security(&self) -> Option<&ProcessSecurity> {
        Some(&self.security)
    }

    fn address(stream: &Socket) -> Option<IpAddr> {
        let Socket::Plain(stream) = stream else { return None };
        // One that is reset already has no address any more, and may have sent something.
        Some(stream.peer_addr().map_or(Ipv4Addr::UNSPECIFIED.into(), |peer| peer.ip()))
    }

    async fn send_parts(stream: &mut Socket, parts: Parts) -> io::Result<()> {
        match stream {
            Socket::Plain(stream) => sending::send(stream, parts).await,
            Socket::Encrypted(stream) => Box::pin(sending::send_copied(stream, parts)).await,
        }
    }

    /// Never fails: a connection that broke before it was accepted is none, and a process without descriptors has
    /// them again when connections close.
    async fn accept(&self, listener: &TcpListener) -> io::Result<Socket> {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    // Answers are written whole: waiting for more only delays them.
                    let _ = stream.set_nodelay(true);
                    return Ok(Socket::Plain(stream));
                }
                Err(error) if is_of_one_connection(&error) => {}
                Err(error) => {
                    if is_starved(&error)
                        && let Some(tell) = self.trouble.take()
                    {
                        tell(&format!("temporarily cannot accept connections: {error}; {}", relief(&error)));
                    }
                    tokio::time::sleep_until(tokio::time::Instant::now() + ACCEPT_BACKOFF).await;
                }
            }
        }
    }

    async fn connect(&self, endpoint: &Endpoint) -> io::Result<Socket> {
        let endpoint = self.routes.get(endpoint).unwrap_or(endpoint);
        let stream = match endpoint.host.parse::<IpAddr>() {
            Ok(address) => TcpStream::connect((address, endpoint.port)).await?,
            Err(_) => TcpStream::connect((&*endpoint.host, endpoint.port)).await?,
        };
        stream.set_nodelay(true)?;
        Ok(Socket::Plain(stream))
    }
}

fn is_of_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use rustix::net::sockopt::tcp_congestion;

    use super::*;

    #[test]
    fn only_a_listener_on_loopback_chooses_how_its_connections_send() {
        let local = listen(&Endpoint::new("127.0.0.1", 0)).expect("a port");
        let _client =
            std::net::TcpStream::connect(local.local_addr().expect("an address")).expect("connected");
        local.set_nonblocking(false).expect("a socket");
        let (accepted, _) = local.accept().expect("accepted");
        assert_eq!(tcp_congestion(&accepted).expect("a socket"), "reno");

        for address in [Ipv4Addr::UNSPECIFIED, Ipv4Addr::new(192, 0, 2, 1)] {
            assert_eq!(congestion_control(address.into()), None);
        }
    }
}
