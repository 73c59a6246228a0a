//! ConsumerGroupHeartbeat: a member joins, is alive, says what it owns, or leaves.

use super::change::{Change, preferred};
use super::downgrade::Decided;
use super::identity::{Refusal, identify, validate};
use super::upgrade::NewGroup;
use super::{Assignment, ConsumerMember, CurrentAssignment, MemberState, Topics};
use crate::error::ErrorCode;
use crate::event::RebalanceReason;
use crate::group::record::Record;
use crate::group::shard::Shard;
use crate::group::{Caller, ClassicGroup, Continuation, GroupState, Outcome};
use crate::message::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use crate::time::Now;

impl Shard {
    /// A member of a consumer group is heard of.
    pub fn consumer_heartbeat(
        &mut self,
        now: Now,
        caller: &Caller,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &dyn Topics,
        out: &mut Outcome,
    ) {
        let decided = if request.member_epoch < ConsumerGroupHeartbeatRequest::JOIN {
            validate(request, caller.api_version)
                .and_then(|()| self.leave_consumer_group(now, request, topics))
        } else {
            self.attend(now, caller, request, topics, out)
        };
        match decided {
            Ok((decided, response)) => {
                let then = Continuation::Answer(caller.ticket, response.into());
                self.write_decided(&request.group_id, decided, then, out);
            }
            Err((error, why)) => {
                let response = ConsumerGroupHeartbeatResponse::refused(error, &why);
                out.answers.push((caller.ticket, response.into()));
            }
        }
        self.settle(&request.group_id);
    }

    fn attend(
        &mut self,
        now: Now,
        caller: &Caller,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &dyn Topics,
        out: &mut Outcome,
    ) -> Result<(Decided, ConsumerGroupHeartbeatResponse), Refusal> {
        self.validate_consumer(request, caller.api_version)?;
        let name = request.group_id.as_str();
        let stored = self.consumer_group(name);
        let new = if stored.is_some() { NewGroup::default() } else { self.new_group(now, request, topics)? };
        let group = stored.unwrap_or(&new.group);
        let id =
            if request.member_id.is_empty() { caller.unique.to_string() } else { request.member_id.clone() };
        if !group.has_room_for(&id, request.instance_id.as_deref(), self.config.consumer_max_size) {
            let why = "The group has reached its maximum capacity.".to_owned();
            return Err((ErrorCode::GroupMaxSizeReached, why));
        }
        let mut change = Change::new(name, group);
        let (current, is_new) = identify(&mut change, &id, request)?;
        let changed = update(&mut change, &id, caller, (request, topics), is_new);
        // Static members that are restarted with another assignor change nothing else, so nothing else would put it to work.
        let prefers_another = !change.records.is_empty()
            && preferred(change.group.members.iter(), &self.config)
                != preferred(group.members.iter(), &self.config);
        let is_outdated = prefers_another || new.must_rebalance;
        change.attend_topics(topics, changed.or(is_outdated.then_some(RebalanceReason::MemberChanged)));
        let config = *self.config_of(name);
        let has_assigned = self.assign_if_due(now, name, &mut change, topics);
        let says = request.topic_partitions.as_ref().map(|owned| Assignment::of_wire(owned));
        let next = change.reconcile(&id, &current, says.as_ref(), topics);
        change.note_stable();
        let timeout =
            change.group.members.get(&id).map(|member| member.rebalance_timeout).unwrap_or_default();
        let Decided { mut records, mut notes, .. } = change.into();
        records.splice(..0, new.records);
        notes.splice(..0, new.notes);

        if let Some(timers) = new.timers {
            self.consumers.insert(name.to_owned(), timers);
            self.with_group(now, name, out, ClassicGroup::interrupt);
        }
        let timers = self.consumers.entry(name.to_owned()).or_default();
        if has_assigned {
            timers.assigned_at = Some(now.mono);
        }
        timers.keep_session(&id, now.mono.after(config.consumer_session_timeout));
        if next.state != MemberState::UnrevokedPartitions {
            timers.revoke_by(&id, None);
        } else if next != current {
            timers.revoke_by(&id, Some((now.mono.after(timeout), next.epoch)));
        }
        let response = ConsumerGroupHeartbeatResponse {
            error: ErrorCode::None,
            error_message: None,
            member_id: Some(id),
            member_epoch: next.epoch,
            heartbeat_interval: config.consumer_heartbeat_interval,
            assignment: tells_assignment(request, &current, &next).then(|| next.assigned.to_wire()),
        };
        Ok((Decided { records, notes, successor: None }, response))
    }

    /// Computes a target assignment if one is needed and the last one is old enough. Returns whether it did.
    pub(super) fn assign_if_due(
        &self,
        now: Now,
        name: &str,
        change: &mut Change<'_>,
        topics: &dyn Topics,
    ) -> bool {
        let before = change.group.target_epoch;
        let last = self.consumers.get(name).and_then(|timers| timers.assigned_at);
        let interval = self.config_of(name).consumer_assignment_interval;
        // Without a first assignment a member would have no epoch. A group that is being converted has had none either.
        let is_first = before <= 0 || self.consumer_group(name).is_none();
        if is_first || last.is_none_or(|at| now.mono.since(at) >= interval) {
            change.assign(&self.config, topics);
        }
        change.group.target_epoch != before
    }

    fn validate_consumer(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        api_version: i16,
    ) -> Result<(), Refusal> {
        if !self.config.consumer_protocol {
            return Err((ErrorCode::UnsupportedVersion, "The consumer protocol is switched off.".to_owned()));
        }
        validate(request, api_version)?;
        match &request.server_assignor {
            Some(name) if self.config.consumer_assignors.named(name).is_none() => {
                let why = format!("ServerAssignor {name} is not supported.");
                Err((ErrorCode::UnsupportedAssignor, why))
            }
            _ => Ok(()),
        }
    }

    /// The group for a heartbeat that finds no KIP-848 group. An empty classic group is deleted, and another is converted.
    fn new_group(
        &self,
        now: Now,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &dyn Topics,
    ) -> Result<NewGroup, Refusal> {
        let name = request.group_id.as_str();
        let classic = self.groups.get(name).filter(|group| group.state() != GroupState::Empty);
        if request.member_epoch != ConsumerGroupHeartbeatRequest::JOIN {
            let why = if classic.is_some() { "is not a consumer group" } else { "not found" };
            return Err((ErrorCode::GroupIdNotFound, format!("Group {name} {why}.")));
        }
        if let Some(classic) = classic {
            return self.upgrade(now, name, classic, topics);
        }
        let is_stored = self.stored.group(name).is_some_and(|group| group.metadata.is_some());
        let tombstone = is_stored.then(|| Record::Group { group: name.to_owned(), value: None });
        Ok(NewGroup { records: tombstone.into_iter().collect(), ..NewGroup::default() })
    }
}

/// Takes over what the member says of itself. Returns why the group must rebalance, if it must.
fn update(
    change: &mut Change<'_>,
    id: &str,
    caller: &Caller,
    (request, topics): (&ConsumerGroupHeartbeatRequest, &dyn Topics),
    is_new: bool,
) -> Option<RebalanceReason> {
    let unknown = ConsumerMember::default();
    let old = change.group.members.get(id).unwrap_or(&unknown);
    let (pattern, subscribed) = old.wants(request, topics);
    let member = ConsumerMember {
        instance_id: request.instance_id.clone().or_else(|| old.instance_id.clone()),
        rack_id: request.rack_id.clone().or_else(|| old.rack_id.clone()),
        client_id: caller.client_id.clone(),
        client_host: caller.client_host.clone(),
        subscribed,
        pattern,
        rebalance_timeout: request.rebalance_timeout.unwrap_or(old.rebalance_timeout),
        server_assignor: request.server_assignor.clone().or_else(|| old.server_assignor.clone()),
        classic: None,
    };
    change.update_member(id, member, is_new)
}

/// A member is told its assignment when it is new, when it says everything of itself, when the assignment has changed,
/// and when it has not heard of its epoch.
fn tells_assignment(
    request: &ConsumerGroupHeartbeatRequest,
    current: &CurrentAssignment,
    next: &CurrentAssignment,
) -> bool {
    let says_all = request.rebalance_timeout.is_some()
        && request.subscribed_topic_names.is_some()
        && request.topic_partitions.is_some();
    says_all
        || request.member_epoch == ConsumerGroupHeartbeatRequest::JOIN
        || request.member_epoch != current.epoch
        || current.assigned != next.assigned
}
