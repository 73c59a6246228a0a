//! The records of an application that writes by itself. They have no numbers, so they are told apart by their content.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use bytes::Bytes;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_stage::Write;

use crate::feed::RECORDS_MAX;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Fate {
    /// Outside a transaction, which may yet be aborted.
    pub(crate) was_acknowledged: bool,
    /// How often it is in its topic.
    pub(crate) found: u32,
}

#[derive(Debug, Default)]
pub(crate) struct Writes {
    pub(crate) fates: BTreeMap<u64, Fate>,
    /// Later records are not followed.
    pub(crate) is_closed: bool,
    /// Whether it has written the same record twice without any fault.
    pub(crate) has_equal_records: bool,
}

fn identity(topic: &TopicName, content: [&Option<Bytes>; 2]) -> u64 {
    let mut hasher = DefaultHasher::new();
    (topic.as_str(), content).hash(&mut hasher);
    hasher.finish()
}

impl Writes {
    fn fate(&mut self, topic: &TopicName, content: [&Option<Bytes>; 2]) -> Option<&mut Fate> {
        let id = identity(topic, content);
        match self.is_closed || self.fates.len() >= RECORDS_MAX {
            true => self.fates.get_mut(&id),
            false => Some(self.fates.entry(id).or_default()),
        }
    }

    pub(super) fn attempt(&mut self, write: &Write<'_>) {
        for record in write.records {
            if let Some(fate) = self.fate(&write.partition.topic, [&record.key, &record.value]) {
                fate.was_acknowledged |= write.error == Some(ErrorCode::None) && !write.is_transactional;
            }
        }
    }

    pub(crate) fn found(&mut self, topic: &TopicName, content: [&Option<Bytes>; 2]) {
        self.fate(topic, content).into_iter().for_each(|fate| fate.found += 1);
    }

    pub(crate) fn count(&self, is_counted: impl Fn(&Fate) -> bool) -> u64 {
        self.fates.values().filter(|fate| is_counted(fate)).count() as u64
    }
}
