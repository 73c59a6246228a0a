//! The tables of a scenario for a survey: the cluster and its topics. Similar ones are written once.

mod clients;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use toml::Value;
use tribunal_engine::config::{Properties, Scope};
use tribunal_scenario::draft::config;
use tribunal_scenario::limits::{BROKERS_MAX, COPIES_MAX, PARTITIONS_MAX};
use tribunal_scenario::{one_line, table_name};

use super::{Broker, Survey, Topic, changed_replication, say, settings};

/// Longer lists take several lines.
const LINE_MAX: usize = 100;
/// What to do about a cluster that is too large.
const CHOOSE: &str = "Choose some topics with a pattern, such as --topics 'orders.*|payments'";

/// Lines that are added to each table of a kind.
#[derive(Clone, Debug, Default)]
pub struct MoreKeys {
    /// To `[cluster]`.
    pub cluster: String,
    /// To each producer; empty if their settings are not known.
    pub producer: String,
    /// To each group.
    pub consumer: String,
    /// Whether those name the consumers' settings.
    pub has_consumer_settings: bool,
}

/// The cluster, the topics and the clients of a scenario, and what its faults need to know of them.
#[derive(Clone, Debug, Default)]
pub struct Tables {
    /// The top-level key `assumed`, in TOML.
    pub head: String,
    /// The tables, in TOML.
    pub text: String,
    /// The entries of `assumed`.
    pub assumed: Vec<String>,
    /// The real id of each broker, in the order of their numbers.
    pub brokers: Vec<i32>,
    /// The rack of each, or nothing.
    pub racks: Vec<String>,
    /// The topic that shows most about a failure: one with followers and many records per partition.
    pub topic: Topic,
    /// The table of the largest group.
    pub group: Option<String>,
}

/// A list in TOML.
fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let mut lines: Vec<String> = Vec::new();
    for item in items.into_iter().map(|item| item.to_string()) {
        match lines.last_mut().filter(|line| line.len() + item.len() < LINE_MAX) {
            Some(line) => line.extend([", ", &item]),
            None => lines.push(item),
        }
    }
    if lines.len() > 1 {
        format!("[\n  {},\n]", lines.join(",\n  "))
    } else {
        format!("[{}]", lines.concat())
    }
}

fn texts<T: AsRef<str>>(items: impl IntoIterator<Item = T>) -> String {
    list(items.into_iter().map(|item| Value::from(item.as_ref())))
}

/// A name as a key of TOML.
fn key(name: &str) -> String {
    if table_name(name) == name && !name.is_empty() { name.to_owned() } else { Value::from(name).to_string() }
}

fn config_line(settings: &Properties) -> String {
    if settings.is_empty() { String::new() } else { format!("config = {}\n", config(settings)) }
}

/// A word that none of these names starts with.
fn free_prefix<'a>(word: &str, names: impl Iterator<Item = &'a str>) -> String {
    let (mut prefix, names) = (word.to_owned(), names.collect::<Vec<_>>());
    while names.iter().any(|name| name.starts_with(&format!("{prefix}-"))) {
        prefix.push('_');
    }
    prefix
}

/// The text of the tables, as it is written.
struct Writer<'a> {
    survey: &'a Survey,
    more: &'a MoreKeys,
    tables: Tables,
    /// The names of the topics of each table that stands for several.
    sets: BTreeMap<String, BTreeSet<&'a str>>,
    /// What each real rack is called.
    racks: BTreeMap<&'a str, String>,
    /// Settings that cannot be simulated.
    lacking: BTreeSet<String>,
}

impl Survey {
    /// Refuses what no scenario can hold.
    pub(super) fn check_size(&self) -> Result<(), String> {
        let (brokers, topics, groups) = (self.brokers.len(), self.topics.len(), self.groups.len());
        if brokers > BROKERS_MAX as usize {
            Err(format!(
                "the cluster has {brokers} brokers, and a scenario at most {BROKERS_MAX}. Describe a part of it by hand"
            ))
        } else if topics.max(groups) > COPIES_MAX {
            let what =
                if topics > COPIES_MAX { format!("{topics} topics") } else { format!("{groups} groups") };
            Err(format!("there are {what}, and a scenario takes at most {COPIES_MAX}. {CHOOSE}"))
        } else if let Some(topic) =
            self.topics.iter().find(|topic| topic.partitions > PARTITIONS_MAX as usize)
        {
            let name = one_line(&topic.name);
            Err(format!(
                "topic {name} has {} partitions, and a scenario takes at most {PARTITIONS_MAX}. {CHOOSE}",
                topic.partitions
            ))
        } else {
            Ok(())
        }
    }

    /// Writes its tables, in at most so many bytes.
    ///
    /// # Errors
    /// It is too large for a scenario.
    pub fn tables(&self, more: &MoreKeys, bytes_max: usize) -> Result<Tables, String> {
        self.check_size()?;
        let (sets, racks, lacking) = Default::default();
        let mut writer = Writer { survey: self, more, tables: Tables::default(), sets, racks, lacking };
        writer.cluster();
        writer.topics();
        // A verdict depends most on what could not be read, and then on the clients.
        let of_cluster = std::mem::replace(&mut writer.tables.assumed, self.assumed.clone());
        say(
            &mut writer.tables.assumed,
            "the default of {}, as the real value is not simulated",
            &writer.lacking,
        );
        writer.producers();
        writer.consumers();
        let mut tables = writer.tables;
        tables.assumed.extend(of_cluster);
        let entries = tables.assumed.iter().map(|what| format!("  {},\n", Value::from(what.as_str())));
        tables.head = format!("assumed = [\n{}]\n", entries.collect::<String>());
        let bytes = tables.head.len() + tables.text.len();
        if bytes > bytes_max {
            let (size, most) = (crate::size(bytes as u64), crate::size(bytes_max as u64));
            return Err(format!(
                "these topics and groups take {size} to describe, and a scenario has room for {most}. {CHOOSE}"
            ));
        }
        Ok(tables)
    }

    /// Only the table `[cluster]`.
    pub(crate) fn cluster_table(&self) -> toml::Table {
        let (more, tables, sets, racks, lacking) = Default::default();
        let mut writer = Writer { survey: self, more: &more, tables, sets, racks, lacking };
        writer.cluster();
        let file = writer.tables.text.parse::<toml::Table>().unwrap_or_default();
        file.get("cluster").and_then(Value::as_table).cloned().unwrap_or_default()
    }
}

impl<'a> Writer<'a> {
    fn line(&mut self, line: &str) {
        self.tables.text.extend([line, "\n"]);
    }

    fn assume(&mut self, what: impl Into<String>) {
        self.tables.assumed.push(what.into());
    }

    fn cluster(&mut self) {
        let survey = self.survey;
        let is_combined = !survey.voters.is_empty()
            && survey.voters.iter().all(|id| survey.brokers.iter().any(|broker| broker.id == *id));
        let mut brokers: Vec<&Broker> = survey.brokers.iter().collect();
        // In a scenario, the first brokers are those with controllers.
        brokers.sort_by_key(|broker| (is_combined && !survey.voters.contains(&broker.id), broker.id));
        self.tables.brokers = brokers.iter().map(|broker| broker.id).collect();
        for sentence in &survey.left_out {
            self.line(&format!("# {sentence}"));
        }
        self.line("[cluster]");
        if let Some(kafka) = survey.kafka {
            self.line(&format!(
                "kafka = \"{kafka}\"   # with every fix of that release; add the patch number if you know it"
            ));
        }
        self.line(&format!("brokers = {}", brokers.len()));
        if (1..).zip(&brokers).any(|(number, broker)| number != broker.id) {
            let ids: Vec<String> =
                (1..).zip(&brokers).map(|(number, it)| format!("{number} is {}", it.id)).collect();
            self.line(&format!("# Their real ids: {}", ids.join(", ")));
            say(&mut self.tables.assumed, "broker ids {} numbered from 1", brokers.iter().map(|it| it.id));
        }
        let offline = brokers.iter().filter(|broker| broker.is_offline).map(|broker| broker.id);
        say(&mut self.tables.assumed, "that the offline broker {} is back", offline);
        self.racks(&brokers);
        self.controllers(is_combined);
        if let Some(protocol) = survey.protocol {
            self.line(&format!("protocol = \"{protocol}\""));
        }
        if survey.watched.is_none() && self.more.cluster.is_empty() {
            self.assume("default broker settings");
        }
        self.assume("the hardware and the network of the default profile");
        self.tables.text += &self.more.cluster;
        let settings = settings::taken(Scope::Broker, &survey.settings, &mut self.lacking);
        if let (false, Value::Table(lines)) = (settings.is_empty(), config(&settings)) {
            _ = write!(
                self.tables.text,
                "\n[cluster.config]   # without listeners, security and other settings that a simulation does not need\n{lines}"
            );
        }
    }

    fn racks(&mut self, brokers: &[&'a Broker]) {
        for rack in brokers.iter().filter_map(|broker| broker.rack.as_deref()) {
            let parts = rack.split('.').map(table_name).collect::<Vec<_>>().join(".");
            let mut name: String = parts.chars().take(60).collect();
            if name.is_empty() || self.racks.iter().any(|(real, taken)| *real != rack && *taken == name) {
                name = format!("{name}_{}", self.racks.len());
            }
            self.racks.entry(rack).or_insert(name);
        }
        if self.racks.is_empty() {
            return;
        }
        let mut racks: Vec<Option<String>> =
            brokers.iter().map(|it| self.racks.get(it.rack.as_deref()?).cloned()).collect();
        for (index, broker) in brokers.iter().enumerate().filter(|(_, broker)| broker.rack.is_none()) {
            let smallest =
                self.racks.values().min_by_key(|name| racks.iter().flatten().filter(|it| it == name).count());
            let rack =
                smallest.filter(|_| broker.is_offline).cloned().unwrap_or_else(|| "no-rack".to_owned());
            self.assume(format!("rack {rack} for broker {}, which shows none", broker.id));
            racks[index] = Some(rack);
        }
        self.tables.racks = racks.into_iter().flatten().collect();
        self.line(&format!("racks = {}", texts(&self.tables.racks)));
    }

    fn controllers(&mut self, is_combined: bool) {
        let voters = self.survey.voters.len();
        if voters == 0 {
            return self.assume("3 dedicated controllers, as the quorum is not known");
        }
        // An even number tolerates as many failures as one less.
        let controllers = (voters - 1 + voters % 2).min(5);
        self.line(&format!("controllers = {controllers}"));
        if controllers != voters {
            self.assume(format!("{controllers} controllers in place of {voters}"));
        }
        if is_combined {
            self.line("mode = \"combined\"");
        } else {
            let racks = if self.racks.is_empty() { "" } else { ", spread over the racks" };
            self.assume(format!("controllers with the brokers' settings{racks}"));
        }
    }

    /// The numbers of each partition's brokers. In a scenario, all partitions have as many.
    fn replicas(&self, topic: &Topic) -> String {
        let brokers = &self.tables.brokers;
        list(topic.replicas.iter().enumerate().map(|(index, real)| {
            let own = real.iter().filter_map(|id| brokers.iter().position(|broker| broker == id));
            let mut seen = BTreeSet::new();
            let all = own.chain((0..brokers.len()).map(|other| (other + index) % brokers.len()));
            let numbers = all.filter(|at| seen.insert(*at)).take(topic.replication).map(|at| at + 1);
            format!("{:?}", numbers.collect::<Vec<_>>())
        }))
    }

    /// The keys in which even similar topics differ, each after `prefix`.
    fn own_keys(&self, topic: &Topic, prefix: &str) -> String {
        let replicas =
            (!topic.replicas.is_empty()).then(|| format!("{prefix}replicas = {}\n", self.replicas(topic)));
        let data = topic
            .bytes
            .filter(|bytes| *bytes >= 1e6)
            .map(|bytes| format!("{prefix}data = \"{:.0}MB\"\n", bytes / 1e6));
        replicas.into_iter().chain(data).collect()
    }

    fn topics(&mut self) {
        let all = &self.survey.topics;
        let mut similar: BTreeMap<_, Vec<&Topic>> = BTreeMap::new();
        for topic in all {
            let settings = settings::taken(Scope::Topic, &topic.settings, &mut self.lacking);
            similar.entry((topic.partitions, topic.replication, settings)).or_default().push(topic);
        }
        let prefix = free_prefix("topics", all.iter().map(|topic| topic.name.as_str()));
        let mut placement = String::new();
        for ((partitions, replication, settings), topics) in similar {
            let own = if let [topic] = topics[..] {
                self.line(&format!("\n[topic.{}]", key(&topic.name)));
                self.own_keys(topic, "")
            } else {
                let name = format!("{prefix}-{}", self.sets.len() + 1);
                self.line(&format!(
                    "\n[topic.{name}]\nnames = {}",
                    texts(topics.iter().map(|topic| &topic.name))
                ));
                self.sets.insert(name, topics.iter().map(|topic| topic.name.as_str()).collect());
                placement.extend(
                    topics.iter().map(|topic| self.own_keys(topic, &format!("{}.", key(&topic.name)))),
                );
                String::new()
            };
            _ = write!(
                self.tables.text,
                "partitions = {partitions}\nreplication = {replication}\n{}{own}",
                config_line(&settings)
            );
        }
        if !placement.is_empty() {
            _ = write!(self.tables.text, "\n[topic]   # what differs among the similar topics\n{placement}");
        }
        let uneven = all.iter().filter_map(|topic| {
            Some(format!("{} ({})", topic.name, changed_replication(&topic.replicas, topic.replication)?))
        });
        say(&mut self.tables.assumed, "a changed replication factor in some partitions of {}", uneven);
    }

    /// A list of topics, with the name of a table in place of all its topics.
    fn mention(&self, mut topics: BTreeSet<&'a str>) -> Vec<String> {
        let whole: Vec<_> = self.sets.iter().filter(|(_, members)| members.is_subset(&topics)).collect();
        topics.retain(|topic| whole.iter().all(|(_, members)| !members.contains(topic)));
        whole.into_iter().map(|(name, _)| name.as_str()).chain(topics).map(str::to_owned).collect()
    }
}
