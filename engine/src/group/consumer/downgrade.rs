//! Converting a KIP-848 group into a classic group, when only classic members remain.
//!
//! One batch deletes the KIP-848 records and stores a generation, which continues from the group epoch. Each member's assignment
//! in it is what the member may still own, so the group can be converted again at any moment.

use bytes::Bytes;

use super::change::Change;
use super::{Assignment, ConsumerGroup, ConsumerMember, CurrentAssignment};
use crate::event::{Event, RebalanceReason};
use crate::group::classic::{ClassicGroup, ConvertedMember};
use crate::group::record::{GroupMetadata, MemberMetadata, Record};
use crate::group::shard::Shard;
use crate::group::{Continuation, Outcome, Then, Write};
use crate::time::Now;

/// A classic group that replaces a KIP-848 group when its record is replayed. The log may reject that record.
#[derive(Debug)]
pub(in crate::group) struct Successor {
    pub(super) record: GroupMetadata,
    group: ClassicGroup,
}

/// What a change of a group's members leads to.
pub(super) struct Decided {
    pub(super) records: Vec<Record>,
    pub(super) notes: Vec<Event>,
    /// Present if the records convert the group.
    pub(super) successor: Option<Successor>,
}

impl From<Change<'_>> for Decided {
    fn from(change: Change<'_>) -> Decided {
        Decided { records: change.records, notes: change.notes, successor: None }
    }
}

impl Shard {
    /// The conversion that replaces the records of `change`, if it leaves only classic members and the settings allow one. The
    /// classic group rebalances if there is a reason to.
    pub(super) fn downgrade(
        &self,
        now: Now,
        name: &str,
        change: &Change<'_>,
        rebalance: Option<RebalanceReason>,
    ) -> Option<Decided> {
        let draft = &change.group;
        if !self.config.consumer_migration_policy.allows_downgrade()
            || draft.members.iter().any(|(_, member)| member.classic.is_none())
            || draft.members.iter().count() > self.config.max_size
        {
            return None;
        }
        let members = draft.members.iter();
        let members =
            members.filter_map(|(id, member)| converted(draft.stored, id, member, draft.current.get(id)));
        let generation = draft.stored.group_epoch();
        let (group, record) =
            ClassicGroup::converted(now, name, generation, members.collect(), rebalance.is_some())?;
        let mut records = draft.stored.tombstones(name);
        records.push(Record::Group { group: name.to_owned(), value: Some(record.clone()) });
        let is_of_membership =
            |event: &&Event| matches!(event, Event::GroupMemberJoined { .. } | Event::GroupMemberLeft { .. });
        let mut notes: Vec<Event> = change.notes.iter().filter(is_of_membership).cloned().collect();
        notes.extend(group.conversion_events(rebalance.unwrap_or(RebalanceReason::MemberChanged)));
        Some(Decided { records, notes, successor: Some(Successor { record, group }) })
    }

    /// Writes what was decided.
    pub(super) fn write_decided(
        &mut self,
        name: &str,
        decided: Decided,
        then: Continuation,
        out: &mut Outcome,
    ) {
        let Decided { records, notes, successor } = decided;
        out.writes.push(Write { records, producer: None, then: Then(then), notes });
        if let Some(successor) = successor {
            self.successors.insert(name.to_owned(), successor);
            self.event_order.begin(name, out);
        }
    }

    /// A generation was replayed. If it is that of a conversion, the classic group takes over.
    pub(in crate::group) fn install_successor(&mut self, name: &str, replayed: &GroupMetadata) {
        if let Some(successor) =
            self.successors.remove(name).filter(|successor| successor.record == *replayed)
        {
            self.groups.insert(name.to_owned(), successor.group);
            self.consumers.remove(name);
            self.settle(name);
        }
    }
}

fn converted(
    group: &ConsumerGroup,
    id: &str,
    member: &ConsumerMember,
    current: Option<&CurrentAssignment>,
) -> Option<ConvertedMember> {
    let classic = member.classic.as_ref()?;
    let owns: Assignment = current.into_iter().flat_map(CurrentAssignment::places).collect();
    let metadata = MemberMetadata {
        member_id: id.to_owned(),
        group_instance_id: member.instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        rebalance_timeout: member.rebalance_timeout,
        session_timeout: classic.session_timeout,
        // The classic group selects a protocol, and takes the subscription from there.
        subscription: Bytes::new(),
        assignment: group.classic_assignment(classic, &owns),
    };
    Some(ConvertedMember { metadata, protocols: classic.protocols.clone() })
}
