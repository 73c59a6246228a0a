//! The settings that `kafka-reassign-partitions` makes for `--execute --throttle`, and deletes for `--verify`.

use std::collections::BTreeSet;

use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_scenario::plan::{Altered, THROTTLED_RATES, THROTTLED_REPLICAS};

use super::alter::Changes;
use crate::evidence::operation::Throttles;

/// Throttles the replicas that partitions have `before` as leaders, those that are new `after` as followers, and all their brokers.
/// The replicas of reassignments under way stay throttled.
pub(super) fn set<'a>(
    moves: impl Iterator<Item = (&'a TopicPartition, &'a [NodeId], &'a [NodeId])>,
    rate: u64,
    throttles: &mut Throttles,
) -> Vec<Changes> {
    let lists = &mut throttles.set_on.0;
    let (mut topics, mut brokers) = (BTreeSet::<&TopicName>::new(), BTreeSet::new());
    for (name, before, after) in moves {
        topics.insert(&name.topic);
        let [leaders, followers] = lists.entry(name.topic.clone()).or_default();
        let entry = |id: &NodeId| format!("{}:{id}", name.partition);
        leaders.extend(before.iter().map(entry));
        followers.extend(after.iter().filter(|id| !before.contains(id)).map(entry));
        brokers.extend(before.iter().chain(after).copied());
    }
    throttles.users += 1;
    throttles.set_on.1.extend(&brokers);
    let of_topics = topics.into_iter().map(|topic| {
        let lists = THROTTLED_REPLICAS.into_iter().zip(&lists[topic]);
        (
            Altered::Topic(topic.clone()),
            lists
                .map(|(name, list)| {
                    (name.to_owned(), Some(Vec::from_iter(list.iter().map(String::as_str)).join(",")))
                })
                .collect(),
        )
    });
    let rates = THROTTLED_RATES.map(|name| (name.to_owned(), Some(rate.to_string())));
    of_topics.chain(brokers.into_iter().map(|id| (Altered::Broker(id), rates.to_vec()))).collect()
}

/// Reassignments share the settings, so the last one that ends deletes them.
pub(super) fn clear(throttles: &mut Throttles) -> Vec<Changes> {
    throttles.users -= 1;
    if throttles.users > 0 {
        return Vec::new();
    }
    let (topics, brokers) = std::mem::take(&mut throttles.set_on);
    let deleted = |names: [&str; 2]| names.map(|name| (name.to_owned(), None)).to_vec();
    let of_topics = topics.into_keys().map(|topic| (Altered::Topic(topic), deleted(THROTTLED_REPLICAS)));
    of_topics.chain(brokers.into_iter().map(|id| (Altered::Broker(id), deleted(THROTTLED_RATES)))).collect()
}
