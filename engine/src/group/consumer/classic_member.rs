//! SyncGroup and Heartbeat of a classic member in a KIP-848 group.
//!
//! Neither writes a record. SyncGroup returns the member's current assignment. Heartbeat returns REBALANCE_IN_PROGRESS whenever
//! the member has a step to take, which it does by [joining again](super::classic_join).

use bytes::Bytes;

use super::{Assignment, ClassicMetadata, ConsumerGroup, CurrentAssignment, MemberState, Topics as _};
use crate::error::ErrorCode;
use crate::group::classic::{CONSUMER, sync_refused};
use crate::group::shard::Shard;
use crate::group::subscription::encode_assignment;
use crate::group::{Caller, Outcome};
use crate::message::{HeartbeatRequest, SyncGroupRequest, SyncGroupResponse};
use crate::time::{Duration, Now};

/// A classic member whose request has been validated.
struct Sender<'a> {
    classic: &'a ClassicMetadata,
    current: &'a CurrentAssignment,
    rebalance_timeout: Duration,
}

impl Shard {
    /// A classic member asks for its assignment. The response waits until that assignment is committed.
    pub(in crate::group) fn sync_with_consumers(
        &mut self,
        now: Now,
        caller: &Caller,
        request: &SyncGroupRequest,
        out: &mut Outcome,
    ) {
        match self.assignment_to_sync(now, request) {
            Ok(assignment) => {
                let (protocol_type, protocol_name) =
                    (request.protocol_type.clone(), request.protocol_name.clone());
                let response =
                    SyncGroupResponse { error: ErrorCode::None, protocol_type, protocol_name, assignment };
                Shard::answer_when_stored(out, Vec::new(), caller.ticket, response);
            }
            Err(error) => out.answers.push((caller.ticket, sync_refused(error).into())),
        }
        self.settle(&request.group_id);
    }

    fn assignment_to_sync(&mut self, now: Now, request: &SyncGroupRequest) -> Result<Bytes, ErrorCode> {
        let (name, id) = (request.group_id.as_str(), request.member_id.as_str());
        let group = self.stored.group(name).and_then(|group| group.consumer.as_ref());
        let (group, timers) = group.zip(self.consumers.get_mut(name)).ok_or(ErrorCode::UnknownMemberId)?;
        let sender = group.classic_sender(id, request.group_instance_id.as_deref(), request.generation)?;
        // A member that must revoke partitions learns of them here, in its old epoch.
        let is_behind = sender.current.epoch < group.target_epoch
            && sender.current.state != MemberState::UnrevokedPartitions;
        // If the group was converted since the member joined, it names the protocol that the classic group had selected.
        let candidates = if is_behind { sender.classic.protocols.len() } else { 1 };
        let is_its_own =
            |name: &String| sender.classic.protocols.iter().take(candidates).any(|(own, _)| own == name);
        if request.protocol_type.as_ref().is_some_and(|kind| kind != CONSUMER)
            || !request.protocol_name.as_ref().is_none_or(is_its_own)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if is_behind {
            timers.join_by(id, now.mono.after(sender.rebalance_timeout));
            return Err(ErrorCode::RebalanceInProgress);
        }
        timers.keep_session(id, now.mono.after(sender.classic.session_timeout));
        timers.synced(id);
        Ok(group.classic_assignment(sender.classic, &sender.current.assigned))
    }

    /// A classic member is alive. `None` if the group is not a KIP-848 group.
    pub(in crate::group) fn heartbeat_among_consumers(
        &mut self,
        now: Now,
        request: &HeartbeatRequest,
    ) -> Option<ErrorCode> {
        let (name, id) = (request.group_id.as_str(), request.member_id.as_str());
        let group = self.stored.group(name)?.consumer.as_ref()?;
        let sender = match group.classic_sender(id, request.group_instance_id.as_deref(), request.generation)
        {
            Ok(sender) => sender,
            Err(error) => return Some(error),
        };
        let timers = self.consumers.get_mut(name)?;
        timers.keep_session(id, now.mono.after(sender.classic.session_timeout));
        let must_join = group.has_step_to_take(id, sender.current) || group.waits_for_a_join();
        if must_join {
            timers.join_by(id, now.mono.after(sender.rebalance_timeout));
        }
        self.settle(name);
        Some(if must_join { ErrorCode::RebalanceInProgress } else { ErrorCode::None })
    }
}

impl ConsumerGroup {
    fn classic_sender(
        &self,
        id: &str,
        instance: Option<&str>,
        generation: i32,
    ) -> Result<Sender<'_>, ErrorCode> {
        instance.map_or(Ok(()), |instance| self.validate_instance(id, instance))?;
        let sender = self.members.get(id).and_then(|member| {
            let (classic, current) = (member.classic.as_ref()?, self.current.get(id)?);
            Some(Sender { classic, current, rebalance_timeout: member.rebalance_timeout })
        });
        let sender = sender.ok_or(ErrorCode::UnknownMemberId)?;
        if sender.current.epoch == generation { Ok(sender) } else { Err(ErrorCode::IllegalGeneration) }
    }

    /// Whether there is a newer target, something to revoke, or everything that the member waits for has been released.
    fn has_step_to_take(&self, id: &str, current: &CurrentAssignment) -> bool {
        let is_released = || {
            let mut target = self.targets.get(id).into_iter().flat_map(Assignment::iter);
            target.all(|place| current.assigned.contains(place) || !self.is_owned(place))
        };
        current.epoch < self.target_epoch
            || current.state == MemberState::UnrevokedPartitions
            || current.state == MemberState::UnreleasedPartitions && is_released()
    }

    /// Whether a new target is due, and no KIP-848 member is there whose heartbeat would compute it.
    fn waits_for_a_join(&self) -> bool {
        let is_away = |id: &String| self.member_epoch(id) < 0;
        self.group_epoch() > self.target_epoch
            && self.members.iter().all(|(id, member)| member.classic.is_some() || is_away(id))
    }

    /// Partitions as a classic member receives them.
    pub(super) fn classic_assignment(&self, member: &ClassicMetadata, partitions: &Assignment) -> Bytes {
        let subscription = member.protocols.first().map_or(&[][..], |(_, metadata)| metadata);
        let named = partitions.named(|id| self.topics.name(id));
        encode_assignment(&named, subscription)
    }
}
