//! Simple consumers of both protocols, which take one step at a time.

use super::super::consumers::{beat, joining as new_protocol, owned};
use super::*;
use crate::group::subscription::Subscription;
use crate::message::ConsumerGroupHeartbeatRequest;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Protocol {
    Eager,
    Cooperative,
    Consumer,
}

/// What a classic member sends next.
#[derive(Debug)]
enum Next {
    Join,
    Sync(Vec<(String, Bytes)>),
    Heartbeat,
}

/// One process.
#[derive(Debug)]
pub(super) struct Client {
    pub(super) protocol: Protocol,
    pub(super) instance: Option<String>,
    pub(super) id: String,
    epoch: i32,
    /// The partitions that it consumes.
    pub(super) owned: Vec<i32>,
    /// The coordinator has removed it since it requested these partitions, so others may have them.
    pub(super) is_zombie: bool,
    /// The same since its last request.
    was_removed: bool,
    next: Next,
    awaited: Option<Ticket>,
}

impl Client {
    /// Only a KIP-848 member uses `id`.
    pub(super) fn new(protocol: Protocol, instance: Option<String>, id: String) -> Client {
        Client {
            protocol,
            instance,
            id: if protocol == Protocol::Consumer { id } else { String::new() },
            epoch: 0,
            owned: Vec::new(),
            is_zombie: false,
            was_removed: false,
            next: Next::Join,
            awaited: None,
        }
    }

    pub(super) fn removed(&mut self) {
        (self.is_zombie, self.was_removed) = (true, true);
    }

    /// Sends a request, or handles its response if that has arrived.
    pub(super) fn step(&mut self, bench: &mut Bench) {
        let Some(ticket) = self.awaited else {
            self.was_removed = false;
            self.awaited = Some(self.send(bench));
            return;
        };
        if let Some(response) = bench.answers.remove(&ticket) {
            self.awaited = None;
            self.receive(response);
        }
    }

    /// Shuts down gracefully.
    pub(super) fn close(&mut self, bench: &mut Bench) {
        self.owned.clear();
        if self.protocol == Protocol::Consumer {
            let epoch = if self.instance.is_some() { -2 } else { -1 };
            let instance_id = self.instance.clone();
            bench
                .consumer(&topics(), &ConsumerGroupHeartbeatRequest { instance_id, ..beat(&self.id, epoch) });
        } else if self.instance.is_none() {
            let members =
                vec![LeavingMember { member_id: self.id.clone(), group_instance_id: None, reason: None }];
            let (request, caller) =
                (LeaveGroupRequest { group_id: GROUP.to_owned(), members }, bench.caller(5));
            bench.decide(|shard, now, out| shard.leave(now, &caller, &request, out));
        }
    }

    fn send(&mut self, bench: &mut Bench) -> Ticket {
        let instance = self.instance.as_deref();
        if self.protocol == Protocol::Consumer {
            let full = new_protocol(&self.id, instance);
            let request = ConsumerGroupHeartbeatRequest {
                member_epoch: self.epoch,
                topic_partitions: owned(&self.owned),
                ..full
            };
            return bench.consumer(&topics(), &request);
        }
        match &self.next {
            Next::Join => {
                if self.protocol == Protocol::Eager {
                    self.owned.clear();
                }
                bench.send_join(9, &claiming(&self.id, instance, &self.owned, self.epoch))
            }
            Next::Sync(assignments) => bench.send_sync(syncing(&self.id, self.epoch, assignments.clone())),
            Next::Heartbeat => bench.send_heartbeat(&self.id, instance, self.epoch),
        }
    }

    fn receive(&mut self, response: Response) {
        match response {
            Response::ConsumerGroupHeartbeat(heard) if !heard.error.is_error() => {
                self.epoch = heard.member_epoch;
                let assigned = heard.assignment.expect("a full request gets the assignment");
                self.own(assigned.iter().flat_map(|topic| &topic.partitions).map(|index| index.0).collect());
            }
            Response::JoinGroup(joined) if joined.error == ErrorCode::MemberIdRequired => {
                self.id = joined.member_id;
            }
            Response::JoinGroup(joined) if !joined.error.is_error() => {
                self.next = Next::Sync(assign(&joined));
                (self.id, self.epoch) = (joined.member_id, joined.generation);
            }
            Response::SyncGroup(synced) if !synced.error.is_error() => {
                let assigned = indexes(&synced.assignment);
                let revokes = self.owned.iter().any(|index| !assigned.contains(index));
                self.next = if revokes { Next::Join } else { Next::Heartbeat };
                self.own(assigned);
            }
            Response::SyncGroup(synced) => {
                self.next = Next::Join;
                self.handle(synced.error);
            }
            Response::ConsumerGroupHeartbeat(heard) => self.handle(heard.error),
            Response::JoinGroup(joined) => self.handle(joined.error),
            Response::Heartbeat(heard) => self.handle(heard.error),
            other => panic!("{other:?} was not requested"),
        }
    }

    fn own(&mut self, assigned: Vec<i32>) {
        (self.owned, self.is_zombie) = (assigned, self.was_removed);
    }

    fn handle(&mut self, error: ErrorCode) {
        match error {
            ErrorCode::RebalanceInProgress => self.next = Next::Join,
            ErrorCode::None
            | ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::UnreleasedInstanceId => {}
            ErrorCode::IllegalGeneration
            | ErrorCode::UnknownMemberId
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::FencedInstanceId
            | ErrorCode::GroupIdNotFound => {
                (self.epoch, self.next) = (0, Next::Join);
                self.owned.clear();
                if self.protocol != Protocol::Consumer && error != ErrorCode::IllegalGeneration {
                    self.id.clear();
                }
            }
            other => panic!("{self:?} does not expect {other}"),
        }
    }
}

/// A leader's assignment: round robin, without the partitions that another member must revoke first.
fn assign(joined: &JoinGroupResponse) -> Vec<(String, Bytes)> {
    let claims = |metadata: &Bytes| Subscription::decode(metadata).expect("a subscription").owned;
    let mut assignments = Vec::new();
    for (first, member) in (0..).zip(&joined.members) {
        let others = joined.members.iter().filter(|other| other.member_id != member.member_id);
        let held: Vec<i32> =
            others.flat_map(|other| claims(&other.metadata)).map(|one| one.partition.0).collect();
        let share = (first..PARTITIONS).step_by(joined.members.len());
        let share: Vec<i32> = share.filter(|index| !held.contains(index)).collect();
        assignments.push((member.member_id.clone(), assignment(&share)));
    }
    assignments
}
