//! ConsumerGroupHeartbeat: a member joins, is alive, says what it owns, or leaves.

use super::change::{Change, preferred};
use super::identity::{Refusal, identify, validate};
use super::{Assignment, ConsumerGroup, ConsumerMember, CurrentAssignment, MemberState, Topics};
use crate::error::ErrorCode;
use crate::event::RebalanceReason;
use crate::group::record::{ConsumerRecord, Record};
use crate::group::shard::Shard;
use crate::group::{Caller, Continuation, GroupState, Outcome, Then, Write};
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
            validate(request, caller.api_version).and_then(|()| self.leave_consumer_group(request, topics))
        } else {
            self.attend(now, caller, request, topics)
        };
        match decided {
            Ok((write, response)) => {
                let then = Then(Continuation::Answer(caller.ticket, response.into()));
                out.writes.push(Write { then, ..write });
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
    ) -> Result<(Write, ConsumerGroupHeartbeatResponse), Refusal> {
        self.validate_consumer(request, caller.api_version)?;
        let name = request.group_id.as_str();
        let joins = request.member_epoch == ConsumerGroupHeartbeatRequest::JOIN;
        let unborn = ConsumerGroup::default();
        let (group, before) = self.consumer_group_for(name, joins, &unborn)?;
        let id =
            if request.member_id.is_empty() { caller.unique.to_string() } else { request.member_id.clone() };
        // A static member that was restarted has a new id, and takes its old place.
        let has_place = group.members.contains_key(&id)
            || request.instance_id.as_deref().is_some_and(|instance| group.static_member(instance).is_some());
        if group.members.len() >= self.config.consumer_max_size && !has_place {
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
        change.attend_topics(topics, changed.or(prefers_another.then_some(RebalanceReason::MemberChanged)));
        let config = *self.config_of(name);
        let last = self.consumers.get(name).and_then(|timers| timers.assigned_at);
        // Without a first assignment a member would have no epoch.
        if group.target_epoch <= 0
            || last.is_none_or(|at| now.mono.since(at) >= config.consumer_assignment_interval)
        {
            change.assign(&self.config, topics);
        }
        let has_assigned = change.group.target_epoch != group.target_epoch;
        let says = request.topic_partitions.as_ref().map(|owned| Assignment::of_wire(owned));
        let next = change.reconcile(&id, &current, says.as_ref(), topics);
        change.note_stable();
        let timeout =
            change.group.members.get(&id).map(|member| member.rebalance_timeout).unwrap_or_default();
        let records: Vec<Record> = before.into_iter().chain(change.records).collect();
        let notes = change.notes;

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
        Ok((Write { records, producer: None, then: Then(Continuation::Nothing), notes }, response))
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

    /// The group, and what must be written first. An empty group of the classic protocol makes room for a new one.
    fn consumer_group_for<'a>(
        &'a self,
        name: &str,
        joins: bool,
        unborn: &'a ConsumerGroup,
    ) -> Result<(&'a ConsumerGroup, Option<Record>), Refusal> {
        let stored = self.stored.group(name);
        if let Some(group) = stored.and_then(|group| group.consumer.as_ref()) {
            return Ok((group, None));
        }
        let not_found = |why: &str| Err((ErrorCode::GroupIdNotFound, format!("Group {name} {why}.")));
        let classic = self.groups.get(name).is_some_and(|group| group.state() != GroupState::Empty);
        if classic {
            return not_found("is not a consumer group");
        }
        if !joins {
            return not_found("not found");
        }
        let classic = stored.is_some_and(|group| group.metadata.is_some());
        let tombstone = classic.then(|| Record::Group { group: name.to_owned(), value: None });
        Ok((unborn, tombstone))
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
    let known = change.group.members.get(id);
    let unknown = ConsumerMember::default();
    let old = known.unwrap_or(&unknown);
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
    };
    let wants_more = member.subscribed != old.subscribed;
    let is_news = known != Some(&member);
    if is_new {
        change.note_joined(id, member.instance_id.clone(), change.group.target_epoch);
    }
    if is_news {
        change.record(ConsumerRecord::Member(id.to_owned(), Some(member)));
    }
    let why = if is_new { RebalanceReason::MemberJoined } else { RebalanceReason::MemberChanged };
    wants_more.then_some(why)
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
