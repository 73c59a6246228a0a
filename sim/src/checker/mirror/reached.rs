//! How far a group had come in its own site.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use crate::evidence::history::History;

/// In one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Reached {
    /// The offset after the last record that it processed.
    pub(crate) processed: Offset,
    /// The same, or a later offset that it committed or was reset to. What it left out before that is not the mirror's doing.
    pub(crate) passed: Offset,
}

pub(crate) fn reached<'h>(
    history: &'h History,
    group: &str,
    until: Instant,
) -> BTreeMap<&'h TopicPartition, Reached> {
    let mut all: BTreeMap<&TopicPartition, Reached> = BTreeMap::new();
    for life in history.members.iter().filter(|life| life.group == group) {
        let processed = life
            .deliveries
            .iter()
            .filter_map(|one| Some((one.processed?, one.partition, one.offset.next(), true)));
        let commits = life.commits.iter().map(|commit| (commit.sent, commit.partition, commit.offset, false));
        let resets = life.resets.iter().map(|reset| (reset.at, reset.partition, reset.to, false));
        for (_, index, offset, is_processed) in
            processed.chain(commits).chain(resets).filter(|(at, ..)| *at <= until)
        {
            let Some(own) = life.partition(index).map(|partition| all.entry(partition).or_default()) else {
                continue;
            };
            own.passed = own.passed.max(offset);
            if is_processed {
                own.processed = own.processed.max(offset);
            }
        }
    }
    all
}
