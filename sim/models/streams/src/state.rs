//! Compares the stores of an application with their changelogs.

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal_engine::id::TopicPartition;
use tribunal_streams::RawRecord;

use crate::difference::shown;
use crate::{Cause, FinalRead, Journal};

/// A key whose value in a store is not the last one in its changelog.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateDifference {
    /// The changelog.
    pub changelog: TopicPartition,
    /// A sentence with the key and both values.
    pub text: String,
    /// What explains it without transactions.
    pub cause: Option<Cause>,
}

fn latest<'a>(
    records: impl Iterator<Item = &'a RawRecord>,
) -> BTreeMap<Option<&'a Bytes>, Option<&'a Bytes>> {
    records.map(|record| (record.key.as_ref(), record.value.as_ref())).collect()
}

/// How many entries of stores were compared, and the differences.
#[must_use]
pub fn compare_states(journal: &Journal, read: &FinalRead) -> (u64, Vec<StateDifference>) {
    let (mut compared, mut differences) = (0, Vec::new());
    for (changelog, entries) in &journal.states {
        let Some(log) = read.logs.get(changelog) else { continue };
        let (stored, logged) = (latest(entries.iter()), latest(log.iter().map(|(_, record)| record)));
        compared += stored.len() as u64;
        for key in stored.keys().chain(logged.keys().filter(|key| !stored.contains_key(*key))) {
            let [own, other] = [&stored, &logged].map(|all| all.get(key).copied().flatten());
            if own != other {
                let text = format!(
                    "the store has {} = {}, but {changelog} has {}",
                    shown(*key),
                    shown(own),
                    shown(other)
                );
                let cause = journal.overwritten.contains(changelog).then_some(Cause::Zombie);
                differences.push(StateDifference { changelog: changelog.clone(), text, cause });
            }
        }
    }
    (compared, differences)
}
