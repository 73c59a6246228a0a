//! Consumer groups: which of this broker's partitions of `__consumer_offsets` a request is for.
//!
//! The broker that leads a partition of `__consumer_offsets` coordinates the groups that hash to it. What a group does
//! is decided by [`crate::group::Shard`]; here a shard is given its log (`hosting`), clients are told where theirs is
//! (`coordinator`), and a request about many groups is taken apart and its answers put together.

mod hosting;
mod topics;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use uuid::Uuid;

use super::Broker;
use super::hosting::Shards;
use crate::access::Guard;
use crate::error::ErrorCode;
use crate::group::{Caller, DEAD, Outcome, OwnConfigs, Shard, SubscribedTopic, Ticket, Topics};
use crate::id::{ConnectionId, PartitionIndex, TopicId, TopicName, TopicPartition};
use crate::machine::{Effects, RequestContext, Wakeup};
use crate::message::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DeleteGroupsRequest, DeleteGroupsResponse,
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedConsumerGroup, DescribedGroup, KnownFeature,
    ListGroupsRequest, ListGroupsResponse, OffsetFetchRequest, OffsetFetchResponse, OffsetOutcome,
    Operations, Request, Response, refusal,
};
use crate::metrics::GroupOffsets;
use crate::time::{Instant, Now};

/// The first version of DescribeGroups that says that a group does not exist (KIP-1043).
const GROUP_ID_NOT_FOUND: i16 = 6;

/// Why nobody joins a group of KIP-848.
const SWITCHED_OFF: &str = "The consumer protocol is switched off (group.version=0).";

/// The groups this broker coordinates, and who waits for what.
#[derive(Debug, Default)]
pub(super) struct Groups {
    pub(super) shards: Shards<Shard>,
    tickets: BTreeMap<Ticket, Asked>,
    gathers: BTreeMap<u64, Gather>,
    /// The settings of groups that have some of their own.
    own: OwnConfigs,
    last_ticket: u64,
}

/// What an answer of a shard is for.
#[derive(Debug)]
enum Asked {
    /// A whole request; with outcomes that were known before it was asked.
    Whole(RequestContext, Vec<OffsetOutcome>),
    /// One group of a request about many.
    Part { gather: u64, place: usize },
}

/// A request about many groups.
#[derive(Debug)]
struct Gather {
    context: RequestContext,
    parts: Vec<Option<Response>>,
}

impl Groups {
    /// The committed offsets of the groups that this broker coordinates.
    pub(super) fn offsets(&self) -> GroupOffsets {
        let groups = self.shards.ready().flat_map(|shard| shard.stored().groups());
        let offsets = groups.map(|(id, group)| {
            (id.clone(), group.offsets.iter().map(|(name, at)| (name.clone(), at.offset)).collect())
        });
        offsets.collect()
    }

    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        self.shards.next_wakeup()
    }

    /// Whatever the connection waits for is answered to nobody.
    pub(super) fn forget(&mut self, connection: ConnectionId) {
        let gathers = &mut self.gathers;
        gathers.retain(|_, gather| gather.context.connection != connection);
        self.tickets.retain(|_, asked| match asked {
            Asked::Whole(context, _) => context.connection != connection,
            Asked::Part { gather, .. } => gathers.contains_key(gather),
        });
    }

    fn ticket(&mut self, asked: Asked) -> Ticket {
        self.last_ticket += 1;
        let ticket = Ticket(self.last_ticket);
        self.tickets.insert(ticket, asked);
        ticket
    }

    pub(super) fn invariants(&self) {
        self.shards.invariants();
    }
}

impl Broker {
    /// A request that groups, their members or those who look after them send.
    pub(super) fn on_group_request(
        &mut self,
        now: Now,
        context: &RequestContext,
        request: Request,
        effects: &mut Effects,
    ) {
        match request {
            Request::FindCoordinator(request) => {
                let response = self.find_coordinators(&request, effects);
                effects.respond(context, response.into());
            }
            Request::ListGroups(request) => {
                effects.respond(context, self.list_groups(&request).into());
            }
            Request::DescribeGroups(request) => {
                effects.respond(context, self.describe_groups(&request, context.api_version).into());
            }
            Request::ConsumerGroupDescribe(request) => {
                effects.respond(context, self.describe_consumer_groups(&request).into());
            }
            Request::OffsetFetch(OffsetFetchRequest { groups, require_stable }) => {
                let part = |group| OffsetFetchRequest { groups: vec![group], require_stable }.into();
                self.gather(
                    now,
                    context,
                    groups.into_iter().map(part).collect(),
                    &nothing_fetched(),
                    effects,
                );
            }
            Request::DeleteGroups(DeleteGroupsRequest { groups }) => {
                let part = |group| DeleteGroupsRequest { groups: vec![group] }.into();
                // A group that is named twice is answered once.
                let groups: BTreeSet<String> = groups.into_iter().collect();
                self.gather(
                    now,
                    context,
                    groups.into_iter().map(part).collect(),
                    &nothing_deleted(),
                    effects,
                );
            }
            Request::ConsumerGroupHeartbeat(_) if !self.coordinates_consumers() => {
                let refused = refusal(&request, ErrorCode::UnsupportedVersion, SWITCHED_OFF);
                effects.respond(context, refused.expect("every API of groups has room"));
            }
            request => self.on_one_group(now, context, request, effects),
        }
    }

    /// Whether there are groups of KIP-848 in this cluster.
    fn coordinates_consumers(&self) -> bool {
        self.image.feature_level(KnownFeature::GROUPS) > 0
    }

    fn on_one_group(
        &mut self,
        now: Now,
        context: &RequestContext,
        mut request: Request,
        effects: &mut Effects,
    ) {
        let unknown = self.take_unknown_partitions(&mut request);
        let caller = self.caller(context, |context| Asked::Whole(context, unknown));
        self.ask_shard(now, (&caller, context), request, effects);
    }

    /// Refuses a request about one group before any shard has seen it.
    pub(super) fn refuse_group_request(
        &mut self,
        context: &RequestContext,
        mut request: Request,
        error: ErrorCode,
        effects: &mut Effects,
    ) {
        let unknown = self.take_unknown_partitions(&mut request);
        let ticket = self.groups.ticket(Asked::Whole(context.clone(), unknown));
        let response = refusal(&request, error, "not here");
        self.answer_group(ticket, response.expect("every API of groups has room"), effects);
    }

    /// Offsets of partitions that do not exist are neither kept nor deleted (Kafka's `KafkaApis`).
    fn take_unknown_partitions(&self, request: &mut Request) -> Vec<OffsetOutcome> {
        let exists = |partition: &TopicPartition| self.image.partition(partition).is_some();
        let refused = |partition| OffsetOutcome { partition, error: ErrorCode::UnknownTopicOrPartition };
        match request {
            Request::TxnOffsetCommit(commit) => {
                let all = commit.partitions.iter().map(|commit| &commit.partition);
                let unknown = all.filter(|partition| !exists(partition)).cloned().map(refused).collect();
                commit.partitions.retain(|commit| exists(&commit.partition));
                unknown
            }
            Request::OffsetCommit(commit) => {
                let all = commit.partitions.iter().map(|commit| &commit.partition);
                let unknown = all.filter(|partition| !exists(partition)).cloned().map(refused).collect();
                commit.partitions.retain(|commit| exists(&commit.partition));
                unknown
            }
            Request::OffsetDelete(delete) => {
                let all = delete.partitions.iter();
                let unknown = all.filter(|partition| !exists(partition)).cloned().map(refused).collect();
                delete.partitions.retain(exists);
                unknown
            }
            _ => Vec::new(),
        }
    }

    fn caller(&mut self, context: &RequestContext, asked: impl FnOnce(RequestContext) -> Asked) -> Caller {
        let ticket = self.groups.ticket(asked(context.clone()));
        // The incarnation is unique among boots, the ticket within one; the low bits stay the incarnation's own.
        let unique = self.settings.incarnation.0.as_u128() ^ (u128::from(ticket.0) << 32);
        Caller {
            ticket,
            api_version: context.api_version,
            client_id: context.client_id.as_deref().unwrap_or_default().to_owned(),
            client_host: context.client_address.map_or_else(String::new, |address| format!("/{address}")),
            unique: Uuid::from_u128(unique),
        }
    }

    /// Takes a request about many groups apart.
    fn gather(
        &mut self,
        now: Now,
        context: &RequestContext,
        parts: Vec<Request>,
        empty: &Response,
        effects: &mut Effects,
    ) {
        if parts.is_empty() {
            return effects.respond(context, empty.clone());
        }
        self.groups.last_ticket += 1;
        let gather = self.groups.last_ticket;
        let places = vec![None; parts.len()];
        self.groups.gathers.insert(gather, Gather { context: context.clone(), parts: places });
        for (place, part) in parts.into_iter().enumerate() {
            let caller = self.caller(context, |_| Asked::Part { gather, place });
            self.ask_shard(now, (&caller, context), part, effects);
        }
    }

    /// Hands a request about one group to the shard the group belongs to.
    fn ask_shard(
        &mut self,
        now: Now,
        (caller, context): (&Caller, &RequestContext),
        request: Request,
        effects: &mut Effects,
    ) {
        let mut out = Outcome::default();
        let is_member =
            matches!(request, Request::JoinGroup(_) | Request::Heartbeat(_) | Request::LeaveGroup(_));
        let shard = match group_of(&request) {
            // Offsets may be kept under the empty name, and nobody may join it.
            "" if is_member => Err(ErrorCode::InvalidGroupId),
            group => self.shard_of(group),
        };
        match shard {
            Ok((index, shard, topics)) => {
                decide(
                    shard,
                    now,
                    caller,
                    request,
                    &KnownTopics { client: Some(context), ..topics },
                    &mut out,
                );
                self.carry_out(now, index, out, effects);
            }
            Err(error) => self.answer_group(caller.ticket, without_shard(&request, error), effects),
        }
    }

    /// The shard that keeps a group, and the topics it may ask about.
    ///
    /// # Errors
    /// NOT_COORDINATOR, or COORDINATOR_LOAD_IN_PROGRESS.
    fn shard_of(&mut self, group: &str) -> Result<(PartitionIndex, &mut Shard, KnownTopics<'_>), ErrorCode> {
        let index = self.partition_of_group(group).ok_or(ErrorCode::NotCoordinator)?;
        let guard = Guard::of_broker(&self.settings.config, &self.image);
        Ok((index, self.groups.shards.of(index)?, KnownTopics { guard, client: None }))
    }

    /// Sends an answer, or keeps it until the others are there.
    fn answer_group(&mut self, ticket: Ticket, mut response: Response, effects: &mut Effects) {
        match self.groups.tickets.remove(&ticket) {
            Some(Asked::Whole(context, unknown)) => {
                match &mut response {
                    Response::OffsetCommit(commit) => commit.partitions.extend(unknown),
                    Response::TxnOffsetCommit(commit) => commit.partitions.extend(unknown),
                    Response::OffsetDelete(delete) if !delete.error.is_error() => {
                        delete.partitions.extend(unknown);
                    }
                    _ => {}
                }
                effects.respond(&context, response);
            }
            Some(Asked::Part { gather, place }) => {
                let Some(waiting) = self.groups.gathers.get_mut(&gather) else { return };
                if let Some(part) = waiting.parts.get_mut(place) {
                    *part = Some(response);
                }
                if waiting.parts.iter().all(Option::is_some)
                    && let Some(Gather { context, parts }) = self.groups.gathers.remove(&gather)
                    && let Some(whole) = parts.into_iter().flatten().reduce(joined)
                {
                    effects.respond(&context, whole);
                }
            }
            // Its connection is gone.
            None => {}
        }
    }

    fn list_groups(&self, request: &ListGroupsRequest) -> ListGroupsResponse {
        match self.groups.shards.loaded() {
            Ok(shards) => {
                let groups = shards.into_iter().flat_map(|shard| shard.list(request)).collect();
                ListGroupsResponse { error: ErrorCode::None, groups }
            }
            Err(error) => ListGroupsResponse { error, groups: Vec::new() },
        }
    }

    fn describe_groups(&mut self, request: &DescribeGroupsRequest, version: i16) -> DescribeGroupsResponse {
        let mut groups = Vec::with_capacity(request.groups.len());
        for name in &request.groups {
            groups.push(match self.shard_of(name) {
                Ok((_, shard, _)) => shard.describe(name),
                Err(error) => DescribedGroup {
                    error,
                    group_id: name.clone(),
                    state: String::new(),
                    protocol_type: String::new(),
                    protocol: String::new(),
                    members: Vec::new(),
                    ..DescribedGroup::default()
                },
            });
        }
        for group in groups.iter_mut().filter(|group| version >= GROUP_ID_NOT_FOUND && group.state == DEAD) {
            group.error = ErrorCode::GroupIdNotFound;
            group.error_message = Some(format!("There is no classic group {}.", group.group_id));
        }
        let operations = Operations::OF_GROUP.if_asked(request.include_authorized_operations);
        for group in groups.iter_mut().filter(|group| !group.error.is_error()) {
            group.authorized_operations = operations;
        }
        DescribeGroupsResponse { groups }
    }

    fn describe_consumer_groups(
        &mut self,
        request: &ConsumerGroupDescribeRequest,
    ) -> ConsumerGroupDescribeResponse {
        let mut groups = Vec::with_capacity(request.groups.len());
        for name in &request.groups {
            if !self.coordinates_consumers() {
                let why = Some(SWITCHED_OFF.to_owned());
                groups.push(DescribedConsumerGroup::refused(name, ErrorCode::UnsupportedVersion, why));
                continue;
            }
            groups.push(match self.shard_of(name) {
                Ok((_, shard, topics)) => shard.describe_consumer_group(name, &topics),
                Err(error) => DescribedConsumerGroup::refused(name, error, None),
            });
        }
        let operations = Operations::OF_GROUP.if_asked(request.include_authorized_operations);
        for group in groups.iter_mut().filter(|group| !group.error.is_error()) {
            group.authorized_operations = operations;
        }
        ConsumerGroupDescribeResponse { groups }
    }

    /// Does what a shard has decided, and what follows from that.
    fn carry_out(&mut self, now: Now, index: PartitionIndex, out: Outcome, effects: &mut Effects) {
        let mut pending = VecDeque::from([out]);
        while let Some(out) = pending.pop_front() {
            out.notes.into_iter().for_each(|note| effects.note(note));
            for (ticket, response) in out.answers {
                self.answer_group(ticket, response, effects);
            }
            for write in out.writes {
                let mut next = Outcome::default();
                self.write(now, index, write, &mut next, effects);
                pending.push_back(next);
            }
        }
        self.groups.shards.rearm();
    }
}

/// The answer to a request that no shard can take. As in Kafka, a heartbeat of the classic protocol succeeds while the log is
/// being read: clients do not expect that error there, and all sessions begin anew afterwards.
fn without_shard(request: &Request, error: ErrorCode) -> Response {
    let error = match (request, error) {
        (Request::Heartbeat(_), ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
        _ => error,
    };
    refusal(request, error, "not here").expect("every API of groups has room")
}

fn nothing_fetched() -> Response {
    OffsetFetchResponse { groups: Vec::new() }.into()
}

fn nothing_deleted() -> Response {
    DeleteGroupsResponse { groups: Vec::new() }.into()
}

/// Two answers to the same kind of question, as one.
fn joined(first: Response, second: Response) -> Response {
    match (first, second) {
        (Response::OffsetFetch(mut first), Response::OffsetFetch(second)) => {
            first.groups.extend(second.groups);
            first.into()
        }
        (Response::DeleteGroups(mut first), Response::DeleteGroups(second)) => {
            first.groups.extend(second.groups);
            first.into()
        }
        (first, second) => panic!("{:?} and {:?} are no parts of one answer", first.key(), second.key()),
    }
}

/// The group that a request about one group is about.
fn group_of(request: &Request) -> &str {
    match request {
        Request::JoinGroup(request) => &request.group_id,
        Request::SyncGroup(request) => &request.group_id,
        Request::Heartbeat(request) => &request.group_id,
        Request::LeaveGroup(request) => &request.group_id,
        Request::ConsumerGroupHeartbeat(request) => &request.group_id,
        Request::OffsetCommit(request) => &request.group_id,
        Request::TxnOffsetCommit(request) => &request.group_id,
        Request::OffsetDelete(request) => &request.group_id,
        Request::OffsetFetch(request) => request.groups.first().map_or("", |group| &group.group_id),
        Request::DeleteGroups(request) => request.groups.first().map_or("", |group| group),
        other => panic!("{:?} is about no group", other.key()),
    }
}

fn decide(
    shard: &mut Shard,
    now: Now,
    caller: &Caller,
    request: Request,
    topics: &KnownTopics<'_>,
    out: &mut Outcome,
) {
    match request {
        Request::JoinGroup(request) => shard.join_with_topics(now, caller, &request, topics, out),
        Request::SyncGroup(request) => shard.sync(now, caller, request, out),
        Request::Heartbeat(request) => shard.heartbeat(now, caller, &request, out),
        Request::LeaveGroup(request) => shard.leave(now, caller, &request, out),
        Request::ConsumerGroupHeartbeat(request) => {
            shard.consumer_heartbeat(now, caller, &request, topics, out);
        }
        Request::OffsetCommit(request) => shard.commit(now, caller, &request, out),
        Request::TxnOffsetCommit(request) => shard.commit_in_transaction(now, caller, &request, out),
        Request::OffsetDelete(request) => shard.delete_offsets(caller, &request, out),
        Request::OffsetFetch(request) => {
            for group in &request.groups {
                if request.require_stable {
                    shard.fetch_stable(caller, group, out);
                } else {
                    shard.fetch(caller, group, out);
                }
            }
        }
        Request::DeleteGroups(request) => {
            for group in &request.groups {
                shard.delete(caller, group, out);
            }
        }
        other => panic!("{:?} is about no group", other.key()),
    }
}

/// The topics that this broker knows of.
struct KnownTopics<'a> {
    guard: Guard<'a>,
    /// A pattern matches only the topics that this client may describe.
    client: Option<&'a RequestContext>,
}

impl Topics for KnownTopics<'_> {
    fn topic(&self, name: &TopicName) -> Option<SubscribedTopic> {
        let topic = self.guard.image.topics().get(name)?;
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        Some(SubscribedTopic { id: topic.id, partitions })
    }

    fn name(&self, id: TopicId) -> Option<TopicName> {
        self.guard.image.topic_by_id(id).map(|topic| topic.name.clone())
    }

    fn names(&self) -> Vec<TopicName> {
        let rights = self.client.and_then(|client| self.guard.rights(client));
        let is_seen =
            |name: &&TopicName| rights.as_ref().is_none_or(|rights| rights.sees_topic(name.as_str()));
        self.guard.image.topics().keys().filter(is_seen).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{HeartbeatRequest, LeaveGroupRequest};

    #[test]
    fn only_a_heartbeat_succeeds_while_the_log_is_being_read() {
        let told = |request: &Request, error| match without_shard(request, error) {
            Response::Heartbeat(response) => response.error,
            Response::LeaveGroup(response) => response.error,
            other => panic!("{other:?} answers neither"),
        };
        let heartbeat = Request::from(HeartbeatRequest {
            group_id: "g".to_owned(),
            generation: 1,
            member_id: "m".to_owned(),
            group_instance_id: None,
        });
        let leave = Request::from(LeaveGroupRequest { group_id: "g".to_owned(), members: Vec::new() });
        let loading = ErrorCode::CoordinatorLoadInProgress;
        assert_eq!(told(&heartbeat, loading), ErrorCode::None);
        assert_eq!(told(&heartbeat, ErrorCode::NotCoordinator), ErrorCode::NotCoordinator);
        assert_eq!(told(&leave, loading), loading);
    }
}
