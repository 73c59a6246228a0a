//! How a command learns where the brokers, the schema registry and its dependencies are.

use std::ffi::{OsStr, OsString};
use std::process::Command;

use tribunal_stage::Stage;

/// Each is set to `bootstrap.servers`.
pub(crate) const VARIABLES: [&str; 4] =
    ["KAFKA_BOOTSTRAP_SERVERS", "BOOTSTRAP_SERVERS", "KAFKA_BROKERS", "SPRING_KAFKA_BOOTSTRAP_SERVERS"];
const OF_REGISTRY: [&str; 3] =
    ["SCHEMA_REGISTRY_URL", "KAFKA_SCHEMA_REGISTRY_URL", "SPRING_KAFKA_PROPERTIES_SCHEMA_REGISTRY_URL"];
const LOOPBACK: [&str; 2] = ["127.0.0.1", "localhost"];

#[derive(Clone, Default)]
pub(crate) struct Environment {
    variables: Vec<(OsString, OsString)>,
    /// What replaces each `{name}`.
    words: Vec<(String, String)>,
    /// The address of each dependency, and that of its proxy.
    addresses: Vec<(String, String)>,
}

/// Not where it is a part of another address.
fn replace_address(text: &str, address: &str, proxy: &str) -> String {
    let (mut replaced, mut done) = (String::new(), 0);
    for (at, _) in text.match_indices(address) {
        let end = at + address.len();
        if !text[..at].ends_with(|sign: char| sign.is_alphanumeric() || ".-_".contains(sign))
            && !text[end..].starts_with(|sign: char| sign.is_ascii_digit())
        {
            replaced.extend([&text[done..at], proxy]);
            done = end;
        }
    }
    replaced + &text[done..]
}

/// Not where it is a variable of a shell.
fn replace_word(text: &str, word: &str, value: &str) -> String {
    let variable = format!("${word}");
    text.split(&variable).map(|part| part.replace(word, value)).collect::<Vec<_>>().join(&variable)
}

impl Environment {
    /// A registry that the user has named stays, unless the inputs need this one.
    pub(crate) fn of_registry(url: &str, is_required: bool) -> Environment {
        let names = match std::env::var_os(OF_REGISTRY[0]) {
            _ if is_required => &OF_REGISTRY[..],
            None => &OF_REGISTRY[..1],
            Some(_) => &[],
        };
        Environment::default().with("registry", names, url)
    }

    /// A value for `{word}`, and for these variables.
    pub(crate) fn with(mut self, word: &str, variables: &[&str], value: &str) -> Environment {
        self.words.push((format!("{{{word}}}"), value.to_owned()));
        self.variables.extend(variables.iter().map(|name| (name.into(), value.into())));
        self
    }

    /// With the brokers and the proxies of one set of ports.
    pub(super) fn of_client(mut self, stage: &Stage, client: usize) -> Environment {
        let (host, mut ports) = (&stage.address().advertised, Vec::new());
        for dependency in stage.dependencies() {
            let (name, port) = (&dependency.name, stage.proxy_port(&dependency.name, client).unwrap_or(0));
            let (proxy, variable) = (
                format!("{host}:{port}"),
                format!("TRIBUNAL_DEPENDS_{}", name.to_uppercase().replace('-', "_")),
            );
            let is_local = LOOPBACK.contains(&dependency.host.as_str());
            let names = if is_local { LOOPBACK.to_vec() } else { vec![dependency.host.as_str()] };
            self.addresses
                .extend(names.iter().map(|name| (format!("{name}:{}", dependency.port), proxy.clone())));
            if is_local && LOOPBACK.contains(&host.as_str()) {
                ports.push((dependency.port.to_string(), port.to_string()));
            }
            self = self.with(name, &[&variable], &proxy).with(&format!("{name}.host"), &[], host).with(
                &format!("{name}.port"),
                &[],
                &port.to_string(),
            );
        }
        let inherited = std::env::vars_os().filter_map(|(name, value)| {
            let old = value.to_str()?;
            // Such as PGPORT.
            let port =
                ports.iter().find(|(port, _)| port == old && name.as_encoded_bytes().ends_with(b"PORT"));
            let new = port.map_or_else(|| self.through_proxies(old), |(_, proxy)| proxy.clone());
            (new != old).then(|| (name, new.into()))
        });
        self.variables.splice(..0, inherited.collect::<Vec<_>>());
        if let Some(trust) = stage.trust() {
            self.variables.extend(trust.variables.iter().map(|(name, value)| (name.into(), value.clone())));
            self = self.with("ca", &[], &trust.ca.display().to_string());
        }
        self.with("bootstrap", &VARIABLES, stage.bootstrap(client))
    }

    fn through_proxies(&self, text: &str) -> String {
        self.addresses
            .iter()
            .fold(text.to_owned(), |text, (address, proxy)| replace_address(&text, address, proxy))
    }

    /// A program with its arguments.
    pub(crate) fn command(&self, words: &[OsString]) -> Command {
        let filled = |word: &OsString| match word.to_str() {
            Some(text) => self
                .words
                .iter()
                .fold(self.through_proxies(text), |text, (name, value)| replace_word(&text, name, value))
                .into(),
            None => word.clone(),
        };
        let mut command = Command::new(words.first().map_or_else(OsString::new, filled));
        command.args(words.iter().skip(1).map(filled));
        command.envs(self.variables.iter().map(|(name, value)| (OsStr::new(name), value)));
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_address_is_replaced() {
        assert_eq!(
            replace_address("pg://u@db:5432/x,mydb:5432,db:54321 db:5432", "db:5432", "P"),
            "pg://u@P/x,mydb:5432,db:54321 P"
        );
    }
}
