//! What happened, in order and on one clock.

use std::collections::VecDeque;
use std::time::Duration;

use serde_json::{Value, json};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::event::LeaveReason;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::offset::Offset;

/// Older entries are dropped.
const ENTRIES_MAX: usize = 200_000;

/// A `client` is the index of the ports that it has used.
#[derive(Clone, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the fields are those of Kafka's protocol")]
pub enum Fact {
    /// A fetch response carried the offsets from `from` up to, but without, `to`.
    Delivered { client: usize, partition: TopicPartition, from: Offset, to: Offset },
    /// A client asked for the latest offset.
    AskedForEnd { client: usize, partition: TopicPartition },
    /// A client asked for a topic that does not exist.
    UnknownTopic { client: usize, topic: TopicName },
    /// A produce request, and its result.
    Wrote { client: usize, partition: TopicPartition, acks: i16, error: ErrorCode },
    /// An offset took effect, or was refused with `error`.
    Commit { group: String, member: String, partition: TopicPartition, offset: Offset, error: ErrorCode },
    /// A member joined its group.
    Joined { group: String, member: String },
    /// It is no member any more.
    Left { group: String, member: String, why: LeaveReason },
    /// A rebalance began.
    Rebalance { group: String },
    /// A member has these partitions now.
    Assigned { group: String, member: String, partitions: Vec<TopicPartition> },
    /// A broker leads a partition.
    Leader { partition: TopicPartition, broker: NodeId },
    /// A fault began or ended.
    Fault { name: String, is_active: bool },
}

/// A fact in the journal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// From 1 on.
    pub number: u64,
    /// Since the cluster was started.
    pub at: Duration,
    /// What happened.
    pub fact: Fact,
}

impl Entry {
    /// As the control port gives it.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let named = |error: &ErrorCode| error.is_error().then(|| error.name());
        let (kind, partition, mut fields) = match &self.fact {
            Fact::Delivered { partition, from, to, .. } => {
                ("delivered", Some(partition), json!({ "from": from.0, "to": to.0 }))
            }
            Fact::AskedForEnd { partition, .. } => ("asked-for-end", Some(partition), json!({})),
            Fact::UnknownTopic { topic, .. } => ("unknown-topic", None, json!({ "topic": topic.as_str() })),
            Fact::Wrote { partition, acks, error, .. } => {
                ("wrote", Some(partition), json!({ "acks": acks, "error": named(error) }))
            }
            Fact::Commit { group, member, partition, offset, error } => (
                "commit",
                Some(partition),
                json!({ "group": group, "member": member, "offset": offset.0, "error": named(error) }),
            ),
            Fact::Joined { group, member } => ("joined", None, json!({ "group": group, "member": member })),
            Fact::Left { group, member, why } => {
                ("left", None, json!({ "group": group, "member": member, "why": why.to_string() }))
            }
            Fact::Rebalance { group } => ("rebalance", None, json!({ "group": group })),
            Fact::Assigned { group, member, partitions } => {
                let partitions: Vec<String> = partitions.iter().map(ToString::to_string).collect();
                ("assigned", None, json!({ "group": group, "member": member, "partitions": partitions }))
            }
            Fact::Leader { partition, broker } => ("leader", Some(partition), json!({ "broker": broker.0 })),
            Fact::Fault { name, is_active } => {
                (if *is_active { "fault-began" } else { "fault-ended" }, None, json!({ "fault": name }))
            }
        };
        (fields["number"], fields["at_ms"], fields["kind"]) =
            (json!(self.number), json!(self.at.as_millis()), json!(kind));
        if let Some(partition) = partition {
            (fields["topic"], fields["partition"]) =
                (json!(partition.topic.as_str()), json!(partition.partition.0));
        }
        fields
    }
}

#[derive(Default)]
pub(crate) struct Journal {
    entries: VecDeque<Entry>,
    last: u64,
}

impl Journal {
    pub(crate) fn add(&mut self, at: Duration, fact: Fact) {
        if self.entries.len() == ENTRIES_MAX {
            self.entries.pop_front();
        }
        self.last += 1;
        self.entries.push_back(Entry { number: self.last, at, fact });
    }

    pub(crate) fn after(&self, number: u64) -> Vec<Entry> {
        self.entries.range(self.entries.partition_point(|entry| entry.number <= number)..).cloned().collect()
    }

    pub(crate) fn clear(&mut self) {
        self.entries.clear();
    }
}
