//! Commits checkpoints as the offsets of the target's groups.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use tribunal_connect::Error;
use tribunal_engine::client::{ClientError, Outcome};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::OffsetToCommit;
use tribunal_engine::offset::Offset;

use crate::Checkpoint;
use crate::flow::Shared;

/// Offsets only move forward: the group may have worked in the target.
fn ahead<'c>(
    checkpoints: impl Iterator<Item = &'c Checkpoint>,
    committed: &BTreeMap<TopicPartition, Offset>,
) -> Vec<OffsetToCommit> {
    let ahead =
        checkpoints.filter(|one| committed.get(&one.partition).is_none_or(|offset| *offset < one.downstream));
    ahead.map(to_commit).collect()
}

pub(crate) fn to_commit(checkpoint: &Checkpoint) -> OffsetToCommit {
    OffsetToCommit {
        partition: checkpoint.partition.clone(),
        offset: checkpoint.downstream,
        leader_epoch: LeaderEpoch::NONE,
        metadata: Some(checkpoint.metadata.clone()),
    }
}

impl<P: Platform> Shared<P> {
    /// Needs only the target, so it goes on when the source is lost.
    pub(crate) async fn sync_groups(&self) -> Result<(), Error> {
        let Some(interval) = self.config.sync_groups else { return Ok(()) };
        loop {
            self.target.clock().sleep(interval).await;
            let _turn = self.checkpoints_turn.acquire().await;
            let groups: Vec<String> = self
                .checkpoints
                .borrow()
                .keys()
                .filter(|group| self.config.groups.accepts(group))
                .cloned()
                .collect();
            for some in groups.chunks(32) {
                for (group, synced) in
                    some.iter().zip(join_all(some.iter().map(|group| self.sync_group(group))).await)
                {
                    match synced {
                        // The coordinator refuses it while the group has members.
                        Ok(()) | Err(ClientError::Broker(ErrorCode::UnknownMemberId)) => {}
                        Err(error) => tracing::warn!(
                            "{}: cannot sync the offsets of the group {group}: {error}",
                            self.config
                        ),
                    }
                }
            }
        }
    }

    async fn sync_group(&self, group: &str) -> Result<(), ClientError> {
        let committed = self.target.admin.list_group_offsets(group).await.into_result()?;
        let committed = committed.into_iter().map(|one| (one.partition, one.offset)).collect();
        let offsets = ahead(self.checkpoints.borrow()[group].values(), &committed);
        match offsets.is_empty() {
            true => Outcome::Ok(()),
            false => self.target.admin.alter_group_offsets(group, offsets).await,
        }
        .into_result()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ask::partitions_of;

    #[test]
    fn a_group_that_is_ahead_in_the_target_is_left_alone() {
        let partitions = partitions_of(&"east.orders".into(), 4);
        let checkpoint = |partition: &TopicPartition| Checkpoint {
            group: "billing".into(),
            partition: partition.clone(),
            upstream: Offset(100),
            downstream: Offset(50),
            metadata: String::new(),
        };
        let checkpoints: Vec<Checkpoint> = partitions.iter().map(checkpoint).collect();
        let committed = partitions.iter().cloned().zip([49, 50, 51].map(Offset)).collect();
        let moved: Vec<_> = ahead(checkpoints.iter(), &committed)
            .iter()
            .map(|one| (one.partition.partition.0, one.offset.0))
            .collect();
        assert_eq!(moved, [(0, 50), (3, 50)]);
    }
}
