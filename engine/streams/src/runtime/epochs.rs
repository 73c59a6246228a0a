//! The leader epochs in which changelogs were written, which are committed as the metadata of a task's offsets.
//!
//! A former leader that is cut off from the controller still answers, with an end that lacks the latest commits. The epoch keeps
//! the next owner of a task from restoring only up to there.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_engine::client::OffsetMetadata;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;

use super::topics::Topics;

/// The epochs of so many changelogs fit into the default of `offset.metadata.max.bytes`.
const CHANGELOGS_MAX: usize = 100;

/// The metadata of one offset.
#[derive(Default, Serialize, Deserialize)]
struct Stored {
    /// By the lower half of the topic id, as a topic that is created again starts with epoch 0.
    changelog_epochs: BTreeMap<u64, i32>,
}

struct Changelog {
    partition: TopicPartition,
    id: u64,
    epoch: LeaderEpoch,
}

/// The inputs and the changelogs of each task.
#[derive(Default)]
pub(super) struct Epochs(Vec<(Vec<TopicPartition>, Vec<Changelog>)>);

impl Epochs {
    /// Metadata that another program has committed says nothing about the changelogs.
    pub(super) fn new<'t>(
        tasks: impl Iterator<Item = (Vec<TopicPartition>, &'t [TopicPartition])>,
        topics: &Topics,
        committed: &OffsetMetadata,
    ) -> Epochs {
        let of_task = |(inputs, changelogs): (Vec<TopicPartition>, &[TopicPartition])| {
            let stored = inputs.iter().filter_map(|input| serde_json::from_str(committed.get(input)?).ok());
            let stored: Vec<Stored> = stored.collect();
            let changelogs = changelogs.iter().take(CHANGELOGS_MAX).filter_map(|partition| {
                let id = u64::try_from(topics.get(&partition.topic)?.id & u128::from(u64::MAX)).ok()?;
                let epoch = stored.iter().filter_map(|one| one.changelog_epochs.get(&id)).max();
                Some(Changelog { partition: partition.clone(), id, epoch: LeaderEpoch(*epoch.unwrap_or(&0)) })
            });
            let changelogs = changelogs.collect();
            (inputs, changelogs)
        };
        Epochs(tasks.map(of_task).collect())
    }

    pub(super) fn of_changelogs(&self) -> impl Iterator<Item = (&TopicPartition, LeaderEpoch)> {
        self.0.iter().flat_map(|(_, changelogs)| changelogs).map(|one| (&one.partition, one.epoch))
    }

    /// Takes over the epochs that a producer has seen. True if one of them is new.
    pub(super) fn advance(&mut self, seen: impl Fn(&TopicPartition) -> LeaderEpoch) -> bool {
        let mut has_advanced = false;
        for changelog in self.0.iter_mut().flat_map(|(_, changelogs)| changelogs) {
            let epoch = seen(&changelog.partition);
            has_advanced |= epoch > changelog.epoch;
            changelog.epoch = changelog.epoch.max(epoch);
        }
        has_advanced
    }

    /// Epoch 0 is left out, as there is no leader before it.
    pub(super) fn metadata(&self) -> OffsetMetadata {
        let mut metadata = OffsetMetadata::new();
        for (inputs, changelogs) in &self.0 {
            let later = changelogs.iter().filter(|one| one.epoch.0 > 0);
            let stored = Stored { changelog_epochs: later.map(|one| (one.id, one.epoch.0)).collect() };
            if !stored.changelog_epochs.is_empty() {
                let text = serde_json::to_string(&stored).expect("a map of numbers is valid JSON");
                metadata.extend(inputs.iter().map(|input| (input.clone(), text.clone())));
            }
        }
        metadata
    }
}

#[cfg(test)]
mod tests {
    use super::super::topics::Topic;
    use super::*;

    /// One task with two inputs, and a changelog for each id.
    fn task(ids: &[u128], committed: &OffsetMetadata) -> Epochs {
        let changelogs: Vec<_> =
            (0..ids.len()).map(|n| TopicPartition::new(&format!("log-{n}"), 0)).collect();
        let topics =
            changelogs.iter().zip(ids).map(|(it, id)| (it.topic.clone(), Topic { id: *id, partitions: 1 }));
        let inputs = vec![TopicPartition::new("left", 0), TopicPartition::new("right", 0)];
        Epochs::new([(inputs, &changelogs[..])].into_iter(), &topics.collect(), committed)
    }

    fn numbers(epochs: &Epochs) -> Vec<i32> {
        epochs.of_changelogs().map(|(_, epoch)| epoch.0).collect()
    }

    #[test]
    fn the_next_owner_has_the_latest_epochs_unless_the_topic_was_created_again() {
        let mut first = task(&[7, 8], &OffsetMetadata::new());
        assert!(first.metadata().is_empty());
        assert!(first.advance(|_| LeaderEpoch(3)));
        assert!(!first.advance(|_| LeaderEpoch(2)) && !first.advance(|_| LeaderEpoch::NONE));
        let mut committed = first.metadata();
        assert_eq!(numbers(&task(&[7, 8], &committed)), [3, 3]);
        committed.insert(TopicPartition::new("left", 0), "AgAAAZ8=".to_owned());
        assert_eq!(numbers(&task(&[7, 9], &committed)), [3, 0]);
    }

    #[test]
    fn the_metadata_of_any_task_fits_into_the_default_limit() {
        let ids: Vec<u128> = (0..500).map(|n| u128::MAX - n).collect();
        let mut epochs = task(&ids, &OffsetMetadata::new());
        epochs.advance(|_| LeaderEpoch(i32::MAX));
        let lengths: Vec<usize> = epochs.metadata().values().map(String::len).collect();
        assert!(lengths.len() == 2 && lengths.iter().all(|length| *length <= 4096), "{lengths:?}");
    }
}
