//! The messages that classic consumers exchange through their coordinator: Kafka's `ConsumerProtocolSubscription` and
//! `ConsumerProtocolAssignment`.
//!
//! A classic group needs only their first fields: the subscribed topics, whose offsets must not be deleted, and the assigned
//! partitions, for events. A KIP-848 group with classic members reads all of a subscription and writes the assignments itself.
//! No count is trusted before its bytes are there.

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes};

use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::message::NamedTopicPartitions;

/// The first version of a subscription with owned partitions.
const OWNED: i16 = 1;
/// The first with their generation.
const GENERATION: i16 = 2;
/// The first with a rack, and the newest version of both messages. Later ones are read as far as this one goes.
const RACK: i16 = 3;

/// What a member sends with JoinGroup.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Subscription {
    pub(super) topics: BTreeSet<TopicName>,
    /// The partitions that it keeps while it joins. An eager member has none.
    pub(super) owned: Vec<TopicPartition>,
    /// The generation in which it received them, or -1.
    pub(super) generation: i32,
    pub(super) rack: Option<String>,
}

impl Subscription {
    /// `None` if the bytes are not a subscription.
    pub(super) fn decode(mut bytes: &[u8]) -> Option<Subscription> {
        let bytes = &mut bytes;
        let version = take_version(bytes)?;
        let topics = take_topics(bytes)?;
        take_user_data(bytes)?;
        let owned = if version >= OWNED { take_partitions(bytes)? } else { Vec::new() };
        let generation = if version >= GENERATION { bytes.try_get_i32().ok()? } else { -1 };
        let has_rack = version >= RACK && !bytes.starts_with(&(-1_i16).to_be_bytes());
        let rack = if has_rack { take_text(bytes)? } else { "" };
        Some(Subscription { topics, owned, generation, rack: (!rack.is_empty()).then(|| rack.to_owned()) })
    }
}

/// The topics of a subscription; `None` if it is not one.
pub(super) fn topics(mut metadata: &[u8]) -> Option<BTreeSet<TopicName>> {
    take_version(&mut metadata)?;
    take_topics(&mut metadata)
}

/// The partitions of an assignment; `None` if it is not one.
pub(super) fn partitions(mut assignment: &[u8]) -> Option<Vec<TopicPartition>> {
    take_version(&mut assignment)?;
    take_partitions(&mut assignment)
}

/// The partitions of an assignment and the assignor's user data; `None` if it is not one. No bytes at all assign nothing.
pub(super) fn decode_assignment(mut bytes: &[u8]) -> Option<(Vec<TopicPartition>, &[u8])> {
    if bytes.is_empty() {
        return Some((Vec::new(), bytes));
    }
    take_version(&mut bytes)?;
    Some((take_partitions(&mut bytes)?, take_user_data(&mut bytes)?))
}

/// An assignment of these partitions, in the version of the member's `subscription`.
pub(super) fn encode_assignment(topics: &[NamedTopicPartitions], mut subscription: &[u8]) -> Bytes {
    let count = |length: usize| i32::try_from(length).expect("a cluster has fewer than 2^31 partitions");
    let mut out = Vec::new();
    out.put_i16(take_version(&mut subscription).unwrap_or(0).min(RACK));
    out.put_i32(count(topics.len()));
    for NamedTopicPartitions { topic, partitions, .. } in topics {
        let name = topic.as_str();
        out.put_i16(i16::try_from(name.len()).expect("the name of a topic that exists is short"));
        out.put_slice(name.as_bytes());
        out.put_i32(count(partitions.len()));
        partitions.iter().for_each(|partition| out.put_i32(partition.0));
    }
    // No user data.
    out.put_i32(-1);
    out.into()
}

fn take_version(bytes: &mut &[u8]) -> Option<i16> {
    bytes.try_get_i16().ok().filter(|version| *version >= 0)
}

fn take_count(bytes: &mut &[u8]) -> Option<u32> {
    u32::try_from(bytes.try_get_i32().ok()?).ok()
}

fn take_text<'a>(bytes: &mut &'a [u8]) -> Option<&'a str> {
    let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
    std::str::from_utf8(bytes.split_off(..length)?).ok()
}

/// Null is read as empty.
fn take_user_data<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(bytes.try_get_i32().ok()?).unwrap_or(0);
    bytes.split_off(..length)
}

fn take_topics(bytes: &mut &[u8]) -> Option<BTreeSet<TopicName>> {
    (0..take_count(bytes)?).map(|_| take_text(bytes).map(TopicName::new)).collect()
}

fn take_partitions(bytes: &mut &[u8]) -> Option<Vec<TopicPartition>> {
    let mut partitions = Vec::new();
    for _ in 0..take_count(bytes)? {
        let topic = TopicName::new(take_text(bytes)?);
        for _ in 0..take_count(bytes)? {
            let partition = PartitionIndex(bytes.try_get_i32().ok()?);
            partitions.push(TopicPartition { topic: topic.clone(), partition });
        }
    }
    Some(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_topics_of_a_subscription_are_read_whatever_follows() {
        let metadata = [&[0, 1, 0, 0, 0, 2][..], &[0, 1], b"a", &[0, 2], b"bc", &[0xff; 9]].concat();
        let expected = [TopicName::new("a"), TopicName::new("bc")].into();
        assert_eq!(topics(&metadata), Some(expected));
    }

    #[test]
    fn the_partitions_of_an_assignment_are_read_whatever_follows() {
        let assignment =
            [&[0, 3, 0, 0, 0, 1][..], &[0, 1], b"a", &[0, 0, 0, 2, 0, 0, 0, 5], &[0, 0, 0, 7, 9]];
        let expected = vec![TopicPartition::new("a", 5), TopicPartition::new("a", 7)];
        assert_eq!(partitions(&assignment.concat()), Some(expected));
    }

    #[test]
    fn a_subscription_is_read_as_far_as_its_version_goes_and_only_if_it_is_complete() {
        let topics = [&[0, 0, 0, 1, 0, 1][..], b"a"].concat();
        let fields: [&[u8]; 6] =
            [&topics, &[0, 0, 0, 1, 9], &topics, &[0, 0, 0, 1, 0, 0, 0, 5], &[0, 0, 0, 7], &[0, 1, b'r']];
        for (version, count) in [(0, 2), (1, 4), (2, 5), (3, 6), (4, 6)] {
            let bytes = [vec![0, version], fields[..count].concat()].concat();
            let expected = Subscription {
                topics: [TopicName::new("a")].into(),
                owned: (version >= 1).then(|| TopicPartition::new("a", 5)).into_iter().collect(),
                generation: if version >= 2 { 7 } else { -1 },
                rack: (version >= 3).then(|| "r".to_owned()),
            };
            assert_eq!(Subscription::decode(&bytes), Some(expected));
            assert!((0..bytes.len()).all(|length| Subscription::decode(&bytes[..length]).is_none()));
        }
    }

    #[test]
    fn an_assignment_has_the_version_of_the_subscription_up_to_the_newest() {
        let assigned = [("a", 0), ("a", 2), ("b", 1)].map(|(topic, index)| TopicPartition::new(topic, index));
        let topics = [("a", &[0, 2][..]), ("b", &[1])].map(|(topic, indexes)| NamedTopicPartitions {
            topic_id: crate::id::TopicId::ZERO,
            topic: TopicName::new(topic),
            partitions: indexes.iter().copied().map(PartitionIndex).collect(),
        });
        for (subscribed, expected) in [(0, 0), (2, 2), (9, 3)] {
            let bytes = encode_assignment(&topics, &[0, subscribed]);
            assert_eq!(bytes[..2], [0, expected]);
            assert_eq!(decode_assignment(&bytes), Some((assigned.to_vec(), &[][..])));
        }
    }

    #[test]
    fn what_is_no_assignment_is_told() {
        for bytes in
            [&b""[..], &[0, 1, 0, 0, 0, 9], &[0, 1, 0, 0, 0, 1, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 1]]
        {
            assert_eq!(partitions(bytes), None);
        }
    }

    #[test]
    fn what_is_no_subscription_is_told() {
        for bytes in
            [&b""[..], &[0, 1, 0, 0, 0, 9], &[0, 0, 0xff, 0xff, 0xff, 0xff], &[0, 0, 0, 0, 0, 1, 0, 9]]
        {
            assert_eq!(topics(bytes), None);
        }
    }
}
