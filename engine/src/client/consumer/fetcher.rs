//! Requests of a consumer and their answers (Kafka's `Fetcher` and `OffsetFetcher`).

use std::collections::BTreeMap;
use std::hint::cold_path;

use tokio::sync::oneshot::error::TryRecvError;

use super::assignment::{Assigned, Position};
use super::{ConsumerEvent, Shared, State, sooner};
use crate::client::cluster::Route;
use crate::client::connection::{Call, CallError, Connection, ConnectionError, Reply};
use crate::client::offsets;
use crate::client::outcome::is_stale_metadata;
use crate::config::OffsetReset;
use crate::driver::{Clock as _, Platform};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicPartition};
use crate::message::{
    ApiKey, EpochEndOffset, FetchPartition, FetchRequest, FetchResponse, FetchedPartition, ListedOffset,
    OffsetForLeaderEpochRequest, OffsetSpec, PartitionEpochQuery, Request, Response,
};
use crate::offset::Offset;
use crate::record::CommittedOnly;
use crate::sorted::{SortedMap, SortedSet, sparingly};
use crate::time::{Instant, Timestamp};

/// A partition whose position a request asks about.
struct Asked {
    partition: TopicPartition,
    generation: u64,
    /// The leader epoch the request goes by.
    epoch: LeaderEpoch,
}

/// What a request is for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Purpose {
    /// Records.
    Fetch,
    /// A position, by `auto.offset.reset`.
    Reset,
    /// Whether a position is part of a new leader's log.
    Validate,
}

/// A request under way.
pub(super) struct InFlight {
    broker: NodeId,
    purpose: Purpose,
    call: Call,
    asked: Vec<Asked>,
}

impl Purpose {
    /// What `assigned` needs next of a leader of `epoch`.
    fn next_of(assigned: &Assigned, epoch: LeaderEpoch) -> Option<Purpose> {
        if assigned.needs_reset() {
            Some(Purpose::Reset)
        } else if assigned.needs_validation(epoch) {
            Some(Purpose::Validate)
        } else {
            assigned.fetch_offset().map(|_| Purpose::Fetch)
        }
    }
}

/// The position is good for nothing: it will be reset, and the event will tell from where.
fn lose_position(state: &mut State, now: Instant, partition: &TopicPartition) {
    let lost = state.assignment.get(partition).and_then(|assigned| assigned.position);
    state.assignment.seek(partition, None, now);
    if let Some(assigned) = state.assignment.get_mut(partition) {
        assigned.lost = lost.map(|position| position.offset);
    }
}

/// What went wrong at a follower may go well at the leader.
fn leave_follower(state: &mut State, partition: &TopicPartition, broker: NodeId) -> bool {
    let assigned = state.assignment.get_mut(partition);
    assigned.is_some_and(|assigned| assigned.return_to_leader(broker))
}

/// The next request to this broker names all its partitions. Returns those that it was asked for.
#[cold]
fn end_session(state: &mut State, broker: NodeId) -> Vec<TopicPartition> {
    state.assignment.touch_all();
    state.sessions.end(broker)
}

/// Asks where the epochs of the last records read end.
fn validation_request(state: &State, partitions: &[(TopicPartition, LeaderEpoch)]) -> Request {
    let query = |(partition, current_leader_epoch): &(TopicPartition, LeaderEpoch)| {
        let position = state.assignment.get(partition)?.position?;
        let (partition, leader_epoch) = (partition.clone(), position.leader_epoch);
        Some(PartitionEpochQuery { partition, current_leader_epoch: *current_leader_epoch, leader_epoch })
    };
    let partitions = partitions.iter().filter_map(query).collect();
    Request::OffsetForLeaderEpoch(OffsetForLeaderEpochRequest { replica: NodeId::NONE, partitions })
}

/// What the partitions need, beside what the fetch sessions know.
#[derive(Default)]
struct Needs {
    /// Partitions whose positions are to be asked about.
    questions: SortedMap<(Purpose, NodeId), Vec<(TopicPartition, LeaderEpoch)>>,
    /// When a pause after a failure ends.
    next: Option<Instant>,
}

fn note_denial(state: &mut State, partition: &TopicPartition, error: Option<ErrorCode>) {
    if let Some(error) = error.filter(|error| error.is_denial()) {
        state.events.push(ConsumerEvent::FetchFailed { partition: partition.clone(), error });
    }
}

/// Another one comes first in each turn.
fn rotate<T>(items: &mut [T], turn: usize) {
    if items.len() > 1 {
        items.rotate_left(turn % items.len());
    }
}

impl<P: Platform> Shared<P> {
    /// Takes in every answer that has come.
    pub(super) fn take_answers(&self, state: &mut State, now: Instant) {
        let mut place = 0;
        while let Some(request) = state.in_flight.get_mut(place) {
            let reply = match request.call.try_recv() {
                Ok(reply) => reply,
                Err(TryRecvError::Closed) => Err(CallError { why: ConnectionError::Closed, sent: true }),
                Err(TryRecvError::Empty) => {
                    place += 1;
                    continue;
                }
            };
            let request = state.in_flight.remove(place);
            match request.purpose {
                Purpose::Fetch => self.take_fetch(state, now, request.broker, reply),
                Purpose::Reset | Purpose::Validate => self.take_positions(state, now, request, reply),
            }
        }
    }

    #[cold]
    fn take_positions(&self, state: &mut State, now: Instant, request: InFlight, reply: Reply) {
        let mut asked = request.asked;
        asked.retain(|asked| {
            let current = state.assignment.current(&asked.partition, asked.generation);
            current.map(|assigned| assigned.busy = None).is_some()
        });
        match reply {
            Ok(Some(Response::ListOffsets(response))) => {
                let answers: BTreeMap<_, _> =
                    response.partitions.iter().map(|one| (&one.partition, one)).collect();
                for Asked { partition, epoch, .. } in asked {
                    let answer = answers.get(&partition).copied();
                    note_denial(state, &partition, answer.map(|answer| answer.error));
                    self.take_reset(state, now, &partition, epoch, answer);
                }
            }
            Ok(Some(Response::OffsetForLeaderEpoch(response))) => {
                let answers: BTreeMap<_, _> =
                    response.partitions.iter().map(|one| (&one.partition, one)).collect();
                for Asked { partition, epoch, .. } in asked {
                    let answer = answers.get(&partition).copied();
                    note_denial(state, &partition, answer.map(|answer| answer.error));
                    self.take_validation(state, now, &partition, epoch, answer);
                }
            }
            // A broker that cannot be asked is believed, as Kafka's consumer does.
            Err(CallError { why: ConnectionError::Unsupported(ApiKey::OffsetForLeaderEpoch), .. }) => {
                for Asked { partition, epoch, .. } in asked {
                    if let Some(assigned) = state.assignment.get_mut(&partition) {
                        assigned.validated = epoch;
                    }
                }
            }
            Ok(_) | Err(_) => {
                self.cluster.request_update();
                for Asked { partition, .. } in asked {
                    leave_follower(state, &partition, request.broker);
                    self.retry_later(state, now, &partition);
                }
            }
        }
    }

    fn take_fetch(&self, state: &mut State, now: Instant, broker: NodeId, reply: Reply) {
        let was_open = state.sessions.is_open(broker);
        match reply {
            Ok(Some(Response::Fetch(response))) if !response.error.is_error() => {
                let goes_on = state.sessions.answered(broker, &response);
                if goes_on {
                    return self.take_partitions(state, now, broker, response, None);
                }
                let mut answered = SortedSet::new();
                self.take_partitions(state, now, broker, response, Some(&mut answered));
                // Only an answer within a session may leave a partition out.
                for partition in end_session(state, broker) {
                    if !was_open && !answered.contains(&partition) {
                        self.retry_later(state, now, &partition);
                    }
                }
            }
            // The broker has lost the session. It is asked for everything again, at once.
            Ok(Some(Response::Fetch(FetchResponse {
                error: ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch,
                ..
            }))) if was_open => drop(end_session(state, broker)),
            Ok(_) | Err(_) => {
                self.cluster.request_update();
                for partition in end_session(state, broker) {
                    leave_follower(state, &partition, broker);
                    self.retry_later(state, now, &partition);
                }
            }
        }
    }

    /// Puts the partitions that the answer has into `answered`.
    fn take_partitions(
        &self,
        state: &mut State,
        now: Instant,
        broker: NodeId,
        response: FetchResponse,
        mut answered: Option<&mut SortedSet<TopicPartition>>,
    ) {
        for topic in response.topics {
            // What is said of a deleted topic must not be taken for its successor's.
            let by_id = || {
                state
                    .sessions
                    .name(topic.id)
                    .filter(|name| self.cluster.metadata().topic_id(name) == topic.id)
            };
            let Some(name) = topic.name.or_else(by_id) else { continue };
            for fetched in topic.partitions {
                let partition = TopicPartition { topic: name.clone(), partition: fetched.partition };
                let leader = fetched.current_leader.map(|leader| (partition.clone(), leader));
                self.take_partition(state, now, broker, &partition, fetched);
                // Only now, so that a failure counts against the old leader and the new one is asked at once.
                if leader.is_some() {
                    self.cluster.learn_leaders(leader.into_iter(), &response.node_endpoints);
                }
                if let Some(answered) = &mut answered {
                    answered.insert(partition);
                }
            }
        }
    }

    fn take_partition(
        &self,
        state: &mut State,
        now: Instant,
        broker: NodeId,
        partition: &TopicPartition,
        fetched: FetchedPartition,
    ) {
        let Some(assigned) = state.assignment.get_mut(partition) else { return };
        let Some(asked) = state.sessions.asked(broker, partition, assigned.generation) else { return };
        // The caller may have moved the position since.
        if assigned.has_records()
            || assigned.position.is_none_or(|position| position.offset != asked.fetch_offset)
        {
            return;
        }
        let epoch = asked.current_leader_epoch;
        if fetched.error.is_error() {
            return self.take_fetch_error(state, now, broker, partition, fetched.error);
        }
        if fetched.preferred_read_replica != NodeId::NONE {
            let until = now.after(self.config.metadata_max_age);
            assigned.prefer(fetched.preferred_read_replica, epoch, until);
            // The leader sends no records while it names a follower, so an unknown follower has to be looked up.
            if self.cluster.metadata().endpoint(fetched.preferred_read_replica).is_none() {
                self.cluster.request_update();
                self.retry_later(state, now, partition);
            }
            return;
        }
        let end =
            if self.config.read_committed { fetched.last_stable_offset } else { fetched.high_watermark };
        assigned.readable_end = Some(end).filter(|end| *end >= Offset::ZERO);
        let committed = self.config.read_committed.then(|| CommittedOnly::new(&fetched.aborted_transactions));
        if let Err(problem) = state.assignment.take_in(partition, fetched.records, committed) {
            self.take_fetch_error(state, now, broker, partition, problem.error_code());
        } else if let Some(assigned) = state.assignment.get_mut(partition) {
            assigned.validated = epoch;
        }
    }

    #[cold]
    fn take_fetch_error(
        &self,
        state: &mut State,
        now: Instant,
        broker: NodeId,
        partition: &TopicPartition,
        error: ErrorCode,
    ) {
        let at_follower = leave_follower(state, partition, broker);
        if error == ErrorCode::OffsetOutOfRange {
            // A follower may not have what the leader has: only the leader's word moves a position.
            if !at_follower {
                lose_position(state, now, partition);
            }
            return;
        }
        if is_stale_metadata(error) {
            self.cluster.request_update();
        } else {
            state.events.push(ConsumerEvent::FetchFailed { partition: partition.clone(), error });
        }
        self.retry_later(state, now, partition);
    }

    fn take_reset(
        &self,
        state: &mut State,
        now: Instant,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        answer: Option<&ListedOffset>,
    ) {
        let found = answer.filter(|answer| !answer.error.is_error() && answer.offset != Offset::NONE);
        let Some(found) = found else {
            self.cluster.request_update();
            self.retry_later(state, now, partition);
            return;
        };
        if let Some(assigned) = state.assignment.get_mut(partition) {
            let from = assigned.lost.take();
            assigned.validated = epoch;
            // No record was read before this offset. So, as in Kafka, a truncation goes unnoticed until one is.
            assigned.position = Some(Position { offset: found.offset, leader_epoch: LeaderEpoch::NONE });
            state.events.push(ConsumerEvent::Reset { partition: partition.clone(), from, to: found.offset });
        }
    }

    fn take_validation(
        &self,
        state: &mut State,
        now: Instant,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        answer: Option<&EpochEndOffset>,
    ) {
        let Some(answer) = answer.filter(|answer| !answer.error.is_error()) else {
            self.cluster.request_update();
            self.retry_later(state, now, partition);
            return;
        };
        if answer.end_offset == Offset::NONE || answer.leader_epoch == LeaderEpoch::NONE {
            // The leader knows no epoch so old: nothing says where the logs part.
            lose_position(state, now, partition);
            return;
        }
        let Some(assigned) = state.assignment.get_mut(partition) else { return };
        assigned.validated = epoch;
        if let Some(position) = assigned.position
            && answer.end_offset < position.offset
        {
            let (from, to) = (position.offset, answer.end_offset);
            // Without a policy nobody but the caller moves the position (Kafka's LogTruncationException).
            assigned.stuck = self.config.auto_offset_reset == OffsetReset::None;
            let parting = Position { offset: to, leader_epoch: answer.leader_epoch };
            assigned.position = (!assigned.stuck).then_some(parting);
            state.events.push(ConsumerEvent::Truncated { partition: partition.clone(), from, to });
        }
    }

    /// The wait does not grow with each failure: in Kafka only the requests for metadata become rarer.
    #[cold]
    fn retry_later(&self, state: &mut State, now: Instant, partition: &TopicPartition) {
        let leader = self.cluster.metadata().leader(partition);
        if let Some(assigned) = state.assignment.get_mut(partition) {
            assigned.not_before = now.after(self.config.retry_backoff);
            assigned.failed_in = leader.map_or(LeaderEpoch::NONE, |leader| leader.epoch);
        }
    }

    /// Sends what can be sent. Gives when more can be, unless something happens before.
    pub(super) fn send_requests(&self, state: &mut State, now: Instant) -> Option<Instant> {
        state.turns = state.turns.wrapping_add(1);
        if self.config.auto_offset_reset == OffsetReset::None {
            let stranded = state.assignment.strand().into_iter();
            state
                .events
                .extend(stranded.map(|(partition, lost)| ConsumerEvent::NoOffset { partition, lost }));
        }
        if !self.config.client_rack.is_empty() {
            self.leave_unreachable_followers(state, now);
        }
        let Needs { questions, mut next } = self.needs(state, now);
        for ((purpose, broker), partitions) in questions {
            cold_path();
            let Some(connection) = self.free_connection(state, broker, purpose, &mut next) else { continue };
            let request = if purpose == Purpose::Reset {
                self.reset_request(&partitions)
            } else {
                validation_request(state, &partitions)
            };
            let ask = |(partition, epoch)| {
                let generation = state.assignment.ask(&partition, broker)?;
                Some(Asked { partition, generation, epoch })
            };
            let asked = partitions.into_iter().filter_map(ask).collect();
            let call = connection.call(request, self.config.request_timeout);
            state.in_flight.push(InFlight { broker, purpose, call, asked });
        }
        let purpose = Purpose::Fetch;
        let mut free = Vec::new();
        for broker in state.sessions.brokers() {
            if !state.sessions.has_waiting(broker)
                && let Some(connection) = self.free_connection(state, broker, purpose, &mut next)
            {
                sparingly(&mut free).push((broker, connection));
            }
        }
        for (broker, connection) in free {
            let call = connection.call(self.fetch_request(state, broker), self.config.request_timeout);
            state.in_flight.push(InFlight { broker, purpose, call, asked: Vec::new() });
        }
        next
    }

    /// A follower that takes no connection is never sent a fetch, so no failed fetch leads back to the leader.
    fn leave_unreachable_followers(&self, state: &mut State, now: Instant) {
        let is_down = |broker: &NodeId| matches!(self.cluster.route(*broker), Some(Route::Backoff(..)));
        let down: Vec<NodeId> = state.sessions.brokers().filter(is_down).collect();
        for broker in down {
            let partitions: Vec<_> =
                state.assignment.iter().map(|(partition, _)| partition.clone()).collect();
            for partition in partitions {
                if leave_follower(state, &partition, broker) {
                    self.retry_later(state, now, &partition);
                }
            }
        }
    }

    /// Looks at the partitions that have changed, and puts each into the fetch session where it belongs, if any.
    fn needs(&self, state: &mut State, now: Instant) -> Needs {
        let State { assignment, sessions, metadata_version, .. } = state;
        let (mut needs, mut leaderless) = (Needs::default(), false);
        let metadata = self.cluster.metadata();
        if std::mem::replace(metadata_version, metadata.version()) != metadata.version() {
            assignment.touch_all();
        }
        assignment.look_at_changed(|partition, assigned| {
            let Some(assigned) = assigned else {
                sessions.note_waiting(partition, None);
                sessions.forget(partition);
                return false;
            };
            let leader = metadata.leader(partition);
            let (leader, epoch) =
                (leader.map(|it| it.broker), leader.map_or(LeaderEpoch::NONE, |it| it.epoch));
            let follower = assigned
                .preferred_replica(epoch, now)
                .filter(|follower| metadata.endpoint(*follower).is_some());
            let purpose = Purpose::next_of(assigned, epoch);
            let waits = purpose.is_none() && assigned.has_records() && !assigned.paused;
            sessions.note_waiting(partition, follower.or(leader).filter(|_| waits));
            let Some(purpose) = purpose else {
                sessions.forget(partition);
                // The choice of a follower expires.
                return waits && follower.is_some();
            };
            let offset = assigned.fetch_offset().filter(|_| purpose == Purpose::Fetch);
            match (offset.and(follower).or(leader), offset) {
                (Some(broker), _) if assigned.busy == Some(broker) => {}
                _ if assigned.not_before > now && epoch <= assigned.failed_in => {
                    sooner(&mut needs.next, assigned.not_before);
                }
                (Some(broker), Some(fetch_offset)) => {
                    let fetch = FetchPartition {
                        partition: partition.partition,
                        current_leader_epoch: epoch,
                        fetch_offset,
                        last_fetched_epoch: LeaderEpoch::NONE,
                        log_start_offset: Offset::NONE,
                        max_bytes: self.config.max_partition_fetch_bytes,
                    };
                    sessions.ask(
                        broker,
                        partition,
                        assigned.generation,
                        (metadata.topic_id(&partition.topic), fetch),
                    );
                    // The choice of a follower expires.
                    return follower.is_some();
                }
                (Some(broker), None) => {
                    needs.questions.get_or_default(&(purpose, broker)).push((partition.clone(), epoch));
                }
                (None, _) => leaderless = true,
            }
            sessions.forget(partition);
            true
        });
        drop(metadata);
        if leaderless {
            self.cluster.request_update();
        }
        needs
    }

    /// The connection to a broker, if a request of this purpose can be sent now.
    fn free_connection(
        &self,
        state: &State,
        broker: NodeId,
        purpose: Purpose,
        next: &mut Option<Instant>,
    ) -> Option<Connection> {
        if state.in_flight.iter().any(|request| request.broker == broker && request.purpose == purpose) {
            return None;
        }
        match self.cluster.route(broker) {
            Some(Route::Open(connection)) if connection.quiet_until() > self.cluster.now() => {
                sooner(next, connection.quiet_until());
            }
            Some(Route::Open(connection)) => return Some(connection),
            Some(Route::Opening(_)) => {}
            Some(Route::Backoff(until, _)) => sooner(next, until),
            None => self.cluster.request_update(),
        }
        None
    }

    fn fetch_request(&self, state: &mut State, broker: NodeId) -> Request {
        let request = FetchRequest {
            max_wait: self.config.fetch_max_wait,
            min_bytes: self.config.fetch_min_bytes,
            max_bytes: self.config.fetch_max_bytes,
            isolation_level: i8::from(self.config.read_committed),
            rack_id: self.config.client_rack.clone(),
            ..FetchRequest::new(NodeId::NONE, Vec::new())
        };
        let mut request = state.sessions.complete(broker, request);
        // Without a session an answer is filled in the order of the request, and no partition may starve.
        let round = state.turns / request.topics.len().max(1);
        rotate(&mut request.topics, state.turns);
        request.topics.iter_mut().for_each(|topic| rotate(&mut topic.partitions, round));
        Request::Fetch(request)
    }

    fn reset_request(&self, partitions: &[(TopicPartition, LeaderEpoch)]) -> Request {
        let wall = self.cluster.platform().clock().now().wall;
        let ago = self.config.reset_by_duration.map(|ago| i64::try_from(ago.as_millis()).unwrap_or(i64::MAX));
        let spec = match self.config.auto_offset_reset {
            _ if let Some(ago) = ago => OffsetSpec::Timestamp(Timestamp(wall.0.saturating_sub(ago).max(0))),
            OffsetReset::Earliest => OffsetSpec::Earliest,
            OffsetReset::Latest | OffsetReset::None => OffsetSpec::Latest,
        };
        let questions = partitions.iter();
        let questions =
            questions.map(|(partition, epoch)| offsets::question(partition.clone(), *epoch, spec));
        offsets::request(questions.collect(), self.config.read_committed).into()
    }
}
