//! Settings that are right one by one, and that Kafka does not start with, or can do nothing with, together.
//!
//! The rules are those that Apache Kafka 4.4.0 applies when it is started (`KafkaConfig`, `GroupCoordinatorConfig`,
//! `ProducerConfig`, `ConsumerConfig`, `LogConfig`). A served cluster refuses such settings too. A scenario runs with them, and
//! warns that no Kafka has its result.

use super::kafka::setting;
use super::{Assignor, Properties, Scope};

/// Why Kafka refuses settings.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Refusal {
    /// The setting to change.
    pub name: &'static str,
    /// A sentence for a person: what Kafka does, and what to write instead.
    pub why: String,
}

/// Most requests in flight of an idempotent producer.
const IDEMPOTENT_IN_FLIGHT_MAX: i64 = 5;
/// Fewest bytes of `log.cleaner.dedupe.buffer.size` for each thread, and one more.
const DEDUPE_BYTES_MIN: i64 = 1024 * 1024;

struct Given<'a> {
    scope: Scope,
    given: &'a Properties,
    refusals: Vec<Refusal>,
}

impl Given<'_> {
    fn text(&self, name: &str) -> Option<&str> {
        let default = || setting(self.scope, name).and_then(|setting| setting.default);
        self.given.get(name).map(|value| value.trim()).or_else(default)
    }

    fn number(&self, name: &str) -> i64 {
        self.text(name).and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    fn refuse(&mut self, name: &'static str, why: String) {
        self.refusals.push(Refusal { name, why });
    }

    /// Notes it if `name` is above `limit`.
    fn at_most(&mut self, name: &'static str, limit: &'static str) {
        let (value, most) = (self.number(name), self.number(limit));
        if value > most {
            // Whatever was set is what can be changed.
            let at = if self.given.contains_key(name) { name } else { limit };
            self.refuse(at, format!("{name}={value} must be at most {limit}={most}"));
        }
    }
}

/// Everything for which Kafka refuses these settings of one thing. What is wrong with a single value is not told here.
#[must_use]
pub fn refusals(scope: Scope, given: &Properties) -> Vec<Refusal> {
    let mut settings = Given { scope, given, refusals: Vec::new() };
    match scope {
        Scope::Broker => of_broker(&mut settings),
        Scope::Topic => settings.at_most("min.compaction.lag.ms", "max.compaction.lag.ms"),
        Scope::Producer => of_producer(&mut settings),
        Scope::Consumer => of_consumer(&mut settings),
        // The controller checks them when it takes them, against its own settings.
        Scope::Group | Scope::ClientMetrics => {}
    }
    settings.refusals
}

fn of_broker(broker: &mut Given<'_>) {
    broker.at_most("replica.fetch.wait.max.ms", "replica.socket.timeout.ms");
    broker.at_most("replica.fetch.wait.max.ms", "replica.lag.time.max.ms");
    for (least, value, most) in [
        (
            "group.consumer.min.session.timeout.ms",
            "group.consumer.session.timeout.ms",
            "group.consumer.max.session.timeout.ms",
        ),
        (
            "group.consumer.min.heartbeat.interval.ms",
            "group.consumer.heartbeat.interval.ms",
            "group.consumer.max.heartbeat.interval.ms",
        ),
    ] {
        broker.at_most(least, value);
        broker.at_most(value, most);
    }
    for name in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] {
        if broker.given.get(name).is_some_and(|value| value.trim().parse() == Ok(0)) {
            broker.refuse(name, format!("{name}=0 would retain nothing; use at least 1, or -1 for no limit"));
        }
    }
    if broker.text("log.cleaner.threads") == Some("0") {
        broker.refuse("log.cleaner.threads", "log.cleaner.threads must be at least 1".to_owned());
    }
    let threads = broker.number("log.cleaner.threads").max(1);
    if broker.number("log.cleaner.dedupe.buffer.size") / threads <= DEDUPE_BYTES_MIN {
        let why = format!(
            "log.cleaner.dedupe.buffer.size must be above {DEDUPE_BYTES_MIN} for each of log.cleaner.threads={threads}"
        );
        broker.refuse("log.cleaner.dedupe.buffer.size", why);
    }
    let protocols = broker.text("group.coordinator.rebalance.protocols").unwrap_or_default();
    if !protocols.split(',').any(|protocol| protocol.trim() == "classic") {
        broker.refuse("group.coordinator.rebalance.protocols", "`classic` must be included".to_owned());
    }
}

fn of_producer(producer: &mut Given<'_>) {
    let in_flight = producer.number("max.in.flight.requests.per.connection");
    let is_off = producer.text("enable.idempotence").is_some_and(|value| value.eq_ignore_ascii_case("false"));
    if in_flight > IDEMPOTENT_IN_FLIGHT_MAX && !is_off {
        let (kind, way_out) = match producer.text("transactional.id").is_some_and(|id| !id.is_empty()) {
            true => ("a transactional producer", ""),
            false => ("an idempotent producer", "; set enable.idempotence=false to allow more"),
        };
        let why = format!(
            "{kind} has at most {IDEMPOTENT_IN_FLIGHT_MAX} requests in flight, not {in_flight}{way_out}"
        );
        producer.refuse("max.in.flight.requests.per.connection", why);
    }
    let (batch, buffer) = (producer.number("batch.size"), producer.number("buffer.memory"));
    if batch > buffer {
        let at = if producer.given.contains_key("buffer.memory") { "buffer.memory" } else { "batch.size" };
        producer.refuse(
            at,
            format!("every send would fail: batch.size={batch} does not fit in buffer.memory={buffer}"),
        );
    }
}

fn of_consumer(consumer: &mut Given<'_>) {
    if consumer.given.get("group.id").is_some_and(|id| id.trim().is_empty()) {
        consumer
            .refuse("group.id", "group.id must not be empty; omit it to consume without a group".to_owned());
    }
    let is_legal = |id: &str| {
        (1..=249).contains(&id.len()) && id.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c))
    };
    if consumer.given.get("group.instance.id").is_some_and(|id| !is_legal(id.trim())) {
        let why = "group.instance.id must be 1 to 249 letters, digits, `.`, `_` and `-`; omit it for a dynamic member";
        consumer.refuse("group.instance.id", why.to_owned());
    }
    let strategy =
        consumer.given.get("partition.assignment.strategy").map(String::as_str).unwrap_or_default();
    let short = strategy
        .split(',')
        .filter_map(|name| Assignor::named(name.trim()).filter(|one| one.class() != name.trim()));
    let classes: Vec<&str> = short.map(Assignor::class).collect();
    if !classes.is_empty() {
        let why = format!("Kafka's consumer requires class names here: {}", classes.join(","));
        consumer.refuse("partition.assignment.strategy", why);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(scope: Scope, settings: &str) -> Vec<&'static str> {
        let pairs = settings.split(';').filter_map(|setting| setting.split_once('='));
        let given = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        refusals(scope, &given).into_iter().map(|refusal| refusal.name).collect()
    }

    /// Each line was asked of Apache Kafka 4.4.0.
    #[test]
    fn what_kafka_refuses_is_refused_and_nothing_else() {
        for (scope, settings, expected) in [
            (Scope::Producer, "", &[][..]),
            (
                Scope::Producer,
                "max.in.flight.requests.per.connection=6",
                &["max.in.flight.requests.per.connection"],
            ),
            (
                Scope::Producer,
                "max.in.flight.requests.per.connection=6;acks=1",
                &["max.in.flight.requests.per.connection"],
            ),
            (Scope::Producer, "max.in.flight.requests.per.connection=6;enable.idempotence=false", &[]),
            (Scope::Producer, "acks=1;retries=0", &[]),
            (Scope::Producer, "buffer.memory=10000", &["buffer.memory"]),
            (Scope::Consumer, "partition.assignment.strategy=range", &["partition.assignment.strategy"]),
            (
                Scope::Consumer,
                "partition.assignment.strategy=org.apache.kafka.clients.consumer.RangeAssignor",
                &[],
            ),
            (Scope::Consumer, "group.id=", &["group.id"]),
            (Scope::Consumer, "group.id=g;group.instance.id=", &["group.instance.id"]),
            (Scope::Consumer, "group.id=g;group.instance.id=a b", &["group.instance.id"]),
            (Scope::Broker, "", &[]),
            (Scope::Broker, "log.cleaner.threads=0", &["log.cleaner.threads"]),
            (Scope::Broker, "replica.lag.time.max.ms=400", &["replica.lag.time.max.ms"]),
            (
                Scope::Broker,
                "replica.fetch.wait.max.ms=500;replica.socket.timeout.ms=400",
                &["replica.fetch.wait.max.ms"],
            ),
            (Scope::Broker, "log.retention.ms=0", &["log.retention.ms"]),
            (Scope::Broker, "log.retention.hours=-1", &[]),
            (Scope::Broker, "log.cleaner.dedupe.buffer.size=1048576", &["log.cleaner.dedupe.buffer.size"]),
            (Scope::Broker, "log.cleaner.dedupe.buffer.size=1048577", &[]),
            (
                Scope::Broker,
                "log.cleaner.dedupe.buffer.size=2097152;log.cleaner.threads=2",
                &["log.cleaner.dedupe.buffer.size"],
            ),
            (
                Scope::Broker,
                "group.consumer.session.timeout.ms=10000",
                &["group.consumer.session.timeout.ms"],
            ),
            (
                Scope::Broker,
                "group.consumer.min.session.timeout.ms=6000;group.consumer.session.timeout.ms=10000",
                &[],
            ),
            (
                Scope::Broker,
                "group.consumer.heartbeat.interval.ms=1000",
                &["group.consumer.heartbeat.interval.ms"],
            ),
            (
                Scope::Broker,
                "group.coordinator.rebalance.protocols=consumer",
                &["group.coordinator.rebalance.protocols"],
            ),
            (Scope::Broker, "log.cleaner.min.compaction.lag.ms=10;log.cleaner.max.compaction.lag.ms=5", &[]),
            (Scope::Topic, "min.compaction.lag.ms=10;max.compaction.lag.ms=5", &["min.compaction.lag.ms"]),
        ] {
            assert_eq!(refused(scope, settings), expected, "{scope} {settings}");
        }
    }
}
