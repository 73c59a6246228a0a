//! The classic side of a conversion to or from KIP-848: handing members over, and receiving them.

use bytes::Bytes;

use super::{CONSUMER, ClassicGroup, GroupState, JoinTimer};
use crate::error::ErrorCode;
use crate::event::{Event, LeaveReason, RebalanceReason};
use crate::group::Turn;
use crate::group::record::{GroupMetadata, MemberMetadata};
use crate::time::{Instant, Now};

/// A member that moves from one kind of group to the other.
pub(in crate::group) struct ConvertedMember {
    pub(in crate::group) metadata: MemberMetadata,
    /// All protocols that it supports. `metadata` has the subscription of only one.
    pub(in crate::group) protocols: Vec<(String, Bytes)>,
}

impl ClassicGroup {
    /// Its members, for a KIP-848 group to take over.
    pub(in crate::group) fn members_to_convert(&self) -> Vec<ConvertedMember> {
        let mut converted = Vec::with_capacity(self.members.len());
        for (id, member) in &self.members {
            // Before the first generation there is no protocol, and during a rebalance a member may lack the old one.
            let preferred = member.protocols.first().map(|(name, _)| name);
            let protocol = self.protocol.as_ref().filter(|name| member.knows(name)).or(preferred);
            let metadata = member.stored(id, protocol.map_or("", String::as_str), member.assignment.clone());
            converted.push(ConvertedMember { metadata, protocols: member.protocols.clone() });
        }
        converted
    }

    /// The events for static members whose new ids are still being stored. After a conversion, it would never report them.
    pub(in crate::group) fn unreported(&self) -> Vec<Event> {
        let mut events = Vec::new();
        for (id, member) in &self.members {
            let Some(old_id) = member.told_as.clone() else { continue };
            let (group, instance) = (self.id.clone(), member.group_instance_id.clone());
            events.push(Event::GroupMemberLeft {
                group: group.clone(),
                member: old_id,
                why: LeaveReason::Replaced,
            });
            events.push(Event::GroupMemberJoined {
                group,
                member: id.clone(),
                instance,
                epoch: self.generation,
            });
        }
        events
    }

    /// The group is being converted, so members that wait for a response must join again. If the log rejects the conversion,
    /// the group continues from here.
    pub(in crate::group) fn interrupt(&mut self, turn: &mut Turn<'_>) {
        for (id, member) in &mut self.members {
            if member.join.is_some() || member.sync.is_some() {
                member.dismiss(turn, id, ErrorCode::RebalanceInProgress);
                (member.join, member.sync) = (None, None);
                member.touch(turn.now.mono);
            }
        }
    }

    /// The group that the members of a KIP-848 group form, and its record. `None` if they have no protocol in common.
    pub(in crate::group) fn converted(
        now: Now,
        id: &str,
        generation: i32,
        members: Vec<ConvertedMember>,
        rebalances: bool,
    ) -> Option<(ClassicGroup, GroupMetadata)> {
        let mut group =
            ClassicGroup { generation, protocol_type: Some(CONSUMER.to_owned()), ..ClassicGroup::empty(id) };
        for ConvertedMember { metadata, protocols } in members {
            group.restore_member(now, &metadata, protocols);
        }
        let is_common = |name: &str| group.members.values().all(|member| member.knows(name));
        group.members.values().next()?.protocols.iter().find(|(name, _)| is_common(name))?;
        group.protocol = group.select_protocol();
        group.leader = group.members.keys().next().cloned();
        group.subscribed = group.read_subscriptions();
        group.transition(now, GroupState::Stable);
        let mut stored = group.metadata(|_, member| member.assignment.clone());
        if rebalances {
            // The members that left are not in the record, so no session timeout would make a new coordinator rebalance.
            stored.leader = None;
            group.await_members(now.mono);
        }
        Some((group, stored))
    }

    /// Starts the rebalance that a converted group needs.
    pub(super) fn await_members(&mut self, now: Instant) {
        (self.previous, self.state) = (GroupState::Stable, GroupState::PreparingRebalance);
        self.join_timer = Some(JoinTimer { at: now.after(self.rebalance_timeout()), initial: None });
    }

    /// The events of its conversion from KIP-848.
    pub(in crate::group) fn conversion_events(&self, why: RebalanceReason) -> Vec<Event> {
        let (group, epoch) = (self.id.clone(), self.generation);
        let converted = Event::GroupConverted { group: group.clone(), epoch, classic: true };
        if self.state == GroupState::Stable {
            vec![converted, self.assignment(), Event::GroupStable { group, epoch }]
        } else {
            vec![converted, Event::GroupRebalanceBegan { group, epoch, why }]
        }
    }
}
