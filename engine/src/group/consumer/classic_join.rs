//! JoinGroup to a KIP-848 group.
//!
//! It does for a classic member what ConsumerGroupHeartbeat does for the others: it updates the subscription, reports the owned
//! partitions, and moves the member one step toward its target. It does not wait for other members. The response has the member
//! epoch as the generation, and names no leader, because the coordinator assigns.

use super::change::Change;
use super::downgrade::Decided;
use super::identity::come_back;
use super::{Assignment, ClassicMetadata, ConsumerGroup, ConsumerMember, CurrentAssignment, Topics};
use crate::config::MigrationPolicy;
use crate::error::ErrorCode;
use crate::event::RebalanceReason;
use crate::group::classic::{CONSUMER, MEMBER_ID_REQUIRED, join_refused};
use crate::group::shard::Shard;
use crate::group::subscription::Subscription;
use crate::group::{Caller, Continuation, Outcome};
use crate::message::{JoinGroupRequest, JoinGroupResponse};
use crate::time::Now;

impl Shard {
    /// A classic member joins a KIP-848 group that has members.
    pub(in crate::group) fn join_consumers(
        &mut self,
        now: Now,
        caller: &Caller,
        request: &JoinGroupRequest,
        topics: &dyn Topics,
        out: &mut Outcome,
    ) {
        let name = request.group_id.as_str();
        let id =
            if request.member_id.is_empty() { caller.unique.to_string() } else { request.member_id.clone() };
        let (decided, generation, has_assigned) = match self.decide_join(now, caller, &id, request, topics) {
            Ok(joined) => joined,
            Err(error) => {
                let id = if error == ErrorCode::MemberIdRequired { id.as_str() } else { "" };
                return out.answers.push((caller.ticket, join_refused(id, error).into()));
            }
        };
        // After a conversion, the member's SyncGroup must name the protocol that the classic group has selected.
        let selected = decided.successor.as_ref().and_then(|successor| successor.record.protocol.clone());
        let response = JoinGroupResponse {
            generation,
            protocol_type: Some(CONSUMER.to_owned()),
            protocol_name: selected.or_else(|| request.protocols.first().map(|(name, _)| name.clone())),
            ..join_refused(&id, ErrorCode::None)
        };
        let timers = self.consumers.entry(name.to_owned()).or_default();
        if has_assigned {
            timers.assigned_at = Some(now.mono);
        }
        timers.keep_session(&id, now.mono.after(request.session_timeout));
        timers.joined(&id, now.mono.after(request.rebalance_timeout));
        self.write_decided(name, decided, Continuation::Answer(caller.ticket, response.into()), out);
        self.settle(name);
    }

    /// What to write, the member's epoch, and whether a target assignment was computed.
    fn decide_join(
        &self,
        now: Now,
        caller: &Caller,
        id: &str,
        request: &JoinGroupRequest,
        topics: &dyn Topics,
    ) -> Result<(Decided, i32, bool), ErrorCode> {
        let name = request.group_id.as_str();
        let group = self.consumer_group(name).ok_or(ErrorCode::UnknownMemberId)?;
        let subscription = self.validate_join(group, caller, id, request)?;
        let owned = Assignment::of_names(&subscription.owned, topics);
        let mut change = Change::new(name, group);
        let (current, is_new) = identify(&mut change, id, request)?;
        let old = change.group.members.get(id).cloned().unwrap_or_default();
        let member = ConsumerMember {
            instance_id: request.group_instance_id.clone().or(old.instance_id),
            rack_id: subscription.rack.or(old.rack_id),
            client_id: caller.client_id.clone(),
            client_host: caller.client_host.clone(),
            subscribed: subscription.topics,
            pattern: None,
            rebalance_timeout: request.rebalance_timeout,
            server_assignor: old.server_assignor,
            classic: Some(ClassicMetadata {
                session_timeout: request.session_timeout,
                protocols: request.protocols.clone(),
            }),
        };
        let changed = change.update_member(id, member, is_new);
        change.attend_topics(topics, changed);

        let replaced =
            request.group_instance_id.as_deref().and_then(|instance| group.static_member(instance));
        if replaced.is_some_and(|replaced| group.classic_member(replaced).is_none()) {
            // It may replace the last KIP-848 member. Then no new target is computed, since the classic leader will assign.
            let mut last = change.clone();
            let next = if last.group.epoch > last.group.target_epoch {
                last.own(id, &current, topics);
                current.clone()
            } else {
                last.reconcile(id, &current, Some(&owned), topics)
            };
            let rebalance = (!last.group.is_settled()).then_some(RebalanceReason::MemberChanged);
            if let Some(decided) = self.downgrade(now, name, &last, rebalance) {
                return Ok((decided, next.epoch, false));
            }
        }
        let has_assigned = self.assign_if_due(now, name, &mut change, topics);
        let next = change.reconcile(id, &current, Some(&owned), topics);
        change.note_stable();
        Ok((change.into(), next.epoch, has_assigned))
    }

    /// The subscription of a member that may join.
    fn validate_join(
        &self,
        group: &ConsumerGroup,
        caller: &Caller,
        id: &str,
        request: &JoinGroupRequest,
    ) -> Result<Subscription, ErrorCode> {
        let instance = request.group_instance_id.as_deref();
        if self.config.consumer_migration_policy == MigrationPolicy::Disabled {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if !group.has_room_for(id, instance, self.config.consumer_max_size) {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        // The classic members need a common protocol, or they could not form a classic group again.
        let is_common = |name: &str| {
            group.members.values().filter_map(|member| member.classic.as_ref()).all(|one| one.supports(name))
        };
        if request.protocol_type != CONSUMER || !request.protocols.iter().any(|(name, _)| is_common(name)) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if request.member_id.is_empty() && instance.is_none() && caller.api_version >= MEMBER_ID_REQUIRED {
            return Err(ErrorCode::MemberIdRequired);
        }
        let subscription = request.protocols.first().and_then(|(_, metadata)| Subscription::decode(metadata));
        subscription.ok_or(ErrorCode::InconsistentGroupProtocol)
    }
}

/// What the sender owns, and whether it is new. A static member without an id replaces the owner of its instance id.
fn identify(
    change: &mut Change<'_>,
    id: &str,
    request: &JoinGroupRequest,
) -> Result<(CurrentAssignment, bool), ErrorCode> {
    let group = change.group.stored;
    let current = |member: &str| group.current.get(member).cloned().unwrap_or_default();
    match request.group_instance_id.as_deref() {
        Some(instance) if request.member_id.is_empty() => {
            if let Some(owner) = group.static_member(instance) {
                return Ok((come_back(change, owner, id, current(owner)), false));
            }
        }
        Some(instance) => group.validate_instance(id, instance)?,
        None => {}
    }
    Ok((current(id), !group.members.contains_key(id)))
}
