//! `[database.NAME]`: its tables and its transactions.

use std::time::Duration;

use tribunal_capture_model::{Mix, SlotLimit, Workload};

use super::check_name;
use super::sites::SITE;
use crate::diagnostic::{Sink, TextProblem};
use crate::limits::{
    TABLE_ROWS_MAX, TABLES_MAX, TRANSACTION_ROWS_MAX, TRANSACTIONS_PER_SECOND_MAX, WEIGHT_MAX,
};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::tree::Kind;
use crate::{codes, units};

pub(super) const DATABASE: &TableKeys = &TableKeys::new(
    "database",
    "`[database.NAME]`",
    &[
        Key::new("tables", Type::Map, "Each table with its number of rows at the start: { orders = 1000 }")
            .required(),
        Key::new("rate", Type::Text("rate"), "Rate of transactions: \"40/s\"")
            .required()
            .note("They come at even intervals."),
        Key::new("rows", Type::Rows, "Rows that each transaction changes: \"1..5\"").default("1"),
        Key::new(
            "mix",
            Type::Table(MIX),
            "Weights of the kinds of changes: { insert = 50, update = 40, delete = 8, key-change = 2 }",
        )
        .default("{ insert = 50, update = 40, delete = 8, key-change = 2 }"),
        Key::new("rollback", Type::PERCENTAGE, "Percentage of transactions that are rolled back")
            .default("\"0%\""),
        Key::new("long", Type::Table(LONG), "Transactions that stay open: { share = \"1%\", for = \"5s\" }")
            .note("Later ones commit in the meantime."),
        Key::new(
            "config",
            Type::Table(CONFIG),
            "Settings of PostgreSQL: { max_slot_wal_keep_size = \"1GB\" }",
        ),
        Key::new("rack", Type::Names("string"), "The rack of the database"),
        SITE,
    ],
);

pub(super) const MIX: &TableKeys = &TableKeys::new(
    "mix",
    "`mix` of a database",
    &[
        Key::new("insert", Type::Integer(0, WEIGHT_MAX), "Weight of inserts").default("0"),
        Key::new("update", Type::Integer(0, WEIGHT_MAX), "Weight of updates").default("0"),
        Key::new("delete", Type::Integer(0, WEIGHT_MAX), "Weight of deletes").default("0"),
        Key::new("key-change", Type::Integer(0, WEIGHT_MAX), "Weight of updates that change the primary key")
            .default("0"),
    ],
);

pub(super) const LONG: &TableKeys = &TableKeys::new(
    "long",
    "`long` of a database",
    &[
        Key::new("share", Type::PERCENTAGE, "Percentage of transactions that stay open").required(),
        Key::new("for", Type::DURATION, "How long they stay open").required(),
    ],
);

pub(super) const CONFIG: &TableKeys = &TableKeys::new(
    "postgresql",
    "`config` of a database",
    &[Key::new(
        SlotLimit::NAME,
        Type::TEXT,
        "The most log that the slot may hold before it is invalidated: \"1GB\"",
    )
    .otherwise("no limit, as with \"-1\"")
    .note("See [a lost slot](../connect.md#a-lost-slot).")],
);

const MIX_DEFAULT: Mix = Mix { insert: 50, update: 40, delete: 8, key_change: 2 };

pub(super) fn workload(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Workload> {
    section.check_keys(sink, DATABASE);
    for (key, line) in [("tables", "tables = { orders = 1000 }"), ("rate", "rate = \"40/s\"")] {
        if section.entry(key).is_none() {
            section.missing(sink, key, line);
        }
    }
    let tables = within(sink, section, "tables", None, tables);
    let (interval, rows) = (interval(sink, section), rows(sink, section));
    let mix =
        section.entry("mix").map_or(Some(MIX_DEFAULT), |_| within(sink, section, "mix", Some(MIX), mix));
    let rollback = section.entry("rollback").map_or(Some(0), |_| share(sink, section, "rollback"));
    let long = section
        .entry("long")
        .map_or(Some((0, Duration::ZERO)), |_| within(sink, section, "long", Some(LONG), long));
    let slot_limit = section
        .entry("config")
        .map_or(Some(None), |_| within(sink, section, "config", Some(CONFIG), slot_limit));
    Some(Workload {
        tables: tables?,
        interval: interval?,
        rows: rows?,
        mix: mix?,
        rollback: rollback?,
        long: long?,
        slot_limit: slot_limit?,
    })
}

/// Reads the table that a key has.
fn within<T>(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    key: &str,
    keys: Option<&TableKeys>,
    read: fn(&mut Sink<'_>, &Section<'_>) -> Option<T>,
) -> Option<T> {
    let (entry, path) = (section.table(sink, key)?, section.path_of(key));
    let inner = Section { path: &path, table: entry.node.table()?, head: entry.key_span };
    keys.into_iter().for_each(|keys| inner.check_keys(sink, keys));
    read(sink, &inner)
}

fn out_of_range<T>(sink: &mut Sink<'_>, section: &Section<'_>, key: &str, message: String) -> Option<T> {
    let span = section.node(key).map_or(section.head, |node| node.span);
    sink.push(span, TextProblem::new(codes::BAD_RANGE, 0..0, message).label("out of range"));
    None
}

fn tables(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Vec<(String, u32)>> {
    let entries = &section.table.entries;
    if !(1..=TABLES_MAX).contains(&entries.len()) {
        return out_of_range(sink, section, "", format!("a database has 1 to {TABLES_MAX} tables"));
    }
    let tables = entries.iter().map(|entry| {
        check_name(sink, entry, "a table");
        Some((entry.key.clone(), section.integer(sink, &entry.key, 0, TABLE_ROWS_MAX)?.try_into().ok()?))
    });
    tables.collect::<Vec<_>>().into_iter().collect()
}

fn interval(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Duration> {
    let rate = section.quantity(sink, "rate", "a rate", ["/s", "/m"], units::rate)?;
    if rate.records == 0 || rate.per_second() > f64::from(TRANSACTIONS_PER_SECOND_MAX) {
        let message = format!(
            "a database has more than 0 and at most {TRANSACTIONS_PER_SECOND_MAX} transactions a second"
        );
        return out_of_range(sink, section, "rate", message);
    }
    Some(rate.interval())
}

fn rows(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<(u32, u32)> {
    match section.node("rows").map(|node| &node.kind) {
        None => Some((1, 1)),
        Some(Kind::Integer(_)) => {
            let rows = section.integer(sink, "rows", 1, TRANSACTION_ROWS_MAX.into())?.try_into().ok()?;
            Some((rows, rows))
        }
        Some(_) => {
            let (text, node) = section.text(sink, "rows")?;
            units::range(text, |one| units::whole(one, 1, TRANSACTION_ROWS_MAX))
                .map_err(|problem| sink.text(node, problem))
                .ok()
        }
    }
}

fn mix(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Mix> {
    let [insert, update, delete, key_change] = ["insert", "update", "delete", "key-change"].map(|key| {
        section.entry(key).map_or(Some(0), |_| section.integer(sink, key, 0, WEIGHT_MAX)?.try_into().ok())
    });
    let mix = Mix { insert: insert?, update: update?, delete: delete?, key_change: key_change? };
    if mix == (Mix { insert: 0, update: 0, delete: 0, key_change: 0 }) {
        return out_of_range(sink, section, "", "`mix` needs a weight above 0".to_owned());
    }
    Some(mix)
}

fn share(sink: &mut Sink<'_>, section: &Section<'_>, key: &str) -> Option<u32> {
    section.quantity(sink, key, "a percentage", ["%", "%"], units::share_or_none).map(units::millionths)
}

fn long(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<(u32, Duration)> {
    for key in LONG.required().filter(|key| section.entry(key).is_none()) {
        section.missing(sink, key, "long = { share = \"1%\", for = \"5s\" }");
    }
    share(sink, section, "share").zip(section.duration(sink, "for"))
}

/// As PostgreSQL reads it. The inner `None` is no limit.
fn slot_limit(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Option<SlotLimit>> {
    const UNITS: [(&str, u32); 6] = [("kB", 10), ("MB", 20), ("GB", 30), ("TB", 40), ("B", 0), ("", 20)];
    let Some(node) = section.node(SlotLimit::NAME) else { return Some(None) };
    let written = node.scalar().unwrap_or_default().trim().to_owned();
    if written == "-1" {
        return Some(None);
    }
    let bytes = UNITS.into_iter().find_map(|(unit, bits)| {
        let number: f64 = written.strip_suffix(unit)?.trim_end().parse().ok()?;
        (number.is_finite() && number >= 0.0).then(|| (number * (1_u64 << bits) as f64) as u64)
    });
    let Some(bytes) = bytes else {
        let message = format!("`{}` must be a size as PostgreSQL writes it, or -1", SlotLimit::NAME);
        let problem = TextProblem::new(codes::BAD_SETTING, 0..0, message).label("invalid");
        sink.push(node.span, problem.help("its units are B, kB, MB, GB and TB, as in \"1GB\""));
        return None;
    };
    if bytes < SlotLimit::SEGMENT_BYTES {
        let message = format!(
            "PostgreSQL keeps whole segments of 16MB, so with {written} it keeps only the current one"
        );
        let problem = TextProblem::new(codes::NOT_SIMULATED, 0..0, message).label("less than a segment");
        let help = "the run takes the size as it is; a real slot can be lost sooner, whenever the log passes into a new segment";
        sink.push(node.span, problem.help(help));
    }
    Some(Some(SlotLimit { written, bytes }))
}
