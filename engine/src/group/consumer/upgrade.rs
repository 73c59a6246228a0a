//! Converting a classic group with members into a KIP-848 group, when its first KIP-848 member joins.
//!
//! The generation becomes the group epoch and every member's epoch. What a member may own becomes its current and its target
//! assignment. These records and those of the joining member form one batch.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::identity::Refusal;
use super::{Assignment, ClassicMetadata, ConsumerGroup, ConsumerMember, CurrentAssignment, Timers, Topics};
use crate::error::ErrorCode;
use crate::event::Event;
use crate::group::classic::{CONSUMER, ClassicGroup, ConvertedMember, GroupState};
use crate::group::record::{ConsumerRecord, Record};
use crate::group::shard::Shard;
use crate::group::subscription::{Subscription, decode_assignment};
use crate::id::{PartitionIndex, TopicName};
use crate::time::Now;

/// The group that a joining member finds, and what must be written before the member's own records.
#[derive(Default)]
pub(super) struct NewGroup {
    pub(super) group: ConsumerGroup,
    pub(super) records: Vec<Record>,
    pub(super) notes: Vec<Event>,
    /// The sessions of the classic members, if a group is converted.
    pub(super) timers: Option<Timers>,
    /// The classic group had not finished rebalancing, so its assignment cannot stand.
    pub(super) must_rebalance: bool,
}

/// A classic member with its messages decoded.
struct Decoded {
    member: ConvertedMember,
    subscription: Subscription,
    owns: Assignment,
}

impl Shard {
    /// The KIP-848 group that a classic group becomes.
    ///
    /// # Errors
    /// GROUP_ID_NOT_FOUND if it cannot be converted.
    pub(super) fn upgrade(
        &self,
        now: Now,
        name: &str,
        classic: &ClassicGroup,
        topics: &dyn Topics,
    ) -> Result<NewGroup, Refusal> {
        let mut members = self.convertible_members(classic, topics).map_err(|why| {
            (
                ErrorCode::GroupIdNotFound,
                format!("Classic group {name} cannot become a consumer group: {why}."),
            )
        })?;
        let is_revoking = add_claims(&mut members, topics);
        let epoch = classic.generation();
        let mut notes = classic.unreported();
        notes.push(Event::GroupConverted { group: name.to_owned(), epoch, classic: false });
        let mut timers = Timers::default();
        for Decoded { member: ConvertedMember { metadata, .. }, owns, .. } in &members {
            timers.keep_session(&metadata.member_id, now.mono.after(metadata.session_timeout));
            notes.push(Event::GroupMemberOwns {
                group: name.to_owned(),
                member: metadata.member_id.clone(),
                epoch,
                partitions: owns.told(|id| topics.name(id)),
                revoking: Vec::new(),
            });
        }
        let mut group = ConsumerGroup::default();
        let mut records = vec![Record::Group { group: name.to_owned(), value: None }];
        for record in records_of(&members, epoch, topics) {
            group.replay(&record, self.variant.epoch_on_reassign);
            records.push(record.of(name));
        }
        let is_complete = group.topics.values().all(|topic| {
            (0..topic.partitions).all(|index| group.is_owned((topic.id, PartitionIndex(index))))
        });
        let must_rebalance = classic.state() != GroupState::Stable || is_revoking || !is_complete;
        Ok(NewGroup { group, records, notes, timers: Some(timers), must_rebalance })
    }

    /// The members of a classic group, each owning its assignment; or why the group must stay as it is.
    fn convertible_members(
        &self,
        classic: &ClassicGroup,
        topics: &dyn Topics,
    ) -> Result<Vec<Decoded>, &'static str> {
        const MALFORMED: &str = "a subscription or an assignment is malformed";
        if !self.config.consumer_migration_policy.allows_upgrade() {
            return Err("group.consumer.migration.policy does not allow it");
        }
        if classic.protocol_type() != Some(CONSUMER) {
            return Err("its members are not consumers");
        }
        if classic.member_ids().count() > self.config.consumer_max_size {
            return Err("it has more members than group.consumer.max.size");
        }
        let mut taken = Assignment::default();
        let decode = |member: ConvertedMember| {
            let subscription = Subscription::decode(&member.metadata.subscription).ok_or(MALFORMED)?;
            let (assigned, user_data) = decode_assignment(&member.metadata.assignment).ok_or(MALFORMED)?;
            if !user_data.is_empty() {
                return Err("its assignor sends user data, which would be lost");
            }
            // A faulty leader may have assigned a partition twice.
            let owns =
                Assignment::of_names(&assigned, topics).iter().filter(|place| taken.insert(*place)).collect();
            Ok(Decoded { member, subscription, owns })
        };
        classic.members_to_convert().into_iter().map(decode).collect()
    }
}

/// Gives unassigned partitions to the members that owned them when they last joined. During a rebalance, a cooperative member
/// still consumes partitions that are in no assignment. Returns whether there were any.
fn add_claims(members: &mut [Decoded], topics: &dyn Topics) -> bool {
    let mut taken: Assignment = members.iter().flat_map(|member| member.owns.iter()).collect();
    let assigned = taken.len();
    let mut newest_first: Vec<&mut Decoded> = members.iter_mut().collect();
    newest_first.sort_by_key(|member| Reverse(member.subscription.generation));
    for member in newest_first {
        for place in Assignment::of_names(&member.subscription.owned, topics).iter() {
            if taken.insert(place) {
                member.owns.insert(place);
            }
        }
    }
    taken.len() > assigned
}

/// The records of a stable group of these members, in the order in which Kafka can replay them.
fn records_of(members: &[Decoded], epoch: i32, topics: &dyn Topics) -> Vec<ConsumerRecord> {
    let id = |one: &Decoded| one.member.metadata.member_id.clone();
    let subscribed: BTreeSet<&TopicName> = members.iter().flat_map(|one| &one.subscription.topics).collect();
    let known: BTreeMap<_, _> =
        subscribed.into_iter().filter_map(|name| Some((name.clone(), topics.topic(name)?))).collect();
    let current = |one: &Decoded| CurrentAssignment {
        epoch,
        previous_epoch: epoch,
        assigned: one.owns.clone(),
        ..CurrentAssignment::default()
    };
    let mut records: Vec<_> =
        members.iter().map(|one| ConsumerRecord::Member(id(one), Some(member_of(one)))).collect();
    records.extend((!known.is_empty()).then_some(ConsumerRecord::Topics(Some(known))));
    records.push(ConsumerRecord::Epoch(Some(epoch)));
    records.extend(members.iter().map(|one| ConsumerRecord::Target(id(one), Some(one.owns.clone()))));
    records.push(ConsumerRecord::TargetEpoch(Some(epoch)));
    records.extend(members.iter().map(|one| ConsumerRecord::Current(id(one), Some(current(one)))));
    records
}

fn member_of(
    Decoded { member: ConvertedMember { metadata, protocols }, subscription, .. }: &Decoded,
) -> ConsumerMember {
    ConsumerMember {
        instance_id: metadata.group_instance_id.clone(),
        rack_id: subscription.rack.clone(),
        client_id: metadata.client_id.clone(),
        client_host: metadata.client_host.clone(),
        subscribed: subscription.topics.clone(),
        pattern: None,
        rebalance_timeout: metadata.rebalance_timeout,
        server_assignor: None,
        classic: Some(ClassicMetadata {
            session_timeout: metadata.session_timeout,
            protocols: protocols.clone(),
        }),
    }
}
