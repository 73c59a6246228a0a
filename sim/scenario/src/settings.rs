//! Kafka settings of a table: read, checked against the engine's table, with their origin.
//!
//! A setting is never ignored: an unknown name, a name of another scope, a setting that would change what is promised and is
//! not built, and a value the engine cannot honour are each an error of their own. What Kafka takes and means nothing here is
//! accepted with one note, and so is whatever else the file of a real program has.

mod connector;
mod librdkafka;
mod source;
mod streams;
mod version;

use std::collections::BTreeMap;

pub(crate) use connector::GivenToConnector;
use source::Layer;
pub(crate) use source::Written;
pub(crate) use streams::GivenToStream;
use tribunal_engine::config::kafka::{SETTINGS, setting};
use tribunal_engine::config::nearest::is_slip;
use tribunal_engine::config::refusals::refusals;
use tribunal_engine::config::secrets::HIDDEN;
use tribunal_engine::config::unbuilt::{
    has_no_meaning, in_larger_units, in_millis, is_about_people, is_unbuilt, may_be_passed_over,
};
use tribunal_engine::config::{ConfigError, KEYS, Key, Properties, Scope, key};
use tribunal_settings::{Unsupported, Version, unsupported};

use super::codes;
use super::diagnostic::{Sink, Span, TextProblem, nearest};
use super::plan::{Origin, Setting};
use super::read::Section;
use super::schema::{self, Type};
use super::tree::{Entry, Kind, Node, Table, shorten};

pub(crate) const PROPERTIES_FILE: schema::Key =
    schema::Key::new("properties-file", Type::TEXT, "Path of a Kafka properties file, relative to this file")
        .shared();
pub(crate) const PROPERTIES: schema::Key =
    schema::Key::new("properties", Type::TEXT, "Contents of a properties file, inline")
        .note("It overrides `properties-file`.")
        .shared();

/// The key `config`, with the settings of `scope` if they are all of one.
pub(crate) const fn config_key(scope: Option<Scope>) -> schema::Key {
    schema::Key::new("config", Type::Settings(scope), "Kafka settings, with their names in quotes")
        .note("They override `properties` and `properties-file`.")
        .shared()
}

/// Settings of the engine that decide nothing in a simulation, where nobody has an address.
const NOT_SIMULATED: [&str; 3] =
    ["leader.imbalance.per.broker.percentage", "max.connections.per.ip", "max.connections.per.ip.overrides"];

fn simulated(scope: Scope, name: &str) -> Option<&'static Key> {
    key(scope, name).filter(|key| !NOT_SIMULATED.contains(&key.name))
}

/// Settings of a section, those that are right.
#[derive(Debug, Default)]
pub(crate) struct Given {
    pub(crate) properties: Properties,
    entries: Vec<(&'static Key, Node)>,
    /// The unit of settings in milliseconds that were given in a larger one.
    units: BTreeMap<&'static str, Unit>,
    /// The setting that shows that the client uses librdkafka.
    librdkafka: Option<Entry>,
    /// The settings that have the default of a library or a framework, and its name.
    defaults: BTreeMap<String, &'static str>,
    /// The number of partitions in the description of a topic.
    pub(crate) partitions: Option<Written>,
    /// Its replication factor.
    pub(crate) replicas: Option<Written>,
    /// Whether automatic commits can include records that are not processed yet.
    pub(crate) commits_early: bool,
    /// The version of Kafka that a file declares.
    pub(crate) declared: Option<Version>,
    /// Whether a file shows that the cluster uses ZooKeeper.
    pub(crate) uses_zookeeper: bool,
    /// The file that does not tell the library of its client.
    pub(crate) of_either_library: Option<String>,
    /// The version whose defaults [`Given::complete`] adds.
    pub(crate) version: Version,
}

/// A unit of time in the name of a setting; the later one wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Unit {
    Hours,
    Minutes,
}

impl Given {
    /// The settings of a section, with the defaults of its client library.
    pub(crate) fn read(sink: &mut Sink<'_>, section: &Section<'_>, scope: Scope) -> Self {
        let mut given = Given::written(sink, section, scope);
        given.complete(sink, section, scope);
        given
    }

    /// Reads the section's `properties-file`, its `properties` and its `config`; later ones win. [`Given::complete`] has to follow.
    pub(crate) fn written(sink: &mut Sink<'_>, section: &Section<'_>, scope: Scope) -> Self {
        let table: Option<&Table> = section.table(sink, "config").and_then(|entry| entry.node.table());
        let layers = [
            (
                "properties-file",
                source::of_file(sink, section, &|source| tribunal_settings::read(source, scope)),
            ),
            ("properties", source::of_text(sink, section, &|source| tribunal_settings::read(source, scope))),
            ("config", source::of_table(table.map_or(&[], |table| &table.entries), scope)),
        ];
        Given::of_layers(sink, section, scope, layers)
    }

    fn of_layers(
        sink: &mut Sink<'_>,
        section: &Section<'_>,
        scope: Scope,
        layers: [(&str, Layer); 3],
    ) -> Self {
        let mut given = Given::default();
        let table = section.node("config").and_then(Node::table);
        for (from, mut layer) in layers {
            let of_program = from != "config";
            let mut left_out = LeftOut::default();
            let of_librdkafka = given.translate_librdkafka(&mut layer, scope);
            // The settings that were read from a file are listed with the result.
            if from != "properties-file" || of_librdkafka {
                tell_renamed(sink, &layer.settings, scope);
            }
            for Written { mut entry, name, default_of } in layer.settings {
                let value = entry.node.scalar().unwrap_or_default();
                let is_of_framework = name.is_some() || default_of.is_some();
                if is_of_framework && entry.key == "enable.auto.commit" && section.entry("commit").is_some() {
                    continue;
                }
                if tell_unsupported(sink, &entry, scope)
                    || of_program && (tell_plugin(sink, &entry, scope) || tell_invented(sink, &entry, scope))
                {
                    continue;
                }
                if has_no_effect(&entry, scope) || of_program && is_passed_over(&entry, scope) {
                    tell_wrong(sink, &entry, scope);
                    left_out.add(entry, scope);
                    continue;
                }
                if of_program && tell_misplaced(sink, &entry, scope) {
                    continue;
                }
                let is_replaced = |table: &Table| table.entries.iter().any(|later| later.key == entry.key);
                if of_program && value.contains("${") && table.is_some_and(is_replaced) {
                    continue;
                }
                if let Some((millis, value)) = in_millis(&entry.key, &entry.node.scalar().unwrap_or_default())
                {
                    // Milliseconds win over minutes, and these over hours, wherever they stand.
                    let unit = if entry.key.ends_with("hours") { Unit::Hours } else { Unit::Minutes };
                    let known = given.units.get(millis).copied();
                    if known.is_some_and(|known| known > unit)
                        || known.is_none() && given.span(millis).is_some()
                    {
                        continue;
                    }
                    given.units.insert(millis, unit);
                    entry.key = millis.to_owned();
                    entry.node.kind = Kind::Text { value, start: None };
                } else {
                    given.units.remove(entry.key.as_str());
                }
                given.defaults.remove(&entry.key);
                given.defaults.extend(default_of.map(|by| (entry.key.clone(), by)));
                given.take(sink, section, &entry, scope);
            }
            left_out.tell(sink);
            given.partitions = layer.partitions.or(given.partitions);
            given.replicas = layer.replicas.or(given.replicas);
            given.commits_early |= layer.commits_early;
            given.declared = layer.declared.or(given.declared);
            given.uses_zookeeper |= layer.uses_zookeeper;
            given.of_either_library = layer.of_either_library.or(given.of_either_library);
        }
        given
    }

    /// Adds the defaults of the client library, which depend on everything that is set, and checks the whole.
    pub(crate) fn complete(&mut self, sink: &mut Sink<'_>, section: &Section<'_>, scope: Scope) {
        self.follow_library(sink, scope);
        self.tell_refusals(sink, section, scope);
        self.follow_version(sink, scope);
    }

    /// Names a producer that writes in transactions, unless it has a name.
    pub(crate) fn name_transactions(&mut self, id: &str) {
        self.properties.entry("transactional.id".to_owned()).or_insert_with(|| id.to_owned());
    }

    /// Notes what no Kafka starts with.
    fn tell_refusals(&self, sink: &mut Sink<'_>, section: &Section<'_>, scope: Scope) {
        for refusal in refusals(scope, &self.properties) {
            let span = self.span(refusal.name).unwrap_or(section.head);
            let message = format!("Kafka does not work with this value of `{}`", refusal.name);
            let problem = TextProblem::new(codes::KAFKA_REFUSES, 0..0, message).label("rejected by Kafka");
            sink.push(span, problem.help(refusal.why));
        }
    }

    /// A setting that another key of the section stands for: it comes from there.
    pub(crate) fn stands_for(&mut self, name: &'static str, value: String, entry: Option<&Entry>) {
        self.properties.insert(name.to_owned(), value);
        if let Some((key, entry)) = key(Scope::Consumer, name).or(key(Scope::Broker, name)).zip(entry) {
            self.entries.push((key, entry.node.clone()));
        }
    }

    fn take(&mut self, sink: &mut Sink<'_>, section: &Section<'_>, entry: &Entry, scope: Scope) {
        let Some(key) = simulated(scope, &entry.key) else {
            return unknown(sink, section, entry, scope);
        };
        if matches!(entry.node.kind, Kind::Integer(None)) {
            let written = sink.lines.slice(entry.node.span).to_owned();
            return bad_value(sink, &entry.node, key, &written, "expected a number of at most 64 bits");
        }
        let Some(value) = entry.node.scalar() else {
            return sink.wrong_type(&entry.node, &entry.key, "a string, a number, true or false");
        };
        match key.parse(&value) {
            Ok(_) => {
                self.properties.insert(entry.key.clone(), value);
                self.entries.retain(|(known, _)| known.name != key.name);
                self.entries.push((key, entry.node.clone()));
            }
            Err(problem) => bad_value(sink, &entry.node, key, &value, &problem),
        }
    }

    /// Where a given setting stands: its value.
    pub(crate) fn span(&self, name: &str) -> Option<Span> {
        self.entries.iter().find(|(key, _)| key.name == name).map(|(_, node)| node.span)
    }

    /// Notes what the typed config found wrong with settings that are right one by one.
    pub(crate) fn refused(&self, sink: &mut Sink<'_>, section: &Section<'_>, errors: Vec<ConfigError>) {
        for error in errors {
            if let ConfigError::Invalid { name, value, problem } = error {
                // A default that does not fit what was set: that is where to look.
                let other = self.entries.iter().find(|(key, _)| problem.contains(key.name));
                let other = other.map(|(_, node)| node.span);
                let span = self.span(&name).or(other).unwrap_or(section.head);
                let default = KEYS.iter().find(|key| key.name == name).map_or("", |key| key.default);
                let message = match value.is_empty() {
                    true => format!("`{name}` cannot keep its default {default}"),
                    false => format!("`{name}` cannot be {}", shorten(&value)),
                };
                sink.push(span, TextProblem::new(codes::BAD_SETTING, 0..0, message).label(problem));
            }
        }
    }

    /// Every setting of the scope with its value and origin.
    pub(crate) fn table(&self, sink: &Sink<'_>, section: &Section<'_>, scope: Scope) -> Vec<Setting> {
        KEYS.iter()
            .filter(|key| key.scope == scope && simulated(scope, key.name).is_some())
            .filter(|key| self.library_has(key))
            .map(|key| {
                let given = self.entries.iter().find(|(given, _)| given.name == key.name);
                Setting {
                    table: section.path.to_owned(),
                    name: key.name,
                    value: self
                        .properties
                        .get(key.name)
                        .map_or(key.effective_default(), String::as_str)
                        .to_owned(),
                    default: self.default_of_version(scope, key.name).unwrap_or(key.default),
                    origin: given.map_or(Origin::Default, |(_, node)| {
                        origin_of(sink, node, self.defaults.get(key.name).copied())
                    }),
                }
            })
            .collect()
    }
}

/// Whether it is a setting of Kafka that means the same here without it.
fn has_no_effect(entry: &Entry, scope: Scope) -> bool {
    let (name, value) = (entry.key.as_str(), entry.node.scalar().unwrap_or_default());
    let is_not_simulated = key(scope, name).is_some() && simulated(scope, name).is_none();
    let is_unusable = |key: &Key| {
        (name == "replica.selector.class" || name.ends_with(".buffer.bytes")) && key.parse(&value).is_err()
    };
    is_not_simulated
        || key(scope, name).is_some_and(is_unusable)
        || is_about_people(name)
        || in_millis(name, &value).is_none() && has_no_meaning(scope, name, &value)
}

/// Whether a setting is there for something else in a real program: its own, or a plugin's.
fn is_passed_over(entry: &Entry, scope: Scope) -> bool {
    let (name, value) = (entry.key.as_str(), entry.node.scalar().unwrap_or_default());
    if key(scope, name).is_some() || in_millis(name, &value).is_some() {
        return false;
    }
    let is_known = is_unbuilt(name) || KEYS.iter().any(|key| key.name == name);
    may_be_passed_over(name, &value)
        || !is_known && !near(scope, name).is_some_and(|near| is_slip(name, near))
}

/// Notes a setting of another scope in the file of a program, if it is one. Kafka ignores it, so people believe that it works.
fn tell_misplaced(sink: &mut Sink<'_>, entry: &Entry, scope: Scope) -> bool {
    let name = in_millis(&entry.key, "").map_or(entry.key.as_str(), |(millis, _)| millis);
    let others: Vec<&Key> = KEYS.iter().filter(|key| key.name == name).collect();
    let Some(other) = others.first().filter(|_| key(scope, name).is_none()) else { return false };
    let message = format!("`{}` is a {} setting: a {scope} ignores it, as in Kafka", entry.key, other.scope);
    let problem = TextProblem::new(codes::NO_EFFECT, 0..0, message).label("accepted, has no effect");
    sink.push(
        entry.key_span,
        problem.help(format!("it takes effect only among the {} settings: {}", other.scope, place(&others))),
    );
    true
}

/// Notes a class of the program's own that chooses or assigns partitions, if it is one. No guarantee depends on that choice.
fn tell_plugin(sink: &mut Sink<'_>, entry: &Entry, scope: Scope) -> bool {
    let value = entry.node.scalar().unwrap_or_default();
    let is_own = |class: &str| {
        class.contains('.') && !class.contains("${") && !class.trim().starts_with("org.apache.kafka.")
    };
    let chooses = |key: &Key| ["partitioner.class", "partition.assignment.strategy"].contains(&key.name);
    let is_plugin = key(scope, &entry.key).is_some_and(chooses) && value.split(',').any(is_own);
    if is_plugin {
        let message =
            format!("`{}` names a class that cannot run here: Kafka's default is used instead", entry.key);
        sink.push(
            entry.key_span,
            TextProblem::new(codes::NO_EFFECT, 0..0, message).label("accepted, has no effect"),
        );
    }
    is_plugin
}

/// Notes a time in a unit that Kafka does not have for it, such as `log.retention.days`, if it is one. People believe that it works.
fn tell_invented(sink: &mut Sink<'_>, entry: &Entry, scope: Scope) -> bool {
    let is_known = setting(scope, &entry.key).is_some() || in_millis(&entry.key, "").is_some();
    let stem =
        [".days", ".hours", ".minutes", ".seconds"].iter().find_map(|unit| entry.key.strip_suffix(unit));
    let Some(meant) = stem.filter(|_| !is_known).and_then(|stem| key(scope, &format!("{stem}.ms"))) else {
        return false;
    };
    let message = format!("`{}` is not a Kafka setting; Kafka ignores it too", entry.key);
    let problem = TextProblem::new(codes::NO_EFFECT, 0..0, message).label("accepted, has no effect");
    sink.push(entry.key_span, problem.help(format!("to make it take effect, write `{}`", meant.name)));
    true
}

/// Notes a setting without effect whose value Kafka refuses all the same.
fn tell_wrong(sink: &mut Sink<'_>, entry: &Entry, scope: Scope) {
    let value = entry.node.scalar().unwrap_or_default();
    // What a placeholder or a hidden value stands for is not known.
    let is_unknown = value.contains("${") || value.contains(HIDDEN);
    let known = setting(scope, &entry.key).filter(|known| !known.is_secret && !is_unknown);
    if let Some(Err(problem)) = known.map(|known| known.check(&value)) {
        let message = format!("Kafka does not work with this value of `{}`", shorten(&entry.key));
        let told = TextProblem::new(codes::KAFKA_REFUSES, 0..0, message).label("rejected by Kafka");
        sink.push(entry.node.span, told.help(problem));
    }
}

/// Notes a setting that would change a guarantee, if it is one.
fn tell_unsupported(sink: &mut Sink<'_>, entry: &Entry, scope: Scope) -> bool {
    let found = unsupported(scope, &entry.key, &entry.node.scalar().unwrap_or_default());
    let Some(Unsupported::Guarantee(why)) = found else { return false };
    let message = format!("`{}` changes a guarantee and is not simulated", entry.key);
    sink.push(
        entry.key_span,
        TextProblem::new(codes::NOT_BUILT, 0..0, message).label("not simulated").help(why),
    );
    true
}

/// Notes the settings that have another name in Kafka, all at once.
fn tell_renamed(sink: &mut Sink<'_>, settings: &[Written], scope: Scope) {
    let renamed = |Written { entry, name, .. }: &Written| {
        Some((format!("{} is {}", name.as_ref()?, simulated(scope, &entry.key)?.name), entry.key_span))
    };
    let settings: Vec<(String, Span)> = settings.iter().filter_map(renamed).collect();
    let Some((_, span)) = settings.first() else { return };
    let names: Vec<&str> = settings.iter().map(|(name, _)| name.as_str()).collect();
    let problem = TextProblem::new(codes::OTHER_NAME, 0..0, "some settings were translated to Kafka's names")
        .label("the first of them")
        .help(names.join(", "));
    sink.push(*span, problem);
}

/// The settings of one source that the run does without.
#[derive(Default)]
struct LeftOut {
    without_effect: Vec<(String, Span)>,
    /// Those that have an effect in production, and which.
    not_simulated: Vec<(Entry, &'static str)>,
}

impl LeftOut {
    fn add(&mut self, entry: Entry, scope: Scope) {
        match unsupported(scope, &entry.key, &entry.node.scalar().unwrap_or_default()) {
            Some(Unsupported::Effect(effect)) => self.not_simulated.push((entry, effect)),
            Some(Unsupported::Guarantee(_)) | None => self.without_effect.push((entry.key, entry.key_span)),
        }
    }

    fn tell(self, sink: &mut Sink<'_>) {
        tell_passed_over(sink, &self.without_effect);
        let Some((first, _)) = self.not_simulated.first() else { return };
        let mut by_effect: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        self.not_simulated
            .iter()
            .for_each(|(entry, effect)| by_effect.entry(effect).or_default().push(&entry.key));
        let each =
            by_effect.iter().map(|(effect, names)| format!("{} can change {effect}", names.join(", ")));
        let message = "some settings have an effect in production, but are not simulated";
        let problem = TextProblem::new(codes::NOT_SIMULATED, 0..0, message).label("not simulated");
        sink.push(first.key_span, problem.help(each.collect::<Vec<_>>().join("; ")));
    }
}

/// Notes the settings that have no effect, all at once.
fn tell_passed_over(sink: &mut Sink<'_>, settings: &[(String, Span)]) {
    let Some((first, span)) = settings.first() else { return };
    let is_kafkas = |name: &str| SETTINGS.iter().any(|known| known.name == name);
    let (problem, unused_settings) = if settings.len() == 1 {
        let message = format!("`{}` has no effect in the simulator", shorten(first));
        (
            TextProblem::new(codes::NO_EFFECT, 0..0, message).label("accepted, has no effect"),
            vec![shorten(first)],
        )
    } else {
        let names: Vec<String> = settings
            .iter()
            .map(|(name, _)| if is_kafkas(name) { name.clone() } else { shorten(name) })
            .collect();
        let message = format!("{} settings have no effect in the simulator", settings.len());
        (
            TextProblem::new(codes::NO_EFFECT, 0..0, message)
                .label("the first of them")
                .help(names.join(", ")),
            names,
        )
    };
    sink.push(*span, TextProblem { unused_settings, ..problem });
}

/// The setting of the scope that was probably meant.
fn near(scope: Scope, name: &str) -> Option<&'static str> {
    nearest(
        name,
        KEYS.iter()
            .filter(|key| key.scope == scope)
            .map(|key| key.name)
            .chain(in_larger_units().filter(|_| scope == Scope::Broker)),
    )
}

/// Where a value was written, or whose default it is.
pub(crate) fn origin_of(sink: &Sink<'_>, node: &Node, default_of: Option<&'static str>) -> Origin {
    match default_of {
        Some(by) => Origin::Library { by, line: sink.lines.line(node.span.start) },
        None => origin(sink, node),
    }
}

/// Where a value was written.
pub(crate) fn origin(sink: &Sink<'_>, node: &Node) -> Origin {
    let line = sink.lines.line(node.span.start);
    match (&node.default_of, &node.axis) {
        (Some(variable), _) => Origin::Placeholder { variable: shorten(variable), line },
        (None, Some(axis)) => Origin::Matrix { axis: axis.to_string(), line },
        (None, None) => Origin::File { line },
    }
}

fn bad_value(sink: &mut Sink<'_>, node: &Node, key: &Key, value: &str, problem: &str) {
    let name = key.name;
    let kafka_takes_it = Key { only: None, ..*key }.parse(value).is_ok();
    if let Some(only) = key.only.filter(|_| kafka_takes_it) {
        let message = format!("`{name}` = {} is part of Kafka but not implemented yet", shorten(value));
        let problem =
            TextProblem::new(codes::NOT_BUILT, 0..0, message).label(format!("only {only} is supported"));
        sink.push(node.span, problem.help(format!("write \"{name}\" = {only}, or leave it out")));
        return;
    }
    let message = format!("`{name}` cannot be `{}`", shorten(value));
    let problem = TextProblem::new(codes::BAD_SETTING, 0..0, message).label(problem.to_owned());
    let help = match value.contains("${") {
        true => format!(
            "variables and config providers are not resolved; write the value itself, or override it in the \
             scenario: config = {{ \"{name}\" = ... }}"
        ),
        false => key.doc.to_owned(),
    };
    sink.push(node.span, problem.help(help));
}

fn unknown(sink: &mut Sink<'_>, section: &Section<'_>, entry: &Entry, scope: Scope) {
    let name = entry.key.as_str();
    let shown = shorten(name);
    let others: Vec<&Key> = KEYS.iter().filter(|key| key.name == name && key.scope != scope).collect();
    let problem = if let Some(other) = others.first() {
        let message =
            format!("`{shown}` is a {} setting, but this is the config of [{}]", other.scope, section.path);
        TextProblem::new(codes::WRONG_SCOPE, 0..0, message)
            .label(format!("not a {scope} setting"))
            .help(format!("put it in {}", place(&others)))
    } else if is_unbuilt(name) || key(scope, name).is_some() {
        TextProblem::new(codes::NOT_BUILT, 0..0, format!("Kafka's setting `{shown}` is not implemented yet"))
            .label("not implemented yet")
            .help("it is rejected rather than ignored; remove it to run the scenario")
    } else {
        let problem =
            TextProblem::new(codes::UNKNOWN_SETTING, 0..0, format!("unknown {scope} setting `{shown}`"))
                .label("unknown setting");
        let feature = FEATURES.iter().find(|(feature, _)| *feature == name);
        match near(scope, name) {
            _ if feature.is_some() => {
                let variant = feature.map_or("", |(_, variant)| variant);
                problem.help(format!(
                    "`{name}` is a feature flag, not a setting. It is enabled; [cluster] protocol = \"{variant}\" runs without it"
                ))
            }
            Some(near) => problem.help(format!("did you mean `{near}`?")),
            None => problem.help("use Kafka's setting names, in quotes: config = { \"linger.ms\" = 5 }"),
        }
    };
    sink.push(entry.key_span, problem);
}

/// Features of a cluster that people look for among the settings, and the protocol without each.
const FEATURES: [(&str, &str); 2] = [
    ("eligible.leader.replicas.version", "no-eligible-leader-replicas"),
    ("transaction.version", "transactions-without-epochs"),
];

fn place(keys: &[&Key]) -> String {
    let tables: Vec<&str> = keys
        .iter()
        .map(|key| match key.scope {
            Scope::Broker => "[cluster]",
            Scope::Topic => "[topic.NAME]",
            Scope::Producer => "[producer.NAME]",
            Scope::Consumer => "[consumer.NAME]",
            Scope::Group | Scope::ClientMetrics => "an admin client request",
        })
        .collect();
    tables.join(" or ")
}
