//! A scenario of several files as one text.
//!
//! A file may `include` others and name settings files and reassignments. All of them together are one text: the scenario itself, then
//! each other file behind a line `#:file NAME`, its name relative to the scenario's folder. Places in that text are
//! places in files, so everything that points at text (problems, settings, the report) works for every file, and the
//! text alone reproduces a run: [`Bundle::read`] finds the files of a text that carries them, without a disk.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tribunal_settings::{Source, Version, incomplete, split_choice};

use super::diagnostic::Sink;
use super::limits::{FILE, FILES_MAX, VARIANTS_MAX};
use super::plan::Scale;
use super::tree::{self, Entry, Kind, Node, Table};
use super::{FILE_MAX, reassignment, secrets};

/// What a line starts with that another file follows.
const MARK: &str = "#:file ";
/// The name of the files that have what the command line sets. Their values override all others.
const COMMAND_LINE: &str = "(command line).toml";
/// No file has a longer name.
const PATH_MAX: usize = 4_096;

/// The tables whose objects may have a `properties-file`.
const WITH_PROPERTIES: &[&str] =
    &["cluster", "site", "topic", "producer", "consumer", "stream", "connector", "matrix"];

/// Where a file stands in the text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct File {
    /// Relative to the scenario's folder; empty for the scenario itself.
    pub(crate) name: String,
    /// Its bytes.
    pub(crate) at: Range<usize>,
}

/// Every file of a scenario.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Bundle {
    /// The files one after the other, the scenario first.
    pub(crate) text: String,
    files: Vec<File>,
    /// Why files that are named are not here.
    missing: BTreeMap<String, String>,
    /// Why a settings file, named with its choice, is not enough: its program also loads one beside it.
    pub(crate) incomplete: BTreeMap<String, String>,
}

/// The files that a text carries.
pub(crate) fn files(text: &str) -> Vec<File> {
    let mut files = vec![File { name: String::new(), at: 0..text.len() }];
    let mut start = 0;
    for line in text.split_inclusive('\n') {
        let end = start + line.len();
        if let (Some(name), Some(last)) = (line.strip_prefix(MARK), files.last_mut()) {
            last.at.end = start;
            files.push(File { name: name.trim().to_owned(), at: end..text.len() });
        }
        start = end;
    }
    files
}

/// The text of a scenario whose cluster has this version, whatever its files say.
#[must_use]
pub fn with_kafka(text: &str, version: Version) -> String {
    with_keys(text, &format!("cluster.kafka = \"{version}\"\n"))
}

/// The text of a scenario that runs at this scale, whatever its files say.
#[must_use]
pub fn with_scale(text: &str, scale: Scale) -> String {
    with_keys(text, &format!("run.scale = \"{scale}\"\n"))
}

/// The text of a scenario with these lines of TOML laid over it.
pub(crate) fn with_keys(text: &str, keys: &str) -> String {
    format!("{}\n{MARK}{COMMAND_LINE}\n{keys}", text.strip_suffix('\n').unwrap_or(text))
}

/// The file that line `line` (from 1) of a text stands in, empty for the scenario itself, and the line there.
#[must_use]
pub fn place(text: &str, line: usize) -> (&str, usize) {
    Places::of(text).of_line(line)
}

/// Answers as [`place`] does, for many lines of one text: the line of each mark, and the file that it names.
pub struct Places<'a>(Vec<(usize, &'a str)>);

impl<'a> Places<'a> {
    /// Finds the marks of `text`.
    pub fn of(text: &'a str) -> Self {
        Places(
            (1..)
                .zip(text.lines())
                .filter_map(|(line, text)| Some((line, text.strip_prefix(MARK)?.trim())))
                .collect(),
        )
    }

    /// The file that a line belongs to, and its number in that file.
    pub fn of_line(&self, line: usize) -> (&'a str, usize) {
        let (mark, file) = self.0.iter().copied().rfind(|(mark, _)| *mark <= line).unwrap_or((0, ""));
        (file, line - mark.min(line - 1))
    }
}

impl Bundle {
    /// The text of a scenario with every file it names: those it carries, and what `read` finds under a name.
    pub(crate) fn read(text: &str, read: &dyn Fn(&str) -> Result<String, String>) -> Bundle {
        let text = secrets::hide(text);
        let mut bundle = Bundle { files: files(&text), text, ..Bundle::default() };
        let carried = bundle.text.len();
        let (mut next, mut checked) = (0, BTreeSet::new());
        while let Some(file) = bundle.files.get(next).cloned() {
            next += 1;
            let [names, reassignments] = bundle.named_by(&file);
            for name in reassignments {
                if bundle.file(&name).is_none() && !bundle.missing.contains_key(&name) {
                    // Only what is read of it is kept.
                    bundle.add(name, &|name| Ok(reassignment::json(&reassignment::parse(&read(name)?)?)));
                }
            }
            for name in names {
                // A file can have `#` in its name.
                let without_choice =
                    split_choice(&name).map(|(file, _)| file.to_owned()).filter(|file| !is_scenario(file));
                for candidate in [Some(name.clone()), without_choice].into_iter().flatten() {
                    if bundle.with_choice(&name).is_err() && !bundle.missing.contains_key(&candidate) {
                        bundle.add(candidate, read);
                    }
                }
                if let Ok((file, choice)) = bundle.with_choice(&name)
                    && file.at.start > carried
                    && !is_scenario(&file.name)
                    && checked.insert(name.clone())
                {
                    let source = Source { file: &file.name, text: &bundle.text[file.at.clone()], choice };
                    let why = incomplete(source, &|other| read(other).ok());
                    bundle.incomplete.extend(why.map(|why| (name, why)));
                }
            }
        }
        bundle
    }

    /// The text of a scenario with the files that it carries, and no others.
    pub(crate) fn carried_by(text: &str) -> Bundle {
        Bundle::read(text, &|_| Err("it is not part of this text".to_owned()))
    }

    fn add(&mut self, name: String, read: &dyn Fn(&str) -> Result<String, String>) {
        let found = if self.files.len() >= FILES_MAX {
            Err(format!("a scenario has at most {FILES_MAX} files"))
        } else {
            read(&name)
        };
        let found = found.and_then(|content| {
            if content.lines().any(|line| line.starts_with(MARK)) {
                return Err(format!("it has a line that starts with `{}`", MARK.trim()));
            }
            if self.text.len() + content.len() > FILE_MAX {
                return Err(format!("the files of a scenario cannot exceed {} in total", FILE.size()));
            }
            Ok(content)
        });
        match found {
            Ok(content) => {
                if !self.text.ends_with('\n') {
                    self.text.push('\n');
                }
                self.text.push_str(MARK);
                self.text.push_str(&name);
                self.text.push('\n');
                let shown = secrets::hide_file(&name, &content);
                self.text.push_str(&shown);
                self.files = files(&self.text);
            }
            Err(why) => drop(self.missing.insert(name, why)),
        }
    }

    /// The file of that name.
    pub(crate) fn file(&self, name: &str) -> Option<&File> {
        self.files.iter().find(|file| file.name == name)
    }

    /// What the command line sets, in the order in which it applies.
    pub(crate) fn command_line(&self) -> impl Iterator<Item = &File> {
        self.files.iter().filter(|file| file.name == COMMAND_LINE)
    }

    /// The file that `FILE` or `FILE#CHOICE` names, and the choice; or why there is none.
    pub(crate) fn with_choice<'n>(&self, name: &'n str) -> Result<(&File, &'n str), &str> {
        let is_split =
            |(file, _): &(&str, &str)| self.file(name).is_none() && !is_scenario(file) && !is_scenario(name);
        let (name, choice) = split_choice(name).filter(is_split).unwrap_or((name, ""));
        self.file(name).map(|file| (file, choice)).ok_or_else(|| self.why_missing(name))
    }

    /// The scenario itself.
    pub(crate) fn main(&self) -> &File {
        &self.files[0]
    }

    /// Why there is no file of that name.
    pub(crate) fn why_missing(&self, name: &str) -> &str {
        self.missing.get(name).map_or("it does not exist", String::as_str)
    }

    /// The name of the file that `written` at `place` of the text means.
    ///
    /// # Errors
    /// Why it can mean none.
    pub(crate) fn resolve(&self, place: usize, written: &str) -> Result<String, &'static str> {
        let here = self.files.iter().find(|file| file.at.contains(&place));
        resolved(here.map_or("", |file| file.name.as_str()), written)
    }

    /// The tree of a file; its places are those in the whole text.
    pub(crate) fn tree(&self, file: &File, sink: &mut Sink<'_>) -> Table {
        let content = self.text.get(file.at.clone()).unwrap_or_default();
        if file.at.start == 0 {
            return tree::parse(content, sink);
        }
        tree::parse(&[&" ".repeat(file.at.start), content].concat(), sink)
    }

    /// Names of the files that a file names: scenarios and settings, and reassignments.
    fn named_by(&self, file: &File) -> [Vec<String>; 2] {
        if !is_scenario(&file.name) {
            return Default::default();
        }
        let mut scratch = Sink::new(&self.text);
        let table = self.tree(file, &mut scratch);
        let mut written: Vec<&str> = Vec::new();
        if let Some(includes) = table.get("include") {
            written.extend(includes.node.array().into_iter().flatten().filter_map(Node::text));
        }
        for key in WITH_PROPERTIES {
            table
                .get(key)
                .into_iter()
                .for_each(|entry| files_of("properties-file", &entry.node, &mut written));
        }
        let mut reassignments = Vec::new();
        for entry in ["fault", "matrix"].into_iter().filter_map(|key| table.get(key)) {
            files_of(reassignment::FILE_KEY, &entry.node, &mut reassignments);
        }
        [written, reassignments].map(|written| {
            let each = written.into_iter().flat_map(|written| of_variants(written, table.get("matrix")));
            each.filter_map(|written| resolved(&file.name, &written).ok()).collect()
        })
    }
}

/// What a name with `${axis}` in it is in each variant: the matrix may choose among files.
fn of_variants(written: &str, matrix: Option<&Entry>) -> Vec<String> {
    let axes = matrix.and_then(|entry| entry.node.table()).into_iter().flat_map(|table| &table.entries);
    let mut names = vec![written.to_owned()];
    for axis in axes {
        let reference = format!("${{{}}}", axis.key);
        let values = axis.node.array().into_iter().flatten().filter_map(Node::text);
        let values: Vec<&str> = values.filter(|value| value.len() <= PATH_MAX).collect();
        if written.contains(&reference) {
            let (reference, values) = (&reference, &values);
            let with = |name: String| values.iter().map(move |value| name.replace(reference, value));
            // A matrix with more combinations is rejected.
            let each = names.into_iter().filter(|name| name.len() <= PATH_MAX).flat_map(with);
            names = each.take(VARIANTS_MAX).filter(|name| name.len() <= PATH_MAX).collect();
        }
    }
    names
}

/// Whether a file is TOML, and not properties.
pub(crate) fn is_scenario(name: &str) -> bool {
    name.is_empty() || name.ends_with(".toml")
}

/// Collects the values of `key` at any depth.
fn files_of<'n>(key: &str, node: &'n Node, found: &mut Vec<&'n str>) {
    node.array().into_iter().flatten().for_each(|node| files_of(key, node, found));
    let Kind::Table(table) = &node.kind else { return };
    for entry in &table.entries {
        match entry.node.text() {
            Some(name) if entry.key == key => found.push(name),
            _ => files_of(key, &entry.node, found),
        }
    }
}

/// `written` in the file `from`, relative to the scenario's folder.
pub fn resolved(from: &str, written: &str) -> Result<String, &'static str> {
    if written.is_empty() {
        return Err("the file name is missing");
    }
    if written.starts_with('/') || written.contains('\\') || written.contains(':') {
        return Err("paths must be relative to the file that contains them, and use `/`");
    }
    if written.chars().any(char::is_control) {
        return Err("a file name cannot contain control characters");
    }
    let folder = from.rsplit_once('/').map_or("", |(folder, _)| folder);
    let mut parts: Vec<&str> = Vec::new();
    for part in folder.split('/').chain(written.split('/')).filter(|part| !part.is_empty() && *part != ".") {
        if part == ".." && parts.last().is_some_and(|last| *last != "..") {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    if parts.is_empty() { Err("the file name is missing") } else { Ok(parts.join("/")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(name: &str) -> Result<String, String> {
        match name {
            "lib/a.toml" => Ok("include = [\"b.toml\"]\n[cluster]\nbrokers = 3".to_owned()),
            "lib/b.toml" => Ok("[cluster]\nproperties-file = \"../prod/s.properties\"\n".to_owned()),
            "prod/s.properties" => Ok("a=b\n".to_owned()),
            _ => Err("there is none".to_owned()),
        }
    }

    #[test]
    fn a_text_that_carries_its_files_needs_no_disk() {
        let bundle = Bundle::read("include = [\"lib/a.toml\"]\n", &disk);
        let names: Vec<&str> = bundle.files.iter().map(|file| file.name.as_str()).collect();
        assert_eq!(names, ["", "lib/a.toml", "lib/b.toml", "prod/s.properties"]);
        assert_eq!(Bundle::read(&bundle.text, &|_| Err("no disk".to_owned())), bundle);
    }

    #[test]
    fn a_matrix_may_choose_among_files() {
        let text =
            "[matrix]\nuse = [\"a\", \"s\"]\n[cluster]\nproperties-file = \"prod/${use}.properties\"\n";
        let bundle = Bundle::read(text, &disk);
        assert!(bundle.file("prod/s.properties").is_some());
        assert_eq!(bundle.why_missing("prod/a.properties"), "there is none");
    }

    #[test]
    fn a_line_of_the_text_is_a_line_of_a_file() {
        let text = Bundle::read("include = [\"lib/a.toml\"]\n", &disk).text;
        let line = text.lines().position(|line| line == "brokers = 3").expect("the line") + 1;
        assert_eq!(place(&text, line), ("lib/a.toml", 3));
        assert_eq!(place(&text, 1), ("", 1));
    }

    #[test]
    fn names_are_relative_to_the_file_that_says_them_and_never_absolute() {
        assert_eq!(resolved("lib/a.toml", "../prod/./x.properties").as_deref(), Ok("prod/x.properties"));
        assert_eq!(resolved("", "../x.toml").as_deref(), Ok("../x.toml"));
        for written in ["/etc/passwd", "", ".", "a\\b", "c:/x"] {
            assert!(resolved("", written).is_err(), "{written}");
        }
    }
}
