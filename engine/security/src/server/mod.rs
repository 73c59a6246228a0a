//! The server's side: what a listener of a broker or a controller requires of its connections.

mod acceptor;
mod exchange;
mod principal;
#[cfg(test)]
mod tests;
mod token;

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

pub use self::acceptor::Acceptor;
pub use self::exchange::{Exchange, Failure, Progress, Sasl, StoredKeys};
use crate::settings::{Given, is_read};
use crate::{Security, client};

/// A client that has not logged in after this time loses its connection.
pub const LOGIN_TIME_MAX: Duration = Duration::from_secs(10);

/// TLS and SASL of one listener. The default is PLAINTEXT. Cheap to clone.
#[derive(Clone, Default)]
pub struct ListenerSecurity {
    /// With SSL and SASL_SSL.
    pub tls: Option<Acceptor>,
    /// With SASL_PLAINTEXT and SASL_SSL.
    pub sasl: Option<Arc<Sasl>>,
}

impl std::fmt::Debug for ListenerSecurity {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(Security::protocol(self.tls.is_some(), self.sasl.is_some()))
    }
}

/// The settings of a node, as they apply to one listener.
#[derive(Clone, Copy)]
pub struct ListenerSettings<'a> {
    /// The listener's name.
    pub name: &'a str,
    /// Its security protocol.
    pub protocol: &'a str,
    /// All of `server.properties`.
    pub file: &'a BTreeMap<String, String>,
    /// The mechanism with which nodes log in here, if they use this listener.
    pub of_nodes: Option<&'a str>,
}

impl<'a> ListenerSettings<'a> {
    /// What the listener requires.
    ///
    /// # Errors
    /// The first setting that is missing, invalid or not supported.
    pub fn listener(&self) -> Result<ListenerSecurity, String> {
        let (encrypts, logs_in) = client::protocol(self.protocol)
            .ok_or("its security protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")?;
        if encrypts || logs_in {
            self.only_kafkas("principal.builder.class", None)?;
        }
        if encrypts {
            self.only_kafkas("ssl.engine.factory.class", None)?;
        }
        Ok(ListenerSecurity {
            tls: encrypts.then(|| Acceptor::new(self, logs_in)).transpose()?,
            sasl: logs_in.then(|| Sasl::new(self).map(Arc::new)).transpose()?,
        })
    }

    /// How a node connects to this listener of other nodes.
    ///
    /// # Errors
    /// The first setting that is missing, invalid or not supported.
    pub fn client(&self) -> Result<Security, String> {
        let mut given = self.given();
        let mechanism = self.of_nodes.unwrap_or("GSSAPI");
        given.0.insert("security.protocol".to_owned(), self.protocol.to_owned());
        given.0.insert("sasl.mechanism".to_owned(), mechanism.to_owned());
        for name in ["sasl.jaas.config", "sasl.login.callback.handler.class"] {
            given
                .0
                .insert(name.to_owned(), self.of_mechanism(mechanism, name).unwrap_or_default().to_owned());
        }
        Security::new(given.0)
    }

    /// The setting's name for this listener alone.
    fn own(&self, name: &str) -> String {
        format!("listener.name.{}.{name}", self.name.to_lowercase())
    }

    fn written(&self, name: &str) -> Option<&'a str> {
        self.file.get(&self.own(name)).or_else(|| self.file.get(name)).map(|value| value.trim())
    }

    fn get(&self, name: &str) -> Option<&'a str> {
        self.written(name).filter(|value| !value.is_empty())
    }

    /// A setting that exists only with the prefixes of a listener and a mechanism.
    fn of_mechanism(&self, mechanism: &str, name: &str) -> Option<&'a str> {
        self.file.get(&self.own(&format!("{}.{name}", mechanism.to_lowercase()))).map(|value| value.trim())
    }

    fn number<T: FromStr>(&self, name: &str, default: T) -> Result<T, String> {
        let parse = |text: &str| text.parse().map_err(|_| format!("`{name}` must be a number, 0 or more"));
        self.get(name).map_or(Ok(default), parse)
    }

    /// The settings that clients have, too.
    fn given(&self) -> Given {
        let prefix = self.own("");
        let names = self.file.keys().map(|name| name.strip_prefix(&prefix).unwrap_or(name));
        let read = names.filter(|name| is_read(name));
        Given(read.filter_map(|name| Some((name.to_owned(), self.written(name)?.to_owned()))).collect())
    }

    /// A class of the user's would decide who gets in, so it must not be ignored.
    fn only_kafkas(&self, name: &str, mechanism: Option<&str>) -> Result<(), String> {
        let class = mechanism.and_then(|mechanism| self.of_mechanism(mechanism, name)).or(self.get(name));
        match class {
            Some(class) if !class.is_empty() && !class.starts_with("org.apache.kafka.") => {
                Err(format!("`{name}` is not supported with this class: Java classes cannot be loaded"))
            }
            _ => Ok(()),
        }
    }
}
