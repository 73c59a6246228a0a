//! From the plan of a variant to what runs on a real cluster: its names, its clients, and what cannot run there.

use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::time::Duration;
use tribunal_scenario::plan::{Client, ConsumerPlan, ProducerPlan};
use tribunal_scenario::{Plan, Scenario};

use crate::sizes::Sizes;
use crate::value::HEAD_BYTES;

/// The time that a cluster gets to recover, unless the scenario states one or its settings need more.
const SETTLE: Duration = Duration::from_secs(60);
/// The most that a record takes in a log besides its content: that is when it has a batch of its own.
pub(crate) const RECORD_OVERHEAD_BYTES: u64 = 72;

/// A partition: the index of its topic in the plan, and its number.
pub(crate) type Place = (usize, i32);

/// What a load does that a scenario has no key for.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Style {
    /// Records are evenly spaced, instead of being a Poisson process.
    pub is_even: bool,
    /// Members do not wait for their commits.
    pub commits_async: bool,
    /// Consumers wait until so many records are acknowledged. The time until they have drained this share of them is reported.
    pub backlog: Option<(u64, f64)>,
    /// The sizes of all values. `value-size` is then their mean.
    pub sizes: Option<Sizes>,
}

/// What one client does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    /// With the index of its table.
    Producer(usize),
    /// With the index of its table, and its number in the group.
    Consumer(usize, u32),
}

/// One run of one variant.
pub(crate) struct Workload {
    pub(crate) plan: Plan,
    pub(crate) style: Style,
    pub(crate) warm_up: Duration,
    /// The settings that `bench` would add to its topics, and that the cluster refuses.
    pub(crate) left_out: Vec<&'static str>,
    /// What its topics and groups begin with.
    prefix: String,
    /// The names that the topics of the plan have in the cluster.
    pub(crate) topics: Vec<TopicName>,
    /// The producers come first, so their index is the one in the ids of their records.
    pub(crate) clients: Vec<Role>,
}

impl Workload {
    pub(crate) fn new(plan: Plan, style: Style, warm_up: Duration, prefix: &str) -> Workload {
        let topics =
            plan.topics.iter().map(|topic| TopicName::new(&format!("{prefix}-{}", topic.name))).collect();
        let producers = plan.producers.iter().enumerate();
        let producers = producers.flat_map(|(table, own)| (0..own.count).map(move |_| Role::Producer(table)));
        let consumers = plan.consumers.iter().enumerate().flat_map(|(table, own)| {
            let hosts = own.group.as_ref().map_or(1, |group| group.members + group.added_max);
            (0..hosts).map(move |number| Role::Consumer(table, number))
        });
        Workload {
            clients: producers.chain(consumers).collect(),
            topics,
            prefix: prefix.to_owned(),
            plan,
            style,
            warm_up,
            left_out: Vec::new(),
        }
    }

    /// The id that the group of a table has in the cluster.
    pub(crate) fn group_id(&self, table: &ConsumerPlan) -> Option<String> {
        Some(format!("{}-{}", self.prefix, table.group.as_ref()?.id))
    }

    pub(crate) fn groups(&self) -> impl Iterator<Item = String> {
        self.plan.consumers.iter().filter_map(|table| self.group_id(table))
    }

    /// The table of each producing client.
    pub(crate) fn producers(&self) -> impl Iterator<Item = &ProducerPlan> {
        self.plan.producers.iter().flat_map(|table| std::iter::repeat_n(table, table.count as usize))
    }

    /// Whether a client has no process until a fault adds it.
    pub(crate) fn is_late(&self, role: Role) -> bool {
        matches!(role, Role::Consumer(table, number) if number >= Client::Consumer(&self.plan.consumers[table]).count())
    }

    /// The name of a client: `billing-2`.
    pub(crate) fn name(&self, client: usize) -> String {
        match self.clients[client] {
            role @ Role::Producer(table) => {
                let number = self.clients[..client].iter().filter(|other| **other == role).count();
                format!("{}-{number}", self.plan.producers[table].name)
            }
            Role::Consumer(table, number) => self.plan.consumers[table].hosts().swap_remove(number as usize),
        }
    }

    /// The index of a topic, by its name in the scenario.
    pub(crate) fn topic(&self, name: &TopicName) -> usize {
        self.plan
            .topics
            .iter()
            .position(|topic| topic.name == *name)
            .expect("a plan has the topics that it names")
    }

    /// A partition, by its name in the scenario; `None` if it is one of an internal topic.
    pub(crate) fn place(&self, partition: &TopicPartition) -> Option<Place> {
        let topic = self.plan.topics.iter().position(|topic| topic.name == partition.topic)?;
        Some((topic, partition.partition.0))
    }

    /// A partition, by its name in the cluster.
    pub(crate) fn place_in_cluster(&self, partition: &TopicPartition) -> Option<Place> {
        Some((self.topics.iter().position(|topic| *topic == partition.topic)?, partition.partition.0))
    }

    pub(crate) fn in_cluster(&self, (topic, partition): Place) -> TopicPartition {
        TopicPartition { topic: self.topics[topic].clone(), partition: PartitionIndex(partition) }
    }

    pub(crate) fn in_scenario(&self, (topic, partition): Place) -> TopicPartition {
        TopicPartition { topic: self.plan.topics[topic].name.clone(), partition: PartitionIndex(partition) }
    }

    /// How long each phase after the load may go without progress.
    pub(crate) fn settle(&self) -> Duration {
        if self.plan.run.settle_stated { self.plan.run.settle } else { self.plan.settle_max().max(SETTLE) }
    }

    /// About how many bytes the run writes, with replication; `None` for an unlimited rate.
    pub(crate) fn bytes(&self) -> Option<f64> {
        let (load, seconds) = (self.plan.run.duration, (self.plan.run.duration + self.warm_up).as_secs_f64());
        let of_table = |table: &ProducerPlan| {
            let size = table.value_size.min.midpoint(table.value_size.max).max(HEAD_BYTES as u64);
            let copies =
                f64::from(self.plan.topics[self.topic(&table.topic)].replication) * f64::from(table.count);
            let record = (size + table.header_bytes() + RECORD_OVERHEAD_BYTES) as f64;
            (!table.is_unlimited()).then(|| table.mean_rate(load) * seconds * record * copies)
        };
        self.plan.producers.iter().map(of_table).sum()
    }
}

/// Gives every variant another time under load.
pub fn set_duration(scenario: &mut Scenario, duration: Duration) {
    scenario.run.duration = duration;
    scenario.variants.iter_mut().for_each(|plan| plan.run.duration = duration);
}

/// The first thing in a plan that cannot run on a real cluster.
pub(crate) fn unsupported(plan: &Plan) -> Option<String> {
    let producer = |table: &ProducerPlan| {
        let what = [
            (table.transaction.is_some() || table.config.transactional_id.is_some(), "transactions"),
            (table.quota.is_some(), "a `quota`"),
            (table.tombstones > 0, "`tombstones`"),
            (table.disorder.is_some(), "`disorder`"),
        ];
        what.into_iter().find_map(|(has, what)| has.then(|| format!("[producer.{}] has {what}", table.name)))
    };
    let consumer = |table: &ConsumerPlan| {
        let what = [(table.output.is_some(), "`to`"), (table.quota.is_some(), "a `quota`")];
        what.into_iter().find_map(|(has, what)| has.then(|| format!("[consumer.{}] has {what}", table.name)))
    };
    if !plan.sites.names.is_empty() {
        return Some("it has sites".to_owned());
    } else if plan.is_scaled() {
        return Some("it has a `scale`".to_owned());
    }
    let of_clients = plan.clients().find_map(|client| match client {
        Client::Producer(table) => producer(table),
        Client::Consumer(table) => consumer(table),
        Client::Stream(table) => Some(format!("it has [stream.{}]", table.name)),
        Client::Connector(table) => Some(format!("it has [connector.{}]", table.name)),
        Client::Mirror(table) => Some(format!("it has [mirror.{}]", table.name)),
    });
    let compacted = plan.topics.iter().find(|topic| topic.config.log.cleanup.compact);
    of_clients
        .or_else(|| compacted.map(|topic| format!("[topic.{}] is compacted", topic.name)))
        .or_else(|| plan.producers.is_empty().then(|| "it has no producer".to_owned()))
}
