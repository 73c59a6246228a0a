//! Resets what was stored about a topic that was deleted. Its offsets would skip records of the new copy.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_connect::Error;
use tribunal_engine::driver::Platform;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;

use crate::ask::own_record;
use crate::checkpoints::{remember, stored};
use crate::flow::Shared;
use crate::groups::to_commit;
use crate::{Checkpoint, OffsetSync};

impl<P: Platform> Shared<P> {
    /// These partitions, or their copies, are no longer the ones that their offset syncs are about.
    pub(crate) async fn reset_syncs(&self, partitions: &BTreeSet<TopicPartition>) -> Result<(), Error> {
        let config = &self.config;
        let resets: Vec<OffsetSync> = partitions.iter().cloned().map(OffsetSync::reset).collect();
        for reset in &resets {
            self.replays.borrow_mut().remove(&reset.partition);
            self.syncs.borrow_mut().forget(&reset.partition);
            self.translator.borrow_mut().take(reset.clone());
        }
        if let Some(producer) = self.syncs_producer() {
            self.create_syncs_topic().await?;
            let records: Vec<_> =
                resets.iter().map(|sync| own_record(&config.syncs_topic(), sync.encode())).collect();
            self.syncs_cluster().write(&producer, &records).await;
        }
        Ok(())
    }

    /// The copies of these partitions are gone.
    pub(crate) async fn begin_new_copy(&self, partitions: &[TopicPartition]) -> Result<(), Error> {
        let config = &self.config;
        for topic in partitions.iter().map(|partition| &partition.topic).collect::<BTreeSet<_>>() {
            tracing::warn!(
                "{config}: {} in {} no longer has what was mirrored, because it was deleted or truncated; copying {topic} again from its beginning",
                config.remote(topic),
                config.target
            );
        }
        // The whole target may have been replaced.
        if let Some(topic) = config.new_offsets_topic() {
            self.target.create(topic, "offset.storage.replication.factor").await?;
            self.restore_inventory().await?;
        }
        if config.checkpoints.is_some() {
            self.create_checkpoints_topic().await?;
            let remotes =
                partitions.iter().map(|partition| config.policy.remote_partition(&config.source, partition));
            self.reset_checkpoints(&remotes.collect()).await;
        }
        Ok(())
    }

    async fn reset_checkpoints(&self, remotes: &BTreeSet<TopicPartition>) {
        let (config, target) = (&self.config, &self.target);
        let _turn = self.checkpoints_turn.acquire().await;
        let mut resets = Vec::new();
        // The target may have lost checkpoints that this process still has, and has synced.
        let mut all = BTreeMap::<String, Vec<Checkpoint>>::new();
        let stored = stored(config, target).await;
        for (group, own) in stored.into_iter().chain(self.checkpoints.borrow().clone()) {
            all.entry(group)
                .or_default()
                .extend(own.into_values().filter(|old| remotes.contains(&old.partition)));
        }
        for (group, mut own) in all {
            own.sort_by_key(|old| (old.partition.clone(), old.downstream));
            own.dedup();
            let reset = |old: &Checkpoint| Checkpoint {
                upstream: Offset::ZERO,
                downstream: Offset::ZERO,
                ..old.clone()
            };
            resets.extend(own.iter().map(reset));
            if own.is_empty() || config.sync_groups.is_none() {
                continue;
            }
            // Kafka deletes a group's offsets with their topic, but an old checkpoint may have been synced since.
            let committed = target.ask(async || target.admin.list_group_offsets(&group).await).await;
            let committed: BTreeMap<_, _> =
                committed.into_iter().map(|one| (one.partition, one.offset)).collect();
            let synced = own.iter().filter(|old| committed.get(&old.partition) == Some(&old.downstream));
            let offsets: Vec<_> = synced.map(|old| to_commit(&reset(old))).collect();
            if !offsets.is_empty()
                && let Some(error) = target.admin.alter_group_offsets(&group, offsets).await.error()
            {
                tracing::error!(
                    "{config}: cannot reset the offsets of the group {group} in {}: {error}. Reset them to the start of the new copy",
                    config.target
                );
            }
        }
        let records: Vec<_> =
            resets.iter().map(|reset| own_record(&config.checkpoints_topic(), reset.encode())).collect();
        target.write(&target.producer("mirror-checkpoints"), &records).await;
        resets.into_iter().for_each(|reset| remember(&mut self.checkpoints.borrow_mut(), reset));
    }
}
