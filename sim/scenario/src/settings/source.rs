//! The settings of a table's `properties-file` and `properties`, in whichever form they are written.

use std::ops::Range;

use tribunal_engine::config::Scope;
use tribunal_settings::{Assumed, Reading, RemarkKind, Source, Version};

use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::plan::Assumption;
use crate::read::Section;
use crate::tree::{Entry, Kind, Node, shorten};

/// A setting, and how it got there.
#[derive(Clone, Debug)]
pub(crate) struct Written {
    pub(crate) entry: Entry,
    /// Its name in the source, if that is different.
    pub(crate) name: Option<String>,
    /// The framework whose default it is.
    pub(crate) default_of: Option<&'static str>,
}

/// What one source says.
#[derive(Default)]
pub(super) struct Layer {
    pub(super) settings: Vec<Written>,
    pub(super) partitions: Option<Written>,
    pub(super) replicas: Option<Written>,
    pub(super) commits_early: bool,
    pub(super) declared: Option<Version>,
    pub(super) uses_zookeeper: bool,
    pub(super) is_of_librdkafka: bool,
    /// Its file, if that does not tell the library.
    pub(super) of_either_library: Option<String>,
}

/// Finds the settings that a text has for a table.
type Reader<'a> = &'a dyn Fn(Source<'_>) -> Reading;

/// The three sources of a stream or a connector, each with its key. Names are as they are written.
pub(super) fn as_written(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    reader: Reader<'_>,
) -> [(&'static str, Layer); 3] {
    let table = section.table(sink, "config").and_then(|entry| entry.node.table());
    let entries = table.iter().flat_map(|table| &table.entries);
    let settings =
        entries.map(|entry| Written { entry: entry.clone(), name: None, default_of: None }).collect();
    [
        ("properties-file", of_file(sink, section, reader)),
        ("properties", of_text(sink, section, reader)),
        ("config", Layer { settings, ..Layer::default() }),
    ]
}

/// The section's `config`.
pub(super) fn of_table(entries: &[Entry], scope: Scope) -> Layer {
    let one = |entry: &Entry| {
        let (mut entry, mut name) = (entry.clone(), None);
        let value = entry.node.scalar().unwrap_or_default();
        if let Some(meant) = tribunal_settings::translate(scope, &entry.key, &value) {
            name = Some(std::mem::replace(&mut entry.key, meant.name));
            entry.node.default_of = meant.assumed.map(Into::into);
            if meant.value != value {
                entry.node.kind = Kind::Text { value: meant.value, start: None };
            }
        }
        Written { entry, name, default_of: None }
    };
    Layer { settings: entries.iter().map(one).collect(), ..Layer::default() }
}

/// The section's `properties-file`.
pub(super) fn of_file(sink: &mut Sink<'_>, section: &Section<'_>, reader: Reader<'_>) -> Layer {
    let Some((written, node)) = section.text(sink, "properties-file") else { return Layer::default() };
    let Some(bundle) = sink.bundle.filter(|_| !written.contains("${")) else { return Layer::default() };
    let found = bundle.resolve(node.span.start, written).map_err(|why| (why.to_owned(), written.to_owned()));
    let why = match &found {
        Ok(name) => match bundle.with_choice(name) {
            Ok(_) if let Some(why) = bundle.incomplete.get(name) => {
                let message = format!("`{}` does not have all the settings of its program", shorten(name));
                let problem = TextProblem::new(codes::BAD_FILE, 0..0, message).label("not enough");
                sink.push(node.span, problem.help(why.clone()));
                return Layer::default();
            }
            Ok((file, choice)) => {
                let text = bundle.text.get(file.at.clone()).unwrap_or_default();
                let place =
                    |at: &Range<usize>| Span { start: file.at.start + at.start, end: file.at.start + at.end };
                return read(sink, Source { file: &file.name, text, choice }, reader, &place, node);
            }
            Err(why) => format!("`{}`: {why}", shorten(name)),
        },
        Err((why, name)) => format!("`{}`: {why}", shorten(name)),
    };
    let message = format!("`{}`: cannot read {why}", section.path_of("properties-file"));
    let problem = TextProblem::new(codes::BAD_FILE, 0..0, message).label("cannot be read");
    sink.push(node.span, problem.help("paths are relative to the file that contains them"));
    Layer::default()
}

/// The section's `properties`.
pub(super) fn of_text(sink: &mut Sink<'_>, section: &Section<'_>, reader: Reader<'_>) -> Layer {
    let Some((text, node)) = section.text(sink, "properties") else { return Layer::default() };
    read(sink, Source { file: "", text, choice: "" }, reader, &|at| node.span_of(at), node)
}

/// Reads a text whose bytes are where `place` says, and that `node` has brought in.
fn read(
    sink: &mut Sink<'_>,
    source: Source<'_>,
    reader: Reader<'_>,
    place: &dyn Fn(&Range<usize>) -> Span,
    node: &Node,
) -> Layer {
    let Reading {
        entries,
        remarks,
        partitions,
        replicas,
        commits_early,
        is_of_librdkafka,
        fits_both_libraries,
        assumptions,
        release,
        zookeeper,
        ..
    } = reader(source);
    sink.assumptions.extend(assumptions.into_iter().map(|it| {
        let file = source.file.to_owned();
        match it.assumed {
            Assumed::Part { kind, name } => Assumption::Part { kind, name: shorten(&name), file },
            Assumed::NothingFrom { key } => Assumption::NothingFrom { key: shorten(&key), file },
            Assumed::Other(what) => Assumption::Other { what, file },
        }
    }));
    let lines = lines(source.text);
    let span = |line: usize| place(&lines.get(line.saturating_sub(1)).cloned().unwrap_or_default());
    for remark in remarks {
        let (code, label) = match remark.kind {
            RemarkKind::Invalid => (codes::BAD_PROPERTIES, "cannot be parsed"),
            RemarkKind::NothingRead => (codes::NOTHING_READ, "this file"),
            RemarkKind::UnknownName => (codes::UNKNOWN_SETTING, "not read"),
            RemarkKind::Unsupported => (codes::NOT_BUILT, "not simulated"),
            RemarkKind::Ignored => (codes::KAFKA_IGNORES, "has no effect"),
            RemarkKind::Partial => (codes::PARTLY_READ, "here"),
        };
        let problem = TextProblem::new(code, 0..0, remark.message).label(label);
        sink.push(
            span(remark.line),
            if remark.help.is_empty() { problem } else { problem.help(remark.help) },
        );
    }
    let written = |found: tribunal_settings::Entry| {
        let (span, kind) = (span(found.line), Kind::Text { value: found.value, start: None });
        let node = Node { span, kind, axis: node.axis.clone(), default_of: found.assumed.map(Into::into) };
        let entry = Entry { key: found.name, key_span: span, node };
        Written { entry, name: found.written, default_of: found.default_of }
    };
    let settings = entries.into_iter().map(written).collect();
    Layer {
        settings,
        partitions: partitions.map(written),
        replicas: replicas.map(written),
        commits_early,
        declared: release.map(|release| release.version),
        uses_zookeeper: zookeeper.is_some(),
        is_of_librdkafka,
        of_either_library: fits_both_libraries.then(|| source.file.to_owned()),
    }
}

/// The bytes of each line, without its indentation.
fn lines(text: &str) -> Vec<Range<usize>> {
    let mut end = 0;
    let range = |line: &str| {
        end += line.len();
        let rest = line.trim_start_matches([' ', '\t', '\u{c}', '\u{feff}']);
        end - rest.len()..end - rest.len() + rest.trim_end_matches(['\n', '\r']).len()
    };
    text.split_inclusive('\n').map(range).collect()
}
