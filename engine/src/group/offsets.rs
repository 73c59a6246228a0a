//! Committed offsets: commit, fetch, delete, expiry.
//!
//! The rules are those of Kafka's `OffsetMetadataManager`. One difference: a fetch is answered when everything it has
//! read is committed, where Kafka reads what is committed at the moment. Both disclose committed offsets only; this one
//! never tells a member less than what was stored before it asked.

use std::collections::BTreeSet;

use super::classic::{CONSUMER, ClassicGroup, GroupState};
use super::consumer::ConsumerGroup;
use super::record::{CommittedOffset, Record};
use super::shard::Shard;
use super::stored::StoredGroup;
use super::{Caller, Continuation, Outcome, Then, Turn, Write};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{ProducerId, TopicName, TopicPartition};
use crate::message::{
    FetchedOffset, FetchedOffsets, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest,
    OffsetDeleteResponse, OffsetFetchGroup, OffsetFetchResponse, OffsetOutcome, OffsetToCommit, Response,
    TxnOffsetCommitResponse,
};
use crate::offset::Offset;
use crate::time::{Now, Timestamp};
use crate::variant::{Guard, OffsetExpiry, ProtocolVariant};

/// The first version of OffsetCommit whose senders know that a group may not exist (KIP-848).
const GROUP_ID_NOT_FOUND: i16 = 9;
/// The first version of TxnOffsetCommit that has a word for a stale epoch.
const STALE_IN_TRANSACTION: i16 = 6;
/// About so many bytes are in one batch at most when many offsets are forgotten at once: less than any log refuses
/// that takes records of groups at all.
const BATCH_BYTES_MAX: usize = 100_000;

impl Shard {
    /// A group commits offsets. Topics must exist; whoever calls has looked.
    pub fn commit(&mut self, now: Now, caller: &Caller, request: &OffsetCommitRequest, out: &mut Outcome) {
        self.commit_offsets(now, caller, request, None, out);
    }

    /// Commits offsets, at once or with the transaction of a producer.
    pub(super) fn commit_offsets(
        &mut self,
        now: Now,
        caller: &Caller,
        request: &OffsetCommitRequest,
        producer: Option<(ProducerId, i16)>,
        out: &mut Outcome,
    ) {
        let name = request.group_id.as_str();
        let is_part = producer.is_some();
        let by = match self.consumer_group(name) {
            Some(group) => Some(group.committer(self.variant, caller, request, is_part)),
            None => {
                self.with_living_group(now, name, out, |group, turn| group.committer(turn, request, is_part))
            }
        };
        let by = by.unwrap_or(Committer {
            // Without a group its consumers keep only offsets here.
            may: if request.generation < 0 {
                Ok(())
            } else if caller.api_version >= GROUP_ID_NOT_FOUND && !is_part {
                Err(ErrorCode::GroupIdNotFound)
            } else {
                Err(ErrorCode::IllegalGeneration)
            },
            epoch: -1,
            is_member: false,
        });
        let mut records = Vec::with_capacity(request.partitions.len());
        let mut notes = Vec::with_capacity(request.partitions.len());
        let mut partitions = Vec::with_capacity(request.partitions.len());
        for commit in &request.partitions {
            let error = match by.may {
                Err(error) => error,
                Ok(()) if self.is_too_large(commit) => ErrorCode::OffsetMetadataTooLarge,
                Ok(()) => {
                    records.push(record(now, request, commit));
                    let note = by.note(request, commit);
                    match producer {
                        None => notes.push(note),
                        // They count when it ends.
                        Some((producer, _)) => self.to_tell.entry(producer).or_default().push(note),
                    }
                    ErrorCode::None
                }
            };
            partitions.push(OffsetOutcome { partition: commit.partition.clone(), error });
        }
        let response: Response = match producer {
            Some(_) => TxnOffsetCommitResponse { partitions }.into(),
            None => OffsetCommitResponse { partitions }.into(),
        };
        if records.is_empty() {
            out.answers.push((caller.ticket, response));
        } else {
            let then = Then(Continuation::Answer(caller.ticket, response));
            out.writes.push(Write { records, producer, then, notes });
        }
    }

    /// Kafka counts characters as Java does, whatever the name of the setting says.
    fn is_too_large(&self, commit: &OffsetToCommit) -> bool {
        commit
            .metadata
            .as_ref()
            .is_some_and(|metadata| metadata.encode_utf16().count() > self.config.offset_metadata_max_bytes)
    }

    /// How far has a group come?
    pub fn fetch(&mut self, caller: &Caller, request: &OffsetFetchGroup, out: &mut Outcome) {
        self.fetch_offsets(caller, request, false, out);
    }

    /// How far has a group come? Whoever asks is told to come back while a transaction is open that may change the answer
    /// (KIP-447).
    pub fn fetch_stable(&mut self, caller: &Caller, request: &OffsetFetchGroup, out: &mut Outcome) {
        self.fetch_offsets(caller, request, true, out);
    }

    fn fetch_offsets(
        &mut self,
        caller: &Caller,
        request: &OffsetFetchGroup,
        require_stable: bool,
        out: &mut Outcome,
    ) {
        self.settle_late(None);
        let stored = self.stored.group(&request.group_id);
        if let Some(group) = stored.and_then(|stored| stored.consumer.as_ref())
            && let Some(member) = request.member_id.as_deref()
            && let Err(error) = group.validate_member(member, request.member_epoch)
        {
            let (group_id, partitions) = (request.group_id.clone(), Vec::new());
            let groups = vec![FetchedOffsets { group_id, error, partitions }];
            return out.answers.push((caller.ticket, OffsetFetchResponse { groups }.into()));
        }
        let fetched = |partition: &TopicPartition, offset: Option<&CommittedOffset>| {
            if require_stable && self.stored.pending.has(&request.group_id, partition) {
                return FetchedOffset { error: ErrorCode::UnstableOffsetCommit, ..fetched(partition, None) };
            }
            fetched(partition, offset)
        };
        let partitions = match &request.partitions {
            Some(asked) => asked
                .iter()
                .map(|partition| {
                    fetched(partition, stored.and_then(|group: &StoredGroup| group.offsets.get(partition)))
                })
                .collect(),
            None => stored
                .iter()
                .flat_map(|group| &group.offsets)
                .map(|(partition, offset)| fetched(partition, Some(offset)))
                .collect(),
        };
        let (group_id, error) = (request.group_id.clone(), ErrorCode::None);
        let groups = vec![FetchedOffsets { group_id, error, partitions }];
        Shard::answer_when_stored(out, Vec::new(), caller.ticket, OffsetFetchResponse { groups });
    }

    /// Forgets offsets of a group that nobody in it needs (KIP-496).
    pub fn delete_offsets(&mut self, caller: &Caller, request: &OffsetDeleteRequest, out: &mut Outcome) {
        let consumers = self.consumer_group(&request.group_id);
        let group = self.groups.get(&request.group_id);
        if group.is_none() && consumers.is_none() || request.group_id.is_empty() {
            let error = if request.group_id.is_empty() {
                ErrorCode::InvalidGroupId
            } else {
                ErrorCode::GroupIdNotFound
            };
            let response = OffsetDeleteResponse { error, partitions: Vec::new() };
            return out.answers.push((caller.ticket, response.into()));
        }
        let strange = |group: &ClassicGroup| {
            group.state() != GroupState::Empty && group.protocol_type() != Some(CONSUMER)
        };
        if group.is_some_and(strange) {
            let response = OffsetDeleteResponse { error: ErrorCode::NonEmptyGroup, partitions: Vec::new() };
            return out.answers.push((caller.ticket, response.into()));
        }
        let stored = self.stored.group(&request.group_id);
        let (mut records, mut partitions) = (Vec::new(), Vec::new());
        for partition in &request.partitions {
            let topic = &partition.topic;
            let subscribed = consumers.is_some_and(|group| group.is_subscribed_to(topic))
                || group
                    .is_some_and(|group| group.state() != GroupState::Empty && group.is_subscribed_to(topic));
            let error = if subscribed { ErrorCode::GroupSubscribedToTopic } else { ErrorCode::None };
            let is_stored = stored.is_some_and(|stored| stored.offsets.contains_key(partition));
            if !subscribed && (is_stored || self.stored.pending.has(&request.group_id, partition)) {
                records.push(tombstone(&request.group_id, partition));
            }
            partitions.push(OffsetOutcome { partition: partition.clone(), error });
        }
        let response = OffsetDeleteResponse { error: ErrorCode::None, partitions };
        let then = Then(Continuation::Answer(caller.ticket, response.into()));
        write_in_batches(out, records, then, Vec::new());
    }

    /// Whether a group or an open transaction has an offset of a topic. It takes no walk through all groups.
    pub(crate) fn has_offsets_of(&self, topic: &TopicName) -> bool {
        self.stored.has_offsets_of(topic)
            || self.stored.pending.newest().any(|(_, partition, _)| partition.topic == *topic)
    }

    /// Forgets the offsets of topics that are gone: a topic that gets the name later has other records. Those of open
    /// transactions go too, or they would count for that topic when the transaction is committed.
    pub fn forget_topics(
        &mut self,
        is_gone: impl Fn(&TopicPartition, &CommittedOffset) -> bool,
        out: &mut Outcome,
    ) {
        let committed = self.stored.groups().iter().flat_map(|(name, stored)| {
            stored.offsets.iter().map(move |(partition, offset)| (name.as_str(), partition, offset))
        });
        let gone: BTreeSet<(&str, &TopicPartition)> = committed
            .chain(self.stored.pending.newest())
            .filter(|(_, partition, offset)| is_gone(partition, offset))
            .map(|(name, partition, _)| (name, partition))
            .collect();
        let records: Vec<Record> =
            gone.into_iter().map(|(name, partition)| tombstone(name, partition)).collect();
        if !records.is_empty() {
            write_in_batches(out, records, Then(Continuation::Nothing), Vec::new());
        }
    }

    /// Forgets offsets that are too old, and groups that have nothing left.
    pub(super) fn expire_offsets(&mut self, now: Now, out: &mut Outcome) {
        let (mut records, mut notes) = (Vec::new(), Vec::new());
        for (name, stored) in self.stored.groups() {
            let group = self.groups.get(name);
            let consumers = stored.consumer.as_ref();
            let is_expired = |partition: &TopicPartition, offset: &CommittedOffset| match (consumers, group) {
                (Some(consumers), _) => self.is_expired_of_consumers(now, consumers, partition, offset),
                (None, Some(group)) => self.is_expired(now, group, partition, offset),
                (None, None) => false,
            };
            let is_pending = |partition: &TopicPartition| self.stored.pending.has(name, partition);
            let expired: Vec<&TopicPartition> = stored
                .offsets
                .iter()
                .filter(|(partition, offset)| is_expired(partition, offset) && !is_pending(partition))
                .map(|(partition, _)| partition)
                .collect();
            if !expired.is_empty() {
                let partitions = expired.iter().copied().cloned().collect();
                notes.push(Event::OffsetsExpired { group: name.clone(), partitions });
            }
            let nothing_left = expired.len() == stored.offsets.len()
                && self.stored.pending.partitions_of(name).next().is_none();
            records.extend(expired.into_iter().map(|partition| tombstone(name, partition)));
            if let Some(consumers) = consumers.filter(|it| nothing_left && it.members.is_empty()) {
                records.extend(consumers.tombstones(name));
            } else if nothing_left && consumers.is_none() && group.is_some_and(ClassicGroup::is_idle) {
                records.push(Record::Group { group: name.clone(), value: None });
            }
        }
        if !records.is_empty() {
            write_in_batches(out, records, Then(Continuation::Nothing), notes);
        }
    }

    /// Offsets live as long as their group does, and for `offsets.retention.minutes` after it became empty (KIP-211).
    fn is_expired(
        &self,
        now: Now,
        group: &ClassicGroup,
        partition: &TopicPartition,
        offset: &CommittedOffset,
    ) -> bool {
        let unstable_too = match self.variant.offset_expiry {
            OffsetExpiry::GroupEmptyAndStable => false,
            OffsetExpiry::GroupEmpty => true,
            OffsetExpiry::CommitAge => return self.is_old(now, offset, offset.committed_at),
        };
        let unused_since = match (group.protocol_type(), group.state()) {
            // A consumer without a group has nothing but its commits to show that it lives.
            (None, _) => offset.committed_at,
            (Some(_), GroupState::Empty) if group.state_since() == Timestamp::NONE => offset.committed_at,
            (Some(_), GroupState::Empty) => group.state_since(),
            (Some(CONSUMER), state)
                if (state == GroupState::Stable || unstable_too)
                    && group.knows_subscriptions()
                    && !group.is_subscribed_to(&partition.topic) =>
            {
                offset.committed_at
            }
            (Some(_), _) => return false,
        };
        self.is_old(now, offset, unused_since)
    }

    /// A group of KIP-848 says what it reads: what it does not read is kept for as long after the commit.
    fn is_expired_of_consumers(
        &self,
        now: Now,
        group: &ConsumerGroup,
        partition: &TopicPartition,
        offset: &CommittedOffset,
    ) -> bool {
        let read = group.is_subscribed_to(&partition.topic);
        let kept = read && self.variant.offset_expiry != OffsetExpiry::CommitAge;
        !kept && self.is_old(now, offset, offset.committed_at)
    }

    fn is_old(&self, now: Now, offset: &CommittedOffset, unused_since: Timestamp) -> bool {
        match offset.expires_at {
            Some(expires_at) => now.wall >= expires_at,
            None => {
                let retention = i64::try_from(self.config.offsets_retention.as_millis()).unwrap_or(i64::MAX);
                now.wall.0.saturating_sub(unused_since.0) >= retention
            }
        }
    }
}

/// Writes records that may be more than a log takes at once. What follows does when the last of them is committed.
pub(super) fn write_in_batches(out: &mut Outcome, records: Vec<Record>, then: Then, notes: Vec<Event>) {
    let (mut batch, mut bytes) = (Vec::new(), 0);
    for record in records {
        let size = record.encode().0.len();
        if bytes + size > BATCH_BYTES_MAX && !batch.is_empty() {
            let records = std::mem::take(&mut batch);
            let then = Then(Continuation::Nothing);
            out.writes.push(Write { records, producer: None, then, notes: Vec::new() });
            bytes = 0;
        }
        bytes += size;
        batch.push(record);
    }
    out.writes.push(Write { records: batch, producer: None, then, notes });
}

/// Who commits.
struct Committer {
    /// Whether it may.
    may: Result<(), ErrorCode>,
    /// The epoch it should be at, or -1.
    epoch: i32,
    /// It is a member, and at that epoch or at an earlier one that still counts for these partitions.
    is_member: bool,
}

impl Committer {
    fn note(&self, request: &OffsetCommitRequest, commit: &OffsetToCommit) -> Event {
        Event::OffsetCommitted {
            group: request.group_id.clone(),
            partition: commit.partition.clone(),
            offset: commit.offset,
            member: request.member_id.clone(),
            epoch: request.generation,
            current_epoch: self.epoch,
            fenced: !self.is_member,
        }
    }
}

impl ConsumerGroup {
    /// Whether whoever sends a commit may commit for the group (Kafka's `ConsumerGroup.validateOffsetCommit`).
    fn committer(
        &self,
        variant: ProtocolVariant,
        caller: &Caller,
        request: &OffsetCommitRequest,
        is_part: bool,
    ) -> Committer {
        let OffsetCommitRequest { generation: epoch, member_id, group_instance_id, .. } = request;
        let valid = match self.validate_member(member_id, *epoch) {
            Err(ErrorCode::StaleMemberEpoch | ErrorCode::IllegalGeneration)
                if self.has_kept_partitions(request) =>
            {
                Ok(())
            }
            valid => valid,
        };
        let is_nobody = *epoch < 0 && member_id.is_empty() && group_instance_id.is_none();
        let may = match valid {
            // The group only keeps offsets here.
            _ if *epoch < 0 && self.members.is_empty() => Ok(()),
            _ if commits_unchecked(variant) => Ok(()),
            // Before KIP-447 transactions did not say who commits.
            _ if is_part && is_nobody => Ok(()),
            Err(ErrorCode::StaleMemberEpoch) if is_part && caller.api_version < STALE_IN_TRANSACTION => {
                Err(ErrorCode::IllegalGeneration)
            }
            valid if is_part || self.classic_member(member_id).is_some() => valid,
            // Older versions have no word for a stale epoch.
            Ok(()) | Err(ErrorCode::StaleMemberEpoch) if caller.api_version < GROUP_ID_NOT_FOUND => {
                Err(ErrorCode::UnsupportedVersion)
            }
            valid => valid,
        };
        Committer { may, epoch: self.member_epoch(member_id), is_member: valid.is_ok() }
    }

    /// Whether a commit is of an earlier epoch of its member, which has owned all its partitions ever since (KIP-1251). Then
    /// nobody else has read them. Epochs move on in the background, and a refusal would abort a transaction for nothing.
    fn has_kept_partitions(&self, request: &OffsetCommitRequest) -> bool {
        let (member, epoch) = (request.member_id.as_str(), request.generation);
        let is_kept = |commit: &OffsetToCommit| {
            let topic = self.topics.get(&commit.partition.topic);
            let since = topic.and_then(|it| self.owned_since(member, (it.id, commit.partition.partition)));
            since.is_some_and(|since| since <= epoch)
        };
        epoch < self.member_epoch(member) && request.partitions.iter().all(is_kept)
    }
}

/// Whether the check of who commits is left out.
fn commits_unchecked(variant: ProtocolVariant) -> bool {
    variant.commit_generation_check == Guard::Off
}

impl ClassicGroup {
    fn committer(&mut self, turn: &Turn<'_>, request: &OffsetCommitRequest, is_part: bool) -> Committer {
        let instance = request.group_instance_id.as_deref();
        Committer {
            may: self.validate_commit(turn, request, is_part),
            epoch: self.generation(),
            is_member: self.validate_generation(&request.member_id, instance, request.generation).is_ok(),
        }
    }

    /// Whether whoever sends a commit may commit for the group (Kafka's `ClassicGroup.validateOffsetCommit`). A commit
    /// is a sign of life.
    fn validate_commit(
        &mut self,
        turn: &Turn<'_>,
        request: &OffsetCommitRequest,
        is_part: bool,
    ) -> Result<(), ErrorCode> {
        let OffsetCommitRequest { generation, member_id, group_instance_id, .. } = request;
        if commits_unchecked(turn.variant) {
            return Ok(());
        }
        if *generation < 0 && self.state() == GroupState::Empty {
            // The group only keeps offsets here.
            return Ok(());
        }
        if *generation < 0 && member_id.is_empty() && group_instance_id.is_none() {
            // While a group has members, only they commit; before KIP-447 transactions did not say who does.
            return if is_part { Ok(()) } else { Err(ErrorCode::UnknownMemberId) };
        }
        self.validate_generation(member_id, group_instance_id.as_deref(), *generation)?;
        if is_part {
            return Ok(());
        }
        if self.state() == GroupState::CompletingRebalance {
            return Err(ErrorCode::RebalanceInProgress);
        }
        self.keep_session(turn, member_id);
        Ok(())
    }
}

fn record(now: Now, request: &OffsetCommitRequest, commit: &OffsetToCommit) -> Record {
    let expires_at =
        (request.retention_ms >= 0).then(|| Timestamp(now.wall.0.saturating_add(request.retention_ms)));
    Record::Offset {
        group: request.group_id.clone(),
        partition: commit.partition.clone(),
        value: Some(CommittedOffset {
            offset: commit.offset,
            leader_epoch: if expires_at.is_some() { LeaderEpoch::NONE } else { commit.leader_epoch },
            metadata: commit.metadata.clone().unwrap_or_default(),
            committed_at: now.wall,
            expires_at,
            topic_id: None,
        }),
    }
}

pub(super) fn tombstone(group: &str, partition: &TopicPartition) -> Record {
    Record::Offset { group: group.to_owned(), partition: partition.clone(), value: None }
}

fn fetched(partition: &TopicPartition, offset: Option<&CommittedOffset>) -> FetchedOffset {
    FetchedOffset {
        partition: partition.clone(),
        offset: offset.map_or(Offset::NONE, |offset| offset.offset),
        leader_epoch: offset.map_or(LeaderEpoch::NONE, |offset| offset.leader_epoch),
        metadata: Some(offset.map(|offset| offset.metadata.clone()).unwrap_or_default()),
        error: ErrorCode::None,
    }
}
