//! Committing positions, and asking how far the group has come (OffsetCommit, OffsetFetch).
//!
//! Commits reach the coordinator in the order in which they were asked for. One connection keeps that order; a commit
//! that waits behind others on a connection which is given up may be carried out later than what is sent over the next
//! one. So an automatic commit waits for the answer to the last one, and there is nothing for it to wait behind. A
//! commit that may have been carried out is never called failed.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::lane::Ticket;
use super::membership::{After, Identity, Machine, NO_GENERATION};
use super::{Group, OffsetMetadata, Offsets};
use crate::client::consumer::{ConsumerEvent, Position};
use crate::client::coordinator::reply;
use crate::client::offsets::API_TIMEOUT;
use crate::client::outcome::{ClientError, Outcome, given_up};
use crate::driver::{Clock as _, Platform, Spawner as _};
use crate::error::ErrorCode;
use crate::id::TopicPartition;
use crate::message::{
    ApiKey, OffsetCommitRequest, OffsetCommitResponse, OffsetFetchGroup, OffsetFetchRequest,
    OffsetFetchResponse, OffsetToCommit,
};
use crate::offset::Offset;
use crate::time::Duration;

/// How one attempt to commit ended.
enum Attempt {
    Done,
    /// It is of no use to try again.
    Refused(Outcome<()>),
    /// Another attempt may succeed; the second part is true if this one may have done so, too.
    Again(ClientError, bool),
}

/// A commit that nobody waits for.
struct Aside {
    /// Its place among the commits.
    ticket: Ticket,
    /// Who asked for it.
    by: Result<Identity, ErrorCode>,
}

/// The partitions of a commit, with or without a transaction.
pub(in crate::client) fn to_commit(offsets: &Offsets, metadata: &OffsetMetadata) -> Vec<OffsetToCommit> {
    let commit = |(partition, position): (&TopicPartition, &Position)| OffsetToCommit {
        partition: partition.clone(),
        offset: position.offset,
        leader_epoch: position.leader_epoch,
        metadata: Some(metadata.get(partition).cloned().unwrap_or_default()),
    };
    offsets.iter().map(commit).collect()
}

/// What a group has committed of some partitions.
#[derive(Default)]
pub(in crate::client::consumer) struct Committed {
    /// `None` for a partition of which nothing is committed.
    pub(in crate::client::consumer) positions: Vec<(TopicPartition, Option<Position>)>,
    pub(in crate::client::consumer) metadata: OffsetMetadata,
}

impl<P: Platform> Group<P> {
    /// Commits, again and again where that may help, for at most `limit`.
    pub(in crate::client::consumer) async fn commit(
        &self,
        offsets: &Offsets,
        metadata: &OffsetMetadata,
        limit: Duration,
    ) -> Outcome<()> {
        let ticket = self.lane.ticket();
        let mut doubt = None;
        // An attempt that the time limit cuts short may be under way.
        let mut under_way = false;
        let work = async {
            ticket.turn().await;
            let mut failures = 0;
            loop {
                under_way = true;
                let attempt = self.attempt(offsets, metadata, None).await;
                under_way = false;
                match attempt {
                    Attempt::Done => return Outcome::Ok(()),
                    Attempt::Refused(outcome) => return outcome,
                    Attempt::Again(ClientError::Closed, _) => return Outcome::Failed(ClientError::Closed),
                    Attempt::Again(error, true) => doubt = Some(error),
                    Attempt::Again(..) => {}
                }
                self.cluster.platform().clock().sleep(self.wait_after(failures)).await;
                failures += 1;
            }
        };
        match (self.cluster.within(limit, work).await, doubt) {
            (Ok(Outcome::Failed(_)), Some(doubt)) => Outcome::Unknown(doubt),
            (Ok(outcome), _) => outcome,
            (Err(error), doubt) => given_up(error, doubt, under_way),
        }
    }

    /// Commits in the background, in one attempt; a [`ConsumerEvent::Committed`] tells what became of it.
    pub(in crate::client::consumer) fn commit_aside(self: &Rc<Self>, offsets: Offsets, automatic: bool) {
        let group = self.clone();
        let aside = Aside { ticket: self.lane.ticket(), by: self.machine.borrow().committer() };
        if automatic {
            self.auto_commit_under_way.set(true);
        }
        self.cluster.platform().spawner().spawn("client-commit", async move {
            let (outcome, again) = match group.attempt(&offsets, &OffsetMetadata::new(), Some(aside)).await {
                Attempt::Done => (Outcome::Ok(()), false),
                Attempt::Refused(outcome) => (outcome, false),
                Attempt::Again(error, true) => (Outcome::Unknown(error), true),
                Attempt::Again(error, false) => (Outcome::Failed(error), true),
            };
            if automatic {
                group.auto_commit_under_way.set(false);
                if again {
                    group.next_auto_commit.set(group.cluster.now().after(group.wait_after(0)));
                }
            }
            group.tell_committed(offsets, outcome, automatic);
        });
    }

    /// Ends when all that was to be committed is sent, or given up.
    pub(super) async fn commits_sent(&self) {
        self.lane.ticket().turn().await;
    }

    /// Notes what became of a commit that nobody waits for.
    pub(super) fn tell_committed(&self, offsets: Offsets, outcome: Outcome<()>, automatic: bool) {
        self.events.borrow_mut().push(ConsumerEvent::Committed { offsets, outcome, automatic });
        self.client.raise();
    }

    /// One attempt; lets the next commit go once this one is sent.
    async fn attempt(&self, offsets: &Offsets, metadata: &OffsetMetadata, aside: Option<Aside>) -> Attempt {
        if let Some(aside) = &aside {
            aside.ticket.turn().await;
        }
        let connection = match self.coordinator.connect().await {
            Ok(connection) => connection,
            Err(error) if error.is_denial() => return Attempt::Refused(Outcome::Failed(error)),
            Err(error) => return Attempt::Again(error, false),
        };
        let committer = match self.committer(aside.as_ref()) {
            Ok(committer) => committer,
            Err(error) => return Attempt::Refused(Outcome::Failed(ClientError::Broker(error))),
        };
        let request = self.commit_request(&committer, offsets, metadata);
        let call = connection.call(request.into(), self.cluster.config().request_timeout);
        drop((connection, aside));
        let began = self.cluster.now();
        let answered: Result<OffsetCommitResponse, _> = reply(call).await;
        match answered {
            Ok(response) => {
                let now = self.cluster.now();
                self.commit_latency.borrow_mut().record(now, now.since(began).as_secs_f64() * 1000.0);
                self.take_commit(&committer, offsets, &response)
            }
            Err(error) => {
                self.coordinator.forget();
                let sent = error.sent;
                Attempt::Again(error.into(), sent)
            }
        }
    }

    /// Who commits. Polls go on beside a commit that nobody waits for: the partitions may have been to another member
    /// and back when it can be sent, so it is sent only in the generation in which it was asked for.
    ///
    /// # Errors
    /// The commit would be refused, or would have been if it had been sent at once.
    fn committer(&self, aside: Option<&Aside>) -> Result<Identity, ErrorCode> {
        let machine = self.machine.borrow();
        let now = machine.committer()?;
        let Some(aside) = aside else { return Ok(now) };
        if aside.by.clone()? == now {
            return Ok(now);
        }
        Err(match &*machine {
            Machine::Classic(_) => ErrorCode::IllegalGeneration,
            Machine::Consumer(_) => ErrorCode::StaleMemberEpoch,
        })
    }

    fn commit_request(
        &self,
        committer: &Identity,
        offsets: &Offsets,
        metadata: &OffsetMetadata,
    ) -> OffsetCommitRequest {
        let member = !committer.member_id.is_empty();
        OffsetCommitRequest {
            group_id: self.config.group_id.clone(),
            generation: committer.generation,
            member_id: committer.member_id.clone(),
            group_instance_id: self.config.group_instance_id.clone().filter(|_| member),
            retention_ms: -1,
            partitions: to_commit(offsets, metadata),
        }
    }

    fn take_commit(&self, sent: &Identity, offsets: &Offsets, response: &OffsetCommitResponse) -> Attempt {
        let told: BTreeMap<_, _> =
            response.partitions.iter().map(|one| (&one.partition, one.error)).collect();
        let mut errors: Vec<_> = offsets.keys().map(|partition| told.get(partition).copied()).collect();
        let some_done = errors.contains(&Some(ErrorCode::None));
        errors.retain(|error| *error != Some(ErrorCode::None));
        let error = match errors.first() {
            None => return Attempt::Done,
            Some(None) => return Attempt::Again(ClientError::Incomplete(ApiKey::OffsetCommit), true),
            Some(Some(error)) => *error,
        };
        let after = self.machine.borrow_mut().commit_answered(error, sent);
        self.wake.notify_one();
        self.client.raise();
        if after == After::FindCoordinator {
            self.coordinator.forget();
        }
        // The offsets may be in the log, and only what waits for their replication was cut short.
        let doubtful = some_done
            || matches!(
                error,
                ErrorCode::NotCoordinator
                    | ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::RequestTimedOut
                    | ErrorCode::UnknownServerError
            );
        let error_told = ClientError::Broker(error);
        // The member has not given up anything that it commits here: it commits again at its new epoch.
        if error.is_retriable() || error == ErrorCode::StaleMemberEpoch {
            Attempt::Again(error_told, doubtful)
        } else if doubtful {
            Attempt::Refused(Outcome::Unknown(error_told))
        } else {
            Attempt::Refused(Outcome::Failed(error_told))
        }
    }

    /// Commits positions if that is due and the last ones are answered: those of records that earlier polls returned.
    pub(super) fn auto_commit_if_due(self: &Rc<Self>, consumed: impl FnOnce() -> Offsets) {
        let now = self.cluster.now();
        let waits = now < self.next_auto_commit.get() || self.auto_commit_under_way.get();
        if !self.config.enable_auto_commit || waits {
            return;
        }
        self.next_auto_commit.set(now.after(self.config.auto_commit_interval));
        if !self.machine.borrow().is_stable() {
            return;
        }
        let offsets = consumed();
        if !offsets.is_empty() {
            self.commit_aside(offsets, true);
        }
    }

    /// Commits positions before the member joins or gives up partitions, if that is automatic.
    pub(super) async fn auto_commit_now(&self, offsets: Offsets) {
        if !self.config.enable_auto_commit || offsets.is_empty() {
            return;
        }
        let outcome = self
            .commit(&offsets, &OffsetMetadata::new(), self.config.max_poll_interval.min(API_TIMEOUT))
            .await;
        self.tell_committed(offsets, outcome, true);
    }

    /// How far the group has come. One attempt.
    ///
    /// # Errors
    /// The coordinator cannot be asked now, or cannot tell.
    pub(super) async fn fetch_committed(
        &self,
        partitions: Vec<TopicPartition>,
    ) -> Result<Committed, ClientError> {
        let asking = match &*self.machine.borrow() {
            machine @ Machine::Consumer(_) if machine.is_stable() => Some(machine.identity()),
            _ => None,
        };
        let group = OffsetFetchGroup {
            group_id: self.config.group_id.clone(),
            member_epoch: asking.as_ref().map_or(NO_GENERATION, |asking| asking.generation),
            member_id: asking.map(|asking| asking.member_id),
            partitions: Some(partitions.clone()),
        };
        let request = OffsetFetchRequest { groups: vec![group], require_stable: true };
        let timeout = self.cluster.config().request_timeout;
        let response: OffsetFetchResponse = self.coordinator.ask(request, timeout).await?;
        let fetched = response.groups.into_iter().next();
        let fetched = fetched.ok_or(ClientError::Incomplete(ApiKey::OffsetFetch))?;
        let mut errors = fetched.partitions.iter().map(|one| one.error);
        let error = if fetched.error.is_error() {
            fetched.error
        } else {
            errors.find(|error| error.is_error()).unwrap_or(ErrorCode::None)
        };
        if error.is_error() {
            if matches!(error, ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) {
                self.coordinator.forget();
            }
            return Err(ClientError::Broker(error));
        }
        let told: BTreeMap<_, _> = fetched.partitions.iter().map(|one| (&one.partition, one)).collect();
        let mut found = Committed::default();
        for partition in partitions {
            let offset = told.get(&partition).ok_or(ClientError::Incomplete(ApiKey::OffsetFetch))?;
            // A deposed leader does not know this epoch, and its answer would reset the position (KIP-320).
            self.cluster.learn_epoch(&partition, offset.leader_epoch);
            let position = Position { offset: offset.offset, leader_epoch: offset.leader_epoch };
            if let Some(text) = offset.metadata.as_ref().filter(|text| !text.is_empty()) {
                found.metadata.insert(partition.clone(), text.clone());
            }
            found
                .positions
                .push((partition, Some(position).filter(|position| position.offset != Offset::NONE)));
        }
        Ok(found)
    }

    /// The same, again and again where that may help, for at most `limit`.
    pub(in crate::client::consumer) async fn committed(
        &self,
        partitions: Vec<TopicPartition>,
        limit: Duration,
    ) -> Outcome<Committed> {
        let mut last = ClientError::ApiTimeout(limit);
        let found = self
            .cluster
            .within(limit, async {
                let mut failures = 0;
                loop {
                    match self.fetch_committed(partitions.clone()).await {
                        Ok(found) => return Ok(found),
                        Err(ClientError::Broker(error))
                            if !error.is_retriable() && error != ErrorCode::StaleMemberEpoch =>
                        {
                            return Err(ClientError::Broker(error));
                        }
                        Err(ClientError::Closed) => return Err(ClientError::Closed),
                        Err(error) => last = error,
                    }
                    self.cluster.platform().clock().sleep(self.wait_after(failures)).await;
                    failures += 1;
                }
            })
            .await;
        Outcome::of_read(found.unwrap_or_else(|_| Err(self.cluster.given_up(last))))
    }
}
