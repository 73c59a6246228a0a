//! How far each partition is mirrored. A record counts as mirrored only if there is evidence for it.

use std::collections::BTreeMap;
use std::fmt;

use futures_util::future::join;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;

use super::evidence::Evidence;
use crate::FlowConfig;
use crate::ask::Cluster;
use crate::probe::{Next, Sample, next_records};

/// How far a partition is mirrored.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionStatus {
    /// Its name at the source.
    pub partition: TopicPartition,
    /// Its end, if that can be read.
    pub end: Option<Offset>,
    /// The first offset that is not known to be mirrored. If there is none, `doubt` says why.
    pub mirrored: Option<Offset>,
    /// How many offsets the source no longer has, without evidence that they were mirrored.
    pub missed: Option<u64>,
    /// The age of the record at `mirrored`, by its timestamp.
    pub age: Option<Duration>,
    /// Why the lag does not tell what a failover would lose.
    pub doubt: Option<Doubt>,
}

/// Why it is unknown what a failover would lose of a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "their texts say it")]
pub enum Doubt {
    SourceDenied,
    CopyDenied,
    Unreadable,
    SourceDeleted,
    SourceReplaced,
    SourceTruncated,
    SourceRewritten,
    CopyReplaced,
    CopyTruncated,
    CopyOutgrown,
    Untracked,
    BeginsLate,
    /// The lag is known anyway.
    DeletedEarly,
}

impl fmt::Display for Doubt {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Doubt::SourceDenied => "the topic cannot be read because of an ACL; allow Read on it, or add it to topics.exclude",
            Doubt::CopyDenied => "the remote topic cannot be read because of an ACL; allow Read on it",
            Doubt::Unreadable => "the partition, its copy or the mirror's offsets cannot be read",
            Doubt::SourceDeleted => "the topic was deleted, perhaps before all of it was mirrored; add it to topics.exclude, or delete the remote topic",
            Doubt::SourceReplaced => "the topic was deleted and created again",
            Doubt::SourceTruncated => "the source ends before the offset up to which it was mirrored",
            Doubt::SourceRewritten => "the source has other records than those that were mirrored",
            Doubt::CopyReplaced => "the remote topic was deleted and created again",
            Doubt::CopyTruncated => "the remote topic lacks records that it had acknowledged",
            Doubt::CopyOutgrown => "the remote topic was given more partitions than its source; delete it, and the mirror copies it again",
            Doubt::Untracked => "the mirror's offsets do not show where the records of the remote topic come from",
            Doubt::BeginsLate => "the remote topic lacks the oldest records of the source; delete it, and the mirror copies it again",
            Doubt::DeletedEarly => "the target may have deleted records that the source still has; compare their retention",
        })
    }
}

/// The offset up to which the stored position or the last offset sync says that the source is mirrored.
fn acknowledged(evidence: &Evidence) -> Result<Offset, Doubt> {
    evidence.obstacle.map_or(Ok(()), Err)?;
    let (source, remote) = evidence.source.as_ref().zip(evidence.remote.as_ref()).ok_or(Doubt::Unreadable)?;
    let last = evidence.syncs.last();
    let known = evidence.position.max(last.map(|(upstream, _)| upstream.next()));
    match known {
        _ if evidence.is_same_source == Some(false) => Err(Doubt::SourceReplaced),
        _ if remote.end == Offset::ZERO && evidence.is_same_remote != Some(true) => {
            // The copy will begin at the start of the log. What was deleted before it was mirrored stays in the lag.
            Ok(evidence.position.or(evidence.owed_from).map_or(source.start, |owed| owed.min(source.start)))
        }
        _ if evidence.is_same_remote == Some(false) => Err(Doubt::CopyReplaced),
        _ if last.is_some_and(|(_, downstream)| *downstream >= remote.end) => Err(Doubt::CopyTruncated),
        Some(known) if known > source.end => Err(Doubt::SourceTruncated),
        known => known.ok_or(Doubt::Untracked),
    }
}

/// The last record of the copy, and where its original is if only the mirror has written since the last sync, and without a gap.
fn last_pair(evidence: &Evidence) -> Option<(Offset, Offset)> {
    let (source, remote, (upstream, downstream)) =
        (evidence.source.as_ref()?, evidence.remote.as_ref()?, evidence.syncs.last()?);
    let copy = Offset(remote.end.0 - 1);
    let original = Offset(upstream.0.checked_add(copy.0 - downstream.0)?);
    (source.contains(&original) && remote.contains(&copy)).then_some((original, copy))
}

fn is_copy(original: Sample, copy: Sample) -> bool {
    (original.digest, original.timestamp) == (copy.digest, copy.timestamp)
}

/// Whether the copy reaches as far back as the source, given the first record of each.
fn reaches_back(evidence: &Evidence, first: Sample, copy: Next) -> Result<(), Doubt> {
    let start = evidence.remote.as_ref().map_or(Offset::ZERO, |remote| remote.start);
    let lacks = Err(if start == Offset::ZERO { Doubt::BeginsLate } else { Doubt::DeletedEarly });
    let Next::Record(copy) = copy else { return lacks };
    let has_sync =
        |test: &dyn Fn(Offset, Offset) -> bool| evidence.syncs.iter().any(|sync| test(sync.0, sync.1));
    match () {
        () if has_sync(&|upstream, downstream| upstream > first.offset && downstream <= start) => lacks,
        () if is_copy(first, copy) => Ok(()),
        () if first.digest != copy.digest && evidence.syncs.contains(&(first.offset, copy.offset)) => {
            Err(Doubt::CopyReplaced)
        }
        () if has_sync(&|upstream, downstream| upstream <= first.offset && downstream >= start) => Ok(()),
        // Retention or compaction has come further in one of the logs, and the syncs of that time are compacted.
        () if start == Offset::ZERO && evidence.is_same_remote == Some(true) => Ok(()),
        () if copy.timestamp < first.timestamp => Ok(()),
        () if start == Offset::ZERO => Err(Doubt::Untracked),
        () => lacks,
    }
}

pub(super) async fn judge<P: Platform>(
    config: &FlowConfig,
    source: &Cluster<P>,
    target: &Cluster<P>,
    evidence: &BTreeMap<TopicPartition, Evidence>,
) -> Vec<PartitionStatus> {
    // Reads the first record from each pair of offsets on, in the source and in its copy.
    let read_pairs = async |pairs: BTreeMap<&TopicPartition, (Offset, Offset)>| {
        let remote = |partition| config.policy.remote_partition(&config.source, partition);
        let here = pairs.iter().map(|(partition, pair)| ((*partition).clone(), pair.0)).collect();
        let there = pairs.iter().map(|(partition, pair)| (remote(partition), pair.1)).collect();
        let (here, there) =
            join(next_records(source, &config.consumer, here), next_records(target, &config.consumer, there))
                .await;
        let both = |partition: &&TopicPartition| {
            (
                (*partition).clone(),
                (
                    here.get(*partition).copied(),
                    there.get(&config.policy.remote_partition(&config.source, partition)).copied(),
                ),
            )
        };
        pairs.keys().map(both).collect::<BTreeMap<_, _>>()
    };
    let mut mirrored: BTreeMap<_, _> =
        evidence.iter().map(|(partition, own)| (partition.clone(), acknowledged(own))).collect();
    let marks = evidence.iter().filter(|(partition, _)| mirrored[*partition].is_ok());
    let marks = marks.filter_map(|(partition, own)| Some((partition.clone(), own.last?.0))).collect();
    for (partition, next) in next_records(source, &config.consumer, marks).await {
        if matches!((next, evidence[&partition].last), (Next::Record(record), Some(mark)) if record.replaces(mark))
        {
            mirrored.insert(partition, Err(Doubt::SourceRewritten));
        }
    }
    let lasts = evidence.iter().filter_map(|(partition, own)| {
        Some((
            partition,
            last_pair(own)
                .filter(|(original, _)| mirrored[partition].is_ok_and(|known| known <= *original))?,
        ))
    });
    for (partition, pair) in read_pairs(lasts.collect()).await {
        if let (Some(Next::Record(original)), Some(Next::Record(copy))) = pair
            && is_copy(original, copy)
        {
            mirrored.insert(partition, Ok(original.offset.next()));
        }
    }
    let starts = evidence.iter().filter(|_| !config.starts_at_end).filter_map(|(partition, own)| {
        let pair = (own.source.as_ref()?.start, own.remote.as_ref()?.start);
        mirrored[partition].is_ok_and(|known| known > pair.0).then_some((partition, pair))
    });
    let mut deleted = Vec::new();
    for (partition, pair) in read_pairs(starts.collect()).await {
        let doubt = match pair {
            (Some(Next::End(_)), _) => None,
            (Some(Next::Record(first)), _)
                if mirrored[&partition].is_ok_and(|known| known <= first.offset) =>
            {
                None
            }
            (Some(Next::Record(first)), Some(copy)) => reaches_back(&evidence[&partition], first, copy).err(),
            _ => Some(Doubt::Unreadable),
        };
        match doubt {
            Some(Doubt::DeletedEarly) => deleted.push(partition),
            Some(doubt) => _ = mirrored.insert(partition, Err(doubt)),
            None => {}
        }
    }
    let behind = evidence.iter().filter_map(|(partition, own)| {
        Some((
            partition.clone(),
            mirrored[partition]
                .ok()
                .filter(|known| own.source.as_ref().is_some_and(|log| log.contains(known)))?,
        ))
    });
    // If only markers and aborted records follow, the target lacks nothing.
    let (next, now) =
        (next_records(source, &config.consumer, behind.collect()).await, source.clock().now().wall);
    let status = |(partition, known): (TopicPartition, Result<Offset, Doubt>)| {
        let own = &evidence[&partition];
        let end = own.source.as_ref().map(|log| log.end);
        let deleted_since = known.ok().zip(own.source.as_ref()).map(|(known, log)| log.start.since(known));
        let (offset, timestamp) = match next.get(&partition) {
            Some(Next::Record(record)) => (Some(record.offset), Some(record.timestamp)),
            Some(Next::End(offset)) => (Some(*offset), None),
            None => (known.ok(), None),
        };
        let age = timestamp
            .filter(|timestamp| offset < end && timestamp.0 >= 0)
            .map(|timestamp| now.0.saturating_sub(timestamp.0));
        PartitionStatus {
            end,
            mirrored: offset.min(end),
            missed: deleted_since.map(|count| own.missed.saturating_add(count.try_into().unwrap_or(0))),
            age: age.map(|age| Duration::from_millis(age.try_into().unwrap_or(0))),
            doubt: known.err().or(deleted.binary_search(&partition).ok().map(|_| Doubt::DeletedEarly)),
            partition,
        }
    };
    mirrored.into_iter().map(status).collect()
}

#[cfg(test)]
mod tests {
    use tribunal_engine::time::Timestamp;

    use super::*;

    /// Ten records, of which eight were mirrored at the last offset flush.
    fn usual() -> Evidence {
        Evidence {
            source: Some(Offset(0)..Offset(10)),
            remote: Some(Offset(0)..Offset(9)),
            syncs: vec![(Offset(0), Offset(0)), (Offset(5), Offset(5))],
            position: Some(Offset(8)),
            is_same_source: Some(true),
            is_same_remote: Some(true),
            ..Evidence::default()
        }
    }

    #[test]
    fn a_position_counts_only_while_both_logs_agree_with_it() {
        for (evidence, expected) in [
            (usual(), Ok(8)),
            (Evidence { source: Some(Offset(10)..Offset(10)), ..usual() }, Ok(8)),
            (Evidence { remote: Some(Offset(0)..Offset(0)), is_same_remote: None, ..usual() }, Ok(0)),
            (Evidence { source: None, ..usual() }, Err(Doubt::Unreadable)),
            (Evidence { obstacle: Some(Doubt::SourceDenied), ..usual() }, Err(Doubt::SourceDenied)),
            (Evidence { is_same_source: Some(false), ..usual() }, Err(Doubt::SourceReplaced)),
            (
                Evidence { is_same_source: Some(false), remote: Some(Offset(0)..Offset(0)), ..usual() },
                Err(Doubt::SourceReplaced),
            ),
            (Evidence { is_same_remote: Some(false), ..usual() }, Err(Doubt::CopyReplaced)),
            (Evidence { remote: Some(Offset(0)..Offset(5)), ..usual() }, Err(Doubt::CopyTruncated)),
            (Evidence { source: Some(Offset(0)..Offset(7)), ..usual() }, Err(Doubt::SourceTruncated)),
            (Evidence { position: None, syncs: Vec::new(), ..usual() }, Err(Doubt::Untracked)),
        ] {
            assert_eq!(acknowledged(&evidence), expected.map(Offset), "{evidence:?}");
        }
    }

    #[test]
    fn without_a_copy_only_what_was_deleted_before_the_flow_or_after_it_was_mirrored_is_no_lag() {
        for (position, owed_from, expected) in
            [(None, None, 60), (None, Some(0), 0), (Some(10), Some(0), 10), (Some(80), Some(0), 60)]
        {
            let evidence = Evidence {
                source: Some(Offset(60)..Offset(100)),
                remote: Some(Offset(0)..Offset(0)),
                position: position.map(Offset),
                owed_from: owed_from.map(Offset),
                ..Evidence::default()
            };
            assert_eq!(acknowledged(&evidence), Ok(Offset(expected)), "{evidence:?}");
        }
    }

    #[test]
    fn a_copy_that_begins_after_its_source_is_noticed() {
        let at = |offset: i64, record: i64| Sample {
            offset: Offset(offset),
            timestamp: Timestamp(record),
            digest: record as u32,
            leader_epoch: tribunal_engine::epoch::LeaderEpoch::NONE,
        };
        let with = |start: i64, syncs: &[(i64, i64)], first: Sample, copy: Sample| {
            let syncs = syncs.iter().map(|sync| (Offset(sync.0), Offset(sync.1))).collect();
            reaches_back(
                &Evidence { remote: Some(Offset(start)..Offset(9)), syncs, ..usual() },
                first,
                Next::Record(copy),
            )
        };
        assert_eq!(with(0, &[(0, 0)], at(0, 0), at(0, 0)), Ok(()));
        assert_eq!(with(0, &[(7, 0)], at(0, 0), at(0, 7)), Err(Doubt::BeginsLate));
        assert_eq!(with(0, &[(0, 0)], at(0, 0), at(0, 7)), Err(Doubt::CopyReplaced));
        assert_eq!(with(4, &[(8, 8)], at(2, 2), at(4, 4)), Err(Doubt::DeletedEarly));
        assert_eq!(with(2, &[(8, 8)], at(4, 4), at(2, 2)), Ok(()));
    }
}
