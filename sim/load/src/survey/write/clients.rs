//! The producers and the groups of a survey.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use tribunal_engine::config::Properties;
use tribunal_scenario::limits::{CLIENTS_MAX, ID_MAX};
use tribunal_scenario::table_name;
use tribunal_scenario::units::show;

use super::{Writer, config_line, free_prefix, texts};
use crate::survey::{Group, Topic, say};

/// Topics share a table of producers if their rates, and their record sizes, differ by at most this factor.
const SIMILAR: f64 = 1.1;
/// Records per second of one producer; a busier topic gets several.
const PRODUCER_RATE_MAX: f64 = 20_000.0;
/// Without a known load, each partition gets so many records per second, and all together at most the second number.
const ASSUMED_RATES: (f64, f64) = (2.0, 500.0);
const ASSUMED_VALUE_BYTES: f64 = 1_024.0;
/// Transactions per second of a producer that does not show them: the default of Kafka Streams.
const ASSUMED_TRANSACTIONS: f64 = 10.0;
const KEYS: u32 = 10_000;
/// What a log has beside the values: for each record with its key, and for each batch.
const RECORD_OVERHEAD: f64 = 16.0;
const BATCH_OVERHEAD: f64 = 61.0;
/// The default of `linger.ms`, in seconds.
const LINGER: f64 = 0.005;
/// Larger values exceed the default of `max.request.size`.
const LARGE_VALUE: f64 = 1e6;

/// What the producers of one topic write.
#[derive(Clone, Copy)]
struct Load<'a> {
    topic: &'a Topic,
    rate: f64,
    value_bytes: f64,
}

impl<'a> Load<'a> {
    /// With the size at which the log of the simulation grows as the real one does.
    fn of(topic: &'a Topic, rate: f64) -> Load<'a> {
        let per_batch = 1.0 + LINGER * rate / topic.partitions as f64;
        let value = |stored: f64| (stored - RECORD_OVERHEAD - BATCH_OVERHEAD / per_batch).max(1.0);
        Load { topic, rate, value_bytes: topic.record_bytes.map_or(ASSUMED_VALUE_BYTES, value) }
    }

    /// Whether it can share the table of one that is not faster.
    fn is_like(&self, first: &Load<'_>) -> bool {
        let kind = |load: &Load<'_>| (load.topic.transactions.is_some(), load.topic.record_bytes.is_some());
        let (low, high) = (self.value_bytes.min(first.value_bytes), self.value_bytes.max(first.value_bytes));
        self.rate <= first.rate * SIMILAR
            && high <= low * SIMILAR
            && kind(self) == kind(first)
            && !kind(self).0
    }
}

/// With three digits.
fn rounded(value: f64) -> String {
    let digits = 2 - value.log10().floor() as i32;
    let factor = 10_f64.powi(digits.abs());
    if digits > 0 { (value * factor).round() / factor } else { (value / factor).round() * factor }.to_string()
}

/// Whether a scenario can say this id.
fn is_writable(id: &str) -> bool {
    !id.is_empty()
        && id.len() <= ID_MAX
        && id.trim() == id
        && !id.contains("${")
        && !id.contains("://")
        && !id.contains(char::is_control)
}

impl<'a> Writer<'a> {
    /// Those of each topic that has records. If none has, every topic gets some.
    fn loads(&mut self) -> Vec<Load<'a>> {
        let topics = &self.survey.topics;
        let watched = self.survey.watched.map(show).unwrap_or_default();
        let loads: Vec<Load<'_>> =
            topics.iter().filter(|it| it.rate > 0.0).map(|it| Load::of(it, it.rate)).collect();
        if loads.is_empty() {
            let partitions = topics.iter().map(|topic| topic.partitions).sum::<usize>() as f64;
            let rate = ASSUMED_RATES.0.min(ASSUMED_RATES.1 / partitions);
            let why = if watched.is_empty() {
                String::new()
            } else {
                format!(", as none was written in {watched}")
            };
            self.assume(format!("{} records/s of 1 KiB per partition{why}", rounded(rate)));
            return topics.iter().map(|topic| Load::of(topic, rate * topic.partitions as f64)).collect();
        }
        let names =
            |is: fn(&Topic) -> bool| topics.iter().filter(move |topic| is(topic)).map(|topic| &topic.name);
        let assumed = &mut self.tables.assumed;
        let idle = names(|topic| topic.rate <= 0.0).count();
        let idle = if idle > 0 {
            format!(", in which {idle} of {} topics got no record", topics.len())
        } else {
            String::new()
        };
        assumed.push(format!("the steady rates of {watched}{idle}"));
        let sizeless = names(|topic| topic.rate > 0.0 && topic.record_bytes.is_none());
        say(assumed, "records of 1 KiB in {}, as log sizes did not tell (DESCRIBE on the cluster)", sizeless);
        let counted = names(|topic| topic.transactions.is_some_and(|it| it.per_second.is_some()));
        say(assumed, "an estimate of the transaction markers in {}", counted);
        let uncounted = names(|topic| topic.transactions.is_some_and(|it| it.per_second.is_none()));
        say(assumed, "10 transactions/s per producer of {}, whose rate includes their markers", uncounted);
        loads
    }

    pub(super) fn producers(&mut self) {
        let settings =
            if self.more.producer.is_empty() { "default settings (acks=all)" } else { "the same settings" };
        self.assume(format!("producers with {settings} and evenly spread keys"));
        let mut loads = self.loads();
        let merit = |load: &Load<'_>| (load.topic.replication > 1, load.rate / load.topic.partitions as f64);
        let best = loads.iter().reduce(|best, other| if merit(other) > merit(best) { other } else { best });
        self.tables.topic =
            best.map(|load| Topic { rate: load.rate, ..load.topic.clone() }).unwrap_or_default();
        loads.sort_by(|one, other| one.rate.total_cmp(&other.rate));
        let mut similar: Vec<Vec<Load<'_>>> = Vec::new();
        for load in loads {
            match similar.iter_mut().find(|table| table.iter().all(|other| load.is_like(other))) {
                Some(table) => table.push(load),
                None => similar.push(vec![load]),
            }
        }
        let groups: Vec<String> = self.survey.groups.iter().map(|group| table_name(&group.id)).collect();
        let prefix = free_prefix("load", groups.iter().map(String::as_str));
        self.line("\n# Each topic of a producer gets the whole rate. A size is that after compression.");
        for (number, loads) in (1..).zip(similar.iter().rev()) {
            self.line(&format!("{}[producer.{prefix}-{number}]", if number > 1 { "\n" } else { "" }));
            self.producer(loads);
        }
    }

    fn producer(&mut self, loads: &[Load<'a>]) {
        let mean = |of: fn(&Load<'_>) -> f64| loads.iter().map(of).sum::<f64>() / loads.len() as f64;
        let (rate, bytes) = (mean(|load| load.rate), mean(|load| load.value_bytes).round());
        let transactions = loads.iter().find_map(|load| load.topic.transactions);
        let count = (rate / PRODUCER_RATE_MAX).ceil().max(transactions.map_or(1.0, |it| it.producers.into()));
        let count = count.min(CLIENTS_MAX as f64);
        let topics = self.mention(loads.iter().map(|load| load.topic.name.as_str()).collect());
        let topics = if let [one] = &topics[..] {
            toml::Value::from(one.as_str()).to_string()
        } else {
            texts(&topics)
        };
        let text = &mut self.tables.text;
        _ = writeln!(text, "topic = {topics}");
        if count > 1.0 {
            _ = writeln!(text, "count = {count}");
        }
        _ = writeln!(
            text,
            "rate = \"{}/s\"\nvalue-size = \"{bytes}B\"\nkeys = {KEYS}",
            rounded(rate / count)
        );
        if let Some(transactions) = transactions {
            let records = rate / transactions.per_second.unwrap_or(ASSUMED_TRANSACTIONS * count);
            _ = writeln!(text, "transaction = {{ records = {} }}", records.round().clamp(1.0, 1e6));
        }
        if bytes > LARGE_VALUE {
            _ = writeln!(text, "config = {{ \"max.request.size\" = {} }}", 2.0 * bytes);
        }
        *text += &self.more.producer;
    }

    /// The keys that similar groups have in common, and their settings.
    fn shape(&self, group: &Group) -> (String, Properties) {
        let mut keys = format!("members = {}\n", group.members.min(CLIENTS_MAX as usize));
        let racks: BTreeSet<&String> =
            group.racks.iter().filter_map(|rack| self.racks.get(rack.as_str())).collect();
        if !racks.is_empty() {
            _ = writeln!(keys, "rack = {}", texts(racks));
        }
        (keys, group.settings.clone())
    }

    pub(super) fn consumers(&mut self) {
        let groups = &self.survey.groups;
        if groups.is_empty() {
            return self.assume("no consumers, as this user sees no active group");
        }
        let settings = if self.more.has_consumer_settings { "the same settings" } else { "default settings" };
        self.assume(format!("consumers with {settings} and no processing time"));
        let large = groups.iter().filter(|group| group.members > CLIENTS_MAX as usize).map(|group| &group.id);
        say(&mut self.tables.assumed, &format!("only {CLIENTS_MAX} members in {{}}"), large);
        // The machines of the cluster have these names.
        let mut taken = BTreeSet::from(["broker".to_owned(), "controller".to_owned()]);
        let (plain, odd): (Vec<&Group>, Vec<&Group>) =
            groups.iter().partition(|group| is_writable(&group.id) && taken.insert(table_name(&group.id)));
        let prefix = free_prefix("groups", taken.iter().map(String::as_str));
        let largest = plain.iter().rev().max_by_key(|group| group.members);
        self.tables.group =
            Some(largest.map_or_else(|| format!("{prefix}-1"), |group| table_name(&group.id)));
        let mut alike: BTreeMap<_, Vec<&Group>> = BTreeMap::new();
        for group in plain {
            alike.entry((self.shape(group), &group.topics)).or_default().push(group);
        }
        // Groups that differ only in their one topic divide the topics among them.
        let mut similar: BTreeMap<_, Vec<&Group>> = BTreeMap::new();
        for ((shape, topics), groups) in alike {
            let shared = (groups.len() > 1 || topics.len() > 1).then_some(topics);
            similar.entry((shape, shared)).or_default().extend(groups);
        }
        let mut names = (1..).map(|number| format!("{prefix}-{number}"));
        for group in odd {
            self.consumer(&names.next().unwrap_or_default(), &[group]);
        }
        for groups in similar.into_values() {
            let name = if let [one] = groups[..] { Some(table_name(&one.id)) } else { names.next() };
            self.consumer(&name.unwrap_or_default(), &groups);
        }
    }

    fn consumer(&mut self, name: &str, groups: &[&'a Group]) {
        let Some(first) = groups.first().copied() else { return };
        let (keys, mut settings) = self.shape(first);
        self.line(&format!("\n[consumer.{name}]"));
        if groups.len() > 1 {
            self.line(&format!("names = {}", texts(groups.iter().map(|group| &group.id))));
        } else if first.id != name || self.more.has_consumer_settings {
            settings.insert(
                "group.id".to_owned(),
                if is_writable(&first.id) { first.id.clone() } else { name.to_owned() },
            );
        }
        if groups.iter().all(|group| group.topics == first.topics) {
            self.line(&format!(
                "topics = {}",
                texts(self.mention(first.topics.iter().map(String::as_str).collect()))
            ));
        } else {
            let topics = texts(groups.iter().flat_map(|group| &group.topics));
            self.line(&format!("topics = {topics}\ndivide-topics = true"));
        }
        self.tables.text.extend([keys, config_line(&settings), self.more.consumer.clone()]);
    }
}
