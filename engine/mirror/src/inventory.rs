//! What a flow has seen of both clusters, as it is stored beside the positions.
//!
//! A partition without a position is either older than the flow, or has appeared since. Only the second kind must be copied from
//! offset 0. To tell them apart, one record has the `topics` that the flow last ran with, and one record for each topic says how many
//! of its partitions are older. The records of the topics are written first, and both kinds before anything is copied, so a kill at any
//! moment leaves them true.

use std::collections::BTreeMap;

use tribunal_connect::{Error, Value};
use tribunal_engine::client::{ConsumedRecord, NewTopic};
use tribunal_engine::driver::Platform;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::message::MetadataTopic;
use tribunal_engine::offset::Offset;

use crate::ask::{Topics, own_record};
use crate::flow::Shared;
use crate::position::{Stored, is_id, key_of, partition_of};
use crate::{Filter, FlowConfig};

/// The keys have the form of a source offset's key with this connector, so that workers can read the topic.
const CONNECTOR: &str = "MirrorInventory";

/// A topic's id, and a number of its partitions.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Count {
    id: String,
    partitions: usize,
}

impl Count {
    fn new(topic: &MetadataTopic, partitions: usize) -> Count {
        Count { id: topic.id.0.to_string(), partitions }
    }

    /// The number, unless it is about an earlier topic of the same name.
    fn of(&self, topic: &MetadataTopic) -> Option<usize> {
        (is_id(Some(&self.id), topic.id) != Some(false)).then_some(self.partitions)
    }

    fn encode(&self) -> Value {
        let partitions = i64::try_from(self.partitions).unwrap_or(i64::MAX);
        Value::structure([("topic_id", self.id.as_str().into()), ("partitions", partitions.into())])
    }

    fn decode(value: &Value) -> Option<Count> {
        let partitions = value.get("partitions")?.as_integer()?.try_into().ok()?;
        Some(Count { id: value.get("topic_id")?.as_str()?.to_owned(), partitions })
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Entry {
    /// The partitions that the source's topic had when the flow first chose it.
    older: Count,
    /// The partitions that the remote topic is known to have.
    remote: Option<Count>,
}

#[derive(Default)]
pub(crate) struct Inventory {
    /// Each topic that this filter chooses has an entry, or is newer than the flow.
    chosen: Option<Filter>,
    topics: BTreeMap<TopicName, Entry>,
    /// The positions that were stored when it was read.
    pub(crate) positions: BTreeMap<TopicPartition, Stored>,
}

impl Inventory {
    /// Takes a record of the offsets topic.
    pub(crate) fn take(&mut self, config: &FlowConfig, record: &ConsumedRecord) {
        if let Some(key) = &record.key {
            self.decode(
                config,
                key,
                &record.value.as_deref().and_then(Value::from_json).unwrap_or(Value::Null),
            );
        }
    }

    fn decode(&mut self, config: &FlowConfig, key: &[u8], value: &Value) {
        if let Some(partition) = partition_of(&config.source, key) {
            match Stored::decode(value) {
                Some(stored) => self.positions.insert(partition, stored),
                None => self.positions.remove(&partition),
            };
            return;
        }
        let Some(about) = key_of(CONNECTOR, &config.source, key) else { return };
        let Some(name) = about.get("topic").and_then(Value::as_str).map(TopicName::new) else {
            let list = |name| value.get(name).and_then(Value::as_str);
            self.chosen = list("topics").zip(list("topics.exclude")).map(|lists| Filter::new(lists.into()));
            return;
        };
        match value.get("older").and_then(Count::decode) {
            Some(older) => {
                self.topics.insert(name, Entry { older, remote: value.get("remote").and_then(Count::decode) })
            }
            None => self.topics.remove(&name),
        };
    }

    /// The key and the value of a topic's record, or of the record with the filter.
    fn encode(&self, config: &FlowConfig, topic: Option<&TopicName>) -> (String, String) {
        let about = Value::structure([("cluster", config.source.as_str().into())]);
        let (about, value) = if let Some(topic) = topic {
            let Entry { older, remote } = &self.topics[topic];
            let remote = remote.as_ref().map_or(Value::Null, Count::encode);
            (about.with("topic", topic.as_str()), [("older", older.encode()), ("remote", remote)])
        } else {
            let [topics, excluded] = config.topics.lists();
            (about, [("topics", topics.into()), ("topics.exclude", excluded.into())])
        };
        (Value::Array(vec![CONNECTOR.into(), about]).to_json(), Value::structure(value).to_json())
    }

    /// How many partitions of a topic are older than the flow.
    fn older(&self, name: &TopicName, topic: &MetadataTopic, remote: Option<&MetadataTopic>) -> usize {
        if let Some(older) = self.topics.get(name).and_then(|entry| entry.older.of(topic)) {
            return older;
        }
        if self.chosen.as_ref().is_some_and(|chosen| chosen.accepts(name.as_str())) {
            return 0;
        }
        // The flow may have run before it kept an inventory.
        let all = TopicPartition::new(name.as_str(), 0)..=TopicPartition::new(name.as_str(), i32::MAX);
        match self.positions.range(all).next_back() {
            Some((last, stored)) if !stored.is_foreign() => last.partition.0 as usize + 1,
            // MirrorMaker stores no position for a partition of which it has copied nothing.
            Some(_) => remote.unwrap_or(topic).partitions.len().min(topic.partitions.len()),
            None => topic.partitions.len(),
        }
    }

    /// Notes topics of the source, and their copies among `remotes`. Returns those whose entries have changed.
    pub(crate) fn note(&mut self, config: &FlowConfig, topics: &Topics, remotes: &Topics) -> Vec<TopicName> {
        let mut changed = Vec::new();
        for (name, topic) in topics {
            let (remote, known) = (remotes.get(&config.remote(name)), self.topics.get(name));
            let before = known.and_then(|known| known.remote.clone());
            // Stale metadata can lack a remote topic, or its latest partitions.
            let now = remote.map(|remote| {
                let before = before.as_ref().and_then(|before| before.of(remote));
                Count::new(remote, remote.partitions.len().max(before.unwrap_or(0)))
            });
            let entry =
                Entry { older: Count::new(topic, self.older(name, topic, remote)), remote: now.or(before) };
            if known != Some(&entry) {
                self.topics.insert(name.clone(), entry);
                changed.push(name.clone());
            }
        }
        changed
    }

    /// Offset 0, if a partition of a noted topic has appeared after the flow chose that topic.
    pub(crate) fn owed_from(&self, partition: &TopicPartition) -> Option<Offset> {
        let older = self.topics.get(&partition.topic)?.older.partitions;
        (partition.partition.0 as usize >= older).then_some(Offset::ZERO)
    }

    /// Whether somebody has given a remote topic more partitions than its source has.
    pub(crate) fn has_outgrown(
        &self,
        name: &TopicName,
        topic: &MetadataTopic,
        remote: &MetadataTopic,
    ) -> bool {
        let known = self.topics.get(name).and_then(|entry| entry.remote.as_ref()?.of(remote));
        known.is_some_and(|known| remote.partitions.len() > known.max(topic.partitions.len()))
    }
}

impl<P: Platform> Shared<P> {
    /// A flow that predicts MirrorMaker keeps no inventory, because MirrorMaker has none.
    fn inventory_topic(&self) -> Option<&NewTopic> {
        self.config.new_offsets_topic().filter(|_| !self.config.predicts_mirrormaker)
    }

    pub(crate) async fn load_inventory(&self) {
        let Some(topic) = self.inventory_topic().map(|topic| TopicName::new(&topic.name)) else { return };
        let mut found = Topics::new();
        // The flow has created the topic, but not every broker may know it yet.
        while found.is_empty() {
            found = self.target.describe_new(vec![topic.clone()]).await;
        }
        let mut inventory = Inventory::default();
        self.target.read_topic(&topic, &found, |record| inventory.take(&self.config, record)).await;
        self.inventory.replace(inventory);
    }

    /// Notes topics that are about to be mirrored. The first call must have all of them.
    pub(crate) async fn take_inventory(&self, topics: &Topics, remotes: &Topics) -> Result<(), Error> {
        let config = &self.config;
        if self.inventory_topic().is_none() {
            return Ok(());
        }
        for (name, topic) in topics {
            let copy = config.remote(name);
            if let Some(remote) = remotes.get(&copy)
                && self.inventory.borrow().has_outgrown(name, topic, remote)
            {
                let what = format!(
                    "in {}, {copy} was given {} partitions, but {name} has {}, so its keys are not where clients look for them",
                    config.target,
                    remote.partitions.len(),
                    topic.partitions.len()
                );
                self.fail_or_continue(
                    &what,
                    &format!("Delete {copy}, and it is copied again. To keep it as it is"),
                )?;
            }
        }
        let changed = self.inventory.borrow_mut().note(config, topics, remotes);
        self.store(changed.iter().map(Some)).await?;
        let before = self.inventory.borrow_mut().chosen.replace(config.topics.clone());
        if before.as_ref() != Some(&config.topics) {
            self.store([None].into_iter()).await?;
        }
        Ok(())
    }

    /// Stores all of it again, for a target that may have lost it.
    pub(crate) async fn restore_inventory(&self) -> Result<(), Error> {
        let names: Vec<TopicName> = self.inventory.borrow().topics.keys().cloned().collect();
        self.store(names.iter().map(Some)).await?;
        self.store([None].into_iter()).await
    }

    async fn store(&self, about: impl Iterator<Item = Option<&TopicName>>) -> Result<(), Error> {
        let Some(topic) = self.inventory_topic() else { return Ok(()) };
        let name = TopicName::new(&topic.name);
        let encoded = about.map(|about| self.inventory.borrow().encode(&self.config, about));
        let records: Vec<_> =
            encoded.map(|(key, value)| own_record(&name, (key.into(), value.into()))).collect();
        if !records.is_empty() {
            // The whole target may have been replaced.
            self.target.create(topic, "offset.storage.replication.factor").await?;
            self.target.write(&self.target.producer("mirror-inventory"), &records).await;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::TopicId;
    use tribunal_engine::message::MetadataPartition;

    use super::*;

    fn flow(topics: &str) -> FlowConfig {
        let settings = [("enabled", "true"), ("topics", topics)].into_iter().collect();
        FlowConfig::of_scenario("east", "west", settings).unwrap()
    }

    /// Each has a name, an id and a number of partitions.
    fn topics(all: &[(&str, u8, usize)]) -> Topics {
        let described = |&(name, id, count): &(&str, u8, usize)| {
            let id = TopicId(format!("{id:032}").parse().unwrap());
            let partitions = vec![MetadataPartition::default(); count];
            (TopicName::new(name), MetadataTopic { id, partitions, ..MetadataTopic::default() })
        };
        all.iter().map(described).collect()
    }

    /// Starts a flow from the records of `log`, and appends its own. Returns the partitions that it must copy from offset 0.
    fn start(
        log: &mut Vec<(String, String)>,
        config: &FlowConfig,
        found: &Topics,
        remotes: &Topics,
    ) -> String {
        let mut inventory = Inventory::default();
        for (key, value) in &*log {
            inventory.decode(config, key.as_bytes(), &Value::from_json(value.as_bytes()).unwrap());
        }
        let changed = inventory.note(config, found, remotes);
        log.extend(changed.iter().map(Some).chain([None]).map(|about| inventory.encode(config, about)));
        let all =
            found.iter().flat_map(|(name, topic)| crate::ask::partitions_of(name, topic.partitions.len()));
        all.filter(|one| inventory.owed_from(one).is_some())
            .map(|one| one.to_string())
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn only_what_appears_after_the_flow_has_chosen_it_is_owed_from_its_first_offset() {
        let (mut log, none) = (Vec::new(), Topics::new());
        assert_eq!(start(&mut log, &flow("a.*"), &topics(&[("a1", 1, 2), ("a2", 2, 1)]), &none), "");
        let later = topics(&[("a1", 1, 3), ("a2", 9, 1), ("a3", 3, 1), ("b", 4, 1)]);
        for _ in 0..2 {
            assert_eq!(start(&mut log, &flow("a.*, b"), &later, &none), "a1/2 a2/0 a3/0");
        }
    }

    #[test]
    fn a_kill_during_the_first_start_makes_no_old_topic_a_new_one() {
        let (config, found, mut log) = (flow(".*"), topics(&[("a", 1, 1), ("b", 2, 1)]), Vec::new());
        start(&mut log, &config, &found, &Topics::new());
        for written in 0..=log.len() {
            assert_eq!(start(&mut log[..written].to_vec(), &config, &found, &Topics::new()), "");
        }
    }

    #[test]
    fn positions_without_an_inventory_tell_which_partitions_were_added() {
        let key = r#"["MirrorSourceConnector",{"cluster":"east","partition":0,"topic":"a"}]"#;
        let owed = |position: &str| {
            let mut log = vec![(key.to_owned(), position.to_owned())];
            start(&mut log, &flow(".*"), &topics(&[("a", 1, 3), ("b", 2, 1)]), &topics(&[("east.a", 3, 2)]))
        };
        assert_eq!(owed(r#"{"offset":9,"topic_id":"x","remote_topic_id":"y"}"#), "a/1 a/2");
        assert_eq!(owed(r#"{"offset":9}"#), "a/2");
    }
}
