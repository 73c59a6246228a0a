//! A log with too few replicas in sync commits nothing: who needs its high watermark to move stands still.

use std::collections::BTreeSet;

use tribunal_engine::config::OffsetReset;
use tribunal_engine::event::Event;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::{Excuse, ROT, broken_disk};
use crate::checker::group::lag::{Lag, next_record};
use crate::evidence::history::Transaction;
use crate::evidence::view::{PartitionView, What};
use crate::scenario::plan::ConsumerPlan;

impl FinishedRun<'_> {
    /// Excuses that a log lacks replicas in sync at a time, and gets none by itself: they cannot copy it, or cannot start.
    pub(super) fn commits_nothing(&self, log: &TopicPartition, at: Instant) -> Option<Excuse> {
        let rot = self.followers_wait_at_damage(log, at).then(|| broken_disk(ROT));
        rot.or_else(|| self.replica_cannot_start(log, at))
    }

    /// How many replicas must be in sync for a log to commit anything.
    pub(super) fn least_in_sync(&self, log: &TopicPartition) -> usize {
        let of_coordinator = || {
            let [_, (_, least)] = self.replication_of(log);
            least
        };
        self.partition(log).map_or_else(of_coordinator, |state| state.min_insync_replicas)
    }

    /// The logs that a group writes to and waits for: those of its coordinators, and of its results.
    pub(super) fn logs_written_by(&self, table: &ConsumerPlan) -> BTreeSet<TopicPartition> {
        let output = table.output.as_ref().filter(|output| output.config.acks == Acks::All);
        let results =
            self.view.partitions.keys().filter(|log| output.is_some_and(|it| it.topic == log.topic));
        results.cloned().chain(logs_of(self, table)).collect()
    }

    /// Those, and all others whose high watermarks must move for it to get further. A transaction that could not begin has told of no
    /// log, so all those of their coordinators count.
    fn logs_that_must_commit(&self, table: &ConsumerPlan) -> BTreeSet<TopicPartition> {
        let has_transactions = self.plan.writers().any(|writer| {
            let is_read = table.config.read_committed && table.topics.contains(writer.topic);
            writer.config.transactional_id.is_some() && (is_read || writer.name == table.name)
        });
        let must_commit = |log: &&TopicPartition| {
            table.topics.contains(&log.topic) && self.needs_high_watermark_to_move(table, log)
                || has_transactions && log.topic.as_str() == TopicName::TRANSACTION_STATE
        };
        let all = self.view.partitions.keys().chain(self.view.internal_leaders.keys());
        all.filter(must_commit).cloned().chain(self.logs_written_by(table)).collect()
    }

    /// Excuses that a group stands still at a time, because a node cannot start: a log that it needs lacks that replica. Or all logs
    /// do in which records wait for it, and their high watermarks have gone back to where it stands.
    pub(super) fn waits_for_a_node(&self, table: &ConsumerPlan, at: Instant) -> Option<Excuse> {
        let needed = self.logs_that_must_commit(table);
        needed.iter().find_map(|log| self.replica_cannot_start(log, at)).or_else(|| {
            let group = self.group_of(table)?;
            let waiting = group.partitions.iter().filter(|log| Lag::in_partition(group, log).at(at) > 0);
            let held_back = waiting.map(|log| {
                let excuse = self.replica_cannot_start(log, at)?;
                (self.high_watermark_at(log, at)? <= next_record(group, log, at)).then_some(excuse)
            });
            held_back.collect::<Option<Vec<_>>>()?.pop()
        })
    }

    /// The high watermark of the broker that led a partition at a time.
    fn high_watermark_at(&self, log: &TopicPartition, at: Instant) -> Option<Offset> {
        let (state, leader) = (self.partition(log)?, self.leader_at(log, at)?);
        let past = &state.high_watermarks[..state.high_watermarks.partition_point(|it| it.at <= at)];
        // Each process begins at the start of the log.
        let (read, _) = self.ends_since_read(log, leader, at);
        let last = past.iter().rev().take_while(|it| read <= it.at).find(|it| it.broker == leader);
        Some(last.map_or(Offset::ZERO, |it| it.to))
    }

    /// Whether a consumer may not even get what lies below the high watermark while that stands still: it waits for the marker of a
    /// transaction; or it is to begin at the end, which a new leader does not tell before all that it began with is committed.
    pub(super) fn needs_high_watermark_to_move(&self, table: &ConsumerPlan, name: &TopicPartition) -> bool {
        let mut writers = self.plan.writers().filter(|writer| *writer.topic == name.topic);
        if table.config.read_committed && writers.any(|writer| writer.config.transactional_id.is_some()) {
            return true;
        }
        let Some((broker, leader)) = self.partition(name).and_then(PartitionView::legitimate_leader) else {
            return false;
        };
        let mut own = self.view.happenings.iter().rev().filter(|one| one.node == Some(broker));
        let start = own.find_map(|one| match &one.what {
            What::Event(Event::BecameLeader { partition, start, .. }) if partition == name => Some(*start),
            _ => None,
        });
        table.config.auto_offset_reset == OffsetReset::Latest && Some(leader.high_watermark) < start
    }
}

/// The logs without which a group cannot commit.
pub(super) fn logs_of(run: &FinishedRun<'_>, table: &ConsumerPlan) -> BTreeSet<TopicPartition> {
    let mut logs: BTreeSet<_> = table.group.iter().map(|group| run.log_of_group(&group.id)).collect();
    logs.extend(transactions_of(run, table).map(|one| run.log_of_transactions(&one.id)));
    logs
}

pub(super) fn transactions_of<'a>(
    run: &'a FinishedRun<'_>,
    table: &'a ConsumerPlan,
) -> impl DoubleEndedIterator<Item = &'a Transaction> + Clone {
    let writes =
        |one: &&Transaction| run.producer(one.producer).is_some_and(|writer| writer.name == table.name);
    run.history.transactions.iter().filter(writes)
}
