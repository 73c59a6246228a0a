//! A shard and its log: loading it, writing to it, and giving it up. One way for consumer groups and transactions.
//!
//! When this broker becomes the leader of a partition of `__consumer_offsets` or `__transaction_state` it reads the whole log
//! up to its end and replays it; until then clients are told to come back. What a shard writes is appended with acks=all, and
//! replayed at once; answers wait until the high watermark has passed it. What is not committed within
//! `offsets.commit.timeout.ms` is answered as unknown. When the leadership is gone so is the shard: the next leader's
//! log says what became of its records.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::hint::cold_path;

use bytes::Bytes;

use super::{Broker, DiskWait};
use crate::config::BrokerConfig;
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::log::ReadTrim;
use crate::machine::{Effect, Effects, Wakeup};
use crate::offset::Offset;
use crate::record::{BatchError, RecordBatch, batch_heads, batches};
use crate::replica::Leader;
use crate::storage::{DiskDone, DiskOutcome};
use crate::time::{Instant, Now};

/// Most bytes of a log that one step replays. Kafka loads 5 MiB at a time, but on a thread that nobody else waits for.
const LOAD_BYTES_MAX: usize = 256 << 10;

/// What one partition of an internal topic adds up to.
pub(super) trait Shard: Sized + Debug {
    /// What happens when a write is committed.
    type Then: Debug;
    /// What follows from a decision.
    type Outcome: Default;

    /// The topic.
    const TOPIC: &'static str;
    /// Why the broker wakes for it.
    const WAKEUP: Wakeup;
    /// Whether Kafka's coordinator of this kind makes one batch of all that has come meanwhile, except within transactions.
    const SHARES_WRITES: bool;

    /// A shard that knows nothing yet.
    fn new(broker: &Broker) -> Self;
    /// The shards of this kind.
    fn shards(broker: &mut Broker) -> &mut Shards<Self>;
    /// Most bytes to read at once.
    fn load_bytes(config: &BrokerConfig) -> usize;
    /// What the end of a read means.
    fn loads(slot: LoadSlot) -> DiskWait;

    /// Takes in a batch of the log. Records that cannot be read are passed over and told.
    fn replay_batch(
        &mut self,
        batch: &RecordBatch,
        skipped: &mut Vec<(Offset, String)>,
    ) -> Result<(), BatchError>;
    /// The whole log is replayed.
    fn start(&mut self, now: Now, partition: TopicPartition, out: &mut Self::Outcome, effects: &mut Effects);
    /// A write is committed.
    fn committed(&mut self, now: Now, then: Self::Then, out: &mut Self::Outcome);
    /// A write was not appended.
    fn failed(&mut self, now: Now, then: Self::Then, error: ErrorCode, out: &mut Self::Outcome);
    /// A write is appended, and it is not known whether it will last. What must happen all the same is left.
    fn late(&mut self, now: Now, then: &mut Option<Self::Then>, error: ErrorCode, out: &mut Self::Outcome);
    /// Another broker leads the partition.
    fn resign(
        self,
        now: Now,
        partition: TopicPartition,
        writes: Vec<Self::Then>,
        out: &mut Self::Outcome,
        effects: &mut Effects,
    );
    /// When [`Shard::tick`] has something to do.
    fn next_wakeup(&self) -> Option<Instant>;
    /// Does what is due.
    fn tick(&mut self, now: Now, out: &mut Self::Outcome);
    /// Panics on a bug of ours.
    fn invariants(&self);

    /// Does what a shard has decided, and what follows from that.
    fn carry_out(
        broker: &mut Broker,
        now: Now,
        index: PartitionIndex,
        out: Self::Outcome,
        effects: &mut Effects,
    );
    /// The shard can be asked from now on.
    fn loaded(broker: &mut Broker, now: Now, index: PartitionIndex, effects: &mut Effects);
}

/// The shards of a kind that this broker has.
#[derive(Debug)]
pub(super) struct Shards<S: Shard> {
    pub(super) hosted: BTreeMap<PartitionIndex, Hosted<S>>,
    /// When a shard or a write of one has something to do.
    next: Option<Instant>,
}

impl<S: Shard> Default for Shards<S> {
    fn default() -> Self {
        Shards { hosted: BTreeMap::new(), next: None }
    }
}

impl<S: Shard> Shards<S> {
    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        self.next.map(|at| (at, S::WAKEUP))
    }

    /// Takes note of when something is due next.
    pub(super) fn rearm(&mut self) {
        self.next = self.hosted.values().filter_map(Hosted::next).min();
    }

    /// Every shard, those too that are being loaded.
    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = &mut S> {
        self.hosted.values_mut().map(|hosted| &mut hosted.shard)
    }

    /// Every shard that is loaded.
    ///
    /// # Errors
    /// COORDINATOR_LOAD_IN_PROGRESS if one is not.
    pub(super) fn loaded(&self) -> Result<Vec<&S>, ErrorCode> {
        self.hosted.values().map(Hosted::shard).collect()
    }

    /// The shards that are loaded.
    pub(super) fn ready(&self) -> impl Iterator<Item = &S> {
        self.hosted.values().filter_map(|hosted| hosted.shard().ok())
    }

    /// The shard of a partition.
    ///
    /// # Errors
    /// NOT_COORDINATOR, or COORDINATOR_LOAD_IN_PROGRESS.
    pub(super) fn of(&mut self, index: PartitionIndex) -> Result<&mut S, ErrorCode> {
        self.hosted.get_mut(&index).ok_or(ErrorCode::NotCoordinator)?.shard_mut()
    }

    pub(super) fn invariants(&self) {
        self.hosted.values().filter_map(|hosted| hosted.shard().ok()).for_each(S::invariants);
    }
}

/// A shard on the broker that leads its partition.
#[derive(Debug)]
pub(super) struct Hosted<S: Shard> {
    epoch: LeaderEpoch,
    shard: S,
    loading: Option<Loading>,
    /// What was appended and is not committed, in the order of the log.
    writes: VecDeque<InFlight<S::Then>>,
    /// So many of them, the first ones, have taken too long: who waited for them has been answered.
    late: usize,
}

/// How far the log is read.
#[derive(Debug)]
struct Loading {
    next: Offset,
    reading: bool,
}

#[derive(Debug)]
struct InFlight<Then> {
    /// Committed when the high watermark is here.
    end: Offset,
    deadline: Instant,
    /// What follows, as far as it does although it took too long.
    then: Option<Then>,
    /// What is told then, however long it took.
    notes: Vec<Event>,
}

/// A read of a shard that loads.
#[derive(Debug)]
pub(super) struct LoadSlot {
    index: PartitionIndex,
    epoch: LeaderEpoch,
    trim: ReadTrim,
}

impl<S: Shard> Hosted<S> {
    /// The epoch in which this broker leads the partition.
    pub(super) fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// The shard, if it is loaded.
    pub(super) fn shard(&self) -> Result<&S, ErrorCode> {
        if self.loading.is_some() { Err(ErrorCode::CoordinatorLoadInProgress) } else { Ok(&self.shard) }
    }

    pub(super) fn shard_mut(&mut self) -> Result<&mut S, ErrorCode> {
        if self.loading.is_some() { Err(ErrorCode::CoordinatorLoadInProgress) } else { Ok(&mut self.shard) }
    }

    fn next(&self) -> Option<Instant> {
        let write = self.writes.get(self.late).map(|write| write.deadline);
        write.into_iter().chain(self.shard().ok().and_then(S::next_wakeup)).min()
    }
}

/// The partition of an internal topic.
pub(super) fn partition_of<S: Shard>(index: PartitionIndex) -> TopicPartition {
    TopicPartition { topic: TopicName::new(S::TOPIC), partition: index }
}

impl Broker {
    /// A partition has changed: it may be led from here now, or no more, and more of it may be committed.
    pub(super) fn attend<S: Shard>(&mut self, now: Now, partition: &TopicPartition, effects: &mut Effects) {
        if partition.topic.as_str() != S::TOPIC {
            return;
        }
        let index = partition.partition;
        let leading =
            self.replicas.get(partition).and_then(|replica| replica.leader().ok()).map(Leader::epoch);
        let hosted = S::shards(self).hosted.get(&index).map(|hosted| hosted.epoch);
        if hosted != leading {
            self.give_up::<S>(now, index, effects);
            if let Some(epoch) = leading {
                self.host::<S>(index, epoch);
            }
        }
        self.load::<S>(now, index, effects);
        self.release::<S>(now, partition, effects);
    }

    fn give_up<S: Shard>(&mut self, now: Now, index: PartitionIndex, effects: &mut Effects) {
        let Some(hosted) = S::shards(self).hosted.remove(&index) else { return };
        let mut out = S::Outcome::default();
        let writes = hosted.writes.into_iter().filter_map(|write| write.then).collect();
        if hosted.loading.is_none() {
            hosted.shard.resign(now, partition_of::<S>(index), writes, &mut out, effects);
        }
        S::carry_out(self, now, index, out, effects);
    }

    fn host<S: Shard>(&mut self, index: PartitionIndex, epoch: LeaderEpoch) {
        let Some(replica) = self.replicas.get(&partition_of::<S>(index)) else { return };
        let loading = Some(Loading { next: replica.log().start_offset(), reading: false });
        let hosted = Hosted { epoch, shard: S::new(self), loading, writes: VecDeque::new(), late: 0 };
        S::shards(self).hosted.insert(index, hosted);
    }

    /// Reads on, or is done with loading.
    fn load<S: Shard>(&mut self, now: Now, index: PartitionIndex, effects: &mut Effects) {
        if S::shards(self).hosted.get(&index).is_none_or(|hosted| hosted.loading.is_none()) {
            return;
        }
        let partition = partition_of::<S>(index);
        let Some(log) = self.replicas.get(&partition).map(|replica| replica.log()) else { return };
        if log.is_cutting() {
            // It could not write what it has to do first.
            return;
        }
        let (start, end) = (log.start_offset(), log.end_offset());
        let Some(hosted) = S::shards(self).hosted.get_mut(&index) else { return };
        let Some(loading) = hosted.loading.as_mut().filter(|loading| !loading.reading) else { return };
        loading.next = loading.next.max(start);
        let (next, epoch) = (loading.next, hosted.epoch);
        if next >= end {
            hosted.loading = None;
            let mut out = S::Outcome::default();
            hosted.shard.start(now, partition, &mut out, effects);
            S::carry_out(self, now, index, out, effects);
            return S::loaded(self, now, index, effects);
        }
        let bytes_max = S::load_bytes(&self.settings.config).min(LOAD_BYTES_MAX);
        let Some(log) = self.replicas.get(&partition).map(|replica| replica.log()) else { return };
        // What a follower took in just before it became the leader may not be written yet: then it goes on when it is.
        let Ok(Some(plan)) = log.read(next, bytes_max, end) else { return };
        if let Some(loading) =
            S::shards(self).hosted.get_mut(&index).and_then(|hosted| hosted.loading.as_mut())
        {
            loading.reading = true;
        }
        let token = self.disk_token();
        self.disk.insert(token, S::loads(LoadSlot { index, epoch, trim: plan.trim }));
        effects.push(Effect::Disk { token, op: plan.op });
    }

    /// A part of the log is read.
    pub(super) fn on_load<S: Shard>(
        &mut self,
        now: Now,
        slot: &LoadSlot,
        outcome: DiskOutcome,
        effects: &mut Effects,
    ) {
        let partition = partition_of::<S>(slot.index);
        let end = self.replicas.get(&partition).map(|replica| replica.log().end_offset());
        let hosted = S::shards(self).hosted.get_mut(&slot.index);
        let Some(hosted) = hosted.filter(|hosted| hosted.epoch == slot.epoch) else { return };
        let Some(loading) = &mut hosted.loading else { return };
        loading.reading = false;
        let Ok(DiskDone::Read(bytes)) = outcome else {
            // Nothing would make it read again, and its clients would wait for ever: another broker has to lead.
            return self.fail_replica(now, &partition, effects);
        };
        let mut skipped = Vec::new();
        let stray = end.and_then(|end| ends_behind(&bytes, end));
        let from = loading.next;
        let read = slot.trim.apply(bytes).and_then(|bytes| replay(&mut hosted.shard, bytes, &mut skipped));
        let (next, damage) = match read {
            // A damaged base offset must not send it back: it would come to the same batch for ever.
            Ok(Some(next)) if end.is_none_or(|end| next <= end) => (Some(next.max(from.next())), None),
            // Nothing is left between here and the end (KAFKA-9065), or the read has stopped at a damaged batch.
            Ok(_) => (end, stray.map(|next| format!("a batch ends at {next}, behind the log"))),
            // It cannot be read: what came before counts, as with Kafka's loader of transactions. That of groups checks no
            // checksum: it takes a damaged record as it is, and serves no group of the partition if it cannot decode one.
            Err(error) => (end, Some(error.to_string())),
        };
        loading.next = next.unwrap_or(from);
        if let Some(damage) = damage {
            if let Some(file) = self.replicas.get(&partition).and_then(|replica| replica.log().file_of(from))
            {
                let file = Some(file.to_string());
                effects.note(Event::BatchDamaged { partition: partition.clone(), at: from, file });
            }
            skipped.push((from, damage));
        }
        for (offset, reason) in skipped {
            effects.note(Event::GroupRecordSkipped { partition: partition.clone(), offset, reason });
        }
        self.load::<S>(now, slot.index, effects);
    }

    /// Appends what a shard wants to have written, and replays it with `replay`. What follows at once goes to `out`.
    #[expect(clippy::too_many_arguments, reason = "a write, what follows, and where both go")]
    pub(super) fn write_to<S: Shard>(
        &mut self,
        now: Now,
        index: PartitionIndex,
        batch: Result<Option<RecordBatch>, ErrorCode>,
        replay: impl FnOnce(&mut S),
        (then, notes): (S::Then, Vec<Event>),
        out: &mut S::Outcome,
        effects: &mut Effects,
    ) {
        let end = match batch.and_then(|batch| self.append_to_shard::<S>(now, index, batch, effects)) {
            Ok(end) => end,
            Err(error) => {
                if let Some(hosted) = S::shards(self).hosted.get_mut(&index) {
                    hosted.shard.failed(now, then, error, out);
                }
                return;
            }
        };
        let high_watermark =
            self.replicas.get(&partition_of::<S>(index)).map(|replica| replica.high_watermark());
        let deadline = now.mono.after(self.settings.config.group.offsets_commit_timeout);
        let Some(hosted) = S::shards(self).hosted.get_mut(&index) else { return };
        replay(&mut hosted.shard);
        if hosted.writes.is_empty() && high_watermark >= Some(end) {
            notes.into_iter().for_each(|note| effects.note(note));
            hosted.shard.committed(now, then, out);
        } else {
            hosted.writes.push_back(InFlight { end, deadline, then: Some(then), notes });
        }
    }

    /// Appends records; returns the log end.
    fn append_to_shard<S: Shard>(
        &mut self,
        now: Now,
        index: PartitionIndex,
        batch: Option<RecordBatch>,
        effects: &mut Effects,
    ) -> Result<Offset, ErrorCode> {
        let partition = partition_of::<S>(index);
        let replica = self.replica(&partition)?;
        replica.leader()?;
        let Some(batch) = batch else { return Ok(replica.log().end_offset()) };
        if replica.is_under_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        if batch.size() > replica.config().max_message_bytes {
            return Err(ErrorCode::MessageTooLarge);
        }
        let appended = self.append_with(partition, effects, |replica, io, effects| {
            if batch.is_transactional() {
                replica.append_for_producer(now, batch, io, effects)
            } else if S::SHARES_WRITES {
                replica.append_shared(batch, io, effects)
            } else {
                replica.append(now, batch, io, effects)
            }
        })?;
        Ok(appended.end())
    }

    /// Tells the shard of what the high watermark has passed.
    fn release<S: Shard>(&mut self, now: Now, partition: &TopicPartition, effects: &mut Effects) {
        let index = partition.partition;
        loop {
            let Some(replica) = self.replicas.get(partition) else { return };
            let (high_watermark, is_safe) = (replica.high_watermark(), replica.has_enough_replicas());
            let Some(hosted) = S::shards(self).hosted.get_mut(&index) else { return };
            let Some(write) = hosted.writes.pop_front_if(|write| write.end <= high_watermark) else { return };
            hosted.late = hosted.late.saturating_sub(1);
            write.notes.into_iter().for_each(|note| effects.note(note));
            let mut out = S::Outcome::default();
            let mut then = write.then;
            if !is_safe && then.is_some() {
                hosted.shard.late(now, &mut then, ErrorCode::NotEnoughReplicasAfterAppend, &mut out);
            }
            if let Some(then) = then {
                hosted.shard.committed(now, then, &mut out);
            }
            S::carry_out(self, now, index, out, effects);
        }
    }

    /// Does what is due: what shards have to do, and writes that take too long.
    pub(super) fn tick_shards<S: Shard>(&mut self, now: Now, effects: &mut Effects) {
        if S::shards(self).next.is_none_or(|at| at > now.mono) {
            return;
        }
        cold_path();
        let hosted: Vec<PartitionIndex> = S::shards(self).hosted.keys().copied().collect();
        for index in hosted {
            while let Some(hosted) = S::shards(self).hosted.get_mut(&index)
                && let Some(write) = hosted.writes.get_mut(hosted.late).filter(|it| it.deadline <= now.mono)
            {
                hosted.late += 1;
                let mut out = S::Outcome::default();
                if write.then.is_some() {
                    hosted.shard.late(now, &mut write.then, ErrorCode::RequestTimedOut, &mut out);
                }
                S::carry_out(self, now, index, out, effects);
            }
            let Ok(shard) = S::shards(self).of(index) else { continue };
            if shard.next_wakeup().is_some_and(|at| at <= now.mono) {
                let mut out = S::Outcome::default();
                shard.tick(now, &mut out);
                S::carry_out(self, now, index, out, effects);
            }
        }
        S::shards(self).rearm();
    }
}

/// Replays what was read; returns where to read on, if anything was there.
fn replay<S: Shard>(
    shard: &mut S,
    bytes: Bytes,
    skipped: &mut Vec<(Offset, String)>,
) -> Result<Option<Offset>, BatchError> {
    let mut next = None;
    for batch in whole_batches(bytes) {
        let batch = batch?;
        next = Some(batch.next_offset());
        shard.replay_batch(&batch, skipped)?;
    }
    Ok(next)
}

/// The batches that were read. A read ends at the end of a batch, so one that reaches further has a damaged length.
fn whole_batches(bytes: Bytes) -> impl Iterator<Item = Result<RecordBatch, BatchError>> {
    let mut all = batches(bytes);
    std::iter::from_fn(move || {
        all.next().or_else(|| {
            let rest = std::mem::replace(&mut all, batches(Bytes::new())).rest().clone();
            (!rest.is_empty()).then(|| RecordBatch::parse(rest))
        })
    })
}

/// Where a batch claims to end, if that is behind the end of its log: its offsets are damaged. No read returns it.
fn ends_behind(bytes: &[u8], end: Offset) -> Option<Offset> {
    batch_heads(bytes).flatten().map(|(_, head)| head.next).find(|next| *next > end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{BatchBuilder, Compression};
    use crate::time::Timestamp;

    #[test]
    fn a_batch_that_ends_behind_its_log_is_noticed() {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(Timestamp(0), None, Some(b"value"), &[]);
        let mut bytes = builder.build().to_vec();
        assert_eq!(ends_behind(&bytes, Offset(1)), None);
        assert_eq!(ends_behind(&[], Offset(1)), None, "compaction has left nothing");
        // A bit of the distance to its last offset.
        bytes[25] ^= 1;
        assert_eq!(ends_behind(&bytes, Offset(1)), Some(Offset(257)));
    }

    #[test]
    fn a_batch_that_is_longer_than_what_was_read_is_noticed() {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(Timestamp(0), None, Some(b"value"), &[]);
        let batch = builder.build();
        let mut bytes = batch.repeat(3);
        let read =
            |bytes: &[u8]| -> Vec<_> { whole_batches(bytes.to_vec().into()).map(Result::err).collect() };
        assert_eq!(read(&bytes), [None, None, None]);
        // A bit of the second one's length.
        bytes[batch.len() + 10] ^= 1;
        let cut = BatchError::Truncated { have: 2 * batch.len(), need: batch.len() + 256 };
        assert_eq!(read(&bytes), [None, Some(cut)]);
    }
}
