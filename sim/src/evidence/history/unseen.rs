//! Acknowledged records that the final read could not look for. They are neither found nor lost.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;

use super::{History, Send};

impl History {
    /// Those of partitions that could not be read to their end.
    pub(crate) fn in_unread(&self) -> impl Iterator<Item = &Send> {
        let unread: BTreeSet<&TopicPartition> = self.unread.iter().collect();
        let sends =
            (!unread.is_empty()).then(|| self.measured_sends()).into_iter().flatten().map(|(_, send)| send);
        sends.filter(move |send| send.acknowledged().is_some_and(|(partition, _)| unread.contains(partition)))
    }

    /// Those with acks=0 that may still have waited in a connection: nothing later of their client was found in their partition.
    pub(crate) fn undelivered(&self) -> impl Iterator<Item = &Send> {
        let mut last = BTreeMap::new();
        for (partition, records) in self.final_reads.iter().filter(|_| !self.backlogged.is_empty()) {
            for record in records.iter().filter_map(|(_, record)| *record) {
                let known = last.entry((record.producer, partition)).or_insert(record);
                *known = record.max(*known);
            }
        }
        let unread: BTreeSet<&TopicPartition> = self.unread.iter().collect();
        self.backlogged.iter().flat_map(|client| &self.sends[*client as usize]).filter(move |send| {
            send.acknowledged().is_some_and(|(partition, _)| {
                !unread.contains(partition)
                    && last.get(&(send.record.producer, partition)) < Some(&send.record)
            })
        })
    }

    /// Why nobody knows all that is in these partitions, if that is so.
    pub(crate) fn why_unread(&self, concerns: impl Fn(&TopicPartition) -> bool) -> Option<String> {
        let unread = self.in_unread().filter_map(|send| Some(send.acknowledged()?.0));
        let unread: BTreeSet<_> = unread.filter(|partition| concerns(partition)).collect();
        let first = unread.first()?;
        let more = if unread.len() > 1 { format!(" and {} more", unread.len() - 1) } else { String::new() };
        Some(format!("{first}{more} could not be read at the end"))
    }

    /// Why nobody knows whether every acknowledged record is there, if that is so.
    pub(crate) fn why_unseen(&self) -> Option<String> {
        self.why_unread(|_| true).or_else(|| self.undelivered().next().map(|_| UNDELIVERED.to_owned()))
    }
}

/// What is said of [`History::undelivered`].
pub(crate) const UNDELIVERED: &str =
    "records with acks=0 still waited for their broker when the run ended: raise `settle` in [run]";
