//! When leaders change: brokers that come, go, or want to stop (Kafka's
//! `ReplicationControlManager.generateLeaderAndIsrUpdates`). What a change then looks like is in [`super::change`].

use super::Controller;
use super::change::{ChangeBuilder, Election};
use crate::config::TopicConfig;
use crate::event::ElectionReason;
use crate::id::{NodeId, PartitionIndex};
use crate::machine::Effects;
use crate::message::KnownFeature;
use crate::metadata::{ConfigResource, MetadataRecord, PartitionChange, PartitionImage, TopicImage};
use crate::time::Now;
use crate::variant::{EligibleLeaders, LastResort};

impl Controller {
    /// The changes that follow from losing `lost` as leaders and as members of every ISR.
    pub(super) fn elections_without(&self, lost: &[NodeId]) -> Vec<MetadataRecord> {
        let acceptable = |broker| !lost.contains(&broker) && self.image.is_active(broker);
        self.changes(
            |partition| partition.isr.iter().chain(&partition.leader).any(|it| lost.contains(it)),
            |topic, index, partition| self.change(topic, index, partition, &acceptable).without(lost).build(),
        )
    }

    /// The changes that follow from `back` being alive again: it leads what nobody else may lead.
    pub(super) fn elections_with(&self, back: NodeId) -> Vec<MetadataRecord> {
        let acceptable = |broker| broker == back || self.image.is_active(broker);
        self.changes(
            |partition| partition.leader.is_none(),
            |topic, index, partition| self.change(topic, index, partition, &acceptable).build(),
        )
    }

    /// The changes that follow from `broker` having stopped without saying that its logs are whole: what it
    /// acknowledged may be gone, so it is in no ISR and eligible nowhere (KIP-966).
    pub(super) fn elections_after_unclean_stop(&self, broker: NodeId) -> Vec<MetadataRecord> {
        let acceptable = |other| other != broker && self.image.is_active(other);
        self.changes(
            |partition| partition.isr.contains(&broker) || partition.elr.contains(&broker),
            |topic, index, partition| {
                let builder = self.change(topic, index, partition, &acceptable).without(&[broker]);
                builder.stopped_uncleanly(broker).build()
            },
        )
    }

    /// Holds the unclean elections that no broker's coming or going has caused, if it is time. That needs no wakeup: while anybody
    /// could be elected, sessions are looked at. Where the longest log leads, heartbeats cause them.
    pub(super) fn maybe_elect_uncleanly(&mut self, now: Now, effects: &mut Effects) {
        if now.mono < self.unclean_at || self.settings.variant.last_resort == LastResort::LongestLog {
            return;
        }
        self.unclean_at = now.mono.after(self.settings.config.unclean_leader_election_interval());
        let acceptable = |broker| self.image.is_active(broker);
        let records = self.changes(
            |partition| partition.leader.is_none(),
            |topic, index, partition| {
                let is_allowed = topic.config(self.topic_defaults()).unclean_leader_election_enable;
                self.change(topic, index, partition, &acceptable).build().filter(|_| is_allowed)
            },
        );
        self.apply(now, &records, effects);
    }

    fn changes(
        &self,
        touched: impl Fn(&PartitionImage) -> bool,
        change: impl Fn(&TopicImage, PartitionIndex, &PartitionImage) -> Option<PartitionChange>,
    ) -> Vec<MetadataRecord> {
        let touched = self.image.partitions().filter(|(_, _, partition)| touched(partition));
        touched
            .filter_map(|(topic, index, partition)| change(topic, index, partition))
            .map(MetadataRecord::PartitionChange)
            .collect()
    }

    /// A change of a partition under the rules of its topic and of this cluster.
    pub(super) fn change<'a>(
        &self,
        topic: &TopicImage,
        index: PartitionIndex,
        partition: &'a PartitionImage,
        acceptable: &'a dyn Fn(NodeId) -> bool,
    ) -> ChangeBuilder<'a> {
        let config = topic.config(self.topic_defaults());
        let election = match config.unclean_leader_election_enable {
            true => Election::Unclean,
            false => Election::Online,
        };
        let change = ChangeBuilder::new(topic.id, index, partition, acceptable)
            .rules(config.min_insync_replicas, self.keeps_elr())
            .election(election);
        match self.settings.variant.last_resort {
            LastResort::LastKnownLeader => change,
            LastResort::LongestLog => {
                let logs = self.log_ends.of(topic.id, index, partition.leader_epoch);
                change.longest_log_leads(logs, self.coming()).old_disks(self.with_old_disks())
            }
        }
    }

    /// What topics without a setting of their own have: `server.properties`, over it the cluster's default, and over that what
    /// is set for this node. Asked for every partition that changes, and there may be thousands: so it is worked out once.
    pub(super) fn topic_defaults(&self) -> TopicConfig {
        let config = &self.settings.config;
        let resources = [ConfigResource::ClusterDefault, ConfigResource::Broker(self.settings.node)];
        let layers: Vec<_> = resources.iter().filter_map(|resource| self.image.settings(resource)).collect();
        if layers.iter().all(|layer| layer.is_empty()) {
            return config.topic_defaults;
        }
        let mut known = self.topic_defaults.borrow_mut();
        match &*known {
            Some((of, defaults)) if of.iter().eq(layers.iter().copied()) => *defaults,
            _ => {
                let defaults = config.with_dynamic(&layers).topic_defaults;
                *known = Some((layers.into_iter().cloned().collect(), defaults));
                defaults
            }
        }
    }

    pub(super) fn keeps_elr(&self) -> bool {
        let level = self.image().feature_level(KnownFeature::ELIGIBLE_LEADERS);
        level > 0 && self.settings.variant.eligible_leaders == EligibleLeaders::Kept
    }
}

/// Why a change that writes the leader of `before` does so. `unclean`: the topic allows unclean elections.
pub(super) fn reason(before: &PartitionImage, change: &PartitionChange, unclean: bool) -> ElectionReason {
    let leader = change.leader.flatten();
    // A change says nothing of what stays as it is: the leader before may not have recovered either.
    let recovers = change.recovering.unwrap_or(before.recovering);
    let is_trusted = |leader: NodeId| before.isr.contains(&leader) || before.elr.contains(&leader);
    if leader.is_some_and(|leader| change.recovering == Some(true) || recovers && !is_trusted(leader)) {
        // While somebody is eligible nobody else leads, be it the last known leader, unless the topic allows that.
        let passed_over = unclean && !before.elr.is_empty();
        let last_known =
            before.isr.is_empty() && before.last_known_elr.first() == leader.as_ref() && !passed_over;
        return if last_known { ElectionReason::LastKnownLeader } else { ElectionReason::Unclean };
    }
    if change.replicas.is_some() {
        ElectionReason::Reassigned
    } else if leader.is_some() && before.leader.is_none() {
        ElectionReason::EligibleReplicaReturned
    } else if leader.is_some() && change.isr.is_none() && before.replicas.first() == leader.as_ref() {
        ElectionReason::Preferred
    } else {
        ElectionReason::LeaderLost
    }
}
