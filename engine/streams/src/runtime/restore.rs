//! Brings the stores of an assignment up to the ends of their changelogs.

use std::collections::BTreeMap;

use tribunal_engine::client::{Admin, Consumer, ConsumerEvent};
use tribunal_engine::driver::Platform;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::OffsetSpec;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;

use super::active::Tasks;
use super::topics::Topics;
use super::writer::done;
use super::{Application, Failure};
use crate::store::Checkpoint;
use crate::{Error, RawRecord};

/// The member has to poll its group between two polls for changelog records.
const POLL: Duration = Duration::from_millis(100);

pub(super) struct Restoration {
    /// The changelogs that are not restored yet, and their ends.
    ends: BTreeMap<TopicPartition, i64>,
    /// The records that were applied.
    pub(super) records: u64,
}

pub(super) fn checkpoint(topics: &Topics, changelog: &TopicPartition, offset: i64) -> Checkpoint {
    Checkpoint { topic: topics.get(&changelog.topic).map_or(0, |topic| topic.id), offset }
}

impl Restoration {
    /// Call it once the committed offsets are stable, so that the ends include all that was committed with them.
    pub(super) async fn begin<P: Platform>(
        admin: &Admin<P>,
        restorer: &Consumer<P>,
        topics: &Topics,
        tasks: &mut Tasks,
    ) -> Result<Restoration, Failure> {
        // The high watermark, not the last stable offset: committed records can follow a transaction that a crash has left open.
        let questions: Vec<_> =
            tasks.stores().map(|(changelog, _)| (changelog.clone(), OffsetSpec::Latest)).collect();
        let mut listed =
            if questions.is_empty() { BTreeMap::new() } else { admin.list_offsets(questions).await };
        let (mut ends, mut starts) = (BTreeMap::new(), Vec::new());
        for (changelog, store) in tasks.stores() {
            let Some(outcome) = listed.remove(changelog) else {
                return Err(Failure::Passing(Error::Topics(format!(
                    "the cluster has not told the end of {changelog}"
                ))));
            };
            let end = done("find the end of a changelog", outcome)?.offset.0;
            let is_usable =
                |own: &Checkpoint| *own == checkpoint(topics, changelog, own.offset) && own.offset <= end;
            let start = store.checkpoint()?.filter(is_usable).map(|own| own.offset);
            if start.is_none() {
                store.clear()?;
            }
            if start.unwrap_or(0) < end {
                ends.insert(changelog.clone(), end);
                starts.push((changelog.clone(), start));
            }
        }
        restorer.assign(Vec::new());
        restorer.assign(ends.keys().cloned().collect());
        for (changelog, start) in starts {
            start.into_iter().for_each(|start| _ = restorer.seek(&changelog, Offset(start)));
        }
        Ok(Restoration { ends, records: 0 })
    }

    pub(super) fn is_complete(&self) -> bool {
        self.ends.is_empty()
    }

    /// Applies what one poll gives.
    pub(super) async fn advance<P: Platform>(
        &mut self,
        application: &Application,
        restorer: &Consumer<P>,
        topics: &Topics,
        tasks: &mut Tasks,
    ) -> Result<(), Failure> {
        let mut read: BTreeMap<TopicPartition, Vec<RawRecord>> = BTreeMap::new();
        for record in restorer.poll(POLL).await {
            let raw = RawRecord {
                key: record.key,
                value: record.value,
                timestamp: record.timestamp.0,
                headers: Vec::new(),
            };
            read.entry(record.partition).or_default().push(raw);
        }
        for event in restorer.take_events() {
            match event {
                ConsumerEvent::Truncated { partition, .. }
                | ConsumerEvent::Reset { partition, from: Some(_), .. } => {
                    tasks
                        .stores()
                        .filter(|(changelog, _)| **changelog == partition)
                        .try_for_each(|(_, store)| store.clear())?;
                    return Err(Failure::Passing(Error::Topics(format!(
                        "the changelog {partition} has lost records that were restored"
                    ))));
                }
                ConsumerEvent::TopicDenied { topic } => return Err(super::topics::denied(&topic).into()),
                ConsumerEvent::FetchFailed { partition, error } => {
                    application.fetch_failed(partition, error)?;
                }
                _ => {}
            }
        }
        let unfinished = self.ends.len();
        for (changelog, store) in tasks.stores() {
            // The position also moves over transaction markers and aborted records.
            let Some((end, position)) = self.ends.get(changelog).zip(restorer.position(changelog)) else {
                continue;
            };
            let (records, is_complete) =
                (read.remove(changelog).unwrap_or_default(), position.offset.0 >= *end);
            if is_complete || !records.is_empty() {
                records.iter().try_for_each(|record| store.restore(record))?;
                store.commit(Some(checkpoint(topics, changelog, position.offset.0)))?;
                self.records += records.len() as u64;
            }
            if is_complete {
                self.ends.remove(changelog);
            }
        }
        if self.ends.len() < unfinished {
            restorer.assign(self.ends.keys().cloned().collect());
        }
        Ok(())
    }
}
