//! What is known of a real cluster, and the tables of a scenario that say the same: `tribunal new --bootstrap`.
//!
//! `read` and `watch` ask a cluster, and `described` takes the output of `kafka-topics --describe`. `write` makes the tables from either.

mod described;
mod read;
mod settings;
mod watch;
mod write;

use std::collections::BTreeSet;
use std::time::Duration;

pub use described::{BrokerIds, changed_replication};
pub(crate) use read::{read, read_brokers};
use tribunal_engine::config::Properties;
use tribunal_engine::id::TopicName;
use tribunal_settings::Version;
pub use write::{MoreKeys, Tables};

/// Whether a topic is to be in the scenario.
pub type Choice<'a> = &'a dyn Fn(&str) -> bool;

/// A cluster, as far as it is known. Brokers have their real ids.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// Those that are alive, and those that hold replicas.
    pub brokers: Vec<Broker>,
    /// The ids of the controllers; empty if they are not known.
    pub voters: Vec<i32>,
    /// The version whose features it uses.
    pub kafka: Option<Version>,
    /// The `protocol` that stands for a feature which is turned off.
    pub protocol: Option<&'static str>,
    /// The broker settings that are not Kafka's defaults.
    pub settings: Properties,
    /// Without the internal ones.
    pub topics: Vec<Topic>,
    /// The consumer groups that are at work.
    pub groups: Vec<Group>,
    /// How long its offsets were watched, if they were.
    pub watched: Option<Duration>,
    /// What stands for the things that could not be read, in the words of the headline.
    pub assumed: Vec<String>,
    /// Sentences about what the cluster has, and the scenario does not need.
    pub left_out: Vec<String>,
}

/// One broker.
#[derive(Clone, Debug, Default)]
pub struct Broker {
    /// Its `node.id`.
    pub id: i32,
    /// Its `broker.rack`, if it has one that is known.
    pub rack: Option<String>,
    /// Whether it is down.
    pub is_offline: bool,
}

/// One topic.
#[derive(Clone, Debug, Default)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// The number of its partitions.
    pub partitions: usize,
    /// Its replication factor. With `replicas`, it is that of most partitions.
    pub replication: usize,
    /// The brokers of each partition; empty if they are not known.
    pub replicas: Vec<Vec<i32>>,
    /// Its own settings.
    pub settings: Properties,
    /// Records per second, without transaction markers.
    pub rate: f64,
    /// The bytes by which a record lets the log grow.
    pub record_bytes: Option<f64>,
    /// The size of its logs, without replication.
    pub bytes: Option<f64>,
    /// Those that write to it.
    pub transactions: Option<Transactions>,
}

impl Topic {
    fn placed(name: String, replicas: Vec<Vec<i32>>) -> Topic {
        let replication = most_common(replicas.iter().map(Vec::len)).unwrap_or(1);
        Topic { name, partitions: replicas.len(), replication, replicas, ..Topic::default() }
    }
}

/// The transactions in one topic.
#[derive(Clone, Copy, Debug, Default)]
pub struct Transactions {
    /// The number of transactional producers.
    pub producers: u32,
    /// Those of all producers together, if they could be counted.
    pub per_second: Option<f64>,
}

/// One consumer group.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// Its `group.id`.
    pub id: String,
    /// The number of its members.
    pub members: usize,
    /// What they read.
    pub topics: BTreeSet<String>,
    /// The consumer settings that the coordinator shows.
    pub settings: Properties,
    /// The `client.rack` of each member that has one.
    pub racks: Vec<String>,
}

/// Of several that are as common, the least.
fn most_common<T: Ord>(values: impl Iterator<Item = T>) -> Option<T> {
    let mut counts = std::collections::BTreeMap::new();
    values.for_each(|value| *counts.entry(value).or_insert(0_usize) += 1);
    counts.into_iter().rev().max_by_key(|(_, count)| *count).map(|(value, _)| value)
}

/// Adds a sentence about some things, unless there are none. `{}` stands for their names.
fn say<T: ToString>(sentences: &mut Vec<String>, sentence: &str, names: impl IntoIterator<Item = T>) {
    let names = crate::in_short(names.into_iter().map(|name| tribunal_scenario::one_line(&name.to_string())));
    if !names.is_empty() {
        sentences.push(sentence.replacen("{}", &names, 1));
    }
}

impl Survey {
    /// Keeps the chosen topics. Names that start with two underscores belong to Kafka or to a cloud service.
    fn keep(&mut self, mut topics: Vec<Topic>, is_chosen: Choice<'_>) -> Result<(), String> {
        let internal = [
            (TopicName::CONSUMER_OFFSETS, "offsets.topic"),
            (TopicName::TRANSACTION_STATE, "transaction.state.log"),
        ];
        for (name, prefix) in internal {
            let Some(topic) = topics.iter().find(|topic| topic.name == name) else { continue };
            self.settings.insert(format!("{prefix}.num.partitions"), topic.partitions.to_string());
            self.settings.insert(format!("{prefix}.replication.factor"), topic.replication.to_string());
        }
        let internal = topics.extract_if(.., |topic| topic.name.starts_with("__")).map(|topic| topic.name);
        say(
            &mut self.left_out,
            "The simulation creates and places the internal topics that it needs, in place of {}.",
            internal,
        );
        let all = topics.len();
        topics.retain(|topic| is_chosen(&topic.name));
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        if let Some((topic, why)) = topics.iter().find_map(|it| Some((it, TopicName::check(&it.name).err()?)))
        {
            return Err(tribunal_scenario::one_line(&format!(
                "`{}` is not the name of a topic: {why}",
                topic.name
            )));
        }
        match topics.len() {
            0 if all == 0 => {
                return Err("the cluster has no topic, or this user lacks the right DESCRIBE on its topics"
                    .to_owned());
            }
            0 => {
                return Err(format!("--topics matches none of the {all} topics; it must match a whole name"));
            }
            some if some < all => self.assumed.push(format!("only {some} of the {all} topics")),
            _ => {}
        }
        self.topics = topics;
        self.check_size()
    }
}
