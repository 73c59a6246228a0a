//! Scenarios that nobody wrote: the standard load, and the workloads of the OpenMessaging Benchmark.

use std::collections::BTreeMap;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

use toml::{Table, Value, toml};
use tribunal_engine::config::nearest::nearest;
use tribunal_engine::config::properties;
use tribunal_engine::driver::real::FileLimit;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::limits::COPIES_MAX;
use tribunal_scenario::units::show;
use tribunal_settings::yaml::{self, Node};

use crate::sizes::{self, Sizes};
use crate::topics::{MIN_INSYNC, REPLICATION};
use crate::workload::Style;

/// The most topics of a workload, and the most subscriptions of all its topics together. They are the `count` of a table.
pub const TOPICS_MAX: u64 = COPIES_MAX as u64;
/// The rate of the standard load, and the first of a search that has no other.
const STANDARD_RATE: f64 = 1_000.0;

/// Workloads have this rate to mean as fast as possible.
const UNREACHABLE_RATE: f64 = 1e7;
const DISTRIBUTION: &str = "messageSizeDistribution";
const WORKLOAD_KEYS: [&str; 18] = [
    "name",
    "topics",
    "partitionsPerTopic",
    "keyDistributor",
    "messageSize",
    DISTRIBUTION,
    "useRandomizedPayloads",
    "randomBytesRatio",
    "randomizedPayloadPoolSize",
    "payloadFile",
    "subscriptionsPerTopic",
    "producersPerTopic",
    "consumerPerSubscription",
    "producerRate",
    "consumerBacklogSizeGB",
    "backlogDrainRatio",
    "testDurationMinutes",
    "warmupDurationMinutes",
];
const DRIVER_KEYS: [&str; 8] = [
    "name",
    "driverClass",
    "reset",
    "replicationFactor",
    "topicConfig",
    "commonConfig",
    "producerConfig",
    "consumerConfig",
];

/// A scenario with what it has no keys for.
#[derive(Default)]
pub struct Generated {
    /// Its text.
    pub text: String,
    /// The rate of all producers together. Their tables can have a lower one, because that of a simulated client is limited.
    pub rate: f64,
    /// Whether producers send as fast as they can instead.
    pub is_unlimited: bool,
    /// Whether the highest rate is to be found.
    pub searches: bool,
    /// Absent unless the file has one.
    pub warm_up: Option<Duration>,
    /// How it runs.
    pub style: Style,
    /// Where it differs from the file.
    pub notes: Vec<String>,
    /// The keys of its files that are not known.
    pub warnings: Vec<String>,
    /// The settings of its topics that the user did not ask for.
    pub chosen: Vec<&'static str>,
}

/// What the command line says instead of a file.
#[derive(Clone, Copy, Default)]
pub struct Overrides {
    /// Records per second.
    pub rate: Option<f64>,
    /// The time under load.
    pub duration: Option<Duration>,
    /// Bytes of each value.
    pub size: Option<u64>,
}

fn cluster(brokers: usize) -> Value {
    let brokers = brokers.clamp(3, 99) as i64;
    toml! { brokers = brokers }.into()
}

/// One topic that every broker leads a part of, two producers with Kafka's defaults, and a group of two.
#[must_use]
pub fn standard(brokers: usize, is_watching: bool, overrides: Overrides) -> Generated {
    let (rate, replication) = (overrides.rate.unwrap_or(STANDARD_RATE), brokers.min(3) as i64);
    let duration =
        show(overrides.duration.unwrap_or(Duration::from_secs(if is_watching { 4 * 3_600 } else { 60 })));
    let size = format!("{}B", overrides.size.unwrap_or(if is_watching { 100 } else { 1_000 }));
    let (partitions, least, each) =
        ((2 * brokers as i64).max(6), (replication - 1).max(1), per_client(rate / 2.0));
    // With keys, every partition gets records all the time, so that each outage shows.
    let keys = if is_watching { 10_000 } else { 0 };
    let mut scenario = toml! {
        format = 1
        name = "Standard load"
        [run]
        duration = duration
        [topic.load]
        partitions = partitions
        replication = replication
        config = { "min.insync.replicas" = least }
        [producer.load]
        topic = "load"
        count = 2
        rate = each
        value-size = size
        [consumer.reader]
        topics = ["load"]
        members = 2
        commit = "auto"
        config = { "auto.offset.reset" = "earliest" }
    };
    scenario.insert("cluster".to_owned(), cluster(brokers));
    let mut draft = Draft::from(scenario);
    if keys > 0 {
        draft.set(&["producer", "load", "keys"], keys);
    }
    Generated { text: draft.to_string(), rate, chosen: vec![MIN_INSYNC, REPLICATION], ..Generated::default() }
}

/// A rate that a scenario accepts, and that is close to this one.
fn per_client(rate: f64) -> String {
    format!("{}/s", rate.round().clamp(1.0, 1e6))
}

/// A YAML file of keys and values.
struct Keys {
    file: String,
    root: Node,
}

impl Keys {
    fn read(path: &Path) -> Result<Keys, String> {
        let file = path.display().to_string();
        let text = FileLimit::SETTINGS.read_text(path).map_err(|error| format!("{file}: {error}"))?;
        let parsed =
            yaml::parse(&text).map_err(|problem| format!("{file}:{}: {}", problem.line, problem.message))?;
        let Ok([root]) = <[Node; 1]>::try_from(
            parsed.documents.into_iter().filter(|one| !one.pairs().is_empty()).collect::<Vec<_>>(),
        ) else {
            return Err(format!(
                "{file}: expected one YAML document with keys, as OpenMessaging's files have"
            ));
        };
        Ok(Keys { file, root })
    }

    /// A warning for each key that is not known. OpenMessaging ignores such keys, and its forks have some of their own.
    fn unknown(&self, known: &[&str]) -> Vec<String> {
        let unknown = self.root.pairs().iter().filter(|(key, _)| !known.contains(&key.as_str()));
        let warning = |(key, value): &(String, Node)| {
            let meant = nearest(key, known.iter().copied()).map(|name| format!(" Did you mean `{name}`?"));
            format!(
                "{}:{}: the unknown key `{key}` is ignored.{}",
                self.file,
                value.line,
                meant.unwrap_or_default()
            )
        };
        unknown.map(warning).collect()
    }

    /// `None` if it has no distribution, or an empty one.
    fn sizes(&self) -> Result<Option<Sizes>, String> {
        let Some(node) = self.root.get(DISTRIBUTION) else { return Ok(None) };
        let at = |line: usize, problem: &str| format!("{}:{line}: in `{DISTRIBUTION}`, {problem}", self.file);
        if node.text().is_some() || !node.items().is_empty() {
            return Err(at(
                node.line,
                "each line must be a range of sizes with its weight, such as `256-1KB: 30`",
            ));
        } else if node.pairs().is_empty() {
            return Ok(None);
        }
        let entries = node.pairs().iter().map(|(range, weight)| {
            Sizes::entry(range, weight.text().unwrap_or_default())
                .map_err(|problem| at(weight.line, &problem))
        });
        let sizes = Sizes::new(entries.collect::<Result<Vec<_>, _>>()?);
        sizes.map(Some).ok_or_else(|| at(node.line, "at least one weight must be above 0"))
    }

    fn get<T: FromStr + PartialOrd + std::fmt::Display>(
        &self,
        key: &str,
        (least, most): (T, T),
    ) -> Result<Option<T>, String> {
        let Some(node) = self.root.get(key) else { return Ok(None) };
        let value = node
            .text()
            .and_then(|text| text.replace('_', "").to_lowercase().parse().ok())
            .filter(|value| least <= *value && *value <= most);
        value
            .map(Some)
            .ok_or_else(|| format!("{}:{}: `{key}` must be from {least} to {most}", self.file, node.line))
    }

    fn required<T: FromStr + PartialOrd + std::fmt::Display>(
        &self,
        key: &str,
        range: (T, T),
    ) -> Result<T, String> {
        self.get(key, range)?.ok_or_else(|| format!("{}: `{key}` is missing", self.file))
    }

    fn settings(&self, key: &str) -> Result<BTreeMap<String, String>, String> {
        let node = self.root.get(key);
        if node.is_some_and(|node| !node.pairs().is_empty() || !node.items().is_empty()) {
            return Err(format!("{}: `{key}` must be a text with one `name=value` on each line", self.file));
        }
        let settings = properties::settings(node.and_then(Node::text).unwrap_or_default());
        Ok(settings.map_err(|problem| format!("{}: `{key}`, {problem}", self.file))?.into_iter().collect())
    }
}

/// A driver file of OpenMessaging.
#[derive(Default)]
pub struct Driver {
    replication: Option<i64>,
    topic: BTreeMap<String, String>,
    producer: BTreeMap<String, String>,
    consumer: BTreeMap<String, String>,
    /// Whether `enable.auto.commit` is off, so that its consumers commit after each poll.
    commits_async: bool,
    warnings: Vec<String>,
    /// Its settings of TLS and SASL, and the config providers of their values.
    pub security: Vec<(String, String)>,
}

impl Driver {
    /// # Errors
    /// What is wrong, and where.
    pub fn read(path: &Path) -> Result<Driver, String> {
        let keys = Keys::read(path)?;
        if DRIVER_KEYS.iter().all(|key| *key == "name" || keys.root.get(key).is_none()) {
            return Err(format!(
                "{} is no driver file, because it has neither `driverClass` nor settings of topics or clients",
                keys.file
            ));
        }
        if keys.root.text_at("driverClass").is_some_and(|class| {
            !class.ends_with("BenchmarkDriver") || !class.contains("afka") && !class.contains("edpanda")
        }) {
            return Err(format!("{}: its `driverClass` is not one for Kafka", keys.file));
        }
        // Redpanda's fork has this key. Without its transactions, the load would be another one.
        if let Some(node) = keys.root.get("requestsPerTransaction") {
            return Err(format!(
                "{}:{}: `bench` does not run transactions. Remove `requestsPerTransaction` to measure the load without them",
                keys.file, node.line
            ));
        }
        let mut security = BTreeMap::new();
        let mut of_client = |key| -> Result<_, String> {
            let mut all = keys.settings("commonConfig")?;
            all.extend(keys.settings(key)?);
            let is_of_login =
                |name: &str| tribunal_security::is_setting(name) || name.starts_with("config.providers");
            security.extend(all.extract_if(.., |name, _| is_of_login(name)));
            all.retain(|name, _| !["bootstrap.servers", "client.id", "group.id"].contains(&name.as_str()));
            Ok(all)
        };
        let (producer, mut consumer) = (of_client("producerConfig")?, of_client("consumerConfig")?);
        let commits_async = consumer
            .remove("enable.auto.commit")
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("false"));
        let replication = keys.get("replicationFactor", (1, 99))?;
        Ok(Driver {
            replication,
            topic: keys.settings("topicConfig")?,
            producer,
            consumer,
            commits_async,
            warnings: keys.unknown(&DRIVER_KEYS),
            security: security.into_iter().collect(),
        })
    }
}

fn with_settings(mut table: Table, settings: &BTreeMap<String, String>) -> Value {
    let text: String =
        settings.iter().map(|(name, value)| format!("{name}={}\n", value.replace('\\', "\\\\"))).collect();
    table.extend((!text.is_empty()).then(|| ("properties".to_owned(), text.into())));
    table.into()
}

/// The scenario of a workload file.
///
/// # Errors
/// What is wrong, and where.
pub fn open_messaging(
    path: &Path,
    driver: &Driver,
    brokers: usize,
    overrides: Overrides,
) -> Result<Generated, String> {
    let keys = Keys::read(path)?;
    if keys.root.get("driverClass").is_some() {
        return Err(format!(
            "{} is a driver file: pass it with --driver, and a workload before it",
            keys.file
        ));
    }
    let topics = keys.required("topics", (1, TOPICS_MAX))?;
    let partitions = keys.required("partitionsPerTopic", (1, tribunal_scenario::limits::PARTITIONS_MAX))?;
    let producers = keys.required("producersPerTopic", (1_i64, 1_000))?;
    let groups = keys.required("subscriptionsPerTopic", (0_u64, 100))?;
    let members = keys.required("consumerPerSubscription", (0_i64, 1_000))?;
    let subscriptions = if members > 0 { topics * groups } else { 0 };
    if subscriptions > TOPICS_MAX {
        return Err(format!(
            "{}: `topics` times `subscriptionsPerTopic` is {subscriptions}, and must be at most {TOPICS_MAX}",
            keys.file
        ));
    }
    let sizes = if overrides.size.is_some() { None } else { keys.sizes()? };
    let size = overrides.size.or(sizes.as_ref().map(Sizes::mean));
    let size = size.map_or_else(|| keys.required("messageSize", (0, sizes::BYTES_MAX)), Ok)?;
    let written = keys.required("producerRate", (0.0, 1e9))?;
    let minutes = |minutes: f64| Duration::from_secs_f64(minutes * 60.0);
    let mut duration = overrides
        .duration
        .map_or_else(|| keys.required("testDurationMinutes", (0.001, 40_000.0)).map(minutes), Ok)?;
    let warm_up = keys.get("warmupDurationMinutes", (0.0, 40_000.0))?.unwrap_or(1.0);
    let distinct = match keys.root.text_at("keyDistributor").unwrap_or("NO_KEY") {
        "NO_KEY" => None,
        "KEY_ROUND_ROBIN" | "RANDOM_NANO" => Some(10_000),
        other => {
            return Err(format!(
                "{}: `keyDistributor` is {other}; expected NO_KEY, KEY_ROUND_ROBIN or RANDOM_NANO",
                keys.file
            ));
        }
    };
    let is_randomized = keys.get("useRandomizedPayloads", (false, true))? == Some(true);
    let random = keys.get("randomBytesRatio", (0.0, 1.0))?.unwrap_or(0.0_f64).max(0.01);
    let searches = written == 0.0 && overrides.rate.is_none();
    let is_unlimited = written >= UNREACHABLE_RATE && overrides.rate.is_none();
    let rate =
        overrides.rate.unwrap_or(if searches || is_unlimited { 10.0 * STANDARD_RATE } else { written });
    let commits_async = driver.commits_async;
    let (mut style, mut notes) = (Style { is_even: true, commits_async, backlog: None, sizes }, Vec::new());
    if style.sizes.is_some() {
        notes.push(format!(
            "Each value has the largest size of its range in `{DISTRIBUTION}`, as in OpenMessaging. Estimates and the simulation use the mean of {}.",
            crate::size(size)
        ));
    }
    if ["payloadFile", "randomizedPayloadPoolSize"].iter().any(|key| keys.root.get(key).is_some()) {
        notes.push(
            "The workload's payloads are not used: every value is unique, so that it can be verified."
                .to_owned(),
        );
    }
    let backlog = keys.get("consumerBacklogSizeGB", (0.0, 1e6))?.unwrap_or(0.0) * f64::from(1 << 30)
        / size.max(1) as f64;
    if backlog >= 1.0 && groups > 0 && members > 0 && !searches {
        // Each subscription counts for the backlog. It is scaled with the rate, and is at most half of a load of a given length.
        let scaled = if written > 0.0 { backlog * (rate / written).min(1.0) } else { backlog };
        let each_second = rate * groups as f64;
        let records = overrides
            .duration
            .map_or(scaled, |duration| scaled.min(each_second * duration.as_secs_f64() / 2.0));
        duration += Duration::from_secs(if overrides.duration.is_none() {
            (records / each_second).ceil() as u64
        } else {
            0
        });
        notes.extend(
            (records < backlog)
                .then(|| format!("The backlog is scaled down to {}.", crate::size(records as u64 * size))),
        );
        style.backlog = Some((records as u64, keys.get("backlogDrainRatio", (0.0, 1.0))?.unwrap_or(1.0)));
    }
    let (name, length) = (keys.root.text_at("name").unwrap_or("OpenMessaging workload"), show(duration));
    let replication = driver.replication.unwrap_or(brokers.min(3) as i64);
    let (each, bytes) = (per_client(rate / (topics as f64 * producers as f64)), format!("{size}B"));
    let (topics, subscriptions) = (topics as i64, subscriptions as i64);
    let topic = toml! { count = topics partitions = partitions replication = replication };
    let mut producer = toml! { topic = "t" count = producers rate = each value-size = bytes };
    producer.extend(distinct.map(|keys| ("keys".to_owned(), keys.into())));
    producer.extend(
        is_randomized.then(|| ("compresses-to".to_owned(), format!("{:.0}%", random * 100.0).into())),
    );
    let mut scenario = Draft::from(toml! { format = 1 name = name [run] duration = length });
    scenario.set(&["cluster"], cluster(brokers.max(replication as usize)));
    let mut add = |kind: &str, name: &str, table: Value| {
        scenario.set(&[kind], Table::from_iter([(name.to_owned(), table)]));
    };
    add("topic", "t", with_settings(topic, &driver.topic));
    add("producer", "p", with_settings(producer, &driver.producer));
    if subscriptions > 0 {
        // The groups take the topics in turn, so each topic gets the same number of them.
        let commit = if commits_async { "after-processing" } else { "auto" };
        let groups = toml! { count = subscriptions topics = ["t"] divide-topics = true members = members commit = commit };
        add("consumer", "g", with_settings(groups, &driver.consumer));
    }
    let warm_up = (overrides.duration.is_none() && !searches).then(|| minutes(warm_up));
    Ok(Generated {
        text: scenario.to_string(),
        rate,
        is_unlimited,
        searches,
        warm_up,
        style,
        notes,
        warnings: [keys.unknown(&WORKLOAD_KEYS), driver.warnings.clone()].concat(),
        chosen: driver.replication.is_none().then_some(REPLICATION).into_iter().collect(),
    })
}
