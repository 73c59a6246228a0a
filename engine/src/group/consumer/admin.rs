//! What those who look after groups ask about a group of KIP-848, and what its offsets ask.

use super::change::preferred;
use super::{ConsumerGroup, Topics};
use crate::config::GroupConfig;
use crate::error::ErrorCode;
use crate::group::record::{ConsumerRecord, Record};
use crate::group::shard::Shard;
use crate::id::TopicId;
use crate::message::{DescribedConsumerGroup, DescribedConsumerMember};

/// `member_type` of a member that speaks the consumer protocol.
const CONSUMER_MEMBER: i8 = 1;
/// `member_type` of a member that speaks the classic protocol.
const CLASSIC_MEMBER: i8 = 0;

impl Shard {
    /// What is known of a group of KIP-848.
    #[must_use]
    pub fn describe_consumer_group(&self, name: &str, topics: &dyn Topics) -> DescribedConsumerGroup {
        if name.is_empty() {
            return DescribedConsumerGroup::refused(name, ErrorCode::InvalidGroupId, None);
        }
        match self.consumer_group(name) {
            Some(group) => group.describe(name, &self.config, topics),
            None => {
                let known = self.groups.contains_key(name);
                let why = if known { "is not a consumer group" } else { "not found" };
                let why = Some(format!("Group {name} {why}."));
                DescribedConsumerGroup::refused(name, ErrorCode::GroupIdNotFound, why)
            }
        }
    }
}

impl ConsumerGroup {
    fn describe(&self, name: &str, config: &GroupConfig, topics: &dyn Topics) -> DescribedConsumerGroup {
        let named = |id: TopicId| topics.name(id);
        let mut members = Vec::with_capacity(self.members.len());
        for (id, member) in &self.members {
            let current = self.current.get(id);
            members.push(DescribedConsumerMember {
                member_id: id.clone(),
                instance_id: member.instance_id.clone(),
                rack_id: member.rack_id.clone(),
                member_epoch: current.map_or(0, |current| current.epoch),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                subscribed_topic_names: member.named().into_iter().collect(),
                subscribed_topic_regex: Some(member.pattern.clone().unwrap_or_default()),
                assignment: current.map(|current| current.assigned.named(named)).unwrap_or_default(),
                target_assignment: self.targets.get(id).map(|it| it.named(named)).unwrap_or_default(),
                member_type: if member.classic.is_some() { CLASSIC_MEMBER } else { CONSUMER_MEMBER },
            });
        }
        DescribedConsumerGroup {
            error: ErrorCode::None,
            error_message: None,
            group_id: name.to_owned(),
            state: self.state().to_owned(),
            group_epoch: self.group_epoch(),
            assignment_epoch: self.target_epoch,
            assignor: preferred(self.members.iter(), config).name().to_owned(),
            members,
            ..DescribedConsumerGroup::default()
        }
    }

    /// Whether a member is at the epoch it says: then it may commit and fetch offsets. Some commits may say an earlier one.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, or STALE_MEMBER_EPOCH if the member is at another epoch (ILLEGAL_GENERATION for a classic member).
    pub(in crate::group) fn validate_member(&self, member: &str, epoch: i32) -> Result<(), ErrorCode> {
        match self.members.get(member) {
            None => Err(ErrorCode::UnknownMemberId),
            Some(_) if self.member_epoch(member) == epoch => Ok(()),
            Some(known) if known.classic.is_some() => Err(ErrorCode::IllegalGeneration),
            Some(_) => Err(ErrorCode::StaleMemberEpoch),
        }
    }

    /// The epoch a member is at; 0 if it is none.
    pub(in crate::group) fn member_epoch(&self, member: &str) -> i32 {
        self.current.get(member).map_or(0, |current| current.epoch)
    }

    /// The records that forget the group, in the order in which Kafka can replay them.
    pub(in crate::group) fn tombstones(&self, name: &str) -> Vec<Record> {
        let mut records: Vec<_> =
            self.current.keys().map(|id| ConsumerRecord::Current(id.clone(), None)).collect();
        records.extend(self.targets.keys().map(|id| ConsumerRecord::Target(id.clone(), None)));
        records.push(ConsumerRecord::TargetEpoch(None));
        records.extend(self.members.keys().map(|id| ConsumerRecord::Member(id.clone(), None)));
        if !self.topics.is_empty() {
            records.push(ConsumerRecord::Topics(None));
        }
        records.push(ConsumerRecord::Epoch(None));
        records.into_iter().map(|record| record.of(name)).collect()
    }
}
