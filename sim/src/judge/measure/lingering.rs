//! For how long clients may have kept records back for others to join them. That time is no wait for the cluster.
//!
//! A record lingers for `linger.ms` at most. Its batch is ready sooner when `batch.size` bytes have come for its partition, when its
//! transaction is committed, or with a flush. And whatever the reason was, it lingered no more when the next batch began.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tribunal_engine::id::PartitionIndex;
use tribunal_engine::record::Compression;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::Writer;

use crate::evidence::history::{History, Send};

/// So much of `linger.ms` counts as a wait for the partition: Kafka's default. For the rest a record is not on its way yet.
pub(super) const LINGER_COUNTED: Duration = Duration::from_millis(5);

/// The least that a record takes in a batch besides its value.
const RECORD_BYTES_MIN: u64 = 7;

/// By producing client.
pub(super) struct Lingering(Vec<Client>);

#[derive(Default)]
struct Client {
    linger: Duration,
    /// For each send, after how many milliseconds its batch was ready whatever `linger.ms` is. Empty if that is too short to matter.
    ready_after: Vec<u32>,
}

impl Lingering {
    pub(super) fn of(plan: &Plan, history: &History) -> Lingering {
        let of_client = |(index, sends): (u32, &Vec<Send>)| {
            history.writer(plan, index).map_or_else(Client::default, |writer| Client::of(plan, writer, sends))
        };
        let mut clients: Vec<Client> = (0..).zip(&history.sends).map(of_client).collect();
        for transaction in &history.transactions {
            let (Some(asked), index) = (transaction.asked, transaction.producer as usize) else { continue };
            let sends = transaction
                .records
                .clone()
                .filter_map(|sequence| history.sends[index].get(sequence as usize));
            sends.for_each(|send| clients[index].note_ready(send, asked));
        }
        for (index, flushes) in &history.flushed {
            for send in &history.sends[*index as usize] {
                if let Some(next) = flushes.get(flushes.partition_point(|at| *at < send.invoked)) {
                    clients[*index as usize].note_ready(send, *next);
                }
            }
        }
        Lingering(clients)
    }

    /// The most that a record has lingered.
    pub(super) fn at_most(&self, send: &Send) -> Duration {
        let Client { linger, ready_after } = &self.0[send.record.producer as usize];
        let ready = ready_after.get(send.record.sequence as usize);
        ready.map_or(*linger, |millis| Duration::from_millis((*millis).into()).min(*linger))
    }
}

impl Client {
    fn of(plan: &Plan, Writer { name, config, .. }: Writer<'_>, sends: &[Send]) -> Client {
        if config.linger <= LINGER_COUNTED {
            return Client { linger: config.linger, ready_after: Vec::new() };
        }
        let mut client = Client { linger: config.linger, ready_after: vec![u32::MAX; sends.len()] };
        let shrinks = plan.producers.iter().find(|table| table.name == name && table.compresses_to.is_some());
        let bytes = |send: &Send| match config.compression {
            Compression::None => send.size as u64 + RECORD_BYTES_MIN,
            // Without `compresses-to` values shrink to next to nothing.
            _ => shrinks.map_or(0, |table| table.shrunk(send.size as u64)),
        };
        let mut open: BTreeMap<PartitionIndex, (u64, VecDeque<&Send>)> = BTreeMap::new();
        for send in sends {
            let Some(partition) = send.placed else { continue };
            let (size, waiting) = open.entry(partition).or_default();
            // The records of a batch end in the same instant.
            if waiting.back().is_some_and(|last| last.completed != send.completed) {
                waiting.drain(..).for_each(|earlier| client.note_ready(earlier, send.invoked));
                *size = 0;
            }
            *size += bytes(send);
            waiting.push_back(send);
            while *size >= config.batch_size as u64
                && let Some(first) = waiting.pop_front()
            {
                *size -= bytes(first);
                client.note_ready(first, send.invoked);
            }
        }
        client
    }

    fn note_ready(&mut self, send: &Send, at: Instant) {
        if let Some(known) = self.ready_after.get_mut(send.record.sequence as usize) {
            *known = u32::try_from(at.since(send.invoked).as_millis()).unwrap_or(u32::MAX).min(*known);
        }
    }
}
