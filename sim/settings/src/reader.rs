//! Collects what the module of a form finds, and reports what it had to leave out.

use std::collections::BTreeSet;

use tribunal_engine::config::Scope;
use tribunal_engine::config::text::{UNDECODED, is_undecoded};
use tribunal_engine::config::unbuilt::is_unbuilt;

use crate::detect::{BYTE_ORDER_MARK, content};
use crate::names::{counts, endings, is_known, is_simulated, relaxed};
use crate::release::{PROTOCOL, ROLES, ZOOKEEPER};
use crate::yaml::Problem;
use crate::{Release, Source, Unsupported, unsupported};

/// The most alternatives that a message lists.
const LISTED_MAX: usize = 6;

/// One setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// Kafka's or librdkafka's name, or the name in the file if it is neither.
    pub name: String,
    /// The value, in Kafka's units.
    pub value: String,
    /// Its line, from 1.
    pub line: usize,
    /// The name in the file, if it is different.
    pub written: Option<String>,
    /// The framework whose default this is. The line is then the one that identifies the framework.
    pub default_of: Option<&'static str>,
    /// The variable of a placeholder whose default this is. A deployment can set it to something else.
    pub assumed: Option<String>,
}

impl Entry {
    pub(crate) fn new(name: &str, value: &str, line: usize) -> Entry {
        Entry {
            name: name.to_owned(),
            value: value.to_owned(),
            line,
            written: None,
            default_of: None,
            assumed: None,
        }
    }

    pub(crate) fn renamed(&self, name: &str) -> Entry {
        let written = self.written.clone().or_else(|| (name != self.name).then(|| self.name.clone()));
        Entry { name: name.to_owned(), written, ..self.clone() }
    }

    pub(crate) fn as_written(&self) -> &str {
        self.written.as_deref().unwrap_or(&self.name)
    }
}

/// Why a line needs the user's attention.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RemarkKind {
    /// An error: it cannot be parsed.
    Invalid,
    /// An error: the file has no settings of this scope, or not those that were chosen.
    NothingRead,
    /// An error: a known setting has an unknown prefix or spelling.
    UnknownName,
    /// An error: it changes a guarantee in a way that is not simulated.
    Unsupported,
    /// A warning: the real program ignores it, so the run does too.
    Ignored,
    /// A warning: only part of the settings was read.
    Partial,
}

/// An error or a warning.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Remark {
    /// Which.
    pub kind: RemarkKind,
    /// Its line, from 1.
    pub line: usize,
    /// What is the matter.
    pub message: String,
    /// What to do; it can be empty.
    pub help: String,
}

/// Something that a file leaves open, and that can change its settings. [`Entry::assumed`] has the rest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Assumption {
    /// What was taken for granted.
    pub assumed: Assumed,
    /// Its line, from 1.
    pub line: usize,
}

/// What was taken for granted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Assumed {
    /// This one of several parts of the file is meant, although nobody chose it.
    Part {
        /// `profile`, `service`, `topic`.
        kind: String,
        /// Its name.
        name: String,
    },
    /// The settings that a key brings in from elsewhere change nothing.
    NothingFrom {
        /// `env_file`.
        key: String,
    },
    /// Something else, as the headline says it: `disks that outlast a restart`.
    Other(String),
}

/// What a file says about one broker, topic, producer or consumer.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Reading {
    /// The settings. Of two with the same name, the later one applies.
    pub entries: Vec<Entry>,
    /// Errors and warnings.
    pub remarks: Vec<Remark>,
    /// The name of the topic, if the file describes one.
    pub topic: Option<String>,
    /// The number of its partitions.
    pub partitions: Option<Entry>,
    /// Its replication factor.
    pub replicas: Option<Entry>,
    /// The broker ids of the replicas of its first partitions, as far as the file lists them.
    pub placement: Vec<Vec<i32>>,
    /// The profiles that Spring Boot or Quarkus would also load a file `application-PROFILE` for.
    pub profiles: Vec<String>,
    /// Whether automatic commits can include records that the application has not processed yet.
    pub commits_early: bool,
    /// Whether the form shows that the client is librdkafka, even without one of its own names.
    pub is_of_librdkafka: bool,
    /// What the file leaves open.
    pub assumptions: Vec<Assumption>,
    /// Whether it could be a file of the Java client as well as of librdkafka.
    pub fits_both_libraries: bool,
    /// The variable whose default the image has.
    pub(crate) image_variable: Option<String>,
    /// Whether Compose fills in the placeholders.
    pub(crate) is_of_compose: bool,
    /// The release of the broker, or of the Java client, if the file declares it.
    pub release: Option<Release>,
    /// The line that shows that the cluster uses ZooKeeper. A file can have it without a release.
    pub zookeeper: Option<usize>,
}

impl Reading {
    /// The value of a setting.
    #[must_use]
    pub fn value(&self, name: &str) -> Option<&str> {
        self.entries.iter().rfind(|entry| entry.name == name).map(|entry| entry.value.trim())
    }
}

pub(crate) struct Reader<'a> {
    pub(crate) scope: Scope,
    pub(crate) reading: Reading,
    /// It reads the settings of a Kafka Streams application, which has clients of both kinds.
    pub(crate) is_for_streams: bool,
    /// What messages call the settings, if not by their scope.
    pub(crate) program: Option<&'static str>,
    /// Whether the file is about this scope.
    pub(crate) is_understood: bool,
    /// What would have been read, for the error if nothing was.
    pub(crate) expected: Option<String>,
    source: Source<'a>,
    /// The parts of the choice that nothing has matched yet.
    wanted: Vec<&'a str>,
    /// The others.
    taken: Vec<&'a str>,
    offered: Vec<String>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(source: Source<'a>, scope: Scope) -> Reader<'a> {
        let wanted = source.choice.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
        let reading = Reading::default();
        Reader {
            scope,
            is_for_streams: false,
            program: None,
            reading,
            is_understood: false,
            expected: None,
            source,
            wanted,
            taken: Vec::new(),
            offered: Vec::new(),
        }
    }

    pub(crate) fn remark(&mut self, kind: RemarkKind, line: usize, message: String, help: &str) {
        self.reading.remarks.push(Remark { kind, line, message, help: help.to_owned() });
    }

    /// Reports an error after which nothing is read, so that no choice can be matched.
    pub(crate) fn refuse(&mut self, kind: RemarkKind, line: usize, message: String, help: &str) {
        self.wanted.clear();
        self.remark(kind, line, message, help);
    }

    pub(crate) fn invalid(&mut self, problem: Problem) {
        self.refuse(RemarkKind::Invalid, problem.line, problem.message, "");
    }

    /// Reports a key that brings in settings from elsewhere.
    pub(crate) fn not_read(&mut self, line: usize, key: &str, help: &str) {
        self.remark(
            RemarkKind::Partial,
            line,
            format!("the settings that `{key}` brings in were not read"),
            help,
        );
        self.reading
            .assumptions
            .push(Assumption { assumed: Assumed::NothingFrom { key: key.to_owned() }, line });
    }

    pub(crate) fn assume(&mut self, line: usize, what: String) {
        self.reading.assumptions.push(Assumption { assumed: Assumed::Other(what), line });
    }

    pub(crate) fn file(&self) -> &'a str {
        self.source.file
    }

    /// Takes a setting under the name that Kafka gets to see.
    pub(crate) fn add(&mut self, entry: Entry) {
        if is_known(self.scope, &entry.name) {
            self.is_understood = true;
        } else if self.refuse_if_known(&entry) {
            return;
        }
        self.reading.entries.push(entry);
    }

    /// Takes a default of a framework, unless the file has the setting.
    pub(crate) fn add_default(&mut self, framework: &'static str, line: usize, name: &str, value: &str) {
        if self.reading.value(name).is_none() {
            self.reading.entries.push(Entry { default_of: Some(framework), ..Entry::new(name, value, line) });
        }
    }

    /// Looks at a setting that Kafka does not get to see, as far as the form says.
    pub(crate) fn skip(&mut self, entry: &Entry) {
        if matches!(unsupported(self.scope, &entry.name, &entry.value), Some(Unsupported::Guarantee(_))) {
            self.reading.entries.push(entry.clone());
        } else {
            self.refuse_if_known(entry);
        }
    }

    /// Reports a setting that counts, under a prefix or in a spelling that no form explains.
    fn refuse_if_known(&mut self, entry: &Entry) -> bool {
        let (scope, name) = (self.scope, entry.name.as_str());
        let found = endings(name).into_iter().find_map(|ending| Some((ending, relaxed(ending)?)));
        let Some((ending, meant)) = found.filter(|(_, meant)| counts(scope, meant, &entry.value)) else {
            return false;
        };
        let prefix = name[..name.len() - ending.len()].trim_end_matches(['.', '_', '-', '[']);
        let others: &[&str] = match scope {
            Scope::Producer => &["consumer", "incoming", "admin", "registry"],
            Scope::Consumer => &["producer", "outgoing", "admin", "registry"],
            _ => &["producer", "consumer", "admin", "registry"],
        };
        if is_unbuilt(name) || others.iter().any(|other| prefix.to_lowercase().contains(other)) {
            return false;
        }
        let (how, help) = match prefix {
            "" => ("in another spelling", format!("Kafka ignores it; write `{meant}`, or remove it")),
            _ => (
                "under an unknown prefix",
                format!(
                    "to read the settings under this prefix, write `{}`; otherwise remove it",
                    self.with(prefix)
                ),
            ),
        };
        let message = format!("`{}` looks like the {scope} setting `{meant}` {how}", entry.as_written());
        self.remark(RemarkKind::UnknownName, entry.line, message, &help);
        true
    }

    /// The file's name with one more choice.
    pub(crate) fn with(&self, choice: &str) -> String {
        let file = self.source.file.rsplit('/').next().filter(|file| !file.is_empty());
        let choices: Vec<&str> = self.taken.iter().copied().chain([choice]).collect();
        format!("{}#{}", file.unwrap_or("FILE"), choices.join(","))
    }

    /// Removes the part of the user's choice for which `matches` is true, and returns it.
    pub(crate) fn take_wanted(&mut self, matches: impl Fn(&str) -> bool) -> Option<&'a str> {
        let at = self.wanted.iter().position(|wanted| matches(wanted))?;
        self.taken.push(self.wanted.remove(at));
        self.taken.last().copied()
    }

    /// The index of the alternative that the user chose, or else of the first. Each has a name and a line.
    pub(crate) fn choose(&mut self, kind: &str, alternatives: &[(&str, usize)]) -> Option<usize> {
        let names = || alternatives.iter().map(|(name, _)| *name);
        self.offered.extend(names().map(str::to_owned));
        if let Some(wanted) = self.take_wanted(|wanted| names().any(|name| name == wanted)) {
            return names().position(|name| name == wanted);
        }
        if let [(first, line), (second, _), ..] = alternatives {
            let message = format!("the {kind} `{first}` was read, which is one of {}", alternatives.len());
            let help = format!(
                "the others are {}; to choose one, write `{}`",
                listed(names().skip(1)),
                self.with(second)
            );
            self.remark(RemarkKind::Partial, *line, message, &help);
            self.assume_part(kind, first, *line);
        }
        (!alternatives.is_empty()).then_some(0)
    }

    /// Notes a part that was read although nobody chose it, once for each kind.
    pub(crate) fn assume_part(&mut self, kind: &str, name: &str, line: usize) {
        let is_known =
            |it: &Assumption| matches!(&it.assumed, Assumed::Part { kind: known, .. } if known == kind);
        if !self.reading.assumptions.iter().any(is_known) {
            let assumed = Assumed::Part { kind: kind.to_owned(), name: name.to_owned() };
            self.reading.assumptions.push(Assumption { assumed, line });
        }
    }

    /// The profiles that the user chose, if any. The file activates its `own`, has Kafka's settings for the `others`, and names the
    /// `known` ones.
    pub(crate) fn choose_profiles(
        &mut self,
        (own, line): (&[&str], usize),
        others: &[(&str, usize)],
        known: &[&str],
    ) -> Option<Vec<&'a str>> {
        let chosen: Vec<&str> =
            std::iter::from_fn(|| self.take_wanted(|name| own.contains(&name) || known.contains(&name)))
                .collect();
        let (together, mut seen) = (own.join(","), own.iter().copied().collect::<BTreeSet<_>>());
        let mut alternatives = vec![(together.as_str(), line)];
        alternatives.extend(others.iter().filter(|(name, _)| seen.insert(name)));
        if !chosen.is_empty() {
            self.offered.extend(alternatives.iter().map(|(name, _)| (*name).to_owned()));
        } else if !others.is_empty() {
            self.choose("profile", &alternatives);
        }
        (!chosen.is_empty()).then_some(chosen)
    }

    pub(crate) fn finish(mut self) -> Reading {
        let scope = self.scope;
        let is_unreadable =
            |entry: &mut Entry| is_undecoded(&entry.value) && is_simulated(scope, &entry.name);
        for entry in self.reading.entries.extract_if(.., is_unreadable).collect::<Vec<_>>() {
            self.remark(
                RemarkKind::Invalid,
                entry.line,
                format!("`{}`: {UNDECODED}", entry.as_written()),
                "",
            );
        }
        let set = |name: &str| {
            self.reading
                .entries
                .iter()
                .rfind(|entry| entry.name == name)
                .filter(|it| !it.value.trim().is_empty())
        };
        if scope == Scope::Broker {
            let protocol = set(PROTOCOL).and_then(|entry| Release::of_version(&entry.value, entry.line));
            if set(ROLES).is_none() {
                self.reading.zookeeper = self.reading.zookeeper.or(set(ZOOKEEPER).map(|entry| entry.line));
            }
            // KRaft nodes ignore it, so for them it only hints at a release that nothing else gives.
            let release = self.reading.release;
            self.reading.release = if self.reading.zookeeper.is_some() {
                Release::held_back(release, protocol)
            } else {
                release.or(protocol)
            };
        }
        let kind = self.program.map_or_else(|| scope.to_string(), str::to_owned);
        let first = content(self.source.text.trim_start_matches(BYTE_ORDER_MARK))
            .find(|(_, line)| !line.starts_with('!'));
        if let Some(wanted) = self.wanted.first() {
            let message = format!("the file has no {kind} settings for `{wanted}`");
            let help = match self.offered.is_empty() {
                true => "remove the part after `#`".to_owned(),
                false => format!("it has {}", listed(self.offered.iter().map(String::as_str))),
            };
            self.reading.remarks.clear();
            self.remark(RemarkKind::NothingRead, first.map_or(1, |(line, _)| line), message, &help);
        }
        let is_error = |remark: &Remark| !matches!(remark.kind, RemarkKind::Partial | RemarkKind::Ignored);
        let is_refused = |entry: &Entry| {
            matches!(unsupported(scope, &entry.name, &entry.value), Some(Unsupported::Guarantee(_)))
        };
        let has_error =
            self.reading.remarks.iter().any(is_error) || self.reading.entries.iter().any(is_refused);
        if !self.is_understood && !has_error && !self.source.file.is_empty() {
            let line = first.map_or(1, |(line, _)| line);
            let help = self.expected.take().unwrap_or_else(|| {
                "the result would describe Kafka's defaults; `tribunal trial --help` lists the supported forms".to_owned()
            });
            self.remark(
                RemarkKind::NothingRead,
                line,
                format!("no {kind} setting was found in this file"),
                &help,
            );
        }
        if self.reading.remarks.iter().any(|remark| remark.kind == RemarkKind::NothingRead) {
            self.reading.entries.clear();
        }
        self.reading
    }
}

/// The first few names.
fn listed<'n>(names: impl Iterator<Item = &'n str>) -> String {
    let names: Vec<&str> = names.collect();
    let shown: Vec<String> = names.iter().take(LISTED_MAX).map(|name| format!("`{name}`")).collect();
    match names.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
