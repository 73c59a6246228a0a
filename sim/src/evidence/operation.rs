//! What reassignments copied and under which throttles, and where rolling restarts stood when the load ended.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::config::Properties;
use tribunal_engine::config::throttle::{ThrottleConfig, is_listed};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Altered, THROTTLED_RATES, THROTTLED_REPLICAS};
use tribunal_scenario::reassignment::Assignment;

/// The two sides of a replication throttle, in the order of [`THROTTLED_RATES`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Side {
    /// What a broker sends.
    Leader,
    /// What it fetches.
    Follower,
}

/// The settings that throttle replication at some time.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Throttles {
    /// Those of `server.properties`.
    at_start: Properties,
    /// The dynamic settings of each broker, and their default.
    brokers: BTreeMap<Option<NodeId>, Properties>,
    topics: BTreeMap<TopicName, Properties>,
    /// How often one of them has changed.
    pub(crate) changes: u64,
    /// The reassignments under way that have set a throttle, and where they have.
    pub(crate) users: usize,
    pub(crate) set_on: (BTreeMap<TopicName, [BTreeSet<String>; 2]>, BTreeSet<NodeId>),
}

impl Throttles {
    pub(crate) fn of(plan: &Plan) -> Throttles {
        let throttled = plan.topics.iter().filter(|topic| topic.is_throttled());
        Throttles {
            at_start: plan.cluster.properties.clone(),
            topics: throttled.map(|topic| (topic.name.clone(), topic.properties.clone())).collect(),
            ..Throttles::default()
        }
    }

    /// Follows a change of any setting; `None` deletes it.
    pub(crate) fn change(&mut self, of: &Altered, name: &str, value: Option<&str>) {
        if !THROTTLED_RATES.contains(&name) && !THROTTLED_REPLICAS.contains(&name) {
            return;
        }
        let settings = match of {
            Altered::Topic(topic) => self.topics.entry(topic.clone()).or_default(),
            Altered::AllBrokers => self.brokers.entry(None).or_default(),
            Altered::Broker(id) => self.brokers.entry(Some(*id)).or_default(),
        };
        let before = match value {
            Some(value) => settings.insert(name.to_owned(), value.to_owned()),
            None => settings.remove(name),
        };
        self.changes += u64::from(before.as_deref() != value);
    }

    /// The rate of a broker in bytes per second, if it has one.
    #[must_use]
    pub fn rate(&self, side: Side, broker: NodeId) -> Option<u64> {
        let layers = [self.brokers.get(&Some(broker)), self.brokers.get(&None), Some(&self.at_start)];
        let rate =
            layers.into_iter().flatten().find_map(|layer| layer.get(THROTTLED_RATES[side as usize]))?;
        rate.trim().parse().ok().filter(|rate| *rate < ThrottleConfig::UNLIMITED)
    }

    /// Whether a replica counts against that rate.
    #[must_use]
    pub fn covers(&self, side: Side, partition: &TopicPartition, broker: NodeId) -> bool {
        let list = THROTTLED_REPLICAS[side as usize];
        self.topics
            .get(&partition.topic)
            .is_some_and(|topic| is_listed(topic, list, partition.partition.0, broker.0))
    }
}

/// What was seen of a reassignment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Transfer {
    /// Where it moves partitions; empty until the operator knows that.
    pub assignment: Assignment,
    /// A partition with more replicas than there are brokers left, and those two numbers.
    pub misfit: Option<(TopicPartition, usize, usize)>,
    /// When the operator had chosen the replicas.
    pub planned: Option<Instant>,
    /// The partitions of the scenario at that time.
    pub sources: BTreeMap<TopicPartition, Source>,
    /// The new replicas.
    pub copies: Vec<NewReplica>,
    /// The times of [`NewReplica::gaps`]: under load, and since a throttle last changed.
    pub times: Vec<Instant>,
    /// The throttles at those times.
    pub throttles: Throttles,
    /// When the load ended.
    pub load_ended: Option<Instant>,
}

/// A partition before a reassignment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Source {
    /// Its leader; while it has new replicas, the latest under load.
    pub leader: NodeId,
    /// Its replicas.
    pub replicas: Vec<NodeId>,
    /// The bytes that a thousand offsets took in its log from then until the load ended.
    pub bytes_per_thousand: u64,
}

/// A replica that a reassignment creates.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewReplica {
    /// Its partition.
    pub partition: TopicPartition,
    /// Its broker.
    pub broker: NodeId,
    /// The bytes of the partition when it was planned.
    pub size: u64,
    /// The bytes that it copied until its partition was reassigned.
    pub copied: u64,
    /// The bytes that it lacked at each of [`Transfer::times`].
    pub gaps: Vec<u64>,
}

/// A rolling restart at the end of the load.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnfinishedRoll {
    /// The nodes that it had stopped and started again.
    pub restarted: usize,
    /// What it waited for and since when, unless a node was down on purpose.
    pub wait: Option<(Awaited, Instant)>,
}

/// What a rolling restart waits for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Awaited {
    /// A broker to be unfenced.
    Broker(NodeId),
    /// Every controller to be in the quorum.
    Quorum,
    /// A replica to be in the ISR.
    Replica(TopicPartition, NodeId),
    /// The cluster to describe its topics.
    Response,
}
