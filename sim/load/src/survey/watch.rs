//! Learns the load of each topic from how its offsets and its logs grow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::{join, join_all};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::message::{DescribedTransaction, MetadataTopic, OffsetSpec};
use tribunal_engine::time::Instant;

use super::read::Asker;
use super::{Survey, Topic, Transactions, say};

/// Only an open transaction shows its partitions, so they are looked at so many times.
const LOOKS: u32 = 40;
/// Until each producer has shown its partitions, there are this many times more looks, if there are few transactional ids.
const MORE_LOOKS: u32 = 7;
const FEW_IDS: usize = 100;

/// The end of a partition at one moment.
#[derive(Clone, Copy)]
struct End {
    at: Instant,
    offset: i64,
    bytes: Option<i64>,
}

/// How some partitions have grown.
#[derive(Clone, Copy, Default)]
struct Growth {
    partitions: usize,
    offsets_per_second: f64,
    /// The offsets and the bytes of those in which both have grown. Retention and compaction shrink the others.
    sized: (f64, f64),
    /// The size of their logs at the end, as far as it is known.
    bytes: Option<f64>,
}

/// What one transactional producer has done.
#[derive(Default)]
struct Writer {
    /// Transactions, if its epoch counts them (`transaction.version=2`).
    count: Option<u32>,
    is_active: bool,
    /// The most partitions of each topic that one transaction was seen to have.
    partitions: BTreeMap<TopicName, usize>,
}

async fn ends<P: Platform>(
    asker: &Asker<'_, P>,
    led: &BTreeMap<NodeId, Vec<TopicPartition>>,
) -> BTreeMap<TopicPartition, End> {
    let each = led.iter().map(|(leader, partitions)| async move {
        let questions = partitions.iter().map(|partition| (partition.clone(), OffsetSpec::Latest)).collect();
        let listed = asker.in_time(asker.admin.list_offsets(questions)).await.unwrap_or_default();
        let at = asker.platform.clock().now().mono;
        let sizes = asker.admin.describe_log_dirs(*leader, Some(partitions.clone()));
        let sizes = if listed.is_empty() { None } else { asker.ask(sizes).await };
        let logs = sizes.into_iter().flat_map(|it| it.directories).flat_map(|directory| directory.logs);
        let sizes: BTreeMap<_, _> =
            logs.filter(|log| !log.is_future).map(|log| (log.partition, log.bytes)).collect();
        listed.into_iter().filter_map(move |(partition, listed)| {
            let offset = listed.ok().filter(|it| !it.error.is_error() && it.offset.0 >= 0)?.offset.0;
            let bytes = sizes.get(&partition).copied();
            Some((partition, End { at, offset, bytes }))
        })
    });
    join_all(each).await.into_iter().flatten().collect()
}

async fn transactions<P: Platform>(asker: &Asker<'_, P>, states: &[&str]) -> Vec<DescribedTransaction> {
    let states = || states.iter().map(ToString::to_string).collect();
    let each = asker.brokers.iter().map(|id| asker.ask(asker.admin.describe_transactions_of(*id, states())));
    join_all(each).await.into_iter().flatten().flatten().collect()
}

/// Waits for `time`, and follows the transactional producers meanwhile.
async fn writers<P: Platform>(asker: &Asker<'_, P>, time: Duration) -> Vec<Writer> {
    let clock = asker.platform.clock();
    let end = clock.now().mono.after(time);
    let first: BTreeMap<_, _> =
        transactions(asker, &[]).await.into_iter().map(|it| (it.transactional_id.clone(), it)).collect();
    let mut writers: BTreeMap<String, Writer> = BTreeMap::new();
    while !first.is_empty() && clock.now().mono.after(time / LOOKS) < end {
        // A short transaction that is listed as open has ended before it is described, so a search describes all of them.
        let is_searching = first.len() <= FEW_IDS && first.keys().any(|id| !writers.contains_key(id));
        let states: &[&str] = if is_searching { &[] } else { &["Ongoing"] };
        let looks = if is_searching { LOOKS * MORE_LOOKS } else { LOOKS };
        for open in transactions(asker, states).await.into_iter().filter(|it| !it.partitions.is_empty()) {
            let writer = writers.entry(open.transactional_id).or_default();
            for topic in open.partitions.iter().map(|it| &it.topic).collect::<BTreeSet<_>>() {
                let most = writer.partitions.entry(topic.clone()).or_default();
                *most = open.partitions.iter().filter(|it| it.topic == *topic).count().max(*most);
            }
        }
        clock.sleep(time / looks).await;
    }
    clock.sleep_until(end).await;
    for last in transactions(asker, &[]).await {
        let first = first.get(&last.transactional_id).filter(|first| first.producer_id == last.producer_id);
        let epochs = first.and_then(|first| {
            u32::try_from(i32::from(last.producer_epoch) - i32::from(first.producer_epoch)).ok()
        });
        let writer = writers.entry(last.transactional_id).or_default();
        writer.count = epochs.filter(|epochs| *epochs > 0);
        writer.is_active = epochs != Some(0) || first.is_some_and(|first| first.started != last.started);
    }
    writers.into_values().filter(|writer| writer.is_active || !writer.partitions.is_empty()).collect()
}

fn growth(
    before: &BTreeMap<TopicPartition, End>,
    after: &BTreeMap<TopicPartition, End>,
) -> BTreeMap<String, Growth> {
    let mut all: BTreeMap<String, Growth> = BTreeMap::new();
    for (partition, first, last) in before.iter().filter_map(|(it, first)| Some((it, first, after.get(it)?)))
    {
        let (offsets, seconds) = ((last.offset - first.offset) as f64, last.at.since(first.at).as_secs_f64());
        // It was truncated, or its topic was created again.
        if offsets < 0.0 || seconds <= 0.0 {
            continue;
        }
        let growth = all.entry(partition.topic.to_string()).or_default();
        growth.partitions += 1;
        growth.bytes = growth
            .bytes
            .into_iter()
            .chain(last.bytes.map(|bytes| bytes as f64))
            .reduce(|sum, more| sum + more);
        growth.offsets_per_second += offsets / seconds;
        let bytes = first.bytes.zip(last.bytes).map(|(first, last)| last.saturating_sub(first));
        if let Some(bytes) = bytes.filter(|bytes| *bytes > 0 && offsets > 0.0) {
            growth.sized = (growth.sized.0 + offsets, growth.sized.1 + bytes as f64);
        }
    }
    all
}

/// A transaction marker has an offset, and a batch of this size.
const MARKER_BYTES: f64 = 78.0;

fn load(topic: &mut Topic, growth: Growth, writers: &[Writer], seconds: f64) {
    let whole = |part: f64| part * topic.partitions as f64 / growth.partitions as f64;
    let offsets = whole(growth.offsets_per_second);
    topic.bytes = growth.bytes.map(whole);
    let name = TopicName::new(&topic.name);
    let own =
        || writers.iter().filter_map(|writer| Some((writer.count, *writer.partitions.get(&name)? as f64)));
    let markers: f64 =
        own().map(|(count, partitions)| f64::from(count.unwrap_or(0)) * partitions / seconds).sum();
    // Each marker follows a record.
    let share = if offsets > 0.0 { (markers / offsets).min(0.5) } else { 0.0 };
    topic.rate = offsets * (1.0 - share);
    let (counted, bytes) = growth.sized;
    topic.record_bytes = (counted > 0.0).then(|| (bytes / counted - share * MARKER_BYTES) / (1.0 - share));
    topic.transactions = own().next().map(|_| Transactions {
        producers: u32::try_from(own().count()).unwrap_or(u32::MAX),
        per_second: own().map(|(count, _)| Some(f64::from(count?) / seconds)).sum(),
    });
}

/// Gives the topics their rates, record sizes and transactions.
pub(super) async fn rates<P: Platform>(
    asker: &Asker<'_, P>,
    described: &[MetadataTopic],
    time: Duration,
    survey: &mut Survey,
) {
    let wanted: BTreeSet<&str> =
        survey.topics.iter().map(|it| it.name.as_str()).chain([TopicName::TRANSACTION_STATE]).collect();
    let mut led: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for (name, topic) in described.iter().filter_map(|topic| Some((topic.name.as_ref()?, topic))) {
        for one in topic
            .partitions
            .iter()
            .filter(|one| wanted.contains(name.as_str()) && asker.brokers.contains(&one.leader))
        {
            led.entry(one.leader)
                .or_default()
                .push(TopicPartition { topic: name.clone(), partition: one.partition });
        }
    }
    let before = ends(asker, &led).await;
    let later = async {
        asker.platform.clock().sleep(time).await;
        ends(asker, &led).await
    };
    let (after, writers) = join(later, writers(asker, time)).await;
    let all = growth(&before, &after);
    let (mut unread, mut partial) = (Vec::new(), Vec::new());
    for topic in &mut survey.topics {
        let Some(growth) = all.get(&topic.name) else {
            unread.push(topic.name.clone());
            continue;
        };
        partial.extend((growth.partitions < topic.partitions).then(|| topic.name.clone()));
        load(topic, *growth, &writers, time.as_secs_f64());
    }
    survey.watched = Some(time);
    say(&mut survey.assumed, "no load on {}, whose offsets could not be read", unread);
    say(
        &mut survey.assumed,
        "an average load on the partitions of {} whose offsets could not be read",
        partial,
    );
    let has_transactions =
        all.get(TopicName::TRANSACTION_STATE).is_some_and(|it| it.offsets_per_second > 0.0);
    survey.assumed.extend(unseen(has_transactions, &writers));
}

/// What is assumed of transactions whose topics are not known, and why they are not.
fn unseen(has_transactions: bool, writers: &[Writer]) -> Option<String> {
    let why = if writers.iter().any(|writer| writer.partitions.is_empty()) {
        "that were too short to show their topics (try a longer --watch)"
    } else if has_transactions && writers.is_empty() {
        "whose topics are not known (DESCRIBE on transactional ids)"
    } else {
        return None;
    };
    Some(format!("records in place of the markers of transactions {why}"))
}

#[cfg(test)]
mod tests {
    use super::{Writer, unseen};

    #[test]
    fn a_permission_is_blamed_only_if_no_transactional_producer_was_described() {
        let described = [Writer { is_active: true, ..Writer::default() }];
        assert!(
            unseen(true, &described).is_some_and(|it| it.contains("--watch") && !it.contains("DESCRIBE"))
        );
        assert!(unseen(true, &[]).is_some_and(|it| it.contains("DESCRIBE")));
        assert_eq!(unseen(false, &[]), None);
    }
}
