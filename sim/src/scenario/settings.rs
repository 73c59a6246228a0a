//! Kafka settings of a table: read, checked against the engine's table, with their origin.
//!
//! A setting is never ignored: an unknown name, a name of another scope, a setting that would change what is promised and is
//! not built, and a value the engine cannot honour are each an error of their own. What Kafka takes and means nothing here is
//! accepted with one note, and so is whatever else the file of a real program has.

use std::collections::BTreeMap;

use tribunal_engine::config::kafka::{SETTINGS, setting};
use tribunal_engine::config::librdkafka::{self, kafkas_name, kafkas_value};
use tribunal_engine::config::nearest::is_slip;
use tribunal_engine::config::refusals::refusals;
use tribunal_engine::config::unbuilt::{
    has_no_meaning, in_larger_units, in_millis, is_about_people, is_unbuilt, may_be_passed_over,
};
use tribunal_engine::config::{ConfigError, KEYS, Key, Properties, Scope, key, properties};

use super::codes;
use super::diagnostic::{Sink, Span, TextProblem, nearest};
use super::framework;
use super::plan::{Origin, Setting};
use super::read::Section;
use super::tree::{Entry, Kind, Node, Table, shorten};

/// Settings of the engine that decide nothing in a simulation, where nobody has an address or a rack.
const NOT_SIMULATED: [&str; 5] = [
    "client.rack",
    "leader.imbalance.per.broker.percentage",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "replica.selector.class",
];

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
    /// Settings that have the defaults of librdkafka.
    of_librdkafka: Vec<&'static str>,
}

/// A unit of time in the name of a setting; the later one wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Unit {
    Hours,
    Minutes,
}

impl Given {
    /// Reads the section's `properties-file`, its `properties` and its `config`; later ones win.
    pub(crate) fn read(sink: &mut Sink<'_>, section: &Section<'_>, scope: Scope) -> Self {
        let mut given = Given::default();
        let table: Option<&Table> = section.table(sink, "config").and_then(|entry| entry.node.table());
        let mut uses_librdkafka: Option<Entry> = None;
        let written_here = table.map(|table| table.entries.clone()).unwrap_or_default();
        for (entries, of_program) in
            [(of_file(sink, section), true), (of_text(sink, section), true), (written_here, false)]
        {
            let (mut passed_over, mut renamed) = (Vec::new(), Vec::new());
            let librdkafkas = entries.iter().find(|entry| kafkas_name(&entry.key).is_some()).cloned();
            for mut entry in entries {
                let value = entry.node.scalar().unwrap_or_default();
                if librdkafkas.is_some()
                    && let Some(meant) = kafkas_value(&entry.key, &value)
                {
                    entry.node.kind = Kind::Text { value: meant.to_owned(), start: None };
                }
                let other = || match kafkas_name(&entry.key) {
                    Some(name) => Some((name, value.clone())),
                    None => framework::kafkas(scope, &entry.key, &value),
                };
                if let Some((name, meant)) = key(scope, &entry.key).is_none().then(other).flatten() {
                    renamed.push((format!("{} is {name}", entry.key), entry.key_span));
                    name.clone_into(&mut entry.key);
                    if meant != value {
                        entry.node.kind = Kind::Text { value: meant, start: None };
                    }
                }
                if of_program && (tell_plugin(sink, &entry, scope) || tell_invented(sink, &entry, scope)) {
                    continue;
                }
                if has_no_effect(&entry, scope) || of_program && is_passed_over(&entry, scope) {
                    tell_wrong(sink, &entry, scope);
                    passed_over.push((entry.key, entry.key_span));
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
                given.take(sink, section, &entry, scope);
            }
            uses_librdkafka = uses_librdkafka.or(librdkafkas);
            tell_passed_over(sink, &passed_over);
            tell_renamed(sink, &renamed);
        }
        // Whatever is set anywhere wins, and may rule defaults out.
        let defaults = uses_librdkafka.and_then(|first| given.take_defaults_of_librdkafka(&first, scope));
        tell_defaults(sink, defaults);
        given.tell_refusals(sink, section, scope);
        given
    }

    /// Whoever has librdkafka's names has its defaults, too. `first` is the setting that tells.
    fn take_defaults_of_librdkafka(&mut self, first: &Entry, scope: Scope) -> Option<(String, Span)> {
        let defaults = librdkafka::defaults(scope, |name| self.properties.get(name).map(String::as_str));
        for (name, value) in &defaults {
            self.properties.insert((*name).to_owned(), (*value).to_owned());
            self.entries.extend(key(scope, name).map(|key| (key, first.node.clone())));
            self.of_librdkafka.push(name);
        }
        let defaults: Vec<String> = defaults.iter().map(|(name, value)| format!("{name}={value}")).collect();
        (!defaults.is_empty()).then(|| (defaults.join(", "), first.key_span))
    }

    /// Names a producer that writes in transactions: librdkafka turns idempotence on for it, too.
    pub(crate) fn name_transactions(&mut self, id: &str) {
        const ID: &str = "transactional.id";
        if self.properties.contains_key(ID) {
            return;
        }
        self.properties.insert(ID.to_owned(), id.to_owned());
        for name in librdkafka::WITHOUT_IDEMPOTENCE.iter().filter(|name| self.of_librdkafka.contains(name)) {
            self.properties.remove(*name);
            self.entries.retain(|(key, _)| key.name != *name);
        }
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
        if let Some((key, entry)) = key(Scope::Consumer, name).zip(entry) {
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
                    default: key.default,
                    origin: given.map_or(Origin::Default, |(_, node)| origin(sink, node)),
                }
            })
            .collect()
    }
}

/// Whether it is a setting of Kafka that means the same here without it.
fn has_no_effect(entry: &Entry, scope: Scope) -> bool {
    let (name, value) = (entry.key.as_str(), entry.node.scalar().unwrap_or_default());
    let is_not_simulated = key(scope, name).is_some() && simulated(scope, name).is_none();
    is_not_simulated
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
    sink.push(entry.key_span, problem.help(format!("to make it take effect, put it in {}", place(&others))));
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
    // What a placeholder stands for is not known.
    let known = setting(scope, &entry.key).filter(|known| !known.is_secret && !value.contains("${"));
    if let Some(Err(problem)) = known.map(|known| known.check(&value)) {
        let message = format!("Kafka does not work with this value of `{}`", shorten(&entry.key));
        let told = TextProblem::new(codes::KAFKA_REFUSES, 0..0, message).label("rejected by Kafka");
        sink.push(entry.node.span, told.help(problem));
    }
}

/// Notes the settings that have another name in Kafka, all at once.
fn tell_renamed(sink: &mut Sink<'_>, settings: &[(String, Span)]) {
    let Some((_, span)) = settings.first() else { return };
    let names: Vec<&str> = settings.iter().map(|(name, _)| name.as_str()).collect();
    let problem = TextProblem::new(codes::OTHER_NAME, 0..0, "some settings were translated to Kafka's names")
        .label("the first of them")
        .help(names.join(", "));
    sink.push(*span, problem);
}

/// Notes that settings which are not given have the defaults of librdkafka.
fn tell_defaults(sink: &mut Sink<'_>, defaults: Option<(String, Span)>) {
    let Some((defaults, span)) = defaults else { return };
    let problem = TextProblem::new(codes::OTHER_NAME, 0..0, "unset settings use librdkafka's defaults")
        .label("a librdkafka setting")
        .help(defaults);
    sink.push(span, problem);
}

/// Notes the settings that have no effect, all at once.
fn tell_passed_over(sink: &mut Sink<'_>, settings: &[(String, Span)]) {
    let Some((first, span)) = settings.first() else { return };
    let is_kafkas = |name: &str| SETTINGS.iter().any(|known| known.name == name);
    let problem = if settings.len() == 1 {
        let message = format!("`{}` has no effect in the simulator", shorten(first));
        TextProblem::new(codes::NO_EFFECT, 0..0, message).label("accepted, has no effect")
    } else {
        let names: Vec<String> = settings
            .iter()
            .map(|(name, _)| if is_kafkas(name) { name.clone() } else { shorten(name) })
            .collect();
        let message = format!("{} settings have no effect in the simulator", settings.len());
        TextProblem::new(codes::NO_EFFECT, 0..0, message).label("the first of them").help(names.join(", "))
    };
    sink.push(*span, problem);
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

/// The settings of the section's `properties-file`.
fn of_file(sink: &mut Sink<'_>, section: &Section<'_>) -> Vec<Entry> {
    let Some((written, node)) = section.text(sink, "properties-file") else { return Vec::new() };
    let Some(bundle) = sink.bundle.filter(|_| !written.contains("${")) else { return Vec::new() };
    let path = section.path_of("properties-file");
    let found = bundle.resolve(node.span.start, written).map_err(|why| (why.to_owned(), written.to_owned()));
    let found = found.and_then(|name| match bundle.file(&name) {
        Some(file) => Ok(file),
        None => Err((bundle.why_missing(&name).to_owned(), name)),
    });
    match found {
        Ok(file) => {
            let text = bundle.text.get(file.at.clone()).unwrap_or_default();
            settings_of(
                sink,
                text,
                &|at| Span { start: file.at.start + at.start, end: file.at.start + at.end },
                node,
            )
        }
        Err((why, name)) => {
            let message = format!("`{path}`: cannot read `{}`: {why}", shorten(&name));
            let problem = TextProblem::new(codes::BAD_FILE, 0..0, message).label("cannot be read");
            sink.push(node.span, problem.help("paths are relative to the file that contains them"));
            Vec::new()
        }
    }
}

/// The settings of the section's `properties`.
fn of_text(sink: &mut Sink<'_>, section: &Section<'_>) -> Vec<Entry> {
    let Some((text, node)) = section.text(sink, "properties") else { return Vec::new() };
    settings_of(sink, text, &|at| node.span_of(at), node)
}

/// The settings of a properties text whose bytes stand where `place` says; they come from where `node` comes from.
fn settings_of(
    sink: &mut Sink<'_>,
    text: &str,
    place: &dyn Fn(&std::ops::Range<usize>) -> Span,
    node: &Node,
) -> Vec<Entry> {
    let mut entries = Vec::new();
    for line in properties::lines(text) {
        let span = place(&line.at);
        match line.setting {
            Ok((key, value)) => {
                let kind = Kind::Text { value, start: None };
                entries.push(Entry {
                    key,
                    key_span: span,
                    node: Node { span, kind, axis: node.axis.clone() },
                });
            }
            Err(problem) => {
                let message = format!("invalid line in a properties file: {problem}");
                let problem =
                    TextProblem::new(codes::BAD_PROPERTIES, 0..0, message).label("cannot be parsed");
                sink.push(span, problem);
            }
        }
    }
    entries
}

/// Where a value was written.
pub(crate) fn origin(sink: &Sink<'_>, node: &Node) -> Origin {
    let line = sink.lines.line(node.span.start);
    match &node.axis {
        Some(axis) => Origin::Matrix { axis: axis.to_string(), line },
        None => Origin::File { line },
    }
}

fn bad_value(sink: &mut Sink<'_>, node: &Node, key: &Key, value: &str, problem: &str) {
    let name = key.name;
    if let Some(only) = key.only.filter(|_| problem.starts_with("not built")) {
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
