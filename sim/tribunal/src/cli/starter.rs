//! The scenario of `new` and `trial`, fitted to the user's settings files.

use std::collections::BTreeSet;
use std::io;
use std::path::{Component, Path, PathBuf};

use clap::Args;
use tribunal_engine::config::text::Text;
use tribunal_engine::config::{Scope, kafka, key};
use tribunal_engine::driver::real::FileLimit;
use tribunal_load::survey::{MoreKeys, Survey, Tables, changed_replication};
use tribunal_pattern::Pattern;
use tribunal_settings::{Reading, RemarkKind, Source};

use super::placement::Placement;

/// How long a broker is away with the defaults, and at most.
const RESTART_SECONDS: u64 = 12;
const RESTART_SECONDS_MAX: u64 = 120;
/// Brokers, partitions and replicas, unless the files say otherwise.
const THREE: u8 = 3;
/// The most brokers that the scenario gets: each lengthens the rolling restart.
const BROKERS_MAX: u8 = 9;

/// What the faults and the comments of a scenario take at most.
const FRAME_BYTES: usize = 16 << 10;
const FAULTS: &str = include_str!("new_faults.toml");

/// The table of the application whose settings `--streams` has.
const STREAM: &str = "counter";

/// The help for the flags of [`Files`].
pub(super) const FORMS: &str = "\
A file can be Java properties, librdkafka settings, a Java log with `ProducerConfig values:`, a Spring Boot or Quarkus
application.yml or .properties, .NET's appsettings.json, a Docker Compose or .env file, Helm values, a Strimzi Kafka or
KafkaTopic, or the output of kafka-topics or kafka-configs --describe. If it has several services, channels, topics or
profiles, FILE#NAME chooses one. Without that, kafka-topics --describe gives all its topics.";

/// Files that Kafka and its clients are started with.
#[derive(Args, Clone, Default, Debug)]
pub(super) struct Files {
    /// Broker settings, or the description of a topic
    #[arg(long, value_name = "FILE")]
    broker: Option<PathBuf>,
    /// The topic's partitions, replicas and settings
    #[arg(long, value_name = "FILE")]
    topic: Option<PathBuf>,
    /// Producer settings
    #[arg(long, value_name = "FILE")]
    producer: Option<PathBuf>,
    /// Consumer settings
    #[arg(long, value_name = "FILE")]
    consumer: Option<PathBuf>,
    /// The settings of a Kafka Streams application. It runs a windowed count in place of the consumer
    #[arg(long, value_name = "FILE", conflicts_with = "consumer")]
    streams: Option<PathBuf>,
    /// The settings of a Kafka Connect worker. It captures the changes of a database, beside the other clients
    #[arg(long, value_name = "FILE")]
    worker: Option<PathBuf>,
    /// The rack or zone of each broker, by ascending id: a,b,c. A shorter list repeats. Each rack then fails in turn
    #[arg(long, value_name = "RACKS", value_delimiter = ',', value_parser = rack)]
    racks: Vec<String>,
    /// Of a cluster, or of the output of kafka-topics, only the topics whose whole name matches this regular expression
    #[arg(long, value_name = "PATTERN")]
    topics: Option<Pattern>,
    /// Whether only the first topic of a file is wanted.
    #[arg(skip)]
    is_for_one_topic: bool,
}

impl Files {
    /// Only the files of brokers, a topic, producers and consumers, in this order.
    pub(super) fn of([broker, topic, producer, consumer]: [Option<PathBuf>; 4]) -> Files {
        Files { broker, topic, producer, consumer, is_for_one_topic: true, ..Files::default() }
    }

    /// Whether `--topics` takes this one.
    pub(super) fn chooses(&self, topic: &str) -> bool {
        self.topics.as_ref().is_none_or(|pattern| pattern.matches(topic))
    }

    /// The cluster that a file describes, if it has several topics and none is chosen.
    fn survey(&self, topic: Option<&File>) -> Result<Option<Survey>, String> {
        let wants_all = !self.is_for_one_topic && self.streams.is_none() && self.worker.is_none();
        let file = topic.filter(|file| wants_all && file.choice.is_empty());
        match file.map(|file| (file, tribunal_settings::read_topics(file.source()))) {
            Some((file, topics)) if topics.len() > usize::from(self.topics.is_none()) => {
                let survey = Survey::of_description(topics, &self.racks, &|topic| self.chooses(topic));
                survey.map(Some).map_err(|why| format!("{}: {why}", file.name))
            }
            _ if self.topics.is_some() => {
                Err("--topics needs --bootstrap, or the output of kafka-topics --describe, and excludes --streams and --worker".to_owned())
            }
            _ => Ok(None),
        }
    }

    /// Whether they have settings of brokers, and of a topic. One file can have both.
    pub(super) fn describe_broker_and_topic(&self) -> Result<(bool, bool), String> {
        let open =
            |path: &Option<PathBuf>| path.as_deref().map(|path| File::open(path, Path::new(""))).transpose();
        let (broker, topic) = broker_and_topic(open(&self.broker)?, open(&self.topic)?);
        Ok((broker.is_some(), topic.is_some()))
    }
}

fn rack(name: &str) -> Result<String, &'static str> {
    let is_legal =
        !name.is_empty() && name.chars().all(|one| one.is_ascii_alphanumeric() || ".-_".contains(one));
    is_legal.then(|| name.to_owned()).ok_or("the name of a rack has letters, digits, `.`, `-` and `_`")
}

/// One of these files.
#[derive(Clone)]
struct File {
    /// As a scenario names it, without the choice.
    name: String,
    choice: String,
    text: String,
}

impl File {
    /// Reads `FILE` or `FILE#CHOICE` for a scenario in `folder`.
    fn open(given: &Path, folder: &Path) -> Result<File, String> {
        let split = given.to_str().filter(|_| !given.exists()).and_then(tribunal_settings::split_choice);
        let (path, choice) = split.map_or((given, ""), |(path, choice)| (Path::new(path), choice));
        let problem = |why: &dyn ToString| format!("{}: {}", path.display(), why.to_string());
        // The scenario reads it again, so it cannot be a pipe.
        let bytes = FileLimit { streams: false, ..FileLimit::SETTINGS }
            .read(path)
            .map_err(|error| problem(&error))?;
        let name = relative(path, folder).map_err(|error| problem(&error))?;
        let text = tribunal_settings::decode(&name, &bytes).map_err(|why| problem(&why))?;
        let file =
            File { text: tribunal_settings::without_secrets(&name, &text), name, choice: choice.to_owned() };
        let beside = |other: &str| {
            let bytes = FileLimit { streams: false, ..FileLimit::SETTINGS }.read(&folder.join(other)).ok()?;
            Text::decode(&bytes).ok().map(|text| text.content)
        };
        tribunal_settings::incomplete(file.source(), &beside).map_or(Ok(file), Err)
    }

    fn source(&self) -> Source<'_> {
        Source { file: &self.name, text: &self.text, choice: &self.choice }
    }

    fn read(&self, scope: Scope) -> Reading {
        tribunal_settings::read(self.source(), scope)
    }

    fn has(&self, scope: Scope) -> bool {
        self.read(scope).remarks.iter().all(|remark| remark.kind != RemarkKind::NothingRead)
    }

    fn line(&self) -> String {
        let name =
            if self.choice.is_empty() { self.name.clone() } else { format!("{}#{}", self.name, self.choice) };
        format!("properties-file = {}\n", toml::Value::from(name))
    }
}

/// A scenario for some settings files.
pub(super) struct Starter {
    pub(super) text: String,
    /// What it has that the files do not say: `3 brokers`.
    pub(super) assumed: Vec<String>,
    /// What it has of a whole cluster, if it is the copy of one: `3 brokers, 20 topics and 4 groups`.
    pub(super) copied: Option<String>,
}

/// The scenario `name`, whose file is in `folder`. `survey` is that of `--bootstrap`.
pub(super) fn starter(
    name: &str,
    files: &Files,
    survey: Option<Survey>,
    folder: &Path,
) -> Result<Starter, String> {
    let open = |path: &Option<PathBuf>| path.as_deref().map(|path| File::open(path, folder)).transpose();
    let (broker, topic) = broker_and_topic(open(&files.broker)?, open(&files.topic)?);
    let (producer, consumer) = (open(&files.producer)?, open(&files.consumer)?);
    check_not_swapped([
        (Scope::Broker, &broker),
        (Scope::Producer, &producer),
        (Scope::Consumer, &consumer),
    ])?;
    let read = |file: &Option<File>, scope| file.as_ref().map(|file| file.read(scope)).unwrap_or_default();
    let (of_broker, of_topic, of_consumer) =
        (read(&broker, Scope::Broker), read(&topic, Scope::Topic), read(&consumer, Scope::Consumer));
    let line = |file: &Option<File>| file.as_ref().map(File::line).unwrap_or_default();
    if let Some(survey) = survey.map_or_else(|| files.survey(topic.as_ref()), |survey| Ok(Some(survey)))? {
        let more = MoreKeys {
            cluster: line(&broker),
            producer: line(&producer),
            consumer: format!("{}{}", commit_line(&of_consumer), line(&consumer)),
            has_consumer_settings: consumer.is_some(),
        };
        return of_cluster(name, &survey, &more, &of_broker);
    }
    let racks = u8::try_from(files.racks.len()).ok().filter(|racks| *racks <= BROKERS_MAX);
    let racks = racks
        .ok_or_else(|| format!("--racks takes at most {BROKERS_MAX} entries; a shorter list repeats"))?;
    let mut shape = Shape::of(broker.as_ref().map(|_| &of_broker), &of_topic, racks);
    let racks = if racks == 0 {
        String::new()
    } else {
        format!("racks = {}\n", toml::Value::from(files.racks.clone()))
    };
    let topic_name = of_topic.topic.as_deref().filter(|name| is_plain(name)).unwrap_or("orders");
    let group = of_consumer
        .value("group.id")
        .filter(|name| is_plain(name) && *name != topic_name)
        .unwrap_or("billing");
    let (table, readers) = match open(&files.streams)? {
        Some(file) => ("stream", stream_table(&file, topic_name, &mut shape)),
        None => ("consumer", consumer_table(group, topic_name, &of_consumer, &line(&consumer))),
    };
    let mut values = vec![
        ("name", toml::Value::from(name).to_string()),
        ("brokers", shape.brokers.to_string()),
        ("topic", topic_name.to_owned()),
        ("cluster-keys", format!("{racks}{}{}", line(&broker), shape.assumed_replication())),
        ("topic-keys", format!("{}{}", shape.keys, line(&topic))),
        ("producer-file", line(&producer)),
        ("reader-keys", readers),
    ];
    let aim = Aim {
        brokers: shape.brokers.into(),
        racks: &files.racks,
        topic: topic_name,
        has_followers: shape.replicas > 1,
        is_busy: true,
        reader: Some((table, if table == "stream" { STREAM } else { group })),
    };
    values.extend(faults(&aim, restart_seconds(&|name| of_broker.value(name))));
    let mut text = filled(include_str!("new.toml"), &values) + &filled(FAULTS, &values);
    if let Some(worker) = open(&files.worker)? {
        values.extend([
            ("worker-file", worker.line()),
            ("replicas", shape.replicas.min(shape.brokers).to_string()),
        ]);
        text += &filled(include_str!("new_connector.toml"), &values);
        shape.assumed.push("a connector that captures 20 changes a second".to_owned());
    }
    Ok(Starter { text, assumed: shape.assumed, copied: None })
}

/// The copy of a cluster, with the same faults.
fn of_cluster(name: &str, survey: &Survey, more: &MoreKeys, broker: &Reading) -> Result<Starter, String> {
    let Tables { head, text, assumed, brokers, racks, topic, group } =
        survey.tables(more, tribunal_scenario::FILE_MAX - FRAME_BYTES)?;
    let aim = Aim {
        brokers: brokers.len() as u64,
        // The loss of the only rack is that of the cluster.
        racks: if BTreeSet::from_iter(&racks).len() > 1 { &racks } else { &[] },
        topic: &topic.name,
        has_followers: topic.replication > 1,
        is_busy: topic.rate >= topic.partitions as f64,
        reader: group.as_deref().map(|group| ("consumer", group)),
    };
    let setting = |name: &str| survey.settings.get(name).map(String::as_str).or_else(|| broker.value(name));
    let mut values = faults(&aim, restart_seconds(&setting));
    values.extend([
        ("name", toml::Value::from(name).to_string()),
        ("topic", topic.name.clone()),
        ("assumed-keys", head),
        ("table-keys", text),
    ]);
    let counts = [(brokers.len(), "broker"), (survey.topics.len(), "topic"), (survey.groups.len(), "group")];
    Ok(Starter {
        text: filled(include_str!("new_cluster.toml"), &values) + &filled(FAULTS, &values),
        assumed,
        copied: Some(tribunal_results::format::listed(
            counts.map(|(count, noun)| super::words::counted(count, noun)),
        )),
    })
}

/// The key `commit`, unless the consumer's settings have it.
fn commit_line(given: &Reading) -> &'static str {
    match (given.value("enable.auto.commit"), given.commits_early) {
        (Some(_), _) => "",
        (None, false) => "commit = \"auto\"    # Kafka's default: enable.auto.commit=true\n",
        (None, true) => {
            "commit = \"auto-async\"   # librdkafka's default: it can commit a record that is still being processed\n"
        }
    }
}

fn consumer_table(group: &str, topic: &str, given: &Reading, file: &str) -> String {
    let commit = commit_line(given);
    format!(
        "[consumer.{group}]\ntopics = [\"{topic}\"]\nmembers = 3        # consumers in the group\n{commit}{file}"
    )
}

/// A typical application with the user's settings, and the topic of its results.
fn stream_table(file: &File, topic: &str, shape: &mut Shape) -> String {
    let given = tribunal_settings::read_streams(file.source());
    let replicas = shape.replicas.min(shape.brokers);
    shape.needs_default |= given.value("replication.factor").is_none_or(|value| value == "-1");
    shape.assumed.push("a windowed count on 3 instances".to_owned());
    let values = [
        ("topic", topic.to_owned()),
        ("replicas", replicas.to_string()),
        ("stream", STREAM.to_owned()),
        ("stream-keys", file.line()),
    ];
    filled(include_str!("new_stream.toml"), &values)
}

/// A file under `--broker` can describe a topic instead, or both.
fn broker_and_topic(broker: Option<File>, topic: Option<File>) -> (Option<File>, Option<File>) {
    let (Some(file), None) = (&broker, &topic) else { return (broker, topic) };
    let whole = File { choice: String::new(), ..file.clone() };
    if whole.read(Scope::Topic).topic.is_none_or(|name| name.is_empty()) {
        (broker, None)
    } else if !whole.has(Scope::Broker) {
        (None, broker)
    } else if file.has(Scope::Topic) {
        (Some(whole), broker)
    } else {
        (broker, Some(whole))
    }
}

/// The size of the cluster and of the topic.
struct Shape {
    brokers: u8,
    replicas: u8,
    /// What stands for the brokers' `default.replication.factor`, unless their file has it.
    default_replicas: Option<u8>,
    /// Whether a topic has no replication factor of its own.
    needs_default: bool,
    /// The lines of the topic's table for what the files do not say.
    keys: String,
    assumed: Vec<String>,
}

impl Shape {
    fn of(broker: Option<&Reading>, topic: &Reading, racks: u8) -> Shape {
        // Brokers whose file does not set it have Kafka's default.
        let (unset, none) = (broker.map(|_| 1), Reading::default());
        let broker = broker.unwrap_or(&none);
        let number = |text: &str| text.trim().parse::<u8>().ok();
        let of_topic = topic.replicas.as_ref().map(|entry| entry.value.as_str());
        let given = of_topic.or_else(|| broker.value("default.replication.factor"));
        let replicas = given.map_or(unset, number).unwrap_or(THREE);
        let internal = ["offsets.topic.replication.factor", "transaction.state.log.replication.factor"];
        let internal = internal.into_iter().filter_map(|name| number(broker.value(name)?));
        let placement = Placement::of(topic, racks, BROKERS_MAX);
        let needed = internal.chain([racks]).chain(placement.as_ref().map(Placement::brokers));
        let brokers = needed.fold(replicas, u8::max).clamp(THREE, BROKERS_MAX);
        let (mut keys, mut assumed) = (String::new(), vec![format!("{brokers} brokers")]);
        match &placement {
            Some(placement) => {
                keys += &placement.key();
                assumed.extend(placement.assumed.clone());
                assumed.extend(placement.renumbering());
            }
            None if topic.placement.is_empty() => {}
            None => {
                let changed = changed_replication(&topic.placement, replicas.min(brokers).into());
                assumed.extend(
                    changed.map(|how| format!("a changed replication factor in some partitions ({how})")),
                );
                assumed.push("a new placement of the replicas".to_owned());
            }
        }
        if topic.partitions.is_none() && broker.value("num.partitions").is_none() {
            keys += &format!("partitions = {THREE}\n");
            assumed.push(format!("{THREE} partitions"));
        }
        if replicas > brokers {
            keys += &format!("replication = {brokers}\n");
            assumed.push(format!("replication factor {brokers}"));
        }
        let default_replicas = broker
            .value("default.replication.factor")
            .is_none()
            .then(|| unset.unwrap_or(replicas.min(brokers)));
        Shape { brokers, replicas, default_replicas, needs_default: of_topic.is_none(), keys, assumed }
    }

    /// The line of the cluster's table for a replication factor that no file gives.
    fn assumed_replication(&self) -> String {
        let line = |factor| {
            format!("assumed-replication = {factor}   # set `replication` of each topic, and remove this\n")
        };
        self.default_replicas.filter(|_| self.needs_default).map(line).unwrap_or_default()
    }
}

/// How long it takes until a broker that is restarted is in sync again: it stops with its second heartbeat, and is let back in when
/// its session is over. Never less than with the defaults.
fn restart_seconds<'a>(setting: &dyn Fn(&str) -> Option<&'a str>) -> u64 {
    let millis = |name| {
        let number = |text: &str| text.trim().parse::<u32>().ok();
        let default = key(Scope::Broker, name).and_then(|key| number(key.default));
        u64::from(setting(name).and_then(number).or(default).unwrap_or_default())
    };
    let away = millis("broker.heartbeat.interval.ms") + millis("broker.session.timeout.ms");
    (away.div_ceil(1000) + 1).clamp(RESTART_SECONDS, RESTART_SECONDS_MAX)
}

/// What the faults are aimed at.
struct Aim<'a> {
    brokers: u64,
    racks: &'a [String],
    topic: &'a str,
    has_followers: bool,
    /// Whether each partition gets a record every second, so that a fault can wait for one.
    is_busy: bool,
    /// The kind and the name of a table with members.
    reader: Option<(&'a str, &'a str)>,
}

/// The values for the faults. Every fault of a broker lasts `away` seconds: it outlasts the session, and is over before the next.
fn faults(aim: &Aim<'_>, away: u64) -> Vec<(&'static str, String)> {
    let Aim { brokers, racks, topic, has_followers, is_busy, reader } = *aim;
    let first = 10;
    let restart = first + away + 4;
    let power_loss = restart + brokers * away + 1;
    let cut = power_loss + away + 5;
    let consumer_crash = cut + away + 8;
    // Longer than a failover, which may take a whole request timeout, so that a bad placement stands out.
    let gone = away + 40;
    let (mut zones, mut end) = (String::new(), consumer_crash + 10);
    for (number, rack) in (1..).zip(racks.iter().collect::<BTreeSet<_>>()) {
        zones += &format!(
            "\n[fault.zone-{number}]\nat = \"{end}s\"\naction = \"power-loss\"\ntarget = \"rack {rack}\"\nfor = \"{gone}s\"\n"
        );
        // The rack's brokers are in sync again before the next one fails.
        end += gone + away + 5;
    }
    let worst_moment = |seconds: u64, comment: &str| match has_followers && is_busy {
        true => format!("when = \"time >= {seconds}s and unreplicated({topic}/0) >= 1\"{comment}"),
        false => format!("at = \"{seconds}s\""),
    };
    let followers = if has_followers { format!(", \"followers({topic}/0)\"") } else { String::new() };
    let times = [
        ("away", away),
        ("restart", restart),
        ("cut", cut),
        ("worker-crash", consumer_crash + 3),
        ("database-crash", consumer_crash + 7),
        ("end", end),
    ];
    let reader_crash = reader.map(|(table, name)| {
        format!(
            "\n[fault.{table}-crash]\nat = \"{consumer_crash}s\"\naction = \"crash\"\ntarget = \"any({table} {name})\"\nfor = \"2s\"\n"
        )
    });
    let others = [
        ("reader-crash-keys", reader_crash.unwrap_or_default()),
        ("leader-crash", worst_moment(first, "   # the worst moment: a record is not yet replicated")),
        ("power-loss", worst_moment(power_loss, "")),
        ("followers", followers),
        ("zone-keys", zones),
    ];
    times.into_iter().map(|(name, seconds)| (name, format!("{seconds}s"))).chain(others).collect()
}

/// Replaces each `<name>` once, so that a value is never taken for a place. A place for whole lines also replaces its own.
fn filled(template: &str, values: &[(&str, String)]) -> String {
    let mut parts = template.split('<');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('>').expect("every place in the template is closed");
        let (_, value) = values.iter().find(|(known, _)| *known == name).expect("every place has a value");
        let is_lines = name.ends_with("-file") || name.ends_with("-keys");
        text.extend([value.as_str(), if is_lines { rest.strip_prefix('\n').unwrap_or(rest) } else { rest }]);
    }
    text
}

/// Whether a table of the scenario can have this name.
fn is_plain(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.len() <= 40
        && name.chars().all(|one| one.is_ascii_lowercase() || one.is_ascii_digit() || one == '-')
        && !["shop", "orders", "billing", "counts", "capture"].contains(&name)
}

/// Kafka's programs ignore each other's settings, so files that have changed places would get the verdict of the defaults.
fn check_not_swapped(flags: [(Scope, &Option<File>); 3]) -> Result<(), String> {
    let scopes = flags.map(|(scope, _)| scope);
    let mut misplaced = Vec::new();
    for (given_as, file) in flags {
        let Some(file) = file else { continue };
        let known = |scope| {
            file.read(scope)
                .entries
                .iter()
                .filter(|entry| kafka::setting(scope, &entry.name).is_some())
                .count()
        };
        let likely = scopes.into_iter().max_by_key(|scope| known(*scope));
        misplaced.extend(
            likely.filter(|likely| known(*likely) > known(given_as)).map(|likely| (file, given_as, likely)),
        );
    }
    let swapped = misplaced.iter().find(|(_, given_as, likely)| {
        misplaced.iter().any(|other| (other.1, other.2) == (*likely, *given_as))
    });
    match swapped {
        Some((file, given_as, likely)) => Err(format!(
            "the files for --{given_as} and --{likely} appear to be swapped: {} contains {likely} settings",
            file.name
        )),
        None => Ok(()),
    }
}

/// `file` as a scenario in `folder` names it: relative to the folder, with `/`.
fn relative(file: &Path, folder: &Path) -> io::Result<String> {
    let absolute =
        |path: &Path| std::path::absolute(if path.as_os_str().is_empty() { Path::new(".") } else { path });
    let (file, folder) = (absolute(file)?, absolute(folder)?);
    let (to, from): (Vec<Component<'_>>, Vec<Component<'_>>) =
        (file.components().collect(), folder.components().collect());
    let common = to.iter().zip(&from).take_while(|(to, from)| to == from).count();
    let up = from[common..].iter().map(|_| "..");
    let down = to[common..].iter().map(|part| part.as_os_str().to_str().unwrap_or_default());
    Ok(up.chain(down).collect::<Vec<_>>().join("/"))
}
