//! What librdkafka, and the clients made of it, have in place of Kafka's settings: other names, other words, other defaults.
//!
//! Its clients have `socket.timeout.ms`, given or by default, and Java's do not. That is how settings that were translated to
//! Kafka's names still say which library they are for.

use super::key::INT_MAX;
use super::{ConfigError, ProducerConfig, Properties, Scope, key};
use crate::time::Duration;

/// How long a client waits for a response.
pub const SOCKET_TIMEOUT: &str = "socket.timeout.ms";
/// librdkafka also calls it `message.timeout.ms`.
const DELIVERY_TIMEOUT: &str = "delivery.timeout.ms";
const TRANSACTION_TIMEOUT: &str = "transaction.timeout.ms";
const TRANSACTION_TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// By default a request times out this long before its transaction. It may time out at most this long after it.
const MARGIN: Duration = Duration::from_millis(100);

/// Whether a file with this name in it is written for librdkafka.
#[must_use]
pub fn is_own_name(name: &str) -> bool {
    name == SOCKET_TIMEOUT || kafkas_name(name).is_some()
}

/// Settings of librdkafka, and Kafka's settings whose values mean the same.
const NAMES: &[(&str, &str)] = &[
    ("metadata.broker.list", "bootstrap.servers"),
    ("request.required.acks", "acks"),
    ("queue.buffering.max.ms", "linger.ms"),
    ("message.send.max.retries", "retries"),
    ("message.timeout.ms", "delivery.timeout.ms"),
    ("compression.codec", "compression.type"),
    ("max.in.flight", "max.in.flight.requests.per.connection"),
    ("fetch.wait.max.ms", "fetch.max.wait.ms"),
    ("fetch.message.max.bytes", "max.partition.fetch.bytes"),
];

/// The settings for which Kafka has another name.
pub fn names() -> impl Iterator<Item = &'static str> {
    NAMES.iter().map(|(name, _)| *name)
}

/// What Kafka calls a setting of librdkafka, if its value means the same.
#[must_use]
pub fn kafkas_name(name: &str) -> Option<&'static str> {
    NAMES.iter().find(|(known, _)| *known == name).map(|(_, kafkas)| *kafkas)
}

/// What Kafka calls a value of a setting that has the same name there.
#[must_use]
pub fn kafkas_value(name: &str, value: &str) -> Option<&'static str> {
    Some(match (name, value) {
        ("auto.offset.reset", "smallest" | "beginning") => "earliest",
        ("auto.offset.reset", "largest" | "end") => "latest",
        ("auto.offset.reset", "error") => "none",
        _ => return None,
    })
}

/// The defaults of librdkafka that promise something else than Kafka's, or take another time.
const DEFAULTS: &[(Scope, &str, &str)] = &[
    (Scope::Producer, "enable.idempotence", "false"),
    (Scope::Producer, "max.in.flight.requests.per.connection", "1000000"),
    (Scope::Producer, "delivery.timeout.ms", "300000"),
    (Scope::Producer, "batch.size", "1000000"),
    (Scope::Producer, "max.request.size", "1000000"),
    (Scope::Producer, "send.buffer.bytes", "-1"),
    (Scope::Producer, SOCKET_TIMEOUT, "60000"),
    (Scope::Consumer, "isolation.level", "read_committed"),
    (Scope::Consumer, "receive.buffer.bytes", "-1"),
    (Scope::Consumer, SOCKET_TIMEOUT, "60000"),
];

/// Those that do not apply to an idempotent producer.
pub const WITHOUT_IDEMPOTENCE: [&str; 2] = ["enable.idempotence", "max.in.flight.requests.per.connection"];

/// What applies in place of Kafka's default where nothing else is set. [`fill_in`] also adjusts it to the transaction timeout.
pub fn defaults<'a>(
    scope: Scope,
    value_of: impl Fn(&str) -> Option<&'a str>,
) -> Vec<(&'static str, &'static str)> {
    let is_idempotent = value_of("enable.idempotence")
        .is_some_and(|value| value.eq_ignore_ascii_case("true"))
        || value_of("transactional.id").is_some();
    DEFAULTS
        .iter()
        .filter(|(of, name, _)| *of == scope && value_of(name).is_none())
        .filter(|(_, name, _)| !is_idempotent || !WITHOUT_IDEMPOTENCE.contains(name))
        .map(|(_, name, value)| (*name, *value))
        .collect()
}

/// Adds librdkafka's defaults to the settings of a client, and returns their names.
pub fn fill_in(scope: Scope, given: &mut Properties) -> Vec<&'static str> {
    let transaction = given.get("transactional.id").and_then(|_| of_producer(given, TRANSACTION_TIMEOUT));
    let transaction = transaction.map(|timeout| timeout.max(TRANSACTION_TIMEOUT_MIN));
    let unset = defaults(scope, |name| given.get(name).map(String::as_str));
    for (name, value) in &unset {
        let value = match (*name, transaction) {
            (DELIVERY_TIMEOUT, Some(timeout)) => timeout.as_millis().to_string(),
            (SOCKET_TIMEOUT, Some(timeout)) => timeout.saturating_sub(MARGIN).as_millis().to_string(),
            _ => (*value).to_owned(),
        };
        given.insert((*name).to_owned(), value);
    }
    unset.into_iter().map(|(name, _)| name).collect()
}

/// Changes one setting of a client of librdkafka. Settings that have their defaults get the defaults that apply afterward.
pub fn change(scope: Scope, given: &mut Properties, name: &str, value: &str) {
    let has_default = |name: &&str| {
        let mut without = given.clone();
        without.remove(*name);
        fill_in(scope, &mut without);
        without.get(*name) == given.get(*name)
    };
    let unset: Vec<&str> = DEFAULTS.iter().map(|(_, name, _)| *name).filter(has_default).collect();
    given.retain(|name, _| !unset.contains(&name.as_str()));
    given.insert(name.to_owned(), value.to_owned());
    fill_in(scope, given);
}

/// Whether these are the settings of a client of librdkafka.
#[must_use]
pub fn is_client(given: &Properties) -> bool {
    given.contains_key(SOCKET_TIMEOUT)
}

/// How long a client of librdkafka waits for a response; `None` for a Java client.
#[must_use]
pub fn socket_timeout(given: &Properties) -> Option<Duration> {
    millis(given.get(SOCKET_TIMEOUT)?)
}

/// How long a producer of librdkafka lets the leader wait for replicas (`request.timeout.ms`); `None` for a Java client.
#[must_use]
pub fn ack_timeout(given: &Properties) -> Option<Duration> {
    is_client(given).then(|| of_producer(given, "request.timeout.ms"))?
}

fn of_producer(given: &Properties, name: &str) -> Option<Duration> {
    millis(given.get(name).map(String::as_str).or_else(|| Some(key(Scope::Producer, name)?.default))?)
}

fn millis(value: &str) -> Option<Duration> {
    value.trim().parse().ok().map(Duration::from_millis)
}

/// A producer with librdkafka's timeouts, or the reason why librdkafka does not start it.
pub(super) fn producer(
    mut config: ProducerConfig,
    socket_timeout: Duration,
    given: &Properties,
) -> Result<ProducerConfig, ConfigError> {
    let refuse = |name: &str, needs: String| {
        let (value, problem) =
            (given.get(name).cloned().unwrap_or_default(), format!("librdkafka needs {needs}"));
        Err(ConfigError::Invalid { name: name.to_owned(), value, problem })
    };
    if config.transactional_id.is_some() {
        let (limit, millis) = (config.transaction_timeout, config.transaction_timeout.as_millis());
        if limit < TRANSACTION_TIMEOUT_MIN {
            return refuse(TRANSACTION_TIMEOUT, format!("at least {}", TRANSACTION_TIMEOUT_MIN.as_millis()));
        }
        if config.delivery_timeout > limit {
            return refuse(DELIVERY_TIMEOUT, format!("at most {TRANSACTION_TIMEOUT} = {millis}"));
        }
        if socket_timeout > limit + MARGIN {
            let (margin, most) = (MARGIN.as_millis(), (limit + MARGIN).as_millis());
            return refuse(SOCKET_TIMEOUT, format!("at most {TRANSACTION_TIMEOUT} + {margin} = {most}"));
        }
    }
    if config.delivery_timeout.is_zero() {
        // No limit.
        config.delivery_timeout = Duration::from_millis(INT_MAX.unsigned_abs());
    } else if config.delivery_timeout <= config.linger {
        return refuse(DELIVERY_TIMEOUT, format!("more than linger.ms = {}", config.linger.as_millis()));
    }
    config.request_timeout = socket_timeout;
    Ok(config)
}
