//! How to recognize the settings of a client that uses librdkafka, and what they are called in Kafka.

use tribunal_engine::config::Scope;
use tribunal_engine::config::librdkafka::{is_own_name, kafkas_name, kafkas_value};

use crate::Reading;

const OFFSET_STORE: &str = "enable.auto.offset.store";
const BUFFER: &str = "queue.buffering.max.kbytes";
pub(crate) const KEYS: &[&str] =
    &[OFFSET_STORE, BUFFER, "socket.receive.buffer.bytes", "socket.send.buffer.bytes"];

/// Names that Java's client does not have. A Java application may have them for its own use.
const TYPICAL: &[&str] = &[
    "api.version.request",
    "batch.num.messages",
    "broker.version.fallback",
    "enable.gapless.guarantee",
    "enable.partition.eof",
    "queue.buffering.max.messages",
    "queued.max.messages.kbytes",
    "queued.min.messages",
    "sasl.mechanisms",
    "sasl.password",
    "sasl.username",
    "socket.keepalive.enable",
    "ssl.ca.location",
    "ssl.certificate.location",
    "statistics.interval.ms",
    "topic.metadata.refresh.interval.ms",
    BUFFER,
    OFFSET_STORE,
];
const ONLY_JAVA: &[&str] =
    &["key.deserializer", "key.serializer", "sasl.jaas.config", "ssl.truststore.location"];

/// More names that librdkafka refuses. A file that is shared by several programs can have them beside its own.
const OF_JAVA: &[&str] = &[
    "buffer.memory",
    "fetch.max.wait.ms",
    "interceptor.classes",
    "max.block.ms",
    "max.poll.records",
    "max.request.size",
    "partitioner.class",
    "value.deserializer",
    "value.serializer",
];

/// Whether a client's properties have neither a prefix nor a name that tells its library.
pub(crate) fn fits_both(reading: &Reading) -> bool {
    let names: Vec<&str> = reading.entries.iter().map(|entry| entry.name.as_str()).collect();
    reading.entries.iter().all(|entry| entry.written.is_none() && entry.default_of.is_none())
        && marker(&names).is_none()
        && !names.iter().any(|name| ONLY_JAVA.contains(name) || OF_JAVA.contains(name))
}

/// The index of the name that shows that these are the settings of librdkafka.
#[must_use]
pub fn marker(names: &[&str]) -> Option<usize> {
    let typical = names.iter().position(|name| TYPICAL.contains(name));
    let is_java = names.iter().any(|name| ONLY_JAVA.contains(name));
    names.iter().position(|name| is_own_name(name)).or(typical.filter(|_| !is_java))
}

/// Kafka's name and value for a setting of librdkafka.
#[must_use]
pub fn translate<'n>(scope: Scope, name: &'n str, value: &str) -> (&'n str, String) {
    let kibibytes = value.trim().parse::<u32>().map(|count| (u64::from(count) << 10).to_string());
    match (scope, name, kibibytes) {
        (Scope::Producer, BUFFER, Ok(bytes)) => ("buffer.memory", bytes),
        (Scope::Producer, "linger.ms" | "queue.buffering.max.ms", _)
            if let Ok(millis @ 0.0..=900_000.0) = value.trim().parse::<f64>() =>
        {
            ("linger.ms", millis.ceil().to_string())
        }
        (Scope::Producer, "message.max.bytes", _) => ("max.request.size", value.to_owned()),
        (
            Scope::Producer | Scope::Consumer,
            "socket.send.buffer.bytes" | "socket.receive.buffer.bytes",
            _,
        ) => (&name["socket.".len()..], if value.trim() == "0" { "-1" } else { value }.to_owned()),
        _ => (kafkas_name(name).unwrap_or(name), kafkas_value(name, value).unwrap_or(value).to_owned()),
    }
}

/// librdkafka commits on a thread of its own, and by default stores an offset as soon as it returns the record.
pub(super) fn commits_early(reading: &Reading) -> bool {
    let names: Vec<&str> = reading.entries.iter().map(|entry| entry.name.as_str()).collect();
    (reading.is_of_librdkafka || marker(&names).is_some())
        && !reading.value(OFFSET_STORE).is_some_and(|value| value.eq_ignore_ascii_case("false"))
}
