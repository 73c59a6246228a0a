//! Reads the requests and responses of one client connection, for the state and the journal.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{TopicId, TopicName, TopicPartition};
use tribunal_engine::message::{
    FetchResponse, FindCoordinatorRequest, OffsetSpec, OffsetToCommit, ProduceRequest, Request, Response,
};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::batch_heads;

use crate::near::Near;
use crate::stage::Shared;
use crate::{Fact, Session};

pub(crate) struct Witness<'s> {
    pub(crate) shared: &'s Shared,
    pub(crate) client: usize,
    closed: Rc<Cell<Option<Duration>>>,
    is_engaged: Rc<Cell<bool>>,
    /// In a fetch session, a request names only the positions that have changed.
    positions: BTreeMap<TopicPartition, Offset>,
    /// The produce request that is being served, and when it arrived.
    pub(crate) writing: Cell<Option<(ProduceRequest, Duration)>>,
}

impl<'s> Witness<'s> {
    pub(crate) fn new(near: &Near<'s>, client: usize) -> Witness<'s> {
        let (closed, is_engaged) = (Rc::clone(&near.closed), Rc::clone(&near.is_engaged));
        Witness {
            shared: near.shared,
            client,
            closed,
            is_engaged,
            positions: BTreeMap::new(),
            writing: Cell::new(None),
        }
    }

    /// A client knows the id of a topic only from a response that has passed here.
    fn topic(&self, name: Option<&TopicName>, id: TopicId) -> Option<TopicName> {
        let id = name.map_or(Some(id), TopicName::stands_for);
        id.map_or_else(|| name.cloned(), |id| self.shared.state.borrow().topic_names.get(&id).cloned())
    }

    pub(crate) fn named(&self, partition: &TopicPartition) -> TopicPartition {
        let topic =
            self.topic(Some(&partition.topic), TopicId::ZERO).unwrap_or_else(|| partition.topic.clone());
        TopicPartition { topic, partition: partition.partition }
    }

    /// The topics that a request is about. For those that name none, these are what the connection reads.
    pub(crate) fn topics(&self, request: &Request) -> Vec<TopicName> {
        let of_commits =
            |all: &[OffsetToCommit]| all.iter().map(|one| self.named(&one.partition).topic).collect();
        match request {
            Request::Produce(produce) => {
                produce.partitions.iter().map(|one| self.named(&one.partition).topic).collect()
            }
            Request::ListOffsets(list) => {
                list.partitions.iter().map(|one| one.partition.topic.clone()).collect()
            }
            Request::OffsetCommit(commit) => of_commits(&commit.partitions),
            Request::TxnOffsetCommit(commit) => of_commits(&commit.partitions),
            _ => self.positions.keys().map(|partition| partition.topic.clone()).collect(),
        }
    }

    fn member(&self, group: &str, member: &str, timeout: Option<Duration>, is_static: bool) {
        if !member.is_empty() {
            self.is_engaged.set(true);
            let (client, closed) = (self.client, Rc::clone(&self.closed));
            let sessions = &mut self.shared.state.borrow_mut().sessions;
            let (timeout, is_static) = sessions
                .get(member)
                .map_or((timeout, is_static), |known| (timeout.or(known.timeout), known.is_static));
            sessions.insert(
                member.to_owned(),
                Session { group: group.to_owned(), client, timeout, is_static, closed },
            );
        }
    }

    pub(crate) fn request(&mut self, request: &Request) {
        let (shared, client) = (self.shared, self.client);
        shared.observe(client, |own| own.last_request = Some(shared.now()));
        match request {
            Request::Fetch(fetch) => {
                shared.observe(client, |own| own.last_fetch = Some(shared.now()));
                for wanted in &fetch.topics {
                    let Some(topic) = self.topic(wanted.name.as_ref(), wanted.id) else { continue };
                    for one in &wanted.partitions {
                        let partition = TopicPartition { topic: topic.clone(), partition: one.partition };
                        if let Some(known) = shared.state.borrow_mut().partitions.get_mut(&partition) {
                            known.is_fetched = true;
                            self.positions.insert(partition, one.fetch_offset);
                        }
                    }
                }
            }
            Request::ListOffsets(list) => {
                let latest = list.partitions.iter().filter(|one| one.spec == OffsetSpec::Latest);
                latest.for_each(|one| {
                    shared.note(Fact::AskedForEnd { client, partition: one.partition.clone() });
                });
            }
            Request::FindCoordinator(find) if find.key_type == FindCoordinatorRequest::GROUP => {
                shared.observe(client, |own| own.wants_group = true);
            }
            Request::JoinGroup(join) => self.member(
                &join.group_id,
                &join.member_id,
                Some(join.session_timeout),
                join.group_instance_id.is_some(),
            ),
            Request::Heartbeat(beat) if shared.state.borrow().sessions.contains_key(&beat.member_id) => {
                self.member(&beat.group_id, &beat.member_id, None, false);
            }
            Request::ConsumerGroupHeartbeat(beat) if beat.member_epoch >= 0 => {
                self.member(&beat.group_id, &beat.member_id, None, beat.instance_id.is_some());
            }
            Request::Produce(produce) if produce.acks == 0 => {
                for one in &produce.partitions {
                    shared.note(Fact::Wrote {
                        client,
                        partition: self.named(&one.partition),
                        acks: 0,
                        error: ErrorCode::None,
                    });
                }
            }
            _ => {}
        }
    }

    pub(crate) fn response(&self, request: &Request, response: &Response) {
        let (shared, client) = (self.shared, self.client);
        match (request, response) {
            (_, Response::Fetch(fetch)) => self.deliveries(fetch),
            (_, Response::Metadata(metadata)) => {
                for (name, topic) in
                    metadata.topics.iter().filter_map(|topic| Some((topic.name.clone()?, topic)))
                {
                    match topic.error {
                        ErrorCode::UnknownTopicOrPartition => {
                            shared.note(Fact::UnknownTopic { client, topic: name });
                        }
                        _ => _ = shared.state.borrow_mut().topic_names.insert(topic.id, name),
                    }
                }
            }
            (Request::Produce(produce), Response::Produce(produced)) => {
                self.wrote(|partition| {
                    let outcome = produced.partitions.iter().find(|one| one.partition == *partition);
                    outcome.filter(|_| self.closed.get().is_none()).map(|one| one.error)
                });
                self.is_engaged.set(true);
                for one in &produced.partitions {
                    shared.note(Fact::Wrote {
                        client,
                        partition: self.named(&one.partition),
                        acks: produce.acks,
                        error: one.error,
                    });
                }
            }
            (Request::JoinGroup(join), Response::JoinGroup(joined))
                if matches!(joined.error, ErrorCode::None | ErrorCode::MemberIdRequired) =>
            {
                self.member(
                    &join.group_id,
                    &joined.member_id,
                    Some(join.session_timeout),
                    join.group_instance_id.is_some(),
                );
            }
            // The coordinator reports the commits that it accepts.
            (Request::OffsetCommit(commit), Response::OffsetCommit(outcomes)) => {
                for refused in outcomes.partitions.iter().filter(|one| one.error.is_error()) {
                    let Some(asked) = commit.partitions.iter().find(|one| one.partition == refused.partition)
                    else {
                        continue;
                    };
                    let (group, member, partition) =
                        (commit.group_id.clone(), commit.member_id.clone(), self.named(&asked.partition));
                    shared.note(Fact::Commit {
                        group,
                        member,
                        partition,
                        offset: asked.offset,
                        error: refused.error,
                    });
                }
            }
            (_, Response::OffsetFetch(fetched))
                if fetched
                    .groups
                    .iter()
                    .flat_map(|group| &group.partitions)
                    .any(|one| one.error == ErrorCode::UnstableOffsetCommit) =>
            {
                shared.state.borrow_mut().last_unstable = Some(shared.now());
            }
            _ => {}
        }
    }

    fn deliveries(&self, fetch: &FetchResponse) {
        for fetched in &fetch.topics {
            let Some(topic) = self.topic(fetched.name.as_ref(), fetched.id) else { continue };
            for one in &fetched.partitions {
                let mut heads = batch_heads(&one.records).flatten().map(|(_, head)| head).peekable();
                let Some((base, to)) =
                    heads.peek().map(|first| first.base).zip(heads.last().map(|last| last.next))
                else {
                    continue;
                };
                let partition = TopicPartition { topic: topic.clone(), partition: one.partition };
                // A batch may begin before the position.
                let from =
                    self.positions.get(&partition).map_or(base, |position| base.max(*position)).min(to);
                self.shared.state.borrow_mut().delivered += to.0.abs_diff(from.0);
                self.shared.note(Fact::Delivered { client: self.client, partition, from, to });
            }
        }
    }
}
