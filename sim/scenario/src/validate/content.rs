//! `tombstones` and `headers` of a producer.

use crate::diagnostic::{Sink, TextProblem};
use crate::limits::{HEADER_BYTES_MAX, HEADERS_MAX};
use crate::plan::{Disorder, Keys, TOMBSTONE_HEADER};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::tree::{Entry, Kind, shorten};
use crate::{codes, units};

pub(super) const TIME: &TableKeys = &TableKeys::new(
    "time",
    "`time` of a producer",
    &[
        Key::new(
            "out-of-order",
            Type::PERCENTAGE,
            "Percentage of records whose timestamp is earlier than their send",
        )
        .required(),
        Key::new("by", Type::Distribution, "How much earlier it is: \"0s..3s\"").required(),
    ],
);

/// The millionths of the records that are tombstones. `keys` is `None` if it has an error of its own.
pub(super) fn tombstones(sink: &mut Sink<'_>, section: &Section<'_>, keys: Option<Keys>) -> Option<u32> {
    let Some(entry) = section.entry("tombstones") else { return Some(0) };
    let share = section.quantity(sink, "tombstones", "a percentage", ["%", "%"], units::share_or_none)?;
    if share > 0.0 && keys?.distinct == 0 {
        let message = format!("`{}` requires `keys`", section.path_of("tombstones"));
        let problem = TextProblem::new(codes::MISSING, 0..0, message).label("a tombstone deletes a key");
        sink.push(entry.key_span, problem.help("set the number of distinct keys: keys = 100"));
        return None;
    }
    Some(units::millionths(share))
}

/// `time = { out-of-order = "20%", by = "0s..3s" }`: `Some(None)` without it, `None` if it is wrong.
pub(super) fn disorder(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Option<Disorder>> {
    if section.entry("time").is_none() {
        return Some(None);
    }
    let (entry, path) = (section.table(sink, "time")?, section.path_of("time"));
    let time = Section { path: &path, table: entry.node.table()?, head: entry.key_span };
    time.check_keys(sink, TIME);
    for key in ["out-of-order", "by"].into_iter().filter(|key| time.entry(key).is_none()) {
        time.missing(sink, key, "time = { out-of-order = \"20%\", by = \"0s..3s\" }");
    }
    let share = time.quantity(sink, "out-of-order", "a percentage", ["%", "%"], units::share_or_none);
    let by = time.distribution(sink, "by");
    Some(Some(Disorder { millionths: units::millionths(share?), by: by? }))
}

/// The name and the value of each header, in the order of the file.
pub(super) fn headers(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Vec<(String, String)>> {
    if section.entry("headers").is_none() {
        return Some(Vec::new());
    }
    let (entry, path) = (section.table(sink, "headers")?, section.path_of("headers"));
    let all: Vec<_> = entry.node.table()?.entries.iter().map(|one| header(sink, &path, one)).collect();
    let all: Vec<(String, String)> = all.into_iter().collect::<Option<_>>()?;
    let bytes: usize = all.iter().map(|(name, value)| name.len() + value.len()).sum();
    if all.len() > HEADERS_MAX || bytes > HEADER_BYTES_MAX {
        let label = format!("expected at most {HEADERS_MAX} headers and {} KiB", HEADER_BYTES_MAX >> 10);
        let problem = TextProblem::new(codes::BAD_RANGE, 0..0, format!("`{path}` is too large"));
        sink.push(entry.key_span, problem.label(label));
        return None;
    }
    Some(all)
}

fn header(sink: &mut Sink<'_>, path: &str, entry: &Entry) -> Option<(String, String)> {
    let path = format!("{path}.{}", shorten(&entry.key));
    if entry.key == TOMBSTONE_HEADER {
        let message = format!("`{TOMBSTONE_HEADER}` cannot be the name of a header");
        let problem = TextProblem::new(codes::BAD_NAME, 0..0, message).label("reserved name");
        sink.push(entry.key_span, problem.help("this header identifies tombstones; choose another name"));
        return None;
    }
    let value = entry.node.scalar();
    match &entry.node.kind {
        _ if value.is_some() => {}
        Kind::Table(_) => {
            let problem =
                TextProblem::new(codes::WRONG_TYPE, 0..0, format!("`{path}` takes a string, not a table"));
            let help = "a name with a dot needs quotes: headers = { \"trace.id\" = \"4bf92f35\" }";
            sink.push(entry.key_span, problem.label("read as a nested table").help(help));
        }
        _ => sink.wrong_type(&entry.node, &path, "a string"),
    }
    Some((entry.key.clone(), value?))
}
