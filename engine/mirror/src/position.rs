//! The source offset of a partition, as it is stored in the target.
//!
//! MirrorMaker stores `offset`, the last one that is done, and continues after it. It ignores the other fields.

use tribunal_connect::{SourcePartition, Value};
use tribunal_engine::client::Position;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{TopicId, TopicPartition};
use tribunal_engine::offset::Offset;

use crate::probe::Mark;

/// The name under which MirrorMaker stores the offsets.
pub(crate) const CONNECTOR: &str = "MirrorSourceConnector";

pub(crate) fn stored_as(alias: &str, partition: &TopicPartition) -> SourcePartition {
    let (index, topic) = (i64::from(partition.partition.0), partition.topic.as_str());
    SourcePartition::new(&Value::structure([
        ("cluster", alias.into()),
        ("partition", index.into()),
        ("topic", topic.into()),
    ]))
}

/// What a key of the offsets topic is about, if it is one of this connector and of the cluster `alias`.
pub(crate) fn key_of(connector: &str, alias: &str, key: &[u8]) -> Option<Value> {
    let Value::Array(key) = Value::from_json(key)? else { return None };
    let [name, about] = <[Value; 2]>::try_from(key).ok()?;
    (name.as_str()? == connector && about.get("cluster")?.as_str()? == alias).then_some(about)
}

/// The partition of the cluster `alias` whose position has this key.
pub(crate) fn partition_of(alias: &str, key: &[u8]) -> Option<TopicPartition> {
    let about = key_of(CONNECTOR, alias, key)?;
    Some(TopicPartition::new(
        about.get("topic")?.as_str()?,
        about.get("partition")?.as_integer()?.try_into().ok()?,
    ))
}

/// The ids of a topic and of its copy. Kafka before 2.8 has none, and gives [`TopicId::ZERO`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Ids {
    pub(crate) source: TopicId,
    pub(crate) remote: TopicId,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Stored {
    /// Where to continue. It is past transaction markers and aborted records, so that their deletion is no loss.
    pub(crate) position: Position,
    /// The last record that was copied. A source that was restored has another one there.
    pub(crate) last: Option<Mark>,
    /// The copy has reached at least this offset.
    pub(crate) remote_end: Offset,
    /// How many offsets before the position were never mirrored, because a setting has allowed that.
    pub(crate) missed: u64,
    topic_id: Option<String>,
    remote_topic_id: Option<String>,
}

/// Whether a stored id is that of a topic; `None` if either is not known.
pub(crate) fn is_id(stored: Option<&str>, id: TopicId) -> Option<bool> {
    let stored = stored.filter(|stored| id != TopicId::ZERO && *stored != TopicId::ZERO.0.to_string())?;
    Some(stored == id.0.to_string())
}

impl Stored {
    pub(crate) fn new(position: Position, ids: Ids) -> Stored {
        Stored {
            position,
            last: None,
            remote_end: Offset::ZERO,
            missed: 0,
            topic_id: Some(ids.source.0.to_string()),
            remote_topic_id: Some(ids.remote.0.to_string()),
        }
    }

    pub(crate) fn decode(value: &Value) -> Option<Stored> {
        let text = |name: &str| Some(value.get(name)?.as_str()?.to_owned());
        let number = |name: &str| value.get(name)?.as_integer();
        // For MirrorMaker, -1 means that nothing is stored.
        let first = if value.get("topic_id").is_some() { -1 } else { 0 };
        let offset =
            Offset(value.get("offset")?.as_integer().filter(|offset| *offset >= first)?.checked_add(1)?);
        let epoch =
            value.get("leader_epoch").and_then(Value::as_integer).and_then(|epoch| epoch.try_into().ok());
        Some(Stored {
            position: Position { offset, leader_epoch: epoch.map_or(LeaderEpoch::NONE, LeaderEpoch) },
            last: number("last_offset")
                .map(Offset)
                .zip(number("last_checksum").and_then(|sum| sum.try_into().ok())),
            remote_end: number("remote_end").map_or(Offset::ZERO, Offset),
            missed: number("missed").and_then(|count| count.try_into().ok()).unwrap_or(0),
            topic_id: text("topic_id"),
            remote_topic_id: text("remote_topic_id"),
        })
    }

    pub(crate) fn encode(self) -> Value {
        let mut position = Value::structure([
            ("offset", (self.position.offset.0 - 1).into()),
            ("leader_epoch", i64::from(self.position.leader_epoch.0).into()),
            ("topic_id", self.topic_id.map_or(Value::Null, Value::from)),
            ("remote_topic_id", self.remote_topic_id.map_or(Value::Null, Value::from)),
        ]);
        if self.missed > 0 {
            position = position.with("missed", i64::try_from(self.missed).unwrap_or(i64::MAX));
        }
        self.last.into_iter().fold(position, |position, (offset, checksum)| {
            position
                .with("last_offset", offset.0)
                .with("last_checksum", i64::from(checksum))
                .with("remote_end", self.remote_end.0)
        })
    }

    /// Whether MirrorMaker or an earlier release has stored it.
    pub(crate) fn is_foreign(&self) -> bool {
        self.remote_topic_id.is_none()
    }

    /// Whether it is about the source's topic with this id; `None` if it does not say.
    pub(crate) fn is_of(&self, source: TopicId) -> Option<bool> {
        is_id(self.topic_id.as_deref(), source)
    }

    /// Whether the records before it were copied to the topic with this id; `None` if it does not say.
    pub(crate) fn was_copied_to(&self, remote: TopicId) -> Option<bool> {
        is_id(self.remote_topic_id.as_deref(), remote)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(last: u8) -> TopicId {
        TopicId(format!("{last:032}").parse().unwrap())
    }

    fn read(json: &str) -> Option<(i64, Option<bool>, Option<bool>)> {
        let stored = Stored::decode(&Value::from_json(json.as_bytes())?)?;
        Some((stored.position.offset.0, stored.is_of(id(1)), stored.was_copied_to(id(2))))
    }

    #[test]
    fn the_offsets_of_mirrormaker_and_of_earlier_releases_are_read() {
        assert_eq!(read(r#"{"offset":9}"#), Some((10, None, None)));
        assert_eq!(read(r#"{"offset":-1}"#), None);
        let earlier = r#"{"offset":9,"leader_epoch":0,"topic_id":"00000000-0000-0000-0000-000000000001"}"#;
        assert_eq!(read(earlier), Some((10, Some(true), None)));
    }

    #[test]
    fn the_start_of_a_log_is_a_position_and_an_id_of_zero_says_nothing() {
        let start = Position { offset: Offset::ZERO, leader_epoch: LeaderEpoch::NONE };
        let written = |source, remote| Stored::new(start, Ids { source, remote }).encode().to_json();
        assert!(written(id(1), id(2)).starts_with(r#"{"offset":-1,"#));
        assert_eq!(read(&written(id(1), id(3))), Some((0, Some(true), Some(false))));
        assert_eq!(read(&written(TopicId::ZERO, TopicId::ZERO)), Some((0, None, None)));
    }
}
