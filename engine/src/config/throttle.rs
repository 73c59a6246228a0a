//! Settings that hold replication back (KIP-73): the rate is the broker's, and a topic says which of its replicas it is for.

use super::Properties;
use super::key::Scope::{Broker, Topic};
use super::key::{INT_MAX, Key, Kind, LONG_MAX, dynamic, integer, key};
use super::typed::Lookup;
use crate::time::Duration;

/// How much throttled replicas may copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ThrottleConfig {
    /// `leader.replication.throttled.rate`: bytes a second that this broker sends.
    pub leader_rate: u64,
    /// `follower.replication.throttled.rate`: bytes a second that it gets.
    pub follower_rate: u64,
    /// `replication.quota.window.num`.
    pub window_num: usize,
    /// `replication.quota.window.size.seconds`.
    pub window_size: Duration,
}

impl ThrottleConfig {
    /// No limit.
    pub const UNLIMITED: u64 = LONG_MAX.unsigned_abs();

    pub(super) fn read(lookup: &Lookup<'_>) -> ThrottleConfig {
        let rate = |name| lookup.integer(name).unsigned_abs();
        ThrottleConfig {
            leader_rate: rate("leader.replication.throttled.rate"),
            follower_rate: rate("follower.replication.throttled.rate"),
            window_num: lookup.count("replication.quota.window.num"),
            window_size: lookup.seconds("replication.quota.window.size.seconds"),
        }
    }
}

/// The topic's list of replicas that a leader sends no more than its rate.
pub const LEADER_THROTTLED: &str = "leader.replication.throttled.replicas";
/// The topic's list of replicas that get no more than their broker's rate.
pub const FOLLOWER_THROTTLED: &str = "follower.replication.throttled.replicas";

pub(super) const KEYS: &[Key] = &[
    dynamic(key(
        Broker,
        "leader.replication.throttled.rate",
        integer(0, LONG_MAX),
        "9223372036854775807",
        "Maximum bytes per second that a broker sends as the leader of throttled replicas. Only out-of-sync followers are \
         delayed.",
    )),
    dynamic(key(
        Broker,
        "follower.replication.throttled.rate",
        integer(0, LONG_MAX),
        "9223372036854775807",
        "Maximum bytes per second that a broker fetches for its throttled replicas. Only lagging replicas are delayed.",
    )),
    key(
        Broker,
        "replication.quota.window.num",
        integer(1, INT_MAX),
        "11",
        "Number of samples over which replication quotas are measured.",
    ),
    key(
        Broker,
        "replication.quota.window.size.seconds",
        integer(1, INT_MAX),
        "1",
        "Duration of each replication quota sample.",
    ),
    key(
        Topic,
        LEADER_THROTTLED,
        Kind::Text,
        "",
        "Replicas throttled on the leader side: `*`, or pairs of partition and leader broker, such as `0:1,0:2`.",
    ),
    key(
        Topic,
        FOLLOWER_THROTTLED,
        Kind::Text,
        "",
        "Replicas throttled on the follower side: `*`, or pairs of partition and follower broker, such as `0:3,1:3`.",
    ),
];

/// Whether the list `name` of a topic has the replica of this partition on this broker: `*` is all, otherwise it has pairs of partition and broker.
#[must_use]
pub fn is_listed(topic: &Properties, name: &str, partition: i32, broker: i32) -> bool {
    let Some(list) = topic.get(name) else { return false };
    let is_it = |entry: &str| {
        let pair = entry.split_once(':').map(|(partition, broker)| (partition.parse(), broker.parse()));
        entry == "*" || pair == Some((Ok(partition), Ok(broker)))
    };
    list.split(',').map(str::trim).any(is_it)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::check;

    #[test]
    fn a_list_that_kafka_refuses_is_refused() {
        assert!(check(Topic, FOLLOWER_THROTTLED, "0:1,1:2").is_ok());
        assert!(check(Topic, FOLLOWER_THROTTLED, "0-1").is_err());
    }

    #[test]
    fn a_list_names_replicas_by_partition_and_broker_or_all_of_them() {
        let throttled = |list: &str, partition, broker| {
            let topic = [(LEADER_THROTTLED.to_owned(), list.to_owned())].into();
            is_listed(&topic, LEADER_THROTTLED, partition, broker)
        };
        assert!(throttled("0:1, 1:2", 1, 2) && throttled("*", 7, 3));
        assert!(!throttled("0:1, 1:2", 1, 1) && !throttled("", 0, 1));
        assert!(!is_listed(&Properties::new(), LEADER_THROTTLED, 0, 1));
    }
}
