//! Settings and partitions that faults change during a run, and the plan by which such a run is judged.
//!
//! Brokers and clients do not take a new value all at once, and records that were written under the old one stay. So once a setting has
//! changed, the judge takes the weaker of its values: the one that promises less, or explains more.

use std::time::Duration;

use tribunal_engine::config::throttle::{FOLLOWER_THROTTLED, LEADER_THROTTLED};
use tribunal_engine::config::{
    BrokerConfig, ConsumerConfig, ProducerConfig, Properties, Scope, TopicConfig, broker_key_of, key,
};
use tribunal_engine::id::{NodeId, TopicName};

use super::{Injection, Plan, TopicPlan, Writer};
use crate::action::Action;
use crate::target::Target;

/// Settings that say who a client is, or what its guarantees mean. They keep their value throughout a run.
pub const UNCHANGEABLE: &[&str] = &[
    "auto.offset.reset",
    "cleanup.policy",
    "enable.auto.commit",
    "group.id",
    "group.instance.id",
    "isolation.level",
    "log.cleanup.policy",
    "log.message.timestamp.type",
    "message.timestamp.type",
    "socket.timeout.ms",
    "transactional.id",
];

/// The settings of brokers that throttle replication: that of leaders, and that of followers.
pub const THROTTLED_RATES: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
/// The settings of topics that say to which replicas they apply.
pub const THROTTLED_REPLICAS: [&str; 2] = [LEADER_THROTTLED, FOLLOWER_THROTTLED];

/// Of two numbers the smaller is the weaker, except for these.
const LARGER_IS_WEAKER: &[&str] = &[
    "auto.commit.interval.ms",
    "batch.size",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "flush.messages",
    "flush.ms",
    "heartbeat.interval.ms",
    "linger.ms",
    "log.cleaner.backoff.ms",
    "log.flush.interval.messages",
    "log.flush.interval.ms",
    "max.in.flight.requests.per.connection",
    "max.poll.records",
    "metadata.max.age.ms",
    "reconnect.backoff.max.ms",
    "reconnect.backoff.ms",
    "retries",
    "retry.backoff.max.ms",
    "retry.backoff.ms",
];

/// Settings with words as values, the weakest first.
const WEAKEST_FIRST: &[(&str, &[&str])] = &[
    ("acks", &["0", "1"]),
    ("enable.idempotence", &["false"]),
    ("group.protocol", &["classic"]),
    ("partition.assignment.strategy", &["org.apache.kafka.clients.consumer.CooperativeStickyAssignor"]),
    ("partitioner.class", &["org.apache.kafka.clients.producer.RoundRobinPartitioner"]),
    ("partitioner.ignore.keys", &["true"]),
    ("unclean.leader.election.enable", &["true"]),
];

/// Clients wait for so long, and the judge takes the shorter value.
const TIMEOUTS: &[&str] =
    &["max.poll.interval.ms", "request.timeout.ms", "session.timeout.ms", "transaction.timeout.ms"];

/// What only one of the two group protocols accepts.
const OF_CLASSIC: &[&str] = &["heartbeat.interval.ms", "partition.assignment.strategy", "session.timeout.ms"];
const OF_CONSUMER: &[&str] = &["group.remote.assignor"];

/// New settings of a topic or of brokers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Alteration {
    /// Whose.
    pub of: Altered,
    /// The settings that change.
    pub config: Properties,
}

/// Whose settings change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Altered {
    /// A topic's.
    Topic(TopicName),
    /// The default of all brokers.
    AllBrokers,
    /// One broker's.
    Broker(NodeId),
}

/// What the judge adds to the times that follow from a plan's settings.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tolerance {
    /// How much longer clients may wait, with the other timeouts that they have before or after a restart.
    pub wait: Duration,
    /// How far two wall clocks may be apart.
    pub clock: Duration,
}

/// The settings of a client after a restart with these changes. One that changes its group protocol drops those of the old one.
pub fn restarted_with(before: &Properties, changes: &Properties) -> Properties {
    let dropped = match changes.get("group.protocol").map(|protocol| protocol.eq_ignore_ascii_case("classic"))
    {
        Some(true) => OF_CONSUMER,
        Some(false) => OF_CLASSIC,
        None => &[],
    };
    let kept = before.iter().filter(|(name, _)| !dropped.contains(&name.as_str()));
    kept.chain(changes).map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn value_in<'a>(scope: Scope, given: &'a Properties, name: &str) -> &'a str {
    given
        .get(name)
        .map(String::as_str)
        .or_else(|| Some(key(scope, name)?.effective_default()))
        .unwrap_or_default()
}

fn weaker<'a>(name: &str, old: &'a str, new: &'a str) -> &'a str {
    if let Some((_, order)) = WEAKEST_FIRST.iter().find(|(known, _)| *known == name) {
        let rank = |value: &str| {
            order.iter().position(|word| word.eq_ignore_ascii_case(value.trim())).unwrap_or(usize::MAX)
        };
        return if rank(old) < rank(new) { old } else { new };
    }
    // A negative number stands for no limit.
    let number =
        |value: &str| value.trim().parse::<f64>().ok().map(|it| if it < 0.0 { f64::INFINITY } else { it });
    match number(old).zip(number(new)) {
        Some((before, after)) if (before > after) == LARGER_IS_WEAKER.contains(&name) => old,
        _ => new,
    }
}

/// Gives `given` the weaker value of each setting that changes. `old` says what applied so far.
fn weaken(given: &mut Properties, changes: &Properties, old: impl Fn(&Properties, &str) -> String) {
    for (name, new) in changes {
        let old = old(given, name);
        if weaker(name, &old, new) != old {
            given.insert(name.clone(), new.clone());
        }
    }
}

/// The weaker settings of a client; its `new` ones if those contradict each other.
fn weaker_client<C>(
    scope: Scope,
    old: &Properties,
    new: &Properties,
    read: impl Fn(&Properties) -> Option<C>,
) -> Option<(Properties, C)> {
    let mut given = old.clone();
    weaken(&mut given, new, |given, name| value_in(scope, given, name).to_owned());
    if let Some(protocol) = given.get_key_value("group.protocol") {
        given = restarted_with(&given, &Properties::from([(protocol.0.clone(), protocol.1.clone())]));
    }
    [given, new.clone()].into_iter().find_map(|given| read(&given).map(|config| (given, config)))
}

impl Plan {
    fn injections(&self) -> impl Iterator<Item = &Injection> {
        self.faults.iter().flat_map(|fault| &fault.injections)
    }

    /// How many partitions a topic has if every fault that adds some fires.
    pub fn most_partitions(&self, topic: &TopicPlan) -> i32 {
        let counts = self.injections().filter_map(|injection| match &injection.action {
            Action::AddPartitions { topic: grown, partitions } if *grown == topic.name => Some(*partitions),
            _ => None,
        });
        counts.fold(topic.partitions, i32::max)
    }

    /// Whether a fault adds partitions to a topic.
    #[must_use]
    pub fn adds_partitions(&self, name: &TopicName) -> bool {
        self.injections().any(|it| matches!(&it.action, Action::AddPartitions { topic, .. } if topic == name))
    }

    /// Whether a fault can make a writer choose another partition for a key.
    pub(crate) fn can_move_keys(&self, writer: Writer<'_>) -> bool {
        let changes_partitioner = |injection: &Injection| {
            let is_hit = |target: &Target| match target.base() {
                Target::Producer(name) | Target::Consumer(name) => name == writer.name,
                _ => true,
            };
            ["partitioner.class", "partitioner.ignore.keys"]
                .iter()
                .any(|name| injection.config.contains_key(*name))
                && injection.targets.0.iter().any(is_hit)
        };
        self.adds_partitions(writer.topic) || self.injections().any(changes_partitioner)
    }

    /// Takes every replica as throttled to this rate: an operation chooses some while it runs.
    pub fn weaken_by_throttle(&mut self, rate: u64) {
        let config =
            |names: [&str; 2], value: &str| names.map(|name| (name.to_owned(), value.to_owned())).into();
        self.weaken(&Alteration {
            of: Altered::AllBrokers,
            config: config(THROTTLED_RATES, &rate.to_string()),
        });
        for topic in self.topics.iter().map(|topic| topic.name.clone()).collect::<Vec<_>>() {
            self.weaken(&Alteration { of: Altered::Topic(topic), config: config(THROTTLED_REPLICAS, "*") });
        }
    }

    /// The same plan with the `throttle` of each of its operations as settings.
    #[must_use]
    pub fn with_throttles(&self) -> Plan {
        let mut plan = self.clone();
        for injection in self.injections() {
            if let Action::Reassign { throttle: Some(rate), .. } = injection.action {
                plan.weaken_by_throttle(rate);
            }
        }
        plan
    }

    /// Takes the weaker value of each setting that an operator changes.
    pub fn weaken(&mut self, Alteration { of, config }: &Alteration) {
        let Altered::Topic(name) = of else {
            weaken(&mut self.cluster.properties, config, |given, name| {
                value_in(Scope::Broker, given, name).to_owned()
            });
            if let Ok(config) = BrokerConfig::from_properties(&self.cluster.properties) {
                self.cluster.config = config;
                self.read_topics();
            }
            return;
        };
        let Some(topic) = self.topics.iter_mut().find(|topic| topic.name == *name) else { return };
        weaken(&mut topic.properties, config, |given, name| {
            let inherited = || self.cluster.properties.get(broker_key_of(key(Scope::Topic, name)?)?.name);
            given
                .get(name)
                .or_else(inherited)
                .map_or_else(|| value_in(Scope::Topic, given, name), String::as_str)
                .to_owned()
        });
        topic.config = TopicConfig::from_properties(&topic.properties, self.cluster.config.topic_defaults)
            .unwrap_or(topic.config);
    }

    /// Takes the weaker value of each setting with which a client of a table starts again.
    pub fn weaken_client(&mut self, table: &str, new: &Properties) {
        for table in self.producers.iter_mut().filter(|one| one.name == table) {
            let read = |given: &Properties| ProducerConfig::from_properties(given).ok();
            if let Some(weaker) = weaker_client(Scope::Producer, &table.properties, new, read) {
                (table.properties, table.config) = weaker;
            }
        }
        for table in self.consumers.iter_mut().filter(|one| one.name == table) {
            let read = |given: &Properties| ConsumerConfig::from_properties(given).ok();
            let protocol = |given| value_in(Scope::Consumer, given, "group.protocol");
            if let Some(group) = &mut table.group {
                group.is_mixed |= !protocol(&table.properties).eq_ignore_ascii_case(protocol(new));
            }
            if let Some(weaker) = weaker_client(Scope::Consumer, &table.properties, new, read) {
                (table.properties, table.config) = weaker;
            }
        }
    }

    /// What its faults may add to waits and to the error of clocks.
    pub(crate) fn leeway_for_faults(&self) -> Tolerance {
        let clock = self.injections().map(|injection| match injection.action {
            Action::ClockJump { millis } => Duration::from_millis(millis.unsigned_abs()),
            Action::ClockDrift { ppm } => injection
                .duration
                .map_or(self.run.duration, |lasts| lasts.max)
                .mul_f64(ppm.unsigned_abs() as f64 / 1e6),
            _ => Duration::ZERO,
        });
        let waits = self.injections().flat_map(|injection| {
            injection.targets.0.iter().map(|target| self.other_wait(target, &injection.config))
        });
        Tolerance { wait: waits.max().unwrap_or_default(), clock: clock.sum() }
    }

    /// By how much the timeouts of clients differ before and after a restart.
    fn other_wait(&self, target: &Target, changes: &Properties) -> Duration {
        let table = match target.base() {
            Target::Producer(name) => {
                self.producers.iter().find(|it| it.name == *name).map(|it| (Scope::Producer, &it.properties))
            }
            Target::Consumer(name) => {
                self.consumers.iter().find(|it| it.name == *name).map(|it| (Scope::Consumer, &it.properties))
            }
            _ => None,
        };
        let Some((scope, before)) = table.filter(|_| !changes.is_empty()) else { return Duration::ZERO };
        let after = restarted_with(before, changes);
        let millis =
            |given: &Properties, name: &str| value_in(scope, given, name).trim().parse::<u64>().unwrap_or(0);
        let timeouts = TIMEOUTS
            .iter()
            .map(|name| Duration::from_millis(millis(before, name).abs_diff(millis(&after, name))));
        let group = &self.cluster.config.group;
        let sessions = changes
            .contains_key("group.protocol")
            .then(|| group.consumer_session_timeout + group.consumer_heartbeat_interval * 2);
        timeouts.chain(sessions).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_weaker_value_is_the_same_in_either_order() {
        for (name, weak, strong) in [
            ("min.insync.replicas", "1", "2"),
            ("retention.ms", "1000", "-1"),
            ("flush.messages", "100", "1"),
            ("acks", "1", "all"),
            ("acks", "0", "1"),
            ("unclean.leader.election.enable", "true", "false"),
        ] {
            assert_eq!([weaker(name, weak, strong), weaker(name, strong, weak)], [weak; 2], "{name}");
        }
    }
}
