//! Acknowledged records that the final read could not look for. They are neither found nor lost.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;

use super::{History, Send};

impl History {
    /// Those of partitions that could not be read to their end.
    pub(crate) fn in_unread(&self) -> impl Iterator<Item = &Send> {
        let unread: BTreeSet<&TopicPartition> = self.unread.iter().collect();
        let sends =
            (!unread.is_empty()).then(|| self.measured_sends()).into_iter().flatten().map(|(_, send)| send);
        sends.filter(move |send| send.acknowledged().is_some_and(|(partition, _)| unread.contains(partition)))
    }

    /// Those with acks=0 that may still have waited in a connection. Mostly they come after the last that was found of their client,
    /// but a connection that it gave up is served beside the new one.
    pub(crate) fn undelivered(&self) -> impl Iterator<Item = &Send> {
        let mut found: BTreeMap<(u32, &TopicPartition), (Instant, Vec<u64>)> = BTreeMap::new();
        for ((client, partition), since) in &self.backlogged {
            if !self.unread.contains(partition) {
                found.insert((*client, partition), (*since, Vec::new()));
            }
        }
        for (partition, records) in self.final_reads.iter().filter(|_| !self.backlogged.is_empty()) {
            for record in records.iter().filter_map(|(_, record)| *record) {
                found.entry((record.producer, partition)).and_modify(|(_, its)| its.push(record.sequence));
            }
        }
        found.values_mut().for_each(|(_, its)| its.sort_unstable());
        let clients: BTreeSet<u32> = found.keys().map(|(client, _)| *client).collect();
        clients.into_iter().flat_map(|client| &self.sends[client as usize]).filter(move |send| {
            let known =
                send.acknowledged().and_then(|(partition, _)| found.get(&(send.record.producer, partition)));
            known.is_some_and(|(since, its)| {
                its.binary_search(&send.record.sequence)
                    .is_err_and(|place| place == its.len() || Some(*since) <= send.completed)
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
    "records with acks=0 were still waiting for their broker when the run ended: raise `settle` in [run]";
