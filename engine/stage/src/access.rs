//! How clients reach a stage, and what they reach through it.

use std::net::{IpAddr, Ipv4Addr};

use crate::Dependency;
use crate::stage::LOOPBACK;

/// The default is plain Kafka on loopback.
#[derive(Clone, Default)]
pub struct Access {
    /// Where the ports of clients are.
    pub address: Address,
    /// If given, those ports take TLS and SASL too. SCRAM knows these users and passwords.
    pub logins: Option<Vec<(String, String)>>,
    /// Each gets a proxy for each client.
    pub dependencies: Vec<Dependency>,
}

/// Where ports are. The default is 127.0.0.1.
#[derive(Clone, Debug)]
pub struct Address {
    /// They listen only here.
    pub listen: IpAddr,
    /// The host that clients are told.
    pub advertised: String,
}

impl Default for Address {
    fn default() -> Address {
        Address { listen: Ipv4Addr::LOCALHOST.into(), advertised: LOOPBACK.to_owned() }
    }
}

impl Address {
    /// `HOST:PORT` for clients, with an IPv6 address in brackets.
    #[must_use]
    pub fn with_port(&self, port: u16) -> String {
        match &self.advertised {
            host if host.contains(':') => format!("[{host}]:{port}"),
            host => format!("{host}:{port}"),
        }
    }
}
