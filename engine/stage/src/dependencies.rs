//! Proxies in front of the TCP services that clients depend on, and their faults.

use std::io;
use std::pin::pin;
use std::str::FromStr;
use std::time::Duration;

use futures_util::future::{select, try_join};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tribunal_engine::id::Endpoint;

use crate::held::Hits;
use crate::stage::{Shared, TICK};
use crate::{Hold, Stage, sleep, within};

/// The most dependencies of a stage.
pub const DEPENDENCIES_MAX: usize = 16;
const NAME_CHARS_MAX: usize = 64;
/// They stand for something else in a command or a fault.
const RESERVED: [&str; 7] = ["each", "bootstrap", "instance", "service", "registry", "ca", "inputs"];
const CONNECT_MAX: Duration = Duration::from_secs(5);
const CHUNK_BYTES: usize = 64 << 10;

/// A TCP service, written as `NAME=HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dependency {
    /// Faults name it so.
    pub name: String,
    /// A name or an IP address, without brackets.
    pub host: String,
    /// Where the service itself listens.
    pub port: u16,
}

/// What happens to the connections to a dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DependencyFault {
    /// They are closed, and so are new ones.
    Cut,
    /// Their bytes are held in both directions. Those of a client that closes its end meanwhile are dropped.
    Stall,
    /// Requests pass, and a connection is closed in place of what comes back.
    DropResponse,
}

impl FromStr for Dependency {
    type Err = String;

    /// No error repeats the text: it may be a URL with a password.
    fn from_str(text: &str) -> Result<Dependency, String> {
        const FORM: &str = "write NAME=HOST:PORT, such as db=127.0.0.1:5432";
        let is_of = |text: &str, more| {
            text.chars().all(|one| one.is_ascii_alphanumeric() || str::contains(more, one))
        };
        if text.contains(['/', '@']) {
            return Err(format!("a dependency is not a URL; {FORM}"));
        }
        let (name, address) = text.split_once('=').ok_or(FORM)?;
        if !(1..=NAME_CHARS_MAX).contains(&name.len()) || !is_of(name, "-_") {
            return Err(format!("the name must be 1 to {NAME_CHARS_MAX} letters, digits, - and _; {FORM}"));
        }
        if RESERVED.contains(&name) {
            return Err(format!("the name `{name}` has another meaning; choose another, such as db"));
        }
        let endpoint = address.parse().ok().filter(|own: &Endpoint| own.port > 0 && is_of(&own.host, "-_.:"));
        let Endpoint { host, port } = endpoint.ok_or(FORM)?;
        Ok(Dependency { name: name.to_owned(), host: host.to_string(), port })
    }
}

impl Dependency {
    async fn connect(&self) -> io::Result<TcpStream> {
        let stream = within(CONNECT_MAX, TcpStream::connect((self.host.as_str(), self.port))).await;
        let stream = stream.ok_or(io::ErrorKind::TimedOut)??;
        stream.set_nodelay(true).map(|()| stream)
    }
}

/// Whether all can have a proxy.
pub(crate) async fn check(all: &[Dependency]) -> Result<(), String> {
    if all.len() > DEPENDENCIES_MAX {
        return Err(format!("there are {} dependencies, and the limit is {DEPENDENCIES_MAX}", all.len()));
    }
    for (index, one @ Dependency { name, host, port }) in all.iter().enumerate() {
        if all[..index].iter().any(|other| other.name == *name) {
            return Err(format!("two dependencies are named {name}; rename one"));
        }
        one.connect().await.map_err(|error| {
            format!("the dependency {name} accepts no connection at {host}:{port}: {error}; start it first")
        })?;
    }
    Ok(())
}

impl Stage {
    /// The services that have proxies.
    #[must_use]
    pub fn dependencies(&self) -> &[Dependency] {
        &self.0.dependencies
    }

    /// The port of a dependency's proxy for the client with this index.
    #[must_use]
    pub fn proxy_port(&self, name: &str, client: usize) -> Option<u16> {
        self.0.proxy_ports.get(&(self.0.dependency(name)?, client)).copied()
    }

    /// Gives a dependency a fault, for all clients. It affects the connections that it closes, or whose bytes it holds.
    pub fn disturb_dependency(&self, name: &str, how: DependencyFault) -> Hold {
        self.0.disturbed.add((self.0.dependency(name).unwrap_or(usize::MAX), how))
    }
}

impl Shared {
    fn dependency(&self, name: &str) -> Option<usize> {
        self.dependencies.iter().position(|one| one.name == name)
    }

    /// Carries a connection of a client to the dependency with this index.
    pub(crate) async fn proxy(&self, mut near: TcpStream, index: usize, client: usize) {
        let (dependency, hits) = (&self.dependencies[index], Hits::default());
        self.observe(client, |own| _ = own.dependencies.insert(dependency.name.clone()));
        let is_hit = |how| self.disturbed.hits(&(index, how), &hits);
        let carry = async |mut source: ReadHalf<'_>, mut sink: WriteHalf<'_>, is_response: bool| {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            loop {
                chunk.clear();
                source.read_buf(&mut chunk).await?;
                while !chunk.is_empty() && is_hit(DependencyFault::Stall) {
                    // What a killed process has sent must not arrive after all.
                    if chunk.len() >= CHUNK_BYTES || is_response {
                        sleep(TICK).await;
                    } else if within(TICK, source.read_buf(&mut chunk)).await.transpose()? == Some(0) {
                        return Err(io::ErrorKind::ConnectionAborted.into());
                    }
                }
                if chunk.is_empty() {
                    return sink.shutdown().await;
                }
                if is_response && is_hit(DependencyFault::DropResponse) {
                    return Err(io::ErrorKind::ConnectionAborted.into());
                }
                sink.write_all(&chunk).await?;
            }
        };
        let carried = async {
            let mut far = dependency.connect().await?;
            let (near, far) = (near.split(), far.split());
            try_join(carry(near.0, far.1, false), carry(far.0, near.1, true)).await
        };
        select(pin!(self.disturbed.until(|| is_hit(DependencyFault::Cut))), pin!(carried)).await;
    }
}
