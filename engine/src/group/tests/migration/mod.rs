//! Groups that change their protocol while they have members.

mod clients;
mod rules;
mod runs;

use bytes::BufMut as _;

use super::consumers::{Known, id_of, orders};
use super::*;
use crate::group::subscription::{encode_assignment, partitions};
use crate::id::{PartitionIndex, TopicName};
use crate::message::NamedTopicPartitions;

const PARTITIONS: i32 = 6;

fn topics() -> Known {
    orders(PARTITIONS)
}

/// A JoinGroup of a member that subscribes to `orders` and keeps these partitions of a generation.
fn claiming(id: &str, instance: Option<&str>, owned: &[i32], generation: i32) -> JoinGroupRequest {
    let mut bytes =
        [&[0, 2, 0, 0, 0, 1, 0, 6][..], b"orders", &[0xff; 4], &[0, 0, 0, 1, 0, 6], b"orders"].concat();
    bytes.put_i32(i32::try_from(owned.len()).expect("a few partitions"));
    owned.iter().for_each(|index| bytes.put_i32(*index));
    bytes.put_i32(generation);
    JoinGroupRequest { protocols: vec![("range".to_owned(), bytes.into())], ..joining(id, instance) }
}

/// The assignment of these partitions of `orders`.
fn assignment(indexes: &[i32]) -> Bytes {
    let partitions = indexes.iter().copied().map(PartitionIndex).collect();
    encode_assignment(
        &[NamedTopicPartitions { topic_id: id_of(1), topic: TopicName::new("orders"), partitions }],
        &[0, 2],
    )
}

fn indexes(assignment: &[u8]) -> Vec<i32> {
    partitions(assignment).into_iter().flatten().map(|one| one.partition.0).collect()
}

fn syncing(id: &str, generation: i32, assignments: Vec<(String, Bytes)>) -> SyncGroupRequest {
    SyncGroupRequest {
        group_id: GROUP.to_owned(),
        generation,
        member_id: id.to_owned(),
        group_instance_id: None,
        protocol_type: Some("consumer".to_owned()),
        protocol_name: Some("range".to_owned()),
        assignments,
    }
}

impl Bench {
    fn migrating(given: &[(&str, &str)]) -> Bench {
        Bench { reports: Some(Reports::default()), ..Bench::new(given) }
    }

    fn send_join(&mut self, version: i16, request: &JoinGroupRequest) -> Ticket {
        let caller = self.caller(version);
        self.decide(|shard, now, out| shard.join_with_topics(now, &caller, request, &topics(), out));
        caller.ticket
    }

    fn send_sync(&mut self, request: SyncGroupRequest) -> Ticket {
        let caller = self.caller(5);
        self.decide(|shard, now, out| shard.sync(now, &caller, request, out));
        caller.ticket
    }

    /// The events since the last call.
    fn take_events(&mut self) -> Vec<Event> {
        self.reports.as_mut().map(|reports| std::mem::take(&mut reports.reported)).unwrap_or_default()
    }
}
