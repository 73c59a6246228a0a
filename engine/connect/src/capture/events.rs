//! Turns changes into records, in the format of Debezium's change events.

use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::Bytes;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Timestamp;

use super::{CaptureConfig, Change, Lsn, Operation, Table, header};
use crate::{Data, Schema, SourceRecord, Value};

/// The schemas of the fields of an envelope after `before` and `after`.
const ENVELOPE: &str = include_str!("envelope.json");

/// What all records of a table have in common.
struct Shape {
    table: Rc<Table>,
    topic: TopicName,
    key: Schema,
    envelope: Schema,
}

pub(super) struct Events {
    config: CaptureConfig,
    shapes: BTreeMap<TopicName, Rc<Shape>>,
    /// The last row of a snapshot so far, and its mark unless it turns out to be the last of its table.
    held: Option<(Change, &'static str)>,
}

impl Events {
    pub(super) fn new(config: &CaptureConfig) -> Events {
        Events { config: config.clone(), shapes: BTreeMap::new(), held: None }
    }

    /// The records of a change, which follows the transaction that ends at `previous`. A row of a snapshot is held back until the
    /// next one shows whether it was the last.
    pub(super) fn records(
        &mut self,
        change: Change,
        previous: Option<Lsn>,
        now: Timestamp,
    ) -> Vec<SourceRecord> {
        if !matches!(change.operation, Operation::Read { .. }) {
            return self.build(change, "false", previous, now);
        }
        let (held, mark) = match self.held.take() {
            None => (None, "first"),
            Some((held, mark)) if Rc::ptr_eq(&held.table, &change.table) => (Some((held, mark)), "true"),
            Some((held, _)) => (Some((held, "last_in_data_collection")), "first_in_data_collection"),
        };
        self.held = Some((change, mark));
        held.map_or_else(Vec::new, |(row, mark)| self.build(row, mark, None, now))
    }

    pub(super) fn end_snapshot(&mut self, now: Timestamp) -> Vec<SourceRecord> {
        self.held.take().map_or_else(Vec::new, |(row, _)| self.build(row, "last", None, now))
    }

    pub(super) fn forget_snapshot(&mut self) {
        self.held = None;
    }

    /// The values that delete a row which the snapshot at `lsn` no longer had. The table may be gone, so the event is made from the
    /// row's last one. If the converter cannot read that, only a tombstone is possible.
    pub(super) fn deletion(&self, Data { schema, value: last }: Data, lsn: Lsn, now: Timestamp) -> Vec<Data> {
        let times = [("ts_ms", 1), ("ts_us", 1000), ("ts_ns", 1_000_000)]
            .map(|(name, factor)| (name, Value::from(now.0.saturating_mul(factor))));
        let event = match last.get("after").cloned().zip(last.get("source").cloned()) {
            Some((Value::Null, _)) => return Vec::new(),
            Some((row, source)) => {
                let place = [
                    ("snapshot", "false".into()),
                    ("sequence", format!("[null,\"{lsn}\"]").into()),
                    ("txId", Value::Null),
                    ("lsn", lsn.cast_signed().into()),
                ];
                let source = changed(source, place.into_iter().chain(times.clone()));
                let fields =
                    [("before", row), ("after", Value::Null), ("source", source), ("op", "d".into())];
                Some(Data { schema, value: changed(last, fields.into_iter().chain(times)) })
            }
            None => None,
        };
        event.into_iter().chain(self.config.tombstones.then(Data::default)).collect()
    }

    fn shape(&mut self, table: &Rc<Table>) -> Rc<Shape> {
        let topic = self.config.topic(&table.schema, &table.name);
        if let Some(known) = self.shapes.get(&topic).filter(|known| Rc::ptr_eq(&known.table, table)) {
            return Rc::clone(known);
        }
        let structure = |fields: Vec<Value>, is_optional: bool, name: &str| {
            let described = [
                ("type", "struct".into()),
                ("fields", Value::Array(fields)),
                ("optional", is_optional.into()),
            ];
            Value::structure(described).with("name", format!("{topic}.{name}"))
        };
        let field =
            |index: usize| table.columns[index].schema.clone().with("field", &*table.columns[index].name);
        let row = structure((0..table.columns.len()).map(field).collect(), true, "Value");
        let mut fields = vec![row.clone().with("field", "before"), row.with("field", "after")];
        fields.extend(serde_json::from_str::<Vec<Value>>(ENVELOPE).expect("the file is a JSON array"));
        let shape = Rc::new(Shape {
            table: Rc::clone(table),
            key: Schema::new(&structure(table.key_fields.clone(), false, "Key")),
            envelope: Schema::new(&structure(fields, false, "Envelope").with("version", 2)),
            topic: topic.clone(),
        });
        self.shapes.insert(topic, Rc::clone(&shape));
        shape
    }

    fn source(&self, change: &Change, snapshot: &str, previous: Option<Lsn>) -> Value {
        let previous = previous.map_or("null".to_owned(), |lsn| format!("\"{lsn}\""));
        Value::structure([
            ("version", concat!("tribunal-", env!("CARGO_PKG_VERSION")).into()),
            ("connector", "postgresql".into()),
            ("name", self.config.topic_prefix.as_str().into()),
            ("ts_ms", (change.time / 1000).into()),
            ("snapshot", snapshot.into()),
            ("db", change.table.database.as_str().into()),
            ("sequence", format!("[{previous},\"{}\"]", change.lsn).into()),
            ("ts_us", change.time.into()),
            ("ts_ns", change.time.saturating_mul(1000).into()),
            ("schema", change.table.schema.as_str().into()),
            ("table", change.table.name.as_str().into()),
            ("txId", change.transaction.map_or(Value::Null, |id| i64::from(id).into())),
            ("lsn", change.lsn.cast_signed().into()),
            ("xmin", Value::Null),
            ("origin", Value::Null),
            ("origin_lsn", Value::Null),
        ])
    }

    fn build(
        &mut self,
        change: Change,
        snapshot: &str,
        previous: Option<Lsn>,
        now: Timestamp,
    ) -> Vec<SourceRecord> {
        let (shape, source) = (self.shape(&change.table), self.source(&change, snapshot, previous));
        let record = |op: &str, before: Option<Vec<Value>>, after: Option<Vec<Value>>| {
            let key = after.as_ref().or(before.as_ref()).map(|row| shape.key(row)).unwrap_or_default();
            let rows = [("before", shape.row(before)), ("after", shape.row(after))];
            let value = Value::structure(rows.into_iter().chain([
                ("source", source.clone()),
                ("transaction", Value::Null),
                ("op", op.into()),
                ("ts_ms", now.0.into()),
                ("ts_us", now.0.saturating_mul(1000).into()),
                ("ts_ns", now.0.saturating_mul(1_000_000).into()),
            ]));
            SourceRecord::new(shape.topic.clone(), Data { schema: Some(shape.envelope.clone()), value })
                .key(key)
        };
        let delete = |before: Vec<Value>| {
            let event = record("d", Some(before), None);
            let has_tombstone = self.config.tombstones && event.key.value != Value::Null;
            let tombstone = has_tombstone
                .then(|| SourceRecord::new(shape.topic.clone(), Data::default()).key(event.key.clone()));
            [event].into_iter().chain(tombstone)
        };
        let skips = |operation| self.config.skips(operation);
        match change.operation {
            Operation::Read { after } => vec![record("r", None, Some(after))],
            Operation::Insert { after } if !skips("c") => vec![record("c", None, Some(after))],
            Operation::Update { .. } if skips("u") => Vec::new(),
            // The keys may be in different partitions, so the old one is deleted and the new one created.
            Operation::Update { before: Some(before), after } if shape.is_moved(&before, &after) => {
                let (old, new) = (shape.key_text(&before), shape.key_text(&after));
                let deleted = delete(before).map(|record| naming(record, "__debezium.newkey", &new));
                deleted.chain([naming(record("c", None, Some(after)), "__debezium.oldkey", &old)]).collect()
            }
            Operation::Update { before, after } => vec![record("u", before, Some(after))],
            Operation::Delete { before } if !skips("d") => delete(before).collect(),
            Operation::Truncate if !skips("t") => vec![record("t", None, None)],
            Operation::Truncate => {
                tracing::warn!(
                    "a table was truncated, but its rows stay in {}, because skipped.operations has `t`",
                    shape.topic
                );
                Vec::new()
            }
            Operation::Insert { .. } | Operation::Delete { .. } => Vec::new(),
        }
    }
}

/// The same struct with other values in some fields.
fn changed<'n>(mut structure: Value, values: impl Iterator<Item = (&'n str, Value)>) -> Value {
    for (name, value) in values {
        if let Value::Struct(fields) = &mut structure
            && let Some((_, field)) = fields.iter_mut().find(|(own, _)| **own == *name)
        {
            *field = value;
        }
    }
    structure
}

fn naming(mut record: SourceRecord, header: &'static str, key: &str) -> SourceRecord {
    record.headers.push((Bytes::from(header), Some(key.to_owned().into())));
    record
}

impl Shape {
    fn key(&self, row: &[Value]) -> Data {
        // A unique index allows many rows with NULL, which must not replace each other.
        if self.table.key.is_empty() || self.table.key.iter().any(|index| row[*index] == Value::Null) {
            return Data::default();
        }
        let fields = self
            .table
            .key
            .iter()
            .map(|index| (Rc::clone(&self.table.columns[*index].name), row[*index].clone()));
        Data { schema: Some(self.key.clone()), value: Value::Struct(fields.collect()) }
    }

    fn key_text(&self, row: &[Value]) -> String {
        header::text(self.table.key.iter().map(|index| (&self.table.columns[*index], &row[*index])))
    }

    /// Whether an update has changed the key. NaN does not equal itself, but its text does.
    fn is_moved(&self, before: &[Value], after: &[Value]) -> bool {
        self.key(before) != self.key(after) && self.key_text(before) != self.key_text(after)
    }

    fn row(&self, values: Option<Vec<Value>>) -> Value {
        let names = self.table.columns.iter().map(|column| Rc::clone(&column.name));
        values.map_or(Value::Null, |values| Value::Struct(names.zip(values).collect()))
    }
}
