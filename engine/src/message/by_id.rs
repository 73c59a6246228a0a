//! Requests that name topics by id only: Produce from version 13 on, OffsetCommit and OffsetFetch from version 10 on,
//! TxnOffsetCommit from version 6 on.
//!
//! Whoever serves them works with names. What is read from the wire stands for a name ([`TopicName::standing_for`]); the
//! broker puts the name in its place when the request arrives, and the id back when it answers.

use std::collections::BTreeMap;

use super::{ApiKey, Request, Response};
use crate::error::ErrorCode;
use crate::id::{TopicId, TopicName};

/// The first version of an API that names topics by id only.
pub(crate) fn first_by_id(key: ApiKey) -> Option<i16> {
    match key {
        ApiKey::Produce => Some(13),
        ApiKey::OffsetCommit | ApiKey::OffsetFetch => Some(10),
        ApiKey::TxnOffsetCommit => Some(6),
        _ => None,
    }
}

/// The ids of the topics that a request named by them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TopicIds(BTreeMap<TopicName, TopicId>);

impl TopicIds {
    /// Puts names in the place of ids. What nobody knows stays as it is.
    pub(crate) fn replace<'a>(
        request: &mut Request,
        name_of: impl Fn(TopicId) -> Option<TopicName>,
        all: impl Iterator<Item = (&'a TopicName, TopicId)>,
    ) -> TopicIds {
        let mut ids = TopicIds::default();
        let mut replace = |name: &mut TopicName| {
            let Some(id) = name.stands_for() else { return };
            let Some(known) = name_of(id) else { return };
            ids.0.insert(known.clone(), id);
            *name = known;
        };
        match request {
            Request::Produce(produce) => {
                produce.partitions.iter_mut().for_each(|part| replace(&mut part.partition.topic));
            }
            Request::OffsetCommit(commit) => {
                commit.partitions.iter_mut().for_each(|part| replace(&mut part.partition.topic));
            }
            Request::TxnOffsetCommit(commit) => {
                commit.partitions.iter_mut().for_each(|part| replace(&mut part.partition.topic));
            }
            Request::OffsetFetch(fetch) => {
                let asked = fetch.groups.iter_mut().filter_map(|group| group.partitions.as_mut());
                asked.flatten().for_each(|partition| replace(&mut partition.topic));
                if fetch.groups.iter().any(|group| group.partitions.is_none()) {
                    ids.0.extend(all.map(|(name, id)| (name.clone(), id)));
                }
            }
            _ => {}
        }
        ids
    }

    /// Puts the ids back. A topic that nobody knows by its id has an error of its own.
    pub(crate) fn put_back(&self, response: &mut Response) {
        let id_of = |name: &mut TopicName, error: &mut ErrorCode| {
            if name.stands_for().is_some() {
                *error = if error.is_denial() { *error } else { ErrorCode::UnknownTopicId };
            } else {
                *name = TopicName::standing_for(self.0.get(name).copied().unwrap_or_default());
            }
        };
        match response {
            Response::Produce(produce) => {
                let parts = produce.partitions.iter_mut();
                parts.for_each(|part| id_of(&mut part.partition.topic, &mut part.error));
            }
            Response::OffsetCommit(commit) => {
                let parts = commit.partitions.iter_mut();
                parts.for_each(|part| id_of(&mut part.partition.topic, &mut part.error));
            }
            Response::TxnOffsetCommit(commit) => {
                let parts = commit.partitions.iter_mut();
                parts.for_each(|part| id_of(&mut part.partition.topic, &mut part.error));
            }
            Response::OffsetFetch(fetch) => {
                let parts = fetch.groups.iter_mut().flat_map(|group| &mut group.partitions);
                parts.for_each(|part| id_of(&mut part.partition.topic, &mut part.error));
            }
            _ => {}
        }
    }
}
