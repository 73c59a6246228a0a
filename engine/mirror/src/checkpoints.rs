//! Writes the offset syncs, reads them back, and turns the commits of the source's groups into checkpoints.

use std::collections::BTreeMap;

use futures_util::future::{join, join_all};
use tribunal_connect::Error;
use tribunal_engine::client::{ConsumedRecord, Producer};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::variant::MirrorBug;

use crate::ask::{Cluster, POLL, decoded, own_record, partitions_of};
use crate::flow::Shared;
use crate::translation::is_news;
use crate::{Checkpoint, FlowConfig, OffsetSync};

/// The last checkpoint of each group and remote partition.
pub(crate) type Checkpoints = BTreeMap<String, BTreeMap<TopicPartition, Checkpoint>>;

pub(crate) fn remember(checkpoints: &mut Checkpoints, checkpoint: Checkpoint) {
    checkpoints.entry(checkpoint.group.clone()).or_default().insert(checkpoint.partition.clone(), checkpoint);
}

/// Takes a record of the checkpoints topic.
pub(crate) fn take(checkpoints: &mut Checkpoints, record: &ConsumedRecord) {
    decoded(record, Checkpoint::decode).into_iter().for_each(|one| remember(checkpoints, one));
}

/// Those that the target has stored. Their topic must exist.
pub(crate) async fn stored<P: Platform>(config: &FlowConfig, target: &Cluster<P>) -> Checkpoints {
    let mut all = Checkpoints::new();
    target.read(partitions_of(&config.checkpoints_topic(), 1), |record| take(&mut all, record)).await;
    all
}

/// The consumer groups of the source that the flow is about.
pub(crate) async fn groups<P: Platform>(config: &FlowConfig, source: &Cluster<P>) -> Vec<String> {
    let listed = source.ask(async || source.admin.list_groups().await).await.into_iter();
    let consumers = listed.filter(|group| matches!(group.protocol_type.as_str(), "" | "consumer"));
    consumers.map(|group| group.group_id).filter(|group| config.groups.accepts(group)).collect()
}

impl<P: Platform> Shared<P> {
    pub(crate) fn syncs_cluster(&self) -> &Cluster<P> {
        if self.config.syncs_at_target { &self.target } else { &self.source }
    }

    pub(crate) async fn create_checkpoints_topic(&self) -> Result<(), Error> {
        self.target.create(&self.config.new_checkpoints_topic(), "checkpoints.topic.replication.factor").await
    }

    pub(crate) async fn create_syncs_topic(&self) -> Result<(), Error> {
        self.syncs_cluster()
            .create(&self.config.new_syncs_topic(), "offset-syncs.topic.replication.factor")
            .await
    }

    /// The target has acknowledged the record at `upstream`; with `acks=0` it does not say where.
    pub(crate) fn acknowledged(
        &self,
        partition: &TopicPartition,
        upstream: Offset,
        downstream: Option<Offset>,
    ) {
        self.observer.acknowledged(partition, upstream, downstream);
        if downstream.is_some_and(|downstream| self.syncs.borrow_mut().note(partition, upstream, downstream))
        {
            self.syncs_due.notify_one();
        }
    }

    pub(crate) fn flush_syncs(&self) {
        self.syncs.borrow_mut().flush();
        self.syncs_due.notify_one();
    }

    pub(crate) fn syncs_producer(&self) -> Option<Producer<P>> {
        self.config.emits_syncs.then(|| self.syncs_cluster().producer("mirror-offset-syncs"))
    }

    pub(crate) async fn write_syncs(&self, producer: Option<&Producer<P>>) -> Result<(), Error> {
        let Some(producer) = producer else { return Ok(()) };
        self.create_syncs_topic().await?;
        loop {
            self.syncs_due.notified().await;
            while !self.write_due_syncs(producer).await {
                self.source.clock().sleep(POLL).await;
            }
        }
    }

    /// Returns whether all of them are written.
    pub(crate) async fn write_due_syncs(&self, producer: &Producer<P>) -> bool {
        let (topic, due) = (self.config.syncs_topic(), self.syncs.borrow_mut().take_due());
        let outcomes =
            join_all(due.iter().map(|sync| producer.send(own_record(&topic, sync.encode())))).await;
        for (sync, _) in due.into_iter().zip(&outcomes).rev().filter(|(_, outcome)| outcome.error().is_some())
        {
            self.syncs.borrow_mut().retry(sync);
        }
        let error = outcomes.iter().find_map(|outcome| outcome.error());
        error.inspect(|error| tracing::warn!("{}: cannot write to {topic}: {error}", self.config)).is_none()
    }

    pub(crate) async fn emit_checkpoints(&self) -> Result<(), Error> {
        let Some(interval) = self.config.checkpoints else { return Ok(()) };
        self.create_checkpoints_topic().await?;
        // The earlier ones come first, so that none goes back (KAFKA-15905), and so that a lost source does not hold up their sync.
        if self.bug != MirrorBug::RestartForgetsTranslation {
            let _turn = self.checkpoints_turn.acquire().await;
            self.checkpoints.replace(stored(&self.config, &self.target).await);
        }
        self.create_syncs_topic().await?;
        let take = |record: &ConsumedRecord| {
            decoded(record, OffsetSync::decode)
                .into_iter()
                .for_each(|sync| self.translator.borrow_mut().take(sync));
        };
        // All syncs are read before the first translation (KAFKA-13659).
        let consumer = self.syncs_cluster().read(partitions_of(&self.config.syncs_topic(), 1), take).await;
        let follow = async {
            loop {
                consumer.poll(POLL).await.iter().for_each(take);
                self.syncs_cluster().hear(&consumer);
            }
        };
        let emit = async {
            let (producer, mut known) =
                (self.target.producer("mirror-checkpoints"), groups(&self.config, &self.source).await);
            let (mut listed, mut next) = (self.now(), self.now().after(interval));
            loop {
                self.source.clock().sleep(next.since(self.now())).await;
                next = self.now().after(interval);
                if self.config.refresh_groups.is_some_and(|interval| self.now().since(listed) >= interval) {
                    (known, listed) = (groups(&self.config, &self.source).await, self.now());
                }
                for some in known.chunks(32) {
                    join_all(some.iter().map(|group| self.checkpoint(group, &producer))).await;
                }
            }
        };
        join(follow, emit).await.0
    }

    async fn checkpoint(&self, group: &str, producer: &Producer<P>) {
        let config = &self.config;
        let committed = self.source.admin.list_group_offsets(group).await.into_result();
        let committed = committed.inspect_err(|error| {
            tracing::warn!("{config}: cannot read the offsets of the group {group}: {error}");
        });
        // A checkpoint that is still on its way must not outlive the reset for a new copy.
        let _turn = match config.predicts_mirrormaker {
            true => None,
            false => Some(self.checkpoints_turn.acquire().await),
        };
        let translated = committed.into_iter().flatten().filter_map(|committed| {
            self.replays
                .borrow()
                .get(&committed.partition)
                .filter(|replay| replay.allows(committed.offset))?;
            Some(Checkpoint {
                group: group.to_owned(),
                downstream: self.translator.borrow().translate(&committed.partition, committed.offset)?,
                partition: config.policy.remote_partition(&config.source, &committed.partition),
                upstream: committed.offset,
                metadata: committed.metadata.unwrap_or_default(),
            })
        });
        let is_new = |one: &Checkpoint| {
            is_news(one, self.checkpoints.borrow().get(group).and_then(|own| own.get(&one.partition)))
        };
        let (news, topic): (Vec<Checkpoint>, _) =
            (translated.filter(is_new).collect(), config.checkpoints_topic());
        let outcomes =
            join_all(news.iter().map(|checkpoint| producer.send(own_record(&topic, checkpoint.encode()))))
                .await;
        for (checkpoint, outcome) in news.into_iter().zip(outcomes) {
            match outcome.error() {
                Some(error) => tracing::warn!("{config}: cannot write to {topic}: {error}"),
                None => remember(&mut self.checkpoints.borrow_mut(), checkpoint),
            }
        }
    }
}
