//! From properties to typed settings: every unknown name and every bad value, each with its place.

use std::net::{Ipv6Addr, ToSocketAddrs as _};
use std::path::Path;
use std::sync::Arc;

use tracing::level_filters::LevelFilter;
use tracing::{info, warn};
use tribunal_engine::config::kafka::{KafkaSetting, setting};
use tribunal_engine::config::nearest::{is_slip, nearest};
use tribunal_engine::config::refusals::refusals;
use tribunal_engine::config::secrets::shown;
use tribunal_engine::config::unbuilt::{
    has_no_meaning, in_larger_units, in_millis, is_missed, may_be_passed_over,
};
use tribunal_engine::config::{BrokerConfig, ConfigError, KEYS, Properties, Scope, key};
use tribunal_engine::id::Endpoint;

use super::properties::{Given, Origin, Problem, ServerProperties};
use super::security_names::AUTHORIZER;

/// Settings of a process rather than of its protocol; `node_file` reads them.
pub(super) const PROCESS_KEYS: &[&str] = &[
    "advertised.listeners",
    "broker.rack",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "log.dirs",
    "node.id",
    "process.roles",
];

/// Real sockets keep the sizes that the operating system chooses.
const SOCKET_BUFFERS: [&str; 3] =
    ["replica.socket.receive.buffer.bytes", "socket.receive.buffer.bytes", "socket.send.buffer.bytes"];

/// Names hosts, which the engine knows by their addresses.
const CONNECTIONS_OF_HOSTS: &str = "max.connections.per.ip.overrides";

const AS_IN_KAFKA: &str = "change or remove the setting; Apache Kafka does not start with it either";

/// Reads everything that is in the engine's table. A file of Kafka may have more: what means nothing here is passed over, and
/// said once.
///
/// # Errors
/// Every problem there is.
pub(super) fn broker_config(properties: &ServerProperties) -> Result<BrokerConfig, Vec<Problem>> {
    let mut read = Properties::new();
    let mut passed_over = Properties::new();
    let mut problems = Vec::new();
    // In the order of names, so that milliseconds win over minutes, and those over hours.
    for (name, given) in properties.iter() {
        let gap = |known: &KafkaSetting| {
            known.has_gap(&given.value).then(|| "there is a comma too many".to_owned())
        };
        problems.extend(invalid(name, given, gap));
        if name == CONNECTIONS_OF_HOSTS {
            match with_addresses(given) {
                Ok(value) => drop(read.insert(name.to_owned(), value)),
                Err(problem) => problems.push(problem),
            }
        } else if SOCKET_BUFFERS.contains(&name) {
            passed_over.insert(name.to_owned(), given.value.clone());
        } else if key(Scope::Broker, name).is_some() {
            read.insert(name.to_owned(), given.value.clone());
        } else if let Some((millis, value)) = in_millis(name, &given.value) {
            read.insert(millis.to_owned(), value);
        } else if is_passed_over(name, given) {
            problems.extend(invalid(name, given, |known| known.check(&given.value).err()));
            passed_over.insert(name.to_owned(), given.value.clone());
        } else {
            read.insert(name.to_owned(), given.value.clone());
        }
    }
    if !passed_over.is_empty() {
        let is_read = |name: &&str| name.starts_with("config.providers");
        let (relied_on, names): (Vec<&str>, Vec<&str>) = passed_over
            .keys()
            .map(String::as_str)
            .filter(|name| !is_read(name))
            .partition(|name| *name == "metadata.log.dir" || name.ends_with("policy.class.name"));
        if !relied_on.is_empty() {
            warn!("these settings are not supported and are ignored: {}", relied_on.join(", "));
        }
        if !names.is_empty() {
            info!("these settings have no effect here: {}", names.join(", "));
        }
    }
    // Changes of metadata that come together are synced together anyway: to wait for more would only make elections slower.
    read.entry("controller.quorum.append.linger.ms".to_owned()).or_insert_with(|| "0".to_owned());
    for refusal in refusals(Scope::Broker, &read) {
        problems.push(Problem::new(&origin(properties, refusal.name), refusal.why).help(AS_IN_KAFKA));
    }
    match BrokerConfig::from_properties(&read) {
        Ok(config) if problems.is_empty() => {
            Ok(BrokerConfig { of_process: passed_over, access: Some(Arc::default()), ..config })
        }
        outcome => {
            let errors = outcome.err().unwrap_or_default();
            problems.extend(errors.iter().map(|error| problem(properties, error)));
            Err(problems)
        }
    }
}

/// The problem that `why` finds with one of Kafka's settings. No message shows a secret, and a placeholder is not the value.
fn invalid(name: &str, given: &Given, why: impl Fn(&KafkaSetting) -> Option<String>) -> Option<Problem> {
    let known =
        setting(Scope::Broker, name).filter(|known| !known.is_secret && !given.value.contains("${"))?;
    let message = format!("`{name}` = `{}`: {}", shown(name, &given.value), why(known)?);
    Some(Problem::new(&given.origin, message).help(AS_IN_KAFKA))
}

/// Its value with addresses in the place of names: `controller-2:100` is `10.0.0.8:100`.
fn with_addresses(given: &Given) -> Result<String, Problem> {
    let mut addresses = Vec::new();
    for part in given.value.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let Some((host, most)) = part.rsplit_once(':') else {
            let message = format!("`{part}` has no connection count; expected host:count");
            return Err(Problem::new(&given.origin, message));
        };
        let host = host.trim_start_matches('[').trim_end_matches(']');
        match (host, 0).to_socket_addrs() {
            Ok(found) => addresses.extend(found.map(|address| format!("{}:{most}", address.ip()))),
            // A file may name hosts that are not up yet, or that only another network knows.
            Err(error) => warn!("{CONNECTIONS_OF_HOSTS}: `{host}` does not resolve and is ignored: {error}"),
        }
    }
    Ok(addresses.join(","))
}

/// Whether nobody misses a setting that the engine does not know: it is Kafka's and has no meaning here, or it is in a file and
/// no misspelling.
fn is_passed_over(name: &str, given: &Given) -> bool {
    if matches!(given.origin, Origin::File { .. }) {
        return may_be_passed_over(name, &given.value)
            || !is_missed(name) && !misspelt(name).is_some_and(|near| is_slip(name, near));
    }
    !PROCESS_KEYS.contains(&name) && has_no_meaning(Scope::Broker, name, &given.value)
}

/// Settings that only the answers of one process show: those that were `passed_over`, and its own.
pub(super) fn of_process(
    passed_over: &Properties,
    directory: &Path,
    listening: &Endpoint,
    advertised: &Endpoint,
    (roles, listener): (&str, &str),
) -> Properties {
    let shown = [
        ("log.dirs", std::path::absolute(directory).as_deref().unwrap_or(directory).display().to_string()),
        ("listeners", format!("{listener}://{listening}")),
        ("advertised.listeners", format!("{listener}://{advertised}")),
        ("process.roles", roles.to_owned()),
        // The level of the log under the name of Kafka's logger for everything.
        ("root", LevelFilter::current().to_string().to_uppercase()),
    ];
    let own = shown.into_iter().map(|(name, value)| (name.to_owned(), value));
    passed_over.clone().into_iter().chain(own).collect()
}

/// Where a setting was given, perhaps in a larger unit.
fn origin(properties: &ServerProperties, name: &str) -> Origin {
    let same = |(other, given): &(&str, &Given)| {
        in_millis(other, &given.value).is_some_and(|(millis, _)| millis == name)
    };
    let given = properties.get(name).or_else(|| properties.iter().find(same).map(|(_, given)| given));
    given.map_or_else(|| Origin::Flag("the combined settings".to_owned()), |given| given.origin.clone())
}

fn problem(properties: &ServerProperties, error: &ConfigError) -> Problem {
    let (ConfigError::Unknown { name, .. } | ConfigError::Invalid { name, .. }) = error;
    let is_known = is_missed(name) || PROCESS_KEYS.contains(&name.as_str());
    let message = if is_known { format!("`{name}` cannot be used here") } else { error.to_string() };
    let problem = Problem::new(&origin(properties, name), message);
    match error {
        ConfigError::Unknown { .. } if name == "broker.rack" => problem.help(
            "this is a per-node setting; use --racks a,b,c, or put it in a file for `tribunal serve --node ID --config FILE`",
        ),
        ConfigError::Unknown { .. } if name == AUTHORIZER => {
            problem.help("add --secure, or put it in a file for `tribunal serve --node ID --config FILE`")
        }
        ConfigError::Unknown { .. } if PROCESS_KEYS.contains(&name.as_str()) => problem.help(
            "this is a per-node setting; put it in a file for `tribunal serve --node ID --config FILE`",
        ),
        ConfigError::Unknown { .. } => problem.help(suggestion(name)),
        ConfigError::Invalid { .. } => problem,
    }
}

/// The setting that was probably meant.
fn misspelt(name: &str) -> Option<&'static str> {
    let known = KEYS.iter().filter(|key| key.scope == Scope::Broker).map(|key| key.name);
    nearest(name, known.chain(PROCESS_KEYS.iter().copied()).chain(in_larger_units()))
}

fn suggestion(name: &str) -> String {
    match misspelt(name) {
        Some(near) => format!("did you mean `{near}`?"),
        None if is_missed(name) => {
            "this setting is not supported, and ignoring it would change the cluster's guarantees".to_owned()
        }
        None => "`tribunal explain NAME` describes any supported setting".to_owned(),
    }
}

/// Reads `host:port`, with an IPv6 address in brackets.
pub(super) fn endpoint(given: &Given, text: &str) -> Result<Endpoint, Problem> {
    let wrong = |message: String| Problem::new(&given.origin, message);
    let (host, port) =
        text.rsplit_once(':').ok_or_else(|| wrong(format!("`{text}` has no port; expected host:port")))?;
    let port = port.parse().map_err(|_| wrong(format!("`{port}` is not a port; expected 0 to 65535")))?;
    let host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(address) if address.parse::<Ipv6Addr>().is_ok() => address,
        Some(address) => return Err(wrong(format!("`{address}` is not an IPv6 address"))),
        None => host,
    };
    Ok(Endpoint::new(host, port))
}
